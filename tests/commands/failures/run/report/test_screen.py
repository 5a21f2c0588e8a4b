"""The terminal output of ``gxsim run`` and ``gxsim scenarios``."""

import json
from dataclasses import replace

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.questions.scenario.expectations import evaluate_expectations
from gxsim.cli import app
from gxsim.commands.failures.run.run import with_run_fixes
from gxsim.commands.report.render import render
from gxsim.loader.scenario.kinds import scenario_names
from gxsim.model.spec.expectation import Expectation
from tests.support import builders
from tests.support.answers import assert_fits_screen, assert_transcript, fix_of, grid_rows, options_of, risks, screen
from tests.support.cases.dependencies import need, scenario, shop, stop
from tests.support.cases.remediation import store
from tests.support.cases.runs import run_of, served
from tests.support.cases.shop import NODES, node


def with_expectations(result, *texts):
    return replace(result, verdicts=evaluate_expectations(tuple(map(Expectation.parse, texts)), result.tables))


def gxsim_run(folder, *options):
    command = ["run", str(folder / "scenario.json"), "--out", str(folder / "out"), "--no-advise", *options]
    return CliRunner().invoke(app, command, env={"COLUMNS": "100"})


def test_transcript_of_an_outage(tmp_path, request):
    expect = ["unavailable(shop/web) < 1m", "pending == 0"]
    result = gxsim.run(scenario(shop(tmp_path, need("web", "db")), stop("b"), expect=expect), advise=False)
    assert_transcript(request, "run_outage", screen(result))


def test_transcript_of_a_pod_that_never_starts(tmp_path, request):
    result = with_run_fixes(run_of(tmp_path, *served("cart", "nowhere"), faults=()), advise=False)
    assert_transcript(request, "run_pending", screen(result))


def test_transcript_of_a_harmless_failure(tmp_path, request):
    result = with_expectations(run_of(tmp_path, *served("web", "c")), "pending == 0")
    assert_transcript(request, "run_ok", screen(result))


@pytest.mark.parametrize(
    ("node", "expectation", "verdict", "passed"),
    [("b", "unavailable(default/cart) > 1m", Verdict.OUTAGE, True), ("c", "moved == 5", Verdict.OK, False)],
)
def test_the_verdict_rates_the_impact_and_not_the_expectations(tmp_path, node, expectation, verdict, passed):
    answer = render(with_expectations(run_of(tmp_path, *served("cart", node)), expectation))
    assert (answer.verdict, answer.document()["passed"]) == (verdict, passed)
    assert (expectation in " ".join(answer.foot.findings)) != passed


@pytest.mark.parametrize(("node", "is_damaged"), [("b", True), ("c", False)])
def test_expectations_that_hold_during_an_outage_say_that_the_run_passes(tmp_path, node, is_damaged):
    answer = render(with_expectations(run_of(tmp_path, *served("cart", node)), "unavailable(default/cart) < 1d"))
    assert ("passes despite the damage" in answer.foot.checked[0]) == is_damaged


def test_the_question_does_not_change_the_answer(tmp_path):
    result = run_of(tmp_path, *served("cart", "b"), *served("web", "c"))
    asked = replace(result.case, scenario=replace(result.case.scenario, question="Does web stay up?"))
    assert screen(replace(result, case=asked)) == screen(result)


def test_expectations_name_the_services_that_they_cannot_measure(tmp_path):
    result = run_of(tmp_path, *served("web", "c"), served("ghost", "c")[1])
    assert "default/ghost" in render(with_expectations(result, "unavailable(default/*) < 1h")).foot.not_checked[0]


@pytest.mark.slow
def test_many_services_with_long_names_share_a_block_and_are_all_in_the_details(tmp_path):
    names = [f"settlement-reconciliation-worker-{number}" for number in range(9)]
    answer = render(run_of(tmp_path, *(item for name in names for item in served(name, "b", "payments-production"))))
    assert len(answer.risks) == 1
    assert_fits_screen(screen(answer))
    (row,) = grid_rows(answer.details()[0])
    assert row["Affected"].split(", ") == [f"payments-production/{name}" for name in names]


def test_a_name_keeps_its_namespace_if_another_namespace_has_it_too(tmp_path):
    answer = render(run_of(tmp_path, *served("web", "b", "shop"), *served("web", "b"), *served("cart", "b")))
    assert sorted(risk.name for risk in risks(answer)) == ["default/cart", "default/web", "shop/web"]


@pytest.mark.slow
def test_n_narrows_the_verdict_and_the_details(tmp_path):
    run_of(tmp_path, *served("cart", "b"), *served("web", "c", "shop"))
    everything, only_shop = (gxsim_run(tmp_path, "--no-report", *options).stdout for options in ([], ["-n", "shop"]))
    assert (everything.split()[0], only_shop.split()[0]) == ("OUTAGE", "OK")
    assert_fits_screen(everything.replace(str(tmp_path), ""))


@pytest.mark.slow
def test_the_document_on_standard_output_is_the_one_in_the_folder(tmp_path):
    run_of(tmp_path, *served("cart", "b"))
    printed = json.loads(gxsim_run(tmp_path, "--no-report", "-o", "json").stdout)
    assert printed == json.loads((tmp_path / "out" / "result.json").read_text())


@pytest.mark.slow
def test_scenarios_lists_every_name_on_one_screen():
    text = CliRunner().invoke(app, ["scenarios"], env={"COLUMNS": "80"}).stdout
    assert set(scenario_names()) <= set(text.replace(",", " ").split())
    assert len(text.splitlines()) <= 60


@pytest.mark.slow_variations
def test_scenarios_gives_each_question_with_verbose():
    lines = CliRunner().invoke(app, ["scenarios", "-v"], env={"COLUMNS": "100"}).stdout.splitlines()
    assert {line.split()[0] for line in lines if line.startswith("gx/")} == set(scenario_names())


@pytest.mark.slow
@pytest.mark.parametrize(("name", "words"), [("stuck-rollouts", "is stuck"), ("prometheus-claim", "prometheus is")])
def test_the_headline_of_an_incident_says_what_went_wrong(name, words):
    assert words in render(gxsim.run(f"gx/2025-12-14-{name}", advise=False)).headline


def run_on(tmp_path, cluster, stopped):
    (tmp_path / "cluster.yaml").write_text(cluster)
    return gxsim.run(scenario([tmp_path / "cluster.yaml"], stop(stopped)), advise=False)


def test_an_outage_in_the_snapshot_is_not_ok(tmp_path):
    pod = store([1]).replace('type: Ready, status: "True"', 'type: Ready, status: "False"')
    cluster = node(0, "a") + node(1, "a", ready="Unknown") + node(2, "a") + pod
    answer = render(run_on(tmp_path, cluster, "node-2"))
    assert (answer.status_word, answer.headline) == (
        "OUTAGE",
        "db is already down; nothing else goes down. Fault: node-stop node-2 at 00:10:00 for 10m.",
    )


def test_a_local_volume_is_named_as_the_cause(tmp_path):
    answer = render(run_on(tmp_path, NODES + store([1], volumes="local"), "node-1"))
    assert "volume is on node-1" in risks(answer)[0].why


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [[], [builders.node("a")]], ids=["assumed nodes", "own node"])
def test_a_pod_has_to_start_again_after_a_pod_failure(tmp_path, nodes):
    objects = [*nodes, builders.workload("Deployment", "shop/db"), builders.service("shop/db")]
    builders.write_yaml(tmp_path / "db.yaml", objects)
    builders.write_yaml(tmp_path / "model.yaml", [builders.document("Model", podTimings=[{"ready": "5m"}])])
    fault = {"kind": "PodChaos", "action": "pod-failure", "selector": {"workloads": ["deploy/db"]}}
    document = builders.document(
        "Scenario",
        manifests=["db.yaml"],
        model="model.yaml",
        horizon="30m",
        faults=[fault | {"at": "1m", "duration": "10m"}],
        expect=["unavailable(shop/db) < 12m"],
    )
    result = gxsim.run(builders.write_yaml(tmp_path / "scenario.yaml", [document]), advise=False)
    assert not result.passed
    assert result.verdicts[0].observed == pytest.approx(900, abs=5)


@pytest.mark.slow
def test_a_pod_that_no_node_takes_gets_the_fix_of_check(tmp_path):
    tainted = builders.node("b", cpu="8", labels={"disk": "ssd"})
    tainted.setdefault("spec", {})["taints"] = [{"key": "gpu", "effect": "NoSchedule"}]
    objects = [builders.node("a", cpu="4"), tainted]
    for name, disk in (("unmatched", "nvme"), ("intolerant", "ssd")):
        objects.append(builders.deployment(f"shop/{name}", 1, pod_spec={"nodeSelector": {"disk": disk}}))
    path = builders.write_yaml(tmp_path / "cluster.yaml", objects)
    of_run, of_check = (
        {risk.name: risk for risk in render(result).risks}
        for result in (gxsim.run(scenario([path])), gxsim.check(path))
    )
    assert fix_of(of_run["shop/unmatched"]) == fix_of(of_check["shop/unmatched"])
    assert "nodeSelector" in fix_of(of_run["shop/unmatched"])
    assert options_of(of_run["shop/intolerant"]) == options_of(of_check["shop/intolerant"])
    assert options_of(of_run["shop/intolerant"]) == ["taint=shop/intolerant:gpu"]
