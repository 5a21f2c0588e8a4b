"""Word why an impact comes about, in full sentences. Every screen takes its causes from ``describe_mechanism``.

``SENTENCES`` has the format of ``ReasonCode`` templates, except that ``<a|b>`` chooses by the number of subjects. A
reason without an entry is worded by its own template.
"""

import re
from collections.abc import Hashable, Sequence

from gxsim.analysis.base.runs.preemption import Preemptor
from gxsim.analysis.failures.targets.mechanisms import Mechanism, split_reason
from gxsim.analysis.fit.placement.blocker_labels import (
    CONSTRAINT_LABELS,
    constraint_label,
    find_decisive_blockers,
    list_blockers,
    resource_label,
)
from gxsim.model.k8s.fit_error import Constraint, FitError
from gxsim.report.failures.effects import describe_effect
from gxsim.report.text.formatting import approximate_duration, listed
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.util.sentences import Aside, as_sentence, join_sentences, with_full_stop

SENTENCES = {
    # Where the pods and volumes are
    ReasonCode.ONLY_POD_AFFECTED: "<Its only {noun} runs|Each has a single {noun}, which runs> {place}",
    ReasonCode.BOTH_PODS_AFFECTED: "Both {noun}s<| of each> run {place}",
    ReasonCode.ALL_PODS_AFFECTED: "All {count} {noun}s<| of each> run {place}",
    ReasonCode.VOLUMES_AFFECTED: (
        "<Its {count:only volume is|volumes are}|Each has its volume> {place}, so the pod cannot move"
    ),
    ReasonCode.VOLUMES_ASSUMED_AFFECTED: (
        "<Its {count:only volume is|volumes are}|Their volumes are> assumed to be {place}, so the pod cannot move"
    ),
    ReasonCode.ONE_POD_SELECTED: "Service {service} sends clients only to {object}, one of its {count} pods",
    ReasonCode.NO_CLIENT_FAILOVER: "<Its|Their> clients do not switch to another member",
    ReasonCode.DATA_ON_LOST_DISK: "<Its|Their> data is on a local disk {place}",
    ReasonCode.NO_COPY: "There is no other copy",
    # Why no replacement runs
    ReasonCode.REPLACEMENT_WAITS_FOR_NODE: "{owner} replaces the pod only after the node is back or deleted",
    ReasonCode.STUCK_TERMINATING: "{owner} replaces the pod only after the node is back or deleted",
    ReasonCode.NO_CONTROL_PLANE: "The control plane is down too, so no pod is replaced",
    ReasonCode.TOO_MANY_NODES_DOWN: "Kubernetes stops replacing pods, because too many nodes are down",
    ReasonCode.NO_CONTROLLER: "The pod has no controller that would recreate it",
    ReasonCode.BARE_POD: "The pod has no controller that would recreate it",
    ReasonCode.STATIC_POD: "A static pod never moves to another node",
    ReasonCode.DAEMON_SET_POD: "A DaemonSet's pod never moves to another node",
    ReasonCode.PINNED_BY_NODE_NAME: "The field nodeName ties the pod to that node",
    ReasonCode.NODE_NAME: "The field nodeName ties the pod to that node",
    ReasonCode.LOCAL_VOLUME: "The volume is on the disk of its node, so the pod cannot move",
    ReasonCode.ZONAL_VOLUME: "The volume is in {zone}, where no other node is left",
    ReasonCode.LONG_TOLERATION: "A toleration keeps the pod on the failed node for {toleration_s:duration}",
    ReasonCode.TOLERATES_FAILURE: "A toleration keeps the pod on the failed node for {toleration_s:duration}",
    ReasonCode.RETURNS_TO_FAILED_NODE: "The new pod tolerates every taint of the failed node, and is put there again",
    ReasonCode.VOLUME_STAYS_ATTACHED: "The volume stays attached to the failed node, so the new pod cannot start",
    ReasonCode.PROVIDER_KEEPS_ATTACHED: "{object} keeps the volume attached to that node, so the new pod cannot start",
    ReasonCode.EVICTIONS_RATE_LIMITED: "It slows down evictions while several nodes are down",
    ReasonCode.NO_NODES: "There is no {noun} for the new pod",
    ReasonCode.NO_NODE_FITS: "The new pod fits on no {noun}: {reasons:join=; }",
    ReasonCode.SELECTOR_MATCHES_NO_NODE: "<Its|Their> nodeSelector or affinity matches no {noun}",
    ReasonCode.POOL_MISMATCH: "No autoscaled pool has a node that would suit it",
    ReasonCode.AUTOSCALER_MAY_ADD_NODE: "It recovers sooner if {object} adds a node",
    ReasonCode.PREEMPTED_BY: (
        "The failure leaves no capacity for {object}, which has a higher priority and so preempts <this pod|these pods>"
    ),
    ReasonCode.STARTUP_DEPENDENCY_DOWN: "The new pod cannot start without {object}, which is down",
    ReasonCode.WAITS_FOR_ORDINAL: "The StatefulSet creates no further pod until {object} is Ready",
    ReasonCode.NO_POD_NETWORK: "The new pod has no network, because {object} does not run on its node",
    ReasonCode.CRASH_LOOP: "The pod is in CrashLoopBackOff, after {restarts:count=restart}",
    ReasonCode.OOM_KILLED: "The pod is OOMKilled, and has restarted {restarts:count=time}",
    ReasonCode.SEALED: "Without auto-unseal, a restarted pod serves nothing until somebody enters the unseal keys",
    ReasonCode.POD_NOT_READY: "The pod runs, but is not Ready",
    ReasonCode.ABOUT_POD: "Pod {object} {reason}",
    ReasonCode.SELECTS_NO_POD: "<Its selector matches|Their selectors match> no pod",
    ReasonCode.SCALED_TO_ZERO: "<It is|They are> scaled to 0 replicas",
    ReasonCode.REJECTED_BY_QUOTA: "The API server rejects the new pod: {message}",
    ReasonCode.REJECTED_BY_WEBHOOK: "The API server rejects the new pod: {message}",
    ReasonCode.REJECTED_BY_ADMISSION: "The API server rejects the new pod: {message}",
    ReasonCode.PVC_REJECTED: "The API server rejects the PVC: {message}",
    ReasonCode.PVC_NOT_FOUND: "The pod mounts PVC {object}, which does not exist",
    # Failovers and quorums
    ReasonCode.LAST_STANDBY_PROMOTED: "The last standby becomes the primary, so none is left to serve reads",
    ReasonCode.FAILS_OVER: "<Its|Their> primary fails, and writes wait until a standby has taken over",
    ReasonCode.ELECTS_LEADER: "<It|Each> loses a member. If that was the leader, writes wait for an election",
    ReasonCode.FAILOVER_WAITS_FOR_OPERATOR: "<Its|Their> failover needs the {object} operator, which is down",
    ReasonCode.FAILOVER_WAITS_FOR_API: "The primary fails, and a failover needs the control plane, which is down",
    ReasonCode.LABEL_WAITS_FOR_POD: (
        "Service {object} selects the leader by a label, which the operator moves only once the old pod runs again"
    ),
    ReasonCode.ROLE_MAY_MOVE: "It recovers sooner if {condition} another of its pods",
    ReasonCode.MEMBERS_WITHOUT_LOG: "Members that have lost their Raft log cannot vote again",
    ReasonCode.CONNECTIONS_HANG: "Its connections to the failed node hang until they time out",
    ReasonCode.DNS_NAMES_FAILED_NODE: (
        "<They enter|Each group enters> the cluster {place}, and public DNS keeps sending them there"
    ),
    ReasonCode.KEPT_ENDPOINTS: "Service {object} keeps sending clients to the pods of the failed node",
    ReasonCode.KEPT_LEADER: (
        "If the failed member is the leader, it cannot remove its own leader label. "
        "Service {object} lists it next to the new leader until the pod restarts or is force-deleted"
    ),
    ReasonCode.DEAD_ENDPOINTS: "Service {object} sends clients to the failed node until Kubernetes notices the failure",
    ReasonCode.DEAD_DNS_ENDPOINTS: "DNS lookups go to the failed node until Kubernetes notices the failure",
    ReasonCode.STALE_ENDPOINTS: "Without the control plane, Service {object} keeps sending clients to failed pods",
    ReasonCode.NO_ELIGIBLE_ENDPOINT: (
        "With externalTrafficPolicy: Local, a node needs a pod of its own, and no load-balanced node has one"
    ),
    ReasonCode.ANNOUNCED_WITHOUT_ENDPOINT: (
        "With externalTrafficPolicy: Local, its address may be announced from a node that has no pod"
    ),
    # Overloads
    ReasonCode.CPU_SHORTAGE: "<It|Each> has {pods:count=pod} with {available} CPU in all, and its load needs {demand}",
    ReasonCode.CPU_SHORTAGE_WHEN_BUSY: (
        "<It|Each> has {pods:count=pod} with {available} CPU in all, and its load needs {demand} (as at {time})"
    ),
    # Drains
    ReasonCode.ONLY_POD_EVICTED: "The drain evicts <its only {noun}|the only {noun} of each> before a new one is Ready",
    ReasonCode.ALL_PODS_EVICTED: "The drain evicts {everyone} {noun}s<| of each> before a new one is Ready",
    ReasonCode.DRAIN_LOCAL_VOLUME: "The volume is on the drained node, so the pod waits until that node is back",
    ReasonCode.POD_STAYS_WITH_VOLUME: (
        "<Its volume is|Each has its volume> {place}, so the pod waits until that node is back"
    ),
    ReasonCode.VOLUME_ON_REMOVED_NODE: (
        "<Its volume is|Each has its volume> {place}, which the change removes, so the new pod stays Pending"
    ),
    ReasonCode.DRAIN_ZONAL_VOLUME: "The volume is in {object}, which has no other node",
    ReasonCode.VOLUME_LOST_WITH_NODE: "<Its|Their> local volume is deleted with the node, and the pod stays Pending",
    ReasonCode.EMPTY_DIR_DELETED: (
        "<Its data in {paths:list}|Their data> is in an emptyDir, which is deleted with the pod"
    ),
    ReasonCode.CONTAINER_DATA_DELETED: "<It has|They have> no persistent volume, so the data is deleted with the pod",
    ReasonCode.HOST_PATH_DATA_LEFT: (
        "<Its data in {paths:list}|Their data> is in a hostPath, which stays on the old node"
    ),
    ReasonCode.HOST_PATH_REQUIRED: "The new pod needs the hostPath {paths:list}, whose data stays on the old node",
    ReasonCode.DRAIN_BARE_POD: "The pod has no controller that would recreate it, so kubectl drain needs --force",
    ReasonCode.DRAIN_NODE_NAME: "The field nodeName ties the pod to the node, where it restarts despite the cordon",
    ReasonCode.RETURNS_TO_NODE: "The pod tolerates the cordon, so its replacement is scheduled to the same node",
    ReasonCode.UNKNOWN_CONTROLLER: "The pod runs to completion, and {object} may not recreate it",
    ReasonCode.STILL_TERMINATING: "The pod may take {grace_s:duration} to stop, which is longer than the drain waits",
    ReasonCode.DRAIN_NODE_DOWN: "The node is unreachable, so its evicted pods stay Terminating",
    ReasonCode.DRAIN_CONTROL_PLANE_DOWN: "No pod can be evicted while the control plane is down",
    ReasonCode.SWITCHES_OVER: "The drain moves <its|their> primary, and writes wait until a standby has taken over",
    ReasonCode.NO_STANDBY_LEFT: "The drain leaves it no standby to serve reads",
    ReasonCode.PREEMPTED_AND_PENDING: "An evicted pod of {object} preempts it on {node}, and no other node fits it",
    ReasonCode.VOTER_LOST: "The pod cannot rejoin {object}, even after kubectl uncordon: {message}",
    ReasonCode.MULTIPLE_PDBS: "Several PDBs select the same pod, and Kubernetes never evicts such a pod",
    ReasonCode.PDB_NEEDS_ALL_PODS: (
        "<Its PDB has {setting} and it has|Each has a PDB with {setting} and only> {healthy:count=replica}, "
        "so no pod may be evicted"
    ),
    ReasonCode.PDB_ALLOWS_NOTHING: "<Its PDB has|Their PDBs have> {setting}, so no pod may ever be evicted",
    ReasonCode.HOLDS_LAST_COPY: (
        "{operator} keeps the only copy of PVC {pvcs:list=2} {place}, and blocks that node's drain"
    ),
    ReasonCode.COPY_CANNOT_MOVE: (
        "{operator} must first move the copy of PVC {pvcs:list=2} {place}, and no other node can take it"
    ),
}
# These replace the above after a sentence that has named the pod.
ABOUT_NAMED_POD = {
    ReasonCode.ONLY_POD_AFFECTED: "That pod runs {place}",
    ReasonCode.VOLUMES_AFFECTED: "That pod's volume is {place}",
    ReasonCode.ONLY_POD_EVICTED: "The drain evicts that pod",
    ReasonCode.POD_STAYS_WITH_VOLUME: "That pod's volume is {place}, so it waits until that node is back",
}
# These replace the above if the place goes on to say that no node is left in its zone.
ABOUT_EMPTY_ZONE = {
    ReasonCode.VOLUMES_AFFECTED: "<Its {count:only volume is|volumes are}|Each has its volume> {place}",
    ReasonCode.VOLUMES_ASSUMED_AFFECTED: (
        "<Its {count:only volume is|volumes are}|Their volumes are> assumed to be {place}"
    ),
}
# What a new pod waits for, with the detail that holds the time.
WAITS = {
    ReasonCode.WAITS_FOR_NEW_NODE: ("pending_s", "for a new node"),
    ReasonCode.PENDING_FOR_A_TIME: ("pending_s", "for a node with enough free capacity"),
    ReasonCode.WAITS_FOR_DETACH: ("waited_s", "for its volume to detach from the failed node"),
}
# For a pod that only one rule keeps off all nodes, by the label of that rule.
SOLE_RULES = {
    CONSTRAINT_LABELS[Constraint.POD_COUNT]: "every suitable one is at its limit of pods (maxPods)",
    CONSTRAINT_LABELS[Constraint.NODE_AFFINITY]: "none matches its nodeSelector or node affinity",
    CONSTRAINT_LABELS[Constraint.VOLUME_NODE_AFFINITY]: "no suitable one can reach its volume",
    CONSTRAINT_LABELS[Constraint.CORDON]: "all are cordoned",
    CONSTRAINT_LABELS[Constraint.TAINT]: "each has a taint that it does not tolerate",
}
BUILT_IN_CONTROLLERS = (
    "Deployment",
    "StatefulSet",
    "DaemonSet",
    "ReplicaSet",
    "ReplicationController",
    "Job",
    "CronJob",
)
STARTUPS = (ReasonCode.SLOW_REPLACEMENT, ReasonCode.SLOW_RESTART)
DELAYS = (*WAITS, *STARTUPS, ReasonCode.EVICTIONS_RATE_LIMITED)


def describe_mechanism(*mechanisms: Mechanism) -> str:
    """Say why an impact comes about. Several *mechanisms* with the same ``mechanism_key`` share one text."""
    first = mechanisms[0]
    if why := _describe_effect(first):
        return why
    if len(mechanisms) == 1:
        return join_sentences(_list_sentences(first.reasons))
    is_one_place = len({_list_places(mechanism) for mechanism in mechanisms}) == 1
    texts = [
        _list_sentences(item.reasons if is_one_place else _generalise(item), are_several=True) for item in mechanisms
    ]
    shared = [sentence for sentence in texts[0] if all(sentence in text for text in texts)]
    return join_sentences(shared or _list_sentences(first.reasons))


def mechanism_key(mechanism: Mechanism) -> Hashable:
    """Return a key that is equal for mechanisms that differ only in their nodes and delays."""
    if why := _describe_effect(mechanism):
        return why
    reasons = (reason for reason in _generalise(mechanism) if reason.code not in DELAYS)
    return tuple(_describe(reason, are_several=True) for reason in reasons)


def describe_reason(reason: Reason | str) -> str:
    """Word *reason* in full sentences, where no cluster is at hand to add to it."""
    return join_sentences(_list_sentences(split_reason(reason)))


def describe_preemption(preemptor: Preemptor) -> str:
    """Say who preempts the pods of a workload, and what for."""
    priority = f" (PriorityClass {preemptor.priority_class})" if preemptor.priority_class else ""
    resources = list(dict.fromkeys(map(constraint_label, preemptor.shortages)))
    purpose = f" for lack of {listed(resources)}" if resources else ""
    return f"{preemptor.workload.with_kind} has a higher priority{priority}, and preempts it{purpose}."


def _describe_effect(mechanism: Mechanism) -> str:
    """Return the cause that the effect itself tells; "" if the reasons tell more, as those of a drain do."""
    impact = mechanism.impact
    if impact is None or (impact.obstacle and mechanism.reasons):
        return ""
    return as_sentence(describe_effect(impact).why)


def _list_places(mechanism: Mechanism) -> tuple[str, ...]:
    return tuple(reason.details["place"] for reason in mechanism.reasons if "place" in reason.details)


def _generalise(mechanism: Mechanism) -> list[Reason]:
    """Return the reasons of *mechanism* without the names of its nodes or zone."""
    reasons = []
    for reason in mechanism.reasons:
        place = "in a zone that has no node left" if reason.details.get("is_zonal") else mechanism.site.general_place
        reasons.append(reason.with_details(place=place) if "place" in reason.details else reason)
    return reasons


def _list_sentences(reasons: Sequence[Reason], *, are_several: bool = False) -> list[str]:
    """Word each of *reasons*. All that a new pod waits for shares a sentence."""
    sentences, waits = list[str](), [reason for reason in reasons if reason.code in WAITS]
    for reason in reasons:
        if reason.code not in WAITS:
            sentences.append(_describe(reason, are_several=are_several))
        elif reason is waits[0]:
            sentence = f"The new pod waits {listed([_describe_wait(wait) for wait in waits], len(waits))}."
            sentences.append(Aside(sentence) if sentences else sentence)
        if replaced_s := reason.details.get("replaced_after_s"):
            sentences.append(Aside(f"Kubernetes waits {approximate_duration(replaced_s)} before it creates a new pod."))
    return list(dict.fromkeys(filter(None, sentences)))


def _describe_wait(reason: Reason) -> str:
    name, awaited = WAITS[reason.code]
    return f"{approximate_duration(reason.details[name])} {awaited}"


def _describe(reason: Reason, *, are_several: bool) -> str:
    """Word one simple *reason* as a sentence."""
    details, template = reason.details, SENTENCES.get(reason.code)
    if reason.fit_error and not reason.fit_error.is_gated:
        return _describe_fit_error(reason.fit_error)
    if reason.code is ReasonCode.ABOUT_POD and details["reason"].code is ReasonCode.WITH_NOTE:  # it names a fault
        step = details["reason"].details
        return f"Pod {reason.object} {step['reason']} because of the fault {step['note']}."
    if reason.code in STARTUPS:
        return f"The new pod takes {approximate_duration(details['startup_s'])} to start."
    if reason.code is ReasonCode.REJECTED_BY_QUOTA and reason.denial:
        reason = reason.with_details(message=reason.denial.summary)
    if reason.code is ReasonCode.NO_NODE_FITS:
        reason = reason.with_details(reasons=tuple(map(_with_resource_labels, details["reasons"])))
    if "pod" in details and reason.code in ABOUT_NAMED_POD:
        template = ABOUT_NAMED_POD[reason.code]
    elif details.get("is_zonal"):
        template = ABOUT_EMPTY_ZONE.get(reason.code, template)
    if template is None:
        return as_sentence(brief_text(reason), [reason.object])
    template = re.sub(r"<((?:[^|{]|\{.*?\})*)\|(.*?)>", r"\2" if are_several else r"\1", template)
    owner = _name_controller(details.get("owner_kind", ""))
    everyone = "both" if details.get("count") == 2 else f"all {details.get('count')}"
    return with_full_stop(reason.with_details(owner=owner, everyone=everyone).fill(template))


def _name_controller(kind: str) -> str:
    """Name what replaces the pods of a *kind* of workload. Few readers know a custom kind, such as Domain."""
    if kind in BUILT_IN_CONTROLLERS:
        return f"The {kind}"
    return "The operator" if kind else "The controller"


def _with_resource_labels(reason: Reason) -> Reason:
    """Name the resources that the nodes of *reason* lack as operators do. Tables keep the scheduler's names."""
    labels = [resource_label(resource) for resource in reason.details.get("resources", ())]
    return Reason(reason.code, listed(labels), reason.details) if labels else reason


def _describe_fit_error(error: FitError) -> str:
    """Name the resources that are short, and the other rules that keep a pod off the nodes."""
    if error.pod_violation or not error.blocking:
        return f"The scheduler rejects the new pod: {error.pod_violation or error.summary}."
    return f"The new pod fits on no node: {_describe_blockers(error)}."


def _describe_blockers(error: FitError) -> str:
    decisive = find_decisive_blockers(error) or error.blocking
    resources = [
        constraint_label(violation) for violation, _ in decisive if violation.constraint is Constraint.RESOURCE
    ]
    rules = [label for label in list_blockers(decisive, all_nodes=False) if label not in resources]
    if resources:
        clause = f"no suitable one has enough free {listed(resources)}"
        return f"{clause}, and others are ruled out by {listed(rules)}" if rules else clause
    if len(rules) == 1 and rules[0] in SOLE_RULES:
        return SOLE_RULES[rules[0]]
    return f"all are ruled out by {listed(rules)}"
