"""The cells of the tables of ``survive`` that describe one simulated failure."""

from collections import Counter
from collections.abc import Sequence
from typing import Any

import numpy as np

from gxsim.analysis.failures.outage.damage import FULL_PERCENT, QUORUM_KINDS
from gxsim.analysis.failures.outage.roles import failover_remarks
from gxsim.analysis.failures.outage.service_impact import ServiceImpact
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.detection import list_detections
from gxsim.simulation.dependencies.endpoints import series_since
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, evaluated_groups
from gxsim.simulation.reasons.causes import Cause, CauseCounts
from gxsim.simulation.results.health import outage_table
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.nodes import KINDS_OF_LOAD, allocatable_resources, has_known_size, node_load
from gxsim.simulation.results.scope import is_in_scope
from gxsim.simulation.results.services import service_table


def measure_failure(failure: SimulatedFailure) -> dict[str, Any]:
    """Compute ``Damage.metrics``: the cells of the table ``survival``, and the rows of the other tables."""
    namespace, model = failure.namespace, failure.case.model
    outages = [outage for outage in failure.outages if is_in_scope(namespace, outage.vertex.kind, outage.name, model)]
    caused = [outage for outage in outages if not outage.is_preexisting]
    down_before = [outage for outage in outages if outage.is_preexisting and outage.start_s == failure.lost_s]
    explained = (outage for outage in caused if outage.vertex.kind not in QUORUM_KINDS)
    return {
        **_outage_metrics(failure.health, [outage for outage in (*caused, *down_before) if outage.is_certain]),
        **_endpoint_metrics(failure, caused),
        **_pod_metrics(failure),
        **_node_metrics(failure),
        "failing": tuple(outage_table(failure.health, explained, failure.lost_s).records()),
        "pool_tables": pool_tables(failure.state),
        "service_impact": ServiceImpact.from_outages(failure.outages),
    }


def _outage_metrics(health: Health, outages: Sequence[Outage]) -> dict[str, Any]:
    """Compute the cells of the table ``survival`` that count and time the outages."""
    services = [outage for outage in outages if outage.kind == OutageKind.SERVICE]
    caused = (outage for outage in services if not outage.is_preexisting)
    longest = max(caused, key=lambda outage: (outage.observed_s, outage.is_direct), default=None)
    quorums = {outage.name for outage in outages if outage.kind == OutageKind.QUORUM and outage.is_permanent}
    return {
        "quorum_lost": ", ".join(name for name, _ in evaluated_groups(health) if name in quorums) if quorums else "",
        "services_lost": sum(outage.is_permanent for outage in services),
        "services_interrupted": len(services),
        "longest_outage_s": longest.observed_s if longest else 0.0,
        "longest_outage_service": longest.name if longest else "",
    }


def _endpoint_metrics(failure: SimulatedFailure, caused: Sequence[Outage]) -> dict[str, Any]:
    """Compute the cells of the table ``survival`` on role failover, webhooks and detection time."""
    state, health, namespace = failure.start.state, failure.health, failure.namespace
    unsteady = (series for series in health.services if not series.is_steady)
    changed = (series for series in unsteady if len(series.times_s) > 1 or series.undetected[0])
    rows = service_table(
        [series_since(series, failure.lost_s) for series in changed], health.timeline.horizon_s
    ).records()
    without_endpoint = [row.service for row in rows if row.none_s > 0]
    down = {outage.name for outage in caused if outage.kind == OutageKind.SERVICE}
    surviving = state.pod_active & state.pod_ready & ~np.isin(state.pod_node, failure.nodes)
    undetected_s = (row.undetected_s for row in rows if is_in_namespace(row.service, namespace))
    return {
        "back_earlier": tuple(failover_remarks(state, [name for name in without_endpoint if name in down], surviving)),
        "lost_webhooks": tuple(
            dict.fromkeys(webhook.name for webhook in state.cluster.webhooks_calling(without_endpoint))
        ),
        "undetected_s": max(undetected_s, default=0.0),
        "detection_s": max((item.noticed_s - item.failed_s for item in list_detections(health.timeline)), default=0.0),
        "misdirected_percent": {
            row.service: row.misdirected_percent
            for row in rows
            if row.undetected_s and not row.none_s and _is_balanced(health, row.service, namespace)
        },
    }


def _is_balanced(health: Health, service: str, namespace: str) -> bool:
    """Return True if *service* is in *namespace*, and kube-proxy spreads its connections over all endpoints."""
    definition = health.intrinsic.services[service]
    is_spread = not definition.headless and definition.internal_traffic_policy != "Local"
    return is_spread and is_in_namespace(service, namespace)


def _pod_metrics(failure: SimulatedFailure) -> dict[str, Any]:
    """Count the pods that never recover, by cause. DaemonSet pods and pods that were Pending before do not count."""
    by_cause, begin_s, namespace = Counter[str](), failure.lost_s, failure.namespace
    for row in failure.unrecovered:
        if row.kind in SCALABLE_KINDS and row.since_s >= begin_s and is_in_namespace(row.workload, namespace):
            by_cause[str(row.cause)] += row.pods
    return {
        "pods_pending": by_cause[Cause.UNSCHEDULABLE] + by_cause[Cause.MISSING_PVC],
        "pods_waiting": by_cause[Cause.VOLUME] + by_cause[Cause.VOLUME_ZONE],
        "causes": CauseCounts(tuple(by_cause.most_common())),
    }


def _node_metrics(failure: SimulatedFailure) -> dict[str, Any]:
    """Measure the fullest remaining node at the end, by requests, limits and usage."""
    remaining = np.delete(np.arange(len(failure.state.nodes)), failure.nodes)
    at_end = node_load(failure.timeline, failure.case.model, np.array([failure.timeline.horizon_s]))
    metrics, overloads, is_known = dict[str, Any](), [], has_known_size(failure.state)
    for load in KINDS_OF_LOAD:
        nodes = remaining[at_end.has_usage[-1, remaining]] if load == "usage" else remaining
        amounts, allocatable = at_end.loads[load][-1, nodes, :2], allocatable_resources(failure.state)[nodes, :2]
        percent = np.divide(100.0 * amounts, allocatable, out=np.zeros(amounts.shape), where=allocatable != 0)
        is_unknown = (load == "usage" and not len(nodes)) or not is_known[nodes].all()
        metrics[f"{load}_percent"] = None if is_unknown else float(percent.max(initial=0.0))
        percent[~is_known[nodes]] = 0.0
        for resource, shares in zip(("cpu", "memory"), percent.T, strict=True):
            if (worst := shares.max(initial=0.0)) > FULL_PERCENT:
                name = max(failure.state.nodes[node].name for node in nodes[shares == worst])
                overloads.append(f"{load} of {resource} on {name} ({worst:.0f}%)")
    return metrics | {"over": ", ".join(overloads)}
