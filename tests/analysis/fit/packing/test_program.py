"""A solver error or limit is never a proof."""

import math

import highspy
import numpy as np
import pytest

import gxsim
from gxsim.analysis.capacity.sizing.result import REMOVED, SCHEDULED
from gxsim.analysis.fit.packing.mixes import Cut, MixSolver
from gxsim.analysis.fit.packing.program import LinearProgram, Status
from tests.support.builders import deployment, node, write_list

SHAPE = "cpu=4,memory=8Gi"


def solve_at_least(minimum):
    program = LinearProgram()
    program.add_constraint([(program.add_variable(5, cost=1), 1)], lower=minimum)
    return program.solve()


@pytest.fixture
def failing_solver(monkeypatch):
    monkeypatch.setattr(highspy.Highs, "run", lambda _: highspy.HighsStatus.kError)


@pytest.fixture
def web(tmp_path):
    return write_list(tmp_path / "web.json", [deployment("web", 6, cpu="1")])


@pytest.mark.parametrize(("minimum", "status", "bound"), [(2.5, Status.OPTIMAL, 3), (6, Status.INFEASIBLE, math.inf)])
def test_a_finished_run_proves_its_bound(minimum, status, bound):
    solution = solve_at_least(minimum)
    assert (solution.status, solution.bound) == (status, bound)


@pytest.mark.slow
def test_a_branch_limit_is_inconclusive():
    program = LinearProgram()
    variables = [program.add_variable(1, cost=1) for _ in range(30)]
    for weights in np.random.default_rng(1).integers(1, 100, (4, 30)).tolist():
        program.add_constraint(zip(variables, weights, strict=True), lower=sum(weights[::2]), upper=sum(weights[::2]))
    solution = program.solve(max_branches=1)
    assert solution.status is Status.INCONCLUSIVE
    assert 0 < solution.bound <= 15  # every second variable is a solution


def test_the_thread_pool_of_another_library_is_reused():
    highspy.Highs.resetGlobalScheduler(True)
    other = highspy.Highs()
    other.setOptionValue("threads", 2)
    other.addVar(0, 1)
    try:
        assert other.run() == highspy.HighsStatus.kOk
        assert solve_at_least(2.5).values.tolist() == [3]
    finally:
        highspy.Highs.resetGlobalScheduler(True)


@pytest.mark.usefixtures("failing_solver")
def test_size_adds_nodes_without_a_proof_if_the_solver_fails(web):
    sizing = gxsim.size(web, SHAPE)
    assert (sizing.cost_of(SCHEDULED), sizing.bound, sizing.is_proven) == (2, 0, False)


@pytest.mark.slow
@pytest.mark.usefixtures("failing_solver")
def test_nodes_are_freed_without_a_proof_if_the_solver_fails(web, tmp_path):
    paths = [web, write_list(tmp_path / "nodes.json", [node(name) for name in "abcde"])]
    sizing = gxsim.size(paths)
    assert (sizing.cost_of(REMOVED), sizing.is_proven) == (2, False)
    [goal] = (row for row in gxsim.optimise(paths).goals.rows() if row["goal"] == "nodes")
    assert (goal["reached"], goal["bound"]) == (3, 0)  # with capacity for a node failure


def test_a_plan_that_beats_its_bound_is_not_proven(web, monkeypatch):
    cheapest = MixSolver.cheapest

    def cheapest_with_wrong_cut(mixes):
        mixes.require(Cut(np.ones(1), 4))
        return cheapest(mixes)

    monkeypatch.setattr(MixSolver, "cheapest", cheapest_with_wrong_cut)
    sizing = gxsim.size(web, SHAPE)
    assert (sizing.cost_of(SCHEDULED), sizing.is_proven) == (2, False)
