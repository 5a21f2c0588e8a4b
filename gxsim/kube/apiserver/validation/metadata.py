"""Validate names, labels, annotations and label selectors."""

from collections.abc import Callable

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    each_invalid,
    forbidden,
    invalid_choice,
    required,
    too_long,
    well_formed,
)
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.syntax import dns_label, dns_subdomain, label_value, path_segment, qualified_name
from gxsim.model.k8s.selectors import LABEL_OPERATORS, Requirement

_ANNOTATIONS_LIMIT_BYTES = 256 * 1024
# A CronJob appends eleven characters to form the names of its Jobs.
_CRON_JOB_NAME_LIMIT = 52

_NAME_SYNTAX: dict[str, Callable[[str], list[str]]] = {
    "ClusterRole": path_segment,
    "ClusterRoleBinding": path_segment,
    "Namespace": dns_label,
    "Role": path_segment,
    "RoleBinding": path_segment,
    "Service": dns_label,
    "StatefulSet": dns_label,
}


def metadata_violations(obj: Object) -> FieldErrors:
    """Yield the validation errors of an object's name, namespace, labels and annotations."""
    metadata = obj.get("metadata") or {}
    kind, name = str(obj.get("kind")), metadata.get("name") or ""
    if name:
        problems = _NAME_SYNTAX.get(kind, dns_subdomain)(name)
        if kind == "CronJob" and len(name) > _CRON_JOB_NAME_LIMIT:
            problems.append(f"must be no more than {_CRON_JOB_NAME_LIMIT} characters")
        yield from each_invalid("metadata.name", name, problems)
    elif not metadata.get("generateName"):
        yield required("metadata.name", "name or generateName is required")
    declared = lookup_kind(obj)
    if declared and declared.namespaced:
        yield from well_formed("metadata.namespace", metadata.get("namespace"), dns_label)
    yield from label_violations("metadata.labels", metadata.get("labels"))
    yield from annotation_violations("metadata.annotations", metadata.get("annotations"))


def label_violations(path: str, labels: Object | None) -> FieldErrors:
    """Yield the validation errors of a label map, all reported at the map's *path*."""
    for key, value in (labels or {}).items():
        yield from each_invalid(path, key, qualified_name(key))
        yield from each_invalid(path, value, label_value(value or ""))


def annotation_violations(path: str, annotations: Object | None) -> FieldErrors:
    """Yield the validation errors of an annotation map."""
    for key in annotations or {}:
        yield from each_invalid(path, key, qualified_name(key.lower()))
    if sum(len(key) + len(value or "") for key, value in (annotations or {}).items()) > _ANNOTATIONS_LIMIT_BYTES:
        yield too_long(path, _ANNOTATIONS_LIMIT_BYTES)


def selector_violations(path: str, selector: Object | None) -> FieldErrors:
    """Yield the validation errors of a label selector."""
    if not selector:
        return
    yield from label_violations(f"{path}.matchLabels", selector.get("matchLabels"))
    for index, term in enumerate(selector.get("matchExpressions") or ()):
        term_path = f"{path}.matchExpressions[{index}]"
        yield from requirement_violations(term_path, term)
        for position, value in enumerate(term.get("values") or ()):
            yield from each_invalid(f"{term_path}.values[{position}]", value, label_value(value))


def requirement_violations(path: str, term: Object, *, for_nodes: bool = False) -> FieldErrors:
    """Yield the errors in the operator and key of one of ``matchExpressions``. Only nodes allow Gt and Lt."""
    operator, values = term.get("operator"), term.get("values") or []
    if operator in ("In", "NotIn"):
        if not values:
            yield required(f"{path}.values", "must be specified when `operator` is 'In' or 'NotIn'")
    elif operator in ("Exists", "DoesNotExist"):
        if values:
            yield forbidden(f"{path}.values", "may not be specified when `operator` is 'Exists' or 'DoesNotExist'")
    elif for_nodes and operator in ("Gt", "Lt"):
        if len(values) != 1:
            yield required(f"{path}.values", "must be specified single value when `operator` is 'Lt' or 'Gt'")
    else:
        yield invalid_choice(f"{path}.operator", operator or "", "not a valid selector operator")
    key = term.get("key") or ""
    yield from each_invalid(f"{path}.key", key, qualified_name(key))


def matches(selector: Object, labels: Object) -> bool:
    """Return True if an unvalidated selector matches *labels*. An invalid operator matches nothing."""
    terms = [Requirement(key, "In", (value or "",)) for key, value in (selector.get("matchLabels") or {}).items()]
    for term in selector.get("matchExpressions") or ():
        terms.append(Requirement(term.get("key") or "", term.get("operator"), tuple(term.get("values") or ())))
    labels = {key: value or "" for key, value in labels.items()}
    return all(term.operator in LABEL_OPERATORS and term.matches(labels) for term in terms)
