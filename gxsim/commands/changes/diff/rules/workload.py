"""Report edits that weaken a workload: replicas, update strategy, priority, probes and tolerations."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from math import inf
from typing import Any

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.utilisation.meter import has_load
from gxsim.analysis.fixes.edits.keep_placement import roll_out_templates
from gxsim.analysis.fixes.edits.rollouts import find_rollout_overloads
from gxsim.analysis.fixes.overlay.state_overlay import as_snapshot_case
from gxsim.analysis.fixes.remediation.causes import RolloutDowntime
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.inputs.rollout_run import ManifestRollout
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import rollout_bounds, stalls_on_volume, workload_size
from gxsim.commands.changes.review.findings import ERROR, INFO, WARNING, FieldPath, Finding, Key, qualified_name
from gxsim.commands.changes.review.source.drift import index_by_key
from gxsim.kube.apiserver.admission_context import SYSTEM_PRIORITIES
from gxsim.kube.controllers.admission.new_defaults import defaulting_context, with_defaults
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hpa import KIND as HPA_KIND
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.hpa import SCALED_OBJECT, HorizontalPodAutoscaler
from gxsim.model.k8s.never_ready import find_broken_liveness_probes
from gxsim.model.k8s.pod import Container, Probe
from gxsim.simulation.faults.operations import RESTARTED_AT
from gxsim.simulation.results.overloads import Overload
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, human_duration

PROBES = {"readiness_probe": "readinessProbe", "liveness_probe": "livenessProbe", "startup_probe": "startupProbe"}
REPLICAS = ("spec", "replicas")


class WorkloadChange:
    """One workload or hook before and after a *change*. If it ``is_new``, ``old`` is the same object as ``new``."""

    def __init__(self, change: ReviewedChange, key: Key):
        self.change, self.key, self.name = change, key, qualified_name(key)
        self.old_key = change.old_key(key)
        old_owners = change.old.workloads_and_hooks
        self.new, self.is_new = change.new.workloads_and_hooks[key], self.old_key not in old_owners
        self.old = old_owners.get(self.old_key, self.new)
        self.sides = (change.old, self.old_key), (change.new, key)
        template, cluster = self.new.workload.template, change.new.state.cluster
        if cluster.has_new_defaults:  # new pods get the defaults of edited LimitRanges and classes
            template = with_defaults(template, template, defaulting_context(cluster))
        self.templates = self.old.workload.template, template

    def pod_field_path(self, *path: str | int) -> FieldPath:
        """Return the full path of a field in the workload's pod spec."""
        return (*pod_spec_path(self.key[0]), *path)

    def finding(
        self, rule: str, severity: str, states: tuple[str, str], text: str, *, detail: str = "", **fields: Any
    ) -> Finding:
        """Build a finding with the *states* before and after. Its summary has *text* without the *detail*."""
        cause = fields.pop("cause", None) or self.key
        message = f"{text} ({detail})" if detail else text
        defaults = {"before": states[0], "after": states[1], "summary": f"{self.name}: {text}"}
        return Finding.on_workload(self.key, rule, severity, message, cause=cause, **defaults | fields)


def existing_workloads(change: ReviewedChange) -> Iterator[WorkloadChange]:
    """Yield the workloads that exist on both sides and that the change may affect."""
    keys = (key for key in change.affected_workloads if change.old_key(key) in change.old.workloads)
    return (WorkloadChange(change, key) for key in keys)


def new_workloads(change: ReviewedChange) -> Iterator[WorkloadChange]:
    """Yield the workloads that the change adds, except those that replace one under another name."""
    keys = (key for key in change.affected_workloads if change.old_key(key) not in change.old.workloads)
    return (WorkloadChange(change, key) for key in keys)


def edited_workloads(change: ReviewedChange) -> Iterator[WorkloadChange]:
    """Yield the workloads of the new side whose own manifest is edited."""
    return (WorkloadChange(change, key) for key in change.edits if key in change.new.workloads)


def new_jobs(change: ReviewedChange) -> Iterator[WorkloadChange]:
    """Yield the new CronJobs and suspended Jobs, whose pods the rollout may not create."""
    return (pair for pair in new_workloads(change) if pair.key[0] == "CronJob" or pair.new.workload.suspend)


def workload_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the edits that weaken an existing workload."""
    for pair in existing_workloads(change):
        yield from _replica_findings(pair)
        yield from _strategy_findings(pair)
        yield from _priority_findings(pair)
        yield from _probe_findings(pair)
        yield from _toleration_findings(pair)


def find_hpa(side: ClusterView, key: Key) -> HorizontalPodAutoscaler | None:
    return next((hpa for hpa in side.state.cluster.autoscalers if hpa.target == key), None)


def _replica_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report fewer replicas, a lower HPA range or a removed HPA."""
    if pair.key[0] not in SCALABLE_KINDS or pair.old_key[0] not in SCALABLE_KINDS:
        return
    hpas = [find_hpa(*side) for side in pair.sides]
    old, new = (
        min(hpa.min_replicas, owner.replicas) if hpa else owner.replicas
        for hpa, owner in zip(hpas, (pair.old, pair.new), strict=True)
    )
    if hpas[1] and hpas[1].wakes_from_zero:  # idle, until demand starts a pod
        new = max(new, 1)
    if new < old and (scaler := pair.new.workload.paused_by):
        severity, text = ERROR if new < 2 else WARNING, f"{old} → {new} replicas"
        paused = (SCALED_OBJECT, pair.key[1], scaler)
        finding = pair.finding("replicas", severity, (str(old), str(new)), text, path=("metadata",), cause=paused)
        yield replace(finding, fix=f"Remove or raise paused-replicas in {SCALED_OBJECT} {pair.key[1]}/{scaler}")
    elif new < old:
        cause = pair.change.edits.first((HPA_KIND, pair.key[1], hpa.name) for hpa in hpas if hpa)
        text = f"{old} → {new} {'minimum replicas' if hpas[1] else 'replicas'}"
        path = ("spec", "minReplicas" if cause else "replicas")
        yield pair.finding(
            "replicas", ERROR if new < 2 else WARNING, (str(old), str(new)), text, path=path, cause=cause
        )
    elif hpas[0] and hpas[1] and (max_replicas := hpas[1].max_replicas) < hpas[0].max_replicas:
        states, cause = (str(hpas[0].max_replicas), str(max_replicas)), (HPA_KIND, pair.key[1], hpas[1].name)
        text, path = f"{states[0]} → {max_replicas} maximum replicas", ("spec", "maxReplicas")
        yield pair.finding("replicas", WARNING, states, text, path=path, cause=cause)
    elif hpas[0] and not hpas[1] and new < hpas[0].max_replicas:
        states, cause = (str(hpas[0].max_replicas), str(new)), (HPA_KIND, pair.key[1], hpas[0].name)
        how = "is removed" if pair.change.edits.removes(cause) else "no longer scales it"
        text = f"{states[0]} → {new} maximum replicas"
        detail = f"HPA {cause[2]} {how}"
        yield pair.finding("replicas", WARNING, states, text, detail=detail, cause=cause)


def _strategy_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report an update strategy that may take more pods down at once than before.

    Taking all pods down is an error, unless the old strategy stalls the rollout.
    """
    replicas = workload_size(pair.change.new, pair.key)
    old, new = (rollout_bounds(*side, replicas)[1] for side in pair.sides)
    if new > old and pair.new.workload.recreated_by:
        return  # ``removal_findings`` names the tool
    if new > old and (pair.old_key[0] == pair.key[0] or new >= replicas):
        workload, is_all = pair.new.workload, new >= replicas
        why = "Recreate" if workload.update_strategy == "Recreate" else f"maxUnavailable {workload.max_unavailable}"
        pods = f"all {replicas} pods" if is_all else f"{new} of {replicas} pods"
        if replicas == 1:
            pods = "its only pod"
        text = f"a rollout may now take {pods} down at once"
        detail = f"{why}; was {old or 'none'}"
        path = ("spec", "strategy" if pair.key[0] == "Deployment" else "updateStrategy")
        states = (str(old), str(new))
        severity, fix = ERROR if is_all else WARNING, Proposal(Remedy.KEEP_STRATEGY, pair.name)
        if (new == 1 or is_all) and stalled_before(pair.change, pair.old_key):
            states, detail = ("stuck", str(new)), why
            if not is_all:  # the least that ends the stall
                text = f"a rollout needs no surge pod any more, but takes {pods} down"
                severity, fix = INFO, Proposal(Remedy.ONE_POD_DOWN, pair.name)
            elif replicas == 1:  # no strategy does better
                text = "a rollout no longer stalls, but takes its only pod down"
                severity, fix = INFO, pair.change.new.propose_fix(RolloutDowntime(workload))
            else:
                detail = f"{why}; it stalled before"
                severity, fix = WARNING, Proposal(Remedy.ONE_UNAVAILABLE, pair.name)
        yield pair.finding("strategy", severity, states, text, detail=detail, path=path, fix=fix)


def _changes_priority_class(pair: WorkloadChange) -> bool:
    """Return True if the pods named a PriorityClass before, and now name another or none."""
    old, new = (template.priority_class_name for template in pair.templates)
    return old not in ("", new)


def _has_unknown_priority(pair: WorkloadChange) -> bool:
    """Return True if the input lacks the PriorityClass of either side. ``reference`` reports that case."""
    known = {priority_class.name for side, _ in pair.sides for priority_class in side.state.cluster.priority_classes}
    return any(template.priority_class_name not in ("", *known, *SYSTEM_PRIORITIES) for template in pair.templates)


def _priority_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report a lower priority, or the removal of the PriorityClass that the pods name."""
    old, new = pair.templates
    class_key = ("PriorityClass", "", new.priority_class_name)
    if pair.change.edits.removes(class_key):
        # Source: admitPod in plugin/pkg/admission/priority/admission.go.
        text = "new pods are rejected"
        detail = f"PriorityClass {class_key[2]} is removed"
        yield pair.finding("priority", ERROR, (class_key[2], "none"), text, detail=detail, cause=class_key)
    elif new.priority < old.priority and not (_changes_priority_class(pair) and _has_unknown_priority(pair)):
        classes = [("PriorityClass", "", template.priority_class_name) for template in (new, old)]
        is_workload_edit = pair.key in pair.change.edits and classes[0] != classes[1]
        cause = None if is_workload_edit else pair.change.edits.first(classes)
        path = () if cause else pair.pod_field_path("priorityClassName")
        text = f"priority {old.priority} → {new.priority}"
        detail = "pods are preempted and evicted sooner"
        yield pair.finding(
            "priority", ERROR, (str(old.priority), str(new.priority)), text, detail=detail, path=path, cause=cause
        )


def _detection_time_s(probe: Probe) -> float:
    return probe.period_s * probe.failure_threshold


def matching_containers(pair: WorkloadChange) -> Iterator[tuple[FieldPath, Container, Container]]:
    """Yield (path, old, new) for each container on both sides. A renamed one is matched by its position."""
    for field, group in (("containers", "containers"), ("init_containers", "initContainers")):
        old, new = (getattr(template, field) for template in pair.templates)
        by_name, names = {container.name: container for container in old}, {container.name for container in new}
        for index, container in enumerate(new):
            renamed = next((container for container in old[index : index + 1] if container.name not in names), None)
            if before := by_name.get(container.name, renamed):
                yield pair.pod_field_path(group, index), before, container


def _probe_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report probes that are removed, lose their effect or detect failures later."""
    containers = [*matching_containers(pair)]
    ineffective_before, ineffective_after = (
        find_broken_liveness_probes(template.manifest.get("spec") or {}) for template in pair.templates
    )
    for why in (why for why in ineffective_after if why not in ineffective_before):
        text, path = "the livenessProbe no longer has any effect", pair.pod_field_path("containers")
        yield pair.finding("probe", ERROR, ("livenessProbe", "without effect"), text, detail=why, path=path)
    for place, before, container in containers:
        for field, name in PROBES.items():
            old, new = getattr(before, field), getattr(container, field)
            path, suffix = (*place, name), f" of {container.name}" if containers[1:] else ""
            if old and not new:
                yield pair.finding("probe", ERROR, (name, "none"), f"the {name}{suffix} is removed", path=path)
            elif old and field != "startup_probe" and _detection_time_s(new) > _detection_time_s(old):
                times = human_duration(_detection_time_s(old)), human_duration(_detection_time_s(new))
                text = f"the {name}{suffix} detects a failure after {times[1]}"
                detail = f"was {times[0]}"
                yield pair.finding("probe", WARNING, times, text, detail=detail, path=path)


def _toleration_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Warn if pods tolerate an unreachable node for longer than before."""
    old, new = (toleration_s(template.tolerations, [UNREACHABLE]) for template in pair.templates)
    if new > old and pair.key[0] != "DaemonSet":
        times = human_duration(old), "forever" if new == inf else human_duration(new)
        text = f"pods stay on a failed node {times[1] if new == inf else f'for {times[1]}'}"
        detail = f"was {times[0]}"
        yield pair.finding("toleration", WARNING, times, text, detail=detail, path=pair.pod_field_path("tolerations"))


def replica_reset_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn of each workload that the change scales below the size that its HPA maintains. Even a new image does so."""
    findings = {pair.key: finding for pair in edited_workloads(change) if (finding := _find_reset(pair))}
    overloads = _simulate_resets(change, {key: int(finding.after) for key, finding in findings.items()})
    for key, finding in findings.items():
        if overload := overloads.get(key):
            clause = f", which overloads it ({overload.saturation:.0%} of its {overload.cause.resource.noun})"
            finding = replace(finding, message=finding.message + clause, summary=finding.summary + clause)
        yield finding
    yield from (finding for finding in _raised_minimum_findings(change) if finding.workloads[0] not in findings)
    for pair in edited_workloads(change):
        yield from _lost_zero_findings(pair)


def _raised_minimum_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Warn if a new or edited HPA keeps more pods than the ``replicas`` that stays in the manifest of its workload."""
    edited = {qualified_name(key): key for key in change.edits if key[0] == HPA_KIND}
    documents = index_by_key(change.sides.new.objects) if edited else {}
    for hpa in change.new.state.cluster.autoscalers:
        key, document = hpa.target, documents.get(hpa.target)
        if hpa.key not in edited or document is None or document.is_live or key not in change.new.workloads:
            continue
        replicas, pair = field_at(document.value, *REPLICAS), WorkloadChange(change, key)
        if pair.is_new:
            continue
        old_hpa = find_hpa(*pair.sides[0])
        old_minimum = max(old_hpa.min_replicas, 1) if old_hpa else 1
        if isinstance(replicas, int) and old_minimum <= replicas < hpa.min_replicas:
            finding = _reset_finding(pair, hpa, hpa.min_replicas, replicas)
            yield finding if key in change.edits else replace(finding, cause=edited[hpa.key], path=("spec",))


def _reset_finding(pair: WorkloadChange, hpa: HorizontalPodAutoscaler, running: int, replicas: int) -> Finding:
    text = f"each apply scales {running} → {replicas} replicas until HPA {hpa.name} reacts"
    finding = pair.finding("replicas", WARNING, (str(running), str(replicas)), text, path=REPLICAS)
    return replace(finding, fix=f"Remove spec.replicas from {pair.name}, so that the HPA owns it")


def _lost_zero_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Warn of a stopped workload that starts because its ``replicas: 0`` is gone, and not because it was raised.

    It then gets the API's default, or the count of a base that a patch no longer overrides.
    """
    old, new = pair.change.edits[pair.key]
    if not (old and new) or old.is_live or field_at(old.value, *REPLICAS) != 0 or not pair.new.replicas:
        return
    if find_hpa(*pair.sides[1]):  # an HPA does not scale a workload up from 0, so its author must remove that
        return
    replicas = field_at(new.value, *REPLICAS)
    if replicas is None or _loses_override(old, new) or pair.change.sides.sources.lacks_edit_to(new, replicas):
        text = f"replicas: 0 is no longer set, so it starts {counted(pair.new.replicas, 'pod')}"
        fix = f"Restore replicas: 0 if {pair.name} must stay stopped"
        finding = pair.finding("replicas", WARNING, ("0", str(pair.new.replicas)), text, path=("spec",), fix=fix)
        yield replace(finding, explanation="Without that field, the count of its base or the default of 1 applies.")


def _loses_override(old: Document, new: Document) -> bool:
    """Return True if a patch or the values of a release set ``replicas`` in *old*, and no longer do in *new*."""
    old_source, new_source = (document.written_at(REPLICAS)[0] for document in (old, new))
    if old_source is old.written_at(())[0]:
        return False
    return new_source is new.written_at(())[0] or new_source.kind != old_source.kind


def _find_reset(pair: WorkloadChange) -> Finding | None:
    """Build the warning on a reset. A ``replicas`` that the change does not lower counts only if a snapshot has more.

    Source: kubernetes.io, "Horizontal Pod Autoscaling", on migrating Deployments and StatefulSets.
    """
    hpa, edit = find_hpa(*pair.sides[1]), pair.change.edits.get(pair.key)
    if not (hpa and edit and edit.old and edit.new):
        return None
    old, new, running = field_at(edit.old.value, *REPLICAS), field_at(edit.new.value, *REPLICAS), pair.new.replicas
    if isinstance(new, int) and 0 < new < running:
        is_lowered = not isinstance(old, int) or new < old
        if is_lowered or pair.old.workload.uid:
            return _reset_finding(pair, hpa, running, new)
    elif isinstance(old, int) and new is None and running > 1:
        text = f"removing replicas scales {running} → 1 once, until HPA {hpa.name} reacts"
        detail = "with Helm or client-side apply"
        fix = f"Apply {pair.name} at low load. With kubectl, first remove replicas with kubectl apply edit-last-applied"
        return pair.finding("replicas", WARNING, (str(running), "1"), text, detail=detail, path=("spec",), fix=fix)
    return None


def _simulate_resets(change: ReviewedChange, replicas: Mapping[Key, int]) -> dict[Key, Overload]:
    """Roll out the new templates with these *replicas*, and return the overloads that only more pods would end.

    The HPAs do not react in this run. How soon they would depends on the delay of their metrics, which is unknown.
    """
    old = change.old
    if not (replicas and has_load(old.placed.case.model, old.state)):
        return {}
    case = as_snapshot_case(old.placed)
    workloads = []
    for workload in case.cluster.workloads:
        if (key := workload.full_key) in replicas:
            template = change.new.workloads[key].workload.template if key in change.replaced else workload.template
            workload = replace(workload, replicas=replicas[key], template=template, live=workload)
        workloads.append(workload)
    applied = replace(case, cluster=replace(case.cluster, workloads=tuple(workloads)))
    run = ManifestRollout(applied, SimulationStart(case))
    overloads = find_rollout_overloads(case, run.timeline)
    caused = (overload for overload in overloads if overload.duration_s == inf and not overload.is_preexisting)
    return {(item.workload.kind, item.workload.namespace, item.workload.name): item for item in caused}


def stalled_before(change: ReviewedChange, key: Key) -> bool:
    """Return True if a rollout of the workload *key* stalls in its old version.

    If the change replaces none of its pods, this simulates a restart.
    """
    if key not in change.old.workloads:
        return False
    if stalls_on_volume(change.old, key):
        return True
    restart = change.restart
    if key not in change.replaced:
        template = change.old.workloads[key].workload.template
        restarted = replace(template, annotations={**template.annotations, RESTARTED_AT: "now"})
        restart = roll_out_templates(change.old.placed, {key: restarted})
    return any(row.stuck and row.workload.key == key for row in restart.unready)
