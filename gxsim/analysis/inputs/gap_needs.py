"""Say what to supply so that a gap closes: the rows ``Needs`` that every table ``fixes`` ends with."""

from collections.abc import Callable, Collection, Iterable, Sequence

from gxsim.analysis.base.fix_table import Fix, build_need
from gxsim.analysis.inputs.gap_texts import TEXTS
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.base.notes import Gap, GapReason, NoteCode
from gxsim.model.k8s.export_command import EXPORTED_KINDS, LIST_PDBS, NEEDED_WITH
from gxsim.util.sentences import Code, Option, Sentence, format_sentence, gxsim_command, with_full_stop
from gxsim.util.units import listed

MAX_OBJECTS = 2  # named in one sentence
MISSING_KINDS = {  # of the gaps without a remedy
    GapReason.MISSING_NODES: "Node",
    GapReason.MISSING_PODS: "Pod",
    GapReason.MISSING_PDBS: "PodDisruptionBudget",
    GapReason.MISSING_PVS: "PersistentVolume",
    GapReason.MISSING_SERVICES: "Service",
    GapReason.UNKNOWN_VOLUME: "PersistentVolume",
    GapReason.UNKNOWN_PLACEMENT: "Pod",
}


def list_gap_needs(beginning: InputSummary | None) -> list[Fix]:
    """Return a row for each step that closes some of the gaps on which an answer about *beginning* rests.

    Tables are stored and shared, so they name files as saved output does, and not by the folders of this machine.
    """
    return list(group_gaps_by_need(beginning.with_portable_paths())) if beginning and beginning.gaps else []


def group_gaps_by_need(beginning: InputSummary) -> dict[Fix, list[Gap]]:
    """Return the gaps of *beginning* by the step that closes them. One command exports all missing kinds."""
    gaps = sorted(beginning.gaps, key=lambda gap: gap.reason is not GapReason.UNFINISHED_CHANGE)
    groups: dict[Fix, list[Gap]] = {}
    for gap in gaps:
        text = advise_on_gap(gap, beginning) if TEXTS[gap.reason].remedy else _describe_export(gaps, beginning)
        groups.setdefault(build_need(text), []).append(gap)
    return groups


def advise_on_gap(gap: Gap, beginning: InputSummary) -> str:
    """Say how to close *gap*."""
    remedy = fill_gap_text(TEXTS[gap.reason].remedy, gap, beginning)
    return _describe_saved_gap(gap, beginning) or remedy or _describe_export([gap], beginning)


def fill_gap_text(
    template: str, gap: Gap, beginning: InputSummary, join_names: Callable[[Sequence[str], int], str] = listed
) -> Sentence:
    """Fill a *template* of ``TEXTS`` for *gap*."""
    fields = {
        "objects": join_names([ref.with_kind for ref in gap.objects], MAX_OBJECTS),
        "names": join_names([str(ref) for ref in gap.objects], MAX_OBJECTS),
        "cause": gap.cause,
        "detail": _describe_first_note(gap, beginning),
        "exclusion": f"add {gap.cause}" if gap.cause else f"accept {gap.reason.value} in a Suite.",
    }
    return format_sentence(template, fields)


def _describe_saved_gap(gap: Gap, beginning: InputSummary) -> str:
    """Say how to close *gap* if the header of a snapshot records it. Otherwise return ""."""
    for note in beginning.notes:
        if note.gap and (note.gap.reason, note.gap.cause) == (gap.reason, gap.cause):
            if note.code is NoteCode.UNSAVED_INPUT:
                return Sentence(
                    f"Add {note.subject} with ", Option("-f"), f", or accept {gap.reason.value} in a Suite."
                )
            if note.code is NoteCode.SAVED_GAP:
                return f"Correct the snapshot's input and save it again, or accept {gap.reason.value} in a Suite."
    return ""


def _describe_first_note(gap: Gap, beginning: InputSummary) -> str:
    """Say where the first object of *gap* is, and what is wrong with it."""
    for ref in gap.objects[:1]:
        for note in beginning.notes:
            if note.gap and note.gap.reason is gap.reason and ref in note.gap.objects:
                return f"{note.source or ref}: " + with_full_stop(note.reason)
    return Sentence("what ", Option("-v"), " lists.")


def _describe_export(gaps: Iterable[Gap], beginning: InputSummary) -> str:
    """Say how to add all the kinds that *gaps* lack, with one command."""
    return export_hint(beginning, [MISSING_KINDS[gap.reason] for gap in gaps if gap.reason in MISSING_KINDS])


def export_hint(beginning: InputSummary, kinds: Collection[str]) -> str:
    """Say how to add the missing *kinds* to the input, and who has the permissions to do so."""
    needed = list(kinds)
    for kind in needed:  # grows while it is read: a kind is of no use without those that it refers to
        needed += [other for other in NEEDED_WITH.get(kind, ()) if other in beginning.incomplete - {*needed}]
    # Namespaces carry the UID by which files of another cluster are rejected.
    by_name = {"Namespace", *needed} - {"PodDisruptionBudget"}
    resources = ",".join(kind.short for kind in EXPORTED_KINDS if kind.name in by_name)
    names = ("more.json", *(f"more-{number}.json" for number in range(2, len(beginning.files) + 2)))
    file = next(name for name in names if name not in beginning.files)
    command = f"kubectl get {resources} -A -o json > {file}"
    if needed == ["PodDisruptionBudget"]:  # the commonest case, in which two commands would not fit the screen
        command = f"{LIST_PDBS} > {file}"
    elif "PodDisruptionBudget" in needed:
        command += f" && {LIST_PDBS} >> {file}"
    steps = Sentence(Code(command, is_shell=True), ", then add ", Option("-f", file), ".")
    if denial := next((why for kind, why in beginning.not_listed.items() if kind in kinds), ""):
        return f"The snapshot says that {denial}. With permission, run " + steps
    if beginning.is_limited:
        return "The snapshot covers one namespace. With cluster-wide access, run " + steps
    return Sentence("Use ", gxsim_command("snapshot"), ", or run ", steps)
