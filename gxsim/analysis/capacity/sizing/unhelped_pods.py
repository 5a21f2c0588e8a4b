"""Find the pods that no purchase helps, so that the answer can name them.

Some select only control-plane nodes, which no plan buys. Others are replacements that a Terminating pod keeps out of
its zone: on an unreachable node it still counts for required anti-affinity. A plan assumes that it is gone.
"""

from collections import Counter
from collections.abc import Collection
from functools import cache
from typing import Annotated

import numpy as np

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import (
    NodeDisruption,
    belongs_to_node,
    is_reschedulable,
    list_displaced_pods,
    repels_beyond_node,
)
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures, name_failure
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler import Decision, SchedulerProfile
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.node_pools.membership import is_tainted_control_plane
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint

ANTI_AFFINITY = (Constraint.POD_ANTI_AFFINITY, Constraint.EXISTING_POD_ANTI_AFFINITY)


def find_control_plane_pods(probe: ClusterState, present: int) -> frozenset[str]:
    """Return the keys of the pods that select only tainted control-plane nodes.

    The first *present* nodes of *probe* exist, and the others are on offer. Without an offer, the result is empty.
    """
    control_plane = {row for row in range(present) if is_tainted_control_plane(probe.nodes[row], probe.cluster)}
    if not control_plane or present == len(probe.nodes):
        return frozenset()

    @cache
    def selects_control_plane(template_row: int) -> bool:
        template = probe.templates[template_row]
        if template.names_its_nodes or not (template.node_selector or template.node_affinity):
            return False
        selected = allowed_nodes(template, probe.nodes)
        return bool(selected) and selected <= control_plane

    pods = (pod for pod in np.flatnonzero(probe.pod_active).tolist() if not belongs_to_node(probe, pod))
    return frozenset(probe.pod_key(pod) for pod in pods if selects_control_plane(probe.pod_template.item(pod)))


def find_lacking_workloads(
    state: ClusterState, profile: SchedulerProfile, survive: FailureTolerance, keys: Collection[str]
) -> dict[str, bool]:
    """Return the workloads whose pods among *keys* lack a node, now or after a failure to *survive*.

    Each maps to whether it lacks one even with all nodes up.
    """
    lacking = {pod_workload_key(state, pod): True for pod in state.pending_pods() if state.pod_key(pod) in keys}
    hosts = {state.pod_node.item(pod) for pod in state.bound_pods().tolist() if state.pod_key(pod) in keys}
    failures = [(nodes, zone) for nodes, zone in enumerate_failures(state, survive) if not hosts.isdisjoint(nodes)]
    for shortage in FitChecker(state, profile, NodeDisruption.DRAIN).find_shortages(failures):
        for pod in shortage.pods:
            if shortage.state.pod_key(pod) in keys:
                lacking.setdefault(pod_workload_key(shortage.state, pod), False)
    return dict(sorted(lacking.items()))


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
        repelled = [pod for pod in repelled if after.state.pod_key(pod) not in ignored]
        for workload, pods in sorted(Counter(pod_workload_key(after.state, pod) for pod in repelled).items()):
            rows.append(BlockedReplacementRow(failure=name_failure(state, nodes, zone), workload=workload, pods=pods))
    return BLOCKED_REPLACEMENTS.build(rows)


def _is_repelled(decision: Decision) -> bool:
    return decision.fit_error is not None and not decision.fit_error.constraints.isdisjoint(ANTI_AFFINITY)
