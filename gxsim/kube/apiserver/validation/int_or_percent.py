"""Validate fields that hold an integer or a percentage, such as ``maxUnavailable``."""

from gxsim.kube.apiserver.field_errors import FieldErrors, each_invalid, invalid, not_negative
from gxsim.kube.apiserver.syntax import percent


def count_or_percent_violations(path: str, value: int | str | None) -> FieldErrors:
    """Yield the errors if *value* is neither a non-negative integer nor a percentage."""
    if isinstance(value, str):
        yield from each_invalid(path, value, percent(value))
    else:
        yield from not_negative(path, value)


def max_percent_violations(path: str, value: int | str | None) -> FieldErrors:
    """Yield an error if *value* is a percentage above 100."""
    if isinstance(value, str) and not percent(value) and int(value[:-1]) > 100:
        yield invalid(path, value, "must not be greater than 100%")
