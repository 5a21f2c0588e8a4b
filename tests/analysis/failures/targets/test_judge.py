"""The status of single impacts, and the application of each object."""

import math
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, Overloaded
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Impact, ImpactClass
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.judge import Judge, Status
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Accepted, Disruption
from gxsim.simulation.dependencies.graph import CHANNEL, service_vertex
from gxsim.simulation.dependencies.health import HealthInterval
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS
from tests.support import builders as b
from tests.support.suites import component, exception, suite, well_run

WEB, CART = ObjectRef("Service", "prod", "web"), ObjectRef("Service", "prod", "cart")
ARGO_CD = b.container(image="quay.io/argoproj/argocd:v3.0.0")
STORE = ObjectRef("Deployment", "prod", "store")


@pytest.fixture(scope="module")
def classifier():
    others = [
        *component("prod/store", "shop", 1, image="postgres:17"),
        b.deployment("prod/plain"),
        *(
            b.deployment(f"prod/{name}", labels={"app.kubernetes.io/name": name}, containers=[ARGO_CD])
            for name in ("argocd-server", "argocd-notifications-controller")
        ),
        b.deployment("prod/core", labels={"release": "harbor", "chart": "harbor"}),
        b.deployment("prod/canary", labels={"release": "stable"}),
        b.deployment("prod/api", metadata={"labels": {"app.kubernetes.io/part-of": "billing"}}),
        b.deployment("prod/ui", metadata={"annotations": {"meta.helm.sh/release-name": "wiki"}}),
    ]
    case = gxsim.load(well_run(others=others))
    return ImpactClassifier(case, SimulationStart(case).state)


@pytest.fixture
def status(classifier):
    def judge(impact, *expect, default=None, failure=Disruption.NODE, is_asked=False, **options):
        resolved = resolve_suite(None, suite(*expect, **options), default)
        return Judge(resolved, classifier).judge([impact], failure, is_asked=is_asked)[0].status

    return judge


def down(downtime_s, ref=CART, effect=Effect.DOWN, **fields):
    return Impact(ref, effect, downtime_s=downtime_s, **fields)


@pytest.mark.parametrize(
    ("kind", "name", "application"),
    [
        ("Service", "cart", "shop"),
        ("Host", "shop.example.com", "shop"),
        ("Service", "db-rw", "db"),
        ("Deployment", "plain", "plain"),
        ("Deployment", "core", "harbor"),
        ("Deployment", "canary", "canary"),
        ("Deployment", "api", "billing"),
        ("Deployment", "ui", "wiki"),
    ],
)
def test_application_of_an_object(classifier, kind, name, application):
    assert Applications(classifier).of(ObjectRef(kind, "prod", name)).key == f"prod/{application}"


@pytest.mark.parametrize(
    ("impact", "expected"),
    [
        (down(120), Status.MET),
        (down(121), Status.VIOLATED),
        (down(math.inf), Status.VIOLATED),
        (down(None), Status.UNDECIDED),
        (down(60, downtime_range_s=(30, 150)), Status.VIOLATED),
        (down(300, effect=Effect.OVERLOADED), Status.VIOLATED),
        (down(300, effect=Effect.FAILS_OVER), Status.VIOLATED),
        (down(60, effect=Effect.AT_RISK), Status.MET),
        (down(300, effect=Effect.AT_RISK), Status.UNDECIDED),
        (down(300, impact_class=ImpactClass.BACKGROUND), Status.MET),
        (Impact(STORE, Effect.PODS_MISSING), Status.MET),
        (Impact(STORE, Effect.STARTS_EMPTY), Status.VIOLATED),
        (Impact(ObjectRef("Deployment", "prod", "plain"), Effect.STARTS_EMPTY), Status.UNTARGETED),
        (Impact(STORE, Effect.OUT_OF_MEMORY), Status.UNTARGETED),
    ],
)
def test_status_under_two_minutes(status, impact, expected):
    assert status(impact, default="2m") is expected
    assert status(impact) is Status.UNTARGETED


@pytest.mark.parametrize("pattern", ["prod/cart", "prod/*", "app:shop", "app:prod/shop", "*"])
def test_the_tightest_match_counts_and_replaces_the_default(status, pattern):
    assert status(down(90), "unavailable(prod/c*) < 5m", f"unavailable({pattern}) < 90s") is Status.VIOLATED
    assert status(down(90), f"unavailable({pattern}) <= 90s", default="1s") is Status.MET


def test_a_target_bounds_only_its_own_failure(status):
    assert status(down(90), "unavailable(prod/*, zone) < 1m") is Status.UNTARGETED
    assert status(down(90), "unavailable(prod/*, zone) < 1m", failure=Disruption.ZONE) is Status.VIOLATED
    assert status(down(90), default="1m", failure=Disruption.ZONE) is Status.UNTARGETED
    assert status(down(90), default="1m", failure=None, is_asked=True) is Status.VIOLATED


def test_a_background_pause_counts_if_a_target_names_it(status):
    pause = down(300, impact_class=ImpactClass.BACKGROUND)
    assert status(pause, "unavailable(*) < 1m") is Status.MET
    assert status(pause, "unavailable(prod/cart) < 1m") is Status.VIOLATED


def test_a_bench_suite_relaxes_nothing(status):
    assert status(down(30), "unavailable(prod/*) < 1m", kind="BenchSuite") is Status.UNTARGETED
    assert status(down(90), "unavailable(prod/*) < 1m", kind="BenchSuite") is Status.VIOLATED


@pytest.mark.parametrize(
    ("accepted", "impact", "expected"),
    [
        (exception("cart", "node-loss"), down(math.inf), Status.ACCEPTED),
        (exception("app:shop", failure="node", maxDowntime="7m"), down(360), Status.ACCEPTED),
        (exception("prod/cart", maxDowntime="7m"), down(math.inf), Status.VIOLATED),
        (exception("prod/cart", maxDowntime="7m"), down(None), Status.UNDECIDED),
        (exception("prod/cart", failure="drain"), down(360), Status.VIOLATED),
        (exception("prod/cart", "replicas"), down(360), Status.VIOLATED),
        (exception("prod/cart", lastDay="2001-01-01"), down(360), Status.VIOLATED),
        (exception("prod/cart"), down(360, WEB, dependency=CART), Status.VIOLATED),
        (exception("*"), Impact(STORE, Effect.STARTS_EMPTY), Status.VIOLATED),
        (exception("prod/store", "data-loss"), Impact(STORE, Effect.STARTS_EMPTY), Status.ACCEPTED),
        (exception("prod/cart", takesDown=["*"]), down(360, STORE, dependency=CART), Status.ACCEPTED),
        (
            exception("prod/cart", "data-loss", takesDown=["*"]),
            Impact(STORE, Effect.STARTS_EMPTY, dependency=CART),
            Status.VIOLATED,
        ),
    ],
)
def test_exceptions(status, accepted, impact, expected):
    assert status(impact, default="1m", exceptions=[accepted]) is expected


def test_a_host_follows_its_backend_unless_a_target_names_the_host(status, classifier):
    host = next(impact for impact in find_impacts([down(90, WEB)], classifier) if impact.is_entry_point)
    accepted = [exception("prod/web")]
    assert status(host, "unavailable(prod/web) < 2m") is Status.MET
    assert status(host, "unavailable(prod/*) < 1m", exceptions=accepted) is Status.ACCEPTED
    assert status(host, "unavailable(*.example.com) < 1m", exceptions=accepted) is Status.VIOLATED


@pytest.mark.parametrize(("rule", "remaining"), [("*", (STORE, WEB)), ("unknown-quorum", (WEB,))])
def test_a_gap_is_accepted_only_by_its_own_rule(classifier, rule, remaining):
    judge = Judge(resolve_suite(None, suite(exceptions=[exception("prod/store", rule)])), classifier)
    (gap,) = judge.open_gaps([Gap((STORE, WEB), GapReason.UNKNOWN_QUORUM)])
    assert gap.objects == remaining


@pytest.mark.parametrize(("start_s", "expected"), [(90, Status.VIOLATED), (20, Status.MET)])
def test_an_overload_adds_to_the_outage_of_a_service_and_its_host(status, classifier, start_s, expected):
    intervals = (HealthInterval(0, 90, FAILS),)
    outage = Outage(vertex=service_vertex("prod/web"), intervals=intervals, is_permanent=False, is_direct=True)
    payload = Overloaded(SimpleNamespace(periods_s=[(start_s, start_s + 80)], duration_s=80))
    overload = down(80, ObjectRef("Deployment", "prod", "web"), Effect.OVERLOADED, payload=payload)
    host, service = find_impacts([down(90, WEB, outage=outage), overload], classifier)
    assert status(host, default="2m") is status(service, default="2m") is expected
    assert status(host, default="1m", exceptions=[exception("prod/web", maxDowntime="3m")]) is Status.ACCEPTED


@pytest.mark.parametrize(
    ("name", "expected"), [("argocd-server", Status.VIOLATED), ("argocd-notifications-controller", Status.MET)]
)
def test_the_user_interface_of_a_controller_counts(status, classifier, name, expected):
    pause = classifier.classify_impact(down(360, ObjectRef("Deployment", "prod", name)))
    assert pause.is_background
    assert status(pause, default="2m") is expected


@pytest.mark.parametrize(
    ("pattern", "name", "expected"),
    [
        ("monitoring", "prod/shop.example.com/monitoring", False),
        ("prod/shop.example.com/*", "prod/cart", False),
        ("prod/shop.example.com/cart", "prod/cart", False),
        ("prod/shop.example.com/*", "prod/shop.example.com/cart", True),
        ("prod/deployment.apps/cart", "prod/cart", True),
        ("*", "prod/shop.example.com/cart", True),
    ],
)
def test_an_exception_does_not_confuse_a_url_path_with_an_object(pattern, name, expected):
    assert Accepted(object=pattern, rule="*", reason="Known", last_day="2999-01-01").names(name) is expected


@pytest.mark.parametrize("pattern", ["monitoring", "monitoring/*", "app:monitoring", "channel:monitoring"])
def test_only_its_own_exception_accepts_a_channel(status, pattern):
    stall = down(math.inf, ObjectRef(CHANNEL, "", "monitoring"))
    expected = Status.ACCEPTED if pattern == "channel:monitoring" else Status.VIOLATED
    assert status(stall, default="2m", exceptions=[exception(pattern)]) is expected


def test_an_exception_for_an_unknown_object_is_found(classifier):
    accepted = [exception("shop/cart"), exception("prod/cart"), exception("admin", "escalation")]
    judge = Judge(resolve_suite(None, suite(exceptions=accepted)), classifier)
    assert [unmatched.object for unmatched in judge.unmatched_exceptions()] == ["shop/cart"]
