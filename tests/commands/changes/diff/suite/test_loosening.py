"""``diff`` reports every way of loosening a suite."""

from dataclasses import fields
from types import SimpleNamespace

import pytest

import gxsim
from gxsim.analysis.failures.targets.suite import resolve_suite
from gxsim.commands.changes.diff.suite import loosening
from gxsim.commands.changes.review.file_line import FileLine
from gxsim.model.spec.suite import Accepted, BenchCase, BenchSuite
from tests.support import builders as b

NODES = [b.node(name, zone=name) for name in "abc"]
BACKGROUND = {"gxsim/impact-class": "background"}
ANYWHERE = SimpleNamespace(locate=lambda document, path: FileLine(document.file))

# The fields that have a comparison of their own, and those that cannot loosen anything.
OTHER_SUITE_FIELDS = ("expect", "error_share_fraction", "exceptions", "cases", "tolerance")
OTHER_CASE_FIELDS = ("expect", "tolerance")
NEUTRAL_FIELDS = ("name", "reason", "values", "releases")


def suite(*expect, kind="Suite", **spec):
    return b.document(kind, "shop", expect=list(expect), **spec)


def accepting(name="shop/web", rule="node-loss", **more):
    return suite(exceptions=[{"object": name, "rule": rule, "reason": "Agreed", "lastDay": "2999-01-01", **more}])


def with_case(**case):
    return suite(cases=[{"name": "prod", "files": ["prod.yaml"], **case}])


def compare(old, new):
    findings = loosening.loosening_findings(ANYWHERE, resolve_suite(None, old), resolve_suite(None, new), ())
    return [finding.message.removeprefix("the suite is loosened: ") for finding in findings]


@pytest.mark.parametrize(
    ("kind", "compared"),
    [
        (BenchSuite, {*loosening.SUITE_SETTINGS, *OTHER_SUITE_FIELDS}),
        (BenchCase, {*loosening.CASE_SETTINGS, *OTHER_CASE_FIELDS}),
        (Accepted, {"object", "rule", "failure", "max_downtime_s", "indirect", "takes_down", "last_day"}),
    ],
)
def test_the_comparison_knows_every_field_of_a_suite(kind, compared):
    """A new field needs an entry in ``loosening.py``, or else a change to it would pass unnoticed."""
    assert {field.name for field in fields(kind)} - set(NEUTRAL_FIELDS) == compared


LOOSER = [
    (suite("unavailable(*) < 1m"), suite("unavailable(*) < 2m"), "< 1m becomes unavailable(*) < 2m"),
    (suite("unavailable(*) < 1m"), suite("unavailable(shop/*) < 1m"), "is narrowed to unavailable(shop/*)"),
    (suite("unavailable(shop/a*) < 1m"), suite("unavailable(shop/a?) < 1m"), "is narrowed to"),
    (suite("writes_lost(*) < 1m"), suite(), "is removed"),
    (suite("unavailable(*) < 1m"), suite("unavailable(*) < 1m", kind="BenchSuite"), "bound only Services"),
    (suite("unavailable(*) < 1m"), suite("unavailable(*) < 1m", errorShare="50%"), "errorShare 10% → 50%"),
    (suite(), accepting(), "node-loss of shop/web is accepted until 2999-01-01"),
    (accepting(), accepting("web"), "object shop/web → web"),
    (accepting("shop/we?"), accepting("shop/we*"), "object shop/we? → shop/we*"),
    (accepting(), accepting(rule="*"), "rule node-loss → *"),
    (accepting(failure="node"), accepting(), "failure node → any"),
    (accepting(maxDowntime="2m"), accepting(maxDowntime="5m"), "maxDowntime 2m → 5m"),
    (accepting(maxDowntime="2m"), accepting(), "maxDowntime 2m → no limit"),
    (accepting(indirect=True), accepting(), "indirect true → false"),
    (accepting(takesDown=["shop/a"]), accepting(takesDown=["shop/a", "shop/b"]), "takesDown gains shop/b"),
    (accepting(takesDown=["shop/a"]), accepting(takesDown=["shop/*"]), "takesDown gains shop/*"),
    (accepting(lastDay="2998-01-01"), accepting(), "lastDay 2998-01-01 → 2999-01-01"),
    (suite(), suite(failOn="outcomes"), "failOn regressions → outcomes"),
    (suite(), suite(speedPercent=200), "speedPercent 100 → 200"),
    (suite(), suite(tolerance={"quorum": 1}), "tolerance.quorum 0 → 1"),
    (with_case(), suite(), "case prod is removed"),
    (with_case(clock=True), with_case(), "clock true → false in case prod"),
    (with_case(), with_case(optional=True), "optional false → true in case prod"),
    (with_case(), with_case(tolerance={"pending": 2}), "tolerance.pending 0 → 2 in case prod"),
    (with_case(expect=["pending <= 0"]), with_case(), "pending <= 0 is removed in case prod"),
]


@pytest.mark.parametrize(("strict", "loose", "text"), LOOSER)
def test_a_looser_suite_is_reported_once_and_a_stricter_one_is_not(strict, loose, text):
    (message,) = compare(strict, loose)
    assert text in message
    assert compare(loose, strict) == compare(loose, loose) == []


def test_a_pattern_without_a_namespace_does_not_include_one_that_starts_alike():
    assert compare(accepting("shop*"), accepting("shop/web"))


def shop(*more, metadata=None, service_metadata=None):
    web = b.deployment("shop/web", 2, metadata=metadata, pod_spec={"affinity": b.anti_affinity("web")})
    return [*NODES, web, b.service("shop/web", metadata=service_metadata), *more]


def list_loosened(old, new, *expect):
    result = gxsim.diff(old, new, suite=suite(*expect) if expect else None)
    return [(finding.object, finding.after) for finding in result.all_findings if finding.rule == "suite"]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    "exempt",
    [
        shop(metadata={"annotations": BACKGROUND}),
        shop(service_metadata={"annotations": BACKGROUND}),
        shop(b.document("Model", impactClasses=[{"namespace": "shop", "class": "background"}])),
    ],
)
def test_declaring_an_object_as_background_loosens_the_suite(exempt):
    assert list_loosened(shop(), exempt, "unavailable(*) < 2m") == [("shop/web", "background")]


@pytest.mark.slow
def test_an_annotation_loosens_nothing_if_it_is_removed_or_there_is_no_target():
    exempt = shop(metadata={"annotations": BACKGROUND})
    assert list_loosened(exempt, shop(), "unavailable(*) < 2m") == []
    assert list_loosened(shop(), exempt) == []


@pytest.mark.slow
def test_relabelling_a_workload_out_of_its_target_loosens_the_suite():
    def part_of(name):
        return {"labels": {"app.kubernetes.io/instance": name}}

    api = b.deployment("shop/api", 2, metadata=part_of("store"))
    old, new = shop(api, metadata=part_of("store")), shop(api, metadata=part_of("other"))
    loosened = list_loosened(old, new, "unavailable(app:store) < 10m", "unavailable(*) < 1h")
    assert loosened == [("shop/web", "unavailable(*) < 1h")]
