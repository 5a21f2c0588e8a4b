"""Define ``Section``, which is what the plan, the storage or the trends each contribute to the report of a forecast."""

import math
from collections.abc import Callable, Hashable, Iterable, Sequence
from dataclasses import replace
from typing import NamedTuple

from msgspec import Struct, field

from gxsim.analysis.failures.targets.environments import Purpose, classify_name
from gxsim.report.common.block import Block, Foot
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Grid
from gxsim.util.sentences import join_sentences

MAX_NAMESPACES = 3


class DatedBlock(NamedTuple):
    """A *block* whose action is due so many *days* after the input, and the *namespace* of its subject."""

    days: float
    block: Block
    namespace: str = ""


class Section(Struct, frozen=True, kw_only=True, eq=False):
    """The parts of an ``Answer`` about one subject.

    Beside a plan, the ``headline`` joins that of the plan if it ``has_finding``, and is in the foot if all ``holds``.
    """

    headline: str
    has_finding: bool = False
    holds: bool = False
    blocks: Sequence[DatedBlock] = ()
    table: Grid | None = None
    second_table: Grid | None = None
    foot: Foot = field(default_factory=Foot)
    details: Callable[[], Iterable[Grid]] = tuple

    @property
    def days(self) -> float:
        """The days until its first action."""
        return min((dated.days for dated in self.blocks), default=math.inf)


def order_blocks(blocks: Iterable[DatedBlock]) -> list[Block]:
    """Order *blocks* by their dates, and merge those that differ only in their namespace.

    Of those that show the same fixes, only the earliest stays.
    """
    ordered: list[DatedBlock] = []
    for dated in sorted(blocks, key=lambda dated: dated.days):
        if not dated.block.fixes or all(dated.block.fixes != other.block.fixes for other in ordered):
            ordered.append(dated)
    groups: dict[Hashable, list[DatedBlock]] = {}
    for position, dated in enumerate(ordered):
        groups.setdefault(_identify(dated) if dated.namespace else position, []).append(dated)
    return [_merge(*group) for group in groups.values()]


def _identify(dated: DatedBlock) -> Hashable:
    """Return all that a block says apart from its namespace, and whether that is for production."""
    block, prefix = dated.block, f"{dated.namespace}/"
    texts = block.title, block.why, block.breaks, *(f"{fix.label}: {fix.text}" for fix in block.fixes)
    is_production = classify_name(dated.namespace) is not Purpose.NOT_PRODUCTION
    return is_production, *(text.replace(prefix, "") for text in texts)


def _merge(first: DatedBlock, *others: DatedBlock) -> Block:
    if not others:
        return first.block
    namespaces = listed([other.namespace for other in others], MAX_NAMESPACES)
    why = join_sentences([first.block.why, "Each of these namespaces needs the same fix."])
    return replace(first.block, title=f"{first.block.title}, also in {namespaces}", why=why)
