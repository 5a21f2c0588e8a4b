"""Series of usage, matched to a cluster: means of pods, workloads and nodes, and the 95th percentile of workloads."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence, Set
from dataclasses import dataclass, field
from functools import cache, partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.loader.files.documents import Document
from gxsim.loader.usage.pod_workloads import PodNames
from gxsim.loader.usage.usage_amounts import ABSURD
from gxsim.loader.usage_formats.series import (
    CPU,
    LOOKBACK_S,
    MEMORY,
    PAUSE,
    Samples,
    Series,
    Subject,
    UsageFile,
    joined,
    pod_total,
)
from gxsim.model.base.notes import ASSUMED, NO_EFFECT, UNKNOWN, Note
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.metrics import LEAST_MOMENTS
from gxsim.util.units import counted, human_cpu, listed

Amounts = NDArray[np.float64]  # (2,) CPU in millicores, memory in bytes; NaN where one is not known
MOST_LISTED = 10
FILES_APART_S = 10**6 * LOOKBACK_S  # the moments of files without times are not the same


def _by_name() -> defaultdict[str, Amounts]:
    return defaultdict(lambda: np.full(2, math.nan))


@dataclass(slots=True, kw_only=True)
class SampledUsage:
    """The means of ``pods``, of one pod of ``workloads``, and of ``nodes``; ``p95`` of one pod of workloads.

    ``containers`` has the mean memory of each container by pod. ``period_s`` are the first and the last time of the
    samples that have one; ``has_moments`` says that others count, too. ``incomplete`` are the pods that do not
    count, as a container of theirs has no measurement.
    """

    pods: dict[str, Amounts] = field(default_factory=_by_name)
    workloads: dict[str, Amounts] = field(default_factory=_by_name)
    nodes: dict[str, Amounts] = field(default_factory=_by_name)
    p95: dict[str, Amounts] = field(default_factory=_by_name)
    most_memory: dict[str, int] = field(default_factory=dict)  # of one pod of workloads, in bytes
    containers: dict[str, dict[str, float]] = field(default_factory=dict)
    period_s: tuple[float, ...] = ()
    has_moments: bool = False
    incomplete: set[str] = field(default_factory=set)


def sampled_usage(cluster: Cluster, documents: Sequence[Document], notes: list[Note]) -> SampledUsage:
    """What the series in *documents* say of *cluster*; those with times hold before those without.

    *notes* receives what matches nothing. Raises ScenarioError where the namespace of a pod is ambiguous.
    """
    usage = SampledUsage()
    if not documents:
        return usage
    names, matched = PodNames(cluster), {False: list[Series](), True: list[Series]()}
    for number, document in enumerate(documents):
        file: UsageFile = document.value["usage"]
        series = _matching(cluster, names, document, notes)
        _check_size(cluster, series, document.file)
        apart_s = 0 if file.has_times else number * FILES_APART_S
        matched[file.has_times] += (one._replace(times_s=one.times_s + apart_s) if apart_s else one for one in series)
    moments, history = (_take(usage, names, matched[has_times]) for has_times in (False, True))
    usage.has_moments = bool(moments)
    usage.period_s = (min(history), max(history)) if history else ()
    if lacking := sorted(usage.incomplete - usage.pods.keys()):
        reason = f"a container has no samples in {listed(lacking, MOST_LISTED // 3)}"
        notes.append(
            Note(category=UNKNOWN, subject=f"usage of {counted(len(lacking), 'pod')}", reason=reason, first=True)
        )
    return usage


def _matching(cluster: Cluster, names: PodNames, document: Document, notes: list[Note]) -> list[Series]:
    """The series of *document* that are about a node or a workload of *cluster*, each with its namespace."""
    file: UsageFile = document.value["usage"]
    note = partial(Note, subject=document.file, files=(document.file,))
    notes += [note(category=ASSUMED, reason=reason) for reason in file.assumed]
    notes += [note(category=UNKNOWN, reason=reason, first=True) for reason in file.unknown]
    if not (file.unknown or any((one.values >= 0).any() for one in file.series)):
        notes.append(note(category=NO_EFFECT, reason="contains no samples", first=True))
    subjects = {one.subject: one.subject for one in file.series if one.subject.container != PAUSE}
    if file.may_be_containers:
        subjects = _as_containers(names, subjects)
    namespaces = _namespaces(names, subjects.values(), document)
    nodes, known, others = {node.name for node in cluster.nodes}, dict[Subject, Subject](), set[str]()
    for written, subject in subjects.items():
        subject = subject._replace(namespace=subject.namespace or namespaces.get(subject, ""))
        if subject.node in nodes or subject.namespace in _workloads(names, subject):
            known[written] = subject
        else:
            others.add(f"node {subject.node}" if subject.node else _key(subject).lstrip("/"))
    if others:
        reason = f"no matching workload or node in the input: {listed(sorted(others), MOST_LISTED)}"
        subject_of_note = f"{counted(len(others), 'name')} in {document.file}"
        notes.append(note(category=NO_EFFECT, subject=subject_of_note, reason=reason, first=True))
    return [one._replace(subject=known[one.subject]) for one in file.series if one.subject in known]


def _key(subject: Subject) -> str:
    return f"{subject.namespace}/{subject.pod or subject.workload}"


def _workloads(names: PodNames, subject: Subject) -> Mapping[str, list[str]]:
    return names.of_pod(subject.pod) if subject.pod else names.of_workload(subject.workload)


def _as_containers(names: PodNames, subjects: Mapping[Subject, Subject]) -> dict[Subject, Subject]:
    """*subjects* with namespace and pod as pod and container, if more of them then are pods of the cluster."""
    pairs = [one for one in subjects if one.namespace and not one.container]
    if sum(bool(names.of_pod(one.namespace)) - (one.namespace in names.of_pod(one.pod)) for one in pairs) <= 0:
        return dict(subjects)
    swapped = {**subjects, **{one: Subject(pod=one.namespace, container=one.pod) for one in pairs}}
    return {written: subject for written, subject in swapped.items() if subject.container != PAUSE}


def _namespaces(names: PodNames, subjects: Iterable[Subject], document: Document) -> dict[Subject, str]:
    """The namespace of the *subjects* that have none; ``kubectl top`` without -A shows only one."""
    possible = {
        one: set(names.of_present_pod(one.pod) or _workloads(names, one))
        for one in subjects
        if not (one.namespace or one.node)
    }
    possible = {one: namespaces for one, namespaces in possible.items() if namespaces}
    common = set.intersection(*possible.values()) if possible and not document.value["usage"].has_times else set()
    for one, namespaces in possible.items():
        if len(common or namespaces) > 1:
            where = (
                f"{one.pod or one.workload} is ambiguous between the namespaces {listed(sorted(common or namespaces))}"
            )
            raise ScenarioError(
                document.file, f"{where}; include namespaces in the usage data, as kubectl top pods -A does"
            )
    return {one: min(common or namespaces) for one, namespaces in possible.items()}


def _check_size(cluster: Cluster, series: Iterable[Series], file: str) -> None:
    """Raise ScenarioError for CPU that must be in another unit."""
    largest = max((node.allocatable.get("cpu", 0) for node in cluster.nodes), default=0)
    for one in series:
        if largest and one.resource == CPU and (one.values > ABSURD * largest).sum() > len(one.values) / 2:
            used = f"{one.subject.node or _key(one.subject)} uses {human_cpu(int(joined([one]).values.max(initial=0)))}"
            remedy = "expected cores, or millicores written as 250m"
            raise ScenarioError(file, f"{used} CPU, but the largest node has {human_cpu(largest)}; {remedy}")


def _take(usage: SampledUsage, names: PodNames, series: Iterable[Series]) -> list[float]:
    """Put what *series* say into *usage*, and return the first and the last time of each."""
    pooled, times_s = defaultdict[tuple[str, int], list[Samples]](list), list[float]()
    workloads = cache(lambda subject: _workloads(names, subject)[subject.namespace])
    for subject, resource, all_containers in _by_pod(series):
        containers = _whole(all_containers, names.containers.get(_key(subject), set()))
        if not containers:
            usage.incomplete.update(_key(subject) for one in all_containers.values() if len(one.values))
            continue
        total = pod_total(containers)
        times_s += total.times_s[[0, -1]].tolist()
        if subject.node:
            usage.nodes[subject.node][resource] = total.values.mean()
            continue
        for workload in workloads(subject):
            pooled[workload, resource].append(total)
        if subject.pod:
            usage.pods[_key(subject)][resource] = total.values.mean()
        if subject.pod and resource == MEMORY:
            usage.containers[_key(subject)] = {name: float(one.values.mean()) for name, one in containers.items()}
    for (workload, resource), pods in pooled.items():
        values = np.concatenate([pod.values for pod in pods])
        usage.workloads[workload][resource] = values.mean()
        if resource == MEMORY:
            usage.most_memory[workload] = round(float(values.max()))
        if len(np.unique(np.concatenate([pod.times_s[:LEAST_MOMENTS] for pod in pods]))) >= LEAST_MOMENTS:
            usage.p95[workload][resource] = np.percentile(values, 95)
    return times_s


def _whole(containers: Mapping[str, Samples], of_pod: Set[str]) -> dict[str, Samples]:
    """Those of *containers* that have samples. Where one of them or *of_pod* has none, only their total, if any."""
    known = {name: samples for name, samples in containers.items() if len(samples.values)}
    named = known.keys() - {""}
    if named < containers.keys() - {""} or named < of_pod:
        return {"": known[""]} if "" in known else {}
    return known


def _by_pod(series: Iterable[Series]) -> Iterator[tuple[Subject, int, dict[str, Samples]]]:
    """Each pod, workload or node with a resource, and the samples of its containers."""
    parts = defaultdict[tuple[Subject, int], dict[str, list[Series]]](dict)
    for one in series:
        parts[one.subject._replace(container=""), one.resource].setdefault(one.subject.container, []).append(one)
    for (subject, resource), by_container in parts.items():
        yield subject, resource, {name: joined(own) for name, own in by_container.items()}
