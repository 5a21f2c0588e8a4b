"""Decide whether the scheduler treats all copies of a pod alike, so that they can be counted instead of placed."""

import math
from collections.abc import Iterator

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.observed_admission import find_observed_denial
from gxsim.kube.controllers.workloads.stateful_set import ORDINAL_LABELS
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.scheduler.observed_failures import ObservedRejections
from gxsim.kube.scheduler.volumes import can_bind
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, Owner
from gxsim.kube.state.control_plane import NodeReservations
from gxsim.model.k8s.cluster import Claim
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate


def is_representative(state: ClusterState, pod: int, profile: SchedulerProfile) -> bool:
    """Return True if every later copy would be scheduled like *pod*, the first copy, which has no node yet."""
    template, row = state.template_of(pod), int(state.pod_owner[pod])
    promises = state.records.get_or_create(NodeReservations)
    if promises.nominated or promises.assumed or state.records.get_or_create(ObservedRejections).requested:
        return False
    if template.scheduling_gates or template.ephemeral_volumes:
        return False
    if row == NO_OWNER:
        return not template.claims
    owner = state.owners[row]
    if owner.role_templates or find_observed_denial(state, row):
        return False
    if owner.kind != "StatefulSet":
        return owner.kind == "ReplicaSet" and not template.claims
    first = int(state.pod_ordinal[pod])
    return (
        owner.current_template is None
        and all(ordinal < first for ordinal in (*owner.pod_templates, *owner.role_labels))
        and not _may_depend_on_ordinal(state, template, profile)
        and len(template.claims) == len(owner.workload.claim_templates)  # no PVC is shared
        and all(_is_freshly_provisioned(state, pvc) for pvc in _pvcs(state, template))
        and not _has_pvcs_above(state, owner, first)
    )


def attachable_copies(state: ClusterState, template: PodTemplate) -> NDArray[np.float64]:
    """Return, per node, a lower bound on the copies of *template* whose volumes fit within its CSI attach limit.

    All volumes are counted against the node's lowest driver limit.
    """
    limits = np.full(len(state.nodes), math.inf)
    for csi_node in state.cluster.csi_nodes:
        if csi_node.limits and csi_node.name in state.node_index:
            limits[state.node_index[csi_node.name]] = min(csi_node.limits.values())
    bound = state.pod_exists & (state.pod_node != PENDING)
    pvc_counts = np.array([len(pod_template.claims) for pod_template in state.templates])[state.pod_template[bound]]
    attached = np.bincount(state.pod_node[bound], pvc_counts, minlength=len(limits))
    return np.floor(np.maximum(limits - attached, 0) / len(template.claims))


def _may_depend_on_ordinal(state: ClusterState, template: PodTemplate, profile: SchedulerProfile) -> bool:
    """Return True if a scheduler filter may read the labels that differ between the pods of a StatefulSet."""
    spreads = (*template.topology_spread_constraints, *profile.default_spread)
    terms = [term for other in state.templates for term in other.pod_anti_affinity.required]
    return any(spread.when_unsatisfiable == "DoNotSchedule" for spread in spreads) or any(
        key in ORDINAL_LABELS for term in (*terms, *template.pod_affinity.required) for key in _label_keys(term)
    )


def _label_keys(term: PodAffinityTerm) -> Iterator[str]:
    yield from (*term.match_label_keys, *term.mismatch_label_keys)
    yield from (requirement.key for requirement in (term.selector.requirements if term.selector else ()))


def _pvcs(state: ClusterState, template: PodTemplate) -> list[Claim]:
    return [state.storage.claims[key] for key in template.claim_keys]


def _is_freshly_provisioned(state: ClusterState, pvc: Claim) -> bool:
    """Return True if *pvc* gets a newly provisioned PV, without using up a free PV or limited storage capacity.

    The PV must also have no node affinity, so that the PVC's name does not decide which nodes can use it.
    """
    storage = state.storage
    volume = storage.volumes.get(pvc.volume)
    return (
        not (pvc.uid or pvc.selected_node or pvc.lost or pvc.deleting)
        and (volume.is_new and volume.node_affinity is None if volume else not pvc.volume)
        and all(reserved is volume for reserved in storage.volumes_for_claim(pvc.key))
        and not any(can_bind(free, pvc) for free in storage.unclaimed.values())
        and all(capacity.storage_class != pvc.storage_class for capacity in state.cluster.csi_storage_capacities)
    )


def _has_pvcs_above(state: ClusterState, stateful_set: Owner, ordinal: int) -> bool:
    """Return True if *stateful_set* has a leftover PVC or a reserved PV for an ordinal above *ordinal*."""
    namespace, name = stateful_set.namespace, stateful_set.name
    prefixes = tuple(f"{namespace}/{pvc.name}-{name}-" for pvc in stateful_set.workload.claim_templates)
    keys = (*state.storage.claims, *(volume.claim for volume in state.storage.volumes.values()))
    numbers = (key.rpartition("-")[2] for key in keys if key.startswith(prefixes))
    return any(number.isdecimal() and int(number) > ordinal for number in numbers)
