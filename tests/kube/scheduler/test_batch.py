"""The scheduler's fast paths match one-by-one scheduling, and their cost depends only on the relevant pods."""

from collections import Counter
from dataclasses import replace
from random import Random
from unittest.mock import Mock

import numpy as np
import pytest

from benchmarks.clusters import cluster, templates
from gxsim.kube.scheduler import Framework, place
from gxsim.kube.scheduler.active_plugins import ActivePlugins
from gxsim.kube.scheduler.binding_log import PodTally
from gxsim.kube.scheduler.cached_scores import CachedScores
from gxsim.kube.scheduler.nodes import NodeIndex
from gxsim.kube.scheduler.signatures import Signatures
from gxsim.kube.scheduler.trial import FitTrial
from gxsim.kube.scheduler.volumes import can_bind
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.applied_objects import store_objects
from gxsim.model.k8s.cluster import Claim, Cluster, PodDisruptionBudget, Service, StorageClass, Volume
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodAffinity, PodAffinityTerm, PodTemplate, TopologySpreadConstraint
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SchedulerProfile, ScoringStrategy
from gxsim.model.k8s.selectors import LabelSelector, NodeSelector, NodeSelectorTerm, Requirement
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.rng import Streams
from tests.support.random_scheduling import MEBIBYTE, template, world
from tests.support.sampling import quick_and_slow_seeds

SEEDS = 50
PROFILES = (
    DEFAULT_PROFILE,
    DEFAULT_PROFILE,
    SchedulerProfile(scoring_strategy=ScoringStrategy(type="MostAllocated")),
    SchedulerProfile(
        scoring_strategy=ScoringStrategy(type="RequestedToCapacityRatio", shape=((0, 2), (40, 10), (100, 0)))
    ),
    SchedulerProfile(
        scoring_strategy=ScoringStrategy(resources={"cpu": 3, "example.com/gpu": 1}), scores_change_of_balance=True
    ),
    SchedulerProfile(filters=("NodeResourcesFit",), ignore_preferred_terms_of_existing_pods=True),
    SchedulerProfile(filters=("NodeAffinity", "NodePorts", "InterPodAffinity")),
)


def app(name: str) -> LabelSelector:
    return LabelSelector((Requirement("app", "In", (name,)),))


def pinned(shape: PodTemplate, node: str) -> PodTemplate:
    field = Requirement("metadata.name", "In", (node,))
    return replace(shape, node_affinity=NodeSelector((NodeSelectorTerm((), (field,)),)))


def roomy_state(random: Random) -> ClusterState:
    """Up to about thirty nodes of few sizes, most with room for many pods."""
    worlds = [world(random) for _ in range(random.randint(1, 8))]
    nodes = []
    for number, node in enumerate(node for each in worlds for node in each.nodes):
        name, cpu = f"node-{number}", random.choice([1000, 8000, 8000])
        room = {"cpu": cpu, "memory": 8192 * MEBIBYTE, "pods": random.choice([3, 40, 40]), "example.com/gpu": 9}
        labels = {**node.labels, HOSTNAME: name} if HOSTNAME in node.labels or len(worlds) % 2 else node.labels
        nodes.append(replace(node, name=name, labels=labels, allocatable=room))
    state = ClusterState(replace(worlds[0].cluster, nodes=tuple(nodes)))
    for placed in worlds[0].pods:
        state.bind(state.create("there", placed.template), placed.node)
    return state


def of_a_run(random: Random) -> PodTemplate:
    """A template that is rarely refused everywhere, and often keeps its pods apart by host."""
    shape = template(random)
    if random.random() < 0.25:
        return shape
    own = app(shape.labels["app"])
    term = PodAffinityTerm(HOSTNAME, own, (shape.namespace,), weight=random.randint(1, 100))
    spread = TopologySpreadConstraint(HOSTNAME, random.randint(1, 3), "ScheduleAnyway", own)
    return replace(
        shape,
        node_affinity=None,
        host_ports=shape.host_ports if random.random() < 0.2 else (),
        pod_affinity=PodAffinity(preferred=(term,) * (random.random() < 0.2)),
        pod_anti_affinity=PodAffinity((term,) * (random.random() < 0.1), (term,) * (random.random() < 0.4)),
        topology_spread_constraints=(spread,) * (random.random() < 0.5),
    )


def plainly(state: ClusterState, profile: SchedulerProfile, ties: Streams | None) -> None:
    """Place each waiting pod on one of the best nodes of its explanation, which takes no shortcut."""
    framework = Framework(state, profile)
    for pod in np.flatnonzero(state.pod_node == PENDING).tolist():
        if best := list(framework.explain(pod).best):
            draws = ties.draw("scheduler/ties", state.node_draw_key[best] ^ state.pod_draw_key[pod]) if ties else [0]
            framework.bind(pod, best[np.argmin(draws)])


def assert_same_as_plainly(state: ClusterState, random: Random) -> Counter[bool]:
    """Returns how many pods were decided together with others, and how many alone."""
    profile, ties = replace(random.choice(PROFILES), preemption=False), random.choice([None, Streams(7)])
    twin, together = state.copy(), Counter[bool]()
    plainly(twin, profile, ties)
    framework = Framework(state, profile, ties)
    for run in framework.decide_batches(np.flatnonzero(state.pod_node == PENDING).tolist()):
        framework.bind_all(run)
        together[len(run) > 1] += len(run)
    assert (state.journal, state.touched) == (twin.journal, twin.touched)
    state.check()
    return together


@pytest.mark.parametrize("seeds", quick_and_slow_seeds(4, SEEDS))
def test_runs_of_equal_pods_go_where_they_go_one_by_one(seeds: range) -> None:
    together = Counter[bool]()
    for seed in seeds:
        random = Random(seed)
        state = roomy_state(random)
        for shape in [of_a_run(random) for _ in range(2)]:
            for number in range(random.choice([9, 25, 60])):
                state.create(f"pod-{number}", shape)
        together += assert_same_as_plainly(state, random)
    assert together[True] > together.total() / 5


@pytest.mark.slow
def test_pinned_pods_go_where_they_go_when_all_nodes_are_asked() -> None:
    for seed in range(SEEDS // 2):
        random = Random(seed)
        state = roomy_state(random)
        for shape in [of_a_run(random) for _ in range(2)]:
            for number in range(10):
                state.create(f"pod-{number}", pinned(shape, f"node-{random.randrange(len(state.nodes) + 1)}"))
        assert_same_as_plainly(state, random)


@pytest.mark.slow
def test_pods_that_fit_nowhere_get_the_reasons_that_each_gets_alone() -> None:
    shared = 0
    for seed in range(SEEDS):
        random = Random(seed)
        own = world(random, volumes=True)
        state = ClusterState(own.cluster)
        for placed in own.pods:
            state.bind(state.create("there", placed.template), placed.node)
        framework, last = Framework(state), None
        shapes = [template(random, volumes=True) for _ in range(2)]
        shapes += [replace(shapes[0], priority=priority, labels={"app": "other"}) for priority in (0, 1000)]
        for number in range(16):
            pod = state.create(f"pod-{number}", random.choice(shapes))
            decision, alone = framework.decide(pod), Framework(state).decide(pod)
            assert (decision.node, decision.message()) == (alone.node, alone.message())
            assert decision.nomination == alone.nomination
            if decision.scheduled:
                framework.bind(pod, decision.node)
            else:
                shared, last = shared + (decision.diagnosis is last), decision.diagnosis
    assert shared > SEEDS


def preemptions(seed: int) -> list[tuple]:
    """What is decided for pods of three priorities on small nodes, while those that preempt wait for their victims."""
    random = Random(seed)
    nodes = cluster(6).nodes
    room = {"cpu": 1000, "memory": 1000, "pods": 5}
    state = ClusterState(Cluster(nodes=tuple(replace(node, allocatable=room) for node in nodes)))
    framework, decided = Framework(state), []
    for number in range(40):
        requests = {name: random.choice([0, 200, 300, 700]) for name in ("cpu", "memory")}
        shape = PodTemplate(namespace="a", requests=requests, priority=random.randint(0, number // 15))
        name = random.choice("uvwx")
        rule = TopologySpreadConstraint(HOSTNAME, 1, "DoNotSchedule", app(name))
        shape = replace(shape, labels={"app": name}, topology_spread_constraints=(rule,) if name in "uv" else ())
        decision = framework.decide(pod := state.create(f"pod-{number}", shape))
        decided.append((decision.node, decision.message(), decision.nomination))
        if decision.scheduled:
            framework.bind(pod, decision.node)
        elif nomination := framework.preempt(pod, decision):
            framework.nominate(pod, nomination.node)
    return decided


def test_victims_and_promised_room_by_requests_alone_are_those_by_all_filters(monkeypatch: pytest.MonkeyPatch) -> None:
    quick = [preemptions(seed) for seed in range(6)]
    assert sum(bool(nomination and nomination.victims) for run in quick for *_, nomination in run) > 20
    monkeypatch.setattr(FitTrial, "_resources_only", property(lambda _: False, lambda *_: None), raising=False)
    monkeypatch.setattr(FitTrial, "_needs_full_check", property(lambda _: True, lambda *_: None), raising=False)
    assert quick == [preemptions(seed) for seed in range(6)]


# ---- work, counted ---------------------------------------------------------------------------------------------


@pytest.fixture
def calls(monkeypatch: pytest.MonkeyPatch) -> Counter[str]:
    """How often selectors are matched, nodes are scored, read or asked alone, signatures made, and pods counted."""
    counter = Counter[str]()

    def count(kind: type, name: str) -> None:
        original = getattr(kind, name)
        monkeypatch.setattr(kind, name, lambda *arguments: counter.update([kind.__name__]) or original(*arguments))

    count(LabelSelector, "matches")
    count(CachedScores, "rank")
    count(NodeIndex, "__init__")
    count(Signatures, "register")
    count(PodTally, "_count")
    count(ActivePlugins, "first_rejection")
    return counter


def with_workloads(count: int) -> ClusterState:
    """*count* workloads of two pods in one namespace, each with a Service and a wish to keep apart."""
    names = [f"app-{number}" for number in range(count)]
    services = tuple(Service(namespace="default", name=name, selector=app(name)) for name in names)
    state, plain = ClusterState(replace(cluster(10), services=services)), templates(constrained=False)[0]
    for name in names:
        apart = PodAffinity(preferred=(PodAffinityTerm(HOSTNAME, app(name), ("default",), weight=100),))
        shape = replace(plain, labels={"app": name}, pod_anti_affinity=apart)
        for number in range(2):
            state.create(f"{name}-{number}", shape)
    return state


def test_a_workload_is_not_held_against_the_others(calls: Counter[str]) -> None:
    place(with_workloads(10))
    few = calls.pop("LabelSelector")
    place(with_workloads(40))
    assert calls["LabelSelector"] == 4 * few


def with_common_rules(count: int) -> ClusterState:
    """*count* pods with labels of their own, and rules about their own name and about a label that all have."""
    state, plain = ClusterState(cluster(count)), templates(constrained=False)[0]
    for name in [f"pod-{number}" for number in range(count)]:
        selectors = (app("web"), LabelSelector((Requirement("name", "In", (name,)),)))
        terms = tuple(PodAffinityTerm(HOSTNAME, selector, ("default",), weight=10) for selector in selectors)
        spread = tuple(TopologySpreadConstraint(ZONE, 1, "DoNotSchedule", selector) for selector in selectors)
        shape = replace(plain, labels={"app": "web", "name": name}, topology_spread_constraints=spread)
        state.create(name, replace(shape, pod_anti_affinity=PodAffinity(terms, terms)))
    return state


def test_equal_rules_are_counted_once_whichever_templates_have_them(calls: Counter[str]) -> None:
    place(with_common_rules(12))
    few = calls.copy()
    calls.clear()
    assert all(decision.scheduled for decision in place(with_common_rules(48)))
    assert calls["LabelSelector"] <= 4 * few["LabelSelector"]
    assert calls["PodTally"] < 5 * few["PodTally"]


def test_a_scheduler_on_a_copy_counts_the_pods_of_a_common_rule_at_once(calls: Counter[str]) -> None:
    state = with_common_rules(40)
    place(state, range(39))
    calls.clear()
    assert place(state.copy())[0].scheduled
    assert calls["PodTally"] == 0


def test_preemption_for_room_asks_no_filter_node_by_node_and_each_budget_once(calls: Counter[str]) -> None:
    budget = PodDisruptionBudget(namespace="default", name="web", selector=app("web"), disruptions_allowed=0)
    service = Service(namespace="default", name="web", selector=app("web"))
    state = ClusterState(replace(cluster(30), disruption_budgets=(budget,), services=(service,)))
    plain = templates(constrained=False)[0]
    for number, node in enumerate(state.nodes):
        whole = replace(plain, requests={"cpu": node.allocatable["cpu"]})
        state.bind(state.create(f"low-{number}", whole), number)
    framework, high = Framework(state), state.create("high", replace(plain, priority=9))
    framework.decide(high)
    calls.clear()
    nomination = framework.decide(high).nomination
    assert nomination is not None
    assert [candidate.violations for candidate in nomination.candidates] == [1] * 30
    assert (calls["ActivePlugins"], calls["LabelSelector"]) == (0, 0)


def test_each_free_volume_is_asked_once_for_all_equal_claims(monkeypatch: pytest.MonkeyPatch) -> None:
    hosts, plain = cluster(30), templates(constrained=False)[0]
    volumes = tuple(
        Volume(
            name=node.name, storage_class="local", size_bytes=9, node_affinity=pinned(plain, node.name).node_affinity
        )
        for node in hosts.nodes
    )
    claims = tuple(Claim(namespace="default", name=v.name, storage_class="local", size_bytes=5) for v in volumes)
    local = StorageClass(name="local", provisioner="kubernetes.io/no-provisioner", binding_mode="WaitForFirstConsumer")
    state = ClusterState(replace(hosts, volumes=volumes, claims=claims, storage_classes=(local,)))
    for claim in claims:
        state.create(claim.name, replace(plain, claims=(claim.name,)))
    monkeypatch.setattr("gxsim.kube.scheduler.volumes.can_bind", asked := Mock(wraps=can_bind))
    assert sorted(decision.node for decision in place(state)) == list(range(30))
    assert asked.call_count == 30


def test_a_later_pod_with_terms_counts_for_pods_that_were_asked_about_before() -> None:
    state, plain = ClusterState(cluster(1)), templates(constrained=False)[0]
    framework, web, daemon = (
        Framework(state),
        state.create("web", plain),
        state.create("d", pinned(plain, "node-00000")),
    )
    assert [framework.decide(pod).node for pod in (web, daemon)] == [0, 0]
    apart = PodAffinity(required=(PodAffinityTerm(HOSTNAME, app("web"), ("default",)),))
    state.bind(state.create("alone", replace(plain, labels={}, pod_anti_affinity=apart)), 0)
    assert [framework.decide(pod).node for pod in (web, daemon)] == [PENDING, PENDING]


def test_a_service_that_is_applied_spreads_the_pods_from_then_on() -> None:
    state = ClusterState(cluster(2))
    framework, web = Framework(state), state.create("web", templates(constrained=False)[0])
    assert "PodTopologySpread" not in framework.explain(web).scores
    store_objects(state, Cluster(services=(Service(namespace="default", name="web", selector=app("web")),)))
    assert "PodTopologySpread" in framework.explain(web).scores


def test_a_scheduler_on_a_copy_reads_only_what_concerns_its_pod(calls: Counter[str]) -> None:
    state = with_workloads(40)
    place(state)
    twin = state.copy()
    calls.clear()
    place(twin, [twin.create("again", twin.templates[0])])
    assert (calls["NodeIndex"], calls["Signatures"]) == (0, 0)
    assert calls["LabelSelector"] < 15


def test_nodes_are_not_scored_for_each_pinned_pod_nor_for_each_pod_of_a_run(calls: Counter[str]) -> None:
    state, plain = ClusterState(cluster(50)), templates(constrained=False)[0]
    for node in state.nodes:
        state.create(f"daemon-{node.name}", pinned(plain, node.name))
    for number in range(200):
        state.create(f"web-{number}", plain)
    assert all(decision.scheduled for decision in place(state))
    assert calls["CachedScores"] < 5


@pytest.mark.parametrize("keys", ["match_label_keys", "mismatch_label_keys"])
def test_equal_terms_with_label_keys_mean_other_pods_for_other_values(keys: str) -> None:
    state, plain = ClusterState(cluster(1)), templates(constrained=False)[0]
    term = replace(PodAffinityTerm(HOSTNAME, app("web"), ("default",)), **{keys: ("tenant", "lacking")})
    apart = replace(plain, pod_anti_affinity=PodAffinity((term,)))
    state.bind(state.create("there", replace(apart, labels={"app": "web", "tenant": "a"})), 0)
    framework = Framework(state)
    for shape, name in ((apart, "other"), (plain, "web")):  # refused for its own term, and for that of the pod there
        pods = [state.create(name + own, replace(shape, labels={"app": name, "tenant": own})) for own in "ab"]
        fits = [framework.decide(pod).scheduled for pod in pods]
        assert fits == [keys == "mismatch_label_keys", keys == "match_label_keys"]
