"""The conditions by which a cluster reports its own trouble. ``check`` warns of each, and simulations start from it."""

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
