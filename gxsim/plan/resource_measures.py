"""What a pod counts for: its requests, its limits, its usage, or the disk behind its claims."""

from collections import Counter, defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial

import numpy as np
from numpy.typing import NDArray

from gxsim.controllers.admitted_pods import AdmittedPods
from gxsim.model.cluster import Cluster
from gxsim.model.model import HostUsage, Model, Usage
from gxsim.model.node import Node
from gxsim.model.pod import PodTemplate
from gxsim.scheduler import provisioned_volume
from gxsim.state import PENDING, PHASE_RUNNING, ClusterState, workload_of
from gxsim.state.usage import PodUsage, host_entry
from gxsim.state.volume_nodes import disk_nodes
from gxsim.study.node_loss_headroom import Loss

Amounts = Mapping[str, int]
AmountsOf = Callable[[ClusterState, PodTemplate, str], Amounts]  # of a template, in ``namespace/workload``
ByRow = Callable[[ClusterState, Sequence[int]], Mapping[int, Amounts]]  # of some nodes, or of some pods
USAGE, VOLUMES = "usage", "volumes"


def _nothing(state: ClusterState, rows: Sequence[int]) -> Mapping[int, Amounts]:
    return {}


@dataclass(frozen=True, slots=True, kw_only=True)
class ResourceMeasure:
    """One way to count pods against what nodes offer; ``of_nodes`` is what no pod accounts for.

    ``of_pods`` is how much more single pods count for than the ``amounts`` of their workload; it may be negative.
    A ``real`` one is what the scheduler itself counts: quotas and requests hold as they are written.
    """

    name: str
    amounts: AmountsOf
    of_nodes: ByRow
    of_pods: ByRow = _nothing
    real: bool = False

    def beside_amounts(self, state: ClusterState, nodes: Sequence[int]) -> Mapping[int, Amounts]:
        """What is taken of each of *nodes* beside the ``amounts`` of its pods."""
        taken = defaultdict[int, Counter[str]](Counter)
        for node, own in self.of_nodes(state, nodes).items():
            taken[node].update(own)
        for pod, more in self.of_pods(state, _bound_to(state, nodes).tolist()).items():
            taken[int(state.pod_node[pod])].update(more)
        return taken


def resource_measures(model: Model) -> tuple[ResourceMeasure, ...]:
    """Requests as the scheduler counts them; what stands in for an absent limit or usage is the request."""
    known = PodUsage(model.usage)

    def usage(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
        entry = known.of_workload(state, workload)
        return {**_without_disk(template.requests), **(_used(entry) if entry else {})}

    def hosts(state: ClusterState, nodes: Sequence[int]) -> Mapping[int, Amounts]:
        entries = ((node, host_entry(state, model.host_usage, state.nodes[node])) for node in nodes)
        return {node: _used(entry) for node, entry in entries if entry and (entry.cpu_milli or entry.memory_bytes)}

    def measured(state: ClusterState, pods: Sequence[int]) -> Mapping[int, Amounts]:
        by_pod = {}
        for pod in pods if state.cluster.measured.pods else ():
            if entry := known.of_pod(state, pod):
                usual = usage(state, state.templates[state.pod_template[pod]], workload_of(state, pod))
                by_pod[pod] = {name: amount - usual.get(name, 0) for name, amount in _used(entry).items()}
        return by_pod

    return (
        REQUESTS,
        ResourceMeasure(name="limits", amounts=_limits, of_nodes=_nothing),
        ResourceMeasure(name=USAGE, amounts=usage, of_nodes=hosts, of_pods=measured),
        ResourceMeasure(name=VOLUMES, amounts=_disk, of_nodes=_unclaimed_disk),
    )


def _used(entry: Usage | HostUsage) -> dict[str, int]:
    return {"cpu": entry.cpu_milli, "memory": entry.memory_bytes}


def _without_disk(amounts: Amounts) -> Amounts:
    """CPU, memory, and extended resources, of which a pod has as many as it requests, used or not."""
    return {name: amount for name, amount in amounts.items() if name != "ephemeral-storage"}


def _limits(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    return {**_without_disk(template.requests), **_without_disk(template.limits)}


def _disk(state: ClusterState, template: PodTemplate, workload: str) -> Amounts:
    """Ephemeral storage, and the claims whose volumes are on the disk of one node."""
    total = template.requests.get("ephemeral-storage", 0)
    for name in template.claims:
        claim = state.storage.claims.get(f"{template.namespace}/{name}")
        if claim is None:
            continue
        volume = state.storage.volumes.get(claim.volume)
        if volume is None and any(
            storage_class.name == claim.storage_class for storage_class in state.cluster.storage_classes
        ):
            volume = provisioned_volume(state, claim, 0)
        total += claim.size_bytes if volume is not None and len(disk_nodes(state, volume)) == 1 else 0
    return {"ephemeral-storage": total} if total else {}


def _unclaimed_disk(state: ClusterState, nodes: Sequence[int]) -> Mapping[int, Amounts]:
    """The size of the volumes on each of *nodes* that no pod uses."""
    templates = [state.templates[index] for index in np.unique(state.pod_template[_holds_resources(state)]).tolist()]
    used = {f"{template.namespace}/{name}" for template in templates for name in template.claims}
    unclaimed_bytes = Counter[int]()
    for volume in state.storage.volumes.values():
        disks = disk_nodes(state, volume) if volume.claim not in used else []
        if len(disks) == 1:
            unclaimed_bytes[disks[0]] += volume.size_bytes
    return {node: {"ephemeral-storage": unclaimed_bytes[node]} for node in nodes if node in unclaimed_bytes}


def _holds_resources(state: ClusterState) -> NDArray[np.bool_]:
    """(pods,) True where a pod exists and is not over: bound ones hold what they request, terminating ones too."""
    return state.pod_exists & (state.pod_phase <= PHASE_RUNNING)


def _bound(state: ClusterState) -> NDArray[np.intp]:
    """The rows of the pods that take something of a node."""
    return np.flatnonzero(_holds_resources(state) & (state.pod_node != PENDING))


def _bound_to(state: ClusterState, nodes: Sequence[int]) -> NDArray[np.intp]:
    """The rows of the pods that take something of one of *nodes*."""
    return np.flatnonzero(_holds_resources(state) & np.isin(state.pod_node, nodes))


REQUESTS = ResourceMeasure(
    name="requests", amounts=lambda state, template, _: template.requests, of_nodes=_nothing, real=True
)


class Recount:
    """Templates with other amounts in place of their requests; one for each template and workload, made once."""

    def __init__(self, counting: ResourceMeasure):
        self.counting = counting
        self._made: dict[tuple[PodTemplate, str], PodTemplate] = {}

    def template(self, state: ClusterState, template: PodTemplate, workload: str) -> PodTemplate:
        """*template* as if it requested what it counts for, as a pod of ``namespace/workload``."""
        if self.counting.real:
            return template
        key = (template, workload)
        if key not in self._made:
            amounts = dict(self.counting.amounts(state, template, workload))
            scored = (amounts.get("cpu", 0), amounts.get("memory", 0))
            self._made[key] = replace(template, requests=amounts, scored_requests=scored)
        return self._made[key]

    def state(self, state: ClusterState) -> ClusterState:
        """A copy of *state* in which every pod is where it was and requests what it counts for.

        What a node takes by itself it does not offer. Pods that are over are left out.
        """
        if self.counting.real:
            return state.copy()
        own = self.counting.beside_amounts(state, range(len(state.nodes)))
        nodes = tuple(_without_own_usage(node, own.get(row, {})) for row, node in enumerate(state.nodes))
        twin = emptied(state, replace(state.cluster, nodes=nodes))
        populate(twin, state, partial(self.template, state))
        return twin


def _without_own_usage(node: Node, own: Amounts) -> Node:
    return replace(node, allocatable={name: amount - own.get(name, 0) for name, amount in node.allocatable.items()})


def populate(
    twin: ClusterState, state: ClusterState, template_of: Callable[[PodTemplate, str], PodTemplate], *, first: int = 0
) -> None:
    """Give *twin* the pods of *state* that are not over, each on its node, with the template *template_of* says.

    Pods before the row *first* are left out.
    """
    for pod in (first + np.flatnonzero(_holds_resources(state)[first:])).tolist():
        template = template_of(state.templates[state.pod_template[pod]], workload_of(state, pod))
        owner, ordinal = int(state.pod_owner[pod]), int(state.pod_ordinal[pod])
        row = twin.create(state.pod_names[pod], template, owner=owner, ordinal=ordinal)
        if state.pod_node[pod] != PENDING:
            twin.bind(row, int(state.pod_node[pod]))


def emptied(state: ClusterState, cluster: Cluster) -> ClusterState:
    """The nodes, owners, claims and volumes of *state* as they are now, without pods.

    *cluster* is that of *state*, perhaps with other amounts, or with more nodes behind the others.
    """
    twin = ClusterState(cluster)
    for node in range(len(state.nodes)):
        _copy_marks(twin, state, node)
    for owner in state.owners:
        twin.own(replace(owner))
    twin.records.take(AdmittedPods).workloads.update(state.records.take(AdmittedPods).workloads)
    for key in twin.storage.claims.keys() - state.storage.claims.keys():
        twin.storage.delete_claim(key)
    for claim in state.storage.claims.values():
        twin.storage.put_claim(claim)
    for name in twin.storage.volumes.keys() - state.storage.volumes.keys():
        twin.storage.delete_volume(name)
    for volume in state.storage.volumes.values():
        twin.storage.put_volume(volume)
    return twin


def _copy_marks(twin: ClusterState, state: ClusterState, node: int) -> None:
    """Let *node* be deleted, cordoned and tainted in *twin* as it is in *state*."""
    if not state.node_exists[node]:
        twin.remove_node(node)
    if state.unschedulable[node] != twin.unschedulable[node]:
        (twin.cordon if state.unschedulable[node] else twin.uncordon)(node)
    for taint in state.taints[node]:
        if taint not in twin.taints[node]:
            twin.taint(node, taint)
    for taint in set(twin.taints[node]) - set(state.taints[node]):
        twin.untaint(node, taint.key, taint.effect)


def free(state: ClusterState, counting: ResourceMeasure) -> NDArray[np.int64]:
    """(nodes, resources) what each node offers less what its pods and the node itself count for; may be negative."""
    if counting.real:
        return state.allocatable - state.requested
    return state.allocatable - taken(state, counting, range(len(state.nodes)))


def taken(state: ClusterState, counting: ResourceMeasure, nodes: Sequence[int]) -> NDArray[np.int64]:
    """(nodes of *state*, resources) what each of *nodes* and its pods count for; 0 for the other nodes."""
    total = np.zeros_like(state.allocatable)
    for node, own in counting.beside_amounts(state, nodes).items():
        total[node] = state.vector(own)
    bound, here = _bound(state), _bound_to(state, nodes)
    first = np.full(len(state.templates), len(state.pod_names))  # the pod whose workload stands for each template
    np.minimum.at(first, state.pod_template[bound], bound)
    amounts = np.zeros_like(state.template_requests)
    for index in np.unique(state.pod_template[here]).tolist():
        template, workload = state.templates[index], workload_of(state, int(first[index]))
        amounts[index] = state.requests_of(template, counting.amounts(state, template, workload))
    np.add.at(total, state.pod_node[here], amounts[state.pod_template[here]])
    return total


class Counted:
    """*state* by one *counting*, from which that after a loss follows: only the nodes whose pods change are counted.

    Where the loss changes claims or volumes as well, all are counted anew.
    """

    def __init__(self, state: ClusterState, counting: ResourceMeasure):
        self.state, self.counting, self.recount = state, counting, Recount(counting)

    @cached_property
    def _free(self) -> NDArray[np.int64]:
        return free(self.state, self.counting)

    @cached_property
    def _twin(self) -> ClusterState:
        return self.recount.state(self.state)

    def free_after(self, loss: Loss) -> NDArray[np.int64]:
        """``free`` of the state of *loss*."""
        if not self._is_shared_with(loss):
            return free(loss.state, self.counting)
        nodes, amounts = self._changed_nodes(loss), self._free.copy()
        amounts[nodes] = loss.state.allocatable[nodes] - taken(loss.state, self.counting, nodes)[nodes]
        return amounts

    def state_after(self, loss: Loss) -> ClusterState:
        """``Recount.state`` of the state of *loss*, but for the rows of its pods."""
        before, after = self.state, loss.state
        if not self._is_shared_with(loss):
            return self.recount.state(after)
        twin, rows = self._twin.copy(), np.flatnonzero(_holds_resources(before))
        for pod in np.flatnonzero(~after.pod_exists[rows]).tolist():
            twin.delete(pod, keep_claims=True)
        populate(twin, after, partial(self.recount.template, after), first=len(before.pod_names))
        for node in loss.nodes:
            _copy_marks(twin, after, node)
        nodes = self._changed_nodes(loss)
        for sign, state in ((1, before), (-1, after)):
            for node, own in self.counting.beside_amounts(state, nodes).items():
                offered = state.nodes[node].allocatable
                twin.allocatable[node] += sign * twin.vector({name: own[name] for name in own if name in offered})
        return twin

    def _is_shared_with(self, loss: Loss) -> bool:
        return not self.counting.real and loss.state.storage.revision == self.state.storage.revision

    def _changed_nodes(self, loss: Loss) -> list[int]:
        return sorted({binding.node for binding in loss.state.journal[len(self.state.journal) :]})
