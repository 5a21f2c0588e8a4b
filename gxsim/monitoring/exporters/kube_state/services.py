"""Service and Endpoints metrics (kube-state-metrics docs/metrics/service)."""

from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import ENDPOINT_READY
from gxsim.kube.state.columns import ENDPOINT_NOT_READY
from gxsim.kube.state.selection import service_member_periods
from gxsim.model.k8s.cluster import Service
from gxsim.monitoring.base.addresses import pod_ip
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import Signal, all_of, combine
from gxsim.monitoring.exporters.kube_state.families import (
    KubeObject,
    MetricFamily,
    Sample,
    Versions,
    above_zero,
    any_of_many,
    equal_to,
    negate,
    object_from_versions,
    policy_versions,
    sum_counts,
    version_periods,
)


class AddressReadiness(NamedTuple):
    """Signals that are 1 while the Endpoints of a Service list *pod* as *ready* or as *not_ready*."""

    pod: int
    ready: Signal
    not_ready: Signal


def _services(run: MonitoredRun) -> Mapping[tuple[str, str], Versions[Service]]:
    return policy_versions(
        run, lambda policies: {(service.namespace, service.name): service for service in policies.cluster.services}
    )


def _service_family(samples: Callable[[Service], Iterable[Sample]]) -> MetricFamily:
    """Build a metric from the *samples* of each version of each Service."""

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for (namespace, name), versions in run.cached(_services).items():
            yield from object_from_versions(versions, namespace=namespace, service=name).versioned_series(
                versions, samples
            )

    return family


def _endpoints(run: MonitoredRun) -> list[tuple[KubeObject, list[AddressReadiness]]]:
    """Return the Endpoints object of each Service with its addresses. Terminating pods are not listed."""
    services = [service for service in run.state.cluster.services if service.type != "ExternalName"]
    members, endpoints = service_member_periods(run.state, services), []
    for service in services:
        lists = [
            (set(pods), is_current)
            for pods, is_current in version_periods([period for period in members[service.key] if period[0] < np.inf])
        ]
        pods = sorted({pod for member_pods, _ in lists for pod in member_pods})
        if run.focus and not any(map(run.is_pod_in_focus, pods)):
            continue
        addresses = [
            _address(
                run, service, pod, any_of_many(is_current for member_pods, is_current in lists if pod in member_pods)
            )
            for pod in pods
        ]
        versions = run.cached(_services)[service.namespace, service.name]
        endpoints.append(
            (object_from_versions(versions, namespace=service.namespace, endpoint=service.name), addresses)
        )
    return endpoints


def _address(run: MonitoredRun, service: Service, pod: int, is_selected: Signal) -> AddressReadiness:
    """Return when *pod* is a ready or not-ready address of *service*, which selects it while *is_selected* is 1."""
    endpoint = run.column("pod_endpoint", pod)
    ready = above_zero(endpoint) if service.publish_not_ready_addresses else equal_to(endpoint, ENDPOINT_READY)
    not_ready = all_of(equal_to(endpoint, ENDPOINT_NOT_READY), negate(ready))
    return AddressReadiness(pod, all_of(ready, is_selected), all_of(not_ready, is_selected))


def _addresses(run: MonitoredRun) -> Iterator[ExposedSeries]:
    for endpoints, addresses in run.cached(_endpoints):
        for pod, ready, not_ready in addresses:
            ip = pod_ip(run, pod)
            yield endpoints.series_while(ready, ip=ip, ready="true")
            yield endpoints.series_while(not_ready, ip=ip, ready="false")


def _address_count(is_counted: Callable[[AddressReadiness], Signal]) -> MetricFamily:
    """Build a metric that counts the addresses for which *is_counted* is 1, once per Service port."""

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for endpoints, addresses in run.cached(_endpoints):
            service = run.cached(_services)[endpoints.labels["namespace"], endpoints.labels["endpoint"]][-1][1]
            ports = len(service.ports) if service else 0
            yield endpoints.series(
                combine(lambda count, ports=ports: count * ports, sum_counts(map(is_counted, addresses)))
            )

    return family


FAMILIES: dict[str, MetricFamily] = {
    "kube_service_info": _service_family(lambda service: [({"external_name": service.external_name}, 1)]),
    "kube_service_spec_type": _service_family(lambda service: [({"type": service.type}, 1)]),
    "kube_endpoint_info": lambda run: (endpoints.series() for endpoints, _ in run.cached(_endpoints)),
    "kube_endpoint_address": _addresses,
    "kube_endpoint_address_available": _address_count(lambda address: address.ready),
    "kube_endpoint_address_not_ready": _address_count(lambda address: address.not_ready),
}
