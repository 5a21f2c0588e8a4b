"""Follow the Services that a change takes down to the hosts, request paths and ledgers that need them."""

import math
from collections.abc import Mapping

from gxsim.analysis.comparison.placement_diff import Difference
from gxsim.analysis.outage.effects import Effect
from gxsim.analysis.outage.find_impacts import find_impacts
from gxsim.analysis.outage.impact import Impact
from gxsim.analysis.outage.impact_classes import ImpactClassifier
from gxsim.analysis.outage.user_harms import UserHarm, find_user_harms
from gxsim.analysis.placement.place import Placed
from gxsim.model.base.object_ref import ObjectRef
from gxsim.simulation.dependencies.graph import CHANNEL, PATH, Vertex, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, propagate_failure


def find_change_harms(difference: Difference, after: Placed) -> list[UserHarm]:
    """Return what users notice of the outages in *difference*, worst first. *after* is the changed cluster."""
    downtimes_s: dict[Vertex, float] = {}
    for outage in difference.outages:
        service = service_vertex(outage.service)
        if downtime_s := outage.none_s:
            downtimes_s[service] = max(downtime_s, downtimes_s.get(service, 0.0))
    if not downtimes_s:
        return []
    classifier = ImpactClassifier(after.case, after.state)
    downtimes_s |= _find_dependent_downtimes(downtimes_s, classifier)
    down = (Impact(ObjectRef(*vertex), Effect.DOWN, downtime_s=time_s) for vertex, time_s in downtimes_s.items())
    return find_user_harms(find_impacts(down, classifier), after.case.model)


def _find_dependent_downtimes(downtimes_s: Mapping[Vertex, float], classifier: ImpactClassifier) -> dict[Vertex, float]:
    """Return the downtime of each path and channel. Temporary outages count alone, because they need not overlap."""
    graph = classifier.graph
    dependents = [Vertex(PATH, "", path.name) for path in classifier.model.paths if path.share]
    dependents += graph.vertices_by_kind(CHANNEL)
    if not dependents:
        return {}
    known = {service: time_s for service, time_s in downtimes_s.items() if service in graph.vertices}
    shortest_first = sorted((time_s, [service]) for service, time_s in known.items() if time_s < math.inf)
    shortest_first.append((math.inf, [service for service, time_s in known.items() if time_s == math.inf]))
    longest_s: dict[Vertex, float] = {}
    for downtime_s, services in shortest_first:
        states = propagate_failure(graph, services)
        longest_s |= {vertex: downtime_s for vertex in dependents if states.get(vertex) == FAILS}
    return longest_s
