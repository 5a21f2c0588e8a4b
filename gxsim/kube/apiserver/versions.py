"""Convert objects from removed API versions to the version that serves their kind today."""

from collections.abc import Callable, Mapping
from functools import lru_cache
from typing import Any

from gxsim.kube.apiserver.kinds import KINDS

Object = dict[str, Any]

_CURRENT = {
    ("storage.k8s.io", "CSIDriver"): "storage.k8s.io/v1",
    ("storage.k8s.io", "CSINode"): "storage.k8s.io/v1",
    ("storage.k8s.io", "CSIStorageCapacity"): "storage.k8s.io/v1",
} | {(kind.group, kind.name): kind.api_versions[0] for kind in KINDS.values()}
_NO_DEADLINE_S = 2**31 - 1


@lru_cache
def current_api_version(api_version: str, kind: str) -> str:
    """Return the ``apiVersion`` that serves *kind* today. Served versions and unknown kinds are unchanged."""
    group = api_version.rpartition("/")[0]
    if group == "extensions" and kind in KINDS:  # All of its kinds moved to other groups.
        group = KINDS[kind].group
    current = _CURRENT.get((group, kind), api_version)
    served = KINDS[kind].api_versions if kind in KINDS else (current,)
    return api_version if api_version in served else current


def convert_to_current_version(obj: Object) -> Object:
    """Convert *obj* to the current API version of its kind, dropping fields that no longer exist.

    The old version's defaults are filled in wherever the current version has a different one or none.
    """
    version, kind = str(obj["apiVersion"]), str(obj["kind"])
    current = current_api_version(version, kind)
    if current == version:
        return obj
    converted = {**obj, "apiVersion": current}
    convert = _CONVERSIONS.get(kind)
    if convert is not None:
        convert(converted, version)
    return converted


def _convert_workload(obj: Object, version: str) -> None:
    """Convert a Deployment, DaemonSet, ReplicaSet or StatefulSet from before ``apps/v1``, with its old defaults.

    A missing selector defaults to the template's labels, except in ``apps/v1beta2``. See ``SetDefaults_*`` of each
    version.
    """
    spec = obj["spec"] = _without(obj.get("spec"), "rollbackTo", "templateGeneration")
    labels = ((spec.get("template") or {}).get("metadata") or {}).get("labels")
    if labels and version != "apps/v1beta2":
        if spec.get("selector") is None:
            spec["selector"] = {"matchLabels": dict(labels)}
        metadata = obj.get("metadata") or {}
        obj["metadata"] = {**metadata, "labels": metadata.get("labels") or dict(labels)}
    if obj["kind"] == "Deployment" and version == "extensions/v1beta1":
        strategy = spec["strategy"] = dict(spec.get("strategy") or {})
        if strategy.get("type") in (None, "", "RollingUpdate"):
            configured = _non_null_fields(strategy.get("rollingUpdate"))
            strategy["rollingUpdate"] = {"maxSurge": 1, "maxUnavailable": 1} | configured
        if spec.get("progressDeadlineSeconds") is None:
            spec["progressDeadlineSeconds"] = _NO_DEADLINE_S
    on_delete_by_default = (("DaemonSet", "extensions/v1beta1"), ("StatefulSet", "apps/v1beta1"))
    if (obj["kind"], version) in on_delete_by_default and not (spec.get("updateStrategy") or {}).get("type"):
        spec["updateStrategy"] = {**(spec.get("updateStrategy") or {}), "type": "OnDelete"}


def _convert_pdb(obj: Object, version: str) -> None:
    """Convert a PDB. An empty selector matches no pods in ``policy/v1beta1`` but all pods in ``policy/v1``."""
    spec = obj["spec"] = dict(obj.get("spec") or {})
    selector = spec.get("selector")
    if isinstance(selector, dict) and not (selector.get("matchLabels") or selector.get("matchExpressions")):
        del spec["selector"]


def _convert_ingress(obj: Object, version: str) -> None:
    """Convert an Ingress, moving each backend into ``service`` and adding the now required ``pathType``."""
    spec = obj["spec"] = dict(obj.get("spec") or {})
    if spec.get("backend") is not None:
        spec["defaultBackend"] = _convert_backend(spec["backend"])
    spec.pop("backend", None)
    if spec.get("rules"):
        spec["rules"] = [_convert_rule(rule) for rule in spec["rules"]]


def _convert_rule(rule: Object) -> Object:
    if not rule.get("http"):
        return rule
    paths = []
    for path in rule["http"].get("paths") or ():
        backend = _convert_backend(path.get("backend") or {})
        paths.append({"pathType": "ImplementationSpecific", **_non_null_fields(path), "backend": backend})
    return {**rule, "http": {**rule["http"], "paths": paths}}


def _convert_backend(backend: Object) -> Object:
    """Convert an Ingress *backend* from ``serviceName`` and ``servicePort`` to the ``service`` field of v1."""
    if "serviceName" not in backend:
        return backend
    port = backend.get("servicePort")
    named = {"name": port} if isinstance(port, str) and not port.isdecimal() else {"number": int(port or 0)}
    service = {"name": backend["serviceName"], "port": named}
    return {**_without(backend, "serviceName", "servicePort"), "service": service}


def _convert_hpa(obj: Object, version: str) -> None:
    """Convert an ``autoscaling/v2beta1`` HPA's metrics. ``v2beta2`` already has the current shape."""
    if not version.endswith("v2beta1"):
        return
    spec = obj["spec"] = dict(obj.get("spec") or {})
    if spec.get("metrics"):
        spec["metrics"] = [
            {key: _convert_metric(key, value) if isinstance(value, dict) else value for key, value in metric.items()}
            for metric in spec["metrics"]
        ]


def _convert_metric(source: str, old: Object) -> Object:
    """Convert one v2beta1 metric source, such as ``resource: {name: cpu, targetAverageUtilization: 80}``."""
    new: Object = {key: old[key] for key in ("name", "container") if key in old}
    if "metricName" in old:
        selector = old.get("selector") or old.get("metricSelector")
        new["metric"] = {"name": old["metricName"]} | ({"selector": selector} if selector else {})
    if source == "object" and "target" in old:
        new["describedObject"] = old["target"]
    for name, kind, field in (
        ("targetAverageUtilization", "Utilization", "averageUtilization"),
        ("targetAverageValue", "AverageValue", "averageValue"),
        ("averageValue", "AverageValue", "averageValue"),
        ("targetValue", "Value", "value"),
    ):
        if old.get(name) is not None:
            new["target"] = {"type": kind, field: old[name]}
            break
    return new


def _convert_runtime_class(obj: Object, version: str) -> None:
    """Convert a RuntimeClass, moving the fields of a ``node.k8s.io/v1alpha1`` spec to the top level."""
    spec = obj.pop("spec", None) or {}
    if spec.get("runtimeHandler"):
        obj["handler"] = spec["runtimeHandler"]
    obj.update({key: spec[key] for key in ("overhead", "scheduling") if key in spec})


def _non_null_fields(mapping: Mapping[str, Any] | None) -> Object:
    return {key: value for key, value in (mapping or {}).items() if value is not None}


def _without(mapping: Mapping[str, Any] | None, *names: str) -> Object:
    return {key: value for key, value in (mapping or {}).items() if key not in names}


_CONVERSIONS: dict[str, Callable[[Object, str], None]] = {
    "DaemonSet": _convert_workload,
    "Deployment": _convert_workload,
    "HorizontalPodAutoscaler": _convert_hpa,
    "Ingress": _convert_ingress,
    "PodDisruptionBudget": _convert_pdb,
    "ReplicaSet": _convert_workload,
    "RuntimeClass": _convert_runtime_class,
    "StatefulSet": _convert_workload,
}
