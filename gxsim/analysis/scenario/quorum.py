"""``gxsim quorum``: the failure tolerance and latency of each consensus group, without any fault."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from gxsim.analysis.core.case import Input, resolve_case
from gxsim.analysis.core.initial_state import build_initial_state, tie_breaker
from gxsim.analysis.core.input_summary import InputSummary, summarise_input
from gxsim.analysis.core.result import CommandResult, tables_by_name
from gxsim.analysis.core.verdict import Verdict, derive_verdict
from gxsim.analysis.scenario.quorum_tables import (
    CONSENSUS_GROUPS,
    FAILOVER,
    MODELLED,
    ROUND_TRIPS,
    DetectedGroup,
    failover_table,
    group_table,
    latency_table,
    round_trip_table,
    subset_table,
)
from gxsim.errors import ScenarioError
from gxsim.kube.state import PENDING, ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.model.spec.model import Network
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.dependencies.graph import GROUP, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_stores
from gxsim.simulation.dependencies.policy_denials import PolicyDenials
from gxsim.simulation.dependencies.voter_links import largest_connected_part, members_under_policies
from gxsim.simulation.raft.members import Members
from gxsim.simulation.results.denied_connections import CONSENSUS, denied_connection_table
from gxsim.simulation.results.scope import resolve_scope
from gxsim.util.kernels.pairs import GroupedMatrix
from gxsim.util.rng import Streams

ROUND_TRIPS_S = {"1ms": 0.001, "5ms": 0.005}
TRIALS = 20_000  # 200 of these lie beyond the 99th percentile


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumAnswer(CommandResult):
    """The result of ``quorum``: ``tables`` on the consensus groups at time 0."""

    case: Case
    tables: Mapping[str, Table] = field()
    beginning: InputSummary

    @property
    def verdict(self) -> Verdict:
        """An outage without quorum, DEGRADED with a member down, and AT_RISK if one node failure can stop a group."""
        groups = list(self.tables["consensus_groups"].rows())
        if any(group["tolerates_members"] < 0 for group in groups):
            return Verdict.PERMANENT_OUTAGE
        denials = self.tables.get("refused_connections")
        return derive_verdict(
            is_degraded=any(group["up"] < group["members"] for group in groups),
            is_at_risk=any(group["tolerates_nodes"] == 0 for group in groups),
            has_warnings=denials is not None and any(denials.columns["is_certain"]),
        )


def quorum(case: Input, *, seed: int | None = None, namespace: str = "", autoscaling: bool = True) -> QuorumAnswer:
    """Report the failures that each consensus group tolerates, its failover time and its commit latency.

    The groups are those of the Model, and datastores that are recognised by their images. No fault is injected.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The cluster, optionally with a Model.
    seed : int, optional
        The random seed for placement and elections.
    namespace : str, optional
        Report only the groups with members in this namespace, and cluster-wide ones such as etcd.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    QuorumAnswer
        Its table ``consensus_groups`` has one row per group.

    Raises
    ------
    ScenarioError
        If the cluster has no consensus group.

    Examples
    --------
    >>> groups = gxsim.quorum("gx/node-loss").tables["consensus_groups"]
    >>> {row["group"]: row["tolerates_members"] for row in groups.rows()}
    {'orderers': 2, 'etcd': 1}
    """
    case = resolve_case(case, autoscaling=autoscaling).with_seed(seed)
    case.check_names()
    streams = Streams(case.scenario.seed)
    state, _ = build_initial_state(case, case.placement, tie_breaker(case, streams))
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(0.0)
    all_groups = [members_under_policies(timeline, group) for group in case.model.consensus_groups]
    groups = [group for group in all_groups if group.names]
    health = Health(timeline, case.model)
    detected = list(_detect_groups(health))
    if not groups and not detected:
        problem = "no node runs etcd, and no known store has a quorum; select other groups' pods in a Model"
        raise ScenarioError("model.consensusGroups", problem)
    scope = resolve_scope(case, namespace)
    scope.check_has_any(GROUP, [*(group.group.name for group in groups), *(group.name for group in detected)])
    with case.located():
        delays_s = delays_by_region(case.model.network, state.nodes)
        failovers = FAILOVER.deferred(lambda: failover_table(groups, delays_s, streams, trials=TRIALS))
        tables = tables_by_name(*static_quorum_tables(case, state, groups, streams, detected), failovers)
    summary = summarise_input(case, state)
    if PolicyDenials(timeline):
        voter_links = health.intrinsic.voter_links
        denied = [connection for links in voter_links.values() for connection in links.denied_connections()]
        tables |= tables_by_name(denied_connection_table({CONSENSUS: denied}, math.inf, case.file_names))
        summary = summary.with_notes(note for group, links in voter_links.items() for note in links.notes(group.key))
    return QuorumAnswer(case=case, tables=scope.filter_tables(tables), beginning=summary)


def _detect_groups(health: Health) -> Iterator[DetectedGroup]:
    """Yield the datastores with a quorum that the Model does not list."""
    state, configured = health.timeline.state, {group.name for group in health.model.consensus_groups}
    for store, name in evaluated_stores(health):
        vertex = group_vertex(name)
        if name in configured or not (size := health.intrinsic.votes(vertex).members):
            continue
        if vertex in health.intrinsic.groups:
            voters = health.intrinsic.members(vertex)
            yield DetectedGroup(name, store.kind, voters.names, voters.node[0], voters.up[0])
            continue
        is_up = state.pod_ready & state.pod_serving & ~state.pod_terminating
        active = (pod for pod in health.intrinsic.pods(vertex) if state.pod_active[pod])
        pods = np.array(sorted(active, key=lambda pod: (not is_up[pod], state.pod_names[pod]))[:size], np.intp)
        up = is_up[pods]
        if (links := health.intrinsic.voter_links.get(vertex)) and links.has_denials:
            up = largest_connected_part(up[None], links.passes(pods, 0.0)[None])[0]
        missing = size - len(pods)
        names = (*(state.pod_names[pod] for pod in pods), *(f"missing-{index + 1}" for index in range(missing)))
        nodes = np.pad(state.pod_node[pods], (0, missing), constant_values=PENDING)
        yield DetectedGroup(
            name, store.kind, names, nodes, np.pad(up, (0, missing)), health.intrinsic.votes(vertex).quorum
        )


def static_quorum_tables(
    case: Case, state: ClusterState, groups: Sequence[Members], streams: Streams, detected: Sequence[DetectedGroup] = ()
) -> list[Table]:
    """Build the tables that depend only on where the members of *groups* run at time 0.

    *detected* adds the datastores with a quorum that the Model does not list. Elections are simulated when their table
    is first read.
    """
    delays_s = delays_by_region(case.model.network, state.nodes)
    has_network = case.model.network is not None
    networks = _comparison_networks(case.model.network, state, delays_s)
    return [
        CONSENSUS_GROUPS.deferred(lambda: group_table(groups, delays_s, streams, detected, has_network=has_network)),
        subset_table(groups, [node.name for node in state.nodes], detected),
        latency_table(groups, delays_s, has_network=has_network),
        ROUND_TRIPS.deferred(lambda: round_trip_table(groups, networks, streams, has_network=has_network)),
    ]


def _comparison_networks(
    network: Network | None, state: ClusterState, delays_s: GroupedMatrix
) -> dict[str, GroupedMatrix]:
    """Return the node delays to compare, by name: the Model's, fixed round trips, and its other delay source."""
    same_s = network.same_node_delay_s if network else 0.0
    networks = {MODELLED: delays_s}
    for name, trip_s in ROUND_TRIPS_S.items():
        networks[name] = GroupedMatrix(np.zeros(len(state.nodes), np.intp), np.array([[trip_s / 2]]), same_s)
    if network and network.links:
        other = {"links": "distance", "distance": "links"}[network.delays]
        networks[f"by {other}"] = delays_by_region(replace(network, delays=other), state.nodes)
    return networks
