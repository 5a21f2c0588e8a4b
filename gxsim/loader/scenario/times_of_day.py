"""Faults that begin at a time of day, such as ``at: 2:30 pm``.

Only am or pm makes a time of day of it: ``2:30`` may be a duration as well.
"""

import re
from typing import Any

from gxsim.loader.files.documents import Document
from gxsim.util.units import clock_s

DAY_S = 86_400
_HALF_OF_DAY = re.compile(r"[\d:]+\s*[ap]m", re.ASCII | re.IGNORECASE)


def with_times_from_start(scenario: Document) -> Document:
    """*scenario* with the time from its start until the clock first shows each such ``at``; raises ScenarioError."""
    spec = scenario.value["spec"]
    if not isinstance(spec, dict) or not isinstance(spec.get("faults"), list):
        return scenario
    faults = [_from_start(fault, index, scenario) for index, fault in enumerate(spec["faults"])]
    return scenario.with_value({**scenario.value, "spec": {**spec, "faults": faults}})


def _from_start(fault: Any, index: int, scenario: Document) -> Any:
    at = fault.get("at") if isinstance(fault, dict) else None
    if not isinstance(at, str) or not _HALF_OF_DAY.fullmatch(at.strip()):
        return fault
    path, spec = ("spec", "faults", index, "at"), scenario.value["spec"]
    if "clock" not in spec:
        problem = f"{at!r} is a time of day, but the scenario has no clock; add one, such as clock: '09:00'"
        raise scenario.error(path, f"{problem}, or use an offset from the start, such as 5m")
    after_s = _clock_s(at, scenario, path) - _clock_s(spec["clock"], scenario, ("spec", "clock"))
    return {**fault, "at": f"{after_s % DAY_S}s"}


def _clock_s(text: object, scenario: Document, path: tuple[str | int, ...]) -> int:
    try:
        return clock_s(str(text))
    except ValueError as error:
        raise scenario.error(path, str(error)) from None
