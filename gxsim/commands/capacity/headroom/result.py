"""Define ``Headroom``, the result of ``headroom``, and build its tables."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Annotated, NamedTuple

import numpy as np
from msgspec import structs

from gxsim.analysis.base.arguments import unknown_label_error
from gxsim.analysis.base.fix_table import FIXES, FixRow
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT, Capacity
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.load_result import NOW, LoadLimit, LoadLimits
from gxsim.analysis.capacity.peak import AUTOSCALERS, PeakHpaRow
from gxsim.analysis.capacity.pending_pods import PENDING_PODS, PendingWorkloadRow
from gxsim.analysis.capacity.requests.request_advice import REQUESTS_AND_USAGE, UsageAdviceRow
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.devices import DeviceRow
from gxsim.analysis.fit.placement.memory_pressure import FullNode
from gxsim.analysis.fit.placement.pool_table import POOLS, PoolTotalsRow, RequestedShare
from gxsim.analysis.fit.placement.reserves import ReserveCheck
from gxsim.analysis.fit.placement.resource_measures import USAGE, VOLUMES, ResourceMeasure, compute_free_resources
from gxsim.analysis.fit.placement.totals import TOTALS, CapacityTotals, TotalsRow
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fixes.edits.demand_growth import AddedDemand
from gxsim.analysis.fixes.edits.percentile_requests import P95
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.commands.capacity.headroom.fits import Fits, HeadroomRow, read_fits
from gxsim.commands.capacity.headroom.pool_limits import Bound, PoolHeadroom
from gxsim.commands.capacity.headroom.quotas import TightQuotaRow
from gxsim.commands.capacity.headroom.shapes import ExtraNodeRow
from gxsim.commands.capacity.headroom.situations import WorstCase
from gxsim.errors import Argument
from gxsim.kube.state import CPU, MEMORY, PENDING, PODS, STORAGE, ClusterState
from gxsim.kube.state.usage import UsageCoverage, has_pod_usage
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import AnyTable, Row, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint, Violation
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.k8s.pod import Container
from gxsim.model.spec.model import Model
from gxsim.simulation.reasons import Reason
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.simulation.reasons.pools import refusal_reason
from gxsim.simulation.results.nodes import has_disk_size
from gxsim.simulation.results.overloads import Bottleneck
from gxsim.util.sentences import Option
lazy from gxsim.analysis.questions.latency.highest_load import ObjectiveLimit

MEASURES, QUOTA = ("requests", "limits", USAGE, VOLUMES), "quota"
PREEMPTION, POOL_LIMITS = "preemption", "pool-limits"
FREE_MEASURES = ("requests", "limits", USAGE)
GIVEN_BY = ("gxsim headroom",)
FITS = TableSchema.of(HeadroomRow, "headroom", given_by=GIVEN_BY)


class FreeCapacityRow(Row, frozen=True):
    """Free capacity of each node (negative if overcommitted), and the new pods that fit on it."""

    node: Annotated[str, "Name of the node", "Node"]
    free_cpu_milli: Annotated[int | None, "Free CPU by requests; empty: unknown"]
    free_memory_bytes: Annotated[int | None, "Free memory by requests; empty: unknown"]
    free_by_limits_cpu_milli: Annotated[int | None, "Free CPU by limits; empty: unknown"]
    free_by_limits_memory_bytes: Annotated[int | None, "Free memory by limits; empty: unknown"]
    free_by_usage_cpu_milli: Annotated[int | None, "Free CPU by usage; empty: unknown"]
    free_by_usage_memory_bytes: Annotated[int | None, "Free memory by usage; empty: unknown"]
    free_disk_bytes: Annotated[int | None, "Free disk after volumes; empty: the disk size is unknown", "Free disk"]
    free_pods: Annotated[int, "Free pod slots", "Free pod slots"]
    takes: Annotated[int, "Pods of the copies that are placed on it", "New pods"]
    binds: Annotated[str, "Why the next pod does not fit", "Limited by"]
    allocatable_cpu_milli: Annotated[int, "Allocatable CPU"]
    allocatable_memory_bytes: Annotated[int, "Allocatable memory"]

    @property
    def free_by_measure(self) -> dict[str, tuple[int | None, int | None]]:
        """The free CPU and memory by each of ``FREE_MEASURES``."""
        return {
            "requests": (self.free_cpu_milli, self.free_memory_bytes),
            "limits": (self.free_by_limits_cpu_milli, self.free_by_limits_memory_bytes),
            USAGE: (self.free_by_usage_cpu_milli, self.free_by_usage_memory_bytes),
        }


FREE_ON_NODES = TableSchema.of(FreeCapacityRow, "nodes", given_by=GIVEN_BY)


class DomainCapacityRow(Row, frozen=True):
    """Free capacity and new pods, grouped by a node label."""

    label: Annotated[str, "Key of the label"]
    value: Annotated[str, "Value of the label", "Value"]
    nodes: Annotated[int, "Nodes with that value", "Nodes"]
    pods: Annotated[int, "Pods of the copies that are placed there", "New pods that fit"]
    free_cpu_milli: Annotated[int, "Unrequested CPU of the nodes that the copies may use", "Free CPU"]
    free_memory_bytes: Annotated[int, "Unrequested memory of the nodes that the copies may use", "Free memory"]


DOMAINS = TableSchema.of(DomainCapacityRow, "domains", given_by=GIVEN_BY)
DOMAIN_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


class HeadroomConcern(StrEnum):
    """A finding that only ``headroom`` reports. The values are the ``subjects`` of its fixes."""

    CAPACITY = "capacity"
    FATAL_FAILURE = "fatal failure"
    UNHELPED = "other Pending pods"  # those of the worst failure, if the fix for node failures helps none of them
    BROKEN_CONTROL_PLANE = "broken control plane"
    QUOTA = "quota"
    CAPPED_HPAS = "capped HPAs"
    FULL_NODE = "full node"
    NO_USAGE = "no usage"
    REQUESTS = "requests"
    LOAD_LIMIT = "load limit"
    DOWN_PATHS = "down paths"
    OBJECTIVE = "objective"


class FirstLimit(NamedTuple):
    """The *limit* on load that needs attention first, and its *situation*."""

    situation: str
    limit: LoadLimit

    @property
    def workloads(self) -> list[str]:
        return list(dict.fromkeys(str(entry.workload) for entry in self.limit.overloaded))


@dataclass(frozen=True, slots=True, kw_only=True)
class Headroom(CommandResult):
    """The result of ``headroom``.

    Attributes
    ----------
    name : str
        Description of one copy. ``nouns`` has its singular and plural for use in a sentence.
    fits : Table
        Copies that fit by each measure in each situation, with the worst node failure. The failures of two nodes are
        simulated when it is first read.
    fixes : Table
        All advice. Its fixes are tried when it is first read.
    pending_pods : Table
        The pods that lack a node now, or after a node failure.
    nodes, domains : Table
        Free capacity and new pods, per node and per value of a node label.
    totals : Table
        Capacity, requests, usage and cost by pool, or by the groups that ``by`` names.
    totals_by_pool : Table
        The requested share of each node pool, with all nodes up and with its worst node down.
    capacity : CapacityTotals
        The ``totals``, and the tables on storage.
    shapes : Table
        Additional copies that fit with one more node of each shape.
    autoscalers : Table
        Replicas of each HPA that fit at peak.
    preempted_at_maxima : tuple of str
        The workloads whose pods are preempted and stay Pending when all HPAs are at their maxima.
    requests : Table
        Requests and usage of each workload.
    usage : UsageCoverage
        Number of pods with known usage.
    p95 : UsageCoverage or None
        Number of pods with a known 95th percentile. None unless ``usage=True`` was passed.
    at_pool_limits : PoolHeadroom or None
        Copies that fit once the node pools have grown. None if the cluster has no node autoscaler.
    load : LoadLimits or None
        The largest load factors, which the tables ``load`` and ``load_limits`` list. None if a kind of copy was given,
        or if no rate is known and ``load_coverage``, the share of the requested CPU with known usage, is too small.
    tight_quotas : Table or None
        The ResourceQuotas that admit few more replicas. None if there are none, or ``load`` is not the main answer.
    full_nodes : tuple of FullNode
        The nodes that use at least 90% of their memory, fullest first.
    reserves : ReserveCheck
        How full the pools are by each reserve of the Suite.
    """

    name: str
    state: ClusterState = field(repr=False, compare=False)  # in which the copies are counted
    fits: Table[HeadroomRow]
    main_rows: tuple[HeadroomRow, ...] = field(repr=False)  # the rows of ``fits`` except N-2, which no verdict needs
    nodes: Table[FreeCapacityRow]
    domains: Table[DomainCapacityRow]
    shapes: Table[ExtraNodeRow]
    totals_by_pool: Table[PoolTotalsRow] = field(default_factory=lambda: POOLS.build(()))
    autoscalers: Table[PeakHpaRow] = field(default_factory=lambda: AUTOSCALERS.build(()))
    requests: Table[UsageAdviceRow] = field(default_factory=lambda: REQUESTS_AND_USAGE.build(()))
    pending_pods: Table[PendingWorkloadRow] = field(default_factory=lambda: PENDING_PODS.build(()))
    fixes: Table[FixRow] = field(default_factory=lambda: FIXES.build(()), repr=False, compare=False)
    devices: Table[DeviceRow] | None = None  # None if no node has GPUs or other devices
    beginning: InputSummary | None = None
    case: Case | None = field(default=None, repr=False, compare=False)  # to which the fixes apply
    is_as_given: bool = field(default=True, repr=False)  # False if ``state`` has grown, settled or rescheduled pods
    usage: UsageCoverage = UsageCoverage()
    nouns: tuple[str, str] = ("copy", "copies")
    is_of_tenant: bool = False
    p95: UsageCoverage | None = None
    at_pool_limits: PoolHeadroom | None = None
    load: LoadLimits | None = None
    load_coverage: float = 0.0
    tight_quotas: Table[TightQuotaRow] | None = None
    is_default_pod: bool = False
    pod_size: str = ""  # of the default pod, such as "1 CPU and 1Gi"
    is_limited_by_disk: bool = False  # Otherwise the count by volumes is that of free pod slots, or the like.
    has_unknown_nodes: bool = False  # The copies select a label that no node shape has.
    pods_without_requests: int = 0
    # The pods that are Pending today and that a new node would take, the others, and those after the worst failure
    waiting: PendingPods | None = field(default=None, repr=False, compare=False)
    stuck: PendingPods | None = field(default=None, repr=False, compare=False)
    stranded: PendingPods | None = field(default=None, repr=False, compare=False)
    waits_for_new_node: bool = False  # whether a node pool ends the wait of the ``stranded`` pods
    throttled: Container | None = field(default=None, repr=False)  # whose CPU limit is the ``first_limit``
    size_options: tuple[Option, ...] = ()  # with which ``size`` plans for the same pods
    requested: RequestedShare = RequestedShare()
    # by node: why it rejects the next copy
    violations: Mapping[str, tuple[Violation, ...]] = field(default_factory=dict)
    candidate_nodes: frozenset[str] = frozenset()  # not excluded by a taint, a cordon or node affinity
    # by measure: the most Pending pods after one node failure that another node could take
    movable_pending: Mapping[str, int] = field(default_factory=dict)
    pending_fix: Proposal | None = None  # for the pods that are Pending now or after a node failure
    helped_instead: PendingPods | None = None  # the pods that it is for, if it helps none of the ``stranded`` ones
    skipped_nodes: frozenset[ObjectRef] = frozenset()  # whose failure is not simulated, and may leave pods Pending
    namespace: str = ""  # limits the HPAs that count for the verdict
    preempted_at_maxima: tuple[str, ...] = ()
    added: AddedDemand | None = None  # by ``growth``
    reserves: ReserveCheck = field(default=ReserveCheck(), repr=False, compare=False)
    redundancy_saving: RedundancySaving | None = None  # if the nodes of ``pending_fix`` only restart spare replicas
    full_nodes: tuple[FullNode, ...] = ()
    capacity: CapacityTotals | None = field(default=None, repr=False, compare=False)

    @property
    def totals(self) -> Table[TotalsRow]:
        return self.capacity.totals if self.capacity else TOTALS.build(())

    @property
    def harm(self) -> Verdict:
        """AT_RISK if no copy fits, a reserve is missed, or pods lack a node today or after a failure.

        It is WARNING if capacity is short otherwise, a node is nearly out of memory, or any other pod is Pending.
        It is DEGRADED if the control plane starts no pod.
        """
        has_warnings = bool(self.full_nodes or self.waiting or self.stuck)
        today = derive_verdict(
            is_degraded=bool(self.stopped_component), is_at_risk=self.has_waiting_pods, has_warnings=has_warnings
        )
        return max(self.harm_of_headroom, self.reserves.verdict, today)

    @property
    def stopped_component(self) -> Reason | None:
        """Why no new pod starts at all, if the snapshot shows a control-plane component as down."""
        return explain_stopped_component(self.state)

    @property
    def has_waiting_pods(self) -> bool:
        """True if pods are Pending for lack of a node, and no autoscaler may add one."""
        return bool(self.waiting) and not self.may_grow

    @property
    def harm_of_headroom(self) -> Verdict:
        """The harm by the copies and the load that fit, whatever is missing today."""
        is_limited = bool(self.added and (self.added.quotas or self.added.caps))
        verdict = max(self._capacity_verdict(), derive_verdict(is_at_risk=is_limited))
        if self.load:
            verdict = max(verdict, self.load.verdict if self.is_about_load else min(self.load.verdict, Verdict.WARNING))
        return verdict

    @property
    def lacks_capacity(self) -> bool:
        """True if no copy fits now or with a node down, and neither an autoscaler nor another fix adds a node."""
        fits = self.by_requests
        if fits.has_spare_capacity or self.has_unknown_nodes or (self.may_grow and self.p95 is None):
            return False
        fits_after_failure = bool(fits.n_minus_1 and fits.n_minus_1.count)
        return not self.pending_fix or (self.is_of_tenant and not fits_after_failure)

    @property
    def is_blocked_by_rules(self) -> bool:
        """True if taints, node selection or a host port keep the copies off every node, whatever its capacity."""
        blockers = ({violation.constraint for violation in self.violations[node]} for node in self.candidate_nodes)
        return all(Constraint.HOST_PORT in constraints for constraints in blockers)

    @property
    def exhausted_measures(self) -> list[str]:
        """Which of usage and disk space leave no capacity for a copy, although the requests do."""
        by_measure = {measure: self.fits_by(measure) for measure in (USAGE, VOLUMES)}
        exhausted = [measure for measure, fits in by_measure.items() if fits and not fits.now.count]
        return exhausted if self.by_requests.now.count else []

    @property
    def first_limit(self) -> FirstLimit | None:
        """The first overload that lasts at today's load, else the lowest limit if any is tight, else that of today.

        An overload that only follows from ``pending_pods`` is left to their fix.
        """
        if self.load is None or not self.is_about_load or self.load.stops_all_requests:
            return None
        pending, limits = {row.workload for row in self.pending_pods.records()}, []
        for situation, limit in self.load.limits.items():
            lacks_nodes = all(e.bottleneck is Bottleneck.NODES and str(e.workload) in pending for e in limit.overloaded)
            if not lacks_nodes and (situation == NOW or limit.factor < 1):
                limits.append(FirstLimit(situation, limit))
        lasting = (first for first in limits if first.limit.sustained.factor < 1)
        return next(lasting, None) or min(limits, key=lambda first: first.limit.factor, default=None)

    @property
    def missed_objective(self) -> ObjectiveLimit | None:
        """The latency objective that is worst today, unless all hold."""
        objectives = self.load.objectives if self.load else ()
        missed = (limit for limit in objectives if limit.today.verdict > Verdict.OK)
        return min(missed, key=lambda limit: (-limit.today.verdict, limit.factor or 0.0), default=None)

    @property
    def needs_nodes(self) -> bool:
        """True if today's pods do not fit now or after a node failure, or miss a reserve."""
        return bool(self.waiting or self.by_requests.pending or self.reserves.missed)

    @property
    def is_about_load(self) -> bool:
        """True if ``load`` is the main answer: rates or most of the usage are known, and no count was asked for."""
        return self.load is not None and (self.load.is_representative or self.load.basis.has_rates) and self.p95 is None

    @property
    def tables(self) -> Mapping[str, AnyTable]:
        load = (self.load.table, self.load.limits_table, self.load.outages_table) if self.load else ()
        capacity = self.capacity
        storage = (capacity.storage_requests, capacity.storage_by_class, capacity.storage_supply) if capacity else ()
        return {**super(Headroom, self).tables, **tables_by_name(*load, self.totals, *storage)}

    def fits_by(self, measure: str) -> Fits | None:
        """Return the headroom now and at N-1 by *measure*, such as requests or usage. None if it is unknown."""
        return read_fits(self.main_rows, measure, self.movable_pending)

    @property
    def by_requests(self) -> Fits:
        """The headroom by requests."""
        fits = self.fits_by("requests")
        assert fits is not None
        return fits

    @property
    def main_fits(self) -> Fits:
        """The headroom by usage if that was asked for and is known, and otherwise by requests."""
        by_usage = self.fits_by(USAGE) if self.p95 is not None else None
        return by_usage or self.by_requests

    @property
    def may_grow(self) -> bool:
        """True if node pools add, or may add, capacity for more copies than fit now."""
        pools = self.at_pool_limits
        return pools is not None and (pools.fits > self.by_requests.now.count or pools.bound is Bound.UNKNOWN)

    @property
    def capped_hpas(self) -> list[str]:
        """The HPAs in ``namespace`` for which fewer than maxReplicas fit."""
        hpas = (hpa for hpa in self.autoscalers.records() if is_in_namespace(hpa.autoscaler, self.namespace))
        return [hpa.autoscaler for hpa in hpas if hpa.fit < hpa.max_replicas]

    def _capacity_verdict(self) -> Verdict:
        fits, by_usage, is_by_usage = self.main_fits, self.fits_by(USAGE), self.p95 is not None
        if self.has_unknown_nodes or (is_by_usage and by_usage is None):
            return Verdict.UNKNOWN
        is_exhausted = any(measure.now.count == 0 for measure in (fits, by_usage, self.fits_by(VOLUMES)) if measure)
        verdict = derive_verdict(
            is_at_risk=bool(fits.pending or fits.fatal_failure or not fits.now.count or fits.n_minus_1 is None),
            has_warnings=is_exhausted or bool(self.capped_hpas) or not fits.has_spare_capacity,
        )
        if is_by_usage or not self.may_grow or fits.fatal_failure or verdict is Verdict.OK:
            return verdict
        # With node pools, a lack of capacity only means waiting for a new node.
        assert self.at_pool_limits is not None
        return Verdict.WARNING if self.at_pool_limits.fits > fits.now.count else Verdict.UNKNOWN


def build_fits_table(
    state: ClusterState,
    worst: Mapping[tuple[str, str], WorstCase],
    failures: Sequence[FailureCases],
    at_pool_limits: PoolHeadroom | None,
    *,
    has_p95: bool,
) -> Table[HeadroomRow]:
    """Build the ``headroom`` table from the *worst* result for each (measure, situation)."""
    by_situation = {cases.name: cases for cases in failures}
    rows: list[HeadroomRow] = []
    for situation in ("now", "peak", *by_situation):
        measures = list(MEASURES)
        if (QUOTA, situation) in worst:
            measures.append(QUOTA)
        if has_p95 and situation != "peak":
            measures.append(P95)
        if (PREEMPTION, situation) in worst:
            measures.append(PREEMPTION)
        for measure in measures:
            row = _fits_row(state, measure, situation, worst.get((measure, situation)))
            if situation in by_situation:
                row = _with_failures(state, row, by_situation[situation])
                if measure == "requests" and (bounds := by_situation[situation].bounded):
                    bound_fits = min(row.fits or 0, *bounds.values())
                    row = structs.replace(row, losses_bounded=len(bounds), bound_fits=bound_fits)
            if measure in (USAGE, P95) and (measure, "now") not in worst:
                row = structs.replace(row, fits=None, worst_loss="", binds="", pending=rows[-1].pending)
            rows.append(row)
    if at_pool_limits:
        rows.append(_pool_limit_row(rows[0], at_pool_limits))
    return FITS.build(rows)


def _pool_limit_row(now: HeadroomRow, result: PoolHeadroom) -> HeadroomRow:
    """Derive the ``FITS`` row at the pools' limits from the row for the cluster as it is *now*."""
    quota = result.denial.exceeded_quota if result.denial else ""
    binds: Reason | str = {Bound.UNLIMITED: "no pool limit", Bound.SEARCH_LIMIT: SEARCH_LIMIT}.get(result.bound, "")
    if result.denial:
        binds = explain_denial(result.denial)
    elif result.refusal:
        binds = refusal_reason(result.refusal)
    return structs.replace(
        now,
        situation=POOL_LIMITS,
        fits=None if result.bound is Bound.UNKNOWN else result.fits,
        limited=result.bound in (Bound.SEARCH_LIMIT, Bound.UNLIMITED),
        binds=binds,
        quota=quota,
        quota_resources=", ".join(result.denial.resources) if result.denial and quota else "",
    )


def _fits_row(state: ClusterState, measure: str, situation: str, outcome: WorstCase | None) -> HeadroomRow:
    """Build a ``FITS`` row, assuming that scheduling works. *outcome* is None if nothing was computed."""
    worst = outcome or WorstCase()
    denial = worst.capacity.denial
    quota = denial.exceeded_quota if denial else ""
    are_all_equal = worst.checked > 1 and worst.capacity.fits == worst.max_fits
    row = HeadroomRow(
        counting=measure,
        situation=situation,
        fits=worst.capacity.fits if outcome else None,
        limited=worst.capacity.limited,
        worst_loss="any" if are_all_equal else _join_node_names(state, worst.failed_nodes),
        pending=worst.pending,
        binds=worst.capacity.limited_by,
        quota=quota,
        quota_resources=", ".join(denial.resources) if denial and quota else "",
    )
    return structs.replace(row, fits=None, worst_loss="", binds="") if worst.is_unknown else row


def _with_failures(state: ClusterState, row: HeadroomRow, failures: FailureCases) -> HeadroomRow:
    """Return the N-1 or N-2 *row* with the outcome of its *failures*.

    If one of them takes down the control plane or a webhook, no copy fits and the row's result moves to ``other_…``.
    """
    row = structs.replace(
        row,
        losses_asked=len(failures.schedulable) + len(failures.control_plane_down) + len(failures.webhook_down),
        losses=math.comb(int(np.count_nonzero(state.node_exists)), failures.size),
        losses_of_control_plane=len(failures.control_plane_down),
        losses_of_webhooks=len(failures.webhook_down),
    )
    if not failures.why:
        return row
    return structs.replace(
        row,
        fits=0,
        limited=False,
        worst_loss=_join_node_names(state, (failures.control_plane_down or failures.webhook_down)[0]),
        binds=failures.why,
        quota="",
        quota_resources="",
        other_fits=row.fits,
        other_worst_loss=row.worst_loss,
        other_binds=f"quota {row.quota}: {row.quota_resources}" if row.quota else row.binds,
    )


def _join_node_names(state: ClusterState, nodes: tuple[int, ...]) -> str:
    return ", ".join(state.nodes[node].name for node in nodes)


def build_node_table(
    state: ClusterState, measures: Sequence[ResourceMeasure], now: Capacity, model: Model
) -> Table[FreeCapacityRow]:
    """Build the table of free capacity per node by each measure, in millicores and bytes.

    Capacity by usage is None for a node on which no pod has known usage. *now* is the current capacity by requests.
    """
    bound = state.pod_active & (state.pod_node != PENDING)
    measured = bound & has_pod_usage(state, model.usage)
    unknown = set(state.pod_node[bound].tolist()) - set(state.pod_node[measured].tolist())
    free_amounts = {measure.name: compute_free_resources(state, measure) for measure in measures}
    has_size, rows = has_disk_size(state), []

    def get_free(measure: str, node: int, resource: int) -> int | None:
        is_known = measure in free_amounts and not (measure == USAGE and node in unknown)
        return int(free_amounts[measure][node, resource]) if is_known else None

    for node in np.flatnonzero(state.node_exists).tolist():
        rows.append(
            FreeCapacityRow(
                node=state.nodes[node].name,
                free_cpu_milli=get_free("requests", node, CPU),
                free_memory_bytes=get_free("requests", node, MEMORY),
                free_by_limits_cpu_milli=get_free("limits", node, CPU),
                free_by_limits_memory_bytes=get_free("limits", node, MEMORY),
                free_by_usage_cpu_milli=get_free(USAGE, node, CPU),
                free_by_usage_memory_bytes=get_free(USAGE, node, MEMORY),
                free_disk_bytes=int(free_amounts[VOLUMES][node, STORAGE]) if has_size[node] else None,
                free_pods=int(free_amounts["requests"][node, PODS]),
                takes=int(now.by_node[node]),
                binds="; ".join(map(str, now.violations_on(node))),
                allocatable_cpu_milli=state.allocatable.item(node, CPU),
                allocatable_memory_bytes=state.allocatable.item(node, MEMORY),
            )
        )
    return FREE_ON_NODES.build(rows)


def build_domain_table(
    state: ClusterState, now: Capacity, label: str, candidates: Sequence[int]
) -> Table[DomainCapacityRow]:
    """Build the table of free capacity and new pods per value of the node *label* (by default the zone or region).

    Only the *candidates* nodes, which the copies may use, have free capacity.
    """
    label = label or next((key for key in DOMAIN_LABELS if any(key in node.labels for node in state.nodes)), "")
    if label and not any(label in node.labels for node in state.nodes):
        raise unknown_label_error(Argument("by"), label, state.nodes)
    free_amounts = np.zeros_like(state.allocatable)
    free_amounts[candidates] = (state.allocatable - state.requested)[candidates]
    rows = []
    for value in sorted({node.labels[label] for node in state.nodes if label in node.labels}):
        inside = np.array([node.labels.get(label) == value for node in state.nodes], bool) & state.node_exists
        free_in_domain = free_amounts[inside].sum(axis=0)
        rows.append(
            DomainCapacityRow(
                label=label,
                value=value,
                nodes=int(inside.sum()),
                pods=int(now.by_node[inside].sum()),
                free_cpu_milli=int(free_in_domain[CPU]),
                free_memory_bytes=int(free_in_domain[MEMORY]),
            )
        )
    return DOMAINS.build(rows)
