"""Failures, and the outages within one, are ordered by the importance of what goes down."""

import math
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.failures.outage.damage import Damage, EvaluationMethod
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.stakes import rank_failures
from gxsim.analysis.fit.placement.place import place_case
from gxsim.commands.changes.check.rules.single_point_rules import rank_outages
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, Vertex, service_vertex
from tests.support.cases.importance import NAMES, app, company

DATABASE, BLOG, STAGING = map(service_vertex, ("shop/orders", "marketing/blog", "shop-staging/cache"))
DASHBOARD = service_vertex("monitoring/grafana")


@pytest.fixture(scope="module")
def inspection():
    case = gxsim.load(company())
    return Inspection(place_case(case), case.objects)


def damage(name, *vertices):
    impacts = tuple(Impact(ObjectRef(*vertex), Effect.DOWN, downtime_s=math.inf) for vertex in vertices)
    failure = Failure(kind=FailureKind.NODE, name=name, nodes=(0,))
    return Damage(failure=failure, nodes=(name,), method=EvaluationMethod.SCREENED, impacts=impacts)


def test_the_control_plane_and_quorums_come_first_then_each_importance_before_any_number_of_the_next(inspection):
    damages = [
        damage("control plane", CONTROL_PLANE),
        damage("quorum", Vertex(GROUP, "shop", "raft")),
        damage("database and blog", DATABASE, BLOG),
        damage("database", DATABASE),
        damage("blog", BLOG),
        damage("staging and dashboard", STAGING, DASHBOARD),
        damage("staging quorum", Vertex(GROUP, "shop-staging", "raft")),
        damage("nothing"),
    ]
    assert rank_failures(inspection.side.importance, reversed(damages)) == damages


def test_check_fixes_the_most_important_outage_of_a_node(inspection):
    assert rank_outages(inspection, [STAGING, DASHBOARD, BLOG, DATABASE]) == [DATABASE, BLOG, DASHBOARD, STAGING]


@pytest.mark.slow
def test_survive_ranks_a_needed_database_above_a_blog_that_has_a_host():
    worst = gxsim.survive(company(web=app("shop/web", "13"))).unsafe()
    assert [damage.label for damage in worst] == [NAMES[1], NAMES[0]]


@pytest.mark.slow
def test_the_advice_of_a_failure_begins_with_the_most_important_workload():
    advice = gxsim.lose(company(db=app("shop/orders", "1")), NAMES[0]).advice["advice"]
    objects = [row["object"] for row in advice.rows()]
    assert (objects[:2], objects[-1]) == (["shop/orders", "marketing/blog"], "shop-staging/cache")


def test_only_the_missing_pods_that_a_failure_causes_break_a_tie(inspection):
    def lack(pods, **options):
        impact = Impact(
            ObjectRef("Deployment", "shop", "web"), Effect.PODS_MISSING, payload=MissingPods(pods), **options
        )
        return replace(damage("node"), impacts=(impact,))

    damages = [lack(2), lack(1), lack(5, is_preexisting=True)]
    assert rank_failures(inspection.side.importance, reversed(damages)) == damages
