"""The categories of reasons that ``cause`` columns show, and the usual fix for each."""

from dataclasses import dataclass
from enum import StrEnum

from gxsim.model.base.table import TypedCell


class Cause(TypedCell, StrEnum):
    """Why a pod is not running. The values are released: tables and scenario expectations use them."""

    NONE = ""
    VOLUME = "volume"
    VOLUME_ZONE = "volume zone"
    DATA_LOST = "data lost"
    HOST_PATH = "host path"
    ATTACH = "attach"
    UNSCHEDULABLE = "nothing fits"
    MISSING_PVC = "missing claim"
    QUOTA = "quota"
    ADMISSION = "admission"
    WEBHOOK = "webhook"
    PDB = "budget"
    QUORUM = "quorum"
    ETCD_QUOTA = "etcd quota"
    SLOW_ETCD = "slow etcd"
    CONTROL_PLANE = "control plane"
    NOT_DETECTED = "not noticed"
    TOLERATION = "toleration"
    NOT_EVICTED = "not evicted"
    TERMINATION = "termination"
    DAEMON_SET = "DaemonSet"
    NODE_NAME = "node name"
    BARE_POD = "bare pod"
    UNSIMULATED_OWNER = "unsimulated owner"
    FAILED_JOB = "failed Job"
    ORDER = "order"
    OLD_REVISION = "old revision"
    IMAGE = "image"
    IMAGE_NEVER_PULLED = "image never pulled"
    LOCAL_IMAGE = "image in no registry"
    REGISTRY = "registry"
    IMAGE_DISK = "image disk"
    POD_NETWORK = "pod network"
    CONFIGURATION = "configuration"
    DEPENDENCY = "dependency"
    PROBE = "probe"
    PARTITIONED = "cut off"
    NOT_READY = "not ready"
    STARTING = "starting"
    GATED = "gated"
    OPERATOR = "operator"


ADMISSION_CAUSES = (Cause.QUOTA, Cause.ADMISSION, Cause.WEBHOOK, Cause.OPERATOR)

OUT_OF_SERVICE = "add the node.kubernetes.io/out-of-service taint"
UNDO_ROLLOUT = "run kubectl rollout undo (Kubernetes does not roll back after the progress deadline)"
RELAX_RULE = "relax the affinity or spread constraint, or add a node that satisfies it"
REMEDIES: dict[str, str] = {
    Cause.VOLUME_ZONE: f"add a node in its zone and, once the failed node is powered off, {OUT_OF_SERVICE}",
    Cause.DATA_LOST: "delete the PVC and the pod to start with an empty volume, then restore the data",
    Cause.HOST_PATH: "create the path on the node, or use a hostPath type that creates it",
    Cause.ATTACH: "wait for the volume to detach, or force-detach it once the old node is powered off",
    Cause.UNSCHEDULABLE: "add a node, or free up the resource that is insufficient",
    Cause.MISSING_PVC: "create the PVC, or correct claimName in the pod template",
    Cause.QUOTA: "raise the ResourceQuota, or delete pods that still count against it",
    Cause.ADMISSION: "change the pod template, or the LimitRange or ResourceQuota that rejects it",
    Cause.WEBHOOK: "restore the webhook or temporarily set failurePolicy: Ignore, then spread its replicas and "
    "exclude them from its selectors",
    Cause.PDB: "add a replica, or relax the PDB",
    Cause.QUORUM: "restore etcd quorum",
    Cause.ETCD_QUOTA: "compact and defragment etcd and disarm the alarm, or raise --quota-backend-bytes",
    Cause.SLOW_ETCD: "move a majority of etcd members to faster or dedicated disks",
    Cause.CONTROL_PLANE: "restore the API server, controller manager and scheduler",
    Cause.NOT_DETECTED: "wait for the node to be marked NotReady",
    Cause.TOLERATION: "wait for the toleration to expire, or delete the pod",
    Cause.NOT_EVICTED: f"{OUT_OF_SERVICE} once the nodes are powered off",
    Cause.TERMINATION: f"{OUT_OF_SERVICE} once the node is powered off",
    Cause.NODE_NAME: "remove nodeName from the pod template",
    Cause.BARE_POD: "recreate the pod manually",
    Cause.UNSIMULATED_OWNER: "check whether its owner recreates the pod",
    Cause.FAILED_JOB: "recreate the Job",
    Cause.ORDER: "restore the preceding StatefulSet pod",
    Cause.OLD_REVISION: "delete the pod so that its StatefulSet recreates it from the current template",
    Cause.IMAGE: "restore the registry",
    Cause.REGISTRY: "restore the registry, and pull the images that it needs itself from outside the cluster",
    Cause.IMAGE_DISK: "give the nodes larger disks, or use smaller images",
    Cause.POD_NETWORK: "fix what blocks the CNI pod, such as a webhook that does not exempt its namespace",
    Cause.IMAGE_NEVER_PULLED: "load the image onto the node, or change imagePullPolicy",
    Cause.LOCAL_IMAGE: "push the image to a registry, or load it onto the node and set imagePullPolicy: IfNotPresent",
    Cause.CONFIGURATION: "create the missing ConfigMap, Secret or key, or remove the reference to it",
    Cause.DEPENDENCY: "restore the dependency, and avoid probes that check other Services",
    Cause.PROBE: "add a startup probe that covers the startup time, or fix what the probe checks",
    Cause.PARTITIONED: "restore network connectivity to the pod",
    Cause.NOT_READY: "check its probes and logs",
    Cause.STARTING: "wait for the pod to start",
    Cause.GATED: "remove its scheduling gates",
    Cause.OPERATOR: "restore the operator",
}
# These replace the remedies that edit a workload or its pods, if an owner reconciles the workload.
THROUGH_OWNER = "correct the configuration of {owner}, which manages the workload"
MANAGED_REMEDIES: dict[str, str] = {
    Cause.DATA_LOST: "follow the recovery procedure of {owner}, which manages the workload",
    Cause.HOST_PATH: "create the path on the node",
    Cause.MISSING_PVC: THROUGH_OWNER,
    Cause.ADMISSION: f"change the policy that rejects the pod, or {THROUGH_OWNER}",
    Cause.PDB: THROUGH_OWNER,
    Cause.NODE_NAME: THROUGH_OWNER,
    Cause.IMAGE_NEVER_PULLED: "load the image onto the node",
    Cause.LOCAL_IMAGE: "push the image to a registry",
    Cause.CONFIGURATION: "create the missing ConfigMap, Secret or key",
    Cause.PROBE: f"fix what the probe checks, or {THROUGH_OWNER}",
    Cause.GATED: "check the controller responsible for its scheduling gates",
}
ADD_MATCHING_NODE = "add a node that satisfies the affinity or spread constraint"
STILL_WRITES = "do not replace the pod: it is still running and can write to its volume"


def format_cause(cause: str) -> str:
    """Return the name of a cause in sentences, which may differ from its released value."""
    return "no node fits" if cause == Cause.UNSCHEDULABLE else str(cause)


@dataclass(frozen=True, slots=True)
class CauseCounts(TypedCell):
    """The number of pods with each cause."""

    counts: tuple[tuple[str, int], ...]

    def __str__(self) -> str:
        return ", ".join(f"{count} {cause}" for cause, count in self.counts)
