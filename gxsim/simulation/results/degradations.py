"""The table of network, disk, CPU and clock faults, and caveats on which of their effects are simulated."""

from collections.abc import Iterator, Sequence
from typing import Annotated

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
    FaultTargets,
)
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.fault import FaultEffect
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.quorum_stores import unconfigured_store_names
from gxsim.simulation.raft.conditions import RAFT_FAULT_ACTIONS
from gxsim.simulation.raft.lost_voters import VOTER_LOST
from gxsim.simulation.raft.profiles import describe_assumed_timeout
from gxsim.simulation.raft.write_stalls import LEADERLESS, MIN_STALL_TIMEOUTS
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at
from gxsim.util.units import human_duration, listed

OVER_QUOTA = "etcd-nospace"  # the fault action for an etcd database at its quota
TOKEN_LEEWAY_S = 60.0  # go-jose DefaultLeeway, which API servers allow in service account tokens
FABRIC_WINDOW_S = 900.0  # core.yaml peer.authentication.timewindow, orderer.yaml General.Authentication.TimeWindow
ETCD_WARNS_S = 1.0  # etcdserver/api/rafthttp: clock difference between peers at which etcd logs a warning

UNITS = {DELAY: "s", LOSS: "share", BANDWIDTH: "bytes/s", DISK_SLOW: "s", CPU_STRESS: "cores", CLOCK_SKEW: "s"}


class DegradationRow(Row, frozen=True):
    """Network, disk, CPU and clock faults, with their targets, size and timing. Faults on the same target add up."""

    fault: Annotated[str, "Name of the fault in the scenario"]
    action: Annotated[str, "Fault action, such as delay"]
    at: Annotated[str, "Affected nodes and pods", "At"]
    towards: Annotated[str, "Other ends of the affected links; empty except for network faults"]
    direction: Annotated[str, "Affected direction of traffic: to, from or both"]
    amount: Annotated[
        float | None, "One-way delay, delay per write, clock offset or other size of the fault; empty for a partition"
    ]
    unit: Annotated[str, "Unit of the amount: s, share, bytes/s or cores"]
    from_s: Annotated[float, "Start of the fault", "From"]
    to_s: Annotated[float, "End of the interval, or of the run", "To"]


DEGRADATIONS = TableSchema.of(DegradationRow, "degradations")


def degradation_table(timeline: Timeline) -> Table[DegradationRow]:
    """Build the table ``degradations``, with one row per degradation that started during the run."""
    state = timeline.state
    return DEGRADATIONS.build(
        DegradationRow(
            fault=fault.fault,
            action=fault.action,
            at=", ".join(end_names(state, fault.near)),
            towards=", ".join(far_side_names(state, fault)),
            direction=fault.direction if fault.action in LINK_ACTIONS else "",
            amount=None if fault.action == PARTITION else float(fault.amount),
            unit=UNITS.get(fault.action, ""),
            from_s=float(fault.begin_s),
            to_s=min(float(fault.end_s), timeline.horizon_s),
        )
        for fault in timeline.degradations
    )


def far_side_names(state: ClusterState, fault: Degradation) -> list[str]:
    """Return the names of the nodes and pods at the other end of the links that *fault* affects.

    Return ``["everything else"]`` for a network fault without a ``target``, and an empty list for other kinds of fault.
    """
    if fault.action not in LINK_ACTIONS:
        return []
    return ["everything else"] if fault.far is None else end_names(state, fault.far)


def end_names(state: ClusterState, ends: FaultTargets) -> list[str]:
    """Return the names of the nodes and pods in *ends*."""
    return [*(state.nodes[node].name for node in ends.nodes), *(state.pod_key(pod) for pod in ends.pods)]


def fault_caveats(timeline: Timeline, model: Model, data_plane: Sequence[str]) -> tuple[str, ...]:
    """Return a caveat for each kind of fault in the run whose effects are only partly simulated.

    *data_plane* is the scenario's ``dataPlane`` list. Without ``traffic`` in it, some caveats suggest adding that.
    """
    by_action = group_by(timeline.degradations, lambda degradation: degradation.action)
    caveats = [_degradation_caveat(by_action[action], data_plane) for action in CAVEAT_ORDER if action in by_action]
    actions = {event.action for event in timeline.fault_events if event.effect is FaultEffect.STOPS_ETCD}
    caveats += [ETCD_QUOTA_CAVEAT if action == OVER_QUOTA else QUORUM_LOSS_CAVEAT for action in sorted(actions)]
    caveats += [
        _slow_etcd_caveat(timeline, model),
        _lost_voter_caveat(timeline),
        _reinstall_caveat(timeline),
        *_election_caveats(timeline, model),
        empty_disk_caveat(timeline, model),
        *map(describe_assumed_timeout, model.consensus_groups),
    ]
    return tuple(filter(None, caveats))


def describe_slow_etcd(timeline: Timeline, time_s: float) -> str:
    """Describe how slow etcd disks halt the control plane at *time_s*; "" if they do not."""
    if not at(*timeline.levels("etcd_too_slow"), time_s, 0.0):
        return ""
    commit = human_duration(float(at(*timeline.levels("etcd_commit_s"), time_s, 0.0)))
    leaderless = at(*timeline.levels("etcd_keeps_no_leader"), time_s, 0.0)
    consequence = (
        "longer than its election timeout, so it has no stable leader" if leaderless else "so requests time out"
    )
    return f"etcd writes take {commit}, {consequence}; no pod is evicted or scheduled"


QUORUM_LOSS_CAVEAT = (
    "quorum-loss makes etcd unavailable without stopping its members, so the quorum table does not show it."
)
ETCD_QUOTA_CAVEAT = (
    "Over its quota, etcd keeps quorum and serves reads and deletes. Until the alarm is disarmed, no Lease is "
    "renewed and no pod is created, scheduled or deleted."
)


def _slow_etcd_caveat(timeline: Timeline, model: Model) -> str:
    """Return a caveat on the effects of slow etcd writes; "" if the run has none."""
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


def _election_caveats(timeline: Timeline, model: Model) -> Iterator[str]:
    """Yield caveats on how leader elections do and do not affect the rest of the run."""
    if any(key[0] == LEADERLESS for key in timeline.level_keys):
        yield (
            f"A consensus group counts as down in write gaps of at least {MIN_STALL_TIMEOUTS} election timeouts. "
            "Probes and the control plane react to slow disks and lost quorum, but not to slow or lossy links."
        )
    unsimulated = []
    if any(d.action in RAFT_FAULT_ACTIONS for d in timeline.degradations):
        unsimulated = unconfigured_store_names(timeline.state, model)
    if unsimulated:
        yield (
            f"Leader elections of {listed(unsimulated)} are not simulated. Add the group to consensusGroups to see "
            "whether slow disks or links cost it its leader."
        )


def empty_disk_caveat(timeline: Timeline, model: Model) -> str:
    """Return the caveat that disks start empty; "" if disks did not matter or *model* gives their contents."""
    if model.growth or model.host_growth or not any(key[0] == "disk_used" for key in timeline.level_keys):
        return ""
    return "Disks are assumed to start empty. Set hostGrowth to model their usage."


def _lost_voter_caveat(timeline: Timeline) -> str:
    """Return a caveat on the assumptions about members that lose their Raft log; "" if none does."""
    groups = sorted({event.related for event in timeline.events if event.reason == VOTER_LOST})
    if not groups:
        return ""
    has_node_voters = any(event.reason == VOTER_LOST and event.kind == "Node" for event in timeline.events)
    return (
        f"A member of {listed(groups)} that loses its Raft log cannot vote until it is removed and re-added. The "
        "log is assumed to be on the pod's most durable volume. If members rejoin automatically, set rejoinsEmpty: "
        f"true{' (or rejoinsEtcd: true on node-reinstall)' if has_node_voters else ''}."
    )


def _reinstall_caveat(timeline: Timeline) -> str:
    """Return a caveat on what a reinstalled node is assumed to keep; "" if no node is reinstalled."""
    disks = timeline.state.records.get_or_create(LostDisks)
    if not disks.reinstalls:
        return ""
    pvcs = sorted({lost.claim for lost in disks.volumes.values() if lost.is_assumed and lost.claim})
    types = (
        f" The volumes of {listed(pvcs, 3)} are assumed to be local PVs (the K3s default), which fail to mount "
        "without their directory. With defaultVolumeType: hostPath they would start empty."
    )
    return (
        "A reinstalled node is assumed to keep its labels, taints and static pods. A store stays "
        f"empty until a replica or a restore operation fills it.{types if pvcs else ''}"
    )


CAVEAT_ORDER = (PARTITION, DELAY, LOSS, BANDWIDTH, DISK_SLOW, CPU_STRESS, CLOCK_SKEW)
ENABLE_TRAFFIC_HINT = " Add dataPlane: [traffic] to the scenario to simulate requests."


def _degradation_caveat(faults: Sequence[Degradation], data_plane: Sequence[str]) -> str:
    """Return the caveat for *faults*, which all have the same action."""
    action, hint = faults[0].action, "" if "traffic" in data_plane else ENABLE_TRAFFIC_HINT
    if action == CLOCK_SKEW:
        return _clock_skew_caveat(faults)
    if action == DISK_SLOW:
        return (
            "A slow disk delays consensus writes, and affects the control plane only if every etcd quorum includes "
            "one. It does not affect database queries, image pulls or container starts."
        )
    if action == BANDWIDTH:
        return f"A bandwidth limit affects only requests, each independently of the others.{hint}"
    if action == CPU_STRESS:
        return f"CPU stress delays only requests whose CPU time is known, from cpuTime, cpuBound or usage.{hint}"
    subject = {DELAY: "Network delay", LOSS: "Packet loss", PARTITION: "A partition"}[action]
    return (
        f"{subject} affects requests, node heartbeats, consensus and ledger traffic. It does not affect image pulls, "
        f"kubectl or database replication.{hint}"
    )


def _clock_skew_caveat(faults: Sequence[Degradation]) -> str:
    """Return the caveat for clock skew. Elections use monotonic clocks, so only timestamps that others check matter."""
    worst_s = float(np.max([abs(degradation.amount) for degradation in faults]))
    bounds = (
        (ETCD_WARNS_S, "etcd members log a warning"),
        (TOKEN_LEEWAY_S, "API servers reject each other's service account tokens"),
        (FABRIC_WINDOW_S, "Fabric peers and orderers reject requests from skewed clocks"),
    )
    effects = [effect for bound_s, effect in bounds if worst_s > bound_s]
    stamps = f" Not simulated: at {human_duration(worst_s)} of skew, {'; '.join(effects)}." if effects else ""
    return (
        "A clock that jumps back by the node monitor grace period or more makes its node briefly Unknown. Leader "
        "election, Raft and Prometheus are unaffected. Expiry of certificates and DNS records is not "
        f"simulated.{stamps}"
    )
