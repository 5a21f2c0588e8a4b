"""What the screen of ``headroom`` leads with, which table it shows, and what its foot qualifies."""

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT
from gxsim.analysis.capacity.load.load_basis import LoadBasis
from gxsim.analysis.fit.placement.pool_table import RequestedShare
from gxsim.commands.capacity.headroom.pool_limits import Bound, PoolHeadroom
from gxsim.commands.capacity.headroom.report.screen import headroom_answer
from gxsim.kube.state.usage import UsageCoverage
from tests.support.answers import next_words
from tests.support.cases.headroom import (
    BY_USAGE,
    GROWING_POOL,
    QUOTA,
    WEBHOOK_DOWN,
    build_result,
    fit,
    fits,
    limit,
    limit_row,
    load,
    objective,
    outage,
    pending_pods,
    shortage,
)

FULL = {"requested": RequestedShare("cpu", 0.9)}
USAGE = fits(2, 1, "usage")
RATES = {"basis": LoadBasis(has_rates=True), "rows": [limit_row(2.0)]}
BY_CPU = {"binds": "CPU"}
WEB = frozenset({shortage().object})


def answer(rows=None, **fields):
    return headroom_answer(build_result(rows, **fields), with_fixes=False)


def pools(count, new_nodes, bound):
    return {"at_pool_limits": PoolHeadroom(count, new_nodes, bound)}


@pytest.mark.parametrize(
    ("rows", "fields", "is_full"),
    [
        (fits(), FULL, False),
        (fits(0, 0), {}, True),
        (fits(pending=1), FULL, True),
        (fits(pending=1), {"requested": RequestedShare("cpu", 0.89)}, False),
        (fits(pending=1), FULL | {"is_default_pod": False}, False),
        (fits() + fits(5, 3, "usage", pending=1), FULL | BY_USAGE, False),
        (fits(0, 0), GROWING_POOL, False),
        (fits(0, 0) + fits(0, 0, "usage"), GROWING_POOL | BY_USAGE, True),
        (fits(0, 0), BY_USAGE, False),
        (fits(0, 0), {"has_unknown_nodes": True}, False),
        (fits(0, 0), {"load": load()}, False),
    ],
)
def test_the_status_is_full_only_if_capacity_decides(rows, fields, is_full):
    assert answer(rows, **fields).status == ("FULL" if is_full else "")


@pytest.mark.parametrize(
    ("rows", "fields", "headline"),
    [
        (fits(), {}, "5 more pods fit, or 3 with one node down."),
        (fits(1, 0), {}, "1 more pod fits, or none with one node down."),
        (fits(0, 0), {}, "No more pods fit."),
        (fits(5, None), {}, "5 more pods fit while no node fails."),
        (fits(5, 0, **WEBHOOK_DOWN), {}, "No new pod can start if a fails. 5 more pods fit while no node fails."),
        (fits(pending=2), {}, "5 more pods fit, but a node failure leaves 2 pods Pending."),
        (fits(), {"has_unknown_nodes": True}, "It is unknown how many pods fit."),
        (fits() + USAGE, BY_USAGE, "2 more pods fit by usage, or 1 with one node down."),
        (fits(), BY_USAGE, "Headroom by usage is unknown. 5 more pods fit by requests, or 3 with one node down."),
        (fits(), GROWING_POOL, "5 more pods fit now, and 20 with new nodes."),
        (fits(), pools(5, 0, Bound.EXACT), "5 more pods fit, or 3 with one node down."),
        (fits(), pools(9, 1, Bound.UNLIMITED), "5 more pods fit now, and any number with new nodes."),
        (fits(), pools(9, 1, Bound.UNKNOWN), "5 more pods fit now, and at least 9 with new nodes."),
        (fits(), pools(5, 0, Bound.UNKNOWN), "5 more pods fit now, and an unknown number with new nodes."),
        (fits(), {"load": load()}, "The cluster can carry about 2 times today's load."),
        (fits(), {"load": load(coverage=0.5)}, "5 more pods fit, or 3 with one node down."),
        (
            fits(pending=1),
            FULL | {"load": load()},
            "With one node down, no more pods fit. The cluster can carry about 2 times today's load.",
        ),
        (
            fits(),
            {"load": load(objectives=[objective(1.5)])},
            "p99(all) < 1s holds up to 1.5 times today's load. "
            "Without that objective, the cluster can carry about 2 times today's load.",
        ),
        (
            fits(),
            {"load": load(objectives=[objective(1.5)], stops_all_requests=True)},
            "All requests fail now, so the cluster has no headroom for load.",
        ),
    ],
)
def test_headline(rows, fields, headline):
    assert answer(rows, **fields).headline == headline


@pytest.mark.parametrize(
    ("fields", "name"),
    [
        ({}, None),
        ({"is_default_pod": False}, "nodes"),
        ({"is_default_pod": False, "has_unknown_nodes": True}, None),
        (BY_USAGE, "headroom"),
        ({"p95": UsageCoverage()}, None),
        ({"usage": UsageCoverage(4, 4)}, None),
        ({"load": load()}, "load"),
        ({"load": load(coverage=0.5)}, None),
        ({"load": load(stops_all_requests=True)}, None),
        ({"load": load(rows=[limit_row(2.0)])}, "load"),
        ({"load": load(basis=LoadBasis(has_rates=True))}, "load"),
        ({"load": load(**RATES)}, "load_limits"),
        ({"load": load(rows=[limit_row(2.0)], objectives=[objective(3.0)])}, "load_limits"),
        ({"load": load(outages=[outage()], **RATES)}, "load"),
        ({"load": load(2.0, limit(1.5, stranded=WEB), **RATES)}, "load"),
    ],
)
def test_the_table_that_was_asked_for(fields, name):
    table = answer(**fields).table
    assert (table and table.name) == name


@pytest.mark.parametrize(
    ("rows", "fields", "label", "key_words"),
    [
        (fits(), {}, "checked", []),
        (fits(now_fields=BY_CPU), {}, "checked", ["limited by CPU"]),
        (fits(now_fields=BY_CPU), {"is_default_pod": False}, "checked", []),
        (fits(now_fields=BY_CPU), {"has_unknown_nodes": True}, "checked", []),
        (fits(now_fields=QUOTA), {"is_default_pod": False, **GROWING_POOL}, "checked", ["quota team"]),
        (fits(), GROWING_POOL, "checked", ["add 3 nodes; then the pool is full"]),
        (fits(), pools(9, 1, Bound.UNLIMITED), "checked", []),
        (fits(now_fields=BY_CPU), {"load": load(), **GROWING_POOL}, "checked", []),
        (fits(), {"load": load(**RATES)}, "checked", ["5 more pods fit"]),
        (fits(), {"load": load(coverage=0.5)}, "checked", ["2 times"]),
        (fits(), {"load": load(coverage=0.5, stops_all_requests=True)}, "checked", []),
        (fits(), {}, "more", []),
        (fits(now_fields={"binds": SEARCH_LIMIT}), {}, "more", ["--max-limit"]),
        (fits(), pools(9, 1, Bound.SEARCH_LIMIT), "more", ["--max-limit"]),
        (fits(), GROWING_POOL, "more", []),
        (fits() + fits(4, 1, "usage"), {}, "findings", ["by usage"]),
        (fits() + fits(5, 1, "usage"), {}, "findings", []),
        (fits() + fits(0, 0, "usage") + fits(1, 0, "volumes"), {}, "findings", ["by disk space"]),
        (fits() + USAGE, {"load": load()}, "findings", []),
        (fits(), {"load_coverage": 0.3}, "not_checked", ["70%"]),
        (fits(), {"load_coverage": 0.95, "load": load(coverage=0.95)}, "not_checked", []),
        (fits(), {"load": load(coverage=0.94)}, "not_checked", ["6%"]),
        (fits(), {"load": load(coverage=0.0)}, "not_checked", []),
        (fits(), {"usage": UsageCoverage(0, 4), "pods_without_requests": 1}, "not_checked", ["1 of 4"]),
        (fits(), {"usage": UsageCoverage(2, 4), "pods_without_requests": 1}, "not_checked", []),
        (fits() + USAGE, BY_USAGE | {"usage": UsageCoverage(2, 4)}, "not_checked", ["2 of 4"]),
        (fits(), BY_USAGE | {"usage": UsageCoverage(0, 4)}, "not_checked", []),
        (fits() + USAGE, BY_USAGE, "not_checked", []),
        ([*fits(), *USAGE, fit("now", 1, "quota")], BY_USAGE, "not_checked", ["ignores quotas"]),
        (fits(losses_asked=2, losses=3), {}, "not_checked", ["2 of 3"]),
        (fits(5, 0, losses_asked=2, losses=3), {}, "not_checked", []),
        (fits() + fits(5, 3, "limits", losses_asked=2, losses=3), {}, "not_checked", []),
        (fits(losses_asked=2, losses=3, losses_bounded=1, bound_fits=3), {}, "not_checked", []),
        (fits(losses_asked=2, losses=3, losses_bounded=1, bound_fits=2), {}, "not_checked", ["2 of 3"]),
        (fits(), {"load": load()}, "assumed", []),
        (fits(), {"load": load(busy_unix_s=0.0)}, "assumed", ["1970-01-01 00:00"]),
    ],
)
def test_foot(rows, fields, label, key_words):
    for sentence, words in zip(getattr(answer(rows, **fields).foot, label), key_words, strict=True):
        assert words in sentence


@pytest.mark.parametrize(
    ("rows", "fields", "words"),
    [
        (fits(), {}, []),
        (fits(pending=1), {}, ["size", "--survive", "node"]),
        (fits(pending=1), GROWING_POOL, ["survive"]),
        (fits(pending=1), {"movable_pending": {"requests": 0}}, ["survive"]),
        (fits(), {"load": load(2.0, 1.5)}, []),
        (fits(), {"load": load(2.0, limit(1.5, interrupted=WEB))}, ["survive"]),
        (fits(), {"load": load(2.0, limit(1.5, interrupted=WEB), outages=[outage()])}, []),
    ],
)
def test_next_step(rows, fields, words):
    assert next_words(answer(rows, **fields)) == words


def test_pods_that_wait_today_outrank_the_count():
    report = answer(waiting=pending_pods())
    assert (report.verdict, report.status, next_words(report)) == (Verdict.AT_RISK, "", ["size"])
