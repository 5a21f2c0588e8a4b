"""Measures of CPU and memory usage. Only measured usage decides a claim; usage in a Model is an assumption."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from gxsim.commands.studies.audit.measure import Measurement, MeasureSpec, not_measured
from gxsim.commands.studies.audit.measures.selection import (
    CPU,
    LIMITS,
    MEMORY,
    REQUESTS,
    DesiredPod,
    MeasuredResource,
    amount_lines,
    check_word,
    matching_pods,
    qualify_if_partial_snapshot,
    require_nodes,
    require_pods,
)
from gxsim.commands.studies.audit.quantities import SHARE, format_amount
from gxsim.commands.studies.audit.source_lines import entry_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.loader.nodes.unknown_sizes import has_made_up_size
from gxsim.model.k8s.metrics import MEASURED, TAKE_USAGE, HostUsage, Usage
from gxsim.model.spec.model import find_host_usage
from gxsim.util.units import counted

CONFIGURED_USAGE, MISSING_USAGE = "the usage in the Model, which is not measured", "measured usage"
TIMES_OF_DAY = ("peak", "off-peak")
Entries = Sequence[Usage | HostUsage | None]


def _pod_usages(subject: AuditSubject, pods: Sequence[DesiredPod]) -> list[Usage | None]:
    """Return the usage of each of *pods*, with None where it is unknown."""
    usage = LoadedUsage(subject.case.model.usage)
    return [usage.for_pod(subject.placed.state, pod.row) for pod in pods]


def _usage_lines(subject: AuditSubject, entries: Sequence[Usage | None]) -> Iterator[str]:
    """Locate the distinct usage *entries* in the Model."""
    for entry in filter(None, {id(entry): entry for entry in entries}.values()):
        yield from entry_lines(
            subject, "usage", namespace=entry.namespace, workload=entry.workload, source=entry.source
        )


def _total_usage(resource: MeasuredResource, entries: Entries) -> float:
    """Sum the usage of *resource* over the known *entries*, in the base unit."""
    return (
        sum(entry.cpu_milli if resource is CPU else entry.memory_bytes for entry in entries if entry) / resource.scale
    )


def _measure_total(resource: MeasuredResource, entries: Entries, upper: float, evidence: str) -> Measurement:
    """Measure the total usage of *entries*. If some are not measured, it lies between the measured part and *upper*."""
    if entries and not any(entries):
        unknown = not_measured(f"The input has no usage; {TAKE_USAGE}.", lacking=MISSING_USAGE)
        return replace(unknown, bounds=(0.0, upper))
    used = Measurement(value=_total_usage(resource, entries), evidence=evidence)
    measured = [entry for entry in entries if entry and entry.source.startswith(MEASURED)]
    if len(measured) == len(entries):
        return used
    return replace(
        used,
        depends_on=CONFIGURED_USAGE if all(entries) else MISSING_USAGE,
        bounds=(_total_usage(resource, measured), upper),
    )


def _measure_pod_usage(resource: MeasuredResource, subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the total usage of *resource* by the matching pods."""
    pods = [pod for pod in require_pods(subject, patterns) if pod.node]
    requests, limits = (sum(pod.amount(resource, counting) for pod in pods) for counting in (REQUESTS, LIMITS))
    evidence = f"The {counted(len(pods), 'pod')} request {format_amount(resource.kind, requests)} of {resource.name}, "
    evidence += (
        "and not all have a limit." if math.isinf(limits) else f"and their limits allow {resource.kind.show(limits)}."
    )
    entries = _pod_usages(subject, pods)
    lines = *_usage_lines(subject, entries), *amount_lines(subject, pods, resource, LIMITS)
    used = replace(_measure_total(resource, entries, limits, evidence), read_from=lines)
    return qualify_if_partial_snapshot(
        subject, patterns, replace(used, evidence=evidence) if math.isfinite(limits) else used
    )


def _measure_usage_of_requests(resource: MeasuredResource, subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the usage of *resource* by the matching pods as a fraction of their requests."""
    requests = sum(pod.amount(resource, REQUESTS) for pod in require_pods(subject, patterns) if pod.node)
    if not requests:
        return not_measured(f"No running pod of {patterns} requests {resource.name}.", lacking="requests")
    return _as_share(_measure_pod_usage(resource, subject, patterns), requests)


def _total_capacity(resource: MeasuredResource, subject: AuditSubject, patterns: str) -> float:
    """Return the total capacity of *resource* on the matching nodes, in the base unit; 0 if it is unknown."""
    nodes = require_nodes(subject, patterns)
    if any(map(has_made_up_size, nodes)):
        return 0.0
    return sum((node.capacity or node.allocatable).get(resource.name, 0) for node in nodes) / resource.scale


def _measure_node_usage(resource: MeasuredResource, subject: AuditSubject, patterns: str = "*") -> Measurement:
    """Measure the usage of *resource* on the matching nodes, including processes outside pods."""
    case, nodes = subject.case, require_nodes(subject, patterns)
    names = {node.name for node in nodes}
    pods = _pod_usages(subject, [pod for pod in matching_pods(subject, "*") if pod.node in names])
    hosts = [
        find_host_usage(case.model.host_usage, node.labels) or case.cluster.measured.hosts.get(node.name)
        for node in nodes
    ]
    capacity, show = _total_capacity(resource, subject, patterns), resource.kind.show
    if not capacity:
        return not_measured(f"{patterns} has no {resource.name} capacity.", lacking="status.capacity of the nodes")
    evidence = (
        f"Usage is known for {sum(map(bool, pods))} of {counted(len(pods), 'pod')}: "
        f"{show(_total_usage(resource, pods))}, "
        f"plus {show(_total_usage(resource, hosts))} outside pods, of {show(capacity)} {resource.name}."
    )
    used = _measure_total(resource, [*pods, *hosts], capacity, evidence)
    command = subject.command("headroom", "-v") if any(pods) else ""
    return qualify_if_partial_snapshot(subject, "*", replace(used, command=command))


def _measure_utilisation(
    resource: MeasuredResource, subject: AuditSubject, patterns: str = "*", when: str = ""
) -> Measurement:
    """Measure the usage of *resource* as a fraction of node capacity. It is unknown for a time of day *when*."""
    if not (capacity := _total_capacity(resource, subject, patterns)):
        return not_measured(f"{patterns} has no {resource.name} capacity.", lacking="status.capacity of the nodes")
    share = _as_share(_measure_node_usage(resource, subject, patterns), capacity)
    if not when:
        return share
    check_word(when, TIMES_OF_DAY)
    known = f"; that value gives {share.value:.0%}" if isinstance(share.value, float) else ""
    why = f"The input has at most one usage value for each pod, and none for the {when} hours{known}."
    return replace(not_measured(why, lacking="usage over the day", command=share.command), bounds=(0.0, 1.0))


def _as_share(used: Measurement, whole: float) -> Measurement:
    """Divide the value and the bounds of *used* by *whole*."""
    value = used.value / whole if isinstance(used.value, int | float) else None
    return replace(used, value=value, bounds=used.bounds and (used.bounds[0] / whole, used.bounds[1] / whole))


def _usage_measures(resource: MeasuredResource) -> dict[str, MeasureSpec]:
    """Build the usage measures of *resource*, by name."""
    name, kind = resource.name, resource.kind
    return {
        f"{name}_usage": MeasureSpec(
            kind, ("PODS",), f"The {name} that these pods use", partial(_measure_pod_usage, resource)
        ),
        f"{name}_usage_of_requests": MeasureSpec(
            SHARE,
            ("PODS",),
            f"Their {name} usage as a fraction of requests",
            partial(_measure_usage_of_requests, resource),
        ),
        f"node_{name}_usage": MeasureSpec(
            kind,
            ("[NODES]",),
            f"The {name} in use on these nodes, also outside pods",
            partial(_measure_node_usage, resource),
        ),
        f"{name}_utilisation": MeasureSpec(
            SHARE,
            ("[NODES]", "[WHEN]"),
            f"Node {name} usage as a fraction of capacity; WHEN is peak or off-peak",
            partial(_measure_utilisation, resource),
        ),
    }


MEASURES = _usage_measures(CPU) | _usage_measures(MEMORY)
