"""``gxsim bench`` over commits: the history, its plot, files for dashboards, and baselines of other versions."""

import json
import shutil
from collections import Counter
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.commands.studies.bench.bench import bench
from gxsim.commands.studies.bench.bench_baseline import write_baseline
from gxsim.commands.studies.bench.bench_history import HistoryEntry, merge_by_commit, read_history
from gxsim.commands.studies.bench.bench_measurement import CaseMeasurement
from gxsim.commands.studies.bench.report.history_plot import figure
from gxsim.commands.studies.bench.report.metric_files import format_openmetrics
from gxsim.errors import ScenarioError
from gxsim.model.spec.placement_metrics import METRICS, OPTIMALITY_METRICS, SIMULATED_METRICS
from tests.support.cases.diffs import git, write_suite

RELEASED = """nodes pods pending refused cpu_percent memory_percent fullest_percent imbalance_percent
fragmentation_percent spread_violations replicas_together guarded headroom headroom_n1 pending_n1 pending_n2 lost_n1
lost_n2 clock_quorum_lost clock_services_lost clock_pods_short"""


@pytest.fixture(autouse=True)
def suite(tmp_path, monkeypatch):
    monkeypatch.chdir(write_suite(tmp_path / "gate").parent)


def run(*words):
    return CliRunner().invoke(app, ["bench", "suite.yaml", "--no-speed", *words], catch_exceptions=False)


def entry(commit, date=None, **cases):
    return HistoryEntry(commit=commit, date=date, suite="test", cases=cases)


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("git"), reason="git is not installed")
def test_a_commit_has_one_line_also_when_it_is_measured_twice():
    git("init")
    for _ in range(2):
        git("commit --allow-empty -m change")
        run("--history", "history")
    before = Path("history").read_text()
    run("--history", "history", "--commit", "HEAD~1")
    assert Path("history").read_text() == before
    lines = [json.loads(line) for line in Path("history").read_text().splitlines()]
    assert [line["commit"] for line in lines] == git("rev-list --reverse HEAD").split()
    assert lines[0]["cases"]["all"]["pods"] == 5


def test_outside_git_the_commit_has_to_be_named():
    with pytest.raises(ScenarioError, match="no git commit"):
        run("--history", "history")
    run("--history", "history", "--commit", "v1")
    assert [(one.commit, one.date) for one in read_history(Path("history"), "test")] == [("v1", None)]


def test_commits_stand_in_the_order_of_their_dates_and_keep_cases_that_were_not_measured_again():
    entries = [entry("b", "2026", x={"pods": 1}, y={"pods": 1}), entry("a", "2025"), entry("b", "2026", x={"pods": 2})]
    assert merge_by_commit(entries) == [entry("a", "2025"), entry("b", "2026", x={"pods": 2}, y={"pods": 1})]


@pytest.mark.parametrize("text", ["notes", '{"commit": "a", "suite": "other", "cases": {}}'])
def test_a_file_that_is_no_history_of_the_suite_stays_as_it_is(text):
    Path("history").write_text(text)
    with pytest.raises(ScenarioError, match=r"history:1: .*name another file"):
        run("--history", "history", "--commit", "v1")
    assert Path("history").read_text() == text


def test_the_picture_has_the_figures_that_change():
    drawn = figure([entry("a", x={"pods": 1, "pending": 0}), entry("b", x={"pods": 1, "pending": 2})])
    assert [list(panel.lines[0].get_ydata()) for panel in drawn.axes if panel.get_visible()] == [[0, 2]]


def test_the_picture_leads_with_the_main_regression_and_has_few_panels():
    before = dict.fromkeys(METRICS, 1) | {"speed": 1}
    after = dict.fromkeys(METRICS, 0) | {"speed": 9, "imbalance_percent": 5, "guarded": 1, "headroom": 2}
    drawn = figure([entry("a", x=before), entry("b", x=after)])
    assert drawn.get_suptitle().startswith("test: headroom with 1 node down (pods) worsened from 1 to 0.")
    assert [panel.lines[0].get_ydata()[-1] for panel in drawn.axes] == [0, 5, 0, 0, 0, 0]


@pytest.mark.slow
def test_without_a_history_the_picture_begins_with_the_baseline():
    run("--baseline", "baseline", "--update")
    Path("baseline").write_text(Path("baseline").read_text().replace('"pending": 0', '"pending": 1'))
    run("--baseline", "baseline", "--plot", "figures.svg")
    assert "baseline" in Path("figures.svg").read_text()


def test_each_file_for_dashboards_has_its_figures():
    run("--benchmark-smaller", "smaller", "--benchmark-bigger", "bigger", "--metrics", "metrics")
    smaller, bigger = (json.loads(Path(name).read_text()) for name in ("smaller", "bigger"))
    assert {"name": "all: pending", "unit": "count", "value": 0, "extra": "Pending pods"} in smaller
    assert [one["name"] for one in bigger] == ["all: guarded", "all: headroom", "all: headroom_n1"]
    assert 'gxsim_pods{case="all"} 5' in Path("metrics").read_text().splitlines()


def test_names_of_cases_and_groups_are_labels():
    assert format_openmetrics([CaseMeasurement(name='a "b"', figures={}, quorum={"my etcd": 1})]).splitlines() == [
        "# TYPE gxsim_quorum gauge",
        r'gxsim_quorum{case="a \"b\"",group="my etcd"} 1',
        "# EOF",
    ]


def test_every_released_figure_is_known_by_its_name():
    assert set(RELEASED.split()) <= {*METRICS, *SIMULATED_METRICS}


@pytest.mark.slow
def test_a_new_figure_fails_no_old_baseline():
    Path("suite.yaml").write_text(Path("suite.yaml").read_text().replace("{cases", "{tolerance: {headroom: 1}, cases"))
    now = bench("suite.yaml", speed=False)
    old = CaseMeasurement(name="all", figures={"headroom": now.measured[0].figures["headroom"] + 1})
    write_baseline("baseline", now.suite, [old])
    answer = bench("suite.yaml", baseline="baseline", speed=False)
    assert answer.passed
    assert Counter(one.verdict for one in answer.findings) == {"changed": 1, "new": len(METRICS | OPTIMALITY_METRICS)}
