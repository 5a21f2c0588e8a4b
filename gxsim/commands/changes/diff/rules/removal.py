"""Report the objects that a change removes, and objects that pods need but no longer find.

A workload that runs pods is never unused: it may work without requests, and its callers may not show in the input.
"""

from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import Any

from gxsim.analysis.base.state.route_backends import find_route_backends
from gxsim.analysis.base.state.service_clients import ServiceClients
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.targets.severe_harm import SevereHarm
from gxsim.commands.changes.diff.rules.workload import WorkloadChange, existing_workloads
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import ERROR, INFO, WARNING, Finding, Key, qualified_name
from gxsim.kube.apiserver.pod_references import ACCOUNT, find_absent_references
from gxsim.kube.state import ClusterState
from gxsim.loader.apply.immutable_fields import PVC_KIND, find_recreated_objects
from gxsim.loader.apply.pruning import DeletionCause, find_deletion
from gxsim.loader.custom_resources.cloudnative_pg import owning_cluster
from gxsim.loader.custom_resources.operator_workloads import find_generating_resource
from gxsim.loader.files.documents import Document, value_at
from gxsim.loader.objects.hooks import metadata_marks
from gxsim.model.k8s.cluster import Service
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import Vertex, service_vertex
from gxsim.util.units import counted, listed

RECREATED = "recreated"
# Through these fields, an HPA, KEDA, Flagger or Argo Rollouts starts the pods of a workload that has replicas: 0.
CONTROLLER_REFERENCES = ("scaleTargetRef", "targetRef", "workloadRef")


def removal_findings(change: ReviewedChange) -> Iterator[Finding]:
    """Report removed, replaced and recreated objects, and the remaining workloads that need them."""
    for pair in existing_workloads(change):
        yield from _removed_pvc_findings(pair)
    for key in change.affected_workloads:
        yield from _missing_object_findings(change, key)
    new_keys = {old: new for new, old in change.predecessors.items()}
    unused = UnusedObjects(change)
    for key in filter(change.edits.removes, change.edits):
        if _is_generated(change.edits[key].old):  # its custom resource is judged instead
            continue
        if key in new_keys:
            if not (key[0] == new_keys[key][0] == "Job" or key in change.old.hooks):  # each run needs a new name
                yield _replaced(change, key, new_keys[key])
        elif key in change.old.workloads and key not in change.new.workloads:
            pods = counted(len(change.old.pods[key]), "pod")
            if key in change.new_stores:
                yield _retired(change, key, pods)
            elif unused.has_workload(key):
                yield _removed(key, pods, f"the {key[0]} is removed; it was already stopped", INFO)
            else:
                yield _removed(key, pods, f"the {key[0]} is removed, with {pods}")
        elif key[0] == "Service" and all(
            service.key != qualified_name(key) for service in change.new.state.cluster.services
        ):
            if unused.has_service(key):
                yield _removed(key, "a Service", "the Service is removed; it had no pods, and no client remains", INFO)
            elif unused.has_service_of_old_store(key):
                yield _removed(key, "a Service", "the Service is removed with its store, and no client remains", INFO)
            else:
                yield _removed(key, "a Service", "the Service is removed")
        elif key[0] == PVC_KIND:
            yield from _lost_pvc_findings(change, key)
        elif key[0] == "Namespace" and (
            names := sorted(owner.name for owner in change.new.workloads_by_namespace.get(key[2], ()))
        ):
            text = f"the Namespace is removed, so pruning deletes {listed(names, 3)}"
            yield _removed(key, counted(len(names), "workload"), text, ERROR, effect=Verdict.PERMANENT_OUTAGE)
    immutable = dict(find_recreated_objects(change.sides.old.objects, change.sides.new.objects))
    for key in change.edits:
        is_updated = key in change.old.workloads and key in change.new.workloads
        if is_updated and change.new.workloads[key].workload.recreated_by and key not in immutable:
            yield _always_recreated(WorkloadChange(change, key))
    for key, tool in immutable.items():
        loss = "its data may be lost" if key[0] == PVC_KIND else "all its pods stop at once"
        text = f"{tool} deletes the {key[0]} to apply this change, so {loss}"
        fix = f"Revert the change to the immutable field of {qualified_name(key)}, or plan a migration"
        effect = Verdict.DATA_LOSS if key[0] == PVC_KIND else Verdict.OUTAGE
        summary = f"{tool} deletes {key[0]} {qualified_name(key)}"
        yield _removed(key, "", text, ERROR, after=RECREATED, fix=fix, effect=effect, summary=summary)


def _always_recreated(pair: WorkloadChange) -> Finding:
    """Build the finding on a workload that a tool recreates on every update. It is an error if that is new."""
    tool, kind = pair.new.workload.recreated_by, pair.key[0]
    text = f"{tool} deletes the {kind} on every update, so all its pods stop at once"
    is_new = not pair.old.workload.recreated_by
    return replace(
        _removed(pair.key, "", text, ERROR if is_new else WARNING),
        after=RECREATED,
        summary=f"{tool} deletes and recreates {kind} {pair.name}, without a rolling update",
        fix=f"Remove the hook annotation of {pair.name}, or the sync options Replace=true and Force=true",
        effect=Verdict.OUTAGE,
        failure=Disruption.ROLLOUT,
    )


def _is_generated(document: Document | None) -> bool:
    if document is None or document.is_live:
        return False
    return bool(owning_cluster(document) or find_generating_resource(document))


def _lost_pvc_findings(change: ReviewedChange, key: Key) -> Iterator[Finding]:
    """Report a removed PVC that no pod mounts any more.

    It is an error if its release is reinstalled or renamed, because the same workload then starts without its data.
    It is one too if its PV is known to be deleted with it.
    """
    old_users, new_users = (
        [user for user, owner in side.workloads.items() if qualified_name(key) in owner.template.claim_keys]
        for side in (change.old, change.new)
    )
    document = change.edits[key].old
    if new_users or document is None or document.is_live:
        return
    deletion = find_deletion(metadata_marks([document.value]), document.release, change.sides.new.releases)
    continues = any(user in change.new.workloads or user in change.predecessors.values() for user in old_users)
    if deletion and deletion.release and deletion.cause is not DeletionCause.PRUNED:
        is_reinstalled = deletion.cause is DeletionCause.REINSTALLED
        if is_reinstalled or continues:
            text = f"{deletion.release.ref.with_kind} is reinstalled, which deletes the PVC and its data"
            fix = f"Keep the names of {deletion.release.ref}, or migrate the data of {qualified_name(key)} first"
            yield _removed(key, "a PVC", text, ERROR, effect=Verdict.DATA_LOSS, fix=fix)
            return
    if deletion and _is_deleted_with_pvc(change.old.state, qualified_name(key)):
        text = "the PVC is removed, and its PV is deleted with it (reclaim policy Delete)"
        fix = f"Back up the data of {qualified_name(key)}, and accept its loss with an exception for the rule data-loss"
        summary = f"removing PVC {qualified_name(key)} deletes its data"
        yield _removed(key, "a PVC", text, summary=summary, fix=fix).with_severe_harm(SevereHarm.LOST_DATA)
    else:
        yield _removed(key, "a PVC", "the PVC is removed, and its data may be lost")


def _is_deleted_with_pvc(state: ClusterState, key: str) -> bool:
    """Return True if the input shows that the PVC *key* has a PV with the reclaim policy Delete."""
    pvc = state.storage.claims.get(key)
    if pvc is None:
        return False
    volume = next((volume for volume in state.cluster.volumes if volume.name == pvc.volume), None)
    classes = (item for item in state.cluster.storage_classes if item.name == pvc.storage_class and not item.assumed)
    source = volume or next(classes, None)
    return bool(pvc.volume) and source is not None and source.reclaim_policy == "Delete"


def _removed(key: Key, before: str, text: str, severity: str = WARNING, **fields: Any) -> Finding:
    """Build the finding that the object *key* is removed.

    *before* describes its old state, and *text* is the message.
    """
    defaults = {"before": before, "after": "none", "summary": f"{key[0]} {qualified_name(key)} is removed"}
    return Finding.on(key, "removed", severity, text, **defaults | fields)


def _replaced(change: ReviewedChange, key: Key, replacement: Key) -> Finding:
    """Report that *replacement* replaces the workload *key*.

    A renamed StatefulSet starts with empty volumes, because its name is part of its PVC names.
    """
    loses_data = bool(change.old.workloads[key].workload.claim_templates)
    summary = f"{replacement[0]} {qualified_name(replacement)} replaces {key[0]} {qualified_name(key)}"
    text = f"replaces {key[0]} {key[2]}{' and starts with empty volumes' if loses_data else ''}"
    after, fix = f"{replacement[0]} {replacement[2]}", f"Confirm that nothing still refers to {qualified_name(key)}"
    finding = _removed(
        replacement, f"{key[0]} {key[2]}", text, after=after, summary=summary, path=("metadata", "name"), fix=fix
    )
    if loses_data:
        fix = f"Keep the name {key[2]}, or migrate its PVCs first"
        return replace(finding, severity=ERROR, effect=Verdict.DATA_LOSS, fix=fix)
    return finding


def _retired(change: ReviewedChange, key: Key, pods: str) -> Finding:
    """Report that the old store *key* of a migration is removed. No input shows whether its data was copied."""
    store, old, new = change.new_stores[key], qualified_name(key), qualified_name(change.new_stores[key])
    fix = f"Confirm that {new} has all the data of {old}"
    if store not in change.old.workloads:
        fix = f"Install {new} and copy the data of {old} before you remove that"
    finding = _removed(key, pods, f"the {key[0]} is removed, and {store[2]} takes its place")
    return replace(finding, summary=f"{new} replaces {key[0]} {old}", fix=fix)


def _removed_pvc_findings(pair: WorkloadChange) -> Iterator[Finding]:
    """Report removed PVCs that the workload still mounts.

    A PVC that is being deleted keeps new pods Pending (PreFilter of the scheduler's VolumeBinding plugin).
    """
    for key in (("PersistentVolumeClaim", pair.key[1], name) for name in pair.templates[1].persistent_claims):
        if pair.change.edits.removes(key):
            text = "new pods stay Pending"
            detail = f"{key[0]} {key[2]} is removed"
            fix = f"Keep PVC {qualified_name(key)}, or remove the volume from {pair.name}"
            yield pair.finding("removed", ERROR, (key[2], "none"), text, detail=detail, cause=key, fix=fix)


def _missing_object_findings(change: ReviewedChange, key: Key) -> Iterator[Finding]:
    """Report ServiceAccounts, ConfigMaps, Secrets and keys that the pods of a workload newly lack.

    An object that was never in the input may still exist, and a Secret may now be managed elsewhere, so those are no
    errors.
    """
    template, old = change.new.workloads[key].workload.template, change.old.workloads.get(change.old_key(key))
    lacking = dict.fromkeys(find_absent_references(change.new.state.cluster, template))
    known = {*find_absent_references(change.old.state.cluster, old.workload.template)} if old and lacking else set()
    for required in (required for required in lacking if required not in known):
        source, is_secret = required[:3], required.kind == "Secret"
        old_cluster = change.old.state.cluster
        is_removed = source in change.edits and required not in find_absent_references(old_cluster, template)
        is_sure = bool(required.key) or is_removed
        if not is_sure and (is_secret or source in change.external_objects):
            continue
        what = f"{f'key {required.key} of ' if required.key else ''}{required.kind} {required.name}"
        is_error = is_sure and not is_secret
        fate = "are rejected" if required.kind == ACCOUNT else "do not start"
        if not is_error:
            fate += " unless it is created elsewhere"
        text = f"new pods {fate} ({what} is {'removed' if is_removed else 'not in the input'})"
        yield Finding.on_workload(
            key,
            "removed" if is_removed else "not-ready",
            ERROR if is_error else WARNING,
            text,
            after=f"no {what}",
            summary=f"{qualified_name(key)} lacks {what}",
            fix=f"Provide {what}, or remove the reference from {qualified_name(key)}",
            cause=source if is_removed else key,
        )


class UnusedObjects:
    """The objects that were switched off before a *change*, and that nothing needs after it."""

    def __init__(self, change: ReviewedChange):
        self._change = change
        self._old_clients = ServiceClients(change.sides.old, change.old.state)
        self._new_clients = ServiceClients(change.sides.new, change.new.state)

    def has_workload(self, key: Key) -> bool:
        """Return True if the workload *key* was stopped, has no PVCs of its own, and no client waits for it."""
        workload = self._change.old.workloads[key].workload
        if workload.claim_templates or not self._is_stopped(key):
            return False
        services = (service for service in self._services.values() if service.selects(workload.template))
        return not any(self._old_clients.is_switched_off(service) and self._is_needed(service) for service in services)

    def has_service(self, key: Key) -> bool:
        """Return True if the Service *key* selected only stopped workloads, and has no client left."""
        service = self._services.get(qualified_name(key))
        if service is None or not self._old_clients.is_switched_off(service):
            return False
        backends = self._change.old.classifier.graph.backends[Vertex(*key)]
        return all(self._is_stopped(backend) for backend in backends) and not self._is_needed(service)

    def has_service_of_old_store(self, key: Key) -> bool:
        """Return True if the Service *key* selected only stores that a migration removes, and has no client left."""
        service, change = self._services.get(qualified_name(key)), self._change
        backends = change.old.classifier.graph.backends.get(Vertex(*key))
        if service is None or not backends:
            return False
        is_retired = all(backend in change.new_stores and backend not in change.new.workloads for backend in backends)
        return is_retired and not self._is_needed(service)

    def _is_stopped(self, key: Key) -> bool:
        old = self._change.old
        if key not in old.workloads or old.pods[key] or self._old_clients.is_running(Vertex(*key)):
            return False
        if self._change.sides.drift.differs(key):  # somebody may have scaled it up by hand
            return False
        return key[1:] not in self._controlled

    def _is_needed(self, service: Service) -> bool:
        """Return True if a load balancer, a route, a webhook or a caller of *service* remains after the change."""
        if self._new_clients.gets_requests(service) or service.key in self._routed:
            return True
        # The new graph has no edges to a removed Service.
        graph = self._change.old.classifier.graph
        for caller in graph.direct_dependents(service_vertex(service.key)):
            is_removed = caller in graph.workloads and self._change.edits.removes(caller)
            if not is_removed and self._new_clients.is_running(caller):
                return True
        return False

    @cached_property
    def _services(self) -> dict[str, Service]:
        return {service.key: service for service in self._change.old.state.cluster.services}

    @cached_property
    def _routed(self) -> set[str]:
        return {qualified_name(link.service) for link in find_route_backends(self._change.sides.new)}

    @cached_property
    def _controlled(self) -> set[tuple[str, str]]:
        """The namespace and name of each workload that a controller could start."""
        targets = set()
        for document in self._change.sides.old.objects:
            for field in CONTROLLER_REFERENCES:
                if document.identity and (name := value_at(document.value, ("spec", field, "name"))):
                    targets.add((document.identity[2], name))
        return targets
