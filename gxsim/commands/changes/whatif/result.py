"""The result of ``gxsim whatif``."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property, partial
from typing import Annotated

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.fix_table import Fix, FixRow, defer_fixes, list_finding_fixes
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.state.entry_nodes import entry_node_notes
from gxsim.analysis.base.verdict import Verdict, fails_as_unknown
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.races import (
    OrderRuns,
    Outcome,
    RaceRow,
    combine_races,
    races_in_namespace,
    races_verdict,
)
from gxsim.analysis.failures.targets.root_causes import RootCauseRow
from gxsim.analysis.failures.targets.suite import Suite, with_suite
from gxsim.analysis.fit.placement.cost import CostRow, add_settled_cost, compute_saving
from gxsim.analysis.fit.placement.local_images import notes_on_images
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fit.placement.scale_down import ScaleDown, ScaleDownRow, predict_remaining_nodes, predict_scale_down
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.accepted_gaps import find_accepted_gaps
from gxsim.analysis.inputs.input_summary import InputSummary, missing_storage_class_notes
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes
from gxsim.analysis.questions.comparison.placement_diff import Difference
from gxsim.commands.changes.check.rules.volume_space_rules import notes_on_unknown_disks
from gxsim.commands.changes.diff.diff import review_revisions
from gxsim.commands.changes.diff.result import DiffResult
from gxsim.commands.changes.diff.rules.measured import notes_on_memory_cuts
from gxsim.commands.changes.review.findings import FindingRow, check_fail_on, has_failing_finding, notes_on_undecided
from gxsim.commands.changes.whatif.emptying import EmptyingRow, build_emptying_table
from gxsim.kube.state import ClusterState
from gxsim.kube.state.usage import UsageCoverage
from gxsim.loader.control_plane.nodes import remove_nodes_from_model
from gxsim.model.base.notes import UNKNOWN, Action, NoGap, Note
from gxsim.model.base.table import AnyTable, Repeated, Row, Table, TableSchema
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import find_pool
from gxsim.simulation.storage.replica_disks import ReplicaDisks
from gxsim.util.memory_files import MemoryFile


class FigureRow(Row, frozen=True):
    """Metrics before and after each change."""

    figure: Annotated[str, "Name of the metric", "Metric"]
    values: Annotated[
        Mapping[str, float | None],
        Repeated("CHANGE"),
        "Its value before all changes, and after each; empty: there is none",
    ]


FIGURES_BY_CHANGE = TableSchema.of(FigureRow, "figures", given_by=("gxsim whatif",))


class ChangeStepRow(Row, frozen=True):
    """What each change moved."""

    change: Annotated[str, "The change", "Change"]
    moved: Annotated[int, "Pods that run on another node than before", "Moved"]
    new: Annotated[int, "Pods that are created", "Created"]
    gone: Annotated[int, "Pods that are deleted", "Deleted"]
    newly_pending: Annotated[int, "Pods that are Pending and were not", "Newly Pending"]


STEPS = TableSchema.of(ChangeStepRow, "steps", given_by=("gxsim whatif",))


@dataclass(frozen=True, kw_only=True)
class WhatIf(CommandResult):
    """The result of ``whatif``.

    Attributes
    ----------
    before, after : Placed
        The placement before the first change and after the last.
    names : tuple of str
        ``before``, then the name of each change. These are the value columns of ``figures``.
    figures : Table
        One row per metric, with its value before and after each change.
    steps : Table
        Number of pods that each change moves, creates or deletes.
    usage : UsageCoverage
        Number of pods with known usage after the changes.
    difference : Difference
        Comparison of the first and the last placement.
    typical : str
        Description of the pod in which headroom is counted.
    """

    before: Placed
    after: Placed
    names: tuple[str, ...]
    figures: Table[FigureRow]
    steps: Table[ChangeStepRow]
    usage: UsageCoverage = UsageCoverage()
    difference: Difference
    typical: str = ""
    notes_on_changes: tuple[Note, ...] = ()
    revisions: tuple[Revision, Revision] = field(repr=False)
    find_fixes: Callable[[WhatIf], list[Fix]] = field(repr=False)
    tabulate_causes: Callable[[WhatIf], Table[RootCauseRow]] = field(repr=False)
    suite: Suite = field(default_factory=Suite, repr=False)
    given_changes: tuple[Change, ...] = field(default=(), repr=False)  # if empty, the revisions tell them
    variables: Mapping[str, str] | None = field(default=None, repr=False)
    memory_files: tuple[MemoryFile, ...] = field(default=(), repr=False, compare=False)  # that the changes apply

    @cached_property
    def review(self) -> DiffResult:
        """The result of ``diff`` for the same change. It simulates node failures, so it is computed on first use."""
        return review_revisions(*self.revisions, self.suite).with_fixes(partial(self.find_fixes, self))

    @property
    def fixes(self) -> Table[FixRow]:
        """The advice on the findings. The fixes are tried when this table or ``findings`` is first read."""
        beginning = self.beginning.with_notes(note for note in self.review.notes if note.category == UNKNOWN)
        return defer_fixes(lambda: [*list_finding_fixes(self.review.fixes), *list_gap_needs(beginning)])

    @cached_property
    def root_causes(self) -> Table[RootCauseRow]:
        """The causes of the outages during the changes, and of those in later failures that the changes make worse."""
        return self.tabulate_causes(self)

    @property
    def final_state(self) -> FinalState:
        """The cluster after the last change."""
        return FinalState.of_change(self.before, replace(self.after, case=self.revisions[1].checked_case))

    @property
    def new_nodes_without_pool(self) -> list[str]:
        """The added nodes that no node pool would replace after a failure. Empty if the cluster has no such pools."""
        state = self.after.state
        pools = state.cluster.node_pools
        added = [node for node in state.nodes if node.name not in self.before.state.node_index]
        return [node.name for node in added if pools and find_pool(pools, node) is None]

    @cached_property
    def emptying(self) -> Table[EmptyingRow]:
        """A table of the nodes that could be emptied after the changes, computed on first use."""
        after = self.after
        decisions = self._settled.decisions if self._settled else ()
        return build_emptying_table(after.state, after.case.model, after.framework.profile, decisions)

    @cached_property
    def scale_down(self) -> Table[ScaleDownRow] | None:
        """The autoscalers' scale-down decision for each node after the changes, or None if there is no autoscaler."""
        return self._settled.table if self._settled else None

    @cached_property
    def cost(self) -> Table[CostRow]:
        """The cost of the nodes before and after the changes, and once any autoscalers have scaled down."""
        return add_settled_cost(self.difference.cost, self._settled.nodes) if self._settled else self.difference.cost

    @property
    def baseline_cost(self) -> Table[CostRow]:
        """The table ``cost``, but with the nodes that the autoscalers would leave without the changes."""
        return add_settled_cost(self.difference.cost, self._baseline_nodes)

    @property
    def changes_scale_down(self) -> bool:
        """True if the autoscalers save more or less after the changes than they would without them."""
        if self._settled is None:
            return False
        saving = compute_saving(self.after.state.nodes, self._settled.nodes)
        return saving != compute_saving(self.before.state.nodes, self._baseline_nodes)

    @cached_property
    def _settled(self) -> ScaleDown | None:
        return predict_scale_down(self.after) if _has_autoscaled_nodes(self.after.state) else None

    @cached_property
    def _baseline_nodes(self) -> Sequence[Node]:
        state = self.before.state
        return predict_remaining_nodes(self.before) if _has_autoscaled_nodes(state) else state.nodes

    @cached_property
    def races(self) -> Table[RaceRow]:
        """The outcomes that depend on the order in which pods reach the scheduler. Other tables show the worst."""
        return combine_races([runs.races for runs in self.order_runs])

    @property
    def order_runs(self) -> list[OrderRuns]:
        """The orders of pods that were tried for each rollout or drain."""
        first, last = self.revisions
        return [orders.runs for revision in last.since(first) or () for orders in revision.rolled_out.orders]

    @property
    def findings(self) -> Table[FindingRow]:
        """The findings on what the changes make worse, worst first."""
        return self.review.findings

    @property
    def interim_pending(self) -> dict[str, int]:
        """The number of pods that each change leaves Pending until a later use of the same option frees them.

        Different options do not count, because gxsim chooses their order.
        """
        if self.difference.newly_pending:
            return {}
        first, last = self.revisions
        options = [revision.option for revision in last.since(first) or ()]
        pending = {}
        for position, step in enumerate(self.steps.records()):
            if step.newly_pending and options[position] in options[position + 1 :]:
                pending[step.change] = step.newly_pending
        return pending

    @property
    def harm(self) -> Verdict:
        """The worst effect of the changes."""
        return max(_judge_review(self.review), _judge_races(self.races), self._interim_harm)

    @property
    def _interim_harm(self) -> Verdict:
        return Verdict.WARNING if self.interim_pending else Verdict.OK

    def verdict_in(self, namespace: str) -> Verdict:
        """Return the worst effect of the changes on *namespace*, or on the cluster if it is empty."""
        races = races_in_namespace(self.races, namespace)
        harm = max(_judge_review(self.review.in_namespace(namespace)), _judge_races(races))
        return self._judge_part(harm if namespace else max(harm, self._interim_harm))

    def fails_on(self, fail_on: str = "error", namespace: str = "") -> bool:
        """Return True if ``gxsim whatif`` exits with 1 under this ``--fail-on``. Raises ScenarioError if it is invalid.

        Beside an error, that is a missed target, or a pod or Service that applying the changes disrupts.
        """
        check_fail_on(fail_on)
        if fail_on == "never":
            return False
        review, verdict = self.review.in_namespace(namespace), self.verdict_in(namespace)
        if verdict.is_error or fails_as_unknown(verdict, fail_on) or has_failing_finding(review.all_findings, fail_on):
            return True
        if self.suite and review.misses_target:
            return True
        difference = self.difference
        if self.review.allowed_downtime:
            difference = replace(difference, interrupted_services=self.review.unexcused_interruptions)
        return self.more_waiting(namespace) > 0 or difference.in_namespace(namespace).fails

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        return {
            **tables_by_name(self.figures, self.steps),
            **self.difference.tables,
            **tables_by_name(self.emptying, self.findings, self.fixes, self.root_causes, self.races),
            **(tables_by_name(self.scale_down, self.cost) if self.scale_down else {}),
        }

    def more_waiting(self, namespace: str = "") -> int:
        """Return the increase in Pending or rejected pods, in *namespace* if one is given."""
        return self.after.waiting_in(namespace) - self.before.waiting_in(namespace)

    @property
    def beginning(self) -> InputSummary:
        """A summary of the cluster before the changes, with notes on the input and the changes.

        Only its fields ``changes`` and ``separate_databases`` describe the cluster after the changes.
        """
        initial = add_missing_kind_notes(self.before.beginning, self.before.state, evicts=True)
        initial = initial.with_added_gaps(self.after.beginning).with_change(self.before.state, self.after.state)
        initial = initial.with_pools(self.after.state.cluster, self.difference.new_nodes, self.difference.pool_refusals)
        new_volumes = missing_storage_class_notes(self.before.case.cluster, self.after.state)
        removed_nodes = self.before.state.node_index.keys() - self.after.state.node_index.keys()
        control_plane_notes = (
            ()
            if self.difference.loses_control_plane
            else remove_nodes_from_model(self.before.case.model, removed_nodes)[1]
        )
        notes = (
            *self.after.case.cluster.notes,
            *new_volumes,
            *notes_on_unknown_disks(
                ReplicaDisks(self.after.state, self.after.case.objects), self.before.state.storage.claims
            ),
            *control_plane_notes,
            *self.difference.notes_on_outages,
            *self.notes_on_changes,
            *notes_on_memory_cuts(self.review.memory_cuts),
            *(note for runs in self.order_runs for note in runs.notes),
            *notes_on_undecided(self.review.all_findings),
        )
        # These notes are no gaps here, because the rollout already shows failed image pulls.
        image_notes = (replace(note, gap=None, no_gap=NoGap.JUDGED) for note in notes_on_images(self.after.state))
        accepted = find_accepted_gaps(with_suite(self.after.case, self.suite), self.after.state)
        initial = replace(initial, separate_databases=self.after.beginning.separate_databases, accepted=accepted)
        initial = replace(initial, changes=self.revisions[1].case.changes)
        loaded = [ref for note in self.notes_on_changes if note.gap for ref in note.gap.objects]
        initial = initial.touching(Action.COUNT, loaded)  # a change of load may move no pod
        return initial.with_notes((*notes, *entry_node_notes(self.before.case.model, removed_nodes), *image_notes))


def _has_autoscaled_nodes(state: ClusterState) -> bool:
    return any(pool.autoscaler and any(map(pool.has, state.nodes)) for pool in state.cluster.node_pools)


def _judge_review(review: DiffResult) -> Verdict:
    """Return the verdict of *review*. Unlike ``diff``, this command also warns of what any restart would cause."""
    is_disruptive = len(review.unexcused_interruptions) + len(review.unready_rollouts) > 0
    return max(review.verdict, Verdict.WARNING if is_disruptive else Verdict.OK)


def _judge_races(races: Table[RaceRow]) -> Verdict:
    """Return the verdict on *races*. The findings decide how bad it is that a Service goes down in some orders."""
    others = races.keep(lambda race: race.outcome != Outcome.GOES_DOWN)
    return max(races_verdict(others), min(races_verdict(races), Verdict.WARNING))
