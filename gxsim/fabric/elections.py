"""Tell when the orderers of a simulated channel had no leader, and who led before and after."""

import math
from collections.abc import Sequence
from typing import Annotated, NamedTuple

from gxsim.fabric.channel import Channel
from gxsim.fabric.tables import LedgerChannelRow
from gxsim.model.base.table import Table, TableSchema


class LedgerElectionRow(LedgerChannelRow, frozen=True):
    """Intervals in which the orderers of a channel have no Raft leader that can commit."""

    from_s: Annotated[float, "When the leader fails or loses its quorum"]
    gap_s: Annotated[float, "Time until a leader can commit again; inf if none does within the run"]
    old_leader: Annotated[str, "The leader before"]
    new_leader: Annotated[str, "The leader afterwards; empty if there is none"]


LEDGER_ELECTIONS = TableSchema.of(LedgerElectionRow, "ledger_elections", given_by=("gxsim ledger",))


class ChannelElection(NamedTuple):
    """A time without a leader. If the run ends first, *gap_s* is inf and *new_leader* is empty."""

    from_s: float
    gap_s: float
    old_leader: str
    new_leader: str


def list_leaders(channel: Channel) -> list[str]:
    """Return the name of the leader of each term of *channel*, in order."""
    terms = channel.leader_terms
    held = zip(terms.leader.tolist(), terms.from_s.tolist(), strict=True)
    return [channel.orderer_names[member] for member, from_s in held if from_s < math.inf]


def find_elections(channel: Channel) -> list[ChannelElection]:
    """List the gaps that follow the leader terms of *channel*, in order."""
    terms, leaders = channel.leader_terms, list_leaders(channel)
    next_starts_s, successors = [*terms.from_s[1:].tolist(), math.inf], [*leaders[1:], ""]
    elections = []
    for term, leader in enumerate(leaders):
        end_s = float(terms.to_s[term])
        if end_s < math.inf:
            elections.append(ChannelElection(end_s, next_starts_s[term] - end_s, leader, successors[term]))
    return elections


def election_table(channels: Sequence[Channel]) -> Table[LedgerElectionRow]:
    """Build the table ``ledger_elections``."""
    return LEDGER_ELECTIONS.build(
        LedgerElectionRow(channel=channel.ledger.name, **election._asdict())
        for channel in channels
        for election in find_elections(channel)
    )
