"""Measure and judge objectives such as ``p99(all) < 600ms`` and ``answered(checkout, node) >= 99.9%``.

A value is that of the Scenario's measure of the same name, in the steady state. A bound decides only if it lies outside
the value's 95% confidence interval. With a node down, it must hold for one node of each class.
"""

import math
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import Annotated, NamedTuple

from msgspec import structs

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.exceptions import ExceptionTracker
from gxsim.analysis.failures.targets.judge import Status
from gxsim.analysis.questions.latency.steady_state import P99_REQUESTS, SteadyState
from gxsim.analysis.questions.latency.trace_comparison import (
    compare_with_traces,
    find_unchecked_cpu_limits,
    find_unmeasured_dependencies,
    find_unproven_steps,
    has_unmatched_names,
    is_as_traced,
)
from gxsim.analysis.questions.scenario.expectations import MEASURERS, NotMeasurable
from gxsim.analysis.questions.scenario.request_rates import Rate
from gxsim.analysis.questions.scenario.traffic_problems import all_users
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.input_limits import LIMIT_FACTOR, RAISE_LIMIT_HINT
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import ANSWERED, Accepted, Disruption, select_paths
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.results.overloads import Shortage
from gxsim.traffic.results.tables import PATHS, QUANTILES, PathRow
from gxsim.traffic.simulated import Traffic
from gxsim.util.units import counted, listed

PATH_PREFIX = "path/"  # in findings and exceptions
RULE, OUTAGE_RULES = "expectation", ("node-loss", "single-point")  # in exceptions
CLOSE_CALL_REQUESTS = 8 * P99_REQUESTS  # for a bound that a first run does not decide
# Assumed: without a confidence interval, a percentile with this many requests above it is right within this factor.
MIN_TAIL_REQUESTS, ROUGH_FACTOR = 10, 2.0
MAX_FAILED_NODES = 30 * LIMIT_FACTOR  # that are simulated for one objective
COLUMNS = {"p50": "p50_s", "p99": "observed_p99_s"}  # those that the measures read
NO_PATHS = "it needs traces, or a Model with paths and a rate"


class ObjectiveRow(Row, frozen=True):
    """Objectives on latency and success, each with its value."""

    objective: Annotated[str, "The objective as written", "Objective"]
    status: Annotated[str, "met, accepted (by an exception), undecided or violated", "Status"]
    value: Annotated[float | None, "Seconds or percent; infinite: requests stop or queue without bound; empty: unknown"]
    low: Annotated[float | None, "Lower bound of its 95% confidence interval"]
    high: Annotated[float | None, "Upper bound of its 95% confidence interval"]
    failed_node: Annotated[str, "The node that is down, for an objective with a failure"]
    why_undecided: Annotated[str, "What is missing for a decision"]


OBJECTIVES = TableSchema.of(ObjectiveRow, "objectives", given_by=("gxsim paths",))


class Estimate(NamedTuple):
    """A ``value`` in seconds or percent, with its 95% confidence interval."""

    value: float
    low: float
    high: float

    def exceeds(self, other: Estimate) -> bool:
        """Return True if this is higher than *other* by more than the sampling error of both."""
        return self.low > other.high


@dataclass(frozen=True, slots=True, kw_only=True)
class ObjectiveResult:
    """The ``status`` of an ``objective``, and its ``estimate`` unless that is unknown.

    ``failed_node`` is the worst of the ``simulated_nodes``, and takes all pods of the ``lost_steps`` with it. An
    undecided objective either ``is_close_call``, within the sampling error of its bound, or lacks what ``why_unknown``
    says. ``cause`` is the limit that delays the requests of a violated objective most.
    """

    objective: Expectation
    status: Status
    estimate: Estimate | None = None
    failed_node: str = ""
    simulated_nodes: tuple[int, ...] = ()
    lost_steps: tuple[str, ...] = ()
    why_unknown: str = ""
    cause: Shortage | None = None
    exception: Accepted | None = None

    @property
    def name(self) -> str:
        """The object that findings and exceptions name, such as ``path/all``."""
        return PATH_PREFIX + self.objective.argument

    @property
    def verdict(self) -> Verdict:
        """DEGRADED for a violation with all nodes up, AT_RISK for one that takes a failure."""
        if self.status is Status.VIOLATED:
            return Verdict.AT_RISK if self.objective.failure else Verdict.DEGRADED
        return Verdict.UNKNOWN if self.status is Status.UNDECIDED else Verdict.OK

    @property
    def is_close_call(self) -> bool:
        return self.status is Status.UNDECIDED and not self.why_unknown

    @property
    def value_text(self) -> str:
        """The value in its unit, such as ``440ms`` or ``99.95%``."""
        if self.estimate is None:
            return "unknown"
        value = self.estimate.value
        if self.objective.measure == ANSWERED:
            steps = 1000 if value >= 99 else 10  # rounded down, so that 100% means all
            return f"{math.floor(steps * value + 1e-9) / steps:g}%"
        if math.isinf(value):
            return "down" if self.lost_steps else "unbounded"
        return f"{1000 * value:.3g}ms" if value < 0.9995 else f"{value:,.2f}".rstrip("0").rstrip(".") + "s"

    def describe(self) -> str:
        """Give the value with its circumstances, such as ``1.2s without worker-2``."""
        if self.estimate is None:
            return self.why_unknown
        if self.lost_steps and math.isinf(self.estimate.value):
            return f"losing {self.failed_node} takes down {listed(self.lost_steps, 2)}"
        text = f"{self.value_text} without {self.failed_node}" if self.failed_node else self.value_text
        if self.lost_steps:
            text += f", which takes down {listed(self.lost_steps, 2)}"
        if self.status is Status.UNDECIDED:
            text += f", but {self.why_unknown}" if self.why_unknown else ", within sampling error of the bound"
        return text


def build_objective_table(results: Iterable[ObjectiveResult]) -> Table[ObjectiveRow]:
    """Build the table ``objectives``."""
    return OBJECTIVES.build(
        ObjectiveRow(
            objective=result.objective.text,
            status=str(result.status),
            **(result.estimate._asdict() if result.estimate else dict.fromkeys(Estimate._fields)),
            failed_node=result.failed_node,
            why_undecided="sampling error" if result.is_close_call else result.why_unknown,
        )
        for result in results
    )


class ObjectiveMeter:
    """Measures objectives on *case*, simulating each situation once and only when it is needed.

    *state* and *rate* are as for ``SteadyState``. The *exceptions* that apply are marked as used. *today* is the meter
    of the cluster that the traces were recorded on, by default that of ``case.as_traced``.
    """

    def __init__(
        self,
        case: Case,
        state: ClusterState | None = None,
        *,
        rate: Rate = None,
        exceptions: ExceptionTracker | None = None,
        today: ObjectiveMeter | None = None,
    ):
        self.case, self.exceptions, self._state, self._rate = case, exceptions, state, rate
        if today is None and case.as_traced and (rate or not is_as_traced(case)):
            today = ObjectiveMeter(replace(case.as_traced, as_traced=case.as_traced).with_seed(case.scenario.seed))
        self.today: ObjectiveMeter = today or self

    @property
    def has_requests(self) -> bool:
        """True if the rate of requests is known. Their paths may be derived."""
        return bool(self.case.model.populations or self._rate)

    @cached_property
    def steady(self) -> SteadyState:
        """The cluster at rest. It requires ``has_requests``, and raises ScenarioError if no path can be simulated."""
        return SteadyState(self.case, self._state, self._rate)

    def list_paths(self, objective: Expectation) -> list[str]:
        """List the paths whose requests *objective* covers. Like ``steady``, it requires a valid Model."""
        return select_paths(objective, [path.name for path in self.steady.case.model.paths if path.share > 0])

    def judge(self, objective: Expectation) -> ObjectiveResult:
        """Measure *objective* and decide it. More requests are simulated if the first run does not suffice."""
        result = self.measure(objective)
        if result.is_close_call:
            result = self.measure(objective, CLOSE_CALL_REQUESTS)
        if result.estimate:
            why_unknown = self.today.contradiction
            if not why_unknown and result.status is not Status.VIOLATED:
                why_unknown = result.why_unknown or self._find_unproven(result)
            if why_unknown:
                result = replace(result, status=Status.UNDECIDED, why_unknown=why_unknown)
        if result.status is Status.VIOLATED and not result.lost_steps:
            result = replace(result, cause=self.find_binding(result))
        if self.exceptions and result.status in (Status.VIOLATED, Status.UNDECIDED):
            failure = Disruption(objective.failure) if objective.failure else None
            if exception := self.exceptions.use(self.exceptions.match([result.name], [RULE], failure)):
                return replace(result, status=Status.ACCEPTED, exception=exception)
        return result

    def measure(
        self, objective: Expectation, requests: int = P99_REQUESTS, *, until_missed: bool = False
    ) -> ObjectiveResult:
        """Compare *objective* with runs of so many *requests*, whatever the traces say.

        With *until_missed*, the first node that does not surely meet it stands for the worst.
        """
        unknown = ObjectiveResult(objective=objective, status=Status.UNDECIDED, why_unknown=NO_PATHS)
        if not self.has_requests:
            return unknown
        try:
            if objective.failure:
                return self._measure_without_worst_node(objective, requests, until_missed=until_missed)
            return _judge_table(objective, self.steady.run(None, requests).paths)
        except ScenarioError as error:
            return replace(unknown, why_unknown=str(error))

    def _measure_without_worst_node(
        self, objective: Expectation, requests: int, *, until_missed: bool
    ) -> ObjectiveResult:
        """Simulate the failure of one node of each class, and return the worst result.

        A stopped path has no finite latency. If an exception accepts that outage, only the other paths count.
        """
        steady, paths = self.steady, self.list_paths(objective)
        results, exception, skipped = dict[int, ObjectiveResult](), None, 0
        for node, stopped in steady.list_distinct_nodes(paths):
            lost = steady.list_lost(node, paths) if stopped else {}
            exceptions = [self._accept_outage([step, *map(str, refs)]) for step, refs in lost.items()]
            is_accepted = bool(exceptions) and all(exceptions)
            if is_accepted and (objective.measure == ANSWERED or len(stopped) == len(paths)):
                exception = exceptions[0]
                continue
            if len(results) == MAX_FAILED_NODES:
                skipped += 1
                continue
            table = steady.run(node).paths
            if _judge_table(objective, table).is_close_call:
                table = steady.run(node, requests).paths
            result = _judge_table(objective, table)
            if not is_accepted and any(_is_stopped(table, path) for path in stopped):  # no standby has taken over
                if objective.measure != ANSWERED:
                    result = _decide(objective, Estimate(math.inf, math.inf, math.inf))
                result = replace(result, lost_steps=tuple(lost))
            results[node] = replace(result, failed_node=steady.start.state.nodes[node].name)
            if (until_missed and result.status is not Status.MET) or (
                result.lost_steps and result.status is Status.VIOLATED
            ):
                break
        if not results:
            why = "exceptions accept the outage that each node failure causes"
            return ObjectiveResult(objective=objective, status=Status.ACCEPTED, why_unknown=why, exception=exception)
        worst = replace(max(results.values(), key=_rank), simulated_nodes=tuple(results))
        if skipped and worst.status is not Status.VIOLATED:
            why = f"{counted(skipped, 'other node failure')} went unsimulated{RAISE_LIMIT_HINT}"
            return replace(worst, status=Status.UNDECIDED, why_unknown=why)
        return worst

    def _accept_outage(self, names: Sequence[str]) -> Accepted | None:
        """Return the exception that accepts that a node failure takes down the object with these *names*, if any."""
        if self.exceptions is None:
            return None
        return self.exceptions.use(self.exceptions.match(names, OUTAGE_RULES, Disruption.NODE), 0.0)

    def find_binding(self, result: ObjectiveResult) -> Shortage | None:
        """Return the limit that delays the requests of *result* most, if it has an estimate and a limit is known."""
        if result.estimate is None:
            return None
        node = self.steady.start.state.node_index[result.failed_node] if result.failed_node else None
        return self.steady.find_binding(self.steady.run(node), self.list_paths(result.objective), node)

    @cached_property
    def contradiction(self) -> str:
        """Why the traces do not support the simulation of this unchanged cluster, or an empty string."""
        if not self.case.as_traced:
            return ""
        run = self.steady.run()
        comparison = compare_with_traces(run.traffic, run.paths, run.traffic, run.paths)
        if comparison.mismatch:
            return "the simulation does not match the traces (see gxsim paths)"
        if comparison.has_few_traces or comparison.has_many_errors:
            return "too few traces show successful requests (see gxsim paths)"
        return ""

    def _find_unproven(self, result: ObjectiveResult) -> str:
        """Say which limit may make *result* worse than simulated, because the traces do not show it."""
        if not self.case.as_traced or (self.today is self and not result.failed_node):
            return ""
        if why_unknown := self.find_unmeasured(result):
            return why_unknown
        limited, unproven, today = set[str](), set[str](), self.today.steady.run().traffic
        for traffic in self._list_traffic(result):
            limited.update(find_unchecked_cpu_limits(traffic, self.steady.start.state))
            unproven.update(find_unproven_steps(traffic, today))
        steps = self.steady.list_steps(self.list_paths(result.objective))
        if limited & steps:
            return _describe_missing_usage(limited & steps)
        if unproven & steps:
            return f"the workers of {listed(sorted(unproven & steps), 2)} are unknown"
        return ""

    def find_unmeasured(self, result: ObjectiveResult) -> str:
        """Say which program that *result* rests on has no known limits at all, or return an empty string."""
        if not self.case.as_traced:
            return ""
        state, today = self.steady.start.state, self.today.steady
        if has_unmatched_names(get_graph(today.start.state, today.case.model).notes):
            return "some traced programs match no workload (see gxsim paths)"
        unmeasured = set[str]()
        for traffic in self._list_traffic(result):
            unmeasured.update(find_unmeasured_dependencies(traffic, state, today.run().traffic, today.start.state))
        unmeasured &= self.steady.list_steps(self.list_paths(result.objective))
        return _describe_missing_usage(unmeasured) if unmeasured else ""

    def _list_traffic(self, result: ObjectiveResult) -> list[Traffic]:
        return [self.steady.run(node).traffic for node in result.simulated_nodes or (None,)]


def _describe_missing_usage(steps: Iterable[str]) -> str:
    return f"the CPU usage of {listed(sorted(steps), 2)} is unknown; add it with -f"


def _judge_table(objective: Expectation, paths: Table[PathRow]) -> ObjectiveResult:
    """Decide *objective* by the table *paths* of a steady run."""
    try:
        return _decide(objective, _estimate(objective, paths))
    except (LookupError, NotMeasurable) as error:
        return _leave_undecided(objective, error)


def judge_run(expectation: Expectation, paths: Table[PathRow]) -> ObjectiveResult:
    """Decide an *expectation* of a Scenario by the table *paths* of its run, without a margin, as ``run`` does."""
    try:
        value = MEASURERS[expectation.measure]({paths.name: paths}, expectation)
    except (LookupError, NotMeasurable) as error:
        return _leave_undecided(expectation, error)
    return _decide(expectation, Estimate(value, value, value))


def _leave_undecided(objective: Expectation, error: Exception) -> ObjectiveResult:
    return ObjectiveResult(objective=objective, status=Status.UNDECIDED, why_unknown=str(error.args[0]))


def _decide(objective: Expectation, estimate: Estimate) -> ObjectiveResult:
    status = Status.MET if objective.holds(estimate.value) else Status.VIOLATED
    if objective.holds(estimate.low) != objective.holds(estimate.high):
        status = Status.UNDECIDED
    if objective.ambiguity and status is not Status.VIOLATED:
        return ObjectiveResult(
            objective=objective, status=Status.UNDECIDED, estimate=estimate, why_unknown=objective.ambiguity
        )
    return ObjectiveResult(objective=objective, status=status, estimate=estimate)


def _rank(result: ObjectiveResult) -> tuple[Status, float]:
    value = result.estimate.value if result.estimate else 0.0
    return result.status, -value if result.objective.measure == ANSWERED else value


def _is_stopped(paths: Table[PathRow], path: str) -> bool:
    """Return True if most requests on *path* fail for another reason than load."""
    users = all_users(paths)
    rows = [row for row in paths.records() if row.path == path and row.population in users]
    return any(2 * (row.answered + row.excess) < row.sent for row in rows)


def _estimate(objective: Expectation, paths: Table[PathRow]) -> Estimate:
    """Apply the Scenario's measure to *paths*, and to copies that have the ends of each confidence interval."""
    measure, rows = MEASURERS[objective.measure], paths.records()
    if objective.measure != ANSWERED:
        rows = [_without_successes_as_endless(row) for row in rows]
    value = measure({paths.name: PATHS.build(rows)}, objective)
    low, high = (
        measure({paths.name: PATHS.build(_at_bound(row, objective.measure, side) for row in rows)}, objective)
        for side in ("low", "high")
    )
    return Estimate(float(value), float(min(low, value)), float(max(high, value)))


def _without_successes_as_endless(row: PathRow) -> PathRow:
    """Give a row in which every request fails an infinite latency, where the measure would have none."""
    if not row.sent or row.answered:
        return row
    return structs.replace(row, p50_s=math.inf, observed_p99_s=math.inf)


def _at_bound(row: PathRow, measure: str, side: str) -> PathRow:
    """Return *row* with the value that *measure* reads at the low or the high *side* of its confidence interval."""
    if measure == ANSWERED:
        percent = row.answered_high_percent if side == "high" else row.answered_low_percent
        return (
            row if percent is None or percent == 100 else structs.replace(row, answered=int(row.sent * percent / 100))
        )
    _, low_s, high_s = row.get_quantile_s(measure)
    value_s, bound_s = getattr(row, COLUMNS[measure]), high_s if side == "high" else low_s
    if bound_s is None and value_s is not None and math.isfinite(value_s):
        is_rough = row.answered * (1 - QUANTILES[measure]) >= MIN_TAIL_REQUESTS
        factor = ROUGH_FACTOR if is_rough else math.inf
        bound_s = value_s * factor if side == "high" else value_s / factor
    return structs.replace(row, **{COLUMNS[measure]: value_s if bound_s is None else bound_s})
