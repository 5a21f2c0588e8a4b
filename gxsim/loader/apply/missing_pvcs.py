"""Assume that the PVCs of new pods exist when a snapshot has no PVCs for their namespace."""

from collections.abc import Iterator
from dataclasses import replace
from typing import NamedTuple

from gxsim.kube.scheduler.volumes import NO_PROVISIONER
from gxsim.loader.apply.storage_classes import with_storage_classes
from gxsim.loader.nodes.csi_nodes import with_csi_nodes
from gxsim.model.base.notes import ABOUT_RUN_TIMES, ASSUMED, Note
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.volume_drivers import UNKNOWN_DISKS

UNKNOWN_CLASS = StorageClass(
    name="unknown", provisioner=UNKNOWN_DISKS, binding_mode="WaitForFirstConsumer", assumed=True
)
MISSING_KINDS = ("PersistentVolumeClaim", "PersistentVolume")
REASON = "assumed to exist because the snapshot has no PVCs in its namespace"


class PvcUser(NamedTuple):
    """A template of future pods that mount PVCs.

    ``shared`` is True if several pods use the PVCs at once. ``about`` is the topic of the resulting Note.
    """

    template: PodTemplate
    shared: bool = False
    about: str = ""


def with_missing_storage(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the StorageClasses, PVCs and CSINodes that the input lacks, and notes on them."""
    cluster, classes = with_storage_classes(cluster)
    cluster, claims = with_missing_pvcs(cluster)
    cluster, csi_nodes = with_csi_nodes(cluster, cluster.nodes)
    return cluster, [*classes, *claims, *csi_nodes]


def with_missing_pvcs(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """Return *cluster* with the PVCs that new pods need in namespaces for which the snapshot has none, and notes.

    A manifest for a running cluster most likely relies on an existing PVC. Each PVC binds to the input's matching PV,
    or else gets the most likely StorageClass. PVCs of running pods are restored later, with those pods.
    """
    known = {claim.key for claim in cluster.claims}
    known |= {key for pod in cluster.pods if pod.node_name for key in pod.template.claim_keys}
    volumes = {volume.claim: volume for volume in cluster.volumes if volume.claim}
    likely = _likely_class(cluster)
    claims, notes = dict[str, Claim](), list[Note]()
    for use in _pvc_users(cluster):
        if not cluster.lacks("PersistentVolumeClaim", use.template.namespace):
            continue
        for key in use.template.claim_keys:
            if key in known or key in claims:
                continue
            if key in volumes:
                claims[key] = _bound_pvc(key, volumes[key])
                continue
            claims[key] = _unbound_pvc(key, UNKNOWN_CLASS if use.shared else likely, shared=use.shared)
            subject = f"PersistentVolumeClaim {key}"
            notes.append(Note(category=ASSUMED, subject=subject, reason=REASON, about=use.about, missing=MISSING_KINDS))
    classes = [] if all(claim.storage_class != UNKNOWN_CLASS.name for claim in claims.values()) else [UNKNOWN_CLASS]
    return replace(
        cluster, claims=(*cluster.claims, *claims.values()), storage_classes=(*cluster.storage_classes, *classes)
    ), notes


def _pvc_users(cluster: Cluster) -> Iterator[PvcUser]:
    """Yield the templates of workloads that can still create pods, and of unscheduled pods."""
    for workload in cluster.workloads:
        if workload.kind == "CronJob":
            yield PvcUser(workload.template, about=ABOUT_RUN_TIMES)
        elif workload.kind == "DaemonSet" or (workload.replicas and not workload.finished):
            yield PvcUser(workload.template, shared=workload.kind == "DaemonSet" or workload.replicas > 1)
    yield from (PvcUser(pod.template) for pod in cluster.pods if pod.phase == "Pending" and not pod.node_name)


def _likely_class(cluster: Cluster) -> StorageClass:
    """Return the default StorageClass, or else the first with a provisioner, or else UNKNOWN_CLASS."""
    classes = [
        storage_class for storage_class in cluster.storage_classes if storage_class.provisioner not in NO_PROVISIONER
    ]
    return next((candidate for candidate in classes if candidate.default), next(iter(classes), UNKNOWN_CLASS))


def _bound_pvc(key: str, volume: Volume) -> Claim:
    """Build the PVC that *volume* is bound to. *key* is ``namespace/name``."""
    namespace, name = split_key(key)
    return Claim(
        namespace=namespace,
        name=name,
        storage_class=volume.storage_class,
        size_bytes=volume.size_bytes,
        access_modes=volume.access_modes,
        volume=volume.name,
        bound=True,
        volume_mode=volume.volume_mode,
        uid=volume.claim_uid,
    )


def _unbound_pvc(key: str, storage_class: StorageClass, *, shared: bool) -> Claim:
    """Build an assumed PVC: ReadWriteMany if it is *shared* by several pods, otherwise ReadWriteOnce."""
    namespace, name = split_key(key)
    return Claim(
        namespace=namespace,
        name=name,
        storage_class=storage_class.name,
        size_bytes=0,
        access_modes=("ReadWriteMany" if shared else "ReadWriteOnce",),
        manifest={
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"namespace": namespace, "name": name},
        },
        assumed=True,
    )
