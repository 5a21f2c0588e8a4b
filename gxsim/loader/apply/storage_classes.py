"""StorageClasses that the input lacks, as far as volumes, claims and manifests tell of them."""

from collections import Counter
from collections.abc import Collection, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import fields, replace

from gxsim.loader.nodes.node_shape import SOURCE as NODE_SHAPES
from gxsim.model.base.notes import ASSUMED, Note, unknown_without
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume
from gxsim.model.k8s.volume_drivers import CLASSES, HAND_MADE, LOCAL_PATH, UNKNOWN_DISKS, why_not_provisioned

# Annotations of claims: AnnStorageProvisioner and its old name (k8s.io/component-helpers/storage/volume/pv_helpers.go).
PROVISIONER = ("volume.kubernetes.io/storage-provisioner", "volume.beta.kubernetes.io/storage-provisioner")
DEFAULT = "default"  # name of the default class where no claim has one
# What the scheduler says of a pod whose claims wait for no pod, or for a class that does not exist (PreFilter in
# kubernetes pkg/scheduler/framework/plugins/volumebinding/volume_binding.go).
UNBOUND = "unbound immediate PersistentVolumeClaims"
NO_CLASS = unknown_without("StorageClass", "StorageClasses", "new PVCs stay Pending")  # beside nodes that are planned
_IS_PART: ContextVar[bool] = ContextVar("is_part", default=False)


@contextmanager
def as_part_of_cluster() -> Iterator[None]:
    """Take what is loaded within as a part of a cluster, as a repository is: its platform has the classes it needs."""
    token = _IS_PART.set(True)
    try:
        yield
    finally:
        _IS_PART.reset(token)


def with_storage_classes(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """*cluster* with the classes that the input lacks, and what is assumed of those that manifests need.

    The provisioner of a class is what its claims name, else the likeliest: that of other volumes of the class, that of
    classes with this name, that of most volumes in the cluster. A snapshot without any class was exported without
    them: then those exist that its StatefulSets and waiting claims name, and the manifests beside it. So they do on
    nodes that only their shape describes, and within ``as_part_of_cluster`` unless a snapshot lists the classes.
    """
    cluster, notes = _with_shown_classes(cluster)
    if not _IS_PART.get() or "StorageClass" in cluster.exported_kinds:
        return cluster, notes
    cluster, assumed = with_platform_classes(cluster)
    return cluster, [*(note for note in notes if note is not NO_CLASS), *map(note_on_class, assumed)]


def with_platform_classes(cluster: Cluster) -> tuple[Cluster, list[StorageClass]]:
    """*cluster* with the classes that are needed and that neither it nor a volume made by hand has, and these."""
    known = {one.name for one in cluster.storage_classes}
    by_hand = {volume.storage_class for volume in cluster.volumes if not volume.csi_driver or not volume.claim}
    default = next((one.name for one in cluster.storage_classes if one.default), "")
    if not default and "" not in by_hand:
        default = f"{DEFAULT}-of-cluster" if DEFAULT in known else DEFAULT
    otherwise = LOCAL_PATH if _has_local_path(cluster) else UNKNOWN_DISKS
    assumed = [
        replace(_class_of(name, CLASSES.get(name, otherwise), assumed=True), default=name == default)
        for name in _needed(cluster, default)
        if name not in known | by_hand
    ]
    if not assumed:
        return cluster, []
    claims = cluster.claims
    if any(one.default for one in assumed):
        claims = tuple(replace(one, storage_class=default) if _lacks_class(one) else one for one in claims)
    return replace(cluster, storage_classes=(*cluster.storage_classes, *assumed), claims=claims), assumed


def _with_shown_classes(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    if cluster.storage_classes or "StorageClass" in cluster.exported_kinds:
        classes = _of_claims(cluster, {storage_class.name for storage_class in cluster.storage_classes})
        return replace(cluster, storage_classes=(*cluster.storage_classes, *classes.values())), []
    classes = _of_claims(cluster, set())
    named = {name for name, named in classes.items() if not named.assumed}
    is_local = _has_local_path(cluster)
    if not classes and is_local:
        classes["local-path"] = _class_of("local-path", LOCAL_PATH, assumed=True)
    made_up = bool(cluster.nodes) and all(node.source == NODE_SHAPES for node in cluster.nodes)
    if not (made_up or any(pod.uid for pod in cluster.pods) or any(node.uid for node in cluster.nodes)):
        waits = not classes and not cluster.volumes and _needed(cluster, DEFAULT)
        return replace(cluster, storage_classes=tuple(classes.values())), [NO_CLASS] if waits else []
    default = _default_name(cluster, classes)
    needed = _needed(cluster, default)
    for name in needed:
        provisioner = classes[name].provisioner if name in classes else _likely(cluster, name)
        if not provisioner and not (cluster.volumes or any(claim.bound for claim in cluster.claims)):
            provisioner = LOCAL_PATH if is_local else UNKNOWN_DISKS
        if provisioner:
            classes.setdefault(name, _class_of(name, provisioner, assumed=True))
            classes[name] = replace(classes[name], default=name == default)
    for name in _immediate(cluster) & classes.keys():
        classes[name] = replace(classes[name], binding_mode="Immediate")
    claims = (replace(claim, storage_class=default) if _lacks_class(claim) else claim for claim in cluster.claims)
    notes = [note_on_class(known) for name, known in classes.items() if made_up or name in named or needed.get(name)]
    if made_up:
        notes = [replace(note, missing=()) for note in notes]  # no cluster is there to export them from
    return replace(cluster, storage_classes=tuple(classes.values()), claims=tuple(claims)), notes


def note_on_class(assumed: StorageClass) -> Note:
    """What the answer rests on in place of a class that a claim or a manifest names."""
    reason = f"new volumes are assumed to be provisioned by {assumed.provisioner} and reachable from any node"
    return Note(category=ASSUMED, subject=f"StorageClass {assumed.name}", reason=reason, missing=("StorageClass",))


def _of_claims(cluster: Cluster, known: Collection[str]) -> dict[str, StorageClass]:
    """The classes of claims that are not *known*, by name."""
    classes: dict[str, StorageClass] = {}
    for claim in cluster.claims:
        name = claim.storage_class
        if not name or name in known:
            continue
        annotations = (claim.manifest.get("metadata") or {}).get("annotations") or {}
        stated = next((annotations[key] for key in PROVISIONER if key in annotations), "")
        if stated or (claim.bound and name not in classes and _likely(cluster, name)):
            classes[name] = _class_of(name, stated or _likely(cluster, name), assumed=not stated)
    return classes


def _has_local_path(cluster: Cluster) -> bool:
    """Whether Rancher's local-path-provisioner makes volumes: K3s and kind install it, and nothing else for disks."""
    templates = cluster.templates
    runs = any(
        container.image_name == "local-path-provisioner" for template in templates for container in template.containers
    )
    return runs or any("+k3s" in node.kubelet_version for node in cluster.nodes)


def _likely(cluster: Cluster, name: str) -> str:
    """What makes the volumes of the class *name*, as far as anything tells; else empty."""
    made_by = [(volume.storage_class, _provisioner(volume)) for volume in cluster.volumes if volume.claim]
    same = next((maker for of_class, maker in reversed(made_by) if of_class == name), "")
    usual = Counter(maker for _, maker in made_by if maker).most_common(1)
    return same or CLASSES.get(name) or next((maker for maker, _ in usual), "")


def _provisioner(volume: Volume) -> str:
    """What made *volume*, as far as it shows; empty where it does not."""
    return volume.csi_driver or (LOCAL_PATH if volume.node_affinity is not None else "")


def _class_of(name: str, provisioner: str, *, assumed: bool) -> StorageClass:
    mode = "WaitForFirstConsumer"
    return StorageClass(name=name, provisioner=provisioner, binding_mode=mode, missing=True, assumed=assumed)


def _default_name(cluster: Cluster, names: Collection[str]) -> str:
    """The class that a claim without one most likely gets."""
    live = (claim for claim in cluster.claims if claim.uid or claim.bound)
    usual = Counter(claim.storage_class for claim in live if claim.storage_class).most_common(1)
    return next((name for name, _ in usual if name), next(iter(names), DEFAULT))


def _needed(cluster: Cluster, default: str) -> dict[str, bool]:
    """The classes that claim templates and unbound claims need, and whether a manifest makes new volumes of them."""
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


def _immediate(cluster: Cluster) -> set[str]:
    """The classes of claims of which the scheduler has said that no node helps their pods."""
    refused = (pod for pod in cluster.pods if UNBOUND in pod.unschedulable)
    keys = {key for pod in refused for key in pod.template.claim_keys}
    return {
        claim.storage_class or "" for claim in cluster.claims if claim.key in keys and claim.uid and not claim.bound
    }


def _lacks_class(claim: Claim) -> bool:
    """Whether *claim* is of a manifest and leaves its class to the cluster."""
    return claim.storage_class is None and not claim.uid and not claim.bound


def notes_on_refused_claims(cluster: Cluster) -> Iterator[Note]:
    """A note for each claim and claim template for which the provisioner of its class makes no volume."""
    classes = {known.name: known for known in cluster.storage_classes if known.provisioner not in ("", HAND_MADE)}
    claims = [(f"PersistentVolumeClaim {claim.key}", claim) for claim in cluster.claims if not claim.volume]
    for workload in cluster.workloads:
        for own in workload.claim_templates:
            claim = Claim(namespace=workload.namespace, **{f.name: getattr(own, f.name) for f in fields(own)})
            claims.append((f"PVCs {own.name} of StatefulSet {workload.key}", claim))
    for subject, claim in claims:
        known = classes.get(claim.storage_class or "")
        if known and (why := why_not_provisioned(claim, known, cluster)):
            is_made_by_hand = any(volume.storage_class == known.name and not volume.claim for volume in cluster.volumes)
            reason = f"{known.provisioner} cannot provision it: {why}"
            yield Note(category=ASSUMED, subject=subject, reason=reason, source=claim.source, first=not is_made_by_hand)
