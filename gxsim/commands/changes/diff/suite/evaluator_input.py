"""Decide whether ``survive`` would read the same on both sides of a change, so that neither needs an assessment.

Every edit counts, unless it is to a value that the evaluator sees only through a reader. Then the reader's results are
compared instead. That holds for the tag of an image, and for the variables of a program that gxsim does not know.
"""

from collections import Counter
from collections.abc import Iterable
from copy import deepcopy
from typing import Any

from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.derived_input import read_cluster, read_settings, runs_known_software
from gxsim.commands.changes.review.findings import Key
from gxsim.kube.apiserver.apply import apply_manifest
from gxsim.kube.apiserver.defaulting import default_fields
from gxsim.kube.datastores.deciding_values import read_deciding_values
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.pod import Container
from gxsim.util.nested_fields import field_at


def has_same_evaluator_input(change: ReviewedChange, *, with_zones: bool) -> bool:
    """Return True if the failure of a node, or also of a zone, does the same before and after *change*.

    False is inconclusive.
    """
    has_own_pods = change.rollout.is_given and change.sides.old.cluster is not change.sides.new.cluster
    if has_own_pods or change.changes_model:
        return False
    if read_settings(change.sides.old) != read_settings(change.sides.new):
        return False
    if not change.edits:
        return True
    if not change.is_restart or change.rollout.unready:  # the pods have another shape
        return False
    for key, (old, new) in change.edits.items():
        assert old is not None
        assert new is not None
        before, after = _as_stored(old, new)
        if _read_manifest(change.old, key, before) != _read_manifest(change.new, key, after):
            return False
        if _read_store_settings(change.old, key) != _read_store_settings(change.new, key):
            return False
        if _is_packed_by_restart(change, key, with_zones=with_zones):
            return False
    return read_cluster(change.old) == read_cluster(change.new)


def _as_stored(old: Document, new: Document) -> tuple[Any, Any]:
    """Return both versions of an object. A manifest that is applied to a live object states only some of its fields."""
    if old.is_live and not new.is_live:
        return default_fields(old.value), default_fields(apply_manifest(old.value, new.value))
    return old.value, new.value


def _read_manifest(side: ClusterView, key: Key, manifest: Any) -> Any:
    """Return a copy of the *manifest* of the workload *key* without the values that ``read_cluster`` stands for."""
    manifest = deepcopy(manifest)
    spec = field_at(manifest, *pod_spec_path(key[0])) or {}
    is_unknown_pod = not runs_known_software(side, key)
    for fields in (*(spec.get("containers") or ()), *(spec.get("initContainers") or ())):
        container = Container(name="", image=str(fields.get("image")))
        fields["image"] = container.image.rpartition("/")[0], container.image_name
        if is_unknown_pod and find_container_software(container) is None:
            fields.pop("env", None)
    return manifest


def _read_store_settings(side: ClusterView, key: Key) -> object:
    return read_deciding_values(side.workloads[key].workload.template, side.state.cluster.configurations)


def _is_packed_by_restart(change: ReviewedChange, key: Key, *, with_zones: bool) -> bool:
    """Return True if restarting the workload *key* of a snapshot puts half of its pods on one node, or all in one zone.

    Without a snapshot, ``survive`` places equal pods alike.
    """
    if not any(pod.node_name for pod in change.sides.old.cluster.pods):
        return False
    old, new = (side.state.pod_node[side.pods[key]].tolist() for side in (change.old, change.new))
    fullest_before, fullest = (max(Counter(nodes).values(), default=0) for nodes in (old, new))
    if fullest > fullest_before and 2 * fullest >= len(new):
        return True
    return with_zones and _count_zones(change.new, new) == 1 < _count_zones(change.old, old)


def _count_zones(side: ClusterView, nodes: Iterable[int]) -> int:
    return len({zone_of(side.state.nodes[node]) for node in nodes})
