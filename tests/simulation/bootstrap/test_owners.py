"""Pods whose controllers are not in the input are spread like those of controllers that are.

Without constraints of its own a pod keeps away from the others of its ReplicaSet or StatefulSet: see
systemDefaultConstraints and DefaultSelector in kubernetes pkg/scheduler/framework/plugins/podtopologyspread/plugin.go
and helper/spread.go.
"""

import json
from pathlib import Path

import pytest

from gxsim.analysis.questions.drain.drain import drain
from tests.support import builders

Object = dict


def node(name: str) -> Object:
    return builders.node(name, ready=True, metadata={"uid": name})


def pod(name: str, kind: str, on: str, cpu: str = "100m") -> Object:
    """A running pod of the controller *kind* named by what stands before the last dash."""
    owner = name.rpartition("-")[0]
    labels = {"app": owner, **({"statefulset.kubernetes.io/pod-name": name} if kind == "StatefulSet" else {})}
    reference = builders.owner_reference(kind, owner, uid=owner) | {"apiVersion": "apps/v1"}
    return builders.pod(f"shop/{name}", on, cpu=cpu, labels=labels, owner=reference, metadata={"uid": name})


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("kind", "goes_to"), [("ReplicaSet", "c"), ("StatefulSet", "c"), ("StrimziPodSet", "b")], ids=lambda value: value
)
def test_new_pods_keep_away_from_others_of_a_controller_that_is_not_in_the_input(
    tmp_path: Path, kind: str, goes_to: str
) -> None:
    """Node b has more room, and a pod of the same controller."""
    pods = [pod("web-0", kind, "a"), pod("web-1", kind, "b"), pod("other-0", "ReplicaSet", "c", cpu="300m")]
    path = tmp_path / "cluster.json"
    path.write_text(json.dumps([node("a"), node("b"), node("c"), *pods]))
    assert drain(path, "a", timeout_s=120.0).pods.columns["successor_node"] == [goes_to]
