"""Notes on operators, node autoscalers and deschedulers that could change a verdict, because they are not simulated."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.objects.node_autoscalers import unmodelled_autoscalers
from gxsim.model.base.notes import NOT_MODELLED, NamedAssumption, NoGap, Note
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Workload
from gxsim.simulation.dependencies.health import Health
from gxsim.util.nested_fields import list_at

OPERATOR_REASON = "an operator manages affected pods; it may replace them and revert edits"
DESCHEDULER = "descheduler"  # its name in the catalogue
DRY_RUN_FLAGS = ("--dry-run", "--dry-run=true")  # descheduler --help


def name_external_controllers(
    notes: Sequence[Note], state: ClusterState, workloads: Iterable[Workload], *, affects_capacity: bool
) -> tuple[Note, ...]:
    """Extend *notes* to name the operators of the affected *workloads* beside the verdict, unless they have a profile.

    If the question *affects_capacity*, the existing notes on node autoscalers move there too.
    """
    autoscalers = [autoscaler.note for autoscaler in unmodelled_autoscalers(state.cluster)] if affects_capacity else []
    custom_resources = {
        f"{owner.kind} {workload.namespace}/{owner.name}"
        for workload in workloads
        if (owner := workload.operator_owner) and not workload.template.managed
    }
    operators = (
        Note(category=NOT_MODELLED, subject=subject, reason=OPERATOR_REASON, first=True, no_gap=NoGap.JUDGED)
        for subject in sorted(custom_resources)
    )
    promoted = (replace(note, first=True) if note in autoscalers else note for note in notes)
    return tuple(dict.fromkeys((*promoted, *operators)))


def find_descheduler_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each descheduler that evicts pods. Its policy is not read."""
    for owner in state.owners:
        if owner.parent == NO_OWNER and not owner.deleted and _is_active_descheduler(owner.workload):
            subject = f"the descheduler {owner.key}"
            yield Note(
                category=NOT_MODELLED,
                subject=subject,
                reason="it may evict and move pods",
                first=True,
                no_gap=NamedAssumption.INERT_KINDS,
            )


def _is_active_descheduler(workload: Workload) -> bool:
    software = find_software(workload.template)
    if software is None or software.name != DESCHEDULER:
        return False
    is_scaled_to_zero = workload.kind in SCALABLE_KINDS and not workload.replicas
    if is_scaled_to_zero or workload.finished or (workload.cron or workload).suspend:
        return False
    for container in list_at(workload.template.manifest, "spec", "containers"):
        words = [*list_at(container, "command"), *list_at(container, "args")]
        if any(flag in words for flag in DRY_RUN_FLAGS):
            return False
    return True


def workloads_on_nodes(state: ClusterState, nodes: Iterable[int]) -> list[Workload]:
    """List the workloads that a failure or removal of *nodes* displaces."""
    return _movable_workloads(state, pods_on_nodes(state, nodes))


def disrupted_workloads(health: Health) -> list[Workload]:
    """List the workloads that lose a Ready pod during a run."""
    _, pods, change = health.intrinsic.serving_changes
    return _movable_workloads(health.timeline.state, pods[change < 0].tolist())


def changed_workloads(before: ClusterState, after: ClusterState) -> list[Workload]:
    """List the workloads whose pods a change adds, replaces, moves or removes."""
    old, new = _pods_by_location(before), _pods_by_location(after)
    removed = [pod for location, pod in old.items() if location not in new]
    added = [pod for location, pod in new.items() if location not in old]
    return [*_movable_workloads(before, removed), *_movable_workloads(after, added)]


def changes_capacity(timeline: Timeline) -> bool:
    """Return True if a node autoscaler could react to the run: a node fails or is cordoned, or pods stay Pending."""
    has_node_change = any(timeline.changes(quantity).times_s.any() for quantity in ("node_down", "unschedulable"))
    return has_node_change or bool(timeline.state.pending_pods())


def _pods_by_location(state: ClusterState) -> dict[tuple[str, str], int]:
    """Map the key and node name of each active pod to its row. Pending pods have an empty node name."""
    node_names = {row: node.name for row, node in enumerate(state.nodes)}
    pods = np.flatnonzero(state.pod_active).tolist()
    return {(state.pod_key(pod), node_names.get(state.pod_node[pod], "")): pod for pod in pods}


def _movable_workloads(state: ClusterState, pods: list[int]) -> list[Workload]:
    """Return the workloads that own *pods*, except DaemonSets, whose pods no operator can move."""
    owners = (state.owners[row] for row in sorted(set(pod_top_owners(state)[pods].tolist()) - {NO_OWNER}))
    return [owner.workload for owner in owners if owner.kind != "DaemonSet"]
