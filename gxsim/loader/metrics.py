"""PodMetrics and NodeMetrics of a snapshot into what its pods, workloads and hosts use.

The objects are those of k8s.io/metrics pkg/apis/metrics/v1beta1/types.go: CPU over a window, and the working set.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from datetime import UTC, datetime, timedelta
from itertools import product

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.api.default_values import DEFAULT_NAMESPACE
from gxsim.loader.applied import HASH_LABEL, Key, workload_key
from gxsim.loader.documents import Document
from gxsim.loader.flaws import Flaws
from gxsim.loader.typed_values import Misfit, typed
from gxsim.model.cluster import Cluster
from gxsim.model.measured import GROUP, MEASURED, NODE_METRICS, POD_METRICS, Measured
from gxsim.model.model import HostUsage, Usage
from gxsim.model.notes import ABOUT_USAGE, ASSUMED, NO_EFFECT, Note
from gxsim.model.pod import VPA_UPDATES, Pod
from gxsim.units import counted, parse_quantity

Amounts = NDArray[np.float64]  # (2,) CPU in millicores, memory in bytes
MOST = 2.0**56  # of either: more than any machine has, and a hundred of them add up within int64


class _Amount(float):
    @classmethod
    def of(cls, value: object) -> "_Amount":
        amount = parse_quantity(value)
        if not 0 <= 1000 * amount < MOST:
            raise ValueError(f"expected an amount that a machine can use, got {value!r}")
        return cls(amount)


class _Usage(Struct):
    cpu: _Amount
    memory: _Amount


class _Container(Struct):
    usage: _Usage
    name: str = ""


class _Metadata(Struct):
    name: str
    namespace: str = DEFAULT_NAMESPACE


class _Metrics(Struct):
    """Of a pod, which has ``containers``, or of a node, which has a ``usage``."""

    kind: str
    metadata: _Metadata
    timestamp: datetime
    containers: list[_Container] | None = None
    usage: _Usage | None = None

    @property
    def key(self) -> str:
        return self.metadata.name if self.kind == NODE_METRICS else f"{self.metadata.namespace}/{self.metadata.name}"

    @property
    def time(self) -> datetime:
        return self.timestamp.replace(tzinfo=UTC) - (self.timestamp.utcoffset() or timedelta())

    @property
    def parts(self) -> list[_Usage]:
        return [self.usage] if self.usage else [container.usage for container in self.containers or ()]

    @property
    def amounts(self) -> Amounts:
        return np.array([(1000 * part.cpu, part.memory) for part in self.parts]).sum(axis=0)


def is_metrics(document: Document) -> bool:
    """Whether *document* is a measurement, not an object of the cluster."""
    is_of_kind = document.kind in (POD_METRICS, NODE_METRICS)
    return is_of_kind and str(document.value.get("apiVersion")).startswith(f"{GROUP}/")


def with_metrics(cluster: Cluster, documents: Sequence[Document], flaws: Flaws) -> Cluster:
    """*cluster* with the newest measurement in *documents* of each of its running pods and its nodes.

    *flaws* receives the note on when that was, and the documents that cannot be read.
    """
    newest = {one.key: one for one in sorted(_readable(documents, flaws), key=lambda one: one.time)}
    running = [pod for pod in cluster.pods if pod.node_name and pod.phase == "Running"]
    of_pods = {pod.key: newest[pod.key] for pod in running if pod.key in newest}
    of_nodes = {node.name: newest[node.name] for node in cluster.nodes if node.name in newest}
    if not (of_pods or of_nodes):
        if newest:
            reason = "they are of no running pod and no node of the input"
            flaws.notes.append(Note(category=NO_EFFECT, subject=counted(len(newest), "measurement"), reason=reason))
        return cluster
    source = _when([one.time for one in (*of_pods.values(), *of_nodes.values())])
    subject = f"usage of {counted(len(of_pods), 'pod')} and {counted(len(of_nodes), 'node')}"
    reason = f"as {source}; a new pod uses the mean of its workload, else what it requests"
    flaws.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_USAGE))
    pods, nodes = ({key: one.amounts for key, one in part.items()} for part in (of_pods, of_nodes))
    measured = _measured(cluster, running, pods, nodes, source)
    return replace(cluster, measured=replace(measured, containers=_most_memory(cluster, running, of_pods)))


def _readable(documents: Iterable[Document], flaws: Flaws) -> Iterator[_Metrics]:
    for document in documents:
        try:
            metrics = typed(_Metrics, document.value)
        except Misfit as misfit:
            flaws.leave_out(document, misfit.steps, str(misfit))
            continue
        if metrics.parts:  # a pod has none before its containers were measured twice
            yield metrics


def _when(times: Sequence[datetime]) -> str:
    """When the measurements were made; those of one snapshot are within a minute or two."""
    first, last = (f"{time:%Y-%m-%d %H:%M}" for time in (min(times), max(times)))
    is_one = max(times) - min(times) < timedelta(minutes=5)
    return f"{MEASURED} {f'at {last}' if is_one else f'from {first} to {last}'} UTC"


def _measured(
    cluster: Cluster, running: Sequence[Pod], pods: dict[str, Amounts], nodes: Mapping[str, Amounts], source: str
) -> Measured:
    """The usage of *pods*, the means of their workloads, and what is left of that of *nodes* for their hosts.

    A pod that was not measured is part of its node's measurement, so that it counts for no more than is left of that.
    """
    parents = {workload.full_key: workload.owner_key for workload in cluster.workloads}
    of_workloads, on_node = defaultdict[str, list[Amounts]](list), defaultdict[str, list[Pod]](list)
    for pod in running:
        on_node[pod.node_name].append(pod)
        for workload in _workloads(pod, parents) if pod.key in pods else ():
            of_workloads[workload].append(pods[pod.key])
    means = {workload: np.mean(amounts, axis=0) for workload, amounts in of_workloads.items()}
    hosts = {}
    for node, total in nodes.items():
        rest = np.maximum(total - sum(pods[pod.key] for pod in on_node[node] if pod.key in pods), 0)
        others = {pod.key: _likely(pod, parents, means) for pod in on_node[node] if pod.key not in pods}
        likely = sum(others.values(), np.zeros(2))
        share = np.minimum(rest / np.maximum(likely, 1), 1)
        pods |= {key: share * amounts for key, amounts in others.items() if (share * amounts < amounts).any()}
        cpu_milli, memory_bytes = map(round, rest - share * likely)
        hosts[node] = HostUsage(cpu_milli=cpu_milli, memory_bytes=memory_bytes, source=source)
    return Measured(pods=_entries(pods, source), workloads=_entries(means, source), hosts=hosts)


def _most_memory(cluster: Cluster, running: Sequence[Pod], pods: Mapping[str, _Metrics]) -> dict[str, dict[str, int]]:
    """The most memory that each container of a workload used, as far as its limit says what it may use.

    A VerticalPodAutoscaler gives new pods other limits than their template has.
    """
    parents = {workload.full_key: workload.owner_key for workload in cluster.workloads}
    most = defaultdict[str, dict[str, int]](dict)
    for pod in running:
        if pod.key not in pods or VPA_UPDATES in pod.template.annotations:
            continue
        limits = {container.name: container.limits.get("memory", math.inf) for container in pod.template.containers}
        for workload, container in product(_workloads(pod, parents), pods[pod.key].containers or ()):
            used = round(min(container.usage.memory, limits.get(container.name, math.inf)))
            most[workload][container.name] = max(used, most[workload].get(container.name, 0))
    return dict(most)


def _workloads(pod: Pod, parents: Mapping[Key, Key | None]) -> list[str]:
    """``namespace/name`` of the owner of *pod* and of what owns that; its own where it has none."""
    owner = pod.owner_key
    if owner is None or pod.static:
        return [pod.key]
    top = parents.get(owner) or workload_key(owner, pod.template.labels.get(HASH_LABEL, ""), {})
    return list(dict.fromkeys(f"{namespace}/{name}" for _, namespace, name in (top, owner)))


def _likely(pod: Pod, parents: Mapping[Key, Key | None], means: Mapping[str, Amounts]) -> Amounts:
    """What *pod* counts for without a measurement of its own."""
    requests = np.array([pod.template.requests.get(name, 0) for name in ("cpu", "memory")], float)
    return means.get(_workloads(pod, parents)[0], requests)


def _entries(amounts: Mapping[str, Amounts], source: str) -> dict[str, Usage]:
    entries = {}
    for key, (cpu, memory) in amounts.items():
        namespace, _, name = key.partition("/")
        entries[key] = Usage(
            namespace=namespace, workload=name, cpu_milli=round(cpu), memory_bytes=round(memory), source=source
        )
    return entries
