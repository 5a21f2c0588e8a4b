"""Recognise cluster add-ons that need elevated privileges to do their job."""

from enum import Enum
from fnmatch import fnmatchcase
from functools import lru_cache

from gxsim.analysis.rbac.pod_groups import WorkloadPods
from gxsim.kube.decode.pods import MIRROR
from gxsim.model.k8s.volume_drivers import SYSTEM_IMAGES


class AddOn(Enum):
    """The purpose of an add-on, which determines the privileges that are expected of it."""

    NETWORK = "CNI"
    STORAGE = "CSI"
    GITOPS = "GitOps"
    NODE_AGENT = "node agent"

    @property
    def needs_host_access(self) -> bool:
        return self is not AddOn.GITOPS

    @property
    def needs_api_access(self) -> bool:
        return self is not AddOn.NODE_AGENT


# Endings of image repositories, so that mirrors match too. CSI drivers are recognised by the standard sidecars
# (kubernetes-csi.github.io/docs/sidecar-containers.html). Flux: fluxcd.io/flux/cmd/flux_install.
IMAGES = {
    AddOn.NETWORK: (
        *("calico/*", "tigera/operator", "cilium", "cilium/operator*", "cilium-envoy", "flannel", "multus-cni"),
        *("amazon-k8s-cni", "antrea/antrea-*", "kube-router", "weave-kube"),
    ),
    AddOn.STORAGE: (
        *("*node-driver-registrar", "csi-provisioner", "csi-attacher", "csi-resizer", "csi-snapshotter"),
        "*-csi-driver",
        *SYSTEM_IMAGES,
    ),
    AddOn.GITOPS: ("argocd", "fluxcd/*-controller"),
    AddOn.NODE_AGENT: ("node-exporter", "fluent-bit", "fluentd*", "filebeat", "promtail"),
}


def classify_add_on(group: WorkloadPods) -> AddOn | None:
    """Return the kind of add-on that the pods belong to, or None for an application.

    Jobs and bare pods often borrow an add-on's image for its CLI, and applications run log shippers as sidecars.
    Neither counts. Static pods are installed by whoever administers the node.
    """
    if MIRROR in group.template.annotations:
        return AddOn.NODE_AGENT
    kind = group.workload[0]
    if kind in ("Job", "CronJob", "Pod"):
        return None
    for index, container in enumerate(group.template.containers):
        add_on = _classify_image(container.image)
        if add_on and (add_on is not AddOn.NODE_AGENT or (kind == "DaemonSet" and index == 0)):
            return add_on
    return None


@lru_cache(maxsize=1024)
def _classify_image(image: str) -> AddOn | None:
    path, _, name = image.partition("@")[0].rpartition("/")
    repository = f"/{path}/{name.partition(':')[0]}"
    matches = (add_on for add_on, endings in IMAGES.items() for end in endings if fnmatchcase(repository, f"*/{end}"))
    return next(matches, None)
