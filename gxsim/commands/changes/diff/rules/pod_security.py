"""Report pods that newly violate a Pod Security level of their namespace, and namespaces that lower their level."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, WARNING, FieldPath, Finding, Key, qualified_name
from gxsim.kube.apiserver.pod_security import (
    AUDIT,
    ENFORCE,
    MODES,
    PREFIX,
    WARN,
    PodSecurityStandard,
    PodViolation,
    standard_from_labels,
)
from gxsim.kube.apiserver.pod_security_checks import BASELINE
from gxsim.kube.apiserver.pod_security_enforcement import remaining_violations
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.loader.apply.pod_security import ClusterBeforeEdit, template_path, with_pod_security
from gxsim.loader.control_plane.releases import detect_release
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.pod_security import NamespaceSecurity
from gxsim.util.nested_fields import field_at
from gxsim.util.units import counted, listed

RULE = "pod-security"
MAX_FIXES = 4  # per message; a container without a securityContext needs this many
UNLABELLED = ""  # a pseudo-mode that applies baseline to namespaces without an enforce label
EFFECTS = {WARN: "kubectl prints a warning", AUDIT: "the audit log records it", UNLABELLED: "no level is enforced"}


@dataclass(frozen=True)
class PodSecurityView:
    """Evaluates Pod Security on one *side*. *cluster* includes what the running pods reveal about admission."""

    side: ClusterView
    cluster: Cluster

    def labels(self, namespace: str) -> Mapping[str, str]:
        return self.cluster.namespaces.get(namespace) or {}

    def standard(self, namespace: str, mode: str) -> PodSecurityStandard:
        """Return the standard that the labels of *namespace* set for *mode*, or privileged if they set none."""
        labels = self.labels(namespace)
        if mode == UNLABELLED:
            return PodSecurityStandard() if f"{PREFIX}{ENFORCE}" in labels else PodSecurityStandard(BASELINE)
        return standard_from_labels(labels, mode) if f"{PREFIX}{mode}" in labels else PodSecurityStandard()

    @cached_property
    def templates(self) -> dict[Key, PodTemplate]:
        """The template of each bare pod, hook and unfinished workload's next pod, including what webhooks add."""
        state = self.side.state
        templates = {
            key: apply_webhook_mutations(state, self.side.owner_rows[key], owner.workload.template)
            for key, owner in self.side.workloads.items()
            if not owner.workload.finished
        }
        templates |= {key: hook.template for key, hook in self.side.hooks.items()}
        bare = (pod for pod in self.cluster.pods if not (pod.owner or pod.static))
        return templates | {("Pod", pod.template.namespace, pod.name): pod.template for pod in bare}

    @cached_property
    def _server(self) -> NamespaceSecurity:
        """The default Pod Security settings for the cluster's Kubernetes version, without exemptions."""
        release = detect_release(self.side.placed.case.model, self.cluster.nodes).release
        return NamespaceSecurity(server_minor=release.minor)

    def violations(self, key: Key, standard: PodSecurityStandard, *, is_enforced: bool) -> list[PodViolation]:
        """List how the next pod of *key* violates *standard*.

        The effects of webhooks and exemptions are known only if the standard is enforced.
        """
        shown = self.cluster.pod_security.get(key[1], self._server) if is_enforced else self._server
        return remaining_violations(self.templates[key], standard, shown, key) if key in self.templates else []


def pod_security_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report how edits to namespace labels and pod templates affect Pod Security admission."""
    if not any(kind in ("Namespace", "Pod", *WORKLOADS) for kind, _, _ in change.edits):
        return
    old, new = change.sides.old, change.sides.new
    after = with_pod_security(
        change.new.state.cluster, new.model, new.objects, ClusterBeforeEdit(old.cluster, old.objects)
    )
    views = PodSecurityView(change.old, change.old.state.cluster), PodSecurityView(change.new, after)
    namespaces = (key[2] for key in change.edits if key[0] == "Namespace" and key not in change.refused)
    relabelled = [name for name in namespaces if _is_relabelled(name, *views)]
    for namespace in relabelled:
        if not change.edits.removes(("Namespace", "", namespace)):
            yield from _lowered_level_findings(change, namespace, *views)
    for key in views[1].templates:
        if key in change.edits or (key[1] in relabelled and key[0] != "Pod"):
            findings = (_violation_finding(change, key, mode, *views) for mode in (*MODES, UNLABELLED))
            yield from [finding for finding in findings if finding][:1]


def _is_relabelled(namespace: str, old: PodSecurityView, new: PodSecurityView) -> bool:
    return any(old.standard(namespace, mode) != new.standard(namespace, mode) for mode in MODES)


def _lowered_level_findings(
    change: ReviewedChange, namespace: str, old: PodSecurityView, new: PodSecurityView
) -> Iterator[Finding]:
    """Warn of the first mode in which *namespace* has a lower level than before."""
    for mode in MODES:
        before, after = old.standard(namespace, mode), new.standard(namespace, mode)
        if after.rank < before.rank:
            level = after.level if f"{PREFIX}{mode}" in new.labels(namespace) else "none"
            text, key = "the Pod Security level is lowered", ("Namespace", "", namespace)
            message, summary = f"{text} ({mode}: {before.level} → {level})", f"{namespace}: {text}"
            fix = f"Keep {PREFIX}{mode}: {before.level} on namespace {namespace}"
            finding = Finding.on(
                key, RULE, WARNING, message, before=before.level, after=level, summary=summary, fix=fix
            )
            yield _located(change, finding, key, ("metadata", "labels", f"{PREFIX}{mode}"))
            return


def _violation_finding(
    change: ReviewedChange, key: Key, mode: str, old: PodSecurityView, new: PodSecurityView
) -> Finding | None:
    """Return a finding if the pods of *key* newly fail a check of the standard for *mode*.

    Pods that were already rejected are not reported. The namespace label is blamed unless the template has new
    violations.
    """
    namespace, old_key, is_enforced = key[1], change.old_key(key), mode == ENFORCE
    before, standard = old.standard(namespace, mode), new.standard(namespace, mode)
    violations = new.violations(key, standard, is_enforced=is_enforced)
    if not violations:
        return None
    known = old.violations(old_key, standard if mode == UNLABELLED else before, is_enforced=is_enforced)
    added = _new_violations(violations, known)
    if not added or (is_enforced and known):
        return None
    template_violations = _new_violations(added, old.violations(old_key, standard, is_enforced=is_enforced))
    path = template_path(key[0])
    details = _details(template_violations or added, path)
    if is_enforced:
        is_running = not template_violations and key[0] != "CronJob" and change.old.pods.get(old_key)
        pods = "replacement pods" if is_running else "new pods"
        text, remark = f"Pod Security {standard} rejects {pods}", ""
        severity, states = ERROR, {"before": "admitted", "after": "refused"}
    else:
        text, remark = f"pods violate Pod Security {standard.level}", f"; {EFFECTS[mode]}"
        severity, states = WARNING, {"after": listed([violation.reason for violation in added])}
    message, summary = f"{text} ({details}){remark}", f"{qualified_name(key)}: {text}"
    finding = Finding.on_workload(key, RULE, severity, message, summary=summary, **states)
    if template_violations and key in change.edits:
        return _located(change, finding, key, (*path, *template_violations[0].fixes[0].steps))
    label = f"{PREFIX}{mode}{'-version' if before.level == standard.level else ''}"
    return _located(change, finding, ("Namespace", "", namespace), ("metadata", "labels", label))


def _new_violations(violations: Sequence[PodViolation], known: Sequence[PodViolation]) -> list[PodViolation]:
    """Return the *violations* that need a fix which the *known* ones do not, ignoring positions in lists."""

    def faults(violation: PodViolation) -> list[tuple[str, str]]:
        return [(violation.reason, fix.advice) for fix in violation.fixes]

    before = [fault for violation in known for fault in faults(violation)]
    return [
        violation
        for violation in violations
        if any(faults(violation).count(fault) > before.count(fault) for fault in faults(violation))
    ]


def _details(violations: Sequence[PodViolation], template: Sequence[str]) -> str:
    """List the offending fields with their fixes. *template* is the path of the pod template; empty for a bare pod."""
    fixes = [fix for violation in violations for fix in violation.fixes]
    more = [f"and {counted(len(fixes) - MAX_FIXES, 'more field')}"] if fixes[MAX_FIXES:] else []
    return f"{'in the pod template, ' if template else ''}{'; '.join([*map(str, fixes[:MAX_FIXES]), *more])}"


def _located(change: ReviewedChange, finding: Finding, cause: Key, path: FieldPath) -> Finding:
    """Locate *finding* at the field *path* of its *cause*, or at the nearest parent that exists."""
    document = change.edits[cause].new if cause in change.edits else None
    if document is None:
        return replace(finding, cause=cause)
    while path and field_at(document.value, *path) is None:
        path = path[:-1]
    return replace(finding, cause=cause, path=path, location=change.sides.locate(document, path))
