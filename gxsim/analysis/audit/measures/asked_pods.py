"""The pods and nodes that the arguments of a measure name, and what is open about them."""

import math
from collections import Counter
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.audit.lines import Lines, container_lines
from gxsim.analysis.audit.measure import Measured
from gxsim.analysis.audit.quantities import BYTES, CORES, Kind
from gxsim.analysis.audit.subject import Subject
from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.plugins.node_affinity import preference, required_nodes
from gxsim.kube.state import NO_OWNER, ORIGIN_SNAPSHOT, PENDING, ClusterState, kind_of, roots, workload_of
from gxsim.loader.files.fields import unknown_name
from gxsim.model.k8s.cluster import WITH_REPLICAS
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import listed

NOT_CREATED = -1
BY_INPUT, BY_RULE, BY_PLACEMENT, BY_SCHEDULER = "the input", "a rule", "the Placement", "the scheduler's choice"
REQUESTS, LIMITS = "requests", "limits"


class Resource(NamedTuple):
    """*name* is that in manifests, where *scale* amounts are one base unit of *kind*."""

    name: str
    kind: Kind
    scale: int


CPU, MEMORY = Resource("cpu", CORES, 1000), Resource("memory", BYTES, 1)


class AskedPod(NamedTuple):
    """A pod of ``namespace/workload``: its *row* in the state or NOT_CREATED, and its *node* if it has one."""

    workload: str
    kind: str
    template: PodTemplate
    row: int = NOT_CREATED
    node: str = ""

    def amount(self, resource: Resource, counting: str) -> float:
        """Its requests or limits in the base unit; a container without a limit makes that of the pod infinite."""
        template, name = self.template, resource.name
        if counting == REQUESTS:
            return template.requests.get(name, 0) / resource.scale
        as_a_whole = ((template.manifest.get("spec") or {}).get("resources") or {}).get(LIMITS) or ()
        is_limited = name in as_a_whole or all(name in container.limits for container in template.containers)
        return template.limits.get(name, math.inf) / resource.scale if is_limited else math.inf


def _by_workload(subject: Subject) -> dict[str, list[AskedPod]]:
    state, pods = subject.placed.state, dict[str, list[AskedPod]]()
    for row in np.flatnonzero(state.pod_active).tolist():
        node = "" if state.pod_node[row] == PENDING else state.nodes[state.pod_node[row]].name
        pod = AskedPod(
            workload_of(state, row), kind_of(state, row), state.templates[state.pod_template[row]], row, node
        )
        pods.setdefault(pod.workload, []).append(pod)
    active = Counter(roots(state)[state.pod_active].tolist())
    for row, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and not owner.deleted:
            pod = AskedPod(owner.key, owner.kind, owner.template)
            missing = owner.replicas - active[row] if owner.kind in WITH_REPLICAS else 0
            pods.setdefault(pod.workload, []).extend([pod] * missing)
    return dict(sorted(pods.items()))


def matching_pods(subject: Subject, patterns: str) -> list[AskedPod]:
    """The pods that the workloads which match any of the *patterns* ask for, admitted or not."""
    own = patterns.split()
    known = subject.once(_by_workload)
    return [pod for name, pods in known.items() if any(fnmatchcase(name, one) for one in own) for pod in pods]


def is_available(state: ClusterState, pod: int) -> bool:
    """Of a *pod* on a node; one that gxsim has placed is taken to get ready."""
    is_ready = state.pod_ready[pod] or state.pod_origin[pod] != ORIGIN_SNAPSHOT
    return bool(is_ready and not state.node_down[state.pod_node[pod]])


def named_pods(subject: Subject, patterns: str) -> list[AskedPod]:
    """As ``matching_pods``; raises ValueError for a pattern that matches no workload."""
    named_workloads(subject, patterns)
    return matching_pods(subject, patterns)


def named_workloads(subject: Subject, patterns: str, further: Iterable[str] = ()) -> set[str]:
    """The workloads, and *further* names, that match any of the *patterns*; ValueError for one that matches none."""
    known, found = sorted({*subject.once(_by_workload), *further}), set[str]()
    for pattern in patterns.split():
        if not (own := {name for name in known if fnmatchcase(name, pattern)}) and pattern != "*":
            raise ValueError(f"no workload matches {pattern!r}; {unknown_name(pattern, known)}")
        found |= own
    return found


def unmatched(subject: Subject, patterns: str) -> str:
    """That one of the *patterns* matches no workload, with the nearest name; empty where each matches one."""
    try:
        named_workloads(subject, patterns)
    except ValueError as error:
        return str(error)
    return ""


def amount_lines(subject: Subject, pods: Iterable[AskedPod], resource: Resource, counting: str) -> Lines:
    """Where the requests or limits of *pods* are written."""
    return container_lines(subject, (pod.workload for pod in pods), "resources", counting, resource.name)


def named_nodes(subject: Subject, patterns: str) -> list[int]:
    """The rows of the nodes that match any of the *patterns*; raises ValueError for one that matches none."""
    names, rows = [node.name for node in subject.placed.state.nodes], set[int]()
    for pattern in patterns.split() or [""]:
        if not (own := {row for row, name in enumerate(names) if fnmatchcase(name, pattern)}):
            raise ValueError(f"no node matches {pattern!r}; {unknown_name(pattern, names)}")
        rows |= own
    return sorted(rows)


def node_names(subject: Subject, patterns: str) -> frozenset[str]:
    """The names of ``named_nodes``."""
    return frozenset(subject.placed.state.nodes[row].name for row in named_nodes(subject, patterns))


def check_word(word: str, known: Collection[str]) -> None:
    """Raise ValueError unless *word* is one of those *known*."""
    if word not in known:
        raise ValueError(f"unknown word {word!r}; {unknown_name(word, known)}")


def allowed_nodes(subject: Subject, template: PodTemplate) -> NDArray[np.bool_]:
    """(nodes,) True where node name, node selector and required node affinity let a pod of *template* run."""
    nodes = NodeTable(subject.placed.state)
    allowed = nodes.named([template.node_name]) if template.node_name else required_nodes(nodes, template)
    return np.ones(nodes.count, bool) if allowed is None else allowed


def preferred_nodes(subject: Subject, template: PodTemplate) -> NDArray[np.bool_]:
    """(nodes,) True for those of the allowed nodes that the preferred node affinity of *template* scores highest."""
    allowed = allowed_nodes(subject, template)
    scores = preference(NodeTable(subject.placed.state), template.preferred_node_terms)
    return allowed & (scores == scores[allowed].max(initial=0))


def _given(subject: Subject) -> dict[str, str]:
    """BY_INPUT or BY_PLACEMENT for the pods and Deployments of which these name the nodes."""
    case = subject.case
    entries = case.placement.pods if case.placement else ()
    placed = {f"{entry.namespace}/{entry.pod or entry.deployment}": BY_PLACEMENT for entry in entries}
    return placed | {pod.key: BY_INPUT for pod in case.cluster.pods if pod.node_name and not pod.placed}


def placed_by(subject: Subject, pod: AskedPod) -> str:
    """What decides the node of a *pod* that has one."""
    given = subject.once(_given)
    source = given.get(subject.placed.state.pod_key(pod.row)) or given.get(pod.workload, BY_SCHEDULER)
    if source == BY_INPUT:
        return source
    only = np.flatnonzero(subject.once(preferred_nodes, pod.template)).tolist()
    return BY_RULE if pod.kind == "DaemonSet" or only == [subject.placed.state.node_index[pod.node]] else source


def unless_input_lacks(subject: Subject, pods: Iterable[AskedPod], measured: Measured) -> Measured:
    """*measured*, which rests on where *pods* run; it depends where one is Pending and the input lacks a kind."""
    if not any(pod.row != NOT_CREATED and not pod.node for pod in pods):
        return measured
    lacking = [note.subject for note in subject.placed.beginning.notes if note.missing]
    lacking += ["nodes"] * (not subject.placed.state.nodes)
    open_input = f"the {listed(lacking, 2)} that the input lacks"
    return replace(measured, depends_on=open_input, bounds=None) if lacking else measured


def summed(
    subject: Subject, pods: Sequence[AskedPod], amounts: Sequence[float], nodes: Collection[str], evidence: str
) -> Measured:
    """The sum of the *amounts* of the *pods* on these *nodes*; it is open where the scheduler chose their nodes."""
    on_nodes = [(pod, amount) for pod, amount in zip(pods, amounts, strict=True) if pod.node]
    total = sum(amount for pod, amount in on_nodes if pod.node in nodes)
    has_others = any(node.ready and node.name not in nodes for node in subject.placed.state.nodes)
    least = most = 0.0
    for pod, amount in on_nodes:
        is_open = (has_others or pod.node not in nodes) and placed_by(subject, pod) == BY_SCHEDULER
        least += amount if pod.node in nodes and not is_open else 0
        most += amount if pod.node in nodes or is_open else 0
    measured = Measured(value=total, evidence=evidence)
    measured = measured if least == most else replace(measured, depends_on=BY_SCHEDULER, bounds=(least, most))
    return unless_input_lacks(subject, pods, measured)


def as_far_as_shown(subject: Subject, patterns: str, measured: Measured) -> Measured:
    """A sum over the workloads of *patterns*, as a lower bound where a snapshot has some namespaces only."""
    shown = subject.case.cluster.exported_namespaces
    if not shown or all(pattern.partition("/")[0] in shown for pattern in patterns.split()):
        return measured
    least = measured.bounds[0] if measured.bounds else measured.value if isinstance(measured.value, int | float) else 0
    return replace(measured, depends_on=f"namespaces other than {listed(sorted(shown), 2)}", bounds=(least, math.inf))
