"""The score: the share of the standard failures in which a Service stays up, per Service and overall.

It is not an availability, because all failures, Services and downtimes weigh the same. It also grows with the size of
the cluster, so it suits comparing a cluster with its own past.
"""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import WorkBudget, estimate_work
from gxsim.analysis.failures.outage.ingress_paths import BlockedIngress, IngressPaths
from gxsim.analysis.failures.outage.service_impact import FailureRuns, ImpactCache, ServiceImpact
from gxsim.analysis.failures.outage.standard_failures import COMPONENT_FAILURES, KINDS
from gxsim.model.base.table import Row, Table, TableSchema

ALL = "all"
GIVEN_BY = ("gxsim survive",)
ScorePercent = Annotated[float, "Share of the standard failures that a Service survives", "Score"]
AtWorstPercent = Annotated[float, "The score if every Service that may go down does", "At worst"]


class ScoreRow(Row, frozen=True):
    """The score of all Services, overall and by kind of failure; no rows if there is no score."""

    failure_kind: Annotated[str, f"{ALL}, or one of {', '.join(KINDS)}", "Kind of failure"]
    failures: Annotated[int, "Number of standard failures of this kind", "Failures"]
    services: Annotated[int, "Number of scored Services"]
    outages: Annotated[int, "Pairs of a failure and a Service that it takes down", "Outages"]
    score_percent: ScorePercent
    at_worst_percent: AtWorstPercent


SCORE = TableSchema.of(ScoreRow, "score", given_by=GIVEN_BY)


class ServiceScoreRow(Row, frozen=True):
    """The score of each Service, lowest first."""

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    score_percent: ScorePercent
    at_worst_percent: AtWorstPercent
    outages: Annotated[int, "Number of standard failures that take it down", "Outages"]
    fails_anyway: Annotated[bool, "Whether it is down at times without any failure; if so, it scores 0"]
    stopped_by: Annotated[
        tuple, "The failures that take it down; empty if it is down without any failure", "Stopped by"
    ]
    may_be_stopped_by: Annotated[tuple, "Further failures that may take it down"]


SERVICE_SCORES = TableSchema.of(ServiceScoreRow, "service_scores", given_by=GIVEN_BY)


@dataclass(frozen=True, slots=True, kw_only=True)
class Score:
    """The score of a cluster.

    Attributes
    ----------
    total, services
        The tables ``score`` and ``service_scores``. They are empty if ``why_none`` explains why there is no score.
    not_judged
        The Services that are left out because they have no long-running pods in the cluster.
    closed
        The blocked ingress paths. They do not lower the score, which is about callers inside the cluster.
    """

    total: Table[ScoreRow] = field(default_factory=lambda: SCORE.build(()))
    services: Table[ServiceScoreRow] = field(default_factory=lambda: SERVICE_SCORES.build(()))
    not_judged: tuple[str, ...] = ()
    closed: tuple[BlockedIngress, ...] = ()
    why_none: str = ""
    is_too_large: bool = False
    cache: ImpactCache | None = field(default=None, repr=False)

    @property
    def percent(self) -> float | None:
        """The mean score of all Services, or None if there is no score."""
        return next((row.score_percent for row in self.total.records()), None)

    @property
    def outages(self) -> int:
        """The number of pairs of a failure and a Service that is down in it."""
        return sum(service.outages for service in self.services.records())

    @property
    def caused_outages(self) -> int:
        """The number of outages that the failures cause, leaving out Services that are also down in the baseline."""
        return sum(len(service.stopped_by) for service in self.services.records())

    @property
    def failures(self) -> int:
        """The number of standard failures that were evaluated."""
        return next((row.failures for row in self.total.records()), 0)


TOO_LARGE = Score(why_none="the cluster is too large to compute it by default", is_too_large=True)


def compute_score(
    start: SimulationStart,
    namespace: str = "",
    *,
    budget: WorkBudget | None = None,
    before: ImpactCache | None = None,
    known: Mapping[Failure, ServiceImpact] | None = None,
) -> Score:
    """Score how well the Services of *namespace*, or of the whole cluster, survive the standard failures.

    Give up if the runs do not all fit in *budget*, if there is one. The cache from *before* a fix and the *known*
    impacts of node failures save runs, and do not change the result.
    """
    state = start.state
    if not any(namespace in ("", service.namespace) for service in state.cluster.services):
        return Score(why_none=f"{namespace or 'the input'} has no Service")
    if not state.nodes:
        return Score(why_none="the input has no node")
    if budget and not budget.can_afford(len(COMPONENT_FAILURES) * estimate_work(state)):
        return TOO_LARGE
    runs = FailureRuns(start, namespace, before, known=known)
    if not runs.services:
        return Score(
            why_none="no Service has long-running pods in the input", not_judged=tuple(sorted(runs.excluded_services))
        )
    if budget and not runs.fits_in(budget):
        return TOO_LARGE
    blocked = () if before else IngressPaths(start.case, state).blocked.values()
    relevant = tuple(path for path in blocked if path.service in runs.working)
    return replace(_build_score(runs, runs.evaluate()), closed=relevant)


def format_score(percent: float) -> str:
    """Format *percent* rounded down, as ``87.5%``, with more digits near 100, as in ``99.96%``."""
    digits = 1 + sum(100 - 10.0**-power < percent < 100 for power in range(4))
    return f"{int(round(percent * 10**digits, 6)) / 10**digits:.{digits}f}%"


def _build_score(runs: FailureRuns, impacts: Sequence[ServiceImpact]) -> Score:
    """Build the Score from the *impacts*, one for each of ``runs.failures``."""
    down_in, at_risk_in = defaultdict[str, list[Failure]](list), defaultdict[str, list[Failure]](list)
    results = zip(runs.failures, impacts, strict=True)
    for failure, impact in sorted(results, key=lambda pair: (KINDS.index(pair[0].kind), pair[0].name)):
        for name in impact.down:
            down_in[name].append(failure)
        for name in impact.at_risk | (runs.baseline_impact.at_risk - impact.down):
            at_risk_in[name].append(failure)

    def count(failures: Sequence[Failure], kind: str) -> int:
        return len(failures) if kind == ALL else sum(failure.kind == kind for failure in failures)

    def score(services: Collection[str], kind: str) -> ScoreRow:
        """Compute the outage count and both scores of *services* for one *kind* of failure."""
        failure_count = count(runs.failures, kind)
        outages = sum(count(down_in[name], kind) if name in runs.working else failure_count for name in services)
        pairs, at_risk = failure_count * len(services), sum(count(at_risk_in[name], kind) for name in services)
        return ScoreRow(
            failure_kind=str(kind),
            failures=failure_count,
            services=len(services),
            outages=outages,
            score_percent=100 * (pairs - outages) / pairs,
            at_worst_percent=100 * (pairs - outages - at_risk) / pairs,
        )

    total = (score(runs.services, kind) for kind in (ALL, *KINDS) if count(runs.failures, kind))
    by_service = {name: score([name], ALL) for name in runs.services}
    services = (
        ServiceScoreRow(
            service=name,
            score_percent=by_service[name].score_percent,
            at_worst_percent=by_service[name].at_worst_percent,
            outages=by_service[name].outages,
            fails_anyway=name not in runs.working,
            stopped_by=tuple(failure.title for failure in down_in[name]),
            may_be_stopped_by=tuple(failure.title for failure in at_risk_in[name]),
        )
        for name in sorted(
            by_service, key=lambda name: (by_service[name].score_percent, by_service[name].at_worst_percent, name)
        )
    )
    return Score(
        total=SCORE.build(total),
        services=SERVICE_SCORES.build(services),
        not_judged=tuple(sorted(runs.excluded_services)),
        cache=runs.build_cache(impacts),
    )
