"""Declare the fields that gxsim reads from a recorded failure timeline."""

from datetime import datetime
from typing import Annotated, Any

from msgspec import Meta, Struct, field

from gxsim.commands.studies.validate.conformance.base.record import NotNegative, Positive, Share, StoredObject

Text = Annotated[str, Meta(min_length=1, description="a text")]
Quantity = Annotated[
    str, Meta(pattern=r"^[0-9]+(\.[0-9]+)?([mkMGT]|[KMGT]i)?$", description="a quantity such as 500m or 64Gi")
]
Duration = Annotated[str, Meta(pattern=r"^[0-9.]+(ms|s|m|h)( |$)", description="a duration such as 50s")]
Seconds = Annotated[str, Meta(pattern=r"^[0-9]+( |$)", description="whole seconds such as 300")]


class RecordedFlags(Struct, rename="kebab"):
    """The effective flags of the control plane. A remark may follow a value."""

    node_monitor_period: Duration
    node_monitor_grace_period: Duration
    node_eviction_rate: NotNegative
    secondary_node_eviction_rate: NotNegative
    large_cluster_size_threshold: int
    unhealthy_zone_threshold: Share
    leader_elect: str
    toleration_seconds: Seconds = field(name="tolerationSeconds(not-ready/unreachable)")


class RecordedKubelet(Struct):
    """The settings of the fake kubelet that the recording used."""

    leaseRenewSeconds: Positive = 10.0
    leaseRenewJitter: NotNegative = 0.04
    returnResyncSeconds: NotNegative = 1.0
    provisionerDelaySeconds: NotNegative | None = None


class InitialPod(Struct):
    name: str
    node: str
    owner: str | None = None
    containerStarted_ms: float = 0.0
    completionIndex: int | None = None


class BatchStatus(Struct):
    """The status of a Job or a CronJob."""

    startTime: datetime | None = None
    lastScheduleTime: datetime | None = None
    succeeded: int = 0
    failed: int = 0


class InitialJob(Struct):
    """A Job or a CronJob at the start of the run."""

    name: str
    owner: str | None = None
    status: BatchStatus = field(default_factory=BatchStatus)


class InitialNode(Struct):
    name: str
    labels: dict[str, str] = {}


class InitialState(Struct):
    pods: tuple[InitialPod, ...]
    nodes: tuple[InitialNode, ...]
    jobs: tuple[InitialJob, ...] = ()
    cronJobs: tuple[InitialJob, ...] = ()


class FaultTimes(Struct):
    lastLeaseRenewal_ms: dict[str, float] = {}
    t0UTC: datetime | None = None


class RecordedPod(Struct):
    """The milestones of one pod, in milliseconds since the fault."""

    name: str
    owner: str | None = None
    node: str | None = None
    initial: bool = False
    phaseAtEnd: str = ""
    created_ms: float | None = None
    bound_ms: float | None = None
    running_ms: float | None = None
    unschedulable_ms: float | None = None
    disruptionTarget_ms: float | None = None
    deletionTimestamp_ms: float | None = None
    gone_ms: float | None = None
    finished_ms: float | None = None
    finalPhase: str = ""
    completionIndex: int | None = None
    ready_ms: tuple[float, ...] = ()
    notReady_ms: tuple[float, ...] = ()
    endpoint_ms: tuple[tuple[float, str], ...] = ()


class RecordedJob(Struct):
    """The creation time of a Job, and its conditions as (time, condition, reason)."""

    name: str
    created_ms: float | None = None
    conditions_ms: tuple[tuple[float, str, str], ...] = ()


class RunSummary(Struct):
    """The milestones of all nodes, as (time, description), and of all pods and Jobs."""

    nodes: dict[str, tuple[tuple[float, str], ...]]
    pods: tuple[RecordedPod, ...]
    jobs: tuple[RecordedJob, ...] = ()


class OperatorAction(Struct):
    """One action of the operator. The verb determines which other fields apply."""

    verb: str
    node: str = ""
    kind: str = ""
    name: str = ""
    component: str = ""
    signal: str = ""
    replicas: Annotated[int, Meta(ge=0, le=10_000, description="a whole number from 0 to 10,000")] = 0
    gracePeriodSeconds: NotNegative | None = None
    timeoutSeconds: NotNegative | None = None
    object: StoredObject | None = None
    patch: dict[str, Any] = {}
    key: str = ""
    value: str = ""
    effect: str = ""
    labels: dict[str, str | None] = {}
    actions: tuple[OperatorAction, ...] = ()


class RecordedEvent(Struct):
    t_ms: float
    kind: str
    name: str
    what: str
    action: OperatorAction | None = None


class RecordedRun(Struct):
    scenario: Text
    variant: str
    effectiveDefaults: RecordedFlags
    kubelet: RecordedKubelet
    nodeCapacity: dict[str, Quantity]
    workloads: tuple[StoredObject, ...]
    initialState: InitialState
    fault: FaultTimes
    recordedSeconds: Positive
    summary: RunSummary
    events: tuple[RecordedEvent, ...]
    namespace: Text = "default"
    runsInSameCluster: int = 1
