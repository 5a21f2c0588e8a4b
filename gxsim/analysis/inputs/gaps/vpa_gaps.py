"""Find the VerticalPodAutoscalers (VPAs) whose recommendation could keep a replacement pod from fitting.

The simulation gives a new pod the requests of the pod that it replaces, whereas an active VPA gives it the recommended
ones. Source of the fields: kubernetes/autoscaler, vertical-pod-autoscaler/pkg/apis/autoscaling.k8s.io/v1/types.go.
"""

from collections.abc import Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.state import ClusterState
from gxsim.kube.state.ownership import pods_by_top_owner
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.loader.nodes.assumed_nodes import is_assumed
from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, NoGap, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.pod import Container, PodTemplate
from gxsim.util.nested_fields import field_at, list_at, mapping_at, text_at
from gxsim.util.units import cpu_milli, human_bytes, human_cpu, parse_whole_quantity

VPA = "VerticalPodAutoscaler"
PARSERS = {"cpu": cpu_milli, "memory": parse_whole_quantity}
FORMATTERS = {"cpu": human_cpu, "memory": human_bytes}
OFF = ("Off", False)  # YAML reads an unquoted Off as false
MIN_FITTING_NODES = 2  # one of them may be the node that fails


class _Growth(NamedTuple):
    """The *extra* requests, by resource column, that *vpa* gives each of the *pods* of *workload*."""

    vpa: Document
    workload: ObjectRef
    template: PodTemplate
    pods: int
    extra: NDArray[np.int64]


def find_vpa_notes(case: Case, state: ClusterState) -> Iterator[Note]:
    """Yield a note with a gap for each workload whose pods may not fit with the requests that its VPA recommends.

    A ``minAllowed`` that fits today gets a note too, because it lowers the number of further pods that fit.
    """
    cluster = state.cluster
    if not state.nodes or is_assumed(state.nodes[0]) or cluster.has_placeholder_nodes:
        return
    if not any(entry.kind == VPA for entry in cluster.unmodelled):
        return
    growths = list(_find_growths(case, state))
    total_extra = sum((growth.pods * growth.extra for growth in growths), np.zeros(len(state.resources), np.int64))
    is_scarce = _find_scarce_resources(state, total_extra)
    for growth in growths:
        requests, reason = _describe_requests(state, growth), "the requests that its VPA recommends"
        note = partial(Note, category=NOT_MODELLED, subject=growth.workload.with_kind, source=growth.vpa.source)
        if (is_scarce & (growth.extra > 0)).any() or not _fits_elsewhere(state, growth):
            yield note(reason=reason, gap=Gap((growth.workload,), GapReason.VPA_RECOMMENDATION, requests))
        elif not list_at(growth.vpa.value, "status", "recommendation", "containerRecommendations"):
            reason, code = "the minAllowed of its VPA", NoteCode.VPA_MINIMUM
            yield note(reason=reason, value=requests, objects=(growth.workload,), code=code, no_gap=NoGap.JUDGED)


def is_idle_vpa(document: Document) -> bool:
    """Return True for a VPA in mode Off, which only records recommendations, or one that skips all containers."""
    if document.kind != VPA:
        return False
    policies = _index_by_container(list_at(document.value, "spec", "resourcePolicy", "containerPolicies"))
    skips_all = "*" in policies and all(field_at(policy, "mode") in OFF for policy in policies.values())
    return skips_all or field_at(document.value, "spec", "updatePolicy", "updateMode") in OFF


def find_vpa_target(document: Document) -> tuple[str, str, str]:
    """Return the kind, namespace and name of the workload of the VPA in *document*."""
    kind, name = (text_at(document.value, "spec", "targetRef", field) for field in ("kind", "name"))
    return kind, text_at(document.value, "metadata", "namespace") or "default", name


def find_active_vpas(case: Case) -> Iterator[tuple[tuple[str, str, str], Document]]:
    """Yield the kind, namespace and name of each workload whose requests a VPA sets, together with that VPA."""
    for document in case.objects:
        if document.kind == VPA and not is_idle_vpa(document):
            yield find_vpa_target(document), document


def _find_growths(case: Case, state: ClusterState) -> Iterator[_Growth]:
    pods_by_workload = {state.owners[row].full_key: pods for row, pods in pods_by_top_owner(state).items() if row >= 0}
    for key, document in find_active_vpas(case):
        vpa, pods = document.value, pods_by_workload.get(key)
        if not pods:
            continue
        template = state.template_of(pods[0])
        extra = np.zeros(len(state.resources), np.int64)
        for container in template.containers:
            for resource, amount in _read_recommendation(vpa, container).items():
                extra[state.resources.index(resource)] += max(0, amount - container.requests.get(resource, 0))
        if extra.any():
            yield _Growth(document, ObjectRef(*key), template, len(pods), extra)


def _read_recommendation(vpa: Mapping[str, Any], container: Container) -> dict[str, int]:
    """Return the requests that *vpa* gives *container*. Without a recommendation, they are at least ``minAllowed``."""
    policies = _index_by_container(list_at(vpa, "spec", "resourcePolicy", "containerPolicies"))
    policy = policies.get(container.name) or policies.get("*") or {}
    if field_at(policy, "mode") in OFF:
        return {}
    recommendations = _index_by_container(list_at(vpa, "status", "recommendation", "containerRecommendations"))
    amounts = mapping_at(recommendations, container.name, "target") or mapping_at(policy, "minAllowed")
    controlled = list_at(policy, "controlledResources") or list(PARSERS)
    requests = {}
    for resource, parse in PARSERS.items():
        if resource in amounts and resource in controlled:
            try:
                requests[resource] = parse(amounts[resource])
            except ValueError:  # the API server rejects such a VPA
                return {}
    return requests


def _index_by_container(entries: list[Any]) -> dict[str, Any]:
    return {text_at(entry, "containerName"): entry for entry in entries}


def _find_scarce_resources(state: ClusterState, extra: NDArray[np.int64]) -> NDArray[np.bool_]:
    """Return the resources that are short after a node failure, or that *extra* makes short after a zone failure."""
    allocatable = state.allocatable[state.node_exists]
    free = allocatable.sum(axis=0) - state.requested.sum(axis=0)
    is_scarce: NDArray[np.bool_] = free - allocatable.max(axis=0) < extra
    zones = np.array([zone_of(node) for node in state.nodes])[state.node_exists]
    for zone in set(zones.tolist()):
        spare = free - allocatable[zones == zone].sum(axis=0)
        is_scarce |= (spare >= 0) & (spare < extra)
    return is_scarce


def _fits_elsewhere(state: ClusterState, growth: _Growth) -> bool:
    """Return True if a pod with the recommended requests still finds free capacity after any node fails."""
    rows = sorted(allowed_nodes(growth.template, state.nodes))
    free = state.allocatable[rows] - state.requested[rows]
    requests = state.request_vector(growth.template) + growth.extra
    if growth.workload.kind == "DaemonSet":  # each pod stays on its node
        return bool((free >= growth.extra).all())
    return int((free >= requests).all(axis=1).sum()) >= min(MIN_FITTING_NODES, len(rows))


def _describe_requests(state: ClusterState, growth: _Growth) -> str:
    """Name the requests of a whole pod that grow, such as ``memory 20Gi``."""
    requests = state.request_vector(growth.template) + growth.extra
    columns = {resource: state.resources.index(resource) for resource in FORMATTERS}
    grown = [resource for resource, column in columns.items() if growth.extra[column]]
    return " and ".join(f"{resource} {FORMATTERS[resource](requests[columns[resource]])}" for resource in grown)
