"""Generate a Study for a Scenario that has none: vary each value that its run assumed.

Values that a Model or a component flag configures stay fixed. The ranges are chosen, not measured.
"""

from collections.abc import Callable, Iterator, Mapping
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.scenario.simulate import LeanRun
from gxsim.analysis.sweep.exposure import are_random
from gxsim.kube.kubelet.pod_timing import RunTimes, StartUps, Timings
from gxsim.kube.state import NO_OWNER, Owner, roots
from gxsim.loader.case import Case
from gxsim.loader.control_plane.defaults import given_fields
from gxsim.loader.control_plane.flags import FIELDS
from gxsim.model.base.fields import python_names, unit_of
from gxsim.model.base.notes import ASSUMED, UNKNOWN, Note
from gxsim.model.spec.study import MORRIS
from gxsim.util.units import exact_duration, human_bytes

QUESTION = "How sensitive is the result to the assumed values?"
TRAJECTORIES, MOST_POD_TIMES = 6, 12
RANDOM_RUNS = 5  # runs per point if the faults are random
FACTOR = 2  # values vary from half to double
LONGEST_S = {  # upper ends for assumed durations, where more than double the default is common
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
OF_THRESHOLDS = "kubelet.evictionHard"  # the subject of the note on the thresholds
WRITERS: Mapping[str, Callable[[float], Any]] = {"duration": exact_duration, "bytes": human_bytes}
UNKNOWN_S = 300.0  # upper end for a pod timing that the snapshot does not show
OF_LEDGERS = ("submit", "project")  # ledger costs whose defaults are assumed

Axis = dict[str, Any]


class PodTime(NamedTuple):
    """A timing that the run inferred for the pods of *owner*: its ``podTimings`` field, and its value if known."""

    owner: Owner
    field: str
    time_s: float | None


def assumed_study(run: LeanRun, notes: tuple[Note, ...]) -> tuple[dict[str, Any], list[str]]:
    """Build the spec of a Study that varies what *run* assumed.

    Also return the subjects of the assumptions in *notes* that it does not vary.
    """
    case = run.case
    configured: Mapping[str, Any] = next(
        (document.value["spec"] for document in case.own_documents if document.kind == "Model"), {}
    )
    assumed = [*dict.fromkeys(note.subject for note in notes if note.category in (ASSUMED, UNKNOWN))]
    times = sorted(_pod_times(run), key=lambda time: -(UNKNOWN_S if time.time_s is None else time.time_s))
    timings, pod_axes = _pod_timings(case, configured.get("podTimings") or [], times[:MOST_POD_TIMES])
    axes = [*_of_components(run, configured, assumed), *pod_axes, *_of_data_plane(case, configured)]
    varied = {OF_THRESHOLDS, *(axis["name"] for axis in axes), *(time.owner.subject for time in times[:MOST_POD_TIMES])}
    runs = RANDOM_RUNS if are_random(case.scenario.faults) else 1
    spec = {"question": QUESTION, "design": MORRIS, "samples": TRAJECTORIES, "runs": runs, "axes": axes}
    fixed = {"set": {"model:podTimings": timings}} if pod_axes else {}
    return spec | fixed, [subject for subject in assumed if subject not in varied]


def _around(path: str, value: float, min_upper: float = 0.0, *, name: str = "", unit: str = "duration") -> Axis:
    """Build an axis for the Model field *path*, from half of *value* to its double or to *min_upper*, if larger."""
    write = WRITERS.get(unit, type(value))
    ends = {"from": write(value / FACTOR), "to": write(max(value * FACTOR, min_upper))}
    return {"name": name or path, "field": f"model:{path}", **ends}


def _of_components(run: LeanRun, configured: Mapping[str, Any], assumed: list[str]) -> Iterator[Axis]:
    """Yield axes for the assumed kubelet and control-plane parameters, and for which node is the leader."""
    model, control_plane_nodes = run.case.model, run.start.servers
    given = {*given_fields(configured), *(FIELDS.get(flag.name) for flag in run.case.cluster.flags)}
    sections = {"controlPlane": model.control_plane, "kubelet": model.kubelet}
    for path in (path for path in dict.fromkeys((*assumed, *LONGEST_S, *THRESHOLDS)) if path not in given):
        section, _, name = path.partition(".")
        if section in sections and (attribute := python_names(type(sections[section])).get(name)):
            value, longest_s = getattr(sections[section], attribute), LONGEST_S.get(path, 0.0)
            if type(value) in (int, float) and (value or longest_s):
                yield _around(path, value, longest_s, unit=unit_of(attribute))
    if len(control_plane_nodes) > 1 and model.control_plane.leader_election and not model.control_plane.leader:
        yield {"name": "controlPlane.leader", "field": "model:controlPlane.leader", "values": control_plane_nodes}


def _pod_times(run: LeanRun) -> Iterator[PodTime]:
    """Yield the inferred or unknown timings of Jobs, and of the workloads that start a pod in *run*."""
    state, kubelet = run.future.state, run.case.model.kubelet
    timings = Timings(kubelet, run.case.model.pod_timings)
    starting = set(roots(state)[np.isfinite(state.pod_started_s) & (state.pod_started_s > 0)].tolist())
    for row in sorted(set(roots(state).tolist()) - {NO_OWNER}):
        owner = state.owners[row]
        template = owner.template
        if owner.kind in ("Job", "CronJob") and not owner.workload.finished and not timings.gives_run(template):
            yield PodTime(owner, "run", state.records.take(RunTimes).run_s.get(row) or kubelet.run_s)
        if row not in starting or (observed := state.records.take(StartUps).of_owner.get(row)) is None:
            continue
        if observed.ready_s != 0 and not timings.gives_ready(template):
            yield PodTime(owner, "ready", observed.ready_s)
        if observed.init_s != 0 and not timings.gives_start(template):
            yield PodTime(owner, "start", observed.init_s and observed.init_s + kubelet.start_s)
        if observed.pull_s != 0 and not (timings.gives_start(template) or timings.gives_pull(template)):
            yield PodTime(owner, "pull", observed.pull_s)


def _pod_timings(case: Case, configured: list[Any], times: list[PodTime]) -> tuple[list[Any], list[Axis]]:
    """Return ``podTimings`` with a new entry for each owner in *times*, and the axes that vary these entries.

    Only the first entry that matches a pod applies. Each new entry therefore starts as a copy of the *configured* entry
    that matched, and entries with more labels come first.
    """
    entries, axes = list[Any](), dict[str, Axis]()
    for owner, field, time_s in sorted(times, key=lambda time: -len(time.owner.template.labels)):
        pod = owner.template
        pairs = zip(case.model.pod_timings, configured, strict=True)
        matched: Any = next(
            (text for timing, text in pairs if timing.selects(pod.namespace, pod.labels, pod.annotations)), {}
        )
        if (entry := {**matched, "namespaces": [pod.namespace], "labels": dict(pod.labels)}) not in entries:
            entries.append(entry)
        path, name = f"podTimings[{entries.index(entry)}].{field}", f"{field} of {owner.subject}"
        axes.setdefault(path, _around(path, time_s or 0.0, 0.0 if time_s else UNKNOWN_S, name=name))
    return [*entries, *configured], [*axes.values()]


def _of_data_plane(case: Case, configured: Mapping[str, Any]) -> Iterator[Axis]:
    """Yield axes for the assumed service times, endpoint delay and ledger costs that the Scenario simulates."""
    model, planes = case.model, case.scenario.data_plane
    if "traffic" in planes:
        for index, station in enumerate(model.stations):
            if station.assumed:
                path = f"stations[{index}].serviceTime"
                yield _around(path, station.service_time_s, name=f"{path} ({station.step})")
        if "endpointDelay" not in (configured.get("callers") or ()):
            yield _around("callers.endpointDelay", model.callers.endpoint_delay_s)
    for index, ledger in enumerate(model.ledgers if "ledger" in planes else ()):
        for cost in (cost for cost in OF_LEDGERS if cost not in (configured["ledgers"][index].get("costs") or ())):
            yield _around(f"ledgers[{index}].costs.{cost}", getattr(ledger.costs, f"{cost}_s"))
