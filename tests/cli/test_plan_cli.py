"""The capacity planning commands: table width, JSON output and exit codes."""

import json
from contextlib import redirect_stdout
from dataclasses import dataclass
from functools import cache
from io import StringIO
from pathlib import Path
from typing import Any

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.cli.common.answers import show_answer
from gxsim.cli.common.view import Format, View
from gxsim.report.common.answer import Answer
from tests.support.loading import two_scheduling_orders
from tests.support.paths import ROOT

GX = "gx/node-loss"
SHOP = str(ROOT / "docs/example/shop.yaml")
DEVNET = str(ROOT / "scenarios/gx/overlays/devnet")
COMMANDS = {  # tests/commands checks the width of the other answers about GX
    "headroom": (["headroom", "-f", SHOP], 0, ["headroom", "nodes", "domains", "shapes"]),
    "headroom-workload": (["headroom", "-f", GX, "--workload", "api-gateway"], 0, ["headroom"]),
    "headroom-mix": (["headroom", "-f", SHOP, "--mix", DEVNET, "--ignore-quota", "--max-limit", "9"], 0, ["headroom"]),
    "whatif": (["whatif", "-f", GX, "--remove-node", "srv1117946"], 0, ["figures", "steps", "moves", "emptying"]),
    "whatif-worse": (["whatif", "-f", SHOP, "--remove-node", "worker-2"], 1, ["figures", "steps"]),
    "survive": (["survive", "--no-score", "-f", SHOP], 1, ["survival"]),
    "drain": (["drain", "srv1117946", "srv1089618", "-f", GX], 1, ["drains", "obstacles", "evictions", "interrupted"]),
    "drain-easy": (["drain", "srv1117946", "-f", GX], 0, ["drains"]),
    "bench": (["bench", str(ROOT / "benchmarks/suite.yaml"), "--only", "documented", "--no-speed"], 0, ["figures"]),
}


@dataclass(frozen=True)
class Outcome:
    """What a command gave to ``show_answer``, to be printed in any format, and its exit code."""

    exit_code: int
    answer: Answer

    @property
    def document(self) -> dict[str, Any]:
        return self.answer.document()

    def printed(self, output: Format) -> str:
        with pytest.MonkeyPatch.context() as patch, redirect_stdout(StringIO()) as text:
            patch.setenv("COLUMNS", "100")
            show_answer(self.answer, View(output))
        return text.getvalue()


@cache
@two_scheduling_orders()
def answer(command: str) -> Outcome:
    """The answer of one of COMMANDS, computed once."""
    answers: list[Answer] = []
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("gxsim.cli.common.answers._show_data", lambda shown, *_: answers.append(shown))
        result = CliRunner().invoke(app, [*COMMANDS[command][0], "-o", "json"])
    assert answers, result.exception
    return Outcome(result.exit_code, answers[0])


@pytest.fixture
def run(monkeypatch: pytest.MonkeyPatch) -> CliRunner:
    monkeypatch.setenv("COLUMNS", "100")
    return CliRunner()


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_each_answer_fits_a_hundred_columns_and_has_every_table_as_json(command: str) -> None:
    _, code, tables = COMMANDS[command]
    assert answer(command).exit_code == code
    assert max(len(line) for line in answer(command).printed(Format.table).splitlines()) <= 100
    document = json.loads(answer(command).printed(Format.json))
    assert document["apiVersion"] == "gxsim/v1alpha1"
    for name in tables:
        columns = document["tables"][name]["columns"]
        assert len({len(values) for values in columns.values()}) == 1


@pytest.mark.slow
def test_a_quota_is_told_by_its_name_and_what_it_lacks() -> None:
    printed = answer("headroom-workload").printed(Format.table)
    assert "quota backend-mainnet" in " ".join(printed.split())
    columns = answer("headroom-workload").document["tables"]["headroom"]["columns"]
    assert "any" in columns["worst_loss"]  # the quota binds, whichever node fails


@pytest.mark.slow
def test_one_thing_at_a_time_is_asked_for(run: CliRunner) -> None:
    told = run.invoke(app, ["headroom", "-f", GX, "--mix", DEVNET, "--workload", "api-gateway"])
    assert str(told.exception) == "headroom: give one of --podspec, --workload and --mix"


@pytest.mark.slow
@pytest.mark.parametrize("command", [["survive", "--no-score", "--max-losses", "1"], ["drain", "worker-1"]])
def test_json_may_be_asked_for_as_of_run(run: CliRunner, command: list[str]) -> None:
    assert json.loads(run.invoke(app, [*command, "-f", SHOP, "-o", "json"]).stdout)["apiVersion"] == "gxsim/v1alpha1"


@pytest.mark.slow
@two_scheduling_orders()
def test_a_scheduler_configuration_decides_where_a_drained_pod_goes(run: CliRunner, tmp_path: Path) -> None:
    """Packing, the fullest of the nodes that are left takes them; by default the emptiest does."""
    strategy = {"type": "MostAllocated", "resources": [{"name": "cpu", "weight": 1}, {"name": "memory", "weight": 1}]}
    fit = {"name": "NodeResourcesFit", "args": {"scoringStrategy": strategy}}
    weights = {"disabled": [{"name": "*"}], "enabled": [{"name": "NodeResourcesFit", "weight": 1}]}
    profile = {"schedulerName": "default-scheduler", "plugins": {"score": weights}, "pluginConfig": [fit]}
    packing = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    (tmp_path / "packing.yaml").write_text(json.dumps({**packing, "profiles": [profile]}))
    went = []
    for more in ([], ["--scheduler-config", str(tmp_path / "packing.yaml")]):
        told = run.invoke(app, ["drain", "srv1089618", "-f", GX, "-o", "json", "--no-advise", *more])
        columns = json.loads(told.stdout)["tables"]["evictions"]["columns"]
        went.append(set(columns["successor_node"]) - {"", "srv1089618"})
    assert "srv1117946" in went[0]
    assert "srv1117946" not in went[1]
    told = run.invoke(app, ["survive", "-f", GX, "--max-losses", "1", "--scheduler-config", str(tmp_path / "no.yaml")])
    assert "no.yaml" in str(told.exception)
