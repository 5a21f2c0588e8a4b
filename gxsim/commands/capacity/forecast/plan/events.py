"""Carry out the dated changes of a timeline on the cluster of a plan: deliveries, launches and retirements.

The manifests of a launch are applied today, so that admission treats them as usual. Their pods are then withheld until
their month.
"""

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from fractions import Fraction

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.change import Change
from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.fit.buying.copies import choose_copied_nodes
from gxsim.analysis.fit.buying.trial_nodes import add_node, create_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node, is_per_node_pod, is_pinned_to_nodes
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER, parse_edits
from gxsim.analysis.fixes.edits.revisions import apply_changes
from gxsim.analysis.fixes.edits.stand_ins import build_stand_in
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.commands.capacity.forecast.timeline import DatedChange, DemandTimeline, EventKind
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, Owner, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.node_pools.node_sets import NodeSet, NodeSetKind, find_copied_node, find_nodes
from gxsim.loader.nodes.cloned_nodes import documents_by_name
from gxsim.loader.scenario.plan_files import find_plan_file
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Claim, Cluster
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NODE_COUNT
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import Quantity

WithheldPods = Mapping[DatedChange, Sequence[NewPod]]


class LaunchedCase(Struct, frozen=True, kw_only=True):
    """The ``case`` with all dated manifests, the ``launches`` by the workloads that they add, and ``notes`` on them."""

    case: Case
    launches: Mapping[str, DatedChange]
    notes: tuple[Note, ...] = ()

    def month_of(self, workload: str) -> int:
        """Return the month from which *workload* runs."""
        return self.launches[workload].month if workload in self.launches else 0

    def withhold(self, state: ClusterState) -> WithheldPods:
        """Delete the launched pods from *state*, and return what creates them again. DaemonSets keep theirs."""
        withheld = defaultdict[DatedChange, list[NewPod]](list)
        if not self.launches:
            return withheld
        static_volumes = documents_by_name(self.case.objects, "PersistentVolume")
        for pod in np.flatnonzero(state.pod_active).tolist():
            launch = self.launches.get(pod_workload_key(state, pod))
            if launch and not belongs_to_node(state, pod):
                withheld[launch].append(_withdraw_pod(state, pod))
        # A volume that was provisioned today would tie its pod to a node or zone that may be full by then.
        mounted = {
            key for pod in np.flatnonzero(state.pod_active).tolist() for key in _list_pvcs(state.template_of(pod))
        }
        for pods in withheld.values():
            for index, new_pod in enumerate(pods):
                unbound = (
                    _unbind(state, key, static_volumes) for key in _list_pvcs(new_pod.template) if key not in mounted
                )
                pods[index] = replace(new_pod, claims=tuple(filter(None, unbound)))
        return withheld


def apply_launches(case: Case, launches: Sequence[DatedChange], variables: Mapping[str, str] | None) -> LaunchedCase:
    """Apply the files of all *launches* to *case*. Raises ScenarioError for one that does more than add objects."""
    launched, by_workload = case, dict[str, DatedChange]()
    for launch in launches:
        changes: dict[str, Sequence[str]] = dict.fromkeys(CHANGE_ORDER, ()) | {"apply": [launch.value]}
        _check_only_adds(launched, launch.value, variables)
        before = _list_workloads(launched.cluster)
        launched = change_input(launched, changes, variables).case
        added = sorted(_list_workloads(launched.cluster) - before)
        if not added:
            raise ScenarioError(Argument("apply", launch.value), "a dated file must add workloads; remove the date")
        by_workload |= dict.fromkeys(added, launch)
    # Assumptions describe today's rollout, which the plan undoes.
    notes = (note for note in launched.notes if launches and note not in case.notes)
    kept = tuple(note for note in notes if note.gap or note.category != ASSUMED)
    return LaunchedCase(case=launched, launches=by_workload, notes=kept)


def _withdraw_pod(state: ClusterState, pod: int) -> NewPod:
    """Delete *pod*, and return what creates it again."""
    owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
    state.delete(pod)
    return NewPod(owner=owner, name=state.pod_names[pod], template=state.template_of(pod), ordinal=ordinal)


def _check_only_adds(case: Case, path: str, variables: Mapping[str, str] | None) -> None:
    """Raise ScenarioError if the file at *path* has an object whose change would take effect before its month."""
    where = Argument("apply", path)
    if find_plan_file(path):
        raise ScenarioError(where, "a dated file can only add objects, but this is a Plan; apply it undated")
    [edit] = parse_edits({"apply": path}, variables)
    unchanged = {id(document) for document in case.objects}
    existing = {document.identity for document in case.objects}
    for document in edit.apply(list(case.objects)):
        if id(document) in unchanged or document.identity is None or document.kind == "Namespace":
            continue
        if document.kind == "Node":
            raise ScenarioError(where, "a dated file cannot add nodes; use ", Argument("add_node", "SHAPE@MONTH"))
        if document.identity in existing:
            name = f"{document.kind} {document.value['metadata']['name']}"
            problem = f"a dated file can only add objects, but {name} exists ({document.source}); apply that undated"
            raise ScenarioError(where, problem)


def _list_pvcs(template: PodTemplate) -> list[str]:
    return [f"{template.namespace}/{name}" for name in template.persistent_claims]


def _unbind(state: ClusterState, key: str, static_volumes: Collection[str]) -> Claim | None:
    """Delete the PV that was provisioned for the PVC *key*, and return that PVC. Return None if it has no such PV."""
    pvc = state.storage.claims.get(key)
    if pvc is None or pvc.volume not in state.storage.volumes or pvc.volume in static_volumes:
        return None
    state.storage.delete_volume(pvc.volume)
    pvc = replace(pvc, volume="", bound=False, selected_node="")
    state.storage.put_claim(pvc)
    return pvc


def _list_workloads(cluster: Cluster) -> set[str]:
    bare_pods = (pod.key for pod in cluster.pods if not pod.owner)
    return {*(workload.key for workload in cluster.workloads), *bare_pods}


class PreparedEvents(Struct, frozen=True, kw_only=True):
    """The dated ``changes``, with the ``pods`` of each launch and the ``nodes`` of each delivery."""

    changes: Sequence[DatedChange]
    pods: WithheldPods
    nodes: Mapping[DatedChange, Sequence[Node]]
    originals: Mapping[DatedChange, str]  # the node that a delivery copies, or ""
    retiring: Mapping[DatedChange, NodeSet]


def prepare_events(case: Case, timeline: DemandTimeline, pods: WithheldPods) -> PreparedEvents:
    """Look up the nodes that *timeline* names in *case*. Raises ScenarioError for an unknown node or shape."""
    names = {node.name for node in case.cluster.nodes}
    retired, retiring, domains = set[str](), {}, case.model.failure_domains
    for retirement in timeline.select(EventKind.RETIREMENT):
        where = Argument("remove_node", retirement.value)
        node_set = retiring[retirement] = find_nodes(
            case.cluster, retirement.value, where, domains=domains, allow_empty=True
        )
        if retired.intersection(node_set.node_names):
            raise ScenarioError(where, "a node can retire only once")
        retired.update(node_set.node_names)
    nodes, originals = {}, {}
    for delivery in timeline.select(EventKind.DELIVERY):
        larger = apply_changes(case, {"add_node": delivery.value}).cluster
        nodes[delivery] = [node for node in larger.nodes if node.name not in names]
        where = Argument("add_node", delivery.value)
        copied = choose_copied_nodes(delivery.value, where, case.cluster, domains)
        originals[delivery] = copied[0].name if copied else find_copied_node(where, names)
    return PreparedEvents(changes=timeline.changes, pods=pods, nodes=nodes, retiring=retiring, originals=originals)


class ClusterEvents:
    """Changes *cluster* as the months of the *prepared* events arrive."""

    def __init__(self, cluster: PlannedCluster, prepared: PreparedEvents):
        self._cluster, self._prepared = cluster, prepared
        self._waiting = list(prepared.changes)
        self._pools = defaultdict[DatedChange, set[str]](set)  # that lose a node
        self._pods: dict[DatedChange, list[int]] = {}  # that were launched
        self._first_pod = 0  # the row of the first pod that was created in this month

    @property
    def has_launches(self) -> bool:
        return bool(self._prepared.pods)

    def has_change_in(self, month: int) -> bool:
        return any(change.month == month for change in self._prepared.changes)

    def advance(self, month: int) -> list[PlanStep]:
        """Carry out all changes up to *month*. Return the retirements, and the decisions that they call for."""
        steps, self._first_pod = [], len(self._cluster.state.pod_names)
        while self._waiting and self._waiting[0].month <= month:
            change = self._waiting.pop(0)
            if change.kind is EventKind.DELIVERY:
                self._deliver(change)
            elif change.kind is EventKind.LAUNCH:
                self._pods[change] = create_pods(self._cluster.state, self._prepared.pods.get(change, ()))
            else:
                steps += self._retire(change)
        return steps

    def unschedule_new_pods(self) -> None:
        """Make the pods of this month Pending again. Its nodes arrive first, so they spread over all of them."""
        state = self._cluster.state
        pods = [
            pod for pod in state.bound_pods().tolist() if pod >= self._first_pod and not belongs_to_node(state, pod)
        ]
        new_rows = dict(zip(pods, create_pods(state, [_withdraw_pod(state, pod) for pod in pods]), strict=True))
        self._pods = {launch: [new_rows.get(pod, pod) for pod in rows] for launch, rows in self._pods.items()}

    def find_causes(self, month: int, pool: str, scheduled: ClusterState) -> Iterator[DatedChange]:
        """Yield the changes of *month* that take capacity from *pool*, given the cluster once it is *scheduled*."""
        for change in self._prepared.changes:
            if change.month != month:
                continue
            nodes = scheduled.pod_node[self._pods.get(change, [])].tolist()
            pools = {self._cluster.pool_of.get(node) for node in nodes if node != PENDING}
            if pool in pools | self._pools[change]:
                yield change

    def _deliver(self, delivery: DatedChange) -> None:
        cluster, state = self._cluster, self._cluster.state
        like = self._prepared.originals[delivery]
        nodes, first_pod = self._prepared.nodes[delivery], len(state.pod_names)
        pools = name_pools([*state.cluster.nodes, *nodes], state.cluster)[len(state.cluster.nodes) :]
        for node, pool in zip(nodes, pools, strict=True):
            row = add_node(state, node, cluster.profile, like)
            cluster.pool_of[row] = pool
            if not like:
                cluster.shaped |= {row}
        cluster.daemons = [*cluster.daemons, *(state.templates[row] for row in state.pod_template[first_pod:].tolist())]

    def _retire(self, retirement: DatedChange) -> list[PlanStep]:
        cluster, node_set = self._cluster, self._prepared.retiring[retirement]
        rows = [cluster.state.node_index[name] for name in node_set.node_names]
        if node_set.kind is NodeSetKind.POOL and node_set.name in cluster.pools:
            # Copies that were bought or delivered since go too. Nodes of other shapes take the place of the pool.
            rows = [row for row in cluster.group_nodes()[node_set.name] if row not in cluster.shaped]
            cluster.close_pool(node_set.name)
        by_pool = defaultdict[str, list[int]](list)
        for row in rows:
            by_pool[cluster.pool_of[row]].append(row)
        steps = []
        for pool, pool_rows in by_pool.items():
            self._pools[retirement].add(pool)
            steps += self._retire_nodes(retirement, pool, pool_rows)
        return steps

    def _retire_nodes(self, retirement: DatedChange, pool: str, rows: Sequence[int]) -> list[PlanStep]:
        """Remove the nodes *rows* of *pool*. Return the decisions that this calls for, and the step itself."""
        cluster, month, node_set = self._cluster, retirement.month, self._prepared.retiring[retirement]
        nodes = [cluster.state.nodes[row] for row in rows]
        cause = Cause(kind=CauseKind.RETIREMENT, name=node_set.label)
        # New nodes are workers, so no purchase replaces a member of the control plane.
        undecided = [node.name for node in nodes if has_control_plane_label(node.labels)]
        for row in rows:
            undecided += remove_node(cluster, row)
        steps = []
        for subject in dict.fromkeys(undecided):
            steps.append(PlanStep(kind=StepKind.DECIDE, month=month, subject=subject, cause=cause))
        names = [node.name for node in nodes]
        if node_set.kind is NodeSetKind.POOL:  # by that name, its autoscaler's groups go too
            names = [*(name for name in names if name not in node_set.node_names), f"pool/{node_set.name}"]
        amounts, changes = {NODE_COUNT: Quantity(Fraction(len(rows)))}, [Change("remove_node", name) for name in names]
        retire = PlanStep(
            kind=StepKind.RETIRE, month=month, subject=pool, cause=cause, amounts=amounts, changes=changes
        )
        return [*steps, retire]


def remove_node(cluster: PlannedCluster, row: int) -> list[str]:
    """Delete the node *row* and make its pods Pending. Return the workloads of those that cannot leave it.

    Somebody will move such a pod by hand, so a stand-in takes its capacity elsewhere.
    """
    state, replacements, pinned = cluster.state, [], []
    for pod in pods_on_nodes(state, [row]):
        if is_per_node_pod(state, pod):
            state.delete(pod)
        elif is_pinned_to_nodes(state, pod, [row]):
            pinned.append(cluster.workload_of(state, pod))
            stand_in = build_stand_in(state.template_of(pod), f"{state.pod_key(pod).replace('/', '.')}.moved")
            owner = state.add_owner(Owner.from_workload(stand_in))
            cluster.originals[stand_in.key] = pinned[-1]
            replacements.append(NewPod(owner=owner, name=stand_in.name, template=stand_in.template))
            state.delete(pod)
        else:
            replacements.append(_withdraw_pod(state, pod))
    state.cordon(row)
    state.remove_node(row)
    del cluster.pool_of[row]
    cluster.last_failure = ()
    # A ReplicaSet replaces an evicted pod at once, but a StatefulSet only when the old one has terminated.
    replacements.sort(key=lambda pod: pod.owner != NO_OWNER and state.owners[pod.owner].kind == "StatefulSet")
    create_pods(state, replacements)
    return list(dict.fromkeys(pinned))
