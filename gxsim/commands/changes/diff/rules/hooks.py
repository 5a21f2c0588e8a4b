"""Report new and edited Jobs and hooks whose pods cannot start, or do not all fit at the same time.

A hook is recreated each time, so a new or edited one is judged like a new Job. The rules on requests, references and
Pod Security cover ``ReviewedChange.edited_hooks`` themselves. The sync is not simulated: what a hook needs is only
compared with the order in which the objects are created.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.analysis.fit.placement.job_fit import (
    JobFit,
    count_parallel_pods,
    describe_job_fit,
    describe_job_fix,
    fit_hook,
    fit_jobs,
)
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, NOT_READY, WARNING, Finding, Key, qualified_name
from gxsim.kube.apiserver.pod_references import list_required_objects, missing_configuration
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.custom_resources.managed_secrets import find_secret_creator
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.hooks import (
    ARGO_HOOK,
    HELM_HOOK,
    HOOK_WEIGHT,
    SYNC_WAVE,
    ApplyStep,
    find_apply_step,
    find_deploy_tool,
)
from gxsim.model.base.origin import DeployTool
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.job import DEFAULT_QUEUE, KUEUE_LABEL
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.nested_fields import mapping_at, text_at
from gxsim.util.units import listed

VOLUME_KINDS = {PVC_KIND: "PVC", "PersistentVolume": "PV"}  # with their abbreviations
INSTANCE_LABEL = "app.kubernetes.io/instance"  # by convention, a chart sets it to the name of its release


class LateObject(NamedTuple):
    """An object that a hook needs, and that *tool* creates only in a later *step*, or never if that is None.

    It *is_certain* that the release fails, unless the object may exist already.
    """

    kind: str
    name: str
    tool: DeployTool
    step: ApplyStep | None
    hook_step: ApplyStep
    is_certain: bool


def hook_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the new and edited hooks that need an object too early, or whose pods are rejected or fit nowhere."""
    for key in change.edited_hooks:
        name, template = qualified_name(key), change.new.hooks[key].template
        if late := list(_find_late_objects(change, key)):
            yield _order_finding(key, late)
        if missing := missing_configuration(change.new.state.cluster, template):
            fix = f"Create {missing.subject}, or correct the name in {name}"
            text = "the hook cannot start"
            yield Finding.on_workload(
                key, NOT_READY, ERROR, text, fix=fix, why=missing.message, effect=Verdict.DEGRADED
            )
        elif fit := _find_shortage(change, key):
            finding = shortage_finding(key, fit)
            yield replace(finding, summary=f"hook {name}: {finding.message}")


def _find_shortage(change: ReviewedChange, key: Key) -> JobFit | None:
    """Return the fit of the hook *key* if it cannot start. On real nodes, it does not matter what it did before."""
    fit = _fit_hook(change.new, key)
    if not change.has_assumed_nodes:
        return fit if fit.cannot_start else None
    # Only admission is real here. If it rejects the old hook too, the input probably lacks a LimitRange or a webhook.
    old_key = change.old_key(key)
    was_rejected = fit.is_rejected and old_key in change.old.hooks and _fit_hook(change.old, old_key).is_rejected
    return fit if fit.is_rejected and fit.wanted and not was_rejected else None


def _fit_hook(side: ClusterView, key: Key) -> JobFit:
    """Try the pods of the hook *key*, without the PVCs that the input lacks."""
    job, known = side.hooks[key].workload, side.state.storage.claims
    absent = {name for name in job.template.persistent_claims if f"{job.namespace}/{name}" not in known}
    template = replace(job.template, claims=tuple(name for name in job.template.claims if name not in absent))
    return fit_hook(side.state, replace(job, template=template), side.placed.framework.profile)


def find_missing_hook_pvcs(change: ReviewedChange) -> Iterator[str]:
    """Yield the ``namespace/name`` of each PVC that the input lacks and that a hook newly mounts."""
    for key in change.edited_hooks:
        for claim in change.new.hooks[key].template.persistent_claims:
            name = f"{key[1]}/{claim}"
            if name not in change.new.state.storage.claims and not _was_needed(change, (PVC_KIND, key[1], claim)):
                yield name


def _list_needs(template: PodTemplate) -> list[Key]:
    """List the PVCs, ServiceAccount, ConfigMaps and Secrets without which a pod of *template* does not start."""
    claims = [(PVC_KIND, template.namespace, name) for name in template.persistent_claims]
    return list(dict.fromkeys([*claims, *(required[:3] for required in list_required_objects(template))]))


def _was_needed(change: ReviewedChange, need: Key) -> bool:
    """Return True if old pods needed the object *need*, which therefore exists even if the old input lacks it."""
    owners = (owner for key, owner in change.old.workloads_and_hooks.items() if key[1] == need[1])
    return any(need in _list_needs(owner.template) for owner in owners)


def _list_new_needs(change: ReviewedChange, template: PodTemplate) -> list[Document]:
    """List the manifests of what *template* needs and this change creates, with the PVs that such PVCs name."""
    needs = [need for need in _list_needs(template) if need in change.edits and not _was_needed(change, need)]
    claims = [change.edits[need].new for need in needs if need[0] == PVC_KIND]
    needs += [("PersistentVolume", "", text_at(claim.value, "spec", "volumeName")) for claim in claims if claim]
    edits = (change.edits[need] for need in needs if need in change.edits)
    return [new for old, new in edits if new and not (old or new.is_live)]


def _find_late_objects(change: ReviewedChange, key: Key) -> Iterator[LateObject]:
    """Yield what the hook *key* needs, and what this change creates in the same release but only after the hook."""
    hook = change.edits[key].new
    assert hook
    for new in _list_new_needs(change, change.new.hooks[key].template):
        creator = find_secret_creator(new, change.sides.new.objects)
        if not _is_same_release(change, hook, creator):
            continue
        tool, is_install = find_deploy_tool(hook, creator), _is_install(change, hook)
        hook_step, step = (find_apply_step(document, tool, is_install=is_install) for document in (hook, creator))
        if hook_step and (step is None or hook_step.is_before(step)):
            assert creator.identity
            kind = VOLUME_KINDS.get(creator.kind, creator.kind)
            is_absent = change.sides.old.cluster.has_exported(new.kind, key[1])
            # Helm does not adopt an object that was made by hand (pkg/action/validate.go), so it fails either way.
            # Flux's helm-controller does adopt it.
            is_plain_helm = tool is DeployTool.HELM and not (hook.release and hook.release.ref.kind == "HelmRelease")
            is_not_adopted = is_plain_helm and creator is new and step is not None and not step.event
            name = f"{kind} {creator.identity[3]}"
            yield LateObject(creator.kind, name, tool, step, hook_step, is_absent or is_not_adopted)


def _is_same_release(change: ReviewedChange, first: Document, second: Document) -> bool:
    """Return True if one install, upgrade or sync applies both manifests. Releases are applied in no fixed order."""
    if change.sides.find_deploy_unit(first) != change.sides.find_deploy_unit(second):
        return False
    # Plain manifests and a kustomization may hold the output of several charts.
    return bool(first.release) or len({_read_instance(first), _read_instance(second)} - {""}) < 2


def _read_instance(document: Document) -> str:
    return text_at(document.value, "metadata", "labels", INSTANCE_LABEL)


def _is_install(change: ReviewedChange, hook: Document) -> bool:
    """Return True if the release of *hook* is new, because none of its objects in that namespace existed before."""
    assert hook.identity
    is_known = change.sides.find_deploy_unit(hook) is not None
    for document in change.sides.new.objects:
        if document.is_live or not document.identity or document.identity[2] != hook.identity[2]:
            continue
        if _is_same_release(change, hook, document) and (is_known or _read_instance(document) == _read_instance(hook)):
            edit = change.edits.get(document.identity[1:])
            if document.identity[3] and (edit is None or edit.old):
                return False
    return True


def _order_finding(key: Key, late: list[LateObject]) -> Finding:
    """Build the finding on the hook *key*. It is a warning if someone may have created the objects by hand."""
    name, objects, first = qualified_name(key), listed([entry.name for entry in late], 3), late[0]
    process = "sync" if first.tool is DeployTool.ARGO_CD else "release"
    hook_step = _describe_step(first.hook_step, first.tool)
    if first.step is None:
        why, later = f"{first.name} is a hook for another event", f"It does not create {first.name} in this {process}."
    else:
        why = f"the hook runs before {first.name} is created"
        later = f"It creates {first.name} only afterwards, {_describe_step(first.step, first.tool)}."
    finding = Finding.on_workload(
        key,
        NOT_READY,
        WARNING,
        f"the {process} stalls at this hook, which needs {objects}",
        summary=f"the {process} stalls at hook {name}, which needs {listed([entry.name for entry in late], 1)}",
        problem=f"the {process} stalls",
        why=why,
        explanation=f"{first.tool.value} runs this hook {hook_step}, and waits for it to finish. {later}",
        fix=_describe_fix(name, objects, late),
    )
    return finding.with_severe_harm(SevereHarm.STALLED_RELEASE if any(entry.is_certain for entry in late) else None)


def _describe_step(step: ApplyStep, tool: DeployTool) -> str:
    if tool is DeployTool.ARGO_CD:
        return f"in wave {step.wave} of phase {step.event or 'Sync'}"
    return f"at {step.event} with weight {step.wave}" if step.event else "with the rest of the release"


def _describe_fix(hook: str, objects: str, late: list[LateObject]) -> str:
    """Say how to create the *late* objects in time. A PVC must not become a hook, which each upgrade would delete."""
    tool, step, hook_step = late[0].tool, late[0].step, late[0].hook_step
    if tool is DeployTool.ARGO_CD:
        # A PVC that binds on first use is not healthy without its pod, so it cannot be in an earlier wave.
        if step and step.phase is hook_step.phase:
            return f'Set {SYNC_WAVE}: "{hook_step.wave}" (the wave of the hook) on {objects}'
        wave = min(hook_step.wave, -1)
        return f'Set {ARGO_HOOK}: Sync on {hook}, and {SYNC_WAVE}: "{wave}" on both the hook and {objects}'
    if any(entry.kind in VOLUME_KINDS for entry in late):
        later_event = hook_step.event.replace("pre", "post")
        return f"Create {objects} in an earlier release, or run {hook} as a {later_event} hook"
    # As a hook for only one event, the object would be missing after the other.
    events = "pre-install,pre-upgrade"
    weight = hook_step.wave - 1
    return f'Set {HELM_HOOK}: {events} and {HOOK_WEIGHT}: "{weight}" on {objects}'


def job_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report the edited Jobs and parallel CronJobs that lack capacity, unless they lacked as much before."""
    if change.has_assumed_nodes:
        return
    keys = [
        key
        for key in sorted(change.new.workloads)
        if _is_edited(change, change.new.workloads[key].workload) and _starts_pods(change.new, key)
    ]
    if not keys:
        return
    old_fits = _fits(change.old, [key for key in keys if _starts_pods(change.old, key)])
    for key, fit in _fits(change.new, keys).items():
        old = old_fits.get(key)
        if old and old.wanted - old.running >= fit.wanted - fit.running and old.cannot_start >= fit.cannot_start:
            continue
        if not fit.fits:
            yield shortage_finding(key, fit)
        elif fit.is_queued:
            fix = f"Check that the queue of {fit.job.key} has quota for it"
            yield Finding.on_workload(key, "held", WARNING, describe_job_fit(fit), fix=fix)


def find_queue_of_resized_job(change: ReviewedChange, key: Key) -> str:
    """Return the Kueue queue of the Job or CronJob *key* if the change edits what its pods request, or else "".

    Even a smaller request can keep a Job waiting forever, if it names a resource that the queue does not cover.
    """
    old, new = change.old.workloads_and_hooks.get(change.old_key(key)), change.new.workloads_and_hooks.get(key)
    document = change.edits[key].new
    if not (old and new and document and key[0] in BATCH_KINDS):
        return ""
    before, after = old.workload, new.workload
    if before.template.requests == after.template.requests and before.parallelism == after.parallelism:
        return ""
    job = mapping_at(document.value, "spec", "jobTemplate") if after.cron else document.value
    default = DEFAULT_QUEUE if after.labels.get(KUEUE_LABEL) == DEFAULT_QUEUE else ""
    return text_at(job, "metadata", "labels", KUEUE_LABEL) or default


def _is_edited(change: ReviewedChange, job: Workload) -> bool:
    """Return True if *job* may be edited. The edit of a manifest with ``generateName`` has no name."""
    return job.full_key in change.edits or (not job.uid and (job.kind, job.namespace, "") in change.edits)


def _starts_pods(side: ClusterView, key: Key) -> bool:
    """Return True for an unfinished Job, or an active CronJob whose runs have several pods."""
    if key[0] not in ("Job", "CronJob") or key not in side.workloads:
        return False
    job = side.workloads[key].workload
    return count_parallel_pods(job) > bool(job.cron) and not (job.cron and job.cron.suspend)


def _fits(side: ClusterView, keys: list[Key]) -> dict[Key, JobFit]:
    rows = [side.state.owners.index(side.workloads[key]) for key in keys]
    return dict(zip(keys, fit_jobs(side.state, rows, side.placed.framework.profile), strict=True))


def shortage_finding(key: Key, fit: JobFit) -> Finding:
    """Build the finding on a Job whose pods do not all fit. It is an error if not even one starts."""
    is_error = fit.cannot_start and (fit.is_queued or not fit.job.suspend)
    finding = Finding.on_workload(key, NOT_READY, ERROR if is_error else WARNING, describe_job_fit(fit))
    return replace(finding, why=fit.why, effect=Verdict.DEGRADED, fix=describe_job_fix(fit))
