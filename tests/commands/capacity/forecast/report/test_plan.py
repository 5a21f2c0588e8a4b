"""Each purchase of a plan has a date and a price, on a screen with a short foot and on a page that sorts them."""

from datetime import date

import pytest

import gxsim
from gxsim.commands.capacity.forecast.report.budget import plan_headline
from gxsim.commands.capacity.forecast.wording.times import Calendar
from gxsim.commands.report.capacity_page import capacity_files
from gxsim.commands.report.render import render
from gxsim.report.common.gaps import explain_gaps
from gxsim.util.output_record import PAGE
from tests.support import builders as b
from tests.support.answers import grid_rows, screen
from tests.support.chromium import open_page

# With the large node down, 8 CPUs are left. At 10% a month, 6 CPUs pass 8, 12 and 16 in the months 4, 8 and 11.
NODES = [b.node("a", zone="a"), b.node("b", zone="a"), b.node("large", cpu="8", zone="a")]
WEB = b.deployment("shop/web", 6, cpu="1")
STAMP = b.resource("Namespace", "shop", metadata={"creationTimestamp": "2024-06-05T00:00:00Z"})
QUOTA = b.resource("ResourceQuota", "shop/team", spec={"hard": {"requests.cpu": "10"}})
PRICED = "cpu=4,memory=16Gi,price=0.2USD"


def forecast(*objects, months=9, **options):
    return gxsim.forecast([*NODES, WEB, *objects], growth="10%/month", horizon_days=f"{months}mo", **options)


def column(result, title):
    return [row.get(title) for row in grid_rows(render(result).table)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("objects", "dates"), [([STAMP], ["October 2024", "February 2025"]), ([], ["in 4 months", "in 8 months"])]
)
def test_dates_count_from_the_input_if_it_has_a_time(objects, dates):
    assert column(forecast(*objects), "When") == dates


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("months", "text"),
    [
        (6, "orders 2 new nodes by the end of November 2024. You need 1 of them only after that."),
        (5, "needs 1 new node by the end of October 2024."),
    ],
)
def test_the_headline_tells_orders_from_needs(months, text):
    assert plan_headline(forecast(STAMP, months=months, lead_time="10w").plan).endswith(text)


@pytest.mark.slow
def test_a_lead_time_and_a_last_month_count_from_the_input():
    plan = gxsim.forecast([*NODES, WEB, STAMP], growth="10%/month", horizon_days="2024-10", lead_time="1mo").plan
    assert (plan.start, plan.months, plan.steps[0].order_by) == (date(2024, 6, 5), 5, date(2024, 9, 1))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "title", "price"),
    [({"shapes": PRICED}, "Cost a month", "146 USD"), ({"purchase_price": "900EUR"}, "Price", "900 EUR")],
)
def test_a_purchase_has_its_own_price_if_that_is_known(options, title, price):
    assert column(forecast(months=5, **options), title) == [price]
    assert column(forecast(months=5), title) == [None]


@pytest.mark.parametrize(
    ("first", "last", "text"),
    [(0, 0, "now (Jan 2027)"), (4, 4, "May 2027"), (12, 12, "end of 2027"), (9, 12, "Oct–Dec 2027")],
)
def test_the_month_at_the_horizon_is_the_end_of_the_period(first, last, text):
    assert Calendar(date(2027, 1, 9), end=12).format_period(first, last) == text


@pytest.mark.slow
def test_the_foot_has_at_most_eight_lines_although_there_is_more_to_say():
    growth = {"name": "logs", "perDay": ["1Gi", "2Gi"]}
    disk = b.node("disk", cpu="1", zone="a")
    disk["status"]["allocatable"]["ephemeral-storage"] = "100Gi"
    objects = [*NODES, disk, WEB, STAMP, b.document("Model", "logs", hostGrowth=[growth])]
    options = {"growth": ["10%/month", "5%@2024-08"], "lead_time": "1w", "survive": "node=0", "paths": 100}
    answer = explain_gaps(render(gxsim.forecast(objects, horizon_days="1y", **options)))
    foot = screen(answer).split("\n\n")[-1]
    assert len(foot.splitlines()) <= 8
    assert ("2024-06-05" in foot, "more caveat" in foot) == (True, True)


@pytest.mark.slow
def test_the_page_sorts_dates_as_dates_and_each_row_by_itself():
    result = forecast(STAMP, QUOTA, months=12, lead_time="1w")
    with open_page(capacity_files(result, render(result), result.case)[PAGE]) as tab:
        table = tab.get_by_role("group", name="Plan", exact=True)

        def sort_by(title):
            table.get_by_role("button", name=title).click()
            return table.locator("tbody td:nth-child(2)").all_inner_texts()

        months = ["October 2024", "December 2024", "February 2025", "May 2025"]
        assert sort_by("Needed") == months
        assert sort_by("Needed") == months[::-1]
        assert sort_by("Order by") == [months[0], *months[2:], months[1]]  # The quota has no order.
