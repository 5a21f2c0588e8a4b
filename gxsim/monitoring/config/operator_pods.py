"""Placeholders for the pods of an operator-managed Prometheus or Alertmanager whose StatefulSet the input lacks.

Source: operator.go and statefulset.go in pkg/prometheus/server/ and pkg/alertmanager/ of prometheus-operator 0.93.
"""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from gxsim.errors import ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.loader.files.documents import Document, describe_document
from gxsim.model.prometheus.prometheus import ALERTMANAGER, PROMETHEUS, Discovery, UnplacedPods
from gxsim.monitoring.config.config_node import ConfigNode
from gxsim.monitoring.config.monitoring_objects import MonitoringObjects
from gxsim.monitoring.config.monitoring_programs import (
    ALERTMANAGER_SIGNATURE,
    PROMETHEUS_SIGNATURE,
    find_owned_program,
    find_programs,
    is_scaled_to_zero,
)
from gxsim.monitoring.config.operator_selection import object_labels
from gxsim.monitoring.config.relabelings import META, meta_labels

_PROGRAMS = {PROMETHEUS: (PROMETHEUS_SIGNATURE, 9090), ALERTMANAGER: (ALERTMANAGER_SIGNATURE, 9093)}


class PlaceholderPod(NamedTuple):
    """A pod that stands in for all replicas. Its container is named after its *process*."""

    process: str
    namespace: str
    name: str
    labels: Mapping[str, str]
    port: int
    port_name: str

    def as_target(self, extra_labels: Mapping[str, str] | None = None) -> Discovery:
        """Return a discovery that lists the pod as the role ``pod`` would, with *extra_labels* added."""
        fields = {"name": self.name, "phase": "Running", "ready": "true", "container_name": self.process}
        fields |= {"container_port_name": self.port_name, "container_port_number": str(self.port)}
        labels = {f"{META}pod_{name}": value for name, value in fields.items()} | meta_labels("pod", self.labels)
        labels |= {f"{META}namespace": self.namespace, **(extra_labels or {})}
        return Discovery(role="process", process=self.process, targets=(self.name,), labels=labels)

    def as_endpoints(self, service: Document) -> Iterator[Discovery]:
        """Yield a discovery that lists the pod as an endpoint for each port of *service* that targets it."""
        spec = ConfigNode.root(service)["spec"]
        selector = spec["selector"].labels().items()
        if object_namespace(service.value) != self.namespace or not selector or not selector <= self.labels.items():
            return
        labels = {f"{META}service_name": object_name(service.value), **meta_labels("service", object_labels(service))}
        for port in spec["ports"].entries():
            if (port["targetPort"].value or port["port"].value) in (self.port, self.port_name):
                names = (f"{META}{role}_port_name" for role in ("endpoint", "endpointslice"))
                yield self.as_target(labels | dict.fromkeys(names, port["name"].text()))


def placeholder_pods(objects: MonitoringObjects) -> Sequence[PlaceholderPod]:
    """Return a placeholder for each Prometheus and Alertmanager object without pods in the input.

    Raise ScenarioError if such an object is invalid.
    """
    return [placeholder_pod(owner, process) for owner, process in _owners_without_pods(objects)]


def unplaced_pods(objects: MonitoringObjects) -> Iterator[UnplacedPods]:
    """Yield the replicas and node selector of each valid Prometheus and Alertmanager object without pods."""
    for owner, process in _owners_without_pods(objects):
        with suppress(ScenarioError):
            spec = ConfigNode.root(owner)["spec"]
            replicas, selector = spec["replicas"].integer(1), spec["nodeSelector"].labels()
            yield UnplacedPods(
                subject=describe_document(owner), process=process, replicas=replicas, node_selector=selector
            )


def _owners_without_pods(objects: MonitoringObjects) -> Iterator[tuple[Document, str]]:
    """Yield each operator object that should have pods but has none in the input, with its process name."""
    for process, (signature, _) in _PROGRAMS.items():
        for owner in objects.of_kind(process.capitalize()):
            program = find_owned_program(owner, find_programs(objects.cluster, signature))
            if program is None and not is_scaled_to_zero(owner):
                yield owner, process


def placeholder_pod(owner: Document, process: str) -> PlaceholderPod:
    """Build the placeholder that runs *process* for the object *owner*. Raise ScenarioError if it is invalid."""
    spec, name, port = ConfigNode.root(owner)["spec"], object_name(owner.value), _PROGRAMS[process][1]
    labels = spec["podMetadata"]["labels"].labels() | {
        "app.kubernetes.io/name": process,
        "app.kubernetes.io/instance": name,
        "app.kubernetes.io/managed-by": "prometheus-operator",
        process: name,
    }
    if process == PROMETHEUS:
        labels |= {"operator.prometheus.io/name": name, "operator.prometheus.io/shard": "0"}
    pod_name = f"{process}-{name}-0"
    return PlaceholderPod(process, object_namespace(owner.value), pod_name, labels, port, spec["portName"].text("web"))
