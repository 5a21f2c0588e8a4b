"""A remedy is offered only in a form that is safe for this cluster, and that the installed version understands."""

from dataclasses import replace

import pytest

import gxsim
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fixes.remediation import remedy_finder
from gxsim.analysis.fixes.remediation.remedy_finder import LACKS_HARDWARE, RemedyFinder
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.custom_resources.scaled_workloads import list_remedies
from gxsim.loader.operators.documents import read_profiles
from gxsim.model.catalogue.withdrawn_remedies import WITHDRAWN
from gxsim.model.k8s.remedy_entry import (
    FREE_VOLUMES,
    MIGRATION,
    NO_FAILOVER,
    NODES,
    ONE_COPY,
    STUCK_POD,
    VOLUME_DOWN,
    CheckedVersions,
    RemedyCondition,
    RemedyEntry,
    RemedyPrecondition,
)
from gxsim.model.k8s.volume_drivers import STATIC_PROVISIONER
from tests.support import builders as k8s
from tests.support.cases import operator_clusters as ops
from tests.support.cases import remedy_clusters as clusters
from tests.support.cases.remedy_clusters import DELETE_BOTH, load, store

ENTRIES = [entry for _, entry in list_remedies(read_profiles(()))]


def find(case, key, *risks):
    state = SimulationStart(case).state
    workload = next(owner.workload for owner in state.owners if owner.key == key)
    return RemedyFinder(state, case.objects).for_workload(workload, risks or (NO_FAILOVER, ONE_COPY))


# ---- preconditions


@pytest.mark.parametrize(
    ("osds", "size", "steps", "obstacle"),
    [
        ("abc", 2, [], ""),
        ("abc", 1, ["set spec.replicated.size: 2"], ""),
        ("aabb", 2, ["add OSDs"], LACKS_HARDWARE),
        ("a", 1, ["add OSDs", "set spec.replicated.size: 2"], LACKS_HARDWARE),
    ],
)
def test_a_ceph_pool_gets_its_hosts_and_its_second_copy_before_min_size_2(osds, size, steps, obstacle):
    pool = ops.ceph_pool(replicated={"size": size}, parameters={"min_size": str(size)})
    [remedy] = find(load(*ops.osds(osds), *ops.ceph_client(), pool), "shop/web", VOLUME_DOWN)
    assert len(remedy.first_steps) == len(steps)
    assert all(map(str.startswith, remedy.first_steps, steps, strict=True))
    assert (remedy.obstacle, remedy.is_patch) == (obstacle, not steps)
    assert all(remedy.action.index(step) < remedy.action.index("min_size") for step in steps)


def test_an_erasure_coded_pool_gets_no_replicated_size():
    pool = ops.ceph_pool(erasureCoded={"dataChunks": 2, "codingChunks": 1})
    assert find(load(*ops.osds("ab"), *ops.ceph_client(), pool), "shop/web", VOLUME_DOWN) == []


@pytest.mark.parametrize(("nodes", "replicas", "steps"), [("abc", 3, 0), ("ab", 2, 0), ("b", 2, 1)])
def test_a_longhorn_volume_gets_no_more_replicas_than_there_are_nodes(nodes, replicas, steps):
    [remedy] = find(load(*clusters.longhorn_client(DELETE_BOTH, "b", nodes=nodes)), "shop/web", VOLUME_DOWN)
    assert (remedy.entry.replicas, len(remedy.first_steps)) == (replicas, steps)


@pytest.mark.parametrize(("scheduled_gi", "is_schedulable", "replicas"), [(0, True, 3), (50, True, 2), (0, False, 2)])
def test_a_longhorn_disk_counts_only_if_it_takes_the_replica(scheduled_gi, is_schedulable, replicas):
    disks = [ops.longhorn_node("a", 100), ops.longhorn_node("b", 80, 1)]
    disks.append(ops.longhorn_node("c", 50, scheduled_gi, schedulable=is_schedulable))
    [remedy] = find(load(*clusters.longhorn_client(DELETE_BOTH, "b"), *disks), "shop/web", VOLUME_DOWN)
    assert remedy.entry.replicas == replicas


@pytest.mark.parametrize(("tainted", "steps"), [("d", 0), ("cd", 1)])
def test_three_members_need_three_nodes_that_they_tolerate(tainted, steps):
    taints = [{"key": "dedicated", "effect": "NoSchedule"}]
    nodes = [
        node | {"spec": {"taints": taints}} if node["metadata"]["name"] in tainted else node for node in clusters.NODES
    ]
    [remedy] = find(gxsim.load(k8s.snapshot(*nodes, clusters.DISKS, *store("shop/db", "redis:8"))), "shop/db")
    assert (len(remedy.first_steps), remedy.obstacle == LACKS_HARDWARE) == (steps, bool(steps))
    assert "it needs three nodes" not in remedy.conditions


def test_nodes_that_the_input_lacks_are_stated_and_withhold_nothing():
    manifest = k8s.stateful_set("shop/db", storage=k8s.pvc_spec(), containers=[k8s.container(image="redis:8")])
    [remedy] = find(gxsim.survive([manifest], advise=False).start.case, "shop/db")
    assert "it needs three nodes" in remedy.conditions
    assert (remedy.first_steps, remedy.obstacle) == ((), "")


@pytest.mark.parametrize(("free_on", "missing"), [("", "3"), ("bc", "1"), ("bcd", "")])
def test_new_pods_need_pvs_that_nothing_provisions(free_on, missing):
    free = [k8s.local_pv(f"free-{node}", node, storageClassName="disks") for node in free_on]
    objects = [k8s.storage_class("disks", STATIC_PROVISIONER), *store("shop/db", "postgres:17", is_local=True), *free]
    [remedy] = find(gxsim.load(k8s.snapshot(*clusters.NODES, *objects)), "shop/db")
    assert "".join(filter(str.isdigit, "".join(remedy.first_steps))) == missing


@pytest.mark.parametrize(("has_one_pvc", "name"), [(False, "replicas"), (True, "second-server")])
def test_replicas_that_would_share_a_pvc_are_not_offered(has_one_pvc, name):
    labels = {"helm.sh/chart": "prometheus-25.0.0"}
    objects = store("ops/server", "prometheus/prometheus:v3", chart=labels["helm.sh/chart"])
    if has_one_pvc:
        mounts = [{"name": "data", "mountPath": "/data"}]
        containers = [k8s.container(image="prometheus/prometheus:v3", volumeMounts=mounts)]
        volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
        server = k8s.deployment(
            "ops/server", containers=containers, metadata={"labels": labels}, pod_spec={"volumes": volumes}
        )
        objects = [*k8s.running(server, "a"), *ops.csi_volume("ops/data", "ebs.csi.aws.com")]
    assert [remedy.name for remedy in find(load(*objects), "ops/server")] == [name]


@pytest.mark.parametrize(
    ("image", "steps"),
    [("docker.io/bitnami/kafka:4", 1), ("bitnamilegacy/kafka:4", 0), ("mirror.example.com/bitnami/kafka:4", 0)],
)
def test_pods_restart_only_once_their_image_can_be_pulled(image, steps):
    [remedy] = find(load(*store("mq/bus", image, "abc", chart="kafka-32.0.0")), "mq/bus")
    assert len(remedy.first_steps) == steps


@pytest.mark.parametrize(("storage", "steps"), [(k8s.pvc_spec(storageClassName="disks"), 0), (None, 1)])
def test_brokers_without_a_pvc_are_backed_up_before_they_restart(storage, steps):
    metadata = {"labels": {"helm.sh/chart": "kafka-32.0.0"}}
    containers = [k8s.container(image="bitnamilegacy/kafka:4")]
    brokers = k8s.stateful_set("mq/bus", replicas=3, storage=storage, containers=containers, metadata=metadata)
    [remedy] = find(load(*k8s.running(brokers, "abc")), "mq/bus")
    assert (remedy.name, len(remedy.first_steps)) == ("topic-copies", steps)


def bind(monkeypatch, entry):
    """Return *entry* as the remedy of a workload from the chart web, which only the node a can run."""
    monkeypatch.setattr(remedy_finder, "BY_OWNER", (entry,))
    metadata = {"labels": {"helm.sh/chart": "web-1.0.0"}}
    web = k8s.deployment("shop/web", metadata=metadata, pod_spec={"nodeSelector": {"kubernetes.io/hostname": "a"}})
    [remedy] = find(load(*k8s.running(web, "a")), "shop/web", NO_FAILOVER)
    return remedy


ENTRY = RemedyEntry(name="more", set={"size": 2}, downside="it costs more")


@pytest.mark.parametrize(("action", "steps"), [("install another", 0), ("", 1)])
def test_only_a_new_store_is_free_of_the_old_node_selector(monkeypatch, action, steps):
    two_nodes = RemedyPrecondition(check=NODES, count=2, step="add a node")
    remedy = bind(monkeypatch, replace(ENTRY, effort=MIGRATION, action=action, preconditions=(two_nodes,)))
    assert len(remedy.first_steps) == steps


def test_free_volumes_are_a_condition_if_the_number_of_new_pods_is_unknown(monkeypatch):
    volumes = RemedyPrecondition(check=FREE_VOLUMES, step="create PVs", condition="it needs free PVs")
    remedy = bind(monkeypatch, replace(ENTRY, preconditions=(volumes,)))
    assert (remedy.first_steps, remedy.conditions) == ((), (volumes.condition,))


@pytest.mark.parametrize(("action", "chart"), [("install another", ""), ("", "web")])
def test_the_values_of_a_new_store_are_not_set_in_the_old_chart(monkeypatch, action, chart):
    entry = replace(ENTRY, effort=MIGRATION, action=action, when=RemedyCondition(charts=("web",)))
    assert bind(monkeypatch, entry).chart == chart


@pytest.mark.parametrize(("on", "values"), [("a", {"spec.replicas": 3}), ("abc", {})])
def test_quorum_queues_go_to_a_new_virtual_host(on, values):
    [remedy] = find(load(*store("mq/jobs", "rabbitmq:4.1", on, owner=("RabbitmqCluster", "jobs"))), "mq/jobs")
    assert (remedy.name, remedy.values) == ("quorum-queues", values)
    assert "add_vhost" in remedy.action


# ---- versions


@pytest.mark.parametrize(
    ("version", "is_too_old", "is_covered"),
    [
        ("1.9.9", True, False),
        ("v1.10.2", False, True),
        ("1.10", False, True),
        ("2.0.0-debian-12", False, True),
        ("2.0.1", False, False),
        ("latest", False, False),
        ("", False, False),
    ],
)
def test_versions_are_compared_by_their_numbers(version, is_too_old, is_covered):
    checked = CheckedVersions(chart="queue", first="1.10.2", last="2.0.0")
    assert (checked.is_too_old(version), checked.covers(version)) == (is_too_old, is_covered)


@pytest.mark.parametrize(
    ("chart", "keys", "checked_with"),
    [
        ("kafka-1.3.0", [], ""),
        ("kafka-23.0.7", ["defaultReplicationFactor"], ""),
        ("kafka-30.1.8", ["extraConfig"], ""),
        ("kafka-32.0.0", ["overrideConfiguration"], ""),
        ("kafka-33.0.0", ["overrideConfiguration"], "chart kafka 32.4.4"),
        ("kafka", ["overrideConfiguration"], "chart kafka 32.4.4"),
    ],
)
def test_a_chart_gets_the_key_of_its_version(chart, keys, checked_with):
    remedies = find(load(*store("mq/bus", "bitnami/kafka:4", "abc", chart=chart)), "mq/bus")
    assert [key for remedy in remedies for key in (*remedy.values, *remedy.entry.append)] == keys
    assert "".join(remedy.checked_with for remedy in remedies) == checked_with


@pytest.mark.parametrize(
    ("version", "keys"), [("1.0.2", []), ("1.2.4", ["value"]), ("1.9.0", ["defaultSettings.nodeDownPodDeletionPolicy"])]
)
def test_a_chart_that_is_older_than_its_key_leaves_the_field_of_the_operator(version, keys):
    manager = k8s.workload(
        "DaemonSet",
        "lh/longhorn-manager",
        labels={"app": "longhorn-manager"},
        containers=[k8s.container(image=f"longhornio/longhorn-manager:v{version}")],
        metadata={"labels": {"helm.sh/chart": f"longhorn-{version}"}},
    )
    remedies = find(load(*clusters.longhorn_client(), *k8s.running(manager, "abc")), "shop/web", STUCK_POD)
    assert [key for remedy in remedies for key in remedy.values] == keys


@pytest.mark.parametrize(("tag", "names"), [("3.9.29", []), ("3.13.7-management", ["quorum-queues"])])
def test_a_product_that_is_older_than_its_command_does_not_get_it(tag, names):
    remedies = find(load(*store("mq/jobs", f"rabbitmq:{tag}", "abc")), "mq/jobs")
    assert [remedy.name for remedy in remedies] == names


def test_every_bundled_entry_says_where_its_keys_were_checked():
    for entry in ENTRIES:
        assert entry.versions, entry.name
        assert {*entry.chart_keys, *entry.when.charts} <= {checked.chart for checked in entry.versions}, entry.name
        assert all(checked.first for checked in entry.versions) or not (entry.set or entry.append), entry.name


# ---- withdrawn remedies


@pytest.mark.parametrize("name", WITHDRAWN)
def test_a_withdrawn_remedy_is_rejected_with_its_reason_and_what_remains(name):
    case = load(*store("shop/db", "bitnami/redis:8", chart="redis-20.0.0"))
    with pytest.raises(ScenarioError) as error:
        RemedyFinder(SimulationStart(case).state).parse(f"{name}:shop/db", Argument("changes", "remedy"))
    assert WITHDRAWN[name] in str(error.value)
    assert "remedy=redis-ha:shop/db" in str(error.value)
    assert name not in {entry.name for entry in ENTRIES}
