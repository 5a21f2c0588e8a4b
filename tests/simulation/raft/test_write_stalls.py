"""Slow etcd disks: the control-plane model agrees with the simulated Raft group, and writes are delayed."""

from dataclasses import replace
from pathlib import Path

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.report.text.formatting import latency
from gxsim.simulation.raft.group import RaftCluster
from gxsim.simulation.raft.profiles import PROFILES, RaftProfile
from gxsim.simulation.raft.write_stalls import is_too_slow
from tests.support.answers import screen
from tests.support.cases.consensus import ALARM, ETCD, changes_s, play, slow, workload
from tests.support.messages import Like

KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": {"labelSelectors": {"app": "voter"}}, "at": "200s"}


@pytest.mark.slow_variations
@pytest.mark.parametrize("timeouts", [0.5, 0.95, 1.1, 3.0])
@pytest.mark.parametrize(("voters", "fast"), [(1, 0), (3, 0), (3, 1), (5, 0)])
@pytest.mark.parametrize("profile", [PROFILES["etcd"], PROFILES["k3s"], replace(PROFILES["etcd"], check_quorum=False)])
def test_the_bound_for_a_leader_is_that_of_the_played_group(
    profile: RaftProfile, voters: int, fast: int, timeouts: float
) -> None:
    timeout_s = profile.election_timeout_s
    group = RaftCluster(profile, np.zeros((voters, voters)), np.random.default_rng(1))
    group.run(10 * timeout_s)
    group.persist_s[fast:] = [timeouts * timeout_s] * (voters - fast)
    group.run(40 * timeout_s)
    assert group.is_writable() == profile.keeps_leader(voters, timeouts * timeout_s)


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "delay"), [("etcd", "1200ms"), ("etcd", "3s"), ("k3s", "6s")])
def test_without_a_leader_the_api_takes_no_write(tmp_path: Path, protocol: str, delay: str) -> None:
    result = play(tmp_path, slow("abc", delay), KILL, consensusGroups=[{**ETCD, "protocol": protocol}])
    assert changes_s(result, "apiserver_up") == [100.0, 400.0]
    assert result.state.pod_created_s.max() > 400
    assert Like("...no stable leader...") in result.tables["health"].columns["why"]


def last_s(result: Result, quantity: str) -> float:
    return float(result.timeline.changes(quantity).times_s.max())


@pytest.mark.slow
@pytest.mark.parametrize(("protocol", "delay_s"), [("etcd", 0.8), ("k3s", 3.0)])
def test_a_new_pod_is_bound_two_writes_later_and_ready_three(tmp_path: Path, protocol: str, delay_s: float) -> None:
    given = {"members": workload(kind="Deployment"), "consensusGroups": [{**ETCD, "protocol": protocol}]}
    fast, slowed = (play(tmp_path, KILL, *faults, **given) for faults in ([], [slow("abc", f"{delay_s}s")]))
    commit_s = delay_s + PROFILES[protocol].persist_s
    assert slowed.state.pod_started_s.max() - fast.state.pod_started_s.max() == pytest.approx(2 * commit_s)
    assert last_s(slowed, "pod_ready") - last_s(fast, "pod_ready") == pytest.approx(3 * commit_s)


def test_a_fault_that_is_refused_to_the_end_is_told(tmp_path: Path) -> None:
    result = play(tmp_path, ALARM, KILL)
    assert not len(result.tables["pods"])
    assert "pod-kill-1" in screen(result)


@pytest.mark.parametrize(("seconds", "text"), [(0.999, "999ms"), (0.9996, "1s"), (3.002, "3s"), (1234.0, "1234s")])
def test_a_long_latency_is_written_in_seconds(seconds: float, text: str) -> None:
    assert latency(seconds) == text


@pytest.mark.parametrize(
    ("nodes", "delay", "expected"), [("ab", "20s", True), ("a", "20s", False), ("ab", "1s", False)]
)
def test_a_group_is_too_slow_if_every_majority_is(tmp_path: Path, nodes: str, delay: str, expected: bool) -> None:
    result = play(tmp_path, slow(nodes, delay, None))
    etcd = result.case.model.consensus_groups[0]
    assert is_too_slow(result.state, etcd, result.timeline.horizon_s) == expected
