"""Count the copies that fit in each situation (now, at peak, after node failures), and keep the worst of each kind."""

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace

import msgspec
import numpy as np
from msgspec import Struct

from gxsim.analysis.base.runs.parallel import Nodes, map_failures
from gxsim.analysis.capacity.copies.free_capacity import (
    Capacity,
    CapacityAfterFailures,
    SearchOptions,
    count_capacity,
    count_quota_capacity,
    plain_pod_template,
    run_filters,
)
from gxsim.analysis.capacity.copies.preemption import evict_preemptible_pods
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.capacity.peak import Peak
from gxsim.analysis.capacity.pending_pods import name_workload
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import list_pods_needing_nodes, list_reschedulable_pods
from gxsim.analysis.fit.outcomes import list_unplaced_pods
from gxsim.analysis.fit.placement.increments import Increment, Tenant
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, ResourceMeasure
from gxsim.analysis.fit.sampling import MIN_FAILURES
from gxsim.analysis.fixes.edits.percentile_requests import resize_to_p95
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model


@dataclass(frozen=True, slots=True, kw_only=True)
class Situation:
    """The capacity by each measure in one situation: now, at peak, or after ``failed_nodes`` fail.

    ``pending`` counts the existing pods without a node. ``by_quota`` is what quotas admit, or None if none applies.
    """

    name: str
    capacities: Sequence[Capacity]
    failed_nodes: Nodes = ()
    pending: int = 0
    unplaced: Counter[str] = field(default_factory=Counter)  # by workload: those that another node could run
    by_quota: Capacity | None = None


class WorstCase(Struct):
    """The lowest capacity by one measure over all situations of one kind, such as all N-1 failures.

    ``pending`` and ``max_fits`` are maxima over the ``checked`` situations. ``is_unknown`` is True if a result depends
    on an unknown disk size.
    """

    capacity: Capacity = msgspec.field(
        default_factory=lambda: Capacity(fits=-1, by_node=np.zeros(0, np.int64), codes=np.zeros(0, np.int64))
    )
    failed_nodes: tuple[int, ...] = ()
    pending: int = 0
    movable_pending: int = 0
    stranding_nodes: Nodes = ()  # the failure that leaves the most movable pods Pending
    unplaced: dict[Nodes, Counter[str]] = msgspec.field(default_factory=dict)  # for each failure that leaves any
    checked: int = 0
    max_fits: int = 0
    is_unknown: bool = False

    def update(self, situation: Situation, capacity: Capacity) -> None:
        """Record the *capacity* of one more *situation*, and keep it if it is the lowest so far."""
        self.checked += 1
        self.pending = max(self.pending, situation.pending)
        if situation.unplaced:
            self.unplaced[situation.failed_nodes] = situation.unplaced
        if (movable := situation.unplaced.total()) > self.movable_pending:
            self.movable_pending, self.stranding_nodes = movable, situation.failed_nodes
        self.max_fits = max(self.max_fits, capacity.fits)
        if self.capacity.fits < 0 or capacity.fits < self.capacity.fits:
            self.capacity, self.failed_nodes = capacity, situation.failed_nodes


def record_worst_case(
    worst: dict[tuple[str, str], WorstCase], measure: str, situation: Situation, capacity: Capacity
) -> Capacity:
    """Record *capacity* in *worst*, the lowest results by (measure, situation name), and return the value used.

    That value is capped by the current headroom where an increase is only apparent. A node failure may free capacity by
    preempting large pods, but copies have to fit before it happens. Nor is it an increase if the scheduler happens to
    choose the node to which a volume is attached.
    """
    if situation.name != "now":
        current = worst[measure, "now"].capacity
        if capacity.fits > current.fits and (situation.failed_nodes or current.has_multi_attach_error):
            capacity = current
    worst.setdefault((measure, situation.name), WorstCase()).update(situation, capacity)
    return capacity


def evaluate_situations(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    search: SearchOptions,
    *,
    at_peak: Peak,
    failures: Sequence[FailureCases],
) -> Iterator[Situation]:
    """Yield how many copies of *increment* fit by each of *measures*: now, at peak, and after each node failure.

    *at_peak* is the cluster after ``scale_to_peak``. Those *failures* that take down the control plane or a webhook
    are skipped. Quotas are not rechecked after a failure, because replacement pods use the same quota as the pods they
    replace.
    """
    count_only = replace(search, by_node=False)  # only the current result by requests shows where copies go
    grown = increment.at_peak() if isinstance(increment, Tenant) else increment
    for name, variant, copy_unit, pending in (
        ("now", state, increment, 0),
        ("peak", at_peak.state, grown, at_peak.pending),
    ):
        capacities = [
            count_capacity(variant, copy_unit, measure, search if (name, measure) == ("now", REQUESTS) else count_only)
            for measure in measures
        ]
        by_quota = count_quota_capacity(variant, copy_unit, max_copies=search.max_copies) if search.quotas else None
        yield Situation(name=name, capacities=capacities, pending=pending, by_quota=by_quota)
    yield from evaluate_failures(state, increment, measures, search=count_only, failures=failures)


def evaluate_with_p95_requests(
    state: ClusterState, increment: Increment, model: Model, *, search: SearchOptions, failures: Sequence[FailureCases]
) -> Iterator[Situation]:
    """Yield the capacity now and after each of *failures*, with all pods requesting their p95 usage."""
    resized_state, measure, pending = resize_to_p95(state, model, search.profile)
    count_only = replace(search, by_node=False)
    now = count_capacity(resized_state, increment, measure, count_only)
    yield Situation(name="now", capacities=[now], pending=pending)
    for situation in evaluate_failures(resized_state, increment, [measure], search=count_only, failures=failures):
        yield replace(situation, pending=situation.pending + pending)


def evaluate_with_preemption(
    state: ClusterState, increment: Increment, *, search: SearchOptions, failures: Sequence[FailureCases]
) -> Iterator[Situation]:
    """Yield the headroom now and after each of the node *failures* if the copies preempt every pod that they may.

    Yield nothing if no pod can be preempted, or if a Multi-Attach error limits the copies.
    """
    if (cleared := evict_preemptible_pods(state, increment, search.profile)) is None:
        return
    count_only = replace(search, by_node=False)
    now = count_capacity(cleared, increment, REQUESTS, count_only)
    if not now.has_multi_attach_error:  # free capacity does not attach a volume
        yield Situation(name="now", capacities=[now])
        yield from evaluate_failures(cleared, increment, [REQUESTS], search=count_only, failures=failures)


def evaluate_failures(
    state: ClusterState,
    increment: Increment,
    measures: Sequence[ResourceMeasure],
    *,
    search: SearchOptions,
    failures: Sequence[FailureCases],
) -> Iterator[Situation]:
    """Yield the capacity by each measure after each of *failures* that leaves scheduling intact."""
    names = {failed_nodes: cases.name for cases in failures for failed_nodes in cases.schedulable}
    capacities = CapacityAfterFailures(state, increment, measures, search)

    def evaluate(failed_nodes: Nodes) -> Situation:
        moving = list_pods_needing_nodes(state, failed_nodes)
        rescheduled = FitChecker(state, search.profile).reschedule(failed_nodes, moving)
        return Situation(
            name=names[failed_nodes],
            capacities=capacities.after(rescheduled),
            failed_nodes=failed_nodes,
            pending=len(rescheduled.pending),
            unplaced=Counter(name_workload(rescheduled.state, item.pod) for item in list_unplaced_pods(rescheduled)),
        )

    yield from map_failures(evaluate, list(names))


def cover_node_failures(
    state: ClusterState, cases: FailureCases, increment: Increment, search: SearchOptions, *, by_requests: bool
) -> FailureCases:
    """Extend the single-node failures *cases* to all nodes.

    The failures with the lowest bounds are simulated too, since the worst one is likely among them. Bounds hold only
    for an answer *by_requests*.
    """
    checked = {*cases.schedulable, *cases.control_plane_down, *cases.webhook_down}
    others: list[Nodes] = [(node,) for node in np.flatnonzero(state.node_exists).tolist() if (node,) not in checked]
    if cases.why or not others:  # No other failure is worse than one after which nothing can be scheduled.
        return cases
    checker = FitChecker(state, search.profile)
    bounds = bound_headroom(checker, others, increment, search) if by_requests else {}
    unproven = [nodes for nodes in others if not bounds.get(nodes)]
    proven = sorted((nodes for nodes in others if bounds.get(nodes)), key=bounds.__getitem__)
    further = checker.choose_further_failures(unproven)
    return replace(
        cases,
        schedulable=[*cases.schedulable, *further.simulated, *proven[:MIN_FAILURES]],
        bounded={nodes: bounds[nodes] for nodes in proven[MIN_FAILURES:]},
        skipped=further.skipped,
    )


def bound_headroom(
    checker: FitChecker, failures: list[Nodes], increment: Increment, search: SearchOptions
) -> Mapping[Nodes, int]:
    """Return how many copies certainly fit by requests, after those *failures* that certainly leave no pod Pending.

    Wherever a displaced pod goes, it takes the place of at most as many copies as cover its requests. That holds for
    plain pods only. Quotas are left out, because a failure does not change their usage.
    """
    state, template = checker.state, plain_pod_template(increment, search.profile)
    if template is None or not run_filters(state, template, search.profile).is_static:
        return {}
    by_node = count_capacity(state, increment, REQUESTS, replace(search, quotas=False)).by_node
    size = state.request_vector(template)
    copies_by_template = np.ceil(state.template_requests[:, size > 0] / size[size > 0]).max(axis=1)
    bounds = {}
    for nodes in filter(checker.is_certain_to_fit, failures):
        displaced = list_reschedulable_pods(state, nodes)
        lost = by_node[list(nodes)].sum() + copies_by_template[state.pod_template[displaced]].sum()
        bounds[nodes] = max(0, int(by_node.sum() - lost))
    return bounds
