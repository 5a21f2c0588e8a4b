"""Describe the reserves of a Suite that a cluster keeps, misses or cannot be judged by."""

from collections.abc import Iterator

from gxsim.analysis.fit.placement.reserves import ReserveCheck, ReserveLevel
from gxsim.kube.state import CPU
from gxsim.report.text.formatting import listed


def describe_reserve_problems(check: ReserveCheck) -> Iterator[str]:
    """Yield a sentence for each reserve that is missed or cannot be judged."""
    for level in (*check.missed, *check.unknown):
        clause = level.describe_miss()
        yield f"{clause[0].upper()}{clause[1:]}."
    for reserve in check.unmatched:
        yield f"The reserve {reserve.text} matches no pool."


def describe_kept_reserves(check: ReserveCheck) -> Iterator[str]:
    """Yield how close the cluster comes to the tightest reserve that it keeps, and the misses that are accepted."""
    kept = [level for level in check.levels if level.is_known and not level.is_missed]
    if level := max(kept, key=lambda level: level.percent - float(level.reserve.value), default=None):
        subject = f"Pool {level.pool_name}" if level.pool else "The cluster"
        yield f"{subject} keeps {level.reserve.text}, at {level.describe()}."
    if accepted := [level for level in check.levels if level.is_missed and level.is_accepted]:
        yield f"Accepted by an exception: {listed([level.describe_miss() for level in accepted], 2)}."


def describe_hidden_pool(level: ReserveLevel) -> str:
    """Name a pool that misses a bound which the whole cluster keeps."""
    reserve, resource = level.reserve, "CPU" if level.resource == CPU else "memory"
    fullness = f"{level.percent:.0f}% of its {resource} requested"
    return f"The cluster as a whole keeps {reserve.text}, but pool {level.pool_name} has {fullness}."
