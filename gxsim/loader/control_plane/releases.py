"""Determine the Kubernetes version and distribution of a cluster from its Model or its nodes."""

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

from gxsim.loader.control_plane.flags import enables_plugin
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.objects.objects import READ_ERRORS
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.release import AKS_LABEL, MANAGED, Release
from gxsim.model.spec.model import Model

# Minor versions that a kubelet may lag (kubernetes.io, version skew policy). Virtual kubelets lag more.
MAX_KUBELET_SKEW = 3


class ClusterRelease(NamedTuple):
    """A release, the evidence for it, and the ``file:line`` of that evidence."""

    release: Release
    reason: str
    source: str = ""


# matches the defaults of ControlPlane and Kubelet
DEFAULT_RELEASE = ClusterRelease(Release(33, "k3s"), "no node reports its version, so K3s is assumed")


def detect_release(model: Model, nodes: Sequence[Node], *, of_kubelets: bool = False) -> ClusterRelease:
    """Return the release of the control plane or, with *of_kubelets*, of the oldest kubelet.

    The Model overrides the nodes. Control-plane nodes take precedence, and among them the newest, because no kubelet is
    newer than its API server.
    """
    if model.kubernetes:
        return ClusterRelease(Release.parse(model.kubernetes), f"the Model sets {model.kubernetes}")
    releases = sorted(
        node_releases(nodes),
        key=lambda entry: (not has_control_plane_label(entry[0].labels), -entry[1].minor, entry[0].name),
    )
    if not releases:
        return DEFAULT_RELEASE
    node, release = releases[0]
    distribution = release.distribution
    if distribution in MANAGED and has_control_plane_label(node.labels):
        distribution = ""  # the provider's build on self-managed machines
    if of_kubelets:
        kubelets = [entry for entry in releases if entry[1].minor >= release.minor - MAX_KUBELET_SKEW]
        node, release = min(kubelets, key=lambda entry: entry[1].minor)
    reason = f"{node.name} runs {node.kubelet_version}"
    return ClusterRelease(replace(release, distribution=distribution), reason, node.source)


def node_releases(nodes: Sequence[Node]) -> Iterator[tuple[Node, Release]]:
    """Yield each node that reports a kubelet version, with its release.

    A providerID does not indicate a managed service: kubeadm and kOps clusters in the same cloud have one too.
    """
    for node in nodes:
        try:
            release = Release.parse(node.kubelet_version)
        except ValueError:  # absent, or a simulated kubelet
            continue
        yield node, replace(release, distribution="aks") if AKS_LABEL in node.labels else release


def tolerates_extended_resources(objects: Iterable[Mapping[str, Any]]) -> bool:
    """Return True if ExtendedResourceToleration is enabled, by a flag or because the cluster is managed."""
    is_managed, has_control_plane_node = False, False
    for obj in (obj for obj in objects if obj["kind"] in ("Node", "Pod")):
        with suppress(*READ_ERRORS):  # a bad object is reported later; a simulated kubelet has no version
            if enables_plugin(obj, "ExtendedResourceToleration"):
                return True
            if obj["kind"] == "Node":
                labels = obj["metadata"].get("labels") or {}
                has_control_plane_node |= has_control_plane_label(labels)
                version = obj["status"]["nodeInfo"]["kubeletVersion"]
                is_managed |= AKS_LABEL in labels or Release.parse(version).distribution in MANAGED
    return is_managed and not has_control_plane_node
