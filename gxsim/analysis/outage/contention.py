"""Find the workloads that compete for too little capacity after a node failure.

Pods of equal priority reach the scheduler in arbitrary order, so a single run would present a random loser as certain.
This module reschedules them in several orders instead.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

import numpy as np

from gxsim.analysis.core.reschedule import Rescheduling, recreate, simulate_rescheduling
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE
from gxsim.kube.controllers.node.taint_eviction import toleration_s
from gxsim.kube.scheduler import Decision, Framework, SchedulerProfile
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.util.rng import Streams

MIN_ORDERS = 3  # always tried; the remaining orders are tried only if these disagree
MAX_ORDERS = 8


def find_contending_workloads(
    state: ClusterState, profile: SchedulerProfile, failed_nodes: Collection[int], moving: Sequence[int]
) -> list[str]:
    """List the workloads whose number of Pending pods depends on the scheduling order of the *moving* pods.

    *state* is the cluster before *failed_nodes* fail. It is not modified.
    """
    trials: list[Rescheduling] = []
    pending_counts: list[Counter[str]] = []
    for order in _scheduling_orders(state, moving) if len(moving) > 1 else ():
        trial = simulate_rescheduling(state, failed_nodes, profile, moving=order)
        trials.append(trial)
        pending_counts.append(Counter(pod_workload_key(trial.state, decision.pod) for decision in trial.pending))
        if len(pending_counts) == MIN_ORDERS and all(pending == pending_counts[0] for pending in pending_counts):
            break
    names = {name for pending in pending_counts for name in pending}
    contenders = {name for name in names if len({pending[name] for pending in pending_counts}) > 1}
    for trial in trials[:MIN_ORDERS]:
        _add_exchangeable(trial, profile, contenders)
    return sorted(contenders)


def _scheduling_orders(state: ClusterState, pods: Sequence[int]) -> Iterator[list[int]]:
    """Yield *pods* smallest first, largest first, as given, and then in random orders."""
    largest_node = np.maximum(state.allocatable.max(axis=0), 1)
    shares = {pod: float((state.template_requests[state.pod_template[pod]] / largest_node).max()) for pod in pods}
    ascending = sorted(pods, key=lambda pod: shares[pod])
    rng = Streams(0).take("plan/contention")
    shuffled = ([pods[index] for index in rng.permutation(len(pods))] for _ in range(MAX_ORDERS - MIN_ORDERS))
    yield from (ascending, ascending[::-1], list(pods), *shuffled)


def _queue_key(state: ClusterState, pod: int) -> tuple[int, float]:
    """Return the pod's priority and its toleration of an unreachable node. Pods with equal keys come in any order."""
    template = state.templates[state.pod_template[pod]]
    return template.priority, toleration_s(template.tolerations, [UNREACHABLE])


def _add_exchangeable(trial: Rescheduling, profile: SchedulerProfile, contenders: set[str]) -> None:
    """Add to *contenders* the workloads whose Pending pods fit in place of a rescheduled pod.

    The rescheduled pod's workload is added too if it then fits nowhere. The state of *trial* is changed temporarily.
    """
    state = trial.state
    framework = Framework(state, replace(profile, preemption=False))
    waiting = {
        (pod_workload_key(state, decision.pod), _queue_key(state, decision.pod)): decision for decision in trial.pending
    }
    moved = {(pod_workload_key(state, pod), int(state.pod_node[pod])): pod for _, pod in trial.moved}
    for (name, node), pod in moved.items():
        rivals = [
            key
            for key, decision in waiting.items()
            if key[1] == _queue_key(state, pod)
            and not {name, key[0]} <= contenders
            and _may_fit_after_eviction(decision, node)
        ]
        if not rivals:
            continue
        displaced = recreate(state, pod)
        for key in rivals:
            decision = framework.decide(waiting[key].pod)
            if decision.scheduled:
                framework.bind(decision.pod, decision.node)
                contenders |= {key[0]} if framework.decide(displaced).scheduled else {key[0], name}
                waiting[key] = replace(waiting[key], pod=recreate(state, decision.pod))
        framework.bind(displaced, node)


def _may_fit_after_eviction(decision: Decision, node: int) -> bool:
    """Return True if the Pending pod might fit on *node* once other pods leave it."""
    return decision.diagnosis is not None and bool(decision.diagnosis.resolvable()[node])
