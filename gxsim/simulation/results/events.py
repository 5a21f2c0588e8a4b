"""The table of Events, aggregated as in ``kubectl get events``, and the incidents that only Events reveal."""

from collections import defaultdict
from typing import Annotated

from gxsim.kube.state import Event, pod_workload_key
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.fit_error import FitError
from gxsim.simulation.dependencies.graph import GROUP
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.results.ranges import LOST_VOTER, OUT_OF_MEMORY, STUCK_ROLLOUT, WORKLOAD, RunMetrics, flag_metric
from gxsim.simulation.results.rollouts import stalled_rollouts
from gxsim.util.grouping import group_by


def event_flags(timeline: Timeline) -> RunMetrics:
    """Return a flag metric for each lost voter, out-of-memory workload and stuck rollout in the run."""
    flags = [flag_metric(GROUP, event.related, LOST_VOTER) for event in timeline.events if event.reason == VOTER_LOST]
    flags += [flag_metric(WORKLOAD, workload, OUT_OF_MEMORY) for _, workload in memory_events(timeline, 0.0)]
    stuck = (stall.workload for stall in stalled_rollouts(timeline))
    flags += [flag_metric(WORKLOAD, owner.key, STUCK_ROLLOUT) for owner in stuck]
    return dict.fromkeys(flags, 1.0)


def is_out_of_memory(event: Event) -> bool:
    """Return True if *event* reports that a pod was OOM-killed or evicted under memory pressure."""
    return event.reason == "OOMKilling" or (event.reason, event.resource) == ("Evicted", "memory")


def memory_events(timeline: Timeline, from_s: float) -> dict[tuple[str, str], list[Event]]:
    """Group the out-of-memory Events from *from_s* on by (node name, workload)."""
    state, grouped = timeline.state, defaultdict[tuple[str, str], list[Event]](list)
    events = [event for event in timeline.events if event.time_s >= from_s and is_out_of_memory(event)]
    rows = group_by(range(len(state.pod_names) if events else 0), state.pod_key)  # a StatefulSet reuses pod names
    for event in events:
        bound = [pod for pod in rows[event.name] if state.pod_node[pod] >= 0]
        pod = max((pod for pod in bound if state.pod_created_s[pod] < event.time_s), default=bound[0])
        grouped[state.nodes[state.pod_node[pod]].name, pod_workload_key(state, pod)].append(event)
    return grouped


class EventRow(Row, frozen=True):
    """Kubernetes Events, with identical Events of an object aggregated."""

    first_s: Annotated[float, "Time of the first occurrence", "First"]
    last_s: Annotated[float, "Time of the last occurrence", "Last"]
    count: Annotated[int, "Number of occurrences", "Count"]
    kind: Annotated[str, "Kind of the involved object", "Kind"]
    object: Annotated[str, "Namespace and name of the involved object"]
    reason: Annotated[str, "Event reason, such as Evicted", "Reason"]
    message: Annotated[str | FitError, "Event message"]


EVENTS = TableSchema.of(EventRow, "events")


def event_table(timeline: Timeline) -> Table[EventRow]:
    """Build the table ``events``, with one row per object, reason and message, in order of first occurrence."""
    occurrences: dict[tuple[str, str, str, str], tuple[float, float, int]] = {}
    for event in timeline.events:
        key = (event.kind, event.name, event.reason, event.message)
        last_s = event.time_s if event.last_s is None else event.last_s
        first_s, until_s, count = occurrences.get(key, (event.time_s, last_s, 0))
        occurrences[key] = (min(first_s, event.time_s), max(until_s, last_s), count + event.count)
    fit_errors = {(event.name, event.message): event.fit_error for event in timeline.events if event.fit_error}
    rows = sorted((*times, *key) for key, times in occurrences.items())
    return EVENTS.build(
        EventRow(
            first_s=first_s,
            last_s=last_s,
            count=count,
            kind=kind,
            object=name,
            reason=reason,
            message=fit_errors.get((name, message), message),
        )
        for first_s, last_s, count, kind, name, reason, message in rows
    )
