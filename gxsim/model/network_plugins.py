"""How a snapshot shows its network plugin, and whether that enforces network policies."""

import re

FLANNEL, AWS_CNI, AWS_AGENT = "flannel", "amazon-k8s-cni", "aws-network-policy-agent"
# In the images of agents that enforce policies, by themselves or beside flannel; kubernetes.io, "Install a Network
# Policy Provider", and the manifests of each.
WITH_OWN_KINDS = ("calico", "cilium", "antrea")  # of policies
ENFORCING = (*WITH_OWN_KINDS, "kube-router", "weave-npc", "kube-network-policies", "ovn", "azure-npm")
# Of the agent in the DaemonSet aws-node: config/master/aws-k8s-cni.yaml in aws/amazon-vpc-cni-k8s.
AWS_ENABLED = "--enable-network-policy=true"
# Among the arguments of a K3s server, a JSON list; docs.k3s.io/networking/networking-services.
K3S_DISABLED = re.compile(r'"--disable-network-policy(=true)?"(?!,\s*"false")')
K3S_OTHER_PLUGIN = re.compile(r'"--flannel-backend(=|",\s*")none"')


def plugin_of(image: str) -> str:
    """The name above that is a part of the path of *image*; empty for most images."""
    path = image.partition("@")[0].rpartition(":")[0] if ":" in image.rpartition("/")[2].partition("@")[0] else image
    words = f"-{re.sub(r'[^a-z0-9]+', '-', path)}-"
    return next((name for name in (*ENFORCING, AWS_AGENT, AWS_CNI, FLANNEL) if f"-{name}-" in words), "")
