"""Simulate monitoring during failures, and compare its alerts with those of the baseline.

The last fault before an alert is often not its cause. A Scenario with several faults is therefore replayed without the
later ones.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import cached_property
from typing import Any, NamedTuple

from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart
from gxsim.analysis.questions.scenario.monitored import simulate_for_monitoring
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import PENDING
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, Note
from gxsim.model.prometheus.prometheus import MonitoringSetup
from gxsim.model.spec.fault import Fault
from gxsim.monitoring.alertmanager.time_intervals import clock_notes
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.config.monitoring_setup import monitoring_setup
from gxsim.monitoring.diagnosis.known_metrics import rule_assumptions
from gxsim.monitoring.diagnosis.observation import MonitoringObservation, alerting_rules
from gxsim.monitoring.diagnosis.outcomes import AlertBaseline, FailureOutcome, Replays
from gxsim.monitoring.scrape.replicas import replicas_to_simulate, workload_pods
from gxsim.simulation.faults.injections import fault_name
from gxsim.util.units import listed

NO_RULES = "contains no alerting rules; add a rule file or PrometheusRule objects with -f"
MAX_LISTED_CAUSES = 3
MAX_REPLAYS = 20  # runs with fewer faults, to find the cause of an alert


class AbsentPrometheus(NamedTuple):
    """A Prometheus that has alerting rules but never runs.

    *pending* holds the keys of its Pending pods. *is_last* means that no other Prometheus runs either.
    """

    name: str
    pending: tuple[str, ...]
    is_last: bool


class AlertRuns:
    """Run failures from *start* up to *horizon_s* and evaluate the cluster's alerting rules.

    *version* overrides the major version of Prometheus. Raise ScenarioError if the input has no alerting rules.
    """

    def __init__(self, start: SimulationStart, horizon_s: float, version: int | None = None):
        if version not in (None, 2, 3):
            raise ScenarioError(Argument("prometheus_version", str(version)), "expected 2 or 3")
        self.start, self.horizon_s, self.setup = start, horizon_s, monitoring_setup(start.case, version=version)
        self._replays = dict[float, Replays]()
        self._begins_s = {fault.at_s for fault in start.case.scenario.faults}
        if not alerting_rules(self.setup):
            error = ScenarioError("the input", NO_RULES)
            for line in _explain_missing_rules(self.setup):
                error.add_note(line)
            raise error

    @cached_property
    def baseline(self) -> AlertBaseline:
        """The alerts of the run without faults."""
        return AlertBaseline(MonitoringObservation(self.run(()), self.setup))

    def run(self, faults: Sequence[Fault]) -> MonitoredRun:
        """Simulate *faults* with the data plane, for monitoring to scrape."""
        return simulate_for_monitoring(self.start, RunSpec(faults=tuple(faults), horizon_s=self.horizon_s))

    def outcomes(self, run: MonitoredRun) -> list[FailureOutcome]:
        """Return which alerts fired for each failure in *run*."""
        if not run.timeline.fault_events:
            return []
        return self.baseline.outcomes(MonitoringObservation(run, self.setup), self._replay_earlier_faults)

    def find_absent_prometheus(self, run: MonitoredRun) -> tuple[AbsentPrometheus, ...]:
        """Return the Prometheus instances with rules that run neither in *run* nor in the baseline."""
        with_rules = [prometheus for prometheus in self.setup.prometheuses if prometheus.groups]
        baseline = self.baseline.watch.run
        absent = [
            prometheus
            for prometheus in with_rules
            if not any(any(replicas_to_simulate(observed, prometheus)) for observed in (baseline, run))
        ]
        state = baseline.state
        pods = (
            [pod for pod in workload_pods(baseline, prometheus.workload) if state.pod_node[pod] == PENDING]
            for prometheus in absent
        )
        return tuple(
            AbsentPrometheus(prometheus.name, tuple(map(state.pod_key, pending)), len(absent) == len(with_rules))
            for prometheus, pending in zip(absent, pods, strict=True)
        )

    def _replay_earlier_faults(self, time_s: float) -> Replays | None:
        """Replay the Scenario without the faults that begin at or after *time_s*, and return what fires.

        Return None if no fault begins then (it may be a step of an earlier workflow), or after ``MAX_REPLAYS`` replays.
        """
        if time_s in self._begins_s and time_s not in self._replays and len(self._replays) < MAX_REPLAYS:
            faults = self.start.case.scenario.faults
            named = (replace(fault, name=fault_name(fault, index)) for index, fault in enumerate(faults))
            earlier = [fault for fault in named if fault.at_s < time_s]
            self._replays[time_s] = self.baseline.replays(MonitoringObservation(self.run(earlier), self.setup))
        return self._replays.get(time_s)

    @property
    def notes(self) -> list[Note]:
        """The notes on the monitoring configuration and on the series that its rules read."""
        scrape_notes = (note for replica in self.baseline.watch.replicas for note in replica.scraped.notes)
        time_interval_notes = clock_notes(self.start.case, self.setup.prometheuses)
        return [*self.setup.notes, *scrape_notes, *time_interval_notes, *self._metric_notes()]

    def _metric_notes(self) -> Iterator[Note]:
        """Yield one note per assumption behind the metrics that the rules read."""
        watch, metrics = self.baseline.watch, dict[str, dict[str, None]]()
        for rule in watch.rules:
            for replica in watch.replicas_evaluating(rule)[:1]:
                for metric, reason in rule_assumptions(replica, rule):
                    metrics.setdefault(reason, {})[metric] = None
        for reason, names in metrics.items():
            yield Note(category=ASSUMED, subject=listed(sorted(names), 3), reason=reason)

    def __getstate__(self) -> dict[str, Any]:
        """Leave out the baseline. A worker can rerun it faster than it can receive its series."""
        return {name: value for name, value in vars(self).items() if name != "baseline"}


def _explain_missing_rules(setup: MonitoringSetup) -> Iterator[str]:
    """Yield lines that explain why no rule applies and how to add some. Each command gets its own line."""
    causes = [note for note in setup.notes if note.first and note.category in (LEFT_OUT, NO_EFFECT)]
    yield from (f"{note.subject}: {note.reason}." for note in causes[:MAX_LISTED_CAUSES])
    if setup.exports:
        options = " ".join(f"-f {file}" for file in setup.exports)
        yield f"To use the cluster's rules, export them and add {options}:"
        yield from (f"  {command}" for command in setup.exports.values())
    elif not causes:
        yield "You can also pass the ConfigMap from which Prometheus reads its rules."
