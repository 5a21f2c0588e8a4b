"""The tables of ``gxsim survive``: the damage of each failure, worst first."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import (
    AREAS,
    FULL_PERCENT,
    ONE_NODE,
    REGIONS,
    SPOT_POOLS,
    TWO_NODES,
    ZONES,
    Damage,
    EvaluationMethod,
)
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fit.utilisation.meter import has_load
from gxsim.commands.failures.survive.report.root_causes import root_causes_grid
from gxsim.commands.failures.survive.result import REGION, ZONE_LABELS, Survival, SurvivalRow
from gxsim.report.common.unknown import AT_LEAST, UNKNOWN_CELL, usage_note
from gxsim.report.failures.applications import applications_grid, exceptions_grid
from gxsim.report.failures.impacts import ShortNames, background_clause
from gxsim.report.failures.overloads import overload_clause
from gxsim.report.sections.node_pools import describe_pool_response
from gxsim.report.text.formatting import approximate_range, counted, listed, percent, plural
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, Wrapping, drop_constant_columns, row
from gxsim.report.text.short_names import MAX_ROW_NAMES, list_whole_names
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.dependencies.graph import CHANNEL, DNS, PATH, SERVICE
from gxsim.simulation.reasons.causes import format_cause
from gxsim.util.sentences import Option, Sentence

TABLE_WIDTH = 82  # what the column "Stay down" and the gaps leave of 100
MIN_IMPACT_WIDTH = 24
MAX_OWNERS_WIDTH = 18
HOW_TO_SIMULATE_MORE = Sentence(" To simulate more, raise ", Option("--max-losses"), ".")


def area_noun(result: Survival, kind: str) -> str:
    """Name a *kind* of failure domain. ``--region`` may stand for zones, or for any other node label."""
    if kind == SPOT_POOLS:
        return "Spot pool"
    label = result.region_label if kind == REGIONS else ""
    if label in ("", REGION):
        return kind
    return ZONES if label in ZONE_LABELS else f"{label} group"


def main_grid(result: Survival) -> Grid:
    """Tabulate the settled causes of a cluster without risks, or else the areas or pairs that do damage."""
    damages = list(filter(_is_listed, result.harmful()))
    if result.already_down and not damages:
        return drop_constant_columns(_already_down_grid(result))
    owners = result.owners_of if result.owner_label else None
    grid = root_causes_grid(result.assessment, owners, is_ok=result.verdict is Verdict.OK)
    if len(grid.rows) > grid.minor_rows or result.judge.suite.relaxes:
        return grid
    areas = [damage for kind in AREAS for damage in result.harmful(kind) if damage.felt or damage.overloads]
    damages = [*areas, *damages] or list(filter(_is_listed, result.harmful_pairs()))
    return _damage_grid(result, "Failures that do damage", damages) if damages else grid


def _is_listed(damage: Damage) -> bool:
    return not all(impact.is_background for impact in damage.impacts)


def describe_impact(damage: Damage, short_name: ShortNames, width: int) -> str:
    """Name what *damage* takes down within *width* characters, worst first."""
    if not damage.felt:
        if clause := overload_clause(damage.impacts, "until repair"):
            return clause
        missing = [f"{counted(damage.pods_short, 'pod')} not replaced"] if damage.pods_short else []
        at_risk = [f"{counted(len(damage.may_fail), 'Service')} may go down"] if damage.may_fail else []
        others = (f"{impact.name} {impact.effect.kind.phrase}" for impact in damage.impacts if impact.is_side_effect)
        text = ", ".join([*at_risk, *missing]) or background_clause(damage.impacts)
        return text or next(others, "dependants may go down")
    named = _named_outages(damage)
    downtimes_s = [downtime_s for impact in named for downtime_s in impact.downtimes_s]
    notes = [approximate_range(downtimes_s)] if downtimes_s and math.inf not in downtimes_s else []
    if damage.method is EvaluationMethod.ESTIMATED:
        notes.append("estimated")
    suffix = f" ({', '.join(notes)})" if notes else ""
    return list_whole_names([*map(short_name.title, named)], width - len(suffix), MAX_ROW_NAMES) + suffix


def _named_outages(damage: Damage) -> list[Impact]:
    """Return the outages that a row names and counts. Cluster DNS stands for its Service."""
    behind_dns = {impact.dependency for impact in damage.felt if impact.vertex == DNS}
    named = [impact for impact in damage.felt if impact.object.kind not in (PATH, CHANNEL)]
    named = [impact for impact in named if impact.object not in behind_dns] or list(damage.felt)
    # By convention, such a Service is the second one of a workload.
    return sorted(named, key=lambda impact: impact.name.endswith("-headless"))


def _failure_name(result: Survival, damage: Damage) -> str:
    if damage.kind in AREAS:
        return f"{area_noun(result, damage.kind)} {damage.failure.name}"
    return " + ".join(damage.nodes)


def _count_outages(damage: Damage) -> str:
    """Count everything that goes down, and the Services among it, which is the number that ``lose`` reports."""
    total, services = len(_named_outages(damage)), sum(impact.object.kind == SERVICE for impact in damage.felt)
    return f"{total} ({counted(services, 'Service')})" if 0 < services < total else str(total)


def _damage_grid(result: Survival, title: str, damages: Sequence[Damage], legend: str = "") -> Grid:
    """Tabulate one row per failure in *damages*: its outage count, how many are permanent, and what goes down."""
    names = [_failure_name(result, damage) for damage in damages]
    counts = [_count_outages(damage) for damage in damages]
    width = TABLE_WIDTH - max(map(len, names), default=0) - max(map(len, ["Outages", *counts]))
    is_single = all(damage.kind == ONE_NODE for damage in damages)
    is_only_overload = all(damage.overloads and not damage.felt for damage in damages)
    columns = [
        Heading("Node" if is_single else "Failure", wrapping=Wrapping.WORDS),
        Heading("Outages", keep_if_constant=not is_only_overload),
        Heading("Down until repair", keep_if_constant=not is_only_overload),
        Heading("Impact", keep_if_constant=True),
    ]
    if result.owner_label:
        columns.append(Heading("Owners", keep_if_constant=True))
        width -= MAX_OWNERS_WIDTH + 2
    rows, short_name = [], ShortNames(result.start.state)
    for name, count, damage in zip(names, counts, damages, strict=True):
        permanent = sum(outage.is_permanent for outage in _named_outages(damage))
        cells: list[str | Cell] = [
            name,
            count,
            str(permanent) if damage.is_timed else UNKNOWN_CELL,
            Cell(describe_impact(damage, short_name, max(width, MIN_IMPACT_WIDTH)), "bad" if permanent else "warn"),
        ]
        if result.owner_label:
            cells.append(list_whole_names(result.owners_of(damage.outages), MAX_OWNERS_WIDTH) or "–")
        rows.append(row(*cells))
    grid = Grid(name="survival", title=title, legend=legend, columns=tuple(columns), rows=tuple(rows))
    return drop_constant_columns(grid) if is_only_overload else grid


def detail_grids(result: Survival) -> Iterator[Grid]:
    """Yield the tables that ``-v`` adds, most useful first."""
    owners = result.owners_of if result.owner_label else None
    yield _already_down_grid(result)
    yield _damage_grid(result, "Failure of a node", result.harmful())
    legend = "Only what neither node takes down alone."
    yield _damage_grid(result, "Failure of two nodes", result.harmful_pairs(), legend)
    for kind in AREAS:
        yield _damage_grid(result, f"Failure of a {area_noun(result, kind)}", result.harmful(kind))
    if result.assessment.open_causes or len(result.assessment.lucky_applications) > 1:
        yield root_causes_grid(result.assessment, owners, may_merge=False)
    yield exceptions_grid(result.assessment)
    if any(cause.dependants for cause in result.root_causes):
        yield applications_grid(result.assessment, owners)
    yield _recovery_grid(result)
    yield _new_nodes_grid(result)
    rows = tuple(row(workload, why) for workload, why in result.never_replaced.items())
    columns = (Heading("Workload"), Heading("Cause", keep_if_constant=True))
    yield Grid(name="not_restartable", title="Pods that cannot restart", columns=columns, rows=rows)


def _new_nodes_grid(result: Survival) -> Grid:
    """Tabulate what node pools do in each failure, except those of several nodes."""
    damages = [damage for damage in result.damages if damage.kind in (ONE_NODE, *AREAS) and damage.pool_tables]
    rows = (
        row(_failure_name(result, damage), fact)
        for damage in damages
        for fact in describe_pool_response(*damage.pool_tables)
    )
    columns = (Heading("Failure"), Heading("Effect", keep_if_constant=True))
    return Grid(name="new_nodes_by_loss", title="Node pools", columns=columns, rows=tuple(rows))


def _already_down_grid(result: Survival) -> Grid:
    rows = [row(name, why, "") for name, why in (*result.down_before.items(), *result.unreachable.items())]
    rows += [row(service.service, service.why, str(service.owner)) for service in result.failing_before.records()]
    rows += [row(name, "down at times without any failure", "") for name in result.anyway]
    columns = (
        Heading("Already down", keep_if_constant=True),
        Heading("Cause", keep_if_constant=True),
        Heading("Owner"),
    )
    return Grid(name="failing_before", title="Already down", columns=columns, rows=tuple(rows))


def _recovery_grid(result: Survival) -> Grid:
    """Tabulate the lost quorums, missing pods and peak node load after each simulated failure."""
    kinds, is_partial = list(result.asked), result.usage.is_partial
    simulated = (failure for failure in result.matrix.records() if failure.method == EvaluationMethod.SIMULATED)
    return draw_table(
        result.matrix,
        "State after each failure",
        (Heading("Failure"), lambda failure: failure.lost),
        (Heading("Quorum lost"), lambda failure: Cell(failure.quorum_lost, "bad") if failure.quorum_lost else "–"),
        (
            Heading("Missing pods", numeric=True, keep_if_constant=True),
            lambda failure: Cell(str(failure.pods_short), "warn" if failure.pods_short else ""),
        ),
        (Heading("Blocked by"), _list_blocking_causes),
        (Heading("Requests", numeric=True), lambda failure: _load_cell(failure.requests_percent, "bad")),
        (Heading("Limits", numeric=True), lambda failure: _load_cell(failure.limits_percent, "warn")),
        (
            Heading("Usage", numeric=True),
            lambda failure: _load_cell(failure.usage_percent, "bad", is_partial=is_partial),
        ),
        rows=sorted(simulated, key=lambda failure: (kinds.index(failure.loss), failure.rank)),
        legend=f"Loads are those of the fullest remaining node. {usage_note(result.usage, 'count as idle')}".strip(),
    )


def _list_blocking_causes(failure: SurvivalRow) -> str:
    return ", ".join(f"{format_cause(cause)} ({count})" for cause, count in failure.causes.counts) or "–"


def _load_cell(share: float | None, tone: Tone, *, is_partial: bool = False) -> Cell:
    """Format the load of the fullest node, in *tone* if it is over capacity. *is_partial* marks it as a lower bound."""
    if share is None:
        return UNKNOWN_CELL
    text = f"{AT_LEAST}{percent(share)}" if is_partial else percent(share)
    return Cell(text, tone if share > FULL_PERCENT else "")


def coverage_caveats(result: Survival) -> list[str]:
    """Say which failures were skipped or only screened on the graph, and for how many the downtimes are estimated."""
    nouns, parts, inconclusive = {ONE_NODE: "nodes", TWO_NODES: "pairs"}, [], 0
    has_demand = has_load(result.start.case.model, result.start.state)
    for kind, simulated in result.asked.items():
        possible, evaluated = result.possible[kind], result.count(kind, *EvaluationMethod)
        if evaluated and simulated < possible:
            parts.append(f"{simulated} of {possible} {nouns.get(kind, f'sets of {kind}')}")
            # The graph yields the pairs that may cause an outage, but no larger sets and no overloads.
            is_covered = kind == TWO_NODES and not has_demand
            inconclusive += result.count(kind, EvaluationMethod.INCONCLUSIVE)
            inconclusive += 0 if is_covered else possible - evaluated
    skips_pairs = result.possible.get(TWO_NODES, 0) > 1 and not result.count(TWO_NODES, *EvaluationMethod)
    if result.verdict.is_error:  # no pair could change that
        skips_pairs = False
    if not parts:
        skipped = Sentence("Skipped node pairs, which could cause outages too.", HOW_TO_SIMULATE_MORE)
        return [skipped] if skips_pairs else []
    rest = [f"{inconclusive} {plural(inconclusive, 'is', 'are')} inconclusive"] if inconclusive else []
    if estimated := result.count(ONE_NODE, EvaluationMethod.ESTIMATED):
        rest.insert(0, f"estimated the downtimes for {counted(estimated, 'node')}")
    others = "; ".join(rest) or "the rest were checked on the dependency graph"
    if skips_pairs:
        others += "; skipped node pairs"
    return [Sentence(f"Simulated {listed(parts)}; {others}.", HOW_TO_SIMULATE_MORE)]
