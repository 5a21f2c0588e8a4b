"""``gx/operated``: the bundled cluster as its operator recorded it on 13 December 2025."""

import math
import re
from functools import cache
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, node_stop_fault, simulate_failures
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.scenario.channels import build_channels
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.fabric.capacity_tables import stage_capacities
from gxsim.loader.scenario.kinds import bundled_folder
from gxsim.model.base.notes import NO_EFFECT
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.probe_controller import ProbeController
from gxsim.util.rng import Streams
from tests.support.answers import advises, fix_of, risks
from tests.support.loading import scenario_case, scenario_result, two_scheduling_orders

OPERATED = "gx/operated"
FILES = sorted((bundled_folder() / "gx" / "overlays" / "operated").rglob("*.yaml"))
NODES = ("srv1089618", "srv1089624", "srv1092158", "srv1117946")
PEERS = ("peer0-org1", "peer1-org1", "peer0-org2", "peer1-org2")
SOURCE = re.compile(r"\b[BI] [\w*-]+[/.]|chosen")  # a path in one of the two repositories


@pytest.fixture(scope="module")
def objects() -> list[dict]:
    return [document.value for document in scenario_case(OPERATED).objects]


@pytest.fixture(scope="module")
def node_of() -> dict[str, str]:
    return {row["pod"]: row["node"] for row in gxsim.place(scenario_case(OPERATED)).tables["placement"].rows()}


@pytest.mark.slow
def test_on_a_day_without_faults_every_pod_runs_and_every_service_answers() -> None:
    assert [verdict.holds for verdict in scenario_result(OPERATED).verdicts] == [True] * 3


@pytest.mark.slow
def test_nothing_that_is_written_is_without_effect() -> None:
    assert [note.subject for note in scenario_result(OPERATED).notes if note.category == NO_EFFECT] == []


@cache
@two_scheduling_orders()
def lose_for_an_hour(node: str):
    return gxsim.lose(scenario_case(OPERATED), node, duration_s="1h", advise=False)


def lose_the_worker(cluster: str, duration: str) -> tuple[int, str]:
    """The exit code and the first line."""
    ended = CliRunner().invoke(app, ["lose", "srv1117946", "--for", duration, "-f", cluster, "-q", "--no-advise"])
    return ended.exit_code, ended.stdout.splitlines()[0]


@pytest.mark.slow
def test_the_documented_cluster_survives_the_loss_of_its_worker() -> None:
    assert lose_the_worker("gx", "4h")[0] == 0


@pytest.mark.slow
@two_scheduling_orders()
def test_without_its_worker_the_operated_cluster_answers_no_request() -> None:
    code, line = lose_the_worker(OPERATED, "10m")
    assert code == 1
    assert line.startswith("OUTAGE")
    failing = lose_for_an_hour("srv1117946").tables["failing"]
    down = {row["object"] for row in failing.rows() if row["kind"] == "Path" and row["failing_s"] >= 3600}
    assert down == {path.name for path in scenario_case(OPERATED).model.paths}


@pytest.mark.slow
@pytest.mark.parametrize("node", NODES)
def test_the_loss_of_any_node_stops_all_commits_for_its_whole_hour(node: str) -> None:
    failing = lose_for_an_hour(node).tables["failing"]
    [channel] = [row for row in failing.rows() if row["kind"] == "Channel"]
    assert channel["failing_s"] >= 3600


@pytest.mark.slow
def test_nodes_use_the_recorded_memory_and_disk() -> None:
    """gx-infra-arch: audit-outputs, 13 Dec 2025."""
    tables = scenario_result(OPERATED).tables
    memory = {row["node"]: row["usage_memory_bytes"] / 2**30 for row in tables["nodes"].rows()}
    disk = {row["node"]: row["used_start_bytes"] / 2**30 for row in tables["disks"].rows()}
    assert [memory[node] for node in NODES] == pytest.approx([21, 7.0, 6.7, 5.2], rel=0.02)
    assert [disk[node] for node in NODES] == pytest.approx([312, 234, 205, 75], rel=0.02)


@pytest.mark.slow
def test_a_lost_disk_loses_all_rows_of_the_database() -> None:
    volumes = {row["claim"]: row for row in scenario_result(OPERATED).tables["volumes"].rows()}
    assert volumes["backend-mainnet/postgres-data-postgres-0"]["disk_loss_s"] == math.inf


@pytest.mark.slow
def test_one_submitter_that_waits_for_each_commit_limits_the_channel() -> None:
    result = scenario_result(OPERATED)
    health = Health(result.timeline, result.case.model)
    (channel,) = build_channels(result.case, health, result.histories, Streams(result.seed))
    slowest = min(stage_capacities(channel).rows(), key=lambda row: row["per_s"])
    assert slowest["limit"] == "submitter"
    assert slowest["per_s"] < 1  # a block of one transaction is cut after a second


@pytest.mark.slow
def test_the_worker_runs_two_of_three_databases_and_all_of_testnet(node_of: dict[str, str]) -> None:
    there = {pod for pod, node in node_of.items() if node == "srv1117946"}
    assert {pod.split("/")[1] for pod in there if "mainnet" in pod} == {
        "postgres-0",
        "postgres-1",
        "redis-0",
        "redis-1",
    }
    assert (
        len({pod for pod in there if "-testnet/" in pod}) == len([pod for pod in node_of if "-testnet/" in pod]) == 13
    )


def test_api_pods_run_where_the_audits_of_the_nodes_list_them(node_of: dict[str, str]) -> None:
    """gx-infra-arch: audit-outputs, 13 Dec 2025."""
    api = [(node, pod.split("-")[2]) for pod, node in node_of.items() if pod.startswith("backend-mainnet/svc-")]
    on = {node: sorted(service for there, service in api if there == node) for node in NODES}
    assert on["srv1089618"] == ["admin", "identity"]
    assert on["srv1092158"] == sorted(
        ["admin", "identity", "tax", "tokenomics", *2 * ["governance", "loanpool", "organization"]]
    )
    assert (len(on["srv1089624"]), on["srv1117946"]) == (9, [])


def test_prometheus_runs_on_the_worker(node_of: dict[str, str]) -> None:
    assert node_of["monitoring/prometheus-0"] == "srv1117946"


def test_no_couchdb_runs_beside_its_peer(node_of: dict[str, str]) -> None:
    assert [peer for peer in PEERS if node_of[f"fabric/{peer}-0"] == node_of[f"fabric/couchdb-{peer}-0"]] == []


def test_five_of_seven_services_send_to_a_port_that_their_pods_do_not_declare(objects: list[dict]) -> None:
    api = [obj for obj in objects if obj["metadata"]["name"].startswith("svc-")]
    specs = {
        (obj["kind"], obj["metadata"]["name"]): obj["spec"] for obj in api if "mainnet" in obj["metadata"]["namespace"]
    }
    declared = {
        name: spec["template"]["spec"]["containers"][0]["ports"][0]
        for (kind, name), spec in specs.items()
        if kind == "Deployment"
    }
    right = {
        name for name, port in declared.items() if specs["Service", name]["ports"][0]["targetPort"] in port.values()
    }
    assert (len(declared), right) == (7, {"svc-identity", "svc-tax"})


def test_only_fabric_has_budgets_and_no_pod_of_the_operator_a_priority(objects: list[dict]) -> None:
    budgets = [obj["metadata"] for obj in objects if obj["kind"] == "PodDisruptionBudget"]
    assert {(budget["namespace"], budget["name"]) for budget in budgets} == {("fabric", "orderer"), ("fabric", "peer")}
    assert not [obj for obj in objects if obj["kind"] == "PriorityClass"]


@pytest.mark.parametrize("file", FILES, ids=lambda file: f"{file.parent.name}/{file.name}")
def test_every_document_has_a_source_or_is_marked_as_chosen(file: Path) -> None:
    """In its own comments, or in those at the top of its file."""
    head, *documents = file.read_text(encoding="utf-8").split("\n---\n")
    assert [text for text in documents or [head] if not SOURCE.search(head + text)] == []


def test_every_source_in_the_model_is_a_dated_record_or_a_choice() -> None:
    model = next(file for file in FILES if file.name == "model.yaml").read_text(encoding="utf-8")
    sources = re.findall(r'source: (?:&\w+ )?"([^"]+)"', model)
    assert sources
    dated = re.compile(r"\b[BI] \S+.*\d+ (Nov|Dec)|chosen")
    assert [source for source in sources if not dated.search(source)] == []


@pytest.fixture(scope="module")
def worker_drained():
    return gxsim.drain(OPERATED, "srv1117946")


@pytest.mark.slow
def test_a_drain_names_the_database_as_the_cause_of_failed_requests(worker_drained) -> None:
    database = render(worker_drained).risks[0]
    assert database.name == "backend-mainnet/postgres"
    assert database.breaks.startswith("All requests")


@pytest.mark.slow
def test_a_quorum_on_one_node_is_told_to_move_its_members(worker_drained) -> None:
    (risk,) = (risk for risk in render(worker_drained).risks if risk.name == "testnet-orderers")
    assert advises(risk, Remedy.SPREAD_MEMBERS)


@pytest.mark.slow
def test_advice_begins_with_the_database_whose_other_pods_lack_its_data(worker_drained) -> None:
    first = next(row for row in worker_drained.tables["advice"].rows() if row["is_tried"])
    assert first["object"] == "backend-mainnet/postgres-primary"
    assert any("postgres" in risk.name and "failover" in fix_of(risk) for risk in render(worker_drained).risks)


@pytest.mark.slow
def test_nothing_is_tried_for_pods_whose_probes_ask_the_database(worker_drained) -> None:
    advice = {row["object"]: row for row in worker_drained.tables["advice"].rows()}
    for name in ("backend-mainnet/outbox-submitter-metrics", "backend-mainnet/svc-identity"):
        assert not advice[name]["is_tried"]
        assert "backend-mainnet/postgres-primary" in advice[name]["caveat"]


@pytest.mark.slow
def test_a_drain_asks_for_no_capacity_where_a_node_selector_holds_the_pods(worker_drained) -> None:
    (why,) = {row["why"] for row in worker_drained.obstacles.rows() if row["cause"] == "nothing fits"}
    assert "node selector" in why


@pytest.mark.slow
@two_scheduling_orders()
def test_a_long_list_of_outages_names_the_root_cause_before_its_dependants() -> None:
    result = gxsim.lose(scenario_case(OPERATED), "srv1117946", duration_s="10m", advise=False)
    cause = next(risk for risk in risks(result) if "backend-mainnet" in risk.name)
    assert "postgres" in cause.name


@pytest.mark.slow
def test_survive_finds_that_the_failure_of_any_node_stops_the_channel() -> None:
    damages = gxsim.survive(scenario_case(OPERATED), sizes=1, score=False).damages
    causes = [(damage.label, row) for damage in damages if damage.label in NODES for row in damage.causes]
    permanent = [(node, str(row.object)) for node, row in causes if row.state == "fails" and row.to_s is None]
    assert {node for node, name in permanent if name == "mainnet"} == set(NODES)
    assert {node for node, name in permanent if name == "admin"} == {"srv1089618", "srv1117946"}


@pytest.mark.slow
@pytest.mark.parametrize("node", ["srv1089624", "srv1117946"])
def test_telling_only_changed_pods_what_they_lack_equals_telling_all(
    node: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    start, loss = (
        SimulationStart(scenario_case(OPERATED)),
        RunSpec(faults=(node_stop_fault([node], 1.0, 600.0),), horizon_s=1500.0),
    )
    events = list(next(simulate_failures(start, (), [loss])).timeline.events)
    monkeypatch.setattr(ProbeController, "_pods_to_recheck", lambda self, state, now, has_cut: state.pod_exists.copy())
    assert list(next(simulate_failures(start, (), [loss])).timeline.events) == events
