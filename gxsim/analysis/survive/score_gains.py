"""The changes that raise the score most: those of ``advise`` against outages, each with its score played anew."""

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import partial
from typing import Any

from gxsim.analysis.advise.gains import GAINS, Gain
from gxsim.analysis.advise.outage_gains import OutageAdvisor
from gxsim.analysis.advise.resilience import BUDGET, ZONE, Resilience
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.failures import FailureKey
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.outages import Subject
from gxsim.analysis.remediation.fixes import IN_PLACE_FIXES, Fixes, replicated_workloads
from gxsim.analysis.remediation.objections import Code, Objection
from gxsim.analysis.survive.score import GIVEN_BY, Score, score_of
from gxsim.kube.state import workload_of
from gxsim.model.base.input_limits import TIMES
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.util.progress import SIMULATE, step

BEST = 3  # changes that are named
EQUAL = 1e-9  # gains that differ by less, in percentage points, do so by rounding
# A change costs about as much as the score itself. Chosen:
MOST_PODS_BY_FAILURES = 20_000 * TIMES  # with a run of their own, up to which changes are tried without being asked for
MOST_WORKLOADS, MOST_WORKLOADS_ASKED = 8, 12 * TIMES  # for which they are tried
SCORE_GAINS = TableSchema(
    "score_gains",
    "The three fixes that raise the score most, each applied alone; those with a patch first",
    (
        Column("rank", int, "Rank by benefit; fixes without a patch, such as standbys, come last"),
        Column("workload", str, "The workload to change"),
        GAINS["change"],
        Column("score_with_change_percent", float, "The score with the fix"),
        Column("gain_percent", float, "Increase of the score, in percentage points"),
        Column("outages_avoided", int, "Number of outages that the fix prevents"),
        GAINS["caveat"],
        Column("options", str, "The shell-quoted options of gxsim survive that simulate the fix"),
    ),
    GIVEN_BY,
)
Outage = tuple[Subject, FailureKey]


@dataclass(frozen=True, slots=True, kw_only=True)
class ScoreGains:
    """The *table* of the best changes to the workloads that were *tried*; so many *untried* ones may gain more.

    *refused* says why none is named for those that promised more. Nothing is tried where the cluster *is_too_large*.
    """

    table: Table = field(default_factory=lambda: SCORE_GAINS.table(()))
    tried: int | None = None  # None: there was no search
    untried: int = 0
    refused: tuple[str, ...] = ()
    is_too_large: bool = False
    defers_standbys: bool = False
    patches: tuple[Patch, ...] = ()


def score_gains(start: Start, score: Score, namespace: str = "", *, jobs: int = 1, is_asked: bool = True) -> ScoreGains:
    """What raises the *score* of *namespace* at *start*, by changes to its workloads.

    These are tried by the gain that they promise, until the next promises no more than the third best has.
    Standbys come last: they have no patch, and only help once the application replicates its data.
    """
    if not score.stops:
        return ScoreGains()
    if not is_asked and score.work > MOST_PODS_BY_FAILURES:
        return ScoreGains(is_too_large=True)
    most, best, tried = MOST_WORKLOADS_ASKED if is_asked else MOST_WORKLOADS, list[Gain](), 0
    with step(SIMULATE, "fixes", lambda: tried / most):
        search, least = _Search(start, score, namespace, jobs=jobs, most=most), -1.0
        waiting = sorted(search.promised, key=lambda name: name in search.standbys or name not in search.outages)
        while waiting and tried < most and waiting[0] in search.outages:
            best += sorted(search.gains(waiting.pop(0)), key=_order)[:1]
            best, tried = sorted(best, key=_order)[:BEST], tried + 1
            if len(best) == BEST:
                least = best[-1].row["gain_percent"] + EQUAL
                waiting = [name for name in waiting if search.may_outrank(name, best[-1])]
    table = SCORE_GAINS.table(gain.row | {"rank": rank} for rank, gain in enumerate(best, 1))
    refused = (f"{name}: {why}" for name, why in search.refused.items() if search.promised[name] > max(least, EQUAL))
    patches = tuple(patch for gain in best for patch in gain.patches)
    return ScoreGains(
        table=table,
        defers_standbys=bool(patches and search.standbys),
        patches=patches,
        tried=tried,
        untried=len(waiting),
        refused=tuple(refused),
    )


def _promised(start: Start, score: Score, namespace: str) -> dict[str, float]:
    """The gain of each workload if its avoidable outages go, the largest first.

    The second pod of a StatefulSet also adds a failure, its crash loop.
    """
    gains = {}
    for target, workload in replicated_workloads(start.state.cluster).items():
        if is_in_namespace(name := target.key, namespace):
            failures = score.failures + (workload.kind == "StatefulSet" and workload.replicas < 2)
            after = (score.stops - score.avoidable.get(name, 0)) / failures
            gains[name] = 100 * (score.stops / score.failures - after) / len(score.services)
    return dict(sorted(gains.items(), key=lambda item: (-item[1], item[0])))


def _only_nodes(start: Start) -> dict[str, str]:
    """The node of each workload whose running pods are all on one."""
    state, nodes = start.settled, defaultdict[str, set[str]](set)
    for pod in (state.pod_active & state.pod_running).nonzero()[0].tolist():
        nodes[workload_of(state, pod)].add(state.nodes[state.pod_node[pod]].name)
    return {name: own.pop() for name, own in nodes.items() if len(own) == 1}


def _order(gain: Gain) -> tuple[bool, float, str]:
    return not gain.patches, -gain.row["gain_percent"], gain.row["workload"]


class _Search:
    """The ``outages`` that ``advise`` looks at, by workload and kind of loss, and what its changes do to *score*.

    Of a large cluster only some nodes are lost: first those of the *most* workloads that have ``promised`` most.
    """

    def __init__(self, start: Start, score: Score, namespace: str, *, jobs: int, most: int):
        self.score, self.rescore = score, partial(score_of, namespace=namespace, jobs=jobs)
        promised, nodes = _promised(start, score, namespace), _only_nodes(start)
        alone = {name: nodes[name] for name in promised if name in nodes and score.avoidable.get(name)}
        self.before = Resilience(start, BUDGET.limit(start.state), [*dict.fromkeys(alone.values())][:most])
        self.advisor = OutageAdvisor(self.before)
        self.outages: dict[str, dict[str, Outage]] = {}
        self.standbys = set[str]()
        for subject, lost in self.advisor.worst_outages(namespace):
            advice = self.advisor.diagnose(subject, lost)
            if target := advice.target:
                if not advice.obstacle and self.advisor.search(lost).needs_standby(advice):
                    self.standbys.add(target.key)
                own = self.outages.setdefault(target.key, {})
                own.setdefault(lost.kind, (subject, lost))
        unplayed = {name for name, node in alone.items() if node not in self.before.played_nodes}
        self.promised = {name: gain for name, gain in promised.items() if name in self.outages or name in unplayed}
        self.refused: dict[str, str] = {}

    def may_outrank(self, workload: str, gain: Gain) -> bool:
        """Return True if a fix for *workload* could be listed before *gain*."""
        return (workload in self.standbys, EQUAL - self.promised[workload]) < _order(gain)[:2]

    def gains(self, workload: str) -> Iterator[Gain]:
        """Yield the fix for a node failure, and the fix for a zone failure unless the first covers that too."""
        helped = set[tuple[Subject, str]]()
        for subject, lost in self.outages[workload].values():
            if (subject, ZONE) in helped:
                continue
            advice, scores = self.advisor.diagnose(subject, lost), dict[Fixes, dict[str, Any]]()
            trial, shortened = self.advisor.try_fixes(advice, lost, partial(self._review, workload, lost, scores))
            if isinstance(trial, Gain):
                helped = shortened
                self.refused.pop(workload, None)
                cells = {name: trial.row[name] for name in ("workload", "change", "caveat", "options")}
                yield trial._replace(row=cells | scores[advice.fixes])
            elif not helped:
                self.refused.setdefault(workload, f"{trial.change} ({trial.why})" if trial.change else trial.why)

    def _review(
        self, workload: str, lost: FailureKey, scores: dict[Fixes, dict[str, Any]], fixes: Fixes
    ) -> Objection | None:
        """Reject *fixes* unless they raise the score by avoiding outages; otherwise record them in *scores*."""
        if all(fix.kind in IN_PLACE_FIXES for fix in fixes):
            return Objection(Code.AVOIDS_NO_OUTAGE)
        old = self.score
        new = self.rescore(self.advisor.search(lost).start(fixes), before=old.played and old.played.without(workload))
        if new.percent is None or old.percent is None or new.percent <= old.percent or new.stops >= old.stops:
            return Objection(Code.AVOIDS_NO_OUTAGE)
        scores[fixes] = {
            "score_with_change_percent": new.percent,
            "gain_percent": new.percent - old.percent,
            "outages_avoided": old.stops - new.stops,
        }
        return None
