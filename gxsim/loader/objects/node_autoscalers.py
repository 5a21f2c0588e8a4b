"""What adds nodes to a cluster for pods that fit on none; gxsim does not simulate it."""

from collections.abc import Iterator

from gxsim.model.k8s.cluster import Cluster, Unmodelled

KARPENTER, CLUSTER_AUTOSCALER, FARGATE = "karpenter", "cluster-autoscaler", "Fargate"
FARGATE_SCHEDULER = "fargate-scheduler"  # of the pods that it starts a node for, one each
# Labels of nodes and their values, empty for any: karpenter pkg/apis/v1/labels.go, and v1alpha5 for the second;
# docs.aws.amazon.com/eks/latest/userguide/fargate.html.
LABELS = (
    ("karpenter.sh/nodepool", "", KARPENTER),
    ("karpenter.sh/provisioner-name", "", KARPENTER),
    ("eks.amazonaws.com/compute-type", "fargate", FARGATE),
)
AUTOPILOT_NODE = "gk3-"  # begins the names of nodes of GKE Autopilot; those of other GKE clusters begin with gke-
# Taints in cluster-autoscaler/utils/taints/taints.go: they show one that runs outside the cluster, as in GKE and AKS.
TAINTS = ("ToBeDeletedByClusterAutoscaler", "DeletionCandidateOfClusterAutoscaler")


def autoscaler_of(cluster: Cluster) -> str:
    """The name of what adds nodes to *cluster* for any pod, which Fargate does not; empty where nothing shows one."""
    return next((name for name in _autoscalers(cluster) if name != FARGATE), "")


def unmodelled_autoscalers(cluster: Cluster) -> tuple[Unmodelled, ...]:
    """All that add nodes to *cluster*, as entries of what is not modelled."""
    reason = "adding nodes for Pending pods"
    names = dict.fromkeys(_autoscalers(cluster))
    return tuple(Unmodelled(kind=name, name="", source="", reason=reason) for name in names)


def _autoscalers(cluster: Cluster) -> Iterator[str]:
    """The autoscalers that labels, taints and workloads of *cluster* show, some of them repeatedly."""
    for node in cluster.nodes:
        yield from (name for key, value, name in LABELS if key in node.labels and value in ("", node.labels[key]))
        if node.name.startswith(AUTOPILOT_NODE):
            yield "Autopilot"
        if any(taint.key in TAINTS for taint in node.taints):
            yield CLUSTER_AUTOSCALER
    names = [
        *(pod.name for pod in cluster.pods),
        *(workload.name for workload in cluster.workloads if workload.replicas),
    ]
    for autoscaler in (KARPENTER, CLUSTER_AUTOSCALER):  # as their charts name them; the operator of one is none
        if any(autoscaler in name and "operator" not in name for name in names):
            yield autoscaler
