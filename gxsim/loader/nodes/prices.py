"""Node prices, from the node shape, an annotation, or the list price of the machine type."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.nodes.machine_types import machine_type_of, machine_types
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node, is_replaced

PRICE = "gxsim/price"  # Node annotation with an hourly price, such as "0.38" or "0.38 EUR"
HOURS_PER_MONTH = 730  # a twelfth of a year, as in the AWS, Azure and Google Cloud price calculators
SYMBOLS = {"$": "USD", "€": "EUR", "£": "GBP"}
_CURRENCY = r"[A-Za-z]{3}|[$€£]"
_WRITTEN = re.compile(rf"(?P<before>{_CURRENCY})?\s*(?P<amount>\d+(?:\.\d*)?|\.\d+)\s*(?P<after>{_CURRENCY})?")
_PER_HOUR = re.compile(r"\s*(?:/|per )\s*(?:h|hr|hour)$", re.IGNORECASE)
_GROUPED = re.compile(r"(?<![\d.,])[1-9]\d{0,2}(?:[, _]\d{3})+(?![\d,])")
_THOUSANDS = re.compile(r"(\d+(?:\.\d+)?)k(?![A-Za-z]{2}$)", re.IGNORECASE)  # but not the K of 9000KES
_AMBIGUOUS = re.compile(r"(?<![\d.,])[1-9]\d{0,2}\.\d{3}(?!\d)")


class Price(NamedTuple):
    """An hourly price. ``currency`` is "" if not given. ``listed`` is the date of a list price."""

    per_hour: float
    currency: str = ""
    listed: str = ""


def read_price(text: str) -> Price:
    """Parse ``0.38``, ``0.38 EUR`` or ``$0.38/h``. Raises ValueError."""
    if not (money := _read_money(_PER_HOUR.sub("", text.strip()))):
        raise ValueError(f"expected an hourly price such as 0.38 or 0.38 EUR, got {text!r}")
    return Price(*money)


def read_purchase_price(text: str) -> tuple[float, str]:
    """Parse ``9000EUR``, ``$9,000`` or ``9k`` into the amount and the currency, which may be "". Raises ValueError."""
    if _AMBIGUOUS.search(text):
        raise ValueError("the dot could mark decimals or thousands; leave it out, as in 9000EUR")
    plain = _GROUPED.sub(lambda match: re.sub(r"\D", "", match[0]), text.strip())
    plain = _THOUSANDS.sub(lambda match: f"{1000 * float(match[1]):.2f}", plain)
    if not (money := _read_money(plain)):
        raise ValueError("expected the price of one node, such as 9000EUR or gpu=45000EUR")
    return money


def _read_money(text: str) -> tuple[float, str] | None:
    match = _WRITTEN.fullmatch(text)
    if not match or (match["before"] and match["after"]):
        return None
    currency = match["before"] or match["after"] or ""
    return float(match["amount"]), SYMBOLS.get(currency, currency.upper())


def node_price(node: Node) -> Price | None:
    """Return the hourly price of *node*, or None if unknown. Raises ValueError for an invalid annotation."""
    if PRICE in node.annotations:
        return read_price(node.annotations[PRICE])
    name = machine_type_of(node.labels)
    machine = machine_types().get(name.lower()) if name else None
    if not machine or not machine.price_per_hour:
        return None
    return Price(float(machine.price_per_hour), machine.currency, machine.price_date)


def list_price_regions(nodes: Iterable[Node]) -> list[str]:
    """Return the regions whose list prices *nodes* have, wherever they run."""
    names = {machine_type_of(node.labels).lower() for node in nodes if PRICE not in node.annotations}
    machines = (machine_types()[name] for name in names if name and name in machine_types())
    return sorted({machine.region for machine in machines if machine.price_per_hour and machine.region})


def checked_price(node: Node) -> Price | None:
    """Return what *node* is billed: its ``node_price``, or nothing once it is replaced. Raises ScenarioError."""
    try:
        price = node_price(node)
    except ValueError as error:
        raise ScenarioError(node.source or f"Node {node.name}", f"annotation {PRICE}: {error}") from None
    return price._replace(per_hour=0.0) if price and is_replaced(node) else price


def assume_common_currency(nodes: Sequence[Node]) -> tuple[list[Node], list[Note]]:
    """Give prices without a currency the one that all others share. Return the nodes and a note on that.

    Raises ScenarioError for an invalid price.
    """
    prices = [*map(checked_price, nodes)]
    currencies = sorted({price.currency for price in prices if price})
    if len(currencies) != 2 or currencies[0]:
        return [*nodes], []
    named = [
        replace(
            node,
            annotations={**node.annotations, PRICE: f"{_PER_HOUR.sub('', node.annotations[PRICE])} {currencies[1]}"},
        )
        if price and not price.currency
        else node
        for node, price in zip(nodes, prices, strict=True)
    ]
    reason = f"in {currencies[1]}, like the other prices"
    return named, [Note(category=ASSUMED, subject="prices without a currency", reason=reason, first=True)]


def monthly_cost(prices: Iterable[Price | None]) -> float | None:
    """Return the monthly total of hourly *prices*, or None if one is unknown or the currencies differ."""
    prices = [*prices]
    known = [price for price in prices if price]
    if len(known) < len(prices) or len({price.currency for price in known}) > 1:
        return None
    return HOURS_PER_MONTH * sum(price.per_hour for price in known)


def format_money(amount: float | None, currency: str) -> str:
    """Format an amount as ``280 USD``, ``8.50`` or ``unknown``."""
    if amount is None:
        return "unknown"
    decimals = 0 if amount >= 100 else 2
    return f"{amount:,.{decimals}f} {currency}".rstrip()
