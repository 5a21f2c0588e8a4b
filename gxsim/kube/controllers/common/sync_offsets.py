"""Random offsets of the cluster's periodic loops at t = 0, and the tie-breakers for races between them."""

from collections.abc import Callable
from dataclasses import dataclass

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.common.deletion import make_uid_generator
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet
from gxsim.util.rng import Streams

# Assumed: a preempted pod stops this much sooner or later than other pods that are deleted with it. That is too small
# to affect reported times, but decides a race. A preemptor tries its nominated node first, and otherwise takes any node
# that has become free (findNodesThatFitPod in kubernetes pkg/scheduler/schedule_one.go). Its victim can then return.
# There are only a few values, because each one costs a scheduling attempt for every Pending pod.
VICTIM_STOP_SHIFTS_S = (-0.015, -0.005, 0.005, 0.015)


def _zero_offset(row: int) -> float:
    return 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class SyncOffsets:
    """The time of each periodic loop's first pass, in seconds after t = 0.

    A scalar in place of an array applies to all nodes.
    """

    monitor_s: float
    pod_gc_s: float
    flush_s: float
    quota_s: float
    leases_s: NDArray[np.float64]  # (nodes,) last Lease renewal, at or before 0
    status_s: NDArray[np.float64]  # (nodes,) node status sync
    reconcile_s: NDArray[np.float64]  # (nodes,) pod status sync
    cloud_s: float = 0.0  # Cloud node lifecycle controller.
    eviction_s: NDArray[np.float64] | float = 0.0  # (nodes,) kubelet eviction manager
    image_gc_s: NDArray[np.float64] | float = 0.0  # (nodes,) image garbage collection
    relist_s: NDArray[np.float64] | float = 0.0  # (nodes,) container relist
    probe_share: Callable[[int], float] = _zero_offset  # pod -> fraction of the period before its first probe
    autoscaler_share: Callable[[int], float] = _zero_offset  # owner -> fraction of the period before its first HPA sync
    watch_jitter: float = 0.5  # Fraction added to a watch's back-off, from 0 to 1.
    component_start_s: float | None = None  # Time from a restart to the first pass; None uses the configured value.
    raced: frozenset[str] | None = None  # Nodes tainted by the pass that stops evictions; None decides by tokens.
    quarantine_first: bool = True  # A node's quarantine ends before a simultaneous pod GC pass.
    syncs_first: bool = True  # A Job's batched sync precedes simultaneous kubelet reports.
    node_order: tuple[str, ...] = ()  # Order in which the node monitor visits nodes; unlisted nodes come last.
    new_uid: Callable[[int], str] | None = None  # pod -> UID; the lowest is deleted first among equal pods
    eviction_order: Callable[[int], float] | None = None  # Sort key for pods whose tolerations expire together.
    drain_order: Callable[[int], float] | None = None  # Sort key for the pods that a drain evicts.
    victim_stop_shift_s: Callable[[int], float] = _zero_offset  # preempted pod -> how much later than usual it stops


def draw_sync_offsets(
    streams: Streams, state: ClusterState, control_plane: ControlPlane, kubelet: Kubelet
) -> SyncOffsets:
    """Draw each offset uniformly over its period. A node's or pod's offset does not depend on the other objects."""

    def per_node(purpose: str, period_s: float) -> NDArray[np.float64]:
        return streams.draw(f"kubelet/{purpose}", state.node_draw_key) * period_s

    def per_pod(purpose: str) -> Callable[[int], float]:
        return lambda pod: streams.draw_one(purpose, int(state.pod_draw_key[pod]))

    def draw_victim_stop_shift_s(pod: int) -> float:
        share = streams.draw_one("kubelet/victim-stops", int(state.pod_draw_key[pod]))
        return VICTIM_STOP_SHIFTS_S[int(share * len(VICTIM_STOP_SHIFTS_S))]

    return SyncOffsets(
        monitor_s=streams.draw_one("control-plane/node-monitor") * control_plane.node_monitor_period_s,
        pod_gc_s=streams.draw_one("control-plane/pod-gc") * control_plane.pod_gc_period_s,
        cloud_s=streams.draw_one("control-plane/cloud-nodes") * control_plane.node_monitor_period_s,
        flush_s=streams.draw_one("control-plane/flush") * control_plane.unschedulable_flush_period_s,
        quota_s=streams.draw_one("control-plane/quota") * control_plane.quota_sync_s,
        leases_s=-per_node("leases", kubelet.lease_renew_s),
        status_s=per_node("status", kubelet.status_period_s),
        reconcile_s=per_node("pod-status", kubelet.status_period_s),
        eviction_s=per_node("eviction", kubelet.eviction_period_s),
        image_gc_s=per_node("image-gc", kubelet.image_gc_period_s),
        relist_s=per_node("relist", kubelet.relist_s),
        probe_share=per_pod("kubelet/probes"),
        autoscaler_share=lambda owner: streams.draw_one("control-plane/autoscalers", state.owner_draw_key[owner]),
        watch_jitter=streams.draw_one("control-plane/watch-jitter"),
        node_order=tuple(sorted(node.name for node in state.nodes)),
        new_uid=make_uid_generator(streams, state),
        eviction_order=per_pod("taint-eviction"),
        drain_order=per_pod("drain"),
        victim_stop_shift_s=draw_victim_stop_shift_s,
    )
