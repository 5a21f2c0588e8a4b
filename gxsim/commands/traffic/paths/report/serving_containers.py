"""Assumptions about which container of a stopping pod serves requests, and what its preStop hook does."""

from collections.abc import Iterator

from gxsim.commands.traffic.paths.fixes import find_stopping_pods
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.pod import PodTemplate
from gxsim.traffic.topology.routes import TrafficPlan


def serving_caveats(plan: TrafficPlan) -> list[str]:
    """List the guesses that decide when stopping pods begin to refuse connections."""
    return list(
        dict.fromkeys(text for service, template in find_stopping_pods(plan) for text in _guesses(service, template))
    )


def _guesses(service: Service, template: PodTemplate) -> Iterator[str]:
    """Yield a sentence per assumption about which container serves *service* and when it stops listening."""
    serving, *candidates = service.serving_containers(template)
    different = [container for container in candidates if container.listens_for_s != serving.listens_for_s]
    earlier = [
        container
        for container in template.containers
        if container.listens_for_s < serving.listens_for_s and not container.is_observer
    ]
    if different:
        other = different[0].name
        yield f"Container {serving.name} is assumed to serve {service.key}; {other} has another preStop sleep."
    elif earlier:
        first = min(earlier, key=lambda container: container.listens_for_s)
        yield f"Container {serving.name} of {service.key} is assumed not to need {first.name}, which stops earlier."
    hook = service.serving_container(template).pre_stop
    if hook.unknown_first and not hook.stops_first:
        yield f"`{hook.unknown_first}` in the preStop hook of {service.key} is assumed to leave the server listening."
