"""Keep the simulated scheduler's choice between equally good nodes, and so node names, from deciding a verdict.

kube-scheduler breaks such ties at random, so the real cluster need not have the simulated placement.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import replace
from math import ceil

import numpy as np

from gxsim.analysis.base.runs.work_budget import WORK_PER_DISPLACED_POD, WorkBudget
from gxsim.commands.changes.review.base.change import ReviewedChange, simulate_change
from gxsim.commands.changes.review.base.next_pod import FreeSlots, NodeFilter, combine_filters
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding, Key
from gxsim.commands.changes.review.source.both_sides import ChangeInputs
from gxsim.loader.case import Case
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.node import HOSTNAME, Node, zone_of
from gxsim.model.k8s.selectors import NodeSelector
from gxsim.simulation.dependencies.build import get_graph
from gxsim.simulation.dependencies.graph import GROUP, Vertex
from gxsim.util.rng import Streams

OTHER_PLACEMENTS = 3  # assumed to be enough to find one without an error
FAILURE_LEVELS = {"node-loss": "node", "zone-loss": "zone"}
NAME_KEYS = (HOSTNAME, "metadata.name")


def demote_tie_breaks(
    change: ReviewedChange, findings: Sequence[Finding], run_rules: Callable[[ReviewedChange], Iterable[Finding]]
) -> list[Finding]:
    """Return *findings* with the errors that another placement would avoid as warnings.

    If all remaining errors depend on the placement, the cluster is placed again with other tie-breaks while the budget
    lasts. They stay errors only if *run_rules* finds an error every time.
    """
    order = change.sides.new.profile.node_order
    if not order or change.rollout.is_given:
        return list(findings)
    findings = [_demote(finding) if _is_uneven_by_chance(change, finding) else finding for finding in findings]
    errors = [finding for finding in findings if finding.severity == ERROR]
    if not (errors and all(map(_depends_on_placement, errors))):
        return findings
    work = 2 * WORK_PER_DISPLACED_POD * max(1, int(change.new.state.pod_active.sum()))  # both sides are placed again
    for other_order in other_orders(order, WorkBudget().count_runs(work, OTHER_PLACEMENTS)):
        other = simulate_change(with_node_order(change.sides, other_order))
        if not any(
            finding.severity == ERROR and not _is_uneven_by_chance(other, finding) for finding in run_rules(other)
        ):
            return [_demote(finding) if finding.severity == ERROR else finding for finding in findings]
    return findings


def _depends_on_placement(finding: Finding) -> bool:
    return finding.depends_on_placement or finding.downtime is not None


def _demote(finding: Finding) -> Finding:
    return replace(
        finding,
        severity=WARNING,
        message=f"{finding.message}, in some placements",
        summary=f"in some placements, {finding.summary}",
    )


def _is_uneven_by_chance(change: ReviewedChange, finding: Finding) -> bool:
    """Return True for an outage of one workload that an even spread of its pods over their nodes would avoid."""
    workloads = set(finding.workloads)
    if finding.severity != ERROR or finding.downtime is None or len(workloads) != 1 or change.changes_model:
        return False
    return _could_spread(change, workloads.pop(), FAILURE_LEVELS[finding.rule])


def _could_spread(change: ReviewedChange, key: Key, level: str) -> bool:
    """Return True if one node or zone (*level*) is critical to *key*, although its pods have capacity to avoid that."""
    side = change.new
    pods = side.pods.get(key, [])
    if len(pods) < 2 or key[0] == "DaemonSet":
        return False
    template = side.workloads[key].template
    if template.pod_affinity.required or template.pod_affinity.preferred or template.preferred_node_terms:
        return False
    nodes, hosts = NodeFilter(side), side.state.pod_node[pods]
    eligible = np.logical_and.reduce([combine_filters(masks) for masks in nodes.filter_replacements(key, template)])
    has_capacity = FreeSlots(side.state).count(template)[0] > 0
    has_capacity[hosts] = True
    domains = nodes.names(level, eligible & has_capacity)
    dependencies = get_graph(side.state, side.placed.case.model).direct_dependencies(Vertex(*key))
    needs_majority = any(dependency.target.kind == GROUP for dependency in dependencies)
    fatal_loss = ceil(len(pods) / 2) if needs_majority else len(pods)
    fullest = max(Counter(nodes.domains[level][hosts].tolist()).values())
    return bool(domains) and ceil(len(pods) / len(domains)) < fatal_loss <= fullest


def order_by_properties(*clusters: Cluster) -> tuple[str, ...]:
    """Sort the nodes of *clusters* by everything but their names, which decide only between equivalent nodes."""
    versions, users = defaultdict[str, list[object]](list), defaultdict[str, list[str]](list)
    for side, cluster in enumerate(clusters):
        for node in cluster.nodes:
            versions[node.name].append((side, _properties(node)))
        for name, user in _node_users(cluster):
            users[name].append(user)
    return tuple(sorted(versions, key=lambda name: (repr(versions[name]), sorted(users[name]), name)))


def _properties(node: Node) -> tuple[object, ...]:
    names = node.name, node.labels.get(HOSTNAME)
    labels = sorted((key, str(value)) for key, value in node.labels.items() if value not in names)
    return zone_of(node), sorted(node.allocatable.items()), labels, node.taints, node.unschedulable, node.condition


def _node_users(cluster: Cluster) -> Iterator[tuple[str, str]]:
    """Yield (node name, object) for each pod that runs on a node, and each workload or PV that names one."""
    for pod in cluster.pods:
        if pod.node_name and pod.owner and pod.owner.kind != "Node":  # the name of a static pod contains its node's
            yield pod.node_name, pod.owner.name
    for workload in cluster.workloads:
        template = workload.template
        names = (template.node_name, template.node_selector.get(HOSTNAME), *_named_nodes(template.node_affinity))
        yield from ((name, workload.key) for name in names if name)
    for volume in cluster.volumes:
        yield from ((name, volume.name) for name in _named_nodes(volume.node_affinity))


def _named_nodes(selector: NodeSelector | None) -> Iterator[str]:
    for term in selector.terms if selector else ():
        for requirement in (*term.expressions, *term.fields):
            if requirement.key in NAME_KEYS:
                yield from requirement.values


def other_orders(order: Sequence[str], count: int) -> Iterator[tuple[str, ...]]:
    """Yield *count* rearrangements of *order*: its reverse, and then shuffles that depend only on its length."""
    if count:
        yield tuple(order[::-1])
    for seed in range(1, count):
        draws = Streams(seed).take("diff/node order").permutation(len(order))
        yield tuple(order[position] for position in draws)


def with_node_order(sides: ChangeInputs, order: tuple[str, ...]) -> ChangeInputs:
    """Return *sides* with a scheduler that gives ties to the first node in *order*.

    Unless they come from a snapshot, the nodes are also listed in that order, and draw their timings by position.
    """
    is_snapshot = any(pod.node_name for case in (sides.old, sides.new) for pod in case.cluster.pods)
    positions = {name: position for position, name in enumerate(order)}

    def reorder(case: Case) -> Case:
        case = replace(case, profile=replace(case.profile, node_order=order))
        if is_snapshot:
            return case
        ordered = sorted(case.cluster.nodes, key=lambda node: positions[node.name])
        nodes = tuple(replace(node, draw_name=str(positions[node.name])) for node in ordered)
        return replace(case, cluster=replace(case.cluster, nodes=nodes))

    return replace(sides, old=reorder(sides.old), new=reorder(sides.new))
