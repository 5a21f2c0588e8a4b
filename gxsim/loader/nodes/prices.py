"""What a node costs: as its shape or annotation says, or by the list price of its machine type."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.loader.nodes.machine_types import machine_type_of, machine_types
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node

PRICE = "gxsim/price"  # the annotation of a Node with its price for an hour, such as "0.38" or "0.38 EUR"
HOURS_PER_MONTH = 730  # a twelfth of a year, as the price calculators of AWS, Azure and Google Cloud count
_WRITTEN = re.compile(r"(\d+(?:\.\d*)?|\.\d+)\s*([A-Za-z]{3})?")


class Price(NamedTuple):
    """So much for an hour; *currency* is empty where none is given, *listed* is the date of a list price."""

    per_hour: float
    currency: str = ""
    listed: str = ""


def read_price(text: str) -> Price:
    """The price in ``0.38`` or ``0.38 EUR``; raises ValueError."""
    if not (match := _WRITTEN.fullmatch(text.strip())):
        raise ValueError(f"expected an hourly price such as 0.38 or 0.38 EUR, got {text!r}")
    return Price(float(match[1]), (match[2] or "").upper())


def price_of(node: Node) -> Price | None:
    """The price of *node*; None where it is unknown. Raises ValueError for an annotation that is no price."""
    if PRICE in node.annotations:
        return read_price(node.annotations[PRICE])
    known = machine_types().get(name.lower()) if (name := machine_type_of(node.labels)) else None
    return (
        Price(float(known.price_per_hour), known.currency, known.price_date) if known and known.price_per_hour else None
    )


def checked_price(node: Node) -> Price | None:
    """As ``price_of``; raises ScenarioError with the place of the node."""
    try:
        return price_of(node)
    except ValueError as error:
        raise ScenarioError(node.source or f"Node {node.name}", f"annotation {PRICE}: {error}") from None


def in_one_currency(nodes: Sequence[Node]) -> tuple[list[Node], list[Note]]:
    """*nodes*, whose prices without a currency have that of all others, and the note on that. Raises ScenarioError."""
    prices = [*map(checked_price, nodes)]
    currencies = sorted({price.currency for price in prices if price})
    if len(currencies) != 2 or currencies[0]:
        return [*nodes], []
    named = [
        replace(node, annotations={**node.annotations, PRICE: f"{node.annotations[PRICE]} {currencies[1]}"})
        if price and not price.currency
        else node
        for node, price in zip(nodes, prices, strict=True)
    ]
    reason = f"in {currencies[1]}, like the other prices"
    return named, [Note(category=ASSUMED, subject="prices without a currency", reason=reason, first=True)]


def per_month(prices: Iterable[Price | None]) -> float | None:
    """What *prices* come to; None where one is unknown, or they are in several currencies."""
    prices = [*prices]
    known = [price for price in prices if price]
    if len(known) < len(prices) or len({price.currency for price in known}) > 1:
        return None
    return HOURS_PER_MONTH * sum(price.per_hour for price in known)


def money(amount: float | None, currency: str) -> str:
    """``280 USD``, ``8.50`` or ``unknown``."""
    return "unknown" if amount is None else f"{amount:,.{0 if amount >= 100 else 2}f} {currency}".rstrip()
