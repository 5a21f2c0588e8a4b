"""Incident entries for Services that lose endpoints or recover, and for objects that go down with a dependency."""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from operator import itemgetter

import numpy as np

from gxsim.model.base.table import SOONEST_S
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.endpoints import DEGRADED, NONE, WHOLE, ServiceSeries, classify_endpoints
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.results.incident.context import (
    MAX_LISTED_NAMES,
    SERVICE,
    IncidentContext,
    IncidentEntry,
    group_into_bursts,
)
from gxsim.util.units import counted, human_duration, listed

# By endpoint level before and after: the entry type and the sentence.
TRANSITION_TEMPLATES: dict[tuple[int, int], tuple[str, str]] = {
    (WHOLE, NONE): ("degraded", "{who} {have} no ready endpoints"),
    (DEGRADED, NONE): ("degraded", "{who} {have} no ready endpoints left"),
    (WHOLE, DEGRADED): ("degraded", "{who} {have} fewer working endpoints"),
    (NONE, DEGRADED): ("returned", "{who} {have} partly recovered"),
    (NONE, WHOLE): ("whole", "{who} {have} recovered after {spent} of downtime"),
    (DEGRADED, WHOLE): ("whole", "{who} {have} recovered after being degraded for {spent}"),
}
BLIP_S = 1.0  # endpoints that recover within this time of each other count as simultaneous
ServiceTransition = tuple[float, int, float]  # the time, the Service's index, and when its previous level began
NOUNS = {graph.PATH: "request path", graph.CHANNEL: "channel", graph.SERVICE: "Service"}
FAILING, WORKING_AGAIN = "fails by a need", "needs met"
DependencyTransition = tuple[float, graph.Vertex, float]  # the time, the object, and the length of its outage


def service_entries(context: IncidentContext, series: Sequence[ServiceSeries]) -> Iterator[IncidentEntry]:
    """Yield an entry for each burst of Services that make the same transition between endpoint levels."""
    transitions = defaultdict[tuple[int, int], list[ServiceTransition]](list)
    for number, service in enumerate(series):
        level = classify_endpoints(service, service.answering)
        is_passing = (
            (level[1:] == DEGRADED) & (level[:-1] == NONE) & (np.diff(service.times_s, append=np.inf)[1:] < BLIP_S)
        )
        level[1:][is_passing] = NONE
        changed = np.flatnonzero(np.diff(level)) + 1
        since = [0, *changed.tolist()]
        for i, before in zip(changed.tolist(), since, strict=False):
            if service.times_s[i] < context.timeline.horizon_s:
                key = (int(level[i - 1]), int(level[i]))
                transitions[key].append((float(service.times_s[i]), number, float(service.times_s[before])))
    for key, same_kind in transitions.items():
        for burst in group_into_bursts(sorted(same_kind), itemgetter(0)):
            yield _entry(key, burst, [service.name for service in series])


def _entry(key: tuple[int, int], burst: Sequence[ServiceTransition], names: Sequence[str]) -> IncidentEntry:
    """Build the entry for a *burst* of Services that make the transition *key* between two endpoint levels.

    *names* holds the names of all Services by index.
    """
    event, text = TRANSITION_TEMPLATES[key]
    affected = tuple(dict.fromkeys(names[number] for _, number, _ in burst))
    shown, is_single = listed(affected, MAX_LISTED_NAMES), len(affected) == 1
    who = shown if is_single else f"{counted(len(affected), 'Service')} ({shown})"
    spent = human_duration(max(time_s - since_s for time_s, _, since_s in burst))
    first_s, last_s = burst[0][0], burst[-1][0]
    sentence = text.format(who=who, have="has" if is_single else "have", spent=spent)
    return IncidentEntry(first_s, SERVICE, event, shown, sentence, last_s, len(affected), services=affected)


def dependency_entries(health: Health) -> Iterator[IncidentEntry]:
    """Yield an entry for each burst of objects of one kind that fail with the same root cause, or that recover."""
    finder, changes = RootCauseFinder(health), defaultdict[tuple[str, str, str], list[DependencyTransition]](list)
    for vertex in (vertex for kind in NOUNS for vertex in health.graph.vertices_by_kind(kind)):
        for from_s, to_s, state in health.intervals(vertex, SOONEST_S):
            if state == FAILS and health.intrinsic(vertex).at(from_s) != FAILS:
                root_cause = finder.chain(vertex, from_s)[-1].vertex.title
                changes[FAILING, vertex.kind, root_cause].append((from_s, vertex, to_s - from_s))
                if to_s < health.timeline.horizon_s:
                    changes[WORKING_AGAIN, vertex.kind, ""].append((to_s, vertex, to_s - from_s))
    for (event, kind, root_cause), transitions in changes.items():
        for burst in group_into_bursts(sorted(transitions), itemgetter(0)):
            yield _dependency_entry(event, kind, root_cause, burst)


def _dependency_entry(event: str, kind: str, root_cause: str, changes: Sequence[DependencyTransition]) -> IncidentEntry:
    """Build the entry for objects of one *kind* that fail through *root_cause*, or recover, as *event* says."""
    names = list(dict.fromkeys(vertex.key for _, vertex, _ in changes))
    shown, is_single = listed(names, MAX_LISTED_NAMES), len(names) == 1
    subject = f"{NOUNS[kind]} {shown}" if is_single else f"{counted(len(names), NOUNS[kind])} ({shown})"
    ending = "s" if is_single else ""
    if event == FAILING:
        sentence = f"{subject} fail{ending} through a dependency (root cause: {root_cause})"
    else:
        sentence = f"{subject} recover{ending} after {human_duration(max(change[2] for change in changes))}"
    services = tuple(names) if kind == graph.SERVICE else ()
    return IncidentEntry(changes[0][0], SERVICE, event, shown, sentence, changes[-1][0], len(names), services=services)
