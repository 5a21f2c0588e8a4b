"""Random numbers of one run: keyed draws for what happens to an object, named streams for long series of numbers.

A keyed draw depends on the seed, its purpose, the object's key and a count, never on a row or an order: another object
in the input, or the same objects in another order, changes nothing for this one.
"""

import hashlib

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.util.kernels.keyed import uniform, uniforms

NO_OBJECT = 0  # the key of draws that belong to the whole control plane


def object_key(uid: str, *names: str) -> int:
    """64 bits that stand for an object: of its ``metadata.uid``, or else of kind, namespace and name."""
    return _digest("/".join(("uid", uid) if uid else names))


def part_key(key: int, *numbers: int) -> int:
    """64 bits for the part with these numbers of the object with *key*, such as the third pod of a ReplicaSet."""
    return _digest("/".join(map(str, (key, *numbers))))


def _digest(text: str) -> int:
    return int.from_bytes(hashlib.blake2b(text.encode(), digest_size=8).digest(), "big")


class Streams:
    """Random numbers of one run, by purpose.

    All of them depend on seed, replication and purpose, so that a new purpose never shifts another one's numbers, and
    variants of a scenario meet the same draws (common random numbers).
    """

    def __init__(self, seed: int, replication: int = 0):
        self.seed = seed
        self.replication = replication
        self._taken: set[str] = set()
        self._salts: dict[str, int] = {}

    def draw(self, purpose: str, keys: NDArray[np.uint64], count: int = 0) -> NDArray[np.float64]:
        """(keys,) uniform numbers in [0, 1): the *count*-th that each object draws for *purpose*."""
        return uniforms(self._salt(purpose), keys, count)

    def draw_one(self, purpose: str, key: int = NO_OBJECT, count: int = 0) -> float:
        """The number that ``draw`` has for one object."""
        return uniform(self._salt(purpose), int(key), count)

    def generator(self, purpose: str, key: int = NO_OBJECT, count: int = 0) -> np.random.Generator:
        """A new generator for the *count*-th time that an object needs other than uniform numbers for *purpose*."""
        words = [int(number) for number in (self._salt(purpose), key, count)]
        return np.random.default_rng(np.random.SeedSequence(words))

    def take(self, name: str) -> np.random.Generator:
        """The generator called *name*; each name is taken once per run."""
        if name in self._taken:
            raise InvariantError(f"random stream {name!r} is requested twice")
        self._taken.add(name)
        digest = hashlib.sha256(name.encode()).digest()
        key = tuple(int.from_bytes(digest[i : i + 4], "big") for i in range(0, 16, 4))
        return np.random.default_rng(np.random.SeedSequence(self.seed, spawn_key=(self.replication, *key)))

    def _salt(self, purpose: str) -> int:
        if purpose not in self._salts:
            self._salts[purpose] = _digest(f"{self.seed}/{self.replication}/{purpose}")
        return self._salts[purpose]
