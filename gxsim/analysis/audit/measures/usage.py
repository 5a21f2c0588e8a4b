"""Measures of CPU and memory usage. Only measured usage decides a claim; usage in a Model is an assumption."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.audit.lines import entry_lines
from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.asked_pods import (
    CPU,
    LIMITS,
    MEMORY,
    REQUESTS,
    AskedPod,
    Resource,
    amount_lines,
    as_far_as_shown,
    check_word,
    matching_pods,
    named_nodes,
    named_pods,
)
from gxsim.analysis.audit.quantities import SHARE, shown
from gxsim.analysis.audit.subject import Subject
from gxsim.kube.state.usage import PodUsage
from gxsim.model.k8s.metrics import MEASURED, TAKE_USAGE, HostUsage, Usage
from gxsim.model.spec.model import host_usage_of
from gxsim.util.units import counted

STATED, ABSENT = "the usage in the Model, which is not measured", "measured usage"
TIMES_OF_DAY = ("peak", "off-peak")
Entries = Sequence[Usage | HostUsage | None]


def _entries(subject: Subject, pods: Sequence[AskedPod]) -> list[Usage | None]:
    """Return the usage of each of *pods*, with None where it is unknown."""
    usage = PodUsage(subject.case.model.usage)
    return [usage.of_pod(subject.placed.state, pod.row) for pod in pods]


def _usage_lines(subject: Subject, entries: Sequence[Usage | None]) -> Iterator[str]:
    """Locate the distinct usage *entries* in the Model."""
    for entry in filter(None, {id(entry): entry for entry in entries}.values()):
        yield from entry_lines(
            subject, "usage", namespace=entry.namespace, workload=entry.workload, source=entry.source
        )


def _sum(resource: Resource, entries: Entries) -> float:
    """Sum the usage of *resource* over the known *entries*, in the base unit."""
    return (
        sum(entry.cpu_milli if resource is CPU else entry.memory_bytes for entry in entries if entry) / resource.scale
    )


def _used(resource: Resource, entries: Entries, upper: float, evidence: str) -> Measured:
    """Measure the total usage of *entries*. If some are not measured, it lies between the measured part and *upper*."""
    if entries and not any(entries):
        unknown = not_measured(f"The input has no usage; {TAKE_USAGE}.", lacking=ABSENT)
        return replace(unknown, bounds=(0.0, upper))
    used = Measured(value=_sum(resource, entries), evidence=evidence)
    measured = [entry for entry in entries if entry and entry.source.startswith(MEASURED)]
    if len(measured) == len(entries):
        return used
    return replace(used, depends_on=STATED if all(entries) else ABSENT, bounds=(_sum(resource, measured), upper))


def _of_pods(resource: Resource, subject: Subject, patterns: str) -> Measured:
    """Measure the total usage of *resource* by the matching pods."""
    pods = [pod for pod in named_pods(subject, patterns) if pod.node]
    requests, limits = (sum(pod.amount(resource, counting) for pod in pods) for counting in (REQUESTS, LIMITS))
    evidence = f"The {counted(len(pods), 'pod')} request {shown(resource.kind, requests)} of {resource.name}, "
    evidence += (
        "and not all have a limit." if math.isinf(limits) else f"and their limits allow {resource.kind.show(limits)}."
    )
    entries = _entries(subject, pods)
    lines = *_usage_lines(subject, entries), *amount_lines(subject, pods, resource, LIMITS)
    used = replace(_used(resource, entries, limits, evidence), read_from=lines)
    return as_far_as_shown(subject, patterns, replace(used, evidence=evidence) if math.isfinite(limits) else used)


def _of_requests(resource: Resource, subject: Subject, patterns: str) -> Measured:
    """Measure the usage of *resource* by the matching pods as a fraction of their requests."""
    requests = sum(pod.amount(resource, REQUESTS) for pod in named_pods(subject, patterns) if pod.node)
    if not requests:
        return not_measured(f"No running pod of {patterns} requests {resource.name}.", lacking="requests")
    return _as_share(_of_pods(resource, subject, patterns), requests)


def _capacity(resource: Resource, subject: Subject, patterns: str) -> float:
    """Return the total capacity of *resource* on the matching nodes, in the base unit."""
    nodes = [subject.placed.state.nodes[row] for row in named_nodes(subject, patterns)]
    return sum((node.capacity or node.allocatable).get(resource.name, 0) for node in nodes) / resource.scale


def _of_nodes(resource: Resource, subject: Subject, patterns: str = "*") -> Measured:
    """Measure the usage of *resource* on the matching nodes, including processes outside pods."""
    case, nodes = subject.case, [subject.placed.state.nodes[row] for row in named_nodes(subject, patterns)]
    names = {node.name for node in nodes}
    pods = _entries(subject, [pod for pod in matching_pods(subject, "*") if pod.node in names])
    hosts = [
        host_usage_of(case.model.host_usage, node.labels) or case.cluster.measured.hosts.get(node.name)
        for node in nodes
    ]
    capacity, show = _capacity(resource, subject, patterns), resource.kind.show
    evidence = (
        f"Usage is known for {sum(map(bool, pods))} of {counted(len(pods), 'pod')}: {show(_sum(resource, pods))}, "
        f"plus {show(_sum(resource, hosts))} outside pods, of {show(capacity)} {resource.name}."
    )
    used = _used(resource, [*pods, *hosts], capacity, evidence)
    command = subject.command("headroom", "-v") if any(pods) else ""
    return as_far_as_shown(subject, "*", replace(used, command=command))


def _utilisation(resource: Resource, subject: Subject, patterns: str = "*", when: str = "") -> Measured:
    """Measure the usage of *resource* as a fraction of node capacity. It is unknown for a time of day *when*."""
    if not (capacity := _capacity(resource, subject, patterns)):
        return not_measured(f"{patterns} has no {resource.name} capacity.", lacking="status.capacity of the nodes")
    share = _as_share(_of_nodes(resource, subject, patterns), capacity)
    if not when:
        return share
    check_word(when, TIMES_OF_DAY)
    known = f"; that value gives {share.value:.0%}" if isinstance(share.value, float) else ""
    why = f"The input has at most one usage value for each pod, and none for the {when} hours{known}."
    return replace(not_measured(why, lacking="usage over the day", command=share.command), bounds=(0.0, 1.0))


def _as_share(used: Measured, whole: float) -> Measured:
    """Divide the value and the bounds of *used* by *whole*."""
    value = used.value / whole if isinstance(used.value, int | float) else None
    return replace(used, value=value, bounds=used.bounds and (used.bounds[0] / whole, used.bounds[1] / whole))


def _measures(resource: Resource) -> dict[str, Measure]:
    """Build the usage measures of *resource*, by name."""
    name, kind = resource.name, resource.kind
    return {
        f"{name}_usage": Measure(kind, ("PODS",), f"The {name} that these pods use", partial(_of_pods, resource)),
        f"{name}_usage_of_requests": Measure(
            SHARE, ("PODS",), f"Their {name} usage as a fraction of requests", partial(_of_requests, resource)
        ),
        f"node_{name}_usage": Measure(
            kind, ("[NODES]",), f"The {name} in use on these nodes, also outside pods", partial(_of_nodes, resource)
        ),
        f"{name}_utilisation": Measure(
            SHARE,
            ("[NODES]", "[WHEN]"),
            f"Node {name} usage as a fraction of capacity; WHEN is peak or off-peak",
            partial(_utilisation, resource),
        ),
    }


MEASURES = _measures(CPU) | _measures(MEMORY)
