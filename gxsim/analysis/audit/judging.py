"""A statement measured and judged."""

import math
from collections.abc import Mapping
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.audit.assertions import Assertion, Call, assertions_of
from gxsim.analysis.audit.chosen import AS_GIVEN
from gxsim.analysis.audit.claims_file import Claim, file_named_by
from gxsim.analysis.audit.measure import Measured, not_measured
from gxsim.analysis.audit.registry import MEASURES
from gxsim.analysis.audit.subject import Subject
from gxsim.analysis.audit.verdicts import Judged, judged, worst
from gxsim.errors import ScenarioError


class JudgedClaim(NamedTuple):
    """A *claim* about *subject*, with each of its assertions as one of its *parts*."""

    claim: Claim
    subject: Subject
    parts: tuple[Judged, ...]

    @property
    def verdict(self) -> str:
        return worst(part.verdict for part in self.parts)

    @property
    def deciding(self) -> list[Judged]:
        """The parts that have its verdict; first those whose value differs."""
        verdict = self.verdict
        return sorted((part for part in self.parts if part.verdict == verdict), key=lambda part: part.agrees)


def judge(claim: Claim, cluster: Subject) -> JudgedClaim:
    """*claim* held against *cluster*, or against the scenario that it names; raises ScenarioError."""
    subject = cluster.with_scenario(file_named_by(claim.scenario)) if claim.scenario else cluster
    parts = (judged(one, measured_on(one, subject)) for one in assertions_of(claim))
    return JudgedClaim(claim, subject, tuple(_with_choice(part, claim.chosen) for part in parts))


def _with_choice(part: Judged, choices: Mapping[str, str]) -> Judged:
    """What was chosen for the input in place of a fact neither proves nor contradicts."""
    if not (chosen := choices.get(part.assertion.label) or choices.get("")):
        return part
    depends_on = f"{chosen}, {AS_GIVEN if part.measured.command else 'which is assumed'}"
    return judged(part.assertion, replace(part.measured, depends_on=depends_on, bounds=None))


def _with_unmatched(assertion: Assertion, measured: Measured) -> Measured:
    """A name that matches nothing proves nothing; it contradicts only where the documentation itself gives it."""
    if not measured.unmatched:
        return measured
    what = f"the intended name: {measured.unmatched}"
    if assertion.names_from_value:
        return replace(measured, holding_depends_on=what)
    least = measured.bounds[0] if measured.bounds else measured.value
    assert isinstance(least, int | float)
    return replace(measured, depends_on=measured.depends_on or what, bounds=(least, math.inf) if least else None)


def measured_on(assertion: Assertion, subject: Subject) -> Measured:
    """What the measure of *assertion* gives on *subject*; raises ScenarioError."""
    if assertion.call is None:
        return not_measured("Not checked.", lacking="a measure, which the Claims file lacks")
    try:
        return _with_unmatched(assertion, subject.once(_called, assertion.call))
    except ScenarioError as error:
        if ":" in error.path:  # it has a file and line of its own
            raise
        raise assertion.place.error(f"{assertion.call}: {error}") from error
    except ValueError as error:
        if assertion.names_from_value:  # the documentation may name what the cluster lacks
            return not_measured(f"{assertion.call}: {error}.", lacking="the named object, which the input lacks")
        raise assertion.place.error(f"{assertion.call}: {error}") from error


def _called(subject: Subject, call: Call) -> Measured:
    return MEASURES[call.name].measure(subject, *call.arguments)
