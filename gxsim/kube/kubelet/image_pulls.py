"""Images on nodes: which are there, which a start has to ask a registry for, and pods that wait for one."""

import math
from dataclasses import dataclass, field
from fnmatch import fnmatchcase
from functools import lru_cache
from typing import NamedTuple

from gxsim.kube.state import ClusterState, Event
from gxsim.model.k8s.control_plane import Kubelet as Parameters
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.model.spec.model import LocalImage

HUB = "docker.io/"
NEVER_PULLED, BACK_OFF = "ErrImageNeverPull", "ImagePullBackOff"  # pkg/kubelet/images/types.go
NO_REGISTRY = "Back-off pulling image"  # the message while no registry answers
MOST_LISTED = 50  # images in the status of a node: NodeStatusMaxImages in pkg/kubelet/apis/config/v1beta1/defaults.go


@lru_cache(maxsize=1 << 14)
def full_name(image: str) -> str:
    """*image* with the registry and tag that a container runtime adds, as nodes list it.

    ``nginx`` is ``docker.io/library/nginx:latest`` (ParseDockerRef in distribution/reference).
    """
    first, slash, rest = image.partition("/")
    if slash and first in ("docker.io", "index.docker.io"):
        image = f"{HUB}{rest}" if "/" in rest else f"{HUB}library/{rest}"
    elif not slash:
        image = f"{HUB}library/{image}"
    elif "." not in first and ":" not in first and first != "localhost":
        image = f"{HUB}{image}"
    if "@" in image:  # a tag beside a digest is dropped
        return f"{_repository(image)}@{image.partition('@')[2]}"
    return image if image != _repository(image) else f"{image}:latest"


def _repository(image: str) -> str:
    """*image* without tag and digest."""
    folder, slash, name = image.partition("@")[0].rpartition("/")
    return f"{folder}{slash}{name.partition(':')[0]}"


@lru_cache(maxsize=1 << 14)
def is_named_by(image: str, pattern: str) -> bool:
    """Whether *pattern* matches *image* as it is written, in full or in short, with its tag or without."""
    full = full_name(image)
    names = (image, full, full.removeprefix(HUB), full.removeprefix(f"{HUB}library/"))
    return any(fnmatchcase(name, pattern) or fnmatchcase(_repository(name), pattern) for name in names)


class Unpullable(NamedTuple):
    """The *image* that keeps a pod from starting on a node whatever registries do: the kubelet's *reason*, and why."""

    image: str
    reason: str
    why: str


@dataclass(slots=True)
class Images:
    """The images on all nodes, and the pods that wait for one; a record of the state."""

    registry_back_s: float = -math.inf  # since when images can be pulled; inf while they cannot
    pulled: set[tuple[int, str]] = field(default_factory=set)  # (node, full name of an image) that is there
    waiting: set[int] = field(default_factory=set)  # pods that wait for a registry
    local: tuple[LocalImage, ...] = ()  # what no registry has
    emptied: set[int] = field(default_factory=set)  # nodes that have lost the images that they had at the start
    before: frozenset[tuple[str, str]] | None = None  # ``Case.images_before``

    def entry_of(self, image: str) -> LocalImage | None:
        """The entry of the Model which says that no registry has *image*."""
        return next((entry for entry in self.local if is_named_by(image, entry.image)), None)

    def has(self, state: ClusterState, node: int, image: str) -> bool:
        """Whether *image* is known to be on *node*."""
        if (node, full_name(image)) in self.pulled:
            return True
        entry = self.entry_of(image)
        return entry is not None and state.nodes[node].name in entry.nodes and node not in self.emptied

    def never_pulled(self, template: PodTemplate) -> list[Container]:
        """The containers of *template* whose image no kubelet can or may pull."""
        containers = (*template.init_containers, *template.containers)
        return [one for one in containers if one.image_pull_policy == "Never" or self.entry_of(one.image)]

    def unpullable(self, state: ClusterState, template: PodTemplate, node: int) -> Unpullable | None:
        """What keeps pods of *template* from starting on *node* for good."""
        return next(filter(None, (self.obstacle(state, one, node) for one in self.never_pulled(template))), None)

    def obstacle(self, state: ClusterState, container: Container, node: int) -> Unpullable | None:
        """The same for one *container* among those that are ``never_pulled``."""
        image, policy, name = container.image, container.image_pull_policy, state.nodes[node].name
        if policy == "Always":
            return Unpullable(image, BACK_OFF, f"image {image} is not in any registry, and imagePullPolicy is Always")
        if self.has(state, node, image):
            return None
        if policy == "Never":
            return Unpullable(image, NEVER_PULLED, f"image {image} is not on {name}, and imagePullPolicy is Never")
        return Unpullable(image, BACK_OFF, f"image {image} is not on {name} or in any registry")

    def is_known(self, state: ClusterState, node: int, image: str) -> bool:
        """Whether the input says if *image* is on *node*: the Model names its nodes, or the node lists all it has."""
        entry = self.entry_of(image)
        is_stated = bool(entry and entry.nodes) or 0 < len(state.nodes[node].images) < MOST_LISTED
        return is_stated or node in self.emptied or self.has(state, node, image)

    def is_missing(self, state: ClusterState, node: int, image: str) -> bool:
        """Whether *image*, which is not known to be on *node*, is missing even for a pod that begins there."""
        is_new_place = self.before is not None and (state.nodes[node].name, full_name(image)) not in self.before
        return is_new_place or self.is_known(state, node, image)

    def keep(self, template: PodTemplate, node: int) -> None:
        """Take note that a pod of *template* runs on *node*: its images are there, and stay."""
        self.pulled.update((node, full_name(one.image)) for one in (*template.init_containers, *template.containers))

    def empty(self, node: int) -> None:
        """All images of *node* are gone."""
        self.pulled.difference_update([entry for entry in self.pulled if entry[0] == node])
        self.emptied.add(node)


class ImagePulls:
    """Says when the images of a pod are on its node."""

    def __init__(self, parameters: Parameters, images: Images):
        self.parameters, self.images = parameters, images
        self._waiting = images.waiting
        self._seen_s = -math.inf

    def keep(self, state: ClusterState, pod: int) -> None:
        """Take note that *pod* runs: its images have been pulled to its node, and stay."""
        self.images.keep(state.templates[state.pod_template[pod]], int(state.pod_node[pod]))
        self._waiting.discard(pod)

    def forget(self, pod: int) -> None:
        """*pod* waits no more."""
        self._waiting.discard(pod)

    def woken(self) -> list[int]:
        """Pods that waited, once after each change of the registry."""
        if self.images.registry_back_s == self._seen_s:
            return []
        self._seen_s = self.images.registry_back_s
        return sorted(self._waiting)

    def ready_s(self, state: ClusterState, pod: int, tries_s: float, pull_s: float) -> float:
        """When the images for a start of *pod* are there, tried from *tries_s* on; inf while they cannot be pulled.

        Those that the node lacks take *pull_s*.
        """
        node, containers = int(state.pod_node[pod]), _containers(state, pod)
        if unpullable := self.images.unpullable(state, state.templates[state.pod_template[pod]], node):
            self._wait(state, pod, tries_s, unpullable.reason, unpullable.why)
            return math.inf
        missing = [container for container in containers if not self.images.has(state, node, container.image)]
        if not missing and not any(container.image_pull_policy == "Always" for container in containers):
            return tries_s
        asks_s = self._asks_s(state, pod, tries_s)
        return asks_s + (pull_s if missing else self.parameters.image_check_s)

    def _asks_s(self, state: ClusterState, pod: int, tries_s: float) -> float:
        """The first try at or after *tries_s* that finds the registry; pauses double up to their cap."""
        if math.isinf(self.images.registry_back_s) and self.images.registry_back_s > 0:
            self._wait(state, pod, tries_s, BACK_OFF, NO_REGISTRY)
            return math.inf
        if pod not in self._waiting:
            return tries_s
        pause_s = self.parameters.pull_backoff_s
        while tries_s < self.images.registry_back_s:
            tries_s += pause_s
            pause_s = min(2 * pause_s, self.parameters.pull_backoff_cap_s)
        return tries_s

    def _wait(self, state: ClusterState, pod: int, now: float, reason: str, message: str) -> None:
        if pod not in self._waiting:
            self._waiting.add(pod)
            state.emit(Event(now, "Pod", state.pod_key(pod), reason, message))


def _containers(state: ClusterState, pod: int) -> tuple[Container, ...]:
    template = state.templates[state.pod_template[pod]]
    return (*template.init_containers, *template.containers)
