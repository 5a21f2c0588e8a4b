"""Judge how urgent a storage forecast is."""

from enum import StrEnum

import numpy as np

from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.simulation.storage.forecast import FULL, P10, P50, Forecast, has_hard_limit

YEAR_DAYS = 365.25
SOON_DAYS = 90.0
REPORTED_KINDS = ("node", "volume", "copies", "etcd")


class MissingInput(StrEnum):
    """Why no disk or volume has a forecast, as a clause."""

    DISK_SIZES = "the input has no disk sizes"
    NODES = "the input has no nodes"
    VOLUMES = "the data growth matches no volume in use"


def has_date(levels: Forecast, index: int) -> bool:
    """Return True if the disk or volume at *index* is of a reported kind and has a forecast for when it is full.

    A median beyond the horizon counts as a forecast.
    """
    return levels.rows[index].kind in REPORTED_KINDS and not np.isnan(levels.dates[FULL, index, P50])


def find_most_urgent(levels: Forecast) -> int | None:
    """Return the row of the hard limit that fills first, or else of the one that gets fullest."""
    if filling := find_filling(levels):
        return filling[0]
    limits = [i for i, row in enumerate(levels.rows) if has_hard_limit(row) and has_date(levels, i) and row.size_bytes]
    return max(limits, key=lambda i: levels.levels_bytes[i].max() / levels.rows[i].size_bytes, default=None)


def has_any_date(levels: Forecast) -> bool:
    """Return True if any disk or volume with a hard limit has a forecast."""
    return any(has_date(levels, index) for index, disk in enumerate(levels.rows) if has_hard_limit(disk))


def find_missing_input(levels: Forecast) -> MissingInput | None:
    """Return why no hard limit of *levels* has a forecast, or None if one has."""
    if has_any_date(levels):
        return None
    if any(disk.holds for disk in levels.rows):
        return MissingInput.DISK_SIZES
    return MissingInput.VOLUMES if any(disk.kind == "node" for disk in levels.rows) else MissingInput.NODES


def find_filling(levels: Forecast) -> list[int]:
    """List the rows of the disks and volumes with a hard limit that fill up, earliest first."""
    return [index for index in levels.first_full() if has_hard_limit(levels.rows[index])]


def judge_storage(levels: Forecast) -> Verdict:
    """Return AT_RISK if a hard limit may be reached soon or probably within a year, and WARNING for later ones."""
    filling = find_filling(levels)
    first_days = levels.dates[FULL, filling[0]] if filling else np.full(3, np.inf)
    return derive_verdict(
        is_at_risk=bool(first_days[P10] <= SOON_DAYS or first_days[P50] <= YEAR_DAYS),
        is_uncertain=not has_any_date(levels),
        has_warnings=bool(len(levels.first_full())),
    )
