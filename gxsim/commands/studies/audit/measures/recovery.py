"""Measures of recovery: restart and rescheduling times, availability during updates, and uptime."""

import math
from collections.abc import Iterator
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.analysis.questions.scenario.expectations import ONGOING_AT_END
from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.availability.availability import YEAR_MINUTES, parts_below
from gxsim.commands.failures.availability.fault_tree.cut_sets import round_for_ranking
from gxsim.commands.failures.availability.fault_tree.exact import solve_each
from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.failures.availability.rates import KINDS, TARGETS, assumed_kinds, resolve_rates
from gxsim.commands.failures.availability.structure import ClusterFaultTree, build_fault_tree
from gxsim.commands.failures.availability.subjects import SUBJECT_KINDS
from gxsim.commands.failures.availability.tables import AFTER_REPAIR, BEFORE_REPAIR, NOT_BY_ITSELF, recovery_rows
from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.runs import (
    describe_assumed_placement,
    qualify_by_startup_time,
    run_command,
    simulate_once,
    simulate_with_seeds,
)
from gxsim.commands.studies.audit.measures.selection import check_word, is_available, matching_pods, qualify_if_pending
from gxsim.commands.studies.audit.measures.volumes import require_pvc_owners
from gxsim.commands.studies.audit.quantities import DURATION, NUMBER, SHARE, format_range
from gxsim.commands.studies.audit.source_lines import SourceLines, entry_lines, object_lines, workload_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.kube.controllers.disruption.pdb import compute_pdb_status, pdbs_for_labels
from gxsim.kube.controllers.workloads.deployment import resolve_fenceposts, resolve_int_or_percent
from gxsim.loader.files.fields import suggest_name
from gxsim.model.k8s.cluster import Workload
from gxsim.model.spec.model import FailureRate
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.events import EVENTS
from gxsim.simulation.results.health import UPTIME, UptimeRow
from gxsim.simulation.results.pods import PODS, PodFateRow
from gxsim.simulation.results.services import SERVICES
from gxsim.simulation.results.workloads import NODE_LOSSES
from gxsim.simulation.storage.growth_drivers import DAY_S, MONTH_DAYS
from gxsim.util.units import counted, human_duration, listed

REPAIRED_TARGETS = ("node", "pod", "disk", "region")
_RATES = "how often nodes, disks and pods fail (faults with mtbf and mttr)"
MIN_OUTAGES = 10  # per run, before its availability is meaningful; chosen

_RECOVERS = {
    BEFORE_REPAIR: "recovered before the repair",
    AFTER_REPAIR: "recovered after the repair",
    NOT_BY_ITSELF: "needed manual recovery",
}
MEASURES = MeasureTopic()


class MinAvailable(NamedTuple):
    """The fewest available pods of a *workload* during an *update*, and during a *drain* as limited by its PDBs."""

    workload: str
    replicas: int
    update: int
    drain: int
    read_from: SourceLines


def _failed_pod_rows(result: Result, workloads: set[str]) -> list[PodFateRow]:
    """Return the rows of the ``pods`` table for the pods of *workloads* that went down in the run."""
    return [row for row in PODS.read(result.tables) if row.workload in workloads]


def _format_time_range(times_s: list[float]) -> str:
    return format_range(DURATION, min(times_s), max(times_s))


def _restart_times(result: Result, workloads: set[str]) -> Iterator[tuple[float, PodFateRow]]:
    """Yield (time until its containers started again, row) for each failed pod. The time is inf if they never did."""
    starts = {event.object: event for event in EVENTS.read(result.tables) if event.reason == "Started"}
    for row in _failed_pod_rows(result, workloads):
        event = starts.get(row.pod_key)
        times_s = (event.first_s, event.last_s, math.inf) if event else (math.inf,)
        start_s = min(time_s for time_s in times_s if time_s >= row.lost_s)
        # an Event keeps only the first and last of many starts
        upper_s = row.without_s if math.isfinite(start_s) else math.inf
        yield min(start_s - row.lost_s, upper_s), row


@MEASURES.declare(
    "restarted(PODS)", DURATION, "Longest time from a pod's failure in the run until its containers restart"
)
def _measure_restart_time(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the longest time from the failure of a matching pod until its containers start again."""
    workloads, results = require_pvc_owners(subject, patterns), subject.cached(simulate_with_seeds)
    by_run = [restarts for result in results if (restarts := [*_restart_times(result, workloads)])]
    if not by_run:
        return not_measured(f"No pod of {patterns} fails in the run.", lacking="a scenario in which one fails")
    slowest = [max(restarts, key=lambda restart: restart[0]) for restarts in by_run]
    times_s, rows = [time_s for time_s, _ in slowest], [row for _, row in slowest]
    evidence = f"The containers restart after {_format_time_range(times_s)}, and the pod serves again after "
    evidence += f"{_format_time_range([row.without_s for row in rows])} ({counted(len(by_run), 'run')})."
    return Measurement(
        value=(min(times_s), max(times_s)),
        evidence=evidence if math.isfinite(max(times_s)) else f"Nothing restarts a pod of {patterns} in the run.",
        command=subject.command("run", "-v"),
    )


@MEASURES.declare(
    "rescheduled(PODS)",
    DURATION,
    "Longest time until a pod from a failed node serves on another node; never if it is not rescheduled",
)
def _measure_reschedule_time(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the longest time until a matching pod from a failed node serves on another node."""
    workloads, results = require_pvc_owners(subject, patterns), subject.cached(simulate_with_seeds)
    by_run = []
    for result in results:
        nodes = {failure.node for failure in NODE_LOSSES.read(result.tables)}
        by_run.append(
            [row for row in _failed_pod_rows(result, workloads) if row.node in nodes and row.kind != "DaemonSet"]
        )
    if not (by_run := [*filter(None, by_run)]):  # seeds also break scheduler ties, so some runs may hit no such pod
        return not_measured(
            f"No node with a pod of {patterns} fails in the run.", lacking="a scenario in which one fails"
        )
    rows = [row for run_rows in by_run for row in run_rows]
    moved_s = [row.without_s for row in rows if row.outcome == "moved"]
    not_moved = [row for row in by_run[0] if row.outcome != "moved"]
    pinned = [row for row in not_moved if row.cause == "volume"]
    parts = [f"{len(by_run[0]) - len(not_moved)} rescheduled within {_format_time_range(moved_s)}"] if moved_s else []
    if pinned:
        waits = _format_time_range([row.without_s for row in pinned])
        parts.append(f"{len(pinned)} waited {waits} for the node with their volumes")
    if others := len(not_moved) - len(pinned):
        parts.append(f"{others} not rescheduled before the node recovered or the run ended")
    least_s = math.inf if pinned else min(max(row.without_s for row in run_rows) for run_rows in by_run)
    moves_s = [max(row.without_s if row.outcome == "moved" else math.inf for row in run_rows) for run_rows in by_run]
    is_inconclusive = not pinned and len(moved_s) < len(rows)
    measured = Measurement(
        value=(math.inf, math.inf) if pinned else (min(moves_s), max(moves_s)),
        evidence=f"Pods on failed nodes: {'; '.join(parts)}.",
        depends_on="a scenario in which the node is down for longer" if is_inconclusive else "",
        bounds=(least_s, math.inf),
        holding_depends_on=describe_assumed_placement(subject),
        command=run_command(subject, results),
    )
    return qualify_by_startup_time(subject, (row.workload for row in rows), measured)


def _min_available(subject: AuditSubject, workload: Workload) -> MinAvailable:
    """Compute the fewest available pods of *workload* under its update strategy and under its PDBs."""
    state, replicas = subject.placed.state, workload.replicas
    if workload.update_strategy == "Recreate":
        max_unavailable = replicas
    elif workload.kind == "Deployment":
        max_unavailable = resolve_fenceposts(replicas, workload)[1]
    elif subject.case.model.control_plane.max_unavailable_stateful_set:
        max_unavailable = max(1, resolve_int_or_percent(workload.max_unavailable, replicas, math.floor))
    else:
        max_unavailable = 1
    strategy = "strategy" if workload.kind == "Deployment" else "updateStrategy"
    kept, lines = [0], workload_lines(subject, [workload.key], "spec", strategy)
    for pdb in pdbs_for_labels(state, workload.namespace, workload.template.labels):
        status = compute_pdb_status(state, pdb)  # the PDB may cover other workloads, but all evictions may hit this one
        kept.append(replicas - max(status.expected_pods - status.desired_healthy, 0))
        lines += object_lines(subject, "PodDisruptionBudget", [pdb.key], "spec")
    pods = matching_pods(subject, workload.key)
    up = sum(is_available(state, pod.row) for pod in pods if pod.node)
    return MinAvailable(workload.name, replicas, min(max(replicas - max_unavailable, 0), up), min(max(kept), up), lines)


@MEASURES.declare(
    "stay_available(PODS)", NUMBER, "Fewest pods of a workload that its update strategy and its PDB keep available"
)
def _measure_min_available(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the fewest pods that any matching workload keeps available in an update or a drain."""
    names, workloads = require_pvc_owners(subject, patterns), subject.placed.state.cluster.workloads
    floors = [
        _min_available(subject, workload)
        for workload in workloads
        if workload.key in names and workload.kind in ("Deployment", "StatefulSet") and workload.replicas
    ]
    if not floors:
        raise ValueError(f"no Deployment or StatefulSet with pods matches {patterns!r}")
    weakest = min(floors, key=lambda floor: min(floor.update, floor.drain))
    evidence = f"{weakest.workload} keeps {weakest.update} of {weakest.replicas} pods in a rollout"
    evidence += f" and {weakest.drain} in a drain"
    if blocking := [floor.workload for floor in floors if floor.drain == floor.replicas]:
        evidence += f"; no pod of {listed(blocking, 2)} can be evicted"
    measured = Measurement(
        value=min(weakest.update, weakest.drain), evidence=f"{evidence}.", read_from=weakest.read_from
    )
    return qualify_if_pending(subject, matching_pods(subject, patterns), measured)


def _failure_rate(subject: AuditSubject, target: str) -> FailureRate | None:
    """Return the Model's failure rate for *target*, or None. Raises ValueError for an unknown target."""
    check_word(target, REPAIRED_TARGETS, "target")
    return next((rate for rate in subject.case.model.failure_rates if rate.target == target), None)


def _worst_uptime_row(result: Result, pattern: str) -> UptimeRow:
    """Return the ``uptime`` row of the matching Service with the most downtime. Raises ValueError if none matches."""
    with_pods = {row.service for row in SERVICES.read(result.tables)}
    rows = [row for row in UPTIME.read(result.tables) if row.kind == SERVICE and row.object in with_pods]
    if not (matching := [row for row in rows if fnmatchcase(row.object, pattern)]):
        raise ValueError(f"no Service with pods matches {pattern!r}; {suggest_name(pattern, sorted(with_pods))}")
    return max(matching, key=lambda row: row.failing_s)


@MEASURES.declare(
    "availability(SERVICES)",
    SHARE,
    "Fraction of time that a Service is up: at the `mtbf` of the scenario's faults, else at the Model's "
    "`failureRates`; it depends where these are absent or assumed",
    is_minimum=True,
)
def _measure_availability(subject: AuditSubject, pattern: str) -> Measurement:
    """Measure the availability of the worst Service that matches *pattern*.

    Use simulated runs if the Scenario's faults have an MTBF, or else the Model's failure rates. Without either it is
    unknown.
    """
    if not any(fault.mtbf_s for fault in subject.case.scenario.faults):
        nodes = _failure_rate(subject, "node")
        return (
            _measure_long_run_availability(subject, pattern)
            if nodes and nodes.mtbf_s
            else _explain_single_failure(subject, pattern)
        )
    results = subject.cached(simulate_with_seeds)
    rows = [_worst_uptime_row(result, pattern) for result in results]
    shares, fewest = [row.available_percent / 100 for row in rows], min(row.outages for row in rows)
    horizon = human_duration(subject.case.scenario.horizon_s)
    caveat = "inferred dependencies, which may add downtime" if any(row.may_fail_s for row in rows) else ""
    return Measurement(
        value=(min(shares), max(shares)),
        evidence=f"At the scenario's rates, {rows[0].object} has {counted(fewest, 'outage')} in {horizon} "
        f"(minimum over {counted(len(rows), 'run')}); other failures are not counted.",
        depends_on=caveat if fewest >= MIN_OUTAGES else f"random variation, until a run has {MIN_OUTAGES} outages",
        bounds=(0.0, max(shares)) if fewest >= MIN_OUTAGES else None,
        holding_depends_on=describe_assumed_placement(subject),
        command=run_command(subject, results),
    )


def _explain_single_failure(subject: AuditSubject, pattern: str) -> Measurement:
    """Return an unknown result whose evidence gives the availability if the Scenario recurred yearly or monthly."""
    result = subject.cached(simulate_once)
    tables, worst = result.tables, _worst_uptime_row(result, pattern)
    name, down_s = worst.object.split("/")[-1], (worst.failing_s,) * 2
    if not worst.failing_s:
        return not_measured(f"{pattern} has no confirmed outage in this run.", lacking=_RATES)
    cause = f"The scenario takes {name} down for {human_duration(down_s[0])}"
    losses, repair = NODE_LOSSES.read(tables), _failure_rate(subject, "node")
    if repair and len(losses) == 1 and (back_s := losses[0].back_s) and down_s[0] >= back_s - losses[0].lost_s:
        down_s = repair.mttr_s
        cause = f"If {losses[0].node} fails, {name} is down until repair ({format_range(DURATION, *down_s)})"
    elif worst.object in ONGOING_AT_END["unavailable"](tables):
        return not_measured(f"{name} is still down when the run ends.", lacking=_RATES)
    year, month = (
        "–".join(dict.fromkeys(f"{100 * max(1 - time_s / (days * DAY_S), 0):.2f}" for time_s in reversed(down_s)))
        for days in (12 * MONTH_DAYS, MONTH_DAYS)
    )
    why = f"{cause}. Availability is {year}% if once a year, {month}% if once a month."
    return not_measured(why, lacking=_RATES, command=subject.command("run"))


# ---- over all failures, as in gxsim availability ---------------------------------------------------------------------


def _measure_long_run_availability(subject: AuditSubject, pattern: str) -> Measurement:
    """Measure the long-run availability of the worst Service that matches *pattern*. Raises ValueError if none does."""
    structure, command = subject.cached(_build_fault_tree), subject.command("availability")
    if isinstance(structure, ScenarioError):
        return not_measured(
            f"Availability is unknown: {structure}.", lacking="what gxsim availability needs", command=command
        )
    services = [
        service
        for service in (*structure.subjects.values(), *structure.failing)
        if service.kind == SUBJECT_KINDS[SERVICE]
    ]
    matching = [service for service in services if fnmatchcase(service.name, pattern)]
    if not matching:
        raise ValueError(
            f"no Service with pods matches {pattern!r}; {suggest_name(pattern, [service.name for service in services])}"
        )
    failing = [service.name for service in matching if service in structure.failing]
    if not (matching := [service for service in matching if service not in structure.failing]):
        return not_measured(f"Already down: {listed(failing)}.", lacking="their repair", command=command)
    system = replace(
        structure.system, subjects={service.name: structure.system.subjects[service.key] for service in matching}
    )
    results = solve_each(system)
    if len(results) < len(matching):
        return not_measured("Too large to solve analytically.", lacking="a sampled estimate", command=command)
    name = max(sorted(results), key=lambda name: round_for_ranking(results[name].unavailability))
    worst = results[name]
    evidence = f"{name} is down {format_downtime(worst.unavailability * YEAR_MINUTES)} a year"
    for part, importance in sorted(worst.importance.items(), key=lambda entry: -round_for_ranking(entry[1].gain))[:1]:
        evidence += f", {importance.fussell_vesely:.0%} of it due to {structure.failures[part].title}"
    with_inferred = {
        service.name: structure.may_fail[service.key] for service in matching if service.key in structure.may_fail
    }
    kinds = (
        system.parts[part].kind for part in parts_below(system, [*system.subjects.values(), *with_inferred.values()])
    )
    assumed = assumed_kinds(resolve_rates(subject.case), kinds)
    solved = solve_each(replace(system, subjects=with_inferred))
    upper = max(
        [worst.unavailability, *(solved[key].unavailability if key in solved else 1.0 for key in with_inferred)]
    )
    inferred = ""
    if round_for_ranking(upper) > round_for_ranking(worst.unavailability):
        inferred = "inferred dependencies, which may add downtime"
    rates = f"assumed failure rates: {', '.join(assumed)}" if assumed else ""
    from_start = f"{listed(failing, 2)}, already down" if failing else ""
    caveats = (f"additional downtime ({caveat.text})" for caveat in structure.caveats)
    return Measurement(
        value=1 - worst.unavailability,
        evidence=f"{evidence}; {len(failing)} more already down." if failing else f"{evidence}.",
        depends_on=" and ".join(filter(None, (rates, inferred))),
        bounds=None if assumed else (1 - upper, 1 - worst.unavailability),
        holding_depends_on=" and ".join(filter(None, (from_start, describe_assumed_placement(subject), *caveats))),
        command=command,
    )


@MEASURES.declare(
    "recovery_time(TARGET, PODS)",
    DURATION,
    "Longest time until a replica serves again after any one `node`, `pod` or other target of `failureRates` "
    "fails, as `gxsim availability` simulates them; it depends where a replica waits for the repair",
)
def measure_recovery_time(subject: AuditSubject, target: str, patterns: str) -> Measurement:
    """Measure how long the slowest replica of the matching workloads is down after any one *target* fails."""
    kinds, command = {name: kind for kind, name in TARGETS.items()}, subject.command("availability", "-v")
    check_word(target, kinds, "target")
    workloads, structure = require_pvc_owners(subject, patterns), subject.cached(_build_fault_tree, kinds[target])
    if isinstance(structure, ScenarioError):
        return not_measured(
            f"Recovery time is unknown: {structure}.", lacking="what gxsim availability needs", command=command
        )
    if not (rows := [row for row in recovery_rows(structure) if row.workload in workloads]):
        why = f"No failure of a {target} stops a pod of {patterns} that a Service or consensus group depends on."
        return not_measured(why, lacking="a scenario in which one fails", command=command)
    summaries = []
    for back in dict.fromkeys(row.back for row in rows):
        group = [row for row in rows if row.back == back]
        times = format_range(DURATION, min(row.shortest_s for row in group), group[0].longest_s)
        summary = f"{counted(len(group), 'workload')} {_RECOVERS[back]}"
        summaries.append(summary if back == NOT_BY_ITSELF else f"{summary}, in {times}")
    moved_s = max((row.longest_s for row in rows if row.back == BEFORE_REPAIR), default=0.0)
    unseen = sorted(workloads - {row.workload for row in rows})
    others = f"the recovery of {listed(unseen, 2)}" if unseen else ""
    moved = Measurement(
        value=moved_s,
        evidence=f"Over all single {target} failures: {'; '.join(summaries)}.",
        holding_depends_on=" and ".join(filter(None, (describe_assumed_placement(subject), others))),
        command=command,
    )
    moved = qualify_by_startup_time(subject, (row.workload for row in rows if row.back == BEFORE_REPAIR), moved)
    if rows[0].back == BEFORE_REPAIR:
        return moved
    bounds = moved.bounds or (moved_s, math.inf)
    if rows[0].back == NOT_BY_ITSELF:
        return replace(moved, value=None, depends_on=f"when an operator restores {rows[0].workload}", bounds=bounds)
    value = max(row.shortest_s for row in rows), max(row.longest_s for row in rows)
    lacking = f"how long a {target} repair takes in production"
    return replace(moved, value=value, depends_on=lacking, bounds=bounds)


def has_used_failure_rates(subject: AuditSubject) -> bool:
    """Return True if a measure has used the failure rates of *subject*."""
    return subject.is_cached(_build_fault_tree)


def _build_fault_tree(subject: AuditSubject, *kinds: str) -> ClusterFaultTree | ScenarioError:
    """Build the fault tree in which only components of *kinds* fail, or all components if *kinds* is empty.

    A ScenarioError is returned instead of raised.
    """
    rates = {kind: rate for kind, rate in resolve_rates(subject.case).items() if kind in (kinds or KINDS)}
    try:
        return build_fault_tree(subject.case, rates)
    except ScenarioError as error:
        return error


# ---- failure rates of the Model --------------------------------------------------------------------------------------


@MEASURES.declare("repair_time(TARGET)", DURATION, "Time to repair a `node`, `pod`, `disk` or `region`")
def _measure_repair_time(subject: AuditSubject, target: str) -> Measurement:
    """Measure the MTTR of *target*. It is only an input, so the verdict is "depends"."""
    rate, lacking = _failure_rate(subject, target), f"how long a {target} repair takes in production"
    if rate is None:
        return not_measured(f"The Model's failureRates have no entry for {target}.", lacking=lacking)
    evidence = f"The Model sets {format_range(DURATION, *rate.mttr_s)}; the cluster cannot confirm it."
    lines = entry_lines(subject, "failureRates", "mttr", target=target)
    return Measurement(value=rate.mttr_s, evidence=evidence, depends_on=lacking, read_from=lines)


@MEASURES.declare("daily_failures(TARGET)", SHARE, "Fraction of TARGET that fails per day")
def _measure_daily_failures(subject: AuditSubject, target: str) -> Measurement:
    """Measure the fraction of *target* components that fail per day.

    It is only an input, so the verdict is "depends".
    """
    rate, lacking = _failure_rate(subject, target), f"how often a {target} fails in production"
    if rate is None or rate.mtbf_s is None:
        return not_measured(f"The Model's failureRates have no mtbf for {target}.", lacking=lacking)
    evidence = f"The Model sets an MTBF of {human_duration(rate.mtbf_s)}; the cluster cannot confirm it."
    lines = entry_lines(subject, "failureRates", "mtbf", target=target)
    return Measurement(value=DAY_S / rate.mtbf_s, evidence=evidence, depends_on=lacking, read_from=lines)
