"""What the control plane believes of nodes, whether it works at all, and what its Events say."""

from collections import Counter
from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.kube.controllers.node.node_lifecycle import LEASE_NOT_NEWER
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.kubelet.emptied_disks import FAILED_MOUNT
from gxsim.kube.kubelet.image_pulls import NO_REGISTRY
from gxsim.kube.state import PENDING, READY, Event
from gxsim.kube.state.columns import NOT_CREATED, SET_REFUSED
from gxsim.kube.state.lost_disks import DIRECTORY_LOST, DISK_LOST
from gxsim.model.k8s.node import Taint
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.reasons import Cause, Reason
from gxsim.simulation.results.degradations import too_slow
from gxsim.simulation.results.incident.context import CONTROL_PLANE, GAP_S, PEOPLE, TRUTH, Entry, Scene
from gxsim.simulation.results.pod_reasons import admission_reason, etcd_reason
from gxsim.simulation.results.quorum import QuorumSeries
from gxsim.util.kernels.intervals import bursts, runs
from gxsim.util.kernels.quorum import majority
from gxsim.util.units import counted, human_duration, listed

# Events that the columns tell already, or that are no news.
TOLD = frozenset(
    "Scheduled Started Killing NodeNotReady TaintManagerEviction EvictionByEvictionAPI DeletionByPodGC Preempted "
    "SuccessfulAttachVolume SpaceLeft Unhealthy Completed".split()
)
# Of Jobs and CronJobs: Events of every run, which their tables count, and those of which only the first is news.
ROUTINE = ("SuccessfulCreate", "SuccessfulDelete", "SawCompletedJob", "SuccessCriteriaMet")
TOLD_ONCE = ("JobAlreadyActive", "MissSchedule", "TooManyMissedTimes")
WITH_MESSAGE = ("FailedScheduling", "ImagePullBackOff", FAILED_MOUNT, DIRECTORY_LOST)  # which ends their sentence
# reason: whose news it is, the entry's name, what is said of {who}; {s} ends a verb and {n} a noun of one or of many
NEWS: dict[str, tuple[str, str, str]] = {
    "FailedCreate": (CONTROL_PLANE, "refused", "{cause} rejects pods of {who}"),
    SET_REFUSED: (CONTROL_PLANE, "refused", "{cause} rejects the new ReplicaSet of {who} ({message})"),
    "FailedScheduling": (CONTROL_PLANE, "unplaced", "no node fits {who}"),
    "EvictionRefused": (CONTROL_PLANE, "refused", "a PDB blocks the eviction of {who}"),
    "FailedAttachVolume": (CONTROL_PLANE, "event", "volumes of {who} cannot be attached yet"),
    "ImagePullBackOff": (CONTROL_PLANE, "event", "images of {who} cannot be pulled"),
    "ErrImageNeverPull": (CONTROL_PLANE, "event", "images of {who} are not on the node, and imagePullPolicy is Never"),
    "ProgressDeadlineExceeded": (CONTROL_PLANE, "event", "the rollout of {who} exceeds its progress deadline"),
    "DeploymentRollbackRevisionNotFound": (
        CONTROL_PLANE,
        "refused",
        "{who} has no previous revision to roll back to",
    ),
    "NodeDrained": (PEOPLE, "event", "the drain of {who} completes"),
    "DrainFailed": (PEOPLE, "event", "the drain of {who} is abandoned"),
    "NodeHasDiskPressure": (CONTROL_PLANE, "noticed", "{who} report{s} DiskPressure"),
    "NodeHasNoDiskPressure": (CONTROL_PLANE, "returned", "{who} no longer report{s} DiskPressure"),
    "NodeHasInsufficientMemory": (CONTROL_PLANE, "noticed", "{who} report{s} MemoryPressure"),
    "NodeHasSufficientMemory": (CONTROL_PLANE, "returned", "{who} no longer report{s} MemoryPressure"),
    "DeletingNode": (CONTROL_PLANE, "deleted", "{who}: Node{n} deleted by the cloud controller manager"),
    "EvictionThresholdMet": (CONTROL_PLANE, "noticed", "the kubelet{n} on {who} hit{s} an eviction threshold"),
    "ImageGarbageCollected": (CONTROL_PLANE, "event", "the kubelet{n} on {who} garbage-collect{s} images"),
    "SystemOOM": (TRUTH, "dead", "{who} run{s} out of memory and invoke{s} the OOM killer"),
    "ServerExited": (TRUTH, "dead", "the K3s server{n} on {who} exit{s} because etcd cannot write"),
    "LeaderElectionLost": (
        CONTROL_PLANE,
        "operation",
        "{who} lose{s} leadership and cannot regain it: {message}",
    ),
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


def belief(scene: Scene) -> Iterator[Entry]:
    """Nodes that count as NotReady or as Ready again, and their NoExecute taints."""
    changes, down = scene.timeline.changes("node_ready"), scene.timeline.changes("node_down")
    times, nodes, ready = changes.times_s, changes.rows, changes.values == READY
    before = dict.fromkeys(range(len(scene.state.nodes)), True)
    turned = []
    for row in range(len(times)):
        node = int(nodes[row])
        turned.append(times[row] > 0 and bool(ready[row]) != before[node])
        before[node] = bool(ready[row])
    for good, event in ((False, "noticed"), (True, "returned")):
        mine = np.flatnonzero(np.array(turned, bool) & (ready == good))
        for first, past in zip(*bursts(times[mine], GAP_S), strict=True):
            rows = mine[first:past]
            since = [_since(*down.of(int(nodes[row])), float(times[row]), up=good) for row in rows]
            yield _turned(scene, times[rows].tolist(), nodes[rows].tolist(), since, event)
    yield from _tainted(scene)


def _turned(scene: Scene, times: list[float], nodes: list[int], since: Sequence[float | None], event: str) -> Entry:
    names = scene.node_names(nodes)
    one = len(names) == 1
    after = [t - s for t, s in zip(times, since, strict=True) if s is not None and t >= s]
    said = f"{'is' if one else 'are'} marked {'NotReady' if event == 'noticed' else 'Ready again'}"
    late = f", {human_duration(max(after))} after the failure" if after else ""
    unready = scene.happened["unready"]
    if event == "noticed":
        near = (unready.times_s >= times[0]) & (unready.times_s <= times[-1] + 1.0) & np.isin(unready.nodes, nodes)
        mine = unready[near]
        marked = f", along with {counted(len(mine), 'pod')}" if len(mine) else ""
        sentence = f"{listed(names)} {said}{late}{marked}"
        services = scene.services_of(mine.pods)
        objects = scene.objects(mine)
    else:
        sentence, services, objects = f"{listed(names)} {said}", (), ()
    objects = (*(("Node", name, name, "") for name in names), *objects)
    return Entry(times[0], CONTROL_PLANE, event, listed(names), sentence, times[-1], len(names), objects, services)


def _since(times: np.ndarray, values: np.ndarray, until_s: float, *, up: bool) -> float | None:
    """When the node last went down (or came up) before *until_s*."""
    begun, _ = runs((values == 0) if up else (values > 0))
    begins = [float(times[i]) for i in begun if 0 < times[i] <= until_s]
    return begins[-1] if begins else None


def _tainted(scene: Scene) -> Iterator[Entry]:
    """NoExecute taints as they are put: from then on tolerations run out."""
    put: list[tuple[float, str, str]] = []
    for level in scene.timeline.level_keys:
        if level[0] == "taint" and level[3] == "NoExecute":
            times, values = scene.timeline.levels(*level)
            put += [(float(t), level[1], level[2]) for t, on in zip(times, values, strict=True) if on and t > 0]
    put.sort()
    for first, past in zip(*bursts(np.array([t for t, _, _ in put]), GAP_S), strict=True):
        mine = put[first:past]
        names, keys = list(dict.fromkeys(node for _, node, _ in mine)), list(dict.fromkeys(key for _, _, key in mine))
        waits = [wait for t, node, key in mine for wait in _tolerations(scene, t, node, key)]
        said = f"{listed(names)} {'is' if len(names) == 1 else 'are'} tainted {listed(keys)}:NoExecute"
        ends = f"; {_tolerated(waits)}" if waits else ""
        objects = tuple(("Node", name, name, "") for name in names)
        yield Entry(mine[0][0], CONTROL_PLANE, "tainted", listed(names), said + ends, mine[-1][0], len(names), objects)


def _tolerations(scene: Scene, time_s: float, node: str, key: str) -> list[float]:
    """How long each pod of *node* tolerates the taint."""
    state = scene.state
    there = scene.timeline.at("pod_node", time_s) == state.node_index.get(node, PENDING - 1)
    there &= scene.timeline.at("pod_exists", time_s) > 0
    taint = (Taint(key, "", "NoExecute"),)
    return [toleration_s(state.templates[state.pod_template[pod]].tolerations, taint) for pod in np.flatnonzero(there)]


def _tolerated(waits: Sequence[float]) -> str:
    finite = [wait for wait in waits if np.isfinite(wait)]
    ever = len(waits) - len(finite)
    told, most = [], 0.0
    if finite:
        most = max(set(finite), key=lambda wait: (finite.count(wait), wait))
        count = finite.count(most)
        verb = "tolerates" if count == 1 else "tolerate"
        refusal = "does not tolerate it" if count == 1 else "do not tolerate it"
        said = f"{verb} it for {human_duration(most)}" if most > 0 else refusal
        told.append(f"{counted(count, 'pod')} {said}")
    if ever:
        whole = f"{counted(ever, 'pod')} tolerate{'s' if ever == 1 else ''} it indefinitely"
        told.append(f"{ever} indefinitely" if finite and most > 0 else whole)
    return ", ".join(told)


# ---- whether it works at all ----------------------------------------------------------------------------------------


def operation(scene: Scene, groups: Sequence[QuorumSeries]) -> Iterator[Entry]:
    """When the control plane stops and works again, and when consensus groups lose members or their majority."""
    words = {
        "etcd_quorum": ("", "etcd accepts writes again"),
        "apiserver_up": ("the API server is down", "the API server recovers"),
        "control_plane": ("the control plane is degraded", "the control plane recovers"),
    }
    told: set[tuple[float, bool]] = set()
    for name, (down, up) in words.items():
        times, values = scene.timeline.levels(name)
        for i in range(1, len(times)):
            moment = (float(times[i]), bool(values[i]))
            if bool(values[i]) != bool(values[i - 1]) and moment not in told:  # one outage is told once, by its cause
                told.add(moment)
                text = up if values[i] else down or str(etcd_reason(scene.timeline, moment[0]))
                if name == "control_plane" and not values[i]:
                    text = too_slow(scene.timeline, moment[0]) or text
                yield Entry(moment[0], CONTROL_PLANE, "operation", "", text, moment[0])
    yield from _memberships(groups)


def _memberships(groups: Sequence[QuorumSeries]) -> Iterator[Entry]:
    """Bursts of changes in membership, a sentence for all groups together."""
    points = sorted(
        (float(one.times_s[i]), number)
        for number, one in enumerate(groups)
        for i in range(1, len(one.times_s))
        if one.up[i] != one.up[i - 1]
    )
    for first, past in zip(*bursts(np.array([t for t, _ in points]), GAP_S), strict=True):
        from_s, to_s = points[first][0], points[past - 1][0]
        found = [groups[number] for number in sorted({number for _, number in points[first:past]})]
        lost, kept, whole = list[str](), list[str](), list[str]()
        for one in found:
            begins, ends = np.searchsorted(one.times_s, [from_s, to_s], side="right")
            up, fewest = int(one.up[ends - 1]), int(one.up[begins - 1 : ends].min())
            back = up == one.voters and (begins < 2 or one.up[begins - 2] < one.voters)
            held = whole if back else kept if fewest >= majority(one.voters) else lost
            held.append(f"{one.name} ({up if back else fewest} of {one.voters} up)")
        told = [f"quorum lost: {listed(lost)}"] if lost else []
        told += [f"quorum kept: {listed(kept)}"] if kept else []
        told += [f"all members up again: {listed(whole)}"] if whole else []
        names = listed([one.name for one in found])
        yield Entry(from_s, TRUTH, "quorum", names, "; ".join(told), to_s, len(found))


# ---- Events ---------------------------------------------------------------------------------------------------------


def events(scene: Scene) -> Iterator[Entry]:
    """What Events say that the columns do not; equal reasons in one burst are one entry."""
    by_reason: dict[str, list[Event]] = {}
    told: set[tuple[str, str]] = set()
    for event in scene.timeline.events:
        is_routine = event.kind in ("Job", "CronJob") and event.reason in ROUTINE
        if event.reason not in TOLD and not is_routine and (event.name, event.reason) not in told:
            if event.reason in TOLD_ONCE:
                told.add((event.name, event.reason))
            by_reason.setdefault(event.reason, []).append(event)
    for reason, found in by_reason.items():
        found.sort(key=lambda event: event.time_s)
        for first, past in zip(*bursts(np.array([event.time_s for event in found]), GAP_S), strict=True):
            yield _news(scene, reason, found[first:past])


def counted_by_kind(found: Sequence[Event]) -> str:
    """``1 node and 5 pods``: how many objects of each kind Events are about."""
    names: dict[str, set[str]] = {}
    for event in found:
        names.setdefault(event.kind.lower() if event.kind in ("Node", "Pod") else event.kind, set()).add(event.name)
    return listed([counted(len(names[kind]), kind) for kind in names])


def _news(scene: Scene, reason: str, found: Sequence[Event]) -> Entry:
    names = list(dict.fromkeys(event.name for event in found))
    tries = sum(event.count for event in found)
    from_s = found[0].time_s
    to_s = max(event.time_s if event.last_s is None else event.last_s for event in found)
    who = counted_by_kind(found) if len(names) > 2 else listed(names)
    what, event, text = NEWS.get(reason, (CONTROL_PLANE, "event", f"{reason}: {{message}} ({{who}})"))
    if (found[0].kind, reason) == ("CronJob", "FailedCreate"):
        text = "{cause} rejects Jobs of {who} (FailedCreate: {message})"
    elif (found[0].kind, reason) == ("PersistentVolumeClaim", "FailedCreate"):
        text = "{cause} rejects PVC{n} {who} ({message})"
    one = len(names) == 1
    words = {"s": "s" if one else "", "n": "" if one else "s"}
    sentence = text.format(who=who, cause=_refusal(found[0]), message=found[0].message, **words)
    if found[0].repeats and tries > len(names):
        sentence += f", {tries} attempts in {human_duration(to_s - from_s)}"
    sentence += _why(found) if reason in WITH_MESSAGE else ""
    objects = tuple((e.kind, e.name, "", e.message) for e in found)
    services = scene.services_of_objects(found[0].kind, tuple(names))
    return Entry(from_s, what, event, listed(names), sentence, to_s, tries, objects, services)


def _why(found: Sequence[Event]) -> str:
    """The message that most of *found* have, to end a sentence; without what preemption says of each node."""
    messages = Counter(
        Reason.unschedulable(event.fit_error).text(brief=True) if event.fit_error else event.message.rstrip(".")
        for event in found
    )
    message = messages.most_common(1)[0][0]
    is_of_one = len(messages) == 1 or len({event.name for event in found}) == 1
    return f"{':' if is_of_one else '; for example:'} {message}" if message and message != NO_REGISTRY else ""


def _refusal(event: Event) -> str:
    """Who refuses, in the vocabulary of causes."""
    if event.reason not in NOT_CREATED:
        return ""
    reason = admission_reason(event.message, event.denial)
    if reason.cause is Cause.WEBHOOK:
        return f"webhook {reason.object}"
    return "a ResourceQuota" if reason.cause is Cause.QUOTA else "admission"
