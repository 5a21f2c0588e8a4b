"""Describe the pods that lack a node, now or after a failure."""

from collections.abc import Collection
from typing import NamedTuple

from gxsim.analysis.runs.parallel import Nodes
from gxsim.analysis.runs.reschedule import pending_reason
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.k8s.fit_error import Constraint
from gxsim.simulation.reasons import Reason


class PendingPods(NamedTuple):
    """The indices of the ``pods`` that are Pending in ``state``.

    ``lost`` names the failed nodes or zone, and is empty if the pods are Pending without any failure.
    """

    state: ClusterState
    profile: SchedulerProfile
    pods: list[int]
    lost: str = ""
    zone: str = ""
    nodes: Nodes = ()  # that have failed

    @property
    def workload(self) -> str:
        """The workload of the first Pending pod."""
        return pod_workload_key(self.state, self.pods[0])

    @property
    def reason(self) -> Reason | None:
        """The reason why the first pod is Pending."""
        return pending_reason(Framework(self.state, self.profile).decide(self.pods[0]))

    @property
    def constraints(self) -> frozenset[Constraint]:
        """The constraints that block the first pod."""
        reason = self.reason
        return reason.fit_error.constraints if reason and reason.fit_error else frozenset()

    def without(self, ignored: Collection[str]) -> PendingPods | None:
        """Return the shortage without the pods *ignored* (``namespace/name``), or None if it has no others."""
        pods = [pod for pod in self.pods if self.state.pod_key(pod) not in ignored]
        return self._replace(pods=pods) if pods else None
