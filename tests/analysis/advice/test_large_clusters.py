"""In a large cluster, fixes are tried only on request."""

from itertools import product

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.advice.question import Question
from gxsim.analysis.remediation.fixes import NOT_SIMULATED
from gxsim.analysis.runs import work_budget
from gxsim.cli import app
from tests.support import builders as b
from tests.support.answers import fix_of

FAULT = {"name": "stop", "kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1m"}
COMMANDS = {
    "lose": ["lose", "a", "-f", "cluster.json"],
    "drain": ["drain", "a", "-f", "cluster.json"],
    "survive": ["survive", "-f", "cluster.json"],
    "paths": ["paths", "scenario.yaml", "-f", "cluster.json", "--rate", "1"],
}


def write_cluster(*others, **web_options):
    web = b.running(b.deployment("shop/web", 1, cpu="1", **web_options), "a")
    nodes = [b.node(name, cpu="2") for name in "abc"]
    return b.write_list("cluster.json", b.snapshot(*nodes, *web, b.service("shop/web", type="LoadBalancer"), *others))


@pytest.fixture(autouse=True)
def large_cluster(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(work_budget, "LARGE_CLUSTER_PODS", 0)
    write_cluster()
    b.write_yaml("scenario.yaml", [b.document("Scenario", "stop", horizon="20m", faults=[FAULT])])


@pytest.fixture
def trials(monkeypatch):
    """The sets of fixes that are rolled out."""
    rolled_out, roll_out = [], Question.apply_changes

    def record(question, changes):
        rolled_out.append(changes)
        return roll_out(question, changes)

    monkeypatch.setattr(Question, "apply_changes", record)
    return rolled_out


def invoke(command, *options):
    return CliRunner().invoke(app, [*COMMANDS[command], *options], env={"COLUMNS": "200"})


@pytest.mark.slow
@pytest.mark.parametrize("command", COMMANDS)
def test_the_default_screen_says_that_it_only_proposes(command, trials, monkeypatch):
    large = invoke(command)
    assert not trials
    fix = next(line for line in large.stdout.splitlines() if line.lstrip().startswith("To do:"))
    assert NOT_SIMULATED in fix
    assert "downtime" not in fix
    assert "--advise" in fix

    monkeypatch.setattr(work_budget, "LARGE_CLUSTER_PODS", 1_000)
    small = invoke(command)
    assert trials
    assert (large.exit_code, large.stdout.splitlines()[0]) == (small.exit_code, small.stdout.splitlines()[0])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("command", "options"),
    [
        *product(COMMANDS, [["--advise"]]),
        *product(["drain", "survive"], [["--out", "fixes"]]),
    ],
)
def test_asking_for_more_keeps_the_trials(command, options, trials):
    assert "Fix:" in invoke(command, *options).stdout
    assert trials


@pytest.mark.slow
@pytest.mark.parametrize("options", [["-v"], ["-o", "json"]])
def test_the_format_does_not_change_the_search(options, trials):
    assert NOT_SIMULATED in invoke("lose", *options).stdout
    assert not trials


def test_a_notebook_tries_fixes_only_on_request(trials):
    cluster = gxsim.cluster("cluster.json")
    reply = cluster.lose("a")
    assert NOT_SIMULATED in reply._repr_html_()
    assert reply.advice.is_tried.tolist() == [False]
    assert not trials
    assert cluster.lose("a", advise=True).advice.is_tried.tolist() == [True]


@pytest.mark.slow
@pytest.mark.parametrize(("method", "arguments"), [("run", ["scenario.yaml"]), ("drain", ["a"]), ("survive", [])])
def test_every_display_proposes(method, arguments, trials):
    ask = getattr(gxsim.cluster("cluster.json"), method)
    assert NOT_SIMULATED in fix_of(ask(*arguments)._report.risks[0])
    assert not trials


def test_a_quota_comes_before_a_replica_that_is_not_tried():
    write_cluster(b.resource("ResourceQuota", "shop/pods", spec={"hard": {"pods": "1"}}))
    [text] = gxsim.lose("cluster.json", "a").fixes.columns["text"]
    assert text.index("ResourceQuota") < text.index("replicas")
