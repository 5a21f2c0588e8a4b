"""The targets of a fault: nodes and pods by selector, and how many of them by mode."""

import math
from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError
from gxsim.kube.state import NO_OWNER, PENDING, PHASE_RUNNING, PHASES, ClusterState
from gxsim.loader.files.fields import unknown_name
from gxsim.loader.files.problems import refuse_if_left_out
from gxsim.loader.scenario.failure_domains import check_node_labels
from gxsim.loader.scenario.targets import names_workload
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import Requirement
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.util.rng import Streams


def nodes_of(state: ClusterState, selector: FaultSelector) -> list[int]:
    """Rows of the nodes that the selector's ``nodes``, ``nodeSelectors`` and ``fieldSelectors`` select."""
    names = set(selector.nodes)
    name = selector.field_selectors.get("metadata.name")
    return [
        row
        for row, node in enumerate(state.nodes)
        if (not names or node.name in names)
        and (name is None or node.name == name)
        and selector.node_selectors.items() <= node.labels.items()
    ]


def selects_pods(selector: FaultSelector) -> bool:
    """Whether it selects pods rather than nodes: it names something that only pods have."""
    of_pods = (selector.namespaces, selector.label_selectors, selector.expression_selectors, selector.pods)
    return any(of_pods) or bool(selector.workloads or selector.field_selectors.keys() - {"metadata.name"})


def pods_of(state: ClusterState, selector: FaultSelector, templates: list[bool] | None = None) -> list[int]:
    """Rows of the selected pods that exist now and are neither over nor being deleted.

    *templates* is a cache for one selector: whether it selects each template.
    """
    templates = [] if templates is None else templates
    templates += [_selects(selector, template) for template in state.templates[len(templates) :]]
    candidates = np.flatnonzero(state.pod_active & np.array(templates, bool)[state.pod_template])
    if selector.nodes or selector.node_selectors:
        candidates = candidates[np.isin(state.pod_node[candidates], nodes_of(state, selector))]
    if not (selector.pods or selector.workloads or selector.field_selectors):
        return candidates.tolist()
    return [pod for pod in candidates.tolist() if _is_selected(state, pod, selector)]


def owners_of(state: ClusterState, selector: FaultSelector) -> list[int]:
    """Rows of the workloads without a parent whose new pods *selector* selects by namespace, labels and workload."""
    return [
        row
        for row, owner in enumerate(state.owners)
        if owner.parent == NO_OWNER
        and _selects(selector, owner.template)
        and (not selector.workloads or any(names_workload(name, owner) for name in selector.workloads))
    ]


def _selects(selector: FaultSelector, template: PodTemplate) -> bool:
    """Whether the pods of *template* are selected, as far as a template can tell."""
    if selector.namespaces and template.namespace not in selector.namespaces:
        return False
    requirements = (Requirement(e.key, e.operator, e.values) for e in selector.expression_selectors)
    return selector.label_selectors.items() <= template.labels.items() and all(
        requirement.matches(template.labels) for requirement in requirements
    )


def _is_selected(state: ClusterState, pod: int, selector: FaultSelector) -> bool:
    """Whether a pod is selected by its own name, fields and owner."""
    template = state.templates[state.pod_template[pod]]
    if selector.pods and state.pod_names[pod] not in selector.pods.get(template.namespace, ()):
        return False
    if selector.workloads and not any(_belongs_to(state, pod, name) for name in selector.workloads):
        return False
    return all(_field(state, pod, key) == value for key, value in selector.field_selectors.items())


def _field(state: ClusterState, pod: int, key: str) -> str:
    node = int(state.pod_node[pod])
    fields = {
        "metadata.name": state.pod_names[pod],
        "metadata.namespace": state.templates[state.pod_template[pod]].namespace,
        "spec.nodeName": state.nodes[node].name if node != PENDING else "",
        "status.phase": PHASES[min(state.pod_phase[pod], PHASE_RUNNING)],
    }
    return fields.get(key, "")


def _belongs_to(state: ClusterState, pod: int, workload: str) -> bool:
    """Whether *workload* names the pod's owner, or one of the owner's parents."""
    row = int(state.pod_owner[pod])
    while row != NO_OWNER and not names_workload(workload, state.owners[row]):
        row = state.owners[row].parent
    return row != NO_OWNER


def chosen(
    targets: Sequence[int], fault: Fault, streams: Streams, keys: NDArray[np.uint64], count: int = 0
) -> list[int]:
    """Those of *targets* that the fault's mode hits in its occurrence after *count* others, in their own order.

    Each of *keys* (targets,) draws a number, and the lowest numbers are hit: another target in the input takes the
    place of at most one.
    """
    most = len(targets)
    match fault.mode:
        case "one":
            most = min(1, most)
        case "fixed":
            most = min(int(mode_number(fault)), most)
        case "fixed-percent":
            most = math.floor(most * mode_number(fault) / 100)
        case "random-max-percent":
            share = streams.draw_one(f"faults/{fault.name}/share", count=count) * mode_number(fault)
            most = math.floor(most * share / 100)
    if most == len(targets):
        return list(targets)
    drawn = streams.draw(f"faults/{fault.name}/targets", keys, count)
    return [targets[i] for i in sorted(np.argsort(drawn, kind="stable")[:most].tolist())]


def mode_number(fault: Fault) -> float:
    """How many targets, or what percentage of them, the mode of *fault* hits; raises ValueError for what cannot be."""
    is_count = fault.mode == "fixed"
    try:
        number = float(str(fault.value) if is_count else str(fault.value).removesuffix("%"))
    except ValueError:
        number = -1.0
    if is_count and not (number >= 0 and number.is_integer()):
        raise ValueError(f"mode {fault.mode} requires a number of targets such as 2, got {fault.value!r}")
    if not is_count and not 0 <= number <= 100:
        raise ValueError(f"mode {fault.mode} requires a percentage from 0 to 100, got {fault.value!r}")
    return number


def check_selector(state: ClusterState, selector: FaultSelector, path: str) -> None:
    """Raise ScenarioError for a node, namespace, label or workload that the cluster does not have."""
    names = [node.name for node in state.nodes]
    for i, name in enumerate(selector.nodes):
        _require(name, names, f"{path}.nodes[{i}]", "node")
    check_node_labels(selector.node_selectors, state.nodes, f"{path}.nodeSelectors")
    namespaces = sorted({*state.cluster.namespaces, *(t.namespace for t in state.templates)})
    for i, name in enumerate(selector.namespaces):
        _require(name, namespaces, f"{path}.namespaces[{i}]", "namespace")
    _check_pods(state, selector, path, namespaces)


def _check_pods(state: ClusterState, selector: FaultSelector, path: str, namespaces: Sequence[str]) -> None:
    if selector.label_selectors or selector.expression_selectors:
        templates = (*state.templates, *(owner.template for owner in state.owners if owner.template is not None))
        if not any(_selects(selector, template) for template in templates):
            field = "labelSelectors" if selector.label_selectors else "expressionSelectors"
            raise ScenarioError(f"{path}.{field}", "matches no pod of any workload in these namespaces")
    for i, name in enumerate(selector.workloads):
        if not any(names_workload(name, owner) for owner in state.owners):
            refuse_if_left_out(state.cluster.notes, name)
            owners = [f"{o.namespace}/{own}" for o in state.owners for own in (o.name, f"{o.kind}/{o.name}")]
            owners = list(dict.fromkeys([*owners, *(f"{o.kind}/{o.name}" for o in state.owners)]))
            _require(name, owners, f"{path}.workloads[{i}]", "workload")
    for namespace, pods in selector.pods.items():
        _require(namespace, namespaces, f"{path}.pods", "namespace")
        is_inside = np.array([template.namespace == namespace for template in state.templates], bool)
        names = [state.pod_names[pod] for pod in np.flatnonzero(is_inside[state.pod_template]).tolist()]
        for i, name in enumerate(pods):
            _require(name, names, f"{path}.pods.{namespace}[{i}]", "pod")


def _require(name: str, names: Sequence[str], path: str, what: str) -> None:
    if name not in names:
        raise ScenarioError(path, f"{what} {name!r} not found; {unknown_name(name, names)}")
