"""Note the edits that do not take full effect. An answer about the cluster that they leave is never OK."""

from collections.abc import Iterable, Iterator, Mapping, Sequence

from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.edits.rollout_result import RolloutResult
from gxsim.analysis.fixes.edits.rollouts import find_degraded_workloads
from gxsim.analysis.fixes.overlay.rebuild import Key
from gxsim.analysis.inputs.rollout_notes import STALLED, unsettled_note
from gxsim.loader.apply.immutable_fields import RejectedUpdate
from gxsim.model.base.notes import GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import explain_held_back


def notes_on_unsettled(
    steps: Sequence[RolloutResult], placed: Placed, rejected: Mapping[Key, RejectedUpdate], *, with_unstarted: bool
) -> Iterator[Note]:
    """Yield a note on each object that the *steps* have not fully changed in the final cluster *placed*."""
    for key in rejected:
        yield unsettled_note(key, GapReason.UNFINISHED_CHANGE, "the API server rejects it")
    held = {row.workload.key for step in steps for row in step.held}
    for workload in placed.state.cluster.workloads:
        if workload.full_key in held and (why := explain_held_back(workload)):
            yield unsettled_note(workload.full_key, GapReason.UNFINISHED_CHANGE, why)
    is_stuck = {row.workload: row.stuck for step in steps for row in step.unready}
    degraded = find_degraded_workloads(placed) if is_stuck else set()
    for name in sorted(degraded.intersection(is_stuck), key=str):
        if is_stuck[name]:
            yield unsettled_note(name.key, GapReason.UNFINISHED_CHANGE, STALLED)
        elif with_unstarted:
            yield unsettled_note(name.key, GapReason.UNSTARTED_PODS, "they are Pending, rejected or unready")


def without_resumed(notes: Iterable[Note], placed: Placed) -> Iterator[Note]:
    """Yield *notes* without those on earlier stalled rollouts that have finished in *placed*."""
    for note in notes:
        if note.gap and note.gap.cause == STALLED:
            degraded = {ObjectRef(*workload.key) for workload in find_degraded_workloads(placed)}
            if degraded.isdisjoint(note.gap.objects):
                continue
        yield note
