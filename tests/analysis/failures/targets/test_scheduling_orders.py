"""Which scheduling order is the worst, and which failures of a sweep are repeated in other orders."""

from collections import Counter

import pytest

import gxsim
from gxsim.analysis.base.runs.failures import node_failures
from gxsim.analysis.base.runs.order_search import MIN_RUNS
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact_classes import get_classifier
from gxsim.analysis.failures.outage.races import OrderRuns, Outcome
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.scheduling_orders import choose_worst_order, compare_orders
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from tests.support import builders as b
from tests.support import node_pools

WEB, WIKI = ObjectRef("Service", "shop", "web"), ObjectRef("Service", "team", "wiki")
BLOCKED = [(Outcome.BLOCKED, CLUSTER)]
PENDING = [(Outcome.PENDING, ObjectRef("Deployment", "shop", "web"))]
PENDING_JOB = [(Outcome.PENDING, ObjectRef("CronJob", "shop", "tidy"))]


def goes_down(subject):
    return [(Outcome.GOES_DOWN, subject)]


def stays_down(subject):
    return [*goes_down(subject), (Outcome.STAYS_DOWN, subject)]


def app(key, cpu, nodes, **pod_spec):
    return [*b.running(b.deployment(key, cpu=cpu, pod_spec=pod_spec), nodes), b.service(key)]


def start_of(cpus, *objects):
    nodes = b.snapshot(*(b.node(name, cpu=cpu) for name, cpu in cpus.items()))
    return SimulationStart(gxsim.load([*nodes, *objects]))


def choose(*orders, namespace=""):
    start = start_of({"a": "2", "b": "4"}, *app("shop/web", "1", "a"), *app("team/wiki", "1", "b"))
    runs = OrderRuns({order: Counter(outcomes) for order, outcomes in enumerate(orders)})
    return choose_worst_order(runs, start, namespace).shown


@pytest.mark.parametrize(
    ("milder", "worse"),
    [
        ([], PENDING_JOB),
        (4 * PENDING_JOB, PENDING),
        (PENDING, 2 * PENDING),
        (2 * PENDING, goes_down(WEB)),
        (goes_down(WEB) + goes_down(WIKI), stays_down(WEB)),
        (stays_down(WEB), BLOCKED),
    ],
)
def test_the_earliest_of_the_worst_orders_is_shown(milder, worse):
    assert choose(milder, worse, milder, worse) == 1
    assert choose(worse, milder) == 0


@pytest.mark.parametrize(("namespace", "shown"), [("", 2), ("shop", 1), ("team", 2), ("other", 0)])
def test_only_the_namespace_that_is_asked_about_counts(namespace, shown):
    assert choose([], goes_down(WEB), stays_down(WIKI), namespace=namespace) == shown


@pytest.mark.parametrize("outcomes", [BLOCKED, stays_down(ObjectRef("ConsensusGroup", "", "etcd"))])
def test_what_has_no_namespace_counts_for_every_namespace(outcomes):
    assert choose([], outcomes, namespace="shop") == 1


def sweep_preemption():
    """Return a sweep in which api preempts search if it precedes web after node a fails."""
    objects = [*app("shop/api", "3", "ad", priority=9), *app("shop/web", "1", "ad", priority=9)]
    return FailureSweep(start_of({"a": "4", "b": "3", "d": "4"}, *objects, *app("shop/search", "2", "b")))


def compare(sweep, nodes, budget, **options):
    failures = [failure for failure in node_failures(sweep.start.state) if failure.name in nodes]
    for failure in failures:
        sweep.evaluate(failure)
    return compare_orders(sweep, failures, budget, Judge(Suite(), get_classifier(sweep.start)), **options)


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", range(4))
def test_a_sweep_describes_the_worst_order_whichever_comes_first(seed, monkeypatch):
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 2 * MIN_RUNS)
    sweep = FailureSweep(sweep_preemption().start.with_seed(seed))
    [worst] = compare(sweep, "a", WorkBudget()).worst.values()
    [outage] = (impact for impact in worst.impacts if impact.is_down)
    assert (outage.name, outage.is_permanent) == ("shop/search", True)
    assert 0 < outage.order_share.affected < outage.order_share.orders


def test_a_failure_without_budget_is_listed_unless_the_verdict_is_decided():
    sweep = sweep_preemption()
    undecided, decided = (compare(sweep, "a", WorkBudget(0), is_decided=value) for value in (False, True))
    assert (undecided.uncompared, undecided.is_cut_short) == (("a",), True)
    assert (decided.uncompared, decided.is_cut_short) == ((), True)


@pytest.mark.slow
def test_a_decided_verdict_leaves_the_budget_alone(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 2 * MIN_RUNS)
    objects = [*app("shop/api", "3", "ac", priority=9), *app("shop/web", "1", "ac", priority=9)]
    start = start_of({"a": "4", "b": "3100m", "c": "4", "d": "100m"}, *objects, *app("shop/mail", "100m", "bd"))
    for is_decided in (True, False):
        budget = WorkBudget()
        orders = compare(FailureSweep(start), "ac", budget, is_decided=is_decided)
        assert (len(orders.worst), budget.spent == 0) == (2, is_decided)


@pytest.mark.slow
def test_a_preemption_is_repeated_although_a_pool_adds_a_node_and_the_verdict_is_decided(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.base.runs.order_search.MAX_RUNS", 2 * MIN_RUNS)
    nodes = [node_pools.karpenter_node(name, cpu=cpu) for name, cpu in {"a": "4", "b": "3", "d": "4"}.items()]
    objects = [*app("shop/api", "3", "ad", priority=9), *app("shop/web", "1", "ad", priority=9)]
    objects += [*app("shop/search", "2", "b"), *b.snapshot(*nodes, node_pools.node_pool())]
    sweep = FailureSweep(SimulationStart(gxsim.load(objects)))
    [worst] = compare(sweep, "a", WorkBudget(), is_decided=True).worst.values()
    assert not worst.lacks_room
    assert "shop/search" in worst.races.columns["object"]


@pytest.mark.slow
def test_the_preemptor_of_a_service_is_named():
    sweep = sweep_preemption()
    runs = sweep.inspect(node_failures(sweep.start.state)[0]).try_orders(WorkBudget(0), decides_verdict=True)
    assert {service: str(preemptor) for service, preemptor in runs.preemptors.items()} == {"shop/search": "shop/api"}
