"""A crash loop, a bad release or a nodeName in a pod template carries over to replacement pods."""

from pathlib import Path

import numpy as np
import pytest

from gxsim.analysis.questions.scenario.result import Result
from gxsim.errors import ScenarioError
from tests.support.builders import dump_yaml
from tests.support.small_runs import Object, app, node, run, stop

NODES = [node(f"n{i}") for i in range(3)]
WEB = {"workloads": ["web"]}
SLOW = [{"labels": {"app": "web"}, "ready": "10s"}]  # longer than it runs in a crash loop
KINDS = ("Deployment", "StatefulSet", "DaemonSet")
KILL = {"kind": "PodChaos", "action": "pod-kill", "selector": WEB, "at": "20m"}


def loop(**more: object) -> Object:
    return {"kind": "PodChaos", "action": "crash-loop", "selector": WEB, "at": "10m"} | more


def operation(action: str, at: str, **parameters: object) -> Object:
    selector = {} if action == "apply" else {"selector": WEB}
    return {"kind": "Operation", "action": action, "at": at, "parameters": parameters} | selector


def ready(result: Result, minute: int) -> int:
    return int(np.count_nonzero(result.timeline.at("pod_ready", 60.0 * minute)))


def played(folder: Path, faults: list[Object], kind: str = "Deployment") -> Result:
    (folder / "next.yaml").write_text(dump_yaml(app("web", 3, kind=kind, image="2")))
    return run(folder, NODES + app("web", 3, kind=kind), faults, podTimings=SLOW)


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
def test_a_crash_loop_follows_replacements_until_it_ends(tmp_path: Path, kind: str) -> None:
    result = played(tmp_path, [loop(duration="40m"), KILL], kind)
    assert (ready(result, 45), ready(result, 60)) == (0, 3)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "more",
    [
        {"parameters": {"successors": False}},
        {"mode": "fixed", "value": 3},
        {"selector": WEB | {"nodes": ["n0", "n1", "n2"]}},
    ],
)
def test_a_crash_loop_of_single_pods_ends_with_them(tmp_path: Path, more: Object) -> None:
    assert ready(played(tmp_path, [loop(**more), KILL]), 45) == 3


@pytest.mark.slow
def test_a_crash_loop_ends_with_its_template(tmp_path: Path) -> None:
    assert ready(played(tmp_path, [loop(), operation("apply", "20m", file="next.yaml")]), 45) == 3


@pytest.mark.slow
def test_a_crash_loop_reaches_a_workload_without_pods(tmp_path: Path) -> None:
    faults = [operation("scale", "1m", replicas=0), loop(), operation("scale", "20m", replicas=2)]
    assert ready(played(tmp_path, faults), 45) == 0


@pytest.mark.slow
def test_crash_loops_that_overlap_end_with_the_last(tmp_path: Path) -> None:
    result = played(tmp_path, [loop(duration="10m"), loop(at="15m", duration="40m")])
    assert (ready(result, 45), ready(result, 65)) == (0, 3)


@pytest.mark.slow
@pytest.mark.parametrize("new_pods", ["crash", "never-ready"])
@pytest.mark.parametrize(("kind", "old"), [("Deployment", 3), ("StatefulSet", 2), ("DaemonSet", 2)])
def test_the_rollout_of_a_bad_release_stalls_beside_healthy_old_pods(
    tmp_path: Path, kind: str, old: int, new_pods: str
) -> None:
    result = played(tmp_path, [operation("apply", "10m", file="next.yaml", newPods=new_pods)], kind)
    assert ready(result, 100) == old
    assert bool(result.state.pod_restarts.any()) == (new_pods == "crash")


@pytest.mark.slow
def test_replacements_of_the_old_revision_stay_healthy(tmp_path: Path) -> None:
    assert ready(played(tmp_path, [operation("rolling-update", "10m", newPods="crash"), KILL]), 45) == 3


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("remedy", "helps"),
    [
        (operation("rollout-undo", "30m"), True),
        (operation("apply", "30m", file="next.yaml"), True),
        (operation("rolling-update", "30m", newPods="work"), True),
        (operation("rollout-restart", "30m"), False),
    ],
)
def test_another_template_ends_a_bad_release_and_a_restart_does_not(
    tmp_path: Path, remedy: Object, helps: bool
) -> None:
    result = played(tmp_path, [operation("rolling-update", "10m", newPods="crash"), remedy])
    assert np.count_nonzero(result.state.pod_active) == (3 if helps else 4)


ON_N1 = {"selector": {"nodes": ["n1"]}, "at": "10m", "duration": "7m"}


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS[:2])
@pytest.mark.parametrize(
    "fault",
    [
        stop("10m", "7m", nodes=["n1"]),
        {"kind": "NodeChaos", "action": "node-taint", **ON_N1},
        {"kind": "NodeChaos", "action": "node-drain", **ON_N1},
        {"kind": "IOChaos", "action": "disk-fill", "parameters": {"percent": "97%"}, **ON_N1},
    ],
    ids=lambda fault: fault["action"],
)
def test_node_name_binds_replacements_to_the_node_that_evicts_them(tmp_path: Path, fault: Object, kind: str) -> None:
    result = run(tmp_path, NODES + app("web", 1, kind=kind, nodeName="n1"), [fault], "1h")
    nodes = result.state.pod_node[: len(result.state.pod_names)]
    assert len(nodes) > 1
    assert set(nodes.tolist()) == {1}
    assert (ready(result, 16), ready(result, 59)) == (int(fault["action"] == "node-drain"), 1)


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", ["Deployment", "StatefulSet", "DaemonSet"])
def test_a_pod_that_tolerates_taints_for_no_time_comes_back_with_its_node(tmp_path, kind):
    tolerations = [{"operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 0}]
    stop = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n1"]}, "at": "1m", "duration": "10m"}
    result = run(tmp_path, [node("n1"), *app("web", 1, kind=kind, tolerations=tolerations)], [stop], "15m")
    assert (ready(result, 10), ready(result, 12)) == (0, 1)


@pytest.mark.slow
def test_a_pod_that_a_taint_evicts_from_the_start_is_replaced_once_a_second(tmp_path):
    tainted = node("n1") | {"spec": {"taints": [{"key": "own", "effect": "NoExecute"}]}}
    result = run(tmp_path, [tainted, *app("web", 1, nodeName="n1")], [], "1m")
    assert len(result.state.pod_names) == pytest.approx(60, abs=2)


@pytest.mark.slow
def test_evictions_without_end_are_bounded(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.simulation.simulator.PODS_PER_CHECK", 20)
    monkeypatch.setattr("gxsim.simulation.simulator.MAX_PODS", 50)
    tainted = node("n1") | {"spec": {"taints": [{"key": "own", "effect": "NoExecute"}]}}
    with pytest.raises(ScenarioError, match=r"spec\.horizon: .* default/web; .* 50"):
        run(tmp_path, [tainted, *app("web", 1, nodeName="n1")], [], "5m")


@pytest.mark.slow
def test_pods_that_node_name_brings_back_after_each_preemption_are_refused(tmp_path):
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    apart = {"labelSelector": {"matchLabels": {"app": "web"}}, "topologyKey": "kubernetes.io/hostname"}
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [apart]}}
    db = app("db", 1, priorityClassName="high", affinity=affinity)
    stop = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n2"]}, "at": "1m"}
    with pytest.raises(ScenarioError, match=r"default/web: .*nodeName"):
        run(tmp_path, [node("n1"), node("n2"), high, *app("web", 1, nodeName="n1"), *db], [stop], "15m")


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet"])
def test_the_downtime_of_a_pod_lasts_until_the_undo(tmp_path: Path, kind: str) -> None:
    objects = app("web", 3, kind=kind)
    objects[0]["spec"] |= {"strategy": {"type": "Recreate"}} if kind == "Deployment" else {}
    faults = [operation("rollout-restart", "10m", newPods="crash"), operation("rollout-undo", "30m")]
    downtimes_s = run(tmp_path, NODES + objects, faults).tables["pods"].columns["without_s"]
    assert downtimes_s == pytest.approx([1200] * (3 if kind == "Deployment" else 1), abs=10)
