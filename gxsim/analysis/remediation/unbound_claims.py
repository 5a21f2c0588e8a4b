"""Name the PVC behind the scheduler's "unbound immediate PersistentVolumeClaims", and say how to get it a volume."""

from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.kube.scheduler.volumes import NO_PROVISIONER
from gxsim.kube.state import ClusterState
from gxsim.loader.apply.storage_classes import assigns_default_later
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Claim, Cluster
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed

MAX_CLASSES = 3


def propose_for_unbound_claim(state: ClusterState, template: PodTemplate, name: str) -> Proposal | None:
    """Return the fix for the first PVC of the workload *name* whose StorageClass is why it has no volume, or None."""
    claims = (state.storage.claims.get(key) for key in template.claim_keys)
    unbound = (claim for claim in claims if claim and not claim.bound and not claim.volume)
    return next(filter(None, (_propose(state.cluster, claim, name) for claim in unbound)), None)


def _propose(cluster: Cluster, claim: Claim, name: str) -> Proposal | None:
    if not (cluster.storage_classes or cluster.has_exported("StorageClass")):
        return None  # The input does not show which classes exist.
    names = sorted(known.name for known in cluster.storage_classes if known.provisioner not in NO_PROVISIONER)
    details = {"pvc": claim.key, "wanted": claim.storage_class or "", "classes": listed(names, MAX_CLASSES, "or")}
    if claim.storage_class:
        is_missing = all(known.name != claim.storage_class for known in cluster.storage_classes)
        details["other"] = f"storageClassName {details['classes']}" if names else "another class"
        subject = ObjectRef("StorageClass", "", claim.storage_class)
        return Proposal(Remedy.CREATE_CLASS, name, details, subject=subject) if is_missing else None
    if claim.storage_class == "":
        return Proposal(Remedy.STATIC_VOLUME, name, details)
    if not names:
        return Proposal(Remedy.FIRST_CLASS, name, details)
    if claim.uid and assigns_default_later(cluster):
        return Proposal(Remedy.DEFAULT_CLASS, name, details, subject=ObjectRef("StorageClass", "", names[0]))
    return Proposal(Remedy.RECREATE_WITH_CLASS if claim.uid else Remedy.NAME_CLASS, name, details)
