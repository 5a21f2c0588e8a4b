"""Incident entries about the control plane: node status and taints, its own availability, and Kubernetes Events."""

from collections import Counter
from collections.abc import Iterator, Sequence
from operator import attrgetter, itemgetter

import numpy as np

from gxsim.kube.controllers.node.node_lifecycle import LEASE_NOT_NEWER
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.image_pulls import NO_REGISTRY
from gxsim.kube.kubelet.node_local_data import FAILED_MOUNT
from gxsim.kube.state import PENDING, READY, Event
from gxsim.kube.state.columns import NOT_CREATED, REPLICA_SET_CREATE_ERROR
from gxsim.kube.state.lost_disks import DIRECTORY_LOST, DISK_LOST
from gxsim.kube.state.node_pools import INSTANCE_TERMINATED, NODE_REGISTERED
from gxsim.model.k8s.node import Taint
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.degradations import describe_slow_etcd
from gxsim.simulation.results.incident.context import (
    CONTROL_PLANE,
    PEOPLE,
    TRUTH,
    IncidentContext,
    IncidentEntry,
    group_into_bursts,
)
from gxsim.simulation.results.pod_reasons import admission_reason, etcd_reason
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.util.kernels.intervals import runs
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import counted, human_duration, listed, plural

# Event reasons that other entries already cover, or that are not worth reporting.
IGNORED_REASONS = frozenset(
    "Scheduled Started Killing NodeNotReady TaintManagerEviction EvictionByEvictionAPI DeletionByPodGC Preempted "
    "SuccessfulAttachVolume SpaceLeft Unhealthy Completed".split()
)
# For Jobs and CronJobs: Events of every run, which their tables count, and Events that are reported only once.
ROUTINE = ("SuccessfulCreate", "SuccessfulDelete", "SawCompletedJob", "SuccessCriteriaMet")
REPORTED_ONCE = ("JobAlreadyActive", "MissSchedule", "TooManyMissedTimes")
# the Event's message is appended to the sentence
WITH_MESSAGE = ("FailedScheduling", "ImagePullBackOff", FAILED_MOUNT, DIRECTORY_LOST)
# By Event reason: the layer, the entry type and the sentence. {s} is a verb's ending and {n} a noun's, by number.
EVENT_TEMPLATES: dict[str, tuple[str, str, str]] = {
    "FailedCreate": (CONTROL_PLANE, "refused", "{cause} rejects pods of {who}"),
    REPLICA_SET_CREATE_ERROR: (CONTROL_PLANE, "refused", "{cause} rejects the new ReplicaSet of {who} ({message})"),
    "FailedScheduling": (CONTROL_PLANE, "unplaced", "no node fits {who}"),
    "EvictionRefused": (CONTROL_PLANE, "refused", "a PDB blocks the eviction of {who}"),
    "FailedAttachVolume": (CONTROL_PLANE, "event", "volumes of {who} cannot be attached yet"),
    "ImagePullBackOff": (CONTROL_PLANE, "event", "images of {who} cannot be pulled"),
    "ErrImageNeverPull": (CONTROL_PLANE, "event", "images of {who} are not on the node, and imagePullPolicy is Never"),
    "ProgressDeadlineExceeded": (CONTROL_PLANE, "event", "the rollout of {who} exceeds its progress deadline"),
    "DeploymentRollbackRevisionNotFound": (CONTROL_PLANE, "refused", "{who} has no previous revision to roll back to"),
    "NodeDrained": (PEOPLE, "event", "the drain of {who} completes"),
    "DrainFailed": (PEOPLE, "event", "the drain of {who} is abandoned"),
    "NodeHasDiskPressure": (CONTROL_PLANE, "noticed", "{who} report{s} DiskPressure"),
    "NodeHasNoDiskPressure": (CONTROL_PLANE, "returned", "{who} no longer report{s} DiskPressure"),
    "NodeHasInsufficientMemory": (CONTROL_PLANE, "noticed", "{who} report{s} MemoryPressure"),
    "NodeHasSufficientMemory": (CONTROL_PLANE, "returned", "{who} no longer report{s} MemoryPressure"),
    "DeletingNode": (CONTROL_PLANE, "deleted", "{who}: Node{n} deleted by the cloud controller manager"),
    INSTANCE_TERMINATED: (TRUTH, "dead", "{who}: instance{n} terminated {message}"),
    NODE_REGISTERED: (CONTROL_PLANE, "revived", "{who} join{s} the cluster {message}"),
    "EvictionThresholdMet": (CONTROL_PLANE, "noticed", "the kubelet{n} on {who} hit{s} an eviction threshold"),
    "ImageGarbageCollected": (CONTROL_PLANE, "event", "the kubelet{n} on {who} garbage-collect{s} images"),
    "SystemOOM": (TRUTH, "dead", "{who} run{s} out of memory and invoke{s} the OOM killer"),
    "ServerExited": (TRUTH, "dead", "the K3s server{n} on {who} exit{s} because etcd cannot write"),
    "LeaderElectionLost": (CONTROL_PLANE, "operation", "{who} lose{s} leadership and cannot regain it: {message}"),
    LEASE_NOT_NEWER: (
        CONTROL_PLANE,
        "degraded",
        "Lease renewals of {who} are ignored because the clock went backwards",
    ),
    VOTER_LOST: (TRUTH, "quorum", "{who} start{s} empty and can no longer vote: {message}"),
    "Evicted": (CONTROL_PLANE, "deleted", "the kubelet evicts {who}"),
    "OOMKilling": (TRUTH, "dead", "containers of {who} are OOMKilled"),
    "WalRetained": (TRUTH, "event", "a replication slot retains WAL on {who} for a standby that is down"),
    "SlotDropped": (TRUTH, "event", "a replication slot on {who} is dropped; its standby needs a new base backup"),
    "WalReleased": (TRUTH, "event", "retained WAL is removed from {who}"),
    "NoSpaceLeft": (TRUTH, "dead", "writes fail with 'no space left on device' on {who}"),
    DISK_LOST: (TRUTH, "volumes lost", "the data of {who} is lost"),
    DIRECTORY_LOST: (TRUTH, "event", "the hostPath or emptyDir data of {who} is lost"),
    FAILED_MOUNT: (CONTROL_PLANE, "event", "{who} stay{s} in ContainerCreating"),
}


def node_status_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for nodes that are marked NotReady or Ready again, and for their NoExecute taints."""
    changes = context.timeline.changes("node_ready")
    is_ready = [True] * len(context.state.nodes)
    transitions: dict[str, list[tuple[float, int]]] = {"noticed": [], "returned": []}
    for time_s, node, status in zip(changes.times_s.tolist(), changes.rows.tolist(), changes.values, strict=True):
        was_ready, is_ready[node] = is_ready[node], status == READY
        if time_s > 0 and is_ready[node] != was_ready:
            transitions["returned" if is_ready[node] else "noticed"].append((time_s, node))
    for event, marked in transitions.items():
        for burst in group_into_bursts(marked, itemgetter(0)):
            yield _node_status_entry(context, burst, event)
    yield from _taint_entries(context)


def _node_status_entry(context: IncidentContext, burst: Sequence[tuple[float, int]], event: str) -> IncidentEntry:
    """Build the entry for a *burst* of (time, node row) that are marked NotReady (``noticed``) or Ready again."""
    from_s, to_s, nodes = burst[0][0], burst[-1][0], [node for _, node in burst]
    names, unready = context.node_names(nodes), context.pod_events["unready"]
    subject = f"{listed(names)} {plural(len(names), 'is', 'are')}"
    if event == "noticed":
        pods = unready[(unready.times_s >= from_s) & (unready.times_s <= to_s + 1.0) & np.isin(unready.nodes, nodes)]
        delays_s = [delay_s for time_s, node in burst if (delay_s := _time_down_s(context, node, time_s)) is not None]
        sentence = f"{subject} marked NotReady"
        sentence += f", {human_duration(max(delays_s))} after the failure" if delays_s else ""
        sentence += f", along with {counted(len(pods), 'pod')}" if len(pods) else ""
    else:
        pods, sentence = unready[:0], f"{subject} marked Ready again"
    objects = (*(("Node", name, name, "") for name in names), *context.objects(pods))
    services = context.services_for_pods(pods.pods)
    return IncidentEntry(from_s, CONTROL_PLANE, event, listed(names), sentence, to_s, len(names), objects, services)


def _time_down_s(context: IncidentContext, node: int, time_s: float) -> float | None:
    """Return how long before *time_s* the *node* last went down, or None if it has not during the run."""
    times_s, faults = context.timeline.changes("node_down").for_row(node)
    begun, _ = runs(faults > 0)
    return min((time_s - failed_s for failed_s in times_s[begun].tolist() if 0 < failed_s <= time_s), default=None)


def _taint_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for new NoExecute taints, with how long the pods tolerate them."""
    added: list[tuple[float, str, str]] = []
    for level in context.timeline.level_keys:
        if level[0] == "taint" and level[3] == "NoExecute":
            times, values = context.timeline.levels(*level)
            added += [(float(t), level[1], level[2]) for t, on in zip(times, values, strict=True) if on and t > 0]
    for burst in group_into_bursts(sorted(added), itemgetter(0)):
        names, keys = list(dict.fromkeys(node for _, node, _ in burst)), list(dict.fromkeys(key for _, _, key in burst))
        waits = [wait for t, node, key in burst for wait in _tolerations(context, t, node, key)]
        statement = f"{listed(names)} {plural(len(names), 'is', 'are')} tainted {listed(keys)}:NoExecute"
        suffix = f"; {_describe_tolerations(waits)}" if waits else ""
        objects = tuple(("Node", name, name, "") for name in names)
        yield IncidentEntry(
            burst[0][0], CONTROL_PLANE, "tainted", listed(names), statement + suffix, burst[-1][0], len(names), objects
        )


def _tolerations(context: IncidentContext, time_s: float, node: str, key: str) -> list[float]:
    """Return the toleration time in seconds of each pod on *node* at *time_s* for the taint *key*."""
    state = context.state
    is_on_node = context.timeline.at("pod_node", time_s) == state.node_index.get(node, PENDING - 1)
    is_on_node &= context.timeline.at("pod_exists", time_s) > 0
    taint = (Taint(key, "", "NoExecute"),)
    return [toleration_s(state.template_of(pod).tolerations, taint) for pod in np.flatnonzero(is_on_node).tolist()]


def _describe_tolerations(waits: Sequence[float]) -> str:
    """Summarise the toleration times *waits*: the most common finite one, and how many are infinite."""
    finite = [wait for wait in waits if np.isfinite(wait)]
    unlimited = len(waits) - len(finite)
    parts, commonest = [], 0.0
    if finite:
        commonest = max(set(finite), key=lambda wait: (finite.count(wait), wait))
        count = finite.count(commonest)
        if commonest > 0:
            predicate = f"{plural(count, 'tolerates', 'tolerate')} it for {human_duration(commonest)}"
        else:
            predicate = f"{plural(count, 'does', 'do')} not tolerate it"
        parts.append(f"{counted(count, 'pod')} {predicate}")
    if unlimited:
        clause = f"{counted(unlimited, 'pod')} {plural(unlimited, 'tolerates', 'tolerate')} it indefinitely"
        parts.append(f"{unlimited} indefinitely" if finite and commonest > 0 else clause)
    return ", ".join(parts)


# ---- control-plane availability -------------------------------------------------------------------------------------


def availability_entries(context: IncidentContext, groups: Sequence[QuorumSeries]) -> Iterator[IncidentEntry]:
    """Yield entries for control-plane outages and recoveries, and for membership changes in consensus *groups*."""
    words = {
        "etcd_quorum": ("", "etcd accepts writes again"),
        "apiserver_up": ("the API server is down", "the API server recovers"),
        "control_plane": ("the control plane is degraded", "the control plane recovers"),
    }
    reported: set[tuple[float, bool]] = set()  # each outage is reported once, by its cause
    for name, (down, up) in words.items():
        times, values = context.timeline.levels(name)
        for i in range(1, len(times)):
            moment = (float(times[i]), bool(values[i]))
            if bool(values[i]) != bool(values[i - 1]) and moment not in reported:
                reported.add(moment)
                text = up if values[i] else down or str(etcd_reason(context.timeline, moment[0]))
                if name == "control_plane" and not values[i]:
                    text = describe_slow_etcd(context.timeline, moment[0]) or text
                yield IncidentEntry(moment[0], CONTROL_PLANE, "operation", "", text, moment[0])
    yield from _quorum_entries(groups)


def _quorum_entries(groups: Sequence[QuorumSeries]) -> Iterator[IncidentEntry]:
    """Yield one entry for each burst of membership changes, covering all *groups*."""
    points = sorted(
        (float(group.times_s[i]), number)
        for number, group in enumerate(groups)
        for i in range(1, len(group.times_s))
        if group.up[i] != group.up[i - 1]
    )
    for burst in group_into_bursts(points, itemgetter(0)):
        from_s, to_s = burst[0][0], burst[-1][0]
        changed = [groups[number] for number in sorted({number for _, number in burst})]
        lost, kept, whole = list[str](), list[str](), list[str]()
        for group in changed:
            begins, ends = np.searchsorted(group.times_s, [from_s, to_s], side="right")
            up, fewest = int(group.up[ends - 1]), int(group.up[begins - 1 : ends].min())
            is_restored = up == group.voters and (begins < 2 or group.up[begins - 2] < group.voters)
            category = whole if is_restored else kept if fewest >= majority(group.voters) else lost
            category.append(f"{group.name} ({up if is_restored else fewest} of {group.voters} up)")
        parts = [f"quorum lost: {listed(lost)}"] if lost else []
        parts += [f"quorum kept: {listed(kept)}"] if kept else []
        parts += [f"all members up again: {listed(whole)}"] if whole else []
        names = listed([group.name for group in changed])
        yield IncidentEntry(from_s, TRUTH, "quorum", names, "; ".join(parts), to_s, len(changed))


# ---- Events ---------------------------------------------------------------------------------------------------------


def event_entries(context: IncidentContext) -> Iterator[IncidentEntry]:
    """Yield entries for the Events that nothing else covers, with one entry per reason and burst."""
    by_reason: dict[str, list[Event]] = {}
    reported: set[tuple[str, str]] = set()
    for event in context.timeline.events:
        is_routine = event.kind in ("Job", "CronJob") and event.reason in ROUTINE
        if event.reason not in IGNORED_REASONS and not is_routine and (event.name, event.reason) not in reported:
            if event.reason in REPORTED_ONCE:
                reported.add((event.name, event.reason))
            by_reason.setdefault(event.reason, []).append(event)
    for reason, same_reason in by_reason.items():
        same_reason.sort(key=lambda event: event.time_s)
        for burst in group_into_bursts(same_reason, attrgetter("time_s")):
            yield _event_entry(context, reason, burst)


def format_object_counts(burst: Sequence[Event]) -> str:
    """Count the objects that the Events in *burst* are about, as in ``1 node and 5 pods``."""
    names: dict[str, set[str]] = {}
    for event in burst:
        names.setdefault(event.kind.lower() if event.kind in ("Node", "Pod") else event.kind, set()).add(event.name)
    return listed([counted(len(names[kind]), kind) for kind in names])


def _event_entry(context: IncidentContext, reason: str, burst: Sequence[Event]) -> IncidentEntry:
    """Build the entry for a *burst* of Events with the same *reason*."""
    names = list(dict.fromkeys(event.name for event in burst))
    tries = sum(event.count for event in burst)
    from_s = burst[0].time_s
    to_s = max(event.time_s if event.last_s is None else event.last_s for event in burst)
    who = format_object_counts(burst) if len(names) > 2 else listed(names)
    layer, event, text = EVENT_TEMPLATES.get(reason, (CONTROL_PLANE, "event", f"{reason}: {{message}} ({{who}})"))
    if (burst[0].kind, reason) == ("CronJob", "FailedCreate"):
        text = "{cause} rejects Jobs of {who} (FailedCreate: {message})"
    elif (burst[0].kind, reason) == ("PersistentVolumeClaim", "FailedCreate"):
        text = "{cause} rejects PVC{n} {who} ({message})"
    words = {"s": plural(len(names), "s", ""), "n": plural(len(names), "", "s")}
    sentence = text.format(who=who, cause=_rejected_by(burst[0]), message=burst[0].message, **words)
    if burst[0].repeats and tries > len(names):
        sentence += f", {tries} attempts in {human_duration(to_s - from_s)}"
    sentence += _message_suffix(burst) if reason in WITH_MESSAGE else ""
    objects = tuple((e.kind, e.name, "", e.message) for e in burst)
    services = context.services_for_objects(burst[0].kind, tuple(names))
    return IncidentEntry(from_s, layer, event, listed(names), sentence, to_s, tries, objects, services)


def _message_suffix(burst: Sequence[Event]) -> str:
    """Return the most common message in *burst* as a sentence suffix, without the scheduler's preemption details."""
    messages = Counter(
        Reason.unschedulable(event.fit_error).text(brief=True) if event.fit_error else event.message.rstrip(".")
        for event in burst
    )
    message = messages.most_common(1)[0][0]
    is_uniform = len(messages) == 1 or len({event.name for event in burst}) == 1
    return f"{':' if is_uniform else '; for example:'} {message}" if message and message != NO_REGISTRY else ""


def _rejected_by(event: Event) -> str:
    """Return what rejected the creation in *event*: a webhook, a ResourceQuota or admission; "" for other Events."""
    if event.reason not in NOT_CREATED:
        return ""
    reason = admission_reason(event.message, event.denial)
    if reason.cause is Cause.WEBHOOK:
        return f"webhook {reason.object}"
    return "a ResourceQuota" if reason.cause is Cause.QUOTA else "admission"
