"""Match usage series to the pods, workloads and nodes of a cluster.

Usage from series or from the Model is checked against the node sizes, to catch mistakes such as 300 for 300m.
"""

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence, Set
from functools import cache, partial

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document, dotted_path
from gxsim.loader.usage.pod_workloads import WorkloadLookup
from gxsim.loader.usage.table import Precedence, Readings, UsageReading
from gxsim.loader.usage_formats.series import (
    CPU,
    DISK_RESOURCES,
    LOOKBACK_S,
    PAUSE,
    UsageFile,
    UsageSeries,
    UsageSubject,
    merge_series,
    pod_total,
)
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, NoGap, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import WHOLE_POD, HostUsage, MetricSeries, Usage
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model, NodeUsage
from gxsim.util.units import counted, human_bytes, human_cpu, listed

IMPLAUSIBLE_FACTOR = 10  # times the largest node; a smaller excess may be a deliberate experiment
RATE_OVERSHOOT = 1.5  # assumed: how far rate() can exceed the true value, because it extrapolates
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


MAX_LISTED = 10
FILES_APART_S = 10**6 * LOOKBACK_S  # offset that keeps the samples of files without timestamps apart


def add_series(
    readings: Readings, cluster: Cluster, documents: Sequence[Document], notes: list[Note]
) -> set[UsageSubject]:
    """Add the CPU and memory series in *documents* to *readings*, and return the subjects that match nothing.

    *notes* receives what was skipped. Raises ScenarioError if a pod's namespace is ambiguous.
    """
    names, unmatched = WorkloadLookup(cluster), set[UsageSubject]()
    untimed, timed = list[UsageSeries](), list[UsageSeries]()
    for number, document in enumerate(documents):
        series, others = _match_series(cluster, names, document, notes)
        unmatched |= others
        if document.value["usage"].is_cpu_guessed:
            _check_guessed_cpu(cluster, names, series, document.file)
        _check_cpu_unit(cluster, series, document.file)
        if document.value["usage"].has_times:
            timed += series
        else:
            untimed += [entry._replace(times_s=entry.times_s + number * FILES_APART_S) for entry in series]
    incomplete = _add_readings(readings, names, untimed, Precedence.UNTIMED)
    incomplete |= _add_readings(readings, names, timed, Precedence.TIMED)
    if lacking := sorted(incomplete - readings.pods.keys()):
        reason = f"a container has no samples in {listed(lacking, MAX_LISTED // 3)}"
        notes.append(
            Note(
                category=UNKNOWN,
                subject=f"usage of {counted(len(lacking), 'pod')}",
                reason=reason,
                first=True,
                no_gap=NoGap.JUDGED,
            )
        )
    return unmatched


def _match_series(
    cluster: Cluster, names: WorkloadLookup, document: Document, notes: list[Note]
) -> tuple[list[UsageSeries], set[UsageSubject]]:
    """Return the series in *document* that match *cluster*, with namespaces filled in, and the other subjects."""
    file: UsageFile = document.value["usage"]
    note = partial(Note, subject=document.file, files=(document.file,))
    notes += [note(category=ASSUMED, reason=reason) for reason in file.assumed]
    notes += [note(category=UNKNOWN, reason=reason, first=True, no_gap=NoGap.JUDGED) for reason in file.unknown]
    if not (file.unknown or file.calls is not None or any((series.values >= 0).any() for series in file.series)):
        notes.append(note(category=NO_EFFECT, reason="contains no samples", first=True))
    if len(file.clusters) > 1:
        reason = f"mixes several clusters ({listed(file.clusters, 3)}); keep only one"
        notes.append(note(category=NO_EFFECT, reason=reason, first=True))
        return [], set()
    all_series = [series for series in file.series if series.resource not in DISK_RESOURCES]
    subjects = {series.subject: series.subject for series in all_series if series.subject.container != PAUSE}
    if file.may_be_containers:
        subjects = _reinterpret_as_containers(names, subjects)
    if file.has_bare_names:
        subjects = {written: _reinterpret_name(cluster, names, subject) for written, subject in subjects.items()}
        if any(subject.workload for subject in subjects.values()):
            notes.append(note(category=ASSUMED, reason="a workload's values are those of each of its pods", first=True))
    namespaces = _infer_namespaces(names, subjects.values(), document)
    nodes = {node.name for node in cluster.nodes}
    resolved = dict[UsageSubject, UsageSubject]()
    unmatched = set[UsageSubject]()
    for written, subject in subjects.items():
        subject = subject._replace(namespace=subject.namespace or namespaces.get(subject, ""))
        if subject.node in nodes or subject.namespace in _workloads(names, subject):
            resolved[written] = subject
        else:
            unmatched.add(subject._replace(container=""))
    if unmatched:
        labels = sorted(f"node {subject.node}" if subject.node else subject.key.lstrip("/") for subject in unmatched)
        reason = f"no matching workload or node in the input: {listed(labels, MAX_LISTED)}"
        subject_of_note = f"{counted(len(unmatched), 'name')} in {document.file}"
        notes.append(note(category=NO_EFFECT, subject=subject_of_note, reason=reason, first=True))
    matched = [series._replace(subject=resolved[series.subject]) for series in all_series if series.subject in resolved]
    return matched, unmatched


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


def _reinterpret_name(cluster: Cluster, names: WorkloadLookup, subject: UsageSubject) -> UsageSubject:
    """Read the pod of *subject* as a workload or a node if only that matches."""
    if not subject.pod or _workloads(names, subject):
        return subject
    if names.by_workload(subject.pod, subject.namespace):
        return subject._replace(pod="", workload=subject.pod)
    return UsageSubject(node=subject.pod) if any(node.name == subject.pod for node in cluster.nodes) else subject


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


def _check_guessed_cpu(cluster: Cluster, names: WorkloadLookup, all_series: Iterable[UsageSeries], file: str) -> None:
    """Raise ScenarioError if a series that is only assumed to be CPU exceeds what its pod or any node can use."""
    node_milli = max((node.allocatable.get("cpu", 0) for node in cluster.nodes), default=0) or math.inf
    templates = {workload.key: (workload.live or workload).template for workload in cluster.workloads}
    pod_templates = {pod.key: pod.template for pod in cluster.pods}
    for subject, resource, _, values in all_series:
        owners = _workloads(names, subject).get(subject.namespace, [""])
        template = pod_templates.get(subject.key) or templates.get(owners[0])
        max_milli = min(node_milli, _cpu_limit_milli(template)) if template else node_milli
        excessive = values[values > RATE_OVERSHOOT * max_milli]
        if resource == CPU and len(excessive) > len(values) / 2:
            problem = f"{subject.key} has the value {excessive.max() / 1000:g}, but can use {max_milli / 1000:g} cores"
            remedy = "leave the file out, or use the queries in docs/guides/measured-usage.md"
            raise ScenarioError(file, f"the series have no name and cannot be CPU usage: {problem}; {remedy}")


def _cpu_limit_milli(template: PodTemplate) -> float:
    return sum(container.limits.get("cpu") or math.inf for container in template.containers) or math.inf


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
            used = f"{series.subject.key} uses {human_cpu(peak_milli)}"
            remedy = "expected cores, or millicores written as 250m or in a column cpu_milli"
            raise ScenarioError(file, f"{used} CPU, but the largest node has {human_cpu(largest)}; {remedy}")


def _add_readings(
    readings: Readings, names: WorkloadLookup, series: Iterable[UsageSeries], precedence: Precedence
) -> set[str]:
    """Add *series* to *readings*, and return the pods that were skipped because a container has no samples."""
    workloads, incomplete = cache(lambda subject: _workloads(names, subject)[subject.namespace]), set[str]()
    for subject, resource, all_containers in _group_by_pod(series):
        containers = _complete_containers(all_containers, names.containers.get(subject.key, set()))
        if not containers:
            incomplete.update(subject.key for samples in all_containers.values() if len(samples.values))
            continue
        total = containers[WHOLE_POD] = pod_total(containers)
        readings.record_times(precedence, total)
        if subject.node:
            readings.nodes[subject.node][resource] = float(total.values.mean())
            continue
        pod = subject.key if subject.pod else ""
        by_container = {
            name: UsageReading(pod, precedence, float(samples.values.mean()), float(samples.values.max()), samples)
            for name, samples in containers.items()
        }
        readings.add(workloads(subject), resource, by_container)
    return incomplete


def _complete_containers(containers: Mapping[str, MetricSeries], expected: Set[str]) -> dict[str, MetricSeries]:
    """Return a pod's non-empty samples by container name, where "" is the pod's total.

    If a container in *containers* or *expected* has no samples, return only the total, or {} without one.
    """
    sampled = {name: samples for name, samples in containers.items() if len(samples.values)}
    named = sampled.keys() - {""}
    if named < containers.keys() - {""} or named < expected:
        return {"": sampled[""]} if "" in sampled else {}
    return sampled


def _group_by_pod(all_series: Iterable[UsageSeries]) -> Iterator[tuple[UsageSubject, int, dict[str, MetricSeries]]]:
    """Yield (pod, workload or node; CPU or MEMORY; merged samples by container name) for *all_series*."""
    parts = defaultdict[tuple[UsageSubject, int], dict[str, list[UsageSeries]]](dict)
    for series in all_series:
        parts[series.subject._replace(container=""), series.resource].setdefault(series.subject.container, []).append(
            series
        )
    for (subject, resource), by_container in parts.items():
        yield subject, resource, {name: merge_series(pieces) for name, pieces in by_container.items()}
