"""The conditions by which a cluster reports its own trouble. ``check`` warns of each, and simulations start from it.

The kubelet says why it evicted a pod in ``status.message``. Source: kubernetes pkg/kubelet/eviction/helpers.go.
"""

import re
from enum import Enum, auto
from typing import NamedTuple

NODE, HPA, POD, CRON_JOB = "Node", "HorizontalPodAutoscaler", "Pod", "CronJob"


class BadCondition(NamedTuple):
    """The *status* of a condition *type* that means trouble for a *kind*, unless its reason is *harmless*.

    *problem* and *fix* are for findings, and ``{name}`` stands for the object. Kubernetes gives a node the *taint*.
    """

    kind: str
    type: str
    status: str
    problem: str
    fix: str
    taint: str = ""
    harmless: tuple[str, ...] = ()


class ReportedCondition(NamedTuple):
    """A *bad* condition as one object reports it."""

    bad: BadCondition
    reason: str = ""
    message: str = ""
    since_unix_s: float | None = None


def _tainting(condition: str, taint: str, fix: str) -> BadCondition:
    """Source: nodeConditionToTaintKeyStatusMap in kubernetes pkg/controller/nodelifecycle."""
    return BadCondition(NODE, condition, "True", f"takes no new pods: {condition}", fix, f"node.kubernetes.io/{taint}")


def _node_problem(condition: str) -> BadCondition:
    """Source: cloud.google.com/anthos/clusters/docs/bare-metal/1.10/how-to/node-problem-detector. It sets no taint."""
    return BadCondition(NODE, condition, "True", f"reports {condition}", "Drain {name}, and repair or replace it")


def _stuck_hpa(condition: str, *harmless: str) -> BadCondition:
    fix = "Correct what kubectl describe hpa reports for {name}"
    return BadCondition(HPA, condition, "False", "HPA cannot scale", fix, harmless=harmless)


# These two are not in ``status.conditions``. They follow from a pod's ``status.reason``, and from a CronJob's times.
EVICTED = BadCondition(
    POD, "Evicted", "True", "evicted by the kubelet", "Read the cause in status.message of the evicted pods of {name}"
)
FAILING = BadCondition(CRON_JOB, "Failing", "True", "no successful run", "Read the logs of the last Job of {name}")

BAD_CONDITIONS = (
    _tainting("MemoryPressure", "memory-pressure", "Move pods off {name}, and raise their memory requests"),
    _tainting("DiskPressure", "disk-pressure", "Free disk space on {name}, or enlarge its disk"),
    _tainting("PIDPressure", "pid-pressure", "Find the pod that starts too many processes on {name}"),
    _tainting("NetworkUnavailable", "network-unavailable", "Check the network plugin and the routes of {name}"),
    _node_problem("ReadonlyFilesystem"),
    _node_problem("KernelDeadlock"),
    _node_problem("CorruptDockerOverlay2"),
    _node_problem("FrequentKubeletRestart"),
    _node_problem("FrequentContainerdRestart"),
    _node_problem("ContainerRuntimeUnhealthy"),
    _node_problem("KubeletUnhealthy"),
    # A target at zero replicas disables scaling (reconcileAutoscaler in kubernetes pkg/controller/podautoscaler).
    _stuck_hpa("ScalingActive", "ScalingDisabled"),
    _stuck_hpa("AbleToScale"),
    EVICTED,
    FAILING,
)
BY_TAINT = {bad.taint: bad for bad in BAD_CONDITIONS if bad.taint}
_BY_VALUE = {(bad.kind, bad.type, bad.status): bad for bad in BAD_CONDITIONS}


def find_bad_condition(kind: str, condition_type: str, status: str, reason: str) -> BadCondition | None:
    """Return the entry of ``BAD_CONDITIONS`` for one condition in the status of an object of *kind*, if any."""
    bad = _BY_VALUE.get((kind, condition_type, status))
    return None if bad is None or reason in bad.harmless else bad


class EvictionCause(Enum):
    """The limit that made the kubelet evict a pod: one of the pod's own, or a resource of its node."""

    EMPTY_DIR_LIMIT = auto()
    CONTAINER_STORAGE_LIMIT = auto()
    POD_STORAGE_LIMIT = auto()
    NODE_MEMORY = auto()
    NODE_DISK = auto()
    NODE_INODES = auto()
    NODE_PIDS = auto()
    UNKNOWN = auto()


OWN_LIMITS = (EvictionCause.EMPTY_DIR_LIMIT, EvictionCause.CONTAINER_STORAGE_LIMIT, EvictionCause.POD_STORAGE_LIMIT)


class KubeletEviction(NamedTuple):
    """The *cause* of one eviction, with the emptyDir or container *name* and the *amount* that the message gives.

    The amount is the exceeded limit, or else the usage of a container that was above its request.
    """

    cause: EvictionCause
    name: str = ""
    amount: str = ""


_LIMIT_PATTERNS = {
    EvictionCause.EMPTY_DIR_LIMIT: r'Usage of EmptyDir volume "(?P<name>[^"]+)" exceeds the limit "(?P<amount>[^"]+)"',
    EvictionCause.CONTAINER_STORAGE_LIMIT: (
        r'Container (?P<name>\S+) exceeded its local ephemeral storage limit "(?P<amount>[^"]+)"'
    ),
    EvictionCause.POD_STORAGE_LIMIT: (
        r"Pod ephemeral local storage usage exceeds the total limit of containers (?P<name>)(?P<amount>[\w.]*\w)"
    ),
}
_NODE_PATTERN = r"The node (?:was low on resource|had condition): \[?([\w-]+)"
_USAGE_PATTERN = r"Container (\S+) was using ([^\s,]+),"
_NODE_CAUSES = {  # by resource or node condition; old kubelets name the file system instead of the resource
    **dict.fromkeys(("memory", "MemoryPressure"), EvictionCause.NODE_MEMORY),
    **dict.fromkeys(("ephemeral-storage", "nodefs", "imagefs", "DiskPressure"), EvictionCause.NODE_DISK),
    **dict.fromkeys(("inodes", "nodefsInodes", "imagefsInodes"), EvictionCause.NODE_INODES),
    **dict.fromkeys(("pids", "PIDPressure"), EvictionCause.NODE_PIDS),
}


def parse_eviction_message(message: str) -> KubeletEviction:
    """Return what *message* says of an eviction. The cause is UNKNOWN if it has none of the kubelet's formats."""
    for cause, pattern in _LIMIT_PATTERNS.items():
        if limit := re.search(pattern, message):
            return KubeletEviction(cause, limit["name"], limit["amount"])
    shortage = re.search(_NODE_PATTERN, message)
    if shortage is None or shortage[1] not in _NODE_CAUSES:
        return KubeletEviction(EvictionCause.UNKNOWN)
    cause, usage = _NODE_CAUSES[shortage[1]], re.search(_USAGE_PATTERN, message)
    return KubeletEviction(cause, usage[1], usage[2]) if usage else KubeletEviction(cause)
