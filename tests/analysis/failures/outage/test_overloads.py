"""Overload as an impact of ``lose``, ``survive``, ``drain`` and ``run``, and the screen that stands in for a run."""

import math
import random
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, EvaluationMethod
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fit.utilisation.meter import get_meter
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.failures.lose.report.screen import lose_answer
from gxsim.loader.case import Case
from gxsim.simulation.reasons import ReasonCode
from tests.support import sampling
from tests.support.builders import Object, anti_affinity, document, live, resource, write_yaml
from tests.support.cases.load import NODES, cpu_hpa, load_cluster, web, write_cluster

ONE_PER_NODE = {"affinity": anti_affinity("web")}
QUEUE = {"type": "External", "external": {"metric": {"name": "queue"}, "target": {"type": "Value", "value": "5"}}}
QUOTA = live(resource("ResourceQuota", "shop/cpu", spec={"hard": {"requests.cpu": "4"}}))
BACKEND = {"service": {"name": "web", "port": {"number": 80}}}
RULE = {"host": "shop.example.com", "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": BACKEND}]}}
INGRESS = live(resource("Ingress", "shop/web", spec={"rules": [RULE]}) | {"apiVersion": "networking.k8s.io/v1"})


def overloads(result: object) -> list[Impact]:
    return [impact for impact in result.impacts if impact.effect is Effect.OVERLOADED]


def blockers(impact: Impact) -> list[ReasonCode]:
    return [blocker.code for blocker in impact.payload.overload.blockers]


def lose_zone(case: Case, **options: object) -> object:
    return gxsim.lose(case, "zone/a", advise=False, **options)


def test_survivors_are_overloaded_until_the_replacements_are_ready(tmp_path: Path) -> None:
    result = lose_zone(load_cluster(tmp_path, *web(900), cpu_hpa(6), INGRESS))
    host, workload = overloads(result)
    assert (result.verdict, host.object.name, workload.name) == (Verdict.DEGRADED, "shop.example.com", "shop/web")
    assert workload.downtime_s == pytest.approx(max(result.pods.columns["serving_s"]) - result.lost_s, abs=5)
    assert workload.payload.overload.saturation == pytest.approx(1.35)
    assert blockers(workload) == [ReasonCode.HPA_AT_MAXIMUM]
    assert lose_answer(result, with_fixes=False).headline == "Losing zone a overloads shop.example.com for ~6m."


@pytest.mark.slow_variations
@pytest.mark.parametrize("objects", [web(600), web(None), web(900, limit=None)])
def test_survivors_with_spare_cpu_or_without_usage_are_fine(tmp_path: Path, objects: list[Object]) -> None:
    result = lose_zone(load_cluster(tmp_path, *objects))
    assert (result.verdict, overloads(result)) == (Verdict.OK, [])


@pytest.mark.parametrize(
    ("objects", "blocker"),
    [
        (web(900, pod_spec=ONE_PER_NODE), ReasonCode.UNSCHEDULABLE),
        ([*web(900), QUOTA], ReasonCode.QUOTA_EXCEEDED),
    ],
)
def test_a_permanent_overload_names_what_stops_the_recovery(tmp_path: Path, objects: list, blocker: ReasonCode) -> None:
    [impact] = overloads(lose_zone(load_cluster(tmp_path, *objects)))
    assert (impact.downtime_s, blockers(impact)) == (math.inf, [blocker])


@pytest.mark.parametrize(("duration_s", "verdict"), [(5, Verdict.OK), (200, Verdict.DEGRADED)])
def test_a_few_seconds_of_overload_are_no_error(tmp_path: Path, duration_s: int, verdict: Verdict) -> None:
    result = lose_zone(load_cluster(tmp_path, *web(900)), duration_s=duration_s)
    assert [impact.verdict for impact in overloads(result)] == [verdict]


def test_an_hpa_on_another_metric_makes_the_overload_unknown(tmp_path: Path) -> None:
    result = lose_zone(load_cluster(tmp_path, *web(900), cpu_hpa(20, 90, QUEUE)))
    assert (result.verdict, blockers(*overloads(result))) == (Verdict.UNKNOWN, [ReasonCode.HPA_METRIC_UNKNOWN])


def test_displaced_pods_starve_a_neighbour_with_a_small_request(tmp_path: Path) -> None:
    small = web(1500, on=["b1"], request="100m", limit=None, key="shop/small")
    case = load_cluster(tmp_path, *web(1500, on=["a1", "b1"], limit=None), *small, nodes=["a1", "b1"])
    [impact] = overloads(lose_zone(case))
    assert (impact.name, impact.is_permanent, blockers(impact)) == ("shop/small", True, [ReasonCode.NO_IDLE_CPU])


@pytest.mark.slow
@pytest.mark.parametrize(("percent", "expected"), [(50, []), (90, ["2023-11-14 23:13 UTC"])])
def test_a_failure_is_judged_at_the_busy_time_with_the_replicas_of_that_time(
    tmp_path: Path, percent: int, expected: list[str]
) -> None:
    rows = [f"{1_700_000_000 + 3600 * hour},shop,web,{cpu}m,1Mi" for hour, cpu in enumerate((400, 1800, 400))]
    usage = "\n".join(["time,namespace,workload,cpu,memory", *rows])
    case = load_cluster(tmp_path, *web(None, on=["a1", "b1", "c1"]), cpu_hpa(20, percent), usage=usage)
    shortages = [impact.payload.overload.shortage for impact in overloads(lose_zone(case))]
    assert [shortage.details["time"] for shortage in shortages] == expected


def test_an_overload_that_a_changed_load_causes_counts_without_the_failure(tmp_path: Path) -> None:
    case = apply_changes(load_cluster(tmp_path, *web(600, on=["b1", "c1"])), {"load": "2x"})
    result = lose_zone(case)
    assert (result.verdict, blockers(*overloads(result))) == (Verdict.DEGRADED, [ReasonCode.NO_HPA])


def test_a_pod_that_is_at_its_limit_anyway_is_not_blamed_on_the_failure(tmp_path: Path) -> None:
    result = lose_zone(load_cluster(tmp_path, *web(1010, on=["b1"])))
    assert (result.verdict, [impact.is_preexisting for impact in overloads(result)]) == (Verdict.OK, [True])


@pytest.mark.slow
@pytest.mark.parametrize(("pod_spec", "is_error"), [(ONE_PER_NODE, True), ({}, False)])
def test_a_drain_overloads_only_while_the_evicted_pod_is_missing(
    tmp_path: Path, pod_spec: Object, is_error: bool
) -> None:
    plan = gxsim.drain(load_cluster(tmp_path, *web(900, pod_spec=pod_spec)), "a1", advise=False)
    assert plan.verdict.is_error == any(impact.is_permanent for impact in overloads(plan)) == is_error


@pytest.mark.slow
@pytest.mark.parametrize(("max_replicas", "replicas", "is_error"), [(8, 8, True), (30, 18, False)])
def test_a_burst_overloads_until_the_hpa_has_caught_up(
    tmp_path: Path, max_replicas: int, replicas: int, is_error: bool
) -> None:
    users = {"name": "users", "latitude": 0, "longitude": 0, "rate": 1, "source": "test"}
    model = document(
        "Model",
        populations=[users | {"bursts": [{"at": "1m", "duration": "10m", "factor": 3}]}],
        paths=[{"name": "page", "steps": ["shop/web"], "share": 1, "source": "test"}],
        stations=[{"step": "shop/web", "serviceTime": "1ms", "servers": 8, "source": "test"}],
    )
    day = write_yaml(tmp_path / "day.yaml", [model, document("Scenario", "day", horizon="20m")])
    result = gxsim.run([write_cluster(tmp_path, *web(600), cpu_hpa(max_replicas)), day])
    assert max(result.tables["scalings"].columns["replicas"]) in range(replicas - 1, replicas + 1)
    [impact] = overloads(result)
    assert impact.verdict.is_error == is_error
    assert impact.downtime_s == pytest.approx(600, abs=5) if is_error else impact.downtime_s < 60


@pytest.mark.slow
@pytest.mark.parametrize(("used", "verdict"), [(900, Verdict.AT_RISK), (700, Verdict.WARNING), (600, Verdict.OK)])
def test_survive_weighs_the_overloads_of_nodes_and_zones(tmp_path: Path, used: int, verdict: Verdict) -> None:
    assert gxsim.survive(load_cluster(tmp_path, *web(used)), sizes=1, zones=True, score=False).verdict is verdict


@pytest.mark.slow
def test_survive_calls_no_unsimulated_overload_safe(tmp_path: Path) -> None:
    nodes = [f"a{number:02}" for number in range(70)]
    case = load_cluster(tmp_path, *web(900, on=nodes[-3:]), nodes=nodes)
    result = gxsim.survive(case, sizes=1, score=False)
    assert [damage.label for damage in result.overloading()] == nodes[-3:]
    assert result.count(ONE_NODE, EvaluationMethod.SCREENED) == 67
    limited = gxsim.survive(case, sizes=1, score=False, most=1)
    assert (len(limited.overloading()), limited.count(ONE_NODE, EvaluationMethod.INCONCLUSIVE)) == (1, 2)


def random_case(folder: Path, rng: random.Random) -> Case:
    objects = []
    for number in range(rng.randint(2, 4)):
        request = rng.choice((100, 300, 600))
        objects += web(
            round(request * rng.uniform(0.3, 2.0)),
            on=rng.sample(NODES, rng.randint(1, 4)),
            request=f"{request}m",
            limit=rng.choice((None, None, f"{2 * request}m")),
            kind=rng.choice(("Deployment", "Deployment", "StatefulSet")),
            key=f"shop/app{number}",
        )
    return load_cluster(folder, *objects, cpu=rng.choice(("2400m", "4")))


@pytest.mark.slow
def test_the_screen_clears_no_failure_that_overloads(tmp_path: Path) -> None:
    outcomes = set()
    for seed in range(sampling.examples(24)):
        case = random_case(tmp_path, random.Random(seed))
        sweep = FailureSweep(SimulationStart(case))
        for failure in (*sweep.node_sets(1), *sweep.node_sets(2)[::4]):
            found = find_overloads(sweep.simulate(failure).timeline, get_meter(sweep.start), sweep.begin_s)
            outcomes.add((sweep.screen.may_overload(failure.nodes), any(not o.is_preexisting for o in found)))
    assert outcomes == {(False, False), (True, False), (True, True)}


def test_the_screen_sees_an_overload_on_one_of_the_remaining_nodes(tmp_path: Path) -> None:
    neighbour = web(3000, on=["b1"], request="3", limit=None, key="shop/neighbour")
    case = load_cluster(tmp_path, *web(900, on=["a1", "b1"], limit=None), *neighbour, nodes=["a1", "b1", "c1"])
    sweep = FailureSweep(SimulationStart(case), duration_s=600)
    failure = sweep.node_sets(1)[0]
    assert sweep.screen.may_overload(failure.nodes)
    assert overloads(sweep.evaluate(failure))
