"""Compare the time that startup and liveness probes allow with the start time that a snapshot shows.

A snapshot shows only when a pod became Ready. That proves that the readiness endpoint failed until shortly before. It
says less about another endpoint, which may respond much earlier.
"""

import math
from typing import NamedTuple

from gxsim.kube.demand.containers import find_main_container, is_sidecar
from gxsim.model.k8s.pod import Container, PodTemplate

Endpoint = tuple[str, ...]  # the handler of a probe and what it calls; empty if unknown, as in anonymised snapshots
STARTUP, READINESS, LIVENESS = "startupProbe", "readinessProbe", "livenessProbe"
STATUS_DELAY_S = 2.0  # Timestamps have whole seconds, and the kubelet sees a new container within a second.


class StartDeadline(NamedTuple):
    """The ``probe`` of ``container`` kills it between ``earliest_s`` and ``latest_s`` unless ``endpoint`` responds."""

    container: str
    probe: str
    earliest_s: float
    latest_s: float
    endpoint: Endpoint


def find_start_deadline(template: PodTemplate) -> StartDeadline | None:
    """Return the deadline of the main container of *template*, or None if no probe can kill it."""
    if not template.containers:
        return None
    main = find_main_container(template)
    name, probe = (STARTUP, main.startup_probe) if main.startup_probe else (LIVENESS, main.liveness_probe)
    if probe is None:
        return None
    earliest_s = probe.initial_delay_s + (probe.failure_threshold - 1) * probe.period_s
    return StartDeadline(
        main.name, name, earliest_s, earliest_s + probe.period_s, find_probe_endpoint(template, main, name)
    )


def find_response_time_s(observed: PodTemplate, ready_s: float, template: PodTemplate) -> float | None:
    """Return the least time until the endpoint of the deadline of *template* responds, or None if that is unknown.

    Pods of the template *observed* took *ready_s* to become Ready.
    """
    deadline, survived = find_start_deadline(template), find_start_deadline(observed)
    if deadline is None or not deadline.endpoint or not observed.containers:
        return None
    main = find_main_container(observed)
    if any((c.readiness_probe or c.startup_probe) and c is not main and not is_sidecar(c) for c in observed.containers):
        return None
    gates = {name: probe for name, probe in ((STARTUP, main.startup_probe), (READINESS, main.readiness_probe)) if probe}
    called = {find_probe_endpoint(observed, main, name) or find_probe_endpoint(template, main, name) for name in gates}
    if called != {deadline.endpoint}:
        return None
    response_s = ready_s - STATUS_DELAY_S - sum(probe.period_s * probe.success_threshold for probe in gates.values())
    # If the observed pods had been that slow, their own probe would have killed them: readiness was lost later.
    allowed_s = survived.latest_s if survived and survived.endpoint in ((), deadline.endpoint) else math.inf
    return response_s if response_s <= allowed_s else None


def find_probe_endpoint(template: PodTemplate, container: Container, probe: str) -> Endpoint:
    """Return the handler of the *probe* of *container*, such as ``httpGet``, and what it calls."""
    specs = (template.manifest.get("spec") or {}).get("containers") or ()
    spec: dict = next((spec for spec in specs if spec.get("name") == container.name), {})
    numbers = {port["name"]: port.get("containerPort") for port in spec.get("ports") or () if port.get("name")}
    for handler in ("httpGet", "tcpSocket", "grpc", "exec"):
        action = (spec.get(probe) or {}).get(handler) or {}
        if target := action.get("command") or numbers.get(action.get("port"), action.get("port")):
            return handler, str(target), str(action.get("path") or action.get("service") or "").lstrip("/")
    return ()
