"""Events as ``kubectl get events`` lists them: equal ones counted, with the first and the last time."""

from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema

EVENTS = TableSchema(
    "events",
    "Kubernetes Events, with identical Events of an object aggregated",
    (
        Column("first_s", float, "Time of the first occurrence", "First"),
        Column("last_s", float, "Time of the last occurrence", "Last"),
        Column("count", int, "Number of occurrences", "Count"),
        Column("kind", str, "Kind of the involved object", "Kind"),
        Column("object", str, "Namespace and name of the involved object"),
        Column("reason", str, "Event reason, such as Evicted", "Reason"),
        Column("message", str, "Event message"),
    ),
)


def event_table(timeline: Timeline) -> Table:
    """One row per object, reason and message, in the order of their first time."""
    times_of: dict[tuple[str, str, str, str], tuple[float, float, int]] = {}
    for event in timeline.events:
        key = (event.kind, event.name, event.reason, event.message)
        last_s = event.time_s if event.last_s is None else event.last_s
        first_s, until_s, count = times_of.get(key, (event.time_s, last_s, 0))
        times_of[key] = (min(first_s, event.time_s), max(until_s, last_s), count + event.count)
    fit_errors = {(event.name, event.message): event.fit_error for event in timeline.events if event.fit_error}
    rows = sorted((*times, *key) for key, times in times_of.items())
    return EVENTS.table(
        {
            "first_s": first_s,
            "last_s": last_s,
            "count": count,
            "kind": kind,
            "object": name,
            "reason": reason,
            "message": fit_errors.get((name, message), message),
        }
        for first_s, last_s, count, kind, name, reason, message in rows
    )
