"""The gap of an answer that depends on a number of processes."""

from gxsim.analysis.inputs.gaps.unknown_processes import notes_on_processes
from gxsim.model.base.notes import Gap, GapReason
from gxsim.model.base.object_ref import ObjectRef


def test_there_is_a_gap_only_if_a_workload_is_undecided():
    web = ObjectRef("Deployment", "shop", "web")
    assert [note.gap for note in notes_on_processes([web, web])] == [Gap((web,), GapReason.UNKNOWN_PROCESSES)]
    assert notes_on_processes([]) == ()
