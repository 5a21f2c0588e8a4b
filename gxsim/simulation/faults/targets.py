"""Resolve the targets of a fault: its selector picks nodes or pods, and its mode picks how many.

The nodes of a common cause fail together, so each selected failure domain, zone or region gets its own fault.

``leaderOf`` selects the member that leads a Raft group at the moment a fault starts. Elections do not feed back into
the cluster, so they are simulated after a run. To find the leader during a run, they are simulated over the Timeline so
far. The random numbers are the same, so the final leader history agrees.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import ScenarioError, raise_all
from gxsim.kube.state import NO_OWNER, PHASE_RUNNING, PHASES, ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.files.problems import raise_if_left_out
from gxsim.loader.node_pools.node_sets import (
    NodeSetKind,
    check_node_labels,
    failure_domain_nodes,
    find_nodes,
    split_prefix,
)
from gxsim.loader.scenario.targets import LABELS, matches_workload, node_location
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.selectors import Requirement
from gxsim.model.spec.fault import Fault, FaultSelector
from gxsim.model.spec.model import ConsensusGroup, FailureDomain, Model
from gxsim.simulation.faults.kinds import FaultKind
from gxsim.simulation.raft.members import count_members_up
from gxsim.util.rng import Streams
lazy from gxsim.simulation.dependencies.delays import delays_by_region
lazy from gxsim.simulation.engine.raft_groups import simulate_elections  # most runs hold no election

ADD_NODES = "Add Nodes or a snapshot to manifests, or use --node-shape count=3,cpu=4,memory=16Gi"
ZONE_CHAOS, REGION_OUTAGE = "ZoneChaos", "region-outage"


def select_nodes(state: ClusterState, selector: FaultSelector) -> list[int]:
    """Return the rows of the nodes that match the selector's ``nodes``, ``nodeSelectors`` and ``fieldSelectors``."""
    names = _name_nodes(state, selector.nodes)
    name = selector.field_selectors.get("metadata.name")
    return [
        row
        for row, node in enumerate(state.nodes)
        if (not selector.nodes or node.name in names)
        and (name is None or node.name == name)
        and selector.node_selectors.items() <= node.labels.items()
    ]


def _name_nodes(state: ClusterState, texts: Sequence[str]) -> set[str]:
    """Return the names of the nodes that *texts* stand for now. New nodes may have joined a pool or a zone."""
    names = set[str]()
    for text in texts:
        if text in state.node_index:
            names.add(text)
            continue
        with suppress(ScenarioError):  # check_selector has reported what was unknown at the start
            names.update(find_nodes(state.cluster, text, among=state.nodes).node_names)
    return names


def expand_failure_domains(
    state: ClusterState, selector: FaultSelector, domains: Sequence[FailureDomain]
) -> FaultSelector:
    """Replace each ``domain/NAME`` in the ``nodes`` of a valid *selector* with its nodes, as a run has no Model."""
    texts = list[str]()
    for text in selector.nodes:
        if split_prefix(text)[0] is NodeSetKind.DOMAIN:
            texts += find_nodes(state.cluster, text, domains=domains, among=state.nodes).node_names
        else:
            texts.append(text)
    return replace(selector, nodes=tuple(texts))


def selects_pods(selector: FaultSelector) -> bool:
    """Return True if *selector* targets pods rather than nodes, because it uses a field that only pods have."""
    pod_fields = (selector.namespaces, selector.label_selectors, selector.expression_selectors, selector.pods)
    return any(pod_fields) or bool(selector.workloads or selector.field_selectors.keys() - {"metadata.name"})


def select_pods(state: ClusterState, selector: FaultSelector, templates: list[bool] | None = None) -> list[int]:
    """Return the rows of the active pods that match *selector*.

    *templates* is an optional cache for this selector, extended in place with whether each template matches.
    """
    templates = [] if templates is None else templates
    is_candidate = state.pod_active
    if selector.namespaces or selector.label_selectors or selector.expression_selectors:
        templates += [_matches_template(selector, template) for template in state.templates[len(templates) :]]
        is_candidate &= np.array(templates, bool)[state.pod_template]
    if selector.pods:
        names = set[str]().union(*selector.pods.values())
        is_candidate &= np.fromiter(map(names.__contains__, state.pod_names), bool)
    candidates = np.flatnonzero(is_candidate)
    if selector.nodes or selector.node_selectors:
        candidates = candidates[np.isin(state.pod_node[candidates], select_nodes(state, selector))]
    if not (selector.pods or selector.workloads or selector.field_selectors):
        return candidates.tolist()
    return [pod for pod in candidates.tolist() if _matches_pod(state, pod, selector)]


def select_owners(state: ClusterState, selector: FaultSelector) -> list[int]:
    """Return the rows of the top-level workloads whose new pods match *selector* by namespace, labels and name."""
    return [
        row
        for row, owner in enumerate(state.owners)
        if owner.parent == NO_OWNER
        and _matches_template(selector, owner.template)
        and (not selector.workloads or any(matches_workload(name, owner) for name in selector.workloads))
    ]


def _matches_template(selector: FaultSelector, template: PodTemplate) -> bool:
    """Return True if *template* matches the namespaces and label selectors of *selector*."""
    if selector.namespaces and template.namespace not in selector.namespaces:
        return False
    requirements = (Requirement(e.key, e.operator, e.values) for e in selector.expression_selectors)
    has_labels = selector.label_selectors.items() <= template.labels.items()
    return has_labels and all(requirement.matches(template.labels) for requirement in requirements)


def _matches_pod(state: ClusterState, pod: int, selector: FaultSelector) -> bool:
    """Return True if *pod* matches the pod names, workloads and field selectors of *selector*."""
    template = state.template_of(pod)
    if selector.pods and state.pod_names[pod] not in selector.pods.get(template.namespace, ()):
        return False
    if selector.workloads and not any(_belongs_to(state, pod, name) for name in selector.workloads):
        return False
    return all(_pod_field(state, pod, key) == value for key, value in selector.field_selectors.items())


def _pod_field(state: ClusterState, pod: int, key: str) -> str:
    """Return the value of the field selector *key*, such as ``spec.nodeName``, for *pod*; "" if it is unsupported."""
    node = int(state.pod_node[pod])
    fields = {
        "metadata.name": state.pod_names[pod],
        "metadata.namespace": state.template_of(pod).namespace,
        "spec.nodeName": state.node_name(node),
        "status.phase": PHASES[min(state.pod_phase[pod], PHASE_RUNNING)],
    }
    return fields.get(key, "")


def _belongs_to(state: ClusterState, pod: int, workload: str) -> bool:
    """Return True if *workload* names the owner of *pod* or one of that owner's parents."""
    row = int(state.pod_owner[pod])
    while row != NO_OWNER and not matches_workload(workload, state.owners[row]):
        row = state.owners[row].parent
    return row != NO_OWNER


def pick_by_mode(
    targets: Sequence[int], fault: Fault, streams: Streams, keys: NDArray[np.uint64], count: int = 0
) -> list[int]:
    """Return the *targets* that the mode of *fault* picks in occurrence number *count*, in their original order.

    Each target draws a number from its entry in *keys*, and the lowest numbers are picked. Adding a target to the input
    therefore displaces at most one pick.
    """
    limit = len(targets)
    match fault.mode:
        case "one":
            limit = min(1, limit)
        case "fixed":
            limit = min(int(parse_mode_value(fault)), limit)
        case "fixed-percent":
            limit = math.floor(limit * parse_mode_value(fault) / 100)
        case "random-max-percent":
            share = streams.draw_one(f"faults/{fault.name}/share", count=count) * parse_mode_value(fault)
            limit = math.floor(limit * share / 100)
    if limit == len(targets):
        return list(targets)
    drawn = streams.draw(f"faults/{fault.name}/targets", keys, count)
    return [targets[i] for i in sorted(np.argsort(drawn, kind="stable")[:limit].tolist())]


def parse_mode_value(fault: Fault) -> float:
    """Parse the ``value`` of *fault* as a count or a percentage, depending on its mode. Raise ValueError if invalid."""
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


def check_selector(
    state: ClusterState, selector: FaultSelector, path: str, domains: Sequence[FailureDomain] = ()
) -> None:
    """Raise ScenarioError if *selector* names a node, namespace, label, workload or pod that does not exist."""
    raise_all(_find_selector_errors(state, selector, path, domains))


def _find_selector_errors(
    state: ClusterState, selector: FaultSelector, path: str, domains: Sequence[FailureDomain]
) -> Iterator[ScenarioError]:
    for i, text in enumerate(selector.nodes):
        if text in state.node_index:
            continue
        try:
            find_nodes(state.cluster, text, f"{path}.nodes[{i}]", domains=domains, among=state.nodes)
        except ScenarioError as error:
            yield error if state.nodes else ScenarioError(error.path, f"{error.problem}. {ADD_NODES}")
    try:
        check_node_labels(selector.node_selectors, state.nodes, f"{path}.nodeSelectors")
    except ScenarioError as error:
        yield error
    if not selects_pods(selector):
        return
    namespaces = sorted({*state.cluster.namespaces, *(t.namespace for t in state.templates)})
    for i, name in enumerate(selector.namespaces):
        yield from _find_unknown(name, namespaces, f"{path}.namespaces[{i}]", "namespace")
    yield from _find_pod_errors(state, selector, path, namespaces)


def _find_pod_errors(
    state: ClusterState, selector: FaultSelector, path: str, namespaces: Sequence[str]
) -> Iterator[ScenarioError]:
    """Yield an error for the labels, and each workload or pod name, in *selector* that match nothing."""
    if (selector.label_selectors or selector.expression_selectors) and set(selector.namespaces) <= set(namespaces):
        templates = (*state.templates, *(owner.template for owner in state.owners if owner.template is not None))
        if not any(_matches_template(selector, template) for template in templates):
            field = "labelSelectors" if selector.label_selectors else "expressionSelectors"
            yield ScenarioError(f"{path}.{field}", "matches no pod of any workload in these namespaces")
    for i, name in enumerate(selector.workloads):
        if not any(matches_workload(name, owner) for owner in state.owners):
            raise_if_left_out(state.cluster.notes, name)
            owners = [*(owner.key, f"{owner.namespace}/{owner.kind}/{owner.name}") for owner in state.owners]
            owners = list(dict.fromkeys([*owners, *(f"{owner.kind}/{owner.name}" for owner in state.owners)]))
            yield from _find_unknown(name, owners, f"{path}.workloads[{i}]", "workload")
    for namespace, pods in selector.pods.items():
        if namespace not in namespaces:
            yield from _find_unknown(namespace, namespaces, f"{path}.pods", "namespace")
            continue
        is_inside = np.zeros(len(state.templates), bool)
        is_inside[list(state.templates_in(namespace))] = True
        names = [state.pod_names[pod] for pod in np.flatnonzero(is_inside[state.pod_template]).tolist()]
        for i, name in enumerate(pods):
            yield from _find_unknown(name, names, f"{path}.pods.{namespace}[{i}]", "pod")


def _find_unknown(name: str, names: Sequence[str], path: str, noun: str) -> Iterator[ScenarioError]:
    """Yield an error at *path* unless *name* is in *names*. *noun* is the kind of object, such as "pod"."""
    if name not in names:
        yield ScenarioError(path, f"{noun} {name!r} not found; {suggest_name(name, names)}")


def has_common_cause(fault: Fault) -> bool:
    """Return True if the nodes of *fault* fail at the same times, and False if each fails independently."""
    return fault.kind in (ZONE_CHAOS, "NetworkChaos") or bool(fault.selector.failure_domains)


def split_by_common_cause(
    state: ClusterState, fault: Fault, domains: Sequence[FailureDomain], path: str
) -> list[Fault]:
    """Split *fault* into one fault per failure domain or zone, resolving domains to nodes.

    Each part gets its own name, and therefore its own random times. *path* locates the fault in a ScenarioError.
    """
    if fault.target is not None:
        fault = replace(fault, target=_resolve_domains(state, fault.target, domains, f"{path}.target"))
    if fault.selector.failure_domains:
        selectors = _selectors_by_domain(state, fault, domains, path)
    elif fault.kind == ZONE_CHAOS and fault.mtbf_s is not None and fault.mode == "all":
        selectors = _selectors_by_zone(state, fault)
    else:
        return [fault]
    if len(selectors) == 1:
        return [replace(fault, selector=selector) for selector in selectors.values()]
    return [replace(fault, name=f"{fault.name} ({name})", selector=selector) for name, selector in selectors.items()]


def _selectors_by_domain(
    state: ClusterState, fault: Fault, domains: Sequence[FailureDomain], path: str
) -> dict[str, FaultSelector]:
    """Return a node selector for each failure domain of *fault*."""
    selector, selector_path = fault.selector, f"{path}.selector"
    if fault.mode != "all":
        problem = f"a failure domain fails as a whole; remove mode {fault.mode}, or select nodes instead"
        raise ScenarioError(f"{path}.mode", problem)
    _resolve_domains(state, selector, domains, selector_path)  # validates first, so that an error has the right index
    return {
        name: _resolve_domains(state, replace(selector, failure_domains=(name,)), domains, selector_path)
        for name in selector.failure_domains
    }


def _resolve_domains(
    state: ClusterState, selector: FaultSelector, domains: Sequence[FailureDomain], path: str
) -> FaultSelector:
    """Narrow *selector* to its nodes that are in one of its failure domains."""
    if not selector.failure_domains:
        return selector
    rows = set[int]()
    for index, name in enumerate(selector.failure_domains):
        rows.update(failure_domain_nodes(name, domains, state.nodes, f"{path}.failureDomains[{index}]"))
    selected = select_nodes(state, replace(selector, field_selectors={}))
    if rows.isdisjoint(selected):
        raise ScenarioError(path, f"matches no node in {' or '.join(selector.failure_domains)}")
    named = [domain for domain in domains if domain.name in selector.failure_domains]
    labels = named[0].node_selector if len(named) == 1 else {}
    return _narrow(state, selector, [row for row in selected if row in rows], labels)


def _narrow(
    state: ClusterState, selector: FaultSelector, rows: Sequence[int], labels: Mapping[str, str]
) -> FaultSelector:
    """Narrow *selector* to the node *rows*.

    A replay selects by *labels* if they mark the same nodes, to cover the nodes that are launched later too.
    """
    if state.cluster.is_replay and labels and not selector.nodes:
        by_label = replace(selector, node_selectors={**selector.node_selectors, **labels})
        if select_nodes(state, replace(by_label, field_selectors={})) == list(rows):
            return by_label
    return replace(selector, nodes=tuple(state.nodes[row].name for row in rows))


def _selectors_by_zone(state: ClusterState, fault: Fault) -> dict[str, FaultSelector]:
    """Return a node selector for each zone or region that *fault* selects."""
    keys = LABELS["Region"] if fault.action == REGION_OUTAGE else LABELS["Zone"]
    selectors = {}
    for name, rows in group_nodes_by_zone(state, fault, select_nodes(state, fault.selector)).items():
        labels = state.nodes[rows[0]].labels
        key = next(filter(labels.get, keys), None)
        selectors[name] = _narrow(state, fault.selector, rows, {key: labels[key]} if key else {})
    return selectors or {"": fault.selector}


def group_nodes_by_zone(state: ClusterState, fault: Fault, rows: Sequence[int]) -> dict[str, list[int]]:
    """Group the node *rows* by zone, or by region if *fault* is a region outage.

    A node without a zone is grouped by its region. Nodes with neither form one group.
    """
    groups = dict[str, list[int]]()
    for row in rows:
        zone = "" if fault.action == REGION_OUTAGE else node_location(state.nodes[row], "Zone")
        name = "/".join(filter(None, (node_location(state.nodes[row], "Region"), zone)))
        groups.setdefault(name or "no zone", []).append(row)
    return groups


class RaftLeader(NamedTuple):
    """The rows of the node and the pod of a leader. ``pod`` is None if the members run directly on nodes."""

    node: int
    pod: int | None


def find_led_group(state: ClusterState, groups: Sequence[ConsensusGroup], name: str, path: str) -> ConsensusGroup:
    """Return the group *name*. Raise ScenarioError at *path* unless a fault can hit its leader."""
    by_name = {group.name: group for group in groups}
    if name not in by_name:
        hint = suggest_name(name, list(by_name)) if by_name else "add it to consensusGroups in the Model"
        raise ScenarioError(path, f"consensus group {name!r} not found; {hint}")
    group = by_name[name]
    if group.outside:
        raise ScenarioError(path, f"the leader of {name} may be outside the cluster; name a member instead")
    _, voters = count_members_up(state, group)
    if not voters:
        raise ScenarioError(path, f"consensus group {name} has no members in the input; add their manifests")
    return group


def narrow_to_group(
    state: ClusterState, fault: Fault, kind: FaultKind, groups: Sequence[ConsensusGroup], path: str
) -> Fault:
    """Validate the ``leaderOf`` of *fault*, and make a fault that can hit nodes or pods hit what the members are."""
    if fault.target is not None and fault.target.leader_of:
        raise ScenarioError(f"{path}.target.leaderOf", "only valid in selector; swap selector and target")
    selector, path = fault.selector, f"{path}.selector.leaderOf"
    if not selector.leader_of:
        return fault
    group = find_led_group(state, groups, selector.leader_of, path)
    if fault.kind == ZONE_CHAOS or selector.failure_domains:
        raise ScenarioError(path, "selects one node or pod, not a zone or failure domain; use NodeChaos or PodChaos")
    if kind.targets in ("components", "workloads", "the cluster"):
        raise ScenarioError(path, f"{kind.action} targets {kind.targets}, not a node or pod")
    if kind.targets == "pods" and not group.namespace:
        raise ScenarioError(path, f"the members of {group.name} are nodes, not pods; use NodeChaos")
    if kind.targets == "nodes" or not group.namespace:
        return fault
    return replace(fault, selector=replace(selector, namespaces=selector.namespaces or (group.namespace,)))


def find_leader(timeline: Timeline, model: Model, group: ConsensusGroup, streams: Streams) -> RaftLeader | None:
    """Return the leader of *group* at the end of *timeline*, or None. The run's *streams* stay unused."""

    delays_s = delays_by_region(model.network, timeline.state.nodes)
    for history in simulate_elections(timeline, [group], delays_s, Streams(streams.seed, streams.replication)):
        member, members = int(history.leader[-1]), history.members
        if member >= 0:
            pod = int(members.pod[-1, member]) if group.namespace else None
            return RaftLeader(int(members.node[-1, member]), pod)
    return None
