"""What an input shows of Pod Security admission: the server's version, mutating webhooks and exemptions.

No input has the admission configuration of the API server, or says what a webhook does. Running pods show both.
"""

from collections import defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace

from gxsim.kube.apiserver.pod_security import ENFORCE, PREFIX, Standard, standard_of
from gxsim.kube.apiserver.pod_security_enforcement import (
    enforced_in,
    new_pod,
    pod_security_denial,
    remaining_violations,
    repairs_of,
    runtime_class,
)
from gxsim.kube.decode.pods import epoch_s
from gxsim.loader.control_plane.releases import ClusterRelease, release_of
from gxsim.loader.files.documents import Document
from gxsim.loader.objects.pod_owners import REVISION_LABEL
from gxsim.model.base.notes import ASSUMED, LEFT_OUT, NO_EFFECT, UNKNOWN, Note
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.pod import Pod
from gxsim.model.k8s.pod_security import Key, NamespaceSecurity, Repair, WorkloadSecurity
from gxsim.model.k8s.snapshot_header import WITH_SECURITY_CONTEXTS
from gxsim.model.spec.model import Model
from gxsim.util.units import listed

LABEL = f"{PREFIX}{ENFORCE}"
SUBJECT = "Pod Security"  # with which the subject of each note begins
ON_SINCE = 23  # the minor version in which the feature gate PodSecurity became beta (CHANGELOG-1.23)
DROPPED = "the anonymised snapshot lacks securityContext, so new pods are assumed to comply; take a new snapshot"


class Objects:
    """A cluster with its documents, by namespace; of several documents of an object the last one holds."""

    def __init__(self, cluster: Cluster, documents: Iterable[Document], namespaces: Container[str]):
        self.cluster, self.documents, self.live = cluster, dict[Key, Document](), dict[Key, Document]()
        self.workloads: dict[str, dict[Key, Workload]] = defaultdict(dict)
        self.pods: dict[str, list[Pod]] = defaultdict(list)
        self.without_contexts: set[str] = set()
        for document in documents:
            if (identity := document.identity) and (identity[2] or identity[3]) in namespaces:
                self._add(identity[1:], document)
        for workload in cluster.workloads:
            self.workloads[workload.namespace][workload.full_key] = workload
        for pod in (pod for pod in cluster.pods if pod.uid and not pod.static):  # no API server admits a static pod
            self.pods[pod.template.namespace].append(pod)

    def _add(self, key: Key, document: Document) -> None:
        self.documents[key] = document
        if document.is_live:
            self.live[key] = document
            is_old = document.origin is not None and document.origin.format < WITH_SECURITY_CONTEXTS
            if is_old and not document.value["metadata"].get("resourceVersion"):  # as only anonymised files lack it
                self.without_contexts.add(key[1])

    def newest_pods(self, namespace: str) -> list[Pod]:
        """The newest pod of each controller in *namespace*."""
        pods = sorted((pod for pod in self.pods[namespace] if pod.owner), key=lambda pod: pod.created_unix_s or 0.0)
        return list({pod.owner_key: pod for pod in pods}.values())


@dataclass(frozen=True, slots=True)
class Before:
    """The *cluster* before an edit, and its *documents*: an edited template says nothing about the pods that run."""

    cluster: Cluster
    documents: Sequence[Document]


def with_pod_security(
    cluster: Cluster, model: Model, documents: Sequence[Document], before: Before | None = None
) -> Cluster:
    """*cluster* with what its *documents* show of each namespace that enforces a level, and the notes on that."""
    enforcing = {name: standard for name in cluster.namespaces if (standard := enforced_in(cluster, name)).rank}
    if not enforcing:
        return cluster
    release, objects = release_of(model, cluster.nodes), Objects(cluster, documents, enforcing)
    running = Objects(before.cluster, before.documents, enforcing) if before else objects
    shown, notes = {}, list[Note]()
    for name, standard in sorted(enforcing.items()):
        namespace = Namespace(name, standard, release, objects, running)
        shown[name] = namespace.security()
        notes += namespace.notes(shown[name])
    return replace(cluster, pod_security=shown, notes=(*cluster.notes, *notes))


def without_refused_pods(cluster: Cluster, existing: Container[str]) -> Cluster:
    """*cluster* without the bare pods of manifests that Pod Security refuses, but for those with *existing* keys."""
    pods = cluster.pods if cluster.pod_security else ()
    notes = {}
    for pod in (pod for pod in pods if not _has_run(pod) and pod.key not in existing):
        if denial := pod_security_denial(cluster, pod.template, ("Pod", pod.template.namespace, pod.name)):
            subject, reason = f"Pod {pod.key}", str(replace(denial, plural="pods", name=pod.name))
            notes[pod.key] = Note(category=LEFT_OUT, subject=subject, reason=reason, source=pod.source, first=True)
    if not notes:
        return cluster
    admitted = tuple(pod for pod in pods if pod.key not in notes)
    return replace(cluster, pods=admitted, notes=(*cluster.notes, *notes.values()))


def _has_run(pod: Pod) -> bool:
    return bool(pod.uid or pod.owner or pod.static or pod.created_unix_s) or pod.phase != "Pending"


def template_path(kind: str) -> tuple[str, ...]:
    """Where a workload of *kind*, or a Pod, has the metadata and the spec of its pods."""
    return {"Pod": (), "CronJob": ("spec", "jobTemplate", "spec", "template")}.get(kind, ("spec", "template"))


@dataclass(frozen=True, slots=True)
class Namespace:
    """One that enforces a *standard*: its *objects* as they are asked about, and as they are *running*."""

    name: str
    standard: Standard
    release: ClusterRelease
    objects: Objects
    running: Objects

    @property
    def minor(self) -> int:
        return self.release.release.minor

    def security(self) -> NamespaceSecurity:
        """All that is shown of it."""
        exempt = frozenset(runtime_class(pod.template) for pod in self._admitted_anyway())
        if self.minor < ON_SINCE or self.name in self.running.without_contexts or "" in exempt:
            return NamespaceSecurity(server_minor=self.minor, is_judged=False)
        repairs = self._repairs()
        tops = (workload for workload in self.objects.workloads[self.name].values() if self._is_top(workload))
        return NamespaceSecurity(
            server_minor=self.minor,
            exempt_classes=exempt,
            repairs=frozenset[Repair]().union(*repairs.values()),
            workloads={one.full_key: self._workload(one, repairs.get(one.full_key)) for one in tops},
        )

    def _is_top(self, workload: Workload) -> bool:
        return _top(workload, self.objects.workloads[self.name]) is workload

    def _workload(self, workload: Workload, repairs: frozenset[Repair] | None) -> WorkloadSecurity:
        document, path = self.objects.documents.get(workload.full_key), template_path(workload.kind)
        violations = self.standard.violations(new_pod(workload.template), self.minor)
        fixes = [violation.fixes[0] for violation in violations]
        return WorkloadSecurity(
            labels=workload.template.labels,
            prefix=f"{'.'.join(path)}." if document else "",
            repairs=repairs,
            lines={fix.path: document.at((*path, *fix.steps)) for fix in fixes} if document else {},
            source=workload.source,
        )

    # ---- what running pods show -------------------------------------------------------------------------------------

    def _repairs(self) -> dict[Key, frozenset[Repair]]:
        """Of each workload that has a pod of its template: the faults of that template which the pod does not have."""
        repairs, workloads = {}, self.running.workloads[self.name]
        for pod in self.running.newest_pods(self.name):
            if maker := _maker(pod, workloads):
                made = new_pod((maker.live or maker).template)
                violations = self.standard.violations(made, self.minor)
                stored = self.standard.violations(new_pod(pod.template), self.minor) if violations else ()
                repaired = (one for one in violations if all(one.check != other.check for other in stored))
                own = frozenset(repair for violation in repaired for repair in repairs_of(violation, made))
                repairs[_top(maker, workloads).full_key] = own
        return repairs

    def _admitted_anyway(self) -> list[Pod]:
        """Pods that controllers created after the label was written, and that violate the level of that label."""
        document = self.running.live.get(("Namespace", "", self.name))
        if document is None or (labelled_s := _labelled_s(document)) is None:
            return []
        standard = standard_of(document.value["metadata"].get("labels") or {})
        later = (pod for pod in self.running.newest_pods(self.name) if (pod.created_unix_s or 0.0) > labelled_s)
        return [pod for pod in later if standard.violations(new_pod(pod.template), self.minor)]

    # ---- notes ------------------------------------------------------------------------------------------------------

    def notes(self, shown: NamespaceSecurity) -> Iterator[Note]:
        """What is assumed or unknown of it, as far as that decides whether a pod is refused."""
        if self.minor < ON_SINCE:
            yield self._note(NO_EFFECT, f"disabled by default before v1.{ON_SINCE}; {self.release.reason}")
            return
        if self.name in self.running.without_contexts:
            yield replace(self._note(UNKNOWN, DROPPED), first=True)
            return
        for pod in self._admitted_anyway()[:1]:
            exempt = f"RuntimeClass {runtime_class(pod.template)}" if shown.is_judged else "the namespace"
            reason = (
                f"{exempt} is assumed exempt: Pod {pod.name} violates the level but was created after the label was set"
            )
            yield self._note(ASSUMED, reason)
        refused = self._violating(shown)
        plain = self._violating(replace(shown, repairs=frozenset(), workloads={}))
        if repaired := [name for name in plain if name not in refused]:
            reason = "violate it as written; a webhook is assumed to mutate new pods like the running ones"
            yield self._note(ASSUMED, f"the pods of {listed(repaired, 3)} {reason}")
        if refused:
            exemptions = "assumed not to be exempt"
            yield self._note(ASSUMED, f"new pods of {listed(refused, 3)} violate it; {exemptions}")
        if self._violating(replace(shown, server_minor=None)) != refused:
            yield self._note(
                ASSUMED,
                f"evaluated with the rules of v1.{self.minor}, which differ from later versions; {self.release.reason}",
            )

    def _violating(self, shown: NamespaceSecurity) -> list[str]:
        """Kind and name of the workloads whose new pods are refused, if that is what is *shown*."""
        workloads = (one for one in self.objects.workloads[self.name].values() if self._is_top(one))
        return [
            f"{one.kind} {one.name}"
            for one in workloads
            if not one.finished and remaining_violations(one.template, self.standard, shown, one.full_key)
        ]

    def _note(self, category: str, reason: str) -> Note:
        document = self.objects.documents.get(("Namespace", "", self.name))
        source = document.at(("metadata", "labels", LABEL)) if document else ""
        subject = f"{SUBJECT} {self.standard} of Namespace {self.name}"
        return Note(category=category, subject=subject, reason=reason, source=source)


def _top(workload: Workload, workloads: Mapping[Key, Workload]) -> Workload:
    """The Deployment of a ReplicaSet and the CronJob of a Job among *workloads*; any other is its own."""
    owner = workload.owner
    return workloads.get((owner.kind, workload.namespace, owner.name), workload) if owner else workload


def _maker(pod: Pod, workloads: Mapping[Key, Workload]) -> Workload | None:
    """The workload of whose present template *pod* was made; None where that is not certain."""
    assert pod.owner is not None
    kind, namespace, name = pod.owner.kind, pod.template.namespace, pod.owner.name
    maker = workloads.get((kind, namespace, name))
    if maker is None and kind == "ReplicaSet":
        maker = workloads.get(("Deployment", namespace, name.rpartition("-")[0]))
    if maker is None or maker.kind in ("ReplicaSet", "Job"):
        return maker
    revision = pod.template.labels.get(REVISION_LABEL)
    if maker.kind == "StatefulSet" and maker.update_revision and revision:
        return maker if revision == maker.update_revision else None
    live = maker.live or maker
    is_held = live.refused is not None or live.paused or live.update_strategy == "OnDelete" or live.present_pods == 0
    return maker if not is_held and live.template.runs_like(pod.template) else None


def _labelled_s(namespace: Document) -> float | None:
    """A time since which the labels of *namespace* have been as they are; None where its managedFields do not tell.

    The time of an entry is that of the last change of any field of its manager.
    """
    entries = [entry for entry in namespace.value["metadata"].get("managedFields") or () if isinstance(entry, dict)]
    times = [entry.get("time") for entry in entries if f"f:{LABEL}" in str(entry.get("fieldsV1"))]
    try:
        return max(epoch_s(time) or 0.0 for time in times) if times and all(times) else None
    except (TypeError, ValueError):
        return None
