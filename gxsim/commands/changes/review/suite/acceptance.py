"""Apply the recovery targets and exceptions of a suite to findings and gaps."""

from collections.abc import Iterable
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.assessment import Assessment
from gxsim.analysis.failures.targets.exceptions import RULE_FAILURES, ExceptionRow, ExceptionTracker
from gxsim.analysis.failures.targets.judge import Judge, Judgement, can_be_accepted
from gxsim.analysis.failures.targets.proposals import (
    INTENDED,
    OpenFinding,
    explain_cause,
    list_acceptable_gaps,
    propose_exceptions,
)
from gxsim.analysis.failures.targets.root_causes import JudgedFailure
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.failures.targets.unseen import NO_ENDPOINT, find_absent_backends
from gxsim.analysis.inputs.gaps.accepted_gaps import AcceptedGaps
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.changes.review.base.change import ClusterView
from gxsim.commands.changes.review.findings import ACCEPTED, ERROR, EXPECTATION, INFO, Finding, TargetMiss
from gxsim.model.base.notes import Gap
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.spec.suite import DATA_LOSS, Accepted, Disruption


def create_judge(suite: Suite, side: ClusterView) -> Judge:
    """Return the judge of the impacts on *side*."""
    return Judge(without_bench_exceptions(suite), side.classifier)


def without_bench_exceptions(suite: Suite) -> Suite:
    """Return *suite* with the exceptions that accept impacts. Those of a BenchSuite accept only findings, by name."""
    # By identity, because a Suite may have an equal exception. Proposed ones belong to no file, and stay too.
    of_benches = {id(exception) for file in suite.files if not file.relaxes for exception in file.suite.exceptions}
    return replace(suite, exceptions=tuple(item for item in suite.exceptions if id(item) not in of_benches))


def propose_for_findings(
    judge: Judge, findings: Iterable[Finding], last_day: str, *, gaps: Iterable[Gap] = (), is_new_suite: bool = False
) -> tuple[Accepted, ...]:
    """Return the exceptions that accept *findings* and *gaps* in the first file of the suite, or in a new Suite.

    With *is_new_suite* they get a file of their own in any case, and each has what it accepts as its reason.
    """
    accepts_impacts = is_new_suite or all(file.relaxes for file in judge.suite.files[:1])
    judgements, by_name = list[Judgement](), list(list_acceptable_gaps(gaps))
    for finding in findings:
        judged = judge.judge(finding.impacts, finding.failure) if finding.failure else ()
        missed = finding.miss.judgements if finding.miss else ()
        unsettled = [judgement for judgement in (*missed, *judged) if not judgement.is_settled]
        if accepts_impacts and unsettled and all(map(can_be_accepted, unsettled)):
            judgements += unsettled
        else:
            rule = DATA_LOSS if accepts_impacts and _loses_data(finding) else finding.rule
            reason = (finding.problem or finding.message) if is_new_suite else INTENDED
            failure = finding.failure if accepts_impacts else None
            by_name.append(OpenFinding(finding.object, rule, reason, failure, finding.downtime_s))
    failures = [JudgedFailure("", judgement.failure, (judgement,)) for judgement in judgements]
    explain = explain_cause if is_new_suite else lambda _: INTENDED
    return propose_exceptions(judge, failures, by_name, last_day=last_day, explain=explain)


def _loses_data(finding: Finding) -> bool:
    return finding.effect is Verdict.DATA_LOSS or any(impact.recovery for impact in finding.impacts)


class Acceptance:
    """Decides which findings on the cluster *side* a *suite* accepts, and tracks the exceptions that it uses.

    ``excusing`` holds the text of each target that has turned an error into information.
    """

    def __init__(self, suite: Suite, side: ClusterView):
        self.suite, self._side, self.exceptions = suite, side, ExceptionTracker(suite)
        self.excusing: set[str] = set()

    @cached_property
    def judge(self) -> Judge:
        return create_judge(self.suite, self._side)

    def apply(self, finding: Finding) -> Finding:
        """Return *finding* with the severity that the suite gives it."""
        if not self.suite:
            return finding
        if finding.impacts:
            finding = self._judge_impacts(finding)
        return self.accept_by_name(finding)

    def accept_by_name(self, finding: Finding) -> Finding:
        """Return *finding* as accepted if an exception names its object and rule. Its impacts are not judged."""
        if self.suite.exceptions and finding.severity != ACCEPTED and (exception := self._find_exception(finding)):
            return accept(finding, exception)
        return finding

    def close_gaps(self, summary: InputSummary) -> InputSummary:
        """Return *summary* without the gaps that exceptions accept."""
        if not self.suite.exceptions:  # not even those of an earlier version of the suite
            return replace(summary, accepted=AcceptedGaps())
        return Assessment(self.judge, ()).with_gaps(summary)[1]

    def exceptions_table(self) -> Table[ExceptionRow]:
        """Build the table ``exceptions``."""
        if self.suite.exceptions:
            if any(exception.rule == NO_ENDPOINT for exception in self.suite.exceptions):
                find_absent_backends(self.judge, [*Disruption])  # marks the exceptions that survive needs for them
            self.exceptions.used.update(self.judge.exceptions.used)
        return self.exceptions.table()

    def _judge_impacts(self, finding: Finding) -> Finding:
        # As in ``gxsim drain``, --max-downtime bounds a drain that the change itself needs.
        is_asked = finding.is_symptom and finding.failure is Disruption.DRAIN
        judgements = self.judge.judge(finding.impacts, finding.failure, is_asked=is_asked)
        if all(judgement.is_settled for judgement in judgements):
            if exception := next(filter(None, (judgement.exception for judgement in judgements)), None):
                return accept(finding, exception)
            if finding.severity == ERROR:
                self.excusing.update(judgement.target.text for judgement in judgements if judgement.target)
            return replace(finding, severity=INFO, message=f"{finding.message}, within its recovery target")
        if not any(judgement.fails for judgement in judgements):
            return finding
        # Downtime after a node or zone failure has an error of its own, which names the target.
        is_only_report = finding.rule == DATA_LOSS or finding.failure is Disruption.DRAIN
        severity = ERROR if is_only_report else finding.severity
        return replace(finding, severity=severity, miss=finding.miss or TargetMiss())

    def _find_exception(self, finding: Finding) -> Accepted | None:
        """Return the exception that names *finding*. A Suite accepts lost data only by that rule."""
        names, failure = [finding.object], finding.failure or RULE_FAILURES.get(finding.rule)
        if len(finding.workloads) == 1 and not finding.impacts and finding.rule != EXPECTATION:
            application = self.judge.applications.of(ObjectRef(*finding.workloads[0]))
            names += application.selector, f"{application.kind}:{application.name}"
        matches = self.exceptions.match(names, [finding.rule], failure)
        rule = DATA_LOSS if _loses_data(finding) else finding.rule
        if _loses_data(finding):
            matches = [match for match in matches if match not in self.judge.suite.exceptions]
            matches += self.exceptions.match(names, [DATA_LOSS], failure)
        exception = self.exceptions.use(matches, finding.downtime_s)
        return exception or self.exceptions.find_for_each(finding.group_objects, rule)


def accept(finding: Finding, exception: Accepted) -> Finding:
    """Return *finding* as accepted by *exception*."""
    return replace(finding, severity=ACCEPTED, exception=exception)
