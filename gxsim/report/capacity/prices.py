"""Say which prices a cost lacks or overstates, and how to give them."""

from collections.abc import Iterator, Sequence
from typing import Protocol

from gxsim.analysis.fit.placement.price_basis import PriceBasis, build_price_option
from gxsim.loader.nodes.prices import format_money
from gxsim.report.text.formatting import listed
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import counted


def describe_missing_prices(prices: PriceBasis) -> Iterator[str]:
    """Yield why nodes have no total cost, each reason with its fix."""
    for target in prices.unpriced[:1]:
        nodes, option = counted(prices.unpriced_nodes, "node"), build_price_option(target, "0.20", prices)
        yield Sentence(f"The input has no price for {nodes}. Set an hourly price: ", option)
    if prices.has_unpriced_shape:
        yield Sentence("The new nodes have no price. Add it to ", Option("--shape"), " per hour, as in price=0.20USD.")
    if len(prices.currencies) > 1:
        names = listed([currency or "no currency" for currency in prices.currencies])
        yield f"There is no total, because prices are in {names}. Give all in one currency."


def describe_list_prices(dates: Sequence[str], regions: Sequence[str]) -> str:
    where = f" in {listed(regions)}" if regions else ""
    return f"Prices are on-demand{where} as of {listed(dates)}, without disks and traffic."


class PricedRow(Protocol):
    """A row with a monthly cost."""

    @property
    def cost_per_month(self) -> float | None: ...

    @property
    def currency(self) -> str: ...


def format_cost_cell(row: PricedRow) -> str:
    """Format the monthly cost of *row* for a grid."""
    return "–" if row.cost_per_month is None else format_money(row.cost_per_month, row.currency)
