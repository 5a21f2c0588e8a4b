"""Add the sidecars of the catalogue's injectors to new pods.

As in a cluster, a workload's template stays as written, so that no patch or rollout comes of a sidecar. One that a
snapshot shows on the workload's pods is kept as it is, except for what annotations say about its resources.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import lru_cache
from typing import Any, NamedTuple

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.limit_range import apply_limit_range_defaults
from gxsim.kube.decode.pods import with_containers
from gxsim.model.catalogue.injectors import INJECTORS, TRUE_WORDS, InjectionRequest, Injector
from gxsim.model.catalogue.lookup import match_image
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.injection import NamespaceMetadata, ResourceField, ResourceValues
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.util.nested_fields import list_at, mapping_at
from gxsim.util.units import parse_quantity

Object = dict[str, Any]
GROUPS = ("containers", "initContainers")
# What else an injector adds depends on its installation, so the sidecar is assumed to meet every Pod Security Standard.
_RESTRICTED = {
    "runAsNonRoot": True,
    "allowPrivilegeEscalation": False,
    "capabilities": {"drop": ["ALL"]},
    "seccompProfile": {"type": "RuntimeDefault"},
}


class _Sidecar(NamedTuple):
    """A container to add to ``group``. If the pod has it already, only its ``resources`` are replaced."""

    name: str
    image: str
    group: str
    resources: tuple[tuple[ResourceField, str], ...]
    is_native: bool = False


def inject_sidecars(cluster: Cluster, written: PodTemplate, observed: PodTemplate | None = None) -> PodTemplate:
    """Return the pod that the injectors make of the template *written*.

    *observed* is that template with the mutations that its running pods show.
    """
    pod = observed or written
    sidecars = []
    for injector in find_injectors(cluster, written):
        if sidecar := _plan_sidecar(cluster, injector, written, pod):
            sidecars.append(sidecar)
    return _with_sidecars(pod, tuple(sidecars)) if sidecars else pod


def find_injectors(cluster: Cluster, template: PodTemplate) -> Iterator[Injector]:
    """Yield the installed injectors that select the pods of *template*."""
    for injector in find_requested_injectors(cluster, template):
        if injector.container not in cluster.injection.absent:
            yield injector


def find_requested_injectors(cluster: Cluster, template: PodTemplate) -> Iterator[Injector]:
    """Yield the injectors whose sidecars the pods of *template* ask for, whether they are installed or not."""
    if not template.manifest:  # it stands for any pod of its size
        return
    settings, namespace = cluster.injection, find_namespace(cluster, template.namespace)
    for injector in INJECTORS:
        request = InjectionRequest(template, namespace, by_default=injector.container in settings.by_default)
        if injector.selects(request):
            yield injector


def find_namespace(cluster: Cluster, name: str) -> NamespaceMetadata | None:
    """Return the metadata of the namespace *name*, with any labels that a run has added, or None if it is unknown."""
    defined, labels = cluster.injection.namespaces.get(name), cluster.namespaces.get(name, {})
    if defined is None:  # Every namespace has the label with its name.
        return NamespaceMetadata(labels=labels) if len(labels) > 1 else None
    return (
        defined if labels.items() <= defined.labels.items() else replace(defined, labels={**defined.labels, **labels})
    )


def find_sidecar(injector: Injector, template: PodTemplate) -> Container | None:
    """Return the container of *template* that *injector* would add, or None. An anonymised one has only its image."""
    known = match_image(injector.image)
    names = (injector.container, f"{injector.container}-init")
    containers = (*template.containers, *template.init_containers)
    candidates = [container for container in containers if container.name in names]
    if known and not candidates:
        candidates = [container for container in containers if match_image(container.image) == known]
    return next(iter(candidates), None)


def read_overrides(injector: Injector, template: PodTemplate, namespace: NamespaceMetadata | None) -> ResourceValues:
    """Return the resources that annotations give the sidecar. An empty value unsets a default."""
    inherited = namespace.annotations if namespace and injector.inherits_annotations else {}
    annotations = {**inherited, **template.annotations}
    return {field: annotations[key] for field, key in injector.annotations.items() if key in annotations}


def read_resources(template: PodTemplate, container: str) -> dict[ResourceField, str]:
    """Return the requests and limits of the *container* of *template*, as written."""
    values: dict[ResourceField, str] = {}
    for group in GROUPS:
        for fields in list_at(template.manifest, "spec", group):
            for part in ("requests", "limits") if fields["name"] == container else ():
                amounts = mapping_at(fields, "resources", part)
                values |= {ResourceField(part, name): str(amount) for name, amount in amounts.items()}
    return values


def is_quantity(text: str) -> bool:
    try:
        return parse_quantity(text) >= 0
    except ValueError:
        return False


def _plan_sidecar(cluster: Cluster, injector: Injector, written: PodTemplate, pod: PodTemplate) -> _Sidecar | None:
    """Return what *injector* adds to *pod* or changes in it, or None."""
    declared, present = find_sidecar(injector, written), find_sidecar(injector, pod)
    if declared and declared.image != injector.placeholder_image:
        return None
    overrides = read_overrides(injector, written, find_namespace(cluster, written.namespace))
    defaults = cluster.injection.resources.get(injector.container, injector.resources)
    values = {**({} if overrides and injector.annotations_replace else defaults), **overrides}
    current = read_resources(pod, present.name) if present else {}
    if declared:
        values |= current
    elif present:
        values = {**current, **overrides}
    values = {field: value for field, value in values.items() if is_quantity(value)}
    if present and _parse(values) == _parse(current):
        return None
    values = _with_api_defaults(cluster, written.namespace, values)
    if not (values or present):  # It would take no capacity, and only a guess would make quotas and HPAs miss requests.
        return None
    resources = tuple(sorted(values.items()))
    if present:
        return _Sidecar(present.name, present.image, "", resources)
    if written.annotations.get(injector.init_only, "").lower() in TRUE_WORDS:
        return _Sidecar(f"{injector.container}-init", injector.image, "initContainers", resources)
    if _is_native(cluster, injector, written):
        return _Sidecar(injector.container, injector.image, "initContainers", resources, is_native=True)
    return _Sidecar(injector.container, injector.image, "containers", resources)


def _is_native(cluster: Cluster, injector: Injector, template: PodTemplate) -> bool:
    choice = template.annotations.get(injector.native.annotation) if injector.native else None
    return choice != "false" if choice else injector.container in cluster.injection.native


def _parse(values: ResourceValues) -> dict[ResourceField, object]:
    return {field: parse_quantity(value) for field, value in values.items()}


def _with_api_defaults(cluster: Cluster, namespace: str, values: ResourceValues) -> dict[ResourceField, str]:
    """Add the defaults that the API server applies again after a webhook: a limit as the request, then LimitRanges."""
    limits = {ResourceField("requests", name): value for (part, name), value in values.items() if part == "limits"}
    completed = {**limits, **values}
    limit_ranges = [dict(obj) for obj in cluster.limit_ranges if object_namespace(obj) == namespace]
    if limit_ranges:
        container: Object = {"name": "sidecar", "resources": _as_resources(completed)}
        pod = {"metadata": {}, "spec": {"containers": [container]}}
        apply_limit_range_defaults(pod, sorted(limit_ranges, key=object_name))
        for part, amounts in container["resources"].items():
            completed |= {ResourceField(part, name): str(amount) for name, amount in amounts.items()}
    return completed


def _as_resources(values: ResourceValues) -> Object:
    resources: Object = {}
    for (part, name), value in values.items():
        resources.setdefault(part, {})[name] = value
    return resources


@lru_cache(maxsize=1 << 12)  # Templates are compared by identity and shared by identical pods.
def _with_sidecars(template: PodTemplate, sidecars: tuple[_Sidecar, ...]) -> PodTemplate:
    spec, added = dict(template.manifest["spec"]), list(template.assumed_containers)
    for name, image, group, values, is_native in sidecars:
        resources = _as_resources(dict(values))
        if group:
            container = {"name": name, "image": image, "imagePullPolicy": "IfNotPresent", "resources": resources}
            container["securityContext"], others = _RESTRICTED, spec.get(group) or ()
            spec[group] = [{**container, "restartPolicy": "Always"}, *others] if is_native else [*others, container]
            added.append(name)
            continue
        for listed in filter(spec.get, GROUPS):
            spec[listed] = [{**old, "resources": resources} if old["name"] == name else old for old in spec[listed]]
    return replace(with_containers(template, template.manifest["metadata"], spec), assumed_containers=tuple(added))
