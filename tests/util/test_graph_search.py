"""Search in a directed graph."""

import random

from gxsim.util.graph_search import reachable, strong_components


def test_reachable_visits_each_vertex_of_a_cycle_once_in_breadth_first_order():
    edges = {"a": "cb", "b": "ad", "c": "ed", "d": "d", "e": "", "f": "a"}
    assert reachable("aa", edges.__getitem__) == list("acbed")
    assert reachable([], edges.__getitem__) == []


def test_strong_components_hold_what_reaches_each_other_and_follow_their_successors():
    rng = random.Random(1)
    for _ in range(50):
        edges = {vertex: rng.sample(range(8), rng.randint(0, 2)) for vertex in range(8)}
        reach = {vertex: set(reachable([vertex], edges.__getitem__)) for vertex in edges}
        seen = []
        for component in strong_components(edges, edges.__getitem__):
            first = component[0]
            assert set(component) == {other for other in reach[first] if first in reach[other]}
            seen += component
            assert reach[first] <= set(seen)
        assert sorted(seen) == list(edges)
