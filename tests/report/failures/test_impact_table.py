"""The table of impacts that ``lose``, ``drain`` and ``run`` share."""

import math

from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.impact import Impact, object_ref
from gxsim.model.spec.model import Model
from gxsim.report.failures.impact_rows import describe_row
from gxsim.report.failures.impact_table import impact_details, impact_grid


def down(key, downtime_s=360.0, kind="Service", **fields):
    impact = Impact(object_ref(key, kind), Effect.DOWN, "single replica", downtime_s=downtime_s, **fields)
    return describe_row(impact, "until repair")


def texts(grid):
    return [[cell.text for cell in cells] for cells in grid.rows]


def test_a_row_names_three_objects_and_the_details_all():
    rows = [down(f"shop/{name}") for name in "abcde"]
    assert texts(impact_grid(rows, Model())) == [["a, b, c and 2 more", "down ~6m", "single replica"]]
    assert texts(impact_details(rows))[0][0] == "shop/a, shop/b, shop/c, shop/d, shop/e"


def test_a_long_name_stays_whole():
    name = "settlement-" * 9 + "0"
    assert texts(impact_grid([down(f"shop/{name}"), down(f"shop/{name}1")], Model()))[0][0] == f"{name} and 1 more"


def test_permanent_and_unknown_downtimes_have_their_own_rows():
    rows = [down("shop/db", math.inf), down("shop/cart"), down("shop/mail", None)]
    effects = [effect for _, effect, _ in texts(impact_grid(rows, Model()))]
    assert effects == ["down until repair", "down ~6m", "down for an unknown time"]


def test_a_name_in_two_namespaces_keeps_its_namespace():
    rows = [down("red/db"), down("red/web"), down("blue/db", math.inf)]
    assert [names for names, _, _ in texts(impact_grid(rows, Model()))] == ["red/db, web", "blue/db"]


def test_a_dependency_of_the_same_name_is_told_apart():
    row = down("shop/db", kind="StatefulSet", dependency=object_ref("shop/db", "Service"))
    assert row.cause == "depends on its own Service"
    assert down("shop/db", dependency=object_ref("data/db", "Service")).cause == "depends on Service data/db"
    quorum = object_ref("shop/db", "ConsensusGroup")
    assert down("shop/db-headless", dependency=quorum).cause == "depends on its quorum"
