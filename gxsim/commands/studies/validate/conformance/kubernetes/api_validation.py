"""Check validation against recorded kube-apiserver responses: one request per case, with the causes it returned."""

import json
import re
from collections.abc import Iterator
from typing import Any

from msgspec import Struct

from gxsim.commands.studies.validate.conformance.base.record import (
    ConformanceCheck,
    RawObject,
    RecordingFamily,
    RecordingFormat,
    check_equal,
    with_default_namespace,
)
from gxsim.kube.apiserver.admission import StatusError, admit, invalid_error
from gxsim.kube.apiserver.admission_context import AdmissionContext, object_name
from gxsim.kube.apiserver.decoding import find_decoding_errors, read_json
from gxsim.kube.apiserver.defaulting import default_and_mutate, default_fields
from gxsim.kube.apiserver.kinds import KINDS
from gxsim.kube.apiserver.merge import apply_merge_patch
from gxsim.kube.apiserver.validate import validate_object
from gxsim.kube.apiserver.validation.updates import update_violations

Object = dict[str, Any]

_NAMESPACE = "val"
# The recorded server had default flags, no classes, and no ServiceAccount but "default".
_CONTEXT = AdmissionContext(service_accounts=frozenset(), ip_families=("IPv4",), node_ports=(30_000, 32_767))
# A Go struct printed as a value. It uses internal field names, not the API's.
_DUMP = re.compile(r"((?:Invalid|Unsupported|Duplicate) value: )[{\[].*[}\]]")
# The recorder shortened one value.
_SHORTENED = re.compile(r"<(\d+) times the letter (\w)>")


class StatusCause(Struct):
    field: str
    reason: str


class ValidationCase(Struct):
    """A request and its response. The request is an ``object``, ``raw`` text, or a ``patch`` of ``base``."""

    id: str
    op: str
    allowed: bool
    httpStatus: int
    object: RawObject | None = None
    raw: str = ""
    base: RawObject | None = None
    patch: dict[str, Any] = {}
    message: str = ""
    causes: tuple[StatusCause, ...] = ()

    def __post_init__(self) -> None:
        if self.object is None and self.base is None and not self.raw:
            raise ValueError("the field 'object' is missing")


class ValidationRecording(Struct):
    cases: tuple[ValidationCase, ...]


def _replay(recording: ValidationRecording) -> Iterator[ConformanceCheck]:
    """Yield two checks per case: the verdict with its fields and reasons, and the text of the message."""
    for case in recording.cases:
        rejection = _simulate_create(case) if case.base is None else _simulate_patch(case.base, case.patch)
        yield check_equal(case.id, _verdict(rejection), _recorded_verdict(case))
        errors = _message_errors(rejection.message if rejection else "")
        yield check_equal(f"{case.id}: message", sorted(errors), sorted(_message_errors(case.message)))


def _simulate_create(case: ValidationCase) -> StatusError | None:
    """Simulate the create request of *case*. Return its rejection, or None if it is accepted."""
    if case.raw:
        try:
            sent, repeated = read_json(case.raw)
        except ValueError as unreadable:
            return StatusError(status=400, message=str(unreadable))
        decode_errors = find_decoding_errors(sent, repeated)
        if decode_errors:
            return StatusError(status=400, message=decode_errors[0].message, violations=tuple(decode_errors))
    else:
        sent = json.loads(_SHORTENED.sub(lambda match: match[2] * int(match[1]), json.dumps(case.object)))
    problem = _request_problem(sent)
    if problem:
        return StatusError(status=400, message=problem)
    return admit(with_default_namespace(sent, _NAMESPACE), _CONTEXT).refusal


def _simulate_patch(base: Object, patch: Object) -> StatusError | None:
    """Simulate a merge *patch* of *base*. Return its rejection, or None if it is accepted."""
    old = default_and_mutate(with_default_namespace(base, _NAMESPACE), _CONTEXT)
    merged = apply_merge_patch(old, patch)
    if object_name(merged) != object_name(old):
        message = (
            f"the name of the object ({object_name(merged)}) does not match the name on the URL ({object_name(old)})"
        )
        return StatusError(status=400, message=message)
    decode_errors = find_decoding_errors(merged)
    if decode_errors:
        return StatusError(status=400, message=decode_errors[0].message, violations=tuple(decode_errors))
    new = default_fields(merged)
    problems = [*validate_object(new, _CONTEXT), *update_violations(old, new)]
    return invalid_error(new, problems) if problems else None


def _request_problem(sent: Object) -> str | None:
    """Return the error if the API version or namespace of *sent* does not match the request URL, else None."""
    kind, version = KINDS.get(str(sent.get("kind"))), str(sent.get("apiVersion") or "")
    if kind and version not in kind.api_versions:
        expected = kind.api_versions[0]
        return f"the API version in the data ({version}) does not match the expected API version ({expected})"
    namespace = (sent.get("metadata") or {}).get("namespace")
    if kind and kind.namespaced and namespace not in (None, "", _NAMESPACE):
        return "the namespace of the provided object does not match the namespace sent on the request"
    return None


def _verdict(rejection: StatusError | None) -> Any:
    """Reduce *rejection* to "accepted", its status code, or 422 with the sorted (field, reason) pairs."""
    if rejection is None:
        return "accepted"
    if not rejection.violations or rejection.status != 422:
        return rejection.status
    return 422, sorted({(violation.path, violation.reason) for violation in rejection.violations})


def _recorded_verdict(case: ValidationCase) -> Any:
    """Reduce the recorded response to the same form as ``_verdict``."""
    if case.allowed:
        return "accepted"
    if case.httpStatus != 422:
        return case.httpStatus
    return 422, sorted({(cause.field, cause.reason) for cause in case.causes})


def _message_errors(message: str) -> frozenset[str]:
    """Return the errors in *message* as a set, without dumps of Go structs. Only its first line counts."""
    subject, _, listed = message.split("\n")[0].partition(" is invalid: ")
    parts = re.split(r", (?=[a-zA-Z]+[\w.\[\]/-]*: )", listed.removeprefix("[").removesuffix("]"))
    return frozenset([subject, *(_DUMP.sub(r"\1", part) for part in parts)])


_FORM = RecordingFormat.mapping(ValidationRecording, _replay, "op", "allowed", "httpStatus", at=("cases", 0))
FAMILY = RecordingFamily(name="api_validation", bound=0.9, forms=(_FORM,))
