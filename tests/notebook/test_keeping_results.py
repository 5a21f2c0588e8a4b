"""A cluster is what was loaded, and it and its answers can be pickled or written to a folder."""

import json
import pickle
import shutil
from pathlib import Path

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.files.reader import SUGGESTED_PATCH
from gxsim.util.output_folder import OutputFolder
from tests.support import builders as b

NODES = [b.node("small", cpu="2"), b.node("large", cpu="8"), b.node("spare", cpu="4")]
WEB = [b.deployment("shop/web", 1, cpu="500m"), b.service("shop/web")]
FAULT = {"kind": "NodeChaos", "action": "node-stop", "selector": {"nodes": ["large"]}}
SLOW_START = "model:kubelet.start=10s"
QUESTIONS = {
    "lose": lambda cluster: cluster.lose("large"),
    "drain": lambda cluster: cluster.drain("large"),
    "upgrade": lambda cluster: cluster.drain(all=True),
    "survive": lambda cluster: cluster.survive(jobs=1),
    "availability": lambda cluster: cluster.availability(),
    "headroom": lambda cluster: cluster.headroom(),
    "size": lambda cluster: cluster.size(),
    "forecast": lambda cluster: cluster.forecast(growth="5%/month", horizon_days=90, paths=100),
    "run": lambda cluster: cluster.run(b.document("Scenario", horizon="10m", faults=[FAULT])),
}
QUESTIONS_WITHOUT_PAGE = {
    "place": lambda cluster: cluster.place(),
    "check": lambda cluster: cluster.check(),
    "advise": lambda cluster: cluster.advise(),
    "whatif": lambda cluster: cluster.whatif(changes="replica=shop/web", remove_node="spare"),
    "diff": lambda cluster: cluster.diff(cluster.set("shop/web:spec.template.metadata.labels.version=new")),
}


@pytest.fixture(autouse=True)
def folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    b.write_yaml("input/nodes.yaml", NODES)
    b.write_yaml("input/web.yaml", WEB)


def edit_input():
    b.write_yaml("input/web.yaml", [b.deployment("shop/web", 4), b.deployment("shop/other", 1)])


@pytest.mark.parametrize("spoil", [edit_input, lambda: shutil.rmtree("input")], ids=["edited", "deleted"])
@pytest.mark.parametrize("paths", [["input"], ["input/nodes.yaml", "input/web.yaml"], ["input/scenario.yml"]])
def test_a_cluster_does_not_read_its_files_again(paths, spoil):
    if paths == ["input/scenario.yml"]:
        b.write_yaml(paths[0], [b.document("Scenario", manifests=["nodes.yaml", "web.yaml"])])
    b.write_yaml(
        "input/.scheduler", [{"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}]
    )
    cluster = gxsim.cluster(*paths, scheduler="input/.scheduler")
    spoil()
    changed = cluster.set(SLOW_START)
    assert (len(changed.pods), changed.case.digests) == (1, cluster.case.digests)
    assert changed.case.model.kubelet.start_s == 10 != cluster.case.model.kubelet.start_s


def test_the_first_nodes_and_a_scenario_join_what_was_loaded():
    without_nodes, cluster = gxsim.cluster("input/web.yaml"), gxsim.cluster("input")
    edit_input()
    assert len(without_nodes.add_nodes("cpu=4,memory=8Gi").pods) == 1
    for horizon_s in (60, 120):  # The argument of a call is read each time.
        scenario = b.write_yaml("scenario.yaml", [b.document("Scenario", horizon=f"{horizon_s}s")])
        case = cluster.run(scenario, advise=False).answer.case
        assert (case.scenario.horizon_s, [workload.name for workload in case.cluster.workloads]) == (horizon_s, ["web"])


@pytest.mark.slow_variations
@pytest.mark.parametrize("kind", ["manifest", "patch", "plan"])
def test_each_change_keeps_the_file_that_it_applied(kind):
    def write_change(replicas):
        texts = {
            "manifest": b.dump_yaml([b.deployment("shop/web", replicas)]),
            "patch": f"{SUGGESTED_PATCH}\n"
            + b.dump_yaml([b.resource("Deployment", "shop/web", spec={"replicas": replicas})]),
            "plan": b.dump_yaml([b.document("Plan", steps=[{"changes": [{"scale": f"shop/web={replicas}"}]}])]),
        }
        return b.write_text("change.yaml", texts[kind])

    cluster = gxsim.cluster("input")
    applied, tried = cluster.apply(write_change(2)), cluster.whatif(apply=write_change(2)).after
    applied_again = applied.apply(write_change(3))
    Path("change.yaml").unlink()
    assert [len(changed.set(SLOW_START).pods) for changed in (applied, tried, applied_again)] == [2, 2, 3]


@pytest.mark.slow
def test_a_tilde_stands_for_the_home_folder(tmp_path, monkeypatch):
    monkeypatch.setenv("HOME", str(tmp_path / "input"))
    cluster = gxsim.cluster("~/nodes.yaml").apply(Path("~/web.yaml"))
    cluster.save("~/saved.json")
    assert len(gxsim.load("~/saved.json").cluster.pods) == 1
    gxsim.write(gxsim.availability("~/nodes.yaml", apply="~/web.yaml"), "~/out", page=False)
    gxsim.init("~/saved.json", "~/start")
    assert [Path("input", name).exists() for name in ("out/result.json", "start/model.yaml")] == [True, True]
    assert not Path("~").exists()


@pytest.mark.slow
def test_a_changed_cluster_can_be_pickled_and_changed_further():
    cluster = gxsim.cluster("input").scale("shop/web", 2).change(changes="spread=shop/web").remove("spare")
    nodes = cluster.pods.node.tolist()
    restored = pickle.loads(pickle.dumps(cluster))
    shutil.rmtree("input")
    assert restored.pods.node.tolist() == nodes
    assert len(restored.scale("shop/web", 3).set(SLOW_START).pods) == 3


@pytest.mark.slow_variations
@pytest.mark.parametrize("name", QUESTIONS_WITHOUT_PAGE | QUESTIONS)
def test_an_answer_can_be_pickled_after_it_was_shown(name):
    reply = (QUESTIONS_WITHOUT_PAGE | QUESTIONS)[name](gxsim.cluster("input"))
    shown, _, _ = reply._repr_html_().partition("DataFrames:")  # That list names a table until it proves to be empty.
    assert pickle.loads(pickle.dumps(reply))._repr_html_().startswith(shown)


@pytest.mark.slow
@pytest.mark.parametrize("name", QUESTIONS)
def test_an_answer_with_a_page_is_written(name):
    reply = QUESTIONS[name](gxsim.cluster("input"))
    files = {path: path.read_bytes() for path in gxsim.write(reply, "out")}
    assert json.loads(files[Path("out/result.json")])["verdict"] == str(reply.verdict)
    assert Path("out/report.html") in files
    restored = pickle.loads(pickle.dumps(reply.answer))
    del files[Path("out/report.html")]
    assert {path: path.read_bytes() for path in gxsim.write(restored, "out", page=False)} == files


def test_an_answer_without_a_page_is_not_written():
    with pytest.raises(ScenarioError, match="has no page"):
        gxsim.write(gxsim.place("input"), "out")
    assert not Path("out").exists()


@pytest.mark.slow
def test_a_result_does_not_replace_the_patches_that_it_applied():
    patch = f"{SUGGESTED_PATCH}\n{b.dump_yaml([b.resource('Deployment', 'shop/web', spec={'replicas': 2})])}"
    OutputFolder(Path("out")).write({"patches/web.yaml": patch})
    gxsim.write(gxsim.cluster("input").apply("out/patches").availability(), "out", page=False)
    assert Path("out/patches/web.yaml").read_text() == patch
