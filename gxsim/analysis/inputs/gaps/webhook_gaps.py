"""Gaps for requests that a webhook with ``failurePolicy: Fail`` would reject, although the simulation admits them.

Admission simulates the rejection of new pods. It does not see evictions, bindings or edits, and it cannot decide about
a webhook whose Service or whose selectors the input leaves in doubt.
"""

from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from gxsim.analysis.inputs.gaps.gaps import workload_refs
from gxsim.kube.state import NO_OWNER, ClusterState
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.base.notes import ABOUT_SERVICES, ASSUMED, NOT_MODELLED, Action, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.catalogue.openshift import OPENSHIFT_PREFIX
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.k8s.names import namespace_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.snapshot_header import CLUSTER_NAMESPACE
from gxsim.model.k8s.webhook import Webhook, WebhookBackend, WebhookCall
from gxsim.simulation.dependencies.graph import service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.propagation import FAILS


class BlockedAction(NamedTuple):
    """The effect of a rejected request, and the workload kinds concerned. No kinds means all."""

    action: Action
    kinds: tuple[str, ...] = ()


BLOCKED_ACTIONS = {
    WebhookCall.NEW_POD: BlockedAction(Action.SCHEDULE),
    WebhookCall.EVICTION: BlockedAction(Action.EVICT),
    WebhookCall.BINDING: BlockedAction(Action.SCHEDULE),
    WebhookCall.POD_DELETION: BlockedAction(Action.CHANGE),
    WebhookCall.NEW_PVC: BlockedAction(Action.CHANGE, ("StatefulSet",)),
    WebhookCall.NEW_REPLICA_SET: BlockedAction(Action.CHANGE, ("Deployment",)),
    WebhookCall.NEW_JOB: BlockedAction(Action.SCHEDULE, ("Job", "CronJob")),
    WebhookCall.DEPLOYMENT_EDIT: BlockedAction(Action.CHANGE, ("Deployment",)),
    WebhookCall.STATEFUL_SET_EDIT: BlockedAction(Action.CHANGE, ("StatefulSet",)),
    WebhookCall.DAEMON_SET_EDIT: BlockedAction(Action.CHANGE, ("DaemonSet",)),
}
# Controllers retry the other requests once the webhook is back. Without these, its own pods may never come back.
CALLS_OF_RECOVERY = (WebhookCall.EVICTION, WebhookCall.BINDING)
LACKING = {
    WebhookBackend.NO_SERVICE: "is not in the input",
    WebhookBackend.NO_PODS: "has no pods in the input",
    WebhookBackend.OUTSIDE: "has no pods in the input",
}


def find_webhook_notes(state: ClusterState) -> Iterator[Note]:
    """Yield the gaps of the webhooks that are or may be down in *state*, and a note on those assumed to be up."""
    cluster = state.cluster
    for webhook in cluster.fail_closed_webhooks:
        if webhook.backend is WebhookBackend.PODS:
            if not _has_ready_pod(state, webhook):
                yield from _gap_notes(state, webhook, webhook.calls - {WebhookCall.NEW_POD}, "has no ready pod")
        elif cluster.is_orphaned(webhook) or _may_be_orphaned(cluster, webhook):
            yield from _gap_notes(state, webhook, webhook.calls, LACKING[webhook.backend])
        elif WebhookCall.NEW_POD in webhook.calls:
            reason = f"assumed available because its Service {webhook.service} {LACKING[webhook.backend]}"
            subject = f"webhook {webhook.name}"
            yield Note(category=ASSUMED, subject=subject, reason=reason, source=webhook.source, about=ABOUT_SERVICES)


def find_webhook_outage_notes(health: Health) -> Iterator[Note]:
    """Yield the gaps of the webhooks that go down during a run, while pods have to be evicted or bound."""
    state = health.timeline.state
    for webhook in state.cluster.fail_closed_webhooks:
        calls = webhook.calls.intersection(CALLS_OF_RECOVERY)
        if calls and webhook.backend is WebhookBackend.PODS:
            states = health.status(service_vertex(webhook.service)).states
            if FAILS in states[1:]:
                yield from _gap_notes(state, webhook, calls, "goes down")


def _has_ready_pod(state: ClusterState, webhook: Webhook) -> bool:
    """Return True unless the Service of *webhook* is known to have no ready pod."""
    if not state.nodes:
        return True
    service = next(service for service in state.cluster.services if service.key == webhook.service)
    return bool((service_pod_mask(state, service) & state.pod_active & state.pod_ready).any())


def _may_be_orphaned(cluster: Cluster, webhook: Webhook) -> bool:
    """Return True if an export that seems to cover all namespaces lacks the Service or the pods of *webhook*."""
    if not webhook.is_live or webhook.backend is WebhookBackend.OUTSIDE or cluster.exported_namespaces:
        return False
    namespace = namespace_in(webhook.service)
    if not (cluster.has_exported("Service", namespace) and cluster.has_exported("Pod", namespace)):
        return False
    shown = {pod.template.namespace for pod in cluster.pods if pod.uid}
    # A must-gather has every webhook, but hardly any namespace without this prefix.
    if any(name.startswith(OPENSHIFT_PREFIX) for name in shown):
        return namespace in cluster.namespaces
    return CLUSTER_NAMESPACE in shown and len(shown) > 1


def _gap_notes(state: ClusterState, webhook: Webhook, calls: frozenset[WebhookCall], problem: str) -> Iterator[Note]:
    """Yield a note for each of *calls* that *webhook* rejects for a workload, because its Service has *problem*."""
    templates = _find_matching_templates(state, webhook) if calls else {}
    for call in (call for call in WebhookCall if call in calls):
        blocked = BLOCKED_ACTIONS[call]
        workloads = [ref for ref, template in templates.items() if _is_hidden(state, webhook, call, ref, template)]
        if workloads:
            cause = f"{webhook.name} may reject {call.value}, because its Service {webhook.service} {problem}"
            yield Note(
                category=NOT_MODELLED,
                subject=f"webhook {webhook.name}",
                reason=f"the rejection of {call.value}; its Service {problem}",
                source=webhook.source,
                gap=Gap(tuple(sorted(workloads)), GapReason.WEBHOOK_DOWN, cause),
                spares=~blocked.action,
            )


def _is_hidden(state: ClusterState, webhook: Webhook, call: WebhookCall, ref: ObjectRef, template: PodTemplate) -> bool:
    """Return True if the workload *ref* needs *call*, and admission does not simulate its rejection."""
    kinds = BLOCKED_ACTIONS[call].kinds
    if kinds and ref.kind not in kinds:
        return False
    is_simulated = state.cluster.is_orphaned(webhook) and webhook.is_match_known(template.namespace)
    return not (is_simulated and WebhookCall.NEW_POD in webhook.calls)  # rejected pods are the greater harm


def _find_matching_templates(state: ClusterState, webhook: Webhook) -> dict[ObjectRef, PodTemplate]:
    """Map each workload and bare pod that *webhook* selects to its template, by the labels of the pods."""
    templates = {
        ObjectRef(*owner.full_key): owner.template
        for owner in state.owners
        if owner.parent == NO_OWNER and not owner.deleted
    }
    for pod in np.flatnonzero(state.pod_active & (state.pod_owner == NO_OWNER)).tolist():
        templates |= dict.fromkeys(workload_refs(state, [pod]), state.template_of(pod))
    namespaces = state.cluster.namespaces
    return {
        ref: template
        for ref, template in templates.items()
        if webhook.matches(template.namespace, template.labels, namespaces)
    }
