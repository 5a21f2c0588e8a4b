"""Replacing one pool, and the cost before and after nodes go."""

import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.capacity.sizing.problem import SizingProblem
from gxsim.analysis.fit.buying.replaced_pool import find_replaced_nodes
from gxsim.cli import app as cli
from gxsim.commands.capacity.size.report.screen import size_answer
from gxsim.commands.report.render import render
from gxsim.errors import ScenarioError
from tests.support import builders as b
from tests.support.answers import foot_of, next_words, screen
from tests.support.gpus import gpu_app, gpu_node
from tests.support.node_pools import app

GROUP, SHAPE = "eks.amazonaws.com/nodegroup", "cpu=8,memory=32Gi,price=0.15EUR"
PRICED = {"annotations": {"gxsim/price": "0.1 EUR"}}  # 73 a month
TAINT = {"key": "db", "effect": "NoSchedule"}


def pool(name, *cpus, **options):
    labels = {GROUP: name, "role": name}
    return [b.node(f"{name}-{i}", cpu=cpu, labels=labels, metadata=PRICED, **options) for i, cpu in enumerate(cpus)]


def runs_in(name, replicas):
    spec = {"nodeSelector": {"role": name}, "tolerations": [TAINT] if name == "db" else []}
    return b.deployment(f"shop/{name}", replicas, cpu="1", pod_spec=spec)


@pytest.fixture
def write(tmp_path):
    return lambda *objects: b.write_list(tmp_path / "cluster.json", objects)


@pytest.fixture
def two_pools(write):
    """The only node of the pool web is full, and has no replacement."""
    return write(*pool("db", "4", "4", "2", taints=[TAINT]), *pool("web", "2"), runs_in("db", 6), runs_in("web", 2))


def read_costs(result):
    return {row["which"]: (row["nodes"], row["cost_per_month"]) for row in result.cost.rows()}


def test_new_nodes_take_the_labels_and_taints_of_the_pool(two_pools):
    result = gxsim.size(two_pools, SHAPE, replace_pool="db", survive="node=0")
    kept, new = result.state.nodes
    assert (kept.name, new.labels["role"], [taint.key for taint in new.taints]) == ("web-0", "db", ["db"])
    assert read_costs(result) == {"before": (4, 292), "added": (1, 109.5), "removed": (3, 219), "after": (2, 182.5)}
    assert result.verdict is Verdict.OK
    assert "a month instead of" in render(result).headline


@pytest.mark.slow
def test_another_pool_without_spare_capacity_does_not_block_the_plan(two_pools):
    result = gxsim.size(two_pools, SHAPE, replace_pool="db", survive="node")
    assert (result.passed, result.added_nodes, result.verification.added) == (True, 2, None)


def test_pods_of_the_pool_must_fit_the_shape(two_pools):
    result = gxsim.size(two_pools, "cpu=500m,memory=4Gi", replace_pool="db")
    assert (result.passed, result.cost) == (False, None)


def test_a_pool_whose_pods_fit_elsewhere_needs_no_node(write):
    result = gxsim.size(write(*pool("a", "2"), *pool("b", "8"), b.deployment("shop/web", 4, cpu="1")), replace_pool="a")
    assert (result.passed, read_costs(result)["after"]) == (True, (1, 73))


@pytest.mark.parametrize(
    ("options", "message"),
    [({"replace_pool": "dbs"}, "there is no pool 'dbs'"), ({"replace_pool": "db", "new_nodes": True}, "combined")],
)
def test_invalid_pools(two_pools, options, message):
    with pytest.raises(ScenarioError, match=message):
        gxsim.size(two_pools, **options)


def test_control_plane_nodes_are_never_replaced(write):
    server = b.node("server", labels={"node-role.kubernetes.io/control-plane": "true"})
    assert find_replaced_nodes(gxsim.load(write(server, b.node("a"))).cluster, "workers") == {"a"}
    with pytest.raises(ScenarioError, match="only control-plane nodes"):
        find_replaced_nodes(gxsim.load(write(server)).cluster, "workers")


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "before", "after"),
    [
        ({"new_nodes": True, "survive": "node=0"}, 219, 109.5),
        ({}, 219, 146),
        ({"remove_node": "a-2", "set": "node/*:metadata.annotations[gxsim/price]=0.2EUR"}, 438, 292),
    ],
)
def test_todays_cost_is_given_whenever_nodes_go(write, options, before, after):
    costs = read_costs(
        gxsim.size(write(*pool("a", "4", "4", "2"), b.deployment("shop/web", 3, cpu="1")), SHAPE, **options)
    )
    assert (costs["before"], costs["after"][1]) == ((3, before), after)


def test_added_nodes_alone_have_no_comparison(write):
    assert gxsim.size(write(*pool("a", "2"), b.deployment("shop/web", 3, cpu="1")), SHAPE).cost is None


@pytest.mark.slow
def test_a_pod_that_crashes_today_adds_no_outage(write):
    objects = app("web", ["a-0"], cpu="1")
    [pod] = (entry for entry in objects if entry["kind"] == "Pod")
    name = pod["spec"]["containers"][0]["name"]
    crashing = {"name": name, "ready": False, "restartCount": 9, "state": {"waiting": {"reason": "CrashLoopBackOff"}}}
    pod["status"] |= {"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [crashing]}
    path = write(*b.snapshot(*pool("a", "4", "2", ready=True)), *objects)
    assert gxsim.size(path, SHAPE, replace_pool="a", survive="node").verification.added is None


@pytest.mark.slow_variations
@pytest.mark.parametrize("options", [("--replace-pool", "db"), ("--new-nodes",)])
def test_a_replacement_without_spare_capacity_leads_to_one_with_it(write, options):
    path = write(*pool("db", "4", "2"), b.deployment("shop/web", 5, cpu="1"))
    result = CliRunner().invoke(cli, ["size", "-f", str(path), "--shape", SHAPE, *options], catch_exceptions=False)
    command = foot_of(result.output)["Next"].partition(": ")[2].replace("\\ ", "")
    assert command.startswith("gxsim size --survive node")
    assert " ".join(options) in command


@pytest.mark.slow
def test_a_shape_without_a_price_has_no_comparison(two_pools):
    foot = size_answer(gxsim.size(two_pools, "cpu=8,memory=32Gi", replace_pool="db")).foot
    assert any(sentence.startswith("The new nodes have no price") for sentence in foot.not_checked)


def test_only_workloads_that_can_run_in_the_pool_are_sized(two_pools):
    case = gxsim.load(two_pools)
    problem = SizingProblem(case, [SHAPE], verifier=None, new_nodes=False, replaced={"db-0", "db-1", "db-2"})
    assert problem._unsized_workloads == {"shop/web"}


def test_a_workload_that_needs_the_gpus_of_another_pool_is_not_sized(write):
    def find_unsized(*nodes):
        case = gxsim.load(write(*pool("web", "4", "2"), *nodes, runs_in("web", 1), gpu_app("ml/train")))
        return SizingProblem(case, [SHAPE], None, new_nodes=False, replaced={"web-0", "web-1"})._unsized_workloads

    assert find_unsized(gpu_node("gpu")) == {"ml/train"}
    assert find_unsized() == set()  # the new shape may have GPUs


@pytest.mark.slow
def test_a_replacement_with_spare_capacity_leads_to_the_drain_of_the_old_nodes(two_pools):
    result = gxsim.size(two_pools, SHAPE, replace_pool="db", survive="node")
    assert next_words(result) == ["drain", "pool/db", "--all"]


@pytest.mark.parametrize(
    ("min_available", "on", "blocks"), [(2, "db-0", True), (1, "db-0", False), (2, "web-0", False)]
)
def test_a_pdb_that_blocks_the_drain_of_the_old_nodes_is_named(write, min_available, on, blocks):
    nodes = [*pool("db", "4", "2", ready=True), *pool("web", "8", ready=True)]
    objects = [*b.snapshot(*nodes, b.pdb("shop/api", minAvailable=min_available)), *app("api", [on, on], cpu="1")]
    result = gxsim.size(write(*objects), SHAPE, replace_pool="db")
    assert result.drain_blockers == (("shop/api",) if blocks else ())
    assert (result.verdict is gxsim.Verdict.WARNING) is blocks
    assert ("blocks the drain" in screen(result)) is blocks
