"""Incident entries for Services that lose some or all endpoints, or recover."""

from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.simulation.dependencies.endpoints import DEGRADED, NONE, WHOLE, ServiceSeries, classify_endpoints
from gxsim.simulation.results.incident.context import (
    BURST_GAP_S,
    MAX_LISTED_NAMES,
    SERVICE,
    IncidentContext,
    IncidentEntry,
)
from gxsim.util.kernels.intervals import bursts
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


def service_entries(context: IncidentContext, series: Sequence[ServiceSeries]) -> Iterator[IncidentEntry]:
    """Yield an entry for each burst of Services that make the same transition between endpoint levels."""
    transitions: dict[tuple[int, int], list[ServiceTransition]] = {}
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
                transitions.setdefault(key, []).append(
                    (float(service.times_s[i]), number, float(service.times_s[before]))
                )
    for key, same_kind in transitions.items():
        same_kind.sort()
        for first, past in zip(
            *bursts(np.array([transition[0] for transition in same_kind]), BURST_GAP_S), strict=True
        ):
            yield _entry(key, same_kind[first:past], [service.name for service in series])


def _entry(key: tuple[int, int], burst: Sequence[ServiceTransition], names: Sequence[str]) -> IncidentEntry:
    """Build the entry for a *burst* of Services that make the transition *key* between two endpoint levels.

    *names* holds the names of all Services by index.
    """
    event, text = TRANSITION_TEMPLATES[key]
    affected = list(dict.fromkeys(names[number] for _, number, _ in burst))
    is_single = len(affected) == 1
    who = affected[0] if is_single else f"{counted(len(affected), 'Service')} ({listed(affected, MAX_LISTED_NAMES)})"
    spent = human_duration(max(time_s - since_s for time_s, _, since_s in burst))
    first_s, last_s = burst[0][0], burst[-1][0]
    sentence = text.format(who=who, have="has" if is_single else "have", be="is" if is_single else "are", spent=spent)
    return IncidentEntry(
        first_s,
        SERVICE,
        event,
        listed(affected, MAX_LISTED_NAMES),
        sentence,
        last_s,
        len(affected),
        (),
        tuple(affected),
    )
