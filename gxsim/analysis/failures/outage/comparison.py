"""Decide what a change makes worse. Start with ``compare_sweeps``.

Trials, plans, ``size``, ``diff``, ``whatif`` and ``bench`` all ask here. They differ only in their ``Tolerance``, and
in the ``Exemption`` members that they name.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Collection, Hashable, Iterable, Sequence
from dataclasses import dataclass, field
from enum import Enum, auto
from functools import cached_property
from typing import NamedTuple

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, Meaning
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import ENTRY, GROUP

DOWNTIME_NOISE_S = 30.0  # assumed: random timing alone can change a downtime by this much


class Tolerance(NamedTuple):
    """A downtime may grow by so many *seconds*, or by this *share* of itself if that is more."""

    seconds: float = DOWNTIME_NOISE_S
    share: float = 0.0

    def is_exceeded(self, before_s: float, after_s: float) -> bool:
        return after_s > max(before_s + self.seconds, before_s * (1 + self.share))


TIMING_NOISE = Tolerance()


class Exemption(Enum):
    """A kind of regression that a caller does not hold against a change."""

    DOWN_ALREADY = auto()  # it was down without any failure, so it is better off even if it can now fail
    NEW_OBJECT = auto()  # it did not exist before
    CHANGED_PODS = auto()  # it begins in a pod that the change adds or moves, and that takes its risks along
    ROUTE = auto()  # a host only shows the harm of its backend or proxy
    WARNING = auto()  # its effect is no error, or only costs redundancy
    UNNOTICED = auto()  # it is no outage that somebody notices, no overload and no loss of data
    UNMEASURED = auto()  # an earlier outage of the object has no known duration
    HIDDEN_BY_OUTAGE = auto()  # a lesser harm takes the place of an outage, and lasts no longer
    SHORTER_FOR_APPLICATION = auto()  # a failover ends a long outage, but briefly stops another of its Services
    ADMITTED_USERS = auto()  # users who were locked out for longer now cause an overload


@dataclass(frozen=True)
class SweepImpacts:
    """The *impacts* of any number of failures on one side of a change.

    The other fields are for exemptions. *down_now* names what is down without a failure, and *names* all that exists.
    *changed* names the workloads whose pods the change adds or moves. *list_workloads* names those behind an object.
    """

    impacts: Sequence[Impact]
    down_now: Collection[str] = field(default=(), kw_only=True)
    names: Collection[str] = field(default=(), kw_only=True)
    changed: Collection[str] = field(default=(), kw_only=True)
    list_workloads: Callable[[ObjectRef], Iterable[str]] = field(default=lambda _: (), kw_only=True)
    find_application: Callable[[ObjectRef], Hashable] = field(default=str, kw_only=True)

    @cached_property
    def worst(self) -> dict[tuple[ObjectRef, Effect], Impact]:
        """The worst harm of each effect on each object."""
        worst: dict[tuple[ObjectRef, Effect], Impact] = {}
        for impact in self.impacts:
            key = impact.object, impact.effect
            if impact.verdict is not Verdict.OK:
                worst[key] = max(worst.get(key, impact), impact, key=_weigh)
        return worst

    @cached_property
    def outages(self) -> list[Impact]:
        return [impact for impact in self.impacts if impact.is_down]

    @cached_property
    def longest_by_name_s(self) -> dict[str, float]:
        """The longest outage of each object, and of the workloads behind it."""
        longest_s = defaultdict[str, float](float)
        for impact in self.outages:
            for name in (impact.name, *self.list_workloads(impact.object)):
                longest_s[name] = max(longest_s[name], _duration_s(impact, unknown_s=math.inf))
        return dict(longest_s)

    def find_previous(self, impact: Impact) -> Impact | None:
        """Return the worst impact on this side with which the *impact* of the other side is compared."""
        previous = self.worst.get((impact.object, impact.effect))
        if previous is None and impact.object.kind == GROUP and impact.is_down:
            # A migration turns a single instance into a quorum of the same name.
            return max((old for old in self.outages if old.name == impact.name), key=_weigh, default=None)
        return previous

    def find_longest_s(self, is_wanted: Callable[[ObjectRef], bool]) -> float:
        """Return the longest known outage of the objects that are wanted."""
        return max((impact.downtime_s or 0.0 for impact in self.outages if is_wanted(impact.object)), default=0.0)


class Regression(NamedTuple):
    """An impact *after* a change, and the worst one of its kind on the same object *before*, if there was any."""

    before: Impact | None
    after: Impact


def compare_sweeps(
    before: SweepImpacts, after: SweepImpacts, tolerance: Tolerance = TIMING_NOISE, exempt: Collection[Exemption] = ()
) -> list[Regression]:
    """Return the harm in *after* that is new, more severe, or longer beyond the *tolerance*, unless it is *exempt*.

    The worst impact of each effect on each object counts, whichever failure causes it. An object that used to go down
    and is now only at risk has improved. An unknown duration is not compared.
    """
    regressions = []
    for (subject, effect), impact in after.worst.items():
        previous = before.find_previous(impact)
        if effect is Effect.AT_RISK and (subject, Effect.DOWN) in before.worst:
            continue
        if previous is not None and not _is_worse(impact, previous, tolerance):
            continue
        if not any(_is_exempt(exemption, impact, before, after, tolerance) for exemption in exempt):
            regressions.append(Regression(previous, impact))
    return regressions


def _is_worse(impact: Impact, other: Impact, tolerance: Tolerance) -> bool:
    if _severity(impact) > _severity(other) or impact.missing_pods > other.missing_pods:
        return True
    return tolerance.is_exceeded(_duration_s(other, unknown_s=math.inf), _duration_s(impact, unknown_s=0.0))


def _is_exempt(
    exemption: Exemption, impact: Impact, before: SweepImpacts, after: SweepImpacts, tolerance: Tolerance
) -> bool:
    match exemption:
        case Exemption.DOWN_ALREADY:
            return impact.name in before.down_now
        case Exemption.NEW_OBJECT:
            return impact.name not in before.names
        case Exemption.CHANGED_PODS:
            root = impact.root_object
            is_changed = any(name in after.changed for name in (str(root), *before.list_workloads(root)))
            return is_changed or str(root) not in before.names
        case Exemption.ROUTE:
            return is_route(impact)
        case Exemption.WARNING:
            return not impact.effect.kind.verdict.is_error or impact.counts_as is Meaning.LOST_REDUNDANCY
        case Exemption.UNNOTICED:
            return not (impact.is_felt or impact.is_overload or (impact.loses_files and impact.verdict.is_error))
        case Exemption.UNMEASURED:
            return any(old.object == impact.object and old.downtime_s is None for old in before.outages)
        case Exemption.HIDDEN_BY_OUTAGE:
            was_down_s = before.longest_by_name_s.get(impact.name)
            is_lesser = not impact.is_down and (impact.is_downtime or impact.dependency is not None)
            if was_down_s is None or not is_lesser:
                return False
            return not tolerance.is_exceeded(was_down_s, impact.downtime_s or 0.0)
        case Exemption.SHORTER_FOR_APPLICATION:
            return impact.is_down and _find_application_s(after, impact) < _find_application_s(before, impact) / 2
        case Exemption.ADMITTED_USERS:
            longest_s = max(after.find_longest_s(_is_users), impact.downtime_s or 0.0)
            return impact.is_overload and longest_s < before.find_longest_s(_is_users) / 2


def _find_application_s(side: SweepImpacts, like: Impact) -> float:
    """Return the longest outage on *side* in the application that the impact *like* is about."""
    application = side.find_application(like.object)
    return side.find_longest_s(lambda subject: side.find_application(subject) == application)


def _is_users(subject: ObjectRef) -> bool:
    return subject.kind == ENTRY


def _weigh(impact: Impact) -> tuple[Verdict, float, int]:
    return _severity(impact), _duration_s(impact, unknown_s=0.0), impact.missing_pods


def _severity(impact: Impact) -> Verdict:
    """Return the verdict without regard to permanence, which is a matter of duration."""
    return Verdict.OUTAGE if impact.verdict is Verdict.PERMANENT_OUTAGE else impact.verdict


def _duration_s(impact: Impact, *, unknown_s: float) -> float:
    return max(impact.downtimes_s, default=impact.outage.downtime_s if impact.outage else unknown_s)
