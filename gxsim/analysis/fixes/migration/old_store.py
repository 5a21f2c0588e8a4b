"""Read what a migration needs to know about the store that it replaces."""

import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property

from gxsim.analysis.fixes.migration.files import InputObjects, Object
from gxsim.loader.apply.immutable_fields import PVC_KIND
from gxsim.loader.apply.storage_classes import has_invented_name
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_container_software
from gxsim.model.catalogue.new_stores.base import StoreOrder, StoreProduct
from gxsim.model.k8s.cluster import Claim, Service, Workload
from gxsim.model.k8s.node import HOSTNAME, ZONE_LABELS, Node
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.model.k8s.replacement import REPLACES
from gxsim.model.k8s.selectors import LabelSelector
from gxsim.util.nested_fields import list_at, mapping_at, text_at
from gxsim.util.units import format_quantity

POD_NAME_LABEL = "statefulset.kubernetes.io/pod-name"
DEFAULT_TOLERATIONS = ("node.kubernetes.io/not-ready", "node.kubernetes.io/unreachable")  # admission adds them again
MAX_STEM_LENGTH = 36  # CloudNativePG allows 50 characters, and the others append to the name
_TAG_VERSION = re.compile(r":v?(\d{1,2}(?:\.\d+){0,2})(?![\d.])[^/]*$")


@dataclass(frozen=True)
class OldStore:
    """The *members* of a store, starting with its primary, and the *product* that replaces it.

    *pvcs* are those of the primary's first pod.
    """

    objects: InputObjects
    members: Sequence[Workload]
    pvcs: Sequence[Claim]
    product: StoreProduct

    @property
    def primary(self) -> Workload:
        return self.members[0]

    @property
    def namespace(self) -> str:
        return self.primary.namespace

    @cached_property
    def pod_labels(self) -> list[Mapping[str, str]]:
        """The labels of each of its pods, starting with the primary."""
        return [labels for member in self.members for labels in _list_pod_labels(member)]

    def is_selected_by(self, selector: LabelSelector | None) -> bool:
        return selector is not None and any(map(selector.matches, self.pod_labels))

    def is_alone_in(self, selector: LabelSelector | None) -> bool:
        """Return True if *selector* names its pods, and those of no other workload in its namespace."""
        if not (selector and selector.requirements and self.is_selected_by(selector)):
            return False
        return not any(selector.matches(other.template.labels) for other in self._neighbours)

    @cached_property
    def services(self) -> list[Service]:
        """The Services that select its pods and no others. Those with a cluster IP come first."""
        services = (service for service in self.objects.cluster.services if service.namespace == self.namespace)
        selecting = (service for service in services if self.is_alone_in(service.selector))
        return sorted(selecting, key=lambda service: (service.headless, service.name))

    def reaches_primary(self, service: Service) -> bool:
        return service.selector is not None and service.selector.matches(self.pod_labels[0])

    def count_selected(self, service: Service) -> int:
        """Count those of its pods that *service* selects."""
        return sum(map(service.selector.matches, self.pod_labels)) if service.selector else 0

    def resolve_port(self, port: int | str) -> int | str:
        """Return the number of the container port with the name *port*, or else *port*."""
        containers = list_at(self.primary.template.manifest, "spec", "containers")
        declared = (item for container in containers for item in list_at(container, "ports"))
        return next((item["containerPort"] for item in declared if item.get("name") == port), port)

    @cached_property
    def client_port(self) -> int:
        """The port on which its server listens: the usual one, unless its Services only know others."""
        targets = [self.resolve_port(port.target_port) for service in self.services for port in service.ports]
        declared = [item["containerPort"] for item in list_at(self._server, "ports")]
        numbers = [port for port in (*targets, *declared) if isinstance(port, int)]
        if not numbers or self.product.port in numbers:
            return self.product.port
        return next((port for port in declared if port in targets), numbers[0])

    def translate_port(self, port: int | str) -> int | str:
        """Return the port of the new pods that takes the place of *port*."""
        number = self.resolve_port(port)
        return self.product.port if self.product.port and number == self.client_port else number

    def serves_clients(self, service: Service) -> bool:
        """Return False for a Service that has only other ports, such as that of an exporter."""
        return not service.ports or any(
            self.resolve_port(port.target_port) == self.client_port for port in service.ports
        )

    @cached_property
    def password(self) -> Mapping[str, str] | None:
        """The name and key of the Secret from which its server reads the password, if the input shows that."""
        variables = {item.get("name"): item for item in list_at(self._server, "env")}
        name = next((name for name in self.product.password_variables if name in variables), None)
        reference = mapping_at(variables.get(name), "valueFrom", "secretKeyRef")
        return {"name": reference["name"], "key": reference["key"]} if {"name", "key"} <= reference.keys() else None

    def list_pvc_deleters(self) -> list[Workload]:
        """List the members whose retention policy deletes their PVCs with them."""
        documents = {member.name: self.objects.find(ObjectRef(*member.full_key)) for member in self.members}
        policy = "spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"
        return [
            member
            for member in self.members
            if (document := documents[member.name]) and text_at(document.value, *policy) == "Delete"
        ]

    def find_owned_pvc(self) -> Claim | None:
        """Return a PVC that would be deleted with a member, although no retention policy says so."""
        deleters = self.list_pvc_deleters()
        owners = {(member.kind, member.name) for member in self.members if member not in deleters}
        for pvc in (pvc for pvc in self.objects.cluster.claims if pvc.namespace == self.namespace):
            document = self.objects.find(ObjectRef(PVC_KIND, pvc.namespace, pvc.name))
            references = list_at(document and document.value, "metadata", "ownerReferences")
            if any((text_at(item, "kind"), text_at(item, "name")) in owners for item in references):
                return pvc
        return None

    def order_replacement(self, replicas: int, nodes: Sequence[Node], settings: str) -> StoreOrder:
        """Describe a store of *replicas* pods like these, which the *nodes* can run, with gxsim's *settings*."""
        template, name = self.primary.template, self._choose_name()
        pod_spec, affinity = template.manifest["spec"], template.node_affinity
        is_pinned = affinity and any(rule.key == HOSTNAME for term in affinity.terms for rule in term.expressions)
        pvc = max(self.pvcs, key=lambda pvc: pvc.size_bytes, default=None)
        variables = frozenset(text_at(item, "name") for item in list_at(self._server, "env"))
        has_argument = "requirepass" in str([self._server.get("command"), self._server.get("args")])
        annotations = {REPLACES: ",".join(member.name for member in self.members)}
        host, port = self._find_address()
        resources = {side: dict(mapping_at(self._server, "resources", side)) for side in ("requests", "limits")}
        return StoreOrder(
            name=name,
            namespace=self.namespace,
            annotations=annotations | {STORE_ANNOTATION: settings} if settings else annotations,
            replicas=replicas,
            version=self._read_version(),
            resources={side: amounts for side, amounts in resources.items() if amounts},
            size=format_quantity(pvc.size_bytes, "binary") if pvc and pvc.size_bytes else "",
            storage_class=self._name_storage_class(pvc) if pvc else None,
            node_selector={key: value for key, value in template.node_selector.items() if key != HOSTNAME},
            node_affinity={} if is_pinned else mapping_at(pod_spec, "affinity", "nodeAffinity"),
            tolerations=[
                rule for rule in list_at(pod_spec, "tolerations") if rule.get("key") not in DEFAULT_TOLERATIONS
            ],
            priority_class=template.priority_class_name,
            has_node_each=len(nodes) >= replicas,
            has_zones=len({node.labels.get(ZONE_LABELS[0]) for node in nodes} - {None}) > 1,
            host=host,
            port=port,
            password=self.password or {"name": f"{name}-password", "key": "password"},
            has_password=has_argument or not variables.isdisjoint(self.product.password_variables),
            variables=variables,
            has_env_from=bool(list_at(self._server, "envFrom")),
        )

    def _read_version(self) -> tuple[int, ...]:
        """Return the numbers in the tag of its image, unless they are too low, as in the ``v1`` of a custom build."""
        tag = _TAG_VERSION.search(text_at(self._server, "image").partition("@")[0])
        version = tuple(map(int, tag[1].split("."))) if tag else ()
        return version if version >= (self.product.min_major,) else ()

    def _name_storage_class(self, pvc: Claim) -> str | None:
        """Return the class of *pvc*, or None if only the cluster knows its name."""
        invented = {item.name for item in self.objects.cluster.storage_classes if has_invented_name(item)}
        return None if pvc.storage_class in invented else pvc.storage_class

    def _find_address(self) -> tuple[str, int]:
        """Return the host and port that reach the primary, and as few other pods as possible."""
        services = [item for item in self.services if self.reaches_primary(item) and self.serves_clients(item)]
        if not services:
            return self.primary.name, self.client_port
        service = min(services, key=self.count_selected)
        ports = (port.port for port in service.ports if self.resolve_port(port.target_port) == self.client_port)
        return service.name, self.client_port if service.headless else next(ports, self.client_port)

    def _choose_name(self) -> str:
        """Return a free name, or that of the store which an unfinished migration has installed."""
        cluster, stem = self.objects.cluster, self.primary.name[:MAX_STEM_LENGTH].replace(".", "-").rstrip("-")
        installed = {item.new for item in cluster.replacements if item.old_key == self.primary.key}
        names = [item.name for item in (*cluster.workloads, *cluster.services) if item.namespace == self.namespace]
        name, number = f"{stem}-ha", 1
        while installed.isdisjoint((name, f"{name}-server")) and any(
            f"{item}-".startswith(f"{name}-") for item in names
        ):
            number += 1
            name = f"{stem}-ha{number}"
        return name

    @cached_property
    def _server(self) -> Object:
        """The container that runs the store."""
        template = self.primary.template
        written = {item["name"]: item for item in list_at(template.manifest, "spec", "containers")}
        servers = (item for item in template.containers if (found := find_container_software(item)) and found.remedies)
        return dict(written[next(servers, template.containers[0]).name])

    @cached_property
    def _neighbours(self) -> list[Workload]:
        keys = {member.full_key for member in self.members}
        workloads = (workload for workload in self.objects.cluster.workloads if workload.namespace == self.namespace)
        return [workload for workload in workloads if keys.isdisjoint((workload.full_key, workload.owner_key))]


def _list_pod_labels(workload: Workload) -> Iterator[Mapping[str, str]]:
    if workload.kind != "StatefulSet":
        yield workload.template.labels
        return
    for ordinal in range(workload.first_ordinal, workload.first_ordinal + max(workload.replicas, 1)):
        own = {POD_NAME_LABEL: f"{workload.name}-{ordinal}", "apps.kubernetes.io/pod-index": str(ordinal)}
        yield {**workload.template.labels, **own}
