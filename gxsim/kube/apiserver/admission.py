"""Process a create request in the same order as a default API server, from decoding to quota."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from gxsim.kube.apiserver import limit_range, quota
from gxsim.kube.apiserver.admission_context import (
    SYSTEM_PRIORITIES,
    AdmissionContext,
    missing_priority_class,
    name_of,
    namespace_of,
)
from gxsim.kube.apiserver.decoding import undecodable
from gxsim.kube.apiserver.defaulting import default
from gxsim.kube.apiserver.field_errors import Violation
from gxsim.kube.apiserver.kinds import kind_of
from gxsim.kube.apiserver.mutation import refused_overhead, refused_priority
from gxsim.kube.apiserver.pod_security import standard_of
from gxsim.kube.apiserver.quota import Quota, Used
from gxsim.kube.apiserver.validate import violations
from gxsim.model.k8s.denial import Denial

BAD_REQUEST, FORBIDDEN, INVALID = 400, 403, 422


@dataclass(frozen=True, slots=True, kw_only=True)
class Refusal:
    """An error response: its HTTP status, its message and, for status 422, the individual violations."""

    status: int
    message: str
    violations: tuple[Violation, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class Admission:
    """The object as it would be stored, and the error if the request was rejected."""

    stored: dict[str, Any]
    refusal: Refusal | None = None


def admit(
    obj: dict[str, Any], context: AdmissionContext, *, quotas: Sequence[Quota] = (), used: Used | None = None
) -> Admission:
    """Simulate a create request for *obj*, given the *quotas* of its namespace and their *used* amounts.

    The order is decoding, defaulting, mutating plugins, validation, and then the validating plugins LimitRanger,
    PodSecurity and ResourceQuota.
    """
    decode_errors = undecodable(obj)
    if decode_errors:
        return Admission(stored=obj, refusal=_bad_request(decode_errors))
    defaulted = default(obj, context)
    forbidden = _unknown_class(defaulted, context)
    if not forbidden and defaulted.get("kind") == "Pod":
        submitted_spec = obj.get("spec") or {}
        forbidden = refused_priority(submitted_spec, context) or refused_overhead(submitted_spec, context)
    if forbidden:
        return Admission(stored=defaulted, refusal=_forbidden(defaulted, forbidden))
    problems = violations(defaulted, context)
    if problems:
        return Admission(stored=defaulted, refusal=invalid_refusal(defaulted, problems))
    ranges = context.limit_ranges_in(namespace_of(defaulted))
    denied = (
        limit_range.refusal(defaulted, ranges)
        or _insecure(defaulted, context)
        or quota.refusal(quotas, used or {}, defaulted)
    )
    return Admission(stored=defaulted, refusal=_forbidden(defaulted, denied.problem) if denied else None)


def invalid_refusal(obj: Mapping[str, Any], problems: Sequence[Violation]) -> Refusal:
    """Build the HTTP 422 error that lists the violations in *problems*."""
    kind = kind_of(obj)
    texts = list(dict.fromkeys(f"{violation.path}: {violation.message}" for violation in problems))
    listed = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
    subject = f'{kind.qualified_name if kind else obj.get("kind")} "{name_of(obj)}"'
    return Refusal(status=INVALID, message=f"{subject} is invalid: {listed}", violations=tuple(problems))


def _bad_request(problems: Sequence[Violation]) -> Refusal:
    return Refusal(status=BAD_REQUEST, message=problems[0].message, violations=tuple(problems))


def _forbidden(obj: Mapping[str, Any], reason: str) -> Refusal:
    kind = kind_of(obj)
    plural = kind.qualified_plural if kind else str(obj.get("kind"))
    return Refusal(status=FORBIDDEN, message=f'{plural} "{name_of(obj)}" is forbidden: {reason}')


def _insecure(obj: Mapping[str, Any], context: AdmissionContext) -> Denial | None:
    """Return a denial if *obj* is a Pod that violates the Pod Security level of its namespace."""
    standard = standard_of(context.namespaces.get(namespace_of(obj), {}))
    failed_checks = standard.violations(obj, context.server_minor) if obj.get("kind") == "Pod" else ()
    return standard.denial(failed_checks) if failed_checks else None


def _unknown_class(obj: Mapping[str, Any], context: AdmissionContext) -> str | None:
    """Return the error for a missing ServiceAccount, PriorityClass or RuntimeClass, or for a second default class."""
    spec = obj.get("spec") or {}
    if obj.get("kind") == "PriorityClass":
        return _second_default(obj, context)
    if obj.get("kind") != "Pod":
        return None
    account = spec.get("serviceAccountName")
    if context.service_accounts is not None and account != "default":
        key = (namespace_of(obj), account)
        if key not in context.service_accounts:
            return f'error looking up service account {key[0]}/{account}: serviceaccount "{account}" not found'
    classes = {name_of(priority_class) for priority_class in context.priority_classes} | SYSTEM_PRIORITIES.keys()
    missing = missing_priority_class(spec.get("priorityClassName") or "", classes)
    if missing:
        return missing
    runtime = spec.get("runtimeClassName")
    if runtime and context.runtime_class(runtime) is None:
        return f'pod rejected: RuntimeClass "{runtime}" not found'
    return None


def _second_default(obj: Mapping[str, Any], context: AdmissionContext) -> str | None:
    """Return the error for a PriorityClass that would be a second global default, or None."""
    others = [
        other for other in context.priority_classes if other.get("globalDefault") and name_of(other) != name_of(obj)
    ]
    if obj.get("globalDefault") and others:
        return f"PriorityClass {name_of(others[0])} is already marked as default. Only one default can exist"
    return None
