"""Put the fix for Pending pods into the form that ``try_fix`` takes, for ``headroom`` and ``size``."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.pending_pods import (
    NOW,
    PENDING_PODS,
    PendingCounts,
    PendingWorkloadRow,
    find_pending_after,
    list_pending_pods,
    tabulate_pending,
)
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.cost import summarise_cost
from gxsim.analysis.fixes.advice.candidate import TrialFinding, draft_fix
from gxsim.analysis.fixes.advice.try_fix import TrialBudget
from gxsim.analysis.fixes.remediation.fixes import find_copied_node
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.loader.node_pools.membership import name_pools
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.util.sentences import NamedNode, Sentence, join_sentences
from gxsim.util.units import counted, listed
lazy from gxsim.analysis.fit.placement.scattered_capacity import ClearingMoves

MAX_MEASURED_FAILURES = 12  # The search behind the proposal has rescheduled the pods of the others.
MAX_QUICK_PODS = 200  # Up to here, a trial can afford whole answers and timed failures.


def list_pending_findings(
    proposal: Proposal,
    pending: Table[PendingWorkloadRow],
    state: ClusterState,
    *,
    is_for_now: bool,
    may_grow: bool = False,
) -> list[TrialFinding]:
    """Return the findings for the failures in the table *pending*. If *is_for_now*, they cover today's pods too.

    New nodes are tried apart from the decisions of *proposal*, on the failures that need no decision. If the cluster
    *may_grow*, the proposal leaves some pods to an autoscaler.
    """
    rows = [row for row in pending.records() if row.failure or is_for_now]
    if not rows:
        return []
    nodes = [step for step in proposal.steps if step.like]
    decisions = [step for step in proposal.steps if not step.like]
    undecided = {row.failure for row in rows if any(row.workload == step.name for step in decisions)}
    helped = [row for row in rows if row.failure not in undecided]
    if is_for_now or not (nodes and decisions and helped and all(step.is_decision for step in decisions)):
        helped = [row for row in rows if row.workload in proposal.workloads or (row.failure and not may_grow)]
        return [_build_finding(proposal, rows, helped or rows, state)]
    decision = draft_fix(join_steps(decisions, proposal.remains), state.cluster)
    return [
        _build_finding(join_steps(nodes, ""), rows, helped, state),
        TrialFinding((Concern.NODE_FAILURE,), (), [decision]),
    ]


def join_steps(steps: Sequence[Proposal], remains: str) -> Proposal:
    """Return the proposal that consists of *steps* alone."""
    return replace(steps[0], then=tuple(steps[1:]), remains=remains, fallbacks=())


def _build_finding(
    proposal: Proposal, rows: Sequence[PendingWorkloadRow], helped: Sequence[PendingWorkloadRow], state: ClusterState
) -> TrialFinding:
    """Return the finding for those *rows* of ``pending_pods`` that *proposal* should end, which are the *helped*."""
    selections: list[tuple[tuple[str, str], ...]] = [
        (("workload", row.workload), ("situation", NOW)) for row in helped if not row.failure
    ]
    failures = list(dict.fromkeys(row.failure for row in helped if row.failure))
    for failure in failures[:MAX_MEASURED_FAILURES]:
        of_failure = [row for row in rows if row.failure == failure]
        if all(row in helped for row in of_failure):
            selections.append((("failure", failure),))
        else:
            selections += [(("workload", row.workload), ("failure", failure)) for row in of_failure if row in helped]
    subjects = [Concern.PENDING_NOW] if any(not row.failure for row in rows) else []
    subjects += [Concern.NODE_FAILURE] if any(row.failure for row in rows) else []
    pods = "the pods"
    if len(helped) < len(rows):
        pods += f" of {listed(list(dict.fromkeys(row.workload for row in helped)), 2)}"
    gain = f"{pods} fit after a node failure" if failures else f"{pods} fit"
    return TrialFinding(
        tuple(subjects),
        tuple(Measure(PENDING_PODS.name, "pods", selection) for selection in selections),
        [_build_candidate(candidate, state) for candidate in proposal.candidates],
        lambda _, after: "then fewer pods stay Pending" if after else f"then {gain}",
    )


def measure_pending_again(
    state: ClusterState, profile: SchedulerProfile, findings: Sequence[TrialFinding]
) -> Table[PendingWorkloadRow]:
    """Build those rows of ``pending_pods`` for a changed *state* that *findings* measure."""
    state = reschedule_stranded_pods(state, profile)
    situations = [PendingPods(state, profile, list_pending_pods(state))]
    measures = (measure for finding in findings for measure in finding.measures if measure.table == PENDING_PODS.name)
    for failure in dict.fromkeys(dict(measure.where).get("failure") for measure in measures):
        if failure:
            situations.append(find_pending_after(state, profile, (state.node_index[failure],)))
    return tabulate_pending(map(PendingCounts.of, situations))


def adds_only_nodes(findings: Sequence[TrialFinding]) -> bool:
    """Return True if the candidates of *findings* only add empty nodes, which harm no pod and no other fix."""
    changes = (change for finding in findings for candidate in finding.candidates for change in candidate.changes)
    return all(map(find_copied_node, changes))


def choose_budget(state: ClusterState) -> TrialBudget:
    """Return the budget of a capacity answer. Unless the cluster is small, failures are only rescheduled."""
    return TrialBudget() if len(state.pod_names) <= MAX_QUICK_PODS else TrialBudget(failure_runs=0)


def advise_on_moves(moves: ClearingMoves | None, subject: str) -> Iterator[Fix]:
    """Yield the *moves* of running pods that make new nodes unnecessary. No change option can make them."""
    if moves:
        yield Fix(Label.TO_DO, f"{moves}.", (subject,))


def _list_plain_nodes(proposal: Proposal, state: ClusterState) -> list[Node]:
    """Return the node that each new node copies if *proposal* consists of nothing else, and otherwise none."""
    if not all(step.like and step.remedy is not Remedy.POOL_SIZE for step in proposal.steps):
        return []
    return [state.nodes[state.node_index[like]] for like in proposal.new_nodes]


def _build_candidate(proposal: Proposal, state: ClusterState) -> Fix:
    candidate = draft_fix(replace(proposal, moves=None), state.cluster)
    nodes = _list_plain_nodes(proposal, state)
    return replace(candidate, text="Add " + describe_copies(nodes, state)) if nodes else candidate


def describe_copies(nodes: Sequence[Node], state: ClusterState) -> Sentence:
    """Name new nodes like *nodes* and their cost: "1 node like n1 (m6i.xlarge) in zone a for 140 USD a month"."""
    alike = defaultdict[Hashable, list[Node]](list)
    for node, pool in zip(nodes, name_pools(nodes, state.cluster), strict=True):
        alike[pool, machine_type_of(node.labels), frozenset(node.allocatable.items())].append(node)
    short_names, kinds = shorten_node_names(node.name for node in state.nodes), []
    for copies in alike.values():
        original = min(copies, key=lambda node: has_control_plane_label(node.labels))
        name, machine_type = original.name, machine_type_of(original.labels)
        traits = (f" ({machine_type})" if machine_type else "") + _describe_zones(copies)
        kinds.append(Sentence(f"{counted(len(copies), 'node')} like ", NamedNode(short_names.get(name, name)), traits))
    text = join_sentences([join_sentences(kinds[:-1], ", "), kinds[-1]], " and ")
    cost = summarise_cost(nodes)
    if cost.cost_per_month is None:
        return text
    return text + f" for {format_money(cost.cost_per_month, cost.currency)} a month"


def _describe_zones(nodes: Sequence[Node]) -> str:
    zones = Counter(sorted(filter(None, map(zone_of, nodes))))
    if len(zones) < 2:
        return "".join(f" in zone {zone}" for zone in zones)
    if len(set(zones.values())) == 1:
        return f" in zones {listed([*zones], len(zones))} ({max(zones.values())} each)"
    return f" in zones {listed([f'{zone} ({count})' for zone, count in zones.items()], len(zones))}"
