"""Read a recorded run, and rebuild its cluster and component settings as they were when the fault began."""

import math
import re
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Annotated, Any

from msgspec import Meta, Struct, field
from msgspec.structs import asdict

from gxsim.commands.studies.validate.conformance.base.record import (
    NotNegative,
    Positive,
    Share,
    StoredObject,
    with_default_namespace,
)
from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.controllers.workloads.cron_job import build_job
from gxsim.kube.state import NO_OWNER, ClusterState, owner_name
from gxsim.kube.state.workloads import Jobs, JobStatus
from gxsim.loader.apply.admission import with_admitted_template
from gxsim.loader.files.typed_values import convert_typed
from gxsim.loader.objects import objects as load
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.control_plane import ControlPlane, Kubelet, PodTiming
from gxsim.model.k8s.volume_drivers import UNZONED_DRIVER
from gxsim.model.spec.placement import PlacedPods, Placement
from gxsim.util.grouping import group_by
from gxsim.util.units import duration_s

Text = Annotated[str, Meta(min_length=1, description="a text")]
Quantity = Annotated[
    str, Meta(pattern=r"^[0-9]+(\.[0-9]+)?([mkMGT]|[KMGT]i)?$", description="a quantity such as 500m or 64Gi")
]
Duration = Annotated[str, Meta(pattern=r"^[0-9.]+(ms|s|m|h)( |$)", description="a duration such as 50s")]
Seconds = Annotated[str, Meta(pattern=r"^[0-9]+( |$)", description="whole seconds such as 300")]

Object = dict[str, Any]

START_S = 10.0  # simulation time of the recording's time 0; some actions precede it
STORAGE_CLASSES: list[Object] = [  # those of the recordings
    {
        "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": driver,
        "volumeBindingMode": "WaitForFirstConsumer",
    }
    for name, driver in (("local-path", "rancher.io/local-path"), ("fake-csi", UNZONED_DRIVER))
]
READYZ_LAG_S = 0.75  # an API server answers this long before its /readyz is ok
LEASE_BEHIND_S = 0.6  # about three renewals at 2% mean jitter; runs begin 30 s after their kubelets
MARKING_S = 0.3  # recorded median of how much a pass that marks nodes delays later passes
CONTROLLERS_START_S = 1.1  # recorded median from the start of the controllers to their first write
WRITE_S = 0.036  # recorded median between two dependent writes of a pod
ACTION_LAG_S = 0.05  # actions at t = 0 are recorded within this time
API_START = ("start", "kube-apiserver")
TIMINGS = ("sim/start", "sim/ready", "sim/stop", "sim/run")
EXITS = ("sim/exit", "sim/fail-index", "sim/term-exit")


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


class FailureRecording:
    """A recorded run: its raw data in ``run``, and its settings converted to gxsim's types."""

    def __init__(self, document: Object):
        self.run = run = convert_typed(RecordedRun, document, strict=False)
        settings, kubelet = run.effectiveDefaults, run.kubelet
        toleration_s = int(_without_remark(settings.toleration_seconds))
        self.context = AdmissionContext(
            not_ready_toleration_s=toleration_s,
            unreachable_toleration_s=toleration_s,
            priority_classes=tuple(obj for obj in run.workloads if obj["kind"] == "PriorityClass"),
        )
        self.namespace = run.namespace
        # on average it queues behind half the other runs
        self.burst_write_s = WRITE_S * (run.runsInSameCluster + 1) / 2
        provision_s = kubelet.provisionerDelaySeconds
        self.control_plane = ControlPlane(
            leader_election=settings.leader_elect.startswith("true"),
            node_monitor_period_s=_duration_s(settings.node_monitor_period),
            node_monitor_marking_s=MARKING_S,
            component_start_s=CONTROLLERS_START_S,
            node_monitor_grace_period_s=_duration_s(settings.node_monitor_grace_period),
            node_eviction_rate=settings.node_eviction_rate,
            secondary_node_eviction_rate=settings.secondary_node_eviction_rate,
            large_cluster_size_threshold=settings.large_cluster_size_threshold,
            unhealthy_zone_threshold=settings.unhealthy_zone_threshold,
            provision_s=ControlPlane().provision_s if provision_s is None else provision_s,
            apiserver_start_s=_apiserver_start_s(run.events),
            job_backoff_keeps_pods=True,  # all recordings of Jobs are of v1.36.2
        )
        self.kubelet = Kubelet(
            lease_renew_s=kubelet.leaseRenewSeconds * (1 + kubelet.leaseRenewJitter / 2),  # with its mean jitter
            relist_s=0.0,  # the fake kubelet has no containers to list, and no images
            image_check_s=0.0,
            restart_s=WRITE_S,  # it reports the end of a container before it starts the next
            minimum_grace_s=0.0,
            run_s=math.inf,
            resync_s=kubelet.returnResyncSeconds + self.burst_write_s,
        )
        self.horizon_s = run.recordedSeconds
        self.name = f"{run.scenario[0]}/{run.scenario} {run.variant}"  # the first letter groups the checks

    def cluster(self) -> Cluster:
        """Load the initial nodes, StorageClasses and workloads as the API server stored them."""
        status = {"capacity": self.run.nodeCapacity}
        nodes = [{"kind": "Node", "metadata": asdict(node), "status": status} for node in self.run.initialState.nodes]
        objects = [*nodes, *STORAGE_CLASSES, *self.objects()]
        return load.assemble_cluster([self._as_stored(obj) for obj in objects])

    def load_workload(self, obj: Object) -> Workload:
        """Load a workload that is created or updated during the run."""
        return load.parse_workload(self._as_stored(obj))

    def load_policy(self, obj: Object) -> Cluster:
        """Load a Service or PDB that is written during the run, as a cluster with only that object."""
        return load.assemble_cluster([self._as_stored(obj)])

    def _as_stored(self, obj: Object) -> Object:
        """Apply defaulting, and for a workload also pod admission, to *obj*."""
        stored = default_and_mutate(with_default_namespace(obj, self.namespace), self.context)
        return with_admitted_template(stored, self.context) if stored["kind"] in load.WORKLOADS else stored

    def placement(self) -> Placement:
        """Return the recorded nodes of the initial pods."""
        placed: list[PlacedPods] = []
        for deployment, pods in self.initial_pods("ReplicaSet").items():
            nodes = tuple(pod.node for pod in pods)
            placed.append(PlacedPods(namespace=self.namespace, deployment=deployment, nodes=nodes))
        for pods in (*self.initial_pods("StatefulSet").values(), *self.initial_pods("").values()):
            placed += [PlacedPods(namespace=self.namespace, pod=pod.name, node=pod.node) for pod in pods]
        return Placement(pods=tuple(placed))

    def initial_pods(self, kind: str) -> dict[str, list[InitialPod]]:
        """Return the initial pods whose owner has *kind*, by workload. An empty *kind* selects bare pods."""
        pods = (pod for pod in self.run.initialState.pods if (pod.owner or "").partition("/")[0] == kind)
        return group_by(pods, lambda pod: workload_name(pod.owner) or pod.name)

    def last_renewal_s(self, node: str) -> float:
        """Return when *node* last renewed its Lease before the fault, at most one renewal period before it."""
        return max(self.run.fault.lastLeaseRenewal_ms.get(node, 0.0) / 1000, ACTION_LAG_S - self.kubelet.lease_renew_s)

    def last_status_sync_s(self, node: str) -> float:
        """Return when the kubelet of *node* last synced its node status before the fault.

        The status and Lease loops start together, but jitter lengthens the Lease's period, so that its renewals fall
        behind.
        """
        return self.last_renewal_s(node) - LEASE_BEHIND_S

    def objects(self) -> list[Object]:
        """Return the initial objects. Of several versions of an object the first counts; later ones are actions."""
        objects = {(obj["kind"], obj["metadata"]["name"]): obj for obj in reversed(self.run.workloads)}
        return list(reversed(objects.values()))


def require[T](value: T | None, name: str) -> T:
    """Return *value*, or raise ScenarioError that the replay has no *name* if it is None."""
    if value is None:
        raise ScenarioError("", f"the replay has no {name}")
    return value


def workload_name(owner: str | None) -> str:
    """Return the workload of a recorded *owner*, such as ``web`` for ``ReplicaSet/web-786d886957``, or "" for None."""
    kind, _, name = (owner or "").partition("/")
    return name.rpartition("-")[0] if kind == "ReplicaSet" else name


def number_revisions(pods: Sequence[RecordedPod]) -> dict[str | None, int]:
    """Number the ReplicaSets of each Deployment from 0, in the order of their first pods. Keyed by owner."""
    owners: dict[str, dict[str | None, int]] = {}
    for pod in sorted(pods, key=lambda pod: -math.inf if pod.initial else pod.created_ms or 0.0):
        if (pod.owner or "").startswith("ReplicaSet/"):
            earlier = owners.setdefault(workload_name(pod.owner), {})
            earlier.setdefault(pod.owner, len(earlier))
    return {owner: number for earlier in owners.values() for owner, number in earlier.items()}


def timing_from_annotations(annotations: Mapping[str, str]) -> PodTiming | None:
    """Convert the ``sim/*`` *annotations* of a template to a pod timing, or return None if it has none.

    A negative ready time means that the pod never becomes Ready.
    """
    durations_s = {key: float(annotations[key]) for key in TIMINGS if key in annotations}
    numbers = {key: tuple(map(int, re.findall(r"\d+", annotations[key]))) for key in EXITS if key in annotations}
    if not durations_s and not numbers:
        return None
    exit_codes, indexes, stop_codes = (numbers.get(key, ()) for key in EXITS)
    start_s, ready_s, stop_s, run_s = (durations_s.get(key) for key in TIMINGS)
    if ready_s is not None and ready_s < 0:
        ready_s = float("inf")
    return PodTiming(
        annotations={key: annotations[key] for key in (*durations_s, *numbers)},
        start_s=start_s,
        ready_s=ready_s,
        unprobed_ready_s=ready_s or 0.0,
        stop_s=stop_s,
        run_s=run_s,
        exit_codes=(1,) if indexes else exit_codes,
        exit_indexes=indexes,
        stop_exit_code=next(iter(stop_codes), None),
    )


def _apiserver_start_s(events: Sequence[RecordedEvent]) -> float:
    """Return how long the API server took to answer after its last start, or the default if it was not restarted."""
    started = [
        event.t_ms / 1000
        for event in events
        if event.action and (event.action.verb, event.action.component) == API_START
    ]
    ready = [event.t_ms / 1000 for event in events if event.kind == "Process" and event.what == "readyz ok"]
    return max(0.0, ready[-1] - READYZ_LAG_S - started[-1]) if started and ready else ControlPlane().apiserver_start_s


def _duration_s(setting: str) -> float:
    """Parse a setting such as ``50s (default)`` into seconds."""
    return duration_s(_without_remark(setting))


def _without_remark(setting: str) -> str:
    """Strip the remark from a setting such as ``300 (default)``."""
    return setting.split()[0]


def restore_jobs(state: ClusterState, run: RecordedRun) -> dict[str, int]:
    """Add the initial Jobs and their pods to *state*, and return the rows of the pods by name."""
    records, began_s = state.records.get_or_create(Jobs), began_unix_s(run)
    for cron_job in run.initialState.cronJobs:
        if cron_job.status.lastScheduleTime is not None:
            records.scheduled_unix_s[_owner_row(state, f"CronJob/{cron_job.name}")] = (
                cron_job.status.lastScheduleTime.timestamp()
            )
    for job in run.initialState.jobs:
        _restore_job(state, job, began_s)
    pods = (pod for pod in run.initialState.pods if (pod.owner or "").startswith("Job/"))
    return {pod.name: _restore_pod(state, pod) for pod in pods}


def began_unix_s(run: RecordedRun) -> float:
    """Return the Unix time at which the replay starts, ``START_S`` before the recording's time 0. CronJobs use it."""
    return 0.0 if run.fault.t0UTC is None else run.fault.t0UTC.timestamp() - START_S


def replica_group(state: ClusterState, pod: int) -> str:
    """Return the workload name of *pod* as recordings use it. A CronJob's pod belongs to its Job."""
    return state.owners[state.pod_owner[pod]].name if is_job_pod(state, pod) else owner_name(state, pod)


def is_job_pod(state: ClusterState, pod: int) -> bool:
    return state.pod_owner[pod] != NO_OWNER and state.owners[state.pod_owner[pod]].kind == "Job"


def _restore_job(state: ClusterState, job: InitialJob, began_s: float) -> None:
    """Restore the status of an initial *job*, first creating it if a CronJob owns it."""
    if job.owner is None:
        row = _owner_row(state, f"Job/{job.name}")
    else:
        row = state.add_owner(build_job(state, _owner_row(state, job.owner), job.name, 0.0))
    started = job.status.startTime
    state.records.get_or_create(Jobs).statuses[row] = JobStatus(
        started_s=None if started is None else started.timestamp() - began_s,
        succeeded=job.status.succeeded,
        failed=job.status.failed,
    )


def _restore_pod(state: ClusterState, pod: InitialPod) -> int:
    """Create the running *pod* of a Job on its recorded node, and return its row."""
    job, index = _owner_row(state, pod.owner or ""), -1 if pod.completionIndex is None else pod.completionIndex
    node = require(state.node_index.get(pod.node), f"node {pod.node}")
    row = state.create(pod.name, state.owners[job].template, owner=job, ordinal=index)
    state.bind(row, node)
    state.start(row, START_S + pod.containerStarted_ms / 1000)
    state.mark_pod_ready(row, 0.0)
    return row


def _owner_row(state: ClusterState, reference: str) -> int:
    """Return the row of the owner that recordings write as in ``Job/work``. Raises ScenarioError."""
    row = next((i for i, owner in enumerate(state.owners) if f"{owner.kind}/{owner.name}" == reference), None)
    return require(row, reference.replace("/", " "))
