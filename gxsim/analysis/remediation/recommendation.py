"""The fixes that a screen recommends for its risks, and what their trial has shown."""

from dataclasses import dataclass
from enum import Enum, auto
from typing import NamedTuple

from gxsim.analysis.base.fix_locations import FixLocation
from gxsim.analysis.remediation.fixes import Objection
from gxsim.analysis.remediation.plan import Gain
from gxsim.analysis.remediation.proposal import Proposal


class Untried(Enum):
    """Why the fix for an outage was not simulated."""

    NOT_ASKED = auto()
    OVER_BUDGET = auto()
    NEEDS_ADVISE = auto()  # the same, in a command with which the user can lift the budget
    OUTSIDE_INPUT = auto()  # it changes an application, its clients or the sites
    NO_MODEL = auto()  # its known remedy gives the reason
    NAMED_PODS = auto()  # it replaces pods that a fault names
    NOT_APPLICABLE = auto()  # the edited input is invalid
    NEEDS_DECISION = auto()  # it has no exact value


@dataclass(frozen=True, slots=True)
class RiskFix:
    """The *proposal* for one risk, and the *places* at which the user makes it.

    For an outage, *outcome* is the simulated gain, the obstacle that the trial met, or the reason why there was none.
    A proposal that is one change for several risks also applies to *further* workloads that the screen does not show,
    and a later risk has the position of the first in *same_as*.
    """

    proposal: Proposal
    places: tuple[FixLocation, ...] = ()
    outcome: Gain | Objection | Untried | None = None
    further: int = 0
    same_as: int | None = None

    @property
    def helps_today(self) -> bool:
        """True if it is an exact change that moves no data, and no trial speaks against it."""
        known = self.proposal.known
        is_setting = (
            not known.entry.is_migration if known else any(step.changes or step.fixes for step in self.proposal.steps)
        )
        return is_setting and not isinstance(self.outcome, Objection)


class Stopgap(NamedTuple):
    """The out-of-service taint on *node* shortens an outage that no setting prevents by this *gain*."""

    node: str
    gain: Gain


@dataclass(frozen=True, slots=True)
class Recommendations:
    """The *fixes* for the risks of one screen, in their order, and what to do during an outage until they are made.

    Workloads of several kinds share the *ambiguous* keys.
    """

    fixes: tuple[RiskFix, ...] = ()
    stopgap: Stopgap | None = None
    ambiguous: frozenset[str] = frozenset()

    @property
    def has_patches(self) -> bool:
        """True if ``--out`` would write the fix of one of the risks."""
        return any(fix.helps_today and any(step.has_patches for step in fix.proposal.steps) for fix in self.fixes)
