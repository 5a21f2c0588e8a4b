"""Check a Scenario's expectations, such as ``unavailable(shop/*) < 90s``, against the tables of its run.

``MEASURERS`` maps each measure to a function of the tables and the expectation. The expectation's argument is a glob
pattern, and a measure reports the worst or the total of the matching objects. These functions raise LookupError if
nothing matches, which is an error in the Scenario, and ``NotMeasurable`` if the value is unknown.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import partial
from operator import attrgetter
from typing import Any

from msgspec import structs

from gxsim.analysis.failures.targets.applications import matches_pattern
from gxsim.analysis.questions.scenario.alert_delays import (
    DelayGetter,
    cause_times_s,
    get_firing_delay_s,
    get_notification_delay_s,
    include_missed_failures,
    longest_bounds_s,
    soonest_bounds_s,
)
from gxsim.analysis.questions.scenario.data_loss import WRITES_LOST
from gxsim.analysis.questions.scenario.downtimes import DOWNTIMES, PAUSES, reads_downtimes
from gxsim.analysis.questions.scenario.quorum_tables import CONSENSUS_GROUPS
from gxsim.errors import ExpectationError, raise_all
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.notes import UNKNOWN
from gxsim.model.base.table import AnyTable, Row, TableSchema
from gxsim.model.k8s.names import namespace_in
from gxsim.model.prometheus.alert_verdicts import ALWAYS, MISSES, PENDING, WITHOUT_NEED
from gxsim.model.spec.expectation import MEASURES, NEVER, Expectation
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, SERVICE
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.reasons.causes import ADMISSION_CAUSES, Cause, format_cause
from gxsim.simulation.results.consensus import LEADERS, WRITE_GAPS
from gxsim.simulation.results.cron_jobs import CRON_JOBS, CronJobRow
from gxsim.simulation.results.disks import FULL_DISKS
from gxsim.simulation.results.events import EVENTS
from gxsim.simulation.results.health import FAILING, HEALTH
from gxsim.simulation.results.jobs import COMPLETE, FAILED, JOBS, RUNNING, WAITING, JobOutcomeRow
from gxsim.simulation.results.lags import PROJECTIONS
from gxsim.simulation.results.nodes import GIVE_DISK_SIZE, NODES, NodeLoadRow
from gxsim.simulation.results.pods import NOT_RECOVERED, PODS
from gxsim.simulation.results.quorum import QUORUM
from gxsim.simulation.results.replay import SUMMARY, ReplaySummaryRow
from gxsim.simulation.results.scope import NamespaceScope
from gxsim.simulation.results.services import SERVICE_INTERVALS, SERVICES, ServiceEndpointsRow, ServiceIntervalRow
from gxsim.simulation.results.unrecovered import UNRECOVERED, UnrecoveredRow
from gxsim.simulation.results.volumes import VOLUMES
from gxsim.simulation.results.workloads import NODE_LOSSES, WORKLOADS
from gxsim.util.kernels.intervals import total_duration_s
from gxsim.util.units import human_duration, listed
lazy from gxsim.fabric.tables import LEDGER, LEDGER_CLIENTS, LEDGER_LATENCY, LEDGER_PAUSES, LedgerChannelRow
lazy from gxsim.monitoring.diagnosis.alert_tables import (
    ALERTS,
    FAILURES,
    RECEIVERS,
    RULES,
    SILENT,
    AlertRow,
    SilentRuleRow,
)
lazy from gxsim.monitoring.diagnosis.target_table import SCRAPE_TARGETS
lazy from gxsim.traffic.results.tables import PATHS, PathRow

Tables = Mapping[str, AnyTable]
Span = tuple[float, float]
NOTHING_SENT = "no such request was sent; give the users in the Model a rate above 0"


class NotMeasurable(Exception):
    """The input or the run does not determine a measure. The message says what is missing."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ExpectationResult:
    """The outcome of one expectation. An unknown value never holds, and ``why_unknown`` says what is missing.

    ``may_fail_s`` has the time at risk of each object that would violate the expectation if that time counted as
    downtime. ``assumed_run_s`` has the assumed run times of the Jobs and CronJobs that the outcome depends on.
    """

    expectation: Expectation
    observed: float | str
    holds: bool
    why_unknown: str = ""
    may_fail_s: Mapping[str, float] = field(default_factory=dict, hash=False)
    assumed_run_s: Mapping[str, float] = field(default_factory=dict, hash=False)

    @property
    def observed_text(self) -> str:
        """The observed value, formatted in the measure's unit."""
        unit = MEASURES[self.expectation.measure][1]
        if isinstance(self.observed, str):
            return self.observed
        if self.expectation.measure == "writes_lost" and math.isinf(self.observed):
            return "all"
        if unit == "delay":
            return NEVER if math.isinf(self.observed) else human_duration(self.observed)
        return {"duration": human_duration, "percent": "{:.1f}%".format}.get(unit, "{:g}".format)(self.observed)


def evaluate_expectations(
    expectations: tuple[Expectation, ...],
    tables: Tables,
    scope: NamespaceScope | None = None,
    *,
    measures: Container[str] = MEASURES,
) -> tuple[ExpectationResult, ...]:
    """Evaluate each expectation against *tables*. Raise ScenarioError if one matches no object.

    Expectations that are not among *measures*, or that match nothing in *scope*, are skipped. One that holds for the
    whole cluster, such as ``moved == 10``, holds for every namespace.
    """
    verdicts, errors = [], []
    for position, expectation in enumerate(expectations):
        if expectation.measure not in measures:
            continue
        try:
            verdict = _evaluate(tables, expectation)
        except LookupError as error:
            errors.append(ExpectationError(f"expect[{position}]", f"{expectation.text}: ", str(error.args[0])))
            continue
        if scope is None or not scope.namespace:
            verdicts.append(verdict)
            continue
        with suppress(LookupError):
            scoped_verdict = _evaluate(_scoped_tables(tables, scope, expectation), expectation)
            verdicts.append(verdict if verdict.holds and not scoped_verdict.holds else scoped_verdict)
    raise_all(errors)
    return tuple(verdicts)


def _scoped_tables(tables: Tables, scope: NamespaceScope, expectation: Expectation) -> Tables:
    """Limit *tables* to *scope*. The total row of all paths stays only if *expectation* names it."""
    scoped = scope.filter_tables(tables)
    if _names_other_objects(tables, expectation):
        scoped[DOWNTIMES.name] = scope.filter_table(tables[DOWNTIMES.name])
    else:  # a pattern for Services does not turn to other objects in a namespace without them
        scoped.pop(DOWNTIMES.name, None)
    if expectation.measure == "answered" and expectation.argument != "all":
        scoped["paths"] = scoped["paths"].keep(lambda row: row.path != "all")
    return scoped


def _evaluate(tables: Tables, expectation: Expectation) -> ExpectationResult:
    """Evaluate one expectation. Raise LookupError if it matches no object."""
    if _names_other_objects(tables, expectation):
        return _evaluate_named_downtime(tables, expectation)
    try:
        observed = MEASURERS[expectation.measure](tables, expectation)
        _require_outage_ended(tables, expectation, observed)
    except NotMeasurable as reason:
        return ExpectationResult(expectation=expectation, observed=UNKNOWN, holds=False, why_unknown=str(reason))
    holds = expectation.holds(observed)
    if holds and expectation.ambiguity:
        return ExpectationResult(
            expectation=expectation, observed=UNKNOWN, holds=False, why_unknown=expectation.ambiguity
        )
    may_fail_s = _at_risk_s(tables, expectation, observed) if holds and expectation.measure in WORST_CASES else {}
    run_s = _assumed_run_s(tables, expectation)
    return ExpectationResult(
        expectation=expectation, observed=observed, holds=holds, may_fail_s=may_fail_s, assumed_run_s=run_s
    )


def _names_other_objects(tables: Tables, expectation: Expectation) -> bool:
    """Return True if *expectation* bounds a downtime with a pattern that matches no Service, such as ``users:emea``."""
    return reads_downtimes(expectation, tables) and DOWNTIMES.name in tables


def _evaluate_named_downtime(tables: Tables, expectation: Expectation) -> ExpectationResult:
    """Evaluate ``unavailable`` for the worst of the objects that its pattern matches, as it would in a Suite."""
    downtimes, pattern = DOWNTIMES.read(tables), expectation.argument
    rows = [row for row in downtimes if matches_pattern(pattern, row.name)]
    if not rows:
        raise LookupError(
            f"no service or other object matches; {suggest_name(pattern, sorted({row.name for row in downtimes}))}"
        )
    longest_s = max(row.downtime_s or 0.0 for row in rows)

    unknown = sorted({row.object for row in rows if row.downtime_s is None})
    ongoing = sorted({row.object for row in rows if row.is_down_at_end})
    why_unknown = ""
    if unknown and not _is_decided_by(expectation, longest_s):
        why_unknown = f"the run does not show the downtime of {listed(unknown, 3)}"
    elif ongoing and expectation.comparison in ("<", "<=") and expectation.holds(longest_s):
        why_unknown = _describe_ongoing(ongoing, "down")
    if why_unknown:
        return ExpectationResult(expectation=expectation, observed=UNKNOWN, holds=False, why_unknown=why_unknown)

    holds, may_fail_s = expectation.holds(longest_s), {}
    for row in sorted(rows, key=lambda row: row.may_fail_s, reverse=True):
        if holds and not expectation.holds(max(longest_s, (row.downtime_s or 0.0) + row.may_fail_s)):
            may_fail_s[row.object] = row.may_fail_s
    return ExpectationResult(expectation=expectation, observed=longest_s, holds=holds, may_fail_s=may_fail_s)


def _is_decided_by(expectation: Expectation, longest_s: float) -> bool:
    """Return True if a downtime of *longest_s* decides *expectation*, however long other objects are down."""
    if expectation.comparison in ("==", "!="):
        return longest_s > float(expectation.value)
    return longest_s > 0 and expectation.holds(longest_s) == expectation.holds(math.inf)


def observe(tables: Tables, measure: str, argument: str) -> tuple[float | None, str]:
    """Measure the objects that match *argument*. Return the value (None if unknown) and a caveat (empty if none).

    Raise LookupError if nothing matches.
    """
    bound = Expectation(text=measure, measure=measure, argument=argument, comparison="<", value=math.inf)
    if _names_other_objects(tables, bound):
        return _observe_named_downtime(tables, bound)
    value = None
    try:
        value = float(MEASURERS[measure](tables, bound))
        _require_outage_ended(tables, bound, value)
    except NotMeasurable as reason:
        return value, str(reason)
    if measure in WORST_CASES and (names := _at_risk_s(tables, replace(bound, comparison="==", value=value), value)):
        return value, at_risk_remark([*names])
    return value, ""


def _observe_named_downtime(tables: Tables, bound: Expectation) -> tuple[float | None, str]:
    """Do the work of ``observe`` for a downtime whose pattern matches no Service. *bound* always holds."""
    measured = _evaluate_named_downtime(tables, replace(bound, comparison="!=", value=math.inf))
    if isinstance(measured.observed, str):
        return None, measured.why_unknown
    exact = _evaluate_named_downtime(tables, replace(bound, comparison="<=", value=measured.observed))
    return measured.observed, at_risk_remark([*exact.may_fail_s]) if exact.may_fail_s else exact.why_unknown


def at_risk_remark(names: Sequence[str]) -> str:
    """Return the caveat that a measure leaves out the time in which the named objects are only at risk."""
    return f"possible downtime is not counted for {listed(names, 3)}"


def _require_outage_ended(tables: Tables, expectation: Expectation, observed: float | str) -> None:
    """Raise NotMeasurable if an outage stays below its bound only because the run ends first."""
    if expectation.measure in ONGOING_AT_END and expectation.comparison in ("<", "<=") and expectation.holds(observed):
        ongoing = dict.fromkeys(ONGOING_AT_END[expectation.measure](tables))
        if names := [name for name in ongoing if fnmatchcase(name, expectation.argument)]:
            raise NotMeasurable(_describe_ongoing(names, _ONGOING_PHRASES.get(expectation.measure, "down")))


def _describe_ongoing(names: Sequence[str], state: str) -> str:
    verb = "are" if len(names) > 1 else "is"
    return f"{listed(names, 3)} {verb} still {state} at the end of the run; increase the horizon"


def _without_endpoint_at_end(tables: Tables) -> Iterator[str]:
    """Yield the Services that end the run without a ready endpoint, unless they were scaled to 0."""
    rows = (row for row in SERVICES.read(tables) if row.none_s > row.scaled_to_zero_s == 0)
    return (row.service for row in rows if row.none_to_s is None)


def _last_intervals(tables: Tables) -> Iterator[ServiceIntervalRow]:
    """Yield the intervals in which a Service lacks endpoints that last until the end of the run."""
    horizon_s = _horizon_s(tables)
    return (row for row in SERVICE_INTERVALS.read(tables) if row.to_s >= horizon_s)


def _failing_at_end(tables: Tables) -> Iterator[str]:
    """Yield the Services that end the run down, for lack of endpoints, data or a dependency."""
    yield from _without_endpoint_at_end(tables)
    rows = (row for row in FAILING.read(tables) if (row.kind, row.state) == (SERVICE, STATES[FAILS]))
    services = SERVICES.read(tables)
    recovered = {row.service for row in services if not row.none_s or row.none_to_s is not None}
    ongoing = (row for row in rows if row.to_s is None)
    yield from (row.object for row in ongoing if row.object in recovered or not row.by_itself)


def _short_at_end(tables: Tables) -> Iterator[str]:
    """Yield the workloads that end the run with missing pods."""
    yield from (workload for workload, _ in _unreplaced(tables))
    yield from (row.workload for row in _never_up(tables))


def _without_quorum_at_end(tables: Tables) -> Iterator[str]:
    """Yield the consensus groups that end the run without quorum."""
    last = {row.group: row.quorum for row in QUORUM.read(tables)}
    return (group for group, has_quorum in last.items() if not has_quorum)


def _at_risk_s(tables: Tables, expectation: Expectation, observed: float) -> dict[str, float]:
    """Return the seconds at risk of each object whose outage in that time would violate *expectation*, longest first.

    *observed* is the value measured in the run, which does not count time at risk as downtime.
    """
    kinds, at_worst = WORST_CASES[expectation.measure]
    spans = defaultdict[str, list[Span]](list)
    for row in HEALTH.read(tables):
        if row.kind in kinds and row.state == STATES[MAY_FAIL] and fnmatchcase(row.object, expectation.argument):
            spans[row.object].append((row.from_s, row.to_s))
    may_fail_s = {
        name: total_duration_s(object_spans)
        for name, object_spans in spans.items()
        if not expectation.holds(at_worst(tables, replace(expectation, argument=name), object_spans, observed))
    }
    return dict(sorted(may_fail_s.items(), key=lambda entry: (-entry[1], entry[0])))


def _try_measure(tables: Tables, expectation: Expectation) -> float | None:
    """Measure the single object that *expectation* names, or return None if that is not possible."""
    try:
        return float(MEASURERS[expectation.measure](tables, expectation))
    except LookupError, NotMeasurable:
        return None


def _worst_case_downtime_s(tables: Tables, expectation: Expectation, spans: Sequence[Span], observed_s: float) -> float:
    """Return the worst downtime if the object that *expectation* names is also down during *spans*.

    *spans* are its intervals at risk. The result is at least *observed_s*, the downtime measured in the run.
    """
    downtime_s = _try_measure(tables, expectation)
    return observed_s if downtime_s is None else max(observed_s, downtime_s + total_duration_s(spans))


def _worst_case_success_percent(
    tables: Tables, expectation: Expectation, spans: Sequence[Span], observed: float
) -> float:
    """Return the worst success percentage if the path also fails during *spans*, at an even request rate."""
    percent, horizon_s = _try_measure(tables, expectation), _horizon_s(tables)
    return (
        observed if percent is None else min(observed, max(0.0, percent - 100.0 * total_duration_s(spans) / horizon_s))
    )


def _worst_case_jobs(tables: Tables, expectation: Expectation, spans: Sequence[Span], observed: float) -> float:
    """Return the worst value of a Job measure if all Jobs that ran during *spans* fail."""

    def at_worst(job: JobOutcomeRow) -> JobOutcomeRow:
        ended_s = math.inf if job.ended_s is None else job.ended_s
        ran = any(job.created_s < to_s and from_s < ended_s for from_s, to_s in spans)
        return structs.replace(job, outcome=FAILED) if ran else job

    jobs = JOBS.build(map(at_worst, JOBS.read(tables)))
    value = _try_measure({"jobs": jobs, "cron_jobs": tables["cron_jobs"]}, expectation)
    worse = min if expectation.measure == "succeeded" else max
    return observed if value is None else worse(observed, value)


def _worst_case_without_success_s(
    tables: Tables, expectation: Expectation, spans: Sequence[Span], observed_s: float
) -> float:
    """Return the longest time without a successful Job if the CronJob fails throughout *spans*."""
    return max(observed_s, *(to_s - from_s for from_s, to_s in spans))


def _require_known(value: float | None, why_unknown: str) -> float:
    """Return *value*, or raise NotMeasurable if it is None."""
    if value is None:
        raise NotMeasurable(why_unknown)
    return value


def _require_disk_sizes(nodes: Iterable[NodeLoadRow]) -> None:
    """Raise NotMeasurable if any of the *nodes* rows has no disk size."""
    if names := list(dict.fromkeys(row.node for row in nodes if row.allocatable_disk_bytes is None)):
        raise NotMeasurable(f"the disk size of {listed(names, 3)} is unknown; {GIVE_DISK_SIZE}")


def _match_records[R](records: Sequence[R], column: str, expectation: Expectation, noun: str = "") -> list[R]:
    """Return the *records* whose *column* matches the argument of *expectation*. Raise LookupError if none does."""
    names = [str(getattr(record, column)) for record in records]
    matching = [record for record, name in zip(records, names, strict=True) if fnmatchcase(name, expectation.argument)]
    if not matching:
        raise LookupError(f"no {noun or column} matches; {suggest_name(expectation.argument, sorted(set(names)))}")
    return matching


def _select[R: Row](schema: TableSchema[R], tables: Tables, expectation: Expectation, *, noun: str = "") -> list[R]:
    """Return the rows whose first column matches the expectation's pattern. Raise LookupError if there is none."""
    return _match_records(tables[schema.name].records(), schema.columns[0].name, expectation, noun)


def _worst_measure[R: Row](
    schema: TableSchema[R], value_of: Callable[[R], float], worst: Callable = max
) -> Callable[[Tables, Expectation], float]:
    """Build a measure that returns the *worst* value among the matching rows of a table."""
    return lambda tables, expectation: float(worst(map(value_of, _select(schema, tables, expectation))))


def _downtime_measure(
    downtime_s: Callable[[ServiceEndpointsRow], float], *, with_pauses: bool = False
) -> Callable[[Tables, Expectation], float]:
    """Build a measure that returns the longest *downtime_s* among the matching Services.

    It is unknown if one of them never had a ready endpoint, unless the others already decide the outcome. Failovers
    count if it is *with_pauses*.
    """

    def measure(tables: Tables, expectation: Expectation) -> float:
        rows = _select(SERVICES, tables, expectation)
        paused_s = {pause.service: pause.paused_s for pause in PAUSES.read(tables)} if with_pauses else {}
        longest_s = float(max(downtime_s(row) + paused_s.get(row.service, 0.0) for row in rows))
        never_served = [row.service for row in rows if math.isnan(row.availability_percent) and not downtime_s(row)]
        if never_served and not _is_decided_by(expectation, longest_s):
            names = listed(never_served, 3)
            raise NotMeasurable(f"no ready endpoint at {names} for the whole run, so there is no outage to measure")
        return longest_s

    return measure


def _outcome_count_measure(*names: str) -> Callable[[Tables, Expectation], float]:
    """Build a measure that counts the affected pods with one of the given outcomes."""

    def measure(tables: Tables, _: Expectation) -> float:
        return float(sum(fate.outcome in names for fate in PODS.read(tables)))

    return measure


def _time_without_quorum_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest total time without quorum among the matching groups."""
    rows = _select(QUORUM, tables, expectation)
    lost: dict[str, float] = {}
    for row in rows:
        lost[row.group] = lost.get(row.group, 0.0) + (0.0 if row.quorum else row.to_s - row.from_s)
    return max(lost.values())


def _quorum_status(tables: Tables, expectation: Expectation) -> str:
    """Return "kept" if no matching group ever loses quorum, otherwise "lost"."""
    return "kept" if _time_without_quorum_s(tables, expectation) == 0 else "lost"


def _longest_write_gap_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest pause in writes among the matching groups."""
    _select(LEADERS, tables, expectation)
    gaps = [row for row in WRITE_GAPS.read(tables) if fnmatchcase(row.group, expectation.argument)]
    return max((row.gap_s for row in gaps), default=0.0)


def _slowest_commit_s(tables: Tables, expectation: Expectation) -> float:
    """Return the slowest commit latency among the matching groups; inf if none commits."""
    rows = _select(LEADERS, tables, expectation)
    commits_s = [row.slowest_commit_s for row in rows if row.slowest_commit_s is not None]
    has_leader = any(row.leader for row in rows)
    for group in _select(CONSENSUS_GROUPS, tables, expectation) if has_leader else ():
        lacking = "the delay between the nodes is unknown; set network in a Model"
        _require_known(group.most_commit_s, lacking if group.members > 1 else "the disk latency is unknown")
    return max(commits_s, default=float("inf"))


def _count_elections(tables: Tables, expectation: Expectation) -> float:
    """Return the largest number of leader terms after the first among the matching groups."""
    groups = [row.group for row in _select(LEADERS, tables, expectation) if row.leader]
    return float(max((groups.count(group) - 1 for group in set(groups)), default=0))


def _longest_missing_pod_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest time for which a matching workload lacks one of its pods."""
    rows = [row for row in PODS.read(tables) if fnmatchcase(row.workload, expectation.argument)]
    never_up = (row for row in _never_up(tables) if fnmatchcase(row.workload, expectation.argument))
    waits_s = [_horizon_s(tables) - row.since_s for row in never_up]
    if not rows and not waits_s:
        _select(WORKLOADS, tables, expectation)
    return float(max((*waits_s, *(row.without_s for row in rows)), default=0.0))


def _count_ready(tables: Tables, expectation: Expectation) -> float:
    """Count the pods of the matching workloads that are serving at the end."""
    return float(sum(row.answering_end for row in _select(WORKLOADS, tables, expectation)))


def _count_not_ready(tables: Tables, expectation: Expectation) -> float:
    """Count the desired pods of the matching workloads that are not serving at the end."""
    rows = _select(WORKLOADS, tables, expectation)
    return float(sum(max(row.desired - row.answering_end, 0) for row in rows))


def _count_not_ready_by_cause(tables: Tables, expectation: Expectation) -> float:
    """Count the pods that are not serving at the end for a matching cause, by its table name or display name."""
    names = {name: cause for cause in Cause if cause for name in (str(cause), format_cause(cause))}
    causes = {cause for name, cause in names.items() if fnmatchcase(name, expectation.argument)}
    if not causes:
        raise LookupError(f"no cause matches; {suggest_name(expectation.argument, sorted(names))}")
    return float(sum(row.pods for row in UNRECOVERED.read(tables) if row.cause in causes))


def _count_targets_down(tables: Tables, expectation: Expectation) -> float:
    """Count the scrape targets of the matching Prometheus jobs that are down at the end."""
    if not tables.get("scrape_targets"):
        raise NotMeasurable("no Prometheus has a target; add its configuration or ServiceMonitors with -f")
    return float(sum(not row.is_up for row in _match_records(SCRAPE_TARGETS.read(tables), "job", expectation)))


def _count_stuck_pods(tables: Tables, _: Expectation) -> float:
    """Count the pods that were never replaced or never came up. Rejected pods count under ``missing`` instead."""
    stuck = _unreplaced(tables)
    for row in _never_up(tables):
        if row.cause not in (*ADMISSION_CAUSES, "starting"):
            stuck[row.workload, row.kind] += row.never_up
    for status in WORKLOADS.read(tables):
        if status.kind in (*BATCH_KINDS, "Pod"):  # the table unrecovered omits run-to-completion pods
            key = status.workload, status.kind
            stuck[key] = max(stuck[key], status.pending)
    return float(stuck.total())


def _unreplaced(tables: Tables) -> Counter[tuple[str, str]]:
    """Count the failed pods without a serving replacement, by workload and kind."""
    return Counter((row.workload, row.kind) for row in PODS.read(tables) if row.outcome in NOT_RECOVERED)


def _never_up(tables: Tables) -> Iterator[UnrecoveredRow]:
    """Yield the rows of the table ``unrecovered`` for desired pods that never served.

    The count ``never_up`` is reduced to exclude the surge pods of a rollout, which are not desired.
    """
    unreplaced = _unreplaced(tables)
    short = {
        (key := (row.workload, row.kind)): row.desired - row.answering_end - unreplaced[key]
        for row in WORKLOADS.read(tables)
    }
    for row in UNRECOVERED.read(tables):
        key = row.workload, row.kind
        if (pods := min(row.never_up, short.setdefault(key, row.never_up))) > 0:
            short[key] -= pods
            yield structs.replace(row, never_up=pods)


def _count_stuck_rollouts(tables: Tables, expectation: Expectation) -> float:
    """Count the matching workloads whose rollout is stuck."""
    return float(sum(bool(row.stuck_rollout) for row in _select(WORKLOADS, tables, expectation)))


def _count_rejected_pvcs(tables: Tables, _: Expectation) -> float:
    """Count the PVCs whose creation was rejected."""
    events = (row for row in EVENTS.read(tables) if row.kind == "PersistentVolumeClaim")
    return float(len({row.object for row in events if row.reason == "FailedCreate"}))


def _count_lost_volumes(tables: Tables, expectation: Expectation) -> float:
    """Count the destroyed volumes of the matching workloads."""
    workloads = {row.workload for row in _select(WORKLOADS, tables, expectation)}
    lost = (f"{namespace_in(row.claim)}/{row.workload}" for row in VOLUMES.read(tables) if row.lost)
    return float(sum(workload in workloads for workload in lost))


def _writes_lost_s(tables: Tables, expectation: Expectation) -> float:
    """Return the worst RPO among the matching stores; inf if one loses all its data."""
    rows = _select(WRITES_LOST, tables, expectation, noun="workload with data")
    worst_s = float(max(row.writes_lost_s or 0.0 for row in rows))
    if worst_s < math.inf and (unknown := [row.workload for row in rows if row.writes_lost_s is None]):
        raise NotMeasurable(
            f"the durability of {listed(unknown, 3)} is not declared; add stores or backups to the Model"
        )
    return worst_s


def _horizon_s(tables: Tables) -> float:
    return max(load.time_s for load in NODES.read(tables))


def _longest_detection_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest time until the failure of a matching node is detected; inf if one never is."""
    rows = _select(NODE_LOSSES, tables, expectation)
    return max(float("inf") if row.noticed_s is None else row.noticed_s - row.lost_s for row in rows)


def _latency_s(get_latency_s: Callable[[PathRow], float | None], tables: Tables, expectation: Expectation) -> float:
    """Return the worst latency in *column* of ``PATH`` or ``PATH/POPULATION``; inf if a queue grows without bound."""

    paths = _read_data_plane(tables, PATHS, "traffic")
    path, _, population = expectation.argument.rpartition("/")
    if not path or any(row.path == expectation.argument for row in paths):  # a name may have a slash
        path, population = expectation.argument, ""
    rows = [row for row in paths if row.path == path and fnmatchcase(row.population, population or "*")]
    if not rows:
        names = sorted({f"{row.path}/{row.population}" for row in paths})
        raise LookupError(f"no path/users matches; {suggest_name(expectation.argument, names)}")
    if any(row.answered and row.is_endless("p99") for row in rows):
        return float("inf")
    if any(get_latency_s(row) is None and row.observed_p99_s is not None for row in rows):
        raise NotMeasurable("a phase has too few requests for a median; raise the rate or the duration, or use p99")
    latency_s = max((value_s for value_s in map(get_latency_s, rows) if value_s is not None), default=None)
    if latency_s is None and any(row.answered for row in rows):
        raise NotMeasurable("a service time on this path is assumed; set it in the Model")
    return _require_known(latency_s, "no request succeeded, so there is no latency to measure")


def _max_requested_percent(tables: Tables, expectation: Expectation) -> float:
    """Return the highest percentage of a node's allocatable cpu, memory or disk that is requested."""
    resource, loads = expectation.argument, NODES.read(tables)
    readers: dict[str, Callable[[NodeLoadRow], tuple[int, int | None]]] = {
        "cpu": lambda load: (load.most_requests_cpu_milli, load.allocatable_cpu_milli),
        "memory": lambda load: (load.most_requests_memory_bytes, load.allocatable_memory_bytes),
        "disk": lambda load: (load.volumes_bytes, load.allocatable_disk_bytes),
    }
    if resource not in readers:
        raise LookupError(f"unknown resource {resource!r}; expected cpu, memory or disk")
    if resource == "disk":
        _require_disk_sizes(loads)
    amounts = [(load.node, *readers[resource](load)) for load in loads]
    if names := list(dict.fromkeys(node for node, _, allocatable in amounts if allocatable is None)):
        raise NotMeasurable(f"the size of {listed(names, 3)} is unknown; add the Nodes with their status")
    return max((100.0 * requested / allocatable for _, requested, allocatable in amounts if allocatable), default=0.0)


def _longest_full_disk_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest total time for which the disk of a matching node is full."""
    nodes = _select(NODES, tables, expectation)
    spans = {
        (row.node, row.from_s, float("inf") if row.to_s is None else row.to_s)
        for row in FULL_DISKS.read(tables)
        if fnmatchcase(row.node, expectation.argument)
    }
    spent: dict[str, float] = {}
    for node, from_s, to_s in spans:
        spent[node] = spent.get(node, 0.0) + to_s - from_s
    _require_disk_sizes(row for row in nodes if row.node not in spent)  # a fault fills a disk of any size
    return max(spent.values(), default=0.0)


def _success_percent(tables: Tables, expectation: Expectation) -> float:
    """Return the lowest percentage of successful requests among the matching paths."""
    sums: dict[str, tuple[float, float]] = {}
    rows = _match_records(_read_data_plane(tables, PATHS, "traffic"), "path", expectation)
    several = len({row.population for row in rows}) > 1
    for row in rows:
        if several and row.population != "all":
            continue  # already included in the row "all"
        answered, sent = sums.get(row.path, (0.0, 0.0))
        sums[row.path] = answered + min(row.answered, row.sent - row.excess), sent + row.sent
    shares = (100.0 * answered / sent for answered, sent in sums.values() if sent)
    return _require_known(min(shares, default=None), NOTHING_SENT)


def _attempts_per_request(tables: Tables, expectation: Expectation) -> float:
    """Return the highest mean number of attempts per request among the matching populations."""
    rows = _match_records(_read_data_plane(tables, PATHS, "traffic"), "population", expectation)
    attempts = (row.attempts / row.sent for row in rows if row.attempts is not None and row.sent)
    return _require_known(max(attempts, default=None), NOTHING_SENT)


def _channel_stall_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest total time without commits among the matching channels."""
    channels = _match_channels(tables, LEDGER_CLIENTS, expectation)
    pauses = LEDGER_PAUSES.read(tables)
    return max(
        float(sum(pause.to_s - pause.from_s for pause in pauses if pause.channel == row.channel)) for row in channels
    )


def _commit_p99_s(tables: Tables, expectation: Expectation) -> float:
    """Return the worst p99 from submission to commit among the matching channels; inf if one has no commit."""
    rows = _match_channels(tables, LEDGER_LATENCY, expectation)
    latencies_s = [row.observed_p99_s for row in rows if row.latency == "submitted_to_committed"]
    return max(float("inf") if value is None else value for value in latencies_s)


def _match_channels[R: LedgerChannelRow](tables: Tables, schema: TableSchema[R], expectation: Expectation) -> list[R]:
    return _match_records(_read_data_plane(tables, schema, "ledger"), "channel", expectation)


def _longest_projector_lag_s(tables: Tables, expectation: Expectation) -> float:
    return max(row.projector_lag_s for row in _match_channels(tables, LEDGER, expectation))


def _count_applied_twice(tables: Tables, expectation: Expectation) -> float:
    return float(max(row.applied_twice for row in _match_channels(tables, LEDGER_CLIENTS, expectation)))


def _largest_outbox(tables: Tables, expectation: Expectation) -> float:
    return float(max(row.most_outbox for row in _match_channels(tables, LEDGER, expectation)))


def _jobs_by_owner(tables: Tables, expectation: Expectation) -> dict[str, list[JobOutcomeRow]]:
    """Group the rows of ``jobs`` by matching CronJob or standalone Job. Raise LookupError if none matches."""
    jobs: dict[str, list[JobOutcomeRow]] = {cron.cron_job: [] for cron in CRON_JOBS.read(tables)}
    for job in JOBS.read(tables):
        jobs.setdefault(job.cron_job or job.job, []).append(job)
    matching = {name: rows for name, rows in jobs.items() if fnmatchcase(name, expectation.argument)}
    if not matching:
        raise LookupError(f"no CronJob or unfinished Job matches; {suggest_name(expectation.argument, sorted(jobs))}")
    return matching


def _cron_jobs(tables: Tables, expectation: Expectation) -> list[CronJobRow]:
    """Return the matching rows of ``cron_jobs``. Raise LookupError if there is none."""
    return _select(CRON_JOBS, tables, expectation, noun="CronJob")


def _count_succeeded_jobs(tables: Tables, expectation: Expectation) -> float:
    """Return the fewest completed Jobs of any matching CronJob or standalone Job."""
    owners = _jobs_by_owner(tables, expectation).values()
    return float(min(sum(job.outcome == COMPLETE for job in jobs) for jobs in owners))


def _count_failed_jobs(tables: Tables, expectation: Expectation) -> float:
    """Return the most failed Jobs of any matching CronJob or standalone Job."""
    return float(max(sum(job.has_failed for job in jobs) for jobs in _jobs_by_owner(tables, expectation).values()))


def _longest_job_s(tables: Tables, expectation: Expectation) -> float:
    """Return the longest run time of the matching Jobs; inf if one fails or an owner completes none.

    A Job that is still running at the end counts with its time so far.
    """
    owners = _jobs_by_owner(tables, expectation).values()
    jobs = [job for jobs in owners for job in jobs]
    if not _count_succeeded_jobs(tables, expectation) or any(
        job.outcome not in (COMPLETE, RUNNING, WAITING) for job in jobs
    ):
        return float("inf")
    return float(max(job.took_s or 0.0 for job in jobs))


def _assumed_run_s(tables: Tables, expectation: Expectation) -> dict[str, float]:
    """Return the assumed Job run times that *expectation* depends on, by CronJob or standalone Job.

    The number of missed schedules depends on them only with ``concurrencyPolicy: Forbid``.
    """
    if expectation.measure in ("succeeded", "failed", "completed_after"):
        run_s = {name: jobs[0].assumed_run_s for name, jobs in _jobs_by_owner(tables, expectation).items() if jobs}
    elif expectation.measure in ("missed", "without_success"):
        run_s = {
            cron.cron_job: cron.assumed_run_s
            for cron in _cron_jobs(tables, expectation)
            if cron.started and (expectation.measure != "missed" or cron.concurrency_policy == "Forbid")
        }
    else:
        return {}
    return {name: time_s for name, time_s in run_s.items() if time_s is not None}


def _read_data_plane[R: Row](tables: Tables, schema: TableSchema[R], plane: str) -> Sequence[R]:
    """Return the rows of a table that only the data plane *plane* gives. Raise LookupError if it is missing."""
    if schema.name not in tables:
        raise LookupError(f"needs dataPlane: [{plane}] in the spec of the Scenario")
    return schema.read(tables)


def _ageing_at_end(tables: Tables) -> Iterator[str]:
    """Yield the channels whose projection is still falling behind at the end of the run."""
    return (row.channel for row in PROJECTIONS.read(tables) if row.oldest_s and row.to_s is None)


ONGOING_AT_END: dict[str, Callable[[Tables], Iterator[str]]] = {  # by measure: the objects whose outage has not ended
    "unavailable": _failing_at_end,
    "no_endpoint": _without_endpoint_at_end,
    "degraded": lambda tables: (row.service for row in _last_intervals(tables) if row.state == "degraded"),
    "undetected": lambda tables: (row.service for row in _last_intervals(tables) if row.knowledge != "known"),
    "without": _short_at_end,
    "projection_age": _ageing_at_end,
    **dict.fromkeys(("quorum_lost", "write_gap"), _without_quorum_at_end),
}
_ONGOING_PHRASES = {
    "projection_age": "without an event",
    "degraded": "short of endpoints",
    "undetected": "sending traffic to dead endpoints",
}
WORST_CASES: dict[str, tuple[Sequence[str], Callable[[Tables, Expectation, Sequence[Span], float], float]]] = {
    # by measure: the kinds of objects that it covers, and its value if one of them is down whenever it is at risk
    "unavailable": ((SERVICE,), _worst_case_downtime_s),
    "stood_still": ((CHANNEL,), _worst_case_downtime_s),
    "answered": ((PATH,), _worst_case_success_percent),
    "without_success": (BATCH_KINDS, _worst_case_without_success_s),
    **dict.fromkeys(("succeeded", "failed", "completed_after"), (BATCH_KINDS, _worst_case_jobs)),
}


def _alert_delay_s(tables: Tables, expectation: Expectation) -> float:
    """Return the time from a failure until a matching alert fires; inf if it does not.

    For an upper bound this is the worst of all failures, otherwise the soonest. An alert that also fires without a
    failure never signals one, yet it violates "never fires", so it counts as 0 there.
    """
    rules, is_upper_bound = _match_records(RULES.read(tables), "alert", expectation), _is_upper_bound(expectation)
    if not is_upper_bound and any(row.verdict in (WITHOUT_NEED, ALWAYS) for row in rules):
        return 0.0
    alerts = [row for row in ALERTS.read(tables) if fnmatchcase(row.alert, expectation.argument) and row.failure]
    silent = [row for row in SILENT.read(tables) if fnmatchcase(row.alert, expectation.argument) and row.failure]
    if not alerts and (unknown := [row for row in rules if row.verdict == UNKNOWN]):
        raise NotMeasurable(f"{unknown[0].alert} reads metrics that are {unknown[0].why}")
    if not is_upper_bound:
        _require_certain_cause(expectation, soonest_bounds_s(alerts, get_firing_delay_s), alerts)
        return _soonest_s(alerts, get_firing_delay_s, silent)
    bounds_s = include_missed_failures(longest_bounds_s(alerts, get_firing_delay_s), alerts, needed_s=_missed_s(silent))
    _require_certain_cause(expectation, bounds_s, alerts)
    is_missed = _missed_s(silent) - {row.from_s for row in alerts}
    doubts = (row.prometheus_doubt for row in FAILURES.read(tables))
    return math.inf if is_missed else _require_no_doubt(_longest_delay_s(alerts, get_firing_delay_s), doubts)


def _require_certain_cause(expectation: Expectation, bounds_s: Span, alerts: Iterable[AlertRow]) -> None:
    """Raise NotMeasurable if the result of *expectation* depends on which failure caused one of the *alerts*.

    *bounds_s* holds the shortest and the longest delay over the possible causes.
    """
    if not (ambiguous := next((row for row in alerts if row.other_causes), None)):
        return
    min_s, max_s = bounds_s
    is_between = isinstance(expectation.value, int | float) and min_s < expectation.value < max_s
    if is_between or expectation.holds(min_s) != expectation.holds(max_s):
        causes = f"the {ambiguous.failure} or to the {ambiguous.other_causes[-1]}"
        raise NotMeasurable(f"{ambiguous.alert} may be due to {causes}; simulate them in separate Scenarios")


def _require_no_doubt(delay_s: float, doubts: Iterable[str]) -> float:
    """Return *delay_s*, or raise NotMeasurable if it is finite and a caveat makes it unreliable.

    *doubts* names the columns of ``alert_failures`` that hold such caveats.
    """
    doubt = next(filter(None, doubts), "")
    if doubt and math.isfinite(delay_s):
        raise NotMeasurable(doubt)
    return delay_s


def _missed_s(silent: Iterable[SilentRuleRow]) -> set[float]:
    """Return the start times of the failures that an alert rule misses, or would catch once corrected.

    *silent* holds the table rows of the rules that did not fire.
    """
    return {row.from_s for row in silent if row.cause in MISSES or row.corrected_after_s is not None}


def _notification_delay_s(tables: Tables, expectation: Expectation) -> float:
    """Return the time from a failure until a matching receiver is notified.

    A harmful failure of which nobody is notified counts as inf for every receiver.
    """
    alerts, silent = ALERTS.read(tables), SILENT.read(tables)
    if unknown := next((row for row in alerts if row.notifications is None), None):
        raise NotMeasurable(unknown.why_not)
    _match_records(RECEIVERS.read(tables), "receiver", expectation)
    rows = [row for row in alerts if fnmatchcase(row.receiver, expectation.argument)]
    if not _is_upper_bound(expectation):
        _require_certain_cause(expectation, soonest_bounds_s(rows, get_notification_delay_s), rows)
        return _soonest_s(rows, get_notification_delay_s, silent)
    missed_s = _missed_s(silent)
    _require_certain_cause(expectation, _notified_bounds_s(tables, rows, missed_s), alerts)
    failures = FAILURES.read(tables)
    unsent = (row for row in failures if row.notified_after_s is None)
    if any(row.alerts or row.services or row.from_s in missed_s for row in unsent):
        return math.inf
    doubts = [row.prometheus_doubt for row in failures] + [row.alertmanager_doubt for row in failures]
    return _require_no_doubt(_longest_delay_s(rows, get_notification_delay_s), doubts)


def _notified_bounds_s(tables: Tables, routed: Sequence[AlertRow], missed_s: set[float]) -> Span:
    """Return a lower and an upper bound on the longest time from a failure until a receiver is notified.

    *routed* holds the alerts routed to that receiver, and *missed_s* the start times of failures that a rule misses. A
    failure that needs a notification and gets none counts as inf.
    """
    alerts = [row for row in ALERTS.read(tables) if row.failure]
    sent = [row for row in alerts if row.notified_after_s is not None]
    key = attrgetter("from_s", "labels", "fires_after_s")
    sent_keys = set(map(key, sent))
    outages_s = {row.from_s for row in FAILURES.read(tables) if row.services}
    return include_missed_failures(
        longest_bounds_s([row for row in routed if row.failure], get_notification_delay_s),
        sent,
        needed_s=missed_s | outages_s | {row.from_s for row in alerts if not row.other_causes},
        may_need_s=(from_s for row in alerts if key(row) not in sent_keys for from_s in cause_times_s(row)),
    )


def _soonest_s(alerts: Iterable[AlertRow], get_delay_s: DelayGetter, silent: Iterable[SilentRuleRow]) -> float:
    """Return the shortest delay in *column* among *alerts*, or inf if there is none.

    Instead of inf, raise NotMeasurable if one of the rules that did not fire (*silent*) is still pending.
    """
    soonest_s = min((delay_s for delay_s in map(get_delay_s, alerts) if delay_s is not None), default=math.inf)
    if math.isinf(soonest_s) and (pending := [row.alert for row in silent if row.cause == PENDING]):
        raise NotMeasurable(f"{pending[0]} is still pending at the end of the run; increase the horizon")
    return float(soonest_s)


def _is_upper_bound(expectation: Expectation) -> bool:
    """Return True if *expectation* requires something to happen in time, or at all."""
    return not expectation.holds(math.inf) and expectation.comparison in ("<", "<=", "!=")


def _longest_delay_s(alerts: Iterable[AlertRow], get_delay_s: DelayGetter) -> float:
    """Return the longest delay from a failure to the first of its *alerts*; inf if one is never reported.

    *alerts* are rows of the alerts table, and *column* names the delay to read from them.
    """
    delays_s = defaultdict[float, float](lambda: math.inf)
    for row in (row for row in alerts if row.failure):
        if (delay_s := get_delay_s(row)) is None:
            delay_s = math.inf
        delays_s[row.from_s] = min(delays_s[row.from_s], delay_s)
    return max(delays_s.values(), default=math.inf)


def _replay_totals(tables: Tables) -> ReplaySummaryRow:
    if SUMMARY.name not in tables:
        raise LookupError("only a replay measures this; set replay: true in the Scenario")
    return SUMMARY.read(tables)[0]


MEASURERS: dict[str, Callable[[Tables, Expectation], Any]] = {
    "quorum": _quorum_status,
    "fires": _alert_delay_s,
    "notified": _notification_delay_s,
    "quorum_lost": _time_without_quorum_s,
    "tolerates_members": _worst_measure(QUORUM, lambda row: row.tolerates_members, min),
    "tolerates_nodes": _worst_measure(QUORUM, lambda row: row.tolerates_nodes, min),
    "members": _worst_measure(CONSENSUS_GROUPS, lambda row: row.members, min),
    "write_gap": _longest_write_gap_s,
    "commit": _slowest_commit_s,
    "elections": _count_elections,
    "unavailable": _downtime_measure(lambda row: row.failing_s, with_pauses=True),
    "no_endpoint": _downtime_measure(lambda row: row.none_s),
    "degraded": _worst_measure(SERVICES, lambda row: row.degraded_s),
    "undetected": _worst_measure(SERVICES, lambda row: row.undetected_s),
    "fewest": _worst_measure(SERVICES, lambda row: row.fewest_answering, min),
    "p50": partial(_latency_s, lambda row: row.p50_s),
    "p99": partial(_latency_s, lambda row: row.observed_p99_s),
    "detected": _longest_detection_s,
    "without": _longest_missing_pod_s,
    "ready": _count_ready,
    "not_ready": _count_not_ready,
    "not_ready_for": _count_not_ready_by_cause,
    "restarts": _worst_measure(WORKLOADS, lambda row: row.restarts),
    "targets_down": _count_targets_down,
    "moved": _outcome_count_measure("moved"),
    "in_place": _outcome_count_measure("back in place", "recreated in place"),
    "stuck": _count_stuck_pods,
    "pending": lambda tables, _: float(sum(row.pending for row in WORKLOADS.read(tables))),
    "missing": lambda tables, _: float(sum(row.missing for row in WORKLOADS.read(tables))),
    "refused_claims": _count_rejected_pvcs,
    "stuck_rollouts": _count_stuck_rollouts,
    "succeeded": _count_succeeded_jobs,
    "failed": _count_failed_jobs,
    "missed": lambda tables, expectation: float(max(row.skipped for row in _cron_jobs(tables, expectation))),
    "without_success": lambda tables, expectation: max(
        row.without_success_s for row in _cron_jobs(tables, expectation)
    ),
    "completed_after": _longest_job_s,
    "full": _longest_full_disk_s,
    "answered": _success_percent,
    "attempts": _attempts_per_request,
    "stood_still": _channel_stall_s,
    "outbox": _largest_outbox,
    "projector_lag": _longest_projector_lag_s,
    "projection_age": _worst_measure(PROJECTIONS, lambda row: row.oldest_s),
    "commit_p99": _commit_p99_s,
    "applied_twice": _count_applied_twice,
    "volumes_lost": lambda tables, _: float(sum(row.lost for row in VOLUMES.read(tables))),
    "data_lost": _count_lost_volumes,
    "writes_lost": _writes_lost_s,
    "volumes_unreachable": lambda tables, _: float(sum(row.unreachable_s > 0 for row in VOLUMES.read(tables))),
    "requests": _max_requested_percent,
    "cost": lambda tables, _: _require_known(_replay_totals(tables).cost, "a node has no price, or currencies differ"),
    "node_hours": lambda tables, _: _replay_totals(tables).node_hours,
    "overload_time": lambda tables, _: 60 * _replay_totals(tables).overload_minutes,
    "pending_time": lambda tables, _: 60 * _replay_totals(tables).pending_minutes,
}
