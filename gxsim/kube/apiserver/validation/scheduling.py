"""Validate a pod's node selector, affinity, tolerations and topology spread constraints."""

from collections.abc import Sequence
from typing import Any

from gxsim.kube.apiserver.field_errors import (
    FieldErrors,
    Object,
    duplicate,
    each_invalid,
    forbidden,
    invalid,
    invalid_choice,
    not_supported,
    one_of,
    required,
    well_formed,
)
from gxsim.kube.apiserver.syntax import dns_label, dns_subdomain, label_value, qualified_name
from gxsim.kube.apiserver.validation.metadata import label_violations, requirement_violations, selector_violations

_REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
_PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
_EFFECTS = ("NoSchedule", "PreferNoSchedule", "NoExecute")
_OPERATORS = ("Equal", "Exists", "Lt", "Gt")
_UNSATISFIABLE = ("DoNotSchedule", "ScheduleAnyway")
_INCLUSION = ("Honor", "Ignore")


def scheduling_violations(path: str, spec: Object) -> FieldErrors:
    """Yield the validation errors of a pod spec's scheduling fields."""
    yield from label_violations(f"{path}.nodeSelector", spec.get("nodeSelector"))
    yield from well_formed(f"{path}.nodeName", spec.get("nodeName"), dns_subdomain)
    affinity = spec.get("affinity") or {}
    yield from _node_affinity_violations(f"{path}.affinity.nodeAffinity", affinity.get("nodeAffinity") or {})
    for kind in ("podAffinity", "podAntiAffinity"):
        yield from _pod_affinity_violations(f"{path}.affinity.{kind}", affinity.get(kind) or {})
    for index, toleration in enumerate(spec.get("tolerations") or ()):
        yield from _toleration_violations(f"{path}.tolerations[{index}]", toleration)
    yield from _spread_violations(f"{path}.topologySpreadConstraints", spec.get("topologySpreadConstraints") or ())


def node_selector_violations(path: str, selector: Object) -> FieldErrors:
    """Yield the validation errors of a required node affinity."""
    terms = selector.get("nodeSelectorTerms") or []
    if not terms:
        yield required(f"{path}.nodeSelectorTerms", "must have at least one node selector term")
    for index, term in enumerate(terms):
        yield from _node_term_violations(f"{path}.nodeSelectorTerms[{index}]", term)


def _node_affinity_violations(path: str, affinity: Object) -> FieldErrors:
    if affinity.get(_REQUIRED) is not None:
        yield from node_selector_violations(f"{path}.{_REQUIRED}", affinity[_REQUIRED])
    for index, preferred in enumerate(affinity.get(_PREFERRED) or ()):
        field_path = f"{path}.{_PREFERRED}[{index}]"
        yield from _weight_violations(field_path, preferred)
        yield from _node_term_violations(f"{field_path}.preference", preferred.get("preference") or {})


def _node_term_violations(path: str, term: Object) -> FieldErrors:
    for index, expression in enumerate(term.get("matchExpressions") or ()):
        yield from requirement_violations(f"{path}.matchExpressions[{index}]", expression, for_nodes=True)
    for index, field in enumerate(term.get("matchFields") or ()):
        field_path = f"{path}.matchFields[{index}]"
        if field.get("operator") not in ("In", "NotIn"):
            yield invalid_choice(f"{field_path}.operator", field.get("operator") or "", "not a valid selector operator")
        elif len(field.get("values") or ()) != 1:
            detail = "must be only one value when `operator` is 'In' or 'NotIn' for node field selector"
            yield required(f"{field_path}.values", detail)
        if field.get("key") != "metadata.name":
            yield invalid(f"{field_path}.key", field.get("key") or "", "not a valid field selector key")


def _pod_affinity_violations(path: str, affinity: Object) -> FieldErrors:
    for index, term in enumerate(affinity.get(_REQUIRED) or ()):
        yield from _pod_term_violations(f"{path}.{_REQUIRED}[{index}]", term)
    for index, preferred in enumerate(affinity.get(_PREFERRED) or ()):
        field_path = f"{path}.{_PREFERRED}[{index}]"
        yield from _weight_violations(field_path, preferred)
        yield from _pod_term_violations(f"{field_path}.podAffinityTerm", preferred.get("podAffinityTerm") or {})


def _pod_term_violations(path: str, term: Object) -> FieldErrors:
    yield from selector_violations(f"{path}.labelSelector", term.get("labelSelector"))
    yield from selector_violations(f"{path}.namespaceSelector", term.get("namespaceSelector"))
    for index, name in enumerate(term.get("namespaces") or ()):
        yield from each_invalid(f"{path}.namespaces[{index}]", name, dns_label(name))
    yield from _label_key_violations(path, term, ("matchLabelKeys", "mismatchLabelKeys"))
    key = term.get("topologyKey") or ""
    if not key:
        yield required(f"{path}.topologyKey", "can not be empty")
    yield from each_invalid(f"{path}.topologyKey", key, qualified_name(key))


def _weight_violations(path: str, preferred: Object) -> FieldErrors:
    weight = preferred.get("weight") or 0
    if not 1 <= weight <= 100:
        yield invalid(f"{path}.weight", weight, "must be in the range 1-100")


def _label_key_violations(path: str, term: Object, fields: Sequence[str]) -> FieldErrors:
    """Yield the errors in the *fields* of *term* that list label keys, such as ``matchLabelKeys``."""
    selector = term.get("labelSelector")
    for field in fields:
        keys = term.get(field) or ()
        if keys and selector is None:
            yield forbidden(f"{path}.{field}", "must not be specified when labelSelector is not set")
        for index, key in enumerate(keys):
            yield from each_invalid(f"{path}.{field}[{index}]", key, qualified_name(key))
            if key in ((selector or {}).get("matchLabels") or {}):
                yield invalid(f"{path}.{field}[{index}]", key, f"exists in both {field} and labelSelector")
    for index, key in enumerate(term.get("matchLabelKeys") or ()):
        if key in (term.get("mismatchLabelKeys") or ()):
            detail = "exists in both matchLabelKeys and mismatchLabelKeys"
            yield invalid(f"{path}.matchLabelKeys[{index}]", key, detail)


def _toleration_violations(path: str, toleration: Object) -> FieldErrors:
    key, operator = toleration.get("key") or "", toleration.get("operator") or ""
    value, effect = toleration.get("value") or "", toleration.get("effect") or ""
    yield from well_formed(f"{path}.key", key, qualified_name)
    if not key and operator != "Exists":
        detail = 'operator must be Exists when `key` is empty, which means "match all values and all keys"'
        yield invalid(f"{path}.operator", operator, detail)
    if toleration.get("tolerationSeconds") is not None and effect != "NoExecute":
        detail = "effect must be 'NoExecute' when `tolerationSeconds` is set"
        yield invalid(f"{path}.effect", effect, detail)
    if operator in ("Equal", ""):
        problems = label_value(value)
        if problems:
            yield invalid(f"{path}.operator", value, ";".join(problems))
    elif operator == "Exists":
        if value:
            yield invalid(f"{path}.operator", dict(toleration), "value must be empty when `operator` is 'Exists'")
    else:
        # The message lists Lt and Gt as supported although their feature gate is off.
        yield not_supported(f"{path}.operator", operator, _OPERATORS)
    if effect:
        yield from one_of(f"{path}.effect", effect, _EFFECTS)


def _spread_violations(path: str, constraints: Sequence[Object]) -> FieldErrors:
    seen: list[tuple[Any, Any]] = [(entry.get("topologyKey"), entry.get("whenUnsatisfiable")) for entry in constraints]
    for index, constraint in enumerate(constraints):
        field_path, action = f"{path}[{index}]", constraint.get("whenUnsatisfiable")
        skew, domains = constraint.get("maxSkew") or 0, constraint.get("minDomains")
        if skew <= 0:
            yield invalid(f"{field_path}.maxSkew", skew, "must be greater than zero")
        if not constraint.get("topologyKey"):
            yield required(f"{field_path}.topologyKey", "can not be empty")
        yield from one_of(f"{field_path}.whenUnsatisfiable", action or "", _UNSATISFIABLE)
        if seen[index] in seen[index + 1 :]:
            pair = f"{{{seen[index][0]}, {seen[index][1]}}}"
            yield duplicate(f"{field_path}.{{topologyKey, whenUnsatisfiable}}", pair)
        if domains is not None and domains <= 0:
            yield invalid(f"{field_path}.minDomains", domains, "must be greater than zero")
        elif domains is not None and action != "DoNotSchedule":
            detail = f"can only use minDomains if whenUnsatisfiable=DoNotSchedule, not {action}"
            yield invalid(f"{field_path}.minDomains", domains, detail)
        for field in ("nodeAffinityPolicy", "nodeTaintsPolicy"):
            yield from one_of(f"{field_path}.{field}", constraint.get(field), _INCLUSION)
        yield from _label_key_violations(field_path, constraint, ("matchLabelKeys",))
        yield from selector_violations(f"{field_path}.labelSelector", constraint.get("labelSelector"))
