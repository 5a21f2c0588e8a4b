"""Explain why a pod is not serving at the end of a run."""

import math
from collections.abc import Collection
from itertools import product

import numpy as np

from gxsim.kube.apiserver.pod_references import missing_configuration
from gxsim.kube.controllers.common.bad_revisions import current_revision, pod_revision
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.datastores.seals import is_sealed
from gxsim.kube.kubelet.image_pulls import NEVER_PULLED, Images
from gxsim.kube.kubelet.node_local_data import find_mount_error
from gxsim.kube.kubelet.peer_waits import is_holding_back_peers, is_waiting_for_peers
from gxsim.kube.kubelet.pod_network import find_missing_plugin
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_RUNNING,
    READY,
    ClusterState,
    Event,
    pod_top_owner,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.columns import NOT_CREATED
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.ownership import describe_unsimulated_owner
from gxsim.kube.state.records import APISERVER, CONTROLLERS, SCHEDULER
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.volume_nodes import describe_volume_topology, disk_nodes, volume_nodes
from gxsim.kube.state.workloads import Jobs
from gxsim.model.k8s.denial import OPERATOR, WEBHOOK, Denial
from gxsim.model.k8s.pod import REVISION_LABEL
from gxsim.simulation.dependencies.declared import PROBES
from gxsim.simulation.dependencies.graph import DNS, Dependency
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.probe_controller import LOOKUP
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import EVENT_LOOKBACK_S
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.results.degradations import OVER_QUOTA, describe_slow_etcd

# Causes that a change of the pod template can introduce.
TEMPLATE_CAUSES = (
    Cause.UNSCHEDULABLE,
    Cause.MISSING_PVC,
    Cause.IMAGE,
    Cause.IMAGE_NEVER_PULLED,
    Cause.LOCAL_IMAGE,
    Cause.PROBE,
    Cause.NOT_READY,
    Cause.CONFIGURATION,
)

WAITING_EVENTS = {"FailedAttachVolume": ReasonCode.ATTACH_FAILED, "ImagePullBackOff": ReasonCode.IMAGE_PULL_FAILED}


def etcd_reason(timeline: Timeline, time_s: float = math.inf) -> Reason:
    """Explain why etcd accepts no writes at the given time."""
    alarms = [event for event in timeline.fault_events if event.action == OVER_QUOTA and event.time_s <= time_s]
    if sum(1 if event.begins else -1 for event in alarms) > 0:
        return Reason(ReasonCode.ETCD_OVER_QUOTA)
    if message := describe_slow_etcd(timeline, time_s):
        return Reason(ReasonCode.ETCD_TOO_SLOW, details={"message": message})
    return Reason(ReasonCode.ETCD_NO_QUORUM)


def admission_reason(message: str, denial: Denial | None) -> Reason:
    """Classify the API server's rejection of a pod."""
    code = ReasonCode.REJECTED_BY_ADMISSION
    if denial and denial.rule == WEBHOOK:
        code = ReasonCode.REJECTED_BY_WEBHOOK
    elif denial and denial.rule == OPERATOR:
        code = ReasonCode.WAITS_FOR_OPERATOR
    elif denial and denial.exceeded_quota:
        code = ReasonCode.REJECTED_BY_QUOTA
    return Reason(code, denial.rule_name if denial else "", {"message": message, "denial": denial})


def missing_pvc_reason(timeline: Timeline, pod: int) -> Reason | None:
    """Return a reason if the pod mounts a PVC that does not exist at the end of the run."""
    state = timeline.state
    template = state.template_of(pod)
    for name in template.persistent_claims:
        if (key := f"{template.namespace}/{name}") in state.storage.claims:
            continue
        for event in reversed(timeline.events):
            if event.denial and (event.kind, event.name) == ("PersistentVolumeClaim", key):
                return Reason(ReasonCode.PVC_REJECTED, name, {"message": event.message, "denial": event.denial})
        return Reason(ReasonCode.PVC_NOT_FOUND, name)
    return None


def owner_blocker(state: ClusterState, pod: int) -> Reason | None:
    """Return a reason if no controller would recreate the pod on another node."""
    if state.details.pod_static[pod]:
        return Reason(ReasonCode.STATIC_POD)
    template = state.template_of(pod)
    if template.managed and returns_with_node(template):
        return Reason(ReasonCode.OPERATOR_POD_ON_NODE, template.managed.profile.title)
    if (owner := int(state.pod_owner[pod])) == NO_OWNER:
        name = describe_unsimulated_owner(state, pod)
        return Reason(ReasonCode.UNSIMULATED_OWNER, name) if name else Reason(ReasonCode.BARE_POD)
    return Reason(ReasonCode.DAEMON_SET_POD) if state.owners[owner].kind == "DaemonSet" else None


def volume_blocker(state: ClusterState, pod: int, nodes: Collection[int] | None = None) -> Reason | None:
    """Return a reason if a volume pins the pod to the given nodes, or by default to any single node.

    Local volumes come first. A network volume that all nodes reach pins nothing, since a new node would reach it too.
    """
    template, zonal = state.template_of(pod), None
    for name in template.persistent_claims:
        pvc = state.storage.claims.get(f"{template.namespace}/{name}")
        volume = state.storage.volumes.get(pvc.volume) if pvc else None
        if volume is None:
            continue
        reaching = volume_nodes(state, volume)
        if nodes is not None and not set(nodes).issuperset(reaching):
            continue
        if disk_nodes(state, volume):
            return Reason(ReasonCode.LOCAL_VOLUME, name)
        if len(reaching) < len(state.nodes) and (nodes is not None or len(reaching) == 1):
            zonal = zonal or Reason(ReasonCode.ZONAL_VOLUME, name, {"zone": describe_volume_topology(volume)})
    return zonal


class PodReasons:
    """Explains pods from a run's final state and events. With ``health`` it also finds failed dependencies."""

    def __init__(self, timeline: Timeline, health: Health | None = None):
        state = timeline.state
        self.state, self.timeline, self.health = state, timeline, health
        self.last_events: dict[tuple[str, str, str], Event] = {}
        for event in timeline.events:
            key = event.kind, event.name, event.reason
            if key not in self.last_events or _last_s(event) >= _last_s(self.last_events[key]):
                self.last_events[key] = event
        self.lost_volumes = state.records.get_or_create(LostDisks).volumes

    def explain_pod(self, pod: int) -> Reason | None:
        """Explain why *pod* does not serve or, if it is gone, why it has no replacement. None if it serves."""
        state, node = self.state, int(self.state.pod_node[pod])
        if not state.pod_exists[pod] or state.pod_phase[pod] > PHASE_RUNNING:
            if returns_with_node(state.template_of(pod)):
                return owner_blocker(state, pod)
            return self.explain_missing_pod(int(state.pod_owner[pod]))
        if volume := self._volume_reason(pod):
            return volume
        if node != PENDING and self._is_node_down(node):
            return self._failed_node_reason(pod, node)
        reason = self._pending_reason(pod) if node == PENDING else self._kubelet_reason(pod)
        if reason and reason.cause in TEMPLATE_CAUSES and _has_withdrawn_revision(state, pod):
            return reason.wrap(ReasonCode.OLD_REVISION)
        if reason and reason.cause in (*TEMPLATE_CAUSES, Cause.STARTING) and self._is_past_deadline(pod):
            return reason.with_details(is_past_deadline=True)
        return reason

    def _is_past_deadline(self, pod: int) -> bool:
        """Return True if *pod* belongs to a Deployment rollout that has exceeded its progress deadline."""
        state, root = self.state, pod_top_owner(self.state, pod)
        if root == NO_OWNER:
            return False
        event = self.last_events.get(("Deployment", pod_workload_key(state, pod), "ProgressDeadlineExceeded"))
        if event is None or _last_s(event) < state.pod_created_s[pod]:
            return False
        has_earlier = sum(owner.parent == root for owner in state.owners) > 1
        return has_earlier and pod_revision(state, pod) == current_revision(state, root)

    def explain_missing_pod(self, owner: int) -> Reason:
        """Explain why the controller in row *owner* has not created a pod that it should have."""
        if owner == NO_OWNER:
            return Reason(ReasonCode.BARE_POD)
        if self.state.owners[owner].kind == "Job" and self.state.records.get_or_create(Jobs).is_decided(owner):
            return Reason(ReasonCode.JOB_FAILED)
        if halted := self._control_plane_reason():
            return halted
        if rejection := self.last_rejection(owner):
            return rejection
        controller = self.state.owners[owner]
        if controller.kind == "StatefulSet" and controller.workload.pod_management_policy != "Parallel":
            unready = np.flatnonzero(self.state.pod_exists & (self.state.pod_owner == owner) & ~self.state.pod_ready)
            if len(unready):
                first = min(unready.tolist(), key=lambda pod: int(self.state.pod_ordinal[pod]))
                return Reason(ReasonCode.WAITS_FOR_ORDINAL, self.state.pod_names[first])
        return Reason(ReasonCode.NOT_CREATED_YET, details={"kind": controller.kind})

    # ---- the control plane ----------------------------------------------------------------------------------------

    def _control_plane_reason(self, process: str = CONTROLLERS) -> Reason | None:
        """Return why the control plane, of which *process* is needed, cannot act at the end of the run, or None."""
        if not self._final_level("etcd_quorum", 1.0) or self._final_level("etcd_too_slow", 0.0):
            return etcd_reason(self.timeline)
        if self._final_level("control_plane", 1.0):
            return None
        if not self.state.records.read(BrokenComponents).stopped:
            return Reason(ReasonCode.CONTROL_PLANE_DOWN)
        return explain_stopped_component(self.state, (APISERVER, process))

    def _final_level(self, name: str, blank: float) -> float:
        """Return the last value that the Timeline recorded for the level *name*, or *blank* if there is none."""
        values = self.timeline.levels(name)[1]
        return float(values[-1]) if len(values) else blank

    def last_rejection(self, owner: int) -> Reason | None:
        """Return the last admission rejection for *owner* or one of its children, or None."""
        owners = self.state.owners
        rows = [row for row, other in enumerate(owners) if row == owner or other.parent == owner]
        keys = [(owners[row].kind, owners[row].key, reason) for row in rows for reason in NOT_CREATED]
        events = [self.last_events[key] for key in keys if key in self.last_events]
        if not events:
            return None
        last = max(events, key=_last_s)
        return admission_reason(last.message, last.denial)

    def denial(self, owner: int) -> Denial | None:
        """Return the API server's last decision against a pod of the controller."""
        return reason.denial if (reason := self.last_rejection(owner)) else None

    # ---- one pod --------------------------------------------------------------------------------------------------

    def _is_node_down(self, node: int) -> bool:
        state = self.state
        return bool(state.node_down[node] or state.node_kubelet_down[node] or not state.node_exists[node])

    def _volume_reason(self, pod: int) -> Reason | None:
        """Return a reason if a volume of *pod* is lost, or is on or being provisioned by a failed node."""
        state = self.state
        template = state.template_of(pod)
        for name in template.claims:
            pvc = state.storage.claims.get(f"{template.namespace}/{name}")
            if pvc is not None and not pvc.bound and pvc.selected_node in state.node_index:
                node_name = pvc.selected_node
                if state.node_down[state.node_index[node_name]]:
                    return Reason(ReasonCode.PROVISIONING_NODE_DOWN, name, {"node": node_name})
            volume = state.storage.volumes.get(pvc.volume) if pvc else None
            if volume is None:
                continue
            lost = self.lost_volumes.get(volume.name)
            if lost and (self._is_node_down(lost.node) or not lost.starts_empty):
                is_tried = state.pod_node[pod] == lost.node and not self._is_node_down(lost.node)
                reason = Reason(ReasonCode.VOLUME_LOST, name)
                return reason.wrap(ReasonCode.LOST_VOLUME_NOT_MOUNTED, name) if is_tried else reason
            nodes = volume_nodes(state, volume)
            if not nodes or not all(state.node_down[node] or not state.node_exists[node] for node in nodes):
                continue
            if disks := disk_nodes(state, volume):
                names = tuple(state.nodes[node].name for node in disks)
                return Reason(ReasonCode.VOLUME_NODE_DOWN, name, {"nodes": names})
            if area := describe_volume_topology(volume):
                return Reason(ReasonCode.VOLUME_ZONE_DOWN, name, {"zone": area})
        return None

    def _pending_reason(self, pod: int) -> Reason | None:
        """Explain why *pod* has not been scheduled."""
        if self.state.template_of(pod).scheduling_gates:
            return Reason(ReasonCode.SCHEDULING_GATED)
        if halted := self._control_plane_reason(SCHEDULER):
            return halted
        event = self.last_events.get(("Pod", self.state.pod_key(pod), "FailedScheduling"))
        if event is None:
            return Reason(ReasonCode.NOT_SCHEDULED_YET)
        if missing_pvc := missing_pvc_reason(self.timeline, pod):
            return missing_pvc
        details = {"fit_error": event.fit_error}
        if (volume := volume_blocker(self.state, pod)) is None:
            return Reason(ReasonCode.UNSCHEDULABLE, details=details)
        if volume.code is ReasonCode.LOCAL_VOLUME:
            return Reason(ReasonCode.UNSCHEDULABLE_ON_VOLUME_NODE, volume.object, details)
        return Reason(ReasonCode.UNSCHEDULABLE_IN_VOLUME_ZONE, volume.object, details)

    def _failed_node_reason(self, pod: int, node: int) -> Reason | None:
        """Explain why *pod* has not been rescheduled from the failed *node*."""
        state, name = self.state, self.state.nodes[node].name
        if pod_workload_kind(state, pod) == "DaemonSet":
            return Reason(ReasonCode.DAEMON_SET_POD)
        if halted := self._control_plane_reason():
            return halted
        if state.template_of(pod).node_name:
            return Reason(ReasonCode.NODE_NAME, name)
        if state.pod_terminating[pod]:
            return Reason(ReasonCode.STUCK_TERMINATING, name)
        if state.node_ready[node] == READY:
            return Reason(ReasonCode.FAILURE_NOT_DETECTED, name)
        taints = [taint for taint in state.taints[node] if taint.effect == "NoExecute"]
        if not taints:
            return Reason(ReasonCode.EVICTIONS_PAUSED, name)
        wait_s = toleration_s(state.template_of(pod).tolerations, taints)
        return Reason(ReasonCode.TOLERATES_FAILURE, details={"toleration_s": wait_s})

    def _dependency_reason(self, pod: int) -> Reason | None:
        """Return a reason if a failed dependency blocks the start-up or the probes of *pod*."""
        if self.health is None:
            return None
        runs, states = self.state.pod_running[pod], self.health.states
        dependencies = self.health.graph.direct_dependencies(self.health.intrinsic.pod_workloads[pod])
        for dependency in sorted(dependencies, key=lambda edge: edge.older_than_s or 0.0):
            target = dependency.target.title
            if PROBES.get(dependency.kind) == "readiness_probe" and runs and states.overall(DNS).states[-1] == FAILS:
                return Reason(ReasonCode.PROBE_DNS_DOWN, target)
            probe = PROBES.get(dependency.kind, "").replace("_", " ") if runs or self.state.pod_restarts[pod] else ""
            if probe and (partitioned := _partition_reason(self.health, pod, dependency, probe)):
                return partitioned
            if states.target_state(dependency).states[-1] != FAILS:
                continue
            denial = self.health.find_denial(dependency, self.health.timeline.horizon_s)
            details = {"probe": probe, "policy": denial.why if denial else ""}
            if probe:
                code = ReasonCode.PROBE_TARGET_DENIED if denial else ReasonCode.PROBE_TARGET_DOWN
                return Reason(code, target, details)
            if dependency.blocks_startup and not runs:
                code = ReasonCode.STARTUP_DEPENDENCY_DENIED if denial else ReasonCode.STARTUP_DEPENDENCY_DOWN
                return Reason(code, target, details)
        return None

    def _kill_reason(self, pod: int) -> Reason | None:
        """Return a reason if a probe or the OOM killer last restarted the containers of *pod*."""
        key, restarts = self.state.pod_key(pod), int(self.state.pod_restarts[pod])
        events = [self.last_events.get(("Pod", key, reason)) for reason in ("Killing", "OOMKilling")]
        last = max(filter(None, events), key=_last_s, default=None)
        if last is None or last.time_s < self.state.details.pod_exited_s[pod] - EVENT_LOOKBACK_S:
            return None
        if last.reason == "OOMKilling":
            return Reason(ReasonCode.OOM_KILLED, details={"restarts": restarts})
        if not last.probe:
            return None
        return Reason(ReasonCode.KILLED_BY_PROBE, details={"probe": last.probe, "restarts": restarts})

    def _kubelet_reason(self, pod: int) -> Reason | None:
        """Explain why *pod*, which is on a healthy node, does not serve. None if it does."""
        state = self.state
        if state.pod_terminating[pod]:
            return Reason(ReasonCode.TERMINATING)
        if state.details.pod_lacks[pod] and (lacking := self._dependency_reason(pod)):
            return lacking
        if state.pod_restarts[pod] and not state.pod_ready[pod] and (killing := self._kill_reason(pod)):
            return killing
        if not state.pod_running[pod]:
            return self._not_running(pod)
        if pod in state.degradations.severed:
            return Reason(ReasonCode.POD_PARTITIONED)
        if state.pod_stalled[pod]:
            return Reason(ReasonCode.POD_HANGS)
        if is_sealed(state, pod):
            return Reason(ReasonCode.SEALED)
        if not state.pod_answering[pod] and not state.pod_restarts[pod]:
            return Reason(ReasonCode.APPLICATION_STARTING)
        if state.pod_ready[pod]:
            return None
        if not is_waiting_for_peers(state, pod):
            return Reason(ReasonCode.POD_NOT_READY)
        return Reason(ReasonCode.WAITS_FOR_PEERS if is_holding_back_peers(state, pod) else ReasonCode.PEERS_DOWN)

    def _not_running(self, pod: int) -> Reason:
        """Explain why the containers of a bound pod are not running."""
        state = self.state
        template = state.template_of(pod)
        if message := find_mount_error(state, pod):
            return Reason(ReasonCode.HOST_PATH_NOT_MOUNTED, details={"message": message})
        if (plugin := find_missing_plugin(state, pod)) is not None:
            return Reason(ReasonCode.NO_POD_NETWORK, state.owners[plugin].key)
        images, node = state.records.get_or_create(Images), int(state.pod_node[pod])
        if hosts := images.find_failed_registries(state, template, node):
            return Reason(ReasonCode.REGISTRY_DOWN, hosts[0])
        if pod in images.without_disk:
            return Reason(ReasonCode.NO_DISK_FOR_IMAGES, details={"message": images.without_disk[pod]})
        if image := images.unpullable(state, template, node):
            code = ReasonCode.IMAGE_NEVER_PULLED if image.reason == NEVER_PULLED else ReasonCode.IMAGE_IN_NO_REGISTRY
            return Reason(code, details={"message": image.why})
        for event_reason, code in WAITING_EVENTS.items():
            if event := self.last_events.get(("Pod", state.pod_key(pod), event_reason)):
                return Reason(code, details={"message": event.message})
        if state.pod_restarts[pod]:
            return Reason(ReasonCode.CRASH_LOOP, details={"restarts": int(state.pod_restarts[pod])})
        if missing := missing_configuration(state.cluster, template):
            return Reason(ReasonCode.MISSING_CONFIGURATION, details={"message": missing.message})
        return Reason(ReasonCode.CONTAINERS_STARTING)


def _partition_reason(health: Health, pod: int, dependency: Dependency, probe: str) -> Reason | None:
    """Return a reason if a partition separates the pod from its probe's target, or from DNS."""
    codes = ((dependency, ReasonCode.PROBE_TARGET_PARTITIONED), (LOOKUP, ReasonCode.PROBE_DNS_PARTITIONED))
    for partition, (needed, code) in product(health.partitions, codes):
        if partition.blocked_state([pod], needed, directly=True).at(health.timeline.horizon_s) == FAILS:
            return Reason(code, dependency.target.title, {"probe": probe, "fault": partition.cut.fault})
    return None


def _has_withdrawn_revision(state: ClusterState, pod: int) -> bool:
    """Return True if a StatefulSet's *pod* has neither the pre-rollout template nor the current one.

    A rollback does not replace it while it is not Ready. See "Forced rollback" in
    kubernetes.io/docs/concepts/workloads/controllers/statefulset, and kubernetes/kubernetes issue 67250.
    """
    if pod_workload_kind(state, pod) != "StatefulSet":
        return False
    owner = state.owners[state.pod_owner[pod]]
    label = state.template_of(pod).labels.get(REVISION_LABEL)
    wanted = (None, revision_label(owner), revision_label(owner, owner.current_template))
    return owner.current_template is not None and label not in wanted


def _last_s(event: Event) -> float:
    """Return when *event* last occurred."""
    return event.time_s if event.last_s is None else event.last_s
