"""The report of forecast: limits that stop writes come before PVC sizes that nothing enforces."""

from datetime import date
from itertools import pairwise
from pathlib import Path

import numpy as np
import pytest
import yaml

import gxsim
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.capacity.forecast.plan.planner import CapacityPlanner
from gxsim.commands.capacity.forecast.report.trends import trend_section
from gxsim.commands.capacity.forecast.result import StorageForecast
from gxsim.commands.report.render import render
from gxsim.util.progress import watch_steps
from tests.support.answers import advice, assert_transcript, grid_rows, screen
from tests.support.builders import container, node, snapshot, write_list, write_text
from tests.support.cases import load
from tests.support.cases.capacity import FOUR, constrained_deployment, write_apps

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
        volumeMounts: [{name: data, mountPath: /var/lib/rabbitmq}]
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
    dated = gxsim.forecast([tmp_path / "cluster.yaml"], horizon_days=90, paths=100, start=date(2027, 1, 1))
    assert grid_rows(render(dated).table)[0]["Likely full on"] == "2027-02-20"
    assert_transcript(request, "forecast-disk", screen(result))


def test_an_outgrown_claim_is_no_full_disk(tmp_path: Path) -> None:
    answer = render(forecast(tmp_path, 30))
    assert answer.verdict is Verdict.WARNING
    assert [(row["Likely full in"], row["Effect"]) for row in grid_rows(answer.table)] == [
        ("5 days", "none; size not enforced")
    ]


def test_without_a_disk_size_the_verdict_is_unknown(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace(", ephemeral-storage: 100Gi", ""))
    answer = render(gxsim.forecast([tmp_path / "cluster.yaml"], paths=100))
    assert (answer.verdict, "ephemeral-storage" in advice(answer, "Needs")[-1]) == (Verdict.UNKNOWN, True)


@pytest.mark.parametrize(
    ("text", "cause", "fix"),
    [
        (CLUSTER.split("---", 1)[1], "has no nodes", "--node-shape"),
        (CLUSTER.replace("workload: queue", "workload: other"), "matches no volume", "has a PVC"),
    ],
    ids=["no nodes", "no such workload"],
)
def test_growth_that_fills_nothing_is_not_called_missing(text, cause, fix, tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(text)
    answer = render(gxsim.forecast([tmp_path / "cluster.yaml"], paths=10))
    assert answer.verdict is Verdict.UNKNOWN
    assert cause in answer.headline
    assert fix in screen(answer)


@pytest.mark.slow
def test_replica_growth(request, tmp_path: Path) -> None:
    case = gxsim.load(write_apps(tmp_path, constrained_deployment("web", 4, 1)), f"{FOUR},count=3")
    assert_transcript(request, "forecast-growth", screen(gxsim.forecast(case, growth="10%/month", horizon_days="2y")))


WEB = """
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  replicas: 4
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: nginx, resources: {requests: {cpu: 100m}}}]}
---
apiVersion: v1
kind: ResourceQuota
metadata: {name: team}
spec: {hard: {pods: "8"}}
"""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("per_day", "growth", "is_storage_first", "verdict"),
    [
        ("500Mi", "15%/month", False, Verdict.AT_RISK),  # the quota after 5 months, the disk after 7
        ("500Mi", "5%/month", True, Verdict.AT_RISK),
        ("200Mi", "1%/year", True, Verdict.WARNING),
    ],
)
def test_the_earliest_limit_leads(per_day, growth, is_storage_first, verdict, tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace("[2Gi, 2Gi]", f"[{per_day}, {per_day}]") + WEB)
    answer = render(gxsim.forecast([tmp_path / "cluster.yaml"], paths=100, growth=growth))
    assert answer.verdict is verdict
    assert answer.headline.startswith("The disk of box") is is_storage_first
    assert answer.blocks[0].title.startswith("Disk of box") is is_storage_first


@pytest.mark.slow
def test_a_disk_that_never_fills_gets_no_fix(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(CLUSTER)
    result = gxsim.forecast([tmp_path / "cluster.yaml"], paths=100, horizon_days=46)  # 85% full on day 43
    assert (len(result.purchases) > 0, advice(result)) == (True, [])


def forecast_with_backups(folder: Path, data: str, backup: str = "") -> StorageForecast:
    model = f"{data}, source: measured}}]\n  backups: [{{name: dump, namespace: default, workload: queue, every: 1d, "
    model += f"keep: 30, restore: [1m, 2m], {backup}source: measured}}]"
    (folder / "cluster.yaml").write_text(CLUSTER.replace("perDay: [2Gi, 2Gi], source: measured}]", model))
    return gxsim.forecast([folder / "cluster.yaml"], horizon_days=365, paths=100)


def test_retention_is_the_most_backups_that_fit(request, tmp_path: Path) -> None:
    """9Gi of data and 10 copies take 99Gi of the 100Gi."""
    result = forecast_with_backups(tmp_path, "perDay: [300Mi, 300Mi], retention: 30d")
    (retention,) = result.retentions
    assert (retention.backup.name, retention.keep, retention.full_days[0]) == ("dump", 10, np.inf)
    assert_transcript(request, "forecast-retention", screen(result))


@pytest.mark.parametrize(("per_day", "is_moved"), [("200Mi", True), ("300Mi", False)])
def test_backups_move_off_a_disk_that_lasts_without_them(per_day: str, is_moved: bool, tmp_path: Path) -> None:
    """In a year, the data alone grows to 71Gi or 107Gi of the 100Gi."""
    result = forecast_with_backups(tmp_path, f"perDay: [{per_day}, {per_day}]")
    tried = [row["options"] for row in result.fixes.rows() if row["label"] == "Fix"]
    assert ("--with off-node-backup=dump" in tried) == is_moved


@pytest.mark.slow_variations
def test_a_resize_that_the_fix_makes_needless_is_no_row_of_the_plan(tmp_path: Path) -> None:
    forecast_with_backups(tmp_path, "perDay: [200Mi, 200Mi]")
    web = constrained_deployment("web", 7, cpu="1")
    result = gxsim.forecast([tmp_path / "cluster.yaml", web], growth="5%/month", horizon_days=180, paths=100)
    assert "storage" in result.tables["plan_steps"].columns["kind"]
    assert {row["Step"].split()[0] for row in grid_rows(render(result).table)} == {"add"}


def test_the_option_for_an_assumed_growth_changes_it(tmp_path: Path) -> None:
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace("source: measured", "source: guess"))
    cluster = gxsim.cluster(tmp_path / "cluster.yaml")
    field, value = cluster.forecast(paths=100).answer.assumed_growth.assignment.split("=")
    changed = cluster.set(f"model:{field}", yaml.safe_load(value)).forecast(paths=100)
    assert changed.answer.assumed_growth.per_day_bytes == (10**9, 2 * 10**9)


def test_only_a_backup_of_the_model_can_move(tmp_path: Path) -> None:
    forecast_with_backups(tmp_path, "perDay: [1Mi, 1Mi]")
    with pytest.raises(gxsim.ScenarioError, match="did you mean 'dump'"):
        gxsim.whatif(tmp_path / "cluster.yaml", changes="off-node-backup=dumps")


def test_a_retention_that_only_delays_the_full_disk_gives_its_date(tmp_path: Path) -> None:
    """The data and two copies fill 100Gi after 100 / (3 * 0.25) days."""
    (retention,) = forecast_with_backups(tmp_path, "perDay: [256Mi, 256Mi]").retentions
    assert (retention.keep, retention.full_days[1]) == (2, 134)


@pytest.mark.parametrize("backup", ["offNode: true, ", "sizeRatio: [0.01, 0.01], "])
def test_backups_that_do_not_fill_the_disk_are_kept(backup: str, tmp_path: Path) -> None:
    result = forecast_with_backups(tmp_path, "perDay: [1Gi, 1Gi]", backup)
    assert (result.verdict, result.retentions) == (Verdict.AT_RISK, [])


def test_the_space_reserved_for_backups_is_not_called_a_pvc(tmp_path: Path) -> None:
    result = forecast_with_backups(tmp_path, "perDay: [256Mi, 256Mi]", "reserved: 5Gi, ")
    names = {row["Size"]: row["Storage"] for row in grid_rows(render(result).table)}
    assert names["5Gi"].endswith(" backups")
    assert names["10Gi"].startswith("PVC")


@pytest.mark.slow
@pytest.mark.parametrize(
    ("rate", "from_traffic", "warns"), [(0.25, False, False), (50, False, True), (50, True, False)]
)
def test_a_write_rate_that_the_dates_ignore_is_on_the_default_screen(rate, from_traffic, warns):
    result = gxsim.cluster("gx").set("model:meanWrites.rate", rate).forecast(from_traffic=from_traffic, paths=20)
    assert ("--traffic" in screen(render(result.answer))) == warns


@pytest.mark.slow
def test_a_disk_that_fills_after_the_first_order_stays_in_the_headline(tmp_path):
    (tmp_path / "cluster.yaml").write_text(CLUSTER.replace("[2Gi, 2Gi]", "[100Mi, 100Mi]"))
    web = constrained_deployment("web", 6, cpu="1")
    answer = render(gxsim.forecast([tmp_path / "cluster.yaml", web], growth="3%/month", paths=100))
    assert "disk of box" in answer.headline


def test_the_ends_of_a_range_share_one_progress_bar(monkeypatch):
    shown, run = [], CapacityPlanner._run_month
    with watch_steps() as current:

        def run_month(*arguments, **options):
            shown.append((current().subject, current().share()))
            return run(*arguments, **options)

        monkeypatch.setattr(CapacityPlanner, "_run_month", run_month)
        web = constrained_deployment("web", 2, cpu="1")
        gxsim.forecast([node("a"), node("b", cpu="8"), web], growth="1%..2%..3%/month", horizon_days=60)
    assert len({subject for subject, _ in shown}) == 2
    assert all(before[1] <= after[1] for before, after in pairwise(shown) if before[0] == after[0])


@pytest.mark.parametrize(("leak_mib_per_day", "is_trend_first"), [(60, True), (0, False)])
def test_a_trend_precedes_the_plan_only_if_it_reaches_its_limit_first(tmp_path, leak_mib_per_day, is_trend_first):
    nodes = snapshot(node("a", cpu="4"), node("b", cpu="2"))
    limited = container(resources={"limits": {"cpu": "1", "memory": "1000Mi"}})
    cluster = write_list(tmp_path / "cluster.json", [*nodes, *load.web(None, on=["a"], containers=[limited])])
    history = load.usage_csv(7, 7200, web_0=lambda day: (50, 340 + leak_mib_per_day * day))
    usage = write_text(tmp_path / "usage.csv", history)
    result = gxsim.forecast([cluster, usage], growth="2%/month", horizon_days=30, paths=100)
    trend_headline = trend_section(result.trends, result.origin, list_fixes(result.fixes)).headline
    assert result.is_trend_first is is_trend_first
    assert render(result).headline.startswith(trend_headline) is is_trend_first
