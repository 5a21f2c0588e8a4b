"""Join the spans of all files into traces. The spans of one trace may be in any order, in any file, and repeated."""

from collections.abc import Hashable, Iterable, Iterator, Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.loader.traces.batch import ID_MULTIPLIER, NO_ID, NO_TIME, SpanBatch, check_span_count
from gxsim.loader.traces.span_names import merge_similar_names
from gxsim.model.base.input_limits import LIMIT_FACTOR
from gxsim.model.base.notes import NO_EFFECT, Note
from gxsim.model.k8s.traces import (
    NO_PARENT,
    NO_PEER,
    NO_TARGET,
    Peer,
    RequestTarget,
    SpanKind,
    TelemetryResource,
    TracedCall,
    TraceFlaw,
    Traces,
)
from gxsim.util.units import counted, listed

MAX_DEPTH = 200
MAX_SPANS_PER_TRACE = 10_000 * LIMIT_FACTOR
MINOR_BROKEN_SHARE = 0.01  # any export cuts through the traces at both of its ends

Spans = NDArray[np.void]  # rows as in SpanBatch
Indexes = NDArray[np.int64]
Mask = NDArray[np.bool_]


def build_traces(batches: Sequence[SpanBatch]) -> Traces:
    """Build the table of the complete traces in *batches*, which must hold a span. Raises ScenarioError."""
    check_span_count(batches[-1].file, sum(batch.span_count for batch in batches))
    spans, names, resources, peers, targets = _concatenate(batches)
    spans = _drop_duplicates(spans)
    parent = _find_parents(spans)
    trace = _join_linked_traces(spans, parent, np.concatenate([batch.links for batch in batches]))
    depth = _find_depths(parent)

    is_broken, broken = np.zeros(trace.max() + 1, bool), {}
    for flaw, has_flaw in _find_flaws(spans, trace, parent, depth, resources):
        flawed = np.unique(trace[has_flaw & ~is_broken[trace]])
        if len(flawed):
            broken[flaw] = len(flawed)
            is_broken[flawed] = True

    trace_start_ns = np.zeros(len(is_broken), np.int64)
    trace_start_ns[trace[depth == 0]] = spans["start_ns"][depth == 0]
    order = np.lexsort((spans["start_ns"], depth, trace, trace_start_ns[trace]))
    order = order[~is_broken[trace[order]]]
    new_row = np.full(len(spans) + 1, NO_PARENT, np.int32)  # the last entry maps NO_PARENT to itself
    new_row[order] = np.arange(len(order))
    begin_ns = int(spans["start_ns"][order[0]]) if len(order) else 0
    return Traces(
        digests=tuple(sorted({batch.digest for batch in batches})),
        files=tuple(batch.file for batch in batches),
        begin_unix_s=begin_ns / 1e9,
        offsets=np.append(np.flatnonzero(depth[order] == 0), len(order)),
        parent=new_row[parent[order]],
        depth=depth[order],
        start_s=(spans["start_ns"][order] - begin_ns) / 1e9,
        duration_s=spans["duration_ns"][order] / 1e9,
        kind=spans["kind"][order],
        is_error=spans["is_error"][order],
        is_detached=spans["is_detached"][order],
        is_probe=spans["is_probe"][order],
        adjusted_count=spans["adjusted_count"][order[depth[order] == 0]].astype(float),
        name=spans["name"][order],
        resource=spans["resource"][order],
        peer=spans["peer"][order],
        target=spans["target"][order],
        names=names,
        resources=resources,
        peers=peers,
        targets=targets,
        calls=tuple(_find_calls(spans, parent, resources, peers)),
        broken=broken,
    )


def notes_on_broken_traces(traces: Traces) -> Iterator[Note]:
    """Yield a note that counts the traces which were left out of the table, if there are any."""
    if not traces.broken:
        return
    broken_count = sum(traces.broken.values())
    total = broken_count + traces.trace_count
    flaws = listed([f"{count:,} {flaw.value}" for flaw, count in traces.broken.items()], len(TraceFlaw))
    yield Note(
        category=NO_EFFECT,
        subject=f"{counted(broken_count, 'broken trace')} of {total:,}",
        reason=flaws,
        source=traces.files[0] if len(traces.files) == 1 else "",
        first=broken_count > MINOR_BROKEN_SHARE * total,
    )


def _concatenate(
    batches: Sequence[SpanBatch],
) -> tuple[Spans, tuple[str, ...], tuple[TelemetryResource, ...], tuple[Peer, ...], tuple[RequestTarget, ...]]:
    """Return all spans with their names, resources, peers and targets. These are numbered in sorted order."""
    span_names = list({name for batch in batches for name in batch.names})
    texts = dict(zip(span_names, merge_similar_names(span_names), strict=True))
    names = _number(sorted(set(texts.values())))
    resources = _number(sorted({resource for batch in batches for resource in batch.resources}))
    peers = _number(sorted({peer for batch in batches for peer in batch.peers}))
    targets = _number(sorted({target for batch in batches for target in batch.targets}))
    spans = np.concatenate([batch.rows for batch in batches])
    ends = np.cumsum([batch.span_count for batch in batches])
    for batch, rows in zip(batches, np.split(spans, ends[:-1]), strict=True):
        rows["name"] = np.take([names[texts[name]] for name in batch.names], rows["name"])
        rows["resource"] = np.take([resources[resource] for resource in batch.resources], rows["resource"])
        rows["peer"] = np.take([*(peers[peer] for peer in batch.peers), NO_PEER], rows["peer"])
        rows["target"] = np.take([*(targets[target] for target in batch.targets), NO_TARGET], rows["target"])
    spans["span_id"][spans["trace_id"] == NO_ID] = NO_ID
    return spans, tuple(names), tuple(resources), tuple(peers), tuple(targets)


def _number[Value: Hashable](values: Iterable[Value]) -> dict[Value, int]:
    return {value: index for index, value in enumerate(values)}


def _keys(spans: Spans, column: str) -> NDArray[np.uint64]:
    """Combine the IDs in *column*, which are unique only within a trace, with that of the trace."""
    keys: NDArray[np.uint64] = spans["trace_id"] * np.uint64(ID_MULTIPLIER) + spans[column]
    return keys


def _drop_duplicates(spans: Spans) -> Spans:
    """Sort *spans* by key, and keep the longest record of each.

    In Zipkin, a client and its server may share an ID. Both are kept, the server second. A record without a kind and
    a duration only adds tags to another one.
    """
    keys, is_server = _keys(spans, "span_id"), spans["kind"] == SpanKind.SERVER
    is_addition = (spans["kind"] == SpanKind.INTERNAL) & (spans["duration_ns"] <= 0)
    order = np.lexsort((-spans["duration_ns"], is_server, is_addition, keys))
    keys, is_server = keys[order], is_server[order]
    is_new = (keys[1:] != keys[:-1]) | (is_server[1:] & ~is_server[:-1])
    return spans[order[np.append(True, is_new)]]


def _find_parents(spans: Spans) -> Indexes:
    """Return the row of each span's parent, or NO_PARENT. *spans* are sorted as by ``_drop_duplicates``."""
    keys, parent_keys, resource = _keys(spans, "span_id"), _keys(spans, "parent_id"), spans["resource"]
    parent = np.searchsorted(keys, parent_keys, side="right") - 1
    has_parent = (keys[parent] == parent_keys) & (spans["parent_id"] != NO_ID) & (parent_keys != keys)
    is_shared = np.append(False, keys[1:] == keys[:-1])
    client = np.maximum(parent - 1, 0)
    is_child_of_client = is_shared[parent] & (resource != resource[parent]) & (resource == resource[client])
    parent[is_child_of_client] -= 1
    parent[~has_parent] = NO_PARENT
    parent[is_shared] = np.flatnonzero(is_shared) - 1
    return parent


def _join_linked_traces(spans: Spans, parent: Indexes, links: Spans) -> Indexes:
    """Make each trace of background work a detached child of a span that it links to. Return each span's trace.

    A trace that consumes several messages joins one of their producers, so that its load counts once.
    """
    trace_ids, trace = np.unique(spans["trace_id"], return_inverse=True)
    if not len(links):
        return trace
    keys, link_keys = _keys(spans, "span_id"), _keys(links, "span_id")
    linked = np.searchsorted(keys, link_keys).clip(max=len(keys) - 1)
    is_found = keys[linked] == link_keys
    target = np.full(len(trace_ids), NO_PARENT)
    np.maximum.at(target, np.searchsorted(trace_ids, links["source_trace_id"][is_found]), linked[is_found])
    is_background = (parent == NO_PARENT) & (spans["kind"] != SpanKind.SERVER)
    roots = np.flatnonzero(is_background & (target[trace] != NO_PARENT))
    parent[roots], spans["is_detached"][roots] = target[trace[roots]], True
    joined = np.arange(len(trace_ids))
    joined[trace[roots]] = trace[parent[roots]]
    for _ in range(MAX_DEPTH.bit_length()):  # a consumer may produce further messages
        joined = joined[joined]
    return joined[trace]


def _find_depths(parent: Indexes) -> NDArray[np.int32]:
    """Count the ancestors of each span by pointer jumping. Counts above MAX_DEPTH, as in a cycle, are lower bounds."""
    depth, ancestor = (parent != NO_PARENT).astype(np.int32), parent.copy()
    for _ in range(MAX_DEPTH.bit_length()):
        rows = np.flatnonzero(ancestor != NO_PARENT)
        depth[rows] += depth[ancestor[rows]]
        ancestor[rows] = ancestor[ancestor[rows]]
    return depth


def _find_flaws(
    spans: Spans, trace: Indexes, parent: Indexes, depth: NDArray[np.int32], resources: Sequence[TelemetryResource]
) -> Iterator[tuple[TraceFlaw, Mask]]:
    """Yield each flaw with the spans that show it.

    A root may have a parent that was not exported, such as a browser or a load balancer. Its trace is complete, unless
    other traces show that this operation is usually part of a larger request.
    """
    yield TraceFlaw.INVALID_SPAN, (spans["span_id"] == NO_ID) | (spans["duration_ns"] == NO_TIME)
    yield TraceFlaw.TOO_LARGE, np.bincount(trace)[trace] > MAX_SPANS_PER_TRACE
    yield TraceFlaw.TOO_DEEP, depth >= MAX_DEPTH
    is_root = parent == NO_PARENT
    is_orphan = is_root & (spans["parent_id"] != NO_ID) & (spans["parent_id"] != spans["span_id"])
    has_several_roots = np.bincount(trace, is_root)[trace] > 1
    service = np.unique([resource.name for resource in resources], return_inverse=True)[1][spans["resource"]]
    operation = np.unique(service << 32 | spans["name"], return_inverse=True)[1]
    is_usually_called = np.bincount(operation, ~is_root) >= np.bincount(operation, is_root)
    is_fragment = has_several_roots | is_usually_called[operation]
    yield TraceFlaw.MISSING_SPANS, is_orphan & is_fragment
    yield TraceFlaw.SEVERAL_ROOTS, has_several_roots


def _find_calls(
    spans: Spans, parent: Indexes, resources: Sequence[TelemetryResource], peers: Sequence[Peer]
) -> Iterator[TracedCall]:
    """Yield the distinct calls. A peer counts only if no child span tells more, and a producer calls no consumer."""
    resource, peer, kind = spans["resource"], spans["peer"], spans["kind"]
    is_message = (kind == SpanKind.CONSUMER) | (kind[parent] == SpanKind.PRODUCER)
    is_nested = (parent != NO_PARENT) & ~is_message
    is_remote = is_nested & (resource != resource[parent])
    for is_detached in (False, True):
        rows = is_remote & (spans["is_detached"] == is_detached)
        for caller, target in _distinct_pairs(resource[parent[rows]], resource[rows]):
            yield TracedCall(resources[caller], resources[target], is_asynchronous=is_detached)
    calls_peer = peer != NO_PEER
    calls_peer[parent[is_remote | (is_nested & (kind == SpanKind.SERVER))]] = False
    for caller, target in _distinct_pairs(resource[calls_peer], peer[calls_peer]):
        yield TracedCall(resources[caller], peers[target])


def _distinct_pairs(first: Indexes, second: Indexes) -> Iterator[tuple[int, int]]:
    for pair in np.unique(first.astype(np.int64) << 32 | second).tolist():
        yield divmod(pair, 1 << 32)
