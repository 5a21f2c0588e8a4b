"""What a Scenario can expect, as measures of its run."""

import math
from collections.abc import Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.asked_pods import BY_SCHEDULER, matching_pods, placed_by, unless_input_lacks
from gxsim.analysis.audit.measures.start_ups import with_start_ups
from gxsim.analysis.audit.quantities import DURATION, NUMBER, SHARE, TEXT
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.scenario.expectations import Verdict, judge
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.simulate import simulate
from gxsim.errors import ExpectationError
from gxsim.model.spec import expectation
from gxsim.util.units import human_duration

_KINDS = {"word": TEXT, "duration": DURATION, "delay": DURATION, "count": NUMBER, "percent": SHARE}
SEEDS = 3  # of what hangs on chance, such as the phase of a probe or a tie of the scheduler; chosen
_WITHOUT_FAULTS = (  # the measures that say something of a run in which nothing is made to fail
    *("pending", "missing", "requests", "tolerates_members", "tolerates_nodes", "commit", "full"),
    *("ready", "not_ready", "not_ready_for", "members"),
    *("succeeded", "failed", "missed", "without_success", "completed_after"),
    *("p99", "answered", "attempts", "outbox", "projector_lag", "projection_age", "commit_p99"),
)
_UNTIL_BACK = ("without", "degraded", "unavailable", "no_endpoint", "quorum_lost")  # until a pod answers again
_ADDING_UP = (
    "restarts",
    "degraded",
    "undetected",
    "full",
    "stood_still",
    "without_success",
    "projector_lag",
    "projection_age",
)  # while they last


def played(subject: Subject) -> Result:
    """The run of its scenario; for ``Subject.once``."""
    return simulate(subject.case)


def played_with_seeds(subject: Subject) -> list[Result]:
    """The runs of ``gxsim run --runs``; the first alone without a fault, or with a data plane, which takes long."""
    scenario, first = subject.case.scenario, subject.once(played)
    further = range(1, SEEDS) if scenario.faults and not scenario.data_plane else ()
    return [first, *(simulate(subject.case, seed=scenario.seed + later) for later in further)]


def _played_longer(subject: Subject) -> Result:
    scenario = subject.case.scenario
    return simulate(replace(subject.case, scenario=replace(scenario, horizon_s=2 * scenario.horizon_s)))


def run_command(subject: Subject, results: Sequence[Result]) -> str:
    """The command that plays *results*; none without a Scenario, which it needs."""
    if subject.case.document is None:
        return ""
    return subject.command("run", *(("--runs", str(len(results))) if results[1:] else ()))


def open_placement(subject: Subject) -> str:
    """The placement, where gxsim chose it and it decides which pods the faults hit; else empty."""
    hits_places = any(fault.kind != "PodChaos" for fault in subject.case.scenario.faults)
    pods = (pod for pod in matching_pods(subject, "*") if pod.node)
    is_open = hits_places and any(placed_by(subject, pod) == BY_SCHEDULER for pod in pods)
    return "where the pods run, which a snapshot or a Placement provides" * is_open


def _observed(name: str, subject: Subject, argument: str = "") -> Measured:
    measured = _of_runs(name, subject, argument)
    return measured if measured.value is None else unless_input_lacks(subject, matching_pods(subject, "*"), measured)


def _of_runs(name: str, subject: Subject, argument: str) -> Measured:
    kind = _KINDS[expectation.MEASURES[name][1]]
    if not (subject.case.scenario.faults or name in _WITHOUT_FAULTS):
        return not_measured("No failure is simulated.", lacking="a failure: name a Scenario with faults under scenario")
    results = subject.once(played_with_seeds)
    command = run_command(subject, results)

    def asked(result: Result, comparison: str, value: float | str) -> Verdict:
        own = expectation.Expectation(text="", measure=name, argument=argument, comparison=comparison, value=value)
        try:
            return judge((own,), result.tables)[0]
        except ExpectationError as error:
            raise ValueError(error.cause) from None

    seen = [asked(result, ">=", "" if kind is TEXT else 0.0) for result in results]
    if why := next((one.why_unknown for one in seen if one.why_unknown), ""):
        return not_measured(f"The run is inconclusive: {why}.", lacking="the scenario", command=command)
    evidence, placed = _evidence(name, argument, results), open_placement(subject)
    if isinstance(seen[0].observed, str):
        words = " or ".join(sorted({str(one.observed) for one in seen}))
        chance = "chance" if len({str(run.observed) for run in seen}) > 1 else ""
        return Measured(value=words, evidence=evidence, command=command, depends_on=chance, holding_depends_on=placed)
    values = [float(one.observed) / (100 if kind is SHARE else 1) for one in seen]
    low, high = min(values), max(values)
    value = low if low == high else (low, high)
    measured = Measured(value=value, evidence=evidence, command=command, holding_depends_on=placed)
    for comparison, bounds in (("<=", (low, math.inf)), (">=", (0.0, high))):
        for result, one in zip(results, seen, strict=True):
            if doubt := _doubt(asked(result, comparison, one.observed)):
                return replace(measured, depends_on=doubt, bounds=bounds)
    if name in _ADDING_UP and values[0] and asked(subject.once(_played_longer), ">=", 0.0).observed != values[0]:
        return replace(measured, depends_on="the horizon, with which it grows", bounds=(low, math.inf))
    return with_start_ups(subject, _lost(name, argument, results), measured) if name in _UNTIL_BACK else measured


def _lost(name: str, argument: str, results: Sequence[Result]) -> list[str]:
    """The workloads whose lost pods may decide the measure *name*."""
    lost = (workload for result in results for workload in result.tables["pods"].columns["workload"])
    return [workload for workload in lost if name != "without" or fnmatchcase(workload, argument)]


def _evidence(name: str, argument: str, results: Sequence[Result]) -> str:
    """What happens in the runs, and what of it is measured."""
    scenario = results[0].case.scenario
    where = f"In {len(results)} runs of {scenario.name}" if results[1:] else f"In the run of {scenario.name}"
    rows = (row for result in results for row in result.tables["pods"].rows()) if name == "without" else ()
    if lost := [row for row in rows if fnmatchcase(row["workload"], argument)]:
        worst = max(lost, key=lambda row: row["without_s"])
        end = ", ".join(filter(None, (worst["outcome"], worst["cause"] and f"cause: {worst['cause']}")))
        away = f"{human_duration(worst['without_s'])} ({end})"
        return f"{where} a pod of {worst['workload']} is down for up to {away}, its start-up included."
    meaning = expectation.MEASURES[name][2].split(";")[0]
    for article in ("a matching", "the"):
        for noun in ("consensus group", "group", "Service", "CronJob", "channel", "alert", "receiver", "node"):
            meaning = meaning.replace(f"{article} {noun}", argument) if argument else meaning
    return f"{where}: {meaning}."


def _doubt(verdict: Verdict) -> str:
    """What keeps the value of a run from being a bound."""
    if verdict.may_fail_s:
        first, *others = verdict.may_fail_s
        return f"the inferred dependencies of {first}" + f" and {len(others)} more" * bool(others)
    return f"the scenario: {verdict.why_unknown}" if verdict.why_unknown else ""


MEASURES = {
    name: Measure(_KINDS[unit], ("NAME",) * takes_name, meaning, partial(_observed, name))
    for name, (takes_name, unit, meaning) in expectation.MEASURES.items()
    if name != expectation.OF_SCRAPES  # its table is made only for a Scenario that expects it
}
