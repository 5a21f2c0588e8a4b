"""Record what an answer did with which objects, and match that against the gaps in the input and the simulation."""

from collections.abc import Iterable, Iterator, Sequence

import numpy as np
from msgspec import Struct

from gxsim.analysis.inputs.gaps.external_controllers import changed_workloads
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.loader.nodes.assumed_nodes import is_assumed
from gxsim.model.base.notes import HIDDEN_ACTIONS, LOCAL_ACTIONS, UNSEEN_PODS, Action, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Workload
from gxsim.simulation.dependencies.graph import PATH
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.workloads import BATCH_KINDS

EVICTED = "EvictionByEvictionAPI"
MIN_QUORUM_MEMBERS = 3  # with fewer, a quorum would tolerate no failure


class Touch(Struct, frozen=True):
    """Records that an answer applied *actions* to *objects*. None stands for all objects, or all of *namespace*."""

    actions: Action
    objects: frozenset[ObjectRef] | None = None
    namespace: str = ""

    def covers(self, ref: ObjectRef) -> bool:
        """Return True if *ref* is among the touched objects. A Namespace stands for everything in it."""
        namespace = ref.name if ref.kind == "Namespace" else ref.namespace
        if self.namespace and namespace not in ("", self.namespace):
            return False
        if self.objects is None or ref in self.objects:
            return True
        return ref.kind == "Namespace" and any(touched.namespace == namespace for touched in self.objects)

    @property
    def is_empty(self) -> bool:
        """True if it covers no object."""
        return self.objects is not None and not any(map(self.covers, self.objects))


def find_touched_gaps(notes: Iterable[Note], touches: Sequence[Touch], known: Iterable[Gap] = ()) -> tuple[Gap, ...]:
    """Return the touched part of the gaps of *notes*, and the *known* gaps, with one per reason and cause."""
    touches = [touch for touch in touches if not touch.is_empty]
    touched: dict[tuple[GapReason, str], set[ObjectRef]] = {}
    for note in notes:
        if note.gap is None:
            continue
        gap = note.gap
        affected = _find_affected_touches(gap, note.spares, touches)
        objects = [ref for ref in gap.objects if any(touch.covers(ref) for touch in affected)]
        if gap.may_hide_pods and any(touch.covers(ref) for ref in note.objects for touch in affected):
            objects = [*gap.objects]  # a release may deploy to another namespace than its own
        if objects or (affected and not gap.objects):
            touched.setdefault((gap.reason, gap.cause), set()).update(objects)
    for gap in known:
        touched.setdefault((gap.reason, gap.cause), set()).update(gap.objects)
    return tuple(Gap(tuple(sorted(objects)), reason, cause) for (reason, cause), objects in touched.items())


def _find_affected_touches(gap: Gap, spares: Action, touches: Sequence[Touch]) -> list[Touch]:
    """Return those of *touches* whose outcome *gap* can change, each with the objects through which it can."""
    if gap.reason in HIDDEN_ACTIONS:
        return [touch for touch in touches if touch.actions & HIDDEN_ACTIONS[gap.reason] & ~spares]
    if gap.reason in UNSEEN_PODS:
        spares |= LOCAL_ACTIONS
    if not spares:  # even an answer that touches nothing may do so only because of the gap
        return [Touch(~Action.NONE)]
    affected = []
    for touch in touches:
        if touch.actions is Action.JUDGE and Action.JUDGE not in spares:  # it can name objects that are not simulated
            affected.append(touch)
        elif touch.actions & ~spares:  # other actions cannot, so only their namespace limits them
            affected.append(Touch(touch.actions, None, touch.namespace))
    return affected


def workload_refs(state: ClusterState, pods: Iterable[int]) -> frozenset[ObjectRef]:
    """Refer to the top owners of *pods*, and to bare pods themselves."""
    rows = np.fromiter(pods, np.int64)
    owners = pod_top_owners(state)[rows]
    refs = {ObjectRef(*state.owners[row].workload.full_key) for row in set(owners.tolist()) - {NO_OWNER}}
    for pod in rows[owners == NO_OWNER].tolist():
        refs.add(ObjectRef("Pod", state.template_of(pod).namespace, state.pod_names[pod]))
    return frozenset(refs)


def node_refs(state: ClusterState, nodes: Iterable[int]) -> frozenset[ObjectRef]:
    """Refer to the nodes in the rows *nodes*."""
    return frozenset(ObjectRef("Node", "", state.nodes[node].name) for node in nodes)


def touches_of_run(health: Health, namespace: str = "") -> Iterator[Touch]:
    """Yield what a run did. Capacity and evictions matter cluster-wide, and the rest only in *namespace*."""
    state = health.timeline.state
    times_s, pods, steps = health.intrinsic.serving_changes
    stopped = workload_refs(state, pods[steps < 0].tolist())
    started = workload_refs(state, pods[(steps > 0) & (times_s > 0)].tolist())
    yield from _capacity_touches(state)
    yield Touch(Action.STOP | Action.MEASURE, stopped, namespace)
    yield Touch(Action.SCHEDULE, _movable(stopped | started), namespace)
    down = health.timeline.changes("node_down")
    yield Touch(Action.POWER_OFF, node_refs(state, down.rows[down.values > 0].tolist()))
    yield Touch(Action.STOP_MAJORITY, frozenset(_losing_majority_in_run(health, stopped)), namespace)
    if any(vertex.kind == PATH for vertex in health.graph.vertices):
        yield Touch(Action.CALL, None, namespace)
    if evicted := {event.name for event in health.timeline.events if event.reason == EVICTED}:
        rows = (pod for pod in range(len(state.pod_names)) if state.pod_key(pod) in evicted)
        yield Touch(Action.EVICT, workload_refs(state, rows))


def touches_of_node_failures(state: ClusterState, namespace: str = "") -> Iterator[Touch]:
    """Yield what an answer does that lets each node of *state* fail in turn."""
    pods = state.bound_pods()
    stopped = workload_refs(state, pods.tolist())
    bound, concentrated = set(pods.tolist()), set()
    for ref, members in _clustered_pods(state, stopped).items():
        nodes = state.pod_node[list(bound.intersection(members))]
        if 2 * np.bincount(nodes).max() >= len(nodes):
            concentrated.add(ref)
    yield from _capacity_touches(state)
    if not stopped:  # the failures can still stop pods that are not simulated
        yield Touch(Action.STOP, None, namespace)
    yield Touch(Action.STOP | Action.MEASURE, stopped, namespace)
    yield Touch(Action.SCHEDULE, _movable(stopped), namespace)
    yield Touch(Action.STOP_MAJORITY, frozenset(concentrated), namespace)
    yield Touch(Action.POWER_OFF)


def touches_of_change(before: ClusterState, after: ClusterState) -> Iterator[Touch]:
    """Yield what the change from *before* to *after* does. It counts on free capacity only if it leaves less."""
    moved = changed_workloads(before, after)
    yield Touch(Action.SCHEDULE, frozenset(ObjectRef(*workload.full_key) for workload in moved))
    old = {workload.full_key: workload for workload in before.cluster.workloads}
    yield Touch(Action.SCHEDULE, _bare_pods(after) - _bare_pods(before))
    new_jobs = (job for job in after.cluster.workloads if job.kind in BATCH_KINDS and job.full_key not in old)
    yield Touch(Action.SCHEDULE, frozenset(ObjectRef(*job.full_key) for job in new_jobs))
    edited = (
        ObjectRef(*new.full_key)
        for new in after.cluster.workloads
        if (was := old.get(new.full_key))
        and (was.replicas, was.template.manifest) != (new.replicas, new.template.manifest)
    )
    yield Touch(Action.CHANGE, frozenset(edited))
    shrunk = (new for new in after.cluster.workloads if (was := old.get(new.full_key)) and _has_less(was, new))
    yield Touch(Action.MEASURE, frozenset(ObjectRef(*workload.full_key) for workload in shrunk))
    if before.cluster.load != after.cluster.load:
        yield Touch(Action.MEASURE)
    removed = [row for name, row in before.node_index.items() if name not in after.node_index]
    drained = np.flatnonzero(before.pod_active & np.isin(before.pod_node, removed)).tolist()
    yield Touch(Action.POWER_OFF, node_refs(before, removed))
    yield Touch(Action.EVICT | Action.STOP, _movable(workload_refs(before, drained)))
    old_total, new_total = (
        dict(zip(state.resources, state.requested.sum(axis=0).tolist(), strict=True)) for state in (before, after)
    )
    may_grow = not _injection_gaps(after) <= _injection_gaps(before)
    if removed or may_grow or any(amount > old_total.get(resource, 0) for resource, amount in new_total.items()):
        yield from _capacity_touches(after)


def _injection_gaps(state: ClusterState) -> set[Gap]:
    return {note.gap for note in state.cluster.notes if note.gap and note.gap.reason is GapReason.UNKNOWN_INJECTION}


def _has_less(old: Workload, new: Workload) -> bool:
    """Return True if a workload loses replicas or gets a lower limit, so that its usage decides whether it copes."""
    limits = new.template.limits.items()
    return new.replicas < old.replicas or any(limit < old.template.limits.get(name, np.inf) for name, limit in limits)


def _bare_pods(state: ClusterState) -> frozenset[ObjectRef]:
    return workload_refs(state, np.flatnonzero(state.pod_active & (state.pod_owner == NO_OWNER)).tolist())


def _capacity_touches(state: ClusterState) -> Iterator[Touch]:
    """Yield that all pods are counted, unless the nodes are made up and so have ample capacity."""
    if state.nodes and not is_assumed(state.nodes[0]):
        yield Touch(Action.COUNT)


def _movable(workloads: frozenset[ObjectRef]) -> frozenset[ObjectRef]:
    return frozenset(ref for ref in workloads if ref.kind != "DaemonSet")


def _clustered_pods(state: ClusterState, workloads: frozenset[ObjectRef]) -> dict[ObjectRef, list[int]]:
    """Map those of *workloads* that could form a quorum to the rows of their pods."""
    members = {}
    for row, owner in enumerate(state.owners):
        ref = ObjectRef(*owner.workload.full_key)
        if owner.kind == "StatefulSet" and owner.replicas >= MIN_QUORUM_MEMBERS and ref in workloads:
            members[ref] = np.flatnonzero(state.pod_owner == row).tolist()
    return members


def _losing_majority_in_run(health: Health, stopped: frozenset[ObjectRef]) -> Iterator[ObjectRef]:
    """Yield those of the *stopped* workloads of which at most half of the pods serve at some time."""
    for ref, pods in _clustered_pods(health.timeline.state, stopped).items():
        times_s, _, steps = health.intrinsic.serving_changes_for(pods)
        _, moments = np.unique(times_s, return_inverse=True)
        serving = np.cumsum(np.bincount(moments, weights=steps))
        if np.any(2 * serving[serving.argmax() :] <= serving.max()):
            yield ref
