"""Every command that answers is a public function, and ``-o json`` prints the tables of its answer."""

import inspect
import json
from pathlib import Path
from typing import Any

import pytest
import typer
from typer.testing import CliRunner

import gxsim
from gxsim.cli import app, load_command
from gxsim.commands.changes.review.suite.calibration import RelativeDuration
from gxsim.report.common.document import to_json_types
from tests.support.paths import TESTS
from tests.support.small_world import network, small_world
from tests.support.studies import run_here

COMMANDS = typer.main.get_command(app).commands
ANSWERING = sorted(COMMANDS.keys() - {"snapshot", "init", "alerts"})  # two write files; see test_alerts.py
SUITE = "{apiVersion: gxsim/v1alpha1, kind: BenchSuite, spec: {cases: [{name: small, files: [scenario.yaml]}]}}"
RECORDING = TESTS / "truth" / "components" / "postgres" / "dump_restore.json.gz"


def write_inputs(folder: Path) -> None:
    """Write files that every command has something to say about."""
    group = {"name": "orderers", "protocol": "fabric", "namespace": "default", "podSelector": {"app": "front"}}
    channel = {"name": "main", "rate": 1, "orderers": "orderers", "eventPeer": "default/back", "source": "chosen"}
    small_world(
        folder,
        loss=("two", "60s", "120s"),
        disk="1Gi",
        network=network(),
        consensusGroups=[{**group, "source": "chosen"}],
        ledgers=[{**channel, "endorsers": {"org": ["default/back"]}}],
        hostGrowth=[{"name": "logs", "each": "node", "perDay": ["1M", "2M"], "source": "chosen"}],
    )
    (folder / "suite.yaml").write_text(SUITE)


@pytest.fixture(scope="module")
def folder(tmp_path_factory: pytest.TempPathFactory) -> Path:
    path = tmp_path_factory.mktemp("world")
    write_inputs(path)
    spec = {"input": "cluster.yaml", "claims": [{"id": "nodes", "value": 1, "measure": "nodes"}]}
    (path / "claims.yaml").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Claims", "spec": spec}))
    study = {"input": "scenario.yaml", "runs": 1, "axes": [{"field": "model:kubelet.start", "values": ["1s", "9s"]}]}
    (path / "study.yaml").write_text(json.dumps({"apiVersion": "gxsim/v1alpha1", "kind": "Study", "spec": study}))
    return path


@pytest.fixture(autouse=True)
def same_speed(monkeypatch: pytest.MonkeyPatch) -> None:
    """What ``bench`` measures differs from run to run."""
    monkeypatch.setattr(
        "gxsim.commands.studies.bench.bench_measurement.relative_duration", lambda *_: RelativeDuration(1.0, 0.005)
    )


@pytest.fixture(autouse=True)
def serial_sweep(monkeypatch: pytest.MonkeyPatch) -> None:
    """Run a study in this process. test_sweep_engines.py covers the workers."""
    run_here(monkeypatch)


def arguments(name: str, folder: Path) -> dict[str, str]:
    """An example for each argument that the command *name* needs; a new argument needs one here."""
    scenario = str(folder / "scenario.yaml")
    examples = {"scenario": scenario, "old": scenario, "new": str(folder / "cluster.yaml"), "paths": str(RECORDING)}
    examples |= {"filename": scenario, "clusters": scenario, "suite": str(folder / "suite.yaml")}
    examples |= {"nodes": "two", "targets": "two", "pod": "front", "verb": "get", "resource": "secrets"}
    examples |= {"path": str(folder / "claims.yaml"), "study": str(folder / "study.yaml")}
    main = ("scenario", "nodes", "clusters", "old", "new", "verb", "resource", "path", "study", "targets")
    needed = [parameter.name for parameter in COMMANDS[name].params if parameter.required or parameter.name in main]
    files = inspect.signature(load_command(name)).parameters.get("filename")
    if files is not None and files.default is files.empty:
        needed.insert(0, "filename")
    return {argument: examples[argument] for argument in needed}


@pytest.mark.slow
@pytest.mark.parametrize("name", ANSWERING)
def test_a_command_prints_the_tables_that_its_function_returns(name: str, folder: Path, monkeypatch) -> None:
    monkeypatch.chdir(folder)  # some write to out/
    given: dict[str, Any] = arguments(name, folder)
    answer = getattr(gxsim, name.replace("-", "_"))(*given.values())
    file = ["-f", given.pop("filename")] if "filename" in given else []
    printed = CliRunner().invoke(app, [name, *given.values(), *file, "-o", "json"])
    assert printed.exit_code in (0, 1), printed.output
    document = json.loads(printed.stdout)
    columns = {table: printed["columns"] for table, printed in document["tables"].items()}
    assert columns == {table: to_json_types(dict(returned.columns)) for table, returned in answer.tables.items()}
    for table, printed in columns.items():
        assert list(answer.table(table).columns) == list(printed)
    notes = [note for part in (document, *document.get("cases", {}).values()) for note in part.get("notes", ())]
    keys = ("category", "subject", "reason", "value", "source", "about", "missing")
    assert notes == to_json_types([{key: getattr(note, key) for key in keys} for note in answer.notes])
