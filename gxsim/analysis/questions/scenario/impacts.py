"""The impacts of a Scenario's run, from which its verdict follows."""

import math
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.state.service_status import ServiceStatus, find_planned_paths
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.channel_stalls import extend_outage, find_channel_outage, with_channel_stalls
from gxsim.analysis.failures.outage.connection_errors import NO_TARGETS, ErrorTolerance, RunErrors
from gxsim.analysis.failures.outage.detectors import detect_run
from gxsim.analysis.failures.outage.effects import DeniedLink, Effect, FailedJob, FailedRequests, MeasuredStall, OomKill
from gxsim.analysis.failures.outage.find_impacts import WITHOUT_OUTAGE, find_impacts, judge_preexisting, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, impacts_table
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.out_of_memory import find_memory_kills
from gxsim.analysis.failures.outage.slow_etcd import find_slow_etcd
from gxsim.analysis.questions.scenario.downtimes import NamedDowntimeRow, downtimes_table
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.side_effects import find_side_effects
from gxsim.kube.state.selection import workloads_without_service
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import SOONEST_S, Table
from gxsim.simulation.dependencies.graph import CHANNEL, ENTRY, PATH, SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.results.health import services_without_pods
from gxsim.simulation.results.jobs import JOBS
from gxsim.simulation.results.services import SERVICES, connection_error_table
from gxsim.simulation.results.unrecovered import UNRECOVERED
from gxsim.simulation.results.workloads import find_uninterrupted_workloads
from gxsim.util.grouping import group_by
lazy from gxsim.analysis.questions.scenario.channel_impacts import find_write_impacts
lazy from gxsim.analysis.questions.scenario.traffic_problems import all_users
lazy from gxsim.fabric.backlog import STALLED
lazy from gxsim.traffic.results.retried import BRIDGED
lazy from gxsim.traffic.results.tables import TRAFFIC_OVER_TIME, TrafficIntervalRow

SYMPTOMS = (Cause.DEPENDENCY, Cause.ORDER, Cause.DAEMON_SET)  # of another pod or a node being down

MAX_FAILED_PERCENT = 5.0  # users have recovered once no more than this fail beyond the usual share
NOISE_SIGMAS = 4.0


def with_impacts(result: Result) -> Result:
    """Return *result* with the impacts that its tables and its timeline show."""
    classifier = ImpactClassifier(result.case, result.state)
    observed, errors = _observe(result, classifier, NO_TARGETS)
    impacts = find_impacts(observed, classifier, result.namespace)
    series = errors.collect_series(result.namespace)
    tables = {**result.tables, **tables_by_name(impacts_table(impacts), connection_error_table(series))}
    return replace(result, impacts=impacts, errors=series, tables=tables)


def measure_downtimes(result: Result) -> Table[NamedDowntimeRow]:
    """Build the table ``named_downtimes``. Unlike ``with_impacts``, this counts even the briefest errors."""
    classifier = ImpactClassifier(result.case, result.state)
    observed, _ = _observe(result, classifier, ErrorTolerance(limit_s=0.0))
    return downtimes_table(find_impacts(observed, classifier), classifier, result.timeline.horizon_s)


def _observe(result: Result, classifier: ImpactClassifier, tolerance: ErrorTolerance) -> tuple[list[Impact], RunErrors]:
    """Return what goes wrong in all namespaces, and the errors of new connections."""
    start = result.start or SimulationStart(result.case, state=result.state)
    run = ObservedRun(start, Health(result.timeline, result.case.model, result.services), 0.0)
    outages, detected = _OutageImpacts(result, run), list(_judge_without_baseline(result, detect_run(run)))
    detected += find_slow_etcd(run.health)
    observed = list(judge_preexisting(outages.find(), outages.statuses, result.case.cluster, SOONEST_S))
    observed += [*detected, *find_side_effects(result, detected, outages.explained_workloads)]
    observed = _with_measured_outages(observed, result, run.health)
    errors = RunErrors(run, detected, classifier, tolerance)
    measured = set[ObjectRef]()  # the simulated requests have extended these outages already
    if result.traffic:
        measured = {impact.object for impact in observed if impact.is_down and impact.object.kind == ENTRY}
    observed += (impact for impact in errors.find_impacts() if impact.object not in measured)
    return observed, errors


def _judge_without_baseline(result: Result, detected: Sequence[Impact]) -> Iterator[Impact]:
    """Yield the *detected* impacts for a Scenario, where the time before the first fault stands in for a baseline."""
    job_reasons = {job.job: job.why or job.reason for job in JOBS.read(result.tables)}
    for impact in detected:
        if isinstance(impact.payload, FailedJob):  # without a payload, the Jobs of one CronJob share a row
            yield replace(
                impact, reason=job_reasons.get(impact.payload.job) or impact.reason, payload=None, extra_details=None
            )
        elif impact.effect is Effect.POD_DELETED:  # like any other pod that a Scenario leaves down
            yield replace(impact, severity=Verdict.DEGRADED)
        elif not isinstance(impact.payload, DeniedLink):
            yield replace(impact, is_preexisting=impact.is_preexisting and result.has_baseline)
        elif impact.is_certain and (impact.payload.from_s or not result.has_baseline):
            yield impact


class _OutageImpacts:
    """Finds and explains the outages of a run."""

    def __init__(self, result: Result, run: ObservedRun):
        self.result, self.run, self.health = result, run, run.health
        self.statuses = result.beginning.services if result.beginning else {}
        self.explained_workloads = set[str]()  # their unready pods are given as the cause of an outage
        self._unready = group_by(UNRECOVERED.read(result.tables), lambda pods: pods.workload)
        self._services = {service.service: service for service in SERVICES.read(result.tables)}
        self._bridged = {path.path: path for path in BRIDGED.read(result.tables)} if "bridged" in result.tables else {}
        self._oom_killed = {
            node_and_workload
            for node_and_workload, events in run.derive(find_memory_kills).items()
            if any(event.reason == "OOMKilling" for event in events)
        }

    def find(self) -> Iterator[Impact]:
        """Yield one impact per object that is down or at risk, unless it is scaled to 0 on purpose or planned."""
        outages = self.run.outages
        switched_off, without_pods = self._find_switched_off(outages), set(services_without_pods(self.result.tables))
        planned_paths = find_planned_paths(self.result.case.model, self.statuses)
        for impact in outage_impacts(outages, self.health):
            outage = impact.outage
            assert outage is not None
            if outage.kind is OutageKind.WORKLOAD and outage.name in switched_off:
                continue
            if impact.object.kind == PATH and planned_paths.get(outage.name) in without_pods:
                continue
            status = self.statuses.get(outage.name) if outage.kind is OutageKind.SERVICE else None
            if status in WITHOUT_OUTAGE and outage.name in without_pods:
                if status is not ServiceStatus.UNKNOWN and not self._backends(outage):
                    reason = Reason(ReasonCode.SELECTS_NO_POD)
                    yield Impact(impact.object, Effect.NO_PODS, reason, is_preexisting=self.result.has_baseline)
                continue
            impact = replace(self._explain(impact, outage), is_preexisting=self._is_preexisting(outage))
            yield self._soften_path(impact) if impact.is_down and impact.object.kind == PATH else impact

    def _find_switched_off(self, outages: Sequence[Outage]) -> set[str]:
        """Return the workloads without a Service that lack pods only while they are scaled to 0."""
        down = {outage.name for outage in outages if outage.kind is OutageKind.WORKLOAD and outage.is_direct}
        if not down:
            return down
        members = {name: pods for name, pods in workloads_without_service(self.result.state).items() if name in down}
        return find_uninterrupted_workloads(self.result.timeline, members)

    def _is_preexisting(self, outage: Outage) -> bool:
        """Return True if *outage* is known not to result from a fault. Without faults, only a start-up is excused."""
        is_start_up = not self.result.timeline.fault_events and not outage.is_permanent
        return outage.is_preexisting and (is_start_up or self.result.has_baseline)

    def _explain(self, impact: Impact, outage: Outage) -> Impact:
        """Replace the root cause of *impact* by the reason why its own pods stay down, if there is one."""
        service = self._services.get(outage.name) if outage.vertex.kind == SERVICE else None
        if service and service.scaled_to_zero_s > outage.observed_s / 2:
            return replace(impact, reason=Reason(ReasonCode.SCALED_TO_ZERO), dependency=None, root_cause=None)
        backends = self._backends(outage)
        if outage.is_direct and outage.is_permanent:
            unready = [pods for workload in backends for pods in self._unready[workload.key]]
            self.explained_workloads.update(pods.workload for pods in unready)
            if blocked := [pods for pods in unready if pods.cause not in SYMPTOMS]:
                return replace(impact, reason=blocked[0].why, dependency=None, root_cause=None)
        if outage.is_direct and outage.is_permanent and self._ends_empty(outage):
            return replace(impact, reason=Reason(ReasonCode.BACK_WITHOUT_DATA), dependency=None, root_cause=None)
        root = impact.root_cause.vertex.name if impact.root_cause else ""
        if any((root, workload.key) in self._oom_killed for workload in backends):
            return replace(impact, payload=OomKill())
        return impact

    def _ends_empty(self, outage: Outage) -> bool:
        """Return True if a pod behind *outage* runs without its data at the end."""
        empty = self.health.intrinsic.empty_pods
        pods = empty.keys() & self.health.intrinsic.pods(outage.vertex)
        return any(empty[pod][-1][1] == math.inf and self.result.state.is_serving(pod) for pod in pods)

    def _soften_path(self, impact: Impact) -> Impact:
        """Soften the outage of a path on which some requests succeed, through retries or queues."""
        path = self._bridged.get(impact.name)
        if not (path and path.sent):
            return impact
        if not path.failed:
            return replace(impact, effect=Effect.DELAYED)
        failed = FailedRequests(100 * path.failed / path.sent)
        return replace(impact, effect=Effect.SOME_REQUESTS_FAIL, payload=failed)

    def _backends(self, outage: Outage) -> Sequence[Vertex]:
        """Return the workloads behind the Service that is down, or else the affected object itself."""
        return self.health.graph.backends.get(outage.vertex, [outage.vertex])


def _with_measured_outages(impacts: Sequence[Impact], result: Result, health: Health) -> list[Impact]:
    """Return *impacts* with the downtimes that the data plane of *result* shows for channels and users."""
    if result.ledgers:
        impacts = _with_write_impacts(_with_simulated_stalls(impacts, result), result)
    else:
        impacts = with_channel_stalls(impacts, health, SOONEST_S, result.seed)
    is_felt = any(impact.is_down and impact.object.kind in (PATH, ENTRY) for impact in impacts)
    return list(_with_failed_requests(impacts, result)) if result.traffic and is_felt else impacts


def _with_simulated_stalls(impacts: Sequence[Impact], result: Result) -> list[Impact]:
    impacts = list(impacts)
    for series in result.ledgers:
        if not (longest := series.longest_pause(STALLED)):
            continue
        measured = MeasuredStall(int(series.most_outbox.max()))
        stalls_s = tuple((pause.from_s, pause.to_s) for pause in series.pauses if pause.state == STALLED)
        if down := find_channel_outage(impacts, series.name):
            impacts.remove(down)
            impacts.append(
                replace(extend_outage(down, np.array(stalls_s), result.timeline.horizon_s), payload=measured)
            )
        elif not any(item.effect is Effect.DOWN and item.vertex == (CHANNEL, "", series.name) for item in impacts):
            channel = ObjectRef(CHANNEL, "", series.name)
            impacts.append(
                Impact(channel, Effect.STALLS, "", measured, downtime_s=longest.duration_s, stalls_s=stalls_s)
            )
    return impacts


def _with_write_impacts(impacts: Sequence[Impact], result: Result) -> list[Impact]:
    """Add what the simulated writes show, unless the dependency graph has found it already."""
    known = {(impact.object, impact.effect) for impact in impacts}
    measured = (impact for series in result.ledgers for impact in find_write_impacts(result, series))
    return [*impacts, *(impact for impact in measured if (impact.object, impact.effect) not in known)]


def _with_failed_requests(impacts: Sequence[Impact], result: Result) -> Iterator[Impact]:
    for impact in impacts:
        if impact.is_down and impact.object.kind == ENTRY and (failing := _find_failing(result, [impact.name])):
            windows = np.array([(row.from_s, row.to_s) for row in failing])
            yield extend_outage(impact, windows, result.timeline.horizon_s)
        elif impact.effect is Effect.REQUESTS_FAIL and (
            failing := _find_failing(result, all_users(result.tables["paths"]))
        ):
            answered = _average_success_percent(failing)
            has_ended = failing[-1].to_s < result.timeline.horizon_s
            failed = impact.payload_as(FailedRequests)._replace(failed_percent=100 - answered, is_measured=has_ended)
            yield replace(impact, payload=failed, downtime_s=sum(row.to_s - row.from_s for row in failing))
        else:
            yield impact


def _find_failing(result: Result, populations: Collection[str]) -> list[TrafficIntervalRow]:
    """Return the rows of ``traffic_over_time`` in which *populations* fail more often than before the faults."""
    rows = [row for row in TRAFFIC_OVER_TIME.read(result.tables) if row.population in populations and row.rate]
    before = [row for row in rows if row.phase == "before"]
    if not before:
        return []
    usual = _average_success_percent(before)

    def is_failing(row: TrafficIntervalRow) -> bool:
        noise = NOISE_SIGMAS * math.sqrt(max(usual * (100 - usual), 0.0) / _count_sent(row))
        return row.phase != "before" and usual - (row.answered_percent or 0.0) > max(MAX_FAILED_PERCENT, noise)

    return list(filter(is_failing, rows))


def _average_success_percent(rows: Sequence[TrafficIntervalRow]) -> float:
    return float(np.average([row.answered_percent or 0.0 for row in rows], weights=[*map(_count_sent, rows)]))


def _count_sent(row: TrafficIntervalRow) -> float:
    return row.rate * (row.to_s - row.from_s)
