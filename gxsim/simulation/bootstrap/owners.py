"""Create the controller objects at time 0, and assign each pod of the input to its owner.

An owner that the snapshot lacks, or whose kind is unknown, is inferred from its pods and listed in ``state.notes``.
Treating those pods as bare pods would predict outages that do not happen.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import admit_owner, counts_as
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, template_hash
from gxsim.kube.controllers.workloads.replica_set import build_replica_set
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.inferred_owners import (
    REPLICATED,
    TERMINAL_PHASES,
    Key,
    build_shared_template,
    find_newest,
    find_ordinals,
    infer_kind,
    infer_workload,
    is_live_pod,
)
from gxsim.kube.state.label_index import LabelIndex, build_selector_index, pod_index_keys
from gxsim.kube.state.operators import returns_with_node
from gxsim.kube.state.workloads import Rollouts
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Service, Workload
from gxsim.model.k8s.pod import HASH_LABEL, KNOWN_CONTROLLERS, REVISION_LABEL, Pod, PodTemplate
from gxsim.util.grouping import group_by

PARENT_KINDS = {"ReplicaSet": "Deployment", "Job": "CronJob"}  # child kind -> parent kind
EQUIVALENT_KINDS = {"ReplicationController": "ReplicaSet"}  # controllers that replace pods in the same way
MISSING_REPLICA_SETS_NOTE = Note(
    category=ASSUMED,
    subject="ReplicaSets",
    reason="pods are matched to Deployments by name",
    missing=("ReplicaSet",),
)


class OwnerResolver:
    """Adds the input's workloads to *state* as owners. ``pod_owners`` holds each input pod's owner row, in order.

    ``replacing`` has the rows of the owners that were waiting for departed pods to leave.
    """

    def __init__(self, state: ClusterState, created_s: float):
        self.state, self.created_s = state, created_s
        self.workloads: dict[Key, Workload] = {}
        for workload in state.cluster.workloads:
            self.workloads.setdefault(workload.full_key, workload)
        self.stand_ins = {workload.owner_key: key for key, workload in self.workloads.items() if workload.stand_in}
        self.admission = Admission(state)
        self.rows: dict[Key, int] = {}
        self.departed_owners = {self._owner_key(pod) for pod in state.cluster.departed_pods}
        self.replacing: set[int] = set()
        self.pods: dict[Key, list[Pod]] = defaultdict(list)
        keys = [self._owner_key(pod) for pod in state.cluster.pods]
        self._note_one_off()
        for owner_key, pod in zip(keys, state.cluster.pods, strict=True):
            if owner_key is not None:
                self.pods[owner_key].append(pod)
        self.awaited_sets = {key for key in (*self.workloads, *self.pods) if key[0] == "ReplicaSet"}  # not yet added
        self.set_counts = Counter(key[1] for key in self.awaited_sets)  # by namespace, both awaited and added ones
        self.children = group_by(state.cluster.workloads, self._parent)
        self.unlisted = self._find_unlisted_sets()
        for key, workload in self.workloads.items():
            if self._parent(workload) is None:
                self._add_workload(key, workload)
        for key in [key for key in self.pods if key not in self.rows]:
            self._add_assumed_owner(key, self.pods[key])
        self.replacing.update(row for key, row in self.rows.items() if key in self.departed_owners)
        self.pod_owners = [self._owner_row(key, pod) for key, pod in zip(keys, state.cluster.pods, strict=True)]

    # ---- pod ownership ------------------------------------------------------------------------------------------

    @cached_property
    def _selectors(self) -> tuple[list[Key], LabelIndex]:
        """The keys of all workloads, and an index of their selectors in the same order."""
        return list(self.workloads), build_selector_index((w.namespace, w.selector) for w in self.workloads.values())

    @cached_property
    def _standalone_services(self) -> tuple[list[Service], LabelIndex]:
        """The Services without an owner, and an index of their selectors in the same order."""
        services = [service for service in self.state.cluster.services if service.owner is None]
        return services, build_selector_index((service.namespace, service.selector) for service in services)

    def _selecting(self, namespace: str, labels: Mapping[str, str]) -> Iterator[Key]:
        """Yield the keys of the workloads whose selectors match *labels* in *namespace*, in input order."""
        keys, index = self._selectors
        for number in index.lookup(pod_index_keys(namespace, labels)):
            selector = self.workloads[keys[number]].selector
            if selector is not None and selector.matches(labels):
                yield keys[number]

    def _parent(self, workload: Workload) -> Key | None:
        """Return the key of a ReplicaSet's Deployment or a Job's CronJob; None if it is not in the input."""
        if workload.owner is None and workload.kind == "ReplicaSet":
            return self._adopting_deployment(workload)
        if workload.owner is None or PARENT_KINDS.get(workload.kind) != workload.owner.kind:
            return None
        return workload.owner_key if workload.owner_key in self.workloads else None

    def _adopting_deployment(self, replica_set: Workload) -> Key | None:
        """Return the key of the Deployment whose selector adopts an ownerless ReplicaSet, or None.

        If several match, prefer the one that the ReplicaSet is named after. Source: getReplicaSetsForDeployment in
        kubernetes pkg/controller/deployment/deployment_controller.go.
        """
        namespace, labels = replica_set.namespace, replica_set.template.labels
        named = ("Deployment", namespace, replica_set.name.removesuffix(f"-{labels.get(HASH_LABEL)}"))
        deployments = [key for key in self._selecting(namespace, labels) if key[0] == "Deployment"]
        return named if named in deployments else next(iter(deployments), None)

    def _owner_key(self, pod: Pod) -> Key | None:
        """Return the key of the controller that replaces *pod*, in the input or not. None for bare and static pods."""
        if pod.static or self._is_one_off(pod):
            return None
        if key := pod.owner_key:
            return self.stand_ins.get(key, key)
        if pod.other_owner and pod.template.recreation:  # its operator replaces it without being its controller
            return pod.other_owner.kind, pod.template.namespace, pod.other_owner.name
        return self._adopting_workload(pod) if pod.node_name else None

    def _is_one_off(self, pod: Pod) -> bool:
        """Return True if *pod* runs to completion under an unknown controller, and so is not replaced.

        A pod that a Service without an owner selects is a server, whatever its ``restartPolicy``.
        """
        if pod.template.recreation:  # the operator itself recreates a pod that belongs to its node
            return returns_with_node(pod.template)
        if pod.owner is None or pod.owner.kind in KNOWN_CONTROLLERS or not pod.template.runs_to_completion:
            return False
        services, index = self._standalone_services
        numbers = index.lookup(pod_index_keys(pod.template.namespace, pod.template.labels))
        return not any(services[number].selects(pod.template) for number in numbers)

    def _note_one_off(self) -> None:
        """Add a note for each unknown controller that is assumed not to replace its pods."""
        one_off = [pod for pod in self.state.cluster.pods if pod.phase not in TERMINAL_PHASES and self._is_one_off(pod)]
        reason = "its pods run to completion and are assumed not to be recreated"
        owners = ((pod.owner, pod.template.namespace) for pod in one_off if pod.owner and not pod.template.recreation)
        for subject in dict.fromkeys(f"{owner.kind} {namespace}/{owner.name}" for owner, namespace in owners):
            self.state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason))

    def _owner_row(self, key: Key | None, pod: Pod) -> int:
        """Return the owner row for *pod* and its owner *key*. A StatefulSet owns only pods with matching names."""
        if key is None:
            return NO_OWNER
        row = self.rows.get(key, self.rows.get(("Pod", key[1], pod.name), NO_OWNER))
        controller = self.state.owners[row] if row != NO_OWNER else None
        is_misnamed = controller and controller.kind == "StatefulSet" and controller.ordinal_of(pod.name) < 0
        return NO_OWNER if is_misnamed else row

    def _adopting_workload(self, pod: Pod) -> Key | None:
        """Return the key of the workload whose selector adopts an ownerless running pod (ClaimPods), or None.

        This handles exports without ``ownerReferences``. A Deployment adopts through a ReplicaSet, which need not be in
        the input: its name is the Deployment's plus the pod's template hash.
        """
        namespace, labels = pod.template.namespace, pod.template.labels
        hashed = labels.get(HASH_LABEL)
        for kind, _, name in self._selecting(namespace, labels):
            if kind == "Deployment" and hashed and pod.name.startswith(f"{name}-{hashed}-"):
                return "ReplicaSet", namespace, f"{name}-{hashed}"
            if kind == "StatefulSet" and pod.name.rpartition("-")[0] == name:
                return kind, namespace, name
            if kind in ("DaemonSet", "ReplicaSet", "ReplicationController"):
                return kind, namespace, name
        return None

    # ---- owners in the input ------------------------------------------------------------------------------------

    def _add_workload(self, key: Key, workload: Workload) -> None:
        """Add *workload* as an owner, with the ReplicaSets or Jobs that it created."""
        row = self._add_owner(key, Owner.from_workload(workload, created_s=self.created_s))
        if workload.kind == "Deployment":
            self._add_replica_sets(row, workload, key)
            return
        if workload.kind in ("StatefulSet", "DaemonSet"):
            self._name_revision(self.state.owners[row], self.pods[key])
        if workload.kind == "StatefulSet" and self.pods[key]:
            self.state.owners[row].role_labels = _role_labels(self.state.owners[row], self.pods[key])
        elif workload.kind in REPLICATED:
            self.state.owners[row].role_templates = _role_templates(workload.template, self.pods[key])
        for child in self.children[key]:
            owner = Owner.from_workload(child, parent=row, created_s=self.created_s)
            self._add_owner(child.full_key, owner)

    def _add_owner(self, key: Key, owner: Owner) -> int:
        """Add *owner* to the state under *key*, and return its row."""
        owner.kind = EQUIVALENT_KINDS.get(owner.kind, owner.kind)
        self.rows[key] = self.state.add_owner(owner)
        self.set_counts[key[1]] += counts_as(owner, "ReplicaSet") - (key in self.awaited_sets)
        self.awaited_sets.discard(key)
        return self.rows[key]

    def _name_revision(self, owner: Owner, pods: Sequence[Pod]) -> None:
        """Give the current template of *owner* the revision name that it has in the snapshot.

        gxsim's own hashes never match the cluster's. The name is ``status.updateRevision``, or else the most common
        label among *pods*, preferring pods that match the template. A manifest whose template matches no pod is a new
        revision. Without pods the name still applies, so that the pods which gxsim creates count as up to date.
        """
        live = [pod.template for pod in pods if pod.phase not in TERMINAL_PHASES]
        if not live:
            if owner.workload.update_revision:
                owner.name_revision(owner.workload.update_revision)
            return
        labels = Counter(template.labels.get(REVISION_LABEL, "") for template in live)
        matching = {
            template.labels.get(REVISION_LABEL, "") for template in live if owner.template.could_create(template)
        }
        commonest = max(sorted(labels), key=lambda label: (label in matching, labels[label]))
        if owner.workload.update_revision or matching or _is_live(owner.workload):
            owner.name_revision(owner.workload.update_revision or commonest)
        if owner.kind == "StatefulSet":
            owner.current_template = _current_template(owner, pods)

    # ---- ReplicaSets of a Deployment ----------------------------------------------------------------------------

    def _add_replica_sets(self, row: int, deployment: Workload, key: Key) -> None:
        """Add a Deployment's ReplicaSets: those in the input, those inferred from its pods, or a new one."""
        sets = [Owner.from_workload(workload, parent=row, created_s=self.created_s) for workload in self.children[key]]
        for replica_set in sets:
            template = replica_set.template
            replica_set.name_revision(template.labels.get(HASH_LABEL) or template_hash(template))
        sets += [self._infer_replica_set(row, unlisted, self.pods[unlisted]) for unlisted in self.unlisted[key]]
        controller = self.state.owners[row]
        pods = {s.name: self.pods.get(s.full_key, []) for s in sets}
        current = _find_current_replica_set(controller, sets, pods)
        is_recreating = self._is_recreating(deployment, sets, pods)
        if is_recreating:
            if current is None:
                current = build_replica_set(self.state, row, deployment.template, self.created_s)
                sets.append(current)
            current.replicas = controller.replicas
        if current is not None:
            controller.name_revision(current.revision_name)
            listed = _is_live(deployment) and current.workload.kind == "ReplicaSet"
            if not listed and not any(s.replicas for s in sets if s is not current):
                current.replicas = controller.replicas  # the Deployment may have been scaled since
        elif not sets and not _is_paused_without_pods(deployment):
            template, replicas = deployment.template, deployment.replicas
            first = build_replica_set(self.state, row, template, self.created_s, replicas=replicas)
            sets = [first] if deployment.present_pods or self._is_admitted(first) else []
        # emits an Event if a quota rejects it
        elif not deployment.paused and self.admission.quotas.get(deployment.namespace):
            self._is_admitted(build_replica_set(self.state, row, deployment.template, self.created_s))
        for replica_set in sets:
            replica_set.role_templates = _role_templates(replica_set.template, pods.get(replica_set.name, ()))
        rows = {self._add_owner(s.full_key, s) for s in sets}
        running = [index for index in rows if self.state.owners[index].replicas]
        if current is not None and running == [self.rows[current.full_key]]:
            self.state.records.get_or_create(Rollouts).complete[row] = running[0]
        if is_recreating:
            self.replacing.update(running)

    def _is_recreating(self, deployment: Workload, sets: Sequence[Owner], pods: Mapping[str, list[Pod]]) -> bool:
        """Return True if the old pods of *deployment* have departed, so that its Recreate strategy starts new ones."""
        if deployment.paused or any(replica_set.replicas for replica_set in sets):
            return False
        if any(pod.phase not in TERMINAL_PHASES for owned in pods.values() for pod in owned):
            return False
        return any(replica_set.full_key in self.departed_owners for replica_set in sets)

    def _is_admitted(self, replica_set: Owner) -> bool:
        """Return True if quotas admit a new ReplicaSet, counting all ReplicaSets of the input, added or not."""
        if not self.admission.quotas.get(replica_set.namespace):
            return True
        present = self.set_counts[replica_set.namespace]
        return admit_owner(self.state, replica_set, self.admission, self.created_s, present=present)

    def _find_unlisted_sets(self) -> dict[Key, list[Key]]:
        """Return the ReplicaSets that pods name but the input lacks, by the Deployment that created them."""
        result: dict[Key, list[Key]] = defaultdict(list)
        for key, pods in self.pods.items():
            kind, namespace, name = key
            labels = pods[0].template.labels
            deployment = ("Deployment", namespace, name.removesuffix(f"-{labels.get(HASH_LABEL)}"))
            if kind != "ReplicaSet" or key in self.workloads or deployment not in self.workloads:
                continue
            selector = self.workloads[deployment].selector
            if deployment[2] != name and (selector is None or selector.matches(labels)):
                result[deployment].append(key)
        if result and self.state.cluster.lacks("ReplicaSet"):
            self.state.notes.append(MISSING_REPLICA_SETS_NOTE)
        return result

    def _infer_replica_set(self, row: int, key: Key, pods: Sequence[Pod]) -> Owner:
        """Infer the ReplicaSet *key* of the Deployment in *row* from its *pods*."""
        controller = self.state.owners[row]
        template, hashed = build_shared_template(pods), pods[0].template.labels[HASH_LABEL]
        owner = build_replica_set(self.state, row, controller.template, self.created_s, hashed=hashed)
        owner.name = key[2]
        if not controller.template.could_create(template):
            owner.template = template
        owner.replicas = sum(pod.phase not in TERMINAL_PHASES and not pod.terminating for pod in pods)
        owner.name_revision(hashed)
        return owner

    # ---- owners that the input lacks ----------------------------------------------------------------------------

    def _add_assumed_owner(self, key: Key, pods: Sequence[Pod]) -> None:
        """Add an owner for *pods* whose controller is unknown or missing, using the known kind that they resemble."""
        kind, namespace, name = key
        live = list(filter(is_live_pod, pods))
        if not live:
            return
        assumed_kind = infer_kind(key, live)
        if assumed_kind == "ReplicaSet" and len({pod.template.claims for pod in live}) > 1:
            for pod in live:  # each pod has its own volumes, which its replacement keeps
                self._add_owner(("Pod", namespace, pod.name), self._infer_owner(key, assumed_kind, [pod]))
        else:
            self._add_owner(key, self._infer_owner(key, assumed_kind, live))
        if live[0].template.recreation:
            return
        missing, reason = tuple[str, ...](), f"assumed to recreate pods like a {assumed_kind}"
        if kind in KNOWN_CONTROLLERS:
            missing = self.state.cluster.missing_kinds(kind, PARENT_KINDS.get(kind, kind), namespace=namespace)
            reason = f"{'' if missing else 'not in the input; '}assumed to recreate its pods"
        subject = f"{kind} {namespace}/{name}"
        self.state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, missing=missing))

    def _infer_owner(self, key: Key, assumed_kind: str, pods: Sequence[Pod]) -> Owner:
        """Build an owner of *assumed_kind* that could have created *pods*."""
        owner = Owner.from_workload(infer_workload(key, assumed_kind, pods), created_s=self.created_s)
        owner.name_revision(find_newest(pods).template.labels.get(REVISION_LABEL, ""))
        if assumed_kind == "StatefulSet":
            numbered = find_ordinals(pods)
            ordinals = numbered or range(len(pods))
            owner.pod_templates = dict(zip(ordinals, (pod.template for pod in pods), strict=True))
            owner.pod_names = dict(zip(ordinals, (pod.name for pod in pods), strict=True)) if not numbered else {}
        elif assumed_kind == "ReplicaSet":
            owner.role_templates = _role_templates(owner.template, pods)
        return owner


def _find_current_replica_set(deployment: Owner, sets: Sequence[Owner], pods: dict[str, list[Pod]]) -> Owner | None:
    """Return the ReplicaSet created from the Deployment's current template; None if it does not exist yet.

    The template of a ReplicaSet inferred from its pods may differ, because admission mutates pods.
    """
    revision = deployment.workload.update_revision
    same = [s for s in sets if _equals_ignoring_hash(deployment.template, s.template)]
    if not same:
        similar = [s for s in sets if deployment.template.could_create(s.template)]
        same = [s for s in similar if revision and s.workload.update_revision == revision] or similar
    if not same and _is_live(deployment.workload):
        same = [s for s in sets if s.workload.kind != "ReplicaSet"]
    newest = {s.name: max((pod.created_unix_s or 0.0 for pod in pods[s.name]), default=0.0) for s in same}
    return max(same, key=lambda s: (s.replicas > 0, newest[s.name], s.name), default=None)


def _current_template(controller: Owner, pods: Sequence[Pod]) -> PodTemplate | None:
    """Return the template of a StatefulSet's ``currentRevision`` from its pods; None unless it is updating."""
    updated, current = revision_label(controller), controller.workload.current_revision
    for pod in sorted(pods, key=lambda pod: (len(pod.name), pod.name)):
        label = pod.template.labels.get(REVISION_LABEL, "")
        if label and label != updated and label == (current or label):
            workload = controller.workload
            generated_pvcs = {workload.pvc_name(pvc, pod.name) for pvc in workload.claim_templates}
            claims = tuple(name for name in pod.template.claims if name not in generated_pvcs)
            return replace(pod.template, claims=claims)
    return None


def _is_paused_without_pods(deployment: Workload) -> bool:
    """Return True if *deployment* was paused before it had a ReplicaSet. It creates one only when resumed.

    Source: sync in kubernetes pkg/controller/deployment/sync.go.
    """
    return deployment.paused and not deployment.present_pods


def _is_live(workload: Workload) -> bool:
    """Return True if *workload* comes from the snapshot rather than from a manifest."""
    return workload.created_unix_s is not None


def _equals_ignoring_hash(template: PodTemplate, other: PodTemplate) -> bool:
    """Return True if a ReplicaSet's template *other* equals *template* apart from the hash label (EqualIgnoreHash)."""
    if not template.manifest:
        return template_hash(template) == template_hash(other)
    labels = {name: value for name, value in other.labels.items() if name != HASH_LABEL}
    has_same_metadata = template.labels == labels and template.annotations == other.annotations
    return has_same_metadata and template.manifest.get("spec") == other.manifest.get("spec")


# ---- labels that pods got at run time -------------------------------------------------------------------------------


def run_time_labels(owner: Owner, labels: Mapping[str, str]) -> dict[str, str]:
    """Return those of a pod's *labels* that were added or overwritten after *owner* created it.

    A pod of an older revision may simply have that revision's value, so only its added labels count.
    """
    expected = owner.template.labels
    revision = labels.get(REVISION_LABEL, "")
    is_updated = owner.workload.live is not None or owner.named_template not in (None, owner.template)
    is_outdated = is_updated or revision not in ("", owner.revision_name)
    return {
        name: value
        for name, value in labels.items()
        if name not in CONTROLLER_LABELS and (name not in expected or (value != expected[name] and not is_outdated))
    }


def _role_labels(stateful_set: Owner, pods: Sequence[Pod]) -> dict[int, dict[str, str]]:
    """Return, by ordinal, the labels of a StatefulSet's *pods* that come from neither template nor controller."""
    by_ordinal = {}
    for pod in pods:
        labels = run_time_labels(stateful_set, pod.template.labels)
        if labels and (ordinal := stateful_set.ordinal_of(pod.name)) >= 0:
            by_ordinal[ordinal] = labels
    return by_ordinal


def _role_templates(template: PodTemplate, pods: Sequence[Pod]) -> dict[PodTemplate, int]:
    """Count a ReplicaSet's *pods* whose labels differ from *template*, keyed by the template with their labels."""
    counts: dict[PodTemplate, int] = {}
    for pod in pods:
        labels = pod.template.labels
        if pod.phase in TERMINAL_PHASES or pod.terminating or labels == template.labels:
            continue
        role = next((role for role in counts if role.labels == labels), None) or replace(template, labels=labels)
        counts[role] = counts.get(role, 0) + 1
    return counts
