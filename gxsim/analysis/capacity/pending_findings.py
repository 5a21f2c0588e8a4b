"""Put the fix for Pending pods into the form that ``try_fix`` takes, for ``headroom`` and ``size``."""

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import replace

from gxsim.analysis.advice.candidate import Candidate, Finding
from gxsim.analysis.advice.try_fix import TrialBudget
from gxsim.analysis.base.fix_table import Fix, Label, Measure
from gxsim.analysis.buying.shortage import PendingPods
from gxsim.analysis.capacity.capacity_fixes import Concern
from gxsim.analysis.capacity.pending_pods import (
    NOW,
    PENDING_PODS,
    PendingCounts,
    find_pending_after,
    list_pending_pods,
    tabulate_pending,
)
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.analysis.placement.scattered_capacity import ClearingMoves
from gxsim.analysis.remediation.proposal import Proposal
from gxsim.analysis.remediation.remedy import Remedy
from gxsim.analysis.runs.reschedule import reschedule_stranded_pods
from gxsim.analysis.runs.work_budget import is_large_cluster
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.table import Table
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.util.sentences import NodeName, Sentence, join_sentences
from gxsim.util.units import counted

MAX_MEASURED_FAILURES = 12  # The search behind the proposal has rescheduled the pods of the others.
MAX_QUICK_PODS = 200  # Up to here, a trial can afford whole answers and timed failures.


def build_pending_finding(proposal: Proposal, pending: Table, state: ClusterState, *, is_for_now: bool) -> Finding:
    """Return the finding for the failures in the table *pending*. If it *is_for_now*, it covers today's pods too."""
    failures = list(dict.fromkeys(filter(None, pending.columns["failure"])))
    waiting = (row["workload"] for row in pending.rows() if is_for_now and row["situation"] == NOW)
    selections: list[tuple[tuple[str, str], ...]] = [
        (("workload", workload), ("situation", NOW)) for workload in waiting if workload in proposal.workloads
    ]
    selections += [(("failure", failure),) for failure in failures[:MAX_MEASURED_FAILURES]]
    subjects = [Concern.PENDING_NOW] if is_for_now else []
    subjects += [Concern.NODE_FAILURE] if failures else []
    outcome = "these pods fit" if is_for_now else "the pods fit after that failure"
    return Finding(
        tuple(subjects),
        tuple(Measure(PENDING_PODS.name, "pods", selection) for selection in selections),
        [_build_candidate(candidate, state) for candidate in proposal.candidates],
        lambda _, after: "then fewer pods stay Pending" if after else f"then {outcome}",
    )


def measure_pending_again(state: ClusterState, profile: SchedulerProfile, findings: Sequence[Finding]) -> Table:
    """Build those rows of ``pending_pods`` for a changed *state* that *findings* measure."""
    state = reschedule_stranded_pods(state, profile)
    situations = [PendingPods(state, profile, list_pending_pods(state))]
    for finding in findings:
        for table, _, where in finding.measures:
            if table == PENDING_PODS.name and (failure := dict(where).get("failure")):
                situations.append(find_pending_after(state, profile, (state.node_index[failure],)))
    return tabulate_pending(map(PendingCounts.of, situations))


def choose_budget(state: ClusterState) -> TrialBudget:
    """Return the budget of a capacity answer. Unless the cluster is small, failures are only rescheduled."""
    if is_large_cluster(state):
        return TrialBudget(0, 0)
    return TrialBudget() if len(state.pod_names) <= MAX_QUICK_PODS else TrialBudget(failure_runs=0)


def advise_on_moves(moves: ClearingMoves | None, subject: str) -> Iterator[Fix]:
    """Yield the *moves* of running pods that make new nodes unnecessary. No change option can make them."""
    if moves:
        yield Fix(Label.TO_DO, f"{moves}.", (subject,))


def list_plain_nodes(proposal: Proposal, state: ClusterState) -> list[Node]:
    """Return the node that each new node copies if *proposal* consists of nothing else, and otherwise none."""
    if not all(step.like and step.remedy is not Remedy.POOL_SIZE for step in proposal.steps):
        return []
    return [state.nodes[state.node_index[like]] for like in proposal.new_nodes]


def _build_candidate(proposal: Proposal, state: ClusterState) -> Candidate:
    candidate = Candidate.from_proposal(replace(proposal, moves=None), state.cluster)
    nodes = list_plain_nodes(proposal, state)
    return replace(candidate, text="Add " + describe_copies(nodes, state)) if nodes else candidate


def describe_copies(nodes: Sequence[Node], state: ClusterState) -> Sentence:
    """Name new nodes like *nodes* and their cost: "1 node like n1 (m6i.xlarge) in zone a for 140 USD a month"."""
    by_name, kinds = {node.name: node for node in nodes}, []
    short_names = shorten_node_names(node.name for node in state.nodes)
    for name, count in Counter(node.name for node in nodes).items():
        machine_type, zone = machine_type_of(by_name[name].labels), zone_of(by_name[name])
        traits = (f" ({machine_type})" if machine_type else "") + (f" in zone {zone}" if zone else "")
        kinds.append(Sentence(f"{counted(count, 'node')} like ", NodeName(short_names.get(name, name)), traits))
    text = join_sentences([join_sentences(kinds[:-1], ", "), kinds[-1]], " and ")
    cost = summarise_cost(nodes)
    if cost["cost_per_month"] is None:
        return text
    return text + f" for {format_money(cost['cost_per_month'], cost['currency'])} a month"
