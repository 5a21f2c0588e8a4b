"""Propose how a PVC that fills up gets larger. A resize is advised only as far as its StorageClass allows one."""

from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.model.catalogue.volume_size_fields import SizeField
from gxsim.simulation.storage.volume_expansion import ExpansionSupport, VolumeExpansion

REMEDIES = {
    ExpansionSupport.ALLOWED: Remedy.RESIZE_PVC,
    ExpansionSupport.UNKNOWN: Remedy.RESIZE_PVC_IF_ALLOWED,
    ExpansionSupport.FORBIDDEN: Remedy.ALLOW_EXPANSION,
    ExpansionSupport.IMPOSSIBLE: Remedy.LARGER_VOLUME,
}


def propose_larger_volume(pvc: str, expansion: VolumeExpansion, alternative: str = "delete data") -> Proposal:
    """Return the way to enlarge *pvc*. The *alternative* is an imperative clause on how to need less space."""
    details = {"storage_class": expansion.storage_class, "alternative": alternative}
    return Proposal(REMEDIES[expansion.support], pvc, details)


def describe_operator_resize(owner: SizeField, size: str, expansion: VolumeExpansion) -> str:
    """Say how the PVCs that an operator sizes from *owner* get a new *size*, without a full stop.

    Deleting data is no alternative, because these are the copies of a replicated store.
    """
    edit = f"{owner.field} of the {owner.resource} to {size}"
    match expansion.support:
        case ExpansionSupport.ALLOWED:
            return f"Set {edit}. The operator resizes all its PVCs"
        case ExpansionSupport.UNKNOWN:
            return f"Set {edit}. The operator resizes all its PVCs, if their StorageClass allows expansion"
        case ExpansionSupport.FORBIDDEN:
            allow = (
                f"Set allowVolumeExpansion: true in StorageClass {expansion.storage_class} if its driver supports that"
            )
            return f"{allow}. Then set {edit}"
    return f"Move the data to larger volumes, because these cannot be expanded. For the new ones, set {edit}"
