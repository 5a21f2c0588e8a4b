"""The result of a change. This module holds data only, so that an unchanged cluster does not import the simulator."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from math import inf
from typing import TYPE_CHECKING

from msgspec import Struct

from gxsim.analysis.fit.placement.place import Placed
from gxsim.simulation.dependencies.graph import SERVICE, Vertex
from gxsim.simulation.results.node_pools import NewNodeRow, PoolRefusalRow

if TYPE_CHECKING:
    from gxsim.analysis.base.runs.preemption import Preemptor
    from gxsim.analysis.base.runs.runner import SimulationStart
    from gxsim.analysis.failures.outage.impact import Impact
    from gxsim.analysis.fixes.edits.rollout_orders import RolloutOrders
    from gxsim.analysis.fixes.edits.rollout_tables import (
        DriftedNodeRow,
        HeldRolloutRow,
        PreemptedRow,
        UnreadyRolloutRow,
    )
    from gxsim.kube.state import ClusterState
    from gxsim.kube.state.timeline import Timeline
    from gxsim.model.base.object_ref import KindAndName
    from gxsim.simulation.results.overloads import Overload
    from gxsim.simulation.upgrade import NodeUpgrade


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutInterruption:
    """An outage of a Service or a quorum during a change. Unlike an ``Outage``, it may outlast one simulation."""

    vertex: Vertex
    observed_s: float | None = None  # None if it is permanent or ends with a later change
    is_permanent: bool = False
    is_direct: bool = True  # False if only a dependency is down
    dependency: Vertex | None = None  # the one in which an indirect outage begins, if it was traced
    ends_with_drain: bool = False

    @property
    def name(self) -> str:
        return self.vertex.key

    @property
    def downtime_s(self) -> float:
        """Return the downtime, or inf if the outage does not end by itself."""
        return inf if self.is_permanent or self.observed_s is None else self.observed_s


@dataclass(frozen=True, eq=False)
class NodeRemoval:
    """The run that drained and deleted the nodes ``names`` of the cluster in ``start``."""

    start: SimulationStart
    names: Sequence[str]
    timeline: Timeline
    turns: Sequence[NodeUpgrade]


class NodeDrift(Struct, frozen=True):
    """The outcomes for the drifted ``nodes`` of ``state``. Their column ``loses`` is still empty."""

    state: ClusterState
    nodes: tuple[DriftedNodeRow, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class RolloutResult:
    """A cluster after a change, and what happened during the rollout, which began at ``start`` and took ``took_s``.

    If the input states where the new pods run (``is_given``), no rollout is simulated.
    """

    placed: Placed
    start: SimulationStart | None = None
    is_given: bool = False
    took_s: float = 0.0
    rolled_out: bool = False
    unready: tuple[UnreadyRolloutRow, ...] = ()
    held: tuple[HeldRolloutRow, ...] = ()
    preempted: tuple[PreemptedRow, ...] = ()
    preemptors: tuple[tuple[KindAndName, Preemptor], ...] = ()  # each preempted workload, and what preempts it
    new_nodes: tuple[NewNodeRow, ...] = ()
    pool_refusals: tuple[PoolRefusalRow, ...] = ()  # of the pods that stay Pending
    drifts: tuple[NodeDrift, ...] = ()
    interruptions: tuple[RolloutInterruption, ...] = ()
    baseline_interruptions: tuple[RolloutInterruption, ...] = ()  # these also occur without the change
    unprobed: tuple[str, ...] = ()  # the Services whose requests may reach a new pod before it listens
    possible_interruptions: tuple[RolloutInterruption, ...] = ()  # of Services that may call an interrupted one
    removals: tuple[NodeRemoval, ...] = ()
    orders: tuple[RolloutOrders, ...] = ()  # one for each simulation
    overload_finders: tuple[Callable[[], list[Overload]], ...] = ()  # ``find_overloads`` for each simulation
    impact_finders: tuple[Callable[[], list[Impact]], ...] = ()  # what the detectors observe, except during drains

    def find_preemptor(self, workloads: Collection[tuple[str, str, str]]) -> Preemptor | None:
        """Return the first workload that preempts a pod of one of *workloads*, if any does."""
        return next((preemptor for victim, preemptor in self.preemptors if victim.key in workloads), None)

    @property
    def interrupted(self) -> list[RolloutInterruption]:
        """Return the Service outages, except for ``drain_gaps``."""
        return [gap for gap in self.interruptions if gap.vertex.kind == SERVICE and not gap.ends_with_drain]

    @property
    def drain_gaps(self) -> list[RolloutInterruption]:
        """Return the temporary Service outages while removed nodes are drained."""
        return [gap for gap in self.interruptions if gap.vertex.kind == SERVICE and gap.ends_with_drain]
