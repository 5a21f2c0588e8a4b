"""What a study measures of each run: the measures of expectations, comparisons, and the downtime of Services."""

import re
from collections import ChainMap
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import Any, NamedTuple

from gxsim.analysis.availability.availability import Availability
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.runner import Start
from gxsim.analysis.scenario.expectations import LASTING, judge, may_fail_remark, observe
from gxsim.analysis.scenario.simulate import LeanRun
from gxsim.analysis.sweep.long_run import long_run, yearly_downtime_s
from gxsim.errors import ExpectationError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import unknown_name
from gxsim.model.base.table import Table
from gxsim.model.spec.expectation import MEASURES, Expectation
from gxsim.model.spec.scenario import Scenario
from gxsim.simulation.dependencies.build import graph_of
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.util.units import listed

DOWNTIME, YEARLY = "downtime", "yearly_downtime"
DURATION, PERCENT, HOLDS = "duration", "percent", "holds"  # units; a comparison gives 1 if it holds, else 0
KNOWN = {
    **MEASURES,
    DOWNTIME: (True, DURATION, "total downtime of the matching Services"),
    YEARLY: (True, DURATION, "mean yearly downtime, as in gxsim availability"),
}
HIGHER_IS_BETTER = ("answered", "fewest", "members", "ready", "succeeded", "tolerates_members", "tolerates_nodes")
OF_DATA_PLANE = {"traffic": ("answered(all)", "p99(all)"), "ledger": ("commit_p99(*)",)}
OF_EVERY_RUN = (f"{DOWNTIME}(*)", "without(*)")
ENDLESS_QUEUE = "a queue grows without bound, and its requests count as failed"
_FIGURE = re.compile(r"\w+\s*(\([^()]*\))?")


class Observation(NamedTuple):
    """A measure in one run. The *remark* says why it is unknown or may be worse; *is_named*: its object exists."""

    value: float | None
    remark: str = ""
    is_named: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class Measure:
    """A figure such as ``p99(all)``, or a comparison; of the *expectation* of a figure only name and argument count."""

    text: str
    unit: str
    expectation: Expectation
    is_higher_better: bool

    @classmethod
    def parse(cls, text: str) -> "Measure":
        """Raises ValueError with what to write instead."""
        text = text.strip()
        if not _FIGURE.fullmatch(text):
            return cls(text=text, unit=HOLDS, expectation=Expectation.parse(text, KNOWN), is_higher_better=True)
        if re.match(r"quorum\b", text):
            raise ValueError(
                f"quorum is not a number; write {text} == kept, or {text.replace('quorum', 'quorum_lost', 1)}"
            )
        named = Expectation.parse(f"{text} <= 0", KNOWN)
        unit = KNOWN[named.measure][1].replace("delay", DURATION)
        return cls(text=text, unit=unit, expectation=named, is_higher_better=named.measure in HIGHER_IS_BETTER)

    @property
    def meaning(self) -> str:
        """What it is, in words."""
        return "share of runs in which it is met" if self.unit == HOLDS else KNOWN[self.expectation.measure][2]

    @property
    def is_yearly(self) -> bool:
        """Whether it is one of the long run, in which the faults of the scenario do not happen."""
        return self.expectation.measure == YEARLY

    def of_long_run(self, answer: Availability) -> Observation:
        """Its value in *answer*."""
        try:
            return self._of_time(*yearly_downtime_s(answer, self.expectation.argument))
        except LookupError as error:
            return Observation(None, str(error.args[0]), is_named=False)

    def _of_time(self, time_s: float, remark: str) -> Observation:
        return Observation(float(self.expectation.holds(time_s)) if self.unit == HOLDS else time_s, remark)

    def of_run(self, tables: Mapping[str, Table], left_out: Collection[str]) -> Observation:
        """Its value in the run with *tables*; a pattern of downtime does not match the Services that are *left out*."""
        name, argument = self.expectation.measure, self.expectation.argument
        try:
            if name == DOWNTIME:
                return self._of_time(*_downtime_s(tables, argument, left_out))
            if self.unit != HOLDS:
                return _figure(tables, name, argument)
            if name == "answered" and (share := _figure(tables, name, argument)).remark == ENDLESS_QUEUE:
                return share._replace(value=float(self.expectation.holds(share.value or 0.0)))
            (verdict,) = judge((self.expectation,), tables)
        except LookupError as error:
            return Observation(None, str(error.args[0]), is_named=False)
        except ExpectationError as error:
            return Observation(None, error.cause, is_named=False)
        remark = may_fail_remark([*verdict.may_fail_s]) if verdict.may_fail_s else verdict.why_unknown
        return Observation(float(verdict.holds), remark)


def _figure(tables: Mapping[str, Table], name: str, argument: str) -> Observation:
    """The measure *name*, with a remark where it looks good only because something worse happens."""
    value, remark = observe(tables, name, argument)
    if name == "answered":
        paths = tables["paths"].schema.table(map(_without_queued, tables["paths"].rows()))
        in_time, _ = observe(ChainMap({"paths": paths}, tables), name, argument)  # type: ignore[arg-type]  # only read
        if in_time != value:
            return Observation(in_time, ENDLESS_QUEUE)
    if name == "p99":
        path = argument if argument in tables["paths"].columns["path"] else argument.rpartition("/")[0]
        if (percent := observe(tables, "answered", path)[0]) is not None and percent < 99:
            remark = remark or f"only {percent:.3g}% of requests are answered"
    if name == "degraded" and observe(tables, "fewest", argument)[0] == 0:
        remark = remark or "time without any endpoint is not counted"
    return Observation(value, remark)


def _without_queued(phase: dict[str, Any]) -> dict[str, Any]:
    return phase | {"answered": max(0, phase["answered"] - round(phase["sent"] * phase["endless_queue_percent"] / 100))}


def _downtime_s(tables: Mapping[str, Table], pattern: str, left_out: Collection[str]) -> tuple[float, str]:
    rows = {row["object"]: row for row in tables["uptime"].rows() if row["kind"] == SERVICE}
    names = [name for name in rows if name == pattern or (fnmatchcase(name, pattern) and name not in left_out)]
    if not names:
        raise LookupError(f"no matching Service is up at the start; {unknown_name(pattern, sorted(rows))}")
    lasting, remark = set(LASTING["unavailable"](tables)), ""
    if down := [name for name in names if name in lasting or not rows[name]["available_percent"]]:
        remark = f"{listed(down, 3)} {'are' if down[1:] else 'is'} still down at the end of the run"
    elif unsure := [name for name in names if rows[name]["may_fail_s"]]:
        remark = may_fail_remark(unsure)
    return float(sum(rows[name]["failing_s"] for name in names)), remark


def down_at_start(start: Beginning) -> frozenset[str]:
    """The Services that fail before any fault."""
    return frozenset((*start.unready_services, *start.failing_services, *start.refused_services))


def start_of(case: Case) -> Start:
    """*case* when its clock starts; raises ScenarioError with file and line."""
    with case.located():
        return Start(case)


def beginning_of(start: Start) -> Beginning:
    """What there is to say of *start*; raises ScenarioError."""
    with start.case.located():
        return beginning(start.case, start.state).with_needs(graph_of(start.state, start.case.model))


def main_measures(scenario: Scenario, *, has_services: bool) -> list[Measure]:
    """The figures that say most of a run of *scenario*, what users feel first; then its expectations."""
    texts = [text for plane, own in OF_DATA_PLANE.items() if plane in scenario.data_plane for text in own]
    texts += [*OF_EVERY_RUN[not has_services :], *(one.text for one in scenario.expect)]
    return [*map(Measure.parse, dict.fromkeys(texts))]


class Measured(NamedTuple):
    """A *run*, the *observations* of its measures, and the *long_run* if one of them is yearly."""

    run: LeanRun
    observations: list[Observation]
    long_run: Availability | None


def measured(
    case: Case, measures: Sequence[Measure], left_out: Collection[str], *, earlier: Start | None = None
) -> Measured:
    """The run of *case*, in which *measures* stand for its expectations, and their values. Raises ScenarioError."""
    scenario = replace(case.scenario, expect=tuple(measure.expectation for measure in measures))
    if all(measure.is_yearly for measure in measures):  # only the start of the run is read
        scenario = replace(scenario, faults=(), horizon_s=1.0)
    with case.located():
        run = LeanRun(replace(case, scenario=scenario), earlier)
        years = long_run(case, left_out) if any(measure.is_yearly for measure in measures) else None
        seen = [one.of_long_run(years) if years and one.is_yearly else one.of_run(run, left_out) for one in measures]
        return Measured(run, seen, years)
