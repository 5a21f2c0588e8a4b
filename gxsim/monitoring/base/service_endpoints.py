"""The manifests, ports and endpoints of Services over the course of a run."""

from collections import defaultdict
from collections.abc import Iterable, Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.state import ENDPOINT_NOT_READY, ENDPOINT_READY, ENDPOINT_SERVING, ENDPOINT_TERMINATING
from gxsim.kube.state.applied_objects import service_version_intervals
from gxsim.kube.state.selection import MemberPeriods, all_member_pods, service_member_periods
from gxsim.loader.objects.precedence import in_apply_order
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.monitoring.base.processes import declared_ports
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, all_of, interval_signal, step_signal

ALL_CONDITIONS = (ENDPOINT_READY, ENDPOINT_NOT_READY, ENDPOINT_TERMINATING, ENDPOINT_SERVING)


def manifests_by_key(run: MonitoredRun, kind: str) -> Mapping[str, Mapping[str, Any]]:
    """Return the raw input objects of *kind* by ``namespace/name``."""
    return run.cached(_index_manifests, kind)


def member_pods(run: MonitoredRun, service: Service) -> Iterable[int]:
    """Return the rows of the pods that *service* ever selects."""
    return all_member_pods(run.cached(_membership_periods)[service.key])


def endpoint_signals(run: MonitoredRun, service: Service, conditions: tuple[int, ...]) -> dict[int, Signal]:
    """Map each pod row that *service* ever selects to a signal that is 1 while the pod is a matching endpoint.

    An endpoint matches while it is in one of *conditions*, which are values of the ``pod_endpoint`` column. Every
    endpoint counts as ready if the Service has no selector or sets ``publishNotReadyAddresses``.
    """
    periods = run.cached(_membership_periods)[service.key]
    return {
        pod: all_of(_is_member(periods, pod), _has_condition(run, service, pod, conditions))
        for pod in all_member_pods(periods)
    }


def service_port_versions(run: MonitoredRun, service: Service) -> list[tuple[Service, Signal]]:
    """Return a copy of *service* for each port list that it has during the run, with a signal that is 1 meanwhile."""
    spans_s = defaultdict[tuple[ServicePort, ...], list[tuple[float, float]]](list)
    for from_s, to_s, version in service_version_intervals(run.state, service):
        spans_s[version.ports].append((from_s or -np.inf, to_s))
    if len(spans_s) == 1:
        return [(replace(service, ports=ports), ALWAYS) for ports in spans_s]
    return [(replace(service, ports=ports), interval_signal(intervals_s)) for ports, intervals_s in spans_s.items()]


def target_port(template: PodTemplate, port: ServicePort) -> int:
    """Resolve the ``targetPort`` of a Service *port* in pods of *template*. Return 0 if they lack the named port."""
    if isinstance(port.target_port, int):
        return port.target_port or port.port
    return next((declared.number for declared in declared_ports(template) if declared.name == port.target_port), 0)


def _index_manifests(run: MonitoredRun, kind: str) -> dict[str, Mapping[str, Any]]:
    documents = in_apply_order([document for document in run.case.objects if document.kind == kind])
    return {
        f"{object_namespace(document.value)}/{object_name(document.value)}": document.value for document in documents
    }


def _membership_periods(run: MonitoredRun) -> dict[str, MemberPeriods]:
    return service_member_periods(run.state, run.state.cluster.services)


def _is_member(periods: MemberPeriods, pod: int) -> Signal:
    """Return a signal that is 1 while a Service selects *pod*.

    *periods* pairs each start time with the selected pods.
    """
    if len(periods) == 1:
        return ALWAYS
    finite_periods = [period for period in periods if np.isfinite(period[0])]
    return step_signal([from_s for from_s, _ in finite_periods], [pod in pods for _, pods in finite_periods])


def _has_condition(run: MonitoredRun, service: Service, pod: int, conditions: tuple[int, ...]) -> Signal:
    """Return a signal that is 1 while *pod*, as an endpoint of *service*, is in one of *conditions*."""
    if service.selector is not None and not service.publish_not_ready_addresses:
        return run.column_in("pod_endpoint", pod, *conditions)
    if ENDPOINT_READY not in conditions:
        return NEVER
    if service.selector is None:
        return all_of(run.column("pod_exists", pod), run.column_in("pod_terminating", pod, 0))
    return run.column_in("pod_endpoint", pod, *ALL_CONDITIONS)
