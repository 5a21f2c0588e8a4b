"""Incident entries for request paths, channels and Services that go down because of a dependency."""

from collections import defaultdict
from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.model.base.table import SOONEST_S
from gxsim.simulation.dependencies import graph
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.results.incident.context import BURST_GAP_S, MAX_LISTED_NAMES, SERVICE, IncidentEntry
from gxsim.util.kernels.intervals import bursts
from gxsim.util.units import counted, human_duration, listed

NOUNS = {graph.PATH: "request path", graph.CHANNEL: "channel", graph.SERVICE: "Service"}
FAILING, WORKING_AGAIN = "fails by a need", "needs met"
Transition = tuple[float, graph.Vertex, float]  # the time, the object, and the length of its outage


def dependency_entries(health: Health) -> Iterator[IncidentEntry]:
    """Yield an entry for each burst of objects of one kind that fail with the same root cause, or that recover."""
    finder, changes = RootCauseFinder(health), defaultdict[tuple[str, str, str], list[Transition]](list)
    for vertex in (vertex for kind in NOUNS for vertex in health.graph.vertices_by_kind(kind)):
        for from_s, to_s, state in health.intervals(vertex, SOONEST_S):
            if state == FAILS and health.intrinsic(vertex).at(from_s) != FAILS:
                root_cause = finder.chain(vertex, from_s)[-1].vertex.title
                changes[FAILING, vertex.kind, root_cause].append((from_s, vertex, to_s - from_s))
                if to_s < health.timeline.horizon_s:
                    changes[WORKING_AGAIN, vertex.kind, ""].append((to_s, vertex, to_s - from_s))
    for (event, kind, root_cause), transitions in changes.items():
        transitions.sort()
        for begin, past in zip(*bursts(np.array([change[0] for change in transitions]), BURST_GAP_S), strict=True):
            yield _entry(event, kind, root_cause, transitions[begin:past])


def _entry(event: str, kind: str, root_cause: str, changes: Sequence[Transition]) -> IncidentEntry:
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
