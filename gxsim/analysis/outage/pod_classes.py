"""Sort pods into classes whose members take equally long to serve again after their node fails.

A class holds what the controllers and the kubelet read on the way to a replacement. A pod has none if its recovery also
depends on what else happens in the run, such as the node that it gets or the state of an operator. Nor has a pod with a
field on which the estimates were not compared with runs. To allow another field, add it to that test first.
"""

import math
from collections import Counter
from collections.abc import Hashable, Sequence
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.displaced_pods import NodeDisruption, pods_on_nodes, rescheduling_blocker
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.image_disk import explain_disk_shortage, find_fillable_disks
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.pod_network import find_network_daemon_sets
from gxsim.kube.kubelet.pod_timing import PodLifecycles
from gxsim.kube.state import NO_OWNER
from gxsim.kube.state.operators import is_marked
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.node_pool import find_pool
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.graph import DISK, NODE, VOLUME, ZONE, Vertex
from gxsim.simulation.storage.recovery import simulated_recoveries_s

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
        return max(
            max(timing.ready_s, timing.min_ready_s, *timing.ranges_s.get("ready_s", ())) for timing in lifecycles
        )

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
        blockers = [
            rescheduling_blocker(state, pod, [node], kind) for kind in (NodeDisruption.FAILURE, NodeDisruption.FAILOVER)
        ]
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
