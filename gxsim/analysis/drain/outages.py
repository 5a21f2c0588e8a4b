"""Report the outages and affected pods of a drain or an upgrade, as result tables."""

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np

from gxsim.analysis.drain.blockers import (
    HOST_PATH,
    Obstacle,
)
from gxsim.analysis.drain.downtime import DowntimeRange, QuorumDowntime, ServiceDowntime
from gxsim.analysis.fit.displaced_pods import pods_on_nodes
from gxsim.kube.controllers.disruption.pdb import pdbs_for_pod
from gxsim.kube.datastores.catalog import keeps_data
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner, pod_workload_key
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.graph import group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_groups
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, STATES
from gxsim.simulation.dependencies.quorum_stores import find_quorum_stores, member_count
from gxsim.simulation.results.health import FAILING

GIVEN_BY = ("gxsim drain", "gxsim drain --all")
PDB, PROBE = "PodDisruptionBudget", "readinessProbe"  # with both, a drain waits for a group's members
OUTAGE_COLUMNS = (
    Column("away_s", float, "Total downtime, without waits for blocked drains; inf if it is permanent", "Downtime"),
    Column("fastest_away_s", float, "Minimum away_s over all pod timings and seeds; inf: it never recovers"),
    Column("slowest_away_s", float, "Maximum away_s; inf: it may not recover"),
    Column("targeted_away_s", float, "The same without assumed pod timings, which recovery targets judge"),
    Column("runs_away", int, "Runs that have an outage"),
    Column("outages", int, "Number of outages", "Outages"),
    Column("nodes", tuple, "Nodes being upgraded when the outages start", "While upgrading"),
    Column("all_nodes", tuple, "The same over all pod timings and seeds"),
    Column("blocked_nodes", tuple, "Nodes whose blocked drains prolong an outage"),
    Column("lasts", bool, "Whether it is still down at the end"),
)
SERVICES_AWAY = TableSchema(
    "services_away",
    "Services that go down or may go down during the drain or upgrade, directly or through a dependency",
    (
        Column("service", str, "Namespace and name of the Service", "Service"),
        Column("state", str, "Its worst state: may fail or fails", "State"),
        *OUTAGE_COLUMNS,
        *(FAILING[name] for name in ("needs", "why", "first_cause")),
        Column("may_fail_s", float, "Maximum further time for which it may be down; inf: without end"),
    ),
    given_by=GIVEN_BY,
)
QUORUMS = TableSchema(
    "upgrade_quorums",
    "Time without quorum of each consensus group and datastore, and any downtime of the API server",
    (
        Column("group", str, "Name of the group, namespace and name of the store, or API server", "Group"),
        Column("members", int, "Voting members; empty for the API server", "Members"),
        Column("needed", int, "Members needed for quorum", "Needed"),
        Column("fewest_up", int, "Minimum number of members up", "Fewest up"),
        Column("lowest_up", int, "The same over all pod timings and seeds"),
        *OUTAGE_COLUMNS,
        Column("never_had_majority", bool, "Whether it had no quorum even before the drain"),
    ),
    given_by=GIVEN_BY,
)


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


def build_services_table(services: Iterable[ServiceDowntime]) -> Table:
    return SERVICES_AWAY.table(
        {
            "service": service.name,
            "state": STATES[FAILS if service.is_certain else MAY_FAIL],
            **_tabulate_downtime(service.downtime),
            "needs": service.needs,
            "why": service.why,
            "first_cause": service.first_cause,
            "may_fail_s": service.at_risk_s,
        }
        for service in services
    )


def build_quorums_table(groups: Iterable[QuorumDowntime]) -> Table:
    return QUORUMS.table(
        {
            "group": group.name,
            "members": group.members,
            "needed": group.needed,
            "fewest_up": group.fewest_up,
            "lowest_up": group.lowest_up,
            **_tabulate_downtime(group.downtime),
            "never_had_majority": group.never_had_majority,
        }
        for group in groups
    )


def _tabulate_downtime(downtime: DowntimeRange) -> dict[str, Any]:
    """Return the cells of the ``OUTAGE_COLUMNS``."""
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


@dataclass(frozen=True, slots=True)
class AffectedPods:
    """Links from a plan's pods to their workloads and Services. All names are ``namespace/name``."""

    workloads: Mapping[str, str] = field(default_factory=dict)  # by pod
    endpoints: Mapping[str, tuple[str, ...]] = field(default_factory=dict)  # by Service: its ready pods at the start


def find_affected_pods(
    start: ClusterState, end: ClusterState, services: Iterable[str], obstacles: Sequence[Obstacle]
) -> AffectedPods:
    """Link the pods of the *obstacles* and *services* of a drain to their workloads and Services.

    *start* and *end* are the cluster before and after the drain.
    """
    pods, names = {obstacle.pod for obstacle in obstacles}, set(services)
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
