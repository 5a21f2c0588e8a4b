"""Counter-based random numbers: each is a hash of a purpose and a request ID, independent of evaluation order.

A request gets the same draws however time is split, in whatever order requests are handled, and when a span is
evaluated again. The hash is the finaliser of SplitMix64 (Steele, Lea and Flood 2014). A purpose is identified by a
*salt*, which is drawn from a named stream.
"""

import numpy as np
from numpy.typing import NDArray

from gxsim.util.kernels.service_times import auto_distribution, balanced_share, erlang_phases, lognormal_sigma

MAX_PHASES = 1000  # Erlang phases that are drawn one by one
GOLDEN = np.uint64(0x9E3779B97F4A7C15)
MIX = ((np.uint64(30), np.uint64(0xBF58476D1CE4E5B9)), (np.uint64(27), np.uint64(0x94D049BB133111EB)))
DRAW = 0xD1B54A32D192ED03  # separates the draws of one request
LAST_SHIFT, TO_53_BITS = np.uint64(31), np.uint64(11)
CHUNK = 16_384  # fits in the cache between hash steps, which is three times as fast as one pass


def draw_salt(rng: np.random.Generator) -> int:
    """Draw the salt for a purpose from its stream."""
    return int(rng.integers(2**63))


def uniforms(salt: int, idents: NDArray, draw: int = 0) -> NDArray[np.float64]:
    """Return one uniform number in [0, 1) per ID in *idents*. Each value of *draw* gives an independent set."""
    out = np.empty(len(idents))
    start = np.uint64((salt + draw * DRAW) % 2**64)
    hashed = np.empty(min(CHUNK, len(idents)), np.uint64)
    shifted = np.empty_like(hashed)
    for first in range(0, len(idents), CHUNK):
        part = np.ascontiguousarray(idents[first : first + CHUNK]).view(np.uint64)
        bits, high_bits = hashed[: len(part)], shifted[: len(part)]
        np.multiply(part, GOLDEN, out=bits)
        bits += start
        for shift, factor in MIX:
            np.right_shift(bits, shift, out=high_bits)
            bits ^= high_bits
            bits *= factor
        np.right_shift(bits, LAST_SHIFT, out=high_bits)
        bits ^= high_bits
        bits >>= TO_53_BITS
        np.multiply(bits, 2.0**-53, out=out[first : first + CHUNK])
    return out


def uniform(salt: int, ident: int, draw: int = 0) -> float:
    """Return the number that ``uniforms`` gives for a single ID, for use in loops."""
    hashed = (int(ident) * int(GOLDEN) + salt + draw * DRAW) % 2**64
    for shift, factor in MIX:
        hashed = (hashed ^ (hashed >> int(shift))) * int(factor) % 2**64
    return ((hashed ^ (hashed >> int(LAST_SHIFT))) >> int(TO_53_BITS)) * 2.0**-53


def exponentials(salt: int, idents: NDArray, draw: int = 0) -> NDArray[np.float64]:
    """Return one exponentially distributed number with mean 1 per ID, by inversion."""
    drawn = uniforms(salt, idents, draw)
    np.subtract(1.0, drawn, out=drawn)  # in (0, 1]
    np.log(drawn, out=drawn)
    return np.negative(drawn, out=drawn)


def keyed_service_times(
    salt: int,
    idents: NDArray,
    mean_s: float,
    *,
    scv: float = 1.0,
    distribution: str = "auto",
    samples: NDArray | None = None,
) -> NDArray[np.float64]:
    """Return one service time in seconds per ID. ``empirical`` draws from *samples*, ignoring *mean_s* and *scv*."""
    kind = auto_distribution(scv) if distribution == "auto" else distribution
    if kind == "erlang" and erlang_phases(scv) > MAX_PHASES:
        kind = "lognormal"  # same mean and variance; both are nearly normal by then
    if kind == "deterministic":
        return np.full(len(idents), mean_s)
    if kind == "exponential":
        return exponentials(salt, idents) * mean_s
    if kind == "erlang":
        phases = erlang_phases(scv)
        total = exponentials(salt, idents)
        for phase in range(1, phases):
            total += exponentials(salt, idents, phase)
        return total * (mean_s / phases)
    if kind == "lognormal":
        sigma = lognormal_sigma(scv)
        angle = np.cos(2 * np.pi * uniforms(salt, idents, 1))  # Box and Muller
        return np.exp(np.sqrt(2 * exponentials(salt, idents)) * angle * sigma + (np.log(mean_s) - sigma**2 / 2))
    if kind == "hyperexponential":
        share = balanced_share(scv)
        means_s = np.where(uniforms(salt, idents, 1) < share, mean_s / (2 * share), mean_s / (2 * (1 - share)))
        return exponentials(salt, idents) * means_s
    assert samples is not None
    return samples[(uniforms(salt, idents) * len(samples)).astype(np.int64)]
