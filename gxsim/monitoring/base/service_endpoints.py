"""The manifests, ports and endpoints of Services over the course of a run."""

from collections import defaultdict
from collections.abc import Mapping
from dataclasses import replace
from typing import Any

import numpy as np

from gxsim.kube.apiserver.admission_context import name_of, namespace_of
from gxsim.kube.state import ENDPOINT_NOT_READY, ENDPOINT_READY, ENDPOINT_SERVING, ENDPOINT_TERMINATING
from gxsim.kube.state.applied_objects import spans_of
from gxsim.kube.state.selection import Periods, ever, member_rows
from gxsim.loader.objects.precedence import manifests_last
from gxsim.model.k8s.cluster import Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.monitoring.base.processes import ports_of
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, NEVER, Signal, all_of, steps, within

LISTED = (ENDPOINT_READY, ENDPOINT_NOT_READY, ENDPOINT_TERMINATING, ENDPOINT_SERVING)


def documents_of(run: Run, kind: str) -> Mapping[str, Mapping[str, Any]]:
    """Return the raw input objects of *kind* by ``namespace/name``."""
    return run.once(_documents_of, kind)


def listed_pods(run: Run, service: Service, conditions: tuple[int, ...]) -> dict[int, Signal]:
    """Map each pod row that *service* ever selects to a signal that is 1 while it is an endpoint in one of
    *conditions*.

    *conditions* are values of the ``pod_endpoint`` column. Every endpoint counts as ready if the Service has no
    selector or sets ``publishNotReadyAddresses``.
    """
    periods = run.once(_members)[service.key]
    return {pod: all_of(_is_member(periods, pod), _has(run, service, pod, conditions)) for pod in ever(periods)}


def with_each_ports(run: Run, service: Service) -> list[tuple[Service, Signal]]:
    """Return a copy of *service* for each port list that it has during the run, with a signal that is 1 meanwhile."""
    spans_s = defaultdict[tuple[ServicePort, ...], list[tuple[float, float]]](list)
    for from_s, to_s, version in spans_of(run.state, service):
        spans_s[version.ports].append((from_s or -np.inf, to_s))
    if len(spans_s) == 1:
        return [(replace(service, ports=ports), ALWAYS) for ports in spans_s]
    return [(replace(service, ports=ports), within(intervals_s)) for ports, intervals_s in spans_s.items()]


def target_port(template: PodTemplate, port: ServicePort) -> int:
    """Resolve the ``targetPort`` of a Service *port* in pods of *template*. Return 0 if they lack the named port."""
    if isinstance(port.target_port, int):
        return port.target_port or port.port
    return next((declared.number for declared in ports_of(template) if declared.name == port.target_port), 0)


def _documents_of(run: Run, kind: str) -> dict[str, Mapping[str, Any]]:
    documents = manifests_last([document for document in run.case.objects if document.kind == kind])
    return {f"{namespace_of(document.value)}/{name_of(document.value)}": document.value for document in documents}


def _members(run: Run) -> dict[str, Periods]:
    return member_rows(run.state, run.state.cluster.services)


def _is_member(periods: Periods, pod: int) -> Signal:
    """Return a signal that is 1 while *pod* is a member according to *periods*."""
    if len(periods) == 1:
        return ALWAYS
    finite_periods = [period for period in periods if np.isfinite(period[0])]
    return steps([from_s for from_s, _ in finite_periods], [pod in pods for _, pods in finite_periods])


def _has(run: Run, service: Service, pod: int, conditions: tuple[int, ...]) -> Signal:
    """Return a signal that is 1 while *pod*, as an endpoint of *service*, is in one of *conditions*."""
    if service.selector is not None and not service.publish_not_ready_addresses:
        return run.column_in("pod_endpoint", pod, *conditions)
    if ENDPOINT_READY not in conditions:
        return NEVER
    if service.selector is None:
        return all_of(run.column("pod_exists", pod), run.column_in("pod_terminating", pod, 0))
    return run.column_in("pod_endpoint", pod, *LISTED)
