"""Test which harm to users and data leads an answer."""

import math
from dataclasses import replace

import pytest

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, FailedRequests
from gxsim.analysis.failures.outage.impact import HOST, Impact, object_ref
from gxsim.analysis.failures.outage.user_harms import HarmKind, find_user_harms
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.model.spec.users import Population
from gxsim.report.failures.user_harms import describe_user_harms
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, PATH, SERVICE

MODEL = Model(
    populations=tuple(
        Population(name=name, latitude=0, longitude=0, rate=rate) for name, rate in (("east", 30), ("west", 10))
    ),
    paths=(Path(name="read", steps=("shop/web",), share=0.8), Path(name="buy", steps=("shop/pay",), share=0.2)),
)


def down(kind, name, downtime_s=math.inf):
    return Impact(object_ref(name, kind), Effect.DOWN, downtime_s=downtime_s, is_entry_point=kind == HOST)


def summarise(*impacts):
    return [(harm.kind, harm.share, harm.downtime_s) for harm in find_user_harms(impacts, MODEL)]


@pytest.mark.parametrize(
    "impact",
    [
        down(SERVICE, "shop/ca"),
        Impact(object_ref("shop/cache"), Effect.STARTS_EMPTY),
        replace(down(PATH, "read"), is_preexisting=True),
        replace(down(PATH, "read"), effect=Effect.AT_RISK),
        replace(down(CHANNEL, "main", 5), effect=Effect.STALLS, severity=Verdict.WARNING),
    ],
)
def test_only_what_users_certainly_notice_is_a_harm(impact):
    assert summarise(impact) == []


def test_lost_data_leads_and_requests_precede_the_ledger():
    harms = summarise(down(CHANNEL, "main"), down(ENTRY, "west"), Impact(object_ref("shop/db"), Effect.DATA_LOST))
    assert [kind for kind, _, _ in harms] == [HarmKind.DATA, HarmKind.LOCKOUT, HarmKind.LEDGER]


def test_a_total_outage_stands_for_the_populations_and_hosts_that_do_not_outlast_it():
    paths = down(PATH, "read", 300), down(PATH, "buy", 300)
    total = (HarmKind.REQUESTS, 1.0, 300)
    assert summarise(*paths, down(ENTRY, "west", 300), down(HOST, "shop/example.com", 300)) == [total]
    assert summarise(*paths, down(ENTRY, "west")) == [(HarmKind.LOCKOUT, 0.25, math.inf), total]


@pytest.mark.parametrize(
    ("buy_s", "share", "downtime_s"), [(400, 1.0, 100), (600, 0.2, 600), (math.inf, 0.2, math.inf)]
)
def test_the_share_and_downtime_with_the_most_failed_requests_count(buy_s, share, downtime_s):
    assert summarise(down(PATH, "read", 100), down(PATH, "buy", buy_s)) == [(HarmKind.REQUESTS, share, downtime_s)]


def test_simulated_requests_replace_the_downtime_of_paths():
    failed = FailedRequests(50, is_measured=True)
    simulated = Impact(object_ref("requests"), Effect.REQUESTS_FAIL, "", failed, downtime_s=90)
    assert summarise(down(PATH, "read", 60), simulated) == [(HarmKind.REQUESTS, 0.5, 90)]


def test_the_second_harm_is_worded_only_if_it_fits():
    harms = find_user_harms([down(CHANNEL, "main"), down(ENTRY, "west")], MODEL)
    assert describe_user_harms(harms) == "locks out users in west and stops ledger writes until repair"
    assert describe_user_harms(harms, max_length=40) == "locks out users in west until repair"
