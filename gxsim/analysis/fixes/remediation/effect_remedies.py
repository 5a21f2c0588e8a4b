"""Propose the remedies that follow from an effect alone, such as writes that conflict or a drain that is blocked."""

from gxsim.analysis.base.state.reported_trouble import describe_next_step
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import (
    Effect,
    FailoverDoubt,
    OpenQuestion,
    Pauses,
    TrafficProblem,
    UnsimulatedRequests,
)
from gxsim.analysis.failures.outage.impact import Impact, is_route
from gxsim.analysis.failures.outage.slow_etcd import MAX_FSYNC_S
from gxsim.analysis.failures.targets.judge import Judge
from gxsim.analysis.failures.targets.root_causes import RootCause
from gxsim.analysis.fixes.remediation.changes import set_field
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.kube.controllers.admission.admission import find_orphaned_webhook_denial
from gxsim.kube.datastores.seals import needs_manual_unsealing
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.ownership import owners_with_key
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.k8s.pod import STORE_ANNOTATION
from gxsim.model.spec.suite import Disruption
from gxsim.simulation.dependencies.graph import GROUP, SERVICE
from gxsim.simulation.reasons import Reason, ReasonCode, list_reasons
from gxsim.simulation.reasons.causes import UNSEAL
from gxsim.util.sentences import Sentence, gxsim_command, kubectl_command
from gxsim.util.units import human_duration

ACTIONS = {
    Effect.DATA_SPLIT: "point {name} only at the replicas that have the data, or set up replication",
    Effect.SLOW_WRITES: f"give {{name}} disks that sync a write within {human_duration(MAX_FSYNC_S)}",
    Effect.WRITES_REPEATED: "resubmit the original envelope, not a new transaction",
    Effect.WRITES_CONFLICT: "spread writes over more keys, or shorten batchTimeout",
    Effect.DRAIN_BLOCKED: "run gxsim drain {name} to see what blocks the drain",
    Effect.LATENCY_UNKNOWN: "add dataPlane: [traffic] to the Scenario to simulate requests",
    Effect.FAULT_NOT_RUN: "start the fault earlier, or raise the horizon of the Scenario",
    Effect.ROLLOUT_UNFINISHED: "raise the horizon of the Scenario to see whether the rollout ends",
    Effect.HPA_LIMITED: "raise the maxReplicas of its HPA, and make sure that the nodes have capacity for those pods",
    Effect.CONNECTION_LIMIT: "lower the pool sizes of the clients of {name}, or raise its connection limit",
    Effect.SKEWED: "add matchLabelKeys: [pod-template-hash] to its topologySpreadConstraints",
    Effect.PVC_REJECTED: "correct the PVC, or raise the quota or limit that the message names, and reapply it",
    Effect.LOSES_VOTER: "keep the Raft log on a PV, and remove and re-add a member that has lost it",
    Effect.REJECTS_PODS: (
        "keep a pod of {name} Ready on another node, or set failurePolicy: Ignore if pods may start without the webhook"
    ),
    Effect.NO_PODS: "correct the selector of Service {name}, or deploy the pods that it selects",
}
LOCAL_POLICY_CODES = (ReasonCode.NO_ELIGIBLE_ENDPOINT, ReasonCode.ANNOUNCED_WITHOUT_ENDPOINT)
DESCRIBE_PATHS = Sentence("simulate the requests with ", gxsim_command("paths"), ", which infers their paths")
REMEDIES = {
    FailoverDoubt.CHOSEN_ELSEWHERE: "If its data is replicated, annotate {store} with {line}",
    FailoverDoubt.COPIES_NOT_SET: "If every shard has a replica, annotate {store} with {line}",
    FailoverDoubt.NO_PROMOTER: "If a replica is promoted automatically, annotate {store} with that time: {line}",
    FailoverDoubt.UNREADABLE: "Add its ConfigMaps and Secrets, take a new snapshot, or annotate {store} with its "
    "real values: {line}",
    FailoverDoubt.COPIES_TOGETHER: "If the copies are in different zones, annotate {store} with {line}",
    FailoverDoubt.SEALED: "If it is unsealed automatically, annotate {store} with {line}",
}


def _describe_repair(reason: Reason) -> str:
    """Say what ends an outage that is under way for *reason*, or return "" if that alone does not tell."""
    if reason.code is ReasonCode.BACKEND_DOES_NOT_EXIST:
        return f"point the route at an existing Service, or create Service {reason.object}"
    if reason.code is ReasonCode.BACKEND_LACKS_PORT:
        return f"point the route at a port that Service {reason.object} has"
    if reason.code is ReasonCode.BACKEND_NOT_IN_INPUT:
        return f"add Service {reason.object} to the input, or point the route at an existing Service"
    if reason.code is ReasonCode.NO_NAMED_PORT:
        return "set the targetPort of the Service to a port that its pods have"
    if reason.code is ReasonCode.TERMINATING_AT_START:
        return f"find out why pod {reason.object} does not stop, from its logs and its finalizers"
    return describe_next_step(reason.details["report"]) if reason.code is ReasonCode.REPORTS_CONDITION else ""


def propose_scale_up(workload: ObjectRef) -> Proposal:
    """Return the decision on a *workload* that is scaled to zero. Someone may have meant that, so it is not tried."""
    name = f"{workload.kind.lower()}/{workload.name}"
    command = kubectl_command("scale", name, "--replicas=1", namespace=workload.namespace)
    return Proposal(Remedy.SCALE_UP, str(workload), subject=workload, commands=(command,))


def propose_for_orphaned_webhook(state: ClusterState, impact: Impact, workload: ObjectRef) -> Proposal | None:
    """Return the repair of an orphaned webhook, if *impact* lacks pods of *workload* that it rejects."""
    if impact.effect not in (Effect.PODS_MISSING, Effect.REJECTS_PODS) and impact.verdict != Verdict.PERMANENT_OUTAGE:
        return None
    for row in owners_with_key(state, str(workload)):
        if denial := find_orphaned_webhook_denial(state.cluster, state.owners[row].template):
            return Proposal.from_text(denial.advice, workload)
    return None


def propose_for_traffic_policy(impact: Impact) -> Proposal | None:
    """Return the fix for a Service whose external traffic reaches only nodes without one of its pods."""
    codes = {reason.code for reason in list_reasons(impact.reason)}
    if impact.object.kind != SERVICE or impact.dependency or codes.isdisjoint(LOCAL_POLICY_CODES):
        return None
    return Proposal(
        Remedy.CLUSTER_POLICY,
        impact.name,
        conditions=("its pods then no longer see the IP addresses of their clients",),
        subject=impact.object,
        edits=(set_field(impact.object, "spec.externalTrafficPolicy", "Cluster"),),
    )


def propose_for_effect(impact: Impact) -> Proposal | None:
    """Return the remedy for the effect of *impact*, or None if that depends on its cause."""
    selects_no_pod = any(reason.code is ReasonCode.SELECTS_NO_POD for reason in list_reasons(impact.reason))
    effect = Effect.NO_PODS if selects_no_pod and not impact.dependency else impact.effect
    action = ACTIONS.get(effect, "").format(name=impact.name)
    if impact.is_preexisting and (is_route(impact) or not impact.dependency):
        for reason in list_reasons(impact.reason):
            if reason.code is ReasonCode.BACKEND_SCALED_TO_ZERO:
                return propose_scale_up(ObjectRef(*reason.details["workload"]))
        action = next(filter(None, map(_describe_repair, list_reasons(impact.reason))), action)
    if isinstance(impact.payload, TrafficProblem):
        action = impact.payload.fix
    elif isinstance(impact.payload, UnsimulatedRequests) and not impact.payload.has_paths:
        action = DESCRIBE_PATHS
    return Proposal.from_text(action, impact.object) if action else None


def propose_declaration(store: ObjectRef, question: OpenQuestion) -> str:
    """Say how to settle the *question* about *store*. The sentence ends with the line to paste."""
    line = f'{STORE_ANNOTATION}: "{question.declaration}"'
    annotated = f"the pods of {store}" if question.is_for_pods else (question.resource or store).with_kind
    return REMEDIES[question.doubt].format(store=annotated, line=line)


def propose_for_question(impact: Impact) -> Proposal | None:
    """Return the annotation that settles the failover of *impact*, or None if that is not undecided."""
    pauses = impact.payload
    if not (isinstance(pauses, Pauses) and pauses.question):
        return None
    return Proposal.from_text(propose_declaration(pauses.store, pauses.question), pauses.store)


def propose_unsealing(judge: Judge, cause: RootCause) -> Proposal | None:
    """Return the fix if *cause* lasts because a store restarts sealed. More members would only be sealed too."""
    impact, state = cause.lead.impact, judge.classifier.state
    if impact.awaits_unsealing:
        return Proposal.from_text(UNSEAL, cause.object)
    # The loss of a quorum in a drain records no reason.
    if impact.object.kind == GROUP and impact.is_permanent and cause.failure is Disruption.DRAIN:
        members = {workload.key for workload in judge.applications.workloads(impact.object)}
        pods = (pod for pod in state.bound_pods().tolist() if pod_workload_key(state, pod) in members)
        if any(needs_manual_unsealing(state, pod) for pod in pods):
            return Proposal.from_text(UNSEAL, cause.object)
    return None
