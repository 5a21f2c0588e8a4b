"""The cluster objects and API server flags that admission depends on."""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass, field
from typing import Any

from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.util.grouping import group_by

Object = dict[str, Any]

# Every API server creates these, and users cannot define them.
SYSTEM_PRIORITIES = {"system-cluster-critical": 2_000_000_000, "system-node-critical": 2_000_001_000}


@dataclass(frozen=True, slots=True, kw_only=True)
class AdmissionContext:
    """The classes, policies and flags that default or reject an object.

    The toleration seconds are the flags ``--default-not-ready-toleration-seconds`` and
    ``--default-unreachable-toleration-seconds``. ``ip_families`` derives from ``--service-cluster-ip-range``, and
    ``node_ports`` is ``--service-node-port-range``. If either is None, any value is accepted.
    """

    storage_classes: tuple[Object, ...] = ()
    priority_classes: tuple[Object, ...] = ()
    runtime_classes: tuple[Object, ...] = ()
    ingress_classes: tuple[Object, ...] = ()
    limit_ranges: tuple[Object, ...] = ()
    namespaces: Mapping[str, Mapping[str, str]] = field(default_factory=dict)  # Labels by namespace.
    server_minor: int | None = None  # Minor Kubernetes version; None means the newest.
    # (namespace, name) pairs, or None if unknown, in which case all are assumed to exist.
    service_accounts: frozenset[tuple[str, str]] | None = None
    not_ready_toleration_s: int = 300
    unreachable_toleration_s: int = 300
    tolerates_extended_resources: bool = False  # True if the ExtendedResourceToleration plugin is enabled.
    ip_families: tuple[str, ...] | None = None
    node_ports: tuple[int, int] | None = None
    taken_node_ports: frozenset[int] = frozenset()  # Allocated to existing Services.

    def limit_ranges_in(self, namespace: str) -> list[Object]:
        """Return the LimitRanges in *namespace*, sorted by name."""
        ranges = [obj for obj in self.limit_ranges if object_namespace(obj) == namespace]
        return sorted(ranges, key=object_name)

    def priority_class(self, name: str) -> Object | None:
        """Return the PriorityClass *name*, or the lowest global default if *name* is empty. Return None if missing."""
        if name:
            if name in SYSTEM_PRIORITIES:
                return {"metadata": {"name": name}, "value": SYSTEM_PRIORITIES[name]}
            return _find_by_name(self.priority_classes, name)
        defaults = [obj for obj in self.priority_classes if obj.get("globalDefault")]
        return min(defaults, key=lambda obj: int(obj.get("value", 0)), default=None)

    def runtime_class(self, name: str) -> Object | None:
        """Return the RuntimeClass *name*, or None."""
        return _find_by_name(self.runtime_classes, name)

    def default_ingress_class(self) -> str | None:
        """Return the name of the default IngressClass."""
        return _default_class(self.ingress_classes, "ingressclass.kubernetes.io/is-default-class")


def build_admission_context(objects: Iterable[Object]) -> AdmissionContext:
    """Build a context from the cluster's *objects*, with default API server flags."""
    by_kind = group_by(objects, lambda obj: str(obj.get("kind")))
    return AdmissionContext(
        storage_classes=tuple(by_kind["StorageClass"]),
        priority_classes=tuple(by_kind["PriorityClass"]),
        runtime_classes=tuple(by_kind["RuntimeClass"]),
        ingress_classes=tuple(by_kind["IngressClass"]),
        limit_ranges=tuple(by_kind["LimitRange"]),
    )


def missing_priority_class(name: str, known: Collection[str]) -> str | None:
    """Return the admission error if the PriorityClass *name* certainly does not exist, otherwise None.

    *known* holds the class names in the input. Every cluster has the system classes, so the list is considered complete
    only if it includes them.
    """
    if not name or name in known or not SYSTEM_PRIORITIES.keys() <= set(known):
        return None
    return f"no PriorityClass with name {name} was found"  # plugin/pkg/admission/priority/admission.go, admitPod


def object_name(obj: Mapping[str, Any]) -> str:
    """Return the object's name, or an empty string if it has none."""
    return str((obj.get("metadata") or {}).get("name") or "")


def object_namespace(obj: Mapping[str, Any]) -> str:
    """Return the object's namespace, or ``default`` if it has none."""
    return str((obj.get("metadata") or {}).get("namespace") or DEFAULT_NAMESPACE)


def _find_by_name(objects: Iterable[Object], name: str) -> Object | None:
    return next((obj for obj in objects if object_name(obj) == name), None)


def find_default_storage_class(objects: Iterable[Mapping[str, Any]]) -> str | None:
    """Return the name of the default among the StorageClasses *objects*, or None. The newest wins.

    Source: GetDefaultClass in kubernetes pkg/volume/util/storageclass.go.
    """
    annotations = ("storageclass.kubernetes.io/is-default-class", "storageclass.beta.kubernetes.io/is-default-class")
    return _default_class(objects, *annotations)


def _default_class(objects: Iterable[Mapping[str, Any]], *annotations: str) -> str | None:
    """Return the name of the class that one of *annotations* marks as the default, or None."""
    marked = []
    for obj in objects:
        values = (obj.get("metadata") or {}).get("annotations") or {}
        if "true" in map(values.get, annotations):
            marked.append(obj)
    # Two stable sorts: newest first, with ties by name.
    marked.sort(key=object_name)
    marked.sort(key=lambda obj: str(obj["metadata"].get("creationTimestamp") or ""), reverse=True)
    return object_name(marked[0]) if marked else None
