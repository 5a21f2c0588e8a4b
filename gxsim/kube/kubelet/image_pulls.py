"""Track the images on each node, and delay pods whose images must be pulled from a registry.

A node's disk must also hold the images that its pods use, which the scheduler does not check.
Sizes come from the ``status.images`` of all nodes, and an image that no node lists counts as empty. Unused images do
not count, because the kubelet collects them. The API does not show which layers images share, so each counts in full.
"""

import math
from collections.abc import Collection, Iterable, Mapping
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.kube.state import PHASE_RUNNING, PODS, ClusterState, Event
from gxsim.model.catalogue.lookup import is_withdrawn_image
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.image_names import full_image_name, image_matches, registry_host
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.spec.model import LocalImage
from gxsim.util.units import human_bytes

NEVER_PULLED, BACK_OFF = "ErrImageNeverPull", "ImagePullBackOff"  # pkg/kubelet/images/types.go
NO_REGISTRY = "Back-off pulling image"  # Event message while the registry is unavailable.
# Images listed in a node's status: NodeStatusMaxImages in pkg/kubelet/apis/config/v1beta1/defaults.go.
MAX_LISTED_IMAGES = 50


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


class Unpullable(NamedTuple):
    """An ``image`` that can never be obtained on a node, with the kubelet's ``reason`` and an explanation."""

    image: str
    reason: str
    why: str


class Images(Struct):
    """State record of the images on each node and of the pods that are waiting for a pull."""

    registry_back_s: float = -math.inf  # Since when pulls succeed, or inf while the registry is down.
    hosts_back_s: dict[str, float] = {}  # The same for each registry in the cluster that has been down, by host.
    pulled: set[tuple[int, str]] = set()  # (node, full image name)
    waiting: set[int] = set()  # Pods waiting for a registry.
    pulling: set[int] = set()  # Pods whose pull is planned, but that have not started.
    without_disk: dict[int, str] = {}  # Pods whose images do not fit on their node, with the explanation.
    local: tuple[LocalImage, ...] = ()  # Images that are in no registry.
    emptied: set[int] = set()  # Nodes that have lost their initial images.
    before: frozenset[tuple[str, str]] | None = None  # See ``Case.images_before``.

    def find_local_image(self, image: str) -> LocalImage | None:
        """Return the Model's entry that declares *image* to be in no registry, or None."""
        return next((entry for entry in self.local if image_matches(image, entry.image)), None)

    def has(self, state: ClusterState, node: int, image: str) -> bool:
        """Return True if *image* is known to be on *node*."""
        if (node, full_image_name(image)) in self.pulled:
            return True
        entry = self.find_local_image(image)
        return entry is not None and state.nodes[node].name in entry.nodes and node not in self.emptied

    def set_registry(self, host: str, now: float, *, is_down: bool) -> bool:
        """Record whether the registry at *host*, which runs in the cluster, is down. Return True on a change."""
        if is_down == (self.hosts_back_s.get(host) == math.inf):
            return False
        self.hosts_back_s[host] = math.inf if is_down else now
        return True

    def find_pulls(self, state: ClusterState, template: PodTemplate, node: int) -> list[Container]:
        """Return the containers of *template* for which *node* has to ask a registry."""
        return [
            container
            for container in (*template.init_containers, *template.containers)
            if container.image_pull_policy == "Always" or not self.has(state, node, container.image)
        ]

    def find_failed_registries(self, state: ClusterState, template: PodTemplate, node: int) -> list[str]:
        """Return the hosts of the failed registries in the cluster that pods of *template* need on *node*."""
        hosts = (registry_host(container.image) for container in self.find_pulls(state, template, node))
        return [host for host in hosts if self.hosts_back_s.get(host) == math.inf]

    def never_pulled(self, template: PodTemplate) -> list[Container]:
        """Return the containers whose image is in no registry or whose imagePullPolicy is Never."""
        containers = (*template.init_containers, *template.containers)
        return [
            container
            for container in containers
            if container.image_pull_policy == "Never" or self.find_local_image(container.image)
        ]

    def unpullable(self, state: ClusterState, template: PodTemplate, node: int) -> Unpullable | None:
        """Return the first image that permanently keeps pods of *template* from starting on *node*, or None."""
        return next(
            filter(None, (self.check_container(state, container, node) for container in self.never_pulled(template))),
            None,
        )

    def check_container(self, state: ClusterState, container: Container, node: int) -> Unpullable | None:
        """Return why a *container* from ``never_pulled`` cannot get its image on *node*, or None if it has it."""
        image, policy, name = container.image, container.image_pull_policy, state.nodes[node].name
        if policy == "Always":
            return Unpullable(image, BACK_OFF, f"image {image} is not in any registry, and imagePullPolicy is Always")
        if self.has(state, node, image):
            return None
        if policy == "Never":
            return Unpullable(image, NEVER_PULLED, f"image {image} is not on {name}, and imagePullPolicy is Never")
        if is_withdrawn_image(image):
            return Unpullable(image, BACK_OFF, f"{name} cannot pull image {image}, which Bitnami has withdrawn")
        return Unpullable(image, BACK_OFF, f"image {image} is not on {name} or in any registry")

    def is_known(self, state: ClusterState, node: int, image: str) -> bool:
        """Return True if the input shows whether *image* is on *node*.

        That is so if the Model lists the image's nodes, or if the node's image list is not truncated.
        """
        entry = self.find_local_image(image)
        is_listed = bool(entry and entry.nodes) or 0 < len(state.nodes[node].images) < MAX_LISTED_IMAGES
        return is_listed or node in self.emptied or self.has(state, node, image)

    def is_missing(self, state: ClusterState, node: int, image: str) -> bool:
        """Return True if *image*, which is not known to be on *node*, must be treated as absent for an initial pod.

        That is so if its absence is known, or if the image did not run on that node before the change being analyzed.
        """
        is_new_on_node = self.before is not None and (state.nodes[node].name, full_image_name(image)) not in self.before
        return is_new_on_node or self.is_known(state, node, image)

    def mark_pulled(self, template: PodTemplate, node: int) -> None:
        """Record that the images of *template* are on *node*."""
        self.pulled.update(
            (node, full_image_name(container.image)) for container in (*template.init_containers, *template.containers)
        )

    def empty(self, node: int) -> None:
        """Remove all images from *node*."""
        self.pulled.difference_update([entry for entry in self.pulled if entry[0] == node])
        self.emptied.add(node)


class ImagePulls:
    """Computes when a pod's images are available on its node."""

    def __init__(self, parameters: Parameters, images: Images):
        self.parameters, self.images = parameters, images
        self._waiting = images.waiting
        self._seen: tuple[float, dict[str, float]] = -math.inf, {}
        self._has_freed_disk = False

    def mark_pulled(self, state: ClusterState, pod: int) -> None:
        """Record that *pod* is running, so its images are on its node."""
        self.images.mark_pulled(state.template_of(pod), int(state.pod_node[pod]))
        self._waiting.discard(pod)
        self.images.pulling.discard(pod)

    def forget(self, pod: int) -> None:
        """Stop tracking *pod*, which is gone."""
        self._waiting.discard(pod)
        self.images.pulling.discard(pod)
        self.images.without_disk.pop(pod, None)
        self._has_freed_disk = True

    def woken(self) -> list[int]:
        """Return the pods whose pull may have another outcome than at the last call."""
        images, pods = self.images, set[int]()
        if self._has_freed_disk:
            self._has_freed_disk = False
            pods.update(images.without_disk)
        if images.hosts_back_s != self._seen[1]:
            pods.update(images.pulling)
        if (images.registry_back_s, images.hosts_back_s) != self._seen:
            self._seen = images.registry_back_s, dict(images.hosts_back_s)
            pods.update(self._waiting)
        return sorted(pods)

    def ready_s(self, state: ClusterState, pod: int, tries_s: float, pull_s: float) -> float:
        """Return when the pod's images are available if pulls begin at *tries_s*, or inf while they cannot succeed.

        Pulling the missing images takes *pull_s*. A pod that cannot pull is marked as waiting and gets an Event.
        """
        images, node, template = self.images, int(state.pod_node[pod]), state.template_of(pod)
        if unpullable := images.unpullable(state, template, node):
            self._wait(state, pod, tries_s, unpullable.reason, unpullable.why)
            return math.inf
        if not (pulls := images.find_pulls(state, template, node)):
            return tries_s
        is_missing = not all(images.has(state, node, container.image) for container in pulls)
        images.without_disk.pop(pod, None)
        ignored = {pod, *images.without_disk}
        if is_missing and (shortage := explain_disk_shortage(state, template, node, ignored_pods=ignored)):
            images.without_disk[pod] = shortage
            self._wait(state, pod, tries_s, BACK_OFF, shortage)
            return math.inf
        images.pulling.add(pod)
        hosts_back_s = (images.hosts_back_s.get(registry_host(container.image), -math.inf) for container in pulls)
        request_s = self._successful_attempt_s(state, pod, tries_s, max(images.registry_back_s, *hosts_back_s))
        return request_s + (pull_s if is_missing else self.parameters.image_check_s)

    def _successful_attempt_s(self, state: ClusterState, pod: int, tries_s: float, back_s: float) -> float:
        """Return the first pull attempt after *back_s*. Attempts begin at *tries_s*, with exponential back-off."""
        if back_s == math.inf:
            self._wait(state, pod, tries_s, BACK_OFF, NO_REGISTRY)
            return math.inf
        if pod not in self._waiting:
            return tries_s
        backoff_s = self.parameters.pull_backoff_s
        while tries_s < back_s:
            tries_s += backoff_s
            backoff_s = min(2 * backoff_s, self.parameters.pull_backoff_cap_s)
        return tries_s

    def _wait(self, state: ClusterState, pod: int, now: float, reason: str, message: str) -> None:
        """Mark *pod* as waiting for an image, emitting an Event the first time."""
        if pod not in self._waiting:
            self._waiting.add(pod)
            state.emit(Event(now, "Pod", state.pod_key(pod), reason, message))
