"""Findings on Pod Security: pods that violate a level of their namespace and did not before, and lowered levels."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.base.edits import at_path
from gxsim.analysis.review.findings import ERROR, WARNING, FieldPath, Finding, Key, name_of
from gxsim.kube.apiserver.pod_security import AUDIT, ENFORCE, MODES, PREFIX, WARN, PodViolation, Standard, standard_of
from gxsim.kube.apiserver.pod_security_checks import BASELINE
from gxsim.kube.apiserver.pod_security_enforcement import remaining_violations
from gxsim.kube.controllers.admission.observed_mutations import admitted
from gxsim.loader.apply.pod_security import Before, template_path, with_pod_security
from gxsim.loader.control_plane.releases import release_of
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.pod_security import NamespaceSecurity
from gxsim.util.units import counted, listed

RULE = "pod-security"
MOST_FIXES = 4  # in one message; so many has a container without a securityContext
UNLABELLED = ""  # in place of a mode: baseline, where no label says what a namespace enforces
EFFECTS = {WARN: "kubectl prints a warning", AUDIT: "the audit log records it", UNLABELLED: "no level is enforced"}


@dataclass(frozen=True)
class Judge:
    """One *side* of a change; *cluster* is its own, with what the running pods show."""

    side: Side
    cluster: Cluster

    def labels(self, namespace: str) -> Mapping[str, str]:
        return self.cluster.namespaces.get(namespace) or {}

    def standard(self, namespace: str, mode: str) -> Standard:
        """What *namespace* asks for in *mode* by a label of its own."""
        labels = self.labels(namespace)
        if mode == UNLABELLED:
            return Standard() if f"{PREFIX}{ENFORCE}" in labels else Standard(BASELINE)
        return standard_of(labels, mode) if f"{PREFIX}{mode}" in labels else Standard()

    @cached_property
    def templates(self) -> dict[Key, PodTemplate]:
        """Of the next pod of each workload that may still make one, with what webhooks add; and of bare pods."""
        state = self.side.state
        owners = ((row, owner) for row, owner in enumerate(state.owners) if not owner.workload.finished)
        templates = {
            owner.full_key: admitted(state, row, owner.workload.template)
            for row, owner in owners
            if self.side.workloads.get(owner.full_key) is owner
        }
        bare = (pod for pod in self.cluster.pods if not (pod.owner or pod.static))
        return templates | {("Pod", pod.template.namespace, pod.name): pod.template for pod in bare}

    @cached_property
    def _server(self) -> NamespaceSecurity:
        release = release_of(self.side.placed.case.model, self.cluster.nodes).release
        return NamespaceSecurity(server_minor=release.minor)

    def violations(self, key: Key, standard: Standard, *, is_enforced: bool) -> list[PodViolation]:
        """How the next pod of *key* violates *standard*; webhooks and exemptions are known of an enforced one only."""
        shown = self.cluster.pod_security.get(key[1], self._server) if is_enforced else self._server
        return remaining_violations(self.templates[key], standard, shown, key) if key in self.templates else []


def pod_security_findings(change: Change) -> Iterator[Finding]:
    """What the edits of namespaces and of templates mean for Pod Security."""
    if not any(kind in ("Namespace", "Pod", *WORKLOADS) for kind, _, _ in change.edits):
        return
    old, new = change.sides.old, change.sides.new
    after = with_pod_security(change.new.state.cluster, new.model, new.objects, Before(old.cluster, old.objects))
    judges = Judge(change.old, change.old.state.cluster), Judge(change.new, after)
    namespaces = (key[2] for key in change.edits if key[0] == "Namespace" and key not in change.refused)
    relabelled = [name for name in namespaces if _is_relabelled(name, *judges)]
    for namespace in relabelled:
        if not change.edits.removes(("Namespace", "", namespace)):
            yield from _lowered(change, namespace, *judges)
    for key in judges[1].templates:
        if key in change.edits or (key[1] in relabelled and key[0] != "Pod"):
            findings = (_violating(change, key, mode, *judges) for mode in (*MODES, UNLABELLED))
            yield from [finding for finding in findings if finding][:1]


def _is_relabelled(namespace: str, old: Judge, new: Judge) -> bool:
    return any(old.standard(namespace, mode) != new.standard(namespace, mode) for mode in MODES)


def _lowered(change: Change, namespace: str, old: Judge, new: Judge) -> Iterator[Finding]:
    """The first mode in which *namespace* asks for less than before."""
    for mode in MODES:
        before, after = old.standard(namespace, mode), new.standard(namespace, mode)
        if after.rank < before.rank:
            level = after.level if f"{PREFIX}{mode}" in new.labels(namespace) else "none"
            text, detail = "the Pod Security level is lowered", f"({mode}: {before.level} → {level})"
            finding = _finding(("Namespace", "", namespace), WARNING, (before.level, level), text, detail)
            finding = replace(finding, fix=f"Keep {PREFIX}{mode}: {before.level} on namespace {namespace}")
            yield _at(change, finding, ("Namespace", "", namespace), ("metadata", "labels", f"{PREFIX}{mode}"))
            return


def _violating(change: Change, key: Key, mode: str, old: Judge, new: Judge) -> Finding | None:
    """The finding that the pods of *key* fail a check of the standard of *mode*, and did not before.

    Pods that were refused already are no worse off. The label is the cause where the template is as sound as it was.
    """
    namespace, old_key, is_enforced = key[1], change.old_key(key), mode == ENFORCE
    before, standard = old.standard(namespace, mode), new.standard(namespace, mode)
    violations = new.violations(key, standard, is_enforced=is_enforced)
    if not violations:
        return None
    known = old.violations(old_key, standard if mode == UNLABELLED else before, is_enforced=is_enforced)
    added = _beyond(violations, known)
    if not added or (is_enforced and known):
        return None
    of_template = _beyond(added, old.violations(old_key, standard, is_enforced=is_enforced))
    path = template_path(key[0])
    details = _details(of_template or added, path)
    if is_enforced:
        is_running = not of_template and key[0] != "CronJob" and change.old.pods.get(old_key)
        pods = "replacement pods" if is_running else "new pods"
        finding = _finding(
            key, ERROR, ("admitted", "refused"), f"Pod Security {standard} rejects {pods}", f"({details})"
        )
    else:
        text, detail = f"pods violate Pod Security {standard.level}", f"({details}); {EFFECTS[mode]}"
        finding = _finding(key, WARNING, ("", listed([one.reason for one in added])), text, detail)
    if of_template and key in change.edits:
        return _at(change, finding, key, (*path, *of_template[0].fixes[0].steps))
    label = f"{PREFIX}{mode}{'-version' if before.level == standard.level else ''}"
    return _at(change, finding, ("Namespace", "", namespace), ("metadata", "labels", label))


def _beyond(violations: Sequence[PodViolation], known: Sequence[PodViolation]) -> list[PodViolation]:
    """Those of *violations* with a fault that the *known* ones lack, wherever it stands in a list."""

    def faults(violation: PodViolation) -> list[tuple[str, str]]:
        return [(violation.reason, fix.advice) for fix in violation.fixes]

    before = [fault for violation in known for fault in faults(violation)]
    return [one for one in violations if any(faults(one).count(own) > before.count(own) for own in faults(one))]


def _details(violations: Sequence[PodViolation], template: Sequence[str]) -> str:
    """The fields at fault with what to write, below the *template* of a workload."""
    fixes = [fix for violation in violations for fix in violation.fixes]
    more = [f"and {counted(len(fixes) - MOST_FIXES, 'more field')}"] if fixes[MOST_FIXES:] else []
    return f"{'in the pod template, ' if template else ''}{'; '.join([*map(str, fixes[:MOST_FIXES]), *more])}"


def _finding(key: Key, severity: str, states: tuple[str, str], text: str, detail: str) -> Finding:
    return Finding(
        object=name_of(key),
        rule=RULE,
        severity=severity,
        before=states[0],
        after=states[1],
        message=f"{text} {detail}",
        summary=f"{name_of(key)}: {text}",
        workloads=() if key[0] == "Namespace" else (key,),
    )


def _at(change: Change, finding: Finding, cause: Key, path: FieldPath) -> Finding:
    """*finding* at the field *path* of its *cause*, or at the nearest parent where the field is not written."""
    document = change.edits[cause].new if cause in change.edits else None
    if document is None:
        return replace(finding, cause=cause)
    while path and at_path(document.value, path) is None:
        path = path[:-1]
    file, line = change.sides.locate(document, path)
    return replace(finding, cause=cause, path=path, file=file, line=line)
