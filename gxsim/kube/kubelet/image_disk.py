"""Check that a node's disk holds the images that its pods use. The scheduler does not check this.

Sizes come from the ``status.images`` of all nodes, and an image that no node lists counts as empty. Unused images do
not count, because the kubelet collects them. The API does not show which layers images share, so each counts in full.
"""

from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass

import numpy as np
from msgspec import Struct

from gxsim.kube.state import PHASE_RUNNING, PODS, ClusterState
from gxsim.model.k8s.image_names import full_image_name
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import human_bytes


@dataclass(frozen=True, slots=True)
class ImageSizes:
    """The size of each image that a node lists, by full name, and the sum over the distinct images."""

    by_name: Mapping[str, int]
    total_bytes: int


class ImageSizeCache(Struct):
    """State record that caches the image sizes, which copies of the state share."""

    sizes: ImageSizes | None = None
    largest_pod_bytes: int = 0  # The most that the images of one pod take, among the first ``templates``.
    templates: int = 0


def has_small_disks(state: ClusterState) -> bool:
    """Return True if some node could not hold all known images at once. Otherwise disk limits no pod."""
    total_bytes = _image_sizes(state).total_bytes
    return any(0 < _disk_bytes(node) < total_bytes for node in state.nodes)


def build_image_index(state: ClusterState) -> None:
    """Measure the images of all templates once, so that no copy of *state* has to."""
    if has_small_disks(state):
        _largest_pod_bytes(state)


def explain_disk_shortage(
    state: ClusterState, template: PodTemplate, node: int, *, ignored_pods: Collection[int] = ()
) -> str:
    """Describe why *node* has no disk for the images of *template*, beside those of its pods; "" if they fit."""
    disk_bytes, sizes = _disk_bytes(state.nodes[node]), _image_sizes(state)
    if not 0 < disk_bytes < sizes.total_bytes:
        return ""
    pod_count = state.requested.item(node, PODS)
    if pod_count * _largest_pod_bytes(state) + _total_bytes(_image_names([template]), sizes) <= disk_bytes:
        return ""
    if sum(image.size_bytes for image in state.nodes[node].images) > disk_bytes:
        return ""  # they have a filesystem of their own, or share most of their layers
    if not any(name in sizes.by_name for name in _image_names([template])):
        return ""
    rows = np.flatnonzero(state.pod_node == node)
    is_active = state.pod_exists[rows] & ~state.pod_terminating[rows] & (state.pod_phase[rows] <= PHASE_RUNNING)
    pods = [pod for pod in rows[is_active].tolist() if pod not in ignored_pods]
    in_use = _image_names(state.templates[row] for row in set(state.pod_template[pods].tolist()))
    added = _image_names([template]) - in_use
    added_bytes, used_bytes = _total_bytes(added, sizes), _total_bytes(in_use, sizes)
    if not added_bytes or used_bytes + added_bytes <= disk_bytes:
        return ""
    needed, disk = human_bytes(used_bytes + added_bytes), human_bytes(disk_bytes)
    return f"no disk for its image: the images on {state.nodes[node].name} would take {needed} of {disk}"


def find_fillable_disks(state: ClusterState) -> list[int]:
    """Return the nodes whose disk may be too small for the images of as many pods as they can run."""
    total_bytes = _image_sizes(state).total_bytes
    small = (row for row, node in enumerate(state.nodes) if 0 < _disk_bytes(node) < total_bytes)
    max_pods = state.allocatable[:, PODS].tolist()
    return [row for row in small if max_pods[row] * _largest_pod_bytes(state) > _disk_bytes(state.nodes[row])]


def _disk_bytes(node: Node) -> int:
    """Return the disk that images may fill before the kubelet evicts pods, or 0 if it is unknown."""
    return node.allocatable.get("ephemeral-storage", 0)


def _image_names(templates: Iterable[PodTemplate]) -> set[str]:
    containers = (
        container for template in templates for container in (*template.init_containers, *template.containers)
    )
    return {full_image_name(container.image) for container in containers}


def _total_bytes(names: Iterable[str], sizes: ImageSizes) -> int:
    return sum(sizes.by_name.get(name, 0) for name in names)


def _largest_pod_bytes(state: ClusterState) -> int:
    cached, sizes = state.records.get_or_create(ImageSizeCache), _image_sizes(state)
    for template in state.templates[cached.templates :]:
        cached.largest_pod_bytes = max(cached.largest_pod_bytes, _total_bytes(_image_names([template]), sizes))
    cached.templates = len(state.templates)
    return cached.largest_pod_bytes


def _image_sizes(state: ClusterState) -> ImageSizes:
    cached = state.records.get_or_create(ImageSizeCache)
    if cached.sizes is None:
        images = {image.names: image.size_bytes for node in state.nodes for image in node.images}
        by_name = {full_image_name(name): size_bytes for names, size_bytes in images.items() for name in names}
        cached.sizes = ImageSizes(by_name, sum(images.values()))
    return cached.sizes
