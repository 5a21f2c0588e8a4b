"""Infer the StorageClasses that the input lacks from its PVs, PVCs and manifests."""

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import fields, replace

from gxsim.loader.control_plane.releases import node_releases
from gxsim.loader.control_plane.versions import RETROACTIVE_CLASS_MINOR
from gxsim.loader.nodes.node_shape import SOURCE as NODE_SHAPES
from gxsim.model.base.notes import ASSUMED, NoGap, Note, missing_kind_note
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume
from gxsim.model.k8s.volume_drivers import CLASSES, LOCAL_PATH, STATIC_PROVISIONER, UNKNOWN_DISKS, why_not_provisioned

# PVC annotations: AnnStorageProvisioner and its old name (k8s.io/component-helpers/storage/volume/pv_helpers.go).
PROVISIONER_ANNOTATIONS = ("volume.kubernetes.io/storage-provisioner", "volume.beta.kubernetes.io/storage-provisioner")
DEFAULT = "default"  # name of the default class if no PVC names one
OTHER_DEFAULT = "default-of-cluster"  # if another class has that name
# The scheduler's message for a pod with an unbound PVC whose class binds immediately or does not exist (PreFilter in
# kubernetes pkg/scheduler/framework/plugins/volumebinding/volume_binding.go).
UNBOUND_MESSAGE = "unbound immediate PersistentVolumeClaims"
NO_CLASS = missing_kind_note("StorageClass", "StorageClasses", "new PVCs stay Pending", gap=NoGap.PESSIMISTIC)
_ASSUME_PLATFORM_CLASSES: ContextVar[bool | None] = ContextVar("assume platform classes", default=None)


@contextmanager
def assume_platform_classes(*, is_assumed: bool = True) -> Iterator[None]:
    """Assume in this context that the platform provides every StorageClass needed, as it does for a repository.

    Without *is_assumed*, not even hand-written nodes get any.
    """
    with _ASSUME_PLATFORM_CLASSES.set(is_assumed):
        yield


def with_storage_classes(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the missing StorageClasses inferred, and notes on those that manifests need.

    A class's provisioner is the first of these that is known: the one its PVCs name, that of its other PVs, the usual
    one for its name, and the most common one in the cluster.

    A snapshot without any class is assumed to have been exported without them, so every class that a StatefulSet,
    pending PVC or manifest names exists. The same applies to clusters of node shapes, to hand-written nodes without
    any class or PV, and within ``assume_platform_classes`` unless a snapshot lists the classes.
    """
    cluster, notes = _with_inferred_classes(with_retroactive_default(cluster))
    is_assumed = _ASSUME_PLATFORM_CLASSES.get()
    if is_assumed is None:
        is_assumed = bool(cluster.nodes) and NO_CLASS in notes
    if not is_assumed or "StorageClass" in cluster.exported_kinds:
        return cluster, notes
    cluster, assumed = with_platform_classes(cluster)
    return cluster, [*(note for note in notes if note is not NO_CLASS), *map(note_on_class, assumed)]


def has_invented_name(storage_class: StorageClass) -> bool:
    """Return True if *storage_class* stands for the default class of the cluster, whose name the input lacks."""
    return storage_class.missing and storage_class.default and storage_class.name in (DEFAULT, OTHER_DEFAULT)


def assigns_default_later(cluster: Cluster) -> bool:
    """Return True if a waiting PVC without a class gets the default StorageClass once there is one."""
    minors = [release.minor for _, release in node_releases(cluster.nodes)]
    return not minors or max(minors) >= RETROACTIVE_CLASS_MINOR


def with_retroactive_default(cluster: Cluster) -> Cluster:
    """Give the default class to the exported PVCs that wait without a class, as the PV controller does.

    Source: assignDefaultStorageClass in kubernetes pkg/controller/volume/persistentvolume/pv_controller.go.
    """
    default = next((known.name for known in cluster.storage_classes if known.default), None)
    unbound = (claim for claim in cluster.claims if claim.uid and not (claim.bound or claim.volume or claim.deleting))
    waiting = {claim.key for claim in unbound if claim.storage_class is None}
    if not (default and waiting and assigns_default_later(cluster)):
        return cluster
    # Without its uid, a PVC counts as new, and is provisioned. The scheduler's last message about it is outdated.
    claims = (
        replace(claim, storage_class=default, uid="") if claim.key in waiting else claim for claim in cluster.claims
    )
    pods = (
        replace(pod, unschedulable="") if pod.unschedulable and waiting.intersection(pod.template.claim_keys) else pod
        for pod in cluster.pods
    )
    return replace(cluster, claims=tuple(claims), pods=tuple(pods))


def with_platform_classes(cluster: Cluster) -> tuple[Cluster, list[StorageClass]]:
    """Add each needed class that neither exists nor has a static PV. Return the cluster and the added classes."""
    known = {storage_class.name for storage_class in cluster.storage_classes}
    static_classes = {volume.storage_class for volume in cluster.volumes if not volume.csi_driver or not volume.claim}
    default = next((storage_class.name for storage_class in cluster.storage_classes if storage_class.default), "")
    if not default and "" not in static_classes:
        default = OTHER_DEFAULT if DEFAULT in known else DEFAULT
    fallback_provisioner = LOCAL_PATH if _has_local_path(cluster) else UNKNOWN_DISKS
    assumed = [
        replace(_inferred_class(name, CLASSES.get(name, fallback_provisioner), assumed=True), default=name == default)
        for name in _needed_classes(cluster, default)
        if name not in known | static_classes
    ]
    if not assumed:
        return cluster, []
    claims = cluster.claims
    if any(storage_class.default for storage_class in assumed):
        claims = tuple(
            replace(claim, storage_class=default) if _needs_default_class(claim) else claim for claim in claims
        )
    return replace(cluster, storage_classes=(*cluster.storage_classes, *assumed), claims=claims), assumed


def _with_inferred_classes(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Add the classes that the input's PVCs imply and, if it lists no classes, those that its workloads need."""
    if cluster.storage_classes or "StorageClass" in cluster.exported_kinds:
        classes = _classes_from_pvcs(cluster, {storage_class.name for storage_class in cluster.storage_classes})
        return replace(cluster, storage_classes=(*cluster.storage_classes, *classes.values())), []
    classes = _classes_from_pvcs(cluster, set())
    storage_class = {name for name, storage_class in classes.items() if not storage_class.assumed}
    is_local = _has_local_path(cluster)
    if not classes and is_local:
        classes["local-path"] = _inferred_class("local-path", LOCAL_PATH, assumed=True)
    only_node_shapes = bool(cluster.nodes) and all(node.source == NODE_SHAPES for node in cluster.nodes)
    if not (only_node_shapes or any(pod.uid for pod in cluster.pods) or any(node.uid for node in cluster.nodes)):
        stays_pending = not classes and not cluster.volumes and _needed_classes(cluster, DEFAULT)
        return replace(cluster, storage_classes=tuple(classes.values())), [NO_CLASS] if stays_pending else []
    default = _likely_default_class(cluster, classes)
    needed = _needed_classes(cluster, default)
    for name in needed:
        provisioner = classes[name].provisioner if name in classes else _likely_provisioner(cluster, name)
        if not provisioner and not (cluster.volumes or any(claim.bound for claim in cluster.claims)):
            provisioner = LOCAL_PATH if is_local else UNKNOWN_DISKS
        if provisioner:
            classes.setdefault(name, _inferred_class(name, provisioner, assumed=True))
            classes[name] = replace(classes[name], default=name == default)
    for name in _immediate_binding_classes(cluster) & classes.keys():
        classes[name] = replace(classes[name], binding_mode="Immediate")
    claims = (
        replace(claim, storage_class=default) if _needs_default_class(claim) else claim for claim in cluster.claims
    )
    notes = [
        note_on_class(known)
        for name, known in classes.items()
        if only_node_shapes or name in storage_class or needed.get(name)
    ]
    if only_node_shapes:
        notes = [replace(note, missing=()) for note in notes]  # there is no cluster to export them from
    return replace(cluster, storage_classes=tuple(classes.values()), claims=tuple(claims)), notes


def note_on_class(assumed: StorageClass) -> Note:
    """Build the note that describes an *assumed* StorageClass."""
    reason = f"new volumes are assumed to be provisioned by {assumed.provisioner} and reachable from any node"
    return Note(category=ASSUMED, subject=f"StorageClass {assumed.name}", reason=reason, missing=("StorageClass",))


def _classes_from_pvcs(cluster: Cluster, known: Collection[str]) -> dict[str, StorageClass]:
    """Infer the classes that PVCs name and that are not *known*, keyed by name."""
    classes: dict[str, StorageClass] = {}
    for claim in cluster.claims:
        name = claim.storage_class
        if not name or name in known:
            continue
        annotations = (claim.manifest.get("metadata") or {}).get("annotations") or {}
        annotated = next((annotations[key] for key in PROVISIONER_ANNOTATIONS if key in annotations), "")
        if annotated or (claim.bound and name not in classes and _likely_provisioner(cluster, name)):
            classes[name] = _inferred_class(
                name, annotated or _likely_provisioner(cluster, name), assumed=not annotated
            )
    return classes


def _has_local_path(cluster: Cluster) -> bool:
    """Return True if Rancher's local-path-provisioner runs. It is the only provisioner that K3s and kind install."""
    templates = cluster.templates
    runs = any(
        container.image_name == "local-path-provisioner" for template in templates for container in template.containers
    )
    return runs or any("+k3s" in node.kubelet_version for node in cluster.nodes)


def _likely_provisioner(cluster: Cluster, name: str) -> str:
    """Return the most likely provisioner of the class *name*, or "" if nothing suggests one."""
    provisioners = [(volume.storage_class, _provisioner(volume)) for volume in cluster.volumes if volume.claim]
    same_class = next((provisioner for class_name, provisioner in reversed(provisioners) if class_name == name), "")
    most_common = Counter(provisioner for _, provisioner in provisioners if provisioner).most_common(1)
    return same_class or CLASSES.get(name) or next((provisioner for provisioner, _ in most_common), "")


def _provisioner(volume: Volume) -> str:
    """Return the provisioner that *volume* suggests, or ""."""
    return volume.csi_driver or (LOCAL_PATH if volume.node_affinity is not None else "")


def _inferred_class(name: str, provisioner: str, *, assumed: bool) -> StorageClass:
    mode = "WaitForFirstConsumer"
    return StorageClass(name=name, provisioner=provisioner, binding_mode=mode, missing=True, assumed=assumed)


def _likely_default_class(cluster: Cluster, names: Collection[str]) -> str:
    """Return the name of the class that a PVC without ``storageClassName`` most likely gets."""
    live = (claim for claim in cluster.claims if claim.uid or claim.bound)
    usual = Counter(claim.storage_class for claim in live if claim.storage_class).most_common(1)
    return next((name for name, _ in usual if name), next(iter(names), DEFAULT))


def _needed_classes(cluster: Cluster, default: str) -> dict[str, bool]:
    """Map each StorageClass that PVC templates or unbound PVCs need to whether a manifest creates new volumes of it.

    *default* is the class of PVCs that name none.
    """
    classes: dict[str, bool] = {}
    for workload in cluster.workloads:
        for template in (*workload.claim_templates, *workload.template.ephemeral_volumes):
            name = default if template.storage_class is None else template.storage_class
            classes[name] = classes.get(name, False) or workload.added or workload.live is not None
    for pod in (pod for pod in cluster.pods if not pod.node_name):
        for template in pod.template.ephemeral_volumes:
            name = default if template.storage_class is None else template.storage_class
            classes[name] = classes.get(name, False) or not pod.uid
    for claim in cluster.claims:
        if not claim.uid and not claim.bound:
            classes[default if claim.storage_class is None else claim.storage_class] = True
        elif not claim.bound and claim.storage_class:
            classes.setdefault(claim.storage_class, False)
    return {name: is_new for name, is_new in classes.items() if name}


def _immediate_binding_classes(cluster: Cluster) -> set[str]:
    """Return the classes of the unbound PVCs that the scheduler reported as binding immediately."""
    unschedulable = (pod for pod in cluster.pods if UNBOUND_MESSAGE in pod.unschedulable)
    keys = {key for pod in unschedulable for key in pod.template.claim_keys}
    return {
        claim.storage_class or "" for claim in cluster.claims if claim.key in keys and claim.uid and not claim.bound
    }


def _needs_default_class(claim: Claim) -> bool:
    """Return True if *claim* comes from a manifest and omits ``storageClassName``."""
    return claim.storage_class is None and not claim.uid and not claim.bound


def notes_on_unprovisionable_pvcs(cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each PVC or volumeClaimTemplate that its class's provisioner cannot satisfy."""
    classes = {
        storage_class.name: storage_class
        for storage_class in cluster.storage_classes
        if storage_class.provisioner not in ("", STATIC_PROVISIONER)
    }
    claims = [(f"PersistentVolumeClaim {claim.key}", claim) for claim in cluster.claims if not claim.volume]
    for workload in cluster.workloads:
        for template in workload.claim_templates:
            claim = Claim(namespace=workload.namespace, **{f.name: getattr(template, f.name) for f in fields(template)})
            claims.append((f"PVCs {template.name} of StatefulSet {workload.key}", claim))
    for subject, claim in claims:
        storage_class = classes.get(claim.storage_class or "")
        if storage_class and (why := why_not_provisioned(claim, storage_class, cluster)):
            has_static_pv = any(
                volume.storage_class == storage_class.name and not volume.claim for volume in cluster.volumes
            )
            reason = f"{storage_class.provisioner} cannot provision it: {why}"
            yield Note(category=ASSUMED, subject=subject, reason=reason, source=claim.source, first=not has_static_pv)
