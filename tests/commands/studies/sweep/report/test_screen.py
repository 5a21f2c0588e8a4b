"""The reports of ``gxsim sweep`` and ``gxsim diff --runs``."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.commands.report.render import render
from gxsim.commands.studies.sweep.report.pictures import find_colour_limits
from tests.support.answers import advice, assert_fits_screen, assert_transcript, grid_rows, screen
from tests.support.studies import CART, GRACE, REPLICAS, run_here, scenario, study, write

pytestmark = pytest.mark.slow


@pytest.fixture(autouse=True)
def _in_one_process(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    run_here(monkeypatch)
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)
    scenario()


def test_transcript_of_a_study(request):
    result = gxsim.sweep(study(GRACE, REPLICAS))
    assert render(result).verdict is None
    assert_transcript(request, "sweep_study", screen(result))


def test_transcript_of_assumed_values(request, monkeypatch):
    monkeypatch.setattr("gxsim.commands.studies.sweep.assumptions.TRAJECTORIES", 2)
    text = screen(gxsim.sweep("scenario.yaml"))
    assert_fits_screen(text)
    assert_transcript(request, "sweep_assumptions", text)


def test_a_failed_run_makes_the_study_incomplete():
    answer = render(gxsim.sweep(study(REPLICAS | {"values": [-1, 2]})))
    assert (answer.verdict, answer.status) == (Verdict.UNKNOWN, "INCOMPLETE")
    assert [row["Point"] for row in grid_rows(answer.table)] == ["2", "1"]


def test_the_fix_names_the_best_point_that_meets_the_expectations():
    answer = render(gxsim.sweep(study(GRACE, measures=[CART, f"{CART} > 5m40s"])))
    assert answer.verdict is Verdict.AT_RISK
    assert "grace=20s" in answer.headline
    assert "grace=60s" in advice(answer, "To do")[0]


def test_transcript_of_paired_runs(request):
    slower = scenario("slower.yaml", model=write("model.yaml", "Model", kubelet={"start": "30s"}))
    result = gxsim.paired("scenario.yaml", slower, runs=3)
    assert result.is_worse
    assert_transcript(request, "diff_runs_worse", screen(result))


def test_an_improvement_and_no_change_both_pass():
    slower = scenario("slower.yaml", model=write("model.yaml", "Model", kubelet={"start": "30s"}))
    better, same = (render(gxsim.paired(old, "scenario.yaml", runs=2)) for old in (slower, "scenario.yaml"))
    assert (better.verdict, better.status) == (Verdict.OK, "BETTER")
    assert (same.verdict, same.status) == (Verdict.OK, "")


@pytest.mark.parametrize(("means", "limits"), [([2, 3, 9], (2, 9)), ([2, 4, 8760, 8760], (2, 4))])
def test_outliers_take_only_one_shade_of_the_heat_map(means, limits):
    assert find_colour_limits(means, 1) == limits
