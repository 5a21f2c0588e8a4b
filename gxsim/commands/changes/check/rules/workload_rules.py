"""Report workloads whose next pod, next rollout or liveness probe cannot work."""

from collections.abc import Hashable, Iterator

from gxsim.analysis.fit.placement.new_node import GetsNode, NewNodePredictor
from gxsim.analysis.fit.placement.restarts import workload_key
from gxsim.analysis.fit.placement.unschedulable import explain_denial
from gxsim.analysis.fixes.remediation.causes import Confined
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.rollout_settings import propose_for_multi_attach
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.base.next_pod import (
    UNLESS_NODE_LOCAL,
    NodeFilter,
    SurgeCheck,
    combine_filters,
    describe_stuck_rollout,
    is_multi_attach_assumed,
    narrowest_filter,
    needs_surge,
    next_pod_denial,
    stalls_on_volume,
)
from gxsim.commands.changes.review.findings import ERROR, NOT_READY, WARNING, Finding
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.loader.objects.objects import pod_spec_path
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.never_ready import find_broken_liveness_probes, lacks_probe_port

PINNED, STRATEGY, PROBE = "pinned", "strategy", "probe"
MULTI_ATTACH = (
    "A rolling update starts the new pod first. On another node, that pod cannot attach the ReadWriteOnce volume "
    "while the old one holds it"
)


def workload_findings(inspection: Inspection) -> Iterator[Finding]:
    """Apply the rules of this module to every workload that wants pods."""
    findings = [*_ineffective_probes(inspection), *_rejected_jobs(inspection)]
    if inspection.has_all_nodes:
        findings += [*_pinned_workloads(inspection), *_stuck_rollouts(inspection), *_volume_stalls(inspection)]
    return map(inspection.with_cause_location, findings)


def _ineffective_probes(inspection: Inspection) -> Iterator[Finding]:
    """Report the liveness probes that have no effect."""
    for key, owner in inspection.active_workloads.items():
        spec = owner.workload.template.manifest.get("spec") or {}
        for why in find_broken_liveness_probes(spec):
            path = *pod_spec_path(key[0]), "containers"
            fix = Proposal(Remedy.PROBE_PORT, owner.key)
            root_cause = key if lacks_probe_port(spec) else None  # the same mistake keeps its pods from being Ready
            text = "livenessProbe has no effect"
            yield Finding.on(key, PROBE, ERROR, text, why=why, path=path, fix=fix, root_cause=root_cause)


def _rejected_jobs(inspection: Inspection) -> Iterator[Finding]:
    """Report the Jobs and CronJobs whose next pod admission would reject, ignoring quotas and Pod Security."""
    state = inspection.state
    admission = Admission(state)
    admission.quotas.clear()  # they have their own rule
    reported = {(event.kind, event.name) for event in state.events if event.denial}  # by the rules on health
    for row, owner in enumerate(state.owners):
        is_future = owner.full_key in inspection.future_jobs and (owner.kind, owner.key) not in reported
        if is_future and (denial := next_pod_denial(state, admission, row)):
            yield Finding.on(owner.full_key, NOT_READY, ERROR, "the next pod is rejected", why=explain_denial(denial))


def _pinned_workloads(inspection: Inspection) -> Iterator[Finding]:
    """Report CronJobs that fit on no existing or new node, and workloads that their template confines to one node."""
    nodes, new_nodes = NodeFilter(inspection.side), NewNodePredictor(inspection.state, inspection.case.profile)
    for key, owner in inspection.active_workloads.items():
        masks = nodes.filter_template(owner.workload.template)
        eligible, why = combine_filters(masks), narrowest_filter(masks)
        if key[0] == "CronJob" and not eligible.any():
            new_node = new_nodes.predict_for_template(owner.workload.template)
            if new_node.gets_node is not GetsNode.YES:
                severity = WARNING if new_node.is_possible else ERROR
                fix = inspection.side.propose_fix(Confined(owner.workload, why))
                yield Finding.on(key, PINNED, severity, "no node fits the next pod", why=why, fix=fix)
        elif key[0] in SCALABLE_KINDS and eligible.sum() == 1 < len(eligible) and not owner.workload.operator_owner:
            [name] = nodes.names("node", eligible)
            fix = inspection.side.propose_fix(Confined(owner.workload, why, [inspection.state.node_index[name]]))
            yield Finding.on(
                key,
                PINNED,
                WARNING,
                f"pinned to one node ({name})",
                why=why,
                explanation=f"Only {name} can run its pods, because of their {why}.",
                problem="pinned to one node",
                root_cause=(PINNED, name, why),
                fix=fix,
            )


def _stuck_rollouts(inspection: Inspection) -> Iterator[Finding]:
    """Warn of Deployments whose next rollout needs a surge pod that fits on no node."""
    side, surges = inspection.side, SurgeCheck(inspection.side)
    new_nodes = NewNodePredictor(side.state, inspection.case.profile)
    pending = {workload_key(side.state, pod) for pod in side.state.pending_pods()}
    for key, owner in inspection.active_workloads.items():
        is_complete = len(side.pods[key]) == owner.replicas  # otherwise its Pending pods are the finding
        if is_complete and needs_surge(side, key) and surges.may_be_stuck(key) and surges.is_stuck(key):
            new_node = new_nodes.predict(side.pods[key][-1])
            effect, detail = describe_stuck_rollout(has_node_autoscaler=new_node.is_possible)
            text = f"{effect} ({detail})"
            root_cause: Hashable = None
            if key in pending:  # its surge pod waits already, and is the finding
                root_cause = key
            elif not surges.count_nodes_with_capacity(key):  # full nodes are one cause
                root_cause = STRATEGY
            yield Finding.on(
                key,
                STRATEGY,
                WARNING,
                text,
                problem=effect,
                explanation=surges.explain_stall(key),
                summary=f"{owner.key}: {effect}",
                path=("spec", "strategy"),
                root_cause=root_cause,
                fix=surges.propose_fix(key),
                stalls_rollout=True,
            )


def _volume_stalls(inspection: Inspection) -> Iterator[Finding]:
    """Warn of Deployments whose next surge pod may land on a node that cannot attach the volume of the old pod."""
    side = inspection.side
    for key, owner in inspection.active_workloads.items():
        # Pods that are not Ready are the finding already.
        if stalls_on_volume(side, key) and side.state.pod_ready[side.pods[key]].all():
            doubt = UNLESS_NODE_LOCAL if is_multi_attach_assumed(inspection.cluster, owner.workload.template) else ""
            effect = "the next rollout can stall with a Multi-Attach error"
            yield Finding.on(
                key,
                STRATEGY,
                WARNING,
                f"{effect}{doubt}",
                problem=effect,
                explanation=f"{MULTI_ATTACH}{doubt}.",
                path=("spec", "strategy"),
                fix=propose_for_multi_attach(owner.workload, owner.replicas + 1),
                stalls_rollout=True,
            )
