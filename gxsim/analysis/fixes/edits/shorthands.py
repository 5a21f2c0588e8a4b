"""Expand the values of ``--with`` into edits of documents and of the Model.

Values that are given together share one rollout, as the patches of a plan do. The steps have this order:

1. Failed nodes return, as if they had never failed.
2. The documents of nodes, quotas, workloads and their operators are edited and rolled out. Each migration installs its
   new store beside the old one.
3. The migrations switch to the new stores, and retire the old ones.
4. The control plane, DNS, volumes, backups and shared Services change, and so can use the new nodes.
5. Running pods get shorter tolerations.
"""

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from dataclasses import replace
from functools import cache, partial
from typing import Any

from gxsim.analysis.base.change import WITH
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.stage import MigrationStage
from gxsim.analysis.fixes.edits.documents import merge_documents
from gxsim.analysis.fixes.overlay.state_overlay import overlay_on_state
from gxsim.analysis.fixes.remediation.control_plane import (
    ControlPlaneLayout,
    apply_control_plane_layout,
    plan_control_plane,
)
from gxsim.analysis.fixes.remediation.fixes import (
    CONTROL_PLANE_FIXES,
    KINDS_WITHOUT_ROLLOUT,
    TOLERATION_S,
    TOPOLOGY_KEYS,
    Shorthand,
    format_fix,
    group_by_workload,
    parse_fixes,
    replicated_workloads,
)
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.patches import (
    EVICTION_TAINTS,
    build_higher_priority_class,
    build_patches,
    shorten_eviction,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_edits import edit_for_remedy, find_workload_document, list_own_labels
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.rewind import FAILURE_TAINTS, restore_nodes
from gxsim.analysis.fixes.remediation.volume_moves import find_destination_nodes, move_pod_and_volumes
from gxsim.analysis.inputs.edit import WITH_SOURCE, Documents, Edit, apply_in_turn
from gxsim.analysis.inputs.gaps.assumed_cluster import lacks_nodes, with_nodes_assumed
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.apiserver.admission_context import object_name, object_namespace
from gxsim.kube.controllers.node.node_lifecycle import UNSCHEDULABLE_KEY
from gxsim.kube.state.volume_nodes import pinning_volumes
from gxsim.loader.case import Case
from gxsim.loader.control_plane.nodes import is_control_plane_label
from gxsim.loader.files.documents import Document
from gxsim.loader.files.fields import suggest_name
from gxsim.loader.nodes.cloned_nodes import clone_node_documents, documents_by_name
from gxsim.loader.nodes.node_shape import build_node_manifest
from gxsim.loader.objects.pod_owners import workload_key
from gxsim.loader.scenario.field_paths import with_value_at
from gxsim.loader.scenario.targets import ObjectTarget, find_node, find_pods
from gxsim.model.base.notes import ASSUMED, Note, NoteCode
from gxsim.model.k8s.cluster import Cluster, Workload
from gxsim.model.k8s.node import HOSTNAME, Node
from gxsim.model.k8s.pod import HASH_LABEL, Pod, PodTemplate, Toleration
from gxsim.model.spec.model import DeclaredPool, Model
from gxsim.model.spec.storage import STANDBY_LABEL, find_deployed_store
from gxsim.simulation.dependencies.build import get_graph
from gxsim.util.nested_fields import list_at, mapping_at
from gxsim.util.units import listed
lazy from gxsim.analysis.fixes.remediation.shared_service import plan_shared_service

Expansion = Callable[[Sequence[Shorthand], SimulationStart], Edit]
Remedies = Mapping[Shorthand, KnownRemedy]
_SPREAD = (
    "a topologySpreadConstraint on {} with maxSkew 1, nodeTaintsPolicy Honor and DoNotSchedule "
    "(with a nodeSelector or ScheduleAnyway if it would count nodes that cannot run the pod)"
)
EFFECTS = {
    Remedy.REPLICA: "at least 2 replicas, also as the minimum of its HPA",
    **{kind: _SPREAD.format(key) for kind, key in TOPOLOGY_KEYS.items()},
    Remedy.FASTER_EVICTION: f"tolerationSeconds {TOLERATION_S} for not-ready and unreachable nodes, without a rollout",
    Remedy.PDB: "a PodDisruptionBudget with maxUnavailable 1, in place of the one with its selector",
    Remedy.MAX_REPLICAS: "another maxReplicas in its HPA",
    Remedy.STANDBY: "a standby Deployment on another node, with its own volumes",
    Remedy.ANY_NODE: "no nodeName, nodeSelector or required node affinity, except for its OS and architecture",
    Remedy.HIGHER_PRIORITY: "a new PriorityClass whose value is higher by 1",
    Remedy.TOLERATE_TAINT: "a toleration of a taint",
}


def build_shorthand_edit(texts: Sequence[str], namespace: str = "") -> Edit:
    """Return the edit for the values *texts* of ``--with``, whose names are looked for in *namespace* first."""
    return Edit(name=f"with {' and '.join(texts)}", option=WITH, expand=partial(_list_steps, texts, namespace))


def _list_steps(texts: Sequence[str], namespace: str, start: SimulationStart, leaving: Sequence[str]) -> list[Edit]:
    """Put the fixes that *texts* name into steps. Each is expanded in the cluster that the earlier ones leave."""
    fixes = list(dict.fromkeys(parse_fixes(texts, start.case.cluster, namespace)))
    remedies = _find_remedies(fixes, start)

    def select(*kinds: Remedy) -> list[Shorthand]:
        return [fix for fix in fixes if fix.kind in kinds]

    # A shorter toleration is simulated in place, after the rollout.
    rolled_out = (kind for kind in Remedy if kind.facts.has_patch and kind is not Remedy.FASTER_EVICTION)
    first = select(Remedy.ADD_NODE, Remedy.UNCORDON, Remedy.RAISE_QUOTA, Remedy.POOL_SIZE, Remedy.KNOWN)
    first += select(*rolled_out, Remedy.STANDBY, Remedy.HIGHER_PRIORITY)
    unfinished = [fix for fix, remedy in remedies.items() if _split_stages(remedy)[1]]
    steps: list[tuple[Expansion, list[Shorthand]]] = [(_restore_nodes, select(Remedy.NODE_UP))]
    steps.append((_declare_max_nodes, select(Remedy.POOL_SIZE)))
    steps += (partial(_edit_documents, remedies), first), (partial(_finish_migrations, remedies), unfinished)
    steps += ((partial(_resize_control_plane, leaving), [fix]) for fix in select(*CONTROL_PLANE_FIXES))
    steps += ((SINGLE_STEPS[fix.kind], [fix]) for fix in select(*SINGLE_STEPS))
    steps.append((_shorten_tolerations, select(Remedy.FASTER_EVICTION)))
    return [Edit(name="", expand=partial(_expand, expansion, group)) for expansion, group in steps if group]


def _expand(expansion: Expansion, fixes: Sequence[Shorthand], start: SimulationStart, _: Sequence[str]) -> list[Edit]:
    return [expansion(fixes, start)]


def _start_edit(fixes: Iterable[Shorthand]) -> Edit:
    """Return an edit that is named after *fixes*, and changes nothing yet."""
    return Edit(name=f"with {' and '.join(format_fix(fix, ()) for fix in fixes)}", option=WITH)


def _note(subject: str, effect: str) -> Note:
    return Note(category=ASSUMED, subject=subject, reason=f"--with {effect}", first=True, code=NoteCode.SHORTHAND)


def _argument(fix: Shorthand) -> Argument:
    return Argument(WITH, format_fix(fix, ()))


def _find_remedies(fixes: Sequence[Shorthand], start: SimulationStart) -> Remedies:
    """Return the entries of profiles and of the catalogue that *fixes* name. Raises ScenarioError."""
    named = [fix for fix in fixes if fix.kind is Remedy.KNOWN]
    if named and lacks_nodes(start.case):  # remedies are found from running pods
        start = SimulationStart(with_nodes_assumed(start.case))
    finder = RemedyFinder(start.state, start.case.objects)
    remedies = {fix: finder.parse(fix.target.name, _argument(fix)) for fix in named}
    for fix, remedy in remedies.items():
        if remedy.obstacle:
            raise ScenarioError(_argument(fix), f"it cannot be simulated, because {remedy.obstacle}")
    return remedies


def _restore_nodes(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    names = [fix.target.name for fix in fixes]
    effect = "makes it Ready again, with its pods and without their replacements"
    return replace(
        _start_edit(fixes),
        apply=partial(_mark_ready, names),
        amend=partial(_with_restored_nodes, names),
        is_in_place=True,
        notes=tuple(_note(f"Node {name}", effect) for name in names),
    )


def _with_restored_nodes(names: Sequence[str], case: Case) -> Case:
    return replace(case, cluster=restore_nodes(case.cluster, names))


def _declare_max_nodes(fixes: Sequence[Shorthand], _: SimulationStart) -> Edit:
    """Put the limits of *fixes* into the Model, from which the next rollout builds the pools."""
    declared = [DeclaredPool(name=fix.target.name, max_nodes=fix.size) for fix in fixes]
    return replace(_start_edit(fixes), amend=partial(_with_declared_pools, declared), is_in_place=True)


def _with_declared_pools(declared: Sequence[DeclaredPool], case: Case) -> Case:
    return replace(case, model=replace(case.model, node_pools=(*case.model.node_pools, *declared)))


def _edit_documents(known: Remedies, fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Return the edit that rolls out *fixes* of nodes, quotas, workloads and their operators together."""
    cluster, model = start.case.cluster, start.case.model
    nodes, workloads = {node.name: node for node in cluster.nodes}, replicated_workloads(cluster)
    steps, notes = list[Callable[[Documents], Documents]](), list[Note]()
    recreated, with_standby = set[tuple[str, str, str]](), set[str]()

    by_workload = group_by_workload(fixes)
    for target, group in by_workload.items():
        if target not in workloads:
            raise ScenarioError(_argument(group[0]), f"a migration has replaced {target.kind} {target.key}")
        workload, kinds = workloads[target], list(dict.fromkeys(fix.kind for fix in group))
        notes.append(_note(f"{target.kind} {target.key}", describe_effect(workload, kinds, model)))
        if Remedy.REPLICA in kinds and workload.replicas < 2:
            with_standby.add(workload.key)
        if workload.kind in KINDS_WITHOUT_ROLLOUT and any(kind.facts.edits_template for kind in kinds):
            recreated.add(workload.full_key)
    steps.append(partial(patch_workloads, cluster, by_workload))

    remedies = list[KnownRemedy]()
    for fix in fixes:
        name = fix.target.name
        if fix.kind is Remedy.ADD_NODE:
            steps.append(partial(_add_worker, nodes[name]))
            notes.append(_note(f"Node {name}", "adds a worker like it"))
        elif fix.kind is Remedy.UNCORDON:
            steps.append(partial(uncordon, name))
            notes.append(_note(f"Node {name}", "uncordons it"))
        elif fix.kind is Remedy.RAISE_QUOTA:
            steps.append(partial(_without_quotas, name))
            notes.append(_note(f"Namespace {name}", "lifts its quotas"))
        elif fix.kind is Remedy.POOL_SIZE:
            notes.append(_note(f"node pool {name}", f"sets its maximum size to {fix.size}"))
        elif remedy := known.get(fix):
            remedies.append(remedy)
            notes.append(_note(remedy.target.with_kind, f"applies the remedy {remedy.name}: {remedy.action}"))
    unread, stages = list[Note](), list[MigrationStage]()
    for remedy in dict.fromkeys(remedies):
        if remedy.stages:
            stages += _split_stages(remedy)[0]
        else:
            steps.append(partial(edit_for_remedy, remedy))
    if stages:
        steps.append(partial(apply_stages, stages, unread))

    return replace(
        _start_edit(fixes),
        apply=partial(apply_in_turn, steps),
        amend=partial(_assume_standbys, with_standby) if with_standby else None,
        recreated=frozenset(recreated),
        notes=tuple(notes),
        unread=unread,
    )


def _finish_migrations(known: Remedies, fixes: Sequence[Shorthand], _: SimulationStart) -> Edit:
    unread = list[Note]()
    stages = [stage for fix in fixes for stage in _split_stages(known[fix])[1]]
    return replace(_start_edit(fixes), apply=partial(apply_stages, stages, unread), unread=unread)


def _split_stages(remedy: KnownRemedy) -> tuple[Sequence[MigrationStage], Sequence[MigrationStage]]:
    """Return the stages of *remedy* up to the last that adds objects, and those that wait until these run."""
    adds_objects = [any(file.adds_objects for file in stage.files) for stage in remedy.stages]
    count = max((number for number, adds in enumerate(adds_objects, 1) if adds), default=len(adds_objects))
    return remedy.stages[:count], remedy.stages[count:]


def apply_stages(stages: Sequence[MigrationStage], unread: list[Note], documents: Documents) -> Documents:
    """Return *documents* after ``--apply`` of the folders that a plan writes for *stages*."""
    batches = []
    for stage in stages:
        files = sorted((file for file in stage.files if file.is_tried), key=lambda file: file.name)
        batches.append([Document(dict(value), WITH_SOURCE) for file in files for value in file.documents])
    return merge_documents(batches, lambda _: True, unread, documents)


def _assume_standbys(workloads: set[str], case: Case) -> Case:
    return replace(case, cluster=replace(case.cluster, with_standby=case.cluster.with_standby | workloads))


def _without_quotas(namespace: str, documents: Documents) -> Documents:
    return [
        document
        for document in documents
        if document.kind != "ResourceQuota" or object_namespace(document.value) != namespace
    ]


def _add_dns_checks(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Let public DNS check the entry nodes. Raise ScenarioError if the Model does not describe it."""
    [fix], dns = fixes, start.case.model.dns
    if dns is None:
        raise ScenarioError(_argument(fix), "the Model has no dns; add its name and ttl")
    checked = replace(dns, change_s=None, check_interval_s=float(fix.size))
    note = _note("Public DNS", f"checks the entry nodes every {fix.size}s")
    return replace(_start_edit(fixes), edit_model=partial(replace, dns=checked), notes=(note,))


def _move_backups(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Store the backups of one name off their nodes. Raise ScenarioError if the Model has none."""
    [fix], names = fixes, [backup.name for backup in start.case.model.backups]
    name = fix.target.name
    if name not in names:
        hint = suggest_name(name, names) if names else "it has none"
        raise ScenarioError(_argument(fix), f"expected the name of a backup in the Model; {hint}")

    def move(model: Model) -> Model:
        backups = (
            replace(item, off_node=True, reserved_bytes=None) if item.name == name else item for item in model.backups
        )
        return replace(model, backups=tuple(backups))

    return replace(_start_edit(fixes), edit_model=move, notes=(_note(f"Backup {name}", "stores it off the node"),))


def _share_service(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Give the clients of one member a Service over all. Raise ScenarioError if that cannot be written."""
    [fix], cluster = fixes, start.case.cluster
    member = replicated_workloads(cluster)[fix.target]
    shared = plan_shared_service(member, cluster, get_graph(start.state, start.case.model))
    if shared is None:
        problem = "expected one of several Fabric peers of an organisation, whose address clients have in a variable"
        raise ScenarioError(_argument(fix), problem)
    note = _note(f"{member.kind} {member.key}", f"points its clients at a new Service {shared.name}")
    unread = list[Note]()
    apply = partial(apply_stages, [shared.stage], unread)
    return replace(_start_edit(fixes), apply=apply, notes=(note,), unread=unread)


def _resize_control_plane(leaving: Sequence[str], fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Run the control plane on ``fix.size`` nodes. Raise ScenarioError if that is not possible."""
    [fix], old = fixes, ControlPlaneLayout.from_start(start)
    where = _argument(fix)
    if not old.api:
        raise ScenarioError(where, "the control plane runs on none of the nodes")
    if fix.size < (size := min(len(names) for names in old if names)):
        raise ScenarioError(where, f"there are already {size} control-plane nodes; give at least that number")
    new = plan_control_plane(start, fix.size, may_move=fix.kind == Remedy.ZONAL_CONTROL_PLANE, leaving=leaving)
    if new is None:
        raise ScenarioError(where, "too few nodes are eligible: Ready, with Linux, and neither cordoned nor Spot")
    effect = f"puts it on {listed(new.api)}"
    if new.etcd:
        effect += ", with etcd" if new.etcd == new.api else f", and etcd on {listed(new.etcd)}"
    edit_model = partial(apply_control_plane_layout, old=old, new=new)
    return replace(_start_edit(fixes), edit_model=edit_model, notes=(_note("Control plane", effect),))


def _move_volume(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Move a pod and its node-bound PVs to the node ``fix.argument``. Raise ScenarioError if it does not fit."""
    [fix], state = fixes, start.state
    pod, where = find_pods(state, fix.target.key)[0], _argument(fix)
    node, key = state.nodes[find_node(state, fix.argument)], state.pod_key(pod)
    if not pinning_volumes(state, pod):
        raise ScenarioError(where, f"no PersistentVolume of the input ties {key} to a node or zone")
    if node.name not in (feasible := find_destination_nodes(start.case, state, pod)):
        raise ScenarioError(where, f"{key} does not fit on {node.name}; it fits on {listed(feasible, 4) or 'no node'}")

    def move(case: Case) -> Case:
        running = overlay_on_state(state, state.cluster)  # so that all other pods keep their nodes
        return replace(case, cluster=move_pod_and_volumes(running, state, pod, node), placement=None)

    note = _note(f"Pod {key}", f"puts it on {node.name}, with its volumes")
    return replace(_start_edit(fixes), amend=move, is_in_place=True, notes=(note,))


def _shorten_tolerations(fixes: Sequence[Shorthand], start: SimulationStart) -> Edit:
    """Patch the workloads of *fixes*, and give their present pods the same tolerations.

    A rollout might move them off the failing node, and the fix would get credit for luck.
    """
    edit, workloads = _edit_documents({}, fixes, start), replicated_workloads(start.case.cluster)

    def shorten(case: Case) -> Case:
        return replace(case, cluster=shorten_tolerations(case.cluster, [workloads[fix.target] for fix in fixes]))

    return replace(edit, amend=shorten, is_in_place=True)


SINGLE_STEPS: dict[Remedy, Expansion] = {
    Remedy.DNS_HEALTH_CHECKS: _add_dns_checks,
    Remedy.MOVE_VOLUME: _move_volume,
    Remedy.OFF_DISK_BACKUP: _move_backups,
    Remedy.SHARED_SERVICE: _share_service,
}


def _add_worker(like: Node, documents: Documents) -> Documents:
    """Return *documents* plus a copy of the node *like*, without its role in the control plane and its images."""
    # A node that gxsim assumes, or that an autoscaler has added, has no document.
    original = documents_by_name(documents, "Node").get(like.name) or Document(build_node_manifest(like), WITH_SOURCE)
    labels = {key: value for key, value in like.labels.items() if not is_control_plane_label(key, value)}
    status = {name: part for name, part in mapping_at(original.value, "status").items() if name != "images"}
    worker = {**original.value, "metadata": {**original.value["metadata"], "labels": labels}, "status": status}
    return [*documents, *clone_node_documents(documents, original.with_value(worker), 1)]


def uncordon(name: str, documents: Documents) -> Documents:
    """Return *documents* with the Node *name* schedulable."""

    def edit(node: Document) -> Document:
        return _without_taints(with_value_at(node, ("spec", "unschedulable"), False), [UNSCHEDULABLE_KEY])

    return [edit(document) if _is_node(document, [name]) else document for document in documents]


def _mark_ready(names: Collection[str], documents: Documents) -> Documents:
    """Return *documents* with the Nodes *names* Ready, and without the taints of their failure."""

    def edit(node: Document) -> Document:
        others = [item for item in list_at(node.value, "status", "conditions") if item.get("type") != "Ready"]
        conditions = [*others, {"type": "Ready", "status": "True"}]
        return _without_taints(with_value_at(node, ("status", "conditions"), conditions), FAILURE_TAINTS)

    return [edit(document) if _is_node(document, names) else document for document in documents]


def _is_node(document: Document, names: Collection[str]) -> bool:
    return document.kind == "Node" and object_name(document.value) in names


def _without_taints(node: Document, keys: Collection[str]) -> Document:
    taints = [taint for taint in list_at(node.value, "spec", "taints") if taint.get("key") not in keys]
    return with_value_at(node, ("spec", "taints"), taints)


def describe_effect(workload: Workload, kinds: Sequence[Remedy], model: Model) -> str:
    """Say what fixes of *kinds* do to *workload*, for the notes."""
    if Remedy.REPLICA in kinds and workload.replicas < 2 and (assumption := _standby_assumption(workload, model)):
        return "; ".join([assumption, *(EFFECTS[kind] for kind in kinds if kind != Remedy.REPLICA)])
    return f"gives it {'; '.join(EFFECTS[kind] for kind in kinds)}"


def _standby_assumption(workload: Workload, model: Model) -> str:
    """Return a clause saying that a second replica must be a standby; empty if it is an ordinary replica."""
    store = find_deployed_store(model.stores, workload.namespace, workload.name)
    if store.pods_with_data if store else not workload.claim_templates:
        return ""
    assumption = "adds a pod, assumed to be a standby with replicated data"
    return f"{assumption}, which the Model lacks" if store and not store.replicas else assumption


def patch_workloads(
    cluster: Cluster, fixes: Mapping[ObjectTarget, Sequence[Shorthand]], documents: Documents
) -> Documents:
    """Return *documents*, which describe *cluster*, with the *fixes* of each workload. Raises ScenarioError."""
    if not fixes:
        return documents
    workloads, patches = replicated_workloads(cluster), []
    priority_classes: dict[str, Document] = {}
    for target, group in fixes.items():
        patches += build_patches(cluster, workloads[target], group)
        if any(fix.kind is Remedy.HIGHER_PRIORITY for fix in group):
            priority_class = build_higher_priority_class(workloads[target].template)
            priority_classes[priority_class["metadata"]["name"]] = Document(priority_class, WITH_SOURCE)
    if priority_classes:
        documents = merge_documents([list(priority_classes.values())], lambda _: False, [], documents)
    patch_documents = [Document(patch.manifest, WITH_SOURCE) for patch in patches]
    documents = merge_documents([patch_documents], lambda _: True, [], documents)
    with_standby = (target for target, group in fixes.items() if any(fix.kind is Remedy.STANDBY for fix in group))
    return [*documents, *(_build_standby(workloads[target], documents) for target in with_standby)]


def _build_standby(workload: Workload, documents: Documents) -> Document:
    """Build a Deployment that stands by for *workload* on another node, and that the same Services select.

    It has no PVCs, because its volumes are assumed to be wherever it runs.
    """
    template = mapping_at(find_workload_document(documents, workload).value, "spec", "template")
    spec, labels = dict(template["spec"]), list_own_labels(workload)
    spec["volumes"] = [volume for volume in list_at(spec, "volumes") if "persistentVolumeClaim" not in volume]
    for field in ("initContainers", "containers"):
        spec[field] = [_without_missing_mounts(container, spec["volumes"]) for container in list_at(spec, field)]
    required = "requiredDuringSchedulingIgnoredDuringExecution"
    apart = dict(mapping_at(spec, "affinity", "podAntiAffinity"))
    apart[required] = [*list_at(apart, required), {"labelSelector": {"matchLabels": labels}, "topologyKey": HOSTNAME}]
    spec["affinity"] = {**mapping_at(spec, "affinity"), "podAntiAffinity": apart}
    selector = {STANDBY_LABEL: workload.name}
    metadata = {**mapping_at(template, "metadata"), "labels": labels | selector}
    manifest = {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": f"{workload.name}-standby", "namespace": workload.namespace},
        "spec": {"selector": {"matchLabels": selector}, "template": {"metadata": metadata, "spec": spec}},
    }
    return Document(manifest, WITH_SOURCE)


def _without_missing_mounts(container: Mapping[str, Any], volumes: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    names, edited = {volume["name"] for volume in volumes}, dict(container)
    for field in ("volumeMounts", "volumeDevices"):
        edited[field] = [mount for mount in list_at(container, field) if mount["name"] in names]
    return edited


def shorten_tolerations(cluster: Cluster, workloads: Sequence[Workload]) -> Cluster:
    """Return *cluster* with the tolerations of ``--with toleration=`` in *workloads* and in their present pods."""
    short = tuple(Toleration(key, "Exists", "", "NoExecute", TOLERATION_S) for key in EVICTION_TAINTS)

    @cache
    def shorten(template: PodTemplate) -> PodTemplate:
        kept = (rule for rule in template.tolerations if rule.key not in EVICTION_TAINTS or rule.effect == "NoSchedule")
        # As in the patched document, so that a later edit of the workload finds no new revision to roll out.
        spec = _with_short_tolerations(mapping_at(template.manifest, "spec"))
        written = template.written and _with_short_tolerations(template.written)
        manifest = {**template.manifest, "spec": spec}
        return replace(template, tolerations=(*short, *kept), manifest=manifest, written=written)

    owners = {workload.full_key for workload in workloads}
    owners |= {other.full_key for other in cluster.workloads if other.owner_key in owners}

    def is_replica(pod: Pod) -> bool:
        owner, hashed = pod.owner_key, pod.template.labels.get(HASH_LABEL, "")
        return owner is not None and not owners.isdisjoint((owner, workload_key(owner, hashed, {})))

    edited = (
        replace(other, template=shorten(other.template)) if other.full_key in owners else other
        for other in cluster.workloads
    )
    pods = (replace(pod, template=shorten(pod.template)) if is_replica(pod) else pod for pod in cluster.pods)
    return replace(cluster, workloads=tuple(edited), pods=tuple(pods))


def _with_short_tolerations(pod_spec: Mapping[str, Any]) -> dict[str, Any]:
    return {**pod_spec, "tolerations": shorten_eviction(list_at(pod_spec, "tolerations"))}
