"""Clear the Service fields that no longer apply after its type changes."""

from collections.abc import Callable, Mapping
from typing import Any

Object = dict[str, Any]


def _needs_cluster_ip(spec: Mapping[str, Any]) -> bool:
    return spec.get("type") != "ExternalName"


def _has_node_ports(spec: Mapping[str, Any]) -> bool:
    return spec.get("type") in ("NodePort", "LoadBalancer")


def _is_externally_accessible(spec: Mapping[str, Any]) -> bool:
    return _has_node_ports(spec) or (_needs_cluster_ip(spec) and bool(spec.get("externalIPs")))


def _is_load_balancer(spec: Mapping[str, Any]) -> bool:
    return spec.get("type") == "LoadBalancer"


def _has_health_port(spec: Mapping[str, Any]) -> bool:
    """Return True if a Service with this *spec* needs a ``healthCheckNodePort``."""
    return _is_load_balancer(spec) and spec.get("externalTrafficPolicy") == "Local"


TYPE_DEPENDENT_FIELDS: Mapping[str, Callable[[Mapping[str, Any]], bool]] = {
    **dict.fromkeys(("clusterIP", "clusterIPs", "ipFamilies", "ipFamilyPolicy"), _needs_cluster_ip),
    "externalTrafficPolicy": _is_externally_accessible,
    "allocateLoadBalancerNodePorts": _is_load_balancer,
    "loadBalancerClass": _is_load_balancer,
    "healthCheckNodePort": _has_health_port,
}


def drop_type_dependent_fields(before: Object, after: Object) -> Object:
    """Return the Service *after* without the unchanged fields that only its old type in *before* used.

    See dropTypeDependentFields in kubernetes pkg/registry/core/service/strategy.go.
    """
    old, new = before.get("spec") or {}, after.get("spec") or {}
    obsolete = {name for name, is_needed in TYPE_DEPENDENT_FIELDS.items() if is_needed(old) and not is_needed(new)}
    spec = {name: value for name, value in new.items() if name not in obsolete or value != old.get(name)}
    if _has_node_ports(old) and not _has_node_ports(new) and _node_ports(old) >= _node_ports(new):
        spec["ports"] = [{name: value for name, value in port.items() if name != "nodePort"} for port in spec["ports"]]
    return {**after, "spec": spec}


def _node_ports(spec: Mapping[str, Any]) -> set[int]:
    return {port["nodePort"] for port in spec.get("ports") or () if port.get("nodePort")}
