"""Give manifests that come without a cluster storage that works."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import replace

from gxsim.kube.scheduler.volumes import NO_PROVISIONER
from gxsim.loader.apply.storage_classes import with_platform_classes
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.volume_drivers import LOCAL_PATH, UNKNOWN_DISKS, is_exclusive

DISKS, LOCAL_DISKS, SHARES = (
    StorageClass(name=name, provisioner=provisioner, binding_mode="WaitForFirstConsumer", assumed=True)
    for name, provisioner in (
        ("assumed-disks", UNKNOWN_DISKS),
        ("assumed-local-disks", LOCAL_PATH),
        ("assumed-shares", "nfs.csi.k8s.io"),
    )
)


def with_working_storage(cluster: Cluster, baseline: Cluster) -> Cluster:
    """Return *cluster* with a volume available for each PVC that its pods need.

    StorageClasses and PVs of the input are kept, because they decide where a pod can be rescheduled. Missing PVCs are
    added and marked as ``assumed``. The *baseline* is assumed to work, so a ReadWriteOnce PVC of unknown class that
    several of its workloads mount must be node-local.
    """
    cluster, _ = with_platform_classes(cluster)
    static = {volume.storage_class for volume in cluster.volumes}
    classes = [_with_provisioner(known) if known.name not in static else known for known in cluster.storage_classes]
    users = Counter(key for workload in baseline.workloads for key in set(workload.template.claim_keys))
    claims = [_as_provisioned(claim, cluster, is_shared=users[claim.key] > 1) for claim in cluster.claims]
    claims += _missing_pvcs(cluster)
    return replace(cluster, storage_classes=(*classes, DISKS, LOCAL_DISKS, SHARES), claims=tuple(claims))


def _with_provisioner(storage_class: StorageClass) -> StorageClass:
    """Return a class that provisions volumes. Those of a class without a provisioner are assumed to be local."""
    if storage_class.provisioner not in NO_PROVISIONER:
        return storage_class
    return replace(storage_class, provisioner=LOCAL_PATH, binding_mode="WaitForFirstConsumer", assumed=True)


def _as_provisioned(claim: Claim, cluster: Cluster, *, is_shared: bool) -> Claim:
    """Return *claim*, changed to get a new volume if it relies on a PV that *cluster* lacks."""
    if claim.volume:
        has_volume = any(volume.name == claim.volume for volume in cluster.volumes)
    else:
        has_volume = any(volume.storage_class == (claim.storage_class or "") for volume in cluster.volumes)
    if has_volume:
        return claim
    known = next((known for known in cluster.storage_classes if known.name == claim.storage_class), None)
    is_unknown = known is None or known.provisioner in (UNKNOWN_DISKS, *NO_PROVISIONER)
    if is_unknown and not is_exclusive(claim):
        known = SHARES
    elif is_unknown and is_shared:
        known = LOCAL_DISKS
    return replace(claim, storage_class=(known or DISKS).name, volume="", bound=False, selector=None)


def _missing_pvcs(cluster: Cluster) -> Iterator[Claim]:
    """Yield the PVCs that pods mount and *cluster* lacks. Nothing suggests that they confine a pod to some nodes."""
    known = {claim.key for claim in cluster.claims}
    for key in dict.fromkeys(key for template in cluster.templates for key in template.claim_keys if key not in known):
        namespace, name = split_key(key)
        yield Claim(
            namespace=namespace,
            name=name,
            storage_class=SHARES.name,
            size_bytes=0,
            access_modes=("ReadWriteMany",),
            assumed=True,
        )
