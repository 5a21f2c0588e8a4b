"""Apply a manifest to a live object, ignoring semantically equal fields, and validate the resulting update."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.merge import last_applied, three_way_merge
from gxsim.kube.apiserver.schema import pointers, structs
from gxsim.kube.apiserver.validation.updates import update_violations
from gxsim.util.units import read_quantity
lazy from gxsim.kube.apiserver.redaction import keep_redactions

Object = dict[str, Any]


def normalize_for_comparison(value: Any, kind: str, *, spelled: bool = False) -> Any:
    """Normalize *value*, of the schema type *kind*, so that semantically equal objects compare equal.

    Empty lists and maps are dropped, as are zero values of non-pointer fields (``omitempty``). Quantities become
    numbers, as with apiequality.Semantic in k8s.io/apimachinery/pkg/api/equality. With *spelled* they become canonical
    strings instead, for controllers that compare revisions byte by byte.
    """
    if value is None or kind == "any":
        return value
    if kind.startswith("["):
        return [normalize_for_comparison(inner, kind[1:-1], spelled=spelled) for inner in value]
    if kind.startswith("{"):
        return {name: normalize_for_comparison(inner, kind[1:-1], spelled=spelled) for name, inner in value.items()}
    if kind in structs():
        return _normalize_fields(value, kind, spelled=spelled)
    if kind == "quantity":
        quantity = read_quantity(value)
        return str(quantity) if spelled and quantity.value else quantity.value
    return value


def _normalize_fields(value: Mapping[str, Any], struct: str, *, spelled: bool) -> dict[str, Any]:
    """Normalize each field of the API *struct*, dropping nulls and the empty values of non-pointer fields."""
    fields = {}
    for name, inner in value.items():
        kind = structs()[struct].get(name, "any")
        part = normalize_for_comparison(inner, kind, spelled=spelled)
        if part or (part is not None and (kind == "any" or (struct, name) in pointers())):
            fields[name] = part
    return fields


# These controllers compare revisions byte by byte, so 128Mi differs from 134217728 (EqualRevision in kubernetes
# pkg/controller/history/controller_history.go, Match in pkg/controller/daemon/update.go). Deployments compare amounts.
BYTEWISE_REVISION_KINDS = ("DaemonSet", "StatefulSet")


def apply_manifest(live: Object, manifest: Object) -> Object:
    """Return the object that results from applying *manifest* to *live*, whose kind must be in the schema.

    Semantically equal fields keep their live form, so they start no rollout. The status never changes except on a Node,
    where users may want to try other capacities. A credential that is redacted in *live* counts as unchanged.
    """
    kind, before = live["kind"], default_fields(live)
    changed = three_way_merge(before, manifest)
    if kind == "Node" and manifest.get("status"):
        changed["status"] = {**(live.get("status") or {}), **manifest["status"]}
    if kind == "Service":
        changed = drop_type_dependent_fields(before, changed)
    after = default_fields(changed)
    if after != before:
        after = keep_redactions(before, after, last_applied(before))
        after = _keep_equivalent_fields(before, after, kind, spelled=kind in BYTEWISE_REVISION_KINDS)
    return live if after == before else after


def validate_update(live: Object, changed: Object) -> list[FieldError]:
    """Return the violations of updating *live* to *changed*, with messages that omit object dumps."""
    violations = update_violations(default_fields(live), default_fields(changed))
    return [replace(violation, message=violation.detail or violation.message) for violation in violations]


def _keep_equivalent_fields(before: Object, after: Object, struct: str, *, spelled: bool) -> Object:
    """Return *after*, keeping the form from *before* for every field that is semantically unchanged."""
    old, new = (normalize_for_comparison(value, struct, spelled=spelled) for value in (before, after))
    result: Object = {}
    for name in {**before, **after}:
        part = structs()[struct].get(name, "")
        if old.get(name) == new.get(name):
            if name in before:
                result[name] = before[name]
        elif name == "spec" and name in before and name in after and part in structs():
            result[name] = _keep_equivalent_fields(before[name], after[name], part, spelled=spelled)
        elif name in after:
            result[name] = after[name]
    return result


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
