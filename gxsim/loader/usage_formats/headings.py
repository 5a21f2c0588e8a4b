"""Tell from a heading, legend or file name what a column of usage holds, and in which unit.

A heading counts as usage only if all of its words are known, so that a request, limit or percentage never does.
"""

import re
from collections.abc import Mapping
from typing import NamedTuple

from gxsim.loader.usage_formats.series import CLUSTER_LABELS, CPU, MEMORY

_BINARY = {prefix: 1024.0**power for power, prefix in enumerate("kmgt", 1)}
# Millicores or bytes per unit, by resource and lower-case spelling.
UNITS: Mapping[int, Mapping[str, float]] = {
    CPU: {
        **dict.fromkeys(("core", "cores", "vcpu", "vcpus"), 1000.0),
        **dict.fromkeys(("m", "mc", "mcpu", "mcore", "mcores", "milli", "millis", "millicpu"), 1.0),
        **dict.fromkeys(("millicore", "millicores", "milicores"), 1.0),
        **dict.fromkeys(("u", "microcores"), 1e-3),
        **dict.fromkeys(("n", "nano", "nanocores"), 1e-6),
    },
    MEMORY: {
        **dict.fromkeys(("b", "byte", "bytes"), 1.0),
        **{prefix + suffix: size for prefix, size in _BINARY.items() for suffix in ("i", "ib")},
        **{prefix + suffix: 1000.0**power for power, prefix in enumerate("kmgt", 1) for suffix in ("", "b")},
        "mebibytes": _BINARY["m"],
    },
}
# Scripts strip the Mi from kubectl top and call the column MB. The binary unit is also the cautious reading.
LOOSE_UNITS = {"kb": "KiB", "mb": "MiB", "megabytes": "MiB", "gb": "GiB"}
_RESOURCES = {"cpu": CPU, "mcpu": CPU, "millicores": CPU, "memory": MEMORY, "mem": MEMORY, "ram": MEMORY}
_PREFERRED = frozenset(("working", "workingset", "wss", "max", "peak"))
_NEUTRAL = _PREFERRED | frozenset(
    "usage used use consumption actual current raw value in set avg average mean total sum pod container k8s".split()
)
_NEEDS_UNIT = frozenset(("utilization", "utilisation", "util", "rate", "load"))  # Without one, these are shares.
_NOT_USAGE = re.compile(
    r"(request|limit|quota|throttl|percent|capacit|allocat|recommend|network|bandwidth|receive|transmit)\w*"
    r"|req|lim|pct|ratio|cache|swap|free|available|disk|volume|storage|pvc"
)
# Dashboards draw these lines beside the usage of pods.
_REFERENCE_LINE = re.compile(r"(?i)\s*(requests?|requested|limits?|quota|capacity|allocatable)\s*")
TIME, DATE, SERIES, METRIC, VALUE, NAME = "time", "date", "series", "metric", "value", "name"
_ROLES = {
    **dict.fromkeys(("pod", "podname", "pod_id", "namespace_pod"), "pod"),
    **dict.fromkeys(("namespace", "ns", "pod_namespace"), "namespace"),
    **dict.fromkeys(("workload", "deployment", "statefulset", "service", "app"), "workload"),
    **{role: role for role in ("container", "node", "unit", DATE, SERIES, METRIC, VALUE, NAME)},
    "resource": METRIC,
}
_TIME_WORDS = frozenset(("time", "timestamp", "datetime", "ts", "epoch", "unix", "elapsed"))
_TIME_DETAILS = frozenset("date stamp utc iso iso8601 local sample s sec seconds ms ns".split())
_LABEL = re.compile(r'(\w+)="([^"]*)"')
_OBJECT_NAME = re.compile(r"[a-z0-9][a-z0-9.-]*")


class UsageMeasure(NamedTuple):
    """The ``resource`` and the ``unit`` of some values, as far as they are stated. A counter has CPU seconds."""

    resource: int | None = None
    unit: str = ""
    is_counter: bool = False
    is_preferred: bool = False  # over another column of the same resource


def split_words(text: str) -> list[str]:
    """Split *text* into lower-case words, as in ``cpu usage m`` for ``CpuUsage(m)``."""
    text = re.sub(r"[KMGT]iB|\bkB", lambda unit: f" {unit[0].lower()} ", text.replace("%", " percent "))
    text = re.sub(r"(?<=[a-z]{2})(?=[A-Z])|(?<=CPU)(?=[A-Z][a-z])", " ", text)
    return re.findall(r"[a-z0-9]+", text.lower())


def find_role(heading: str) -> str:
    """Return what the column *heading* says about a sample, such as ``pod`` or TIME, or "" if nothing."""
    words = split_words(heading)
    if _TIME_WORDS.intersection(words) and _TIME_WORDS.union(_TIME_DETAILS).issuperset(words):
        return TIME
    if "_".join(words) in CLUSTER_LABELS:
        return "_".join(words)
    return _ROLES.get("_".join([word for word in words if word not in ("name", "k8s", "kubernetes")] or words), "")


def names_resource(text: str) -> bool:
    """Return True if *text* mentions CPU or memory."""
    return not _RESOURCES.keys().isdisjoint(split_words(text))


def parse_measure(heading: str) -> UsageMeasure | None:
    """Return the measure that *heading* states, or None if it has a word that does not belong to usage."""
    words = split_words(heading)
    resources = {_RESOURCES[word] for word in words if word in _RESOURCES}
    if not resources:
        resources = {CPU if word in UNITS[CPU] else MEMORY for word in words if word not in _NEUTRAL}
    if len(resources) != 1:
        return None if resources else UsageMeasure()
    (resource,) = resources
    units = [word for word in words if word in UNITS[resource] or (resource == MEMORY and word in LOOSE_UNITS)]
    rest = set(words).difference(units, _RESOURCES, _NEUTRAL, _NEEDS_UNIT if units else ())
    if resource == CPU and rest == {"seconds"}:
        return UsageMeasure(CPU, "cores", is_counter=True)
    # In "milli cores" and "MEMORY(bytes) Mi", the base unit says the least.
    units.sort(key=lambda unit: unit in ("core", "cores", "bytes"))
    return (
        None if rest else UsageMeasure(resource, units[0] if units else "", is_preferred=bool(_PREFERRED & set(words)))
    )


def parse_title(title: str) -> UsageMeasure | None:
    """Return the measure in a file's name, which may have any other words, or None if it is about something else."""
    words = split_words(re.sub(r"(?i)w.?o cache|without cache", "", title))
    if any(map(_NOT_USAGE.fullmatch, words)):
        return None
    resources = {_RESOURCES[word] for word in words if word in _RESOURCES}
    if len(resources) != 1:
        return UsageMeasure()
    (resource,) = resources
    unit = next((word for word in words if len(word) > 2 and word in UNITS[resource]), "")
    return UsageMeasure() if _NEEDS_UNIT & set(words) and not unit else UsageMeasure(resource, unit)


def parse_legend(legend: str) -> tuple[dict[str, str], UsageMeasure] | None:
    """Return the labels and the measure of one series, or None if it is not the usage of a named object.

    Examples are ``shop/web-0``, ``web-0 CPU (m)``, ``web-0_mem`` and ``{namespace="shop", pod="web-0"}``.
    """
    if labels := dict(_LABEL.findall(legend)):
        measure = parse_measure(labels.pop("__name__", "") or legend.partition("{")[0] or labels.get("resource", ""))
        roles = {find_role(label): value for label, value in labels.items() if label not in (NAME, "service")}
        return None if measure is None or not roles.keys() & {"pod", "workload", "node"} else (roles, measure)
    if _REFERENCE_LINE.fullmatch(legend):
        return None
    names, others = list[str](), list[str]()
    for part in filter(None, re.split(r"\s-\s|[\s_/:|,()\[\]]", legend)):
        is_known = "-" not in part and len(part) > 1 and parse_measure(part) is not None
        is_other = is_known or part == "m" or part in _NEEDS_UNIT or (names and _NOT_USAGE.fullmatch(part))
        if is_other or not _OBJECT_NAME.fullmatch(part):
            others.append(part)
        else:
            names.append(part)
    fields = {1: (NAME,), 2: ("namespace", NAME), 3: ("namespace", NAME, "container")}.get(len(names))
    measure = parse_measure(" ".join(others))
    if fields is None or measure is None or (len(names) > 1 and "_" in legend):
        return None
    return dict(zip(fields, names, strict=True)), measure
