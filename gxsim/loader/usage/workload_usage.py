"""Match usage series to a cluster, and compute means for pods, workloads and nodes, and p95 for workloads.

Usage from series or from the Model is checked against the node sizes, to catch mistakes such as 300 for 300m.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import cache, partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.usage.cpu_demand import sum_pod_series
from gxsim.loader.usage.pod_workloads import WorkloadLookup
from gxsim.loader.usage_formats.series import (
    CPU,
    LOOKBACK_S,
    MEMORY,
    PAUSE,
    UsageFile,
    UsageSamples,
    UsageSeries,
    UsageSubject,
    merge_series,
    pod_total,
)
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import MIN_P95_SAMPLES, CpuSeries, HostUsage, Usage
from gxsim.model.k8s.node import Node
from gxsim.model.spec.model import Model, NodeUsage
from gxsim.util.units import counted, human_bytes, human_cpu, listed

IMPLAUSIBLE_FACTOR = 10  # times the largest node; a smaller excess may be a deliberate experiment
UNITS: Mapping[str, tuple[Callable[[float], str], int]] = {"cpu": (human_cpu, 1000), "memory": (human_bytes, 1024)}


def notes_on_excessive_usage(model: Model, nodes: Sequence[Node], document: Document) -> Iterator[Note]:
    """Yield a note for each usage entry in *model* that exceeds the largest node.

    Raises ScenarioError at the line in *document* if it is implausibly large.
    """
    parts: Mapping[str, Sequence[Usage | HostUsage | NodeUsage]] = {
        "usage": model.usage,
        "hostUsage": model.host_usage,
        "nodeUsage": model.node_usage,
    }
    entries = [(part, index, entry) for part, listed in parts.items() for index, entry in enumerate(listed)]
    for resource, (format_amount, next_unit) in UNITS.items():
        amounts = [max(node.capacity.get(resource, 0), node.allocatable.get(resource, 0)) for node in nodes]
        largest = max(amounts, default=0)
        for part, index, entry in entries:
            used = entry.cpu_milli if resource == "cpu" else entry.memory_bytes
            if not 0 < largest < used:
                continue
            path = (part, index, resource)
            problem = f"{format_amount(used)} exceeds the capacity of the largest node ({format_amount(largest)})"
            if used >= IMPLAUSIBLE_FACTOR * largest:
                raise document.error(("spec", *path), f"{problem}; did you mean {format_amount(used / next_unit)}?")
            source = document.at(("spec", *path))
            yield Note(category=ASSUMED, subject=dotted_path(path), reason=problem, source=source)


Amounts = NDArray[np.float64]  # (2,) CPU in millicores and memory in bytes; NaN if unknown
MAX_LISTED = 10
FILES_APART_S = 10**6 * LOOKBACK_S  # offset that keeps the samples of files without timestamps apart


def _by_name() -> defaultdict[str, Amounts]:
    return defaultdict(lambda: np.full(2, math.nan))


@dataclass(slots=True, kw_only=True)
class SampledUsage:
    """Mean usage of ``pods`` and ``nodes``, and mean and ``p95`` usage per pod of ``workloads``.

    ``containers`` has each pod's mean memory by container, and ``container_cpu`` its mean CPU. ``period_s`` is the
    first and last timestamp, and ``has_untimed_samples`` means that samples without one were used too. ``incomplete``
    holds the pods that were skipped because a container has no samples. ``pod_counts`` is the number of a
    workload's pods that were sampled together.
    """

    pods: dict[str, Amounts] = field(default_factory=_by_name)
    workloads: dict[str, Amounts] = field(default_factory=_by_name)
    nodes: dict[str, Amounts] = field(default_factory=_by_name)
    p95: dict[str, Amounts] = field(default_factory=_by_name)
    max_memory_bytes: dict[str, int] = field(default_factory=dict)  # of any pod, by workload
    containers: dict[str, dict[str, float]] = field(default_factory=dict)
    container_cpu: dict[str, dict[str, float]] = field(default_factory=dict)
    cpu_series: dict[str, CpuSeries] = field(default_factory=dict)  # by workload
    pod_counts: dict[str, int] = field(default_factory=dict)
    period_s: tuple[float, ...] = ()
    has_untimed_samples: bool = False
    incomplete: set[str] = field(default_factory=set)


def summarize_series(cluster: Cluster, documents: Sequence[Document], notes: list[Note]) -> SampledUsage:
    """Summarise the series in *documents* for *cluster*. Timestamped series override those without times.

    *notes* receives the names that match nothing. Raises ScenarioError if a pod's namespace is ambiguous.
    """
    usage = SampledUsage()
    if not documents:
        return usage
    names, matched = WorkloadLookup(cluster), {False: list[UsageSeries](), True: list[UsageSeries]()}
    for number, document in enumerate(documents):
        file: UsageFile = document.value["usage"]
        series = _match_series(cluster, names, document, notes)
        _check_cpu_unit(cluster, series, document.file)
        apart_s = 0 if file.has_times else number * FILES_APART_S
        if apart_s:
            series = [entry._replace(times_s=entry.times_s + apart_s) for entry in series]
        matched[file.has_times] += series
    untimed, history = (_accumulate(usage, names, matched[timed], has_times=timed) for timed in (False, True))
    usage.has_untimed_samples = bool(untimed)
    usage.period_s = (min(history), max(history)) if history else ()
    if lacking := sorted(usage.incomplete - usage.pods.keys()):
        reason = f"a container has no samples in {listed(lacking, MAX_LISTED // 3)}"
        notes.append(
            Note(category=UNKNOWN, subject=f"usage of {counted(len(lacking), 'pod')}", reason=reason, first=True)
        )
    return usage


def _match_series(cluster: Cluster, names: WorkloadLookup, document: Document, notes: list[Note]) -> list[UsageSeries]:
    """Return the series in *document* that match a node or workload of *cluster*, with namespaces filled in."""
    file: UsageFile = document.value["usage"]
    note = partial(Note, subject=document.file, files=(document.file,))
    notes += [note(category=ASSUMED, reason=reason) for reason in file.assumed]
    notes += [note(category=UNKNOWN, reason=reason, first=True) for reason in file.unknown]
    if not (file.unknown or file.calls is not None or any((series.values >= 0).any() for series in file.series)):
        notes.append(note(category=NO_EFFECT, reason="contains no samples", first=True))
    subjects = {series.subject: series.subject for series in file.series if series.subject.container != PAUSE}
    if file.may_be_containers:
        subjects = _reinterpret_as_containers(names, subjects)
    namespaces = _infer_namespaces(names, subjects.values(), document)
    nodes, resolved, unmatched = {node.name for node in cluster.nodes}, dict[UsageSubject, UsageSubject](), set[str]()
    for written, subject in subjects.items():
        subject = subject._replace(namespace=subject.namespace or namespaces.get(subject, ""))
        if subject.node in nodes or subject.namespace in _workloads(names, subject):
            resolved[written] = subject
        else:
            unmatched.add(f"node {subject.node}" if subject.node else _key(subject).lstrip("/"))
    if unmatched:
        reason = f"no matching workload or node in the input: {listed(sorted(unmatched), MAX_LISTED)}"
        subject_of_note = f"{counted(len(unmatched), 'name')} in {document.file}"
        notes.append(note(category=NO_EFFECT, subject=subject_of_note, reason=reason, first=True))
    return [series._replace(subject=resolved[series.subject]) for series in file.series if series.subject in resolved]


def _key(subject: UsageSubject) -> str:
    return f"{subject.namespace}/{subject.pod or subject.workload}"


def _workloads(names: WorkloadLookup, subject: UsageSubject) -> Mapping[str, list[str]]:
    if subject.pod:
        return names.by_pod(subject.pod, subject.namespace)
    return names.by_workload(subject.workload, subject.namespace)


def _reinterpret_as_containers(
    names: WorkloadLookup, subjects: Mapping[UsageSubject, UsageSubject]
) -> dict[UsageSubject, UsageSubject]:
    """Read the two name columns as pod and container, not namespace and pod, if that matches more pods.

    *subjects* and the result map each subject as written to its interpretation. Pause containers are dropped when the
    columns are reinterpreted.
    """
    pairs = [subject for subject in subjects if subject.namespace and not subject.container]
    if (
        sum(
            bool(names.by_pod(subject.namespace)) - bool(names.by_pod(subject.pod, subject.namespace))
            for subject in pairs
        )
        <= 0
    ):
        return dict(subjects)
    swapped = {**subjects, **{subject: UsageSubject(pod=subject.namespace, container=subject.pod) for subject in pairs}}
    return {written: subject for written, subject in swapped.items() if subject.container != PAUSE}


def _infer_namespaces(
    names: WorkloadLookup, subjects: Iterable[UsageSubject], document: Document
) -> dict[UsageSubject, str]:
    """Infer the namespace of each subject without one. ``kubectl top`` without -A shows a single namespace."""
    possible = {
        subject: set(names.by_existing_pod(subject.pod) or _workloads(names, subject))
        for subject in subjects
        if not (subject.namespace or subject.node)
    }
    possible = {subject: namespaces for subject, namespaces in possible.items() if namespaces}
    common = set.intersection(*possible.values()) if possible and not document.value["usage"].has_times else set()
    for subject, namespaces in possible.items():
        if len(common or namespaces) > 1:
            name = subject.pod or subject.workload
            where = f"{name} is ambiguous between the namespaces {listed(sorted(common or namespaces))}"
            raise ScenarioError(
                document.file, f"{where}; include namespaces in the usage data, as kubectl top pods -A does"
            )
    return {subject: min(common or namespaces) for subject, namespaces in possible.items()}


def _check_cpu_unit(cluster: Cluster, all_series: Iterable[UsageSeries], file: str) -> None:
    """Raise ScenarioError if CPU values are so large that they must be in another unit."""
    largest = max((node.allocatable.get("cpu", 0) for node in cluster.nodes), default=0)
    for series in all_series:
        if (
            largest
            and series.resource == CPU
            and (series.values > IMPLAUSIBLE_FACTOR * largest).sum() > len(series.values) / 2
        ):
            peak_milli = int(merge_series([series]).values.max(initial=0))
            used = f"{series.subject.node or _key(series.subject)} uses {human_cpu(peak_milli)}"
            remedy = "expected cores, or millicores written as 250m"
            raise ScenarioError(file, f"{used} CPU, but the largest node has {human_cpu(largest)}; {remedy}")


def _accumulate(
    usage: SampledUsage, names: WorkloadLookup, series: Iterable[UsageSeries], *, has_times: bool
) -> list[float]:
    """Add the means of *series* to *usage*, plus each workload's peak memory and, given enough samples, its p95.

    If the input *has_times*, also add each workload's CPU over time. Return a flat list with the first and last sample
    time, in seconds, of each pod, workload or node.
    """
    pooled, times_s = defaultdict[tuple[str, int], list[UsageSamples]](list), list[float]()
    cpu_by_pod = defaultdict[str, list[UsageSamples]](list)
    workloads = cache(lambda subject: _workloads(names, subject)[subject.namespace])
    for subject, resource, all_containers in _group_by_pod(series):
        containers = _complete_containers(all_containers, names.containers.get(_key(subject), set()))
        if not containers:
            usage.incomplete.update(_key(subject) for samples in all_containers.values() if len(samples.values))
            continue
        total = pod_total(containers)
        times_s += total.times_s[[0, -1]].tolist()
        if subject.node:
            usage.nodes[subject.node][resource] = total.values.mean()
            continue
        for workload in workloads(subject):
            pooled[workload, resource].append(total)
            if resource == CPU and subject.pod:
                cpu_by_pod[workload].append(total)
            elif has_times and resource == CPU and len(total.times_s) > 1:
                usage.cpu_series[workload] = CpuSeries(times_s=total.times_s, total_milli=total.values)
        if subject.pod:
            usage.pods[_key(subject)][resource] = total.values.mean()
            by_container = usage.containers if resource == MEMORY else usage.container_cpu
            by_container[_key(subject)] = {name: float(samples.values.mean()) for name, samples in containers.items()}
    rounds = max((len(pod.times_s) for pods in cpu_by_pod.values() for pod in pods), default=1)
    for workload, pods in cpu_by_pod.items():
        if has_times and any(len(pod.times_s) > 1 for pod in pods):
            usage.cpu_series[workload] = sum_pod_series(pods)
        else:
            usage.pod_counts[workload] = _count_simultaneous(pods, rounds)
    for (workload, resource), pods in pooled.items():
        values = np.concatenate([pod.values for pod in pods])
        usage.workloads[workload][resource] = values.mean()
        if resource == MEMORY:
            usage.max_memory_bytes[workload] = round(float(values.max()))
        if len(np.unique(np.concatenate([pod.times_s[:MIN_P95_SAMPLES] for pod in pods]))) >= MIN_P95_SAMPLES:
            usage.p95[workload][resource] = np.percentile(values, 95)
    return times_s


def _count_simultaneous(pods: Sequence[UsageSamples], rounds: int) -> int:
    """Estimate how many of *pods* ran together during *rounds* of sampling, in which some may have been replaced."""
    firsts_s = np.sort([pod.times_s[0] for pod in pods])
    starting_together = (np.searchsorted(firsts_s, firsts_s + LOOKBACK_S) - np.arange(len(pods))).max()
    per_round = math.ceil(sum(len(pod.times_s) for pod in pods) / rounds)
    return min(int(starting_together), per_round)


def _complete_containers(containers: Mapping[str, UsageSamples], expected: Set[str]) -> dict[str, UsageSamples]:
    """Return a pod's non-empty samples by container name, where "" is the pod's total.

    If a container in *containers* or *expected* has no samples, return only the total, or {} without one.
    """
    sampled = {name: samples for name, samples in containers.items() if len(samples.values)}
    named = sampled.keys() - {""}
    if named < containers.keys() - {""} or named < expected:
        return {"": sampled[""]} if "" in sampled else {}
    return sampled


def _group_by_pod(all_series: Iterable[UsageSeries]) -> Iterator[tuple[UsageSubject, int, dict[str, UsageSamples]]]:
    """Yield (pod, workload or node; CPU or MEMORY; merged samples by container name) for *all_series*."""
    parts = defaultdict[tuple[UsageSubject, int], dict[str, list[UsageSeries]]](dict)
    for series in all_series:
        parts[series.subject._replace(container=""), series.resource].setdefault(series.subject.container, []).append(
            series
        )
    for (subject, resource), by_container in parts.items():
        yield subject, resource, {name: merge_series(pieces) for name, pieces in by_container.items()}
