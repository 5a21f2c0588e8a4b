"""Times of faults from CSV files with the columns ``begin_s`` and ``duration_s``."""

import dataclasses
from pathlib import Path

from gxsim.loader.files.csv_tables import read_table
from gxsim.loader.files.documents import Document
from gxsim.model.spec.fault import Fault

COLUMNS = ("begin_s", "duration_s")


def with_traces(faults: tuple[Fault, ...], folder: Path, digests: dict[str, str]) -> tuple[Fault, ...]:
    """*faults* with the times of their trace files, which are relative to *folder*; raises ScenarioError."""
    return tuple(
        dataclasses.replace(fault, trace=_trace(folder / fault.trace_file, f"faults[{i}].traceFile", digests))
        if fault.trace_file
        else fault
        for i, fault in enumerate(faults)
    )


def refuse_empty_traces(scenario: Document) -> None:
    """Raise ScenarioError for a fault with ``trace: []``, which would else have no time at all and begin at once."""
    for i, fault in enumerate(scenario.value["spec"].get("faults") or ()):
        if fault.get("trace") == []:
            problem = "must not be empty; list the start and duration of each occurrence, or remove the fault"
            raise scenario.error(("spec", "faults", i, "trace"), problem)


def _trace(file: Path, field: str, digests: dict[str, str]) -> tuple[tuple[float, float], ...]:
    """Begin and duration of each fault in *file*."""
    table = read_table(file, COLUMNS, field=field, digests=digests)
    begins_s, durations_s = map(table.numbers, COLUMNS)
    return tuple(zip(begins_s, durations_s, strict=True))
