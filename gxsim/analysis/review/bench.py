"""``gxsim bench``: measure the placements of a suite, and compare the metrics with a stored baseline.

Metrics depend on neither the machine nor the order of files. Speed is a ratio to a calibration loop, because no two CI
runners are equally fast.
"""

import base64
import json
import math
import os
import zlib
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import asdict, dataclass, field, replace
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Annotated, Literal

from msgspec import DecodeError, Meta, Struct, to_builtins
from msgspec.json import decode

from gxsim.analysis.core.failures import FailureKind, fail_nodes
from gxsim.analysis.core.input_summary import InputSummary
from gxsim.analysis.core.reschedule import choose_node_sets
from gxsim.analysis.core.result import CommandResult, tables_by_name
from gxsim.analysis.core.runner import SimulationStart
from gxsim.analysis.headroom.quality import HIGHER, LOWER, NEITHER, measure_quality
from gxsim.analysis.optimise.optimality_gap import measure_optimality_gap
from gxsim.analysis.outage.damage import simulate_damage
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.placement.place import Placed, place_case
from gxsim.analysis.review.base.change import ClusterView
from gxsim.analysis.review.diff_rules.failures import FailureSimulations
from gxsim.analysis.review.suite.calibration import relative_duration
from gxsim.analysis.review.suite.detection import has_kind
from gxsim.analysis.review.suite.exceptions import EXCEPTIONS, ExceptionTracker
from gxsim.analysis.review.suite.expectations import (
    RULE,
    SCORE,
    ExpectationEvaluator,
    Observation,
    rank_observations,
    read_expectation,
)
from gxsim.analysis.review.suite.suite import (
    ALL_FIGURES,
    BenchCase,
    BenchCaseError,
    BenchSuite,
    load_case,
    locate_case_errors,
    parse_suite,
    with_current_names,
)
from gxsim.analysis.survive.survive import HORIZON_S, SIMULATION_LIMIT, WARM_UP_S, list_domains
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import as_list, suggest_name
from gxsim.loader.files.reader import read_one
from gxsim.loader.files.typed_values import check_kind, read_typed
from gxsim.model.base.notes import Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.util.atomic_write import write_file
from gxsim.version import VERSION

API_VERSION, KIND = "gxsim/v1alpha1", "BenchBaseline"
REPEATS, MAX_REPEATED_PODS = 5, 1000  # timing repeats for up to this many pods; larger cases run twice
MAX_UNCOMPRESSED_ENTRIES = 300  # a baseline compresses placements with more entries
MAX_PLACEMENT_BYTES = 64 << 20  # decompressed size; enough for a million pods
QUORUM = "quorum"  # followed by a group's name, it names a metric
EPSILON = 1e-6  # metrics are rounded to six decimals

BENCH_FIGURES = TableSchema(
    "figures",
    "One row per case of the suite; speed in calibration loops",
    (
        Column("case", str, "Name of the case"),
        *(Column(name, float, f"{title[0].upper()}{title[1:]}") for name, (_, title) in ALL_FIGURES.items()),
        Column("speed", float, "Placement time in calibration loops; empty if not measured"),
    ),
    given_by=("gxsim bench",),
)
GATE = TableSchema(
    "gate",
    "Each metric compared with the baseline, and each expectation",
    (
        Column("case", str, "Name of the case"),
        Column("figure", str, "Metric name, as in the table figures, or an expectation"),
        Column("before", float, "Baseline value; empty if there is none"),
        Column("now", float, "Current value; empty if there is none"),
        Column("allowed", float, "Allowed regression"),
        Column(
            "verdict", str, "worse, gone, changed, better, same or new; of an expectation: broken, accepted or holds"
        ),
        Column("detail", str, "Further details"),
    ),
    given_by=("gxsim bench",),
)

MetricVerdict = Literal["worse", "better", "changed", "same", "new", "gone", "broken", "accepted", "holds"]
WORST_FIRST: tuple[MetricVerdict, ...] = (
    "broken",
    "worse",
    "gone",
    "accepted",
    "changed",
    "better",
    "new",
    "holds",
    "same",
)
Amount = Annotated[int, Meta(ge=0, description="a number of at least 0")] | Annotated[float, Meta(ge=0)]
NodeCountsText = Annotated[str, Meta(pattern=r"^([^, ]+( x[0-9]+)?(, |$))*$", description="nodes such as 'a x2, b'")]
PodsPerNode = Mapping[str, Counter[str]]  # pods per node, by pod or by workload of interchangeable pods


@dataclass(frozen=True, slots=True, kw_only=True)
class CaseMeasurement:
    """The measurements of one case: its metrics, quorum tolerance by group, pod placement and speed.

    ``speed`` is None if not measured. ``beginning`` summarises the input, and ``observed`` has the value of each
    expectation per object. A baseline stores neither of those two.
    """

    name: str
    figures: Mapping[str, float]
    quorum: Mapping[str, int] = field(default_factory=dict)
    places: PodsPerNode = field(default_factory=dict)
    speed: float | None = None
    beginning: InputSummary | None = None
    observed: Mapping[Expectation, Mapping[str, Observation]] = field(default_factory=dict)

    @property
    def all_figures(self) -> dict[str, float]:
        """The metrics, plus ``quorum GROUP`` for each group and ``speed`` if it was measured."""
        quorum = {f"{QUORUM} {group}": nodes for group, nodes in self.quorum.items()}
        return {**self.figures, **quorum, **({} if self.speed is None else {"speed": self.speed})}


def direction_and_title(metric: str) -> tuple[str, str]:
    """Return the direction in which *metric* improves, and its title."""
    name, _, group = metric.partition(" ")
    others = {QUORUM: (HIGHER, f"node failures that {group} tolerates"), "speed": (LOWER, "time, in calibration loops")}
    return {**ALL_FIGURES, **others}.get(name, (NEITHER, metric))


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricComparison:
    """The comparison of one metric or expectation of one case. ``allowed`` is the tolerated regression."""

    case: str
    figure: str
    before: float | None = None
    now: float | None = None
    allowed: float = 0.0
    verdict: MetricVerdict
    detail: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchResult(CommandResult):
    """The result of ``bench``: the measurements of each case, and their comparison with the baseline.

    ``findings`` also has the verdicts on the suite's expectations. It is None if there is neither a baseline nor an
    expectation. ``left_out`` maps each skipped optional case to its first missing file.
    """

    suite: BenchSuite
    measured: Sequence[CaseMeasurement]
    findings: Sequence[MetricComparison] | None
    left_out: Mapping[str, str]
    exceptions: Table = field(default_factory=lambda: EXCEPTIONS.table(()))

    @property
    def passed(self) -> bool:
        """Whether every expectation holds and no metric regresses by more than its tolerance."""
        return not has_failure(self.findings or ())

    @property
    def notes(self) -> tuple[Note, ...]:
        """The distinct notes of all cases."""
        return tuple(dict.fromkeys(note for case in self.measured if case.beginning for note in case.beginning.notes))

    @property
    def tables(self) -> Mapping[str, Table]:
        """The table ``figures``, plus ``gate`` if there are comparisons and ``exceptions`` if the suite has any."""
        metrics = BENCH_FIGURES.table(
            {"case": case.name, **{name: case.figures.get(name) for name in ALL_FIGURES}, "speed": case.speed}
            for case in self.measured
        )
        gate = [] if self.findings is None else [GATE.table(map(asdict, self.findings))]
        exceptions = [self.exceptions] if len(self.exceptions) else []
        return tables_by_name(*gate, metrics, *exceptions)


def bench(
    suite: str | Path, *, baseline: str | Path | None = None, only: Sequence[str] = (), speed: bool = True
) -> BenchResult:
    """Place and measure the cases of a suite, and compare them with a baseline.

    Parameters
    ----------
    suite : str or Path
        A BenchSuite file.
    baseline : str or Path, optional
        A baseline written by ``gxsim bench --update``. Without one, only the suite's expectations are checked.
    only : sequence of str, optional
        The names of the cases to measure. By default all are measured.
    speed : bool, default True
        Whether to measure how long each placement takes.

    Returns
    -------
    BenchResult
        ``passed``, the metrics of each case in ``measured``, and the tables ``figures`` and ``gate``.

    Raises
    ------
    ScenarioError
        If the suite, the baseline or the files of a case are invalid.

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
    before = read_baseline(baseline) if baseline is not None else None
    parsed_suite, measured = run_suite(suite, only=as_list(only), speed=speed)
    findings = compare(parsed_suite, before, measured) if before is not None else None
    exceptions = ExceptionTracker(
        [exception for exception in parsed_suite.exceptions if fnmatchcase(RULE, exception.rule)], Path(suite).parent
    )
    if verdicts := [verdict for case in measured for verdict in _check_expectations(case, exceptions)]:
        findings = _worst_first([*verdicts, *(findings or ())])
    measured = [
        replace(case, beginning=case.beginning and case.beginning.with_notes(exceptions.notes)) for case in measured
    ]
    return BenchResult(
        suite=parsed_suite,
        measured=measured,
        findings=findings,
        left_out=find_skipped_cases(parsed_suite, suite),
        exceptions=exceptions.table(),
    )


def run_suite(
    path: str | Path, *, only: Sequence[str] = (), speed: bool = True
) -> tuple[BenchSuite, list[CaseMeasurement]]:
    """Place and measure all cases of the suite at *path*, or *only* the named ones.

    Optional cases with missing files are skipped. Raises ScenarioError for invalid input, or an expectation that
    matches nothing in any case.

    Return the parsed suite and the measurements of each case. With *speed*, the placement is also timed.
    """
    document = read_one(path)
    suite = parse_suite(document)
    unknown = set(only) - {case.name for case in suite.cases}
    if unknown:
        raise ScenarioError(str(path), f"there is no case {sorted(unknown)[0]!r}")
    folder = Path(path).parent
    cases = [case for case in suite.cases if not only or case.name in only]
    available = [case for case in cases if not (case.optional and case.first_missing_file(folder))]
    with locate_case_errors(document, suite):
        measured = [measure(case, folder, speed=speed, expect=suite.expectations) for case in available]
    if not suite.cases:
        raise document.error(("spec",), "the field 'cases' is missing; list the cases to measure")
    for position, expectation in enumerate(suite.expectations if len(available) == len(suite.cases) else ()):
        if not any(case.observed[expectation] for case in measured):
            problem = f"nothing matches {expectation.argument!r}" if expectation.argument else "there is no Service"
            raise document.error(("spec", "expect", position), f"{problem} in any case")
    return suite, measured


def find_skipped_cases(suite: BenchSuite, path: str | Path) -> dict[str, str]:
    """Map each optional case of the suite at *path* that lacks a file to its first missing file."""
    folder = Path(path).parent
    return {
        case.name: case.first_missing_file(folder)
        for case in suite.cases
        if case.optional and case.first_missing_file(folder)
    }


def measure(
    case: BenchCase, folder: Path, *, speed: bool = True, expect: Sequence[Expectation] = ()
) -> CaseMeasurement:
    """Place one case and measure its metrics, its own expectations and the suite's in *expect*.

    The speed covers the placement only, not loading or measuring.
    """
    loaded = load_case(case, folder)
    placed = place_case(loaded)
    placement_quality = measure_quality(placed, max_failures=case.losses)
    recovery_metrics = _recovery_metrics(loaded, case.losses) if case.clock else {}
    repeats = REPEATS if placement_quality.metrics["pods"] <= MAX_REPEATED_PODS else 2
    observer = ExpectationEvaluator(
        FailureSimulations(ClusterView(placed)), known=placement_quality, max_failures=case.losses
    )
    case_expectations = [*map(read_expectation, case.expect)]
    if unmatched := next(
        (expectation for expectation in case_expectations if not observer.matching_objects(expectation)), None
    ):
        raise BenchCaseError.at(case, "expect", observer.explain_no_match(unmatched))
    observed = {expectation: observer.observe(expectation) for expectation in (*expect, *case_expectations)}
    return CaseMeasurement(
        name=case.name,
        figures={
            **placement_quality.metrics,
            **recovery_metrics,
            **measure_optimality_gap(placed),
            **_score(case, observer),
        },
        quorum=placement_quality.quorum,
        places=count_pods_per_node(placed),
        speed=round(relative_duration(lambda: place_case(loaded), repeats), 3) if speed else None,
        beginning=placed.beginning.with_notes(observer.notes),
        observed=observed,
    )


def _score(case: BenchCase, observer: ExpectationEvaluator) -> dict[str, float]:
    """Return the score metric if *case* asks for it. Raises ScenarioError if the cluster has no score."""
    if not case.score:
        return {}
    if observer.score.percent is None:
        raise BenchCaseError.at(case, "score", f"there is no score: {observer.score.why_none}")
    return {SCORE: round(observer.score.percent, 6)}


def _recovery_metrics(case: Case, max_failures: int) -> dict[str, float]:
    """Simulate single node and region failures for an hour, and sum up the damage that remains.

    At most *max_failures* nodes are failed; 0 means the default budget. Services that are down before any failure do
    not count, to stay comparable with stored baselines.
    """
    sweep = FailureSweep(SimulationStart(case), horizon_s=HORIZON_S, warm_up_s=WARM_UP_S)
    state = sweep.start.state
    largest = choose_node_sets(
        state, 1, max_failures or SIMULATION_LIMIT.limit(state)
    )  # not the riskiest: stored baselines sum over these
    regions, _ = list_domains(sweep.start, "", with_zones=False)
    failures = [fail_nodes(state, nodes) for nodes in largest] + regions.get(FailureKind.REGION, [])
    damages = list(sweep.map(simulate_damage, failures))
    return {
        "clock_quorum_lost": sum(bool(damage.metrics["quorum_lost"]) for damage in damages),
        "clock_services_lost": sum(outage.is_permanent for damage in damages for outage in damage.services),
        "clock_pods_short": sum(damage.pods_short for damage in damages),
    }


def count_pods_per_node(placed: Placed) -> PodsPerNode:
    """Count the pods on each node: per pod for StatefulSets and bare pods, and otherwise per workload."""
    counts: dict[str, Counter[str]] = {}
    for row in placed.pods().rows():
        if row["terminating"]:
            continue
        key = row["pod"] if row["kind"] in ("StatefulSet", "Pod") else row["workload"]
        counts.setdefault(key, Counter())[row["node"] or "Pending"] += 1
    return dict(sorted(counts.items()))


def _format_node_counts(nodes: Counter[str]) -> str:
    """Format pod counts per node as a baseline stores them, such as ``a x2, b``."""
    return ", ".join(f"{node} x{count}" if count > 1 else node for node, count in sorted(nodes.items()))


def _parse_node_counts(nodes: str) -> Counter[str]:
    """Parse text such as ``a x2, b`` into pod counts per node."""
    counts: Counter[str] = Counter()
    for part in nodes.split(", ") if nodes else ():
        node, times, count = part.rpartition(" x")
        counts[node if times else part] += int(count) if times else 1
    return counts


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
    tolerances = {
        case.name: with_current_names(suite.tolerance) | with_current_names(case.tolerance) for case in suite.cases
    }
    findings: list[MetricComparison] = []
    for measured in now:
        known = before.get(measured.name)
        if known is None:
            findings.append(MetricComparison(case=measured.name, figure="case", verdict="new"))
            continue
        findings += _compare_case(known, measured, tolerances.get(measured.name, {}), suite.speed_percent)
    names = {case.name for case in suite.cases}
    findings += [MetricComparison(case=name, figure="case", verdict="gone") for name in before if name not in names]
    return _worst_first(findings)


def _worst_first(findings: Sequence[MetricComparison]) -> list[MetricComparison]:
    return sorted(findings, key=lambda finding: WORST_FIRST.index(finding.verdict))


def _check_expectations(case: CaseMeasurement, exceptions: ExceptionTracker) -> Iterator[MetricComparison]:
    """Yield one result for each expectation that holds, and one for each object that violates an expectation."""
    for expectation, observed in case.observed.items():
        ordered, failing = rank_observations(expectation, observed)
        for name, observation in failing or ordered[:1]:
            verdict: MetricVerdict = "broken" if failing else "holds"
            detail = f"{name}: {observation.text}"
            if failing and (exception := exceptions.find(name, RULE)):
                verdict = "accepted"
                detail += f"; exception until {exception.last_day}: {exception.reason}"
            value = observation.value if math.isfinite(observation.value) else None
            yield MetricComparison(case=case.name, figure=expectation.text, now=value, verdict=verdict, detail=detail)


def has_failure(findings: Sequence[MetricComparison]) -> bool:
    """Return True if an expectation is broken, a metric is worse, or a case of the baseline is missing."""
    return any(
        finding.verdict in ("broken", "worse") or (finding.verdict, finding.figure) == ("gone", "case")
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
    if now.figures.get("pods", 0) < before.figures.get("pods", 0):  # running fewer pods is not an improvement
        findings = [
            replace(finding, verdict="changed", detail="with fewer pods") if finding.verdict == "better" else finding
            for finding in findings
        ]
    for group in dict.fromkeys((*before.quorum, *now.quorum)):
        pair = (before.quorum.get(group, -1), now.quorum.get(group, -1))
        findings.append(
            _compare_metric(now.name, f"{QUORUM} {group}", *pair, better=HIGHER, allowed=tolerance.get("quorum", 0.0))
        )
    moves = count_moves(before.places, now.places)
    allowed = tolerance.get("moved", 0.0)
    examples = ", ".join(
        f"{key} ({_format_node_counts(before.places[key])} → {_format_node_counts(now.places[key])})"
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
        verdict: MetricVerdict = "worse" if now.speed - before.speed > slack + EPSILON else "same"  # timing is noisy
        findings.append(
            MetricComparison(
                case=now.name, figure="speed", before=before.speed, now=now.speed, allowed=slack, verdict=verdict
            )
        )
    return findings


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


# ---- the baseline file ----------------------------------------------------------------------------------------------


class _Case(Struct, kw_only=True):
    """A case as stored in a baseline. Large ``places`` are compressed into a string."""

    figures: dict[str, Amount]
    quorum: dict[str, int] | None = None
    speed: Amount | None = None
    places: dict[str, NodeCountsText] | str | None = None


class _Baseline(Struct, kw_only=True, rename="camel"):
    api_version: str = API_VERSION
    kind: str = KIND
    suite: str = ""
    gxsim: str = VERSION
    cases: dict[str, _Case]


def check_replaceable(path: str | Path) -> None:
    """Raise ScenarioError if the file at *path* holds anything but a baseline. A damaged baseline may be replaced."""
    if os.path.isfile(path) and Path(path).read_bytes().strip() and not has_kind(Path(path), KIND):
        raise ScenarioError(str(path), f"is not a {KIND} and would be overwritten; name another file, or delete it")


def write_baseline(path: str | Path, suite: BenchSuite, measured: Sequence[CaseMeasurement]) -> None:
    """Write *measured* as the baseline. Raises ScenarioError if the file is not a baseline or is not writable."""
    check_replaceable(path)
    cases = {
        case.name: _Case(
            figures=dict(case.figures),
            quorum=dict(case.quorum),
            speed=case.speed,
            places=_format_placement(case.places)
            if len(case.places) <= MAX_UNCOMPRESSED_ENTRIES
            else _compress(_format_placement(case.places)),
        )
        for case in measured
    }
    baseline = to_builtins(_Baseline(suite=suite.name, cases=cases))
    write_file(Path(path), [json.dumps(baseline, indent=1).encode(), b"\n"])


def read_baseline(path: str | Path) -> dict[str, CaseMeasurement]:
    """Read the cases of a baseline, by name. Raises ScenarioError with the file, line and field of any problem."""
    if not Path(path).exists():
        raise ScenarioError(str(path), "there is no such file; write it with gxsim bench --update")
    document = read_one(path)
    check_kind(document, KIND, API_VERSION)
    baseline = read_typed(_Baseline, document, document.value)
    return {name: _decode_case(name, case, document) for name, case in baseline.cases.items()}


def _decode_case(name: str, case: _Case, document: Document) -> CaseMeasurement:
    """Convert a *case* stored in a baseline to its measurements.

    Raises ScenarioError at the invalid field in *document*.
    """
    known = [*ALL_FIGURES]
    metrics = with_current_names(case.figures)
    for metric in metrics:
        if metric not in known:
            raise document.error(("cases", name, "figures", metric), f"unknown metric; {suggest_name(metric, known)}")
    texts = case.places or {}
    if isinstance(texts, str):
        try:
            texts = decode(
                zlib.decompressobj().decompress(base64.b64decode(texts), MAX_PLACEMENT_BYTES),
                type=dict[str, NodeCountsText],
            )
        except (ValueError, zlib.error, DecodeError):
            problem = "expected what gxsim bench --update writes; write it again"
            raise document.error(("cases", name, "places"), problem) from None
    places = {key: _parse_node_counts(nodes) for key, nodes in texts.items()}
    return CaseMeasurement(name=name, figures=metrics, quorum=case.quorum or {}, places=places, speed=case.speed)


def _format_placement(places: PodsPerNode) -> dict[str, str]:
    return {key: _format_node_counts(nodes) for key, nodes in places.items()}


def _compress(texts: Mapping[str, str]) -> str:
    return base64.b64encode(zlib.compress(json.dumps(texts).encode(), 9)).decode()
