"""The incident as an operator writes it down afterwards: what truly happened, who believed what and when, what stays.

Equal things that come in one burst are one entry with a count; their objects stand in a table of their own.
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

# What comes first of entries at one moment.
ORDER = (
    *("struck", "dead", "ended", "volumes lost", "quorum", "operation", "degraded", FAILING, "unnoticed", "noticed"),
    *("withdrawn", "tainted", "unready", "revived", "event", "deleted", "created", "bound", "refused", "unplaced"),
    *("restarted", "ready", "returned", "whole", WORKING_AGAIN),
)
DEEDS = ("struck", "ended")
TRIED = ("refused", "unplaced", "quorum")  # they say themselves for how long, or need not
SHORT = 100  # letters of a cause's sentence; longer ones, and several, stand with the pods
AGAIN_S = 310.0  # a crash loop's longest pause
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
    """The tables ``incident`` (an entry per row) and ``incident_objects``; *health* tells what fails by its needs."""
    scene = Scene(timeline)
    entries = [
        *strikes(scene),
        *unnoticed(scene),
        *belief(scene),
        *operation(scene, groups),
        *events(scene),
        *moves(scene),
        *services(scene, series),
        *(needs(health) if health else ()),
    ]
    entries.sort(key=lambda entry: (entry.time_s, _rank(entry.event)))
    return _tables([*_once(entries), *_end(scene, unrecovered, series)])


def _rank(event: str) -> int:
    return ORDER.index(event) if event in ORDER else len(ORDER)


def _once(entries: Iterable[Entry]) -> list[Entry]:
    """Entries with what is said again and again, never more than ``AGAIN_S`` apart, said once; deeds stay apart."""
    kept: list[list[Entry]] = []
    latest: dict[tuple[str, str, str], list[Entry]] = {}
    for entry in entries:
        # The sentence of a withdrawal says for how long the pod is dead, which grows in a crash loop.
        key = entry.what, entry.event, entry.object if entry.event == "withdrawn" else entry.sentence
        before = latest.get(key)
        if before and entry.event not in DEEDS and entry.time_s - before[-1].until_s < AGAIN_S:
            before.append(entry)
        else:
            kept.append([entry])
            latest[key] = kept[-1]
    return [_told(same) for same in kept]


def _told(same: Sequence[Entry]) -> Entry:
    """Equal entries as one, with how often they came, or how much later the last part of a single one did."""
    first, until_s = same[0], max(entry.until_s for entry in same)
    spread = human_duration(until_s - first.time_s)
    if len(same) > 1:
        told = f" ({len(same)} times in {spread})"
    else:
        told = f" (over {spread})" if until_s - first.time_s >= 1.0 and first.event not in TRIED else ""
    return replace(
        first,
        until_s=until_s,
        sentence=first.sentence + told,
        count=sum(entry.count for entry in same),
        objects=tuple(each for entry in same for each in entry.objects),
    )


def _end(scene: Scene, unrecovered: Table, series: Sequence[ServiceSeries]) -> list[Entry]:
    """What is not well at the horizon: pods by cause, and Services without anybody."""
    horizon_s = scene.timeline.horizon_s
    rows = list(unrecovered.rows())
    found = []
    for cause in dict.fromkeys(row["cause"] for row in rows):
        mine = [row for row in rows if row["cause"] == cause]
        pods = sum(row["pods"] for row in mine)
        names = [key_of_pod(row) if row["pod"] else row["workload"] for row in mine]
        workloads = list(dict.fromkeys(row["workload"] for row in mine))
        subject = names[0] if pods == 1 else f"{counted(pods, 'pod')} of {listed(workloads, 3)}"
        why = f": {mine[0]['why']}" if len(mine[0]["why"]) <= SHORT and len({row["why"] for row in mine}) == 1 else ""
        fate = "never started" if pods == sum(row["never_up"] for row in mine) else "not recovered"
        sentence = f"{fate} by the end: {subject} ({text_of_cause(cause)}{why})"
        kinds = ["Pod" if row["pod"] else row["kind"] for row in mine]
        told = zip(kinds, names, (row["node"] for row in mine), (row["why"] for row in mine), strict=True)
        found.append(Entry(horizon_s, "control plane", "unrecovered", cause, sentence, count=pods, objects=tuple(told)))
    found += undrained(scene)
    silent = [one.name for one in series if levels(one, one.answering)[-1] == NONE]
    if silent:
        sentence = f"{counted(len(silent), 'Service')} still down at the end: {listed(silent, 3)}"
        found.append(
            Entry(horizon_s, "service", "unrecovered", "", sentence, count=len(silent), services=tuple(silent))
        )
    return found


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
