"""Record the baseline of usage: how many pods it describes, and the usage in the status of HPAs."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.kube.demand.containers import total_request
from gxsim.kube.demand.workloads import running_pods_by_workload
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.hpa import KIND
from gxsim.loader.usage_formats.series import MAX_USAGE
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS, Cluster
from gxsim.model.k8s.metrics import MEASURED_REPLICAS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.nested_fields import list_at
from gxsim.util.units import parse_quantity


def with_usage_baseline(cluster: Cluster, documents: Sequence[Document]) -> Cluster:
    """Record how many pods each workload has before any change, and the usage that HPAs in *documents* report."""
    running, replicas, templates = running_pods_by_workload(cluster), dict[str, int](), dict[str, PodTemplate]()
    for workload in cluster.workloads:
        if workload.kind not in ("Job", "CronJob"):
            live, pods = workload.live or workload, running.get(workload.full_key, ())
            replicas[workload.key] = len(pods) or live.replicas
            templates[workload.key] = pods[0].template if pods else live.template
    replicas |= _read_measured_replicas(documents)
    cpu, memory = (dict(_read_hpa_usage(documents, templates, resource)) for resource in ("cpu", "memory"))
    measured = replace(cluster.measured, replicas=replicas, hpa_cpu_milli=cpu, hpa_memory_bytes=memory)
    return replace(cluster, measured=measured)


def _read_measured_replicas(documents: Iterable[Document]) -> dict[str, int]:
    """Return the replicas that the workloads of a simulated snapshot had when their usage was measured."""
    replicas = {}
    for obj in (document.value for document in documents if document.kind in POD_REPLACING_KINDS):
        if (count := str(value_at(obj, ("metadata", "annotations", MEASURED_REPLICAS)))).isdecimal():
            replicas[f"{object_namespace(obj)}/{value_at(obj, ('metadata', 'name'))}"] = int(count)
    return replicas


def _read_hpa_usage(
    documents: Iterable[Document], templates: Mapping[str, PodTemplate], resource: str
) -> Iterator[tuple[str, float]]:
    """Yield each workload in *templates* with the usage per pod in the status of its HPA, if that has any."""
    for document in documents:
        if document.kind != KIND or not isinstance(status := document.value.get("status"), dict):
            continue
        key = f"{object_namespace(document.value)}/{value_at(document.value, ('spec', 'scaleTargetRef', 'name'))}"
        if key in templates and 0 < (used := _parse_status(status, templates[key], resource)) < MAX_USAGE:
            yield key, used


def _parse_status(status: Mapping[str, Any], template: PodTemplate, resource: str) -> float:
    """Return the millicores or bytes per pod in the *status* of an HPA, or 0 if they are missing or unreadable."""
    metrics = list_at(status, "currentMetrics")
    entry = next((metric for metric in metrics if value_at(metric, ("resource", "name")) == resource), None)
    percent = value_at(entry, ("resource", "current", "averageUtilization"))
    if resource == "cpu":
        percent = percent or value_at(status, ("currentCPUUtilizationPercentage",))  # autoscaling/v1
    try:
        if average := value_at(entry, ("resource", "current", "averageValue")):
            return float((1000 if resource == "cpu" else 1) * parse_quantity(average))
        return float(parse_quantity(percent or 0) * total_request(template, resource, "") / 100)
    except ValueError, OverflowError:
        return 0.0
