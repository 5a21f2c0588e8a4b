"""Name the neighbour that keeps a pod off the only node that it can use."""

from typing import NamedTuple

from gxsim.analysis.fit.displaced_pods import is_pinned_to_nodes
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import PodUsage
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.units import human_bytes, human_cpu


class Neighbour(NamedTuple):
    """A pod of *workload* that has *requested* so much of a *resource*, and has *used* so much if that is known."""

    workload: str
    resource: int
    requested: float
    used: float | None
    can_move: bool

    @property
    def unused(self) -> float:
        return 0.0 if self.used is None else max(0.0, self.requested - self.used)

    def __str__(self) -> str:
        noun, amount = ("CPU", human_cpu) if self.resource == CPU else ("memory", human_bytes)
        action = "shrink"
        if self.can_move:
            action = "move or shrink" if self.unused else "move"
        usage = "" if self.used is None else f" and uses {amount(self.used)}"
        return f"{action} {self.workload}, which requests {amount(self.requested)} of {noun}{usage}"


def find_neighbour(state: ClusterState, model: Model, node: int, name: str, template: PodTemplate) -> Neighbour | None:
    """Return the pod on *node* whose requests could free what a pod of *template* lacks there, if any pod's could.

    The pods of the workload *name* are left out. One that could give it up unused comes first, then the largest.
    """
    lacking = state.request_vector(template, template.requests) - (state.allocatable[node] - state.requested[node])
    resource = MEMORY if lacking[MEMORY] > 0 else CPU
    usage, neighbours = PodUsage(model.usage), []
    for pod in pods_on_nodes(state, [node]) if lacking[resource] > 0 else ():
        used = None
        if entry := usage.for_pod(state, pod):
            used = entry.cpu_milli if resource == CPU else usage.peak_memory_bytes(state, [pod])
        requested, can_move = float(state.requests_of(pod)[resource]), not is_pinned_to_nodes(state, pod, [node])
        neighbour = Neighbour(pod_workload_key(state, pod), resource, requested, used, can_move)
        if neighbour.workload != name and (requested if can_move else neighbour.unused) >= lacking[resource]:
            neighbours.append(neighbour)
    return max(neighbours, key=lambda item: (item.unused >= lacking[resource], item.requested), default=None)
