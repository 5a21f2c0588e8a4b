"""Test ``gxsim paths --runs``, and what a single run reports about its seed."""

from pathlib import Path

import pytest

from gxsim import paths
from gxsim.simulation.results.ranges import index_ranges
from gxsim.traffic.results.request_ranges import path_metrics
from tests.support.small_world import small_world


@pytest.mark.slow
def test_a_single_run_records_its_seed(tmp_path: Path) -> None:
    answer = paths(small_world(tmp_path), seed=3)
    assert answer.beginning is not None
    assert answer.beginning.one_run.seed == 3


@pytest.mark.slow
def test_the_ranges_are_those_of_single_runs_with_their_seeds(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)
    case = small_world(tmp_path, loss=("two", "100s", "200s"))
    answer = paths(case, seed=1, runs=2)
    ranges, singles = index_ranges(answer.tables["ranges"]), [path_metrics(paths(case, seed=n).tables) for n in (1, 2)]
    assert ranges["Phase", "undetected", "lasts"].low < ranges["Phase", "undetected", "lasts"].high
    for figure in singles[0].keys() & singles[1].keys():
        assert [ranges[figure[:3]].low, ranges[figure[:3]].high] == sorted(one[figure] for one in singles)
    assert answer.beginning is not None
    assert answer.beginning.one_run is None
