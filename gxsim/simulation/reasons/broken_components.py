"""Explain what a snapshot shows as broken in the control plane."""

from collections.abc import Iterator, Sequence

from gxsim.kube.state import ClusterState
from gxsim.kube.state.control_plane import BrokenComponents
from gxsim.kube.state.records import APISERVER, CONTROLLERS, SCHEDULER
from gxsim.simulation.reasons.catalogue import ReasonCode
from gxsim.simulation.reasons.reason import Reason, list_reasons

STOPPED_CODES = {
    APISERVER: ReasonCode.API_SERVER_BROKEN,
    CONTROLLERS: ReasonCode.CONTROLLERS_BROKEN,
    SCHEDULER: ReasonCode.SCHEDULER_BROKEN,
}


def explain_stopped_component(state: ClusterState, components: Sequence[str] = tuple(STOPPED_CODES)) -> Reason | None:
    """Return a reason for the first of *components* that works nowhere, or None if all of them work."""
    broken = state.records.read(BrokenComponents)
    for name in filter(broken.stopped.__contains__, components):
        evidence = Reason(ReasonCode.OPERATOR_UNAVAILABLE)
        if pod := next(iter(broken.pods.get(name, {}).values()), None):
            details = {"status": pod.status or "not Ready"}
            evidence = Reason(ReasonCode.STATIC_POD_BROKEN, state.pod_names[pod.row], details)
        return evidence.wrap(STOPPED_CODES[name], name)
    return None


def blames_stopped_component(reason: object) -> bool:
    """Return True if *reason*, or one inside it, is from ``explain_stopped_component``."""
    return any(part.code in STOPPED_CODES.values() for part in list_reasons(reason))


def explain_lost_redundancy(state: ClusterState) -> Iterator[Reason]:
    """Yield a reason for each component that is broken on some nodes, so that it needs the others."""
    broken = state.records.read(BrokenComponents)
    for name in sorted(broken.pods.keys() - broken.stopped):
        nodes = tuple(sorted(state.nodes[node].name for node in broken.nodes(name)))
        yield Reason(ReasonCode.COMPONENT_BROKEN_ON, name, {"nodes": nodes})
