"""What a node costs: as its shape or annotation says, or by the list price of its machine type."""

import csv
import re
from functools import cache
from pathlib import Path
from typing import NamedTuple

from gxsim.model.node import Node

PRICE = "gxsim/price"  # the annotation of a Node with its price for an hour, such as "0.38" or "0.38 EUR"
TYPE_LABELS = ("node.kubernetes.io/instance-type", "beta.kubernetes.io/instance-type")
HOURS_PER_MONTH = 730  # a twelfth of a year, as the price calculators of AWS, Azure and Google Cloud count
# List prices on demand for Linux, each with its region and date; docs/placement-gate.md names the sources.
MACHINE_TYPES = Path(__file__).with_name("machine_types.csv")
_WRITTEN = re.compile(r"(\d+(?:\.\d*)?|\.\d+)\s*([A-Za-z]{3})?")


class Price(NamedTuple):
    """So much for an hour; *currency* is empty where none is given, *listed* is the date of a list price."""

    per_hour: float
    currency: str = ""
    listed: str = ""


def read_price(text: str) -> Price:
    """The price in ``0.38`` or ``0.38 EUR``; raises ValueError."""
    if not (match := _WRITTEN.fullmatch(text.strip())):
        raise ValueError(f"expected a price for an hour such as 0.38 or 0.38 EUR, got {text!r}")
    return Price(float(match[1]), (match[2] or "").upper())


def price_of(node: Node) -> Price | None:
    """The price of *node*; None where it is unknown. Raises ValueError for an annotation that is no price."""
    if PRICE in node.annotations:
        return read_price(node.annotations[PRICE])
    machine_type = next((node.labels[key] for key in TYPE_LABELS if key in node.labels), "")
    return _list_prices().get(machine_type.lower()) if machine_type else None


@cache
def _list_prices() -> dict[str, Price]:
    with MACHINE_TYPES.open(encoding="utf-8", newline="") as file:
        rows = (row for row in csv.DictReader(file) if row["price_per_hour"])
        return {
            row["type"].lower(): Price(float(row["price_per_hour"]), row["currency"], row["price_date"]) for row in rows
        }
