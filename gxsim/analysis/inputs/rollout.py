"""Apply manifests to a snapshot and simulate their rollout before the main simulation starts.

Otherwise a failure would coincide with a rollout that the user did not ask about. The regular controllers run until
nothing has changed for ``progressDeadlineSeconds``, so OnDelete, partitions, Recreate and stuck rollouts need no
special rules. The outcome becomes a new snapshot. ``rollout_run`` holds the simulation.
"""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state.service_status import find_unready_services
from gxsim.analysis.inputs.rollout_notes import STALLED, describe_rollout, unsettled_note
from gxsim.analysis.inputs.rollout_run import ManifestRollout, has_new_template
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, revision_name
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.kubelet.pod_timing import ObservedStartup, ObservedStartups, is_start_observed
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_PENDING,
    PHASES,
    ClusterState,
    Owner,
    pod_top_owner,
    pod_top_owners,
)
from gxsim.kube.state.roles import with_current_roles
from gxsim.loader.case import Case
from gxsim.model.base.notes import GapReason
from gxsim.model.k8s.cluster import Claim, Cluster, Volume, Workload
from gxsim.model.k8s.pod import REVISION_LABEL, OwnerReference, Pod, PodTemplate
from gxsim.simulation.bootstrap.initial_state import has_same_initial_state
from gxsim.simulation.dependencies.build import get_graph


def roll_out(case: Case, earlier: ClusterState | None = None) -> Case:
    """Return *case* with the cluster as it is once the rollouts of its manifests have finished or are stuck.

    A stuck rollout is a gap. For *earlier*, see ``build_initial_state``.
    """
    case, rollout = simulate_rollout(case, earlier=earlier)
    stuck = [owner.full_key for owner, _, is_stuck, _ in rollout.find_unready() if is_stuck] if rollout else []
    notes = [unsettled_note(key, GapReason.UNSTARTED_PODS, STALLED) for key in stuck]
    return replace(case, notes=(*case.notes, *notes)) if notes else case


def simulate_rollout(
    case: Case, start: SimulationStart | None = None, *, earlier: ClusterState | None = None, resumes: bool = False
) -> tuple[Case, ManifestRollout | None]:
    """Roll out the manifests of *case*. Return the resulting Case and the run, or None if no run was needed.

    Only workloads that are changed, preempted, evicted or unblocked are taken from the run. All others stay as in the
    snapshot. Pass the *start* of another rollout on the same snapshot to reuse it. A run that *resumes* stalled
    rollouts takes place even if no manifest changes a workload.
    """
    cluster = case.cluster
    if not (cluster.changes_snapshot or resumes):
        return case, None
    services = tuple(replace(service, live=None) if service.live else service for service in cluster.services)
    if not cluster.nodes:
        workloads = tuple(replace(workload, live=None, added=False) for workload in cluster.workloads)
        return replace(case, cluster=replace(cluster, workloads=workloads, services=services)), None
    before = start or SimulationStart(replace(case, cluster=_without_changes(cluster)), earlier=earlier)
    get_graph(before.state, case.model)  # cached for all runs from this state
    rollout = ManifestRollout(case, before)
    case = export_rollout(rollout)
    cluster = replace(
        case.cluster, services=services, new_taints={}, shown_namespaces=cluster.namespaces_with_known_pods
    )
    served, ran = frozenset(_ready_services(before.state)), frozenset(_ready_workloads(before.state))
    return replace(case, cluster=cluster, served_before=served, ran_before=ran), rollout


def _without_changes(cluster: Cluster) -> Cluster:
    """Return *cluster* as the snapshot shows it, without the changes from manifests."""
    workloads = tuple(workload.live or workload for workload in cluster.workloads if not workload.added)
    services = cluster.services  # the same tuple keeps its indexes
    if any(service.live for service in services):
        services = tuple(service.live or service for service in services)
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


def _ready_services(state: ClusterState) -> set[str]:
    """Return the keys of the Services that have a ready endpoint."""
    names = {service.key for service in state.cluster.services}
    return names.difference(find_unready_services(state))


def _ready_workloads(state: ClusterState) -> set[str]:
    """Return the keys of the workloads that have a ready pod."""
    rows = np.unique(pod_top_owners(state)[state.pod_active & state.pod_ready]).tolist()
    return {state.owners[row].key for row in rows if row != NO_OWNER}


def export_rollout(rollout: ManifestRollout) -> Case:
    """Build the Case that describes the cluster after *rollout*, with a note on each change."""
    return _CaseBuilder(rollout).build()


class _CaseBuilder:
    """Convert the final state of a rollout to the objects of a snapshot."""

    def __init__(self, rollout: ManifestRollout):
        self.rollout = rollout
        self.state, self.cluster, self.changed = rollout.state, rollout.cluster, rollout.changed

    def build(self) -> Case:
        root = pod_top_owners(self.state)
        preempted = self._preemptions_by_owner(root)
        is_affected = np.isin(root, [*self.changed, *preempted, *self.rollout.evicted, *self.rollout.unblocked])
        is_present = self.state.pod_exists & ~self.state.pod_terminating
        is_on_removed_node = np.isin(self.state.pod_node, self.rollout.removed_rows)
        is_present &= ~is_on_removed_node
        old_pods = self.cluster.pods
        is_bare = root == NO_OWNER
        new_nodes = self.state.nodes[len(self.rollout.start.state.nodes) :]
        is_on_new_node = self.state.pod_node >= len(self.rollout.start.state.nodes)
        remaining_pods = [
            self._refresh_pod(row) if is_affected[row] or is_bare[row] or is_on_new_node[row] else pod
            for row, pod in enumerate(old_pods)
            if is_present[row]
            or not (
                is_affected[row]
                or row in self.rollout.eviction_delays_s
                or is_on_removed_node[row]
                or self.rollout.is_preempted(row)
            )
        ]
        created = [
            row
            for row in range(len(old_pods), len(is_present))
            if (is_affected[row] or is_on_new_node[row] or row in self.rollout.initial_daemon_pods) and is_present[row]
        ]
        created = [row for row in created if not self.rollout.is_cron_job(int(root[row]))]
        deleted = [row for row in range(len(old_pods)) if is_affected[row] and not is_present[row]]
        claims, volumes = self._final_storage()
        positions = {workload.full_key: position for position, workload in enumerate(self.cluster.workloads)}
        cluster = replace(
            self.cluster,
            workloads=tuple(
                sorted(self._final_workloads(), key=lambda workload: positions.get(workload.full_key, len(positions)))
            ),
            nodes=tuple(
                node
                for row, node in enumerate((*self.cluster.nodes, *new_nodes))
                if row not in self.rollout.removed_rows
            ),
            csi_nodes=(
                *self.cluster.csi_nodes,
                *self.state.cluster.csi_nodes[len(self.rollout.start.state.cluster.csi_nodes) :],
            ),
            pods=(*remaining_pods, *self._export_new_pods(created, deleted, root)),
            claims=tuple(claims),
            volumes=tuple(volumes),
        )
        notes = describe_rollout(self.rollout, created, deleted, preempted)
        return replace(
            self.rollout.case, cluster=with_current_roles(self.state, cluster), notes=(*self.rollout.case.notes, *notes)
        )

    def _final_storage(self) -> tuple[list[Claim], list[Volume]]:
        """Return the PVCs and PVs after the run. Keep bindings to the input's PVs, and drop assumed objects."""
        before, after = self.rollout.storage_before, self.state.storage
        names = {volume.name for volume in self.cluster.volumes}
        volumes = {volume.name: after.volumes.get(volume.name, volume) for volume in self.cluster.volumes}
        claims = {
            claim.key: bound if (bound := after.claims.get(claim.key, claim)).volume in names else claim
            for claim in self.cluster.claims
        }
        return (
            _merge_storage_changes(claims, before.claims, after.claims),
            _merge_storage_changes(volumes, before.volumes, after.volumes),
        )

    def _preemptions_by_owner(self, root: NDArray[np.int64]) -> Counter[int]:
        """Count the preempted pods of unchanged workloads, by the row of their top-level owner.

        *root* holds the row of that owner for each pod.
        """
        pods = [pod for pod in range(len(self.cluster.pods)) if self.rollout.is_preempted(pod)]
        return Counter(int(root[pod]) for pod in pods if root[pod] != NO_OWNER and root[pod] not in self.changed)

    def _final_workloads(self) -> Iterator[Workload]:
        """Yield all workloads as they are after the run, including the ReplicaSets that the rollouts left."""
        unblocked = {row: self.state.owners[row].workload for row in self.rollout.unblocked}
        resumed = {row: workload for row, workload in unblocked.items() if workload.current_revision}
        rolled = {*self.changed, *(row for row, workload in unblocked.items() if workload.kind == "Deployment")}
        replaced = {id(owner.workload) for owner in self.state.owners if owner.parent in rolled}
        replaced.update(map(id, resumed.values()))
        for workload in self.cluster.workloads:
            if id(workload) not in replaced and workload.live is None and not workload.added:
                yield workload
        for row, workload in (self.changed | resumed).items():
            owner = self.state.owners[row]
            if has_new_template(workload):
                workload = replace(workload, was_available=False)  # it described the old template
            if workload.added:
                workload = replace(workload, added=False, created_unix_s=self._to_unix_s(owner.created_s))
            if owner.kind not in ("StatefulSet", "DaemonSet"):
                yield replace(workload, live=None)
                continue
            revision = revision_label(owner) if owner.kind == "StatefulSet" else revision_name(owner)
            others = {label for label in self._revisions(row) if label != revision}
            yield replace(workload, live=None, update_revision=revision, current_revision=min(others, default=revision))
        for row, owner in enumerate(self.state.owners):
            is_new_run = row >= len(self.rollout.start.state.owners) and self.rollout.is_cron_job(owner.parent)
            if owner.parent in rolled and not (owner.deleted or is_new_run):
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
        # A simulated start is no evidence, unless it repeats what the snapshot showed.
        is_measured = bool(start_up.ready_s) or is_start_observed(state, pod_top_owner(state, row))
        if labels:
            template = replace(template, labels={**labels, **template.labels})
        reference = None if owner is None else OwnerReference(kind=owner.kind, name=owner.name)
        if owner and template.recreation:  # the owner stands in for a custom resource
            reference = owner.workload.owner
        return Pod(
            name=state.pod_names[row],
            template=template,
            uid=state.input_uid(row),
            node_name=state.node_name(node),
            owner=reference,
            phase=PHASES[int(state.pod_phase[row])],
            ready=bool(state.pod_ready[row]),
            created_unix_s=self._to_unix_s(float(state.pod_created_s[row])),
            started_unix_s=self._to_unix_s(started_s),
            ready_since_unix_s=self._to_unix_s(ready_s),
            start_up_s=ready_s - started_s if state.pod_ready[row] and is_measured else None,
            init_s=start_up.init_s,
            pull_s=start_up.pull_s,
            restarts=int(state.pod_restarts[row]),
            placed=True,
        )

    def _to_unix_s(self, time_s: float) -> float | None:
        """Convert simulation time to Unix time, so that the run ends when the snapshot was taken. NaN gives None."""
        taken_s = self.cluster.taken_unix_s
        return None if taken_s is None or math.isnan(time_s) else taken_s + time_s - self.rollout.end_s


def _merge_storage_changes[Stored](
    original: Mapping[str, Stored], before: Mapping[str, Stored], after: Mapping[str, Stored]
) -> list[Stored]:
    """Apply the run's changes, from *before* to *after*, to the *original* PVCs or PVs.

    Objects that the initial state merely assumed are left out.
    """
    changed: dict[str, Stored] = {key: obj for key, obj in after.items() if obj is not before.get(key)}
    return [*(obj for key, obj in original.items() if key in after and key not in changed), *changed.values()]
