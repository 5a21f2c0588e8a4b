"""Scenarios with slow etcd disks, the etcd quota, clocks that jump back, and voters without their logs."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.questions.scenario.result import Result
from gxsim.errors import ScenarioError
from gxsim.kube.state import READY, UNKNOWN
from gxsim.model.spec.model import ConsensusGroup
from gxsim.simulation.raft.members import count_members_up
from gxsim.simulation.raft.members import member_history as members_of
from gxsim.simulation.raft.profiles import describe_assumed_timeout, group_profile
from tests.support import small_runs
from tests.support.builders import Object
from tests.support.cases.consensus import ALARM, ETCD, VOTERS, changes_s, on, play, slow, workload
from tests.support.messages import Like

PATIENT = [{**ETCD, "electionTimeout": "20s"}]  # keeps its leader on disks that its clients give up on
CLAIM = {"accessModes": ["ReadWriteOnce"], "storageClassName": "disk", "resources": {"requests": {"storage": "1Gi"}}}


def conditions(result: Result, node: str = "w") -> tuple[list[float], list[int]]:
    times_s, values = result.timeline.changes("node_ready").for_row(result.state.node_index[node])
    return times_s.tolist(), values.tolist()


def story(result: Result) -> str:
    return "\n".join(row["sentence"] for row in result.tables["incident"].rows())


# ---- slow disks -----------------------------------------------------------------------------------------------------


@pytest.mark.slow_variations
@pytest.mark.parametrize(("nodes", "latency"), [("a", "30s"), ("abc", "4s"), ("w", "30s")])
def test_a_slow_minority_or_a_write_within_the_time_outs_stops_nothing(
    tmp_path: Path, nodes: str, latency: str
) -> None:
    result = play(tmp_path, slow(nodes, latency))
    assert changes_s(result, "control_plane") == []
    assert conditions(result)[1] == [READY]


@pytest.mark.slow
@pytest.mark.parametrize("latency", ["7450ms", "12s"])
def test_leaders_exit_on_a_slow_majority_and_lead_again_after_it(tmp_path: Path, latency: str) -> None:
    result = play(tmp_path, slow("ab", latency), consensusGroups=PATIENT)
    assert changes_s(result, "control_plane") == [112.0, 417.5]
    assert "kube-controller-manager and kube-scheduler lose leadership" in story(result)
    assert conditions(result)[1] == [READY]


@pytest.mark.slow
def test_a_slow_member_counts_once_the_majority_needs_it(tmp_path: Path) -> None:
    result = play(tmp_path, slow("b", "8s"), on("c", "NodeChaos", "node-stop", at=200), consensusGroups=PATIENT)
    assert changes_s(result, "control_plane")[0] == 212.0


@pytest.mark.slow
def test_a_lost_node_is_not_noticed_while_etcd_is_too_slow(tmp_path: Path) -> None:
    result = play(tmp_path, slow("abc", "20s", None), on("w", "NodeChaos", "node-stop", at=200, duration=None))
    assert conditions(result)[1] == [READY]
    assert {row["cause"] for row in result.tables["unrecovered"].rows()} == {"slow etcd"}
    assert "no majority" not in story(result)


@pytest.mark.slow
def test_controllers_that_run_on_mark_nodes_unknown_whose_renewals_time_out(tmp_path: Path) -> None:
    times_s, values = conditions(
        play(tmp_path, slow("abc", "12s"), controlPlane={"renewDeadline": "40s"}, consensusGroups=PATIENT)
    )
    assert values == [READY, UNKNOWN, READY]
    assert 140 <= times_s[1] <= 160
    assert 400 <= times_s[2] <= 410


# ---- the quota ------------------------------------------------------------------------------------------------------


def test_over_the_quota_a_rebooted_node_reads_and_starts_its_pods(tmp_path: Path) -> None:
    result = play(tmp_path, ALARM, on("w", "NodeChaos", "node-reboot"))
    assert result.state.pod_running.all()
    assert "no majority" not in " ".join([story(result), *result.assumptions])


def test_over_the_quota_a_node_is_deleted_but_not_cordoned(tmp_path: Path) -> None:
    actions = (on("w", "NodeChaos", action, duration=None) for action in ("node-cordon", "node-delete"))
    state = play(tmp_path, ALARM, *actions).state
    assert not state.node_exists[state.node_index["w"]]
    assert not state.unschedulable.any()


# ---- clocks ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(("offset", "back_s"), [("-10m", 100), ("10m", 400)])
def test_a_clock_that_goes_back_makes_its_node_unknown_once(tmp_path: Path, offset: str, back_s: float) -> None:
    result = play(tmp_path, on("w", "TimeChaos", "clock-skew", offset=offset))
    times_s, values = conditions(result)
    assert values == [READY, UNKNOWN, READY]
    assert back_s + 40 <= times_s[1] <= back_s + 60
    assert times_s[2] - times_s[1] <= 10
    assert "Lease renewals of w" in story(result)


def test_a_clock_that_is_right_again_within_the_grace_period_leaves_no_trace(tmp_path: Path) -> None:
    assert conditions(play(tmp_path, on("w", "TimeChaos", "clock-skew", duration=20, offset="-1h")))[1] == [READY]


# ---- voters ---------------------------------------------------------------------------------------------------------

OF_PODS = {"kind": "PodChaos", "selector": {"labelSelectors": {"app": "voter"}}, "at": "100s"}
RESTART, DELETION = {**OF_PODS, "action": "container-kill"}, {**OF_PODS, "action": "pod-kill"}
REBOOT = on("w", "NodeChaos", "node-crash", duration=60)
CLAIMS = [{"metadata": {"name": "log"}, "spec": CLAIM}]


def up_at_the_end(result: Result) -> tuple[int, int]:
    last = [row for row in result.tables["quorum"].rows() if row["group"] == "voters"][-1]
    assert count_members_up(result.state, result.case.model.consensus_groups[-1]) == (last["up"], last["voters"])
    return last["up"], last["voters"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("members", "survives"),
    [
        (workload(), ()),
        (workload({"emptyDir": {}}, path="/tmp"), ()),
        (workload({"emptyDir": {"medium": "Memory"}}), (RESTART,)),
        (workload({"emptyDir": {}}), (RESTART, REBOOT)),
        (workload({"hostPath": {"path": "/srv/raft"}}), (RESTART, REBOOT, DELETION)),
        (workload(volumeClaimTemplates=CLAIMS), (RESTART, REBOOT, DELETION)),
    ],
    ids=["container", "scratch", "memory", "emptyDir", "hostPath", "claim"],
)
@pytest.mark.parametrize("fault", [RESTART, REBOOT, DELETION], ids=["restart", "reboot", "deletion"])
def test_a_voter_lasts_as_long_as_its_log(tmp_path: Path, members: Object, survives: tuple, fault: Object) -> None:
    result = play(tmp_path, fault, members=members)
    assert up_at_the_end(result) == (3 if fault in survives else 0, 3)
    assert ("can no longer vote" in story(result)) == (fault not in survives)


@pytest.mark.parametrize(("policy", "up"), [("Retain", 3), ("Delete", 2)])
def test_a_member_with_a_new_volume_is_no_voter(tmp_path: Path, policy: str, up: int) -> None:
    members = workload(volumeClaimTemplates=CLAIMS, persistentVolumeClaimRetentionPolicy={"whenScaled": policy})
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["default/StatefulSet/voter"]}}
    faults = ({**scale, "at": at, "parameters": {"replicas": count}} for at, count in (("1m", 2), ("5m", 3)))
    assert up_at_the_end(play(tmp_path, *faults, members=members)) == (up, 3)


def test_the_new_pod_of_a_deployment_of_one_is_the_same_voter(tmp_path: Path) -> None:
    members = workload({"hostPath": {"path": "/srv/raft"}}, kind="Deployment", replicas=1)
    assert up_at_the_end(play(tmp_path, DELETION, members=members)) == (1, 1)


def test_members_that_are_added_again_need_no_volume(tmp_path: Path) -> None:
    assert up_at_the_end(play(tmp_path, DELETION, consensusGroups=[{**VOTERS, "rejoinsEmpty": True}])) == (3, 3)


def test_members_on_nodes_are_up_while_their_server_runs(tmp_path: Path) -> None:
    result = play(tmp_path, on("a", "NodeChaos", "kubelet-stop", duration=None), controlPlane={"singleProcess": True})
    assert count_members_up(result.state, result.case.model.consensus_groups[0]) == (2, 3)


# ---- timers ---------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("protocol", "heartbeat_s", "stated_s", "timeout_s"),
    [
        ("k3s", 0.1, None, 5),
        ("etcd", 0.5, None, 5),
        ("etcd", 0.1, 0.7, 0.7),
        ("fabric", 0.1, None, 1),
        ("fabric", 0.1, 2, 2),
    ],
)
def test_only_fabric_scales_its_election_timeout_with_the_heartbeat(
    protocol: str, heartbeat_s: float, stated_s: float | None, timeout_s: float
) -> None:
    group = ConsensusGroup(name="g", protocol=protocol, heartbeat_s=heartbeat_s, election_timeout_s=stated_s, source="")
    assert group_profile(group).election_timeout_s == pytest.approx(timeout_s)
    assert bool(describe_assumed_timeout(group)) == (stated_s is None)


def test_an_election_timeout_with_which_etcd_does_not_start_is_refused(tmp_path: Path) -> None:
    with pytest.raises(ScenarioError) as error:
        play(tmp_path, consensusGroups=[{**ETCD, "electionTimeout": "1s"}])
    assert str(error.value) == Like("...electionTimeout: k3s ... 5 heartbeats of 0.5s, got 1s...")


@pytest.mark.slow
def test_a_drain_names_the_members_that_lose_their_log(tmp_path: Path) -> None:
    members = workload({"emptyDir": {}})
    del members["spec"]["template"]["spec"]["nodeSelector"]
    play(tmp_path, members=members)
    plan = gxsim.drain([tmp_path / "cluster.json", tmp_path / "model.json"], ["a", "b"])
    assert "lost voter" in plan.obstacles.columns["cause"]


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet"])
@pytest.mark.parametrize(("rejoins", "up"), [(True, 3), (False, 1)])
def test_new_pods_take_the_places_of_voters_that_have_ended(tmp_path, kind, rejoins, up):
    kill = {"kind": "PodChaos", "action": "pod-kill", "mode": "all"}
    faults = [kill | {"at": at, "selector": {"nodes": [name]}} for at, name in (("1m", "c"), ("9m", "a"))]
    objects = [*map(small_runs.node, "abc"), *small_runs.app("voter", 3, kind=kind)]
    result = small_runs.run(tmp_path, objects, faults, "20m", consensusGroups=[VOTERS | {"rejoinsEmpty": rejoins}])
    voters = members_of(result.timeline, result.case.model.consensus_groups[0])
    assert (len(voters.names), voters.up[-1].sum()) == (3, up)
    assert voters.up[voters.times_s < 540].sum(axis=1).min() == 2


@pytest.mark.slow
def test_a_voter_that_moves_without_its_log_is_down_until_the_repair(tmp_path):
    rate = {"target": "node", "mtbf": "100d", "mttr": ["10h", "10h"], "source": "test"}
    objects = [*map(small_runs.node, "abcd"), *small_runs.app("voter", 3)]
    file = small_runs.write(tmp_path, objects, [], "1h", consensusGroups=[VOTERS], failureRates=[rate])
    answer = gxsim.availability(file)
    assert {row["back"] for row in answer.recovery_times.rows() if row["kind"] == "node"} == {"not by itself"}
    minutes = {row["subject"]: row["down_minutes"] for row in answer.availability.rows()}
    assert minutes["voters"] == pytest.approx(3 * (10 / 2410) ** 2 * 365 * 1440, rel=0.02)


WITNESSED = [*map(small_runs.node, "ab"), *small_runs.app("voter", 2, kind="DaemonSet")]


@pytest.mark.slow
@pytest.mark.parametrize(("lost", "up"), [(["a"], 2), (["a", "b"], 1)])
def test_a_member_outside_the_cluster_votes_with_pods(tmp_path, lost, up):
    faults = [small_runs.stop("1m", None, nodes=lost)]
    result = small_runs.run(tmp_path, WITNESSED, faults, "5m", consensusGroups=[VOTERS | {"outside": 1}])
    group = result.case.model.consensus_groups[0]
    assert count_members_up(result.timeline.state, group) == (up, 3)
    assert list(members_of(result.timeline, group).up[-1]).count(True) == up


@pytest.mark.slow
def test_two_pods_and_a_witness_have_no_cut_set_of_one_part(tmp_path):
    groups = [VOTERS | {"outside": 1, "rejoinsEmpty": True}]
    answer = gxsim.availability(small_runs.write(tmp_path, WITNESSED, [], "1h", consensusGroups=groups))
    assert min(row["order"] for row in answer.cut_sets.rows() if row["subject"] == "voters") == 2
