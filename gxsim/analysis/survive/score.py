"""The score: the share of the standard failures in which a Service keeps answering, for each Service and in total."""

from collections import defaultdict
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace

from gxsim.analysis.core.failures import Failure, FailureKind
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.ingress_paths import Closed, WaysIn
from gxsim.analysis.outage.standard_failures import KINDS
from gxsim.analysis.outage.stopped_services import FailureRuns, Played, Stopped
from gxsim.model.base.input_limits import TIMES
from gxsim.model.base.table import Column, Table, TableSchema

MOST_POD_RUNS = 250_000 * TIMES  # pods times the failures that get a run of their own, unless asked for; chosen
ALL = "all"
GIVEN_BY = ("gxsim survive",)
PERCENT = Column("score_percent", float, "Share of the standard failures that a Service survives", "Score")
AT_WORST = Column("at_worst_percent", float, "The score if every Service at risk also goes down", "At worst")
OUTAGES = Column("outages", int, "Pairs of a failure and a Service that it takes down", "Outages")
SCORE = TableSchema(
    "score",
    "The score of all Services, overall and by kind of failure; no rows if there is no score",
    (
        Column("failure_kind", str, f"{ALL}, or one of {', '.join(KINDS)}", "Kind of failure"),
        Column("failures", int, "Number of standard failures of this kind", "Failures"),
        Column("services", int, "Number of scored Services"),
        OUTAGES,
        PERCENT,
        AT_WORST,
    ),
    GIVEN_BY,
)
SERVICE_SCORES = TableSchema(
    "service_scores",
    "The score of each Service, lowest first",
    (
        Column("service", str, "Namespace and name of the Service", "Service"),
        PERCENT,
        AT_WORST,
        Column("outages", int, "Number of standard failures that take it down", "Outages"),
        Column("fails_anyway", bool, "Whether it is down at times without any failure; if so, it scores 0"),
        Column(
            "stopped_by", tuple, "The failures that take it down; empty if it is down without any failure", "Stopped by"
        ),
        Column("may_be_stopped_by", tuple, "Further failures that put it at risk"),
    ),
    GIVEN_BY,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Score:
    """The tables ``total`` and ``services``; they have no rows where ``why_none`` says why there is no score.

    ``not_judged`` are the Services that do not count, as no lasting pod of the cluster answers for them.
    Ways of users that are ``closed`` do not lower it: it is about calls from within the cluster.
    ``avoidable`` estimates for each workload how many outages a change of it can avoid.
    """

    total: Table = field(default_factory=lambda: SCORE.table(()))
    services: Table = field(default_factory=lambda: SERVICE_SCORES.table(()))
    not_judged: tuple[str, ...] = ()
    closed: tuple[Closed, ...] = ()
    why_none: str = ""
    is_too_large: bool = False
    work: int = 0  # pods times the failures that got a run of their own
    avoidable: Mapping[str, int] = field(default_factory=dict, repr=False)
    played: Played | None = field(default=None, repr=False)

    @property
    def percent(self) -> float | None:
        """The mean of the scores of all Services; None: there is none."""
        return next(iter(self.total.columns[PERCENT.name]), None)

    @property
    def outages(self) -> int:
        """How many pairs of a failure and a Service are outages."""
        return sum(self.services.columns["outages"])

    @property
    def stops(self) -> int:
        """The same without the Services that fail anyway; failures that stop nothing do not change it."""
        return sum(map(len, self.services.columns["stopped_by"]))

    @property
    def failures(self) -> int:
        """How many standard failures were judged."""
        return sum(self.total.columns["failures"][:1])


def score_of(
    start: Start, namespace: str = "", *, jobs: int = 1, is_limited: bool = False, before: Played | None = None
) -> Score:
    """That of the Services of *namespace* at *start*; none past ``MOST_POD_RUNS`` if the work *is_limited*.

    What was played *before* a change saves runs, and gives the same score.
    """
    state = start.state
    if not any(namespace in ("", service.namespace) for service in state.cluster.services):
        return Score(why_none=f"{namespace or 'the input'} has no Service")
    if not state.nodes:
        return Score(why_none="the input has no node")
    pods = int(state.pod_active.sum())
    if is_limited and pods * len(state.nodes) > MOST_POD_RUNS:
        return _too_large(len(state.nodes), pods)
    runs = FailureRuns(start, namespace, before, jobs)
    if not runs.services:
        return Score(
            why_none="no Service has long-running pods in the input", not_judged=tuple(sorted(runs.not_judged))
        )
    if is_limited and pods * runs.whole_runs > MOST_POD_RUNS:
        return _too_large(runs.whole_runs, pods)
    closed = () if before else WaysIn(start.case, state).closed.values()
    own = tuple(one for one in closed if one.service in runs.working)
    return replace(_scored(runs, runs.stopped()), closed=own)


def score_text(percent: float) -> str:
    """``87.5%``, rounded down, with the digits that it takes to tell it from 100: ``99.96%``."""
    digits = 1 + sum(100 - 10.0**-power < percent < 100 for power in range(4))
    return f"{int(round(percent * 10**digits, 6)) / 10**digits:.{digits}f}%"


def _too_large(runs: int, pods: int) -> Score:
    why = f"it needs at least {runs:,} runs of {pods:,} pods (limit: {MOST_POD_RUNS:,} pod runs)"
    return Score(why_none=why, is_too_large=True)


def _scored(runs: FailureRuns, stopped: Sequence[Stopped]) -> Score:
    fails, doubts = defaultdict[str, list[Failure]](list), defaultdict[str, list[Failure]](list)
    played = zip(runs.failures, stopped, strict=True)
    for failure, one in sorted(played, key=lambda pair: (KINDS.index(pair[0].kind), pair[0].name)):
        for name in one.fail:
            fails[name].append(failure)
        for name in one.may_fail | (runs.anyway.may_fail - one.fail):
            doubts[name].append(failure)

    def count(failures: Sequence[Failure], kind: str) -> int:
        return len(failures) if kind == ALL else sum(failure.kind == kind for failure in failures)

    def figures(services: Collection[str], kind: str) -> dict[str, float]:
        each = count(runs.failures, kind)
        outages = sum(count(fails[name], kind) if name in runs.working else each for name in services)
        pairs, doubtful = each * len(services), sum(count(doubts[name], kind) for name in services)
        return {
            OUTAGES.name: outages,
            PERCENT.name: 100 * (pairs - outages) / pairs,
            AT_WORST.name: 100 * (pairs - outages - doubtful) / pairs,
        }

    total = (
        {
            "failure_kind": str(kind),
            "failures": failures,
            "services": len(runs.services),
            **figures(runs.services, kind),
        }
        for kind in (ALL, *KINDS)
        if (failures := count(runs.failures, kind))
    )
    own = {name: figures([name], ALL) for name in runs.services}
    services = (
        {
            "service": name,
            **own[name],
            "fails_anyway": name not in runs.working,
            "stopped_by": tuple(failure.title for failure in fails[name]),
            "may_be_stopped_by": tuple(failure.title for failure in doubts[name]),
        }
        for name in sorted(own, key=lambda name: (own[name][PERCENT.name], own[name][AT_WORST.name], name))
    )
    return Score(
        total=SCORE.table(total),
        services=SERVICE_SCORES.table(services),
        not_judged=tuple(sorted(runs.not_judged)),
        work=int(runs.start.state.pod_active.sum()) * runs.whole_runs,
        played=runs.played(stopped),
        avoidable=_avoidable(runs, stopped),
    )


def _avoidable(runs: FailureRuns, stopped: Sequence[Stopped]) -> dict[str, int]:
    """For each workload the outages of what fails without it, in the other failures that hit one of its pods."""
    by_pod, by_node = defaultdict[int, set[int]](set), defaultdict[int, set[int]](set)
    for place, failure in enumerate(runs.failures):
        for node in failure.nodes:
            by_node[node].add(place)
        for pod in failure.pods if failure.kind != FailureKind.ALL_PODS else ():
            by_pod[pod].add(place)
    nodes, found = runs.start.settled.pod_node, dict[str, int]()
    for failure, without in zip(runs.failures, stopped, strict=True):
        if failure.kind == FailureKind.ALL_PODS:
            places = {place for pod in failure.pods for place in by_pod[pod] | by_node[int(nodes[pod])]}
            found[failure.name] = sum(len(stopped[place].fail & without.fail) for place in places)
    return found
