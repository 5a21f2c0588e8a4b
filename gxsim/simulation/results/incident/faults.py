"""Faults and deeds as they truly happen, what they take with them, and that nobody has noticed yet."""

from collections.abc import Iterator

import numpy as np

from gxsim.kube.state import ENDPOINT_READY, NO_ENDPOINT, kind_of
from gxsim.kube.state.degradation import BANDWIDTH, CLOCK_SKEW, CPU_STRESS, LOSS, Degradation
from gxsim.kube.state.timeline import FaultEvent, Timeline
from gxsim.kube.state.volume_nodes import volume_nodes
from gxsim.model.spec.fault import Effect
from gxsim.simulation.results.incident.context import CONTROL_PLANE, PEOPLE, SEEN_S, TRUTH, Entry, Scene, gathered, span
from gxsim.simulation.results.pod_events import PodEvents
from gxsim.util.kernels.intervals import at
from gxsim.util.units import counted, human_bytes, human_duration, listed


def strikes(scene: Scene) -> Iterator[Entry]:
    """An entry per moment at which a fault begins or ends, with the pods that die of it and the volumes it hides."""
    together: dict[tuple[float, str, bool], list[FaultEvent]] = {}
    for event in scene.timeline.fault_events:
        together.setdefault((event.time_s, event.action + event.phrase, event.begins), []).append(event)
    amounts = {(one.fault, one.begin_s): _amount(one) for one in scene.timeline.degradations}
    for (time_s, _, begins), events in together.items():
        kind = events[0]
        targets = list(dict.fromkeys(target for event in events for target in event.targets))
        known = [amounts[event.fault, time_s] for event in events if (event.fault, time_s) in amounts]
        domains = list(dict.fromkeys(event.domain for event in events if event.domain))
        named = _named(scene, targets) + (f" ({listed(domains)})" if domains else "")
        sentence = _sentence(kind.phrase, named, len(targets), known)
        if not sentence:
            continue
        lost = _at(scene.happened["dead"], time_s) if begins else scene.happened["dead"][:0]
        nodes = [scene.state.node_index[name] for name in targets if name in scene.state.node_index]
        if nodes and len(lost):
            lost = lost[np.isin(lost.nodes, nodes)]
            fate = "unreachable" if kind.effect is Effect.CUTS_OFF else "down"
            down = [node for node in nodes if scene.timeline.at("node_down", time_s)[node]]
            sentence = "; ".join([sentence, _struck(lost, fate), *_hidden(scene, down)])
        outage = kind.effect in (Effect.STOPS_NODES, Effect.CUTS_OFF)
        if outage and not begins and (still_down := _held_down(scene, nodes, time_s)):
            sentence = still_down
        yield Entry(
            time_s,
            PEOPLE if kind.by_operator else TRUTH,
            "struck" if begins else "ended",
            _named(scene, targets),
            sentence,
            time_s,
            max(1, len(targets)),
            scene.objects(lost),
            scene.services_of(lost.pods),
        )


def _held_down(scene: Scene, nodes: list[int], time_s: float) -> str:
    """What is said when an outage ends and another fault still keeps its nodes down; nothing where none does."""
    down = scene.timeline.at("node_down", time_s)
    held = scene.node_names([node for node in nodes if down[node]])
    back = scene.node_names([node for node in nodes if not down[node]])
    told = [f"{listed(back)}: recovered"] if back else []
    return "; ".join([*told, f"another fault keeps {listed(held)} down"]) if held else ""


def _amount(one: Degradation) -> str:
    """How much a degradation takes, in the unit of its action."""
    if one.action == LOSS:
        return f"{100 * one.amount:g}%"
    if one.action == CLOCK_SKEW:
        return f"{human_duration(abs(one.amount))} {'behind' if one.amount < 0 else 'ahead'}"
    if one.action == BANDWIDTH:
        return human_bytes(one.amount)
    return f"{one.amount:g}" if one.action == CPU_STRESS else human_duration(one.amount)


def _named(scene: Scene, targets: list[str]) -> str:
    """The targets by their names; many pods by their number and workloads."""
    rows = [row for target in targets for row in scene.pod_rows.get(("Pod", target), ())]
    return scene.whom(np.array(rows, np.int64)) if len(targets) > 2 and len(rows) == len(targets) else listed(targets)


def _sentence(phrase: str, targets: str, count: int, amounts: list[str]) -> str:
    """The phrase of a kind of fault about *count* targets; nothing where it needs one and there is none."""
    if not count and "{t}" in phrase:
        return ""
    return phrase.format(t=targets, amount=listed(list(dict.fromkeys(amounts))))


def _at(happening: PodEvents, time_s: float) -> PodEvents:
    first, past = np.searchsorted(happening.times_s, [time_s, np.nextafter(time_s, np.inf)])
    return happening[slice(first, past)]


def _struck(lost: PodEvents, fate: str) -> str:
    there = "it" if len(np.unique(lost.nodes)) < 2 else "them"
    return f"{counted(len(lost), 'pod')} on {there} {_be(len(lost))} {fate}"


def _be(count: int) -> str:
    return "is" if count == 1 else "are"


def _hidden(scene: Scene, nodes: list[int]) -> list[str]:
    """Volumes that only these nodes reach."""
    state = scene.state
    held = [volume for volume in state.storage.volumes.values() if volume.claim]
    hidden = [one for one in held if (there := volume_nodes(state, one)) and set(there) <= set(nodes)]
    if not hidden:
        return []
    total = sum(volume.size_bytes for volume in hidden)
    amount = f" ({human_bytes(total)})" if total else ""
    return [f"{counted(len(hidden), 'volume')}{amount} unreachable"]


def unnoticed(scene: Scene) -> Iterator[Entry]:
    """At each death that the control plane does not notice at once: who still counts as Ready, who gets traffic."""
    dead = scene.happened["dead"]
    slow = [
        _believed_s(scene.timeline, int(p), float(t)) > SEEN_S for t, p in zip(dead.times_s, dead.pods, strict=True)
    ]
    endpoint = scene.timeline.changes("pod_endpoint")
    for lost in gathered(dead[np.array(slow, bool)]):
        time_s = span(lost)[0]
        held = (endpoint.of(int(pod)) for pod in lost.pods)
        fed = np.array([at(times, values, time_s, NO_ENDPOINT) == ENDPOINT_READY for times, values in held], bool)
        services = scene.services_of(lost.pods[fed])
        nodes = _nodes_down(scene, lost)
        whom, one = listed(nodes) if nodes else scene.whom(lost.pods), len(nodes or lost) == 1
        sentence = f"failure not yet detected: {whom} {'is' if one else 'are'} still Ready"
        if fed.any():
            get = "receives" if fed.sum() == 1 else "receive"
            sentence += (
                f", and {counted(int(fed.sum()), 'failed endpoint')} of {scene.behind(services)} still {get} traffic"
            )
        yield Entry(
            time_s, CONTROL_PLANE, "unnoticed", whom, sentence, time_s, len(lost), scene.objects(lost), services
        )


def _believed_s(timeline: Timeline, pod: int, dead_s: float) -> float:
    """For how long a pod that died is still believed Ready; inf where that lasts."""
    ends = []
    for quantity, value in (("pod_ready", 0), ("pod_serving", 1)):
        times, values = timeline.changes(quantity).of(pod)
        ends += times[(times >= dead_s) & (values == value)][:1].tolist()
    return min(ends, default=np.inf) - dead_s


def _nodes_down(scene: Scene, lost: PodEvents) -> list[str]:
    """The nodes that took these pods with them; none where the pods died by themselves."""
    down = scene.timeline.at("node_down", float(lost.times_s[-1])) > 0
    return scene.node_names(lost.nodes) if down[lost.nodes].all() else []


def draining(timeline: Timeline, time_s: float) -> list[str]:
    """Names of the nodes whose drain had begun and not been ended at *time_s*."""
    drained: dict[str, bool] = {}
    for event in timeline.fault_events:
        if event.effect is Effect.DRAINS_NODES and event.time_s <= time_s:
            drained.update(dict.fromkeys(event.targets, event.begins))
    return [name for name, is_open in drained.items() if is_open]


def undrained(scene: Scene) -> Iterator[Entry]:
    """At the end: each drain that goes on, with the pods that are left and what was said of them last."""
    state, timeline = scene.state, scene.timeline
    over = {event.name for event in timeline.events if event.reason in ("NodeDrained", "DrainFailed")}
    refused = {event.name: event.message for event in timeline.events if event.reason == "EvictionRefused"}
    for name in (name for name in draining(timeline, timeline.horizon_s) if name not in over):
        there = state.pod_active & (state.pod_node == state.node_index[name])
        left = [pod for pod in np.flatnonzero(there).tolist() if kind_of(state, pod) != "DaemonSet"]
        keys = [state.pod_key(pod) for pod in left]
        objects = tuple(("Pod", key, name, refused.get(key, "")) for key in keys)
        held = [key for key in keys if key in refused]
        why = f"; a PDB blocks {listed(held)}: {refused[held[0]]}" if held else ""
        sentence = f"the drain of {name} is still blocked, with {counted(len(left), 'pod')} left{why}"
        yield Entry(timeline.horizon_s, PEOPLE, "unrecovered", name, sentence, count=len(left), objects=objects)
