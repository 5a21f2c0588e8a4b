"""Metrics of blackbox_exporter. A probe succeeds while its target answers and the target's dependencies are up."""

from gxsim.loader.objects.ingresses import INGRESS, backends_of
from gxsim.monitoring.base.addresses import host_and_port, template_of
from gxsim.monitoring.base.exporter import NONE, Endpoint, Exporter, Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.service_endpoints import documents_of
from gxsim.monitoring.base.signals import Signal, all_of, any_of, steps
from gxsim.monitoring.scrape.reachability import addressed, service_at
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.states import FAILS


def _serves(run: Run, endpoint: Endpoint) -> bool:
    is_probe = endpoint.path.endswith("/probe") and bool(endpoint.target)
    return is_probe and (endpoint.pod == NONE or "blackbox" in endpoint.image)


def _success(run: Run, endpoint: Endpoint) -> list[Exposed]:
    """Return ``probe_success`` for the endpoint's target: a Service, an Ingress host or any other address."""
    scheme, _, rest = endpoint.target.rpartition("://")
    host, port = host_and_port(rest.partition("/")[0])
    service = service_at(run, host, "" if endpoint.pod == NONE else template_of(run, endpoint.pod).namespace)
    if service is None and (backends := run.once(_backends).get(host)):
        return [Exposed({}, any_of(*(_works(run, key) for key in backends)))]
    if service and service.ports and not scheme:
        default_port = service.ports[0].port
    else:
        default_port = 443 if scheme == "https" else 80
    answered = addressed(run, host, port or default_port, from_pod=endpoint.pod).answered
    return [Exposed({}, all_of(answered, _works(run, service.key)) if service else answered)]


def _works(run: Run, service: str) -> Signal:
    """Return a signal that is 1 while the Service with the key *service* is not down."""
    times_s, states = run.health.states.of(service_vertex(service))
    return steps(times_s, states != FAILS)


def _backends(run: Run) -> dict[str, list[str]]:
    """Map each Ingress host to the keys of its backend Services."""
    services: dict[str, list[str]] = {}
    for backend in (backend for backend in backends_of(run.case.objects) if backend.kind == INGRESS):
        for rule in (documents_of(run, INGRESS).get(backend.name, {}).get("spec") or {}).get("rules") or ():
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
