"""Give manifests that come without a cluster storage that works."""

from collections import Counter
from collections.abc import Iterator
from dataclasses import fields, replace

from gxsim.kube.scheduler.volumes import NO_PROVISIONER, can_bind
from gxsim.loader.apply.storage_classes import with_platform_classes
from gxsim.model.k8s.cluster import Claim, Cluster, StorageClass, Volume, Workload
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import ClaimTemplate
from gxsim.model.k8s.volume_drivers import LOCAL_PATH, UNKNOWN_DISKS, is_exclusive
from gxsim.util.nested_fields import text_at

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

    StorageClasses and PVs of the input are kept, because they decide where a pod can be rescheduled. A PVC that none
    of these PVs fits gets a new one. Missing PVCs are added and marked as ``assumed``. The *baseline* is assumed to
    work, so its PVCs choose first, and a ReadWriteOnce PVC of unknown class that several of its workloads mount must
    be node-local.
    """
    cluster, _ = with_platform_classes(cluster)
    supply = _VolumeSupply(cluster)
    users = Counter(key for workload in baseline.workloads for key in set(workload.template.claim_keys))
    old_claims = {claim.key for claim in baseline.claims}
    claims = {claim.key: claim for claim in cluster.claims}
    for claim in sorted(cluster.claims, key=lambda claim: claim.key not in old_claims):
        if not supply.take([claim]):
            provisioned = _as_provisioned(claim, cluster, is_shared=users[claim.key] > 1)
            claims[claim.key] = replace(provisioned, volume="", bound=False)
    workloads = tuple(_with_working_templates(workload, cluster, supply) for workload in cluster.workloads)
    classes = (_as_working_class(known, cluster) for known in cluster.storage_classes)
    return replace(
        cluster,
        workloads=workloads,
        storage_classes=(*classes, DISKS, LOCAL_DISKS, SHARES),
        claims=(*claims.values(), *_missing_pvcs(cluster)),
    )


def find_assumed_static_volumes(cluster: Cluster) -> set[tuple[str, str]]:
    """Return the (PVC or StatefulSet, StorageClass) pairs for which the input has PVs of that class, but too few.

    *cluster* comes from ``with_working_storage``, which has assumed the others.
    """
    requests: list[tuple[str, Claim | ClaimTemplate]] = [(claim.key, claim) for claim in cluster.claims]
    requests += [(workload.key, template) for workload in cluster.workloads for template in workload.claim_templates]
    static = {volume.storage_class for volume in cluster.volumes} - {""}
    pairs = set()
    for key, request in requests:
        written = text_at(request.manifest, "spec", "storageClassName")
        if written in static and request.storage_class != written:
            pairs.add((key, written))
    return pairs


class _VolumeSupply:
    """Hands out the PVs of *cluster*, as the PV controller does: a reserved one, or else the smallest that fits."""

    def __init__(self, cluster: Cluster):
        self._names = {volume.name for volume in cluster.volumes}
        named = {claim.volume for claim in cluster.claims}
        free = (volume for volume in cluster.volumes if volume.claim or volume.phase == "Available")
        self._free: list[Volume] = sorted(
            (volume for volume in free if volume.name not in named),
            key=lambda volume: (not volume.claim, volume.size_bytes, volume.name),
        )

    def take(self, claims: list[Claim]) -> bool:
        """Reserve a PV for each of *claims* and return True, or reserve none if one of them finds none."""
        free = list(self._free)
        for claim in claims:
            if claim.volume in self._names:
                continue
            fitting = (volume for volume in free if can_bind(volume, claim))
            if claim.volume or (volume := next(fitting, None)) is None:
                return False
            free.remove(volume)
        self._free = free
        return True


def _as_working_class(storage_class: StorageClass, cluster: Cluster) -> StorageClass:
    """Return a class whose volumes are where their pods need them, since the zones are made up.

    One with neither a provisioner nor PVs is assumed to have local volumes.
    """
    storage_class = replace(storage_class, binding_mode="WaitForFirstConsumer")
    has_volumes = any(volume.storage_class == storage_class.name for volume in cluster.volumes)
    if has_volumes or storage_class.provisioner not in NO_PROVISIONER:
        return storage_class
    return replace(storage_class, provisioner=LOCAL_PATH, assumed=True)


def _with_working_templates(workload: Workload, cluster: Cluster, supply: _VolumeSupply) -> Workload:
    """Return *workload*, changed to get new volumes for each volumeClaimTemplate for which PVs are lacking."""
    if not workload.claim_templates:
        return workload
    existing = {claim.key for claim in cluster.claims}
    default = next((known.name for known in cluster.storage_classes if known.default), None)
    ordinals = range(workload.first_ordinal, workload.first_ordinal + workload.replicas)
    templates = []
    for template in workload.claim_templates:
        prototype = Claim(namespace=workload.namespace, **{f.name: getattr(template, f.name) for f in fields(template)})
        if template.storage_class is None:
            prototype = replace(prototype, storage_class=default)
        claims = (replace(prototype, name=workload.pvc_name(template, f"{workload.name}-{n}")) for n in ordinals)
        if not supply.take([claim for claim in claims if claim.key not in existing]):
            storage_class = _as_provisioned(prototype, cluster, is_shared=False).storage_class
            if storage_class != prototype.storage_class or template.selector:
                template = replace(template, storage_class=storage_class, selector=None)
        templates.append(template)
    if tuple(templates) == workload.claim_templates:
        return workload
    return replace(workload, claim_templates=tuple(templates))


def _as_provisioned(claim: Claim, cluster: Cluster, *, is_shared: bool) -> Claim:
    """Return *claim* with a class that provisions a volume for it."""
    known = next((known for known in cluster.storage_classes if known.name == claim.storage_class), None)
    is_unknown = known is None or known.provisioner in (UNKNOWN_DISKS, *NO_PROVISIONER)
    if is_unknown and not is_exclusive(claim):
        known = SHARES
    elif is_unknown and (is_shared or (known is not None and known.provisioner in NO_PROVISIONER)):
        known = LOCAL_DISKS
    return replace(claim, storage_class=(known or DISKS).name, selector=None)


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
