"""Images that no kubelet can pull, at t = 0: which nodes have them, and which pods of manifests do not start."""

from collections import defaultdict
from functools import cache

import numpy as np

from gxsim.kube.kubelet.image_pulls import MOST_LISTED, Images
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.util.units import counted, listed


class LocalImages:
    """Is asked about the pods of manifests, once those of a snapshot run."""

    def __init__(self, state: ClusterState):
        self.state, self.images = state, state.records.take(Images)
        self._never_pulled = cache(lambda row: self.images.never_pulled(state.templates[row]))
        self._in_use: dict[str, None] = {}
        self._taken_to_be = defaultdict[str, dict[str, None]](dict)  # by image, nodes of which the input does not say
        for pod in np.flatnonzero(state.pod_running).tolist():
            self._keep(pod)

    def lets_start(self, pod: int) -> bool:
        """Whether the node of *pod* has its images; it is taken to where the input does not say.

        A change that puts the pod there brings no image.
        """
        state, node = self.state, self.state.pod_node.item(pod)
        unknown = list[str]()
        for container in self._never_pulled(state.pod_template.item(pod)):
            unpullable = self.images.obstacle(state, container, node)
            is_always = container.image_pull_policy == "Always"
            if unpullable and (is_always or self.images.is_missing(state, node, container.image)):
                subject, reason = f"Pod {state.pod_key(pod)}", f"cannot start: {unpullable.why}"
                state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, first=True))
                return False
            if unpullable:
                unknown.append(container.image)
        for image in unknown:
            self._taken_to_be[image][state.nodes[node].name] = None
        self._keep(pod)
        return True

    def note_unknown(self) -> None:
        """Say which images are taken to be there, or missing, on nodes whose status lists none, or only the largest."""
        state = self.state
        for image, nodes in self._taken_to_be.items():
            if not self.images.entry_of(image):  # an entry without nodes says that it is where it runs
                reason = (
                    f"cannot be pulled; assumed present on {listed(sorted(nodes), 3)}, where status.images is empty "
                    f"or truncated at {MOST_LISTED}"
                )
                state.notes.append(Note(category=ASSUMED, subject=f"Image {image}", reason=reason, first=True))
        for image in self._in_use:
            if count := sum(not self.images.is_known(state, node, image) for node in range(len(state.nodes))):
                reason = (
                    f"cannot be pulled; assumed missing on {counted(count, 'node')} where status.images is empty or "
                    f"truncated at {MOST_LISTED} (set localImages in a Model)"
                )
                state.notes.append(Note(category=ASSUMED, subject=f"Image {image}", reason=reason))

    def _keep(self, pod: int) -> None:
        row = self.state.pod_template.item(pod)
        if containers := self._never_pulled(row):
            self.images.keep(self.state.templates[row], self.state.pod_node.item(pod))
            self._in_use |= dict.fromkeys(container.image for container in containers)
