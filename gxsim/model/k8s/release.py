"""Which Kubernetes a node runs, by the version its kubelet gives."""

import re
from dataclasses import dataclass

# By their names in a version. Empty stands for kubeadm and all others that keep the defaults of Kubernetes.
DISTRIBUTIONS = {"": "kubeadm and others", "k3s": "K3s", "rke2": "RKE2", "eks": "EKS", "gke": "GKE", "aks": "AKS"}
MANAGED = ("eks", "gke", "aks")
AKS_LABEL = "kubernetes.azure.com/cluster"  # of nodes of AKS, whose versions do not name it (its page use-labels)
LATEST_PATCH = 999

_VERSION = re.compile(r"v?1\.(\d+)(?:\.(\d+))?(?:[.+-].*)?", re.ASCII)
# v1.33.5+k3s1, v1.31.2+rke2r1, v1.33.5-eks-113cf36, v1.33.5-gke.1080000; in a Model also v1.33-aks
_DISTRIBUTION = re.compile(r"\+(k3s|rke2)|-(eks|gke|aks)", re.ASCII)


@dataclass(frozen=True, slots=True)
class Release:
    """``minor`` is 33 of ``v1.33.5+k3s1``, ``patch`` 5, ``distribution`` one of ``DISTRIBUTIONS``."""

    minor: int
    distribution: str = ""
    patch: int = LATEST_PATCH

    @classmethod
    def parse(cls, version: str) -> "Release":
        """The release that a ``kubeletVersion`` names; without a patch, the latest. Raises ValueError."""
        match = _VERSION.fullmatch(version)
        if not match:
            raise ValueError(f"expected a Kubernetes version such as v1.33 or v1.33.5+k3s1, got {version!r}")
        named = _DISTRIBUTION.search(version)
        return cls(int(match[1]), named[1] or named[2] if named else "", int(match[2] or LATEST_PATCH))
