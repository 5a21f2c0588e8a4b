"""Create pods on behalf of controllers, emitting a FailedCreate Event when admission rejects one."""

from dataclasses import dataclass

from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.state import ClusterState, Event
from gxsim.kube.state.columns import LONG_AGO_S
from gxsim.kube.state.operators import is_operator_being_installed, is_operator_running
from gxsim.model.k8s.cluster import Claim
from gxsim.model.k8s.denial import OPERATOR, Denial
from gxsim.model.k8s.pod import PodTemplate


@dataclass(frozen=True, slots=True, kw_only=True)
class NewPod:
    """A pod that ``owner`` is about to create, and the PVCs that must be created first."""

    owner: int
    name: str
    template: PodTemplate
    ordinal: int = -1  # StatefulSet ordinal, Job completion index, or node row for a DaemonSet.
    claims: tuple[Claim, ...] = ()


def try_create_pod(state: ClusterState, pod: NewPod, admission: Admission, now: float) -> int | None:
    """Create *pod* and its PVCs, and return its row. If admission rejects it, emit an Event and return None."""
    try:
        _require_operator(state, pod.template, now)
        for claim in pod.claims:
            admission.create_claim(state, claim)
        return admission.create_pod(state, pod.name, pod.template, now=now, owner=pod.owner, ordinal=pod.ordinal)
    except AdmissionError as error:
        _emit_failed_create(state, pod, error, now)
        return None


def report_if_rejected(state: ClusterState, pod: NewPod, admission: Admission, now: float) -> None:
    """Emit a FailedCreate Event if admission would reject *pod* or one of its PVCs. Nothing is created."""
    try:
        for claim in pod.claims:
            admission.check_claim(state, claim)
        admission.check_pod(state, pod.name, pod.template, now=now, owner=pod.owner)
    except AdmissionError as error:
        _emit_failed_create(state, pod, error, now)


def _require_operator(state: ClusterState, template: PodTemplate, now: float) -> None:
    """Raise AdmissionError if only an operator creates pods of *template*, and it is not running."""
    if not (template.recreation and template.managed) or is_operator_running(state, template.managed):
        return
    if now > LONG_AGO_S or not is_operator_being_installed(state, template.managed):
        title = template.managed.profile.title
        raise AdmissionError(Denial(problem=f"{title} is not running", rule=OPERATOR, rule_name=title))


def _emit_failed_create(state: ClusterState, pod: NewPod, error: AdmissionError, now: float) -> None:
    owner = state.owners[pod.owner]
    message = f"Error creating: {error}"
    if owner.kind == "StatefulSet":
        message = f"create Pod {pod.name} in StatefulSet {owner.name} failed error: {error}"
    name = owner.key
    state.emit(Event(max(now, 0.0), owner.kind, name, "FailedCreate", message, denial=error.denial))
