"""UserPolicy: run the functions of a ``Policy`` as a filter and a score.

Their results are never cached or batched, because a function may compare a node with all others.
"""

from collections import defaultdict
from functools import partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.scheduler.plugin import Demand, FilterContext, Handle, PodFilter, PodScore
from gxsim.kube.scheduler.status import UNSCHEDULABLE, FilterVerdict, Rejection, Rows
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.scheduler_policy import NodeColumns, PodInfo, PolicyFunction, get_function_name

MAX_SCORE = 100


class UserPolicy(PodFilter, PodScore):
    name = "Policy"

    def __init__(self, handle: Handle):
        assert handle.profile.policy is not None
        self._state, self._policy = handle.nodes.state, handle.profile.policy
        self.forget()

    def forget(self) -> None:
        self._rows = self._find_rows()
        nodes = [self._state.nodes[row] for row in self._rows]
        keys = sorted({key for node in nodes for key in node.labels})
        self._names = _read_only([node.name for node in nodes])
        self._labels = {key: _read_only([node.labels.get(key, "") for node in nodes]) for key in keys}

    def _find_rows(self) -> NDArray[np.intp]:
        # Trials take all resources from a failed node. A function that computes shares would divide by zero.
        return np.flatnonzero(self._state.node_exists & self._state.allocatable.any(axis=1))

    def _refresh_rows(self) -> NDArray[np.intp]:
        if not np.array_equal(self._rows, self._find_rows()):
            self.forget()
        return self._rows

    def prepare(self, demand: Demand) -> PodInfo:
        template = demand.template
        requests = defaultdict(int, zip(self._state.resources, demand.requests.tolist(), strict=True))
        return PodInfo(template.namespace, dict(template.labels), template.priority, requests)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        if (function := self._policy.filter) is None or not len(self._refresh_rows()):
            return None
        passes = self._call(function, demand, situation.requested)
        if passes.dtype != bool:
            raise _policy_error(function, f"returned {passes.dtype} values; return True or False for each node")
        rejection = Rejection.of(self.name, UNSCHEDULABLE, Constraint.POLICY, get_function_name(function))
        return FilterVerdict((~passes[rows]).view(np.int8), (rejection,))

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | None:
        if (function := self._policy.score) is None or not feasible[self._refresh_rows()].any():
            return None
        values = self._call(function, demand, self._state.requested)
        if values.dtype.kind not in "iuf":
            raise _policy_error(
                function, f"returned {values.dtype} values; return a number from 0 to 100 for each node"
            )
        # Some trials turn the resource filter off. A function need not score a node that is too full.
        is_short = (demand.requests > 0) & (self._state.requested + demand.requests > self._state.allocatable)
        is_clipped = is_short.any(axis=1)
        scores = np.where(feasible, np.where(is_clipped, np.nan_to_num(values).clip(0, MAX_SCORE), values), 0)
        if len(invalid := np.flatnonzero(~((scores >= 0) & (scores < MAX_SCORE + 1)))):
            node = self._state.nodes[invalid[0]].name
            raise _policy_error(function, f"returned {scores[invalid[0]]:g} for {node}; scale its scores to 0 to 100")
        return scores.astype(np.int64)

    def _call(self, function: PolicyFunction, demand: Demand, requested: NDArray[np.int64]) -> NDArray:
        """Call *function* with the nodes that have resources, and return a value for every node row."""
        labels = defaultdict(partial(np.full, len(self._rows), ""), self._labels)
        nodes = NodeColumns(
            self._names, labels, self._by_resource(self._state.allocatable), self._by_resource(requested)
        )
        try:
            values = np.asarray(function(demand.prepared[self.name], nodes))
        except Exception as error:
            raise _policy_error(function, f"raised {type(error).__name__}: {error}") from error
        if values.shape != self._rows.shape:
            problem = f"returned shape {values.shape}; return one value per node, with shape {self._rows.shape}"
            raise _policy_error(function, problem)
        by_row = np.zeros(len(self._state.nodes), values.dtype)
        by_row[self._rows] = values
        return by_row

    def _by_resource(self, amounts: NDArray[np.int64]) -> dict[str, NDArray[np.int64]]:
        return dict(zip(self._state.resources, amounts[self._rows].T, strict=True))


def _read_only(texts: list[str]) -> NDArray[np.str_]:
    array = np.array(texts, str)
    array.flags.writeable = False
    return array


def _policy_error(function: PolicyFunction, problem: str) -> ScenarioError:
    return ScenarioError(f"policy function {get_function_name(function)}", problem)
