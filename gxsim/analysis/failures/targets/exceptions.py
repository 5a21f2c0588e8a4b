"""The exceptions of a suite, which accept findings for a stated reason until a last day."""

from collections.abc import Collection, Iterable
from copy import copy
from datetime import date, timedelta
from fnmatch import fnmatchcase
from itertools import product
from pathlib import Path
from typing import Annotated

from gxsim.analysis.failures.targets.applications import is_comparable
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.suite import DATA_LOSS, EXPLICIT_RULES, Accepted, Disruption, matches_name
from gxsim.util.git_commit import find_commit

USED, UNUSED, EXPIRED = "used", "unused", "expired"
SUGGESTED_VALIDITY = timedelta(days=30)
RULE_FAILURES = {
    "node-loss": Disruption.NODE,
    "single-point": Disruption.NODE,
    "zone-loss": Disruption.ZONE,
    "drain": Disruption.DRAIN,
}


class ExceptionRow(Row, frozen=True):
    """Exceptions in the suite."""

    object: Annotated[str, "Object name or pattern", "Object"]
    rule: Annotated[str, "Rule ID or pattern", "Rule"]
    reason: Annotated[str, "Why the finding is accepted", "Reason"]
    last_day: Annotated[str, "Last day on which the exception applies", "Last day"]
    state: Annotated[str, "used, unused or expired", "State"]


EXCEPTIONS = TableSchema.of(
    ExceptionRow,
    "exceptions",
    given_by=("gxsim diff", "gxsim bench", "gxsim check", "gxsim survive", "gxsim lose", "gxsim drain"),
)


def suggest_last_day(folder: Path) -> str:
    """Return the last day of an exception that lasts a month, in a suite in *folder*."""
    commit = find_commit(folder)
    return ((commit.made.date() if commit else date.today()) + SUGGESTED_VALIDITY).isoformat()


def takes_down(exception: Accepted, names: Collection[str]) -> bool:
    """Return True if the ``takesDown`` of *exception* lists any of *names*."""
    pairs = product(exception.takes_down, names)
    return any(is_comparable(pattern, name) and matches_name(pattern, name) for pattern, name in pairs)


class ExceptionTracker:
    """Matches findings and impacts against the exceptions of a *suite*, and tracks which are used.

    With *rule*, only the exceptions for that rule are listed.
    """

    def __init__(self, suite: Suite, rule: str = ""):
        self.accepted = [exception for exception in suite.exceptions if not rule or fnmatchcase(rule, exception.rule)]
        self.day, self.notes = suite.day, list(suite.notes if self.accepted else ())
        self.used = set[Accepted]()
        self._naming: dict[str, list[int]] = {}
        # The patterns of a BenchSuite match every rule of a finding, including those for gaps.
        self._lenient = {exception for file in suite.files if not file.relaxes for exception in file.suite.exceptions}

    def without_tracking(self) -> ExceptionTracker:
        """Return a copy whose matches do not count as used here."""
        other = copy(self)
        other.used = set()
        return other

    def find(self, name: str, rule: str) -> Accepted | None:
        """Return the first unexpired exception that accepts a finding of *rule* on the object *name*, or None."""
        return self.use(self.match([name], [rule], RULE_FAILURES.get(rule)))

    def find_for_each(self, names: Collection[str], rule: str) -> Accepted | None:
        """Return the exception for the first of *names*, if each of them has one for *rule*."""
        untracked = self.without_tracking()
        if not names or not all(untracked.find(name, rule) for name in names):
            return None
        exceptions = [self.find(name, rule) for name in names]  # All count as used.
        return exceptions[0]

    def match(
        self, names: Collection[str], rules: Collection[str], failure: Disruption | None, *, is_indirect: bool = False
    ) -> list[Accepted]:
        """List the unexpired exceptions for any of *names* and *rules* in a *failure*, whatever their maxDowntime."""
        positions = {position for name in names for position in self._find_naming(name)}
        return [
            exception
            for exception in (self.accepted[position] for position in sorted(positions))
            if exception.failure in ("", failure)
            and (is_indirect or not exception.indirect)
            and any(self._has_rule(exception, rule) for rule in rules)
            and not exception.has_expired(self.day)
        ]

    def _find_naming(self, name: str) -> list[int]:
        """Return the positions of the exceptions for *name*. A sweep asks about each name many times."""
        if name not in self._naming:
            self._naming[name] = [
                position
                for position, exception in enumerate(self.accepted)
                if is_comparable(exception.object, name) and exception.names(name)
            ]
        return self._naming[name]

    def use(self, matches: Iterable[Accepted], downtime_s: float | None = None) -> Accepted | None:
        """Return the first of *matches* that allows *downtime_s* (None: unknown). All that do count as used."""
        valid = [
            exception
            for exception in matches
            if exception.max_downtime_s is None or (downtime_s is not None and downtime_s <= exception.max_downtime_s)
        ]
        self.used.update(valid)
        return next(iter(valid), None)

    def _has_rule(self, exception: Accepted, rule: str) -> bool:
        if rule == DATA_LOSS or (rule in EXPLICIT_RULES and exception not in self._lenient):
            return exception.rule == rule
        return fnmatchcase(rule, exception.rule)

    def table(self) -> Table[ExceptionRow]:
        """Build the table ``exceptions``."""
        return EXCEPTIONS.build(
            ExceptionRow(exception.object, exception.rule, exception.reason, exception.last_day, self._state(exception))
            for exception in self.accepted
        )

    def _state(self, exception: Accepted) -> str:
        if exception.has_expired(self.day):
            return EXPIRED
        return USED if exception in self.used else UNUSED
