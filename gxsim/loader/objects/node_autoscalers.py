"""Detect node autoscalers, such as Karpenter and cluster-autoscaler, and report those without a known pool."""

from collections.abc import Iterator

from gxsim.model.k8s.cluster import Cluster, Unmodelled

KARPENTER, CLUSTER_AUTOSCALER, FARGATE = "karpenter", "cluster-autoscaler", "Fargate"
FARGATE_SCHEDULER = "fargate-scheduler"  # Fargate starts one node for each pod with this scheduler
# Node label, required value ("" for any) and autoscaler. Sources: karpenter pkg/apis/v1/labels.go and v1alpha5;
# docs.aws.amazon.com/eks/latest/userguide/fargate.html.
LABELS = (
    ("karpenter.sh/nodepool", "", KARPENTER),
    ("karpenter.sh/provisioner-name", "", KARPENTER),
    ("eks.amazonaws.com/compute-type", "fargate", FARGATE),
)
AUTOPILOT_NODE = "gk3-"  # node name prefix in GKE Autopilot; other GKE clusters use gke-
# From cluster-autoscaler/utils/taints/taints.go. They reveal an autoscaler outside the cluster, as in GKE and AKS.
TAINTS = ("ToBeDeletedByClusterAutoscaler", "DeletionCandidateOfClusterAutoscaler")


def find_autoscalers_without_pool(cluster: Cluster) -> list[str]:
    """Return the names of the node autoscalers of *cluster* that scale none of its pools."""
    simulated = {pool.scaler for pool in cluster.node_pools}
    return list(dict.fromkeys(name for name in _autoscalers(cluster) if name not in simulated))


def unmodelled_autoscalers(cluster: Cluster) -> tuple[Unmodelled, ...]:
    """Return an Unmodelled entry for each node autoscaler of *cluster* that scales none of its pools."""
    reason = "adding nodes for Pending pods"
    names = find_autoscalers_without_pool(cluster)
    return tuple(Unmodelled(kind=name, name="", source="", reason=reason) for name in names)


def _autoscalers(cluster: Cluster) -> Iterator[str]:
    """Yield the autoscalers that node labels, taints and workload names reveal, possibly with duplicates."""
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
    # the names that their charts use; an operator is not an autoscaler
    for autoscaler in (KARPENTER, CLUSTER_AUTOSCALER):
        if any(autoscaler in name and "operator" not in name for name in names):
            yield autoscaler
