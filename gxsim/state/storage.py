"""Claims and volumes of a cluster, and the verbs that change them."""

from collections import Counter
from collections.abc import Iterable
from dataclasses import replace

from gxsim.model.cluster import Claim, Volume

RELEASED = "Released"


class Storage:
    """``claims`` by namespace/name and ``volumes`` by name; ``revision`` counts their changes.

    ``touched_claims`` logs the keys of claims as they come, change or go.
    """

    def __init__(self, claims: Iterable[Claim], volumes: Iterable[Volume]):
        self.claims = {claim.key: claim for claim in claims}
        self.volumes = {volume.name: volume for volume in volumes}
        self.deletions: Counter[str] = Counter()  # how often the claim of each key has been deleted
        self.revision = 0
        self.touched_claims = list(self.claims)

    def put_claim(self, claim: Claim) -> None:
        self.claims[claim.key] = claim
        self.touched_claims.append(claim.key)
        self.revision += 1

    def put_volume(self, volume: Volume) -> None:
        self.volumes[volume.name] = volume
        self.revision += 1

    def delete_claim(self, key: str) -> None:
        del self.claims[key]
        self.touched_claims.append(key)
        self.deletions[key] += 1
        self.revision += 1

    def release_claim(self, key: str) -> None:
        """Delete the claim *key*; its volume is Released: bound to an object that is gone, not to one of its name."""
        for volume in [v for v in self.volumes.values() if v.claim == key]:
            self.put_volume(replace(volume, phase=RELEASED, claim_uid=RELEASED))
        self.delete_claim(key)

    def delete_volume(self, name: str) -> None:
        del self.volumes[name]
        self.revision += 1

    def copy(self) -> "Storage":
        """Independent mappings of the same nouns."""
        twin = Storage(self.claims.values(), self.volumes.values())
        twin.revision, twin.deletions = self.revision, self.deletions.copy()
        twin.touched_claims = self.touched_claims.copy()
        return twin
