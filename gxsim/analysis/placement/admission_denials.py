"""Find why admission rejects a workload's new pods, and which field of the input is responsible."""

from gxsim.analysis.connectivity.one_connection import Written
from gxsim.analysis.placement.unschedulable import who_refuses
from gxsim.analysis.rbac.host_access import FieldPath
from gxsim.analysis.rbac.pod_groups import Place
from gxsim.kube.apiserver.pod_security_enforcement import NOTHING_SHOWN, enforced_in, remaining_violations
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.observed_mutations import admitted, refused_template
from gxsim.kube.state import ClusterState
from gxsim.loader.apply.pod_security import template_path
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.denial import (
    INVALID,
    LIMIT_RANGE,
    POD_SECURITY,
    QUOTA_EXCEEDED,
    QUOTA_UNSTATED,
    TERMINATING,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.rbac import Key

QUOTA = "ResourceQuota", ("spec", "hard")
LIMITS = "LimitRange", ("spec", "limits")
OF_RULES = {QUOTA_EXCEEDED: QUOTA, QUOTA_UNSTATED: QUOTA, LIMIT_RANGE: LIMITS, INVALID: LIMITS}


def lasting_denial(state: ClusterState, admission: Admission, owner: int) -> Denial | None:
    """Return why admission rejects every new pod of *owner* (an owner index), or None if it accepts them.

    Causes that can pass on their own, such as quota usage or a webhook that is down, are ignored.
    """
    template = admitted(state, owner, state.owners[owner].template)
    return admission.refusal(state, template, owner) or shown_denial(state, owner)


def shown_denial(state: ClusterState, owner: int) -> Denial | None:
    """Return a permanent denial of new pods of *owner* that the snapshot's status or Events record, if any."""
    observed = refused_template(state, owner)
    return observed.denial if observed and observed.share is None and observed.denial.rule != WEBHOOK else None


def denied_field(cluster: Cluster, denial: Denial, workload: Key, template: PodTemplate | None = None) -> Place:
    """Return the object and field that cause *denial* for a pod of *workload*.

    Locating a Pod Security violation requires the pod's *template*.
    """
    namespace = workload[1]
    if denial.rule in OF_RULES and denial.rule_name:
        kind, path = OF_RULES[denial.rule]
        return Place((kind, namespace, denial.rule_name), (*path, *denial.resources[:1]))
    if denial.rule == TERMINATING:
        return Place(("Namespace", "", namespace), ("metadata", "deletionTimestamp"))
    if denial.rule == WEBHOOK and (
        webhook := next((hook for hook in cluster.webhooks if hook.name == denial.rule_name), None)
    ):
        return Place((webhook.kind, "", webhook.configuration), ("webhooks",))
    if denial.rule == POD_SECURITY and template is not None:
        observed = cluster.pod_security.get(namespace, NOTHING_SHOWN)
        if violations := remaining_violations(template, enforced_in(cluster, namespace), observed, workload):
            return Place(workload, (*template_path(workload[0]), *violations[0].fixes[0].steps))
    return in_template(workload, denial.pod_field) if denial.pod_field else in_template(workload)


def in_template(workload: Key, *path: str | int) -> Place:
    """Return the location of *path* within the pod spec of *workload*."""
    return Place(workload, (*template_path(workload[0]), "spec", *path))


def refusal_with_place(written: Written, denial: Denial, place: Place) -> str:
    """Describe *denial* with its source, as in ``quota team rejects new pods (spec.hard in quota.yaml:7)``.

    A denial with advice already names its source.
    """
    text = str(who_refuses(denial))
    return text if denial.advice else with_place(written, text, place)


def with_place(written: Written, reason: str, place: Place) -> str:
    """Append the field, file and line of *place* to *reason*, if the object is in the input."""
    source = written.field_place(*place)
    return f"{reason} ({field_name(place.path)} in {source})" if source else reason


def field_name(path: FieldPath) -> str:
    """Format a field path, such as ``spec.volumes[1].configMap``."""
    return "".join(f"[{step}]" if isinstance(step, int) else f".{step}" for step in path).removeprefix(".")
