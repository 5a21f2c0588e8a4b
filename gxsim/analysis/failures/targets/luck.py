"""Find the recovery targets that are met only by luck: replicas happen to be apart, or an HPA is above its minimum.

The scheduling rules decide this, so it depends neither on the seed nor on the names of the nodes. The downtime without
that luck is calculated from the timers that a simulation would run through.

Required anti-affinity, a ``DoNotSchedule`` spread constraint and existing volumes can keep pods apart. Soft rules
cannot, because they are only one of the scheduler's scores. With two nodes or zones, a drain defeats even a hard spread
constraint unless it has ``minDomains: 2``, because the constraint skips cordoned nodes.
"""

import math
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.state.colocation import Colocation, Replicas, find_pinned_nodes
from gxsim.analysis.failures.outage.find_impacts import find_impacts
from gxsim.analysis.failures.outage.impact import Effect, Impact
from gxsim.analysis.failures.targets.judge import Judge, Judgement
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.state import PENDING
from gxsim.kube.state.columns import ORIGIN_PLACEMENT, ORIGIN_SNAPSHOT
from gxsim.loader.scenario.targets import node_location
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.detection import slowest_detection_s
from gxsim.simulation.dependencies.graph import GROUP, SERVICE, Vertex
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, propagate_failure
from gxsim.simulation.dependencies.single_points import Redundancy, SinglePoints

FAILURES = (Disruption.NODE, Disruption.ZONE, Disruption.DRAIN)
MIN_REDUNDANT = 2


class Luck(Struct, frozen=True, kw_only=True):
    """A Service, quorum or workload (*subject*) that survives a *failure* only in the present state of the cluster.

    Attributes
    ----------
    workload
        The workload behind it with the most pods.
    is_unspread
        No hard rule keeps its pods in different nodes or zones.
    has_soft_rule
        Its pods have a preferred anti-affinity, or a spread constraint with ``ScheduleAnyway``.
    hpa
        The HPA that may scale it down to one pod, if there is one.
    downtime_s
        How long it is down without the luck; inf until repair.
    missed
        The judgements that then fail, which may be those of hosts and clients. Its own comes first.
    """

    subject: Vertex
    failure: Disruption
    workload: ObjectRef
    is_unspread: bool
    has_soft_rule: bool = False
    hpa: HorizontalPodAutoscaler | None
    downtime_s: float
    missed: tuple[Judgement, ...]

    @property
    def judgement(self) -> Judgement:
        """The first target that it then misses."""
        return self.missed[0]

    @property
    def key(self) -> tuple[Disruption, ObjectRef]:
        """Its identity before and after a change."""
        return self.failure, self.workload


def find_luck(judge: Judge, namespace: str = "") -> tuple[Luck, ...]:
    """Find the luck that the targets of *judge* rest on, in *namespace* or the whole cluster. The longest is first."""
    state = judge.classifier.state
    failures = [failure for failure in FAILURES if judge.suite.asks_about(failure)]
    if not (judge.suite.relaxes and failures and state.nodes) or state.cluster.has_placeholder_nodes:
        return ()
    points = SinglePoints(state, judge.classifier.model)
    found = [luck for failure in failures for luck in _LuckFinder(judge, points, failure, namespace).find()]
    return tuple(sorted(found, key=lambda luck: (-luck.downtime_s, luck.workload, luck.subject)))


class _LuckFinder:
    """Finds the luck in one kind of *failure*."""

    def __init__(self, judge: Judge, points: SinglePoints, failure: Disruption, namespace: str):
        self._judge, self._points, self._failure, self._namespace = judge, points, failure, namespace
        self._state, self._model, self._graph = points.state, points.model, points.graph
        domains = [node.name for node in self._state.nodes]
        if failure is Disruption.ZONE:
            domains = [node_location(node, "Zone") or node.name for node in self._state.nodes]
        self._colocation = Colocation(self._state, domains)
        self._lifecycles = PodLifecycles(self._model.kubelet, self._model.pod_timings)

    def find(self) -> Iterator[Luck]:
        for subject, redundancy in self._points.members.items():
            if isinstance(subject, Vertex) and self._has_outages(subject) and self._survives_now(redundancy):
                yield from self._examine(subject, redundancy)

    def _has_outages(self, subject: Vertex) -> bool:
        """Return False for a workload that its Services stand for, and for the internals of an operator."""
        is_reported = subject.kind in (SERVICE, GROUP) or not self._graph.services_selecting(subject)
        return is_reported and subject not in self._graph.internal

    def _survives_now(self, redundancy: Redundancy) -> bool:
        """Return True if no domain holds too many of the pods. Otherwise, the simulation has judged the outage."""
        nodes = self._state.pod_node[list(redundancy.pods)]
        if redundancy.spare < 1 or len(nodes) < MIN_REDUNDANT or (nodes == PENDING).any():
            return False
        return bool(np.bincount(self._colocation.domain_of[nodes]).max() <= redundancy.spare)

    def _examine(self, subject: Vertex, redundancy: Redundancy) -> Iterator[Luck]:
        """Yield the luck of *subject*, if its rules allow an outage that misses a target."""
        workloads = Counter(self._points.workloads[pod] for pod in redundancy.pods)
        if any(workload.kind == "DaemonSet" for workload in workloads):
            return
        groups = self._group_replicas(redundancy.pods)
        main = max(sorted(workloads), key=workloads.__getitem__)
        hpa = self._hpas.get(main)
        is_reduced = subject.kind != GROUP and len(workloads) == 1 and hpa and hpa.min_replicas < MIN_REDUNDANT
        spare = redundancy.spare - sum(group.surplus for group in groups)
        is_unspread = self._colocation.max_together(groups) > spare and not self._has_pdb_for_drain(groups)
        if not (is_reduced or is_unspread):
            return
        downtimes_s = [self._estimate_downtime_s(pod) for pod in redundancy.pods]
        downtime_s = max(downtimes_s) if subject.kind == GROUP else min(downtimes_s)
        if missed := self._find_missed_targets(subject, downtime_s):
            yield Luck(
                subject=subject,
                failure=self._failure,
                workload=ObjectRef(*main),
                is_unspread=is_unspread,
                has_soft_rule=any(self._colocation.has_soft_rule(group.template) for group in groups),
                hpa=hpa if is_reduced else None,
                downtime_s=downtime_s,
                missed=missed,
            )

    @cached_property
    def _hpas(self) -> dict[Vertex, HorizontalPodAutoscaler]:
        return {Vertex(*hpa.target): hpa for hpa in self._state.cluster.autoscalers}

    @cached_property
    def _given_origins(self) -> list[int]:
        """The origins of the pods whose nodes the user supplied. The trial of a fix has a Placement of its own."""
        case = self._judge.classifier.case
        origins = [ORIGIN_SNAPSHOT] if case.cluster.taken_unix_s is not None else []
        if any(document.kind == "Placement" for document in case.own_documents):
            origins.append(ORIGIN_PLACEMENT)
        return origins

    def _group_replicas(self, pods: Sequence[int]) -> list[Replicas]:
        """Group the interchangeable *pods*. An HPA leaves its minimum, which is assumed to be raised to two."""
        state = self._state
        members: dict[tuple[Vertex, frozenset[int] | None], list[int]] = {}
        for pod in pods:
            is_given = state.pod_origin[pod] in self._given_origins
            nodes = find_pinned_nodes(state, pod, is_given=is_given)
            members.setdefault((self._points.workloads[pod], nodes), []).append(pod)
        groups = []
        for (workload, nodes), rows in members.items():
            count = len(rows)
            if workload in self._hpas:
                count = min(count, max(self._hpas[workload].min_replicas, MIN_REDUNDANT))
            groups.append(Replicas(state.template_of(rows[-1]), count, len(rows) - count, nodes))
        return groups

    def _has_pdb_for_drain(self, groups: Sequence[Replicas]) -> bool:
        """Return True if this is a drain, and a PDB has it evict the pods of a node one after another."""
        templates = (group.template for group in groups)
        return self._failure is Disruption.DRAIN and all(
            pdbs_for_labels(self._state, template.namespace, template.labels) for template in templates
        )

    def _estimate_downtime_s(self, pod: int) -> float:
        """Return the longest time from the failure of the domain of *pod* until its replacement serves."""
        state, control_plane = self._state, self._model.control_plane
        lifecycle = self._lifecycles.for_pod(state, pod)
        probes = (*lifecycle.startup, *lifecycle.readiness)
        probes_s = max((probe.initial_delay_s for probe in probes), default=0.0)
        ready_s = max(lifecycle.ready_s, lifecycle.min_ready_s, probes_s)
        ready_s += max((probe.period_s * probe.success_threshold for probe in probes), default=0.0)
        start_s = lifecycle.pull_s + lifecycle.start_s + ready_s
        if self._failure is Disruption.DRAIN:
            return start_s
        domain_of = self._colocation.domain_of
        nodes = np.flatnonzero(domain_of == domain_of[state.pod_node[pod]]).tolist()
        if not (control_plane.node_eviction_rate and is_reschedulable(state, pod, nodes, NodeDisruption.FAILURE)):
            return math.inf
        tainting_s = (len(nodes) - 1) / control_plane.node_eviction_rate  # the nodes of a zone are tainted in turn
        eviction_s = toleration_s(state.template_of(pod).tolerations, [UNREACHABLE])
        return slowest_detection_s(control_plane) + tainting_s + eviction_s + start_s

    def _find_missed_targets(self, subject: Vertex, downtime_s: float) -> tuple[Judgement, ...]:
        """Judge an outage of *subject* and those of its clients, and return the judgements that fail."""
        outage = Impact(ObjectRef(*subject), Effect.DOWN, downtime_s=downtime_s)
        if not self._graph.direct_dependents(subject):
            return self._find_failing([outage])
        effects = {FAILS: Effect.DOWN, MAY_FAIL: Effect.AT_RISK}
        clients = [
            replace(outage, object=ObjectRef(*client), effect=effects[status], dependency=outage.object)
            for client, status in propagate_failure(self._graph, [subject]).items()
            if status in effects and client != subject and self._can_have_target(client)
        ]
        return self._find_failing([outage, *clients])

    def _can_have_target(self, client: Vertex) -> bool:
        return ObjectRef(*client) in self._objects and self._has_outages(client)

    @cached_property
    def _objects(self) -> frozenset[ObjectRef]:
        return frozenset(self._judge.applications.objects)

    def _find_failing(self, outages: Sequence[Impact]) -> tuple[Judgement, ...]:
        impacts = find_impacts(outages, self._judge.classifier, self._namespace)
        failing = [judgement for judgement in self._judge.judge(impacts, self._failure) if judgement.fails]
        return tuple(sorted(failing, key=lambda judgement: judgement.impact.dependency is not None))
