"""Scale-down blockers of the Cluster Autoscaler, according to its FAQ and default flags."""

from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app

CLUSTER = """\
{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: "4", memory: 8Gi, pods: "20"}}}
---
{apiVersion: v1, kind: Node, metadata: {name: b}, status: {allocatable: {cpu: "4", memory: 8Gi, pods: "20"}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: NAMESPACE}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}, annotations: {ANNOTATION}}
    spec: {containers: [{name: web, image: web}], volumes: [VOLUME]}
---
"""
SAFE = "cluster-autoscaler.kubernetes.io/safe-to-evict"
DISABLED, KARPENTER = "cluster-autoscaler.kubernetes.io/scale-down-disabled", "karpenter.sh/do-not-disrupt"
DISK, MEMORY = "{name: tmp, emptyDir: {}}", "{name: tmp, emptyDir: {medium: Memory}}"
LOCAL, UNGUARDED = "1 pod with an emptyDir or hostPath", "1 pod of kube-system without a PDB"
BUDGET = "{apiVersion: policy/v1, kind: PodDisruptionBudget, metadata: {name: web, namespace: kube-system}, spec: "


@pytest.mark.slow
@pytest.mark.parametrize(
    ("namespace", "annotation", "volume", "budget", "kept"),
    [
        ("shop", "", "", "", ""),
        ("shop", "", DISK, "", LOCAL),
        ("shop", "", "{name: tmp, hostPath: {path: /tmp}}", "", LOCAL),
        ("shop", "", MEMORY, "", ""),
        ("shop", f'{SAFE}: "true"', DISK, "", ""),
        ("shop", f"{SAFE}-local-volumes: tmp", DISK, "", ""),
        ("shop", f'{SAFE}: "false"', "", "", "1 pod marked as not safe to evict"),
        ("shop", f"{SAFE}-local-volumes: 'logs,tmp'", DISK, "", ""),
        ("shop", f'{KARPENTER}: "true"', "", "", f"1 pod with {KARPENTER}"),
        ("shop", f'{KARPENTER}: "false"', "", "", ""),
        ("kube-system", "", "", "", UNGUARDED),
        ("kube-system", "", "", BUDGET + "{maxUnavailable: 1, selector: {matchLabels: {app: web}}}}", ""),
    ],
)
def test_pods_that_keep_their_node(
    tmp_path: Path, namespace: str, annotation: str, volume: str, budget: str, kept: str
) -> None:
    text = CLUSTER.replace("NAMESPACE", namespace).replace("ANNOTATION", annotation).replace("VOLUME", volume)
    assert kept_for(tmp_path, text + budget) == {(0, ""), (1, kept)}


@pytest.mark.slow_variations
@pytest.mark.parametrize("key", [DISABLED, KARPENTER])
@pytest.mark.parametrize("value", ["true", "false"])
def test_an_annotation_keeps_its_node(tmp_path: Path, key: str, value: str) -> None:
    text = CLUSTER.partition("apiVersion: apps")[0].replace("name: a", f"name: a, annotations: {{{key}: '{value}'}}")
    assert kept_for(tmp_path, text) == {(0, ""), (0, f"its annotation {key}" if value == "true" else "")}


def test_a_pod_of_a_daemon_set_keeps_its_node_from_karpenter_alone(tmp_path: Path) -> None:
    text = CLUSTER.replace("Deployment", "DaemonSet").replace("NAMESPACE", "shop").replace("VOLUME", DISK)
    assert kept_for(tmp_path, text.replace("ANNOTATION", f'{KARPENTER}: "true"')) == {(1, f"1 pod with {KARPENTER}")}


def kept_for(folder: Path, text: str) -> set[tuple[int, str]]:
    """The number of pods of each node and what keeps it, in *text* and in its snapshots, plain and anonymised."""
    given, plain, anonymised = (folder / name for name in ("cluster.yaml", "plain.json", "anonymised.json"))
    given.write_text(text)
    for arguments in ([str(plain)], [str(anonymised), "--anonymise"]):
        assert CliRunner().invoke(app, ["snapshot", "-f", str(given), *arguments]).exit_code == 0
    rows = (row for path in (given, plain, anonymised) for row in gxsim.whatif(path).emptying.rows())
    return {(row["pods"], row["keep_autoscaler"]) for row in rows}
