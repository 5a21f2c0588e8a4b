"""Findings in the rules that say where pods run: anti-affinity, spread, and what ties a workload to a node or zone."""

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from gxsim.controllers.named_node import allowed_nodes
from gxsim.gate.change import Change, Side
from gxsim.gate.findings import ERROR, WARNING, Finding, Key, name_of
from gxsim.gate.workload_rules import SIZED, Pair, pairs
from gxsim.loader.targets import LABELS
from gxsim.model.node import HOSTNAME
from gxsim.model.pod import PodAffinityTerm
from gxsim.state import Owner
from gxsim.state.volume_nodes import volume_nodes
from gxsim.units import counted, listed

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
        if pair.key[0] in SIZED:
            yield from _pinned(pair)
    for key in (key for key in change.touched if key in change.edits):
        yield from _idle_rules(change, key)


def _selected(side: Side, owner: Owner, term: PodAffinityTerm) -> list[Key]:
    """The workloads whose pods *term* of *owner* means; for a selector of namespaces, in any."""
    namespaces = side.in_namespace if term.namespace_selector else term.namespaces or (owner.namespace,)
    others = (other for namespace in namespaces for other in side.in_namespace.get(namespace, ()))
    return [one.full_key for one in others if term.selector and term.selector.matches(one.workload.template.labels)]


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
    change = pair.change
    now = [*_anti_affinities(change.new, pair.new), *_spreads(pair.new)]

    def lost(rules: Sequence[Apart]) -> list[Apart]:
        left = (rule for rule in rules if rule.other in change.new.workloads)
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
    what = f"is now {_words(left, beside=first)}" if left else "no longer selects them" if is_same else "removed"
    if is_spread:
        text = f"replicas may now be spread less evenly over {area}s ({kind} {what})"
    elif first.other == pair.key:
        text = f"replicas may now share a {area} ({kind} {what})"
    else:
        text = f"its pods may now share a {area} with {listed([name_of(one.other) for one in lost], 2)} ({kind} {what})"
    state = pair.change.new.state
    nodes = [state.nodes[node] for node in state.pod_node[pair.change.new.pods[pair.key]]]
    if first.other == pair.key and (count := len({node.labels.get(first.key) for node in nodes})) > 1:
        text += f". They still run {'on' if area == 'node' else 'in'} {counted(count, area)}: no outage yet"
    path = pair.in_pod("topologySpreadConstraints") if is_spread else pair.in_pod("affinity", "podAntiAffinity")
    cause, path = (first.other, ("spec", "template", "metadata")) if is_same else (None, path)
    states = f"{kind} by {area}", _words(left, beside=first) if left else "none"
    return pair.finding(rule, ERROR if first.is_hard else WARNING, states, text, path=path, cause=cause)


def _words(rule: Apart, *, beside: Apart | None = None) -> str:
    """``required anti-affinity``; what tells it from the rule *beside* it, where there is one."""
    by = f" by {AREAS.get(rule.key, rule.key)}" if beside and beside.key != rule.key else ""
    if rule.max_skew:
        return f"spread{by} with maxSkew {rule.max_skew} and {'DoNotSchedule' if rule.is_hard else 'ScheduleAnyway'}"
    return f"{'required' if rule.is_hard else 'preferred'} anti-affinity{by}"


def _idle_rules(change: Change, key: Key) -> Iterator[Finding]:
    """Rules of an edited workload that select no pod, and did or were not there."""

    def idle(side: Side) -> list[str]:
        if key not in side.workloads:
            return []
        owner = side.workloads[key]
        template = owner.workload.template
        kinds = {"podAffinity": template.pod_affinity, "podAntiAffinity": template.pod_anti_affinity}
        terms = ((name, term) for name, one in kinds.items() for term in (*one.required, *one.preferred))
        names = [name for name, term in terms if not _selected(side, owner, term)]
        for rule in template.topology_spread_constraints:
            names += ["topologySpreadConstraints"] * (not _selected(side, owner, PodAffinityTerm("", rule.selector)))
        return names

    for name in dict.fromkeys(name for name in idle(change.new) if name not in idle(change.old)):
        text = f"a rule of its {name} selects no pod"
        summary = f"{name_of(key)}: {text}"
        yield Finding(
            object=name_of(key),
            rule="selector",
            severity=WARNING,
            before="",
            after="no pod",
            message=text,
            summary=summary,
            cause=key,
            workloads=(key,),
        )


def _possible_nodes(side: Side, key: Key) -> tuple[set[int], set[int]]:
    """Rows of the nodes that a workload's selectors allow, and of those from which a pod reaches its volumes."""
    state, template = side.state, side.workloads[key].workload.template
    nodes = range(len(state.nodes))
    allowed = allowed_nodes(template, state.nodes)
    reached = set[int]()
    for pod in side.pods[key]:
        own = set(nodes)
        for name in state.templates[state.pod_template[pod]].lasting_claims:
            claim = state.storage.claims.get(f"{key[1]}/{name}")
            if claim and (volume := state.storage.volumes.get(claim.volume)):
                own &= set(volume_nodes(state, volume))
        reached |= own
        if len(reached) == len(nodes):
            break
    return allowed, reached or set(nodes)


def _pinned(pair: Pair) -> Iterator[Finding]:
    change, template = pair.change, pair.templates[1]
    is_free = not (template.node_name or template.node_selector or template.node_affinity or template.lasting_claims)
    is_same = pair.key not in change.edits and all(
        kind not in ("Node", "PersistentVolume") for kind, *_ in change.edits
    )
    if is_same or (is_free and not pair.new.workload.claim_templates):
        return
    (old_allowed, old_reached), (allowed, reached) = (
        _possible_nodes(side, pair.key) for side in (change.old, change.new)
    )
    for area, labels in (("node", ()), ("zone", LABELS["Zone"])):
        old, new = _areas(change.old, old_allowed & old_reached, labels), _areas(change.new, allowed & reached, labels)
        if len(new) == 1 < len(old) and len(_areas(change.new, set(range(len(change.new.state.nodes))), labels)) > 1:
            by_volume = len(_areas(change.new, allowed, labels)) > 1
            why = "its volume" if by_volume else "nodeName" if template.node_name else "its node selector or affinity"
            place = f"on {min(new)}" if area == "node" else f"in zone {min(new)}"
            text = f"its pods can now run only {place} ({why}; before: {counted(len(old), area)})"
            volumes = (key for key in change.edits if key[0] == "PersistentVolume" and by_volume)
            cause = change.edits.first((pair.key, *volumes))
            yield pair.finding("pinned", ERROR, (counted(len(old), area), min(new)), text, path=(), cause=cause)
            return


def _areas(side: Side, rows: set[int], labels: Sequence[str]) -> set[str]:
    """The values of the first of *labels* that the nodes in *rows* have; without labels, their names."""
    nodes = (side.state.nodes[row] for row in rows)
    if not labels:
        return {node.name for node in nodes}
    return {next((node.labels[key] for key in labels if key in node.labels), "") for node in nodes} - {""}
