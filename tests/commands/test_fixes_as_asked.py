"""Causes and fixes follow the failure as it was asked, and the evidence of its run."""

import math

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation.causes import BlockingPdb
from gxsim.analysis.fixes.remediation.propose import propose_fix
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.unblock import FIRST_STEP
from gxsim.commands.report.render import render
from tests.support import builders as k8s
from tests.support.answers import fixes, risks

CAPACITY_TYPE = "eks.amazonaws.com/capacityType"
SPOT = f"{CAPACITY_TYPE}=SPOT"
RESERVED = [{"key": "team", "value": "ml", "effect": "NoSchedule"}]
MIXED = [
    k8s.node("base", cpu="8", labels={CAPACITY_TYPE: "ON_DEMAND", "pool": "base"}),
    *(k8s.node(f"spot-{i}", labels={CAPACITY_TYPE: "SPOT", "pool": "cheap"}) for i in (1, 2)),
]


def app(replicas, key="shop/web", cpu="100m", memory=None, **pod_spec):
    return [k8s.deployment(key, replicas, cpu=cpu, memory=memory, pod_spec=pod_spec), k8s.service(key)]


def find_fix(result, rule):
    return next(finding.fix for finding in result.all_findings if finding.rule == rule)


@pytest.mark.parametrize(
    ("options", "is_reclaim"),
    [
        ({"selector": SPOT}, True),
        ({"selector": SPOT, "duration_s": "1h"}, False),
        ({"selector": "pool=cheap"}, False),
        ({"targets": ["spot-1", "spot-2"]}, False),
        ({"targets": ["spot-1", "spot-2"], "reclaim": True}, True),
        ({"selector": "pool=cheap", "reclaim": True}, True),
        ({"selector": SPOT, "reclaim": False}, False),
    ],
)
def test_a_spot_label_or_reclaim_gives_the_nodes_their_notice(options, is_reclaim):
    result = gxsim.lose([*MIXED, *app(2, nodeSelector={"pool": "cheap"})], advise=False, **options)
    assert [target.is_reclaimed for target in result.targets] == [is_reclaim] * 2
    assert (result.outages[0].start_s > 60) == is_reclaim


@pytest.mark.parametrize(
    ("target", "reclaim", "event"),
    [("spot-*", True, "a spot reclaim of"), ("spot-*", None, "a crash of"), ("base", False, "losing")],
)
def test_the_headline_says_whether_spot_nodes_had_their_notice(target, reclaim, event):
    result = gxsim.lose([*MIXED, *app(2, nodeSelector={"pool": "cheap"})], target, reclaim=reclaim, advise=False)
    assert event in render(result, with_fixes=False).headline.lower()


def test_a_reclaimed_zone_keeps_serving_during_the_notice():
    nodes = [k8s.node("a1", zone="a"), k8s.node("a2", cpu="2", zone="a"), k8s.node("b1", cpu="8", zone="b")]
    result = gxsim.lose([*nodes, *app(2, nodeSelector={k8s.ZONE: "a"})], "zone/a", reclaim=True, advise=False)
    assert result.outages[0].start_s > 60
    assert result.unavailability.is_reclaim


@pytest.mark.parametrize(
    ("options", "problem"),
    [({"targets": "spot-1", "duration_s": "1h"}, "never returns"), ({"targets": "shop/deploy/web"}, "is not a node")],
)
def test_a_reclaim_takes_only_nodes_and_no_duration(options, problem):
    with pytest.raises(gxsim.ScenarioError, match=problem):
        gxsim.lose([*MIXED, *app(2)], reclaim=True, **options)


def test_an_on_demand_node_that_a_capacity_type_selects_crashes():
    result = gxsim.lose([*MIXED, *app(2)], selector=f"{CAPACITY_TYPE}=ON_DEMAND", advise=False)
    assert [target.is_reclaimed for target in result.targets] == [False]


@pytest.mark.slow_variations
def test_a_new_node_must_not_match_the_selector():
    cluster = [*MIXED, *app(4, cpu="3")]
    assert gxsim.lose(cluster, ["spot-1", "spot-2"], advise=False).propose_for_pending().new_nodes != ["base"] * 2
    assert gxsim.lose(cluster, selector="pool=cheap", advise=False).propose_for_pending().new_nodes == ["base"]


@pytest.mark.parametrize(
    ("label", "remedy"),
    [({"pool": "cheap"}, Remedy.ON_DEMAND_NODE), ({CAPACITY_TYPE: "SPOT"}, Remedy.FAILED_SELECTION)],
)
def test_no_copy_is_offered_if_all_nodes_of_a_pod_match_the_selector(label, remedy):
    result = gxsim.lose([*MIXED, *app(2, nodeSelector=label)], selector="pool=cheap", advise=False)
    proposal = result.propose_for_pending()
    assert (proposal.remedy, proposal.new_nodes) == (remedy, [])


@pytest.mark.slow
def test_the_advice_has_no_copy_that_would_fail_with_the_other_nodes():
    result = gxsim.lose([*MIXED, *app(2, nodeSelector={"pool": "cheap"})], selector="pool=cheap")
    [advice] = result.tables["advice"].rows()
    assert (advice["options"], "on-demand node" in advice["change"]) == ("", True)


@pytest.mark.slow
@pytest.mark.parametrize(("namespace", "names"), [("shop", ["shop/web"]), ("staging", [])])
def test_survive_shows_a_spot_outage_of_production(namespace, names):
    on_spot = app(2, f"{namespace}/web", nodeSelector={CAPACITY_TYPE: "SPOT"})
    result = gxsim.survive([*MIXED, *app(3, "shop/api"), *on_spot], sizes=1, score=False)
    answer = render(result)
    assert [impact.name for impact in result.spot_outages] == names
    assert any(f"{name}: down in a Spot reclaim" == block.title for name in names for block in answer.blocks) == bool(
        names
    )
    assert "on-demand nodes" in fixes(answer)


def spread(key):
    rule = {"topologyKey": key, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [rule | {"labelSelector": {"matchLabels": {"app": "web"}}}]}


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("memory", "rules", "warns"),
    [
        ("6Gi", {}, True),
        ("1Gi", spread(k8s.ZONE), True),
        ("6Gi", spread(k8s.ZONE), True),
        ("6Gi", {"affinity": k8s.anti_affinity("web")}, True),
        ("1Gi", {"affinity": k8s.anti_affinity("web")}, False),
        ("1Gi", {}, False),
    ],
)
def test_a_second_blocker_never_hides_a_lack_of_n_minus_1(memory, rules, warns):
    nodes = [k8s.node(name, cpu=cpu, zone=name) for name, cpu in zip("abc", "448", strict=True)]
    result = gxsim.check([*nodes, *app(3, memory=memory, **rules)])
    assert any(finding.rule == "capacity" for finding in result.all_findings) == warns


@pytest.mark.slow_variations
@pytest.mark.parametrize("searches", [0, 1])
@pytest.mark.parametrize("blocker", ["quota", "strategy"])
def test_the_fix_for_a_rollout_says_if_it_is_only_a_first_step(monkeypatch, blocker, searches):
    monkeypatch.setattr("gxsim.analysis.fixes.remediation.unblock.MAX_REPLICA_SEARCHES", searches)
    cluster = [k8s.node("a", cpu="5"), k8s.node("b"), *app(2, cpu="3")]
    quotas = [k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "2"}})] if blocker == "quota" else []
    fix = find_fix(gxsim.check([*cluster, *quotas]), blocker)
    with_capacity = fix.candidates[-1] if blocker == "strategy" else fix  # a setting before it needs no further step
    assert (FIRST_STEP in str(with_capacity)) == (not searches)


def test_single_replicas_do_not_use_up_the_searches_of_a_rollout(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.fixes.remediation.unblock.MAX_REPLICA_SEARCHES", 1)
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": "1"}})
    result = gxsim.check([*MIXED, *app(1), k8s.pdb("shop/web", minAvailable=1), quota])
    assert find_fix(result, "quota").remedy is Remedy.RAISE_QUOTA
    assert FIRST_STEP in str(find_fix(result, "drain"))  # the fix of the single point has had the one search


@pytest.mark.slow_variations
@pytest.mark.parametrize(("replicas", "is_shared"), [(4, False), (7, True)])
def test_check_says_that_two_fixes_may_share_nodes(replicas, is_shared):
    answer = render(gxsim.check([k8s.node("a", cpu="6"), k8s.node("b"), *app(replicas, cpu="2")]))
    assert ("The nodes of an earlier fix count too" in fixes(answer)) == is_shared


@pytest.mark.slow
def test_a_replica_that_would_run_out_of_memory_gets_a_node():
    nodes = [k8s.node("a", memory="8Gi"), k8s.node("b", cpu="6", memory="8Gi")]
    used = {"web": "3Gi", "api": "2Gi"}
    usage = [{"namespace": "shop", "workload": name, "cpu": "50m", "memory": size} for name, size in used.items()]
    workloads = [*app(1, memory="256Mi"), *app(2, "shop/api", memory="256Mi")]
    cluster = [*nodes, *workloads, k8s.document("Model", usage=usage)]
    plan = gxsim.survive(cluster, sizes=1, score=False, advise=True).plan
    assert {fix.kind for fix in plan.fixes} >= {Remedy.REPLICA, Remedy.ADD_NODE}
    assert len(plan.new_nodes) == 1


def on_disk(node, memory="1Gi", **pod_spec):
    """Build a workload whose volume is on the disk of *node*."""
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    storage = [k8s.pvc("shop/data", bound_to="disk"), k8s.local_pv("disk", node, bound_to="shop/data")]
    return [*storage, *app(1, "shop/web", memory=memory, volumes=volumes, **pod_spec)]


@pytest.mark.parametrize(
    ("pod_spec", "remedy"), [({}, Remedy.TAINTED_VOLUME_NODE), ({"nodeSelector": {"disk": "ssd"}}, Remedy.REACH_VOLUME)]
)
def test_no_new_node_helps_a_local_volume(pod_spec, remedy):
    nodes = [k8s.node("a", taints=RESERVED), k8s.node("b", cpu="8", labels={"disk": "ssd"})]
    fix = find_fix(gxsim.check([*nodes, *on_disk("a", **pod_spec)]), "no-endpoint")
    assert (fix.remedy, fix.new_nodes) == (remedy, [])


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("usage", "expected"),
    [
        ([], "move shop/busy, which requests 4Gi of memory"),
        ([("busy", "4Gi"), ("idle", "1Gi")], "move or shrink shop/idle, which requests 3Gi of memory and uses 1Gi"),
    ],
)
def test_a_full_node_names_the_neighbour_to_move(usage, expected):
    neighbours = [k8s.deployment(f"shop/{name}", 1, memory=size) for name, size in (("busy", "4Gi"), ("idle", "3Gi"))]
    entries = [{"namespace": "shop", "workload": name, "cpu": "10m", "memory": used} for name, used in usage]
    nodes = [k8s.node("a"), k8s.node("b", memory="1Gi")]
    result = gxsim.check([*nodes, *neighbours, *on_disk("a", memory="2Gi"), k8s.document("Model", usage=entries)])
    fix = find_fix(result, "no-endpoint")
    assert (fix.remedy, fix.alternative) == (Remedy.FREE_NODE, expected)


@pytest.mark.parametrize(("cpu", "remedy"), [("1", Remedy.SHARED_PDB), ("5", Remedy.REPAIR_PODS)])
def test_only_unready_pods_are_blamed_for_a_blocking_pdb(cpu, remedy):
    start = SimulationStart(gxsim.load([*MIXED, *app(3, cpu=cpu), k8s.pdb("shop/web", maxUnavailable=1)]))
    cause = BlockingPdb(start.case.cluster.workloads[0], start.case.cluster.disruption_budgets[0])
    assert propose_fix(cause, start.state, start.case.model).remedy is remedy


@pytest.mark.parametrize(("other", "is_enough"), [({"maxUnavailable": 1}, True), ({"minAvailable": 3}, False)])
def test_the_pdb_that_stays_must_allow_an_eviction(other, is_enough):
    pdbs = [k8s.pdb("shop/a", {"app": "web"}, minAvailable=3), k8s.pdb("shop/b", {"app": "web"}, **other)]
    cluster = [*MIXED, *app(3), *pdbs]
    [remedy] = set(gxsim.drain(cluster, "base", advise=False, with_range=False).obstacles.columns["remedy"])
    for text in map(str, (remedy, find_fix(gxsim.check(cluster), "drain"))):
        assert f"only PDB {'b' if is_enough else 'a'}" in text
        assert ("replicas 3 → 4" in text) != is_enough


@pytest.mark.parametrize(
    ("tolerations", "returns"), [([{"effect": "NoSchedule", "operator": "Exists"}], True), ([], False)]
)
def test_a_toleration_that_returns_a_pod_to_its_failed_node_is_the_cause(tolerations, returns):
    nodes = [k8s.node("big", cpu="16", memory="64Gi"), k8s.node("small", cpu="2", memory="4Gi")]
    on_big = {"matchExpressions": [{"key": k8s.HOSTNAME, "operator": "In", "values": ["big"]}]}
    affinity = {
        "nodeAffinity": {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "preference": on_big}]}
    }
    result = gxsim.lose([*nodes, *app(1, affinity=affinity, tolerations=tolerations)], "big", advise=False)
    [impact] = [impact for impact in result.impacts if impact.is_down]
    assert (impact.downtime_s == math.inf, "tolerate" in str(impact.reason)) == (returns, returns)


@pytest.mark.slow
def test_whatif_unblocks_every_pdb_of_a_removed_node():
    workloads = [obj for key in ("shop/web", "shop/api") for obj in (*app(3, key), k8s.pdb(key, minAvailable=3))]
    blocked = risks(gxsim.whatif([*MIXED, *workloads], remove_node="base"))
    assert sorted(risk.name for risk in blocked if risk.fixes) == ["shop/api", "shop/web"]


def test_diff_says_if_a_raised_quota_is_only_a_first_step(monkeypatch):
    monkeypatch.setattr("gxsim.analysis.fixes.remediation.unblock.MAX_REPLICA_SEARCHES", 0)
    old, new = ([*MIXED, *app(2), k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"pods": n}})] for n in "92")
    assert FIRST_STEP in find_fix(gxsim.diff(old, new), "quota")
