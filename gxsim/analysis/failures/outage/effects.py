"""Every effect that gxsim can find, declared once, and the values that it carries.

Commands, pages and targets read these declarations and keep no lists of effects.

An effect is a kind of harm, such as an outage or an overload. To add one, such as the throttling of workloads:

1. Write a small cluster that shows it when node ``a`` fails, and add that to ``EFFECT_CASES`` in
   ``tests/support/cases/effects.py``. If a command cannot show it, give the reason under ``exempt``.
2. Declare it here. If its wording needs further values, define a named tuple and give it as ``payload``. Recovery
   targets judge both ``Meaning.DOWNTIME`` and ``Meaning.DEGRADATION``, but a Scenario's ``unavailable`` counts only
   the former::

       THROTTLED = "throttled", EffectKind(
           "is throttled", Verdict.DEGRADED, Meaning.DEGRADATION, detector="throttling:detect_throttling"
       )

3. Write the detector in this package. It takes an ``ObservedRun`` and yields one ``Impact`` for each object, leaving
   out what ``run.baseline`` has too. Set ``downtime_s`` if the effect counts against targets. ``run.health.services``
   has the endpoint counts over time, and ``run.timeline`` the pods and nodes. Do not yield hosts, which inherit the
   downtime of their backends.
4. Optionally, give it its own words in ``WORDINGS`` of ``report/failures/effects.py``. Otherwise reports use its
   phrase, and its reason as the cause.
5. Run ``pytest tests/analysis/failures/outage/test_effect_contract.py -k throttled``, and then ``make docs``.

Until the effect has a ``may_occur``, no failure can be proven harmless without simulating it, which makes large
clusters slow or UNKNOWN. Write that function beside the detector. It takes a ``FailureScreen`` and the failed nodes,
and returns False only if the effect is impossible.
"""

import math
from dataclasses import KW_ONLY, dataclass
from enum import Enum, IntEnum, StrEnum, auto
from types import UnionType
from typing import NamedTuple, Protocol, Self

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.verdict import Verdict
from gxsim.kube.datastores.availability import Timeout
from gxsim.kube.datastores.deciding_values import format_declaration
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import TypedCell
from gxsim.model.catalogue.store_rules import Setting
from gxsim.simulation.dependencies.error_series import ErrorSeries, total_s
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.overloads import Overload
from gxsim.simulation.storage.surviving_copies import Recovery


class Meaning(Enum):
    """The meaning of an effect for recovery targets."""

    DOWNTIME = auto()  # its duration counts against a target, and towards a Scenario's ``unavailable``
    POSSIBLE_DOWNTIME = auto()  # it rests on a guess, so it can leave a target undecided, but not violated
    DEGRADATION = auto()  # requests are slow or some fail; this counts against a target unless its verdict is OK
    LOST_REDUNDANCY = auto()  # the application carries on, so any target is met
    LOST_DATA = auto()  # this violates any target
    LOST_FILES = auto()  # this is lost data if the software is a datastore
    NONE = auto()  # no target decides it


class Payload(Protocol):
    """The values that an impact carries. Each payload is a named tuple."""

    def _asdict(self) -> dict[str, object]: ...


@dataclass(frozen=True, slots=True)
class EffectKind:
    """The declaration of an effect.

    Detectors build impacts, and so import this module. They are therefore named as ``module:function``, relative to
    this package, and ``detectors.py`` loads them.

    Attributes
    ----------
    phrase
        What happens to the object, as in "shop/web goes down".
    verdict
        The usual verdict. An impact's ``severity`` can replace it.
    counts_as
        What it means for recovery targets.
    payload
        The types that an impact's ``payload`` can have.
    detector
        The function that yields its impacts from an ``ObservedRun``. Every command that simulates a failure, a drain or
        a Scenario calls it. An effect without a detector is derived from others, or is particular to one command.
    needs_failure
        The detector takes only a ``SimulatedFailure``. Drains and Scenarios explain the effect in their own terms.
    may_occur
        A function of a ``FailureScreen`` and the failed nodes. If it returns False, a simulation would add nothing to
        what the screen shows of this effect. Without one, no failure is proven without a simulation.
    """

    phrase: str
    verdict: Verdict
    counts_as: Meaning = Meaning.NONE
    _: KW_ONLY
    payload: type | UnionType | None = None
    detector: str = ""
    needs_failure: bool = False
    may_occur: str = ""


# ---- payloads: availability and data ------------------------------------------------------------------------------


class DrainOutage(NamedTuple):
    """An outage in a drain, which the drains of ``blocked_nodes`` prolong. The counts are for a consensus group."""

    blocked_nodes: tuple[str, ...]
    lowest_up: int | None = None
    members: int | None = None


class UnselectedPods(NamedTuple):
    """The pods of a workload without a Service that were Ready before a drain. See also ``DrainOutage``."""

    ready_pods: tuple[str, ...]
    blocked_nodes: tuple[str, ...] = ()


class OomKill(NamedTuple):
    """An outage that starts with an OOM kill."""

    is_oom_killed: bool = True


class MeasuredStall(NamedTuple):
    """A stall that the simulated ledger shows, and the most ``writes`` that wait."""

    writes: int
    is_measured: bool = True


OutagePayload = DrainOutage | UnselectedPods | OomKill | MeasuredStall


class FailoverDoubt(IntEnum):
    """Why it is undecided whether a store fails over. The first that applies is reported."""

    CHOSEN_ELSEWHERE = auto()  # for example by the application, when it creates a queue
    COPIES_NOT_SET = auto()  # whoever created the cluster chose them, and there is no default
    NO_PROMOTER = auto()
    UNREADABLE = auto()
    COPIES_TOGETHER = auto()  # it loses more members than a shard can spare
    SEALED = auto()


class OpenQuestion(NamedTuple):
    """The main ``doubt`` and its ``setting``, and the ``values`` whose declaration would settle the failover."""

    doubt: FailoverDoubt
    setting: Setting
    values: tuple[tuple[Setting, float], ...]
    is_for_pods: bool = False  # there is no workload to annotate
    resource: ObjectRef | None = None  # the custom resource to annotate, if gxsim has generated the workload

    @property
    def declaration(self) -> str:
        """The ``values`` as the annotation takes them."""
        return ", ".join(format_declaration(setting, number) for setting, number in self.values)


class Pauses(NamedTuple):
    """When each pause of the ``store`` begins. Each lasts the impact's ``downtime_s``. A prediction has no times.

    With an open ``question``, the store may be down for as long as it lacks a member.
    """

    starts_s: tuple[float, ...]
    store: ObjectRef
    product: str
    question: OpenQuestion | None = None
    is_time_assumed: bool = False
    timeout: Timeout | None = None  # the one that each pause waits for


class Overloaded(NamedTuple):
    """An ``overload``, and whether the workload ``was_overloaded`` without the failure too."""

    overload: Overload
    was_overloaded: bool = False


class UnprobedPods(NamedTuple):
    """The largest ``share`` of a Service's endpoints that may be starting at once."""

    share: float


class StoreLoss(NamedTuple):
    """The data that a store loses with a disk, and its recovery."""

    recovery: Recovery


# ---- payloads: pods and Jobs --------------------------------------------------------------------------------------


class MissingPods(NamedTuple):
    """The number of ``pods`` that a workload lacks. After a failure, the rest is as in the table ``missing_pods``."""

    pods: int
    kind: str = ""
    cause: str = ""
    for_good: bool = False
    leaves: str = ""
    is_outage: bool = False


class MemoryKills(NamedTuple):
    """The OOM kills and memory evictions of a workload's pods on one ``node``."""

    node: str
    killed: int
    evicted: int


class Count(NamedTuple):
    """The number of ``times`` that the effect occurs."""

    times: int


class FailedPod(NamedTuple):
    """The kind of the unsimulated controller of a pod that fails; empty for a bare pod."""

    controller_kind: str


class LostVoter(NamedTuple):
    """The ``pod`` that restarts without its Raft log."""

    pod: str


class StaleProbe(NamedTuple):
    """The time that is left until the data from ``target`` is too old for a probe."""

    target: str
    left_s: float


class FailedJob(NamedTuple):
    """A ``job`` that fails, and whether it ``still_runs`` when the failure begins. None is unknown."""

    job: str
    still_runs: bool | None


class InterruptedJob(NamedTuple):
    """A Job or CronJob that a drain interrupts, and the fewest of its Jobs that fail in any run."""

    kind: str
    fewest_failed: int
    assumed_run_s: float | None


class MissedSchedule(NamedTuple):
    """The Jobs of a CronJob that are ``due`` and ``skipped``, and the longest delay of the others."""

    due: int
    skipped: int
    most_late_s: float | None


# ---- payloads: requests and connections ---------------------------------------------------------------------------


class FailedRequests(NamedTuple):
    """The share of requests that fail, and the share before the faults. It ``is_measured`` if the failures end."""

    failed_percent: float
    usual_percent: float = 0.0
    sent: int = 0
    is_measured: bool = False


class ErrorCause(Enum):
    """The reason why some new connections fail while their target is up."""

    DEAD_ENDPOINTS = auto()  # until the failure is detected
    KEPT_ENDPOINTS = auto()  # publishNotReadyAddresses keeps them after the detection
    KEPT_LEADER = auto()  # it keeps a dead leader next to the new one
    FIXED_ENDPOINTS = auto()  # the Service has no selector
    UNDETECTED_ENDPOINTS = auto()  # nothing detects the failure
    NO_CONTROL_PLANE = auto()  # it would have to remove them
    CLUSTER_DNS = auto()  # only cluster DNS has dead endpoints
    DNS_CACHE = auto()  # users still resolve the public name to a failed node
    HEALTH_CHECKS = auto()  # a load balancer has not noticed the failed node yet
    PARTITION = auto()


class FailedConnections(NamedTuple):
    """The *series* of the share of new connections that fail, in a run that ends at *horizon_s*.

    *sources* are the Services with dead endpoints. The errors last *margin_s* longer if detection is at its slowest.
    The *pauses* are the starts and ends of failovers, in which all connections fail. With *may_serve_peers*, the pods
    of a source may need its unready endpoints to find each other.
    """

    series: ErrorSeries
    cause: ErrorCause
    sources: tuple[ObjectRef, ...]
    margin_s: float
    horizon_s: float
    pauses: tuple[tuple[float, float], ...] = ()
    may_serve_peers: bool = False

    @property
    def outside_pauses(self) -> ErrorSeries:
        """The series without the failovers, which are impacts of their own."""
        segments = []
        for segment in self.series.segments:
            if not any(from_s <= segment.from_s and segment.to_s <= to_s for from_s, to_s in self.pauses):
                segments.append(segment)
        return ErrorSeries(tuple(segments)) or self.series

    def duration_s(self, share: float) -> float:
        """Return for how long at least *share* of the connections fail; inf if they still do when the run ends."""
        windows = self.series.windows(share)
        return math.inf if len(windows) and windows[-1, 1] >= self.horizon_s else total_s(windows)

    def count_s(self, share: float) -> float:
        """Return the time that counts against a recovery target, which assumes the slowest detection."""
        duration_s = self.duration_s(share)
        return round(duration_s + self.margin_s, 6) if duration_s else 0.0


class Slowdown(NamedTuple):
    """The p99 latency before the faults, and at its worst."""

    usual_s: float
    worst_s: float


class TrafficProblem(NamedTuple):
    """The kind of problem at a step of a request path, and its fix."""

    kind: str
    fix: str


class DeniedLink(NamedTuple):
    """A connection that a NetworkPolicy denies, as in the table ``refused_connections``."""

    caller: str
    target: str
    port: str
    policy: str
    source: str
    from_s: float


class ConnectionShortage(NamedTuple):
    """The connections that a database accepts, and the most that its clients' pools need."""

    accepted: int
    most: int


class RemainingEndpoints(NamedTuple):
    """The endpoints that a Service keeps, and the time for which it is degraded."""

    fewest_answering: int
    answering_at_start: int
    degraded_s: float


# ---- payloads: operations and runs --------------------------------------------------------------------------------


class Elapsed(NamedTuple):
    """The duration of an operation, a delay or a run; None if that is unknown."""

    took_s: float | None


class RejectedFault(NamedTuple):
    """A fault that the API server rejects. If it ``has_begun``, only its end is rejected."""

    has_begun: bool


class Votes(NamedTuple):
    """The fewest ``voters`` that are ``up``, and the longest gap between writes."""

    up: int
    voters: int
    gap_s: float


class CriticalDomain(NamedTuple):
    """A ``failure`` after which too few of the ``members`` of a consensus group are ``left``."""

    failure: Failure
    left: int
    members: int


class ReadConflicts(NamedTuple):
    """The ``share`` of a channel's writes that read conflicts invalidate at a ``rate`` per second."""

    share: float
    rate: float


class WriteLoad(NamedTuple):
    """A write ``rate`` per second that is too high for a ``stage``. Only a load test gives ``failed_per_s``."""

    rate: float
    stage: str
    failed_per_s: float | None = None


class UnsimulatedRequests(NamedTuple):
    """``has_paths`` is True if the Model defines request paths that a run could simulate."""

    has_paths: bool


class Skew(NamedTuple):
    """The worst ``skew`` after a rollout, with its ``seed`` if that is not the first run's."""

    skew: float
    max_skew: int
    topology_key: str
    seed: int | None


class HpaScaling(NamedTuple):
    """The replica counts that an HPA sets, and the count that it ``needed`` beyond maxReplicas, if any."""

    fewest: int
    most: int
    needed: int | None


class OtherRuns(NamedTuple):
    """A ``measure`` of the table ``ranges`` that is zero in the first run, and highest with ``high_seed``."""

    measure: str
    runs: int
    runs_above_zero: int
    high_seed: int


class PodObstacle(NamedTuple):
    """The row of the table ``obstacles`` behind an impact of a drain, and ``until`` when the pod does not run."""

    node: str
    pod: str
    cause: str
    why: Reason | str
    remedy: TypedCell | str
    blocks: bool
    until: str


# ---- effects ------------------------------------------------------------------------------------------------------

_HIDDEN_OUTAGES = "failure_screen:FailureScreen.may_hide_outages"
_LOST_DATA = "failure_screen:FailureScreen.may_lose_data"
_LOST_WORK = "failure_screen:FailureScreen.may_lose_work"


class Effect(StrEnum):
    """An effect on an object. Impacts that are otherwise equal are listed in this order.

    Attributes
    ----------
    kind
        Its usual ``verdict``, what it ``counts_as`` for recovery targets, and a ``phrase`` that describes it.

    Examples
    --------
    >>> effect = gxsim.Effect("out_of_memory")
    >>> effect.kind.phrase, str(effect.kind.verdict)
    ('runs out of memory', 'degraded')
    """

    kind: EffectKind

    def __new__(cls, value: str, kind: EffectKind) -> Self:
        effect = str.__new__(cls, value)
        effect._value_, effect.kind = value, kind
        return effect

    # fmt: off
    # Availability
    DOWN = "down", EffectKind(
        "goes down", Verdict.OUTAGE, Meaning.DOWNTIME,
        payload=OutagePayload,
        detector="detectors:detect_outages",
        needs_failure=True,
        may_occur=_HIDDEN_OUTAGES,
    )
    DOWN_AS_PLACED = "down_as_placed", EffectKind(
        "goes down if its pods run where gxsim places them", Verdict.OUTAGE, Meaning.POSSIBLE_DOWNTIME
    )
    MAY_GO_DOWN = "may_go_down", EffectKind(
        "goes down with other timings or scheduling orders", Verdict.AT_RISK, Meaning.DOWNTIME, payload=OutagePayload
    )
    AT_RISK = "at_risk", EffectKind(
        "may lose a dependency", Verdict.UNKNOWN, Meaning.POSSIBLE_DOWNTIME,
        payload=OutagePayload,
        detector="detectors:detect_outages",
        needs_failure=True,
        may_occur=_HIDDEN_OUTAGES,
    )
    UNKNOWN_PLACEMENT = "unknown_placement", EffectKind(
        "has pods whose nodes are unknown", Verdict.UNKNOWN, Meaning.POSSIBLE_DOWNTIME
    )
    STARTS_UNPROBED = "starts_unprobed", EffectKind(
        "may get requests too early", Verdict.OK, Meaning.POSSIBLE_DOWNTIME, payload=UnprobedPods
    )
    NO_PODS = "no_pods", EffectKind("selects no pod", Verdict.WARNING)
    READ_ONLY = "read_only", EffectKind("rejects all writes", Verdict.OUTAGE, Meaning.DOWNTIME)
    STALLS = "stalls", EffectKind("stalls", Verdict.OUTAGE, Meaning.DOWNTIME, payload=MeasuredStall)
    FAILS_OVER = "fails_over", EffectKind(
        "fails over", Verdict.OK, Meaning.DOWNTIME,
        payload=Pauses,
        detector="failovers:detect_failovers",
        may_occur=_HIDDEN_OUTAGES,
    )
    CONNECTIONS_FAIL = "connections_fail", EffectKind(  # from ``connection_errors.py``, which also sets its severity
        "fails new connections", Verdict.OK, Meaning.DOWNTIME, payload=FailedConnections
    )
    HANGS = "hangs", EffectKind(
        "hangs on its volume", Verdict.DEGRADED,
        detector="quorum_loss:detect_quorum_damage",
        may_occur=_HIDDEN_OUTAGES,
    )
    OVERLOADED = "overloaded", EffectKind(
        "is overloaded", Verdict.DEGRADED, Meaning.DEGRADATION,
        payload=Overloaded,
        detector="detectors:detect_overloads",
        may_occur="failure_screen:FailureScreen.may_overload",
    )

    # The scenario
    FAULT_NOT_RUN = "fault_not_run", EffectKind("never starts", Verdict.UNKNOWN, payload=Elapsed)
    FAULT_REJECTED = "fault_rejected", EffectKind("is rejected", Verdict.UNKNOWN, payload=RejectedFault)
    LATENCY_UNKNOWN = "latency_unknown", EffectKind("is not simulated", Verdict.UNKNOWN, payload=UnsimulatedRequests)

    # Data
    DATA_LOST = "data_lost", EffectKind(
        "loses its data", Verdict.DATA_LOSS, Meaning.LOST_DATA,
        payload=StoreLoss,
        detector="data_recovery:detect_lost_data",
        may_occur=_LOST_DATA,
    )
    COPY_LOST = "copy_lost", EffectKind(
        "loses a copy of its data", Verdict.WARNING, Meaning.LOST_REDUNDANCY,
        payload=StoreLoss,
        detector="data_recovery:detect_lost_data",
        may_occur=_LOST_DATA,
    )
    STARTS_EMPTY = "starts_empty", EffectKind(
        "restarts without its data", Verdict.WARNING, Meaning.LOST_FILES,
        detector="lost_files:detect_lost_files",
        may_occur=_LOST_DATA,
    )
    LEAVES_FILES = "leaves_files", EffectKind(
        "leaves its data in a hostPath", Verdict.WARNING, Meaning.LOST_FILES,
        detector="lost_files:detect_lost_files",
        may_occur=_LOST_WORK,
    )
    DATA_SPLIT = "data_split", EffectKind("has replicas that lack the data", Verdict.DEGRADED)

    # Requests
    SOME_REQUESTS_FAIL = "some_requests_fail", EffectKind(
        "fails some requests", Verdict.DEGRADED, payload=FailedRequests
    )
    DELAYED = "delayed", EffectKind("delays requests", Verdict.WARNING, payload=OutagePayload)
    REQUESTS_FAIL = "requests_fail", EffectKind("fails requests", Verdict.DEGRADED, payload=FailedRequests)
    REQUESTS_SUCCEED = "requests_succeed", EffectKind("answers as before", Verdict.OK, payload=FailedRequests)
    SLOW_REQUESTS = "slow_requests", EffectKind("answers more slowly", Verdict.WARNING, payload=Slowdown)

    # Quorums and ledgers
    SLOW_WRITES = "slow_writes", EffectKind("delays writes", Verdict.WARNING, payload=Elapsed)
    LOSES_VOTER = "loses_voter", EffectKind(
        "loses a voter permanently", Verdict.AT_RISK, Meaning.LOST_REDUNDANCY,
        payload=LostVoter,
        detector="quorum_loss:detect_quorum_damage",
        may_occur=_LOST_DATA,
    )
    LOSES_MEMBER = "loses_member", EffectKind(
        "is down, and its group carries on", Verdict.WARNING, Meaning.LOST_REDUNDANCY, payload=OutagePayload
    )
    BREAKS_QUORUM = "breaks_quorum", EffectKind("breaks a quorum", Verdict.WARNING)
    LACKS_MEMBERS = "lacks_members", EffectKind("has members that are down", Verdict.DEGRADED, Meaning.LOST_REDUNDANCY)
    QUORUM_AT_RISK = "quorum_at_risk", EffectKind(
        "would lose its quorum in one failure", Verdict.AT_RISK, payload=CriticalDomain
    )
    QUORUM_KEPT = "quorum_kept", EffectKind("keeps its quorum", Verdict.OK, payload=Votes)
    WRITES_REPEATED = "writes_repeated", EffectKind("applies writes twice", Verdict.DEGRADED, payload=Count)
    SATURATED = "saturated", EffectKind("does not sustain a write rate", Verdict.DEGRADED, payload=WriteLoad)
    WRITES_CONFLICT = "writes_conflict", EffectKind("has read conflicts", Verdict.DEGRADED, payload=ReadConflicts)
    WRITES_TIME_OUT = "writes_time_out", EffectKind("commits writes too late", Verdict.DEGRADED, payload=Count)
    NO_COMMITS = "no_commits", EffectKind("commits no writes in this run", Verdict.UNKNOWN)
    PROJECTION_LAGS = "projection_lags", EffectKind(
        "has a projection that falls behind", Verdict.DEGRADED, payload=Elapsed
    )

    # Operations
    BLOCKS_DRAIN = "blocks_drain", EffectKind("blocks a drain", Verdict.BLOCKED)
    DRAIN_BLOCKED = "drain_blocked", EffectKind("cannot be drained", Verdict.BLOCKED)
    DRAINED = "drained", EffectKind("is drained", Verdict.OK, payload=Elapsed)
    EVICTION_DELAYED = "eviction_delayed", EffectKind("waits for its PDB", Verdict.OK)
    RETURNS_TO_NODE = "returns_to_node", EffectKind("returns to the drained node", Verdict.WARNING)
    DELETED_BY_FORCE = "deleted_by_force", EffectKind("is deleted by force", Verdict.AT_RISK)
    PVC_REJECTED = "pvc_rejected", EffectKind("is rejected by the API server", Verdict.BLOCKED)
    ROLLOUT_STUCK = "rollout_stuck", EffectKind("has a stuck rollout", Verdict.DEGRADED)
    ROLLOUT_STALLS = "rollout_stalls", EffectKind("has a rollout that stalls", Verdict.WARNING, payload=Elapsed)
    ROLLOUT_UNFINISHED = "rollout_unfinished", EffectKind("is still rolling out", Verdict.WARNING)
    ROLLED_OUT = "rolled_out", EffectKind("is rolled out", Verdict.OK, payload=Elapsed)
    SKEWED = "skewed", EffectKind("is unevenly spread", Verdict.WARNING, payload=Skew)
    HPA_LIMITED = "hpa_limited", EffectKind("cannot scale far enough", Verdict.WARNING, payload=HpaScaling)
    SCALED = "scaled", EffectKind("is scaled by its HPA", Verdict.OK, payload=HpaScaling)

    # Pods
    PODS_MISSING = "pods_missing", EffectKind(
        "lacks pods", Verdict.DEGRADED, Meaning.LOST_REDUNDANCY,
        payload=MissingPods,
        detector="missing_pods:detect_missing_pods",
        needs_failure=True,
        may_occur="failure_screen:FailureScreen.may_leave_pods_pending",
    )
    PENDING = "pending", EffectKind("has Pending pods", Verdict.DEGRADED)
    WAITS_FOR_NODE = "waits_for_node", EffectKind("waits for a new node", Verdict.OK)
    WAITS_FOR_REBOOT = "waits_for_reboot", EffectKind("waits for its node to reboot", Verdict.OK)
    OUT_OF_MEMORY = "out_of_memory", EffectKind(
        "runs out of memory", Verdict.DEGRADED,
        payload=MemoryKills,
        detector="out_of_memory:detect_out_of_memory",
        may_occur="failure_screen:FailureScreen.may_exhaust_memory",
    )
    RESTARTS = "restarts", EffectKind("restarts repeatedly", Verdict.WARNING, payload=Count)
    POD_DELETED = "pod_deleted", EffectKind(
        "is not recreated", Verdict.WARNING,
        payload=FailedPod,
        detector="failed_jobs:detect_failed_jobs",
        may_occur=_LOST_WORK,
    )
    EVICTED = "evicted", EffectKind("is evicted by a node autoscaler", Verdict.OK, payload=Count)
    PROBE_WILL_FAIL = "probe_will_fail", EffectKind("will fail its probe", Verdict.AT_RISK, payload=StaleProbe)
    LOSES_DEPENDENCY = "loses_dependency", EffectKind(
        "loses an optional dependency", Verdict.DEGRADED,
        detector="detectors:detect_lost_dependencies",
        may_occur=_HIDDEN_OUTAGES,
    )
    REJECTS_PODS = "rejects_pods", EffectKind("may reject new pods", Verdict.WARNING)

    # Connections
    TRAFFIC_PROBLEM = "traffic_problem", EffectKind("disturbs requests", Verdict.WARNING, payload=TrafficProblem)
    DENIED = "denied", EffectKind(
        "is denied a connection", Verdict.WARNING,
        payload=DeniedLink,
        detector="detectors:detect_denied_connections",
        may_occur="failure_screen:FailureScreen.may_deny_connections",
    )
    CONNECTION_LIMIT = "connection_limit", EffectKind(
        "runs out of connections", Verdict.DEGRADED, payload=ConnectionShortage
    )
    NOT_SCRAPED = "not_scraped", EffectKind("is not scraped", Verdict.WARNING)

    # Jobs
    JOB_FAILS = "job_fails", EffectKind(
        "fails", Verdict.WARNING,
        payload=FailedJob | InterruptedJob,
        detector="failed_jobs:detect_failed_jobs",
        may_occur=_LOST_WORK,
    )
    JOB_UNFINISHED = "job_unfinished", EffectKind("does not finish", Verdict.WARNING)
    JOBS_SKIPPED = "jobs_skipped", EffectKind("skips Jobs", Verdict.WARNING, payload=MissedSchedule)
    JOB_LATE = "job_late", EffectKind("starts Jobs late", Verdict.WARNING, payload=MissedSchedule)
    JOB_COMPLETES = "job_completes", EffectKind("completes", Verdict.OK, payload=Elapsed)

    # Others
    FEWER_ENDPOINTS = "fewer_endpoints", EffectKind(
        "loses some endpoints", Verdict.OK, Meaning.LOST_REDUNDANCY, payload=RemainingEndpoints
    )
    DEPENDS_ON_ORDER = "depends_on_order", EffectKind(
        "has an outcome that depends on scheduling order", Verdict.WARNING
    )
    IN_OTHER_RUNS = "in_other_runs", EffectKind("is affected in other runs", Verdict.WARNING, payload=OtherRuns)
    EXPECTATION_FAILS = "expectation_fails", EffectKind("does not hold", Verdict.WARNING)
    # fmt: on
