"""Terminal, JSON, page and Python give the same verdict, because only the result decides it."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.commands.report.render import render
from gxsim.report.common.answer import STATUS_WORDS
from tests.support import builders
from tests.support.builders import deployment, node, resource, service

slow = pytest.mark.slow
ETCD = builders.stateful_set("shop/etcd", 3, containers=[builders.container(image="quay.io/coreos/etcd:v3.5.9")])
SPREAD = {"affinity": builders.anti_affinity("web")}
HEALTHY = [*map(node, "abcd"), deployment("shop/web", 2, cpu="1", pod_spec=SPREAD), service("shop/web")]
CLUSTERS = {
    "healthy": HEALTHY,
    "gap": [*HEALTHY, resource("Broker", "shop/events", "example.org/v1", spec={"replicas": 3})],
    "fragile": [*HEALTHY, ETCD, deployment("shop/huge", cpu="64"), deployment("shop/cart"), service("shop/cart")],
}
COMMANDS = [
    pytest.param("place", gxsim.place, id="place"),
    pytest.param("headroom", gxsim.headroom, id="headroom"),
    pytest.param("explain shop/web", lambda path: gxsim.explain(path, "shop/web"), id="explain"),
    pytest.param("lose a", lambda path: gxsim.lose(path, "a"), id="lose", marks=slow),
    pytest.param("drain a", lambda path: gxsim.drain(path, "a"), id="drain", marks=slow),
    pytest.param("survive", gxsim.survive, id="survive", marks=slow),
    pytest.param("size", gxsim.size, id="size", marks=slow),
    pytest.param("optimise", gxsim.optimise, id="optimise", marks=slow),
    pytest.param("check", gxsim.check, id="check", marks=slow),
    pytest.param("advise", gxsim.advise, id="advise", marks=slow),
    pytest.param("availability", gxsim.availability, id="availability", marks=slow),
    pytest.param(
        "forecast --growth 3%/month", lambda path: gxsim.forecast(path, growth="3%/month"), id="forecast", marks=slow
    ),
    pytest.param(
        "whatif --scale shop/web=3", lambda path: gxsim.whatif(path, scale="shop/web=3"), id="whatif", marks=slow
    ),
    pytest.param("paths --rate 5", lambda path: gxsim.paths(path, rate=5), id="paths", marks=slow),
]
OTHER_COMMANDS = [
    pytest.param("quorum", False, gxsim.quorum, id="quorum"),
    pytest.param("ledger", True, gxsim.ledger, id="ledger"),
    pytest.param("alerts", True, gxsim.alerts, id="alerts"),
    pytest.param(
        "can-i get secrets --as jane",
        False,
        lambda path: gxsim.can_i(path, "get", "secrets", as_user="jane"),
        id="can-i",
    ),
]
NODE_STOP = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["srv1089618"]}, "at": "1m"}


def assert_formats_agree(words, path, result):
    """Compare the output of the command *words* for *path* with the verdict of the Python *result*."""

    def output(*options):
        return CliRunner().invoke(app, [*words.split(), "-f", str(path), *options], catch_exceptions=False).stdout

    answer = render(result)
    status = answer.status or STATUS_WORDS[result.verdict]
    assert answer.verdict is result.verdict
    assert json.loads(output("-o", "json"))["verdict"] == str(result.verdict)
    assert output().startswith(f"{status}  ")
    assert f">{status}</span>" in result._repr_html_()


# The corpus checks that their outputs agree on many answers, so one cluster suffices for the command line and the page.
IN_CORPUS = ("headroom", "size", "survive", "advise")
CASES = [
    pytest.param(*command.values, cluster, id=f"{command.id}-{cluster}", marks=command.marks)
    for cluster in CLUSTERS
    for command in COMMANDS
    if cluster == "gap" or command.id not in IN_CORPUS
]


@pytest.mark.parametrize(("words", "ask", "cluster"), CASES)
def test_commands_on_a_cluster(tmp_path, words, ask, cluster):
    path = builders.write_yaml(tmp_path / "cluster.yaml", CLUSTERS[cluster])
    result = ask(path)
    assert_formats_agree(words, path, result)
    if cluster == "gap":
        assert result.verdict >= Verdict.UNKNOWN


@slow
@pytest.mark.parametrize("cluster", CLUSTERS)
def test_run(tmp_path, cluster):
    scenario = builders.document("Scenario", horizon="10m")
    path = builders.write_yaml(tmp_path / "cluster.yaml", [*CLUSTERS[cluster], scenario])
    assert_formats_agree("run", path, gxsim.run(path))


@slow
@pytest.mark.parametrize(("words", "has_fault", "ask"), OTHER_COMMANDS)
def test_commands_on_a_bundled_example(tmp_path, words, has_fault, ask):
    faults = [NODE_STOP | {"duration": "15m"}] if has_fault else []
    scenario = builders.document("Scenario", base="gx", horizon="25m", faults=faults)
    path = builders.write_yaml(tmp_path / "scenario.yaml", [scenario])
    assert_formats_agree(words, path, ask(path))


@slow
@pytest.mark.parametrize("words", ["lose a", "drain a", "survive", "check", "whatif --scale shop/web=3"])
def test_unknown_fails_only_on_warning(tmp_path, words):
    path = builders.write_yaml(tmp_path / "cluster.yaml", CLUSTERS["gap"])
    arguments = [*words.split(), "-f", str(path), "-q"]
    options = ([], ["--fail-on", "error"], ["--fail-on", "warning"])
    results = [CliRunner().invoke(app, [*arguments, *option], catch_exceptions=False) for option in options]
    assert results[0].stdout.startswith("UNKNOWN")
    assert "Not counted: 1 Broker." in results[0].stdout
    assert [result.exit_code for result in results] == [0, 0, 1]
