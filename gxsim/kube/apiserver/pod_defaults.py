"""Defaulting functions for pod specs, as in ``pkg/apis/core/v1/defaults.go``.

They modify their argument, which is the private copy made by ``defaulting``.
"""

import math
from collections.abc import Iterator
from fractions import Fraction
from functools import lru_cache
from typing import Any

from gxsim.kube.apiserver.default_values import fill_defaults
from gxsim.kube.apiserver.pod_requests import container_quantities, containers, is_pod_level
from gxsim.util.units import Quantity, format_quantity, read_quantity

_PROBES = ("livenessProbe", "readinessProbe", "startupProbe")
_VOLUME_SOURCES = {
    "secret": "SecretVolumeSource",
    "configMap": "ConfigMapVolumeSource",
    "downwardAPI": "DownwardAPIVolumeSource",
    "projected": "ProjectedVolumeSource",
    "hostPath": "HostPathVolumeSource",
    "iscsi": "ISCSIVolumeSource",
}


def default_pod(pod: dict[str, Any]) -> None:
    """Set the defaults of a Pod, including those that a pod template does not get."""
    spec = pod["spec"]
    default_pod_spec(spec)
    spec.setdefault("enableServiceLinks", True)
    for container in containers(spec):
        _requests_from_limits(container)
        if spec.get("hostNetwork"):
            for port in container.get("ports") or ():
                port["hostPort"] = port.get("hostPort") or port.get("containerPort", 0)
    _pod_level_requests(spec)


def default_pod_spec(spec: dict[str, Any]) -> None:
    """Set the defaults shared by Pods and pod templates."""
    fill_defaults(spec, "PodSpec")
    spec.setdefault("securityContext", {})
    # The deprecated field mirrors the current one, or substitutes for it.
    account = spec.get("serviceAccountName") or spec.get("serviceAccount")
    if account:
        spec |= {"serviceAccountName": account, "serviceAccount": account}
    for container in containers(spec):
        _default_container(container)
    for volume in spec.get("volumes") or ():
        _default_volume(volume)
    for part in ("requests", "limits"):
        canonicalize_quantities(spec.get("resources"), part)
    canonicalize_quantities(spec, "overhead")


def pod_affinity_terms(spec: dict[str, Any]) -> Iterator[dict[str, Any]]:
    """Yield the required and preferred terms of the pod's affinity and anti-affinity."""
    for kind in ("podAffinity", "podAntiAffinity"):
        affinity = (spec.get("affinity") or {}).get(kind) or {}
        yield from affinity.get("requiredDuringSchedulingIgnoredDuringExecution") or ()
        for weighted in affinity.get("preferredDuringSchedulingIgnoredDuringExecution") or ():
            yield weighted.get("podAffinityTerm") or {}


def set_if_zero(target: dict[str, Any], field: str, value: Any) -> None:
    """Set a non-pointer *field* to *value* if it is absent or zero.

    Use ``setdefault`` for pointer fields, where 0 and false are meaningful.
    """
    if not target.get(field):
        target[field] = value


def canonicalize_quantities(target: dict[str, Any] | None, field: str) -> None:
    """Rewrite the quantities in ``target[field]`` in canonical form, rounding up to whole thousandths."""
    if target and target.get(field):
        target[field] = {name: _canonical(read_quantity(text)) for name, text in target[field].items()}


@lru_cache(maxsize=1 << 12)
def _canonical(quantity: Quantity) -> str:
    return format_quantity(Fraction(math.ceil(quantity.value * 1000), 1000), quantity.family)


def _default_container(container: dict[str, Any]) -> None:
    set_if_zero(container, "imagePullPolicy", default_image_pull_policy(container.get("image") or ""))
    fill_defaults(container, "Container")
    resources = container.setdefault("resources", {})
    canonicalize_quantities(resources, "requests")
    canonicalize_quantities(resources, "limits")
    for port in container.get("ports") or ():
        fill_defaults(port, "ContainerPort")
    for probe in (container[name] for name in _PROBES if container.get(name) is not None):
        fill_defaults(probe, "Probe")
        if probe.get("grpc") is not None:
            fill_defaults(probe["grpc"], "GRPCAction")
        _default_http_get(probe)
    for hook in (container.get("lifecycle") or {}).values():
        if isinstance(hook, dict):
            _default_http_get(hook)
    for variable in container.get("env") or ():
        _default_field_source(variable.get("valueFrom") or {})


def default_image_pull_policy(image: str) -> str:
    """Return the default pull policy: Always for ``:latest`` or no tag and digest, otherwise IfNotPresent."""
    name, _, digest = image.partition("@")
    _, colon, tag = name.rpartition("/")[2].partition(":")
    return "Always" if image and (tag == "latest" or not (colon or digest)) else "IfNotPresent"


def _default_http_get(handler: dict[str, Any]) -> None:
    if handler.get("httpGet") is not None:
        fill_defaults(handler["httpGet"], "HTTPGetAction")


def _default_field_source(source: dict[str, Any]) -> None:
    """Set the defaults of the downward API ``fieldRef`` or ``resourceFieldRef`` in *source*."""
    if source.get("fieldRef"):
        fill_defaults(source["fieldRef"], "ObjectFieldSelector")
    if source.get("resourceFieldRef"):
        source["resourceFieldRef"]["divisor"] = str(source["resourceFieldRef"].get("divisor", "0"))


def _default_volume(volume: dict[str, Any]) -> None:
    if not any(value is not None for field, value in volume.items() if field != "name"):
        volume["emptyDir"] = {}
    for kind, struct in _VOLUME_SOURCES.items():
        if volume.get(kind) is not None:
            fill_defaults(volume[kind], struct)
    if (volume.get("emptyDir") or {}).get("sizeLimit") is not None:
        volume["emptyDir"]["sizeLimit"] = str(volume["emptyDir"]["sizeLimit"])
    sources = [volume, *((volume.get("projected") or {}).get("sources") or ())]
    for source in sources:
        for file in (source.get("downwardAPI") or {}).get("items") or ():
            _default_field_source(file)
        if source.get("serviceAccountToken"):
            fill_defaults(source["serviceAccountToken"], "ServiceAccountTokenProjection")
    template = (volume.get("ephemeral") or {}).get("volumeClaimTemplate")
    if template:
        default_claim_spec(template["spec"])


def default_claim_spec(spec: dict[str, Any]) -> None:
    """Set the defaults in the spec of a PVC or PVC template."""
    fill_defaults(spec, "PersistentVolumeClaimSpec")
    canonicalize_quantities(spec.get("resources"), "requests")
    canonicalize_quantities(spec.get("resources"), "limits")


def _requests_from_limits(container: dict[str, Any]) -> None:
    """Default each missing request of *container* to its limit."""
    resources = container.get("resources") or {}
    requests = resources.get("requests") or {}
    missing = {name: text for name, text in (resources.get("limits") or {}).items() if name not in requests}
    if missing:
        resources["requests"] = requests | missing


def _pod_level_requests(spec: dict[str, Any]) -> None:
    """Default pod-level requests to the containers' total, or else to the pod-level limits.

    This applies only if the pod sets pod-level limits.
    """
    resources = spec.get("resources") or {}
    limits = resources.get("limits")
    if not limits:
        return
    requests = dict(resources.get("requests") or {})
    totals = {name: str(quantity) for name, quantity in container_quantities(spec, "requests").items()}
    for name, text in (*totals.items(), *limits.items()):
        if is_pod_level(name):
            requests.setdefault(name, text)
    resources["requests"] = requests
