"""Find the workloads whose replacement pods are rejected because a failure took down an admission webhook."""

from collections.abc import Iterator
from typing import Annotated

import numpy as np

from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.kube.state import pod_top_owners
from gxsim.kube.state.ownership import top_owner
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.denial import WEBHOOK
from gxsim.model.k8s.names import is_in_namespace


class WebhookRejectionRow(Row, frozen=True):
    """Workloads whose new pods are rejected because a webhook with failurePolicy: Fail is down."""

    webhook: Annotated[str, "Name of the webhook"]
    workload: Annotated[str, "Namespace and name of the workload"]
    runs_webhook: Annotated[bool, "Whether the workload runs the webhook, which then locks itself out"]
    refused_from_s: Annotated[float, "When the first pod is rejected"]
    created_s: Annotated[float | None, "When a pod is first admitted again; empty if never"]


REFUSED_BY_WEBHOOKS = TableSchema.of(WebhookRejectionRow, "refused_by_webhooks", given_by=("gxsim lose",))


def webhook_rejections_table(failure: SimulatedFailure) -> Table[WebhookRejectionRow]:
    """Tabulate each webhook and workload whose pods it rejects once the failure has begun."""
    rows = sorted(_rejection_rows(failure), key=lambda row: (row.webhook, row.workload))
    in_scope = (row for row in rows if row.runs_webhook or is_in_namespace(row.workload, failure.namespace))
    return REFUSED_BY_WEBHOOKS.build(in_scope)


def _rejection_rows(failure: SimulatedFailure) -> Iterator[WebhookRejectionRow]:
    """Yield one table row per webhook and workload, in all namespaces."""
    state, cluster = failure.state, failure.state.cluster
    services = {service.key: service for service in cluster.services}
    for (name, root), times_s in _rejection_times_s(failure).items():
        owner, created_s = state.owners[root], state.pod_created_s[pod_top_owners(state) == root]
        later_s = created_s[created_s > max(times_s)]
        called = (services[webhook.service] for webhook in cluster.webhooks if webhook.name == name)
        yield WebhookRejectionRow(
            webhook=name,
            workload=owner.key,
            runs_webhook=any(service.reaches(owner.template) for service in called),
            refused_from_s=min(times_s),
            created_s=float(np.min(later_s)) if len(later_s) else None,
        )


def _rejection_times_s(failure: SimulatedFailure) -> dict[tuple[str, int], list[float]]:
    """Collect the times of rejections by webhook name and top-level owner row. Skip pairs that predate the failure."""
    events = [event for event in failure.timeline.events if event.denial and event.denial.rule == WEBHOOK]
    owners = enumerate(failure.state.owners if events else ())
    rows = {(owner.kind, owner.key): row for row, owner in owners}
    times_s: dict[tuple[str, int], list[float]] = {}
    for event in events:
        if event.denial and (event.kind, event.name) in rows:
            key = event.denial.rule_name, top_owner(failure.state, rows[event.kind, event.name])
            times_s.setdefault(key, []).extend((event.time_s, event.last_s or event.time_s))
    return {key: rejected_s for key, rejected_s in times_s.items() if min(rejected_s) >= failure.lost_s}
