"""The study of a scenario that comes without one: the values that its run assumed, each over a range."""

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
RANDOM_RUNS = 5  # of each point where chance decides what fails
FACTOR = 2  # a value varies from its half to its double; this and all ranges below are chosen
LONGEST_S = {  # of the durations that ``model.control_plane`` marks as chosen, where more than the double is usual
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
OF_THRESHOLDS = "kubelet.evictionHard"  # the subject of the note on them
WRITERS: Mapping[str, Callable[[float], Any]] = {"duration": exact_duration, "bytes": human_bytes}
UNKNOWN_S = 300.0  # up to which a time of pods varies that a snapshot does not show
OF_LEDGERS = ("submit", "project")  # the costs that ``model.ledger`` marks as chosen

Axis = dict[str, Any]


class PodTime(NamedTuple):
    """A time of the pods of an *owner* that the run inferred: its field in ``podTimings``, and its value if known."""

    owner: Owner
    field: str
    time_s: float | None


def assumed_study(run: LeanRun, notes: tuple[Note, ...]) -> tuple[dict[str, Any], list[str]]:
    """The spec of a Study over what *run* assumed, and the subjects of the assumptions in *notes* that stay fixed."""
    case = run.case
    stated: Mapping[str, Any] = next((one.value["spec"] for one in case.own_documents if one.kind == "Model"), {})
    assumed = [*dict.fromkeys(note.subject for note in notes if note.category in (ASSUMED, UNKNOWN))]
    times = sorted(_pod_times(run), key=lambda one: -(UNKNOWN_S if one.time_s is None else one.time_s))
    timings, of_pods = _pod_timings(case, stated.get("podTimings") or [], times[:MOST_POD_TIMES])
    axes = [*_of_components(run, stated, assumed), *of_pods, *_of_data_plane(case, stated)]
    varied = {OF_THRESHOLDS, *(axis["name"] for axis in axes), *(one.owner.subject for one in times[:MOST_POD_TIMES])}
    runs = RANDOM_RUNS if are_random(case.scenario.faults) else 1
    spec = {"question": QUESTION, "design": MORRIS, "samples": TRAJECTORIES, "runs": runs, "axes": axes}
    fixed = {"set": {"model:podTimings": timings}} if of_pods else {}
    return spec | fixed, [subject for subject in assumed if subject not in varied]


def _around(path: str, value: float, most: float = 0.0, *, name: str = "", unit: str = "duration") -> Axis:
    """The axis from half of *value* to its double, or to *most* if that is more."""
    write = WRITERS.get(unit, type(value))
    ends = {"from": write(value / FACTOR), "to": write(max(value * FACTOR, most))}
    return {"name": name or path, "field": f"model:{path}", **ends}


def _of_components(run: LeanRun, stated: Mapping[str, Any], assumed: list[str]) -> Iterator[Axis]:
    """Values that follow from the version or are chosen, and the server that leads; none of a Model or flag."""
    model, servers = run.case.model, run.start.servers
    given = {*given_fields(stated), *(FIELDS.get(flag.name) for flag in run.case.cluster.flags)}
    parts = {"controlPlane": model.control_plane, "kubelet": model.kubelet}
    for path in (path for path in dict.fromkeys((*assumed, *LONGEST_S, *THRESHOLDS)) if path not in given):
        part, _, name = path.partition(".")
        if part in parts and (attribute := python_names(type(parts[part])).get(name)):
            value, longest_s = getattr(parts[part], attribute), LONGEST_S.get(path, 0.0)
            if type(value) in (int, float) and (value or longest_s):
                yield _around(path, value, longest_s, unit=unit_of(attribute))
    if len(servers) > 1 and model.control_plane.leader_election and not model.control_plane.leader:
        yield {"name": "controlPlane.leader", "field": "model:controlPlane.leader", "values": servers}


def _pod_times(run: LeanRun) -> Iterator[PodTime]:
    """Of the workloads that start a pod in *run*, and of Jobs: the times that are inferred or unknown."""
    state, kubelet = run.future.state, run.case.model.kubelet
    timings = Timings(kubelet, run.case.model.pod_timings)
    starting = set(roots(state)[np.isfinite(state.pod_started_s) & (state.pod_started_s > 0)].tolist())
    for row in sorted(set(roots(state).tolist()) - {NO_OWNER}):
        owner = state.owners[row]
        template = owner.template
        if owner.kind in ("Job", "CronJob") and not owner.workload.finished and not timings.gives_run(template):
            yield PodTime(owner, "run", state.records.take(RunTimes).run_s.get(row) or kubelet.run_s)
        if row not in starting or (shown := state.records.take(StartUps).of_owner.get(row)) is None:
            continue
        if shown.ready_s != 0 and not timings.gives_ready(template):
            yield PodTime(owner, "ready", shown.ready_s)
        if shown.init_s != 0 and not timings.gives_start(template):
            yield PodTime(owner, "start", shown.init_s and shown.init_s + kubelet.start_s)
        if shown.pull_s != 0 and not (timings.gives_start(template) or timings.gives_pull(template)):
            yield PodTime(owner, "pull", shown.pull_s)


def _pod_timings(case: Case, stated: list[Any], times: list[PodTime]) -> tuple[list[Any], list[Axis]]:
    """The *stated* ``podTimings`` behind an entry for each owner of *times*, and the axes over these entries.

    The first entry that matches a pod counts alone. So a new one begins as a copy of that, and those with more labels
    come first.
    """
    entries, axes = list[Any](), dict[str, Axis]()
    for owner, field, time_s in sorted(times, key=lambda one: -len(one.owner.template.labels)):
        pod = owner.template
        pairs = zip(case.model.pod_timings, stated, strict=True)
        matched: Any = next(
            (text for one, text in pairs if one.selects(pod.namespace, pod.labels, pod.annotations)), {}
        )
        if (entry := {**matched, "namespaces": [pod.namespace], "labels": dict(pod.labels)}) not in entries:
            entries.append(entry)
        path, name = f"podTimings[{entries.index(entry)}].{field}", f"{field} of {owner.subject}"
        axes.setdefault(path, _around(path, time_s or 0.0, 0.0 if time_s else UNKNOWN_S, name=name))
    return [*entries, *stated], [*axes.values()]


def _of_data_plane(case: Case, stated: Mapping[str, Any]) -> Iterator[Axis]:
    """Service times that are marked as placeholders, and the chosen delays and costs of what the scenario plays."""
    model, planes = case.model, case.scenario.data_plane
    if "traffic" in planes:
        for index, station in enumerate(model.stations):
            if station.assumed:
                path = f"stations[{index}].serviceTime"
                yield _around(path, station.service_time_s, name=f"{path} ({station.step})")
        if "endpointDelay" not in (stated.get("callers") or ()):
            yield _around("callers.endpointDelay", model.callers.endpoint_delay_s)
    for index, ledger in enumerate(model.ledgers if "ledger" in planes else ()):
        for cost in (cost for cost in OF_LEDGERS if cost not in (stated["ledgers"][index].get("costs") or ())):
            yield _around(f"ledgers[{index}].costs.{cost}", getattr(ledger.costs, f"{cost}_s"))
