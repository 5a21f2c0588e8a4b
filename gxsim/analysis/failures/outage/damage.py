"""The outcome of one failure: its impacts, and whether they are simulated, proven or unknown."""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property
from typing import Any

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, MissingPods
from gxsim.analysis.failures.outage.impact import Impact, is_route, worst_verdict
from gxsim.analysis.failures.outage.races import RaceRow
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, SERVICE
from gxsim.simulation.dependencies.outages import CALLED_KINDS
from gxsim.simulation.results.health import FailingRow
from gxsim.simulation.results.node_pools import PoolTables

# Values of the column ``loss``.
ONE_NODE, TWO_NODES, ZONES, REGIONS, SPOT_POOLS = "1 node", "2 nodes", "zone", "region", "spot"
DECLARED_DOMAINS = "domain"
AREAS = (ZONES, REGIONS, DECLARED_DOMAINS, SPOT_POOLS)
QUORUM_KINDS = (GROUP, CONTROL_PLANE.kind)
FULL_PERCENT = 100.0


class EvaluationMethod(StrEnum):
    """How the damage of a failure was determined."""

    SIMULATED = "simulated"
    ESTIMATED = "estimated"  # screened, with the downtimes of similar pods in other runs
    SCREENED = "screened"  # on the dependency graph, which gives the outages but not their duration
    INCONCLUSIVE = "inconclusive"  # screened, but a simulation may find further outages, overloads or Pending pods


TIMED_METHODS = (EvaluationMethod.SIMULATED, EvaluationMethod.ESTIMATED)


@dataclass(frozen=True, kw_only=True)
class Damage:
    """The effects of one failure. The ``impacts`` of a screened failure have no downtime."""

    failure: Failure
    nodes: tuple[str, ...]
    method: EvaluationMethod
    impacts: tuple[Impact, ...]
    has_preemption: bool = False
    lacks_room: bool = False  # see ``Competition``
    is_contested: bool = False  # likewise
    races: Table[RaceRow] | None = None  # if the outcome depends on the scheduling order, of which this is the worst
    pod_order: int | None = None  # the number of that order
    metrics: Mapping[str, Any] = field(default_factory=dict)  # from the sweep's ``measure``, if simulated

    @property
    def is_simulated(self) -> bool:
        return self.method is EvaluationMethod.SIMULATED

    @property
    def is_proven(self) -> bool:
        """True if the failure was not simulated, but a run would find no further outage, overload or lost data."""
        return self.method in (EvaluationMethod.ESTIMATED, EvaluationMethod.SCREENED)

    @property
    def is_timed(self) -> bool:
        """True if the outages have a simulated or an estimated downtime."""
        return self.method in TIMED_METHODS

    @property
    def is_unknown(self) -> bool:
        """True if the failure may do more than its ``impacts`` say."""
        return self.method is EvaluationMethod.INCONCLUSIVE

    @property
    def verdict(self) -> Verdict:
        """The worst of ``impacts``, and at least UNKNOWN if there may be others."""
        return max(worst_verdict(self.impacts), Verdict.UNKNOWN if self.is_unknown else Verdict.OK)

    @property
    def pods_short(self) -> int:
        """The number of replicas that are missing at the end, without DaemonSet pods."""
        missing = [impact.payload for impact in self.impacts if isinstance(impact.payload, MissingPods)]
        return sum(entry.pods for entry in missing if entry.kind in SCALABLE_KINDS)

    @property
    def causes(self) -> tuple[FailingRow, ...]:
        """The rows of the table ``failing``, if they were measured."""
        return tuple(self.metrics.get("failing", ()))

    @property
    def pool_tables(self) -> PoolTables:
        """The tables ``new_nodes`` and ``pool_refusals``, if they were measured in a cluster with node pools."""
        return self.metrics.get("pool_tables", ())

    @property
    def kind(self) -> str:
        """The kind of failure: a zone, a region, or a number of nodes. It fills the column ``loss``."""
        return self.failure.kind.value if self._is_domain else size_label(len(self.nodes))

    @property
    def label(self) -> str:
        """The name of what fails, with the node count for a zone or region. It fills the column ``lost``."""
        return f"{self.failure.name} ({len(self.nodes)})" if self._is_domain else self.failure.name

    @property
    def _is_domain(self) -> bool:
        """True if a zone, a region or a pool's Spot capacity fails, rather than a set of nodes."""
        return self.failure.kind in AREAS

    @cached_property
    def down(self) -> tuple[Impact, ...]:
        """Everything that goes down, worst first."""
        return tuple(impact for impact in self.impacts if impact.is_down)

    @cached_property
    def felt(self) -> tuple[Impact, ...]:
        """The outages, except those of background software. A failure without any is no single point of failure."""
        return tuple(impact for impact in self.down if not impact.is_background)

    @cached_property
    def outages(self) -> tuple[Impact, ...]:
        """The Services, quorums and workloads that go down. Hosts, paths, channels and DNS follow from these."""
        followers = set(CALLED_KINDS) - {SERVICE}
        return tuple(impact for impact in self.down if not (is_route(impact) or impact.object.kind in followers))

    @property
    def services(self) -> list[Impact]:
        """The outages of Services."""
        return [outage for outage in self.outages if outage.object.kind == SERVICE]

    @property
    def workloads(self) -> list[Impact]:
        """The outages of workloads that no Service selects."""
        return [outage for outage in self.outages if outage.object.kind not in (SERVICE, *QUORUM_KINDS)]

    @cached_property
    def overloads(self) -> tuple[Impact, ...]:
        """The workloads and hosts that are certainly overloaded for long enough to be noticed, worst first."""
        return tuple(impact for impact in self.impacts if impact.is_overload and impact.verdict is Verdict.DEGRADED)

    @property
    def may_fail(self) -> tuple[str, ...]:
        """The names of the Services that are at risk."""
        at_risk = (impact for impact in self.impacts if impact.effect is Effect.AT_RISK)
        return tuple(impact.name for impact in at_risk if impact.object.kind == SERVICE)

    def added_impacts(self, singles: Mapping[str, Damage]) -> tuple[Impact, ...]:
        """Return what this failure takes down, overloads or puts at risk, and that of just one of its nodes does not.

        A permanent outage is also returned if single nodes cause it only temporarily. *singles* holds the damage of
        each single-node failure by node name.
        """
        alone = [impact for node in self.nodes if node in singles for impact in singles[node].impacts]
        down = {impact.object for impact in alone if impact.is_down}
        may_stay_down = {impact.object for impact in alone if impact.is_down and impact.downtime_s in (None, math.inf)}
        at_risk = down | {impact.object for impact in alone if impact.effect is Effect.AT_RISK}
        overloaded = {impact.object for impact in alone if impact.is_overload}

        def is_added(impact: Impact) -> bool:
            if impact.is_overload:
                return impact.object not in overloaded
            if impact.is_down:
                return impact.object not in (may_stay_down if impact.is_permanent else down)
            return impact.effect is Effect.AT_RISK and impact.object not in at_risk

        return tuple(filter(is_added, self.impacts))


def size_label(size: int) -> str:
    """Name the kind of failure in which *size* nodes fail, such as ``2 nodes``, for the column ``loss``."""
    return ONE_NODE if size == 1 else f"{size} nodes"
