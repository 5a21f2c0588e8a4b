"""SchedulingGates: a gated pod does not enter the queue."""

from gxsim.kube.scheduler.status import UNRESOLVABLE, Rejection
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate

NAME = "SchedulingGates"


def gated_rejection(template: PodTemplate) -> Rejection:
    """Return the rejection for a pod with scheduling gates."""
    return Rejection.of(NAME, UNRESOLVABLE, Constraint.SCHEDULING_GATES, " ".join(template.scheduling_gates))
