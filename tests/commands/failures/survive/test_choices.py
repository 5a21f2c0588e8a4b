"""Which failures ``survive`` simulates within its budget. The runs are replaced by what the graph predicts."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import FailureKind
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import VERDICT_FACTOR, WorkBudget
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.commands.failures.survive import assess, damage_search
from gxsim.commands.failures.survive.assess import AssessOptions, list_domains
from gxsim.commands.failures.survive.damage_search import DamageSearch
from tests.support import builders as b
from tests.support.survivals import NODES, SIMULATED, served

RUN = 10  # the work of each run
OBJECTS = {
    # a takes down two Services of production, b one of a test environment, and c and d nothing.
    "fragile": [*served("shop/cart", "a"), *served("shop/db", "a"), *served("qa/preview", "b")],
    "redundant": served("shop/web", "abcd"),
}
STARTS = {}


@pytest.fixture
def create_sweep(monkeypatch):
    def predict(sweep, failure):
        return replace(sweep.predict(failure), method=SIMULATED)

    def create(cluster="fragile", unproven=""):
        if cluster not in STARTS:
            STARTS[cluster] = SimulationStart(gxsim.load(b.snapshot(*NODES, *OBJECTS[cluster])))
        monkeypatch.setattr(FailureSweep, "may_hide_harm", lambda _, failure: failure.name in set(unproven))
        return FailureSweep(STARTS[cluster])

    monkeypatch.setattr(FailureSweep, "_simulate_damage", predict)
    monkeypatch.setattr(FailureSweep, "estimate_work", lambda *_: RUN)
    monkeypatch.setattr(damage_search, "PRINTED_ROWS", 1)
    return create


def create_search(sweep, runs):
    return DamageSearch(sweep, WorkBudget(runs * RUN), Judge(Suite(), sweep.classifier).importance)


def simulated(sweep):
    return "".join(sorted(failure.name for failure in sweep.simulated if failure.kind is FailureKind.NODE))


@pytest.mark.parametrize(("runs", "exhaustive", "nodes"), [(8, 4, "abcd"), (7, 4, "a"), (8, 3, "a"), (0, 4, "a")])
def test_all_nodes_fail_if_that_takes_half_of_the_budget(create_sweep, monkeypatch, runs, exhaustive, nodes):
    monkeypatch.setattr(damage_search, "MAX_EXHAUSTIVE", exhaustive)
    sweep, seen = create_sweep(), []
    create_search(sweep, runs).simulate_worst_nodes(sweep.node_sets(1), lambda: seen.append(simulated(sweep)))
    assert (seen, simulated(sweep)) == (["a"], nodes)


@pytest.mark.parametrize(("is_brief", "first", "nodes"), [(False, 0, "ab"), (True, 0, "a"), (True, 1, "b")])
def test_outages_are_timed_whatever_the_budget(create_sweep, is_brief, first, nodes):
    sweep = create_sweep()
    create_search(sweep, 0).time_outages(sweep.node_sets(1)[first:], is_brief=is_brief)
    assert simulated(sweep) == nodes


@pytest.mark.parametrize(("runs", "nodes"), [(0, ""), (1, "cd")])
def test_unproven_failures_may_overdraw_the_budget(create_sweep, runs, nodes):
    sweep = create_sweep(unproven="cd")
    create_search(sweep, runs).simulate_unproven(sweep.node_sets(1))
    assert simulated(sweep) == nodes


@pytest.mark.parametrize(
    ("runs", "decides_verdict", "exhaustive", "nodes"),
    [
        (0, False, 4, ""),
        (0, True, 4, "d"),
        (1, False, 4, "a"),
        (4, False, 4, "abcd"),
        (4, False, 3, "ab"),
        (4 / VERDICT_FACTOR, True, 4, "abcd"),
    ],
)
def test_further_nodes_fail_while_the_budget_lasts(create_sweep, monkeypatch, runs, decides_verdict, exhaustive, nodes):
    monkeypatch.setattr(damage_search, "MAX_EXHAUSTIVE", exhaustive)
    sweep = create_sweep(unproven="d")
    create_search(sweep, runs).simulate_other_nodes(sweep.node_sets(1), decides_verdict=decides_verdict)
    assert simulated(sweep) == nodes


@pytest.mark.parametrize(
    ("runs", "are_printed", "pairs"), [(12, False, 6), (11, False, 0), (11, True, 5), (2, True, 1), (1, True, 0)]
)
def test_pairs_get_half_of_what_remains(create_sweep, runs, are_printed, pairs):
    sweep = create_sweep()
    create_search(sweep, runs).simulate_sets(sweep.node_sets(2), are_printed=are_printed)
    assert len(sweep.simulated) == pairs


@pytest.mark.parametrize(
    ("cluster", "options", "runs", "asked"),
    [
        ("fragile", {}, 100, {"1 node": 4}),
        ("fragile", {}, 0, {"1 node": 1}),
        ("fragile", {"has_estimates": True}, 0, {"1 node": 2}),
        ("fragile", {"most": 3}, 0, {"1 node": 3}),
        ("fragile", {"most": 1, "sizes": (1, 2)}, 100, {"1 node": 1, "2 nodes": 1}),
        ("fragile", {"sizes": (2,)}, 100, {"2 nodes": 6}),
        ("fragile", {"with_zones": True}, 0, {"1 node": 1, "zone": 2}),
        ("fragile", {"sizes": (1, 2)}, 100, {"1 node": 4, "2 nodes": 6}),
        ("fragile", {"sizes": (1, 2), "is_brief": True}, 100, {"1 node": 4, "2 nodes": 0}),
        ("fragile", {"sizes": (1, 2), "has_advice": True}, 100, {"1 node": 4, "2 nodes": 0}),
        ("fragile", {"sizes": (1, 2)}, 8, {"1 node": 4, "2 nodes": 0}),
        ("redundant", {"sizes": (1, 2)}, 8, {"1 node": 4, "2 nodes": 2}),
        ("redundant", {"sizes": (1, 2), "is_brief": True, "has_advice": True}, 100, {"1 node": 4, "2 nodes": 6}),
        ("redundant", {}, 0, {"1 node": 0}),
        ("redundant", {}, 1, {"1 node": 4}),
    ],
)
def test_the_stages_share_one_budget(create_sweep, monkeypatch, cluster, options, runs, asked):
    monkeypatch.setattr(assess, "SWEEP_WORK", runs * RUN)
    monkeypatch.setattr(DamageSearch, "estimate_downtimes", lambda *_: None)
    sweep = create_sweep(cluster)
    assert assess.assess(sweep.start.case, Suite(), AssessOptions(**options), sweep).survival.asked == asked


@pytest.mark.parametrize(
    ("cluster", "noticeable_runs", "events"),
    [
        ("fragile", 1, [("verdict", 0), ("singles", 4)]),
        ("fragile", 7, [("singles", 4)]),
        ("fragile", 6, [("singles", 4), ("verdict", 4)]),
        ("redundant", 1, [("singles", 4), ("verdict", 4)]),
        ("redundant", 7, [("singles", 4)]),
    ],
)
def test_the_verdict_is_announced_once_if_much_remains(create_sweep, monkeypatch, cluster, noticeable_runs, events):
    monkeypatch.setattr(assess, "NOTICEABLE_WORK", noticeable_runs * RUN)
    sweep, seen = create_sweep(cluster), []
    options = AssessOptions(
        sizes=(1, 2),
        after_singles=lambda so_far: seen.append(("singles", so_far.asked["1 node"])),
        on_verdict=lambda so_far: seen.append(("verdict", so_far.asked["1 node"])),
    )
    assess.assess(sweep.start.case, Suite(), options, sweep)
    assert seen == events


@pytest.mark.parametrize(
    ("zones", "regions", "label", "with_zones", "kinds", "warnings"),
    [
        ("xxy", "   ", "", True, ["zone"], []),
        ("xxy", "   ", "", False, [], ["no region failure is simulated: no node has"]),
        ("xxx", "   ", "", True, [], ["no zone failure is simulated: every node"]),
        ("xy ", "   ", "", True, ["zone"], ["1 node without the label topology.kubernetes.io/zone stays"]),
        ("xyz", "eeu", "", True, ["zone", "region"], []),
        ("xxx", "eeu", "", True, ["region"], []),
        ("xyz", "eee", b.REGION, True, ["zone"], ["no region failure is simulated: every node"]),
        ("xxy", "   ", b.ZONE, True, ["region"], []),
    ],
)
def test_areas_fail_only_if_there_are_several(zones, regions, label, with_zones, kinds, warnings):
    places = zip("abc", zones, regions, strict=True)
    nodes = [b.node(name, zone=zone.strip(), region=region.strip()) for name, zone, region in places]
    domains, given = list_domains(SimulationStart(gxsim.load(nodes)), label, with_zones=with_zones)
    assert list(domains) == kinds
    assert all(warning.startswith(start) for warning, start in zip(given, warnings, strict=True))


@pytest.mark.parametrize(
    ("objects", "why"),
    [
        ([], "it selects no pods"),
        ([b.deployment("shop/web", 1, cpu="9")], "its pods are Pending, blocked by CPU"),
    ],
)
def test_why_a_service_is_down_before_any_failure(objects, why):
    case = gxsim.load([*NODES, *objects, b.service("shop/web"), b.deployment("data/api"), b.service("data/api")])
    sweep = assess.create_sweep(case, Suite(), AssessOptions())
    result = assess._describe_baseline(sweep, Judge(Suite(), sweep.classifier), "")
    assert [(row.service, row.why) for row in result.failing_before.records()] == [("shop/web", why)]
    assert (result.services["data/api"], result.anyway, result.has_services) == (True, (), True)


def test_a_client_of_services_that_are_down_names_the_first():
    objects = [b.service(f"shop/{name}") for name in ("web", "db", "queue")]
    objects += [b.deployment("shop/web"), b.deployment("shop/db", cpu="9"), b.deployment("shop/queue", cpu="9")]
    needs = [{"from": "shop/Deployment/web", "to": f"shop/{name}", "source": "test"} for name in ("queue", "db")]
    sweep = assess.create_sweep(
        gxsim.load([*NODES, *objects, b.document("Model", needs=needs)]), Suite(), AssessOptions()
    )
    *direct, client = assess._describe_baseline(sweep, Judge(Suite(), sweep.classifier), "").failing_before.records()
    assert [row.service for row in direct] == ["shop/db", "shop/queue"]
    assert (client.service, client.why) == ("shop/web", "it depends on shop/db, which is down")


@pytest.mark.parametrize(
    ("options", "is_reused"),
    [({}, True), ({"horizon_s": 600.0}, False), ({"duration_s": 60.0}, False), ({"at_s": 30.0}, False)],
)
def test_the_score_reuses_only_runs_like_its_own(create_sweep, options, is_reused):
    sweep = FailureSweep(create_sweep().start, **{"horizon_s": assess.HORIZON_S} | options)
    failure = sweep.node_sets(1)[0]
    sweep.simulated[failure] = replace(sweep.predict(failure), metrics={"service_impact": ()})
    assert (failure in create_search(sweep, 0).impacts_for_score()) == is_reused
