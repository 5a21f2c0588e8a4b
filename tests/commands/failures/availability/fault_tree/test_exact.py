"""The exact solver against closed forms, and against trying every state of small random systems."""

import itertools
import math
from collections import Counter
from dataclasses import astuple, replace

import numpy as np
import pytest

from gxsim.commands.failures.availability.fault_tree import cut_sets, diagram
from gxsim.commands.failures.availability.fault_tree.bounds import UnionEstimator
from gxsim.commands.failures.availability.fault_tree.exact import ExactSolution, solve, solve_each
from gxsim.commands.failures.availability.fault_tree.rare_events import approximate
from gxsim.commands.failures.availability.fault_tree.system import (
    FALSE,
    TRUE,
    FailureEffect,
    FaultTree,
    Formula,
    RepairablePart,
)
from gxsim.errors import GxsimError

SEEDS = range(40)


def random_system(seed: int) -> FaultTree:
    """All times are multiples of 4 s, so that whole seconds, and repairs of odd seconds, stand for all others."""
    rng = np.random.default_rng(seed)
    repairs = [(8, 8), (8, 24), (0, 16), (16, 32)]
    parts = [RepairablePart(f"p{i}", "node", float(rng.integers(20, 200)), repairs[rng.integers(4)]) for i in range(4)]
    effects = [
        FailureEffect(i % 4, rng.choice([0, 0, 4, 12]), rng.choice([4, 12, math.inf, math.inf]), rng.choice([0, 4, 8]))
        for i in range(8)
    ]
    formula = Formula()
    gates = [formula.event(i) for i in range(8)]
    for _ in range(7):
        inputs = rng.choice(gates, rng.integers(2, 5)).tolist()
        gates.append(formula.at_least(rng.integers(1, len(inputs) + 1), inputs))
        if seed % 3 == 0:
            gates += [formula.xor(gates[-1], inputs[0]), formula.negate(inputs[1])]
    return FaultTree(parts, effects, formula, {f"s{i}": gate for i, gate in enumerate(gates[-4:])})


def holding(system: FaultTree, part: int, time_s: float, repair_s: float) -> frozenset[int]:
    return frozenset(
        index
        for index, one in enumerate(system.effects)
        if one.part == part and one.from_s <= time_s < min(one.until_s, repair_s + one.after_repair_s)
    )


def second_by_second(system: FaultTree, part: int) -> tuple[dict, dict]:
    """The share of each state of a part, and its changes per second."""
    low, high = system.parts[part].repair_s
    repairs = range(int(low) + 1, int(high), 2) or [low]
    seconds, changes = Counter({frozenset(): system.parts[part].mtbf_s * len(repairs)}), Counter()
    for repair_s in repairs:
        states = [holding(system, part, time_s, repair_s) for time_s in range(50)]
        while len(states) > repair_s and not states[-1]:
            states.pop()
        seconds.update(states)
        changes.update(itertools.pairwise([frozenset(), *states, frozenset()]))
    return tuple({key: n / seconds.total() for key, n in counts.items()} for counts in (seconds, changes))


def is_down(system: FaultTree, gate: int, cases: list) -> np.ndarray:
    held = [frozenset().union(*states) for states in cases]
    events = np.array([[event in case for case in held] for event in range(len(system.effects))])
    return system.formula.evaluate([gate], events)[0]


def share_down(system: FaultTree, gate: int, shares: list[dict]) -> float:
    weights = [math.prod(case) for case in itertools.product(*(one.values() for one in shares))]
    return float(is_down(system, gate, list(itertools.product(*shares))) @ weights)


def close(value: float):
    return pytest.approx(value, rel=1e-9, abs=1e-14)


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_all_figures_equal_those_of_trying_every_state(seed):
    system = random_system(seed)
    halved = replace(system, parts=[replace(p, repair_s=(p.repair_s[0] / 2, p.repair_s[1] / 2)) for p in system.parts])
    shares, changes = zip(*(second_by_second(system, part) for part in range(4)), strict=True)
    for name, result in solve(system).items():
        gate = system.subjects[name]
        whole = share_down(system, gate, shares)
        assert result.unavailability == close(whole)
        outages = 0.0
        for part in range(4):
            others = [*shares[:part], *shares[part + 1 :]]
            cases = list(itertools.product(*others))
            weights = np.array([math.prod(case) for case in itertools.product(*(one.values() for one in others))])
            down = {state: is_down(system, gate, [(state, *case) for case in cases]) for state in shares[part]}
            outages += sum(per_s * ((down[new] & ~down[old]) @ weights) for (old, new), per_s in changes[part].items())
            gain = whole - down[frozenset()] @ weights
            faster = whole - share_down(system, gate, [*others, second_by_second(halved, part)[0]])
            found = result.importance.get(part)
            assert ((found.gain, found.gain_if_faster) if found else (0, 0)) == (close(gain), close(faster))
        assert result.outages_per_s == close(outages)


@pytest.mark.slow_variations
@pytest.mark.parametrize("seed", SEEDS)
def test_cut_sets_equal_those_of_trying_every_set(seed):
    system = random_system(seed)
    shares = [second_by_second(system, part)[0] for part in range(4)]
    for name, result in solve(system).items():
        gate, expected = system.subjects[name], {}
        for parts in (parts for size in range(4) for parts in itertools.combinations(range(4), size)):
            course = [[holding(system, p, t, system.parts[p].repair_s[1]) for p in parts] for t in range(0, 48, 4)]
            if is_down(system, gate, course).any() and not any(set(one) <= set(parts) for one in expected):
                expected[parts] = close(share_down(system, gate, [shares[part] for part in parts]))
        assert {one.parts: one.unavailability for one in result.cut_sets} == expected


def replicas(count: int, down: int, mtbf_s: float = 999.0) -> FaultTree:
    formula = Formula()
    gate = formula.at_least(down, map(formula.event, range(count)))
    parts = [RepairablePart(f"n{i}", "node", mtbf_s, (1.0, 1.0)) for i in range(count)]
    return FaultTree(
        parts, [FailureEffect(i) for i in range(count)], formula, {"group": gate, "first": formula.event(0)}
    )


def test_two_of_three_has_its_closed_form_to_the_last_digits():
    q = 1e-9
    result = solve(replicas(3, 2, mtbf_s=1 / q - 1))["group"]
    figures = (result.unavailability, result.outages_per_s, result.importance[0].birnbaum)
    assert figures == pytest.approx((3 * q**2 - 2 * q**3, 6 * q**2 * (1 - q), 2 * q * (1 - q)), rel=1e-13, abs=0)
    assert result.importance[0].fussell_vesely == pytest.approx(2 / 3)


def test_an_exponential_repair_cuts_an_effect_short_as_its_closed_form_says():
    formula = Formula()
    subjects = {"moved": formula.event(0), "waits": formula.event(1), "never": FALSE, "always": TRUE}
    effects = [FailureEffect(0, from_s=50, until_s=360), FailureEffect(0, after_repair_s=40)]
    results = solve(FaultTree([RepairablePart("n", "node", 9360, (600, 600), True)], effects, formula, subjects))
    moved = 600 * (math.exp(-50 / 600) - math.exp(-360 / 600)) / 10_000
    assert [one.unavailability for one in results.values()] == [close(moved), close(0.064), 0, 1]
    assert results["moved"].outages_per_s == close(math.exp(-50 / 600) / 10_000)
    assert [[cut.parts for cut in one.cut_sets] for one in results.values()] == [[(0,)], [(0,)], [], [()]]


def test_a_part_that_never_fails_is_in_no_cut_set():
    result = solve(replicas(3, 2, mtbf_s=math.inf))["group"]
    assert (result.unavailability, result.outages_per_s, list(result.cut_sets)) == (0, 0, [])


def test_only_the_subject_that_is_too_large_has_no_result():
    results = solve_each(replicas(20, 10), max_nodes=50)
    assert "group" not in results
    assert results["first"].unavailability == close(0.001)
    with pytest.raises(GxsimError, match="group has more than 50 nodes"):
        solve(replicas(20, 10), max_nodes=50)


def test_cut_sets_say_up_to_which_order_they_are_complete(monkeypatch):
    found = solve(replicas(20, 3))["group"].cut_sets
    assert (len(found), found.order) == (math.comb(20, 3), 3)
    monkeypatch.setattr(cut_sets, "MAX_CANDIDATES", 1000)
    found = solve(replicas(20, 3))["group"].cut_sets
    assert (len(found), found.order) == (0, 2)


def test_pods_stand_beside_their_node_so_that_daemon_sets_stay_small():
    formula, nodes = Formula(), 30
    parts = [RepairablePart(f"p{i}", "pod", 999, (1, 1)) for i in range(4 * nodes)]
    pods = [formula.any_of([formula.event(i), formula.event(i % nodes)]) for i in range(nodes, 4 * nodes)]
    subjects = {f"set{i}": formula.all_of(pods[i * nodes : (i + 1) * nodes]) for i in range(3)}
    results = solve(
        FaultTree(parts, [FailureEffect(i) for i in range(4 * nodes)], formula, subjects), max_nodes=3 * nodes
    )
    assert results["set2"].unavailability == pytest.approx((1 - 0.999**2) ** nodes, rel=1e-9, abs=0)


@pytest.mark.parametrize("seed", [seed for seed in SEEDS if seed % 3])
def test_the_approximation_has_the_exact_cut_sets_and_overrates_none(seed):
    system = random_system(seed)
    gate = system.formula.any_of([*system.subjects.values(), system.formula.event(0)])
    system = replace(system, subjects={"any": gate})
    exact, found = solve(system)["any"].cut_sets.unavailability, approximate(system, "any").cut_sets.unavailability
    assert found.keys() == exact.keys()
    assert all(found[parts] <= exact[parts] * (1 + 1e-12) for parts in exact)


@pytest.mark.parametrize("seed", SEEDS)
def test_the_bounds_hold_the_exact_unavailability(seed):
    system = random_system(seed)
    least, most = UnionEstimator([result.diagram for result in solve(system).values()]).bounds
    exact = solve(replace(system, subjects={"any": system.formula.any_of(system.subjects.values())}))["any"]
    assert least - 1e-12 <= exact.unavailability <= most + 1e-12


@pytest.mark.slow
def test_about_95_of_100_intervals_between_the_bounds_hold_the_exact_figure():
    system = replicas(6, 2, mtbf_s=1e7)
    formula, events = system.formula, [system.formula.event(index) for index in range(len(system.effects))]
    gates = {str(first): formula.at_least(2, events[first : first + 4]) for first in range(3)}
    exact = solve(replace(system, subjects={"any": formula.any_of(gates.values())}))["any"].unavailability
    any_of = UnionEstimator([result.diagram for result in solve(replace(system, subjects=gates)).values()])
    samples = [any_of.sample(np.random.default_rng(seed), 2000) for seed in range(200)]
    assert 184 <= sum(one.low <= exact <= one.high for one in samples) < 200
    assert max(one.high / one.low for one in samples) < 1.05 < 2 < any_of.bounds[1] / any_of.bounds[0]


def test_the_approximate_importance_is_close_where_failures_are_rare():
    system = replicas(5, 2, mtbf_s=1e6)
    assert approximate(system, "group") is None
    system = replace(system, subjects={"any": system.formula.any_of(system.subjects.values())})
    found = approximate(system, "any").importance
    for part, exact in solve(system)["any"].importance.items():
        assert astuple(found[part]) == pytest.approx(astuple(exact), rel=1e-4, abs=0)


@pytest.mark.slow
def test_a_full_manager_gives_up_only_the_gate_that_does_not_fit(monkeypatch):
    system = replicas(40, 20)
    formula = system.formula
    events = [formula.event(event) for event in range(40)]
    pairs = {f"pair {first}": formula.all_of(events[first : first + 2]) for first in range(39)}
    system = replace(system, subjects={"half": formula.at_least(20, events), **pairs})
    expected = solve(system)
    monkeypatch.setattr(diagram, "NODE_CAPACITY", 100)
    results = solve_each(system)
    assert "half" not in results
    assert results == {name: expected[name] for name in pairs}


def test_a_manager_makes_room_by_dropping_what_is_no_longer_used(monkeypatch):
    system = replicas(12, 6)  # The result has 43 nodes, and all steps together have more than the capacity.
    expected = solve(system)
    monkeypatch.setattr(diagram, "NODE_CAPACITY", 64)
    assert solve(system) == expected


def test_a_gate_with_more_bits_than_the_stack_holds_is_too_large(monkeypatch):
    monkeypatch.setattr(diagram, "MAX_BITS", 5)
    assert isinstance(solve_each(replicas(5, 2))["group"], ExactSolution)
    assert "group" not in solve_each(replicas(6, 2))
