"""Read OTLP JSON (opentelemetry/proto/trace/v1/trace.proto), also as Tempo and Jaeger's API v3 wrap it."""

from msgspec import Raw, Struct
from msgspec.json import Decoder

from gxsim.loader.traces.attributes import Attributes, read_resource
from gxsim.loader.traces.batch import SpanBatch
from gxsim.model.k8s.traces import SpanKind

# In the JSON mapping of Protocol Buffers, any field may be null, and any number may be quoted.
_KINDS = {key: kind for kind in SpanKind for key in (str(kind.value), kind.name, f"SPAN_KIND_{kind.name}")}
_ERROR_CODES = (2, "2", "ERROR", "STATUS_CODE_ERROR")


class _Value(Struct, rename="camel", gc=False):
    string_value: object = None
    int_value: object = None
    double_value: object = None


class _Attribute(Struct, gc=False):
    key: str | None = None
    value: _Value | None = None


class _Status(Struct, gc=False):
    code: int | str | None = None


class _Link(Struct, rename="camel", gc=False):
    trace_id: str | None = None
    span_id: str | None = None


class _Span(Struct, rename="camel", gc=False):
    trace_id: str | None = None
    span_id: str | None = None
    parent_span_id: str | None = None
    trace_state: str | None = None
    name: str | None = None
    kind: int | str | None = None
    start_time_unix_nano: int | float | None = None
    end_time_unix_nano: int | float | None = None
    links: list[_Link] | None = None
    attributes: list[_Attribute] | None = None
    status: _Status | None = None


class _ScopeSpans(Struct):
    spans: list[Raw] | None = None  # decoded one at a time, to save memory


class _Resource(Struct):
    attributes: list[_Attribute] | None = None


class _Message(Struct, rename="camel"):
    """The spans of one resource, or any of the envelopes around them."""

    resource: _Resource | None = None
    scope_spans: list[_ScopeSpans] | None = None
    instrumentation_library_spans: list[_ScopeSpans] | None = None  # the former name
    resource_spans: list[_Message] | None = None
    batches: list[_Message] | None = None  # Tempo's /api/traces
    trace: _Message | None = None  # Tempo's /api/v2/traces
    result: _Message | None = None  # Jaeger's /api/v3/traces


_MESSAGE = Decoder(_Message | list[_Message])
_SPAN = Decoder(_Span, strict=False)  # 64-bit integers are written as strings


def add_spans(batch: SpanBatch, data: Raw) -> None:
    """Add the spans in the JSON value *data* to *batch*. Raises DecodeError."""
    message = _MESSAGE.decode(data)
    _add_message(batch, message if isinstance(message, _Message) else _Message(batches=message))


def _add_message(batch: SpanBatch, message: _Message) -> None:
    for part in message.resource_spans or message.batches or filter(None, (message.trace, message.result)):
        _add_message(batch, part)
    attributes = _to_mapping(message.resource.attributes if message.resource else None)
    resource = read_resource(str(attributes.get("service.name") or ""), attributes)
    for scope in message.scope_spans or message.instrumentation_library_spans or ():
        for span in map(_SPAN.decode, scope.spans or ()):
            start_ns = span.start_time_unix_nano or 0
            batch.add(
                trace_id=span.trace_id,
                span_id=span.span_id,
                parent_id=span.parent_span_id,
                name=span.name or "",
                kind=_KINDS.get(str(span.kind)),
                start_ns=start_ns,
                duration_ns=(span.end_time_unix_nano or 0) - start_ns,
                resource=resource,
                attributes=_to_mapping(span.attributes),
                is_error=span.status is not None and span.status.code in _ERROR_CODES,
                links=[(link.trace_id, link.span_id) for link in span.links] if span.links else (),
                trace_state=span.trace_state,
            )


def _to_mapping(attributes: list[_Attribute] | None) -> Attributes:
    return {
        entry.key: entry.value.string_value or entry.value.int_value or entry.value.double_value
        for entry in attributes or ()
        if entry.key and entry.value
    }
