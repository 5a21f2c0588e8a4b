"""Measures of long-run availability and recovery time, based on ``gxsim availability``."""

import math
from dataclasses import replace
from fnmatch import fnmatchcase

from gxsim.commands.failures.availability.availability import YEAR_MINUTES, parts_below, solve_tractable_subjects
from gxsim.commands.failures.availability.fault_tree.cut_sets import round_for_ranking
from gxsim.commands.failures.availability.formatting import format_downtime
from gxsim.commands.failures.availability.rates import KINDS, TARGETS, assumed_kinds, resolve_rates
from gxsim.commands.failures.availability.structure import ClusterFaultTree, build_fault_tree
from gxsim.commands.failures.availability.subjects import SUBJECT_KINDS
from gxsim.commands.failures.availability.tables import AFTER_REPAIR, BEFORE_REPAIR, NOT_BY_ITSELF, recovery_rows
from gxsim.commands.studies.audit.measure import Measurement, not_measured
from gxsim.commands.studies.audit.measures.runs import describe_assumed_placement
from gxsim.commands.studies.audit.measures.startup_times import qualify_by_startup_time
from gxsim.commands.studies.audit.measures.volumes import require_pvc_owners
from gxsim.commands.studies.audit.quantities import DURATION, format_range
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import suggest_name
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.util.units import counted, listed

_RECOVERS = {
    BEFORE_REPAIR: "recovered before the repair",
    AFTER_REPAIR: "recovered after the repair",
    NOT_BY_ITSELF: "needed manual recovery",
}


def measure_long_run_availability(subject: AuditSubject, pattern: str) -> Measurement:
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
    results = solve_tractable_subjects(system)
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
    solved = solve_tractable_subjects(replace(system, subjects=with_inferred))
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


def measure_recovery_time(subject: AuditSubject, target: str, patterns: str) -> Measurement:
    """Measure how long the slowest replica of the matching workloads is down after any one *target* fails."""
    kinds, command = {name: kind for kind, name in TARGETS.items()}, subject.command("availability", "-v")
    if target not in kinds:
        raise ValueError(f"unknown target {target!r}; {suggest_name(target, list(kinds))}")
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
