"""The advice on a pod that several PDBs cover."""

import gxsim
from gxsim.analysis.remediation.drain_remedies import choose_pdb_to_keep, pdb_remedy
from gxsim.analysis.runs.runner import SimulationStart
from tests.support import builders as k8s

OPERATOR = {"apiVersion": "example.com/v1", "kind": "Shop", "name": "shop", "uid": "1", "controller": True}


def build_start(loose_owner=None):
    strict = k8s.pdb("shop/strict", {"app": "web"}, maxUnavailable=1)
    loose = k8s.pdb("shop/loose", {"app": "web"}, maxUnavailable=2)
    if loose_owner:
        loose["metadata"]["ownerReferences"] = [loose_owner]
    nodes = [k8s.node("a", cpu="8"), k8s.node("b")]
    return SimulationStart(gxsim.load([*nodes, k8s.deployment("shop/web", 3), strict, loose]))


def test_a_drain_keeps_the_strictest_pdb_that_lets_a_pod_go():
    start = build_start()
    assert str(pdb_remedy(start.state, 0, [0], start.case)) == "Keep only PDB strict of those that cover it"


def test_the_pdb_of_an_operator_is_kept():
    state = build_start(OPERATOR).state
    assert choose_pdb_to_keep(state, state.cluster.disruption_budgets).name == "loose"
