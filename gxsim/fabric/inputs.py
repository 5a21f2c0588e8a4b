"""Report the inputs that determine a channel's results but that gxsim cannot verify: its write rate and costs."""

from collections.abc import Sequence
from dataclasses import fields
from typing import Annotated

from gxsim.fabric.tables import GIVEN_BY, LedgerChannelRow
from gxsim.model.base.fields import yaml_name
from gxsim.model.base.table import Table, TableSchema
from gxsim.model.spec.ledger import Ledger, LedgerCosts
from gxsim.model.spec.model import Model
from gxsim.model.spec.rates import mean_write_rate, write_rate
from gxsim.model.spec.request_paths import DAY_S


class LedgerInputRow(LedgerChannelRow, frozen=True):
    """Inputs of each channel: its write rate, any storage growth in the Model that contradicts it, and the costs
    that are at their defaults.
    """

    writes_per_s: Annotated[float, "Mean commands per second in the baseline"]
    source: Annotated[str, "Source of that rate, as given in the Model"]
    contradicted_by: Annotated[str, "Growth whose perDay and perWrite do not allow that rate; empty: none"]
    growth_low_per_s: Annotated[float | None, "Lowest write rate that this growth implies; empty: no contradiction"]
    growth_high_per_s: Annotated[float | None, "Highest write rate that this growth implies; empty: no contradiction"]
    default_costs: Annotated[str, "Fields of `costs` that have their default values"]


LEDGER_INPUTS = TableSchema.of(LedgerInputRow, "ledger_inputs", given_by=GIVEN_BY)


def input_table(model: Model, ledgers: Sequence[Ledger]) -> Table[LedgerInputRow]:
    """Build the ``ledger_inputs`` table, with one row of assumptions per channel."""
    rows = []
    for ledger in ledgers:
        growth, low_per_s, high_per_s = _find_growth_contradiction(model, ledger)
        row = LedgerInputRow(
            channel=ledger.name,
            writes_per_s=write_rate(model, ledger),
            source=_rate_source(model, ledger),
            contradicted_by=growth,
            growth_low_per_s=low_per_s,
            growth_high_per_s=high_per_s,
            default_costs=", ".join(default_costs(ledger.costs)),
        )
        rows.append(row)
    return LEDGER_INPUTS.build(rows)


def default_costs(costs: LedgerCosts) -> list[str]:
    """Return the Model field names of the *costs* that are at their defaults."""
    stage_fields = [field for field in fields(costs) if field.name != "scale"]
    return [yaml_name(field.name) for field in stage_fields if getattr(costs, field.name) == field.default]


def _rate_source(model: Model, ledger: Ledger) -> str:
    """Return the source that the Model gives for the write rate of *ledger*."""
    if ledger.rate is not None:
        return ledger.source
    return "; ".join(dict.fromkeys(population.source for population in model.populations))


def _find_growth_contradiction(model: Model, ledger: Ledger) -> tuple[str, float | None, float | None]:
    """Return the name and range of rates of the first data growth in *model* that contradicts the mean write rate.

    A growth's bytes per day and bytes per write imply a range of write rates. Only growth in the namespace of a peer of
    *ledger* counts. The name is empty if nothing contradicts the rate.
    """
    for growth in model.growth:
        if growth.namespace not in _namespaces(ledger) or not growth.per_day_bytes[1]:
            continue
        min_bytes, max_bytes = growth.per_write_bytes or (0, 0)
        if not min_bytes:
            continue
        low, high = growth.per_day_bytes[0] / max_bytes / DAY_S, growth.per_day_bytes[1] / min_bytes / DAY_S
        rate = sum(mean_write_rate(model, other) for other in model.ledgers if growth.namespace in _namespaces(other))
        if not low <= rate <= high:
            return growth.name, low, high
    return "", None, None


def _namespaces(ledger: Ledger) -> set[str]:
    return {peer.partition("/")[0] for peer in ledger.peers}
