"""Define the metrics of a study, and read their values from a run."""

import copy
import re
from collections import ChainMap
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fnmatch import fnmatchcase
from typing import NamedTuple

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.questions.scenario.expectations import (
    ONGOING_AT_END,
    at_risk_remark,
    evaluate_expectations,
    observe,
)
from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.commands.failures.availability.availability import Availability, availability
from gxsim.commands.failures.availability.fault_tree.histories import YEAR_S
from gxsim.commands.failures.availability.subjects import PRODUCT, AvailabilitySubject
from gxsim.errors import ExpectationError
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.notes import Gap
from gxsim.model.base.table import AnyTable
from gxsim.model.spec.expectation import MEASURES, Expectation
from gxsim.model.spec.scenario import Scenario
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.results.health import UPTIME
from gxsim.util.units import listed
lazy from gxsim.traffic.results.tables import PATHS, PathRow

DOWNTIME, YEARLY = "downtime", "yearly_downtime"
DURATION, PERCENT, HOLDS = "duration", "percent", "holds"  # units; a comparison is 1 if it holds, else 0
METRIC_SPECS = {
    **MEASURES,
    DOWNTIME: (True, DURATION, "total downtime of the matching Services"),
    YEARLY: (True, DURATION, "mean yearly downtime, as in gxsim availability"),
}
HIGHER_IS_BETTER = ("answered", "fewest", "members", "ready", "succeeded", "tolerates_members", "tolerates_nodes")
DATA_PLANE_METRICS = {"traffic": ("answered(all)", "p99(all)"), "ledger": ("commit_p99(*)",)}
COMMON_METRICS = (f"{DOWNTIME}(*)", "without(*)")
REPLAY_METRICS = ("cost", "node_hours", "overload_time", "pending_time")
ENDLESS_QUEUE = "a queue grows without bound, and its requests count as failed"
_BARE_METRIC = re.compile(r"\w+\s*(\([^()]*\))?")


class MetricValue(NamedTuple):
    """The value of a metric in one run.

    *remark* says why it is unknown or may be optimistic. *target_exists* is False if the metric's argument matches
    nothing.
    """

    value: float | None
    remark: str = ""
    target_exists: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class StudyMetric:
    """A metric such as ``p99(all)``, or a whole comparison.

    A bare metric uses only the name and argument of *expectation*.
    """

    text: str
    unit: str
    expectation: Expectation
    is_higher_better: bool

    @classmethod
    def parse(cls, text: str) -> StudyMetric:
        """Parse a metric or a comparison. Raises ValueError with the fix."""
        text = text.strip()
        if not _BARE_METRIC.fullmatch(text):
            return cls(text=text, unit=HOLDS, expectation=Expectation.parse(text, METRIC_SPECS), is_higher_better=True)
        if re.match(r"quorum\b", text):
            raise ValueError(
                f"quorum is not a number; write {text} == kept, or {text.replace('quorum', 'quorum_lost', 1)}"
            )
        named = Expectation.parse(f"{text} <= 0", METRIC_SPECS)
        unit = METRIC_SPECS[named.measure][1].replace("delay", DURATION)
        return cls(text=text, unit=unit, expectation=named, is_higher_better=named.measure in HIGHER_IS_BETTER)

    @property
    def meaning(self) -> str:
        """A short description of the metric."""
        return "share of runs in which it is met" if self.unit == HOLDS else METRIC_SPECS[self.expectation.measure][2]

    @property
    def is_yearly(self) -> bool:
        """Whether the metric is a yearly downtime, which ignores the faults of the Scenario."""
        return self.expectation.measure == YEARLY

    def read_from_availability(self, result: Availability) -> MetricValue:
        """Read the metric from the *result* of the availability analysis."""
        try:
            return self._from_time(*yearly_downtime_s(result, self.expectation.argument))
        except LookupError as error:
            return MetricValue(None, str(error.args[0]), target_exists=False)

    def _from_time(self, time_s: float, remark: str) -> MetricValue:
        """Return *time_s* as the value or, for a comparison, whether it satisfies the comparison."""
        return MetricValue(float(self.expectation.holds(time_s)) if self.unit == HOLDS else time_s, remark)

    def read_from_run(self, tables: Mapping[str, AnyTable], excluded: Collection[str]) -> MetricValue:
        """Read the metric from the *tables* of a run. A ``downtime`` pattern skips the *excluded* Services."""
        name, argument = self.expectation.measure, self.expectation.argument
        try:
            if name == DOWNTIME:
                return self._from_time(*_downtime_s(tables, argument, excluded))
            if self.unit != HOLDS:
                return _read_metric(tables, name, argument)
            if name == "answered" and (share := _read_metric(tables, name, argument)).remark == ENDLESS_QUEUE:
                return share._replace(value=float(self.expectation.holds(share.value or 0.0)))
            (verdict,) = evaluate_expectations((self.expectation,), tables)
        except LookupError as error:
            return MetricValue(None, str(error.args[0]), target_exists=False)
        except ExpectationError as error:
            return MetricValue(None, error.cause, target_exists=False)
        remark = at_risk_remark([*verdict.may_fail_s]) if verdict.may_fail_s else verdict.why_unknown
        return MetricValue(float(verdict.holds), remark)


def _read_metric(tables: Mapping[str, AnyTable], name: str, argument: str) -> MetricValue:
    """Read the metric *name* for the objects that match *argument* from the *tables* of a run.

    The result has a remark if the value looks good only because something worse happens, such as a low p99 latency
    while many requests fail.
    """
    value, remark = observe(tables, name, argument)
    if name == "answered":
        paths = PATHS.build(map(_without_queued, PATHS.read(tables)))
        in_time, _ = observe(ChainMap({"paths": paths}, tables), name, argument)  # type: ignore[arg-type]  # only read
        if in_time != value:
            return MetricValue(in_time, ENDLESS_QUEUE)
    if name in ("p50", "p99"):
        path = argument if any(phase.path == argument for phase in PATHS.read(tables)) else argument.rpartition("/")[0]
        if (percent := observe(tables, "answered", path)[0]) is not None and percent < 99:
            remark = remark or f"only {percent:.3g}% of requests are answered"
    if name == "degraded" and observe(tables, "fewest", argument)[0] == 0:
        remark = remark or "time without any endpoint is not counted"
    return MetricValue(value, remark)


def _without_queued(phase: PathRow) -> PathRow:
    """Return a row of the ``paths`` table in which requests in an unbounded queue count as not answered."""
    queued = round(phase.sent * phase.endless_queue_percent / 100)
    return copy.replace(phase, answered=max(0, phase.answered - queued))


def _downtime_s(tables: Mapping[str, AnyTable], pattern: str, excluded: Collection[str]) -> tuple[float, str]:
    """Return the total downtime of the Services that match *pattern*, and a remark. Raises LookupError if none do."""
    rows = {row.object: row for row in UPTIME.read(tables) if row.kind == SERVICE}
    names = [name for name in rows if name == pattern or (fnmatchcase(name, pattern) and name not in excluded)]
    if not names:
        raise LookupError(f"no matching Service is up at the start; {suggest_name(pattern, sorted(rows))}")
    unrecovered, remark = set(ONGOING_AT_END["unavailable"](tables)), ""
    if down := [name for name in names if name in unrecovered or not rows[name].available_percent]:
        remark = f"{listed(down, 3)} {'are' if down[1:] else 'is'} still down at the end of the run"
    elif unsure := [name for name in names if rows[name].may_fail_s]:
        remark = at_risk_remark(unsure)
    return float(sum(rows[name].failing_s for name in names)), remark


def down_at_start(start: InputSummary) -> frozenset[str]:
    """Return the Services that are down before any fault."""
    return frozenset((*start.unready_services, *start.failing_services, *start.refused_services))


def build_start(case: Case) -> SimulationStart:
    """Build the initial state of *case*. Raises ScenarioError with file and line."""
    with case.located():
        return SimulationStart(case)


def summarize_start(start: SimulationStart) -> InputSummary:
    """Summarize the input and its dependencies at *start*. Raises ScenarioError."""
    with start.case.located():
        return summarise_input(start.case, start.state).with_dependencies(get_graph(start.state, start.case.model))


def default_metrics(scenario: Scenario, *, has_services: bool) -> list[StudyMetric]:
    """Return the default metrics for *scenario*: the user-facing ones first, then its expectations."""
    texts = [text for plane, metrics in DATA_PLANE_METRICS.items() if plane in scenario.data_plane for text in metrics]
    texts += REPLAY_METRICS if scenario.replay else ()
    texts += COMMON_METRICS if has_services else COMMON_METRICS[1:]
    texts += [expectation.text for expectation in scenario.expect]
    return [*map(StudyMetric.parse, dict.fromkeys(texts))]


class MeasuredRun(NamedTuple):
    """A *run*, the *observations* of its metrics, and the availability result if a metric is yearly.

    The *summary* describes the input, and the metrics rest on the *gaps*.
    """

    run: LazyRun
    observations: list[MetricValue]
    long_run: Availability | None
    summary: InputSummary
    gaps: tuple[Gap, ...]


def run_and_measure(
    case: Case, measures: Sequence[StudyMetric], excluded: Collection[str], *, earlier: SimulationStart | None = None
) -> MeasuredRun:
    """Simulate *case* and read *measures*, which replace its expectations. Raises ScenarioError.

    *earlier* is the start of a previous run to reuse, if that run differed only in faults and horizon.
    """
    scenario = replace(case.scenario, expect=tuple(measure.expectation for measure in measures))
    if all(measure.is_yearly for measure in measures):  # only the start of the run is read
        scenario = replace(scenario, faults=(), horizon_s=1.0, replay=False)
    with case.located():
        run = LazyRun(replace(case, scenario=scenario), earlier)
        # The *excluded* subjects stay out of the product even if they work here, so that all points measure the same.
        # Bare Service names apply to simulated runs only.
        subjects = set(excluded).difference(service.key for service in case.cluster.services)
        is_yearly = any(measure.is_yearly for measure in measures)
        yearly = availability(case, not_in_product=subjects) if is_yearly else None
        observations = [
            measure.read_from_availability(yearly)
            if yearly and measure.is_yearly
            else measure.read_from_run(run, excluded)
            for measure in measures
        ]
        summary = run.summarise()
        gaps = (*run.find_gaps(summary), *(yearly.beginning.touched_gaps if yearly else ()))
        return MeasuredRun(run, observations, yearly, summary, gaps)


# ---- yearly downtime -------------------------------------------------------------------------------------------------


class DowntimeBasis(NamedTuple):
    """The assumptions behind a yearly downtime: unmeasured *rates*, and workloads with and without a restore time."""

    rates: str = ""
    restored: Sequence[str] = ()
    unrestored: Sequence[str] = ()

    @classmethod
    def from_result(cls, answer: Availability) -> DowntimeBasis:
        """Extract the unmeasured failure rates, and which restore times are known, from an availability result."""
        restored = [workload for workload, is_known in answer.restores.items() if is_known]
        return cls(answer.unmeasured_rates, restored, sorted(answer.restores.keys() - restored))

    @property
    def rates_text(self) -> str:
        return self.rates or "only configured failure rates"


def availability_notes(result: Availability) -> Iterator[str]:
    """Yield the assumptions of an availability *result* that may differ between points."""
    yield f"yearly downtime uses {DowntimeBasis.from_result(result).rates_text}"
    down = listed(result.failing, 3) if result.failing else "nothing"
    yield f"{down} {'are' if result.failing[1:] else 'is'} already down"
    if result.product:
        yield f"overall downtime covers {listed([subject.key for subject in result.product], 3)}"


def yearly_downtime_s(result: Availability, name: str) -> tuple[float, str]:
    """Return the yearly downtime of the subject *name*, and a remark on why it may be longer.

    A subject that is down without any fault is down all year, and so is the product that includes it. Raises
    LookupError for an unknown or ambiguous name.
    """
    rows = {AvailabilitySubject(row.kind, row.subject).key: row for row in result.availability.records()}
    key = _resolve_subject(name, [*rows, *result.failing])
    if key not in rows or rows[key].left_out:
        return YEAR_S, ""
    minutes, remarks = rows[key].down_minutes, [*result.doubts]
    if key == PRODUCT and result.not_in_product:
        remarks.insert(0, f"overall downtime excludes {listed(result.not_in_product, 3)} (down in the baseline)")
    if (rows[key].may_be_down_minutes or 0.0) > minutes:
        remarks.append("inferred dependencies may add downtime")
    return 60 * minutes, "; ".join(remarks)


def _resolve_subject(name: str, keys: Collection[str]) -> str:
    """Resolve *name* to one of the subject *keys*. The kind, as in ``path checkout``, is needed only if ambiguous."""
    named = [name] if name in keys else [key for key in keys if key.endswith(f" {name}")]
    if not named:
        names = sorted({PRODUCT, *(key.rpartition(" ")[2] for key in keys)})
        raise LookupError(f"{name!r} is not a Service, path, consensus group or channel; {suggest_name(name, names)}")
    if named[1:]:
        raise LookupError(f"{name!r} is ambiguous; write {' or '.join(named)}")
    return named[0]
