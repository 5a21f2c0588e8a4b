"""The result of a request simulation, from which ``results`` builds its tables."""

from collections.abc import Mapping, Sequence
from copy import copy
from dataclasses import dataclass, replace

from numpy.typing import NDArray

from gxsim.traffic.topology.configured_load import ConfiguredLoad
from gxsim.traffic.topology.phases import TimeSlots
from gxsim.traffic.topology.routes import TrafficPlan
from gxsim.traffic.vectorized.tally import RequestCounts


@dataclass(frozen=True, slots=True, kw_only=True)
class Traffic:
    """The result of simulating requests. ``tally`` holds the counts by population and reporting interval.

    ``writes_s`` maps the last step of each writing path to the sorted times at which its writes completed. It is empty
    unless ``keep_writes`` was set. ``simulated_share`` is 1 for each interval, or less where counts are extrapolated.
    """

    plan: TrafficPlan
    load: ConfiguredLoad
    slots: TimeSlots
    tally: RequestCounts
    simulated_share: NDArray
    horizon_s: float
    writes_s: Mapping[str, NDArray]
    has_all_routes: bool = True

    @property
    def simulated_requests(self) -> int:
        """The number of requests that were simulated rather than extrapolated."""
        sent = self.tally.sent.reshape(-1, len(self.simulated_share)).sum(axis=0)
        return round(float(sent @ self.simulated_share))

    def select_routes(self, route_indices: Sequence[int]) -> Traffic:
        """Return a copy restricted to some request paths. Counts by Service or by population still cover all paths."""
        tally = copy(self.tally)
        plan = replace(self.plan, routes=tuple(self.plan.routes[index] for index in route_indices))
        for name in ("sent", "outcomes", "histograms", "latency_s", "answers"):
            setattr(tally, name, getattr(tally, name)[list(route_indices)])
        tally.steps = [tally.steps[index] for index in route_indices]
        return replace(self, plan=plan, tally=tally, has_all_routes=False)
