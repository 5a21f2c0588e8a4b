"""Tell where the writes of a simulated channel are held up, how many wait, and how long catching up takes."""

from collections.abc import Sequence
from enum import StrEnum
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.fabric.backlog import STALLED, Pause
from gxsim.fabric.series import LedgerSeries
from gxsim.fabric.stalls import overlap_s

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
