"""The result of ``lose``, and the metrics that ``--runs`` compares across seeds."""

from collections import ChainMap
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

from gxsim.analysis.base.fix_table import FixRow
from gxsim.analysis.base.gate import fails_gate
from gxsim.analysis.base.result import CommandResult, ResultPart, tables_by_name
from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.effects import StoreLoss
from gxsim.analysis.failures.outage.failed_jobs import FailedJobRow, FailedPodRow, JobOutcomes
from gxsim.analysis.failures.outage.impact import Impact, impacts_table, worst_verdict
from gxsim.analysis.failures.outage.lost_data import LocalVolumeRow
from gxsim.analysis.failures.outage.lost_files import EmptyDirRow, HostPathRow
from gxsim.analysis.failures.outage.missing_pods import MissingPodsRow
from gxsim.analysis.failures.outage.out_of_memory import OutOfMemoryRow
from gxsim.analysis.failures.outage.quorum_loss import LostQuorumRow, LostVoterRow, find_group_clients
from gxsim.analysis.failures.outage.races import POD_OUTCOMES, RACES, PendingAtEndRow, RaceRow, race_objects
from gxsim.analysis.failures.outage.webhook_rejections import WebhookRejectionRow
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.root_causes import RootCause
from gxsim.analysis.fit.placement.restart_tables import NotRestartableRow
from gxsim.analysis.fixes.advice.lazy_fixes import LazyFixes
from gxsim.analysis.fixes.advice.needs import with_needs
from gxsim.analysis.fixes.advice.pending_fixes import propose_for_failures, root_causes_with_fixes
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.failures.lose.local_data import LocalData
from gxsim.kube.node_pools.controller import handles_notices
from gxsim.kube.state import ClusterState
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import DOMAIN, LABELS, POOL, ObjectTarget
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.node import ZONE_LABELS, zone_of
from gxsim.model.k8s.node_pool import find_pool
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.simulation.dependencies.error_series import ErrorSeries
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, NODE, SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.cron_jobs import CronJobRow
from gxsim.simulation.results.denied_connections import DeniedConnectionRow
from gxsim.simulation.results.health import FailingRow
from gxsim.simulation.results.jobs import JobOutcomeRow
from gxsim.simulation.results.lags import LagRow
from gxsim.simulation.results.node_pools import NewNodeRow, PoolRefusalRow, uncertain_workloads
from gxsim.simulation.results.pods import PodFateRow
from gxsim.simulation.results.ranges import (
    ALL,
    DATA_LEFT,
    DEGRADED,
    DOWN,
    FAILS_PERMANENTLY,
    HANGS,
    JOB,
    LAST_BACK,
    LOST_VOTER,
    NO_MAJORITY,
    NO_POD,
    NOT_BACK,
    OUT_OF_MEMORY,
    POD,
    REFUSED,
    REFUSED_FOR,
    WORKLOAD,
    MetricKey,
    RangeRow,
    RunMetrics,
    extract_metrics,
    flag_metric,
)
from gxsim.simulation.results.recovery_order import RecoveryOrderRow
from gxsim.simulation.results.scalings import ScalingRow
from gxsim.simulation.results.services import SERVICES, ServiceEndpointsRow, connection_error_table
from gxsim.simulation.results.workloads import NodeLossRow
from gxsim.simulation.storage.data_losses import DataLoss, data_recovery_table
from gxsim.simulation.storage.replica_disks import UnrestoredVolume
from gxsim.util.units import human_duration, listed

WHY = "Cause of the downtime; empty if there is none"
AREA_KINDS = ("Zone", "Region", DOMAIN, POOL)


class ServiceAfterLossRow(ServiceEndpointsRow, frozen=True):
    """Downtime, degradation and undetected endpoint failures of each Service."""

    why: Annotated[Reason | str, WHY]


SERVICES_AFTER_LOSS = TableSchema.of(ServiceAfterLossRow, SERVICES.name, given_by=("gxsim lose",))


class UnselectedWorkloadRow(Row, frozen=True):
    """Ready pods and downtime of the workloads that no Service selects."""

    workload: Annotated[str, "Namespace and name of the workload"]
    kind: Annotated[str, "Kind of the workload"]
    ready_before: Annotated[int, "Ready pods just before the failure"]
    fewest_ready: Annotated[int, "Minimum number of ready pods after the failure"]
    none_s: Annotated[float, "Downtime: how long no pod is ready"]
    none_from_s: Annotated[float | None, "Start of the downtime; empty if there is none"]
    none_to_s: Annotated[float | None, "End of the downtime; empty if it is permanent"]
    why: Annotated[Reason | str, WHY]


WORKLOADS_WITHOUT_SERVICE = TableSchema.of(UnselectedWorkloadRow, "workloads_without_service", given_by=("gxsim lose",))


class PoolResponse(ResultPart, frozen=True, kw_only=True):
    """The nodes that are added after a failure, and what waits for them.

    Attributes
    ----------
    new_nodes, pool_refusals
        The nodes that node pools add, and why they add none for Pending pods. None without node pools.
    waiting
        Services and workloads that only wait for a per-pod node, as on Fargate.
    uncertain
        Services and workloads that are down at the end, but may get a node from a pool that is not fully known.
    """

    new_nodes: Table[NewNodeRow] | None
    pool_refusals: Table[PoolRefusalRow] | None
    waiting: frozenset[str]
    uncertain: frozenset[str]


class UnknownPlacement(ResultPart, frozen=True):
    """The *names* of the Services and workloads whose pods the snapshot lacks.

    *outages* has the downtime of those that go down if their pods run where gxsim places them.
    """

    names: tuple[str, ...] = ()
    outages: tuple[ServiceEndpointsRow, ...] = ()

    @property
    def down(self) -> tuple[str, ...]:
        """The names in ``outages``."""
        return tuple(row.service for row in self.outages)


class RepeatedRuns(ResultPart, frozen=True):
    """The number of *runs* and of those with an outage, and the *ranges* of their metrics. One run has no ranges."""

    runs: int = 1
    outage_runs: int = 0
    ranges: Table[RangeRow] | None = None


@dataclass(frozen=True, slots=True, kw_only=True)
class LossAnswer(CommandResult):
    """The result of ``lose``. All times are in seconds since the start of the simulation.

    With several runs, the fields describe the first one, and ``repeats`` covers all of them.

    Attributes
    ----------
    case
        The input, with any changes applied.
    state
        The cluster at time 0.
    targets
        The nodes, zones or workloads that fail.
    namespace
        The namespace that the result is limited to; empty for all namespaces.
    lost_s
        The time at which the failure begins.
    duration_s
        How long the failure lasts; None means until repair.
    impacts
        Everything that happens, worst first, as in the table ``impacts``. ``verdict`` follows from it.
    outages
        The outages that the failure causes, longest first.
    services
        Endpoints and downtime of each Service, with the cause.
    workloads
        Ready pods and downtime of each workload that no Service selects.
    failing_objects
        Everything that goes down or may go down, with its root cause.
    afterwards
        Why each Service or workload stays down after the repair.
    outlasting
        Why each Service stays down although it has a ready endpoint again.
    returns
        The order of recovery after a temporary failure of most nodes.
    lags
        Lag observed by probes that have a maximum age.
    degraded
        The optional dependency that each degraded Service lacks.
    lost_majorities
        Datastores that lose quorum.
    lost_voters
        Members that restart without their Raft log.
    hanging
        Workloads with a volume on a storage system that lost quorum.
    job_outcomes
        What becomes of Jobs, CronJobs and other run-to-completion pods.
    scalings
        HPA decisions since the failure.
    out_of_memory
        Pods that are OOMKilled or evicted under memory pressure.
    refused_by_webhooks
        Workloads whose new pods an unavailable webhook rejects.
    missing_pods
        Pods that are not replaced.
    not_restartable
        Affected pods that could not have been recreated before the failure either.
    refused_connections
        Connections that NetworkPolicies newly deny; None if there are no policies.
    node_losses
        One row per failed node.
    pods
        What happened to each affected pod.
    local_data
        The data on the failed nodes.
    control_plane_down
        Whether the control plane has an outage, including one that also occurs in the baseline.
    errors
        The share of new connections that fail over time, by user population, host and Service.
    failing
        The (dead, total) endpoints of each Service until the failure is detected.
    anyway
        Services and workloads that also go down in the baseline.
    pending
        Workloads with pods that are Pending at the end.
    races
        Outcomes that depend on the order in which pods reach the scheduler.
    partly_evicted
        Whether evictions stopped after only some of the failed nodes were emptied.
    pools
        The nodes that are added, and what waits for them.
    beginning
        A summary of the input and of the cluster before the failure.
    health
        The status of every object over time, with the Timeline.
    stopped
        Workloads without a Service that the manifests scale to 0.
    starting
        Services and workloads whose start-up the failure interrupts.
    unknown_placement
        Services and workloads whose pods the snapshot lacks.
    at
        The requested time of day; empty for an immediate failure.
    repeats
        How the runs with different seeds vary.
    assessment
        How the impacts compare with the recovery targets and exceptions; None without any.
    judged
        The same as ``assessment``, but also without a suite. ``root_causes`` follows from it.
    advice
        The tables ``advice`` and ``recovery_actions``, computed on first access.
    fixes
        The table of advice. Its fixes are tried on first access.
    """

    case: Case
    state: ClusterState
    targets: tuple[ObjectTarget, ...]
    namespace: str
    lost_s: float
    duration_s: float | None
    impacts: tuple[Impact, ...] = ()
    outages: tuple[Outage, ...]
    services: Table[ServiceAfterLossRow]
    workloads: Table[UnselectedWorkloadRow]
    failing_objects: Table[FailingRow]
    afterwards: Mapping[str, str]
    outlasting: Mapping[str, str]
    returns: Table[RecoveryOrderRow]
    lags: Table[LagRow]
    degraded: Mapping[str, str]
    lost_majorities: Table[LostQuorumRow]
    lost_voters: Table[LostVoterRow]
    hanging: tuple[str, ...]
    job_outcomes: JobOutcomes
    scalings: Table[ScalingRow]
    out_of_memory: Table[OutOfMemoryRow]
    refused_by_webhooks: Table[WebhookRejectionRow]
    missing_pods: Table[MissingPodsRow]
    not_restartable: Table[NotRestartableRow]
    refused_connections: Table[DeniedConnectionRow] | None
    node_losses: Table[NodeLossRow]
    pods: Table[PodFateRow]
    local_data: LocalData
    control_plane_down: bool
    failing: Mapping[str, tuple[int, int]]
    errors: Mapping[ObjectRef, ErrorSeries] = field(repr=False)
    anyway: tuple[str, ...]
    pending: Table[PendingAtEndRow]
    races: Table[RaceRow] = field(default_factory=lambda: RACES.build(()))
    partly_evicted: bool
    pools: PoolResponse
    beginning: InputSummary
    health: Health
    stopped: tuple[str, ...]
    starting: frozenset[str]
    unknown_placement: UnknownPlacement
    at: str = ""
    selector: LabelSelector | None = field(default=None, repr=False)
    repeats: RepeatedRuns = field(default_factory=RepeatedRuns)
    assessment: Assessment | None = field(default=None, repr=False, compare=False)
    judged: Assessment | None = field(default=None, repr=False, compare=False)
    advice: Mapping[str, AnyTable] = field(default_factory=dict)
    lazy_fixes: LazyFixes = field(default_factory=LazyFixes, repr=False, compare=False)

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice, which is tried on first access."""
        return with_needs(self.lazy_fixes.table, self.beginning, self.assessment, self.impacts)

    @property
    def root_causes(self) -> tuple[RootCause, ...]:
        """The causes of ``impacts``, each with what it takes down, worst first."""
        return self.judged.root_causes if self.judged else ()

    @property
    def played_s(self) -> float:
        """The time at which the simulation ends."""
        return self.health.timeline.horizon_s

    @property
    def callers_of_groups(self) -> frozenset[str]:
        """Non-members that the Model declares dependent on a consensus group."""
        return find_group_clients(self.health)

    @property
    def contending(self) -> tuple[str, ...]:
        """Workloads that compete for capacity which suffices for only some of them."""
        return tuple(sorted(race_objects(self.races, *POD_OUTCOMES)))

    def propose_for_pending(self) -> Proposal | None:
        """Return the steps after which the failure leaves no pod Pending."""
        failure = self.unavailability
        return propose_for_failures(self.state, self.case, {failure: self.impacts} if failure.nodes else {})

    @property
    def unavailability(self) -> Unavailability:
        """The nodes that fail, as the search for fixes takes them."""
        return find_unavailability(self.state, self.targets, self.selector)

    @property
    def terminated_nodes(self) -> list[str]:
        """The nodes that were to return after ``duration_s``, but that their pools terminate first."""
        if self.duration_s is None:
            return []
        terminated = self.health.timeline.state.records.read(PoolActivity).terminated
        return [self.state.node_name(node) for node in self.unavailability.nodes if node in terminated]

    @property
    def final_state(self) -> FinalState:
        """The cluster at the end of the first run."""
        timeline = self.health.timeline
        since_failure_s = self.played_s - self.lost_s
        if self.duration_s is None or self.duration_s >= since_failure_s:
            when = f"{human_duration(since_failure_s)} into the failure"
        else:
            when = f"{human_duration(since_failure_s - self.duration_s)} after the repair"
        areas = [target for target in self.targets if target.kind.capitalize() in LABELS]
        zones = frozenset(zone_of(timeline.state.nodes[row]) for area in areas for row in area.nodes) - {""}
        return replace(FinalState.of_run(self.case, timeline, when, self.notes, self.state), failed_zones=zones)

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables by name. ``advice`` and ``recovery_actions`` are computed on first access."""
        tables = {**super(LossAnswer, self).tables, **tables_by_name(impacts_table(self.impacts))}
        tables |= tables_by_name(connection_error_table(self.errors), self.fixes)
        losses = (DataLoss(impact.payload_as(StoreLoss).recovery) for impact in self.local_data.disk_losses)
        tables |= tables_by_name(data_recovery_table(losses), root_causes_with_fixes(self.judged, self.unavailability))
        tables |= tables_by_name(*(self.assessment.tables() if self.assessment else ()))
        return ChainMap(self.advice, tables)  # type: ignore[arg-type]  # never written to

    @property
    def unready_before(self) -> tuple[str, ...]:
        """The Services that are already down when an immediate failure begins, except those still starting."""
        unready = self.beginning.unready_services if self.lost_s == BEGIN_S else ()
        return tuple(name for name in unready if name not in self.starting)

    @property
    def down_before(self) -> tuple[str, ...]:
        """The Services without a ready endpoint just before the failure, whenever it begins."""
        if self.lost_s == BEGIN_S:
            return self.unready_before
        endpoints = {row.service: row.answering_at_start for row in self.services.records()}
        names = dict.fromkeys((*self.beginning.unready_services, *endpoints))
        return tuple(name for name in names if not endpoints.get(name))

    @property
    def taken_down(self) -> tuple[str, ...]:
        """The Services and workloads that the manifests applied to the snapshot take down before the failure."""
        named = [name for name in (*self.beginning.taken_down, *self.stopped) if is_in_namespace(name, self.namespace)]
        unready = [row.workload for row in self.workloads.records() if not row.ready_before]
        return (*named, *(name for name in unready if name in self.case.ran_before))

    @property
    def lost(self) -> list[ServiceAfterLossRow]:
        """The rows of the Services that lose their last ready endpoint, longest downtime first."""
        excluded = {*self.anyway, *self.unready_before}
        rows = (row for row in self.services.records() if row.none_s > 0 and row.service not in excluded)
        return sorted(rows, key=lambda row: (*_rank_downtime(row), row.service))

    @property
    def lost_workloads(self) -> list[UnselectedWorkloadRow]:
        """The rows of the workloads without a Service that lose their last ready pod, longest downtime first."""
        rows = (row for row in self.workloads.records() if row.none_s > 0 and row.workload not in self.anyway)
        return sorted(rows, key=lambda row: (*_rank_downtime(row), row.workload))

    @property
    def is_outage(self) -> bool:
        """True if the failure causes an outage in any run, or if the input itself leaves the cluster broken."""
        is_broken = self.taken_down or self.runs_nothing or self.control_plane_down
        is_down = self.outages or any(impact.is_down for impact in self.impacts)
        return bool(is_down or self.unknown_placement.outages or self.repeats.outage_runs or is_broken)

    @property
    def harm(self) -> Verdict:
        """The worst of ``impacts``. Unlike ``is_outage``, it is only a warning if background software pauses."""
        if self.assessment:  # Lost redundancy meets every target.
            return self.assessment.verdict
        redundancy = Verdict.WARNING if self.local_data.unrestored_volumes else Verdict.OK
        return max(worst_verdict(self.impacts), redundancy)

    def fails_on(self, fail_on: str | None = None) -> bool:
        """Return True if ``gxsim lose`` exits with 1 under this ``--fail-on``. Raises ScenarioError if invalid."""
        is_outage = self.is_outage and (self.assessment is None or self.assessment.has_outage)
        # A gate that could test nothing fails, like one with an undecided target.
        misses_target = self.has_only_unread_workloads or (self.assessment is not None and self.assessment.fails)
        return fails_gate(self.verdict, fail_on, misses_target=misses_target, fails_by_default=is_outage)

    @property
    def certainly_missing(self) -> int:
        """The number of ``missing_pods``, except those that may get a node from a pool that is not fully known."""
        uncertain = uncertain_workloads(self.pools.pool_refusals)
        return sum(row.pods for row in self.missing_pods.records() if row.workload not in uncertain)

    @property
    def runs_nothing(self) -> bool:
        """True if no pod runs at all, because admission rejects all of them or the cluster has none."""
        is_all_rejected = len(self.beginning.refused) > 0 and not self.beginning.pods
        has_workloads = self.case.cluster.pods or self.case.cluster.workloads or self.beginning.has_uncounted_demand
        return is_all_rejected or not has_workloads

    @property
    def has_only_unread_workloads(self) -> bool:
        """True if the input has workloads, but none of them could be simulated."""
        return not (self.case.cluster.pods or self.case.cluster.workloads) and self.beginning.has_uncounted_demand

    def __repr__(self) -> str:
        names = listed([row.service for row in self.lost])
        return f"<Loss of {listed([target.name for target in self.targets])}; without a ready endpoint: {names}>"

    # Users' programs read the fields of the parts under the following names.

    @property
    def failed_jobs(self) -> Table[FailedJobRow]:
        return self.job_outcomes.failed_jobs

    @property
    def failed_pods(self) -> Table[FailedPodRow]:
        return self.job_outcomes.failed_pods

    @property
    def jobs(self) -> Table[JobOutcomeRow]:
        return self.job_outcomes.jobs

    @property
    def cron_jobs(self) -> Table[CronJobRow]:
        return self.job_outcomes.cron_jobs

    @property
    def hurt_jobs(self) -> frozenset[str]:
        return self.job_outcomes.affected

    @property
    def volumes(self) -> Table[LocalVolumeRow]:
        return self.local_data.volumes

    @property
    def host_paths(self) -> Table[HostPathRow]:
        return self.local_data.host_paths

    @property
    def empty_dirs(self) -> Table[EmptyDirRow]:
        return self.local_data.empty_dirs

    @property
    def emptied(self) -> int:
        return self.local_data.emptied

    @property
    def required_paths(self) -> Mapping[str, Sequence[str]]:
        return self.local_data.required_paths

    @property
    def disk_losses(self) -> tuple[Impact, ...]:
        return self.local_data.disk_losses

    @property
    def cluster_state_lost(self) -> bool:
        return self.local_data.cluster_state_lost

    @property
    def unrestored_volumes(self) -> tuple[UnrestoredVolume, ...]:
        return self.local_data.unrestored_volumes

    @property
    def has_unchecked_disks(self) -> bool:
        return self.local_data.has_unchecked_disks

    @property
    def unknown_copies(self) -> tuple[str, ...]:
        return self.local_data.unknown_copies

    @property
    def unknown_volumes(self) -> int:
        return self.local_data.unknown_volumes

    @property
    def new_nodes(self) -> Table[NewNodeRow] | None:
        return self.pools.new_nodes

    @property
    def pool_refusals(self) -> Table[PoolRefusalRow] | None:
        return self.pools.pool_refusals

    @property
    def on_new_nodes(self) -> frozenset[str]:
        return self.pools.waiting

    @property
    def on_unknown_pools(self) -> frozenset[str]:
        return self.pools.uncertain

    @property
    def on_unknown_nodes(self) -> tuple[str, ...]:
        return self.unknown_placement.names

    @property
    def outages_as_placed(self) -> tuple[ServiceEndpointsRow, ...]:
        return self.unknown_placement.outages

    @property
    def down_as_placed(self) -> tuple[str, ...]:
        return self.unknown_placement.down

    @property
    def runs(self) -> int:
        return self.repeats.runs

    @property
    def ranges(self) -> Table[RangeRow] | None:
        return self.repeats.ranges

    @property
    def outage_runs(self) -> int:
        return self.repeats.outage_runs


def find_unavailability(
    state: ClusterState, targets: Sequence[ObjectTarget], selector: LabelSelector | None
) -> Unavailability:
    """Describe the failure of *targets* for the search for fixes. *selector* chose them, if it is given."""
    nodes = tuple(sorted({node for target in targets for node in target.nodes}))
    keys = {requirement.key for requirement in selector.requirements} if selector else set()
    selects_zone = bool(keys) and keys.issubset(ZONE_LABELS)
    is_zonal = selects_zone or any(target.kind in AREA_KINDS and target.kind != POOL for target in targets)
    pool = next((target.name for target in targets if target.kind == POOL and len(target.nodes) > 1), "")
    reclaimed = [state.nodes[node] for target in targets if target.is_reclaimed for node in target.nodes]
    has_notice = any(handles_notices(state, find_pool(state.cluster.node_pools, node)) for node in reclaimed)
    return Unavailability(
        nodes, is_zonal, selector=selector, pool=pool, is_reclaim=bool(reclaimed), has_notice=has_notice
    )


def _rank_downtime(row: ServiceAfterLossRow | UnselectedWorkloadRow) -> tuple[bool, int]:
    """Sort permanent downtime first, and then the longest in whole minutes."""
    return row.none_to_s is not None, -round(row.none_s / 60)


def extract_failure_metrics(result: LossAnswer) -> RunMetrics:
    """Extract the metrics of one run for the table ``ranges``."""
    metrics = extract_metrics(result.tables) | dict.fromkeys(_damage_flags(result), 1.0)
    downtimes: list[tuple[MetricKey, LostQuorumRow | UnselectedWorkloadRow]] = [
        *((MetricKey(GROUP, row.group, NO_MAJORITY), row) for row in result.lost_majorities.records()),
        *((MetricKey(WORKLOAD, row.workload, NO_POD), row) for row in result.workloads.records()),
    ]
    for metric, row in downtimes:
        metrics[metric] = max(float(row.none_s), metrics.get(metric, 0.0))
        if row.none_s and row.none_to_s is None:
            metrics[flag_metric(metric.kind, metric.object, NOT_BACK)] = 1.0
    for rejected in result.refused_by_webhooks.records():
        if rejected.created_s is not None:
            metrics[MetricKey(WORKLOAD, rejected.workload, REFUSED_FOR)] = rejected.created_s - rejected.refused_from_s
    for recovery in result.returns.records():
        if recovery.after_s is not None and recovery.kind != NODE:
            last_recovery = MetricKey(recovery.kind, ALL, LAST_BACK)
            metrics[last_recovery] = max(recovery.after_s, metrics.get(last_recovery, recovery.after_s))
    return metrics


def _damage_flags(result: LossAnswer) -> Iterator[MetricKey]:
    """Yield a metric for each kind of damage that either occurs in a run or does not, such as an OOM kill."""
    jobs, data = result.job_outcomes, result.local_data
    yield from (flag_metric(GROUP, row.group, LOST_VOTER) for row in result.lost_voters.records())
    yield from (flag_metric(WORKLOAD, row.workload, OUT_OF_MEMORY) for row in result.out_of_memory.records())
    yield from (flag_metric(WORKLOAD, row.workload, REFUSED) for row in result.refused_by_webhooks.records())
    yield from (flag_metric(JOB, row.job, FAILS_PERMANENTLY) for row in jobs.failed_jobs.records())
    yield from (flag_metric(POD, row.pod, FAILS_PERMANENTLY) for row in jobs.failed_pods.records())
    yield from (flag_metric(WORKLOAD, name, HANGS) for name in result.hanging)
    yield from (flag_metric(SERVICE, name, DEGRADED) for name in result.degraded)
    for table in (data.empty_dirs, data.host_paths):
        yield from (flag_metric(WORKLOAD, row.workload, DATA_LEFT) for row in table.records())
    if result.control_plane_down:
        yield flag_metric(CONTROL_PLANE.kind, CONTROL_PLANE.key, DOWN)
