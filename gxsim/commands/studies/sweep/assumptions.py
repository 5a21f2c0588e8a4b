"""Generate a Study for a Scenario that has none: vary each value that its run assumed.

Values that a Model or a component flag configures stay fixed. The ranges are chosen, not measured.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.questions.scenario.simulate import LazyRun
from gxsim.kube.kubelet.pod_timing import ObservedStartups, PodLifecycles, RunTimes
from gxsim.kube.state import NO_OWNER, Owner, pod_top_owners
from gxsim.loader.case import Case
from gxsim.loader.control_plane.defaults import configured_field_names
from gxsim.loader.control_plane.flags import FIELDS_BY_FLAG
from gxsim.model.base.fields import python_names, unit_of
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Note
from gxsim.model.spec.fault import has_random_faults
from gxsim.model.spec.study import MORRIS
from gxsim.util.units import exact_duration, human_bytes

QUESTION = "How sensitive is the result to the assumed values?"
TRAJECTORIES, MAX_POD_TIMES = 6, 12
RANDOM_RUNS = 5  # runs per point if the faults are random
FACTOR = 2  # values vary from half to double
UPPER_BOUNDS_S = {  # upper ends for assumed durations, where more than double the default is common
    "kubelet.start": 10.0,
    "kubelet.ready": 30.0,
    "kubelet.imagePull": 60.0,
    "kubelet.reboot": 60.0,
    "kubelet.stop": 30.0,
    "kubelet.restart": 0.0,
    "kubelet.resync": 0.0,
    "kubelet.imageCheck": 0.0,
    "controlPlane.componentStart": 0.0,
    "controlPlane.apiserverStart": 0.0,
    "controlPlane.provision": 30.0,
    "controlPlane.attach": 30.0,
    "controlPlane.detach": 30.0,
}
THRESHOLDS = ("kubelet.memoryAvailable", "kubelet.nodefsAvailable", "kubelet.imagefsAvailable")
THRESHOLDS_SUBJECT = "kubelet.evictionHard"  # the subject of the note on the thresholds
WRITERS: Mapping[str, Callable[[float], Any]] = {"duration": exact_duration, "bytes": human_bytes}
UNKNOWN_TIME_LIMIT_S = 300.0  # upper end for a pod timing that the snapshot does not show
ASSUMED_LEDGER_COSTS = ("submit", "project")  # ledger costs whose defaults are assumed

AxisDocument = dict[str, Any]


class PodTime(NamedTuple):
    """A timing that the run inferred for the pods of *owner*: its ``podTimings`` field, and its value if known."""

    owner: Owner
    field: str
    time_s: float | None


def build_assumption_study(run: LazyRun, notes: tuple[Note, ...]) -> tuple[dict[str, Any], list[str]]:
    """Build the spec of a Study that varies what *run* assumed.

    Also return the subjects of the assumptions in *notes* that it does not vary.
    """
    case = run.case
    configured: Mapping[str, Any] = next(
        (document.value["spec"] for document in case.own_documents if document.kind == "Model"), {}
    )
    assumed = [*dict.fromkeys(note.subject for note in notes if note.category in (ASSUMED, UNKNOWN))]
    times = sorted(_pod_times(run), key=lambda time: -(UNKNOWN_TIME_LIMIT_S if time.time_s is None else time.time_s))
    timings, pod_axes = _pod_timings(case, configured.get("podTimings") or [], times[:MAX_POD_TIMES])
    axes = [*_component_axes(run, configured, assumed), *pod_axes, *_data_plane_axes(case, configured)]
    varied = {
        THRESHOLDS_SUBJECT,
        *(axis["name"] for axis in axes),
        *(time.owner.subject for time in times[:MAX_POD_TIMES]),
    }
    runs = RANDOM_RUNS if has_random_faults(case.scenario.faults) else 1
    spec = {"question": QUESTION, "design": MORRIS, "samples": TRAJECTORIES, "runs": runs, "axes": axes}
    fixed = {"set": {"model:podTimings": timings}} if pod_axes else {}
    return spec | fixed, [subject for subject in assumed if subject not in varied]


def _axis_around(
    path: str, value: float, min_upper: float = 0.0, *, name: str = "", unit: str = "duration"
) -> AxisDocument:
    """Build an axis that varies the Model field *path* from half of its assumed *value* to its double.

    The upper end is at least *min_upper*. *unit* selects how both ends are written, and *name* defaults to *path*.
    """
    write = WRITERS.get(unit, type(value))
    ends = {"from": write(value / FACTOR), "to": write(max(value * FACTOR, min_upper))}
    return {"name": name or path, "field": f"model:{path}", **ends}


def _component_axes(run: LazyRun, configured: Mapping[str, Any], assumed: list[str]) -> Iterator[AxisDocument]:
    """Yield axes for the assumed kubelet and control-plane parameters, and for which node is the leader.

    *configured* holds the fields that the Model sets, which are not varied. *assumed* lists the field paths to vary
    besides the standard ones.
    """
    model, control_plane_nodes = run.case.model, run.start.control_plane_nodes
    given = {*configured_field_names(configured), *(FIELDS_BY_FLAG.get(flag.name) for flag in run.case.cluster.flags)}
    sections = {"controlPlane": model.control_plane, "kubelet": model.kubelet}
    for path in (path for path in dict.fromkeys((*assumed, *UPPER_BOUNDS_S, *THRESHOLDS)) if path not in given):
        section, _, name = path.partition(".")
        if section in sections and (attribute := python_names(type(sections[section])).get(name)):
            value, longest_s = getattr(sections[section], attribute), UPPER_BOUNDS_S.get(path, 0.0)
            if type(value) in (int, float) and (value or longest_s):
                yield _axis_around(path, value, longest_s, unit=unit_of(attribute))
    if len(control_plane_nodes) > 1 and model.control_plane.leader_election and not model.control_plane.leader:
        yield {"name": "controlPlane.leader", "field": "model:controlPlane.leader", "values": control_plane_nodes}


def _pod_times(run: LazyRun) -> Iterator[PodTime]:
    """Yield the inferred or unknown timings of Jobs, and of the workloads that start a pod in *run*."""
    state, kubelet = run.run.state, run.case.model.kubelet
    timings = PodLifecycles(kubelet, run.case.model.pod_timings)
    starting = set(pod_top_owners(state)[np.isfinite(state.pod_started_s) & (state.pod_started_s > 0)].tolist())
    for row in sorted(set(pod_top_owners(state).tolist()) - {NO_OWNER}):
        owner = state.owners[row]
        template = owner.template
        if owner.kind in ("Job", "CronJob") and not owner.workload.finished and not timings.has_run_time(template):
            yield PodTime(owner, "run", state.records.get_or_create(RunTimes).run_s.get(row) or kubelet.run_s)
        if row not in starting or (observed := state.records.get_or_create(ObservedStartups).by_owner.get(row)) is None:
            continue
        if observed.ready_s != 0 and not timings.has_ready_time(template):
            yield PodTime(owner, "ready", observed.ready_s)
        if observed.init_s != 0 and not timings.has_start_time(template):
            yield PodTime(owner, "start", observed.init_s and observed.init_s + kubelet.start_s)
        if observed.pull_s != 0 and not (timings.has_start_time(template) or timings.has_pull_time(template)):
            yield PodTime(owner, "pull", observed.pull_s)


def _pod_timings(case: Case, configured: list[Any], times: list[PodTime]) -> tuple[list[Any], list[AxisDocument]]:
    """Return ``podTimings`` with a new entry for each owner in *times*, and the axes that vary these entries.

    Only the first entry that matches a pod applies. Each new entry therefore starts as a copy of the *configured* entry
    that matched, and entries with more labels come first.
    """
    entries, axes = list[Any](), dict[str, AxisDocument]()
    for owner, field, time_s in sorted(times, key=lambda time: -len(time.owner.template.labels)):
        pod = owner.template
        pairs = zip(case.model.pod_timings, configured, strict=True)
        matched: Any = next(
            (text for timing, text in pairs if timing.selects(pod.namespace, pod.labels, pod.annotations)), {}
        )
        if (entry := {**matched, "namespaces": [pod.namespace], "labels": dict(pod.labels)}) not in entries:
            entries.append(entry)
        path, name = f"podTimings[{entries.index(entry)}].{field}", f"{field} of {owner.subject}"
        axes.setdefault(path, _axis_around(path, time_s or 0.0, 0.0 if time_s else UNKNOWN_TIME_LIMIT_S, name=name))
    return [*entries, *configured], [*axes.values()]


def _data_plane_axes(case: Case, configured: Mapping[str, Any]) -> Iterator[AxisDocument]:
    """Yield axes for the assumed service times, endpoint delay and ledger costs that the Scenario simulates."""
    model, planes = case.model, case.scenario.data_plane
    if "traffic" in planes:
        for index, station in enumerate(model.stations):
            if station.assumed:
                path = f"stations[{index}].serviceTime"
                yield _axis_around(path, station.service_time_s, name=f"serviceTime of {station.step}")
        if "endpointDelay" not in (configured.get("callers") or ()):
            yield _axis_around("callers.endpointDelay", model.callers.endpoint_delay_s)
    for index, ledger in enumerate(model.ledgers if "ledger" in planes else ()):
        for cost in (
            cost for cost in ASSUMED_LEDGER_COSTS if cost not in (configured["ledgers"][index].get("costs") or ())
        ):
            yield _axis_around(f"ledgers[{index}].costs.{cost}", getattr(ledger.costs, f"{cost}_s"))
