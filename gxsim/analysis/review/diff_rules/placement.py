"""Findings in the rules that say where pods run: anti-affinity and spread."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.review.base.change import Change, Side
from gxsim.analysis.review.check_rules.ineffective_affinity import idle_kinds
from gxsim.analysis.review.diff_rules.pinning import pinning_findings
from gxsim.analysis.review.diff_rules.workload import Pair, pairs
from gxsim.analysis.review.findings import ERROR, WARNING, Finding, Key, idle_selector, name_of
from gxsim.kube.state import Owner
from gxsim.loader.scenario.targets import LABELS
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodAffinityTerm
from gxsim.util.units import counted, listed

AREAS = {HOSTNAME: "node"} | {label: kind.lower() for kind in ("Zone", "Region") for label in LABELS[kind]}
BY_SIZE = ("node", "zone", "region")  # pods in different ones of these are in different ones of those before


class Apart(NamedTuple):
    """A rule keeps the pods of a workload from those of *other* by the label *key*, always or where it can."""

    key: str
    other: Key
    is_hard: bool
    max_skew: int = 0

    def implies(self, rule: "Apart") -> bool:
        """Whether this gives all that *rule* does."""
        own, others = AREAS.get(self.key, ""), AREAS.get(rule.key, "")
        is_wider = bool(own and others and not self.max_skew and BY_SIZE.index(own) >= BY_SIZE.index(others))
        is_as_strict = self.is_hard >= rule.is_hard and self.max_skew <= rule.max_skew
        return self.other == rule.other and (self.key == rule.key or is_wider) and is_as_strict


def placement_findings(change: Change) -> Iterator[Finding]:
    """What no longer keeps pods apart, and what ties them to fewer nodes."""
    for pair in pairs(change):
        if pair.key[0] != "DaemonSet":
            yield from _kept_apart(pair)
    for key in (key for key in change.touched if key in change.edits):
        yield from _idle_rules(change, key)
    yield from pinning_findings(change)


def _selected(side: Side, owner: Owner, term: PodAffinityTerm) -> list[Key]:
    """The workloads whose pods *term* of *owner* means; for a selector of namespaces, in any."""
    namespaces = side.in_namespace if term.namespace_selector else term.namespaces or (owner.namespace,)
    others = (other for namespace in namespaces for other in side.in_namespace.get(namespace, ()))
    own = owner.workload.template.labels
    return [one.full_key for one in others if term.selects(own, one.workload.template.labels)]


def _anti_affinities(side: Side, owner: Owner) -> list[Apart]:
    rules = owner.workload.template.pod_anti_affinity
    terms = [*((term, True) for term in rules.required), *((term, False) for term in rules.preferred)]
    return [
        Apart(term.topology_key, other, is_hard) for term, is_hard in terms for other in _selected(side, owner, term)
    ]


def _spreads(owner: Owner) -> list[Apart]:
    template = owner.workload.template
    return [
        Apart(rule.topology_key, owner.full_key, rule.when_unsatisfiable == "DoNotSchedule", rule.max_skew)
        for rule in template.topology_spread_constraints
        if rule.selector and rule.selector.matches(template.labels)
    ]


def _kept_apart(pair: Pair) -> Iterator[Finding]:
    change, successors = pair.change, {old: new for new, old in pair.change.predecessors.items()}
    now = [*_anti_affinities(change.new, pair.new), *_spreads(pair.new)]

    def lost(rules: Sequence[Apart]) -> list[Apart]:
        renamed = (rule._replace(other=successors.get(rule.other, rule.other)) for rule in rules)
        left = (rule for rule in renamed if rule.other in change.new.workloads)
        weaker = (rule for rule in left if not any(new.implies(rule) or _replaces(pair, new, rule) for new in now))
        return sorted(weaker, key=lambda rule: (not rule.is_hard, rule.other != pair.key))

    if rules := lost(_anti_affinities(change.old, pair.old)):
        yield _weaker(pair, "anti-affinity", rules, now)
    if rules := lost(_spreads(pair.old)):
        yield _weaker(pair, "spread", rules, now)


def _replaces(pair: Pair, new: Apart, old: Apart) -> bool:
    """Whether an even spread stands in for anti-affinity between the replicas: it keeps them on several nodes, too."""
    return not old.max_skew and new.max_skew == 1 and new._replace(max_skew=0) == old and old.other == pair.key


def _weaker(pair: Pair, rule: str, lost: Sequence[Apart], now: Sequence[Apart]) -> Finding:
    first, is_spread = lost[0], rule == "spread"
    area, kind = AREAS.get(first.key, f"value of {first.key}"), _words(first)
    left = next((new for new in now if new.other == first.other and bool(new.max_skew) == is_spread), None)
    field = "topology_spread_constraints" if is_spread else "pod_anti_affinity"
    is_same = getattr(pair.templates[0], field) == getattr(pair.templates[1], field)
    is_other_key = left is not None and _words(left) == kind
    what = (
        f"now uses {AREAS.get(left.key, left.key)}"
        if left and is_other_key
        else f"is now {_words(left, beside=first)}"
        if left
        else "no longer selects them"
        if is_same
        else "removed"
    )
    if is_spread:
        text = f"replicas may now be spread less evenly over {area}s"
    elif first.other == pair.key:
        text = f"replicas may now share a {area}"
    else:
        text = f"pods may now share a {area} with {listed([name_of(one.other) for one in lost], 2)}"
    state = pair.change.new.state
    nodes = [state.nodes[node] for node in state.pod_node[pair.change.new.pods[pair.key]]]
    remark = ""
    if first.other == pair.key and (count := len({node.labels.get(first.key) for node in nodes})) > 1:
        remark = f". They still run {'on' if area == 'node' else 'in'} {counted(count, area)}"
    path = pair.in_pod("topologySpreadConstraints") if is_spread else pair.in_pod("affinity", "podAntiAffinity")
    cause, path = (first.other, ("spec", "template", "metadata")) if is_same else (None, path)
    states = f"{kind} by {area}", _words(left, beside=first) if left else "none"
    severity = ERROR if first.is_hard else WARNING
    finding = pair.finding(rule, severity, states, text, detail=f"{kind} {what}", path=path, cause=cause)
    return replace(finding, message=finding.message + remark)


def _words(rule: Apart, *, beside: Apart | None = None) -> str:
    """``required anti-affinity``; what tells it from the rule *beside* it, where there is one."""
    by = f" by {AREAS.get(rule.key, rule.key)}" if beside and beside.key != rule.key else ""
    if rule.max_skew:
        return f"spread{by} with maxSkew {rule.max_skew} and {'DoNotSchedule' if rule.is_hard else 'ScheduleAnyway'}"
    return f"{'required' if rule.is_hard else 'preferred'} anti-affinity{by}"


def _idle_rules(change: Change, key: Key) -> Iterator[Finding]:
    """Rules of an edited workload that select no pod, and did or were not there."""

    def idle(side: Side) -> list[str]:
        if (owner := side.workloads.get(key) or side.workloads.get(change.old_key(key))) is None:
            return []
        return idle_kinds(side.selectable, owner.workload.template)

    for name in dict.fromkeys(name for name in idle(change.new) if name not in idle(change.old)):
        yield idle_selector(key, name, summary=f"{name_of(key)}: {name}", workloads=(key,))
