"""The tables and sentences on storage: what PVCs request, and what Longhorn, Ceph and local disks supply."""

from collections import defaultdict
from collections.abc import Iterator

from gxsim.analysis.fit.placement.storage_requests import StorageClassRow, StorageRequestRow
from gxsim.analysis.fit.placement.storage_supply import CEPH, LOCAL, LONGHORN
from gxsim.analysis.fit.placement.totals import CapacityTotals
from gxsim.report.common.unknown import UNKNOWN_CELL
from gxsim.report.text.grid import Cell, Grid, Heading, keep_constant_columns, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.simulation.storage.replica_disks import GIB
from gxsim.util.units import counted, human_bytes, listed

NOUNS = {LONGHORN: "disk", CEPH: "pool", LOCAL: "node"}
MAX_DESCRIBED_CLASSES = 2


def list_measured_classes(capacity: CapacityTotals) -> list[StorageClassRow]:
    """List the rows of ``storage_by_class`` whose largest new volume is known."""
    return [entry for entry in capacity.storage_by_class.records() if entry.largest_volume_bytes is not None]


def describe_storage(capacity: CapacityTotals) -> Iterator[str]:
    """Yield sentences on the largest classes whose supply is known. Classes with the same figures share one."""
    classes = defaultdict[str, list[str]](list)
    for entry in list_measured_classes(capacity):
        classes[_format_largest(entry)].append(entry.storage_class)
    for size, names in list(classes.items())[:MAX_DESCRIBED_CLASSES]:
        yield f"The largest new volume of class {listed(names, 2)} that fits is {size}."


def storage_grids(capacity: CapacityTotals) -> list[Grid]:
    """Build those tables on storage that have rows."""
    grids = classes_grid(capacity), storage_requests_grid(capacity), supply_grid(capacity)
    return [grid for grid in grids if grid.rows]


def classes_grid(capacity: CapacityTotals) -> Grid:
    """Tabulate the requests of each StorageClass, and the supply if that of any is known."""
    table = capacity.storage_by_class
    entries = sorted(table.records(), key=lambda entry: entry.largest_volume_bytes is None)
    has_supply = any(entry.size_bytes or entry.largest_volume_bytes is not None for entry in entries)
    columns = [Heading("Storage class"), *_request_headings()]
    if has_supply:
        columns += [Heading("Capacity"), Heading("Allocated", numeric=True), Heading("Largest new volume")]
    rows = tuple(
        row(entry.storage_class, *_request_cells(entry), *(_supply_cells(entry) if has_supply else ()))
        for entry in entries
    )
    return Grid(name=table.name, title="Storage by class", columns=tuple(columns), rows=rows)


def storage_requests_grid(capacity: CapacityTotals) -> Grid:
    """Tabulate what the PVCs of each group request."""
    table, keys = capacity.storage_requests, capacity.grouping.keys
    columns = (*(Heading(key.noun.capitalize()) for key in keys), Heading("Storage class"), *_request_headings())
    rows = tuple(
        row(*(entry.group, entry.subgroup)[: len(keys)], entry.storage_class, *_request_cells(entry))
        for entry in table.records()
    )
    return Grid(name=table.name, title=f"Storage by {capacity.grouping.noun}", columns=columns, rows=rows)


def supply_grid(capacity: CapacityTotals) -> Grid:
    """Tabulate each Longhorn disk, Ceph pool and node with local volumes."""
    grid = draw_table(
        capacity.storage_supply,
        "Storage supply",
        "system",
        ("node", lambda supply: supply.node or "–"),
        ("name", lambda supply: supply.name or "–"),
        *("size_bytes", "scheduled_bytes", "used_bytes", "schedulable_bytes"),
    )
    return keep_constant_columns(grid)


def _request_headings() -> list[Heading]:
    return [Heading(title, numeric=True, keep_if_constant=True) for title in ("PVCs", "Requested")]


def _request_cells(entry: StorageRequestRow | StorageClassRow) -> tuple[str, Cell]:
    return str(entry.claims), _size_cell(entry.requests_storage_bytes)


def _supply_cells(entry: StorageClassRow) -> tuple[str | Cell, ...]:
    if not entry.size_bytes:
        return UNKNOWN_CELL if entry.system else "–", "–", "–"
    supply = f"{human_bytes(entry.size_bytes)} in {counted(entry.supplies, NOUNS[entry.system])}"
    scheduled, largest_bytes = f"{(entry.scheduled_bytes or 0) / entry.size_bytes:.0%}", entry.largest_volume_bytes
    if largest_bytes is None:
        return supply, scheduled, "–"
    return supply, scheduled, Cell(_format_largest(entry), "" if largest_bytes >= GIB else "warn")


def _format_largest(entry: StorageClassRow) -> str:
    """Format the largest new volume in whole Gi, rounded down, so that a PVC of that size fits."""
    size_gi = (entry.largest_volume_bytes or 0) // GIB
    replicas = f" ({counted(entry.replicas, 'replica')})" if entry.replicas else ""
    return f"{size_gi}Gi{replicas}" if size_gi else f"none{replicas}"


def _size_cell(size_bytes: int | None) -> Cell:
    return UNKNOWN_CELL if size_bytes is None else Cell(human_bytes(size_bytes))
