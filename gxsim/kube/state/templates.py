"""Registry of the pod templates in a run and their resource requests."""

from collections.abc import Callable, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.apiserver.limit_range import container_defaults
from gxsim.kube.state.columns import RESOURCES
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.pod import PodTemplate


class TemplateRegistry:
    """Pod templates in registration order, with their requests as array rows.

    ``requests`` has shape (capacity, resources). ``scored`` and ``limits`` have shape (capacity, 2).
    They grow on demand.
    """

    def __init__(self, resources: int):
        self.templates: list[PodTemplate] = []
        self.requests = np.zeros((64, resources), np.int64)
        self.scored = np.zeros((64, 2), np.int64)
        self.limits = np.zeros((64, 2), np.int64)
        self.in_namespace: dict[str, list[int]] = {}
        self._index: dict[PodTemplate, int] = {}

    def index(self, template: PodTemplate, request_vector: Callable[[PodTemplate], NDArray[np.int64]]) -> int:
        """Return the row of *template*, registering it if it is new. *request_vector* computes its requests."""
        known = self._index.get(template)
        if known is not None:
            return known
        row = self._index[template] = len(self.templates)
        self.templates.append(template)
        self.in_namespace.setdefault(template.namespace, []).append(row)
        if row >= len(self.requests):
            self.requests, self.scored, self.limits = map(_doubled, (self.requests, self.scored, self.limits))
        self.requests[row] = request_vector(template)
        self.scored[row] = template.scored_requests
        self.limits[row] = template.limits.get("cpu", 0), template.limits.get("memory", 0)
        return row

    def copy(self) -> TemplateRegistry:
        """Return an independent copy that shares the immutable templates."""
        clone = TemplateRegistry(self.requests.shape[1])
        clone.templates, clone._index = self.templates.copy(), self._index.copy()
        clone.in_namespace = {namespace: rows.copy() for namespace, rows in self.in_namespace.items()}
        clone.requests, clone.scored, clone.limits = self.requests.copy(), self.scored.copy(), self.limits.copy()
        return clone


def _doubled(rows: NDArray[np.int64]) -> NDArray[np.int64]:
    return np.concatenate([rows, np.zeros_like(rows)])


def extended_resources(cluster: Cluster) -> Sequence[str]:
    """Return the sorted names of the extended resources that any node offers or any pod requests."""
    names = {name for node in cluster.nodes for name in node.allocatable}
    for part in (cluster, *cluster.later_manifests.values()):
        for template in part.templates:
            names |= template.requests.keys()
        for limit_range in part.limit_ranges if part is not cluster else ():
            limits = (limit for limit in limit_range["spec"].get("limits") or () if limit.get("type") == "Container")
            names.update(*(container_defaults(limit)["requests"] for limit in limits))
    return sorted(names - set(RESOURCES))
