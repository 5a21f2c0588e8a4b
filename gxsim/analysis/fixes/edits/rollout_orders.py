"""Repeat a rollout in other orders of pods."""

from collections.abc import Sequence
from copy import copy
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.competition import Competition
from gxsim.analysis.failures.outage.races import OrderRuns, try_orders
from gxsim.analysis.inputs.rollout_run import APPLY_AT_S, ManifestRollout
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case


class RolloutOrders:
    """The orders of the rollout of *case* that began at *start* and recorded *timeline*. They run on first use."""

    def __init__(self, case: Case, start: SimulationStart, removed_nodes: Sequence[str], timeline: Timeline):
        self.start, self._case, self._removed_nodes, self._timeline = start, case, removed_nodes, timeline

    @cached_property
    def can_preempt(self) -> bool:
        """True if a new pod may preempt another one. Only then can an order take down a bystander."""
        return Competition(self.start, self._timeline, APPLY_AT_S).can_preempt

    @cached_property
    def runs(self) -> OrderRuns:
        case, removed_nodes = self._case, self._removed_nodes

        def rerun(start: SimulationStart) -> Timeline:
            return ManifestRollout(case, start, removed_nodes).timeline

        return try_orders(self.start, self._timeline, rerun, from_s=APPLY_AT_S, draining=removed_nodes)

    def with_runs(self, runs: OrderRuns) -> RolloutOrders:
        """Return a copy that takes over *runs*, which include the order of this rollout."""
        clone = copy(self)
        clone.runs = replace(runs, shown=self.start.case.pod_order)
        return clone
