"""Affinity, anti-affinity and spread that do nothing, or keep pods Pending: by their selector or their topologyKey."""

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple

from gxsim.analysis.rbac.pod_groups import Place
from gxsim.analysis.review.base.label_index import Member, Namespaces, Near, Spellings
from gxsim.analysis.review.base.selectable import Selectable
from gxsim.analysis.review.check_rules.selections import LEFTOVER, OUTAGE, UNPROTECTED, Miss, Selections, Verdicts
from gxsim.analysis.review.findings import TOPOLOGY, FieldPath, Finding, Key, name_of
from gxsim.loader.apply.pod_security import template_path
from gxsim.model.base.notes import UNKNOWN, Note
from gxsim.model.k8s.node import HOSTNAME
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate
from gxsim.util.units import counted

AFFINITY, ANTI_AFFINITY, SPREAD = "podAffinity", "podAntiAffinity", "topologySpreadConstraints"
REQUIRED, PREFERRED = (f"{how}DuringSchedulingIgnoredDuringExecution" for how in ("required", "preferred"))


class PlacementRule(NamedTuple):
    """The *term* of a *kind* above at *path* in the spec of a pod; a constraint of spread is read as a term."""

    kind: str
    path: FieldPath
    term: PodAffinityTerm
    is_hard: bool

    @property
    def subject(self) -> str:
        return "topology spread" if self.kind == SPREAD else self.kind


def placement_rules(template: PodTemplate) -> Iterator[PlacementRule]:
    """Each rule of *template* that selects pods."""
    for kind, terms in ((AFFINITY, template.pod_affinity), (ANTI_AFFINITY, template.pod_anti_affinity)):
        for index, term in enumerate(terms.required):
            yield PlacementRule(kind, ("affinity", kind, REQUIRED, index), term, is_hard=True)
        for index, term in enumerate(terms.preferred):
            yield PlacementRule(kind, ("affinity", kind, PREFERRED, index, "podAffinityTerm"), term, is_hard=False)
    for index, one in enumerate(template.topology_spread_constraints):
        term = PodAffinityTerm(one.topology_key, one.selector, match_label_keys=one.match_label_keys)
        yield PlacementRule(SPREAD, (SPREAD, index), term, one.when_unsatisfiable == "DoNotSchedule")


def idle_kinds(pods: Selectable, template: PodTemplate) -> list[str]:
    """The kinds of the rules of *template* that select none of *pods*; for a selector of namespaces, in any."""
    return [
        kind
        for kind, _, term, _ in placement_rules(template)
        if not pods.selects_any(
            term.selector, None if term.namespace_selector else term.namespaces or [template.namespace]
        )
    ]


def placement_verdicts(selections: Selections) -> Verdicts:
    """The findings on the rules of all workloads but those that the distribution ships."""
    shipped = {group.workload for group in selections.inspection.groups if group.is_shipped}
    topology = _Topology(selections)
    for key, member in selections.pods.first.items():
        for rule in placement_rules(member.template) if member.template and key not in shipped else ():
            yield from _with_root_cause(_of_selector(topology, member, rule), (key[1], rule.term.selector))
            yield from _with_root_cause(_of_key(topology, member, rule), (TOPOLOGY, rule.term.topology_key))


def _with_root_cause(results: Verdicts, root_cause: Hashable) -> Verdicts:
    return (replace(result, root_cause=root_cause) if isinstance(result, Finding) else result for result in results)


class _Topology:
    """The labels of the nodes; ``values`` counts them by key, and is empty where the input does not give the nodes."""

    def __init__(self, selections: Selections):
        self.selections, nodes = selections, selections.cluster.nodes
        self.labels = {node.name: node.labels for node in nodes}
        self.values: Mapping[str, Counter[str]] = defaultdict(Counter)
        is_given = all(("Node", "", node.name) in selections.inspection.documents for node in nodes)
        for key, value in (label for node in nodes if is_given for label in node.labels.items()):
            self.values[key][value] += 1
        self._spellings = Spellings(self.values)

    def nearest_key(self, key: str) -> str:
        """A key of the nodes that *key* misspells, or that has another prefix; empty without one."""
        same_name = (other for other in self.values if other.rpartition("/")[2] == key.rpartition("/")[2])
        return next(iter((*self._spellings.like(key), *same_name)), "")

    def sharing(self, workload: Key, key: str) -> str:
        """That pods of *workload* have one value of the label *key*, in a clause; empty where no two have."""
        nodes = self.selections.pods.nodes.get(workload, ())
        areas = Counter(value for node, _ in nodes if (value := self.labels.get(node, {}).get(key)))
        if not areas or (most := areas.most_common(1)[0])[1] < 2:
            return ""
        when = "now" if all(is_real for _, is_real in nodes) else "in the simulated placement"
        area = f"node {most[0]}" if key == HOSTNAME else f"{key}={most[0]}"
        return f"{most[1]} of {len(nodes)} pods share {area} {when}"


def _place(workload: Key, rule: PlacementRule, field: str) -> Place:
    return Place(workload, (*template_path(workload[0]), "spec", *rule.path, field))


def _namespaces(selections: Selections, own: str, term: PodAffinityTerm) -> Namespaces:
    if term.namespace_selector is None:
        return term.namespaces or (own,)
    selected = selections.namespaces_of(term.namespace_selector)
    return selected.union(term.namespaces) if selected is not None and term.namespaces else selected


def _of_selector(topology: _Topology, member: Member, rule: PlacementRule) -> Verdicts:
    selections, key, term = topology.selections, member.key, rule.term
    place, namespaces = _place(key, rule, "labelSelector"), _namespaces(selections, key[1], term)
    if term.selector is not None and not term.selector.requirements:
        yield from _of_empty_selector(selections, place, rule, namespaces)
        return
    is_about_own = rule.kind != AFFINITY and (namespaces is None or key[1] in namespaces)
    miss = selections.missed(key, term.selector, namespaces, [member] * is_about_own)
    if rule.kind == SPREAD and term.selector and not term.selector.matches(member.labels):
        if not any(one.key == key for one in selections.pods.selected(term.selector, namespaces)):
            near = Near(member, tuple(one for one in term.selector.requirements if not one.matches(member.labels)))
            effect, weight = _together(topology, key, rule)
            what = f"{rule.subject} misses its own pods"
            fix = f"Use the workload's own pod labels in the {SPREAD} of {name_of(key)}"
            yield selections.finding(place, what, f" ({Miss(term.selector, near)}): {effect}", weight, fix=fix)
    elif miss and rule.kind == AFFINITY:
        is_stuck = rule.is_hard and (miss.is_mistake or selections.shows_all(namespaces))
        effect = "new pods stay Pending" if rule.is_hard else "it has no effect"
        yield selections.idle(place, rule.subject, miss, effect, OUTAGE if is_stuck else LEFTOVER)
    elif miss and (miss.near is None or miss.near.member.key != key) and term.selector:
        weight = UNPROTECTED if rule.is_hard and miss.is_mistake else LEFTOVER
        yield selections.idle(place, rule.subject, miss, "it separates nothing", weight)
    elif miss:
        effect, weight = _together(topology, key, rule)
        if miss.near and not (miss.near.is_typo or _names_own(miss, member)):
            weight = LEFTOVER
            if not any(one.key in member.labels for one in miss.near.unmet):  # nothing says that it means its own pods
                effect = "it has no effect"
        yield selections.idle(place, rule.subject, miss, effect, weight)


def _names_own(miss: Miss, member: Member) -> bool:
    """Whether the selector of *miss* has the name of *member*, or the value of one of its labels."""
    values = {value for one in (miss.selector.requirements if miss.selector else ()) for value in one.values}
    return not values.isdisjoint((member.key[2], *member.labels.values()))


def _together(topology: _Topology, workload: Key, rule: PlacementRule) -> tuple[str, float]:
    """What follows where *rule* does not keep the pods of *workload* apart, and its weight.

    Pods have to share where they are more than the areas; that is no damage while they are in several.
    """
    key = rule.term.topology_key if rule.term.topology_key in topology.values else HOSTNAME
    if not (sharing := topology.sharing(workload, key)):
        return "replicas are not kept apart", LEFTOVER
    nodes = topology.selections.pods.nodes[workload]
    areas = {topology.labels[node].get(key) for node, _ in nodes}
    return sharing, UNPROTECTED if len(areas) < min(len(nodes), len(topology.values.get(key, ()))) else LEFTOVER


def _of_empty_selector(
    selections: Selections, place: Place, rule: PlacementRule, namespaces: Namespaces
) -> Iterator[Finding]:
    """An empty selector is meant where keys of labels or a selector of namespaces narrow it."""
    term = rule.term
    if term.match_label_keys or term.mismatch_label_keys or term.namespace_selector or term.namespaces[1:]:
        return
    if other := next(
        (one for one in selections.pods.selected(term.selector, namespaces) if one.key != place.key), None
    ):
        effects = {AFFINITY: "any pod satisfies it", ANTI_AFFINITY: "it repels all of them", SPREAD: "all are counted"}
        details = f" (empty selector, also matches {name_of(other.key)}): {effects[rule.kind]}"
        yield selections.finding(place, f"{rule.subject} selects every pod in the namespace", details, LEFTOVER)


def _of_key(topology: _Topology, member: Member, rule: PlacementRule) -> Verdicts:
    selections, key, nodes = topology.selections, rule.term.topology_key, len(topology.labels)
    if not topology.values:
        if key != HOSTNAME:
            yield Note(category=UNKNOWN, subject=f"topologyKey {key}", reason="the input lacks the Nodes")
        return
    values, pods = topology.values.get(key), len(selections.pods.pods.get(member.key, ()))
    is_own = rule.term.selects(member.labels, member.labels)
    if values is None:
        near = topology.nearest_key(key)
        what, details = f"no node has the {rule.subject} key", f"{key}; nodes have {near}" if near else key
        if rule.is_hard and rule.kind != ANTI_AFFINITY:
            effect, weight = "new pods stay Pending", OUTAGE
        elif rule.kind != AFFINITY and is_own and (near or rule.is_hard):
            effect, weight = _together(topology, member.key, rule._replace(term=PodAffinityTerm(near, None)))
        else:
            effect, weight = "it has no effect", LEFTOVER
    elif nodes > 1 and [*values.values()] == [nodes]:
        what = f"all {counted(nodes, 'node')} are in one {rule.subject} domain"
        details, effect, weight = f"{key}={next(iter(values))}", "it has no effect", LEFTOVER
        if rule.is_hard and rule.kind == ANTI_AFFINITY:
            effect = "only one pod can be scheduled" if is_own else "its pods cannot run while the avoided pods do"
            weight = OUTAGE if pods > 1 or not is_own else LEFTOVER
    else:
        return
    place = _place(member.key, rule, "topologyKey")
    yield selections.finding(place, what, f" ({details}): {effect}", weight, rule=TOPOLOGY)
