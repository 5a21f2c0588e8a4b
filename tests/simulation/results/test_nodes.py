"""The node tables: the load of each node, and the comparison with documented loads."""

import numpy as np
import pytest

from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model, NodeUsage
from gxsim.simulation.results.nodes import NodeLoad, documented_load_table, node_load, node_table
from tests.support.cases.engine import simulate_faults

USAGE = tuple(NodeUsage(node=name, cpu_milli=500, memory_bytes=2**30, source="test") for name in ("n0", "gone"))
MODEL = Model(node_usage=USAGE)


@pytest.fixture(scope="module")
def loaded() -> tuple[ClusterState, NodeLoad]:
    state, timeline = simulate_faults(until_s=1.0)
    return state, node_load(timeline, MODEL, np.zeros(1))


def test_pods_are_counted_where_they_are_bound(loaded: tuple[ClusterState, NodeLoad]) -> None:
    state, load = loaded
    pods = node_table(state, load, ("start",)).columns["pods"]
    assert pods == np.bincount(state.pod_node, minlength=len(state.nodes)).tolist()
    assert sum(pods) > 0


def test_a_documented_load_of_a_node_that_the_cluster_lacks_is_left_out(
    loaded: tuple[ClusterState, NodeLoad],
) -> None:
    assert documented_load_table(*loaded, MODEL).columns["node"] == ["n0"]
