"""Record the gap of an answer whose overload or slowdown may be avoided by processes that gxsim cannot count."""

from collections.abc import Iterable

from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.util.units import listed


def notes_on_processes(workloads: Iterable[ObjectRef]) -> tuple[Note, ...]:
    """Return the note that the number of processes of *workloads* decides the answer, unless there are none."""
    refs = tuple(sorted(set(workloads)))
    if not refs:
        return ()
    subject, reason = f"processes of {listed([*map(str, refs)], 2)}", "the fewest that explain the usage are simulated"
    return (Note(category=UNKNOWN, subject=subject, reason=reason, gap=Gap(refs, GapReason.UNKNOWN_PROCESSES)),)
