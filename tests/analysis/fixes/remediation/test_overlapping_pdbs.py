"""The advice on a pod that several PDBs cover."""

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, list_fixes
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.remediation.drain_remedies import pdb_remedy
from gxsim.analysis.fixes.remediation.overlapping_pdbs import choose_pdb_to_keep, propose_single_pdb
from gxsim.analysis.fixes.remediation.propose import propose_narrower_pdb
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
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
    proposal = pdb_remedy(start.state, 0, [0], start.case)
    assert (proposal.remedy, proposal.details) == (Remedy.DELETE_PDB, {"pdb": "loose", "kept": "strict"})


def test_the_pdb_of_an_operator_is_kept():
    state = build_start(OPERATOR).state
    assert choose_pdb_to_keep(state, state.cluster.disruption_budgets).name == "loose"


def load_team(*others):
    """Load ``web`` with its own PDB, and a stricter PDB over it and the *others* of its team."""
    workloads = [k8s.deployment(f"shop/{name}", 3, labels={"app": name, "team": "shop"}) for name in ("web", *others)]
    pdbs = [k8s.pdb("shop/web", maxUnavailable=2), k8s.pdb("shop/all", {"team": "shop"}, maxUnavailable=1)]
    return gxsim.load([k8s.node("a", cpu="8"), k8s.node("b"), *workloads, *pdbs])


def test_a_pdb_that_also_protects_another_workload_is_narrowed_to_that():
    case = load_team("cart")
    [fix] = list_fixes(gxsim.check(case).fixes)
    assert fix.label is Label.FIX
    state = SimulationStart(apply_changes(case, fix.changes)).state
    for app, expected in (("web", ["web"]), ("cart", ["all"])):
        assert [pdb.name for pdb in pdbs_for_labels(state, "shop", {"app": app, "team": "shop"})] == expected


def test_a_pdb_is_not_narrowed_by_a_label_that_some_of_its_other_workloads_lack():
    start = SimulationStart(load_team("cart", "search"))
    pod = next(pod for pod, name in enumerate(start.state.pod_names) if name.startswith("web"))
    proposal = pdb_remedy(start.state, pod, [0], start.case)
    assert (proposal.remedy, proposal.details["pdb"], proposal.edits) == (Remedy.SEPARATE_PDB, "all", ())


@pytest.mark.parametrize(
    ("key", "team", "rule", "is_proposed"),
    [
        ("shop/agent", "shop", {"maxUnavailable": 1}, True),
        ("ops/agent", "shop", {"maxUnavailable": 1}, False),
        ("shop/agent", "ops", {"maxUnavailable": 1}, False),
        ("shop/agent", "shop", {"minAvailable": 1}, False),
    ],
)
def test_a_pdb_is_narrowed_only_if_it_needs_the_replica_count_of_a_daemon_set(key, team, rule, is_proposed):
    labels = {"app": "web", "team": "shop"}
    workloads = [k8s.deployment("shop/web", 2, labels=labels), k8s.daemon_set(key, labels={"team": team})]
    nodes = [k8s.node("a", cpu="8"), k8s.node("b")]
    state = SimulationStart(gxsim.load([*nodes, *workloads, k8s.pdb("shop/all", {"team": "shop"}, **rule)])).state
    [pdb] = state.cluster.disruption_budgets
    web = next(workload for workload in state.cluster.workloads if workload.key == "shop/web")
    proposal = propose_narrower_pdb(state, pdb, web)
    assert (proposal and proposal.details["others"]) == ("DaemonSet agent" if is_proposed else None)


@pytest.mark.parametrize(
    ("owners", "remedy", "edits"), [([], Remedy.LABEL_FOR_PDB, 1), ([OPERATOR], Remedy.SEPARATE_PDB, 0)]
)
def test_the_selector_of_a_pdb_is_edited_only_if_no_operator_owns_it(owners, remedy, edits):
    workloads = [k8s.deployment(f"shop/{name}", 3, labels={"app": name, "team": "shop"}) for name in ("web", "cart")]
    team_pdb = k8s.with_metadata(k8s.pdb("shop/all", {"team": "shop"}, maxUnavailable=1), ownerReferences=owners)
    objects = [k8s.node("a", cpu="8"), k8s.node("b"), *workloads, k8s.pdb("shop/web", maxUnavailable=2), team_pdb]
    state = SimulationStart(gxsim.load(objects)).state
    pdbs = {pdb.name: pdb for pdb in state.cluster.disruption_budgets}
    proposal = propose_single_pdb(state, list(pdbs.values()), pdbs["web"], "shop/web")
    assert (proposal.remedy, len(proposal.edits)) == (remedy, edits)
