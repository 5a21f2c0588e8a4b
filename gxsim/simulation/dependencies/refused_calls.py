"""Report the dependencies that NetworkPolicies deny during a run as connections between workloads."""

import math
from collections.abc import Iterator
from itertools import pairwise, product

import numpy as np

from gxsim.kube.state.selection import selected
from gxsim.simulation.dependencies.calls import USERS
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, SERVICE, Dependency, Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.pod_links import Refused
from gxsim.simulation.dependencies.refusals import Refusal
from gxsim.simulation.dependencies.states import FAILS

NAMES = {USERS: "users", CONTROL_PLANE: "kube-apiserver"}


def refused_calls(health: Health) -> Iterator[tuple[Dependency, Refused]]:
    """Yield each dependency with each period in which a policy denies, or may deny, its direct connections.

    If one side goes down, there are no calls left to deny. The period then lasts as long as the policies do.
    """
    graph = health.graph
    for dependency, caller, restriction, (times_s, states) in health.restricted():
        for (from_s, end_s), state in zip(pairwise([*times_s.tolist(), math.inf]), states.tolist(), strict=True):
            if state and (denied := restriction.refused(dependency, caller, from_s)):
                called = graph.called(dependency)[0]
                spans = health.refusals.spans((caller.key, called.key))
                stops = any(health.own(side).at(end_s) == FAILS for side in (caller, called))
                to_s = next(span.to_s for span in spans if from_s < span.to_s) if stops else end_s
                targets = _workloads(health, called, from_s)
                denied_targets = [target for target in targets if target not in denied.reached] or targets
                for source, target in product(_workloads(health, caller, from_s), denied_targets):
                    denial = Refusal(from_s, to_s, denied.verdict)
                    yield dependency, Refused(NAMES.get(source, source.key), target.key, denied.port, denial)


def _workloads(health: Health, vertex: Vertex, time_s: float) -> list[Vertex]:
    """Return the workloads behind the Service *vertex* at *time_s*, or else *vertex* itself."""
    if vertex.kind == SERVICE and (service := health.refusals.period_at(time_s).services.get(vertex.key)):
        pods = np.flatnonzero(selected(health.timeline.state, service)).tolist()
        return [*dict.fromkeys(health.own.pod_workloads[pod] for pod in pods)] or [vertex]
    return [*health.graph.backends.get(vertex, ())] or [vertex]
