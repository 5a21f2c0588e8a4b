"""The largest load factors of ``headroom``: closed forms, and simulations just below and above them."""

import math
import random
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import node_failures, zone_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_headroom import confirm_load_limits
from gxsim.analysis.capacity.load.load_limits import find_lasting_overload
from gxsim.analysis.capacity.load.load_result import FACTORS, N_MINUS_1, NOW, ZONE_DOWN
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.over_time import find_overloads
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.model.base.notes import GapReason
from gxsim.simulation.results.overloads import Bottleneck
from tests.support import node_pools, sampling
from tests.support.answers import next_words, screen
from tests.support.builders import hpa, live, resource, snapshot, write_list
from tests.support.cases.load import NODES, cpu_hpa, load_cluster, web
from tests.support.paths import ROOT

QUEUE = {"type": "External", "external": {"metric": {"name": "queue"}, "target": {"type": "Value", "value": "9"}}}
EVICTABLE = {"tolerations": node_pools.DEFAULT_TOLERATIONS}


def summarise(result):
    limits = result.load.limits
    return {
        name: (limit.factor, limit.sustained.factor, limit.overloaded[0].bottleneck) for name, limit in limits.items()
    }


@pytest.mark.slow
def test_fixed_replicas_are_limited_by_their_cpu_limit(tmp_path):
    result = gxsim.headroom(load_cluster(tmp_path, *web(400, pod_spec=EVICTABLE)))
    assert summarise(result) == {  # 6, 5 and 4 CPUs for a demand of 2.4
        NOW: (2.5, 2.5, Bottleneck.CPU_LIMIT),
        N_MINUS_1: (2.05, 2.5, Bottleneck.SURVIVORS),
        ZONE_DOWN: (1.65, 2.5, Bottleneck.SURVIVORS),
    }
    assert result.verdict is Verdict.OK
    assert [row["workload"] for row in result.tables["load"].rows()] == ["shop/web"] * 3


@pytest.mark.slow
def test_a_factor_that_the_simulation_contradicts_is_lowered(tmp_path):
    case = load_cluster(tmp_path, *web(400, pod_spec=EVICTABLE))
    load, placed = gxsim.headroom(case).load, gxsim.place(case)
    hopeful = replace(load, limits={N_MINUS_1: replace(load.limits[N_MINUS_1], factor=2.4)})
    limit = confirm_load_limits(placed, hopeful).limits[N_MINUS_1]
    assert (limit.factor, limit.sustained.factor) == (2.05, 2.5)
    unconfirmed = confirm_load_limits(placed, hopeful, WorkBudget(0))
    assert (unconfirmed.limits[N_MINUS_1].factor, len(unconfirmed.notes)) == (2.4, len(load.notes) + 1)


@pytest.mark.slow
def test_a_factor_beyond_the_budget_is_unknown(tmp_path, monkeypatch):
    monkeypatch.setattr("gxsim.analysis.capacity.load.load_headroom.WorkBudget", lambda: WorkBudget(0))
    result = gxsim.headroom(load_cluster(tmp_path, *web(400, pod_spec=EVICTABLE)))
    assert result.verdict is Verdict.UNKNOWN
    assert [gap.reason.value for gap in result.beginning.gaps] == ["unconfirmed-load"]
    assert "--load 2.05x" in screen(result)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("max_replicas", "quota", "expected"),
    [(12, None, (4.0, Bottleneck.MAX_REPLICAS)), (99, None, (8.0, Bottleneck.NODES)), (99, 9, (3.0, Bottleneck.QUOTA))],
)
def test_hpa_adds_pods_until_something_stops_it(tmp_path, max_replicas, quota, expected):
    quotas = [live(resource("ResourceQuota", "shop/q", spec={"hard": {"pods": str(quota)}}))] if quota else []
    factor, _, bottleneck = summarise(
        gxsim.headroom(load_cluster(tmp_path, *web(500), cpu_hpa(max_replicas), *quotas))
    )[NOW]
    assert (factor, bottleneck) == expected


@pytest.mark.slow
def test_node_pool_grows_to_its_limit(tmp_path):
    nodes = [node_pools.karpenter_node(name) for name in NODES[:2]]
    objects = [*nodes, node_pools.node_pool(limits={"cpu": "16"}), *web(500, on=NODES[:2]), cpu_hpa(99)]
    path = write_list(tmp_path / "in.json", snapshot(*objects))
    assert summarise(gxsim.headroom(path))[NOW] == (16.0, 16.0, Bottleneck.POOL_LIMIT)  # 4 pods on each of 4 nodes
    assert summarise(gxsim.headroom(path, autoscaling=False))[NOW] == (8.0, 8.0, Bottleneck.NODES)


@pytest.mark.slow
def test_pods_without_a_limit_use_idle_cpu(tmp_path):
    result = gxsim.headroom(load_cluster(tmp_path, *web(500, limit=None)))
    assert summarise(result)[NOW] == (8.0, 8.0, Bottleneck.BUSY_NODES)


@pytest.mark.slow
def test_lasting_overload_after_a_node_failure_is_at_risk(tmp_path):
    nodes = ("a1", "b1")
    result = gxsim.headroom(load_cluster(tmp_path, *web(600, on=nodes * 2), nodes=nodes, cpu="2"))
    assert result.load.limits[N_MINUS_1].sustained.factor == 0.83
    assert result.load.verdict is Verdict.AT_RISK


@pytest.mark.slow
def test_single_replica_that_no_longer_fits_limits_the_load(tmp_path):
    nodes = ("a1", "a2")
    wiki = web(10, on=["a1"], key="shop/wiki", pod_spec=EVICTABLE)  # scheduled after shop/web
    objects = [*web(600, on=nodes, limit=None, pod_spec=EVICTABLE), cpu_hpa(99, min_replicas=2), *wiki]
    limit = gxsim.headroom(load_cluster(tmp_path, *objects, nodes=nodes, cpu="8")).load.limits[N_MINUS_1]
    assert [(str(entry.workload), entry.bottleneck) for entry in limit.overloaded] == [("shop/wiki", Bottleneck.NODES)]


@pytest.mark.slow
def test_workloads_without_a_surviving_pod_are_named(tmp_path):
    objects = [*web(400), *web(10, on=["a1"], key="shop/cart"), *web(10, on=["b1", "b2"], key="shop/api")]
    result = gxsim.headroom(load_cluster(tmp_path, *objects))
    interrupted = {name: sorted(map(str, limit.interrupted)) for name, limit in result.load.limits.items()}
    assert interrupted == {NOW: [], N_MINUS_1: ["shop/cart"], ZONE_DOWN: ["shop/api", "shop/cart"]}
    assert next_words(result) == ["survive"]


@pytest.mark.slow
def test_load_leads_only_with_most_of_the_requests_measured(tmp_path):
    case = load_cluster(tmp_path, *web(400), *web(None, key="shop/other", request="2", limit=None))
    result, asked = gxsim.headroom(case), gxsim.headroom(case, usage=True)
    assert (result.load_coverage, result.load) == (pytest.approx(1 / 3), None)
    assert (asked.load.limits[NOW].factor, asked.is_about_load) == (2.5, False)
    assert gxsim.headroom(load_cluster(tmp_path, *web(None))).load is None
    assert gxsim.headroom(load_cluster(tmp_path, *web(400)), workload="shop/web").load is None


@pytest.mark.slow
def test_namespace_raises_only_its_own_load(tmp_path):
    case = load_cluster(tmp_path, *web(250), *web(900, key="blog/web"))
    assert gxsim.headroom(case, namespace="shop").load.limits[NOW].factor == 4.0
    assert gxsim.headroom(case).load.limits[NOW].factor == 1.11


@pytest.mark.slow
def test_hpa_on_another_metric_is_unknown_only_if_it_sets_the_limit(tmp_path):
    objects = [*web(250), live(hpa("shop/web", metrics=[QUEUE]))]
    result = gxsim.headroom(load_cluster(tmp_path, *objects))
    assert (result.verdict, [gap.reason for gap in result.beginning.gaps]) == (Verdict.UNKNOWN, [GapReason.HPA_METRIC])
    assert not gxsim.headroom(load_cluster(tmp_path, *objects, *web(500, key="shop/api"))).beginning.gaps


def random_workloads(rng):
    """Build up to three workloads, with or without a CPU limit and an HPA, which may run out of nodes."""
    objects = []
    for key in ("shop/web", "shop/api", "shop/cart")[: rng.randint(1, 3)]:
        on = NODES if rng.random() < 0.5 else ("a1", "b1", "c1")
        limit = rng.choice(["1", "1500m", None])
        objects += web(rng.randint(150, 550), on=on, key=key, limit=limit, pod_spec=EVICTABLE)
        if rng.random() < 0.7:
            metrics = cpu_hpa(1, rng.choice([40, 50, 60]))["spec"]["metrics"]
            objects.append(live(hpa(key, len(on), rng.choice([8, 12, 40]), metrics=metrics)))
    return objects


def simulate_overloads(case, factor, situation):
    """Return the longest overload in seconds that any failure of *situation* causes at *factor*."""
    loaded = apply_changes(case, {"load": f"{factor:.3f}x"})
    sweep = FailureSweep(SimulationStart(loaded))
    state = sweep.start.settled
    failures = {NOW: [], N_MINUS_1: node_failures(state), ZONE_DOWN: zone_failures(state)}[situation]
    runs = [*map(sweep.simulate, failures)] or [sweep.baseline]
    overloads = (find_overloads(run.timeline, LoadMeter(loaded.model, sweep.start.state)) for run in runs)
    return max((overload.longest_s for found in overloads for overload in found), default=0.0)


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(sampling.examples(12)))
def test_simulations_confirm_the_factors(tmp_path, seed):
    case = load_cluster(tmp_path, *random_workloads(random.Random(seed)))
    for situation, limit in gxsim.headroom(case).load.limits.items():
        above, sustained_above = (FACTORS[FACTORS.index(bound.factor) + 1] for bound in (limit, limit.sustained))
        assert simulate_overloads(case, limit.factor * 0.99, situation) == 0, situation
        assert simulate_overloads(case, above * 1.01, situation) > 0, situation
        if limit.recovered:
            assert simulate_overloads(case, limit.recovered.factor * 0.99, situation) < math.inf, situation
            assert simulate_overloads(case, sustained_above * 1.01, situation) == math.inf, situation


@pytest.mark.slow
def test_a_stateful_set_that_a_run_leaves_down_is_not_merely_interrupted():
    limit = gxsim.headroom(ROOT / "docs" / "example-traces").load.limits[N_MINUS_1]
    assert list(map(str, limit.stranded)) == ["images/postgres"]
    assert limit.interrupted > limit.stranded


@pytest.mark.parametrize(("on", "is_outage"), [(["a1"], True), (["a1", "b1"], False)])
def test_a_workload_whose_pods_are_all_pending_is_down(tmp_path, on, is_outage):
    other = web(None, on=["b1"], request="2" if on[1:] else "4", limit=None, key="shop/other")
    case = load_cluster(tmp_path, *web(900, on=on, request="1500m", limit="1500m"), *other, nodes=["a1", "b1"])
    placed = gxsim.place(case)
    overload = find_lasting_overload(placed.state, case, node_failures(placed.state))
    assert [(entry.bottleneck, entry.cause.is_down) for entry in overload.workloads] == [(Bottleneck.NODES, is_outage)]
