"""Read how many pods a gang needs to start."""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.apiserver.admission_context import object_namespace
from gxsim.model.k8s.job import GANG_MINIMUM_KEYS, PodGroup
from gxsim.util.nested_fields import field_at


def parse_pod_group(obj: Mapping[str, Any]) -> PodGroup | None:
    """Convert *obj* if it is a PodGroup with a ``minMember``."""
    if obj["kind"] != "PodGroup" or not isinstance(min_member := field_at(obj, "spec", "minMember"), int):
        return None
    return PodGroup(namespace=object_namespace(obj), name=str(field_at(obj, "metadata", "name")), min_member=min_member)


def parse_gang_minimum(*labels_and_annotations: Mapping[str, str]) -> int | None:
    """Return the first minimum that the labels and annotations of a workload or its pods give, or None."""
    for entries in labels_and_annotations:
        for key in GANG_MINIMUM_KEYS:
            if key in entries and (value := str(entries[key])).isdecimal():
                return int(value)
    return None
