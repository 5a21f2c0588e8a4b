"""Node pools add and replace nodes during a run."""

import pytest

import gxsim
from gxsim.kube.node_pools import controller
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import is_spot
from tests.support.builders import daemon_set, document, local_pv, node, pdb, pvc, running, snapshot, write_yaml
from tests.support.node_pools import (
    SPOT,
    app,
    autoscaler,
    autoscaler_status,
    cloud_node,
    eks_node,
    karpenter_node,
    node_claim,
    node_pool,
)

SYSTEM = node("system", ready=True, taints=[{"key": "system", "effect": "NoSchedule"}])
GKE = {"cloud.google.com/gke-nodepool": "main"}


def fault(action, *nodes, kind="NodeChaos", **fields):
    return {"kind": kind, "action": action, "selector": {"nodes": list(nodes)}, "at": "100s", **fields}


def karpenter(version="1.8.0", **variables):
    return [*snapshot(SYSTEM), *autoscaler("karpenter", f"karpenter/controller:{version}", ["system"], **variables)]


@pytest.fixture
def simulate(tmp_path):
    def simulate(objects, *faults, model=None, horizon="30m"):
        files = [
            write_yaml(tmp_path / "cluster.yaml", snapshot(*objects)),
            write_yaml(tmp_path / "model.yaml", [document("Model", **model or {})]),
        ]
        scenario = document("Scenario", "test", manifests=["cluster.yaml"], horizon=horizon, faults=list(faults))
        return gxsim.simulate([write_yaml(tmp_path / "scenario.yaml", [scenario]), files[1]])

    return simulate


def new_nodes(result, *columns):
    return [tuple(row[column] for column in columns) for row in result.tables["new_nodes"].rows()]


def causes(result):
    return [row["cause"] for row in result.tables["pool_refusals"].rows()]


def downtime_s(result):
    return next(row["none_s"] for row in result.tables["services"].rows() if row["service"] == "shop/api")


def test_an_evicted_pod_waits_for_the_batch_window_and_the_measured_start_time(simulate):
    objects = [karpenter_node("a"), node_pool(), node_claim("a", 90), *app("api", ["a"])]
    result = simulate(objects, fault("node-drain", "a"))
    assert new_nodes(result, "requested_s", "wait_s", "pods") == [(101, 90, 1)]
    assert 91 <= downtime_s(result) < 100


def test_daemon_set_pods_go_first_on_a_new_node(simulate):
    agents = running(daemon_set("kube-system/agent", cpu="1"), ["a"])
    objects = [karpenter_node("a"), node_pool(limits={"cpu": 8}), *agents, *app("api", ["a"] * 3, cpu="1")]
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["api"]}, "parameters": {"replicas": 8}}
    state = simulate(objects, scale).state
    assert [state.pod_names[pod][:3] for pod in state.pending_pods()] == ["api", "api"]


@pytest.mark.slow
def test_a_hung_node_counts_towards_the_limit(simulate):
    objects = [
        karpenter_node("a"),
        karpenter_node("b"),
        node_pool(limits={"cpu": 8}),
        *app("api", "a"),
        *app("web", "b"),
    ]
    result = simulate(objects, fault("node-stop", "a"))
    assert (new_nodes(result), causes(result)) == ([], ["at-limit"])
    assert len(new_nodes(simulate(objects, fault("node-terminate", "a")))) == 1


@pytest.mark.parametrize(("version", "shortest_s", "longest_s"), [("1.8.0", 400, 430), ("1.13.0", 250, 330)])
def test_newer_karpenter_terminates_a_stopped_instance(simulate, version, shortest_s, longest_s):
    objects = [karpenter_node("a"), node_pool(), *karpenter(version), *app("api", "a")]
    assert shortest_s < downtime_s(simulate(objects, fault("node-stop", "a"))) < longest_s


@pytest.mark.slow
def test_no_node_is_added_until_the_autoscaler_is_back(simulate):
    objects = [karpenter_node("a"), node_pool(), *karpenter(), *app("api", "a")]
    result = simulate(objects, fault("node-stop", "system", at="50s", duration="200s"), fault("node-drain", "a"))
    ((requested_s,),) = new_nodes(result, "requested_s")
    assert 250 < requested_s < 280


@pytest.mark.slow
def test_no_node_starts_in_a_lost_zone(simulate):
    objects = [karpenter_node("a"), karpenter_node("b", zone="b"), node_pool(), *app("web", "b")]
    outage = fault("zone-outage", "a", kind="ZoneChaos")
    assert new_nodes(simulate([*objects, *app("api", "a")], outage), "zone") == [("b",)]
    pinned = app("api", "a", pod_spec={"nodeSelector": {"topology.kubernetes.io/zone": "a"}})
    assert causes(simulate([*objects, *pinned], outage)) == ["zone-down"]
    assert new_nodes(simulate([*objects, *pinned], fault("node-stop", "a")), "zone") == [("a",)]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("failure", "requested_s"),
    [
        (fault("node-stop", "a"), [(220,)]),
        (fault("node-terminate", "a"), [(220,)]),
        (fault("node-stop", "a", duration="5m"), []),
        (fault("node-stop", "a", duration="6m"), [(220,)]),
        (fault("node-reboot", "a", duration="200s"), []),
        (fault("kubelet-stop", "a"), []),
        (fault("node-delete", "a"), []),
        (fault("partition", "a", kind="NetworkChaos", duration="10m"), []),
    ],
)
def test_an_eks_group_replaces_only_dead_instances(simulate, failure, requested_s):
    objects = [eks_node("a"), eks_node("b"), *app("api", "a"), *app("web", "b")]
    assert new_nodes(simulate(objects, failure), "requested_s") == requested_s


def test_a_configured_delay_also_replaces_a_node_that_is_about_to_return(simulate):
    objects = [eks_node("a"), eks_node("b"), *app("api", "a"), *app("web", "b")]
    model = {"nodePools": [{"name": "workers", "replaceAfter": "1m"}]}
    result = simulate(objects, fault("node-stop", "a", duration="3m"), model=model)
    assert new_nodes(result, "requested_s") == [(160,)]


def test_gke_repairs_a_node_that_is_not_ready_for_ten_minutes(simulate):
    objects = [cloud_node(name, GKE, provider="gce") for name in "ab"]
    result = simulate([*objects, *app("api", "a"), *app("web", "b")], fault("kubelet-stop", "a"))
    ((requested_s, replaced),) = new_nodes(result, "requested_s", "replaces")
    assert (replaced, 730 < requested_s < 760) == ("a", True)


@pytest.mark.slow
def test_aks_repairs_a_node_only_in_its_own_zone(simulate):
    nodes = [cloud_node(name, {"agentpool": "user"}, provider="azure", zone=name) for name in "ab"]
    objects = [*nodes, *app("api", "a"), *app("web", "b")]
    assert new_nodes(simulate(objects, fault("node-stop", "a")), "zone") == [("a",)]
    assert new_nodes(simulate(objects, fault("zone-outage", "a", kind="ZoneChaos"))) == []


@pytest.mark.slow
def test_after_ten_new_nodes_the_others_join_in_groups(simulate):
    names = [f"n{number}" for number in range(14)]
    drains = [fault("node-drain", name, at=f"{100 + 15 * number}s") for number, name in enumerate(names)]
    result = simulate([*map(karpenter_node, names), node_pool(), *app("api", names)], *drains)
    assert [wait_s for (wait_s,) in new_nodes(result, "wait_s")] == pytest.approx([60] * 10 + [105, 90, 75, 60], abs=2)
    assert result.state.pending_pods() == []


@pytest.mark.slow
def test_cluster_autoscaler_halts_when_too_many_nodes_are_not_ready(simulate):
    names = [f"n{number}" for number in range(8)]
    nodes = [cloud_node(name, GKE, provider="gce", zone="ab"[number % 2]) for number, name in enumerate(names)]
    outage = fault("zone-outage", *names[::2], kind="ZoneChaos")
    result = simulate([*nodes, *app("api", names)], outage, model={"nodePools": [{"name": "main", "maxNodes": 9}]})
    assert (new_nodes(result), causes(result)) == ([], ["too-many-unready", "zone-down"])


def test_a_group_grows_at_the_next_scan(simulate):
    objects = [eks_node("a"), autoscaler_status(workers=(1, 1, 2)), *app("api", "a")]
    assert new_nodes(simulate(objects, fault("node-drain", "a", at="103s")), "requested_s", "wait_s") == [(110, 120)]


@pytest.mark.slow
@pytest.mark.parametrize(("queue", "from_s", "requested_by_s"), [("events", 220, 102), ("", 220, 400)])
def test_a_spot_instance_ends_after_its_notice_whatever_the_pdb_says(simulate, queue, from_s, requested_by_s):
    objects = [karpenter_node("a", labels=SPOT), node_pool(), *karpenter(INTERRUPTION_QUEUE=queue), *app("api", "a")]
    result = simulate([*objects, pdb("shop/api", minAvailable=1)], fault("spot-interruption", "a"))
    (service,), ((requested_s,),) = result.tables["services"].rows(), new_nodes(result, "requested_s")
    assert service["none_from_s"] == from_s
    assert (requested_s < from_s) == bool(queue)
    assert requested_s < requested_by_s


def test_a_spot_interruption_needs_no_pool(simulate):
    objects = [cloud_node("a", {}, provider="gce"), cloud_node("b", {}), *app("api", "a")]
    result = simulate(objects, fault("spot-interruption", "a"))
    assert result.tables["services"].columns["none_from_s"][0] == 130
    assert "new_nodes" not in result.tables


def test_gke_stops_the_pods_of_a_spot_node_at_the_notice(simulate):
    spot = cloud_node("a", {"cloud.google.com/gke-spot": "true"}, provider="gce")
    spot["status"]["nodeInfo"] = {"kubeletVersion": "v1.33.5-gke.1"}
    result = simulate([spot, *app("api", "a")], fault("spot-interruption", "a"))
    (service,) = result.tables["services"].rows()
    assert service["none_from_s"] == 100
    assert len(result.state.pending_pods()) == 1


@pytest.mark.parametrize(
    ("key", "spot", "other"),
    [
        ("kubernetes.azure.com/priority", "spot", "regular"),
        ("node-role.kubernetes.io/spot-worker", "true", "false"),
        ("node.kubernetes.io/lifecycle", "spot", "normal"),
    ],
)
def test_spot_nodes_are_recognised_by_the_labels_of_other_installers(key, spot, other):
    assert [is_spot(Node(name="a", labels={key: value})) for value in (spot, other)] == [True, False]


@pytest.mark.slow
def test_nodes_join_while_other_faults_are_active(simulate):
    nodes = [karpenter_node(name, disk="50Gi") for name in "abc"]
    faults = [
        fault("partition", "b", kind="NetworkChaos", duration="10m"),
        fault("disk-fill", "c", kind="IOChaos", duration="10m", parameters={"percent": "50%"}),
        fault("node-drain", "a"),
    ]
    result = simulate([*nodes, node_pool(), *app("api", "abc")], *faults)
    assert new_nodes(result, "pods") == [(1,), (1,)]
    assert result.state.pending_pods() == []


@pytest.mark.slow
def test_a_pod_that_a_full_pool_refused_gets_a_node_once_the_failed_node_is_removed(simulate):
    nodes = [karpenter_node(name) for name in "abcde"]
    apps = [obj for name in "abcde" for obj in app(f"app-{name}", name)]
    objects = [*nodes, *apps, node_pool(limits={"cpu": 20}), *karpenter(FEATURE_GATES="NodeRepair=true")]
    scenario = fault("node-stop", "a") | {"at": "10s"}
    assert causes(simulate(objects, scenario)) == ["at-limit"]
    result = simulate(objects, scenario, horizon="45m")
    assert (new_nodes(result, "pool"), causes(result)) == ([("general",)], [])


@pytest.mark.slow
def test_a_pod_whose_volume_no_pool_reaches_is_not_planned_for_again(simulate, monkeypatch):
    volume = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    storage = [pvc("shop/data", bound_to="disk"), local_pv("disk", "a", bound_to="shop/data")]
    objects = [*map(karpenter_node, "ab"), node_pool(), *storage, *app("api", "a", pod_spec=volume), *app("web", "b")]
    planned, plan_scale_up = [], controller.plan_scale_up

    def record_plan(state, pods, *arguments, **options):
        planned.extend(state.template_of(pod).labels["app"] for pod in pods)
        return plan_scale_up(state, pods, *arguments, **options)

    monkeypatch.setattr(controller, "plan_scale_up", record_plan)
    faults = fault("node-drain", "a"), fault("node-drain", "b", at="400s")
    result = simulate(objects, *faults)
    assert (new_nodes(result, "pods"), causes(result)) == ([(1,)], ["mismatch"])
    plans_with_same_volume = planned.count("api")

    planned.clear()
    monkeypatch.setattr(controller, "_list_volumes", lambda state, pod: [object()])  # as if its volume were replaced
    assert new_nodes(simulate(objects, *faults), "pods") == [(1,)]
    assert planned.count("api") > plans_with_same_volume


@pytest.mark.parametrize(("duration", "launched"), [({}, []), ({"duration": "15m"}, [("a",)])])
def test_a_pod_whose_volume_is_in_a_failed_zone_is_planned_for_again_only_once_that_is_back(
    simulate, monkeypatch, duration, launched
):
    in_zone = {"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": ["a"]}]}
    disk = local_pv("disk", "a", bound_to="shop/data", nodeAffinity={"required": {"nodeSelectorTerms": [in_zone]}})
    volume = {"volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    objects = [karpenter_node("a"), karpenter_node("b", zone="b"), node_pool(), pvc("shop/data", bound_to="disk"), disk]
    planned, plan_scale_up = [], controller.plan_scale_up

    def record_plan(state, pods, *arguments, **options):
        if state.records.read(controller.PoolActivity).is_zone_down("a"):
            planned.extend(state.template_of(pod).labels["app"] for pod in pods)
        return plan_scale_up(state, pods, *arguments, **options)

    monkeypatch.setattr(controller, "plan_scale_up", record_plan)
    faults = fault("node-drain", "a", at="90s"), fault("zone-outage", "a", kind="ZoneChaos", at="90s", **duration)
    later_drain = fault("node-drain", "b", at="600s")
    result = simulate([*objects, *app("api", "a", pod_spec=volume), *app("web", "b")], *faults, later_drain)
    assert (planned.count("api"), "web" in planned) == (1, True)
    assert new_nodes(result, "zone") == [("b",), *launched]


@pytest.mark.slow_variations
@pytest.mark.parametrize(
    ("options", "is_planned_again"), [({"pod_spec": {"nodeSelector": {"disk": "ssd"}}}, False), ({"cpu": "3"}, True)]
)
def test_a_refused_pod_is_planned_for_while_a_node_starts_only_if_that_may_suit_it(
    simulate, monkeypatch, options, is_planned_again
):
    nodes = [karpenter_node("a"), karpenter_node("b")]
    nodes[0]["metadata"]["labels"]["disk"] = "ssd"
    objects = [*nodes, node_pool(limits={"cpu": 12}), *app("api", "a", **options), *app("web", "b", cpu="3500m")]
    planned_while_starting, plan_scale_up = [], controller.plan_scale_up

    def record_plan(state, pods, *arguments, **options):
        if state.records.read(controller.PoolActivity).starting:
            planned_while_starting.extend(state.template_of(pod).labels["app"] for pod in pods)
        return plan_scale_up(state, pods, *arguments, **options)

    monkeypatch.setattr(controller, "plan_scale_up", record_plan)
    scale = {"kind": "Operation", "action": "scale", "selector": {"workloads": ["web"]}, "parameters": {"replicas": 2}}
    simulate(objects, fault("node-drain", "a", "b"), scale | {"at": "120s"})
    assert "web" in planned_while_starting
    assert ("api" in planned_while_starting) is is_planned_again


def remaining_nodes(result):
    state = result.timeline.state
    return [node.name for row, node in enumerate(state.nodes) if state.node_exists[row]]


@pytest.mark.parametrize(("duration", "launched"), [("10m", 1), ("310s", 0)])
def test_a_group_returns_to_its_size_when_the_zone_is_back(simulate, duration, launched):
    objects = [eks_node("a"), eks_node("b", zone="b"), *app("api", "a"), *app("web", "b")]
    model = {"nodePools": [{"name": "workers", "startTime": "5m"}]}
    result = simulate(objects, fault("zone-outage", "a", kind="ZoneChaos", duration=duration), model=model)
    assert (len(new_nodes(result, "zone")), remaining_nodes(result)) == (launched, ["a", "b"])
    assert result.timeline.state.pod_ready[result.timeline.state.pod_active].tolist() == [True, True]


def test_a_group_keeps_the_replacement_while_the_zone_is_down(simulate):
    objects = [eks_node("a"), eks_node("b", zone="b"), *app("api", "a"), *app("web", "b")]
    assert len(remaining_nodes(simulate(objects, fault("zone-outage", "a", kind="ZoneChaos")))) == 3


@pytest.mark.parametrize(
    ("label", "is_drained"), [("eks.amazonaws.com/nodegroup", True), ("alpha.eksctl.io/nodegroup-name", False)]
)
def test_only_a_managed_group_drains_the_surplus_node_before_it_ends(simulate, label, is_drained):
    nodes = [cloud_node("a", {label: "workers"}), cloud_node("b", {label: "workers"}, zone="b")]
    objects = [*nodes, *app("api", "a"), *app("web", "b", cpu="2"), pdb("shop/api", maxUnavailable=0)]
    model = {"nodePools": [{"name": "workers", "startTime": "1m"}]}
    outage = fault("zone-outage", "a", kind="ZoneChaos", duration="10m")
    result = simulate(objects, outage, model=model, horizon="20m")
    assert new_nodes(result, "zone") == [("b",)]
    assert len(remaining_nodes(result)) == (3 if is_drained else 2)  # The PDB holds up the drain.
