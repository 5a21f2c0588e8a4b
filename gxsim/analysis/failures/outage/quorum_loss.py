"""Find the datastores that lose quorum or voters after a failure.

A lost quorum is an outage even if members keep running, because clients cannot write.
"""

from collections.abc import Iterable, Iterator
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, LostVoter
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.kube.datastores.store import ResolvedStore
from gxsim.kube.state import PENDING, ClusterState, pod_workload_key
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.endpoints import ServiceSeries, series_since
from gxsim.simulation.dependencies.graph import FROM_MODEL, GROUP, group_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.intrinsic_health import Votes
from gxsim.simulation.dependencies.outages import Baseline, evaluated_groups, evaluated_stores, find_outages
from gxsim.simulation.dependencies.quorum_stores import find_backed_pvcs, find_quorum_stores
from gxsim.simulation.raft.lost_voters import VOTER_LOST, voter_logs, voter_name_for_pod
from gxsim.simulation.raft.members import member_pods
from gxsim.simulation.reasons.reason import Reason


class LostQuorumRow(Row, frozen=True):
    """Datastores that lose quorum."""

    workload: Annotated[str, "Namespace and name of the workload"]
    store: Annotated[str, "Kind of the store, such as etcd"]
    members: Annotated[int, "Voting members"]
    needed: Annotated[int, "Members needed for quorum"]
    fewest_ready: Annotated[int, "Minimum number of voters after the failure"]
    none_s: Annotated[float, "Time without quorum"]
    none_from_s: Annotated[float, "When quorum is lost"]
    none_to_s: Annotated[float | None, "When quorum is regained; empty if never"]
    effect: Annotated[str, "What stops working without quorum"]
    group: Annotated[str, "Name of its consensus group in the Model, or else of the workload"]


LOST_QUORUMS = TableSchema.of(LostQuorumRow, "lost_majorities", given_by=("gxsim lose",))


class LostVoterRow(Row, frozen=True):
    """Members that restart without their Raft log, and cannot vote until they are removed and added again."""

    group: Annotated[str, "Name of the consensus group, or namespace and name of the datastore"]
    pod: Annotated[str, "Namespace and name of the pod that starts first without the log"]
    from_s: Annotated[float, "When it starts"]
    why: Annotated[Reason | str, "Where the log was"]


LOST_VOTERS = TableSchema.of(LostVoterRow, "lost_voters", given_by=("gxsim lose",))


class KeptQuorum(NamedTuple):
    """A consensus *group* that works with the fewest of its *members* that are *up*."""

    group: ObjectRef
    up: int
    members: int


def find_kept_quorums(health: Health, from_s: float, impacts: Iterable[Impact]) -> list[KeptQuorum]:
    """List the groups that lose members from *from_s* on, and that none of *impacts* shows as down or undecided."""
    harmed = set()
    for impact in impacts:
        if impact.is_undecided_failover or (impact.is_downtime and impact.verdict is not Verdict.OK):
            harmed.add(impact.object)
    kept = []
    for name, votes in evaluated_groups(health):
        group, first = object_ref(name, GROUP), max(int(np.searchsorted(votes.times_s, from_s)) - 1, 0)
        fewest = int(votes.up[first:].min())
        if votes.quorum <= fewest < votes.up[first] and group not in harmed:
            kept.append(KeptQuorum(group, fewest, votes.members))
    return kept


def detect_quorum_damage(run: ObservedRun) -> Iterator[Impact]:
    """Yield the groups that lose a voter, and the workloads that hang on storage without quorum but are not down."""
    for voter in run.derive(find_lost_voters).records():
        yield Impact(object_ref(voter.group, GROUP), Effect.LOSES_VOTER, voter.why, LostVoter(voter.pod))
    if hanging := find_workloads_with_hung_volumes(run.start.state, run.derive(find_lost_quorums)):
        intrinsic = run.health.intrinsic
        down = (outage.vertex for outage in run.outages if outage.is_certain and not outage.is_preexisting)
        reported = {intrinsic.pod_workloads[pod].key for vertex in down for pod in intrinsic.pods(vertex)}
        yield from (Impact(object_ref(workload), Effect.HANGS) for workload in hanging if workload not in reported)


def find_lost_voters(run: ObservedRun) -> Table[LostVoterRow]:
    """Tabulate the members that restart without their Raft log in *run* but not in its baseline."""
    state, rows = run.state, dict[tuple[str, str], LostVoterRow]()
    events = (event for event in run.timeline.events if event.reason == VOTER_LOST)
    messages = {(event.related, event.name): event.message for event in events}
    for group in run.health.intrinsic.groups.values():
        for pod, from_s in voter_logs(state, group).lost_s.items():
            key = state.pod_key(pod)
            row = LostVoterRow(group=group.name, pod=key, from_s=from_s, why=messages[group.name, key])
            rows.setdefault((group.name, voter_name_for_pod(state, pod)), row)
    voters = LOST_VOTERS.build(row for row in rows.values() if row.from_s >= run.from_s)
    baseline = run.baseline.derive(find_lost_voters).records() if len(voters) and run.baseline else ()
    in_baseline = {voter.pod for voter in baseline}
    return voters.keep(lambda row: row.pod not in in_baseline and is_in_namespace(row.pod, run.namespace))


def find_lost_quorums(run: ObservedRun) -> Table[LostQuorumRow]:
    """Tabulate the datastores of all namespaces that lose quorum in *run* but not in its baseline."""
    if not any(outage.vertex.kind == GROUP for outage in run.outages):
        return LOST_QUORUMS.build(())
    return lost_quorums_table(run.health, run.from_s, lambda: run.baseline.health if run.baseline else None)


def lost_quorums_table(health: Health, lost_s: float, baseline: Baseline = None) -> Table[LostQuorumRow]:
    """Tabulate the datastores that lose quorum through a failure at *lost_s*."""
    rows = []
    for store, group in evaluated_stores(health):
        for outage in find_outages(health, baseline, from_s=lost_s, vertices=[group_vertex(group)]):
            votes = health.intrinsic.votes(outage.vertex)
            rows.append(
                LostQuorumRow(
                    workload=store.name,
                    store=store.kind,
                    members=votes.members,
                    needed=votes.quorum,
                    fewest_ready=int(_voter_series(votes, lost_s).answering.min()),
                    none_s=outage.observed_s,
                    none_from_s=outage.start_s,
                    none_to_s=outage.end_s,
                    effect=store.quorum.effect,
                    group=group,
                )
            )
    return LOST_QUORUMS.build(rows)


def find_group_clients(health: Health) -> frozenset[str]:
    """Return the qualified names of non-members that the Model declares dependent on a consensus group."""
    pods = health.intrinsic.pods
    return frozenset(
        dependency.source.qualified_name
        for dependency in health.graph.dependencies
        if dependency.target.kind == GROUP
        and dependency.origin == FROM_MODEL
        and set(pods(dependency.source)).isdisjoint(pods(dependency.target))
    )


def _voter_series(votes: Votes, time_s: float) -> ServiceSeries:
    """Return the number of voters that are up from *time_s* on, in the form of a Service's endpoint series."""
    up = votes.up
    whole = ServiceSeries(name="", answering_at_start=int(up[0]), times_s=votes.times_s, believed=up, answering=up)
    return series_since(whole, time_s)


def has_pending_voter(health: Health) -> bool:
    """Return True if a member is Pending at the end, so that it is unknown whether it will find its Raft log."""
    state = health.timeline.state
    waiting = state.pod_active & (state.pod_node == PENDING)
    groups = (group for group in health.intrinsic.groups.values() if group.namespace and not group.rejoins_empty)
    return any((member_pods(state, group) & waiting).any() for group in groups)


def find_workloads_with_hung_volumes(state: ClusterState, lost_quorums: Table[LostQuorumRow]) -> list[str]:
    """Return the names of the workloads with a volume on a storage system that appears in the table *lost_quorums*.

    Their I/O hangs in reality, but the simulation still counts them as ready.
    """
    without_quorum = {quorum.workload for quorum in lost_quorums.records()}
    stores = find_quorum_stores(state) if without_quorum else ()
    hung_pvcs = find_backed_pvcs(state, (store for store in stores if store.name in without_quorum))
    pods = np.flatnonzero(state.pod_active).tolist() if hung_pvcs else ()
    hanging = (pod for pod in pods if any(key in hung_pvcs for key in state.template_of(pod).persistent_claim_keys))
    return sorted({pod_workload_key(state, pod) for pod in hanging})


def find_stores_without_quorum(state: ClusterState, impacts: Iterable[Impact]) -> list[ResolvedStore]:
    """Return the stores whose quorum is down in *impacts*."""
    down = {impact.name for impact in impacts if impact.is_down and impact.object.kind == GROUP}
    return [store for store in find_quorum_stores(state) if store.name in down] if down else []
