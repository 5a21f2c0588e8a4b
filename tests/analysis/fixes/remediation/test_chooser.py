"""The remedies that follow from a lost quorum or the root cause of an outage."""

from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.fixes.remediation.chooser import propose_for_quorum, propose_for_root_cause
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.simulation.dependencies.graph import NODE, WRONG_ADDRESS, Vertex
from tests.support import builders
from tests.support.answers import options_of


@pytest.mark.parametrize(
    ("members", "missing", "remedy", "words"),
    [
        (2, ["a PDB"], Remedy.SPARE_MEMBER, "3 members of shop/zk"),
        (3, ["a PDB", "a readiness probe"], Remedy.SAFEGUARDS, "a PDB and a readiness probe"),
        (3, [], Remedy.ALL_MEMBERS_UP, "shop/zk"),
    ],
)
def test_a_quorum_needs_a_spare_member_before_any_safeguard(members, missing, remedy, words):
    proposal = propose_for_quorum("shop/zk", members, missing)
    assert proposal.remedy is remedy
    assert words in str(proposal)


def test_a_wrong_address_has_a_remedy_and_a_failed_node_has_none():
    def propose(kind):
        return propose_for_root_cause(SimpleNamespace(root_cause=SimpleNamespace(vertex=Vertex(kind, "", "db"))))

    assert (propose(WRONG_ADDRESS).remedy, propose(WRONG_ADDRESS).name) == (Remedy.ADDRESS, "db")
    assert propose(NODE) is None


@pytest.mark.parametrize(("members", "failed", "size"), [(1, 1, 3), (2, 2, 3), (3, 2, 5), (5, 3, 7)])
def test_the_proposed_control_plane_outlasts_the_nodes_that_fail(members, failed, size):
    nodes = [builders.node(f"n{index}", control_plane=index < members, ready=True) for index in range(7)]
    objects = builders.snapshot(*nodes, *builders.running(builders.deployment("shop/web"), ["n6"]))
    answer = render(gxsim.lose(objects, [f"n{index}" for index in range(failed)]))
    assert options_of(answer.risks[0]) == [f"servers={size}"]
