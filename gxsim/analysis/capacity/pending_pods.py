"""The table ``pending_pods`` of ``headroom`` and ``size``: the pods that lack a node, now or after a node failure."""

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import replace
from typing import Annotated, NamedTuple

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import list_pods_needing_nodes
from gxsim.analysis.fit.outcomes import PendingPods, list_unplaced_pods
from gxsim.analysis.fit.sampling import choose_node_sets, name_failure
from gxsim.analysis.fixes.edits.stand_ins import find_original
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.unblock import Unblocker
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owner
from gxsim.loader.scenario.targets import workload_target
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.catalogue.reservations import is_placeholder

NOW, N_MINUS_1 = "now", "n-1"
MOVES_ADD_NOTHING = "Only the new nodes also cover a node failure"


class PendingWorkloadRow(Row, frozen=True):
    """The pods that lack a node now, or that a node failure leaves Pending although they could move; worst first."""

    situation: Annotated[str, "now, or n-1 (one node down)"]
    failure: Annotated[str, "The node that has failed; empty: none", "Failure"]
    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    pods: Annotated[int, "Its Pending pods", "Pending pods"]


PENDING_PODS = TableSchema.of(PendingWorkloadRow, "pending_pods", given_by=("gxsim headroom", "gxsim size"))


class PendingCounts(NamedTuple):
    """The Pending pods ``by_workload`` while the node ``failure`` is down, or with all nodes up if that is empty."""

    failure: str
    by_workload: Counter[str]

    @classmethod
    def of(cls, pending: PendingPods) -> PendingCounts:
        return cls(pending.lost, Counter(name_workload(pending.state, pod) for pod in pending.pods))


def name_workload(state: ClusterState, pod: int) -> str:
    """Return the key of the workload of *pod*, or of the one that it stands in for."""
    row = pod_top_owner(state, pod)
    key = state.pod_key(pod) if row == NO_OWNER else workload_target(state.owners[row]).key
    return find_original(key) or key


def list_pending_pods(state: ClusterState) -> list[int]:
    """Return the Pending pods of *state*, except those that are meant to wait: gated pods and placeholders."""
    templates = {pod: state.template_of(pod) for pod in state.pending_pods()}
    return [pod for pod, template in templates.items() if not (template.scheduling_gates or is_placeholder(template))]


def tabulate_pending(situations: Iterable[PendingCounts]) -> Table[PendingWorkloadRow]:
    """Build the table ``pending_pods``. What is Pending now comes first, and then the worst failure."""
    rows: list[PendingWorkloadRow] = []
    for failure, counts in sorted(situations, key=lambda entry: (bool(entry.failure), -entry.by_workload.total())):
        situation = N_MINUS_1 if failure else NOW
        for workload, pods in counts.most_common():
            rows.append(PendingWorkloadRow(situation=situation, failure=failure, workload=workload, pods=pods))
    return PENDING_PODS.build(rows)


def find_pending_after(state: ClusterState, profile: SchedulerProfile, failed_nodes: Nodes) -> PendingPods:
    """Return the pods that could move but find no node once *failed_nodes* are down. There may be none."""
    after = FitChecker(state, profile).reschedule(failed_nodes, list_pods_needing_nodes(state, failed_nodes))
    pods = [decision.pod for decision in list_unplaced_pods(after)]
    return PendingPods(after.state, profile, pods, name_failure(state, failed_nodes, ""), nodes=failed_nodes)


def find_other_helped_pods(
    state: ClusterState, proposal: Proposal, worst: PendingPods, unplaced: Mapping[Nodes, Counter[str]]
) -> PendingPods | None:
    """Return the pods that *proposal* helps in their worst failure, if it helps none of those of the *worst* failure.

    *unplaced* counts the Pending pods of each failure by workload. Only new nodes are told apart from decisions.
    """
    if not proposal.workloads.isdisjoint(PendingCounts.of(worst).by_workload):
        return None
    decided = {step.name for step in proposal.steps if step.is_decision}
    if decided and not all(step.like or step.is_decision for step in proposal.steps):
        return None
    helped = Counter[Nodes]()
    for failed_nodes, counts in unplaced.items():
        if decided.isdisjoint(counts):
            helped[failed_nodes] = sum(counts[workload] for workload in proposal.workloads)
    if not helped.total():
        return None
    pending = find_pending_after(state, worst.profile, helped.most_common(1)[0][0])
    pods = [pod for pod in pending.pods if name_workload(pending.state, pod) in proposal.workloads]
    return pending._replace(pods=pods) if pods else None


def propose_for_pending(unblocker: Unblocker, waiting: Sequence[int], worst_failure: Nodes) -> Proposal | None:
    """Return the fix for the pods that are *waiting* for a node, and for all node failures if one strands pods."""
    if not (waiting or worst_failure):
        return None
    stranding = [worst_failure] if worst_failure else []
    failures = [Unavailability(pending=tuple(waiting))] if waiting else []
    failures += [Unavailability(tuple(nodes)) for nodes in (*stranding, *choose_node_sets(unblocker.state, 1))]
    proposal = unblocker.propose(failures)
    if not (proposal and waiting):
        return proposal
    proposal = unblocker.offer_moves(proposal)
    if proposal.moves and stranding:
        return replace(proposal, remains=proposal.remains or MOVES_ADD_NOTHING)
    return proposal
