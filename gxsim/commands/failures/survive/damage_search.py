"""Choose which failures ``survive`` simulates within its ``WorkBudget``. The others are estimated or screened."""

import math
from collections import ChainMap
from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace

from gxsim.analysis.base.runs.failures import BEGIN_S, Failure
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, WorkBudget
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.downtime_estimates import Bound, DowntimeEstimator
from gxsim.analysis.failures.outage.failure_screen import FailureRisk
from gxsim.analysis.failures.outage.failure_sweep import MAX_EXHAUSTIVE, FailureSweep
from gxsim.analysis.failures.outage.service_impact import ServiceImpact
from gxsim.analysis.failures.outage.standard_failures import DURATION_S
from gxsim.analysis.failures.targets.assessment import judge_alike
from gxsim.analysis.failures.targets.importance import Importance
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.scheduling_orders import OrderComparison, compare_orders
from gxsim.analysis.failures.targets.stakes import rank_failures, weigh_failure

PRINTED_ROWS = 14  # what the default table shows on a screen of 24 lines


class DamageSearch:
    """Spends *budget* on the failures that the verdict and the tables of ``survive`` need most."""

    def __init__(self, sweep: FailureSweep, budget: WorkBudget, importance: Importance):
        self.sweep, self.budget, self.simulated = sweep, budget, sweep.simulated
        self._importance = importance
        self._estimates: dict[Failure, Damage] = {}

    def damages(self, failures: Iterable[Failure]) -> list[Damage]:
        """Return the outcome of each of *failures*, without further runs."""
        known = ChainMap(self.simulated, self._estimates)
        return [known.get(failure) or self.sweep.prove(failure) for failure in failures]

    def quick_damages(self, failures: Iterable[Failure]) -> list[Damage]:
        """Like ``damages``, but every failure that is not simulated counts as unknown."""
        return list(map(self.sweep.predict, failures))

    def impacts_for_score(self) -> dict[Failure, ServiceImpact]:
        """Return the impacts of the simulated failures, if they began and lasted like those of the score.

        Those end in a repair, which only adds capacity and so takes no further Service down.
        """
        sweep = self.sweep
        lasts_an_hour = sweep.duration_s is None and sweep.baseline.timeline.horizon_s == DURATION_S
        if not lasts_an_hour or sweep.begin_s != BEGIN_S:
            return {}
        # The score takes every failure in the first scheduling order, which one with races may not describe.
        reusable = (damage for damage in self.simulated.values() if damage.races is None)
        return {damage.failure: damage.metrics["service_impact"] for damage in reusable}

    def estimate_work(self, failures: Iterable[Failure]) -> int:
        """Estimate the work of simulating those of *failures* that are not simulated yet."""
        return sum(self.sweep.estimate_work(failure) for failure in self._unsimulated(failures))

    def _unsimulated(self, failures: Iterable[Failure]) -> list[Failure]:
        return [failure for failure in failures if failure not in self.simulated]

    def simulate(self, failures: Iterable[Failure], subject: str) -> None:
        """Simulate *failures* whatever the budget, and report progress as *subject*."""
        self.sweep.evaluate_all(list(failures), self.budget, subject)

    def simulate_needed(self, failures: Sequence[Failure], needs_run: Callable[[Damage], bool]) -> None:
        """Simulate those of *failures* that are not proven or whose prediction *needs_run*, whatever the budget."""
        unlimited = WorkBudget(math.inf)
        self.sweep.cover(self.list_untimed(failures), unlimited, needs_run, subject="node failures")
        self.budget.charge(unlimited.spent)

    def estimate_downtimes(self, nodes: Sequence[Failure], judge: Judge) -> None:
        """Time each class of pod in a run, and estimate the other failures of *nodes*, unless the budget covers all.

        An estimate is dropped if *judge* would decide otherwise anywhere within its margin. A table's worth of samples
        runs whatever the budget.
        """
        if self.budget.can_afford(self.estimate_work(nodes) + DEFAULT_WORK):
            return
        estimator = DowntimeEstimator(self.sweep, nodes, has_backoffs=bool(judge.suite))
        samples = list(estimator.choose_samples())
        self.simulate(samples[:PRINTED_ROWS], "node failures")
        self.simulate(self.sweep.select_affordable(samples, self.budget.remaining), "node failures")
        for failure in self._unsimulated(nodes):
            if not (damage := estimator.estimate(failure)):
                continue
            bounds = (estimator.estimate(failure, bound) for bound in (Bound.SHORTEST, Bound.LONGEST))
            if not judge.suite or judge_alike(judge, [damage, *filter(None, bounds)]):
                self._estimates[failure] = damage

    def list_untimed(self, failures: Iterable[Failure]) -> list[Failure]:
        """List those of *failures* that are neither simulated nor estimated."""
        return [failure for failure in self._unsimulated(failures) if failure not in self._estimates]

    def _worth_simulating(self, failures: Sequence[Failure]) -> list[Failure]:
        """Return all of a few *failures*, and of many only those that the screen does not prove harmless."""
        if len(failures) <= MAX_EXHAUSTIVE:
            return list(failures)
        return [failure for failure in failures if self.sweep.screen.risk(failure) > FailureRisk.NONE]

    def simulate_worst_nodes(self, nodes: Sequence[Failure], after_worst: Callable[[], None] | None = None) -> None:
        """Simulate the failures of *nodes* that the default table shows, or all if they fit in half of the budget.

        *after_worst* is called after the run that is most likely to decide the verdict.
        """
        all_fit = len(nodes) <= MAX_EXHAUSTIVE and self.budget.can_afford(2 * self.estimate_work(nodes))
        worst = self._predict_worst(nodes) if after_worst or not all_fit else []
        if after_worst and worst:
            self.simulate(worst[:1], "the worst node failures")
            after_worst()
        if all_fit:
            self.simulate(nodes, "node failures")
            return
        self.simulate(worst, "the worst node failures")
        while missing := self._unsimulated(self._printed(nodes)):
            self.simulate(missing, "the worst node failures")

    def _predict_worst(self, nodes: Sequence[Failure]) -> list[Failure]:
        predicted = sorted(filter(_has_impacts, self.quick_damages(nodes)), key=self._predict_weight, reverse=True)
        return [damage.failure for damage in predicted[:PRINTED_ROWS]]

    def _printed(self, nodes: Sequence[Failure]) -> list[Failure]:
        worst = rank_failures(self._importance, filter(_has_impacts, self.quick_damages(nodes)))
        return [damage.failure for damage in worst[:PRINTED_ROWS]]

    def _predict_weight(self, damage: Damage) -> tuple[float, ...]:
        """Weigh a screened *damage* as if an outage is permanent when no pod of its object can be rescheduled."""
        stuck = self.sweep.screen.find_stuck(damage.failure.nodes)
        impacts = [replace(item, downtime_s=math.inf) if item.vertex in stuck else item for item in damage.impacts]
        return weigh_failure(self._importance, impacts)

    def time_outages(self, nodes: Sequence[Failure], *, is_brief: bool) -> None:
        """Simulate the failures of *nodes* whose outages have no downtime yet, whatever the budget.

        A screen that *is_brief* only counts the outages of tools and test environments, unless there are no others.
        """
        harmful = list(filter(_has_impacts, self.quick_damages(nodes)))
        in_production = list(filter(self._harms_production, harmful)) if is_brief else []
        self.simulate(self.list_untimed(damage.failure for damage in in_production or harmful), "node failures")

    def simulate_unproven(self, nodes: Sequence[Failure]) -> None:
        """Look for harm that the graph hides. It adds a risk, so it is worth as much as a change of the verdict."""
        unproven = self.sweep.rank([damage.failure for damage in self.damages(nodes) if damage.is_unknown])
        self.simulate(self.sweep.select_affordable(unproven, self.budget.remaining_for_verdict), "node failures")

    def _harms_production(self, damage: Damage) -> bool:
        return not all(self._importance.of(impact.object).is_minor for impact in damage.down)

    def simulate_other_nodes(self, nodes: Sequence[Failure], *, decides_verdict: bool) -> None:
        """Simulate further failures of *nodes* while the budget lasts, the riskiest first.

        If that *decides_verdict*, a table's worth of unproven failures runs whatever the budget. Otherwise, those with
        an estimate run only if all do.
        """
        if decides_verdict:
            unproven = [damage.failure for damage in self.damages(nodes) if damage.is_unknown]
            self.simulate(self.sweep.rank(unproven)[:PRINTED_ROWS], "node failures")
        work = self.budget.remaining_for_verdict if decides_verdict else self.budget.remaining
        if work and self._unsimulated(nodes):
            wanted = self._unsimulated(self._worth_simulating(nodes))
            if not decides_verdict and self.estimate_work(wanted) > work:
                wanted = self.list_untimed(wanted)
            ranked = sorted(self.sweep.rank(wanted), key=self._estimates.__contains__)
            self.simulate(self.sweep.select_affordable(ranked, work), "node failures")

    def simulate_sets(self, sets: Sequence[Failure], *, are_printed: bool) -> None:
        """Simulate failures of several nodes with at most half of what remains, which leaves work for the score.

        If not all of *sets* fit, the riskiest are chosen if they *are_printed*, and otherwise none.
        """
        work = self.budget.remaining / 2
        if not sets or self.sweep.estimate_work(sets[0]) > work:
            return
        wanted = self._worth_simulating(sets)
        if self.estimate_work(wanted) > work:
            wanted = self.sweep.select_affordable(self.sweep.rank(wanted), work) if are_printed else []
        self.simulate(wanted, "failures of several nodes")

    def compare_orders(self, nodes: Sequence[Failure], judge: Judge, *, is_decided: bool) -> OrderComparison:
        """Repeat failures of *nodes* in other scheduling orders, and keep the worst outcome of each.

        They fill no further row, so a copy of the budget pays.
        """
        orders = compare_orders(self.sweep, nodes, replace(self.budget), judge, is_decided=is_decided)
        self.simulated.update(orders.worst)
        return orders


def _has_impacts(damage: Damage) -> bool:
    return bool(damage.impacts)
