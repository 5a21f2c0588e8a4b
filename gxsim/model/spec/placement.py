"""The Placement document: which pod runs on which node at the start of a run."""

from dataclasses import dataclass

from gxsim.model.base.fields import spec


@dataclass(frozen=True, slots=True, kw_only=True)
class PlacedPods:
    """The node of one StatefulSet pod or bare pod, or the nodes of a Deployment's replicas."""

    namespace: str = spec(doc="Namespace of the pods")
    pod: str = spec("", doc="Name of a single pod")
    node: str = spec("", doc="Node of that pod", names="node")
    deployment: str = spec("", doc="Name of a Deployment")
    nodes: tuple[str, ...] = spec((), doc="One node per replica of the Deployment", names="node")

    def __post_init__(self) -> None:
        if bool(self.pod) == bool(self.deployment) or bool(self.pod) != bool(self.node):
            raise ValueError("set either pod and node, or deployment and nodes")
        if "" in self.nodes:
            raise ValueError("nodes contains an empty name")

    @property
    def key(self) -> tuple[str, str, str]:
        """The namespace, kind and name of the pod or Deployment."""
        return (self.namespace, "Pod", self.pod) if self.pod else (self.namespace, "Deployment", self.deployment)


@dataclass(frozen=True, slots=True, kw_only=True)
class Placement:
    """The initial nodes of pods. The scheduler places every pod that is not listed."""

    name: str = spec("placement", doc="Name of the Placement")
    pods: tuple[PlacedPods, ...] = spec((), doc="Assignments of pods to nodes")
