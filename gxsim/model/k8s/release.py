"""Parse the Kubernetes version and distribution from a kubelet version string."""

import re
from dataclasses import dataclass

# Keyed by the name in a version string. "" is kubeadm and any other that keeps the Kubernetes defaults.
DISTRIBUTIONS = {"": "kubeadm and others", "k3s": "K3s", "rke2": "RKE2", "eks": "EKS", "gke": "GKE", "aks": "AKS"}
MANAGED = ("eks", "gke", "aks")
AKS_LABEL = "kubernetes.azure.com/cluster"  # identifies AKS nodes, whose version does not (AKS docs, use-labels)
LATEST_PATCH = 999
NEWEST_KNOWN_MINOR = 38  # of the API schema and the version rules

_VERSION = re.compile(r"v?1\.(\d+)(?:\.(\d+))?(?:[.+-].*)?", re.ASCII)
# v1.33.5+k3s1, v1.31.2+rke2r1, v1.33.5-eks-113cf36, v1.33.5-gke.1080000; in a Model also v1.33-aks
_DISTRIBUTION = re.compile(r"\+(k3s|rke2)|-(eks|gke|aks)", re.ASCII)


@dataclass(frozen=True, slots=True)
class Release:
    """A release. In ``v1.33.5+k3s1``, ``minor`` is 33, ``patch`` is 5 and ``distribution`` is ``k3s``."""

    minor: int
    distribution: str = ""
    patch: int = LATEST_PATCH

    @classmethod
    def parse(cls, version: str) -> Release:
        """Parse a ``kubeletVersion``. A missing patch means the latest. Raises ValueError."""
        match = _VERSION.fullmatch(version)
        if not match:
            raise ValueError(f"expected a Kubernetes version such as v1.33 or v1.33.5+k3s1, got {version!r}")
        named = _DISTRIBUTION.search(version)
        return cls(int(match[1]), named[1] or named[2] if named else "", int(match[2] or LATEST_PATCH))
