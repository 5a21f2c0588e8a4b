"""NodeName: a pod that sets ``nodeName`` can run only on that node."""

from collections.abc import Hashable

from gxsim.kube.scheduler.plugin import NODE_CHANGED, Handle, TemplateFilter
from gxsim.kube.scheduler.status import UNRESOLVABLE, FilterVerdict, reject_where
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.pod import PodTemplate


class NodeName(TemplateFilter):
    """Such pods normally bypass the scheduler, so this filter matters only in analyses that test where they fit."""

    name = "NodeName"
    retry_on = frozenset({NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes

    def key(self, template: PodTemplate) -> Hashable:
        return template.node_name

    def filter(self, template: PodTemplate) -> FilterVerdict | None:
        if not template.node_name:
            return None
        others = ~self._nodes.named([template.node_name])
        return reject_where(others, self.name, UNRESOLVABLE, Constraint.NODE_NAME)
