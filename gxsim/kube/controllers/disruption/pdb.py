"""Compute the status of PodDisruptionBudgets (PDBs), as pkg/controller/disruption does."""

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.deployment import resolve_int_or_percent
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.ownership import top_owner
from gxsim.kube.state.records import LogCursor
from gxsim.kube.state.roles import has_moved_roles, pod_labels, select_by_role
from gxsim.kube.state.selection import pods_of_templates
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.util.grouping import group_by

# Pod owners that have no scale subresource, with their resource names. A static pod is owned by its Node.
WITHOUT_SCALE = {"DaemonSet": "daemonsets.apps", "Job": "jobs.batch", "Node": "nodes"}


@dataclass(frozen=True, slots=True)
class PDBStatus:
    """The status of a PDB."""

    current_healthy: int
    desired_healthy: int
    expected_pods: int
    granted_evictions: int = 0  # Evictions granted since the status was last computed.
    failure: str = ""  # The sync error, if any. A PDB that failed to sync allows no disruptions.

    @property
    def disruptions_allowed(self) -> int:
        if self.failure:
            return 0
        spare = self.current_healthy - self.desired_healthy if self.expected_pods > 0 else 0
        return max(0, spare - self.granted_evictions)


NO_STATUS = PDBStatus(0, 0, 0)  # Status of a PDB that the controller has not seen yet.


class PDBStatuses(Struct):
    """State record of every PDB's status.

    Statuses are current while the disruption controller runs, and frozen otherwise.
    """

    _frozen: dict[str, PDBStatus] | None = None
    # A cache by PDB key, because a drain checks many pods between changes.
    _cached: dict[str, tuple[PodDisruptionBudget, PDBStatus]] = {}
    _cached_at: tuple[int, ...] = ()

    def status(self, state: ClusterState, pdb: PodDisruptionBudget) -> PDBStatus:
        """Return the status of *pdb* as the API server currently holds it."""
        if self._frozen is not None:
            return self._frozen.get(pdb.key, NO_STATUS)
        if (revisions := (len(state.touched), len(state.revised))) != self._cached_at:
            self._cached, self._cached_at = {}, revisions
        cached = self._cached.get(pdb.key)
        if cached is None or cached[0] is not pdb:
            cached = self._cached[pdb.key] = pdb, compute_pdb_status(state, pdb)
        return cached[1]

    def invalidate(self, pdb: PodDisruptionBudget) -> None:
        """Discard the frozen status of a changed PDB, so that it allows nothing (checkAndDecrement in eviction.go)."""
        if self._frozen is not None:
            self._frozen.pop(pdb.key, None)

    def record_eviction(self, pdb: PodDisruptionBudget) -> None:
        """Count an eviction against a frozen status, as the API server does, so that the PDB cannot be overspent."""
        if self._frozen is not None:
            status = self._frozen[pdb.key]
            self._frozen[pdb.key] = replace(status, granted_evictions=status.granted_evictions + 1)

    def stop(self, state: ClusterState) -> None:
        """Freeze all statuses because the disruption controller has stopped."""
        if self._frozen is None:
            self._frozen = {pdb.key: compute_pdb_status(state, pdb) for pdb in state.cluster.disruption_budgets}

    def start(self) -> None:
        """Unfreeze all statuses because the disruption controller is running again."""
        self._frozen = None


@dataclass(slots=True)
class PDBIndex:
    """State record that indexes the cluster's PDBs by namespace."""

    pdbs: tuple[PodDisruptionBudget, ...] = ()
    in_namespace: Mapping[str, list[PodDisruptionBudget]] = field(default_factory=dict)

    def copy(self) -> PDBIndex:
        return replace(self)


def pdbs_for_pod(state: ClusterState, pod: int) -> list[PodDisruptionBudget]:
    """Return the PDBs whose selector matches *pod*."""
    return pdbs_for_labels(state, state.template_of(pod).namespace, pod_labels(state, pod))


def pdbs_for_labels(state: ClusterState, namespace: str, labels: Mapping[str, str]) -> list[PodDisruptionBudget]:
    """Return the PDBs in *namespace* whose selector matches *labels*."""
    return [pdb for pdb in _pdbs_in_namespace(state, namespace) if _pdb_selects(pdb, labels)]


def _pdbs_in_namespace(state: ClusterState, namespace: str) -> Sequence[PodDisruptionBudget]:
    index = state.records.get_or_create(PDBIndex)
    if index.pdbs is not state.cluster.disruption_budgets:
        index.pdbs = state.cluster.disruption_budgets
        index.in_namespace = group_by(index.pdbs, lambda pdb: pdb.namespace)
    return index.in_namespace.get(namespace, ())


def pdbs_with_current_status(state: ClusterState) -> list[PodDisruptionBudget]:
    """Return all PDBs with their current ``disruptions_allowed``, for use in preemption."""
    if has_moved_roles(state):
        statuses = ((pdb, compute_pdb_status(state, pdb)) for pdb in state.cluster.disruption_budgets)
        return [replace(pdb, disruptions_allowed=status.disruptions_allowed) for pdb, status in statuses]
    pods, pods_by_template = np.flatnonzero(state.pod_exists), defaultdict[int, list[int]](list)
    for pod, template in zip(pods.tolist(), state.pod_template[pods].tolist(), strict=True):
        pods_by_template[template].append(pod)
    pdbs = []
    for pdb in state.cluster.disruption_budgets:
        rows = np.array([*pods_by_template[template] for template in covered_templates(state, pdb)], np.intp)
        pdbs.append(replace(pdb, disruptions_allowed=_status(state, pdb, rows).disruptions_allowed))
    return pdbs


class CurrentPDBs:
    """A callable that returns ``pdbs_with_current_status``, and recomputes only the PDBs that a change affects."""

    def __init__(self, state: ClusterState):
        self._state = state
        self._source: tuple[PodDisruptionBudget, ...] | None = None
        self._pdbs: dict[str, PodDisruptionBudget] = {}  # by key, in input order
        self._pods, self._owners = LogCursor(), LogCursor()
        self._replicas: dict[int, int] = {}  # of the owners that have changed, as last seen
        self._keys_by_template: dict[int, list[str]] = {}
        self._templates_by_key: dict[str, tuple[int, list[int]]] = {}  # with the number of templates in the namespace

    def __call__(self) -> list[PodDisruptionBudget]:
        state = self._state
        pods, owners = self._pods.read_new(state.touched), self._owners.read_new(state.revised)
        if self._source is not state.cluster.disruption_budgets or has_moved_roles(state):
            self._source = state.cluster.disruption_budgets
            self._pdbs = {pdb.key: pdb for pdb in pdbs_with_current_status(state)}
            self._replicas, self._keys_by_template, self._templates_by_key = {}, {}, {}
            return list(self._pdbs.values())
        stale = {key for row in set(state.pod_template[pods].tolist()) for key in self._find_keys(row)}
        for row in owners:
            owner = state.owners[row]
            if owner.parent == NO_OWNER and self._replicas.get(row) != owner.replicas:
                self._replicas[row] = owner.replicas
                stale.update(pdb.key for pdb in _pdbs_in_namespace(state, owner.namespace))
        for key in stale:
            pdb = self._pdbs[key]
            selected = state.pod_exists & pods_of_templates(state, self._find_templates(pdb))
            allowed = _status(state, pdb, selected.nonzero()[0]).disruptions_allowed
            if allowed != pdb.disruptions_allowed:
                self._pdbs[key] = replace(pdb, disruptions_allowed=allowed)
        return list(self._pdbs.values())

    def _find_keys(self, row: int) -> list[str]:
        """Return the keys of the PDBs that select the pods of the template in *row*."""
        if row not in self._keys_by_template:
            template = self._state.templates[row]
            pdbs = pdbs_for_labels(self._state, template.namespace, template.labels)
            self._keys_by_template[row] = [pdb.key for pdb in pdbs]
        return self._keys_by_template[row]

    def _find_templates(self, pdb: PodDisruptionBudget) -> list[int]:
        """Return ``covered_templates``, matching only the templates that are new."""
        seen, covered = self._templates_by_key.get(pdb.key, (0, []))
        rows, templates = self._state.templates_in(pdb.namespace), self._state.templates
        covered += [row for row in rows[seen:] if _pdb_selects(pdb, templates[row].labels)]
        self._templates_by_key[pdb.key] = len(rows), covered
        return covered


def compute_pdb_status(state: ClusterState, pdb: PodDisruptionBudget) -> PDBStatus:
    """Compute the current status of *pdb*, as the disruption controller would."""
    covered = pods_of_templates(state, covered_templates(state, pdb))
    selected = select_by_role(state, pdb.namespace, pdb.selector, covered)
    return _status(state, pdb, np.flatnonzero(state.pod_exists & selected))


def covered_templates(state: ClusterState, pdb: PodDisruptionBudget) -> list[int]:
    """Return the rows of the pod templates that *pdb* selects."""
    templates = state.templates
    return [row for row in state.templates_in(pdb.namespace) if _pdb_selects(pdb, templates[row].labels)]


def _status(state: ClusterState, pdb: PodDisruptionBudget, rows: NDArray[np.intp]) -> PDBStatus:
    """Compute the status of *pdb* from the pod *rows* that it selects."""
    healthy = int(np.count_nonzero(state.pod_ready[rows] & ~state.pod_terminating[rows]))
    if not uses_controller_scale(pdb):
        return PDBStatus(healthy, desired_healthy(pdb, len(rows)), len(rows))
    owners = set(state.pod_owner[rows].tolist()) - {NO_OWNER}
    failure = find_scale_error(state, owners, any_static=bool(state.details.pod_static[rows].any()))
    if failure:
        return PDBStatus(healthy, 0, 0, failure=failure)
    expected = _expected_scale(state, owners)
    return PDBStatus(healthy, desired_healthy(pdb, expected), expected)


def uses_controller_scale(pdb: PodDisruptionBudget) -> bool:
    """Return True if the expected pod count of *pdb* comes from desired replicas rather than existing pods."""
    return pdb.max_unavailable is not None or isinstance(pdb.min_available, str)


def desired_healthy(pdb: PodDisruptionBudget, expected: int) -> int:
    """Return how many healthy pods *pdb* requires out of *expected* pods."""
    if pdb.max_unavailable is not None:
        return max(0, expected - resolve_int_or_percent(pdb.max_unavailable, expected, math.ceil))
    return resolve_int_or_percent(pdb.min_available or 0, expected, math.ceil)


def _expected_scale(state: ClusterState, owners: set[int]) -> int:
    """Sum the desired replicas of the distinct top-level controllers of *owners* (getExpectedScale)."""
    return sum(state.owners[top].replicas for top in {top_owner(state, owner) for owner in owners})


def find_scale_error(state: ClusterState, owners: set[int], *, any_static: bool) -> str:
    """Return getScaleController's error if any of *owners* lacks a scale subresource, otherwise an empty string.

    One such pod makes the PDB fail its sync and allow no disruptions (failSafe). *any_static* says that the PDB also
    selects a static pod.
    """
    kinds = {state.owners[owner].kind for owner in owners}
    if any_static:
        kinds.add("Node")
    resource = next((WITHOUT_SCALE[kind] for kind in sorted(kinds & WITHOUT_SCALE.keys())), "")
    return f"{resource} does not implement the scale subresource" if resource else ""


def _pdb_selects(pdb: PodDisruptionBudget, labels: Mapping[str, str]) -> bool:
    return pdb.selector is not None and pdb.selector.matches(labels)
