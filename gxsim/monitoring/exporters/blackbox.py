"""Metrics of blackbox_exporter. A probe succeeds while its target answers and the target's dependencies are up."""

from gxsim.loader.objects.ingresses import INGRESS, find_backends
from gxsim.monitoring.base.addresses import split_host_port
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.service_endpoints import manifests_by_key
from gxsim.monitoring.base.signals import Signal, all_of, any_of, step_signal
from gxsim.monitoring.scrape.reachability import resolve_address, service_at
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.propagation import FAILS


def _serves(run: MonitoredRun, endpoint: ScrapeEndpoint) -> bool:
    is_probe = endpoint.path.endswith("/probe") and bool(endpoint.target)
    return is_probe and (endpoint.pod == NONE or "blackbox" in endpoint.image)


def _success(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Return ``probe_success`` for the endpoint's target: a Service, an Ingress host or any other address."""
    scheme, _, rest = endpoint.target.rpartition("://")
    host, port = split_host_port(rest.partition("/")[0])
    service = service_at(run, host, "" if endpoint.pod == NONE else run.state.template_of(endpoint.pod).namespace)
    if service is None and (backends := run.cached(_ingress_backends).get(host)):
        return [ExposedSeries({}, any_of(*(_is_service_up(run, key) for key in backends)))]
    if service and service.ports and not scheme:
        default_port = service.ports[0].port
    else:
        default_port = 443 if scheme == "https" else 80
    answered = resolve_address(run, host, port or default_port, from_pod=endpoint.pod).answered
    return [ExposedSeries({}, all_of(answered, _is_service_up(run, service.key)) if service else answered)]


def _is_service_up(run: MonitoredRun, service: str) -> Signal:
    """Return a signal that is 1 while the Service with the key *service* is not down."""
    times_s, states = run.health.states.overall(service_vertex(service))
    return step_signal(times_s, states != FAILS)


def _ingress_backends(run: MonitoredRun) -> dict[str, list[str]]:
    """Map each Ingress host to the keys of its backend Services."""
    services: dict[str, list[str]] = {}
    for backend in (backend for backend in find_backends(run.case.objects) if backend.kind == INGRESS):
        for rule in (manifests_by_key(run, INGRESS).get(backend.name, {}).get("spec") or {}).get("rules") or ():
            services.setdefault(rule.get("host") or "", []).append(backend.service)
    return services


BLACKBOX = Exporter(
    name="blackbox_exporter",
    serves=_serves,
    metrics={"probe_success": _success},
    not_simulated={
        "probe_*_seconds": "probe duration",
        "probe_http_*": "the content of probe responses",
        "probe_ssl_*": "certificate expiry",
    },
    assumptions={
        "probe_success": (
            "a probe succeeds while its Service, or a Service behind its Ingress host, is up; other external hosts "
            "are always up"
        )
    },
)
