"""Pairs of statements that cannot both be true."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from itertools import combinations
from typing import NamedTuple

from gxsim.analysis.audit.assertions import Assertion
from gxsim.analysis.audit.claims_file import OF_KEY
from gxsim.analysis.audit.judging import JudgedClaim
from gxsim.analysis.audit.verdicts import CONTRADICTED, allowed, same_words


class Contradiction(NamedTuple):
    """The ids of two statements, and *why* they do not go together."""

    first: str
    second: str
    why: str


def contradictions(claims: Sequence[JudgedClaim]) -> list[Contradiction]:
    """One for each pair, in the order of the list."""
    places = {one.claim.id: place for place, one in enumerate(claims)}
    found: dict[frozenset[str], Contradiction] = {}
    for pair in (*_of_one_measure(claims), *_of_consequences(claims)):
        found.setdefault(frozenset(pair[:2]), pair)
    return sorted(found.values(), key=lambda pair: (places[pair.first], places[pair.second]))


def _of_one_measure(claims: Sequence[JudgedClaim]) -> Iterator[Contradiction]:
    """Two statements give different values for the same measure of the same input."""
    by_measure = defaultdict[object, list[tuple[str, Assertion]]](list)
    for one in claims:
        for assertion in (part.assertion for part in one.parts if part.assertion.call):
            by_measure[one.subject, assertion.call].append((one.claim.id, assertion))
    for (first, own), (second, other) in (pair for same in by_measure.values() for pair in combinations(same, 2)):
        if first != second and _exclude_each_other(own, other):
            yield Contradiction(first, second, f"{own.call} is {own.text} in the first, {other.text} in the second.")


def _exclude_each_other(own: Assertion, other: Assertion) -> bool:
    """Whether no value agrees with both."""
    if isinstance(own.stated, frozenset):
        return not (own.bound or other.bound) and own.stated != other.stated
    if not isinstance(own.stated, tuple):
        return not same_words(own.stated, other.stated)
    (low, high), (other_low, other_high) = allowed(own), allowed(other)
    return high < other_low or other_high < low


def _of_consequences(claims: Sequence[JudgedClaim]) -> Iterator[Contradiction]:
    """A statement is contradicted, though the input is as one says that it follows from."""
    by_id = {one.claim.id: one for one in claims}
    for one in (one for one in claims if one.verdict == CONTRADICTED):
        assertion, value = one.deciding[0].assertion, one.deciding[0].value
        for other, _, key in (name.partition(OF_KEY) for name in one.claim.follows_from.texts()):
            parts = by_id[other].parts if other in by_id else ()
            if {part.agrees for part in parts if key in ("", part.assertion.label)} == {True}:
                why = f"The input matches the second statement, and {assertion.call} is {value}"
                yield Contradiction(one.claim.id, other, f"{why}; the first states {assertion.text}.")
