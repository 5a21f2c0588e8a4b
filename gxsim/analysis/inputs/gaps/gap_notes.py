"""Find what gxsim cannot simulate about particular objects, and record it as notes with a ``Gap``."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import replace

import numpy as np

from gxsim.analysis.base.state.volume_replicas import find_unlocated_copies
from gxsim.analysis.inputs.gaps.gaps import MIN_QUORUM_MEMBERS, node_refs, workload_refs
from gxsim.analysis.inputs.gaps.placement_gaps import find_address_notes, find_local_traffic_notes, find_placement_notes
from gxsim.analysis.inputs.gaps.unseen_workloads import (
    find_api_groups,
    find_unknown_kinds,
    find_unrendered_releases,
    find_unseen_resources,
)
from gxsim.analysis.inputs.gaps.usage_gaps import find_usage_notes
from gxsim.analysis.inputs.gaps.vpa_gaps import find_vpa_notes
from gxsim.analysis.inputs.gaps.webhook_gaps import find_webhook_notes, find_webhook_outage_notes
from gxsim.errors import ScenarioError
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.devices.allocations import explain_unsimulated_claims
from gxsim.kube.netpol.connections import ConnectionVerdict, get_network_policies
from gxsim.kube.netpol.peers import template_peer
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.loader.case import Case
from gxsim.loader.custom_resources.operator_workloads import find_generating_resource
from gxsim.loader.files.documents import value_at
from gxsim.loader.files.monitoring_files import is_generated
from gxsim.loader.objects.node_autoscalers import FARGATE_SCHEDULER
from gxsim.loader.objects.not_modelled import FIELDS
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NOT_MODELLED, UNKNOWN, Gap, GapReason, Note, NoteCode
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.lookup import find_software
from gxsim.model.catalogue.software import Category
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.job import GANG_FIELDS, JOB_GANG_FIELD
from gxsim.model.k8s.names import split_key
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE
from gxsim.simulation.dependencies.build import uses_cluster_dns
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.name_servers import find_name_servers
from gxsim.simulation.dependencies.quorum_stores import detect_quorum_store
from gxsim.simulation.dependencies.separate_databases import SeparateDatabases
from gxsim.simulation.raft.control_plane_roles import find_unconfirmed_nodes
from gxsim.util.grouping import group_by
from gxsim.util.units import listed
lazy from gxsim.traffic.topology.call_order import expand_calls

NOTE_REASONS = {
    GapReason.PODS_NOT_IN_INPUT: "its pods, which are not in the input",
    GapReason.UNRENDERED: "the pods of a release that was not rendered",
    GapReason.UNKNOWN_KIND: "whether its operator starts pods",
    GapReason.SKIPPED_OBJECT: "an invalid manifest",
    GapReason.UNKNOWN_CONTROLLER: "the controller that replaces its pods",
    GapReason.OPERATOR_OWNED: "how its operator reacts to an edit",
    GapReason.EVICTION_WEBHOOK: "whether it allows an eviction",
    GapReason.UNKNOWN_MIGRATION: "whether it can migrate live",
    GapReason.UNKNOWN_QUORUM: "a quorum, although its pods may form a cluster",
    GapReason.UNKNOWN_CONSENSUS: "the quorum of orderers that may not be one Raft group",
    GapReason.SPLIT_DATA: "reads that miss data which another replica holds",
    GapReason.UNKNOWN_SCHEDULER: "whether its scheduler runs",
    GapReason.UNLOCATED_COPY: "the loss of its only replica, whose node is unknown",
    GapReason.UNREADY_PODS: "why its status reports no ready pod",
    GapReason.UNKNOWN_CONTROL_PLANE: "the control plane, which it may run",
}
# A change can close these gaps, so they are looked for again in the state after it.
GAPS_OF_STATE = (GapReason.OTHER_OS, GapReason.POD_ADDRESSES, GapReason.INLINE_DISK, GapReason.WEBHOOK_DOWN)


def find_gap_notes(case: Case, state: ClusterState, databases: Iterable[SeparateDatabases] = ()) -> Iterator[Note]:
    """Yield a note for each gap of *case* in its initial *state*. *databases* do not share their data."""
    yield from _absent_pod_notes(case, state)
    yield from _unready_workload_notes(state.cluster)
    yield from _eviction_webhook_notes(state)
    yield from find_webhook_notes(state)
    for node in sorted(node_refs(state, find_unconfirmed_nodes(state, case.model))):
        yield _note(node.with_kind, Gap((node,), GapReason.UNKNOWN_CONTROL_PLANE))
    yield from _ordering_notes(state)
    yield from _unlocated_copy_notes(state)
    yield from find_scheduling_notes(state)
    yield from _unknown_scheduler_notes(case, state.cluster)
    yield from find_vpa_notes(case, state)
    yield from find_usage_notes(state, case.model)
    yield from _invalid_path_notes(case, state)
    yield from find_unread_policy_notes(state)
    given = {workload.full_key for workload in state.cluster.workloads}
    for row, owner in enumerate(state.owners):
        if owner.parent == NO_OWNER and not owner.deleted:
            yield from _workload_notes(case, state, row, is_given=owner.workload.full_key in given)
    for split in databases:
        if split.is_called and split.with_data is None:  # otherwise the Model says which pods have the data
            workloads = tuple(ObjectRef(*workload) for workload in split.workloads)
            yield _note(f"Service {split.service}", Gap(workloads, GapReason.SPLIT_DATA, split.service))


def find_run_notes(health: Health) -> Iterator[Note]:
    """Yield a note for each gap that opens only during the run of *health*."""
    yield from find_webhook_outage_notes(health)
    yield from find_local_traffic_notes(health)
    yield from find_address_notes(health.timeline.state)


def update_notes_for_change(notes: Iterable[Note], before: ClusterState, after: ClusterState) -> Iterator[Note]:
    """Yield the *notes* on *before* without the gaps that a change closes, and with those that it opens in *after*."""
    old_images, new_images = _list_images(before.cluster), _list_images(after.cluster)
    for note in notes:
        if note.gap and note.gap.reason in GAPS_OF_STATE:
            continue
        if note.gap and note.gap.reason is GapReason.FAILED_PULL:
            (workload,) = note.gap.objects
            if old_images.get(workload) != new_images.get(workload):
                continue
        yield note
    yield from find_scheduling_notes(after)
    # A webhook that the change itself takes down was still up when the change was admitted.
    still_down = {note.subject for note in find_webhook_notes(after) if note.gap}
    yield from (note for note in find_webhook_notes(before) if note.subject in still_down)


def _list_images(cluster: Cluster) -> dict[ObjectRef, list[str]]:
    return {
        ObjectRef(*workload.full_key): [container.image for container in workload.template.containers]
        for workload in cluster.workloads
    }


def find_scheduling_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each workload or bare pod with a field that decides where it fits, but is not simulated."""
    dropped = {note.subject for note in state.cluster.notes if note.code is NoteCode.GATED_FIELD}
    notes = (*_device_notes(state), *_gang_notes(state), *find_placement_notes(state))
    return (note for note in notes if note.subject not in dropped)


def is_scheduler_known(case: Case, name: str) -> bool:
    """Return True if the scheduler *name* is configured, or has bound a pod of the input."""
    configured = DEFAULT_PROFILE.scheduler_name, case.profile.scheduler_name, *case.profile.other_names
    if name in configured or name == FARGATE_SCHEDULER:
        return True
    pods = (document.value for document in case.objects if document.kind == "Pod")
    return any(value_at(pod, ("spec", "schedulerName")) == name and value_at(pod, ("spec", "nodeName")) for pod in pods)


def _unknown_scheduler_notes(case: Case, cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each workload whose pods stay Pending unless a scheduler runs that the input does not show."""
    workloads = [workload for workload in cluster.workloads if workload.owner is None or workload.operator_owner]
    names = {workload.template.scheduler_name for workload in workloads}
    unknown = {name for name in names if not is_scheduler_known(case, name)}
    for workload in workloads:
        if (name := workload.template.scheduler_name) in unknown:
            ref = ObjectRef(*workload.full_key)
            yield _note(ref.with_kind, Gap((ref,), GapReason.UNKNOWN_SCHEDULER, name), workload.source)


def _invalid_path_notes(case: Case, state: ClusterState) -> Iterator[Note]:
    """Yield a note for each path that ``gxsim paths`` rejects. The LoadMeter then counts no request at all."""
    paths = [path for path in case.model.paths if path.share > 0]
    if not (paths and case.model.populations):
        return
    for path in paths:
        try:
            expand_calls(path, state)
        except ScenarioError as error:
            gap = Gap((), GapReason.INVALID_PATH, error.problem)
            yield Note(category=NOT_MODELLED, subject="the load of requests", reason=f"path {gap.cause}", gap=gap)


def _ordering_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each undecided group of orderers, and one for all assumed groups."""
    assumed = []
    for store in find_stores(state):
        if store.doubt:
            workloads = tuple(ObjectRef(*state.owners[row].workload.full_key) for row in store.members)
            yield _note(store.name, Gap(workloads, GapReason.UNKNOWN_CONSENSUS, store.doubt))
        elif store.is_group_assumed:
            assumed.append(store.name)
    if assumed:
        subject = f"{listed(assumed, 2)} are one Raft group{' each' if len(assumed) > 1 else ''}"
        reason = "gxsim expects one group per namespace"
        code = NoteCode.ASSUMED_RAFT_GROUP
        yield Note(category=ASSUMED, subject=subject, reason=reason, about=ABOUT_SERVICES, first=True, code=code)


def _unlocated_copy_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for the volumes with a single replica, with the nodes that may hold it."""
    nodes_by_pvc = find_unlocated_copies(state)
    for nodes, pvcs in group_by(nodes_by_pvc, lambda pvc: nodes_by_pvc[pvc]).items():
        names = listed(sorted(pvcs), 2)
        gap = Gap(tuple(sorted(node_refs(state, nodes))), GapReason.UNLOCATED_COPY, names)
        yield _note(f"PersistentVolumeClaim {names}", gap)


def _gang_notes(state: ClusterState) -> Iterator[Note]:
    specs = [template.manifest.get("spec") or {} for template in state.templates]
    for field in GANG_FIELDS:
        has_field = np.array([bool(spec.get(field)) for spec in specs], bool)
        pods = np.flatnonzero(state.pod_active & has_field[state.pod_template]).tolist()
        sources = dict.fromkeys(workload_refs(state, pods), "")
        for workload in state.cluster.workloads:  # some have no pods yet
            if workload.owner is None and (workload.template.manifest.get("spec") or {}).get(field):
                sources[ObjectRef(*workload.full_key)] = workload.source
        for ref, source in sorted(sources.items()):  # each replaces the loader's note with the same text
            gap = Gap((ref,), GapReason.GANG_SCHEDULING)
            yield Note(category=NOT_MODELLED, subject=ref.with_kind, reason=FIELDS[field], source=source, gap=gap)
    for entry in state.cluster.unmodelled:
        if entry.field == JOB_GANG_FIELD:
            gap = Gap((ObjectRef(entry.kind, *split_key(entry.name)),), GapReason.GANG_SCHEDULING)
            yield replace(entry.note, gap=gap, no_gap=None)


def _device_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each workload or bare pod whose ResourceClaims are not simulated."""
    claiming: dict[ObjectRef, tuple[PodTemplate, str]] = {}
    pods = np.flatnonzero(state.pod_active)
    for row in np.unique(state.pod_template[pods]).tolist():
        if explain_unsimulated_claims(state, state.templates[row]):
            refs = workload_refs(state, pods[state.pod_template[pods] == row].tolist())
            claiming |= dict.fromkeys(refs, (state.templates[row], ""))
    for workload in state.cluster.workloads:  # some have no pods yet
        if workload.owner is None and explain_unsimulated_claims(state, workload.template):
            claiming[ObjectRef(*workload.full_key)] = workload.template, workload.source
    for ref, (template, source) in sorted(claiming.items()):
        gap = Gap((ref,), GapReason.DEVICE_CLAIMS, explain_unsimulated_claims(state, template))
        reason = FIELDS["resourceClaims"]
        if state.cluster.resource_slices:  # otherwise this replaces the loader's note with the same text
            reason = f"{reason} ({gap.cause})"
        yield Note(category=NOT_MODELLED, subject=ref.with_kind, reason=reason, source=source, gap=gap)


def _note(subject: str, gap: Gap, source: str = "") -> Note:
    return Note(category=NOT_MODELLED, subject=subject, reason=NOTE_REASONS[gap.reason], source=source, gap=gap)


def _absent_pod_notes(case: Case, state: ClusterState) -> Iterator[Note]:
    """Yield a note for each custom resource or unrendered release whose pods the input lacks."""
    resources = [*find_unseen_resources(case, state)]
    for resource in resources:
        yield _note(resource.ref.with_kind, Gap((resource.ref,), resource.reason), resource.source)
    for release in find_unrendered_releases(case):
        note = _note(release.ref.with_kind, Gap((release.ref,), release.reason, release.fix))
        yield replace(note, objects=(ObjectRef("Namespace", "", release.namespace),))
    groups = find_api_groups(case)
    for ref, source in find_unknown_kinds(case, state, {resource.ref for resource in resources}):
        yield _note(ref.with_kind, Gap((ref,), GapReason.UNKNOWN_KIND, groups.get(ref, "")), source)


def _unready_workload_notes(cluster: Cluster) -> Iterator[Note]:
    """Yield a note for each workload whose pods gxsim places as healthy, although its status reports none as Ready."""
    unready = [workload for workload in cluster.workloads if workload.reports_unready and workload.replicas]
    known = cluster.namespaces_with_known_pods if unready else frozenset()
    for workload in unready:
        is_top_owner = workload.owner is None or workload.operator_owner
        if is_top_owner and workload.namespace not in known:
            ref = ObjectRef(*workload.full_key)
            yield _note(ref.with_kind, Gap((ref,), GapReason.UNREADY_PODS), workload.source)


def _eviction_webhook_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a note for each webhook that decides evictions, with the workloads that it is called for."""
    for webhook in state.cluster.eviction_webhooks:
        is_called = np.array(
            [webhook.matches(template, state.cluster.namespaces) for template in state.templates], bool
        )
        pods = np.flatnonzero(state.pod_active & is_called[state.pod_template]).tolist()
        if workloads := tuple(sorted(workload_refs(state, pods))):
            gap = Gap(workloads, GapReason.EVICTION_WEBHOOK, webhook.configuration)
            yield _note(f"webhook {webhook.configuration}", gap, webhook.source)


def _is_operator_simulated(case: Case, workload: Workload) -> bool:
    """Return True if a profile describes *workload*, or if gxsim generated it from a custom resource."""
    if workload.template.managed or workload.stand_in:
        return True
    for document in () if workload.uid else case.objects:
        if document.identity == ("apps", *workload.full_key):
            return is_generated(document) or find_generating_resource(document) is not None
    return False


def _workload_notes(case: Case, state: ClusterState, row: int, *, is_given: bool) -> Iterator[Note]:
    """Yield the gaps of the owner in *row*. Unless it *is_given*, it was inferred from its pods."""
    workload = state.owners[row].workload
    ref, operator = ObjectRef(*workload.full_key), workload.operator_owner
    is_movable = is_given or workload.kind != "DaemonSet"
    if operator and is_movable and not _is_operator_simulated(case, workload):
        reason = GapReason.OPERATOR_OWNED if is_given else GapReason.UNKNOWN_CONTROLLER
        subject = ref.with_kind if is_given else f"{operator.kind} {workload.namespace}/{operator.name}"
        yield _note(subject, Gap((ref,), reason, operator.kind or operator.name), workload.source)
    migration = workload.template.managed.component.migration if workload.template.managed else None
    if migration and migration.possible is None:
        cause = operator.kind if operator else ""
        yield _note(ref.with_kind, Gap((ref,), GapReason.UNKNOWN_MIGRATION, cause), workload.source)
    if _may_need_quorum(case, state, row):
        yield _note(ref.with_kind, Gap((ref,), GapReason.UNKNOWN_QUORUM), workload.source)


def _may_need_quorum(case: Case, state: ClusterState, row: int) -> bool:
    """Return True for a StatefulSet that shows signs of a quorum, or that would lose one with a single node.

    That is never so if its software or its quorum is known.
    """
    workload = state.owners[row].workload
    template, cluster = workload.template, state.cluster
    if workload.kind != "StatefulSet" or workload.replicas < MIN_QUORUM_MEMBERS or template.managed:
        return False
    if detect_quorum_store(template, has_volume=True):
        return False
    if any(group.selects_pod(template.namespace, template.labels) for group in case.model.consensus_groups):
        return False
    name, settings = rf"(?<![\w-]){re.escape(workload.name)}", _container_settings(template)
    if software := find_software(template):  # a known datastore may run in a clustered mode that is not detected
        return software.category is Category.DATASTORE and re.search(rf"{name}-2(?![\w-])", settings) is not None
    # The first pod alone is usually a primary or a seed. Others appear as db-1, db-{0...3} or db-$i.
    if re.search(rf"{name}-([1-9][0-9]*(?![\w-])|[{{$])", settings):
        return True
    # Members that must find each other before they are Ready need such a Service. Snapshots keep no command lines.
    services = (service for service in cluster.services if service.headless and service.publish_not_ready_addresses)
    if not workload.claim_templates:
        return False
    return any(service.selects(template) for service in services) or _has_majority_on_one_node(state, row)


def _has_majority_on_one_node(state: ClusterState, row: int) -> bool:
    """Return True if at least half of the pods of owner *row* share a node, so that the others are no majority.

    If all of them do, its failure is an outage with or without a quorum.
    """
    workload, pods = state.owners[row].workload, state.bound_pods()
    nodes = state.pod_node[pods[state.pod_owner[pods] == row]]
    return len(set(nodes.tolist())) > 1 and 2 * int(np.bincount(nodes).max()) >= workload.replicas


def _container_settings(template: PodTemplate) -> str:
    """Return the commands, arguments and environment of all containers as one text."""
    spec = template.manifest.get("spec") or {}
    containers = (*(spec.get("initContainers") or ()), *(spec.get("containers") or ()))
    return str([container.get(field) for container in containers for field in ("command", "args", "env")])


def find_unread_policy_notes(state: ClusterState) -> Iterator[Note]:
    """Yield a gap for the workloads that the visible policies cut off from DNS, if there may be further policies."""
    if not any(policy.has_unread_siblings for policy in state.cluster.network_policies):
        return
    policies, servers = get_network_policies(state.cluster), find_name_servers(state)
    callers = []
    for owner in state.owners:
        if owner.parent != NO_OWNER or not owner.replicas or not uses_cluster_dns(owner.template):
            continue
        source = template_peer(owner.template)
        verdicts = [policies.verdict(source, server.end, *server.port) for server in servers]
        if all(map(_needs_unread_policy, verdicts)):
            callers.append(owner.key)
    if callers:
        names = listed(callers, 2)
        reason = "only a NetworkPolicy that was not read could allow them"
        gap = Gap((), GapReason.UNCERTAIN_CONNECTION, f"{names} to DNS")
        yield Note(category=UNKNOWN, subject=f"DNS lookups of {names}", reason=reason, gap=gap)


def _needs_unread_policy(verdict: ConnectionVerdict) -> bool:
    return not (verdict.is_certain or verdict.rules) and any(policy.has_unread_siblings for policy in verdict.policies)
