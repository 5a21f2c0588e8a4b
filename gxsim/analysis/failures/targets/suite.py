"""Merge the suites that apply to an answer, and ``--max-downtime``, into one set of targets and exceptions.

``errorShare`` applies to the targets of its own Suite, and ``--max-downtime`` uses the lowest share of all. The targets
of a BenchSuite match only Services, count only outages, and never excuse an outage that meets them.
"""

import math
import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from datetime import date
from pathlib import Path
from typing import Any

from gxsim.analysis.base.arguments import parse_seconds
from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.failures.outage.connection_errors import ErrorTolerance
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.targets.applications import Applications, matches_pattern
from gxsim.errors import Argument, ErrorCollector, ScenarioError, raise_all
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.in_memory import InMemoryInputs
from gxsim.loader.files.reader import read_documents
from gxsim.loader.files.repair import repair
from gxsim.loader.scenario.inputs import resolve_input_path
from gxsim.loader.scenario.suites import SuiteFile, find_expiry_day, parse_suite
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, NOT_MODELLED, NoGap, Note
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.suite import (
    BENCH_SUITE,
    DEFAULT_ERROR_SHARE,
    SUITE,
    UNAVAILABLE,
    WRITES_LOST,
    Accepted,
    Disruption,
    is_objective,
    is_reserve,
    is_target,
)
from gxsim.util.memory_files import LIVE_FILE, mounted
from gxsim.util.units import human_duration

CATCH_ALL = ("*", "*/*")


@dataclass(frozen=True, slots=True, kw_only=True)
class Target:
    """An upper bound on a *measure* of the objects that match *pattern*, in one kind of *failure*.

    It is entry number *position* of ``expect`` in *document*. ``--max-downtime`` has no document. Time counts as
    downtime while at least *error_share* of the new connections fail.
    """

    text: str
    limit_s: float
    is_inclusive: bool = True
    measure: str = UNAVAILABLE
    pattern: str = "*"
    failure: Disruption = Disruption.NODE
    relaxes: bool = True
    error_share: float = DEFAULT_ERROR_SHARE
    document: Document | None = field(default=None, repr=False, compare=False)
    position: int = field(default=0, repr=False, compare=False)

    @property
    def expectation(self) -> Expectation:
        """The same bound as an entry of ``expect``."""
        return Expectation(
            text=self.text,
            measure=self.measure,
            argument=self.pattern,
            comparison="<=" if self.is_inclusive else "<",
            value=self.limit_s,
            failure=self.failure,
        )

    def allows(self, duration_s: float) -> bool:
        """Return True if *duration_s* meets the target."""
        return duration_s < self.limit_s or (self.is_inclusive and duration_s == self.limit_s)

    def matches(self, names: Iterable[str]) -> bool:
        """Return True if the pattern matches one of the *names*."""
        return any(matches_pattern(self.pattern, name) for name in names)

    def explain_no_match(self, names: Sequence[str]) -> str:
        """Say that the pattern matches none of the *names*, and suggest the nearest."""
        problem = f"{self.pattern!r} matches nothing" if self.relaxes else "no Service matches"
        if self.measure == WRITES_LOST:
            problem = f"{self.pattern!r} matches no workload that keeps data"
        return f"{problem}; {suggest_name(self.pattern, names)}"

    def error(self, problem: str) -> ScenarioError:
        """Build an error with the file and line of the target."""
        assert self.document is not None
        return self.document.error(("spec", "expect", self.position), problem)


@dataclass(frozen=True, slots=True, kw_only=True)
class Suite:
    """Everything that a team has stated. It is false if that is nothing.

    Attributes
    ----------
    files
        The documents that were merged.
    targets, default
        Their recovery targets, tightest first, and the target for whatever none of them matches.
    rollout_targets
        Their targets for a rollout, which are not among ``targets``. Only a change has a rollout to judge.
    exceptions, day
        Their exceptions, and the date against which these expire.
    awaits_exceptions
        Exceptions are about to be proposed, so the suite counts as stated even if it is empty.
    """

    files: tuple[SuiteFile, ...] = ()
    targets: tuple[Target, ...] = ()
    default: Target | None = None
    exceptions: tuple[Accepted, ...] = ()
    day: date = date.min
    notes: tuple[Note, ...] = ()
    rollout_targets: tuple[Target, ...] = ()
    awaits_exceptions: bool = False

    def __bool__(self) -> bool:
        is_stated = self.default or self.exceptions or any(file.suite.expect for file in self.files)
        return bool(is_stated or self.awaits_exceptions)

    def awaiting_exceptions(self) -> Suite:
        """Return this suite, judged as it will be with exceptions: on simulated downtimes and the slowest detection."""
        return replace(self, awaits_exceptions=True)

    def with_exceptions(self, exceptions: Iterable[Accepted]) -> Suite:
        """Return the suite of a team that adopts *exceptions* too."""
        return replace(self, exceptions=(*self.exceptions, *exceptions))

    @property
    def names(self) -> tuple[str, ...]:
        """The files, as answers name them."""
        return tuple(dict.fromkeys(file.document.file for file in self.files))

    @property
    def expectations(self) -> tuple[Expectation, ...]:
        """The distinct entries of ``expect`` in all files."""
        return tuple(dict.fromkeys(expectation for file in self.files for expectation in file.suite.expectations))

    @property
    def reserves(self) -> tuple[Expectation, ...]:
        """The upper bounds on the requested share of a pool or of the cluster."""
        return tuple(filter(is_reserve, self.expectations))

    @property
    def objectives(self) -> tuple[Expectation, ...]:
        """The bounds on the latency and the success of requests."""
        return tuple(filter(is_objective, self.expectations))

    @property
    def has_targets(self) -> bool:
        return bool(self.targets or self.default)

    @property
    def relaxes(self) -> bool:
        """True if any target comes from a Suite or ``--max-downtime``, and not from a BenchSuite."""
        return self.default is not None or any(target.relaxes for target in self.targets)

    @property
    def error_tolerance(self) -> ErrorTolerance:
        """The bounds within which errors of new connections miss no target. A BenchSuite does not count them."""
        relaxing = (target for target in (*self.targets, self.default) if target and target.relaxes)
        on_downtime = (target for target in relaxing if target.measure == UNAVAILABLE)
        targets = [target for target in on_downtime if target.failure is not Disruption.DRAIN]
        counting = [target for target in targets if target.error_share < 1] or targets
        if not counting:
            return ErrorTolerance()
        share = min(target.error_share for target in counting)
        return ErrorTolerance(share, min(target.limit_s for target in counting))

    def asks_about(self, failure: Disruption | None) -> bool:
        """Return True if a target bounds the downtime in this kind of *failure*."""
        targets = (*self.targets, *filter(None, [self.default]))
        return any(target.measure == UNAVAILABLE and target.failure is failure for target in targets)

    def without(self, dropped: Sequence[Target]) -> Suite:
        """Return this suite without the targets in *dropped*."""
        return replace(
            self,
            targets=tuple(target for target in self.targets if target not in dropped),
            rollout_targets=tuple(target for target in self.rollout_targets if target not in dropped),
        )

    def for_rollouts(self) -> Suite:
        """Return the suite that judges a rollout. ``--max-downtime`` bounds whatever has no rollout target."""
        default = self.default
        if default:
            default = replace(default, text=f"{default.text} (rollout)", failure=Disruption.ROLLOUT)
        return replace(self, targets=self.rollout_targets, default=default, rollout_targets=())

    def notes_on_rollout_targets(self) -> list[Note]:
        """Return the notes for a command that simulates no rollout, and so cannot tell whether these are met."""
        reason = "only gxsim diff and gxsim whatif judge a rollout"
        return [
            Note(category=NOT_MODELLED, subject=target.text, reason=reason, first=True, no_gap=NoGap.NOT_ASKED)
            for target in self.rollout_targets
        ]

    def notes_on_ignored(
        self, *, judges_targets: bool = True, plans_reserves: bool = False, plans_objectives: bool = False
    ) -> list[Note]:
        """Return a note for each expectation that a command ignores, given the kinds that it does consider."""
        ignored = [expectation for expectation in self.expectations if not (judges_targets and is_target(expectation))]
        reason = "ignored here; gxsim check, diff, whatif and bench judge it"
        return [
            Note(category=NO_EFFECT, subject=expectation.text, reason=reason, first=True)
            for expectation in ignored
            if not (plans_reserves and is_reserve(expectation)) and not (plans_objectives and is_objective(expectation))
        ]


SuiteSource = str | Path | Mapping[str, Any]
SuiteInput = Suite | SuiteSource | Sequence[SuiteSource] | None


def resolve_suite(case: Case | None, suite: SuiteInput = None, max_downtime: float | str | None = None) -> Suite:
    """Merge the Suites in the input of *case* with the files or dicts in *suite*. A Suite is returned unchanged.

    Raises ScenarioError with the file and line of whatever is malformed.
    """
    if isinstance(suite, Suite):
        return suite
    documents = [*(case.suites if case else ()), *_read_documents(suite)]
    distinct = {(os.path.realpath(document.file), document.line): document for document in documents}
    errors = ErrorCollector()
    valid = [repair(document, parse_suite, errors) for document in distinct.values()]
    files = [SuiteFile(parse_suite(document), document) for document in valid if document]
    if errors.errors and case:
        with errors:
            _check_patterns(files, case)
    errors.raise_if_any()
    return merge_suites(files, max_downtime, uses_today=case is not None and LIVE_FILE in case.paths)


def with_suite(case: Case, suite: Suite) -> Case:
    """Return *case* with the documents of *suite*, so that their exceptions apply to the gaps of every answer."""
    added = (file.document for file in suite.files if file.document not in case.suites)
    return replace(case, suites=(*case.suites, *added))


def _check_patterns(files: Sequence[SuiteFile], case: Case) -> None:
    """Raise ScenarioError for the targets that name no object of *case*. For a valid suite, the Judge does this."""
    applications = Applications(ImpactClassifier(case, build_unscheduled_state(case)))
    names = sorted({name for ref in applications.objects for name in applications.affected_names(ref)})
    targets = (target for file in files for target in _list_targets(file))
    raise_all(target.error(target.explain_no_match(names)) for target in targets if not target.matches(names))


def merge_suites(
    files: Sequence[SuiteFile], max_downtime: float | str | None = None, *, uses_today: bool = False
) -> Suite:
    """Combine *files* and *max_downtime*. With *uses_today*, exceptions expire by today's date."""
    day, notes = find_expiry_day(files, uses_today=uses_today), list[Note]()
    if day is None:
        reason = "expiry uses today's date, because there is no git commit"
        notes.append(Note(category=ASSUMED, subject="exceptions", reason=reason))
    targets = [target for file in files for target in _list_targets(file)]
    targets.sort(key=lambda target: (target.limit_s, target.is_inclusive))
    share = min((file.suite.error_share_fraction for file in files if file.relaxes), default=DEFAULT_ERROR_SHARE)
    return Suite(
        files=tuple(files),
        targets=tuple(target for target in targets if target.failure is not Disruption.ROLLOUT),
        rollout_targets=tuple(target for target in targets if target.failure is Disruption.ROLLOUT),
        default=None if max_downtime is None else replace(_parse_default(max_downtime), error_share=share),
        exceptions=tuple(exception for file in files for exception in file.suite.exceptions),
        day=day or date.today(),
        notes=tuple(notes),
    )


def _read_documents(sources: SuiteSource | Sequence[SuiteSource] | None) -> Iterator[Document]:
    """Yield the suites in each of *sources*. If it has none, yield its first document, whose parsing explains that."""
    if not sources:
        return
    memory = InMemoryInputs()
    for path in memory.to_paths(sources if isinstance(sources, list | tuple) else [sources]):
        with mounted(*memory.files):
            documents = read_documents([resolve_input_path(path)])
        if not documents:
            raise ScenarioError(str(path), f"is empty; expected a document of kind {SUITE}")
        yield from [document for document in documents if document.kind in (SUITE, BENCH_SUITE)] or documents[:1]


def _list_targets(file: SuiteFile) -> Iterator[Target]:
    for position, expectation in enumerate(file.suite.expectations):
        if is_target(expectation):
            yield Target(
                text=expectation.text,
                limit_s=float(expectation.value),
                is_inclusive=expectation.comparison != "<",
                measure=expectation.measure,
                pattern=expectation.argument,
                failure=Disruption(expectation.failure or Disruption.NODE),
                relaxes=file.relaxes,
                error_share=file.suite.error_share_fraction,
                document=file.document,
                position=position,
            )


def _parse_default(max_downtime: float | str) -> Target:
    limit_s = parse_seconds("max_downtime", max_downtime)
    if not 0 <= limit_s < math.inf:
        raise ScenarioError(Argument("max_downtime"), f"expected a duration such as 0s or 2m, got {max_downtime}")
    return Target(text=f"--max-downtime {human_duration(limit_s)}", limit_s=limit_s)
