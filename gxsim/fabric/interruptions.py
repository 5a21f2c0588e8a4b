"""Tell where the writes of a simulated channel are held up, and when its orderers have no leader."""

import math
from collections.abc import Sequence
from enum import StrEnum
from typing import Annotated, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.backlog import STALLED, Pause
from gxsim.fabric.channel import Channel
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.stalls import overlap_s
from gxsim.fabric.tables import LedgerChannelRow
from gxsim.model.base.table import Table, TableSchema

MIN_UNORDERED_SHARE = 0.5  # of a stall; if blocks are cut for more of it, the event peer holds them up


class Stage(StrEnum):
    """The first stage that waiting writes have not passed."""

    ORDERING = "ordering"
    EVENT_PEER = "event peer"
    PROJECTOR = "projector"


class LedgerInterruption(NamedTuple):
    """A *pause* of one *stage*, for which up to *backlog* writes wait."""

    stage: Stage
    pause: Pause
    backlog: int

    @property
    def catch_up_s(self) -> float | None:
        """The time that clearing the backlog takes; None if the run ends first."""
        return None if self.pause.caught_up_s is None else self.pause.caught_up_s - self.pause.to_s


def find_interruptions(series: LedgerSeries) -> list[LedgerInterruption]:
    """List the stalls at the event peer and those of the projector, longest first."""
    unordered = np.array([(pause.from_s, pause.to_s) for pause in _stalls(series.ordering_pauses)]).reshape(-1, 2)
    interruptions = []
    for stall in _stalls(series.pauses):
        if overlap_s(unordered, stall.from_s, stall.to_s) >= MIN_UNORDERED_SHARE * stall.duration_s:
            interruptions.append(LedgerInterruption(Stage.ORDERING, stall, _peak(series, series.most_outbox, stall)))
        else:
            interruptions.append(
                LedgerInterruption(Stage.EVENT_PEER, stall, _peak(series, series.most_uncommitted, stall))
            )
    for stall in _stalls(series.projector_pauses):
        interruptions.append(LedgerInterruption(Stage.PROJECTOR, stall, _peak(series, series.most_unprojected, stall)))
    return sorted(interruptions, key=lambda interruption: -interruption.pause.duration_s)


def _stalls(pauses: Sequence[Pause]) -> list[Pause]:
    return [pause for pause in pauses if pause.state == STALLED]


def _peak(series: LedgerSeries, peaks: NDArray, stall: Pause) -> int:
    """Return the largest of the *peaks* in the bins that *stall* touches."""
    first, last = np.searchsorted(series.time_s, [stall.from_s, stall.to_s])
    return int(peaks[first : last + 1].max())


class LedgerElectionRow(LedgerChannelRow, frozen=True):
    """Intervals in which the orderers of a channel have no Raft leader that can commit."""

    from_s: Annotated[float, "When the leader fails or loses its quorum"]
    gap_s: Annotated[float, "Time until a leader can commit again; inf if none does within the run"]
    old_leader: Annotated[str, "The leader before"]
    new_leader: Annotated[str, "The leader afterwards; empty if there is none"]


LEDGER_ELECTIONS = TableSchema.of(LedgerElectionRow, "ledger_elections", given_by=("gxsim ledger",))


def list_leaders(channel: Channel) -> list[str]:
    """Return the name of the leader of each term of *channel*, in order."""
    terms = channel.leader_terms
    held = zip(terms.leader.tolist(), terms.from_s.tolist(), strict=True)
    return [channel.orderer_names[member] for member, from_s in held if from_s < math.inf]


def find_elections(channel: Channel) -> list[LedgerElectionRow]:
    """List the gaps that follow the leader terms of *channel*, in order."""
    terms, leaders = channel.leader_terms, list_leaders(channel)
    next_starts_s, successors = [*terms.from_s[1:].tolist(), math.inf], [*leaders[1:], ""]
    elections = []
    for term, leader in enumerate(leaders):
        end_s = float(terms.to_s[term])
        if end_s < math.inf:
            election = LedgerElectionRow(
                channel=channel.ledger.name,
                from_s=end_s,
                gap_s=next_starts_s[term] - end_s,
                old_leader=leader,
                new_leader=successors[term],
            )
            elections.append(election)
    return elections


def election_table(channels: Sequence[Channel]) -> Table[LedgerElectionRow]:
    """Build the table ``ledger_elections``."""
    return LEDGER_ELECTIONS.build(election for channel in channels for election in find_elections(channel))
