"""Resolve the pod and node arguments of measures, and track which results depend on an assumed placement."""

import math
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.commands.studies.audit.measure import MeasureFunction, Measurement, MeasureTopic
from gxsim.commands.studies.audit.quantities import BYTES, CORES, ValueKind
from gxsim.commands.studies.audit.source_lines import SourceLines, container_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.node_affinity import required_nodes, sum_preferred_weights
from gxsim.kube.state import (
    NO_OWNER,
    ORIGIN_SNAPSHOT,
    ClusterState,
    pod_top_owners,
    pod_workload_key,
    pod_workload_kind,
)
from gxsim.loader.files.fields import suggest_name
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed

NOT_CREATED = -1
BY_INPUT, BY_RULE, BY_PLACEMENT, BY_SCHEDULER = "the input", "a rule", "the Placement", "the scheduler's choice"
REQUESTS, LIMITS = "requests", "limits"


class MeasuredResource(NamedTuple):
    """A resource with its *name* in manifests. *scale* manifest amounts make one base unit of *kind*."""

    name: str
    kind: ValueKind
    scale: int


CPU, MEMORY = MeasuredResource("cpu", CORES, 1000), MeasuredResource("memory", BYTES, 1)
RESOURCES = {"cpu": CPU, "memory": MEMORY}


def declare_per_resource(
    topic: MeasureTopic, usage: str, meaning: str, resources: Mapping[str, MeasuredResource] = RESOURCES, **bound: Any
) -> Callable[[MeasureFunction], MeasureFunction]:
    """Return a decorator that declares a measure for each of *resources*, whose key replaces ``{}`` in the texts."""

    def add(measure: MeasureFunction) -> MeasureFunction:
        for word, resource in resources.items():
            topic.declare(usage.format(word), resource.kind, meaning.format(word), **bound)(partial(measure, resource))
        return measure

    return add


class DesiredPod(NamedTuple):
    """A pod that ``namespace/workload`` requests. *row* is its row in the state or NOT_CREATED; *node* may be empty."""

    workload: str
    kind: str
    template: PodTemplate
    row: int = NOT_CREATED
    node: str = ""

    def amount(self, resource: MeasuredResource, counting: str) -> float:
        """Return the pod's requests or limits, as *counting* says, in the base unit.

        An unlimited container gives inf.
        """
        template, name = self.template, resource.name
        if counting == REQUESTS:
            return template.requests.get(name, 0) / resource.scale
        pod_limits = ((template.manifest.get("spec") or {}).get("resources") or {}).get(LIMITS) or ()
        is_limited = name in pod_limits or all(name in container.limits for container in template.containers)
        return template.limits.get(name, math.inf) / resource.scale if is_limited else math.inf


def _pods_by_workload(subject: AuditSubject) -> dict[str, list[DesiredPod]]:
    """Group all desired pods by workload, including the replicas that were never created."""
    state, pods = subject.placed.state, dict[str, list[DesiredPod]]()
    for row in np.flatnonzero(state.pod_active).tolist():
        node = state.node_name(int(state.pod_node[row]))
        pod = DesiredPod(pod_workload_key(state, row), pod_workload_kind(state, row), state.template_of(row), row, node)
        pods.setdefault(pod.workload, []).append(pod)
    active = Counter(pod_top_owners(state)[state.pod_active].tolist())
    for row, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and not owner.deleted:
            pod = DesiredPod(owner.key, owner.kind, owner.template)
            missing = owner.replicas - active[row] if owner.kind in SCALABLE_KINDS else 0
            pods.setdefault(pod.workload, []).extend([pod] * missing)
    return dict(sorted(pods.items()))


def matching_pods(subject: AuditSubject, patterns: str) -> list[DesiredPod]:
    """Return the desired pods, admitted or not, of the workloads that match the space-separated *patterns*."""
    globs = patterns.split()
    known = subject.cached(_pods_by_workload)
    return [pod for name, pods in known.items() if any(fnmatchcase(name, glob) for glob in globs) for pod in pods]


def is_available(state: ClusterState, pod: int) -> bool:
    """Return True if the scheduled *pod* is Ready on a running node. Pods that gxsim placed are assumed Ready."""
    is_ready = state.pod_ready[pod] or state.pod_origin[pod] != ORIGIN_SNAPSHOT
    return bool(is_ready and not state.node_down[state.pod_node[pod]])


def require_pods(subject: AuditSubject, patterns: str) -> list[DesiredPod]:
    """Return the desired pods that match *patterns*. Raises ValueError if a pattern matches no workload."""
    require_workloads(subject, patterns)
    return matching_pods(subject, patterns)


def require_workloads(subject: AuditSubject, patterns: str, extra_names: Iterable[str] = ()) -> set[str]:
    """Return the workloads and *extra_names* that match *patterns*. Raises ValueError if a pattern matches none."""
    known, workloads = sorted({*subject.cached(_pods_by_workload), *extra_names}), set[str]()
    for pattern in patterns.split():
        if not (matches := {name for name in known if fnmatchcase(name, pattern)}) and pattern != "*":
            raise ValueError(f"no workload matches {pattern!r}; {suggest_name(pattern, known)}")
        workloads |= matches
    return workloads


def describe_unmatched(subject: AuditSubject, patterns: str) -> str:
    """Return the error message for a pattern that matches no workload, or "" if all *patterns* match."""
    try:
        require_workloads(subject, patterns)
    except ValueError as error:
        return str(error)
    return ""


def amount_lines(
    subject: AuditSubject, pods: Iterable[DesiredPod], resource: MeasuredResource, counting: str
) -> SourceLines:
    """Locate the requests or limits of *resource* in the manifests of *pods*."""
    return container_lines(subject, (pod.workload for pod in pods), "resources", counting, resource.name)


def match_patterns(patterns: str, known: Collection[str], noun: str) -> list[str]:
    """Return the *known* names that match *patterns*. Raises ValueError if a pattern matches none."""
    names = list[str]()
    for pattern in patterns.split() or [""]:
        if not (matches := [name for name in known if fnmatchcase(name, pattern)]):
            raise ValueError(f"no {noun} matches {pattern!r}; {suggest_name(pattern, known)}")
        names += matches
    return list(dict.fromkeys(names))


def require_nodes(subject: AuditSubject, patterns: str) -> list[Node]:
    """Return the nodes that match *patterns*. Raises ValueError if a pattern matches none."""
    names = require_node_names(subject, patterns)
    return [node for node in subject.placed.state.nodes if node.name in names]


def require_node_names(subject: AuditSubject, patterns: str) -> frozenset[str]:
    """Return the names of the nodes that match *patterns*. Raises ValueError if a pattern matches none."""
    return frozenset(match_patterns(patterns, [node.name for node in subject.placed.state.nodes], "node"))


def check_word(word: str, known: Collection[str], noun: str = "word") -> None:
    """Raise ValueError unless *word* is in *known*."""
    if word not in known:
        raise ValueError(f"unknown {noun} {word!r}; {suggest_name(word, known)}")


def allowed_nodes(subject: AuditSubject, template: PodTemplate) -> NDArray[np.bool_]:
    """Return a mask of the nodes that nodeName, nodeSelector and required node affinity allow for *template*."""
    nodes = NodeTable(subject.placed.state)
    allowed = nodes.named([template.node_name]) if template.node_name else required_nodes(nodes, template)
    return np.ones(nodes.count, bool) if allowed is None else allowed


def preferred_nodes(subject: AuditSubject, template: PodTemplate) -> NDArray[np.bool_]:
    """Return a mask of the allowed nodes that the preferred node affinity of *template* scores highest."""
    allowed = allowed_nodes(subject, template)
    scores = sum_preferred_weights(NodeTable(subject.placed.state), template.preferred_node_terms)
    return allowed & (scores == scores[allowed].max(initial=0))


def _configured_placements(subject: AuditSubject) -> dict[str, str]:
    """Map each pod or Deployment whose node is configured to the source of that, BY_INPUT or BY_PLACEMENT."""
    case = subject.case
    entries = case.placement.pods if case.placement else ()
    placed = {f"{entry.namespace}/{entry.pod or entry.deployment}": BY_PLACEMENT for entry in entries}
    return placed | {pod.key: BY_INPUT for pod in case.cluster.pods if pod.node_name and not pod.placed}


def placement_source(subject: AuditSubject, pod: DesiredPod) -> str:
    """Return what decided the node of the scheduled *pod*: BY_INPUT, BY_RULE, BY_PLACEMENT or BY_SCHEDULER."""
    configured = subject.cached(_configured_placements)
    source = configured.get(subject.placed.state.pod_key(pod.row)) or configured.get(pod.workload, BY_SCHEDULER)
    if source == BY_INPUT:
        return source
    best_nodes = np.flatnonzero(subject.cached(preferred_nodes, pod.template)).tolist()
    return BY_RULE if pod.kind == "DaemonSet" or best_nodes == [subject.placed.state.node_index[pod.node]] else source


def qualify_if_pending(subject: AuditSubject, pods: Iterable[DesiredPod], measured: Measurement) -> Measurement:
    """Mark *measured* as dependent on missing input if one of *pods* is Pending and the input is incomplete."""
    if not any(pod.row != NOT_CREATED and not pod.node for pod in pods):
        return measured
    lacking = [note.subject for note in subject.placed.beginning.notes if note.missing]
    if not subject.placed.state.nodes:
        lacking.append("nodes")
    open_input = f"the {listed(lacking, 2)} that the input lacks"
    return replace(measured, depends_on=open_input, bounds=None) if lacking else measured


def sum_on_nodes(
    subject: AuditSubject, pods: Sequence[DesiredPod], amounts: Sequence[float], nodes: Collection[str], evidence: str
) -> Measurement:
    """Sum the *amounts*, one per pod, of those *pods* that run on *nodes*.

    If the scheduler could have placed pods elsewhere, the result's bounds give the range of possible sums. *evidence*
    is the text that explains the result.
    """
    on_nodes = [(pod, amount) for pod, amount in zip(pods, amounts, strict=True) if pod.node]
    total = sum(amount for pod, amount in on_nodes if pod.node in nodes)
    has_others = any(node.ready and node.name not in nodes for node in subject.placed.state.nodes)
    lower = upper = 0.0
    for pod, amount in on_nodes:
        can_move = (has_others or pod.node not in nodes) and placement_source(subject, pod) == BY_SCHEDULER
        lower += amount if pod.node in nodes and not can_move else 0
        upper += amount if pod.node in nodes or can_move else 0
    measured = Measurement(value=total, evidence=evidence)
    measured = measured if lower == upper else replace(measured, depends_on=BY_SCHEDULER, bounds=(lower, upper))
    return qualify_if_pending(subject, pods, measured)


def qualify_if_partial_snapshot(subject: AuditSubject, patterns: str, measured: Measurement) -> Measurement:
    """Turn the sum *measured* into a lower bound if *patterns* reach beyond the namespaces of the snapshot."""
    shown = subject.case.cluster.exported_namespaces
    if not shown or all(pattern.partition("/")[0] in shown for pattern in patterns.split()):
        return measured
    if measured.bounds:
        lower = measured.bounds[0]
    else:
        lower = measured.value if isinstance(measured.value, int | float) else 0
    return replace(measured, depends_on=f"namespaces other than {listed(sorted(shown), 2)}", bounds=(lower, math.inf))
