"""Read the trouble that live objects report, and stand in for the custom workloads that are scaled to zero."""

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.kube.decode.pods import epoch_s
from gxsim.model.k8s.cluster import Workload
from gxsim.model.k8s.denial import (
    LIMIT_RANGE,
    POD_SECURITY,
    PRIORITY_CLASS_NAME,
    QUOTA_EXCEEDED,
    QUOTA_UNSPECIFIED,
    RUNTIME_CLASS_NAME,
    SERVICE_ACCOUNT_NAME,
    WEBHOOK,
    Denial,
)
from gxsim.model.k8s.status_reports import DEPLOYMENT_LIKE_RESOURCES, TROUBLES, StatusReport, Trouble
from gxsim.util.nested_fields import count_at, field_at, list_at, mapping_at, text_at

Object = Mapping[str, Any]
REPORTING_KINDS = frozenset(resource.partition(".")[0] for resource in TROUBLES)
MAX_MESSAGE_LENGTH = 200  # an operator may report a page of text
CONTROLLER = re.compile(r"Error creating: | failed error: ")  # controllers put this before the API server's message
FORBIDDEN = re.compile(r'(?P<plural>\S+) "(?P<name>[^"]*)" is forbidden: (?P<problem>.*)', re.DOTALL)
# CheckRequest in k8s.io/apiserver pkg/admission/plugin/resourcequota/controller.go: the limits that a request exceeds,
# or the resources that a pod must specify.
EXCEEDED = re.compile(r"exceeded quota: (?P<quota>[^,\s]+)(?:, requested: (?P<resources>\S+),)?")
UNSTATED = re.compile(r"failed quota: (?P<quota>[^:]+): must specify (?P<resources>.+)")
LIMITED = re.compile(r"usage per | max limit to request ratio per ")  # plugin/pkg/admission/limitranger/admission.go
INSECURE = "violates PodSecurity "  # EvaluatePod in k8s.io/pod-security-admission admission/admission.go
UNANSWERED = re.compile(r'failed calling webhook "(?P<webhook>[^"]+)"')  # k8s.io/apiserver pkg/util/webhook/error.go
NO_PRIORITY_CLASS = re.compile(r"PriorityClass with name (\S+) ")  # plugin/pkg/admission/priority/admission.go
POD_FIELDS = {
    "PriorityClass": PRIORITY_CLASS_NAME,
    "RuntimeClass": RUNTIME_CLASS_NAME,
    "serviceaccount": SERVICE_ACCOUNT_NAME,
}


def read_status_report(obj: Object) -> StatusReport | None:
    """Return the worst trouble in the conditions of *obj*, or None if it reports none."""
    troubles = TROUBLES.get(_resource_name(obj), {})
    reported = []
    for condition in list_at(obj, "status", "conditions"):
        trouble = troubles.get((text_at(condition, "type"), str(field_at(condition, "status"))))
        if trouble and _counts(obj, trouble):
            reported.append((trouble, condition))
    if not reported:
        return None
    trouble, condition = min(reported, key=lambda pair: list(Trouble).index(pair[0]))
    service = mapping_at(obj, "spec", "service")
    return StatusReport(
        kind=obj["kind"],
        namespace=text_at(obj, "metadata", "namespace") if _is_workload(obj) else "",
        name=text_at(obj, "metadata", "name"),
        trouble=trouble,
        condition=f"{condition['type']}={condition['status']}",
        reason=text_at(condition, "reason"),
        message=_shorten(text_at(condition, "message")),
        since_unix_s=epoch_s(text_at(condition, "lastTransitionTime") or None),
        service=f"{service.get('namespace')}/{service.get('name')}" if service else "",
        pod_labels=mapping_at(obj, "spec", "template", "metadata", "labels"),
    )


def _counts(obj: Object, trouble: Trouble) -> bool:
    """Return False if the counts of the workload *obj* show that its condition does not mean *trouble*."""
    if not _is_workload(obj):
        return True
    desired = field_at(obj, "spec", "replicas")
    if desired == 0:
        return False
    if trouble is Trouble.DOWN:  # Available is False as soon as more than maxUnavailable pods are missing
        return not field_at(obj, "status", "readyReplicas") and not field_at(obj, "status", "availableReplicas")
    # Without pods of an older template, there is no rollout. The pods that are missing are then the whole trouble.
    has_older_pods = count_at(obj, "status", "replicas") > count_at(obj, "status", "updatedReplicas")
    return has_older_pods and not field_at(obj, "spec", "paused")


def _is_workload(obj: Object) -> bool:
    return obj["kind"] == "Deployment" or _resource_name(obj) in DEPLOYMENT_LIKE_RESOURCES


def _resource_name(obj: Object) -> str:
    return f"{obj['kind']}.{text_at(obj, 'apiVersion').rpartition('/')[0]}"


def _shorten(message: str) -> str:
    """Return the first line of *message*, cut to ``MAX_MESSAGE_LENGTH``."""
    line = message.strip().partition("\n")[0].strip().rstrip(".")
    return line if len(line) <= MAX_MESSAGE_LENGTH else f"{line[:MAX_MESSAGE_LENGTH]}…"


def is_switched_off(obj: Object) -> bool:
    """Return True if *obj* is a live DeploymentConfig or Rollout with a pod template and no replicas."""
    is_custom = _resource_name(obj) in DEPLOYMENT_LIKE_RESOURCES and text_at(obj, "metadata", "uid")
    labels = mapping_at(obj, "spec", "template", "metadata", "labels")
    has_template = labels and all(isinstance(value, str) for value in labels.values())
    return bool(is_custom and has_template) and field_at(obj, "spec", "replicas") == 0


def build_idle_replica_sets(
    switched_off: Iterable[tuple[Object, str]], workloads: Sequence[Workload]
) -> Iterator[tuple[Object, str]]:
    """Yield an empty ReplicaSet for each of the *switched_off* objects that owns none of *workloads*, with its source.

    gxsim knows such a workload by what it owns. Without that, its Service would seem to have a wrong selector.
    """
    owners = {workload.owner_key for workload in workloads}
    for obj, source in switched_off:
        namespace, name, uid = (text_at(obj, "metadata", field) for field in ("namespace", "name", "uid"))
        if (obj["kind"], namespace, name) in owners:
            continue
        labels = mapping_at(obj, "spec", "template", "metadata", "labels")
        owner = {"apiVersion": obj["apiVersion"], "kind": obj["kind"], "name": name, "uid": uid, "controller": True}
        template = {"metadata": {"labels": labels}, "spec": {"containers": [{"name": name}]}}
        replica_set = {
            "apiVersion": "apps/v1",
            "kind": "ReplicaSet",
            "metadata": {"namespace": namespace, "name": name, "uid": f"{uid}-idle", "ownerReferences": [owner]},
            "spec": {"replicas": 0, "selector": {"matchLabels": labels}, "template": template},
            "status": {"replicas": 0},
        }
        yield replica_set, source


# ---- admission errors, which conditions and Events record only as text ----------------------------------------------


def parse_denial(message: str) -> Denial:
    """Parse the *message* of a condition or Event into a Denial."""
    denial = _parse_rule(CONTROLLER.split(message, maxsplit=1)[-1])
    pod_field = next((field for word, field in POD_FIELDS.items() if word in denial.problem), "")
    missing = NO_PRIORITY_CLASS.search(denial.problem)
    return replace(denial, pod_field=pod_field, missing_priority_class=missing[1] if missing else "")


def _parse_rule(text: str) -> Denial:
    """Build a Denial from an API error, identifying the webhook, quota, LimitRange or Pod Security check behind it."""
    if unanswered := UNANSWERED.search(text):
        return Denial(problem=text, rule=WEBHOOK, rule_name=unanswered["webhook"])
    forbidden = FORBIDDEN.match(text)
    if forbidden is None:
        return Denial(problem=text)
    plural, name, problem = forbidden.groups()
    rule, quota, resources = "", "", tuple[str, ...]()
    if exceeded := EXCEEDED.match(problem):
        rule, quota = QUOTA_EXCEEDED, exceeded["quota"]
        resources = tuple(part.partition("=")[0] for part in (exceeded["resources"] or "").split(",") if part)
    elif unstated := UNSTATED.match(problem):
        rule, quota = QUOTA_UNSPECIFIED, unstated["quota"]
        resources = tuple(part.partition(" ")[0] for part in unstated["resources"].split("; "))
    elif problem.startswith(INSECURE):
        rule = POD_SECURITY
    elif LIMITED.search(problem):
        rule = LIMIT_RANGE
    return Denial(problem=problem, rule=rule, rule_name=quota, resources=resources, plural=plural, name=name)
