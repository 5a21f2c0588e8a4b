"""Compare two placements: moved pods, newly Pending pods, node requests and N-1 capacity."""

from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated, Any, Self

from msgspec import structs

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.placement.cost import COST, CostRow, cost_table
from gxsim.analysis.fit.placement.place import NODE_REQUESTS, Placed
from gxsim.analysis.fit.placement.replacement_admission import (
    REFUSED_REPLACEMENTS,
    RejectedReplacementRow,
    find_newly_rejected_replacements,
)
from gxsim.analysis.fit.sampling import choose_single_nodes
from gxsim.analysis.fixes.edits.rollout_result import RolloutResult
from gxsim.analysis.fixes.edits.rollout_tables import (
    DRAIN_GAPS,
    DRAIN_OBSTACLES,
    DRIFTED_NODES,
    HELD_ROLLOUTS,
    INTERRUPTED,
    PREEMPTED,
    REFUSED_UPDATES,
    STILL_WAITING,
    UNREADY_ROLLOUTS,
    DrainGapRow,
    DrainObstacleRow,
    DriftedNodeRow,
    HeldRolloutRow,
    InterruptedServiceRow,
    PreemptedRow,
    RefusedUpdateRow,
    StillWaitingRow,
    UnreadyRolloutRow,
)
from gxsim.analysis.fixes.edits.rollouts import (
    NO_READINESS_PROBE,
    build_interrupted_rows,
    build_still_waiting_rows,
    loses_control_plane,
)
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.questions.comparison.moves import GIVEN_BY, MoveRow, build_moves_table, count_newly_pending
from gxsim.analysis.questions.drain.node_removal import list_drain_obstacles, list_drifted_nodes
from gxsim.loader.apply.immutable_fields import RejectedUpdate
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import AnyTable, Column, Row, Table, TableSchema
from gxsim.model.k8s.names import namespace_in
from gxsim.simulation.results.node_pools import NEW_NODES, POOL_REFUSALS, NewNodeRow, PoolRefusalRow

NODES_BEFORE_AND_AFTER = TableSchema[Row](
    "nodes",
    "Pods and requests of each node in both placements",
    (
        Column("node", str, "Name of the node", "Node"),
        *(
            Column(f"{side}_{column.name}", column.type, f"{column.meaning}, {side} placement; empty: no such node")
            for side in ("old", "new")
            for column in NODE_REQUESTS.columns[1:]
        ),
    ),
    GIVEN_BY,
)


class SurvivalChangeRow(Row, frozen=True):
    """Pods that no other node could take if this node failed, not counting pods tied to it, as by a local volume."""

    node_lost: Annotated[str, "Node that fails"]
    old_pending: Annotated[int | None, "Pods that are Pending then, in the old placement; empty: no such node"]
    new_pending: Annotated[int | None, "Pods that are Pending then, in the new placement; empty: no such node"]


SURVIVAL_BEFORE_AND_AFTER = TableSchema.of(SurvivalChangeRow, "survival", given_by=GIVEN_BY)
OBJECT_TABLES = (  # the fields of a Difference whose rows are about objects
    *("moves", "unready_rollouts", "held_rollouts", "preempted", "refused_replacements", "still_waiting"),
    *("interrupted_services", "drain_gaps", "refused_updates", "drain_obstacles"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference(CommandResult):
    """The differences between two placements, and what happens during the rollout from one to the other.

    Attributes
    ----------
    moves : Table
        Pods that are moved, created or deleted.
    nodes, survival, cost : Table
        Requests per node, Pending pods after each node failure, and node cost, for both placements.
    refused_updates : Table
        Changes that the API server rejects.
    unready_rollouts, held_rollouts : Table
        Workloads whose new pods do not become Ready, and rollouts that are paused or wait for pods to be deleted.
    preempted : Table
        Pods that the new pods preempt.
    interrupted_services : Table
        Services that are down during or after the change, or may be since their new pods have no readiness probe.
        Only the former count for ``fails``.
    drain_obstacles, drain_gaps : Table
        Blockers and temporary outages of draining the removed nodes. They do not count for ``fails``.
    refused_replacements, still_waiting : Table
        Running pods that could not be recreated, and pods that were already Pending or rejected. They do not count
        for ``fails``.
    new_nodes, pool_refusals : Table or None
        Nodes that node pools add, and why they add none for the pods that stay Pending. None without node pools.
    drifted_nodes : Table or None
        Nodes that Karpenter replaces because their NodePool changes. None without node pools.
    final_state : FinalState
        Both placements.
    rolled_out : bool
        Whether any pod was replaced, created or deleted.
    """

    moves: Table[MoveRow]
    nodes: Table[Row]
    survival: Table[SurvivalChangeRow]
    refused_updates: Table[RefusedUpdateRow]
    unready_rollouts: Table[UnreadyRolloutRow]
    held_rollouts: Table[HeldRolloutRow]
    preempted: Table[PreemptedRow]
    interrupted_services: Table[InterruptedServiceRow]
    drain_obstacles: Table[DrainObstacleRow]
    drain_gaps: Table[DrainGapRow]
    refused_replacements: Table[RejectedReplacementRow] = field(default_factory=lambda: REFUSED_REPLACEMENTS.build(()))
    still_waiting: Table[StillWaitingRow] = field(default_factory=lambda: STILL_WAITING.build(()))
    cost: Table[CostRow] = field(default_factory=lambda: COST.build(()))
    final_state: FinalState = field(repr=False, compare=False)
    new_nodes: Table[NewNodeRow] | None = None
    pool_refusals: Table[PoolRefusalRow] | None = None
    drifted_nodes: Table[DriftedNodeRow] | None = None
    rolled_out: bool = False
    loses_control_plane: bool = False
    beginning: InputSummary | None = None
    interrupted_anyway: tuple[str, ...] = ()  # Services that also go down in the baseline

    @property
    def notes_on_outages(self) -> list[Note]:
        """A note for each Service that also goes down without the change."""
        reason = "down at times even without the change"
        subjects = (f"Service {name}" for name in self.interrupted_anyway)
        return [Note(category=ASSUMED, subject=subject, reason=reason, first=True) for subject in subjects]

    @property
    def down_services(self) -> Table[InterruptedServiceRow]:
        """The rows of ``interrupted_services`` that are certain outages."""
        return self.interrupted_services.keep(lambda row: row.effect == Effect.DOWN)

    @property
    def outages(self) -> list[DrainGapRow | InterruptedServiceRow]:
        """The rows of ``drain_gaps`` and ``down_services``."""
        return [*self.drain_gaps.records(), *self.down_services.records()]

    @property
    def unprobed_services(self) -> list[str]:
        """The Services whose requests may reach a new pod before it listens."""
        return [row.service for row in self.interrupted_services.records() if row.risk == NO_READINESS_PROBE]

    @property
    def newly_pending(self) -> int:
        """The number of pods that are Pending in the new placement but were not in the old one."""
        return count_newly_pending(self.moves)

    @property
    def fails(self) -> bool:
        """Whether the change is rejected, leaves pods unready, or takes down a Service or the control plane."""
        problems: tuple[AnyTable, ...] = (self.refused_updates, self.unready_rollouts, self.down_services)
        return self.newly_pending > 0 or self.loses_control_plane or any(map(len, problems))

    @property
    def same(self) -> bool:
        """Whether no pod is moved, created or deleted."""
        return len(self.moves) == 0

    @property
    def namespaces(self) -> set[str]:
        """The namespaces that the change affects."""
        return {namespace for name in OBJECT_TABLES for namespace in _list_namespaces(getattr(self, name))} - {""}

    def in_namespace(self, namespace: str) -> Self:
        """Restrict the result to *namespace*. An empty name keeps everything."""
        return self.of_namespaces([namespace]) if namespace else self

    def of_namespaces(self, namespaces: Collection[str]) -> Self:
        """Restrict the result to objects in *namespaces*. Rows about nodes and cluster-scoped objects are kept."""
        tables: dict[str, Any] = {name: getattr(self, name) for name in OBJECT_TABLES}
        for name, table in tables.items():
            tables[name] = table.select([namespace in ("", *namespaces) for namespace in _list_namespaces(table)])
        if self.pool_refusals is not None:
            tables["pool_refusals"] = self.pool_refusals.keep(lambda row: namespace_in(row.workload) in namespaces)
        affects_only_others = not len(tables["moves"]) and not self.namespaces <= {*namespaces}
        return replace(self, **tables, rolled_out=self.rolled_out and not affects_only_others)


def _list_namespaces(table: AnyTable) -> list[str]:
    """Return the namespace of the object that each row of *table* is about."""
    return [namespace_in(name) for name in table.columns[table.schema.subject_columns[0]]]


def compare_placements(
    old: Placed,
    new: Placed,
    change: RolloutResult | None = None,
    rejected: Sequence[RejectedUpdate] = (),
    *,
    fit_checkers: Sequence[FitChecker] = (),
) -> Difference:
    """Compare the placements *old* and *new*.

    *change* is the rollout between them, and *rejected* lists the updates that the API server rejected. Bare pods and
    StatefulSet pods are compared by name, others only by count. Pass the *fit_checkers* of both sides to share
    their work.
    """
    fit_checkers = fit_checkers or [FitChecker(side.state, side.framework.profile) for side in (old, new)]
    change = change or RolloutResult(placed=new)
    has_pools = bool(new.state.cluster.node_pools)
    return Difference(
        final_state=FinalState.of_change(old, new),
        new_nodes=NEW_NODES.build(change.new_nodes) if has_pools else None,
        pool_refusals=POOL_REFUSALS.build(change.pool_refusals) if has_pools else None,
        drifted_nodes=DRIFTED_NODES.build(list_drifted_nodes(change)) if has_pools or change.drifts else None,
        moves=build_moves_table(old, new),
        nodes=_build_nodes_table(old, new),
        survival=survival_table(*map(pending_by_node, fit_checkers)),
        refused_updates=REFUSED_UPDATES.build(
            RefusedUpdateRow(object=update.subject, why=update.why, exists=update.exists) for update in rejected
        ),
        unready_rollouts=UNREADY_ROLLOUTS.build(change.unready),
        held_rollouts=HELD_ROLLOUTS.build(change.held),
        preempted=PREEMPTED.build(change.preempted),
        interrupted_services=INTERRUPTED.build(build_interrupted_rows(change)),
        drain_obstacles=DRAIN_OBSTACLES.build(
            DrainObstacleRow(**structs.asdict(obstacle)) for obstacle in list_drain_obstacles(change)
        ),
        drain_gaps=DRAIN_GAPS.build(DrainGapRow(service=gap.name, none_s=gap.observed_s) for gap in change.drain_gaps),
        loses_control_plane=loses_control_plane(old, new),
        refused_replacements=REFUSED_REPLACEMENTS.build(find_newly_rejected_replacements(old.state, new.state)),
        still_waiting=STILL_WAITING.build(build_still_waiting_rows(old, new)),
        cost=cost_table(old.state.nodes, new.state.nodes),
        interrupted_anyway=tuple(sorted({gap.name for gap in change.baseline_interruptions})),
        rolled_out=change.rolled_out and bool(new.state.pod_active.any()),
    )


def _build_nodes_table(old: Placed, new: Placed) -> Table[Row]:
    """Build the table that shows each node's requests in the *old* and the *new* placement side by side."""
    rows: dict[str, dict[str, Any]] = {}
    empty = dict.fromkeys(column.name for column in NODES_BEFORE_AND_AFTER.columns)
    for side, placed in (("old", old), ("new", new)):
        for node in placed.nodes().records():
            cells = {f"{side}_{column.name}": column.reader(node) for column in NODE_REQUESTS.columns[1:]}
            rows.setdefault(node.node, empty | {"node": node.node}).update(cells)
    return NODES_BEFORE_AND_AFTER.table(rows.values())


def pending_by_node(fit_checker: FitChecker) -> dict[str, int]:
    """Return, by node name, how many pods would be Pending if that node failed."""
    state = fit_checker.state
    counts = fit_checker.count_pending(choose_single_nodes(state))
    return {state.nodes[failed_nodes[0]].name: count for failed_nodes, count in counts.items()}


def count_worst_pending(survival: Table[SurvivalChangeRow]) -> tuple[int, int]:
    """Count the pods that the worst node failure leaves Pending, in the old and in the new placement."""
    old = max((row.old_pending or 0 for row in survival.records()), default=0)
    return old, max((row.new_pending or 0 for row in survival.records()), default=0)


def survival_table(before: Mapping[str, int], after: Mapping[str, int]) -> Table[SurvivalChangeRow]:
    """Build the ``survival`` table from the results of ``pending_by_node`` for both placements."""
    return SURVIVAL_BEFORE_AND_AFTER.build(
        SurvivalChangeRow(node_lost=node, old_pending=before.get(node), new_pending=after.get(node))
        for node in dict.fromkeys((*before, *after))
    )
