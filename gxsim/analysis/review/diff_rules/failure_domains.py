"""Decide which node and zone failures a change may have made worse."""

from collections.abc import Collection, Iterator, Sequence
from enum import IntEnum
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.core.failures import Failure, FailureKey, FailureKind
from gxsim.analysis.core.work_budget import DEFAULT_WORK, WorkBudget
from gxsim.analysis.review.base.change import Change
from gxsim.analysis.review.base.next_pod import FreeSlots
from gxsim.analysis.review.diff_rules.control_plane import control_plane_leader, control_plane_node_names
from gxsim.analysis.review.diff_rules.stranded_workloads import find_tight_failures, is_newly_stranding
from gxsim.analysis.review.findings import CONNECTION, Finding, Key
from gxsim.analysis.targets.judge import disruption_of
from gxsim.analysis.targets.suite import Suite
from gxsim.kube.state import PODS
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.node import zone_of
from gxsim.simulation.dependencies.graph import GROUP, Graph, Vertex

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE


class Suspicion(IntEnum):
    """The evidence that a change makes a failure worse. Higher values are simulated first."""

    NONE = 0  # the failure touches nothing that the change affects
    NEARBY = 1  # it does, but neither the graph nor rescheduling its pods shows more harm than before
    UNDECIDED = 2  # it may overload a workload or take down a new one, or the Model changes
    LONGER_OUTAGE = 3  # an edited workload may recover later, or harm others in ways that the graph does not show
    NEW_OUTAGE = 4  # on the graph, or because replacement pods no longer fit


class ChangeScope:
    """The objects that a change affects, and the failures that concern it.

    *findings* are those of the workload and network rules. *moved* are the workloads whose pods are added, removed or
    moved. *crowded* are the nodes whose failure leaves more pods Pending than before.

    Attributes
    ----------
    weakened
        The workloads that have a finding on more than their requests.
    related, affected
        The edited workloads and their redundant peers; and these together with the moved ones.
    """

    def __init__(self, change: Change, findings: Sequence[Finding], moved: Collection[Key], crowded: Collection[str]):
        self.change, self._crowded = change, crowded
        self.weakened = {key for finding in findings if finding.rule != "requests" for key in finding.workloads}
        self._cut_off = {key for finding in findings if finding.rule == CONNECTION for key in finding.workloads}
        edited = {key for finding in findings for key in finding.workloads}
        edited |= {key for key in moved if key in change.edits}
        edited |= {key for key in change.replaced if not change.is_only_restarted(key)}
        self.related = _find_related(change, edited)
        self.affected = self.related | {*moved}
        self.leader = control_plane_leader(change.new)
        self.keeps_leader = self.leader == control_plane_leader(change.restarted)
        self._affects_all = change.changes_nodes or change.changes_model or change.changes_load

    def rate_failures(self, suite: Suite) -> dict[FailureKey, Suspicion]:
        """Return the new side's nodes and zones whose failure may be worse than before, most likely first.

        A failure for which *suite* has targets is suspect as soon as it concerns the change.
        """
        if not (self.affected or self._crowded or self._affects_all):
            return {}
        sides = self.change.restarted, self.change.new
        has_zones = len({zone_of(node) for side in sides for node in side.state.nodes} - {""}) > 1
        ratings = {}
        for key, failure in sorted(self.change.new.failures.items()):
            is_targeted = suite.asks_about(disruption_of(key.kind))
            if (key.kind == NODE or has_zones) and (rating := self._rate(failure, is_targeted=is_targeted)):
                ratings[key] = max(rating, Suspicion.LONGER_OUTAGE) if is_targeted else rating
        return dict(sorted(ratings.items(), key=lambda entry: -entry[1]))

    def create_budget(self) -> WorkBudget:
        """Return the budget for both sides. Pods on nodes that no affected workload may use do not count against it."""
        pods = self.change.new.state.requested[:, PODS]
        return WorkBudget(DEFAULT_WORK * max(1, pods.sum()) / max(1, pods[self._usable_nodes].sum()))

    def _rate(self, failure: Failure, *, is_targeted: bool) -> Suspicion:
        change, screen, nodes = self.change, self.change.new.sweep.screen, failure.nodes
        is_leader = failure.key == (NODE, self.leader)
        if is_leader and self._changes_control_plane:
            return Suspicion.NEW_OUTAGE
        if (failure.kind == ZONE or failure.key in self._tight) and self._is_newly_stranding(failure):
            return Suspicion.NEW_OUTAGE
        if not (is_leader or self._usable_nodes[list(nodes)].any()):
            return Suspicion.NONE
        hit = {key for node in nodes for key in self._affected_on_node.get(node, ())}
        broken = screen.impact(nodes).broken if hit else frozenset()
        ratings = [self._rate_outage(failure, key, vertex) for key in hit for vertex in self._provides(key) & broken]
        if not self._cut_off.isdisjoint(hit):
            ratings.append(Suspicion.LONGER_OUTAGE)
        # Pods with ample places preempt nothing, and only measured usage can exceed the memory of their new node.
        may_differ = hit or self._affects_all or failure.key in self._tight or change.new.placed.case.model.usage
        if failure.kind == NODE and may_differ and screen.may_hide_outages(nodes):
            before = change.restarted.failures.get(failure.key)
            is_known = (
                hit.isdisjoint(self.related) and before and change.restarted.sweep.screen.may_hide_outages(before.nodes)
            )
            ratings.append(Suspicion.NEARBY if is_known else Suspicion.LONGER_OUTAGE)
        if (hit or self._affects_all) and screen.may_overload(nodes):
            ratings.append(Suspicion.UNDECIDED)
        if change.changes_model and screen.impact(nodes).broken:
            ratings.append(Suspicion.UNDECIDED)
        is_shared = self._affects_all or failure.kind == ZONE or is_leader or failure.name in self._crowded
        if is_shared or (hit and (is_targeted or change.new.sweep.prove(failure).is_unknown)):
            ratings.append(Suspicion.NEARBY)
        rating = max(ratings, default=Suspicion.NONE)
        if rating in (Suspicion.NEARBY, Suspicion.UNDECIDED) and self._is_newly_stranding(failure):
            return Suspicion.NEW_OUTAGE
        return rating

    def _is_newly_stranding(self, failure: Failure) -> bool:
        return is_newly_stranding(self.change.restarted, self.change.new, failure.key, self.related)

    def _rate_outage(self, failure: Failure, workload: Key, vertex: Vertex) -> Suspicion:
        """Rate a *failure* that takes down *vertex*, to which the affected *workload* contributes pods."""
        change = self.change
        if failure.kind == ZONE and change.new.find_fatal_failures(vertex)[0].kind == NODE:
            return Suspicion.NEARBY  # The node's failure stands for it.
        if vertex not in change.restarted.classifier.graph.vertices:
            return Suspicion.UNDECIDED
        if not any(key.kind in (NODE, failure.kind) for key in change.restarted.find_fatal_failures(vertex)):
            return Suspicion.NEW_OUTAGE
        is_only_resized = workload in change.edits and change.changes_only_resources(workload)
        if workload in self.related and (workload in self.weakened or not is_only_resized):
            return Suspicion.LONGER_OUTAGE
        return Suspicion.NEARBY

    def _provides(self, key: Key) -> set[Vertex]:
        """Return the workload *key*, its Services and its consensus groups."""
        graph, workload = self.change.new.classifier.graph, Vertex(*key)
        return {workload, *graph.services_selecting(workload), *_consensus_groups(graph, workload)}

    @cached_property
    def _affected_on_node(self) -> dict[int, set[Key]]:
        side, workloads = self.change.new, dict[int, set[Key]]()
        for key in (key for key in self.affected if key[0] != "DaemonSet"):
            for node in side.state.pod_node[side.pods.get(key, [])].tolist():
                workloads.setdefault(node, set()).add(key)
        return workloads

    @cached_property
    def _usable_nodes(self) -> NDArray[np.bool_]:
        """A mask of the nodes that the affected workloads use or may use."""
        side = self.change.new
        usable = np.full(len(side.state.nodes), self._affects_all or self.affected.isdisjoint(side.workloads))
        usable[list(self._affected_on_node)] = True
        slots = FreeSlots(side.state)
        for key in self.affected & side.workloads.keys():
            usable |= slots.find_eligible(side.workloads[key].template)
        return usable

    @cached_property
    def _tight(self) -> set[FailureKey]:
        """The node failures whose pods have few places to go, and fewer than before."""
        crowded = (FailureKey(NODE, name) for name in self._crowded)
        return {*find_tight_failures(self.change.restarted, self.change.new), *crowded}

    @property
    def _changes_control_plane(self) -> bool:
        old, new = map(control_plane_node_names, (self.change.old, self.change.new))
        return old != new or not self.keeps_leader


def _find_related(change: Change, edited: Collection[Key]) -> set[Key]:
    """Return the *edited* workloads, those behind edited Services or dependencies, and their redundant peers."""
    old, new = change.restarted, change.new
    related = {*edited, *_behind_edited_services(change)}
    if change.changes_model:
        related.update(_with_changed_dependencies(old.classifier.graph, new.classifier.graph))
    peers = _find_substitutes(new.classifier.graph, related) if related else set()
    if gone := related - new.workloads.keys():
        peers |= _find_substitutes(old.classifier.graph, gone)
    return related | peers


def _consensus_groups(graph: Graph, workload: Vertex) -> list[Vertex]:
    return [edge.target for edge in graph.direct_dependencies(workload) if edge.target.kind == GROUP]


def _find_substitutes(graph: Graph, workloads: Collection[Key]) -> set[Key]:
    """Return the workloads that give *workloads* redundancy in a Service, consensus group or dependency group."""
    vertices = [Vertex(*key) for key in workloads]
    quorums = (group for vertex in vertices for group in _consensus_groups(graph, vertex))
    substitutes = {member for group in quorums for member in graph.direct_dependents(group)}
    dependants = {*graph.with_dependents(vertices)}
    for edges in map(graph.direct_dependencies, dependants):
        groups = {edge.group for edge in edges if edge.group and edge.target in dependants}
        others = (edge.target for edge in edges if edge.group in groups and edge.target not in dependants)
        substitutes.update(vertex for other in others for vertex in graph.serving_closure(other))
    return {(vertex.kind, vertex.namespace, vertex.name) for vertex in substitutes if vertex in graph.workloads}


def _behind_edited_services(change: Change) -> Iterator[Key]:
    for side in (change.old, change.new):
        for service in side.state.cluster.services:
            if ("Service", service.namespace, service.name) in change.edits:
                yield from side.owning_workloads(service_pod_mask(side.state, service).nonzero()[0].tolist())


def _with_changed_dependencies(old: Graph, new: Graph) -> Iterator[Key]:
    """Yield the workloads whose dependencies differ between the sides, and those that they depend on."""
    before, after = (
        {
            (
                dependency.source,
                dependency.target,
                dependency.kind,
                dependency.group,
                dependency.enough,
                dependency.is_certain,
            )
            for dependency in graph.dependencies
        }
        for graph in (old, new)
    )
    for source in {source for source, *_ in before ^ after}:
        yield from (
            (vertex.kind, vertex.namespace, vertex.name)
            for vertex in new.serving_closure(source)
            if vertex in new.workloads
        )
