"""``gxsim quorum``: the failure tolerance and latency of each consensus group, without any fault."""

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import numpy as np

from gxsim.analysis.core.case import Input, case_of
from gxsim.analysis.core.input_summary import Beginning, beginning
from gxsim.analysis.core.result import Answer, by_name
from gxsim.analysis.core.start import started, tie_breaker
from gxsim.analysis.scenario.quorum_tables import (
    MODELLED,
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
from gxsim.simulation.dependencies.outages import judged_stores
from gxsim.simulation.dependencies.refusals import Refusals
from gxsim.simulation.dependencies.voter_links import largest_part, linked_members
from gxsim.simulation.raft.members import Members
from gxsim.simulation.results.refused_connections import CONSENSUS, refusal_table
from gxsim.simulation.results.scope import scope_of
from gxsim.util.kernels.pairs import ByGroups
from gxsim.util.rng import Streams

ROUND_TRIPS_S = {"1ms": 0.001, "5ms": 0.005}
TRIALS = 20_000  # 200 of these lie beyond the 99th percentile


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumAnswer(Answer):
    """The result of ``quorum``: ``tables`` on the consensus groups at time 0."""

    case: Case
    tables: Mapping[str, Table] = field()
    beginning: Beginning


def quorum(case: Input, *, seed: int | None = None, namespace: str = "") -> QuorumAnswer:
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
    case = case_of(case).with_seed(seed)
    case.check_names()
    streams = Streams(case.scenario.seed)
    state, _ = started(case, case.placement, tie_breaker(case, streams))
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(0.0)
    all_groups = [linked_members(timeline, group) for group in case.model.consensus_groups]
    groups = [group for group in all_groups if group.names]
    health = Health(timeline, case.model)
    detected = list(_detect_groups(health))
    if not groups and not detected:
        raise ScenarioError("model.consensusGroups", "none matches a pod or node of this cluster; check the selectors")
    scope = scope_of(case, namespace)
    scope.check_has_any(GROUP, [*(group.group.name for group in groups), *(group.name for group in detected)])
    with case.located():
        failovers = failover_table(groups, delays_by_region(case.model.network, state.nodes), streams, trials=TRIALS)
        tables = by_name(*answers(case, state, groups, streams, detected), failovers)
    summary = beginning(case, state)
    if Refusals(timeline):
        voter_links = health.own.voter_links
        denied = [connection for links in voter_links.values() for connection in links.refused()]
        tables |= by_name(refusal_table({CONSENSUS: denied}, math.inf, case.file_names))
        summary = summary.with_notes(note for group, links in voter_links.items() for note in links.notes(group.key))
    return QuorumAnswer(case=case, tables=scope.tables(tables), beginning=summary)


def _detect_groups(health: Health) -> Iterator[DetectedGroup]:
    """Yield the datastores with a quorum that the Model does not list."""
    state, configured = health.timeline.state, {group.name for group in health.model.consensus_groups}
    for store, name in judged_stores(health):
        vertex = group_vertex(name)
        if name in configured or not (size := health.own.votes(vertex).members):
            continue
        if vertex in health.own.groups:
            voters = health.own.members(vertex)
            yield DetectedGroup(name, store.kind, voters.names, voters.node[0], voters.up[0])
            continue
        is_up = state.pod_ready & state.pod_serving & ~state.pod_terminating
        active = (pod for pod in health.own.pods(vertex) if state.pod_active[pod])
        pods = np.array(sorted(active, key=lambda pod: (not is_up[pod], state.pod_names[pod]))[:size], np.intp)
        up = is_up[pods]
        if (links := health.own.voter_links.get(vertex)) and links.are_refused:
            up = largest_part(up[None], links.passes(pods, 0.0)[None])[0]
        missing = size - len(pods)
        names = (*(state.pod_names[pod] for pod in pods), *(f"missing-{index + 1}" for index in range(missing)))
        nodes = np.pad(state.pod_node[pods], (0, missing), constant_values=PENDING)
        yield DetectedGroup(name, store.kind, names, nodes, np.pad(up, (0, missing)))


def answers(
    case: Case, state: ClusterState, groups: Sequence[Members], streams: Streams, detected: Sequence[DetectedGroup] = ()
) -> list[Table]:
    """Build the tables that depend only on where the members of *groups* run at time 0."""
    delays_s = delays_by_region(case.model.network, state.nodes)
    has_network = case.model.network is not None
    return [
        group_table(groups, delays_s, streams, detected, has_network=has_network),
        subset_table(groups, [node.name for node in state.nodes], detected),
        latency_table(groups, delays_s, has_network=has_network),
        round_trip_table(groups, _networks(case.model.network, state, delays_s), streams, has_network=has_network),
    ]


def _networks(network: Network | None, state: ClusterState, delays_s: ByGroups) -> dict[str, ByGroups]:
    """Return the node delays to compare, by name: the Model's, fixed round trips, and its other delay source."""
    same_s = network.same_node_delay_s if network else 0.0
    networks = {MODELLED: delays_s}
    for name, trip_s in ROUND_TRIPS_S.items():
        networks[name] = ByGroups(np.zeros(len(state.nodes), np.intp), np.array([[trip_s / 2]]), same_s)
    if network and network.links:
        other = {"links": "distance", "distance": "links"}[network.delays]
        networks[f"by {other}"] = delays_by_region(replace(network, delays=other), state.nodes)
    return networks
