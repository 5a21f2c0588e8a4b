"""Drain timeouts and pauses of managed Kubernetes upgrades."""

from typing import NamedTuple

from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import Cloud


class DrainPolicy(NamedTuple):
    """The ``timeout_s`` of one drain by ``provider``, and its ``pause_s`` after each.

    After the timeout the upgrade fails, unless the provider ``forces`` the remaining pods off the node.
    """

    timeout_s: float
    provider: Cloud = Cloud.OTHER
    forces: bool = False
    pause_s: float = 0.0


# By the label of a managed node.
POLICIES = {
    # PodEvictionFailure in the EKS user guide, "Understand each phase of node updates"
    "eks.amazonaws.com/nodegroup": DrainPolicy(900.0, Cloud.EKS, pause_s=60.0),
    # GKE documentation, "Node upgrade strategies"
    "cloud.google.com/gke-nodepool": DrainPolicy(3600.0, Cloud.GKE, forces=True),
}


def find_drain_policy(node: Node) -> DrainPolicy | None:
    """Return the policy of the service that upgrades *node*, or None if there is none or it is not known."""
    return next((policy for label, policy in POLICIES.items() if label in node.labels), None)
