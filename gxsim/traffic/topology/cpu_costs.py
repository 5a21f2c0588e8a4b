"""Work out how much CPU the requests of a Model need at each Service.

The CPU time of a visit is the ``cpuTime`` of its call or station, else the service time of a ``cpuBound`` station, else
the usage of the pods divided by their visits. Without any of these, CPU never delays the visit. If both ``cpuTime`` and
usage are known, the larger counts, and the difference is other work that follows ``--load``.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.model.k8s.cluster import Service
from gxsim.model.spec.call_tree import PathCall
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import peak_rate
from gxsim.model.spec.request_paths import Station
from gxsim.traffic.topology.endpoints import EndpointHistory
from gxsim.traffic.topology.kube_proxy import ANYWHERE


class CountedCall(NamedTuple):
    """A ``call``, and how often it is made per user request: on average, and if every cache misses."""

    call: PathCall
    mean_count: float
    uncached_count: float


@dataclass(frozen=True, slots=True)
class CalledService:
    """A Service, and the ``calls`` to it on all request paths."""

    service: Service
    station: Station
    endpoints: EndpointHistory
    calls: list[CountedCall] = field(default_factory=list)

    @property
    def mean_calls(self) -> list[tuple[PathCall, float]]:
        return [(call, count) for call, count, _ in self.calls]

    @property
    def first_pods(self) -> NDArray[np.int64]:
        """The rows of the pods that serve when the first one does."""
        targets = self.endpoints.target
        first = targets[np.argmax((targets >= 0).any(axis=1))]
        return np.asarray(self.endpoints.replicas.pod[first[first >= 0]])

    @property
    def is_evenly_balanced(self) -> bool:
        """True if each endpoint is sure to get the same share of the calls."""
        is_local = self.endpoints.policy != ANYWHERE or self.endpoints.outside or self.endpoints.views
        return not (is_local or self.station.connections or self.station.upstream)


class CpuCost(NamedTuple):
    """The CPU seconds that the pods of a Service use.

    Attributes
    ----------
    visit_s
        The mean per visit.
    request_s, background_s
        The mean per user request, and the part of it that exceeds the service times.
    peak_foreground_s, peak_background_s
        The parts within and beyond the service times, per user request that misses every cache.
    burst_s
        The size of a large visit's foreground part: the mean, with each visit weighted by its size.
    """

    visit_s: float
    request_s: float
    background_s: float
    peak_foreground_s: float
    peak_background_s: float
    burst_s: float


def sum_cpu_cost(station: Station, calls: Sequence[CountedCall], derived_s: float) -> CpuCost:
    """Add up the CPU of the *calls* to *station*. Those without a configured CPU time use *derived_s*."""
    cpu_s = np.array([station.configured_cpu_s(call) or derived_s * call.cpu_weight for call, _, _ in calls])
    foreground_s = np.minimum(cpu_s, [station.visit_time_s(call) for call, _, _ in calls])
    counts, uncached = np.array([(call.mean_count, call.uncached_count) for call in calls]).T
    if station.distribution == "empirical":
        spread = max(station.samples_s) / station.service_time_s
    else:
        spread = 1 + station.scv
    return CpuCost(
        visit_s=float(np.average(cpu_s, weights=counts if counts.any() else None)),
        request_s=float(counts @ cpu_s),
        background_s=float(counts @ (cpu_s - foreground_s)),
        peak_foreground_s=float(uncached @ foreground_s),
        peak_background_s=float(uncached @ (cpu_s - foreground_s)),
        burst_s=float(foreground_s.max() * spread),
    )


def bound_request_rate(model: Model) -> float:
    """Return the most requests per second that the pods can get, or inf if retries, pauses or users decide that."""
    if any(station.retries or station.changes for station in model.stations):
        return math.inf
    rate = 0.0
    for users in model.populations:
        if users.users or users.retries or (users.trace and not users.trace.rates):
            return math.inf
        rate += peak_rate(users) * math.prod(max(burst.factor, 1.0) for burst in users.bursts)
    return rate


def endpoint_shares(endpoints: EndpointHistory, times_s: NDArray) -> NDArray:
    """Return the (times, replicas) share of the calls that each live pod gets as an endpoint, if evenly balanced."""
    count = endpoints.count[np.searchsorted(endpoints.times_s, times_s, side="right") - 1]
    return endpoints.replicas.is_alive(times_s) / count.clip(min=1)[:, None]
