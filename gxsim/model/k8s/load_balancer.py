"""The rules by which a LoadBalancer Service gets the nodes that receive its external traffic."""

from dataclasses import dataclass

from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector

# LabelNodeExcludeBalancers in k8s.io/api core/v1; kubeadm sets it on control-plane nodes.
EXCLUDE_FROM_LOAD_BALANCERS = "node.kubernetes.io/exclude-from-external-load-balancers"


@dataclass(frozen=True, slots=True, kw_only=True)
class Announcement:
    """Which nodes may receive the traffic of a LoadBalancer Service. The defaults are those of a cloud's load balancer.

    Attributes
    ----------
    implementation
        The software that announces the address, or "" if the input does not show it.
    honors_exclusion
        Nodes with the label ``EXCLUDE_FROM_LOAD_BALANCERS`` get no traffic.
    node_selectors
        If there are any, a node must match one of them.
    speaker
        If set, a node must be able to run a pod of this DaemonSet template.
    follows_endpoints
        With ``externalTrafficPolicy: Local``, only nodes with an endpoint get traffic.
    """

    implementation: str = ""
    honors_exclusion: bool = True
    node_selectors: tuple[LabelSelector, ...] = ()
    speaker: PodTemplate | None = None
    follows_endpoints: bool = True


DEFAULT_ANNOUNCEMENT = Announcement()
ANY_NODE = Announcement(honors_exclusion=False)
