"""Report fields that a live object keeps although its manifest omits them.

Webhooks and operators also write to live objects, and a snapshot rarely includes Helm's last release. Without a record
of who set a field, gxsim keeps it and says so.
"""

from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.kube.apiserver.apply import normalize_for_comparison
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.apiserver.merge import last_applied
from gxsim.model.k8s.cluster import POD_REPLACING_KINDS
from gxsim.util.nested_fields import mapping_at
from gxsim.util.units import listed

Object = Mapping[str, Any]

# Pod spec fields that decide where a pod can run and that the API server never defaults.
_PLACEMENT_FIELDS = (
    *("nodeName", "nodeSelector", "affinity", "tolerations", "topologySpreadConstraints"),
    *("priorityClassName", "runtimeClassName", "hostNetwork"),
)
# Volume sources whose data or path exists only on some nodes.
_NODE_BOUND_SOURCES = ("persistentVolumeClaim", "ephemeral", "hostPath")


def describe_kept_fields(live: Object, manifest: Object, after: Object, *, autoscaled: bool) -> str:
    """Describe the fields of *live* that survive applying *manifest* but that Helm might remove. Return "" if none do.

    *after* is the merged object. Only fields that affect the replica count or placement are reported, and replicas are
    ignored if the workload is *autoscaled*. ``kubectl apply`` removes what it applied before. ``helm upgrade`` removes
    what the last release had (``createPatch`` in helm pkg/kube/client.go), which only ``managedFields`` reveal.
    """
    if live["kind"] not in POD_REPLACING_KINDS or last_applied(live) is not None:
        return ""
    written, stored = (default_fields(dict(obj)) for obj in (manifest, after))
    if written["spec"] == stored["spec"]:
        return ""
    old, new = (normalize_for_comparison(obj, live["kind"])["spec"] for obj in (written, stored))
    names = [] if autoscaled or old.get("replicas") == new.get("replicas") else ["replicas"]
    names += _kept_pod_fields(mapping_at(old, "template", "spec"), mapping_at(new, "template", "spec"))
    if not names:
        return ""
    return (
        f"keeps {listed(names)} although the manifest omits it, as kubectl apply does; to simulate helm upgrade, "
        "take the snapshot with --show-managed-fields"
    )


def _kept_pod_fields(manifest: Object, after: Object) -> Iterator[str]:
    """Yield the placement fields, containers and volumes that the pod spec *after* has beyond *manifest*."""
    yield from (name for name in _PLACEMENT_FIELDS if after.get(name) != manifest.get(name))
    for field in ("initContainers", "containers"):
        known = {container.get("name"): container for container in manifest.get(field) or ()}
        for container in after.get(field) or ():
            if container.get("name") not in known:
                yield f"container {container['name']}"
            elif container.get("resources") != known[container.get("name")].get("resources"):
                yield f"resources of container {container['name']}"
    volumes = {volume.get("name") for volume in manifest.get("volumes") or ()}
    for volume in after.get("volumes") or ():
        if volume.get("name") not in volumes and any(source in volume for source in _NODE_BOUND_SOURCES):
            yield f"volume {volume['name']}"
