"""Reject advice that looks good in a simulation but would damage a real cluster, or change nothing.

Every fix, PDB remedy and recovery action is checked here before it is simulated. ``--with`` is not: users may try
anything.
"""

from collections.abc import Iterable, Iterator, Mapping
from typing import Any

import numpy as np

from gxsim.analysis.fit.placement.required_quotas import find_quota_shortage
from gxsim.analysis.fixes.remediation.fixes import (
    IMAGE_CONDITION,
    REPLICATED_KINDS,
    TOLERATION_S,
    TOPOLOGY_KEYS,
    ZONE_CONDITION,
    Objection,
    ObjectionCode,
    Shorthand,
    replicated_workloads,
    target_of,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.second_replica import is_declared_redundant, list_software_objections
from gxsim.analysis.fixes.remediation.usable_nodes import HARD_SPREAD, choose_spread_form, needs_min_domains
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.controllers.disruption.pdb import pdbs_for_labels
from gxsim.kube.controllers.node.node_lifecycle import UNREACHABLE_KEY
from gxsim.kube.datastores.resolution import index_declared_stores
from gxsim.kube.kubelet.node_local_data import (
    IN_CONTAINER,
    NON_PERSISTENT_SOURCES,
    data_directories,
    empty_dirs,
    has_persistent_data,
    host_paths,
)
from gxsim.kube.scheduler.plugins.taint_toleration import first_untolerated
from gxsim.kube.state import ClusterState, pod_top_owner, pod_workload_kind
from gxsim.kube.state.ownership import active_pods_of, is_bare, owners_with_key
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.catalogue.lookup import has_withdrawn_image
from gxsim.model.catalogue.openshift import is_owned_by_openshift
from gxsim.model.k8s.cluster import Claim, Cluster, PodDisruptionBudget, Workload
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.volume_drivers import is_exclusive, requires_attachment
from gxsim.model.spec.fault import FaultEffect
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import Backup
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.util.nested_fields import text_at
lazy from gxsim.analysis.failures.outage.outages import RunSubjects  # proposing fixes needs no simulator

NEEDS_REPLICATION = (
    ObjectionCode.LOCAL_DATA,
    ObjectionCode.EMPTY_DIR,
    ObjectionCode.MAY_BE_STORE,
    ObjectionCode.SEPARATE_STATE,
    ObjectionCode.UNKNOWN_STATE,
    ObjectionCode.HAS_IDENTITY,
)
MAY_KEEP_DATA = (ObjectionCode.MAY_BE_STORE, ObjectionCode.EMBEDDED_DATABASE, ObjectionCode.DEVELOPMENT_MODE)
WITHOUT_REPLICAS = {"DaemonSet": ObjectionCode.DAEMON_SET, "Job": ObjectionCode.JOB, "CronJob": ObjectionCode.JOB}
OPENS_NODES = (Remedy.TOLERATE_TAINT, Remedy.ANY_NODE, Remedy.MOVE_VOLUME, Remedy.UNCORDON)
ERASES_DATA = "That erases the data which the pod keeps outside a PVC"
ADDON_MODE = "addonmanager.kubernetes.io/mode"  # kubernetes/kubernetes: cluster/addons/addon-manager/README.md


def check_fixes(state: ClusterState, model: Model, fixes: Iterable[Shorthand], pod: int) -> Objection | None:
    """Return why one of *fixes* for the workload of *pod* is unsafe, or None if all are safe."""
    return next(filter(None, (hazard for fix in fixes for hazard in _hazards(state, model, fix, pod))), None)


def list_conditions(cluster: Cluster, workload: Workload, fixes: Iterable[Shorthand]) -> tuple[str, ...]:
    """Return what must hold in the real cluster for *fixes* of *workload* to be safe, but the input does not show."""
    kinds = {fix.kind for fix in fixes}
    starts_pods = any(kind.facts.has_patch for kind in kinds if kind is not Remedy.PDB)
    conditions = list(list_start_conditions(workload)) if starts_pods else []
    if Remedy.ZONE_SPREAD in kinds and has_assumed_nodes(cluster):
        conditions.append(ZONE_CONDITION)
    return tuple(conditions)


def list_start_conditions(workload: Workload) -> tuple[str, ...]:
    """Return what must hold for any advice that starts a pod of *workload* on another node."""
    # The pods may run from their nodes' image caches. A StatefulSet stops its pod before it tries another node.
    return (IMAGE_CONDITION,) if has_withdrawn_image(workload.template) else ()


def check_edit(obj: Workload | PodDisruptionBudget | HorizontalPodAutoscaler) -> Objection | None:
    """Reject an edit of an object that a controller reconciles.

    Any owner counts, not only a custom resource: a workload may belong to the operator's own Deployment.
    """
    if isinstance(obj, Workload) and obj.labels.get(ADDON_MODE) == "Reconcile":
        return Objection(ObjectionCode.ADDON_MANAGED, "the add-on manager")
    if isinstance(obj, Workload) and is_owned_by_openshift(obj):
        return Objection(ObjectionCode.OPERATOR_OWNED, "OpenShift")
    if isinstance(obj, Workload) and obj.other_owner and not obj.owner:
        return Objection(ObjectionCode.OPERATOR_OWNED, f"{obj.other_owner.kind} {obj.other_owner.name}")
    if isinstance(obj, Workload) and not obj.is_reconciled:
        return None
    owner = (obj.operator_owner or obj.owner) if isinstance(obj, Workload) else obj.owner
    if isinstance(obj, Workload) and owner and (owner.kind, owner.name) == ("StatefulSet", obj.name):
        return None  # it only stands in for a StatefulSet that the input lacks
    return Objection(ObjectionCode.OPERATOR_OWNED, f"{owner.kind} {owner.name}") if owner else None


def check_replaceable(state: ClusterState, pod: int, workload: Workload | None) -> Objection | None:
    """Return why nobody can simply edit the replicas or the template of the *workload* of *pod*."""
    if state.pod_static[pod]:
        return Objection(ObjectionCode.STATIC_POD)
    if workload and (objection := check_edit(workload)):
        return objection
    if group := state.template_of(pod).managed:
        return Objection(ObjectionCode.OPERATOR_OWNED, group.profile.title)
    if workload is None:
        return Objection(ObjectionCode.BARE_POD if is_bare(state, pod) else ObjectionCode.UNSIMULATED_OWNER)
    return Objection(WITHOUT_REPLICAS[workload.kind]) if workload.kind in WITHOUT_REPLICAS else None


def check_scale_up(state: ClusterState, pod: int, *, allow_standby: bool = False) -> Objection | None:
    """Reject another replica beside *pod* unless the replicas are interchangeable.

    With *allow_standby*, a StatefulSet may get a pod with data of its own, to which the application has to replicate.
    That is a decision for a person, and never a patch.
    """
    objections = list_replica_objections(state, pod)
    if allow_standby and state.owners[pod_top_owner(state, pod)].workload.kind == "StatefulSet":
        objections = [objection for objection in objections if objection.code not in NEEDS_REPLICATION]
    return next(iter(objections), None)


def list_replica_objections(state: ClusterState, pod: int) -> list[Objection]:
    """Return every reason against another replica beside *pod*."""
    cluster, workload = state.cluster, state.owners[pod_top_owner(state, pod)].workload
    hpas = cluster.find_hpas(workload)
    objections = list(
        filter(None, [check_edit(workload), *(check_edit(hpa) for hpa in hpas if not hpa.has_editable_owner)])
    )
    is_single = workload.replicas < 2  # more replicas show that the application copes with sharing
    is_declared = is_declared_redundant(cluster, workload)
    volumes = shared_volumes(workload)
    if is_declared:
        volumes = [name for name in volumes if not _allows_many_nodes(state, workload, name)]
    if is_single and (volumes := volumes or host_paths(state, pod)):
        objections.append(Objection(ObjectionCode.SHARED_VOLUME, volumes[0]))
    if workload.claim_templates:
        objections.append(Objection(ObjectionCode.LOCAL_DATA))
    elif not is_declared and (objection := check_ephemeral_data(state, pod)):
        objections.append(objection)
    objections += list_software_objections(cluster, workload)
    if any(hpa.max_replicas < 2 for hpa in hpas):
        objections.append(Objection(ObjectionCode.CAPPED))
    if workload.paused_by:
        objections.append(Objection(ObjectionCode.PAUSED, workload.paused_by))
    if is_single and workload.fixing_chart:
        objections.append(Objection(ObjectionCode.FIXED_BY_CHART, workload.fixing_chart))
    if is_single and workload.update_strategy == "Recreate" and not is_declared:
        objections.append(Objection(ObjectionCode.SINGLETON))
    return objections


def check_spread(state: ClusterState, workload: Workload) -> Objection | None:
    """Reject spreading replicas that share a disk. Only those on one node could start."""
    pvc = find_single_node_volume(state, workload, with_local=True) if workload.replicas > 1 else ""
    return Objection(ObjectionCode.SINGLE_NODE_VOLUME, pvc) if pvc else None


def list_workload_pods(state: ClusterState, workload: Workload) -> list[int]:
    """Return the rows of the active pods of the top-level *workload*."""
    rows = (row for row in owners_with_key(state, workload.key) if state.owners[row].kind == workload.kind)
    return sorted(pod for row in rows for pod in active_pods_of(state, row).tolist())


def check_quota(state: ClusterState, workload: Workload) -> Objection | None:
    """Reject a second replica if quotas admit no further pod of *workload*.

    The advice is for two more, because a rollout or a replacement starts while the old pod still counts.
    """
    rows = (row for row, owner in enumerate(state.owners) if owner.full_key == workload.full_key)
    row = next(rows, None) if state.cluster.quotas else None
    if row is None or not find_quota_shortage(state, row, pods=1):
        return None
    steps = []
    for quota, amounts in find_quota_shortage(state, row, pods=2).items():
        increases = " and ".join(f"{resource} by {amount}" for resource, amount in sorted(amounts.items()))
        steps.append(f"{increases} in ResourceQuota {quota}")
    return Objection(ObjectionCode.QUOTA_FULL, " and ".join(steps))


def list_single_pod_objections(state: ClusterState, model: Model, pod: int, *, is_quorum: bool) -> list[Objection]:
    """Like ``list_replica_objections``, for a pod whose data other workloads may hold too, as Fabric's peers do.

    Those do not help if their quorum is what fails.
    """
    workload = state.owners[pod_top_owner(state, pod)].workload
    store = index_declared_stores(state, model).get((workload.namespace, workload.name))
    if store and store.replicas and not is_quorum:
        return [Objection(ObjectionCode.ONE_MEMBER)]
    return list_replica_objections(state, pod)


def check_ephemeral_data(state: ClusterState, pod: int) -> Objection | None:
    """Return an objection if *pod* has data that ends with it."""
    for directory in data_directories(state, pod, empty_dirs(state, pod)):
        return Objection(
            ObjectionCode.EMPTY_DIR, "the container" if directory == IN_CONTAINER else f"emptyDir {directory}"
        )
    return None


def would_lose_data(state: ClusterState, pods: Iterable[int]) -> bool:
    """Return True if the out-of-service taint takes data from one of *pods* that would otherwise wait for its node."""
    return any(pod_workload_kind(state, pod) == "StatefulSet" and check_ephemeral_data(state, pod) for pod in pods)


def _check_early_replacement(state: ClusterState, workload: Workload, pod: int) -> Objection | None:
    """Reject faster eviction if a short node outage would then erase data, or give a volume two writers.

    An unreachable node may still run the old pod. Only a volume that attaches to one node at a time keeps them apart.
    """
    for name in shared_volumes(workload) if workload.replicas < 2 else ():
        if _allows_many_nodes(state, workload, name) or not _is_attached(state, workload, name):
            return Objection(ObjectionCode.TWO_WRITERS, name)
    for objection in () if has_persistent_data(state, pod) else list_software_objections(state.cluster, workload):
        if objection.code in MAY_KEEP_DATA:
            return objection
    return None if is_declared_redundant(state.cluster, workload) else check_ephemeral_data(state, pod)


def check_growth(state: ClusterState, pod: int) -> Objection | None:
    """Like ``check_scale_up``, but for a forecast of replicas instead of advice to edit them.

    An HPA, or several replicas that each have local data, show that the workload is meant to be copied.
    """
    workload = state.owners[pod_top_owner(state, pod)].workload
    if any(hpa.max_replicas > 1 for hpa in state.cluster.find_hpas(workload)):
        return None
    ignored = (ObjectionCode.LOCAL_DATA, ObjectionCode.EMPTY_DIR) if workload.replicas > 1 else ()
    for objection in list_replica_objections(state, pod):
        if objection.code not in (ObjectionCode.SERVES_NO_REQUESTS, *ignored):
            return objection
    return None


def check_recovery(run: RunSubjects, pods: Mapping[int, int], at_s: float, *, deletes_data: bool) -> Objection | None:
    """Reject forcing *pods* off their nodes at *at_s* if that risks two writers, or data that no backup holds."""
    state, timeline = run.state, run.timeline
    for node in sorted(run.faulted_nodes(FaultEffect.CUTS_OFF, FaultEffect.STOPS_COMPONENTS) & set(pods.values())):
        is_here = (timeline.at("pod_exists", at_s) > 0) & (timeline.at("pod_node", at_s) == node)
        has_writer = any(
            state.template_of(pod).persistent_claims or pod_workload_kind(state, pod) == "StatefulSet"
            for pod in np.flatnonzero(is_here).tolist()
        )
        if has_writer and not timeline.at("node_down", at_s)[node]:
            return Objection(ObjectionCode.NODE_RUNNING, state.nodes[node].name)
    for pod in pods if deletes_data else ():
        workload = state.owners[pod_top_owner(state, pod)].workload
        if hazard := check_edit(workload):
            return hazard
        if find_backup(run.health.model, workload) is None:
            return Objection(ObjectionCode.NO_BACKUP, workload.key)
    return None


def find_backup(model: Model, workload: Workload) -> Backup | None:
    """Return a backup of *workload* that survives the failure of its node."""
    backups = (backup for backup in model.backups if backup.matches_workload(workload.namespace, workload.name))
    return next((backup for backup in backups if backup.off_node), None)


def shared_volumes(workload: Workload) -> list[str]:
    """Return the names of the persistent volumes that every replica of *workload* would write to."""
    per_pod = {claim.name for claim in workload.claim_templates}
    persistent = (volume for volume in workload.template.volumes if NON_PERSISTENT_SOURCES.isdisjoint(volume))
    writable = (volume["name"] for volume in persistent if _is_writable(workload.template, volume))
    return [name for name in writable if name not in per_pod]


def find_single_node_volume(state: ClusterState, workload: Workload, *, with_local: bool = False) -> str:
    """Return the name of a PVC that all pods of *workload* mount and only one node can attach, or "".

    *with_local* includes one on the disk of a node, which needs no attaching.
    """
    per_pod = {claim.name for claim in workload.claim_templates}
    for volume in workload.template.volumes:
        claim = None if volume["name"] in per_pod else _find_claim(state, workload, volume["name"])
        if not (claim and is_exclusive(claim)):
            continue
        bound = state.storage.volumes.get(claim.volume)
        if bound is None or _is_attached(state, workload, volume["name"]) or (with_local and disk_nodes(state, bound)):
            return claim.name
    return ""


def _find_claim(state: ClusterState, workload: Workload, name: str) -> Claim | None:
    volume = next(volume for volume in workload.template.volumes if volume["name"] == name)
    return state.storage.claims.get(f"{workload.namespace}/{text_at(volume, 'persistentVolumeClaim', 'claimName')}")


def _allows_many_nodes(state: ClusterState, workload: Workload, name: str) -> bool:
    claim = _find_claim(state, workload, name)
    return claim is not None and "ReadWriteMany" in claim.access_modes


def _is_attached(state: ClusterState, workload: Workload, name: str) -> bool:
    claim = _find_claim(state, workload, name)
    volume = state.storage.volumes.get(claim.volume) if claim else None
    if volume is None:
        return False
    provisioners = {storage_class.name: storage_class.provisioner for storage_class in state.cluster.storage_classes}
    return requires_attachment(volume, provisioners.get(volume.storage_class, ""), state.cluster.csi_drivers)


def _is_writable(template: PodTemplate, volume: Mapping[str, Any]) -> bool:
    """Return True unless the volume, or every mount of it, is read-only."""
    if all(source.get("readOnly") for source in volume.values() if isinstance(source, dict)):
        return False
    spec = template.manifest.get("spec") or {}
    containers = [*(spec.get("containers") or ()), *(spec.get("initContainers") or ())]
    mounts = (mount for container in containers for mount in container.get("volumeMounts") or ())
    read_only = [mount.get("readOnly") for mount in mounts if mount["name"] == volume["name"]]
    return not read_only or not all(read_only)


def _hazards(state: ClusterState, model: Model, fix: Shorthand, pod: int) -> Iterator[Objection | None]:
    """Yield the outcome of each safety check on *fix*: an Objection, or None if the check passes."""
    workload = state.owners[pod_top_owner(state, pod)].workload
    if fix.target.kind in REPLICATED_KINDS and fix.target != target_of(workload):
        workload = replicated_workloads(state.cluster).get(fix.target, workload)
    if fix.kind not in (Remedy.ADD_NODE, Remedy.UNCORDON):
        yield check_edit(workload)
    if fix.kind == Remedy.REPLICA and workload.replicas > 1 and state.cluster.find_hpas(workload):
        # Only the minimum changes, in the HPA or in its KEDA object.
        yield from (check_edit(hpa) for hpa in state.cluster.find_hpas(workload) if not hpa.has_editable_owner)
    elif fix.kind == Remedy.REPLICA:
        yield check_scale_up(state, pod, allow_standby=True)
    if fix.kind in (Remedy.ANY_NODE, Remedy.FASTER_EVICTION, *TOPOLOGY_KEYS) and host_paths(state, pod):
        yield Objection(ObjectionCode.LOCAL_DATA)
    if fix.kind in TOPOLOGY_KEYS:
        yield check_spread(state, workload)
    if fix.kind == Remedy.FASTER_EVICTION:
        yield _check_early_replacement(state, workload, pod)
    if setting := _existing_setting(state, workload, fix.kind):
        yield Objection(ObjectionCode.ALREADY_SET, setting)
    if fix.kind == Remedy.MAX_REPLICAS:
        yield from map(check_edit, state.cluster.find_hpas(workload))
    for row in sorted(control_plane_roles(state, model).nodes) if fix.kind in OPENS_NODES else ():
        if _opens_node(state, workload.template, fix, row):
            yield Objection(ObjectionCode.CONTROL_PLANE_NODE, state.nodes[row].name)


def _opens_node(state: ClusterState, template: PodTemplate, fix: Shorthand, row: int) -> bool:
    """Return True if *fix* lets pods past the taint or cordon of a node."""
    node = state.nodes[row]
    if fix.kind == Remedy.TOLERATE_TAINT:
        return any(taint.key == fix.argument for taint in node.taints)
    if fix.kind == Remedy.ANY_NODE and node.taints:
        return not allowed_nodes(template, [node]) and not first_untolerated(node.taints, template.tolerations)
    if fix.kind == Remedy.MOVE_VOLUME and node.taints:
        return fix.argument == node.name
    return fix.kind == Remedy.UNCORDON and fix.target.name == node.name


def _existing_setting(state: ClusterState, workload: Workload, kind: Remedy) -> str:
    """Describe the setting of *workload* that a fix of *kind* would only repeat; empty if there is none."""
    template = workload.template
    if kind == Remedy.PDB:  # a pod with two PDBs cannot be evicted at all
        for pdb in pdbs_for_labels(state, workload.namespace, template.labels):
            if pdb.max_unavailable in (0, 1) or pdb.selector != workload.selector or check_edit(pdb):
                return f"PDB {pdb.name}"
    if kind == Remedy.FASTER_EVICTION:
        for toleration in template.tolerations:
            seconds = toleration.toleration_s
            if toleration.key in ("", UNREACHABLE_KEY) and seconds is not None and seconds <= TOLERATION_S:
                return f"tolerationSeconds: {seconds:g}"
    for term in template.pod_anti_affinity.required:
        if term.topology_key == TOPOLOGY_KEYS.get(kind) and term.selector and term.selector.matches(template.labels):
            return f"required anti-affinity on {term.topology_key}"
    for rule in template.topology_spread_constraints:
        if rule.max_skew != 1 or rule.topology_key != TOPOLOGY_KEYS.get(kind):
            continue
        sufficient = (HARD_SPREAD, choose_spread_form(state.cluster, template, rule.topology_key).when_unsatisfiable)
        if rule.when_unsatisfiable in sufficient and rule.selector and rule.selector.matches(template.labels):
            is_idle = (rule.min_domains or 1) < 2 and needs_min_domains(state.cluster, template, rule.topology_key)
            return "" if is_idle else f"a topology spread constraint on {rule.topology_key}"
    return ""
