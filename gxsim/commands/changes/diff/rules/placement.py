"""Report changes that weaken anti-affinity or topology spread, or that restrict a workload to fewer nodes."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from gxsim.analysis.fit.placement.restarts import RestartObstacle, check_restarts, workload_key
from gxsim.analysis.fixes.remediation.causes import Confined
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.commands.changes.check.rules.ineffective_affinity import placement_rules, unmatched_rule_kinds
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads, new_jobs
from gxsim.commands.changes.review.base.change import ClusterView, ReviewedChange
from gxsim.commands.changes.review.base.next_pod import (
    SELECTOR,
    TAINTS,
    VOLUME,
    NodeFilter,
    combine_filters,
    narrowest_filter,
)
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
MAX_NAMED = 3
NODES_REMOVED = "the other nodes are removed"
# Kinds whose edits can take nodes away from a workload that is not edited itself.
NODE_KINDS, VOLUME_KINDS = ("Node", "LimitRange"), ("PersistentVolume", "PersistentVolumeClaim")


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


def pinning_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report workloads newly restricted to one zone, one node or none, and DaemonSets that leave nodes."""
    old, new = NodeFilter(change.old), NodeFilter(change.new)
    affects_all = any(kind in (*NODE_KINDS, *VOLUME_KINDS) for kind, *_ in change.edits)
    unready = {row.workload.key for row in change.rollout.unready}
    unready -= {row.workload.key for row in change.restart.unready}
    unrestartable = _find_newly_unrestartable(change)
    for pair in (pair for pair in existing_workloads(change) if affects_all or pair.key in change.edits):
        if pair.key[0] == "DaemonSet":
            yield from _daemon_set_findings(pair, old, new)
        elif pair.key[0] != "Job":
            is_unready = pair.key in unready and pair.key[0] != "CronJob"
            findings = list(_pinned_findings(pair, old, new, is_unready=is_unready))
            yield from findings
            if pair.key in unrestartable and not (findings or is_unready):
                yield _unrestartable_finding(pair, unrestartable[pair.key])
    for pair in new_jobs(change):
        masks = new.filter_template(pair.templates[1])
        if not combine_filters(masks).any():
            why = narrowest_filter(masks)
            fix = _propose_fix(pair, why)
            yield pair.finding("pinned", ERROR, ("", "none"), "no node fits its pods", detail=why, fix=fix)


def _find_newly_unrestartable(change: ReviewedChange) -> dict[Key, RestartObstacle]:
    """Return the workloads with a pod that a cordon or taint keeps from its node, while no other has the capacity."""
    node_edits = (edit for key, edit in change.edits.items() if key[0] == "Node")
    if not any(old and new and old.value.get("spec") != new.value.get("spec") for old, new in node_edits):
        return {}
    before, after = _find_unrestartable(change.old), _find_unrestartable(change.new)
    return {key: obstacle for key, obstacle in after.items() if change.old_key(key) not in before}


def _find_unrestartable(side: ClusterView) -> dict[Key, RestartObstacle]:
    obstacles = check_restarts(side.placed.case, side.state).obstacles
    return {workload_key(side.state, pod): obstacle for pod, obstacle in obstacles.items() if obstacle.stops}


def _unrestartable_finding(pair: WorkloadChange, obstacle: RestartObstacle) -> Finding:
    """Build a warning and no error, because a cordon is usually brief and the pod keeps running."""
    cause = pair.change.edits.first(key for key in pair.change.edits if key[0] == "Node")
    text, fix = "a pod could not restart", f"Keep the pods of {pair.key[2]} running meanwhile, or add a node for them"
    states = "restarts", "Pending"
    return pair.finding("restart", WARNING, states, text, detail=obstacle.reason, cause=cause, fix=fix)


def _pinned_findings(pair: WorkloadChange, old: NodeFilter, new: NodeFilter, *, is_unready: bool) -> Iterator[Finding]:
    """Report a workload whose replacement pods newly fit on no node, on one node only, or in one zone only."""
    before = old.filter_replacements(pair.old_key, pair.templates[0])
    after = new.filter_replacements(pair.key, pair.templates[1])
    eligible_before = [nodes for nodes in map(combine_filters, before) if nodes.any()]
    eligible_after = [*map(combine_filters, after)]
    stranded = [masks for masks, nodes in zip(after, eligible_after, strict=True) if not nodes.any()]
    if eligible_before and len(stranded) > len(before) - len(eligible_before):
        if not is_unready:  # otherwise the rollout rule reports it
            why, cause = _find_pinning_cause(pair, before, stranded[0])
            states = counted(int(eligible_before[0].sum()), "node"), "none"
            text = _describe_unschedulable(pair, new)
            detail = f"{why}; was {states[0]}"
            fix = _propose_fix(pair, why)
            yield pair.finding("pinned", ERROR, states, text, detail=detail, cause=cause, fix=fix)
        return
    for level in (level for level in new.domains if not new.is_single_domain(level, new.domains[level] != "")):
        unpinned = [nodes for nodes in eligible_before if not old.is_single_domain(level, nodes)]
        pinned = [
            (masks, nodes)
            for masks, nodes in zip(after, eligible_after, strict=True)
            if new.is_single_domain(level, nodes)
        ]
        if (
            len(pinned) > len(eligible_before) - len(unpinned)
            and len(eligible_after) - len(pinned) < len(unpinned)
            and old.names(level, unpinned[0])
        ):
            newly_pinned = (entry for entry in pinned if not _was_pinned(entry[1], old, new, eligible_before))
            masks, nodes = next(newly_pinned, pinned[0])
            (why, cause), name = _find_pinning_cause(pair, before, masks), min(new.names(level, nodes))
            states = counted(len(old.names(level, unpinned[0])), level), name
            is_all = len(pinned) == len(eligible_after) and len(new.names(level, np.any(eligible_after, 0))) == 1
            pods = "its pods" if is_all else "some of its pods"
            place = f"on {name}" if level == "node" else f"in zone {name}"
            text = f"{pods} can now run only {place}"
            detail = f"{why}; was {states[0]}"
            fix = _propose_fix(pair, why, np.flatnonzero(nodes).tolist(), is_zonal=level != "node")
            yield pair.finding("pinned", ERROR, states, text, detail=detail, cause=cause, fix=fix)
            return


def _propose_fix(pair: WorkloadChange, rule: str, nodes: Sequence[int] = (), *, is_zonal: bool = False) -> Proposal:
    """Return the fix for a workload that *rule* leaves only the *nodes* in these rows."""
    workload = replace(pair.new.workload, template=pair.templates[1])
    cause = Confined(workload, "" if rule == NODES_REMOVED else rule, nodes, is_zonal)
    return pair.change.new.propose_fix(cause)


def _describe_unschedulable(pair: WorkloadChange, new: NodeFilter) -> str:
    """Say that no node fits the replacement pods. Only those of a StatefulSet are named, as they keep their names."""
    if pair.key[0] == "CronJob":
        return "no node fits the next pod"
    if pair.key[0] != "StatefulSet":
        return "no node fits a replacement pod"
    names = sorted(new.state.pod_names[pod] for pod in new.unschedulable_replacements(pair.key, pair.templates[1]))
    return f"{listed(names, MAX_NAMED)} cannot be rescheduled once deleted"


def _was_pinned(nodes: np.ndarray, old: NodeFilter, new: NodeFilter, eligible_before: Sequence[np.ndarray]) -> bool:
    """Return True if some pods were already restricted to exactly these *nodes* before the change."""
    return any(old.names("node", eligible) == new.names("node", nodes) for eligible in eligible_before)


def _find_pinning_cause(
    pair: WorkloadChange, before: Sequence[dict[str, np.ndarray]], after: dict[str, np.ndarray]
) -> tuple[str, Key | None]:
    """Return the name of the scheduling filter whose eligible nodes shrink the most, and the edited object behind it.

    *before* and *after* map filter names to masks of the nodes that pass.
    """
    why = min(after, key=lambda cause: after[cause].sum() / max(1, *(masks[cause].sum() for masks in before)))
    edits, kinds = pair.change.edits, VOLUME_KINDS if why == VOLUME else NODE_KINDS
    others = (key for key in edits if key[0] in kinds and key[1] in ("", pair.key[1]))
    if after[why].all():
        why = NODES_REMOVED
    return "nodeName" if why == SELECTOR and pair.templates[1].node_name else why, edits.first((pair.key, *others))


def _daemon_set_findings(pair: WorkloadChange, old: NodeFilter, new: NodeFilter) -> Iterator[Finding]:
    """Report a DaemonSet that no longer runs on some nodes that remain in the cluster."""
    nodes_before, nodes_after = (
        {side.state.nodes[row].name for row in side.state.pod_node[side.pods[key]]} for side, key in pair.sides
    )
    masks = new.filter_template(pair.templates[1])
    wanted = new.names("node", masks[SELECTOR] & (masks[TAINTS] | np.isin(new.domains["node"], [*nodes_after])))
    if any(name in new.state.node_index and name not in wanted for name in nodes_before):
        count = len(wanted)
        states = counted(len(nodes_before), "node"), counted(count, "node")
        text = f"now runs on {states[1] if count else 'no node'}"
        detail = f"was {states[0]}"
        fix = _propose_fix(pair, narrowest_filter({name: masks[name] for name in (SELECTOR, TAINTS)}))
        yield pair.finding("pinned", ERROR if count < 2 else WARNING, states, text, detail=detail, fix=fix)
