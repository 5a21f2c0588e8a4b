"""The fixes of a result, which are searched for when they are first read."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property

from gxsim.analysis.base.fix_table import Fix, FixRow, defer_fixes
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.model.base.table import Table


@dataclass(frozen=True, eq=False)
class LazyFixes:
    """*find* searches within a budget, or within that of a screen if it gets None. By default there are no fixes.

    With *advise*, there is no budget. If it is False, nothing is tried.
    """

    find: Callable[[TrialBudget | None], list[Fix]] | None = None
    advise: bool | None = None

    @cached_property
    def table(self) -> Table[FixRow]:
        """The table ``fixes``."""
        budgets = {True: TrialBudget.unlimited(), False: TrialBudget(0, 0), None: None}
        return defer_fixes(lambda: self.find(budgets[self.advise]) if self.find else ())

    def __reduce__(self) -> tuple[type[LazyFixes], tuple[object, ...]]:
        return LazyFixes, (self.find, self.advise)  # a deferred table would run the search in order to be pickled
