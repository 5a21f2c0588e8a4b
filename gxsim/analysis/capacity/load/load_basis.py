"""The basis of a load factor: the source of its usage, and the limits that the input does not show."""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.load.load_placement import LoadPlacer
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.kube.demand.supply import NO_ROW, CpuModel
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.simulation.results.overloads import Basis, Resource

MIN_COVERAGE = 0.5  # of the requested CPU, for load to lead an answer


class UsageSource(StrEnum):
    """Usage in the Model is assumed, unless its source starts with "measured". The values appear in result tables."""

    NONE = ""
    MEASURED = "measured"
    MIXED = "partly assumed"
    ASSUMED = "assumed"


class Unseen(StrEnum):
    """A limit that could not be checked for some or all workloads. The values appear in result tables."""

    CPU = "CPU"
    MEMORY = "memory"
    MEMORY_GROWTH = "memory growth with load"
    STATIONS = "threads"
    POOLS = "connection pools"
    LEDGER = "the ledger"


class LoadBasis(NamedTuple):
    """The ``source`` of the usage, the ``unseen`` limits, and the steps of paths whose workers are unknown."""

    source: UsageSource = UsageSource.NONE
    unseen: Sequence[Unseen] = ()
    unknown_steps: Sequence[str] = ()
    has_rates: bool = False  # whether a limit follows from a rate of requests or writes

    @property
    def is_upper_bound(self) -> bool:
        """True if unknown CPU usage, or unknown workers and their pools, may run out before any known limit."""
        return Unseen.CPU in self.unseen or Unseen.STATIONS in self.unseen


def measure_coverage(cpu: CpuModel, scope: LoadScope) -> float:
    """Return the share of the CPU requests in *scope* that belongs to pods with known usage.

    The pods of Jobs, bare pods and those that an operator keeps on each node have no row in the demand. If they were
    measured, their usage counts on their nodes and stays the same under any load.
    """
    if not cpu.demand:
        return 0.0
    if scope.workload:
        return 1.0
    state = cpu.state
    is_counted = state.pod_active & (state.pod_node >= 0) & ~state.details.pod_static[: len(state.pod_active)]
    if scope.namespace:
        is_counted &= np.isin(state.pod_template, state.templates_in(scope.namespace))
    weights, is_known, table = cpu.weight * is_counted, cpu.rows != NO_ROW, state.cluster.measured.table
    for pod in np.flatnonzero(is_counted & ~is_known).tolist() if table else ():
        usage = table.get(pod_workload_key(state, pod))
        is_known[pod] = usage is not None and usage.pod.cpu_milli is not None
    return float(weights[is_known].sum() / max(weights.sum(), 1.0))


def describe_basis(placer: LoadPlacer) -> LoadBasis:
    """Describe the input for the workloads that follow the load of *placer*."""
    meter, rows = placer.meter, np.flatnonzero(placer.follows).tolist()
    state, model, usage = meter.state, meter.model, PodUsage(meter.model.usage)
    entries = {row: meter.demand.entries[row] for row in rows if row < len(meter.demand)}
    keys = [entry.workload.key for entry in entries.values()]
    measured_bytes = state.cluster.measured.max_memory_bytes
    lacks_memory = not all(usage.for_workload(state, key) or key in measured_bytes for key in keys)
    has_stations = any(limit.resource is Resource.WORKERS for limit in meter.limits)
    channels = sum(limit.resource is Resource.LEDGER for limit in meter.limits)
    is_unseen = {
        Unseen.CPU: not entries,
        Unseen.MEMORY: not entries or lacks_memory,
        Unseen.MEMORY_GROWTH: not lacks_memory and not entries.keys() <= meter.memory_growths.keys(),
        Unseen.STATIONS: not (meter.knows_workers and placer.scope.requests.paths),
        Unseen.POOLS: not meter.knows_pools,
        Unseen.LEDGER: channels < len(model.ledgers),
    }
    return LoadBasis(
        source=_find_source([entry.is_measured for row, entry in entries.items() if row < len(meter.usage)]),
        unseen=[limit for limit in Unseen if is_unseen[limit]],
        unknown_steps=meter.unknown_steps if has_stations else (),
        has_rates=any(meter.limits[row].basis in (Basis.MEASURED_RATE, Basis.ASSUMED_RATE) for row in rows),
    )


def _find_source(is_measured: Sequence[bool]) -> UsageSource:
    if not is_measured:
        return UsageSource.NONE
    if all(is_measured):
        return UsageSource.MEASURED
    return UsageSource.MIXED if any(is_measured) else UsageSource.ASSUMED
