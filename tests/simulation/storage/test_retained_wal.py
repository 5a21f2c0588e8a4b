"""A primary retains WAL only for a standby that has failed."""

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.case import resolve_case
from gxsim.simulation.storage.retained_wal import unknown_wal_notes
from tests.support.cases.storage import replicated, scenario


@pytest.mark.parametrize(("failed", "count"), [("", 0), ("b", 1), ("ab", 0)])
def test_an_unknown_write_rate_matters_if_some_members_fail(tmp_path, failed, count):
    start = SimulationStart(resolve_case(scenario(tmp_path, {"stores": replicated()["stores"]})))
    nodes = [start.state.node_index[name] for name in failed]
    assert len(list(unknown_wal_notes(start.state, start.case.model, nodes, is_long=True))) == count


@pytest.mark.slow
@pytest.mark.parametrize(("store", "is_gap"), [({}, True), ({"maxSlotWalKeep": "1Gi"}, False)])
def test_wal_that_fills_the_primary_after_the_run_is_a_gap(tmp_path, store, is_gap):
    result = gxsim.lose(scenario(tmp_path, replicated(**store)), "b", advise=False)
    assert ("retained-wal" in {gap.reason.value for gap in result.gaps}) == is_gap
