"""Apply objects that have no columns during a run, such as Services, NetworkPolicies, PDBs and HPAs."""

import math
from collections.abc import Callable, Hashable, Iterable, Mapping
from dataclasses import replace
from itertools import pairwise
from operator import attrgetter

from msgspec import Struct

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.state.cluster_state import ClusterState
from gxsim.model.k8s.cluster import Cluster, Service
from gxsim.model.k8s.network_policy import NetworkPolicy

TITLE = attrgetter("title")  # Uniquely identifies a network policy.


class ServiceChange(Struct):
    """A change to a Service during a run.

    ``before`` is None for a new Service. ``seen_s`` is when the EndpointSlice controller noticed the change.
    """

    before: Service | None
    after: Service
    seen_s: float = math.inf


class AppliedObjects(Struct):
    """State record of the objects applied during the run.

    ``services`` lists changes to the selector or ports of Services, oldest first. ``has_defaults`` is True once a
    LimitRange or PriorityClass has been applied, because new pods may then get different defaults from those in their
    templates.
    """

    services: list[ServiceChange] = []
    has_defaults: bool = False


class PolicyBackup(Struct, frozen=True):
    """Network policies (by title) and namespace labels as they were before a change.

    A policy is None if it did not exist.
    """

    policies: Mapping[str, NetworkPolicy | None]
    namespaces: Mapping[str, Mapping[str, str]]


class PolicyBackups(Struct):
    """State record of the policy backups of temporary faults, in the order the faults started."""

    by_fault: dict[str, PolicyBackup] = {}


def back_up_policies(objects: Cluster, cluster: Cluster) -> PolicyBackup:
    """Back up the network policies and namespace labels in *cluster* that applying *objects* would overwrite."""
    present = {policy.title: policy for policy in cluster.network_policies}
    namespaces = {name: cluster.namespaces[name] for name in objects.namespaces if name in cluster.namespaces}
    return PolicyBackup({policy.title: present.get(policy.title) for policy in objects.network_policies}, namespaces)


def restore_policies(state: ClusterState, backup: PolicyBackup) -> None:
    """Restore network policies and namespace labels from *backup*, deleting policies that did not exist then."""
    cluster = state.cluster
    policies = {policy.title: policy for policy in cluster.network_policies} | dict(backup.policies)
    namespaces = {**cluster.namespaces, **backup.namespaces}
    state.cluster = replace(cluster, network_policies=tuple(filter(None, policies.values())), namespaces=namespaces)


def revert_policy_changes(state: ClusterState, fault: str) -> None:
    """Undo the policy changes made by *fault*.

    If a later fault has overwritten the same object, the backup passes to that fault and is restored when it ends.
    """
    by_fault = state.records.get_or_create(PolicyBackups).by_fault
    later = list(by_fault)[list(by_fault).index(fault) + 1 :]
    ended = by_fault.pop(fault)
    policies, namespaces = dict(ended.policies), dict(ended.namespaces)
    for name in later:
        by_fault[name] = PolicyBackup(
            {title: policies.pop(title, policy) for title, policy in by_fault[name].policies.items()},
            {key: namespaces.pop(key, labels) for key, labels in by_fault[name].namespaces.items()},
        )
    restore_policies(state, PolicyBackup(policies, namespaces))


def store_objects(state: ClusterState, objects: Cluster) -> None:
    """Add the Services, HPAs, namespaces and policies in *objects* to ``state.cluster``, replacing by name.

    Changes to Services are also logged in the ``AppliedObjects`` record.
    """
    cluster, record = state.cluster, state.records.get_or_create(AppliedObjects)
    services = {service.key: service for service in cluster.services}
    for service in objects.services:
        before = services.get(service.key)
        if before is None or service.as_update_of(before).live or service.ports != before.ports:
            record.services.append(ServiceChange(before, service))
    record.has_defaults |= bool(objects.limit_ranges or objects.priority_classes)
    key = attrgetter("namespace", "name")
    state.cluster = replace(
        cluster,
        namespaces={**cluster.namespaces, **objects.namespaces},
        pod_security={**cluster.pod_security, **objects.pod_security},
        services=_upsert(cluster.services, objects.services, key) if objects.services else cluster.services,
        disruption_budgets=_upsert(cluster.disruption_budgets, objects.disruption_budgets, key),
        autoscalers=_upsert(cluster.autoscalers, objects.autoscalers, lambda hpa: (hpa.target[1], hpa.name)),
        network_policies=_upsert(cluster.network_policies, objects.network_policies, TITLE),
        priority_classes=_upsert(cluster.priority_classes, objects.priority_classes, attrgetter("name")),
        limit_ranges=_upsert(
            cluster.limit_ranges, objects.limit_ranges, lambda obj: (object_namespace(obj), object_name(obj))
        ),
        quotas=_upsert(cluster.quotas, objects.quotas, lambda obj: (object_namespace(obj), object_name(obj))),
    )


def _upsert[Stored](
    old: Iterable[Stored], new: Iterable[Stored], key: Callable[[Stored], Hashable]
) -> tuple[Stored, ...]:
    """Return the *old* objects plus the *new* ones, each of which replaces the old one with the same *key*."""
    return tuple({key(obj): obj for obj in (*old, *new)}.values())


def service_versions(state: ClusterState, service: Service) -> list[tuple[float, Service | None]]:
    """Return each version of *service* with the time from which its EndpointSlices reflected it.

    The version is None for the period before the Service was created.
    """
    changes = [
        change for change in state.records.get_or_create(AppliedObjects).services if change.after.key == service.key
    ]
    if not changes:
        return [(0.0, service)]
    return [(0.0, changes[0].before), *((change.seen_s, change.after) for change in changes)]


def service_version_intervals(state: ClusterState, service: Service) -> list[tuple[float, float, Service]]:
    """Return (start, end, version) for each version of *service*, with times in seconds.

    The first interval starts at 0 even if the Service was created later.
    """
    versions = [(from_s, version) for from_s, version in service_versions(state, service) if version]
    times_s = [0.0, *(from_s for from_s, _ in versions[1:]), math.inf]
    spans = zip(pairwise(times_s), versions, strict=True)
    return [(from_s, to_s, version) for (from_s, to_s), (_, version) in spans if from_s < to_s]
