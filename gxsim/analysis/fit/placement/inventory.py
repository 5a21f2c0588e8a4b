"""The tables that list the contents of a placed cluster. ``CLUSTER_TABLES`` names them all.

Each kind of thing has one wide table, so HPAs, PDBs and schedules are columns of ``workloads``.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Mapping, Sequence
from datetime import UTC, datetime
from functools import cache
from typing import Annotated, Any, NamedTuple

import numpy as np
from msgspec import structs
from numpy.typing import NDArray

from gxsim.analysis.fit.placement.cost import COST
from gxsim.analysis.fit.placement.grouping import Grouping, group_nodes
from gxsim.analysis.fit.placement.place import NODE_REQUESTS, PODS_PLACED, Placed
from gxsim.analysis.fit.placement.required_quotas import sum_rejected_usage
from gxsim.analysis.fit.placement.resource_table import (
    EXTENDED,
    GIVEN_BY,
    LABELS,
    LIMITS,
    NAMESPACE,
    POD_COST,
    REQUESTS,
    RESOURCE,
    USAGE,
    Cells,
    Labels,
    PodResources,
    resource_table,
)
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.pod_requests import Quantities, qos_class, read_resources
from gxsim.kube.apiserver.quota import add_usage, is_pod_or_pvc_resource
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.node_name import selects_node
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels, pdbs_for_pod, pdbs_with_current_status
from gxsim.kube.scheduler.plugins.node_volume_limits import list_csi_volumes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import (
    CPU,
    MEMORY,
    NO_OWNER,
    PENDING,
    PODS,
    READY,
    STORAGE,
    ClusterState,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.kube.state.columns import Owner
from gxsim.kube.state.selection import service_pod_mask
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.loader.usage.table import list_common_times_s, sum_over_pods
from gxsim.model.base.table import AnyTable, Column, Row, Table, TableSchema
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.metrics import TYPICAL_POD, ContainerUsage, CpuSeries, MetricSeries
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.volume_drivers import ZONE
from gxsim.util.nested_fields import mapping_at

PRIORITY = Column("priority", int, "The priority of a pod, from its PriorityClass")
QOS = Column("qos", str, "The QoS class of a pod: Guaranteed, Burstable or BestEffort")
NODES = TableSchema[Row](
    "nodes",
    "Each node, with what it offers, what its pods request and what is left",
    (
        NODE_REQUESTS["node"],
        Column("zone", str, "Its zone; empty: it has none"),
        Column("machine_type", str, "Its machine type; empty: no label names it"),
        Column("ready", bool, "Whether it is Ready"),
        Column("cordoned", bool, "Whether it is cordoned"),
        Column("taints", str, "Its taints, as key:effect"),
        *NODE_REQUESTS.columns[1:],
        Column("free_cpu_milli", int, "CPU that no pod requests; 0 if the node is not Ready"),
        Column("free_memory_bytes", int, "Memory that no pod requests"),
        Column("free_pods", int, "Free pod slots"),
        COST["cost_per_month"],
        COST["currency"],
        Column("idle_cost_per_month", float, "The part of the cost that no pod's requests account for; empty: unknown"),
        *LIMITS,
        *USAGE,
        Column(f"allocatable_{RESOURCE}", int, "Allocatable amount of each extended resource"),
        EXTENDED,
        Column(f"free_{RESOURCE}", int, "The amount of it that no pod requests"),
        LABELS,
        Column("pool", str, "Its node pool"),
        Column("allocatable_pods", int, "The most pods that it runs"),
        Column("allocatable_ephemeral_bytes", int, "Allocatable ephemeral storage; empty: it reports none"),
        Column("requests_ephemeral_bytes", int, "Ephemeral storage that its pods request"),
        Column("free_ephemeral_bytes", int, "Ephemeral storage that no pod requests"),
        Column("allocatable_attachments", int, "Volume limit of the CSI driver with the fewest free; empty: unknown"),
        Column("requests_attachments", int, "Volumes of that driver that its pods use; without a limit, of any"),
        Column("free_attachments", int, "Further volumes of that driver that it can attach"),
        Column(
            "fullest",
            str,
            "The limit with the largest requested share: cpu, memory, pods, ephemeral, attachments or an extended "
            "resource; empty: its size is unknown",
        ),
        Column("fullest_percent", float, "That share"),
    ),
    GIVEN_BY,
)
WORKLOADS = TableSchema[Row](
    "workloads",
    "Each workload and each pod without one, with the sums over its pods",
    (
        Column("workload", str, "Namespace and name"),
        Column("kind", str, "Its kind"),
        Column("replicas", int, "Pods that it asks for; empty: its kind has no replicas"),
        Column("pods", int, "Pods that it has"),
        Column("ready", int, "Those that are ready"),
        Column("pending", int, "Those without a node"),
        Column("nodes", int, "Nodes that they run on"),
        *REQUESTS,
        *USAGE,
        NAMESPACE,
        *LIMITS,
        EXTENDED,
        *POD_COST,
        Column("labels", dict, "The labels that all its pods share"),
        PRIORITY,
        QOS,
        Column("pod_cpu_milli", int, "CPU that one new pod would request, even if none runs"),
        Column("pod_memory_bytes", int, "Memory that one new pod would request"),
        Column("min_replicas", int, "The lower bound of its HPA; empty: it has none"),
        Column("max_replicas", int, "The upper bound of its HPA"),
        Column("schedule", str, "The schedule of a CronJob"),
        Column("pdb", str, "Namespace and name of each PDB that selects its pods"),
        Column("disruptions_allowed", int, "The fewest that these allow; 0 if several select a pod; empty: no PDB"),
    ),
    GIVEN_BY,
)
ALL_PODS = TableSchema[Row](
    "pods",
    "Each pod, its node and its size; Pending pods first",
    (
        *PODS_PLACED.columns,
        Column("ready", bool, "Whether it is ready"),
        *REQUESTS,
        *USAGE,
        NAMESPACE,
        *LIMITS,
        EXTENDED,
        *POD_COST,
        LABELS,
        PRIORITY,
        QOS,
    ),
    GIVEN_BY,
)


class ListedServiceRow(Row, frozen=True):
    """Each Service and the pods that it selects."""

    service: Annotated[str, "Namespace and name"]
    workloads: Annotated[str, "The workloads of its pods"]
    endpoints: Annotated[int, "Pods that it selects"]
    ready_endpoints: Annotated[int, "Those that are ready"]
    nodes: Annotated[int, "Nodes that the ready ones run on"]
    namespace: Annotated[str, "Its namespace"]


SERVICES = TableSchema.of(ListedServiceRow, "services", given_by=GIVEN_BY)


class ListedVolumeRow(Row, frozen=True):
    """Each PersistentVolumeClaim and its volume."""

    claim: Annotated[str, "Namespace and name"]
    volume: Annotated[str, "Name of its volume; empty: it is not bound"]
    storage_class: Annotated[str, "Its StorageClass; empty: it has none"]
    size_bytes: Annotated[int | None, "Size of the volume, else what the PVC requests; empty: unknown"]
    access_modes: Annotated[str, "Its access modes"]
    only_on: Annotated[str, "The nodes that reach the volume; empty: all, or it is not in the input"]
    pods: Annotated[str, "Pods that use it"]
    namespace: Annotated[str, "Its namespace"]


VOLUMES = TableSchema.of(ListedVolumeRow, "volumes", given_by=GIVEN_BY)


class QuotaLimitRow(Row, frozen=True):
    """Each limit of each ResourceQuota, in cores, bytes or objects."""

    namespace: Annotated[str, "Its namespace"]
    quota: Annotated[str, "Name of the ResourceQuota"]
    resource: Annotated[str, "What it limits, such as requests.cpu"]
    hard: Annotated[float, "The limit"]
    used: Annotated[float | None, "What pods and PVCs use; for other objects, what its status reports; empty: unknown"]
    wanted: Annotated[float | None, "What would be used if the pods that quotas reject were admitted, with their PVCs"]


QUOTAS = TableSchema.of(QuotaLimitRow, "quotas", given_by=GIVEN_BY)
NODE_AFFINITY, TAINTS = "node affinity", "taints"
CONDITION_TAINTS = "node.kubernetes.io/"  # Kubernetes sets these while a node is cordoned or unhealthy.


class EligibilityRow(Row, frozen=True):
    """Each workload with each node. Capacity, volumes, other pods, cordons and the node's health are ignored."""

    workload: Annotated[str, "Namespace and name"]
    kind: Annotated[str, "Its kind"]
    node: Annotated[str, "Name of the node", "Node"]
    eligible: Annotated[bool, "Whether its node selector, required node affinity and tolerations allow the node"]
    why: Annotated[str, f"The first rule against it: {NODE_AFFINITY}, then {TAINTS}; empty: it is eligible"]


ELIGIBILITY = TableSchema.of(EligibilityRow, "eligibility", given_by=GIVEN_BY)


class UsageSampleRow(Row, frozen=True):
    """Each workload at each time at which it was measured. Changes and failures do not alter it."""

    time: Annotated[str, "The time in UTC; a timestamp in Python"]
    workload: Annotated[str, "Namespace and name"]
    usage_cpu_milli: Annotated[float, "CPU that all its pods used; empty: not measured"]
    usage_memory_bytes: Annotated[float, "Memory that all its pods used; empty: not measured"]


USAGE_HISTORY = TableSchema.of(UsageSampleRow, "usage_history", given_by=GIVEN_BY)
UNITS_OF_LIMITS = {"cpu": "_milli", "memory": "_bytes", "ephemeral": "_bytes"}  # the others are counts


class NodeLimit(NamedTuple):
    """What the pods of a node request of one resource, and what it offers, or None if that is unknown."""

    requested: int
    allocatable: int | None


class ListedWorkload(NamedTuple):
    """A top-level workload with its active *pods*, or a pod without an *owner*.

    *template* is what admission would make of its next pod, with defaults and injected sidecars.
    """

    key: str
    kind: str
    owner: Owner | None
    template: PodTemplate
    pods: list[int]


def list_workload_pods(state: ClusterState) -> list[ListedWorkload]:
    """Return the workloads of *state* by key and kind, including those without pods."""
    owners = {
        (owner.key, owner.kind): row
        for row, owner in enumerate(state.owners)
        if owner.parent == NO_OWNER and not owner.deleted
    }
    by_workload = defaultdict[tuple[str, str], list[int]](list, {key: [] for key in owners})
    for pod in np.flatnonzero(state.pod_active).tolist():
        by_workload[pod_workload_key(state, pod), pod_workload_kind(state, pod)].append(pod)

    admission, workloads = Admission(state), []
    for (key, kind), pods in sorted(by_workload.items()):
        if (row := owners.get((key, kind))) is None:
            workloads.append(ListedWorkload(key, kind, None, state.template_of(pods[0]), pods))
        else:
            owner = state.owners[row]
            workloads.append(ListedWorkload(key, kind, owner, admission.mutate(state, owner.template, row), pods))
    return workloads


def node_table(placed: Placed) -> Table[Row]:
    """Build the ``nodes`` table with the status, requests, free capacity and cost of each node."""
    state, resources, rows = placed.state, PodResources(placed), []
    pools = group_nodes(state, Grouping())
    volume_limits = {csi_node.name: csi_node.limits for csi_node in state.cluster.csi_nodes}
    for index, (node, row) in enumerate(zip(state.nodes, placed.nodes().records(), strict=True)):
        pods, cost = resources.pods_by_node[index], resources.node_costs[index]
        is_ready = bool(state.node_ready[index] == READY)
        limits = _measure_limits(state, index, row.pods, resources.extended)
        limits["attachments"] = _measure_attachments(state, pods, volume_limits.get(node.name, {}))
        if has_made_up_size(node):
            limits = {name: limit._replace(allocatable=None) for name, limit in limits.items()}
        rows.append(
            resources.total(pods).list_cells()
            | structs.asdict(row)
            | _list_limit_cells(limits, is_ready=is_ready)
            | {
                "zone": node.labels.get(ZONE, ""),
                "machine_type": machine_type_of(node.labels),
                "ready": is_ready,
                "cordoned": node.unschedulable,
                "taints": ", ".join(f"{taint.key}:{taint.effect}" for taint in node.taints),
                "cost_per_month": cost.cost_per_month,
                "currency": cost.currency,
                "idle_cost_per_month": resources.idle_cost(index),
                "labels": Labels(node.labels),
                "pool": pools.get(index, ""),
            }
        )
    return resources.table(NODES, rows)


def _measure_limits(state: ClusterState, node: int, pods: int, extended: Sequence[str]) -> dict[str, NodeLimit]:
    requested, allocatable = state.requested[node].tolist(), state.allocatable[node].tolist()
    limits = {
        "cpu": NodeLimit(requested[CPU], allocatable[CPU]),
        "memory": NodeLimit(requested[MEMORY], allocatable[MEMORY]),
        "pods": NodeLimit(pods, allocatable[PODS]),
        "ephemeral": NodeLimit(requested[STORAGE], allocatable[STORAGE] or None),
    }
    for name in extended:
        column = state.resources.index(name)
        limits[name] = NodeLimit(requested[column], allocatable[column])
    return limits


def _measure_attachments(state: ClusterState, pods: Sequence[int], limits: Mapping[str, int]) -> NodeLimit:
    """Count the volumes of *pods* for the CSI driver that is closest to its limit. A shared volume counts once."""
    volumes = {volume for pod in pods for volume in list_csi_volumes(state, state.template_of(pod))}
    if not limits:
        return NodeLimit(len(volumes), None)
    counts = Counter(driver for driver, _ in volumes)
    driver = min(limits, key=lambda name: limits[name] - counts[name])
    return NodeLimit(counts[driver], limits[driver])


def _list_limit_cells(limits: Mapping[str, NodeLimit], *, is_ready: bool) -> Cells:
    """Return what is allocatable, requested and free of each of a node's *limits*, and which one is fullest."""
    cells, percents = Cells(), dict[str, float]()
    for name, (requested, allocatable) in limits.items():
        free = None
        if allocatable is not None:
            free = allocatable - requested if is_ready else 0
        if allocatable:
            percents[name] = 100 * requested / allocatable
        column = name + UNITS_OF_LIMITS.get(name, "")
        cells |= {f"allocatable_{column}": allocatable, f"requests_{column}": requested, f"free_{column}": free}
    fullest = max(percents, key=percents.__getitem__, default="")
    return cells | {"fullest": fullest, "fullest_percent": percents.get(fullest)}


def pod_table(placed: Placed) -> Table[Row]:
    """Build the ``pods`` table with the node, requests and usage of each pod."""
    resources, get_class_cells = PodResources(placed), cache(_list_class_cells)
    rows = [resources.list_cells(pod) | get_class_cells(placed.state.template_of(pod)) for pod in resources.pods]
    return resources.table(ALL_PODS, rows)


def _list_class_cells(template: PodTemplate) -> Cells:
    return {"priority": template.priority, "qos": qos_class(template.manifest.get("spec", {}))}


def workload_table(placed: Placed) -> Table[Row]:
    """Build the ``workloads`` table with totals over each workload's pods. Workloads without pods are included."""
    state, resources, rows = placed.state, PodResources(placed), []
    allowed = {pdb.key: pdb.disruptions_allowed for pdb in pdbs_with_current_status(state)}
    for workload in list_workload_pods(state):
        owner, template, pods = workload.owner, workload.template, workload.pods
        hpas = state.cluster.find_hpas(owner.workload) if owner else []
        cron = owner.workload.cron if owner else None
        rows.append(
            {
                "workload": workload.key,
                "kind": workload.kind,
                "replicas": owner.replicas if owner and owner.kind in SCALABLE_KINDS else None,
                "pods": len(pods),
                "ready": int(state.pod_ready[pods].sum()),
                "pending": int((state.pod_node[pods] == PENDING).sum()),
                "nodes": _count_nodes(state, pods),
                "namespace": template.namespace,
                "labels": _shared_labels([state.template_of(pod).labels for pod in pods]),
                "pod_cpu_milli": template.requests.get("cpu", 0),
                "pod_memory_bytes": template.requests.get("memory", 0),
                "min_replicas": min((hpa.min_replicas for hpa in hpas), default=None),
                "max_replicas": max((hpa.max_replicas for hpa in hpas), default=None),
                "schedule": cron.schedule if cron else "",
                **resources.total(pods).list_cells(),
                **_list_class_cells(template),
                **_list_pdb_cells(state, workload, allowed),
            }
        )
    return resources.table(WORKLOADS, rows)


def _list_pdb_cells(state: ClusterState, workload: ListedWorkload, allowed: Mapping[str, int]) -> Cells:
    """Return the PDBs of *workload*. Its pods may differ, as when an operator gives the primary a PDB of its own."""
    by_pod = [pdbs_for_pod(state, pod) for pod in workload.pods]
    by_pod = by_pod or [pdbs_for_labels(state, workload.template.namespace, workload.template.labels)]
    keys = sorted({pdb.key for pdbs in by_pod for pdb in pdbs})
    # The eviction API rejects a pod with several PDBs.
    is_blocked = any(len(pdbs) > 1 for pdbs in by_pod)
    fewest = min((allowed[key] for key in keys), default=None)
    return {"pdb": ", ".join(keys), "disruptions_allowed": 0 if is_blocked else fewest}


def _shared_labels(labels: Sequence[Mapping[str, str]]) -> Labels:
    first, *others = labels or [Labels()]
    return Labels({key: value for key, value in first.items() if all(other.get(key) == value for other in others)})


def service_table(placed: Placed) -> Table[ListedServiceRow]:
    """Build the ``services`` table with the endpoints of each Service."""
    state, rows = placed.state, []
    for service in sorted(state.cluster.services, key=lambda service: service.key):
        pods = np.flatnonzero(service_pod_mask(state, service) & state.pod_active).tolist()
        ready = [pod for pod in pods if state.pod_ready[pod]]
        rows.append(
            ListedServiceRow(
                service=service.key,
                workloads=", ".join(sorted({pod_workload_key(state, pod) for pod in pods})),
                endpoints=len(pods),
                ready_endpoints=len(ready),
                nodes=_count_nodes(state, ready),
                namespace=service.namespace,
            )
        )
    return SERVICES.build(rows)


def volume_table(placed: Placed) -> Table[ListedVolumeRow]:
    """Build the ``volumes`` table with the PV and the pods of each PVC."""
    state, users, rows = placed.state, defaultdict[str, list[str]](list), []
    for pod in np.flatnonzero(state.pod_active).tolist():
        for key in state.template_of(pod).claim_keys:
            users[key].append(state.pod_key(pod))
    for key, pvc in sorted(state.storage.claims.items()):
        volume = state.storage.volumes.get(pvc.volume)
        nodes = volume_nodes(state, volume) if volume and volume.node_affinity else None
        rows.append(
            ListedVolumeRow(
                claim=key,
                volume=pvc.volume,
                storage_class=pvc.storage_class or "",
                size_bytes=(volume or pvc).size_bytes or None,
                access_modes=", ".join(pvc.access_modes),
                only_on="" if nodes is None else ", ".join(state.nodes[node].name for node in nodes) or "no node",
                pods=", ".join(users[key]),
                namespace=pvc.namespace,
            )
        )
    return VOLUMES.build(rows)


def _count_nodes(state: ClusterState, pods: list[int]) -> int:
    return len(set(state.pod_node[pods].tolist()) - {PENDING})


def quota_table(placed: Placed) -> Table[QuotaLimitRow]:
    """Build the ``quotas`` table, sorted by namespace, quota and resource."""
    state, admission = placed.state, Admission(placed.state)
    rejected, rows = sum_rejected_usage(state, admission), []
    manifests = {(object_namespace(quota), object_name(quota)): quota for quota in state.cluster.quotas}
    for namespace, quotas in sorted(admission.quotas.items()):
        used = admission.quota_usage(state, namespace, 0.0)
        wanted = add_usage(used, rejected.get(namespace, {}))
        for name, quota in sorted(quotas.items()):
            reported = read_resources(mapping_at(manifests.get((namespace, name), {}), "status", "used"))
            for resource, hard in sorted(quota.hard.items()):
                rows.append(
                    QuotaLimitRow(
                        namespace=namespace,
                        quota=name,
                        resource=resource,
                        hard=float(hard.value),
                        used=_find_amount(resource, used.get(name, {}), reported),
                        wanted=_find_amount(resource, wanted.get(name, {}), reported),
                    )
                )
    return QUOTAS.build(rows)


def _find_amount(resource: str, simulated: Quantities, reported: Quantities) -> float | None:
    """The input need not have all Services, Secrets and the like, so only the API server can count those."""
    if is_pod_or_pvc_resource(resource):
        return float(simulated[resource].value) if resource in simulated else 0.0
    return float(reported[resource].value) if resource in reported else None


def eligibility_table(placed: Placed) -> Table[EligibilityRow]:
    """Build the ``eligibility`` table by columns, because it has workloads times nodes rows."""
    state = placed.state
    workloads, names = list_workload_pods(state), [node.name for node in state.nodes]
    reasons, by_rules = list[str](), dict[Hashable, list[str]]()
    for workload in workloads:
        if fixed_node := _find_fixed_node(state, workload):
            reasons += ["" if name == fixed_node else NODE_AFFINITY for name in names]
            continue
        template = workload.template
        rules = frozenset(template.node_selector.items()), template.node_affinity, template.tolerations
        if rules not in by_rules:
            by_rules[rules] = [_find_obstacle(template, node) for node in state.nodes]
        reasons += by_rules[rules]
    columns: dict[str, Sequence[str | bool]] = {
        "workload": [workload.key for workload in workloads for _ in names],
        "kind": [workload.kind for workload in workloads for _ in names],
        "node": names * len(workloads),
        "eligible": [not reason for reason in reasons],
        "why": reasons,
    }
    return Table(ELIGIBILITY, columns)


def _find_fixed_node(state: ClusterState, workload: ListedWorkload) -> str:
    """Return the node of a static pod or of a template with ``nodeName``, which bypass the scheduler, or ""."""
    if workload.pods and state.pod_static[workload.pods[0]]:
        return state.node_name(int(state.pod_node[workload.pods[0]]))
    return workload.template.node_name


def _find_obstacle(template: PodTemplate, node: Node) -> str:
    if not selects_node(template, node):
        return NODE_AFFINITY
    taints = (taint for taint in node.taints if not taint.key.startswith(CONDITION_TAINTS))
    return TAINTS if first_untolerated(taints, template.tolerations) else ""


def usage_history_table(placed: Placed) -> Table[UsageSampleRow]:
    """Build the ``usage_history`` table by columns, sorted by workload and time."""
    measured = placed.case.cluster.measured
    columns: dict[str, list[Any]] = {column.name: [] for column in USAGE_HISTORY.columns}
    format_time = cache(_format_time)  # most workloads are sampled at the same times
    pod_counts = {workload.key: len(workload.pods) for workload in list_workload_pods(placed.state)}
    for key, pod_count in pod_counts.items():
        usage = measured.table[key].pod if key in measured.table else ContainerUsage()
        replicas = measured.replicas.get(key, max(pod_count, 1))
        cpu = usage.cpu.for_replicas(replicas) if usage.cpu else None
        totals = {
            "usage_cpu_milli": MetricSeries(cpu.times_s, cpu.total_milli) if cpu else None,
            "usage_memory_bytes": _sum_memory(usage, cpu, replicas),
        }
        if not (known := [series for series in totals.values() if series]):
            continue
        times_s = np.unique(np.concatenate([series.times_s for series in known]).round())
        columns["time"] += map(format_time, times_s.astype(int).tolist())
        columns["workload"] += [key] * len(times_s)
        for name, series in totals.items():
            columns[name] += _sample(series, times_s).tolist()
    return Table(USAGE_HISTORY, columns)


def _format_time(unix_s: int) -> str:
    return f"{datetime.fromtimestamp(unix_s, UTC):%Y-%m-%dT%H:%M:%SZ}"


def _sum_memory(usage: ContainerUsage, cpu: CpuSeries | None, replicas: int) -> MetricSeries | None:
    """Return the memory of all pods over time. As for *cpu*, a pod without samples uses the mean of the others."""
    pods = [series for pod, series in usage.memory_by_pod.items() if pod != TYPICAL_POD]
    if not pods:
        typical = usage.memory_by_pod.get(TYPICAL_POD)
        return MetricSeries(typical.times_s, typical.values * replicas) if typical else None
    times_s = list_common_times_s(pods)
    total_bytes, counts = sum_over_pods(pods, times_s)
    if cpu and cpu.pods is not None:
        total_bytes *= np.maximum(cpu.pods[cpu.last_samples(times_s)] / counts, 1)
    return MetricSeries(times_s, total_bytes)


def _sample(series: MetricSeries | None, times_s: NDArray[np.float64]) -> NDArray[np.float64]:
    """Interpolate *series* at the whole seconds *times_s*. The result is NaN outside the period that it covers."""
    if series is None:
        return np.full(len(times_s), np.nan)
    return np.interp(times_s, series.times_s.round(), series.values, left=np.nan, right=np.nan)


# For ``Cluster.NAME``, ``gxsim place --table NAME`` and the reference.
CLUSTER_TABLES: Mapping[str, Callable[[Placed], AnyTable]] = {
    "nodes": node_table,
    "workloads": workload_table,
    "pods": pod_table,
    "resources": resource_table,
    "services": service_table,
    "volumes": volume_table,
    "quotas": quota_table,
    "eligibility": eligibility_table,
    "usage_history": usage_history_table,
}
