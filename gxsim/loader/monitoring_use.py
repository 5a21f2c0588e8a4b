"""What a run says of alerts and the objects of the Prometheus operator, which only its monitoring reads."""

from dataclasses import replace

from gxsim.loader.case import Case
from gxsim.loader.files.documents import subject_of
from gxsim.loader.files.monitoring_files import ONLY_FOR_ALERTS, is_of_operator
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.cluster import KIND_NOT_MODELLED

WITH_PODS = ("Prometheus", "Alertmanager")  # kinds for which the operator makes a StatefulSet
NO_PODS = "its operator; only gxsim alerts and run dashboards read its settings"


def with_monitoring_read(case: Case) -> Case:
    """*case* in which the objects that its monitoring reads no longer count as of a kind that is not modelled."""
    if case.model.alerts:
        note = Note(category=NO_EFFECT, subject="alerts in the Model", reason=ONLY_FOR_ALERTS)
        case = replace(case, notes=(*case.notes, note))
    documents = [one for one in case.objects if is_of_operator(one)]
    if not documents:
        return case
    read = {(one.kind, one.source) for one in documents}
    listed = [one for one in case.cluster.unmodelled if (one.kind, one.source) in read]
    outdated = {one.note for one in listed}
    servers = [replace(one, reason=NO_PODS) for one in listed if one.kind in WITH_PODS]
    settings = [
        Note(category=NO_EFFECT, subject=subject_of(one), reason=ONLY_FOR_ALERTS, source=one.source)
        for one in documents
        if one.kind not in WITH_PODS
    ]
    unmodelled = (*(one for one in case.cluster.unmodelled if (one.kind, one.source) not in read), *servers)
    notes = (*(note for note in case.notes if note.reason != KIND_NOT_MODELLED or note not in outdated), *settings)
    return replace(case, cluster=replace(case.cluster, unmodelled=unmodelled), notes=notes)
