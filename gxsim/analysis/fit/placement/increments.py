"""The units in which headroom is counted: a pod, a replica of a workload, or a whole tenant."""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import lru_cache
from typing import Protocol

from msgspec import Struct

from gxsim.analysis.fit.placement.resource_measures import RequestRewriter
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.admission.observed_admission import apply_webhook_mutations
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.controllers.common.names import revision_name
from gxsim.kube.controllers.volume.immediate_claims import bind_immediately
from gxsim.kube.controllers.workloads.cron_job import build_job
from gxsim.kube.controllers.workloads.missing_pods import missing_pods, next_pod
from gxsim.kube.controllers.workloads.replica_set import build_replica_set
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import NO_OWNER, ClusterState, Owner
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.cluster import Claim, Cluster, Workload
from gxsim.model.k8s.pod import PodAffinity, PodTemplate


class Increment(Protocol):
    """One unit of additional load. ``single`` is its pod template if every copy is the same single pod."""

    @property
    def name(self) -> str: ...

    @property
    def single(self) -> PodTemplate | None: ...

    def create(self, state: ClusterState, admission: Admission, number: int, recount: RequestRewriter) -> list[int]:
        """Create the pods of copy *number* (from 1) in *state*, and return their indices. The pods are still Pending.

        Raises AdmissionError if admission rejects one, for example because a quota is used up.
        """
        ...


class PodIncrement(Struct, frozen=True, kw_only=True):
    """A bare pod. All copies share the same PVCs (``claims``).

    ``size`` describes the requests of a pod that has no manifest.
    """

    name: str
    single: PodTemplate
    claims: tuple[Claim, ...] = ()
    size: str = ""

    def create(self, state: ClusterState, admission: Admission, number: int, recount: RequestRewriter) -> list[int]:
        """Create one Pending pod from the template, with its PVCs, and return its index in a list."""
        for pvc in self.claims:
            _ensure_pvc(state, admission, pvc)
        template = recount.template(state, self.single, f"{self.single.namespace}/{self.name}")
        pod = admission.create_pod(state, f"{self.name}-{number}", template, now=0.0)
        return [_provision_ephemeral_volumes(state, admission, pod)]


class ReplicaIncrement(Struct, frozen=True, kw_only=True):
    """One more replica of an existing workload. A StatefulSet replica gets its own PVCs.

    ``maker`` is the index of the owner that creates its pods. If it is unset, it is looked up for each copy.
    """

    name: str
    kind: str
    namespace: str
    workload: str
    maker: int = NO_OWNER
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: RequestRewriter) -> list[int]:
        """Create the Pending pod of the workload's extra replica *number* (from 1), and return its index in a list."""
        key, owner = (self.kind, self.namespace, self.workload), self.maker
        if owner == NO_OWNER:
            row = next(row for row, candidate in enumerate(state.owners) if candidate.full_key == key)
            owner = find_pod_creators(state)[row]
        controller = state.owners[owner]
        highest = (controller.ordinals or [controller.workload.first_ordinal - 1])[-1]
        pod = next_pod(state, owner, highest + number if controller.kind == "StatefulSet" else -1)
        return [_create_pod(state, admission, pod, recount, f"{self.namespace}/{self.workload}")]


class StatefulSetIncrement(Struct, frozen=True, kw_only=True):
    """The next pod of a StatefulSet that is not in the cluster. It has its own PVCs, plus the shared ``claims``."""

    name: str
    workload: Workload
    claims: tuple[Claim, ...] = ()
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: RequestRewriter) -> list[int]:
        """Create the Pending pod *number* (from 1) of a new StatefulSet, and return its index in a list."""
        for pvc in self.claims:
            _ensure_pvc(state, admission, pvc)
        # an existing StatefulSet of that name owns those PVCs
        workload = replace(self.workload, name=f"{self.workload.name}-new")
        rows = (row for row in reversed(range(len(state.owners))) if state.owners[row].full_key == workload.full_key)
        owner = next(rows, None)
        pod = next_pod(state, state.add_owner(Owner.from_workload(workload)) if owner is None else owner, number - 1)
        return [_create_pod(state, admission, pod, recount, self.workload.key)]


def admitted_templates(state: ClusterState, increment: Increment, recount: RequestRewriter) -> list[PodTemplate]:
    """Return the pod templates of one copy of *increment* after admission, or none if it is rejected. Ignore quotas."""
    trial = trial_state(state)
    admission = Admission(trial)
    admission.quotas.clear()
    try:
        pods = increment.create(trial, admission, 1, recount)
    except AdmissionError:
        return []
    return [trial.templates[row] for row in sorted(set(trial.pod_template[pods].tolist()))]


def find_pod_creators(state: ClusterState) -> list[int]:
    """Return, for each owner, the index of the owner that creates its next pod.

    This is the current ReplicaSet for a Deployment, and otherwise the owner itself.
    """
    makers = list(range(len(state.owners)))
    for row, owner in enumerate(state.owners):
        if owner.kind == "ReplicaSet" and owner.parent != NO_OWNER and not owner.deleted:
            is_first = makers[owner.parent] == owner.parent
            if is_first or revision_name(owner) == revision_name(state.owners[owner.parent]):
                makers[owner.parent] = row
    return makers


@dataclass(frozen=True, slots=True, kw_only=True)
class Tenant:
    """A set of workloads with their namespaces and quotas. Each copy gets new namespaces if the names are taken."""

    name: str
    cluster: Cluster
    taken: frozenset[str]  # namespaces that already exist
    quotas: bool = True  # whether the tenant's own quotas apply
    single: PodTemplate | None = None

    def create(self, state: ClusterState, admission: Admission, number: int, recount: RequestRewriter) -> list[int]:
        """Create the namespaces, quotas, PVCs and pods of copy *number*, and return the indices of the Pending pods."""
        names = {namespace: self._copy_namespace(namespace, number) for namespace in self._namespaces()}
        has_quotas = self.quotas and recount.measure.is_enforced
        for namespace, new_name in names.items():
            # The pods already have the defaults of the original namespace's LimitRanges.
            admission.limit_ranges.setdefault(new_name, admission.limit_ranges.get(namespace, []))
            if has_quotas:
                admission.quotas.setdefault(new_name, dict(admission.quotas.get(namespace, {})))
        for quota in self.cluster.quotas if has_quotas else ():
            metadata = quota["metadata"]
            new_name = names[metadata.get("namespace") or "default"]
            admission.set_quota(new_name, metadata["name"], (quota.get("spec") or {}).get("hard") or {})
        for pvc in self.cluster.claims:
            _ensure_pvc(state, admission, replace(pvc, namespace=names[pvc.namespace], volume="", bound=False))
        rows = []
        for workload in self.cluster.workloads:
            rows += _create_workload_pods(state, admission, _move_workload(workload, names), recount, workload.key)
        for pod in self.cluster.pods:
            template = recount.template(state, _move_template(pod.template, names), pod.key)
            row = admission.create_pod(state, pod.name, template, now=0.0)
            rows.append(_provision_ephemeral_volumes(state, admission, row))
        return rows

    def notes(self) -> Iterator[Note]:
        """Yield the assumption made for each of the tenant's namespaces that already exists."""
        for name in sorted(self._namespaces() & self.taken):
            reason = "each copy has a new namespace with the same LimitRanges and unused quotas"
            yield Note(category=ASSUMED, subject=f"Namespace {name}", reason=reason)

    def at_peak(self) -> Tenant:
        """Return the tenant with every autoscaled workload at its HPA's maxReplicas."""
        max_replicas = {hpa.target: hpa.max_replicas for hpa in self.cluster.autoscalers}
        workloads = []
        for workload in self.cluster.workloads:
            replicas = max_replicas.get(workload.full_key, workload.replicas)
            workloads.append(replace(workload, replicas=replicas) if workload.replicas else workload)
        return replace(self, cluster=replace(self.cluster, workloads=tuple(workloads)))

    def _namespaces(self) -> set[str]:
        """The names of all namespaces that the tenant defines or has objects in."""
        named = {workload.namespace for workload in self.cluster.workloads}
        named |= {pod.template.namespace for pod in self.cluster.pods}
        quotas = {quota["metadata"].get("namespace") or "default" for quota in self.cluster.quotas}
        return named | quotas | {pvc.namespace for pvc in self.cluster.claims} | set(self.cluster.namespaces)

    def _copy_namespace(self, name: str, number: int) -> str:
        """Return the name that the namespace *name* has in copy *number*."""
        return name if number == 1 and name not in self.taken else f"{name}-{number}"


def _ensure_pvc(state: ClusterState, admission: Admission, pvc: Claim) -> None:
    """Create *pvc* unless it exists, using the default StorageClass if it names none."""
    if pvc.key not in state.storage.claims:
        default = next((entry.name for entry in state.cluster.storage_classes if entry.default), None)
        admission.create_claim(state, replace(pvc, storage_class=pvc.storage_class or default))


def _create_workload_pods(
    state: ClusterState, admission: Admission, workload: Workload, recount: RequestRewriter, name: str
) -> list[int]:
    """Add *workload* to *state*, create its pods and return their indices. They are measured as the workload *name*."""
    owner = state.add_owner(Owner.from_workload(workload))
    if workload.kind == "Deployment":
        owner = state.add_owner(build_replica_set(state, owner, workload.template, 0.0, replicas=workload.replicas))
    elif workload.kind == "CronJob":
        owner = state.add_owner(build_job(state, owner, workload.name, 0.0))
    return [_create_pod(state, admission, pod, recount, name) for pod in missing_pods(state, owner)]


def _create_pod(state: ClusterState, admission: Admission, pod: NewPod, recount: RequestRewriter, workload: str) -> int:
    """Create *pod* and its PVCs, and return its index. Raises AdmissionError.

    *recount* replaces the pod's requests with the chosen measure, such as the limits or usage of *workload*
    (``namespace/name``).
    """
    for pvc in pod.claims:
        admission.create_claim(state, pvc)
    if pod.claims:
        bind_immediately(state)
    template = recount.template(state, apply_webhook_mutations(state, pod.owner, pod.template), workload)
    row = admission.create_pod(state, pod.name, template, now=0.0, owner=pod.owner, ordinal=pod.ordinal)
    return _provision_ephemeral_volumes(state, admission, row)


def _provision_ephemeral_volumes(state: ClusterState, admission: Admission, pod: int) -> int:
    """Create the PVCs of the ephemeral volumes of *pod*, bind those with Immediate binding, and return *pod*.

    Raises AdmissionError if admission rejects a PVC.
    """
    if state.template_of(pod).ephemeral_claims:
        if rejected := admission.create_missing_claims(state, pod, 0.0):
            raise AdmissionError(rejected[1])
        bind_immediately(state)
    return pod


def _move_workload(workload: Workload, names: dict[str, str]) -> Workload:
    """Return *workload* in another namespace. *names* maps old namespace names to new ones."""
    namespace = names[workload.namespace]
    return replace(workload, namespace=namespace, template=_move_template(workload.template, names))


def _move_template(template: PodTemplate, names: dict[str, str]) -> PodTemplate:
    """Return *template* with its namespace, and those in its affinity terms, renamed according to *names*."""
    return _move_template_cached(template, tuple(sorted(names.items())))


@lru_cache(maxsize=1 << 12)  # every measure and failure needs the same copies, which then share cached results
def _move_template_cached(template: PodTemplate, renamed: tuple[tuple[str, str], ...]) -> PodTemplate:
    """Rename the namespaces of *template* and its affinity terms by the (old, new) pairs in *renamed*."""
    names = dict(renamed)

    def rename_namespaces(affinity: PodAffinity) -> PodAffinity:
        parts = (
            tuple(replace(term, namespaces=tuple(names.get(name, name) for name in term.namespaces)) for term in terms)
            for terms in (affinity.required, affinity.preferred)
        )
        return PodAffinity(*parts)

    return replace(
        template,
        namespace=names[template.namespace],
        resource_claims=tuple(claim._replace(origin=template.namespace) for claim in template.resource_claims),
        pod_affinity=rename_namespaces(template.pod_affinity),
        pod_anti_affinity=rename_namespaces(template.pod_anti_affinity),
    )
