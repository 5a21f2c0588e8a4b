"""State fixes as changes: the object, the field, and its current and new value."""

import json
from collections.abc import Iterable, Iterator
from math import inf
from typing import NamedTuple

from gxsim.analysis.base.change import Change
from gxsim.analysis.fixes.remediation.fixes import MIN_DOMAINS, TOLERATION_S, TOPOLOGY_KEYS, Shorthand
from gxsim.analysis.fixes.remediation.patches import has_unsafe_surge, pdb_patch
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.usable_nodes import SOFT_SPREAD, choose_spread_form, needs_min_domains
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE_KEY
from gxsim.loader.scenario.targets import KINDS
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import Cluster, PodDisruptionBudget, Workload
from gxsim.model.k8s.hpa import KEDA_BOUNDS
from gxsim.model.k8s.node import PLATFORM_LABELS
from gxsim.model.k8s.pod import DEFAULT_TOLERATION_S, PodTemplate
from gxsim.util.units import listed

HPA, PDB = "HorizontalPodAutoscaler", "PodDisruptionBudget"
PREFIXES = {HPA: "HPA ", PDB: "PDB ", **{kind: f"{kind} " for kind in KEDA_BOUNDS}}
UNSET = "none"
SPREAD_FIELD = "topologySpreadConstraints"


class ValueChange(NamedTuple):
    """A *field* of an *object*, with its *current* and *new* value. Lists and mappings are abbreviated.

    *wording* describes the change where those values would not. Changes that belong together share it.
    """

    object: ObjectRef
    field: str
    current: str
    new: str
    wording: str = ""

    def __str__(self) -> str:
        return self.wording or f"{PREFIXES.get(self.object.kind, '')}{self.field} {self.current} → {self.new}"


def format_changes(changes: Iterable[ValueChange]) -> str:
    """Join the *changes* to one workload, its HPA and its PDB."""
    texts = list(dict.fromkeys(map(str, changes)))
    return listed(texts, len(texts)) if texts else ""


def set_field(ref: ObjectRef, path: str, value: object) -> Change:
    """Return the ``--set`` that gives the field at *path* of the object *ref* this *value*. None removes the field."""
    kind = KINDS[ref.kind][0] if ref.kind in KINDS else ref.kind.lower()
    target = "/".join(filter(None, [ref.namespace, kind, ref.name]))
    text = value if isinstance(value, str) else json.dumps(value, separators=(",", ":"))
    return Change("set", f"{target}:{path}={text}")


def list_edits(changes: Iterable[ValueChange]) -> tuple[Change, ...]:
    """Return the options that make *changes*, each of which sets or removes a number in the spec of its object."""
    return tuple(set_field(ref, f"spec.{field}", None if new == UNSET else new) for ref, field, _, new, _ in changes)


def list_changes(cluster: Cluster, workload: Workload, fixes: Iterable[Shorthand]) -> tuple[ValueChange, ...]:
    """Return what the patches for *fixes* change in *workload*, its HPA and its PDB."""
    fixes = list(fixes)
    changes = [change for fix in fixes for change in _changes_of(cluster, workload, fix)]
    if has_unsafe_surge(workload) and any(fix.kind.facts.edits_template for fix in fixes):
        changes.append(ValueChange(ObjectRef(*workload.full_key), "strategy", workload.update_strategy, "Recreate"))
    return tuple(change for change in changes if change.current != change.new)


def scale_to(cluster: Cluster, workload: Workload, replicas: int) -> tuple[ValueChange, ...]:
    """Return the changes that give *workload* at least so many *replicas*, through its HPA if it has one."""
    ref, counts = ObjectRef(*workload.full_key), {"replicas": workload.replicas}
    for hpa in cluster.find_hpas(workload):
        ref = ObjectRef(HPA, workload.namespace, hpa.name)
        counts = {"minReplicas": hpa.min_replicas, "maxReplicas": hpa.max_replicas}
        if hpa.owner and hpa.has_editable_owner:
            ref = ObjectRef(hpa.owner.kind, workload.namespace, hpa.owner.name)
            counts = {".".join(KEDA_BOUNDS[ref.kind][field]): count for field, count in counts.items()}
    return tuple(
        ValueChange(ref, field, str(count), str(replicas)) for field, count in counts.items() if count < replicas
    )


def count_added_pods(cluster: Cluster, workload: Workload, fixes: Iterable[Shorthand]) -> int:
    """Count the pods that *fixes* add to the fewest that *workload* runs, or to the most that its HPA allows."""
    hpas, added = cluster.find_hpas(workload), 0
    fewest = min([workload.replicas, *(hpa.min_replicas for hpa in hpas)])
    for fix in fixes:
        if fix.kind == Remedy.REPLICA:
            added = max(added, 2 - fewest)
        elif fix.kind == Remedy.MAX_REPLICAS and hpas:
            added = max(added, fix.size - hpas[0].max_replicas)
    return added


def allow_one_eviction(pdb: PodDisruptionBudget) -> tuple[ValueChange, ...]:
    """Return the changes that give *pdb* ``maxUnavailable: 1``."""
    ref = ObjectRef(PDB, pdb.namespace, pdb.name)
    limits = {"minAvailable": (pdb.min_available, None), "maxUnavailable": (pdb.max_unavailable, 1)}
    wording = ""
    if pdb.min_available is not None:
        wording = f"replace minAvailable: {pdb.min_available} with maxUnavailable: 1 in the PDB"
    changes = (ValueChange(ref, field, _text(old), _text(new), wording) for field, (old, new) in limits.items())
    return tuple(change for change in changes if change.current != change.new)


def _text(value: object) -> str:
    return UNSET if value is None else str(value)


def _changes_of(cluster: Cluster, workload: Workload, fix: Shorthand) -> Iterator[ValueChange]:
    ref, template = ObjectRef(*workload.full_key), workload.template
    hpa = next(iter(cluster.find_hpas(workload)), None)
    match fix.kind:
        case Remedy.REPLICA:
            yield from scale_to(cluster, workload, 2)
        case Remedy.MAX_REPLICAS if hpa:
            yield ValueChange(
                ObjectRef(HPA, workload.namespace, hpa.name), "maxReplicas", str(hpa.max_replicas), str(fix.size)
            )
        case Remedy.SPREAD | Remedy.ZONE_SPREAD:
            key = TOPOLOGY_KEYS[fix.kind]
            form = choose_spread_form(cluster, template, key)
            for label, value in form.node_selector.items():
                yield ValueChange(ref, f"nodeSelector[{label}]", UNSET, value, f"add the nodeSelector {label}={value}")
            current, new, wording = _spread_values(template, key, form.when_unsatisfiable)
            if needs_min_domains(cluster, template, key):
                setting = f"minDomains {MIN_DOMAINS}"
                wording = f"set {setting} in its {SPREAD_FIELD}" if current == new else f"{wording} with {setting}"
                new, wording = f"{new} ({setting})", f"{wording}, so that the autoscaler adds a node"
            yield ValueChange(ref, SPREAD_FIELD, current, new, wording)
        case Remedy.FASTER_EVICTION:
            current_s = find_toleration_s(template)
            yield ValueChange(
                ref, "tolerationSeconds", f"{current_s:g}" if current_s < inf else "unlimited", str(TOLERATION_S)
            )
        case Remedy.TOLERATE_TAINT:
            yield ValueChange(
                ref, f"tolerations[{fix.argument}]", UNSET, "Exists", f"add a toleration for {fix.argument}"
            )
        case Remedy.ANY_NODE:
            yield from (ValueChange(ref, field, value, UNSET) for field, value in _node_constraints(template))
        case Remedy.PDB:
            patch = pdb_patch(cluster, workload)
            if patch.is_new:
                new_pdb = ObjectRef(PDB, patch.namespace, patch.name)
                yield ValueChange(new_pdb, "maxUnavailable", UNSET, "1", "add a PDB with maxUnavailable 1")
            for pdb in cluster.disruption_budgets:
                if (pdb.namespace, pdb.name) == (patch.namespace, patch.name):
                    yield from allow_one_eviction(pdb)


def _spread_values(template: PodTemplate, key: str, when_unsatisfiable: str) -> tuple[str, str, str]:
    """Abbreviate the spread constraints of *template* before and after it gets one on *key*, and word that."""
    domain, rules = key.rpartition("/")[2], template.topology_spread_constraints
    subject = f"{SPREAD_FIELD} over {'nodes' if domain == 'hostname' else 'zones'}"
    rule = next((rule for rule in rules if rule.topology_key == key), None)
    suffix = f" with {SOFT_SPREAD}" if when_unsatisfiable == SOFT_SPREAD else ""
    if rule is None:
        others = [rule.topology_key.rpartition("/")[2] for rule in rules]
        return "+".join(others) or UNSET, "+".join([*others, domain]), f"add {subject}{suffix}"
    if not (rule.selector and rule.selector.matches(template.labels)):
        wording = f"make {SPREAD_FIELD} select its own pods{suffix}"
        return f"{domain} (selects other pods)", f"{domain} (its own pods)", wording
    if rule.when_unsatisfiable != when_unsatisfiable:
        wording = f"set {when_unsatisfiable} in {subject}"
        return f"{domain} ({rule.when_unsatisfiable})", f"{domain} ({when_unsatisfiable})", wording
    return f"{domain} (maxSkew {rule.max_skew})", f"{domain} (maxSkew 1)", f"set maxSkew 1 in {subject}"


def find_toleration_s(template: PodTemplate) -> float:
    """Return how long the pods of *template* stay on an unreachable node; inf if they are never evicted."""
    for toleration in template.tolerations:
        if toleration.key in ("", UNREACHABLE_KEY) and toleration.effect in ("", "NoExecute"):
            return inf if toleration.toleration_s is None else toleration.toleration_s
    return DEFAULT_TOLERATION_S


def _node_constraints(template: PodTemplate) -> Iterator[tuple[str, str]]:
    if template.node_name:
        yield "nodeName", template.node_name
    for key, value in template.node_selector.items():
        if key not in PLATFORM_LABELS:
            yield f"nodeSelector[{key}]", value
    if template.node_affinity:
        yield "nodeAffinity", "required"
