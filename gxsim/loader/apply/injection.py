"""Read how the cluster's sidecar injectors are configured, and inject the Pods among the manifests."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from typing import Any

from gxsim.kube.controllers.admission.sidecar_injection import (
    find_namespace,
    find_sidecar,
    inject_sidecars,
    is_quantity,
    read_overrides,
    read_resources,
)
from gxsim.loader.apply.injection_notes import find_injection_notes
from gxsim.loader.files.documents import Document, find_headers
from gxsim.model.catalogue.infrastructure import MESH_PROXIES
from gxsim.model.catalogue.injectors import CPU_REQUEST, INJECTORS, MEMORY_REQUEST, InjectionRequest, Injector
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.injection import InjectionSettings, NamespaceMetadata, ResourceField, ResourceValues
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.release import Release
from gxsim.model.k8s.snapshot_header import SavedInjector
from gxsim.model.k8s.webhook import MUTATING
from gxsim.util.nested_fields import list_at, mapping_at, text_at
from gxsim.util.units import parse_quantity
lazy from gxsim.loader.files.yaml_values import parse_embedded_yaml

Object = Mapping[str, Any]
STANDARD_RESOURCES = ("cpu", "memory", "ephemeral-storage")  # The names of others may be private.


def with_injection(cluster: Cluster, objects: Sequence[tuple[Document, Object]], live: Iterable[Object]) -> Cluster:
    """Return *cluster* with the settings that its stored *objects* show, and with notes on what is assumed or unknown.

    *live* has the objects of the snapshot, before any manifest has changed them.
    """
    documents, before = [document for document, _ in objects], _read_namespaces(live)
    cluster = replace(cluster, injection=InjectionSettings(namespaces=_read_namespaces(obj for _, obj in objects)))
    cluster = replace(cluster, injection=_read_settings(cluster, documents, before))
    pods = []
    for pod in cluster.pods:
        is_new = not (pod.uid or pod.created_unix_s or pod.start_s or pod.owner or pod.static)
        template = inject_sidecars(cluster, pod.template) if is_new else pod.template
        pods.append(pod if template is pod.template else replace(pod, template=template))
    return replace(cluster, pods=tuple(pods), notes=(*cluster.notes, *find_injection_notes(cluster, documents, before)))


def _read_settings(
    cluster: Cluster, documents: Sequence[Document], live_namespaces: Mapping[str, NamespaceMetadata]
) -> InjectionSettings:
    """Complete the settings of *cluster*, which has those of its namespaces."""
    configurations = [document.value for document in documents if document.kind == MUTATING]
    hooks = [text_at(hook, "name") for obj in configurations for hook in list_at(obj, "webhooks")]
    one_per_owner = {pod.owner_key or pod.key: pod.template for pod in cluster.pods if pod.uid and not pod.static}
    running = list(one_per_owner.values())
    absent, installed, native = set[str](), set[str](), set[str]()
    resources: dict[str, ResourceValues] = {}
    saved = {entry.container: entry for header in find_headers(documents).values() for entry in header.injectors}
    for injector in INJECTORS:
        injected = [template for template in running if find_sidecar(injector, template)]
        configured = list(_read_configurations(injector, cluster))
        if configured:  # one for each revision
            resources[injector.container] = max(configured, key=_size)
        elif injector.container in saved and saved[injector.container].resources:
            resources[injector.container] = _read_saved_resources(saved[injector.container])
        elif usual := _find_usual_resources(injector, cluster, injected):
            resources[injector.container] = usual
        has_webhook = any(name.endswith(injector.webhook) for name in hooks)
        is_configured = configured or injector.container in saved
        if injected or is_configured or has_webhook or _has_control_plane(injector, cluster):
            installed.add(injector.container)
        elif MUTATING in cluster.exported_kinds or _has_skipped_a_pod(injector, running, live_namespaces):
            absent.add(injector.container)
        if _adds_native_sidecars(injector, cluster, injected):
            native.add(injector.container)
    by_default = frozenset(
        injector.container for injector in INJECTORS if injector.default_webhook in filter(None, hooks)
    )
    by_default |= {container for container, entry in saved.items() if entry.by_default}
    return replace(
        cluster.injection,
        absent=frozenset(absent),
        installed=frozenset(installed),
        native=frozenset(native),
        by_default=by_default,
        resources=resources,
    )


def save_injectors(settings: InjectionSettings) -> tuple[SavedInjector, ...]:
    """Return the installed injectors as a snapshot stores them, because it drops ConfigMaps or names."""
    saved = []
    for container in sorted(settings.installed):
        resources: dict[str, dict[str, str]] = {}
        for (part, name), amount in settings.resources.get(container, {}).items():
            if name in STANDARD_RESOURCES:
                resources.setdefault(part, {})[name] = amount if is_quantity(amount) else ""
        by_default = container in settings.by_default
        saved.append(SavedInjector(container=container, by_default=by_default, resources=resources))
    return tuple(saved)


def _read_saved_resources(saved: SavedInjector) -> ResourceValues:
    values: dict[ResourceField, str] = {}
    for part, amounts in saved.resources.items():
        values |= {ResourceField(part, name): amount for name, amount in amounts.items()}
    return values


def _adds_native_sidecars(injector: Injector, cluster: Cluster, injected: Sequence[PodTemplate]) -> bool:
    """Return True if the *injected* pods have native sidecars, or without such pods, if no kubelet is too old."""
    if injector.native is None:
        return False
    with_sidecar = [template for template in injected if template.containers != (find_sidecar(injector, template),)]
    if with_sidecar:
        return any(find_sidecar(injector, template) in template.init_containers for template in with_sidecar)
    for version in {node.kubelet_version for node in cluster.nodes}:
        with suppress(ValueError):  # An unknown version is assumed to be recent, which needs more capacity.
            if Release.parse(version).minor < injector.native.min_minor:
                return False
    return True


def _read_namespaces(objects: Iterable[Object]) -> dict[str, NamespaceMetadata]:
    """Return the metadata of the Namespaces among *objects*, by name."""
    namespaces = (obj for obj in objects if obj["kind"] == "Namespace")
    return {text_at(obj, "metadata", "name"): _parse_metadata(obj["metadata"]) for obj in namespaces}


def _parse_metadata(metadata: Object) -> NamespaceMetadata:
    def read(field: str) -> dict[str, str]:
        return {str(key): text_at(metadata, field, key) for key in mapping_at(metadata, field)}

    return NamespaceMetadata(labels=read("labels"), annotations=read("annotations"))


def _read_configurations(injector: Injector, cluster: Cluster) -> Iterator[ResourceValues]:
    """Yield the default resources of each installation of *injector* in the input."""
    if config_map := injector.config_map:
        for (kind, _, name), obj in cluster.configurations.items():
            if kind != "ConfigMap" or not name.startswith(config_map.name):
                continue
            if values := parse_embedded_yaml(text_at(obj, "data", "values")):
                yield {field: text_at(values, *path) for field, path in config_map.paths.items()}
    names = tuple(injector.variables.values())
    for workload in cluster.workloads if names else ():
        if workload.owner is None:
            variables = list_at(workload.template.manifest, "spec", "containers", 0, "env")
            relevant = (variable for variable in variables if variable.get("name") in names)
            values = {variable["name"]: text_at(variable, "value") for variable in relevant}
            quantities = {name: value for name, value in values.items() if is_quantity(value)}
            given = {field: quantities[name] for field, name in injector.variables.items() if name in quantities}
            if given:
                yield {**injector.resources, **given}


def _size(values: ResourceValues) -> list[Fraction]:
    amounts = (values.get(field, "") for field in (CPU_REQUEST, MEMORY_REQUEST))
    return [parse_quantity(amount) if is_quantity(amount) else Fraction() for amount in amounts]


def _find_usual_resources(injector: Injector, cluster: Cluster, injected: Sequence[PodTemplate]) -> ResourceValues:
    """Return the most common resources of the sidecar in those *injected* pods that do not set their own."""
    counts: Counter[tuple[Any, ...]] = Counter()
    for template in injected:
        sidecar = find_sidecar(injector, template)
        is_gateway = template.containers == (sidecar,)
        overrides = read_overrides(injector, template, find_namespace(cluster, template.namespace))
        if sidecar and not (is_gateway or overrides):
            counts[tuple(sorted(read_resources(template, sidecar.name).items()))] += 1
    return dict(max(counts, key=lambda values: (counts[values], values), default=()))


def _has_control_plane(injector: Injector, cluster: Cluster) -> bool:
    labels = [mesh.injector for mesh in MESH_PROXIES if mesh.name == injector.name]
    return any(not workload.template.labels.items().isdisjoint(labels) for workload in cluster.workloads)


def _has_skipped_a_pod(
    injector: Injector, running: Sequence[PodTemplate], namespaces: Mapping[str, NamespaceMetadata]
) -> bool:
    """Return True if one of the *running* pods, none of which has the sidecar, asks for it."""
    return any(injector.selects(InjectionRequest(pod, namespaces.get(pod.namespace))) for pod in running)
