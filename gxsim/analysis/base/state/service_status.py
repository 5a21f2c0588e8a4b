"""Decide once for all commands whether each Service starts out serving, down, unused, unknown or planned."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from enum import Enum
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.state.selector_index import LabelledObject, SelectorIndex
from gxsim.analysis.base.state.service_clients import ServiceClients
from gxsim.kube.state import NO_OWNER, ClusterState, Owner, top_owner
from gxsim.kube.state.columns import NOT_CREATED
from gxsim.kube.state.label_index import LabelIndex, pod_index_keys
from gxsim.kube.state.selection import (
    idle_services,
    may_have_unseen_pods,
    service_pod_mask,
    services_with_unknown_pods,
)
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.files.monitoring_files import OPERATOR_KINDS
from gxsim.loader.render.unrendered import may_create_in
from gxsim.model.k8s.cluster import SCALABLE_KINDS, Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.grouping import group_by

SYSTEM_NAMESPACE = "kube-system"
# Suffixes of API groups whose objects are built in or only configure a running controller. No operator creates pods for
# them.
WITHOUT_PODS = (
    *(".k8s.io", "cert-manager.io", "external-secrets.io", "bitnami.com", "networking.istio.io", "security.istio.io"),
    *("traefik.io", "cilium.io", "projectcalico.org", "kyverno.io"),
    "source.toolkit.fluxcd.io",
    "image.toolkit.fluxcd.io",
    "notification.toolkit.fluxcd.io",
)


class ServiceStatus(Enum):
    """The state of a Service before any failure or change. Only ``DOWN`` is an outage."""

    SERVING = "serving"  # it has a ready endpoint, or an autoscaler starts its pods on demand
    DOWN = "down"  # it has none, although a workload wants pods for it or something sends requests to it
    UNUSED = "unused"  # it has no workload that wants pods, no route and no caller
    UNKNOWN = "unknown"  # the input does not show its pods
    PLANNED = "planned"  # the Model says that it has no workload yet, and only the Model's request paths lead to it


def find_service_statuses(case: Case, state: ClusterState) -> dict[str, ServiceStatus]:
    """Return the status of each Service in the initial *state* of *case*, by ``namespace/name``."""
    unready, unknown = set(find_unready_services(state)), services_with_unknown_pods(state)
    classifier, statuses = _UnreadyServices(case, state), {}
    for service in state.cluster.services:
        if service.key in unready:
            statuses[service.key] = classifier.status(service)
        else:
            statuses[service.key] = ServiceStatus.UNKNOWN if service.key in unknown else ServiceStatus.SERVING
    return statuses


def find_dormant_services(case: Case, state: ClusterState, statuses: Mapping[str, ServiceStatus]) -> frozenset[str]:
    """Return the unused Services that are no mistake in a manifest: they are switched off, or left over."""
    clients = ServiceClients(case, state)
    unused = (service for service in state.cluster.services if statuses[service.key] is ServiceStatus.UNUSED)
    dormant = (service for service in unused if clients.is_leftover(service) or clients.is_switched_off(service))
    return frozenset(service.key for service in dormant)


def find_planned_paths(model: Model, statuses: Mapping[str, ServiceStatus]) -> dict[str, str]:
    """Map the name of each request path that enters at a planned Service to that Service.

    The result is empty if only such paths have requests, because nothing would be left to judge.
    """
    edges, used = {edge.name for edge in model.edges}, {path.name for path in model.paths if path.share}
    entries = {path.name: next((step for step in path.steps if step not in edges), "") for path in model.paths}
    planned = {name: service for name, service in entries.items() if statuses.get(service) is ServiceStatus.PLANNED}
    return {} if used and used <= planned.keys() else planned


def find_unready_services(state: ClusterState) -> Iterator[str]:
    """Yield the key of each Service that has a selector or named pods, but no ready endpoint, and is not idle.

    Use this to compare two states. Whether such a Service is down is for ``find_service_statuses`` to say.
    """
    ready = TemplateIndex(state, state.pod_active & state.pod_ready)
    existing, idle = TemplateIndex(state, state.pod_active), idle_services(state)
    for service in (service for service in state.cluster.services if service.key not in idle):
        if service.selector is None:
            pods = service_pod_mask(state, service)
            if pods.any() and not service.outside_endpoints and not (pods & state.pod_active & state.pod_ready).any():
                yield service.key
            continue
        templates = existing if service.publish_not_ready_addresses else ready
        if not any(service.reaches(template) for template in templates.selected_by(service)):
            yield service.key


def may_get_pods(document: Document) -> bool:
    """Return True if *document* is a custom resource for which an operator may create pods with unknown labels."""
    group = str(value_at(document.outline, ("apiVersion",))).rpartition("/")[0]
    if document.kind in OPERATOR_KINDS or document.kind.endswith(("Route", "Policy")):
        return False
    is_gateway = (document.kind, group) == ("Gateway", "gateway.networking.k8s.io")
    return is_gateway or ("." in group and not group.endswith(WITHOUT_PODS))


class NamespaceCoverage:
    """Tells how much of each namespace the input shows."""

    def __init__(self, case: Case, state: ClusterState):
        self._case, self._state = case, state

    def has_all_pods(self, namespace: str) -> bool:
        """Return True if a snapshot has every pod of *namespace*."""
        cluster = self._state.cluster
        return cluster.has_all_pods or namespace in cluster.namespaces_with_known_pods

    def has_all_services(self, namespace: str) -> bool:
        """Return True if a snapshot has every Service of *namespace*."""
        return namespace in self._with_live_services and self._state.cluster.has_exported("Service", namespace)

    def is_covered(self, namespace: str) -> bool:
        """Return True if the input has workloads in *namespace*, and shows nothing else that may add objects there."""
        if self.has_all_pods(namespace):
            return True
        if namespace == SYSTEM_NAMESPACE or may_create_in(self._case.unrendered, namespace):
            return False
        return namespace in self._with_pods and namespace not in self._operated_namespaces

    @cached_property
    def _with_pods(self) -> set[str]:
        of_owners = {owner.namespace for owner in self._state.owners}
        return of_owners | {template.namespace for template in self._state.templates}

    @cached_property
    def _with_live_services(self) -> set[str]:
        services = (document for document in self._case.objects if document.kind == "Service" and document.is_live)
        namespaces = {document.identity[2] for document in services if document.identity}
        return namespaces.union(self._state.cluster.shown_namespaces)

    @cached_property
    def _operated_namespaces(self) -> set[str]:
        """The namespaces with a custom resource for which an operator may create pods."""
        resources = filter(may_get_pods, self._case.objects)
        return {value_at(resource.outline, ("metadata", "namespace")) or "default" for resource in resources}


class _UnreadyServices:
    """Tells why Services have no ready endpoint. Routes and callers are only looked up if a Service has no pods."""

    def __init__(self, case: Case, state: ClusterState):
        self._case, self._state = case, state
        self._existing, self._coverage = TemplateIndex(state, state.pod_active), NamespaceCoverage(case, state)
        self._clients = ServiceClients(case, state)

    def status(self, service: Service) -> ServiceStatus:
        """Return the status of *service*, which has no ready endpoint."""
        if not self._state.nodes:
            return ServiceStatus.UNKNOWN
        if service.selector is None or service.key in self._case.served_before or self._existing.selected_by(service):
            return ServiceStatus.DOWN
        index = self._owner_index
        rows = index.lookup(index.selector_keys(service.namespace, service.selector))
        owners = (self._state.owners[row] for row in rows)
        workloads = [owner for owner in owners if service.selects(owner.template)]
        if any(map(self._wants_pods, workloads)):
            return ServiceStatus.DOWN
        if not workloads and self._is_planned(service):
            return ServiceStatus.PLANNED
        if not workloads and self._may_lack_pods(service):
            return ServiceStatus.UNKNOWN
        is_entry_without_backend = not workloads and self._clients.is_referenced(service)
        if not (is_entry_without_backend or self._is_needed(service)):
            return ServiceStatus.UNUSED
        if workloads or self._coverage.has_all_pods(service.namespace) or self._is_selector_mistaken(service):
            return ServiceStatus.DOWN
        return ServiceStatus.UNKNOWN  # another repository may deploy its workload

    def _wants_pods(self, owner: Owner) -> bool:
        """Return True if *owner* should have pods now. A DaemonSet may match no node, and a Job may be over."""
        return owner.full_key in self._rejected or (owner.kind in SCALABLE_KINDS and owner.replicas > 0)

    def _may_lack_pods(self, service: Service) -> bool:
        """Return True if the input shows that the cluster may have further pods for *service*."""
        return may_have_unseen_pods(self._state.cluster, service) or not self._coverage.is_covered(service.namespace)

    def _is_selector_mistaken(self, service: Service) -> bool:
        """Return True if *service* is evidently meant for a workload of the input: by its name, or but for a typo."""
        assert service.selector is not None
        owners = self._workloads[service.namespace]
        if any(owner.name == service.name for owner in owners):
            return True
        index = SelectorIndex(LabelledObject(owner.full_key, owner.template.labels) for owner in owners)
        near = index.nearest(service.selector, [service.namespace])
        return near is not None and near.is_typo

    def _is_planned(self, service: Service) -> bool:
        """Return True if the Model lists *service* as planned, and neither real users nor manifests rely on it."""
        planned, cluster = self._case.model.planned_services, self._state.cluster
        if planned is None or service.key not in planned.services:
            return False
        is_snapshot = cluster.taken_unix_s is not None or any(pod.uid for pod in cluster.pods)
        return not is_snapshot and not self._is_needed(service, counts_paths=False)

    def _is_needed(self, service: Service, *, counts_paths: bool = True) -> bool:
        """Return True if *service* gets requests, or is no leftover and fails to select the workload of its name."""
        if self._clients.gets_requests(service, counts_paths=counts_paths):
            return True
        if self._clients.is_leftover(service):
            return False
        owners = self._workloads[service.namespace]
        return any(owner.name == service.name and self._wants_pods(owner) for owner in owners)

    @cached_property
    def _workloads(self) -> defaultdict[str, list[Owner]]:
        """The top-level owners by namespace."""
        owners = (owner for owner in self._state.owners if owner.parent == NO_OWNER and not owner.deleted)
        return group_by(owners, lambda owner: owner.namespace)

    @cached_property
    def _owner_index(self) -> LabelIndex:
        """An index from namespace and pod labels to the rows of the top-level owners."""
        index = LabelIndex()
        for row, owner in enumerate(self._state.owners):
            if owner.parent == NO_OWNER and not owner.deleted:
                index.add(row, pod_index_keys(owner.namespace, owner.template.labels))
        return index

    @cached_property
    def _rejected(self) -> set[tuple[str, str, str]]:
        """The keys of the top-level owners whose pods admission rejects."""
        state = self._state
        rejected = {(event.kind, event.name) for event in state.events if event.reason in NOT_CREATED}
        rows = (row for row, owner in enumerate(state.owners) if (owner.kind, owner.key) in rejected)
        return {state.owners[top_owner(state, row)].full_key for row in rows}


class TemplateIndex:
    """A lazy label index of the templates of the *pods* in a mask. Templates that look alike to Services count once."""

    def __init__(self, state: ClusterState, pods: NDArray[np.bool_]):
        self._state, self._pods = state, pods

    def selected_by(self, service: Service) -> list[PodTemplate]:
        """Return the templates that the selector of *service* matches."""
        if service.selector is None:
            return []
        templates, index = self._indexed
        numbers = index.lookup(index.selector_keys(service.namespace, service.selector))
        return [templates[number] for number in numbers if service.selects(templates[number])]

    @cached_property
    def _indexed(self) -> tuple[list[PodTemplate], LabelIndex]:
        """The distinct pod templates, and an index from namespace and labels to their positions in that list."""
        used = (self._state.templates[row] for row in np.unique(self._state.pod_template[self._pods]).tolist())
        distinct = {(template.namespace, *template.labels.items(), template.named_ports): template for template in used}
        templates = list(distinct.values())
        index = LabelIndex()
        for number, template in enumerate(templates):
            index.add(number, pod_index_keys(template.namespace, template.labels))
        return templates, index
