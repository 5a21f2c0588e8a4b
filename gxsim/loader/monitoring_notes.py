"""Adjust the notes of a run for Model alerts and Prometheus Operator objects, which only monitoring reads."""

from dataclasses import replace

from gxsim.loader.case import Case
from gxsim.loader.files.documents import describe_document
from gxsim.loader.files.monitoring_files import ONLY_FOR_ALERTS, is_operator_object
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED

WITH_PODS = ("Prometheus", "Alertmanager")  # the operator creates a StatefulSet for these kinds
NO_PODS = "its operator; only gxsim alerts and run dashboards read its settings"


def with_monitoring_notes(case: Case) -> Case:
    """Return *case* with its monitoring objects noted as used only for alerts, instead of as unmodelled kinds."""
    if case.model.alerts:
        note = Note(category=NO_EFFECT, subject="alerts in the Model", reason=ONLY_FOR_ALERTS)
        case = replace(case, notes=(*case.notes, note))
    documents = [document for document in case.objects if is_operator_object(document)]
    if not documents:
        return case
    keys = {(document.kind, document.source) for document in documents}
    entries = [entry for entry in case.cluster.unmodelled if (entry.kind, entry.source) in keys]
    outdated = {entry.note for entry in entries}
    servers = [replace(entry, reason=NO_PODS) for entry in entries if entry.kind in WITH_PODS]
    settings = [
        Note(category=NO_EFFECT, subject=describe_document(document), reason=ONLY_FOR_ALERTS, source=document.source)
        for document in documents
        if document.kind not in WITH_PODS
    ]
    unmodelled = (*(entry for entry in case.cluster.unmodelled if (entry.kind, entry.source) not in keys), *servers)
    notes = (*(note for note in case.notes if note.reason != KIND_NOT_MODELLED or note not in outdated), *settings)
    return replace(case, cluster=replace(case.cluster, unmodelled=unmodelled), notes=notes)
