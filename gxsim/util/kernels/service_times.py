"""Draw service times from a mean and a squared coefficient of variation (scv), or from measured samples."""

import math
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

DISTRIBUTIONS = ("auto", "deterministic", "exponential", "erlang", "lognormal", "hyperexponential", "empirical")


def service_times(rng: np.random.Generator, count: int, mean_s: float, *, scv: float = 1.0) -> NDArray:
    """Draw *count* independent service times in seconds.

    *scv* picks the distribution: deterministic at 0, Erlang with about 1/scv phases below 1, exponential at 1, and
    hyperexponential with balanced means above.
    """
    if scv == 0:
        return np.full(count, mean_s)
    if scv == 1:
        return rng.standard_exponential(count) * mean_s
    if scv < 1:
        phases = erlang_phases(scv)
        return rng.standard_gamma(phases, count) * (mean_s / phases)
    share = balanced_share(scv)
    quick = rng.random(count) < share
    return rng.standard_exponential(count) * np.where(quick, mean_s / (2 * share), mean_s / (2 * (1 - share)))


def auto_distribution(scv: float) -> str:
    """Return the distribution that ``auto`` stands for at this *scv*."""
    if scv == 0:
        return "deterministic"
    if scv == 1:
        return "exponential"
    return "erlang" if scv < 1 else "hyperexponential"


def erlang_phases(scv: float) -> int:
    """Return the number of phases of the Erlang distribution whose variability is nearest to *scv*."""
    return max(1, round(1 / max(scv, 1e-12))) if scv > 0 else 1


def lognormal_sigma(scv: float) -> float:
    """Return the standard deviation of the logarithm of a lognormal distribution with this *scv*."""
    return math.sqrt(math.log1p(scv))


def balanced_share(scv: float) -> float:
    """Return the probability of the fast branch of a hyperexponential with this *scv* and balanced means."""
    return (1 + math.sqrt(max(0.0, (scv - 1) / (scv + 1)))) / 2


def drawn_scv(scv: float, distribution: str, samples: Sequence[float]) -> float:
    """Return the squared coefficient of variation of the times that ``keyed_service_times`` draws."""
    kind = auto_distribution(scv) if distribution == "auto" else distribution
    if kind == "empirical":
        return float(np.var(samples) / np.mean(samples) ** 2)
    by_kind = {"deterministic": 0.0, "exponential": 1.0, "erlang": 1 / erlang_phases(scv), "lognormal": scv}
    return by_kind.get(kind, max(scv, 1.0))
