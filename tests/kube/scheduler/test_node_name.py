"""``nodeName`` in a pod template binds each new pod to that node, bypassing the scheduler and cordons."""

from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.fit.placement.place import place
from gxsim.analysis.inputs.case import resolve_case
from gxsim.analysis.questions.drain.drain import drain
from gxsim.commands.capacity.explain.explain import explain
from gxsim.commands.capacity.headroom.headroom import headroom
from gxsim.commands.changes.whatif.whatif import whatif
from tests.support.cases.shop import NODES, deployment
from tests.support.messages import Like

SERVICE = """\
---
apiVersion: v1
kind: Service
metadata: {name: pin, namespace: shop}
spec: {selector: {app: pin}, ports: [{port: 80}]}
"""
DEPLOYMENT = """\
---
apiVersion: apps/v1
kind: %s
metadata: {name: pin, namespace: shop}
spec:
  selector: {matchLabels: {app: pin}}
  template:
    metadata: {labels: {app: pin}}
    spec: {nodeName: node-1, containers: [{name: main, image: "a:1"}]}
"""


@pytest.fixture
def snapshot(tmp_path: Path) -> Path:
    path = tmp_path / "cluster.yaml"
    parts = deployment("pin", [1]).split("---\n")
    parts = [
        one if "kind: Pod\n" in one else one.replace("containers:", "nodeName: node-1, containers:") for one in parts
    ]
    path.write_text(NODES + "---\n".join(parts))
    return path


@pytest.mark.slow
def test_such_a_pod_waits_for_its_node(snapshot: Path) -> None:
    (row,) = gxsim.lose(snapshot, "node-1", duration_s=3600.0).lost
    assert row.none_s == pytest.approx(3600.0, abs=10.0)
    assert str(row.why) == Like("...node-1...nodeName...")


def test_a_drain_starts_it_on_the_same_node_again(snapshot: Path) -> None:
    plan = drain(resolve_case(snapshot), ["node-1"])
    assert plan.pods.columns["successor_node"] == ["node-1"]
    assert plan.obstacles.columns["cause"] == ["node name"]


def test_the_scheduler_would_have_no_other_node_for_it(snapshot: Path) -> None:
    table = explain(snapshot, "shop/pin").nodes
    assert {row["node"]: row["plugin"] for row in table.rows()} == {
        "node-1": "",
        "node-0": "NodeName",
        "node-2": "NodeName",
    }


@pytest.mark.parametrize("kind", ["Deployment", "DaemonSet"])
def test_manifests_have_their_pods_there(tmp_path: Path, kind: str) -> None:
    """A DaemonSet wants no pod on any other node (``shouldRunDaemonPod``)."""
    path = tmp_path / "cluster.yaml"
    path.write_text(NODES.replace("status:\n", "spec: {unschedulable: true}\nstatus:\n") + DEPLOYMENT % kind)
    assert place(path).pods().columns["node"] == ["node-1"]


@pytest.mark.slow
def test_further_replicas_go_there_too(snapshot: Path) -> None:
    """``headroom`` and ``whatif`` ask the scheduler about pods that a controller has not made."""
    fits = headroom(snapshot, workload="shop/pin").fits
    counts = [row["fits"] for row in fits.rows() if row["counting"] == "requests"]
    assert max(counts) > min(counts) == 0  # none without that node
    pods = whatif([snapshot], scale=["deploy/pin=3"]).after.pods().columns["node"]
    assert pods == ["node-1"] * 3
