"""Decide which node and zone failures a change may have made worse.

A change can act on a failure through the dependency graph, through capacity, through memory or CPU usage, or through
the behaviour of the pods that it edits. A failure needs no simulation only if each of these is ruled out.

The rules of ``diff`` compare a change with a plain restart, and rate failures to spend a budget on them. Recovery
targets compare it with the cluster as it was, and have no budget, so they need the proof in ``edit_reach``.
"""

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Sequence, Set
from enum import IntEnum
from functools import cached_property
from operator import attrgetter

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.failures import Failure, FailureKey, FailureKind
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK, WORK_PER_PENDING_POD, WorkBudget
from gxsim.analysis.fit.outcomes import nodes_out_of_memory
from gxsim.analysis.fit.utilisation.meter import has_requests
from gxsim.commands.changes.diff.rules.control_plane import control_plane_leader, control_plane_node_names
from gxsim.commands.changes.diff.rules.edit_reach import find_edited_applications
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import FreeSlots
from gxsim.commands.changes.review.base.shortfalls import Shortfall
from gxsim.commands.changes.review.findings import CONNECTION, Finding, Key
from gxsim.kube.state import PODS
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.k8s.node import zone_of
from gxsim.model.k8s.pod import PodTemplate
from gxsim.simulation.dependencies.graph import GROUP, Graph, Vertex

NODE, ZONE = FailureKind.NODE, FailureKind.ZONE
# Assumed: once this many pods are Pending, the scheduling order alone changes their total requests by one share, and
# moves another between priorities. Zone failures of a production-shaped cluster of 50 nodes show 0.3% and 2%.
MIN_COMPETING_PODS = 20
SHORTAGE_NOISE, PRIORITY_NOISE = 0.02, 0.05


class Suspicion(IntEnum):
    """The evidence that a change makes a failure worse. Higher values are simulated first."""

    NONE = 0  # the failure touches nothing that the change affects
    NEARBY = 1  # it does, but every way in which the change could add harm is ruled out
    UNDECIDED = 2  # it may overload a workload or take down a new one, or the Model changes
    LONGER_OUTAGE = 3  # an edited workload may recover later, or there may be harm that the graph does not show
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

    def __init__(
        self, change: ReviewedChange, findings: Sequence[Finding], moved: Collection[Key], crowded: Collection[str]
    ):
        self.change, self._crowded = change, crowded
        self.weakened = {key for finding in findings if finding.rule != "requests" for key in finding.workloads}
        self._cut_off = {key for finding in findings if finding.rule == CONNECTION for key in finding.workloads}
        edited = {key for finding in findings for key in finding.workloads}
        edited |= {key for key in moved if key in change.edits}
        edited |= {key for key in change.replaced if not change.is_only_restarted(key)}
        self.related = _find_related(change, edited)
        self.affected = self.related | {*moved}
        self._affects_all = change.changes_nodes or change.changes_model or change.changes_load

    @cached_property
    def shortages(self) -> ShortageComparison:
        return ShortageComparison(self.change.restarted, self.change.new, self.related)

    @cached_property
    def leader(self) -> str:
        return control_plane_leader(self.change.new)

    @cached_property
    def keeps_leader(self) -> bool:
        return self.leader == control_plane_leader(self.change.restarted)

    @cached_property
    def applications(self) -> set[Key] | None:
        """The edited and related workloads, or None unless the change edits only applications."""
        edited = None if self._affects_all else find_edited_applications(self.change)
        return None if edited is None else edited | self.related

    def rate_failures(self) -> dict[FailureKey, Suspicion]:
        """Return the new side's nodes and zones whose failure may be worse than before, most likely first."""
        if not (self.affected or self._crowded or self._affects_all):
            return {}
        sides = self.change.restarted, self.change.new
        has_zones = len({zone_of(node) for side in sides for node in side.state.nodes} - {""}) > 1
        ratings = {}
        for key, failure in sorted(self.change.new.failures.items()):
            if (key.kind == NODE or has_zones) and (rating := self._rate(failure)):
                ratings[key] = rating
        return dict(sorted(ratings.items(), key=lambda entry: -entry[1]))

    def create_budget(self) -> WorkBudget:
        """Return the budget for both sides. Pods on nodes that no affected workload may use do not count against it."""
        pods = self.change.new.state.requested[:, PODS]
        return WorkBudget(DEFAULT_WORK * max(1, int(pods.sum())) / max(1, int(pods[self._usable_nodes].sum())))

    def estimate_work(self, key: FailureKey) -> int:
        """Estimate the work of simulating the failure *key* on both sides."""
        side = self.change.new
        pending = len(side.shortage_after(key).pending) if key.kind == ZONE else 0
        return 2 * (side.sweep.estimate_work(side.failures[key]) + WORK_PER_PENDING_POD * pending)

    def _rate(self, failure: Failure) -> Suspicion:
        key, nodes = failure.key, failure.nodes
        is_leader = key == (NODE, self.leader)
        if is_leader and self._changes_control_plane:
            return Suspicion.NEW_OUTAGE
        if (failure.kind == ZONE or key in self._tight) and self.shortages.is_newly_stranding(key):
            return Suspicion.NEW_OUTAGE
        hit = {workload for node in nodes for workload in self._affected_on_node.get(node, ())}
        ratings = [*self._rate_outages(failure, hit)]
        if is_leader or self._usable_nodes[list(nodes)].any():
            ratings += self._rate_hidden_harm(failure, hit)
            is_shared = self._affects_all or failure.kind == ZONE or is_leader or failure.name in self._crowded
            if is_shared or (hit and self.change.new.sweep.prove(failure).is_unknown):
                ratings.append(Suspicion.NEARBY)
        if self._may_slow_callers and self.change.new.sweep.screen.may_overload(nodes):
            ratings.append(Suspicion.UNDECIDED)
        rating = max(ratings, default=Suspicion.NONE)
        if rating in (Suspicion.NEARBY, Suspicion.UNDECIDED) and self.shortages.is_newly_stranding(key):
            return Suspicion.NEW_OUTAGE
        if rating and self._may_wait_longer(failure):
            return max(rating, Suspicion.LONGER_OUTAGE)
        if rating is Suspicion.UNDECIDED and (failure.kind == ZONE or not hit.isdisjoint(self.related)):
            return Suspicion.LONGER_OUTAGE  # These are few, and routine changes would otherwise be UNKNOWN.
        return rating

    @cached_property
    def _may_slow_callers(self) -> bool:
        """True if an edited workload is on a request path, where workers or connections elsewhere wait for it."""
        model, graph = self.change.new.placed.case.model, self.change.new.classifier.graph
        if not (has_requests(model) and any(station.holds or station.pool for station in model.stations)):
            return False
        steps = {step for path in model.paths if path.share for step in path.steps}
        return any(service.key in steps for key in self.related for service in graph.services_selecting(Vertex(*key)))

    def _rate_outages(self, failure: Failure, hit: set[Key]) -> Iterator[Suspicion]:
        """Rate what *failure* takes down on the graph. The affected workloads that lose pods are *hit*."""
        old, new = self.change.restarted, self.change.new
        if not (hit or self._reconfigured or self.change.changes_model):
            return
        impact = new.sweep.screen.impact(failure.nodes)
        if self.change.changes_model and impact.broken:
            yield Suspicion.UNDECIDED
        for workload in self._reconfigured:
            if self._provides(workload) & impact.failed:
                yield Suspicion.LONGER_OUTAGE
        for vertex in {vertex for workload in hit for vertex in self._provides(workload) & impact.broken}:
            if vertex not in old.classifier.graph.vertices:
                # A new object gets one finding, and that is on a node failure if one takes it down.
                is_reported = failure.kind == ZONE and new.find_fatal_failures(vertex)[0].kind == NODE
                yield Suspicion.NEARBY if is_reported else Suspicion.UNDECIDED
                continue
            was_fatal = self._was_fatal(failure, vertex, is_certain=vertex in impact.failed)
            yield Suspicion.NEARBY if was_fatal else Suspicion.NEW_OUTAGE

    def _was_fatal(self, failure: Failure, vertex: Vertex, *, is_certain: bool) -> bool:
        """Return True if a failure no larger than *failure* took down *vertex* or, unless *is_certain*, may have."""
        old = self.change.restarted
        comparable = (other for other in old.failures.values() if other.kind in (NODE, failure.kind))
        likeliest_first = sorted(comparable, key=lambda other: (other.key != failure.key, other.kind == NODE))
        impacts = (old.sweep.screen.impact(other.nodes) for other in likeliest_first)
        return any(vertex in (impact.failed if is_certain else impact.broken) for impact in impacts)

    def _rate_hidden_harm(self, failure: Failure, hit: set[Key]) -> Iterator[Suspicion]:
        """Rate the harm that neither the graph nor the requests of rescheduled pods would show."""
        old, screen, nodes = self.change.restarted, self.change.new.sweep.screen, failure.nodes
        is_edited, is_zone = not hit.isdisjoint(self.related), failure.kind == ZONE
        loses_state = any(screen.may_lose_state(nodes, Vertex(*key)) for key in hit & self._reconfigured)
        if loses_state or not self._cut_off.isdisjoint(hit):
            yield Suspicion.LONGER_OUTAGE
        if (hit or is_zone or self._affects_all) and screen.may_overload(nodes):
            yield Suspicion.UNDECIDED
        may_exhaust_memory = screen.may_exhaust_memory(nodes)
        if may_exhaust_memory and (is_zone or self._overfills_affected_node(failure)):
            yield Suspicion.LONGER_OUTAGE
        if is_zone:
            if self._affects_all or screen.may_starve_jobs(nodes) or (hit and screen.has_unequal_replicas(nodes)):
                yield Suspicion.UNDECIDED
            return
        may_differ = hit or self._affects_all or failure.key in self._tight or may_exhaust_memory
        if may_differ and screen.may_hide_outages(nodes):
            before = old.failures.get(failure.key)
            if is_edited or not (before and old.sweep.screen.may_hide_outages(before.nodes)):
                yield Suspicion.LONGER_OUTAGE
            else:
                yield Suspicion.UNDECIDED if self.change.changes_model else Suspicion.NEARBY

    def _overfills_affected_node(self, failure: Failure) -> bool:
        """Return True if rescheduling exhausts the memory of a node that has affected pods, or that had enough."""
        old, new = self.change.restarted, self.change.new
        after = _find_overfilled_nodes(new, failure.name)
        if any(new.state.node_index[name] in self._affected_on_node for name in after):
            return True
        return bool(after and after - _find_overfilled_nodes(old, failure.name))

    def _may_wait_longer(self, failure: Failure) -> bool:
        """Return True if an edited workload is down for lack of capacity, and may recover differently than before.

        Its size alone matters only to node pools, which may have no node that is large enough.
        """
        edited = self.related if self.change.new.state.cluster.node_pools else self._reconfigured
        shortfalls = self.change.new.shortage_after(failure.key).workloads if edited else {}
        return any(shortfalls.get(key, Shortfall.NONE) >= Shortfall.DELAYED for key in edited)

    @cached_property
    def _reconfigured(self) -> set[Key]:
        """The related workloads whose pods may be evicted, start or recover differently than before."""
        change = self.change
        present = self.related & change.new.workloads.keys()
        kept = {key for key in present if change.old_key(key) in change.old.workloads}
        resized = {key for key in kept - self.weakened if key in change.edits and change.changes_only_resources(key)}
        return {key for key in kept - resized if key[0] != "DaemonSet"}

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


def _find_overfilled_nodes(side: ClusterView, failed_node: str) -> set[str]:
    """Name the nodes that lack memory once they take the pods of *failed_node*."""
    if failed_node not in side.state.node_index:
        return set()
    rescheduling = side.fail_nodes((side.state.node_index[failed_node],))
    return set(nodes_out_of_memory(rescheduling, side.placed.case.model) or ())


def _find_related(change: ReviewedChange, edited: Collection[Key]) -> set[Key]:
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
    return {vertex for vertex in substitutes if vertex in graph.workloads}


def _behind_edited_services(change: ReviewedChange) -> Iterator[Key]:
    for side in (change.old, change.new):
        for service in side.state.cluster.services:
            if ("Service", service.namespace, service.name) in change.edits:
                yield from side.owning_workloads(service_pod_mask(side.state, service).nonzero()[0].tolist())


def _with_changed_dependencies(old: Graph, new: Graph) -> Iterator[Key]:
    """Yield the workloads whose dependencies differ between the sides, and those that they depend on."""
    identify = attrgetter("source", "target", "kind", "group", "enough", "is_certain")
    changed = set(map(identify, old.dependencies)) ^ set(map(identify, new.dependencies))
    for source in {source for source, *_ in changed}:
        yield from (vertex for vertex in new.serving_closure(source) if vertex in new.workloads)


class ShortageComparison:
    """Compares what failures leave without capacity in *old* and in *new*. The change concerns the *edited* workloads.

    ``already_short`` collects the failures with a new victim that the old shortage explains.
    """

    def __init__(self, old: ClusterView, new: ClusterView, edited: Set[Key]):
        self._old, self._new, self._edited, self._slots = old, new, edited, FreeSlots(new.state)
        self.already_short = set[FailureKey]()

    def is_newly_stranding(self, key: FailureKey) -> bool:
        """Return True if the failure *key* leaves a workload shorter of pods than before.

        Unedited workloads do not count if they only trade places with others, or were at the same risk before.
        """
        if not (after := self._new.shortage_after(key).workloads):
            return False
        before = self._old.shortage_after(key).workloads
        for level in sorted(set(after.values())):
            was, now = ({workload for workload in side if side[workload] >= level} for side in (before, after))
            if (victims := now - was) & self._edited:
                return True
            if is_trade_of_victims(was - self._edited, now - self._edited):
                continue
            for victim in sorted(victims):
                if not self.was_at_risk(key, victim, only_waits=after[victim] is Shortfall.DELAYED):
                    return True
        return False

    def was_at_risk(self, key: FailureKey, workload: Key, *, only_waits: bool = False) -> bool:
        """Return True if another scheduling order could have made *workload* a victim of the failure *key* before.

        The failure must already leave many pods Pending that compete for its nodes, and hardly more now. Unless it
        *only_waits* for the pods that it preempts, some of them must have at least its priority.
        """
        if workload in self._edited or workload not in self._new.workloads:
            return False
        template = self._new.workloads[workload].template
        before = self._find_competitors(self._old, key, template)
        if len(before) < MIN_COMPETING_PODS:
            return False
        after, shortage = self._find_competitors(self._new, key, template), _sum_requests(before, template)
        if (_sum_requests(after, template) > (1 + SHORTAGE_NOISE) * shortage).any():
            return False
        was, now = (
            [pod for pod in pods if only_waits or pod.priority >= template.priority] for pods in (before, after)
        )
        if not was or (_sum_requests(now, template) - _sum_requests(was, template) > PRIORITY_NOISE * shortage).any():
            return False
        self.already_short.add(key)
        return True

    def _find_competitors(self, side: ClusterView, key: FailureKey, template: PodTemplate) -> list[PodTemplate]:
        """List the pods that the failure *key* leaves Pending although they may use every node that *template* may."""
        eligible = self._slots.find_eligible(template)
        return [pod for pod in side.shortage_after(key).pending if self._slots.find_eligible(pod)[eligible].all()]


def _sum_requests(pods: list[PodTemplate], like: PodTemplate) -> NDArray[np.int64]:
    """Sum what *pods* request of each resource that *like* requests. If that is none, count them."""
    names = [name for name, amount in like.requests.items() if amount]
    return np.array([sum(pod.requests.get(name, 0) for pod in pods) for name in names] or [len(pods)], np.int64)


def is_trade_of_victims(before: Set[Hashable], after: Set[Hashable]) -> bool:
    """Return True if the scheduling order can explain the new victims. It is assumed to trade one for up to two."""
    return 0 < len(after - before) <= 2 * len(before - after)


def find_tight_failures(old: ClusterView, new: ClusterView) -> Iterator[FailureKey]:
    """Yield the node failures that displace pods of a workload of which fewer extra pods fit than before.

    A node counts if fewer fit elsewhere than it has pods in all, and these are half the workload or can preempt.
    """
    state, before, after = new.state, FreeSlots(old.state), FreeSlots(new.state)
    pods_on = state.requested[:, PODS].tolist()
    lowest = min((template.priority for template in state.templates), default=0)
    for key, pods in new.pods.items():
        if not pods or key[0] == "DaemonSet":
            continue
        template, nodes = state.template_of(pods[-1]), state.pod_node[pods].tolist()
        slots, total = after.count(template)
        if total >= before.count(old.workloads[key].template if key in old.workloads else template)[1]:
            continue
        for node, count in Counter(nodes).items():
            if total - slots[node] < pods_on[node] and (2 * count >= len(pods) or template.priority > lowest):
                yield FailureKey(FailureKind.NODE, state.nodes[node].name)
