"""A replay follows the needs of the steps, and skips what the cluster has already."""

from dataclasses import fields
from pathlib import Path

import pytest
import yaml
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.fixes.advice.plan_steps import NamedStep
from gxsim.analysis.fixes.advice.whole_plan import WholePlan
from gxsim.analysis.fixes.edits import edits
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER
from gxsim.analysis.fixes.edits.plans import OrderedStep, list_rounds
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.edit import Edit
from gxsim.cli import app
from gxsim.model.spec.plan import PlanChange
from gxsim.report.common.changed import describe_changes
from gxsim.report.common.plan_file import plan_file
from tests.support import builders as k8s
from tests.support.cases import remedy_clusters as clusters

NODES = [k8s.node("a1", zone="a", cpu="4"), k8s.node("a2", zone="a", cpu="8"), k8s.node("b1", zone="b", cpu="2")]
QUOTA = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "10"}})
SHOP = [*NODES, QUOTA, k8s.deployment("shop/web", 2, cpu="100m"), k8s.deployment("shop/cart", 1, cpu="100m")]
IN_ZONE_A = {"topology.kubernetes.io/zone": "a"}


@pytest.fixture(autouse=True)
def _in_own_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def step(name, *changes, **others):
    return {"name": name, "changes": [dict([change.split(" ", 1)]) for change in changes], **others}


def write_plan(*steps):
    document = {"apiVersion": "gxsim/v1alpha1", "kind": "Plan", "spec": {"steps": list(steps)}}
    Path("plan.yaml").write_text(yaml.safe_dump(document))


def replay(objects, *steps, **others):
    write_plan(*steps)
    case = gxsim.load(objects) if isinstance(objects, list) else objects
    return Revision.first(case, finds_outages=False).apply_changes({"apply": "plan.yaml", **others})


def count_replicas(revision):
    return {item.name: item.replicas for item in revision.case.cluster.workloads if item.kind == "Deployment"}


def test_a_step_takes_every_change_option():
    assert tuple(field.name for field in fields(PlanChange)) == CHANGE_ORDER


@pytest.mark.parametrize(
    ("steps", "problem"),
    [
        ({"web": ["quota"]}, "step web needs quota, which the plan lacks"),
        ({"web": ["web"]}, "circular: web needs web"),
        ({"a": ["b"], "b": ["c"], "c": ["a"]}, "a needs b"),
    ],
)
def test_a_missing_or_circular_need_is_refused_by_name(steps, problem):
    with pytest.raises(gxsim.ScenarioError, match=problem) as raised:
        replay(SHOP, *(step(name, "scale shop/web=3", needs=needs) for name, needs in steps.items()))
    assert raised.value.path.startswith("plan.yaml:")


def test_two_steps_cannot_share_a_name():
    with pytest.raises(gxsim.ScenarioError, match="two steps are named web"):
        replay(SHOP, step("web", "scale shop/web=3"), step("web", "scale shop/web=4"))


def test_the_stages_of_one_round_are_merged_together(monkeypatch):
    batch_counts, merge = [], edits.merge_documents
    monkeypatch.setattr(
        edits, "merge_documents", lambda batches, *others: batch_counts.append(len(batches)) or merge(batches, *others)
    )
    for name, replicas in (("mail", 1), ("search", 3)):
        k8s.write_yaml(f"{name}.yaml", [k8s.deployment(f"shop/{name}", replicas, cpu="100m")])
    stages = [step(name, f"apply {name}.yaml", effort="Migration") for name in ("mail", "search")]
    assert count_replicas(replay(SHOP, *stages)) == {"web": 2, "cart": 1, "mail": 1, "search": 3}
    assert batch_counts == [1, 1, 2]  # each is first compared with the cluster by itself


def test_a_step_follows_its_needs_wherever_it_is_listed():
    later = step("later", "set shop/web:spec.replicas=5", needs=["first"])
    assert count_replicas(replay(SHOP, later, step("first", "scale shop/web=3")))["web"] == 5


def test_only_stages_and_needs_against_the_usual_order_start_a_round():
    limit, replica, removal = Change("set", "quota"), Change(WITH, "replica"), Change("remove_node", "a")
    install, retire = Change("apply", "install"), Change("apply", "retire")
    steps = [
        OrderedStep("removal", (), (removal,)),
        OrderedStep("quota", (), (limit,)),
        OrderedStep("replica", ("quota",), (replica,)),
        OrderedStep("install", (), (install,), is_stage=True),
        OrderedStep("retire", ("install",), (retire,), is_stage=True),
    ]
    assert list_rounds([steps]) == [[limit, replica], [install], [retire, removal]]


@pytest.mark.parametrize(("objects", "rounds"), [(100, 21), (1, 50)])
def test_a_long_chain_of_needs_gets_further_rounds_only_for_the_same_object(objects, rounds):
    steps = []
    for number in range(100):
        name = f"shop/web-{number % objects}"
        change = Change("scale", f"{name}=2") if number % 2 else Change("set", f"{name}:spec.replicas=1")
        steps.append(OrderedStep(str(number), (str(number - 1),) if number else (), (change,)))
    assert len(list_rounds([steps])) == rounds


@pytest.mark.parametrize(
    ("change", "is_done"),
    [
        ("with replica=shop/web", True),
        ("with replica=shop/cart", False),
        ("with uncordon=a1", True),
        ("with up=a1", True),
        ("scale shop/web=2", True),
        ("scale shop/web=1", False),
        ("set shop/web:spec.template.spec.containers[0].resources.requests.cpu=0.1", True),
        ("set shop/web:spec.template.spec.containers[0].resources={}", False),
        ("set shop/quota/cap:spec.hard[pods]=9", True),
        ("set shop/quota/cap:spec.hard[pods]=11", False),
        ("remove-node gone", True),
        ("remove-node b1", False),
    ],
)
def test_a_step_that_the_input_has_is_done(change, is_done):
    [record] = replay(SHOP, step("only", change)).changes
    assert record.plan.done == is_done


@pytest.mark.slow
def test_a_remedy_is_done_once_its_object_no_longer_calls_for_it():
    remedy = step("instances", "with remedy=instances:pg/main")
    first = replay(clusters.load(*clusters.cnpg()), remedy)
    assert [revision.changes[0].plan.done for revision in (first, replay(first.case, remedy))] == [0, 1]
    with pytest.raises(gxsim.ScenarioError, match="if it is done already, delete the step"):
        replay(first.case, step("instances", "with remedy=instances:pg/other"))


def test_only_a_step_without_a_name_lowers_a_quota():
    lower = step("quota", "set shop/quota/cap:spec.hard[pods]=9")
    effects = [replay(SHOP, item).changes[0].has_effect for item in (lower, lower | {"name": ""})]
    assert effects == [False, True]


def test_the_answer_counts_and_names_the_steps_that_are_done():
    web = step("web", "with replica=shop/web", assumes=["web is stateless"])
    revision = replay(SHOP, web, step("cart", "with replica=shop/cart", assumes=["cart is stateless"]))
    assert "1 of 2 steps is done: web." in describe_changes(revision.changes)
    assert revision.changes[0].plan.assumes == ("cart is stateless",)


def test_a_step_is_not_done_if_another_option_undoes_it():
    revision = replay(SHOP, step("web", "with replica=shop/web"), scale="shop/web=1")
    assert (revision.changes[0].plan.done, count_replicas(revision)["web"]) == (0, 2)


@pytest.mark.parametrize("changes", [["with node=a1"] * 2, ["add-node like=a1,count=2"]])
@pytest.mark.parametrize(("total", "added"), [(2, 0), (3, 1), (4, 2), (9, 2)])
def test_a_step_adds_only_the_nodes_that_its_total_lacks(changes, total, added):
    plan = replay(SHOP, step("nodes", *changes, totalNodes=total, nodeLabels=IN_ZONE_A)).changes[0].plan
    assert (plan.after.nodes - plan.before.nodes, plan.done) == (added, not added)


def server(name, cpu="16", memory="64Gi", gpus=0, labels=frozendict(), **fields):
    labels = {"node.kubernetes.io/instance-type": "rke2", **labels}
    node = k8s.node(name, zone="a", cpu=cpu, memory=memory, labels=labels, **fields)
    node["status"]["allocatable"] |= {"nvidia.com/gpu": str(gpus)} if gpus else {}
    return node


FOR_DATABASES = [{"key": "db", "effect": "NoSchedule"}]
SERVERS = [server("small"), server("large", "48"), server("gpu", gpus=2), server("db", taints=FOR_DATABASES)]


@pytest.mark.parametrize(("option", "prefix"), [(WITH, "node="), ("add_node", "like=")])
@pytest.mark.parametrize(
    ("bought", "done"),
    [
        (server("new"), ["small"]),
        (server("new", "15900m", "62Gi"), ["small"]),
        (server("new", "48"), ["large"]),
        (server("new", gpus=2), ["gpu"]),
        (server("new", taints=FOR_DATABASES), ["db"]),
        (server("new", memory="32Gi"), []),
        (server("new", gpus=1), []),
    ],
)
def test_a_node_counts_only_for_the_step_with_its_pool_and_size(option, prefix, bought, done):
    names = [node["metadata"]["name"] for node in SERVERS]
    steps = tuple(NamedStep(name=name, text="", changes=(Change(option, prefix + name),)) for name in names)
    written = yaml.safe_load(plan_file(WholePlan(steps), gxsim.load(SERVERS))["plan.yaml"])["spec"]["steps"]
    plan = replay([*SERVERS, bought], *written).changes[0].plan
    assert (list(plan.done_names), plan.after.nodes - plan.before.nodes) == (done, len(names) - len(done))


@pytest.mark.parametrize("key", ["eks.amazonaws.com/nodegroup", "selected-by-pods"])
@pytest.mark.parametrize(("pool", "done"), [("fast", 1), ("slow", 0)])
def test_a_node_needs_the_labels_of_the_planned_pool(key, pool, done):
    objects = [server(name, labels={key: name}) for name in ("fast", "slow")]
    objects.append(k8s.deployment("shop/web", pod_spec={"nodeSelector": {"selected-by-pods": "fast"}}))
    steps = (NamedStep(name="nodes", text="", changes=(Change(WITH, "node=fast"),)),)
    written = yaml.safe_load(plan_file(WholePlan(steps), gxsim.load(objects))["plan.yaml"])["spec"]["steps"]
    assert replay([*objects, server("new", labels={key: pool})], *written).changes[0].plan.done == done


def test_the_resources_of_a_step_must_be_quantities():
    with pytest.raises(gxsim.ScenarioError, match="nodeResources: cpu"):
        replay(SHOP, step("nodes", "with node=a1", totalNodes=2, nodeResources={"cpu": "many"}))


OLD, NEW = k8s.deployment("shop/db"), k8s.deployment("shop/db-ha", 3)
NEW["metadata"]["annotations"] = {"gxsim/replaces": "db"}
TUNED = NEW | {"spec": NEW["spec"] | {"replicas": 5}}
BRIDGE = k8s.service("shop/bridge")


@pytest.mark.parametrize(
    ("objects", "done", "replicas"),
    [
        ([OLD], 0, 3),
        ([], 0, 3),
        ([OLD, BRIDGE], 1, 3),
        ([OLD, TUNED], 2, 5),
        ([TUNED], 3, 5),
    ],
)
def test_a_migration_is_judged_by_its_latest_finished_stage(objects, done, replicas):
    deletions = [{key: obj[key] for key in ("apiVersion", "kind", "metadata")} for obj in (OLD, BRIDGE)]
    stages = {"prepare": [BRIDGE], "install": [NEW], "retire": [obj | {"$patch": "delete"} for obj in deletions]}
    steps = []
    for name, documents in stages.items():
        Path(f"{name}.yaml").write_text(yaml.safe_dump_all(documents))
        steps.append(step(name, f"apply {name}.yaml", effort="Migration", needs=[item["name"] for item in steps[-1:]]))
    revision = replay([*NODES, *objects], *steps)
    assert (revision.changes[0].plan.done, count_replicas(revision)) == (done, {"db-ha": replicas})
    assert not revision.case.cluster.services


@pytest.mark.parametrize(("has_client", "done"), [(False, 0), (True, 1)])
def test_a_service_that_replaces_another_does_not_finish_its_stage(has_client, done):
    service = k8s.with_metadata(BRIDGE, annotations={"gxsim/replaces": "old"})
    client = k8s.deployment("shop/client", 1)
    Path("stage.yaml").write_text(yaml.safe_dump_all([service, client]))
    objects = [*NODES, service, client] if has_client else [*NODES, BRIDGE]
    assert replay(objects, step("only", "apply stage.yaml", effort="Migration")).changes[0].plan.done == done


def test_many_changes_share_a_rollout_unless_they_restart_a_workload():
    sites = [k8s.deployment(f"wiki/site-{number}", 0) for number in range(25)]
    steps = [step(f"site-{number}", f"scale wiki/site-{number}=1") for number in range(25)]
    revision = replay([*NODES, *sites], *steps, step("again", "scale wiki/site-0=0", "scale wiki/site-0=2"))
    assert (len(revision.since(revision.origin)), sum(count_replicas(revision).values())) == (2, 26)


def test_a_long_chain_of_revisions_needs_no_recursion():
    first = Revision.first(gxsim.load([NODES[0], k8s.deployment("shop/web")]), finds_outages=False)
    last = first.apply_edits([Edit(name="nothing", is_in_place=True)] * 1100).in_worst_orders(first)
    assert (count_replicas(last), len(last.since(last.origin))) == ({"web": 1}, 1100)


def test_a_step_sets_a_field_of_the_model():
    write_plan(step("start", "set model:kubelet.start=7s"))
    path = str(k8s.write_list(Path("shop.json"), SHOP))
    assert gxsim.cluster(path).apply("plan.yaml").case.model.kubelet.start_s == 7
    result = CliRunner().invoke(app, ["place", "-f", path, "--apply", "plan.yaml"], catch_exceptions=False)
    assert "model:kubelet.start=7s" in result.stdout
    assert "no effect" not in result.stdout
