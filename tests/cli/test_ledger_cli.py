"""``gxsim ledger``: what it prints of a channel, the rates it tries, and what it says where there is none."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.cli import app
from gxsim.errors import ScenarioError
from gxsim.report.sections.channel_grids import LATENCY_CAVEAT
from tests.support.paths import ROOT

QUIET = """\
apiVersion: gxsim/v1alpha1
kind: Scenario
metadata: {name: quiet}
spec:
  manifests: [FOLDER/gx/cluster, FOLDER/gx/fabric, FOLDER/gx/backend, FOLDER/gx/monitoring]
  model: FOLDER/gx/model.yaml
  placement: FOLDER/gx/placement/documented.yaml
  horizon: 10m
"""


@pytest.fixture
def quiet(tmp_path: Path) -> Path:
    path = tmp_path / "quiet.yaml"
    path.write_text(QUIET.replace("FOLDER", str(ROOT / "scenarios")))
    return path


@pytest.mark.slow
def test_it_tells_of_a_channel_although_the_scenario_does_not_ask(quiet: Path) -> None:
    told = CliRunner().invoke(app, ["ledger", str(quiet), "-v"], env={"COLUMNS": "120"})
    assert told.exit_code == 0
    for words in ("mainnet", "fabric/peer0-org1", "CouchDB on Fabric 2.5", LATENCY_CAVEAT):
        assert words in told.stdout
    assert "Lost and repeated commands" not in told.stdout, "nothing was lost"


@pytest.mark.slow
def test_every_format_with_latencies_has_the_caveat_on_them(quiet):
    document = json.loads(CliRunner().invoke(app, ["ledger", str(quiet), "-o", "json"]).stdout)
    assert LATENCY_CAVEAT in document["caveats"]
    assert LATENCY_CAVEAT in CliRunner().invoke(app, ["ledger", str(quiet), "-o", "csv"]).stderr


@pytest.mark.slow
def test_rates_of_ones_own_are_tried_instead_of_those_around_the_capacity(quiet: Path) -> None:
    arguments = ["ledger", str(quiet), "--rate", "50", "--rate", "400", "-o", "json"]
    tables = json.loads(CliRunner().invoke(app, arguments).stdout)["tables"]
    sweep = tables["ledger_saturation"]["columns"]
    assert sweep["offered_per_s"] == [50.0, 400.0]
    assert sweep["stage"] == ["", tables["ledger_capacity"]["columns"]["stage"][0]]
    assert {"ledger", "ledger_latency", "ledger_peers", "ledger_clients"} <= set(tables)


@pytest.mark.slow
def test_a_model_without_a_ledger_is_refused(tmp_path: Path) -> None:
    path = tmp_path / "bare.yaml"
    path.write_text(QUIET.replace("FOLDER", str(ROOT / "scenarios")).replace("  model: ", "  # model: "))
    told = CliRunner().invoke(app, ["ledger", str(path)])
    assert isinstance(told.exception, ScenarioError)
    assert str(told.exception).startswith(f"{path}: ")
    assert "spec.ledgers" in str(told.exception)


@pytest.mark.slow
def test_clients_may_be_taken_to_behave_otherwise(quiet: Path) -> None:
    asked = ["--resubmission", "anew", "--broadcast", "persistent", "--rate", "40", "-o", "json"]
    clients = json.loads(CliRunner().invoke(app, ["ledger", str(quiet), *asked]).stdout)["tables"]["ledger_clients"][
        "columns"
    ]
    assert (clients["resubmission"], clients["broadcast"]) == (["anew"], ["persistent"])
    told = CliRunner().invoke(app, ["ledger", str(quiet), "--resubmission", "never"], env={"COLUMNS": "120"})
    assert str(told.exception) == "--resubmission: expected lost, envelope or anew, got 'never'"


@pytest.mark.slow
def test_several_runs_give_ranges_of_a_channel(quiet: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("joblib.cpu_count", lambda: 1)
    result = CliRunner().invoke(app, ["ledger", str(quiet), "--runs", "2", "-o", "json"])
    ranges = json.loads(result.stdout)["tables"]["ranges"]["columns"]
    assert {"outbox", "projector_lag", "commit_p99"} <= set(ranges["measure"])
    assert set(ranges["runs"]) == {2}


@pytest.mark.slow
def test_a_change_that_stops_the_channel_is_named_as_the_cause(quiet):
    result = CliRunner().invoke(app, ["ledger", str(quiet), "--scale", "fabric/chaincode=0"])
    assert result.stdout.startswith("OUTAGE")
    assert "To do:  Restore fabric/chaincode" in result.stdout
