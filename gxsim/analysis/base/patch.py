"""A patch of one object, as a fix hands it to the user."""

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any

API_VERSIONS = {  # of the kinds that fixes write, outside apps/v1
    "HorizontalPodAutoscaler": "autoscaling/v2",
    "HTTPScaledObject": "http.keda.sh/v1alpha1",
    "NetworkPolicy": "networking.k8s.io/v1",
    "PersistentVolumeClaim": "v1",
    "PodDisruptionBudget": "policy/v1",
    "ReplicationController": "v1",
    "ScaledObject": "keda.sh/v1alpha1",
    "Service": "v1",
}


@dataclass(frozen=True, slots=True)
class Patch:
    """A strategic merge patch for the ``spec`` of one object, or the whole spec if the object ``is_new``.

    ``purpose`` tells the patches of one object apart. ``notes`` are for the person who applies it.
    """

    kind: str
    namespace: str
    name: str
    spec: Mapping[str, Any] = field(hash=False)
    purpose: str = ""
    is_new: bool = False
    notes: tuple[str, ...] = ()

    @property
    def manifest(self) -> dict[str, Any]:
        return {
            "apiVersion": API_VERSIONS.get(self.kind, "apps/v1"),
            "kind": self.kind,
            "metadata": {"name": self.name, "namespace": self.namespace},
            "spec": self.spec,
        }
