"""NodeUnschedulable: a cordoned node accepts only pods that tolerate the unschedulable taint."""

from collections.abc import Hashable

from gxsim.kube.scheduler.plugin import NODE_CHANGED, Handle, TemplateFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, reject_where
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate, is_tolerated

CORDON = Taint("node.kubernetes.io/unschedulable", "", "NoSchedule")


class NodeUnschedulable(TemplateFilter):
    name = "NodeUnschedulable"
    retry_on = frozenset({NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._state = handle.nodes.state

    def key(self, template: PodTemplate) -> Hashable:
        return template.tolerations

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        if not self._state.unschedulable.any() or is_tolerated(CORDON, template.tolerations):
            return None
        return reject_where(self._state.unschedulable.copy(), self.name, UNRESOLVABLE, Constraint.CORDON)
