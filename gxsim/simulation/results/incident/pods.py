"""What becomes of pods: deaths of their own, withdrawn endpoints, deletions, and those made in their place."""

from collections import Counter
from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import PENDING, kind_of
from gxsim.model.spec.fault import Effect
from gxsim.simulation.results.incident.context import CONTROL_PLANE, GAP_S, SEEN_S, TRUTH, Entry, Scene, gathered, span
from gxsim.simulation.results.incident.faults import draining
from gxsim.simulation.results.pod_events import PodEvents
from gxsim.util.units import counted, human_duration, listed

EVICTED, DRAINED = "EvictionByEvictionAPI", "EvictionByDrain"  # the second is that of a node that is being drained
# Event of a deletion: how it is said. A deletion without one is its controller's.
DELETIONS = {
    "TaintManagerEviction": "{who} {be} evicted after the toleration expires",
    EVICTED: "{who} {be} evicted through the Eviction API",
    DRAINED: "{who} {be} evicted by the drain",
    "Preempted": "{who} {be} preempted by higher-priority pods",
    "DeletionByPodGC": "{who} {be} deleted by the pod garbage collector",
    "": "{who} {be} deleted by {its} controller{s}",
}


def moves(scene: Scene) -> Iterator[Entry]:
    """Entries for every burst of equal things that happen to pods, apart from what a struck node takes with it."""
    yield from _plain(scene, "dead", _own_deaths(scene), TRUTH, "{who} stop{v} responding")
    yield from _plain(scene, "unready", _own_unready(scene), CONTROL_PLANE, "{who} become{v} unready")
    yield from _plain(scene, "revived", scene.happened["revived"], TRUTH, "{who} respond{v} again, not yet detected")
    yield from _plain(scene, "restarted", scene.happened["restarted"], CONTROL_PLANE, "containers of {who} restart")
    yield from _withdrawn(scene)
    yield from _deleted(scene)
    yield from _created(scene)
    yield from _ready(scene)


def _plain(scene: Scene, event: str, happened: PodEvents, what: str, text: str) -> Iterator[Entry]:
    for burst in gathered(happened):
        verb = "s" if len(np.unique(burst.pods)) == 1 else ""
        yield _entry(scene, burst, what, event, text.format(who=scene.whom(burst.pods), v=verb))


def _entry(scene: Scene, burst: PodEvents, what: str, event: str, sentence: str, detail: str = "") -> Entry:
    first_s, last_s = span(burst)
    objects, services = scene.objects(burst, detail), scene.services_of(burst.pods)
    whom = scene.whom(burst.pods)
    return Entry(first_s, what, event, whom, sentence, last_s, len(burst), objects, services)


def _own_deaths(scene: Scene) -> PodEvents:
    """Deaths at moments when no fault struck: those are told with the fault."""
    dead = scene.happened["dead"]
    struck = [event.time_s for event in scene.timeline.fault_events if event.begins]
    return dead[~np.isin(dead.times_s, struck)]


def _own_unready(scene: Scene) -> PodEvents:
    """Pods that lose Ready for themselves, not with their node."""
    unready, turns = scene.happened["unready"], scene.timeline.changes("node_ready")
    with_node = np.zeros(len(unready), bool)
    for time_s, node in zip(turns.times_s[turns.times_s > 0], turns.rows[turns.times_s > 0], strict=True):
        first, past = np.searchsorted(unready.times_s, [time_s, time_s + GAP_S])
        with_node[first:past] |= unready.nodes[first:past] == node
    return unready[~with_node]


def _withdrawn(scene: Scene) -> Iterator[Entry]:
    for burst in gathered(scene.happened["withdrawn"]):
        services = scene.services_of(burst.pods, selecting=True)
        dead_s = burst.times_s - burst.since_s
        ends = " while still serving"
        if np.isfinite(dead_s).any():
            longest_s = float(np.nanmax(dead_s))
            ends = f", {human_duration(longest_s)} after failing" if longest_s > SEEN_S else " immediately"
        count = counted(len(burst), "endpoint")
        sentence = f"{count} of {scene.behind(services)} {'is' if len(burst) == 1 else 'are'} removed{ends}"
        yield _entry(scene, burst, CONTROL_PLANE, "withdrawn", sentence)


def _deleted(scene: Scene) -> Iterator[Entry]:
    """Deletions by what asked for them, but for those that are faults themselves."""
    faults = scene.timeline.fault_events
    kills = [event.time_s for event in faults if event.effect is Effect.DELETES_PODS]
    deleted = scene.happened["deleted"]
    deleted = deleted[~np.isin(deleted.times_s, kills)]
    reasons = np.array(_reasons(scene, deleted), str)
    for reason, phrase in DELETIONS.items():
        for burst in gathered(deleted[reasons == reason]):
            many = len(burst) > 1
            words = {"be": "are" if many else "is", "its": "their" if many else "its", "s": "s" if many else ""}
            sentence = phrase.format(who=scene.whom(burst.pods), **words)
            sentence += _unconfirmed(scene, burst) if reason != "DeletionByPodGC" else ""  # which waits for no kubelet
            yield _entry(scene, burst, CONTROL_PLANE, "deleted", sentence)


def _reasons(scene: Scene, deleted: PodEvents) -> list[str]:
    """The key in DELETIONS of each deletion."""
    events = {(event.time_s, event.name): event.reason for event in scene.timeline.events if event.reason in DELETIONS}
    pods = zip(deleted.times_s.tolist(), deleted.pods.tolist(), deleted.nodes.tolist(), strict=True)
    reasons = []
    for time_s, pod, node in pods:
        reason = events.get((time_s, scene.state.pod_key(pod)), "")
        drained = reason == EVICTED and scene.node_name(node) in draining(scene.timeline, time_s)
        reasons.append(DRAINED if drained else reason)
    return reasons


def _unconfirmed(scene: Scene, burst: PodEvents) -> str:
    """Pods of StatefulSets whose kubelet cannot confirm their end, so that nobody takes their place."""
    away = scene.timeline.at("node_down", float(burst.times_s[-1])) > 0
    kinds = [kind_of(scene.state, int(pod)) for pod in burst.pods[(burst.nodes != PENDING) & away[burst.nodes]]]
    held = kinds.count("StatefulSet")
    if held == 1:
        return "; 1 StatefulSet pod is stuck Terminating"
    return f"; {held} StatefulSet pods are stuck Terminating" if held else ""


def _created(scene: Scene) -> Iterator[Entry]:
    """Pods made, with where they were bound at once; and pods bound later."""
    bound, at_once = scene.happened["bound"], np.zeros(len(scene.happened["bound"]), bool)
    for burst in gathered(scene.happened["created"]):
        first_s, last_s = span(burst)
        soon = (bound.times_s >= first_s) & (bound.times_s < last_s + GAP_S) & np.isin(bound.pods, burst.pods)
        at_once |= soon
        left = len(burst) - int(soon.sum())
        places = f": {_places(scene, bound.nodes[soon])}" if soon.any() else ""
        unbound = "still Pending" if left == len(burst) else f"{left} still Pending"
        waits = f"{',' if places else ':'} {unbound}" if left else ""
        sentence = f"{scene.whom(burst.pods)} {'are' if len(burst) > 1 else 'is'} created{places}{waits}"
        yield _entry(scene, burst, CONTROL_PLANE, "created", sentence)
    for burst in gathered(bound[~at_once]):
        sentence = (
            f"{scene.whom(burst.pods)} {'are' if len(burst) > 1 else 'is'} scheduled: {_places(scene, burst.nodes)}"
        )
        yield _entry(scene, burst, CONTROL_PLANE, "bound", sentence)


def _places(scene: Scene, nodes: NDArray) -> str:
    """``6 on srv1 and 4 on srv2``; ``on srv1`` for a single pod."""
    counts = Counter(int(node) for node in nodes if node != PENDING)
    if counts.total() == 1:
        return f"on {scene.node_name(next(iter(counts)))}"
    return listed([f"{count} on {scene.node_name(node)}" for node, count in counts.most_common()])


def _ready(scene: Scene) -> Iterator[Entry]:
    """Pods that are Ready, those made since apart from those that come back."""
    ready = scene.happened["ready"]
    new = scene.state.pod_created_s[ready.pods] > 0
    for burst in gathered(ready, new):
        again = "" if scene.state.pod_created_s[burst.pods[0]] > 0 else " again"
        sentence = f"{scene.whom(burst.pods)} {'are' if len(burst) > 1 else 'is'} Ready{again}"
        yield _entry(scene, burst, CONTROL_PLANE, "ready", sentence)
