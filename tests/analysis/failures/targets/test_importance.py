"""Each workload gets one of six classes from the input alone, and problems are ordered by class and urgency."""

from itertools import pairwise

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.impact_classes import get_classifier
from gxsim.analysis.failures.targets.importance import ORDINARY, Evidence, ImportanceClass, Rating
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.stakes import Stake, Urgency
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import PATH
from tests.support import builders as b
from tests.support.cases.importance import app, company, snapshot_of
from tests.support.suites import ingress, suite

KEY = Rating(ImportanceClass.RELIED_ON, Evidence.CALLERS, 2)
TOOL = Rating(ImportanceClass.TOOL, Evidence.TOOL)
STAGING = Rating(ImportanceClass.NOT_PRODUCTION, Evidence.NAMESPACE_NAME)


def find_importance(objects, *targets):
    case = gxsim.load(objects)
    policy = resolve_suite(case, suite(*targets) if targets else None, None)
    return Judge(policy, get_classifier(SimulationStart(case))).importance


def rate(objects, *keys, targets=()):
    importance = find_importance(objects, *targets)
    ratings = [importance.of(ObjectRef("Service", *key.split("/"))) for key in keys]
    return [(int(rating.importance_class), rating.evidence) for rating in ratings]


def marked(impact_class):
    return {"gxsim/impact-class": impact_class}


def test_each_class_has_its_evidence():
    dns = app("kube-system/kube-dns", "12", image="coredns/coredns:1.11.1", labels={"k8s-app": "kube-dns"})
    keys = ("kube-system/kube-dns", "shop/orders", "shop/web", "marketing/blog", "monitoring/grafana")
    assert rate(company(dns=dns), *keys, "kube-system/agent", "shop-staging/cache") == [
        (2, Evidence.CLUSTER),
        (3, Evidence.CALLERS),
        (3, Evidence.REPLICATED),
        (4, Evidence.NONE),  # a host is no evidence
        (5, Evidence.TOOL),
        (5, Evidence.TOOL),
        (6, Evidence.NAMESPACE_NAME),  # although a replicated workload of staging needs it
    ]


def test_callers_count_if_they_have_replicas_or_an_hpa_even_at_a_distance():
    objects = company(
        single=app("shop/report", "1", calls="orders"),
        scaled=[*app("shop/search", "1", calls="api"), b.hpa("shop/search")],
    )
    rating = find_importance(objects).of(ObjectRef("Deployment", "shop", "orders"))
    assert (rating.callers, rating.reason) == (3, "3 services need it")


def test_a_replicated_production_caller_overrules_the_name_of_a_namespace():
    objects = company(api=app("shop/api", "13", calls="cache.shop-staging.svc.cluster.local"))
    assert rate(objects, "shop-staging/cache", "shop-staging/web") == [
        (3, Evidence.CALLERS),
        (6, Evidence.NAMESPACE_NAME),
    ]


def test_a_label_precedes_the_name_of_the_namespace():
    objects = company(
        blog=app("marketing/blog", "1", labels={"env": "qa"}),
        demo=app("demo/tour", "1", labels={"environment": "prod"}),
    )
    assert rate(objects, "marketing/blog", "demo/tour") == [(6, Evidence.ENVIRONMENT_LABEL), (4, Evidence.NONE)]


def test_a_cluster_without_production_is_about_its_test_environment():
    objects = snapshot_of(*app("dev/web", "12", calls="db"), *app("dev/db", "1"), *app("kube-system/a", "2"))
    assert rate(objects, "dev/db", "kube-system/a") == [(3, Evidence.CALLERS), (5, Evidence.TOOL)]


def test_a_store_without_known_clients_is_relied_on_only_beside_replicated_workloads():
    stores = [*app("shop/sessions", "1", image="redis:7"), *app("marketing/pages", "1", image="redis:7")]
    assert rate(company(stores=stores), "shop/sessions", "marketing/pages") == [
        (3, Evidence.UNKNOWN_CALLERS),
        (4, Evidence.UNKNOWN_CALLERS),
    ]


def test_another_store_is_no_known_client():
    primary = app("shop/sessions", "1", image="redis:7")
    replica = app("shop/copy", "2", image="redis:7", calls="sessions")
    assert rate(company(stores=primary + replica), "shop/sessions") == [(3, Evidence.UNKNOWN_CALLERS)]


def test_an_object_without_a_workload_is_a_tool_only_among_tools():
    importance = find_importance(company())
    assert [importance.of(ObjectRef("ResourceQuota", name, "limits")) for name in ("monitoring", "shop")] == [
        TOOL,
        ORDINARY,
    ]


def test_the_unused_replica_of_a_store_that_has_clients_is_ordinary():
    stores = [*app("shop/orders", "2", image="redis:7"), *app("shop/copy", "1", image="redis:7", release="orders")]
    assert rate(company(db=stores), "shop/copy") == [(4, Evidence.NONE)]


@pytest.mark.parametrize(("others", "expected"), [(1, 5), (2, 4)])
def test_an_application_is_a_tool_if_half_of_its_programs_are(others, expected):
    parts = [obj for number in range(others) for obj in app(f"monitoring/part-{number}", "1", release="grafana")]
    store = app("monitoring/store", "1", image="postgres:17", release="grafana")
    assert [rank for rank, _ in rate(company(parts=parts + store), "monitoring/part-0")] == [expected]


def test_an_annotation_overrides_the_guess():
    objects = company(
        blog=app("marketing/blog", "1", calls="pages", annotations=marked("critical")) + app("marketing/pages", "1"),
        db=app("shop/orders", "2", annotations=marked("background")),
        staging=app("shop-staging/web", "1", annotations=marked("ordinary")),
    )
    assert rate(objects, "marketing/pages", "shop/orders", "shop-staging/web") == [
        (1, Evidence.ANNOTATION),
        (5, Evidence.MARKED_BACKGROUND),
        (4, Evidence.MARKED_ORDINARY),
    ]


@pytest.mark.parametrize(
    ("pattern", "expected"),
    [("shop-staging/web", (1, Evidence.TARGET)), ("*", (6, Evidence.NAMESPACE_NAME))],
)
def test_a_target_raises_what_it_names_and_all_that_it_needs(pattern, expected):
    assert rate(company(), "shop-staging/cache", targets=[f"unavailable({pattern}) < 2m"]) == [expected]


def test_users_are_named_first_then_hosts_with_more_production_pods_and_staging_last():
    importance = find_importance(company(route=[ingress("shop-staging/web", "staging.example.com")]))
    refs = [
        ObjectRef("Host", "shop-staging", "staging.example.com"),
        ObjectRef("Deployment", "shop", "api"),
        ObjectRef("Host", "marketing", "blog.example.com"),
        ObjectRef("Host", "shop", "www.example.com"),
        ObjectRef(PATH, "", "checkout"),
    ]
    assert sorted(refs, key=importance.rank_object) == refs[::-1]


def test_what_openshift_ships_is_a_tool():
    operator, *rest = app("openshift-insights/operator", "1")
    owned = b.with_metadata(operator, ownerReferences=[b.owner_reference("ClusterVersion", "version")])
    importance = find_importance(company(shipped=[owned, *rest, *app("openshift-reports/own", "1")]))
    ratings = [
        importance.of(ObjectRef("Deployment", *key.split("/")))
        for key in ("openshift-insights/operator", "openshift-reports/own")
    ]
    assert [rating.importance_class for rating in ratings] == [ImportanceClass.TOOL, ImportanceClass.ORDINARY]


def test_the_order_of_problems():
    widely_needed = Rating(ImportanceClass.RELIED_ON, Evidence.CALLERS, 9)
    stakes = [
        Stake(ORDINARY, Urgency.BROKEN_NOW),
        Stake(STAGING, Urgency.BLOCKS_DRAIN),
        Stake(TOOL, Urgency.IMMINENT),
        Stake(STAGING, Urgency.OUTAGE, Status.VIOLATED),
        Stake(KEY, Urgency.OUTAGE, Status.UNDECIDED),
        Stake(STAGING, Urgency.BLOCKS_ANY_DRAIN),
        Stake(ORDINARY, Urgency.DATA_LOSS),
        Stake(widely_needed, Urgency.OUTAGE, is_down=True, downtime_s=360),
        Stake(KEY, Urgency.OUTAGE, is_down=True, is_permanent=True),
        Stake(KEY, Urgency.OUTAGE, is_down=True, downtime_s=360),
        Stake(widely_needed, Urgency.OUTAGE, is_down=True, downtime_s=20),
        Stake(widely_needed, Urgency.OUTAGE),
        Stake(KEY, Urgency.EPHEMERAL_DATA_LOSS),
        Stake(ORDINARY, Urgency.OUTAGE, is_down=True, is_permanent=True),
        Stake(KEY, Urgency.WARNING),
        Stake(TOOL, Urgency.DATA_LOSS),
        Stake(STAGING, Urgency.BROKEN_NOW),
        Stake(STAGING, Urgency.OUTAGE),
        Stake(KEY, Urgency.ERROR, is_security=True),
        Stake(KEY, Urgency.OUTAGE, Status.ACCEPTED),
    ]
    for first, second in pairwise(stakes):
        assert first.rank < second.rank


def test_measured_harm_to_users_precedes_the_guessed_reach():
    declared = Rating(ImportanceClass.DECLARED, Evidence.MODEL)
    stakes = [
        Stake(declared, Urgency.OUTAGE, user_harm=(0, 3, 1)),
        Stake(declared, Urgency.OUTAGE, is_down=True, user_harm=(0, 1, 1)),
        Stake(Rating(ImportanceClass.DECLARED, Evidence.MODEL, 9), Urgency.OUTAGE, is_down=True, is_permanent=True),
    ]
    for first, second in pairwise(stakes):
        assert first.rank < second.rank


@pytest.mark.parametrize(("release", "is_needed"), [("bus", True), ("other", False)])
def test_a_quorum_matters_if_its_datastore_has_callers(release, is_needed):
    etcd = {"image": "bitnami/etcd:3.5", "build": b.stateful_set}
    objects = company(
        called=app("shop/bus", "123", release="bus", **etcd),
        voters=app("shop/voters", "123", release=release, **etcd),
        client=app("shop/feed", "12", calls="bus"),
    )
    rating = find_importance(objects).of(ObjectRef("StatefulSet", "shop", "voters"))
    assert (rating.evidence is Evidence.QUORUM) == is_needed
