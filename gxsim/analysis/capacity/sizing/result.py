"""Define ``Sizing``, the result of ``size``, and build it from the outcome of a search."""

from __future__ import annotations  # so that users can read signatures without the imports for type checking

import math
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import TYPE_CHECKING, Annotated, Any

import numpy as np
from msgspec import Struct, structs

from gxsim.analysis.base.fix_table import FIXES, FixRow
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.demand import RequestTotal
from gxsim.analysis.capacity.feasibility import find_unattached_pods
from gxsim.analysis.capacity.large_pods import PreemptionSaving
from gxsim.analysis.capacity.load.load_result import LoadOverload
from gxsim.analysis.capacity.pending_pods import PENDING_PODS, PendingWorkloadRow
from gxsim.analysis.capacity.raised_quotas import RaisedQuotas, merge_limits
from gxsim.analysis.capacity.requests.request_holds import HoldReason
from gxsim.analysis.capacity.sizing.limit import SizeLimit, surviving_nodes
from gxsim.analysis.capacity.sizing.load_changes import LoadChanges
from gxsim.analysis.capacity.sizing.mix_search import MixSearchResult
from gxsim.analysis.capacity.sizing.mix_table import MIXES, MixRow, ResilienceRow, ShapePlanRow
from gxsim.analysis.capacity.sizing.surplus_tables import NODE_COUNT, IdlePartRow, NodeCountRow, charge_large_pods
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.failures.after.final_state import FinalState
from gxsim.analysis.fit.buying.market import Counts
from gxsim.analysis.fit.buying.offers import Offer, Offers
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.displaced_pods import belongs_to_node, is_pinned_to_nodes
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.cost import CostRow
from gxsim.analysis.fit.placement.devices import DeviceRow, build_device_table
from gxsim.analysis.fit.placement.local_images import notes_on_images
from gxsim.analysis.fit.placement.place import BATCH_KINDS, Placed, place_case
from gxsim.analysis.fit.placement.price_basis import PriceBasis
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_required_quotas
from gxsim.analysis.fit.placement.reserves import ReserveCheck, ReserveLevel
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.analysis.fit.utilisation.extrapolation import CapacityRange
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.edits.replica_growth import ReplicaCap
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.errors import ScenarioError
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import Overuse, UsageCoverage
from gxsim.loader.case import Case
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import HOURS_PER_MONTH, Price, checked_price, monthly_cost
from gxsim.model.base.notes import LEFT_OUT, Action, NamedAssumption, Note
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.node import ARCH, Node, zone_of
from gxsim.model.spec.expectation import Expectation
from gxsim.simulation.results.overloads import Bottleneck
from gxsim.util.sentences import Option
from gxsim.util.units import listed

if TYPE_CHECKING:  # These import the simulator, which a growth forecast does not need.
    from gxsim.analysis.capacity.pinned_outages import PinnedOutageRow
    from gxsim.analysis.capacity.pool_limits import PoolLimitRow
    from gxsim.analysis.capacity.requests.right_sizing import NewRequestRow, RequestDecisionRow
    from gxsim.analysis.capacity.sizing.after_rollouts import RolloutRisk
    from gxsim.analysis.capacity.sizing.node_removal_search import RemovalPlan
    from gxsim.analysis.capacity.sizing.orders import OrderCheck
    from gxsim.analysis.capacity.sizing.unhelped_pods import BlockedReplacementRow
    from gxsim.analysis.capacity.sizing.verification import SavingVerification, SavingViolation
    from gxsim.analysis.fit.placement.scale_down import ScaleDownRow
    from gxsim.analysis.fit.placement.scattered_capacity import ClearingMoves
    from gxsim.analysis.fixes.remediation.plan import PatchPlan
    from gxsim.analysis.fixes.remediation.proposal import Proposal

SCHEDULED, PACKED, NEXT, REMOVED = "scheduler", "packing", "next best", "remove"
REMOVED_IF_PACKED, PREEMPTING = "remove if packed", "preemption"
DEFAULT_ARCH = "amd64"


class PlannedReserveRow(Row, frozen=True):
    """With a Suite's reserves: how full each pool that they match is on the recommended nodes."""

    reserve: Annotated[str, "The expectation as written in the suite"]
    pool: Annotated[str, "Name of the pool; empty: the whole cluster"]
    percent: Annotated[
        float | None, "The requested share, after the worst failure that it names; empty: no node is left"
    ]
    kept: Annotated[bool | None, "Whether that is within the bound; empty: a node has no zone"]


RESERVES = TableSchema.of(PlannedReserveRow, "reserves", given_by=("gxsim size",))


class NodesToAdd(Struct, frozen=True, kw_only=True):
    """The outcome of a search if new nodes make all pods fit."""

    counts: Counts  # by offer
    case: Case  # the input with these nodes
    spare_nodes: int = 0
    empty_spares: Sequence[MixRow] = ()
    keeps_room: bool = False  # whether the bound reserves capacity for some of the ``waiting_pods``


class NodesToRemove(Struct, frozen=True, kw_only=True):
    """The outcome of a search if the existing nodes are enough, even if none of them can go."""

    most_saved: float | None  # None if they lack capacity for a node failure
    refusal: str = ""  # why no further node can be removed, if the cause is not a shortage
    interrupted_jobs: tuple[str, ...] = ()  # Jobs with a running pod on a node that can be removed
    withheld_nodes: int = 0


class NoFittingNodes(Struct, frozen=True, kw_only=True):
    """The outcome of a search if no set of the offered nodes is enough."""

    lacks_shapes: bool = False  # whether no shape was given, and there is no worker to copy
    is_at_max: bool = False  # whether a shape has reached its max
    fits_no_node: bool = False  # whether the pods of the shortage do not even fit on an empty node


class SizeArguments(Struct, frozen=True, kw_only=True):
    """What the user has asked ``size``, as far as the verdict and the advice depend on it."""

    options: tuple[Option, ...] = ()  # those that a suggested command repeats
    has_changes: bool = False  # to the cluster or its replicas
    has_survive: bool = False  # The targets of a Suite do not count, because the verification judges them.


@dataclass(frozen=True, slots=True, kw_only=True)
class Sizing(CommandResult):
    """The result of ``size``.

    Attributes
    ----------
    mixes : Table
        The nodes to add or remove in each plan.
    fixes : Table
        All advice. Its fixes are tried when it is first read.
    pending_pods, pending_fix
        If today's nodes lack capacity for a node failure: the pods that one failure leaves Pending, and the setting or
        the nodes that cover all failures.
    waits_for_new_node : bool
        True if those pods are Pending only until a node pool has replaced the failed node, or has grown.
    state : ClusterState or None
        The cluster with the recommended nodes. None if no set of nodes is enough.
    present : int
        Number of nodes in the input, without those that the plan replaces.
    replaced_pool, replaced_nodes
        The pool that the plan replaces, and how many nodes go. With ``new_nodes=True``, all do, and there is no name.
    cost : Table or None
        The monthly cost of today's nodes and of the recommended ones. None unless nodes are replaced or removed.
    moves : ClearingMoves or None
        Moves of running pods after which the Pending pods fit without the new nodes.
    idle : Table or None
        Why the idle capacity of each pool stays. It is computed when first read. None if nodes are added or replaced,
        or if pods may be uncounted.
    node_count : Table or None
        Why each pool has its nodes in the plan. It is computed when first read. None without a plan.
    scale_down : Table or None
        The nodes to remove that their autoscaler would keep, and why. None without such removals or an autoscaler.
    plans_nodes : bool
        False if there are neither nodes nor shapes, so that requests are only summed or right-sized. ``state`` is then
        None.
    is_priced : bool
        Whether costs are prices per hour. Otherwise they are node counts.
    bound, most_saved : float
        Lower bound on the cost of the nodes to add, and upper bound on the savings of a removal.
    withheld_nodes : int
        The number of nodes that the known pods leave spare, but that stay because pods may be uncounted.
    spare_nodes : int
        The number of nodes to add that only save pods the wait after a failure, because autoscaled pools would make up
        for them. The plan of ``forecast`` leaves these out.
    preemption_saving : PreemptionSaving or None
        The workloads whose large pods force the plan, and the nodes that suffice if those pods may preempt others.
    redundancy_saving : RedundancySaving or None
        The nodes that suffice if replicas whose peers keep serving may stay Pending after a failure.
    order_check : OrderCheck or None
        The workloads that a failure leaves Pending if pods are scheduled in another order, and a smaller plan that
        only such orders rule out. The tables ``order_checks`` and ``order_shortages`` have the same.
    blocked_replacements : Table or None
        With ``survive``: the workloads whose anti-affinity keeps a replacement Pending while the old pod is
        Terminating. No plan buys nodes for that.
    pinned_outages : Table or None
        What a failure takes down until repair, however many nodes there are. With ``survive``, the verdict is then at
        least AT_RISK.
    unplaceable : tuple of str
        The workloads whose Pending pods no node on offer would take. The plan is for the others.
    local_volumes : tuple of str
        The PVs on the disks of replaced nodes, whose data you must copy.
    drain_blockers : tuple of str
        The workloads whose PDBs block the drain of the replaced pool today.
    loses_spare_node : bool
        True if the replaced nodes have capacity for a node failure, but no number of the new ones has.
    rollout_risk : RolloutRisk or None
        The workloads whose pods fit after a failure only until rollouts have spread the pods, and the cheapest fix. The
        verdict is then at least WARNING. The table ``rollout_shortages`` lists them.
    empty_spares : sequence of MixRow
        As rows of ``mixes``, the nodes of a replaced pool that must join after the drain, so that they stay empty.
    control_plane_workloads : mapping
        The workloads that need another control-plane node, which no plan buys. Each maps to whether it lacks one even
        with all nodes up.
    shortage : Shortage or None
        The pods that the scheduler leaves Pending on the packing's nodes, with one more node removed, or at best.
    limit : SizeLimit or None
        Why fewer nodes are not enough.
    pool_limits : Table or None
        The limits of node pools that the cheapest plan breaks. The recommended plan keeps the upper limits. If none
        can, ``state`` is None. The table is None without node pools.
    replica_caps, replica_floors : tuple of ReplicaCap
        The HPAs whose maxReplicas must be raised to run the replicas of the plan, and those whose minReplicas keeps
        more than were asked for.
    raised_quotas : mapping
        The limits that admit the pods which quotas reject today, by quota. The plan has capacity for those pods.
    load_changes : LoadChanges or None
        With ``load``: the replicas, limits, requests and quotas that the recommended nodes are for, and the limits that
        take a decision.
    load_range : CapacityRange or None
        With a ``load`` far above the measured one: the multiples of the measured load that capacity which is sized for
        it may really carry.
    requests, usage, with_old_requests
        With ``usage=True``: the new requests, the number of pods with known usage, and the result without right-sizing.
    request_decisions : Table or None
        With ``usage=True``: the requests that stay because they are deliberate, their usage is short or growing,
        raising them would undo the saving, or admission rejects the new ones.
    plan, withheld
        The Plan that sets the new requests, and the violations for which other requests stay as they are.
    verification : Verification or None
        What a saving was checked under, as in the table ``checks``.
    load_factors : tuple of float, or None
        The multiple of today's load that the cluster carries with all nodes up, before and after a saving.
    headroom_range : CapacityRange or None
        The range of the multiple after the saving, if that lies far above the measured load.
    currencies : tuple of str
        The currencies of the shapes to choose from. With several, the plan only has the fewest nodes.
    resilience, levels
        With ``resilience=True``, a table with one row per failure, and the full result for each row by its name.
    shape_plans : Table or None
        The nodes to add, and their cost, with each of several shapes alone. It is computed when first read.
    reserves, unmatched_reserves, hidden_pools
        How full the recommended nodes are by each reserve of the Suite, the reserves that match no pool, and the pools
        that exceed a bound which the cluster as a whole keeps.
    """

    mixes: Table[MixRow] = field(default_factory=lambda: MIXES.build(()))
    beginning: InputSummary
    survive: FailureTolerance
    present: int
    arguments: SizeArguments = field(default=SizeArguments(), repr=False)
    state: ClusterState | None = None
    # A search for nodes sets exactly one of these three.
    addition: NodesToAdd | None = field(default=None, repr=False, compare=False)
    removal: NodesToRemove | None = None
    no_fit: NoFittingNodes | None = None
    replaced_pool: str = ""
    replaced_nodes: int = 0
    cost: Table[CostRow] | None = None
    prices: PriceBasis = field(default=PriceBasis(), repr=False)
    is_priced: bool = False
    price_dates: tuple[str, ...] = ()
    bound: float = 0.0
    demand: RequestTotal | None = None  # what the pods request, if there are no nodes to plan and no usage is asked for
    shortage: PendingPods | None = None
    is_interrupted: bool = False
    limit: SizeLimit | None = None
    overuse: Overuse | None = None  # on the recommended nodes
    added: AddedDemand | None = None  # by ``growth``
    not_replaced: Mapping[str, str] = field(default_factory=dict)  # why replacement pods are rejected, by workload
    is_loss_asked: bool = False  # if False, ``survive`` is only the default N-1 margin for removals
    pool_limits: Table[PoolLimitRow] | None = None
    replica_caps: tuple[ReplicaCap, ...] = ()
    replica_floors: tuple[ReplicaCap, ...] = ()
    raised_quotas: RequiredQuotas = field(default_factory=dict)
    overload: LoadOverload | None = None  # on the recommended nodes, if the load was changed
    load_changes: LoadChanges | None = field(default=None, repr=False)
    load_range: CapacityRange | None = None
    requests: Table[NewRequestRow] | None = None
    request_decisions: Table[RequestDecisionRow] | None = None
    usage: UsageCoverage | None = None
    with_old_requests: Sizing | None = field(default=None, repr=False)
    plan: PatchPlan | None = field(default=None, repr=False, compare=False)
    withheld: tuple[SavingViolation, ...] = field(default=(), repr=False)
    verification: SavingVerification | None = field(default=None, repr=False)
    load_factors: tuple[float, float] | None = None
    currencies: tuple[str, ...] = ()
    resilience: Table[ResilienceRow] | None = None
    levels: Mapping[str, Sizing] = field(default_factory=dict, repr=False)
    shape_plans: Table[ShapePlanRow] | None = None
    reserve_check: ReserveCheck = field(default=ReserveCheck(), repr=False, compare=False)
    hidden_pools: tuple[ReserveLevel, ...] = field(default=(), repr=False, compare=False)
    case: Case | None = field(default=None, repr=False, compare=False)  # the input, before any change
    changed: Case | None = field(default=None, repr=False, compare=False)  # the input, after all changes
    headroom_range: CapacityRange | None = None
    preemption_saving: PreemptionSaving | None = None
    rollout_risk: RolloutRisk | None = field(default=None, repr=False)
    control_plane_workloads: Mapping[str, bool] = field(default_factory=dict)
    redundancy_saving: RedundancySaving | None = None
    moves: ClearingMoves | None = None
    idle: Table[IdlePartRow] | None = field(default=None, repr=False, compare=False)
    # The rows of ``node_count`` before large pods are charged: for the pools that the plan sizes, and for any others.
    node_counts: tuple[Table[NodeCountRow], ...] = field(default=(), repr=False, compare=False)
    scale_down: Table[ScaleDownRow] | None = field(default=None, repr=False, compare=False)
    order_check: OrderCheck | None = field(default=None, repr=False)
    blocked_replacements: Table[BlockedReplacementRow] | None = None
    pinned_outages: Table[PinnedOutageRow] | None = None
    unplaceable: tuple[str, ...] = ()
    local_volumes: tuple[str, ...] = ()
    drain_blockers: tuple[str, ...] = ()
    loses_spare_node: bool = False
    pending_pods: Table[PendingWorkloadRow] = field(default_factory=lambda: PENDING_PODS.build(()))
    pending_fix: Proposal | None = None
    waits_for_new_node: bool = False
    fixes: Table[FixRow] = field(default_factory=lambda: FIXES.build(()), repr=False, compare=False)

    @property
    def plans_nodes(self) -> bool:
        return any((self.addition, self.removal, self.no_fit))

    @property
    def spare_nodes(self) -> int:
        return self.addition.spare_nodes if self.addition else 0

    @property
    def empty_spares(self) -> Sequence[MixRow]:
        return self.addition.empty_spares if self.addition else ()

    @property
    def most_saved(self) -> float | None:
        return self.removal.most_saved if self.removal else None

    @property
    def withheld_nodes(self) -> int:
        return self.removal.withheld_nodes if self.removal else 0

    @property
    def reserves(self) -> tuple[ReserveLevel, ...]:
        return tuple(self.reserve_check.levels)

    @property
    def unmatched_reserves(self) -> tuple[Expectation, ...]:
        return tuple(self.reserve_check.unmatched)

    @property
    def is_enough(self) -> bool:
        """True if no node needs to be added."""
        return self.removal is not None

    @property
    def added_nodes(self) -> int:
        """The number of nodes that the plan adds."""
        return sum(self.addition.counts) if self.addition else 0

    @property
    def final_state(self) -> FinalState:
        """The cluster with the recommended nodes. Raises ScenarioError without a plan."""
        if self.state is None or self.case is None or self.changed is None:
            problem = "there is no plan, and so no cluster afterwards; the answer says what is missing"
            raise ScenarioError("size", problem)
        case = self.addition.case if self.addition else self.changed
        return FinalState(case=case, state=self.state, when="with the plan", case_before=self.case, notes=self.notes)

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        further = (
            self.devices,
            self.load_changes.table if self.load_changes else None,
            _build_reserve_table(self.reserves),
            self.verification.table if self.verification else None,
        )
        of_orders = tables_by_name(*self.order_check.tables) if self.order_check else {}
        tables = {**super(Sizing, self).tables, **{table.name: table for table in further if table}, **of_orders}
        deferred = (self.node_count, self.rollout_risk.table if self.rollout_risk else None)
        return tables | tables_by_name(*(table for table in deferred if table is not None))

    @property
    def node_count(self) -> Table[NodeCountRow] | None:
        """Why each pool has its nodes in the plan."""
        return self._join_node_counts(self.node_counts)

    @property
    def sized_node_count(self) -> Table[NodeCountRow] | None:
        """The rows of ``node_count`` for the pools that get new nodes, or for all pools if none does."""
        return self._join_node_counts(self.node_counts[:1])

    def _join_node_counts(self, parts: Sequence[Table[NodeCountRow]]) -> Table[NodeCountRow] | None:
        def build() -> Table[NodeCountRow]:
            sized = charge_large_pods(parts[0], self.preemption_saving, self.nodes_for_large_pods)
            return NODE_COUNT.build([*sized, *(row for part in parts[1:] for row in part.records())])

        return NODE_COUNT.deferred(build) if parts else None

    @property
    def depends_on_order(self) -> bool:
        """True if a failure leaves pods Pending on the recommended nodes when they are scheduled in another order."""
        return bool(self.order_check and self.order_check.workloads)

    @property
    def fragile_workloads(self) -> tuple[str, ...]:
        """The workloads whose pods fit after a failure only until rollouts have spread the pods, the largest first."""
        return tuple(self.rollout_risk.shortages) if self.rollout_risk else ()

    @property
    def nodes_for_large_pods(self) -> float:
        """The share of the new nodes that preemption would save by their cost, as a number of them."""
        if self.preemption_saving is None:
            return 0.0
        return round(self.added_nodes * (1 - self.cost_of(PREEMPTING) / self.cost_of(SCHEDULED)), 6)

    @property
    def rests_on_other_changes(self) -> bool:
        """True if the plan holds only after changes that its own options do not make."""
        has_new_limits = self.raised_quotas or self.replica_caps or self.load_changes
        return bool(self.requests or has_new_limits or not self.passed)

    @property
    def unchecked_failures(self) -> int:
        """The number of node failures that were too many to check. A verification has its own count."""
        return self.order_check.recommended.unchecked if self.order_check and not self.verification else 0

    @property
    def required_quotas(self) -> RequiredQuotas:
        """The ``raised_quotas``, and the higher limits that growth and the DaemonSet pods of new nodes need."""
        of_growth = self.added.quotas if self.added else {}
        of_new_nodes = find_required_quotas(self.state) if self.state else {}
        return merge_limits(self.raised_quotas, of_growth, of_new_nodes)

    @property
    def devices(self) -> Table[DeviceRow] | None:
        """The GPUs and other devices of the recommended nodes, or None if they have none."""
        return build_device_table(self.state) if self.state else None

    @property
    def new_architectures(self) -> dict[str, str]:
        """The CPU architecture of each type of recommended node that the cluster's images may not support.

        These are the architectures that no present node has. Without present nodes, images are assumed to be amd64.
        """
        if self.state is None or self.is_enough:
            return {}
        today = self.case.cluster.nodes if self.replaced_pool and self.case else self.state.nodes[: self.present]
        known = {node.labels.get(ARCH, DEFAULT_ARCH) for node in today} or {DEFAULT_ARCH}
        added = {machine_type_of(node.labels) or node.name: node for node in self.state.nodes[self.present :]}
        return {name: node.labels[ARCH] for name, node in added.items() if node.labels.get(ARCH) not in {None, *known}}

    @property
    def last_zone(self) -> str:
        """The only zone that is left if the plan removes the nodes of all others, or else an empty string."""
        if self.state is None or not self.is_enough:
            return ""
        left = {zone_of(self.state.nodes[row]) for row in np.flatnonzero(self.state.node_exists).tolist()}
        emptied = {row.zone for row in self.records_of(REMOVED)} - left
        return left.pop() if len(left) == 1 and any(emptied) else ""

    @property
    def harm(self) -> Verdict:
        """BLOCKED if no nodes fit all pods, DEGRADED if some cannot start on any, and AT_RISK if nodes are lacking."""
        risks = (
            self.needs_nodes,
            self.lacks_n_minus_1,
            self.depends_on_order,
            self.loses_spare_node,
            self.arguments.has_survive and self.pinned_outages,
            self.replica_caps,
            self.overload,
        )
        warnings = (
            self.has_doubtful_requests,
            self.rollout_risk,
            self.blocked_replacements,
            self.has_unusable_spare,
            self.unplaceable,
            self.local_volumes,
            self.drain_blockers,
            self.replica_floors,
            self.overuse,
            self.is_interrupted,
            self.new_architectures,
            self.control_plane_workloads,
        )
        verdict = derive_verdict(
            is_blocked=self.no_fit is not None,
            is_degraded=not self.passed,
            is_at_risk=any(risks),
            is_uncertain=self.lacks_usage or len(self.currencies) > 1 or self.unchecked_failures > 0,
            has_warnings=any(warnings),
        )
        verdict = max(verdict, self.reserve_check.verdict)
        if self.load_changes:  # They may only bridge the time until pods are replaced.
            is_needed = self.load_changes.overload or self.load_changes.objectives
            verdict = max(verdict, Verdict.AT_RISK if is_needed else Verdict.WARNING)
        if self.verification:
            verdict = max(verdict, self.verification.verdict)
        return verdict

    @property
    def lacks_usage(self) -> bool:
        """True if right-sizing was asked for, but no pod's usage is known."""
        return self.usage is not None and not self.usage.known

    @property
    def planned_nodes(self) -> int:
        """The number of nodes that the known pods need."""
        return self.present + self.added_nodes - len(self.records_of(REMOVED)) - self.withheld_nodes

    @property
    def withholds_removal(self) -> bool:
        """True if the known pods leave nodes spare, but further pods may need them."""
        return self.withheld_nodes > 0

    @property
    def has_saving(self) -> bool:
        """True if nodes can be removed, and the verification leaves no doubt."""
        return bool(self.records_of(REMOVED)) and not (self.verification and self.verification.doubtful)

    @property
    def has_doubtful_requests(self) -> bool:
        """True if requests stay although their usage is short, growing or above them."""
        reasons = [row.reason for row in self.request_decisions.records()] if self.request_decisions else []
        return not {HoldReason.SHORT_USAGE, HoldReason.GROWING_USAGE, HoldReason.COSTS_SAVING}.isdisjoint(reasons)

    @property
    def needs_nodes(self) -> bool:
        """True if the input has nodes, but too few."""
        return bool(self.present) and not (self.is_enough or self.replaced_pool)

    @property
    def has_unusable_spare(self) -> bool:
        """True if capacity is kept for a failure, but admission would reject some of the replacement pods."""
        return bool(self.not_replaced and (any(self.survive) or self.resilience))

    @property
    def is_overloaded_for_lack_of_nodes(self) -> bool:
        """True if the only overload is that of the pods which a node failure leaves Pending."""
        if self.overload is None or not self.lacks_n_minus_1:
            return False
        return all(entry.bottleneck is Bottleneck.NODES for entry in self.overload.workloads)

    @property
    def lacks_n_minus_1(self) -> bool:
        """True if all pods fit on the current nodes, but would not after a node failure."""
        return self.is_enough and self.most_saved is None

    @property
    def passed(self) -> bool:
        """True if nodes were found on which every pod is admitted, is scheduled and can attach its volumes."""
        is_rejected = len(self.beginning.refused) or (self.is_loss_asked and self.not_replaced)
        exceeds_quota = self.added and self.added.quotas
        is_pending = any(self.control_plane_workloads.values())
        return not (self.no_fit or is_rejected or exceeds_quota or is_pending or self.unattached)

    @property
    def unattached(self) -> list[str]:
        """The workload of each scheduled pod that cannot start because its volume is attached to another node."""
        state = self.state
        return [pod_workload_key(state, pod) for pod in find_unattached_pods(state)] if state else []

    @property
    def is_proven(self) -> bool:
        """True if it is proven that no packing fits on cheaper nodes than the recommended ones.

        It does not say that these nodes are enough in every order of pods; see ``depends_on_order``.
        """
        if self.is_enough:
            return self.most_saved is not None and is_at_bound(self.cost_of(REMOVED), self.most_saved)
        if self.addition is None or self.addition.keeps_room:
            return False
        return is_at_bound(self.cost_of(SCHEDULED), self.bound)

    @property
    def waiting_pods(self) -> list[str]:
        """The pods that cannot leave a failed node: they are bare, have a volume there, or select it by name."""
        if (state := self.state) is None:
            return []
        pods = set[int]()
        for nodes, zone in enumerate_failures(state, self.survive):
            on_nodes = pods_on_nodes(state, nodes)
            pods.update(pod for pod in on_nodes if is_pinned_to_nodes(state, pod, nodes, is_zone=bool(zone)))
        return sorted(state.pod_key(pod) for pod in pods if not belongs_to_node(state, pod))

    def with_raised_quotas(self, raised: RaisedQuotas | None) -> Sizing:
        """Return the result with the rejections that were lifted before it was planned."""
        if raised is None or not raised.limits:
            return self
        limits = merge_limits(raised.limits, self.raised_quotas)
        return replace(self, beginning=raised.restore_rejections(self.beginning), raised_quotas=limits)

    def without_removals(self) -> Sizing:
        """Return the result without its advice to remove nodes. Their number is kept, because it gives a bound."""
        if self.removal is None:
            return self
        removed = self.records_of(REMOVED)
        return replace(
            self,
            mixes=MIXES.build(()),
            pool_limits=None,
            idle=None,
            node_counts=() if removed else self.node_counts,
            scale_down=None,
            order_check=None if removed else self.order_check,
            rollout_risk=None if removed else self.rollout_risk,
            removal=structs.replace(self.removal, withheld_nodes=len(removed)),
        )

    def rows_of(self, plan: str) -> Sequence[Mapping[str, Any]]:
        """Return the rows of ``mixes`` that belong to *plan*."""
        return list(self.mixes.keep(lambda row: row.plan == plan).rows())

    def records_of(self, plan: str) -> Sequence[MixRow]:
        """Return the same rows as ``rows_of``, as records."""
        return [row for row in self.mixes.records() if row.plan == plan]

    def cost_of(self, plan: str) -> float:
        """Return the cost of the nodes of *plan*: per hour if ``is_priced``, otherwise as a node count."""
        if not self.is_priced:
            return float(sum(row.nodes for row in self.records_of(plan)))
        return float(sum((row.cost_per_month or 0.0) / HOURS_PER_MONTH for row in self.records_of(plan)))


def is_at_bound(cost: float, bound: float) -> bool:
    """Return True if *cost* equals *bound* within rounding error."""
    return math.isclose(cost, bound, rel_tol=1e-5, abs_tol=1e-6)


def _mix_row(plan: str, node: Node, count: int, *, shape: str, option: str) -> MixRow:
    """Build a ``mixes`` row for *count* nodes like *node*, which *plan* adds or removes.

    *shape* is their display name, and *option* is the command-line option that makes the change.
    """
    price = checked_price(node)
    cost = monthly_cost([price])
    return MixRow(
        plan=plan,
        shape=shape,
        zone=zone_of(node),
        nodes=count,
        cpu_milli=node.allocatable.get("cpu", 0),
        memory_bytes=node.allocatable.get("memory", 0),
        cost_per_month=None if cost is None else round(count * cost, 4),
        currency=price.currency if price else "",
        option=option,
    )


def build_mix_rows(offers: Offers, plan: str, counts: Counts | None) -> list[MixRow]:
    """Build the ``mixes`` rows of a *plan* that adds *counts* nodes of the *offers*, the most numerous first."""
    chosen: list[tuple[Offer, int]] = [*zip(offers.offers, counts, strict=True)] if counts else []
    option = "--add-node" if offers.present else "--node-shape"
    return [
        _mix_row(plan, offer.node, count, shape=offer.label, option=f"{option} {offer.shape},count={count}")
        for offer, count in sorted(chosen, key=lambda entry: -entry[1])
        if count
    ]


def removal_to_sizing(
    removal_plan: RemovalPlan,
    nodes: Sequence[Node],
    survive: FailureTolerance,
    beginning: InputSummary,
    prices: Sequence[Price],
    jobs: Iterable[str],
) -> Sizing:
    """Convert a *removal_plan* for the existing *nodes* into a Sizing.

    *beginning* summarises the input. *prices* is empty if the search counted nodes instead of costs. The *jobs* run on
    the nodes that go.
    """
    plans = ((REMOVED, removal_plan.nodes), (REMOVED_IF_PACKED, removal_plan.packed))
    chosen = [(plan, nodes[row]) for plan, rows in plans for row in rows]
    mixes = (_mix_row(plan, node, 1, shape=node.name, option=f"--remove-node {node.name}") for plan, node in chosen)
    return Sizing(
        mixes=MIXES.build(mixes),
        beginning=beginning,
        survive=survive,
        present=len(nodes),
        state=removal_plan.state,
        is_priced=bool(prices),
        price_dates=_price_dates(nodes if prices else [node for _, node in chosen]),
        removal=NodesToRemove(
            most_saved=removal_plan.bound, refusal=removal_plan.refusal, interrupted_jobs=tuple(sorted(jobs))
        ),
        shortage=removal_plan.shortage,
        is_interrupted=removal_plan.is_interrupted,
    )


def addition_to_sizing(
    result: MixSearchResult, offers: Offers, survive: FailureTolerance, notes: list[Note], prices: Sequence[Price]
) -> Sizing:
    """Convert the *result* of a search for nodes to add into a Sizing."""
    rows = partial(build_mix_rows, offers)
    plans = {SCHEDULED: result.scheduled, PACKED: result.packed, NEXT: result.runner_up}
    placed = result.placed or place_case(offers.case(result.largest or [1] * len(offers.offers)))
    addition = None
    if result.scheduled:
        spares = rows(SCHEDULED, result.empty_spares)
        addition = NodesToAdd(counts=tuple(map(int, result.scheduled)), case=placed.case, empty_spares=spares)
    return Sizing(
        mixes=MIXES.build([*rows(plan, counts) for plan, counts in plans.items()]),
        beginning=summarise_placement(placed, notes),
        survive=survive,
        present=offers.present,
        state=reschedule_stranded_pods(placed.state, placed.case.profile) if addition else None,
        addition=addition,
        no_fit=None if addition else _explain_no_fit(result, offers),
        is_priced=bool(prices),
        price_dates=_price_dates(offer.node for offer in offers.offers),
        currencies=tuple(sorted({price.currency for offer in offers.offers if (price := checked_price(offer.node))})),
        bound=result.bound,
        shortage=result.shortage,
        is_interrupted=result.is_interrupted,
    )


def _explain_no_fit(result: MixSearchResult, offers: Offers) -> NoFittingNodes:
    tried = zip(offers.offers, result.largest or (), strict=False)
    # If no node survives, a shape's max is not the cause.
    has_nodes = result.shortage is None or bool(surviving_nodes(result.shortage.state).any())
    is_at_max = has_nodes and any(count == offer.max_nodes for offer, count in tried)
    return NoFittingNodes(is_at_max=is_at_max, fits_no_node=result.fits_no_node)


def _build_reserve_table(levels: Sequence[ReserveLevel]) -> Table[PlannedReserveRow]:
    return RESERVES.build(
        PlannedReserveRow(
            reserve=level.reserve.text,
            pool=level.pool_name,
            percent=level.percent if level.is_known and math.isfinite(level.percent) else None,
            kept=not level.is_missed if level.is_known else None,
        )
        for level in levels
    )


def summarise_placement(placed: Placed, notes: Sequence[Note]) -> InputSummary:
    """Return the input summary of *placed* with *notes*, plus notes on idle Jobs and node-local images."""
    running = {pod_workload_key(placed.state, pod) for pod in np.flatnonzero(placed.state.pod_active).tolist()}
    jobs = (job for job in placed.case.cluster.workloads if job.kind in BATCH_KINDS and not job.finished)
    names = sorted({job.key for job in jobs if job.owner is None} - running)
    if names:
        subject, reason = "Jobs and CronJobs", f"not running now: {listed(names, 3)}"
        idle = Note(category=LEFT_OUT, subject=subject, reason=reason, first=True, no_gap=NamedAssumption.STEADY_DEMAND)
        notes = [*notes, idle]
    beginning = placed.beginning.with_external_controllers(placed.state, ()).measuring_capacity()
    return beginning.touching(Action.SCHEDULE).with_notes([*notes, *notes_on_images(placed.state)])


def _price_dates(nodes: Iterable[Node]) -> tuple[str, ...]:
    """Return the distinct dates of the list prices of *nodes*."""
    return tuple(sorted({price.listed for price in map(checked_price, nodes) if price} - {""}))
