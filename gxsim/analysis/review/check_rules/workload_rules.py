"""Report workloads whose next pod, next rollout or liveness probe cannot work."""

from collections.abc import Iterator

from gxsim.analysis.placement.unschedulable import new_node, who_refuses
from gxsim.analysis.review.base.edits import pod_spec_path
from gxsim.analysis.review.base.inspection import Inspection
from gxsim.analysis.review.base.next_pod import (
    Nodes,
    Surges,
    describe_stuck_rollout,
    narrowest_cause,
    next_pod_denial,
    nodes_left,
)
from gxsim.analysis.review.findings import ERROR, NOT_READY, WARNING, Finding
from gxsim.kube.controllers.admission.admission import Admission
from gxsim.loader.objects.node_autoscalers import autoscaler_of
from gxsim.model.k8s.cluster import WITH_REPLICAS
from gxsim.model.k8s.never_ready import idle_liveness_probes

PINNED, STRATEGY, PROBE = "pinned", "strategy", "probe"


def workload_findings(inspection: Inspection) -> Iterator[Finding]:
    """Apply the rules of this module to every workload that wants pods."""
    findings = [*_ineffective_probes(inspection), *_rejected_cron_jobs(inspection)]
    if inspection.has_all_nodes:
        findings += [*_pinned_workloads(inspection), *_stuck_rollouts(inspection)]
    return map(inspection.at_cause, findings)


def _ineffective_probes(inspection: Inspection) -> Iterator[Finding]:
    for key, owner in inspection.active_workloads.items():
        for why in idle_liveness_probes(owner.workload.template.manifest.get("spec") or {}):
            path = *pod_spec_path(key[0]), "containers"
            yield Finding.on(key, PROBE, ERROR, "livenessProbe has no effect", why=why, path=path)


def _rejected_cron_jobs(inspection: Inspection) -> Iterator[Finding]:
    state = inspection.state
    admission = Admission(state)
    admission.quotas.clear()  # they have their own rule
    for row, owner in enumerate(state.owners):
        is_scheduled = owner.kind == "CronJob" and owner.full_key in inspection.active_workloads
        if is_scheduled and (denial := next_pod_denial(state, admission, row)):
            yield Finding.on(owner.full_key, NOT_READY, ERROR, "the next pod is rejected", why=who_refuses(denial))


def _pinned_workloads(inspection: Inspection) -> Iterator[Finding]:
    """Report CronJobs that fit on no node, and workloads that their template confines to one node."""
    nodes = Nodes(inspection.side)
    for key, owner in inspection.active_workloads.items():
        masks = nodes.of_template(owner.workload.template)
        eligible, why = nodes_left(masks), narrowest_cause(masks)
        if key[0] == "CronJob" and not eligible.any():
            severity = WARNING if autoscaler_of(inspection.cluster) else ERROR
            yield Finding.on(key, PINNED, severity, "no node fits the next pod", why=why)
        elif key[0] in WITH_REPLICAS and eligible.sum() == 1 < len(eligible) and not owner.workload.operator_owner:
            [name] = nodes.names("node", eligible)
            text = f"pinned to {name}"
            yield Finding.on(key, PINNED, WARNING, text, why=why, root_cause=(PINNED, name, why))


def _stuck_rollouts(inspection: Inspection) -> Iterator[Finding]:
    """Warn of Deployments whose next rollout needs a surge pod that fits on no node."""
    side, surges = inspection.side, Surges(inspection.side)
    for key, owner in inspection.active_workloads.items():
        is_complete = len(side.pods[key]) == owner.replicas  # otherwise its Pending pods are the finding
        if is_complete and surges.is_needed(key) and surges.may_be_stuck(key) and surges.is_stuck(key):
            effect, detail = describe_stuck_rollout(has_node_autoscaler=bool(new_node(side.state, side.pods[key][-1])))
            text = f"{effect} ({detail})"
            root_cause = None if surges.nodes_with_room(key) else STRATEGY  # full nodes are one cause
            yield Finding.on(
                key,
                STRATEGY,
                WARNING,
                text,
                problem=effect,
                summary=f"{owner.key}: {effect}",
                path=("spec", "strategy"),
                root_cause=root_cause,
            )
