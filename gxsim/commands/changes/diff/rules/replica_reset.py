"""Report edits of ``replicas`` with a surprising effect: they override an HPA, or start a stopped workload."""

from collections.abc import Iterator, Mapping
from dataclasses import replace
from math import inf

from gxsim.analysis.edits.rollouts import find_rollout_overloads
from gxsim.analysis.inputs.rollout_run import ManifestRollout
from gxsim.analysis.overlay.state_overlay import as_snapshot_case
from gxsim.analysis.runs.runner import SimulationStart
from gxsim.analysis.utilisation.meter import has_load
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, edited_workloads, find_hpa
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import WARNING, Finding, Key, qualified_name
from gxsim.commands.changes.review.source.drift import index_by_key
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hpa import KIND as HPA_KIND
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.simulation.results.overloads import Overload
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted

REPLICAS = ("spec", "replicas")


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
