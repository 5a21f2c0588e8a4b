"""What the adviser says if no change helps, and when an outage gets a stopgap. Nothing is simulated."""

from math import inf

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, PodObstacle
from gxsim.analysis.failures.targets.root_causes import Harm
from gxsim.analysis.fixes.advice.adviser import Adviser
from gxsim.analysis.fixes.advice.risk_fixes import find_stopgap
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.fixes import Objection, ObjectionCode
from gxsim.analysis.fixes.remediation.outcomes import Outcomes
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import GROUP
from tests.support import builders as k8s
from tests.support.cases.trials import app, cluster, impact, ref, root_cause

PERMANENT, DRAIN = impact(downtime_s=inf), Disruption.DRAIN


@pytest.fixture(scope="module")
def outcomes(tmp_path_factory):
    objects = cluster(*app("web", "a"), a="4", b="6"), [k8s.deployment("shop/cart")]
    folder = tmp_path_factory.mktemp("shop")
    files = k8s.write_list(folder / "cluster.json", objects[0]), k8s.write_yaml(folder / "cart.yaml", objects[1])
    return Outcomes.of_cluster(SimulationStart(gxsim.load(list(files))))


def held_by(cause, *, blocks):
    obstacle = PodObstacle("a", "shop/web-0", cause, "", "", blocks, "")
    return root_cause(impact(downtime_s=None, effect=Effect.BLOCKS_DRAIN, obstacle=obstacle), failure=DRAIN)


@pytest.mark.parametrize(
    ("cause", "remedy"),
    [
        (root_cause(impact()), Remedy.ACCEPT),
        (root_cause(PERMANENT), Remedy.REDESIGN),
        (root_cause(impact(), Harm.OVERLOAD), Remedy.REDESIGN),
        (root_cause(PERMANENT, Harm.DOWN_NOW), Remedy.UNKNOWN),
        (root_cause(PERMANENT, failure=DRAIN, kind=GROUP), Remedy.SPREAD_MEMBERS),
        (root_cause(impact(), failure=DRAIN, kind=GROUP), Remedy.ACCEPT),
        (root_cause(PERMANENT, kind=GROUP), Remedy.REDESIGN),
        (root_cause(PERMANENT, failure=DRAIN), Remedy.REDESIGN),
        (held_by("budget", blocks=True), Remedy.RELAX_PDB),
        (held_by("budget", blocks=False), Remedy.REDESIGN),
        (held_by("node down", blocks=True), Remedy.REDESIGN),
    ],
)
def test_only_an_outage_that_heals_is_accepted(outcomes, cause, remedy):
    assert Adviser(outcomes.judge)._propose_last_resort(cause).remedy is remedy


@pytest.mark.parametrize(
    ("nodes", "failure", "is_futile"),
    [
        (None, Disruption.NODE, False),
        ((0,), Disruption.NODE, False),
        ((0, 1), Disruption.NODE, True),
        ((0, 1), DRAIN, False),
    ],
)
def test_no_placement_helps_if_all_nodes_fail_at_once(outcomes, nodes, failure, is_futile):
    adviser = Adviser(outcomes.judge, event=nodes and Unavailability(nodes))
    assert adviser._is_placement_futile(root_cause(PERMANENT, failure=failure)) is is_futile


NEW_NODE = Proposal(Remedy.ADD_NODE, "shop/cart", like="a")
REPLICA = Proposal(Remedy.REPLICA, "shop/cart")


@pytest.mark.parametrize(
    ("proposal", "has_place"),
    [
        (REPLICA, True),
        (Proposal(Remedy.REPLICA, "shop/web"), False),
        (Proposal(Remedy.REPLICA, "shop/web", subject=ref("cart", "Deployment")), True),
        (Proposal(Remedy.REPLICA, "shop/absent"), False),
        (NEW_NODE, False),
        (NEW_NODE.followed_by(REPLICA), True),
        (Proposal(Remedy.ACCEPT, "shop/cart"), False),
        (Proposal(Remedy.REPLICA, "shop/cart", objections=(Objection(ObjectionCode.ONE_MEMBER),)), False),
    ],
)
def test_only_an_edit_of_a_manifest_has_a_place(outcomes, proposal, has_place):
    assert bool(Adviser(outcomes.judge)._find_place(proposal, proposal)) is has_place


@pytest.mark.parametrize(
    ("cause", "after_s", "node"),
    [
        (root_cause(PERMANENT), 90.0, "a"),
        (root_cause(PERMANENT, failed=("a", "b")), 90.0, "NODE"),
        (root_cause(PERMANENT), inf, None),
        (root_cause(PERMANENT, failed=("b",)), 90.0, None),
        (root_cause(PERMANENT, failure=DRAIN), 90.0, None),
        (root_cause(PERMANENT, Harm.DOWN_NOW), 90.0, None),
        (root_cause(impact(downtime_s=900.0)), 90.0, None),
    ],
)
def test_the_taint_is_offered_for_a_long_outage_that_it_shortens(outcomes, monkeypatch, cause, after_s, node):
    monkeypatch.setattr("gxsim.analysis.fixes.advice.risk_fixes._measure_taint", lambda *_: after_s)
    stopgap = find_stopgap(outcomes.start, outcomes.judge, [cause], None)
    assert (stopgap and stopgap[1].commands[0].arguments[2]) == node
