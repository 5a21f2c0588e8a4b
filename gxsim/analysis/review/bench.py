"""The placement regression benchmark: a suite's figures now against those of a baseline, and what got worse."""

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
from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.reschedule import losses
from gxsim.analysis.core.result import Answer, by_name
from gxsim.analysis.core.runner import Start
from gxsim.analysis.headroom.quality import HIGHER, LOWER, NEITHER, quality
from gxsim.analysis.optimise.distance_to_best import distance_to_best
from gxsim.analysis.outage.damage import simulate_damage
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.placement.place import Placed, place_case
from gxsim.analysis.review.base.change import Side
from gxsim.analysis.review.diff_rules.loss import Losses
from gxsim.analysis.review.suite.calibration import ratio
from gxsim.analysis.review.suite.exceptions import EXCEPTIONS, Exceptions
from gxsim.analysis.review.suite.expectations import RULE, SCORE, Observed, Observer, ranked, read_expectation
from gxsim.analysis.review.suite.suite import (
    ALL_FIGURES,
    BenchCase,
    BenchCaseError,
    BenchSuite,
    has_kind,
    load_case,
    located_cases,
    suite_of,
    with_present_names,
)
from gxsim.analysis.survive.survive import BUDGET, HORIZON_S, WARM_UP_S, list_domains
from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, read_one
from gxsim.loader.files.fields import items_of, unknown_name
from gxsim.loader.files.typed_values import check_kind, read_typed
from gxsim.model.base.notes import Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.util.atomic_write import write_file
from gxsim.version import VERSION

API_VERSION, KIND = "gxsim/v1alpha1", "BenchBaseline"
REPEATS, MOST_REPEATED = 5, 1000  # placements of up to so many pods are timed so often; larger ones twice
LEGIBLE = 300  # placements of more pods are packed in a baseline
MOST_PLACES_BYTES = 64 << 20  # unpacked: those of a million pods
QUORUM = "quorum"  # with the name of a group, that of a figure
INEXACT = 1e-6  # figures are rounded to six digits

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

Verdict = Literal["worse", "better", "changed", "same", "new", "gone", "broken", "accepted", "holds"]
WORST_FIRST: tuple[Verdict, ...] = ("broken", "worse", "gone", "accepted", "changed", "better", "new", "holds", "same")
Amount = Annotated[int, Meta(ge=0, description="a number of at least 0")] | Annotated[float, Meta(ge=0)]
Nodes = Annotated[str, Meta(pattern=r"^([^, ]+( x[0-9]+)?(, |$))*$", description="nodes such as 'a x2, b'")]
Places = Mapping[str, Counter[str]]  # of pods that are interchangeable: how many run on which node


@dataclass(frozen=True, slots=True, kw_only=True)
class Measured:
    """One case: figures by name, quorum tolerance by group, where pods are, and speed (None: not measured).

    ``beginning`` says where the pods came from; a baseline does not have it, nor what is ``observed`` for each
    expectation and object.
    """

    name: str
    figures: Mapping[str, float]
    quorum: Mapping[str, int] = field(default_factory=dict)
    places: Places = field(default_factory=dict)
    speed: float | None = None
    beginning: Beginning | None = None
    observed: Mapping[Expectation, Mapping[str, Observed]] = field(default_factory=dict)

    @property
    def all_figures(self) -> dict[str, float]:
        """``figures``, ``quorum GROUP`` of each group, and ``speed`` if it was measured."""
        quorum = {f"{QUORUM} {group}": nodes for group, nodes in self.quorum.items()}
        return {**self.figures, **quorum, **({} if self.speed is None else {"speed": self.speed})}


def direction_and_title(figure: str) -> tuple[str, str]:
    """Which way one of ``Measured.all_figures`` is better, and what it is in words."""
    name, _, group = figure.partition(" ")
    others = {QUORUM: (HIGHER, f"node failures that {group} tolerates"), "speed": (LOWER, "time, in calibration loops")}
    return {**ALL_FIGURES, **others}.get(name, (NEITHER, figure))


@dataclass(frozen=True, slots=True, kw_only=True)
class Finding:
    """One figure of one case in both runs; ``allowed`` is how much worse it may be."""

    case: str
    figure: str
    before: float | None = None
    now: float | None = None
    allowed: float = 0.0
    verdict: Verdict
    detail: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class BenchAnswer(Answer):
    """The figures of each case of a suite; with a baseline, ``findings`` compares every figure with it.

    They also have the verdicts on what the suite expects, with its ``exceptions`` for these.
    ``left_out`` are optional cases whose files are not there, each with the first that is missing.
    """

    suite: BenchSuite
    measured: Sequence[Measured]
    findings: Sequence[Finding] | None
    left_out: Mapping[str, str]
    exceptions: Table = field(default_factory=lambda: EXCEPTIONS.table(()))

    @property
    def passed(self) -> bool:
        """Whether all that is expected holds, and no figure is worse than the baseline by more than is tolerated."""
        return not failed(self.findings or ())

    @property
    def notes(self) -> tuple[Note, ...]:
        """Those of all cases, each once."""
        return tuple(dict.fromkeys(note for case in self.measured if case.beginning for note in case.beginning.notes))

    @property
    def tables(self) -> Mapping[str, Table]:
        """``figures`` of every case, and with a baseline ``gate``, those that stayed the same included."""
        figures = BENCH_FIGURES.table(
            {"case": case.name, **{name: case.figures.get(name) for name in ALL_FIGURES}, "speed": case.speed}
            for case in self.measured
        )
        gate = [] if self.findings is None else [GATE.table(map(asdict, self.findings))]
        return by_name(*gate, figures, *[self.exceptions] * bool(len(self.exceptions)))


def bench(
    suite: str | Path, *, baseline: str | Path | None = None, only: Sequence[str] = (), speed: bool = True
) -> BenchAnswer:
    """Place and measure the cases of the file *suite*, all or *only* some, and compare them with those of *baseline*.

    *speed* says whether to measure how long a placement takes. Raises ScenarioError.
    """
    before = read_baseline(baseline) if baseline is not None else None
    read, measured = run_suite(suite, only=items_of(only), speed=speed)
    findings = compare(read, before, measured) if before is not None else None
    exceptions = Exceptions([one for one in read.exceptions if fnmatchcase(RULE, one.rule)], Path(suite).parent)
    if verdicts := [verdict for case in measured for verdict in _verdicts(case, exceptions)]:
        findings = _worst_first([*verdicts, *(findings or ())])
    measured = [
        replace(one, beginning=one.beginning and one.beginning.with_notes(exceptions.notes)) for one in measured
    ]
    return BenchAnswer(
        suite=read, measured=measured, findings=findings, left_out=left_out(read, suite), exceptions=exceptions.table()
    )


def run_suite(path: str | Path, *, only: Sequence[str] = (), speed: bool = True) -> tuple[BenchSuite, list[Measured]]:
    """Place and measure the cases of the suite at *path*, all or *only* some; raises ScenarioError.

    An optional case whose files are not there is left out; ``left_out`` says which.
    """
    document = read_one(path)
    suite = suite_of(document)
    unknown = set(only) - {case.name for case in suite.cases}
    if unknown:
        raise ScenarioError(str(path), f"there is no case {sorted(unknown)[0]!r}")
    folder = Path(path).parent
    cases = [case for case in suite.cases if not only or case.name in only]
    there = [case for case in cases if not (case.optional and case.absent(folder))]
    with located_cases(document, suite):
        measured = [measure(case, folder, speed=speed, expect=suite.expectations) for case in there]
    if not suite.cases:
        raise document.error(("spec",), "the field 'cases' is missing; list the cases to measure")
    for position, expectation in enumerate(suite.expectations if len(there) == len(suite.cases) else ()):
        if not any(case.observed[expectation] for case in measured):
            problem = f"nothing matches {expectation.argument!r}" if expectation.argument else "there is no Service"
            raise document.error(("spec", "expect", position), f"{problem} in any case")
    return suite, measured


def left_out(suite: BenchSuite, path: str | Path) -> dict[str, str]:
    """Optional cases of the suite at *path* whose files are not there, each with the first that is missing."""
    folder = Path(path).parent
    return {case.name: case.absent(folder) for case in suite.cases if case.optional and case.absent(folder)}


def measure(case: BenchCase, folder: Path, *, speed: bool = True, expect: Sequence[Expectation] = ()) -> Measured:
    """The figures of one case, and what it and its suite *expect*; its speed is that of the placement alone."""
    loaded = load_case(case, folder)
    placed = place_case(loaded)
    placement_quality = quality(placed, most_losses=case.losses)
    on_clock = _on_clock(loaded, case.losses) if case.clock else {}
    repeats = REPEATS if placement_quality.figures["pods"] <= MOST_REPEATED else 2
    observer = Observer(Losses(Side(placed)), known=placement_quality, most=case.losses)
    own = [*map(read_expectation, case.expect)]
    if idle := next((one for one in own if not observer.objects(one)), None):
        raise BenchCaseError.at(case, "expect", observer.why_no_object(idle))
    observed = {expectation: observer.observe(expectation) for expectation in (*expect, *own)}
    return Measured(
        name=case.name,
        figures={**placement_quality.figures, **on_clock, **distance_to_best(placed), **_score(case, observer)},
        quorum=placement_quality.quorum,
        places=places(placed),
        speed=round(ratio(lambda: place_case(loaded), repeats), 3) if speed else None,
        beginning=placed.beginning.with_notes(observer.notes),
        observed=observed,
    )


def _score(case: BenchCase, observer: Observer) -> dict[str, float]:
    """The figure, if *case* asks for it; raises ScenarioError where there is none."""
    if not case.score:
        return {}
    if observer.score.percent is None:
        raise BenchCaseError.at(case, "score", f"there is no score: {observer.score.why_none}")
    return {SCORE: round(observer.score.percent, 6)}


def _on_clock(case: Case, most: int) -> dict[str, float]:
    """What single losses leave at the end of an hour, added up over all of them.

    Services that fail before any loss do not count, as they do not in stored baselines.
    """
    sweep = FailureSweep(Start(case), horizon_s=HORIZON_S, warm_up_s=WARM_UP_S)
    state = sweep.start.state
    largest = losses(state, 1, most or BUDGET.limit(state))  # not the riskiest: stored baselines sum over these
    regions, _ = list_domains(sweep.start, "", with_zones=False)
    failures = [fail_nodes(state, nodes) for nodes in largest] + regions.get(FailureKind.REGION, [])
    damages = list(sweep.map(simulate_damage, failures))
    return {
        "clock_quorum_lost": sum(bool(damage.metrics["quorum_lost"]) for damage in damages),
        "clock_services_lost": sum(outage.is_permanent for damage in damages for outage in damage.services),
        "clock_pods_short": sum(damage.pods_short for damage in damages),
    }


def places(placed: Placed) -> Places:
    """By pod, or by workload where its pods are interchangeable: how many run on each node."""
    counts: dict[str, Counter[str]] = {}
    for row in placed.pods().rows():
        if row["terminating"]:
            continue
        key = row["pod"] if row["kind"] in ("StatefulSet", "Pod") else row["workload"]
        counts.setdefault(key, Counter())[row["node"] or "Pending"] += 1
    return dict(sorted(counts.items()))


def _text_of_nodes(nodes: Counter[str]) -> str:
    """``a x2, b``, as baselines have it."""
    return ", ".join(f"{node} x{count}" if count > 1 else node for node, count in sorted(nodes.items()))


def _nodes_of_text(nodes: str) -> Counter[str]:
    """The same from a baseline."""
    counts: Counter[str] = Counter()
    for part in nodes.split(", ") if nodes else ():
        node, times, count = part.rpartition(" x")
        counts[node if times else part] += int(count) if times else 1
    return counts


def moved(before: Places, now: Places) -> dict[str, int]:
    """By pod or workload: pods that were there in both runs and run elsewhere."""
    moves = {}
    for key in sorted(before.keys() & now.keys()):
        count = min((before[key] - now[key]).total(), (now[key] - before[key]).total())
        if count:
            moves[key] = count
    return moves


# ---- the comparison -------------------------------------------------------------------------------------------------


def compare(suite: BenchSuite, before: Mapping[str, Measured], now: Sequence[Measured]) -> list[Finding]:
    """Every figure of every case in both runs; what is worse stands first."""
    tolerances = {
        case.name: with_present_names(suite.tolerance) | with_present_names(case.tolerance) for case in suite.cases
    }
    findings: list[Finding] = []
    for measured in now:
        known = before.get(measured.name)
        if known is None:
            findings.append(Finding(case=measured.name, figure="case", verdict="new"))
            continue
        findings += _compare_case(known, measured, tolerances.get(measured.name, {}), suite.speed_percent)
    names = {case.name for case in suite.cases}
    findings += [Finding(case=name, figure="case", verdict="gone") for name in before if name not in names]
    return _worst_first(findings)


def _worst_first(findings: Sequence[Finding]) -> list[Finding]:
    return sorted(findings, key=lambda finding: WORST_FIRST.index(finding.verdict))


def _verdicts(case: Measured, exceptions: Exceptions) -> Iterator[Finding]:
    """For each expectation that it holds, or each object with which it does not."""
    for expectation, observed in case.observed.items():
        ordered, failing = ranked(expectation, observed)
        for name, one in failing or ordered[:1]:
            exception = exceptions.accepting(name, RULE) if failing else None
            until = f"; exception until {exception.last_day}: {exception.reason}" if exception else ""
            yield Finding(
                case=case.name,
                figure=expectation.text,
                now=one.value if math.isfinite(one.value) else None,
                verdict="accepted" if exception else "broken" if failing else "holds",
                detail=f"{name}: {one.text}{until}",
            )


def failed(findings: Sequence[Finding]) -> bool:
    """Whether the gate stays shut: something is broken or worse, or a whole case of the baseline is gone."""
    return any(
        finding.verdict in ("broken", "worse") or (finding.verdict, finding.figure) == ("gone", "case")
        for finding in findings
    )


def _compare_case(
    before: Measured, now: Measured, tolerance: Mapping[str, float], speed_percent: float
) -> list[Finding]:
    findings = []
    for figure, (better, _) in ALL_FIGURES.items():
        if figure in before.figures and figure in now.figures:
            pair = (before.figures[figure], now.figures[figure])
            findings.append(_finding(now.name, figure, *pair, better=better, allowed=tolerance.get(figure, 0.0)))
        elif figure in now.figures:
            findings.append(Finding(case=now.name, figure=figure, now=now.figures[figure], verdict="new"))
        elif figure in before.figures:
            value, why = before.figures[figure], "no longer measured"
            findings.append(Finding(case=now.name, figure=figure, before=value, verdict="gone", detail=why))
    if now.figures.get("pods", 0) < before.figures.get("pods", 0):  # what pods no longer take is no gain
        findings = [
            replace(one, verdict="changed", detail="with fewer pods") if one.verdict == "better" else one
            for one in findings
        ]
    for group in dict.fromkeys((*before.quorum, *now.quorum)):
        pair = (before.quorum.get(group, -1), now.quorum.get(group, -1))
        findings.append(
            _finding(now.name, f"{QUORUM} {group}", *pair, better=HIGHER, allowed=tolerance.get("quorum", 0.0))
        )
    moves = moved(before.places, now.places)
    allowed = tolerance.get("moved", 0.0)
    examples = ", ".join(
        f"{key} ({_text_of_nodes(before.places[key])} → {_text_of_nodes(now.places[key])})" for key in list(moves)[:5]
    )
    more = f" and {len(moves) - 5} more" if len(moves) > 5 else ""
    total = sum(moves.values())
    if now.places and not before.places:
        why = "the baseline has no placement"
        findings.append(Finding(case=now.name, figure="moved", verdict="new", detail=why))
    else:
        findings.append(_finding(now.name, "moved", 0, total, better=LOWER, allowed=allowed, detail=examples + more))
    if before.speed is not None and now.speed is not None:
        slack = before.speed * speed_percent / 100.0
        verdict: Verdict = "worse" if now.speed - before.speed > slack + INEXACT else "same"  # it varies a little
        findings.append(
            Finding(case=now.name, figure="speed", before=before.speed, now=now.speed, allowed=slack, verdict=verdict)
        )
    return findings


def _finding(
    case: str, figure: str, before: float, now: float, *, better: str, allowed: float, detail: str = ""
) -> Finding:
    difference = now - before
    verdict: Verdict = "same"
    if abs(difference) > INEXACT:
        if better not in (LOWER, HIGHER):
            verdict = "changed"
        elif (difference > 0) == (better == HIGHER):
            verdict = "better"
        else:
            verdict = "worse" if abs(difference) > allowed + INEXACT else "changed"
    return Finding(case=case, figure=figure, before=before, now=now, allowed=allowed, verdict=verdict, detail=detail)


# ---- the baseline file ----------------------------------------------------------------------------------------------


class _Case(Struct, kw_only=True):
    """A case as a baseline has it; ``places`` are packed where there are many."""

    figures: dict[str, Amount]
    quorum: dict[str, int] | None = None
    speed: Amount | None = None
    places: dict[str, Nodes] | str | None = None


class _Baseline(Struct, kw_only=True, rename="camel"):
    api_version: str = API_VERSION
    kind: str = KIND
    suite: str = ""
    gxsim: str = VERSION
    cases: dict[str, _Case]


def check_replaceable(path: str | Path) -> None:
    """Raise ScenarioError where the file *path* holds anything but a baseline; one that is damaged may be replaced."""
    if os.path.isfile(path) and Path(path).read_bytes().strip() and not has_kind(Path(path), KIND):
        raise ScenarioError(str(path), f"is not a {KIND} and would be overwritten; name another file, or delete it")


def write_baseline(path: str | Path, suite: BenchSuite, measured: Sequence[Measured]) -> None:
    """Write *measured* as the baseline; raises ScenarioError where the file is no baseline or cannot be written."""
    check_replaceable(path)
    cases = {
        case.name: _Case(
            figures=dict(case.figures),
            quorum=dict(case.quorum),
            speed=case.speed,
            places=_texts(case.places) if len(case.places) <= LEGIBLE else _packed(_texts(case.places)),
        )
        for case in measured
    }
    baseline = to_builtins(_Baseline(suite=suite.name, cases=cases))
    write_file(Path(path), [json.dumps(baseline, indent=1).encode(), b"\n"])


def read_baseline(path: str | Path) -> dict[str, Measured]:
    """The cases of a baseline by name; raises ScenarioError with file, line and field of what is wrong."""
    if not Path(path).exists():
        raise ScenarioError(str(path), "there is no such file; write it with gxsim bench --update")
    document = read_one(path)
    check_kind(document, KIND, API_VERSION)
    baseline = read_typed(_Baseline, document, document.value)
    return {name: _measured(name, case, document) for name, case in baseline.cases.items()}


def _measured(name: str, case: _Case, document: Document) -> Measured:
    known = [*ALL_FIGURES]
    figures = with_present_names(case.figures)
    for figure in figures:
        if figure not in known:
            raise document.error(("cases", name, "figures", figure), f"unknown metric; {unknown_name(figure, known)}")
    texts = case.places or {}
    if isinstance(texts, str):
        try:
            texts = decode(
                zlib.decompressobj().decompress(base64.b64decode(texts), MOST_PLACES_BYTES), type=dict[str, Nodes]
            )
        except (ValueError, zlib.error, DecodeError):
            problem = "expected what gxsim bench --update writes; write it again"
            raise document.error(("cases", name, "places"), problem) from None
    places = {key: _nodes_of_text(nodes) for key, nodes in texts.items()}
    return Measured(name=name, figures=figures, quorum=case.quorum or {}, places=places, speed=case.speed)


def _texts(places: Places) -> dict[str, str]:
    return {key: _text_of_nodes(nodes) for key, nodes in places.items()}


def _packed(texts: Mapping[str, str]) -> str:
    return base64.b64encode(zlib.compress(json.dumps(texts).encode(), 9)).decode()
