"""Evaluate the measures of claims, give each assertion a verdict, and find claims that cannot both be true."""

import math
import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import combinations
from typing import Annotated, NamedTuple

from gxsim.commands.studies.audit.assertions import ABOUT, AT_LEAST, AT_MOST, Assertion, MeasureCall, parse_assertions
from gxsim.commands.studies.audit.claims_file import KEY_SEPARATOR, DocumentedClaim, resolve_file
from gxsim.commands.studies.audit.measure import ASSUMPTION_SUFFIX, Measurement, Range, not_measured
from gxsim.commands.studies.audit.quantities import NUMBER, SHARE
from gxsim.commands.studies.audit.registry import MEASURES
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.errors import ScenarioError
from gxsim.model.base.table import Row
from gxsim.simulation.storage.estimates import ROUNDING_TOLERANCE

CONTRADICTED, DEPENDS, HOLDS = VERDICTS = ("contradicted", "depends", "holds")  # worst first
STATED_AMOUNT_TOLERANCE = 0.01  # relative tolerance of a stated amount without "about"; chosen
FLOAT_TOLERANCE = 1e-9  # floating-point tolerance


class JudgedAssertion(NamedTuple):
    """An *assertion*, what was *measured* for it, and the *verdict*."""

    assertion: Assertion
    measured: Measurement
    verdict: str

    @property
    def value(self) -> str:
        """The actual value, formatted like the stated one."""
        return "unknown" if self.measured.value is None else self.assertion.format_value(self.measured.value)

    @property
    def agrees(self) -> bool:
        """True if the input has the stated value, even if that input is assumed."""
        return _compare(self.assertion, replace(self.measured, depends_on="", bounds=None)) == HOLDS

    @property
    def depends_on(self) -> str:
        """The missing input that would decide the verdict, or an empty string if it is decided."""
        if self.verdict != DEPENDS:
            return ""
        open_input = " and ".join(filter(None, (self.measured.depends_on, self.measured.holding_depends_on)))
        return open_input or "where in its range the value lies"


def judge_assertion(assertion: Assertion, measured: Measurement) -> JudgedAssertion:
    """Compare *assertion* with what was *measured*, and attach the verdict."""
    verdict = _compare(assertion, measured)
    return JudgedAssertion(
        assertion, measured, DEPENDS if verdict == HOLDS and measured.holding_depends_on else verdict
    )


def _accepted_range(assertion: Assertion) -> Range:
    """Return the range of values that satisfy a numeric *assertion*, including its tolerance."""
    assert isinstance(assertion.stated, tuple)
    (low, high), bound = assertion.stated, assertion.bound
    if bound == ABOUT:
        slack = ROUNDING_TOLERANCE
    elif bound in (AT_MOST, AT_LEAST) or assertion.kind is NUMBER:
        slack = FLOAT_TOLERANCE
    else:
        slack = STATED_AMOUNT_TOLERANCE
    low, high = low - slack * _tolerance_base(assertion, low), high + slack * _tolerance_base(assertion, high)
    return -math.inf if bound == AT_MOST else low, math.inf if bound == AT_LEAST else high


def _tolerance_base(assertion: Assertion, end: float) -> float:
    """Return the magnitude that the tolerance is relative to. For 99.9% this is the remaining 0.1%."""
    if math.isinf(end):
        return 0.0
    return min(abs(end), abs(1 - end)) if assertion.kind is SHARE else abs(end)


def is_same_text(first: object, second: object) -> bool:
    """Return True if two texts differ only in case, spaces, the kind of quotes, or the v before a version."""
    return _normalize_text(first) == _normalize_text(second)


def _normalize_text(text: object) -> str:
    return re.sub(r"\s+|\bv(?=\d)", "", str(text).casefold().replace("'", '"'))


def _compare(assertion: Assertion, measured: Measurement) -> str:
    """Return the verdict on the stated value. If *measured* depends on missing input, only its bounds can decide."""
    stated, value = assertion.stated, measured.value
    if measured.depends_on or value is None:
        return _compare_ranges(_accepted_range(assertion), measured.bounds) if measured.bounds else DEPENDS
    if isinstance(stated, tuple):
        assert isinstance(value, float | int | tuple)
        verdict = _compare_ranges(_accepted_range(assertion), value if isinstance(value, tuple) else (value, value))
        return CONTRADICTED if verdict == DEPENDS and measured.is_per_object else verdict
    if isinstance(stated, frozenset) and isinstance(value, frozenset):
        agrees = {AT_LEAST: stated <= value, AT_MOST: value <= stated}.get(assertion.bound, stated == value)
    else:
        agrees = is_same_text(stated, value)
    return HOLDS if agrees else CONTRADICTED


def _compare_ranges(stated: Range, value: Range) -> str:
    """Return HOLDS if *value* lies within *stated*, CONTRADICTED if they are disjoint, and otherwise DEPENDS."""
    if stated[0] <= value[0] and value[1] <= stated[1]:
        return HOLDS
    return CONTRADICTED if value[1] < stated[0] or stated[1] < value[0] else DEPENDS


class JudgedClaim(NamedTuple):
    """A *claim* about *subject*. *parts* holds the verdict on each of its assertions."""

    claim: DocumentedClaim
    subject: AuditSubject
    parts: tuple[JudgedAssertion, ...]

    @property
    def verdict(self) -> str:
        return min((part.verdict for part in self.parts), key=VERDICTS.index)

    @property
    def deciding(self) -> list[JudgedAssertion]:
        """The parts that have the claim's verdict, starting with those whose value differs from the stated one."""
        verdict = self.verdict
        return sorted((part for part in self.parts if part.verdict == verdict), key=lambda part: part.agrees)


def judge_claim(claim: DocumentedClaim, cluster: AuditSubject) -> JudgedClaim:
    """Test *claim* against *cluster*, or against the scenario that the claim names. Raises ScenarioError."""
    subject = cluster.with_scenario(resolve_file(claim.scenario)) if claim.scenario else cluster
    parts = (
        judge_assertion(assertion, evaluate_assertion(assertion, subject)) for assertion in parse_assertions(claim)
    )
    return JudgedClaim(claim, subject, tuple(_apply_assumption(part, claim.chosen) for part in parts))


def _apply_assumption(part: JudgedAssertion, assumptions: Mapping[str, str]) -> JudgedAssertion:
    """Change the verdict on *part* to "depends" if *assumptions* covers it. An assumed input proves nothing.

    *assumptions* is keyed by assertion label, and the key "" covers all.
    """
    if not (assumption := assumptions.get(part.assertion.label) or assumptions.get("")):
        return part
    depends_on = f"{assumption}, {ASSUMPTION_SUFFIX if part.measured.command else 'which is assumed'}"
    return judge_assertion(part.assertion, replace(part.measured, depends_on=depends_on, bounds=None))


def _weaken_if_unmatched(assertion: Assertion, measured: Measurement) -> Measurement:
    """Mark the count *measured* as inconclusive if a name in its arguments matches no object.

    Such a count never proves a claim. It contradicts one only if the documentation itself gives the name, or if the
    objects that do match already exceed the stated value.
    """
    if not measured.unmatched:
        return measured
    open_question = f"the intended name: {measured.unmatched}"
    if assertion.names_from_value:
        return replace(measured, holding_depends_on=open_question)
    lower_bound = measured.bounds[0] if measured.bounds else measured.value
    assert isinstance(lower_bound, int | float)
    return replace(
        measured,
        depends_on=measured.depends_on or open_question,
        bounds=(lower_bound, math.inf) if lower_bound else None,
    )


def evaluate_assertion(assertion: Assertion, subject: AuditSubject) -> Measurement:
    """Evaluate the measure of *assertion* on *subject*. Raises ScenarioError."""
    if assertion.call is None:
        return not_measured("Not checked.", lacking="a measure, which the Claims file lacks")
    try:
        return _weaken_if_unmatched(assertion, subject.cached(_call_measure, assertion.call))
    except ScenarioError as error:
        if ":" in error.path:  # it already has a file and line
            raise
        raise assertion.location.error(f"{assertion.call}: {error}") from error
    except ValueError as error:
        if assertion.names_from_value:  # the documentation may name what the cluster lacks
            return not_measured(f"{assertion.call}: {error}.", lacking="the named object, which the input lacks")
        raise assertion.location.error(f"{assertion.call}: {error}") from error


def _call_measure(subject: AuditSubject, call: MeasureCall) -> Measurement:
    return MEASURES[call.name].measure(subject, *call.arguments)


# ---- claims that contradict each other -------------------------------------------------------------------------------


class ContradictionRow(Row, frozen=True):
    """Pairs of statements that cannot both be true."""

    first: Annotated[str, "Name of one statement", "First"]
    second: Annotated[str, "Name of the other", "Second"]
    why: Annotated[str, "What each of them says", "Why"]


def find_contradictions(claims: Sequence[JudgedClaim]) -> list[ContradictionRow]:
    """Return one contradiction per conflicting pair of *claims*, in file order."""
    positions = {judged.claim.id: position for position, judged in enumerate(claims)}
    by_pair: dict[frozenset[str], ContradictionRow] = {}
    for pair in (*_conflicting_values(claims), *_broken_consequences(claims)):
        by_pair.setdefault(frozenset((pair.first, pair.second)), pair)
    return sorted(by_pair.values(), key=lambda pair: (positions[pair.first], positions[pair.second]))


def _conflicting_values(claims: Sequence[JudgedClaim]) -> Iterator[ContradictionRow]:
    """Yield the pairs of claims that state incompatible values for the same measure of the same input."""
    by_measure = defaultdict[object, list[tuple[str, Assertion]]](list)
    for judged in claims:
        for assertion in (part.assertion for part in judged.parts if part.assertion.call):
            by_measure[judged.subject, assertion.call].append((judged.claim.id, assertion))
    for assertions in by_measure.values():
        for (first_id, first), (second_id, second) in combinations(assertions, 2):
            if first_id != second_id and _are_incompatible(first, second):
                why = f"{first.call} is {first.text} in the first statement, but {second.text} in the second."
                yield ContradictionRow(first_id, second_id, why)


def _are_incompatible(first: Assertion, second: Assertion) -> bool:
    """Return True if no value satisfies both assertions."""
    if isinstance(first.stated, frozenset):
        return not (first.bound or second.bound) and first.stated != second.stated
    if not isinstance(first.stated, tuple):
        return not is_same_text(first.stated, second.stated)
    (low, high), (other_low, other_high) = _accepted_range(first), _accepted_range(second)
    return high < other_low or other_high < low


def _broken_consequences(claims: Sequence[JudgedClaim]) -> Iterator[ContradictionRow]:
    """Yield the contradicted claims whose premise (``followsFrom``) matches the input, each with that premise."""
    by_id = {judged.claim.id: judged for judged in claims}
    for judged in (judged for judged in claims if judged.verdict == CONTRADICTED):
        assertion, value = judged.deciding[0].assertion, judged.deciding[0].value
        for premise, _, key in (name.partition(KEY_SEPARATOR) for name in judged.claim.follows_from.texts()):
            parts = by_id[premise].parts if premise in by_id else ()
            if {part.agrees for part in parts if key in ("", part.assertion.label)} == {True}:
                why = f"The input matches the second statement, and {assertion.call} is {value}"
                yield ContradictionRow(judged.claim.id, premise, f"{why}; the first states {assertion.text}.")
