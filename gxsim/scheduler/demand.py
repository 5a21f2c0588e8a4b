"""What all pods of one template and owner ask of the nodes, worked out once."""

from abc import ABC, abstractmethod
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.pod import PodTemplate
from gxsim.scheduler.status import Refusal, Rows, Verdict
from gxsim.state import ClusterState

if TYPE_CHECKING:
    from gxsim.scheduler.plugin import NodeScore, PodFilter, PodScore


class PodCounts(ABC):
    """A prepared part that follows the pods on nodes; ``inert`` as long as no pod changes it."""

    __slots__ = ()

    @property
    @abstractmethod
    def inert(self) -> bool: ...

    @property
    def filters(self) -> bool:
        """Whether some pod changes which nodes pass, and not only their scores."""
        return not self.inert

    @abstractmethod
    def catch_up(self) -> None:
        """Count the pods that came or left since the last time."""

    @abstractmethod
    def counted_signatures(self) -> Iterable[int]:
        """The signatures whose pods change a count."""

    @abstractmethod
    def suppose(self, signature: int, node: int, sign: int) -> None:
        """Count a pod as there (+1) or gone (−1) that is not; take it back with the opposite sign."""


class Situation(NamedTuple):
    """The pods a filter has to reckon with: those of the state, less *gone*, plus *nominated* ones.

    ``requested`` (nodes, resources) already says so; it is the state's own column unless something is supposed.
    """

    requested: NDArray[np.int64]
    gone: frozenset[int] = frozenset()
    nominated: tuple[int, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Constraints:
    """Answers that depend on nothing but a template's rules and the nodes' properties, under the plugins' names."""

    verdicts: Mapping[str, Verdict]
    mask: NDArray[np.bool_]  # (nodes,) True where all of them pass and the node exists
    names: frozenset[str] | None  # the only nodes looked at
    scores: Mapping[str, NDArray[np.int64] | int]  # (nodes,) weighted, or one number for all nodes that pass
    unnormalised: Mapping[str, NDArray[np.int64]]  # (nodes,) scores that depend on which nodes are feasible


@dataclass(slots=True, kw_only=True)
class Demand:
    """One template and owner as the plugins see it; ``prepared`` holds each pod-dependent plugin's own part."""

    template: PodTemplate
    owner: int
    signature: int
    constraints: Constraints
    requests: NDArray[np.int64]  # (resources,)
    requested: tuple[int, ...]  # resources with a request above 0
    unknown: tuple[str, ...]  # requested, but no node offers them
    scored_requests: NDArray[np.int64]  # (2,) cpu and memory as LeastAllocated counts them
    verdicts: Mapping[str, Verdict]  # of the constraints and of the plugins that look at claims
    mask: NDArray[np.bool_]  # (nodes,) True where all of these pass
    rejection: Refusal | None
    prepared: dict[str, Any] = field(default_factory=dict)
    filters: tuple["PodFilter", ...] = ()  # those that may refuse it, but the one for resources
    node_scores: tuple[tuple["NodeScore", int], ...] = ()  # those that do not skip the pod, with their weights
    pod_scores: tuple[tuple["PodScore", int], ...] = ()  # the same
    counts: tuple[PodCounts, ...] = ()  # prepared parts that follow the pods on nodes


class Load(NamedTuple):
    """What would be requested of the nodes in *rows* with a new pod: the state's columns of these names."""

    rows: Rows
    requested: NDArray[np.int64]  # (rows, resources)
    scored_requested: NDArray[np.int64]  # (rows, 2)

    @classmethod
    def of(cls, state: ClusterState, demand: Demand, rows: Rows) -> "Load":
        """The load with one pod of *demand*."""
        requested, scored = rows_of(state.requested, rows), rows_of(state.scored_requested, rows)
        return cls(rows, requested + demand.requests, scored + demand.scored_requests)

    def after(self, demand: Demand, further: NDArray[np.int64]) -> "Load":
        """The load where *further* (rows,) pods of *demand* have come before."""
        requested = self.requested + np.outer(demand.requests, further).T
        return Load(self.rows, requested, self.scored_requested + np.outer(demand.template.scored_requests, further).T)


def rows_of(table: NDArray, rows: Rows) -> NDArray:
    """``table[rows]`` of a (nodes, resources) table that lies column by column in memory; so does the result."""
    return table[rows] if isinstance(rows, slice) else table.T.take(rows, axis=1).T
