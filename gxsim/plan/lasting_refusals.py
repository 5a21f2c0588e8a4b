"""Workloads that admission gives no new pod, and where the input has the field that decides it."""

import numpy as np

from gxsim.controllers.admission import Admission
from gxsim.controllers.admitted_pods import admitted
from gxsim.controllers.refused_pods import refused_template
from gxsim.loader.case import Case
from gxsim.model.cluster import WITH_REPLICAS
from gxsim.model.denial import LIMIT_RANGE, QUOTA_EXCEEDED, QUOTA_UNSTATED, WEBHOOK, Denial
from gxsim.plan.one_connection import Written
from gxsim.plan.refusals import who_refuses
from gxsim.state import NO_OWNER, ClusterState, top_owner

QUOTA = "ResourceQuota", ("spec", "hard")
OF_RULES = {QUOTA_EXCEEDED: QUOTA, QUOTA_UNSTATED: QUOTA, LIMIT_RANGE: ("LimitRange", ("spec", "limits"))}
NAMING = {  # the field of a pod that names an object, by the word of the API server for that object
    "PriorityClass": "priorityClassName",
    "RuntimeClass": "runtimeClassName",
    "serviceaccount": "serviceAccountName",
}


def lasting_denial(state: ClusterState, admission: Admission, owner: int) -> Denial | None:
    """Why *owner* gets no new pod, whatever is used of quotas and whichever webhook answers; None if it gets one."""
    shown = refused_template(state, owner)
    known = shown.denial if shown and shown.share is None and shown.denial.rule != WEBHOOK else None
    return admission.refusal(state, admitted(state, owner, state.owners[owner].template), owner) or known


def never_replaced(case: Case, state: ClusterState, namespace: str = "") -> dict[str, str]:
    """Why admission refuses the successors of ready pods, by the name of each such workload with replicas."""
    admission, written, reasons = Admission(state), Written(case), dict[str, str]()
    owned = state.pod_active & state.pod_ready & (state.pod_owner != NO_OWNER)
    for owner in np.unique(state.pod_owner[owned]).tolist():
        top = state.owners[top_owner(state, owner)]
        is_asked_for = top.kind in WITH_REPLICAS and namespace in ("", top.namespace)
        if is_asked_for and (denial := lasting_denial(state, admission, owner)):
            reasons[f"{top.namespace}/{top.name}"] = refusal_with_place(written, denial, top.full_key)
    return dict(sorted(reasons.items()))


def refusal_with_place(written: Written, denial: Denial, workload: tuple[str, str, str]) -> str:
    """``quota team refuses new pods (spec.hard in quota.yaml:7)``; *workload* is kind, namespace and name."""
    place = _place(written, denial, workload)
    return f"{who_refuses(denial)} ({place})" if place else who_refuses(denial)


def _place(written: Written, denial: Denial, workload: tuple[str, str, str]) -> str:
    """``spec.hard in quota.yaml:7``; empty where *denial* names its place itself, or the input has none."""
    if denial.advice:
        return ""
    kind, path = OF_RULES.get(denial.rule, ("", ()))
    if place := written.field_place((kind, workload[1], denial.rule_name), path):
        return f"{'.'.join(path)} in {place}"
    own = ("spec", "template", "spec", *[field for word, field in NAMING.items() if word in denial.problem][:1])
    place = written.field_place(workload, own)
    return place and f"{'.'.join(own)} in {place}"
