"""What a Scenario can expect, as measures of its run."""

import math
from dataclasses import replace
from functools import partial

from gxsim.errors import ScenarioError
from gxsim.model import expectation
from gxsim.observe.expectations import Verdict, judge
from gxsim.statements.measure import Measure, Measured, not_measured
from gxsim.statements.quantities import DURATION, NUMBER, SHARE, TEXT
from gxsim.statements.subject import Subject
from gxsim.study.result import Result
from gxsim.study.simulate import simulate
from gxsim.units import listed

_KINDS = {"word": TEXT, "duration": DURATION, "delay": DURATION, "count": NUMBER, "percent": SHARE}


def played(subject: Subject) -> Result:
    """The run of its scenario; for ``Subject.once``."""
    return simulate(subject.case)


def _observed(name: str, subject: Subject, argument: str = "") -> Measured:
    kind, result, command = _KINDS[expectation.MEASURES[name][1]], subject.once(played), subject.command("run")

    def asked(comparison: str, value: float | str) -> Verdict:
        own = expectation.Expectation(text="", measure=name, argument=argument, comparison=comparison, value=value)
        try:
            return judge((own,), result.tables)[0]
        except ScenarioError as error:
            raise ValueError(error.problem.removeprefix(": ")) from None

    seen = asked(">=", "" if kind is TEXT else 0.0)
    if seen.why_unknown:
        return not_measured(f"The run does not say: {seen.why_unknown}.", lacking="the scenario", command=command)
    evidence = f"{name}({argument}) is {seen.observed_text} in the run of {result.case.scenario.name}."
    if isinstance(seen.observed, str):
        return Measured(value=seen.observed, evidence=evidence, command=command)
    value = seen.observed / 100 if kind is SHARE else seen.observed
    measured = Measured(value=value, evidence=evidence, command=command)
    for comparison, bounds in (("<=", (value, math.inf)), (">=", (0.0, value))):
        if doubt := _doubt(asked(comparison, seen.observed)):
            return replace(measured, depends_on=doubt, bounds=bounds)
    return measured


def _doubt(verdict: Verdict) -> str:
    """What keeps the value of a run from being a bound."""
    if verdict.may_fail_s:
        return f"the needs of {listed([*verdict.may_fail_s], 3)}, which are only inferred"
    return f"the scenario: {verdict.why_unknown}" if verdict.why_unknown else ""


MEASURES = {
    name: Measure(_KINDS[unit], ("NAME",) * takes_name, meaning, partial(_observed, name))
    for name, (takes_name, unit, meaning) in expectation.MEASURES.items()
}
