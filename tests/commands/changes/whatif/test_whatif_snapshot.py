"""Planning commands on a snapshot: pods that a change does not affect stay on their nodes."""

import json
from collections.abc import Sequence
from pathlib import Path

import pytest

from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.capacity.explain.explain import explain
from gxsim.commands.changes.diff.diff import diff
from gxsim.commands.changes.whatif.result import WhatIf
from gxsim.commands.changes.whatif.whatif import whatif
from tests.support.paths import TESTS

NODE = """
apiVersion: v1
kind: Node
metadata: {{name: {name}, labels: {{kubernetes.io/hostname: {name}}}}}
status: {{allocatable: {{cpu: "{cpu}", memory: 16Gi, pods: "110"}}, conditions: [{{type: Ready, status: "True"}}]}}
"""
POD = """
apiVersion: v1
kind: Pod
metadata:
  name: {name}
  namespace: shop
  labels: {{app: {app}, pod-template-hash: "1", controller-revision-hash: "1"}}
  creationTimestamp: "2026-03-01T08:00:00Z"
  ownerReferences: [{{apiVersion: {api}, kind: {kind}, name: {owner}, uid: u-{owner}, controller: true}}]
spec:
  nodeName: {node}
  containers: [{{name: main, image: "{app}:1", resources: {{requests: {{cpu: 500m, memory: 64Mi}}}}}}]
status:
  phase: Running
  startTime: "2026-03-01T08:00:01Z"
  conditions: [{{type: Ready, status: "True", lastTransitionTime: "2026-03-01T08:00:05Z"}}]
"""
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, namespace: shop}}
spec:
  replicas: {replicas}
  selector: {{matchLabels: {{app: web}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec: {{containers: [{{name: main, image: "web:1", resources: {{requests: {{cpu: 500m, memory: 64Mi}}}}}}]}}
"""
STATIC = """
apiVersion: v1
kind: Pod
metadata:
  name: kube-apiserver-n1
  namespace: kube-system
  annotations: {kubernetes.io/config.mirror: abc, kubernetes.io/config.source: file}
  ownerReferences: [{apiVersion: v1, kind: Node, name: n1, uid: n, controller: true}]
spec: {nodeName: n1, containers: [{name: main, image: "api:1"}]}
status: {phase: Running, startTime: "2026-03-01T08:00:01Z", conditions: [{type: Ready, status: "True"}]}
"""


def pod(name: str, node: str, kind: str, owner: str, api: str = "apps/v1") -> str:
    return POD.format(name=name, app=owner.partition("-")[0], node=node, kind=kind, owner=owner, api=api)


# Everything on n1, where no scheduler would put it: whatever is placed anew goes elsewhere.
SNAPSHOT = "---".join(
    [
        *(NODE.format(name=name, cpu=cpu) for name, cpu in (("n1", 8), ("n2", 32), ("n3", 32))),
        WEB.format(replicas=2).replace("shop}", 'shop, uid: web, creationTimestamp: "2026-03-01T08:00:00Z"}', 1),
        *(pod(f"web-1-{i}", "n1", "ReplicaSet", "web-1") for i in "ab"),
        *(pod(f"events-{i}", "n1", "StrimziPodSet", "events", "core.strimzi.io/v1") for i in range(2)),
        *(pod(f"pay-1-{i}", "n1", "CloneSet", "pay", "apps.kruise.io/v1") for i in "ab"),
        STATIC,
    ]
)


@pytest.fixture
def snapshot(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.yaml"
    path.write_text(SNAPSHOT)
    return path


def moves(answer: WhatIf) -> list[tuple[str, str, str]]:
    return sorted((row["workload"], row["old"], row["new"]) for row in answer.difference.moves.rows())


def test_two_more_pods_of_one_workload_change_nothing_else(snapshot: Path) -> None:
    answer = whatif([snapshot], scale=["deploy/web=4"])
    assert [(workload, old) for workload, old, _ in moves(answer)] == [("shop/web", "")] * 2


def test_a_further_node_moves_no_pod(snapshot: Path) -> None:
    assert moves(whatif([snapshot], add_node=["cpu=64,memory=256Gi"])) == []


@pytest.mark.slow
def test_pods_of_unknown_controllers_come_back_when_their_node_goes(snapshot: Path) -> None:
    answer = whatif([snapshot], scale=["deploy/web=3"], remove_node=["n1"])
    after = [row for row in answer.after.pods().rows() if row["node"]]
    assert sorted({row["workload"] for row in after}) == ["shop/events", "shop/pay", "shop/web"]
    assert len(after) == 7
    assert "n1" not in {row["node"] for row in after}


def test_fewer_replicas_take_only_pods_of_that_workload(snapshot: Path) -> None:
    assert moves(whatif([snapshot], scale=["deploy/web=1"])) == [("shop/web", "n1", "")]


@pytest.mark.slow
def test_manifests_against_a_snapshot_leave_running_pods_where_they_are(snapshot: Path, tmp_path: Path) -> None:
    (tmp_path / "new.yaml").write_text(WEB.format(replicas=3))
    sides = [resolve_case([snapshot]), resolve_case([snapshot, tmp_path / "new.yaml"])]
    rows = list(diff(*sides).moves.rows())
    assert [(row["workload"], row["old"], row["pods"]) for row in rows] == [("shop/web", "", 1)]


@pytest.mark.slow
def test_a_side_without_nodes_takes_those_of_the_other(tmp_path: Path) -> None:
    nodes = "---".join(NODE.format(name=name, cpu=8) for name in ("n1", "n2"))
    for name, text in (("old.yaml", WEB.format(replicas=2)), ("new.yaml", nodes + "---" + WEB.format(replicas=2))):
        (tmp_path / name).write_text(text)
    assert len(diff(tmp_path / "old.yaml", tmp_path / "new.yaml").moves) == 0


# ---- drain ----------------------------------------------------------------------------------------------------------


def drained(snapshot: Path, nodes: Sequence[str]) -> tuple[list[dict], list[dict]]:
    plan = drain(resolve_case([snapshot]), nodes)
    return list(plan.pods.rows()), list(plan.nodes.rows())


def test_a_drain_leaves_static_pods_and_needs_no_force_for_pods_with_a_controller(snapshot: Path) -> None:
    evicted, commands = drained(snapshot, ["n1"])
    assert len(evicted) == 6
    assert {row["successor_node"] for row in evicted} <= {"n2", "n3"}
    assert "--force" not in commands[0]["command"]


@pytest.mark.slow
def test_the_drain_of_a_node_that_does_not_answer_names_the_pods_it_waits_for(snapshot: Path) -> None:
    text = snapshot.read_text()
    snapshot.write_text(text.replace('status: "True"', 'status: "Unknown"', 1))
    plan = drain(resolve_case([snapshot]), ["n1"])
    assert not plan.done
    assert set(plan.obstacles.columns["cause"]) == {"node down"}
    assert plan.nodes.columns["evicted"][0] == len(plan.obstacles) > 0


def test_a_pod_that_was_terminating_before_blocks_the_drain_of_a_node_that_does_not_answer(tmp_path: Path) -> None:
    status = {"allocatable": {"cpu": "1", "memory": "1Gi", "pods": "10"}}
    nodes = [
        {
            "kind": "Node",
            "metadata": {"name": name},
            "status": status | {"conditions": [{"type": "Ready", "status": is_up}]},
        }
        for name, is_up in (("up", "True"), ("down", "Unknown"))
    ]
    pod = {
        "kind": "Pod",
        "metadata": {"name": "web", "deletionTimestamp": "2026-12-01T08:00:00Z"},
        "spec": {"nodeName": "down", "containers": [{"name": "c", "image": "c"}]},
        "status": {"phase": "Running"},
    }
    items = [{"apiVersion": "v1", **one} for one in (*nodes, pod)]
    (path := tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    (obstacle,) = drain(path, "down").obstacles.rows()
    assert (obstacle["pod"], obstacle["cause"], obstacle["blocks"]) == ("default/web", "node down", True)
    assert "kubectl taint node down node.kubernetes.io/out-of-service=" in obstacle["remedy"]


@pytest.mark.slow
def test_no_pod_goes_to_a_node_that_is_drained_in_the_same_call(snapshot: Path) -> None:
    evicted, _ = drained(snapshot, ["n1", "n2"])
    assert {row["successor_node"] for row in evicted} == {"n3"}


# ---- runs -----------------------------------------------------------------------------------------------------------


def ran(folder: Path, spec: str) -> dict[str, list[dict]]:
    path = folder / "scenario.yaml"
    path.write_text(f"apiVersion: gxsim/v1alpha1\nkind: Scenario\nspec:\n  manifests: [cluster.yaml]\n{spec}")
    return {name: list(table.rows()) for name, table in simulate(path).tables.items()}


def test_a_loss_at_the_very_start_counts(snapshot: Path) -> None:
    fault = "{name: loss, kind: NodeChaos, action: node-stop, selector: {nodes: [n1]}, at: 0s}"
    found = ran(snapshot.parent, f"  horizon: 10m\n  faults: [{fault}]\n")
    assert len(found["pods"]) == 7


def test_a_job_that_was_deleted_after_its_success_is_not_lost(tmp_path: Path) -> None:
    job = """
apiVersion: batch/v1
kind: Job
metadata: {name: hook}
spec: {ttlSecondsAfterFinished: 0, template: {spec: {restartPolicy: Never, containers: [{name: a, image: hook}]}}}
"""
    (tmp_path / "cluster.yaml").write_text(NODE.format(name="n1", cpu=4) + "---" + job)
    assert ran(tmp_path, "  horizon: 10m\n")["pods"] == []


# ---- one start for all ----------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_all_commands_agree_where_a_pod_is(tmp_path: Path) -> None:
    nodes = "---".join(NODE.format(name=f"n{number}", cpu=8) for number in range(5))  # all equally good: ties decide
    path = tmp_path / "cluster.yaml"
    path.write_text(nodes + "---" + WEB.format(replicas=2))
    placed = {row["pod"].partition("/")[2]: row["node"] for row in place([path]).pods().rows()}
    assert len(set(placed.values())) == 2
    for node in sorted(set(placed.values())):
        here = sorted(pod for pod, there in placed.items() if there == node)
        assert sorted(row["pod"].partition("/")[2] for row in drain(resolve_case(path), [node]).pods.rows()) == here
        fault = f"{{name: loss, kind: NodeChaos, action: node-stop, selector: {{nodes: [{node}]}}, at: 1m}}"
        assert sorted(row["pod"] for row in ran(tmp_path, f"  horizon: 2m\n  faults: [{fault}]\n")["pods"]) == here
    for pod, node in placed.items():
        assert explain(place([path]), pod).runs_on == node


@pytest.mark.slow
def test_the_nodes_of_a_difference_may_be_given_by_their_shape(tmp_path: Path) -> None:
    for side, replicas in (("old", 1), ("new", 3)):
        (tmp_path / f"{side}.yaml").write_text(WEB.format(replicas=replicas))
    answer = diff(tmp_path / "old.yaml", tmp_path / "new.yaml", node_shapes="count=1,cpu=1,memory=4Gi")
    assert answer.newly_pending == 1


@pytest.mark.slow
def test_controllers_make_the_pods_of_a_removed_node_anew() -> None:
    """All but those of the DaemonSets and the bare one; seven wait for volumes that were on the node."""
    answer = whatif([TESTS / "truth" / "snapshot" / "healthy.json.gz"], remove_node=["srv1089624"])
    step = next(iter(answer.steps.rows()))
    assert {name: step[name] for name in ("moved", "gone")} == {"moved": 17, "gone": 3}
    assert step["newly_pending"] == 7
