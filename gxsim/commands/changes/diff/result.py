"""The result of ``gxsim diff``."""

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

from gxsim.analysis.base.fix_table import FIXES, Fix, FixRow, defer_fixes, list_fixes, select_fixes
from gxsim.analysis.base.verdict import Verdict, derive_verdict, fails_as_unknown
from gxsim.analysis.failures.targets.exceptions import EXCEPTIONS, ExceptionRow, suggest_last_day
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.analysis.fixes.edits.rollout_tables import InterruptedServiceRow
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.questions.comparison.placement_diff import Difference
from gxsim.commands.changes.diff.finding_order import ANY_RESTART, is_about_deploying, order_findings
from gxsim.commands.changes.diff.rules.connection_table import (
    CONNECTION_CHANGES,
    ConnectionChangeRow,
    filter_by_namespace,
)
from gxsim.commands.changes.diff.rules.measured import MemoryCut
from gxsim.commands.changes.review.base.edits import ObjectChange, ObjectEdits
from gxsim.commands.changes.review.findings import (
    ERROR,
    FINDINGS,
    LOOSER_SUITE,
    UNRENDERED,
    WARNING,
    Finding,
    FindingRow,
    failing_rules,
    findings_table,
    has_failing_finding,
    is_failing,
    worst_verdict,
)
from gxsim.commands.changes.review.source.drift import SnapshotDrift
from gxsim.commands.changes.review.suite.acceptance import Acceptance, propose_for_findings
from gxsim.commands.changes.review.suite.expectation_rules import EXPECTED, ExpectedRow
from gxsim.loader.render.unrendered import Unrendered
from gxsim.model.base.notes import UNSEEN_PODS, GapReason
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import namespace_in
from gxsim.model.spec.suite import Accepted

# Whether these leave a target undecided follows from comparing both sides, whatever the change touches.
# If a change adds one of these gaps, a finding says which targets are now undecided.
GAPS_WITH_FINDINGS = (*UNSEEN_PODS, GapReason.SKIPPED_OBJECT)


@dataclass(frozen=True, slots=True, kw_only=True)
class DiffResult(Difference):
    """The result of ``diff``: the difference between two clusters, with the ``findings`` and their ``fixes``.

    ``replaced`` are the workloads whose pods get a new template, which takes ``rollout_s``. ``has_effect`` is False if
    the cluster ends up as after a plain restart of those. ``unjudged`` are edited objects whose kind or fields gxsim
    does not model. ``lacking`` are objects that an edit depends on and the input lacks. ``expected`` and
    ``exceptions`` come from ``suite``. ``unrendered`` are the releases whose pods are unknown, and
    ``changed_unrendered`` those of them that the change touches. With ``has_assumed_nodes``, the input has no nodes,
    and the tables on capacity and cost are empty. ``allowed_downtime`` names what the rollout takes down within its
    rollout target. ``unmeasured_limits`` names the workloads without usage that get a first or lower memory limit.
    """

    findings: Table[FindingRow] = field(default_factory=lambda: FINDINGS.build(()))
    fixes: Table[FixRow] = field(default_factory=lambda: FIXES.build(()))
    connection_changes: Table[ConnectionChangeRow] = field(default_factory=lambda: CONNECTION_CHANGES.build(()))
    drift: SnapshotDrift = field(default_factory=SnapshotDrift)  # between the snapshot and the old manifests
    fail_on: str = "error"
    replaced: tuple[str, ...] = ()
    stopped: tuple[str, ...] = ()  # those of ``replaced`` whose pods all stop at once, though no Service goes down
    rollout_s: float = 0.0
    has_argo_rollout: bool = field(default=False, repr=False)  # its pauses and analyses come on top of ``rollout_s``
    has_effect: bool = True
    gain: str = ""  # a sentence on increased headroom
    unjudged: tuple[str, ...] = ()
    lacking: tuple[str, ...] = ()
    memory_cuts: tuple[MemoryCut, ...] = field(default=(), repr=False)  # in workloads without usage
    expected: Table[ExpectedRow] = field(default_factory=lambda: EXPECTED.build(()))
    exceptions: Table[ExceptionRow] = field(default_factory=lambda: EXCEPTIONS.build(()))
    unrendered: tuple[Unrendered, ...] = ()
    changed_unrendered: tuple[Unrendered, ...] = ()
    has_assumed_nodes: bool = False
    suite_file: str = ""
    suite: Suite = field(default_factory=Suite, repr=False)
    all_findings: tuple[Finding, ...] = field(default=(), repr=False)  # in the order of the table
    object_changes: tuple[ObjectChange, ...] = field(default=(), repr=False)
    downtime_fixes: tuple[Proposal, ...] = field(default=(), repr=False)  # also for downtime that any restart causes
    objectives: tuple[ExpectedRow, ...] = field(default=(), repr=False)  # the rows of ``expected`` that are objectives
    allowed_downtime: frozenset[str] = field(default=frozenset(), repr=False)
    acceptance: Acceptance = field(repr=False, compare=False)
    edits: ObjectEdits = field(repr=False, compare=False)

    def with_fixes(self, find: Callable[[], Sequence[Fix]]) -> DiffResult:
        """Return a copy whose tables ``fixes`` and ``findings`` call *find* when one of them is first read."""
        fixes = defer_fixes(lambda: [*find(), *list_gap_needs(self.beginning)])
        return replace(self, fixes=fixes, findings=findings_table(self.all_findings, fixes))

    def propose_exceptions(self, namespace: str = "") -> tuple[Accepted, ...]:
        """Return the exceptions that accept the findings in *namespace* that fail the gate, for a month."""
        findings = self.in_namespace(namespace).all_findings
        acceptable = (finding for finding in findings if finding.rule not in (UNRENDERED, LOOSER_SUITE))
        failing = [finding for finding in acceptable if is_failing(finding.rule, finding.severity, self.fail_on)]
        if not failing:
            return ()
        return propose_for_findings(self.acceptance.judge, failing, suggest_last_day(Path(self.suite_file).parent))

    @property
    def unmeasured_limits(self) -> tuple[str, ...]:
        return tuple(dict.fromkeys(cut.workload for cut in self.memory_cuts))

    @property
    def unexcused_interruptions(self) -> Table[InterruptedServiceRow]:
        """The rows of ``down_services`` that no rollout target allows."""
        return self.down_services.keep(lambda row: row.service not in self.allowed_downtime)

    @property
    def harm(self) -> Verdict:
        """Return the worst effect of the change. Downtime that any restart causes counts only if it is permanent."""
        is_disruptive = any(row.for_good for row in self.unexcused_interruptions.records())
        is_uncertain = bool(self.unjudged or self.lacking or self.changed_unrendered)
        return max(
            worst_verdict(self.all_findings), derive_verdict(is_uncertain=is_uncertain, has_warnings=is_disruptive)
        )

    @property
    def worst_finding(self) -> Finding | None:
        """The most important of the findings that set the verdict, or the rejection of pods that causes that outage."""
        findings = [finding for finding in self.all_findings if finding.severity in (ERROR, WARNING)]
        if not findings:
            return None
        ordered = order_findings(findings)
        if ordered[0].severity == WARNING and is_about_deploying(ordered[0]):
            return ordered[0]
        worst = findings[0].verdict, findings[0].severity
        first = next(finding for finding in ordered if (finding.verdict, finding.severity) == worst)
        if first.downtime is None or first.cause is None:
            return first
        same_cause = (other for other in findings if (other.severity, other.cause) == (first.severity, first.cause))
        rejections = (finding for finding in same_cause if finding.rule in ("quota", "pod-security"))
        return min(rejections, key=lambda finding: finding.object != first.object, default=first)

    @property
    def fails(self) -> bool:
        """True if a finding fails under ``fail_on``, or a changed release was not rendered.

        Under ``warning``, an unknown verdict fails too, unless it is due only to releases that may be unrendered.
        """
        verdict = replace(self, changed_unrendered=()).verdict
        if self.misses_target and self.fail_on != "never":
            return True
        return has_failing_finding(self.all_findings, self.fail_on) or fails_as_unknown(verdict, self.fail_on)

    @property
    def exit_code(self) -> int:
        """1 if the command ``fails``, but 2 if its only failing findings are releases that were not rendered."""
        return 2 if failing_rules(self.all_findings, self.fail_on) == {UNRENDERED} else int(self.fails)

    @property
    def misses_target(self) -> bool:
        """True if the change violates the suite, or if it touches a gap and so leaves recovery targets undecided."""
        gaps = self.beginning.gaps if self.beginning and self.suite.relaxes else ()
        is_undecided = any(
            gap.can_fail_target and not (gap.reason in GAPS_WITH_FINDINGS and gap.objects) for gap in gaps
        )
        return is_undecided or any(finding.miss and finding.severity == ERROR for finding in self.all_findings)

    @property
    def namespaces(self) -> set[str]:
        """The namespaces that the change affects."""
        names = {finding.namespace for finding in self.all_findings}
        names |= {entry.target_namespace for entry in self.unrendered}
        return (names - {""}) | super(DiffResult, self).namespaces

    def of_namespaces(self, namespaces: Collection[str]) -> DiffResult:
        """Return a copy restricted to *namespaces* and cluster-scoped objects."""
        restricted = super(DiffResult, self).of_namespaces(namespaces)
        assert isinstance(restricted, DiffResult)
        kept = tuple(finding for finding in self.all_findings if finding.namespace in ("", *namespaces))
        unrendered, changed_unrendered = (
            tuple(entry for entry in entries if entry.target_namespace in ("", *namespaces))
            for entries in (self.unrendered, self.changed_unrendered)
        )
        changes = tuple(change for change in self.object_changes if change.key[1] in ("", *namespaces))
        connections = filter_by_namespace(self.connection_changes, namespaces)
        restricted = replace(restricted, all_findings=kept, object_changes=changes, connection_changes=connections)
        subjects = {ANY_RESTART, *(finding.key for finding in kept)}
        return replace(
            restricted.with_fixes(lambda: select_fixes(list_fixes(self.fixes), subjects)),
            unrendered=unrendered,
            changed_unrendered=changed_unrendered,
            downtime_fixes=tuple(fix for fix in self.downtime_fixes if namespace_in(fix.name) in namespaces),
            replaced=tuple(name for name in self.replaced if namespace_in(name) in namespaces),
            stopped=tuple(name for name in self.stopped if namespace_in(name) in namespaces),
            memory_cuts=tuple(cut for cut in self.memory_cuts if namespace_in(cut.workload) in namespaces),
        )
