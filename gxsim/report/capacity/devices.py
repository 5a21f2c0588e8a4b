"""Show how many GPUs and other devices are used, free and stranded."""

from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gxsim.analysis.placement.devices import DEVICES, count_devices, is_accelerator
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Table
from gxsim.report.text.grid import Cell, Grid, headings, row

MAX_DEVICE_FACTS = 3
COUNTS = ("allocatable", "used", "free", "stranded")


class DeviceTotals(NamedTuple):
    """The devices of a node or a cluster. ``stranded`` is part of ``free``."""

    allocatable: int = 0
    used: int = 0
    free: int = 0
    stranded: int = 0

    def describe(self) -> str:
        stranded = f" ({self.stranded} stranded for lack of CPU or memory)" if self.stranded else ""
        return f"{self.used} of {self.allocatable} used, {self.free} free{stranded}"


def sum_devices(totals: Iterable[DeviceTotals]) -> DeviceTotals:
    return DeviceTotals(*map(sum, zip(*totals, strict=True)))


def count_gpus_by_node(state: ClusterState) -> dict[int, DeviceTotals]:
    """Count the accelerators of all types together, by the row of each node that has some."""
    by_node = defaultdict[int, list[DeviceTotals]](list)
    for use in count_devices(state):
        if is_accelerator(use.device):
            by_node[use.node].append(DeviceTotals(use.allocatable, use.used, use.free, use.stranded))
    return {node: sum_devices(totals) for node, totals in by_node.items()}


def describe_devices(devices: Table | None, when: str = "") -> Iterator[str]:
    """Yield a sentence on each of the most numerous types in the table *devices*. *when* follows the type's name.

    Types other than accelerators are left out unless some are in use.
    """
    by_type = defaultdict[str, list[DeviceTotals]](list)
    for entry in devices.rows() if devices else ():
        by_type[entry["device"]].append(DeviceTotals(*(entry[name] for name in COUNTS)))
    totals = {device: sum_devices(nodes) for device, nodes in by_type.items()}
    shown = [device for device, total in totals.items() if total.used or is_accelerator(device)]
    for device in sorted(shown, key=lambda device: -totals[device].allocatable)[:MAX_DEVICE_FACTS]:
        yield f"{device}{when}: {totals[device].describe()}."


def device_grids(devices: Table | None) -> list[Grid]:
    """Tabulate the devices of each node, if any has some."""
    if not devices:
        return []
    rows = tuple(
        row(
            *(str(entry[name]) for name in ("node", "device", "allocatable", "used", "free")),
            Cell(str(entry["stranded"]), "warn" if entry["stranded"] else ""),
        )
        for entry in devices.rows()
    )
    return [Grid(name=DEVICES.name, title="Devices", columns=headings(DEVICES, "node", "device", *COUNTS), rows=rows)]
