"""Reject new pods while an admission webhook that matches them is unavailable."""

from gxsim.kube.state import ENDPOINT_READY, ClusterState
from gxsim.kube.state.control_plane import FailingServices
from gxsim.kube.state.selection import selected
from gxsim.model.k8s.denial import WEBHOOK, Denial
from gxsim.model.k8s.names import name_in
from gxsim.model.k8s.pod import PodTemplate
from gxsim.model.k8s.webhook import Webhook


def failed_call(state: ClusterState, template: PodTemplate) -> Denial | None:
    """Return the denial from the first unavailable webhook that matches pods of *template*, or None."""
    cluster = state.cluster
    for webhook in cluster.webhooks:
        is_failing = webhook.service in state.records.take(FailingServices).names
        if is_failing and webhook.matches(template.namespace, template.labels, cluster.namespaces):
            return unanswered(webhook, has_endpoint=_has_endpoint(state, webhook))
    return None


def unanswered(webhook: Webhook, *, has_endpoint: bool) -> Denial:
    """Build the denial for an unavailable *webhook*. It is a timeout if its Service has an endpoint.

    The wording follows k8s.io/apiserver: callHook in pkg/admission/plugin/webhook/validating/dispatcher.go, and
    pkg/util/proxy/proxy.go.
    """
    name = name_in(webhook.service)
    error = "context deadline exceeded" if has_endpoint else f'no endpoints available for service "{name}"'
    call = f'failed to call webhook: Post "{webhook.url}": {error}'
    problem = f'Internal error occurred: failed calling webhook "{webhook.name}": {call}'
    return Denial(problem=problem, rule=WEBHOOK, rule_name=webhook.name)


def _has_endpoint(state: ClusterState, webhook: Webhook) -> bool:
    service = next(service for service in state.cluster.services if service.key == webhook.service)
    return bool((state.pod_endpoint[selected(state, service)] == ENDPOINT_READY).any())
