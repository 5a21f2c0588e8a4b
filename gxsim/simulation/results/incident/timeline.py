"""Assemble the incident timeline, as in a postmortem: what happened, when it was detected, and what is still broken.

Equal events in one burst form one entry with a count. The affected objects go into a separate table.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace
from typing import Annotated

from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import NONE, ServiceSeries, classify_endpoints
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.results.incident.context import IncidentContext, IncidentEntry
from gxsim.simulation.results.incident.control_plane import availability_entries, event_entries, node_status_entries
from gxsim.simulation.results.incident.faults import blocked_drain_entries, fault_entries, undetected_failure_entries
from gxsim.simulation.results.incident.pods import pod_entries
from gxsim.simulation.results.incident.services import FAILING, WORKING_AGAIN, dependency_entries, service_entries
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.simulation.results.unrecovered import UnrecoveredRow
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, human_duration, listed

# The order of entry types at the same time.
ORDER = (
    *("struck", "dead", "ended", "volumes lost", "quorum", "operation", "degraded", FAILING, "unnoticed", "noticed"),
    *("withdrawn", "tainted", "unready", "revived", "event", "deleted", "created", "bound", "refused", "unplaced"),
    *("restarted", "ready", "returned", "whole", WORKING_AGAIN),
)
FAULT_EVENTS = ("struck", "ended")
WITHOUT_DURATION = ("refused", "unplaced", "quorum")  # their sentences give the duration, or do not need one
MAX_INLINE_REASON = 100  # characters; a longer explanation, or several, appear only with the pods
REPEAT_WINDOW_S = 310.0  # just above a crash loop's longest back-off


class IncidentRow(Row, frozen=True):
    """Timeline of the incident: what failed, how the control plane reacted and how Services were affected."""

    entry: Annotated[int, "Entry number"]
    time_s: Annotated[float, "Time of the first occurrence", "Time"]
    until_s: Annotated[float, "Time of the last occurrence"]
    what: Annotated[str, "Layer: truth (the actual state), control plane, service or people (operator actions)"]
    event: Annotated[str, "Event type"]
    object: Annotated[str, "Affected object, if there is only one"]
    count: Annotated[int, "Number of affected objects"]
    sentence: Annotated[str, "Description of the event", "Event"]


INCIDENT = TableSchema.of(IncidentRow, "incident")


class IncidentObjectRow(Row, frozen=True):
    """Pods, Services and other objects affected by each entry of the incident timeline."""

    entry: Annotated[int, "Entry number in the incident table"]
    kind: Annotated[str, "Kind of the object"]
    object: Annotated[str, "Namespace and name of the object"]
    node: Annotated[str, "Node of the pod"]
    detail: Annotated[str, "Additional detail"]


INCIDENT_OBJECTS = TableSchema.of(IncidentObjectRow, "incident_objects")


def incident_tables(
    timeline: Timeline,
    series: Sequence[ServiceSeries],
    groups: Sequence[QuorumSeries],
    unrecovered: Table[UnrecoveredRow],
    health: Health | None = None,
) -> list[AnyTable]:
    """Build the tables ``incident`` and ``incident_objects``. With *health*, include dependency failures."""
    context = IncidentContext(timeline)
    entries = [
        *fault_entries(context),
        *undetected_failure_entries(context),
        *node_status_entries(context),
        *availability_entries(context, groups),
        *event_entries(context),
        *pod_entries(context),
        *service_entries(context, series),
        *(dependency_entries(health) if health else ()),
    ]
    entries.sort(key=lambda entry: (entry.time_s, _rank(entry.event)))
    return _tables([*_merge_repeats(entries), *_final_entries(context, unrecovered, series)])


def _rank(event: str) -> int:
    return ORDER.index(event) if event in ORDER else len(ORDER)


def _merge_repeats(entries: Iterable[IncidentEntry]) -> list[IncidentEntry]:
    """Merge the entries that repeat within ``REPEAT_WINDOW_S``. Starts and ends of faults stay separate."""
    kept: list[list[IncidentEntry]] = []
    latest: dict[tuple[str, str, str], list[IncidentEntry]] = {}
    for entry in entries:
        # An endpoint removal's sentence includes a delay that grows in a crash loop, so match by object.
        key = entry.what, entry.event, entry.object if entry.event == "withdrawn" else entry.sentence
        before = latest.get(key)
        if before and entry.event not in FAULT_EVENTS and entry.time_s - before[-1].until_s < REPEAT_WINDOW_S:
            before.append(entry)
        else:
            kept.append([entry])
            latest[key] = kept[-1]
    return [_merge_entries(same) for same in kept]


def _merge_entries(same: Sequence[IncidentEntry]) -> IncidentEntry:
    """Merge equal entries into one, adding how often they occurred or how long a single one lasted."""
    first, until_s = same[0], max(entry.until_s for entry in same)
    spread = human_duration(until_s - first.time_s)
    if len(same) > 1:
        suffix = f" ({len(same)} times in {spread})"
    else:
        suffix = f" (over {spread})" if until_s - first.time_s >= 1.0 and first.event not in WITHOUT_DURATION else ""
    return replace(
        first,
        until_s=until_s,
        sentence=first.sentence + suffix,
        count=sum(entry.count for entry in same),
        objects=tuple(affected for entry in same for affected in entry.objects),
    )


def _final_entries(
    context: IncidentContext, unrecovered: Table[UnrecoveredRow], series: Sequence[ServiceSeries]
) -> list[IncidentEntry]:
    """Return the final entries: unrecovered pods by cause, blocked drains, and Services that are still down."""
    horizon_s = context.timeline.horizon_s
    entries = []
    for cause, same_cause in group_by(unrecovered.records(), lambda row: row.cause).items():
        pods = sum(row.pods for row in same_cause)
        names = [row.pod_key if row.pod else row.workload for row in same_cause]
        workloads = list(dict.fromkeys(row.workload for row in same_cause))
        subject = names[0] if pods == 1 else f"{counted(pods, 'pod')} of {listed(workloads, 3)}"
        whys = [str(row.why) for row in same_cause]
        why = f": {whys[0]}" if len(whys[0]) <= MAX_INLINE_REASON and len(set(whys)) == 1 else ""
        fate = "never started" if pods == sum(row.never_up for row in same_cause) else "not recovered"
        sentence = f"{fate} by the end: {subject} ({format_cause(cause)}{why})"
        kinds = ["Pod" if row.pod else row.kind for row in same_cause]
        affected = zip(kinds, names, (row.node for row in same_cause), whys, strict=True)
        entries.append(
            IncidentEntry(
                horizon_s, "control plane", "unrecovered", str(cause), sentence, count=pods, objects=tuple(affected)
            )
        )
    entries += blocked_drain_entries(context)
    down = [service.name for service in series if classify_endpoints(service, service.answering)[-1] == NONE]
    if down:
        sentence = f"{counted(len(down), 'Service')} still down at the end: {listed(down, 3)}"
        entries.append(
            IncidentEntry(horizon_s, "service", "unrecovered", "", sentence, count=len(down), services=tuple(down))
        )
    return entries


def _tables(entries: Iterable[IncidentEntry]) -> list[AnyTable]:
    """Build the tables ``incident``, with one row per entry, and ``incident_objects``, with what each affects."""
    rows, objects = [], []
    for number, entry in enumerate(entries):
        rows.append(
            IncidentRow(
                entry=number,
                time_s=entry.time_s,
                until_s=max(entry.until_s, entry.time_s),
                what=entry.what,
                event=entry.event,
                object=entry.object,
                count=entry.count,
                sentence=entry.sentence,
            )
        )
        for kind, name, node, detail in (*entry.objects, *(("Service", name, "", "") for name in entry.services)):
            objects.append(IncidentObjectRow(entry=number, kind=kind, object=name, node=node, detail=detail))
    return [INCIDENT.build(rows), INCIDENT_OBJECTS.build(objects)]
