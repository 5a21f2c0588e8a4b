"""What manifests beside a snapshot change: applied, and rolled out as far as the controllers of the cluster get."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from operator import gt
from typing import TypeVar

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.input_summary import unready_services
from gxsim.analysis.core.reschedule import pods_on
from gxsim.analysis.core.runner import Start, simulation
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, HASH_LABEL, REVISION_LABEL, revision_name
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.kubelet.pod_timing import StartUp, StartUps
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    PHASE_PENDING,
    PHASES,
    ClusterState,
    Event,
    Owner,
    kind_of,
    root_of,
    roots,
    top_owner,
)
from gxsim.kube.state.applied_objects import store_objects
from gxsim.kube.state.columns import SET_REFUSED
from gxsim.kube.state.selection import shown_namespaces
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Claim, Cluster, Service, Volume, Workload
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import OwnerReference, Pod, PodTemplate
from gxsim.simulation.bootstrap.initial_state import starts_alike
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.reasons import Reason
from gxsim.simulation.simulator import Simulation
from gxsim.simulation.upgrade import Upgrade
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams
from gxsim.util.units import counted

Stored = TypeVar("Stored")  # Claim or Volume

APPLIED_S = 1.0
PROGRESS_DEADLINE_S = 600.0  # progressDeadlineSeconds of a Deployment (pkg/apis/apps/v1/defaults.go)
SIZED = ("ReplicaSet", "StatefulSet")  # kinds with a number of pods of their own
JOB_START_S = 120.0  # a younger pod of a CronJob may just be starting when a rollout ends; chosen
LONGEST_S = 86_400.0  # after which a rollout that still goes on is taken as it is


def rolled_out(case: Case) -> Case:
    """*case* with the cluster as it is when the rollouts of its manifests are over, or are stuck."""
    return with_rollout(case)[0]


def with_rollout(case: Case, start: Start | None = None) -> "tuple[Case, Rollout | None]":
    """*case* with the cluster as it is when the rollouts of its manifests are over, or are stuck, and that run.

    Only the workloads that change, and those whose pods make room for them or are evicted by a new taint, are taken
    from the run. All others are as the snapshot has them, at its time. Without changes or nodes there is no run.
    *start* is that of another run, whose changes were made to the same snapshot.
    """
    cluster = case.cluster
    if not cluster.changes_snapshot:
        return case, None
    services = tuple(replace(service, live=None) for service in cluster.services)
    if not cluster.nodes:
        workloads = tuple(replace(workload, live=None, added=False) for workload in cluster.workloads)
        return replace(case, cluster=replace(cluster, workloads=workloads, services=services)), None
    before = start or Start(replace(case, cluster=_before(cluster)))
    graph_of(before.state, case.model)  # once for all runs from here
    run = Rollout(case, before)
    case = run.result()
    cluster = replace(case.cluster, services=services, new_taints={}, shown_namespaces=shown_namespaces(cluster))
    served, ran = frozenset(_served(before.state)), frozenset(_running(before.state))
    return replace(case, cluster=cluster, served_before=served, ran_before=ran), run


def left_alone(start: Start, until_s: float) -> Timeline:
    """What becomes of *start* in the time of a rollout if nothing is applied."""
    return _clock(start).run(until_s)


def _clock(start: Start) -> Simulation:
    """A run from *start* in which autoscalers follow no load, as it comes before the clock of a scenario."""
    state = start.state if start.case.model.populations else start.settled  # which has followed the load
    return simulation(start, state.copy(), Streams(start.seed), (), follows_load=False)


def _before(cluster: Cluster) -> Cluster:
    """*cluster* as the snapshot has it, without the changes."""
    workloads = tuple(workload.live or workload for workload in cluster.workloads if not workload.added)
    services = tuple(service.live or service for service in cluster.services)
    nodes = tuple(
        replace(node, taints=tuple(taint for taint in node.taints if taint not in new))
        if (new := cluster.new_taints.get(node.name))
        else node
        for node in cluster.nodes
    )
    later = {**cluster.later_manifests, "": cluster}  # whose pods may request what nothing else knows
    return replace(cluster, workloads=workloads, services=services, nodes=nodes, later_manifests=later)


def begins_at(state: ClusterState, cluster: Cluster) -> bool:
    """Whether *cluster* has a rollout that begins with *state*, as it does where it only edits workloads."""
    return cluster.changes_snapshot and starts_alike(state, _before(cluster))


def _leaving(state: ClusterState, taints: Mapping[int, Sequence[Taint]]) -> dict[int, float]:
    """After how long which pods leave the nodes that get *taints*."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static & np.isin(state.pod_node, [*taints])).tolist()
    waits_s = {
        pod: toleration_s(state.templates[state.pod_template[pod]].tolerations, taints[int(state.pod_node[pod])])
        for pod in pods
    }
    return {pod: wait_s for pod, wait_s in waits_s.items() if wait_s < LONGEST_S}


def _lacking(state: ClusterState) -> set[int]:
    """The rows of workloads with pods that do not run, of which some do not exist, or in the midst of a rollout."""
    waiting = roots(state)[state.pod_active & ~state.pod_running].tolist()
    have = Counter(state.pod_owner[state.pod_active].tolist())
    short = [
        top_owner(state, row)
        for row, owner in enumerate(state.owners)
        if owner.kind in SIZED and owner.replicas > have[row]
    ]
    rolling = [row for row, sets in _sets(state).items() if sets > 1]
    return {*waiting, *short, *rolling, *_refused_sets(state)} - {NO_OWNER}


def _refused_sets(state: ClusterState) -> dict[int, str]:
    """Why Deployments, by their rows, lack the ReplicaSet of their template, where a quota has refused it."""
    denials = {event.name: event.denial for event in state.events if event.reason == SET_REFUSED}
    made = {(owner.namespace, owner.name) for owner in state.owners if denials and owner.kind == "ReplicaSet"}
    return {
        row: denial.problem
        for row, owner in enumerate(state.owners)
        if owner.kind == "Deployment"
        and (denial := denials.get(owner.key))
        and (owner.namespace, denial.name) not in made
    }


def _sets(state: ClusterState) -> Counter[int]:
    """How many ReplicaSets with replicas each Deployment has, by its row."""
    return Counter(owner.parent for owner in state.owners if owner.kind == "ReplicaSet" and owner.replicas)


def _children(state: ClusterState) -> defaultdict[int, list[int]]:
    """The rows of owners by the row of their parent."""
    children = defaultdict[int, list[int]](list)
    for row, owner in enumerate(state.owners):
        children[owner.parent].append(row)
    return children


def _by_root(pods: Sequence[int], root: NDArray[np.int64]) -> defaultdict[int, list[int]]:
    """*pods* by their topmost owner."""
    grouped = defaultdict[int, list[int]](list)
    for pod in pods:
        grouped[int(root[pod])].append(pod)
    return grouped


def _refusals(state: ClusterState) -> dict[int, str]:
    """Why the cluster refuses pods that workloads lack, by the rows of these and of their ReplicaSets or Jobs."""
    denials = {(event.kind, event.name): event.denial for event in state.events if event.reason == "FailedCreate"}
    have, problems = Counter(state.pod_owner[state.pod_active].tolist()), _refused_sets(state)
    for row, owner in enumerate(state.owners):
        denial = denials.get((owner.kind, owner.key))
        if denial and not owner.deleted and owner.replicas > have[row]:
            problems.setdefault(row, denial.problem)
            problems.setdefault(owner.parent, denial.problem)
    return problems


def _served(state: ClusterState) -> set[str]:
    """The Services that have a ready endpoint."""
    names = {service.key for service in state.cluster.services}
    return names.difference(unready_services(state))


def _running(state: ClusterState) -> set[str]:
    """The workloads that have a ready pod."""
    rows = np.unique(roots(state)[state.pod_active & state.pod_ready]).tolist()
    return {state.owners[row].key for row in rows if row != NO_OWNER}


class Rollout:
    """One run from *start* in which all manifests are applied at once.

    The nodes named in *removed* are cordoned, then drained and deleted in turn. Pods that block a drain are deleted
    when it times out.
    """

    def __init__(self, case: Case, start: Start, removed: Sequence[str] = ()):
        self.case, self.cluster, self.start = case, case.cluster, start
        self.storage_before = start.state.storage
        run = _clock(start)
        self.state = run.state
        manifests = {id(workload.live): workload for workload in self.cluster.workloads if workload.live}
        self.changed: dict[int, Workload] = {
            row: manifests[id(owner.workload)]
            for row, owner in enumerate(self.state.owners)
            if owner.parent == NO_OWNER and id(owner.workload) in manifests
        }
        self.added = [workload for workload in self.cluster.workloads if workload.added]
        self._first_daemons = {  # which the start has made for new nodes
            pod
            for pod in range(len(self.cluster.pods), len(self.state.pod_names))
            if kind_of(self.state, pod) == "DaemonSet" and self.state.pod_node[pod] != PENDING
        }
        self.lacking = _lacking(self.state)
        self.progress_before = self._progress()
        deadlines_s = [workload.progress_deadline_s for workload in (*self.changed.values(), *self.added)]
        new = self.cluster.new_taints
        self.taints = {row: new[node.name] for row, node in enumerate(self.state.nodes) if node.name in new}
        self._removed = [self.state.node_index[name] for name in removed]
        self.leaving = _leaving(self.state, self.taints) | dict.fromkeys(pods_on(self.state, self._removed), 0.0)
        self._unready_before = set(roots(self.state)[self.state.pod_active & ~self.state.pod_ready].tolist())
        self.evicted = {*roots(self.state)[[*self.leaving]].tolist()} - {NO_OWNER}
        self.longest_s = max(deadlines_s, default=PROGRESS_DEADLINE_S) + max(self.leaving.values(), default=0.0)
        self._last: tuple[bytes, float] = (b"", 0.0)
        run.at(APPLIED_S, lambda _: self._apply())
        self.drains = Upgrade(run=run, batches=[[node] for node in self._removed], removes=True)
        self.drains.begin(APPLIED_S)
        old = np.flatnonzero(np.isin(roots(self.state), [*self.changed]) & self.state.pod_active)
        replaced = (lambda: 1 - float(self.state.pod_exists[old].mean())) if len(old) else None
        with step(SIMULATE, "rollouts", replaced):
            self.timeline = run.run(LONGEST_S * (1 + len(removed)), is_over=self._is_still)
        self.end_s = self.timeline.horizon_s

    @property
    def took_s(self) -> float:
        """How long after the manifests were applied the last pod of theirs got ready or was gone."""
        is_own = np.isin(roots(self.state), [*self.changed])
        changes = (self.timeline.changes(name) for name in ("pod_ready", "pod_exists"))
        return max(float(one.times_s[is_own[one.rows]].max(initial=APPLIED_S)) for one in changes) - APPLIED_S

    def _apply(self) -> None:
        services = tuple(replace(service, live=None) for service in self.cluster.services if service.live)
        store_objects(self.state, Cluster(services=services))
        for node, taints in self.taints.items():
            for taint in taints:
                self.state.taint(node, taint, APPLIED_S)
        for node in self._removed:
            self.state.cordon(node)
        children = _children(self.state)
        for row, workload in self.changed.items():
            self.state.apply(row, workload)
            self._recognise_old_set(row, children[row])
        for workload in self.added:
            self.changed[self.state.own(Owner.of(workload, created_s=APPLIED_S))] = workload

    def _recognise_old_set(self, row: int, sets: Sequence[int]) -> None:
        """Give an old one of the *sets* of the Deployment in *row* its new template, if that is what its pods came of.

        So a rollback keeps them. Where the snapshot has the ReplicaSet, its own template tells.
        """
        deployment = self.state.owners[row]
        for owner in (self.state.owners[index] for index in sets):
            is_old = owner.revision_name != deployment.revision_name
            if is_old and owner.workload.kind != owner.kind and deployment.template.runs_like(owner.template):
                labels = {**deployment.template.labels, HASH_LABEL: owner.template.labels[HASH_LABEL]}
                owner.template = replace(deployment.template, labels=labels)

    def _is_still(self, now: float) -> bool:
        """Whether no pod of the changed workloads has come, gone or changed its readiness within their deadlines."""
        watched = (*self.changed, *self.lacking, *self.evicted)
        pods = np.isin(roots(self.state), [row for row in watched if not self._is_cron_job(row)])
        shown = np.flatnonzero(pods & self.state.pod_exists), np.flatnonzero(pods & self.state.pod_ready)
        seen = b"/".join(rows.tobytes() for rows in shown)
        if seen != self._last[0] or self.drains.over_s is None:
            self._last = seen, now
        return now > self._last[1] + self.longest_s

    def _is_cron_job(self, row: int) -> bool:
        """Whether the pods of that owner come by a schedule: a rollout does not wait for them, nor leave any."""
        return row != NO_OWNER and self.state.owners[row].kind == "CronJob"

    # ---- the cluster afterwards ---------------------------------------------------------------------------------

    def result(self) -> Case:
        """The case that goes on from here."""
        root = roots(self.state)
        preempted = self._preempted(root)
        moved = np.isin(root, [*self.changed, *preempted, *self.evicted, *self._completed])
        there = self.state.pod_exists & ~self.state.pod_terminating
        is_on_removed_node = np.isin(self.state.pod_node, self._removed)
        there &= ~is_on_removed_node
        old = self.cluster.pods
        bare = root == NO_OWNER
        remaining_pods = [
            self._started(row) if moved[row] or bare[row] else pod
            for row, pod in enumerate(old)
            if there[row]
            or not (moved[row] or row in self.leaving or is_on_removed_node[row] or self._is_preempted(row))
        ]
        made = [row for row in range(len(old), len(there)) if (moved[row] or row in self._first_daemons) and there[row]]
        made = [row for row in made if not self._is_cron_job(int(root[row]))]
        gone = [row for row in range(len(old)) if moved[row] and not there[row]]
        claims, volumes = self._storage()
        places = {workload.full_key: place for place, workload in enumerate(self.cluster.workloads)}
        cluster = replace(
            self.cluster,
            workloads=tuple(sorted(self._workloads(), key=lambda one: places.get(one.full_key, len(places)))),
            nodes=tuple(node for row, node in enumerate(self.cluster.nodes) if row not in self._removed),
            pods=(*remaining_pods, *self._pods(made, gone, root)),
            claims=tuple(claims),
            volumes=tuple(volumes),
        )
        made_by, gone_by = _by_root(made, root), _by_root(gone, root)
        notes = [
            *(self._note(row, root, made_by[row], gone_by[row]) for row in self.changed),
            *map(_service_note, (service for service in self.cluster.services if service.live)),
            *map(self._taint_note, self.taints),
            *(self._preemption(row, count) for row, count in preempted.items()),
        ]
        return replace(self.case, cluster=cluster, notes=(*self.case.notes, *notes))

    def _storage(self) -> tuple[list[Claim], list[Volume]]:
        """The claims and volumes, with what the start bound to volumes of the input, and without what it assumed."""
        before, after = self.storage_before, self.state.storage
        names = {volume.name for volume in self.cluster.volumes}
        volumes = {volume.name: after.volumes.get(volume.name, volume) for volume in self.cluster.volumes}
        claims = {
            claim.key: bound if (bound := after.claims.get(claim.key, claim)).volume in names else claim
            for claim in self.cluster.claims
        }
        return _stored(claims, before.claims, after.claims), _stored(volumes, before.volumes, after.volumes)

    def _preempted(self, root: NDArray[np.int64]) -> Counter[int]:
        """How many pods of other workloads, by the row of these, made room for those of the manifests."""
        pods = [pod for pod in range(len(self.cluster.pods)) if self._is_preempted(pod)]
        return Counter(int(root[pod]) for pod in pods if root[pod] != NO_OWNER and root[pod] not in self.changed)

    def _is_preempted(self, row: int) -> bool:
        return bool(self._victims) and self.state.pod_key(row) in self._victims

    @cached_property
    def _victims(self) -> frozenset[str]:
        return frozenset(event.name for event in self.state.events if event.reason == "Preempted")

    def _progress(self) -> dict[int, tuple[int, int, int]]:
        """Of each workload that lacked pods: how many are ready, how many exist, and the less the more ReplicaSets."""
        root, active, sets = roots(self.state), self.state.pod_active, _sets(self.state)
        ready, pods = (Counter(root[mask].tolist()) for mask in (active & self.state.pod_ready, active))
        return {row: (ready[row], pods[row], -sets[row]) for row in self.lacking}

    @cached_property
    def _completed(self) -> list[int]:
        """The other workloads that lacked pods before and have got further, as the change makes room or admits them."""
        progress = self._progress()
        further = (row for row in sorted(self.lacking) if any(map(gt, progress[row], self.progress_before[row])))
        return [row for row in further if row not in self.changed]

    def _workloads(self) -> Iterator[Workload]:
        """All workloads, with the ReplicaSets that the rollouts left."""
        rolled = {*self.changed, *(row for row in self._completed if self.state.owners[row].kind == "Deployment")}
        replica_sets = {id(owner.workload) for owner in self.state.owners if owner.parent in rolled}
        for workload in self.cluster.workloads:
            if id(workload) not in replica_sets and workload.live is None and not workload.added:
                yield workload
        for row, workload in self.changed.items():
            owner = self.state.owners[row]
            if _is_update(workload):
                workload = replace(workload, was_available=False)  # that was the old template
            if workload.added:
                workload = replace(workload, added=False, created_unix_s=self._unix_s(owner.created_s))
            if owner.kind not in ("StatefulSet", "DaemonSet"):
                yield replace(workload, live=None)
                continue
            revision = revision_label(owner) if owner.kind == "StatefulSet" else revision_name(owner)
            others = {label for label in self._revisions(row) if label != revision}
            yield replace(workload, live=None, update_revision=revision, current_revision=min(others, default=revision))
        for owner in self.state.owners:
            if owner.parent in rolled and not owner.deleted:
                yield self._replica_set(owner)

    def _revisions(self, row: int) -> set[str]:
        state = self.state
        pods = np.flatnonzero((state.pod_owner == row) & state.pod_active)
        return {state.templates[index].labels.get(REVISION_LABEL, "") for index in state.pod_template[pods]}

    def _replica_set(self, owner: Owner) -> Workload:
        """A ReplicaSet as the API holds it: one of the snapshot with its replicas, or a new one."""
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
            created_unix_s=self._unix_s(owner.created_s),
        )

    def _started(self, row: int) -> Pod:
        """The pod of the snapshot in *row*, as it is now if it could not start before."""
        pod, node = self.cluster.pods[row], int(self.state.pod_node[row])
        waited = pod.phase == PHASES[PHASE_PENDING] and not pod.ready
        return self._pod(row, {}) if waited and node != PENDING and self.state.pod_ready[row] else pod

    # ---- pods ---------------------------------------------------------------------------------------------------

    def _pods(self, made: Sequence[int], gone: Sequence[int], root: NDArray[np.int64]) -> Iterator[Pod]:
        """The new pods, with the labels that something set on those before them, such as ``role=primary``."""
        labels: dict[tuple[int, int], list[Mapping[str, str]]] = {}
        for row in gone:
            labels.setdefault((int(root[row]), int(self.state.pod_ordinal[row])), []).append(
                self._set_labels(row, int(root[row]))
            )
        for row in made:
            before = labels.get((int(root[row]), int(self.state.pod_ordinal[row])))
            yield self._pod(row, before.pop(0) if before else {})

    def _set_labels(self, row: int, root: int) -> dict[str, str]:
        """Labels of a pod of the snapshot, of the workload in row *root*, that its template lacks."""
        pod, owner = self.cluster.pods[row], self.state.owners[int(self.state.pod_owner[row])]
        live = self.changed[root].live if root in self.changed else None
        template = (live or owner.workload).template
        return {
            name: value
            for name, value in pod.template.labels.items()
            if name not in CONTROLLER_LABELS and name not in template.labels
        }

    def _pod(self, row: int, labels: Mapping[str, str]) -> Pod:
        state = self.state
        node, index = int(state.pod_node[row]), int(state.pod_owner[row])
        owner = None if index == NO_OWNER else state.owners[index]
        template: PodTemplate = state.templates[int(state.pod_template[row])]
        start_up = state.records.take(StartUps).of_owner.get(root_of(state, row), StartUp())
        started_s, ready_s = float(state.pod_started_s[row]), float(state.pod_ready_since_s[row])
        if labels:
            template = replace(template, labels={**labels, **template.labels})
        return Pod(
            name=state.pod_names[row],
            template=template,
            uid=state.uid_of_input(row),
            node_name="" if node == PENDING else state.nodes[node].name,
            owner=None if owner is None else OwnerReference(kind=owner.kind, name=owner.name),
            phase=PHASES[int(state.pod_phase[row])],
            ready=bool(state.pod_ready[row]),
            created_unix_s=self._unix_s(float(state.pod_created_s[row])),
            started_unix_s=self._unix_s(started_s),
            ready_since_unix_s=self._unix_s(ready_s),
            start_up_s=ready_s - started_s if state.pod_ready[row] else None,
            init_s=start_up.init_s,
            pull_s=start_up.pull_s,
            restarts=int(state.pod_restarts[row]),
            placed=True,
        )

    def _unix_s(self, time_s: float) -> float | None:
        """A time of the run, so many seconds before the snapshot as it was before the run's end."""
        taken_s = self.cluster.taken_unix_s
        return None if taken_s is None or time_s != time_s else taken_s + time_s - self.end_s

    # ---- what a reader has to know ------------------------------------------------------------------------------

    def preempted(self) -> Counter[str]:
        """How many pods made room for others, by their workload, or by themselves if they have none."""
        root, names = roots(self.state), Counter[str]()
        for pod in filter(self._is_preempted, range(len(self.cluster.pods))):
            owner = self.state.owners[root[pod]] if root[pod] != NO_OWNER else None
            names[f"{owner.kind} {owner.key}" if owner else f"Pod {self.state.pod_key(pod)}"] += 1
        return names

    def unready(self) -> Iterator[tuple[Owner, int, bool, Reason | str]]:
        """Workloads with new pods that are not ready in the end, or that the cluster refuses.

        Each with the number of these pods, whether that keeps its rollout from going on, and who refuses them or
        holds their volume, what is wrong with their template, or that they run out of memory.
        """
        first_new = len(self.cluster.pods)
        waiting = self.state.pod_active & ~self.state.pod_ready
        waiting[:first_new], root = False, roots(self.state)
        not_starting = self.evicted.intersection(root[waiting & (self.state.pod_node != PENDING)].tolist())
        others = [*self._completed, *sorted(not_starting.difference(self._unready_before, self.changed))]
        for row, workload in (self.changed | {row: self.state.owners[row].workload for row in others}).items():
            refusal, pods = self._refused.get(row, ""), np.flatnonzero(waiting & (root == row)).tolist()
            if is_cron_job := self._is_cron_job(row):
                pods = [pod for pod in pods if self.state.pod_created_s[pod] < self.end_s - JOB_START_S]
            if pods or refusal:
                why: Reason | str = refusal or workload.template.why_never_ready
                why = why or self._unattached(pods) or self._out_of_memory(row, root)
                why = why or (self._unscheduled(pods) if is_cron_job else "")
                yield self.state.owners[row], len(pods), _is_update(workload) and not is_cron_job, why

    def held_back(self) -> Iterator[tuple[Owner, str]]:
        """Workloads with a changed template whose controllers replace no pod, or not all, and why."""
        for row, workload in self.changed.items():
            if _is_update(workload) and (why := _holds_back(workload)):
                yield self.state.owners[row], why

    def _note(self, row: int, root: NDArray[np.int64], own: Sequence[int], gone: Sequence[int]) -> Note:
        """What the manifest changed, and how far its rollout got; *own* are its new pods, *gone* those that ended."""
        workload, live = self.changed[row], self.changed[row].live
        unready = sum(not self.state.pod_ready[pod] for pod in own)
        why = self._unattached(own)
        lacking = f", {unready} not ready{' as ' if why else ''}{why}" if unready else ""
        if live is None:
            reason = f"a manifest adds it: {counted(len(own), 'pod')}{lacking}"
        elif live.template is workload.template:
            reason = f"a manifest scales it from {counted(live.replicas, 'pod')} to {workload.replicas}{lacking}"
        else:
            scaled = f" and scales it from {counted(live.replicas, 'pod')} to {workload.replicas}"
            reason = f"a manifest changes its pod template{scaled if live.replicas != workload.replicas else ''}"
            stuck = f"{lacking}: the rollout is stuck" if unready else ""
            reason += f": {counted(len(own), 'new pod')}{stuck}" if own else self._without_new_pods(row, root, gone)
        if refusal := self._refused.get(row, ""):
            reason += f"; new pods are rejected: {refusal}"
        code = NoteCode.MANIFEST_ADDS if live is None else NoteCode.MANIFEST_CHANGES
        return Note(
            category=ASSUMED,
            subject=f"{workload.kind} {workload.key}",
            reason=reason,
            source=workload.source,
            code=code,
        )

    def _without_new_pods(self, row: int, root: NDArray[np.int64], gone: Sequence[int]) -> str:
        """Why a changed pod template has led to no new pod, where one was to be expected."""
        if not self.changed[row].replicas and self.changed[row].kind != "DaemonSet":
            return ""
        ended = len(gone)
        active = np.flatnonzero(self.state.pod_active & (root == row)).tolist()
        if len(active) >= self.changed[row].replicas:
            updated = any(self.state.pod_owner[pod] != row and self._is_updated(pod) for pod in active)
            return "; its pods have it already" if updated else "; no pod is replaced yet"
        return (
            f"; {counted(ended, 'pod')} terminated, and no node fits new ones" if ended else "; no pod is replaced yet"
        )

    def _is_updated(self, pod: int) -> bool:
        """Whether the ReplicaSet of *pod* is the one that its Deployment wants now."""
        owner = self.state.owners[int(self.state.pod_owner[pod])]
        return owner.parent != NO_OWNER and owner.template.runs_like(self.state.owners[owner.parent].template)

    def _taint_note(self, node: int) -> Note:
        name = self.state.nodes[node].name
        pods = sum(pod < len(self.cluster.pods) and self.cluster.pods[pod].node_name == name for pod in self.leaving)
        reason = f"a manifest gives it a NoExecute taint, which evicts {counted(pods, 'pod')}"
        return Note(
            category=ASSUMED,
            subject=f"Node {name}",
            reason=reason,
            source=self.state.nodes[node].source,
            code=NoteCode.MANIFEST_CHANGES,
        )

    def _preemption(self, row: int, pods: int) -> Note:
        owner = self.state.owners[row]
        preemptors = "the pods of removed nodes" if self._removed else "the manifests beside the snapshot"
        reason = f"{counted(pods, 'pod')} preempted by {preemptors}"
        return Note(category=ASSUMED, subject=f"{owner.kind} {owner.key}", reason=reason)

    def _unattached(self, pods: Sequence[int]) -> str:
        """That a volume keeps some of *pods* from starting; empty where none does."""
        events = self._events_of(pod for pod in pods if not self.state.pod_running[pod])
        if any(event.reason == "FailedAttachVolume" for event in events):
            return "its volume is attached to another node"
        return next((event.message for event in events if event.reason == "FailedMount"), "")

    def _unscheduled(self, pods: Sequence[int]) -> Reason | str:
        """Why the scheduler last found no node for one of *pods*."""
        events = self._events_of(pod for pod in pods if self.state.pod_node[pod] == PENDING)
        return next((Reason.unschedulable(event.fit_error) for event in reversed(events) if event.fit_error), "")

    def _out_of_memory(self, row: int, root: NDArray[np.int64]) -> str:
        """How a lack of memory last ended a new pod of the workload in *row*; empty where it ended none."""
        pods = (pod for pod in np.flatnonzero(root == row).tolist() if pod >= len(self.cluster.pods))
        for event in reversed(self._events_of(pods)):
            if event.reason == "OOMKilling" or (event.reason, event.resource) == ("Evicted", "memory"):
                return f"{'evicted' if event.reason == 'Evicted' else 'OOMKilled'}: {event.message}"
        return ""

    def _events_of(self, pods: Iterable[int]) -> list[Event]:
        """The Events with the names of *pods*, in their order."""
        rows = {row for pod in pods for row in self._event_rows.get(self.state.pod_key(pod), ())}
        return [self.state.events[row] for row in sorted(rows)]

    @cached_property
    def _event_rows(self) -> dict[str, list[int]]:
        rows = defaultdict[str, list[int]](list)
        for row, event in enumerate(self.state.events):
            rows[event.name].append(row)
        return rows

    @cached_property
    def _refused(self) -> dict[int, str]:
        return _refusals(self.state)


def _is_update(workload: Workload) -> bool:
    """Whether a manifest changes the pod template of *workload*."""
    return workload.live is not None and workload.live.template is not workload.template


def _holds_back(workload: Workload) -> str:
    """What keeps the controller of *workload* from replacing pods of an older template; empty: nothing does."""
    if workload.paused:
        return "it is paused"
    if workload.update_strategy == "OnDelete":
        return "its updateStrategy is OnDelete"
    return f"pods below partition {workload.partition} stay" if workload.partition else ""


def _service_note(service: Service) -> Note:
    subject, reason = f"Service {service.key}", "a manifest changes which pods are its endpoints"
    return Note(category=ASSUMED, subject=subject, reason=reason, source=service.source, code=NoteCode.MANIFEST_CHANGES)


def _stored(stored: Mapping[str, Stored], before: Mapping[str, Stored], after: Mapping[str, Stored]) -> list[Stored]:
    """The *stored* claims or volumes with what a run changed of *before*, and without what its start assumed."""
    changed: dict[str, Stored] = {key: obj for key, obj in after.items() if obj is not before.get(key)}
    return [*(obj for key, obj in stored.items() if key in after and key not in changed), *changed.values()]
