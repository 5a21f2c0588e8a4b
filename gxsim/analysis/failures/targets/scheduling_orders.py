"""Pick the worst of the scheduling orders that were tried, for one disturbance or for the failures of a sweep."""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from functools import partial
from itertools import compress
from typing import NamedTuple

from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, WorkBudget
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.find_impacts import with_order_shares
from gxsim.analysis.failures.outage.impact_classes import ImpactClass, ImpactClassifier, get_classifier
from gxsim.analysis.failures.outage.races import (
    DRAIN_OUTCOMES,
    POD_OUTCOMES,
    OrderRuns,
    Outcome,
    Outcomes,
    needs_simulated_orders,
    races_in_namespace,
)
from gxsim.analysis.failures.targets.applications import Applications
from gxsim.analysis.failures.targets.assessment import judge_race
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.util.progress import SIMULATE, step

LASTING_OUTCOMES = (Outcome.STAYS_DOWN, Outcome.DOWN_UNTIL_REPAIR)


class OrderComparison(NamedTuple):
    """The outcomes of a sweep's node failures in other scheduling orders.

    Attributes
    ----------
    worst
        For each failure whose outcome depends on the order, that of the worst order, with its ``races``.
    at_risk
        By the name of the failed node, the Services that go down in some orders, but not in the worst one.
    uncompared
        The nodes whose orders could change the verdict, but which the budget left out.
    is_cut_short
        True if the budget ended a search, or left out a contested failure.
    """

    worst: Mapping[Failure, Damage]
    at_risk: Mapping[str, tuple[str, ...]]
    uncompared: tuple[str, ...] = ()
    is_cut_short: bool = False


def choose_worst_order(runs: OrderRuns, start: SimulationStart, namespace: str = "") -> OrderRuns:
    """Return *runs* so that they show the order that is worst for *namespace*, and the earliest of equally bad ones."""
    if not len(runs.races):
        return runs
    classifier = get_classifier(start)
    weigh = partial(_weigh_order, classifier, Importance(classifier, Applications(classifier)), namespace)
    return replace(runs, shown=max(runs.outcomes, key=lambda order: weigh(runs.outcomes[order])))


def _weigh_order(
    classifier: ImpactClassifier, importance: Importance, namespace: str, outcomes: Outcomes
) -> tuple[bool, list[int], list[int], int, int]:
    """Return a key that grows with a blocked drain, then lasting outages, then any outages, and then Pending pods."""
    is_blocked, lasting, down, pending, waiting_jobs = False, list[int](), list[int](), 0, 0
    for (outcome, subject), count in outcomes.items():
        if outcome in DRAIN_OUTCOMES:
            is_blocked = is_blocked or outcome is Outcome.BLOCKED
        elif subject.namespace and not is_in_namespace(str(subject), namespace):
            continue
        elif outcome in POD_OUTCOMES and subject.kind in BATCH_KINDS:
            waiting_jobs += 1  # A CronJob's Pending pods pile up, so their number only says how long the run was.
        elif outcome in POD_OUTCOMES:
            pending += count
        else:
            is_lasting = outcome in LASTING_OUTCOMES
            vertex = Vertex(subject.kind, subject.namespace, subject.name)
            if classifier.classify_outage(vertex, is_permanent=is_lasting) is not ImpactClass.BACKGROUND:
                (lasting if is_lasting else down).append(-importance.of(subject).importance_class)
    return is_blocked, sorted(lasting, reverse=True), sorted(down, reverse=True), pending, waiting_jobs


def compare_orders(
    sweep: FailureSweep,
    nodes: Iterable[Failure],
    budget: WorkBudget,
    judge: Judge,
    *,
    is_decided: bool = False,
) -> OrderComparison:
    """Repeat the simulated failures of *nodes* in other orders, beginning with those that leave the least capacity.

    *budget* pays while the verdict is open. That ends once *judge* finds an error in some order, or at once if the
    verdict *is_decided*. From then on, only contested failures are repeated, as long as ``DEFAULT_WORK`` lasts.
    """
    damages = [sweep.simulated[failure] for failure in nodes if failure in sweep.simulated]
    damages.sort(key=_rank_shortage, reverse=True)
    damages = _select_order_dependent(sweep, damages, is_decided=is_decided)
    spare_budget = WorkBudget(min(DEFAULT_WORK, budget.remaining))
    worst, at_risk, uncompared, is_cut_short = {}, {}, [], False
    with step(SIMULATE, "scheduling orders") as progress:
        for done, damage in enumerate(damages):
            progress.advance(done, len(damages))
            failure = damage.failure
            if is_decided and not damage.is_contested:
                continue
            decides_verdict = not is_decided and _may_prolong_or_cause_outage(sweep, damage)
            paying = budget if decides_verdict else spare_budget
            if not paying.count_runs(sweep.estimate_work(failure), 1, decides_verdict=decides_verdict):
                is_cut_short = is_cut_short or damage.is_contested
                if decides_verdict:
                    uncompared.append(damage.label)
                continue
            paying.charge(sweep.estimate_work(failure))
            runs = sweep.inspect(failure).try_orders(paying, decides_verdict=decides_verdict)
            is_cut_short = is_cut_short or any(note.first for note in runs.notes)
            if not len(runs.races):
                continue
            worst[failure] = _assess_worst_order(sweep, damage, runs)
            if services := _list_other_outages(worst[failure]):
                at_risk[damage.label] = services
            is_decided = is_decided or _has_error(judge, worst[failure], services)
    return OrderComparison(worst, at_risk, () if is_decided else tuple(uncompared), is_cut_short)


def _select_order_dependent(sweep: FailureSweep, damages: Iterable[Damage], *, is_decided: bool) -> list[Damage]:
    """Return those of *damages* that only runs in other orders can confirm. The others are rescheduled in parallel."""
    suspects = []
    for damage in damages:
        if damage.is_contested or not (is_decided or sweep.screen.has_ample_room(damage.failure.nodes)):
            suspects.append(damage)
    outcomes = [(damage.failure.nodes, list_stranded(damage)) for damage in suspects]
    return list(compress(suspects, map_failures(partial(_needs_runs, sweep.start), outcomes, "scheduling orders")))


def _needs_runs(start: SimulationStart, outcome: tuple[Nodes, set[str]]) -> bool:
    nodes, stranded = outcome
    return needs_simulated_orders(start, [nodes], stranded)


def list_stranded(damage: Damage) -> set[str]:
    """Name what stays down or lacks pods in the order that *damage* describes."""
    return {impact.name for impact in damage.impacts if impact.missing_pods or impact.is_permanent}


def _rank_shortage(damage: Damage) -> tuple[bool, bool, int, float]:
    return damage.has_preemption, damage.lacks_room, damage.pods_short, damage.metrics.get("requests_percent", 0.0)


def _may_prolong_or_cause_outage(sweep: FailureSweep, damage: Damage) -> bool:
    """Return False if another order can at most leave further replicas Pending."""
    is_down = any(impact.is_downtime for impact in damage.impacts)
    return is_down or damage.has_preemption or sweep.screen.may_preempt(damage.failure.nodes)


def _assess_worst_order(sweep: FailureSweep, damage: Damage, runs: OrderRuns) -> Damage:
    worst = choose_worst_order(runs, sweep.start, sweep.namespace)
    if worst.shown != runs.shown:
        damage = sweep.in_order(worst.shown).evaluate(damage.failure)
    races = races_in_namespace(worst.races, sweep.namespace)
    return replace(damage, impacts=with_order_shares(damage.impacts, races), races=races, pod_order=worst.shown)


def _list_other_outages(damage: Damage) -> tuple[str, ...]:
    """Name what goes down, or stays down, in some orders but not in the one that *damage* describes."""
    assert damage.races is not None
    outages = (race for race in damage.races.records() if race.outcome in (Outcome.GOES_DOWN, *LASTING_OUTCOMES))
    return tuple(dict.fromkeys(race.object for race in outages if not race.value))


def _has_error(judge: Judge, worst: Damage, at_risk: Iterable[str]) -> bool:
    """Return True if the *worst* order of a node failure, or another that takes down *at_risk*, is an error."""
    judgements = [*judge.judge(worst.impacts, Disruption.NODE), *(judge_race(judge, name) for name in at_risk)]
    unsettled = (judgement for judgement in judgements if not judgement.is_settled)
    return any(judgement.fails or judgement.impact.verdict.is_error for judgement in unsettled)
