"""A change as the rules see it: the cluster before, after, and after a restart of the same pods without the change."""

from collections import Counter
from collections.abc import Collection, Iterator, Mapping
from dataclasses import asdict, dataclass, fields, replace
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.parallel import Nodes
from gxsim.analysis.core.reschedule import Rescheduling, simulate_rescheduling
from gxsim.analysis.edits.keep_placement import place_sides, restarted_from
from gxsim.analysis.edits.rolled_out import RolledOut
from gxsim.analysis.edits.rollouts import effects, still_waiting
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.review.base.edits import Edit, Edits, at_path
from gxsim.analysis.review.base.selectable import Selectable
from gxsim.analysis.review.findings import Key, key_of
from gxsim.analysis.review.source.sides import Sides
from gxsim.kube.apiserver.pod_references import lacking_objects
from gxsim.kube.apiserver.pod_security_enforcement import pod_security_denial
from gxsim.kube.kubelet.image_pulls import Images
from gxsim.kube.state import NO_OWNER, PENDING, Owner, root_of, roots
from gxsim.loader.apply.immutable_fields import RefusedUpdate, left_out_objects, refused_updates
from gxsim.loader.objects.objects import WORKLOADS
from gxsim.loader.objects.precedence import identity_of
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.never_ready import idle_liveness_probes, why_never_ready
from gxsim.model.k8s.pod import PodAffinityTerm, PodTemplate, TopologySpreadConstraint
from gxsim.simulation.dependencies.workloads import TO_AN_END
from gxsim.simulation.faults.operations import RESTARTED_AT
from gxsim.simulation.reasons import brief_text

# Fields of a template that decide neither where its pods run nor how they fare; labels only if something selects them.
INERT_FIELDS = ("labels", "annotations", "manifest", "written", "saved_needs")
OF_CONTAINERS = ("containers", "init_containers", "requests", "limits", "scored_requests")
OF_NODES = (
    "node_selector",
    "node_affinity",
    "preferred_node_terms",
    "pod_affinity",
    "pod_anti_affinity",
    "topology_spread_constraints",
)
READ_LABELS = (
    "kubernetes.io",
    "k8s.io",
    "k3s.io",
    "gxsim",
)  # domains of labels of nodes that mean something by themselves
SETTINGS = ("configMap", "secret", "projected", "downwardAPI")  # kinds of volumes


class Side:
    """One placed cluster with its workloads by their keys; ``pending`` counts the pods that losses have left so."""

    def __init__(self, placed: Placed):
        self.placed, self.state = placed, placed.state
        tops = (owner for owner in self.state.owners if owner.parent == NO_OWNER and not owner.deleted)
        self.workloads: dict[Key, Owner] = {owner.full_key: owner for owner in tops}
        self.pending: dict[Nodes, int] = {}
        self._pending_workloads: dict[Nodes, Counter[Key]] = {}

    def lose(self, nodes: Nodes) -> Rescheduling:
        """What the scheduler makes of the loss of *nodes*."""
        loss = simulate_rescheduling(self.state, nodes, self.placed.framework.profile)
        self.pending[nodes] = len(loss.pending)
        owners = (root_of(loss.state, decision.pod) for decision in loss.pending)
        self._pending_workloads[nodes] = Counter(self.state.owners[row].full_key for row in owners if row != NO_OWNER)
        return loss

    def pending_without(self, nodes: Nodes) -> Counter[Key]:
        """How many pods of each workload the loss of *nodes* leaves Pending."""
        if nodes not in self._pending_workloads:
            self.lose(nodes)
        return self._pending_workloads[nodes]

    @cached_property
    def pods(self) -> dict[Key, list[int]]:
        """The rows of each workload's pods that have a node."""
        state, pods = self.state, {key: list[int]() for key in self.workloads}
        rows = np.flatnonzero(state.pod_active & (state.pod_node != PENDING))
        for pod, root in zip(rows.tolist(), roots(state)[rows].tolist(), strict=True):
            if root != NO_OWNER:
                pods.setdefault(state.owners[root].full_key, []).append(pod)
        return pods

    @cached_property
    def surplus(self) -> list[int]:
        """The pods on nodes that Deployments have beyond their replicas, as a rollout is stuck."""
        deployments = (item for item in self.workloads.items() if item[0][0] == "Deployment")
        return [pod for key, owner in deployments for pod in self.pods[key][owner.replicas :]]

    @cached_property
    def requested(self) -> np.ndarray:
        """(resources,) what the pods on nodes request, without the surplus."""
        templates = (self.state.templates[row] for row in self.state.pod_template[self.surplus].tolist())
        return self.state.requested.sum(axis=0) - sum(self.state.requests_of(one, one.requests) for one in templates)

    @cached_property
    def selectable(self) -> Selectable:
        """The pods that selectors can match."""
        return Selectable(self.state)

    @cached_property
    def in_namespace(self) -> dict[str, list[Owner]]:
        """The workloads by their namespace."""
        owners: dict[str, list[Owner]] = {}
        for owner in self.workloads.values():
            owners.setdefault(owner.namespace, []).append(owner)
        return owners

    def workloads_of(self, pods: Collection[int]) -> tuple[Key, ...]:
        """The keys of the workloads of *pods*."""
        rows = dict.fromkeys(self._roots[list(pods)].tolist())
        return tuple(self.state.owners[row].full_key for row in rows if row != NO_OWNER)

    @cached_property
    def _roots(self) -> np.ndarray:
        return roots(self.state)


@dataclass(frozen=True, kw_only=True)
class Change:
    """What *sides* differ in, and the three clusters that findings compare.

    *rollout* leads from ``old`` to ``new``. *restart* leads from ``old`` to ``restarted`` and only replaces the pods of
    the workloads in *replaced*, whose templates change: what goes wrong there, too, is not the fault of the change.
    """

    sides: Sides
    edits: Edits
    refused: dict[Key, RefusedUpdate]
    replaced: tuple[Key, ...]
    rollout: RolledOut
    restart: RolledOut
    old: Side
    new: Side
    restarted: Side
    predecessors: dict[Key, Key]
    expired: tuple[Key, ...] = ()  # edited Jobs that are taken to be gone, so that they are created anew

    def old_key(self, key: Key) -> Key:
        """What the workload *key* was before the change, if it has another name or kind now."""
        return self.predecessors.get(key, key)

    @property
    def is_restart(self) -> bool:
        """Whether the change does nothing but replace pods by equal ones."""
        return self.rollout is self.restart

    @cached_property
    def has_other_model(self) -> bool:
        """Whether the Model differs, as it is written or by the servers that the nodes show."""
        return _models_differ(self.sides)

    @cached_property
    def has_other_nodes(self) -> bool:
        """Whether nodes come, go or differ in more than labels that nothing selects."""
        labels = set[str]()
        for old, new in (edit for key, edit in self.edits.items() if key[0] == "Node"):
            if not (old and new) or _without_labels(old.value) != _without_labels(new.value):
                return True
            before, after = (one.value["metadata"].get("labels") or {} for one in (old, new))
            labels |= {key for key in {*before, *after} if before.get(key) != after.get(key)}
        rules = _node_rules(self.old) + _node_rules(self.new) if labels else ""
        return any(key.partition("/")[0].endswith(READ_LABELS) or key in rules for key in labels)

    def is_only_restarted(self, key: Key) -> bool:
        """Whether the new template of the workload *key* differs in nothing that matters."""
        return self.restarted.workloads[key].workload.template is self.new.workloads[key].workload.template

    def is_harmless(self, key: Key) -> bool:
        """Whether the workload *key* differs in nothing that decides where its pods run and how they fare."""
        selected = _selected_labels(self.old.state.cluster) | _selected_labels(self.new.state.cluster)
        old, new = (_essence(side.workloads[key].workload.template, selected) for side in (self.old, self.new))
        return old == new and _same_but_for_template(self.old, self.new, key)

    @cached_property
    def waiting(self) -> dict[Key, tuple[str, str]]:
        """The status and its reason, for each affected workload that wants pods and runs none on either side."""
        idle = [key for key in self.touched if key in self.old.workloads and key[0] != "CronJob"]
        idle = [key for key in idle if not (self.old.pods[key] or self.new.pods[key])]
        rows = still_waiting(self.old.placed, self.new.placed) if idle else ()
        reasons = {key_of(row["workload"]): brief_text(row["why"]) for row in rows}
        refused = {brief_text(row["why"]) for row in self.new.placed.refused().rows()} if reasons else set()
        waiting = {
            key: ("no node fits its pods, before or after the change", "") for key in idle if key[0] == "DaemonSet"
        }
        for key in (key for key in idle if key in reasons):
            why, fate = reasons[key], "rejected" if reasons[key] in refused else "Pending"
            waiting[key] = f"its pods are {fate} before and after the change", why
        return waiting

    def keeps_rules(self, key: Key) -> bool:
        """Whether the workload *key* has as many pods or more, and these differ in nothing but their containers."""
        if not (key in self.old.workloads and key in self.new.workloads):
            return False
        before, after = (side.workloads[key].workload.template for side in (self.old, self.new))
        old, new = (_essence(one, {*before.labels, *after.labels}) for one in (before, after))
        is_same = all(old[name] == new[name] for name in old if name not in OF_CONTAINERS)
        return is_same and len(self.new.pods[key]) >= len(self.old.pods[key])

    @cached_property
    def touched(self) -> list[Key]:
        """The workloads after the change that an edit may concern: those of its namespace, or all."""
        if self.is_restart:
            return []
        namespaces = {namespace for _, namespace, _ in self.edits}
        return [key for key in self.new.workloads if not namespaces or "" in namespaces or key[1] in namespaces]


class Applied(NamedTuple):
    """A change that is already simulated, and the updates that the API server rejected on the way."""

    before: Placed
    rollout: RolledOut
    rejected: Mapping[Key, RefusedUpdate]


def played_change(sides: Sides, applied: Applied | None = None) -> Change:
    """The change between *sides*, rolled out unless it is *applied* already. Raises ScenarioError without any node."""
    objects, edits = (sides.old.objects, sides.new.objects), Edits(sides)
    left_out, updates = left_out_objects(*objects, sides.new.cluster.notes), refused_updates(*objects)
    if applied:
        left_out |= {key: update for key, update in applied.rejected.items() if key not in updates}
    expired = tuple(key for key in updates if _has_expired(key, edits))
    refused = left_out | {key: update for key, update in updates.items() if key not in expired}
    before, rollout = (applied.before, applied.rollout) if applied else place_sides(sides.old, sides.new, refused)
    old, new = Side(before), Side(rollout.placed)
    if rollout.is_given:
        rollout = replace(effects(before, None, rollout.placed), is_given=True)
    templates = {} if rollout.is_given else dict(_restarted_templates(old, new))
    is_inert = {key for key, template in templates.items() if template is new.workloads[key].workload.template}
    is_alike = edits and all(key in is_inert and _same_but_for_template(old, new, key) for key in edits)
    if is_alike and not refused and not _models_differ(sides):
        restart = rollout
    elif templates:
        edits_no_other = edits.keys() == templates.keys() and not refused
        restart = restarted_from(before, templates, rollout.start if edits_no_other else None)
    else:
        restart = RolledOut(placed=before)
    restarted = next((side for side in (old, new) if side.placed is restart.placed), None) or Side(restart.placed)
    predecessors = dict(_predecessors(old, new, edits))
    edits |= {key: Edit(edits[before].old, edits[key].new) for key, before in predecessors.items()}
    return Change(
        predecessors=predecessors,
        expired=expired,
        sides=sides,
        edits=edits,
        refused=refused,
        replaced=tuple(templates),
        rollout=rollout,
        restart=restart,
        old=old,
        new=new,
        restarted=restarted,
    )


def _has_expired(key: Key, edits: Edits) -> bool:
    """Whether *key* is a Job that is deleted some time after its end, and that no snapshot shows."""
    old = edits[key].old if key[0] == "Job" and key in edits else None
    if old is None or at_path(old.value, ("spec", "ttlSecondsAfterFinished")) is None:
        return False
    live = (identity_of(one) for one in edits.sides.old.objects if one.kind == "Job" and one.is_live)
    return not at_path(old.value, ("spec", "suspend")) and all(one and one[1:] != key for one in live)


def _predecessors(old: Side, new: Side, edits: Edits) -> Iterator[tuple[Key, Key]]:
    """Each added workload that takes the place of a removed one: by its name, its pods' labels or their Service.

    A Job also does so by the names of its images, as a Job with a version in its name has nothing else in common.
    """
    gone = [key for key in edits if key in old.workloads and key not in new.workloads]
    for key in (key for key in edits if gone and key in new.workloads and key not in old.workloads):
        alike = (one for one in gone if one[1] == key[1] and (one[0] in TO_AN_END) == (key[0] in TO_AN_END))
        fits = {one: _likeness(old, one, new, key) for one in alike}
        if fits and any(fits[best := max(fits, key=fits.__getitem__)]):
            gone.remove(best)
            yield key, best


def _likeness(old: Side, before: Key, new: Side, key: Key) -> tuple[bool, ...]:
    selector, labels = old.workloads[before].workload.selector, new.workloads[key].workload.template.labels
    has_service = not _services_of(old, before).isdisjoint(_services_of(new, key))
    is_same_job = before[0] == key[0] == "Job" and _images_of(old, before) == _images_of(new, key)
    has_same_stem = is_same_job and _stem(before[2]) == _stem(key[2])
    is_selected = selector is not None and selector.matches(labels)
    return before[2] == key[2], has_same_stem, is_selected, has_service, is_same_job


def _images_of(side: Side, key: Key) -> list[tuple[str, str]]:
    return [(one.name, one.image_name) for one in side.workloads[key].workload.template.containers]


def _stem(name: str) -> list[str]:
    """The parts of *name* without a digit: no version, revision or hash."""
    return [part for part in name.split("-") if part.isalpha()]


def _services_of(side: Side, key: Key) -> set[str]:
    labels, own = side.workloads[key].workload.template.labels, side.state.cluster.services
    return {one.name for one in own if one.namespace == key[1] and one.selector and one.selector.matches(labels)}


def _without_labels(manifest: Any) -> Any:
    return {**manifest, "metadata": {**manifest["metadata"], "labels": None}}


def _node_rules(side: Side) -> str:
    """All that may name the label of a node, as text."""
    state, case = side.state, side.placed.case
    templates = {*state.templates, *(owner.template for owner in side.workloads.values())}
    of_pods = {repr([getattr(template, name) for name in OF_NODES]) for template in templates}
    of_volumes = {volume.node_affinity for volume in state.storage.volumes.values()}
    return repr((of_pods, of_volumes, state.cluster.storage_classes, case.profile, case.model))


def _models_differ(sides: Sides) -> bool:
    models = (side.model for side in (sides.old, sides.new))
    old, new = ((replace(one, needs=()), [asdict(need) | {"at": ""} for need in one.needs]) for one in models)
    return old != new


def _same_but_for_template(old: Side, new: Side, key: Key) -> bool:
    before, after = old.workloads[key].workload, new.workloads[key].workload
    own = {
        name: getattr(before, name) for name in ("template", "labels", "source", "update_revision", "current_revision")
    }
    return key[0] in WORKLOADS and replace(after, **own) == before


def _restarted_templates(old: Side, new: Side) -> Iterator[tuple[Key, PodTemplate]]:
    """For each workload whose pods are replaced, a template that does so and changes nothing else.

    That is the new one where it differs in nothing that matters, so that chance is the same on both sides.
    """
    pairs = {
        key: (old.workloads[key].workload.template, owner.workload.template)
        for key, owner in new.workloads.items()
        if key in old.workloads and owner.kind not in ("Job", "CronJob")
    }
    pairs = {key: (before, after) for key, (before, after) in pairs.items() if not before.is_written_like(after)}
    selected = _selected_labels(old.state.cluster) | _selected_labels(new.state.cluster) if pairs else set()
    for key, (before, after) in pairs.items():
        is_as_sound = _defects(before, old.state.cluster) == _defects(after, new.state.cluster)
        starts_alike = _never_pulled(before, old) == _never_pulled(after, new)
        if is_as_sound and starts_alike and _essence(before, selected) == _essence(after, selected):
            yield key, after
        else:
            yield key, replace(before, annotations={**before.annotations, RESTARTED_AT: "now"})


def _never_pulled(template: PodTemplate, side: Side) -> list[tuple[str, str]]:
    """The images of *template* that a node must have, so that their tags and pull policies decide whether it starts."""
    return [(one.image, one.image_pull_policy) for one in side.state.records.take(Images).never_pulled(template)]


def _defects(template: PodTemplate, cluster: Cluster) -> tuple[object, ...]:
    """What is wrong with *template* in fields that only its manifest has; Secrets are seldom in a repository."""
    spec = template.manifest.get("spec") or {}
    lacking = {one for one in lacking_objects(cluster, template) if one.key or one.kind != "Secret"}
    return why_never_ready(spec), idle_liveness_probes(spec), lacking, pod_security_denial(cluster, template) is None


def _selected_labels(cluster: Cluster) -> set[str]:
    """The keys of the labels by which anything selects pods."""
    rules: list[PodAffinityTerm | TopologySpreadConstraint] = []
    for template in (workload.template for workload in cluster.workloads):
        rules += template.topology_spread_constraints
        for affinity in (template.pod_affinity, template.pod_anti_affinity):
            rules += [*affinity.required, *affinity.preferred]
    keys = {key for rule in rules for key in rule.match_label_keys}
    selectors = [rule.selector for rule in rules] + [service.selector for service in cluster.services]
    selectors += [budget.selector for budget in cluster.disruption_budgets]
    return keys | {one.key for selector in selectors if selector for one in selector.requirements}


def _essence(template: PodTemplate, selected: Collection[str]) -> dict[str, Any]:
    """What decides where the pods of *template* run and how they fare."""
    essence = {one.name: getattr(template, one.name) for one in fields(template) if one.name not in INERT_FIELDS}
    for name in ("containers", "init_containers"):
        essence[name] = [replace(one, image=one.image_name, image_pull_policy="") for one in essence[name]]
    return essence | {
        "volumes": [volume for volume in template.volumes if volume.keys().isdisjoint(SETTINGS)],
        "labels": {key: value for key, value in template.labels.items() if key in selected},
    }
