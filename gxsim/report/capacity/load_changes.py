"""Report what ``size --load`` raises besides nodes."""

from collections.abc import Iterator

from gxsim.analysis.capacity.sizing.load_changes import LOAD_CHANGES, LoadChanges
from gxsim.report.text.grid import Grid, Heading, row


def load_change_grids(changes: LoadChanges | None) -> Iterator[Grid]:
    if changes:
        rows = tuple(row(r["subject"], r["limited_by"], r["options"] or "decide") for r in changes.table.rows())
        columns = (Heading("Object"), Heading("Limited by"), Heading("Options that make the change"))
        yield Grid(name=LOAD_CHANGES.name, title="Changes for this load", columns=columns, rows=rows)
