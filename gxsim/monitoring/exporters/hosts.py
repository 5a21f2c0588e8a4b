"""Helpers for per-node exporters: when a host and its kubelet run, which pods ran on it, and common signals."""

from collections.abc import Callable, Iterable, Mapping

import numpy as np

from gxsim.monitoring.base.exporter import ExposedSeries, MetricFunction, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun, host_runs
from gxsim.monitoring.base.signals import HISTORY_S, Signal, combine, constant, counter, step_signal, sum_signals
from gxsim.monitoring.promql.series import Floats
from gxsim.util.grouping import group_by

NodeSignal = Callable[[MonitoredRun, int], Signal]


def endpoint_node(run: MonitoredRun, endpoint: ScrapeEndpoint) -> int:
    """Return the row index of the node that hosts *endpoint*, or a negative number if there is none."""
    return endpoint.node if endpoint.node >= 0 or endpoint.pod < 0 else int(run.state.pod_node[endpoint.pod])


def node_metric(function: NodeSignal, **labels: str) -> MetricFunction:
    """Build a metric with one series, the result of *function* for the endpoint's node."""
    return lambda run, endpoint: [ExposedSeries(labels, run.cached(function, endpoint_node(run, endpoint)))]


def constant_metric(value: float, **labels: str) -> MetricFunction:
    """Build a metric with one series that is always *value*."""
    return lambda run, endpoint: [ExposedSeries(labels, constant(value))]


def pods_ever_on(run: MonitoredRun, node: int) -> list[int]:
    """Return the row indices of all pods that run on *node* at any time."""
    return run.cached(_pods_by_node).get(node, [])


def _pods_by_node(run: MonitoredRun) -> Mapping[int, list[int]]:
    running = run.timeline.changes("pod_running")
    return group_by(np.unique(running.rows[running.values > 0]).tolist(), run.state.pod_node.item)


def kubelet_runs(run: MonitoredRun, node: int) -> Signal:
    """Return a signal that is 1 while the kubelet of *node* runs."""
    stopped = run.column("node_kubelet_down", node)
    return combine(lambda host, faults: (host > 0) & (faults == 0), run.cached(host_runs, node), stopped)


def rising_edges_s(signal: Signal) -> Floats:
    """Return the times at which the step *signal* rises above 0."""
    return signal.times_s[1:][(signal.values[1:] > 0) & (signal.values[:-1] <= 0)]


def boots_s(run: MonitoredRun, node: int) -> Floats:
    """Return the times at which the host of *node* booted during the run."""
    return rising_edges_s(run.cached(host_runs, node))


def start_time(run: MonitoredRun, starts_s: Floats, first_s: float = -HISTORY_S) -> Signal:
    """Return the latest of *starts_s*, or *first_s* before them, as a signal in Unix seconds."""
    return step_signal(starts_s, starts_s, first_s).scaled(1.0, run.case.began_unix_s)


def clock(run: MonitoredRun) -> Signal:
    """Return the true time as a signal in Unix seconds."""
    return counter(constant(1.0)).scaled(1.0, run.case.began_unix_s - HISTORY_S)


def event_counter(times_s: Iterable[float], resets_s: Floats) -> Signal:
    """Count the events at the sorted *times_s*.

    After each of *resets_s*, the counter is absent until the next event.
    """
    occurs_s = np.array([*times_s], float)
    changes_s = np.union1d(occurs_s, resets_s)
    since_s = np.append(-np.inf, resets_s)[np.searchsorted(resets_s, changes_s, side="right")]
    counts = np.searchsorted(occurs_s, changes_s, side="right") - np.searchsorted(occurs_s, since_s)
    return step_signal(changes_s, np.where(counts > 0, counts, np.nan), np.nan)


def degradation_amount(run: MonitoredRun, action: str, node: int) -> Signal:
    """Return the total amount of the active faults with *action* that affect *node* as a whole."""
    at_node = (fault for fault in run.timeline.degradations if fault.action == action and node in fault.near.nodes)
    return sum_signals(pulse(fault.begin_s, fault.end_s, fault.amount) for fault in at_node)


def pulse(begin_s: float, end_s: float, value: float = 1.0) -> Signal:
    """Return a signal that is *value* from *begin_s* to *end_s*, which may be infinite, and 0 otherwise."""
    return step_signal([begin_s, end_s], [value, 0.0]) if end_s < np.inf else step_signal([begin_s], [value])


def cap(signal: Signal, limit: float) -> Signal:
    """Cap *signal* at *limit*. Its slopes must not be negative."""
    times_s, values, slopes = signal
    if not slopes.any():
        return Signal(times_s, np.minimum(values, limit), slopes)
    rising = np.flatnonzero((slopes > 0) & (values < limit))
    reaches_s = times_s[rising] + (limit - values[rising]) / slopes[rising]
    reaches_s = reaches_s[reaches_s < np.append(times_s[1:], np.inf)[rising]]
    all_s = np.union1d(times_s, reaches_s)
    is_capped = (signal.at(all_s) >= limit) | np.isin(all_s, reaches_s)
    piece_slopes = slopes[signal.pieces_at(all_s)]
    return Signal(all_s, np.where(is_capped, limit, signal.at(all_s)), np.where(is_capped, 0.0, piece_slopes))
