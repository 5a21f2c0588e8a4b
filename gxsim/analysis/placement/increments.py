"""What "one more" is: a pod, one more replica of a workload, or a tenant with all its workloads."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Protocol

from gxsim.analysis.placement.resource_measures import Recount
from gxsim.kube.controllers.admission.admission import Admission, Refused
from gxsim.kube.controllers.admission.observed_mutations import admitted
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.workloads.cron_job import job_of
from gxsim.kube.controllers.workloads.missing_pods import missing_pods, next_pod
from gxsim.kube.controllers.workloads.replica_set import replica_set_of
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Claim, Cluster, Workload
from gxsim.model.k8s.pod import PodAffinity, PodTemplate


class Increment(Protocol):
    """One copy of what is wanted. ``single`` is its template where each copy is the same one pod."""

    @property
    def name(self) -> str: ...

    @property
    def single(self) -> PodTemplate | None: ...

    def create(self, state: ClusterState, admission: Admission, number: int, recount: Recount) -> list[int]:
        """Rows of the new pods of copy *number* (from 1), still Pending; raises Refused where a quota is spent."""
        ...


@dataclass(frozen=True, slots=True, kw_only=True)
class OnePod:
    """The same pod again and again, without a controller; all copies use the same *claims*.

    *size* says what a pod requests that no manifest describes.
    """

    name: str
    single: PodTemplate
    claims: tuple[Claim, ...] = ()
    size: str = ""

    def create(self, state: ClusterState, admission: Admission, number: int, recount: Recount) -> list[int]:
        for claim in self.claims:
            _create_claim(state, admission, claim)
        template = recount.template(state, self.single, f"{self.single.namespace}/{self.name}")
        return [
            _with_volumes(state, admission, admission.create_pod(state, f"{self.name}-{number}", template, now=0.0))
        ]


@dataclass(frozen=True, slots=True, kw_only=True)
class OneReplica:
    """One more replica of a workload of the cluster; a StatefulSet's comes with claims of its own.

    *maker* is the row of the owner that makes its pods; without it, that is looked for anew for each copy.
    """

    name: str
    kind: str
    namespace: str
    workload: str
    maker: int = NO_OWNER
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: Recount) -> list[int]:
        key, owner = (self.kind, self.namespace, self.workload), self.maker
        if owner == NO_OWNER:
            owner = pod_makers(state)[next(row for row, owner in enumerate(state.owners) if owner.full_key == key)]
        controller = state.owners[owner]
        highest = (controller.ordinals or [controller.workload.first_ordinal - 1])[-1]
        pod = next_pod(state, owner, highest + number if controller.kind == "StatefulSet" else -1)
        return [_create(state, admission, pod, recount, f"{self.namespace}/{self.workload}")]


@dataclass(frozen=True, slots=True, kw_only=True)
class OneMember:
    """The next pod of a StatefulSet that the cluster does not have, with claims of its own beside shared *claims*."""

    name: str
    workload: Workload
    claims: tuple[Claim, ...] = ()
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: Recount) -> list[int]:
        for claim in self.claims:
            _create_claim(state, admission, claim)
        workload = replace(self.workload, name=f"{self.workload.name}-new")  # its namesake has the claims of that name
        rows = (row for row in reversed(range(len(state.owners))) if state.owners[row].full_key == workload.full_key)
        owner = next(rows, None)
        pod = next_pod(state, state.own(Owner.of(workload)) if owner is None else owner, number - 1)
        return [_create(state, admission, pod, recount, self.workload.key)]


def pod_makers(state: ClusterState) -> list[int]:
    """For each owner the row of the one that makes its next pod: its own, or of a Deployment the current ReplicaSet."""
    makers = list(range(len(state.owners)))
    for row, owner in enumerate(state.owners):
        if owner.kind == "ReplicaSet" and owner.parent != NO_OWNER and not owner.deleted:
            is_first = makers[owner.parent] == owner.parent
            if is_first or revision_name(owner) == revision_name(state.owners[owner.parent]):
                makers[owner.parent] = row
    return makers


@dataclass(frozen=True, slots=True, kw_only=True)
class Tenant:
    """A set of workloads with its namespaces and quotas; each copy after the first has namespaces of its own."""

    name: str
    cluster: Cluster
    taken: frozenset[str]  # namespaces that are there already
    quotas: bool = True  # whether its own quotas hold for it
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: Recount) -> list[int]:
        names = {namespace: self._namespace(namespace, number) for namespace in self._namespaces()}
        for namespace, own in names.items():  # whose pods were given the defaults of its LimitRanges
            admission.limit_ranges.setdefault(own, admission.limit_ranges.get(namespace, []))
            if self.quotas and recount.counting.real:
                admission.quotas.setdefault(own, dict(admission.quotas.get(namespace, {})))
        for quota in self.cluster.quotas if self.quotas and recount.counting.real else ():
            metadata = quota["metadata"]
            space = names[metadata.get("namespace") or "default"]
            admission.set_quota(space, metadata["name"], (quota.get("spec") or {}).get("hard") or {})
        for claim in self.cluster.claims:
            _create_claim(state, admission, replace(claim, namespace=names[claim.namespace], volume="", bound=False))
        rows = []
        for workload in self.cluster.workloads:
            rows += _pods_of(state, admission, _renamed(workload, names), recount, workload.key)
        for pod in self.cluster.pods:
            template = recount.template(state, _moved(pod.template, names), pod.key)
            rows.append(_with_volumes(state, admission, admission.create_pod(state, pod.name, template, now=0.0)))
        return rows

    def notes(self) -> Iterator[Note]:
        """What is assumed of its namespaces that the cluster has already."""
        for name in sorted(self._namespaces() & self.taken):
            reason = "each copy has a new namespace with the same LimitRanges and unused quotas"
            yield Note(category=ASSUMED, subject=f"Namespace {name}", reason=reason)

    def at_peak(self) -> "Tenant":
        """The same tenant with as many replicas as its autoscalers allow."""
        most = {autoscaler.target: autoscaler.most for autoscaler in self.cluster.autoscalers}
        workloads = tuple(
            replace(workload, replicas=most.get(workload.full_key, workload.replicas))
            if workload.replicas
            else workload
            for workload in self.cluster.workloads
        )
        return replace(self, cluster=replace(self.cluster, workloads=workloads))

    def _namespaces(self) -> set[str]:
        named = {w.namespace for w in self.cluster.workloads} | {p.template.namespace for p in self.cluster.pods}
        quotas = {q["metadata"].get("namespace") or "default" for q in self.cluster.quotas}
        return named | quotas | {claim.namespace for claim in self.cluster.claims} | set(self.cluster.namespaces)

    def _namespace(self, name: str, number: int) -> str:
        return name if number == 1 and name not in self.taken else f"{name}-{number}"


def _create_claim(state: ClusterState, admission: Admission, claim: Claim) -> None:
    """*claim*, of the cluster's default class where it names none, unless it is there."""
    if claim.key not in state.storage.claims:
        default = next((c.name for c in state.cluster.storage_classes if c.default), None)
        admission.create_claim(state, replace(claim, storage_class=claim.storage_class or default))


def _pods_of(state: ClusterState, admission: Admission, workload: Workload, recount: Recount, name: str) -> list[int]:
    """New pods of a workload that is not in *state* yet, which count as those of *name*."""
    owner = state.own(Owner.of(workload))
    if workload.kind == "Deployment":
        owner = state.own(replica_set_of(state, owner, workload.template, 0.0, replicas=workload.replicas))
    elif workload.kind == "CronJob":
        owner = state.own(job_of(state, owner, workload.name, 0.0))
    return [_create(state, admission, pod, recount, name) for pod in missing_pods(state, owner)]


def _create(state: ClusterState, admission: Admission, pod: NewPod, recount: Recount, workload: str) -> int:
    """Create *pod*, which counts as one of ``namespace/workload``, and return its row; raises Refused."""
    for claim in pod.claims:
        admission.create_claim(state, claim)
    if pod.claims:
        bind_immediately(state)
    template = recount.template(state, admitted(state, pod.owner, pod.template), workload)
    row = admission.create_pod(state, pod.name, template, now=0.0, owner=pod.owner, ordinal=pod.ordinal)
    return _with_volumes(state, admission, row)


def _with_volumes(state: ClusterState, admission: Admission, pod: int) -> int:
    """*pod*, after the claims of its ephemeral volumes that wait for no consumer are bound; raises Refused."""
    if state.templates[state.pod_template[pod]].ephemeral_claims:
        if refused := admission.try_claims(state, pod, 0.0):
            raise Refused(refused[1])
        bind_immediately(state)
    return pod


def _renamed(workload: Workload, names: dict[str, str]) -> Workload:
    namespace = names[workload.namespace]
    return replace(workload, namespace=namespace, template=_moved(workload.template, names))


def _moved(template: PodTemplate, names: dict[str, str]) -> PodTemplate:
    """*template* in its new namespace, with affinity terms that follow."""
    return _moved_by(template, tuple(sorted(names.items())))


@lru_cache(maxsize=1 << 12)  # each counting and each loss asks for the same copies; they share what is known of them
def _moved_by(template: PodTemplate, renamed: tuple[tuple[str, str], ...]) -> PodTemplate:
    names = dict(renamed)

    def follow(affinity: PodAffinity) -> PodAffinity:
        parts = (
            tuple(replace(t, namespaces=tuple(names.get(n, n) for n in t.namespaces)) for t in terms)
            for terms in (affinity.required, affinity.preferred)
        )
        return PodAffinity(*parts)

    return replace(
        template,
        namespace=names[template.namespace],
        pod_affinity=follow(template.pod_affinity),
        pod_anti_affinity=follow(template.pod_anti_affinity),
    )
