"""Cover the node failures beyond the largest ones: by a lower bound on the headroom, or else by simulating them too."""

from collections.abc import Mapping
from dataclasses import replace

import numpy as np

from gxsim.analysis.capacity.copies.free_capacity import (
    SearchOptions,
    count_capacity,
    plain_pod_template,
    run_filters,
)
from gxsim.analysis.capacity.failure_cases import FailureCases
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import list_reschedulable_pods
from gxsim.analysis.fit.sampling import MIN_FAILURES
from gxsim.analysis.placement.increments import Increment
from gxsim.analysis.placement.resource_measures import REQUESTS
from gxsim.analysis.runs.parallel import Nodes
from gxsim.kube.state import ClusterState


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
