"""Find scheduled pods that a change leaves without their volume or without enough CPU."""

from collections import Counter
from collections.abc import Iterator, Sequence

import numpy as np

from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.kube.controllers.volume.attach_detach import VolumeHolders
from gxsim.kube.demand.supply import build_cpu_model
from gxsim.kube.state import CPU, PENDING, READY, ClusterState, pod_workload_key
from gxsim.model.spec.model import Model
from gxsim.util.units import human_cpu, listed


def describe_new_attach_errors(before: SimulationStart, after: SimulationStart) -> str:
    """Describe the workloads with more Multi-Attach errors *after* a change than *before*. Empty if there are none."""
    if names := sorted(_count_unattached_pods(after.state) - _count_unattached_pods(before.state)):
        return f"a new pod of {listed(names, 2)} does not become Ready because its volume is attached to another node"
    return ""


def _count_unattached_pods(state: ClusterState) -> Counter[str]:
    """Count, by workload, the scheduled pods whose volume is attached to another node."""
    pods, holders = state.bound_pods().tolist(), VolumeHolders(state, ())
    return Counter(pod_workload_key(state, pod) for pod in pods if holders.take(pod) is not None)


def find_cpu_shortages(
    before: ClusterState, after: ClusterState, model: Model, nodes: Sequence[int] | None = None
) -> Iterator[str]:
    """Describe where a change makes CPU usage exceed capacity: in the whole cluster, then on a single node.

    With *nodes*, only those are examined, and not the whole cluster.
    """
    new = _CpuUse(after, model, nodes)
    if not (new.is_short or new.slowed_pods):
        return
    old = _CpuUse(before, model, nodes)
    if nodes is None and new.is_short and not old.is_short:
        yield f"the pods use {human_cpu(new.used.sum())} CPU, and the nodes have {human_cpu(new.allocatable.sum())}"
    if names := new.slowed_workloads - old.slowed_workloads:
        node = next(after.pod_node[pod] for pod in new.slowed_pods if pod_workload_key(after, pod) in names)
        used, allocatable = human_cpu(new.used[node]), human_cpu(new.allocatable[node])
        yield f"the pods on {after.nodes[node].name} use {used} CPU, and it has {allocatable}"


class _CpuUse:
    """Known CPU usage and allocatable CPU of each Ready node, in millicores."""

    def __init__(self, state: ClusterState, model: Model, only_nodes: Sequence[int] | None):
        is_up, pods = state.node_exists & (state.node_ready == READY), state.bound_pods()
        if only_nodes is not None:
            pods = pods[np.isin(state.pod_node[pods], only_nodes)]
        wanted = build_cpu_model(state, model).wanted_milli(state.pod_active & (state.pod_node != PENDING))
        nodes, usage = state.pod_node[pods], np.nan_to_num(wanted[pods])
        self.used = np.bincount(nodes, usage, len(state.nodes)) * is_up
        self.allocatable = state.allocatable[:, CPU] * is_up
        self.is_short = self.used.sum() > self.allocatable.sum()
        self.slowed_pods = pods[(self.used > self.allocatable)[nodes]].tolist()
        self.slowed_workloads = Counter(pod_workload_key(state, pod) for pod in self.slowed_pods)
