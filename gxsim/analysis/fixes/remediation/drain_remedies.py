"""Remedies for what holds up a drain: a PDB that blocks an eviction, or a spread that keeps a pod Pending."""

import json
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import reduce

import numpy as np

from gxsim.analysis.base.change import Change
from gxsim.analysis.base.patch import Patch
from gxsim.analysis.failures.outage.roles import role_candidates, role_keys
from gxsim.analysis.fit.displaced_pods import NodeDisruption
from gxsim.analysis.fit.placement.increments import ReplicaIncrement
from gxsim.analysis.fit.placement.resource_measures import REQUESTS, RequestRewriter
from gxsim.analysis.fixes.remediation.changes import (
    PDB,
    allow_one_eviction,
    format_changes,
    list_edits,
    scale_to,
    set_field,
)
from gxsim.analysis.fixes.remediation.known_remedies import KnownRemedy
from gxsim.analysis.fixes.remediation.overlapping_pdbs import choose_pdb_to_keep, propose_single_pdb
from gxsim.analysis.fixes.remediation.patches import ONE_AT_A_TIME, hpa_patches
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.propose import propose_for_pinned_pdb, propose_narrower_pdb, propose_relaxed_pdb
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.remedy_finder import RemedyFinder
from gxsim.analysis.fixes.remediation.replica_trials import WantedReplicas
from gxsim.analysis.fixes.remediation.safety import check_edit, list_replica_objections, list_start_conditions
from gxsim.analysis.fixes.remediation.second_replica import is_assumed_stateless
from gxsim.analysis.fixes.remediation.unblock import Unblocker
from gxsim.analysis.fixes.remediation.unready_pods import propose_for_broken_components, propose_for_unready
from gxsim.kube.controllers.admission.admission import Admission, AdmissionError
from gxsim.kube.controllers.disruption.pdb import compute_pdb_status, pdbs_for_labels, pdbs_for_pod
from gxsim.kube.controllers.operators.copy_eviction import plan_copy_eviction
from gxsim.kube.controllers.operators.migration import can_migrate
from gxsim.kube.scheduler import Framework, SchedulerProfile
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, Owner, pod_top_owner, pod_workload_key
from gxsim.kube.state.operators import group_pods, is_operator_running, returns_with_node
from gxsim.kube.state.roles import current_leader
from gxsim.loader.case import Case
from gxsim.loader.scenario.targets import KINDS, top_controller, workload_target
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.cluster import PodDisruptionBudget
from gxsim.model.k8s.operator_profile import AFTER_DETACH, ManagedGroup
from gxsim.model.k8s.remedy_entry import NO_FAILOVER, VOLUME_DOWN
from gxsim.simulation.reasons.broken_components import explain_stopped_component
from gxsim.util.sentences import kubectl_command
from gxsim.util.units import listed

MAX_EXTRA_REPLICAS = 100  # a PDB with minAvailable 99% allows an eviction from 100 replicas on


def pdb_remedy(state: ClusterState, pod: int, drained_nodes: Sequence[int], case: Case) -> Proposal:
    """Find a safe way to evict *pod*, which a PDB blocks in *state*, while the nodes *drained_nodes* are cordoned.

    Repairing pods, a switchover and more replicas all come before relaxing the PDB.
    """
    proposal, row = _choose_remedy(state, pod, drained_nodes, case), pod_top_owner(state, pod)
    if proposal.name or row == NO_OWNER:
        return proposal
    target = workload_target(state.owners[row])
    return replace(proposal, name=target.key, subject=ObjectRef(target.kind, target.namespace, target.name))


def _choose_remedy(state: ClusterState, pod: int, drained_nodes: Sequence[int], case: Case) -> Proposal:
    pdbs = pdbs_for_pod(state, pod)
    group = state.template_of(pod).managed
    if len(pdbs) == 1 and group and group.maintains(pdbs[0].namespace, pdbs[0].name):
        return _operator_remedy(state, pod, group, drained_nodes, case)
    if len(pdbs) == 1:
        return _unblock_pdb(state, pod, pdbs[0], drained_nodes, case)
    if not pdbs or group:
        return Proposal.from_text("change the selectors of its PDBs, so that only one covers it")
    kept = choose_pdb_to_keep(state, pdbs)
    only = propose_single_pdb(state, pdbs, kept, pod_workload_key(state, pod))
    if compute_pdb_status(state, kept).disruptions_allowed:
        return only
    return only.followed_by(_unblock_pdb(state, pod, kept, drained_nodes, case))


def _unblock_pdb(
    state: ClusterState, pod: int, pdb: PodDisruptionBudget, drained_nodes: Sequence[int], case: Case
) -> Proposal:
    """Return what makes *pdb* allow the eviction of *pod*."""
    row = pod_top_owner(state, pod)
    operator = check_edit(pdb)
    edit = f"relax PDB {pdb.name} through {operator.object}" if operator else f"edit PDB {pdb.name}"
    if failure := compute_pdb_status(state, pdb).failure:
        if row != NO_OWNER and (narrower := propose_narrower_pdb(state, pdb, state.owners[row].workload)):
            return narrower
        return Proposal.from_text(f"{edit}: its only limit must be an integer minAvailable here, because {failure}")
    if not state.pod_ready[pod]:  # unhealthyPodEvictionPolicy in pkg/registry/core/pod/storage/eviction.go
        repair = "repair the pod, which is not Ready"
        if operator or pdb.unhealthy_pod_eviction_policy == "AlwaysAllow":
            return Proposal.from_text(repair)
        text = f"{repair}, or set unhealthyPodEvictionPolicy: AlwaysAllow in PDB {pdb.name}"
        return _patch_pdb(pdb, {"unhealthyPodEvictionPolicy": "AlwaysAllow"}, text)
    if row == NO_OWNER:
        return Proposal.from_text(f"{edit} during the drain: there is no controller to scale")
    owner = state.owners[row]
    if pdb.max_unavailable in (0, "0%") or pdb.min_available == "100%":
        text = f"{edit}: it allows no eviction, however many replicas there are"
        if operator or owner.replicas < 2:
            return Proposal.from_text(text)
        changes = format_changes(allow_one_eviction(pdb))
        text = f"change {changes} in {pdb.name}" if pdb.min_available is None else f"{changes} {pdb.name}"
        return _patch_pdb(pdb, ONE_AT_A_TIME, text)
    remedy = _repair_remedy(state, pod, pdb, drained_nodes, case) or _switchover_remedy(state, pod, pdb, drained_nodes)
    if remedy:
        return remedy
    selects_role = pdb.selector and role_keys(state, pdb.selector, [pod])
    controller = top_controller(owner)
    if controller.kind not in KINDS and not selects_role:
        return Proposal.from_text(f"follow the node maintenance guide of the operator that owns it ({controller.kind})")
    if not selects_role and (hazards := list_replica_objections(state, pod)):
        return Proposal.from_text(f"{edit} during the drain: scaling is unsafe, because {'; '.join(map(str, hazards))}")
    if owner.replicas < 2 and not selects_role and (pinned := propose_for_pinned_pdb(state, pdb, owner.workload)):
        return pinned
    extra, problem = _count_extra_replicas(state, pdb, row, drained_nodes, case.profile)
    during_drain = Proposal.from_text(f"{edit} during the drain: {problem}")
    if selects_role:
        return during_drain if problem else _add_standby_remedy(owner, extra)
    scaled = _scale_up(state, owner, owner.replicas + extra)
    can_relax = owner.replicas > 1 and not operator
    if problem and can_relax:
        instead = "" if pdb.min_available is None else " instead of minAvailable"
        relaxed = Proposal.from_text(f"give PDB {pdb.name} maxUnavailable: 1{instead}: {problem}")
        return replace(relaxed, edits=list_edits(allow_one_eviction(pdb)))
    if not problem:  # A trial may show that the new pod takes the room that another one needs.
        return scaled.or_else(propose_relaxed_pdb(pdb, owner.workload) if can_relax else None)
    unblocker = Unblocker(state, case.model, case.profile)
    steps = unblocker.propose_for_replicas([WantedReplicas(row, scaled.replicas)], failed=tuple(drained_nodes))
    if steps is None or any(step.is_decision for step in steps.steps):
        return during_drain
    # A patch or a command alone would leave the new pod Pending.
    return replace(scaled, replicas=0, patches=(), commands=()).followed_by(steps).or_else(during_drain)


def _operator_remedy(
    state: ClusterState, pod: int, group: ManagedGroup, drained_nodes: Sequence[int], case: Case
) -> Proposal:
    """Say what the operator of *group* waits for before it lets *pod* go. Its PDB is never to be edited."""
    title, role, pdbs = group.profile.title, group.component.role, group.component.pdbs
    [pdb] = pdbs_for_pod(state, pod)
    down = np.flatnonzero(state.pod_active & ~state.pod_ready).tolist()
    unready = [other for other in down if pdb in pdbs_for_pod(state, other)]
    eviction = plan_copy_eviction(state, pod)
    if eviction.lacks_disk:
        pvc_names = listed(eviction.pvcs, 2)
        return Proposal.from_text(
            f"give {title} a disk on another uncordoned node that can take a copy of PVC {pvc_names}"
        )
    if eviction.is_rebuilding:
        return Proposal.from_text(f"wait until {title} has rebuilt the other copy of PVC {listed(eviction.pvcs, 2)}")
    if eviction.cordoned_holders:
        holders = listed(eviction.cordoned_holders, 2)
        return Proposal.from_text(
            f"drain one node at a time, because {title} does not count the copies on cordoned {holders}"
        )
    if pvcs := eviction.pvcs:
        bound = state.bound_pods().tolist()
        clients = [other for other in bound if set(pvcs) & set(state.template_of(other).persistent_claim_keys)]
        wait = f"Before the drain, wait until PVC {listed(pvcs, 2)} has a copy on another node"
        if setting := _propose_settings(state, case, clients, VOLUME_DOWN):
            return replace(setting, remains=wait)
        return Proposal.from_text(f"give PVC {listed(pvcs, 2)} a copy on another node first, through {title}")
    if not is_operator_running(state, group):
        return Proposal.from_text(f"restore {title} first, because it has to release the pod")
    if can_migrate(state, pod):
        return Proposal.from_text(f"free capacity for {group.name} on another node, so that it can migrate")
    if group.component.migration:
        return Proposal.from_text(f"stop {group.name} first, because {title} does not migrate it")
    if running := [state.pod_names[member] for member in unready if state.pod_node[member] != PENDING]:
        return Proposal.from_text(f"repair {listed(running, 2)} first, because the PDB counts healthy pods")
    if unready and len(drained_nodes) > 1:
        return Proposal.from_text("drain one node at a time, and wait until its pods are Ready again")
    if unready:
        return Proposal.from_text(
            f"move one of its pods to another node first, through {title}: the PDB allows one at a time"
        )
    if role and pod == current_leader(state, group):
        standbys = (member for member in group_pods(state, group) if member in down and member != pod)
        broken = [state.pod_names[other] for other in standbys if state.pod_node[other] != PENDING]
        if switchover := _switchover_remedy(state, pod, pdb, drained_nodes):
            return switchover
        if broken:
            return Proposal.from_text(f"repair {listed(broken, 2)} first, so that {title} can switch over")
        return _propose_standby(state, case, pod, group)
    if pdbs and pdbs.release == AFTER_DETACH:
        return Proposal.from_text(f"unblock the pods that use {title} volumes on this node first")
    if returns_with_node(state.template_of(pod)) and len(drained_nodes) > 1:
        return Proposal.from_text("drain one node at a time, and uncordon it before the next")
    return Proposal.from_text(f"follow the node maintenance guide of {title}")


def _propose_standby(state: ClusterState, case: Case, pod: int, group: ManagedGroup) -> Proposal:
    """Advise a standby to which the operator of *group* can move the role of *pod*."""
    pdbs = group.component.pdbs
    opt_out = f"set {pdbs.opt_out} and accept the downtime" if pdbs and pdbs.opt_out else ""
    by_hand = Proposal.from_text(f"add a standby to {group.name} on another node first, through {group.profile.title}")
    by_hand = replace(by_hand, alternative=opt_out)
    setting = _propose_settings(state, case, [pod], NO_FAILOVER)
    if setting is None:
        return by_hand
    remains = f"To drain without a standby, {opt_out}" if opt_out else "Before a drain, wait for the standby"
    return replace(setting, remains=remains).or_else(by_hand)


def _propose_settings(state: ClusterState, case: Case, pods: Sequence[int], risk: str) -> Proposal | None:
    """Propose the settings of operators that end *risk* for the workloads of *pods*, if any are known."""
    finder, steps = RemedyFinder(state, case.objects), dict[KnownRemedy, Proposal]()
    for row in sorted({pod_top_owner(state, pod) for pod in pods} - {NO_OWNER}):
        workload = state.owners[row].workload
        for known in finder.for_workload(workload, [risk]):
            if not known.entry.is_migration:
                steps.setdefault(known, Proposal.from_known(known, workload.key))
    return reduce(Proposal.followed_by, steps.values()) if steps else None


def _patch_pdb(pdb: PodDisruptionBudget, spec: Mapping[str, object], text: str) -> Proposal:
    """Return a remedy that patches *spec* into the PDB."""
    patch = Patch(PDB, pdb.namespace, pdb.name, spec, notes=(f"Fix: {text}",))
    edits = tuple(set_field(ObjectRef(PDB, pdb.namespace, pdb.name), f"spec.{key}", spec[key]) for key in spec)
    return replace(Proposal.from_text(text), patches=(patch,), edits=edits)


def _repair_remedy(
    state: ClusterState, blocked_pod: int, pdb: PodDisruptionBudget, drained_nodes: Sequence[int], case: Case
) -> Proposal | None:
    """Advise repairing the unready pods that the PDB selects. Return None if that would not allow an eviction."""
    covered = np.array(
        [pdb in pdbs_for_labels(state, template.namespace, template.labels) for template in state.templates], bool
    )
    unready = np.flatnonzero(covered[state.pod_template] & state.pod_active & ~state.pod_ready).tolist()
    status = compute_pdb_status(state, pdb)
    if status.current_healthy + len(unready) <= status.desired_healthy:
        return None
    if running := [pod for pod in unready if state.pod_node[pod] != PENDING]:
        text = f"repair {' and '.join(map(state.pod_key, running[:2]))} first, because the PDB counts healthy pods"
        return Proposal.from_text(text).followed_by(propose_for_unready(state, case, running[0]))
    if explain_stopped_component(state) and (repair := propose_for_broken_components(state, case)):
        return repair
    cordoned = set(np.flatnonzero(state.unschedulable).tolist()) - {int(state.pod_node[blocked_pod])}

    def is_covered(after: ClusterState, pod: int) -> bool:
        return pdb in pdbs_for_pod(after, pod)

    unblocker = Unblocker(state, case.model, case.profile, NodeDisruption.DRAIN, is_covered)
    proposal = unblocker.propose_for_pending(unready, drained_nodes)
    if proposal and not (cordoned and proposal.new_nodes):
        return proposal
    action = "uncordon or add a node" if cordoned else "add a node"
    return Proposal.from_text(f"{action} first: its PDB waits for a Pending pod")


def _switchover_remedy(
    state: ClusterState, pod: int, pdb: PodDisruptionBudget, drained_nodes: Sequence[int]
) -> Proposal | None:
    """Advise moving the role that the PDB selects to another pod, if no PDB then blocks the eviction of *pod*."""
    if pdb.selector is None:
        return None
    is_holder = np.arange(len(state.pod_names)) == pod
    ready = state.pod_active & state.pod_ready & ~np.isin(state.pod_node, drained_nodes)
    keys, template = role_keys(state, pdb.selector, [pod]), state.template_of(pod)
    for other in np.flatnonzero(role_candidates(state, pdb.selector, is_holder, ready & ~is_holder)).tolist():
        labels = _replace_labels(template.labels, state.template_of(other).labels, keys)
        new_pdbs = pdbs_for_labels(state, template.namespace, labels)
        if pdb not in new_pdbs and all(compute_pdb_status(state, new_pdb).disruptions_allowed for new_pdb in new_pdbs):
            controller = top_controller(state.owners[pod_top_owner(state, pod)])
            details = {"controller": f"{controller.kind} {controller.name}", "pod": state.pod_names[other]}
            switch = *_copy_role_labels(state, other, pod, keys), *_copy_role_labels(state, pod, other, keys)
            return Proposal(Remedy.SWITCHOVER, details=details, edits=switch)
    return None


def _copy_role_labels(state: ClusterState, pod: int, other: int, keys: Collection[str]) -> list[Change]:
    """Return the changes that give *pod* the labels *keys* as they are on the pod *other*."""
    target, labels = state.pod_key(pod).replace("/", "/pod/"), state.template_of(other).labels
    return [Change("set", f"{target}:metadata.labels[{key}]={json.dumps(labels.get(key))}") for key in sorted(keys)]


def _replace_labels(labels: Mapping[str, str], others: Mapping[str, str], keys: Collection[str]) -> dict[str, str]:
    """Return *labels* with the values of *keys* taken from *others*. Keys that *others* lack are removed."""
    unchanged = {key: value for key, value in labels.items() if key not in keys}
    return unchanged | {key: others[key] for key in keys if key in others}


def _scale_up(state: ClusterState, owner: Owner, replicas: int) -> Proposal:
    """Scale the object that decides the replica count, an HPA or the workload itself, for the time of the drain."""
    controller, patches = top_controller(owner), list(hpa_patches(state.cluster, owner.workload, replicas))
    changes, commands = scale_to(state.cluster, owner.workload, replicas), []
    if not patches:
        name = f"{controller.kind.lower()}/{controller.name}"
        commands = [kubectl_command("scale", "--namespace", owner.namespace, name, f"--replicas={replicas}")]
        patches = [Patch(controller.kind, owner.namespace, controller.name, {"replicas": replicas})]
    notes = ("Fix: more replicas, so that the PDB allows an eviction. Undo it after the drain.",)
    is_conditional = owner.replicas < 2 and is_assumed_stateless(state.cluster, owner.workload)
    return Proposal(
        Remedy.SCALE_FOR_DRAIN_IF_STATELESS if is_conditional else Remedy.SCALE_FOR_DRAIN,
        workload_target(owner).key,
        {"settings": format_changes(changes)},
        conditions=list_start_conditions(owner.workload),
        patches=tuple(replace(patch, purpose="drain", notes=notes) for patch in patches),
        replicas=replicas,
        subject=ObjectRef(*owner.full_key),
        edits=list_edits(changes),
        commands=tuple(commands),
    )


def _add_standby_remedy(owner: Owner, extra: int) -> Proposal:
    """Advise adding *extra* pods and switching the role over.

    A StatefulSet may have an operator that it does not name.
    """
    controller = top_controller(owner)
    through = " through its operator, if it has one," if controller.kind in KINDS else ""
    pods = owner.replicas + extra
    return Proposal.from_text(
        f"set {controller.kind} {controller.name} to {pods} pods{through} and switch over to the new one"
    )


def _count_extra_replicas(
    state: ClusterState, pdb: PodDisruptionBudget, owner: int, drained_nodes: Sequence[int], profile: SchedulerProfile
) -> tuple[int, str]:
    """Add replicas to a copy of the state until *pdb* allows an eviction.

    Return how many are needed, and why that is impossible (empty if it is possible).
    """
    trial, controller = state.copy(), state.owners[owner]
    for node in drained_nodes:
        trial.cordon(node)
    admission, framework = Admission(trial), Framework(trial, profile)
    replica = ReplicaIncrement(
        name=controller.name, kind=controller.kind, namespace=controller.namespace, workload=controller.name
    )
    for extra in range(1, MAX_EXTRA_REPLICAS + 1):
        try:
            [new] = replica.create(trial, admission, 1, RequestRewriter(REQUESTS))
        except AdmissionError:
            return extra, "a ResourceQuota rejects another replica"
        trial.scale(owner, controller.replicas + extra)
        decision = framework.decide(new)
        if not decision.scheduled:
            return extra, "there is no capacity for another replica"
        framework.bind(new, decision.node)
        trial.start(new, 0.0)
        trial.mark_pod_ready(new, 0.0)
        if compute_pdb_status(trial, pdb).disruptions_allowed or pdb not in pdbs_for_pod(trial, new):
            return extra, ""  # or the new pod can take over the role that the PDB protects
    return MAX_EXTRA_REPLICAS, f"{MAX_EXTRA_REPLICAS} more replicas would not be enough"
