"""Read the rows of the table ``advice``."""

import math
from collections.abc import Mapping
from typing import Any

from gxsim.analysis.outage.impact import ImpactClass

Row = Mapping[str, Any]


def needs_fix(advice: Row) -> bool:
    """Return True if the outage is neither tolerated nor a pause of background software."""
    return advice["change"].is_needed and advice["impact_class"] is not ImpactClass.BACKGROUND


def is_proposed(advice: Row) -> bool:
    """Return True if the change was not simulated."""
    return bool(advice["change"]) and not advice["is_tried"]


def as_seconds(downtime_s: float | None) -> float:
    """Read a cell with a downtime. One that was not simulated counts as permanent."""
    return math.inf if downtime_s is None else downtime_s
