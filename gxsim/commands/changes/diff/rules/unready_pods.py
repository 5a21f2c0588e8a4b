"""Report rollouts that stall, and pods that do not become Ready after a change."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.fit.placement.admission_denials import describe_required_resources
from gxsim.analysis.fixes.edits.rollout_tables import UnreadyRolloutRow
from gxsim.analysis.fixes.remediation.causes import ExceedsMemory, Preempted, Unschedulable, is_quota_full
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.rollout_settings import propose_for_multi_attach
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_broken_components
from gxsim.commands.changes.diff.rules.workload import WorkloadChange
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    UNLESS_NODE_LOCAL,
    NodeFilter,
    combine_filters,
    is_multi_attach_assumed,
    stalls_on_volume,
)
from gxsim.commands.changes.review.findings import (
    ERROR,
    NOT_READY,
    WARNING,
    Finding,
    Key,
    qualified_name,
)
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import pod_workload_key
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.fit_error import CAPACITY_CONSTRAINTS, Constraint, FitError
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.reasons.broken_components import blames_stopped_component
from gxsim.simulation.reasons.causes import UNSEAL
from gxsim.util.units import counted

STALLS = "the rollout stalls"


def unready_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report each workload that stalls or gets more unready pods. Only a possible stall is a warning."""
    baseline = {row.workload.key: row for row in change.restart.unready}
    state = change.old.state
    pending_before = Counter(pod_workload_key(state, pod) for pod in state.pending_pods())
    for row in change.rollout.unready:
        key = row.workload.key
        old, waiting = baseline.get(key), pending_before[qualified_name(key)]
        if row.stuck and _is_old_stall(change, row, old):
            if key not in change.workloads_without_pods:  # those have their own rule
                yield _old_stall_finding(change, key, row.why)
        elif row.stuck:
            yield _new_unready_finding(change, row, old, 0)
        elif not (old and row.unready <= old.unready) and not 0 < row.unready <= waiting:
            yield _new_unready_finding(change, row, old, waiting)
    yield from _volume_stall_findings(change)


def _finding(
    change: ReviewedChange, key: Key, severity: str, states: tuple[str, str], text: str, summary: str, why: Reason | str
) -> Finding:
    return Finding(
        object=qualified_name(key),
        rule=NOT_READY,
        severity=severity,
        before=states[0],
        after=states[1],
        message=text,
        summary=summary,
        why=why,
        workloads=(key,),
        effect=Verdict.DEGRADED,
        fix=_unready_fix(change, key, why),
    )


def _fit_error(why: Reason | str) -> FitError | None:
    return why.fit_error if isinstance(why, Reason) else None


def _unready_fix(change: ReviewedChange, key: Key, why: Reason | str) -> Proposal | str:
    """Suggest a manifest change for the workload *key*, whose pods do not become Ready because of *why*.

    The fix cannot point to events or logs, as the change is not applied yet.
    """
    name, owner = qualified_name(key), change.new.workloads.get(key)
    if blames_stopped_component(why) and (
        repair := propose_for_broken_components(change.old.state, change.old.placed.case)
    ):
        return repair
    if owner and is_multi_attach(why):
        return propose_for_multi_attach(owner.workload, len(change.new.pods[key]))
    if isinstance(why, Reason) and why.code is ReasonCode.SEALED:
        return Proposal.from_text(UNSEAL, ObjectRef(*key))
    if owner and isinstance(why, Reason) and why.code is ReasonCode.EXCEEDS_MEMORY:
        return change.new.propose_fix(ExceedsMemory(owner.workload))
    if owner and (error := _fit_error(why)):
        return change.unblocker.propose(Unschedulable.of_workload(change.new.state, owner.workload, error))
    if isinstance(why, Reason) and why.code is ReasonCode.QUOTA_NEEDS_RESOURCES and why.denial:
        return describe_required_resources(name, why.denial)
    return propose_for_quota(change, key) or f"Correct the pod template of {name}, or provide what its pods need"


def propose_for_quota(change: ReviewedChange, key: Key) -> Proposal | None:
    """Return the fix for a full quota that rejects new pods of the workload *key*, or None if none does."""
    is_rejected = any(row.workload.key == key and is_quota_full(row.why) for row in change.rollout.unready)
    return change.unblocker.propose_for_rejected() if is_rejected else None


def _is_old_stall(change: ReviewedChange, row: UnreadyRolloutRow, old: UnreadyRolloutRow | None) -> bool:
    """Return True if the old version stalls for the same reason as *row*. *old* is its row in a plain restart."""
    key = row.workload.key
    if key not in change.old.workloads or key not in change.new.workloads:
        return False
    before, after = change.old.workloads[key], change.new.workloads[key]
    if after.replicas > before.replicas and row.unready > (old.unready if old else 0):
        return False
    running, running_after_restart = len(change.new.pods[key]), len(change.restarted.pods.get(key, ()))
    if after.replicas >= before.replicas and running < min(before.replicas, running_after_restart):
        return False
    if is_multi_attach(row.why) and stalls_on_volume(change.old, key):
        return True
    if old is None or before.template.why_never_ready != after.template.why_never_ready:
        return False
    if _fits_a_node(change.old, key) and not _fits_a_node(change.new, key):
        return False
    old_error, error = _fit_error(old.why), _fit_error(row.why)
    if old_error and error:
        return error.constraints <= old_error.constraints | CAPACITY_CONSTRAINTS
    old_code, code = (why.code if isinstance(why, Reason) else None for why in (old.why, row.why))
    return old_code is code


def _fits_a_node(side: ClusterView, key: Key) -> bool:
    """Return True if a pod of the workload *key* would fit on some node if that node were empty."""
    return bool(combine_filters(NodeFilter(side).filter_template(side.workloads[key].template)).any())


def _old_stall_finding(change: ReviewedChange, key: Key, why: Reason | str) -> Finding:
    """Report a rollout that stalls as before. It is an error if that is certain, or more nodes now lack its images."""
    name = qualified_name(key)
    old, new = (_nodes_with_images(side, key) for side in (change.old, change.new))
    if new < old.intersection(change.new.state.node_index):
        return _finding(change, key, ERROR, ("stuck", "no image"), STALLS, f"the rollout of {name} stalls", why)
    if is_multi_attach(why):
        text = f"{STALLS} with a Multi-Attach error if the new pod lands on another node, as before"
        summary = f"the rollout of {name} can stall with a Multi-Attach error, as before"
        finding = _finding(change, key, WARNING, ("stuck", "stuck"), text, summary, why)
        return replace(finding, why="")
    text, summary = f"{STALLS}, as any restart would", f"the rollout of {name} stalls, as any restart would"
    finding = _finding(change, key, WARNING, ("stuck", "stuck"), text, summary, why)
    finding = replace(finding, problem=f"{STALLS}, as before", depends_on_placement=_is_crowded_out(change, key, why))
    lacks_assumed_node = change.has_assumed_nodes and _fit_error(why) is not None
    is_certain = key in change.replaced and not (lacks_assumed_node or _may_get_node(change, name))
    return finding.with_severe_harm(SevereHarm.STALLED_RELEASE if is_certain else None)


def _may_get_node(change: ReviewedChange, name: str) -> bool:
    """Return True if a node pool that is not fully known may add a node for the workload *name*."""
    return any(refusal.is_unknown and refusal.workload == name for refusal in change.rollout.pool_refusals)


def _is_crowded_out(change: ReviewedChange, key: Key, why: Reason | str) -> bool:
    """Return True if the pod of the workload *key* finds no node only because of the other pods."""
    return _fit_error(why) is not None and key in change.new.workloads and _fits_a_node(change.new, key)


def _nodes_with_images(side: ClusterView, key: Key) -> set[str]:
    """Return the names of the nodes that have or can pull all images of the workload *key*."""
    state, template = side.state, side.workloads[key].workload.template
    images = state.records.get_or_create(Images)
    return {node.name for row, node in enumerate(state.nodes) if not images.unpullable(state, template, row)}


def _new_unready_finding(
    change: ReviewedChange, row: UnreadyRolloutRow, old: UnreadyRolloutRow | None, pending_before: int
) -> Finding:
    """Build the error on the pods in *row*. *old* is the workload's row in a plain restart."""
    key, count, why = row.workload.key, row.unready, row.why
    name = qualified_name(key)
    pods = "the change has no effect" if blames_stopped_component(why) else "new pods are rejected"
    if count:
        noun = "new pod" if change.rollout.rolled_out and not pending_before else "pod"
        pods = f"{counted(count, noun)} {'does' if count == 1 else 'do'} not become Ready"
    text, summary, problem = pods, f"{name}: {pods}", pods
    if row.stuck:
        text, summary, problem = f"{STALLS}: {pods}", f"the rollout of {name} stalls", STALLS
    if pending_before:
        text += f" (was {pending_before})"
    states = str(old.unready if old else pending_before), str(count or "refused")
    finding = replace(_finding(change, key, ERROR, states, text, summary, why), problem=problem)
    if change.has_assumed_nodes and (error := _fit_error(why)) and Constraint.RESOURCE in error.constraints:
        finding = replace(finding, fix=Proposal(Remedy.LARGER_NODE, name, {"requests": "requests"}))
    if key not in change.edits and (preemptor := change.rollout.find_preemptor([key])):
        finding = replace(finding, fix=change.unblocker.propose_for_preemption(Preempted(name, preemptor)))
    doubt = ""
    if _may_get_node(change, name):
        doubt = " unless a node is added"
    if is_multi_attach(why):
        finding = replace(finding, fix=_unready_fix(change, key, why))
        if is_multi_attach_assumed(change.sides.new.cluster, change.new.workloads[key].workload.template):
            summary, doubt = f"{name} gets a Multi-Attach error", UNLESS_NODE_LOCAL
    if doubt:
        return replace(finding, message=text + doubt, summary=summary + doubt, effect=Verdict.UNKNOWN, problem="")
    return replace(finding, depends_on_placement=_is_crowded_out(change, key, why))


def _volume_stall_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the Multi-Attach errors that the simulated rollout does not show.

    Either its surge pod happened to land beside the old pod, or only the next rollout is affected.
    """
    reported = {row.workload.key for row in change.rollout.unready}
    for key in change.edits:
        if key in reported or not stalls_on_volume(change.new, key):
            continue
        if not stalls_on_volume(change.old, change.old_key(key)):
            yield _next_stall_finding(WorkloadChange(change, key))
        elif key in change.replaced:
            yield _old_stall_finding(change, key, Reason(ReasonCode.MULTI_ATTACH))


def _next_stall_finding(pair: WorkloadChange) -> Finding:
    """Report that later rollouts of the workload stall on its volume.

    It is only a warning for a new workload, and for a newly mounted volume that may be node-local.
    """
    old, new = pair.templates
    is_assumed = is_multi_attach_assumed(pair.change.sides.new.cluster, new)
    has_new_pvc = not set(new.claim_keys) <= set(old.claim_keys)
    is_warning = pair.is_new or not pair.change.old.pods[pair.old_key] or (is_assumed and has_new_pvc)
    text = f"the next rollout stalls{UNLESS_NODE_LOCAL if is_assumed else ''}"
    finding = pair.finding(
        "strategy",
        WARNING if is_warning else ERROR,
        ("goes on", "stuck"),
        text,
        detail="Multi-Attach error",
        path=pair.pod_field_path("volumes") if has_new_pvc else (),
        fix=propose_for_multi_attach(pair.new.workload, pair.new.workload.replicas + 1),
    )
    effect = Verdict.UNKNOWN if is_assumed else Verdict.AT_RISK
    explanation = (
        "A rolling update starts the new pod before the old one stops. On another node, it cannot attach the "
        "ReadWriteOnce volume that the old pod still uses."
    )
    return replace(finding, effect=effect, explanation=explanation)


def is_multi_attach(why: Reason | str) -> bool:
    """Return True if *why* is a Multi-Attach error."""
    return isinstance(why, Reason) and why.code is ReasonCode.MULTI_ATTACH
