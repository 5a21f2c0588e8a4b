"""Define ``LoadLimits``, the answer to how much load a cluster carries, and build its tables."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from math import inf
from typing import TYPE_CHECKING, Annotated, NamedTuple

from msgspec import Struct

from gxsim.analysis.base.assumed_load import AssumedLoad, Assumption
from gxsim.analysis.base.runs.failures import Failure, FailureKind
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.load.load_basis import MIN_COVERAGE, LoadBasis
from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange
from gxsim.analysis.fixes.edits.load import LoadScope
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_for_overload
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.reasons import Reason
from gxsim.simulation.results.overloads import Basis, Bottleneck, Resource, Shortage

if TYPE_CHECKING:
    from gxsim.analysis.failures.outage.damage import Damage
    from gxsim.analysis.questions.latency.highest_load import ObjectiveLimit

NOW, N_MINUS_1, ZONE_DOWN = "now", "n-1", "zone"
# The factors that are tried, a few percent apart. A search works with their indices.
_HUNDREDTHS = (
    *range(150),
    *range(150, 300, 5),
    *range(300, 1000, 10),
    *range(1000, 3000, 50),
    *range(3000, 10_001, 100),
)
FACTORS = tuple(hundredths / 100 for hundredths in _HUNDREDTHS)
TODAY, HIGHEST = FACTORS.index(1.0), len(FACTORS) - 1
LOW_FACTOR = 1.2  # assumed: less margin than this deserves a warning


class LoadFactorRow(Row, frozen=True):
    """With usage: the largest factor on the load that overloads no workload, with a row per workload that limits it."""

    situation: Annotated[str, "now, n-1 (the worst node failure) or zone (the worst zone failure)", "Situation"]
    factor: Annotated[float, "Largest factor at which no workload is overloaded, even briefly; at most 100", "Factor"]
    sustained_factor: Annotated[
        float, "Largest factor once the pods of the failed nodes are replaced", "Sustained factor"
    ]
    failure: Annotated[str, "The node or zone whose failure sets the factor", "Failure"]
    workload: Annotated[ObjectRef | str, "A workload that is overloaded just above the factor; empty: none", "Workload"]
    limited_by: Annotated[str, "What it runs out of, or what keeps it from getting more CPU", "Limited by"]
    depends_on_order: Annotated[bool, "Whether pods compete for capacity, so that scheduling order sets the factor"]
    usage: Annotated[str, "Whether the usage is measured, assumed, or partly assumed; empty: there is none"]
    unseen: Annotated[str, "The limits that could not be checked, separated by semicolons"]
    factor_low: Annotated[
        float | None, "With all nodes up, the low end of the range of a factor far above measured load"
    ]
    factor_high: Annotated[float | None, "The high end of that range"]
    load_percent: Annotated[float, "The present load as a share of the largest; inf if no load is carried"]


LOAD = TableSchema.of(LoadFactorRow, "load", given_by=("gxsim headroom",))


class LoadLimitRow(Row, frozen=True):
    """The limits that a rising load reaches first, lowest first. Each factor assumes that the lower limits are
    lifted.
    """

    resource: Annotated[str, f"What runs out: {', '.join(Resource)}"]
    objects: Annotated[str, "The workloads, Services or channels that run out of it together, separated by commas"]
    place: Annotated[str, "The container, the called step, or the slowest stage of the ledger"]
    limited_by: Annotated[str, "As in the table load"]
    used_percent: Annotated[float | None, "Today's demand as a share of the supply, for the fullest object or node"]
    factor: Annotated[float | None, "Largest factor on the load with all nodes up"]
    node_down_factor: Annotated[
        float | None, "The same after the worst node failure that stops no path; empty: one node"
    ]
    zone_down_factor: Annotated[
        float | None, "The same after the worst zone failure that stops no path; empty: no zones"
    ]
    lower_bound: Annotated[bool, "Whether the search stopped before the limit was full with all nodes up"]
    basis: Annotated[str, f"What the demand rests on: {', '.join(Basis)}"]
    objective: Annotated[str, "If set, the row has the highest load that meets it, and the limit that binds"]


LIMITS = TableSchema.of(LoadLimitRow, "load_limits", given_by=("gxsim headroom",))


class PathOutageRow(Row, frozen=True):
    """The node and zone failures after which requests fail until repair, at any load."""

    situation: Annotated[str, "n-1 for a node, or zone"]
    failure: Annotated[str, "The node or zone"]
    paths: Annotated[str, "The paths whose requests fail, separated by commas"]
    causes: Annotated[str, "What they need, and what stays down"]
    locked_out: Annotated[str, "The populations that cannot reach the cluster, if that is the only cause"]
    certain: Annotated[bool, "False if it rests on an inferred or observed dependency"]
    excluded: Annotated[bool, "Whether the load factors leave out this failure"]


PATH_OUTAGES = TableSchema.of(PathOutageRow, "path_outages", given_by=("gxsim headroom",))


def format_multiple(factor: float) -> str:
    """Word a *factor* before the name of a load: "3.6 times", "71% of" or "none of"."""
    if factor > 1:
        return f"{factor:g} times"
    return f"{factor:.0%} of" if factor else "none of"


class FullAt(NamedTuple):
    """The largest ``factor`` on the load that a limit carries."""

    factor: float
    is_lower_bound: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class LimitRow:
    """Limits of one kind that are full together. ``used`` is today's share, and ``full_at`` goes by situation."""

    causes: Sequence[Shortage]
    basis: Basis
    used: float
    full_at: Mapping[str, FullAt]


class PathOutage(Struct, frozen=True, kw_only=True):
    """After ``failure``, requests on ``paths`` fail until repair. If it ``is_total``, all requests do.

    Either ``causes`` stay down, or the populations ``locked_out`` lose their entry node.
    """

    failure: Failure
    paths: Sequence[str]
    causes: Sequence[ObjectRef] = ()
    workloads: frozenset[ObjectRef] = frozenset()  # those behind the causes
    locked_out: Sequence[str] = ()
    is_certain: bool = True
    is_total: bool = False
    reason: Reason | str = ""  # why the first of the causes stays down

    @property
    def situation(self) -> str:
        return ZONE_DOWN if self.failure.kind is FailureKind.ZONE else N_MINUS_1

    @property
    def stops_paths(self) -> bool:
        """True if the paths certainly fail, whoever sends the requests."""
        return self.is_total or (self.is_certain and not self.locked_out)


class OverloadedWorkload(NamedTuple):
    workload: ObjectRef
    cause: Shortage

    @property
    def bottleneck(self) -> Bottleneck | Resource:
        return self.cause.limited_by


class LoadOverload(NamedTuple):
    """The ``workloads`` that are overloaded, worst first, and the ``failure`` that it takes, if any.

    ``demand_milli`` is the CPU that all workloads need, and ``allocatable_milli`` that of the nodes that are up.
    """

    workloads: Sequence[OverloadedWorkload]
    failure: Failure | None
    demand_milli: float
    allocatable_milli: int

    @property
    def proposal(self) -> Proposal | None:
        """The fix for the worst workload."""
        return propose_for_overload(self.workloads[0].cause) if self.workloads else None


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadLimit:
    """The largest ``factor`` in one situation, and the workloads that are ``overloaded`` just above it, worst first.

    ``recovered`` is the limit once the pods lost in a ``failure`` are replaced, if that is higher. ``stranded`` are the
    workloads that the checked failures take down at any load, because no other node gets their pods. The
    ``interrupted`` ones have no surviving pod at today's load, so they are down at least until one is replaced. If it
    ``is_contested``, pods compete for capacity at that load, and the factor is the lowest of the orders tried.
    """

    factor: float
    overloaded: Sequence[OverloadedWorkload] = ()
    failure: Failure | None = None
    recovered: LoadLimit | None = None
    stranded: frozenset[ObjectRef] = frozenset()
    interrupted: frozenset[ObjectRef] = frozenset()
    is_contested: bool = False

    @property
    def sustained(self) -> LoadLimit:
        """The limit above which an overload lasts until the failure is repaired."""
        return self.recovered or self

    @property
    def is_lower_bound(self) -> bool:
        """True if the search ended at its highest factor."""
        return not self.overloaded and self.factor > 0

    @property
    def has_unknown_processes(self) -> bool:
        """True if the factor may be higher, because all that is overloaded may have more processes."""
        return bool(self.overloaded) and all(entry.cause.has_unknown_processes for entry in self.overloaded)

    @property
    def is_exceeded(self) -> bool:
        """True if the present load is surely too much."""
        return self.factor < 1 and not self.has_unknown_processes

    def lowered_by(self, brief: LoadLimit, sustained: LoadLimit) -> LoadLimit:
        """Return this limit with its factor at most that of *brief*, and its sustained one at most *sustained*."""
        sustained = min(self.sustained, sustained, key=lambda limit: limit.factor)
        lowest = min(self, brief, sustained, key=lambda limit: limit.factor)
        recovered = sustained if sustained.factor > lowest.factor else None
        return replace(
            self, factor=lowest.factor, overloaded=lowest.overloaded, failure=lowest.failure, recovered=recovered
        )


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadLimits:
    """The limits on the load in ``scope``, by situation. A situation is missing if it would leave no node.

    ``coverage`` is the share of the requested CPU whose usage is known. ``busy_unix_s`` is the busy time of the
    workload that limits the load, if its usage is a series. ``notes`` are on workloads whose scaling is unknown.
    ``basis`` says where the usage is from, and which limits could not be seen. ``rows`` also has the limits beyond
    the first. The factors leave out the ``outages`` that stop paths, and are 0 if no other failure remains.
    ``down_paths`` fail with all nodes up, so the factors lack some of their load. ``range`` is that of the factor with
    all nodes up, if it extrapolates far from measured load. ``objectives`` has the highest load that meets each one.
    ``damages`` are the failures that were simulated at today's load.
    """

    scope: LoadScope
    limits: Mapping[str, LoadLimit]
    coverage: float
    rows: Sequence[LimitRow] = ()
    outages: Sequence[PathOutage] = ()
    down_paths: Sequence[str] = ()
    down_causes: Sequence[ObjectRef] = ()  # the root causes of ``down_paths``
    stops_all_requests: bool = False  # whether those are all paths
    busy_unix_s: float | None = None
    is_multiplied: bool = False  # whether the factors refer to a load that was changed already
    notes: tuple[Note, ...] = ()
    basis: LoadBasis = LoadBasis()
    assumed: AssumedLoad = field(default_factory=AssumedLoad)
    range: CapacityRange | None = None
    objectives: Sequence[ObjectiveLimit] = ()
    damages: Mapping[Failure, Damage] = field(default_factory=dict, repr=False, compare=False)

    @property
    def assumption(self) -> Assumption | None:
        """The unmeasured usage or rate that sets a factor, preferably the one with all nodes up."""
        causes = [limit.overloaded[0].cause for limit in self.limits.values() if limit.overloaded]
        causes = causes or [row.causes[0] for row in self.rows[:1]]
        return next(filter(None, map(self.assumed.find_for_shortage, causes)), None)

    @property
    def reference(self) -> str:
        """The name of the load that the factors multiply."""
        if self.is_multiplied:
            return "this assumed load" if self.assumption else "this load"
        return "the assumed load" if self.assumption else "today's load"

    @property
    def is_representative(self) -> bool:
        """True if usage covers most of the requested CPU."""
        return self.coverage > MIN_COVERAGE

    @property
    def is_tight(self) -> bool:
        """True if there is little margin with all nodes up, or an overload after a failure."""
        return self.limits[NOW].factor < LOW_FACTOR or any(limit.factor < 1 for limit in self.limits.values())

    @property
    def undecided_workloads(self) -> list[ObjectRef]:
        """The workloads that make a limit tight unless they have more processes. Elsewhere, one is enough."""
        workloads = list[ObjectRef]()
        for situation, brief in self.limits.items():
            for limit in (brief, brief.sustained):
                if limit.has_unknown_processes and limit.factor < (LOW_FACTOR if situation == NOW else 1):
                    workloads += (entry.cause.subject for entry in limit.overloaded)
        return workloads

    def list_stops(self, situation: str) -> list[PathOutage]:
        """List the failures of *situation* that stop a path until repair, worst first."""
        return [outage for outage in self.outages if outage.situation == situation and outage.stops_paths]

    @property
    def verdict(self) -> Verdict:
        """DEGRADED for an overload or a stopped path today, AT_RISK if a node failure causes a permanent one.

        It is OUTAGE if all requests fail today.
        """
        if self.stops_all_requests:
            return Verdict.OUTAGE
        now, limits = self.limits[NOW], self.limits.values()
        bottlenecks = {entry.bottleneck for limit in limits for entry in limit.overloaded}
        verdict = derive_verdict(
            is_degraded=now.is_exceeded or bool(self.down_paths),
            is_at_risk=self.limits.get(N_MINUS_1, now).sustained.is_exceeded or bool(self.list_stops(N_MINUS_1)),
            is_uncertain=Bottleneck.UNKNOWN_POOL in bottlenecks,
            has_warnings=self.is_tight or bool(self.outages) or bool(self.range and self.range.low < 1),
        )
        return max([verdict, *(limit.today.verdict for limit in self.objectives)])

    @property
    def table(self) -> Table[LoadFactorRow]:
        """The table ``load``."""
        rows = []
        for situation, limit in self.limits.items():
            extent = self.range if situation == NOW else None
            causes: list[tuple[ObjectRef | str, str]] = [
                (entry.workload, str(entry.bottleneck)) for entry in limit.overloaded
            ]
            rows += [
                LoadFactorRow(
                    situation=situation,
                    factor=limit.factor,
                    sustained_factor=limit.sustained.factor,
                    failure=limit.failure.name if limit.failure else "",
                    workload=workload,
                    limited_by=limited_by,
                    depends_on_order=limit.is_contested,
                    usage=self.basis.source.value,
                    unseen="; ".join(self.basis.unseen),
                    factor_low=round(extent.low, 2) if extent else None,
                    factor_high=round(extent.high, 2) if extent else None,
                    load_percent=100 / limit.factor if limit.factor else inf,
                )
                for workload, limited_by in causes or [("", "")]
            ]
        return LOAD.build(rows)

    @property
    def limits_table(self) -> Table[LoadLimitRow]:
        """The table ``load_limits``."""
        rows = (
            LoadLimitRow(
                resource=row.causes[0].resource.value,
                objects=", ".join(str(cause.object) for cause in row.causes),
                place=row.causes[0].place,
                limited_by=row.causes[0].limited_by.value,
                used_percent=100 * row.used,
                factor=row.full_at[NOW].factor,
                node_down_factor=row.full_at[N_MINUS_1].factor if N_MINUS_1 in row.full_at else None,
                zone_down_factor=row.full_at[ZONE_DOWN].factor if ZONE_DOWN in row.full_at else None,
                lower_bound=row.full_at[NOW].is_lower_bound,
                basis=row.basis.value,
                objective="",
            )
            for row in self.rows
        )
        return LIMITS.build([*rows, *map(_build_objective_row, self.objectives)])

    @property
    def outages_table(self) -> Table[PathOutageRow]:
        """The table ``path_outages``."""
        return PATH_OUTAGES.build(
            PathOutageRow(
                situation=outage.situation,
                failure=outage.failure.name,
                paths=", ".join(outage.paths),
                causes=", ".join(map(str, outage.causes)),
                locked_out=", ".join(outage.locked_out),
                certain=outage.is_certain,
                excluded=outage.stops_paths,
            )
            for outage in self.outages
        )


def _build_objective_row(limit: ObjectiveLimit) -> LoadLimitRow:
    cause, has_failure = limit.cause, bool(limit.objective.failure)
    return LoadLimitRow(
        resource=cause.resource.value if cause else "",
        objects=str(cause.object) if cause else "",
        place=cause.place if cause else "",
        limited_by=cause.limited_by.value if cause else "",
        used_percent=None,
        factor=None if has_failure else limit.factor,
        node_down_factor=limit.factor if has_failure else None,
        zone_down_factor=None,
        lower_bound=limit.is_lower_bound,
        basis=cause.basis.value if cause and cause.basis else "",
        objective=limit.objective.text,
    )
