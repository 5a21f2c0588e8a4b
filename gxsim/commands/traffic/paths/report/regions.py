"""Latency by region in ``gxsim paths``, and what local routing would change."""

import math
from collections.abc import Iterator, Sequence

from gxsim.analysis.base.fix_table import Fix, select_fixes
from gxsim.analysis.scenario.traffic_problems import Row, Tables, format_rate, step_name, table_rows
from gxsim.commands.traffic.paths.fixes import LOCAL_POLICY
from gxsim.commands.traffic.paths.local_routing import LOCAL_ROUTING, LOCAL_SERVICES
from gxsim.commands.traffic.paths.simulate import LocalOverload
from gxsim.report.capacity.names import join_names
from gxsim.report.common.block import Block
from gxsim.report.sections.request_grids import NO_VALUE, quantile_cell, success_cell
from gxsim.report.text.formatting import latency, listed
from gxsim.report.text.grid import Cell, Grid, Tone, headings, row
from gxsim.traffic.results.tables import ALL, PATHS
from gxsim.util.sentences import Option, Sentence

REGIONS = "regions"
MIN_CHANGE_SHARE = 0.05  # a smaller change of latency or capacity is neither a gain nor a loss


def regions_grid(tables: Tables) -> Grid:
    """Tabulate success and latency by population, with the effect of local routing if it is proposed."""
    trials = {trial["population"]: trial for trial in table_rows(tables, LOCAL_ROUTING.name) if trial["path"] == ALL}
    columns = headings(PATHS, "population", "rate", "answered_percent", "p50_s", "p99_s")
    if trials:
        columns += headings(LOCAL_ROUTING, "local_p50_s", "local_p99_s")
    rows = []
    for users in _first_phases(tables):
        cells = [success_cell(users), quantile_cell(users, "p50"), quantile_cell(users, "p99")]
        if trials:
            cells += [_change_cell(trials[users["population"]], name) for name in ("p50", "p99")]
        rows.append(row(users["population"], format_rate(users["rate"]), *cells))
    return Grid(name=REGIONS, title="Latency by region", columns=columns, rows=tuple(rows))


def _first_phases(tables: Tables) -> list[Row]:
    """Return each population's row of the first phase for all paths together, the slowest first."""
    phases = dict[str, Row]()
    for phase in tables["paths"].rows():
        if phase["path"] == ALL and phase["population"] != ALL:
            phases.setdefault(phase["population"], phase)
    return sorted(phases.values(), key=lambda phase: -(phase["p50_s"] or 0))


def _relative_change(trial: Row, name: str) -> float | None:
    """Return the relative change of the quantile *name* in a row of ``local_routing``, or None if it is unknown."""
    old_s, new_s = trial[f"{name}_s"], trial[f"local_{name}_s"]
    return new_s / old_s - 1 if old_s and new_s is not None else None


def _change_cell(trial: Row, name: str) -> Cell:
    change = _relative_change(trial, name)
    if change is None:
        return NO_VALUE
    tone: Tone = "bad" if change > 0 else "good"
    text = f"{latency(trial[f'local_{name}_s'])} ({round(100 * change):+d}%)"
    return Cell(text, tone if abs(change) >= MIN_CHANGE_SHARE else "")


def local_routing_blocks(tables: Tables, fixes: Sequence[Fix]) -> Iterator[Block]:
    """Yield a block with who gains and who loses by ``externalTrafficPolicy: Local``, if it is among *fixes*."""
    services = table_rows(tables, LOCAL_SERVICES.name)
    if not (local_fixes := select_fixes(fixes, [LOCAL_POLICY])):
        return
    sentences = ["Requests are forwarded to pods on any node."]
    sentences += _describe_extremes(table_rows(tables, LOCAL_ROUTING.name))
    old_rate, new_rate = services[0]["saturation_rate"], services[0]["local_saturation_rate"]
    if math.isfinite(old_rate) and new_rate < (1 - MIN_CHANGE_SHARE) * old_rate:
        sentences.append(f"Capacity falls to {format_rate(new_rate)}.")
    title = f"{listed([service['service'] for service in services], 2)}: routing between nodes adds latency"
    yield Block(title=title, why=" ".join(sentences), fixes=local_fixes)


def describe_local_overload(overload: LocalOverload | None) -> Iterator[str]:
    """Yield why local routing is not proposed, if it would overload a step."""
    if overload:
        step, rate = join_names([step_name(overload.step)], 24), format_rate(overload.rate)
        effect = f"externalTrafficPolicy: Local would overload {step} above {rate}"
        yield Sentence(f"{effect}. Simulate it with ", Option("--load", f"{overload.safe_load:g}x"), ".")


def _describe_extremes(trials: Sequence[Row]) -> Iterator[str]:
    """Yield a sentence on the path and population whose median gains most time overall, and the one that loses most."""

    def added_s(trial: Row) -> float:
        return float(trial["sent"] * (trial["local_p50_s"] - trial["p50_s"]))

    def describe(trial: Row) -> str:
        return f"{trial['population']} {latency(trial['p50_s'])} → {latency(trial['local_p50_s'])}"

    changed = [
        trial
        for trial in trials
        if ALL not in (trial["path"], trial["population"])
        and abs(_relative_change(trial, "p50") or 0) >= MIN_CHANGE_SHARE
    ]
    if not changed:
        return
    winner, loser = min(changed, key=added_s), max(changed, key=added_s)
    text = f"With local routing, median latency of {winner['path']}: {describe(winner)}"
    if loser is not winner and added_s(loser) > 0:
        path = "" if loser["path"] == winner["path"] else f"{loser['path']}: "
        text += f", but {path}{describe(loser)}"
    yield f"{text}."


def local_routing_grids(tables: Tables) -> Iterator[Grid]:
    """Yield the detail tables on local routing. They have no rows unless it is proposed."""
    rows = tuple(
        row(
            trial["path"],
            trial["population"],
            latency(trial["p50_s"]),
            _change_cell(trial, "p50"),
            NO_VALUE if trial["p99_s"] is None else latency(trial["p99_s"]),
            _change_cell(trial, "p99"),
        )
        for trial in table_rows(tables, LOCAL_ROUTING.name)
        if trial["p50_s"] is not None
    )
    columns = headings(LOCAL_ROUTING, "path", "population", "p50_s", "local_p50_s", "p99_s", "local_p99_s")
    yield Grid(name=LOCAL_ROUTING.name, title="Latency with externalTrafficPolicy: Local", columns=columns, rows=rows)
    rows = tuple(
        row(service["service"], str(service["min_pods"]), "yes" if service["health_checked"] else Cell("no", "warn"))
        for service in table_rows(tables, LOCAL_SERVICES.name)
    )
    columns = headings(LOCAL_SERVICES, "service", "min_pods", "health_checked")
    yield Grid(name=LOCAL_SERVICES.name, title="Services for local routing", columns=columns, rows=rows)
