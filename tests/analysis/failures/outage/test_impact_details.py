"""``Impact.details`` holds the values behind an impact."""

import gxsim
from gxsim.analysis.failures.outage.effects import Count, Effect
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from tests.support import builders as b
from tests.support.cases.effects import EFFECT_CASES, NODES

WEB = object_ref("shop/web")


def cluster_of(effect):
    return [*NODES, *EFFECT_CASES[effect].objects]


def details_of(result, effect):
    return next(impact.details for impact in result.impacts if impact.effect is effect)


def test_the_payload_is_listed_by_its_field_names():
    assert Impact(WEB, Effect.RESTARTS, payload=Count(7)).details == {"is_certain": True, "times": 7}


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
