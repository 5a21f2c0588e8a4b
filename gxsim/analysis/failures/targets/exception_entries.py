"""Write exceptions as the entries of a Suite."""

import json

from gxsim.model.spec.suite import Accepted

QUOTED_FIELDS = ("object", "takesDown")  # a wildcard or a colon would be YAML syntax


def exception_fields(exception: Accepted) -> dict[str, str | list[str]]:
    """Return the fields of *exception* as a Suite spells them, without those that have their default."""
    fields: dict[str, str | list[str]] = {"object": exception.object, "rule": exception.rule}
    if exception.failure:
        fields["failure"] = exception.failure
    if exception.max_downtime_s is not None:
        fields["maxDowntime"] = f"{exception.max_downtime_s / 60:g}m"
    if exception.takes_down:
        fields["takesDown"] = list(exception.takes_down)
    return fields | {"reason": exception.reason, "lastDay": exception.last_day}


def format_entry(exception: Accepted) -> str:
    """Return *exception* on one line, to paste under ``exceptions``. Its reason must be plain words."""
    parts = []
    for name, value in exception_fields(exception).items():
        parts.append(f"{name}: {json.dumps(value) if name in QUOTED_FIELDS else value}")
    return f"{{{', '.join(parts)}}}"
