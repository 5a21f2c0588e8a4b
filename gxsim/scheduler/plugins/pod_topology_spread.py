"""PodTopologySpread: matching pods spread evenly over topology domains, as a filter and as a score."""

import math
from collections.abc import Hashable, Sequence
from dataclasses import dataclass, replace
from functools import partial
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kernels.normalise import MAX_SCORE, bounds, inverted
from gxsim.kernels.spread import crowding, global_minimum, rounded
from gxsim.model.node import HOSTNAME
from gxsim.model.pod import PodTemplate, TopologySpreadConstraint
from gxsim.model.selectors import LabelSelector, Requirement
from gxsim.scheduler.demand import Demand, PodCounts, Situation
from gxsim.scheduler.nodes import Topology
from gxsim.scheduler.plugin import NODE_CHANGED, POD_ADDED, POD_REMOVED, Handle, Outlook, PodFilter, PodScore
from gxsim.scheduler.plugins.default_selector import default_selector
from gxsim.scheduler.plugins.node_affinity import required_nodes
from gxsim.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.scheduler.requested_resources import Addend, RequestedResources, Tally
from gxsim.scheduler.status import ALL, UNRESOLVABLE, UNSCHEDULABLE, Refusal, Rows, Verdict
from gxsim.state import NO_OWNER

_MAX_PREPARED = 512
_MISMATCH = "node(s) didn't match pod topology spread constraints"

Rule = tuple[TopologySpreadConstraint, LabelSelector | None]  # with the selector that counts in place of its own


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Layout:
    """Where a constraint counts pods, whatever it selects; all workloads with the same rules about nodes share it."""

    topology: Topology
    domains: NDArray[np.bool_]  # (size,) True for those with an eligible node
    codes: NDArray[np.intp]  # (nodes,) where the pods of each node count; −1 for nowhere
    by_node: bool  # whether that is the node itself, not its domain
    members: NDArray[np.intp]  # (size,) a node of each domain

    def domains_of(self, nodes: NDArray[np.bool_]) -> int:
        """How many domains have one of *nodes*; those without the key are one domain more."""
        topology = self.topology
        if self.by_node or topology.own:
            return int(np.count_nonzero(nodes))
        if topology.complete and np.count_nonzero(nodes[self.members]) == topology.size:
            return topology.size
        there = np.zeros(topology.size + 1, bool)
        there[topology.codes[nodes]] = True
        return int(np.count_nonzero(there))


class MatchingPods(Tally):
    """Pods of one namespace that a selector matches, per domain; pods being deleted are left out."""

    def __init__(
        self, requested_resources: RequestedResources, namespace: str, selector: LabelSelector | None, layout: Layout
    ):
        self._selector = selector or LabelSelector()
        size = len(layout.codes) if layout.by_node else layout.topology.size
        self.counts = np.zeros(size + 1, np.int64)  # (domains + 1,) last: the spare slot
        self._addends_of_match = (Addend(self.counts, layout.codes, 1),)
        # The real one counts nothing for an empty selector, although it matches the pod itself.
        among = requested_resources.signatures.for_selector(namespace, self._selector)
        super().__init__(requested_resources, among if self._selector.requirements else (), staying=True)

    def addends(self, other: PodTemplate) -> tuple[Addend, ...]:
        return self._addends_of_match if self._selector.matches(other.labels) else ()


class Constraint(NamedTuple):
    """A *rule* over the nodes of a cluster, with the pods that *selector* matches in place of the rule's own."""

    rule: TopologySpreadConstraint
    selector: LabelSelector | None
    layout: Layout
    pods: MatchingPods
    matches_itself: bool

    @property
    def resolved(self) -> TopologySpreadConstraint:
        """The rule with the selector that counts."""
        return replace(self.rule, selector=self.selector)

    @property
    def skew(self) -> int:
        """Matching pods of the fullest domain with an eligible node, less the global minimum."""
        counts, topology, domains = self.pods.counts[:-1], self.layout.topology, self.layout.domains
        if self.layout.by_node:
            known = topology.codes >= 0
            counts = np.bincount(topology.codes[known], counts[known], topology.size).astype(np.int64)
        return int(counts[domains].max()) - global_minimum(counts, domains, self.rule.min_domains or 1)

    @property
    def counts_itself(self) -> bool:
        """Whether the pods that have this constraint add to its counts."""
        return self.matches_itself and self.selector is not None and bool(self.selector.requirements)

    def crowding(self, domains: int, rows: Rows, further: NDArray[np.int64] | int | None) -> NDArray[np.float64]:
        """(rows,) its part of the raw score, after *further* pods on each node if that is given."""
        layout, topology, counts = self.layout, self.layout.topology, self.pods.counts
        matching = (counts[:-1] if layout.by_node else topology.spread_out(counts))[rows]
        if further is not None and self.counts_itself:
            matching = matching + further * (layout.codes[rows] >= 0)
        part = crowding(matching, domains, self.rule.max_skew)
        if not topology.complete:
            part[topology.codes[rows] < 0] = 0.0
        return part


class Spread(PodCounts):
    """A template's constraints; ``scored`` (nodes,) is True where a node takes part in the score, None if all do.

    Such a node has every key that a soft constraint names; with the default constraints of the system it needs none.
    """

    def __init__(self, hard: Sequence[Constraint], soft: Sequence[Constraint], scored: NDArray[np.bool_] | None):
        self.hard, self.soft, self.scored = hard, soft, scored
        self._tallies = list(dict.fromkeys([constraint.pods for constraint in (*hard, *soft)]))
        self._is_complete = all(constraint.layout.topology.complete for constraint in soft)

    @property
    def inert(self) -> bool:
        return all(pods.inert for pods in self._tallies)

    @property
    def is_even(self) -> bool:
        """Whether all nodes have the same raw score, as for the first pod of a workload."""
        return self._is_complete and not any(pods.pods for pods in self._tallies)

    def catch_up(self) -> None:
        for pods in self._tallies:
            pods.catch_up()

    def suppose(self, signature: int, node: int, sign: int) -> None:
        for pods in self._tallies:
            pods.suppose(signature, node, sign)

    def raw(
        self, counted: NDArray[np.bool_], rows: Rows = ALL, further: NDArray[np.int64] | int | None = None
    ) -> NDArray[np.int64]:
        """(rows,) the raw score where the *counted* nodes are compared; arguments as of ``Constraint.crowding``."""
        total, *parts = [soft.crowding(soft.layout.domains_of(counted), rows, further) for soft in self.soft]
        for part in parts:
            total += part
        return rounded(total)


class PodTopologySpread(PodFilter, PodScore):
    name = "PodTopologySpread"
    weight = 2
    retry_on = frozenset({POD_ADDED, POD_REMOVED, NODE_CHANGED})

    def __init__(self, handle: Handle):
        self._nodes = handle.nodes
        self._requested_resources = handle.requested_resources
        self._profile = handle.profile
        self._layouts: dict[Hashable, Layout] = {}
        self._tallies: dict[tuple[str, LabelSelector | None, Layout], MatchingPods] = {}
        self._prepared: dict[Hashable, Spread | None] = {}
        self._best = np.full(self._nodes.count, MAX_SCORE)

    def forget(self) -> None:
        """Drop what was counted."""
        self._layouts.clear()
        self._tallies.clear()
        self._prepared.clear()

    def prepare(self, demand: Demand) -> Spread | None:
        """The constraints of *demand*, shared by all that differ in size only."""
        rules = demand.template.topology_spread_constraints
        key = (rules, demand.signature, demand.constraints, NO_OWNER if rules else demand.owner)
        if key in self._prepared:
            return self._prepared[key]
        if len(self._prepared) >= _MAX_PREPARED:
            self.forget()  # those in use live on in their demands
        spread = self._prepared[key] = self._prepare(demand)
        return spread

    def _prepare(self, demand: Demand) -> Spread | None:
        rules = self._rules(demand)
        if not rules:
            return None
        lenient = not demand.template.topology_spread_constraints and self._profile.system_spread
        hard = [pair for pair in rules if pair[0].when_unsatisfiable == "DoNotSchedule"]
        soft = [pair for pair in rules if pair[0].when_unsatisfiable == "ScheduleAnyway"]
        hard_keys, soft_keys = self._partial_keys(hard), () if lenient else self._partial_keys(soft)
        return Spread(
            hard=[self._constraint(demand, rule, selector, hard_keys) for rule, selector in hard],
            soft=[self._constraint(demand, rule, selector, soft_keys) for rule, selector in soft],
            scored=self._has_keys(soft_keys) if soft_keys else None,
        )

    def refuse(self, demand: Demand, rows: Rows, situation: Situation) -> Verdict | None:
        """The first constraint, in the pod's order, that a node breaks."""
        spread: Spread = demand.prepared[self.name]
        if not spread.hard:
            return None
        missing = Refusal(self.name, UNRESOLVABLE, (f"{_MISMATCH} (missing required label)",))
        uneven = Refusal(self.name, UNSCHEDULABLE, (_MISMATCH,))
        verdict = np.zeros(len(self._nodes.rank[rows]), np.int8)
        for constraint in reversed(spread.hard):
            codes = constraint.layout.topology.codes[rows]
            verdict[_too_many(constraint)[codes]] = 2
            verdict[codes < 0] = 1
        return Verdict(verdict, (missing, uneven))

    def score(self, demand: Demand, feasible: NDArray[np.bool_]) -> NDArray[np.int64] | None:
        """(nodes,) 0..100 over the feasible nodes; None without a soft constraint."""
        spread: Spread = demand.prepared[self.name]
        if not spread.soft:
            return None
        if spread.is_even:
            return self._best
        counted = feasible if spread.scored is None else feasible & spread.scored
        if spread.scored is not None and not counted.any():
            return np.zeros(self._nodes.count, np.int64)
        raw = spread.raw(counted)
        score = inverted(raw, *bounds(raw, counted))
        return score if spread.scored is None else score * spread.scored

    def pods_per_node(self, demand: Demand) -> float:
        spread: Spread = demand.prepared[self.name]
        return 0 if any(constraint.counts_itself for constraint in spread.hard) else math.inf

    def outlooks(self, demand: Demand, feasible: NDArray[np.bool_]) -> tuple[Outlook, ...] | None:
        spread: Spread = demand.prepared[self.name]
        if any(soft.counts_itself and soft.layout.topology.shared and not soft.layout.by_node for soft in spread.soft):
            return None
        counted = feasible if spread.scored is None else feasible & spread.scored
        return (Outlook(counted, partial(spread.raw, counted), inverted),) if spread.soft else ()

    # ---- preparation -------------------------------------------------------------------------------------------

    def _rules(self, demand: Demand) -> list[Rule]:
        """The pod's own constraints with their label keys resolved, or the defaults for its controller's pods."""
        template = demand.template
        if template.topology_spread_constraints:
            return [(rule, _resolved(rule, template)) for rule in template.topology_spread_constraints]
        if not self._profile.default_spread:
            return []
        selector = default_selector(self._nodes.state, template, demand.owner)
        return [] if selector is None else [(rule, selector) for rule in self._profile.default_spread]

    def _constraint(
        self, demand: Demand, rule: TopologySpreadConstraint, selector: LabelSelector | None, keys: tuple[str, ...]
    ) -> Constraint:
        """*rule* on the nodes that have all *keys*."""
        template, layout = demand.template, self._layout(demand, rule, keys)
        pods = self._tallies.get(key := (template.namespace, selector, layout))
        if pods is None:
            pods = self._tallies[key] = MatchingPods(self._requested_resources, *key)
        return Constraint(rule, selector, layout, pods, selector is not None and selector.matches(template.labels))

    def _layout(self, demand: Demand, rule: TopologySpreadConstraint, keys: tuple[str, ...]) -> Layout:
        """A soft constraint on hostnames counts on the node itself, whatever the policies say."""
        by_node = rule.when_unsatisfiable == "ScheduleAnyway" and rule.topology_key == HOSTNAME
        key = (demand.constraints, rule.topology_key, rule.node_affinity_policy, rule.node_taints_policy, by_node, keys)
        if key not in self._layouts:
            nodes, topology = self._nodes, self._nodes.topology(rule.topology_key)
            eligible = nodes.state.node_exists & self._has_keys(keys) & self._included(rule, demand.template)
            codes = np.where(eligible, topology.codes, -1)
            domains, members = np.zeros(topology.size + 1, bool), np.zeros(topology.size + 1, np.intp)
            domains[codes], members[topology.codes] = True, nodes.rows
            self._layouts[key] = Layout(
                topology=topology,
                domains=domains[:-1],
                codes=nodes.rows if by_node else codes,
                by_node=by_node,
                members=members[:-1],
            )
        return self._layouts[key]

    def _partial_keys(self, rules: Sequence[Rule]) -> tuple[str, ...]:
        """The topology keys of *rules* that some node lacks."""
        return tuple([rule.topology_key for rule, _ in rules if not self._nodes.topology(rule.topology_key).complete])

    def _has_keys(self, keys: Sequence[str]) -> NDArray[np.bool_]:
        mask = np.ones(self._nodes.count, bool)
        for key in keys:
            mask &= self._nodes.topology(key).codes >= 0
        return mask

    def _included(self, rule: TopologySpreadConstraint, template: PodTemplate) -> NDArray[np.bool_]:
        """(nodes,) True where the inclusion policies let a node count."""
        mask = np.ones(self._nodes.count, bool)
        if rule.node_affinity_policy == "Honor":
            required = required_nodes(self._nodes, template)
            if required is not None:
                mask &= required
        if rule.node_taints_policy == "Honor":
            taints = self._nodes.state.taints
            mask &= np.array([first_untolerated(t, template.tolerations) is None for t in taints], bool)
        return mask


def _too_many(constraint: Constraint) -> NDArray[np.bool_]:
    """(domains + 1,) True where one more pod would break the constraint; the spare slot is never asked."""
    counts = constraint.pods.counts
    rule = constraint.rule
    fewest = global_minimum(counts[:-1], constraint.layout.domains, rule.min_domains or 1)
    return counts + int(constraint.matches_itself) - fewest > rule.max_skew


def _resolved(rule: TopologySpreadConstraint, template: PodTemplate) -> LabelSelector | None:
    """The selector of the constraint with ``matchLabelKeys`` as part of it; keys the pod lacks are ignored."""
    same = tuple(
        Requirement(key, "In", (template.labels[key],)) for key in rule.match_label_keys if key in template.labels
    )
    if not same:
        return rule.selector
    return LabelSelector(same + (rule.selector.requirements if rule.selector else ()))
