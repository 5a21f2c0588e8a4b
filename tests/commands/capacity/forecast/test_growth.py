"""``forecast --growth``: the month in which capacity runs out agrees with ``size``."""

import json
from datetime import date
from pathlib import Path

import pytest

import gxsim
from gxsim.commands.capacity.forecast.forecast import forecast
from gxsim.commands.capacity.forecast.rates import format_growth, parse_rate_range
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.report.common.scheduler_reasons import short_limits

NODE = """
{apiVersion: v1, kind: Node, metadata: {name: %s, labels: {kubernetes.io/hostname: %s}},
 status: {allocatable: {cpu: "4", memory: 8Gi, pods: "5"}}}
"""
WEB = """
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: %d
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: main, image: x, resources: {requests: {%s}}}], %s}
"""
APART = """affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution:
      [{topologyKey: kubernetes.io/hostname, labelSelector: {matchLabels: {app: web}}}]}}"""
QUOTA = '{apiVersion: v1, kind: ResourceQuota, metadata: {name: team}, spec: {hard: {requests.cpu: "6"}}}'
AUTOSCALER = """{apiVersion: autoscaling/v2, kind: HorizontalPodAutoscaler, metadata: {name: web},
 spec: {scaleTargetRef: {apiVersion: apps/v1, kind: Deployment, name: web}, maxReplicas: 6}}"""


def written(
    folder: Path, *more: str, replicas: int = 4, requests: str = "cpu: 1", rule: str = "", nodes: str = "abc"
) -> Path:
    path = folder / "cluster.yaml"
    path.write_text("\n---\n".join([*(NODE % (name, name) for name in nodes), WEB % (replicas, requests, rule), *more]))
    return path


@pytest.mark.slow
def test_the_months_are_those_of_size(tmp_path: Path) -> None:
    file = written(tmp_path)
    now, less = forecast(file, growth="10%/month", horizon_days=400).tables["months"].rows()
    assert (now["month"], less["month"]) == (12, 8)  # 4 × 1.1 ** month is above 12, and above 8
    for row, survive in ((now, ()), (less, "node")):
        sizings = (gxsim.size(file, growth=row[name], survive=survive) for name in ("grow_before", "grow"))
        assert [sizing.needs_nodes for sizing in sizings] == [False, True]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("more", "shape", "first_row"),
    [
        ((), {"requests": "memory: 3Gi"}, ("now", 1, "memory")),
        ((), {"requests": "cpu: 1m"}, ("now", 2, "pods per node")),
        ((QUOTA,), {}, ("now", 1, "quota team (requests.cpu)")),
        ((), {"replicas": 3, "rule": APART}, ("n-1", 2, "CPU")),  # The third replica may wait.
    ],
)
def test_what_limits_growth(tmp_path: Path, more: tuple[str], shape: dict, first_row: tuple) -> None:
    shortages = forecast(written(tmp_path, *more, **shape), growth="100%/month", horizon_days=92).pod_growth.shortages
    situation, month, limit = first_row
    assert (shortages[situation].month, short_limits(shortages[situation].lacks[0].limited_by)) == (month, limit)


def test_a_single_node_has_no_n_minus_1_month(tmp_path: Path) -> None:
    answer = forecast(written(tmp_path, nodes="a"), growth="100%/month", horizon_days=92)
    assert answer.tables["months"].columns["situation"] == ["now"]


@pytest.mark.slow
def test_an_autoscaler_caps_growth_in_the_first_month_that_asks_for_more(tmp_path: Path) -> None:
    answer = forecast(written(tmp_path, AUTOSCALER), growth="web=10%/month")
    caps = [row for row in answer.tables["plan_steps"].rows() if row["kind"] == "max-replicas"]
    assert (caps[0]["subject"], caps[0]["month"], answer.capacity.demand.first_month) == ("default/web", 5, 5)


@pytest.mark.slow
def test_pods_that_wait_today_are_not_counted(tmp_path: Path) -> None:
    spec = "{nodeSelector: {a: b}, containers: [{name: x, image: x}]}"
    pod = f"{{apiVersion: v1, kind: Pod, metadata: {{name: x}}, spec: {spec}}}"
    reply = gxsim.cluster(written(tmp_path, pod)).forecast(growth="1%/year", horizon_days="1y", start=date(2027, 1, 1))
    assert set(reply.answer.tables["months"].columns["month"]) == {None}
    assert "by the end of 2027" in str(reply)


@pytest.mark.slow
def test_disks_have_the_dates_of_the_forecast_without_growth(tmp_path: Path) -> None:
    model = tmp_path / "model.yaml"
    spec = {"hostGrowth": [{"name": "logs", "perDay": ["1Gi", "2Gi"], "source": "test"}]}
    model.write_text(
        json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Model", "metadata": {"name": "m"}, "spec": spec})
    )
    file = written(tmp_path)
    file.write_text(file.read_text().replace("allocatable:", "capacity: {ephemeral-storage: 100Gi}, allocatable:"))
    plain, grown = (
        forecast([file, model], paths=100, growth=growth, horizon_days=92) for growth in (None, "100%/month")
    )
    assert list(grown.tables) == ["months", "plan_steps", "pool_months", *plain.tables]
    assert any(render(plain).headline in fact for fact in [render(grown).headline, *render(grown).foot.checked])


@pytest.mark.slow
def test_growth_is_plotted_without_a_model(tmp_path: Path) -> None:
    figure = forecast(written(tmp_path, nodes="a"), growth="100%/month", horizon_days=92).plot()
    assert any(axes.has_data() for axes in figure.axes)


@pytest.mark.parametrize(
    ("text", "month", "grow"),
    [("3%/month", 2, "6.09%"), ("10%/year", 12, "10%"), ("1%/week", 1, "4.4216%"), ("shop=5%/month", 0, "shop=0%")],
)
def test_growth_compounds(text: str, month: int, grow: str) -> None:
    rate = parse_rate_range(text).likely
    assert format_growth(rate.name, rate.factor(month)) == grow


@pytest.mark.parametrize("text", ["", "3%", "3/month", "3%/day", "-3%/month", "500%/week"])
def test_what_is_no_growth_is_refused(text: str) -> None:
    with pytest.raises(ScenarioError, match="expected"):
        parse_rate_range(text)


@pytest.mark.slow
def test_room_has_run_out_where_growing_pods_lack_it_today(tmp_path: Path) -> None:
    (now, *_) = forecast(written(tmp_path, replicas=14), growth="3%/month").tables["months"].rows()
    assert (now["month"], now["pods"]) == (0, 2)


@pytest.mark.parametrize(("cpu", "month"), [(3, 0), (5, None)])
def test_a_pod_that_does_not_grow_counts_today_if_an_empty_node_would_take_it(
    tmp_path: Path, cpu: int, month: int | None
) -> None:
    db = (WEB % (1, f"cpu: {cpu}", "")).replace("web", "db").replace("Deployment", "StatefulSet")
    answer = forecast(written(tmp_path, db, replicas=2, nodes="a"), growth="1%/year", horizon_days="1y")
    assert answer.tables["months"].columns["month"] == [month]
