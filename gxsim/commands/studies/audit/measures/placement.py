"""Measures of where pods run, and where their scheduling rules allow them to run."""

import math
from collections import Counter
from collections.abc import Callable, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic
from gxsim.commands.studies.audit.measures.selection import (
    BY_INPUT,
    BY_RULE,
    DesiredPod,
    allowed_nodes,
    placement_source,
    preferred_nodes,
    qualify_if_pending,
    require_pods,
)
from gxsim.commands.studies.audit.measures.workloads import without_pods
from gxsim.commands.studies.audit.quantities import NAMES, NUMBER, TRUTH
from gxsim.commands.studies.audit.source_lines import workload_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.grouping import group_by
from gxsim.util.units import counted, listed

NodeMaskFunction = Callable[[AuditSubject, PodTemplate], NDArray[np.bool_]]
MEASURES = MeasureTopic()


def _assumed_placement_source(subject: AuditSubject, pods: Sequence[DesiredPod]) -> str:
    """Say whether the Placement or the simulated scheduler chose the nodes of *pods*.

    Return "" if the input or a scheduling rule determines all of them.
    """
    return listed(sorted({placement_source(subject, pod) for pod in pods if pod.node} - {BY_INPUT, BY_RULE}) or [""])


@MEASURES.declare("nodes_of(PODS)", NAMES, "The nodes on which these pods run")
def _measure_nodes(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the nodes on which the pods of the matching workloads run."""
    pods = require_pods(subject, patterns)
    names, source = frozenset(pod.node for pod in pods if pod.node), _assumed_placement_source(subject, pods)
    evidence = f"{patterns} runs on {listed(sorted(names), 3) if names else 'no node'}"
    evidence += f", as decided by {source}; no scheduling rule requires it." if source else "."
    measured = Measurement(value=names, evidence=evidence, depends_on=source, command=subject.command("place", "-v"))
    return qualify_if_pending(subject, pods, measured)


def _strictly_preferred_nodes(subject: AuditSubject, template: PodTemplate) -> NDArray[np.bool_]:
    """Return a mask of the nodes that *template* prefers to other allowed ones. A pinned pod prefers none."""
    best = preferred_nodes(subject, template)
    return best & bool((allowed_nodes(subject, template) & ~best).any())


@MEASURES.declare(
    "preferred_nodes(PODS)",
    NAMES,
    "The allowed nodes that the preferred node affinity of any of these pods ranks above the others",
    node_mask=_strictly_preferred_nodes,
    verb="prefers",
)
@MEASURES.declare(
    "allowed_nodes(PODS)",
    NAMES,
    "The nodes that node selector and required node affinity allow for any of these pods",
    node_mask=allowed_nodes,
    verb="allows",
)
def _measure_affinity_nodes(
    subject: AuditSubject, patterns: str, *, node_mask: NodeMaskFunction, verb: str
) -> Measurement:
    """Measure the nodes that *node_mask* selects for any matching pod. *verb* describes the rule in the evidence."""
    if not (pods := require_pods(subject, patterns)):
        return without_pods(patterns)
    state = subject.placed.state
    rows = np.flatnonzero(np.any([subject.cached(node_mask, pod.template) for pod in pods], axis=0)).tolist()
    names = frozenset(state.nodes[row].name for row in rows)
    which = "every node equally" if len(names) == len(state.nodes) > 1 else listed(sorted(names) or ["no node"], 3)
    evidence = f"The node affinity of {counted(len(pods), 'pod')} {verb} {which}"
    if node_mask is allowed_nodes and len(names) == 1:
        evidence += "; without that node they stay Pending."
    elif not names:
        evidence += " over any other allowed node." if node_mask is _strictly_preferred_nodes else "."
    else:
        evidence += f"; {sum(pod.node in names for pod in pods)} run there."
    command = subject.command("explain", pods[0].workload) if pods[0].node else ""
    return Measurement(value=names, evidence=evidence, command=command)


def _has_anti_affinity_to(subject: AuditSubject, template: PodTemplate, other: PodTemplate) -> bool:
    """Return True if a required anti-affinity of *template* keeps *other* off its node, whichever node that is."""
    cluster = subject.case.cluster
    return any(
        term.covers(other.namespace, cluster.namespaces.get(other.namespace, {}))
        and term.selects(template.labels, other.labels)
        and all(term.topology_key in node.labels for node in cluster.nodes)
        for term in template.pod_anti_affinity.required
    )


@MEASURES.declare("most_per_node(PODS)", NUMBER, "Maximum number of these pods on one node")
def _measure_max_per_node(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the largest number of matching pods on one node."""
    pods = require_pods(subject, patterns)
    by_node = Counter(pod.node for pod in pods if pod.node)
    evidence = f"{counted(by_node.total(), 'pod')} on {counted(len(by_node), 'node')}"
    measured = Measurement(value=max(by_node.values(), default=0), evidence="", command=subject.command("place", "-v"))
    measured = qualify_if_pending(subject, pods, measured)
    if subject.cached(_measure_kept_apart, patterns).value:
        return replace(measured, evidence=f"{evidence}; scheduling rules keep them on separate nodes.")
    if not (source := _assumed_placement_source(subject, pods)):
        return replace(measured, evidence=f"{evidence}; no required anti-affinity keeps them apart.")
    evidence += f", as decided by {source}; no required anti-affinity keeps replacement pods apart."
    allowed = np.any([subject.cached(allowed_nodes, pod.template) for pod in pods], axis=0)
    lower = math.ceil(by_node.total() / max(int(allowed.sum()), len(by_node)))  # even with a perfect spread
    return replace(measured, evidence=evidence, depends_on=source, bounds=(lower, by_node.total()))


@MEASURES.declare("kept_apart(PODS)", TRUTH, "Whether required anti-affinity keeps them on separate nodes")
def _measure_kept_apart(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure whether required anti-affinity keeps all matching pods on different nodes."""
    if not (pods := require_pods(subject, patterns)):
        return without_pods(patterns)
    alike = group_by(pods, lambda pod: (pod.workload, pod.template.pod_anti_affinity))
    samples = [pod for group in alike.values() for pod in group[:2]]
    together = (
        (first, second)
        for index, first in enumerate(samples)
        for second in samples[:index]
        if not (first.kind == "DaemonSet" and first.workload == second.workload)
        and not (
            _has_anti_affinity_to(subject, first.template, second.template)
            or _has_anti_affinity_to(subject, second.template, first.template)
        )
    )
    lines = workload_lines(subject, (pod.workload for pod in pods), "spec", "template", "spec", "affinity")
    if pair := next(together, None):
        names = listed(sorted({pod.workload for pod in pair}))
        evidence = f"No required anti-affinity keeps the pods of {names} on separate nodes."
        return Measurement(value=False, evidence=evidence, read_from=lines)
    return Measurement(
        value=True, evidence=f"Scheduling rules keep the pods of {patterns} on separate nodes.", read_from=lines
    )
