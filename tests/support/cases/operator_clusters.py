"""Small snapshots of clusters with operators, on the nodes a, b, c and d."""

import json

import gxsim
from tests.support import builders as b

NODES = "abcd"
LONGHORN, CEPH = "driver.longhorn.io", "ceph.rbd.csi.ceph.com"
TOLERANT = {
    "tolerations": [
        {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 300}
    ]
}


def load(tmp_path, *objects, nodes=NODES, name="cluster.json", also=()):
    """Load a snapshot of *objects* on *nodes*, together with the files *also*."""
    items = b.snapshot(*(b.node(name, ready=True) for name in nodes), *objects)
    return gxsim.load([b.write_list(tmp_path / name, items), *also])


def downtimes_s(case, targets, **options):
    """Return the downtime of everything that the failure of *targets* takes down, by name."""
    return {outage.name: outage.downtime_s for outage in gxsim.lose(case, targets, advise=False, **options).outages}


def drain(case, nodes):
    return gxsim.drain(case, nodes, advise=False, with_range=False)


def blockers(plan):
    return [row["pod"] for row in plan.obstacles.rows() if row["blocks"]]


def mount(pvc):
    return [{"name": "data", "persistentVolumeClaim": {"claimName": pvc}}]


def local_volume(key, on):
    name = key.replace("/", "-")
    return [b.pvc(key, bound_to=name), b.local_pv(name, on, bound_to=key)]


def csi_volume(key, driver, modes=("ReadWriteOnce",), **attributes):
    namespace, _, name = key.partition("/")
    spec = {
        "capacity": {"storage": "1Gi"},
        "accessModes": list(modes),
        "claimRef": {"namespace": namespace, "name": name},
        "csi": {"driver": driver, "volumeHandle": f"pv-{name}", "volumeAttributes": attributes},
    }
    volume = b.resource("PersistentVolume", f"pv-{name}", spec=spec, status={"phase": "Bound"})
    return [b.pvc(key, bound_to=f"pv-{name}", accessModes=list(modes)), volume]


def app(key, on, pvc):
    return [*b.running(b.deployment(key, pod_spec={"volumes": mount(pvc), **TOLERANT}), on), b.service(key)]


def operator(key, on, image="a:1", labels=None):
    return b.running(b.deployment(key, containers=[b.container(image=image)], labels=labels, pod_spec=TOLERANT), on)


def cnpg(on="abc", operator_on="d"):
    """Build the database pg/main with its primary on the first node of *on*."""
    group, owner = {"cnpg.io/cluster": "main"}, b.owner_reference("Cluster", "main")
    primary, replica = (group | {"cnpg.io/instanceRole": role} for role in ("primary", "replica"))
    objects = [b.service("pg/main-rw", selector=primary), b.pdb("pg/main-primary", primary, minAvailable=1)]
    if len(on) > 2:
        objects += [b.service("pg/main-ro", selector=replica), b.pdb("pg/main", replica, minAvailable=len(on) - 2)]
    for number, node in enumerate(on, 1):
        labels, name = primary if number == 1 else replica, f"main-{number}"
        objects += [b.pod(f"pg/{name}", node, labels=labels, owner=owner, volumes=mount(name))]
        objects += local_volume(f"pg/{name}", node)
    return objects + (operator("ops/cnpg", operator_on, "ghcr.io/x/cloudnative-pg:1") if operator_on else [])


def patroni(on="ab", *, selector=True, **dcs):
    """Build the database pg/acid with its leader on the first node of *on*."""
    group = {"application": "spilo", "cluster-name": "acid"}
    env = [{"name": "SPILO_CONFIGURATION", "value": json.dumps({"bootstrap": {"dcs": dcs}})}]
    stateful_set, *pods = b.running(b.stateful_set("pg/acid", labels=group, containers=[b.container(env=env)]), on)
    for number, pod in enumerate(pods):
        pod["metadata"]["labels"] = group | {"spilo-role": "replica" if number else "master"}
    leader = group | {"spilo-role": "master"}
    objects = [b.service("pg/acid", selector=leader if selector else None)]
    if not selector:
        address = {"ip": "10.0.0.1", "targetRef": {"kind": "Pod", "namespace": "pg", "name": "acid-0"}}
        objects.append(b.resource("Endpoints", "pg/acid", subsets=[{"addresses": [address], "ports": [{"port": 80}]}]))
    pdb = b.pdb("pg/postgres-acid-pdb", leader, minAvailable=1)
    return [stateful_set, *pods, *objects, pdb, *operator("ops/zalando", "d", "postgres-operator:1")]


def longhorn(on="abc", **fields):
    objects = []
    for node in on:
        name = f"instance-manager-{node}"
        labels = {"longhorn.io/component": "instance-manager", "longhorn.io/node": node}
        owner = b.owner_reference("InstanceManager", name)
        objects += [b.pod(f"lh/{name}", node, labels=labels, owner=owner, restartPolicy="Never", **fields)]
        objects += [b.pdb(f"lh/{name}", labels, minAvailable=1)]
    return objects


def share_manager(volume, on):
    labels = {"longhorn.io/component": "share-manager", "longhorn.io/share-manager": volume}
    owner = b.owner_reference("ShareManager", volume)
    return b.pod(f"lh/share-manager-{volume}", on, labels=labels, owner=owner, restartPolicy="Never")


def longhorn_setting(name, value):
    return b.resource("Setting", f"lh/{name}", "longhorn.io/v1beta2", value=value)


def longhorn_replicas(volume, on, **fields):
    specs = {node: {"volumeName": volume, "nodeID": node, **fields} for node in on}
    return [b.resource("Replica", f"lh/{volume}-{node}", "longhorn.io/v1beta2", spec=specs[node]) for node in on]


def osds(on="abc", zones=None):
    """Build one OSD for each entry of *on*, and their PDB."""
    objects = [b.pdb("ceph/rook-ceph-osd", {"app": "rook-ceph-osd"}, maxUnavailable=1)]
    for number, node in enumerate(on):
        labels = {"app": "rook-ceph-osd", "ceph-osd-id": str(number), "topology-location-host": node}
        labels |= {"topology-location-zone": zones[node]} if zones else {}
        pinned = {"nodeSelector": {b.HOSTNAME: node}}
        objects += b.running(b.deployment(f"ceph/rook-ceph-osd-{number}", labels=labels, pod_spec=pinned), [node])
    return objects


def ceph_client(on="d"):
    return [*app("shop/web", on, "files"), *csi_volume("shop/files", CEPH, clusterID="ceph", pool="fast")]


def ceph_pool(**spec):
    return b.resource("CephBlockPool", "ceph/fast", "ceph.rook.io/v1", spec=spec)


def strimzi(on="a", operator_on="d"):
    labels = {"strimzi.io/cluster": "bus", "strimzi.io/component-type": "kafka"}
    owner = b.owner_reference("StrimziPodSet", "bus")
    pods = [b.pod(f"mq/bus-{number}", node, labels=labels, owner=owner) for number, node in enumerate(on)]
    kind = {"strimzi.io/kind": "cluster-operator"}
    return [*pods, b.service("mq/bus", selector=labels), *operator("mq/strimzi", operator_on, labels=kind)]


def longhorn_node(
    name, size_gi, scheduled_gi=0, used_gi=0, reserved_gi=0, *, zone="", schedulable=True, node_tags=(), **disk
):
    """Build Longhorn's Node with one disk."""
    size, scheduled, used, reserved = (amount * 2**30 for amount in (size_gi, scheduled_gi, used_gi, reserved_gi))
    disk |= {"allowScheduling": True, "storageReserved": reserved, "path": "/mnt/private-path"}
    status = {"storageMaximum": size, "storageScheduled": scheduled, "storageAvailable": size - used}
    return b.resource(
        "Node",
        f"lh/{name}",
        "longhorn.io/v1beta2",
        spec={"allowScheduling": schedulable, "tags": [*node_tags], "disks": {"private-disk": disk}},
        status={"zone": zone, "diskStatus": {"private-disk": status}},
    )
