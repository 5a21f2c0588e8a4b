"""The taints with which a node joins, and the component that removes each once the node can run pods.

A pod that tolerates one starts without a network, its volumes or the node's labels.
"""

STARTUP_TAINTS = {
    # kubernetes.io/docs/tasks/administer-cluster/running-cloud-controller
    "node.cloudprovider.kubernetes.io/uninitialized": "the cloud-controller-manager",
    # docs.cilium.io/en/stable/installation/taints
    "node.cilium.io/agent-not-ready": "the Cilium agent",
    # kubernetes-sigs/aws-ebs-csi-driver: docs/install.md; kubernetes-sigs/aws-efs-csi-driver: docs/README.md
    "ebs.csi.aws.com/agent-not-ready": "the node plugin of the EBS CSI driver",
    "efs.csi.aws.com/agent-not-ready": "the node plugin of the EFS CSI driver",
    # kubernetes-sigs/karpenter: pkg/apis/v1/taints.go
    "karpenter.sh/unregistered": "Karpenter",
}
