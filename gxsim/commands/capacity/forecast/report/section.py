"""Define ``Section``, which is what the plan, the storage or the trends each contribute to the report of a forecast."""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from gxsim.report.common.block import Block, Foot
from gxsim.report.text.grid import Grid


class DatedBlock(NamedTuple):
    """A *block* whose action is due so many *days* after the input."""

    days: float
    block: Block


@dataclass(frozen=True, slots=True, kw_only=True)
class Section:
    """The parts of an ``Answer`` about one subject. Only the leading section gives its ``headline`` and ``table``."""

    headline: str
    blocks: Sequence[DatedBlock] = ()
    table: Grid | None = None
    foot: Foot = field(default_factory=Foot)
    details: Callable[[], Iterable[Grid]] = tuple


def order_blocks(blocks: Iterable[DatedBlock]) -> list[Block]:
    """Order *blocks* by their dates. Of those that show the same fixes, only the earliest stays."""
    ordered: list[Block] = []
    for _, block in sorted(blocks, key=lambda dated: dated.days):
        if not block.fixes or all(block.fixes != other.fixes for other in ordered):
            ordered.append(block)
    return ordered
