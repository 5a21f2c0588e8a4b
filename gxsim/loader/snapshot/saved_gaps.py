"""Restore what the header of a snapshot says that the file lacks: gaps, and kinds that were refused."""

from collections.abc import Collection, Iterator
from dataclasses import replace

from gxsim.loader.files.documents import Document, find_headers
from gxsim.loader.objects.ingresses import GATEWAY_ROUTES, OPENSHIFT_ROUTE, TRAEFIK_ROUTES
from gxsim.loader.render.unrendered import Unrendered, UnrenderedCause
from gxsim.model.base.notes import ASSUMED, CATEGORIES, UNKNOWN, Action, Gap, GapReason, NamedAssumption, Note, NoteCode
from gxsim.model.k8s.devices import TAINT_RULE
from gxsim.model.k8s.export_command import EXPORTED_KINDS, pluralise_kind
from gxsim.model.k8s.metrics import NODE_METRICS, POD_METRICS
from gxsim.model.k8s.network_policy import CLUSTER_KINDS
from gxsim.model.k8s.snapshot_header import UNKNOWN_KIND, SavedGap

# What a refused kind can make worse. Without the others, a snapshot is like an export by kubectl, which lacks them too.
# Karpenter's pools can only make an answer better: a pool whose limit is unknown adds no node.
_HIDDEN_BY_KIND = {
    "VerticalPodAutoscaler": Action.SCHEDULE,
    TAINT_RULE: Action.SCHEDULE,
    **dict.fromkeys(CLUSTER_KINDS, Action.READ_RULES),
    **dict.fromkeys((*GATEWAY_ROUTES, *TRAEFIK_ROUTES, OPENSHIFT_ROUTE), Action.ROUTE),
}
# The answers that need these say so themselves.
_REPORTED_ELSEWHERE = frozenset({*(kind.name for kind in EXPORTED_KINDS), NODE_METRICS, POD_METRICS})
_REASONS = {reason.value: reason for reason in GapReason}


def notes_on_snapshots(documents: Collection[Document]) -> Iterator[Note]:
    """Yield a note for each gap and each refused kind that a snapshot records, unless *documents* supply the kind.

    Releases that were not rendered are left to ``find_saved_unrendered``.
    """
    headers = find_headers(documents)
    if any(header.simulated for header in headers.values()):
        yield Note(category=ASSUMED, subject="the cluster", reason="as simulated before it was saved", first=True)
    if not any(header.gaps or header.not_listed for header in headers.values()):
        return
    kinds = {document.kind for document in documents}
    for file, header in headers.items():
        gaps = (gap for gap in header.gaps if gap.reason != GapReason.UNRENDERED.value)
        yield from (_restore_gap(gap, file) for gap in gaps if gap.closed_by not in kinds)
        for resource, why in header.not_listed.items():
            is_supplied = not kinds.isdisjoint((resource, resource.partition(".")[0]))
            if why != UNKNOWN_KIND and resource not in _REPORTED_ELSEWHERE and not is_supplied:
                yield _note_on_refusal(resource, why)


def find_saved_unrendered(documents: Collection[Document]) -> Iterator[Unrendered]:
    """Yield the releases that were not rendered when a snapshot among *documents* was saved."""
    for file, header in find_headers(documents).items():
        for gap in header.gaps:
            if gap.reason != GapReason.UNRENDERED.value:
                continue
            target = gap.scope[0].name if gap.scope else ""
            for ref in gap.objects:
                yield Unrendered(
                    kind=ref.kind,
                    namespace=ref.namespace,
                    name=ref.name,
                    file=file,
                    cause=UnrenderedCause.SAVED,
                    target_namespace=target,
                )


def save_gap(note: Note) -> SavedGap:
    """Return the gap of *note* as a header stores it."""
    assert note.gap
    return SavedGap(
        reason=note.gap.reason.value,
        objects=note.gap.objects,
        cause=note.gap.cause,
        category=note.category,
        subject=note.subject,
        detail=note.reason,
        scope=note.objects,
        spares=tuple(name for name, action in Action.__members__.items() if action and action in note.spares),
    )


def _restore_gap(saved: SavedGap, file: str) -> Note:
    """Build the note for a *saved* gap. One of a later release, whose reason is unknown, affects every answer."""
    reason, spares = _REASONS.get(saved.reason), Action.NONE
    for name in saved.spares:
        spares |= Action.__members__.get(name, Action.NONE)
    return Note(
        category=saved.category if saved.category in CATEGORIES else UNKNOWN,
        subject=saved.subject,
        reason=saved.detail,
        source=file,
        code=NoteCode.UNSAVED_INPUT if saved.closed_by else NoteCode.SAVED_GAP,
        objects=saved.scope,
        gap=Gap(saved.objects, reason, saved.cause) if reason else Gap((), GapReason.UNREAD_INPUT, saved.subject),
        spares=spares,
    )


def _note_on_refusal(resource: str, why: str) -> Note:
    kind = resource.partition(".")[0]
    subject, reason = pluralise_kind(kind), f"not in the snapshot, because {why}"
    note = Note(category=UNKNOWN, subject=subject, reason=reason, first=True, no_gap=NamedAssumption.INERT_KINDS)
    if hidden := _HIDDEN_BY_KIND.get(kind):
        return replace(note.as_gap(~hidden), no_gap=None, first=False)
    return note
