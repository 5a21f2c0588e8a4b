"""``gxsim quorum`` and what a run says about its consensus groups: terminal, page and JSON."""

import json
from pathlib import Path

import pytest
from typer.testing import CliRunner

from gxsim.analysis.inputs.case import load
from gxsim.analysis.questions.scenario import quorum_tables
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.cli import app
from gxsim.commands.failures.quorum.quorum import quorum
from gxsim.commands.failures.run.report.details import consensus_grids
from gxsim.errors import ScenarioError
from tests.support.answers import grid_rows
from tests.support.paths import ROOT
from tests.support.small_world import small_world


@pytest.fixture(scope="module")
def torn() -> Result:
    return simulate(ROOT / "scenarios" / "server-cut.yaml")


@pytest.fixture
def few_elections(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gxsim.commands.failures.quorum.quorum.TRIALS", 100)


@pytest.mark.slow
@pytest.mark.usefixtures("few_elections")
def test_members_lists_every_combination_of_failed_members():
    printed = CliRunner().invoke(app, ["quorum", "gx/testnet-devnet", "--members", "-v"], env={"COLUMNS": "160"})
    assert printed.exit_code == 0, printed.output
    assert "FAILED MEMBERS" in printed.stdout.partition("Not checked:")[0]
    assert " 0 of 3 " in printed.stdout, "a quota rejects the PVCs of the orderers of the testnet"


@pytest.mark.slow
@pytest.mark.usefixtures("few_elections")
def test_json_has_every_table_and_the_same_bytes_each_time() -> None:
    command = ["quorum", "gx/node-loss", "-o", "json"]
    one = CliRunner().invoke(app, command).output
    quorum_tables._simulate_failovers.cache_clear()  # the elections are played again
    assert CliRunner().invoke(app, command).output == one
    tables = json.loads(one)["tables"]
    assert set(tables) == {
        "consensus_groups",
        "quorum_subsets",
        "quorum_domains",
        "quorum_worst_moment",
        "round_trips",
        "failover",
        "refused_connections",
        "fixes",
    }
    assert tables["round_trips"]["columns"]["network"][:4] == ["as modelled", "1ms", "5ms", "by links"]


def test_a_model_without_groups_is_refused(tmp_path: Path) -> None:
    small_world(tmp_path)
    with pytest.raises(ScenarioError) as error:
        quorum(load(tmp_path / "scenario.yaml"))
    assert str(error.value).startswith("model.consensusGroups: ")


@pytest.mark.slow
def test_the_tables_of_a_run_show_groups_leaders_and_write_gaps(torn):
    groups, leaders, gaps = map(grid_rows, consensus_grids(torn))
    assert {group["Group"]: group["Up"] for group in groups} == {"orderers": "5 of 5", "etcd": "3 of 3"}
    assert [term["Leader"] for term in leaders if term["Group"] == "etcd"] == ["srv1092158", "srv1089618"]
    assert [gap["Group"] for gap in gaps] == list(torn.tables["write_gaps"].columns["group"])


def test_a_server_that_is_cut_off_leads_on_for_a_while_and_nobody_comes_back_with_a_higher_term(torn: Result) -> None:
    reigns = [one for one in torn.tables["leaders"].rows() if one["group"] == "etcd"]
    assert [one["leader"] for one in reigns] == ["srv1092158", "srv1089618"]
    assert [one["term"] for one in reigns] == [1, 2]
    assert (reigns[1]["rival"], reigns[1]["rival_s"] > 0) == ("srv1092158", True)


def test_gaps_and_elections_can_be_expected(torn: Result) -> None:
    observed = {verdict.expectation.text: verdict.observed for verdict in torn.verdicts}
    gaps = {one["group"]: one["gap_s"] for one in torn.tables["write_gaps"].rows()}
    assert observed["write_gap(etcd) < 40s"] == gaps["etcd"] > 5.0
    assert observed["elections(etcd) <= 2"] == 1.0
