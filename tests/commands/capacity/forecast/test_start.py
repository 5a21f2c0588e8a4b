"""Growth counts from the date of the input, and the start only opens the reported period."""

from datetime import date
from functools import partial

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.input_date import InputDate, find_input_date
from gxsim.commands.capacity.forecast.dates import ForecastStart, names_day
from gxsim.commands.capacity.forecast.demand import forecast_demand
from gxsim.commands.capacity.forecast.plan.spending import list_pool_changes, list_spending
from gxsim.commands.capacity.forecast.question import parse_plan_question
from gxsim.commands.capacity.forecast.report.plan_plot import LIMIT_LABEL, draw_pools
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from gxsim.report.charts.canvas import draw_chart
from tests.support import builders as b
from tests.support.answers import grid_rows

# With the large node down, 8 CPUs are left. New nodes have 4.
NODES = [b.node("a", zone="a"), b.node("b", zone="a"), b.node("large", cpu="8", zone="a")]
WEB = b.deployment("shop/web", 6, cpu="1")
STAMP = b.resource("Namespace", "shop", metadata={"creationTimestamp": "2026-01-05T00:00:00Z"})


@pytest.fixture
def dated(tmp_path):
    return b.write_list(tmp_path / "cluster.json", [STAMP, *NODES, WEB])


def write_usage(folder, *times, cpu="500m"):
    rows = [f"{time},shop,web,{cpu},100Mi" for time in times]
    return b.write_text(folder / "usage.csv", "\n".join(["time,namespace,workload,cpu,memory", *rows]))


@pytest.mark.parametrize(
    ("input_day", "months"),
    [("2026-01-05", 12), ("2026-12-24", 1), ("2026-12-25", 0), ("2027-01-01", 0), ("2027-03-01", 0)],
)
def test_months_before_the_start(input_day, months):
    start = ForecastStart(date(2027, 1, 1), InputDate(date.fromisoformat(input_day)))
    assert (start.lead_months, start.origin) == (months, min(start.day, start.input_date.day))
    assert start._replace(day=None).lead_months == start._replace(input_date=None).lead_months == 0


@pytest.mark.parametrize(
    ("day", "expected"),
    [("2026-03-02", InputDate(date(2026, 3, 2), True)), ("2025-03-02", InputDate(date(2026, 1, 5)))],
)
def test_the_later_of_snapshot_and_usage_dates_the_input(dated, tmp_path, day, expected):
    usage = write_usage(tmp_path, f"{day}T00:00Z", f"{day}T01:00Z")
    assert find_input_date(gxsim.load([dated, usage])) == expected


def test_manifests_and_times_near_1970_have_no_date(tmp_path):
    path = b.write_list(tmp_path / "cluster.json", [*NODES, WEB])
    assert find_input_date(gxsim.load([path, write_usage(tmp_path, "1970-01-02T00:00Z", "1970-01-02T01:00Z")])) is None
    result = gxsim.forecast(path, growth="10%/month", start="2027-01", horizon_days="1mo")
    assert (result.plan.timeline.factor(0), result.plan.steps) == (1, ())
    assert result.origin == date(2027, 1, 1)


@pytest.mark.slow
def test_a_later_start_reports_the_end_of_the_same_plan(dated):
    """At 10% a month, 6 CPUs pass 8 in May and 12 in September."""
    options = {"growth": "10%/month", "horizon_days": "2026-10", "purchase_price": "100"}
    whole, late = (gxsim.forecast(dated, start=start, **options) for start in ("2026-01", "2026-07"))
    assert [step.month for step in late.plan.steps] == [step.month - 6 for step in whole.plan.steps] == [-2, 2]
    rows, all_rows = (list(result.tables["pool_months"].rows()) for result in (late, whole))
    assert [row | {"month": row["month"] + 6} for row in rows] == all_rows[6:]
    steps = late.tables["plan_steps"].columns
    assert (steps["month"], steps["months_overdue"], steps["nodes"]) == ([0, 2], [2, 0], [4, 5])
    assert [row["month"] for row in late.tables["months"].rows() if row["situation"] == "n-1"] == [0]
    [purchases], [pool] = list_spending(late.plan), list_pool_changes(late.plan)
    assert (purchases.total, purchases.before_start, pool.today, pool.added) == (200, 100, 3, 2)
    answer = render(late)
    assert (late.verdict, grid_rows(answer.table)[0]["When"]) == (Verdict.AT_RISK, "May 2026")
    assert sum("2026-01-05" in sentence for sentence in answer.foot.assumed) == 1


@pytest.mark.slow_variations
@pytest.mark.parametrize(("lead_time", "is_late"), [("12w", False), ("20w", True)])
def test_an_order_is_late_only_before_the_date_of_the_input(dated, lead_time, is_late):
    result = gxsim.forecast(dated, growth="10%/month", start="2026-06", horizon_days="1mo", lead_time=lead_time)
    assert (result.plan.today, result.plan.is_late(result.plan.steps[0])) == (date(2026, 1, 5), is_late)
    answer = render(result)
    assert (" now" in answer.headline) == is_late
    assert grid_rows(answer.table)[0]["Order by"] == ("now (late)" if is_late else "2026-02-06")


@pytest.mark.parametrize(("text", "has_day"), [("2027-11-26", True), ("2027-11", False), ("2027-Q4", False)])
def test_only_a_full_date_names_a_day(text, has_day):
    assert names_day(text) is has_day


def test_todays_nodes_leave_out_those_that_retire_later(dated):
    plan = gxsim.forecast(dated, remove_node="a@2026-03", start="2026-01", horizon_days="3mo").plan
    [pool] = list_pool_changes(plan)
    assert (pool.today, pool.retired) == (3, 1)


def test_a_change_may_be_dated_between_the_input_and_the_start(dated):
    plan = gxsim.forecast(dated, remove_node="a@2026-03", start="2026-05", horizon_days="1mo").plan
    assert [(step.month, step.nodes) for step in plan.actions] == [(-2, 1)]
    with pytest.raises(ScenarioError, match="begins in 2026-01"):
        gxsim.forecast(dated, remove_node="a@2025-12", start="2026-05")


@pytest.mark.slow
def test_load_grows_from_the_usage(dated, tmp_path):
    files = [dated, write_usage(tmp_path, "2026-02-01T00:00Z", "2026-02-01T01:00Z")]
    whole, late = (
        gxsim.forecast(files, load="30%/month", start=start, horizon_days="2026-08") for start in ("2026-02", "2026-08")
    )
    assert late.plan.timeline.factor(0) == pytest.approx(1.3**6)
    assert [step.month + 6 for step in late.plan.steps] == [step.month for step in whole.plan.steps] != []
    assert late.load_growth.first_month == whole.load_growth.first_month - 6 < 0
    assert late.verdict is Verdict.AT_RISK


@pytest.mark.slow
def test_an_input_that_is_too_old_is_an_error(dated):
    with pytest.raises(ScenarioError, match="growth since the input of 2026-01-05"):
        gxsim.forecast(dated, growth="900%/month", start="2027-01", horizon_days="1mo", survive="node=0")


def test_requests_without_nodes_grow_from_the_input(tmp_path):
    case = gxsim.load(b.write_list(tmp_path / "apps.json", [STAMP, WEB]))
    question = parse_plan_question(["100%/month"], start="2026-03", input_date=find_input_date(case))
    assert [requests["cpu"] for requests in forecast_demand(case, question, horizon_days="1mo").requests] == [
        24000,
        48000,
    ]


def test_a_disk_is_full_on_the_same_day_whatever_the_start(tmp_path):
    growth = [{"name": "data", "namespace": "shop", "workload": "db", "perDay": ["1Gi", "1Gi"], "source": "measured"}]
    objects = [
        STAMP,
        *NODES,
        b.stateful_set("shop/db", 1, storage=b.pvc_spec()),
        b.document("Model", "m", growth=growth),
    ]
    path = b.write_list(tmp_path / "cluster.json", objects)
    results = [gxsim.forecast(path, start=start, horizon_days="1y", paths=100) for start in ("2026-01-05", "2026-09")]
    early, late = (grid_rows(render(result).table)[0]["Likely full on"] for result in results)
    assert early == late
    assert early.startswith("2026-0")


@pytest.mark.slow_variations
@pytest.mark.parametrize(("months", "is_marked", "has_margin"), [(3, False, False), (4, True, True), (5, True, False)])
def test_the_chart_marks_purchases_and_shows_one_at_the_horizon(dated, months, is_marked, has_margin):
    plan = gxsim.forecast(dated, growth="10%/month", start="2026-01", horizon_days=f"{months}mo").plan
    [ax] = draw_chart(partial(draw_pools, plan)).axes
    assert (LIMIT_LABEL in [line.get_label() for line in ax.lines]) is is_marked
    assert bool(ax.get_xlim()[1] > months) is has_margin
