"""What the monitoring makes of each failure of a run, held against the same time without faults."""

import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import cache, cached_property
from typing import NamedTuple

import numpy as np

from gxsim.model.prometheus.alert_rules import Rule
from gxsim.model.prometheus.alert_verdicts import ERROR, FIRING, MISSES, PROMETHEUS_AWAY, VALUE
from gxsim.model.prometheus.labels import Labels
from gxsim.model.spec.expectation import OF_ALERTS
from gxsim.monitoring.diagnosis.causes import Fired, Guess, Replay, by_cause
from gxsim.monitoring.diagnosis.corrections import Correction, correction_of
from gxsim.monitoring.diagnosis.failures import Failure, failures_of
from gxsim.monitoring.diagnosis.known_metrics import fires_for_absence, scraped_selectors, why_unknown
from gxsim.monitoring.diagnosis.late_alerts import why_late
from gxsim.monitoring.diagnosis.limits import why_dropped, why_over_limit
from gxsim.monitoring.diagnosis.not_firing import Silence, reads_stale_objects, why_silent, why_unscraped
from gxsim.monitoring.diagnosis.watch import Firing, Replica, Watch
from gxsim.monitoring.promql.syntax import Selector
from gxsim.monitoring.promql.vectors import QueryError
from gxsim.util.units import listed

MOST_EXPLAINED = 50  # failures of one run for which silent rules are looked into, unless an expectation needs them all
COMPARED = 16  # times of a failure at which series are held against those without it
SHORTEST_S = 120.0  # of a failure as it is looked at: it takes a scrape and an evaluation to show

Samples = Mapping[Labels, bytes]


class Outcome(NamedTuple):
    """The *firings* that are due to a *failure*, and the *silences* of other rules whose series it changes.

    *corrected_s* is when the correction of a rule first fires for it. Rules are positions in ``alerting_rules``.
    *late* says of some rules why they fire late. *away* says that no Prometheus runs for most of it. Unless it
    *is_explained*, its silent rules were not looked into. *doubts* say of Prometheus or Alertmanager that
    it may be lost too, although it is taken to run. *guesses* has the firings of which no replay shows that they are
    due to it. *dropped* says of some why they end although their rule holds.
    """

    failure: Failure
    firings: tuple[Firing, ...]
    silences: Mapping[int, Silence]
    corrected_s: Mapping[int, float]
    late: Mapping[int, str]
    doubts: Mapping[str, str]
    guesses: Mapping[Firing, Guess]
    dropped: Mapping[Firing, str]
    is_explained: bool = False
    away: str = ""


class Replays(NamedTuple):
    """A run with fewer faults under the *rules* as they are, and under their *corrections*."""

    rules: Replay
    corrections: Replay


class Calm:
    """A *watch* of a run without faults, against which those of runs with faults are held."""

    def __init__(self, watch: Watch):
        self.watch = watch
        self._replicas = {at: own[0] for at, rule in enumerate(watch.rules) if (own := watch.replicas_of(rule))}
        self._samples = cache(_samples)

    @cached_property
    def unknown(self) -> Mapping[int, str]:
        """Why gxsim cannot tell of some rules whether they would fire."""
        whys = ((at, why_unknown(replica, self.watch.rules[at])) for at, replica in self._replicas.items())
        return {at: why for at, why in whys if why}

    @cached_property
    def firings(self) -> list[Firing]:
        """The alerts that fire while nothing fails, but for those that only miss series which are not simulated."""
        unknown = {one.rule for one in self.watch.firings} & self.unknown.keys()
        missing = {at for at in unknown if fires_for_absence(self._replicas[at], self.watch.rules[at])}
        return [one for one in self.watch.firings if one.rule not in missing]

    @cached_property
    def corrections(self) -> Mapping[int, Correction]:
        found = ((at, correction_of(replica, self.watch.rules[at])) for at, replica in self._replicas.items())
        return {at: correction for at, correction in found if correction}

    @cached_property
    def corrected_firings(self) -> list[Firing]:
        """What the corrections fire while nothing fails."""
        return self.watch.tried(self._corrected_rules)

    def silence(self, rule: int) -> Silence | None:
        """Why *rule* does not fire in this run; None where no replica evaluates it."""
        if rule not in self._replicas:
            return None
        return why_silent(self._replicas[rule], self.watch.rules[rule], 0.0, self.watch.run.timeline.horizon_s)

    def unscraped(self, rule: int) -> str:
        """That *rule* fires in this run for targets which no job has; empty where it does not."""
        return why_unscraped(self._replicas[rule], self.watch.rules[rule]) if rule in self._replicas else ""

    def replays(self, watch: Watch) -> Replays:
        """What ``outcomes`` needs of a *watch* with fewer faults; that has none of its series."""
        failures = {failure.from_s: failure.name for failure in failures_of(watch.run)}
        both = watch.firings, watch.tried(self._corrected_rules)
        return Replays(*(Replay(failures, Fired(watch.run, firings)) for firings in both))

    def outcomes(self, watch: Watch, before: Callable[[float], Replays | None]) -> list[Outcome]:
        """That of each failure of *watch*, whose run has the same start and horizon.

        *before* gives the ``replays`` with only the faults that begin before a time; None where it cannot.
        """
        failures = failures_of(watch.run)

        def caused(
            firings: Sequence[Firing], usual: Fired, choose: Callable[[Replays], Replay]
        ) -> list[dict[Firing, Guess | None]]:
            news = (firing for firing in firings if not usual.has(watch.run, firing))
            return by_cause(watch, news, failures, lambda time_s: choose(both) if (both := before(time_s)) else None)

        fired = caused(watch.firings, self._usual[0], lambda both: both.rules)
        corrected = caused(watch.tried(self._corrected_rules), self._usual[1], lambda both: both.corrections)
        is_judged = any(expectation.measure in OF_ALERTS for expectation in watch.run.case.scenario.expect)
        outcomes = []
        for position, (failure, own, others) in enumerate(zip(failures, fired, corrected, strict=True)):
            outcome = Outcome(
                failure=failure,
                firings=tuple(own),
                silences={},
                corrected_s={firing.rule: firing.firing_s for firing in reversed(others)},
                late=_late(watch, [*own], failure),
                doubts=_doubts(watch, failure),
                guesses={firing: guess for firing, guess in own.items() if guess is not None},
                dropped=_dropped(watch, own),
            )
            outcomes.append(self._explained(watch, outcome) if is_judged or position < MOST_EXPLAINED else outcome)
        return outcomes

    @cached_property
    def _corrected_rules(self) -> Mapping[Rule, Rule]:
        return {self.watch.rules[at]: correction.rule for at, correction in self.corrections.items()}

    @cached_property
    def _usual(self) -> tuple[Fired, Fired]:
        return Fired(self.watch.run, self.watch.firings), Fired(self.watch.run, self.corrected_firings)

    def _explained(self, watch: Watch, outcome: Outcome) -> Outcome:
        failure, horizon_s = outcome.failure, watch.run.timeline.horizon_s
        span_s = failure.from_s, min(horizon_s, max(failure.to_s, failure.from_s + SHORTEST_S))
        firing = {one.rule for one in watch.firings if one.pending_s < span_s[1] and span_s[0] < one.ended_s}
        guessed = {one.rule for one, guess in outcome.guesses.items() if guess.others}
        certain = {one.rule for one in outcome.firings if not outcome.guesses.get(one, Guess(())).others}
        others = self._replicas.keys() - certain
        samples, silences = cache(_samples), dict[int, Silence]()
        for at in sorted(others) if span_s[0] < span_s[1] else ():
            rule = watch.rules[at]
            replicas = watch.replicas_of(rule)
            is_concerned = at in outcome.corrected_s or any(self._differs(at, one, span_s, samples) for one in replicas)
            is_concerned |= all(one.scraped.prometheus.is_scaled_to_zero for one in replicas)
            if not (is_concerned or all(reads_stale_objects(one, rule, *span_s) for one in replicas)):
                continue
            if crowded := why_over_limit(replicas, rule, *span_s):
                silences[at] = Silence(ERROR, crowded)
            elif at in firing:
                silences[at] = Silence(FIRING, "it is already firing, for another failure or in the baseline")
            else:
                found = min((why_silent(one, rule, *span_s) for one in replicas), key=lambda one: one.rank)
                is_corrected = found.cause == VALUE and at in outcome.corrected_s
                silences[at] = found._replace(why=self.corrections[at].problem, distance=0.0) if is_corrected else found
            if at in guessed and silences[at].cause not in MISSES:  # a miss counts if the guess is wrong
                del silences[at]
        aways = [one.why for one in silences.values() if one.cause == PROMETHEUS_AWAY]
        is_away = {one.cause for one in silences.values()} - {FIRING} == {PROMETHEUS_AWAY}
        return outcome._replace(silences=silences, is_explained=True, away=aways[0] if is_away else "")

    def _differs(
        self, rule: int, replica: Replica, span_s: tuple[float, float], samples: Callable[..., Samples]
    ) -> bool:
        """Whether a series that *rule* reads is another one on *replica* than without faults."""
        calm = self._replicas[rule]
        own = scraped_selectors(calm, self.watch.rules[rule])
        return any(samples(replica, one, *span_s) != self._samples(calm, one, *span_s) for one in own)


def _late(watch: Watch, firings: Sequence[Firing], failure: Failure) -> dict[int, str]:
    """Why the first of the *firings* of a rule is late, for the rules of which it is."""
    firsts = ((at, watch.rules[at], one) for at, one in {one.rule: one for one in reversed(firings)}.items())
    whys = ((at, _why_late(watch.replicas_of(rule), rule, one, failure.from_s)) for at, rule, one in firsts)
    return {at: why for at, why in whys if why}


def _why_late(replicas: Sequence[Replica], rule: Rule, firing: Firing, from_s: float) -> str:
    return why_over_limit(replicas, rule, from_s, firing.pending_s) or why_late(replicas, rule, firing, from_s)


def _dropped(watch: Watch, firings: Iterable[Firing]) -> dict[Firing, str]:
    rules = ((one, watch.rules[one.rule]) for one in firings)
    return {one: why for one, rule in rules if (why := why_dropped(watch.replicas_of(rule), rule, one))}


def _doubts(watch: Watch, failure: Failure) -> dict[str, str]:
    """A clause for each process whose pods the input lacks, and which may all be on nodes that *failure* takes."""
    nodes, down = watch.run.state.nodes, watch.run.timeline.changes("node_down")
    lost = set(down.rows[(down.times_s == failure.from_s) & (down.values > 0)].tolist())
    doubts = {}
    for pods in watch.setup.unplaced if lost else ():
        allowed = {row for row, node in enumerate(nodes) if pods.node_selector.items() <= node.labels.items()}
        if (both := allowed & lost) and len(both) >= min(pods.replicas, len(allowed)):
            names = listed([nodes[row].name for row in sorted(both)])
            doubts[pods.process] = f"{pods.subject} may run on {names}; use a snapshot to be sure"
    return doubts


def _samples(replica: Replica, selector: Selector, from_s: float, to_s: float) -> Samples:
    """What *selector* gives at some times, which lie closer together at first."""
    times_s = from_s + (to_s - from_s) * np.linspace(0, 1, COMPARED + 1)[1:] ** 2
    try:
        vectors = replica.engine.evaluate(selector, np.unique([*map(replica.run.unix_ms, times_s.tolist())]))
    except QueryError:
        return {}
    values = np.where(vectors.present, vectors.values, math.nan).astype(np.float32)  # but for rounding
    return {labels: values[row].tobytes() for row, labels in enumerate(vectors.labels) if vectors.present[row].any()}
