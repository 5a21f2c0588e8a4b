"""Find the operator action that ends an outage soonest once its nodes are NotReady. Each action is simulated.

The out-of-service taint deletes the pods and detaches their volumes at once, so it is safe only if the node is off.
After a forced deletion, a network disk still detaches only six minutes later. A restore is the last resort.
"""

import shlex
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Annotated, NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart
from gxsim.analysis.failures.outage.comparison import DOWNTIME_NOISE_S
from gxsim.analysis.failures.outage.outages import OutageSubject, RunSubjects
from gxsim.analysis.fit.placement.unschedulable import why_no_node_fits
from gxsim.analysis.fixes.remediation.safety import check_ephemeral_data, check_recovery, find_backup, would_lose_data
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.node.pod_gc import OUT_OF_SERVICE_KEY
from gxsim.kube.state import (
    NO_OWNER,
    PENDING,
    READY,
    UNKNOWN,
    ClusterState,
    pod_top_owner,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.columns import ORIGIN_SCHEDULER
from gxsim.kube.state.lost_disks import find_lost_volumes
from gxsim.kube.state.volume_nodes import pinning_volumes, volume_nodes
from gxsim.model.base.table import Joined, Row, Table, TableSchema, TypedCell
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.storage import Backup
from gxsim.simulation.dependencies.endpoints import series_since
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.services import time_in_condition
from gxsim.util.units import human_duration, listed

TAINT, FORCE, RESTORE = "out-of-service taint", "forced deletion", "restore"  # in order of increasing risk
RISKS = {
    # https://kubernetes.io/docs/concepts/cluster-administration/node-shutdown/#non-graceful-node-shutdown
    TAINT: (
        "power the node off first, or two pods may write to one volume",
        "remove the taint when the node is back",
    ),
    # https://kubernetes.io/docs/tasks/run-application/force-delete-stateful-set-pod/
    FORCE: ("power the node off first, or two pods may run with the same identity",),
    RESTORE: ("writes since the last backup stay on the failed node", "restore only if it cannot be repaired sooner"),
}
TAINT_VALUE = "nodeshutdown"  # the value in the Kubernetes documentation
RETAIN = '{"spec":{"persistentVolumeReclaimPolicy":"Retain"}}'
INCIDENT_WINDOW_S = 60.0  # assumed: nodes that turn NotReady within this time belong to one incident
OPERATOR_DELAY_S = 1.0  # the operator acts just after the control plane
OutageObject = Annotated[str, "Namespace and name of the Service or workload, or name of the consensus group"]
OutageObjectKind = Annotated[
    str, "What is down: a Service, a workload without one, the majority of a group, or the control plane"
]


@dataclass(frozen=True, slots=True)
class RecoveryScript(TypedCell):
    """The cell ``commands``. The *safeguard* keeps the data that the *commands* would otherwise delete."""

    safeguard: tuple[str, ...]
    commands: tuple[str, ...]
    is_destructive: bool

    def __str__(self) -> str:
        return "\n".join((*self.safeguard, *self.commands))


class StrandedPods(NamedTuple):
    """The pods of an outage that are on NotReady nodes (pod row to node row), and when the last node was marked."""

    pods: Mapping[int, int]
    marked_s: float


@dataclass(frozen=True, slots=True)
class Risks(Joined):
    """The cell ``risk``. If the action is useless because no node takes the new pod, ``misfit`` says why."""

    misfit: Reason | None = None


class RecoveryActionRow(Row, frozen=True):
    """Simulated operator actions once the failed nodes are NotReady, one row per outage and action."""

    object: OutageObject
    kind: OutageObjectKind
    action: Annotated[str, "out-of-service taint, forced deletion or restore"]
    nodes: Annotated[Joined, "The NotReady nodes that host its pods"]
    is_under_way: Annotated[bool, "Whether the snapshot already shows this outage"]
    at_s: Annotated[float, "When the operator acts"]
    left_s: Annotated[float, "Remaining downtime without the action; inf if permanent"]
    left_with_action_s: Annotated[float, "Remaining downtime with the action, excluding restore_s; inf if permanent"]
    restore_s: Annotated[float | None, "Longest time to restore the backup, from the Model; empty for other actions"]
    is_best: Annotated[bool, "Whether this action ends the outage soonest; within 30 s, the safer one wins"]
    commands: Annotated[RecoveryScript, "Shell commands, one per line"]
    risk: Annotated[Risks, "Risks and precautions"]


RECOVERY_ACTIONS = TableSchema.of(
    RecoveryActionRow, "recovery_actions", given_by=("gxsim lose", "gxsim run", "gxsim drain", "gxsim paths")
)


def recovery_actions_table(
    before: RunSubjects, subjects: Sequence[OutageSubject], start_of: Callable[[], SimulationStart], spec: RunSpec
) -> Table[RecoveryActionRow]:
    """Simulate and tabulate the recovery actions for the *subjects* with pods on NotReady nodes.

    The actions are the out-of-service taint, force deletion and, as a last resort, a restore. Only the incident of the
    first such subject is covered. *before* is the run of *spec* without any action. *start_of* returns the initial
    state, and is called only if there is an incident.
    """
    incident = {subject: stranded for subject in subjects if (stranded := _find_stranded(before, subject))}
    first_s = next((stranded.marked_s for stranded in incident.values()), 0.0)
    subjects = [subject for subject in incident if abs(incident[subject].marked_s - first_s) <= INCIDENT_WINDOW_S]
    at_s = max((incident[subject].marked_s for subject in subjects), default=0.0) + OPERATOR_DELAY_S
    subjects = [subject for subject in subjects if before.downtime_after_s(subject, at_s) > DOWNTIME_NOISE_S]
    if not subjects:
        return RECOVERY_ACTIONS.build(())
    start, rows = start_of(), {subject: list[RecoveryActionRow]() for subject in subjects}

    def is_applicable(action: str, subject: OutageSubject) -> bool:
        """Return True if *action* is safe. A restore is the last resort, and needs a PVC."""
        pods = incident[subject].pods
        has_pvc = any(before.state.template_of(pod).persistent_claims for pod in pods)
        if action == RESTORE and (_best_action(rows[subject]) or not has_pvc):
            return False
        if action == TAINT and _erases_other_data(before, pods, at_s):
            return False
        return not check_recovery(before, pods, at_s, deletes_data=action == RESTORE)

    def simulate(action: str, targets: Mapping[OutageSubject, StrandedPods]) -> dict[OutageSubject, RecoveryActionRow]:
        """Apply *action* to all *targets* in one run, and return the table row of each."""
        after = RunSubjects.simulate(
            start, spec, before.from_s, _action_faults(action, before, _merge_pods(targets), at_s)
        )
        worse = [f"it is worse for {listed(names, 2)}"] if (names := after.worse_than(before)) else []
        results = {}
        for subject, stranded in targets.items():
            backup = _slowest_backup(before, stranded) if action == RESTORE else None
            risks = _risks(action, backup, is_lost=all(find_lost_volumes(before.state, pod) for pod in stranded.pods))
            if names := _list_erased(action, before, _merge_pods(targets) if action == TAINT else stranded.pods, at_s):
                risks += (f"it deletes the emptyDir data of {listed(names, 2)}",)
            if action == RESTORE and any(
                pod_workload_kind(before.state, pod) != "StatefulSet" for pod in stranded.pods
            ):
                risks += ("reapply the PVC manifests once the old PVCs are deleted",)
            left_s, left_with_action_s = before.downtime_after_s(subject, at_s), after.downtime_after_s(subject, at_s)
            misfit = _find_misfit(start, after, subject, stranded) if left_with_action_s == inf else None
            results[subject] = RecoveryActionRow(
                object=subject.name,
                kind=subject.kind,
                action=action,
                nodes=Joined(tuple(_node_names(before.state, stranded.pods))),
                is_under_way=not spec.faults and not before.was_up_before(subject),
                at_s=at_s,
                left_s=left_s,
                left_with_action_s=left_with_action_s,
                restore_s=max(backup.restore_s) if backup else None,
                is_best=False,
                commands=_build_script(action, before, stranded.pods, at_s),
                risk=Risks((*risks, *worse), "; ", misfit),
            )
        return results

    for action in (TAINT, FORCE, RESTORE):
        targets = {subject: incident[subject] for subject in subjects if is_applicable(action, subject)}
        if not targets:
            continue
        tried = simulate(action, targets)
        helped = {
            subject: targets[subject] for subject, row in tried.items() if _best_action([*rows[subject], row]) is row
        }
        if helped and _action_faults(action, before, _merge_pods(helped), at_s) != _action_faults(
            action, before, _merge_pods(targets), at_s
        ):
            # Only the commands of the helped subjects are shown, so check that these suffice.
            narrowed = simulate(action, helped)
            if all(_best_action([*rows[subject], row]) is row for subject, row in narrowed.items()):
                tried |= narrowed
            else:
                commands = _build_script(action, before, _merge_pods(targets), at_s)
                tried |= {subject: structs.replace(tried[subject], commands=commands) for subject in helped}
        for subject, row in tried.items():
            rows[subject].append(row)
    return RECOVERY_ACTIONS.build(
        structs.replace(row, is_best=row is _best_action(subject_rows))
        for subject_rows in rows.values()
        for row in subject_rows
    )


def _find_misfit(
    start: SimulationStart, after: RunSubjects, subject: OutageSubject, stranded: StrandedPods
) -> Reason | None:
    """Return why no node fits a pod of *subject* that is still Pending at the end of the run *after* an action.

    Return None if it has no Pending pod. The nodes of the *stranded* pods count as failed.
    """
    pending = set(after.state.pending_pods()).intersection(after.pods.get(subject, ()))
    if not pending:
        return None
    return why_no_node_fits(after.state, start.case.profile, min(pending), set(_node_names(after.state, stranded.pods)))


def taint_command(node: str) -> list[str]:
    """Return the words of the kubectl command that marks *node* as out of service."""
    return ["kubectl", "taint", "node", node, f"{OUT_OF_SERVICE_KEY}={TAINT_VALUE}:NoExecute"]


def find_failed_hosts(outages: RunSubjects, subject: OutageSubject) -> set[int]:
    """Return the rows of the nodes that are NotReady in the input and that host, or pin, a pod of *subject*."""
    state, timeline, rows = outages.state, outages.timeline, set[int]()
    not_ready = {row for row, node in enumerate(state.nodes) if not node.ready}
    exists, nodes = (timeline.at(name, 0.0) for name in ("pod_exists", "pod_node"))
    for pod in (pod for pod in outages.pods[subject] if not_ready and exists[pod]):
        possible = {int(nodes[pod])}
        if nodes[pod] == PENDING:
            possible = allowed_nodes(state.template_of(pod), state.nodes)
            possible = possible.intersection(*(volume_nodes(state, volume) for volume in pinning_volumes(state, pod)))
        rows |= possible if possible <= not_ready else set()
    return rows


def is_stranded(outages: RunSubjects, subject: OutageSubject) -> bool:
    """Return True if a pod of *subject* is on a NotReady node at time 0."""
    timeline, pods = outages.timeline, outages.pods[subject]
    exists, nodes = (timeline.at(name, 0.0)[pods] for name in ("pod_exists", "pod_node"))
    return bool((timeline.at("node_ready", 0.0)[nodes[(exists > 0) & (nodes != PENDING)]] != READY).any())


def _find_stranded(outages: RunSubjects, subject: OutageSubject) -> StrandedPods | None:
    """Find the pods of *subject* whose nodes are NotReady during its outage. Return None if there are none."""
    if subject not in outages.series:
        return None
    timeline, series = outages.timeline, series_since(outages.series[subject], outages.from_s)
    _, begin_s, end_s = time_in_condition(series, series.answering == 0, timeline.horizon_s)
    if begin_s is None:
        return None
    exists, nodes = timeline.at("pod_exists", begin_s), timeline.at("pod_node", begin_s)
    pods, marked_s = dict[int, int](), begin_s
    for pod in (pod for pod in outages.pods[subject] if exists[pod] and nodes[pod] != PENDING):
        changed_s, changed = timeline.changes("node_ready").for_row(int(nodes[pod]))
        # no change records the initial condition
        times_s, conditions = np.append(-inf, changed_s), np.append(UNKNOWN, changed)
        is_marked = (conditions != READY) & (np.append(times_s[1:], inf) > begin_s) & (times_s < (end_s or inf))
        if is_marked.any() and pod_top_owner(outages.state, pod) != NO_OWNER:
            pods[pod], marked_s = int(nodes[pod]), max(marked_s, float(times_s[is_marked][0]))
    return StrandedPods(pods, marked_s) if pods else None


def _merge_pods(by_subject: Mapping[OutageSubject, StrandedPods]) -> dict[int, int]:
    """Merge the pod-to-node maps of several subjects."""
    return {pod: node for stranded in by_subject.values() for pod, node in stranded.pods.items()}


def _build_script(action: str, run: RunSubjects, pods: Mapping[int, int], at_s: float) -> RecoveryScript:
    """Build the shell commands of *action* on *pods*. For a restore, first keep their PVs from being deleted."""
    safeguard = _retain_commands(run.state, pods) if action == RESTORE else ()
    is_destructive = action != TAINT or bool(_list_erased(action, run, pods, at_s))
    return RecoveryScript(tuple(safeguard), tuple(_commands(action, run.state, pods)), is_destructive)


def _list_erased(action: str, run: RunSubjects, pods: Mapping[int, int], at_s: float) -> list[str]:
    """List the workloads whose emptyDir data ends with *action* on *pods*."""
    deleted = _list_pods_beside(run, pods, at_s) if action == TAINT else pods
    return sorted({pod_workload_key(run.state, pod) for pod in deleted if check_ephemeral_data(run.state, pod)})


def _best_action(rows: Sequence[RecoveryActionRow]) -> RecoveryActionRow | None:
    """Return the row whose action ends the outage soonest, or None if none helps.

    Rows come in order of risk, so a later one must win by more than ``DOWNTIME_NOISE_S``.
    """
    best, best_s = None, rows[0].left_s if rows else inf
    for row in rows:
        if (left_s := row.left_with_action_s + (row.restore_s or 0.0)) < best_s - DOWNTIME_NOISE_S:
            best, best_s = row, left_s
    return best


def _slowest_backup(outages: RunSubjects, stranded: StrandedPods) -> Backup | None:
    """Return the backup of these pods that takes longest to restore."""
    workloads = (outages.state.owners[pod_top_owner(outages.state, pod)].workload for pod in stranded.pods)
    backups = (find_backup(outages.health.model, workload) for workload in workloads)
    return max(filter(None, backups), key=lambda backup: backup.restore_s[1], default=None)


def _risks(action: str, backup: Backup | None, *, is_lost: bool) -> tuple[str, ...]:
    """Return the warnings for *action*. With a *backup*, the first one states how much data may be lost.

    *is_lost* means that the disk is already destroyed, so that this data is gone whatever the action.
    """
    if backup is None:
        return RISKS[action]
    risk, *others = ("writes since the last backup are lost with the disk",) if is_lost else RISKS[action]
    return f"{risk} (up to {human_duration(backup.every_s + max(backup.copy_s))})", *others


def _list_pods_beside(run: RunSubjects, stranded: Mapping[int, int], at_s: float) -> list[int]:
    """List all pods on the nodes of the *stranded* ones at *at_s*. The taint deletes them."""
    is_there = np.isin(run.timeline.at("pod_node", at_s), list(stranded.values()))
    pods: list[int] = np.flatnonzero(is_there & (run.timeline.at("pod_exists", at_s) > 0)).tolist()
    return pods


def _erases_other_data(run: RunSubjects, stranded: Mapping[int, int], at_s: float) -> bool:
    """Return True if the taint takes data from another pod, which would keep it if its node came back."""
    is_terminating = run.timeline.at("pod_terminating", at_s)
    others = (pod for pod in _list_pods_beside(run, stranded, at_s) if pod not in stranded and not is_terminating[pod])
    return would_lose_data(run.state, others)


def _node_names(state: ClusterState, pods: Mapping[int, int]) -> list[str]:
    return [state.nodes[node].name for node in sorted(set(pods.values()))]


def _taint_fault(before: RunSubjects, node: int, at_s: float) -> Fault:
    """Build the fault that keeps the out-of-service taint on *node* from *at_s* until it is Ready again."""
    times_s, conditions = before.timeline.changes("node_ready").for_row(node)
    ready_s, name = times_s[(times_s > at_s) & (conditions == READY)], before.state.nodes[node].name
    return build_taint_fault(name, at_s, float(ready_s[0]) - at_s if len(ready_s) else None)


def build_taint_fault(name: str, at_s: float, duration_s: float | None = None) -> Fault:
    """Build the fault that puts the out-of-service taint on the node *name* at *at_s*."""
    return Fault(
        name=f"{TAINT}/{name}",
        kind="NodeChaos",
        action="node-taint",
        selector=FaultSelector(nodes=(name,)),
        parameters={"key": OUT_OF_SERVICE_KEY, "value": TAINT_VALUE},
        at_s=at_s,
        duration_s=duration_s,
    )


def _action_faults(action: str, before: RunSubjects, pods: Mapping[int, int], at_s: float) -> list[Fault]:
    """Build the faults that simulate *action* on *pods* (pod row to node row) at *at_s*."""
    if action == TAINT:
        return [_taint_fault(before, node, at_s) for node in sorted(set(pods.values()))]
    state = before.state
    owners = (state.owners[pod_top_owner(state, pod)] for pod in pods)
    selector = FaultSelector(
        workloads=tuple(dict.fromkeys(f"{owner.namespace}/{owner.kind}/{owner.name}" for owner in owners))
    )
    delete = Fault(name=action, kind="Operation", action="force-delete", selector=selector, at_s=at_s)
    restore = replace(delete, action="restore", parameters={"takes": "0s"})  # the table gives its time separately
    return [restore if action == RESTORE else delete]


def _retain_commands(state: ClusterState, pods: Mapping[int, int]) -> Iterator[str]:
    """Yield the commands that keep the PVs of *pods* when their PVCs are deleted."""
    input_volumes = {volume.name: volume for volume in state.cluster.volumes if not volume.is_new}
    for template in map(state.template_of, pods):
        kubectl = ["kubectl", "-n", template.namespace]
        for name in template.persistent_claims:
            claim = state.storage.claims.get(f"{template.namespace}/{name}")
            volume = input_volumes.get(claim.volume) if claim else None
            if volume is None:
                lookup = shlex.join([*kubectl, "get", "pvc", name, "-o", "jsonpath={.spec.volumeName}"])
                yield f"{lookup} | xargs kubectl patch pv -p {shlex.quote(RETAIN)}"
            elif volume.reclaim_policy != "Retain":
                yield shlex.join(["kubectl", "patch", "pv", volume.name, "-p", RETAIN])


def _commands(action: str, state: ClusterState, pods: Mapping[int, int]) -> Iterator[str]:
    """Yield the shell commands of *action*."""
    if action == TAINT:
        yield from (shlex.join(taint_command(node)) for node in _node_names(state, pods))
        return
    for pod, node in pods.items():
        template = state.template_of(pod)
        kubectl, claims = ["kubectl", "-n", template.namespace], template.persistent_claims if action == RESTORE else ()
        if claims:
            yield shlex.join([*kubectl, "delete", "pvc", *claims, "--wait=false"])
        names = [state.pod_names[pod]]
        # gxsim invented this pod's name
        if state.pod_origin[pod] == ORIGIN_SCHEDULER and pod_workload_kind(state, pod) != "StatefulSet":
            labels = state.owners[pod_top_owner(state, pod)].template.labels
            selector = ",".join(f"{key}={value}" for key, value in labels.items())
            names = ["-l", selector, "--field-selector", f"spec.nodeName={state.nodes[node].name}"]
        yield shlex.join([*kubectl, "delete", "pod", *names, "--force", "--grace-period=0"])
