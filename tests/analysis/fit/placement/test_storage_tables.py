"""What PVCs request, and what Longhorn's disks, Ceph's pools and local disks supply."""

import pytest

import gxsim
from gxsim.analysis.fit.placement.grouping import parse_grouping
from gxsim.analysis.fit.placement.totals import sum_capacity
from tests.support import builders as b
from tests.support.answers import screen
from tests.support.cases.operator_clusters import LONGHORN, app, ceph_pool, csi_volume, longhorn_node
from tests.support.saved_forms import save_forms

GI = 2**30
RBD, CEPHFS = "ceph.rbd.csi.ceph.com", "ceph.cephfs.csi.ceph.com"
NODES = [b.node(name, ready=True, labels={"rack": rack}) for name, rack in zip("abc", "xxy", strict=True)]


def write(tmp_path, *objects, nodes=NODES):
    return b.write_yaml(tmp_path / "cluster.yaml", b.snapshot(*nodes, *objects))


def capacity(file, by="pool"):
    placed = gxsim.place(file)
    return sum_capacity(placed, parse_grouping(by, placed.state))


def cells(table, *columns):
    def convert(name, value):
        return value / GI if name.endswith("_bytes") and value is not None else value

    return [tuple(convert(name, getattr(row, name)) for name in columns) for row in table.records()]


def volume(key, size_gi, storage_class, driver, modes=("ReadWriteOnce",)):
    pvc, pv = csi_volume(key, driver, modes)
    pv["spec"] |= {"capacity": {"storage": f"{size_gi}Gi"}, "storageClassName": storage_class}
    pvc["spec"] |= {"resources": {"requests": pv["spec"]["capacity"]}, "storageClassName": storage_class}
    return [pvc, pv]


@pytest.mark.parametrize(
    ("by", "expected"),
    [
        ("namespace", [("shop", "", 1, 30), ("blog", "", 1, 5)]),
        ("rack,namespace", [("x", "shop", 1, 30), ("(unmounted)", "blog", 1, 5)]),
    ],
)
def test_each_pvc_counts_once(tmp_path, by, expected):
    shared = [*volume("shop/files", 30, "nfs", "nfs.csi.k8s.io", ["ReadWriteMany"]), *app("shop/web", "ac", "files")]
    file = write(tmp_path, *shared, *volume("blog/old", 5, "nfs", "nfs.csi.k8s.io"))
    result = capacity(file, by)
    assert cells(result.storage_requests, "group", "subgroup", "claims", "requests_storage_bytes") == expected
    assert (len(result.storage_supply), cells(result.storage_by_class, "size_bytes")) == (0, [(None,)])


def longhorn_class(name, replicas, **parameters):
    return b.storage_class(name, LONGHORN, parameters={"numberOfReplicas": str(replicas), **parameters})


def test_longhorn_supplies_only_its_own_classes_and_only_with_known_disks(tmp_path):
    classes = [longhorn_class("longhorn", 1), b.storage_class("nfs", "nfs.csi.k8s.io")]
    objects = [*classes, *volume("shop/a", 5, "longhorn", LONGHORN), *volume("shop/b", 1, "nfs", "nfs.csi.k8s.io")]
    for disks, largest_gi in (([], None), ([longhorn_node("a", 400, 100)], 300)):
        by_class = capacity(write(tmp_path, *objects, *disks)).storage_by_class
        assert dict(cells(by_class, "storage_class", "largest_volume_bytes")) == {"longhorn": largest_gi, "nfs": None}


def test_a_pvc_that_the_input_lacks_is_not_counted(tmp_path):
    volumes = [{"name": "files", "persistentVolumeClaim": {"claimName": "files"}}]
    new = b.deployment("shop/web", pod_spec={"volumes": volumes})
    file = b.write_yaml(
        tmp_path / "cluster.yaml", [*b.snapshot(*NODES, *b.running(b.deployment("blog/web"), "a")), new]
    )
    assert "shop/files" in gxsim.place(file).state.storage.claims
    assert not len(capacity(file).storage_requests)


def test_the_largest_volume_is_bounded_by_the_disk_of_its_last_replica(tmp_path):
    disks = [longhorn_node("a", 900, 200, 50, 100, tags=["ssd"]), longhorn_node("b", 400), longhorn_node("c", 300, 50)]
    classes = [
        *(longhorn_class(f"r{count}", count) for count in (2, 3, 4)),
        longhorn_class("ssd", 1, diskSelector="ssd"),
    ]
    file = write(tmp_path, *disks, *classes)
    result = capacity(file)
    supply = cells(result.storage_supply, "node", "size_bytes", "scheduled_bytes", "used_bytes", "schedulable_bytes")
    assert supply == [("a", 900, 200, 50, 600), ("b", 400, 0, 0, 400), ("c", 300, 50, 0, 250)]
    by_class = cells(result.storage_by_class, "storage_class", "supplies", "largest_volume_bytes")
    assert by_class == [("r2", 3, 400), ("r3", 3, 250), ("r4", 3, 0), ("ssd", 1, 600)]
    assert "400Gi (2 replicas)" in screen(gxsim.headroom(file))


@pytest.mark.parametrize(("ready", "used_gi"), [(False, 0), (True, 300)])
def test_a_disk_that_is_down_or_nearly_full_takes_nothing(tmp_path, ready, used_gi):
    nodes = [b.node("a", ready=True), b.node("b", ready=ready)]
    file = write(tmp_path, longhorn_node("a", 100), longhorn_node("b", 400, 0, used_gi), nodes=nodes)
    assert cells(capacity(file).storage_supply, "schedulable_bytes") == [(100,), (0,)]


def ceph_cluster(*device_classes):
    raw = {"bytesTotal": 3000 * GI, "bytesUsed": 900 * GI, "bytesAvailable": 2100 * GI}
    storage = {"deviceClasses": [{"name": name} for name in device_classes]}
    spec = {"storage": {"fullRatio": 0.9}, "dataDirHostPath": "/private"}
    status = {"ceph": {"capacity": raw, "fsid": "private"}, "storage": storage}
    return b.resource("CephCluster", "ceph/main", "ceph.rook.io/v1", spec=spec, status=status)


BLOCK = [
    b.storage_class("block", RBD, parameters={"clusterID": "ceph", "pool": "fast"}),
    *volume("shop/db", 40, "block", RBD),
]
AMOUNTS = ("size_bytes", "scheduled_bytes", "used_bytes", "schedulable_bytes")
THREE_COPIES = {"replicated": {"size": 3}}


@pytest.mark.parametrize(
    ("spec", "clusters", "expected"),
    [
        (THREE_COPIES, [ceph_cluster()], (1000, 40, 300, 600)),
        ({"erasureCoded": {"dataChunks": 2, "codingChunks": 1}}, [ceph_cluster()], (2000, 40, 600, 1200)),
        (THREE_COPIES | {"quotas": {"maxSize": "100Gi"}}, [ceph_cluster()], (100, 40, None, 60)),
        (THREE_COPIES | {"deviceClass": "ssd"}, [ceph_cluster("ssd")], (1000, 40, 300, 600)),
        (THREE_COPIES | {"deviceClass": "ssd"}, [ceph_cluster("ssd", "hdd")], (None, 40, None, None)),
        (THREE_COPIES, [], (None, 40, None, None)),
    ],
)
def test_a_ceph_pool_has_the_raw_capacity_less_its_redundancy(tmp_path, spec, clusters, expected):
    file = write(tmp_path, ceph_pool(**spec), *clusters, *BLOCK)
    assert cells(capacity(file).storage_supply, *AMOUNTS) == [expected]


@pytest.mark.parametrize("anonymise", [False, True])
def test_a_snapshot_keeps_the_capacity_of_ceph(tmp_path, anonymise):
    pools = [{"name": "twice", "replicated": {"size": 2}}]
    filesystem = b.resource("CephFilesystem", "ceph/fs", "ceph.rook.io/v1", spec={"dataPools": pools})
    shares = b.storage_class("shares", CEPHFS, parameters={"clusterID": "ceph", "fsName": "fs", "pool": "fs-twice"})
    pool = ceph_pool(**THREE_COPIES, deviceClass="nvme", quotas={"maxSize": "100Gi"})
    objects = [ceph_cluster("nvme"), pool, *BLOCK, filesystem, shares, *volume("shop/files", 7, "shares", CEPHFS)]
    [saved] = save_forms(tmp_path, [write(tmp_path, *objects, *app("shop/web", "a", "db"))])[1 + anonymise].paths
    result = capacity(saved)
    assert cells(result.storage_supply, *AMOUNTS) == [(100, 40, None, 60), (1500, 7, 450, 900)]
    assert cells(result.storage_by_class, "largest_volume_bytes", "replicas") == [(60, 3), (900, 2)]
    assert "private" not in saved.read_text()
    assert not result.beginning.gaps


@pytest.mark.parametrize(("size", "expected"), [("30Gi", (100, 30, None, 70)), ("400Gi", (None, 400, None, None))])
def test_the_disk_of_a_local_volume_is_unknown_if_the_volume_exceeds_it(tmp_path, size, expected):
    node = b.node("a", ready=True)
    for amounts in node["status"].values():
        if isinstance(amounts, dict) and "cpu" in amounts:
            amounts["ephemeral-storage"] = "100Gi"
    pv = b.local_pv("data", "a", size, bound_to="shop/data", storageClassName="local-path")
    objects = [
        b.storage_class("local-path"),
        pv,
        b.pvc("shop/data", size, bound_to="data", storageClassName="local-path"),
    ]
    assert cells(capacity(write(tmp_path, *objects, nodes=[node])).storage_supply, *AMOUNTS) == [expected]


def test_a_new_volume_takes_space_in_the_cluster_afterwards(tmp_path):
    storage_class = longhorn_class("longhorn", 2) | {"volumeBindingMode": "Immediate"}
    file = write(tmp_path, longhorn_node("a", 400), longhorn_node("b", 300), storage_class)
    added = b.write_yaml(tmp_path / "new.yaml", [b.pvc("shop/files", "100Gi", storageClassName="longhorn")])
    after = gxsim.cluster(file).whatif(apply=added).after
    assert after.capacity().storage_supply.schedulable_bytes.tolist() == [300 * GI, 200 * GI]
