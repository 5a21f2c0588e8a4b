"""cluster-autoscaler's scale-down: it removes underused nodes whose pods may be evicted and fit elsewhere.

Sources, in cluster-autoscaler 1.36: core/scaledown/eligibility/eligibility.go and simulator/drainability/rules.
"""

from collections import Counter
from collections.abc import Container, Iterator, Sequence
from contextlib import suppress

import numpy as np

from gxsim.kube.controllers.disruption.pdb import compute_pdb_status, pdbs_for_pod
from gxsim.kube.kubelet.node_local_data import IN_MEMORY
from gxsim.kube.node_pools.capacity import ClusterTotals, PoolUsage, pool_members
from gxsim.kube.node_pools.cluster_autoscaler import are_too_many_unready
from gxsim.kube.node_pools.disruption import (
    Blocker,
    KeepCause,
    NodeDecision,
    evacuate,
    is_older_than,
    pods_to_move,
    snapshot_pod,
)
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, pod_workload_kind
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.model.k8s.node_pool import CLUSTER_LIMIT_FLAGS, AutoscalerFlags, NodeAutoscaler, NodePool
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.release import Release

# utils/drain/drain.go, utils/pod/pod.go and core/scaledown/eligibility/eligibility.go
SAFE_TO_EVICT = "cluster-autoscaler.kubernetes.io/safe-to-evict"
SAFE_TO_EVICT_VOLUMES = f"{SAFE_TO_EVICT}-local-volumes"
DAEMON_SET_POD = "cluster-autoscaler.kubernetes.io/daemonset-pod"
SCALE_DOWN_DISABLED = "cluster-autoscaler.kubernetes.io/scale-down-disabled"
TO_BE_DELETED = "ToBeDeletedByClusterAutoscaler"  # utils/taints/taints.go
SYSTEM_NAMESPACE = "kube-system"
# --blocking-system-pod-distruption-timeout (sic), and the release that added it
SYSTEM_POD_BLOCKS_S, SYSTEM_POD_TIMEOUT_SINCE = 3600.0, (1, 33)
REPLICATED_KINDS = ("ReplicationController", "Job", "ReplicaSet", "StatefulSet")
GPU = "nvidia.com/gpu"


def decide(
    state: ClusterState, pools: Sequence[NodePool], profile: SchedulerProfile, nodes: Container[int], max_trials: int
) -> Iterator[NodeDecision]:
    """Yield the decision on each of *nodes* in *pools*, trying the *max_trials* emptiest candidates in turn."""
    autoscaler = pools[0].autoscaler
    assert autoscaler is not None
    state = _without_expendable_pods(state, autoscaler.flags)
    sizes = Counter({pool.name: PoolUsage(state, pool).size for pool in pools})
    candidates: dict[int, NodePool] = {}
    for pool in pools:
        common = [*_find_pool_blockers(state, pool, autoscaler.flags, sizes[pool.name])]
        for node in pool_members(state, pool):
            if node not in nodes:
                continue
            if blockers := (*common, *_find_node_blockers(state, node, autoscaler)):
                yield NodeDecision(node=node, pool=pool, blockers=blockers)
            else:
                candidates[node] = pool
    order = sorted(candidates, key=lambda node: (len(_pods_to_move(state, node)), state.nodes[node].name))
    current, full_sizes = state, sizes.copy()
    minima = autoscaler.flags.cluster_minima
    totals = ClusterTotals.from_state(state) if minima else ClusterTotals()
    for position, node in enumerate(order):
        pool = candidates[node]
        if position >= max_trials:
            yield NodeDecision(node=node, pool=pool, blockers=(Blocker(KeepCause.NOT_CHECKED),))
            continue
        after = evacuate(current, [node], _pods_to_move(current, node), profile, order)
        blockers = tuple(Blocker(KeepCause.NO_FIT, pod) for pod in after.left)
        is_left_over = False
        if blockers and sizes != full_sizes:
            alone = evacuate(state, [node], _pods_to_move(state, node), profile, order)
            is_left_over = not alone.left
            blockers = tuple(Blocker(KeepCause.NO_FIT, pod) for pod in alone.left) or (Blocker(KeepCause.NO_FIT),)
        if sizes[pool.name] <= pool.min_nodes and (is_left_over or not blockers):
            blockers, is_left_over = (Blocker(KeepCause.AT_MINIMUM, limit=pool.min_nodes),), True
        if not blockers and (minimum := totals.violated_minimum(state.nodes[node], minima)):
            blockers = (Blocker(KeepCause.AT_CLUSTER_MINIMUM, setting=CLUSTER_LIMIT_FLAGS[minimum[0]]),)
            is_left_over = sizes != full_sizes
        if not blockers and pool.limits is None:
            blockers = (Blocker(KeepCause.UNKNOWN_SETTINGS, setting="minimum size"),)
        if not blockers:
            current = after.state
            sizes[pool.name] -= 1
            totals.remove(state.nodes[node])
        yield NodeDecision(node=node, pool=pool, blockers=blockers, is_left_over=is_left_over)


def _without_expendable_pods(state: ClusterState, flags: AutoscalerFlags) -> ClusterState:
    """Return a copy of *state* without the pods below the priority cutoff (RunOnce in core/static_autoscaler.go)."""
    trial = trial_state(state, with_history=False)
    for pod in pods_on_nodes(state, range(len(state.nodes))):
        if state.template_of(pod).priority < flags.expendable_pods_priority_cutoff:
            trial.delete(pod, keep_claims=True)
    return trial


def _find_pool_blockers(state: ClusterState, pool: NodePool, flags: AutoscalerFlags, size: int) -> Iterator[Blocker]:
    if not flags.scale_down_enabled:
        yield Blocker(KeepCause.DISABLED, setting="--scale-down-enabled=false")
    if are_too_many_unready(state, np.flatnonzero(state.node_exists).tolist(), flags):
        yield Blocker(KeepCause.TOO_MANY_UNREADY)
    if size <= pool.min_nodes:
        yield Blocker(KeepCause.AT_MINIMUM, limit=pool.min_nodes)


def _find_node_blockers(state: ClusterState, node: int, autoscaler: NodeAutoscaler) -> Iterator[Blocker]:
    flags = autoscaler.flags
    if any(taint.key == TO_BE_DELETED for taint in state.nodes[node].taints):
        yield Blocker(KeepCause.BEING_DELETED)
    resource, share = measure_utilisation(state, node, flags)
    limit = flags.scale_down_gpu_utilization_threshold if resource == GPU else flags.scale_down_utilization_threshold
    if share > limit:
        yield Blocker(KeepCause.UTILISATION, setting=resource, value=share, limit=limit)
    yield from find_eviction_blockers(state, node, autoscaler)


def measure_utilisation(state: ClusterState, node: int, flags: AutoscalerFlags) -> tuple[str, float]:
    """Return the most requested of CPU and memory on *node*, or else its GPUs, with the requested share.

    Source: Calculate in simulator/utilization/info.go.
    """
    requested, allocatable = state.requested[node].copy(), state.allocatable[node].copy()
    for pod in pods_on_nodes(state, [node]):
        is_ignored = flags.ignore_daemonsets_utilization and _is_daemon(state, pod)
        if is_ignored or (flags.ignore_mirror_pods_utilization and state.pod_static[pod]):
            requested -= state.requests_of(pod)
            allocatable -= state.requests_of(pod)
    names = [GPU] if state.nodes[node].allocatable.get(GPU) else ["cpu", "memory"]
    columns = {name: state.resource_index[name] for name in names}
    shares = {name: float(requested[column] / max(allocatable[column], 1)) for name, column in columns.items()}
    return max(shares.items(), key=lambda entry: entry[1])


def find_eviction_blockers(state: ClusterState, node: int, autoscaler: NodeAutoscaler) -> Iterator[Blocker]:
    """Yield the annotation of *node* and its pods that keep *autoscaler* from draining it."""
    if state.nodes[node].annotations.get(SCALE_DOWN_DISABLED) == "true":
        yield Blocker(KeepCause.NODE_ANNOTATION, setting=SCALE_DOWN_DISABLED)
    for pod in _pods_to_move(state, node):
        yield from (Blocker(cause, pod) for cause in _find_pod_causes(state, pod, autoscaler))


def _find_pod_causes(state: ClusterState, pod: int, autoscaler: NodeAutoscaler) -> Iterator[KeepCause]:
    """Yield why *pod* blocks the drain (Default in simulator/drainability/rules/rules.go)."""
    template, flags = state.template_of(pod), autoscaler.flags
    mark, pdbs = template.annotations.get(SAFE_TO_EVICT), pdbs_for_pod(state, pod)
    if mark == "true":
        return
    if mark == "on-completion":
        yield KeepCause.RUNS_TO_COMPLETION
        return
    kind = _controller_kind(state, pod)
    if not kind or (flags.skip_nodes_with_custom_controller_pods and kind not in REPLICATED_KINDS):
        yield KeepCause.NOT_REPLICATED
    is_system = flags.skip_nodes_with_system_pods and template.namespace == SYSTEM_NAMESPACE and not pdbs
    if is_system and _has_outlived_protection(state, pod, autoscaler):
        return  # That rule then allows the eviction, so the later ones are skipped.
    if mark == "false":
        yield KeepCause.NOT_SAFE_TO_EVICT
    else:
        if flags.skip_nodes_with_local_storage and has_local_volume(template):
            yield KeepCause.LOCAL_STORAGE
        if is_system:
            yield KeepCause.SYSTEM_POD
    if any(compute_pdb_status(state, pdb).disruptions_allowed < 1 for pdb in pdbs):
        yield KeepCause.PDB


def _controller_kind(state: ClusterState, pod: int) -> str:
    """Return the kind of the pod's controller, or "" for a bare pod."""
    if (given := snapshot_pod(state, pod)) and given.owner:
        return given.owner.kind
    owner = int(state.pod_owner[pod])
    return "" if owner == NO_OWNER else state.owners[owner].kind


def _has_outlived_protection(state: ClusterState, pod: int, autoscaler: NodeAutoscaler) -> bool:
    """Return True if the system *pod* is old enough to be evicted. A managed autoscaler has its cluster's version."""
    version, given = autoscaler.version, snapshot_pod(state, pod)
    with suppress(ValueError):
        version = version or (1, Release.parse(state.nodes[state.pod_node[pod]].kubelet_version).minor)
    is_old = given is not None and is_older_than(state, given.created_unix_s, SYSTEM_POD_BLOCKS_S)
    return is_old and version is not None and version >= SYSTEM_POD_TIMEOUT_SINCE


def _is_daemon(state: ClusterState, pod: int) -> bool:
    annotations = state.template_of(pod).annotations
    return pod_workload_kind(state, pod) == "DaemonSet" or annotations.get(DAEMON_SET_POD) == "true"


def _pods_to_move(state: ClusterState, node: int) -> list[int]:
    return [pod for pod in pods_to_move(state, [node]) if not _is_daemon(state, pod)]


def has_local_volume(template: PodTemplate) -> bool:
    """Return True if *template* has a hostPath or disk-backed emptyDir that is not annotated as safe to evict."""
    safe = template.annotations.get(SAFE_TO_EVICT_VOLUMES, "").split(",")
    return any(
        "hostPath" in volume or (volume.get("emptyDir") or {}).get("medium", "") != IN_MEMORY
        for volume in template.volumes
        if volume["name"] not in safe and ("hostPath" in volume or "emptyDir" in volume)
    )
