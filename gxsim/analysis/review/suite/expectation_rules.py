"""Report the expectations of a suite that a change breaks, or that fail by more than before."""

from collections.abc import Collection, Iterator
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.headroom.requested_increment import median_pod
from gxsim.analysis.review.base.assumed_cluster import has_assumed_nodes
from gxsim.analysis.review.diff_rules.failures import NODE_TIMING_TOLERANCE_S, FailureSimulations
from gxsim.analysis.review.findings import ACCEPTED, ERROR, Finding, Key
from gxsim.analysis.review.suite.expectations import RULE, ExpectationEvaluator, Observation, badness, rank_observations
from gxsim.analysis.targets.exceptions import ExceptionTracker
from gxsim.loader.scenario.suites import SuiteFile
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.expectation import Expectation
from gxsim.model.spec.placement_metrics import METRICS
from gxsim.model.spec.suite import SERVICE_METRICS, UNAVAILABLE
from gxsim.simulation.dependencies.graph import service_vertex

HOLDS, BROKEN, AS_BEFORE = "holds", "broken", "as before"
NO_OBJECT = "no object"
EXPECTED = TableSchema(
    "expected",
    "Expectations of the suite after the change; empty if the change has no effect",
    (
        Column("expectation", str, "Expectation as written in the suite", "Expectation"),
        Column(
            "verdict",
            str,
            "holds, broken (by the change), as before (fails, but no worse) or no object (nothing matches)",
            "Verdict",
        ),
        Column("object", str, "Worst Service or consensus group, or cluster", "Object"),
        Column("observed", str, "Value after the change", "Observed"),
    ),
    given_by=("gxsim diff",),
)


class ExpectationResults(NamedTuple):
    """The findings on a suite's expectations, the table ``expected``, and related notes."""

    findings: list[Finding]
    expected: Table
    notes: list[Note]


def check_expectations(
    policy: SuiteFile,
    simulations: tuple[FailureSimulations, FailureSimulations],
    affected: Collection[Key],
    *,
    has_effect: bool,
) -> ExpectationResults:
    """Evaluate the expectations of *policy* before and after a change.

    Nothing is measured unless the change *has_effect*.

    Failures of the *affected* workloads are simulated first. Raises ScenarioError for an expectation that matches
    nothing on either side.
    """
    typical = median_pod(*(simulator.side.state for simulator in simulations))  # one size for both sides
    old, new = (ExpectationEvaluator(side, first=affected, typical=typical) for side in simulations)
    results = ExpectationResults([], EXPECTED.table(()), [])
    for position, expectation in enumerate(policy.suite.expectations):
        if expectation.measure in METRICS and has_assumed_nodes(new.state.cluster):
            problem = f"{expectation.measure} depends on the nodes; add them with -f or --node-shape"
            raise policy.document.error(("spec", "expect", position), problem)
        if not (new.matching_objects(expectation) or old.matching_objects(expectation)):
            raise policy.document.error(("spec", "expect", position), new.explain_no_match(expectation))
    if not has_effect:
        return results
    rows = []
    for expectation in policy.suite.expectations:
        now, failing = rank_observations(expectation, new.observe(expectation))
        findings = [*_regression_findings(expectation, dict(failing), old.observe(expectation))] if failing else []
        name, observed = next(iter(failing or now), ("", Observation(0.0, "nothing matches any more")))
        if failing:
            verdict = BROKEN if findings else AS_BEFORE
        else:
            verdict = HOLDS if new.matching_objects(expectation) else NO_OBJECT
        rows.append({"expectation": expectation.text, "verdict": verdict, "object": name, "observed": observed.text})
        results.findings.extend(findings)
    reason = "only gxsim bench checks them"
    case_notes = (
        Note(category=NO_EFFECT, subject=f"expectations of case {case.name}", reason=reason, first=True)
        for case in policy.suite.cases
        if case.expect
    )
    return results._replace(expected=EXPECTED.table(rows), notes=[*new.notes, *case_notes])


def _regression_findings(
    expectation: Expectation, failing: dict[str, Observation], before: dict[str, Observation]
) -> Iterator[Finding]:
    """Report the *failing* objects that met the expectation *before*, or that now miss it by more."""
    tolerance = NODE_TIMING_TOLERANCE_S if expectation.measure == UNAVAILABLE else 0.0
    for name, now in failing.items():
        old = before.get(name)
        has_failed = old is not None and not expectation.holds(old.value)
        if old and has_failed and badness(expectation, now.value) <= badness(expectation, old.value) + tolerance:
            continue
        yield Finding(
            object=name,
            rule=RULE,
            severity=ERROR,
            before=old.text if old else "",
            after=now.text,
            message=f"{expectation.text} fails: {now.text} ({f'was {old.text}' if old else 'new'})",
            summary=f"expectation {expectation.text} fails" + (f" for {name}" if expectation.argument else ""),
            cause=service_vertex(name) if expectation.measure in SERVICE_METRICS else None,
            workloads=now.workloads,
        )


def apply_exceptions(finding: Finding, exceptions: ExceptionTracker) -> Finding:
    """Return *finding*, marked as accepted if one of *exceptions* matches it."""
    if exception := exceptions.find(finding.object, finding.rule):
        return replace(finding, severity=ACCEPTED, reason=exception.reason, last_day=exception.last_day)
    return finding
