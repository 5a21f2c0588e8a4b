"""Work out what announces the address of each LoadBalancer Service: a cloud, MetalLB or Cilium."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.decode.selectors import selector_from_dict
from gxsim.loader.files.documents import Document
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.load_balancer import ANY_NODE, DEFAULT_ANNOUNCEMENT, Announcement
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.util.nested_fields import list_at, mapping_at

Object = Mapping[str, Any]

ADVERTISEMENTS, L2_POLICY = ("L2Advertisement", "BGPAdvertisement"), "CiliumL2AnnouncementPolicy"
ANNOUNCEMENT_FIELDS = {  # what is read of each kind
    **{
        f"{kind}.metallb.io": ("ipAddressPools", "ipAddressPoolSelectors", "nodeSelectors", "serviceSelectors")
        for kind in ADVERTISEMENTS
    },
    f"{L2_POLICY}.cilium.io": ("loadBalancerIPs", "nodeSelector", "serviceSelector"),
}
# metallb/metallb: controller/service.go, speaker/main.go, and the release notes of 0.14.2.
POOL_ANNOTATIONS = ("metallb.io/ip-allocated-from-pool", "metallb.universe.tf/ip-allocated-from-pool")
IGNORE_EXCLUSION = "--ignore-exclude-lb"
HONORS_EXCLUSION_SINCE = (0, 14, 2)
_VERSION = re.compile(r":v?(\d{1,3})\.(\d{1,3})\.(\d{1,3})")
# With the value ip, the AWS Load Balancer Controller sends traffic straight to the pods.
TARGET_TYPE = "service.beta.kubernetes.io/aws-load-balancer-nlb-target-type"
CILIUM_CLASS = "io.cilium/l2-announcer"


def with_announcements(cluster: Cluster, documents: Iterable[Document]) -> Cluster:
    """Return *cluster* with the announcement of each LoadBalancer Service that differs from the default."""
    keys = {service.key for service in cluster.services if service.type == "LoadBalancer"}
    if not keys:
        return cluster
    relevant = (document for document in documents if document.kind in ("Service", L2_POLICY, *ADVERTISEMENTS))
    latest = {document.identity: document for document in relevant}.values()
    reader = _AnnouncementReader(cluster, latest)
    announcements = {}
    for service in (document.value for document in latest if document.kind == "Service"):
        key = f"{object_namespace(service)}/{object_name(service)}"
        if key in keys and (announcement := reader.read(service)) != DEFAULT_ANNOUNCEMENT:
            announcements[key] = announcement
    return replace(cluster, announcements=announcements) if announcements else cluster


class _AnnouncementReader:
    def __init__(self, cluster: Cluster, documents: Iterable[Document]):
        self.advertisements = [document for document in documents if document.kind in ADVERTISEMENTS]
        self.policies = [document for document in documents if document.kind == L2_POLICY]
        self.speaker = _find_speaker(cluster)
        self.is_k3s = any("+k3s" in node.kubelet_version for node in cluster.nodes)

    def read(self, service: Object) -> Announcement:
        """Return the announcement of a LoadBalancer *service*. Software that is not known may use any node."""
        metadata, class_name = service["metadata"], str(mapping_at(service, "spec").get("loadBalancerClass") or "")
        annotations, labels = metadata.get("annotations") or {}, metadata.get("labels") or {}
        if class_name in ("", CILIUM_CLASS) and (announcement := self._read_cilium(service, labels)):
            return announcement
        if self.speaker and (not class_name or "metallb" in class_name):
            pool = next((annotations[key] for key in POOL_ANNOTATIONS if key in annotations), "")
            return self._read_metallb(self.speaker, pool, labels)
        if class_name or self.is_k3s or annotations.get(TARGET_TYPE) == "ip":
            return ANY_NODE
        return DEFAULT_ANNOUNCEMENT

    def _read_metallb(self, speaker: PodTemplate, pool: str, labels: Mapping[str, str]) -> Announcement:
        """Follow ShouldAnnounce in speaker/layer2_controller.go. An unknown *pool* may be that of any advertisement."""
        selectors = list[LabelSelector]()
        for advertisement in self.advertisements:
            spec = mapping_at(advertisement.value, "spec")
            pools = spec.get("ipAddressPools")
            is_other_pool = pool and isinstance(pools, list) and pools and pool not in pools
            if is_other_pool and not spec.get("ipAddressPoolSelectors"):
                continue
            if any(selector.matches(labels) for selector in _read_selectors(advertisement, "serviceSelectors")):
                selectors += _read_selectors(advertisement, "nodeSelectors")
        return Announcement(
            implementation="MetalLB",
            honors_exclusion=_honors_exclusion(speaker),
            node_selectors=tuple(selectors),
            speaker=speaker,
        )

    def _read_cilium(self, service: Object, labels: Mapping[str, str]) -> Announcement | None:
        """Return the announcement by the L2 policies that select *service*, or None.

        Any selected node can take the lease, whether or not it has an endpoint (docs.cilium.io, "L2 Announcements").
        """
        labels = {
            **labels,
            "io.kubernetes.service.namespace": object_namespace(service),
            "io.kubernetes.service.name": object_name(service),
        }
        selectors = list[LabelSelector]()
        for policy in self.policies:
            is_selected = _read_selectors(policy, "serviceSelector")[0].matches(labels)
            if is_selected and mapping_at(policy.value, "spec").get("loadBalancerIPs") is True:
                selectors += _read_selectors(policy, "nodeSelector")
        if not selectors:
            return None
        return Announcement(
            implementation="Cilium", honors_exclusion=False, node_selectors=tuple(selectors), follows_endpoints=False
        )


def _read_selectors(document: Document, field: str) -> Sequence[LabelSelector]:
    """Return the label selector, or list of them, in a *field* of the spec. A missing one selects everything."""
    value = mapping_at(document.value, "spec").get(field) or {}
    try:
        return [selector_from_dict(selector) for selector in (value if isinstance(value, list) else [value])]
    except ValueError as error:
        raise document.error(("spec", field), f"expected matchLabels or matchExpressions: {error}") from None


def _find_speaker(cluster: Cluster) -> PodTemplate | None:
    """Return the pod template of the DaemonSet that announces addresses, or None."""
    for workload in cluster.workloads:
        for container in workload.template.containers if workload.kind == "DaemonSet" else ():
            if (software := find_container_software(container)) and software.announces_addresses:
                return workload.template
    return None


def _honors_exclusion(speaker: PodTemplate) -> bool:
    containers = list_at(speaker.manifest, "spec", "containers")
    arguments = [*list_at(container, "args") for container in containers]
    version = _VERSION.search(speaker.containers[0].image)
    is_old = version is not None and tuple(map(int, version.groups())) < HONORS_EXCLUSION_SINCE
    return not is_old and IGNORE_EXCLUSION not in arguments and f"{IGNORE_EXCLUSION}=true" not in arguments
