"""Check gxsim's Fabric throughput and latency against published measurements, one per table row.

A row agrees if the rate is within a factor of 1.5 and, if its load is given, the latency is within a factor of 2.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from gxsim.analysis.conformance.base.record import Check, Family, Form, at, has
from gxsim.analysis.conformance.components.fabric_performance_relations import check_relations
from gxsim.analysis.conformance.components.fabric_performance_rows import Row, trial_of, why_left_out
from gxsim.analysis.conformance.components.fabric_performance_trials import (
    LATENCY_FACTOR,
    RATE_FACTOR,
    Outcome,
    capacity_of,
    outcome_of,
)
from gxsim.errors import ScenarioError
from gxsim.loader.files.typed_values import typed


def row_of(cells: Mapping[str, Any]) -> Row:
    """Decode the *cells* of a table row as a measurement. Raises ScenarioError."""
    return typed(Row, {name: cells[name] for name in Row.__struct_fields__ if cells.get(name, "") != ""}, strict=False)


def check_row(name: str, row: Row) -> Check:
    """Check the simulated rate against the measurement *row*, and also the latency if the row gives its load."""
    trial = trial_of(row)
    if row.latency_s is None:
        outcome = Outcome(min(capacity_of(trial), trial.rate or math.inf), math.nan)
    else:
        outcome = outcome_of(trial)
    metrics = (
        (outcome.rate, row.achieved_tps, RATE_FACTOR, "/s"),
        (outcome.latency_s, row.latency_s, LATENCY_FACTOR, " s"),
    )
    differences = [
        f"{simulated:.4g}{unit}, measured {measured:g}{unit}"
        for simulated, measured, factor, unit in metrics
        if measured is not None and not measured / factor <= simulated <= measured * factor
    ]
    return Check(name=name, agreed=not differences, detail="; ".join(differences))


def replay(table: Sequence[Mapping[str, Any]]) -> Iterator[Check]:
    """Yield a check for each row that describes its conditions well enough. An unreadable row is a failed check."""
    for number, cells in enumerate(table, 1):
        try:
            row = row_of(cells)
        except ScenarioError as error:
            yield Check(name=f"row {number}", agreed=False, detail=str(error))
        else:
            if not why_left_out(row):
                yield check_row(f"row {number}", row)


def _is_table(document: Any) -> bool:
    return has(at(document, 0), "fabric_version", "phase", "achieved_tps")


_TABLE = tuple[dict[str, Any], ...]
RELATIONS = Family(
    name="fabric performance, relations", bound=1.0, forms=(Form(_is_table, _TABLE, lambda _: check_relations(), Row),)
)
FAMILY = Family(name="fabric performance", bound=0.8, forms=(Form(_is_table, _TABLE, replay, Row),), beside=RELATIONS)
