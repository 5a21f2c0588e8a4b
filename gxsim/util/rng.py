"""The random numbers of a run: keyed draws for events of one object, and named streams for long series.

A keyed draw depends only on the seed, its purpose, the object's key and a count. Adding or reordering other objects
does not change it, so a comparison of two inputs does not mistake shifted timings for an effect.
"""

import hashlib

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.util.kernels.keyed import uniform, uniforms

NO_OBJECT = 0  # the key of draws that belong to the whole control plane


def object_key(uid: str, *names: str) -> int:
    """Return a 64-bit key for an object: a hash of its ``metadata.uid`` or, without one, of *names*."""
    return _digest("/".join(("uid", uid) if uid else names))


def part_key(key: int, *numbers: int) -> int:
    """Return a 64-bit key for a numbered part of the object with *key*, such as the third pod of a ReplicaSet."""
    return _digest("/".join(map(str, (key, *numbers))))


def _digest(text: str) -> int:
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=8).digest(), "big")


class Streams:
    """The random numbers of one run, by purpose.

    They depend on the seed, the replication and the purpose. A new purpose never shifts the numbers of another, and
    variants of a scenario see the same draws (common random numbers).
    """

    def __init__(self, seed: int, replication: int = 0):
        self.seed = seed
        self.replication = replication
        self._taken: set[str] = set()
        self._salts: dict[str, int] = {}

    def draw(self, purpose: str, keys: NDArray[np.uint64], count: int = 0) -> NDArray[np.float64]:
        """Return one uniform random number in [0, 1) for each object key in *keys*.

        Within a run, the same *purpose*, key and *count* always give the same number. Raise *count* to get an object's
        next one.
        """
        return uniforms(self._salt(purpose), keys, count)

    def draw_one(self, purpose: str, key: int = NO_OBJECT, count: int = 0) -> float:
        """Return the number that ``draw`` gives for a single object."""
        return uniform(self._salt(purpose), int(key), count)

    def generator(self, purpose: str, key: int = NO_OBJECT, count: int = 0) -> np.random.Generator:
        """Return a new generator for an object's *count*-th use of *purpose*, for distributions other than uniform."""
        words = [int(number) for number in (self._salt(purpose), key, count)]
        return np.random.default_rng(np.random.SeedSequence(words))

    def take(self, name: str) -> np.random.Generator:
        """Return the generator of the stream *name*. Raises InvariantError if it was already taken in this run."""
        if name in self._taken:
            raise InvariantError(f"random stream {name!r} is requested twice")
        self._taken.add(name)
        digest = hashlib.sha256(name.encode()).digest()
        key = tuple(int.from_bytes(digest[i : i + 4], "big") for i in range(0, 16, 4))
        return np.random.default_rng(np.random.SeedSequence(self.seed, spawn_key=(self.replication, *key)))

    def _salt(self, purpose: str) -> int:
        """Return the hash of the seed, the replication number and *purpose*."""
        if purpose not in self._salts:
            self._salts[purpose] = _digest(f"{self.seed}/{self.replication}/{purpose}")
        return self._salts[purpose]
