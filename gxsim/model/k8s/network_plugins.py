"""Recognise a cluster's CNI plugin, and whether it enforces network policies."""

import re
from functools import cache

from gxsim.model.k8s.network_policy import CLUSTER_KINDS

FLANNEL, AWS_CNI, AWS_AGENT = "flannel", "amazon-k8s-cni", "aws-network-policy-agent"
# Image names of agents that enforce policies, alone or alongside flannel. Sources: kubernetes.io, "Install a Network
# Policy Provider", and each project's manifests.
CILIUM = "cilium"
WITH_OWN_KINDS = ("calico", CILIUM, "antrea")  # these define their own policy kinds
KUBE_ROUTER = "kube-router"  # also embedded in K3s; it supports none of CLUSTER_KINDS (August 2026)
# kubeovn/kube-ovn, and ovn-kubernetes/ovn-kube-ubuntu of helm/ovn-kubernetes in the repository of OVN-Kubernetes.
KUBE_OVN, OVN = "kube-ovn", "ovn"
ENFORCING = (*WITH_OWN_KINDS, KUBE_ROUTER, "weave-npc", "kube-network-policies", KUBE_OVN, OVN, "azure-npm")
# Host-network images under quay.io/cilium that are not plugins: install/kubernetes in cilium/tetragon.
NO_PLUGINS = ("tetragon", "hubble-export-stdout")
_CLUSTER, _ADMIN, _BASELINE = CLUSTER_KINDS
# The Admin and Baseline kinds that each plugin can enforce, with any known prerequisite. Sources: implementations.md in
# kubernetes-sigs/network-policy-api and its pull requests 354 and 376; projectcalico/calico 9404 and 10745;
# cilium/cilium 47227; the Helm values of OVN-Kubernetes.
TIER_KINDS = {
    "calico": {_CLUSTER: "v3.32 or later", _ADMIN: "v3.29 to v3.31", _BASELINE: "a release before v3.32"},
    CILIUM: {_CLUSTER: "1.20 or later with --enable-k8s-cluster-network-policy"},
    "kube-network-policies": dict.fromkeys(CLUSTER_KINDS, ""),
    KUBE_OVN: {_CLUSTER: "v1.15 or later", _ADMIN: "", _BASELINE: ""},
    OVN: dict.fromkeys((_ADMIN, _BASELINE), "enableAdminNetworkPolicy"),
    "antrea": dict.fromkeys((_ADMIN, _BASELINE), ""),
}
# A flag of the agent in the aws-node DaemonSet: config/master/aws-k8s-cni.yaml in aws/amazon-vpc-cni-k8s.
AWS_ENABLED = "--enable-network-policy=true"
# K3s server arguments (pkg/cli/cmds/server.go in k3s-io/k3s). They form a JSON list in which getNodeArgs of
# pkg/nodeconfig splits each flag from its value.
K3S_DISABLED = re.compile(r'"--disable-network-policy(=true)?"(?!,\s*"false")')
K3S_SERVER = re.compile(r'\[\s*"server"')
K3S_OTHER_PLUGIN = re.compile(r'"--flannel-backend(=|",\s*")none"')


@cache
def detect_cni_plugin(image: str) -> str:
    """Return the CNI plugin or policy agent that the path of *image* names, or ""."""
    path = image.partition("@")[0].rpartition(":")[0] if ":" in image.rpartition("/")[2].partition("@")[0] else image
    words = f"-{re.sub(r'[^a-z0-9]+', '-', path)}-"
    if any(f"-{name}-" in words for name in NO_PLUGINS):
        return ""
    return next((name for name in (*ENFORCING, AWS_AGENT, AWS_CNI, FLANNEL) if f"-{name}-" in words), "")
