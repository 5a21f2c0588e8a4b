"""The cells that describe one simulated failure, and the score that many failures give."""

from dataclasses import replace
from math import inf
from types import SimpleNamespace

import pytest

from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.service_impact import ServiceImpact
from gxsim.commands.failures.survive.measures import _outage_metrics, _pod_metrics
from gxsim.commands.failures.survive.score import _build_score, compute_score
from gxsim.simulation.reasons import Cause
from tests.support.survivals import down, get_sweep

CART, DB = down("cart").outage, down("db", inf).outage


@pytest.mark.parametrize(
    ("outages", "cells"),
    [
        ([], (0, 0, "")),
        ([CART], (1, 0, "shop/cart")),
        ([CART, DB], (2, 1, "shop/db")),
        ([CART, replace(DB, is_preexisting=True)], (2, 1, "shop/cart")),
        ([down("web", needs="cart").outage, CART], (2, 0, "shop/cart")),
        ([down("worker", inf, kind="Deployment").outage], (0, 0, "")),
    ],
)
def test_outages_of_services_are_counted(outages, cells):
    metrics = _outage_metrics(get_sweep().baseline, outages)
    assert (metrics["services_interrupted"], metrics["services_lost"], metrics["longest_outage_service"]) == cells


@pytest.mark.parametrize(
    ("fields", "pending", "waiting"),
    [
        ({}, 2, 0),
        ({"cause": Cause.MISSING_PVC}, 2, 0),
        ({"cause": Cause.VOLUME_ZONE}, 0, 2),
        ({"kind": "DaemonSet"}, 0, 0),
        ({"since_s": 9.0}, 0, 0),
        ({"workload": "other/web"}, 0, 0),
    ],
)
def test_only_the_replicas_that_the_failure_stops_are_missing(fields, pending, waiting):
    row = {"workload": "shop/web", "kind": "Deployment", "pods": 2, "since_s": 10.0, "cause": Cause.UNSCHEDULABLE}
    metrics = _pod_metrics(
        SimpleNamespace(lost_s=10.0, namespace="shop", unrecovered=[SimpleNamespace(**row | fields)])
    )
    assert (metrics["pods_pending"], metrics["pods_waiting"]) == (pending, waiting)


def test_the_score_is_the_share_of_failures_that_a_service_survives():
    """web stops in one of four failures and may in another, docs in none, and core is always down."""
    failures = [*(Failure(FailureKind.NODE, name) for name in "abc"), Failure(FailureKind.ZONE, "x")]
    web, none = frozenset(["web"]), ServiceImpact()
    runs = SimpleNamespace(
        failures=failures,
        services={"web", "docs", "core"},
        working={"web", "docs"},
        baseline_impact=none,
        excluded_services=(),
        build_cache=lambda _: None,
    )
    score = _build_score(runs, [ServiceImpact(web), ServiceImpact(at_risk=web), none, none])
    services = [
        (row.service, row.score_percent, row.at_worst_percent, row.fails_anyway) for row in score.services.records()
    ]
    assert services == [("core", 0, 0, True), ("web", 75, 50, False), ("docs", 100, 100, False)]
    kinds = [(row.failure_kind, row.failures, row.outages) for row in score.total.records()]
    assert kinds == [("all", 4, 5), ("node", 3, 4), ("zone", 1, 1)]
    assert (score.percent, score.outages, score.caused_outages) == (700 / 12, 5, 1)


@pytest.mark.parametrize(
    ("cluster", "namespace", "why"),
    [
        ("idle", "", "the input has no Service"),
        ("shop", "other", "other has no Service"),
        ("shop", "shop", "the cluster is too large to compute it by default"),
    ],
)
def test_why_there_is_no_score(cluster, namespace, why):
    assert compute_score(get_sweep(cluster).start, namespace, budget=WorkBudget(0)).why_none == why
