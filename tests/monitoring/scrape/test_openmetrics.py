"""The series of a run as an OpenMetrics file."""

import json
import math
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from typer.testing import CliRunner

import gxsim
from benchmarks.realistic import write_cluster
from gxsim.analysis.questions.scenario.result import Result
from gxsim.cli import app
from gxsim.commands.failures.run.report.page import openmetrics as export_module
from gxsim.errors import ScenarioError
from gxsim.model.prometheus.labels import NAME, to_labels
from gxsim.monitoring.promql.series import TimeSeries
from gxsim.monitoring.scrape import openmetrics
from gxsim.monitoring.scrape.openmetrics import encode_openmetrics, samples_from

ODD = to_labels({NAME: "up", "path": 'C:\\a "b"\nü'})
RULES = """
groups:
  - name: nodes
    rules:
      - {record: "job:up:sum", expr: sum by (job) (up)}
      - {alert: Down, expr: up == 0}
"""


@pytest.fixture(scope="module")
def scenario(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Five nodes without a Prometheus, of which one stops after a minute of five."""
    folder = tmp_path_factory.mktemp("five")
    write_cluster(folder, 5)
    whole = json.loads((folder / "run.yaml").read_text())
    fault = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["node-00004"]}, "at": "60s"}
    whole["spec"] |= {"faults": [fault], "horizon": "300s"}
    (folder / "run.yaml").write_text(json.dumps(whole))
    return folder / "run.yaml"


@pytest.fixture(scope="module")
def result(scenario: Path) -> Result:
    return gxsim.simulate(scenario)


def text_of(*series: TimeSeries) -> str:
    return b"".join(encode_openmetrics(series)).decode()


def rising(count: int) -> TimeSeries:
    """``5+2x…`` every 15 s from 0, and a staleness marker."""
    return TimeSeries(
        labels=((NAME, "a_total"),),
        start_ms=np.array([0, 15_000 * count]),
        step_ms=np.array([15_000, 1]),
        count=np.array([count, 1]),
        value=np.array([5.0, 0.0]),
        increment=np.array([2.0, 0.0]),
        is_stale=np.array([False, True]),
    )


def test_values_of_labels_are_escaped() -> None:
    assert text_of(TimeSeries.from_samples(ODD, [1500], [1])) == 'up{path="C:\\\\a \\"b\\"\\nü"} 1 1.500\n# EOF\n'


def test_names_that_only_prometheus_3_allows_are_quoted() -> None:
    series = TimeSeries.from_samples(to_labels({NAME: "a.b", "c.d": "e"}), [0], [1])
    assert text_of(series).startswith('{"a.b","c.d"="e"} 1 ')


def test_what_is_no_number_is_written_as_the_format_wants_it() -> None:
    lines = text_of(TimeSeries.from_samples(((NAME, "a"),), [0, 1, 2], [math.nan, math.inf, -math.inf])).splitlines()
    assert [line.split()[1] for line in lines[:3]] == ["NaN", "+Inf", "-Inf"]


def test_history_and_staleness_markers_are_left_out() -> None:
    assert text_of(samples_from(rising(4), 16_000)) == "a_total 9 30.000\na_total 11 45.000\n# EOF\n"


def test_a_long_series_is_written_in_pieces(monkeypatch: pytest.MonkeyPatch) -> None:
    series = samples_from(rising(10), 0)
    whole = text_of(series)
    monkeypatch.setattr(openmetrics, "CHUNK_SAMPLES", 3)
    pieces = list(encode_openmetrics([series]))
    assert b"".join(pieces).decode() == whole
    assert max(piece.count(b"\n") for piece in pieces) == 3


@pytest.mark.slow
def test_an_input_without_prometheus_gets_the_jobs_of_kube_prometheus(result: Result, tmp_path: Path) -> None:
    export = gxsim.write_openmetrics(result, tmp_path / "up.om", match='up{job="node-exporter"}')
    lines = export.path.read_text().splitlines()[:-1]
    assert (export.series, export.samples, len(lines)) == (5, 50, 50)
    assert [line.split()[1] for line in lines].count("0") == 8
    assert all(export.start.timestamp() <= float(line.split()[2]) <= export.end.timestamp() for line in lines)
    assert any("kube-prometheus" in note.reason for note in export.notes)


@pytest.mark.slow
def test_recorded_series_and_alerts_are_written_too(scenario: Path, tmp_path: Path) -> None:
    (tmp_path / "rules.yml").write_text(RULES)
    result = gxsim.simulate(gxsim.load([scenario, tmp_path / "rules.yml"]))
    export = gxsim.write_openmetrics(result, tmp_path / "rules.om", match=["job:up:sum", "ALERTS"])
    assert {line.partition("{")[0] for line in export.path.read_text().splitlines()} == {
        "ALERTS",
        "job:up:sum",
        "# EOF",
    }


@pytest.mark.slow
def test_what_a_metric_rests_on_is_its_help(result: Result, tmp_path: Path) -> None:
    export = gxsim.write_openmetrics(result, tmp_path / "cpu.om", match="node_cpu_seconds_total")
    assert export.path.read_text().startswith("# HELP node_cpu_seconds_total ")


def test_too_many_samples_leave_the_earlier_file(
    result: Result, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(export_module, "MAX_SAMPLES", 100)
    (tmp_path / "all.om").write_text("earlier")
    with pytest.raises(ScenarioError, match="more than 100 samples; give the scenario a shorter horizon, or select"):
        gxsim.write_openmetrics(result, tmp_path / "all.om")
    assert [path.read_text() for path in tmp_path.iterdir()] == ["earlier"]


@pytest.mark.parametrize(
    ("match", "problem"),
    [
        ("sum(up)", "expected a selector of series"),
        ("up offset 5m", "expected a selector of series"),
        ("up{", "expected a selector of series"),
        ("nothing", "would be empty: no series matches nothing"),
    ],
)
def test_a_selector_that_gives_no_series_is_refused(result: Result, tmp_path: Path, match: str, problem: str) -> None:
    with pytest.raises(ScenarioError, match=problem):
        gxsim.write_openmetrics(result, tmp_path / "none.om", match=match)


def test_no_file_of_the_input_is_overwritten(result: Result, scenario: Path) -> None:
    with pytest.raises(ScenarioError, match=scenario.name):
        gxsim.write_openmetrics(result, scenario)


@pytest.mark.slow
def test_the_command_says_how_the_file_gets_into_grafana(scenario: Path, tmp_path: Path) -> None:
    options = ["--out", str(tmp_path), "--no-report", "--openmetrics", str(tmp_path / "up.om"), "--match", "up"]
    printed = CliRunner().invoke(app, ["run", str(scenario), *options]).stdout
    assert f"promtool tsdb create-blocks-from openmetrics --max-block-duration=18h {tmp_path}/up.om blocks" in printed
    assert "--query.lookback-delta=31s" in printed
    assert "UTC and 2026-01-01 00:00:00 to 2026-01-01 00:05:00." in printed


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("promtool"), reason="needs promtool")
def test_promtool_keeps_every_sample(result: Result, tmp_path: Path) -> None:
    export = gxsim.write_openmetrics(result, tmp_path / "all.om")
    odd = text_of(TimeSeries.from_samples(ODD, [1000 * export.start.timestamp()], [math.nan]))
    export.path.write_text(export.path.read_text().removesuffix("# EOF\n") + odd)
    command = ["promtool", "tsdb", "create-blocks-from", "openmetrics", export.path, tmp_path / "blocks"]
    subprocess.run(command, check=True, capture_output=True)
    stats = [json.loads(path.read_text())["stats"] for path in tmp_path.glob("blocks/*/meta.json")]
    assert [(one["numSeries"], one["numSamples"]) for one in stats] == [(export.series + 1, export.samples + 1)]
