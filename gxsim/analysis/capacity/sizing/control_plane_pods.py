"""Find the pods that only a control-plane node would take. No plan buys one, so they are named instead."""

from collections.abc import Collection
from functools import cache

import numpy as np

from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.node_pools.membership import is_tainted_control_plane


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
