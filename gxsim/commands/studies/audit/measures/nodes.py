"""Measures of nodes: their count, capacity, software versions and headroom."""

import re
from dataclasses import replace
from fnmatch import fnmatchcase

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.selection import (
    CPU,
    MEMORY,
    REQUESTS,
    MeasuredResource,
    check_word,
    declare_per_resource,
    matching_pods,
    qualify_if_partial_snapshot,
    require_node_names,
    require_nodes,
    sum_on_nodes,
)
from gxsim.commands.studies.audit.quantities import BYTES, NUMBER, SHARE, TEXT
from gxsim.commands.studies.audit.source_lines import object_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.util.units import counted, listed

DISK, PODS = MeasuredResource("ephemeral-storage", BYTES, 1), MeasuredResource("pods", NUMBER, 1)
_SIZES = {"cpu": CPU, "memory": MEMORY, "disk": DISK, "pods": PODS}
_HEADROOM = "Share of the allocatable {} of the Ready nodes that no pod requests"
# The field of status.nodeInfo, and a pattern for its version without distribution suffix or code name.
SOFTWARE = {
    "kubelet": ("kubeletVersion", re.compile(r"[^-+]+")),
    "runtime": ("containerRuntimeVersion", re.compile(r"(?<=://)[^-+]+")),
    "kernel": ("kernelVersion", re.compile(r"[^-+]+")),
    "os": ("osImage", re.compile(r"[^(]+")),
}
MEASURES = MeasureTopic()


@MEASURES.declare("nodes([NODES])", NUMBER, "Number of nodes, Ready or not; NODES are names or patterns")
def _measure_node_count(subject: AuditSubject, patterns: str = "*") -> Measurement:
    """Measure the number of nodes that match *patterns*, Ready or not."""
    nodes = [
        node
        for node in subject.placed.state.nodes
        if any(fnmatchcase(node.name, pattern) for pattern in patterns.split())
    ]
    evidence = f"The input has {counted(len(nodes), 'node')}, {sum(node.ready for node in nodes)} of them Ready."
    return Measurement(value=len(nodes), evidence=evidence, command=subject.command("place"))


@declare_per_resource(MEASURES, "total_{}([NODES])", "Capacity of all Ready nodes: {}", _SIZES, is_per_object=False)
@declare_per_resource(MEASURES, "node_{}([NODES])", "Capacity of each node: {}", _SIZES, is_per_object=True)
def _measure_capacity(
    resource: MeasuredResource, subject: AuditSubject, patterns: str = "*", *, is_per_object: bool
) -> Measurement:
    """Measure the capacity of *resource* on the matching nodes: per node, or summed over the Ready ones.

    With *is_per_object*, the value is the range from the smallest to the largest node. Otherwise it is the sum.
    """
    nodes = require_nodes(subject, patterns)
    sizes = {
        node.name: (node.capacity or node.allocatable).get(resource.name, 0) / resource.scale
        for node in nodes
        if is_per_object or node.ready
    }
    made_up = {node.name for node in nodes if has_made_up_size(node)}
    if lacking := [name for name, size in sizes.items() if not size or name in made_up]:
        why = f"The input has no {resource.name} capacity for {listed(lacking, 2)}."
        return not_measured(why, lacking="status.capacity of the nodes")
    smallest, largest = min(sizes.values(), default=0), max(sizes.values(), default=0)
    each = " to ".join(dict.fromkeys(map(resource.kind.show, (smallest, largest))))
    evidence = f"The {resource.name} capacity is {each} on each of "
    command = subject.command("place") if resource in (CPU, MEMORY) else ""
    lines = object_lines(subject, "Node", sizes, "status", "capacity", resource.name)
    if is_per_object:
        evidence += f"{counted(len(sizes), 'node')}."
        return Measurement(
            value=(smallest, largest), is_per_object=True, evidence=evidence, command=command, read_from=lines
        )
    used = {pod.node for pod in matching_pods(subject, "*") if pod.kind != "DaemonSet"}
    idle = [name for name in sizes if name not in used]
    selected = require_node_names(subject, patterns)
    if others := [node.name for node in subject.placed.state.nodes if node.name not in selected]:
        evidence += f"{listed([*sizes], 3)}; the statement omits {listed(others, 2)}, which the input also has."
        return Measurement(value=sum(sizes.values()), evidence=evidence, read_from=lines)
    evidence += counted(len(sizes), "Ready node")
    evidence += f"; only DaemonSets run on {listed(idle, 2)}." if idle else "."
    return Measurement(value=sum(sizes.values()), evidence=evidence, command=command, read_from=lines)


@MEASURES.declare("memory_headroom([NODES])", SHARE, _HEADROOM.format("memory"), resource=MEMORY)
@MEASURES.declare("cpu_headroom([NODES])", SHARE, _HEADROOM.format("cpu"), resource=CPU)
def _measure_headroom(subject: AuditSubject, patterns: str = "*", *, resource: MeasuredResource) -> Measurement:
    """Measure the fraction of the allocatable *resource* of the matching Ready nodes that no pod requests."""
    ready, pods = [node for node in require_nodes(subject, patterns) if node.ready], matching_pods(subject, "*")
    if lacking := [node.name for node in ready if has_made_up_size(node)]:
        return not_measured(f"The input has no size for {listed(lacking, 2)}.", lacking="status.capacity of the nodes")
    allocatable = sorted(node.allocatable.get(resource.name, 0) / resource.scale for node in ready)
    if not (total := sum(allocatable)):
        return Measurement(value=0.0, evidence=f"No Ready node of {patterns} offers {resource.name}.")
    amounts = [pod.amount(resource, REQUESTS) for pod in pods]
    requested = qualify_if_partial_snapshot(
        subject, "*", sum_on_nodes(subject, pods, amounts, {node.name for node in ready}, "")
    )
    assert isinstance(requested.value, int | float)
    evidence = f"{resource.kind.show(requested.value)} of {resource.kind.show(total)} {resource.name} is requested"
    if sum(allocatable[:-2]):
        n_minus_1, n_minus_2 = (max(0, 1 - requested.value / sum(allocatable[:-failed])) for failed in (1, 2))
        evidence += f"; total headroom is {n_minus_1:.0%} at N-1 and {n_minus_2:.0%} at N-2"
    return replace(
        requested,
        value=1 - requested.value / total,
        bounds=requested.bounds and (max(0.0, 1 - requested.bounds[1] / total), 1 - requested.bounds[0] / total),
        evidence=f"{evidence}.",
        command=subject.command("place"),
    )


@MEASURES.declare(
    "version(SOFTWARE, [NUMBERS])",
    TEXT,
    "Version of the nodes' kubelet, runtime, kernel or os; NUMBERS limits it to that many components",
)
def _measure_version(subject: AuditSubject, software: str, numbers: str = "") -> Measurement:
    """Measure the version of *software* on the nodes. *numbers* limits it to that many dot-separated components."""
    check_word(software, SOFTWARE)
    if numbers and not (numbers.isdecimal() and int(numbers)):
        raise ValueError(f"expected the number of version components to compare, such as 2, got {numbers!r}")
    field, pattern = SOFTWARE[software]
    statuses = [document.value.get("status") or {} for document in subject.case.objects if document.kind == "Node"]
    written = sorted({str((status.get("nodeInfo") or {}).get(field) or "") for status in statuses})
    full_versions = [match[0].strip() for text in written if (match := pattern.search(text))]
    if not full_versions or len(full_versions) < len(written):
        return not_measured(f"Not every node of the input has status.nodeInfo.{field}.", lacking=f"the nodes' {field}")
    versions = sorted({".".join(version.split(".")[: int(numbers) if numbers else None]) for version in full_versions})
    return Measurement(
        value=", ".join(versions),
        evidence=f"The {field} of the nodes is {listed(written, 2)}.",
        read_from=object_lines(subject, "Node", sorted(require_node_names(subject, "*")), "status", "nodeInfo", field),
    )
