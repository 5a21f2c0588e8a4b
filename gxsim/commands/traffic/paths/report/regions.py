"""Latency by region in ``gxsim paths``, and what local routing would change."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.questions.scenario.traffic_problems import Tables, format_rate, step_name
from gxsim.commands.traffic.paths.fixes import LOCAL_POLICY
from gxsim.commands.traffic.paths.local_routing import LOCAL_ROUTING, LOCAL_SERVICES, LocalRoutingRow
from gxsim.commands.traffic.paths.simulate import LocalOverload
from gxsim.report.capacity.names import join_names
from gxsim.report.common.block import Block
from gxsim.report.sections.request_grids import NO_VALUE, quantile_cell, success_cell
from gxsim.report.text.formatting import latency, listed
from gxsim.report.text.grid import Cell, Grid, Tone, headings, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.traffic.results.tables import ALL, PATHS, PathRow
from gxsim.util.sentences import Option, Sentence

REGIONS = "regions"
MIN_CHANGE_SHARE = 0.05  # a smaller change of latency or capacity is neither a gain nor a loss


def regions_grid(tables: Tables) -> Grid:
    """Tabulate success and latency by population, with the effect of local routing if it is proposed."""
    trials = {trial.population: trial for trial in LOCAL_ROUTING.read(tables) if trial.path == ALL}
    columns = headings(PATHS, "population", "rate", "answered_percent", "p50_s", "p99_s")
    if trials:
        columns += headings(LOCAL_ROUTING, "local_p50_s", "local_p99_s")
    rows = []
    for users in _first_phases(tables):
        cells = [success_cell(users), quantile_cell(users, "p50"), quantile_cell(users, "p99")]
        if trials:
            trial = trials[users.population]
            cells += [_change_cell(trial.p50_s, trial.local_p50_s), _change_cell(trial.p99_s, trial.local_p99_s)]
        rows.append(row(users.population, format_rate(users.rate), *cells))
    return Grid(name=REGIONS, title="Latency by region", columns=columns, rows=tuple(rows))


def _first_phases(tables: Tables) -> list[PathRow]:
    """Return each population's row of the first phase for all paths together, the slowest first."""
    phases = dict[str, PathRow]()
    for phase in PATHS.read(tables):
        if phase.path == ALL and phase.population != ALL:
            phases.setdefault(phase.population, phase)
    return sorted(phases.values(), key=lambda phase: -(phase.p50_s or 0))


def _relative_change(old_s: float | None, new_s: float | None) -> float | None:
    """Return the relative change of the quantile *name* in a row of ``local_routing``, or None if it is unknown."""
    return new_s / old_s - 1 if old_s and new_s is not None else None


def _change_cell(old_s: float | None, new_s: float | None) -> Cell:
    change = _relative_change(old_s, new_s)
    if change is None:
        return NO_VALUE
    tone: Tone = "bad" if change > 0 else "good"
    return Cell(f"{latency(new_s)} ({round(100 * change):+d}%)", tone if abs(change) >= MIN_CHANGE_SHARE else "")


def local_routing_blocks(tables: Tables, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block with who gains and who loses by ``externalTrafficPolicy: Local``, if it is among *fixes*."""
    services = LOCAL_SERVICES.read(tables)
    if not (local_fixes := select_fixes(fixes, [LOCAL_POLICY])):
        return
    sentences = ["Requests are forwarded to pods on any node."]
    sentences += _describe_extremes(LOCAL_ROUTING.read(tables))
    old_rate, new_rate = services[0].saturation_rate, services[0].local_saturation_rate
    if old_rate and new_rate is not None and math.isfinite(old_rate) and new_rate < (1 - MIN_CHANGE_SHARE) * old_rate:
        sentences.append(f"Capacity falls to {format_rate(new_rate)}.")
    title = f"{listed([service.service for service in services], 2)}: routing between nodes adds latency"
    yield Block(title=title, why=" ".join(sentences), fixes=local_fixes)


def describe_local_overload(overload: LocalOverload | None) -> Iterator[str]:
    """Yield why local routing is not proposed, if it would overload a step."""
    if overload:
        step, rate = join_names([step_name(overload.step)], 24), format_rate(overload.rate)
        effect = f"externalTrafficPolicy: Local would overload {step} above {rate}"
        yield Sentence(f"{effect}. Simulate it with ", Option("--load", f"{overload.safe_load:g}x"), ".")


def _describe_extremes(trials: Sequence[LocalRoutingRow]) -> Iterator[str]:
    """Yield a sentence on the path and population whose median gains most time overall, and the one that loses most."""

    def added_s(trial: LocalRoutingRow) -> float:
        return trial.sent * ((trial.local_p50_s or 0.0) - (trial.p50_s or 0.0))

    def describe(trial: LocalRoutingRow) -> str:
        return f"{trial.population} {latency(trial.p50_s)} → {latency(trial.local_p50_s)}"

    changed = [
        trial
        for trial in trials
        if ALL not in (trial.path, trial.population)
        and abs(_relative_change(trial.p50_s, trial.local_p50_s) or 0) >= MIN_CHANGE_SHARE
    ]
    if not changed:
        return
    winner, loser = min(changed, key=added_s), max(changed, key=added_s)
    text = f"With local routing, median latency of {winner.path}: {describe(winner)}"
    if loser is not winner and added_s(loser) > 0:
        path = "" if loser.path == winner.path else f"{loser.path}: "
        text += f", but {path}{describe(loser)}"
    yield f"{text}."


def local_routing_grids(tables: Tables) -> Iterator[Grid]:
    """Yield the detail tables on local routing. They have no rows unless it is proposed."""
    yield draw_table(
        LOCAL_ROUTING.build(trial for trial in LOCAL_ROUTING.read(tables) if trial.p50_s is not None),
        "Latency with externalTrafficPolicy: Local",
        "path",
        "population",
        ("p50_s", lambda trial: latency(trial.p50_s)),
        ("local_p50_s", lambda trial: _change_cell(trial.p50_s, trial.local_p50_s)),
        ("p99_s", lambda trial: NO_VALUE if trial.p99_s is None else latency(trial.p99_s)),
        ("local_p99_s", lambda trial: _change_cell(trial.p99_s, trial.local_p99_s)),
    )
    yield draw_table(
        LOCAL_SERVICES.build(LOCAL_SERVICES.read(tables)),
        "Services for local routing",
        "service",
        "min_pods",
        ("health_checked", lambda service: "yes" if service.health_checked else Cell("no", "warn")),
    )
