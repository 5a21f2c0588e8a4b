"""Check validation against recorded kube-apiserver responses: one request per case, with the causes it returned."""

import json
import re
from collections.abc import Iterator
from typing import Any

from msgspec import Struct

from gxsim.analysis.conformance.base.record import Check, Family, Form, Manifest, at, has
from gxsim.kube.apiserver import merge_patch
from gxsim.kube.apiserver.admission import Refusal, admit, invalid_refusal
from gxsim.kube.apiserver.admission_context import AdmissionContext, name_of
from gxsim.kube.apiserver.decoding import read_json, undecodable
from gxsim.kube.apiserver.defaulting import default, default_fields
from gxsim.kube.apiserver.kinds import KINDS, kind_of
from gxsim.kube.apiserver.validate import violations
from gxsim.kube.apiserver.validation.updates import update_violations

Object = dict[str, Any]

_NAMESPACE = "val"
# The recorded server had default flags, no classes, and no ServiceAccount but "default".
_CONTEXT = AdmissionContext(service_accounts=frozenset(), ip_families=("IPv4",), node_ports=(30_000, 32_767))
# A Go struct printed as a value. It uses internal field names, not the API's.
_DUMP = re.compile(r"((?:Invalid|Unsupported|Duplicate) value: )[{\[].*[}\]]")
# The recorder shortened one value.
_SHORTENED = re.compile(r"<(\d+) times the letter (\w)>")


class Cause(Struct):
    field: str
    reason: str


class Case(Struct):
    """A request and its response. The request is an ``object``, ``raw`` text, or a ``patch`` of ``base``."""

    id: str
    op: str
    allowed: bool
    httpStatus: int
    object: Manifest | None = None
    raw: str = ""
    base: Manifest | None = None
    patch: dict[str, Any] = {}
    message: str = ""
    causes: tuple[Cause, ...] = ()

    def __post_init__(self) -> None:
        if self.object is None and self.base is None and not self.raw:
            raise ValueError("the field 'object' is missing")


class Recording(Struct):
    cases: tuple[Case, ...]


def _replay(recording: Recording) -> Iterator[Check]:
    """Yield two checks per case: the verdict with its fields and reasons, and the text of the message."""
    for case in recording.cases:
        rejection = _created(case) if case.base is None else _patched(case.base, case.patch)
        actual, expected = _verdict(rejection), _recorded_verdict(case)
        detail = "" if actual == expected else f"got {actual}, recorded {expected}"
        yield Check(name=case.id, agreed=actual == expected, detail=detail)
        words, recorded_words = _words(rejection.message if rejection else ""), _words(case.message)
        detail = "" if words == recorded_words else f"got {sorted(words)}, recorded {sorted(recorded_words)}"
        yield Check(name=f"{case.id}: message", agreed=words == recorded_words, detail=detail)


def _created(case: Case) -> Refusal | None:
    """Simulate the create request of *case*. Return its rejection, or None if it is accepted."""
    if case.raw:
        try:
            sent, repeated = read_json(case.raw)
        except ValueError as unreadable:
            return Refusal(status=400, message=str(unreadable))
        decode_errors = undecodable(sent, repeated)
        if decode_errors:
            return Refusal(status=400, message=decode_errors[0].message, violations=tuple(decode_errors))
    else:
        sent = json.loads(_SHORTENED.sub(_lengthened, json.dumps(case.object)))
    problem = _request_problem(sent)
    if problem:
        return Refusal(status=400, message=problem)
    return admit(_placed(sent), _CONTEXT).refusal


def _patched(base: Object, patch: Object) -> Refusal | None:
    """Simulate a merge *patch* of *base*. Return its rejection, or None if it is accepted."""
    old = default(_placed(base), _CONTEXT)
    merged = merge_patch.merged(old, patch)
    if name_of(merged) != name_of(old):
        message = f"the name of the object ({name_of(merged)}) does not match the name on the URL ({name_of(old)})"
        return Refusal(status=400, message=message)
    decode_errors = undecodable(merged)
    if decode_errors:
        return Refusal(status=400, message=decode_errors[0].message, violations=tuple(decode_errors))
    new = default_fields(merged)
    problems = [*violations(new, _CONTEXT), *update_violations(old, new)]
    return invalid_refusal(new, problems) if problems else None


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


def _placed(sent: Object) -> Object:
    """Put a namespaced object into the recording's namespace."""
    kind = kind_of(sent)
    if kind is None or not kind.namespaced:
        return sent
    return sent | {"metadata": (sent.get("metadata") or {}) | {"namespace": _NAMESPACE}}


def _lengthened(match: re.Match[str]) -> str:
    return match[2] * int(match[1])


def _verdict(rejection: Refusal | None) -> Any:
    """Reduce *rejection* to "accepted", its status code, or 422 with the sorted (field, reason) pairs."""
    if rejection is None:
        return "accepted"
    if not rejection.violations or rejection.status != 422:
        return rejection.status
    return 422, sorted({(violation.path, violation.reason) for violation in rejection.violations})


def _recorded_verdict(case: Case) -> Any:
    """Reduce the recorded response to the same form as ``_verdict``."""
    if case.allowed:
        return "accepted"
    if case.httpStatus != 422:
        return case.httpStatus
    return 422, sorted({(cause.field, cause.reason) for cause in case.causes})


def _words(message: str) -> frozenset[str]:
    """Return the errors in *message* as a set, without dumps of Go structs. Only its first line counts."""
    subject, _, listed = message.split("\n")[0].partition(" is invalid: ")
    parts = re.split(r", (?=[a-zA-Z]+[\w.\[\]/-]*: )", listed.removeprefix("[").removesuffix("]"))
    return frozenset([subject, *(_DUMP.sub(r"\1", part) for part in parts)])


_FORM = Form(lambda document: has(at(document, "cases", 0), "op", "allowed", "httpStatus"), Recording, _replay)
FAMILY = Family(name="api_validation", bound=0.9, forms=(_FORM,))
