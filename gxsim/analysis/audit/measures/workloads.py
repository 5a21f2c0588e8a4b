"""Measures of workloads: their pod counts, requests and limits."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.asked_pods import (
    CPU,
    LIMITS,
    MEMORY,
    NOT_CREATED,
    REQUESTS,
    AskedPod,
    Resource,
    amount_lines,
    as_far_as_shown,
    check_word,
    is_available,
    matching_pods,
    named_pods,
    node_names,
    summed,
    unless_input_lacks,
    unmatched,
)
from gxsim.analysis.audit.quantities import NUMBER, TEXT, shown
from gxsim.analysis.audit.subject import Subject
from gxsim.model.k8s.names import name_in
from gxsim.util.units import counted, listed

MOST_TERMS = 5  # of a sum that is written out


def without_pods(patterns: str) -> Measured:
    """Return an unknown result for workloads that have no pods."""
    return not_measured(f"{patterns} has no pod.", lacking="its pods")


def _names(pods: Sequence[AskedPod]) -> str:
    return listed([*dict.fromkeys(name_in(pod.workload) for pod in pods)], 3)


def _ending(pods: Sequence[AskedPod], nodes: str) -> str:
    """Build the end of a sentence: the counts of missing and Pending *pods*, and the period."""
    counts = Counter("missing" if pod.row == NOT_CREATED else "Pending" for pod in pods if not pod.node)
    parts = (f"{word}: {counted(count, 'pod')}" for word, count in counts.items())
    remark = " (not counted)" if nodes else ""
    return "".join(f"; {part}{remark}" for part in parts) + "."


def _total(subject: Subject, pods: list[AskedPod], amounts: list[float], nodes: str, evidence: str) -> Measured:
    """Sum the *amounts* of *pods*, or only of those on the nodes that match *nodes* if it is not empty."""
    evidence += _ending(pods, nodes)
    if nodes:
        return summed(subject, pods, amounts, node_names(subject, nodes), evidence)
    return Measured(value=sum(amounts), evidence=evidence)


def _on(subject: Subject, pods: list[AskedPod], nodes: str) -> list[AskedPod]:
    """Return the *pods* on the nodes that match the patterns *nodes*, or all of them if it is empty."""
    names = node_names(subject, nodes) if nodes else None
    return [pod for pod in pods if names is None or pod.node in names]


def _count(subject: Subject, patterns: str, nodes: str = "") -> Measured:
    """Measure the number of desired pods of the matching workloads, optionally only on the matching *nodes*."""
    pods = matching_pods(subject, patterns)
    if selected := _on(subject, pods, nodes):
        where = f" on {nodes}" if nodes else ""
        evidence = f"{counted(len(selected), 'pod')}{where} ({_names(selected)})"
    else:
        evidence = f"No pod of {patterns} is {f'on {nodes}' if nodes else 'in the input'}"
        anywhere = " ".join(f"*/{pattern.rpartition('/')[2]}" for pattern in patterns.split())
        others = {pod.workload for pod in matching_pods(subject, anywhere)}
        evidence += f"; the closest match is {others.pop()}" if len(others) == 1 and not nodes else ""
    total = _total(subject, pods, [1] * len(pods), nodes, evidence)
    total = replace(total, command=subject.command("place", "-v"), unmatched=unmatched(subject, patterns))
    return as_far_as_shown(subject, patterns, total)


def _ready(subject: Subject, patterns: str) -> Measured:
    """Measure the number of Ready pods of the matching workloads."""
    pods = matching_pods(subject, patterns)
    ready = sum(is_available(subject.placed.state, pod.row) for pod in pods if pod.node)
    evidence = f"{ready} of the {len(pods)} pods of {patterns} are scheduled and Ready{_ending(pods, '')}"
    command = subject.command("place", "-v")
    measured = Measured(value=ready, evidence=evidence, command=command, unmatched=unmatched(subject, patterns))
    return unless_input_lacks(subject, pods, as_far_as_shown(subject, patterns, measured))


def _kind(subject: Subject, patterns: str) -> Measured:
    """Measure the kinds of the matching workloads, as comma-separated text."""
    if not (pods := named_pods(subject, patterns)):
        return without_pods(patterns)
    kinds = ", ".join(sorted({pod.kind for pod in pods}))
    evidence = f"The kind of {_names(pods)} is {kinds}, with {counted(len(pods), 'pod')}."
    return Measured(value=kinds, evidence=evidence, command=subject.command("place", "-v", "-o", "json"))


def _of_each(resource: Resource, subject: Subject, patterns: str, counting: str) -> Measured:
    """Measure the requests or limits of *resource* of each matching pod."""
    check_word(counting, (REQUESTS, LIMITS))
    if not (pods := named_pods(subject, patterns)):
        return without_pods(patterns)
    amounts = [pod.amount(resource, counting) for pod in pods]
    evidence = f"The {resource.name} {counting} of {_names(pods)} are {_terms(resource, amounts)}."
    lines = amount_lines(subject, pods, resource, counting)
    return Measured(value=(min(amounts), max(amounts)), of_each=True, evidence=evidence, read_from=lines)


def _sum(resource: Resource, subject: Subject, patterns: str, counting: str, nodes: str = "") -> Measured:
    """Measure the total requests or limits of *resource* of the matching pods, optionally only on *nodes*."""
    check_word(counting, (REQUESTS, LIMITS))
    pods = named_pods(subject, patterns)
    amounts = [pod.amount(resource, counting) for pod in _on(subject, pods, nodes)]
    evidence = f"The {resource.name} {counting} are {_terms(resource, amounts)} = {shown(resource.kind, sum(amounts))}"
    total = _total(subject, pods, [pod.amount(resource, counting) for pod in pods], nodes, evidence)
    lines = amount_lines(subject, _on(subject, pods, nodes), resource, counting)
    return as_far_as_shown(subject, patterns, replace(total, read_from=lines))


def _terms(resource: Resource, amounts: Sequence[float]) -> str:
    """Write *amounts* as a sum such as ``3 × 500m + 2 × 250m``, or as a pod count if that would be too long."""
    counts = sorted(Counter(amounts).items(), reverse=True)
    if not 0 < len(counts) <= MOST_TERMS:
        return f"those of {counted(len(amounts), 'pod')}"
    return " + ".join(f"{count} × {shown(resource.kind, amount)}" for amount, count in counts)


MEASURES = {
    "pods": Measure(
        NUMBER,
        ("PODS", "[NODES]"),
        "Pods that the workloads matching patterns such as `shop/*` request, admitted or not; with NODES, only there",
        _count,
    ),
    "ready_pods": Measure(NUMBER, ("PODS",), "Ready pods; for manifests, pods that are scheduled", _ready),
    "workload_kind": Measure(TEXT, ("PODS",), "Kind of these workloads, such as DaemonSet", _kind),
    **{
        f"pod_{resource.name}": Measure(
            resource.kind,
            ("PODS", "COUNTING"),
            f"The {resource.name} of each of these pods; COUNTING is requests or limits",
            partial(_of_each, resource),
        )
        for resource in (CPU, MEMORY)
    },
    **{
        resource.name: Measure(
            resource.kind,
            ("PODS", "COUNTING", "[NODES]"),
            f"Sum of the {resource.name} requests or limits of these pods",
            partial(_sum, resource),
        )
        for resource in (CPU, MEMORY)
    },
}
