"""The Services that users call."""

import pytest

import gxsim
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_points import EntryPointFinder
from tests.support import builders as b


def exposed(key, replicas=1):
    return [b.deployment(key, replicas, cpu="100m"), b.service(key, type="LoadBalancer")]


@pytest.mark.parametrize(
    ("other", "expected"),
    [
        pytest.param(exposed("shop/api"), ["shop/api", "shop/web"], id="with pods"),
        pytest.param(exposed("shop/api", 0), ["shop/web"], id="scaled to zero"),
        pytest.param(exposed("kube-system/kube-dns"), ["shop/web"], id="cluster DNS"),
    ],
)
def test_an_exposed_service_is_an_entry_point_if_it_runs_an_application(other, expected):
    placed = gxsim.place([b.node("a"), b.node("b", cpu="2"), *exposed("shop/web"), *other])
    finder = EntryPointFinder(placed.state, get_graph(placed.state, placed.case.model), ())
    assert [entry.service for entry in finder.find_all()] == expected
