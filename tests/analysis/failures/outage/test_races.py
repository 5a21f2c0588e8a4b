"""Outcomes that depend on the order in which pods reach the scheduler."""

from functools import partial

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.order_search import MAX_RUNS, MIN_RUNS, OrderSearch
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.races import Outcome, race_objects
from gxsim.cli import app as cli
from tests.support import builders, node_pools


def app(name, cpu, nodes, **pod_spec):
    manifest = builders.deployment(f"shop/{name}", cpu=cpu, pod_spec=pod_spec)
    return [*builders.running(manifest, nodes), builders.service(f"shop/{name}")]


def write_cluster(folder, cpus, *objects):
    nodes = [builders.node(name, cpu=cpu) for name, cpu in cpus.items()]
    return builders.write_list(folder / "cluster.json", builders.snapshot(*nodes, *objects))


def ranges(races):
    return {(race["object"], race["outcome"]): (race["min"], race["max"]) for race in races.rows()}


@pytest.fixture
def bystander(tmp_path):
    """Node a goes away. If batch reaches the scheduler first, it takes node b, and api preempts search on node c.

    A PDB on batch steers the preemption there.
    """
    objects = [
        *app("api", "2", ["a", "d"], priority=1000),
        *app("batch", "2", ["a", "d"]),
        *app("search", "2", ["c"]),
        builders.pdb("shop/batch", maxUnavailable=1),
    ]
    return write_cluster(tmp_path, {"a": "4", "b": "2", "c": "2", "d": "4"}, *objects)


@pytest.fixture
def replicated(tmp_path):
    """Like ``bystander``, but with two pods for each one, so that no Service depends on one node."""
    objects = [
        *app("api", "2", ["a", "a", "d", "d"], priority=1000),
        *app("batch", "2", ["a", "a", "d", "d"]),
        *app("search", "2", ["c", "e"]),
        builders.pdb("shop/batch", maxUnavailable=2),
    ]
    return write_cluster(tmp_path, {"a": "8", "b": "4", "c": "2", "d": "8", "e": "2"}, *objects)


@pytest.mark.slow
def test_drain_shows_the_order_that_preempts_a_service_and_its_share(bystander):
    plan = gxsim.drain(bystander, "a", timeout_s=60, advise=False)
    assert list(plan.away.columns["service"]) == ["shop/search"]
    assert ranges(plan.races) == {
        ("shop/search", Outcome.GOES_DOWN): (0, 1),
        ("shop/search", Outcome.STAYS_DOWN): (0, 1),
        ("shop/search", Outcome.PENDING): (0, 1),
        ("shop/batch", Outcome.PENDING): (0, 1),
    }
    assert (plan.verdict, plan.seed) == (Verdict.PERMANENT_OUTAGE, 1)
    (share,) = (impact.order_share for impact in plan.impacts if impact.is_down)
    assert 0 < share.affected < share.orders == MAX_RUNS
    text = " ".join(str(plan).split())
    assert f"can take down shop/search until uncordon (in {share.affected} of 32 scheduling orders)" in text


@pytest.mark.slow
def test_more_runs_cover_both_orders(bystander):
    plan = gxsim.drain(bystander, "a", timeout_s=60, advise=False, runs=8, with_range=False)
    [search] = plan.away.rows()
    assert search["service"] == "shop/search"
    assert 0 < search["runs_away"] < 8


@pytest.mark.slow
def test_lose_reports_the_race_and_the_workloads_that_compete(bystander):
    result = gxsim.lose(bystander, "a", advise=False)
    assert race_objects(result.races, Outcome.GOES_DOWN) == ["shop/search"]
    assert result.contending == ("shop/batch", "shop/search")
    assert (result.verdict, [outage.name for outage in result.outages]) == (Verdict.PERMANENT_OUTAGE, ["shop/search"])
    assert list(result.pending.columns["workload"]) == ["shop/search"]


@pytest.mark.slow
def test_the_worst_order_is_that_of_the_namespace_that_is_asked_about(bystander, tmp_path):
    idle = builders.write_list(tmp_path / "idle.json", [builders.deployment("team/idle", replicas=0)])
    lose = partial(gxsim.lose, [bystander, idle], "a", advise=False)
    lucky = next(seed for seed in range(9) if lose(seed=seed, namespace="shop").case.pod_order)
    result = lose(seed=lucky, namespace="team")
    assert (result.case.pod_order, len(result.races)) == (0, 0)


@pytest.mark.slow
def test_whatif_reports_the_race_of_a_removed_node(bystander):
    result = gxsim.whatif(bystander, remove_node="a")
    assert race_objects(result.races, Outcome.GOES_DOWN) == ["shop/search"]
    assert list(result.difference.down_services.columns["service"]) == ["shop/search"]
    assert result.fails_on()
    assert result.after.case.pod_order == 0  # later failures are compared with those before the change
    assert "can take down shop/search permanently (" in " ".join(str(result).split())


@pytest.mark.slow
def test_survive_is_not_safe_where_lose_is_at_risk(replicated, tmp_path):
    scenario = builders.write_json(tmp_path / "seed.json", builders.document("Scenario", seed=2))
    result = gxsim.survive([replicated, scenario], sizes=1, score=False)
    assert {damage.label for damage in result.unsafe()} == {"a", "d"}
    assert all(impact.order_share for damage in result.unsafe() for impact in damage.down)
    assert result.resilient_services == ["shop/api", "shop/batch"]
    assert result.verdict is Verdict.AT_RISK
    assert gxsim.survive([replicated, scenario], sizes=1, score=False, max_downtime="1h").assessment.fails


@pytest.mark.slow
def test_an_upgrade_is_not_safe_by_a_lucky_order(replicated):
    plan = gxsim.upgrade(replicated, seed=4, advise=False)
    assert list(plan.services.columns["service"]) == ["shop/search"]
    assert race_objects(plan.races, Outcome.GOES_DOWN) == ["shop/search"]
    assert (plan.verdict, plan.seed) == (Verdict.OUTAGE, 4)


@pytest.mark.slow
def test_diff_reports_a_service_that_the_rollout_preempts_in_some_orders(tmp_path):
    def write_side(name, replicas):
        api = builders.deployment("shop/api", cpu="2", replicas=replicas, pod_spec={"priority": 1000})
        batch = builders.deployment("shop/batch", cpu="2", replicas=replicas)
        return [cluster, builders.write_list(tmp_path / name, [api, batch])]

    objects = [*app("api", "2", ["d"], priority=1000), *app("batch", "2", ["d"]), *app("search", "2", ["c"])]
    pdb = builders.pdb("shop/batch", maxUnavailable=1)
    cluster = write_cluster(tmp_path, {"b": "2", "c": "2", "d": "4"}, *objects, pdb)
    findings = gxsim.diff(write_side("old.json", 1), write_side("new.json", 2)).all_findings
    outages = [(finding.object, finding.effect) for finding in findings if finding.rule == "no-endpoint"]
    assert outages == [("shop/search", Verdict.PERMANENT_OUTAGE)]  # the worst order decides, as in whatif


@pytest.mark.slow
def test_run_reports_the_race_of_a_fixed_fault(bystander, tmp_path):
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1m"}
    scenario = builders.write_json(tmp_path / "run.json", builders.document("Scenario", horizon="20m", faults=[fault]))
    result = gxsim.run([bystander, scenario], advise=False)
    assert race_objects(result.tables["races"], Outcome.GOES_DOWN) == ["shop/search"]


@pytest.mark.slow
def test_a_race_is_found_although_every_pod_fits_in_the_first_run(tmp_path):
    """If small comes first, it takes the only node that large fits on."""
    objects = [*app("large", "3", ["a"]), *app("small", "1", ["a"])]
    path = write_cluster(tmp_path, {"a": "4", "b": "3", "c": "1"}, *objects)
    lucky = next(seed for seed in range(9) if not len(gxsim.drain(path, "a", seed=seed, with_range=False).pending))
    plan = gxsim.drain(path, "a", advise=False, seed=lucky)
    assert list(plan.pending.columns["workload"]) == ["shop/large"]
    assert ranges(plan.races) == {("shop/large", Outcome.STAYS_DOWN): (0, 1), ("shop/large", Outcome.PENDING): (0, 1)}


@pytest.mark.slow
@pytest.mark.parametrize(("spare_cpu", "exit_code"), [("1", 1), ("3", 0)])
def test_a_drain_that_is_blocked_in_some_order_exits_with_1(tmp_path, spare_cpu, exit_code):
    """If small takes node b, the first pod of large stays Pending, and its PDB keeps the second on node a."""
    objects = [*app("large", "3", ["a", "a"]), *app("small", "1", ["a"]), builders.pdb("shop/large", maxUnavailable=1)]
    path = write_cluster(tmp_path, {"a": "8", "b": "3", "c": spare_cpu}, *objects)
    lucky = next(seed for seed in range(1, 9) if gxsim.drain(path, "a", seed=seed, with_range=False).done)
    result = CliRunner().invoke(cli, ["drain", "a", "-f", str(path), "--seed", str(lucky), "--no-advise"])
    assert (result.exit_code, "blocked by a PDB (shop/large) in" in result.stdout) == (exit_code, bool(exit_code))


@pytest.mark.slow
def test_an_upgrade_that_is_blocked_at_varying_nodes_is_blocked_in_every_order(tmp_path):
    objects = [*app("db", "1", ["a"]), *app("web", "1", ["a", "b"]), builders.pdb("shop/db", minAvailable=1)]
    plan = gxsim.upgrade(write_cluster(tmp_path, {"a": "8", "b": "4", "c": "4"}, *objects), advise=False)
    assert plan.is_blocked
    assert {impact.order_share for impact in plan.impacts if impact.verdict is Verdict.BLOCKED} == {None}


@pytest.fixture
def recorded(monkeypatch):
    """The searches to which an order was reported, once for each order."""
    searches, record = [], OrderSearch.record

    def spy(search, outcome, *, is_tight):
        searches.append(search)
        record(search, outcome, is_tight=is_tight)

    monkeypatch.setattr(OrderSearch, "record", spy)
    return searches


@pytest.mark.parametrize(
    ("every_order", "runs"), [(False, MIN_RUNS), pytest.param(True, MAX_RUNS, marks=pytest.mark.slow)]
)
def test_a_blocked_upgrade_stops_after_a_few_orders_that_agree(tmp_path, recorded, every_order, runs):
    objects = [*app("db", "1", ["a"]), *app("web", "2", ["a"]), *app("cart", "1", ["a"])]
    path = write_cluster(tmp_path, {"a": "8", "b": "3"}, *objects, builders.pdb("shop/db", minAvailable=1))
    assert gxsim.upgrade(path, advise=False, every_order=every_order).is_blocked
    assert len(recorded) == runs


@pytest.mark.parametrize(("cpu", "runs"), [("5", MIN_RUNS), pytest.param("2", MAX_RUNS, marks=pytest.mark.slow)])
def test_few_orders_suffice_only_while_each_leaves_room_to_spare(tmp_path, recorded, cpu, runs):
    """No proof covers a pod with a hard spread constraint."""
    spread = {"maxSkew": 9, "topologyKey": "kubernetes.io/hostname", "whenUnsatisfiable": "DoNotSchedule"}
    objects = [*app("cart", "1", ["a"], topologySpreadConstraints=[spread]), *app("web", "1", ["a"])]
    result = gxsim.lose(write_cluster(tmp_path, {"a": "4", "b": cpu}, *objects), "a", advise=False)
    assert (len(recorded), len(result.races)) == (runs, 0)


def test_a_pod_that_fits_nowhere_on_its_own_is_no_race(tmp_path, recorded):
    objects = [*app("large", "6", ["a"]), *app("small", "1", ["a"])]
    result = gxsim.lose(write_cluster(tmp_path, {"a": "8", "b": "4"}, *objects), "a", advise=False)
    assert (list(result.pending.columns["workload"]), recorded) == (["shop/large"], [])


def test_ample_capacity_needs_no_further_runs(tmp_path, monkeypatch):
    monkeypatch.delattr("gxsim.analysis.failures.outage.races._list_outcomes")
    objects = [*app("cart", "1", ["a"]), *app("web", "1", ["a"])]
    result = gxsim.lose(write_cluster(tmp_path, {"a": "4", "b": "4"}, *objects), "a", advise=False)
    assert len(result.races) == len(result.pending) == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("duration_s", "limit_cpu", "pod_spec", "is_repeated"),
    [
        (None, 40, {}, False),
        (3600, 40, {}, False),
        (3600, 40, {"priority": 1000, "preemptionPolicy": "Never"}, False),
        (3600, 40, {"priority": 1000}, True),
        (3600, 16, {}, True),
        (420, 40, {}, True),
    ],
)
@pytest.mark.usefixtures("few_scheduling_orders")
def test_pools_spare_further_runs_only_if_no_pod_can_lose_a_race(
    tmp_path, recorded, duration_s, limit_cpu, pod_spec, is_repeated
):
    objects = [*node_pools.app("api", "a", pod_spec=pod_spec), *node_pools.app("web", "b"), *node_pools.app("db", "c")]
    objects += [*map(node_pools.karpenter_node, "abc"), node_pools.node_pool(limits={"cpu": limit_cpu})]
    path = builders.write_list(tmp_path / "cluster.json", builders.snapshot(*objects))
    gxsim.lose(path, ["node/a", "node/b"], duration_s=duration_s, advise=False)
    assert bool(recorded) == is_repeated


@pytest.mark.slow
def test_a_pod_that_is_evicted_earlier_gets_the_capacity_in_every_order(tmp_path):
    unreachable = {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute"}
    objects = [
        *app("cart", "1", ["a"], tolerations=[unreachable | {"tolerationSeconds": 10}]),
        *app("web", "1", ["a"], tolerations=[unreachable | {"tolerationSeconds": 300}]),
    ]
    result = gxsim.lose(write_cluster(tmp_path, {"a": "4", "b": "1"}, *objects), "a", advise=False)
    assert len(result.races) == 0
    assert list(result.pending.rows()) == [{"workload": "shop/web", "pods": 1}]


@pytest.mark.slow
def test_preemptions_in_one_burst_see_the_same_pdb_status(tmp_path):
    """Both new pods preempt web, although its PDB allows one disruption. A current status would spare one."""
    objects = [*app("web", "1", ["a", "b"], priority=-5), *app("cart", "1", ["c"]), *app("api", "1", ["d"], priority=9)]
    path = write_cluster(tmp_path, dict.fromkeys("abcd", "1"), *objects, builders.pdb("shop/web", maxUnavailable=1))
    result = gxsim.whatif(path, scale="shop/api=3")
    assert {"workload": "Deployment shop/web", "pods": 2} in list(result.difference.tables["preempted"].rows())
    assert race_objects(result.races, Outcome.GOES_DOWN) == ["shop/cart"]


@pytest.mark.parametrize(("pod_order", "instants"), [(0, 1), (1, 2), (2, 1)])
def test_every_second_order_evicts_the_pods_of_a_failed_node_one_by_one(tmp_path, pod_order, instants):
    path = write_cluster(tmp_path, {"a": "4", "b": "8"}, *app("cart", "1", ["a"]), *app("web", "1", ["a"]))
    result = gxsim.lose(gxsim.load(path).in_order(pod_order), "a", advise=False)
    assert len(set(result.pods.columns["evicted_s"])) == instants
