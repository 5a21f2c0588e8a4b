"""Faults that degrade network links, disks, CPUs and clocks, including network partitions.

Each is stored as one row with its targets, start and end. A (nodes, nodes) matrix per change would be large, could not
describe a single pod, and would make overlapping faults hard to undo.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace

from gxsim.errors import ScenarioError
from gxsim.kube.state.degradation import (
    BANDWIDTH,
    CLOCK_SKEW,
    CPU_STRESS,
    DELAY,
    DISK_SLOW,
    LOSS,
    PARTITION,
    Degradation,
    FaultTargets,
)
from gxsim.model.base.fields import spec
from gxsim.model.spec.fault import Fault, FaultEffect, FaultSelector
from gxsim.simulation.faults.kinds import FaultContext, FaultKind
from gxsim.simulation.faults.targets import select_nodes, select_pods, selects_pods

INDEPENDENT = "messages are simulated independently"
UNLIMITED = "requests are not queued behind each other"

# ---- parameters: ``amounts`` returns the amount and the spread of a Degradation -------------------------------------


@dataclass(frozen=True, slots=True)
class Partition:
    def amounts(self) -> tuple[float, float]:
        return 0.0, 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Delay:
    latency_s: float = spec(doc="Added packet delay, such as 80ms", ge=0)
    jitter_s: float = spec(0.0, doc="Variation of the delay", ge=0)
    correlation_fraction: float = spec(0.0, doc="Correlation between consecutive packets", no_effect=INDEPENDENT)

    def amounts(self) -> tuple[float, float]:
        return self.latency_s, self.jitter_s


@dataclass(frozen=True, slots=True, kw_only=True)
class Loss:
    loss_fraction: float = spec(doc="Percentage of packets dropped, such as 5%")
    correlation_fraction: float = spec(0.0, doc="Correlation between consecutive packets", no_effect=INDEPENDENT)

    def amounts(self) -> tuple[float, float]:
        return self.loss_fraction, 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class Bandwidth:
    rate_bytes_per_s: float = spec(doc="Bandwidth limit, such as 10mbit", gt=0)
    limit_bytes: float | None = spec(None, doc="Maximum number of queued bytes", no_effect=UNLIMITED, small=True)
    buffer_bytes: float | None = spec(None, doc="Maximum burst size in bytes", no_effect=UNLIMITED, small=True)

    def amounts(self) -> tuple[float, float]:
        return self.rate_bytes_per_s, 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class DiskSlow:
    latency_s: float = spec(doc="Added latency per write, such as 50ms", ge=0)

    def amounts(self) -> tuple[float, float]:
        return self.latency_s, 0.0


@dataclass(frozen=True, slots=True, kw_only=True)
class CpuStress:
    """The load, given either as ``cores`` or as ``workers`` and the load of each."""

    cores_milli: int | None = spec(None, doc="Number of cores to keep busy", ge=0)
    workers: int | None = spec(None, doc="Number of threads. Defaults to 1", ge=1)
    load_fraction: float | None = spec(None, doc="Load per worker, as a percentage of one core. Defaults to 100%")

    def __post_init__(self) -> None:
        uses_workers = self.workers is not None or self.load_fraction is not None
        if self.cores_milli is not None and uses_workers:
            raise ValueError("set either cores or workers and load, not both")
        if self.cores_milli is None and not uses_workers:
            raise ValueError("must not be empty; set cores, or workers and load")

    def amounts(self) -> tuple[float, float]:
        """Return the number of busy cores and the number of threads."""
        workers = float(self.workers or 1)
        load = 1.0 if self.load_fraction is None else self.load_fraction
        cores = workers * load if self.cores_milli is None else self.cores_milli / 1000
        return cores, max(workers, math.ceil(cores))


@dataclass(frozen=True, slots=True, kw_only=True)
class ClockSkew:
    offset_s: float = spec(doc="Clock offset, such as 5m (ahead) or -5m (behind)")

    def amounts(self) -> tuple[float, float]:
        return self.offset_s, 0.0


# ---- begin and end --------------------------------------------------------------------------------------------------


def begin_degradation(context: FaultContext, rows: Sequence[int]) -> None:
    """Start the fault on all *rows* at once. If it blocks all traffic between nodes, also start a partition."""
    fault, (amount, spread) = context.fault, context.parameters.amounts()
    near = _near_side(fault, rows)
    degradation = Degradation(
        fault=fault.name,
        action=fault.action,
        amount=amount,
        spread=spread,
        near=near,
        direction=fault.direction,
        begin_s=context.now,
    )
    far = None if fault.target is None else _far_side(context, fault.target, near, severs=degradation.severs)
    degradation = replace(degradation, far=far)
    context.state.degrade(degradation)
    if degradation.severs and near.nodes and (far is None or far.nodes):
        context.components.status.cuts.append(_partition_sides(context, degradation))


def end_degradation(context: FaultContext, rows: Sequence[int]) -> None:
    """End the fault that was started on *rows*."""
    ended = context.state.recover(context.fault.name, _near_side(context.fault, rows), context.now)
    if ended.severs and ended.near.nodes and (ended.far is None or ended.far.nodes):
        context.components.status.cuts.remove(_partition_sides(context, ended))


def _near_side(fault: Fault, rows: Sequence[int]) -> FaultTargets:
    """Return *rows* as the pods or the nodes that *fault* is applied to, depending on its selector."""
    return FaultTargets(pods=tuple(rows)) if selects_pods(fault.selector) else FaultTargets(nodes=tuple(rows))


def _far_side(context: FaultContext, target: FaultSelector, near: FaultTargets, *, severs: bool) -> FaultTargets:
    """Return the pods or nodes that *target* selects as the other end of the faulty links from *near*.

    If it selects only *near*, the fault applies within *near*. The exception is a partition between nodes (*severs*),
    which needs two sides: the result is then empty for one node, and ScenarioError is raised for several.
    """
    if selects_pods(target):
        pods = tuple(select_pods(context.state, target))
        return FaultTargets(pods=tuple(pod for pod in pods if pod not in near.pods) or pods)
    nodes = tuple(select_nodes(context.state, target))
    others = tuple(node for node in nodes if node not in near.nodes)
    if len(nodes) > 1 and not others and severs:
        problem = "a partition needs two sides; `target` must include nodes that `selector` does not"
        raise ScenarioError(f"fault {context.fault.name}", problem)
    return FaultTargets(nodes=others if others or severs else nodes)


def _partition_sides(context: FaultContext, severed: Degradation) -> tuple[frozenset[int], frozenset[int]]:
    """Return the two sets of node rows that the partition *severed* separates."""
    near = frozenset(severed.near.nodes)
    far = range(len(context.state.nodes)) if severed.far is None else severed.far.nodes
    return near, frozenset(far) - near


PARTITIONS = FaultKind(
    kind="NetworkChaos",
    action=PARTITION,
    aliases=("pod-network-partition",),
    targets="nodes or pods",
    effect=FaultEffect.CUTS_OFF,
    begins="{t}: partitioned",
    ends="{t}: reachable again",
    parameters=Partition,
    begin=begin_degradation,
    end=end_degradation,
    together=True,
)
DELAYS = replace(
    PARTITIONS,
    action=DELAY,
    aliases=("pod-network-latency",),
    effect=FaultEffect.SLOWS_DOWN,
    begins="{t}: network delayed by {amount}",
    ends="{t}: network restored",
    parameters=Delay,
)
KINDS = (
    PARTITIONS,
    DELAYS,
    replace(
        DELAYS,
        action=LOSS,
        aliases=("pod-network-loss",),
        begins="{t}: {amount} packet loss",
        parameters=Loss,
    ),
    replace(
        DELAYS,
        action=BANDWIDTH,
        aliases=("pod-network-rate-limit",),
        begins="{t}: bandwidth limited to {amount}/s",
        ends="{t}: bandwidth restored",
        parameters=Bandwidth,
    ),
    replace(
        DELAYS,
        kind="IOChaos",
        action=DISK_SLOW,
        aliases=("node-io-stress", "latency"),
        begins="{t}: disk writes delayed by {amount}",
        ends="{t}: disk latency back to normal",
        parameters=DiskSlow,
    ),
    replace(
        DELAYS,
        kind="StressChaos",
        action=CPU_STRESS,
        aliases=("pod-cpu-hog", "node-cpu-hog"),
        begins="{t}: CPU stress on {amount} cores",
        ends="{t}: CPU stress ended",
        parameters=CpuStress,
    ),
    replace(
        DELAYS,
        kind="TimeChaos",
        action=CLOCK_SKEW,
        aliases=("time_skew",),
        targets="nodes",
        begins="{t}: clock {amount}",
        ends="{t}: clock corrected",
        parameters=ClockSkew,
    ),
)
