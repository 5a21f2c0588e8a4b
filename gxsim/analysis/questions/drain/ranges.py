"""Widen the times of a drain or an upgrade into ranges over pod timings and seeds."""

from collections.abc import Callable, Hashable, Iterable
from typing import Any

from msgspec import structs

from gxsim.model.base.table import Row, Table


def min_duration_s(first_s: float | None, second_s: float | None) -> float | None:
    """Return the shorter of two durations, where None means infinite."""
    return min((time_s for time_s in (first_s, second_s) if time_s is not None), default=None)


def max_duration_s(first_s: float | None, second_s: float | None) -> float | None:
    """Return the longer of two durations, where None means infinite."""
    return None if first_s is None or second_s is None else max(first_s, second_s)


def as_range(**times_s: float | None) -> dict[str, Any]:
    """Return ``fastest_<name>`` and ``slowest_<name>`` columns for each of *times_s*, both with that single value."""
    return {f"{end}_{name}": time_s for name, time_s in times_s.items() for end in ("fastest", "slowest")}


def widen_range[R: Row](row: R, other: R, *names: str) -> R:
    """Return *row* with ``fastest_<name>`` and ``slowest_<name>`` extended to cover *other*, for each of *names*.

    *row* and *other* are the same table row from two simulations. None means infinite.
    """
    times_s = {}
    for name in names:
        for column, pick in ((f"fastest_{name}", min_duration_s), (f"slowest_{name}", max_duration_s)):
            times_s[column] = pick(getattr(row, column), getattr(other, column))
    return structs.replace(row, **times_s)


def pair_rows[R: Row](
    table: Table[R], other: Table[R], key: Callable[[R], Hashable], default: Callable[[R], R]
) -> Iterable[tuple[R, R]]:
    """Pair the rows of two tables by their *key*, as in an outer join.

    If one table lacks a row, *default* builds it from the row of the other table.
    """
    left = {key(row): row for row in table.records()}
    right = {key(row): row for row in other.records()}
    return ((left.get(name) or default(row), right.get(name) or default(row)) for name, row in (left | right).items())
