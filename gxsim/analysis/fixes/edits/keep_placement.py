"""Roll out a change while every unaffected pod stays on its node.

The state before the change is treated as a snapshot, and the change as manifests applied to it. Stuck rollouts,
preemption and outages therefore follow from the normal controllers and scheduler.
"""

from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.place import Placed, place_case
from gxsim.analysis.fixes.edits.documents import nodes_as_documents
from gxsim.analysis.fixes.edits.rollout_result import NodeRemoval, RolloutResult
from gxsim.analysis.fixes.edits.rollouts import combine_steps, summarise_rollout
from gxsim.analysis.fixes.overlay.rebuild import build_edited_cluster, follow_demand, share_unchanged_documents
from gxsim.analysis.fixes.overlay.state_overlay import (
    Key,
    PodLabels,
    as_snapshot_case,
    notes_on_smaller_nodes,
    overlay_on_state,
    relabel_pods,
)
from gxsim.analysis.inputs.rollout import can_roll_out_from, export_rollout, roll_out, simulate_rollout
from gxsim.analysis.inputs.rollout_run import ManifestRollout, find_unfinished_rollouts
from gxsim.errors import ScenarioError
from gxsim.loader.apply.feature_gates import drop_gated_fields
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import remove_nodes_from_model
from gxsim.loader.files.documents import value_at
from gxsim.loader.nodes.node_shape import EXAMPLE
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import Pod, PodTemplate
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
lazy from gxsim.analysis.fixes.edits.drift import replace_drifted_nodes
lazy from gxsim.kube.node_pools.drift import find_drift


def roll_out_change(
    before: Placed,
    cluster: Cluster,
    rejected: Container[Key] = (),
    *,
    start: Callable[[], SimulationStart] | None = None,
    model: Model | None = None,
    recreated: Container[Key] = (),
    labels: PodLabels | None = None,
    finds_outages: bool = True,
) -> RolloutResult:
    """Change the cluster of *before* into *cluster*, and simulate until the rollout completes or is stuck.

    Stalled rollouts go on if the change frees what they lack.
    Nodes that are missing from *cluster* are then drained and deleted, and drifted ones are replaced. Objects whose
    keys are in *rejected* stay unchanged, and those in *recreated* are deleted first. *start* returns a cached Start of
    *before*. *model* replaces its Model, and its pods get the edited *labels*. Without *finds_outages*, the result
    lacks the temporary outages of the rollout, which take a baseline run.
    """
    state, start = before.state, start or partial(SimulationStart, before.case, state=before.state)
    kept = {node.name for node in cluster.nodes}
    removed = [node.name for node in state.cluster.nodes if node.name not in kept]
    cluster = _with_nodes(cluster, state.cluster, removed) if removed else cluster
    after = overlay_on_state(state, _revert_rejected(rejected, state.cluster, cluster), recreated)
    after = relabel_pods(after, labels) if labels else after
    shared = start() if can_roll_out_from(state, after) else None
    changed = replace(before.case, cluster=after, model=model or before.case.model, placement=None)
    case, run = simulate_rollout(changed, shared, earlier=state, resumes=bool(find_unfinished_rollouts(state)))
    unchanged = (lambda: shared or SimulationStart(as_snapshot_case(before))) if finds_outages else None
    change = summarise_rollout(before, run, place_case(case, state), unchanged)
    steps = [change, _remove_nodes(change.placed, removed)] if removed else [change]
    if state.cluster.node_pools:
        remaining = [node for node in state.cluster.nodes if node.name in kept]
        if drifts := find_drift(state.cluster.node_pools, cluster.node_pools, remaining):
            steps.append(replace_drifted_nodes(steps[-1].placed, drifts))
    return combine_steps(steps)


def _with_nodes(cluster: Cluster, old: Cluster, names: Container[str]) -> Cluster:
    """Return *cluster* with the named nodes of *old* and their pods, which have yet to be drained."""
    nodes = {node.name: node for node in (*old.nodes, *cluster.nodes)}
    present = {pod.key for pod in cluster.pods}
    pods = (pod for pod in old.pods if pod.node_name in names and pod.key not in present)
    return replace(cluster, nodes=tuple(nodes.values()), pods=(*cluster.pods, *pods))


def _remove_nodes(before: Placed, names: Sequence[str]) -> RolloutResult:
    """Simulate draining and deleting the named nodes."""
    start = SimulationStart(before.case, state=before.state)
    get_graph(start.state, start.case.model)  # shared by this run and its baseline
    run = ManifestRollout(before.case, start, names)
    case = export_rollout(run)
    cluster = replace(case.cluster, shown_namespaces=before.case.cluster.namespaces_with_known_pods)
    after = place_case(replace(case, cluster=cluster, model=remove_nodes_from_model(case.model, names)[0]))
    removal = NodeRemoval(start, names, run.timeline, run.drains.turns)
    return replace(summarise_rollout(before, run, after, lambda: start), rolled_out=False, removals=(removal,))


def roll_out_templates(
    before: Placed, templates: Mapping[Key, PodTemplate], start: SimulationStart | None = None
) -> RolloutResult:
    """Simulate a rollout of *before* in which the workloads get these pod *templates*, by workload key.

    *start* can reuse the initial state of an earlier rollout of the same workloads.
    """
    cluster = before.state.cluster
    if start is None:
        workloads = (
            replace(workload, template=templates.get(workload.full_key, workload.template))
            for workload in cluster.workloads
        )
        return roll_out_change(before, replace(cluster, workloads=tuple(workloads)))
    workloads = (
        replace(workload, template=templates[workload.full_key], live=workload)
        if workload.full_key in templates
        else workload
        for workload in start.case.cluster.workloads
    )
    cluster = replace(start.case.cluster, workloads=tuple(workloads), later_manifests=cluster.later_manifests)
    case, run = simulate_rollout(replace(start.case, cluster=cluster, placement=None), start)
    return summarise_rollout(before, run, place_case(case), lambda: SimulationStart(as_snapshot_case(before)))


def _revert_rejected(rejected: Container[Key], old: Cluster, new: Cluster) -> Cluster:
    """Return *new* with the *rejected* workloads, pods and Services restored from *old*."""

    def revert[Kept](before: Iterable[Kept], after: Iterable[Kept], key: Callable[[Kept], Key]) -> tuple[Kept, ...]:
        restored = {key(obj): obj for obj in before if key(obj) in rejected}
        return tuple(({key(obj): obj for obj in after} | restored).values())

    return replace(
        new,
        workloads=revert(old.workloads, new.workloads, lambda workload: workload.full_key),
        pods=revert(old.pods, new.pods, lambda pod: ("Pod", pod.template.namespace, pod.name)),
        services=revert(old.services, new.services, lambda service: ("Service", service.namespace, service.name)),
    )


def place_sides(old: Case, new: Case, rejected: Container[Key] = ()) -> tuple[Placed, RolloutResult]:
    """Place both sides of a diff: *old* as it is, and *new* as a rollout from *old*.

    A side that specifies where its pods run, as a snapshot or with a Placement, is taken as given. A side without nodes
    uses those of the other. Manifests applied to a snapshot need not be rolled out in *new* yet. Raises ScenarioError
    if neither side has a node.
    """
    is_applied = new.cluster.changes_snapshot and bool(new.cluster.nodes)
    shares_snapshot = bool(old.ran_before or new.ran_before or is_applied) and _has_same_live_pods(old, new)
    new = new if shares_snapshot else roll_out(new)
    nodes = old.cluster.nodes or new.cluster.nodes
    if not nodes:
        raise ScenarioError("diff", "neither side has a node; add them, for example ", EXAMPLE)
    old, new = (
        side if side.cluster.nodes else replace(side, cluster=replace(side.cluster, nodes=nodes)) for side in (old, new)
    )
    before = place_case(old)
    cluster = new.cluster
    if shares_snapshot:
        cluster = _swap_manifests(before, new)
    elif _shows_own_pods(new.cluster, old.cluster) or new.placement not in (None, old.placement):
        return before, RolloutResult(placed=place_case(new), is_given=True)
    else:  # Usage per pod was measured with the old replicas.
        replicas = {**cluster.measured.replicas, **old.cluster.measured.replicas}
        cluster = replace(cluster, measured=replace(cluster.measured, replicas=replicas))
        cluster, rescaled = follow_demand(old.cluster, cluster, new.model, scaled=set())
        new = replace(new, notes=(*new.notes, *rescaled))
    after = roll_out_change(before, cluster, rejected)
    if shares_snapshot and is_applied:
        new = _with_rollout_notes(new, old, after.placed.case)
    notes = (*new.notes, *notes_on_smaller_nodes(before.state, cluster))
    case = replace(new, cluster=after.placed.case.cluster, placement=None, notes=notes)
    return before, replace(after, placed=replace(after.placed, case=case))


def _with_rollout_notes(new: Case, before: Case, after: Case) -> Case:
    """Return *new* with the notes that the rollout from *before* to *after* added.

    Also carry over which Services and workloads were up before the rollout.
    """
    return replace(
        new,
        notes=(*new.notes, *after.notes[len(before.notes) :]),
        served_before=before.served_before or after.served_before,
        ran_before=before.ran_before or after.ran_before,
    )


def _has_same_live_pods(old: Case, new: Case) -> bool:
    """Return True if the inputs of both cases have equal Pod objects that are bound to a node, before any rollout."""
    before, after = (
        [pod for pod in case.objects if pod.kind == "Pod" and value_at(pod.outline, ("spec", "nodeName"))]
        for case in (old, new)
    )
    return len(before) == len(after) and all(a is b or a.value == b.value for a, b in zip(before, after, strict=True))


def _swap_manifests(before: Placed, new: Case) -> Cluster:
    """Return the cluster of *before* with its manifests replaced by those of *new*. Both share one snapshot."""
    old_documents, documents = ([*side.objects, *nodes_as_documents(side.cluster.nodes)] for side in (before.case, new))
    old_documents = share_unchanged_documents(
        documents, old_documents
    )  # keep the new documents, whose cluster is already built
    cluster = build_edited_cluster(before.state.cluster, old_documents, documents, model=new.model)
    return drop_gated_fields(cluster, new.model, documents)


def _shows_own_pods(new: Cluster, old: Cluster) -> bool:
    """Return True if *new* binds pods to nodes in a way that no rollout from *old* would find.

    That is so if it has other pods, or lacks some that a custom resource owns: no workload says how many it wants.
    """
    bindings, nodes = _pod_bindings(new.pods), {node.name for node in new.nodes}
    operated = (pod for pod in old.pods if pod.owner and pod.owner.is_custom_resource and pod.node_name in nodes)
    return bool(bindings and (bindings - _pod_bindings(old.pods) or _pod_bindings(operated) - bindings))


def _pod_bindings(pods: Iterable[Pod]) -> set[tuple[str, str, str]]:
    """Return the namespace, name and node of each of *pods* that the input binds to a node."""
    return {(pod.template.namespace, pod.name, pod.node_name) for pod in pods if pod.node_name}
