"""Write the measured usage of a state as PodMetrics and NodeMetrics, so that each workload keeps its demand.

A snapshot has no history, so each pod gets its mean. The usage that a Model configures is no measurement.
"""

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence

import numpy as np

from gxsim.analysis.failures.after.export import is_down
from gxsim.analysis.failures.after.objects import Object, SnapshotClock, key_of, merge
from gxsim.kube.demand.workloads import build_demand
from gxsim.kube.state import PHASE_RUNNING, ClusterState, pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.loader.case import Case
from gxsim.loader.usage.metrics import GROUP
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.model.k8s.metrics import MEASURED_REPLICAS, MEASURED_WORKLOADS, NODE_METRICS, POD_METRICS, WorkloadUsage
from gxsim.model.k8s.names import split_key


def with_usage(objects: Sequence[Object], case: Case, state: ClusterState) -> list[Object]:
    """Return the *objects* that were exported from *state*, with its usage under the present load."""
    measured = state.cluster.measured
    has_usage = bool(measured.table or measured.hpa_cpu_milli or case.model.usage)
    header = {"apiVersion": f"{GROUP}/v1beta1", "timestamp": SnapshotClock(case, 0.0).format(0.0)}
    annotated = [_with_measured_replicas(obj, measured.replicas) if has_usage else obj for obj in objects]
    return [*annotated, *(header | metrics for metrics in _list_metrics(state))]


def _with_measured_replicas(obj: Object, replicas: Mapping[str, int]) -> Object:
    kind, namespace, name = key_of(obj)
    if kind not in POD_REPLACING_KINDS or not (count := replicas.get(f"{namespace}/{name}")):
        return obj
    annotations = {**(obj["metadata"].get("annotations") or {}), MEASURED_REPLICAS: str(count)}
    return merge(obj, "metadata", annotations=annotations)


def _list_metrics(state: ClusterState) -> Iterator[Object]:
    measured, usage, demand = state.cluster.measured, PodUsage(()), build_demand(state.cluster, ())
    factors = {key: float(demand.factors[row]) for key, row in demand.rows.items()}
    running = np.flatnonzero(state.pod_exists & (state.pod_phase == PHASE_RUNNING)).tolist()
    workloads_of = defaultdict[str, list[str]](list)  # by the key of each pod that was measured, even if it is gone
    for workload, entry in measured.table.items():
        for key in entry.pod_cpu_milli:
            workloads_of[key].append(workload)
    on_nodes = np.zeros((len(state.nodes), 2))
    for pod in running:
        workload, requests = pod_workload_key(state, pod), state.template_of(pod).requests
        if (used := usage.for_pod(state, pod)) is None:  # The loader estimates its usage as its requests.
            on_nodes[state.pod_node[pod]] += requests.get("cpu", 0), requests.get("memory", 0)
            continue
        on_nodes[state.pod_node[pod]] += used.cpu_milli * factors.get(workload, 1.0), used.memory_bytes
        if workload in measured.table and not measured.table[workload].pod_cpu_milli:
            workloads_of[state.pod_key(pod)].append(workload)

    running_keys = set(map(state.pod_key, running))
    for key, workloads in workloads_of.items():
        if (used := measured.pods.get(key) or measured.workloads.get(workloads[0])) is None:
            continue
        metadata: Object = dict(zip(("namespace", "name"), split_key(key), strict=True))
        if key not in running_keys:
            metadata["annotations"] = {MEASURED_WORKLOADS: " ".join(workloads)}
        cpu_milli = used.cpu_milli * factors.get(workloads[0], 1.0)
        containers = _list_containers(measured.table[workloads[0]], cpu_milli, used.memory_bytes)
        yield {"kind": POD_METRICS, "metadata": metadata, "containers": containers}
    for name, host in measured.hosts.items():
        if name in state.node_index and not is_down(state, state.node_index[name]):
            total = np.add(on_nodes[state.node_index[name]], (host.cpu_milli, host.memory_bytes))
            yield {"kind": NODE_METRICS, "metadata": {"name": name}, "usage": _encode_usage(*total)}


def _list_containers(workload: WorkloadUsage, cpu_milli: float, memory_bytes: int) -> list[Object]:
    """Divide the usage of a pod among its containers, as that of its *workload* is divided."""
    parts = workload.containers.values()
    cpu = _divide(round(cpu_milli), [part.cpu_milli or 0.0 for part in parts])
    memory = _divide(memory_bytes, [part.memory_bytes or 0.0 for part in parts])
    names = list(workload.containers) or [""]
    return [{"name": name, "usage": _encode_usage(*used)} for name, *used in zip(names, cpu, memory, strict=True)]


def _divide(amount: int, weights: Sequence[float]) -> list[int]:
    """Divide *amount* into whole parts in proportion to *weights*. The first part takes what is left."""
    others = [int(amount * weight / sum(weights)) if weight else 0 for weight in weights[1:]]
    return [amount - sum(others), *others]


def _encode_usage(cpu_milli: float, memory_bytes: float) -> dict[str, str]:
    return {"cpu": f"{round(cpu_milli)}m", "memory": str(round(memory_bytes))}
