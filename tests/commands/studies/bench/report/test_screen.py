"""The report of ``gxsim bench``."""

from pathlib import Path

import pytest

import gxsim
from gxsim.commands.studies.bench.bench_baseline import write_baseline
from tests.support import builders
from tests.support.answers import assert_transcript, screen
from tests.support.cases.diffs import SUITE_API, SUITE_WEB, write_suite


def test_metrics_and_regression(tmp_path, monkeypatch, request):
    monkeypatch.chdir(tmp_path)
    first = gxsim.bench(write_suite(Path("old")), speed=False)
    assert_transcript(request, "bench_metrics", screen(first))
    write_baseline("baseline.json", first.suite, first.measured)
    larger = write_suite(Path("new"), web=SUITE_WEB.replace('cpu: "1"', 'cpu: "2"'))
    assert_transcript(request, "bench_regression", screen(gxsim.bench(larger, baseline="baseline.json", speed=False)))


@pytest.mark.slow
def test_a_broken_expectation_names_its_object(tmp_path):
    service = builders.dump_yaml([builders.service("default/api")])
    suite = write_suite(tmp_path / "suite", api=f"{SUITE_API.replace('replicas: 2', 'replicas: 1')}---\n{service}")
    suite.write_text(suite.read_text().replace("{name: all,", '{name: all, expect: ["unavailable(*) == 0s"],'))
    assert " for default/api" in screen(gxsim.bench(suite, speed=False))


def test_a_case_without_nodes_is_rejected_with_its_line(tmp_path):
    builders.write_yaml(tmp_path / "web.yaml", [builders.workload("Deployment", "shop/web")])
    suite = builders.document("Suite", "placement", cases=[{"name": "production", "files": ["web.yaml"]}])
    with pytest.raises(gxsim.ScenarioError, match=r"suite.yaml:\d+: .*has no node; .*nodeShapes"):
        gxsim.bench(builders.write_yaml(tmp_path / "suite.yaml", [suite]), speed=False)
