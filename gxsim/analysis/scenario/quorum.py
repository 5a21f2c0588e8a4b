"""What the consensus groups of a case can survive, and how fast they are, before anything goes wrong."""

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
TRIALS = 20_000  # the 99 % quantile from 200 of them


@dataclass(frozen=True, slots=True, kw_only=True)
class QuorumAnswer(Answer):
    """``tables`` about the consensus groups of ``case`` when its clock starts."""

    case: Case
    tables: Mapping[str, Table] = field()
    beginning: Beginning


def quorum(case: Input, *, seed: int | None = None, namespace: str = "") -> QuorumAnswer:
    """What each consensus group of *case* may lose, how long a failover takes, and what distance costs a write.

    Nothing has gone wrong yet. With *namespace* only groups with members in it count, and those of nodes or of the
    control plane. Raises ScenarioError where there is no group.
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
    at_first = beginning(case, state)
    if Refusals(timeline):
        own = health.own.voter_links
        refused = [one for links in own.values() for one in links.refused()]
        tables |= by_name(refusal_table({CONSENSUS: refused}, math.inf, case.file_names))
        at_first = at_first.with_notes(note for group, links in own.items() for note in links.notes(group.key))
    return QuorumAnswer(case=case, tables=scope.tables(tables), beginning=at_first)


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
    """What does not depend on what goes wrong: tables about *groups* as they are placed when the clock starts."""
    delays_s = delays_by_region(case.model.network, state.nodes)
    has_network = case.model.network is not None
    return [
        group_table(groups, delays_s, streams, detected, has_network=has_network),
        subset_table(groups, [node.name for node in state.nodes], detected),
        latency_table(groups, delays_s, has_network=has_network),
        round_trip_table(groups, _networks(case.model.network, state, delays_s), streams, has_network=has_network),
    ]


def _networks(network: Network | None, state: ClusterState, delays_s: ByGroups) -> dict[str, ByGroups]:
    """(nodes, nodes) delays of the model, of a few milliseconds, and of the other figure that the model has."""
    same_s = network.same_node_delay_s if network else 0.0
    networks = {MODELLED: delays_s}
    for name, trip_s in ROUND_TRIPS_S.items():
        networks[name] = ByGroups(np.zeros(len(state.nodes), np.intp), np.array([[trip_s / 2]]), same_s)
    if network and network.links:
        other = {"links": "distance", "distance": "links"}[network.delays]
        networks[f"by {other}"] = delays_by_region(replace(network, delays=other), state.nodes)
    return networks
