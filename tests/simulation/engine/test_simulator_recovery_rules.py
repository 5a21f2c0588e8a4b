"""Recovery rules from recorded failures, checked in ordinary scenarios."""

from pathlib import Path

import pytest

from gxsim.analysis.questions.scenario.result import Result
from tests.support.builders import Object
from tests.support.cases.versions import Site, cron_job, event_times_s, fault, job, pod_spec, workload

VERSION = "v1.34.1"


def api_server_away(folder: Path, *objects: Object, faults: tuple[Object, ...] = (), run: str = "1h") -> Result:
    """It is away from 100 s to 165 s, and the controllers outlive it; they list again after 190 s."""
    away = {"kind": "ComponentChaos", "action": "component-stop", "at": "100s", "duration": "60s"}
    away["parameters"] = {"component": "kube-apiserver"}
    control_plane = {"leaderElection": False, "nodeMonitorGracePeriod": "10m"}
    model = {"controlPlane": control_plane, "podTimings": [{"start": "2s", "run": run}]}
    return Site(folder, VERSION, servers=0, model=model).run(*objects, faults=[away, *faults], horizon="6m")


def test_a_job_is_counted_two_pauses_after_the_api_server_is_back(tmp_path: Path) -> None:
    (completed_s,) = event_times_s(api_server_away(tmp_path, job(), run="120s"), "Completed")
    assert 190 < completed_s < 165 + 2 * 60 + 2


def test_a_deadline_passes_without_watches_and_the_job_fails_when_they_are_back(tmp_path: Path) -> None:
    result = api_server_away(tmp_path, job(activeDeadlineSeconds=170))
    assert event_times_s(result, "FailureTarget") == result.state.pod_deleted_s.tolist() == [170]
    assert event_times_s(result, "DeadlineExceeded")[0] > 190


def test_a_toleration_ends_without_watches(tmp_path: Path) -> None:
    pod = pod_spec(
        "b", tolerations=[{"key": "k", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 120}]
    )
    taint = fault("node-taint", "b", at="50s", parameters={"key": "k", "effect": "NoExecute"})
    result = api_server_away(tmp_path, workload("Deployment", "web", pod), faults=(taint,))
    assert event_times_s(result, "TaintManagerEviction") == [170]
    assert result.state.pod_created_s[1] > 190


def test_a_cron_job_starts_without_watches_and_its_pod_waits_for_them(tmp_path: Path) -> None:
    result = api_server_away(tmp_path, cron_job("*/3 * * * *"))
    assert event_times_s(result, "SuccessfulCreate")[0] == pytest.approx(180.1)
    assert result.state.pod_created_s[0] > 190


@pytest.mark.slow
def test_kubectl_asks_for_ten_evictions_at_once_and_then_for_five_a_second(tmp_path: Path) -> None:
    web = workload("Deployment", "web", pod_spec("b"), replicas=20)
    result = Site(tmp_path, VERSION).run(web, faults=[fault("node-drain", "b")])
    evicted_s = event_times_s(result, "EvictionByEvictionAPI")
    assert evicted_s == pytest.approx([100] * 10 + [100 + number / 5 for number in range(1, 11)])


def test_a_pod_whose_containers_ended_with_their_node_needs_no_time_to_stop(tmp_path: Path) -> None:
    site = Site(tmp_path, VERSION, servers=0, model={"podTimings": [{"stop": "25s"}]})
    db = workload("StatefulSet", "db", pod_spec("b"))
    result = site.run(db, faults=[fault("node-stop", "b", duration="500s")], horizon="12m")
    assert result.state.pod_created_s[1] == pytest.approx(601)


@pytest.mark.slow
@pytest.mark.parametrize(("policy", "pods_made"), [("Parallel", 2), ("OrderedReady", 0)])
def test_a_surplus_pod_on_a_lost_node_holds_up_an_ordered_rollout_only(
    tmp_path: Path, policy: str, pods_made: int
) -> None:
    site, db = Site(tmp_path, VERSION, servers=0), workload("StatefulSet", "db", replicas=3, podManagementPolicy=policy)
    state = site.run(db, faults=[]).state
    lost = fault("node-crash", state.nodes[state.pod_node[state.pod_names.index("db-2")]].name)
    operation = {"kind": "Operation", "selector": {"workloads": ["StatefulSet/db"]}}
    scale = {**operation, "action": "scale", "at": "110s", "parameters": {"replicas": 2}}
    result = site.run(db, faults=[lost, scale, {**operation, "action": "rollout-restart", "at": "170s"}])
    assert (result.state.pod_created_s > 0).sum() == pods_made
