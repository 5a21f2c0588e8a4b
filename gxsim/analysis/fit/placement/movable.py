"""Find the pods that an operator can move by eviction, and why each of the others must stay."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.state.entry_nodes import find_entry_nodes
from gxsim.analysis.base.state.pdb_eviction import eviction_blocker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, rescheduling_blocker
from gxsim.analysis.fit.packing.groups import build_packing_problem
from gxsim.analysis.fit.packing.layout import PodLayout
from gxsim.analysis.fit.placer import recreate
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.kubelet.node_local_data import data_directories, empty_dirs, host_paths
from gxsim.kube.node_pools.consolidation import DO_NOT_DISRUPT
from gxsim.kube.node_pools.group_scale_down import SAFE_TO_EVICT
from gxsim.kube.scheduler import trial_state
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.node_unschedulable import CORDON
from gxsim.kube.state import PENDING, PHASE_RUNNING, READY, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.selection import pods_on_nodes, term_selects
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.pod import PodTemplate, is_tolerated
from gxsim.model.k8s.volume_drivers import is_exclusive
from gxsim.model.spec.model import Model
from gxsim.simulation.raft.control_plane_roles import find_protected_nodes
from gxsim.simulation.reasons import Reason, ReasonCode
lazy from gxsim.analysis.base.runs.runner import SimulationStart


class MovablePods(NamedTuple):
    """The ``layout`` of the movable and Pending pods, and their pod indices (``rows``) in the original state.

    ``staying`` maps each other pod's index to why it cannot move. DaemonSet and static pods are omitted.
    """

    layout: PodLayout
    rows: list[int]
    staying: dict[int, Reason]

    def nodes_at(self, state: ClusterState, places: NDArray[np.int64]) -> NDArray[np.int64]:
        """Return the node of every pod in the original *state* after the movable pods have moved to *places*."""
        nodes = state.pod_node.astype(np.int64)
        nodes[self.rows] = places
        return nodes


def find_movable_pods(
    start: SimulationStart, held: Mapping[str, str] | None = None, pinned: Mapping[int, Reason] | None = None
) -> MovablePods:
    """Split the pods of *start* into movable and immovable ones. Terminating pods are treated as deleted.

    *held* maps further workloads that must not move to the reason, and *pinned* does so for single pods.
    """
    state, profile = start.state, start.case.profile
    staying = _find_immovable_pods(state, _MoveBlockers(state, held or {}, pinned or {}))
    trial, nodes, rows = trial_state(state), dict[int, int](), dict[int, int]()
    for pod in np.flatnonzero(state.pod_exists & state.pod_terminating & (state.pod_phase <= PHASE_RUNNING)).tolist():
        trial.delete(pod)
    for pod in np.flatnonzero(state.pod_active).tolist():
        node = int(state.pod_node[pod])
        if node == PENDING and pod in staying:
            trial.delete(pod)
        elif node == PENDING or not (pod in staying or belongs_to_node(state, pod)):
            row = pod if node == PENDING else recreate(trial, pod)
            nodes[row], rows[row] = node, pod
    problem = build_packing_problem(trial, profile)
    groups = [group._replace(allowed=group.allowed & (state.node_ready == READY)) for group in problem.groups]
    removable = find_removable_nodes(state, start.case.model, staying)
    layout = PodLayout(problem._replace(groups=groups), nodes, removable)
    return MovablePods(layout, [rows[row] for row in layout.rows], staying)


def list_evictable_pods(state: ClusterState, node: int) -> list[int]:
    """Return the pods of *node* that can be evicted without losing data, and whose images any node can pull."""
    blockers, images = _MoveBlockers(state, {}, {}), state.records.read(Images)
    pods = (pod for pod in pods_on_nodes(state, [node]) if not images.never_pulled(state.template_of(pod)))
    movable = (pod for pod in pods if not (belongs_to_node(state, pod) or blockers.find(pod)))
    stateless = (pod for pod in movable if not host_paths(state, pod))
    return [pod for pod in stateless if not data_directories(state, pod, empty_dirs(state, pod))]


def _find_immovable_pods(state: ClusterState, blockers: _MoveBlockers) -> dict[int, Reason]:
    """Return why each immovable pod must stay, by pod index.

    A pod also stays if the required pod affinity of a staying pod depends on it.
    """
    pods = np.flatnonzero(state.pod_active).tolist()
    node_pods = {pod for pod in pods if state.pod_node[pod] != PENDING and belongs_to_node(state, pod)}
    staying = {pod: why for pod in pods if pod not in node_pods and (why := blockers.find(pod))}
    fixed = sorted(node_pods | {pod for pod in staying if state.pod_node[pod] != PENDING})
    for pod in fixed:  # grows during the loop
        for neighbours in _find_affinity_partners(state, pod):
            if neighbours and not any(other in staying or other in node_pods for other in neighbours):
                staying[neighbours[0]] = Reason(ReasonCode.REQUIRED_BY_AFFINITY, state.pod_key(pod))
                fixed.append(neighbours[0])
    return staying


def _find_affinity_partners(state: ClusterState, pod: int) -> Iterator[list[int]]:
    """Yield, for each required pod affinity term of *pod*, the other pods in its topology domain that satisfy it."""
    pod_template = state.template_of(pod)
    for term in pod_template.pod_affinity.required:
        codes = NodeTable(state).topology(term.topology_key).codes
        is_near = state.pod_active & (state.pod_node != PENDING) & (codes[state.pod_node] == codes[state.pod_node[pod]])
        near = ((other, state.template_of(other)) for other in np.flatnonzero(is_near).tolist())
        yield [other for other, template in near if other != pod and term_selects(state, term, pod_template, template)]


def find_removable_nodes(state: ClusterState, model: Model, staying: Iterable[int]) -> NDArray[np.bool_]:
    """Return a mask of the nodes that could be removed once they are empty.

    Such a node is Ready, shows no sign of a control plane, is no entry point, and holds no bound local PV and none of
    the *staying* pods.
    """
    removable: NDArray[np.bool_] = state.node_exists.copy()
    removable[list(explain_permanent_nodes(state, model))] = False
    removable[[node for pod in staying if (node := int(state.pod_node[pod])) != PENDING]] = False
    return removable


def explain_permanent_nodes(state: ClusterState, model: Model) -> dict[int, str]:
    """Return the nodes that are not offered for removal even when they are empty, each with the reason."""
    reasons = dict.fromkeys(np.flatnonzero(state.node_ready != READY).tolist(), "a node is not Ready")
    for name in find_entry_nodes(model):
        if name in state.node_index:
            reasons[state.node_index[name]] = "users connect to the node"
    for volume in state.storage.volumes.values():
        if volume.claim:
            reasons |= dict.fromkeys(disk_nodes(state, volume), "a local volume is on the node")
    return reasons | dict.fromkeys(find_protected_nodes(state, model), "the node runs the control plane")


class _MoveBlockers:
    """Finds why pods cannot be moved. ``held`` has the workloads whose move failed in a simulation, and how."""

    def __init__(self, state: ClusterState, held: Mapping[str, str], pinned: Mapping[int, Reason]):
        self.state, self.held, self.pinned = state, held, pinned
        templates = (state.templates[row] for row in state.pod_template[state.bound_pods()].tolist())
        self._users = Counter((template.namespace, pvc) for template in templates for pvc in template.persistent_claims)

    def find(self, pod: int) -> Reason | None:
        """Return why *pod* cannot be moved or, if it is Pending, scheduled. Return None if it can."""
        state = self.state
        template, node = state.template_of(pod), int(state.pod_node[pod])
        if node == PENDING:
            return Reason(ReasonCode.SCHEDULING_GATED) if template.scheduling_gates else None
        if blocker := rescheduling_blocker(state, pod, [node], NodeDisruption.DRAIN):
            return blocker
        if state.node_ready[node] != READY:
            return Reason(ReasonCode.NODE_NOT_READY, state.nodes[node].name)
        if pod_workload_kind(state, pod) in ("Job", "CronJob"):
            return Reason(ReasonCode.RUNS_TO_COMPLETION)
        if template.annotations.get(SAFE_TO_EVICT) == "false" or template.annotations.get(DO_NOT_DISRUPT) == "true":
            return Reason(ReasonCode.EVICTION_ANNOTATION)
        if is_tolerated(CORDON, template.tolerations):
            return Reason(ReasonCode.TOLERATES_CORDON)
        if blocker := eviction_blocker(state, pod) or self._shared_pvc(template):
            return blocker
        failure = self.held.get(pod_workload_key(state, pod))
        return Reason(ReasonCode.MOVE_FAILED, details={"failure": failure}) if failure else self.pinned.get(pod)

    def _shared_pvc(self, template: PodTemplate) -> Reason | None:
        """Return a reason if *template* shares a PVC with another pod and only one node can mount it."""
        for name in template.persistent_claims:
            pvc = self.state.storage.claims.get(f"{template.namespace}/{name}")
            if pvc and self._users[template.namespace, name] > 1 and is_exclusive(pvc):
                return Reason(ReasonCode.SHARED_PVC, name)
        return None
