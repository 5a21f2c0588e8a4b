"""Which exceptions of a Suite accept which gaps."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.inputs.gaps.accepted_gaps import AcceptedGaps, find_accepted_gaps, list_gap_patterns
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.suite import Accepted
from tests.support import builders as b

RULE = GapReason.PODS_NOT_IN_INPUT
EVENTS, MAIL = ObjectRef("Broker", "data", "events"), ObjectRef("Broker", "data", "mail")


@pytest.mark.parametrize(
    ("rule", "pattern", "accepted"),
    [
        (RULE, "data/events", [EVENTS]),
        (RULE, "*", [EVENTS, MAIL]),
        (RULE, "app:shop", [MAIL]),
        (RULE, "*shop", []),
        (GapReason.UNRENDERED, "*", []),
    ],
)
def test_a_pattern_splits_the_objects_of_a_gap(rule, pattern, accepted):
    exceptions = AcceptedGaps(frozenset({(rule.value, pattern)}), {MAIL: ["app:shop"]})
    for is_accepted in (True, False):
        objects = tuple(ref for ref in (EVENTS, MAIL) if (ref in accepted) == is_accepted)
        expected = (Gap(objects, RULE),) if objects else ()
        assert exceptions.select([Gap((EVENTS, MAIL), RULE)], accepted=is_accepted) == expected


def test_a_gap_without_objects_is_open_until_the_cluster_is_named():
    gaps = (Gap((), RULE),)
    assert AcceptedGaps().select(gaps, accepted=False) == gaps
    assert AcceptedGaps(frozenset({(RULE.value, "cluster")})).select(gaps, accepted=True) == gaps


@pytest.mark.parametrize(
    "limit", [{"rule": "node-loss"}, {"failure": "node"}, {"indirect": True}, {"max_downtime_s": 0}]
)
def test_an_exception_for_some_outages_accepts_no_gap(limit):
    fields = {"object": "*", "rule": RULE.value, "reason": "agreed", "last_day": "2999-01-01"}
    assert list_gap_patterns([Accepted(**fields)]) == {(RULE.value, "*")}
    assert list_gap_patterns([Accepted(**fields | limit)]) == set()


@pytest.mark.parametrize(
    ("name", "last_day", "is_accepted"),
    [
        ("app:data/events", "2999-01-01", True),
        ("example.org", "2999-01-01", True),
        ("app:shop/events", "2999-01-01", False),
        ("*", "2001-01-01", False),
    ],
)
def test_an_unexpired_exception_may_use_any_name_of_the_object(name, last_day, is_accepted):
    suite = b.document(
        "Suite", "gate", exceptions=[{"object": name, "rule": RULE.value, "reason": "agreed", "lastDay": last_day}]
    )
    case = gxsim.load([b.node("a"), b.resource("Broker", "data/events", "example.org/v1", spec={"replicas": 3}), suite])
    accepted = find_accepted_gaps(case, build_unscheduled_state(case))
    assert bool(accepted.select([Gap((EVENTS,), RULE)], accepted=True)) == is_accepted


def test_a_release_may_be_named_by_the_namespace_of_its_pods():
    suite = b.document(
        "Suite", "gate", exceptions=[{"object": "*", "rule": "unrendered", "reason": "agreed", "lastDay": "2999-01-01"}]
    )
    case = gxsim.load([b.node("a"), b.deployment("shop/web"), suite])
    release = Unrendered(
        kind="HelmRelease", namespace="flux", name="cache", file="apps.yaml", cause=UnrenderedCause.NOT_CACHED
    )
    for target, namespace in (("shop", "shop"), ("", "flux")):
        changed = replace(case, unrendered=(replace(release, target_namespace=target),))
        aliases = find_accepted_gaps(changed, build_unscheduled_state(changed)).aliases
        assert aliases[ObjectRef(*release.key)] == [f"app:{namespace}/cache", "app:cache", f"{namespace}/cache"]
