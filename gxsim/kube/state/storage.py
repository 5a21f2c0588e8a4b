"""The PVCs and PVs of a simulated cluster."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace

from gxsim.model.k8s.cluster import Claim, Volume

RELEASED = "Released"


class Storage:
    """PVCs by ``namespace/name`` in ``claims``, and PVs by name in ``volumes``.

    ``revision`` counts changes to either. ``touched_claims`` is the change log of PVC keys.
    """

    def __init__(self, claims: Iterable[Claim], volumes: Iterable[Volume]):
        self.claims = {claim.key: claim for claim in claims}
        self.volumes: dict[str, Volume] = {}
        self.unclaimed: dict[str, Volume] = {}  # PVs without a claimRef.
        self._claimed: dict[str, tuple[Volume, ...]] = {}  # PVs by the PVC key in their claimRef.
        for volume in volumes:
            self._index_volume(volume)
        self.deletions: Counter[str] = Counter()  # Number of deletions by PVC key.
        self.revision = 0
        self.touched_claims = list(self.claims)

    def put_claim(self, claim: Claim) -> None:
        self.claims[claim.key] = claim
        self.touched_claims.append(claim.key)
        self.revision += 1

    def put_volume(self, volume: Volume) -> None:
        self._index_volume(volume)
        self.revision += 1

    def volumes_for_claim(self, key: str) -> tuple[Volume, ...]:
        """Return the PVs whose claimRef names the PVC *key*, whether or not the PVC is bound to them."""
        return self._claimed.get(key, ())

    def delete_claim(self, key: str) -> None:
        del self.claims[key]
        self.touched_claims.append(key)
        self.deletions[key] += 1
        self.revision += 1

    def release_claim(self, key: str) -> None:
        """Delete the PVC *key* and mark its PV as Released, so that a new PVC with the same name cannot bind to it."""
        for volume in self.volumes_for_claim(key):
            self.put_volume(replace(volume, phase=RELEASED, claim_uid=RELEASED))
        self.delete_claim(key)

    def delete_volume(self, name: str) -> None:
        self._unindex_volume(self.volumes.pop(name))
        self.revision += 1

    def _index_volume(self, volume: Volume) -> None:
        """Store *volume*, replacing any PV of the same name, and index it by its claimRef or as unclaimed."""
        if volume.name in self.volumes:
            self._unindex_volume(self.volumes[volume.name])
        self.volumes[volume.name] = volume
        if volume.claim:
            self._claimed[volume.claim] = (*self.volumes_for_claim(volume.claim), volume)
        else:
            self.unclaimed[volume.name] = volume

    def _unindex_volume(self, volume: Volume) -> None:
        if volume.claim:
            self._claimed[volume.claim] = tuple(other for other in self._claimed[volume.claim] if other is not volume)
        else:
            del self.unclaimed[volume.name]

    def copy(self) -> Storage:
        """Return an independent copy that shares the immutable PVC and PV objects."""
        clone = Storage((), ())
        clone.claims, clone.volumes = self.claims.copy(), self.volumes.copy()
        clone.unclaimed, clone._claimed = self.unclaimed.copy(), self._claimed.copy()
        clone.revision, clone.deletions = self.revision, self.deletions.copy()
        clone.touched_claims = self.touched_claims.copy()
        return clone
