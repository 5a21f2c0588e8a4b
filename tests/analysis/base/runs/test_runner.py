"""Runs from one initial state are independent, and each equals a separate run with the same faults."""

from dataclasses import replace
from pathlib import Path

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.inputs.case import resolve_case
from gxsim.loader.case import Case
from gxsim.model.spec.fault import Fault, FaultSelector
from tests.support.cases.shop import SHOP


@pytest.fixture
def case(tmp_path: Path) -> Case:
    path = tmp_path / "shop.yaml"
    path.write_text(SHOP)
    return resolve_case(path)


def loss(node: str) -> RunSpec:
    return RunSpec(faults=(node_stop_fault([node], 60.0, 600.0),), horizon_s=1200.0)


@pytest.mark.slow
def test_a_future_equals_a_run_of_the_same_faults(case: Case) -> None:
    future = next(simulate_failures(case, (), [loss("node-1")], ("services", "pods")))
    scenario = replace(case.scenario, faults=loss("node-1").faults, horizon_s=1200.0)
    run = gxsim.simulate(replace(case, scenario=scenario))
    assert {name: dict(table.columns) for name, table in future.tables.items()} == {
        name: dict(run.tables[name].columns) for name in ("services", "pods")
    }


@pytest.mark.slow
def test_the_order_of_futures_changes_none_of_them(case: Case) -> None:
    there = [
        dict(one.tables["pods"].columns)
        for one in simulate_failures(case, (), [loss("node-1"), loss("node-2")], ("pods",))
    ]
    back = [
        dict(one.tables["pods"].columns)
        for one in simulate_failures(case, (), [loss("node-2"), loss("node-1")], ("pods",))
    ]
    assert there == back[::-1]


def test_the_start_outlives_its_futures(case: Case) -> None:
    start = SimulationStart(case)
    before = start.state.pod_node.copy()
    list(simulate_failures(start, (), [loss("node-1")]))
    assert (start.state.pod_node == before).all()
    assert not start.state.node_down.any()


def test_changes_come_in_every_future(case: Case) -> None:
    scaled = Fault(
        name="scale",
        kind="Operation",
        action="scale",
        selector=FaultSelector(workloads=("shop/Deployment/web",)),
        parameters={"replicas": 5},
        at_s=1.0,
    )
    for future in simulate_failures(case, [scaled], [loss("node-1"), loss("node-2")], ("workloads",)):
        rows = {row["workload"]: row for row in future.tables["workloads"].rows()}
        assert rows["shop/web"]["desired"] == 5


def test_only_what_is_wanted_is_made(case: Case) -> None:
    assert list(next(simulate_failures(case, (), [loss("node-1")], ("services",))).tables) == ["services"]
