"""Check Pod Security admission against recorded responses to the same pods in differently labeled namespaces."""

from collections.abc import Iterable, Iterator
from typing import Any

from msgspec import Struct

from gxsim.analysis.conformance.base.record import Check, Family, Form, ReadObject, at, has
from gxsim.kube.apiserver.admission import FORBIDDEN, admit
from gxsim.kube.apiserver.admission_context import AdmissionContext, name_of
from gxsim.kube.apiserver.defaulting import default
from gxsim.kube.apiserver.pod_security import WARN, Standard, standard_of
from gxsim.model.k8s.release import Release

Object = dict[str, Any]

_WARNING = "would violate "
_COMPLIANT = {  # the securityContext of a container that meets every level
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}


class Result(Struct):
    httpStatus: int
    allowed: bool
    message: str = ""
    warnings: tuple[str, ...] = ()


class Case(Struct):
    """A pod, with the responses to it and to a Deployment of it, by namespace."""

    id: str
    pod: ReadObject
    results: dict[str, Result]
    deployment: dict[str, Result] = {}


class Ephemeral(Struct):
    """Ephemeral containers that were added to a pod that meets every level."""

    id: str
    ephemeralContainers: list[Object]
    results: dict[str, Result]


class Patch(Struct):
    labels: dict[str, str]
    result: Result


class Relabel(Struct):
    """Label changes on a namespace that already has pods."""

    pods: tuple[ReadObject, ...] = ()
    patches: tuple[Patch, ...] = ()


class Recording(Struct):
    namespaces: dict[str, dict[str, str]]
    cases: tuple[Case, ...]
    version: str = ""
    ephemeral: tuple[Ephemeral, ...] = ()
    relabel: Relabel | None = None

    def __post_init__(self) -> None:
        if self.version:
            Release.parse(self.version)


def _replay(recording: Recording) -> Iterator[Check]:
    """Yield a check for each recorded response, comparing its whole message or its warnings."""
    minor = Release.parse(recording.version).minor if recording.version else None
    context = AdmissionContext(namespaces=recording.namespaces, server_minor=minor)
    for case in recording.cases:
        yield from _created(case, context)
        template = {name: case.pod.get(name) for name in ("metadata", "spec")}
        for namespace, result in case.deployment.items():
            if result.allowed:
                yield _warned(f"{case.id} as a Deployment in {namespace}", template, namespace, result, context)
    for added in recording.ephemeral:
        yield from _debugged(added, context)
    for patch in recording.relabel.patches if recording.relabel else ():
        yield _relabelled(patch, recording.relabel.pods if recording.relabel else (), context)


def _compared(name: str, actual: object, recorded: object) -> Check:
    agreed = actual == recorded
    return Check(name=name, agreed=agreed, detail="" if agreed else f"got {actual!r}, recorded {recorded!r}")


def _created(case: Case, context: AdmissionContext) -> Iterator[Check]:
    """Check the admission of one pod in each namespace. Validation errors are skipped, as they are unrelated."""
    for namespace, result in case.results.items():
        if result.allowed or result.httpStatus == FORBIDDEN:
            name = f"{case.id} in {namespace}"
            admission = admit(case.pod | {"metadata": case.pod["metadata"] | {"namespace": namespace}}, context)
            yield _compared(name, admission.refusal.message if admission.refusal else "", result.message)
            if result.allowed:
                yield _warned(f"{name}: warning", admission.stored, namespace, result, context)


def _warned(name: str, pod: Object, namespace: str, result: Result, context: AdmissionContext) -> Check:
    """Check the warning that the ``warn`` label of *namespace* gives for *pod*."""
    standard = standard_of(context.namespaces.get(namespace, {}), WARN)
    recorded = next((text.removeprefix(_WARNING) for text in result.warnings if text.startswith(_WARNING)), "")
    return _compared(name, _words(standard, pod, context), recorded)


def _words(standard: Standard, pod: Object, context: AdmissionContext) -> str:
    """Format the violations of *standard* by *pod* as the API server does, or return "" if there are none."""
    violations = standard.violations(pod, context.server_minor)
    return standard.words(violations) if violations else ""


def _debugged(added: Ephemeral, context: AdmissionContext) -> Iterator[Check]:
    """Check the response to adding ephemeral containers in each namespace."""
    containers = [{"name": "app", "securityContext": _COMPLIANT}]
    pod = {"kind": "Pod", "spec": {"containers": containers, "ephemeralContainers": added.ephemeralContainers}}
    for namespace, result in added.results.items():
        if result.allowed or result.httpStatus == FORBIDDEN:
            words = _words(standard_of(context.namespaces.get(namespace, {})), pod, context)
            yield _compared(f"{added.id} in {namespace}", words, result.message.partition("violates ")[2])


def _relabelled(patch: Patch, pods: Iterable[Object], context: AdmissionContext) -> Check:
    """Check a label *patch*: its rejection, or the violations that the server lists for the existing *pods*."""
    name = ", ".join(f"{key}={value}" for key, value in patch.labels.items())
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "relabelled", "labels": patch.labels}}
    rejection = admit(namespace, context).refusal
    if rejection or not patch.result.allowed:
        messages = (rejection.message if rejection else "", patch.result.message)
        return _compared(name, *(message.partition(" is invalid: ")[2] for message in messages))
    standard, first_pods = standard_of(patch.labels), dict[str, str]()
    for pod in sorted(pods, key=name_of):
        violations = standard.violations(default(pod, context), context.server_minor)
        first_pods.setdefault(", ".join(violation.reason for violation in violations), name_of(pod))
    lines = (text.partition(": ") for text in patch.result.warnings[1:])
    recorded = {reasons: subject.partition(" ")[0] for subject, _, reasons in lines}
    return _compared(name, {reasons: pod for reasons, pod in first_pods.items() if reasons}, recorded)


_FORM = Form(
    lambda document: has(document, "namespaces") and has(at(document, "cases", 0), "pod", "results"), Recording, _replay
)
FAMILY = Family(name="pod security", bound=1.0, forms=(_FORM,))
