"""Which failures a trial repeats, and what it measures in them."""

import math

import pytest

import gxsim
from gxsim.analysis.base.fix_table import Label, Measure, list_fixes, list_measured_objects
from gxsim.analysis.fixes.advice import failure_trials
from gxsim.analysis.fixes.advice.candidate import is_gain
from gxsim.analysis.fixes.advice.failure_trials import _is_unready
from gxsim.analysis.fixes.advice.whole_plan import join_steps, list_steps
from gxsim.analysis.fixes.remediation.fixes import Shorthand
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.commands.report.render import render
from gxsim.loader.scenario.targets import ObjectTarget
from tests.support import builders as k8s
from tests.support.answers import fix_of
from tests.support.cases.remedy_clusters import DELETE_BOTH, DISKS, cnpg, load, longhorn_client, store
from tests.support.paths import ROOT

REPLICA = Shorthand(Remedy.REPLICA, ObjectTarget(kind="Deployment", name="web", namespace="shop"))


@pytest.mark.parametrize("has_deployment", [True, False])
def test_a_fix_is_tried_only_if_the_input_has_its_workload(has_deployment):
    web = k8s.running(k8s.deployment("shop/web"), ["a"])
    exported = [obj for obj in web if has_deployment or obj["kind"] == "Pod"]
    nodes = k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b", cpu="4"))
    result = gxsim.lose([*nodes, *exported, k8s.service("shop/web")], "a")
    [risk] = render(result).risks
    assert (risk.fixes[0].label is Label.FIX) == has_deployment


@pytest.mark.slow
@pytest.mark.parametrize(("node", "gain"), [("worker-2", "cuts the downtime to ~10s"), ("worker-1", "→ none")])
def test_a_drain_gives_no_credit_for_moving_the_primary_but_does_for_a_second_replica(node, gain):
    [risk] = render(gxsim.drain(ROOT / "docs" / "example" / "shop.yaml", node)).risks
    assert gain in fix_of(risk)


def test_a_fix_is_simulated_whole_or_not_at_all():
    replica = Proposal(Remedy.CHANGE, "shop/web", fixes=(REPLICA,))
    new_node = Shorthand(Remedy.ADD_NODE, ObjectTarget(kind="Node", name="a"))
    nodes = Proposal(Remedy.ADD_NODE, "shop/web", fixes=(new_node,), like="a", times=2)
    cluster = gxsim.load([k8s.node("a"), k8s.deployment("shop/web")]).cluster
    options = [change.value for change in replica.followed_by(nodes).list_options(cluster)]
    assert options == ["node=a", "node=a", "replica=shop/web"]
    assert replica.followed_by(Proposal(Remedy.BACKUP, "shop/web")).list_options(cluster) == ()


@pytest.mark.parametrize(
    ("before_s", "after_s", "expected"),
    [
        (360.0, 329.0, True),
        (360.0, 330.0, False),  # random timing alone can save 30s
        (20.0, 9.0, True),  # but not half of a short outage
        (20.0, 10.0, False),
        (2.0, 0.0, True),
        (math.inf, 3600.0, True),
        (math.inf, math.inf, False),
    ],
)
def test_a_gain_must_exceed_the_noise(before_s, after_s, expected):
    assert is_gain(Measure("root_causes", "downtime_s"), before_s, after_s) == expected


@pytest.mark.slow
def test_a_read_replica_does_not_hide_what_its_primary_gains():
    zones = {"a1": "a", "a2": "a", "b1": "b"}
    nodes = [k8s.node(name, zone=zone, cpu="8" if zone == "a" else "4", ready=True) for name, zone in zones.items()]
    release, image = {"app.kubernetes.io/instance": "prod"}, "bitnami/postgresql:17"
    primary = store("shop/primary", image, ["a1"], labels=release | {"app": "primary"}, is_local=True)
    replica = {"labels": release | {"app": "read"}, "env": {"POSTGRES_REPLICATION_MODE": "slave"}, "is_local": True}
    clients = []
    for name, host in (("web", "primary"), ("reports", "read")):
        container = k8s.container(env=[{"name": "DB_URL", "value": f"postgres://{host}:80"}])
        clients += k8s.running(k8s.deployment(f"shop/{name}", containers=[container]), ["a1", "b1"])
    objects = k8s.snapshot(*nodes, DISKS, *clients, *primary, *store("shop/read", image, ["a2"], **replica))
    fixes = {risk.name: risk.fixes[0] for risk in render(gxsim.lose(objects, "zone/a")).risks}
    assert fixes["shop/primary"].findings[0].after == pytest.approx(65, abs=15)
    assert fixes["shop/read"].label is not Label.FIX


def find_fix(result):
    [fix] = list_fixes(result.fixes)
    return fix


def test_pods_that_stay_pending_get_a_tried_node():
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="3")]
    api = [*k8s.running(k8s.deployment("shop/api", cpu="2500m"), "ab"), k8s.service("shop/api")]
    fix = find_fix(gxsim.survive(k8s.snapshot(*nodes, *api), sizes=1, score=False))
    assert (fix.label, len(fix.changes)) == (Label.FIX, 1)
    assert [(finding.before, finding.after) for finding in fix.findings] == [(1, 0), (1, 0)]


@pytest.mark.parametrize(("members", "is_scaled"), [("ab", True), ("abc", False)])
def test_only_the_last_standby_needs_another(members, is_scaled):
    reads = k8s.service("pg/main-ro", selector={"cnpg.io/cluster": "main", "cnpg.io/instanceRole": "replica"})
    objects = cnpg(members)
    reads["metadata"]["ownerReferences"] = objects[0]["metadata"]["ownerReferences"]
    fixes = list_fixes(gxsim.lose(load(*objects, *[reads] * is_scaled), "a").fixes)
    tried = [change.value for fix in fixes if fix.label is Label.FIX for change in fix.changes]
    assert tried == (["pg/cluster/main:spec.instances=3"] if is_scaled else [])


def test_the_gain_of_a_fix_for_a_blocked_drain_is_that_the_drain_goes_on():
    web = [*k8s.running(k8s.deployment("shop/web"), "ab"), k8s.service("shop/web")]
    web.append(k8s.pdb("shop/web", maxUnavailable=0))
    [fix] = list_fixes(gxsim.drain(k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b"), *web), "a").fixes)
    assert (fix.label, "unblocks the drain" in fix.text) == (Label.FIX, True)


@pytest.mark.parametrize(
    ("workloads", "expected"),
    [(["shop/web"], False), (["shop/huge"], True), (["shop/huge", "shop/web"], False)],
)
def test_only_a_ready_pod_of_its_own_shows_that_a_victim_is_up(workloads, expected):
    nodes = [k8s.node("a", cpu="2"), k8s.node("b", cpu="4")]
    objects = [*nodes, *k8s.running(k8s.deployment("shop/web"), ["a"]), k8s.deployment("shop/huge", 1, cpu="5")]
    assert _is_unready(gxsim.place(objects).state, workloads) == expected


def test_the_trial_of_a_fix_for_a_node_failure_leaves_the_rest_of_its_zone_up():
    nodes = k8s.snapshot(k8s.node("a1", cpu="2", zone="a"), k8s.node("a2", cpu="4", zone="a"))
    web = [*k8s.running(k8s.deployment("shop/web"), ["a1"]), k8s.service("shop/web")]
    fix = list_fixes(gxsim.lose([*nodes, *web], "a1").fixes)[0]
    assert (fix.label, [change.value for change in fix.changes]) == (Label.FIX, ["replica=shop/web", "spread=shop/web"])


@pytest.mark.slow
def test_dns_checks_claim_no_less_downtime_than_the_caches_of_users_cause():
    fixes = list_fixes(gxsim.survive("gx", score=False, brief=True).fixes)
    [dns] = (fix for fix in fixes if fix.label is Label.FIX and "dns-checks" in fix.changes[0].value)
    assert [finding.after for finding in dns.findings] == pytest.approx([300] * 3, abs=30)


def test_a_step_for_a_volume_names_its_workload_and_the_node_that_it_guards_against():
    result = gxsim.survive(load(*longhorn_client(DELETE_BOTH, "c")), score=False, advise=True)
    steps = join_steps(list_steps(list_fixes(result.fixes))).steps
    [gain] = [step.gain for step in steps if "volume-replicas" in step.changes[0].value]
    assert gain.endswith("(shop/web if c fails).")


def test_a_trial_measures_all_workloads_whose_node_it_fails_anyway(monkeypatch):
    monkeypatch.setattr(failure_trials, "MAX_RUNS", 0)
    nodes = k8s.snapshot(k8s.node("a", cpu="2"), k8s.node("b", cpu="4"), k8s.node("c", cpu="6"))
    objects = [*nodes]
    for key, node in {"shop/api": "a", "shop/web": "a"}.items():
        objects += [*k8s.running(k8s.deployment(key), [node]), k8s.service(key)]
    fix = list_fixes(gxsim.survive(objects, score=False, advise=True).fixes)[0]
    assert list_measured_objects(fix) == ["shop/api", "shop/web"]
