"""Find the replacements that a Terminating pod keeps out of its zone, however many nodes there are.

A pod on an unreachable node stays Terminating, and still counts for required anti-affinity. No purchase helps against
that, so a plan assumes that the pod is gone, and the answer names the workloads for which that matters.
"""

from collections import Counter
from collections.abc import Collection
from typing import Annotated

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import is_reschedulable, list_displaced_pods, repels_beyond_node
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures, name_failure
from gxsim.kube.scheduler import Decision, SchedulerProfile
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint

ANTI_AFFINITY = (Constraint.POD_ANTI_AFFINITY, Constraint.EXISTING_POD_ANTI_AFFINITY)


class BlockedReplacementRow(Row, frozen=True):
    """With --survive: workloads whose new pods stay Pending while anti-affinity counts the pods of the failed nodes."""

    failure: Annotated[str, "The failed nodes or zone"]
    workload: Annotated[str, "Namespace and name of the workload"]
    pods: Annotated[int, "Its Pending pods"]


BLOCKED_REPLACEMENTS = TableSchema.of(BlockedReplacementRow, "blocked_replacements", given_by=("gxsim size",))


def find_blocked_replacements(
    state: ClusterState, profile: SchedulerProfile, survive: FailureTolerance, ignored: Collection[str]
) -> Table[BlockedReplacementRow]:
    """Build the table ``blocked_replacements`` for *state*, in which all pods fit once the failed ones are gone.

    Pods in *ignored* may stay Pending.
    """
    node_table, rows = NodeTable(state), []
    for nodes, zone in enumerate_failures(state, survive):
        displaced = list_displaced_pods(state, nodes, zone)
        if not any(repels_beyond_node(state.template_of(pod), node_table) for pod in displaced):
            continue
        moving = [pod for pod in displaced if is_reschedulable(state, pod, nodes)]
        after = FitChecker(state, profile).reschedule(nodes, moving)
        repelled = [decision.pod for decision in after.pending if _is_repelled(decision)]
        counts = Counter(
            pod_workload_key(after.state, pod) for pod in repelled if after.state.pod_key(pod) not in ignored
        )
        failure = name_failure(state, nodes, zone)
        rows += [
            BlockedReplacementRow(failure=failure, workload=name, pods=pods) for name, pods in sorted(counts.items())
        ]
    return BLOCKED_REPLACEMENTS.build(rows)


def _is_repelled(decision: Decision) -> bool:
    return decision.fit_error is not None and not decision.fit_error.constraints.isdisjoint(ANTI_AFFINITY)
