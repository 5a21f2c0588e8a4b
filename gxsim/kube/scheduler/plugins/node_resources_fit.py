"""NodeResourcesFit: filter nodes by free resources, and score them by how full they would be."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    POD_REMOVED,
    Demand,
    FilterContext,
    Handle,
    NodeLoad,
    PodFilter,
    ResourceScore,
    take_rows,
)
from gxsim.kube.scheduler.status import ALL, UNRESOLVABLE, UNSCHEDULABLE, FilterVerdict, Rejection, Rows
from gxsim.kube.state import CPU, MEMORY, PODS, RESOURCES
from gxsim.model.k8s.fit_error import Violation
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels import fit

_FEW_PATTERNS = 256


class ScoringCapacity:
    """Allocatable resources and resource weights, prepared for the scoring kernels."""

    def __init__(self, allocatable: NDArray[np.int64], weights: Sequence[int]):
        self._columns = np.asfortranarray(np.maximum(allocatable, 1), np.float64)
        self._weights = fit.weights_for(allocatable, weights)

    def for_rows(self, rows: Rows) -> tuple[NDArray[np.float64], fit.Weights]:
        """Return the capacity of the node *rows*, with 1 for absent resources, and the resource weights."""
        weights = self._weights
        if isinstance(weights.total, np.ndarray):
            weights = fit.Weights(weights.each[rows], weights.total[rows])
        return take_rows(self._columns, rows), weights


class NodeResourcesFit(PodFilter, ResourceScore):
    name = "NodeResourcesFit"
    retry_on = frozenset({POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        super().__init__(handle)
        self._profile = handle.profile
        self._weights = self._profile.scoring_strategy.resources
        self._plain = list(self._weights) == ["cpu", "memory"]
        self._capacity = ScoringCapacity(self._state.allocatable[:, :2], tuple(self._weights.values())[:2])
        self._filters = self._profile.filters is None or self.name in self._profile.filters
        self._bits: dict[tuple[int, ...], tuple[NDArray[np.int64], NDArray[np.int64]]] = {}
        self._rejections: dict[tuple[tuple[int, ...], tuple[str, ...], int], Rejection] = {}
        # Columns that must fit.
        self.resources = [r for r, name in enumerate(self._state.resources) if not self._ignores(name)]

    def prepare(self, demand: Demand) -> tuple[int, ...]:
        """Return the column indices of the resources that the pod requests and that the filter checks."""
        return demand.requested

    def unknown(self, template: PodTemplate) -> tuple[str, ...]:
        """Return the resources that *template* requests and that no node offers."""
        known = self._state.resource_index
        return tuple(
            [
                name
                for name, amount in template.requests.items()
                if name not in known and amount > 0 and not self._ignores(name)
            ]
        )

    def _ignores(self, resource: str) -> bool:
        """Return True if the profile excludes *resource* from the filter."""
        group = resource.split("/")[0]
        return resource in self._profile.ignored_resources or (
            "/" in resource and group in self._profile.ignored_resource_groups
        )

    def passes(self, demand: Demand, load: NodeLoad) -> NDArray[np.bool_] | bool:
        """Return a mask of the nodes in *load* that have enough of every requested resource, or one bool for all.

        Resources that the pod does not request may be overcommitted.
        """
        if not self._filters or demand.unknown:
            return not self._filters
        enough = load.requested <= take_rows(self._state.allocatable, load.rows)
        if np.count_nonzero(enough) == enough.size:
            return True
        passes = np.ones(len(enough), bool)
        for resource in demand.requested:
            passes &= enough[:, resource]
        return passes

    def fits(self, demand: Demand, node: int, requested: NDArray[np.int64]) -> bool:
        """Return True if *demand* fits on *node*, given the (nodes, resources) array *requested*."""
        if not self._filters or demand.unknown:
            return not self._filters
        allocatable, pod_requests = self._state.allocatable, demand.requests
        for resource in demand.requested:
            if requested.item(node, resource) + pod_requests.item(resource) > allocatable.item(node, resource):
                return False
        return True

    def spare(self, demand: Demand, requested: NDArray[np.int64]) -> NDArray[np.int64] | None:
        """Return what each node would have left of each resource in *demand* after taking the pod; negative if short.

        Return None if the filter is disabled, or the pod requests nothing or a resource that no node offers.
        """
        if not self._filters or demand.unknown or not demand.requested:
            return None
        return (self._state.allocatable - requested - demand.requests)[:, list(demand.requested)]

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        """Report every insufficient resource per node. A request above the node's allocatable is unresolvable."""
        allocatable, pod_requests = self._state.allocatable[rows], demand.requests
        bits, oversized_bits = self._get_bits(demand.requested)
        insufficient = (situation.requested[rows] + pod_requests > allocatable) @ bits
        if demand.unknown:
            insufficient += 1
        elif not np.count_nonzero(insufficient):
            return None
        else:
            insufficient += (pod_requests > allocatable) @ oversized_bits > 0
        patterns, codes = _distinct(insufficient)
        rejections = tuple([self._get_rejection(demand, pattern) for pattern in patterns.tolist() if pattern])
        return FilterVerdict(codes if patterns[0] == 0 else codes + 1, rejections)

    def _get_bits(self, requested: tuple[int, ...]) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
        """Return the bit of each resource in a pattern, or 0 if it is not *requested*; then the same without pods."""
        if requested not in self._bits:
            bits = np.zeros(len(self._state.resources), np.int64)
            bits[list(requested)] = 2 << np.arange(len(requested))
            self._bits[requested] = bits, np.where(np.arange(len(bits)) == PODS, 0, bits)
        return self._bits[requested]

    def _get_rejection(self, demand: Demand, pattern: int) -> Rejection:
        key = demand.requested, demand.unknown, pattern
        if key not in self._rejections:
            self._rejections[key] = self._rejection(demand, pattern)
        return self._rejections[key]

    def _rejection(self, demand: Demand, pattern: int) -> Rejection:
        """Build the rejection for a bit *pattern*. Bit 0 means unresolvable, and higher bits mark short resources."""
        lacking = [r for bit, r in enumerate(demand.requested) if pattern >> (bit + 1) & 1]
        names = [self._state.resources[r] for r in lacking] + list(demand.unknown)
        violations = map(Violation.insufficient, sorted(names, key=lambda name: name != "pods"))
        return Rejection(self.name, UNRESOLVABLE if pattern & 1 else UNSCHEDULABLE, tuple(violations))

    def score_with(self, demand: Demand, load: NodeLoad) -> NDArray[np.float64]:
        """Return an integer score from 0 to 100 for each node in *load*, using the profile's scoring strategy."""
        if self._plain:
            return self._by_strategy(load.scored_requested, *self._capacity.for_rows(load.rows))
        counted = {
            name: amounts for name in self._weights if (amounts := self._amounts(demand, name, load)) is not None
        }
        if not counted:
            return np.zeros(len(load.requested))
        requested = np.stack([taken for taken, _ in counted.values()], axis=1)
        allocatable = np.stack([allocatable for _, allocatable in counted.values()], axis=1)
        return self._by_strategy(
            requested, *ScoringCapacity(allocatable, [self._weights[name] for name in counted]).for_rows(ALL)
        )

    def _by_strategy(
        self, requested: NDArray[np.int64], capacity: NDArray[np.float64], weights: fit.Weights
    ) -> NDArray[np.float64]:
        """Score each node from 0 to 100 with the profile's scoring strategy, such as LeastAllocated.

        *requested* includes the incoming pod. It and *capacity* have shape (nodes, scored resources).
        """
        strategy = self._profile.scoring_strategy
        if strategy.type == "RequestedToCapacityRatio":
            return fit.requested_to_capacity_ratio(requested, capacity, weights, strategy.shape)
        return fit.STRATEGIES[strategy.type](requested, capacity, weights)

    def _amounts(self, demand: Demand, name: str, load: NodeLoad) -> tuple[NDArray[np.int64], NDArray[np.int64]] | None:
        """Return the requested and allocatable amounts of one resource per node, or None if it is not scored."""
        resource = self._state.resource_index.get(name)
        if resource is None or (name not in RESOURCES and not demand.requests[resource]):
            return None
        taken = load.scored_requested if resource in (CPU, MEMORY) else load.requested
        return taken[:, resource], self._state.allocatable[:, resource][load.rows]


def _distinct(values: NDArray[np.int64]) -> tuple[NDArray[np.int64], NDArray[np.int64]]:
    """Compute ``np.unique(values, return_inverse=True)``, counting small values instead of sorting them."""
    if len(values) == 1:
        return values, np.zeros(1, np.int64)
    if values.max() > max(len(values), _FEW_PATTERNS):
        return np.unique(values, return_inverse=True)
    is_present = np.bincount(values) > 0
    return np.flatnonzero(is_present), (np.cumsum(is_present) - 1)[values]
