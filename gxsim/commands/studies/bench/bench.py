"""``gxsim bench``: measure the placements of a suite, and compare the metrics with a stored baseline.

Metrics depend on neither the machine nor the order of files. Speed is CPU time as a ratio to a calibration loop,
because no two CI runners are equally fast.
"""

import copy
import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Annotated, Literal, Unpack, cast, get_args

from gxsim.analysis.base.fix_table import Fix, FixRow, Label, tabulate_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.exceptions import EXCEPTIONS, ExceptionRow, ExceptionTracker
from gxsim.analysis.failures.targets.suite import merge_suites, resolve_suite
from gxsim.analysis.fixes.edits.edits import Change, Changes, list_changes
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.commands.changes.review.findings import EXPECTATION
from gxsim.commands.changes.review.suite.downtimes import Observation
from gxsim.commands.changes.review.suite.expectations import rank_observations
from gxsim.commands.changes.review.suite.suite import locate_case_errors
from gxsim.commands.studies.bench.bench_baseline import format_node_counts, read_baseline, reference_pods
from gxsim.commands.studies.bench.bench_measurement import (
    OUTAGE,
    PENDING_PLACE,
    QUORUM,
    RESERVE_FIGURES,
    CaseMeasurement,
    PodSize,
    PodsPerNode,
    list_worse_outages,
    measure,
)
from gxsim.errors import ScenarioError
from gxsim.loader.files.fields import as_list
from gxsim.loader.files.in_memory import Document, File, accepts_in_memory
from gxsim.loader.files.reader import read_one
from gxsim.loader.scenario.suites import SuiteFile, parse_suite
from gxsim.model.base.notes import Gap, Note
from gxsim.model.base.table import AnyTable, Column, Row, Table, TableSchema
from gxsim.model.spec.placement_metrics import HIGHER, LOWER, NEITHER, SIMULATED_METRICS
from gxsim.model.spec.suite import ALL_FIGURES, SCORE, Accepted, BenchSuite, Disruption
from gxsim.util.sentences import Option, Sentence
from gxsim.util.units import listed

# With ``failOn: outcomes``, only these metrics, the quorums and the outages can fail. The last are measured on request.
OUTCOME_METRICS = ("pending", "refused", "pending_n1", "lost_n1", *SIMULATED_METRICS, SCORE)
# Among the regressions, these metrics come first and in this order.
WORST_METRICS_FIRST = (
    QUORUM,
    "clock_quorum_lost",
    "refused",
    "pending",
    OUTAGE,
    "clock_services_lost",
    "on_one_node",
    "lost_n1",
    "pending_n1",
    "clock_pods_short",
    SCORE,
)
HEADROOM_METRICS = ("headroom", "headroom_n1")
MAX_NAMED_PODS = 3
EPSILON = 1e-6  # metrics are rounded to six decimals
MIN_SLOWDOWN_CPU_S = 0.1  # a placement of a few milliseconds can double by noise alone

BENCH_FIGURES = TableSchema[Row](
    "figures",
    "One row per case of the suite",
    (
        Column("case", str, "Name of the case"),
        *(Column(name, float, f"{title[0].upper()}{title[1:]}") for name, (_, title) in ALL_FIGURES.items()),
        Column("speed", float, "gxsim's placement time, divided by that of a fixed loop; empty if not measured"),
    ),
    given_by=("gxsim bench",),
)


MetricVerdict = Literal[
    "broken", "worse", "gone", "undecided", "close", "accepted", "changed", "better", "new", "holds", "same"
]
WORST_FIRST: tuple[MetricVerdict, ...] = get_args(MetricVerdict)
UNMET_EXPECTATIONS, REGRESSIONS = "expectations", "regressions"  # the subjects of the fixes


def direction_and_title(metric: str) -> tuple[str, str]:
    """Return the direction in which *metric* improves, and its title."""
    name, _, group = metric.partition(" ")
    others = {
        QUORUM: (HIGHER, f"node failures that {group} tolerates"),
        OUTAGE: (LOWER, f"downtime of {group} if a node fails (s)"),
        "speed": (LOWER, "gxsim's own run time (relative)"),
    }
    others |= {f"{measure}_ms": (LOWER, f"{measure} latency of {group} (ms)") for measure in ("p50", "p99")}
    others |= {metric: (LOWER, f"{measure}({group})") for measure, metric in RESERVE_FIGURES.items()}
    others["answered_percent"] = HIGHER, f"successful requests of {group} (%)"
    return {**ALL_FIGURES, **others}.get(name, (NEITHER, metric))


class MetricComparison(Row, frozen=True):
    """Each metric compared with the baseline, and each expectation."""

    case: Annotated[str, "Name of the case"]
    figure: Annotated[str, "Metric name, as in the table figures, or an expectation"]
    before: Annotated[float | None, "Baseline value; empty if there is none"] = None
    now: Annotated[float | None, "Current value; empty if there is none"] = None
    allowed: Annotated[float, "Allowed regression"] = 0.0
    verdict: Annotated[
        MetricVerdict,
        "worse, gone, changed, better, same or new; of an expectation: broken, undecided, close (within "
        "sampling error of an objective), accepted or holds",
    ] = "undecided"
    detail: Annotated[str, "Further details"] = ""

    @property
    def is_against_baseline(self) -> bool:
        """False for an expectation that is broken or undecided."""
        return self.verdict not in ("broken", "undecided")

    @property
    def quorum_at_risk(self) -> str:
        """The consensus group that has regressed to tolerating no node failure, or an empty string."""
        metric, _, group = self.figure.partition(" ")
        return group if (metric, self.verdict, self.now) == (QUORUM, "worse", 0) else ""


GATE = TableSchema.of(MetricComparison, "gate", given_by=("gxsim bench",))


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchResult(CommandResult):
    """The result of ``bench``: the measurements of each case, and their comparison with the baseline.

    ``findings`` also has the verdicts on the suite's expectations. It is None if there is neither a baseline nor an
    expectation. ``left_out`` maps each skipped optional case to its first missing file. ``uncompared`` names the cases
    whose outages the baseline lacks.
    """

    suite: BenchSuite
    measured: Sequence[CaseMeasurement]
    findings: Sequence[MetricComparison] | None
    left_out: Mapping[str, str]
    exceptions: Table[ExceptionRow] = field(default_factory=lambda: EXCEPTIONS.build(()))
    uncompared: Sequence[str] = ()

    @property
    def passed(self) -> bool:
        """Whether every expectation holds and no metric regresses by more than its tolerance."""
        return not has_failure(self.findings or ())

    @property
    def failures(self) -> list[MetricComparison]:
        """The comparisons that fail the suite, worst first."""
        return [finding for finding in self.findings or () if has_failure([finding])]

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice."""
        needs = (need for case in self.measured for need in list_gap_needs(case.beginning))
        return tabulate_fixes([*_find_fixes(self.failures), *needs])

    @property
    def undecided(self) -> list[MetricComparison]:
        """The objectives that neither hold nor are broken."""
        return [finding for finding in self.findings or () if finding.verdict in ("undecided", "close")]

    @property
    def gaps(self) -> tuple[Gap, ...]:
        """The gaps that the metrics rest on."""
        return tuple(dict.fromkeys(gap for case in self.measured if case.beginning for gap in case.beginning.gaps))

    @property
    def harm(self) -> Verdict | None:
        """The outcome of the comparison, or None if there is neither a baseline nor an expectation."""
        if self.findings is None:
            return None
        if any(finding.verdict != "undecided" for finding in self.failures):
            return Verdict.BLOCKED
        return Verdict.UNKNOWN if self.undecided else Verdict.OK

    @property
    def notes(self) -> tuple[Note, ...]:
        """The distinct notes of all cases."""
        return tuple(dict.fromkeys(note for case in self.measured if case.beginning for note in case.beginning.notes))

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        """The tables ``figures`` and ``fixes``, plus ``gate`` and ``exceptions`` if there are any."""
        metrics = BENCH_FIGURES.table(
            {"case": case.name, **{name: case.figures.get(name) for name in ALL_FIGURES}, "speed": case.speed}
            for case in self.measured
        )
        gate = [] if self.findings is None else [GATE.build(self.findings)]
        exceptions = [self.exceptions] if len(self.exceptions) else []
        return tables_by_name(*gate, metrics, *exceptions, self.fixes)


def _find_fixes(failures: Sequence[MetricComparison]) -> Iterator[Fix]:
    """Yield a fix for the broken expectations among *failures*, and one for the regressions."""
    if any(finding.verdict == "broken" for finding in failures):
        yield Fix(Label.TO_DO, "Meet the broken expectations, or add an exception to the suite.", (UNMET_EXPECTATIONS,))
    if any(finding.is_against_baseline for finding in failures):
        text = Sentence("Revert the regression, or accept it as the new baseline with ", Option("--update"), ".")
        yield Fix(Label.TO_DO, text, (REGRESSIONS,))


@accepts_in_memory("suite", "baseline")
def bench(
    suite: Document,
    *,
    baseline: Document | None = None,
    only: Sequence[str] = (),
    speed: bool = True,
    **changes: Unpack[Changes],
) -> BenchResult:
    """Place and measure the cases of a suite, and compare them with a baseline.

    Parameters
    ----------
    suite : str or Path
        A Suite or BenchSuite file with cases.
    baseline : str or Path, optional
        A baseline written by ``gxsim bench --update``. Without one, only the suite's expectations are checked.
        Headroom is counted in pods of the size that the baseline stores.
    only : sequence of str, optional
        The names of the cases to measure. By default all are measured.
    speed : bool, default True
        Whether to measure how long each placement takes.
    **changes : str or sequence of str
        Changes to make to each case first, as for ``whatif``.

    Returns
    -------
    BenchResult
        ``passed``, the metrics of each case in ``measured``, and the tables ``figures`` and ``gate``.

    Raises
    ------
    ScenarioError
        If the suite, the baseline or the files of a case are invalid.

    Notes
    -----
    With ``failOn: outcomes``, only Pending or rejected pods, the results of node failures and the score can fail the
    comparison with a baseline. A renamed case fails until you update the baseline.

    A workload of the baseline fails the comparison if a node failure newly takes it down, or keeps it down for longer
    by more than 90 seconds and 10%. An outage that a target or an exception allows does not count.

    A document of ``kind: BenchSuite`` has the fields of a Suite, but applies only with ``--suite``. With it, an outage
    that meets its targets is still reported. Prefer ``kind: Suite``.

    Write percentages with their sign. A lower bound such as ``0.999`` could mean 99.9% or 0.999%, so it is undecided
    and the check fails. A reserve for ``zone`` is undecided unless the nodes have zone labels.

    Examples
    --------
    >>> from pathlib import Path
    >>> _ = Path("suite.yaml").write_text('''
    ... apiVersion: gxsim/v1alpha1
    ... kind: BenchSuite
    ... spec:
    ...   expect: [pending <= 0]
    ...   cases: [{name: shop, files: [shop.yaml]}]
    ... ''')
    >>> result = gxsim.bench("suite.yaml", speed=False)
    >>> result.passed
    True
    """
    before = read_baseline(cast(File, baseline)) if baseline is not None else None
    pods = reference_pods(before or {})
    return judge_suite(
        cast(File, suite),
        before,
        pods,
        only=as_list(only),
        speed=speed,
        changes=list_changes(changes),
        with_outages=any(case.outages is not None for case in (before or {}).values()),
    )


def judge_suite(
    suite: str | Path,
    before: Mapping[str, CaseMeasurement] | None,
    pods: Mapping[str, PodSize],
    *,
    only: Sequence[str],
    speed: bool,
    changes: Sequence[Change] = (),
    with_outages: bool = True,
) -> BenchResult:
    """Measure *suite* with the reference *pods* of its cases, and compare it with the baseline *before*, if any."""
    parsed_suite, measured = run_suite(
        suite, only=only, speed=speed, pods=pods, changes=changes, with_outages=with_outages
    )
    findings = compare(parsed_suite, before, measured) if before is not None else None
    policy = resolve_suite(None, suite)
    exceptions = ExceptionTracker(policy, "" if policy.relaxes else EXPECTATION)
    if verdicts := [verdict for case in measured for verdict in _check_expectations(case, exceptions)]:
        findings = _worst_first([*verdicts, *(findings or ())])
    measured = [
        replace(case, beginning=case.beginning and case.beginning.with_notes(exceptions.notes)) for case in measured
    ]
    without_outages = {name for name, case in (before or {}).items() if case.outages is None}
    return BenchResult(
        suite=parsed_suite,
        measured=measured,
        findings=findings,
        left_out=find_skipped_cases(parsed_suite, suite),
        exceptions=exceptions.table(),
        uncompared=[case.name for case in measured if case.name in without_outages and not case.why_unsimulated],
    )


def run_suite(
    path: str | Path,
    *,
    only: Sequence[str] = (),
    speed: bool = True,
    pods: Mapping[str, PodSize] | None = None,
    changes: Sequence[Change] = (),
    with_outages: bool = True,
) -> tuple[BenchSuite, list[CaseMeasurement]]:
    """Place and measure all cases of the suite at *path*, or *only* the named ones.

    Optional cases with missing files are skipped. Raises ScenarioError for invalid input, or an expectation that
    matches nothing in any case.

    Return the parsed suite and the measurements of each case. With *speed*, the placement is also timed. *pods*
    holds the reference pod of each case; a case without one uses its median pod.
    """
    document = read_one(path)
    suite = parse_suite(document)
    unknown = set(only) - {case.name for case in suite.cases}
    if unknown:
        raise ScenarioError(str(path), f"there is no case {sorted(unknown)[0]!r}")
    folder = Path(path).parent
    cases = [case for case in suite.cases if not only or case.name in only]
    available = [case for case in cases if not (case.optional and case.first_missing_file(folder))]
    measured = []
    with locate_case_errors(document, suite):
        for case in available:
            policy = merge_suites([SuiteFile(replace(suite, expect=(*suite.expect, *case.expect)), document)])
            pod = (pods or {}).get(case.name)
            measured.append(
                measure(
                    case,
                    folder,
                    speed=speed,
                    expect=suite.expectations,
                    suite=policy,
                    reference_pod=pod,
                    changes=changes,
                    with_outages=with_outages,
                )
            )
    if not suite.cases:
        raise document.error(("spec",), "the field 'cases' is missing; list the cases to measure")
    for position, expectation in enumerate(suite.expectations if len(available) == len(suite.cases) else ()):
        if expectation.failure != Disruption.ROLLOUT and not any(case.observed[expectation] for case in measured):
            problem = f"nothing matches {expectation.argument!r}" if expectation.argument else "there is no Service"
            raise document.error(("spec", "expect", position), f"{problem} in any case")
    return suite, measured


def find_skipped_cases(suite: BenchSuite, path: str | Path) -> dict[str, str]:
    """Map each optional case of the suite at *path* that lacks a file to its first missing file."""
    folder = Path(path).parent
    return {case.name: file for case in suite.cases if case.optional and (file := case.first_missing_file(folder))}


def count_moves(before: PodsPerNode, now: PodsPerNode) -> dict[str, int]:
    """Count, per pod or workload, the pods that exist in both runs but are on different nodes."""
    moves = {}
    for key in sorted(before.keys() & now.keys()):
        count = min((before[key] - now[key]).total(), (now[key] - before[key]).total())
        if count:
            moves[key] = count
    return moves


# ---- the comparison -------------------------------------------------------------------------------------------------


def compare(
    suite: BenchSuite, before: Mapping[str, CaseMeasurement], now: Sequence[CaseMeasurement]
) -> list[MetricComparison]:
    """Compare every metric of every case with the baseline *before*, and return the results worst first."""
    tolerances = {case.name: {**suite.tolerance, **case.tolerance} for case in suite.cases}
    findings: list[MetricComparison] = []
    for measured in now:
        known = before.get(measured.name)
        if known is None:
            findings.append(MetricComparison(case=measured.name, figure="case", verdict="new"))
            continue
        comparisons = _compare_case(known, measured, tolerances.get(measured.name, {}), suite.speed_percent)
        exempt = _exempt_metrics(suite, known, measured)
        findings += [
            copy.replace(comparison, verdict="changed", detail=comparison.detail or exempt[comparison.figure])
            if comparison.verdict == "worse" and comparison.figure in exempt
            else comparison
            for comparison in comparisons
        ]
    names = {case.name for case in suite.cases}
    findings += [MetricComparison(case=name, figure="case", verdict="gone") for name in before if name not in names]
    return _worst_first(findings)


def _exempt_metrics(suite: BenchSuite, before: CaseMeasurement, now: CaseMeasurement) -> dict[str, str]:
    """Return the metrics of a case whose regression is reported without failing the suite, each with the reason."""
    if suite.fail_on == "outcomes":
        others = (metric for metric in (*ALL_FIGURES, "moved", "speed") if metric not in OUTCOME_METRICS)
        return dict.fromkeys(others, "worse, but only outcomes fail this suite")
    if before.reference_pod is None and _only_lost_load(before.figures, now.figures):
        return dict.fromkeys(HEADROOM_METRICS, "the median pod may have grown; --update stores its size")
    return {}


def _only_lost_load(before: Mapping[str, float], now: Mapping[str, float]) -> bool:
    """Return True if as many nodes as *before* now carry lower requests."""
    changes = [now.get(name, 0.0) - before.get(name, 0.0) for name in ("cpu_percent", "memory_percent")]
    return before.get("nodes") == now.get("nodes") and max(changes) <= EPSILON and min(changes) < -EPSILON


def _worst_first(findings: Sequence[MetricComparison]) -> list[MetricComparison]:
    """Sort a quorum at risk first, and the rest by verdict, with outcomes before utilisation."""
    positions = {metric: position for position, metric in enumerate(WORST_METRICS_FIRST)}

    def rank(finding: MetricComparison) -> tuple[bool, int, int]:
        metric = finding.figure.partition(" ")[0]
        position = positions.get(metric, len(positions)) if finding.verdict == "worse" else 0
        return not finding.quorum_at_risk, WORST_FIRST.index(finding.verdict), position

    return sorted(findings, key=rank)


def _check_expectations(case: CaseMeasurement, exceptions: ExceptionTracker) -> Iterator[MetricComparison]:
    """Yield one result for each expectation that holds, and one for each object that violates an expectation."""
    for expectation, observed in case.observed.items():
        ordered, failing = rank_observations(expectation, observed)
        for name, observation in failing or ordered[:1]:
            verdict: MetricVerdict = "broken" if failing else "holds"
            detail = f"{observation.text} for {name}"
            if failing and expectation.measure == "pending" and case.pending_pods:
                detail += f" (Pending: {_name_pods(case.pending_pods)})"
            if observation.objective and not observation.is_known:
                verdict = "close" if observation.objective.is_close_call else "undecided"
            if failing and (exception := _find_exception(name, observation, exceptions)):
                verdict = "accepted"
                detail += f"; exception until {exception.last_day}: {exception.reason}"
            value = observation.value if math.isfinite(observation.value) else None
            yield MetricComparison(case=case.name, figure=expectation.text, now=value, verdict=verdict, detail=detail)


def _find_exception(name: str, observation: Observation, exceptions: ExceptionTracker) -> Accepted | None:
    judgement = observation.judgement
    if (judged := judgement or observation.objective) and judged.exception:
        exceptions.used.add(judged.exception)
        return judged.exception
    if judgement and judgement.loses_data:
        return None
    return exceptions.find(name, EXPECTATION) or exceptions.find_for_each(observation.group_objects, EXPECTATION)


def has_failure(findings: Sequence[MetricComparison]) -> bool:
    """Return True if an expectation is broken or undecided, a metric is worse, or a case of the baseline is missing."""
    return any(
        finding.verdict in ("broken", "undecided", "worse") or (finding.verdict, finding.figure) == ("gone", "case")
        for finding in findings
    )


def _compare_case(
    before: CaseMeasurement, now: CaseMeasurement, tolerance: Mapping[str, float], speed_percent: float
) -> list[MetricComparison]:
    """Compare the metrics, quorum tolerance, placement and speed of one case with its baseline."""
    findings = []
    for metric, (better, _) in ALL_FIGURES.items():
        if metric in before.figures and metric in now.figures:
            pair = (before.figures[metric], now.figures[metric])
            findings.append(_compare_metric(now.name, metric, *pair, better=better, allowed=tolerance.get(metric, 0.0)))
        elif metric in now.figures:
            findings.append(MetricComparison(case=now.name, figure=metric, now=now.figures[metric], verdict="new"))
        elif metric in before.figures:
            value, why = before.figures[metric], "no longer measured"
            findings.append(MetricComparison(case=now.name, figure=metric, before=value, verdict="gone", detail=why))
    findings = _account_for_lost_pods(findings, before, now)
    for group in dict.fromkeys((*before.quorum, *now.quorum)):
        pair = (before.quorum.get(group, -1), now.quorum.get(group, -1))
        findings.append(
            _compare_metric(now.name, f"{QUORUM} {group}", *pair, better=HIGHER, allowed=tolerance.get("quorum", 0.0))
        )
    findings += _compare_outages(before, now)
    for name, value in now.objectives.items():  # Their bounds decide, so a difference fails nothing.
        if name in before.objectives:
            findings.append(_compare_metric(now.name, name, before.objectives[name], value, better=NEITHER, allowed=0))
    moves = count_moves(before.places, now.places)
    allowed = tolerance.get("moved", 0.0)
    examples = ", ".join(
        f"{key} ({format_node_counts(before.places[key])} → {format_node_counts(now.places[key])})"
        for key in list(moves)[:5]
    )
    more = f" and {len(moves) - 5} more" if len(moves) > 5 else ""
    total = sum(moves.values())
    if now.places and not before.places:
        why = "the baseline has no placement"
        findings.append(MetricComparison(case=now.name, figure="moved", verdict="new", detail=why))
    else:
        findings.append(
            _compare_metric(now.name, "moved", 0, total, better=LOWER, allowed=allowed, detail=examples + more)
        )
    if before.speed is not None and now.speed is not None:
        slack = before.speed * speed_percent / 100.0
        if now.loop_s:
            slack = max(slack, round(MIN_SLOWDOWN_CPU_S / now.loop_s, 3))
        verdict: MetricVerdict = "worse" if now.speed - before.speed > slack + EPSILON else "same"  # timing is noisy
        findings.append(
            MetricComparison(
                case=now.name, figure="speed", before=before.speed, now=now.speed, allowed=slack, verdict=verdict
            )
        )
    return findings


def _compare_outages(before: CaseMeasurement, now: CaseMeasurement) -> Iterator[MetricComparison]:
    """Yield a regression for each workload that a node failure newly takes down, or keeps down for longer."""
    if before.outages is None or now.outages is None:
        return
    never_placed = [key for key, nodes in before.places.items() if set(nodes) == {PENDING_PLACE}]
    for name in list_worse_outages(before.outages, now.outages, before.workloads, never_placed):
        yield MetricComparison(
            case=now.name,
            figure=f"{OUTAGE} {name}",
            before=before.outages.get(name, 0.0),
            now=now.outages[name],
            verdict="worse",
        )


def _account_for_lost_pods(
    findings: Sequence[MetricComparison], before: CaseMeasurement, now: CaseMeasurement
) -> list[MetricComparison]:
    """Name the pods that became Pending, and call no metric better that profits from a pod that no longer runs."""
    newly_pending = now.pending_pods - before.pending_pods
    growth = {name: now.figures.get(name, 0) - before.figures.get(name, 0) for name in ("pods", "pending", "refused")}
    # A new workload that stays Pending frees nothing. The counts cover renamed ones, and baselines without names.
    is_pending = any(name in before.places for name in newly_pending) or growth["pending"] > max(growth["pods"], 0)
    reason = ""
    if is_pending or growth["refused"] > 0:
        reason = "while more pods are Pending or rejected"
    elif growth["pods"] < 0:
        reason = "with fewer pods"
    accounted = []
    for finding in findings:
        if finding.figure == "pending" and newly_pending and (before.places or not finding.before):
            finding = copy.replace(finding, detail=_name_pods(newly_pending))
        if finding.verdict == "better" and reason:
            finding = copy.replace(finding, verdict="changed", detail=finding.detail or reason)
        accounted.append(finding)
    return accounted


def _name_pods(counts: Mapping[str, int]) -> str:
    """Name pods or their workloads, as in ``shop/db-0 and shop/web (2 pods)``."""
    names = [f"{name} ({count} pods)" if count > 1 else name for name, count in counts.items()]
    return listed(names, MAX_NAMED_PODS)


def _compare_metric(
    case: str, metric: str, before: float, now: float, *, better: str, allowed: float, detail: str = ""
) -> MetricComparison:
    """Compare one metric. *better* is the direction in which it improves, and *allowed* the tolerated regression."""
    difference = now - before
    verdict: MetricVerdict = "same"
    if abs(difference) > EPSILON:
        if better not in (LOWER, HIGHER):
            verdict = "changed"
        elif (difference > 0) == (better == HIGHER):
            verdict = "better"
        else:
            verdict = "worse" if abs(difference) > allowed + EPSILON else "changed"
    return MetricComparison(
        case=case, figure=metric, before=before, now=now, allowed=allowed, verdict=verdict, detail=detail
    )
