"""Report cluster-wide changes in resource requests, in headroom with all nodes and at N-1, and in cost."""

from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Any

import numpy as np

from gxsim.analysis.capacity.copies.free_capacity import CapacityAfterFailures, SearchOptions, count_capacity
from gxsim.analysis.capacity.copies.requested_increment import median_pod
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.placement.increments import PodIncrement
from gxsim.analysis.fit.placement.resource_measures import REQUESTS
from gxsim.analysis.fit.sampling import choose_node_sets
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.questions.comparison.placement_diff import SurvivalChangeRow, count_worst_pending
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import CLUSTER, WARNING, Finding, Key
from gxsim.kube.state import CPU, MEMORY
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.loader.nodes.prices import PRICE, Price, checked_price, format_money, monthly_cost
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.util.units import counted, human_bytes, human_cpu, listed

MIN_MONTHLY_INCREASE = 0.005  # smaller amounts would print as 0.00


def _warning(rule: str, states: tuple[str, str], summary: str, message: str = "", **fields: Any) -> Finding:
    """Build a warning on the cluster with the *states* before and after. Its *message* defaults to the *summary*."""
    before, after = states
    fields |= {"before": before, "after": after, "message": message or summary, "summary": summary}
    return Finding(object=CLUSTER, rule=rule, severity=WARNING, **fields)


def nodes_with_more_pending(survival: Table[SurvivalChangeRow]) -> list[str]:
    """List the nodes whose failure leaves more pods Pending than before, according to the table ``survival``."""
    return [row.node_lost for row in survival.records() if (row.new_pending or 0) > (row.old_pending or 0)]


def capacity_findings(change: ReviewedChange, survival: Table[SurvivalChangeRow]) -> Iterator[Finding]:
    """Warn if total requests grow, or if a node failure leaves more pods Pending than before."""
    if change.is_restart or change.has_assumed_nodes:
        return
    increases = _request_increases(change)
    old, new = count_worst_pending(survival)
    parts = [f"total requests grow: {listed(increases)}"] if increases else []
    fix = Proposal(Remedy.HIGHER_REQUESTS)
    if new > old + max(0, len(change.new.surplus) - len(change.restarted.surplus)):
        parts.append(f"a node failure leaves {counted(new, 'pod')} Pending (was {old})")
        worst = next(row.node_lost for row in survival.records() if row.new_pending == new)
        nodes = [worst, *nodes_with_more_pending(survival)]
        fix = change.new.propose_for_failures(nodes)
    if parts:
        # Without this cause, a node would be blamed.
        cause = _grown_workload(change) if increases and change.changes_nodes else None
        yield _warning("capacity", (str(old), str(new)), parts[-1], "; ".join(parts), fix=fix, cause=cause)


def _grown_workload(change: ReviewedChange) -> Key | None:
    """Return the first edited workload whose pods request more CPU or memory in total, or None."""

    def requested(side: ClusterView, key: Key) -> np.ndarray:
        return side.state.template_requests[side.state.pod_template[side.pods.get(key, [])]][:, [CPU, MEMORY]].sum(0)

    return next((key for key in change.edits if any(requested(change.new, key) > requested(change.old, key))), None)


def _request_increases(change: ReviewedChange) -> list[str]:
    """Describe the growth of total CPU and memory requests, such as ``+2 CPU``; empty if neither grows."""
    totals = [side.requested + _unscheduled_requests(change, side) for side in (change.restarted, change.new)]
    totals[1] = totals[1] - _daemons_on_added_nodes(change)
    amounts = ((CPU, "CPU", human_cpu), (MEMORY, "memory", human_bytes))
    return [f"+{text(totals[1][i] - totals[0][i])} {name}" for i, name, text in amounts if totals[1][i] > totals[0][i]]


def _daemons_on_added_nodes(change: ReviewedChange) -> np.ndarray | int:
    """Sum the requests of the DaemonSet and static pods of new nodes, which take no capacity from the others."""
    state = change.new.state
    added = [row for name, row in state.node_index.items() if name not in change.old.state.node_index]
    templates = (state.template_of(pod) for pod in pods_on_nodes(state, added) if belongs_to_node(state, pod))
    return sum(state.request_vector(template, template.requests) for template in templates)


def _unscheduled_requests(change: ReviewedChange, side: ClusterView) -> np.ndarray | int:
    """Sum the requests, per resource, of the replicas of workloads that run no pod on either side."""
    owners = (side.workloads[key] for key in change.workloads_without_pods if key[0] in SCALABLE_KINDS)
    templates = ((owner.replicas, owner.workload.template) for owner in owners)
    return sum(replicas * side.state.request_vector(template, template.requests) for replicas, template in templates)


def review_headroom(change: ReviewedChange) -> tuple[list[Finding], str]:
    """Return a warning if fewer pods fit after the change, with all nodes or at N-1, or else a sentence on any gain.

    Headroom is counted in pods of the old side's median size, if the change adds requests or pods, or edits nodes.
    """
    if change.is_restart or change.has_assumed_nodes or any(node.has_unknown_size for node in change.old.state.nodes):
        return [], ""
    adds_pods = _active_pod_count(change.new) > _active_pod_count(change.restarted)
    if not (_request_increases(change) or change.changes_nodes or adds_pods):
        return [], ""
    pod = median_pod(change.old.state, change.new.state)
    (old, old_n1), (new, new_n1) = _headroom(change.restarted, pod), _headroom(change.new, pod)
    text = f"headroom goes from {old} to {new} more pods {pod.size}, and with one node down from {old_n1} to {new_n1}"
    if new >= old and new_n1 >= old_n1:
        return [], "" if (new, new_n1) == (old, old_n1) else f"The {text}"
    states = f"{old} (N-1: {old_n1})", f"{new} (N-1: {new_n1})"
    fix = Proposal(Remedy.LESS_HEADROOM, details={"pods": counted(new_n1, "more pod")})
    return [_warning("headroom", states, text, fix=fix)], ""


def _active_pod_count(side: ClusterView) -> int:
    return int(side.state.pod_active.sum()) - len(side.surplus)


def _headroom(side: ClusterView, pod: PodIncrement) -> tuple[int, int]:
    """Return how many copies of *pod* fit with all nodes, and after the worst single node failure."""
    state, search = side.state, SearchOptions(profile=side.placed.framework.profile)
    now = count_capacity(state, pod, REQUESTS, search).fits
    after_failures = CapacityAfterFailures(state, pod, [REQUESTS], search)
    after = (after_failures.after(side.fail_nodes(failed_nodes))[0].fits for failed_nodes in choose_node_sets(state, 1))
    return now, min(now, min(after, default=0))


def cost_findings(change: ReviewedChange) -> tuple[list[Finding], list[Note]]:
    """Return the warning on higher cost, if any, and notes on the prices behind it.

    If the nodes or their prices change, node cost is compared. Otherwise the cost of requests is.
    """
    if change.is_restart or change.has_assumed_nodes:
        return [], []
    old, new = (
        {node.name: checked_price(node) for node in side.state.nodes} for side in (change.restarted, change.new)
    )
    added, removed = Counter(new.items()) - Counter(old.items()), Counter(old.items()) - Counter(new.items())
    if added or removed:
        used = [price for _, price in (*added, *removed)]
        findings = [*_node_cost_findings(old, new, added=dict(added.keys()), removed=dict(removed.keys()))]
    else:
        used, findings = [*new.values()], [*_request_cost_findings(change, [*new.values()])]
    return findings, [*_price_notes(used, is_reported=bool(findings))]


def _money(amount: float | None, prices: Iterable[Price | None]) -> str:
    return format_money(amount, next((price.currency for price in prices if price), ""))


Prices = dict[str, Price | None]


def _node_cost_findings(old: Prices, new: Prices, *, added: Prices, removed: Prices) -> Iterator[Finding]:
    """Warn if the *added* nodes cost more per month than the *removed* ones, provided all their prices are known."""
    if monthly_cost([*added.values(), *removed.values()]) is None:
        return
    increase = (monthly_cost(added.values()) or 0.0) - (monthly_cost(removed.values()) or 0.0)
    if increase >= MIN_MONTHLY_INCREASE:
        before, after = (_money(monthly_cost(side.values()), added.values()) for side in (old, new))
        text = f"node cost rises by {_money(increase, added.values())} a month"
        total = "" if "unknown" in (before, after) else f" ({before} → {after})"
        yield _warning("cost", (before, after), text, text + total, cause=("Node", "", min(added)))


def _request_cost_findings(change: ReviewedChange, prices: list[Price | None]) -> Iterator[Finding]:
    """Warn if requests cost more: the price of all nodes times the mean requested share of CPU and memory."""
    if not (total := monthly_cost(prices)):
        return
    allocatable = change.new.state.allocatable[:, [CPU, MEMORY]].sum(axis=0).clip(1)
    old, new = (
        total * float((side.requested[[CPU, MEMORY]] / allocatable).mean()) for side in (change.restarted, change.new)
    )
    if new - old >= MIN_MONTHLY_INCREASE:
        text = f"the cost of requests rises by {_money(new - old, prices)} a month"
        states = _money(old, prices), _money(new, prices)
        yield _warning("cost", states, text, f"{text} (all nodes cost {_money(total, prices)})")


def _price_notes(prices: list[Price | None], *, is_reported: bool) -> Iterator[Note]:
    """Note that a reported cost uses list prices, or that costs are not compared because some prices are unknown.

    *prices* has None for a node without a price. *is_reported* says whether a cost change is reported.
    """
    dates = sorted({price.listed for price in prices if price and price.listed})
    if is_reported and dates:
        reason = f"on-demand list prices of {listed(dates)}; override with {PRICE}"
        yield Note(category=ASSUMED, subject="cost", reason=reason, first=True)
    elif any(prices) and monthly_cost(prices) is None:
        reason = f"not compared; annotate all nodes with {PRICE} in one currency"
        yield Note(category=ASSUMED, subject="cost", reason=reason, first=True)
