"""The inputs and the result of ``LoadMeter.measure``."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np
from msgspec import Struct, field
from numpy.typing import NDArray

from gxsim.kube.demand.supply import CpuSupply
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.results.overloads import Basis, Resource

NO_POD = -1


class Limit(NamedTuple):
    """One ``resource`` of a workload, Service, edge proxy or channel.

    ``place`` is the container, the called step, or the slowest stage of the ledger.
    """

    object: ObjectRef
    resource: Resource
    place: str
    basis: Basis


class Pods(NamedTuple):
    """The node row of each pod, and masks of those that are ``running`` and, of these, ``serving``.

    Services select the pods that they do at ``time_s`` of the run, which is by default its end.
    """

    nodes: NDArray[np.integer]
    running: NDArray[np.bool_]
    serving: NDArray[np.bool_]
    failed_nodes: Sequence[int] = ()
    time_s: float = np.inf


class Load(Struct, frozen=True, kw_only=True):
    """The load that arrives. By default it is today's, at the daily peak.

    Attributes
    ----------
    usage
        The factor on the usage that no path explains: for all workloads, or by row of the demand.
    paths, ledgers
        By name, the factors on the requests of paths and on the rates that ledgers have of their own.
    arrivals
        The requests per second by the index of their population and the name of their entry node, if they have one.
    pod_shares
        By row of the demand, the share of the work that the present pods keep once their HPA has added others.
    """

    usage: NDArray[np.float64] | float = 1.0
    paths: Mapping[str, float] = field(default_factory=dict)
    ledgers: Mapping[str, float] = field(default_factory=dict)
    arrivals: Mapping[tuple[int, str], float] | None = None
    pod_shares: NDArray[np.float64] | None = None


class LimitReading(NamedTuple):
    """One row of a ``Utilisation`` other than CPU. ``resource`` is set if it is not that of its ``Limit``."""

    demand: float = 0.0
    supply: float = np.inf
    pods: int = 0
    busiest_pod: int = NO_POD
    resource: Resource | None = None


@dataclass(frozen=True, eq=False)
class Utilisation:
    """The demand and supply of each of ``limits``: first the ``cpu`` of each workload, then the other ``readings``.

    Amounts are millicores, bytes, busy workers or connections, or writes per second. Apart from the CPU of workloads
    that share work, they are those of the busiest pod. ``stopped_paths`` need a step that has lost all its pods.
    """

    limits: Sequence[Limit]
    cpu: CpuSupply
    readings: Sequence[LimitReading] = ()
    stopped_paths: frozenset[str] = frozenset()

    @cached_property
    def demand(self) -> NDArray[np.float64]:
        return np.append(self.cpu.demand_milli, [reading.demand for reading in self.readings])

    @cached_property
    def supply(self) -> NDArray[np.float64]:
        return np.append(self.cpu.available_milli, [reading.supply for reading in self.readings])

    @cached_property
    def pods(self) -> NDArray[np.int64]:
        """The number of pods or hosts that serve."""
        return np.append(self.cpu.pods, [reading.pods for reading in self.readings]).astype(np.int64)

    @cached_property
    def saturation(self) -> NDArray[np.float64]:
        """Demand divided by supply. Above ``FULL`` is an overload. It is 0 without serving pods, which is an outage."""
        without_supply = np.where(self.demand > 0, np.inf, 0.0)
        return np.divide(self.demand, self.supply, out=without_supply, where=self.supply > 0)

    def limit(self, row: int) -> Limit:
        """Return the limit in *row*, with the resource that bounds its supply now."""
        limit, first = self.limits[row], len(self.cpu.pods)
        if row >= first:
            return limit._replace(resource=self.readings[row - first].resource or limit.resource)
        if self.cpu.is_below_limit[row]:
            return limit._replace(resource=Resource.NODE_CPU)
        return limit._replace(resource=Resource.PROCESSES) if self.cpu.idle_milli[row] > 0 else limit
