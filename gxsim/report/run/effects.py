"""Word the impacts of a run other than outages: the cells of their rows, their headline clause and their fix."""

import math
from dataclasses import dataclass

from gxsim.analysis.outage.impact import Effect, Impact
from gxsim.analysis.remediation.propose import propose_for_overload
from gxsim.report.failures.data_recovery import FIXES, describe_copy, describe_loss, loses_recent_writes
from gxsim.report.failures.impacts import OTHER_RUN_TEXTS
from gxsim.report.failures.overloads import overload_cause, overload_label, overload_length
from gxsim.report.text.formatting import approximate_duration, counted, duration, latency, percent
from gxsim.simulation.reasons import brief_text

NAMES = "{names}"  # stands for the affected objects in a clause


@dataclass(frozen=True, slots=True)
class Wording:
    """The ``effect`` and ``cause`` cells of a row. ``clause`` states the impact in the headline, if it is the worst."""

    effect: str
    cause: str = ""
    clause: str = ""
    fix: str = ""


def describe_effect(impact: Impact) -> Wording:
    """Word an *impact* that is not an outage."""
    for describe in (_scenario, _data, _requests, _quorums, _operations, _pods, _jobs):
        if wording := describe(impact, brief_text(impact.reason)):
            return wording
    effect = impact.effect.value.replace("_", " ")
    return Wording(effect, brief_text(impact.reason), f"{NAMES} is affected ({effect})")


def _scenario(impact: Impact, reason: str) -> Wording | None:
    details = impact.details
    match impact.effect:
        case Effect.FAULT_NOT_RUN:
            return Wording("not run", f"the run ends after {duration(details['horizon_s'])}", f"{NAMES} never starts")
        case Effect.FAULT_REJECTED:
            effect = "not undone" if details["has_begun"] else "not run"
            return Wording(effect, "the API server is unavailable", f"{NAMES} is {effect}")
        case Effect.LATENCY_UNKNOWN:
            fix = "Add dataPlane: [traffic] to the Scenario to simulate requests."
            return Wording(
                "unknown", "requests are not simulated", "the effect on request latency is not simulated", fix
            )
        case Effect.IN_OTHER_RUNS:
            effect = OTHER_RUN_TEXTS.get(details["measure"], "down")
            runs = f"{details['runs_above_zero']} of {details['runs']} runs"
            cause = f"in {runs}, worst with --seed {details['high_seed']}"
            return Wording(effect, cause, f"{runs} affect {NAMES} ({effect})")
        case Effect.EXPECTATION_FAILS:
            return Wording("fails", reason, "an expectation cannot be judged" if reason else "an expectation fails")
        case Effect.MAY_GO_DOWN:
            return Wording("may go down", reason, f"{NAMES} may go down in another scheduling order")
        case Effect.DEPENDS_ON_ORDER:
            return Wording("varies", reason, f"the outcome for {NAMES} depends on scheduling order")
    return None


def _data(impact: Impact, reason: str) -> Wording | None:
    match impact.effect:
        case Effect.DATA_LOST | Effect.COPY_LOST if "recovery" in impact.details:
            recovery = impact.details["recovery"]
            loss = describe_loss(recovery)
            clause = (
                f"up to {loss} to {NAMES} are lost" if loses_recent_writes(recovery) else f"{loss} of {NAMES} is lost"
            )
            return Wording(f"loses {loss}", describe_copy(impact), clause, FIXES.get(recovery.copy, ""))
        case Effect.DATA_LOST:
            return Wording("data lost", reason, f"the data of {NAMES} is lost")
        case Effect.STARTS_EMPTY | Effect.LEAVES_FILES:
            is_empty_dir = impact.effect is Effect.STARTS_EMPTY
            cause = "its data is in an emptyDir" if is_empty_dir else "its hostPath stays on the old node"
            return Wording("starts empty", cause, f"pods of {NAMES} restart without their data")
        case Effect.DATA_SPLIT:
            fix = f"Point {impact.name} only at the replicas that have the data, or set up replication."
            return Wording("data is split", reason, f"some replicas of {NAMES} lack the data", fix)
    return None


def _requests(impact: Impact, reason: str) -> Wording | None:
    details = impact.details
    usual = f", {percent(details['usual_percent'])} before the faults" if details.get("usual_percent") else ""
    match impact.effect:
        case Effect.NO_PODS:
            return Wording("no pods", "the selector matches nothing", f"the selector of {NAMES} matches no pod")
        case Effect.REQUESTS_SUCCEED:
            effect = f"{percent(details['failed_percent'])} fail" if details["failed_percent"] else "all succeed"
            return Wording(effect, f"{details['sent']:,} sent{usual}")
        case Effect.REQUESTS_FAIL:
            share, lasts = percent(details["failed_percent"]), approximate_duration(impact.downtime_s or 0.0)
            return Wording(f"{share} fail for {lasts}", f"{reason}{usual}", f"{share} of requests fail for {lasts}")
        case Effect.SLOW_REQUESTS:
            before = latency(details["usual_s"])
            worst = latency(details["worst_s"]) if details["worst_s"] < math.inf else "unbounded"
            return Wording(f"p99 {worst}", f"{before} before the faults", f"p99 latency rises from {before} to {worst}")
        case Effect.TRAFFIC_PROBLEM:
            problem = details["problem"]
            return Wording(problem.kind, reason, f"requests are affected ({problem.kind})", problem.fix)
        case Effect.DENIED:
            clause = f"NetworkPolicies deny connections from {NAMES}"
            return Wording("cannot connect", f"denied by {details['policy']}", clause)
        case Effect.CONNECTION_LIMIT:
            cause = f"it accepts {details['accepted']}, but pools need {details['most']}"
            return Wording("connection limit", cause, f"{NAMES} runs out of connections")
        case Effect.NOT_SCRAPED:
            return Wording("not scraped", reason, f"Prometheus cannot scrape {NAMES}")
        case Effect.FEWER_ENDPOINTS:
            cause = f"{details['fewest_answering']} of {details['answering_at_start']} endpoints left"
            return Wording(f"degraded {approximate_duration(details['degraded_s'])}", cause)
    return None


def _quorums(impact: Impact, reason: str) -> Wording | None:
    details = impact.details
    match impact.effect:
        case Effect.QUORUM_KEPT:
            pause = f", writes pause for {approximate_duration(details['gap_s'])}" if details["gap_s"] else ""
            return Wording("kept", f"{details['up']} of {details['voters']} members up{pause}")
        case Effect.LOSES_VOTER:
            return Wording("loses a voter", f"{details['pod']}: {reason}", f"{NAMES} loses a voter permanently")
        case Effect.LOSES_MEMBER:
            return Wording("member down", f"{impact.dependency} carries on", f"redundancy is lost without {NAMES}")
        case Effect.FAILS_OVER:
            return Wording("fails over", reason)
        case Effect.SLOW_WRITES:
            cause = f"a write takes up to {duration(details['write_s'])}"
            return Wording("slow", cause, "etcd delays API writes and leases")
        case Effect.READ_ONLY:
            return Wording("read-only", "its database has reached its quota", "etcd rejects all writes")
        case Effect.PROJECTION_LAGS:
            effect = f"projection lags {approximate_duration(details['lag_s'])}"
            return Wording(effect, reason, f"the projection of {NAMES} falls behind")
        case Effect.STALLS if impact.downtime_range_s:
            lasts = f"up to {approximate_duration(max(impact.downtime_range_s))}"
            return Wording(f"stalls {lasts}", reason, f"{NAMES} stalls for {lasts}")
        case Effect.STALLS:
            lasts = approximate_duration(impact.downtime_s or 0.0)
            return Wording(f"stalls {lasts}", f"up to {details['writes']:,} writes wait", f"{NAMES} stalls for {lasts}")
    return None


def _operations(impact: Impact, reason: str) -> Wording | None:
    details = impact.details
    took = f" in {approximate_duration(details['took_s'])}" if details.get("took_s") else ""
    match impact.effect:
        case Effect.DRAINED:
            return Wording(f"drained{took}")
        case Effect.DRAIN_BLOCKED:
            fix = f"Run gxsim drain {impact.name} to see what blocks the drain."
            cause = reason or "unfinished at the end of the run"
            return Wording("drain blocked", cause, f"the drain of {NAMES} is blocked", fix)
        case Effect.PVC_REJECTED:
            return Wording("PVC rejected", reason, f"the API server rejects PVC {NAMES}")
        case Effect.ROLLOUT_STUCK:
            return Wording("rollout stuck", reason, f"the rollout of {NAMES} is stuck")
        case Effect.ROLLOUT_STALLS:
            lasts = "" if details["stalled_s"] is None else f" {approximate_duration(details['stalled_s'])}"
            cause = reason or "it exceeds its progress deadline"
            return Wording(f"rollout stalls{lasts}", cause, f"the rollout of {NAMES} stalls")
        case Effect.ROLLOUT_UNFINISHED:
            return Wording("still rolling out", "the run ends", f"the rollout of {NAMES} is unfinished")
        case Effect.ROLLED_OUT:
            return Wording(f"rolled out{took}")
        case Effect.SKEWED:
            seed = "" if details["seed"] is None else f"with --seed {details['seed']}; "
            cause = f"{seed}maxSkew is {details['max_skew']} for {details['topology_key']}"
            return Wording(f"skew {details['skew']:g}", cause, f"the rollout leaves {NAMES} unevenly spread")
        case Effect.SCALED | Effect.HPA_LIMITED:
            return _scaling(impact, reason)
    return None


def _scaling(impact: Impact, reason: str) -> Wording:
    fewest, most, needed = (impact.details[name] for name in ("fewest", "most", "needed"))
    effect = f"{fewest}-{most} replicas" if fewest < most else counted(most, "replica")
    if impact.effect is Effect.SCALED:
        return Wording(effect, "scaled by its HPA")
    cause = f"HPA adds Pending pods: {reason}" if needed is None else f"HPA is at maxReplicas but needs {needed}"
    return Wording(effect, cause, f"the HPA cannot scale {NAMES} far enough")


def _pods(impact: Impact, reason: str) -> Wording | None:
    details = impact.details
    match impact.effect:
        case Effect.PODS_MISSING:
            effect = f"{counted(details['pods'], 'pod')} not ready"
            return Wording(effect, reason, f"pods of {NAMES} are not ready at the end")
        case Effect.PENDING:
            return Wording("Pending", "no node fits", f"{NAMES} stays Pending")
        case Effect.HANGS:
            return Wording("hangs", "its storage has lost quorum", f"{NAMES} hangs")
        case Effect.LOSES_DEPENDENCY:
            return Wording("degraded", f"runs without {impact.dependency}", f"{NAMES} loses an optional dependency")
        case Effect.POD_DELETED:
            return Wording("pod fails", "no Job retries it", f"pod {NAMES} fails")
        case Effect.OUT_OF_MEMORY:
            count = details["killed"] or details["evicted"]
            times = f" {count} times" if count > 1 else ""
            effect = f"{'OOMKilled' if details['killed'] else 'evicted'}{times}"
            return Wording(effect, "out of memory", f"{NAMES} runs out of memory")
        case Effect.OVERLOADED:
            overload, until = details["overload"], "until the end"
            fix = (
                f"{propose_for_overload(overload.cause, overload.peak_saturation)}." if impact.verdict.is_error else ""
            )
            clause = f"the load exceeds the CPU of {NAMES} {overload_length([impact], until)}"
            return Wording(overload_label(impact, until), overload_cause(impact), clause, fix)
        case Effect.RESTARTS:
            clause = f"pods of {NAMES} restart repeatedly"
            return Wording(f"{details['count']} restarts", "containers keep exiting", clause)
        case Effect.PROBE_WILL_FAIL:
            effect = f"probe fails in {approximate_duration(details['left_s'])}"
            clause = f"a probe of {NAMES} will fail if the lag persists"
            return Wording(effect, f"data from {details['target']} gets too old", clause)
    return None


def _jobs(impact: Impact, reason: str) -> Wording | None:
    details, off_schedule = impact.details, f"CronJob {NAMES} misses its schedule"
    match impact.effect:
        case Effect.JOBS_SKIPPED:
            return Wording(f"{details['skipped']} of {details['due']} skipped", reason, off_schedule)
        case Effect.JOB_LATE:
            return Wording(f"{approximate_duration(details['most_late_s'])} late", reason, off_schedule)
        case Effect.JOB_FAILS:
            return Wording("Job fails", reason, f"Job {NAMES} fails")
        case Effect.JOB_UNFINISHED:
            return Wording("Job unfinished", reason or "replaced by the next Job", f"Job {NAMES} does not finish")
        case Effect.JOB_COMPLETES:
            return Wording(f"completes in {approximate_duration(details['took_s'])}", reason)
    return None
