"""Who the voters of a group are, which of them are up, and what further failures leave of the quorum."""

import numpy as np
import pytest

from gxsim.errors import ScenarioError
from gxsim.kube.state import PENDING
from gxsim.kube.state.control_plane import ControlPlaneStatus
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.lost_voters import EndedMembers, voter_logs, voter_name_for_pod
from gxsim.simulation.raft.members import live_voter_nodes, member_history, member_nodes, member_pods, voter_names
from gxsim.simulation.raft.subsets import MAX_ENUMERATED, member_subsets, node_subsets
from tests.support.cases.small_states import add_pods, pod, record_steps, start_pod, three_nodes

ON_PODS = ConsensusGroup(name="db", namespace="default", pod_selector={"app": "db"})
ON_NODES = ConsensusGroup(name="etcd", nodes=("b", "a", "absent"))
MEMBER = pod("db")


def with_members(on="abc", kind="StatefulSet", **fields):
    state = three_nodes()
    add_pods(state, on, kind, "db", **fields)
    return state


def list_voters(state):
    return sorted(voter_names(state, ON_PODS, np.flatnonzero(member_pods(state, ON_PODS))))


@pytest.mark.parametrize(
    ("group", "rows"),
    [(ON_NODES, [0, 1]), (ConsensusGroup(name="etcd", node_selector={HOSTNAME: "c"}), [2]), (ON_PODS, [])],
)
def test_member_nodes_are_named_or_selected(group, rows):
    assert member_nodes(three_nodes(), group) == rows


def test_a_member_on_a_node_is_down_with_its_node_or_its_process():
    state, group = three_nodes(), ConsensusGroup(name="etcd", nodes=tuple("abc"), outside=1)
    state.fail(0)
    state.records.get_or_create(ControlPlaneStatus).stopped = frozenset({1})
    assert live_voter_nodes(state, group) == ([2, PENDING], 4)


def test_a_member_pod_is_up_if_it_serves_with_its_log():
    state = with_members("aabc")
    add_pods(state, "a", name="web")
    state.crash(0)
    voter_logs(state, ON_PODS).lost_s[1] = 0.0
    assert live_voter_nodes(state, ON_PODS) == ([1, 2], 4)
    assert live_voter_nodes(state, ON_PODS, without=np.arange(5) == 2) == ([2], 4)


@pytest.mark.parametrize(
    ("kind", "replicas", "change", "names"),
    [
        ("StatefulSet", 2, "", ["other-0", "other-1"]),
        ("StatefulSet", 0, "", ["other-0"]),
        ("Deployment", 0, "", ["other"]),
        ("Deployment", 2, "", ["other"]),
        ("Deployment", 0, "deleted", []),
        ("Deployment", 0, "not selected", []),
        ("Job", 0, "", []),
    ],
)
def test_a_workload_without_pods_stays_a_member(kind, replicas, change, names):
    state = with_members("a", "Deployment")
    owner = add_pods(
        state, "", kind, "other", template=pod() if change == "not selected" else MEMBER, replicas=replicas
    )
    if change == "deleted":
        state.delete_owner(owner)
    assert list_voters(state) == ["db-0", *names]


def test_a_group_without_any_pod_is_switched_off():
    assert list_voters(with_members("")) == []


def test_the_history_of_pods_follows_a_replacement_and_ends_with_a_lost_log():
    state = with_members()

    def replace_first(timeline, now):
        state.create("db-2", MEMBER, owner=0)  # never scheduled
        start_pod(state, "db-0", "c", MEMBER, owner=0)

    def lose_log(timeline, now):
        voter_logs(state, ON_PODS).lost_s[1] = now
        state.stall(2)

    timeline = record_steps(state, lambda *_: state.delete(0), replace_first, lose_log, lambda *_: state.fail(2))
    members = member_history(timeline, ON_PODS)
    assert members.up.astype(int).tolist() == [[1, 1, 1], [0, 1, 1], [1, 1, 1], [1, 0, 0], [0, 0, 0]]
    assert members.running.astype(int).tolist() == [[1, 1, 1], [0, 1, 1], [1, 1, 1], [1, 0, 0], [1, 0, 0]]
    assert (members.node[:, 0].tolist(), members.pod[:, 0].tolist()) == ([0, 0, 2, 2, 2], [0, 0, 4, 4, 4])


def test_etcd_on_a_node_runs_while_it_is_cut_off_but_not_while_it_cannot_write():
    state = three_nodes()

    def cut_off(timeline, now):
        state.fail(0)
        timeline.level(("cut_off", "a"), now, 1)

    steps = cut_off, lambda timeline, now: timeline.level(("server", "b"), now, 0), lambda *_: state.fail(0)
    members = member_history(record_steps(state, *steps), ON_NODES)
    assert members.up.astype(int).tolist() == [[1, 1], [0, 1], [0, 0], [0, 0]]
    assert members.running.astype(int).tolist() == [[1, 1], [1, 1], [1, 0], [0, 0]]
    assert (members.pod == OUTSIDE).all()


def name_new_pod(state, on, created_s=10.0, owner=0):
    return voter_name_for_pod(state, start_pod(state, "new", on, MEMBER, owner=owner, now=created_s))


def end(state, row, time_s):
    state.terminate(row, time_s)
    state.records.get_or_create(EndedMembers).since_s[row] = time_s


@pytest.mark.parametrize(
    ("kind", "ends_s", "on", "name"),
    [
        ("Deployment", {}, "a", "new"),
        ("Deployment", {1: 10.0}, "a", "db-1"),
        ("Deployment", {1: 11.0}, "b", "new"),
        ("Deployment", {0: 5.0, 1: 4.0}, "a", "db-0"),
        ("Deployment", {0: 5.0, 1: 4.0}, "c", "db-1"),
        ("DaemonSet", {2: 5.0}, "c", "db-2"),
        ("StatefulSet", {1: 5.0}, "b", "new"),
    ],
)
def test_a_new_pod_takes_the_name_of_the_voter_that_it_replaces(kind, ends_s, on, name):
    state = with_members(kind=kind)
    for row, time_s in ends_s.items():
        end(state, row, time_s)
    assert name_new_pod(state, on) == name


def test_a_bare_pod_is_its_own_voter_and_a_single_replica_always_the_same():
    state = with_members("a", "Deployment")
    assert (name_new_pod(state, "b"), name_new_pod(state, "b", owner=-1)) == ("db-0", "new")


@pytest.mark.parametrize(("replicas", "name"), [(3, "db-1"), (4, "new")])
def test_a_surge_pod_replaces_the_old_pod_that_ends_next(replicas, name):
    state = with_members(kind="Deployment", replicas=replicas)
    new_revision = add_pods(state, "", "ReplicaSet", "db-new")
    state.owners[new_revision].parent = 0
    end(state, 1, 20.0)
    assert name_new_pod(state, "a", owner=new_revision) == name


def test_node_failures_take_all_their_members_but_none_outside():
    subsets = node_subsets(np.array([0, 0, 3, PENDING, PENDING]), np.array([True, True, True, True, False]))
    assert subsets.nodes_lost.astype(int).tolist() == [[0, 0], [1, 0], [0, 1], [1, 1]]
    assert (subsets.up.tolist(), subsets.quorum.tolist()) == ([4, 2, 3, 1], [True, False, True, False])
    assert subsets.tolerates_nodes.tolist() == [0, -1, 0, -1]


def test_too_many_members_are_not_enumerated():
    nodes = np.arange(MAX_ENUMERATED + 1)
    with pytest.raises(ScenarioError, match="17 members"):
        member_subsets(nodes, nodes >= 0)


def test_member_failures_are_listed_by_size_and_then_by_position():
    subsets = member_subsets(np.arange(3), np.ones(3, bool))
    assert [np.flatnonzero(lost).tolist() for lost in subsets.lost[:5]] == [[], [0], [1], [2], [0, 1]]
