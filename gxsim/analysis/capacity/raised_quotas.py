"""Raise the quotas that reject pods today, so that a plan which advises this has capacity for those pods."""

from collections.abc import Collection, Mapping
from dataclasses import replace
from typing import Any

import numpy as np
from msgspec import Struct

from gxsim.analysis.base.state.initial_state import build_unscheduled_state
from gxsim.analysis.fit.buying.trial_nodes import create_pods
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_rejected_owners, find_required_quotas
from gxsim.analysis.inputs.input_summary import REJECTED_PODS, InputSummary, RejectedPodsRow, rejected_pods_table
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.apiserver.pod_requests import Quantities
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.workloads.missing_pods import missing_pods
from gxsim.loader.case import Case
from gxsim.loader.files.documents import Document
from gxsim.model.base.table import Table
from gxsim.model.k8s.pod import OwnerReference, Pod


class RaisedQuotas(Struct, frozen=True):
    """The ``case`` with the new ``limits``, and the pods that admission has ``rejected`` without them."""

    case: Case
    limits: RequiredQuotas
    rejected: Table[RejectedPodsRow]

    def restore_rejections(self, summary: InputSummary) -> InputSummary:
        """Return *summary*, which describes ``case``, with the pods that are rejected until the quotas are raised."""
        rows = {row.workload: row for row in (*summary.refused.records(), *self.rejected.records())}
        return replace(summary, refused=REJECTED_PODS.build(rows.values()))


def raise_rejecting_quotas(case: Case) -> RaisedQuotas:
    """Give the quotas of *case* the limits that admit all pods which they reject, and add those pods."""
    state = build_unscheduled_state(case) if case.cluster.quotas else None
    if state is None or not (limits := find_required_quotas(state)):
        return RaisedQuotas(case, {}, REJECTED_PODS.build(()))
    quotas = tuple(_set_limits(manifest, limits) for manifest in case.cluster.quotas)
    documents = []  # Later edits, such as the removal of a node, start from these.
    for document in case.objects:
        is_quota = document.kind == "ResourceQuota"
        documents.append(Document(_set_limits(document.value, limits), document.file) if is_quota else document)
    raised = replace(case, cluster=replace(case.cluster, quotas=quotas), objects=tuple(documents))
    rejected = {state.owners[row].full_key for row in find_rejected_owners(state)}
    return RaisedQuotas(_with_missing_pods(raised, rejected), limits, rejected_pods_table(state))


def _with_missing_pods(case: Case, controllers: Collection[tuple[str, str, str]]) -> Case:
    """Return *case* with the pods that the *controllers* lack, as Pending pods with their PVCs.

    The controllers of a snapshot create such pods only during a run, and a plan starts none.
    """
    state = build_unscheduled_state(case)
    admission, pods, claims = Admission(state), [*case.cluster.pods], [*case.cluster.claims]
    for row, owner in enumerate(state.owners):
        if owner.full_key not in controllers:
            continue
        reference = OwnerReference(kind=owner.kind_in_cluster, name=owner.name)
        existing = np.flatnonzero(state.pod_exists & (state.pod_owner == row)).tolist()
        for pod in missing_pods(state, row, existing):
            pods.append(Pod(name=pod.name, template=admission.mutate(state, pod.template, row), owner=reference))
            claims += [claim for claim in pod.claims if claim.key not in state.storage.claims]
            create_pods(state, [pod])  # The name of the next pod depends on it.
    return replace(case, cluster=replace(case.cluster, pods=tuple(pods), claims=tuple(claims)))


def merge_limits(*quotas: RequiredQuotas) -> RequiredQuotas:
    """Join the limits of *quotas*. Later ones win."""
    merged: dict[str, Quantities] = {}
    for required in quotas:
        for key, limits in required.items():
            merged[key] = {**merged.get(key, {}), **limits}
    return merged


def _set_limits(quota: Mapping[str, Any], limits: RequiredQuotas) -> Mapping[str, Any]:
    amounts = limits.get(f"{object_namespace(quota)}/{object_name(quota)}")
    if not amounts:
        return quota
    hard = {**quota["spec"]["hard"], **{resource: str(amount) for resource, amount in amounts.items()}}
    return {**quota, "spec": {**quota["spec"], "hard": hard}}
