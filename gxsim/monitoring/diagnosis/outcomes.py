"""Compare the alerts of each failure with the baseline, the same period without faults."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, cached_property
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.alert_verdicts import ERROR, FIRING, MISSES, PROMETHEUS_DOWN, VALUE
from gxsim.model.prometheus.labels import Labels
from gxsim.model.prometheus.prometheus import PrometheusRule
from gxsim.model.spec.expectation import ALERT_METRICS
from gxsim.monitoring.diagnosis.attribution import (
    FiringIndex,
    ObservedFailure,
    Replay,
    UnconfirmedCause,
    attribute_firings,
    find_failures,
)
from gxsim.monitoring.diagnosis.corrections import Correction, find_correction
from gxsim.monitoring.diagnosis.known_metrics import explain_unknown, may_fire_on_unsimulated_absence, scraped_selectors
from gxsim.monitoring.diagnosis.not_firing import (
    NotFiringReason,
    explain_dropped,
    explain_late,
    explain_not_firing,
    explain_over_limit,
    explain_unscraped,
    reads_stale_objects,
)
from gxsim.monitoring.diagnosis.observation import Firing, MonitoringObservation, PrometheusReplica
from gxsim.monitoring.promql.series import QueryError
from gxsim.monitoring.promql.syntax import VectorSelector
from gxsim.util.units import listed

# Silent rules are explained for this many failures per run, or for all if an expectation needs them.
MAX_EXPLAINED_FAILURES = 50
COMPARISON_TIMES = 16  # Times per failure at which series are compared with the baseline.
MIN_EXAMINED_S = 120.0  # A failure is examined at least this long, since it takes a scrape and an evaluation to show.

Samples = Mapping[Labels, bytes]


class FailureOutcome(NamedTuple):
    """How monitoring reacts to one *failure*. Rules are identified by their index in ``alerting_rules``.

    Attributes
    ----------
    firings
        The alerts that the failure causes.
    silences
        Why each other rule whose series it changes does not fire. Filled only if *is_explained* is set.
    corrected_s
        When the correction of a rule first fires for it, in seconds of the run.
    late
        Why a rule fires late.
    placement_warnings
        By process name, a warning that Prometheus or Alertmanager may fail too although it is assumed to be up.
    guesses
        The firings whose cause no replay confirms.
    dropped
        Why a firing ends although its expression still holds.
    prometheus_down
        Set to an explanation if no Prometheus runs during most of the failure.
    """

    failure: ObservedFailure
    firings: tuple[Firing, ...]
    silences: Mapping[int, NotFiringReason]
    corrected_s: Mapping[int, float]
    late: Mapping[int, str]
    placement_warnings: Mapping[str, str]
    guesses: Mapping[Firing, UnconfirmedCause]
    dropped: Mapping[Firing, str]
    is_explained: bool = False
    prometheus_down: str = ""


class Replays(NamedTuple):
    """A run with fewer faults, evaluated with the original *rules* and with their *corrections*."""

    rules: Replay
    corrections: Replay


class AlertBaseline:
    """The observation of a run without faults, with which runs with faults are compared."""

    def __init__(self, watch: MonitoringObservation):
        self.watch = watch
        self._replicas = {
            rule_index: replicas[0]
            for rule_index, rule in enumerate(watch.rules)
            if (replicas := watch.replicas_evaluating(rule))
        }
        self._samples = cache(_samples)

    @cached_property
    def unknown(self) -> Mapping[int, str]:
        """The reason why gxsim cannot tell whether a rule would fire, by rule index."""
        return self._collect_by_rule(explain_unknown)

    @cached_property
    def firings(self) -> list[Firing]:
        """The alerts that fire without faults, except those caused only by series that are not simulated."""
        unknown = {firing.rule for firing in self.watch.firings} & self.unknown.keys()
        missing = {
            rule_index
            for rule_index in unknown
            if may_fire_on_unsimulated_absence(self._replicas[rule_index], self.watch.rules[rule_index])
        }
        return [firing for firing in self.watch.firings if firing.rule not in missing]

    @cached_property
    def corrections(self) -> Mapping[int, Correction]:
        """The correction of each rule that has one, by rule index."""
        return self._collect_by_rule(find_correction)

    @cached_property
    def corrected_firings(self) -> list[Firing]:
        """The alerts that the corrected rules fire without faults."""
        return self.watch.substitute_firings(self._corrected_rules)

    def silence(self, rule: int) -> NotFiringReason | None:
        """Explain why the rule with index *rule* does not fire in the baseline.

        Return None if no replica evaluates it.
        """
        if rule not in self._replicas:
            return None
        return explain_not_firing(self._replicas[rule], self.watch.rules[rule], 0.0, self.watch.run.timeline.horizon_s)

    def unscraped(self, rule: int) -> str:
        """Explain that the rule at index *rule* fires in the baseline for unscraped targets, or return ""."""
        return explain_unscraped(self._replicas[rule], self.watch.rules[rule]) if rule in self._replicas else ""

    def replays(self, watch: MonitoringObservation) -> Replays:
        """Index the alerts that the original and the corrected rules fire in *watch*, a run with fewer faults.

        ``outcomes`` needs nothing else from that run, so its series can be freed.
        """
        failures = {failure.from_s: failure.name for failure in find_failures(watch.run)}
        both = watch.firings, watch.substitute_firings(self._corrected_rules)
        return Replays(*(Replay(failures, FiringIndex(watch.run, firings)) for firings in both))

    def outcomes(
        self, watch: MonitoringObservation, replays_before: Callable[[float], Replays | None]
    ) -> list[FailureOutcome]:
        """Return the outcome of each failure in *watch*, whose run must have the baseline's start and horizon.

        *replays_before* returns the ``replays`` with only the faults that start before a given time, or None.
        """
        failures = find_failures(watch.run)

        def caused(
            firings: Sequence[Firing], baseline: FiringIndex, choose: Callable[[Replays], Replay]
        ) -> list[dict[Firing, UnconfirmedCause | None]]:
            new_firings = (firing for firing in firings if not baseline.has(watch.run, firing))
            return attribute_firings(
                watch,
                new_firings,
                failures,
                lambda time_s: choose(replays) if (replays := replays_before(time_s)) else None,
            )

        fired = caused(watch.firings, self._firing_indexes[0], lambda replays: replays.rules)
        corrected = caused(
            watch.substitute_firings(self._corrected_rules),
            self._firing_indexes[1],
            lambda replays: replays.corrections,
        )
        is_judged = any(expectation.measure in ALERT_METRICS for expectation in watch.run.case.scenario.expect)
        outcomes = []
        for position, (failure, causes, corrected_firings) in enumerate(zip(failures, fired, corrected, strict=True)):
            outcome = FailureOutcome(
                failure=failure,
                firings=tuple(causes),
                silences={},
                corrected_s={firing.rule: firing.firing_s for firing in reversed(corrected_firings)},
                late=_explain_late_firings(watch, [*causes], failure),
                placement_warnings=_placement_warnings(watch, failure),
                guesses={firing: guess for firing, guess in causes.items() if guess is not None},
                dropped=_explain_dropped_firings(watch, causes),
            )
            outcomes.append(
                self._explain_silences(watch, outcome) if is_judged or position < MAX_EXPLAINED_FAILURES else outcome
            )
        return outcomes

    def _collect_by_rule[T](self, inspect: Callable[[PrometheusReplica, PrometheusRule], T | None]) -> dict[int, T]:
        """Return what *inspect* finds for each rule that a replica evaluates, by rule index."""
        results = {index: inspect(replica, self.watch.rules[index]) for index, replica in self._replicas.items()}
        return {index: result for index, result in results.items() if result}

    @cached_property
    def _corrected_rules(self) -> Mapping[PrometheusRule, PrometheusRule]:
        return {self.watch.rules[rule_index]: correction.rule for rule_index, correction in self.corrections.items()}

    @cached_property
    def _firing_indexes(self) -> tuple[FiringIndex, FiringIndex]:
        """Indexes of the baseline firings of the original and of the corrected rules."""
        return FiringIndex(self.watch.run, self.watch.firings), FiringIndex(self.watch.run, self.corrected_firings)

    def _explain_silences(self, watch: MonitoringObservation, outcome: FailureOutcome) -> FailureOutcome:
        """Return *outcome* with the reason why each rule that its failure affects does not fire.

        A rule is affected if its series differ from the baseline, its correction fires, its Prometheus is scaled to
        zero, or it reads kube-state-metrics while the API server is down.
        """
        failure, horizon_s = outcome.failure, watch.run.timeline.horizon_s
        span_s = failure.from_s, min(horizon_s, max(failure.to_s, failure.from_s + MIN_EXAMINED_S))
        active_rules = {
            active.rule for active in watch.firings if active.pending_s < span_s[1] and span_s[0] < active.ended_s
        }
        guessed = {fired.rule for fired, guess in outcome.guesses.items() if guess.others}
        certain = {
            fired.rule for fired in outcome.firings if not outcome.guesses.get(fired, UnconfirmedCause(())).others
        }
        others = self._replicas.keys() - certain
        samples, silences = cache(_samples), dict[int, NotFiringReason]()
        for rule_index in sorted(others) if span_s[0] < span_s[1] else ():
            rule = watch.rules[rule_index]
            replicas = watch.replicas_evaluating(rule)
            is_concerned = rule_index in outcome.corrected_s or any(
                self._differs(rule_index, replica, span_s, samples) for replica in replicas
            )
            is_concerned |= all(replica.scraped.prometheus.is_scaled_to_zero for replica in replicas)
            if not (is_concerned or all(reads_stale_objects(replica, rule, *span_s) for replica in replicas)):
                continue
            if over_limit := explain_over_limit(replicas, rule, *span_s):
                silences[rule_index] = NotFiringReason(ERROR, over_limit)
            elif rule_index in active_rules:
                silences[rule_index] = NotFiringReason(
                    FIRING, "it is already firing, for another failure or in the baseline"
                )
            else:
                reasons = (explain_not_firing(replica, rule, *span_s) for replica in replicas)
                closest = min(reasons, key=lambda silence: silence.rank)
                if closest.cause == VALUE and rule_index in outcome.corrected_s:
                    closest = closest._replace(why=self.corrections[rule_index].problem, distance=0.0)
                silences[rule_index] = closest
            # Only a miss matters if the guessed cause is wrong.
            if rule_index in guessed and silences[rule_index].cause not in MISSES:
                del silences[rule_index]
        down_reasons = [silence.why for silence in silences.values() if silence.cause == PROMETHEUS_DOWN]
        is_down = {silence.cause for silence in silences.values()} - {FIRING} == {PROMETHEUS_DOWN}
        return outcome._replace(
            silences=silences, is_explained=True, prometheus_down=down_reasons[0] if is_down else ""
        )

    def _differs(
        self, rule: int, replica: PrometheusReplica, span_s: tuple[float, float], samples: Callable[..., Samples]
    ) -> bool:
        """Return True if a series that the rule with index *rule* reads differs between *replica* and the baseline.

        *span_s* is the start and end of the compared period. *samples* samples a selector on *replica*, like
        ``_samples``.
        """
        baseline = self._replicas[rule]
        read_selectors = scraped_selectors(baseline, self.watch.rules[rule])
        return any(
            samples(replica, selector, *span_s) != self._samples(baseline, selector, *span_s)
            for selector in read_selectors
        )


def _explain_late_firings(
    watch: MonitoringObservation, firings: Sequence[Firing], failure: ObservedFailure
) -> dict[int, str]:
    """Explain, by rule index, why the first of the *firings* of a rule is late. Punctual rules are omitted."""
    reasons = {}
    for rule_index, firing in {firing.rule: firing for firing in reversed(firings)}.items():
        rule = watch.rules[rule_index]
        if reason := explain_late(watch.replicas_evaluating(rule), rule, firing, failure.from_s):
            reasons[rule_index] = reason
    return reasons


def _explain_dropped_firings(watch: MonitoringObservation, firings: Iterable[Firing]) -> dict[Firing, str]:
    """Explain each of *firings* that ends because its rule exceeds its ``limit``."""
    rules = ((firing, watch.rules[firing.rule]) for firing in firings)
    return {
        firing: reason
        for firing, rule in rules
        if (reason := explain_dropped(watch.replicas_evaluating(rule), rule, firing))
    }


def _placement_warnings(watch: MonitoringObservation, failure: ObservedFailure) -> dict[str, str]:
    """Return a warning, by process name, for each Prometheus or Alertmanager that *failure* may take down unnoticed.

    That is the case if the input lacks its pods and all its replicas could be on the failed nodes.
    """
    nodes, down = watch.run.state.nodes, watch.run.timeline.changes("node_down")
    failed_nodes = set(down.rows[(down.times_s == failure.from_s) & (down.values > 0)].tolist())
    warnings = {}
    for pods in watch.setup.unplaced if failed_nodes else ():
        allowed = {row for row, node in enumerate(nodes) if pods.node_selector.items() <= node.labels.items()}
        if (candidates := allowed & failed_nodes) and len(candidates) >= min(pods.replicas, len(allowed)):
            names = listed([nodes[row].name for row in sorted(candidates)])
            warnings[pods.process] = f"{pods.subject} may run on {names}; use a snapshot to be sure"
    return warnings


def _samples(replica: PrometheusReplica, selector: VectorSelector, from_s: float, to_s: float) -> Samples:
    """Sample *selector* from *from_s* to *to_s*, more densely at first. Return comparable bytes per series."""
    times_s = from_s + (to_s - from_s) * np.linspace(0, 1, COMPARISON_TIMES + 1)[1:] ** 2
    try:
        vectors = replica.engine.evaluate(selector, np.unique([*map(replica.run.unix_ms, times_s.tolist())]))
    except QueryError:
        return {}
    # float32 hides rounding differences.
    values = np.where(vectors.present, vectors.values, math.nan).astype(np.float32)
    return {labels: values[row].tobytes() for row, labels in enumerate(vectors.labels) if vectors.present[row].any()}
