"""Score answers against what a client saw in a real cluster. ``tests/truth/clients/README.md`` has the rules."""

import json
import math
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from typing import Any

TARGETS_S = (10, 30, 120, 420)
SLACK_S, SLACK_RATIO = 15.0, 0.1
NAMESPACE = "shop"
MET, UNDECIDED, VIOLATED = "met", "undecided", "violated"

Row = Mapping[str, Any]
Tables = Mapping[str, Sequence[Row]]  # the key ``tables`` of ``-o rows``


class Mistake(StrEnum):
    """A way in which a status is wrong."""

    FALSE_PASS_DOWN = "false pass (down)"
    FALSE_PASS_ERRORS = "false pass (errors)"
    FALSE_ALARM = "false alarm"
    NO_ANSWER = "no answer"


@dataclass(frozen=True, slots=True, kw_only=True)
class Seen:
    """The new connections of a client to one application."""

    down_s: float  # in runs of consecutive failures
    error_s: float  # in episodes in which a fifth or more fail
    failed: int
    recovered: bool

    @classmethod
    def from_row(cls, row: Row) -> Seen:
        """Read an entry of ``rows.json``."""
        new = row["new"]
        return cls(down_s=new["down_s"], error_s=new["error_s"], failed=new["failed"], recovered=new["recovered"])


@dataclass(frozen=True, slots=True, kw_only=True)
class ScoredRow:
    """One application in one trial. ``statuses`` and ``mistakes`` are by target; a status is None without an answer."""

    trial: str
    application: str
    seen: Seen
    statuses: Mapping[int, str | None]
    mistakes: Mapping[int, Mistake]

    @property
    def name(self) -> str:
        return f"{self.trial}/{self.application}"

    def __str__(self) -> str:
        mistakes = ", ".join(f"{mistake} at {target_s} s" for target_s, mistake in self.mistakes.items())
        return f"{self.name}: down for {self.seen.down_s} s, errors for {self.seen.error_s} s; {mistakes or 'right'}"


def read_status(tables: Tables, application: str, target_s: float, *, is_rollout: bool) -> str:
    """Return gxsim's status for *application*. ``run`` and ``whatif`` have none, so their downtime is compared."""
    for row in tables.get("applications", ()):
        is_relevant = row["failure"] == "rollout" if is_rollout else row["failure"] != "zone"
        if is_relevant and row["application"] == application and row["status"] != "untargeted":
            return str(row["status"])
    for row in (*tables.get("impacts", ()), *tables.get("interrupted_services", ())):
        is_about_application = row.get("object", row.get("service")) == f"{NAMESPACE}/{application}"
        if is_about_application and _read_downtime_s(row) >= target_s:
            return UNDECIDED if row.get("effect") == "at_risk" else VIOLATED
    return MET


def _read_downtime_s(row: Row) -> float:
    if row.get("permanent") or row.get("for_good"):
        return math.inf
    return float(row.get("downtime_s") or row.get("none_s") or 0.0)


def find_mistake(status: str | None, seen: Seen, target_s: float) -> Mistake | None:
    """Return how *status* contradicts what the client has *seen*, or None. Undecided is never wrong."""
    slack_s = SLACK_S + SLACK_RATIO * target_s
    if status is None:
        return Mistake.NO_ANSWER
    if status == MET and seen.error_s > target_s + slack_s:
        return Mistake.FALSE_PASS_DOWN if seen.down_s > target_s + slack_s else Mistake.FALSE_PASS_ERRORS
    if status == VIOLATED and seen.recovered and (seen.error_s < target_s - slack_s or not seen.failed):
        return Mistake.FALSE_ALARM
    return None


def score_trial(folder: Path, answers: Mapping[int, Tables | None]) -> list[ScoredRow]:
    """Score each row of the trial in *folder*. *answers* has gxsim's tables for each target, or None if it failed."""
    is_rollout = json.loads((folder / "trial.json").read_text())["action"] == "rollout"
    scored = []
    for row in json.loads((folder / "rows.json").read_text()):
        application, seen = row["application"], Seen.from_row(row)
        statuses: dict[int, str | None] = {}
        mistakes: dict[int, Mistake] = {}
        for target_s, tables in answers.items():
            statuses[target_s] = read_status(tables, application, target_s, is_rollout=is_rollout) if tables else None
            if mistake := find_mistake(statuses[target_s], seen, target_s):
                mistakes[target_s] = mistake
        scored.append(
            ScoredRow(trial=folder.name, application=application, seen=seen, statuses=statuses, mistakes=mistakes)
        )
    return scored


def count_statuses(rows: Iterable[ScoredRow]) -> Counter[str | None]:
    """Count the statuses of *rows* over all targets."""
    return Counter(status for row in rows for status in row.statuses.values())
