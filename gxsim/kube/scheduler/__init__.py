"""A vectorized model of kube-scheduler v1.34. Start with ``framework``.

``plugin`` defines the extension points, ``plugins`` holds the default plugins, ``preemption`` picks the pods to
preempt, and ``queue`` runs the scheduler during a simulation.
"""

from gxsim.kube.scheduler.decision import Decision, SchedulingExplanation
from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.scheduler.place import place
from gxsim.kube.scheduler.status import Rejection
from gxsim.kube.scheduler.trial_state import trial_state
from gxsim.kube.scheduler.volumes import provisioned_volume
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SchedulerProfile

__all__ = [
    "DEFAULT_PROFILE",
    "Decision",
    "Framework",
    "Rejection",
    "SchedulerProfile",
    "SchedulingExplanation",
    "place",
    "provisioned_volume",
    "trial_state",
]
