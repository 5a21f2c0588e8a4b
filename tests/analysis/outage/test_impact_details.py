"""``Impact.details`` has the keys and the constructor argument of every release."""

import pickle
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.outage.effects import Count, Effect, Elapsed
from gxsim.analysis.outage.impact import Impact, object_ref
from tests.support import builders as b
from tests.support.cases.effects import EFFECT_CASES, NODES

WEB = object_ref("shop/web")


def cluster_of(effect):
    return [*NODES, *EFFECT_CASES[effect].objects]


def details_of(result, effect):
    return next(impact.details for impact in result.impacts if impact.effect is effect)


def test_details_are_accepted_by_name_and_by_position():
    by_name = Impact(WEB, Effect.PODS_MISSING, details={"pods": 2})
    by_position = Impact(WEB, Effect.PODS_MISSING, "", {"pods": 2})
    for impact in (by_name, by_position, replace(by_name, reason="full"), pickle.loads(pickle.dumps(by_name))):
        assert impact.details == {"pods": 2}
    assert replace(by_name, details={"pods": 3}).details == {"pods": 3}


@pytest.mark.parametrize(
    ("effect", "payload", "key"),
    [
        (Effect.EVICTED, Count(7), "pods"),
        (Effect.RESTARTS, Count(7), "count"),
        (Effect.FAULT_NOT_RUN, Elapsed(7), "horizon_s"),
        (Effect.PROJECTION_LAGS, Elapsed(7), "lag_s"),
        (Effect.ROLLOUT_STALLS, Elapsed(7), "stalled_s"),
        (Effect.SLOW_WRITES, Elapsed(7), "write_s"),
    ],
)
def test_a_renamed_value_has_both_keys(effect, payload, key):
    assert Impact(WEB, effect, payload=payload).details == {"is_certain": True, key: 7, **payload._asdict()}


def test_an_outage_in_a_drain_has_the_row_of_its_service():
    plan = gxsim.drain(cluster_of(Effect.DOWN), "a", advise=False)
    row = next(plan.away.rows())
    assert row.items() <= details_of(plan, Effect.DOWN).items()


def test_missing_pods_name_their_workload():
    loss = gxsim.lose(cluster_of(Effect.PODS_MISSING), "a", advise=False)
    details = details_of(loss, Effect.PODS_MISSING)
    assert (details["workload"], details["pods"]) == (EFFECT_CASES[Effect.PODS_MISSING].subject, 1)


def test_a_degraded_service_in_a_scenario_has_its_row():
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "10s"}
    scenario = b.document("Scenario", "test", horizon="2m", faults=[fault])
    result = gxsim.simulate([*cluster_of(Effect.PODS_MISSING), scenario])
    row = next(result.tables["services"].rows())
    assert row.items() <= details_of(result, Effect.FEWER_ENDPOINTS).items()
