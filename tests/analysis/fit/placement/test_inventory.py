"""The tables of a cluster agree with arithmetic on its manifests."""

import io

import pandas
import pytest
from typer.testing import CliRunner

import gxsim
from gxsim.analysis.fit.placement.inventory import CLUSTER_TABLES
from gxsim.cli import app
from tests.support import builders as k8s
from tests.support.unequal import zonal_store

GIB = 2**30
SMALL, LARGE = k8s.node("small", cpu="2", memory="4Gi", zone="a"), k8s.node("large", cpu="8", zone="b")


def pinned(key, node, replicas=1, **requests):
    containers = [k8s.container(resources={"requests": requests})]
    return k8s.deployment(key, replicas, containers=containers, pod_spec={"nodeSelector": {k8s.HOSTNAME: node}})


def read_rows(frame, key, *columns):
    """Return the *columns* of each row by its *key*, with None for an empty number."""
    rows = frame.to_dict("records")
    return {row[key]: tuple(None if pandas.isna(row[name]) else row[name] for name in columns) for row in rows}


def quota(hard, **fields):
    return k8s.resource("ResourceQuota", "shop/team", spec={"hard": hard}, **fields)


def test_each_node_names_its_fullest_limit():
    nodes = [SMALL, LARGE, k8s.node("few", pods="4"), k8s.node("disk", disk="10Gi")]
    workloads = [
        pinned("shop/a", "small", cpu="1", memory="1Gi"),
        pinned("shop/b", "large", cpu="1", memory="6Gi"),
        pinned("shop/c", "few", 3, cpu="100m"),
        pinned("shop/d", "disk", cpu="1", **{"ephemeral-storage": "4Gi"}),
    ]
    frame = gxsim.cluster(*nodes, *workloads).nodes
    assert read_rows(frame, "node", "fullest", "fullest_percent", "allocatable_pods", "free_ephemeral_bytes") == {
        "small": ("cpu", 50, 110, None),
        "large": ("memory", 75, 110, None),
        "few": ("pods", 75, 4, None),
        "disk": ("ephemeral", 40, 110, 6 * GIB),
    }


def test_attachments_are_those_of_the_driver_with_the_fewest_free():
    counts = {"other.example.com": 2, "disk.example.com": 3}
    drivers = [{"name": name, "nodeID": "small", "allocatable": {"count": count}} for name, count in counts.items()]
    csi_node = k8s.resource("CSINode", "small", "storage.k8s.io/v1", spec={"drivers": drivers})
    frame = gxsim.cluster(SMALL, LARGE, csi_node, *zonal_store("aab")).nodes
    rows = read_rows(frame, "node", "allocatable_attachments", "requests_attachments", "free_attachments", "fullest")
    assert rows == {"small": (3, 2, 1, "attachments"), "large": (None, 1, None, "memory")}


def test_workloads_show_their_class_and_the_size_of_a_pod_even_without_one():
    resources = {"cpu": "500m", "memory": "1Gi"}
    database = k8s.container(resources={"limits": resources})
    template = {"spec": {"restartPolicy": "Never", "containers": [k8s.container(cpu="3")]}}
    report = {"schedule": "0 3 * * *", "jobTemplate": {"spec": {"template": template}}}
    cluster = gxsim.cluster(
        SMALL,
        LARGE,
        k8s.priority_class("high", 1000),
        k8s.deployment("shop/db", 2, containers=[database], pod_spec={"priorityClassName": "high"}),
        k8s.deployment("shop/web", 2),
        k8s.hpa("shop/web", 2, 7),
        k8s.resource("CronJob", "shop/report", "batch/v1", spec=report),
    )
    columns = ("priority", "qos", "pod_cpu_milli", "pod_memory_bytes", "min_replicas", "max_replicas", "schedule")
    assert read_rows(cluster.workloads, "workload", *columns) == {
        "shop/db": (1000, "Guaranteed", 500, GIB, None, None, ""),
        "shop/report": (0, "Burstable", 3000, 0, None, None, "0 3 * * *"),
        "shop/web": (0, "BestEffort", 0, 0, 2, 7, ""),
    }
    classes = read_rows(cluster.pods, "workload", "priority", "qos")
    assert classes == {"shop/db": (1000, "Guaranteed"), "shop/web": (0, "BestEffort")}


def test_several_pdbs_allow_no_disruption():
    workloads = [k8s.deployment(f"shop/{name}", 3) for name in ("one", "two", "none")]
    pdbs = [k8s.pdb(f"shop/{name}", minAvailable=1) for name in ("one", "two")]
    cluster = gxsim.cluster(SMALL, LARGE, *workloads, *pdbs, k8s.pdb("shop/extra", {"app": "two"}, minAvailable=1))
    assert read_rows(cluster.workloads, "workload", "pdb", "disruptions_allowed") == {
        "shop/none": ("", None),
        "shop/one": ("shop/one", 2),
        "shop/two": ("shop/extra, shop/two", 0),
    }


def test_eligibility_names_the_first_rule_and_ignores_cordons_and_capacity():
    cordon = {"key": "node.kubernetes.io/unschedulable", "effect": "NoSchedule"}
    gpu = k8s.node("gpu", taints=[{"key": "gpu", "effect": "NoSchedule"}])
    nodes = [SMALL, gpu, k8s.node("old", unschedulable=True, taints=[cordon])]
    workloads = [
        k8s.deployment("shop/huge", 0, cpu="64"),
        k8s.deployment("shop/train", 1, pod_spec={"tolerations": [{"key": "gpu", "operator": "Exists"}]}),
        k8s.deployment("shop/named", 1, pod_spec={"nodeName": "gpu"}),
        pinned("shop/pinned", "small"),
    ]
    frame = gxsim.cluster(*nodes, *workloads).eligibility
    assert frame.pivot(index="workload", columns="node", values="why").to_dict("index") == {
        "shop/huge": {"gpu": "taints", "old": "", "small": ""},
        "shop/named": {"gpu": "", "old": "node affinity", "small": "node affinity"},
        "shop/pinned": {"gpu": "node affinity", "old": "node affinity", "small": ""},
        "shop/train": {"gpu": "", "old": "", "small": ""},
    }
    assert frame.eligible.equals(frame.why == "")


def test_a_quota_wants_the_rejected_pods_for_every_resource():
    hard = {"requests.cpu": "1", "requests.memory": "8Gi", "pods": "20", "requests.storage": "1Gi", "services": "5"}
    cluster = gxsim.cluster(SMALL, LARGE, quota(hard), k8s.deployment("shop/web", 2, cpu="300m", memory="1Gi"))
    assert read_rows(cluster.quotas, "resource", "used", "wanted")["requests.cpu"] == (0.6, 0.6)
    assert read_rows(cluster.scale("web", 5).quotas, "resource", "hard", "used", "wanted") == {
        "pods": (20, 3, 5),
        "requests.cpu": (1, 0.9, 1.5),
        "requests.memory": (8 * GIB, 3 * GIB, 5 * GIB),
        "requests.storage": (GIB, 0, 0),
        "services": (5, None, None),
    }


def test_a_quota_takes_the_count_of_other_objects_from_its_status():
    reported = quota({"secrets": "9", "pods": "9"}, status={"used": {"secrets": "4", "pods": "7"}})
    cluster = gxsim.cluster(*k8s.snapshot(SMALL, reported), *k8s.running(k8s.deployment("shop/web"), ["small"]))
    assert read_rows(cluster.quotas, "resource", "used") == {"pods": (1,), "secrets": (4,)}


@pytest.mark.slow
def test_usage_is_summed_over_pods_and_stays_as_measured():
    samples = {("web", "web-5d9c-0"): [1, 2], ("web", "web-5d9c-1"): [3, 5], ("api", ""): [1, 2]}
    times = pandas.to_datetime(["2027-01-04T09:00Z", "2027-01-04T10:00Z"])
    usage = [
        {"time": time, "namespace": "shop", "workload": name, "pod": pod, "cpu": amount / 10, "memory": amount * GIB}
        for (name, pod), amounts in samples.items()
        for time, amount in zip(times, amounts, strict=True)
    ]
    web = k8s.running(k8s.deployment("shop/web"), ["small", "large"])
    api = k8s.running(k8s.deployment("shop/api"), ["small", "large", "large"])
    cluster = gxsim.cluster(*k8s.snapshot(SMALL, LARGE), *web, *api, usage=pandas.DataFrame(usage))
    history = cluster.scale("api", 5).usage_history
    assert history.time.tolist() == [*times, *times]
    assert history.workload.tolist() == ["shop/api", "shop/api", "shop/web", "shop/web"]
    assert history.usage_cpu_milli.tolist() == pytest.approx([300, 600, 400, 700])
    assert (history.usage_memory_bytes / GIB).tolist() == [3, 6, 4, 7]


def test_usage_without_history_has_columns_but_no_rows():
    history = gxsim.cluster(SMALL, k8s.deployment("shop/web", 1)).usage_history
    assert history.time.dt.hour.empty


@pytest.mark.slow
def test_the_cluster_after_a_failure_has_every_table():
    web = k8s.deployment("shop/web", 4, cpu="300m")
    after = gxsim.cluster(SMALL, LARGE, quota({"requests.cpu": "1"}), web).lose("small", advise=False).after
    frames = {name: getattr(after, name) for name in CLUSTER_TABLES}
    assert frames["quotas"][["used", "wanted"]].values.tolist() == [[0.9, 1.2]]
    assert frames["eligibility"].eligible.all()
    assert read_rows(frames["nodes"], "node", "free_pods") == {"small": (0,), "large": (107,)}


@pytest.mark.slow
def test_place_prints_a_table_of_the_cluster_for_one_namespace(tmp_path):
    objects = [SMALL, LARGE, k8s.deployment("shop/web", 2, cpu="300m"), k8s.deployment("blog/web", 1)]
    place = ["place", "-f", str(k8s.write_yaml(tmp_path / "cluster.yaml", objects)), "-o", "csv", "--table"]
    printed = pandas.read_csv(io.StringIO(CliRunner().invoke(app, [*place, "workloads", "-n", "shop"]).stdout))
    assert read_rows(printed, "workload", "pod_cpu_milli") == {"shop/web": (300,)}
    assert printed.labels.item().startswith("app=web; pod-template-hash=")
    assert "eligibility" in str(CliRunner().invoke(app, [*place, "eligible"]).exception)


def test_volumes_join_on_their_namespace():
    cluster = gxsim.cluster([SMALL, pinned("shop/a", "small"), k8s.pvc("data/disk")])
    assert read_rows(cluster.volumes, "claim", "namespace") == {"data/disk": ("data",)}


def test_a_static_pod_is_eligible_only_on_its_node():
    mirror = {"annotations": {"kubernetes.io/config.mirror": "1", "kubernetes.io/config.source": "file"}}
    proxy = k8s.pod("kube-system/proxy-small", "small", owner=k8s.owner_reference("Node", "small"), metadata=mirror)
    frame = gxsim.cluster(*k8s.snapshot(SMALL, LARGE, proxy)).eligibility
    assert read_rows(frame, "node", "eligible") == {"small": (True,), "large": (False,)}


def test_a_workload_without_pods_has_the_pdb_of_its_template():
    cluster = gxsim.cluster(SMALL, k8s.deployment("shop/web", 0), k8s.pdb("shop/web", minAvailable=1))
    assert cluster.workloads.pdb.tolist() == ["shop/web"]


def test_a_pod_without_memory_samples_uses_the_mean_of_the_others():
    usage = [
        {"time": time, "namespace": "shop", "workload": "web", "pod": pod, "cpu": 0.1, "memory": memory}
        for pod, memory in (("web-5d9c-0", GIB), ("web-5d9c-1", None))
        for time in pandas.to_datetime(["2027-01-04T09:00Z", "2027-01-04T10:00Z"])
    ]
    web = k8s.running(k8s.deployment("shop/web"), ["small", "large"])
    history = gxsim.cluster(*k8s.snapshot(SMALL, LARGE), *web, usage=pandas.DataFrame(usage)).usage_history
    assert (history.usage_memory_bytes / GIB).tolist() == [2, 2]
