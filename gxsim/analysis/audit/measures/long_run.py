"""The availability of Services in the long run and the times of recovery, as ``gxsim availability`` gives them."""

import math
from dataclasses import replace
from fnmatch import fnmatchcase

from gxsim.analysis.audit.measure import Measured, not_measured
from gxsim.analysis.audit.measures.runs import open_placement
from gxsim.analysis.audit.measures.start_ups import with_start_ups
from gxsim.analysis.audit.measures.volumes import workloads_of
from gxsim.analysis.audit.quantities import DURATION, shown_range
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.availability.availability import YEAR_MINUTES, exact_results, parts_below
from gxsim.analysis.availability.fault_tree.cut_sets import rounded
from gxsim.analysis.availability.rates import KINDS, TARGETS, chosen_kinds, rates_of
from gxsim.analysis.availability.recovery_times import BEFORE_REPAIR, NOT_BY_ITSELF, recovery_rows
from gxsim.analysis.availability.structure import Structure, structure_of
from gxsim.analysis.availability.subjects import SUBJECT_KINDS
from gxsim.analysis.availability.words import minutes_text
from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import unknown_name
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.util.units import counted, listed


def in_the_long_run(subject: Subject, pattern: str) -> Measured:
    """The share of the time in which the worst Service that matches works; raises ValueError where none does."""
    structure, command = subject.once(_structure), subject.command("availability")
    if isinstance(structure, ScenarioError):
        return not_measured(f"No availability: {structure}.", lacking="what gxsim availability needs", command=command)
    services = [one for one in (*structure.subjects.values(), *structure.failing) if one.kind == SUBJECT_KINDS[SERVICE]]
    own = [one for one in services if fnmatchcase(one.name, pattern)]
    if not own:
        raise ValueError(
            f"no Service with pods matches {pattern!r}; {unknown_name(pattern, [s.name for s in services])}"
        )
    failing = [one.name for one in own if one in structure.failing]
    if not (own := [one for one in own if one not in structure.failing]):
        return not_measured(f"Already down: {listed(failing)}.", lacking="their repair", command=command)
    system = replace(structure.system, subjects={one.name: structure.system.subjects[one.key] for one in own})
    results = exact_results(system)
    if len(results) < len(own):
        return not_measured("Too large to solve analytically.", lacking="a sampled estimate", command=command)
    name = max(sorted(results), key=lambda name: rounded(results[name].unavailability))
    worst = results[name]
    evidence = f"{name} is down {minutes_text(worst.unavailability * YEAR_MINUTES)} a year"
    for part, importance in sorted(worst.importance.items(), key=lambda item: -rounded(item[1].gain))[:1]:
        evidence += f", {importance.fussell_vesely:.0%} of it due to {structure.failures[part].title}"
    longer = {one.name: structure.may_fail[one.key] for one in own if one.key in structure.may_fail}
    kinds = (system.parts[part].kind for part in parts_below(system, [*system.subjects.values(), *longer.values()]))
    chosen = chosen_kinds(rates_of(subject.case), kinds)
    solved = exact_results(replace(system, subjects=longer))
    most = max([worst.unavailability, *(solved[key].unavailability if key in solved else 1.0 for key in longer)])
    inferred = "inferred dependencies, which may add downtime" * (rounded(most) > rounded(worst.unavailability))
    rates = f"assumed failure rates: {', '.join(chosen)}" if chosen else ""
    from_start = f"{listed(failing, 2)}, already down" if failing else ""
    doubts = (f"additional downtime ({doubt.text})" for doubt in structure.doubts)
    return Measured(
        value=1 - worst.unavailability,
        evidence=f"{evidence}; {len(failing)} more already down." if failing else f"{evidence}.",
        depends_on=" and ".join(filter(None, (rates, inferred))),
        bounds=None if chosen else (1 - most, 1 - worst.unavailability),
        holding_depends_on=" and ".join(filter(None, (from_start, open_placement(subject), *doubts))),
        command=command,
    )


def recovery_time(subject: Subject, target: str, patterns: str) -> Measured:
    """How long the slowest replica of these workloads is down after the failure of any one *target*."""
    kinds, command = {name: kind for kind, name in TARGETS.items()}, subject.command("availability", "-v")
    if target not in kinds:
        raise ValueError(f"unknown target {target!r}; {unknown_name(target, list(kinds))}")
    workloads, structure = workloads_of(subject, patterns), subject.once(_structure, kinds[target])
    if isinstance(structure, ScenarioError):
        return not_measured(f"No recovery: {structure}.", lacking="what gxsim availability needs", command=command)
    if not (rows := [row for row in recovery_rows(structure) if row["workload"] in workloads]):
        why = f"No failure of a {target} stops a pod of {patterns} that a Service or consensus group depends on."
        return not_measured(why, lacking="a scenario in which one fails", command=command)
    found = []
    for back in dict.fromkeys(row["back"] for row in rows):
        own = [row for row in rows if row["back"] == back]
        times = shown_range(DURATION, min(row["shortest_s"] for row in own), own[0]["longest_s"])
        found.append(f"{counted(len(own), 'workload')} back {back}" + f", in {times}" * (back != NOT_BY_ITSELF))
    moved_s = max((row["longest_s"] for row in rows if row["back"] == BEFORE_REPAIR), default=0.0)
    unseen = sorted(workloads - {row["workload"] for row in rows})
    others = f"the recovery of {listed(unseen, 2)}" if unseen else ""
    moved = Measured(
        value=moved_s,
        evidence=f"After the failure of each {target} in turn: {'; '.join(found)}.",
        holding_depends_on=" and ".join(filter(None, (open_placement(subject), others))),
        command=command,
    )
    moved = with_start_ups(subject, (row["workload"] for row in rows if row["back"] == BEFORE_REPAIR), moved)
    if rows[0]["back"] == BEFORE_REPAIR:
        return moved
    bounds = moved.bounds or (moved_s, math.inf)
    if rows[0]["back"] == NOT_BY_ITSELF:
        return replace(moved, value=None, depends_on=f"when an operator restores {rows[0]['workload']}", bounds=bounds)
    value = max(row["shortest_s"] for row in rows), max(row["longest_s"] for row in rows)
    lacking = f"how long the repair of a {target} takes in operation"
    return replace(moved, value=value, depends_on=lacking, bounds=bounds)


def reads_rates(subject: Subject) -> bool:
    """Whether a measure has read the failure rates of *subject*."""
    return subject.has_asked(_structure)


def _structure(subject: Subject, *kinds: str) -> Structure | ScenarioError:
    """That in which parts of *kinds* fail; without any, all."""
    rates = {kind: rate for kind, rate in rates_of(subject.case).items() if kind in (kinds or KINDS)}
    try:
        return structure_of(subject.case, rates)
    except ScenarioError as refusal:
        return refusal
