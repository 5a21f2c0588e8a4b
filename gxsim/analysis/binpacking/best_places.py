"""Find the optimal placement of a small cluster for a goal, and the fewest moves that reach it."""

import math
from typing import NamedTuple

import numpy as np

from gxsim.analysis.binpacking.assignment import Assignment, merged
from gxsim.analysis.binpacking.layout import LOAD, NODES, PENDING_PODS, Layout
from gxsim.analysis.binpacking.patterns import Ints
from gxsim.kube.state import CPU, MEMORY, PENDING

MOST_VARIABLES, MOST_BRANCHES = 600, 200  # chosen to keep a solve within a few seconds


class Found(NamedTuple):
    """The node of each pod in the solver's placement (None if none was found), and a lower bound on the objective."""

    places: Ints | None
    bound: float


class BestPlaces:
    """The exact solver for a layout, with one variable per node and group of equivalent pods.

    It can only be used if ``is_small`` is True.
    """

    def __init__(self, layout: Layout):
        self.layout, units = layout, merged(layout.waiting, MOST_VARIABLES)
        self.is_small = units is not None
        if units is not None:
            self._waiting, rows = units
            self._unit = np.array(rows, np.intp)[layout.group]
            self._present = np.zeros((len(self._waiting.groups), len(layout.may_go)), np.int64)
            has_node = layout.places != PENDING
            np.add.at(self._present, (self._unit[has_node], layout.places[has_node]), 1)

    def better_than(self, goal: str, value: int) -> Found:
        """Search for the placement with the lowest metric for *goal*, among those below *value*."""
        model, variable = self._model(goal, value - 1)
        return self._solved(model, [variable], value)

    def nearer_than(self, goal: str, value: int, moves: int) -> Found:
        """Search for the placement with the fewest moves that reaches *value* for *goal*, among those with fewer than
        *moves*.
        """
        model, _ = self._model(goal, value)
        leaving = []
        for unit, node in np.argwhere(self._present).tolist():
            leaving.append(model.program.variable(int(self._present[unit, node])))
            model.program.row([(int(model.pods[unit, node]), 1), (leaving[-1], 1)], least=self._present[unit, node])
        model.program.row([(variable, 1) for variable in leaving], most=moves - 1)
        return self._solved(model, leaving, moves)

    def _model(self, goal: str, max_value: int) -> tuple[Assignment, int]:
        """Build the program for *goal*. Return it with the variable for the metric, which is capped at *max_value*."""
        layout, problem = self.layout, self._waiting._replace(free=self.layout.relaxed.free)
        model = Assignment(problem, self._present, takes_pending=goal == PENDING_PODS, cordons=goal == NODES)
        program, metric = model.program, model.program.variable(max_value)
        units, requests = range(len(problem.groups)), np.array([group.requests for group in problem.groups])
        if goal == PENDING_PODS:
            program.row([*model.sum(units, range(len(layout.may_go))), (metric, 1)], least=len(layout.places))
        elif goal == NODES:
            kept = {node: program.variable(1) for node in np.flatnonzero(layout.may_go).tolist()}
            for node, is_kept in kept.items():
                model.fill(node, is_kept)
            staying = layout.nodes - len(kept)
            program.row([(metric, 1), *((is_kept, -1) for is_kept in kept.values())], least=staying)
        elif goal == LOAD:
            staying_loads = layout.loads(np.zeros_like(problem.free))
            for node in np.flatnonzero(problem.state.node_exists).tolist():
                for column, resource in enumerate((CPU, MEMORY)):
                    terms = model.weighted(node, 100 * requests[:, resource] / layout.offered[node, column])
                    program.row([*terms, (metric, -1)], most=-staying_loads[node, column])
        return model, metric

    def _solved(self, model: Assignment, objective: list[int], limit: int) -> Found:
        """Minimise the sum of the *objective* variables. The returned bound is at most *limit*."""
        model.program.minimise(objective)
        solution = model.program.solve(MOST_BRANCHES)
        bound = math.ceil(min(limit, max(0.0, solution.bound)) - 1e-6)
        return Found(None if solution.values is None else self._places(model.counts(solution.values)), bound)

    def _places(self, counts: Ints) -> Ints:
        """Convert pod *counts* of shape (groups, nodes) into a node for each pod, moving as few pods as possible."""
        present, remaining = self.layout.places, counts.copy()
        places = np.full(len(present), PENDING)
        for pod in np.flatnonzero(present != PENDING).tolist():
            if remaining[self._unit[pod], present[pod]]:
                remaining[self._unit[pod], present[pod]] -= 1
                places[pod] = present[pod]
        for pod in sorted(np.flatnonzero(places == PENDING).tolist(), key=lambda pod: present[pod] == PENDING):
            if remaining[self._unit[pod]].any():
                places[pod] = node = remaining[self._unit[pod]].argmax()
                remaining[self._unit[pod], node] -= 1
        return places
