"""Estimate the downtimes of a node failure from runs in which pods of the same classes failed.

The Services and workloads that lose all their pods are the roots of the failure. Each takes as long as its class did in
the runs, and the dependency graph carries that time to its clients. This holds only if the replacements fit, and if
no pod restarts or waits because a root is down. Any other failure gets no estimate.

A class of pods holds what the controllers and the kubelet read on the way to a replacement. A pod has none if its
recovery also depends on what else happens in the run, such as the node that it gets or the state of an operator. Nor
has a pod with a field on which the estimates were not compared with runs. To allow another field, add it to that test
first.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import replace
from enum import IntEnum
from functools import cached_property
from typing import NamedTuple

import numpy as np

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.failures.outage.damage import Damage, EvaluationMethod
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failovers import predict_failovers
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import MIN_PROLONGATION_S, find_impacts
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.simulated_failure import describe_node_location
from gxsim.analysis.fit.displaced_pods import NodeDisruption, rescheduling_blocker
from gxsim.analysis.fit.placement.later_pods import LaterPods
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.image_pulls import Images, explain_disk_shortage, find_fillable_disks
from gxsim.kube.kubelet.pod_network import find_network_daemon_sets
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.operators import is_marked
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.node_pool import find_pool
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.dependencies import ANSWER
from gxsim.simulation.dependencies.crash_backoff import CrashBackoffs
from gxsim.simulation.dependencies.graph import DISK, NODE, PATH, SERVICE, VOLUME, ZONE, Dependency, Vertex
from gxsim.simulation.dependencies.health import HealthInterval
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, is_selector, propagate_failure
from gxsim.simulation.dependencies.root_cause import explain_dependency
from gxsim.simulation.reasons import Reason
from gxsim.simulation.storage.recovery import simulated_recoveries_s

# Assumed: beyond what the runs and the class show, the timers of controllers add no more than this to a downtime.
MARGIN_S, MARGIN_RATIO = 30.0, 0.1
GENERAL_DETAILS = frozenset(("count", "noun", "place", "reasons", "replaced_after_s", "startup_s", "toleration_s"))
START_STEP_S = 10.0  # start times that a snapshot shows are all different, so a class spans this much
# Fields of a pod spec that affect neither where its replacement runs nor which volumes that needs.
NEUTRAL_FIELDS = frozenset(
    """
    activeDeadlineSeconds automountServiceAccountToken containers dnsConfig dnsPolicy enableServiceLinks
    ephemeralContainers hostAliases hostname imagePullSecrets initContainers resources restartPolicy securityContext
    serviceAccount serviceAccountName setHostnameAsFQDN shareProcessNamespace subdomain terminationGracePeriodSeconds
    """.split()
)
TESTED_FIELDS = frozenset(
    """
    affinity nodeName nodeSelector preemptionPolicy priority priorityClassName schedulerName tolerations
    topologySpreadConstraints volumes
    """.split()
)
TESTED_VOLUME_FIELDS = frozenset("name configMap downwardAPI emptyDir persistentVolumeClaim projected secret".split())


class Bound(IntEnum):
    """Which downtimes to estimate. The value is the factor of their margin."""

    SHORTEST = -1
    EXPECTED = 0
    LONGEST = 1


class _RootClass(NamedTuple):
    """The classes of the *pods* of a root, and the *traits* of its Service."""

    pods: frozenset[PodClass]
    traits: Hashable


class _Timing(NamedTuple):
    """The longest simulated *outage* of a class of roots, its *reason*, and the *margin_s* for other members."""

    outage: Outage
    reason: Reason
    margin_s: float


class DowntimeEstimator:
    """Estimates the downtimes of the node *failures* that *sweep* has not simulated.

    Simulate the failures of ``choose_samples`` first. With *has_backoffs*, clients that are at risk also get the
    CrashLoopBackOff that recovery targets count.
    """

    def __init__(self, sweep: FailureSweep, failures: Sequence[Failure], *, has_backoffs: bool):
        self._sweep, self._baseline, self._graph = sweep, sweep.baseline, sweep.baseline.graph
        self._pods, self._has_backoffs = PodClassifier(sweep), has_backoffs
        self._used_paths = {path.name for path in sweep.baseline.model.paths if path.share}
        self._roots = {failure: roots for failure in failures if (roots := self._classify_roots(failure))}

    def choose_samples(self) -> Iterator[Failure]:
        """Yield few failures that together show each class that no run has shown, the most useful first."""
        classes = {failure: set(roots.values()) for failure, roots in self._roots.items()}
        untimed = set[_RootClass]().union(*classes.values())
        untimed.difference_update(*(classes[failure] for failure in classes if failure in self._sweep.simulated))
        while untimed:
            failure = max(classes, key=lambda failure: len(classes[failure] & untimed))
            untimed -= classes[failure]
            yield failure

    def estimate(self, failure: Failure, bound: Bound = Bound.EXPECTED) -> Damage | None:
        """Return the outcome of *failure* with estimated downtimes, or None if only a run can tell them."""
        roots, sweep = self._roots.get(failure, {}), self._sweep
        if not roots or not self._timings.keys() >= set(roots.values()):
            return None
        timings = {root: self._timings[root_class] for root, root_class in roots.items()}
        outages = _Outages(sweep, failure, timings, bound)
        graph_impact = sweep.screen.impact(failure.nodes)
        observed = list(map(outages.build_impact, sorted(graph_impact.down | graph_impact.at_risk)))
        if self._has_backoffs and bound is not Bound.SHORTEST:
            backoffs = CrashBackoffs(self._baseline, sweep.begin_s, outages.list_intervals())
            observed = [self._with_backoff(impact, backoffs, bound) for impact in observed]
        observed += predict_failovers(self._baseline, failure.nodes, graph_impact.down)
        impacts = find_impacts(observed, sweep.classifier, sweep.namespace)
        return replace(sweep.predict(failure), method=EvaluationMethod.ESTIMATED, impacts=impacts)

    def _with_backoff(self, impact: Impact, backoffs: CrashBackoffs, bound: Bound) -> Impact:
        if impact.extensions:
            return replace(impact, extensions=(self._with_backoff(impact.extensions[0], backoffs, bound),))
        if impact.is_down or impact.is_permanent or impact.outage is None:
            return impact
        backoff_s = self._max_backoff_s if bound is Bound.LONGEST else backoffs.find_delay_s(impact.vertex)
        return replace(impact, outage=replace(impact.outage, crash_backoff_s=backoff_s))

    @cached_property
    def _max_backoff_s(self) -> float:
        kubelet = self._baseline.model.kubelet
        return kubelet.crash_backoff_cap_s + kubelet.restart_s + self._pods.find_slowest_start_s()

    # ---- which failures have an estimate ------------------------------------------------------------------------

    def _classify_roots(self, failure: Failure) -> dict[Vertex, _RootClass]:
        """Return the class of each root of *failure*, or nothing if these do not decide its downtimes."""
        screen, nodes = self._sweep.screen, failure.nodes
        failed = screen.find_failed_groups(nodes)
        if not failed or not all(map(self._only_relays, self._graph.with_dependents(failed))):
            return {}
        if screen.has_work(nodes) or self._sweep.may_hide_harm(failure):
            return {}
        awaited, roots = screen.find_awaited_pods(nodes), {}
        for root in sorted({root for vertex in failed for root in self._graph.services_selecting(vertex) or [vertex]}):
            pods = self._baseline.intrinsic.pods(root)
            is_plain = root in failed and root in screen.impact(nodes).down and awaited.issuperset(pods)
            classes = self._pods.classify(nodes[0], pods) if is_plain else None
            if not classes:
                return {}
            service = self._baseline.intrinsic.services[root.key] if root.kind == SERVICE else None
            roots[root] = _RootClass(frozenset(classes), (len(pods), service and service.publish_not_ready_addresses))
        return roots if self._later_pods.all_pods_fit(nodes) else {}

    def _only_relays(self, vertex: Vertex) -> bool:
        """Return True if *vertex* is healthy, and its callers are down exactly while it is, whatever else fails."""
        graph = self._graph
        is_workload = vertex in graph.workloads
        is_used_path = vertex.kind == PATH and vertex.name in self._used_paths
        if not (is_workload or is_used_path or vertex.kind == SERVICE) or len(graph.backends.get(vertex, ())) > 1:
            return False
        if not self._baseline.is_unaffected(vertex) or vertex in graph.redundant_members:
            return False
        edges = (edge for caller in graph.direct_dependents(vertex) for edge in graph.direct_dependencies(caller))
        is_relay = is_selector if is_workload else _is_plain_call
        return all(is_relay(edge) for edge in edges if edge.target == vertex)

    @cached_property
    def _later_pods(self) -> LaterPods:
        return LaterPods(self._sweep.start.state, self._sweep.start.case)

    # ---- what the runs show -------------------------------------------------------------------------------------

    @cached_property
    def _timings(self) -> dict[_RootClass, _Timing]:
        """The timing of each class whose simulated members agree."""
        samples = defaultdict[_RootClass, list[Impact]](list)
        for failure, roots in self._roots.items():
            for impact in self._sweep.simulated[failure].down if failure in self._sweep.simulated else ():
                if impact.vertex in roots:
                    samples[roots[impact.vertex]].append(impact.own_part or impact)
        timings = {root_class: self._summarise(root_class, impacts) for root_class, impacts in samples.items()}
        return {root_class: timing for root_class, timing in timings.items() if timing}

    def _summarise(self, root_class: _RootClass, samples: Sequence[Impact]) -> _Timing | None:
        """Return the timing of the longest of *samples*, or None if anything but their class has decided one."""
        earliest_s = min(self._sweep.duration_s or math.inf, *(pod.toleration_s for pod in root_class.pods))
        jitter_s, timings = max(pod.jitter_s for pod in root_class.pods), []
        for sample in samples:
            outage, reason = sample.outage, sample.reason
            if not (outage and isinstance(reason, Reason) and _is_general(reason)) or len(outage.intervals) > 1:
                return None
            if sample.downtime_s is None or sample.downtime_s < earliest_s or outage.start_s > self._sweep.begin_s:
                return None
            timings.append(_Timing(outage, reason, MARGIN_S + MARGIN_RATIO * outage.observed_s + jitter_s))
        timings.sort(key=lambda timing: timing.outage.downtime_s)
        shortest, longest = timings[0].outage, timings[-1].outage
        spread_s = longest.observed_s - shortest.observed_s
        if shortest.is_permanent != longest.is_permanent or spread_s > timings[-1].margin_s:
            return None
        return timings[-1]._replace(margin_s=timings[-1].margin_s + spread_s)


class _Outages:
    """The outages in the *failure* of a node whose roots have these *timings*."""

    def __init__(self, sweep: FailureSweep, failure: Failure, timings: Mapping[Vertex, _Timing], bound: Bound):
        self._graph, self._timings, self._bound = sweep.baseline.graph, timings, bound
        self._begin_s, self._horizon_s = sweep.begin_s, sweep.baseline.timeline.horizon_s
        self._place = describe_node_location(failure.name)
        self._downtimes_s = {
            root: max(1.0, timing.outage.downtime_s + bound * timing.margin_s) for root, timing in timings.items()
        }
        self._reach = {root: propagate_failure(self._graph, [root]) | {root: FAILS} for root in timings}
        # The root that keeps each vertex in each state the longest.
        self._causes: dict[tuple[Vertex, int], Vertex] = {}
        for root in sorted(timings, key=self._downtimes_s.__getitem__):
            self._causes.update(dict.fromkeys(self._reach[root].items(), root))

    def list_intervals(self) -> dict[Vertex, HealthInterval]:
        """Return the period in which each object is certainly down."""
        roots = {vertex: root for (vertex, state), root in self._causes.items() if state == FAILS}
        return {vertex: self._build_outage(vertex, root, FAILS).intervals[0] for vertex, root in roots.items()}

    def build_impact(self, vertex: Vertex) -> Impact:
        """Return the outage of *vertex*, divided among its causes as a run divides it."""
        cause, risk = self._causes.get((vertex, FAILS)), self._causes.get((vertex, MAY_FAIL))
        if cause is None:
            return self._attribute(vertex, self._causes[vertex, MAY_FAIL], MAY_FAIL)
        impact = self._attribute(vertex, cause, FAILS)
        if vertex in self._timings:
            impact = replace(impact, reason=_relocate(self._timings[vertex].reason, self._place), dependency=None)
            if self._downtimes_s[cause] >= self._downtimes_s[vertex] + MIN_PROLONGATION_S:
                own = self._build_outage(vertex, vertex, FAILS)
                impact = replace(impact, own_outage=None if own.is_permanent else own)
            if impact.own_outage is None:
                impact = replace(impact, origin=None)
        # Even a moment at risk after the outage can add a CrashLoopBackOff.
        if risk and (self._downtimes_s[risk] > self._downtimes_s[cause] or self._bound is Bound.LONGEST):
            extension = self._attribute(vertex, risk, MAY_FAIL, after_s=self._downtimes_s[cause])
            impact = replace(impact, extensions=(extension,))
        return impact

    def _attribute(self, vertex: Vertex, root: Vertex, state: int, after_s: float = 0.0) -> Impact:
        """Return the impact of *root* on *vertex*, from *after_s* into the failure."""
        outage, reach = self._build_outage(vertex, root, state, after_s), self._reach[root]
        callers = (vertex, *self._graph.backends.get(vertex, ()))
        edges = (edge for caller in callers for edge in self._graph.direct_dependencies(caller))
        calls = (edge for edge in edges if reach.get(edge.target, 0) >= state and not is_selector(edge))
        return Impact(
            ObjectRef(*vertex),
            Effect.DOWN if state == FAILS else Effect.AT_RISK,
            next(map(explain_dependency, calls), ""),
            downtime_s=outage.downtime_s,
            dependency=ObjectRef(*root),
            origin=ObjectRef(*root),
            outage=outage,
            estimate_margin_s=self._timings[root].margin_s,
        )

    def _build_outage(self, vertex: Vertex, root: Vertex, state: int, after_s: float = 0.0) -> Outage:
        to_s = min(self._begin_s + self._downtimes_s[root], self._horizon_s)
        return Outage(
            vertex=vertex,
            intervals=(HealthInterval(min(self._begin_s + after_s, to_s), to_s, state),),
            is_permanent=to_s == self._horizon_s,
            is_direct=state == FAILS and vertex in self._timings,
            detection_margin_s=0.0 if after_s else self._timings[root].outage.detection_margin_s,
        )


def _is_plain_call(edge: Dependency) -> bool:
    """Return True if the source of *edge* fails exactly while the target is down, and its own pods carry on."""
    has_conditions = edge.group or edge.pods or edge.onward or edge.older_than_s is not None
    return edge.kind == ANSWER and not (has_conditions or edge.affects_pods or edge.is_startup_dependency)


def _is_general(reason: Reason) -> bool:
    """Return True if *reason* holds for a whole class, because it names no object, event or message of its run."""
    parts = reason.details.get("reasons", ())
    return not reason.object and reason.details.keys() <= GENERAL_DETAILS and all(map(_is_general, parts))


def _relocate(reason: Reason, place: str) -> Reason:
    """Return a general *reason* for the failure at another *place*."""
    if parts := reason.details.get("reasons"):
        return reason.with_details(reasons=tuple(_relocate(part, place) for part in parts))
    return reason.with_details(place=place) if "place" in reason.details else reason


class PodClass(NamedTuple):
    """Pods with equal *traits*. They are evicted *toleration_s* after their node is NotReady.

    Their start times differ by up to *jitter_s*, because of cached images and the phase of their probes.
    """

    traits: Hashable
    toleration_s: float
    jitter_s: float


def has_only_tested_fields(template: PodTemplate) -> bool:
    """Return True if estimates were tested on all the scheduling and volume fields of *template*.

    Rules about other pods must be preferences. For a required one, rescheduling shows that it is met, but not when.
    """
    spec = template.manifest.get("spec") or {}
    fields = {name for name, value in spec.items() if value}
    volume_fields = {name for volume in template.volumes for name, value in volume.items() if value is not None}
    return (
        fields <= NEUTRAL_FIELDS | TESTED_FIELDS
        and volume_fields <= TESTED_VOLUME_FIELDS
        and template.scheduler_name == "default-scheduler"
        and not (template.host_ports or template.pod_affinity.required or template.pod_anti_affinity.required)
        and all(spread.when_unsatisfiable == "ScheduleAnyway" for spread in template.topology_spread_constraints)
    )


class PodClassifier:
    """Classifies the pods of the cluster that *sweep* evaluates."""

    def __init__(self, sweep: FailureSweep):
        self._sweep, self._baseline, model = sweep, sweep.baseline, sweep.start.case.model
        self._state = state = sweep.baseline.timeline.state
        self._lifecycles = PodLifecycles(model.kubelet, model.pod_timings)
        self._recoveries_s = simulated_recoveries_s(state, model)
        self._fillable_disks = find_fillable_disks(state)
        self._with_quota = {quota["metadata"].get("namespace", "default") for quota in state.cluster.quotas}
        self._hpa_metrics = {Vertex(*hpa.target): repr(hpa.metrics) for hpa in state.cluster.autoscalers}
        self._autoscalers = {pool.autoscaler.workload for pool in state.cluster.node_pools if pool.autoscaler}
        unready = state.pod_owner[state.pod_active & ~state.pod_ready]
        self._lacks_network = bool(np.isin(unready, list(find_network_daemon_sets(state))).any())

    def classify(self, node: int, pods: Sequence[int]) -> list[PodClass] | None:
        """Return the class of each of the *pods* on the failing *node*, or None unless all have one."""
        state = self._state
        neighbours = pods_on_nodes(state, [node])
        if self._lacks_network or any(map(self._recovers_others, neighbours)):
            return None
        users = Counter(key for pod in neighbours for key in state.template_of(pod).claim_keys)
        classes = []
        for pod in pods:
            is_volume_shared = any(users[key] > 1 for key in state.template_of(pod).claim_keys)
            pod_class = None if is_volume_shared else self._classify_pod(node, pod)
            if pod_class is None:
                return None
            classes.append(pod_class)
        return classes

    def find_slowest_start_s(self) -> float:
        """Return the longest time that any application needs to be Ready once its container has started."""
        _, pods = np.unique(self._state.pod_template, return_index=True)
        lifecycles = (self._lifecycles.for_pod(self._state, pod) for pod in pods.tolist())
        starts_s = ((timing.ready_s, timing.min_ready_s, *timing.ranges_s.get("ready_s", ())) for timing in lifecycles)
        return max(map(max, starts_s))

    def _recovers_others(self, pod: int) -> bool:
        """Return True for the pod of an operator or a node autoscaler, without which others may take longer."""
        workload = self._baseline.intrinsic.pod_workloads[pod]
        is_operator = is_marked(self._state.template_of(pod)) and workload.kind != "DaemonSet"
        return is_operator or workload.key in self._autoscalers

    def _classify_pod(self, node: int, pod: int) -> PodClass | None:
        state, template = self._state, self._state.template_of(pod)
        if not has_only_tested_fields(template):
            return None
        workload, timing = self._baseline.intrinsic.pod_workloads[pod], self._lifecycles.for_pod(state, pod)
        needs = self._list_needs(workload)
        may_not_serve = timing.restarts_sealed or self._may_not_start(pod, template)
        if timing.ranges_s or may_not_serve or not all(map(self._baseline.is_unaffected, needs)):
            return None
        owner = None if state.pod_owner[pod] == NO_OWNER else state.owners[state.pod_owner[pod]]
        disruptions = NodeDisruption.FAILURE, NodeDisruption.FAILOVER
        blockers = [rescheduling_blocker(state, pod, [node], disruption) for disruption in disruptions]
        pool, software = find_pool(state.cluster.node_pools, state.nodes[node]), find_software(template)
        ordinal = int(state.pod_ordinal[pod]) if workload.kind == "StatefulSet" else None
        start_s, pull_s = timing.start_s + timing.min_ready_s, START_STEP_S * math.ceil(timing.pull_s / START_STEP_S)
        traits = (
            (workload.kind, owner and owner.replicas, ordinal),
            tuple(blocker and blocker.code for blocker in blockers),
            (zone_of(state.nodes[node]), pool and pool.name, self._hpa_metrics.get(workload)),
            tuple(map(self._describe_volume, template.claim_keys)),
            (software and software.name, needs, self._recoveries_s.get((workload.namespace, workload.name))),
            (timing.startup, timing.readiness, timing.liveness, timing.ready_s, timing.deadline_s),
            (template.termination_grace_period_s, start_s // START_STEP_S, pull_s),
        )
        probes_s = sum(probe.period_s for probe in (*timing.startup, *timing.readiness))
        return PodClass(traits, toleration_s(template.tolerations, [UNREACHABLE]), START_STEP_S + probes_s + pull_s)

    def _may_not_start(self, pod: int, template: PodTemplate) -> bool:
        """Return True if the replacement of *pod* may be rejected, wait for an operator, or fail on some node."""
        state = self._state
        return bool(
            pod in self._sweep.restarts.obstacles
            or is_marked(template)
            or template.namespace in self._with_quota
            or state.records.read(Images).never_pulled(template)
            or any(explain_disk_shortage(state, template, node) for node in self._fillable_disks)
        )

    def _list_needs(self, workload: Vertex) -> frozenset[Vertex]:
        """Return what a new pod of *workload* needs to start and be Ready, such as a webhook, registry or database."""
        graph, needs = self._baseline.graph, set[Vertex]()
        for edge in graph.direct_dependencies(workload):
            if edge.target.kind == VOLUME:
                providers = (provider.target for provider in graph.direct_dependencies(edge.target))
                needs.update(provider for provider in providers if provider.kind not in (NODE, ZONE, DISK))
            elif edge.affects_pods or edge.is_startup_dependency:
                needs.add(edge.target)
        return frozenset(needs)

    def _describe_volume(self, claim_key: str) -> Hashable:
        """Return what decides whether the volume of a PVC is attached, and how long detaching it takes."""
        claim = self._state.storage.claims.get(claim_key)
        volume = claim and self._state.storage.volumes.get(claim.volume)
        if not (claim and volume):
            return claim_key
        return claim.access_modes, volume.access_modes, volume.storage_class, volume.csi_driver, frozenset(volume.spec)
