"""How a snapshot shows its network plugin, and whether that enforces network policies."""

import re

from gxsim.model.network_policy import CLUSTER_KINDS

FLANNEL, AWS_CNI, AWS_AGENT = "flannel", "amazon-k8s-cni", "aws-network-policy-agent"
# In the images of agents that enforce policies, by themselves or beside flannel; kubernetes.io, "Install a Network
# Policy Provider", and the manifests of each.
WITH_OWN_KINDS = ("calico", "cilium", "antrea")  # of policies
KUBE_ROUTER = "kube-router"  # also inside K3s; its source has none of CLUSTER_KINDS (August 2026)
ENFORCING = (*WITH_OWN_KINDS, KUBE_ROUTER, "weave-npc", "kube-network-policies", "ovn", "azure-npm")
# The kinds of the tiers Admin and Baseline that some release of a plugin enforces: implementations.md in
# kubernetes-sigs/network-policy-api (April 2026).
TIER_KINDS = {
    "calico": CLUSTER_KINDS,
    "kube-network-policies": CLUSTER_KINDS,
    "ovn": CLUSTER_KINDS,
    "antrea": ("AdminNetworkPolicy", "BaselineAdminNetworkPolicy"),
}
# Of the agent in the DaemonSet aws-node: config/master/aws-k8s-cni.yaml in aws/amazon-vpc-cni-k8s.
AWS_ENABLED = "--enable-network-policy=true"
# Among the arguments of a K3s server (pkg/cli/cmds/server.go in k3s-io/k3s): a JSON list, in which getNodeArgs of
# pkg/nodeconfig splits a flag from its value.
K3S_DISABLED = re.compile(r'"--disable-network-policy(=true)?"(?!,\s*"false")')
K3S_OTHER_PLUGIN = re.compile(r'"--flannel-backend(=|",\s*")none"')


def plugin_of(image: str) -> str:
    """The name above that is a part of the path of *image*; empty for most images."""
    path = image.partition("@")[0].rpartition(":")[0] if ":" in image.rpartition("/")[2].partition("@")[0] else image
    words = f"-{re.sub(r'[^a-z0-9]+', '-', path)}-"
    return next((name for name in (*ENFORCING, AWS_AGENT, AWS_CNI, FLANNEL) if f"-{name}-" in words), "")
