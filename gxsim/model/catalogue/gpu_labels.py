"""The labels that mark the nodes with GPUs. Those that name no model of GPU come first."""

GPU_NODE_LABELS = (
    "nvidia.com/gpu.present",  # NVIDIA GPU Operator
    "karpenter.k8s.aws/instance-gpu-manufacturer",  # karpenter.sh/docs/reference/instance-types
    "kubernetes.azure.com/accelerator",  # learn.microsoft.com/azure/aks/use-labels
    "cloud.google.com/gke-accelerator",  # cloud.google.com/kubernetes-engine/docs/how-to/gpus
    "k8s.amazonaws.com/accelerator",  # kubernetes/autoscaler, cluster-autoscaler/cloudprovider/aws/README.md
)
