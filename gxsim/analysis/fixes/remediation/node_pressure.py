"""Propose what relieves a node that reports pressure or is nearly out of memory, and name the neighbour to move.

Kubernetes restores the taint of a condition, so neither a toleration nor its removal helps, and a new node leaves the
cause in place.
"""

from collections.abc import Collection
from dataclasses import replace
from math import ceil
from typing import NamedTuple

from gxsim.analysis.fit.displaced_pods import is_pinned_to_nodes
from gxsim.analysis.fit.placement.memory_pressure import MemoryOverrun
from gxsim.analysis.fit.placement.replacement_fit import ReplacementFit
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.safety import check_replaceable
from gxsim.kube.kubelet.node_local_data import data_directories, working_dirs
from gxsim.kube.kubelet.pressure import DISK_PRESSURE
from gxsim.kube.kubelet.storage_limits import STORAGE
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.ownership import pod_workload
from gxsim.kube.state.selection import pods_on_nodes
from gxsim.kube.state.usage import PodUsage
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.conditions import BY_TAINT, NODE, BadCondition
from gxsim.model.k8s.fit_error import Constraint, FitError
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.spec.model import Model
from gxsim.util.sentences import NamedNode, Sentence
from gxsim.util.units import human_bytes, human_cpu, listed

MAX_SUSPECTS = 2
MIB = 2**20
REQUEST_STEP_MIB = 64  # chosen, so that the request is a round number


def propose_for_condition(state: ClusterState, node: int, condition: BadCondition) -> Proposal:
    """Return what ends *condition* on the *node* in this row. It reads the same for all victims, so they share it."""
    name = state.nodes[node].name
    before, _, after = condition.fix.partition("{name}")
    details = {"text": Sentence(before, NamedNode(name), after), "node": name, "condition": condition.type}
    suspects = _list_disk_suspects(state, node) if condition.type == DISK_PRESSURE.condition else []
    hint = ""
    if suspects:
        keep = "keep" if suspects[1:] else "keeps"
        hint = f"Look first at {listed(suspects, MAX_SUSPECTS)}, which {keep} data in an emptyDir without a sizeLimit"
    return Proposal(Remedy.RELIEVE_NODE, name, details, hint=hint, subject=ObjectRef(NODE, "", name))


def _list_disk_suspects(state: ClusterState, node: int) -> list[str]:
    """List the pods on *node* whose data can fill its disk. The kubelet's evictions name only the victims."""
    suspects = []
    for pod in pods_on_nodes(state, [node]):
        template = state.template_of(pod)
        capped = {volume["name"] for volume in template.volumes if (volume.get("emptyDir") or {}).get("sizeLimit")}
        unlimited = [name for name in working_dirs(state, pod, in_memory=False) if name not in capped]
        if unlimited and not template.limits.get(STORAGE) and data_directories(state, pod, unlimited):
            suspects.append(state.pod_key(pod))
    return sorted(suspects)


def find_pressure(
    state: ClusterState, template: PodTemplate, nodes: Collection[int], error: FitError
) -> tuple[int, BadCondition] | None:
    """Return the first of *nodes* whose condition keeps a pod of *template* off it, with that condition.

    The scheduling *error* may come from a later state, as in a Scenario that fills a disk.
    """
    for node in sorted(nodes):
        for taint in state.taints[node]:
            if taint.key in BY_TAINT and first_untolerated([taint], template.tolerations):
                return node, BY_TAINT[taint.key]
    for violation, count in error.blocking:
        key = violation.names[0] if violation.constraint is Constraint.TAINT else ""
        is_later = key in BY_TAINT and not any(taint.key == key for taints in state.taints for taint in taints)
        if is_later and 0 < len(nodes) <= count:
            return min(nodes), BY_TAINT[key]
    return None


def propose_higher_request(
    state: ClusterState, model: Model, profile: SchedulerProfile, overrun: MemoryOverrun
) -> Proposal:
    """Return the memory request that covers *overrun*, and what must move first if the pod would then fit nowhere."""
    pod, name = overrun.pod, overrun.workload
    node = int(state.pod_node[pod])
    request_mib = ceil(overrun.used_bytes / MIB / REQUEST_STEP_MIB) * REQUEST_STEP_MIB
    details = {"node": state.nodes[node].name, "request": f"{request_mib}Mi"}
    template = state.template_of(pod)
    raised = replace(template, requests={**template.requests, "memory": request_mib * MIB})
    if ReplacementFit(state, profile).find_failure(pod, raised):
        if request_mib * MIB > state.allocatable[node, MEMORY]:
            return Proposal(Remedy.OUTGROWN_NODE, name)
        growth = replace(template, requests={"memory": request_mib * MIB - overrun.requested_bytes})
        neighbour = find_neighbour(state, model, node, name, growth)
        hint = f"To make room, {neighbour}" if neighbour else ""
        return Proposal(Remedy.MOVE_THEN_REQUEST, name, details, hint=hint)
    proposal = Proposal(Remedy.REQUEST_USAGE, name, details)
    workload = pod_workload(state, pod)
    if workload is None or check_replaceable(state, pod, workload) or len(template.containers) > 1:
        return proposal
    container = template.containers[0]
    if container.limits.get("memory", request_mib * MIB) < request_mib * MIB:  # the API server would reject it
        return proposal
    path = f"spec.template.spec.containers[{container.name}].resources.requests.memory"
    return replace(proposal, edits=(set_field(ObjectRef(*workload.full_key), path, details["request"]),))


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
