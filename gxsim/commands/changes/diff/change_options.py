"""Apply options such as ``--scale`` to the new side of a diff.

Those that edit objects become part of the change and share its rollout, so ``--set`` can correct a value before any
pod gets it. The others act on a running cluster, and follow the rollout.
"""

from collections.abc import Mapping, Sequence
from dataclasses import replace

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.fixes.edits.edits import CHANGE_ORDER
from gxsim.analysis.fixes.edits.plans import expand_plans
from gxsim.analysis.fixes.edits.revisions import Revision
from gxsim.analysis.fixes.edits.rollouts import combine_steps
from gxsim.commands.changes.review.base.change import ClusterView, SimulatedChange, simulate_change
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.loader.case import Case

OPTIONS_OF_OBJECTS = CHANGE_ORDER[: CHANGE_ORDER.index(WITH)]


def edit_new_side(
    sides: ChangeInputs, changes: Sequence[Change], variables: Mapping[str, str] | None, *, strict: bool
) -> ChangeInputs:
    """Return *sides* with those *changes* that edit objects made to the new one. Raises ScenarioError."""
    if not changes:
        return sides
    old, new = _with_node_documents(sides.old), _with_node_documents(sides.new)
    if not new.cluster.nodes:  # it runs on those of the old side, which a change may name
        node_documents = [document for document in old.objects if document.kind in ("Node", "CSINode")]
        cluster = replace(new.cluster, nodes=old.cluster.nodes, csi_nodes=old.cluster.csi_nodes)
        new = replace(new, cluster=cluster, objects=(*new.objects, *node_documents))
    edits = [change for change in changes if _edits_objects(change)]
    new = Revision.first(new, strict=strict).apply_changes(edits, variables).case_before_rollout
    return replace(sides, old=old, new=new)


def roll_out_later_changes(
    sides: ChangeInputs, changes: Sequence[Change], *, strict: bool
) -> tuple[ChangeInputs, SimulatedChange | None]:
    """Roll out the change between *sides*, then the other *changes*. Without any, nothing is simulated yet."""
    later = [change for change in changes if not _edits_objects(change)]
    if not later:
        return sides, None
    change = simulate_change(sides)
    rolled_out = change.rollout.placed
    first = Revision.first(rolled_out.case, strict=strict, known_state=rolled_out.state)
    last = first.apply_changes(later).in_worst_orders(first)
    steps = [change.rollout, *(revision.rolled_out for revision in last.since(first) or ())]
    rollout = replace(combine_steps(steps), placed=replace(last.placed, case=last.case))
    old = ClusterView(change.old.placed, is_as_given=not rollout.is_given)
    applied = SimulatedChange(old, rollout, {**change.refused, **last.refused})
    return replace(sides, new=last.case), applied


def _edits_objects(change: Change) -> bool:
    """Return True if *change* needs no running cluster. A Plan stays whole, so one of its changes may decide that."""
    return all(part.option in OPTIONS_OF_OBJECTS for part in expand_plans([change]))


def _with_node_documents(case: Case) -> Case:
    """Return *case* with documents for the nodes of its shapes, so that an edit does not seem to add those."""
    return replace(case, objects=tuple(Revision.first(case).documents))
