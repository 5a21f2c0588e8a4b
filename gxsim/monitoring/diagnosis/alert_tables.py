"""The tables of ``gxsim alerts``: alerts, failures, silent rules, and a verdict on each rule."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from typing import Any

from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.prometheus.alert_verdicts import (
    ALWAYS,
    API_AWAY,
    CAUSES,
    FIRES,
    NEVER,
    NO_MATCH,
    PROMETHEUS_AWAY,
    SERIES_ENDS,
    UNKNOWN,
    VALUE,
    WITHOUT_NEED,
)
from gxsim.model.prometheus.labels import labels_text
from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS
from gxsim.monitoring.alertmanager.delivery import Delivery
from gxsim.monitoring.diagnosis.causes import RECOVERY_S
from gxsim.monitoring.diagnosis.known_metrics import scraped_selectors
from gxsim.monitoring.diagnosis.not_firing import Silence, number
from gxsim.monitoring.diagnosis.outcomes import MOST_EXPLAINED, Calm, Outcome
from gxsim.monitoring.diagnosis.subjects import subject_of
from gxsim.monitoring.diagnosis.watch import Firing
from gxsim.util.units import human_duration, listed

Row = dict[str, Any]
GIVEN_BY = ("gxsim alerts",)
FAILURE = Column("failure", str, "What fails", "Failure")
ALERT = Column("alert", str, "Name of the alert", "Alert")
BEGIN = Column("from_s", float, "When the failure begins")

ALERTS = TableSchema(
    "alerts",
    "One row per firing alert and receiver. Times are relative to the start of the failure, or else of the run",
    (
        Column("failure", str, "What fails; empty: the alert fires in the baseline", "Failure"),
        BEGIN,
        ALERT,
        Column("subject", str, "Object named by its labels", "Subject"),
        Column("labels", str, "All its labels"),
        Column("value", float, "Value of the expression when the alert starts firing"),
        Column("fires_after_s", float, "When it begins to fire; 0: it fires at the start of the run already", "Fires"),
        Column("why_late", str, "Why its rule fires later than its `for` duration implies"),
        Column("ends_after_s", float, "When it ends; empty: not within the run", "Ends"),
        Column("outlasts", bool, "Whether it still fires at the end of the run although its failure has ended"),
        Column("receiver", str, "Receiver of its route; empty: it reaches no Alertmanager", "Receiver"),
        Column("notified_after_s", float, "When the receiver is first notified; empty: not at all", "Notified"),
        Column("resolved_after_s", float, "When it is notified that the alert is resolved", "Resolved"),
        Column("notifications", int, "Notifications that include the alert; empty: unknown"),
        Column("why_not", str, "Why there is no notification, or why it is late", "Why"),
        Column("why_ends", str, "Why it ends although its expression holds"),
        Column("is_cause_shown", bool, "Whether a replay confirms the cause, or no other failure has started"),
        Column("other_causes", tuple, "Other failures that may be the cause", "Other causes"),
        Column("other_causes_from_s", tuple, "When each of these begins"),
    ),
    given_by=GIVEN_BY,
)
FAILURES = TableSchema(
    "alert_failures",
    "Each failure with the first alert that fires for it, and the first notification",
    (
        FAILURE,
        BEGIN,
        Column("to_s", float, "When it ends; empty: not within the run"),
        Column("services", tuple, "Services that fail with it", "Services down"),
        Column("alerts", tuple, "Alerts that fire for it, the soonest first", "Alerts"),
        Column("fires_after_s", float, "When the first of them fires", "Fires"),
        Column("receiver", str, "Receiver of the first notification", "Receiver"),
        Column("notified_after_s", float, "When that is sent", "Notified"),
        Column("is_unknown", bool, "Whether an alert fires whose receiver the input does not determine"),
        Column("why_not", str, "Why no alert fires, or no notification is sent", "Why not"),
        Column("prometheus_doubt", str, "Warning that Prometheus, whose pods are not in the input, may fail too"),
        Column("alertmanager_doubt", str, "The same warning for Alertmanager"),
        Column("possible_alerts", tuple, "Alerts attributed to another failure that this one may have caused"),
    ),
    given_by=GIVEN_BY,
)
SILENT = TableSchema(
    "silent_rules",
    "Rules that do not fire for a failure although it changes their series; the nearest to firing first",
    (
        FAILURE,
        BEGIN,
        ALERT,
        Column("cause", str, ", ".join(CAUSES), "Cause"),
        Column("why", str, "Explanation of the cause", "Reason"),
        Column("corrected_after_s", float, "When the corrected rule fires for it", "Corrected fires"),
    ),
    given_by=GIVEN_BY,
)
RULES = TableSchema(
    "alert_rules",
    "A verdict on each alerting rule, and its correction where it is broken",
    (
        ALERT,
        Column("expr", str, "Its expression"),
        Column("source", str, "File and line"),
        Column(
            "verdict",
            str,
            "fires: for a failure; without need: in the baseline; never; unknown: it reads what is not simulated; "
            "always: it reads no series",
            "Verdict",
        ),
        Column("failures", int, "Failures for which it fires", "Failures"),
        Column("least_after_s", float, "Shortest time from a failure until the rule fires"),
        Column("most_after_s", float, "Longest time from a failure until the rule fires"),
        Column("why", str, "Why it never fires or fires in the baseline, or what is not simulated", "Reason"),
        Column("problem", str, "What is wrong with the rule; empty: no known problem", "Problem"),
        Column("corrected", str, "What to write instead", "Corrected"),
        Column("corrected_failures", int, "Failures for which the corrected rule fires"),
        Column("corrected_without_need", bool, "Whether the corrected rule fires in the baseline"),
    ),
    given_by=GIVEN_BY,
)
RECEIVERS = TableSchema(
    "receivers",
    "The receivers of each Alertmanager",
    (
        Column("receiver", str, "Its name", "Receiver"),
        Column("integrations", tuple, "How it notifies, such as slack; none: it notifies no one"),
        Column("failures", int, "Failures of which it is notified"),
    ),
    given_by=GIVEN_BY,
)


def alert_tables(calm: Calm, outcomes: Sequence[Outcome], *, is_matrix: bool = False) -> list[Table]:
    """The tables; in a matrix, the run without faults also says why a rule never fires."""
    fired = ((outcome, firing) for outcome in outcomes for firing in outcome.firings)
    possible = _possible_alerts(calm, outcomes)
    return [
        ALERTS.table(
            row
            for outcome, firing in (*fired, *((None, firing) for firing in calm.firings))
            for row in _alert_rows(calm, outcome, firing)
        ),
        FAILURES.table(_failure_row(calm, outcome, possible[outcome.failure.from_s]) for outcome in outcomes),
        SILENT.table(row for outcome in outcomes for row in _silent_rows(calm, outcome)),
        RULES.table(_rule_row(calm, at, outcomes, is_matrix=is_matrix) for at in range(len(calm.watch.rules))),
        RECEIVERS.table(_receiver_rows(calm, outcomes)),
    ]


def notes_on_causes(alerts: Table) -> Iterator[Note]:
    """What the causes in the table *alerts* rest on that no replay shows."""
    guessed = [row for row in alerts.rows() if row["failure"] and not row["is_cause_shown"]]
    if names := list(dict.fromkeys(row["alert"] for row in guessed)):
        reason = (
            "workflow steps, random faults and long fault lists are not replayed singly; an alert is attributed to the "
            "last failure that its labels name, or else the last one, unless that ended "
            f"{human_duration(RECOVERY_S)} before the time that its rule reads"
        )
        yield Note(category=ASSUMED, subject=f"cause of {listed(names, 3)}", reason=reason)


def _subject(calm: Calm, firing: Firing) -> str:
    rule = calm.watch.rules[firing.rule]
    return subject_of(calm.watch.replicas_of(rule), rule, dict(firing.labels))


def _after_s(calm: Calm, unix_ms: int | None, from_s: float) -> float | None:
    return None if unix_ms is None else max(0.0, calm.watch.run.time_s(unix_ms) - from_s)


def _alert_rows(calm: Calm, outcome: Outcome | None, firing: Firing) -> Iterator[Row]:
    from_s, lasts = outcome.failure.from_s if outcome else 0.0, math.isinf(firing.ended_s)
    guess, subject = outcome.guesses.get(firing) if outcome else None, _subject(calm, firing)
    others = guess.others if guess else ()
    for delivery in firing.deliveries or (Delivery(receiver="", notified_ms=None),):
        yield {
            "failure": outcome.failure.name if outcome else "",
            "from_s": from_s,
            "alert": calm.watch.rules[firing.rule].name,
            "subject": subject,
            "labels": labels_text(firing.labels),
            "value": firing.value,
            "fires_after_s": max(0.0, firing.firing_s - from_s),
            "why_late": outcome.late.get(firing.rule, "") if outcome else "",
            "ends_after_s": None if lasts else firing.ended_s - from_s,
            "outlasts": lasts and outcome is not None and math.isfinite(outcome.failure.to_s),
            "receiver": delivery.receiver,
            "notified_after_s": _after_s(calm, delivery.notified_ms, from_s),
            "resolved_after_s": _after_s(calm, delivery.resolved_ms, from_s),
            "notifications": None if delivery.is_unknown else delivery.notifications,
            "why_not": delivery.why_not,
            "why_ends": outcome.dropped.get(firing, "") if outcome else "",
            "is_cause_shown": guess is None,
            "other_causes": tuple(other.name for other in others),
            "other_causes_from_s": tuple(other.from_s for other in others),
        }


def _possible_alerts(calm: Calm, outcomes: Sequence[Outcome]) -> defaultdict[float, list[str]]:
    """By the beginning of a failure, the alerts of other failures that may be due to it."""
    names = defaultdict[float, list[str]](list)
    for firing, guess in (pair for outcome in outcomes for pair in outcome.guesses.items()):
        for other in guess.others:
            names[other.from_s].append(calm.watch.rules[firing.rule].name)
    return names


def _failure_row(calm: Calm, outcome: Outcome, possible: Sequence[str]) -> Row:
    failure, rules = outcome.failure, calm.watch.rules
    sent = [delivery for firing in outcome.firings for delivery in firing.deliveries]
    first = min(
        (one for one in sent if one.notified_ms is not None), key=lambda one: one.notified_ms or 0, default=None
    )
    why_not = next((one.why_not for one in sent if one.why_not), "") if outcome.firings else _why_unseen(calm, outcome)
    return {
        "failure": failure.name,
        "from_s": failure.from_s,
        "to_s": failure.to_s if math.isfinite(failure.to_s) else None,
        "services": failure.services,
        "alerts": tuple(dict.fromkeys(rules[firing.rule].name for firing in outcome.firings)),
        "fires_after_s": outcome.firings[0].firing_s - failure.from_s if outcome.firings else None,
        "receiver": first.receiver if first else "",
        "notified_after_s": first and _after_s(calm, first.notified_ms, failure.from_s),
        "is_unknown": first is None and any(one.is_unknown for one in sent),
        "why_not": "" if first else why_not,
        "prometheus_doubt": outcome.doubts.get(PROMETHEUS, ""),
        "alertmanager_doubt": outcome.doubts.get(ALERTMANAGER, ""),
        "possible_alerts": tuple(dict.fromkeys(possible)),
    }


def _why_unseen(calm: Calm, outcome: Outcome) -> str:
    if outcome.away:
        watchdogs = (calm.watch.rules[one.rule].name for one in calm.firings if _is_watchdog(calm, one.rule))
        silent = next(watchdogs, "")
        return outcome.away + f"; {silent} falls silent, which only a dead man's switch notices" * bool(silent)
    if nearest := next(_silent_rows(calm, outcome), None):
        return f"{nearest['alert']}: {nearest['why']}"
    if not outcome.is_explained:
        return f"reasons are given only for the first {MOST_EXPLAINED} failures"
    return "no rule reads a series that this failure changes"


def _is_watchdog(calm: Calm, at: int) -> bool:
    rule = calm.watch.rules[at]
    return not scraped_selectors(calm.watch.replicas_of(rule)[0], rule)


def _silent_rows(calm: Calm, outcome: Outcome) -> Iterator[Row]:
    failure, corrected_s = outcome.failure, outcome.corrected_s
    for at, silence in sorted(outcome.silences.items(), key=lambda one: (one[0] not in corrected_s, one[1].rank[0])):
        yield {
            "failure": failure.name,
            "from_s": failure.from_s,
            "alert": calm.watch.rules[at].name,
            "cause": silence.cause,
            "why": silence.why,
            "corrected_after_s": corrected_s[at] - failure.from_s if at in corrected_s else None,
        }


def _receiver_rows(calm: Calm, outcomes: Sequence[Outcome]) -> Iterator[Row]:
    routings = (one.routing for each in calm.watch.setup.prometheuses for one in each.alertmanagers if one.routing)
    sent = [[one for firing in outcome.firings for one in firing.deliveries] for outcome in outcomes]
    notified = Counter(name for own in sent for name in {one.receiver for one in own if one.notified_ms is not None})
    for name, integrations in {name: own for one in routings for name, own in one.receivers.items()}.items():
        yield {"receiver": name, "integrations": tuple(one.kind for one in integrations), "failures": notified[name]}


def _rule_row(calm: Calm, at: int, outcomes: Sequence[Outcome], *, is_matrix: bool) -> Row:
    rule = calm.watch.rules[at]
    correction = calm.corrections[at] if at in calm.corrections and _is_worth_a_word(calm, at, outcomes) else None
    firsts = ((next((one for one in outcome.firings if one.rule == at), None), outcome) for outcome in outcomes)
    after_s = [firing.firing_s - outcome.failure.from_s for firing, outcome in firsts if firing]
    if needless := [firing for firing in calm.firings if firing.rule == at]:
        verdict, why = _needless(calm, at, needless)
    elif after_s:
        verdict, why = FIRES, _why_dropped(at, outcomes) or _ends_early(at, outcomes)
        if any(one.rule == at and guess.others for outcome in outcomes for one, guess in outcome.guesses.items()):
            why = "; ".join(filter(None, ("the failure that causes it is uncertain", why)))
    elif at in calm.unknown:
        verdict, why = UNKNOWN, calm.unknown[at]
    else:
        verdict, why = NEVER, _why_never(calm, at, outcomes, is_matrix=is_matrix)
    return {
        "alert": rule.name,
        "expr": rule.expr.strip(),
        "source": rule.source,
        "verdict": verdict,
        "failures": len(after_s),
        "least_after_s": min(after_s, default=None),
        "most_after_s": max(after_s, default=None),
        "why": why,
        "problem": correction.problem if correction else "",
        "corrected": correction.change if correction else "",
        "corrected_failures": correction and sum(at in outcome.corrected_s for outcome in outcomes),
        "corrected_without_need": correction and any(firing.rule == at for firing in calm.corrected_firings),
    }


def _why_dropped(at: int, outcomes: Sequence[Outcome]) -> str:
    whys = (why for outcome in outcomes for firing, why in outcome.dropped.items() if firing.rule == at)
    return next((f"it ends when {why}" for why in whys), "")


def _ends_early(at: int, outcomes: Sequence[Outcome]) -> str:
    """That the alerts of a rule mostly end while their failure has more than half of its time to go."""
    lasted_s, fired = list[float](), 0
    for outcome in outcomes:
        if own := [firing for firing in outcome.firings if firing.rule == at and not firing.is_cut_off]:
            fired, ended_s, failure = fired + 1, max(firing.ended_s for firing in own), outcome.failure
            is_early = math.isfinite(failure.to_s) and ended_s < (failure.from_s + failure.to_s) / 2
            lasted_s += [ended_s - own[0].firing_s] * is_early
    return (
        f"it ends within {human_duration(max(lasted_s))} while the failure lasts" if len(lasted_s) > fired / 2 else ""
    )


def _is_worth_a_word(calm: Calm, at: int, outcomes: Sequence[Outcome]) -> bool:
    """Whether the correction of a rule is plain, or fires where the rule is silent, or only where there is need."""
    is_needless, stays_so = (any(one.rule == at for one in own) for own in (calm.firings, calm.corrected_firings))
    fires_instead = any(at in outcome.corrected_s and at in outcome.silences for outcome in outcomes)
    return calm.corrections[at].is_plain or fires_instead or (is_needless and not stays_so)


def _needless(calm: Calm, at: int, firings: Sequence[Firing]) -> tuple[str, str]:
    """The verdict on a rule that fires while nothing fails, and its reason."""
    if _is_watchdog(calm, at):
        return ALWAYS, "watchdog; it reads no series"
    subjects = list(filter(None, dict.fromkeys(_subject(calm, firing) for firing in firings)))
    when = "continuously" if any(one.firing_s <= 0 and math.isinf(one.ended_s) for one in firings) else "intermittently"
    of = f" for {listed(subjects, 2)}" if subjects else ""
    if unscraped := calm.unscraped(at):
        return WITHOUT_NEED, f"it fires {when} in the baseline: {unscraped}"
    return WITHOUT_NEED, f"it fires {when}{of} in the baseline (value {number(firings[0].value)})"


def _why_never(calm: Calm, at: int, outcomes: Sequence[Outcome], *, is_matrix: bool) -> str:
    silences: list[Silence] = [outcome.silences[at] for outcome in outcomes if at in outcome.silences]
    is_explained = any(at in outcome.corrected_s for outcome in outcomes)
    is_by_loss = all(one.cause in (SERIES_ENDS, API_AWAY, PROMETHEUS_AWAY) for one in silences)
    if (not silences or (is_matrix and is_by_loss and not is_explained)) and (without := calm.silence(at)):
        if without.cause == VALUE and any(one.cause == SERIES_ENDS for one in silences):
            return f"{without.why}; in some failures its series ends"
        silences = [without]
    if any(one.cause == NO_MATCH for one in silences):  # then the value is reached in some failure, and does not help
        silences = [one for one in silences if one.cause != VALUE]
    return min(silences, key=lambda one: one.rank).why if silences else "its Prometheus has no running pod"
