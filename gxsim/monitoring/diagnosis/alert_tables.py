"""Build the tables of ``gxsim alerts``: alerts, failures, silent rules, a verdict per rule, and receivers."""

import math
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Annotated

from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.prometheus.alert_verdicts import (
    ALWAYS,
    API_SERVER_DOWN,
    CAUSES,
    FIRES,
    NEVER,
    NO_MATCH,
    PROMETHEUS_DOWN,
    SERIES_ENDS,
    UNKNOWN,
    VALUE,
    WITHOUT_NEED,
)
from gxsim.model.prometheus.labels import format_series
from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS, PrometheusRule
from gxsim.monitoring.alertmanager.notifications import Delivery
from gxsim.monitoring.diagnosis.attribution import RECOVERY_S
from gxsim.monitoring.diagnosis.known_metrics import matching_targets, scraped_selectors
from gxsim.monitoring.diagnosis.not_firing import NotFiringReason, format_sample_value
from gxsim.monitoring.diagnosis.observation import Firing, PrometheusReplica
from gxsim.monitoring.diagnosis.outcomes import MAX_EXPLAINED_FAILURES, AlertBaseline, FailureOutcome
from gxsim.monitoring.exporters.kube_state.server import KUBE_STATE_OBJECTS
from gxsim.util.units import human_duration, listed

EXPORTED = "exported_"  # The prefix of a series label that conflicts with a target label.
# The first of these labels that an alert has names its subject, unless its metrics decide that.
SUBJECT_LABELS = (
    *("deployment", "statefulset", "daemonset", "cronjob", "job_name", "horizontalpodautoscaler"),
    *("poddisruptionbudget", "resourcequota", "persistentvolumeclaim", "persistentvolume", "exported_pod"),
)
WITHOUT_NAMESPACE = ("", "node", "instance", "job", "persistentvolume", "namespace")


def alert_subject(replicas: Sequence[PrometheusReplica], rule: PrometheusRule, labels: Mapping[str, str]) -> str:
    """Return the object that an alert of *rule* with *labels* is about, such as ``shop/cart``, or "".

    The target labels of kube-state-metrics describe its own pod and are ignored.
    """
    read = [(replica, selector) for replica in replicas[:1] for selector in scraped_selectors(replica, rule)]
    if not read or any(selector.name not in KUBE_STATE_OBJECTS.metrics for _, selector in read):
        return _subject_from_labels(labels)
    targets = (target for replica, selector in read for target in matching_targets(replica, selector))
    target_labels = {name for target in targets if not target.job.honor_labels for name, _ in target.labels}
    object_labels = {name.removeprefix(EXPORTED): value for name, value in labels.items() if name not in target_labels}
    kinds = (selector.name.split("_")[1] for _, selector in read)
    return _subject_from_labels(object_labels, first=["job_name" if kind == "job" else kind for kind in kinds])


def _subject_from_labels(labels: Mapping[str, str], first: Sequence[str] = ()) -> str:
    """Return the object that *labels* identify, trying the label names in *first* before the usual ones."""
    is_about_node = "node" in labels and ("container" not in labels or "condition" in labels or "key" in labels)
    node_label = ["node"] if is_about_node else []
    names = (*first, *SUBJECT_LABELS, *node_label, "pod", "kubernetes_pod_name", "service")
    name = next((name for name in (*names, "instance", "job") if name in labels), "")
    namespace = labels.get("exported_namespace") or labels.get("namespace")
    is_namespaced = namespace and name not in WITHOUT_NAMESPACE
    return f"{namespace}/{labels[name]}" if is_namespaced else labels.get(name, namespace or "")


GIVEN_BY = ("gxsim alerts",)
FailureName = Annotated[str, "What fails", "Failure"]
AlertName = Annotated[str, "Name of the alert", "Alert"]
FailureStart = Annotated[float, "When the failure begins"]


class AlertRow(Row, frozen=True):
    """One row per firing alert and receiver. Times are relative to the start of the failure, or else of the run."""

    failure: Annotated[str, "What fails; empty: the alert fires in the baseline", "Failure"]
    from_s: FailureStart
    alert: AlertName
    subject: Annotated[str, "Object named by its labels", "Subject"]
    labels: Annotated[str, "All its labels"]
    value: Annotated[float, "Value of the expression when the alert starts firing"]
    fires_after_s: Annotated[float, "When it begins to fire; 0: it fires at the start of the run already", "Fires"]
    why_late: Annotated[str, "Why its rule fires later than its `for` duration implies"]
    ends_after_s: Annotated[float | None, "When it ends; empty: not within the run", "Ends"]
    outlasts: Annotated[bool, "Whether it still fires at the end of the run although its failure has ended"]
    receiver: Annotated[str, "Receiver of its route; empty: it reaches no Alertmanager", "Receiver"]
    notified_after_s: Annotated[float | None, "When the receiver is first notified; empty: not at all", "Notified"]
    resolved_after_s: Annotated[float | None, "When it is notified that the alert is resolved", "Resolved"]
    notifications: Annotated[int | None, "Notifications that include the alert; empty: unknown"]
    why_not: Annotated[str, "Why there is no notification, or why it is late", "Why"]
    why_ends: Annotated[str, "Why it ends although its expression holds"]
    is_cause_shown: Annotated[bool, "Whether a replay confirms the cause, or no other failure has started"]
    other_causes: Annotated[tuple[str, ...], "Other failures that may be the cause", "Other causes"]
    other_causes_from_s: Annotated[tuple[float, ...], "When each of these begins"]


ALERTS = TableSchema.of(AlertRow, "alerts", given_by=GIVEN_BY)


class AlertFailureRow(Row, frozen=True):
    """Each failure with the first alert that fires for it, and the first notification."""

    failure: FailureName
    from_s: FailureStart
    to_s: Annotated[float | None, "When it ends; empty: not within the run"]
    services: Annotated[tuple[str, ...], "Services that fail with it", "Services down"]
    alerts: Annotated[tuple[str, ...], "Alerts that fire for it, the soonest first", "Alerts"]
    fires_after_s: Annotated[float | None, "When the first of them fires", "Fires"]
    receiver: Annotated[str, "Receiver of the first notification", "Receiver"]
    notified_after_s: Annotated[float | None, "When that is sent", "Notified"]
    is_unknown: Annotated[bool, "Whether an alert fires whose receiver the input does not determine"]
    why_not: Annotated[str, "Why no alert fires, or no notification is sent", "Why not"]
    prometheus_doubt: Annotated[str, "Warning that Prometheus, whose pods are not in the input, may fail too"]
    alertmanager_doubt: Annotated[str, "The same warning for Alertmanager"]
    possible_alerts: Annotated[tuple[str, ...], "Alerts attributed to another failure that this one may have caused"]


FAILURES = TableSchema.of(AlertFailureRow, "alert_failures", given_by=GIVEN_BY)


class SilentRuleRow(Row, frozen=True):
    """Rules that do not fire for a failure although it changes their series; the nearest to firing first."""

    failure: FailureName
    from_s: FailureStart
    alert: AlertName
    cause: Annotated[str, ", ".join(CAUSES), "Cause"]
    why: Annotated[str, "Explanation of the cause", "Reason"]
    corrected_after_s: Annotated[float | None, "When the corrected rule fires for it", "Corrected fires"]


SILENT = TableSchema.of(SilentRuleRow, "silent_rules", given_by=GIVEN_BY)


class AlertRuleRow(Row, frozen=True):
    """A verdict on each alerting rule, and its correction where it is broken."""

    alert: AlertName
    expr: Annotated[str, "Its expression"]
    source: Annotated[str, "File and line"]
    verdict: Annotated[
        str,
        "fires: for a failure; without need: in the baseline; never; unknown: it reads what is not simulated; "
        "always: it reads no series",
        "Verdict",
    ]
    failures: Annotated[int, "Failures for which it fires", "Failures"]
    least_after_s: Annotated[float | None, "Shortest time from a failure until the rule fires"]
    most_after_s: Annotated[float | None, "Longest time from a failure until the rule fires"]
    why: Annotated[str, "Why it never fires or fires in the baseline, or what is not simulated", "Reason"]
    problem: Annotated[str, "What is wrong with the rule; empty: no known problem", "Problem"]
    corrected: Annotated[str, "What to write instead", "Corrected"]
    corrected_failures: Annotated[int | None, "Failures for which the corrected rule fires"]
    corrected_without_need: Annotated[bool | None, "Whether the corrected rule fires in the baseline"]


RULES = TableSchema.of(AlertRuleRow, "alert_rules", given_by=GIVEN_BY)


class ReceiverRow(Row, frozen=True):
    """The receivers of each Alertmanager."""

    receiver: Annotated[str, "Its name", "Receiver"]
    integrations: Annotated[tuple[str, ...], "How it notifies, such as slack; none: it notifies no one"]
    failures: Annotated[int, "Failures of which it is notified"]


RECEIVERS = TableSchema.of(ReceiverRow, "receivers", given_by=GIVEN_BY)


def alert_tables(
    baseline: AlertBaseline, outcomes: Sequence[FailureOutcome], *, is_matrix: bool = False
) -> list[AnyTable]:
    """Build the ``alerts``, ``alert_failures``, ``silent_rules``, ``alert_rules`` and ``receivers`` tables.

    *outcomes* holds the reaction of monitoring to each failure. With *is_matrix*, the *baseline* (the run without
    faults) also helps to explain why a rule never fires.
    """
    fired = ((outcome, firing) for outcome in outcomes for firing in outcome.firings)
    possible = _possible_alerts(baseline, outcomes)
    return [
        ALERTS.build(
            row
            for outcome, firing in (*fired, *((None, firing) for firing in baseline.firings))
            for row in _alert_rows(baseline, outcome, firing)
        ),
        FAILURES.build(_failure_row(baseline, outcome, possible[outcome.failure.from_s]) for outcome in outcomes),
        SILENT.build(row for outcome in outcomes for row in _silent_rows(baseline, outcome)),
        RULES.build(
            _rule_row(baseline, rule_index, outcomes, is_matrix=is_matrix)
            for rule_index in range(len(baseline.watch.rules))
        ),
        RECEIVERS.build(_receiver_rows(baseline, outcomes)),
    ]


def attribution_notes(alerts: Table[AlertRow]) -> Iterator[Note]:
    """Yield a note if the table *alerts* attributes an alert to a failure without a replay to confirm it."""
    guessed = [row for row in alerts.records() if row.failure and not row.is_cause_shown]
    if names := list(dict.fromkeys(row.alert for row in guessed)):
        reason = (
            "workflow steps, random faults and long fault lists are not replayed singly; an alert is attributed to the "
            "last failure that its labels name, or else the last one, unless that ended "
            f"{human_duration(RECOVERY_S)} before the time that its rule reads"
        )
        yield Note(category=ASSUMED, subject=f"cause of {listed(names, 3)}", reason=reason)


def _subject(baseline: AlertBaseline, firing: Firing) -> str:
    """Return the object that the alert *firing* is about, such as ``shop/cart``, or ""."""
    rule = baseline.watch.rules[firing.rule]
    return alert_subject(baseline.watch.replicas_evaluating(rule), rule, dict(firing.labels))


def _after_s(baseline: AlertBaseline, unix_ms: int | None, from_s: float) -> float | None:
    """Return the seconds from *from_s* until the Unix time *unix_ms*, at least 0, or None if that is None."""
    return None if unix_ms is None else max(0.0, baseline.watch.run.time_s(unix_ms) - from_s)


def _alert_rows(baseline: AlertBaseline, outcome: FailureOutcome | None, firing: Firing) -> Iterator[AlertRow]:
    """Yield a row of the ``alerts`` table per receiver of *firing*. *outcome* is None for the baseline."""
    from_s, is_ongoing = outcome.failure.from_s if outcome else 0.0, math.isinf(firing.ended_s)
    guess, subject = outcome.guesses.get(firing) if outcome else None, _subject(baseline, firing)
    others = guess.others if guess else ()
    for delivery in firing.deliveries or (Delivery(receiver="", notified_ms=None),):
        yield AlertRow(
            failure=outcome.failure.name if outcome else "",
            from_s=from_s,
            alert=baseline.watch.rules[firing.rule].name,
            subject=subject,
            labels=format_series(firing.labels),
            value=firing.value,
            fires_after_s=max(0.0, firing.firing_s - from_s),
            why_late=outcome.late.get(firing.rule, "") if outcome else "",
            ends_after_s=None if is_ongoing else firing.ended_s - from_s,
            outlasts=is_ongoing and outcome is not None and math.isfinite(outcome.failure.to_s),
            receiver=delivery.receiver,
            notified_after_s=_after_s(baseline, delivery.notified_ms, from_s),
            resolved_after_s=_after_s(baseline, delivery.resolved_ms, from_s),
            notifications=None if delivery.is_unknown else delivery.notifications,
            why_not=delivery.why_not,
            why_ends=outcome.dropped.get(firing, "") if outcome else "",
            is_cause_shown=guess is None,
            other_causes=tuple(other.name for other in others),
            other_causes_from_s=tuple(other.from_s for other in others),
        )


def _possible_alerts(baseline: AlertBaseline, outcomes: Sequence[FailureOutcome]) -> defaultdict[float, list[str]]:
    """Map each failure's start time to the names of alerts that it may have caused but that another failure got.

    These come from attributions that no replay confirms.
    """
    names = defaultdict[float, list[str]](list)
    for firing, guess in (pair for outcome in outcomes for pair in outcome.guesses.items()):
        for other in guess.others:
            names[other.from_s].append(baseline.watch.rules[firing.rule].name)
    return names


def _failure_row(baseline: AlertBaseline, outcome: FailureOutcome, possible: Sequence[str]) -> AlertFailureRow:
    """Build the ``alert_failures`` row of *outcome*. *possible* names further alerts that it may have caused."""
    failure, rules = outcome.failure, baseline.watch.rules
    sent = [delivery for firing in outcome.firings for delivery in firing.deliveries]
    first = min(
        (delivery for delivery in sent if delivery.notified_ms is not None),
        key=lambda delivery: delivery.notified_ms or 0,
        default=None,
    )
    if outcome.firings:
        why_not = next((delivery.why_not for delivery in sent if delivery.why_not), "")
    else:
        why_not = _explain_no_alert(baseline, outcome)
    return AlertFailureRow(
        failure=failure.name,
        from_s=failure.from_s,
        to_s=failure.to_s if math.isfinite(failure.to_s) else None,
        services=failure.services,
        alerts=tuple(dict.fromkeys(rules[firing.rule].name for firing in outcome.firings)),
        fires_after_s=outcome.firings[0].firing_s - failure.from_s if outcome.firings else None,
        receiver=first.receiver if first else "",
        notified_after_s=_after_s(baseline, first.notified_ms, failure.from_s) if first else None,
        is_unknown=first is None and any(delivery.is_unknown for delivery in sent),
        why_not="" if first else why_not,
        prometheus_doubt=outcome.placement_warnings.get(PROMETHEUS, ""),
        alertmanager_doubt=outcome.placement_warnings.get(ALERTMANAGER, ""),
        possible_alerts=tuple(dict.fromkeys(possible)),
    )


def _explain_no_alert(baseline: AlertBaseline, outcome: FailureOutcome) -> str:
    """Explain why no alert fires for the failure of *outcome*."""
    if outcome.prometheus_down:
        watchdogs = (
            baseline.watch.rules[firing.rule].name for firing in baseline.firings if _is_watchdog(baseline, firing.rule)
        )
        silent = next(watchdogs, "")
        if silent:
            return f"{outcome.prometheus_down}; {silent} falls silent, which only a dead man's switch notices"
        return outcome.prometheus_down
    if nearest := next(_silent_rows(baseline, outcome), None):
        return f"{nearest.alert}: {nearest.why}"
    if not outcome.is_explained:
        return f"reasons are given only for the first {MAX_EXPLAINED_FAILURES} failures"
    return "no rule reads a series that this failure changes"


def _is_watchdog(baseline: AlertBaseline, rule_index: int) -> bool:
    """Return True if the rule at *rule_index* reads no scraped series, like the always-firing Watchdog alert."""
    rule = baseline.watch.rules[rule_index]
    return not scraped_selectors(baseline.watch.replicas_evaluating(rule)[0], rule)


def _silent_rows(baseline: AlertBaseline, outcome: FailureOutcome) -> Iterator[SilentRuleRow]:
    """Yield the ``silent_rules`` rows of *outcome*: first the rules that a correction fixes, then by cause."""
    failure, corrected_s = outcome.failure, outcome.corrected_s
    for rule_index, silence in sorted(
        outcome.silences.items(), key=lambda entry: (entry[0] not in corrected_s, entry[1].rank[0])
    ):
        yield SilentRuleRow(
            failure=failure.name,
            from_s=failure.from_s,
            alert=baseline.watch.rules[rule_index].name,
            cause=silence.cause,
            why=silence.why,
            corrected_after_s=corrected_s[rule_index] - failure.from_s if rule_index in corrected_s else None,
        )


def _receiver_rows(baseline: AlertBaseline, outcomes: Sequence[FailureOutcome]) -> Iterator[ReceiverRow]:
    """Yield a row per receiver with the number of failures of which it is notified."""
    routings = (
        alertmanager.routing
        for prometheus in baseline.watch.setup.prometheuses
        for alertmanager in prometheus.alertmanagers
        if alertmanager.routing
    )
    notified = Counter[str]()
    for outcome in outcomes:
        sent = (delivery for firing in outcome.firings for delivery in firing.deliveries)
        notified.update({delivery.receiver for delivery in sent if delivery.notified_ms is not None})
    receivers = {name: integrations for routing in routings for name, integrations in routing.receivers.items()}
    for name, integrations in receivers.items():
        kinds = tuple(integration.kind for integration in integrations)
        yield ReceiverRow(receiver=name, integrations=kinds, failures=notified[name])


def _rule_row(
    baseline: AlertBaseline, rule_index: int, outcomes: Sequence[FailureOutcome], *, is_matrix: bool
) -> AlertRuleRow:
    """Build the ``alert_rules`` row, with verdict and correction, for the rule at *rule_index*."""
    rule = baseline.watch.rules[rule_index]
    correction = None
    if rule_index in baseline.corrections and _should_report_correction(baseline, rule_index, outcomes):
        correction = baseline.corrections[rule_index]
    firsts = (
        (next((fired for fired in outcome.firings if fired.rule == rule_index), None), outcome) for outcome in outcomes
    )
    after_s = [firing.firing_s - outcome.failure.from_s for firing, outcome in firsts if firing]
    if in_baseline := [firing for firing in baseline.firings if firing.rule == rule_index]:
        verdict, why = _baseline_verdict(baseline, rule_index, in_baseline)
    elif after_s:
        verdict, why = FIRES, _explain_dropped(rule_index, outcomes) or _explain_early_end(rule_index, outcomes)
        guesses = (*outcome.guesses.items() for outcome in outcomes)
        if any(fired.rule == rule_index and guess.others for fired, guess in guesses):
            why = "; ".join(filter(None, ("the failure that causes it is uncertain", why)))
    elif rule_index in baseline.unknown:
        verdict, why = UNKNOWN, baseline.unknown[rule_index]
    else:
        verdict, why = NEVER, _explain_never_firing(baseline, rule_index, outcomes, is_matrix=is_matrix)
    fires_in_baseline = any(firing.rule == rule_index for firing in baseline.corrected_firings)
    return AlertRuleRow(
        alert=rule.name,
        expr=rule.expr.strip(),
        source=rule.source,
        verdict=verdict,
        failures=len(after_s),
        least_after_s=min(after_s, default=None),
        most_after_s=max(after_s, default=None),
        why=why,
        problem=correction.problem if correction else "",
        corrected=correction.change if correction else "",
        corrected_failures=sum(rule_index in outcome.corrected_s for outcome in outcomes) if correction else None,
        corrected_without_need=fires_in_baseline if correction else None,
    )


def _explain_dropped(rule_index: int, outcomes: Sequence[FailureOutcome]) -> str:
    """Explain that the group's ``limit`` ends an alert of the rule, or return "" if it never does."""
    reasons = (
        reason for outcome in outcomes for firing, reason in outcome.dropped.items() if firing.rule == rule_index
    )
    return next((f"it ends when {reason}" for reason in reasons), "")


def _explain_early_end(rule_index: int, outcomes: Sequence[FailureOutcome]) -> str:
    """Explain that the rule's alerts usually end in the first half of their failure, or return ""."""
    durations_s, fired = list[float](), 0
    for outcome in outcomes:
        firings = [firing for firing in outcome.firings if firing.rule == rule_index and not firing.is_cut_off]
        if not firings:
            continue
        fired += 1
        ended_s, failure = max(firing.ended_s for firing in firings), outcome.failure
        if math.isfinite(failure.to_s) and ended_s < (failure.from_s + failure.to_s) / 2:
            durations_s.append(ended_s - firings[0].firing_s)
    if len(durations_s) > fired / 2:
        return f"it ends within {human_duration(max(durations_s))} while the failure lasts"
    return ""


def _should_report_correction(baseline: AlertBaseline, rule_index: int, outcomes: Sequence[FailureOutcome]) -> bool:
    """Return True if the rule's correction should be reported.

    It is if the rule is clearly wrong, if the correction fires where the rule is silent, or if it stops a baseline
    alert.
    """
    fires_in_baseline, still_fires = (
        any(firing.rule == rule_index for firing in firings)
        for firings in (baseline.firings, baseline.corrected_firings)
    )
    fires_instead = any(rule_index in outcome.corrected_s and rule_index in outcome.silences for outcome in outcomes)
    return baseline.corrections[rule_index].is_clear_mistake or fires_instead or (fires_in_baseline and not still_fires)


def _baseline_verdict(baseline: AlertBaseline, rule_index: int, firings: Sequence[Firing]) -> tuple[str, str]:
    """Return the verdict and its reason for a rule with *firings* in the baseline."""
    if _is_watchdog(baseline, rule_index):
        return ALWAYS, "watchdog; it reads no series"
    subjects = list(filter(None, dict.fromkeys(_subject(baseline, firing) for firing in firings)))
    if any(firing.firing_s <= 0 and math.isinf(firing.ended_s) for firing in firings):
        when = "continuously"
    else:
        when = "intermittently"
    for_subjects = f" for {listed(subjects, 2)}" if subjects else ""
    if unscraped := baseline.unscraped(rule_index):
        return WITHOUT_NEED, f"it fires {when} in the baseline: {unscraped}"
    value = format_sample_value(firings[0].value)
    return WITHOUT_NEED, f"it fires {when}{for_subjects} in the baseline (value {value})"


def _explain_never_firing(
    baseline: AlertBaseline, rule_index: int, outcomes: Sequence[FailureOutcome], *, is_matrix: bool
) -> str:
    """Explain why the rule at *rule_index* fires for none of the failures, using the most relevant of their reasons.

    The reason from the baseline is used if no failure gives one. With *is_matrix*, it is also used if the only reasons
    are that a series ends or that the API server or Prometheus is down, and no corrected rule fires.
    """
    silences: list[NotFiringReason] = [
        outcome.silences[rule_index] for outcome in outcomes if rule_index in outcome.silences
    ]
    is_explained = any(rule_index in outcome.corrected_s for outcome in outcomes)
    is_by_outage = all(silence.cause in (SERIES_ENDS, API_SERVER_DOWN, PROMETHEUS_DOWN) for silence in silences)
    if (not silences or (is_matrix and is_by_outage and not is_explained)) and (
        in_baseline := baseline.silence(rule_index)
    ):
        if in_baseline.cause == VALUE and any(silence.cause == SERIES_ENDS for silence in silences):
            return f"{in_baseline.why}; in some failures its series ends"
        silences = [in_baseline]
    # Some failure reaches the threshold, so the value is not the obstacle.
    if any(silence.cause == NO_MATCH for silence in silences):
        silences = [silence for silence in silences if silence.cause != VALUE]
    return min(silences, key=lambda silence: silence.rank).why if silences else "its Prometheus has no running pod"
