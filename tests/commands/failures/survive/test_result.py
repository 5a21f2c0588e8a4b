"""The decisions of a ``Survival``: its verdict, its gate, and which failures count as what."""

from dataclasses import replace
from math import inf

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, ZONES
from gxsim.analysis.failures.outage.effects import Effect, FailoverDoubt, OpenQuestion, Pauses
from gxsim.model.catalogue.store_settings import FAILOVER
from tests.support.cases.survivals import CART, DB, get_situation
from tests.support.suites import exception
from tests.support.survivals import (
    ESTIMATED,
    INCONCLUSIVE,
    SCREENED,
    at_risk,
    down,
    harm,
    missing,
    outcome,
    overloaded,
    survival,
)

OK, WARNING, UNKNOWN, AT_RISK = Verdict.OK, Verdict.WARNING, Verdict.UNKNOWN, Verdict.AT_RISK
SAFE, NEITHER, UNSAFE = (True, False), (False, False), (False, True)


def labels(damages):
    return [damage.label for damage in damages]


@pytest.mark.parametrize(
    ("situation", "verdict", "safety", "fails"),
    [
        ("safe", OK, SAFE, False),
        ("outage", AT_RISK, UNSAFE, True),
        ("pause", WARNING, UNSAFE, True),
        ("missing-pods", WARNING, SAFE, False),
        ("waiting-pods", WARNING, SAFE, False),
        ("at-risk", WARNING, SAFE, False),
        ("overload", AT_RISK, SAFE, False),
        ("brief-overload", WARNING, SAFE, False),
        ("possible-overload", UNKNOWN, SAFE, False),
        ("zone", WARNING, SAFE, False),
        ("zone-overload", WARNING, SAFE, False),
        ("accepted-zone", OK, SAFE, False),
        ("pairs", OK, SAFE, False),
        ("inconclusive", UNKNOWN, NEITHER, False),
        ("race", AT_RISK, UNSAFE, True),
        ("uncompared", UNKNOWN, NEITHER, False),
        ("quorum-in-zone", WARNING, SAFE, False),
        ("cannot-restart", WARNING, SAFE, False),
        ("accepted-restart", OK, SAFE, False),
        ("down-now", Verdict.PERMANENT_OUTAGE, UNSAFE, True),
        ("accepted-down-now", OK, SAFE, False),
        ("leftover", WARNING, SAFE, False),
        ("leftover-with-target", OK, SAFE, False),
        ("one-node", AT_RISK, UNSAFE, True),
        ("idle", WARNING, NEITHER, False),
        ("nothing-fits", AT_RISK, UNSAFE, True),
        ("met", OK, SAFE, False),
        ("missed", AT_RISK, UNSAFE, True),
        ("missed-in-a-zone", AT_RISK, UNSAFE, True),
        ("zones-not-simulated", UNKNOWN, NEITHER, True),
        ("undecided", UNKNOWN, NEITHER, True),
        ("accepted", OK, SAFE, False),
        ("partly-accepted", AT_RISK, UNSAFE, True),
        ("luck", WARNING, SAFE, False),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_verdict_and_gate(situation, verdict, safety, fails):
    result = get_situation(situation)
    assert (result.harm, (result.is_safe, result.is_unsafe), result.fails_on()) == (verdict, safety, fails)


def test_an_outage_that_ends_by_itself_is_not_permanent():
    assert replace(get_situation("down-now"), recovery_s={"shop/big": 30.0}).harm is Verdict.OUTAGE


def test_without_the_failures_of_single_nodes_nothing_is_known():
    result = replace(get_situation("safe"), possible={})
    assert (result.harm, result.resilient_percent) == (UNKNOWN, None)


@pytest.mark.parametrize(
    ("impacts", "options", "is_single_point"),
    [
        ([CART], {}, True),
        ([down("report")], {}, False),
        ([down("report", inf)], {}, False),
        ([down("report")], {"expect": ["unavailable(shop/report) < 2m"]}, True),
        ([CART], {"limit": "300s"}, False),
        ([CART], {"limit": "299s"}, True),
        ([CART], {"accept": ["shop/cart"]}, False),
        ([CART, DB], {"accept": ["shop/cart"]}, True),
        ([CART, at_risk("mail")], {"accept": ["shop/cart"]}, False),
        ([CART, harm("db", Effect.DATA_LOST)], {"limit": "10m"}, False),
        ([overloaded("web")], {}, False),
    ],
)
def test_a_node_is_a_single_point_of_failure(impacts, options, is_single_point):
    assert labels(survival({"a": impacts}, **options).single_points()) == ["a"] * is_single_point


@pytest.mark.parametrize(
    ("options", "counts", "warns"),
    [
        ({}, True, True),
        ({"accept": [exception("shop/*", "zone-loss")]}, False, False),
        ({"accept": [exception("shop/*", "node-loss")]}, True, True),
        ({"limit": "10m"}, True, False),
    ],
)
def test_an_exception_for_zones_covers_any_area(options, counts, warns):
    result = survival({"eu": [DB, overloaded("web")], "ab": [DB]}, **options)
    assert labels(result.single_points("region")) == labels(result.overloading("region")) == ["eu (3)"] * counts
    assert [failure.name for failure in result.area_warnings] == ["eu"] * warns


def test_failures_are_listed_by_kind_and_worst_first():
    result = survival({"a": [CART], "b": [DB], "c": [overloaded("web")], "x": [CART], "y": []})
    assert (labels(result.unsafe()), labels(result.unsafe(ZONES))) == (["b", "a"], ["x (2)"])
    assert (labels(result.harmful()), labels(result.overloading())) == (["b", "a", "c"], ["c"])
    ranks = [(row.lost, row.rank, row.unsafe) for row in result.matrix.records()]
    assert ranks == [
        ("b", 1, True),
        ("a", 2, True),
        ("c", 3, False),
        ("d", 4, False),
        ("x (2)", 1, True),
        ("y (2)", 2, False),
    ]
    assert result.asked == {ONE_NODE: 4, ZONES: 2}


@pytest.mark.parametrize(
    ("together", "added"),
    [([CART], []), ([down("cart", inf)], [["shop/cart"]]), ([CART, down("web")], [["shop/web"]])],
)
def test_a_pair_counts_only_with_what_its_nodes_do_not_do_alone(together, added):
    pairs = survival({"a": [CART], "ac": together, "x": [DB]}).harmful_pairs()
    assert [[impact.name for impact in pair.impacts] for pair in pairs] == added


def failover(*, is_undecided):
    question = OpenQuestion(FailoverDoubt.NO_PROMOTER, FAILOVER, ()) if is_undecided else None
    impact = harm("db", Effect.FAILS_OVER)
    return replace(impact, payload=Pauses((), impact.object, "Redis", question), downtime_s=10.0)


@pytest.mark.parametrize(
    ("outcomes", "options", "harmless"),
    [
        ({}, {}, "abcd"),
        ({"x": [], "ab": []}, {}, "abcd"),
        ({"a": [CART]}, {}, "bcd"),
        ({"a": [down("report")]}, {}, "bcd"),
        ({"a": [overloaded("web")]}, {}, "bcd"),
        ({"a": [missing("web", severity=OK)]}, {}, "bcd"),
        ({"a": [failover(is_undecided=True)]}, {}, "bcd"),
        ({"a": [failover(is_undecided=False)]}, {}, "abcd"),
        ({"a": outcome(method=SCREENED)}, {}, "bcd"),
        ({"a": outcome(method=ESTIMATED)}, {}, "bcd"),
        ({"a": outcome(method=INCONCLUSIVE)}, {}, "bcd"),
        ({}, {"uncompared": ("c",)}, "abd"),
        ({}, {"at_risk": {"d": ("shop/web",)}}, "abc"),
        ({"a": outcome(is_contested=True)}, {}, "abcd"),
        ({"a": outcome(is_contested=True)}, {"has_untried_orders": True}, "bcd"),
        ({}, {"namespace": "shop"}, ""),
        ({}, {"cluster": "partial"}, ""),
        ({}, {"cluster": "pending"}, ""),
        ({"a": []}, {"cluster": "one node"}, ""),
    ],
)
def test_harmless_nodes(outcomes, options, harmless):
    assert survival(outcomes, **options).harmless_nodes == list(harmless)


@pytest.mark.parametrize(
    ("situation", "percent"),
    [
        ("safe", 100),
        ("zone", 100),
        ("outage", 600 / 7),
        ("race-and-outage", 500 / 7),
        ("down-now", 700 / 8),
        ("one-node", 0),
        ("idle", None),
    ],
)
def test_the_share_of_services_that_survive_every_node(situation, percent):
    assert get_situation(situation).resilient_percent == percent


@pytest.mark.parametrize(
    ("options", "names"),
    [
        ({}, ["shop/old"]),
        ({"limit": "10m"}, []),
        ({"accept": [exception("shop/old", "no-endpoint")]}, []),
    ],
)
def test_a_service_without_pods_is_no_outage(options, names):
    result = survival(cluster="leftover", **options)
    assert (result.without_pods, result.already_down) == (names, {})


def test_a_reclaim_counts_only_for_production():
    assert [impact.name for impact in get_situation("spot-store").spot_outages] == ["shop/store", "shop/mail"]


def test_a_screened_failure_has_the_cells_that_the_graph_or_an_estimate_gives():
    outcomes = {
        "a": outcome(down("cart", None), method=SCREENED),
        "b": outcome(CART, down("db", 400.0), method=ESTIMATED),
    }
    rows = {row.lost: row for row in survival(outcomes).matrix.records()}
    cells = {name: (row.services_interrupted, row.longest_outage_s, row.pods_short) for name, row in rows.items()}
    assert cells == {"a": (1, None, None), "b": (2, 400.0, None), "c": (None, None, 0), "d": (None, None, 0)}
    assert (rows["b"].longest_outage_service, rows["b"].quorum_lost) == ("shop/db", "")


@pytest.mark.parametrize(("method", "failures"), [(None, ["a", "a, c"]), (SCREENED, ["a"])])
def test_the_table_impacts_leaves_out_screened_pairs(method, failures):
    fields = {"method": method} if method else {}
    result = survival({"ac": outcome(down("web"), **fields), "a": outcome(CART, **fields)})
    assert list(result.tables["impacts"].columns["failure"]) == failures


@pytest.mark.parametrize(
    ("outcomes", "groups"),
    [
        ({"a": [CART], "d": [down("mail", 100.0)]}, [(2, 300.0, False)]),
        ({"a": [CART], "d": [down("mail", inf)]}, [(1, inf, True), (1, 300.0, False)]),
        ({"a": outcome(down("cart", None), method=SCREENED)}, [(1, None, False)]),
        ({"c": [down("report")]}, []),
    ],
)
def test_causes_share_a_group_if_they_share_their_remedy_and_permanence(outcomes, groups):
    rows = survival(outcomes).tables["cause_groups"].records()
    assert [(len(row.objects), row.downtime_s, row.permanent) for row in rows] == groups
