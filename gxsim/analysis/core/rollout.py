"""Apply manifests to a snapshot and simulate their rollout before the main simulation starts.

Otherwise a failure would coincide with a rollout that the user did not ask about. The regular controllers run until
nothing has changed for ``progressDeadlineSeconds``, so OnDelete, partitions, Recreate and stuck rollouts need no
special rules. The outcome becomes a new snapshot.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from operator import gt
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.input_summary import find_unready_services
from gxsim.analysis.core.reschedule import pods_on_nodes
from gxsim.analysis.core.runner import SimulationStart, create_simulation
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, HASH_LABEL, REVISION_LABEL, revision_name
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_PENDING,
    PHASES,
    ClusterState,
    Event,
    Owner,
    pod_top_owner,
    pod_top_owners,
    pod_workload_kind,
    top_owner,
)
from gxsim.kube.state.applied_objects import store_objects
from gxsim.kube.state.columns import REPLICA_SET_CREATE_ERROR
from gxsim.kube.state.roles import with_current_roles
from gxsim.kube.state.selection import namespaces_with_known_pods
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Claim, Cluster, Service, Volume, Workload
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import OwnerReference, Pod, PodTemplate
from gxsim.simulation.bootstrap.initial_state import has_same_initial_state
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.reasons import Reason
from gxsim.simulation.simulator import Simulation
from gxsim.simulation.upgrade import RollingUpgrade
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams
from gxsim.util.units import counted

Stored = TypeVar("Stored")  # Claim or Volume

APPLY_AT_S = 1.0
PROGRESS_DEADLINE_S = 600.0  # progressDeadlineSeconds of a Deployment (pkg/apis/apps/v1/defaults.go)
KINDS_WITH_REPLICAS = ("ReplicaSet", "StatefulSet")  # kinds that directly own a fixed number of pods
JOB_START_S = 120.0  # assumed: a younger CronJob pod may simply be starting when the rollout ends
MAX_ROLLOUT_S = 86_400.0  # an unfinished rollout is cut off after this time


def roll_out(case: Case) -> Case:
    """Return *case* with the cluster as it is once the rollouts of its manifests have finished or are stuck."""
    return simulate_rollout(case)[0]


def simulate_rollout(case: Case, start: SimulationStart | None = None) -> "tuple[Case, Rollout | None]":
    """Roll out the manifests of *case*. Return the resulting Case and the run, or None if no run was needed.

    Only workloads that are changed, preempted, evicted or unblocked are taken from the run. All others stay as in the
    snapshot. Pass the *start* of another rollout on the same snapshot to reuse it.
    """
    cluster = case.cluster
    if not cluster.changes_snapshot:
        return case, None
    services = tuple(replace(service, live=None) for service in cluster.services)
    if not cluster.nodes:
        workloads = tuple(replace(workload, live=None, added=False) for workload in cluster.workloads)
        return replace(case, cluster=replace(cluster, workloads=workloads, services=services)), None
    before = start or SimulationStart(replace(case, cluster=_without_changes(cluster)))
    get_graph(before.state, case.model)  # cached for all runs from this state
    rollout = Rollout(case, before)
    case = rollout.result()
    cluster = replace(
        case.cluster, services=services, new_taints={}, shown_namespaces=namespaces_with_known_pods(cluster)
    )
    served, ran = frozenset(_ready_services(before.state)), frozenset(_ready_workloads(before.state))
    return replace(case, cluster=cluster, served_before=served, ran_before=ran), rollout


def simulate_rollout_baseline(start: SimulationStart, until_s: float) -> Timeline:
    """Simulate *start* until *until_s* with nothing applied, as the baseline for a rollout."""
    return _create_simulation(start).run(until_s)


def _create_simulation(start: SimulationStart) -> Simulation:
    """Create a simulation in which HPAs ignore the Model's load, because the Scenario has not begun yet."""
    # in the settled state, HPAs have already reacted to the load
    state = start.state if start.case.model.populations else start.settled
    return create_simulation(start, state.copy(), Streams(start.seed), (), follows_load=False)


def _without_changes(cluster: Cluster) -> Cluster:
    """Return *cluster* as the snapshot shows it, without the changes from manifests."""
    workloads = tuple(workload.live or workload for workload in cluster.workloads if not workload.added)
    services = tuple(service.live or service for service in cluster.services)
    nodes = tuple(
        replace(node, taints=tuple(taint for taint in node.taints if taint not in new_taints))
        if (new_taints := cluster.new_taints.get(node.name))
        else node
        for node in cluster.nodes
    )
    later = {**cluster.later_manifests, "": cluster}  # the new pods may request resources that nothing else mentions
    return replace(cluster, workloads=workloads, services=services, nodes=nodes, later_manifests=later)


def can_roll_out_from(state: ClusterState, cluster: Cluster) -> bool:
    """Return True if *cluster* has a rollout that can start from *state*, as when it only edits workloads."""
    return cluster.changes_snapshot and has_same_initial_state(state, _without_changes(cluster))


def _taint_eviction_delays_s(state: ClusterState, taints: Mapping[int, Sequence[Taint]]) -> dict[int, float]:
    """Map each pod that the new *taints* (by node row) evict to its toleration in seconds."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static & np.isin(state.pod_node, [*taints])).tolist()
    waits_s = {
        pod: toleration_s(state.templates[state.pod_template[pod]].tolerations, taints[int(state.pod_node[pod])])
        for pod in pods
    }
    return {pod: wait_s for pod, wait_s in waits_s.items() if wait_s < MAX_ROLLOUT_S}


def _find_incomplete_workloads(state: ClusterState) -> set[int]:
    """Return the owner rows of workloads that have missing or non-running pods, or are in the middle of a rollout."""
    waiting = pod_top_owners(state)[state.pod_active & ~state.pod_running].tolist()
    pod_counts = Counter(state.pod_owner[state.pod_active].tolist())
    short = [
        top_owner(state, row)
        for row, owner in enumerate(state.owners)
        if owner.kind in KINDS_WITH_REPLICAS and owner.replicas > pod_counts[row]
    ]
    rolling = [row for row, count in _count_replica_sets(state).items() if count > 1]
    return {*waiting, *short, *rolling, *_replica_set_rejections(state)} - {NO_OWNER}


def _replica_set_rejections(state: ClusterState) -> dict[int, str]:
    """Map the row of each Deployment whose new ReplicaSet a quota rejected to the reason."""
    denials = {event.name: event.denial for event in state.events if event.reason == REPLICA_SET_CREATE_ERROR}
    existing = {(owner.namespace, owner.name) for owner in state.owners if denials and owner.kind == "ReplicaSet"}
    return {
        row: denial.problem
        for row, owner in enumerate(state.owners)
        if owner.kind == "Deployment"
        and (denial := denials.get(owner.key))
        and (owner.namespace, denial.name) not in existing
    }


def _count_replica_sets(state: ClusterState) -> Counter[int]:
    """Count the ReplicaSets with replicas, by the row of their Deployment."""
    return Counter(owner.parent for owner in state.owners if owner.kind == "ReplicaSet" and owner.replicas)


def _owners_by_parent(state: ClusterState) -> defaultdict[int, list[int]]:
    """Group owner rows by the row of their parent."""
    children = defaultdict[int, list[int]](list)
    for row, owner in enumerate(state.owners):
        children[owner.parent].append(row)
    return children


def _group_by_root(pods: Sequence[int], root: NDArray[np.int64]) -> defaultdict[int, list[int]]:
    """Group *pods* by the row of their top-level owner, which *root* holds for each pod."""
    grouped = defaultdict[int, list[int]](list)
    for pod in pods:
        grouped[int(root[pod])].append(pod)
    return grouped


def _admission_rejections(state: ClusterState) -> dict[int, str]:
    """Map each owner row that lacks pods because of admission, and its parent, to the reason."""
    denials = {(event.kind, event.name): event.denial for event in state.events if event.reason == "FailedCreate"}
    pod_counts, problems = Counter(state.pod_owner[state.pod_active].tolist()), _replica_set_rejections(state)
    for row, owner in enumerate(state.owners):
        denial = denials.get((owner.kind, owner.key))
        if denial and not owner.deleted and owner.replicas > pod_counts[row]:
            problems.setdefault(row, denial.problem)
            problems.setdefault(owner.parent, denial.problem)
    return problems


def _ready_services(state: ClusterState) -> set[str]:
    """Return the keys of the Services that have a ready endpoint."""
    names = {service.key for service in state.cluster.services}
    return names.difference(find_unready_services(state))


def _ready_workloads(state: ClusterState) -> set[str]:
    """Return the keys of the workloads that have a ready pod."""
    rows = np.unique(pod_top_owners(state)[state.pod_active & state.pod_ready]).tolist()
    return {state.owners[row].key for row in rows if row != NO_OWNER}


class Rollout:
    """A simulation that applies all manifests of *case* at once. It runs when the object is constructed.

    The nodes named in *removed* are cordoned, then drained and deleted in turn. Pods that block a drain are deleted
    when it times out. If *create_remover* is given, its result decides when these nodes go, and may keep some.
    """

    def __init__(
        self,
        case: Case,
        start: SimulationStart,
        removed: Sequence[str] = (),
        create_remover: Callable[[Simulation], RollingUpgrade] | None = None,
    ):
        self.case, self.cluster, self.start, self.removed_nodes = case, case.cluster, start, removed
        self.storage_before = start.state.storage
        run = _create_simulation(start)
        self.state = run.state
        manifests = {id(workload.live): workload for workload in self.cluster.workloads if workload.live}
        self.changed: dict[int, Workload] = {
            row: manifests[id(owner.workload)]
            for row, owner in enumerate(self.state.owners)
            if owner.parent == NO_OWNER and id(owner.workload) in manifests
        }
        self.added = [workload for workload in self.cluster.workloads if workload.added]
        self._initial_daemon_pods = {  # created for new nodes as part of the initial state
            pod
            for pod in range(len(self.cluster.pods), len(self.state.pod_names))
            if pod_workload_kind(self.state, pod) == "DaemonSet" and self.state.pod_node[pod] != PENDING
        }
        self.incomplete = _find_incomplete_workloads(self.state)
        self.progress_before = self._measure_progress()
        deadlines_s = [workload.progress_deadline_s for workload in (*self.changed.values(), *self.added)]
        new_taints = self.cluster.new_taints
        self.taints = {
            row: new_taints[node.name] for row, node in enumerate(self.state.nodes) if node.name in new_taints
        }
        self._removed = [self.state.node_index[name] for name in removed]
        self.eviction_delays_s = _taint_eviction_delays_s(self.state, self.taints) | dict.fromkeys(
            pods_on_nodes(self.state, self._removed), 0.0
        )
        self._unready_before = set(pod_top_owners(self.state)[self.state.pod_active & ~self.state.pod_ready].tolist())
        self.evicted = {*pod_top_owners(self.state)[[*self.eviction_delays_s]].tolist()} - {NO_OWNER}
        self.deadline_s = max(deadlines_s, default=PROGRESS_DEADLINE_S) + max(
            self.eviction_delays_s.values(), default=0.0
        )
        self._last_change: tuple[bytes, float] = (b"", 0.0)
        run.at(APPLY_AT_S, lambda _: self._apply())
        in_turn = RollingUpgrade(run=run, batches=[[node] for node in self._removed], removes=True)
        self.drains = create_remover(run) if create_remover else in_turn
        self.drains.begin(APPLY_AT_S)
        old_pods = np.flatnonzero(np.isin(pod_top_owners(self.state), [*self.changed]) & self.state.pod_active)
        share_replaced = (lambda: 1 - float(self.state.pod_exists[old_pods].mean())) if len(old_pods) else None
        with step(SIMULATE, "rollouts", share_replaced):
            self.timeline = run.run(MAX_ROLLOUT_S * (1 + len(removed)), is_over=self._has_settled)
        self.end_s = self.timeline.horizon_s
        if create_remover:
            self._removed = [turn.node for turn in self.drains.turns if turn.ends_s is not None]

    @property
    def duration_s(self) -> float:
        """The time from applying the manifests until the last of their pods became ready or was deleted."""
        is_changed = np.isin(pod_top_owners(self.state), [*self.changed])
        histories = (self.timeline.changes(name) for name in ("pod_ready", "pod_exists"))
        last_s = max(float(changes.times_s[is_changed[changes.rows]].max(initial=APPLY_AT_S)) for changes in histories)
        return last_s - APPLY_AT_S

    def _apply(self) -> None:
        """Apply all changes to the running simulation: Services, taints, cordons and workloads."""
        services = tuple(replace(service, live=None) for service in self.cluster.services if service.live)
        store_objects(self.state, Cluster(services=services))
        for node, taints in self.taints.items():
            for taint in taints:
                self.state.taint(node, taint, APPLY_AT_S)
        for (node,) in self.drains.batches:
            self.state.cordon(node)
        children = _owners_by_parent(self.state)
        for row, workload in self.changed.items():
            self.state.apply(row, workload)
            self._match_old_replica_set(row, children[row])
        for workload in self.added:
            self.changed[self.state.add_owner(Owner.from_workload(workload, created_s=APPLY_AT_S))] = workload

    def _match_old_replica_set(self, row: int, replica_sets: Sequence[int]) -> None:
        """Match an old ReplicaSet of the Deployment in *row* to its new template, so that a rollback keeps its pods.

        This applies only to ReplicaSets that were inferred from pods. One that is in the snapshot has its own template.
        """
        deployment = self.state.owners[row]
        for owner in (self.state.owners[index] for index in replica_sets):
            is_old = owner.revision_name != deployment.revision_name
            if is_old and owner.workload.kind != owner.kind and deployment.template.matches_running_pod(owner.template):
                labels = {**deployment.template.labels, HASH_LABEL: owner.template.labels[HASH_LABEL]}
                owner.template = replace(deployment.template, labels=labels)

    def _has_settled(self, now: float) -> bool:
        """Return True if no pod of an affected workload has appeared, gone or changed readiness for ``deadline_s``.

        Each call records the current pods for the next. The time counts only once the drains are over.
        """
        watched = (*self.changed, *self.incomplete, *self.evicted)
        pods = np.isin(pod_top_owners(self.state), [row for row in watched if not self._is_cron_job(row)])
        observed = np.flatnonzero(pods & self.state.pod_exists), np.flatnonzero(pods & self.state.pod_ready)
        fingerprint = b"/".join(rows.tobytes() for rows in observed)
        if fingerprint != self._last_change[0] or self.drains.over_s is None:
            self._last_change = fingerprint, now
        return now > self._last_change[1] + self.deadline_s

    def _is_cron_job(self, row: int) -> bool:
        """Return True if the owner row is a CronJob. A rollout neither waits for its pods nor keeps new ones."""
        return row != NO_OWNER and self.state.owners[row].kind == "CronJob"

    # ---- The cluster after the rollout ----

    def result(self) -> Case:
        """Build the Case that describes the cluster after the rollout, with a note on each change."""
        root = pod_top_owners(self.state)
        preempted = self._preemptions_by_owner(root)
        is_affected = np.isin(root, [*self.changed, *preempted, *self.evicted, *self._unblocked])
        is_present = self.state.pod_exists & ~self.state.pod_terminating
        is_on_removed_node = np.isin(self.state.pod_node, self._removed)
        is_present &= ~is_on_removed_node
        old_pods = self.cluster.pods
        is_bare = root == NO_OWNER
        new_nodes = self.state.nodes[len(self.start.state.nodes) :]
        is_on_new_node = self.state.pod_node >= len(self.start.state.nodes)
        remaining_pods = [
            self._refresh_pod(row) if is_affected[row] or is_bare[row] or is_on_new_node[row] else pod
            for row, pod in enumerate(old_pods)
            if is_present[row]
            or not (
                is_affected[row] or row in self.eviction_delays_s or is_on_removed_node[row] or self._is_preempted(row)
            )
        ]
        created = [
            row
            for row in range(len(old_pods), len(is_present))
            if (is_affected[row] or is_on_new_node[row] or row in self._initial_daemon_pods) and is_present[row]
        ]
        created = [row for row in created if not self._is_cron_job(int(root[row]))]
        deleted = [row for row in range(len(old_pods)) if is_affected[row] and not is_present[row]]
        claims, volumes = self._final_storage()
        positions = {workload.full_key: position for position, workload in enumerate(self.cluster.workloads)}
        cluster = replace(
            self.cluster,
            workloads=tuple(
                sorted(self._final_workloads(), key=lambda workload: positions.get(workload.full_key, len(positions)))
            ),
            nodes=tuple(node for row, node in enumerate((*self.cluster.nodes, *new_nodes)) if row not in self._removed),
            csi_nodes=(
                *self.cluster.csi_nodes,
                *self.state.cluster.csi_nodes[len(self.start.state.cluster.csi_nodes) :],
            ),
            pods=(*remaining_pods, *self._export_new_pods(created, deleted, root)),
            claims=tuple(claims),
            volumes=tuple(volumes),
        )
        created_by_owner, deleted_by_owner = _group_by_root(created, root), _group_by_root(deleted, root)
        notes = [
            *(self._workload_note(row, root, created_by_owner[row], deleted_by_owner[row]) for row in self.changed),
            *map(_service_note, (service for service in self.cluster.services if service.live)),
            *map(self._taint_note, self.taints),
            *(self._preemption_note(row, count) for row, count in preempted.items()),
        ]
        return replace(self.case, cluster=with_current_roles(self.state, cluster), notes=(*self.case.notes, *notes))

    def _final_storage(self) -> tuple[list[Claim], list[Volume]]:
        """Return the PVCs and PVs after the run. Keep bindings to the input's PVs, and drop assumed objects."""
        before, after = self.storage_before, self.state.storage
        names = {volume.name for volume in self.cluster.volumes}
        volumes = {volume.name: after.volumes.get(volume.name, volume) for volume in self.cluster.volumes}
        claims = {
            claim.key: bound if (bound := after.claims.get(claim.key, claim)).volume in names else claim
            for claim in self.cluster.claims
        }
        return _merge_storage_changes(claims, before.claims, after.claims), _merge_storage_changes(
            volumes, before.volumes, after.volumes
        )

    def _preemptions_by_owner(self, root: NDArray[np.int64]) -> Counter[int]:
        """Count the preempted pods of unchanged workloads, by the row of their top-level owner.

        *root* holds the row of that owner for each pod.
        """
        pods = [pod for pod in range(len(self.cluster.pods)) if self._is_preempted(pod)]
        return Counter(int(root[pod]) for pod in pods if root[pod] != NO_OWNER and root[pod] not in self.changed)

    def _is_preempted(self, row: int) -> bool:
        return bool(self._victims) and self.state.pod_key(row) in self._victims

    @cached_property
    def _victims(self) -> frozenset[str]:
        """The keys of the pods that were preempted during the run."""
        return frozenset(event.name for event in self.state.events if event.reason == "Preempted")

    def _measure_progress(self) -> dict[int, tuple[int, int, int]]:
        """Measure each incomplete workload as (ready pods, active pods, -ReplicaSets). Larger is further along."""
        root, active, sets = pod_top_owners(self.state), self.state.pod_active, _count_replica_sets(self.state)
        ready, pods = (Counter(root[mask].tolist()) for mask in (active & self.state.pod_ready, active))
        return {row: (ready[row], pods[row], -sets[row]) for row in self.incomplete}

    @cached_property
    def _unblocked(self) -> list[int]:
        """The rows of unchanged, incomplete workloads that progressed because the change freed capacity or quota."""
        progress = self._measure_progress()
        advanced = (row for row in sorted(self.incomplete) if any(map(gt, progress[row], self.progress_before[row])))
        return [row for row in advanced if row not in self.changed]

    def _final_workloads(self) -> Iterator[Workload]:
        """Yield all workloads as they are after the run, including the ReplicaSets that the rollouts left."""
        rolled = {*self.changed, *(row for row in self._unblocked if self.state.owners[row].kind == "Deployment")}
        replica_sets = {id(owner.workload) for owner in self.state.owners if owner.parent in rolled}
        for workload in self.cluster.workloads:
            if id(workload) not in replica_sets and workload.live is None and not workload.added:
                yield workload
        for row, workload in self.changed.items():
            owner = self.state.owners[row]
            if _has_new_template(workload):
                workload = replace(workload, was_available=False)  # it described the old template
            if workload.added:
                workload = replace(workload, added=False, created_unix_s=self._to_unix_s(owner.created_s))
            if owner.kind not in ("StatefulSet", "DaemonSet"):
                yield replace(workload, live=None)
                continue
            revision = revision_label(owner) if owner.kind == "StatefulSet" else revision_name(owner)
            others = {label for label in self._revisions(row) if label != revision}
            yield replace(workload, live=None, update_revision=revision, current_revision=min(others, default=revision))
        for owner in self.state.owners:
            if owner.parent in rolled and not owner.deleted:
                yield self._export_replica_set(owner)

    def _revisions(self, row: int) -> set[str]:
        """Return the revision labels of the active pods of the owner in *row*."""
        state = self.state
        pods = np.flatnonzero((state.pod_owner == row) & state.pod_active)
        return {state.templates[index].labels.get(REVISION_LABEL, "") for index in state.pod_template[pods]}

    def _export_replica_set(self, owner: Owner) -> Workload:
        """Convert a simulated ReplicaSet to a Workload, updating the snapshot's object if there is one."""
        if owner.workload.kind == owner.kind:
            return replace(owner.workload, replicas=owner.replicas)
        parent = self.state.owners[owner.parent]
        return Workload(
            kind=owner.kind,
            namespace=owner.namespace,
            name=owner.name,
            template=owner.template,
            replicas=owner.replicas,
            selector=parent.workload.selector,
            owner=OwnerReference(kind=parent.kind, name=parent.name, uid=parent.workload.uid),
            uid=f"{parent.workload.uid or parent.name}/{owner.name}",
            created_unix_s=self._to_unix_s(owner.created_s),
        )

    def _refresh_pod(self, row: int) -> Pod:
        """Return the snapshot's pod in *row*, updated if it was Pending and has become ready during the run."""
        pod, node = self.cluster.pods[row], int(self.state.pod_node[row])
        was_pending = pod.phase == PHASES[PHASE_PENDING] and not pod.ready
        return self._export_pod(row, {}) if was_pending and node != PENDING and self.state.pod_ready[row] else pod

    # ---- Pods ----

    def _export_new_pods(
        self, created: Sequence[int], deleted: Sequence[int], root: NDArray[np.int64]
    ) -> Iterator[Pod]:
        """Yield the *created* pod rows as snapshot Pods.

        Each inherits run-time labels, such as ``role=primary``, from a *deleted* pod with the same top-level owner and
        ordinal. *root* holds the row of that owner for each pod.
        """
        labels: dict[tuple[int, int], list[Mapping[str, str]]] = {}
        for row in deleted:
            labels.setdefault((int(root[row]), int(self.state.pod_ordinal[row])), []).append(
                self._runtime_labels(row, int(root[row]))
            )
        for row in created:
            inherited = labels.get((int(root[row]), int(self.state.pod_ordinal[row])))
            yield self._export_pod(row, inherited.pop(0) if inherited else {})

    def _runtime_labels(self, row: int, root: int) -> dict[str, str]:
        """Return the labels that the snapshot's pod in *row* has beyond the template of the workload in row *root*."""
        pod, owner = self.cluster.pods[row], self.state.owners[int(self.state.pod_owner[row])]
        live = self.changed[root].live if root in self.changed else None
        template = (live or owner.workload).template
        return {
            name: value
            for name, value in pod.template.labels.items()
            if name not in CONTROLLER_LABELS and name not in template.labels
        }

    def _export_pod(self, row: int, labels: Mapping[str, str]) -> Pod:
        """Convert the simulated pod in *row* to a snapshot Pod, adding *labels*."""
        state = self.state
        node, index = int(state.pod_node[row]), int(state.pod_owner[row])
        owner = None if index == NO_OWNER else state.owners[index]
        template: PodTemplate = state.templates[int(state.pod_template[row])]
        start_up = state.records.get_or_create(ObservedStartups).by_owner.get(
            pod_top_owner(state, row), ObservedStartup()
        )
        started_s, ready_s = float(state.pod_started_s[row]), float(state.pod_ready_since_s[row])
        if labels:
            template = replace(template, labels={**labels, **template.labels})
        reference = None if owner is None else OwnerReference(kind=owner.kind, name=owner.name)
        if owner and template.recreation:  # the owner stands in for a custom resource
            reference = owner.workload.owner
        return Pod(
            name=state.pod_names[row],
            template=template,
            uid=state.input_uid(row),
            node_name="" if node == PENDING else state.nodes[node].name,
            owner=reference,
            phase=PHASES[int(state.pod_phase[row])],
            ready=bool(state.pod_ready[row]),
            created_unix_s=self._to_unix_s(float(state.pod_created_s[row])),
            started_unix_s=self._to_unix_s(started_s),
            ready_since_unix_s=self._to_unix_s(ready_s),
            start_up_s=ready_s - started_s if state.pod_ready[row] else None,
            init_s=start_up.init_s,
            pull_s=start_up.pull_s,
            restarts=int(state.pod_restarts[row]),
            placed=True,
        )

    def _to_unix_s(self, time_s: float) -> float | None:
        """Convert simulation time to Unix time, so that the run ends when the snapshot was taken. NaN gives None."""
        taken_s = self.cluster.taken_unix_s
        return None if taken_s is None or time_s != time_s else taken_s + time_s - self.end_s

    # ---- Findings and notes ----

    def count_preempted(self) -> Counter[str]:
        """Count the preempted pods by workload, or by pod for bare pods. Keys have the form ``Kind namespace/name``."""
        root, names = pod_top_owners(self.state), Counter[str]()
        for pod in filter(self._is_preempted, range(len(self.cluster.pods))):
            owner = self.state.owners[root[pod]] if root[pod] != NO_OWNER else None
            names[f"{owner.kind} {owner.key}" if owner else f"Pod {self.state.pod_key(pod)}"] += 1
        return names

    def find_unready(self) -> Iterator[tuple[Owner, int, bool, Reason | str]]:
        """Yield the workloads whose new pods are rejected, or not ready at the end.

        Each tuple holds the owner, the number of unready pods, whether they stall a rollout, and the reason if known.
        """
        first_new = len(self.cluster.pods)
        waiting = self.state.pod_active & ~self.state.pod_ready
        waiting[:first_new], root = False, pod_top_owners(self.state)
        not_starting = self.evicted.intersection(root[waiting & (self.state.pod_node != PENDING)].tolist())
        others = [*self._unblocked, *sorted(not_starting.difference(self._unready_before, self.changed))]
        for row, workload in (self.changed | {row: self.state.owners[row].workload for row in others}).items():
            rejection, pods = self._rejections.get(row, ""), np.flatnonzero(waiting & (root == row)).tolist()
            if is_cron_job := self._is_cron_job(row):
                pods = [pod for pod in pods if self.state.pod_created_s[pod] < self.end_s - JOB_START_S]
            if pods or rejection:
                why: Reason | str = rejection or workload.template.why_never_ready
                why = why or self._explain_volume_failure(pods) or self._explain_out_of_memory(row, root)
                why = why or (self._explain_pending(pods) if is_cron_job else "")
                yield self.state.owners[row], len(pods), _has_new_template(workload) and not is_cron_job, why

    def find_held_back(self) -> Iterator[tuple[Owner, str]]:
        """Yield each workload whose update strategy keeps pods on the old template, with the reason."""
        for row, workload in self.changed.items():
            if _has_new_template(workload) and (why := _explain_held_back(workload)):
                yield self.state.owners[row], why

    def _workload_note(self, row: int, root: NDArray[np.int64], created: Sequence[int], deleted: Sequence[int]) -> Note:
        """Describe what a manifest changed in the workload in *row*, and how far its rollout got.

        *created* and *deleted* are the rows of its new and removed pods. *root* holds each pod's top-level owner row.
        """
        workload, live = self.changed[row], self.changed[row].live
        unready_text = ""
        if unready := sum(not self.state.pod_ready[pod] for pod in created):
            unready_text = f", {unready} not ready"
            if why := self._explain_volume_failure(created):
                unready_text += f" as {why}"
        if live is None:
            reason = f"a manifest adds it: {counted(len(created), 'pod')}{unready_text}"
        elif live.template is workload.template:
            reason = f"a manifest scales it from {counted(live.replicas, 'pod')} to {workload.replicas}{unready_text}"
        else:
            reason = "a manifest changes its pod template"
            if live.replicas != workload.replicas:
                reason += f" and scales it from {counted(live.replicas, 'pod')} to {workload.replicas}"
            if not created:
                reason += self._explain_no_new_pods(row, root, deleted)
            else:
                reason += f": {counted(len(created), 'new pod')}"
                if unready:
                    reason += f"{unready_text}: the rollout is stuck"
        if rejection := self._rejections.get(row, ""):
            reason += f"; new pods are rejected: {rejection}"
        code = NoteCode.MANIFEST_ADDS if live is None else NoteCode.MANIFEST_CHANGES
        return Note(
            category=ASSUMED,
            subject=f"{workload.kind} {workload.key}",
            reason=reason,
            source=workload.source,
            code=code,
        )

    def _explain_no_new_pods(self, row: int, root: NDArray[np.int64], deleted: Sequence[int]) -> str:
        """Return a clause on why the changed template of the workload in *row* produced no new pod.

        The clause is empty if the workload is scaled to 0. *deleted* are the rows of its removed pods, and *root* holds
        each pod's top-level owner row.
        """
        if not self.changed[row].replicas and self.changed[row].kind != "DaemonSet":
            return ""
        active = np.flatnonzero(self.state.pod_active & (root == row)).tolist()
        if len(active) >= self.changed[row].replicas:
            updated = any(self.state.pod_owner[pod] != row and self._is_updated(pod) for pod in active)
            return "; its pods have it already" if updated else "; no pod is replaced yet"
        if deleted:
            return f"; {counted(len(deleted), 'pod')} terminated, and no node fits new ones"
        return "; no pod is replaced yet"

    def _is_updated(self, pod: int) -> bool:
        """Return True if the pod's ReplicaSet has the current template of its Deployment."""
        owner = self.state.owners[int(self.state.pod_owner[pod])]
        return owner.parent != NO_OWNER and owner.template.matches_running_pod(self.state.owners[owner.parent].template)

    def _taint_note(self, node: int) -> Note:
        """Describe how many pods the new NoExecute taint on *node* evicts."""
        name = self.state.nodes[node].name
        pods = sum(
            pod < len(self.cluster.pods) and self.cluster.pods[pod].node_name == name for pod in self.eviction_delays_s
        )
        reason = f"a manifest gives it a NoExecute taint, which evicts {counted(pods, 'pod')}"
        return Note(
            category=ASSUMED,
            subject=f"Node {name}",
            reason=reason,
            source=self.state.nodes[node].source,
            code=NoteCode.MANIFEST_CHANGES,
        )

    def _preemption_note(self, row: int, pods: int) -> Note:
        owner = self.state.owners[row]
        preemptors = "the pods of removed nodes" if self._removed else "the manifests beside the snapshot"
        reason = f"{counted(pods, 'pod')} preempted by {preemptors}"
        return Note(category=ASSUMED, subject=f"{owner.kind} {owner.key}", reason=reason)

    def _explain_volume_failure(self, pods: Sequence[int]) -> str:
        """Describe the attach or mount failure that keeps one of *pods* from starting; empty if there is none."""
        events = self._pod_events(pod for pod in pods if not self.state.pod_running[pod])
        if any(event.reason == "FailedAttachVolume" for event in events):
            return "its volume is attached to another node"
        return next((event.message for event in events if event.reason == "FailedMount"), "")

    def _explain_pending(self, pods: Sequence[int]) -> Reason | str:
        """Return the scheduler's latest reason for leaving one of *pods* Pending; empty if there is none."""
        events = self._pod_events(pod for pod in pods if self.state.pod_node[pod] == PENDING)
        return next((Reason.unschedulable(event.fit_error) for event in reversed(events) if event.fit_error), "")

    def _explain_out_of_memory(self, row: int, root: NDArray[np.int64]) -> str:
        """Describe the last OOM kill or memory eviction of a new pod of the workload in *row*; empty if none."""
        pods = (pod for pod in np.flatnonzero(root == row).tolist() if pod >= len(self.cluster.pods))
        for event in reversed(self._pod_events(pods)):
            if event.reason == "OOMKilling" or (event.reason, event.resource) == ("Evicted", "memory"):
                return f"{'evicted' if event.reason == 'Evicted' else 'OOMKilled'}: {event.message}"
        return ""

    def _pod_events(self, pods: Iterable[int]) -> list[Event]:
        """Return the Events about *pods*, in chronological order."""
        rows = {row for pod in pods for row in self._event_rows.get(self.state.pod_key(pod), ())}
        return [self.state.events[row] for row in sorted(rows)]

    @cached_property
    def _event_rows(self) -> dict[str, list[int]]:
        """The positions in ``state.events`` of the Events about each object, by its name."""
        rows = defaultdict[str, list[int]](list)
        for row, event in enumerate(self.state.events):
            rows[event.name].append(row)
        return rows

    @cached_property
    def _rejections(self) -> dict[int, str]:
        return _admission_rejections(self.state)


def _has_new_template(workload: Workload) -> bool:
    """Return True if a manifest changes the pod template of *workload*."""
    return workload.live is not None and workload.live.template is not workload.template


def _explain_held_back(workload: Workload) -> str:
    """Explain why the controller leaves pods on an older template; empty if it replaces them all."""
    if workload.paused:
        return "it is paused"
    if workload.update_strategy == "OnDelete":
        return "its updateStrategy is OnDelete"
    return f"pods below partition {workload.partition} stay" if workload.partition else ""


def _service_note(service: Service) -> Note:
    subject, reason = f"Service {service.key}", "a manifest changes which pods are its endpoints"
    return Note(category=ASSUMED, subject=subject, reason=reason, source=service.source, code=NoteCode.MANIFEST_CHANGES)


def _merge_storage_changes(
    original: Mapping[str, Stored], before: Mapping[str, Stored], after: Mapping[str, Stored]
) -> list[Stored]:
    """Apply the run's changes, from *before* to *after*, to the *original* PVCs or PVs.

    Objects that the initial state merely assumed are left out.
    """
    changed: dict[str, Stored] = {key: obj for key, obj in after.items() if obj is not before.get(key)}
    return [*(obj for key, obj in original.items() if key in after and key not in changed), *changed.values()]
