"""Findings about the whole cluster: what is requested, and what room is left, also with one node less."""

from collections.abc import Iterator

from gxsim.gate.change import Change
from gxsim.gate.findings import CLUSTER, WARNING, Finding
from gxsim.observe.table import Table
from gxsim.state import CPU, MEMORY
from gxsim.units import counted, human_bytes, human_cpu, listed


def crowded_nodes(survival: Table) -> list[str]:
    """The nodes whose loss leaves more pods Pending than before, by the table ``survival``."""
    return [row["node_lost"] for row in survival.rows() if (row["new_pending"] or 0) > (row["old_pending"] or 0)]


def capacity_findings(change: Change, survival: Table) -> Iterator[Finding]:
    """More requests, and more pods that stay Pending after the loss of a node."""
    if change.is_restart:
        return
    totals = [side.state.requested.sum(axis=0) for side in (change.restarted, change.new)]
    amounts = ((CPU, "CPU", human_cpu), (MEMORY, "memory", human_bytes))
    more = [f"+{text(totals[1][i] - totals[0][i])} {name}" for i, name, text in amounts if totals[1][i] > totals[0][i]]
    old, new = (max(filter(None, survival.columns[f"{side}_pending"]), default=0) for side in ("old", "new"))
    parts = [f"{listed(more)} requested"] if more else []
    if new > old:
        parts.append(
            f"with one node less {counted(new, 'pod')} {'stays' if new == 1 else 'stay'} Pending, before: {old}"
        )
    if parts:
        text = ": ".join(parts)
        yield Finding(
            object=CLUSTER,
            rule="capacity",
            severity=WARNING,
            before=str(old),
            after=str(new),
            message=text,
            summary=parts[0],
        )
