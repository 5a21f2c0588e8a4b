"""Filter grids and JSON tables by namespace, for the option ``-n``."""

from collections.abc import Collection
from dataclasses import dataclass, replace

from gxsim.model.base.table import find_subject_columns
from gxsim.report.common.document import TableDocument
from gxsim.report.text.grid import Cell, Grid
from gxsim.simulation.results.scope import NamespaceScope


@dataclass(frozen=True, slots=True)
class NamespaceFilter:
    """Drops the rows whose subject is outside ``scope``, except in the grids and tables named in ``unfiltered_tables``.

    Only the columns that name a subject are read, so rows about nodes or the cluster are kept.
    """

    scope: NamespaceScope
    unfiltered_tables: Collection[str] = ()

    def filter_grid(self, grid: Grid) -> Grid:
        """Return *grid* without the rows of other namespaces."""
        if grid.name in self.unfiltered_tables:
            return grid
        names = ["" if heading.numeric else heading.name for heading in grid.columns]
        positions = {name: names.index(name) for name in (*find_subject_columns(names), "kind") if name in names}

        def is_kept(cells: tuple[Cell, ...]) -> bool:
            return self.scope.has_row({name: cells[index].text for name, index in positions.items()})

        return replace(grid, rows=tuple(filter(is_kept, grid.rows)))

    def filter_table(self, document: TableDocument) -> TableDocument:
        """Return a JSON table without the rows of other namespaces."""
        if document.table.name in self.unfiltered_tables:
            return document
        return TableDocument(self.scope.filter_table(document.table))
