"""Which impacts ``lose`` reports one by one, and which it only sums up."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.commands.failures.lose.fixes import list_notable_impacts
from gxsim.model.base.object_ref import ObjectRef
from tests.support import builders as b

CACHE = ObjectRef("StatefulSet", "shop", "cache")


@pytest.fixture(scope="module")
def result():
    web = [*b.running(b.deployment("shop/web"), "a"), b.service("shop/web")]
    return gxsim.lose(b.snapshot(b.node("a", cpu="2"), b.node("b"), *web), "a", advise=False)


def test_an_outage_is_reported_once_by_its_service(result):
    assert [(impact.object.kind, impact.effect) for impact in list_notable_impacts(result)] == [
        ("Service", Effect.DOWN)
    ]


@pytest.mark.parametrize(
    ("impact", "is_notable"),
    [
        (Impact(CACHE, Effect.DATA_LOST), True),
        (Impact(CACHE, Effect.DATA_LOST, is_preexisting=True), False),
        (Impact(CACHE, Effect.STARTS_EMPTY), False),
        (Impact(CACHE, Effect.FAILS_OVER, downtime_s=10.0), False),
    ],
)
def test_what_was_there_before_or_passes_is_only_summed_up(result, impact, is_notable):
    assert list_notable_impacts(replace(result, impacts=(impact,))) == ([impact] if is_notable else [])
