"""State records of the workload controllers. Dictionaries are keyed by owner row unless noted."""

import math
from dataclasses import dataclass, field
from typing import ClassVar, NamedTuple

from msgspec import Struct

from gxsim.kube.state.records import CONTROLLERS, LogCursor, NodeLogCursor
from gxsim.model.k8s.job import JobEnd
from gxsim.model.k8s.node import Taint
from gxsim.model.k8s.pod import PodTemplate

RolloutProgress = tuple[int, ...]  # the revision and pod counts, such that any increase is progress


# ---- stored in the API server, so it survives controller restarts ---------------------------------------------------


class Rollouts(Struct):
    """Rollout status of each Deployment. ``desired`` is its replica count when its ReplicaSets were last scaled."""

    desired: dict[int, int] = {}
    progress: dict[int, tuple[RolloutProgress, float]] = {}  # Last progress and its time.
    complete: dict[int, int] = {}  # ReplicaSet of the last completed rollout.
    revisions: dict[int, int] = {}  # ReplicaSet -> last revision that used it


class ReplicaSetStatuses(Struct):
    """The (replicas, ready replicas) that each ReplicaSet last wrote to its status after a rejected pod."""

    counts: dict[int, tuple[int, int]] = {}


class ScaledDown(Struct):
    """Each StatefulSet's ordinals that are being scaled down and whose PVCs are deleted with their pods."""

    ordinals: dict[int, set[int]] = {}


class Resize(NamedTuple):
    """A manual change to the replica count of the workload ``owner``."""

    time_s: float
    owner: int
    before: int
    after: int


class Resized(Struct):
    """Manual changes to replica counts, oldest first."""

    resizes: list[Resize] = []


class EarlierTemplates(Struct):
    """The template of each StatefulSet and DaemonSet before its last rollout, as kept in ControllerRevisions."""

    templates: dict[int, PodTemplate] = {}


class JobStatus(Struct):
    """Status of a Job, with times in simulation seconds."""

    started_s: float | None = None
    pods: dict[int, float] = {}  # Uncounted pod -> when it became not Ready
    counted: set[int] = set()  # Pods whose job-tracking finalizer was removed.
    succeeded: int = 0
    failed: int = 0
    failures: int = 0  # Failures since the last success.
    last_failure_s: float = -math.inf
    disrupted: bool = False  # A disrupted pod matched a FailJob rule of the podFailurePolicy.
    suspended: bool = False
    completed_indexes: set[int] = set()
    failed_indexes: set[int] = set()
    # The next three are keyed by completion index and used with backoffLimitPerIndex: (counted, ignored) failures, the
    # time of the last failure, and the failed pod, which keeps its finalizer until it is replaced.
    index_failures: dict[int, tuple[int, int]] = {}
    index_failure_s: dict[int, float] = {}
    awaiting_replacement: dict[int, int] = {}
    end: JobEnd | None = None  # Set with the FailureTarget or SuccessCriteriaMet condition.
    ended_s: float | None = None  # Time of the Complete or Failed condition.
    complete: bool = False


class CountedJob(NamedTuple):
    """A Job of the CronJob in row ``cron_job`` that completes as planned, and was counted instead of simulated."""

    cron_job: int
    name: str
    created_s: float
    ended_s: float


class Jobs(Struct):
    """The status of every Job, and the Unix times of each CronJob's last started and last skipped run."""

    is_history: ClassVar[bool] = True
    statuses: dict[int, JobStatus] = {}
    scheduled_unix_s: dict[int, float] = {}
    skipped_unix_s: dict[int, float] = {}
    counted: list[CountedJob] = []  # These have no owner row, pods or Events.
    omitted: set[int] = set()  # The rows of the CronJobs whose further runs are neither simulated nor counted.

    def is_finished(self, job: int) -> bool:
        """Return True if *job* has completed or failed."""
        return job in self.statuses and self.statuses[job].ended_s is not None

    def is_decided(self, job: int) -> bool:
        """Return True if *job* will create no more pods because its outcome is decided."""
        return self.is_finished(job) or (job in self.statuses and self.statuses[job].end is not None)


# ---- memory of the DaemonSet controller -----------------------------------------------------------------------------


@dataclass(slots=True)
class DaemonNodes:
    """Memory of the DaemonSet controller.

    ``backoffs`` maps (DaemonSet, node) to the length and start of the back-off after a failed pod. ``dirty_nodes`` maps
    each DaemonSet to the nodes that its next sync must examine; a DaemonSet without an entry examines all nodes.
    """

    process: ClassVar[str] = CONTROLLERS
    backoffs: dict[tuple[int, int], tuple[float, float]] = field(default_factory=dict)
    # node -> (taints, exists) as last seen
    seen: dict[int, tuple[tuple[Taint, ...], bool]] = field(default_factory=dict)
    label_revision: int = 0
    dirty_nodes: dict[int, set[int]] = field(default_factory=dict)
    daemon_sets: list[int] = field(default_factory=list)  # Owner rows.
    nodes: NodeLogCursor = field(default_factory=NodeLogCursor)
    owners: LogCursor = field(default_factory=LogCursor)
    pods: LogCursor = field(default_factory=LogCursor)
