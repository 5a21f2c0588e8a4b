"""The groups in which risks are shown. ``Stake.tier`` in ``stakes`` assigns them."""

from collections.abc import Iterable, Sequence
from enum import IntEnum

MAX_BLOCKS = 5
MAX_URGENT_BLOCKS = 3  # so that what is broken now never displaces all other risks


class Tier(IntEnum):
    """A group of risks. One with a lower number comes first."""

    NOW = 0  # broken, or will break without a failure; or it stalls the drain that was asked about
    MISSED = 1  # a recovery target is missed or undecided
    ERROR = 2  # any other error of check, such as a PDB that would block a drain
    FAILURE = 3  # an outage or lost data
    WARNING = 4
    TOOL = 5
    NOT_PRODUCTION = 6
    SECURITY = 7

    @property
    def is_urgent(self) -> bool:
        """True for the risks that every screen must name, together with their harm."""
        return self in (Tier.NOW, Tier.ERROR)


def choose_leading(tiers: Sequence[Tier], most: int = MAX_BLOCKS) -> list[int]:
    """Return the positions of the ranked risks that get a block. Lesser *tiers* do only if there is nothing else."""
    chosen: list[int] = []
    for last_tier in (Tier.WARNING, Tier.NOT_PRODUCTION, Tier.SECURITY):
        chosen = chosen or [position for position, tier in enumerate(tiers) if tier <= last_tier]
    if any(tiers[position] in (Tier.MISSED, Tier.FAILURE) for position in chosen):
        urgent = [position for position in chosen if tiers[position].is_urgent]
        surplus = set(urgent[min(MAX_URGENT_BLOCKS, max(most - 1, 1)) :])
        chosen = [position for position in chosen if position not in surplus]
    return chosen[:most]


def find_leading_tiers(tiers: Iterable[Tier]) -> set[Tier]:
    """Return those of the *tiers* of an answer's risks that can get a block."""
    ranked = sorted(set(tiers))
    return {ranked[position] for position in choose_leading(ranked, len(ranked))}
