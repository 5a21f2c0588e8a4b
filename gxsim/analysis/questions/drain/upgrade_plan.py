"""Define ``UpgradePlan``, the result of ``upgrade``, and build its tables from a simulated upgrade."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

from msgspec import structs

from gxsim.analysis.base.runs.runner import CompletedRun
from gxsim.analysis.failures.outage.impact import object_ref
from gxsim.analysis.failures.outage.sealed_stores import SealedStore
from gxsim.analysis.fixes.remediation.chooser import propose_for_quorum
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.drain.blockers import BEGIN_S, Obstacle
from gxsim.analysis.questions.drain.evictions import (
    EVICTIONS,
    NOT_ON_UNCORDON,
    EvictionRow,
    build_eviction_table,
    find_evicted_pods,
    index_pod_outcomes,
)
from gxsim.analysis.questions.drain.outages import PDB, PROBE, AffectedPods, ServiceAwayRow
from gxsim.analysis.questions.drain.ranges import as_range, widen_range
from gxsim.analysis.questions.drain.runs import MaintenancePlan, widen_shared_fields
from gxsim.analysis.questions.drain.upgrade_run import UpgradeOrder, UpgradeRun
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.graph import ENTRY, GROUP
from gxsim.simulation.results.node_pools import NewNodeRow, PoolRefusalRow
from gxsim.simulation.results.ranges import RangeRow
from gxsim.simulation.upgrade import REBOOTED, REPLACED, NodeUpgrade, blocked_s

NOT_READY = "not Ready"
MOVE_USERS = "send users to the new nodes before their entry nodes are deleted, or omit --surge"
SAFEGUARD_NAMES = {PDB: "a PDB", PROBE: "a readiness probe"}


class UpgradeRow(Row, frozen=True):
    """Nodes in upgrade order; times count from the start and exclude waits for blocked drains."""

    node: Annotated[str, "Name of the node", "Node"]
    role: Annotated[str, "server (a control-plane node) or worker", "Role"]
    outcome: Annotated[str, "rebooted, replaced, not back, no API server; not Ready: left out", "Outcome"]
    blocked: Annotated[bool, "Whether its drain times out; the blocking pods are then deleted"]
    forced: Annotated[bool, "Whether its drain times out, but the provider deletes the pods and goes on"]
    timeout_s: Annotated[float, "Timeout of its drain"]
    provider: Annotated[str, "EKS or GKE, if the timeout is that of its provider"]
    slowest_blocked: Annotated[bool, "The same with any simulated pod timing or seed"]
    stays_cordoned: Annotated[bool, "Whether it was cordoned before, and is not uncordoned"]
    evicted: Annotated[int, "Pods that are evicted", "Evicted"]
    starts_s: Annotated[float | None, "When its upgrade starts; with a surge, when the new node starts", "Starts"]
    drain_s: Annotated[float | None, "Duration of its drain; empty: blocked", "Drain"]
    ends_s: Annotated[float | None, "When it is uncordoned or deleted; empty: it is not upgraded", "Done after"]
    fastest_drain_s: Annotated[float | None, "Minimum drain_s over all timings and seeds; empty: always blocked"]
    slowest_drain_s: Annotated[float | None, "Maximum drain_s; empty: it can be blocked"]
    fastest_ends_s: Annotated[float | None, "Minimum ends_s"]
    slowest_ends_s: Annotated[float | None, "Maximum ends_s"]
    obstacles: Annotated[int, "Its rows in the table obstacles", "Obstacles"]


UPGRADES = TableSchema.of(UpgradeRow, "upgrades", given_by=("gxsim drain --all",))


@dataclass(frozen=True, slots=True, kw_only=True)
class UpgradePlan(MaintenancePlan):
    """The result of ``upgrade``. See ``DrainPlan`` for the attributes that both have.

    Attributes
    ----------
    nodes : Table
        One row per node, in upgrade order.
    services : Table
        Services that go down or may go down at some time.
    quorums : Table
        Every known consensus group, with its time without quorum.
    surge : int
        Number of workers replaced at a time, or 0 if they reboot in place.
    away_s : float
        Time for a node to reboot, or for a surge node to join. ``is_away_assumed`` is True if this is the default.
    new_nodes, pool_refusals : Table or None
        Nodes that node pools add for Pending pods, and why they add none. None without node pools.
    races : Table
        Outcomes that depend on scheduling order. Orders are compared only if the upgrade is otherwise safe.
    unguarded : mapping of str to tuple of str
        The safeguards (PDB, readiness probe) that the pods of each consensus group lack.
    sealed_stores : tuple of SealedStore
        The stores that somebody must unseal after each restart, so that the upgrade cannot run unattended.
    is_partial, pool : bool, str
        Whether only some nodes are upgraded, and the name of the pool if they are exactly its nodes.
    """

    nodes: Table[UpgradeRow]
    services: Table[ServiceAwayRow]
    obstacles: Table[Obstacle]
    pods: Table[EvictionRow]
    surge: int
    away_s: float
    is_away_assumed: bool
    beginning: InputSummary
    seed: int
    ranges: Table[RangeRow] | None = None
    new_nodes: Table[NewNodeRow] | None = None
    pool_refusals: Table[PoolRefusalRow] | None = None
    unguarded: Mapping[str, tuple[str, ...]] = field(default_factory=dict)
    sealed_stores: tuple[SealedStore, ...] = ()
    is_partial: bool = False
    pool: str = ""
    affected_pods: AffectedPods = field(default_factory=AffectedPods, repr=False)

    @property
    def done(self) -> bool:
        """True if every Ready node is upgraded without a blocked drain. False if no node is Ready."""
        nodes = self.nodes.records()
        is_smooth = all(node.outcome in (REBOOTED, REPLACED, NOT_READY) and not node.blocked for node in nodes)
        return is_smooth and any(node.ends_s is not None for node in nodes)

    @property
    def is_forced(self) -> bool:
        """True if a provider ends a drain by deleting pods despite their PDB."""
        return any(node.forced for node in self.nodes.records())

    @property
    def duration_s(self) -> float | None:
        """Time until the last node is upgraded, or None if the upgrade does not complete."""
        return max(node.ends_s for node in self.nodes.records() if node.ends_s is not None) if self.done else None

    @property
    def keeps_quorum(self) -> bool | None:
        """True if every known consensus group keeps quorum for all timings and seeds. None if no group is known."""
        return not any(group.downtime.occurs for group in self.observed.quorums) if len(self.quorums) else None


def widen_upgrade_plan(plan: UpgradePlan, other: UpgradePlan, *, is_run: bool) -> UpgradePlan:
    """Return *plan* with its fastest and slowest times extended to cover *other*, a simulation of the same upgrade.

    *other* used another seed if *is_run* is set, and otherwise other pod start and stop times.
    """
    nodes = (
        structs.replace(
            widen_range(row, other_row, "drain_s", "ends_s"),
            slowest_blocked=row.slowest_blocked or other_row.slowest_blocked,
        )
        for row, other_row in zip(plan.nodes.records(), other.nodes.records(), strict=True)
    )
    return replace(
        plan, nodes=UPGRADES.build(nodes), **widen_shared_fields(plan, other, services="services", is_run=is_run)
    )


def build_upgrade_evictions(run: CompletedRun) -> Table[EvictionRow]:
    """Build the eviction table of an upgrade.

    If a replacement pod is itself evicted before it serves, only its own row reports the recovery.
    """
    state, outcomes = run.state, index_pod_outcomes(run, BEGIN_S)
    last_s = {state.pod_key(pod): evicted_s - BEGIN_S for pod, evicted_s in find_evicted_pods(run).items()}
    rows = []
    for eviction in build_eviction_table(run, BEGIN_S).records():
        row = structs.replace(eviction, **as_range(without_s=None))
        if row.until == NOT_ON_UNCORDON:
            replacement = outcomes[row.pod, row.evicted_s].successor_key
            if last_s.get(replacement, 0.0) > row.evicted_s:
                row = structs.replace(row, until="", cause="", without_s=None)
        rows.append(row)
    return EVICTIONS.build(rows)


def build_node_rows(
    order: UpgradeOrder, simulated: UpgradeRun, pods: Table[EvictionRow], obstacles: Sequence[Obstacle]
) -> Iterator[UpgradeRow]:
    """Yield an ``UPGRADES`` row for each *simulated* node upgrade, then for each node that *order* skips.

    *pods* is the eviction table.
    """
    state, turns = order.start.state, simulated.turns
    evicted, counts = Counter(pod.node for pod in pods.records()), Counter(obstacle.node for obstacle in obstacles)
    skipped = [NodeUpgrade(node, math.nan, NOT_READY) for node in order.skipped]
    for turn in (*turns, *skipped):
        node = state.nodes[turn.node]
        yield UpgradeRow(
            node=node.name,
            role="server" if turn.node in order.control_plane_nodes else "worker",
            outcome=turn.outcome,
            blocked=turn.given_up_s is not None,
            forced=turn.is_forced,
            timeout_s=simulated.policy_for(turn.node).timeout_s,
            provider=simulated.policy_for(turn.node).provider.value,
            slowest_blocked=turn.given_up_s is not None,
            stays_cordoned=bool(state.unschedulable[turn.node]) and turn.outcome != REPLACED,
            evicted=evicted[node.name],
            starts_s=None if turn.outcome == NOT_READY else _since_begin_s(turn.starts_s, turns),
            drain_s=_drain_s(turn),
            ends_s=_ends_s(turn, turns),
            **as_range(drain_s=_drain_s(turn), ends_s=_ends_s(turn, turns)),
            obstacles=counts[node.name],
        )


def _drain_s(turn: NodeUpgrade) -> float | None:
    """Return how long the drain in the node upgrade *turn* took, or None if it timed out or did not happen."""
    if turn.drained_s is None or turn.cordoned_s is None or turn.given_up_s is not None:
        return None
    return turn.drained_s - turn.cordoned_s


def _ends_s(turn: NodeUpgrade, turns: Sequence[NodeUpgrade]) -> float | None:
    """Return the seconds into the upgrade at which the node of *turn* is done, or None if it is not upgraded.

    *turns* are all node upgrades. Their waits for blocked drains are excluded.
    """
    if turn.ends_s is None or turn.outcome not in (REBOOTED, REPLACED):
        return None
    return _since_begin_s(turn.ends_s, turns)


def _since_begin_s(time_s: float, turns: Sequence[NodeUpgrade]) -> float:
    """Convert a simulation time to seconds into the upgrade, without the waits for blocked drains in *turns*."""
    return time_s - BEGIN_S - blocked_s(turns, BEGIN_S, time_s)


def propose_for_upgrade(plan: MaintenancePlan) -> dict[ObjectRef, Proposal]:
    """Return the remedy for each consensus group and each population that only an upgrade harms. A drain has none."""
    if not isinstance(plan, UpgradePlan):
        return {}
    proposals = {}
    sealed = {str(store.workload) for store in plan.sealed_stores if store.is_certain}  # no safeguard unseals them
    for group in plan.observed.quorums:
        if group.name in sealed and group.downtime.is_permanent:
            continue
        if group.downtime.occurs and group.members is not None and not group.never_had_majority:
            missing = [SAFEGUARD_NAMES[safeguard] for safeguard in plan.unguarded.get(group.name, ())]
            proposals[object_ref(group.name, GROUP)] = propose_for_quorum(group.name, group.members, missing)
    for impact in plan.impacts if plan.surge else ():
        if impact.object.kind == ENTRY and impact.is_permanent:
            proposals[impact.object] = Proposal.from_text(MOVE_USERS)
    return proposals
