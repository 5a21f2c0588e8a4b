"""Evaluate the measures of a claim, and give each of its assertions a verdict."""

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.audit.assertions import Assertion, Call, assertions_of
from gxsim.analysis.audit.claims_file import Claim, file_named_by
from gxsim.analysis.audit.measure import AS_GIVEN, Measured, not_measured
from gxsim.analysis.audit.registry import MEASURES
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.audit.verdicts import Judged, judged, worst
from gxsim.errors import ScenarioError


class JudgedClaim(NamedTuple):
    """A *claim* about *subject*. *parts* holds the verdict on each of its assertions."""

    claim: Claim
    subject: Subject
    parts: tuple[Judged, ...]

    @property
    def verdict(self) -> str:
        return worst(part.verdict for part in self.parts)

    @property
    def deciding(self) -> list[Judged]:
        """The parts that have the claim's verdict, starting with those whose value differs from the stated one."""
        verdict = self.verdict
        return sorted((part for part in self.parts if part.verdict == verdict), key=lambda part: part.agrees)


def judge(claim: Claim, cluster: Subject) -> JudgedClaim:
    """Test *claim* against *cluster*, or against the scenario that the claim names. Raises ScenarioError."""
    subject = cluster.with_scenario(file_named_by(claim.scenario)) if claim.scenario else cluster
    parts = (judged(assertion, measured_on(assertion, subject)) for assertion in assertions_of(claim))
    return JudgedClaim(claim, subject, tuple(_with_choice(part, claim.chosen) for part in parts))


def _with_choice(part: Judged, assumptions: Mapping[str, str]) -> Judged:
    """Judge *part* again as dependent on its entry in *assumptions*, if any. An assumed input proves nothing."""
    if not (assumption := assumptions.get(part.assertion.label) or assumptions.get("")):
        return part
    depends_on = f"{assumption}, {AS_GIVEN if part.measured.command else 'which is assumed'}"
    return judged(part.assertion, replace(part.measured, depends_on=depends_on, bounds=None))


def _with_unmatched(assertion: Assertion, measured: Measured) -> Measured:
    """Weaken *measured* if one of its names matches nothing.

    Such a count never proves a claim. It contradicts one only if the documentation itself gives the name.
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


def measured_on(assertion: Assertion, subject: Subject) -> Measured:
    """Evaluate the measure of *assertion* on *subject*. Raises ScenarioError."""
    if assertion.call is None:
        return not_measured("Not checked.", lacking="a measure, which the Claims file lacks")
    try:
        return _with_unmatched(assertion, subject.once(_called, assertion.call))
    except ScenarioError as error:
        if ":" in error.path:  # it already has a file and line
            raise
        raise assertion.place.error(f"{assertion.call}: {error}") from error
    except ValueError as error:
        if assertion.names_from_value:  # the documentation may name what the cluster lacks
            return not_measured(f"{assertion.call}: {error}.", lacking="the named object, which the input lacks")
        raise assertion.place.error(f"{assertion.call}: {error}") from error


def _called(subject: Subject, call: Call) -> Measured:
    return MEASURES[call.name].measure(subject, *call.arguments)
