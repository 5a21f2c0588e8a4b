"""One load factor for CPU, memory, stations, pools and the ledger, checked by arithmetic."""

import math
from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.load.load_basis import Unseen, UsageSource
from gxsim.analysis.capacity.load.load_result import N_MINUS_1, NOW
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.commands.report.render import render
from gxsim.kube.demand.workloads import build_demand
from gxsim.model.spec.rates import scale_population, write_rate
from gxsim.model.spec.users import Population, Trace
from gxsim.simulation.results.overloads import Bottleneck, Resource
from tests.support.answers import assert_fits_screen, screen
from tests.support.builders import container, document
from tests.support.cases.load import cpu_hpa, load_cluster, usage_csv, web

THREE = ("a1", "a2", "a3")


def first_limit(result, situation=NOW):
    limit = result.load.limits[situation]
    return limit.factor, str(limit.overloaded[0].workload), limit.overloaded[0].bottleneck


def shop(folder, *stations, objects=(), used=50, users=None):
    """Build three pods of shop/web and of shop/blog, which get 30 and 10 requests a second, and one of shop/db."""
    paths = [
        {"name": "buy", "steps": ["shop/web", "shop/db"], "share": 0.75},
        {"name": "read", "steps": ["shop/blog", "shop/db"], "share": 0.25},
    ]
    populations = [{"name": "users", "rate": 40, **(users or {})}]
    model = document("Model", "requests", populations=populations, paths=paths, stations=list(stations))
    workloads = [
        *web(used, on=THREE, request="100m"),
        *web(used and 10, on=THREE, request="100m", key="shop/blog"),
        *web(used and 10, on=["a1"], request="100m", key="shop/db"),
    ]
    return load_cluster(folder, *workloads, *objects, model, nodes=THREE)


WEB = {"step": "shop/web", "serviceTime": "100ms", "servers": 2}  # 20 requests a second for each pod
DB = {"step": "shop/db", "serviceTime": "100ms", "servers": 100}


@pytest.mark.slow
def test_a_station_comes_before_cpu(tmp_path):
    result = gxsim.headroom(shop(tmp_path, WEB))
    assert first_limit(result) == (2.0, "shop/web", Resource.WORKERS)
    assert first_limit(result, N_MINUS_1) == (1.33, "shop/web", Resource.WORKERS)
    assert set(result.load.basis.unknown_steps) == {"shop/db", "shop/blog"}
    assert render(result).table.rows[0][0].text == "concurrency limit of shop/web"
    assert_fits_screen(screen(result))


@pytest.mark.slow
def test_a_station_is_judged_at_the_daily_peak_even_without_usage(tmp_path):
    profile = [{"at": "00:00", "factor": 0.5}, {"at": "12:00", "factor": 2.5}]
    result = gxsim.headroom(shop(tmp_path, WEB, used=None, users={"profile": profile}))
    assert (first_limit(result), result.verdict) == ((0.8, "shop/web", Resource.WORKERS), Verdict.DEGRADED)
    assert (result.load.basis.source, result.load.basis.unseen[0]) == (UsageSource.NONE, Unseen.CPU)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("database", "expected"),
    [
        ({"pool": 2}, (4.0, "shop/web", Resource.CONNECTION_POOL)),  # 6 pods with 20 calls a second each
        ({"pool": 2, "maxConnections": 14}, (2.2, "shop/web", Resource.MAX_CONNECTIONS)),  # the fifth pod gets none
    ],
)
def test_pools_grow_with_their_hpa_until_the_database_rejects_them(tmp_path, database, expected):
    case = shop(tmp_path, DB | database, objects=[cpu_hpa(6, 80, min_replicas=3)])
    factor, *cause = first_limit(gxsim.headroom(case))
    assert (factor, *cause) == (pytest.approx(expected[0], rel=0.05), *expected[1:])


@pytest.mark.slow
def test_the_ledger_limits_its_writes():
    case = gxsim.load("gx")
    ledger = case.model.ledgers[0]
    slow = replace(ledger, rate=10.0, costs=replace(ledger.costs, project_s=0.08))
    result = gxsim.headroom(replace(case, model=replace(case.model, ledgers=(slow,))))
    assert first_limit(result) == (1.25, ledger.name, Resource.LEDGER)


def path_rates(case):
    total = sum(population.rate for population in case.model.populations)
    return {path.name: path.share * total for path in case.model.paths}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("load", "rates", "cpu"),
    [
        ("shop/web=3x", (90, 10), (3, 1, 2.5)),
        ("2x", (60, 20), (2, 2, 2)),
        (["shop/blog=3x", "shop/web=2x"], (60, 30), (2, 3, 2.25)),
    ],
)
def test_load_raises_the_requests_on_the_paths_through_its_scope(tmp_path, load, rates, cpu):
    case = apply_changes(shop(tmp_path, WEB), {"load": load})
    demand = build_demand(case.cluster, ())
    assert tuple(path_rates(case).values()) == pytest.approx(rates)
    assert [demand.factors[demand.rows[f"shop/{name}"]] for name in ("web", "blog", "db")] == pytest.approx(cpu)


@pytest.mark.slow
@pytest.mark.parametrize("station", [WEB, WEB | {"cpuTime": "5ms"}], ids=["CPU from usage", "CPU from the station"])
def test_an_hpa_counts_the_load_once(tmp_path, station):
    scenario = document("Scenario", "idle", horizon="10m")
    case = shop(tmp_path, station, objects=[cpu_hpa(30, 50, min_replicas=3), scenario])
    state = gxsim.run(apply_changes(case, {"load": "2x"})).state
    assert [owner.replicas for owner in state.owners if (owner.kind, owner.key) == ("Deployment", "shop/web")] == [6]


@pytest.mark.slow
def test_whatif_reports_a_station_that_the_load_saturates(tmp_path):
    case = shop(tmp_path, WEB)
    assert [gxsim.whatif(case, load=load).verdict for load in ("1.2x", "3x")] == [Verdict.OK, Verdict.DEGRADED]


def test_a_recorded_trace_gets_more_requests_in_the_same_time():
    population = Population(name="users", trace=Trace(times_s=(0.0, 2.0, 6.0)))
    assert scale_population(population, 2).trace.times_s == (0, 1, 2, 4, 6, 6)


@pytest.mark.slow
def test_load_raises_the_writes_to_the_ledger():
    cluster = gxsim.cluster("gx")
    before, after = (write_rate(side.case.model, side.case.model.ledgers[0]) for side in (cluster, cluster.load(2)))
    assert after == pytest.approx(2 * before) != 0


def busy(day):
    return math.sin(math.pi * day) ** 2


def memory_case(folder, mib, limit="1000Mi"):
    """Build three pods whose CPU peaks at 100m each noon."""
    limits = {"cpu": "1", "memory": limit} if limit else {"cpu": "1"}
    containers = [container(resources={"requests": {"cpu": "100m", "memory": "10Mi"}, "limits": limits})]
    series = {f"web_{pod}": lambda day: (100 * busy(day), mib(day)) for pod in range(3)}
    return load_cluster(folder, *web(None, on=THREE, containers=containers), usage=usage_csv(4, **series), nodes=THREE)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("mib", "expected"),
    [
        (lambda day: 200 + 400 * busy(day), (2.0, Resource.MEMORY_LIMIT)),
        (lambda day: 600, (10.0, Bottleneck.CPU_LIMIT)),
        (lambda day: 200 + 100 * day, (10.0, Bottleneck.CPU_LIMIT)),
        (lambda day: 600 - 400 * busy(day), (10.0, Bottleneck.CPU_LIMIT)),
    ],
    ids=["follows CPU", "constant", "leak", "peaks at night"],
)
def test_memory_grows_with_load_only_where_the_series_shows_it(tmp_path, mib, expected):
    result = gxsim.headroom(memory_case(tmp_path, mib))
    factor, _, bottleneck = first_limit(result)
    assert (factor, bottleneck) == (pytest.approx(expected[0], rel=0.03), expected[1])
    assert result.load.basis[:2] == (UsageSource.MEASURED, [Unseen.STATIONS, Unseen.POOLS])


@pytest.mark.slow
def test_whatif_runs_out_of_memory_where_headroom_says(tmp_path):
    case = memory_case(tmp_path, lambda day: 200 + 400 * busy(day))
    assert [gxsim.whatif(case, load=load).verdict.is_error for load in ("1.2x", "2.1x")] == [False, True]


@pytest.mark.slow
def test_no_load_is_carried_if_a_failure_exhausts_node_memory(tmp_path):
    node_mib = load_cluster(tmp_path).cluster.nodes[0].allocatable["memory"] / 2**20
    result = gxsim.headroom(memory_case(tmp_path, lambda day: 0.6 * node_mib, limit=None))
    assert first_limit(result)[2] is Bottleneck.CPU_LIMIT
    assert (first_limit(result, N_MINUS_1), result.verdict) == ((0, "shop/web", Resource.NODE_MEMORY), Verdict.AT_RISK)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["aaa", "zzz"])
def test_the_worse_scheduling_order_leads_whatever_the_names(tmp_path, name):
    """After a1 fails, a2 has capacity for only one of its two pods. shop/web has another one there."""
    nodes = ("a1", "a2")
    objects = [*web(10, on=nodes), *web(10, on=["a1"], key=f"shop/{name}")]
    limit = gxsim.headroom(load_cluster(tmp_path, *objects, nodes=nodes, cpu="2")).load.limits[N_MINUS_1]
    assert (limit.factor, limit.is_contested, str(limit.overloaded[0].workload)) == (0, True, f"shop/{name}")
