"""Files of traces become one table of spans."""

import gzip
import json
import pickle
import random
import shutil
from base64 import b64encode

import pytest

import gxsim
from gxsim.errors import ScenarioError
from gxsim.loader.files import archives, trace_files
from gxsim.loader.traces import batch, table
from gxsim.model.k8s.traces import Peer, TelemetryResource, TracedCall, TraceFlaw
from tests.support import builders
from tests.support.spans import Span, jaeger, otlp, zipkin

QUERY = {"db.system": "postgresql", "net.peer.name": "db", "net.peer.port": "5432"}
REQUEST = [
    Span("cart", 4, 3, "CLIENT", "SELECT", start_ms=3, duration_ms=5, attributes=QUERY),
    Span("cart", 3, 2, start_ms=2, duration_ms=18, attributes={"http.response.status_code": "503"}),
    Span("web", 2, 1, "CLIENT", "GET", start_ms=1, duration_ms=20, attributes={"url.full": "http://cart/"}),
    Span("web", 1, duration_ms=30),
]
LINES = "".join(f"{json.dumps(otlp([span]))}\n" for span in REQUEST)


def load(*inputs):
    return gxsim.load([builders.node("a"), *inputs])


def read(*inputs):
    return load(*inputs).cluster.measured.traces


def tempo(spans):
    batches = otlp(spans)["resourceSpans"]
    for entry, span in zip(batches, spans, strict=True):
        entry["instrumentationLibrarySpans"] = entry.pop("scopeSpans")
        encoded = entry["instrumentationLibrarySpans"][0]["spans"][0]
        encoded["kind"] = f"SPAN_KIND_{span.kind}"
        for key in ("traceId", "spanId", "parentSpanId"):
            encoded[key] = b64encode(bytes.fromhex(encoded[key])).decode()
    return {"batches": batches}


def assert_is_request(traces):
    assert traces.parent.tolist() == [-1, 0, 1, 2]
    assert traces.start_s.tolist() == [0, 0.001, 0.002, 0.003]
    assert traces.duration_s.tolist() == [0.03, 0.02, 0.018, 0.005]
    assert traces.is_error.tolist() == [False, False, True, False]
    assert [traces.names[name] for name in traces.name] == ["GET /", "GET", "GET /", "SELECT"]
    assert traces.calls == (
        TracedCall(TelemetryResource("web"), TelemetryResource("cart")),
        TracedCall(TelemetryResource("cart"), Peer("", "db", 5432, "postgresql")),
    )


@pytest.mark.parametrize("indent", [None, 1])
@pytest.mark.parametrize(
    "content",
    [
        otlp(REQUEST),
        tempo(REQUEST),
        {"trace": otlp(REQUEST)},
        {"result": otlp(REQUEST)},
        jaeger(REQUEST),
        jaeger(REQUEST)["data"],
        jaeger(REQUEST)["data"][0],
        zipkin(REQUEST),
        [zipkin(REQUEST)],
    ],
)
def test_every_format_gives_the_same_table(tmp_path, content, indent):
    assert_is_request(read(builders.write_json(tmp_path / "traces.json", content, indent)))


@pytest.mark.parametrize("path", ["export", "export/traces.jsonl.gz", "export.zip", "windows.json"])
def test_lines_are_read_however_they_are_packed(tmp_path, path):
    (tmp_path / "export").mkdir()
    (tmp_path / "export/traces.jsonl.gz").write_bytes(gzip.compress(f'{{"resourceLogs":[]}}\n{LINES}'.encode()))
    (tmp_path / "windows.json").write_text(LINES, encoding="utf-16")
    shutil.make_archive(tmp_path / "export", "zip", tmp_path / "export")
    assert_is_request(read(tmp_path / path))


def test_a_trace_may_be_split_and_repeated_across_formats():
    assert_is_request(read(tempo(REQUEST[:3]), jaeger(REQUEST[1:])))


def test_a_shared_span_is_split_into_client_and_server(tmp_path):
    query, server, client, root = zipkin(REQUEST)
    server |= {"id": client["id"], "parentId": root["id"], "shared": True}
    query["parentId"] = client["id"]
    late_tags = {key: root[key] for key in ("traceId", "id", "localEndpoint")}
    assert_is_request(read(builders.write_json(tmp_path / "zipkin.json", [late_tags, query, server, client, root])))


@pytest.mark.parametrize(
    ("spans", "flaw"),
    [
        ([Span("web", trace=2), Span("mail", 3, 2, trace=2)], TraceFlaw.MISSING_SPANS),
        ([Span("cart", 3, 2, trace=2)], TraceFlaw.MISSING_SPANS),
        ([Span("web", trace=2), Span("web", 2, trace=2)], TraceFlaw.SEVERAL_ROOTS),
        ([Span("web", trace=2, duration_ms=-1)], TraceFlaw.INVALID_SPAN),
        ([Span("web", 1, 2, trace=2), Span("web", 2, 1, trace=2)], TraceFlaw.TOO_DEEP),
        ([Span("web", level + 1, level, trace=2) for level in range(table.MAX_DEPTH + 1)], TraceFlaw.TOO_DEEP),
    ],
)
def test_broken_traces_are_counted_and_left_out(spans, flaw):
    case = load(otlp([*spans, *REQUEST]))
    assert_is_request(case.cluster.measured.traces)
    assert case.cluster.measured.traces.broken == {flaw: 1}
    assert any(note.first and flaw.value in note.reason for note in case.notes)


def test_a_broken_trace_still_proves_its_calls(monkeypatch):
    monkeypatch.setattr(table, "MAX_SPANS_PER_TRACE", 3)
    traces = read(otlp(REQUEST))
    assert (traces.trace_count, traces.broken, len(traces.calls)) == (0, {TraceFlaw.TOO_LARGE: 1}, 2)


def test_the_caller_of_an_entry_point_need_not_be_exported():
    assert_is_request(read(otlp([*REQUEST[:3], Span("web", 1, 99, duration_ms=30)])))


def test_a_producer_calls_the_broker_and_not_the_consumer():
    producer = Span("web", kind="PRODUCER", attributes={"messaging.system": "kafka"})
    traces = read(otlp([producer, Span("mail", 2, 1, "CONSUMER")]))
    assert traces.calls == (TracedCall(TelemetryResource("web"), Peer(system="kafka")),)
    assert traces.is_detached.tolist() == [False, True]


def test_a_case_keeps_no_statement_header_or_url(tmp_path):
    attributes = {
        "db.query.text": "SELECT 'hunter'",
        "http.request.header.cookie": "hunter",
        "url.full": "https://me:hunter@pay.example.com/hunter?key=hunter",
    }
    spans = [Span("web", kind="CLIENT", name="get hunter", attributes=attributes)]
    case = load(builders.write_json(tmp_path / "traces.json", otlp(spans)))
    assert case.cluster.measured.traces.peers == (Peer(host="pay.example.com"),)
    assert b"hunter" not in pickle.dumps((case.cluster, [document.value for document in case.objects]))


def test_a_last_line_that_is_cut_off_is_reported(tmp_path):
    file = builders.write_text(tmp_path / "traces.jsonl", LINES + LINES[:90])
    case = load(file)
    assert_is_request(case.cluster.measured.traces)
    assert any(note.first and note.files == (str(file),) for note in case.notes)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (LINES + '{"resourceSpans": 3}\n', "traces.json:5: invalid OTLP"),
        (LINES + "{]\n" + LINES, "traces.json:5"),
        ('{"data": [], "total": 0}', "contains no spans"),
        ('[{"traceId": "1", "id": "1", "binaryAnnotations": []}]', "v1 format"),
        ('{"resourceSpans":' + "[" * 1_000_000, "nested too deeply"),
    ],
    ids=["type", "syntax", "empty", "v1", "nesting"],
)
def test_invalid_files_are_rejected(tmp_path, text, problem):
    with pytest.raises(ScenarioError, match=problem):
        load(builders.write_text(tmp_path / "traces.json", text))


@pytest.mark.parametrize(("module", "limit"), [(batch, "MAX_SPANS"), (trace_files, "MAX_DOCUMENT_BYTES")])
def test_input_beyond_a_limit_is_rejected(monkeypatch, module, limit):
    monkeypatch.setattr(module, limit, 3)
    with pytest.raises(ScenarioError, match="GXSIM_LIMITS"):
        load(otlp(REQUEST))


def test_traces_alone_are_rejected():
    with pytest.raises(ScenarioError, match="add a snapshot or manifests"):
        gxsim.load(otlp(REQUEST))


def test_a_file_of_another_format_is_reported_once_by_name(tmp_path):
    file = builders.write_text(tmp_path / "flows.json", '{"flow": {"verdict": "FORWARDED"}}\n' * 3)
    assert [note.subject for note in load(file).notes if note.category == "left out"] == [str(file)]


@pytest.mark.parametrize("key", ["peer.service", "server.address"])
@pytest.mark.parametrize(
    "text",
    [
        "Server=billing;User Id=app;Password=c@nary",
        "user=app password=canary host=billing",
        "billing:6379,password=canary",
        "jdbc:sqlserver://billing:1433;password=c@nary",
        "postgres://app:canary@billing/db?password=canary",
    ],
)
def test_only_the_host_of_a_connection_string_is_kept(key, text):
    (peer,) = read(otlp([Span("web", kind="CLIENT", attributes={key: text})])).peers
    assert {peer.name, peer.host} == {"billing", ""}


@pytest.mark.parametrize("encode", [otlp, jaeger, zipkin])
def test_a_tag_may_be_named_api_version(tmp_path, encode):
    (tmp_path / "traces.json").write_text(json.dumps(encode([Span("web", attributes={"apiVersion": "v2"})])))
    assert read(tmp_path / "traces.json").trace_count == 1


def test_otlp_may_have_null_and_quoted_numbers():
    document = otlp([Span("web")])
    (span,) = document["resourceSpans"][0]["scopeSpans"][0]["spans"]
    span |= dict.fromkeys(("name", "links", "traceState", "parentSpanId")) | {"kind": "2", "status": {"code": "2"}}
    span["attributes"] = [{"key": None, "value": None}]
    traces = read(document)
    assert (traces.kind.tolist(), traces.is_error.tolist()) == ([2], [True])


@pytest.mark.parametrize(
    ("attributes", "count"),
    [
        ({"w3c.tracestate": "a=b,ot=rv:1;th:c"}, 4),
        ({"w3c.tracestate": "ot=th:0"}, 1),
        ({"w3c.tracestate": "root=th:c"}, 0),
        ({"sampler.type": "probabilistic", "sampler.param": 0.01}, 100),
        ({"sampler.type": "ratelimiting", "sampler.param": 0.5}, 0),
    ],
)
def test_stated_sampling_is_read(attributes, count):
    assert read(jaeger([Span("web", attributes=attributes)])).adjusted_count.tolist() == [count]


@pytest.mark.parametrize("encode", [otlp, jaeger])
def test_consumers_join_the_trace_that_they_link_to_but_requests_do_not(encode):
    spans = [
        Span("web"),
        Span("web", 2, 1, "PRODUCER"),
        Span("worker", kind="CONSUMER", trace=2, links=[(9, 9), (1, 2)]),
        Span("mailer", kind="CONSUMER", trace=3, links=[(2, 1)]),
        Span("web", trace=4, start_ms=50, links=[(1, 1)]),
    ]
    traces = read(encode(spans))
    assert (traces.parent.tolist(), traces.is_detached.tolist()) == ([-1, 0, 1, 2, -1], [0, 0, 1, 1, 0])


def test_a_cycle_of_links_is_broken():
    spans = [Span("web", kind="CONSUMER", trace=trace, links=[(3 - trace, 1)]) for trace in (1, 2)]
    assert read(otlp(spans)).broken.keys() == {TraceFlaw.TOO_DEEP}


@pytest.mark.parametrize("filler", [b"\n", b" "])
def test_expansion_is_measured_against_the_bytes_read_so_far(tmp_path, monkeypatch, filler):
    monkeypatch.setattr(archives, "MAX_EXPANSION", 2)
    monkeypatch.setattr(archives, "SMALL_BYTES", 1000)
    monkeypatch.setattr(archives, "_CHUNK_BYTES", 1 << 16)
    data = gzip.compress(filler * 500_000 + random.Random(1).randbytes(1_000_000))  # in all, it expands 1.5 times
    (tmp_path / "traces.json.gz").write_bytes(data)
    with pytest.raises(ScenarioError, match="expands"):
        list(archives.read_lines(tmp_path / "traces.json.gz", 1 << 30))
    with pytest.raises(ScenarioError, match="expands"):
        archives.decompress("traces.json.gz", data, len(data))
