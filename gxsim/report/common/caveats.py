"""Caveats about the input: ranked sentences for the foot, and a full table for ``-v``."""

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from pathlib import PurePath

from gxsim.analysis.base.state.service_status import ServiceStatus
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.inputs.gap_needs import export_hint
from gxsim.analysis.inputs.gaps.external_controllers import OPERATOR_REASON
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.model.base.notes import (
    ABOUT_DELAYS,
    ABOUT_PATHS,
    ABOUT_SERVICES,
    ABOUT_START_UPS,
    ASSUMED,
    CAPACITY_NOT_JUDGED,
    CATEGORIES,
    LEFT_OUT,
    NO_EFFECT,
    NOT_MODELLED,
    UNKNOWN,
    Note,
    NoteCode,
)
from gxsim.model.k8s.export_command import EXPORTED_KINDS
from gxsim.model.k8s.status_reports import Trouble
from gxsim.report.common.answer import Answer, Detail, Essential, with_prefix
from gxsim.report.common.block import Foot
from gxsim.report.text.formatting import listed
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.name_lists import current_name_lists
from gxsim.util.grouping import group_by
from gxsim.util.sentences import Option, Sentence, as_sentence, join_sentences, without_full_stop
from gxsim.util.units import counted

NOTES_GRID = "notes"  # JSON has them beside the tables
MAX_CAVEAT_LENGTH = 110
MAX_NAMES = 2  # in a sentence
MAX_SOURCE_LENGTH = 30
MAX_SUBJECTS = 5  # per row of the notes table
# Notes with these codes have a rank of their own. The others are ranked by category.
RANKED_CODES = (
    NoteCode.DUPLICATE,
    NoteCode.UNSAMPLED_TRACES,
    NoteCode.ASSUMED_RAFT_GROUP,
    NoteCode.GIVEN_PLACEMENT,
    NoteCode.UNSIMULATED_EDIT,
)
# These repeat the user's own files, or the line Changed.
STATED_BY_USER = (NoteCode.GIVEN_PLACEMENT, NoteCode.SHORTHAND)
# The reason of these is what is assumed about their subject.
ABOUT_THINGS = (NoteCode.CONTROL_PLANE_CONTINUES, NoteCode.NEW_NODES)
TITLES = {
    LEFT_OUT: "Skipped",
    NOT_MODELLED: "Not simulated",
    NO_EFFECT: "No effect",
    ASSUMED: "Assumed",
    UNKNOWN: "Unknown",
}
OPENINGS = {  # of a sentence under the label "Not checked"
    LEFT_OUT: "gxsim skipped",
    NOT_MODELLED: "gxsim does not simulate",
    NO_EFFECT: "gxsim found no effect of",
    UNKNOWN: "gxsim does not know",
}
CONSEQUENCES = {  # of missing kinds whose role is not obvious
    ("EndpointSlice",): "Services without a selector are not checked",
    ("PersistentVolumeClaim", "PersistentVolume"): "volumes may pin pods",
    ("Pod",): "their placement is simulated",
}


def describe_input(answer: Answer, namespace: str = "") -> Foot:
    """Return the foot of *answer* with all about its input that could change it, most important first.

    What is said about the input and the initial cluster state is limited to *namespace*, if one is given.
    """
    if answer.beginning is None:
        return Foot() + answer.foot
    beginning = answer.beginning.filter_by_namespace(namespace)
    if answer.verdict is Verdict.UNKNOWN:  # its gaps lead the answer
        reasons = {gap.reason for gap in beginning.gaps}
        notes = (note for note in beginning.notes if not (note.gap and note.gap.reason in reasons))
        beginning = replace(beginning, notes=tuple(notes))
    judges_services = answer.verdict is not None and (ABOUT_SERVICES in answer.about or not answer.reports_baseline)
    remaining = (note for note in beginning.notes if note.category != LEFT_OUT)
    ranked = group_by(remaining, lambda note: note.code if note.code in RANKED_CODES else None)
    is_about_failures = ABOUT_START_UPS in answer.about
    on_raft = describe_notes(ranked[NoteCode.ASSUMED_RAFT_GROUP])  # ranked low, because any sign against it is a gap
    on_placement = describe_notes(ranked[NoteCode.GIVEN_PLACEMENT])
    if is_about_failures and answer.verdict in (Verdict.OK, Verdict.WARNING):
        on_placement = on_placement.map(Sentence)  # no mere detail: with pods on other nodes, a failure may do harm
    feet = [
        Foot(findings=list(describe_overridden_scaling(answer.beginning.notes))),
        Foot(not_checked=[*_describe_essential_notes(beginning.notes), *input_gaps(beginning, answer.about)]),
        describe_notes(ranked[NoteCode.UNSAMPLED_TRACES]),  # the request rate may be far too low
        describe_notes(ranked[NoteCode.DUPLICATE]).map(Essential),  # one of two versions of an object is skipped
        describe_notes(ranked[NoteCode.UNSIMULATED_EDIT]).map(Essential),
        answer.foot,
        _describe_traced_latency(beginning.notes) if ABOUT_PATHS in answer.about else Foot(),
        describe_notes(ranked[None]),
        Foot(findings=[] if answer.reports_baseline else list(_baseline_problems(beginning))),
        on_placement,
        _uncertainties(beginning, answer.about),
        on_raft if is_about_failures else on_raft.map(Detail),
        Foot(not_checked=[*map(Detail, describe_planned(beginning) if judges_services else ())]),
    ]
    return sum(feet, Foot())


def describe_overridden_scaling(notes: Sequence[Note]) -> Iterator[str]:
    """Yield a sentence on each requested replica count that an HPA overrides. It ends with an option to copy."""
    for note in notes:
        if note.code is NoteCode.SCALED_UNDER_HPA and note.first:
            yield f"{note.subject} is not scaled as requested: {note.reason}"


def _describe_essential_notes(notes: Sequence[Note]) -> Iterator[str]:
    """Yield a sentence on each dropped Model. Any part of the answer may depend on it."""
    for note in notes:
        if note.code is NoteCode.REPLACED_MODEL:
            yield Essential(f"gxsim ignores {note.subject} ({note.reason}).")


def _describe_traced_latency(notes: Sequence[Note]) -> Foot:
    """Say what a latency from traces assumes and omits."""
    balancing = [note for note in notes if note.code is NoteCode.ASSUMED_BALANCING]
    untraced = [_summarise_notes(note.category, [note]) for note in notes if note.code is NoteCode.TIME_OUTSIDE_SPANS]
    return sum(untraced, Foot(assumed=[Essential(f"For {note.subject}: {note.reason}.") for note in balancing[:1]]))


def describe_planned(beginning: InputSummary) -> Iterator[str]:
    """Yield a sentence on the planned Services, if there are any."""
    if planned := beginning.services_with(ServiceStatus.PLANNED):
        names = [key.partition("/")[2] for key in planned]
        yield f"gxsim does not count {listed(names, 2)} (planned, no workload)."


def has_assumed_nodes(beginning: InputSummary | None) -> bool:
    """Return True if gxsim supplied the nodes, because the input has none."""
    return beginning is not None and any(note.code is NoteCode.ASSUMED_NODES for note in beginning.notes)


def input_gaps(beginning: InputSummary, about: Collection[str] = ()) -> Iterator[str]:
    """Yield a sentence each on assumed nodes, on skipped objects and on the kinds that the input lacks."""
    if has_assumed_nodes(beginning):
        yield f"{CAPACITY_NOT_JUDGED}."
    left_out = [note for note in beginning.notes if note.category == LEFT_OUT]
    if invalid := next((note for note in left_out if note.code is NoteCode.INVALID_SELECTOR), None):
        left_out.remove(invalid)
        yield f"gxsim skipped {invalid.subject} ({invalid.source}: {invalid.reason})."
    if skipped := [note for note in left_out if note.first or note.code is not NoteCode.HOOK]:
        summary = _summarise(LEFT_OUT, skipped)
        yield Essential(summary) if any(note.gap for note in skipped) else summary
    if kinds := missing_kinds(beginning, about):
        consequence = CONSEQUENCES.get(tuple(kinds), "")
        if kinds == ["Pod"] and not (beginning.placed and "Pod" in _absent_kinds(beginning)):
            consequence = "the capacity that they use counts as free"
        yield missing_kinds_caveat(beginning, kinds, consequence=consequence)


def missing_kinds(beginning: InputSummary, about: Collection[str]) -> list[str]:
    """List the object kinds that the input lacks and that an answer *about* these subjects depends on."""
    relevant = (note for note in beginning.notes if not note.about or note.about in about)
    return list(dict.fromkeys(kind for note in relevant for kind in note.missing))


def missing_kinds_caveat(
    beginning: InputSummary, kinds: Sequence[str], max_names: int = 3, *, consequence: str = ""
) -> str:
    """Say that the input lacks *kinds*, altogether or in some namespaces."""
    plurals = {kind.name: kind.plural for kind in EXPORTED_KINDS}
    absent = _absent_kinds(beginning)
    names = [plurals.get(kind, kind) if kind in absent else f"{plurals[kind]} of other namespaces" for kind in kinds]
    return f"The input lacks {listed(names, max_names)}{f', so {consequence}' if consequence else ''}."


def describe_missing_kinds(beginning: InputSummary, kinds: Sequence[str]) -> str:
    """Name all *kinds* that the input lacks, and say how to export them. Return "" for none."""
    if not kinds:
        return ""
    return join_sentences([missing_kinds_caveat(beginning, kinds, len(kinds)), export_hint(beginning, kinds)])


def _absent_kinds(beginning: InputSummary) -> set[str]:
    return {kind for note in beginning.notes if note.code is not NoteCode.PARTIAL_KIND for kind in note.missing}


def note_caveats(notes: Sequence[Note]) -> list[str]:
    """Return the sentences of ``describe_notes`` for a place that has no labels."""
    foot = describe_notes(notes)
    return [*foot.findings, *foot.not_checked, *(with_prefix("Assumed: ", sentence) for sentence in foot.assumed)]


def describe_notes(notes: Sequence[Note]) -> Foot:
    """Sum up the *notes* that belong beside the verdict, in one sentence per category."""
    unmatched = [
        f"gxsim ignores {note.subject} ({note.reason})." for note in notes if note.code is NoteCode.UNMATCHED_NAMES
    ]
    foot = Foot(
        findings=list(describe_overridden_scaling(notes)), not_checked=[*_describe_essential_notes(notes), *unmatched]
    )
    described = (NoteCode.REPLACED_MODEL, NoteCode.UNMATCHED_NAMES, NoteCode.SCALED_UNDER_HPA, *STATED_BY_USER)
    prominent = [note for note in notes if note.first and not note.missing and note.code not in described]
    operators = [note for note in prominent if note.reason == OPERATOR_REASON]
    for category in CATEGORIES:
        others = [note for note in prominent if note.category == category and note not in operators]
        if category == ASSUMED:  # a list of subjects would not say what is assumed about them
            for alike in group_by(others, lambda note: note.reason).values():
                foot += _summarise_notes(category, alike)
        elif others:
            foot += _summarise_notes(category, others)
        if category == NOT_MODELLED and operators:
            owners = list(dict.fromkeys(note.subject for note in operators))
            unsimulated = f"gxsim does not simulate the operator of {listed(owners, 2)}"
            foot += Foot(not_checked=[f"{unsimulated}, whose pods may recover differently."])
    for note in notes:
        if note.code is NoteCode.GIVEN_PLACEMENT:
            foot += _summarise_notes(note.category, [note]).map(Detail)
    return foot


def _summarise_notes(category: str, notes: Sequence[Note]) -> Foot:
    """Put a sentence about *notes* under its label. Assumptions must have the same reason."""
    if category != ASSUMED:
        return Foot(not_checked=[_summarise(category, notes)])
    subjects = list(dict.fromkeys(_subject(note) for note in notes))
    if notes[0].code in ABOUT_THINGS:
        return Foot(assumed=[f"For {subjects[0]}: {notes[0].reason}."])
    reason = without_full_stop(notes[0].reason)  # in brackets, because a subject may be a noun or a whole clause
    return Foot(assumed=[as_sentence(f"{listed(subjects, MAX_NAMES)} (" + reason + ")")])


def _summarise(category: str, notes: Sequence[Note]) -> str:
    """Return the most informative sentence about *notes* that fits one line."""
    subjects = list(dict.fromkeys(_subject(note) for note in notes))
    reasons = list(dict.fromkeys(without_full_stop(note.reason) for note in notes))
    # A subject may itself end in "and 6 more", which a second "more" would seem to continue.
    others = f", and {counted(len(subjects) - 1, 'other item')}" if subjects[1:] else ""
    candidates = [listed(subjects, 3), subjects[0] + others]
    is_conflict = category == UNKNOWN and notes[0].code is NoteCode.DUPLICATE
    opening = "The input has conflicting definitions of" if is_conflict else OPENINGS[category]
    if len(reasons) == 1:
        candidates = [*(f"{names} ({reasons[0]})" for names in candidates), *candidates]
    sentences = [f"{opening} {text}." for text in candidates]
    if current_name_lists().is_complete:
        return sentences[0]
    return next((text for text in sentences if len(text) <= MAX_CAVEAT_LENGTH), sentences[-1])


def _subject(note: Note) -> str:
    return note.subject if note.value is None else f"{note.subject} = {note.value}"


def _baseline_problems(beginning: InputSummary) -> Iterator[str]:
    """Yield a sentence on each kind of problem that the cluster has before any fault."""
    if beginning.taken_down:
        yield f"The manifests take down {listed(beginning.taken_down, 2)}."
    if denied := [need for need in beginning.refused_needs if need.fails]:
        yield f"NetworkPolicies already deny {counted(len(denied), 'required connection')}."
    unready = [name for name in beginning.unready_services if name not in beginning.taken_down]
    if down := [*unready, *beginning.failing_services]:
        yield f"Already down: {listed(down, 2)}."
    for trouble in Trouble:
        if titles := [report.title for report in beginning.status_reports if report.trouble is trouble]:
            yield f"Reported as {trouble.value}: {listed(titles, 2)}."
    if missing := len(beginning.pending) + sum(row.missing for row in beginning.refused.records()):
        yield f"Already {'Pending or rejected' if len(beginning.refused) else 'Pending'}: {counted(missing, 'pod')}."


def _uncertainties(beginning: InputSummary, about: Collection[str]) -> Foot:
    """Describe simulated pod placement, assumed network delays and unknown dependencies."""
    foot = Foot()
    is_simulated = beginning.placed and not (beginning.running or beginning.given)
    if ABOUT_START_UPS in about and (is_simulated or beginning.keeps_simulated_nodes or beginning.lacks_pods):
        foot += Foot(assumed=["Pod placement is simulated, so other nodes may matter in your cluster."])
    for note in beginning.notes:
        if ABOUT_DELAYS in about and note.about == ABOUT_DELAYS:
            foot += _summarise_notes(note.category, [note])
    if unknown := beginning.unknown_needs[0]:
        foot += Foot(not_checked=[f"Dependencies of {counted(unknown, 'workload')} are unknown, so more may go down."])
    return foot


def input_grid(beginning: InputSummary) -> Grid:
    """Tabulate everything that was skipped, assumed or already broken in the input."""
    rows = [row(*cells) for cells in (*_initial_state_rows(beginning), *_note_rows(beginning.notes))]
    kinds = list(dict.fromkeys(kind for note in beginning.notes for kind in note.missing))
    return replace(_notes_grid(rows), note=describe_missing_kinds(beginning, kinds))


def notes_grid(notes: Sequence[Note]) -> Grid:
    """Tabulate the *notes* of an answer that has no cluster."""
    return _notes_grid([row(*cells) for cells in _note_rows(notes)])


def _notes_grid(rows: Sequence[tuple[Cell, ...]]) -> Grid:
    columns = tuple(Heading(title, keep_if_constant=True) for title in ("Note", "Subject", "Detail"))
    return Grid(name=NOTES_GRID, title="Input and assumptions", columns=columns, rows=tuple(rows))


def _note_rows(notes: Sequence[Note]) -> Iterator[tuple[str, str, str]]:
    for category in CATEGORIES:
        by_reason = defaultdict(list)
        for note in notes:
            if note.category == category:
                by_reason["Missing" if note.missing else TITLES[category], without_full_stop(note.reason)].append(note)
        for (title, reason), group in by_reason.items():
            subjects = [f"{_subject(note)} ({note.source})" if note.source else _subject(note) for note in group]
            yield title, listed(subjects, len(subjects) if category == LEFT_OUT else MAX_SUBJECTS), reason


def _initial_state_rows(beginning: InputSummary) -> Iterator[tuple[str, str, str]]:
    """Yield (category, subject, detail) rows on the cluster before any fault: pod counts, problems and unknowns."""
    origins = {
        "running in the snapshot": beginning.running,
        "from the Placement": beginning.given,
        "placed by the simulated scheduler": beginning.placed,
        "Pending": len(beginning.pending),
    }
    if beginning.pods:
        detail = ", ".join(f"{count} {origin}" for origin, count in origins.items() if count)
        yield "Pods", counted(beginning.pods, "pod"), detail
    for why, pending in group_by(beginning.pending.records(), lambda entry: str(entry.why)).items():
        yield "Pending", listed([entry.pod for entry in pending], MAX_SUBJECTS), why
    yield from (("Rejected", entry.workload, str(entry.why)) for entry in beginning.refused.records())
    for names, detail in (
        (beginning.unready_services, "no ready endpoint"),
        (beginning.failing_services, "depends on a Service that is down"),
        (beginning.refused_services, "a NetworkPolicy denies a dependency"),
    ):
        if names:
            yield "Already down", listed(names, len(names)), detail
    if unused := beginning.services_with(ServiceStatus.UNUSED):
        yield "Unused", listed(unused, MAX_SUBJECTS), "no pods, route or caller"
    if planned := beginning.services_with(ServiceStatus.PLANNED):
        yield "Planned", listed(planned, len(planned)), "no workload yet (plannedServices in the Model)"
    yield from (("Denied", "connection", need.why) for need in beginning.refused_needs)
    yield from (("Split data", databases.service, databases.sentences) for databases in beginning.separate_databases)
    if run := beginning.one_run:
        hint = Sentence(f"timings vary between runs; for ranges, use {run.command} with ", Option("--runs", "24"))
        yield "Random", f"seed {run.seed}", hint


def with_brief_assumptions(beginning: InputSummary, assumed: Sequence[str]) -> InputSummary:
    """Drop the notes that have a sentence of their own in *assumed*, and the folders of files that need no edit."""
    notes = []
    for note in beginning.notes:
        if note.category == ASSUMED and not note.missing and _summarise_notes(ASSUMED, [note]).assumed[0] in assumed:
            continue
        is_long_path = len(note.source) > MAX_SOURCE_LENGTH and " " not in note.source
        is_to_correct = note.category == LEFT_OUT or note.gap is not None
        notes.append(replace(note, source=PurePath(note.source).name) if is_long_path and not is_to_correct else note)
    return replace(beginning, notes=tuple(notes))


def detail_grids(answer: Answer) -> list[Grid]:
    """Return the tables that ``-v`` adds: the command's own, then the notes on the input."""
    grids = list(answer.details())
    if answer.beginning is not None:
        grids.append(input_grid(answer.beginning))
    return [grid for grid in grids if grid.rows]
