"""Every command that takes a node also takes a pool, a zone or a pattern."""

from collections import Counter

import pytest

import gxsim
from gxsim.analysis.capacity.changes import change_input
from gxsim.analysis.fit.buying.offers import build_offers
from gxsim.analysis.fixes.remediation.fixes import parse_fixes
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.model.k8s.node import zone_of
from gxsim.simulation.reasons import ReasonCode
from tests.support.answers import advises, fix_of, options_of
from tests.support.builders import deployment, document, node, running, service, snapshot, write_yaml
from tests.support.node_pools import autoscaler_status, eks_node, karpenter_node, node_pool

POOL = "karpenter.sh/nodepool"
JOBS = ["jobs-1", "jobs-2", "jobs-3", "jobs-4"]
WEB = ["web-1", "web-2"]


def build_objects():
    worker = deployment("shop/worker", 2, cpu="1", pod_spec={"nodeSelector": {POOL: "jobs"}})
    return snapshot(
        karpenter_node("jobs-1", "jobs", zone="a", cpu="8"),
        karpenter_node("jobs-2", "jobs", zone="a"),
        karpenter_node("jobs-3", "jobs", zone="a"),
        karpenter_node("jobs-4", "jobs", zone="b"),
        node_pool("jobs", limits={"cpu": "34"}),
        eks_node("web-1", "web", zone="b"),
        eks_node("web-2", "web", zone="c"),
        autoscaler_status(web=(1, 2, 3)),
        *running(worker, ["jobs-1", "jobs-4"]),
        *running(deployment("shop/site", 2, cpu="1"), WEB),
    )


@pytest.fixture(scope="module")
def path(tmp_path_factory):
    return write_yaml(tmp_path_factory.mktemp("pools") / "c.yaml", build_objects())


@pytest.fixture(scope="module")
def cluster(path):
    return gxsim.cluster(path)


def list_nodes(cluster):
    return sorted(node.name for node in cluster.case.cluster.nodes)


def list_groups(cluster):
    return [group.name for group in cluster.case.cluster.node_pools]


@pytest.mark.slow
def test_a_retired_pool_launches_no_node_even_after_a_later_edit(cluster):
    retired = cluster.remove("pool/jobs").scale("shop/worker", 3)
    assert (list_nodes(retired), list_groups(retired)) == (WEB, ["web"])
    assert len(retired.place().answer.beginning.pending) == 3


@pytest.mark.slow
def test_the_autoscaler_replaces_nodes_that_a_pattern_removes(cluster):
    remaining = cluster.remove("jobs-*")
    assert set(list_nodes(remaining)).isdisjoint(JOBS)
    assert len(list_nodes(remaining)) > len(WEB)
    assert list_nodes(remaining.remove("pool/jobs")) == WEB


@pytest.mark.slow
def test_a_retired_node_group_does_not_return_from_the_status_of_its_autoscaler(cluster):
    assert list_groups(cluster.remove("pool/web").scale("shop/site", 3)) == ["jobs"]


@pytest.mark.slow
def test_removing_a_zone_keeps_the_groups(cluster):
    remaining = cluster.remove("zone/b")
    assert list_nodes(remaining) == ["jobs-1", "jobs-2", "jobs-3", "web-2"]
    assert list_groups(remaining) == list_groups(cluster)


@pytest.mark.slow
def test_new_nodes_have_the_commonest_shape_and_fill_the_emptiest_zone(cluster):
    added = [node for node in cluster.add_nodes("pool/jobs", 3).case.cluster.nodes if node.name not in JOBS + WEB]
    assert Counter(map(zone_of, added)) == {"b": 2, "a": 1}
    assert {node.allocatable["cpu"] for node in added} == {4000}


@pytest.mark.slow
@pytest.mark.parametrize(("pool", "count", "limit"), [("jobs", 4, "34 CPU"), ("web", 2, "3 nodes")])
def test_new_nodes_stay_within_the_limit_of_the_autoscaler(cluster, pool, count, limit):
    assert len(list_nodes(cluster.add_nodes(f"pool/{pool}", count - 1))) == 6 + count - 1
    with pytest.raises(gxsim.ScenarioError, match=limit):
        cluster.add_nodes(f"pool/{pool}", count)


@pytest.mark.slow
def test_repeated_fixes_add_nodes_to_the_emptiest_zone(cluster):
    fixes = parse_fixes(["node=pool/jobs"] * 3, cluster.case.cluster)
    assert [fix.target.name for fix in fixes] == ["jobs-4", "jobs-4", "jobs-2"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("text", "names"), [("pool/web", WEB), ("zone/b", ["jobs-4", "web-1"]), ("node/*-2", ["jobs-2", "web-2"])]
)
def test_a_field_is_set_in_each_node(cluster, text, names):
    nodes = cluster.set(text, "metadata.labels.rack", "r1").case.cluster.nodes
    assert sorted(node.name for node in nodes if "rack" in node.labels) == names


@pytest.mark.slow
def test_a_workload_in_a_namespace_called_pool_comes_first(tmp_path):
    objects = [node("a", labels={POOL: "web"}), deployment("pool/web", 1)]
    cluster = gxsim.cluster(write_yaml(tmp_path / "c.yaml", objects))
    assert len(cluster.set("pool/web", "spec.replicas", 2).pods) == 2
    assert [target.kind for target in cluster.lose("pool/web", advise=False).answer.targets] == ["Deployment"]


@pytest.mark.slow
@pytest.mark.parametrize(("text", "names"), [("pool/web", WEB), ("web-*", WEB), ("zone/b", ["jobs-4", "web-1"])])
def test_all_named_nodes_fail_at_once(path, text, names):
    answer = gxsim.lose(path, text, advise=False)
    assert sorted(answer.state.nodes[row].name for target in answer.targets for row in target.nodes) == names


@pytest.mark.slow
def test_a_fault_hits_the_nodes_that_its_pool_has_when_it_starts(tmp_path):
    scale = {"kind": "Operation", "action": "scale", "at": "1m", "parameters": {"replicas": 22}}
    scale["selector"] = {"workloads": ["shop/worker"]}
    stop = {"name": "stop", "kind": "NodeChaos", "action": "node-stop", "at": "10m"}
    stop["selector"] = {"nodes": ["pool/jobs"]}
    scenario = document("Scenario", "s", horizon="11m", faults=[scale, stop])
    state = gxsim.simulate(gxsim.load(write_yaml(tmp_path / "c.yaml", [*build_objects(), scenario]))).state
    down = {node.name for row, node in enumerate(state.nodes) if state.node_down[row]}
    assert down > set(JOBS)
    assert down.isdisjoint(WEB)


@pytest.mark.slow
def test_a_pool_is_offered_in_each_of_its_zones(cluster):
    offers, _ = build_offers(["pool/jobs,max=2"], cluster.case)
    assert [(offer.like, offer.max_nodes) for offer in offers] == [("jobs-2", 2), ("jobs-4", 2)]


@pytest.mark.slow
def test_size_plans_without_a_retired_pool(cluster):
    changed = change_input(cluster.case, {"remove_node": ["pool/web"], "grow": []})
    assert sorted(node.name for node in changed.removed_nodes) == WEB
    assert [group.name for group in changed.case.cluster.node_pools] == ["jobs"]


@pytest.mark.slow
def test_a_plan_buys_no_node_for_a_retired_pool(path):
    plan = gxsim.forecast(
        path, growth="10%/month", remove_node="pool/web@2027-04", start="2027-01-01", horizon_days=600
    ).plan
    assert {entry.nodes for entry in plan.pool_months if entry.pool == "web" and entry.month >= 3} <= {0}
    assert "pool/web" in plan.changes_until(plan.months)["remove_node"]
    assert any(step.nodes > 0 and step.subject == "jobs" for step in plan.steps)


def list_pool_causes(plan):
    return {row.why.object for row in plan.obstacles.records() if row.why.code is ReasonCode.POOL_DRAINED}


@pytest.mark.slow
def test_draining_a_whole_pool_blames_the_pool_for_the_pods_that_need_it(path):
    plan = gxsim.drain(path, "pool/jobs", autoscaling=False, advise=False, with_range=False)
    assert (plan.pool, sorted(plan.nodes.columns["node"]), list_pool_causes(plan)) == ("jobs", JOBS, {"jobs"})
    [risk] = render(plan).risks
    assert risk.subjects == ["shop/worker"]
    assert "pool/jobs --all --surge 1" in fix_of(risk)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("nodes", "autoscaling", "pool"), [("pool/web", False, "web"), ("zone/a", False, ""), ("jobs-*", True, "jobs")]
)
def test_a_pool_is_no_cause_if_its_pods_find_another_node(path, nodes, autoscaling, pool):
    plan = gxsim.drain(path, nodes, autoscaling=autoscaling, advise=False, with_range=False)
    assert (plan.pool, list_pool_causes(plan)) == (pool, set())


@pytest.mark.slow
@pytest.mark.parametrize("only", [{"nodes": "pool/web"}, {"selector": "eks.amazonaws.com/nodegroup=web"}])
def test_an_upgrade_of_one_pool_leaves_the_others_alone(path, only):
    plan = gxsim.upgrade(path, surge=1, advise=False, **only)
    assert (plan.pool, list(plan.nodes.columns["node"])) == ("web", WEB)
    assert all(pod.startswith("shop/site") for pod in plan.pods.columns["pod"])


@pytest.mark.slow
def test_spreading_over_nodes_is_no_fix_for_the_failure_of_a_pool(path):
    [risk] = render(gxsim.lose(path, "pool/jobs", advise=False)).risks
    assert (risk.name, advises(risk, Remedy.POOL_SPREAD)) == ("shop/worker", True)


@pytest.mark.parametrize("services", [[], [service("shop/single")]])
@pytest.mark.parametrize(("target", "needs_pool"), [("pool/web", True), ("web-1", False)])
def test_a_second_replica_needs_a_second_pool_only_if_the_pool_fails(tmp_path, services, target, needs_pool):
    objects = [*build_objects(), *running(deployment("shop/single", 1, cpu="100m"), ["web-1"]), *services]
    risks = render(gxsim.lose(write_yaml(tmp_path / "c.yaml", objects), target, advise=False)).risks
    [single] = (risk for risk in risks if risk.name == "shop/single")
    assert advises(single, Remedy.POOL_SPREAD) == needs_pool
    assert ("spread=shop/single" in options_of(single)) == bool(services and not needs_pool)


@pytest.mark.slow
def test_size_buys_no_more_of_a_pool_than_its_autoscaler_allows(path):
    result = gxsim.size(path, shapes=["pool/web"], scale="shop/site=50")
    assert result.state is None
    assert [(row["pool"], row["limit"]) for row in result.pool_limits.rows()] == [("web", 3)]


@pytest.mark.slow
def test_a_plan_raises_the_limit_of_a_pool_that_it_outgrows(path):
    plan = gxsim.forecast(path, growth="20%/month", shapes=["pool/web"], start="2027-01-01", horizon_days=600).plan
    assert "web" in {step.subject for step in plan.steps if step.kind == "pool-limit"}
