"""Incident entries for faults and operator actions, their immediate impact, and failures not yet detected."""

from collections.abc import Iterator

import numpy as np

from gxsim.kube.state import ENDPOINT_READY, NO_ENDPOINT, pod_workload_kind
from gxsim.kube.state.degradation import BANDWIDTH, CLOCK_SKEW, CPU_STRESS, LOSS, Degradation
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.results.incident.context import (
    CONTROL_PLANE,
    MIN_DETECTION_DELAY_S,
    PEOPLE,
    TRUTH,
    IncidentContext,
    IncidentEntry,
    PodEvents,
    burst_span,
    split_into_bursts,
)
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at
from gxsim.util.units import counted, human_bytes, human_duration, listed, plural


def fault_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield an entry for each start or end of a fault, with the pods and volumes that it takes down."""
    simultaneous = group_by(context.timeline.fault_events, lambda e: (e.time_s, e.action + e.phrase, e.begins))
    amounts = {
        (degradation.fault, degradation.begin_s): _format_amount(degradation)
        for degradation in context.timeline.degradations
    }
    for (time_s, _, begins), events in simultaneous.items():
        kind = events[0]
        targets = list(dict.fromkeys(target for event in events for target in event.targets))
        known = [amounts[event.fault, time_s] for event in events if (event.fault, time_s) in amounts]
        domains = list(dict.fromkeys(event.domain for event in events if event.domain))
        named = _describe_targets(context, targets) + (f" ({listed(domains)})" if domains else "")
        sentence = kind.phrase.format(t=named, amount=listed(list(dict.fromkeys(known))))
        if not sentence or (not targets and "{t}" in kind.phrase):
            continue
        lost = _events_at(context.pod_events["dead"], time_s) if begins else context.pod_events["dead"][:0]
        nodes = [context.state.node_index[name] for name in targets if name in context.state.node_index]
        if nodes and len(lost):
            lost = lost[np.isin(lost.nodes, nodes)]
            fate = "unreachable" if kind.effect is FaultEffect.CUTS_OFF else "down"
            down = [node for node in nodes if context.timeline.at("node_down", time_s)[node]]
            sentence = "; ".join(
                [sentence, _describe_lost_pods(lost, fate), *_describe_unreachable_volumes(context, down)]
            )
        outage = kind.effect in (FaultEffect.STOPS_NODES, FaultEffect.CUTS_OFF)
        if outage and not begins and (still_down := _describe_still_down(context, nodes, time_s)):
            sentence = still_down
        yield IncidentEntry(
            time_s,
            PEOPLE if kind.by_operator else TRUTH,
            "struck" if begins else "ended",
            _describe_targets(context, targets),
            sentence,
            time_s,
            max(1, len(targets)),
            context.objects(lost),
            context.services_for_pods(lost.pods),
        )


def _describe_still_down(context: IncidentContext, nodes: list[int], time_s: float) -> str:
    """Describe the *nodes* that another fault keeps down after one ends at *time_s*; "" if all recover."""
    down = context.timeline.at("node_down", time_s)
    still_down = context.node_names([node for node in nodes if down[node]])
    recovered = context.node_names([node for node in nodes if not down[node]])
    parts = [f"{listed(recovered)}: recovered"] if recovered else []
    return "; ".join([*parts, f"another fault keeps {listed(still_down)} down"]) if still_down else ""


def _format_amount(degradation: Degradation) -> str:
    """Format the size of *degradation* in the unit of its action."""
    if degradation.action == LOSS:
        return f"{100 * degradation.amount:g}%"
    if degradation.action == CLOCK_SKEW:
        return f"{human_duration(abs(degradation.amount))} {'behind' if degradation.amount < 0 else 'ahead'}"
    if degradation.action == BANDWIDTH:
        return human_bytes(degradation.amount)
    return f"{degradation.amount:g}" if degradation.action == CPU_STRESS else human_duration(degradation.amount)


def _describe_targets(context: IncidentContext, targets: list[str]) -> str:
    """List *targets* by name, or summarise many pods by their count and workloads."""
    rows = [row for target in targets for row in context.pod_rows.get(("Pod", target), ())]
    if len(targets) > 2 and len(rows) == len(targets):
        return context.describe_pods(np.array(rows, np.int64))
    return listed(targets)


def _events_at(events: PodEvents, time_s: float) -> PodEvents:
    first, past = np.searchsorted(events.times_s, [time_s, np.nextafter(time_s, np.inf)])
    return events[slice(first, past)]


def _describe_lost_pods(lost: PodEvents, fate: str) -> str:
    """Return a clause such as ``3 pods on it are down``. *fate* is "down" or "unreachable"."""
    pronoun = "it" if len(np.unique(lost.nodes)) < 2 else "them"
    return f"{counted(len(lost), 'pod')} on {pronoun} {plural(len(lost), 'is', 'are')} {fate}"


def _describe_unreachable_volumes(context: IncidentContext, nodes: list[int]) -> list[str]:
    """Return a clause on the volumes that only *nodes* can reach, as a list; empty if there are none."""
    state = context.state
    bound = [volume for volume in state.storage.volumes.values() if volume.claim]
    hidden = [
        candidate for candidate in bound if (reaching := volume_nodes(state, candidate)) and set(reaching) <= set(nodes)
    ]
    if not hidden:
        return []
    total = sum(volume.size_bytes for volume in hidden)
    amount = f" ({human_bytes(total)})" if total else ""
    return [f"{counted(len(hidden), 'volume')}{amount} unreachable"]


def undetected_failure_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for failed pods that are still Ready, and their endpoints that still receive traffic."""
    dead = context.pod_events["dead"]
    slow = [
        _detection_delay_s(context.timeline, int(p), float(t)) > MIN_DETECTION_DELAY_S
        for t, p in zip(dead.times_s, dead.pods, strict=True)
    ]
    endpoint = context.timeline.changes("pod_endpoint")
    for lost in split_into_bursts(dead[np.array(slow, bool)]):
        time_s = burst_span(lost)[0]
        histories = (endpoint.for_row(int(pod)) for pod in lost.pods)
        gets_traffic = np.array(
            [at(times, values, time_s, NO_ENDPOINT) == ENDPOINT_READY for times, values in histories], bool
        )
        services = context.services_for_pods(lost.pods[gets_traffic])
        nodes = _nodes_down(context, lost)
        subject = listed(nodes) if nodes else context.describe_pods(lost.pods)
        sentence = f"failure not yet detected: {subject} {plural(len(nodes or lost), 'is', 'are')} still Ready"
        if count := int(gets_traffic.sum()):
            endpoints = f"{counted(count, 'failed endpoint')} of {context.describe_services(services)}"
            sentence += f", and {endpoints} still {plural(count, 'receives', 'receive')} traffic"
        yield IncidentEntry(
            time_s, CONTROL_PLANE, "unnoticed", subject, sentence, time_s, len(lost), context.objects(lost), services
        )


def _detection_delay_s(timeline: Timeline, pod: int, dead_s: float) -> float:
    """Return the time from the failure of *pod* at *dead_s* until it is marked unready or serves again.

    Whichever comes first counts. Return inf if neither happens.
    """
    ends = []
    for quantity, value in (("pod_ready", 0), ("pod_serving", 1)):
        times, values = timeline.changes(quantity).for_row(pod)
        ends += times[(times >= dead_s) & (values == value)][:1].tolist()
    return min(ends, default=np.inf) - dead_s


def _nodes_down(context: IncidentContext, lost: PodEvents) -> list[str]:
    """Return the names of the failed nodes of the *lost* pods; empty if any pod failed by itself."""
    down = context.timeline.at("node_down", float(lost.times_s[-1])) > 0
    return context.node_names(lost.nodes) if down[lost.nodes].all() else []


def draining_nodes(timeline: Timeline, time_s: float) -> list[str]:
    """Return the names of the nodes whose drain fault is active at *time_s*."""
    drained: dict[str, bool] = {}
    for event in timeline.fault_events:
        if event.effect is FaultEffect.DRAINS_NODES and event.time_s <= time_s:
            drained.update(dict.fromkeys(event.targets, event.begins))
    return [name for name, is_open in drained.items() if is_open]


def blocked_drain_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield a final entry for each unfinished drain, with its remaining pods and the PDBs that block them."""
    state, timeline = context.state, context.timeline
    finished = {event.name for event in timeline.events if event.reason in ("NodeDrained", "DrainFailed")}
    rejections = {event.name: event.message for event in timeline.events if event.reason == "EvictionRefused"}
    for name in (name for name in draining_nodes(timeline, timeline.horizon_s) if name not in finished):
        is_on_node = state.pod_active & (state.pod_node == state.node_index[name])
        left = [pod for pod in np.flatnonzero(is_on_node).tolist() if pod_workload_kind(state, pod) != "DaemonSet"]
        keys = [state.pod_key(pod) for pod in left]
        objects = tuple(("Pod", key, name, rejections.get(key, "")) for key in keys)
        blocked = [key for key in keys if key in rejections]
        why = f"; a PDB blocks {listed(blocked)}: {rejections[blocked[0]]}" if blocked else ""
        sentence = f"the drain of {name} is still blocked, with {counted(len(left), 'pod')} left{why}"
        yield IncidentEntry(timeline.horizon_s, PEOPLE, "unrecovered", name, sentence, count=len(left), objects=objects)
