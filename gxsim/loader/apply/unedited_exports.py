"""Tell an unedited export of a workload, which records a state, from an edited one, which is a manifest.

The status of an unedited export matches its spec. An edit changes the spec but not the server's counters. The
generation increases with each spec change (PrepareForUpdate in kubernetes pkg/registry/apps/deployment/strategy.go),
and the revision with each pod template change.
"""

from collections.abc import Mapping
from typing import Any

from gxsim.kube.decode.pods import epoch_s

KINDS_WITH_GENERATION = ("Deployment", "StatefulSet", "DaemonSet", "ReplicaSet")

Object = Mapping[str, Any]


def is_unedited(workload: Object) -> bool:
    """Return True if the status of *workload* matches its spec. Without ``observedGeneration`` the result is False."""
    spec, status = workload.get("spec") or {}, workload.get("status") or {}
    if not isinstance(spec, Mapping) or not isinstance(status, Mapping):
        return False  # the object is rejected when it is parsed
    observed = status.get("observedGeneration")
    is_current = observed is not None and observed == workload["metadata"].get("generation")
    return is_current and ("replicas" not in spec or spec["replicas"] == (status.get("replicas") or 0))


def is_earlier_state(workload: Object, other: Object) -> bool:
    """Return True if *workload* is an unedited, earlier state of *other*, or an older object of the same name."""
    if workload["kind"] not in KINDS_WITH_GENERATION or not is_unedited(workload):
        return False
    metadata, other_metadata = workload["metadata"], other["metadata"]
    if metadata.get("uid") != other_metadata.get("uid"):
        return (epoch_s(metadata.get("creationTimestamp")) or 0.0) < (
            epoch_s(other_metadata.get("creationTimestamp")) or 0.0
        )
    if metadata["generation"] >= (other_metadata.get("generation") or 0):
        return False
    has_same_template = (workload.get("spec") or {}).get("template") == (other.get("spec") or {}).get("template")
    return has_same_template or _revision(workload) != _revision(other)


def _revision(workload: Object) -> str:
    """Return the revision of the workload's pod template, or "" if it records none."""
    annotations, status = workload["metadata"].get("annotations") or {}, workload.get("status") or {}
    revision_keys = ("deployment.kubernetes.io/revision", "deprecated.daemonset.template.generation")
    return str(
        status.get("updateRevision") or next((annotations[name] for name in revision_keys if name in annotations), "")
    )
