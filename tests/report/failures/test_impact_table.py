"""The table of impacts that ``lose``, ``drain`` and ``run`` share."""

import math

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.targets.mechanisms import Mechanism, split_reason
from gxsim.report.failures.impact_rows import describe_row
from gxsim.report.failures.impact_table import impact_details, impact_grid
from gxsim.report.failures.impacts import describe_dependency

WHY = "It has one replica."


def down(key, downtime_s=360.0, kind="Service", **fields):
    impact = Impact(object_ref(key, kind), Effect.DOWN, WHY, downtime_s=downtime_s, **fields)
    return describe_row(impact, "until repair", Mechanism(tuple(split_reason(WHY))))


def texts(grid):
    return [[cell.text for cell in cells] for cells in grid.rows]


def test_a_row_names_three_objects_and_the_details_all():
    rows = [down(f"shop/{name}") for name in "abcde"]
    assert texts(impact_grid(rows)) == [["shop/a, shop/b, shop/c and 2 more", "down for ~6m", WHY]]
    assert texts(impact_details(rows))[0][0] == "shop/a, shop/b, shop/c, shop/d, shop/e"


def test_a_long_name_stays_whole():
    key = "shop/" + "settlement-" * 9 + "0"
    assert texts(impact_grid([down(key), down(f"{key}1")]))[0][0] == f"{key} and 1 more"


def test_permanent_and_unknown_downtimes_have_their_own_rows():
    rows = [down("shop/db", math.inf), down("shop/cart"), down("shop/mail", None)]
    effects = [effect for _, effect, _ in texts(impact_grid(rows))]
    assert effects == ["down until repair", "down for ~6m", "down for an unknown time"]


def test_a_dependency_of_the_same_name_is_told_apart():
    def describe(key, kind, dependency):
        return describe_dependency(down(key, kind=kind, dependency=dependency).impact)

    assert describe("shop/db", "StatefulSet", object_ref("shop/db", "Service")) == "depends on its own Service"
    assert describe("shop/db", "Service", object_ref("data/db", "Service")) == "depends on Service data/db"
    assert describe("shop/db-headless", "Service", object_ref("shop/db", "ConsensusGroup")) == "depends on its quorum"
