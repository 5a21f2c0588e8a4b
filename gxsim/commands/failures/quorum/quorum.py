"""``gxsim quorum``: the failure tolerance and latency of each consensus group."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import tabulate_fixes
from gxsim.analysis.base.result import tables_by_name
from gxsim.analysis.base.runs.failures import Failure, list_failure_domains, node_failures
from gxsim.analysis.base.runs.runner import RunSpec, SimulationStart, simulate_failures
from gxsim.analysis.base.state.initial_state import build_initial_state, tie_breaker
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.find_impacts import denial_impact, filter_impacts, outage_impacts
from gxsim.analysis.failures.outage.impact import Impact, sort_impacts
from gxsim.analysis.failures.outage.quorum_domains import Voters, find_quorum_risks, follow_voters, list_initial_voters
from gxsim.analysis.failures.outage.slow_etcd import find_slow_etcd
from gxsim.analysis.inputs.case import Input, resolve_case
from gxsim.analysis.inputs.gap_needs import list_gap_needs
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes, with_nodes_assumed
from gxsim.analysis.inputs.gaps.gaps import touches_of_node_failures
from gxsim.analysis.inputs.input_summary import InputSummary, summarise_input
from gxsim.analysis.questions.scenario.quorum_tables import (
    FAILOVER,
    DetectedGroup,
    domain_table,
    failover_table,
    static_quorum_tables,
    worst_moment_table,
)
from gxsim.commands.failures.quorum.fixes import find_fixes
from gxsim.commands.failures.quorum.result import QuorumAnswer
from gxsim.errors import ScenarioError
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.loader.load_options import LoadOptions
from gxsim.model.base.model_options import ADD_GROUP
from gxsim.model.base.notes import Action, GapReason
from gxsim.model.spec.fault import FaultEffect
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import evaluated_groups, evaluated_stores, find_outages
from gxsim.simulation.dependencies.policy_denials import PolicyDenials
from gxsim.simulation.dependencies.voter_links import members_under_policies
from gxsim.simulation.raft.members import Members
from gxsim.simulation.results.denied_connections import CONSENSUS, denied_connection_table
from gxsim.simulation.results.scope import resolve_scope
from gxsim.util.rng import Streams

TRIALS = 20_000  # 200 of these lie beyond the 99th percentile


def quorum(case: Input, *, seed: int | None = None, namespace: str = "", autoscaling: bool = True) -> QuorumAnswer:
    """Report the failures that each consensus group tolerates, its failover time and its commit latency.

    The groups are those of the Model, and datastores that are recognised by their images.
    If the Scenario has faults, they are simulated, and the verdict is that of the worst moment.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The cluster, optionally with a Model. Without nodes, three ample zones are assumed.
    seed : int, optional
        The random seed for placement and elections.
    namespace : str, optional
        Report only the groups with members in this namespace, and cluster-wide ones such as etcd.
    autoscaling : bool, default True
        Let node pools add and replace nodes. With False, the cluster has a fixed size.

    Returns
    -------
    QuorumAnswer
        Its table ``consensus_groups`` has one row per group, and ``quorum_domains`` the nodes, zones, regions and
        declared domains that a group cannot lose.

    Raises
    ------
    ScenarioError
        If the cluster has no consensus group.

    Notes
    -----
    A member that is scaled to zero, or that has lost its Raft log, can still count towards the size of its group
    without voting. Parts of a store without data of their own, such as Loki's querier or ``mongos``, lose none and need
    no PVC.

    Without a snapshot, gxsim reads the Settings of Longhorn from the ``defaultSettings`` of its chart. ``lose`` warns
    if Longhorn's remaining disks cannot take the lost replicas, and an added node gets its instance manager. A
    CloudNativePG archive with a base backup counts as a copy of the data.

    The active member of Vault or OpenBao labels its own pod, so its Service follows a failover without a profile. A
    migration never switches the architecture of a release, because charts then delete or rename volumes.

    OpenShift would revert an edit in ``openshift-*``, so those workloads rank as tools, and the roles of their
    ServiceAccounts are not reported. A workload or binding there is yours if it comes from a manifest, or if Argo CD,
    Flux, Helm or ``kubectl apply`` created it.

    Examples
    --------
    >>> groups = gxsim.quorum("gx/node-loss").tables["consensus_groups"]
    >>> {row["group"]: row["tolerates_members"] for row in groups.rows()}
    {'orderers': 2, 'etcd': 1}
    """
    case = with_nodes_assumed(resolve_case(case, LoadOptions(autoscaling=autoscaling))).with_seed(seed)
    case.check_names()
    streams = Streams(case.scenario.seed)
    state, _ = build_initial_state(case, case.placement, tie_breaker(case, streams))
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(0.0)
    assumed = [store.group for store in find_stores(state) if store.group and store.is_group_assumed]
    all_groups = [members_under_policies(timeline, group) for group in (*case.model.consensus_groups, *assumed)]
    groups = [group for group in all_groups if group.names]
    health = Health(timeline, case.model)
    initial = list_initial_voters(health)
    detected = list(_detect_groups(health, initial, groups))
    undecided = [store for store in find_stores(state) if store.doubt]
    if not (groups or detected or undecided):
        problem = f"no node runs etcd, and no known store has a quorum; declare another group with {ADD_GROUP}"
        raise ScenarioError("model.consensusGroups", problem)
    scope = resolve_scope(case, namespace)
    scope.check_has_any(GROUP, [*(voters.group for voters in initial), *(store.name for store in undecided)])
    with case.located():
        delays_s = delays_by_region(case.model.network, state.nodes)
        failovers = FAILOVER.deferred(lambda: failover_table(groups, delays_s, streams, trials=TRIALS))
        tables = tables_by_name(*static_quorum_tables(case, state, groups, streams, detected), failovers)
        under_faults = _simulate_faults(case, state)
    tables |= tables_by_name(domain_table(initial, _list_domains(state, case.model)))
    domains = _list_domains((under_faults or health).timeline.state, case.model)
    if under_faults:
        worst = [_find_worst_moment(under_faults, group) for group, _ in evaluated_groups(under_faults)]
        tables |= tables_by_name(worst_moment_table(worst, domains))
        impacts = [*_find_outages(under_faults, worst), *_find_risks(worst, domains), *find_slow_etcd(under_faults)]
    else:
        impacts = [Impact(voters.ref, Effect.DOWN, downtime_s=math.inf) for voters in initial if not voters.has_quorum]
        impacts += _find_risks(initial, domains)
    summary = _summarise_input(case, state, namespace)
    if PolicyDenials(timeline):
        voter_links = health.intrinsic.voter_links
        denied = [connection for links in voter_links.values() for connection in links.denied_connections()]
        tables |= tables_by_name(denied_connection_table({CONSENSUS: denied}, math.inf, case.file_names))
        summary = summary.with_notes(note for group, links in voter_links.items() for note in links.notes(group.key))
        denials = scope.filter_table(tables["refused_connections"])
        impacts += (denial_impact(link, namespace) for link in denials.records() if link.is_certain)
    result = QuorumAnswer(
        case=case,
        tables=scope.filter_tables(tables),
        beginning=summary,
        assumed_groups=tuple(group.name for group in assumed if scope.has(group.name)),
        initial_voters=initial,
        impacts=sort_impacts(filter_impacts(impacts, namespace, case.model)),
    )
    fixes = tabulate_fixes([*find_fixes(result), *list_gap_needs(result.beginning)])
    return replace(result, tables={**result.tables, fixes.name: fixes})


def _list_domains(state: ClusterState, model: Model) -> list[Failure]:
    """List the failure domains, without made-up zones."""
    return node_failures(state) if has_assumed_nodes(state.cluster) else list_failure_domains(state, model)


def _summarise_input(case: Case, state: ClusterState, namespace: str) -> InputSummary:
    """Summarise the input, with the gaps about workloads that may be consensus groups."""
    summary = summarise_input(case, state).touching(Action.JUDGE, namespace=namespace)
    for gap in (note.gap for note in summary.notes if note.gap):
        if gap.reason is GapReason.UNKNOWN_CONSENSUS:
            summary = summary.touching(Action.STOP, gap.objects, namespace=namespace)
    for touch in touches_of_node_failures(state):
        if touch.actions is Action.STOP_MAJORITY:
            summary = summary.touching(touch.actions, touch.objects, namespace=namespace)
    return summary


def _detect_groups(health: Health, initial: Sequence[Voters], timed: Sequence[Members]) -> Iterator[DetectedGroup]:
    """Yield those of the *initial* groups that are not among the *timed* ones, whose elections are simulated."""
    timed_names = {members.group.name for members in timed}
    software = {name: store.kind for store, name in evaluated_stores(health)}
    for voters in initial:
        if voters.group not in timed_names:
            yield DetectedGroup(voters, software[voters.group])


def _simulate_faults(case: Case, state: ClusterState) -> Health | None:
    """Run the Scenario from *state*, without requests or ledgers. Return None if it has no fault."""
    if not case.scenario.faults:
        return None
    (run,) = simulate_failures(SimulationStart(case, state=state), (), [RunSpec.from_scenario(case.scenario)])
    return Health(run.timeline, case.model)


def _find_worst_moment(health: Health, group: str) -> Voters:
    return min(follow_voters(health, group), key=lambda voters: (voters.tolerated_nodes, voters.up_count))


def _find_outages(health: Health, groups: Sequence[Voters]) -> Iterator[Impact]:
    """Yield the *groups* that lack a quorum or a stable leader at some time, whether or not a fault is the cause."""
    vertices = [group_vertex(voters.group) for voters in groups]
    if any(event.effect is FaultEffect.STOPS_ETCD for event in health.timeline.fault_events):
        vertices.append(CONTROL_PLANE)  # such a fault stops no member
    for impact in outage_impacts(find_outages(health, vertices=vertices, include_preexisting=True), health):
        yield replace(impact, is_preexisting=False)


def _find_risks(groups: Sequence[Voters], domains: Sequence[Failure]) -> Iterator[Impact]:
    """Yield the *groups* that lack members, and those that depend on one of *domains*."""
    for voters in groups:
        if not voters.up.all():
            yield Impact(voters.ref, Effect.LACKS_MEMBERS)
        yield from find_quorum_risks(voters, domains)
