"""The report of ``gxsim survive`` for one cluster."""

import math
from collections.abc import Iterator, Sequence
from itertools import islice
from typing import Any

from gxsim.analysis.core.service_status import ServiceStatus
from gxsim.analysis.lose.result import LossAnswer
from gxsim.analysis.outage.damage import AREAS, ONE_NODE, REGIONS, TWO_NODES, ZONES, EvaluationMethod
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.remediation.advice_tables import advised_patches
from gxsim.analysis.survive.result import Survival
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_OUTAGES
from gxsim.report.capacity.names import join_names
from gxsim.report.commands.lose import loss_fixes
from gxsim.report.common.advice import advice_caveats, as_sentence, no_fix_facts
from gxsim.report.common.answer import Answer, Fix
from gxsim.report.common.document import tables_document
from gxsim.report.common.unknown import groups_note
from gxsim.report.failures.drift import drift_caveats
from gxsim.report.failures.impacts import background_names, describe_entry_points, list_entry_points
from gxsim.report.failures.lose import impact_rows
from gxsim.report.failures.overloads import overload_facts, overload_fixes, overloaded_names, with_load
from gxsim.report.failures.score import score_grids, score_notes
from gxsim.report.failures.survive import (
    area_noun,
    coverage_caveats,
    detail_grids,
    main_grid,
)
from gxsim.report.text.formatting import approximate_range, counted, listed, plural
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.report.text.short_names import fit_names
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, GROUP, PATH

ABOUT_SURVIVAL = (*ABOUT_OUTAGES, ABOUT_CONTROL_PLANE_NODES)
MAX_FACTS = 3
MAX_PAUSED_WIDTH = 72
CRITICAL_EFFECTS = {
    CONTROL_PLANE.kind: "the control plane",
    PATH: "user requests",
    GROUP: "a quorum",
    DNS.kind: "cluster DNS",
}


def survive_answer(
    result: Survival, *, options: Sequence[str] = (), command: Sequence[str] = (), with_fixes: bool = True
) -> Answer:
    """Report the single points of failure.

    *options* are added to the suggested ``gxsim lose``. *command* is the full command line of this run, which the fixes
    repeat. Searching for fixes takes further runs, which *with_fixes* can turn off.
    """
    facts = list(_facts(result))
    worst = next(iter(result.single_points()), None) if with_fixes and result.has_advice else None
    loss = result.explain(worst) if worst else None
    fixes = _fixes(loss, command) if loss else overload_fixes(_overloads(result) if with_fixes else ())
    if loss:
        facts = [*_worst_facts(loss), *facts]
        if len(facts) > MAX_FACTS:  # the overflow would displace a caveat
            facts = [fact for fact in facts if fact not in _resilience(result)]
    return Answer(
        verdict=result.verdict,
        headline=survive_headline(result),
        table=main_grid(result),
        facts=facts[:MAX_FACTS],
        fixes=fixes,
        next_command=_next_command(result, options, has_patches=bool(loss and advised_patches(loss.advice))),
        caveats=[*_caveats(result), *(advice_caveats(loss.advice) if loss else ()), *facts[MAX_FACTS:]],
        details=lambda: [*detail_grids(result), *score_grids(result.score), _notes_grid(result)],
        document=lambda: _document(result),
        main_table=result.matrix.name,
        beginning=result.beginning,
        about=ABOUT_SURVIVAL,
        reports_baseline=bool(len(result.failing_before)),
        cluster_wide_parts="the control plane and node loads",
    )


def _fixes(worst: LossAnswer, command: Sequence[str]) -> list[Fix]:
    """Return the fixes of ``gxsim lose`` for the *worst* failure. *command* is the ``gxsim survive`` command line."""
    options = [word for word in command[2:] if word != "--score"]
    lose = [command[0], "lose", *(target.name for target in worst.targets), *options] if command else []
    return loss_fixes(worst, lose)


def _worst_facts(worst: LossAnswer) -> Iterator[str]:
    """Yield a sentence on the user requests that fail in the *worst* failure, and one if no fix for it was found."""
    requests = (item for item in impact_rows(worst) if item.first.is_down and item.first.object.kind == PATH)
    for impact in islice(requests, 1):
        downtime = approximate_range(impact.downtimes_s)
        lasts = downtime if math.inf in impact.downtimes_s else f"for {downtime}"
        yield f"Without {worst.targets[0].name}, {impact.name} fail {lasts}."
    yield from no_fix_facts(worst.advice)


def survive_headline(result: Survival) -> str:
    """Say how many nodes are single points of failure, or else what the worst finding is."""
    unsafe, nodes = result.single_points(), len(result.nodes)
    if result.runs_nothing:
        return "No pod is running even before a failure."
    risk = ""
    if result.has_one_node:
        risk = "the only node is a single point of failure"
    elif unsafe and result.lacks_nodes:  # nodes without visible pods are not known
        risk = f"{counted(len(unsafe), 'node')} {_single_points(len(unsafe))}"
    elif unsafe:
        risk = f"{len(unsafe)} of {nodes} nodes {_single_points(len(unsafe))}"
    if down := list(result.already_down):
        ongoing = f"{down[0]} is down now" if len(down) == 1 else f"{down[0]} and {len(down) - 1} more are down now"
        return f"{ongoing}; {risk}." if risk else f"{ongoing}."
    if risk:
        return f"{risk[0].upper()}{risk[1:]}{'' if result.has_one_node else _worst_loss(result)}."
    for node, services in result.at_risk.items():
        return f"Losing {node} may take down {join_names(services, 32)}, depending on scheduling order."
    if result.overloading():
        return _overload_headline(result)
    if result.may_overload:
        return f"A node failure may overload {overloaded_names(result.may_overload)}."
    if ONE_NODE not in result.possible:
        return "Single node failures were not simulated."
    if inconclusive := result.inconclusive_nodes:
        return f"No single point of failure found, but {inconclusive} of {nodes} nodes are inconclusive."
    scope = f" for {result.namespace}" if result.namespace else ""
    reservation = _reservation(result)
    return f"No node is a single point of failure{scope}{f', but {reservation}' if reservation else ''}."


def _overload_headline(result: Survival) -> str:
    assert result.start is not None
    damages = result.overloading()
    overloads = [impact for damage in damages for impact in damage.overloads]
    if already := [impact for impact in overloads if impact.details["was_overloaded"]]:
        headline = f"Even with all nodes up, there is too little CPU for {overloaded_names(already)}."
    else:
        nodes = damages[0].label if len(damages) == 1 else f"any of {len(damages)} nodes"
        headline = f"Losing {nodes} overloads {overloaded_names(overloads)}."
    return with_load(headline, result.start.case.cluster.load)


def _worst_loss(result: Survival) -> str:
    """Return a headline clause such as "; 2 take down the control plane", which counts node failures.

    It names the entry points that any node failure takes down, or else the first of ``CRITICAL_EFFECTS``. The control
    plane is named in either case.
    """
    damages = result.single_points()
    counts = {effect: sum(damage.takes_down(kind) for damage in damages) for kind, effect in CRITICAL_EFFECTS.items()}
    effects = [(effect, count) for effect, count in counts.items() if count][:1]
    if by_node := [entry_points for damage in damages if (entry_points := list_entry_points(damage.felt))]:
        names = describe_entry_points([impact for entry_points in by_node for impact in entry_points])
        effects = effects if counts[CRITICAL_EFFECTS[CONTROL_PLANE.kind]] else []
        effects.append((listed(names, conjunction="and" if len(by_node) == 1 else "or"), len(by_node)))
    clauses = (
        f"; {'it' if len(damages) == 1 else count} {plural(count, 'takes', 'take')} down {effect}"
        for effect, count in effects
    )
    return "".join(clauses)


def _single_points(count: int) -> str:
    return plural(count, "is a single point of failure", "are single points of failure")


def _unsafe_areas(result: Survival) -> list[str]:
    """Count the zones and regions that are single points of failure, as phrases such as "1 of 3 zones"."""
    counts = {kind: len(result.single_points(kind)) for kind in AREAS}
    return [
        f"{count} of {counted(result.asked[kind], area_noun(result, kind))}" for kind, count in counts.items() if count
    ]


def _reservation(result: Survival) -> str:
    """Return the clause that follows "No node is a single point of failure, but", or "" if nothing else is wrong."""
    if count := len(result.failing_before):
        return f"{counted(count, 'Service')} {plural(count, 'selects', 'select')} no pods"
    for kind in AREAS:
        if count := len(result.single_points(kind)):
            return f"{_unsafe_areas(result)[0]} {plural(count, 'is', 'are')}"
    for kind in AREAS:
        if damages := result.overloading(kind):
            return f"losing a {area_noun(result, kind)} overloads {overloaded_names(damages[0].overloads)}"
    damages = result.harmful()
    if any(impact.is_overload and not impact.is_background for damage in damages for impact in damage.impacts):
        return "some failures cause a brief overload"
    if at_risk := {name for damage in damages for name in damage.may_fail}:
        return f"{counted(len(at_risk), 'Service')} may lose a dependency"
    if any(damage.pods_short for damage in damages):
        return "some failures leave pods missing"
    if damages:
        return "background workloads pause" if result.unsafe() else "some workloads may lose a dependency"
    return "some pods cannot restart" if result.never_replaced else ""


def _overloads(result: Survival) -> Sequence[Impact]:
    """Return the overloads of the worst node failure that has any, or else of the worst zone or region.

    Single points of failure matter more, so there are none then.
    """
    if result.single_points():
        return ()
    damages = (damage for kind in (ONE_NODE, *AREAS) for damage in result.overloading(kind))
    return next((damage.overloads for damage in damages), result.may_overload)


def _facts(result: Survival) -> Iterator[str]:
    if main_grid(result).name != result.failing_before.name:
        yield from (f"{name}: {cause}." for name, cause in islice(result.already_down.items(), 1))
    if result.runs_nothing:
        return
    if result.lacks_nodes:
        yield from ["Recovery is unknown, because the snapshot has no Nodes."] if result.verdict.is_error else []
    elif result.single_points() or not (result.unsafe() or result.overloading()):
        yield from _resilience(result)
    yield from overload_facts(_overloads(result))
    if larger := [*_area_outages(result), *_unsafe_pairs(result)]:
        yield " ".join(larger)
    if paused := background_names(impact for damage in result.unsafe() for impact in damage.down):
        yield f"Only paused (background): {fit_names(paused, MAX_PAUSED_WIDTH)}."
    planned = result.beginning.services_with(ServiceStatus.PLANNED) if result.beginning else []
    without_pods = [name for name in result.failing_before.columns["service"] if name not in planned]
    if without_pods and not result.already_down:
        yield f"Services that select no pods: {listed(without_pods, 2)}."
    if result.never_replaced:
        yield f"Pods of {listed(list(result.never_replaced), 2)} cannot restart; see gxsim check."
    if webhooks := sorted({name for names in result.matrix.columns["lost_webhooks"] for name in names}):
        yield f"Webhooks that reject new pods during some failures: {listed(webhooks, 2)}."
    if services := sorted({name for names in result.matrix.columns["back_earlier"] for name in names}):
        yield f"A failover to another pod would restore {listed(services, 2)} sooner."


def _resilience(result: Survival) -> Iterator[str]:
    """Yield a sentence on how many Services survive every single node failure."""
    if result.resilient_percent is not None:
        count = len(result.resilient_services)
        is_uncertain = result.inconclusive_nodes or _may_miss_races(result)
        bound = "At most " if count and is_uncertain else ""
        leftovers = set(result.failing_before.columns["service"]).difference(result.already_down)
        total = len(result.services.keys() - leftovers)  # as lose counts them
        if count == total and result.single_points():
            return  # only hosts or workloads go down, so the sentence would mislead
        if 0 < count == total and not bound:
            yield "Every Service survives every single node failure."
        elif count:
            verb = plural(count, "survives", "survive")
            yield f"{bound}{count} of {counted(total, 'Service')} {verb} every single node failure."
        elif total:
            yield "No Service survives every single node failure."


def _may_miss_races(result: Survival) -> bool:
    """Return True if a node failure preempts pods, and scheduling orders were not compared for every node."""
    preempts = any(damage.has_preemption for damage in result.damages if damage.kind == ONE_NODE)
    return bool(result.at_risk) or (preempts and (result.is_unsafe or bool(result.uncompared)))


def _area_outages(result: Survival) -> Iterator[str]:
    """Yield a sentence on the zones and regions that are single points of failure, if any."""
    if areas := _unsafe_areas(result):
        count = sum(len(result.single_points(kind)) for kind in AREAS)
        yield f"{listed(areas)} {_single_points(count)}."


def _unsafe_pairs(result: Survival) -> Iterator[str]:
    """Yield a sentence on how many node pairs cause outages that neither node causes alone, if any."""
    if pairs := [pair for pair in result.harmful_pairs() if pair.felt]:
        possible = result.possible[TWO_NODES]
        is_complete = result.count(TWO_NODES, EvaluationMethod.SIMULATED, EvaluationMethod.SCREENED) == possible
        share = f"{'' if is_complete else 'At least '}{len(pairs)} of {counted(possible, 'node pair')}"
        outages = "additional outages" if result.single_points() else "outages"
        yield f"{share} {plural(len(pairs), 'causes', 'cause')} {outages}."


def _caveats(result: Survival) -> Iterator[str]:
    yield from drift_caveats(result.drift)
    if result.beginning is not None and result.beginning.lacks_pods:
        yield "The snapshot has no pods, so gxsim placed them."
    if not result.has_services:
        yield f"{result.namespace or 'The input'} has no Services."
    if not result.lacks_nodes:
        yield from coverage_caveats(result)
    if _may_miss_races(result) and not result.at_risk:
        yield "Other pods may be preempted in another scheduling order; gxsim lose compares orders."
    if result.anyway:
        yield f"Down at times even without a failure: {listed(result.anyway, 2)}."
    if result.score.closed or result.score.is_too_large:
        yield score_notes(result.score)[0]
    if result.region_label or ZONES in result.asked or REGIONS in result.asked:
        yield from map(as_sentence, result.warnings)
    if result.domains:
        yield "Not simulated: the Model's failure domains; use gxsim lose domain/NAME."


def _next_command(result: Survival, options: Sequence[str], *, has_patches: bool) -> list[str]:
    """Suggest ``check`` during an outage, a plan if there are patches, or else ``lose`` for the worst failure."""
    if result.already_down:
        return ["check"]
    if has_patches:
        return ["survive", *options, "--out", "plan"]
    for node in result.at_risk:
        return ["lose", node, *options]
    for kind in (ONE_NODE, ZONES):
        for worst in result.harmful(kind)[:1]:
            return ["lose", worst.label if kind == ONE_NODE else f"zone/{worst.failure.name}", *options]
    return ["lose", result.nodes[0], *options] if result.has_one_node else []


def _notes_grid(result: Survival) -> Grid:
    notes = [*map(as_sentence, result.warnings), *score_notes(result.score), groups_note(result.groups)]
    return Grid(name="notes", title="Coverage", columns=(Heading("Note"),), rows=tuple(map(row, notes)))


def _document(result: Survival) -> dict[str, Any]:
    return tables_document(
        "SurviveResult",
        result.tables.values(),
        warnings=result.warnings,
        groups=result.groups,
        safe=result.is_safe,
        down_before=tuple(result.down_before),
        anyway=result.anyway,
        verdict=str(result.verdict),
        resilient_percent=result.resilient_percent,
        score_percent=result.score.percent,
        score_notes=score_notes(result.score),
    )
