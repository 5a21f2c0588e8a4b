"""NodeResourcesBalancedAllocation: prefer nodes whose resources would be used in equal proportions."""

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.scheduler.plugin import Demand, Handle, NodeLoad, ResourceScore
from gxsim.kube.scheduler.plugins.node_resources_fit import ScoringCapacity
from gxsim.kube.state import CPU, MEMORY, RESOURCES
from gxsim.util.kernels.fit import balanced_allocation


class NodeResourcesBalancedAllocation(ResourceScore):
    name = "NodeResourcesBalancedAllocation"

    def __init__(self, handle: Handle):
        super().__init__(handle)
        columns = self._state.resource_index
        self._resources = tuple(columns[name] for name in handle.profile.balanced_resources if name in columns)
        self._has_extended = any(resource >= len(RESOURCES) for resource in self._resources)
        self._scores_change = handle.profile.scores_change_of_balance
        self._capacity: dict[tuple[int, ...], ScoringCapacity] = {}

    def skips(self, demand: Demand) -> bool:
        """Return True if the pod requests none of the balanced resources."""
        return not any(map(demand.requests.item, self._resources))

    def score_with(self, demand: Demand, load: NodeLoad) -> NDArray[np.float64]:
        """Return an integer score from 0 to 100 per node. Extended resources count only if the pod requests them.

        Since Kubernetes 1.36, a node scores 75 if the pod leaves its balance unchanged and more if it improves it
        (balancedResourceScorer in kubernetes pkg/scheduler/framework/plugins/noderesources/balanced_allocation.go).
        """
        columns = self._resources
        if self._has_extended:
            columns = tuple(r for r in columns if r < len(RESOURCES) or demand.requests[r])
        if columns not in self._capacity:
            self._capacity[columns] = ScoringCapacity(self._state.allocatable[:, columns], (1,) * len(columns))
        # A slice is a view, whereas a list of columns would copy.
        requested = load.requested[:, :2] if columns == (CPU, MEMORY) else load.requested[:, list(columns)]
        capacity = self._capacity[columns].for_rows(load.rows)
        balance = balanced_allocation(requested, *capacity)
        if not self._scores_change:
            return balance
        before = balanced_allocation(requested - demand.requests[list(columns)], *capacity)
        return 50 + np.trunc((50 + balance - before) / 2)
