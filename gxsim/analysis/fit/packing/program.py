"""A small, deterministic wrapper around HiGHS for linear and mixed-integer programs."""

import math
from collections.abc import Iterable
from enum import Enum, auto
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray
lazy import highspy  # It takes 5 MiB, and most commands that import this module solve nothing.

INFINITE = math.inf  # highspy.kHighsInf
Terms = Iterable[tuple[int, float]]  # (variable, coefficient) pairs, each variable at most once
# Limits count branch-and-bound nodes, because a time limit would give different results from run to run.
_OPTIONS = {"output_flag": False, "threads": 1, "mip_rel_gap": 0.0, "mip_feasibility_tolerance": 1e-9}


class Status(Enum):
    """What a solver run proves."""

    OPTIMAL = auto()
    INFEASIBLE = auto()
    INCONCLUSIVE = auto()  # a limit or an error


class Solution(NamedTuple):
    """The best variable ``values`` found, if any. Missing values prove nothing, so check ``status``.

    ``bound`` is a lower bound on the cost: inf for an infeasible program, and -inf if nothing is known. ``duals`` has
    one entry per constraint and is only meaningful without integer variables.
    """

    status: Status
    values: NDArray[np.float64] | None
    bound: float
    duals: NDArray[np.float64]


class LinearProgram:
    """A minimisation problem over non-negative variables. Variables and constraints may be added between solves."""

    def __init__(self) -> None:
        self._highs = highspy.Highs()  # type: ignore[no-untyped-call, unused-ignore]
        for name, value in _OPTIONS.items():
            self._highs.setOptionValue(name, value)
        self._has_integers = False

    def add_variable(
        self, upper: float = INFINITE, *, cost: float = 0.0, integer: bool = True, rows: Terms = ()
    ) -> int:
        """Add a variable from 0 to *upper* and return its index.

        *rows* gives its coefficients in existing constraints.
        """
        index = self._highs.getNumCol()
        self._highs.addCol(cost, 0.0, upper, *_sparse(rows))
        if integer:
            self._highs.changeColIntegrality(index, highspy.HighsVarType.kInteger)
        self._has_integers |= integer
        return index

    def add_constraint(self, terms: Terms, *, lower: float = -INFINITE, upper: float = INFINITE) -> int:
        """Add the constraint that the sum of *terms* lies between *lower* and *upper*, and return its index."""
        self._highs.addRow(lower, upper, *_sparse(terms))
        return self._highs.getNumRow() - 1

    def minimise(self, variables: Iterable[int]) -> None:
        """Set the cost of each of *variables* to 1, so that their sum is minimised."""
        for index in variables:
            self._highs.changeColCost(index, 1.0)

    def solve(self, max_branches: int = 100_000) -> Solution:
        """Solve the program, exploring at most *max_branches* branch-and-bound nodes.

        Return the status, the best variable values found (None if there are none), a lower bound on the objective, and
        the duals of the constraints.
        """
        self._highs.setOptionValue("mip_max_nodes", max_branches)
        model_status = self._run()
        if model_status == highspy.HighsModelStatus.kInfeasible:
            return Solution(Status.INFEASIBLE, None, np.inf, np.zeros(0))
        info, solution = self._highs.getInfo(), self._highs.getSolution()
        is_feasible = info.primal_solution_status == highspy.kSolutionStatusFeasible
        values = np.array(solution.col_value) if is_feasible else None
        if model_status == highspy.HighsModelStatus.kOptimal and is_feasible:
            bound = info.mip_dual_bound if self._has_integers else info.objective_function_value
            return Solution(Status.OPTIMAL, values, bound, np.array(solution.row_dual))
        if model_status == highspy.HighsModelStatus.kSolutionLimit:  # mip_max_nodes; the dual bound still holds
            return Solution(Status.INCONCLUSIVE, values, info.mip_dual_bound, np.zeros(0))
        return Solution(Status.INCONCLUSIVE, None, -np.inf, np.zeros(0))

    def _run(self) -> highspy.HighsModelStatus:
        """Run HiGHS and return the model status. After an error, retry once with the existing thread pool."""
        if self._highs.run() == highspy.HighsStatus.kError:
            # HiGHS keeps the thread pool of its first run and rejects any other size (jump-dev/HiGHS.jl#130).
            # 0 accepts the existing pool, which may belong to another library.
            self._highs.setOptionValue("threads", 0)
            self._highs.setOptionValue("parallel", "off")
            if self._highs.run() == highspy.HighsStatus.kError:
                return highspy.HighsModelStatus.kSolveError
        return self._highs.getModelStatus()


def _sparse(terms: Terms) -> tuple[int, NDArray[np.int32], NDArray[np.float64]]:
    """Convert *terms* to HiGHS's sparse format: the number of non-zeros, their indices and their coefficients."""
    pairs = [(index, factor) for index, factor in terms if factor]
    indexes, factors = np.array([pair[0] for pair in pairs], np.int32), np.array([pair[1] for pair in pairs], float)
    return len(pairs), indexes, factors
