"""Faults that slow things down: what each affected, and what a run plays of it and what it leaves out."""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from gxsim.kube.state import ClusterState
from gxsim.kube.state.degradation import (
    BANDWIDTH,
    CLOCK_SKEW,
    CPU_STRESS,
    DELAY,
    DISK_SLOW,
    LINK_ACTIONS,
    LOSS,
    PARTITION,
    Degradation,
    Ends,
)
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.spec.fault import Effect
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.stores import store_names
from gxsim.simulation.raft.conditions import FELT
from gxsim.simulation.raft.leaderless import LASTING_TIMEOUTS, LEADERLESS
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.raft.profiles import assumed_timeout
from gxsim.util.kernels.intervals import at
from gxsim.util.units import human_duration, listed

OVER_QUOTA = "etcd-nospace"  # the fault of a database that has reached its quota
TOKEN_LEEWAY_S = 60.0  # go-jose DefaultLeeway, by which API servers judge the times in service account tokens
FABRIC_WINDOW_S = 900.0  # core.yaml peer.authentication.timewindow, orderer.yaml General.Authentication.TimeWindow
ETCD_WARNS_S = 1.0  # etcdserver/api/rafthttp: clock difference between peers at which etcd logs a warning

UNITS = {DELAY: "s", LOSS: "share", BANDWIDTH: "bytes/s", DISK_SLOW: "s", CPU_STRESS: "cores", CLOCK_SKEW: "s"}

DEGRADATIONS = TableSchema(
    "degradations",
    "Network, disk, CPU and clock faults, with their targets, size and timing. Faults on the same target add up",
    (
        Column("fault", str, "Name of the fault in the scenario"),
        Column("action", str, "Fault action, such as delay"),
        Column("at", str, "Affected nodes and pods", "At"),
        Column("towards", str, "Other ends of the affected links; empty except for network faults"),
        Column("direction", str, "Affected direction of traffic: to, from or both"),
        Column(
            "amount",
            float,
            "One-way delay, delay per write, clock offset or other size of the fault; empty for a partition",
        ),
        Column("unit", str, "Unit of the amount: s, share, bytes/s or cores"),
        Column("from_s", float, "Start of the fault", "From"),
        Column("to_s", float, "End of the interval, or of the run", "To"),
    ),
)


def degradation_table(timeline: Timeline) -> Table:
    """One row per degradation that began before the horizon."""
    state = timeline.state
    return DEGRADATIONS.table(
        {
            "fault": fault.fault,
            "action": fault.action,
            "at": ", ".join(names_of(state, fault.near)),
            "towards": ", ".join(other_ends(state, fault)),
            "direction": fault.direction if fault.action in LINK_ACTIONS else "",
            "amount": None if fault.action == PARTITION else float(fault.amount),
            "unit": UNITS.get(fault.action, ""),
            "from_s": float(fault.begin_s),
            "to_s": min(float(fault.end_s), timeline.horizon_s),
        }
        for fault in timeline.degradations
    )


def other_ends(state: ClusterState, fault: Degradation) -> list[str]:
    """The other ends of the links that *fault* acts on; none where it is not about links."""
    if fault.action not in LINK_ACTIONS:
        return []
    return ["everything else"] if fault.far is None else names_of(state, fault.far)


def names_of(state: ClusterState, ends: Ends) -> list[str]:
    """The names of nodes and pods at an end of links."""
    return [*(state.nodes[node].name for node in ends.nodes), *(state.pod_key(pod) for pod in ends.pods)]


def caveats(timeline: Timeline, model: Model, data_plane: Sequence[str]) -> tuple[str, ...]:
    """What the run plays of the degradations it met and what it leaves out, one sentence each; none without any."""
    met = {action: [d for d in timeline.degradations if d.action == action] for action in CAVEATS}
    caveats = [tell(met[action], model, "traffic" in data_plane) for action, tell in CAVEATS.items() if met[action]]
    actions = {event.action for event in timeline.fault_events if event.effect is Effect.STOPS_ETCD}
    caveats += [OF_QUOTA if action == OVER_QUOTA else OF_QUORUM_LOSS for action in sorted(actions)]
    caveats += [
        _of_slow_etcd(timeline, model),
        _of_lost_voters(timeline),
        _of_reinstalls(timeline),
        *_of_elections(timeline, model),
    ]
    caveats += [empty_disks(timeline, model)]
    caveats += [assumed_timeout(group) for group in model.consensus_groups]
    return tuple(filter(None, caveats))


def too_slow(timeline: Timeline, time_s: float) -> str:
    """That the control plane has given up on the disks of etcd at *time_s*; empty where it has not."""
    if not at(*timeline.levels("etcd_too_slow"), time_s, 0.0):
        return ""
    commit = human_duration(float(at(*timeline.levels("etcd_commit_s"), time_s, 0.0)))
    leaderless = at(*timeline.levels("etcd_keeps_no_leader"), time_s, 0.0)
    so = "longer than its election timeout, so it has no stable leader" if leaderless else "so requests time out"
    return f"etcd writes take {commit}, {so}; no pod is evicted or scheduled"


OF_QUORUM_LOSS = (
    "quorum-loss makes etcd unavailable without stopping its members, so the quorum table does not show it."
)
OF_QUOTA = (
    "Over its quota, etcd keeps quorum and serves reads and deletes. Until the alarm is disarmed, no Lease is "
    "renewed and no pod is created, scheduled or deleted."
)


def _of_slow_etcd(timeline: Timeline, model: Model) -> str:
    worst_s = float(timeline.levels("etcd_commit_s")[1].max(initial=0.0))
    if not worst_s:
        return ""
    leaders = (
        f"Above {human_duration(model.control_plane.lease_timeout_s)}, the controller manager and scheduler lose "
        "leadership until the fault ends. "
    )
    return (
        f"etcd writes take up to {human_duration(worst_s)}. "
        f"{leaders if model.control_plane.leader_election else ''}Above "
        f"{human_duration(model.kubelet.status_period_s)}, nodes miss their Lease renewals and are marked Unknown. "
        "Writes fail above the election timeout (with CheckQuorum), and always above 5s plus two election "
        "timeouts. Smaller delays only slow down pod creation, binding and readiness."
    )


def _of_elections(timeline: Timeline, model: Model) -> Iterator[str]:
    """What the graph and the clock do not take from the elections."""
    if any(key[0] == LEADERLESS for key in timeline.level_keys):
        yield (
            f"A consensus group counts as down in write gaps of at least {LASTING_TIMEOUTS} election timeouts. "
            "Probes and the control plane react to slow disks and lost quorum, but not to slow or lossy links."
        )
    unplayed = store_names(timeline.state, model) if any(d.action in FELT for d in timeline.degradations) else []
    if unplayed:
        yield (
            f"Leader elections of {listed(unplayed)} are not simulated. Add the group to consensusGroups to see "
            "whether slow disks or links cost it its leader."
        )


def empty_disks(timeline: Timeline, model: Model) -> str:
    """That the disks of the run are taken to be empty; nothing where none matters, or *model* says what is on them."""
    if model.growth or model.host_growth or not any(key[0] == "disk_used" for key in timeline.level_keys):
        return ""
    return "Disks are assumed to start empty. Set hostGrowth to model their usage."


def _of_lost_voters(timeline: Timeline) -> str:
    groups = sorted({event.related for event in timeline.events if event.reason == VOTER_LOST})
    if not groups:
        return ""
    of_nodes = any(event.reason == VOTER_LOST and event.kind == "Node" for event in timeline.events)
    return (
        f"A member of {listed(groups)} that loses its Raft log cannot vote until it is removed and re-added. The "
        "log is assumed to be on the pod's most durable volume. If members rejoin automatically, set rejoinsEmpty: "
        f"true{' (or rejoinsEtcd: true on node-reinstall)' if of_nodes else ''}."
    )


def _of_reinstalls(timeline: Timeline) -> str:
    disks = timeline.state.records.take(LostDisks)
    if not disks.reinstalls:
        return ""
    claims = sorted({lost.claim for lost in disks.volumes.values() if lost.is_assumed and lost.claim})
    types = (
        f" The volumes of {listed(claims, 3)} are assumed to be local PVs (the K3s default), which fail to mount "
        "without their directory. With defaultVolumeType: hostPath they would start empty."
    )
    return (
        "A reinstalled node is assumed to keep its labels, taints and static pods. Its data is not "
        f"restored.{types if claims else ''}"
    )


UNPLAYED = " Add dataPlane: [traffic] to the scenario to simulate requests."


def _of_links(met: Sequence[Degradation], model: Model, traffic: bool) -> str:
    what = {DELAY: "Network delay", LOSS: "Packet loss", PARTITION: "A partition"}[met[0].action]
    return (
        f"{what} affects requests, node heartbeats, consensus and ledger traffic. It does not affect image pulls, "
        f"kubectl or database replication.{'' if traffic else UNPLAYED}"
    )


def _of_bandwidth(_: Sequence[Degradation], model: Model, traffic: bool) -> str:
    return f"A bandwidth limit affects only requests, each independently of the others.{'' if traffic else UNPLAYED}"


def _of_disks(_: Sequence[Degradation], model: Model, traffic: bool) -> str:
    return (
        "A slow disk delays consensus writes, and affects the control plane only if every etcd quorum includes "
        "one. It does not affect database queries, image pulls or container starts."
    )


def _of_stress(_: Sequence[Degradation], model: Model, traffic: bool) -> str:
    computing = any(station.cpu_bound for station in model.stations)
    bound = "" if computing else " The Model has none, so no request is affected."
    return f"CPU stress affects only cpuBound stations.{bound}{'' if traffic else UNPLAYED}"


def _of_clocks(met: Sequence[Degradation], model: Model, traffic: bool) -> str:
    """Elections go by the observer's own monotonic clock; stamps that others judge matter, as those of node leases."""
    worst_s = float(np.max([abs(degradation.amount) for degradation in met]))
    bounds = (
        (ETCD_WARNS_S, "etcd members log a warning"),
        (TOKEN_LEEWAY_S, "API servers reject each other's service account tokens"),
        (FABRIC_WINDOW_S, "Fabric peers and orderers reject requests from skewed clocks"),
    )
    beyond = [what for bound_s, what in bounds if worst_s > bound_s]
    stamps = f" Not simulated: at {human_duration(worst_s)} of skew, {'; '.join(beyond)}." if beyond else ""
    return (
        "A clock that jumps back by the node monitor grace period or more makes its node briefly Unknown. Leader "
        "election, Raft and Prometheus are unaffected. Expiry of certificates and DNS records is not "
        f"simulated.{stamps}"
    )


CAVEATS: dict[str, Callable[[Sequence[Degradation], Model, bool], str]] = {
    PARTITION: _of_links,
    DELAY: _of_links,
    LOSS: _of_links,
    BANDWIDTH: _of_bandwidth,
    DISK_SLOW: _of_disks,
    CPU_STRESS: _of_stress,
    CLOCK_SKEW: _of_clocks,
}
