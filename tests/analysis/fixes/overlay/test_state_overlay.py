"""Which edits of a node make the scheduler retry the Pending pods of a snapshot."""

import pytest

import gxsim
from gxsim.analysis.fixes.edits.revisions import apply_changes
from tests.support import builders as k8s


@pytest.mark.parametrize(
    ("edit", "may_take_more"),
    [
        ("metadata.labels.disk=ssd", True),
        ("status.allocatable.cpu=3", True),
        ("status.allocatable.cpu=1", False),
        ("spec.unschedulable=true", False),
    ],
)
def test_a_node_counts_as_applied_only_if_it_may_take_more_pods(edit, may_take_more):
    nodes = k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b", cpu="4"))
    case = gxsim.load([*nodes, *k8s.running(k8s.deployment("shop/web"), ["a"])])
    changed = apply_changes(case, {"set": [f"node/a:{edit}"]})
    assert ("Node" in changed.cluster.applied_kinds) is may_take_more
