"""Rates, months and dated values as people type them."""

from datetime import date

import pytest

from gxsim.commands.capacity.forecast.dates import parse_horizon, read_date
from gxsim.commands.capacity.forecast.question import parse_plan_question, split_dated
from gxsim.commands.capacity.forecast.rates import count_months, parse_rate_range
from gxsim.commands.capacity.forecast.timeline import EventKind, parse_timelines
from gxsim.errors import ScenarioError
from gxsim.loader.nodes.prices import read_price, read_purchase_price


def ask(*growth, **options):
    return parse_plan_question(growth, start="2027-01", **options)


@pytest.mark.parametrize(
    ("text", "percents", "period"),
    [
        ("5 % per month", [5, 5, 5], "month"),
        ("15%/quarter", [15, 15, 15], "quarter"),
        ("shop = 2.5% a Week", [2.5, 2.5, 2.5], "week"),
        ("40% p.a.", [40, 40, 40], "year"),
        ("40% YoY", [40, 40, 40], "year"),
        ("20%/6mo", [20, 20, 20], "half-year"),
        ("10-20% in 6 months", [10, 15, 20], "half-year"),
        ("20% per half year", [20, 20, 20], "half-year"),
        ("monitoring=0", [0, 0, 0], "month"),
        ("2%..3%..5%/month", [2, 3, 5], "month"),
        ("2..5%/mo", [2, 3.5, 5], "month"),
        ("0.5-1.5% monthly", [0.5, 1, 1.5], "month"),
    ],
)
def test_rates(text, percents, period):
    rates = parse_rate_range(text)
    assert ([rate.percent for rate in rates], rates.likely.period) == (percents, period)


@pytest.mark.parametrize(("text", "factor"), [("15%/quarter", 1.15**2), ("15%/6mo", 1.15)])
def test_growth_after_six_months(text, factor):
    assert parse_rate_range(text).likely.factor(6) == pytest.approx(factor)


def test_a_peak_covers_its_quarters_whole():
    [peak] = ask("2x@2027-Q3..Q4 2027").timeline.peaks
    assert (peak.first, peak.last) == (6, 11)


@pytest.mark.parametrize(("horizon", "months"), [("2027-03", 1), ("2027-12-31", 10), ("2028-Q1", 13), ("1y", 12)])
def test_a_horizon_includes_its_last_month(horizon, months):
    assert count_months(parse_horizon(horizon, "2027-03-09")) == months


def test_a_horizon_cannot_end_before_the_start():
    with pytest.raises(ScenarioError, match="begins in 2027-03"):
        parse_horizon("2027-02", "2027-03")


@pytest.mark.parametrize("text", ["2027-03", "2027/3", "03/2027", "March 2027", "mar 2027", "1 March 2027"])
def test_months(text):
    assert read_date(text) == date(2027, 3, 1)


@pytest.mark.parametrize(
    ("text", "expected"),
    [("9000EUR", "EUR"), ("9,000 eur", "EUR"), ("€9000", "EUR"), ("$9k", "USD"), ("9000KES", "KES"), ("9 000", "")],
)
def test_purchase_prices(text, expected):
    assert read_purchase_price(text) == (9000, expected)


def test_hourly_prices_take_a_symbol():
    assert {read_price(text)[:2] for text in ("$0.055", "0.055 USD/h")} == {(0.055, "USD")}


def test_the_narrowest_rate_applies_and_peaks_multiply():
    timeline = ask("10%/month", "shop=0", "shop=50%@2027-03..2027-04", "2x@2027-04").timeline
    assert [timeline.factor(month, ("", "shop")) for month in range(1, 5)] == [1, 1.5, 3, 2]
    assert timeline.factor(2, ("",), since=1) == 1.1


def test_a_delivery_within_a_month_counts_from_the_next():
    changes = {"add_node": ["like=a@2027-03-15"], "remove_node": ["a@2027-03-15"]}
    assert [(change.kind, change.month) for change in ask(changes=changes).timeline.changes] == [
        (EventKind.RETIREMENT, 2),
        (EventKind.DELIVERY, 3),
    ]


@pytest.mark.parametrize(
    ("growth", "options", "message"),
    [
        (["3%/month", "40%/year"], {}, "the cluster already has a rate"),
        (["5%..2%/month"], {}, "from low to high"),
        (["3%/month@2027-03"], {}, "without a period"),
        (["-20%@2027-03"], {}, "never removes demand"),
        (["-2%/month"], {}, "never removes demand"),
        (["2%/5mo"], {}, "its period"),
        (["2x@2026-12"], {}, "begins in 2027-01"),
        (["2x@2027-13"], {}, "expected a month"),
        (["2x@2027-05..2027-03"], {}, "ends before"),
        ([], {"load": ["1%/month", "shop=2x@2027-03"]}, "one scope"),
        ([], {"changes": {"remove_node": ["a@2027-03..2027-04"]}}, "permanent"),
        ([], {"lead_times": ["12w"]}, "applies to a plan"),
        (["1%/month"], {"lead_times": ["12w", "8w"]}, "name the pool"),
        (["1%/month"], {"purchase_prices": ["9.000 EUR"]}, "decimals or thousands"),
        (["1%/month"], {"purchase_prices": ["9000EUR", "gpu=$1"]}, "converts no currencies"),
    ],
)
def test_invalid_questions(growth, options, message):
    with pytest.raises(ScenarioError, match=message):
        ask(*growth, **options)


def test_only_a_date_after_the_at_sign_dates_a_change():
    image = "deploy/web:spec.template.spec.containers[0].image=web@sha256:2027"
    undated, dated = split_dated({"apply": ["app@v2.yaml", "app.yaml@2027-03"], "set": [image]})
    assert (undated, dated) == ({"apply": ["app@v2.yaml"], "set": [image]}, {"apply": ["app.yaml@2027-03"]})
    with pytest.raises(ScenarioError, match="takes no date"):
        split_dated({"scale": ["deploy/web=5@2027-03"]})


@pytest.mark.parametrize(
    ("text", "ends"), [("2%..2%..5%/month", [2, 5]), ("2%..5%..5%/month", [2, 5]), ("2%/month", [])]
)
def test_a_range_has_ends_even_if_one_is_the_likely_rate(text, ends):
    _, timelines = parse_timelines("growth", [text], {}, date(2027, 1, 1))
    assert [end.rates[0].percent for end in timelines] == ends
