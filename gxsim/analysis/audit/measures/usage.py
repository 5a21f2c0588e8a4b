"""What pods and nodes use. Only measurements decide: usage that a Model states is an input."""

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
    usage = PodUsage(subject.case.model.usage)
    return [usage.of_pod(subject.placed.state, pod.row) for pod in pods]


def _usage_lines(subject: Subject, entries: Sequence[Usage | None]) -> Iterator[str]:
    for one in filter(None, {id(one): one for one in entries}.values()):
        yield from entry_lines(subject, "usage", namespace=one.namespace, workload=one.workload, source=one.source)


def _sum(resource: Resource, entries: Entries) -> float:
    return sum(one.cpu_milli if resource is CPU else one.memory_bytes for one in entries if one) / resource.scale


def _used(resource: Resource, entries: Entries, most: float, evidence: str) -> Measured:
    """The sum of the *entries*, which cannot be above *most*."""
    if entries and not any(entries):
        unknown = not_measured(f"The input has no usage; {TAKE_USAGE}.", lacking=ABSENT)
        return replace(unknown, bounds=(0.0, most))
    used = Measured(value=_sum(resource, entries), evidence=evidence)
    measured = [one for one in entries if one and one.source.startswith(MEASURED)]
    if len(measured) == len(entries):
        return used
    return replace(used, depends_on=STATED if all(entries) else ABSENT, bounds=(_sum(resource, measured), most))


def _of_pods(resource: Resource, subject: Subject, patterns: str) -> Measured:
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
    requests = sum(pod.amount(resource, REQUESTS) for pod in named_pods(subject, patterns) if pod.node)
    if not requests:
        return not_measured(f"No running pod of {patterns} requests {resource.name}.", lacking="requests")
    return _as_share(_of_pods(resource, subject, patterns), requests)


def _capacity(resource: Resource, subject: Subject, patterns: str) -> float:
    nodes = [subject.placed.state.nodes[row] for row in named_nodes(subject, patterns)]
    return sum((node.capacity or node.allocatable).get(resource.name, 0) for node in nodes) / resource.scale


def _of_nodes(resource: Resource, subject: Subject, patterns: str = "*") -> Measured:
    case, nodes = subject.case, [subject.placed.state.nodes[row] for row in named_nodes(subject, patterns)]
    names = {node.name for node in nodes}
    pods = _entries(subject, [pod for pod in matching_pods(subject, "*") if pod.node in names])
    hosts = [host_usage_of(case.model.host_usage, n.labels) or case.cluster.measured.hosts.get(n.name) for n in nodes]
    capacity, show = _capacity(resource, subject, patterns), resource.kind.show
    evidence = (
        f"{sum(map(bool, pods))} of {counted(len(pods), 'pod')} have a usage, {show(_sum(resource, pods))} in all, "
        f"and {show(_sum(resource, hosts))} is used outside pods, of {show(capacity)} {resource.name}."
    )
    used = _used(resource, [*pods, *hosts], capacity, evidence)
    return as_far_as_shown(subject, "*", replace(used, command=subject.command("headroom", "-v") * any(pods)))


def _utilisation(resource: Resource, subject: Subject, patterns: str = "*", when: str = "") -> Measured:
    if not (capacity := _capacity(resource, subject, patterns)):
        return not_measured(f"{patterns} has no capacity of {resource.name}.", lacking="status.capacity of the nodes")
    share = _as_share(_of_nodes(resource, subject, patterns), capacity)
    if not when:
        return share
    check_word(when, TIMES_OF_DAY)
    known = f"; that value gives {share.value:.0%}" if isinstance(share.value, float) else ""
    why = f"The input has at most one usage value for each pod, and none for the {when} hours{known}."
    return replace(not_measured(why, lacking="usage over the day", command=share.command), bounds=(0.0, 1.0))


def _as_share(used: Measured, whole: float) -> Measured:
    value = used.value / whole if isinstance(used.value, int | float) else None
    return replace(used, value=value, bounds=used.bounds and (used.bounds[0] / whole, used.bounds[1] / whole))


def _measures(resource: Resource) -> dict[str, Measure]:
    name, kind = resource.name, resource.kind
    return {
        f"{name}_usage": Measure(kind, ("PODS",), f"The {name} that these pods use", partial(_of_pods, resource)),
        f"{name}_usage_of_requests": Measure(
            SHARE, ("PODS",), f"The same as a share of their {name} requests", partial(_of_requests, resource)
        ),
        f"node_{name}_usage": Measure(
            kind, ("[NODES]",), f"The {name} in use on these nodes, also outside pods", partial(_of_nodes, resource)
        ),
        f"{name}_utilisation": Measure(
            SHARE,
            ("[NODES]", "[WHEN]"),
            f"The same as a share of their {name}; WHEN is peak or off-peak",
            partial(_utilisation, resource),
        ),
    }


MEASURES = _measures(CPU) | _measures(MEMORY)
