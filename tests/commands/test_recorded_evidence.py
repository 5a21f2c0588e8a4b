"""Commands see the same harm, and name the cause that the input or the run records."""

import random

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.k8s.volume_drivers import ZONE
from tests.support import builders as k8s
from tests.support import unequal
from tests.support.cases.load import web

pytestmark = pytest.mark.slow
NODES = [k8s.node("a", cpu="16", zone="x"), k8s.node("b", cpu="4", zone="y"), k8s.node("c", cpu="2", zone="z")]
TOLERATES_ALL = {"tolerations": [{"operator": "Exists"}]}


def find(findings, rule):
    return [finding for finding in findings if finding.rule == rule]


def spread(**fields):
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    return {"topologySpreadConstraints": [rule | {"labelSelector": {"matchLabels": {"app": "web"}}} | fields]}


@pytest.mark.every_case
@pytest.mark.parametrize(
    ("pod_spec", "is_warned"),
    [
        (spread(), True),
        (spread(nodeTaintsPolicy="Honor"), False),
        (spread(whenUnsatisfiable="ScheduleAnyway"), False),
        (spread() | {"affinity": k8s.anti_affinity("web")}, False),  # one pod per node is intended
    ],
    ids=["hard", "honours taints", "soft", "anti-affinity"],
)
def test_check_warns_of_a_spread_that_keeps_pods_pending(pod_spec, is_warned):
    result = gxsim.check([*NODES, k8s.deployment("shop/web", 3, cpu="100m", pod_spec=pod_spec)])
    assert bool(find(result.all_findings, "capacity")) == is_warned


def test_check_warns_of_a_spread_if_anti_affinity_would_allow_a_spare_node():
    web = k8s.deployment("shop/web", 3, cpu="100m", pod_spec=spread() | {"affinity": k8s.anti_affinity("web")})
    nodes = [*NODES, k8s.node("d", cpu="3", zone="x")]
    (finding,) = find(gxsim.check([*nodes, web]).all_findings, "capacity")
    assert finding.why == "topology spread with DoNotSchedule"


@pytest.mark.parametrize("seed", range(6))
def test_headroom_is_not_ok_where_size_adds_nodes_for_zonal_volumes(seed):
    workers = unequal.unequal_workers(random.Random(seed))
    zones = "".join(sorted({node["metadata"]["labels"][ZONE][-1] for node in workers}))
    objects = [*workers, *unequal.zonal_store(zones)]
    assert gxsim.size(objects, survive="node").needs_nodes  # each layout has a zone with one node
    assert gxsim.headroom(objects).verdict >= Verdict.AT_RISK


@pytest.mark.parametrize(("pod_spec", "returns"), [(TOLERATES_ALL, True), ({}, False)], ids=["tolerates", "plain"])
def test_a_drain_reports_a_pod_that_returns_to_its_node(pod_spec, returns):
    objects = [*NODES, k8s.deployment("shop/web", 1, cpu="1", pod_spec=pod_spec), k8s.service("shop/web")]
    plan = gxsim.drain(objects, "a", with_range=False)
    assert len(plan.pods) == 1
    assert any(impact.effect is Effect.RETURNS_TO_NODE for impact in plan.impacts) == returns
    upgrade = gxsim.upgrade(objects)
    assert any(impact.effect is Effect.RETURNS_TO_NODE for impact in upgrade.impacts) == returns


@pytest.mark.parametrize(("pod_spec", "steps"), [(TOLERATES_ALL, [Remedy.FASTER_EVICTION]), ({}, [])])
def test_check_limits_a_toleration_that_keeps_a_pod_on_a_failed_node(pod_spec, steps):
    result = gxsim.check([*NODES, k8s.deployment("shop/web", 1, pod_spec=pod_spec), k8s.service("shop/web")])
    [finding] = find(result.all_findings, "node-loss")
    assert [fix.kind for step in finding.fix.then for fix in step.fixes] == steps


def test_check_leaves_the_toleration_of_a_stateful_set_alone():
    result = gxsim.check([*NODES, k8s.stateful_set("shop/web", 1, pod_spec=TOLERATES_ALL), k8s.service("shop/web")])
    [finding] = find(result.all_findings, "node-loss")
    assert not finding.fix.then


@pytest.mark.parametrize(("max_replicas", "wanted"), [(4, [12]), (12, []), (2, [])], ids=["held", "enough", "fixed"])
def test_check_and_whatif_warn_of_an_hpa_that_the_load_holds_at_its_maximum(tmp_path, max_replicas, wanted):
    metric = {
        "type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 50}},
    }
    hpa = k8s.hpa("shop/web", 2, max_replicas, metrics=[metric])
    busy, calm = (
        k8s.write_list(tmp_path / f"{milli}.json", [*k8s.snapshot(*NODES, hpa), *web(milli, on="ab", limit=None)])
        for milli in (3000, 500)
    )
    for result in (gxsim.check(busy), gxsim.whatif(calm, load="6x").review):
        assert [finding.weight for finding in find(result.all_findings, "hpa-at-max")] == wanted


@pytest.mark.parametrize(("spare_cpu", "fits"), [("400m", False), ("1", True)])
def test_headroom_and_size_agree_on_a_zone_whose_other_node_is_small(spare_cpu, fits):
    nodes = [k8s.node("a1", cpu="8", zone="a"), k8s.node("a2", cpu=spare_cpu, zone="a"), k8s.node("b", zone="b")]
    objects = [*nodes, *unequal.zonal_store("a")]
    assert gxsim.size(objects, survive="node").needs_nodes != fits
    assert (gxsim.headroom(objects).verdict < Verdict.AT_RISK) == fits


def test_check_counts_the_nodes_for_pods_that_are_pending_already():
    nodes = [k8s.node("a", cpu="4"), k8s.node("b", cpu="2")]
    (finding,) = find(gxsim.check([*nodes, k8s.deployment("shop/web", 4, cpu="3")]).all_findings, "not-ready")
    assert (finding.fix.like, finding.fix.times, finding.fix.remains) == ("a", 3, "")


def test_check_says_which_resources_a_quota_requires():
    quota = k8s.resource("ResourceQuota", "shop/cap", spec={"hard": {"limits.memory": "9Gi"}})
    result = gxsim.check([*NODES, quota, k8s.deployment("shop/web", 2, cpu="1"), k8s.service("shop/web")])
    (finding,) = find(result.all_findings, "no-endpoint")
    assert finding.fix.startswith("Set limits.memory in every container")


@pytest.mark.parametrize(("zones", "remedy"), [("xy", Remedy.VOLUMES_APART), ("ww", Remedy.VOLUME_PLACE)])
def test_no_node_is_offered_for_volumes_in_different_zones(zones, remedy):
    objects, volumes = [], []
    for name, zone in zip(("data", "logs"), zones, strict=True):
        term = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": [zone]}]}
        disk = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"]}
        disk["csi"] = {"driver": "ebs.csi.aws.com", "volumeHandle": name}
        disk["nodeAffinity"] = {"required": {"nodeSelectorTerms": [term]}}
        objects += [k8s.resource("PersistentVolume", name, spec=disk), k8s.pvc(f"shop/{name}", bound_to=name)]
        volumes.append({"name": name, "persistentVolumeClaim": {"claimName": name}})
    result = gxsim.check([*NODES, *objects, k8s.deployment("shop/web", 1, pod_spec={"volumes": volumes})])
    assert [finding.fix.remedy for finding in find(result.all_findings, "not-ready")] == [remedy]


def test_diff_offers_max_unavailable_for_a_stalled_rollout_and_accepts_it(tmp_path):
    def write(name, **options):
        web = k8s.deployment("shop/web", 3, pod_spec={"affinity": k8s.anti_affinity("web")}, **options)
        return k8s.write_list(tmp_path / f"{name}.json", [*NODES, web])

    old, containers = write("old", containers=[k8s.container(image="web:1")]), [k8s.container(image="web:2")]
    (fix,) = gxsim.diff(old, write("new", containers=containers)).fixes.rows()
    assert (fix["label"], fix["options"]) == (
        "Fix",
        "--set shop/deploy/web:spec.strategy.rollingUpdate.maxUnavailable=1",
    )
    fixed = write("fixed", containers=containers, strategy={"rollingUpdate": {"maxUnavailable": 1}})
    assert gxsim.diff(old, fixed).verdict is Verdict.OK


def test_data_in_a_host_path_pv_is_not_told_to_use_a_pvc():
    disk = {"capacity": {"storage": "1Gi"}, "accessModes": ["ReadWriteOnce"], "hostPath": {"path": "/srv/db"}}
    storage = [k8s.resource("PersistentVolume", "db", spec=disk), k8s.pvc("shop/db", bound_to="db")]
    mounts = [{"name": "data", "mountPath": "/var/lib/postgresql/data"}]
    database = k8s.deployment(
        "shop/db",
        1,
        containers=[k8s.container(image="postgres:17") | {"volumeMounts": mounts}],
        pod_spec={"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "db"}}]},
    )
    result = gxsim.survive([*NODES, *storage, database, k8s.service("shop/db")], sizes=1, zones=False, score=False)
    assert result.tables["cause_groups"].columns["mitigation"][0] == Remedy.REPLACE_HOST_PATH.label
