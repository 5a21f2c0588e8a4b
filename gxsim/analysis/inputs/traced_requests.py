"""Give a Case the request paths that its traces show, so that every command sees them as part of the Model."""

import fnmatch
from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.objects.ingresses import find_backends, find_partly_read_classes, find_routes
from gxsim.model.base.notes import ABOUT_PATHS, NO_EFFECT, Note, NoteCode
from gxsim.model.catalogue.app_servers import GO, RUNTIMES
from gxsim.model.k8s.traces import Traces
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.entry_points import EntryPointFinder
from gxsim.simulation.dependencies.name_matcher import build_matcher
from gxsim.traffic.traces.backends import update_workers
from gxsim.traffic.traces.proxied_calls import with_proxied_calls
from gxsim.traffic.traces.requests import TracedRequests
from gxsim.traffic.traces.untraced_calls import list_untraced_steps


def with_traced_requests(case: Case) -> Case:
    """Return *case*, which has traces, with their paths, stations and rate. A Model with paths takes precedence."""
    traces, configured = case.cluster.measured.traces, case.model
    assert traces is not None
    case = _with_languages(case, traces)
    if any(path.share > 0 for path in configured.paths):
        return _without_traced_times(case, "the Model has paths of its own")
    if not traces.trace_count:
        return _without_traced_times(case, "no trace is complete", NoteCode.UNUSABLE_TRACES)
    case = _with_proxied_calls(case, traces)
    traces = case.cluster.measured.traces or traces
    state = build_unscheduled_state(case)
    with case.located():
        finder = EntryPointFinder(state, get_graph(state, configured), find_backends(case.objects))
    specs = (document.value["spec"] for document in case.own_documents if document.value["kind"] == "Model")
    written = {station["step"]: station for spec in specs for station in reversed(spec.get("stations") or [])}
    objects = [document.value for document in case.objects]
    model, notes = TracedRequests(traces, finder, configured, written, objects).complete_model()
    if model is configured:
        return _without_traced_times(case, "no traced request reaches a Service of the input", NoteCode.UNUSABLE_TRACES)
    case = drop_notes_on_used_stations(replace(case, model=model), configured)
    return replace(case, notes=(*_explain_unused_stations(case, configured), *notes))


def with_traced_times_of(old: Case, new: Case) -> Case:
    """Return *new* with the paths and service times of *old*, if both read them from the same traces and Model.

    Times are derived for the CPU limits and replicas under which they were recorded, and those are the old ones.
    """
    models = [[document.value for document in case.own_documents if document.kind == "Model"] for case in (old, new)]
    steps = [
        {step for path in case.model.paths for step in path.steps} - list_untraced_steps(case.model)
        for case in (old, new)
    ]
    if old.cluster.measured.traces != new.cluster.measured.traces or models[0] != models[1] or steps[0] != steps[1]:
        return new
    if not list_untraced_steps(old.model) <= {service.key for service in new.cluster.services}:
        return new
    model = replace(new.model, paths=old.model.paths, stations=old.model.stations)
    return replace(new, model=update_workers(model, new.cluster), as_traced=old.as_traced)


def _with_proxied_calls(case: Case, traces: Traces) -> Case:
    """Name the Services behind pod addresses and proxies in the *traces* of *case*, so that an edit keeps them."""
    with case.located():
        routes, partly_read = find_routes(case.objects), find_partly_read_classes(case.objects)
        resolved = with_proxied_calls(traces, build_unscheduled_state(case), case.model, routes, partly_read)
    return replace(case, cluster=replace(case.cluster, measured=replace(case.cluster.measured, traces=resolved)))


def _with_languages(case: Case, traces: Traces) -> Case:
    """Record the workloads of *case* that *traces* show to run in a runtime that decides their cores or workers."""
    resources = [resource for resource in traces.resources if resource.language in (*RUNTIMES, GO.language)]
    if not resources:
        return case
    with case.located():
        matcher = build_matcher(build_unscheduled_state(case), case.model)
    languages = {}
    for resource in resources:
        for workload in matcher.list_workloads(matcher.match_resource(resource)):
            languages[workload.key] = resource.language
    return replace(case, cluster=replace(case.cluster, measured=replace(case.cluster.measured, languages=languages)))


def _explain_unused_stations(case: Case, configured: Model) -> Iterator[Note]:
    """Yield the notes of *case*. Those on a station that no trace visits lead the answer, as it may be misspelled."""
    steps = sorted({step for path in case.model.paths for step in path.steps})
    patterns = {f"stations[{index}].step": station.step for index, station in enumerate(configured.stations)}
    for note in case.notes:
        if note.category == NO_EFFECT and note.subject in patterns:
            step = patterns[note.subject]
            yield replace(note, reason=f"no trace visits {step}; {suggest_name(step, steps)}", first=True)
        else:
            yield note


def _without_traced_times(case: Case, reason: str, code: NoteCode | None = None) -> Case:
    subject = "the times in the traces"
    note = Note(category=NO_EFFECT, subject=subject, reason=reason, about=ABOUT_PATHS, first=True, code=code)
    stations = tuple(station for station in case.model.stations if station.service_time_s)
    return replace(case, model=replace(case.model, stations=stations), notes=(*case.notes, note))


def drop_notes_on_used_stations(case: Case, configured: Model) -> Case:
    """Drop the notes that a station of the *configured* Model matches no step, where it matches a derived one."""
    steps = {step for path in case.model.paths for step in path.steps}
    used = {
        f"stations[{index}].step"
        for index, station in enumerate(configured.stations)
        if fnmatch.filter(steps, station.step)
    }
    notes = tuple(note for note in case.notes if note.category != NO_EFFECT or note.subject not in used)
    return replace(case, notes=notes)
