"""The changes that raise the score most: those of ``advise`` against outages, each with its score played anew."""

from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cache, partial
from typing import Any

from gxsim.model.limits import TIMES
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.plan.advice import Trials
from gxsim.plan.advice_changes import BUDGET, TOLERATION
from gxsim.plan.gains import GAINS, Gain
from gxsim.plan.outage_gains import outage_trial, trials_of, worst_outages
from gxsim.plan.outages import Subject
from gxsim.plan.resilience import ZONE, Lost, Resilience, losses_to_play
from gxsim.plan.score import GIVEN_BY, Score, score_of
from gxsim.progress import SIMULATE, step
from gxsim.study.play import Start

BEST = 3  # changes that are named
# A change costs more than the score itself. Chosen:
MOST_PODS_BY_FAILURES = 5_000 * TIMES  # up to which changes are tried without being asked for
MOST_WORKLOADS, MOST_WORKLOADS_ASKED = 5, 12 * TIMES  # for which they are tried
SCORE_GAINS = TableSchema(
    "score_gains",
    "The three changes that raise the score most, each made alone and to another workload; the largest gain first",
    (
        Column("rank", int, "Place by gain; 1 gains most"),
        Column("workload", str, "The workload that is changed"),
        GAINS["change"],
        Column("score_with_change_percent", float, "The score of the changed cluster"),
        Column("gain_percent", float, "That less the present score, in percentage points"),
        Column("outages_avoided", int, "How many outages fewer the Services have that work without a failure"),
        GAINS["caveat"],
        Column("options", str, "The options of gxsim survive that make the change, quoted for a shell"),
    ),
    GIVEN_BY,
)
Outage = tuple[Subject, Lost]


@dataclass(frozen=True, slots=True, kw_only=True)
class ScoreGains:
    """The *table* of the best changes to the workloads that were *tried*; so many *untried* ones may gain more.

    Nothing is tried where the cluster *is_too_large*.
    """

    table: Table = field(default_factory=lambda: SCORE_GAINS.table(()))
    tried: int | None = None  # None: there was no search
    untried: int = 0
    is_too_large: bool = False


def score_gains(start: Start, score: Score, namespace: str = "", *, jobs: int = 1, is_asked: bool = True) -> ScoreGains:
    """What raises the *score* of *namespace* at *start*, by changes to its workloads.

    These are tried by the outages that they can avoid, until the next cannot avoid more than the third best has.
    """
    if not score.stops:
        return ScoreGains()
    if not is_asked and score.work > MOST_PODS_BY_FAILURES:
        return ScoreGains(is_too_large=True)
    most, rows, tried = MOST_WORKLOADS_ASKED if is_asked else MOST_WORKLOADS, list[dict[str, Any]](), 0
    with step(SIMULATE, "changes for the score", lambda: tried / most):
        search = _Search(start, score, namespace, jobs)
        waiting = sorted(search.outages, key=lambda name: (-score.avoidable.get(name, 0), name))
        while waiting and tried < most:
            rows += sorted(search.gains(waiting.pop(0)), key=_order)[:1]
            rows, tried = sorted(rows, key=_order)[:BEST], tried + 1
            if len(rows) == BEST:
                avoided = rows[-1]["outages_avoided"]
                waiting = [name for name in waiting if score.avoidable.get(name, 0) > avoided]
    table = SCORE_GAINS.table(row | {"rank": rank} for rank, row in enumerate(rows, 1))
    return ScoreGains(table=table, tried=tried, untried=len(waiting))


def _order(row: dict[str, Any]) -> tuple[float, str]:
    return -row["gain_percent"], row["workload"]


class _Search:
    """The ``outages`` that ``advise`` looks at, by workload and kind of loss, and what its changes do to *score*."""

    def __init__(self, start: Start, score: Score, namespace: str, jobs: int):
        self.score, self.rescore = score, partial(score_of, namespace=namespace, jobs=jobs)
        self.before = Resilience(start, losses_to_play(start.state))
        self.trials = cache(partial(trials_of, self.before))
        self.outages: dict[str, dict[str, Outage]] = {}
        for subject, lost in worst_outages(self.before, namespace):
            if target := self.trials(lost).workload_of(subject):
                own = self.outages.setdefault(f"{target.namespace}/{target.name}", {})
                own.setdefault(lost.kind, (subject, lost))

    def gains(self, workload: str) -> Iterator[dict[str, Any]]:
        """The rows of its change against the loss of a node, and of a zone unless the first helps there, too."""
        helped = set[tuple[Subject, str]]()
        for subject, lost in self.outages[workload].values():
            if (subject, ZONE) not in helped:
                trial, shortened = outage_trial(self.before, self.trials(lost), subject, lost)
                if isinstance(trial, Gain) and (row := self._row(trial, self.trials(lost), subject)):
                    helped = shortened
                    yield row

    def _row(self, gain: Gain, trials: Trials, subject: Subject) -> dict[str, Any] | None:
        """None for a change that only shortens outages, or only adds failures that stop nothing."""
        changes, old = trials.chosen[subject], self.score
        if all(change.name in (BUDGET, TOLERATION) for change in changes):
            return None
        new = self.rescore(trials.start(changes))
        if new.percent is None or old.percent is None or new.percent <= old.percent or new.stops >= old.stops:
            return None
        return {name: gain.row[name] for name in ("workload", "change", "caveat", "options")} | {
            "score_with_change_percent": new.percent,
            "gain_percent": new.percent - old.percent,
            "outages_avoided": old.stops - new.stops,
        }
