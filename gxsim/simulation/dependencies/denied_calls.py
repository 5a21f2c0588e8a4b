"""Report the dependencies that NetworkPolicies deny during a run as connections between workloads."""

import math
from collections.abc import Iterator
from itertools import pairwise, product

import numpy as np

from gxsim.kube.state.selection import service_pod_mask
from gxsim.simulation.dependencies.connections import USERS
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.policy_denials import DeniedConnection, TimedDenial
from gxsim.simulation.dependencies.propagation import FAILS

NAMES = {USERS: "users", CONTROL_PLANE: "kube-apiserver"}


def find_denied_calls(health: Health) -> Iterator[tuple[Dependency, DeniedConnection]]:
    """Yield each dependency with each period in which a policy denies, or may deny, its direct connections.

    If one side goes down, there are no calls left to deny. The period then lasts as long as the policies do.
    """
    graph = health.graph
    for dependency, caller, restriction, (times_s, states) in health.policy_blocks():
        for (from_s, end_s), state in zip(pairwise([*times_s.tolist(), math.inf]), states.tolist(), strict=True):
            if state and (denied := restriction.find_denial(dependency, caller, from_s)):
                called = graph.resolve_target(dependency)[0]
                spans = health.denials.merged_periods((caller.key, called.key))
                stops = any(health.intrinsic(side).at(end_s) == FAILS for side in (caller, called))
                to_s = next(span.to_s for span in spans if from_s < span.to_s) if stops else end_s
                targets = _backends_at(health, called, from_s)
                denied_targets = [target for target in targets if target not in denied.reachable_backends] or targets
                for source, target in product(_backends_at(health, caller, from_s), denied_targets):
                    denial = TimedDenial(from_s, to_s, denied.verdict)
                    yield dependency, DeniedConnection(NAMES.get(source, source.key), target.key, denied.port, denial)


def _backends_at(health: Health, vertex: Vertex, time_s: float) -> list[Vertex]:
    """Return the workloads behind the Service *vertex* at *time_s*, or else *vertex* itself."""
    if vertex.kind == SERVICE and (service := health.denials.period_at(time_s).services.get(vertex.key)):
        pods = np.flatnonzero(service_pod_mask(health.timeline.state, service)).tolist()
        return [*dict.fromkeys(health.intrinsic.pod_workloads[pod] for pod in pods)] or [vertex]
    return [*health.graph.backends.get(vertex, ())] or [vertex]
