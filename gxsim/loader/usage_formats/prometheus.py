"""Answers of Prometheus to queries for usage into series.

The format is that of docs/querying/api.md of Prometheus; metrics and labels are those of cAdvisor in the kubelet.
"""

import re
from collections.abc import Mapping, Sequence

import msgspec
import numpy as np
from numpy.typing import NDArray

from gxsim.errors import Argument, ScenarioError
from gxsim.loader.usage_formats.series import CPU, MEMORY, Series, Subject, UsageFile
from gxsim.util.units import listed

CPU_COUNTER, WORKING_SET = "container_cpu_usage_seconds_total", "container_memory_working_set_bytes"
RESOURCES = {"cpu": CPU, "memory": MEMORY}
CLUSTER_LABEL = "cluster"  # by convention, on a server that holds several clusters
MOST_CORES, LEAST_BYTES = 2**10, 2**16  # chosen: where nothing says what the values are, their size does
LAST_UNIX_S = 1e11
_BEGIN = re.compile(
    rb'\s*\{\s*(?:"status"\s*:\s*"(?:success|error)"\s*,\s*)?'
    rb'(?:"errorType"|"(?:data|isPartial|warnings)"\s*:.{0,200}?"result(?:Type)?"\s*:)',
    re.DOTALL,
)
_QUERY = "see docs/usage.md for the queries"


class _Result(msgspec.Struct):
    metric: dict[str, str]
    values: msgspec.Raw = msgspec.Raw(b"")
    value: msgspec.Raw = msgspec.Raw(b"")


class _Data(msgspec.Struct, rename="camel"):
    result_type: str = ""
    result: msgspec.Raw = msgspec.Raw(b"[]")


class Reply(msgspec.Struct, rename="camel"):
    """What the API answers to any query."""

    status: str
    data: _Data | None = None
    error: str = ""
    warnings: list[str] | None = None
    is_partial: bool = False  # VictoriaMetrics, while a storage node is down


def build_queries(matchers: Sequence[str] = ()) -> dict[str, str]:
    """Return the PromQL query for each resource, restricted by label *matchers*.

    Unless a matcher chooses the clusters, their label is kept, so that ``read_answer`` notices a mix.
    """
    labels = "namespace, pod, container"
    if not any(re.match(rf"{CLUSTER_LABEL}\b", matcher) for matcher in matchers):
        labels = f"{CLUSTER_LABEL}, {labels}"
    selector = "{" + ",".join(['container!=""', 'container!="POD"', *matchers]) + "}"
    expressions = {"cpu": f"rate({CPU_COUNTER}{selector}[5m])", "memory": f"{WORKING_SET}{selector}"}
    return {
        resource: f'label_replace(max by ({labels}) ({expression}), "resource", "{resource}", "", "")'
        for resource, expression in expressions.items()
    }


def is_answer(begin: bytes) -> bool:
    """Whether a text with this *begin* is an answer of Prometheus to a query."""
    return bool(_BEGIN.match(begin))


def read_answer(file: str, data: bytes) -> UsageFile:
    """The series of pods and nodes in the answer *data* to a range query or an instant one. Raises ScenarioError."""
    try:
        reply = msgspec.json.decode(data, type=Reply)
        if reply.status != "success" or reply.data is None:
            raise ScenarioError(file, f"Prometheus rejected the query: {reply.error[:300]}")
        if reply.data.result_type not in ("matrix", "vector"):
            raise ScenarioError(file, f"expected series, got a result of type {reply.data.result_type!r}; {_QUERY}")
        results = msgspec.json.decode(reply.data.result, type=list[_Result] | None) or []
        rows = [(result.metric, _points(result)) for result in results]
    except (msgspec.DecodeError, ValueError, RecursionError) as error:
        raise ScenarioError(file, f"expected one complete Prometheus response: {str(error)[:200]}") from None
    named = [(subject, labels, points) for labels, points in rows if any(subject := _subject(labels))]
    if rows and not named:
        raise ScenarioError(file, f"no series has a pod or node label; {_QUERY}")
    clusters = sorted({labels.get(CLUSTER_LABEL, "") for _, labels, _ in named} - {""})
    if len(clusters) > 1:
        example = Argument("prometheus_selector", f"{CLUSTER_LABEL}={clusters[0]}")
        raise ScenarioError(
            file,
            f"contains usage from several clusters ({listed(clusters, 3)}); select one, for example with ",
            example,
        )
    stated = [_resource(file, labels) for _, labels, _ in named]
    unstated = [points[:, 1] for (*_, points), resource in zip(named, stated, strict=True) if resource is None]
    guess, assumed = _by_size(file, unstated)
    series = []
    for (subject, labels, points), resource in zip(named, stated, strict=True):
        times_s, values = _rates(points) if labels.get("__name__") == CPU_COUNTER else points.T
        resource = guess if resource is None else resource
        series.append(Series(subject, resource, times_s, values * 1000 if resource == CPU else values))
    unknown = tuple(f"Prometheus warning: {warning[:200]}" for warning in reply.warnings or ())
    if reply.is_partial:
        unknown += ("the server marked its response as partial",)
    return UsageFile(series=series, assumed=assumed, unknown=unknown)


def _points(result: _Result) -> NDArray[np.float64]:
    """(samples, 2) time and value; a week of a cluster has millions, so that they do not become objects."""
    text = bytes(result.values or result.value).translate(None, b'[]" \t\r\n')
    points = np.array(text.split(b",") if text and text != b"null" else (), float).reshape(-1, 2)
    if not ((points[:, 0] >= 0) & (points[:, 0] < LAST_UNIX_S)).all():
        raise ValueError("timestamps must be Unix seconds")
    return points


def _subject(labels: Mapping[str, str]) -> Subject:
    """What a series is about; nothing for other cgroups. ``pod_name`` is the label before Kubernetes 1.16."""
    namespace, container = labels.get("namespace", ""), labels.get("container") or labels.get("container_name", "")
    if pod := labels.get("pod") or labels.get("pod_name"):
        return Subject(namespace=namespace, pod=pod, container=container)
    is_node = labels.get("id", "/") == "/" and not (namespace or container)
    return Subject(node=labels.get("node", "") if is_node else "")


def _resource(file: str, labels: Mapping[str, str]) -> int | None:
    """What the labels of a series say that it measures; recording rules have the name of their metric in their own."""
    name = labels.get("__name__", "")
    if CPU_COUNTER in name or WORKING_SET in name:
        return CPU if CPU_COUNTER in name else MEMORY
    if name:
        raise ScenarioError(file, f"expected {CPU_COUNTER} or {WORKING_SET}, got {name}; {_QUERY}")
    return RESOURCES.get(labels.get("resource", ""))


def _by_size(file: str, values: Sequence[NDArray[np.float64]]) -> tuple[int, tuple[str, ...]]:
    """The resource of *values* whose series do not name it, and what is assumed."""
    largest = max((float(part[np.isfinite(part)].max(initial=0)) for part in values), default=0)
    if MOST_CORES < largest < LEAST_BYTES:
        raise ScenarioError(file, f"values up to {largest:.0f} are implausible as cores or bytes; {_QUERY}")
    resource, words = (CPU, "CPU in cores") if largest <= MOST_CORES else (MEMORY, "memory in bytes")
    return resource, (f"has no resource label; assumed to be {words} from the size of the values",) * bool(values)


def _rates(points: NDArray[np.float64]) -> NDArray[np.float64]:
    """(2, samples) times and increase per second of a counter; where it begins anew, the rate is negative: unknown."""
    steps = np.diff(points, axis=0)
    return np.array([points[1:, 0], steps[:, 1] / np.where(steps[:, 0] > 0, steps[:, 0], np.nan)])
