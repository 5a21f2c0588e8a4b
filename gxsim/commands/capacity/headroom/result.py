"""Define ``Headroom``, the result of ``headroom``, and build its tables."""

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from gxsim.analysis.base.arguments import unknown_label_error
from gxsim.analysis.base.fix_table import FIXES
from gxsim.analysis.base.result import CommandResult, tables_by_name
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.capacity.copies.free_capacity import SEARCH_LIMIT, Capacity
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.load.load_result import NOW, LoadLimit, LoadLimits
from gxsim.analysis.capacity.peak import AUTOSCALERS
from gxsim.analysis.capacity.pending_pods import PENDING_PODS
from gxsim.analysis.capacity.requests.request_advice import REQUESTS_AND_USAGE
from gxsim.analysis.capacity.spare_replicas import RedundancySaving
from gxsim.analysis.edits.demand_growth import AddedDemand
from gxsim.analysis.edits.percentile_requests import P95
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.inputs.input_summary import InputSummary
from gxsim.analysis.placement.memory_pressure import FullNode
from gxsim.analysis.placement.pool_table import POOLS, RequestedShare
from gxsim.analysis.placement.reserves import ReserveCheck
from gxsim.analysis.placement.resource_measures import USAGE, VOLUMES, ResourceMeasure, compute_free_resources
from gxsim.analysis.placement.storage_requests import STORAGE_BY_CLASS, STORAGE_REQUESTS
from gxsim.analysis.placement.storage_supply import STORAGE_SUPPLY
from gxsim.analysis.placement.totals import TOTALS, CapacityTotals
from gxsim.analysis.placement.unschedulable import explain_denial
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.commands.capacity.headroom.fits import Fits, Row, read_fits
from gxsim.commands.capacity.headroom.pool_limits import Bound, PoolHeadroom
from gxsim.commands.capacity.headroom.situations import WorstCase
from gxsim.errors import Argument
from gxsim.kube.state import CPU, MEMORY, PENDING, PODS, STORAGE, ClusterState
from gxsim.kube.state.usage import UsageCoverage, has_pod_usage
from gxsim.loader.case import Case
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.base.table import Column, Table, TableSchema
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

if TYPE_CHECKING:
    from gxsim.analysis.latency.highest_load import ObjectiveLimit

MEASURES, QUOTA = ("requests", "limits", USAGE, VOLUMES), "quota"
PREEMPTION, POOL_LIMITS = "preemption", "pool-limits"
GIVEN_BY = ("gxsim headroom",)
FITS = TableSchema(
    "headroom",
    "Copies that fit by each measure in each situation, with the worst node failure and the limiting constraint",
    (
        Column(
            "counting",
            str,
            "Measure: requests, limits, usage, volumes or quota; with --usage also p95; "
            "preemption (now and n-1) is by requests if pods of lower priority are preempted",
        ),
        Column(
            "situation",
            str,
            "now, peak, n-1 (one node down) or n-2 (two nodes down); with a node autoscaler also pool-limits",
            "Situation",
        ),
        Column("fits", int, "Copies that fit; empty: usage, a disk size or a pool's limit is unknown"),
        Column("limited", bool, "Whether the search stopped at its limit, so more may fit"),
        Column("worst_loss", str, "Nodes whose failure leaves the fewest copies; any: all are equal", "Worst failure"),
        Column("pending", int, "Pods without a node before any copy is added"),
        Column("binds", str, "Constraint that rejects the next copy", "Limited by"),
        Column("quota", str, "ResourceQuota that has too little left for the next copy; empty: none"),
        Column("quota_resources", str, "Resources of which that quota has too little left"),
        Column("losses_asked", int, "Node failures that were checked"),
        Column("losses", int, "Possible node failures"),
        Column("losses_of_control_plane", int, "Checked failures that take down the control plane"),
        Column("other_fits", int, "Copies that fit after the worst other failure; empty: there is none, or unknown"),
        Column("other_worst_loss", str, "Nodes of that failure; any: all are equal"),
        Column("other_binds", str, "Constraint that rejects the next copy after that failure"),
        Column("losses_of_webhooks", int, "Other checked failures after which a webhook rejects the copies"),
        Column("losses_bounded", int, "Further node failures that are covered by a bound instead of a simulation"),
        Column("bound_fits", int, "Copies that certainly fit after each of those failures; empty: there is none"),
    ),
    GIVEN_BY,
)
# The start of the names of the columns that hold what is free by each measure.
FREE_PREFIXES = {"requests": "free", "limits": "free_by_limits", "usage": "free_by_usage"}
FREE_ON_NODES = TableSchema(
    "nodes",
    "Free capacity of each node (negative if overcommitted), and the new pods that fit on it",
    (
        Column("node", str, "Name of the node", "Node"),
        *(
            Column(f"{prefix}_{amount}", int, f"Free {resource} by {name}; empty: unknown")
            for name, prefix in FREE_PREFIXES.items()
            for amount, resource in (("cpu_milli", "CPU"), ("memory_bytes", "memory"))
        ),
        Column("free_disk_bytes", int, "Free disk after volumes; empty: the disk size is unknown", "Free disk"),
        Column("free_pods", int, "Free pod slots", "Free pod slots"),
        Column("takes", int, "Pods of the copies that are placed on it", "New pods"),
        Column("binds", str, "Why the next pod does not fit", "Limited by"),
        Column("allocatable_cpu_milli", int, "Allocatable CPU"),
        Column("allocatable_memory_bytes", int, "Allocatable memory"),
    ),
    GIVEN_BY,
)
DOMAINS = TableSchema(
    "domains",
    "Free capacity and new pods, grouped by a node label",
    (
        Column("label", str, "Key of the label"),
        Column("value", str, "Value of the label", "Value"),
        Column("nodes", int, "Nodes with that value", "Nodes"),
        Column("pods", int, "Pods of the copies that are placed there", "New pods that fit"),
        Column("free_cpu_milli", int, "Unrequested CPU of the nodes that the copies may use", "Free CPU"),
        Column("free_memory_bytes", int, "Unrequested memory of the nodes that the copies may use", "Free memory"),
    ),
    GIVEN_BY,
)
DOMAIN_LABELS = ("topology.kubernetes.io/zone", "topology.kubernetes.io/region")


class HeadroomConcern(StrEnum):
    """A finding that only ``headroom`` reports. The values are the ``subjects`` of its fixes."""

    CAPACITY = "capacity"
    FATAL_FAILURE = "fatal failure"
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
    storage_requests, storage_by_class, storage_supply : Table
        What PVCs request by group, each StorageClass beside its supply, and each disk or pool of the cluster's own.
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
    fits: Table
    main_rows: tuple[Row, ...] = field(repr=False)  # the typed rows of ``fits`` except N-2, which no verdict needs
    nodes: Table
    domains: Table
    shapes: Table
    totals_by_pool: Table = field(default_factory=lambda: POOLS.table(()))
    autoscalers: Table = field(default_factory=lambda: AUTOSCALERS.table(()))
    requests: Table = field(default_factory=lambda: REQUESTS_AND_USAGE.table(()))
    pending_pods: Table = field(default_factory=lambda: PENDING_PODS.table(()))
    fixes: Table = field(default_factory=lambda: FIXES.table(()), repr=False, compare=False)
    devices: Table | None = None  # None if no node has GPUs or other devices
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
    tight_quotas: Table | None = None
    is_default_pod: bool = False
    pod_size: str = ""  # of the default pod, such as "1 CPU and 1Gi"
    is_limited_by_disk: bool = False  # Otherwise the count by volumes is that of free pod slots, or the like.
    has_unknown_nodes: bool = False  # The copies select a label that no node shape has.
    pods_without_requests: int = 0
    # The pods that are Pending today and that a new node would take, the others, and those after the worst failure
    waiting: PendingPods | None = field(default=None, repr=False, compare=False)
    stuck: PendingPods | None = field(default=None, repr=False, compare=False)
    stranded: PendingPods | None = field(default=None, repr=False, compare=False)
    throttled: Container | None = field(default=None, repr=False)  # whose CPU limit is the ``first_limit``
    size_options: tuple[Option, ...] = ()  # with which ``size`` plans for the same pods
    requested: RequestedShare = RequestedShare()
    # by node: why it rejects the next copy
    violations: Mapping[str, tuple[Violation, ...]] = field(default_factory=dict)
    candidate_nodes: frozenset[str] = frozenset()  # not excluded by a taint, a cordon or node affinity
    # by measure: the most Pending pods after one node failure that another node could take
    movable_pending: Mapping[str, int] = field(default_factory=dict)
    pending_fix: Proposal | None = None  # for the pods that are Pending now or after a node failure
    skipped_nodes: frozenset[ObjectRef] = frozenset()  # whose failure is not simulated, and may leave pods Pending
    namespace: str = ""  # limits the HPAs that count for the verdict
    preempted_at_maxima: tuple[str, ...] = ()
    added: AddedDemand | None = None  # by ``growth``
    reserves: ReserveCheck = field(default=ReserveCheck(), repr=False, compare=False)
    redundancy_saving: RedundancySaving | None = None  # if the nodes of ``pending_fix`` only restart spare replicas
    full_nodes: tuple[FullNode, ...] = ()
    capacity: CapacityTotals | None = field(default=None, repr=False, compare=False)

    @property
    def waiting_pods(self) -> int:
        """The number of pods that are Pending today, although a new node would take them."""
        return len(self.waiting.pods) if self.waiting else 0

    @property
    def totals(self) -> Table:
        return self.capacity.totals if self.capacity else TOTALS.table(())

    @property
    def storage_requests(self) -> Table:
        return self.capacity.storage_requests if self.capacity else STORAGE_REQUESTS.table(())

    @property
    def storage_by_class(self) -> Table:
        return self.capacity.storage_by_class if self.capacity else STORAGE_BY_CLASS.table(())

    @property
    def storage_supply(self) -> Table:
        return self.capacity.storage_supply if self.capacity else STORAGE_SUPPLY.table(())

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
        return bool(self.waiting_pods) and not self.may_grow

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
        pending, limits = set(self.pending_pods.columns["workload"]), []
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
        return bool(self.waiting_pods or self.by_requests.pending or self.reserves.missed)

    @property
    def is_about_load(self) -> bool:
        """True if ``load`` is the main answer: rates or most of the usage are known, and no count was asked for."""
        return self.load is not None and (self.load.is_representative or self.load.basis.has_rates) and self.p95 is None

    @property
    def tables(self) -> Mapping[str, Table]:
        load = (self.load.table, self.load.limits_table, self.load.outages_table) if self.load else ()
        storage = self.storage_requests, self.storage_by_class, self.storage_supply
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
        hpas = (hpa for hpa in self.autoscalers.rows() if is_in_namespace(hpa["autoscaler"], self.namespace))
        return [hpa["autoscaler"] for hpa in hpas if hpa["fit"] < hpa["max_replicas"]]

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
) -> Table:
    """Build the ``headroom`` table from the *worst* result for each (measure, situation)."""
    by_situation = {cases.name: cases for cases in failures}
    rows: list[dict[str, Any]] = []
    for situation in ("now", "peak", *by_situation):
        measures = list(MEASURES)
        if (QUOTA, situation) in worst:
            measures.append(QUOTA)
        if has_p95 and situation != "peak":
            measures.append(P95)
        if (PREEMPTION, situation) in worst:
            measures.append(PREEMPTION)
        for measure in measures:
            row = _fits_row(state, worst.get((measure, situation)))
            if situation in by_situation:
                row |= _failure_cells(state, row, by_situation[situation])
                if measure == "requests" and (bounds := by_situation[situation].bounded):
                    row |= {"losses_bounded": len(bounds), "bound_fits": min(row["fits"], *bounds.values())}
            if measure in (USAGE, P95) and (measure, "now") not in worst:
                row |= {"fits": None, "worst_loss": "", "binds": "", "pending": rows[-1]["pending"]}
            rows.append({"counting": measure, "situation": situation, **row})
    if at_pool_limits:
        rows.append({**rows[0], "situation": POOL_LIMITS, **_pool_limit_cells(at_pool_limits)})
    return FITS.table(rows)


def _pool_limit_cells(result: PoolHeadroom) -> dict[str, Any]:
    """Return the cells of the ``FITS`` row at the pools' limits that differ from those of the current cluster."""
    quota = result.denial.exceeded_quota if result.denial else ""
    binds: object = {Bound.UNLIMITED: "no pool limit", Bound.SEARCH_LIMIT: SEARCH_LIMIT}.get(result.bound, "")
    if result.denial:
        binds = explain_denial(result.denial)
    elif result.refusal:
        binds = refusal_reason(result.refusal)
    return {
        "fits": None if result.bound is Bound.UNKNOWN else result.fits,
        "limited": result.bound in (Bound.SEARCH_LIMIT, Bound.UNLIMITED),
        "binds": binds,
        "quota": quota,
        "quota_resources": ", ".join(result.denial.resources) if result.denial and quota else "",
    }


def _fits_row(state: ClusterState, outcome: WorstCase | None) -> dict[str, Any]:
    """Build the cells of a ``FITS`` row, assuming that scheduling works. *outcome* is None if nothing was computed."""
    worst = outcome or WorstCase()
    denial = worst.capacity.denial
    quota = denial.exceeded_quota if denial else ""
    are_all_equal = worst.checked > 1 and worst.capacity.fits == worst.max_fits
    row = {
        "fits": worst.capacity.fits if outcome else None,
        "limited": worst.capacity.limited,
        "worst_loss": "any" if are_all_equal else _join_node_names(state, worst.failed_nodes),
        "pending": worst.pending,
        "binds": worst.capacity.limited_by,
        "quota": quota,
        "quota_resources": ", ".join(denial.resources) if denial and quota else "",
        "losses_asked": 1,
        "losses": 1,
        "losses_of_control_plane": 0,
        "other_fits": None,
        "other_worst_loss": "",
        "other_binds": "",
        "losses_of_webhooks": 0,
        "losses_bounded": 0,
        "bound_fits": None,
    }
    return row | {"fits": None, "worst_loss": "", "binds": ""} if worst.is_unknown else row


def _failure_cells(state: ClusterState, row: Mapping[str, Any], failures: FailureCases) -> dict[str, Any]:
    """Return the cells to add to the N-1 or N-2 *row* for its *failures*.

    If one of them takes down the control plane or a webhook, no copy fits and the row's result moves to ``other_…``.
    """
    counts = {
        "losses_asked": len(failures.schedulable) + len(failures.control_plane_down) + len(failures.webhook_down),
        "losses": math.comb(int(np.count_nonzero(state.node_exists)), failures.size),
        "losses_of_control_plane": len(failures.control_plane_down),
        "losses_of_webhooks": len(failures.webhook_down),
    }
    if not failures.why:
        return counts
    return counts | {
        "fits": 0,
        "limited": False,
        "worst_loss": _join_node_names(state, (failures.control_plane_down or failures.webhook_down)[0]),
        "binds": failures.why,
        "quota": "",
        "quota_resources": "",
        "other_fits": row["fits"],
        "other_worst_loss": row["worst_loss"],
        "other_binds": f"quota {row['quota']}: {row['quota_resources']}" if row["quota"] else row["binds"],
    }


def _join_node_names(state: ClusterState, nodes: tuple[int, ...]) -> str:
    return ", ".join(state.nodes[node].name for node in nodes)


def build_node_table(state: ClusterState, measures: Sequence[ResourceMeasure], now: Capacity, model: Model) -> Table:
    """Build the table of free capacity per node by each measure, in millicores and bytes.

    Capacity by usage is None for a node on which no pod has known usage. *now* is the current capacity by requests.
    """
    bound = state.pod_active & (state.pod_node != PENDING)
    unknown = set(state.pod_node[bound].tolist()) - set(
        state.pod_node[bound & has_pod_usage(state, model.usage)].tolist()
    )
    free_amounts = {measure.name: compute_free_resources(state, measure) for measure in measures}
    has_size, rows = has_disk_size(state), []
    for node in np.flatnonzero(state.node_exists).tolist():
        row: dict[str, Any] = {"node": state.nodes[node].name}
        for name, prefix in FREE_PREFIXES.items():
            is_known = name in free_amounts and not (name == USAGE and node in unknown)
            row[f"{prefix}_cpu_milli"] = int(free_amounts[name][node, CPU]) if is_known else None
            row[f"{prefix}_memory_bytes"] = int(free_amounts[name][node, MEMORY]) if is_known else None
        row["free_disk_bytes"] = int(free_amounts[VOLUMES][node, STORAGE]) if has_size[node] else None
        row["free_pods"] = int(free_amounts["requests"][node, PODS])
        row["takes"] = int(now.by_node[node])
        row["binds"] = "; ".join(map(str, now.violations_on(node)))
        row["allocatable_cpu_milli"], row["allocatable_memory_bytes"] = state.allocatable[node, [CPU, MEMORY]].tolist()
        rows.append(row)
    return FREE_ON_NODES.table(rows)


def build_domain_table(state: ClusterState, now: Capacity, label: str, candidates: Sequence[int]) -> Table:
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
            {
                "label": label,
                "value": value,
                "nodes": int(inside.sum()),
                "pods": int(now.by_node[inside].sum()),
                "free_cpu_milli": int(free_in_domain[CPU]),
                "free_memory_bytes": int(free_in_domain[MEMORY]),
            }
        )
    return DOMAINS.table(rows)
