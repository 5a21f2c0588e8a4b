"""Decide whether a field that gxsim drops or guesses can change an answer.

Two versions of an object conflict unless their differences are known to be harmless. Placeholders are far more common,
and mostly stand for hosts, tags and passwords, so one counts only in a field that decides about capacity or placement.
"""

import re
from collections.abc import Mapping, Sequence
from typing import Any, NamedTuple

from gxsim.loader.files.declared_pods import find_possible_server
from gxsim.loader.files.problems import NOT_ON_PLACEMENT, SPARED_BY_KIND
from gxsim.model.base.notes import LOCAL_ACTIONS, Action
from gxsim.model.base.origin import FieldPath
from gxsim.model.catalogue.injectors import INJECTORS
from gxsim.model.k8s.cluster import RUNNING_KINDS
from gxsim.util.nested_fields import field_at, find_differences, text_at

ALL_ACTIONS = ~Action.NONE
RELEASE_KINDS = frozenset({"HelmRelease", "Kustomization", "Application", "ApplicationSet"})
_PLACEMENT_KINDS = frozenset(
    {*RUNNING_KINDS, *RELEASE_KINDS, "Job", "CronJob", "Node", "NodePool", "PriorityClass", "RuntimeClass"}
    | {"PersistentVolumeClaim", "PersistentVolume", "StorageClass", "ResourceQuota", "LimitRange"}
    | {"HorizontalPodAutoscaler", "VerticalPodAutoscaler", "ScaledObject", "HTTPScaledObject"}
)
# Neither the scheduler nor the dependencies look at these fields.
_COSMETIC_FIELDS = frozenset({"imagePullPolicy", "imagePullSecrets", "revisionHistoryLimit", "description"})
_EXPOSURE_FIELDS = frozenset({"type", "nodePort", "loadBalancerIP", "tls", "host"})  # of Services and Ingresses
# These tell what a container runs and calls, but not where it fits.
_PROGRAM_FIELDS = frozenset(
    {"image", "command", "args", "env", "envFrom", "livenessProbe", "readinessProbe", "startupProbe"}
)
_OWN_METADATA = re.compile(r"is-default-class|paused-replicas|hibernation|^gxsim/")  # keys that gxsim reads
_NAMESPACE_RULE = re.compile(r"pod-security\.kubernetes\.io/enforce$|inject|istio\.io/rev|node-selector")
_SIDECAR_SIZES = frozenset(*injector.annotations.values() for injector in INJECTORS if injector.inherits_annotations)
_LENIENT_VALUES = ("", "privileged", "disabled", "false")

_FREE_TEXT_FIELDS = frozenset({"annotations", "labels", "args", "command", "env", "image"})
_DECISIVE_PARENTS = frozenset(
    {"resources", "requests", "limits", "hard", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints"}
)
# The name of a field, Helm value or variable, in lower case and without separators.
_DECISIVE_NAME = re.compile(
    r".*(replicas|replicacount|instances|cpu|memory|minavailable|maxunavailable)"
    r"|count|shards|parallelism|enabled|nodename|priorityclassname|runtimeclassname"
)


class Conflict(NamedTuple):
    """The *path* of a field in which two versions of an object differ, and the actions that it *spares*."""

    path: FieldPath
    spares: Action


def find_spared_actions(obj: Mapping[str, Any]) -> Action:
    """Return the actions whose outcome does not depend on the spec of *obj*."""
    kind = text_at(obj, "kind")
    if kind in SPARED_BY_KIND:
        return SPARED_BY_KIND[kind]
    if kind.endswith("Route"):
        return NOT_ON_PLACEMENT
    is_custom = "." in text_at(obj, "apiVersion")
    return LOCAL_ACTIONS if kind in _PLACEMENT_KINDS or (is_custom and find_possible_server(obj)) else ALL_ACTIONS


def find_conflict(dropped: Mapping[str, Any], used: Mapping[str, Any]) -> Conflict | None:
    """Return the difference between two versions of an object that can change the most answers, if any can."""
    if used.get("kind") == "Namespace":
        return _find_dropped_namespace_rule(dropped, used)
    if used.get("kind") == "ConfigMap":  # Flux may substitute its entries into manifests, or pass them to a chart
        entries = {"data": dropped.get("data")}, {"data": used.get("data")}
        if conflict := find_dropped_value(*entries):
            return conflict
    spares = find_spared_actions(dropped) & find_spared_actions(used)
    paths = [path for path in find_differences(dropped, used) if not _is_harmless(dropped, used, path)]
    if spares == ALL_ACTIONS or not paths:
        return None
    for path in paths:
        if _PROGRAM_FIELDS.isdisjoint(path) or used.get("kind") in RELEASE_KINDS:
            return Conflict(path, spares)
    return Conflict(paths[0], spares | NOT_ON_PLACEMENT)


def find_dropped_value(dropped: Any, used: Any) -> Conflict | None:
    """Return a decisive setting of the Helm values *dropped* that the values *used* change or lack."""
    for path in find_differences(dropped, used):
        if is_decisive(path) and field_at(dropped, *path) not in (None, {}, []):
            return Conflict(path, LOCAL_ACTIONS)
    return None


def is_decisive(path: Sequence[str | int]) -> bool:
    """Return True if the field or Helm value at *path* decides how many pods run, where, or what they request."""
    names = [step for step in path if isinstance(step, str)]
    if not names or names[-1] == "storage" or not _FREE_TEXT_FIELDS.isdisjoint(names):
        return False
    name = re.sub(r"[^a-z]", "", names[-1].lower())
    return not _DECISIVE_PARENTS.isdisjoint(names) or bool(_DECISIVE_NAME.fullmatch(name))


def _find_dropped_namespace_rule(dropped: Mapping[str, Any], used: Mapping[str, Any]) -> Conflict | None:
    """Find a label or annotation by which only the *dropped* Namespace would reject or change pods."""
    for path in find_differences(dropped, used):
        is_rule = _NAMESPACE_RULE.search(str(path[-1])) or path[-1] in _SIDECAR_SIZES
        if is_rule and text_at(dropped, *path).lower() not in _LENIENT_VALUES:
            return Conflict(path, LOCAL_ACTIONS)
    return None


def _is_harmless(dropped: Mapping[str, Any], used: Mapping[str, Any], path: FieldPath) -> bool:
    kind = used.get("kind")
    is_empty = path[-1] in _DECISIVE_PARENTS and not (field_at(dropped, *path) or field_at(used, *path))
    if is_empty or path[0] == "apiVersion":
        return True
    if path[0] in ("metadata", "status") and kind != "Node":
        is_selected = kind == "Pod" and "labels" in path
        return not (is_selected or _OWN_METADATA.search(str(path[-1])))
    if path[-1] == "image":
        return _without_tag(text_at(dropped, *path)) == _without_tag(text_at(used, *path))
    is_exposure = kind in ("Service", "Ingress") and not _EXPOSURE_FIELDS.isdisjoint(path)
    return is_exposure or not _COSMETIC_FIELDS.isdisjoint(path)


def _without_tag(image: str) -> str:
    return re.sub(r"(:[^/@]*)?(@.*)?$", "", image)
