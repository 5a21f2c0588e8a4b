"""The exceptions of a suite: findings that are accepted for a reason, up to a last day."""

from collections.abc import Sequence
from dataclasses import dataclass
from datetime import date
from fnmatch import fnmatchcase
from pathlib import Path

from gxsim.analysis.review.findings import RULES
from gxsim.analysis.review.source.repository import commit_of
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.fields import spec
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema

USED, UNUSED, EXPIRED = "used", "unused", "expired"
EXCEPTIONS = TableSchema(
    "exceptions",
    "Exceptions in the suite",
    (
        Column("object", str, "Object name or pattern", "Object"),
        Column("rule", str, "Rule ID or pattern", "Rule"),
        Column("reason", str, "Why the finding is accepted", "Reason"),
        Column("last_day", str, "Last day on which the exception applies", "Last day"),
        Column("state", str, "used, unused or expired", "State"),
    ),
    given_by=("gxsim diff", "gxsim bench", "gxsim check"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Accepted:
    """An exception: a finding that does not fail the gate."""

    object: str = spec(doc="Object of the finding, such as shop/api; * is a wildcard")
    rule: str = spec(doc="Rule ID, such as replicas; * is a wildcard")
    reason: str = spec(doc="Why it is accepted")
    last_day: str = spec(doc="Last day on which the exception applies, such as 2027-01-31")

    def __post_init__(self) -> None:
        if not any(fnmatchcase(rule, self.rule) for rule in RULES):
            raise ValueError(f"rule: unknown rule {self.rule!r}; {unknown_name(self.rule, list(RULES))}")
        if not self.reason.strip():
            raise ValueError("reason: is empty; say why the finding is accepted")
        try:
            date.fromisoformat(self.last_day)
        except ValueError:
            raise ValueError(f"lastDay: expected a date such as 2027-01-31, got {self.last_day!r}") from None

    def covers(self, name: str, rule: str) -> bool:
        """Whether it means the object *name*, which it may write ``api`` or ``shop/deploy/api``, and *rule*."""
        parts = self.object.split("/")
        pattern = f"{parts[0]}/{parts[-1]}" if parts[1:] else self.object
        return fnmatchcase(rule, self.rule) and fnmatchcase(name if parts[1:] else name.rpartition("/")[2], pattern)


class Exceptions:
    """The *accepted* findings of a suite in *folder*, on the day of the commit there; it remembers which are used."""

    def __init__(self, accepted: Sequence[Accepted], folder: Path):
        commit = commit_of(folder) if accepted else None
        self.accepted, self.day = accepted, commit.made.date() if commit else date.today()
        self._used = set[Accepted]()
        reason = "expiry uses today's date, because there is no git commit"
        self.notes = [Note(category=ASSUMED, subject="exceptions", reason=reason)] if accepted and not commit else []

    def accepting(self, name: str, rule: str) -> Accepted | None:
        """The first exception for the finding of *rule* about the object *name* that has not expired."""
        valid = [one for one in self.accepted if one.covers(name, rule) and not self._has_expired(one)]
        self._used.update(valid)
        return next(iter(valid), None)

    def table(self) -> Table:
        """The table ``exceptions``."""
        return EXCEPTIONS.table(
            {
                "object": one.object,
                "rule": one.rule,
                "reason": one.reason,
                "last_day": one.last_day,
                "state": EXPIRED if self._has_expired(one) else USED if one in self._used else UNUSED,
            }
            for one in self.accepted
        )

    def _has_expired(self, one: Accepted) -> bool:
        return date.fromisoformat(one.last_day) < self.day
