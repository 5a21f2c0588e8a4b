"""Keep what a snapshot needs to know about node pools, and nothing else. A node class may hold secrets in userData."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any

from msgspec.json import encode

from gxsim.commands.inputs.snapshot.custom_resources import select_fields
from gxsim.commands.inputs.snapshot.saved_dependencies import with_metadata
from gxsim.commands.inputs.snapshot.values import Context, labels, name
from gxsim.loader.node_pools.autoscalers import SAVED_SETTINGS, identify_autoscaler
from gxsim.loader.node_pools.karpenter import is_karpenter_object
from gxsim.loader.node_pools.node_groups import (
    STATUS_NAME,
    GroupSize,
    find_groups,
    is_group_of,
    is_status,
    parse_nodes_flag,
    parse_status,
    short_group_name,
)
from gxsim.loader.objects.objects import parse_node
from gxsim.model.k8s.node_pool import Scaler

Object = Mapping[str, Any]
_METADATA = dict.fromkeys(("name", "namespace", "uid", "creationTimestamp", "labels"))
_CONDITIONS = {"conditions": dict.fromkeys(("type", "status", "lastTransitionTime"))}
_NODE_CLASS = {
    "spec": {
        "kubelet": dict.fromkeys(("maxPods", "kubeReserved", "systemReserved", "evictionHard")),
        "blockDeviceMappings": {"deviceName": None, "rootVolume": None, "ebs": {"volumeSize": None}},
        "ephemeralStorage": {"size": None},
        "amiFamily": None,
        "amiSelectorTerms": {"alias": None},
    },
    "status": {"subnets": {"zone": None}},
}
# The saved fields by kind. None keeps a whole value, and a mapping also applies to each element of a list.
_SAVED_FIELDS: Mapping[str, Mapping[str, Any]] = {
    "NodePool": {
        "spec": {
            **dict.fromkeys(("limits", "weight", "replicas", "disruption")),
            "template": {
                "metadata": {"labels": None},
                "spec": dict.fromkeys(
                    ("requirements", "taints", "startupTaints", "nodeClassRef", "expireAfter", "terminationGracePeriod")
                ),
            },
        },
        "status": _CONDITIONS,
    },
    "NodeClaim": {"status": _CONDITIONS},
    "EC2NodeClass": _NODE_CLASS,
    "NodeClass": _NODE_CLASS,
    "ConfigMap": {"data": {"status": None}},
}


def is_pool_object(obj: Object) -> bool:
    """Return True for Karpenter's objects and for cluster-autoscaler's status."""
    return is_karpenter_object(obj) or is_status(obj)


def reduce_pool_object(obj: Object) -> dict[str, Any]:
    """Return the fields of a pool object that gxsim reads."""
    fields = {"apiVersion": None, "kind": None, "metadata": _METADATA, **_SAVED_FIELDS[obj["kind"]]}
    reduced: dict[str, Any] = select_fields(obj, fields)
    return reduced


# ---- anonymised snapshots


def with_saved_settings(obj: dict[str, Any]) -> dict[str, Any]:
    """Return *obj* with the version and flags of the autoscaler that its pods run, if any, in an annotation."""
    if obj["kind"] not in ("Pod", "ReplicaSet", "Deployment"):
        return obj
    pod = obj if obj["kind"] == "Pod" else (obj.get("spec") or {}).get("template") or {}
    if (program := _identify(pod)) is None:
        return obj
    scaler, version, flags = program
    settings = (f"--{flag}={''.join(values[-1].split())}" for flag, values in flags.items())
    saved = " ".join([scaler, ".".join(map(str, version)) if version else "unknown", *settings])
    pod = with_metadata({**pod, "metadata": pod.get("metadata") or {}}, annotations={SAVED_SETTINGS: saved})
    return pod if obj["kind"] == "Pod" else {**obj, "spec": {**obj["spec"], "template": pod}}


def _identify(pod: Object) -> tuple[Scaler, tuple[int, int] | None, dict[str, list[str]]] | None:
    return identify_autoscaler((pod.get("metadata") or {}).get("annotations") or {}, pod.get("spec") or {})


def anonymise_status(objects: Sequence[Object], context: Context) -> list[dict[str, Any]]:
    """Return one status ConfigMap with the node groups of *objects*, or none if these do not list any.

    Pseudonyms do not follow the providers' naming conventions, so each group gets the labels of its nodes.
    """
    statuses = [obj for obj in objects if is_status(obj)]
    sizes = {size.name: size for obj in statuses for size in parse_status(obj)}
    sizes = {size.name: size for size in _sizes_in_flags(objects, has_status=bool(sizes))} | sizes
    if not (sizes or statuses):
        return []
    groups = find_groups([parse_node(obj) for obj in objects if (obj["kind"], obj.get("apiVersion")) == ("Node", "v1")])
    entries = []
    for size in sizes.values():
        selector = next((pool.node_selector for pool, members in groups if is_group_of(size, pool, members)), {})
        counts = {} if size.registered is None else {"nodeCounts": {"registered": {"total": size.registered}}}
        health = {"minSize": size.min_nodes, "maxSize": size.max_nodes, "cloudProviderTarget": size.target, **counts}
        entries.append(
            {
                "name": name(size.name if selector else short_group_name(size.name), context),
                "nodeSelector": labels(selector, context),
                "health": health,
                "scaleUp": {"status": "Backoff" if size.is_backing_off else "NoActivity"},
            }
        )
    metadata = {"name": STATUS_NAME, "namespace": "kube-system", "uid": "0"}
    status = encode({"nodeGroups": entries}).decode()
    return [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"status": status}}]


def _sizes_in_flags(objects: Sequence[Object], *, has_status: bool) -> Iterator[GroupSize]:
    """Yield the groups in cluster-autoscaler's ``--nodes`` flags, unless they are only some of all groups."""
    for obj in (obj for obj in objects if obj["kind"] == "Deployment"):
        _, _, flags = _identify((obj.get("spec") or {}).get("template") or {}) or (None, None, {})
        if has_status or "node-group-auto-discovery" not in flags:
            yield from filter(None, map(parse_nodes_flag, flags.get("nodes", ())))
