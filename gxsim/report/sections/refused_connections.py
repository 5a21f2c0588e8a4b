"""The detail table on connections between workloads that NetworkPolicies deny."""

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import Any

from gxsim.model.base.table import Table
from gxsim.report.text.formatting import listed, time_of_day
from gxsim.report.text.grid import Cell, Grid, Heading, heading, headings, row
from gxsim.simulation.results.denied_connections import CONSENSUS, DENIED_CONNECTIONS, KINDS, DeniedConnectionRow

MAX_NAMES = 2


def refusals_grid(table: Table[DeniedConnectionRow] | None, start_s: float) -> Grid:
    """Tabulate the denied connections. *start_s* is the time of day at which the run starts."""
    groups = _group(table.records() if table else ())
    groups.sort(key=lambda group: (not group[0].is_certain, KINDS.index(group[0].kind), -len(group)))
    columns = (
        *headings(DENIED_CONNECTIONS, "kind", "caller", "target", "port"),
        Heading("When"),
        heading(DENIED_CONNECTIONS["policy"]),
        heading(DENIED_CONNECTIONS["source"], 110),
    )
    is_certain = all(group[0].is_certain for group in groups)
    return Grid(
        name=DENIED_CONNECTIONS.name,
        title="Denied connections",
        legend="" if is_certain else "Those marked ? may be denied, and are simulated as allowed.",
        columns=columns,
        rows=tuple(_row(group, start_s) for group in groups),
    )


def _group(connections: Iterable[DeniedConnectionRow]) -> list[list[DeniedConnectionRow]]:
    """Group the callers that are denied the same targets, at the same time and by the same policy."""
    by_caller = defaultdict[tuple[Any, ...], list[DeniedConnectionRow]](list)
    for connection in connections:
        when = connection.from_s, connection.to_s
        denial = connection.is_certain, connection.side, connection.policy
        by_caller[connection.kind, connection.port, when, denial, connection.caller].append(connection)
    groups = defaultdict[tuple[Any, ...], list[DeniedConnectionRow]](list)
    for (kind, *shared, caller), denied in by_caller.items():
        targets = frozenset(connection.target for connection in denied) | ({caller} if kind == CONSENSUS else set())
        groups[kind, *shared, targets] += denied
    return list(groups.values())


def _row(group: Sequence[DeniedConnectionRow], start_s: float) -> tuple[Cell, ...]:
    first = group[0]
    return row(
        Cell(first.kind, "bad") if first.is_certain else Cell(f"{first.kind}?", "warn"),
        _names(connection.caller for connection in group),
        _names(connection.target for connection in group),
        first.port,
        _interval(first.from_s, first.to_s, start_s),
        f"{first.policy.partition(' ')[2]} ({first.side})",
        first.source,
    )


def _names(names: Iterable[str]) -> str:
    """List *names*, writing a shared namespace once: ``shop/cart and web``."""
    first, *others = sorted(set(names))
    prefix = f"{first.rpartition('/')[0]}/"
    is_shared = all(name.startswith(prefix) for name in others)
    return listed([first, *(name.removeprefix(prefix) if is_shared else name for name in others)], MAX_NAMES)


def _interval(from_s: float, to_s: float | None, start_s: float) -> str:
    if to_s is None:
        return f"from {time_of_day(from_s, start_s)}" if from_s else "throughout"
    end = time_of_day(to_s, start_s)
    return f"{time_of_day(from_s, start_s)} to {end}" if from_s else f"until {end}"
