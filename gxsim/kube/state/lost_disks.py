"""Volumes whose data was lost because their node's disk was destroyed or erased by a reinstall."""

import math
from collections import Counter
from dataclasses import dataclass, field, replace

from gxsim.kube.state.cluster_state import ClusterState

DISK_LOST, DIRECTORY_LOST = "DiskLost", "DirectoryLost"  # Event reasons for a PV and for a pod.


@dataclass(frozen=True, slots=True, kw_only=True)
class LostVolume:
    """A volume that lost its data on ``node`` at ``lost_s``. Its PVC ``claim`` is recreated at ``replaced_s``.

    If ``starts_empty`` is True, the volume mounts as an empty directory; otherwise the mount fails. ``is_assumed`` is
    True if the input does not show the volume type that decides this.
    """

    claim: str
    node: int
    lost_s: float
    replaced_s: float = math.inf
    starts_empty: bool = False
    is_assumed: bool = False


@dataclass(slots=True)
class LostDisks:
    """State record of lost volumes and node reinstalls."""

    volumes: dict[str, LostVolume] = field(default_factory=dict)  # By PV name, oldest first.
    reinstalls: Counter[int] = field(default_factory=Counter)  # Number of reinstalls by node row.

    def replace_claim(self, key: str, now: float) -> None:
        """Record that the PVC *key* was deleted and recreated."""
        for name, lost in self.volumes.items():
            if lost.claim == key and math.isinf(lost.replaced_s):
                self.volumes[name] = replace(lost, replaced_s=now)


def find_lost_volumes(state: ClusterState, pod: int) -> dict[str, LostVolume]:
    """Return the pod's volumes that have lost their data, by PVC name."""
    lost = state.records.get_or_create(LostDisks).volumes
    if not lost:
        return {}
    template = state.templates[state.pod_template[pod]]
    claims = map(state.storage.claims.get, template.claim_keys)
    return {claim.name: lost[claim.volume] for claim in claims if claim and claim.volume in lost}
