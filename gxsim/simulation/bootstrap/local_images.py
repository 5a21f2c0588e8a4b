"""Images that cannot be pulled: which nodes have them at time 0, and which pods from manifests cannot start."""

from collections import defaultdict
from functools import cache

import numpy as np

from gxsim.kube.kubelet.image_pulls import MAX_LISTED_IMAGES, Images
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.util.units import counted, listed


class LocalImageCheck:
    """Checks the images of pods from manifests. Create it after the snapshot's pods are running."""

    def __init__(self, state: ClusterState):
        images = state.records.get_or_create(Images)
        self.state, self.images = state, images
        # A reference to ``self`` would form a cycle, which keeps the state in memory.
        self._never_pulled = cache(lambda row: images.never_pulled(state.templates[row]))
        self._in_use: dict[str, None] = {}
        self._assumed_present = defaultdict[str, dict[str, None]](dict)  # node names, by image
        for pod in np.flatnonzero(state.pod_running).tolist():
            self._record_images(pod)

    def can_start(self, pod: int) -> bool:
        """Return True if the node of *pod* has its unpullable images; otherwise add a note.

        An image is assumed present if the input does not say. Moving a pod to a node does not bring its image there.
        """
        state, node = self.state, self.state.pod_node.item(pod)
        unknown = list[str]()
        for container in self._never_pulled(state.pod_template.item(pod)):
            unpullable = self.images.check_container(state, container, node)
            is_always = container.image_pull_policy == "Always"
            if unpullable and (is_always or self.images.is_missing(state, node, container.image)):
                subject, reason = f"Pod {state.pod_key(pod)}", f"cannot start: {unpullable.why}"
                state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))
                return False
            if unpullable:
                unknown.append(container.image)
        for image in unknown:
            self._assumed_present[image][state.nodes[node].name] = None
        self._record_images(pod)
        return True

    def note_assumptions(self) -> None:
        """Add notes on the images assumed present or missing where ``status.images`` is empty or truncated."""
        state = self.state
        for image, nodes in self._assumed_present.items():
            if not self.images.find_local_image(image):  # a Model entry without nodes means "wherever it runs"
                reason = (
                    f"cannot be pulled; assumed present on {listed(sorted(nodes), 3)}, where status.images is empty "
                    f"or truncated at {MAX_LISTED_IMAGES}"
                )
                state.notes.append(Note(category=ASSUMED, subject=f"Image {image}", reason=reason, first=True))
        for image in self._in_use:
            if count := sum(not self.images.is_known(state, node, image) for node in range(len(state.nodes))):
                reason = (
                    f"cannot be pulled; assumed missing on {counted(count, 'node')} where status.images is empty or "
                    f"truncated at {MAX_LISTED_IMAGES}"
                )
                state.notes.append(Note(category=ASSUMED, subject=f"Image {image}", reason=reason))

    def _record_images(self, pod: int) -> None:
        """Record that the node of *pod* has the pod's unpullable images."""
        row = self.state.pod_template.item(pod)
        if containers := self._never_pulled(row):
            self.images.mark_pulled(self.state.templates[row], self.state.pod_node.item(pod))
            self._in_use |= dict.fromkeys(container.image for container in containers)
