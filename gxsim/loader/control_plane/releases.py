"""Which release of Kubernetes a cluster runs, by its Model or its nodes."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.loader.control_plane.flags import enables_plugin
from gxsim.loader.control_plane.nodes import ROLES
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.release import AKS_LABEL, MANAGED, Release
from gxsim.model.spec.model import Model

MOST_SKEW = 3  # minor versions that a kubelet may be behind (kubernetes.io, version skew policy); virtual ones are more


class ClusterRelease(NamedTuple):
    """A release, how it is known, and where that stands."""

    release: Release
    reason: str
    source: str = ""


UNNAMED = ClusterRelease(Release(33, "k3s"), "no node reports its version")  # as ControlPlane and Kubelet are


def release_of(model: Model, nodes: Sequence[Node], *, of_kubelets: bool = False) -> ClusterRelease:
    """The release of the control plane, or that *of_kubelets*; the Model's counts before that of *nodes*.

    For the control plane servers count before other nodes, and the newest of them: no kubelet is newer than its API
    server. For kubelets the version of the oldest node counts.
    """
    if model.kubernetes:
        return ClusterRelease(Release.parse(model.kubernetes), f"the Model sets {model.kubernetes}")
    known = sorted(
        node_releases(nodes), key=lambda entry: (not has_control_plane_label(entry[0]), -entry[1].minor, entry[0].name)
    )
    if not known:
        return UNNAMED
    node, release = known[0]
    distribution = release.distribution
    if distribution in MANAGED and has_control_plane_label(node):  # the provider's build on machines of one's own
        distribution = ""
    if of_kubelets:
        kubelets = [entry for entry in known if entry[1].minor >= release.minor - MOST_SKEW]
        node, release = min(kubelets, key=lambda entry: entry[1].minor)
    reason = f"{node.name} runs {node.kubelet_version}"
    return ClusterRelease(replace(release, distribution=distribution), reason, node.source)


def node_releases(nodes: Sequence[Node]) -> Iterator[tuple[Node, Release]]:
    """Those of *nodes* that say which release they run, each with it.

    A providerID does not tell a managed service: clusters of kubeadm and kOps in the same cloud have the same.
    """
    for node in nodes:
        try:
            release = Release.parse(node.kubelet_version)
        except ValueError:  # absent, or that of a simulated kubelet
            continue
        yield node, replace(release, distribution="aks") if AKS_LABEL in node.labels else release


def tolerates_extended_resources(objects: Iterable[Mapping[str, Any]]) -> bool:
    """Whether the API server of *objects* has the plugin ExtendedResourceToleration: by a flag, or as it is managed."""
    is_managed, has_server = False, False
    for obj in (obj for obj in objects if obj["kind"] in ("Node", "Pod")):
        with suppress(*READ_ERRORS):  # listed where the object itself is read; a simulated kubelet names no release
            if enables_plugin(obj, "ExtendedResourceToleration"):
                return True
            if obj["kind"] == "Node":
                labels = obj["metadata"].get("labels") or {}
                has_server |= any(role in labels for role in ROLES)
                version = obj["status"]["nodeInfo"]["kubeletVersion"]
                is_managed |= AKS_LABEL in labels or Release.parse(version).distribution in MANAGED
    return is_managed and not has_server


def has_control_plane_label(node: Node) -> bool:
    """Whether a label gives *node* a role in the control plane."""
    return any(role in node.labels for role in ROLES)
