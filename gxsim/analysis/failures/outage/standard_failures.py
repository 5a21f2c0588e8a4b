"""The standard failures of the score and the alert matrix: each node, zone, workload and control-plane component."""

from collections.abc import Iterator

import numpy as np

from gxsim.analysis.base.runs.failures import Failure, FailureKind, node_failures, zone_failures
from gxsim.analysis.failures.outage.failure_sweep import build_faults
from gxsim.analysis.failures.outage.simulated_failure import failure_horizon_s
from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.k8s.names import is_in_namespace
from gxsim.model.spec.fault import Fault
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.engine.components import COMPONENTS, REGISTRY
from gxsim.util.grouping import group_by

WARM_UP_S = 600.0  # for pods to become Ready, and for alert rules to fill their ranges
DURATION_S = 3600.0
HORIZON_S = failure_horizon_s(WARM_UP_S, DURATION_S)
KINDS = (FailureKind.NODE, FailureKind.ZONE, FailureKind.CRASH_LOOP, FailureKind.ALL_PODS, FailureKind.COMPONENT)
COMPONENT_FAILURES = tuple(Failure(FailureKind.COMPONENT, name) for name in COMPONENTS if name != REGISTRY)


def standard_failures(state: ClusterState, namespace: str = "") -> list[Failure]:
    """List the standard failures. A *namespace* limits them to its workloads and the nodes and zones they run in."""
    running = np.flatnonzero(state.pod_active & state.pod_running & ~state.pod_static).tolist()
    in_scope = (pod for pod in running if is_in_namespace(state.pod_key(pod), namespace))
    pods = [pod for pod in in_scope if pod_workload_kind(state, pod) not in BATCH_KINDS]
    nodes = set(np.flatnonzero(state.node_down == 0).tolist())
    if namespace:
        nodes &= set(state.pod_node[pods].tolist())
    domains = (*node_failures(state), *zone_failures(state))
    infrastructure = [failure for failure in domains if not nodes.isdisjoint(failure.nodes)]
    return [*infrastructure, *COMPONENT_FAILURES, *_workload_failures(state, pods)]


def standard_faults(state: ClusterState, failure: Failure) -> tuple[Fault, ...]:
    """Return the faults of *failure* after the full warm-up, which monitoring always needs."""
    return build_faults(state, failure, WARM_UP_S, DURATION_S)


def _workload_failures(state: ClusterState, pods: list[int]) -> Iterator[Failure]:
    """Yield two kinds of failure per workload: a crash loop, and the failure of all its pods.

    One crashing replica represents the whole workload, except in a StatefulSet, whose pods have identities.
    """
    by_workload = group_by(pods, lambda pod: (pod_workload_key(state, pod), pod_workload_kind(state, pod)))
    for (name, kind), replicas in sorted(by_workload.items()):
        if kind == "StatefulSet":
            yield from (Failure(FailureKind.CRASH_LOOP, state.pod_key(pod), pods=(pod,)) for pod in replicas)
        else:
            first = min(replicas, key=lambda pod: (not state.pod_ready[pod], state.pod_names[pod]))
            yield Failure(FailureKind.CRASH_LOOP, name, pods=(first,))
        yield Failure(FailureKind.ALL_PODS, name, pods=tuple(replicas))
