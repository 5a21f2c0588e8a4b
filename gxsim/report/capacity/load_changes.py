"""Report what ``size --load`` raises besides nodes."""

from collections.abc import Iterator

from gxsim.analysis.capacity.load_relief import Lever
from gxsim.analysis.capacity.sizing.load_changes import LOAD_CHANGES, LoadChanges
from gxsim.report.common.answer import FixLine
from gxsim.report.common.proposals import proposal_fix
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid, Heading, row

MAX_FIXES = 3
SETTINGS = {
    Lever.REPLICAS: "the replicas",
    Lever.MIN_REPLICAS: "minReplicas",
    Lever.CPU_LIMIT: "the CPU limit",
    Lever.MEMORY_LIMIT: "the memory limit",
    Lever.CPU_REQUEST: "the CPU request",
}


def load_change_fixes(changes: LoadChanges | None) -> Iterator[FixLine]:
    """Yield the first decision, and the raises. If there are many, refer to their table."""
    if changes is None:
        return
    if proposal := changes.proposal:
        yield proposal_fix(proposal)
    if len(changes.raises) > MAX_FIXES:
        settings = listed(list(dict.fromkeys(SETTINGS[relief.lever] for relief in changes.raises)))
        yield FixLine(f"Raise {settings}; --table {LOAD_CHANGES.name} has the values.")
    else:
        for relief in changes.raises:
            yield FixLine(f"Raise {SETTINGS[relief.lever]} of {relief.cause.subject} to {relief.quantity}.")
    for key, limits in changes.quotas.items():
        yield FixLine(f"Raise quota {key} to {listed([f'{name}={amount}' for name, amount in limits.items()])}.")


def load_change_grids(changes: LoadChanges | None) -> Iterator[Grid]:
    if changes:
        rows = tuple(row(r["subject"], r["limited_by"], r["options"] or "decide") for r in changes.table.rows())
        columns = (Heading("Object"), Heading("Because of"), Heading("Options"))
        yield Grid(name=LOAD_CHANGES.name, title="Changes for this load", columns=columns, rows=rows)
