"""Check Pod Security admission against recorded responses to the same pods in differently labeled namespaces."""

from collections.abc import Iterable, Iterator
from typing import Any

from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    DecodableObject,
    RecordingFamily,
    RecordingFormat,
    check_equal,
    has_keys,
)
from gxsim.kube.apiserver.admission import FORBIDDEN, admit
from gxsim.kube.apiserver.admission_context import AdmissionContext, object_name
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.pod_security import WARN, PodSecurityStandard, standard_from_labels
from gxsim.model.k8s.release import Release
from gxsim.util.nested_fields import field_at

Object = dict[str, Any]

_WARNING = "would violate "
_COMPLIANT = {  # the securityContext of a container that meets every level
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "runAsNonRoot": True,
    "seccompProfile": {"type": "RuntimeDefault"},
}


class ApiResponse(Struct):
    httpStatus: int
    allowed: bool
    message: str = ""
    warnings: tuple[str, ...] = ()


class PodSecurityCase(Struct):
    """A pod, with the responses to it and to a Deployment of it, by namespace."""

    id: str
    pod: DecodableObject
    results: dict[str, ApiResponse]
    deployment: dict[str, ApiResponse] = {}


class EphemeralCase(Struct):
    """Ephemeral containers that were added to a pod that meets every level."""

    id: str
    ephemeralContainers: list[Object]
    results: dict[str, ApiResponse]


class LabelPatch(Struct):
    labels: dict[str, str]
    result: ApiResponse


class RelabelCase(Struct):
    """Label changes on a namespace that already has pods."""

    pods: tuple[DecodableObject, ...] = ()
    patches: tuple[LabelPatch, ...] = ()


class PodSecurityRecording(Struct):
    namespaces: dict[str, dict[str, str]]
    cases: tuple[PodSecurityCase, ...]
    version: str = ""
    ephemeral: tuple[EphemeralCase, ...] = ()
    relabel: RelabelCase | None = None

    def __post_init__(self) -> None:
        if self.version:
            Release.parse(self.version)


def _replay(recording: PodSecurityRecording) -> Iterator[ConformanceCheck]:
    """Yield a check for each recorded response, comparing its whole message or its warnings."""
    minor = Release.parse(recording.version).minor if recording.version else None
    context = AdmissionContext(namespaces=recording.namespaces, server_minor=minor)
    for case in recording.cases:
        yield from _check_create(case, context)
        template = {name: case.pod.get(name) for name in ("metadata", "spec")}
        for namespace, result in case.deployment.items():
            if result.allowed:
                yield _check_warning(f"{case.id} as a Deployment in {namespace}", template, namespace, result, context)
    for added in recording.ephemeral:
        yield from _check_ephemeral(added, context)
    if relabel := recording.relabel:
        yield from (_check_relabel(patch, relabel.pods, context) for patch in relabel.patches)


def _check_create(case: PodSecurityCase, context: AdmissionContext) -> Iterator[ConformanceCheck]:
    """Check the admission of one pod in each namespace. Validation errors are skipped, as they are unrelated."""
    for namespace, result in case.results.items():
        if result.allowed or result.httpStatus == FORBIDDEN:
            name = f"{case.id} in {namespace}"
            admission = admit(case.pod | {"metadata": case.pod["metadata"] | {"namespace": namespace}}, context)
            yield check_equal(name, admission.refusal.message if admission.refusal else "", result.message)
            if result.allowed:
                yield _check_warning(f"{name}: warning", admission.stored, namespace, result, context)


def _check_warning(
    name: str, pod: Object, namespace: str, result: ApiResponse, context: AdmissionContext
) -> ConformanceCheck:
    """Check the warning that the ``warn`` label of *namespace* gives for *pod*."""
    standard = standard_from_labels(context.namespaces.get(namespace, {}), WARN)
    recorded = next((text.removeprefix(_WARNING) for text in result.warnings if text.startswith(_WARNING)), "")
    return check_equal(name, _violation_message(standard, pod, context), recorded)


def _violation_message(standard: PodSecurityStandard, pod: Object, context: AdmissionContext) -> str:
    """Format the violations of *standard* by *pod* as the API server does, or return "" if there are none."""
    violations = standard.violations(pod, context.server_minor)
    return standard.format_violations(violations) if violations else ""


def _check_ephemeral(added: EphemeralCase, context: AdmissionContext) -> Iterator[ConformanceCheck]:
    """Check the response to adding ephemeral containers in each namespace."""
    containers = [{"name": "app", "securityContext": _COMPLIANT}]
    pod = {"kind": "Pod", "spec": {"containers": containers, "ephemeralContainers": added.ephemeralContainers}}
    for namespace, result in added.results.items():
        if result.allowed or result.httpStatus == FORBIDDEN:
            words = _violation_message(standard_from_labels(context.namespaces.get(namespace, {})), pod, context)
            yield check_equal(f"{added.id} in {namespace}", words, result.message.partition("violates ")[2])


def _check_relabel(patch: LabelPatch, pods: Iterable[Object], context: AdmissionContext) -> ConformanceCheck:
    """Check a label *patch*: its rejection, or the violations that the server lists for the existing *pods*."""
    name = ", ".join(f"{key}={value}" for key, value in patch.labels.items())
    namespace = {"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "relabelled", "labels": patch.labels}}
    rejection = admit(namespace, context).refusal
    if rejection or not patch.result.allowed:
        messages = (rejection.message if rejection else "", patch.result.message)
        return check_equal(name, *(message.partition(" is invalid: ")[2] for message in messages))
    standard, first_pods = standard_from_labels(patch.labels), dict[str, str]()
    for pod in sorted(pods, key=object_name):
        violations = standard.violations(default_and_mutate(pod, context), context.server_minor)
        first_pods.setdefault(", ".join(violation.reason for violation in violations), object_name(pod))
    lines = (text.partition(": ") for text in patch.result.warnings[1:])
    recorded = {reasons: subject.partition(" ")[0] for subject, _, reasons in lines}
    return check_equal(name, {reasons: pod for reasons, pod in first_pods.items() if reasons}, recorded)


_FORM = RecordingFormat(
    lambda document: has_keys(document, "namespaces") and has_keys(field_at(document, "cases", 0), "pod", "results"),
    PodSecurityRecording,
    _replay,
)
FAMILY = RecordingFamily(name="pod security", bound=1.0, forms=(_FORM,))
