"""The first command on a repository answers, although it has no nodes, namespaces or cached charts."""

import re
import sys

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.fix_table import list_fixes
from gxsim.analysis.base.verdict import Verdict
from gxsim.cli import app
from gxsim.model.base.notes import CAPACITY_NOT_JUDGED
from tests.support import builders as b
from tests.support import gitops
from tests.support.answers import screen
from tests.support.gitops import repository  # noqa: F401

pytestmark = pytest.mark.usefixtures("repository")
SURVIVE = ["survive", "--no-score", "--horizon", "10m"]


def inference(replicas):
    limits = {"nvidia.com/gpu": 8, "hugepages-2Mi": "1Gi", "memory": "900Gi"}
    pod_spec = {"containers": [b.container(resources={"limits": limits})], "nodeSelector": {"pool": "gpu"}}
    objects = [b.deployment("shop/web", replicas, pod_spec=pod_spec), b.service("shop/web")]
    return b.write_yaml("app.yaml", [*objects, b.pdb("shop/web", maxUnavailable=1)])


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "verdict"), [(1, Verdict.AT_RISK), (3, Verdict.OK)])
def test_assumed_nodes_have_what_the_pods_need(replicas, verdict):
    result = gxsim.survive(inference(replicas), sizes=(1,), score=False, advise=False)
    assert result.verdict is verdict
    assert CAPACITY_NOT_JUDGED in screen(result)


@pytest.mark.parametrize("command", [gxsim.lose, gxsim.drain])
def test_one_assumed_node_proves_nothing(command):
    objects = [b.deployment("shop/web", 1), b.service("shop/web")]
    verdicts = {command(objects, f"assumed-1-zone-{zone}", advise=False).verdict for zone in "ab"}
    assert verdicts - {Verdict.OUTAGE} == {Verdict.UNKNOWN}


@pytest.mark.parametrize(
    ("text", "kind"), [("spec: {needs: []}", "Model"), ("podTimings: []", "Model"), ("spec: {expect: []}", "Suite")]
)
def test_a_document_without_its_header_is_not_skipped(text, kind):
    with pytest.raises(gxsim.ScenarioError, match=rf"mine\.yaml:1.*kind: {kind}"):
        gxsim.load([inference(1), b.write_text("mine.yaml", text)])


def test_pod_timings_that_select_no_pod_are_named():
    timings = [{"labels": {label: "web"}, "ready": "3m"} for label in ("app", "name")]
    case = gxsim.load([b.deployment("shop/web"), b.document("Model", "shop", podTimings=timings)])
    assert [note.subject for note in case.notes if note.first] == ["podTimings[1]"]


@pytest.mark.slow
def test_an_upgrade_uses_the_assumed_nodes():
    result = gxsim.upgrade(inference(3), advise=False)
    assert result.verdict is Verdict.OK
    assert CAPACITY_NOT_JUDGED in screen(result)


@pytest.mark.slow
def test_a_plan_for_assumed_nodes_is_written_and_can_be_applied(tmp_path):
    command = [*SURVIVE, "-f", str(inference(1))]
    assert CliRunner().invoke(app, [*command, "--out", "../plan"]).exit_code == 1
    assert "+  replicas: 2" in (tmp_path / "plan/source.diff").read_text()
    assert CliRunner().invoke(app, [*command, "--apply", "../plan/patches"]).exit_code == 0


def snapshot(*keys):
    running = (obj for key in keys for obj in b.running(b.deployment(key, 1), "a"))
    return b.write_list("../cluster.json", b.snapshot(b.node("a"), *running))


def test_each_folder_goes_to_the_namespace_of_its_workloads():
    for name in ("web", "wiki"):
        b.write_yaml(f"{name}/deployment.yaml", [b.deployment(name, 1)])
        b.write_yaml(f"{name}/service.yaml", [b.service(name)])
    cluster = gxsim.load([snapshot("shop/web", "docs/wiki"), "."]).cluster
    assert [service.key for service in cluster.services] == ["docs/wiki", "shop/web"]
    assert len(cluster.pods) == 2


def test_an_applied_manifest_updates_the_running_workload():
    result = gxsim.whatif(snapshot("shop/web"), apply=b.write_yaml("web.yaml", [b.deployment("web", 2)]))
    assert [(row["workload"], row["pods"]) for row in result.difference.moves.rows()] == [("shop/web", 1)]


@pytest.mark.slow
def test_the_requested_namespace_decides_between_several():
    files = [snapshot("dev/web", "shop/web"), b.write_yaml("web.yaml", [b.deployment("web", 3)])]
    assert any(note.first and note.subject == "Deployment web" for note in gxsim.load(files).notes)
    result = CliRunner().invoke(app, ["place", *(f"-f{file}" for file in files), "-n", "shop"])
    assert re.search(r"^(shop/)?web +3 ", result.stdout, re.MULTILINE)


@pytest.mark.parametrize("has_workload", [False, True])
def test_missing_charts_give_the_command_that_fetches_them(monkeypatch, has_workload):
    source = gitops.flux_source("HelmRepository", url="https://charts.example")
    chart = {"chart": "app", "version": "1.0.0", "sourceRef": {"kind": "HelmRepository", "name": "charts"}}
    b.write_files({"my apps/source.yaml": source, "my apps/release.yaml": gitops.helm_release(template=chart)})
    b.write_yaml("my apps/other.yaml", [b.deployment("shop/other", 2) if has_workload else b.service("shop/other")])
    arguments = ["place", "-f", "my apps", "--node-shape", "cpu=4,memory=8Gi"]
    monkeypatch.setattr(sys, "argv", ["gxsim", *arguments])
    result = CliRunner().invoke(app, arguments)
    lines = result.stderr.splitlines() if has_workload else result.exception.__notes__
    assert lines[-1].endswith(": gxsim place -f 'my apps' --node-shape cpu=4,memory=8Gi --fetch-charts")


@pytest.mark.slow
def test_no_kubectl_command_names_an_assumed_node():
    objects = [b.stateful_set("shop/db", 1, storage=b.pvc_spec()), b.service("shop/db")]
    fixes = list_fixes(gxsim.survive(objects, sizes=(1,), score=False).fixes)
    [taint] = (command for fix in fixes for command in fix.commands if "taint" in command.arguments)
    assert taint.arguments[:3] == ("taint", "node", "NODE")


def test_size_gives_the_requests_and_asks_for_a_shape():
    objects = [b.deployment("shop/web", 3, cpu="500m", memory="1Gi"), b.deployment("shop/old", 0, cpu="4")]
    result = gxsim.size([*objects, b.workload("DaemonSet", "shop/agent", cpu="100m")])
    assert (result.verdict, result.passed, result.plans_nodes) == (Verdict.UNKNOWN, True, False)
    assert (result.demand.pods, result.demand.requests["cpu"]) == (3, 1500)
    assert "--shape m6i.xlarge" in screen(result)


def test_size_rejects_an_input_with_neither_nodes_nor_workloads():
    with pytest.raises(gxsim.ScenarioError, match="no node and no workload"):
        gxsim.size([b.service("shop/web")])
