"""Process a create request in the same order as a default API server, from decoding to quota."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from gxsim.kube.apiserver import limit_range, quota
from gxsim.kube.apiserver.admission_context import (
    SYSTEM_PRIORITIES,
    AdmissionContext,
    missing_priority_class,
    object_name,
    object_namespace,
)
from gxsim.kube.apiserver.decoding import find_decoding_errors
from gxsim.kube.apiserver.defaulting import default_and_mutate
from gxsim.kube.apiserver.field_errors import FieldError
from gxsim.kube.apiserver.kinds import lookup_kind
from gxsim.kube.apiserver.mutation import check_overhead, check_priority
from gxsim.kube.apiserver.pod_security import standard_from_labels
from gxsim.kube.apiserver.quota import ScopedQuota, UsageByQuota
from gxsim.kube.apiserver.validate import validate_object
from gxsim.model.k8s.denial import Denial

BAD_REQUEST, FORBIDDEN, INVALID = 400, 403, 422


@dataclass(frozen=True, slots=True, kw_only=True)
class StatusError:
    """An error response: its HTTP status, its message and, for status 422, the individual violations."""

    status: int
    message: str
    violations: tuple[FieldError, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class AdmissionResult:
    """The object as it would be stored, and the error if the request was rejected."""

    stored: dict[str, Any]
    refusal: StatusError | None = None


def admit(
    obj: dict[str, Any],
    context: AdmissionContext,
    *,
    quotas: Sequence[ScopedQuota] = (),
    used: UsageByQuota | None = None,
) -> AdmissionResult:
    """Simulate a create request for *obj*, given the *quotas* of its namespace and their *used* amounts.

    The order is decoding, defaulting, mutating plugins, validation, and then the validating plugins LimitRanger,
    PodSecurity and ResourceQuota.
    """
    decode_errors = find_decoding_errors(obj)
    if decode_errors:
        error = StatusError(status=BAD_REQUEST, message=decode_errors[0].message, violations=tuple(decode_errors))
        return AdmissionResult(stored=obj, refusal=error)
    defaulted = default_and_mutate(obj, context)
    forbidden = _check_references(defaulted, context)
    if not forbidden and defaulted.get("kind") == "Pod":
        submitted_spec = obj.get("spec") or {}
        forbidden = check_priority(submitted_spec, context) or check_overhead(submitted_spec, context)
    if forbidden:
        return AdmissionResult(stored=defaulted, refusal=_forbidden(defaulted, forbidden))
    problems = validate_object(defaulted, context)
    if problems:
        return AdmissionResult(stored=defaulted, refusal=invalid_error(defaulted, problems))
    ranges = context.limit_ranges_in(object_namespace(defaulted))
    denied = (
        limit_range.check_limit_ranges(defaulted, ranges)
        or _check_pod_security(defaulted, context)
        or quota.check_quotas(quotas, used or {}, defaulted)
    )
    return AdmissionResult(stored=defaulted, refusal=_forbidden(defaulted, denied.problem) if denied else None)


def invalid_error(obj: Mapping[str, Any], problems: Sequence[FieldError]) -> StatusError:
    """Build the HTTP 422 error that lists the violations in *problems*."""
    kind = lookup_kind(obj)
    texts = list(dict.fromkeys(f"{violation.path}: {violation.message}" for violation in problems))
    listed = texts[0] if len(texts) == 1 else f"[{', '.join(texts)}]"
    subject = f'{kind.qualified_name if kind else obj.get("kind")} "{object_name(obj)}"'
    return StatusError(status=INVALID, message=f"{subject} is invalid: {listed}", violations=tuple(problems))


def _forbidden(obj: Mapping[str, Any], reason: str) -> StatusError:
    kind = lookup_kind(obj)
    plural = kind.qualified_plural if kind else str(obj.get("kind"))
    return StatusError(status=FORBIDDEN, message=f'{plural} "{object_name(obj)}" is forbidden: {reason}')


def _check_pod_security(obj: Mapping[str, Any], context: AdmissionContext) -> Denial | None:
    """Return a denial if *obj* is a Pod that violates the Pod Security level of its namespace."""
    standard = standard_from_labels(context.namespaces.get(object_namespace(obj), {}))
    failed_checks = standard.violations(obj, context.server_minor) if obj.get("kind") == "Pod" else ()
    return standard.denial(failed_checks) if failed_checks else None


def _check_references(obj: Mapping[str, Any], context: AdmissionContext) -> str | None:
    """Return the error for a missing ServiceAccount, PriorityClass or RuntimeClass, or for a second default class."""
    spec = obj.get("spec") or {}
    if obj.get("kind") == "PriorityClass":
        return _second_default(obj, context)
    if obj.get("kind") != "Pod":
        return None
    account = spec.get("serviceAccountName")
    namespace, accounts = object_namespace(obj), context.service_accounts
    if accounts is not None and account != "default" and (namespace, account) not in accounts:
        return f'error looking up service account {namespace}/{account}: serviceaccount "{account}" not found'
    classes = {object_name(priority_class) for priority_class in context.priority_classes} | SYSTEM_PRIORITIES.keys()
    missing = missing_priority_class(spec.get("priorityClassName") or "", classes)
    if missing:
        return missing
    runtime = spec.get("runtimeClassName")
    if runtime and context.runtime_class(runtime) is None:
        return f'pod rejected: RuntimeClass "{runtime}" not found'
    return None


def _second_default(obj: Mapping[str, Any], context: AdmissionContext) -> str | None:
    """Return the error for a PriorityClass that would be a second global default, or None."""
    defaults = (object_name(other) for other in context.priority_classes if other.get("globalDefault"))
    others = [name for name in defaults if name != object_name(obj)]
    if obj.get("globalDefault") and others:
        return f"PriorityClass {others[0]} is already marked as default. Only one default can exist"
    return None
