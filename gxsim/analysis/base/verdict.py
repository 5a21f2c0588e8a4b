"""How bad the result of a failure, a drain or a change is, on one scale for all commands."""

import math
from collections.abc import Iterable, Sequence
from enum import IntEnum

from gxsim.model.base.notes import Gap


class Verdict(IntEnum):
    """The worst effect that a command found. Members are ordered by damage, so ``max`` combines them.

    A verdict equals its JSON string and its rank. It hashes as its rank, so use ``str(verdict)`` to look it up in a set
    or dict of strings.

    Examples
    --------
    >>> verdict = gxsim.Verdict("permanent-outage")
    >>> verdict == "permanent-outage", verdict in ("ok", "warning"), verdict >= gxsim.Verdict.OUTAGE
    (True, False, True)
    """

    OK = 0
    WARNING = 1  # worth a look, but nothing stops working
    UNKNOWN = 2  # the input does not show whether something stops working
    AT_RISK = 3  # everything works, but would not survive a failure, a restart or a drain
    DEGRADED = 4  # pods stay Pending, unready or deleted, but every Service is up
    BLOCKED = 5  # the drain does not finish, or the API server rejects the change
    OUTAGE = 6  # a Service, a quorum or the control plane goes down and recovers
    PERMANENT_OUTAGE = 7  # it stays down until someone intervenes
    DATA_LOSS = 8

    def __str__(self) -> str:
        """Return the name used in JSON output, such as ``permanent-outage``."""
        return self.name.lower().replace("_", "-")

    def __eq__(self, other: object) -> bool:
        return str(self) == other if isinstance(other, str) else int.__eq__(self, other)

    def __ne__(self, other: object) -> bool:
        return str(self) != other if isinstance(other, str) else int.__ne__(self, other)

    __hash__ = int.__hash__

    @classmethod
    def _missing_(cls, value: object) -> Verdict | None:
        return next((verdict for verdict in cls if verdict == value), None)

    @property
    def is_error(self) -> bool:
        """True if ``--fail-on error`` fails on this verdict."""
        return self >= Verdict.AT_RISK


def derive_verdict(
    *,
    downtimes_s: Iterable[float] = (),
    is_blocked: bool = False,
    is_degraded: bool = False,
    is_at_risk: bool = False,
    is_uncertain: bool = False,
    has_warnings: bool = False,
) -> Verdict:
    """Return the verdict for the given effects. *downtimes_s* has one value per outage, inf if it is permanent."""
    longest_s = max(downtimes_s, default=0.0)
    effects = {
        Verdict.PERMANENT_OUTAGE: longest_s == math.inf,
        Verdict.OUTAGE: longest_s > 0,
        Verdict.BLOCKED: is_blocked,
        Verdict.DEGRADED: is_degraded,
        Verdict.AT_RISK: is_at_risk,
        Verdict.UNKNOWN: is_uncertain,
        Verdict.WARNING: has_warnings,
    }
    return max((verdict for verdict, applies in effects.items() if applies), default=Verdict.OK)


def qualify_verdict(verdict: Verdict, gaps: Sequence[Gap]) -> Verdict:
    """Turn OK or WARNING into UNKNOWN if the answer touched any *gaps*. A problem that was found stays one.

    A result does not call this. It reports its ``harm``, and ``CommandResult`` makes the verdict.
    """
    return max(verdict, Verdict.UNKNOWN) if gaps else verdict


def fails_as_unknown(verdict: Verdict, fail_on: str | None) -> bool:
    """Return True if *verdict* is UNKNOWN and *fail_on* is ``warning``."""
    return verdict is Verdict.UNKNOWN and fail_on == "warning"
