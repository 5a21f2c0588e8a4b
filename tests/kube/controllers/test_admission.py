"""Admission applies to every pod: bare, created by a workload, tested by headroom, or applied during a run."""

from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError

CLUSTER = """\
{apiVersion: v1, kind: Node, metadata: {name: a}, status: {allocatable: {cpu: "4", memory: 8Gi, pods: "110"}}}
---
{apiVersion: v1, kind: Namespace, metadata: {name: lab}}
---
apiVersion: v1
kind: LimitRange
metadata: {name: sizes, namespace: lab}
spec:
  limits: [{type: Container, default: {memory: 512Mi}, defaultRequest: {cpu: 200m, memory: 256Mi}, max: {cpu: "1"}}]
---
{apiVersion: v1, kind: Pod, metadata: {name: one, namespace: lab}, spec: {containers: [{name: c, image: c}]}}
---
"""
SPEC = "{{containers: [{{name: c, image: c, resources: {{requests: {requests}, limits: {{cpu: {limit}}}}}}}]}}"
ABOVE_DEFAULT = SPEC.format(requests="{memory: 1Gi}", limit=1)
ABOVE_MAXIMUM = SPEC.format(requests="{}", limit=2)
POD = "{apiVersion: v1, kind: Pod, metadata: {name: web, namespace: lab}, spec: SPEC}\n"
DEPLOYMENT = """\
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: lab}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: SPEC}
"""
MESSAGES = {
    ABOVE_DEFAULT: 'Invalid value: "1Gi": must be less than or equal to memory limit of 512Mi',
    ABOVE_MAXIMUM: "maximum cpu usage per Container is 1, but limit is 2",
}


@pytest.mark.parametrize("spec", MESSAGES)
def test_a_limit_range_refuses_the_pods_of_a_workload(tmp_path: Path, spec: str) -> None:
    """Its template is stored without the defaults, so that only the pods are refused."""
    path = tmp_path / "cluster.yaml"
    path.write_text(CLUSTER + DEPLOYMENT.replace("SPEC", spec))
    [refused] = gxsim.place(path).refused().rows()
    assert (refused["missing"], MESSAGES[spec] in refused["why"]) == (2, True)


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("spec", "manifest"), [(ABOVE_MAXIMUM, POD), (ABOVE_MAXIMUM, DEPLOYMENT), (ABOVE_DEFAULT, DEPLOYMENT)]
)
def test_headroom_has_none_for_a_pod_that_is_never_admitted(tmp_path: Path, spec: str, manifest: str) -> None:
    cluster, asked = tmp_path / "cluster.yaml", tmp_path / "asked.yaml"
    cluster.write_text(CLUSTER)
    asked.write_text(manifest.replace("SPEC", spec))
    kinds = {"podspec": asked} if manifest == POD else {"mix": [asked]}
    fits = gxsim.headroom(cluster, **kinds).table("headroom").set_index(["counting", "situation"])["fits"]
    assert fits["requests", "now"] == 0


def test_headroom_refuses_a_pod_that_no_server_stores(tmp_path: Path) -> None:
    cluster, asked = tmp_path / "cluster.yaml", tmp_path / "asked.yaml"
    cluster.write_text(CLUSTER)
    asked.write_text(POD.replace("SPEC", ABOVE_DEFAULT))
    with pytest.raises(ScenarioError, match="must be less than or equal to memory limit of 512Mi"):
        gxsim.headroom(cluster, podspec=asked)


def test_headroom_counts_with_the_defaults_of_the_namespace(tmp_path: Path) -> None:
    """200m each on 4 CPUs, of which one pod has its part."""
    cluster, asked = tmp_path / "cluster.yaml", tmp_path / "asked.yaml"
    cluster.write_text(CLUSTER)
    asked.write_text(POD.replace("SPEC", "{containers: [{name: c, image: c}]}"))
    fits = gxsim.headroom(cluster, podspec=asked).table("headroom").set_index(["counting", "situation"])["fits"]
    assert fits["requests", "now"] == 19


def test_whatif_names_pods_that_are_never_admitted(tmp_path: Path) -> None:
    cluster, applied = tmp_path / "cluster.yaml", tmp_path / "web.yaml"
    cluster.write_text(CLUSTER)
    applied.write_text(DEPLOYMENT.replace("SPEC", ABOVE_DEFAULT))
    [row] = gxsim.whatif(cluster, apply=applied).difference.unready_rollouts.rows()
    assert (row["workload"], MESSAGES[ABOVE_DEFAULT] in row["why"]) == ("Deployment lab/web", True)


def test_a_claim_template_takes_the_place_of_the_volume_of_its_name(tmp_path: Path) -> None:
    """As in CockroachDB's own manifest (updateStorage in kubernetes pkg/controller/statefulset)."""
    path = tmp_path / "db.yaml"
    path.write_text("""\
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: db
  replicas: 3
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      containers: [{name: a, image: db, volumeMounts: [{name: datadir, mountPath: /data}]}]
      volumes: [{name: datadir, persistentVolumeClaim: {claimName: datadir}}]
  volumeClaimTemplates:
    - {metadata: {name: datadir}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}}
""")
    placed = gxsim.place(path, "count=3,cpu=4,memory=16Gi")
    assert [row["node"] != "" for row in placed.pods().rows()] == [True] * 3
