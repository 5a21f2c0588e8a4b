"""Claims that new pods need and that a snapshot without any claim cannot show: they are taken to exist."""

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
MISSING = ("PersistentVolumeClaim", "PersistentVolume")
REASON = "assumed to exist because the snapshot has no PVCs in its namespace"


class Use(NamedTuple):
    """Pods to come that use the claims of *template*: several at a time or one, and when they matter."""

    template: PodTemplate
    several: bool = False
    about: str = ""


def with_missing_storage(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """*cluster* with the StorageClasses, claims and CSINodes that the input lacks, and what is assumed of them."""
    cluster, classes = with_storage_classes(cluster)
    cluster, claims = with_missing_claims(cluster)
    cluster, csi_nodes = with_csi_nodes(cluster, cluster.nodes)
    return cluster, [*classes, *claims, *csi_nodes]


def with_missing_claims(cluster: Cluster) -> tuple[Cluster, list[Note]]:
    """*cluster* with the claims that its new pods need, with a note on each: its snapshot has none of their namespace.

    Whether such a claim exists cannot be known; a manifest for a running cluster most likely relies on one that does.
    The volume is that of the input, else one of the likeliest class. What running pods use is restored with them.
    """
    known = {claim.key for claim in cluster.claims}
    known |= {key for pod in cluster.pods if pod.node_name for key in pod.template.claim_keys}
    volumes = {volume.claim: volume for volume in cluster.volumes if volume.claim}
    likely = _likely_class(cluster)
    claims, notes = dict[str, Claim](), list[Note]()
    for use in _uses(cluster):
        if not cluster.lacks("PersistentVolumeClaim", use.template.namespace):
            continue
        for key in use.template.claim_keys:
            if key in known or key in claims:
                continue
            if key in volumes:
                claims[key] = _claim_of(key, volumes[key])
                continue
            claims[key] = _unbound_claim(key, UNKNOWN_CLASS if use.several else likely, several=use.several)
            subject = f"PersistentVolumeClaim {key}"
            notes.append(Note(category=ASSUMED, subject=subject, reason=REASON, about=use.about, missing=MISSING))
    classes = [] if all(claim.storage_class != UNKNOWN_CLASS.name for claim in claims.values()) else [UNKNOWN_CLASS]
    return replace(
        cluster, claims=(*cluster.claims, *claims.values()), storage_classes=(*cluster.storage_classes, *classes)
    ), notes


def _uses(cluster: Cluster) -> Iterator[Use]:
    """The pods that workloads may still make, and those that wait for a node."""
    for workload in cluster.workloads:
        if workload.kind == "CronJob":
            yield Use(workload.template, about=ABOUT_RUN_TIMES)
        elif workload.kind == "DaemonSet" or (workload.replicas and not workload.finished):
            yield Use(workload.template, several=workload.kind == "DaemonSet" or workload.replicas > 1)
    yield from (Use(pod.template) for pod in cluster.pods if pod.phase == "Pending" and not pod.node_name)


def _likely_class(cluster: Cluster) -> StorageClass:
    """The default class, else any that makes volumes."""
    classes = [known for known in cluster.storage_classes if known.provisioner not in NO_PROVISIONER]
    return next((likely for likely in classes if likely.default), next(iter(classes), UNKNOWN_CLASS))


def _claim_of(key: str, volume: Volume) -> Claim:
    """The claim that *volume* is bound to."""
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


def _unbound_claim(key: str, storage_class: StorageClass, *, several: bool) -> Claim:
    """A claim whose volume is where its first pod runs, and everywhere if *several* nodes use it."""
    namespace, name = split_key(key)
    return Claim(
        namespace=namespace,
        name=name,
        storage_class=storage_class.name,
        size_bytes=0,
        access_modes=("ReadWriteMany" if several else "ReadWriteOnce",),
        manifest={
            "apiVersion": "v1",
            "kind": "PersistentVolumeClaim",
            "metadata": {"namespace": namespace, "name": name},
        },
        assumed=True,
    )
