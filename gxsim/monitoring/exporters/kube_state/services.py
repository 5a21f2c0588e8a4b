"""Service and Endpoints metrics (kube-state-metrics docs/metrics/service)."""

from collections.abc import Callable, Iterable, Iterator
from typing import NamedTuple

import numpy as np

from gxsim.kube.state import ENDPOINT_READY
from gxsim.kube.state.columns import ENDPOINT_NOT_READY
from gxsim.kube.state.selection import member_rows
from gxsim.model.k8s.cluster import Service
from gxsim.monitoring.base.addresses import pod_ip
from gxsim.monitoring.base.exporter import Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import Signal, all_of, combined
from gxsim.monitoring.exporters.kube_state.families import (
    Family,
    KubeObject,
    Sample,
    Versions,
    above_zero,
    applied,
    equal_to,
    existing,
    negated,
    one_of,
    periods,
    summed,
)


class Address(NamedTuple):
    """Signals that are 1 while the Endpoints of a Service list *pod* as *ready* or as *not_ready*."""

    pod: int
    ready: Signal
    not_ready: Signal


def _services(run: Run) -> dict[tuple[str, str], Versions[Service]]:
    return dict(
        applied(
            run, lambda policies: {(service.namespace, service.name): service for service in policies.cluster.services}
        )
    )


def _of_services(samples: Callable[[Service], Iterable[Sample]], label: str = "service") -> Family:
    """Build a metric from the *samples* of each version of each Service, whose name goes into *label*."""

    def family(run: Run) -> Iterator[Exposed]:
        for (namespace, name), versions in run.once(_services).items():
            yield from existing(versions, namespace=namespace, **{label: name}).of_versions(versions, samples)

    return family


def _endpoints(run: Run) -> list[tuple[KubeObject, list[Address]]]:
    """Return the Endpoints object of each Service with its addresses. Terminating pods are not listed."""
    services = [service for service in run.state.cluster.services if service.type != "ExternalName"]
    members, endpoints = member_rows(run.state, services), []
    for service in services:
        lists = [
            (set(pods), is_current)
            for pods, is_current in periods([period for period in members[service.key] if period[0] < np.inf])
        ]
        pods = sorted({pod for member_pods, _ in lists for pod in member_pods})
        if run.focus and not any(map(run.shows_pod, pods)):
            continue
        addresses = [
            _address(run, service, pod, one_of(is_current for member_pods, is_current in lists if pod in member_pods))
            for pod in pods
        ]
        versions = run.once(_services)[service.namespace, service.name]
        endpoints.append((existing(versions, namespace=service.namespace, endpoint=service.name), addresses))
    return endpoints


def _address(run: Run, service: Service, pod: int, is_selected: Signal) -> Address:
    """Return when *pod* is a ready or not-ready address of *service*, which selects it while *is_selected* is 1."""
    endpoint = run.column("pod_endpoint", pod)
    ready = above_zero(endpoint) if service.publish_not_ready_addresses else equal_to(endpoint, ENDPOINT_READY)
    not_ready = all_of(equal_to(endpoint, ENDPOINT_NOT_READY), negated(ready))
    return Address(pod, all_of(ready, is_selected), all_of(not_ready, is_selected))


def _addresses(run: Run) -> Iterator[Exposed]:
    for endpoints, addresses in run.once(_endpoints):
        for pod, ready, not_ready in addresses:
            ip = pod_ip(run, pod)
            yield endpoints.while_so(ready, ip=ip, ready="true")
            yield endpoints.while_so(not_ready, ip=ip, ready="false")


def _address_count(is_counted: Callable[[Address], Signal]) -> Family:
    """Build a metric that counts the addresses for which *is_counted* is 1, once per Service port."""

    def family(run: Run) -> Iterator[Exposed]:
        for endpoints, addresses in run.once(_endpoints):
            service = run.once(_services)[endpoints.labels["namespace"], endpoints.labels["endpoint"]][-1][1]
            ports = len(service.ports) if service else 0
            yield endpoints.series(
                combined(lambda count, ports=ports: count * ports, summed(map(is_counted, addresses)))
            )

    return family


FAMILIES: dict[str, Family] = {
    "kube_service_info": _of_services(lambda service: [({"external_name": service.external_name}, 1)]),
    "kube_service_spec_type": _of_services(lambda service: [({"type": service.type}, 1)]),
    "kube_endpoint_info": lambda run: (endpoints.series() for endpoints, _ in run.once(_endpoints)),
    "kube_endpoint_address": _addresses,
    "kube_endpoint_address_available": _address_count(lambda address: address.ready),
    "kube_endpoint_address_not_ready": _address_count(lambda address: address.not_ready),
}
