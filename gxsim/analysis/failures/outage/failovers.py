"""Charge a replicated store its failover time when it loses a member that may be its leader.

The input does not show which member leads, so each is assumed to. If the store's settings leave open whether it fails
over at all, the verdict is UNKNOWN, and the store may be down for as long as the member is away. Leaders that an
operator profile describes are simulated instead.
"""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, FailoverDoubt, OpenQuestion, Pauses
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.sealed_stores import detect_undecided_seals
from gxsim.kube.datastores.settings import Origin
from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import ClusterState, pod_top_owners
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.operator_objects import OPERATOR_TEMPLATES
from gxsim.model.catalogue.store_rules import Setting
from gxsim.model.catalogue.store_settings import FAILOVER, SYNC_STRICT
from gxsim.model.k8s.cluster import Workload
from gxsim.simulation.dependencies.build import node_zone
from gxsim.simulation.dependencies.endpoints import ready_series
from gxsim.simulation.dependencies.graph import GROUP, Vertex, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.intrinsic_health import Votes
from gxsim.simulation.dependencies.outages import CALLED_KINDS, evaluated_stores
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.quorum_stores import find_replicated_stores, member_count
from gxsim.simulation.reasons import Reason, ReasonCode


class _Store(NamedTuple):
    """A store with the rows of all its *pods*. It has a *group* in the dependency graph if it needs a quorum."""

    store: ResolvedStore
    group: Vertex | None
    pods: Sequence[int]


class _Loss(NamedTuple):
    """The *pods* that a store loses, in order, and the most that it lacks *at_once*.

    It *is_clean* if all of them get SIGTERM. *absence_s* is the total time in which a member is away, or None if one
    does not return or nothing was simulated.
    """

    pods: Sequence[int]
    at_once: Sequence[int]
    is_clean: bool = False
    starts_s: tuple[float, ...] = ()
    absence_s: float | None = None


def detect_failovers(run: ObservedRun) -> Iterator[Impact]:
    """Yield the failovers of the stores that lose a member and keep their quorum, or that may stay sealed."""
    yield from detect_undecided_seals(run)
    for judged in _list_stores(run.health):
        if loss := _observe_loss(run, judged):
            yield from _failover_impacts(run.health, judged, loss)


def predict_failovers(baseline: Health, nodes: Collection[int], down: Collection[Vertex]) -> Iterator[Impact]:
    """Yield the failovers that a failure of *nodes* causes in the stores that it does not take *down*."""
    state = baseline.timeline.state
    for judged in _list_stores(baseline):
        ready = [pod for pod in judged.pods if state.pod_active[pod] and state.pod_ready[pod]]
        lost = [pod for pod in ready if state.pod_node[pod] in nodes]
        if judged.group not in down and 0 < len(lost) < len(ready):
            yield from _failover_impacts(baseline, judged, _Loss(lost, at_once=lost))


def _list_stores(health: Health) -> Iterator[_Store]:
    """Yield the stores with several members whose failover is not simulated."""
    state = health.timeline.state
    groups = {store.name: group_vertex(name) for store, name in evaluated_stores(health)}
    for store in find_replicated_stores(state):
        owner = state.owners[store.voters[0]]
        managed = owner.template.managed
        is_simulated = managed and (managed.component.role or managed.component.internal)
        has_fixed_primary = store.standbys and owner.replicas == 1
        if is_simulated or has_fixed_primary:
            continue
        if store.name in groups:
            yield _Store(store, groups[store.name], health.intrinsic.pods(groups[store.name]))
        elif group_vertex(store.name) not in health.intrinsic.stores and member_count(state, store) > 1:
            yield _Store(store, None, np.flatnonzero(np.isin(pod_top_owners(state), store.voters)).tolist())


# ---- what a run shows ---------------------------------------------------------------------------------------------


def _observe_loss(run: ObservedRun, judged: _Store) -> _Loss | None:
    """Return what the store loses in *run*. Return None if that is nothing, or so much that it is down."""
    _, times_s, up, quorum = _count_members(run.health, judged)
    is_loss = np.append(False, up[1:] < up[:-1]) & (times_s >= run.from_s)
    if not is_loss.any() or up[is_loss].min() < quorum:
        return None
    changed_s, pods, steps = run.health.intrinsic.serving_changes_for(judged.pods)
    is_stop = (steps < 0) & (changed_s >= run.from_s)
    stops = sorted(zip(changed_s[is_stop].tolist(), pods[is_stop].tolist(), strict=True))

    first = int(is_loss.argmax())
    before, worst = up[first - 1], first + int(up[first:].argmin())
    stopped_until_worst = [pod for time_s, pod in stops if time_s <= times_s[worst]]
    spans_s = np.diff(times_s[first:], append=math.inf)
    absence_s = float(spans_s[up[first:] < before].sum())
    return _Loss(
        pods=[pod for _, pod in stops],
        at_once=stopped_until_worst[-int(before - up[worst]) :],
        is_clean=bool(stops) and all(_is_clean_stop(run, pod, time_s) for time_s, pod in stops),
        starts_s=tuple(times_s[is_loss].tolist()),
        absence_s=absence_s if absence_s < math.inf else None,
    )


def _count_members(health: Health, judged: _Store) -> Votes:
    """Return how many members of the store serve over time."""
    if judged.group:
        return health.intrinsic.votes(judged.group)
    members = member_count(health.timeline.state, judged.store)
    for series in ready_series(health.timeline, {judged.store.name: list(judged.pods)}):
        return Votes(members, series.times_s, series.answering, quorum=1)
    return Votes(members, np.zeros(1), np.zeros(1, np.int64), quorum=1)


def _is_clean_stop(run: ObservedRun, pod: int, time_s: float) -> bool:
    """Return True if *pod* stops serving at *time_s* because it is deleted gracefully, on a node that works."""
    is_node_down = run.timeline.at("node_down", time_s)[run.state.pod_node[pod]]
    is_terminating = run.timeline.at("pod_terminating", time_s)[pod] and run.timeline.at("pod_exists", time_s)[pod]
    return bool(is_terminating and not is_node_down)


# ---- what the settings make of it ---------------------------------------------------------------------------------


def _find_open_question(state: ClusterState, store: ResolvedStore, loss: _Loss) -> OpenQuestion | None:
    """Return what the input leaves open about the effect of *loss*, or None if the store certainly fails over."""
    rules = store.rules
    doubts: dict[Setting, FailoverDoubt] = {}
    has_standby_left = member_count(state, store) - len(loss.at_once) > 1
    for setting in rules.list_open_settings(is_clean=loss.is_clean):
        if setting is SYNC_STRICT and has_standby_left:
            continue
        if setting is FAILOVER:
            doubts[setting] = FailoverDoubt.NO_PROMOTER
        elif setting.doubt and rules.values[setting.name].origin is not Origin.UNREADABLE:
            doubts[setting] = FailoverDoubt.CHOSEN_ELSEWHERE
        elif rules.values[setting.name].origin is Origin.DEFAULT:
            doubts[setting] = FailoverDoubt.COPIES_NOT_SET
        else:
            doubts[setting] = FailoverDoubt.UNREADABLE
    copies, spare = rules.replication.copies, rules.count_spare_copies()
    if copies and spare is not None and len(loss.at_once) > spare:
        are_copies_apart = rules.is_on(copies.zone_aware) and _share_a_zone(state, loss.at_once)
        if not are_copies_apart:
            doubts[copies.zone_aware] = FailoverDoubt.COPIES_TOGETHER
    if not doubts:
        return None
    setting, doubt = min(doubts.items(), key=lambda pair: pair[1])
    values = tuple((open_setting, open_setting.advised or rules.number(open_setting)) for open_setting in doubts)
    owner = state.owners[store.voters[0]]
    return OpenQuestion(doubt, setting, values, bool(owner.pod_templates), _find_generating_resource(owner.workload))


def _find_generating_resource(workload: Workload) -> ObjectRef | None:
    """Return the custom resource that users edit in place of *workload*, if gxsim has generated that."""
    owner = workload.owner
    if owner and not workload.uid and any(template.kind == owner.kind for template in OPERATOR_TEMPLATES):
        return ObjectRef(owner.kind, workload.namespace, owner.name)
    return None


def _share_a_zone(state: ClusterState, pods: Sequence[int]) -> bool:
    """Return True if *pods* run in one zone, or on one node without a zone."""
    nodes = (state.nodes[state.pod_node[pod]] for pod in pods)
    return len({node_zone(node) or node.name for node in nodes}) == 1


def _failover_impacts(health: Health, judged: _Store, loss: _Loss) -> Iterator[Impact]:
    """Yield an impact on the store, on its Services and on their clients."""
    store, graph, state = judged.store, health.graph, health.timeline.state
    question = _find_open_question(state, store, loss)
    downtime_s: float | None = store.rules.failover_s(is_clean=loss.is_clean)
    if question:
        downtime_s = loss.absence_s and max(loss.absence_s, downtime_s or 0.0)
    elif not downtime_s:
        return
    name = judged.group.name if judged.group else store.name
    workload = ObjectRef(*state.owners[store.voters[0]].workload.full_key)
    pauses = Pauses(
        loss.starts_s,
        store=object_ref(name, GROUP) if store.is_group_assumed else workload,
        product=store.kind,
        question=question,
        is_time_assumed=store.rules.is_time_assumed,
        timeout=None if question else store.rules.find_timeout(is_clean=loss.is_clean),
    )
    impact = Impact(
        pauses.store,
        Effect.FAILS_OVER,
        Reason(ReasonCode.FAILOVER_UNDECIDED if question else ReasonCode.ELECTS_LEADER, name),
        pauses,
        downtime_s=downtime_s,
        severity=Verdict.UNKNOWN if question else None,
    )
    members = sorted({health.intrinsic.pod_workloads[pod] for pod in judged.pods})
    roots = [judged.group] if judged.group else _find_roots(health, members, loss)
    for vertex, status in propagate_failure(graph, [*roots, *members] if judged.group else roots).items():
        is_client = vertex in graph.workloads and vertex not in members and not graph.services_selecting(vertex)
        is_reported = is_client or vertex in roots or vertex.kind in (GROUP, *CALLED_KINDS)
        if status >= MAY_FAIL and is_reported and vertex not in graph.redundant_members:
            yield replace(
                impact,
                object=ObjectRef(*vertex),
                is_inferred=status != FAILS or question is not None,
                dependency=None if vertex in roots else ObjectRef(*roots[0]),
            )


def _find_roots(health: Health, workloads: Sequence[Vertex], loss: _Loss) -> list[Vertex]:
    """List what stands for a store without a group: the Services that reach a lost pod, or else its *workloads*."""
    services = [service for workload in workloads for service in health.graph.services_selecting(workload)]
    if not services:
        return list(workloads)
    shared = (service for service in sorted(set(services)) if service not in health.graph.redundant_members)
    return [service for service in shared if not set(loss.pods).isdisjoint(health.intrinsic.pods(service))]
