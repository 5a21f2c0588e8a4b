"""Judge a cluster by the reserves of a Suite, with the exceptions that allow a pool to miss them."""

from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace

from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fit.placement.reserves import ReserveCheck, ReserveLevel, measure_reserves, name_reserve_object
from gxsim.kube.state import ClusterState
from gxsim.model.spec.expectation import Expectation

EXCEPTION_RULE = "expectation"  # the rule under which ``check`` reports a missed reserve


@dataclass(frozen=True, slots=True)
class Reserves:
    """The ``expectations`` that bound how full pools may be, and the ``exceptions`` that accept a miss."""

    expectations: Sequence[Expectation] = ()
    exceptions: ExceptionTracker | None = None

    @classmethod
    def from_suite(cls, suite: Suite) -> Reserves:
        return cls(suite.reserves, ExceptionTracker(suite))

    def __bool__(self) -> bool:
        return bool(self.expectations)

    def for_any_pool(self) -> Reserves:
        """Return the reserves with each pool's name replaced by ``*``, for nodes that replace all pools."""
        widened = [replace(reserve, argument="*") if reserve.argument else reserve for reserve in self.expectations]
        return replace(self, expectations=widened)

    def measure(self, state: ClusterState) -> list[ReserveLevel]:
        """Return the level of each pool of *state* that a reserve matches."""
        levels = measure_reserves(state, self.expectations)
        return [level._replace(is_accepted=self._is_accepted(level)) for level in levels]

    def check(self, state: ClusterState, also_matched: Collection[str] = ()) -> ReserveCheck:
        """Judge *state*. A reserve for a node group without nodes, or for a name in *also_matched*, is kept."""
        levels = self.measure(state)
        matched = {level.reserve.argument for level in levels}
        matched.update(also_matched)
        matched.update(group.family for group in state.cluster.node_pools)
        return ReserveCheck(levels, [reserve for reserve in self.expectations if reserve.argument not in matched])

    def _is_accepted(self, level: ReserveLevel) -> bool:
        if self.exceptions is None:
            return False
        for_pool = self.exceptions.find(name_reserve_object(level.pool_name), EXCEPTION_RULE)
        return bool(for_pool or self.exceptions.find_for_each(level.group_objects, EXCEPTION_RULE))


NO_RESERVES = Reserves()


class RemovalGuard:
    """Tells whether the *reserves* allow the removal of nodes from the cluster *initial*.

    A missed reserve forbids every removal. If an exception accepts the miss, it only forbids those that make the pool
    fuller or smaller. The size counts too, because a share cannot rise once a failure leaves the pool no node.
    """

    def __init__(self, initial: ClusterState, reserves: Reserves):
        self._reserves = reserves
        self._accepted: dict[tuple[Expectation, str], ReserveLevel] = {}
        for level in reserves.measure(initial):
            if level.is_missed and level.is_accepted:
                self._accepted[level.reserve, level.pool_name] = level

    def find_miss(self, state: ClusterState) -> ReserveLevel | None:
        """Return the fullest level that rules out *state*, the cluster after the removals."""
        missed = [level for level in self._reserves.measure(state) if level.is_missed and not self._is_allowed(level)]
        return max(missed, key=lambda level: level.percent, default=None)

    def _is_allowed(self, level: ReserveLevel) -> bool:
        before = self._accepted.get((level.reserve, level.pool_name))
        if before is None or level.percent > before.percent:
            return False
        return level.pool is None or before.pool is None or len(level.pool.nodes) == len(before.pool.nodes)
