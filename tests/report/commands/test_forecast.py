"""The report of forecast: limits that stop writes come before PVC sizes that nothing enforces."""

from datetime import date
from pathlib import Path

import gxsim
from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.forecast.forecast import StorageForecast
from gxsim.report.render import render
from tests.support.answers import assert_transcript, grid_rows, screen
from tests.support.cases.capacity import FOUR, constrained_deployment, write_apps
from tests.support.paths import TESTS

CLUSTER = """
apiVersion: v1
kind: Node
metadata: {name: box, labels: {kubernetes.io/hostname: box}}
status:
  capacity: {cpu: "8", memory: 32Gi, pods: "110", ephemeral-storage: 100Gi}
  allocatable: {cpu: "8", memory: 32Gi, pods: "110", ephemeral-storage: 100Gi}
---
apiVersion: storage.k8s.io/v1
kind: StorageClass
metadata: {name: local-path, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}
provisioner: rancher.io/local-path
volumeBindingMode: WaitForFirstConsumer
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: queue}
spec:
  serviceName: queue
  replicas: 1
  selector: {matchLabels: {app: queue}}
  template:
    metadata: {labels: {app: queue}}
    spec:
      containers:
      - name: queue
        image: rabbitmq:4
        resources: {requests: {cpu: 500m, memory: 1Gi}}
        volumeMounts: [{name: data, mountPath: /data}]
  volumeClaimTemplates:
  - metadata: {name: data}
    spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 10Gi}}}
---
apiVersion: gxsim/v1alpha1
kind: Model
metadata: {name: box}
spec:
  growth: [{name: messages, namespace: default, workload: queue, perDay: [2Gi, 2Gi], source: measured}]
"""


def forecast(folder: Path, days: int) -> StorageForecast:
    (folder / "cluster.yaml").write_text(CLUSTER)
    return gxsim.forecast([folder / "cluster.yaml"], horizon_days=days, paths=100)


def test_the_disk_is_resized_before_a_claim_that_nothing_enforces(request, tmp_path: Path) -> None:
    result = forecast(tmp_path, 90)
    assert [purchase.row.name for purchase in result.purchases] == ["box", "default/data-queue-0"]
    assert grid_rows(render(result, first_day=date(2027, 1, 1)).table)[0]["Full (p50)"] == "2027-02-20"
    assert_transcript(request, "forecast-disk", screen(result))


def test_an_outgrown_claim_is_no_full_disk(tmp_path: Path) -> None:
    answer = render(forecast(tmp_path, 30))
    assert answer.verdict is Verdict.WARNING
    assert [(row["Full (p50)"], row["Then"]) for row in grid_rows(answer.table)] == [("5 days", "not enforced")]


def test_without_a_disk_size_the_verdict_is_unknown(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace(", ephemeral-storage: 100Gi", ""))
    answer = render(gxsim.forecast([tmp_path / "cluster.yaml"], paths=100))
    assert (answer.verdict, "ephemeral-storage" in answer.fixes[-1].text) == (Verdict.UNKNOWN, True)


def test_replica_growth(request, tmp_path: Path) -> None:
    case = gxsim.load(write_apps(tmp_path, constrained_deployment("web", 4, 1)), f"{FOUR},count=3")
    assert_transcript(request, "forecast-growth", screen(gxsim.forecast(case, growth="10%/month")))


def test_the_suggested_growth_is_a_whole_percentage():
    forecast = gxsim.forecast(TESTS.parent / "docs/example/shop.yaml", growth="10%/month")
    assert render(forecast).next_command[:3] == ("size", "--growth", "186%")
