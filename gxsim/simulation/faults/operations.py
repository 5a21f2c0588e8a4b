"""Operator actions during a scenario: kubectl apply, scale, rollout restart and undo, forced deletion and quotas."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from functools import partial

import numpy as np

from gxsim.kube.apiserver.admission_context import AdmissionContext
from gxsim.kube.apiserver.default_values import DEFAULT_NAMESPACE
from gxsim.kube.controllers.admission.admission import AdmissionError
from gxsim.kube.controllers.admission.new_defaults import is_equal_ignoring_defaults
from gxsim.kube.controllers.common.bad_revisions import CRASH, NEVER_READY, WORK, BadRevisions, current_revision
from gxsim.kube.controllers.common.deletion import delete_pod
from gxsim.kube.controllers.common.names import template_hash
from gxsim.kube.controllers.hpa.controller import out_of_bounds_reason, rescale_event
from gxsim.kube.controllers.workloads.deployment import last_revision
from gxsim.kube.state import NO_OWNER, READY, ClusterState, Event, Owner, pod_top_owners
from gxsim.kube.state.applied_objects import (
    PolicyBackup,
    PolicyBackups,
    back_up_policies,
    restore_policies,
    revert_policy_changes,
    store_objects,
)
from gxsim.kube.state.lost_disks import LostDisks, Restore, find_lost_volumes
from gxsim.kube.state.workloads import EarlierTemplates, Resize, Resized
from gxsim.loader.apply.service_lb import service_of_lb_pod
from gxsim.loader.files.fields import suggest_name
from gxsim.model.base.fields import spec
from gxsim.model.k8s.cluster import Cluster, PodDisruptionBudget, Workload
from gxsim.model.k8s.pod import HASH_LABEL, PodTemplate
from gxsim.model.spec.fault import Fault, FaultEffect
from gxsim.simulation.engine.components import Components
from gxsim.simulation.faults.kinds import EXTRA_PARAMETERS, FaultContext, FaultKind

RESTARTED_AT = "kubectl.kubernetes.io/restartedAt"  # defaultObjectRestarter in kubectl pkg/polymorphichelpers


@dataclass(frozen=True, slots=True, kw_only=True)
class Scale:
    replicas: int = spec(doc="Desired number of replicas. HPA limits still apply, except for 0", ge=0)


def scale_workload(context: FaultContext, owner: int) -> None:
    """Scale the workload in row *owner*, like kubectl scale.

    An HPA clamps the replicas to its bounds at once. A real HPA does so at its next sync, within 15 s.
    """
    state, requested = context.state, context.parameters.replicas
    key = state.owners[owner].workload.full_key
    autoscaler = {autoscaler.target: autoscaler for autoscaler in state.cluster.autoscalers}.get(key)
    replicas = autoscaler.replicas(requested, 0) if autoscaler else requested
    if autoscaler and replicas != requested:
        state.emit(rescale_event(autoscaler, replicas, out_of_bounds_reason(autoscaler, requested), context.now))
    before = state.owners[owner].replicas
    state.scale(owner, replicas)
    _record_resize(context, owner, before)


def _record_resize(context: FaultContext, owner: int, before: int) -> None:
    """Record that the workload in row *owner* was scaled, unless it still has *before* replicas."""
    if (after := context.state.owners[owner].replicas) != before:
        context.state.records.get_or_create(Resized).resizes.append(Resize(context.now, owner, before, after))


@dataclass(frozen=True, slots=True, kw_only=True)
class Rollout:
    new_pods: str | None = spec(
        None,
        doc="Behaviour of the new pods, to simulate a bad release. By default they work, unless a bad release is "
        "restarted or reapplied",
        choices=(WORK, CRASH, NEVER_READY),
    )

    def remark(self) -> str:
        """Return the suffix that describes a bad release in the fault's message; "" otherwise."""
        remarks = {CRASH: "; the new pods crash", NEVER_READY: "; the new pods never become Ready"}
        return remarks.get(self.new_pods or "", "")


def restart_rollout(context: FaultContext, owner: int) -> None:
    """Roll out the same template with a new ``restartedAt`` annotation, like kubectl rollout restart."""
    template = context.state.owners[owner].template
    releases = context.state.records.get_or_create(BadRevisions).releases
    new_pods = context.parameters.new_pods or releases.get(current_revision(context.state, owner))
    stamp = {RESTARTED_AT: f"{context.now:g}"}
    _roll_out(context.state, owner, replace(template, annotations={**template.annotations, **stamp}))
    _record_release(context.state, owner, new_pods)


def _record_release(state: ClusterState, owner: int, new_pods: str | None) -> None:
    """Record how pods of the current template of *owner* behave, if *new_pods* is configured."""
    if new_pods is not None:
        state.records.get_or_create(BadRevisions).releases[current_revision(state, owner)] = new_pods


def roll_back(state: ClusterState, owner: int, now: float) -> None:
    """Give *owner* its previous template, or emit an Event if there is none."""
    controller, template = state.owners[owner], _previous_template(state, owner)
    if template is None:
        name, message = controller.key, "no previous revision exists"
        state.emit(Event(now, controller.kind, name, "DeploymentRollbackRevisionNotFound", message))
    else:
        _roll_out(state, owner, template)


def _previous_template(state: ClusterState, owner: int) -> PodTemplate | None:
    """Return the previous template of *owner*, or None. For a Deployment, it is the newest old ReplicaSet's."""
    if state.owners[owner].kind != "Deployment":
        return state.records.get_or_create(EarlierTemplates).templates.get(owner)
    current = template_hash(state.owners[owner].template)
    replica_sets = [row for row, child in enumerate(state.owners) if child.parent == owner and not child.deleted]
    earlier = [row for row in replica_sets if template_hash(state.owners[row].template) != current]
    if not earlier:
        return None
    template = state.owners[max(earlier, key=lambda row: last_revision(state, row))].template
    return replace(template, labels={name: value for name, value in template.labels.items() if name != HASH_LABEL})


def _roll_out(state: ClusterState, owner: int, template: PodTemplate) -> None:
    """Give the workload in row *owner* a new pod *template*, and keep the current one for a rollback."""
    state.records.get_or_create(EarlierTemplates).templates[owner] = state.owners[owner].template
    state.update_template(owner, template)


@dataclass(frozen=True, slots=True, kw_only=True)
class ForceDelete:
    claims: bool = spec(
        False,
        doc="Whether to also delete and recreate the PVCs, including those of pods waiting for a lost volume. The "
        "new pods start empty",
    )

    def remark(self) -> str:
        return ", along with their PVCs and pods waiting for a lost volume" if self.claims else ""


def force_delete(context: FaultContext, owner: int) -> None:
    """Force-delete the pods of *owner* on NotReady nodes, including Terminating ones, and optionally their PVCs."""
    _delete_stranded(context, owner, with_claims=context.parameters.claims)


@dataclass(frozen=True, slots=True, kw_only=True)
class RestoreBackup:
    backup: str = spec("", doc="Name of the backup in the Model. Defaults to the best copy that survives")
    takes_s: float | None = spec(None, doc="Duration of the restore. Defaults to the backup's longest", ge=0)


def restore_backup(context: FaultContext, owner: int) -> None:
    """Replace the lost volumes of *owner*, and begin to restore its data. ``storage.data_losses`` times the restore."""
    _delete_stranded(context, owner, with_claims=True)
    parameters = context.parameters
    restore = Restore(context.state.owners[owner].key, context.now, parameters.backup, parameters.takes_s)
    context.state.records.get_or_create(LostDisks).restores.append(restore)


def _delete_stranded(context: FaultContext, owner: int, *, with_claims: bool) -> None:
    state = context.state
    is_stranded = state.pod_exists & np.isin(state.pod_node, np.flatnonzero(state.node_ready != READY))
    for pod in np.flatnonzero(state.pod_exists & ~state.pod_running & (pod_top_owners(state) == owner)).tolist():
        is_stranded[pod] |= with_claims and bool(find_lost_volumes(state, pod))
    for pod in np.flatnonzero(is_stranded & (pod_top_owners(state) == owner)).tolist():
        template = state.template_of(pod)
        delete_pod(state, pod, context.now, 0.0)
        keys = template.persistent_claim_keys if with_claims else []
        for pvc in (state.storage.claims[key] for key in keys if key in state.storage.claims):
            state.storage.release_claim(pvc.key)
            state.records.get_or_create(LostDisks).replace_claim(pvc.key, context.now)
            state.storage.put_claim(replace(pvc, volume="", bound=False, selected_node="", lost=False, uid=""))


@dataclass(frozen=True, slots=True, kw_only=True)
class Quota:
    name: str = spec(doc="Name of the ResourceQuota to create or update")
    namespace: str = spec("default", doc="Namespace of the ResourceQuota")
    hard: Mapping[str, str | int | float] = spec(
        doc="Hard limit for the named resource, such as pods or requests.cpu", factory=dict, name=EXTRA_PARAMETERS
    )


def set_quota(context: FaultContext, _: int) -> None:
    """Create or update the hard limits of a ResourceQuota."""
    quota = context.parameters
    context.components.admission.set_quota(quota.namespace, quota.name, quota.hard)


def _check_namespace(state: ClusterState, fault: Fault, quota: Quota, rows: Sequence[int]) -> tuple[str, str] | None:
    """Return the offending field and the problem if the namespace of *quota* does not exist; else None."""
    clusters = (state.cluster, *state.cluster.later_manifests.values())
    known = sorted({DEFAULT_NAMESPACE, *(name for cluster in clusters for name in cluster.namespaces)})
    problem = f"namespace {quota.namespace!r} not found; {suggest_name(quota.namespace, known)}"
    return None if quota.namespace in known else ("parameters.namespace", problem)


@dataclass(frozen=True, slots=True, kw_only=True)
class Apply(Rollout):
    file: str = spec(doc="File or folder of manifests, relative to the scenario file")


def apply_manifests(context: FaultContext, _: int) -> None:
    """Apply a file like kubectl apply: first policies, Services and PDBs, then PVCs, workloads and pods."""
    state, admission = context.state, context.components.admission
    objects = state.cluster.later_manifests[context.parameters.file]
    apply_policies(context.components, objects)
    for pvc in objects.claims:
        if pvc.key not in state.storage.claims:
            with _rejection_as_event(context, "PersistentVolumeClaim", pvc.key):
                admission.create_claim(state, pvc)
    _delete_stale_service_lbs(state, objects)
    _apply_workloads(context, objects)
    present = {state.pod_key(pod) for pod in np.flatnonzero(state.pod_exists).tolist()} if objects.pods else ()
    for pod in objects.pods:
        if pod.key not in present:
            with _rejection_as_event(context, "Pod", pod.key):
                template = replace(pod.template, node_name=pod.node_name)
                admission.create_pod(state, pod.name, template, now=context.now)


def _make_revertible(kind: FaultKind, state: ClusterState, parameters: Apply) -> FaultKind:
    """Return *kind*, changed to revert the file's NetworkPolicies and namespace labels when the fault ends.

    Return it unchanged if the file has no such changes.
    """
    objects = state.cluster.later_manifests[parameters.file]
    clusters = (state.cluster, *state.cluster.later_manifests.values())
    relabels = any(
        cluster.namespaces.get(name, labels) != labels
        for cluster in clusters
        for name, labels in objects.namespaces.items()
    )
    if not (objects.network_policies or relabels):
        return kind
    ends = "the applied network policies and namespace labels are reverted"
    return replace(kind, begin=_apply_temporarily, end=_revert, ends=ends)


def _apply_temporarily(context: FaultContext, row: int) -> None:
    """Apply the file, first saving the policies and namespace labels that ``_revert`` restores."""
    cluster = context.state.cluster
    replaced = back_up_policies(cluster.later_manifests[context.parameters.file], cluster)
    context.state.records.get_or_create(PolicyBackups).by_fault[context.fault.name] = replaced
    apply_manifests(context, row)


def _revert(context: FaultContext, _: int) -> None:
    """Restore the network policies and namespace labels that ``_apply_temporarily`` saved."""
    revert_policy_changes(context.state, context.fault.name)
    context.components.admission.reload_policies(context.state, Cluster())


@dataclass(frozen=True, slots=True, kw_only=True)
class DeletePolicy:
    name: str = spec(doc="Network policy to delete, as namespace/name or a cluster-scoped name")

    def remark(self) -> str:
        return f" {self.name} deleted"


def delete_policy(context: FaultContext, _: int) -> None:
    """Delete the named network policy, of any kind, if it exists."""
    named = (policy for policy in context.state.cluster.network_policies if policy.key == context.parameters.name)
    restore_policies(context.state, PolicyBackup(dict.fromkeys(policy.title for policy in named), {}))


def _check_policy(
    state: ClusterState, fault: Fault, policy: DeletePolicy, rows: Sequence[int]
) -> tuple[str, str] | None:
    """Return the offending field and the problem if no manifest of the run defines *policy*; else None."""
    clusters = (state.cluster, *state.cluster.later_manifests.values())
    known = sorted({existing.key for cluster in clusters for existing in cluster.network_policies})
    problem = f"network policy {policy.name!r} not found; {suggest_name(policy.name, known)}"
    return None if policy.name in known else ("parameters.name", problem)


def apply_policies(components: Components, objects: Cluster) -> None:
    """Create or update the policies, Services and PDBs in *objects*."""
    state = components.state
    for pdb in objects.disruption_budgets:
        if _pdb_spec(pdb) not in map(_pdb_spec, state.cluster.disruption_budgets):
            components.pdbs.invalidate(pdb)
    store_objects(state, objects)
    components.admission.reload_policies(state, objects)


def _pdb_spec(pdb: PodDisruptionBudget) -> PodDisruptionBudget:
    """Return *pdb* without its status, owner and source, so that comparing two PDBs compares their specs."""
    return replace(pdb, disruptions_allowed=0, owner=None, source="")


def _delete_stale_service_lbs(state: ClusterState, objects: Cluster) -> None:
    """Delete the K3s ServiceLB DaemonSets of the Services in *objects* that are no longer LoadBalancers."""
    plain = {(service.namespace, service.name) for service in objects.services if service.type != "LoadBalancer"}
    for row, owner in enumerate(state.owners):
        if owner.kind == "DaemonSet" and not owner.deleted and service_of_lb_pod(owner.template.labels) in plain:
            state.delete_owner(row)


def _apply_workloads(context: FaultContext, objects: Cluster) -> None:
    """Create or update the workloads in *objects*, keeping replicas within the bounds of their HPAs."""
    state = context.state
    owners = enumerate(state.owners)
    rows = {owner.workload.full_key: row for row, owner in owners if owner.parent == NO_OWNER and not owner.deleted}
    for autoscaler in objects.autoscalers:
        if (row := rows.get(autoscaler.target)) is not None:
            replicas = state.owners[row].replicas
            state.scale(row, autoscaler.replicas(replicas, replicas))
    autoscalers = {autoscaler.target: autoscaler for autoscaler in state.cluster.autoscalers}
    for workload in objects.workloads:
        row, replicas = rows.get(workload.full_key), workload.replicas
        if workload.full_key in autoscalers:
            current = 0 if row is None else state.owners[row].replicas
            replicas = autoscalers[workload.full_key].replicas(replicas, current)
        workload = replace(workload, replicas=replicas, live=None)
        if row is None:
            row = state.add_owner(Owner.from_workload(replace(workload, added=False), created_s=context.now))
            before = None
        else:
            before, replicas_before = state.owners[row].template, state.owners[row].replicas
            update_workload(state, row, workload, context.components.admission.context)
            _record_resize(context, row, replicas_before)
        if state.owners[row].template is not before:
            _record_release(state, row, context.parameters.new_pods)


def update_workload(state: ClusterState, owner: int, workload: Workload, defaults: AdmissionContext) -> None:
    """Update *owner* to *workload*. No rollout starts if the template differs only by a restart or *defaults*."""
    template = state.owners[owner].template
    annotations = {name: value for name, value in template.annotations.items() if name != RESTARTED_AT}
    stamp = {name: value for name, value in workload.template.annotations.items() if name == RESTARTED_AT}
    unstamped = replace(template, annotations=annotations | stamp)
    is_same = unstamped.is_same_revision(workload.template)
    if is_same or is_equal_ignoring_defaults(unstamped, workload.template, defaults):
        workload = replace(workload, template=template)
    else:
        state.records.get_or_create(EarlierTemplates).templates[owner] = template
    state.apply(owner, workload)


@contextmanager
def _rejection_as_event(context: FaultContext, kind: str, name: str) -> Iterator[None]:
    """Turn an admission rejection inside the block into a FailedCreate Event."""
    try:
        yield
    except AdmissionError as rejection:
        context.state.emit(Event(context.now, kind, name, "FailedCreate", str(rejection), denial=rejection.denial))


def _check_file(state: ClusterState, fault: Fault, parameters: Apply, rows: Sequence[int]) -> tuple[str, str] | None:
    """Return the offending field and the problem if the file to apply was not loaded; else None."""
    is_read = parameters.file in state.cluster.later_manifests
    return None if is_read else ("parameters.file", "expected a manifest file referenced from a scenario file")


_operation = partial(FaultKind, kind="Operation", effect=FaultEffect.CHANGES_OBJECTS, by_operator=True)
KINDS = (
    _operation(
        action="apply",
        targets="the cluster",
        begins="kubectl apply",
        parameters=Apply,
        remark=Rollout.remark,
        check=_check_file,
        begin=apply_manifests,
        with_duration=_make_revertible,
    ),
    _operation(
        action="delete-policy",
        targets="the cluster",
        only_deletes=True,
        begins="network policy",
        parameters=DeletePolicy,
        remark=DeletePolicy.remark,
        check=_check_policy,
        begin=delete_policy,
    ),
    _operation(
        action="scale",
        targets="workloads",
        begins="{t}: scaled",
        parameters=Scale,
        begin=scale_workload,
    ),
    _operation(
        action="rollout-restart",
        aliases=("rolling-update",),
        targets="workloads",
        begins="{t}: rollout restarted",
        parameters=Rollout,
        remark=Rollout.remark,
        begin=restart_rollout,
    ),
    _operation(
        action="rollout-undo",
        aliases=("undo",),
        targets="workloads",
        begins="{t}: kubectl rollout undo",
        begin=lambda context, owner: roll_back(context.state, owner, context.now),
    ),
    _operation(
        action="force-delete",
        targets="workloads",
        begins="{t}: pods on NotReady nodes force-deleted",
        parameters=ForceDelete,
        remark=ForceDelete.remark,
        begin=force_delete,
    ),
    _operation(
        action="restore",
        targets="workloads",
        begins="{t}: restore started",
        parameters=RestoreBackup,
        begin=restore_backup,
    ),
    _operation(
        action="quota",
        targets="the cluster",
        begins="ResourceQuota applied",
        parameters=Quota,
        check=_check_namespace,
        begin=set_quota,
    ),
)
