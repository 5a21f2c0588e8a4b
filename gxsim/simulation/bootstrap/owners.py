"""The controller objects at t = 0, and which of them each pod of the input belongs to.

Where a snapshot lacks the object, its pods say what it is like: such owners are assumed, and listed in ``state.notes``.
"""

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

from gxsim.kube.controllers.admission.admission import Admission
from gxsim.kube.controllers.admission.count_quotas import admit_owner, counts_as
from gxsim.kube.controllers.common.names import CONTROLLER_LABELS, HASH_LABEL, REVISION_LABEL, template_hash
from gxsim.kube.controllers.workloads.replica_set import replica_set_of
from gxsim.kube.controllers.workloads.stateful_set import revision_label
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.kube.state.label_index import LabelIndex, headings_of_pod, index_of_selectors
from gxsim.kube.state.workloads import Rollouts
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Service, Workload
from gxsim.model.k8s.pod import OwnerReference, Pod, PodTemplate
from gxsim.model.k8s.selectors import NodeSelector, NodeSelectorTerm, Requirement

Key = tuple[str, str, str]  # kind, namespace, name
CHILDREN = {"ReplicaSet": "Deployment", "Job": "CronJob"}  # by the kind that makes them
SAME_AS = {"ReplicationController": "ReplicaSet"}  # controllers that replace pods in the same way
REPLICATED = ("ReplicaSet", "ReplicationController")  # whose pods have generated names
REPLICA_SETS = Note(
    category=ASSUMED,
    subject="ReplicaSets",
    reason="pods are matched to Deployments by name",
    missing=("ReplicaSet",),
)
KNOWN = (*REPLICATED, "StatefulSet", "DaemonSet", "Job")  # controllers of pods whose rules gxsim has
OVER = ("Succeeded", "Failed")


class Owners:
    """Takes in the workloads of the input; ``of_pods`` has the owner of each of its pods, in their order."""

    def __init__(self, state: ClusterState, created_s: float):
        self.state, self.created_s = state, created_s
        self.workloads: dict[Key, Workload] = {}
        for workload in state.cluster.workloads:
            self.workloads.setdefault(workload.full_key, workload)
        self.admission = Admission(state)
        self.rows: dict[Key, int] = {}
        self.pods: dict[Key, list[Pod]] = defaultdict(list)
        keys = [self._key(pod) for pod in state.cluster.pods]
        self._note_one_off()
        for owner_key, pod in zip(keys, state.cluster.pods, strict=True):
            if owner_key is not None:
                self.pods[owner_key].append(pod)
        self.awaited_sets = {key for key in (*self.workloads, *self.pods) if key[0] == "ReplicaSet"}  # not yet taken in
        self.set_counts = Counter(key[1] for key in self.awaited_sets)  # by namespace: these, and those taken in
        self.children: dict[Key, list[Workload]] = defaultdict(list)
        for workload in state.cluster.workloads:
            parent = self._parent(workload)
            if parent is not None:
                self.children[parent].append(workload)
        self.unlisted = self._unlisted_sets()
        for key, workload in self.workloads.items():
            if self._parent(workload) is None:
                self._take(key, workload)
        for key in [key for key in self.pods if key not in self.rows]:
            self._assume(key, self.pods[key])
        self.of_pods = [self._row(key, pod) for key, pod in zip(keys, state.cluster.pods, strict=True)]

    # ---- whose a pod is -----------------------------------------------------------------------------------------

    @cached_property
    def _selectors(self) -> tuple[list[Key], LabelIndex]:
        return list(self.workloads), index_of_selectors((w.namespace, w.selector) for w in self.workloads.values())

    @cached_property
    def _lasting_services(self) -> tuple[list[Service], LabelIndex]:
        services = [service for service in self.state.cluster.services if service.owner is None]
        return services, index_of_selectors((service.namespace, service.selector) for service in services)

    def _selecting(self, namespace: str, labels: Mapping[str, str]) -> Iterator[Key]:
        """The workloads whose selectors match *labels* in *namespace*, in the order of the input."""
        keys, index = self._selectors
        for number in index.numbers(headings_of_pod(namespace, labels)):
            selector = self.workloads[keys[number]].selector
            if selector is not None and selector.matches(labels):
                yield keys[number]

    def _parent(self, workload: Workload) -> Key | None:
        """The Deployment of a ReplicaSet or the CronJob of a Job, if it is in the input."""
        if workload.owner is None and workload.kind == "ReplicaSet":
            return self._set_adopter(workload)
        if workload.owner is None or CHILDREN.get(workload.kind) != workload.owner.kind:
            return None
        return workload.owner_key if workload.owner_key in self.workloads else None

    def _set_adopter(self, replica_set: Workload) -> Key | None:
        """The Deployment that takes in a ReplicaSet without an owner, by its selector.

        Where several could, it is the one that the ReplicaSet is named for.
        Source: getReplicaSetsForDeployment in kubernetes pkg/controller/deployment/deployment_controller.go.
        """
        namespace, labels = replica_set.namespace, replica_set.template.labels
        named = ("Deployment", namespace, replica_set.name.removesuffix(f"-{labels.get(HASH_LABEL)}"))
        deployments = [key for key in self._selecting(namespace, labels) if key[0] == "Deployment"]
        return named if named in deployments else next(iter(deployments), None)

    def _key(self, pod: Pod) -> Key | None:
        """The object that replaces *pod*, in the input or not; None for a bare pod and for a static one."""
        if pod.static or self._is_one_off(pod):
            return None
        return pod.owner_key or (self._adopter(pod) if pod.node_name else None)

    def _is_one_off(self, pod: Pod) -> bool:
        """Whether *pod* runs to completion for a controller that gxsim does not know: it makes no pod in its place.

        What a lasting Service selects is there to serve, whatever its ``restartPolicy``.
        """
        if pod.owner is None or pod.owner.kind in KNOWN or not pod.template.runs_to_completion:
            return False
        services, index = self._lasting_services
        numbers = index.numbers(headings_of_pod(pod.template.namespace, pod.template.labels))
        return not any(services[number].selects(pod.template) for number in numbers)

    def _note_one_off(self) -> None:
        """Say of which controllers it is only assumed that they replace no pod."""
        one_off = [pod for pod in self.state.cluster.pods if pod.phase not in OVER and self._is_one_off(pod)]
        subjects = [
            f"{pod.owner.kind} {pod.template.namespace}/{pod.owner.name}"
            for pod in one_off
            if pod.owner and not pod.owner.returns_with_node
        ]
        reason = "its pods run to completion and are assumed not to be recreated"
        notes = (Note(category=ASSUMED, subject=subject, reason=reason) for subject in dict.fromkeys(subjects))
        self.state.notes.extend(notes)

    def _row(self, key: Key | None, pod: Pod) -> int:
        """The row of the owner of *pod* by its *key*; a StatefulSet has no pods but those with a name that it gives."""
        if key is None:
            return NO_OWNER
        row = self.rows.get(key, self.rows.get(("Pod", key[1], pod.name), NO_OWNER))
        controller = self.state.owners[row] if row != NO_OWNER else None
        return (
            NO_OWNER if controller and controller.kind == "StatefulSet" and controller.ordinal_of(pod.name) < 0 else row
        )

    def _adopter(self, pod: Pod) -> Key | None:
        """The workload that takes in a running pod without an owner, by its selector (ClaimPods).

        Exports without ``ownerReferences`` are read so. A Deployment selects through ReplicaSets, which need not be in
        the input: their names are its own and the hash that their pods carry.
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

    # ---- owners of the input ------------------------------------------------------------------------------------

    def _take(self, key: Key, workload: Workload) -> None:
        """One workload, and the ReplicaSets or Jobs that it made."""
        row = self._own(key, Owner.of(workload, created_s=self.created_s))
        if workload.kind == "Deployment":
            self._take_sets(row, workload, key)
            return
        if workload.kind in ("StatefulSet", "DaemonSet"):
            self._name_revision(self.state.owners[row], self.pods[key])
        if workload.kind == "StatefulSet":
            self.state.owners[row].role_labels = _role_labels(workload, self.pods[key])
        elif workload.kind in REPLICATED:
            self.state.owners[row].role_templates = _role_templates(workload.template, self.pods[key])
        for child in self.children[key]:
            owner = Owner.of(child, parent=row, created_s=self.created_s)
            self._own(child.full_key, owner)

    def _own(self, key: Key, owner: Owner) -> int:
        owner.kind = SAME_AS.get(owner.kind, owner.kind)
        self.rows[key] = self.state.own(owner)
        self.set_counts[key[1]] += counts_as(owner, "ReplicaSet") - (key in self.awaited_sets)
        self.awaited_sets.discard(key)
        return self.rows[key]

    def _name_revision(self, owner: Owner, pods: Sequence[Pod]) -> None:
        """Let the label that pods of the current template carry be the snapshot's own.

        That is ``status.updateRevision``, or else what most pods carry, those that look like the template first. A
        manifest beside the snapshot whose template none of them looks like has no pods yet.
        """
        live = [pod.template for pod in pods if pod.phase not in OVER]
        if not live:
            return
        labels = Counter(template.labels.get(REVISION_LABEL, "") for template in live)
        alike = {template.labels.get(REVISION_LABEL, "") for template in live if owner.template.makes(template)}
        most = max(sorted(labels), key=lambda label: (label in alike, labels[label]))
        if owner.workload.update_revision or alike or _is_live(owner.workload):
            owner.name_revision(owner.workload.update_revision or most)
        if owner.kind == "StatefulSet":
            owner.current_template = _current_template(owner, pods)

    # ---- ReplicaSets of a Deployment ----------------------------------------------------------------------------

    def _take_sets(self, row: int, deployment: Workload, key: Key) -> None:
        """The Deployment's ReplicaSets: those of the input, those that only its pods tell of, or a new one."""
        sets = [Owner.of(workload, parent=row, created_s=self.created_s) for workload in self.children[key]]
        for replica_set in sets:
            replica_set.name_revision(
                replica_set.template.labels.get(HASH_LABEL) or template_hash(replica_set.template)
            )
        sets += [self._set_of(row, unlisted, self.pods[unlisted]) for unlisted in self.unlisted[key]]
        controller = self.state.owners[row]
        pods = {s.name: self.pods.get(s.full_key, []) for s in sets}
        current = _current_set(controller, sets, pods)
        if current is not None:
            controller.name_revision(current.revision_name)
            listed = _is_live(deployment) and current.workload.kind == "ReplicaSet"
            if not listed and not any(s.replicas for s in sets if s is not current):
                current.replicas = controller.replicas  # the Deployment may have been scaled since
        elif not sets and not _is_held_back(deployment):
            template, replicas = deployment.template, deployment.replicas
            first = replica_set_of(self.state, row, template, self.created_s, replicas=replicas)
            sets = [first] if deployment.present_pods or self._admits(first) else []
        elif not deployment.paused and self.admission.quotas.get(deployment.namespace):  # its Event, if it is refused
            self._admits(replica_set_of(self.state, row, deployment.template, self.created_s))
        for replica_set in sets:
            replica_set.role_templates = _role_templates(replica_set.template, pods.get(replica_set.name, ()))
        rows = {self._own(s.full_key, s) for s in sets}
        running = [index for index in rows if self.state.owners[index].replicas]
        if current is not None and running == [self.rows[current.full_key]]:
            self.state.records.take(Rollouts).complete[row] = running[0]

    def _admits(self, replica_set: Owner) -> bool:
        """Whether quotas let in a new ReplicaSet beside all of the input, also those that are not taken in yet."""
        if not self.admission.quotas.get(replica_set.namespace):
            return True
        present = self.set_counts[replica_set.namespace]
        return admit_owner(self.state, replica_set, self.admission, self.created_s, present=present)

    def _unlisted_sets(self) -> dict[Key, list[Key]]:
        """ReplicaSets that are not in the input, by the Deployment that their name and pods say made them."""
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
            self.state.notes.append(REPLICA_SETS)
        return result

    def _set_of(self, row: int, key: Key, pods: Sequence[Pod]) -> Owner:
        """A ReplicaSet as its pods show it."""
        controller = self.state.owners[row]
        template, hashed = _shared_template(pods), pods[0].template.labels[HASH_LABEL]
        owner = replica_set_of(self.state, row, controller.template, self.created_s, hashed=hashed)
        owner.name = key[2]
        if not controller.template.makes(template):
            owner.template = template
        owner.replicas = sum(pod.phase not in OVER and not pod.terminating for pod in pods)
        owner.name_revision(hashed)
        return owner

    # ---- owners that the input lacks ----------------------------------------------------------------------------

    def _assume(self, key: Key, pods: Sequence[Pod]) -> None:
        """An owner like those that gxsim knows, for pods whose controller it does not know or the input lacks."""
        kind, namespace, name = key
        live = [pod for pod in pods if pod.phase not in OVER and not pod.terminating]
        if not live:
            return
        if kind == "Job":
            like = "Job"
        elif kind == "DaemonSet" or all(pinned_node(pod) for pod in live):
            like = "DaemonSet"
        else:
            fixed = kind not in REPLICATED and (_ordinals(live) or all(_has_fixed_name(pod) for pod in live))
            like = "StatefulSet" if fixed else "ReplicaSet"
        if like == "ReplicaSet" and len({pod.template.claims for pod in live}) > 1:
            for pod in live:  # each has volumes of its own, and so has its successor
                self._own(("Pod", namespace, pod.name), self._assumed(key, like, [pod]))
        else:
            self._own(key, self._assumed(key, like, live))
        missing, reason = tuple[str, ...](), f"assumed to recreate pods like a {like}"
        if kind in KNOWN:
            missing = self.state.cluster.lacking(kind, CHILDREN.get(kind, kind), namespace=namespace)
            reason = f"{'' if missing else 'not in the input; '}assumed to recreate its pods"
        subject = f"{kind} {namespace}/{name}"
        self.state.notes.append(Note(category=ASSUMED, subject=subject, reason=reason, missing=missing))

    def _assumed(self, key: Key, like: str, pods: Sequence[Pod]) -> Owner:
        """An owner of the kind *like* that has made *pods*."""
        kind, namespace, name = key
        newest, template = _newest(pods), _shared_template(pods)
        if like == "StatefulSet":
            template = replace(template, claims=())  # further pods have their own
        numbered = _ordinals(pods) if like == "StatefulSet" else []
        ordinals = numbered or list(range(len(pods)))
        workload = Workload(
            kind=like,
            namespace=namespace,
            name=newest.name.rpartition("-")[0] if numbered else name,
            template=_for_nodes(template, pods) if like == "DaemonSet" else template,
            replicas=len(pods),
            completions=len(pods),
            parallelism=len(pods),
            owner=OwnerReference(kind=kind, name=name),
            pod_management_policy="Parallel",
            update_strategy="OnDelete",
            first_ordinal=min(ordinals),
        )
        owner = Owner.of(workload, created_s=self.created_s)
        owner.name_revision(newest.template.labels.get(REVISION_LABEL, ""))
        if like == "StatefulSet":
            owner.pod_templates = dict(zip(ordinals, (pod.template for pod in pods), strict=True))
            owner.pod_names = dict(zip(ordinals, (pod.name for pod in pods), strict=True)) if not numbered else {}
        elif like == "ReplicaSet":
            owner.role_templates = _role_templates(template, pods)
        return owner


def _current_set(deployment: Owner, sets: Sequence[Owner], pods: dict[str, list[Pod]]) -> Owner | None:
    """The ReplicaSet that was made from the Deployment's present template; None before it is made.

    One that only its pods tell of may look otherwise, as admission changes pods.
    """
    revision = deployment.workload.update_revision
    same = [s for s in sets if _is_same(deployment.template, s.template)]
    alike = [s for s in sets if deployment.template.makes(s.template)]
    same = same or [s for s in alike if revision and s.workload.update_revision == revision] or alike
    if not same and _is_live(deployment.workload):
        same = [s for s in sets if s.workload.kind != "ReplicaSet"]
    newest = {s.name: max((pod.created_unix_s or 0.0 for pod in pods[s.name]), default=0.0) for s in same}
    return max(same, key=lambda s: (s.replicas > 0, newest[s.name], s.name), default=None)


def _current_template(controller: Owner, pods: Sequence[Pod]) -> PodTemplate | None:
    """The template of a StatefulSet's current revision as its pods show it; None while no update is under way."""
    updated, current = revision_label(controller), controller.workload.current_revision
    for pod in sorted(pods, key=lambda pod: (len(pod.name), pod.name)):
        label = pod.template.labels.get(REVISION_LABEL, "")
        if label and label != updated and label == (current or label):
            own = {f"{claim.name}-{pod.name}" for claim in controller.workload.claim_templates}
            return replace(pod.template, claims=tuple(name for name in pod.template.claims if name not in own))
    return None


def _is_held_back(deployment: Workload) -> bool:
    """Whether *deployment* was paused before it had a ReplicaSet: only a resumed one makes it.

    Source: sync in kubernetes pkg/controller/deployment/sync.go.
    """
    return deployment.paused and not deployment.present_pods


def _is_live(workload: Workload) -> bool:
    """Whether *workload* is an object of the snapshot, not a manifest beside it."""
    return workload.created_unix_s is not None


def _is_same(template: PodTemplate, other: PodTemplate) -> bool:
    """Whether a ReplicaSet's template *other* is *template* and the label with its hash (EqualIgnoreHash)."""
    if not template.manifest:
        return template_hash(template) == template_hash(other)
    labels = {name: value for name, value in other.labels.items() if name != HASH_LABEL}
    return template.manifest.get("spec") == other.manifest.get("spec") and (template.labels, template.annotations) == (
        labels,
        other.annotations,
    )


# ---- what pods tell of their owner ------------------------------------------------------------------------------


def _ordinals(pods: Sequence[Pod]) -> list[int]:
    """The numbers at the end of the pods' names, where these are otherwise the same; empty for generated names."""
    names = [pod.name.rpartition("-") for pod in pods]
    if len({stem for stem, _, _ in names}) != 1 or not all(end.isdecimal() and len(end) < 5 for _, _, end in names):
        return []
    return [int(end) for _, _, end in names]


def _has_fixed_name(pod: Pod) -> bool:
    """Whether the controller of *pod* chose its whole name, so that it makes no other one beside it."""
    metadata = pod.template.manifest.get("metadata")
    return metadata is not None and not metadata.get("generateName")


def _newest(pods: Sequence[Pod]) -> Pod:
    return max(pods, key=lambda pod: (pod.created_unix_s or 0.0, pod.name))


def _shared_template(pods: Sequence[Pod]) -> PodTemplate:
    """The template of the newest of *pods*, without the labels that others of them lack, such as ``role: primary``."""
    template = _newest(pods).template
    labels = {
        name: value
        for name, value in template.labels.items()
        if name in (HASH_LABEL, REVISION_LABEL) or all(pod.template.labels.get(name) == value for pod in pods)
    }
    return template if labels == template.labels else replace(template, labels=labels)


def _role_labels(workload: Workload, pods: Sequence[Pod]) -> dict[int, dict[str, str]]:
    """Labels of a StatefulSet's *pods* that neither its template nor its controller gives them, by ordinal."""
    by_ordinal = {}
    expected = workload.template.labels.keys() | set(CONTROLLER_LABELS)
    for pod in pods:
        labels = {name: value for name, value in pod.template.labels.items() if name not in expected}
        ordinal = pod.name.rpartition("-")[2]
        if labels and ordinal.isdecimal():
            by_ordinal[int(ordinal)] = labels
    return by_ordinal


def _role_templates(template: PodTemplate, pods: Sequence[Pod]) -> dict[PodTemplate, int]:
    """*template* with the labels of those of a ReplicaSet's *pods* that have others, and how many have them."""
    counts: dict[PodTemplate, int] = {}
    for pod in pods:
        labels = pod.template.labels
        if pod.phase in OVER or pod.terminating or labels == template.labels:
            continue
        role = next((role for role in counts if role.labels == labels), None) or replace(template, labels=labels)
        counts[role] = counts.get(role, 0) + 1
    return counts


def pinned_node(pod: Pod) -> str:
    """The node that *pod* asks for by name, as the pods of DaemonSets do; empty for others."""
    terms = pod.template.node_affinity.terms if pod.template.node_affinity else ()
    fields = [field for term in terms for field in term.fields if field.key == "metadata.name"]
    return next((field.values[0] for field in fields if len(field.values) == 1), "")


def _for_nodes(template: PodTemplate, pods: Sequence[Pod]) -> PodTemplate:
    """*template* for the nodes on which *pods* run, as a DaemonSet has it."""
    nodes = tuple(sorted({pod.node_name or pinned_node(pod) for pod in pods}))
    field = Requirement("metadata.name", "In", nodes)
    return replace(template, node_affinity=NodeSelector((NodeSelectorTerm((), (field,)),)))
