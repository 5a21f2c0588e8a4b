"""Find pairs of claims that cannot both be true."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import Annotated

from gxsim.commands.studies.audit.assertions import Assertion
from gxsim.commands.studies.audit.claims_file import KEY_SEPARATOR
from gxsim.commands.studies.audit.judging import CONTRADICTED, JudgedClaim, accepted_range, is_same_text
from gxsim.model.base.table import Row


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
    (low, high), (other_low, other_high) = accepted_range(first), accepted_range(second)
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
