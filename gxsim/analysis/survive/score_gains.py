"""Find the fixes that raise the score most, using the search of ``advise`` and rescoring each fix."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from functools import cached_property, partial
from typing import Any

from gxsim.analysis.advise.gains import GAINS, Gain
from gxsim.analysis.advise.outage_gains import OutageAdvisor
from gxsim.analysis.advise.resilience import BUDGET, ZONE, Resilience
from gxsim.analysis.core.edit import Patch
from gxsim.analysis.core.failures import FailureKey
from gxsim.analysis.core.runner import Start
from gxsim.analysis.outage.outages import Subject
from gxsim.analysis.remediation.fixes import IN_PLACE_FIXES, Code, Fixes, Objection, replicated_workloads
from gxsim.analysis.survive.score import GIVEN_BY, SCORE, SERVICE_SCORES, Score, score_of
from gxsim.errors import ScenarioError
from gxsim.kube.state import workload_of
from gxsim.model.base.input_limits import TIMES
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.util.progress import SIMULATE, step

BEST = 3
EQUAL = 1e-9  # percentage points; smaller differences are rounding errors
# Trying a fix costs about as much as the score itself, so these limits apply unless --advise is given.
MOST_PODS_BY_FAILURES = 20_000 * TIMES  # pods times full runs
MOST_WORKLOADS = 8
MOST_WORKLOADS_ASKED = 12 * TIMES  # with --advise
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
    """The best fixes in *table*. *tried* and *untried* count workloads; untried ones might have better fixes.

    *refused* explains why promising workloads have no fix. Nothing is tried if the cluster *is_too_large*.
    """

    table: Table = field(default_factory=lambda: SCORE_GAINS.table(()))
    tried: int | None = None  # None if there was no search
    untried: int = 0
    refused: tuple[str, ...] = ()
    is_too_large: bool = False
    defers_standbys: bool = False
    patches: tuple[Patch, ...] = ()


def score_gains(start: Start, score: Score, namespace: str = "", *, jobs: int = 1, is_asked: bool = True) -> ScoreGains:
    """Find the fixes to workloads of *namespace* that raise *score* most.

    Workloads are tried by estimated benefit until none can beat the third best fix. Standbys come last: they have no
    patch, and help only once the application replicates its data. Unless *is_asked*, large clusters are skipped.
    """
    if not score.stops:
        return ScoreGains()
    if not is_asked and score.work > MOST_PODS_BY_FAILURES:
        return ScoreGains(is_too_large=True)
    limit, best, tried = MOST_WORKLOADS_ASKED if is_asked else MOST_WORKLOADS, list[Gain](), 0
    with step(SIMULATE, "fixes", lambda: tried / limit):
        search, cutoff = _Search(start, score, namespace, jobs=jobs, most=limit), -1.0
        queue = sorted(search.promised, key=lambda name: name in search.standbys or name not in search.outages)
        while queue and tried < limit and queue[0] in search.outages:
            best += sorted(search.gains(queue.pop(0)), key=_order)[:1]
            best, tried = sorted(best, key=_order)[:BEST], tried + 1
            if len(best) == BEST:
                cutoff = best[-1].row["gain_percent"] + EQUAL
                queue = [name for name in queue if search.may_outrank(name, best[-1])]
    table = SCORE_GAINS.table(gain.row | {"rank": rank} for rank, gain in enumerate(best, 1))
    rejected = (f"{name}: {why}" for name, why in search.refused.items() if search.promised[name] > max(cutoff, EQUAL))
    patches = tuple(patch for gain in best for patch in gain.patches)
    return ScoreGains(
        table=table,
        defers_standbys=bool(patches and search.standbys),
        patches=patches,
        tried=tried,
        untried=len(queue),
        refused=tuple(rejected),
    )


def _promised(start: Start, score: Score, namespace: str) -> dict[str, float]:
    """Estimate how many percentage points a fix to each workload could add to the score, largest first.

    A second StatefulSet pod also adds a standard failure: its own crash loop.
    """
    gains = {}
    for target, workload in replicated_workloads(start.state.cluster).items():
        if is_in_namespace(name := target.key, namespace):
            failures = score.failures + (workload.kind == "StatefulSet" and workload.replicas < 2)
            after = (score.stops - score.avoidable.get(name, 0)) / failures
            gains[name] = 100 * (score.stops / score.failures - after) / len(score.services)
    return dict(sorted(gains.items(), key=lambda entry: (-entry[1], entry[0])))


def _only_nodes(start: Start) -> dict[str, str]:
    """Map each workload whose running pods share a single node to that node's name."""
    state, nodes = start.settled, defaultdict[str, set[str]](set)
    for pod in (state.pod_active & state.pod_running).nonzero()[0].tolist():
        nodes[workload_of(state, pod)].add(state.nodes[state.pod_node[pod]].name)
    return {name: hosts.pop() for name, hosts in nodes.items() if len(hosts) == 1}


def _order(gain: Gain) -> tuple[bool, float, str]:
    """Return a sort key that puts fixes with a patch first, then the larger benefit."""
    return not gain.patches, -gain.row["gain_percent"], gain.row["workload"]


class _Search:
    """Try fixes for one workload at a time, and measure their effect on *score*.

    ``outages`` holds each workload's worst outage per kind of failure. In a large cluster only some nodes are failed,
    starting with those of the *most* workloads with the highest estimated benefit.
    """

    def __init__(self, start: Start, score: Score, namespace: str, *, jobs: int, most: int):
        self.score, self.rescore = score, partial(score_of, namespace=namespace, jobs=jobs)
        estimates, nodes = _promised(start, score, namespace), _only_nodes(start)
        single_node = {name: nodes[name] for name in estimates if name in nodes and score.avoidable.get(name)}
        self.before = Resilience(start, BUDGET.limit(start.state), [*dict.fromkeys(single_node.values())][:most])
        self.advisor = OutageAdvisor(self.before)
        self.outages: dict[str, dict[str, Outage]] = {}
        self.standbys = set[str]()
        for subject, failure in self.advisor.worst_outages(namespace):
            advice = self.advisor.diagnose(subject, failure)
            if target := advice.target:
                if not advice.obstacle and self.advisor.search(failure).needs_standby(advice):
                    self.standbys.add(target.key)
                by_kind = self.outages.setdefault(target.key, {})
                by_kind.setdefault(failure.kind, (subject, failure))
        not_simulated = {name for name, node in single_node.items() if node not in self.before.played_nodes}
        self.promised = {
            name: gain for name, gain in estimates.items() if name in self.outages or name in not_simulated
        }
        self.refused: dict[str, str] = {}

    def may_outrank(self, workload: str, gain: Gain) -> bool:
        """Return True if a fix for *workload* could be listed before *gain*."""
        return (workload in self.standbys, EQUAL - self.promised[workload]) < _order(gain)[:2]

    def gains(self, workload: str) -> Iterator[Gain]:
        """Yield the fix for a node failure, and the fix for a zone failure unless the first covers that too."""
        helped = set[tuple[Subject, str]]()
        for subject, failure in self.outages[workload].values():
            if (subject, ZONE) in helped:
                continue
            advice, scores = self.advisor.diagnose(subject, failure), dict[Fixes, dict[str, Any]]()
            trial, shortened = self.advisor.try_fixes(advice, failure, partial(self._review, workload, failure, scores))
            if isinstance(trial, Gain):
                helped = shortened
                self.refused.pop(workload, None)
                cells = {name: trial.row[name] for name in ("workload", "change", "caveat", "options")}
                yield trial._replace(row=cells | scores[advice.fixes])
            elif not helped:
                self.refused.setdefault(workload, f"{trial.change} ({trial.why})" if trial.change else trial.why)

    def _review(
        self, workload: str, failure: FailureKey, scores: dict[Fixes, dict[str, Any]], fixes: Fixes
    ) -> Objection | None:
        """Reject *fixes* unless they raise the score by avoiding outages; otherwise record them in *scores*."""
        if all(fix.kind in IN_PLACE_FIXES for fix in fixes):
            return Objection(Code.AVOIDS_NO_OUTAGE)
        old = self.score
        new = self.rescore(
            self.advisor.search(failure).start(fixes), before=old.played and old.played.without(workload)
        )
        if new.percent is None or old.percent is None or new.percent <= old.percent or new.stops >= old.stops:
            return Objection(Code.AVOIDS_NO_OUTAGE)
        scores[fixes] = {
            "score_with_change_percent": new.percent,
            "gain_percent": new.percent - old.percent,
            "outages_avoided": old.stops - new.stops,
        }
        return None


NAMES = (SCORE.name, SERVICE_SCORES.name, SCORE_GAINS.name)


class Scoring(Mapping[str, Table]):
    """The tables of the score by name, each computed on first access."""

    def __init__(self, start: Start, namespace: str, *, jobs: int, is_limited: bool, advise: bool | None):
        self.start, self.namespace, self.jobs, self.is_limited, self.advise = start, namespace, jobs, is_limited, advise

    @cached_property
    def score(self) -> Score:
        try:
            return score_of(self.start, self.namespace, jobs=self.jobs, is_limited=self.is_limited)
        except ScenarioError as error:  # these runs are longer than those of ``survive``, and may create too many Jobs
            if not self.is_limited:
                raise
            return Score(why_none=str(error))

    @cached_property
    def gains(self) -> ScoreGains:
        if self.advise is False:
            return ScoreGains()
        return score_gains(self.start, self.score, self.namespace, jobs=self.jobs, is_asked=bool(self.advise))

    def __getitem__(self, name: str) -> Table:
        if name not in NAMES:
            raise KeyError(name)
        if name == SCORE_GAINS.name:
            return self.gains.table
        return self.score.total if name == SCORE.name else self.score.services

    def __iter__(self) -> Iterator[str]:
        return iter(NAMES)

    def __len__(self) -> int:
        return len(NAMES)
