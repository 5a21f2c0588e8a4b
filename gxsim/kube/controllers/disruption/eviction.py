"""The Eviction API, which enforces PDBs, and ``kubectl drain`` (pkg/registry/core/pod/storage/eviction.go, pkg/drain).

``status.disruptedPods`` is not modeled, because an eviction deletes its pod in the same instant.
"""

import math
from collections.abc import Callable

from msgspec import Struct

from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.informer import TOLERANCE_S, Informer
from gxsim.kube.controllers.disruption.pdb import PDBStatus, PDBStatuses, pdbs_for_pod
from gxsim.kube.state import NO_OWNER, PHASE_PENDING, PHASE_RUNNING, ClusterState, Event
from gxsim.kube.state.idle_retries import SkippedRetries
from gxsim.kube.state.operators import ReleasedPDBs
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.control_plane import ControlPlane

TOO_MANY_REQUESTS, INTERNAL_SERVER_ERROR = 429, 500
# kubectl starts one goroutine per pod (evictPods in k8s.io/kubectl/pkg/drain/drain.go), and they reach the rate limiter
# of its client in any order: DefaultQPS and DefaultBurst in client-go rest/config.go.
CLIENT_QPS, CLIENT_BURST = 5.0, 10
MULTIPLE_PDBS_MESSAGE = (
    "This pod has more than one PodDisruptionBudget, which the eviction subresource does not support."
)


class EvictionError(Struct, frozen=True):
    """An error from the Eviction API. Only HTTP 429 is retried."""

    code: int
    message: str
    pdbs: tuple[PodDisruptionBudget, ...]


class NodeDrain(Struct):
    """A running ``kubectl drain``. ``next_try_s`` holds the pods to evict, and ``evicted`` those not yet gone."""

    node: int
    deadline_s: float
    next_try_s: dict[int, float]
    evicted: dict[int, None] = {}
    blocked: dict[int, Event] = {}  # pod -> Event of its last blocked eviction
    failed: dict[str, str] = {}  # pod key -> permanent eviction error


class Drains(Struct):
    """State record of the running drains, by node row."""

    by_node: dict[int, NodeDrain] = {}


class Eviction:
    """Evicts pods subject to their PDBs, and runs drains.

    *order* maps a pod to its sort key among the evictions of a drain. Without it, pods are evicted by name.
    """

    def __init__(
        self,
        control_plane: ControlPlane,
        informer: Informer,
        pdb_statuses: PDBStatuses,
        drains: Drains,
        order: Callable[[int], float] | None = None,
    ):
        self.control_plane, self.informer, self.pdb_statuses = control_plane, informer, pdb_statuses
        self.drains, self.order = drains.by_node, order

    # ---- kubectl drain ------------------------------------------------------------------------------------------

    def drain(self, state: ClusterState, node: int, now: float) -> None:
        """Start draining *node* as with ``--ignore-daemonsets --force``. DaemonSet and static pods stay."""
        self.informer.sync(state)
        static = state.details.pod_static  # mirrorPodFilter in k8s.io/kubectl/pkg/drain/filters.go
        pods = [pod for pod in self.informer.pods_on(node) if not _is_daemon(state, pod) and not static[pod]]
        if self.order is not None:
            pods.sort(key=self.order)
        timeout_s = self.control_plane.drain_timeout_s
        tries_s = {pod: now + max(0, number - CLIENT_BURST) / CLIENT_QPS for number, pod in enumerate(pods, 1)}
        self.drains[node] = NodeDrain(node, now + timeout_s if timeout_s else math.inf, tries_s)

    def stop_drain(self, node: int) -> None:
        """Cancel the drain of *node*, if one is running."""
        self.drains.pop(node, None)

    def has_refused_at(self, time_s: float) -> bool:
        """Return True if the latest refusal of some pod's eviction in a running drain was at *time_s*."""
        return any(event.time_s == time_s for drain in self.drains.values() for event in drain.blocked.values())

    def reconcile(self, state: ClusterState, now: float) -> bool:
        """Attempt the due evictions and end the finished or timed-out drains. Return True if a pod was evicted."""
        changed = False
        for drain in list(self.drains.values()):
            if drain.deadline_s <= now + TOLERANCE_S:
                self._give_up(state, drain, now)
                continue
            for pod, try_s in list(drain.next_try_s.items()):
                if try_s <= now + TOLERANCE_S:
                    changed |= self._try_evict(state, drain, pod, now)
            drain.evicted = {pod: None for pod in drain.evicted if state.pod_exists[pod]}
            if not drain.next_try_s and not drain.evicted:
                self._finish(state, drain, now)
        return changed

    def due(self, state: ClusterState, now: float) -> float:
        times = (s for drain in self.drains.values() for s in (drain.deadline_s, *drain.next_try_s.values()))
        return min(times, default=math.inf)

    def busy_s(self, state: ClusterState, now: float, still_s: float) -> float:
        """Return when a drain next acts, ignoring evictions blocked since the last change at *still_s*."""
        times_s = [drain.deadline_s for drain in self.drains.values()]
        for drain in self.drains.values():
            times_s += [try_s for pod, try_s in drain.next_try_s.items() if not _is_idle(drain, pod, still_s)]
        return min(times_s, default=math.inf)

    def skip(self, state: ClusterState, still_s: float, until_s: float) -> None:
        """Fast-forward to *until_s*, counting the retries of evictions that have been blocked since *still_s*."""
        retry_s = self.control_plane.drain_retry_s
        for drain in self.drains.values():
            for pod, try_s in drain.next_try_s.items():
                if _is_idle(drain, pod, still_s) and (tries := SkippedRetries.before(until_s, try_s, retry_s)).times:
                    state.emit(tries.aggregate(drain.blocked[pod]))
                    drain.next_try_s[pod] = tries.last_s + retry_s

    def _finish(self, state: ClusterState, drain: NodeDrain, now: float) -> None:
        """End a drain whose pods are all gone or have failed to evict, and emit the outcome."""
        del self.drains[drain.node]
        name = state.nodes[drain.node].name
        if drain.failed:
            errors = "; ".join(f"error when evicting pods/{pod}: {message}" for pod, message in drain.failed.items())
            state.emit(Event(now, "Node", name, "DrainFailed", f"unable to drain node {name}: {errors}"))
        else:
            state.emit(Event(now, "Node", name, "NodeDrained", f"node/{name} drained"))

    def _give_up(self, state: ClusterState, drain: NodeDrain, now: float) -> None:
        """End a drain that has timed out. The node stays cordoned."""
        del self.drains[drain.node]
        name = state.nodes[drain.node].name
        pods = [state.pod_key(pod) for pod in (*drain.next_try_s, *drain.evicted)]
        message = f"unable to drain node {name}: global timeout reached with {', '.join(pods)} left"
        state.emit(Event(now, "Node", name, "DrainFailed", message))

    def _try_evict(self, state: ClusterState, drain: NodeDrain, pod: int, now: float) -> bool:
        """Attempt to evict one pod of *drain*, schedule a retry if it is blocked, and return True if it was evicted."""
        if not state.pod_exists[pod]:
            del drain.next_try_s[pod]
            return False
        error = self.evict(state, pod, now)
        if error is not None:
            drain.blocked[pod] = Event(now, "Pod", state.pod_key(pod), "EvictionRefused", error.message)
            state.emit(drain.blocked[pod])
            drain.next_try_s[pod] = now + self.control_plane.drain_retry_s
            if error.code != TOO_MANY_REQUESTS:
                del drain.next_try_s[pod]
                drain.failed[state.pod_key(pod)] = error.message
            return False
        del drain.next_try_s[pod]
        drain.evicted[pod] = None
        return True

    # ---- the eviction API ---------------------------------------------------------------------------------------

    def evict(self, state: ClusterState, pod: int, now: float) -> EvictionError | None:
        """Evict *pod* if its PDB allows it and return None. Otherwise return the error."""
        if error := check_eviction(state, pod, self.pdb_statuses):
            return error
        for pdb in _guarding_pdbs(state, pod, self.pdb_statuses):
            self.pdb_statuses.record_eviction(pdb)
        message = f"Eviction API: evicting pod {state.pod_key(pod)}"
        state.emit(Event(now, "Pod", state.pod_key(pod), "EvictionByEvictionAPI", message))
        state.disrupt(pod)
        delete_pod(state, pod, now)
        return None


def check_eviction(state: ClusterState, pod: int, pdb_statuses: PDBStatuses) -> EvictionError | None:
    """Return the error with which the Eviction API would reject the pod, as in a dry run."""
    pdbs = _guarding_pdbs(state, pod, pdb_statuses)
    if len(pdbs) > 1:
        return EvictionError(INTERNAL_SERVER_ERROR, MULTIPLE_PDBS_MESSAGE, pdbs)
    if not pdbs or (status := pdb_statuses.status(state, pdbs[0])).disruptions_allowed > 0:
        return None
    cause = f"needs {status.desired_healthy} healthy pods and has {status.current_healthy} currently"
    if status.failure:
        cause = f"does not allow evicting pods currently because it failed sync: {status.failure}"
    prefix = "Cannot evict pod as it would violate the pod's disruption budget."
    return EvictionError(TOO_MANY_REQUESTS, f"{prefix} The disruption budget {pdbs[0].name} {cause}", pdbs)


def _guarding_pdbs(state: ClusterState, pod: int, pdb_statuses: PDBStatuses) -> tuple[PodDisruptionBudget, ...]:
    """Return the PDBs that an eviction of the pod counts against."""
    pdbs = () if can_ignore_pdb(state, pod) else tuple(pdbs_for_pod(state, pod))
    group = state.template_of(pod).managed
    if group and pod in state.records.get_or_create(ReleasedPDBs).pods:
        pdbs = tuple(pdb for pdb in pdbs if not group.maintains(pdb.namespace, pdb.name))
    if len(pdbs) == 1 and not state.pod_ready[pod] and can_evict_unready(pdbs[0], pdb_statuses.status(state, pdbs[0])):
        return ()
    return pdbs


def can_evict_unready(pdb: PodDisruptionBudget, status: PDBStatus) -> bool:
    """Return True if *pdb* with this *status* allows the eviction of pods that are not Ready."""
    always = pdb.unhealthy_pod_eviction_policy == "AlwaysAllow"
    return always or status.current_healthy >= status.desired_healthy > 0


def _is_idle(drain: NodeDrain, pod: int, still_s: float) -> bool:
    """Return True if the eviction of *pod* has been blocked since the cluster last changed, at *still_s*."""
    return pod in drain.blocked and drain.blocked[pod].time_s > still_s


def can_ignore_pdb(state: ClusterState, pod: int) -> bool:
    """Return True if PDBs do not apply to the pod because it is Pending, finished or terminating (canIgnorePDB)."""
    phase = state.pod_phase[pod]
    return bool(phase == PHASE_PENDING or phase > PHASE_RUNNING or state.pod_terminating[pod])


def _is_daemon(state: ClusterState, pod: int) -> bool:
    owner = int(state.pod_owner[pod])
    return owner != NO_OWNER and state.owners[owner].kind == "DaemonSet"
