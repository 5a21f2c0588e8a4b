"""Parse a live cluster's admission errors, which conditions and Events record only as text."""

import re
from dataclasses import replace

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
