"""No command overwrites its input, or a file of another type than the one it writes."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.commands.studies.bench.bench_baseline import read_baseline
from gxsim.errors import ScenarioError
from gxsim.util.output_folder import OutputFolder
from tests.support.cases.diffs import DEPLOYMENT, NODE

CLUSTER = NODE + DEPLOYMENT.replace("2147483647", "1")
SUITE = "apiVersion: gxsim/v1alpha1\nkind: BenchSuite\nspec:\n  cases:\n  - name: a\n    files: [cluster.yaml]\n"


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("cluster.yaml").write_text(CLUSTER)
    Path("suite.yaml").write_text(SUITE)


def scenario(**fault: object) -> str:
    faults = [{"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["n1"]}, **fault}]
    spec = {"manifests": ["cluster.yaml"], "horizon": "1m", "faults": faults}
    return json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Scenario", "spec": spec})


def protected_file(command: str) -> str:
    """Run *command*, and return the file that it refuses to overwrite, or an empty string if it succeeds."""
    error = CliRunner().invoke(app, command.split()).exception
    if error is None:
        return ""
    assert isinstance(error, ScenarioError)
    assert "overwrit" in error.problem
    return error.path


def test_a_run_does_not_write_over_its_scenario() -> None:
    Path("result.json").write_text(scenario())
    assert protected_file("run result.json --out .") == "result.json"
    assert Path("result.json").read_text() == scenario()


@pytest.mark.slow
def test_a_run_does_not_write_over_its_trace() -> None:
    Path("tables").mkdir()
    Path("tables/pods.csv").write_text("begin_s,duration_s\n1,2\n")
    Path("s.json").write_text(scenario(traceFile="tables/pods.csv"))
    assert protected_file("run s.json --no-report --out .") == "tables/pods.csv"
    assert Path("tables/pods.csv").read_text() == "begin_s,duration_s\n1,2\n"


@pytest.mark.slow
def test_a_run_replaces_the_earlier_result_in_the_folder_that_it_reads() -> None:
    Path("s.json").write_text(scenario())
    assert [protected_file("run -f . --no-report --out out") for _ in range(2)] == ["", ""]


@pytest.mark.parametrize("file", ["suite.yaml", "cluster.yaml"])
def test_bench_updates_nothing_but_a_baseline(file: str) -> None:
    before = Path(file).read_text()
    assert protected_file(f"bench suite.yaml --baseline {file} --update") == file
    assert Path(file).read_text() == before


@pytest.mark.parametrize("content", ["", '{"kind": "BenchBaseline",\n<<<<<<< HEAD\n'])
def test_bench_updates_an_empty_or_damaged_baseline(content: str) -> None:
    Path("b.json").write_text(content)
    assert protected_file("bench suite.yaml --baseline b.json --update --no-speed") == ""
    assert list(read_baseline("b.json")) == ["a"]


def test_bench_writes_no_report_over_its_suite() -> None:
    assert protected_file("bench suite.yaml --junit suite.yaml") == "suite.yaml"


@pytest.mark.parametrize(
    ("command", "name"),
    [
        ("advise -f missing", "pull-request.md"),
        ("audit missing", "report.html"),
        ("availability -f missing", "result.json"),
        ("check -f missing", "exceptions.yaml.proposed"),
        ("diff missing missing", "after.json"),
        ("drain n1 -f missing", "source.diff"),
        ("forecast -f missing", "plan.yaml"),
        ("headroom -f missing", "plan.yaml"),
        ("lose n1 -f missing", "after.json"),
        ("run missing", "result.json"),
        ("size -f missing", "after.json"),
        ("survive -f missing", "exceptions.yaml.proposed"),
        ("sweep missing", "report.html"),
        ("whatif -f missing", "plan.yaml"),
    ],
)
def test_a_file_of_the_user_is_refused_before_the_input_is_read(command: str, name: str) -> None:
    Path(name).write_text("mine")
    assert protected_file(f"{command} --out .") == name


def test_a_run_minds_only_the_files_that_it_writes() -> None:
    Path("s.json").write_text(scenario())
    Path("report.html").write_text("mine")
    assert protected_file("run s.json --out .") == "report.html"
    assert protected_file("run s.json --no-report --no-advise --out .") == ""


@pytest.mark.parametrize(
    ("options", "name"),
    [
        ("-f out/after.json", "after.json"),
        ("--apply out", "patches/web.yaml"),
        ("--apply out/patches", "patches/web.yaml"),
        ("--values out/values/web.yaml", "values/web.yaml"),
    ],
)
def test_earlier_output_that_is_named_as_input_is_not_replaced(options: str, name: str) -> None:
    OutputFolder(Path("out")).write(dict.fromkeys(("after.json", "patches/web.yaml", "values/web.yaml"), ""))
    assert protected_file(f"lose n1 -f missing {options} --out out") == f"out/{name}"


@pytest.mark.parametrize(
    "command",
    [
        "check -f . --sarif cluster.yaml",
        "optimise -f . --patches cluster.yaml",
        "check -f missing --apply cluster.yaml --junit cluster.yaml",
        "alerts cluster.yaml --junit cluster.yaml",
    ],
)
def test_no_output_file_replaces_a_manifest_of_the_input(command: str) -> None:
    assert protected_file(command) == "cluster.yaml"


@pytest.mark.slow
def test_a_report_in_an_input_folder_is_written_again() -> None:
    assert [protected_file("check -f . --fail-on never --code-quality report.json") for _ in range(2)] == ["", ""]


def test_a_snapshot_does_not_replace_its_source() -> None:
    Path("cluster.json").write_text("{}")
    assert protected_file("snapshot cluster.json -f cluster.json --anonymise") == "cluster.json"
