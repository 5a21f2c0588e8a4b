"""One plan holds all safe fixes, is simulated as a whole, and leaves nothing new for a second round."""

import json

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.cli import app
from tests.support import builders as k8s
from tests.support.cases.load import cpu_hpa, load_cluster, web

pytestmark = pytest.mark.slow

NODES = [k8s.node(name, zone=name[0]) for name in ("a1", "a2", "b1")]
REDIS = k8s.deployment("cache", containers=[k8s.container(image="redis:7")])


def served(workload, *on):
    return [*k8s.running(workload, list(on)), k8s.service(workload["metadata"]["name"])]


def single(name, on, cpu="100m"):
    return served(k8s.deployment(name, cpu=cpu), on)


@pytest.fixture
def write(tmp_path):
    return lambda *objects: str(k8s.write_yaml(tmp_path / "cluster.yaml", k8s.snapshot(*objects)))


def run(*words):
    return CliRunner().invoke(app, list(map(str, words)), catch_exceptions=False).stdout


def test_after_applying_the_folder_a_second_plan_has_no_patches(write, tmp_path):
    apps = [obj for index in range(5) for obj in single(f"app{index}", NODES[index % 3]["metadata"]["name"])]
    path, first, second = write(*NODES, *apps, *served(REDIS, "a1")), tmp_path / "first", tmp_path / "second"
    screen = run("survive", "-f", path, "--out", first, "-v")
    names = sorted(file.name.split("_")[2] for file in (first / "patches").iterdir())
    assert names == [f"app{index}" for index in range(5)]
    assert "1 application instead of 6" in " ".join(screen.split())
    assert "redis-ha" in screen
    run("survive", "-f", path, "--apply", first / "patches", "--out", second)
    decisions = json.loads((second / "result.json").read_text())["plan"]["decisions"]
    assert {decision["object"] for decision in decisions} == {"default/cache"}
    assert not list(second.glob("patches/*"))


def test_a_plan_with_a_node_leaves_nothing_either(write, tmp_path):
    path = write(k8s.node("a"), k8s.node("b"), *single("web", "a", "3"), *single("api", "b", "3"))
    plan = gxsim.survive(path, sizes=1, score=False).plan
    assert (len(plan.steps), plan.after.unsafe_nodes) == (2, ())
    run("survive", "-f", path, "--out", tmp_path / "out", "--no-score")
    models = [fix.target.name for fix in plan.fixes if fix.kind == Remedy.ADD_NODE]
    nodes = [word for name in models for word in ("--add-node", f"like={name}")]
    run("survive", "-f", path, "--apply", tmp_path / "out/patches", *nodes, "--no-score", "--out", tmp_path / "second")
    second = json.loads((tmp_path / "second/result.json").read_text())["plan"]
    assert (second["changes"], second["decisions"], second["before"]["unsafe_nodes"]) == ([], [], [])


def test_a_patch_that_replaces_a_list_can_be_applied(write, tmp_path):
    selector = {"matchLabels": {"app": "web"}}
    soft = {"topologyKey": k8s.HOSTNAME, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway", "labelSelector": selector}
    workload = k8s.deployment("web", 2, pod_spec={"topologySpreadConstraints": [soft]})
    path = write(k8s.node("a"), k8s.node("b"), *served(workload, "a", "a"))
    run("survive", "-f", path, "--out", tmp_path / "out", "--no-score")
    assert run("survive", "-f", path, "--apply", tmp_path / "out/patches", "-q").startswith("OK")


def test_several_fixes_share_one_new_node(write):
    apps = [obj for name in ("web", "api", "cart") for obj in single(name, "a", "1")]
    plan = gxsim.survive(write(k8s.node("a", cpu="8"), k8s.node("b", cpu="500m"), *apps), sizes=1, score=False).plan
    assert (len(plan.steps), len(plan.new_nodes), plan.after.down_services) == (3, 1, ())


def test_fixes_that_fit_alone_do_not_together_take_the_capacity_of_a_drain(write):
    nodes = [k8s.node("a"), k8s.node("b"), k8s.node("c", cpu="1200m")]
    big = served(k8s.deployment("big", cpu="3", strategy={"type": "Recreate"}), "a")
    path = write(*nodes, *big, *single("web", "c", "600m"), *single("cart", "c", "600m"))
    rows = gxsim.lose(path, "c").tables["advice"].columns
    [options] = set(rows["options"])  # they share one fix
    assert rows["none_with_change_s"] == [0, 0]
    assert not len(gxsim.drain(path, "a", changes=options.split()[1::2], advise=False, with_range=False).pending)


def test_a_replica_that_would_preempt_another_workload_comes_with_a_node(write):
    urgent = k8s.deployment("web", cpu="3", pod_spec={"priorityClassName": "high", "priority": 100})
    others = served(k8s.deployment("blog", 2, cpu="1500m"), "b", "b")
    path = write(k8s.node("a"), k8s.node("b"), k8s.priority_class("high", 100), *served(urgent, "a"), *others)
    rows = {row["object"]: row for row in gxsim.lose(path, "a").tables["advice"].rows()}
    assert (rows["default/blog"]["is_tried"], rows["default/blog"]["options"]) == (True, "--with node=a")
    changes = rows["default/web"]["options"].split()[1::2]
    assert {"node=a", "replica=default/web"} <= set(changes)
    assert not gxsim.whatif(path, changes=changes).difference.newly_pending
    assert gxsim.whatif(path, changes="replica=default/web").difference.newly_pending


def test_a_plan_can_be_verified_on_other_input(write):
    path = write(*NODES, *single("web", "a1"), *single("api", "b1"))
    plan = gxsim.survive(path, sizes=1, score=False).plan
    assert plan.verify(gxsim.load(path)).unfixed == ("default/api", "default/web")


def test_an_hpa_that_cannot_follow_a_failure_gets_a_higher_maximum(tmp_path):
    (patch,) = gxsim.survive(load_cluster(tmp_path, *web(900), cpu_hpa(6)), sizes=1, score=False).plan.patches
    assert (patch.kind, patch.spec["maxReplicas"] > 6) == ("HorizontalPodAutoscaler", True)


def test_repeating_a_node_fix_adds_another_node(write):
    assert len(set(parse_fixes(["node=a1", "node=a1"], gxsim.load(write(*NODES)).cluster))) == 2


@pytest.mark.parametrize(("workload", "is_shown"), [(k8s.stateful_set("db"), True), (k8s.deployment("web"), False)])
def test_an_emergency_action_is_shown_only_if_no_change_prevents_the_outage(write, workload, is_shown):
    path = write(*NODES, *served(workload, "a1"))
    assert ("out-of-service=nodeshutdown" in run("lose", "a1", "-f", path)) == is_shown


def test_an_emergency_action_names_the_only_node_that_it_can_be_for(write):
    assert "kubectl taint node a1 " in run("survive", "-f", write(*NODES, *served(k8s.stateful_set("db"), "a1")))
