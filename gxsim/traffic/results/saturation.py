"""Report the request rate at which each step saturates, its limiting pod and resource, and its N-1 rate."""

import copy
import math
from typing import Annotated

import numpy as np

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.traffic.capacity import LIMITS, MeasuredLoad, TrafficCapacity, compute_capacity, is_sticky, limiting_resource
from gxsim.traffic.results.overloads import StepOverloadRow
from gxsim.traffic.results.replica_sums import replica_sums
from gxsim.traffic.simulated import Traffic
from gxsim.traffic.vectorized.tally import RATE_LIMITED, VISITS


class SaturationRow(Row, frozen=True):
    """Total request rate that saturates the busiest pod of each step; the lowest is the bottleneck. N-1 rates assume
    that the pods of the failed node are not replaced, that no standby is promoted, and that its users move to the
    nearest other node.
    """

    step: Annotated[str, "Step of a request path; `A > B`: the connections of A to B", "Step"]
    visits_per_request: Annotated[float, "Mean calls to this step per request", "Calls per request"]
    servers: Annotated[float | None, "Concurrent requests that its pods can serve", "Servers"]
    saturation_rate: Annotated[float | None, "Total requests per second that saturate the step", "Saturates at"]
    now_percent: Annotated[float | None, "Mean load as a share of that rate", "Now"]
    worst_node: Annotated[str, "Node whose failure lowers the rate most", "Worst node"]
    rate_without_it: Annotated[
        float | None, "Saturation rate without that node; for a bypassed step, that of the next", "N-1"
    ]
    bottleneck: Annotated[bool, "Whether this step saturates first"]
    offered_rate: Annotated[float, "Peak requests per second during the run"]
    peak_percent: Annotated[float | None, "Peak load as a share of the saturation rate", "At peak"]
    peak_from_s: Annotated[float | None, "Start of the peak; empty: the load is constant"]
    peak_to_s: Annotated[float | None, "End of the peak"]
    pod: Annotated[str, "Pod or edge host that saturates first", "Busiest pod"]
    node: Annotated[str, "Node of that pod"]
    limit: Annotated[str, f"Limiting resource: {', '.join(LIMITS)}", "Limit"]
    pod_servers: Annotated[float | None, "Servers, cores or connections of that pod"]
    taken_s: Annotated[float | None, "Mean time that a call holds one of them"]
    rate_without_cache: Annotated[
        float | None, "Saturation rate if every cache misses; empty: unchanged", "Without cache"
    ]
    short_pod: Annotated[str | None, "Pod that gets the fewest connections when pools exceed the database's limit"]
    short_from_s: Annotated[float | None, "Start of that shortage"]
    short_connections: Annotated[int | None, "Connections that it gets then"]
    short_rate: Annotated[float | None, "Total requests per second that saturate those connections"]
    short_by_default: Annotated[
        bool | None, "Whether that limit is the database's default, which bounds no other column"
    ]
    later_pods: Annotated[int | None, "Peak number of pods, if the step is scaled up during the run"]
    later_rate: Annotated[
        float | None, "Saturation rate with those pods; other columns describe the initial pods", "Scaled up"
    ]

    def without_capacity(self) -> SaturationRow:
        row = copy.replace(self, servers=None, pod_servers=None, taken_s=None, now_percent=None, peak_percent=None)
        row = copy.replace(row, saturation_rate=None, rate_without_it=None, rate_without_cache=None)
        return copy.replace(row, short_rate=None, later_rate=None)


SATURATION = TableSchema.of(SaturationRow, "saturation", given_by=("gxsim run", "gxsim paths"))


def saturation_table(traffic: Traffic, overloads: Table[StepOverloadRow]) -> Table[SaturationRow]:
    """Build the ``saturation`` table, with one row per step that has work, the bottleneck first.

    A step that has work only when a cache misses has an infinite rate.
    """
    baseline_s = min((overload.from_s for overload in overloads.records()), default=0.0) or math.inf
    capacities = measure_capacity(traffic, at_peak=True, baseline_s=baseline_s)
    used = np.flatnonzero(np.isfinite(np.minimum(capacities.saturation_rate, capacities.without_caches)))
    in_order = used[np.argsort(capacities.saturation_rate[used], kind="stable")]
    return SATURATION.build(_row(traffic, capacities, stop_index) for stop_index in in_order.tolist())


def _row(traffic: Traffic, capacities: TrafficCapacity, stop_index: int) -> SaturationRow:
    """Build the ``saturation`` row of the Service, edge proxy or connection pool ``plan.stops[stop_index]``."""
    stop, node_names = traffic.plan.stops[stop_index], traffic.plan.node_names
    replicas, replica = stop.endpoints.replicas, int(capacities.replica[stop_index])
    rate, worst = float(capacities.saturation_rate[stop_index]), int(capacities.worst_node[stop_index])
    without_cache, shortage = float(capacities.without_caches[stop_index]), capacities.shortages.get(stop_index)
    later_pods, later_rate = capacities.scaled_up.get(stop_index, (None, None))
    peak, *peak_s = traffic.load.peak()
    peak_from_s, peak_to_s = peak_s if len(traffic.load.times_s) > 1 else (None, None)
    average = capacities.rate - peak.sum() + sum(users.rate for users in traffic.plan.model.populations)
    return SaturationRow(
        step=stop.name,
        visits_per_request=float(capacities.visits[stop_index]),
        servers=float(capacities.servers[stop_index]),
        saturation_rate=rate,
        now_percent=float(100 * average / rate) if rate else math.inf,
        worst_node=node_names[worst],
        rate_without_it=float(capacities.n_minus_1_rate[stop_index]),
        bottleneck=stop_index == capacities.bottleneck,
        offered_rate=capacities.rate,
        peak_percent=100 * capacities.rate / rate if rate else math.inf,
        peak_from_s=peak_from_s,
        peak_to_s=peak_to_s,
        pod=stop.replica_name(replica),
        node=node_names[replicas.node[replica]],
        limit=limiting_resource(stop, replica, is_cpu_bound=capacities.is_cpu_bound[stop_index]),
        pod_servers=float(capacities.replica_servers[stop_index]),
        taken_s=float(capacities.taken_s[stop_index]),
        rate_without_cache=without_cache if without_cache < rate * (1 - 1e-9) else None,
        later_pods=later_pods,
        later_rate=later_rate,
        short_pod=stop.replica_name(shortage.replica) if shortage else None,
        short_from_s=shortage.time_s if shortage else None,
        short_connections=shortage.connections if shortage else None,
        short_rate=shortage.rate if shortage else None,
        short_by_default=not stop.pool_sizes.accepted.is_configured if shortage and stop.pool_sizes else None,
    )


def measure_capacity(traffic: Traffic, *, at_peak: bool = False, baseline_s: float = math.inf) -> TrafficCapacity:
    """Compute the request rate that saturates each Service, edge proxy and pool, using values measured in the run.

    Persistent connections are measured before any fault and before the time *baseline_s*. Users send their
    average rates, or those at the peak of the run if *at_peak* is set.
    """
    first = np.flatnonzero(
        (traffic.slots.stretch == traffic.slots.stretch[0]) & (traffic.slots.edges_s[:-1] < baseline_s)
    )
    begin_s, end_s = traffic.slots.edges_s[:-1][first], traffic.slots.edges_s[1:][first]
    visits = {
        index: replica_sums(traffic, index, first)[0][VISITS]
        for index, stop in enumerate(traffic.plan.stops)
        if is_sticky(stop)
    }
    by_slot = (len(traffic.plan.routes), len(traffic.plan.entry), -1)
    sent, limited = (
        counts.reshape(by_slot) for counts in (traffic.tally.sent, traffic.tally.outcomes[:, RATE_LIMITED])
    )
    configured = np.array([population.rate for population in traffic.plan.model.populations])
    measured_rates = sent[..., first].sum(axis=(0, 2)) / (end_s - begin_s).sum()
    rates = np.where(configured > 0, configured, measured_rates)  # closed-loop users have no configured rate
    if at_peak and len(traffic.load.times_s) > 1:
        peak, from_s, to_s = traffic.load.peak()
        rates = np.where([bool(users.users) for users in traffic.plan.model.populations], rates, peak)
        first = np.flatnonzero((traffic.slots.edges_s[:-1] < to_s) & (traffic.slots.edges_s[1:] > from_s))
    elif at_peak:
        rates = np.where(configured > 0, traffic.load.rates[0], rates)
    sent, limited = (counts[..., first].sum(axis=(1, 2)) for counts in (sent, limited))
    admitted = dict(enumerate((1 - limited / sent.clip(min=1)).tolist()))
    return compute_capacity(traffic.plan, MeasuredLoad(rates=rates, visits=visits, admitted=admitted))
