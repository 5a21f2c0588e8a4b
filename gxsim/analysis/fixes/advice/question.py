"""The question that a user has asked, in a form that ``try_fix`` can ask again about a changed cluster."""

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.fix_table import Measure
from gxsim.analysis.base.runs.failures import Failure
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import Damage
from gxsim.analysis.failures.outage.failure_sweep import FailureSweep
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fixes.advice.candidate import TrialFinding, read_measure
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER, parse_edits
from gxsim.analysis.fixes.edits.field_values import split_assignment
from gxsim.analysis.fixes.edits.plans import expand_plans
from gxsim.analysis.fixes.edits.revisions import ReadChanges, Revision
from gxsim.analysis.fixes.remediation.fixes import Objection
from gxsim.analysis.inputs.case import without_autoscaling
from gxsim.analysis.inputs.edit import Edit
from gxsim.analysis.inputs.gaps.assumed_cluster import lacks_nodes
from gxsim.loader.case import Case
from gxsim.model.base.table import AnyTable
from gxsim.util.memory_files import mounted
lazy from gxsim.analysis.fixes.edits.plan_progress import sets_limit

MAX_SEPARATE_ROLLOUTS = 5  # of one fix for like objects, such as the same workload of several tenants


@dataclass(frozen=True)
class TrialReply:
    """What a trial compares of a result.

    *tables* need hold only those that the findings measure. The *verdict* and the *impacts* must not get worse. A value
    in *measured* takes the place of the one in the tables, and is None if it is undecided. *harm* is what else the
    command holds against the changes, such as a new finding. *partial_gains* words the gain of each measure whose
    finding remains in a lesser form. *damages* are the failures of the very same cluster that the command has
    simulated in a sweep of its own, with the default settings. The search for harm does not repeat those.
    """

    tables: Mapping[str, AnyTable]
    verdict: Verdict | None = None
    impacts: Sequence[Impact] = ()
    measured: Mapping[Measure, float | None] = field(default_factory=dict)
    harm: Objection | None = None
    partial_gains: Mapping[Measure, str] = field(default_factory=dict)
    damages: Mapping[Failure, Damage] = field(default_factory=dict)

    def has_value(self, measure: Measure) -> bool:
        return measure in self.measured or measure.table in self.tables

    def read(self, measure: Measure) -> float | None:
        """Return the value of *measure*, or None if it is undecided."""
        return self.measured[measure] if measure in self.measured else read_measure(measure, self.tables)


@dataclass(frozen=True, eq=False)
class ChangedCluster:
    """The *revision* with the user's changes and the *changes* of some candidates, which are for the *findings*."""

    question: Question = field(repr=False)
    revision: Revision
    changes: tuple[Change, ...]
    findings: Sequence[TrialFinding]

    @property
    def case(self) -> Case:
        """The input that a command gets with all these changes."""
        return self.revision.checked_case

    @property
    def start(self) -> SimulationStart:
        """The initial state of ``case``."""
        return self.revision.checked_start

    @cached_property
    def sweep(self) -> FailureSweep:
        """The evaluator of its failures, which the question and the search for harm share."""
        return self.question.sweep.with_start(self.start) if self.question.sweep else FailureSweep(self.start)


@dataclass(frozen=True, eq=False)
class Question:
    """A question about *case*, which includes the user's changes, and the *reply* that it got.

    Attributes
    ----------
    ask
        Asks again, without a search for fixes. It may raise ScenarioError.
    start
        The initial state of *case*, if it is at hand.
    sweep
        The failures of *start* that were simulated already, if there are any.
    apply
        Applies a candidate's changes together with the user's. Pass it only if these were not made by the function
        ``apply_changes``, or if *ask* needs the revisions in between.
    checks_cluster
        Whether the new pods must become Ready and other failures must not get worse. Turn it off only if *ask* sees
        to both, or if the changes are for a later date.
    can_advise
        Whether the command has ``--advise``, which lifts the budget.
    """

    case: Case
    reply: TrialReply
    ask: Callable[[ChangedCluster], TrialReply]
    start: SimulationStart | None = field(default=None, kw_only=True)
    sweep: FailureSweep | None = field(default=None, kw_only=True)
    apply: Callable[[Sequence[Change]], Revision] | None = field(default=None, kw_only=True)
    checks_cluster: bool = field(default=True, kw_only=True)
    can_advise: bool = field(default=False, kw_only=True)

    def apply_changes(self, changes: Sequence[Change], until: Callable[[Revision], object] | None = None) -> Revision:
        """Apply *changes* as the command line would after the user's own options. Raises ScenarioError.

        For *until*, see ``Revision.apply_edits``. A question with its own ``apply`` makes all changes regardless.
        """
        if self.apply:
            return self.apply(changes)
        given = self.case.given_changes
        if given is None or given.objects is not self.case.objects or lacks_nodes(given.case):
            return self.first.apply_edits(_batch_like_edits(parse_edits(changes)), until)
        earlier = [Change(*change) for change in given.changes]
        with mounted(*given.memory_files):
            if _come_last(changes, list(expand_plans(earlier))):
                return self.first.apply_edits(_batch_like_edits(parse_edits(changes)), until)
            if self._given_changes.plans and any(map(sets_limit, changes)):  # which may make a step obsolete
                joined = self._unchanged.read_changes([*earlier, *changes], given.variables, given.namespace)
                return self._unchanged.apply_edits(joined.parse(), until)
            return self._unchanged.apply_edits(self._given_changes.parse(changes), until)

    @cached_property
    def _given_changes(self) -> ReadChanges:
        given = self.case.given_changes
        assert given is not None
        return self._unchanged.read_changes(
            [Change(*change) for change in given.changes], given.variables, given.namespace
        )

    @cached_property
    def first(self) -> Revision:
        """The revision of *case*, whose placement all trials share."""
        known_state = self.start.state if self.start else None
        return Revision.first(self.case.as_trial(), known_state=known_state, finds_outages=False)

    @cached_property
    def _unchanged(self) -> Revision:
        """The revision before the user's changes, with what the command has set since."""
        assert self.case.given_changes is not None
        case = replace(
            self.case.given_changes.case, scenario=self.case.scenario, pod_order=self.case.pod_order
        ).as_trial()
        return Revision.first(case if self.case.model.autoscaling else without_autoscaling(case), finds_outages=False)


def _come_last(changes: Sequence[Change], earlier: Sequence[Change]) -> bool:
    """Return True if ``CHANGE_ORDER`` puts *changes* after all *earlier* ones, in a rollout of their own."""
    last = max((CHANGE_ORDER.index(change.option) for change in earlier), default=-1)
    return last < CHANGE_ORDER.index(WITH) and all(CHANGE_ORDER.index(change.option) > last for change in changes)


def _batch_like_edits(edits: Sequence[Edit]) -> Sequence[Edit]:
    """Let *edits* that set the same fields of many objects share a rollout, as in a plan. Each rebuilds the cluster."""
    fields = defaultdict[str, set[str]](set)
    for edit in edits:
        if edit.assignment:
            target, _, assignment = edit.assignment.partition(":")
            fields[target].add(split_assignment(assignment)[0])
    if len(fields) <= MAX_SEPARATE_ROLLOUTS or len(set(map(frozenset, fields.values()))) > 1:
        return edits
    return [replace(edit, batch=(0, edit.option)) if edit.assignment else edit for edit in edits]
