"""The effects of a run apart from outages and data loss: on pods, operations, Jobs, quorums and traffic."""

import math
from collections import defaultdict
from collections.abc import Collection, Iterator

from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import (
    ConnectionShortage,
    Count,
    Effect,
    Elapsed,
    FailedRequests,
    HpaScaling,
    MissedSchedule,
    MissingPods,
    RejectedFault,
    RemainingEndpoints,
    Skew,
    Slowdown,
    StaleProbe,
    TrafficProblem,
    UnsimulatedRequests,
    Votes,
)
from gxsim.analysis.failures.outage.find_impacts import other_run_impacts
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.missing_pods import is_waiting_for_repair
from gxsim.analysis.failures.outage.slow_etcd import ETCD
from gxsim.analysis.questions.scenario.result import Result
from gxsim.kube.state.autoscaling import MAX_REPLICAS
from gxsim.kube.state.degradation import DISK_SLOW, PARTITION
from gxsim.kube.state.fault_runs import FaultRuns
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import SOONEST_S
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.dependencies.graph import CHANNEL, GROUP, NODE, SERVICE
from gxsim.simulation.reasons.causes import Cause, format_cause
from gxsim.simulation.results import jobs, ranges
from gxsim.simulation.results.consensus import WRITE_GAPS
from gxsim.simulation.results.cron_jobs import CRON_JOBS, ON_SCHEDULE, STILL_RUNNING
from gxsim.simulation.results.degradations import DEGRADATIONS, OVER_QUOTA
from gxsim.simulation.results.jobs import JOBS
from gxsim.simulation.results.lags import LAGS, PROJECTIONS, WRITES
from gxsim.simulation.results.pods import NOT_RECOVERED, PODS
from gxsim.simulation.results.quorum import QUORUM
from gxsim.simulation.results.rollouts import last_rollouts, stalled_rollouts
from gxsim.simulation.results.scalings import SCALINGS
from gxsim.simulation.results.services import SERVICES
from gxsim.simulation.results.unrecovered import UNRECOVERED, UnrecoveredRow
from gxsim.simulation.results.workloads import SKEWS, WORKLOADS
from gxsim.traffic.results.connections import CONNECTIONS
from gxsim.util.grouping import group_by
lazy from gxsim.analysis.questions.scenario.traffic_problems import POOL_SEPARATOR, all_users, find_problems
lazy from gxsim.monitoring.diagnosis.target_table import SCRAPE_TARGETS
lazy from gxsim.traffic.results.tables import ALL, FAILURES, PATHS, PathRow

SOON_S = 3 * 86400.0  # a probe that fails later than a weekend after the run is no immediate risk
MIN_FAILED_SHARE = 0.01  # of the requests of a phase; a normal rollout loses fewer
OUTAGE_SHARE = 0.5
MIN_SLOWDOWN = 1.5  # of p99, relative to the time before the faults
FAULT, EXPECTATION, PVC = "Fault", "Expectation", "PersistentVolumeClaim"
REQUESTS, LATENCY = ObjectRef("Requests", "", "simulated requests"), ObjectRef("Requests", "", "request latency")


def find_side_effects(
    result: Result, detected: Collection[Impact], explained_workloads: Collection[str]
) -> Iterator[Impact]:
    """Yield the impacts of a run beyond its outages and those *detected*, such as unready pods, drains and rollouts.

    The unready pods of *explained_workloads* are skipped, because they are already reported as the cause of an outage.
    """
    deleted = {impact.name for impact in detected if impact.effect is Effect.POD_DELETED}
    yield from (impact for impact in _unready_pods(result, explained_workloads) if impact.name not in deleted)
    yield from _restarts(result, detected)
    yield from _unknown_latency(result, detected)
    for find in (
        *(_ineffective_faults, _drains, _rollouts, _autoscalers, _rejected_claims, _jobs),
        *(_quorums, _etcd, _lags, _requests, _connections, _scrape_targets, _fewer_endpoints, _expectations),
    ):
        yield from find(result)
    yield from other_run_impacts(result.tables.get("ranges"), result.runs)


def _expectations(result: Result) -> Iterator[Impact]:
    for outcome in result.failed_expectations:
        expectation = ObjectRef(EXPECTATION, "", outcome.expectation.text)
        severity = Verdict.UNKNOWN if outcome.why_unknown else None
        yield Impact(expectation, Effect.EXPECTATION_FAILS, outcome.why_unknown or "", severity=severity)


def _ineffective_faults(result: Result) -> Iterator[Impact]:
    """Yield the faults whose effect the run does not show."""
    scenario = result.case.scenario
    for fault in scenario.faults:
        if min(fault.starts_s) >= scenario.horizon_s:
            subject = ObjectRef(FAULT, "", fault.name or fault.action)
            yield Impact(subject, Effect.FAULT_NOT_RUN, payload=Elapsed(scenario.horizon_s))
    for (name, *_), run in result.state.records.get_or_create(FaultRuns).by_key.items():
        if run.refused_s < math.inf:
            yield Impact(ObjectRef(FAULT, "", str(name)), Effect.FAULT_REJECTED, payload=RejectedFault(bool(run.open)))


def _unknown_latency(result: Result, detected: Collection[Impact]) -> Iterator[Impact]:
    """Yield an impact if a fault may slow down requests that are not simulated.

    Without request paths, the warning about etcd is the answer to a slow disk.
    """
    has_paths = bool(result.case.model.paths)
    actions = {fault.action for fault in DEGRADATIONS.read(result.tables)} - {PARTITION, OVER_QUOTA}
    if not has_paths and any(impact.effect is Effect.SLOW_WRITES for impact in detected):
        actions.discard(DISK_SLOW)
    if actions and "paths" not in result.tables:
        yield Impact(LATENCY, Effect.LATENCY_UNKNOWN, payload=UnsimulatedRequests(has_paths))


def _unready_pods(result: Result, explained_workloads: Collection[str]) -> Iterator[Impact]:
    """Yield an impact for each workload whose pods are not ready at the end, except the *explained_workloads*.

    As in ``lose``, pods that only wait for the repair of their node do not count towards the verdict.
    """
    groups = defaultdict[tuple[str, str, bool], list[UnrecoveredRow]](list)
    for pods in UNRECOVERED.read(result.tables):
        is_preexisting = result.has_baseline and pods.since_s <= SOONEST_S
        groups[pods.workload, pods.cause, is_preexisting].append(pods)
    is_node_down = bool((result.state.node_down & result.state.node_exists).any())
    for (workload, cause, is_preexisting), members in groups.items():
        if workload not in explained_workloads:
            is_expected = cause == Cause.DAEMON_SET or (is_node_down and is_waiting_for_repair(members[0]))
            yield Impact(
                object_ref(workload),
                Effect.PODS_MISSING,
                members[0].why or format_cause(cause),
                MissingPods(sum(pods.pods for pods in members)),
                severity=Verdict.OK if is_expected else None,
                is_preexisting=is_preexisting,
            )

    # The table ``unrecovered`` lacks bare pods that run to completion.
    listed = {workload for workload, _, _ in groups}
    for status in WORKLOADS.read(result.tables):
        if status.workload not in listed and status.kind == "Pod" and status.pending:
            yield Impact(object_ref(status.workload, "Pod"), Effect.PENDING)
    for fate in PODS.read(result.tables):
        if fate.workload not in listed and fate.kind == "Pod" and fate.outcome in NOT_RECOVERED:
            yield Impact(object_ref(fate.workload, "Pod"), Effect.PODS_MISSING, fate.why, MissingPods(1))


def _restarts(result: Result, detected: Collection[Impact]) -> Iterator[Impact]:
    """Yield an impact for each workload whose pods restart repeatedly, and for which no cause is reported."""
    killed = (impact.name for impact in detected if impact.effect is Effect.OUT_OF_MEMORY)
    reported = {*killed, *(pods.workload for pods in UNRECOVERED.read(result.tables))}
    for status in WORKLOADS.read(result.tables):
        if status.restarts > 1 and status.workload not in reported:
            yield Impact(object_ref(status.workload), Effect.RESTARTS, payload=Count(status.restarts))


def _drains(result: Result) -> Iterator[Impact]:
    """Yield an impact for each drained node: how long the drain took, or why it is blocked."""
    starts_s = dict[str, float]()
    for fault in result.timeline.fault_events:
        if fault.effect is FaultEffect.DRAINS_NODES and fault.begins:
            starts_s = dict.fromkeys(fault.targets, fault.time_s) | starts_s
    ends = [event for event in result.timeline.events if event.reason in ("NodeDrained", "DrainFailed")]
    for node, start_s in starts_s.items():
        end = next((event for event in ends if event.name == node and event.time_s >= start_s), None)
        if end and end.reason == "NodeDrained":
            yield Impact(ObjectRef(NODE, "", node), Effect.DRAINED, payload=Elapsed(end.time_s - start_s))
        else:
            yield Impact(ObjectRef(NODE, "", node), Effect.DRAIN_BLOCKED, end.message if end else "")


def _rollouts(result: Result) -> Iterator[Impact]:
    """Yield an impact for each rollout that finishes, stalls, remains unfinished or exceeds maxSkew."""
    stuck = set[str]()
    for stall in stalled_rollouts(result.timeline):
        workload = object_ref(stall.workload.key)
        if stall.why and not stall.span_s:
            stuck.add(stall.workload.key)
            yield Impact(workload, Effect.ROLLOUT_STUCK, stall.why)
        else:
            stalled_s = stall.span_s[1] - stall.span_s[0] if stall.span_s else None
            yield Impact(workload, Effect.ROLLOUT_STALLS, stall.why or "", Elapsed(stalled_s))
    for rolled, from_s, to_s in last_rollouts(result.timeline):
        if to_s is not None:
            took_s = None if from_s is None else to_s - from_s
            yield Impact(object_ref(rolled.key), Effect.ROLLED_OUT, payload=Elapsed(took_s))
        elif rolled.key not in stuck:
            yield Impact(object_ref(rolled.key), Effect.ROLLOUT_UNFINISHED)
    metrics = ranges.index_ranges(result.tables.get("ranges"))
    for skew in SKEWS.read(result.tables):
        in_all_runs = metrics.get((ranges.WORKLOAD, skew.workload, ranges.SKEW))
        worst = int(in_all_runs.high) if in_all_runs else skew.skew
        if worst > skew.max_skew:
            seed = in_all_runs.high_seed if in_all_runs and worst > skew.skew else None
            payload = Skew(worst, skew.max_skew, skew.topology_key, seed)
            details = structs.asdict(skew) | {"skew": worst}
            yield Impact(object_ref(skew.workload), Effect.SKEWED, payload=payload, extra_details=details)


def _autoscalers(result: Result) -> Iterator[Impact]:
    """Yield an impact for each workload that an HPA scales, as a warning if it cannot scale far enough."""
    for workload, scalings in group_by(SCALINGS.read(result.tables), lambda scaling: scaling.workload).items():
        sizes = [scalings[0].replicas_before, *(scaling.replicas for scaling in scalings)]
        pending = [scaling.why_pending for scaling in scalings if scaling.pending]
        wanted = [scaling.recommended for scaling in scalings if scaling.limited_by == MAX_REPLICAS]
        payload = HpaScaling(min(sizes), max(sizes), None if pending else max(filter(None, wanted), default=None))
        effect = Effect.HPA_LIMITED if pending or wanted else Effect.SCALED
        yield Impact(object_ref(workload), effect, pending[0] if pending else "", payload)


def _rejected_claims(result: Result) -> Iterator[Impact]:
    rejected = {event.name: event.message for event in result.timeline.events if event.kind == PVC and event.denial}
    for claim, message in rejected.items():
        yield Impact(object_ref(claim, PVC), Effect.PVC_REJECTED, message)


def _jobs(result: Result) -> Iterator[Impact]:
    """Yield impacts for CronJobs that miss their schedule, unfinished Jobs, and completed standalone Jobs."""
    for cron_job in CRON_JOBS.read(result.tables):
        never_ends = cron_job.why_skipped == STILL_RUNNING and not cron_job.succeeded
        workload = object_ref(cron_job.cron_job, "CronJob")
        missed = MissedSchedule(cron_job.due, cron_job.skipped, cron_job.most_late_s)
        if never_ends or cron_job.why_skipped not in ON_SCHEDULE:
            yield Impact(
                workload, Effect.JOBS_SKIPPED, cron_job.why_skipped, missed, extra_details=structs.asdict(cron_job)
            )
        elif cron_job.why_late not in ON_SCHEDULE:
            yield Impact(workload, Effect.JOB_LATE, cron_job.why_late, missed, extra_details=structs.asdict(cron_job))
    for job in JOBS.read(result.tables):
        workload = object_ref(job.cron_job, "CronJob") if job.cron_job else object_ref(job.job, "Job")
        if job.has_failed:
            continue
        if job.outcome != jobs.COMPLETE and (job.why or job.outcome == jobs.REPLACED):
            yield Impact(workload, Effect.JOB_UNFINISHED, job.why or "")
        elif job.outcome == jobs.COMPLETE and not job.cron_job:
            yield Impact(workload, Effect.JOB_COMPLETES, job.why or "", Elapsed(job.took_s))


def _quorums(result: Result) -> Iterator[Impact]:
    """Yield the consensus groups that keep their quorum but lose members or their leader."""
    gaps_s = defaultdict[str, float](float)
    for gap in WRITE_GAPS.read(result.tables):
        gaps_s[gap.group] = max(gaps_s[gap.group], gap.gap_s)
    fewest = {votes.group: votes for votes in sorted(QUORUM.read(result.tables), key=lambda row: -row.up)}
    for name, votes in fewest.items():
        if votes.quorum and (votes.up < votes.voters or gaps_s[name]):
            payload = Votes(votes.up, votes.voters, gaps_s[name])
            yield Impact(
                object_ref(name, GROUP), Effect.QUORUM_KEPT, payload=payload, extra_details=structs.asdict(votes)
            )


def _etcd(result: Result) -> Iterator[Impact]:
    """Yield an impact if etcd reaches its quota and rejects writes."""
    if any(event.action == OVER_QUOTA and event.begins for event in result.timeline.fault_events):
        yield Impact(ETCD, Effect.READ_ONLY)


def _lags(result: Result) -> Iterator[Impact]:
    """Yield impacts for ledger projections that fall behind, and for probes that will soon fail on stale data."""
    horizon_s = result.timeline.horizon_s
    for projection in PROJECTIONS.read(result.tables):
        if projection.cut and projection.stage != WRITES:
            channel = ObjectRef(CHANNEL, "", projection.channel)
            yield Impact(channel, Effect.PROJECTION_LAGS, projection.cut, Elapsed(projection.oldest_s))
    for lag in LAGS.read(result.tables):
        left_s = lag.limit_s - horizon_s
        if lag.to_s is None and 0 < left_s <= max(SOON_S, horizon_s):
            yield Impact(object_ref(lag.workload), Effect.PROBE_WILL_FAIL, payload=StaleProbe(lag.target, left_s))


def _requests(result: Result) -> Iterator[Impact]:
    """Yield the failures and the slowdown of the simulated requests, compared with the time before the faults."""
    if "paths" not in result.tables:
        return
    for problem in find_problems(result.tables, result.case.scenario.clock_s, result.state):
        step = object_ref(problem.step.rpartition(POOL_SEPARATOR)[2], SERVICE)
        payload = TrafficProblem(problem.kind, problem.fix)
        yield Impact(
            step,
            Effect.TRAFFIC_PROBLEM,
            problem.text,
            payload,
            severity=problem.verdict,
            extra_details={"problem": problem},
        )
    users = all_users(result.tables["paths"])
    phases = [row for row in PATHS.read(result.tables) if row.path == ALL and row.population in users]
    phases = [phase for phase in phases if phase.sent]
    if phases:
        before = phases[0] if result.has_baseline and phases[0].phase == "before" and phases[1:] else None
        outcome = _failed_requests(phases, before)
        if outcome.effect is Effect.REQUESTS_FAIL or not any(phase.excess for phase in phases):
            yield outcome
        yield from _slow_requests(phases, before)


def _failed_requests(phases: Collection[PathRow], before: PathRow | None) -> Impact:
    """Measure the share of requests that fail in *phases*, compared with the phase *before* the faults."""

    def failed_share(phase: PathRow) -> float:
        return 1 - phase.answered / phase.sent

    usual = failed_share(before) if before else 0.0
    failing = [phase for phase in phases if failed_share(phase) - usual > MIN_FAILED_SHARE]
    if not failing:
        sent, answered = sum(phase.sent for phase in phases), sum(phase.answered for phase in phases)
        payload = FailedRequests(100 * (1 - answered / sent), 100 * usual, sent)
        return Impact(REQUESTS, Effect.REQUESTS_SUCCEED, payload=payload)
    worst = max(failing, key=lambda phase: (failed_share(phase) - usual) * phase.sent)
    return Impact(
        REQUESTS,
        Effect.REQUESTS_FAIL,
        FAILURES[max(FAILURES, key=lambda cause: worst.failures[cause])],
        FailedRequests(100 * failed_share(worst), 100 * usual),
        downtime_s=worst.lasts_s,
        severity=Verdict.OUTAGE if failed_share(worst) - usual >= OUTAGE_SHARE else None,
    )


def _slow_requests(phases: Collection[PathRow], before: PathRow | None) -> Iterator[Impact]:
    """Yield an impact if p99 latency in *phases* exceeds ``MIN_SLOWDOWN`` times that *before* the faults."""
    worst_s = max((phase.p99_s for phase in phases if phase.p99_s is not None), default=0.0)
    if before and before.p99_s and worst_s > MIN_SLOWDOWN * before.p99_s:
        yield Impact(LATENCY, Effect.SLOW_REQUESTS, payload=Slowdown(before.p99_s, worst_s))


def _connections(result: Result) -> Iterator[Impact]:
    """Yield impacts for database connection limits, and replicas that lack their Service's data."""
    for database in CONNECTIONS.read(result.tables) if "paths" not in result.tables else ():
        if database.refused_from_s is not None:
            severity = Verdict.AT_RISK if database.by_default else None
            shortage = ConnectionShortage(database.accepted, database.most)
            yield Impact(
                object_ref(database.step, SERVICE),
                Effect.CONNECTION_LIMIT,
                "",
                shortage,
                severity=severity,
                extra_details=structs.asdict(database),
            )
    for split in result.beginning.separate_databases if result.beginning else ():
        if split.is_called and split.without_data:
            service = object_ref(split.service, SERVICE)
            yield Impact(service, Effect.DATA_SPLIT, split.effect, is_preexisting=result.has_baseline)


def _scrape_targets(result: Result) -> Iterator[Impact]:
    for target in SCRAPE_TARGETS.read(result.tables) if "scrape_targets" in result.tables else ():
        if not target.is_up:
            yield Impact(object_ref(target.job, "ScrapeJob"), Effect.NOT_SCRAPED, target.why)


def _fewer_endpoints(result: Result) -> Iterator[Impact]:
    """Yield an impact for each Service that loses endpoints but stays up."""
    for service in SERVICES.read(result.tables):
        if service.degraded_s and not service.none_s and not service.failing_s:
            remaining = RemainingEndpoints(service.fewest_answering, service.answering_at_start, service.degraded_s)
            yield Impact(
                object_ref(service.service, SERVICE),
                Effect.FEWER_ENDPOINTS,
                payload=remaining,
                extra_details=structs.asdict(service),
            )
