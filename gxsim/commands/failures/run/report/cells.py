"""The cells that the detail tables of a run share. A missing value is a faint dash."""

from collections.abc import Callable, Iterable

from gxsim.analysis.questions.scenario.result import Result
from gxsim.report.common.unknown import NO_VALUE
from gxsim.report.text.formatting import duration, time_of_day
from gxsim.report.text.grid import Cell, Heading
from gxsim.report.text.table_drawing import DrawnColumn


def time_cell(time_s: float | None, result: Result) -> str | Cell:
    """Format a point in time of the run *result*."""
    return NO_VALUE if time_s is None else time_of_day(time_s, result.case.scenario.clock_s)


def time_column[R](
    title: str, rows: Iterable[R], time_of: Callable[[R], float | None], result: Result
) -> DrawnColumn[R]:
    """Return a column of times that may be missing. It is aligned as numbers only if one of *rows* has a time."""
    has_times = any(time_of(row) is not None for row in rows)
    return Heading(title, numeric=has_times), lambda row: time_cell(time_of(row), result)


def duration_cell(duration_s: float) -> str | Cell:
    """Format a duration, unless it is 0."""
    return duration(duration_s) if duration_s else NO_VALUE
