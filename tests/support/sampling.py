"""Select the examples and parameter values of a quick test run. ``GXSIM_FEW_EXAMPLES=1`` tries a third."""

import math
import os
from collections.abc import Collection, Iterable
from typing import Any

import pytest

ONE_IN = 3 if os.environ.get("GXSIM_FEW_EXAMPLES") == "1" else 1


def examples(many: int, few: int | None = None) -> int:
    """Return how many of *many* examples or seeds this run tries. A quick run tries *few*, or else a third."""
    if few is not None and ONE_IN > 1:
        return few
    return math.ceil(many / ONE_IN)


def in_turn(kinds: Iterable[str], turn: int) -> list[str]:
    """The *kinds* of examples that this run tries at one *turn*; successive turns together try all."""
    return list(kinds)[turn % ONE_IN :: ONE_IN]


def slow_except(quick: Collection[Any], values: Iterable[Any]) -> list[Any]:
    """The *values* for ``parametrize``, all but those in *quick* marked as slow."""
    return [pytest.param(value, marks=() if value in quick else pytest.mark.slow) for value in values]
