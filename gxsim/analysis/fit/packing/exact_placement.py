"""Find the optimal placement of a small cluster for a goal, and the fewest moves that reach it."""

import math
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.packing.assignment import AssignmentProgram, merge_equivalent_groups
from gxsim.analysis.fit.packing.groups import Ints
from gxsim.analysis.fit.packing.layout import LOAD, NODES, PENDING_PODS, PodLayout
from gxsim.kube.state import CPU, MEMORY, PENDING

MAX_VARIABLES, MAX_BRANCHES = 600, 200  # chosen to keep a solve within a few seconds


class PlacementSolution(NamedTuple):
    """The node of each pod in the solver's placement (None if none was found), and a lower bound on the objective."""

    places: Ints | None
    bound: float


class ExactPlacementSolver:
    """The exact solver for a layout, with one variable per node and group of equivalent pods.

    It can only be used if ``is_small`` is True.
    """

    def __init__(self, layout: PodLayout):
        self.layout, units = layout, merge_equivalent_groups(layout.problem, MAX_VARIABLES)
        self.is_small = units is not None
        if units is not None:
            self._problem, rows = units
            self._unit = np.array(rows, np.intp)[layout.group]
            self._present = np.zeros((len(self._problem.groups), len(layout.removable)), np.int64)
            has_node = layout.places != PENDING
            np.add.at(self._present, (self._unit[has_node], layout.places[has_node]), 1)

    def minimise_metric(self, goal: str, value: int) -> PlacementSolution:
        """Search for the placement with the lowest metric for *goal*, considering only metrics below *value*.

        Return the placement, which is None if none was found, and a lower bound on the metric.
        """
        model, variable = self._build_model(goal, value - 1)
        return self._solve(model, [variable], value)

    def minimise_moves(self, goal: str, value: int, moves: int) -> PlacementSolution:
        """Search for the placement that reaches *value* for *goal* with the fewest moves, and fewer than *moves*."""
        model, _ = self._build_model(goal, value)
        leaving = []
        for unit, node in np.argwhere(self._present).tolist():
            present = int(self._present[unit, node])
            leaving.append(model.program.add_variable(present))
            model.program.add_constraint([(int(model.pods[unit, node]), 1), (leaving[-1], 1)], lower=present)
        model.program.add_constraint([(variable, 1) for variable in leaving], upper=moves - 1)
        return self._solve(model, leaving, moves)

    def _build_model(self, goal: str, max_value: int) -> tuple[AssignmentProgram, int]:
        """Build the program for *goal*. Return it with the variable for the metric, which is capped at *max_value*."""
        layout, problem = self.layout, self._problem._replace(free=self.layout.relaxed.free)
        model = AssignmentProgram(problem, self._present, takes_pending=goal == PENDING_PODS, cordons=goal == NODES)
        program, metric = model.program, model.program.add_variable(max_value)
        units, requests = range(len(problem.groups)), np.array([group.requests for group in problem.groups])
        if goal == PENDING_PODS:
            placed = model.count_terms(units, range(len(layout.removable)))
            program.add_constraint([*placed, (metric, 1)], lower=len(layout.places))
        elif goal == NODES:
            kept = {node: program.add_variable(1) for node in np.flatnonzero(layout.removable).tolist()}
            for node, is_kept in kept.items():
                model.add_capacity_constraints(node, is_kept)
            staying = layout.nodes - len(kept)
            program.add_constraint([(metric, 1), *((is_kept, -1) for is_kept in kept.values())], lower=staying)
        elif goal == LOAD:
            staying_loads = layout.loads(np.zeros_like(problem.free))
            for node in np.flatnonzero(problem.state.node_exists).tolist():
                for column, resource in enumerate((CPU, MEMORY)):
                    terms = model.weighted_terms(node, 100 * requests[:, resource] / layout.allocatable[node, column])
                    program.add_constraint([*terms, (metric, -1)], upper=-staying_loads[node, column])
        return model, metric

    def _solve(self, model: AssignmentProgram, objective: list[int], limit: int) -> PlacementSolution:
        """Minimise the sum of the *objective* variables.

        Return the best placement found, if any, and a proven lower bound on that sum, capped at *limit*.
        """
        model.program.minimise(objective)
        solution = model.program.solve(MAX_BRANCHES)
        bound = math.ceil(min(limit, max(0.0, solution.bound)) - 1e-6)
        places = None if solution.values is None else self._assign_pods(model.counts(solution.values))
        return PlacementSolution(places, bound)

    def _assign_pods(self, counts: Ints) -> Ints:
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
