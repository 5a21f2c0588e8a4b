"""The words for each effect, which every command and page shares.

An effect without an entry in ``WORDINGS`` is worded from its declared phrase. ``impact_rows`` adds the duration, and
``mechanisms`` the cause.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, replace

from gxsim.analysis.failures.outage import effects
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.report.failures.connection_errors import describe_share
from gxsim.report.failures.data_recovery import describe_workload_loss, loses_recent_writes
from gxsim.report.failures.impacts import OTHER_RUN_TEXTS
from gxsim.report.failures.overloads import overload_length
from gxsim.report.failures.stores import describe_open_cause
from gxsim.report.text.formatting import approximate_duration, counted, duration, latency, percent
from gxsim.simulation.dependencies.graph import ENTRY
from gxsim.simulation.reasons import brief_text
from gxsim.util.sentences import Option, Sentence

NAMES = "{names}"  # stands for the affected objects in a clause
UNTIL_THE_END = "until the end"


@dataclass(frozen=True, slots=True)
class Wording:
    """The words for one impact. ``describe_effect`` fills in those that an entry of ``WORDINGS`` leaves empty.

    Attributes
    ----------
    effect
        What happens to the object, after its name. If it ``is_timed``, its duration follows.
    why
        The cause as a clause, where the effect tells more than the reason of the impact. Otherwise it is empty.
    clause
        States the impact in a headline.
    summary
        Follows "No node is a single point of failure, but".
    """

    effect: str = ""
    why: str = ""
    clause: str = ""
    summary: str = ""
    is_timed: bool = False


def describe_effect(impact: Impact) -> Wording:
    """Word *impact*."""
    entry, phrase = WORDINGS.get(impact.effect, Wording(is_timed=impact.is_downtime)), impact.effect.kind.phrase
    wording = entry if isinstance(entry, Wording) else entry(impact)
    return replace(
        wording,
        effect=wording.effect or phrase,
        clause=wording.clause or f"{NAMES} {phrase}",
        summary=wording.summary or f"after some failures, {NAMES} {phrase}",
    )


def _unless_recorded(impact: Impact, why: str) -> str:
    """Return *why* only if *impact* has no reason of its own."""
    return "" if impact.reason else why


def _format_elapsed(impact: Impact, template: str) -> str:
    """Fill *template* with the time that *impact* takes. Return "" if that is unknown."""
    took_s = impact.payload_as(effects.Elapsed).took_s
    return template.format(approximate_duration(took_s)) if took_s else ""


# ---- availability -------------------------------------------------------------------------------------------------


def _stalls(impact: Impact) -> Wording:
    why = ""
    if isinstance(impact.payload, effects.MeasuredStall):
        why = f"it commits no block, while up to {impact.payload.writes:,} writes wait"
    bound = "up to " if impact.downtime_range_s else ""
    lasts = approximate_duration(max(impact.downtimes_s, default=0.0))
    return Wording("stalls", why, f"{NAMES} stalls for {bound}{lasts}", is_timed=True)


def _overloaded(impact: Impact) -> Wording:
    is_unchanged = impact.payload_as(effects.Overloaded).was_overloaded and impact.is_permanent
    return Wording(
        "overloaded already" if is_unchanged else "overloaded",
        f"{impact.dependency or 'its backend'} is overloaded" if is_route(impact) else "",
        f"the load exceeds the CPU of {NAMES} {overload_length([impact], UNTIL_THE_END)}",
        is_timed=not is_unchanged,
    )


def _fails_over(impact: Impact) -> Wording:
    if cause := describe_open_cause(impact):
        clause = f"{NAMES} may be down without a member"
        return Wording("may be down", cause, clause, summary=clause, is_timed=True)
    return Wording("fails over", is_timed=True)


def _connections_fail(impact: Impact) -> Wording:
    share, verb = describe_share(impact), "fail" if impact.is_certain else "may fail"
    lasts = UNTIL_THE_END if impact.is_permanent else f"for {approximate_duration(impact.downtime_s or 0.0)}"
    clause = f"{share} of new connections {'from' if impact.object.kind == ENTRY else 'to'} {NAMES} {verb} {lasts}"
    effect = f"{share} of new connections {verb}"
    return Wording(effect, clause=clause, summary=clause, is_timed=True)


def _loses_member(impact: Impact) -> Wording:
    group = impact.dependency.name if impact.dependency else "its group"
    clause = f"redundancy is lost without {NAMES}"
    return Wording(f"down, but other members of {group} take over", clause=clause)


def _loses_dependency(impact: Impact) -> Wording:
    return Wording("degraded", f"it runs without {impact.dependency.name}, which is down" if impact.dependency else "")


# ---- the scenario and other runs ----------------------------------------------------------------------------------


def _fault_not_run(impact: Impact) -> Wording:
    return Wording(
        "not run", f"the run ends after {duration(impact.payload_as(effects.Elapsed).took_s)}, before the fault starts"
    )


def _fault_rejected(impact: Impact) -> Wording:
    effect = "not undone" if impact.payload_as(effects.RejectedFault).has_begun else "not run"
    return Wording(effect, "the API server is unavailable", f"{NAMES} is {effect}")


def _in_other_runs(impact: Impact) -> Wording:
    other = impact.payload_as(effects.OtherRuns)
    effect, runs = OTHER_RUN_TEXTS.get(other.measure, "down"), f"{other.runs_above_zero} of {other.runs} runs"
    return Wording(
        effect,
        Sentence(f"that happens in {runs}, for example with ", Option("--seed", str(other.high_seed))),
        f"{runs} affect {NAMES} ({effect})",
    )


def _expectation_fails(impact: Impact) -> Wording:
    return Wording("fails", clause="an expectation cannot be judged" if impact.reason else "an expectation fails")


# ---- data ---------------------------------------------------------------------------------------------------------


def _loses_data(impact: Impact) -> Wording:
    recovery = impact.recovery
    if recovery is None:
        return Wording("data loss", clause=f"the data of {NAMES} is lost")
    loss = describe_workload_loss(recovery)
    clause = f"up to {loss} to {NAMES} are lost" if loses_recent_writes(recovery) else f"{loss} of {NAMES} is lost"
    return Wording(f"loses {loss}", "", clause)


# ---- requests and connections -------------------------------------------------------------------------------------


def _usual_failures(requests: effects.FailedRequests) -> str:
    return f" ({percent(requests.usual_percent)} fail even before the faults)" if requests.usual_percent else ""


def _requests_succeed(impact: Impact) -> Wording:
    requests = impact.payload_as(effects.FailedRequests)
    effect = f"{percent(requests.failed_percent)} fail" if requests.failed_percent else "all succeed"
    return Wording(effect, f"{requests.sent:,} requests are sent{_usual_failures(requests)}")


def _requests_fail(impact: Impact) -> Wording:
    requests = impact.payload_as(effects.FailedRequests)
    share, lasts = percent(requests.failed_percent), approximate_duration(impact.downtime_s or 0.0)
    cause = f"the main error is: {brief_text(impact.reason)}{_usual_failures(requests)}"
    return Wording(f"{share} fail for {lasts}", cause, f"{share} of requests fail for {lasts}")


def _some_requests_fail(impact: Impact) -> Wording:
    share = percent(impact.payload_as(effects.FailedRequests).failed_percent)
    return Wording(f"{share} fail", clause="some requests fail", is_timed=True)


def _slow_requests(impact: Impact) -> Wording:
    usual_s, worst_s = impact.payload_as(effects.Slowdown)
    before, worst = latency(usual_s), latency(worst_s) if worst_s < math.inf else "unbounded"
    return Wording(
        f"p99 {worst}", f"p99 latency is {before} before the faults", f"p99 latency rises from {before} to {worst}"
    )


def _traffic_problem(impact: Impact) -> Wording:
    problem = impact.payload_as(effects.TrafficProblem)
    return Wording(problem.kind, clause=f"requests are affected ({problem.kind})")


def _denied(impact: Impact) -> Wording:
    denial = impact.payload_as(effects.DeniedLink)
    effect, verb = ("connection denied", "denies") if impact.is_certain else ("connection may be denied", "may deny")
    source = f" ({denial.source})" if denial.source else ""
    return Wording(
        effect,
        f"a NetworkPolicy {verb} connections from {denial.caller} to {denial.target} on port {denial.port}{source}: "
        f"{impact.reason}",
        f"NetworkPolicies deny connections from {NAMES}",
    )


def _connection_limit(impact: Impact) -> Wording:
    accepted, most = impact.payload_as(effects.ConnectionShortage)
    return Wording(why=f"it accepts {accepted} connections, but the pools of its clients need {most}")


def _fewer_endpoints(impact: Impact) -> Wording:
    endpoints = impact.payload_as(effects.RemainingEndpoints)
    cause = f"{endpoints.fewest_answering} of {endpoints.answering_at_start} endpoints are left"
    return Wording(f"degraded for {approximate_duration(endpoints.degraded_s)}", cause)


# ---- quorums and ledgers ------------------------------------------------------------------------------------------


def _quorum_kept(impact: Impact) -> Wording:
    votes = impact.payload_as(effects.Votes)
    pause = f", and writes pause for {approximate_duration(votes.gap_s)}" if votes.gap_s else ""
    return Wording("kept", f"{votes.up} of {votes.voters} members are up{pause}")


def _loses_voter(impact: Impact) -> Wording:
    why = ""
    if isinstance(impact.payload, effects.LostVoter):
        why = f"{impact.payload.pod} restarts without its Raft log ({brief_text(impact.reason)}), and cannot vote"
    return Wording("loses a voter", why)


def _slow_writes(impact: Impact) -> Wording:
    took = duration(impact.payload_as(effects.Elapsed).took_s)
    clause = f"etcd writes take up to {took}, which risks leader changes"
    return Wording("slow", f"a write takes up to {took}", clause)


def _writes_repeated(impact: Impact) -> Wording:
    writes = counted(impact.payload_as(effects.Count).times, "write")
    return Wording(f"{writes} repeated", "clients resubmit them as new transactions", f"{NAMES} applies {writes} twice")


def _writes_conflict(impact: Impact) -> Wording:
    conflicts = impact.payload_as(effects.ReadConflicts)
    share = percent(100 * conflicts.share)
    clause = f"{NAMES} rejects {share} of its writes at {round(conflicts.rate, 1):g}/s because of read conflicts"
    return Wording(f"{share} of writes are rejected", "concurrent writes conflict on the keys that they read", clause)


def _writes_time_out(impact: Impact) -> Wording:
    writes = counted(impact.payload_as(effects.Count).times, "write")
    clause = f"{NAMES} commits {writes} after their clients have timed out"
    return Wording(f"{writes} late", "the commit takes longer than commitTimeout", clause)


def _projection_lags(impact: Impact) -> Wording:
    return Wording(
        f"projection lags{_format_elapsed(impact, ' by {}')}", clause=f"the projection of {NAMES} falls behind"
    )


# ---- operations ---------------------------------------------------------------------------------------------------


def _drain_blocked(impact: Impact) -> Wording:
    cause = _unless_recorded(impact, "the drain is unfinished at the end of the run")
    return Wording("drain blocked", cause, f"the drain of {NAMES} is blocked")


def _pvc_rejected(impact: Impact) -> Wording:
    why = f"the API server rejects it: {brief_text(impact.reason)}"
    return Wording("PVC rejected", why, f"the API server rejects PVC {NAMES}")


def _rollout_stalls(impact: Impact) -> Wording:
    cause = _unless_recorded(impact, "it exceeds its progress deadline")
    return Wording(f"rollout stalls{_format_elapsed(impact, ' for {}')}", cause, f"the rollout of {NAMES} stalls")


def _skewed(impact: Impact) -> Wording:
    skew = impact.payload_as(effects.Skew)
    cause: str = f"the rollout ends with a skew of {skew.skew:g} for {skew.topology_key}, above maxSkew {skew.max_skew}"
    if skew.seed is not None:
        cause += Sentence(" (with ", Option("--seed", str(skew.seed)), ")")
    return Wording("unevenly spread", cause, f"the rollout leaves {NAMES} unevenly spread")


def _scaled(impact: Impact) -> Wording:
    fewest, most, _ = impact.payload_as(effects.HpaScaling)
    return Wording(f"{fewest}-{most} replicas" if fewest < most else counted(most, "replica"), "its HPA scales it")


def _hpa_limited(impact: Impact) -> Wording:
    needed = impact.payload_as(effects.HpaScaling).needed
    cause = f"its HPA is at maxReplicas, but its load needs {needed}"
    if needed is None:
        cause = f"the pods that its HPA adds stay Pending: {brief_text(impact.reason)}"
    return replace(_scaled(impact), why=cause, clause=f"the HPA cannot scale {NAMES} far enough")


# ---- pods and Jobs ------------------------------------------------------------------------------------------------


def _pods_missing(impact: Impact) -> Wording:
    missing = impact.payload_as(effects.MissingPods)
    return Wording(
        f"{counted(missing.pods, 'pod')} missing" + (", even after repair" if missing.for_good else ""),
        clause=f"pods of {NAMES} are not ready at the end",
        summary="some failures leave pods missing",
    )


def _out_of_memory(impact: Impact) -> Wording:
    summary = f"some failures leave too little memory for {NAMES}"
    kills = impact.payload
    if not isinstance(kills, effects.MemoryKills):
        return Wording("killed or evicted", _unless_recorded(impact, "its node runs out of memory"), summary=summary)
    count = kills.killed or kills.evicted
    effect = ("OOMKilled" if kills.killed else "evicted") + (f" {count} times" if count > 1 else "")
    return Wording(effect, f"its pods run out of memory on {kills.node}", summary=summary)


def _pod_deleted(impact: Impact) -> Wording:
    cause = _unless_recorded(impact, "the pod has no controller that would recreate it")
    if isinstance(impact.payload, effects.FailedPod) and impact.payload.controller_kind:
        cause = f"its {impact.payload.controller_kind} may not retry it"
    return Wording("deleted" if impact.obstacle else "pod fails", cause, f"pod {NAMES} fails")


def _restarts(impact: Impact) -> Wording:
    count = impact.payload_as(effects.Count).times
    return Wording(f"{count} restarts", "its containers keep exiting", f"pods of {NAMES} restart repeatedly")


def _probe_will_fail(impact: Impact) -> Wording:
    target, left_s = impact.payload_as(effects.StaleProbe)
    clause = f"a probe of {NAMES} will fail if the lag persists"
    return Wording(
        f"probe fails in {approximate_duration(left_s)}",
        f"its data from {target} gets older than the probe allows",
        clause,
    )


def _job_fails(impact: Impact) -> Wording:
    job, wording = impact.payload, Wording("Job fails", clause=f"Job {NAMES} fails")
    if isinstance(job, effects.InterruptedJob):
        remark = "" if job.assumed_run_s is None else " (run time assumed)"
        effect = "Job fails" if job.fewest_failed else "Job may fail"
        return replace(
            wording, effect=effect, why=f"the drain evicts the pod of a running Job, which is not retried{remark}"
        )
    if isinstance(job, effects.FailedJob) and not job.still_runs:
        return replace(wording, why=f"{brief_text(impact.reason)} if it is still running")
    return wording


def _job_unfinished(impact: Impact) -> Wording:
    cause = _unless_recorded(impact, "the next Job replaces it")
    return Wording("Job unfinished", cause, f"Job {NAMES} does not finish")


def _misses_schedule(impact: Impact) -> Wording:
    missed = impact.payload_as(effects.MissedSchedule)
    if impact.effect is Effect.JOBS_SKIPPED:
        effect = f"{missed.skipped} of {missed.due} skipped"
    else:
        effect = f"{approximate_duration(missed.most_late_s or 0.0)} late"
    return Wording(effect, clause=f"CronJob {NAMES} misses its schedule")


WORDINGS: dict[Effect, Wording | Callable[[Impact], Wording]] = {
    # Availability
    Effect.DOWN: Wording("down", summary="background workloads pause", is_timed=True),
    Effect.DOWN_AS_PLACED: Wording(
        "may be down", "the input lacks its pods, and the simulation places them on the failed nodes", is_timed=True
    ),
    Effect.MAY_GO_DOWN: Wording("may go down", clause=f"{NAMES} may go down in another scheduling order"),
    Effect.AT_RISK: Wording(
        "may go down", clause=f"{NAMES} may go down", summary="some workloads may lose a dependency", is_timed=True
    ),
    Effect.UNKNOWN_PLACEMENT: Wording("unknown"),
    Effect.NO_PODS: Wording("no pods", "its selector matches no pod", f"the selector of {NAMES} matches no pod"),
    Effect.READ_ONLY: Wording("read-only", "its database has reached its quota", "etcd rejects all writes"),
    Effect.STALLS: _stalls,
    Effect.FAILS_OVER: _fails_over,
    Effect.CONNECTIONS_FAIL: _connections_fail,
    Effect.HANGS: Wording("hangs", "the storage system behind its volume has lost quorum", f"{NAMES} hangs"),
    Effect.OVERLOADED: _overloaded,
    # The scenario
    Effect.FAULT_NOT_RUN: _fault_not_run,
    Effect.FAULT_REJECTED: _fault_rejected,
    Effect.LATENCY_UNKNOWN: Wording(
        "unknown", "requests are not simulated", "the effect on request latency is not simulated"
    ),
    # Data
    Effect.DATA_LOST: _loses_data,
    Effect.COPY_LOST: _loses_data,
    Effect.STARTS_EMPTY: Wording(
        "data loss",
        "its data is in an emptyDir or in the container, and is deleted with the pod",
        f"pods of {NAMES} restart without their data",
        summary=f"some failures erase the files of {NAMES}",
    ),
    Effect.LEAVES_FILES: Wording(
        "restarts without its data",
        "its data is in a hostPath, which stays on the old node",
        f"pods of {NAMES} restart without their data",
        summary=f"some failures separate {NAMES} from their hostPath",
    ),
    Effect.DATA_SPLIT: Wording("data is split", clause=f"some replicas of {NAMES} lack the data"),
    # Requests
    Effect.SOME_REQUESTS_FAIL: _some_requests_fail,
    Effect.DELAYED: Wording("delayed", clause="requests are delayed", is_timed=True),
    Effect.REQUESTS_FAIL: _requests_fail,
    Effect.REQUESTS_SUCCEED: _requests_succeed,
    Effect.SLOW_REQUESTS: _slow_requests,
    # Quorums and ledgers
    Effect.SLOW_WRITES: _slow_writes,
    Effect.LOSES_VOTER: _loses_voter,
    Effect.LOSES_MEMBER: _loses_member,
    Effect.BREAKS_QUORUM: Wording("breaks quorum"),
    Effect.QUORUM_KEPT: _quorum_kept,
    Effect.WRITES_REPEATED: _writes_repeated,
    Effect.WRITES_CONFLICT: _writes_conflict,
    Effect.WRITES_TIME_OUT: _writes_time_out,
    Effect.PROJECTION_LAGS: _projection_lags,
    # Operations
    Effect.BLOCKS_DRAIN: Wording("blocks the drain"),
    Effect.DRAIN_BLOCKED: _drain_blocked,
    Effect.DRAINED: lambda impact: Wording(f"drained{_format_elapsed(impact, ' in {}')}"),
    Effect.EVICTION_DELAYED: Wording("eviction is delayed"),
    Effect.RETURNS_TO_NODE: Wording("returns to the node"),
    Effect.DELETED_BY_FORCE: Wording("stalls the drain, and is then deleted by force"),
    Effect.PVC_REJECTED: _pvc_rejected,
    Effect.ROLLOUT_STUCK: Wording("rollout stuck", clause=f"the rollout of {NAMES} is stuck"),
    Effect.ROLLOUT_STALLS: _rollout_stalls,
    Effect.ROLLOUT_UNFINISHED: Wording(
        "still rolling out", "the run ends first", f"the rollout of {NAMES} is unfinished"
    ),
    Effect.ROLLED_OUT: lambda impact: Wording(f"rolled out{_format_elapsed(impact, ' in {}')}"),
    Effect.SKEWED: _skewed,
    Effect.HPA_LIMITED: _hpa_limited,
    Effect.SCALED: _scaled,
    # Pods
    Effect.PODS_MISSING: _pods_missing,
    Effect.PENDING: Wording("stays Pending", clause=f"{NAMES} stays Pending"),
    Effect.WAITS_FOR_NODE: Wording("Pending"),
    Effect.WAITS_FOR_REBOOT: Wording("Pending during a reboot"),
    Effect.OUT_OF_MEMORY: _out_of_memory,
    Effect.RESTARTS: _restarts,
    Effect.POD_DELETED: _pod_deleted,
    Effect.PROBE_WILL_FAIL: _probe_will_fail,
    Effect.LOSES_DEPENDENCY: _loses_dependency,
    # Connections
    Effect.TRAFFIC_PROBLEM: _traffic_problem,
    Effect.DENIED: _denied,
    Effect.CONNECTION_LIMIT: _connection_limit,
    Effect.NOT_SCRAPED: Wording("not scraped", clause=f"Prometheus cannot scrape {NAMES}"),
    # Jobs
    Effect.JOB_FAILS: _job_fails,
    Effect.JOB_UNFINISHED: _job_unfinished,
    Effect.JOBS_SKIPPED: _misses_schedule,
    Effect.JOB_LATE: _misses_schedule,
    Effect.JOB_COMPLETES: lambda impact: Wording(f"completes{_format_elapsed(impact, ' in {}')}"),
    # Others
    Effect.FEWER_ENDPOINTS: _fewer_endpoints,
    Effect.DEPENDS_ON_ORDER: Wording("varies", clause=f"the outcome for {NAMES} depends on scheduling order"),
    Effect.IN_OTHER_RUNS: _in_other_runs,
    Effect.EXPECTATION_FAILS: _expectation_fails,
}
