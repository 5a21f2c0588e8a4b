"""Decide how many orders of pods are tried, for every command."""

from collections.abc import Hashable, Iterator

from gxsim.analysis.base.runs.work_budget import BRIEF_WORK, ORDERS_WORK, WorkBudget
from gxsim.model.base.notes import ASSUMED, Note

# An outcome with a probability of 10% shows in 32 runs with a probability of 97%.
MAX_RUNS = 32
MIN_RUNS = 4  # suffice if they agree, and each leaves room to spare


class OrderSearch:
    """Decide how many orders of pods are tried for one disturbance whose room is not provably ample.

    Orders are numbered, and order 0 is the one that the caller has run already. An order is *tight* if a pod was left
    without a place in it, or nearly so. A few orders suffice if none is tight and all have the same outcome. Otherwise
    the search goes on up to ``MAX_RUNS``, as far as *budget* pays *run_work* for each. If it *trusts_agreement*, a few
    orders with one outcome suffice even if they are tight.

    If a tight search *decides_verdict*, it tries ``MIN_RUNS`` orders whatever the budget, and may overdraw it::

        search = OrderSearch(budget, run_work)
        search.record(outcome, is_tight=is_tight)
        for order in search:
            ...  # run again with the seed plus *order*
            search.record(outcome, is_tight=is_tight)

    Attributes
    ----------
    runs
        The number of orders that were recorded.
    is_cut_short
        True if the budget ended the search.
    decides_verdict
        Set it to False once further orders cannot change the verdict.
    """

    def __init__(
        self, budget: WorkBudget, run_work: int, *, decides_verdict: bool = True, trusts_agreement: bool = False
    ):
        self._budget, self._run_work, self.decides_verdict = budget, run_work, decides_verdict
        self._trusts_agreement = trusts_agreement
        self._outcomes: set[Hashable] = set()
        self.runs, self.is_tight, self.is_cut_short = 0, False, False

    def record(self, outcome: Hashable, *, is_tight: bool) -> None:
        """Record the *outcome* of one order."""
        self._outcomes.add(outcome)
        self.runs += 1
        self.is_tight = self.is_tight or is_tight or len(self._outcomes) > 1

    def __iter__(self) -> Iterator[int]:
        """Yield the number of each further order to try, and charge it to the budget."""
        for order in range(1, MAX_RUNS):
            if order >= MIN_RUNS and (not self.is_tight or self._relies_on_agreement):
                return
            is_needed = self.decides_verdict and self.is_tight
            is_forced = is_needed and order < MIN_RUNS
            if not is_forced and not self._budget.count_runs(self._run_work, 1, decides_verdict=is_needed):
                self.is_cut_short = True
                return
            self._budget.charge(self._run_work)
            yield order

    @property
    def max_runs(self) -> int:
        """An upper bound on the number of orders, including the first, before the iteration begins."""
        affordable = self._budget.count_runs(self._run_work, MAX_RUNS - 1, decides_verdict=self.decides_verdict)
        return max(1 + affordable, MIN_RUNS if self.decides_verdict else 1)

    @property
    def _relies_on_agreement(self) -> bool:
        return self._trusts_agreement and self.is_tight and len(self._outcomes) == 1

    def list_notes(self) -> list[Note]:
        """Return a note if the search ended early. Only that of a tight one could change the answer."""
        if self._relies_on_agreement and not self.is_cut_short:
            subject = f"other scheduling orders end like the {self.runs} that were tried"
            reason = f"those agree, and the drain is blocked anyway; --runs {MAX_RUNS} compares more"
            return [Note(category=ASSUMED, subject=subject, reason=reason, first=True)]
        if not self.is_cut_short:
            return []
        tried = f"the worst of only {self.runs} scheduling orders" if self.runs > 1 else "one scheduling order"
        reason = f"the limit on simulations ended the search; --runs {MAX_RUNS} compares more"
        return [Note(category=ASSUMED, subject=tried, reason=reason, first=self.is_tight)]


def create_order_budget(run_work: int, *, is_brief: bool) -> WorkBudget:
    """Return the budget for the orders of one disturbance. If it *is_brief*, it pays all of them or hardly any."""
    is_cheap = MAX_RUNS * run_work <= ORDERS_WORK
    return WorkBudget(BRIEF_WORK if is_brief and not is_cheap else ORDERS_WORK)


def count_shared_orders(disturbances: int) -> int:
    """Return how many orders each of so many *disturbances* gets if they share one search."""
    return max(MIN_RUNS, MAX_RUNS // disturbances)
