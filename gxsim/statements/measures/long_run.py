"""The availability of Services in the long run, as ``gxsim availability`` gives it."""

from dataclasses import replace
from fnmatch import fnmatchcase

from gxsim.dependencies.graph import SERVICE
from gxsim.downtime.availability import YEAR_MINUTES, exact_results, parts_below
from gxsim.downtime.rates import chosen_kinds, rates_of
from gxsim.downtime.structure import SUBJECT_KINDS, Structure, structure_of
from gxsim.downtime.words import minutes_text
from gxsim.errors import ScenarioError
from gxsim.loader.fields import unknown_name
from gxsim.statements.measure import Measured, not_measured
from gxsim.statements.measures.runs import open_placement
from gxsim.statements.subject import Subject
from gxsim.units import listed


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
        return not_measured(f"Down without any failure: {listed(failing)}.", lacking="their repair", command=command)
    system = replace(structure.system, subjects={one.name: structure.system.subjects[one.key] for one in own})
    results = exact_results(system)
    if len(results) < len(own):
        return not_measured("It is too large to solve exactly.", lacking="a sampled figure", command=command)
    name = max(results, key=lambda name: results[name].unavailability)
    worst = results[name]
    evidence = f"{name} is down {minutes_text(worst.unavailability * YEAR_MINUTES)} a year"
    for part, importance in sorted(worst.importance.items(), key=lambda item: -item[1].gain)[:1]:
        evidence += f", {importance.fussell_vesely:.0%} of it by {structure.failures[part].title}"
    kinds = (system.parts[part].kind for part in parts_below(system, system.subjects.values()))
    chosen = chosen_kinds(rates_of(subject.case), kinds)
    inferred = "inferred needs, by which it may fail longer" * any(one.key in structure.may_fail for one in own)
    from_start = f"{listed(failing, 2)}, down without any failure" if failing else ""
    return Measured(
        value=1 - worst.unavailability,
        evidence=f"{evidence}{f'; {len(failing)} more never work' * bool(failing)}.",
        depends_on=f"failure rates that are chosen: {', '.join(chosen)}" if chosen else "",
        holding_depends_on=" and ".join(filter(None, (from_start, open_placement(subject), inferred))),
        command=command,
    )


def _structure(subject: Subject) -> Structure | ScenarioError:
    rates = rates_of(subject.case)
    try:
        return structure_of(subject.case, rates)
    except ScenarioError as refusal:
        return refusal
