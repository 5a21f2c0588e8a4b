"""The propagated states equal those of a naive fixed-point iteration at each instant."""

import numpy as np
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from gxsim.simulation.dependencies.graph import FROM_MODEL, Dependency, Graph, Vertex
from gxsim.simulation.dependencies.propagation import FAILS, WORKS, PropagatedStates, StateSeries, propagate_failure

VERTICES = [Vertex("Deployment", "a", str(number)) for number in range(6)]
TIMES_S = np.arange(5.0)
GROUPS = st.tuples(
    st.sampled_from(VERTICES), st.sets(st.sampled_from(VERTICES), min_size=1, max_size=3), st.integers(1, 3)
)


def dependencies(groups) -> list[Dependency]:
    return [
        Dependency(source=source, target=target, origin=FROM_MODEL, group=str(number), enough=min(enough, len(targets)))
        for number, (source, targets, enough) in enumerate(groups)
        for target in sorted(targets)
    ]


def failing_slowly(groups, failing: set[Vertex]) -> set[Vertex]:
    more = {source for source, targets, enough in groups if len(targets - failing) < min(enough, len(targets))}
    return failing if more <= failing else failing_slowly(groups, failing | more)


@pytest.mark.slow
@settings(max_examples=150)
@given(st.lists(GROUPS, max_size=8), st.lists(st.sets(st.sampled_from(VERTICES)), min_size=5, max_size=5))
def test_all_moments_at_once_equal_each_moment_alone(groups, lost: list[set[Vertex]]) -> None:
    graph = Graph(VERTICES, dependencies(groups))
    states = PropagatedStates(
        graph, lambda v: StateSeries.from_changes(TIMES_S, np.array([FAILS if v in now else WORKS for now in lost]))
    )
    for time_s, now in zip(TIMES_S, lost, strict=True):
        expected = failing_slowly(groups, now)
        assert {vertex for vertex in VERTICES if states.overall(vertex).at(time_s) == FAILS} == expected
        assert {vertex for vertex, state in propagate_failure(graph, now).items() if state == FAILS} == expected
