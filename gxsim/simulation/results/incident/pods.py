"""Incident entries for pods: failures, endpoint removals, deletions and replacements."""

from collections import Counter
from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PENDING, pod_workload_kind
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.results.incident.context import (
    BURST_GAP_S,
    CONTROL_PLANE,
    MIN_DETECTION_DELAY_S,
    TRUTH,
    IncidentContext,
    IncidentEntry,
    PodEvents,
    burst_span,
    split_into_bursts,
)
from gxsim.simulation.results.incident.faults import draining_nodes
from gxsim.util.units import counted, human_duration, listed, plural

# the second stands for an eviction from a node that is being drained
EVICTED, DRAINED = "EvictionByEvictionAPI", "EvictionByDrain"
# The sentence for a deletion, by Event reason. A deletion without an Event comes from the pod's controller.
DELETIONS = {
    "TaintManagerEviction": "{who} {be} evicted after the toleration expires",
    EVICTED: "{who} {be} evicted through the Eviction API",
    DRAINED: "{who} {be} evicted by the drain",
    "Preempted": "{who} {be} preempted by higher-priority pods",
    "DeletionByPodGC": "{who} {be} deleted by the pod garbage collector",
    "": "{who} {be} deleted by {its} controller{s}",
}


def pod_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield an entry for each burst of pod changes, except those that a fault's own entry reports."""
    for event, events, layer, text in (
        ("dead", _independent_failures(context), TRUTH, "{who} stop{v} responding"),
        ("unready", _independent_unready(context), CONTROL_PLANE, "{who} become{v} unready"),
        ("revived", context.pod_events["revived"], TRUTH, "{who} respond{v} again, not yet detected"),
        ("restarted", context.pod_events["restarted"], CONTROL_PLANE, "containers of {who} restart"),
    ):
        for burst in split_into_bursts(events):
            ending = plural(len(np.unique(burst.pods)), "s", "")
            yield _entry(context, burst, layer, event, text.format(who=context.describe_pods(burst.pods), v=ending))
    yield from _endpoint_removal_entries(context)
    yield from _deletion_entries(context)
    yield from _creation_entries(context)
    yield from _ready_entries(context)


def _entry(context: IncidentContext, burst: PodEvents, layer: str, event: str, sentence: str) -> IncidentEntry:
    """Build the entry for a *burst* of pod events of the type *event*, with the affected pods and Services.

    *layer* fills the ``what`` column, such as "control plane".
    """
    first_s, last_s = burst_span(burst)
    objects, services = context.objects(burst), context.services_for_pods(burst.pods)
    subject = context.describe_pods(burst.pods)
    return IncidentEntry(first_s, layer, event, subject, sentence, last_s, len(burst), objects, services)


def _independent_failures(context: IncidentContext) -> PodEvents:
    """Return the pod failures that do not coincide with the start of a fault."""
    dead = context.pod_events["dead"]
    struck = [event.time_s for event in context.timeline.fault_events if event.begins]
    return dead[~np.isin(dead.times_s, struck)]


def _independent_unready(context: IncidentContext) -> PodEvents:
    """Return the events in which a pod became unready independently of its node."""
    unready, node_changes = context.pod_events["unready"], context.timeline.changes("node_ready")
    with_node = np.zeros(len(unready), bool)
    for time_s, node in zip(
        node_changes.times_s[node_changes.times_s > 0], node_changes.rows[node_changes.times_s > 0], strict=True
    ):
        first, past = np.searchsorted(unready.times_s, [time_s, time_s + BURST_GAP_S])
        with_node[first:past] |= unready.nodes[first:past] == node
    return unready[~with_node]


def _endpoint_removal_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for endpoints that are removed from Services, with how long after their pods failed."""
    for burst in split_into_bursts(context.pod_events["withdrawn"]):
        services = context.services_for_pods(burst.pods, selecting=True)
        dead_s = burst.times_s - burst.since_s
        suffix = " while still serving"
        if np.isfinite(dead_s).any():
            longest_s = float(np.nanmax(dead_s))
            suffix = (
                f", {human_duration(longest_s)} after failing" if longest_s > MIN_DETECTION_DELAY_S else " immediately"
            )
        endpoints = f"{counted(len(burst), 'endpoint')} of {context.describe_services(services)}"
        sentence = f"{endpoints} {plural(len(burst), 'is', 'are')} removed{suffix}"
        yield _entry(context, burst, CONTROL_PLANE, "withdrawn", sentence)


def _deletion_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for pod deletions, grouped by what caused them. Pod-kill faults have their own entries."""
    faults = context.timeline.fault_events
    kills = [event.time_s for event in faults if event.effect is FaultEffect.DELETES_PODS]
    deleted = context.pod_events["deleted"]
    deleted = deleted[~np.isin(deleted.times_s, kills)]
    reasons = np.array(_deletion_reasons(context, deleted), str)
    for reason, phrase in DELETIONS.items():
        for burst in split_into_bursts(deleted[reasons == reason]):
            many = len(burst) > 1
            words = {"be": "are" if many else "is", "its": "their" if many else "its", "s": "s" if many else ""}
            sentence = phrase.format(who=context.describe_pods(burst.pods), **words)
            # pod GC does not wait for the kubelet
            sentence += _stuck_terminating_suffix(context, burst) if reason != "DeletionByPodGC" else ""
            yield _entry(context, burst, CONTROL_PLANE, "deleted", sentence)


def _deletion_reasons(context: IncidentContext, deleted: PodEvents) -> list[str]:
    """Return the key into DELETIONS for each deletion in *deleted*."""
    events = {
        (event.time_s, event.name): event.reason for event in context.timeline.events if event.reason in DELETIONS
    }
    pods = zip(deleted.times_s.tolist(), deleted.pods.tolist(), deleted.nodes.tolist(), strict=True)
    reasons = []
    for time_s, pod, node in pods:
        reason = events.get((time_s, context.state.pod_key(pod)), "")
        drained = reason == EVICTED and context.state.node_name(node) in draining_nodes(context.timeline, time_s)
        reasons.append(DRAINED if drained else reason)
    return reasons


def _stuck_terminating_suffix(context: IncidentContext, burst: PodEvents) -> str:
    """Return a sentence suffix on the StatefulSet pods in *burst* that are stuck Terminating on a failed node."""
    is_down = context.timeline.at("node_down", float(burst.times_s[-1])) > 0
    kinds = [
        pod_workload_kind(context.state, int(pod))
        for pod in burst.pods[(burst.nodes != PENDING) & is_down[burst.nodes]]
    ]
    stuck = kinds.count("StatefulSet")
    return f"; {counted(stuck, 'StatefulSet pod')} {plural(stuck, 'is', 'are')} stuck Terminating" if stuck else ""


def _creation_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for created pods, with the nodes that they got at once, and for pods scheduled later."""
    bound, at_once = context.pod_events["bound"], np.zeros(len(context.pod_events["bound"]), bool)
    for burst in split_into_bursts(context.pod_events["created"]):
        first_s, last_s = burst_span(burst)
        soon = (bound.times_s >= first_s) & (bound.times_s < last_s + BURST_GAP_S) & np.isin(bound.pods, burst.pods)
        at_once |= soon
        pending = len(burst) - int(soon.sum())
        placement = f": {_describe_placement(context, bound.nodes[soon])}" if soon.any() else ""
        unbound = "still Pending" if pending == len(burst) else f"{pending} still Pending"
        waits = f"{',' if placement else ':'} {unbound}" if pending else ""
        yield _entry(context, burst, CONTROL_PLANE, "created", f"{_pods_are(context, burst)} created{placement}{waits}")
    for burst in split_into_bursts(bound[~at_once]):
        sentence = f"{_pods_are(context, burst)} scheduled: {_describe_placement(context, burst.nodes)}"
        yield _entry(context, burst, CONTROL_PLANE, "bound", sentence)


def _pods_are(context: IncidentContext, burst: PodEvents) -> str:
    """Begin a sentence about *burst*, as in ``3 pods of shop/web are``."""
    return f"{context.describe_pods(burst.pods)} {plural(len(burst), 'is', 'are')}"


def _describe_placement(context: IncidentContext, nodes: NDArray) -> str:
    """Describe the distribution over *nodes*, as in ``6 on srv1 and 4 on srv2``, or ``on srv1`` for one pod."""
    counts = Counter(int(node) for node in nodes if node != PENDING)
    if counts.total() == 1:
        return f"on {context.state.node_name(next(iter(counts)))}"
    return listed([f"{count} on {context.state.node_name(node)}" for node, count in counts.most_common()])


def _ready_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for pods that become Ready, separating new pods from recovered ones."""
    ready = context.pod_events["ready"]
    is_new = context.state.pod_created_s[ready.pods] > 0
    for events, status in ((ready[~is_new], "Ready again"), (ready[is_new], "Ready")):
        for burst in split_into_bursts(events):
            yield _entry(context, burst, CONTROL_PLANE, "ready", f"{_pods_are(context, burst)} {status}")
