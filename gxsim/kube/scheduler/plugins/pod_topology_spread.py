"""PodTopologySpread: spread matching pods evenly over topology domains, as a filter and as a score."""

import math
from collections.abc import Hashable, Sequence
from dataclasses import replace
from functools import partial
from typing import NamedTuple, TypeGuard

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.scheduler.binding_log import BindingLog, Increment, PodTally, TallyGroup
from gxsim.kube.scheduler.nodes import Topology
from gxsim.kube.scheduler.plugin import (
    NODE_CHANGED,
    NODE_RESTRICTED,
    POD_ADDED,
    POD_REMOVED,
    BatchScore,
    Demand,
    FilterContext,
    Handle,
    PodFilter,
    PodScore,
)
from gxsim.kube.scheduler.plugins.node_affinity import required_nodes
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.scheduler.status import ALL, UNRESOLVABLE, UNSCHEDULABLE, FilterVerdict, Rejection, Rows
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.selection import get_service_lookup
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodTemplate, TopologySpreadConstraint
from gxsim.model.k8s.selectors import LabelSelector, Requirement
from gxsim.util.kernels.normalise import MAX_SCORE, bounds, inverted
from gxsim.util.kernels.spread import constraint_score, global_minimum, rounded

_MAX_PREPARED = 512

SpreadSelector = tuple[LabelSelector | None, bool]  # (constraint's selector, whether it matches the incoming pod)

_HASH = "pod-template-hash"
_SELECTING = ("ReplicationController", "ReplicaSet", "StatefulSet")
_PER_POD_LABELS = ("controller-revision-hash", "statefulset.kubernetes.io/pod-name", "apps.kubernetes.io/pod-index")


class DomainLayout(Struct, frozen=True, kw_only=True, eq=False):
    """The nodes and domains in which a constraint counts pods. Constraints with equal layouts share one."""

    topology: Topology
    domains: NDArray[np.bool_]  # (domains,) has an eligible node
    codes: NDArray[np.intp]  # (nodes,) counter index of each node, or -1 if it is not counted
    by_node: bool  # True if pods are counted per node rather than per domain.
    members: NDArray[np.intp]  # (domains,) one node of each domain
    slots: int  # Number of counters, including the spare one.

    def count_domains(self, nodes: NDArray[np.bool_]) -> int:
        """Count the domains that contain a node in the mask *nodes*. Nodes without the key form one extra domain."""
        topology = self.topology
        if self.by_node or topology.own:
            return int(np.count_nonzero(nodes))
        if topology.complete and np.count_nonzero(nodes[self.members]) == len(self.members):
            return len(self.members)
        is_present = np.zeros(topology.size + 1, bool)
        is_present[topology.codes[nodes]] = True
        return int(np.count_nonzero(is_present))


class SpreadRule(NamedTuple):
    """A topology spread constraint with its pod counts. ``selector`` replaces the one in ``rule``."""

    rule: TopologySpreadConstraint
    selector: LabelSelector | None
    matches_itself: bool
    layout: DomainLayout
    counts: NDArray[np.int64]  # (domains + 1,), with a spare last slot

    @property
    def resolved(self) -> TopologySpreadConstraint:
        """The constraint with its effective selector."""
        return replace(self.rule, selector=self.selector)

    @property
    def skew(self) -> int:
        """The pod count of the fullest eligible domain minus the global minimum."""
        counts, topology, domains = self.counts[:-1], self.layout.topology, self.layout.domains
        if self.layout.by_node:
            known = topology.codes >= 0
            counts = np.bincount(topology.codes[known], counts[known], topology.size).astype(np.int64)
        return int(counts[domains].max()) - global_minimum(counts, domains, self.rule.min_domains or 1)

    @property
    def counts_itself(self) -> bool:
        """True if the pods that have this constraint are counted by it."""
        return self.matches_itself and _counts_pods(self.selector)

    def crowding(
        self, counted: NDArray[np.bool_], rows: Rows, extra_pods: NDArray[np.int64] | int | None
    ) -> NDArray[np.float64]:
        """Return this constraint's part of the raw spread score for the node *rows*. Lower is better.

        It grows with the matching pods in the node's domain, and is 0 for a node without the topology key. *counted*
        masks the nodes being compared. *extra_pods* optionally adds that many copies of the incoming pod to each row
        first.
        """
        layout, topology = self.layout, self.layout.topology
        domains, max_skew = layout.count_domains(counted), self.rule.max_skew
        if extra_pods is not None and self.counts_itself:
            codes = layout.codes[rows] if layout.by_node else topology.codes[rows]
            part = constraint_score(self.counts[codes] + extra_pods * (layout.codes[rows] >= 0), domains, max_skew)
        else:
            per_domain = constraint_score(self.counts, domains, max_skew)
            part = per_domain[:-1][rows] if layout.by_node else per_domain.take(topology.codes[rows])
        if not topology.complete:
            part[topology.codes[rows] < 0] = 0.0
        return part


class SelectorCounts(PodTally):
    """Counts the non-terminating pods that match a selector, with one array in ``counts`` for each of *layouts*."""

    def __init__(
        self, journal: BindingLog, namespace: str, selector: LabelSelector | None, layouts: Sequence[DomainLayout]
    ):
        self._selector = selector
        self.counts = [np.zeros(layout.slots, np.int64) for layout in layouts]
        self._each = tuple([Increment(self.counts[index], layout.codes, 1) for index, layout in enumerate(layouts)])
        among = journal.signatures.for_selector(namespace, selector) if _counts_pods(selector) else []
        super().__init__(journal, among, staying=True)

    def increments(self, signature: int) -> tuple[Increment, ...]:
        return self._each if self._selector and self._selector.matches(self._templates[signature].labels) else ()


class SpreadState(TallyGroup):
    """A template's hard and soft spread constraints, with the tallies that maintain their counts.

    ``scored`` masks the nodes that take part in scoring, or is None if all do. A scored node must have the topology key
    of every soft constraint, except with the system default constraints.
    """

    def __init__(
        self,
        tallies: list[SelectorCounts],
        *,
        hard: list[SpreadRule],
        soft: list[SpreadRule],
        scored: NDArray[np.bool_] | None,
        has_all_keys: bool,
    ):
        super().__init__(tallies)
        self.hard, self.soft, self.scored, self.has_all_keys = hard, soft, scored, has_all_keys

    @property
    def filters(self) -> bool:
        return bool(self.hard) and not self.inert

    def raw(
        self, counted: NDArray[np.bool_], rows: Rows = ALL, extra_pods: NDArray[np.int64] | int | None = None
    ) -> NDArray[np.int64]:
        """Return the raw score of the node *rows*, summed over the soft constraints. See ``SpreadRule.crowding``."""
        total = self.soft[0].crowding(counted, rows, extra_pods)
        for constraint in self.soft[1:]:
            total += constraint.crowding(counted, rows, extra_pods)
        return rounded(total)


class PodTopologySpread(PodFilter, PodScore):
    name = "PodTopologySpread"
    weight = 2
    retry_on = frozenset({POD_ADDED, POD_REMOVED, NODE_CHANGED, NODE_RESTRICTED})  # A new taint can remove a domain.

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._bindings = handle.bindings
        self._profile = handle.profile
        self._layouts: dict[Hashable, tuple[tuple[DomainLayout, ...], NDArray[np.bool_] | None]] = {}
        self._distinct: dict[Hashable, DomainLayout] = {}
        # Keyed by (namespace, selector).
        self._selected: dict[Hashable, dict[tuple[DomainLayout, ...], SelectorCounts]] = {}
        # Helps StatefulSets, whose pods each have their own demand.
        self._last: tuple[Hashable, SpreadState] | None = None

    def forget(self) -> None:
        """Drop all cached layouts and tallies."""
        self._layouts.clear()
        self._distinct.clear()
        self._selected.clear()
        self._last = None

    def prepare(self, demand: Demand) -> SpreadState | None:
        """Return the spread constraints of *demand* with their pod counts per domain, or None if it has none.

        Constraints that count the same pods and domains share their counters.
        """
        selections = self._selections(demand)
        if not selections:
            return None
        if len(self._layouts) >= _MAX_PREPARED:
            self.forget()  # Demands keep the tallies that they still use.
        elif len(self._selected) >= _MAX_PREPARED:
            self._selected.clear()
        template = demand.template
        key = (demand.constraints, selections, template.namespace, template.topology_spread_constraints)
        if self._last is None or self._last[0] != key:
            self._last = key, self._spread(demand, selections)
        return self._last[1]

    def can_reject(self, demand: Demand) -> bool:
        return bool(demand.prepared[self.name].hard)

    def filter(self, demand: Demand, rows: Rows, situation: FilterContext) -> FilterVerdict | None:
        """Report the first hard constraint, in the pod's order, that each node violates."""
        spread: SpreadState = demand.prepared[self.name]
        if not spread.hard:
            return None
        missing = Rejection.of(self.name, UNRESOLVABLE, Constraint.TOPOLOGY_LABEL)
        uneven = Rejection.of(self.name, UNSCHEDULABLE, Constraint.TOPOLOGY_SPREAD)
        verdict = np.zeros(len(self._nodes.rank[rows]), np.int8)
        for constraint in reversed(spread.hard):
            codes = constraint.layout.topology.codes[rows]
            verdict[_exceeds_max_skew(constraint)[codes]] = 2
            verdict[codes < 0] = 1
        return FilterVerdict(verdict, (missing, uneven))

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | int | None:
        """Return scores from 0 to 100 over the *feasible* nodes, or None if there is no soft constraint."""
        spread: SpreadState = demand.prepared[self.name]
        if not spread.soft:
            return None
        if spread.has_all_keys and not spread.pods:
            return MAX_SCORE  # No pod matches yet, so all nodes are equal.
        counted = feasible if spread.scored is None else feasible & spread.scored
        if spread.scored is not None and not counted.any():
            return 0
        raw = spread.raw(counted)
        score = inverted(raw, *bounds(raw, counted))
        return score if spread.scored is None else score * spread.scored

    def pods_per_node(self, demand: Demand) -> float:
        """Return 0 (cannot be batched) if a DoNotSchedule constraint counts these pods themselves, otherwise inf."""
        spread: SpreadState = demand.prepared[self.name]
        return 0 if any(constraint.counts_itself for constraint in spread.hard) else math.inf

    def batch_scores(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[BatchScore, ...] | None:
        """Describe how each node's spread score changes as it receives identical pods of *demand*.

        Return an empty tuple if there is no ScheduleAnyway constraint. Return None if one counts these pods themselves
        in a domain of several nodes, such as a zone, so that they must be scheduled one by one.
        """
        spread: SpreadState = demand.prepared[self.name]
        if any(soft.counts_itself and soft.layout.topology.shared and not soft.layout.by_node for soft in spread.soft):
            return None
        counted = feasible if spread.scored is None else feasible & spread.scored
        return (BatchScore(counted, partial(spread.raw, counted), inverted),) if spread.soft else ()

    # ---- preparation -------------------------------------------------------------------------------------------

    def _selections(self, demand: Demand) -> tuple[SpreadSelector, ...]:
        """Return (label selector, whether it matches the pod itself) for each of the pod's spread constraints.

        A pod without constraints gets one pair for all default constraints, or none if they do not apply to it.
        """
        template = demand.template
        if template.topology_spread_constraints:
            selectors = [_resolve_selector(rule, template) for rule in template.topology_spread_constraints]
        elif self._profile.default_spread and (
            selector := _default_selector(self._nodes.state, template, demand.owner)
        ):
            selectors = [selector]
        else:
            return ()
        return tuple([(selector, selector is not None and selector.matches(template.labels)) for selector in selectors])

    def _spread(self, demand: Demand, selections: tuple[SpreadSelector, ...]) -> SpreadState:
        """Build the pod's hard and soft spread constraints, or the default ones, with their pod counters."""
        pod_rules = demand.template.topology_spread_constraints
        rules = pod_rules or self._profile.default_spread
        hard: list[SpreadRule] = []
        soft: list[SpreadRule] = []
        layouts, scored = self._build_layouts(demand)
        tallies, has_all_keys = [], True
        for index, (selector, matches_itself) in enumerate(selections):
            part = slice(index, index + 1) if pod_rules else slice(None)  # The default constraints share one selector.
            tallies.append(self._selected_by(demand.template.namespace, selector, layouts[part]))
            for rule, layout, counts in zip(rules[part], layouts[part], tallies[-1].counts, strict=True):
                (hard if _is_hard(rule) else soft).append(SpreadRule(rule, selector, matches_itself, layout, counts))
                has_all_keys &= layout.topology.complete
        return SpreadState(tallies, hard=hard, soft=soft, scored=scored, has_all_keys=has_all_keys)

    def _selected_by(
        self, namespace: str, selector: LabelSelector | None, layouts: tuple[DomainLayout, ...]
    ) -> SelectorCounts:
        """Return the shared per-domain counters of the pods in *namespace* that match *selector*."""
        known = self._selected.setdefault((namespace, selector), {})
        if layouts not in known:
            known[layouts] = SelectorCounts(self._bindings, namespace, selector, layouts)
        return known[layouts]

    def _build_layouts(self, demand: Demand) -> tuple[tuple[DomainLayout, ...], NDArray[np.bool_] | None]:
        """Return the nodes and domains that each constraint counts, and the mask of scored nodes (None for all).

        A node is eligible for the hard constraints only if it has all of their keys, and likewise for the soft ones.
        """
        pod_rules = demand.template.topology_spread_constraints
        shapes = [
            (r.topology_key, r.when_unsatisfiable, r.node_affinity_policy, r.node_taints_policy) for r in pod_rules
        ]
        key = (demand.constraints, *shapes)
        if key not in self._layouts:
            rules, lenient = pod_rules or self._profile.default_spread, not pod_rules and self._profile.system_spread
            for_hard = self._has_keys([rule for rule in rules if _is_hard(rule)])
            for_soft = self._has_keys([rule for rule in rules if not _is_hard(rule) and not lenient])
            layouts = [self._layout(rule, demand.template, for_hard if _is_hard(rule) else for_soft) for rule in rules]
            self._layouts[key] = tuple(layouts), None if for_soft.all() else for_soft
        return self._layouts[key]

    def _layout(self, rule: TopologySpreadConstraint, template: PodTemplate, keyed: NDArray[np.bool_]) -> DomainLayout:
        """Determine the nodes and domains in which *rule* counts pods, among the nodes in the mask *keyed*.

        A soft hostname constraint ignores inclusion policies.
        """
        nodes, topology = self._nodes, self._nodes.topology(rule.topology_key)
        by_node = not _is_hard(rule) and rule.topology_key == HOSTNAME
        codes = np.where(nodes.state.node_exists & keyed & self._included(rule, template), topology.codes, -1)
        domains, members = np.zeros(topology.size + 1, bool), np.zeros(topology.size + 1, np.intp)
        domains[codes], members[topology.codes] = True, nodes.rows
        layout = DomainLayout(
            topology=topology,
            domains=domains[:-1],
            codes=nodes.rows if by_node else codes,
            by_node=by_node,
            members=members[:-1],
            slots=(nodes.count if by_node else topology.size) + 1,
        )
        return self._distinct.setdefault((rule.topology_key, by_node, codes.tobytes()), layout)

    def _has_keys(self, rules: Sequence[TopologySpreadConstraint]) -> NDArray[np.bool_]:
        """Return a mask of the nodes that have a label for the topology key of every one of *rules*."""
        mask = np.ones(self._nodes.count, bool)
        for rule in rules:
            mask &= self._nodes.topology(rule.topology_key).codes >= 0
        return mask

    def _included(self, rule: TopologySpreadConstraint, template: PodTemplate) -> NDArray[np.bool_]:
        """Return a mask of the nodes that nodeAffinityPolicy and nodeTaintsPolicy include."""
        mask = np.ones(self._nodes.count, bool)
        if rule.node_affinity_policy == "Honor":
            required = required_nodes(self._nodes, template)
            if required is not None:
                mask &= required
        if rule.node_taints_policy == "Honor":
            taints = self._nodes.state.taints
            mask &= np.array([first_untolerated(t, template.tolerations) is None for t in taints], bool)
        return mask


def _is_hard(rule: TopologySpreadConstraint) -> bool:
    return rule.when_unsatisfiable == "DoNotSchedule"


def _counts_pods(selector: LabelSelector | None) -> TypeGuard[LabelSelector]:
    """Return True if pods are counted for *selector*. kube-scheduler counts none for an empty selector."""
    return selector is not None and bool(selector.requirements)


def _exceeds_max_skew(constraint: SpreadRule) -> NDArray[np.bool_]:
    """Return a mask of the domains in which one more pod would exceed maxSkew, with an unused last entry."""
    counts = constraint.counts
    rule = constraint.rule
    fewest = global_minimum(counts[:-1], constraint.layout.domains, rule.min_domains or 1)
    return counts + int(constraint.matches_itself) - fewest > rule.max_skew


def _resolve_selector(rule: TopologySpreadConstraint, template: PodTemplate) -> LabelSelector | None:
    """Return the constraint's selector with ``matchLabelKeys`` merged in, ignoring keys that the pod lacks."""
    label_matches = tuple(
        Requirement(key, "In", (template.labels[key],)) for key in rule.match_label_keys if key in template.labels
    )
    if not label_matches:
        return rule.selector
    return LabelSelector(label_matches + (rule.selector.requirements if rule.selector else ()))


def _default_selector(state: ClusterState, template: PodTemplate, owner: int) -> LabelSelector | None:
    """Combine the selectors of the pod's Services and its controller, or return None if there are none."""
    requirements: list[Requirement] = []
    for service in get_service_lookup(state).find_selecting(template):
        if service.selector is not None:
            requirements += service.selector.requirements
    if owner != NO_OWNER:
        requirements += _controller_requirements(state.owners[owner], template)
    return LabelSelector(tuple(dict.fromkeys(requirements))) if requirements else None


def _controller_requirements(owner: Owner, template: PodTemplate) -> tuple[Requirement, ...]:
    """Return the controller's selector requirements, including the template hash for a Deployment."""
    if owner.kind not in _SELECTING:
        return ()
    if owner.workload.selector is None:
        return _inferred_requirements(owner)
    requirements = owner.workload.selector.requirements
    if owner.workload.kind == "Deployment" and _HASH in template.labels:
        return (*requirements, Requirement(_HASH, "In", (template.labels[_HASH],)))
    return requirements


def _inferred_requirements(owner: Owner) -> tuple[Requirement, ...]:
    """Approximate the selector of a controller that is missing from the input by its pods' shared labels.

    kube-scheduler ignores controllers of other kinds (DefaultSelector in kubernetes
    pkg/scheduler/framework/plugins/helper/spread.go).
    """
    reference = owner.workload.owner
    if reference is None or reference.kind not in _SELECTING:
        return ()
    labels = owner.template.labels.items()
    return tuple(Requirement(name, "In", (value,)) for name, value in labels if name not in _PER_POD_LABELS)
