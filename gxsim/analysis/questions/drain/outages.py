"""Report the outages and affected pods of a drain or an upgrade, as result tables."""

import math
from collections.abc import Iterable, Mapping, Sequence
from typing import Annotated, Any

import numpy as np
from msgspec import Struct, field

from gxsim.analysis.questions.drain.blockers import (
    HOST_PATH,
    Obstacle,
)
from gxsim.analysis.questions.drain.downtime import DowntimeRange, QuorumDowntime, ServiceDowntime
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes, service_pod_mask
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_groups
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES
from gxsim.simulation.dependencies.quorum_stores import find_quorum_stores, member_count

GIVEN_BY = ("gxsim drain", "gxsim drain --all")
PDB, PROBE = "PodDisruptionBudget", "readinessProbe"  # with both, a drain waits for a group's members
# The columns that both tables have.
Away = Annotated[float, "Total downtime, without waits for blocked drains; inf if it is permanent", "Downtime"]
FastestAway = Annotated[float, "Minimum away_s over all pod timings and seeds; inf: it never recovers"]
SlowestAway = Annotated[float, "Maximum away_s; inf: it may not recover"]
TargetedAway = Annotated[float, "The same without assumed pod timings, which recovery targets judge"]
RunsAway = Annotated[int, "Runs that have an outage"]
OutageCount = Annotated[int, "Number of outages", "Outages"]
UpgradedNodes = Annotated[tuple[str, ...], "Nodes being upgraded when the outages start", "While upgrading"]
AllNodes = Annotated[tuple[str, ...], "The same over all pod timings and seeds"]
BlockedNodes = Annotated[tuple[str, ...], "Nodes whose blocked drains prolong an outage"]
Lasts = Annotated[bool, "Whether it is still down at the end"]


class ServiceAwayRow(Row, frozen=True):
    """Services that go down or may go down during the drain or upgrade, directly or through a dependency."""

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    state: Annotated[str, "Its worst state: may fail or fails", "State"]
    away_s: Away
    fastest_away_s: FastestAway
    slowest_away_s: SlowestAway
    targeted_away_s: TargetedAway
    runs_away: RunsAway
    outages: OutageCount
    nodes: UpgradedNodes
    all_nodes: AllNodes
    blocked_nodes: BlockedNodes
    lasts: Lasts
    needs: Annotated[str, "Failed dependency, if any, as namespace/Kind/name"]
    why: Annotated[str, "Explanation of the cause", "Why"]
    first_cause: Annotated[str, "Root cause, as namespace/Kind/name", "Root cause"]
    may_fail_s: Annotated[float, "Maximum further time for which it may be down; inf: without end"]


class UpgradeQuorumRow(Row, frozen=True):
    """Time without quorum of each consensus group and datastore, and any downtime of the API server."""

    group: Annotated[str, "Name of the group, namespace and name of the store, or API server", "Group"]
    members: Annotated[int | None, "Voting members; empty for the API server", "Members"]
    needed: Annotated[int | None, "Members needed for quorum", "Needed"]
    fewest_up: Annotated[int | None, "Minimum number of members up", "Fewest up"]
    lowest_up: Annotated[int | None, "The same over all pod timings and seeds"]
    away_s: Away
    fastest_away_s: FastestAway
    slowest_away_s: SlowestAway
    targeted_away_s: TargetedAway
    runs_away: RunsAway
    outages: OutageCount
    nodes: UpgradedNodes
    all_nodes: AllNodes
    blocked_nodes: BlockedNodes
    lasts: Lasts
    never_had_majority: Annotated[bool, "Whether it had no quorum even before the drain"]


SERVICES_AWAY = TableSchema.of(ServiceAwayRow, "services_away", given_by=GIVEN_BY)
QUORUMS = TableSchema.of(UpgradeQuorumRow, "upgrade_quorums", given_by=GIVEN_BY)


def is_data_lost(state: ClusterState, obstacle: Obstacle) -> bool:
    """Return True if *obstacle* is the hostPath of an unreplicated database without a persistent PVC.

    Any other hostPath may hold a cache or a copy, and an emptyDir is declared to be temporary.
    """
    if obstacle.cause != HOST_PATH:
        return False
    for pod in pods_on_nodes(state, [state.node_index[obstacle.node]]):
        if state.pod_key(pod) == obstacle.pod:
            return is_unreplicated_database(state, pod) and not state.template_of(pod).persistent_claims
    return False


def is_unreplicated_database(state: ClusterState, pod: int) -> bool:
    """Return True if *pod* is the only member of a known datastore."""
    if not keeps_data(state.template_of(pod)):
        return False
    if (owner := pod_top_owner(state, pod)) == NO_OWNER:
        return True
    # A datastore may have one workload per member.
    members = (member_count(state, store) for store in find_quorum_stores(state) if owner in store.voters)
    return next(members, state.owners[owner].replicas) == 1


def build_services_table(services: Iterable[ServiceDowntime]) -> Table[ServiceAwayRow]:
    return SERVICES_AWAY.build(
        ServiceAwayRow(
            service=service.name,
            state=STATES[FAILS if service.is_certain else MAY_FAIL],
            **_tabulate_downtime(service.downtime),
            needs=service.needs,
            why=service.why,
            first_cause=service.first_cause,
            may_fail_s=service.at_risk_s,
        )
        for service in services
    )


def build_quorums_table(groups: Iterable[QuorumDowntime]) -> Table[UpgradeQuorumRow]:
    return QUORUMS.build(
        UpgradeQuorumRow(
            group=group.name,
            members=group.members,
            needed=group.needed,
            fewest_up=group.fewest_up,
            lowest_up=group.lowest_up,
            **_tabulate_downtime(group.downtime),
            never_had_majority=group.never_had_majority,
        )
        for group in groups
    )


def _tabulate_downtime(downtime: DowntimeRange) -> dict[str, Any]:
    """Return the cells that both tables have."""
    return {
        "away_s": math.inf if downtime.is_permanent else downtime.total_s,
        "fastest_away_s": downtime.fastest_s,
        "slowest_away_s": downtime.slowest_s,
        "targeted_away_s": downtime.targeted_s,
        "runs_away": downtime.runs,
        "outages": downtime.outages,
        "nodes": downtime.nodes,
        "all_nodes": downtime.all_nodes,
        "blocked_nodes": downtime.blocked_nodes,
        "lasts": downtime.is_permanent,
    }


def find_missing_safeguards(health: Health) -> dict[str, tuple[str, ...]]:
    """Return, for each consensus group, the safeguards (PDB, readiness probe) that at least one member pod lacks.

    Static pods need neither.
    """
    state, missing = health.timeline.state, dict[str, tuple[str, ...]]()
    for name, _ in evaluated_groups(health):
        pods = [pod for pod in health.intrinsic.pods(group_vertex(name)) if not state.pod_static[pod]]
        templates = (state.template_of(pod) for pod in pods)
        is_present = {
            PDB: all(pdbs_for_pod(state, pod) for pod in pods),
            PROBE: all(any(container.readiness_probe for container in template.containers) for template in templates),
        }
        missing[name] = tuple(safeguard for safeguard in is_present if not is_present[safeguard])
    return missing


class AffectedPods(Struct, frozen=True):
    """Links from a plan's pods to their workloads and Services. All names are ``namespace/name``."""

    workloads: Mapping[str, str] = field(default_factory=dict)  # by pod
    endpoints: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # by Service: its ready pods at the start


def find_affected_pods(
    start: ClusterState, end: ClusterState, services: Table[ServiceAwayRow], obstacles: Sequence[Obstacle]
) -> AffectedPods:
    """Link the pods of the *obstacles* and *services* of a drain to their workloads and Services.

    *start* and *end* are the cluster before and after the drain.
    """
    pods, names = {obstacle.pod for obstacle in obstacles}, {service.service for service in services.records()}
    keys = map(end.pod_key, range(len(end.pod_names)) if pods else ())
    is_ready = start.pod_active & start.pod_ready
    return AffectedPods(
        workloads={key: pod_workload_key(end, pod) for pod, key in enumerate(keys) if key in pods},
        endpoints={
            service.key: tuple(map(start.pod_key, np.flatnonzero(service_pod_mask(start, service) & is_ready).tolist()))
            for service in start.cluster.services
            if service.key in names
        },
    )
