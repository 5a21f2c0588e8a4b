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


@dataclass(frozen=True, slots=True)
class Restore:
    """Someone begins to restore *workload* at *at_s*, from the named *backup* or else from the best copy."""

    workload: str
    at_s: float
    backup: str = ""
    takes_s: float | None = None  # Replaces the backup's own restore time.


@dataclass(slots=True)
class LostDisks:
    """State record of lost volumes, node reinstalls and restores."""

    volumes: dict[str, LostVolume] = field(default_factory=dict)  # By PV name, oldest first.
    reinstalls: Counter[int] = field(default_factory=Counter)  # Number of reinstalls by node row.
    replaced_claims: list[tuple[str, float]] = field(default_factory=list)  # PVC keys, with the time.
    restores: list[Restore] = field(default_factory=list)
    # When each pod of a database loses its emptyDir, by pod row. It is filled in after the run of a Scenario.
    cleared_s: dict[int, list[float]] = field(default_factory=dict)
    # When each pod of a store lacks its data, by pod row. It is filled in after the run.
    empty_pods: dict[int, list[tuple[float, float]]] = field(default_factory=dict)

    @property
    def has_losses(self) -> bool:
        return bool(self.volumes or self.reinstalls or self.replaced_claims or self.restores or self.cleared_s)

    def replace_claim(self, key: str, now: float) -> None:
        """Record that the PVC *key* was deleted and recreated."""
        self.replaced_claims.append((key, now))
        for name, lost in self.volumes.items():
            if lost.claim == key and math.isinf(lost.replaced_s):
                self.volumes[name] = replace(lost, replaced_s=now)


def find_lost_volumes(state: ClusterState, pod: int) -> dict[str, LostVolume]:
    """Return the pod's volumes that have lost their data, by PVC name."""
    lost = state.records.get_or_create(LostDisks).volumes
    if not lost:
        return {}
    template = state.template_of(pod)
    claims = map(state.storage.claims.get, template.claim_keys)
    return {claim.name: lost[claim.volume] for claim in claims if claim and claim.volume in lost}
