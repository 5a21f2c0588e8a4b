"""Assemble the incident timeline, as in a postmortem: what happened, when it was detected, and what is still broken.

Equal events in one burst form one entry with a count. The affected objects go into a separate table.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Any

from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import NONE, ServiceSeries, levels
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.reasons.causes import text_of_cause
from gxsim.simulation.results.incident.context import Entry, Scene
from gxsim.simulation.results.incident.control_plane import belief, events, operation
from gxsim.simulation.results.incident.faults import strikes, undrained, unnoticed
from gxsim.simulation.results.incident.needs import FAILING, WORKING_AGAIN, needs
from gxsim.simulation.results.incident.pods import moves
from gxsim.simulation.results.incident.services import services
from gxsim.simulation.results.pods import key_of_pod
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.util.units import counted, human_duration, listed

# The order of entry types at the same time.
ORDER = (
    *("struck", "dead", "ended", "volumes lost", "quorum", "operation", "degraded", FAILING, "unnoticed", "noticed"),
    *("withdrawn", "tainted", "unready", "revived", "event", "deleted", "created", "bound", "refused", "unplaced"),
    *("restarted", "ready", "returned", "whole", WORKING_AGAIN),
)
DEEDS = ("struck", "ended")
TRIED = ("refused", "unplaced", "quorum")  # their sentences give the duration, or do not need one
SHORT = 100  # characters; a longer explanation, or several, appear only with the pods
AGAIN_S = 310.0  # just above a crash loop's longest back-off
INCIDENT = TableSchema(
    "incident",
    "Timeline of the incident: what failed, how the control plane reacted and how Services were affected",
    (
        Column("entry", int, "Entry number"),
        Column("time_s", float, "Time of the first occurrence", "Time"),
        Column("until_s", float, "Time of the last occurrence"),
        Column("what", str, "Layer: truth (the actual state), control plane, service or people (operator actions)"),
        Column("event", str, "Event type"),
        Column("object", str, "Affected object, if there is only one"),
        Column("count", int, "Number of affected objects"),
        Column("sentence", str, "Description of the event", "Event"),
    ),
)
INCIDENT_OBJECTS = TableSchema(
    "incident_objects",
    "Pods, Services and other objects affected by each entry of the incident timeline",
    (
        Column("entry", int, "Entry number in the incident table"),
        Column("kind", str, "Kind of the object"),
        Column("object", str, "Namespace and name of the object"),
        Column("node", str, "Node of the pod"),
        Column("detail", str, "Additional detail"),
    ),
)


def incident(
    timeline: Timeline,
    series: Sequence[ServiceSeries],
    groups: Sequence[QuorumSeries],
    unrecovered: Table,
    health: Health | None = None,
) -> list[Table]:
    """Build the tables ``incident`` and ``incident_objects``. With *health*, include dependency failures."""
    context = Scene(timeline)
    entries = [
        *strikes(context),
        *unnoticed(context),
        *belief(context),
        *operation(context, groups),
        *events(context),
        *moves(context),
        *services(context, series),
        *(needs(health) if health else ()),
    ]
    entries.sort(key=lambda entry: (entry.time_s, _rank(entry.event)))
    return _tables([*_once(entries), *_end(context, unrecovered, series)])


def _rank(event: str) -> int:
    return ORDER.index(event) if event in ORDER else len(ORDER)


def _once(entries: Iterable[Entry]) -> list[Entry]:
    """Merge the entries that repeat within ``REPEAT_WINDOW_S``. Starts and ends of faults stay separate."""
    kept: list[list[Entry]] = []
    latest: dict[tuple[str, str, str], list[Entry]] = {}
    for entry in entries:
        # An endpoint removal's sentence includes a delay that grows in a crash loop, so match by object.
        key = entry.what, entry.event, entry.object if entry.event == "withdrawn" else entry.sentence
        before = latest.get(key)
        if before and entry.event not in DEEDS and entry.time_s - before[-1].until_s < AGAIN_S:
            before.append(entry)
        else:
            kept.append([entry])
            latest[key] = kept[-1]
    return [_told(same) for same in kept]


def _told(same: Sequence[Entry]) -> Entry:
    """Merge equal entries into one, adding how often they occurred or how long a single one lasted."""
    first, until_s = same[0], max(entry.until_s for entry in same)
    spread = human_duration(until_s - first.time_s)
    if len(same) > 1:
        suffix = f" ({len(same)} times in {spread})"
    else:
        suffix = f" (over {spread})" if until_s - first.time_s >= 1.0 and first.event not in TRIED else ""
    return replace(
        first,
        until_s=until_s,
        sentence=first.sentence + suffix,
        count=sum(entry.count for entry in same),
        objects=tuple(affected for entry in same for affected in entry.objects),
    )


def _end(context: Scene, unrecovered: Table, series: Sequence[ServiceSeries]) -> list[Entry]:
    """Return the final entries: unrecovered pods by cause, blocked drains, and Services that are still down."""
    horizon_s = context.timeline.horizon_s
    rows = list(unrecovered.rows())
    entries = []
    for cause in dict.fromkeys(row["cause"] for row in rows):
        same_cause = [row for row in rows if row["cause"] == cause]
        pods = sum(row["pods"] for row in same_cause)
        names = [key_of_pod(row) if row["pod"] else row["workload"] for row in same_cause]
        workloads = list(dict.fromkeys(row["workload"] for row in same_cause))
        subject = names[0] if pods == 1 else f"{counted(pods, 'pod')} of {listed(workloads, 3)}"
        why = (
            f": {same_cause[0]['why']}"
            if len(same_cause[0]["why"]) <= SHORT and len({row["why"] for row in same_cause}) == 1
            else ""
        )
        fate = "never started" if pods == sum(row["never_up"] for row in same_cause) else "not recovered"
        sentence = f"{fate} by the end: {subject} ({text_of_cause(cause)}{why})"
        kinds = ["Pod" if row["pod"] else row["kind"] for row in same_cause]
        affected = zip(
            kinds, names, (row["node"] for row in same_cause), (row["why"] for row in same_cause), strict=True
        )
        entries.append(
            Entry(horizon_s, "control plane", "unrecovered", cause, sentence, count=pods, objects=tuple(affected))
        )
    entries += undrained(context)
    down = [service.name for service in series if levels(service, service.answering)[-1] == NONE]
    if down:
        sentence = f"{counted(len(down), 'Service')} still down at the end: {listed(down, 3)}"
        entries.append(Entry(horizon_s, "service", "unrecovered", "", sentence, count=len(down), services=tuple(down)))
    return entries


def _tables(entries: Iterable[Entry]) -> list[Table]:
    rows: list[dict[str, Any]] = []
    objects: list[dict[str, Any]] = []
    for number, entry in enumerate(entries):
        rows.append(
            {
                "entry": number,
                "time_s": entry.time_s,
                "until_s": max(entry.until_s, entry.time_s),
                "what": entry.what,
                "event": entry.event,
                "object": entry.object,
                "count": entry.count,
                "sentence": entry.sentence,
            }
        )
        for kind, name, node, detail in (*entry.objects, *(("Service", name, "", "") for name in entry.services)):
            objects.append({"entry": number, "kind": kind, "object": name, "node": node, "detail": detail})
    return [INCIDENT.table(rows), INCIDENT_OBJECTS.table(objects)]
