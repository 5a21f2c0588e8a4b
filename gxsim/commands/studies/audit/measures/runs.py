"""Expose the metrics of Scenario expectations as measures, read from simulated runs."""

import math
from collections.abc import Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from gxsim.analysis.questions.scenario.expectations import ExpectationResult, evaluate_expectations
from gxsim.analysis.questions.scenario.result import Result
from gxsim.analysis.questions.scenario.simulate import simulate
from gxsim.commands.studies.audit.measure import Measurement, MeasureSpec, is_assumed, not_measured
from gxsim.commands.studies.audit.measures.selection import (
    BY_SCHEDULER,
    DesiredPod,
    matching_pods,
    placement_source,
    qualify_if_pending,
)
from gxsim.commands.studies.audit.quantities import DURATION, NUMBER, SHARE, TEXT
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ExpectationError
from gxsim.kube.kubelet.pod_timing import PodLifecycles, StartEvidence, find_start_evidence
from gxsim.kube.state import pod_top_owner
from gxsim.model.spec import expectation
from gxsim.simulation.results.pods import PODS
from gxsim.util.units import human_duration, listed

_KINDS = {"word": TEXT, "duration": DURATION, "delay": DURATION, "count": NUMBER, "percent": SHARE}
SEEDS = 3  # runs per Scenario, to cover random probe phases and scheduler ties; chosen
_WITHOUT_FAULTS = (  # measures that are meaningful in a run without faults
    *("pending", "missing", "requests", "tolerates_members", "tolerates_nodes", "commit", "full"),
    *("ready", "not_ready", "not_ready_for", "members"),
    *("succeeded", "failed", "missed", "without_success", "completed_after"),
    *("p50", "p99", "answered", "attempts", "outbox", "projector_lag", "projection_age", "commit_p99"),
)
# These end when a pod serves again.
_RECOVERY_METRICS = ("without", "degraded", "unavailable", "no_endpoint", "quorum_lost")
_CUMULATIVE_METRICS = (  # these grow for as long as the condition lasts
    *("restarts", "degraded", "undetected", "full", "without_success"),
    *("stood_still", "projector_lag", "projection_age"),
)


def simulate_once(subject: AuditSubject) -> Result:
    """Simulate the Scenario of *subject*. Call it through ``cached``."""
    return simulate(subject.case)


def simulate_with_seeds(subject: AuditSubject) -> list[Result]:
    """Simulate the Scenario with ``SEEDS`` seeds.

    Run it only once if it has no faults, or if it simulates traffic or a ledger, which is slow.
    """
    scenario, first = subject.case.scenario, subject.cached(simulate_once)
    offsets = range(1, SEEDS) if scenario.faults and not scenario.data_plane else ()
    return [first, *(simulate(subject.case, seed=scenario.seed + offset) for offset in offsets)]


def _simulate_longer(subject: AuditSubject) -> Result:
    """Simulate the Scenario with twice its horizon."""
    scenario = subject.case.scenario
    return simulate(replace(subject.case, scenario=replace(scenario, horizon_s=2 * scenario.horizon_s)))


def run_command(subject: AuditSubject, results: Sequence[Result]) -> str:
    """Build the ``gxsim run`` command that reproduces *results*. Return "" if the input has no Scenario."""
    if subject.case.document is None:
        return ""
    return subject.command("run", *(("--runs", str(len(results))) if results[1:] else ()))


def describe_assumed_placement(subject: AuditSubject) -> str:
    """Name the pod placement as a missing input if gxsim chose it and the faults hit nodes. Otherwise return ""."""
    hits_nodes = any(fault.kind != "PodChaos" for fault in subject.case.scenario.faults)
    pods = (pod for pod in matching_pods(subject, "*") if pod.node)
    is_open = hits_nodes and any(placement_source(subject, pod) == BY_SCHEDULER for pod in pods)
    return "where the pods run, which a snapshot or a Placement provides" if is_open else ""


def _measure_metric(name: str, subject: AuditSubject, argument: str = "") -> Measurement:
    """Measure the expectation metric *name*. The result depends on missing input if that leaves pods Pending."""
    measured = _measure_over_runs(name, subject, argument)
    return measured if measured.value is None else qualify_if_pending(subject, matching_pods(subject, "*"), measured)


def _measure_over_runs(name: str, subject: AuditSubject, argument: str) -> Measurement:
    """Measure the range of the Scenario metric *name* over runs with different seeds.

    *argument* is the metric's argument, such as a Service name or pattern. The result also records what keeps it from
    being conclusive, such as a value that still grows when the run ends.
    """
    kind = _KINDS[expectation.MEASURES[name][1]]
    if not (subject.case.scenario.faults or name in _WITHOUT_FAULTS):
        return not_measured("No failure is simulated.", lacking="a failure: name a Scenario with faults under scenario")
    results = subject.cached(simulate_with_seeds)
    command = run_command(subject, results)

    def evaluate(result: Result, comparison: str, value: float | str) -> ExpectationResult:
        """Evaluate the expectation ``name(argument) comparison value`` on one run. Raises ValueError if invalid."""
        probe = expectation.Expectation(text="", measure=name, argument=argument, comparison=comparison, value=value)
        try:
            return evaluate_expectations((probe,), result.tables)[0]
        except ExpectationError as error:
            raise ValueError(error.cause) from None

    verdicts = [evaluate(result, ">=", "" if kind is TEXT else 0.0) for result in results]
    if why := next((verdict.why_unknown for verdict in verdicts if verdict.why_unknown), ""):
        return not_measured(f"The run is inconclusive: {why}.", lacking="the scenario", command=command)
    evidence, placed = _describe_runs(name, argument, results), describe_assumed_placement(subject)
    if isinstance(verdicts[0].observed, str):
        words = " or ".join(sorted({str(verdict.observed) for verdict in verdicts}))
        variation = "random variation" if len({str(run.observed) for run in verdicts}) > 1 else ""
        return Measurement(
            value=words, evidence=evidence, command=command, depends_on=variation, holding_depends_on=placed
        )
    values = [float(verdict.observed) / (100 if kind is SHARE else 1) for verdict in verdicts]
    low, high = min(values), max(values)
    value = low if low == high else (low, high)
    measured = Measurement(value=value, evidence=evidence, command=command, holding_depends_on=placed)
    for comparison, bounds in (("<=", (low, math.inf)), (">=", (0.0, high))):
        for result, verdict in zip(results, verdicts, strict=True):
            if caveat := _describe_uncertainty(evaluate(result, comparison, verdict.observed)):
                return replace(measured, depends_on=caveat, bounds=bounds)
    if (
        name in _CUMULATIVE_METRICS
        and values[0]
        and evaluate(subject.cached(_simulate_longer), ">=", 0.0).observed != values[0]
    ):
        return replace(measured, depends_on="the horizon, because the value keeps growing", bounds=(low, math.inf))
    return (
        qualify_by_startup_time(subject, _failed_workloads(name, argument, results), measured)
        if name in _RECOVERY_METRICS
        else measured
    )


def _failed_workloads(name: str, argument: str, results: Sequence[Result]) -> list[str]:
    """Return the workloads whose failed pods may decide the metric *name*."""
    failed = (fate.workload for result in results for fate in PODS.read(result.tables))
    return [workload for workload in failed if name != "without" or fnmatchcase(workload, argument)]


def _describe_runs(name: str, argument: str, results: Sequence[Result]) -> str:
    """Describe what the metric *name* measures in *results*."""
    scenario = results[0].case.scenario
    where = f"In {len(results)} runs of {scenario.name}" if results[1:] else f"In the run of {scenario.name}"
    rows = (row for result in results for row in PODS.read(result.tables)) if name == "without" else ()
    if failed := [row for row in rows if fnmatchcase(row.workload, argument)]:
        worst = max(failed, key=lambda row: row.without_s)
        end = ", ".join(filter(None, (worst.outcome, worst.cause and f"cause: {worst.cause}")))
        downtime = f"{human_duration(worst.without_s)} ({end})"
        return f"{where}, a pod of {worst.workload} is down for up to {downtime}, including startup."
    meaning = expectation.MEASURES[name][2].split(";")[0]
    for article in ("a matching", "the"):
        for noun in ("consensus group", "group", "Service", "CronJob", "channel", "alert", "receiver", "node"):
            meaning = meaning.replace(f"{article} {noun}", argument) if argument else meaning
    return f"{where}: {meaning}."


def _describe_uncertainty(verdict: ExpectationResult) -> str:
    """Name the uncertain input behind the observed value of *verdict*, such as inferred dependencies, or return ""."""
    if verdict.may_fail_s:
        first, *others = verdict.may_fail_s
        more = f" and {len(others)} more" if others else ""
        return f"the inferred dependencies of {first}{more}"
    return f"the scenario ({verdict.why_unknown})" if verdict.why_unknown else ""


def qualify_by_startup_time(subject: AuditSubject, workloads: Iterable[str], measured: Measurement) -> Measurement:
    """Reduce the recovery time *measured* to a lower bound if any of *workloads* has an assumed startup time."""
    value = measured.value
    assert isinstance(value, float | int | tuple)
    low_s, high_s = value if isinstance(value, tuple) else (value, value)
    pods = (next((pod for pod in matching_pods(subject, name) if pod.node), None) for name in dict.fromkeys(workloads))
    assumed_s = {
        pod.workload: time_s for pod in pods if pod and (time_s := _assumed_startup_s(subject, pod)) is not None
    }
    if measured.depends_on or not (assumed_s and 0 < high_s < math.inf):
        return measured
    open_input = f"how long {listed([*assumed_s], 2)} takes to start, which is not measured (podTimings)"
    return replace(measured, depends_on=open_input, bounds=(max(low_s - max(assumed_s.values()), 0.0), math.inf))


def _assumed_startup_s(subject: AuditSubject, pod: DesiredPod) -> float | None:
    """Return the startup time that is assumed for *pod*, or None if a snapshot or a measured Model value gives it."""
    model, state = subject.case.model, subject.placed.state
    timings = PodLifecycles(model.kubelet, model.pod_timings)
    evidence = find_start_evidence(state, timings, pod_top_owner(state, pod.row), pod.template)
    if evidence is StartEvidence.CONFIGURED and is_assumed(timings.source_of(pod.template)):
        return timings.configured_ready_s(pod.template)
    return None if evidence.is_known else 0.0


MEASURES = {
    name: MeasureSpec(_KINDS[unit], ("NAME",) if takes_name else (), meaning, partial(_measure_metric, name))
    for name, (takes_name, unit, meaning) in expectation.MEASURES.items()
    if name != expectation.SCRAPE_METRIC  # its table exists only if a Scenario expects it
    and name != "writes_lost"  # ``data`` measures it without a Scenario
}
