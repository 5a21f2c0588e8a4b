"""Report pod anti-affinity and topology spread constraints that a change removes or weakens."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.commands.changes.check.rules.ineffective_affinity import placement_rules, unmatched_rule_kinds
from gxsim.commands.changes.diff.rules.pinning import pinning_findings
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.findings import (
    ERROR,
    WARNING,
    Finding,
    Key,
    qualified_name,
    unmatched_selector_finding,
)
from gxsim.kube.state import Owner
from gxsim.loader.scenario.targets import LABELS
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodAffinityTerm
from gxsim.util.units import counted, listed

TOPOLOGY_LEVELS = {HOSTNAME: "node"} | {label: kind.lower() for kind in ("Zone", "Region") for label in LABELS[kind]}
BY_SIZE = ("node", "zone", "region")  # pods that are apart at one level are also apart at all earlier levels


class SeparationRule(NamedTuple):
    """A rule that separates a workload's pods from those of *other* by the topology *key*.

    *max_skew* is 0 for anti-affinity and positive for a spread constraint.
    """

    key: str
    other: Key
    is_hard: bool
    max_skew: int = 0

    def implies(self, rule: SeparationRule) -> bool:
        """Return True if this rule guarantees everything that *rule* does."""
        level, other_level = TOPOLOGY_LEVELS.get(self.key, ""), TOPOLOGY_LEVELS.get(rule.key, "")
        is_wider = bool(
            level and other_level and not self.max_skew and BY_SIZE.index(level) >= BY_SIZE.index(other_level)
        )
        is_as_strict = self.is_hard >= rule.is_hard and self.max_skew <= rule.max_skew
        return self.other == rule.other and (self.key == rule.key or is_wider) and is_as_strict


def placement_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report weakened separation rules, rules that newly select nothing, and new restrictions to fewer nodes."""
    for pair in existing_workloads(change):
        if pair.key[0] != "DaemonSet":
            yield from _separation_findings(pair)
    for key in (key for key in change.affected_workloads if key in change.edits):
        yield from _unmatched_rule_findings(change, key)
    yield from pinning_findings(change)


def _selected(side: ClusterView, owner: Owner, term: PodAffinityTerm) -> list[Key]:
    """List the workloads that the *term* of *owner* selects. A namespaceSelector is assumed to match all namespaces."""
    namespaces = side.workloads_by_namespace if term.namespace_selector else term.namespaces or (owner.namespace,)
    others = (other for namespace in namespaces for other in side.workloads_by_namespace.get(namespace, ()))
    labels = owner.workload.template.labels
    return [other.full_key for other in others if term.selects(labels, other.workload.template.labels)]


def _anti_affinities(side: ClusterView, owner: Owner) -> list[SeparationRule]:
    """List one SeparationRule per anti-affinity term of *owner* and workload that the term selects."""
    rules = owner.workload.template.pod_anti_affinity
    terms = [*((term, True) for term in rules.required), *((term, False) for term in rules.preferred)]
    return [
        SeparationRule(term.topology_key, other, is_hard)
        for term, is_hard in terms
        for other in _selected(side, owner, term)
    ]


def _spreads(owner: Owner) -> list[SeparationRule]:
    """List the topology spread constraints of *owner* that select its own pods."""
    template = owner.workload.template
    return [
        SeparationRule(rule.topology_key, owner.full_key, rule.when_unsatisfiable == "DoNotSchedule", rule.max_skew)
        for rule in template.topology_spread_constraints
        if rule.selector and rule.selector.matches(template.labels)
    ]


def _separation_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report the workload's anti-affinity and spread rules that no rule on the new side implies."""
    change, new_keys = pair.change, {old: new for new, old in pair.change.predecessors.items()}
    new_rules = [*_anti_affinities(change.new, pair.new), *_spreads(pair.new)]

    def lost(rules: Sequence[SeparationRule]) -> list[SeparationRule]:
        renamed = (rule._replace(other=new_keys.get(rule.other, rule.other)) for rule in rules)
        relevant = (rule for rule in renamed if rule.other in change.new.workloads)
        weaker = (
            rule for rule in relevant if not any(new.implies(rule) or _replaces(pair, new, rule) for new in new_rules)
        )
        return sorted(weaker, key=lambda rule: (not rule.is_hard, rule.other != pair.key))

    if rules := lost(_anti_affinities(change.old, pair.old)):
        yield _weakened_finding(pair, "anti-affinity", rules, new_rules)
    if rules := lost(_spreads(pair.old)):
        yield _weakened_finding(pair, "spread", rules, new_rules)


def _replaces(pair: WorkloadChange, new: SeparationRule, old: SeparationRule) -> bool:
    """Return True if a maxSkew 1 spread replaces anti-affinity between replicas.

    It also keeps them on several nodes.
    """
    return not old.max_skew and new.max_skew == 1 and new._replace(max_skew=0) == old and old.other == pair.key


def _weakened_finding(
    pair: WorkloadChange, rule: str, lost: Sequence[SeparationRule], new_rules: Sequence[SeparationRule]
) -> Finding:
    """Build the finding on topology spread constraints or pod anti-affinity that the change weakens or removes.

    *rule* names the finding's rule; ``spread`` selects topology spread. *lost* are the constraints that no longer hold,
    most important first, and *new_rules* are those after the change. Losing a hard constraint is an error.
    """
    first, is_spread = lost[0], rule == "spread"
    level, kind = TOPOLOGY_LEVELS.get(first.key, f"value of {first.key}"), _describe_rule(first)
    remaining = next((new for new in new_rules if new.other == first.other and bool(new.max_skew) == is_spread), None)
    field = "topology_spread_constraints" if is_spread else "pod_anti_affinity"
    is_same = getattr(pair.templates[0], field) == getattr(pair.templates[1], field)
    if remaining and _describe_rule(remaining) == kind:
        what = f"now uses {TOPOLOGY_LEVELS.get(remaining.key, remaining.key)}"
    elif remaining:
        what = f"is now {_describe_rule(remaining, beside=first)}"
    else:
        what = "no longer selects them" if is_same else "removed"
    if is_spread:
        text = f"replicas may now be spread less evenly over {level}s"
    elif first.other == pair.key:
        text = f"replicas may now share a {level}"
    else:
        text = f"pods may now share a {level} with {listed([qualified_name(lost_rule.other) for lost_rule in lost], 2)}"
    state = pair.change.new.state
    nodes = [state.nodes[node] for node in state.pod_node[pair.change.new.pods[pair.key]]]
    remark = ""
    if first.other == pair.key and (count := len({node.labels.get(first.key) for node in nodes})) > 1:
        remark = f". They still run {'on' if level == 'node' else 'in'} {counted(count, level)}"
    path = pair.pod_field_path(*(["topologySpreadConstraints"] if is_spread else ["affinity", "podAntiAffinity"]))
    cause, path = (first.other, ("spec", "template", "metadata")) if is_same else (None, path)
    states = f"{kind} by {level}", _describe_rule(remaining, beside=first) if remaining else "none"
    severity = ERROR if first.is_hard else WARNING
    finding = pair.finding(rule, severity, states, text, detail=f"{kind} {what}", path=path, cause=cause)
    return replace(finding, message=finding.message + remark)


def _describe_rule(rule: SeparationRule, *, beside: SeparationRule | None = None) -> str:
    """Describe *rule*, such as ``required anti-affinity``. Its level is added if it differs from that of *beside*."""
    by = f" by {TOPOLOGY_LEVELS.get(rule.key, rule.key)}" if beside and beside.key != rule.key else ""
    if rule.max_skew:
        return f"spread{by} with maxSkew {rule.max_skew} and {'DoNotSchedule' if rule.is_hard else 'ScheduleAnyway'}"
    return f"{'required' if rule.is_hard else 'preferred'} anti-affinity{by}"


def _unmatched_rule_findings(change: ReviewedChange, key: Key) -> Iterator[Finding]:
    """Warn of placement rules of an edited workload that newly select no pod."""

    def unmatched(side: ClusterView) -> list[str]:
        if (owner := side.workloads.get(key) or side.workloads.get(change.old_key(key))) is None:
            return []
        template = owner.workload.template
        return unmatched_rule_kinds(side.selectable, template) if any(placement_rules(template)) else []

    for name in dict.fromkeys(name for name in unmatched(change.new) if name not in unmatched(change.old)):
        yield unmatched_selector_finding(key, name, summary=f"{qualified_name(key)}: {name}", workloads=(key,))
