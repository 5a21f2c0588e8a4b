"""Show how many GPUs and other devices are used, free and stranded."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from gxsim.analysis.fit.placement.devices import DeviceRow, count_devices, is_accelerator
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Table
from gxsim.report.text.grid import Grid, keep_constant_columns
from gxsim.report.text.table_drawing import draw_table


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


def describe_devices(devices: Table[DeviceRow] | None) -> Iterator[str]:
    """Yield a sentence on each type in the table *devices* of which some are free, but cannot be used."""
    stranded = Counter[str]()
    for entry in devices.records() if devices else ():
        if is_accelerator(entry.device):
            stranded[entry.device] += entry.stranded
    for device, count in (+stranded).items():
        yield f"{count} free {device} cannot be used, for lack of CPU or memory on the same node."


def device_grids(devices: Table[DeviceRow] | None) -> list[Grid]:
    """Tabulate the devices of each node, if any has some."""
    return [keep_constant_columns(draw_table(devices, "Devices", *devices.columns))] if devices else []
