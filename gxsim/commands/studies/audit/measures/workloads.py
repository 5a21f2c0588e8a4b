"""Measures of workloads: their pod counts, requests and limits."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import replace

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.selection import (
    LIMITS,
    NOT_CREATED,
    REQUESTS,
    DesiredPod,
    MeasuredResource,
    amount_lines,
    check_word,
    declare_per_resource,
    describe_unmatched,
    is_available,
    matching_pods,
    qualify_if_partial_snapshot,
    qualify_if_pending,
    require_node_names,
    require_pods,
    sum_on_nodes,
)
from gxsim.commands.studies.audit.quantities import NUMBER, TEXT, format_amount
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.model.k8s.names import name_in
from gxsim.util.units import counted, listed

MAX_TERMS = 5  # of a sum that is written out
MEASURES = MeasureTopic()


def without_pods(patterns: str) -> Measurement:
    """Return an unknown result for workloads that have no pods."""
    return not_measured(f"{patterns} has no pod.", lacking="its pods")


def _workload_names(pods: Sequence[DesiredPod]) -> str:
    return listed([*dict.fromkeys(name_in(pod.workload) for pod in pods)], 3)


def _unscheduled_suffix(pods: Sequence[DesiredPod], nodes: str) -> str:
    """Build the end of a sentence: the counts of missing and Pending *pods*, and the period."""
    counts = Counter("missing" if pod.row == NOT_CREATED else "Pending" for pod in pods if not pod.node)
    parts = (f"{word}: {counted(count, 'pod')}" for word, count in counts.items())
    remark = " (not counted)" if nodes else ""
    return "".join(f"; {part}{remark}" for part in parts) + "."


def _sum_amounts(
    subject: AuditSubject, pods: list[DesiredPod], amounts: list[float], nodes: str, evidence: str
) -> Measurement:
    """Sum the *amounts* of *pods*, or only of those on the nodes that match *nodes* if it is not empty."""
    evidence += _unscheduled_suffix(pods, nodes)
    if nodes:
        return sum_on_nodes(subject, pods, amounts, require_node_names(subject, nodes), evidence)
    return Measurement(value=sum(amounts), evidence=evidence)


def _pods_on(subject: AuditSubject, pods: list[DesiredPod], nodes: str) -> list[DesiredPod]:
    """Return the *pods* on the nodes that match the patterns *nodes*, or all of them if it is empty."""
    names = require_node_names(subject, nodes) if nodes else None
    return [pod for pod in pods if names is None or pod.node in names]


@MEASURES.declare(
    "pods(PODS, [NODES])",
    NUMBER,
    "Pods that the workloads matching patterns such as `shop/*` request, admitted or not; with NODES, only there",
)
def _measure_pod_count(subject: AuditSubject, patterns: str, nodes: str = "") -> Measurement:
    """Measure the number of desired pods of the matching workloads, optionally only on the matching *nodes*."""
    pods = matching_pods(subject, patterns)
    if selected := _pods_on(subject, pods, nodes):
        where = f" on {nodes}" if nodes else ""
        evidence = f"{counted(len(selected), 'pod')}{where} ({_workload_names(selected)})"
    else:
        evidence = f"No pod of {patterns} is {f'on {nodes}' if nodes else 'in the input'}"
        anywhere = " ".join(f"*/{pattern.rpartition('/')[2]}" for pattern in patterns.split())
        others = {pod.workload for pod in matching_pods(subject, anywhere)}
        evidence += f"; the closest match is {others.pop()}" if len(others) == 1 and not nodes else ""
    total = _sum_amounts(subject, pods, [1] * len(pods), nodes, evidence)
    total = replace(total, command=subject.command("place", "-v"), unmatched=describe_unmatched(subject, patterns))
    return qualify_if_partial_snapshot(subject, patterns, total)


@MEASURES.declare("ready_pods(PODS)", NUMBER, "Ready pods; for manifests, pods that are scheduled")
def _measure_ready_pods(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the number of Ready pods of the matching workloads."""
    pods = matching_pods(subject, patterns)
    ready = sum(is_available(subject.placed.state, pod.row) for pod in pods if pod.node)
    evidence = f"{ready} of the {len(pods)} pods of {patterns} are scheduled and Ready{_unscheduled_suffix(pods, '')}"
    command = subject.command("place", "-v")
    measured = Measurement(
        value=ready, evidence=evidence, command=command, unmatched=describe_unmatched(subject, patterns)
    )
    return qualify_if_pending(subject, pods, qualify_if_partial_snapshot(subject, patterns, measured))


@MEASURES.declare("workload_kind(PODS)", TEXT, "Kind of these workloads, such as DaemonSet")
def _measure_kind(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the kinds of the matching workloads, as comma-separated text."""
    if not (pods := require_pods(subject, patterns)):
        return without_pods(patterns)
    kinds = ", ".join(sorted({pod.kind for pod in pods}))
    evidence = f"The kind of {_workload_names(pods)} is {kinds}, with {counted(len(pods), 'pod')}."
    return Measurement(value=kinds, evidence=evidence, command=subject.command("place", "-v", "-o", "json"))


@declare_per_resource(
    MEASURES, "pod_{}(PODS, COUNTING)", "The {} of each of these pods; COUNTING is requests or limits"
)
def _measure_per_pod(resource: MeasuredResource, subject: AuditSubject, patterns: str, counting: str) -> Measurement:
    """Measure the requests or limits of *resource* of each matching pod.

    *counting* is ``requests`` or ``limits``. The value is the range from the smallest to the largest pod.
    """
    check_word(counting, (REQUESTS, LIMITS))
    if not (pods := require_pods(subject, patterns)):
        return without_pods(patterns)
    amounts = [pod.amount(resource, counting) for pod in pods]
    evidence = f"The {resource.name} {counting} of {_workload_names(pods)} are {_format_terms(resource, amounts)}."
    lines = amount_lines(subject, pods, resource, counting)
    return Measurement(value=(min(amounts), max(amounts)), is_per_object=True, evidence=evidence, read_from=lines)


@declare_per_resource(MEASURES, "{}(PODS, COUNTING, [NODES])", "Sum of the {} requests or limits of these pods")
def _measure_total(
    resource: MeasuredResource, subject: AuditSubject, patterns: str, counting: str, nodes: str = ""
) -> Measurement:
    """Measure the total requests or limits of *resource* of the matching pods, optionally only on *nodes*.

    *counting* is ``requests`` or ``limits``. *patterns* selects the pods, and *nodes* holds patterns for nodes.
    """
    check_word(counting, (REQUESTS, LIMITS))
    pods = require_pods(subject, patterns)
    amounts = [pod.amount(resource, counting) for pod in _pods_on(subject, pods, nodes)]
    formatted_sum = format_amount(resource.kind, sum(amounts))
    evidence = f"The {resource.name} {counting} are {_format_terms(resource, amounts)} = {formatted_sum}"
    total = _sum_amounts(subject, pods, [pod.amount(resource, counting) for pod in pods], nodes, evidence)
    lines = amount_lines(subject, _pods_on(subject, pods, nodes), resource, counting)
    return qualify_if_partial_snapshot(subject, patterns, replace(total, read_from=lines))


def _format_terms(resource: MeasuredResource, amounts: Sequence[float]) -> str:
    """Write *amounts* as a sum such as ``3 × 500m + 2 × 250m``, or as a pod count if that would be too long."""
    counts = sorted(Counter(amounts).items(), reverse=True)
    if not 0 < len(counts) <= MAX_TERMS:
        return f"those of {counted(len(amounts), 'pod')}"
    return " + ".join(f"{count} × {format_amount(resource.kind, amount)}" for amount, count in counts)
