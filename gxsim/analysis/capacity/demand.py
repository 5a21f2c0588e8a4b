"""Add up what the pods of an input without nodes request: today, at the maxima of HPAs, and at peak.

The pods are created and admitted, but never scheduled, so nothing here depends on a choice of nodes.
"""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from enum import StrEnum
from typing import NamedTuple

import numpy as np

from gxsim.analysis.capacity.node_selection import LOCATION_LABELS, format_node_selector
from gxsim.analysis.capacity.peak import count_temporary_pods
from gxsim.analysis.fit.placement.later_pods import find_autoscaled_workloads
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.inputs.gaps.assumed_cluster import STORAGE_CLASS
from gxsim.analysis.inputs.input_summary import PENDING_PODS, InputSummary
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners
from gxsim.model.base.notes import UNKNOWN, Gap, GapReason, Note
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.pod import PodTemplate

NO_NODES = Note(category=UNKNOWN, subject="capacity", reason="the input has no nodes", gap=Gap((), GapReason.NO_NODES))


class DemandLevel(StrEnum):
    """A level of demand. Each level includes the one before."""

    NOW = "now"
    HPA_MAX = "hpa-max"
    PEAK = "peak"  # every Deployment rolls out, and every Job runs


class RequestTotal(NamedTuple):
    """A number of ``pods``, and the sum of their ``requests`` by resource."""

    pods: int
    requests: Counter[str]


@dataclass(frozen=True, slots=True, kw_only=True)
class RequestedPods:
    """The ``pods`` of a workload or bare pod at each level. One that ``is_per_node`` is a DaemonSet, with one pod."""

    key: str
    template: PodTemplate
    pods: Mapping[DemandLevel, int]
    is_per_node: bool = False

    @property
    def selector(self) -> str:
        """The labels that its pods require of a node, or "" if any node will do."""
        return format_node_selector(self.template)

    @property
    def needs_own_node(self) -> bool:
        """True if a host port or anti-affinity allows at most one of its pods on a node."""
        template = self.template
        terms = [term for term in template.pod_anti_affinity.required if term.topology_key not in LOCATION_LABELS]
        return bool(template.host_ports) or any(term.selects(template.labels, template.labels) for term in terms)


def list_demands(state: ClusterState) -> Iterator[RequestedPods]:
    """Yield the demand of each workload and bare pod in *state*, including the pods that admission rejects."""
    admission, top_owners = Admission(state), pod_top_owners(state)
    active = Counter(top_owners[state.pod_active].tolist())
    scale_ups = Counter[int]()
    for row, hpa in find_autoscaled_workloads(state):
        scale_ups[row] = max(0, hpa.max_replicas - state.owners[row].replicas)
    temporary = dict(count_temporary_pods(state, scale_ups))
    for row, owner in enumerate(state.owners):
        if owner.parent != NO_OWNER or owner.deleted:
            continue
        is_per_node = owner.kind == "DaemonSet"
        now = owner.replicas if owner.kind in SCALABLE_KINDS else active[row]
        now = 1 if is_per_node else now
        at_max = now + scale_ups[row]
        peak = at_max + max(0, temporary.get(row, 0))
        if peak:
            pods = {DemandLevel.NOW: now, DemandLevel.HPA_MAX: at_max, DemandLevel.PEAK: peak}
            template = admission.mutate(state, owner.template, row)
            yield RequestedPods(key=owner.key, template=template, pods=pods, is_per_node=is_per_node)
    for pod in np.flatnonzero(state.pod_active & (top_owners == NO_OWNER)).tolist():
        yield RequestedPods(key=state.pod_key(pod), template=state.template_of(pod), pods=dict.fromkeys(DemandLevel, 1))


def sum_demands(demands: Iterable[RequestedPods], level: DemandLevel) -> RequestTotal:
    """Add up the pods and requests of *demands* at *level*."""
    pods, requests = 0, Counter[str]()
    for demand in demands:
        pods += demand.pods[level]
        for resource, amount in demand.template.requests.items():
            requests[resource] += demand.pods[level] * amount
    return RequestTotal(pods, requests)


def summarise_without_nodes(placed: Placed, namespace: str = "") -> InputSummary:
    """Summarise the input of *placed* for an answer on the demand of *namespace*, with the lack of nodes as a gap.

    Without nodes, it is no finding that pods are Pending and Services have no endpoints.
    """
    summary = placed.beginning
    notes = [note for note in summary.notes if STORAGE_CLASS not in note.missing]
    summary = replace(summary, pending=PENDING_PODS.build(()), unready_services=(), notes=(NO_NODES, *notes))
    return summary.measuring_capacity(namespace=namespace)
