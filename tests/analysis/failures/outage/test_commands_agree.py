"""On random clusters, every command names the same outages as ``lose``, and every format gives the same verdict."""

import json
import re
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.runs import order_search
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.find_impacts import is_race
from gxsim.analysis.failures.outage.impact import impacts_table
from gxsim.cli import app
from gxsim.commands.failures.lose.lose import build_failure_case
from gxsim.commands.failures.lose.result import LossAnswer
from gxsim.commands.report.render import render
from gxsim.kube.decode.pods import MIRROR
from gxsim.report.common.answer import STATUS_WORDS
from gxsim.simulation.dependencies.outages import OutageKind
from tests.support import builders
from tests.support.cases.entry_points import cert_manager, proxy, shop, write_snapshot
from tests.support.cases.real_clusters import DUMPS
from tests.support.random_clusters import RandomCluster, random_cluster
from tests.support.sampling import examples, slow_except

pytestmark = pytest.mark.usefixtures("few_scheduling_orders", "rough_availability")

# The first six have zero, one and three control-plane nodes, each with scarce and with ample capacity.
SEEDS = slow_except({4}, [3, 2, 4, 8, 11, 10, 0, 1, 5, 6, 7, 9][: examples(12, few=6)])


@dataclass
class Example:
    cluster: RandomCluster
    files: list[Path]
    losses: dict[str, LossAnswer]

    @cached_property
    def survival(self):
        return gxsim.survive(self.files, sizes=1, score=False, advise=False, jobs=1)

    def down(self, node: str, *kinds: OutageKind) -> set[str]:
        return {outage.name for outage in self.losses[node].outages if outage.kind in kinds}


@pytest.fixture(scope="module", params=SEEDS)
def example(request, tmp_path_factory) -> Example:
    cluster = random_cluster(request.param)
    files = cluster.write(tmp_path_factory.mktemp("cluster"))
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(order_search, "MAX_RUNS", 2)  # as few_scheduling_orders does for the tests
        losses = {node: gxsim.lose(files, node, advise=False) for node in cluster.nodes}
    assert any(loss.outages for loss in losses.values())
    return Example(cluster, files, losses)


@pytest.mark.slow
def test_tables_of_lose_and_run(example):
    for loss in example.losses.values():
        outages = [outage for outage in loss.outages if outage.kind is OutageKind.SERVICE]
        expected = {outage.name: outage.observed_s for outage in outages}
        downtimes_s = {outage.name: outage.downtime_s for outage in outages}
        run = gxsim.run(build_failure_case(loss), advise=False)
        failing = (result.tables["failing"].where(lambda row: row["state"] == "fails") for result in (loss, run))
        for table, times_s in zip((*failing, run.tables["uptime"]), (downtimes_s, downtimes_s, expected), strict=True):
            services = (row for row in table.rows() if row["kind"] == "Service" and row["failing_s"])
            assert {row["object"]: row["failing_s"] for row in services} == pytest.approx(times_s)
        for table in (loss.services, run.tables["services"]):
            assert {row["service"]: row["failing_s"] for row in table.rows() if row["failing_s"]} == pytest.approx(
                expected
            )


@pytest.mark.slow
def test_survive(example):
    survival = example.survival
    outages = {
        damage.label: {(outage.vertex, outage.is_permanent) for outage in damage.outages} for damage in survival.damages
    }
    assert outages == {
        node: {(outage.vertex, outage.is_permanent) for outage in loss.outages} for node, loss in example.losses.items()
    }
    unsafe = {row["lost"]: row["unsafe"] for row in survival.matrix.rows()}
    assert unsafe == {node: loss.is_outage for node, loss in example.losses.items()}


@pytest.mark.slow
def test_availability(example):
    cut_sets = gxsim.availability(example.files).cut_sets
    for node in example.losses:
        rows = [row for row in cut_sets.rows() if row["parts"] == f"node {node}"]
        for label, kind in (("Service", OutageKind.SERVICE), ("consensus group", OutageKind.QUORUM)):
            assert {row["subject"] for row in rows if row["kind"] == label} == example.down(node, kind), node


@pytest.mark.slow
def test_advise(example):
    """Each object appears with the node that takes it down longest, or as a beneficiary of another object's fix."""
    advice = gxsim.advise(example.files, tries=1)
    kinds = OutageKind.SERVICE, OutageKind.WORKLOAD, OutageKind.QUORUM
    named = set()
    for row in (*advice.gains.rows(), *advice.no_advice.rows()):
        name = row["object"].rpartition(" ")[2]
        if row["lost"] in example.losses and name in example.cluster.placement:
            assert name in example.down(row["lost"], *kinds)
        named |= {name, *row.get("also_helps", ())}
    down = {name for node in example.losses for name in example.down(node, *kinds)}
    assert down & example.cluster.placement.keys() <= named


@pytest.mark.slow
def test_check(example):
    """``check`` does not simulate, so it sees the immediate outages. It lists lone replicas separately."""
    rows = [row for row in gxsim.check(example.files).tables["single_points"].rows() if row["state"] == "fails"]
    pods = [obj for obj in example.cluster.objects if obj["kind"] == "Pod"]
    lone = {key for key, nodes in example.cluster.placement.items() if len(nodes) == 1}
    for node, loss in example.losses.items():
        parts = {
            f"Node {node}",
            *(f"Pod shop/{pod['metadata']['name']}" for pod in pods if pod["spec"]["nodeName"] == node),
        }
        named = {row["failing"] for row in rows if row["lost"] in parts}
        immediate = {
            outage.vertex.title for outage in loss.outages if outage.start_s == loss.lost_s and outage.name not in lone
        }
        assert immediate <= named <= {outage.vertex.title for outage in loss.outages}, node


# ---- verdicts -------------------------------------------------------------------------------------------------------

STATIC_POD = builders.pod("kube-system/agent-a", "a", metadata={"annotations": {MIRROR: "1"}})
REDUNDANT = [*proxy("abc"), *shop("abc")]
STATEFUL_SET = builders.running(builders.stateful_set("shop/queue", 3), "abc")
# By name: the objects, the nodes that are NotReady, and the verdicts of lose and run, and of survive, on node a.
CLUSTERS = {
    "redundant": (REDUNDANT, "", Verdict.OK, Verdict.OK),
    "static pod": ([*REDUNDANT, STATIC_POD], "", Verdict.OK, Verdict.OK),
    "StatefulSet": ([*REDUNDANT, *STATEFUL_SET], "", Verdict.OK, Verdict.WARNING),
    "background": ([*REDUNDANT, *cert_manager("a")], "", Verdict.WARNING, Verdict.WARNING),
    "only proxy": ([*proxy("a"), *shop("abc")], "", Verdict.OUTAGE, Verdict.AT_RISK),
    "NotReady target": ([*proxy("bc"), *shop("a")], "a", Verdict.OUTAGE, Verdict.OUTAGE),
    "NotReady other": ([*proxy("ac"), *shop("b")], "b", Verdict.OUTAGE, Verdict.OUTAGE),
}


def invoke(*arguments, files):
    return CliRunner().invoke(app, [*arguments, *(word for path in files for word in ("-f", str(path)))])


def assert_same_in_all_formats(verdict, *arguments, files, folder=None):
    """Assert that the command gives *verdict* in the terminal, in JSON and, with a *folder*, in the files there."""
    out = ["--out", str(folder)] if folder else []
    assert invoke(*arguments, "-q", *out, files=files).stdout.startswith(f"{STATUS_WORDS[verdict]}  ")
    assert json.loads(invoke(*arguments, "-o", "json", files=files).stdout)["verdict"] == str(verdict)
    if folder:
        assert json.loads((folder / "result.json").read_text())["verdict"] == str(verdict)
        words = re.findall(f">({'|'.join(STATUS_WORDS.values())})<", (folder / "report.html").read_text())
        assert words[0] == STATUS_WORDS[verdict]


@pytest.mark.slow
@pytest.mark.parametrize("name", CLUSTERS)
def test_verdicts_agree_across_commands_and_formats(tmp_path, name):
    objects, not_ready, of_failure, of_cluster = CLUSTERS[name]
    files = write_snapshot(tmp_path, *objects, not_ready=not_ready)
    loss = gxsim.lose(files, "a", advise=False)
    run = gxsim.run(build_failure_case(loss), advise=False)
    survival = gxsim.survive(files, score=False, jobs=1)
    assert (loss.verdict, run.verdict, survival.verdict) == (of_failure, of_failure, of_cluster)
    assert_same_in_all_formats(of_failure, "lose", "a", "--no-advise", files=files, folder=tmp_path / "lose")
    assert_same_in_all_formats(of_cluster, "survive", "--no-score", files=files, folder=tmp_path / "survive")

    stop = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["a"]}, "at": "1s"}
    document = builders.document("Scenario", "stop", manifests=[files[0].name], faults=[stop], horizon="1h")
    scenario = builders.write_yaml(tmp_path / "scenario.yaml", [document])
    assert_same_in_all_formats(of_failure, "run", "--no-advise", files=[scenario], folder=tmp_path / "run")

    plan = gxsim.drain(files, "a", advise=False)
    assert_same_in_all_formats(plan.verdict, "drain", "a", "--no-advise", files=files)
    for result in (loss, run, plan):
        assert result.tables["impacts"].columns["verdict"].count(str(result.verdict)) or result.verdict is Verdict.OK


@pytest.mark.slow
@pytest.mark.parametrize("command", [("lose", "a"), ("survive", "--no-score")])
@pytest.mark.parametrize(
    ("name", "exit_codes"), [("redundant", [0, 0, 0, 0]), ("background", [1, 0, 1, 0]), ("only proxy", [1, 1, 1, 0])]
)
def test_fail_on_replaces_the_default_exit_condition(tmp_path, command, name, exit_codes):
    files = write_snapshot(tmp_path, *CLUSTERS[name][0])
    options = [[], *(["--fail-on", level] for level in ("error", "warning", "never"))]
    assert [invoke(*command, "-q", *option, files=files).exit_code for option in options] == exit_codes


def test_a_run_with_a_failed_expectation_is_not_ok(tmp_path):
    (snapshot,) = write_snapshot(tmp_path, *REDUNDANT)
    document = builders.document("Scenario", "calm", manifests=[snapshot.name], horizon="1m", expect=["moved == 1"])
    result = gxsim.run(builders.write_yaml(tmp_path / "scenario.yaml", [document]), advise=False)
    assert (result.passed, result.verdict, render(result).status_word) == (False, Verdict.WARNING, "WARNING")


def assert_lose_lists_the_impacts_of(survival) -> None:
    for damage in survival.damages:
        loss = gxsim.lose(survival.start, f"node/{damage.label}", advise=False)
        caused = (impact for impact in loss.impacts if not (impact.is_preexisting or is_race(impact)))
        expected = [pytest.approx(row, abs=1) for row in impacts_table(caused).rows()]
        assert list(impacts_table(damage.impacts).rows()) == expected


@pytest.mark.slow
def test_lose_and_survive_list_the_same_impacts(example):
    assert_lose_lists_the_impacts_of(example.survival)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["eks", "fury-aws", "kubeops", "kublr-aws", "oneke-rke2", "own-openshift"])
def test_lose_and_survive_list_the_same_impacts_in_real_clusters(name):
    if not (paths := list(DUMPS.glob(f"{name}/dump*"))):
        pytest.skip("the real snapshots are not available")
    survival = gxsim.survive(paths, sizes=1, most=99, score=False, advise=False, jobs=1)
    assert len(survival.damages) == len(survival.nodes)
    assert_lose_lists_the_impacts_of(survival)
