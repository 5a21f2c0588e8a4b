"""Which HorizontalPodAutoscalers follow the load of a Model and on what assumptions, and why the others do not."""

from collections.abc import Iterator, Sequence

from gxsim.kube.controllers.hpa.load import StatedLoad, WorkloadLoad
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.loader.objects.hpa import KIND
from gxsim.loader.objects.objects import PARTLY_MODELLED
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NOT_MODELLED, Note
from gxsim.model.k8s.hpa import Autoscaler

STATED_RATE = "its metrics follow the Model's request rate per ready pod, without delay or retries"


def with_autoscaler_notes(notes: Sequence[Note], case: Case, state: ClusterState) -> tuple[Note, ...]:
    """*notes* with one on each autoscaler in place of the general one, where the Model of *case* has users."""
    if not (case.model.populations and state.cluster.autoscalers):
        return tuple(notes)
    load = StatedLoad(case.model, case.began_unix_s)
    own = (note for one in state.cluster.autoscalers for note in _notes(one, load.of(state, one, {})))
    return (*(note for note in notes if note.reason != PARTLY_MODELLED[KIND]), *own)


def _notes(autoscaler: Autoscaler, load: WorkloadLoad) -> Iterator[Note]:
    subject, source, unknown = f"{KIND} {autoscaler.key}", autoscaler.source, "; ".join(load.unknown)
    if not load.known:
        yield Note(category=NOT_MODELLED, subject=subject, reason=f"{PARTLY_MODELLED[KIND]}: {unknown}", source=source)
        return
    reason = "; ".join(filter(None, [STATED_RATE, load.cpu_source]))
    yield Note(category=ASSUMED, subject=subject, reason=reason, source=source, about=ABOUT_SERVICES)
    if unknown:
        reason = f"one of its metrics is unknown, so it keeps at least its initial replicas: {unknown}"
        yield Note(category=NOT_MODELLED, subject=subject, reason=reason, source=source)
