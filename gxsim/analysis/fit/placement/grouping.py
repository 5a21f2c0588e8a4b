"""Read the value of ``--by``, and name the group of each node or pod."""

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import StrEnum

import numpy as np

from gxsim.analysis.base.application_names import ApplicationNames
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import NO_OWNER, PENDING, READY, ClusterState, pod_top_owner, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.node_pools.membership import find_pools
from gxsim.model.k8s.node import zone_of

NO_GROUP, DOWN_GROUP, PENDING_GROUP = "(none)", "(down)", "(pending)"
MAX_KEYS = 2
Group = tuple[str, str]  # the values of the first key and of the second, which is empty without one
LABEL_PREFIX = "label="


class GroupKind(StrEnum):
    POOL = "pool"
    NODE = "node"
    ZONE = "zone"
    NODE_LABEL = "node label"
    NAMESPACE = "namespace"
    WORKLOAD = "workload"
    APPLICATION = "application"
    POD_LABEL = "pod label"


NODE_KINDS = (GroupKind.POOL, GroupKind.NODE, GroupKind.ZONE, GroupKind.NODE_LABEL)
KEYWORDS = [kind.value for kind in GroupKind if kind not in (GroupKind.NODE_LABEL, GroupKind.POD_LABEL)]


@dataclass(frozen=True, slots=True)
class Grouping:
    """The grouping of totals. ``label`` is the key of a node or pod label, and ``then`` subdivides each group."""

    kind: GroupKind = GroupKind.POOL
    label: str = ""
    then: Grouping | None = None

    @property
    def keys(self) -> tuple[Grouping, ...]:
        """The grouping by each key alone."""
        return (replace(self, then=None), self.then) if self.then else (self,)

    @property
    def is_of_nodes(self) -> bool:
        """True if each group is a set of nodes, and so has a capacity."""
        return all(key.kind in NODE_KINDS for key in self.keys)

    @property
    def node_key(self) -> Grouping | None:
        """The first key that is of nodes, if any."""
        return next((key for key in self.keys if key.is_of_nodes), None)

    @property
    def noun(self) -> str:
        """The noun for one group, such as ``namespace`` or the label's key."""
        return " and ".join(key.label or key.kind.value for key in self.keys)

    def __str__(self) -> str:
        return ",".join(LABEL_PREFIX + key.label if key.kind is GroupKind.POD_LABEL else key.noun for key in self.keys)


def parse_grouping(by: str, *states: ClusterState, prefers_labels: bool = False) -> Grouping:
    """Read *by*, which is ``KEY`` or ``KEY,KEY``. Raises ScenarioError.

    A key is a keyword, a label of the nodes in *states*, or else one of their pods. ``label=KEY`` is always of pods.
    With *prefers_labels*, a node label such as ``zone`` wins over the keyword of the same name.
    """
    if not isinstance(by, str):
        raise ScenarioError(Argument("by"), f"expected text, such as 'pool' or 'pool,team', got {type(by).__name__}")
    if not by:
        return Grouping()
    names = [name.strip() for name in by.split(",")]
    if len(names) > MAX_KEYS or not all(names) or len(set(names)) < len(names):
        raise ScenarioError(Argument("by", by), "expected one key or two different ones, such as pool,namespace")
    first, *others = (_parse_key(name, states, prefers_labels=prefers_labels) for name in names)
    return replace(first, then=others[0]) if others else first


def _parse_key(name: str, states: Sequence[ClusterState], *, prefers_labels: bool) -> Grouping:
    node_labels = {key for state in states for node in state.nodes for key in node.labels}
    if name in node_labels and (prefers_labels or name not in KEYWORDS):
        return Grouping(GroupKind.NODE_LABEL, name)
    if name in KEYWORDS:
        return Grouping(GroupKind(name))
    pod_labels = {key for state in states for key in _list_pod_labels(state)}
    label = name.removeprefix(LABEL_PREFIX)
    if label in pod_labels:
        return Grouping(GroupKind.POD_LABEL, label)
    if label != name:
        hint = suggest_name(label, sorted(pod_labels)) if pod_labels else "they have no labels"
        raise ScenarioError(Argument("by"), f"no pod, workload or namespace has the label {label!r}; {hint}")
    hint = suggest_name(name, [*KEYWORDS, *sorted(node_labels | pod_labels)])
    raise ScenarioError(Argument("by"), f"no node, pod, workload or namespace has the label {name!r}; {hint}")


def _list_pod_labels(state: ClusterState) -> set[str]:
    return {key for pod in np.flatnonzero(state.pod_exists).tolist() for key in _inherit_labels(state, pod)}


class GroupNames:
    """Names the group of each node and of each of *pods*, by all keys of *grouping*.

    A key of nodes is ``(down)`` for a node that is not Ready and for its pods, and ``(pending)`` for a pod without a
    node. If no key is of nodes, such a pod has that word for every key.
    """

    def __init__(self, case: Case, state: ClusterState, pods: Collection[int], grouping: Grouping):
        self._state, self._keys, self._has_node_key = state, grouping.keys, grouping.node_key is not None
        self._names = [
            group_nodes(state, key) if key.is_of_nodes else group_pods(case, state, pods, key) for key in self._keys
        ]

    def of_node(self, node: int) -> Group:
        """Return the group of the existing *node*. All keys must be of nodes."""
        absence = name_absence(self._state, node)
        return _as_group([absence or names[node] for names in self._names])

    def of_pod(self, pod: int) -> Group:
        """Return the group of *pod*."""
        node = int(self._state.pod_node[pod])
        absence = name_absence(self._state, node)
        values = []
        for key, names in zip(self._keys, self._names, strict=True):
            if absence and (key.is_of_nodes or not self._has_node_key):
                values.append(absence)
            else:
                values.append(names[node if key.is_of_nodes else pod])
        return _as_group(values)


def name_absence(state: ClusterState, node: int) -> str:
    """Return ``(pending)`` for no node, ``(down)`` for one that is not Ready, and otherwise an empty string."""
    if node == PENDING:
        return PENDING_GROUP
    return "" if state.node_exists[node] and state.node_ready[node] == READY else DOWN_GROUP


def _as_group(values: Sequence[str]) -> Group:
    return values[0], values[1] if values[1:] else ""


def group_nodes(state: ClusterState, grouping: Grouping) -> dict[int, str]:
    """Return the group of each existing node of *state*, by its row."""
    groups = {}
    for pool in find_pools(state):
        for row in pool.nodes:
            node = state.nodes[row]
            names = {GroupKind.POOL: pool.name, GroupKind.NODE: node.name, GroupKind.ZONE: zone_of(node)}
            groups[row] = names.get(grouping.kind, node.labels.get(grouping.label)) or NO_GROUP
    return groups


def group_pods(case: Case, state: ClusterState, pods: Iterable[int], grouping: Grouping) -> dict[int, str]:
    """Return the group of each of *pods*."""
    match grouping.kind:
        case GroupKind.NAMESPACE:
            return {pod: state.template_of(pod).namespace for pod in pods}
        case GroupKind.WORKLOAD:
            return {pod: pod_workload_key(state, pod) for pod in pods}
        case GroupKind.APPLICATION:
            return _group_by_application(case, state, pods)
        case _:
            return {pod: _inherit_labels(state, pod).get(grouping.label) or NO_GROUP for pod in pods}


def _group_by_application(case: Case, state: ClusterState, pods: Iterable[int]) -> dict[int, str]:
    names = ApplicationNames(case, [owner.workload for owner in state.owners], ())
    applications = [f"{owner.namespace}/{names.of_workload(owner.workload)}" for owner in state.owners]
    groups = {}
    for pod in pods:
        owner = pod_top_owner(state, pod)
        groups[pod] = pod_workload_key(state, pod) if owner == NO_OWNER else applications[owner]
    return groups


def _inherit_labels(state: ClusterState, pod: int) -> Mapping[str, str]:
    """Merge the labels around *pod*. As with ``--owner-label``, its workload wins, and its namespace comes last."""
    template, owner = state.template_of(pod), pod_top_owner(state, pod)
    of_workload = {} if owner == NO_OWNER else state.owners[owner].workload.labels
    return {**state.cluster.namespaces.get(template.namespace, {}), **template.labels, **of_workload}
