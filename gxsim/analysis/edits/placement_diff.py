"""What differs between two placements: pods moved, newly Pending, and the headroom of nodes."""

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, Self

from gxsim.analysis.core.input_summary import Beginning
from gxsim.analysis.core.parallel import Nodes, for_each_loss
from gxsim.analysis.core.reschedule import simulate_rescheduling, single_losses
from gxsim.analysis.core.reschedule_precheck import ReschedulePrecheck
from gxsim.analysis.core.result import Answer
from gxsim.analysis.edits.rolled_out import RolledOut
from gxsim.analysis.edits.rollouts import (
    DRAIN_GAPS,
    DRAIN_OBSTACLES,
    HELD_ROLLOUTS,
    INTERRUPTED,
    PREEMPTED,
    REFUSED_UPDATES,
    STILL_WAITING,
    UNREADY_ROLLOUTS,
    loses_control_plane,
    still_waiting,
)
from gxsim.analysis.placement.cost import COST, cost_table
from gxsim.analysis.placement.place import NODE_REQUESTS, Placed
from gxsim.analysis.placement.replacements import REFUSED_REPLACEMENTS, newly_refused_replacements
from gxsim.kube.state import PENDING, kind_of, workload_of
from gxsim.loader.apply.immutable_fields import RefusedUpdate
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.names import namespace_in

NOWHERE = "Pending"
GIVEN_BY = ("gxsim diff", "gxsim whatif")
MOVES = TableSchema(
    "moves",
    "Pods that are moved, created or deleted",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("kind", str, "Kind of the workload"),
        Column("pod", str, "Name of the pod; empty where pods are interchangeable"),
        Column("old", str, "Node in the old placement, or Pending; empty: the pod is created", "From"),
        Column("new", str, "Node in the new placement, or Pending; empty: the pod is deleted", "To"),
        Column("pods", int, "Number of such pods", "Pods"),
    ),
    GIVEN_BY,
)
NODES_BEFORE_AND_AFTER = TableSchema(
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
SURVIVAL_BEFORE_AND_AFTER = TableSchema(
    "survival",
    "Pods that no other node could take if this node failed",
    (
        Column("node_lost", str, "Node that fails"),
        Column("old_pending", int, "Pods that are Pending then, in the old placement; empty: no such node"),
        Column("new_pending", int, "Pods that are Pending then, in the new placement; empty: no such node"),
    ),
    GIVEN_BY,
)
SUBJECTS = {  # the tables of a Difference whose rows are about objects, and the column that names these
    **dict.fromkeys(("moves", "unready_rollouts", "held_rollouts", "preempted"), "workload"),
    **dict.fromkeys(("refused_replacements", "still_waiting"), "workload"),
    **dict.fromkeys(("interrupted_services", "drain_gaps"), "service"),
    "refused_updates": "object",
    "drain_obstacles": "pod",
}


@dataclass(frozen=True, slots=True, kw_only=True)
class Difference(Answer):
    """``moves``: pods that run elsewhere, come or go; ``nodes``: requests of each node; ``survival``: with one less.

    ``refused_updates`` are changes that the API server refuses, ``unready_rollouts`` workloads whose new pods do not
    get ready, ``preempted`` pods make room for these, ``interrupted_services`` have no ready endpoint on the way.
    ``drain_obstacles`` and ``drain_gaps`` are what it costs to drain the nodes that go; no change ``fails`` for that.
    ``held_rollouts`` are paused or wait for pods to be deleted.
    ``refused_replacements`` are pods that run and could not be created again, ``still_waiting`` pods that were Pending
    or refused before; no change ``fails`` for these either.
    ``rolled_out`` says whether any pod had to be replaced, come or go at all. ``cost`` is that of the nodes.
    """

    moves: Table
    nodes: Table
    survival: Table
    refused_updates: Table
    unready_rollouts: Table
    held_rollouts: Table
    preempted: Table
    interrupted_services: Table
    drain_obstacles: Table
    drain_gaps: Table
    refused_replacements: Table = field(default_factory=lambda: REFUSED_REPLACEMENTS.table(()))
    still_waiting: Table = field(default_factory=lambda: STILL_WAITING.table(()))
    cost: Table = field(default_factory=lambda: COST.table(()))
    rolled_out: bool = False
    loses_control_plane: bool = False
    beginning: Beginning | None = None
    interrupted_anyway: tuple[str, ...] = ()  # Services that lose their endpoints without the change, too

    @property
    def notes_on_outages(self) -> list[Note]:
        """A note on each Service that is ``interrupted_anyway``."""
        reason = "down at times even without the change"
        subjects = (f"Service {name}" for name in self.interrupted_anyway)
        return [Note(category=ASSUMED, subject=subject, reason=reason, first=True) for subject in subjects]

    @property
    def newly_pending(self) -> int:
        """Pods that wait in the new placement and did not in the old one."""
        return newly_pending(self.moves)

    @property
    def fails(self) -> bool:
        """Return True if the change is rejected, leaves pods unready, or takes a Service or the control plane down."""
        found = (self.refused_updates, self.unready_rollouts, self.interrupted_services)
        return self.newly_pending > 0 or self.loses_control_plane or any(map(len, found))

    @property
    def same(self) -> bool:
        """True if no pod is moved, created or deleted."""
        return len(self.moves) == 0

    @property
    def namespaces(self) -> set[str]:
        """The namespaces that the change has an effect on."""
        names = (name for table, subject in SUBJECTS.items() for name in getattr(self, table).columns[subject])
        return set(filter(None, map(namespace_in, names)))

    def in_namespace(self, namespace: str) -> Self:
        """What concerns one *namespace*; all of it without one."""
        return self.of_namespaces([namespace]) if namespace else self

    def of_namespaces(self, namespaces: Collection[str]) -> Self:
        """The same without the rows about objects of other *namespaces*; those about nodes and the cluster stay."""

        def rows_of(name: str) -> Table:
            table: Table = getattr(self, name)
            return table.where(lambda row: namespace_in(row[SUBJECTS[name]]) in ("", *namespaces))

        tables: dict[str, Any] = {name: rows_of(name) for name in SUBJECTS}
        is_of_others = not len(tables["moves"]) and not self.namespaces <= {*namespaces}
        return replace(self, **tables, rolled_out=self.rolled_out and not is_of_others)


def difference(
    old: Placed,
    new: Placed,
    change: RolledOut | None = None,
    refused: Sequence[RefusedUpdate] = (),
    *,
    pending: tuple[Mapping[Nodes, int], Mapping[Nodes, int]] = ({}, {}),
) -> Difference:
    """Compare two placements, the second of which came of *change*; some updates were *refused*.

    Pods of a StatefulSet and bare pods are compared by name, others by number only. *pending* are the pods that
    losses leave Pending on each side, as far as that is worked out already.
    """
    change = change or RolledOut(placed=new)
    return Difference(
        moves=moves_between(old, new),
        nodes=_nodes(old, new),
        survival=survival_table(pending_by_node(old, pending[0]), pending_by_node(new, pending[1])),
        refused_updates=REFUSED_UPDATES.table(
            {"object": update.subject, "why": update.why, "exists": update.exists} for update in refused
        ),
        unready_rollouts=UNREADY_ROLLOUTS.table(change.unready),
        held_rollouts=HELD_ROLLOUTS.table(change.held),
        preempted=PREEMPTED.table(change.preempted),
        interrupted_services=INTERRUPTED.table(
            {"service": gap.name, "none_s": gap.observed_s, "for_good": gap.is_permanent} for gap in change.interrupted
        ),
        drain_obstacles=DRAIN_OBSTACLES.table(
            {column.name: row[column.name] for column in DRAIN_OBSTACLES.columns} for row in change.drain_obstacles
        ),
        drain_gaps=DRAIN_GAPS.table({"service": gap.name, "none_s": gap.observed_s} for gap in change.drain_gaps),
        loses_control_plane=loses_control_plane(old, new),
        refused_replacements=REFUSED_REPLACEMENTS.table(newly_refused_replacements(old.state, new.state)),
        still_waiting=STILL_WAITING.table(still_waiting(old, new)),
        cost=cost_table(old.state.nodes, new.state.nodes),
        interrupted_anyway=tuple(sorted({gap.name for gap in change.baseline_interruptions})),
        rolled_out=change.rolled_out and bool(new.state.pod_active.any()),
    )


def newly_pending(moves: Table) -> int:
    """Pods in *moves* that wait for a node and did not before."""
    return sum(row["pods"] for row in moves.rows() if row["new"] == NOWHERE)


def moves_between(old: Placed, new: Placed) -> Table:
    """The table ``moves`` of a change from *old* to *new*."""
    before, after = _places(old), _places(new)
    rows = []
    for workload, kind, pod in sorted(key for key in {*before, *after} if before.get(key) != after.get(key)):
        was, now = (Counter(side.get((workload, kind, pod), ())) for side in (before, after))
        for (source, target), pods in sorted(Counter(_pair_nodes(was, now)).items()):
            rows.append({"workload": workload, "kind": kind, "pod": pod, "old": source, "new": target, "pods": pods})
    return MOVES.table(rows)


def _places(placed: Placed) -> dict[tuple[str, str, str], list[str]]:
    """Nodes by workload, kind and pod; pods that are interchangeable share the empty name."""
    state, places = placed.state, defaultdict[tuple[str, str, str], list[str]](list)
    pods = state.pod_active.nonzero()[0]
    alike: dict[int, list[str]] = {}  # the lists of *places* by the owner of interchangeable pods
    for pod, owner, node in zip(
        pods.tolist(), state.pod_owner[pods].tolist(), state.pod_node[pods].tolist(), strict=True
    ):
        if (nodes := alike.get(owner)) is None:
            kind = kind_of(state, pod)
            name = state.pod_key(pod) if kind in ("StatefulSet", "Pod") else ""
            nodes = places[workload_of(state, pod), kind, name]
            if not name:
                alike[owner] = nodes
        nodes.append(NOWHERE if node == PENDING else state.nodes[node].name)
    return places


def _pair_nodes(was: Counter, now: Counter) -> Iterator[tuple[str, str]]:
    """(old, new) node of each pod that did not stay; an empty name where there is no pod on that side."""
    old_nodes, new_nodes = sorted((was - now).elements()), sorted((now - was).elements())
    longest = max(len(old_nodes), len(new_nodes))
    old_nodes += [""] * (longest - len(old_nodes))
    new_nodes += [""] * (longest - len(new_nodes))
    yield from zip(old_nodes, new_nodes, strict=True)


def _nodes(old: Placed, new: Placed) -> Table:
    sides = {side: {row["node"]: row for row in placed.nodes().rows()} for side, placed in (("old", old), ("new", new))}
    names = [column.name for column in NODE_REQUESTS.columns[1:]]
    return NODES_BEFORE_AND_AFTER.table(
        {"node": node}
        | {f"{side}_{name}": nodes.get(node, {}).get(name) for side, nodes in sides.items() for name in names}
        for node in dict.fromkeys((*sides["old"], *sides["new"]))
    )


def pending_by_node(placed: Placed, known: Mapping[Nodes, int]) -> dict[str, int]:
    """Pods that would be Pending if a node were lost, by its name; those of some losses are *known*."""
    state, profile = placed.state, placed.framework.profile
    asked = single_losses(state)
    room = ReschedulePrecheck(state, profile)
    others = [lost for lost in asked if lost not in known and not room.all_pods_fit(lost)]
    counts = for_each_loss(lambda lost: len(simulate_rescheduling(state, lost, profile).pending), others)
    pending = {**known, **dict(zip(others, counts, strict=True))}
    return {state.nodes[lost[0]].name: pending.get(lost, 0) for lost in asked}


def survival_table(before: Mapping[str, int], after: Mapping[str, int]) -> Table:
    """The table ``survival`` of what ``pending_by_node`` says of both sides."""
    return SURVIVAL_BEFORE_AND_AFTER.table(
        {"node_lost": node, "old_pending": before.get(node), "new_pending": after.get(node)}
        for node in dict.fromkeys((*before, *after))
    )
