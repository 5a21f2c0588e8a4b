"""On assumed nodes, every valid PVC gets a volume. A PVC that names its PV binds at once on any nodes."""

import pytest

import gxsim
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.fit.placement.place import place_case
from gxsim.analysis.inputs.gaps.assumed_cluster import on_assumed_nodes
from gxsim.loader.apply.assumed_storage import with_working_storage
from tests.support import builders as b

STATIC = b.storage_class("local", "kubernetes.io/no-provisioner")
ZONAL = b.storage_class("zonal", "ebs.csi.aws.com", volumeBindingMode="Immediate")


def mounting(*names):
    volumes = [{"name": name, "persistentVolumeClaim": {"claimName": name}} for name in names]
    return b.deployment(f"shop/{names[0]}", 1, pod_spec={"volumes": volumes})


def claimed(name="data", size="1Gi", **spec):
    return [mounting(name), b.pvc(f"shop/{name}", size, **spec)]


def disk(name="disk", size="1Gi", **spec):
    return b.local_pv(name, f"{name}-host", size, **{"storageClassName": "local", **spec})


def store(replicas, **spec):
    return b.stateful_set("shop/db", replicas, storage=b.pvc_spec(**{"storageClassName": "local", **spec}))


def place(objects):
    [case] = on_assumed_nodes(gxsim.load(objects))
    return place_case(case).state


CASES = {
    "names its PV": [STATIC, disk(), *claimed(storageClassName="local", volumeName="disk")],
    "PV too small": [STATIC, disk(), *claimed(size="5Gi", storageClassName="local")],
    "PV reserved": [STATIC, disk(bound_to="other/data"), *claimed(storageClassName="local")],
    "PV named by another": [
        disk(),
        *claimed("a", storageClassName="local"),
        *claimed("b", storageClassName="local", volumeName="disk"),
    ],
    "too few PVs": [disk(), *claimed("a", storageClassName="local"), *claimed("b", storageClassName="local")],
    "other access mode": [STATIC, disk(), *claimed(storageClassName="local", accessModes=["ReadWriteMany"])],
    "other labels": [STATIC, disk(), *claimed(storageClassName="local", selector={"matchLabels": {"a": "b"}})],
    "unrelated PV without a class": [disk(storageClassName=""), *claimed(size="5Gi"), store(2, storageClassName=None)],
    "too few PVs for a StatefulSet": [STATIC, disk(), store(3)],
    "StatefulSet with a selector": [ZONAL, store(2, storageClassName="zonal", selector={"matchLabels": {"a": "b"}})],
    "two zonal disks": [
        ZONAL,
        mounting("data-0", "data-1"),
        *(b.pvc(f"shop/data-{number}", storageClassName="zonal") for number in range(2)),
    ],
}


@pytest.mark.parametrize("name", CASES)
def test_no_valid_pvc_leaves_a_pod_pending(name):
    state = place(CASES[name])
    assert state.pod_active.any()
    assert not list(state.pending_pods())


def test_the_pvs_of_the_input_still_decide_where_pods_run():
    state = place([STATIC, disk("x"), disk("y"), store(2)])
    assert {state.nodes[node].name for node in state.pod_node[state.pod_active]} == {"x-host", "y-host"}


@pytest.mark.parametrize(("size", "pending"), [("1Gi", 0), ("5Gi", 1)])
def test_a_named_pv_binds_at_once_if_it_fits(size, pending):
    nodes = [b.node("disk-host", cpu="2"), b.node("other", cpu="8")]
    objects = [*nodes, STATIC, disk(), *claimed(size=size, storageClassName="local", volumeName="disk")]
    assert len(list(place_case(gxsim.load(objects)).state.pending_pods())) == pending


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "verdict"), [(3, Verdict.OK), (4, Verdict.UNKNOWN)])
def test_a_change_that_outgrows_the_static_pvs_is_unknown(replicas, verdict):
    storage = [STATIC, *map(disk, "xyz")]
    assert gxsim.diff([*storage, store(2)], [*storage, store(replicas)]).verdict is verdict


def test_a_template_without_a_class_keeps_the_default_class():
    default = b.with_metadata(ZONAL, annotations={"storageclass.kubernetes.io/is-default-class": "true"})
    cluster = gxsim.load([default, store(2, storageClassName=None)]).cluster
    assert with_working_storage(cluster, cluster).workloads == cluster.workloads
