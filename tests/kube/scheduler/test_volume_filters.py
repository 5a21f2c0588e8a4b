"""The filters on PVCs, PVs, zones, attachment limits and inline disks, and what binding a pod does to its PVCs."""

from dataclasses import replace

import pytest

from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.plugins.volume_restrictions import disks_conflict
from gxsim.kube.scheduler.volumes import provisioned_node_affinity, selector_from_labels, topology_keys
from gxsim.kube.state import PHASE_SUCCEEDED
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.model.k8s.cluster import Claim, CSIDriver, CSINode, CSIStorageCapacity, StorageClass, Volume
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.selectors import LabelSelector, Requirement
from gxsim.model.k8s.volume_drivers import LOCAL_PATH, REGION, STATIC_PROVISIONER, ZONE
from tests.support.cases.small_states import SmallScheduler, node, pod

DRIVER, BETA_ZONE = "topolvm.io", "failure-domain.beta.kubernetes.io/zone"
NODES = node("a", 4000, "1"), node("b", 2000, "2"), node("c", 1000)
CLASS = StorageClass(name="disk", provisioner=DRIVER, binding_mode="WaitForFirstConsumer")
STATIC = replace(CLASS, provisioner=STATIC_PROVISIONER)


def pvc(name="data", size=10, **fields):
    return Claim(**{"namespace": "default", "name": name, "storage_class": "disk", "size_bytes": size} | fields)


def bound_pvc(name="data", **fields):
    return pvc(name, volume=name, bound=True, **fields)


def pv(name="data", on="", size=10, **fields):
    affinity = selector_from_labels({HOSTNAME: on}) if on else None
    return Volume(**{"name": name, "storage_class": "disk", "size_bytes": size, "node_affinity": affinity} | fields)


def with_storage(claims, volumes=(), storage_class=CLASS, nodes=NODES, **objects):
    return SmallScheduler(
        *nodes, claims=tuple(claims), volumes=tuple(volumes), storage_classes=(storage_class,), **objects
    )


def using(*claims, **fields):
    return pod(claims=claims or ("data",), **fields)


@pytest.mark.parametrize("filters", [None, ("VolumeBinding",)])
@pytest.mark.parametrize(
    ("claim", "constraint"),
    [
        (pvc("other"), Constraint.PVC_NOT_FOUND),
        (pvc(missing=True), Constraint.PVC_NOT_FOUND),
        (pvc(lost=True), Constraint.PVC_LOST),
        (pvc(deleting=True), Constraint.PVC_DELETING),
        (pvc(volume="data"), Constraint.PVC_UNBOUND),
        (pvc(storage_class=None), Constraint.PVC_UNBOUND),
        (pvc(), None),
        (bound_pvc(storage_class=None), None),
    ],
)
def test_an_unusable_pvc_rejects_the_pod_on_every_node(claim, constraint, filters):
    scheduler = with_storage([claim, pvc("fine")], [pv()], profile=SchedulerProfile(filters=filters))
    expected = {name: [constraint] for name in "abc" if constraint}
    assert scheduler.find_constraints(using("fine", "data")) == expected


def test_an_unbound_pvc_with_immediate_binding_rejects_the_pod():
    scheduler = with_storage([pvc()], storage_class=replace(CLASS, binding_mode="Immediate"))
    assert scheduler.find_constraints(using())["a"] == [Constraint.PVC_UNBOUND]


@pytest.mark.parametrize(("claims", "expected"), [([], [Constraint.EPHEMERAL_PVC_PENDING]), ([pvc()], None)])
def test_a_pod_waits_for_its_ephemeral_pvc(claims, expected):
    scheduler = with_storage(claims)
    template = replace(using(), ephemeral_claims=("data",))
    assert scheduler.find_constraints(template).get("a") == expected


@pytest.mark.parametrize(
    ("filters", "claims", "expected"),
    [
        ("VolumeZone", [bound_pvc()], [Constraint.PV_NOT_FOUND]),
        ("VolumeZone", [pvc()], None),
        ("VolumeZone", [], None),
        ("VolumeBinding", [bound_pvc()], [Constraint.BOUND_PV_MISSING]),
        ("VolumeRestrictions", [], [Constraint.PVC_NOT_FOUND]),
    ],
)
def test_each_plugin_notices_its_own_missing_object(filters, claims, expected):
    scheduler = with_storage(claims, profile=SchedulerProfile(filters=(filters,)))
    assert scheduler.find_constraints(using()).get("a") == expected


def test_a_node_reports_the_first_problem_of_the_bound_pvcs_and_that_of_the_others():
    claims, profile = [bound_pvc(), bound_pvc("gone"), pvc("new")], SchedulerProfile(filters=("VolumeBinding",))
    scheduler = with_storage(claims, [pv(on="a")], STATIC, NODES[:2], profile=profile)
    gone, unreachable = Constraint.BOUND_PV_MISSING, Constraint.VOLUME_NODE_AFFINITY
    assert scheduler.find_constraints(using("data", "gone")) == {"a": [gone], "b": [unreachable]}
    assert scheduler.find_constraints(using("gone", "data")) == {"a": [gone], "b": [gone]}
    assert scheduler.find_constraints(using("data", "new"))["b"] == [unreachable, Constraint.NO_MATCHING_PV]


@pytest.mark.parametrize(
    ("labels", "fitting"),
    [
        ({}, "abc"),
        ({ZONE: "1"}, "ac"),
        ({ZONE: "1__2"}, "abc"),
        ({ZONE: "1__"}, "abc"),
        ({BETA_ZONE: "2"}, "bc"),
        ({REGION: "east"}, "c"),
    ],
)
def test_a_pv_with_zone_labels_excludes_the_nodes_of_other_zones(labels, fitting):
    scheduler = with_storage([bound_pvc(), bound_pvc("plain")], [pv(labels=labels), pv("plain")])
    assert scheduler.list_fitting(using("data", "plain")) == fitting


@pytest.mark.parametrize(
    ("claims", "volumes", "fitting"),
    [
        ([pvc()], [], ""),
        ([pvc()], [pv(on="b"), pv("small", "a", 9)], "b"),
        ([pvc(), pvc("logs")], [pv(on="b"), pv("second", "b"), pv("third", "a")], "b"),
        ([pvc()], [pv(on="b"), pv("reserved", "a", claim="default/data")], "a"),
        ([pvc()], [pv(on="b"), pv("reserved", "a", 9, claim="default/data")], "b"),
        ([pvc()], [pv("large", "b", 20, claim="default/data"), pv(on="a", claim="default/data")], "a"),
    ],
)
def test_without_a_provisioner_each_pvc_needs_a_pv_of_its_own(claims, volumes, fitting):
    assert with_storage(claims, volumes, STATIC).list_fitting(using(*(claim.name for claim in claims))) == fitting


def test_a_pv_that_appears_later_is_matched():
    scheduler = with_storage([pvc()], [pv(on="b")], STATIC)
    assert scheduler.list_fitting(using()) == "b"
    scheduler.state.storage.put_volume(pv("new", "a"))
    assert scheduler.list_fitting(using()) == "ab"


@pytest.mark.parametrize(
    ("claim", "storage_class", "fitting"),
    [
        (pvc(), CLASS, "abc"),
        (pvc(), replace(CLASS, provisioner=""), ""),
        (pvc(), replace(CLASS, allowed_topologies=selector_from_labels({ZONE: "2"})), "b"),
        (pvc(selector=LabelSelector()), CLASS, ""),
        (pvc(selected_node="b"), CLASS, "b"),
        (pvc(selected_node="b"), STATIC, ""),
    ],
)
def test_where_a_pv_can_be_provisioned(claim, storage_class, fitting):
    assert with_storage([claim], storage_class=storage_class).list_fitting(using()) == fitting


def test_a_node_that_has_not_registered_the_driver_gets_no_pv():
    csi_nodes = CSINode(name="a", topology_keys={DRIVER: ()}), CSINode(name="b"), CSINode(name="c")
    assert with_storage([pvc()], csi_nodes=csi_nodes).list_fitting(using()) == "a"


def test_binding_takes_a_matching_pv_and_provisions_the_rest():
    scheduler = with_storage([pvc(), pvc("logs", 20, uid="7"), pvc("chosen", selected_node="b")], [pv("free", "b")])
    scheduler.create(using("data", "logs", "chosen"), "b")
    volumes = [claim.volume for claim in scheduler.state.storage.claims.values()]
    assert volumes == ["free", "pvc-7", "pvc-default-chosen"]


def test_a_new_pv_does_not_take_the_name_of_a_lost_one():
    scheduler = with_storage([pvc()])
    scheduler.state.records.get_or_create(LostDisks).volumes["pvc-default-data"] = None
    scheduler.create(using(), "a")
    assert list(scheduler.state.storage.volumes) == ["pvc-default-data-0"]


def capacity(on, size, **fields):
    topology = LabelSelector((Requirement(HOSTNAME, "In", (on,)),))
    defaults = {"storage_class": "disk", "node_topology": topology, "limit_bytes": size, "capacity_bytes": size}
    return CSIStorageCapacity(name=on, **defaults | fields)


def with_capacities(*capacities, claims=(), volumes=(), is_tracked=True, is_scored=False):
    return with_storage(
        [pvc(), *claims],
        volumes,
        csi_drivers=(CSIDriver(name=DRIVER, storage_capacity=is_tracked),),
        csi_storage_capacities=capacities,
        profile=SchedulerProfile(storage_capacity_scoring=is_scored),
    )


@pytest.mark.parametrize(
    ("published", "fitting"),
    [
        (capacity("a", 10), "a"),
        (capacity("a", 9), ""),
        (capacity("a", 10, storage_class="other"), ""),
        (capacity("a", 10, node_topology=None), ""),
        (capacity("a", 10, limit_bytes=None), ""),
        (capacity("a", 10, capacity_bytes=0), "a"),
        (capacity("a", 10, capacity_bytes=5), "a"),
    ],
)
def test_a_tracking_driver_provisions_only_within_its_published_limit(published, fitting):
    assert with_capacities(published).list_fitting(using()) == fitting
    assert with_capacities(published, is_tracked=False).list_fitting(using()) == "abc"


@pytest.mark.parametrize(
    ("published", "earlier", "fitting"),
    [
        (capacity("a", 20), pv("earlier", "a", is_new=True), "a"),
        (capacity("a", 19), pv("earlier", "a", is_new=True), ""),
        (capacity("a", 19, refreshed=False), pv("earlier", "a", is_new=True), "a"),
        (capacity("a", 19, capacity_bytes=0), pv("earlier", "a", is_new=True), "a"),
        (capacity("a", 19), pv("earlier", "a"), "a"),
        (capacity("a", 19), pv("earlier", "b", is_new=True), "a"),
        (capacity("a", 19), pv("earlier", "a", is_new=True, storage_class="other"), "a"),
    ],
)
def test_only_new_pvs_of_the_class_use_up_its_capacity(published, earlier, fitting):
    scheduler = with_capacities(published, volumes=[replace(earlier, claim="default/earlier", phase="Bound")])
    assert scheduler.list_fitting(using()) == fitting


def test_a_matching_pv_needs_no_capacity_and_the_first_problem_is_reported():
    scheduler = with_capacities(
        capacity("a", 10), claims=[pvc("picky", 20, selector=LabelSelector())], volumes=[pv(on="b")]
    )
    assert scheduler.find_constraints(using()) == {"c": [Constraint.STORAGE_CAPACITY]}
    assert scheduler.find_constraints(using("data", "picky")) == {
        "a": [Constraint.NO_MATCHING_PV],
        "b": [Constraint.NO_MATCHING_PV],
        "c": [Constraint.STORAGE_CAPACITY],
    }


@pytest.mark.parametrize(
    ("claims", "is_scored", "scores"),
    [
        (["data"], True, [90, 50, 75]),
        (["data", "bound"], True, [90, 50, 75]),
        (["data", "logs"], True, [80, 0, 75]),
        (["bound"], True, None),
        (["data"], False, None),
    ],
)
def test_nodes_score_by_the_storage_that_stays_free(claims, is_scored, scores):
    capacities = capacity("a", 100), capacity("a", 1000), capacity("b", 20), capacity("c", 10)
    volumes = pv("free", "c", 40), pv("bound", claim="default/bound", phase="Bound")
    scheduler = with_capacities(
        *capacities, claims=[pvc("logs"), bound_pvc("bound")], volumes=volumes, is_scored=is_scored
    )
    assert scheduler.score(using(*claims), "VolumeBinding") == scores
    assert scheduler.list_fitting(using("absent")) == ""


def with_limits(limits, handles="xyz"):
    """The node a limits its attachments. Each of the *handles* is a bound PVC."""
    volumes = [pv(name, csi_driver=DRIVER, csi_handle=name) for name in handles]
    claims = [*map(bound_pvc, handles), pvc("new"), bound_pvc("nfs")]
    registered = {DRIVER: ()}
    csi_nodes = [CSINode(name=name, limits=limits, topology_keys=registered) for name in ("a", "deleted")]
    csi_nodes.append(CSINode(name="b", topology_keys=registered))
    return with_storage(claims, [*volumes, pv("nfs", claim="default/nfs")], nodes=NODES[:2], csi_nodes=tuple(csi_nodes))


@pytest.mark.parametrize(
    ("limits", "attached", "wanted", "fits"),
    [
        ({DRIVER: 2}, ["x"], ["y"], True),
        ({DRIVER: 2}, ["x", "y"], ["z"], False),
        ({DRIVER: 2}, ["x", "y"], ["y"], True),
        ({DRIVER: 2}, ["x", "nfs"], ["y"], True),
        ({DRIVER: 2}, ["x", "y"], ["nfs"], True),
        ({DRIVER: 2}, ["x", "y"], ["new"], False),
        ({DRIVER: 2}, ["x", "absent"], ["y"], True),
        ({DRIVER: 1, "other": 9}, ["x"], ["y"], False),
        ({"other": 1}, ["x"], ["y"], True),
    ],
)
def test_a_node_attaches_only_so_many_volumes_of_a_driver(limits, attached, wanted, fits):
    scheduler = with_limits(limits)
    scheduler.state.bind(scheduler.create(using(*attached)), 0)
    assert scheduler.list_fitting(using(*wanted)) == ("ab" if fits else "b")


def test_volumes_of_finished_and_deleted_pods_and_of_other_nodes_are_not_attached():
    scheduler = with_limits({DRIVER: 2}, "vwxyz")
    scheduler.create(using("v", "nfs"), "a", 0)
    scheduler.state.finish(scheduler.create(using("w"), "a"), PHASE_SUCCEEDED)
    scheduler.state.delete(scheduler.create(using("x"), "a"))
    scheduler.create(using("y"), "b")
    assert scheduler.list_fitting(using("z")) == "ab"
    scheduler.create(using("y"), "a", 0)
    assert scheduler.list_fitting(using("z")) == "b"


GCE, EBS, ISCSI = {"pdName": "a"}, {"volumeID": "a"}, {"iqn": "a"}
RBD, READ_ONLY = {"monitors": ["1", "2"], "image": "a"}, {"readOnly": True}


@pytest.mark.parametrize(
    ("kind", "left", "right", "conflicts"),
    [
        ("gcePersistentDisk", GCE, GCE | READ_ONLY, True),
        ("gcePersistentDisk", GCE | READ_ONLY, GCE | READ_ONLY, False),
        ("awsElasticBlockStore", EBS | READ_ONLY, EBS | READ_ONLY, True),
        ("awsElasticBlockStore", EBS, {"volumeID": "b"}, False),
        ("iscsi", ISCSI, ISCSI, True),
        ("rbd", RBD, RBD | {"monitors": ["2", "3"], "pool": "rbd"}, True),
        ("rbd", RBD, RBD | {"monitors": ["3"]}, False),
        ("rbd", RBD, {"image": "a"}, False),
        ("rbd", RBD, RBD | {"pool": "other"}, False),
        ("rbd", RBD, RBD | {"image": "b"}, False),
        ("rbd", RBD | READ_ONLY, RBD | READ_ONLY, False),
    ],
)
def test_pods_of_one_node_share_an_inline_disk_only_to_read(kind, left, right, conflicts):
    assert [disks_conflict({kind: one}, {kind: other}) for one, other in ((left, right), (right, left))] == [
        conflicts
    ] * 2
    scheduler, others = SmallScheduler(*NODES), ({"emptyDir": {}},)
    scheduler.create(pod(volumes=({kind: left}, *others)), "a")
    assert scheduler.list_fitting(pod(volumes=({kind: right}, *others))) == ("bc" if conflicts else "abc")


@pytest.mark.parametrize(
    ("mode", "user", "fitting"),
    [
        ("ReadWriteOncePod", using(), ""),
        ("ReadWriteOncePod", using(namespace="other", volumes=({"iscsi": ISCSI},)), "abc"),
        ("ReadWriteOncePod", pod(), "abc"),
        ("ReadWriteOnce", using(), "abc"),
    ],
)
def test_a_read_write_once_pod_pvc_has_one_user(mode, user, fitting):
    scheduler = with_storage([bound_pvc(access_modes=(mode,))], [pv()])
    scheduler.state.bind(scheduler.create(user), 0)
    assert scheduler.list_fitting(using(volumes=({"iscsi": {"iqn": "b"}},))) == fitting


def test_volumes_that_cannot_conflict_do_not_keep_pods_from_batches():
    scheduler = with_storage([bound_pvc()], [pv()])
    assert scheduler.pods_per_node(scheduler.create(using(volumes=({"emptyDir": {}},)))) == {}


def sample(*keys, **fields):
    """A PV of the input that is tied to the labels *keys*."""
    affinity = selector_from_labels(dict.fromkeys(keys, "x"))
    return pv("sample", **{"node_affinity": affinity, "claim": "default/other", "spec": {"csi": {}}} | fields)


@pytest.mark.parametrize(
    ("claim", "volumes", "keys"),
    [
        (pvc(), [], (HOSTNAME,)),
        (pvc(access_modes=("ReadWriteMany",)), [], ()),
        (pvc(access_modes=("ReadWriteMany",), volume_mode="Block"), [], (HOSTNAME,)),
        (pvc(), [sample(ZONE)], (ZONE,)),
        (pvc(), [sample(ZONE, "rack")], (HOSTNAME,)),
        (pvc(), [sample(ZONE, claim="")], (HOSTNAME,)),
        (pvc(), [sample(ZONE, spec={})], (HOSTNAME,)),
        (pvc(), [sample(ZONE, access_modes=("ReadWriteMany",))], (HOSTNAME,)),
        (pvc(), [sample(ZONE, storage_class="other")], (HOSTNAME,)),
        (pvc(), [sample(ZONE, storage_class="other", csi_driver=DRIVER)], (ZONE,)),
        (pvc(storage_class=""), [sample(ZONE, storage_class="")], (HOSTNAME,)),
    ],
)
def test_a_new_pv_is_tied_to_the_labels_of_similar_ones(claim, volumes, keys):
    assert topology_keys(with_storage([], volumes).state, claim, DRIVER, NODES[:1]) == [keys]


@pytest.mark.parametrize(("provisioner", "labels"), [(LOCAL_PATH, {HOSTNAME: "a"}), ("ebs.csi.aws.com", None)])
def test_on_a_node_without_labels_only_a_local_pv_is_tied(provisioner, labels):
    state = SmallScheduler(replace(NODES[0], labels={})).state
    assert provisioned_node_affinity(state, pvc(), provisioner, 0) == (labels and selector_from_labels(labels))


@pytest.mark.parametrize("volumes", [(), ({"persistentVolumeClaim": {"claimName": "data"}},)])
def test_a_read_write_once_pod_pvc_is_exclusive_without_any_inline_disk(volumes):
    scheduler = with_storage([bound_pvc(access_modes=("ReadWriteOncePod",))], [pv()])
    scheduler.create(using(), "a")
    assert scheduler.list_fitting(using(volumes=volumes)) == ""


def test_disks_of_different_kinds_never_conflict():
    assert not disks_conflict({"iscsi": ISCSI}, {"rbd": RBD})


def test_a_pvc_with_a_selected_node_takes_no_free_pv_and_uses_its_own_class():
    classes = replace(CLASS, name="other", reclaim_policy="Retain"), CLASS
    claims = bound_pvc("bound"), pvc(selected_node="b")
    volumes = pv("bound", claim="default/bound", phase="Bound"), pv("free", "b")
    scheduler = SmallScheduler(*NODES, claims=claims, volumes=volumes, storage_classes=classes)
    scheduler.create(using("bound", "data"), "b")
    volumes = scheduler.state.storage.volumes
    assert (volumes["free"].claim, volumes["pvc-default-data"].storage_class) == ("", "disk")


def test_a_driver_that_tracks_no_capacity_scores_nothing():
    scheduler = with_capacities(capacity("a", 100), is_tracked=False, is_scored=True)
    assert scheduler.score(using(), "VolumeBinding") == [0, 0, 0]


def test_a_pod_without_a_limited_volume_may_share_a_batch():
    scheduler = with_limits({DRIVER: 1})
    assert [list(scheduler.pods_per_node(scheduler.create(using(name)))) for name in ("nfs", "x")] == [
        [],
        ["NodeVolumeLimits"],
    ]
    unlimited = with_limits({})
    assert unlimited.pods_per_node(unlimited.create(using("x"))) == {}
