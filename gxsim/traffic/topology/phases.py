"""Divide a run into phases (before, during and after a failure), and those into slots for statistics."""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from itertools import pairwise

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import change_times
from gxsim.traffic.topology.configured_load import ConfiguredLoad
from gxsim.traffic.topology.dns import entry_node_changes
from gxsim.traffic.topology.endpoints import EMPTY, EndpointHistory
from gxsim.traffic.topology.keepalive import stale_windows
from gxsim.traffic.topology.kube_proxy import ANYWHERE
from gxsim.traffic.topology.load_balancers import route_spreads
from gxsim.traffic.topology.read_only import is_outside_windows, window_edges_s
from gxsim.traffic.topology.routes import RouteStop, TrafficPlan, is_external
from gxsim.util.kernels.intervals import at
from gxsim.util.kernels.uptime import within

PHASES = ("before", "degraded", "undetected", "outage", "after")
BEFORE, DEGRADED, UNDETECTED, OUTAGE, AFTER, STOPPED = range(6)
USER_PHASES = (*PHASES, "stopped")  # ``stopped`` depends on the path and population
DISPLAY_ORDER = (BEFORE, DEGRADED, UNDETECTED, STOPPED, OUTAGE, AFTER)
# Assumed: a path is stopped if less than this share succeeds, which allows for requests at the edges of the outage.
# Fewer requests than the minimum cannot show that.
STOPPED_SUCCESS_SHARE, MIN_SENT = 0.05, 10
SLOTS_PER_STRETCH = 24  # per stretch: enough for eight batches of three, and for a curve over time
# Assumed: pods that start or end within this time of each other share a stretch. Beyond the maximum number of such
# stretches, all are merged.
POD_CHURN_GAP_S, MAX_CHURN_WINDOWS = 60.0, 8
MAX_SLOTS = 480  # for a run with many faults
AFTER_PEAK = 2.0 ** np.arange(-2, 8)  # assumed: slots after a peak end at these multiples of its length


@dataclass(frozen=True, slots=True, kw_only=True)
class TimeSlots:
    """The reporting intervals (slots) for which statistics are kept. ``edges_s`` bounds them.

    ``phase`` indexes ``PHASES``. ``stretch`` numbers the runs of consecutive intervals in which nothing relevant
    changes: the phase, the conditions that can stop a path, and whether pods are being replaced.
    """

    edges_s: NDArray
    phase: NDArray
    stretch: NDArray

    @property
    def lengths_s(self) -> NDArray:
        return np.diff(self.edges_s)


def divide_into_slots(plan: TrafficPlan, horizon_s: float) -> TimeSlots:
    """Divide the run up to *horizon_s* into reporting intervals for statistics, and assign a phase to each.

    The first phase that applies is used:

    - ``undetected``: dead pods are still endpoints or still have persistent connections.
    - ``outage``: a step has fewer serving pods than at the start, rejects writes or lacks a dependency, DNS lookups
      fail, a NetworkPolicy denies more calls than at other times, or an entry node is down or drops requests.
    - ``degraded``: a fault slows down a link, CPU or disk.
    - ``before`` or ``after``: everything works, before the first of these or later.
    """
    slow_s = change_times(plan.degradations)
    endpoints_s = (stop.endpoints.times_s for stop in plan.stops)
    errors_s = (window_edges_s(windows) for stop in plan.stops for windows in (stop.writable, stop.dependencies_up))
    lookups = [plan.dns_works, plan.dns_reached, *plan.connected.values()]
    spreads = () if all(population.edge for population in plan.model.populations) else set(route_spreads(plan))
    checks_s = (spread.times_s for spread in spreads)
    churn = _pod_churn_windows(plan)
    stale = [window for stop_index in range(len(plan.stops)) for window in stale_windows(plan, stop_index)]
    denials = [hop_denials for route in plan.routes for hop_denials in route.denials.values()]
    denials_s = (hop_denials.times_s for hop_denials in denials)
    others_s = (*map(np.ravel, stale), *denials_s, *checks_s, *map(window_edges_s, lookups), *endpoints_s, *errors_s)
    grid = np.unique(np.concatenate([[0.0], plan.down_s, slow_s, churn.ravel(), *others_s]))
    grid = grid[(grid >= 0) & (grid < horizon_s)]
    undetected, missing = np.zeros(len(grid), bool), np.zeros(len(grid), bool)
    blockers = [degradation.is_active_at(grid) for degradation in plan.degradations if degradation.severs]
    for stop in plan.stops:
        times_s = stop.endpoints.times_s
        listed, serving = _count_endpoints(stop.endpoints)
        missing |= at(times_s, serving < serving[0], grid).astype(bool)
        refusing = [is_outside_windows(stop.writable, np.full(len(grid), replica), grid) for replica in stop.writable]
        refusing += [_new_failures(~within(grid, windows)) for windows in stop.dependencies_up.values()]
        refusing += _connection_starvation(stop, grid)
        for refuses in refusing:
            missing |= refuses
        blockers += [at(times_s, serving == 0, grid).astype(bool), *refusing]
        if stop.edge is None:
            undetected |= at(times_s, listed > serving, grid).astype(bool)
    for window in stale:
        undetected |= within(grid, window)
    for spread in spreads:
        undetected |= spread.share_to_failed_nodes(plan, grid) > 0
    for node in np.unique(plan.entry[[bool(users.edge) for users in plan.model.populations]]):
        blockers.append(plan.is_node_down(np.full(len(grid), node), grid))
        missing |= blockers[-1]
    for view in _views_by_policy(plan):
        drops = _new_failures(at(view.times_s, view.dropped, grid).astype(bool))
        missing |= drops
        blockers.append(drops)
        listed, serving = _count_endpoints(view)
        undetected |= at(view.times_s, (listed > serving) & ~view.dropped, grid).astype(bool)
    for windows in (windows for by_caller in lookups for windows in by_caller.values()):
        blockers.append(_new_failures(~within(grid, windows)))
        missing |= blockers[-1]
    policies = [hop_denials.epochs(grid) for hop_denials in denials]
    for hop_denials in denials:
        missing |= hop_denials.exceeds_baseline(grid)
    slow = np.zeros(len(grid), bool)
    for degradation in plan.degradations:
        slow |= degradation.is_active_at(grid)
    trouble = undetected | missing | slow
    phase = np.select([undetected, missing, slow], [UNDETECTED, OUTAGE, DEGRADED], BEFORE)
    phase[~trouble & (np.cumsum(trouble) > 0)] = AFTER
    baseline_churn = within(grid, churn) & ~trouble
    rows = np.vstack([phase, baseline_churn, *policies, *(trouble & blocker for blocker in blockers)])
    changes = np.flatnonzero(np.diff(rows, prepend=-1).any(axis=0))
    return _subdivide(np.append(grid[changes], horizon_s), phase[changes])


def split_at_load_changes(time_slots: TimeSlots, load: ConfiguredLoad) -> TimeSlots:
    """Split the reporting intervals *time_slots* where *load* changes steeply, and finely after a brief peak."""
    edges_s, steep_s, sent = time_slots.edges_s, load.steep_s, load.rates.sum(axis=1)
    slot_s = time_slots.lengths_s[np.searchsorted(edges_s, steep_s, side="right") - 1]
    after_s = np.outer(np.diff(steep_s, prepend=0.0), AFTER_PEAK)
    is_short = (after_s < slot_s[:, None] / 2) & (sent[load.steep] < sent[load.steep - 1])[:, None]
    new_edges_s = np.append(steep_s, (steep_s[:, None] + after_s)[is_short][: MAX_SLOTS // 4])
    is_inner = np.concatenate([[False], np.diff(time_slots.stretch) == 0, [False]])
    is_replaced = np.abs(edges_s[:-1, None] - new_edges_s).min(axis=1, initial=np.inf) < time_slots.lengths_s / 4
    edges_s = np.union1d(edges_s[~(is_inner & np.append(is_replaced, False))], new_edges_s[new_edges_s < edges_s[-1]])
    slot = np.searchsorted(time_slots.edges_s, edges_s[:-1], side="right") - 1
    return TimeSlots(edges_s=edges_s, phase=time_slots.phase[slot], stretch=time_slots.stretch[slot])


def _pod_churn_windows(plan: TrafficPlan) -> NDArray:
    """Return the (windows, 2) intervals in which pods start and end in quick succession, as in a rolling update."""
    lifetimes = [stop.endpoints.replicas for stop in plan.stops]
    times_s = np.unique(
        np.concatenate([ends_s for replicas in lifetimes for ends_s in (replicas.begin_s, replicas.end_s)])
    )
    times_s = times_s[(times_s > 0) & np.isfinite(times_s)]
    bursts = np.split(times_s, np.flatnonzero(np.diff(times_s) > POD_CHURN_GAP_S) + 1)
    windows = np.array([(burst[0], burst[-1]) for burst in bursts if len(burst)]).reshape(-1, 2)
    if len(windows) > MAX_CHURN_WINDOWS:
        windows = np.array([(times_s[0], times_s[-1])])
    return np.where(windows[:, 1:] > windows[:, :1], windows, windows + np.array([0.0, 1.0]))


def _connection_starvation(stop: RouteStop, grid: NDArray) -> list[NDArray]:
    """Return a list with one mask of the times in *grid* at which a pod newly gets no connection in the pool *stop*.

    The list is empty unless *stop* is a connection pool that a configured database limit restricts.
    """
    sizes = stop.pool_sizes
    if sizes is None or not sizes.accepted.is_configured:
        return []
    is_alive = stop.endpoints.replicas.is_alive(sizes.times_s)
    return [_new_failures(at(sizes.times_s, (is_alive & (sizes.connections == 0)).any(axis=1), grid).astype(bool))]


def mark_cold_caches(time_slots: TimeSlots, plan: TrafficPlan, warm_s: Sequence[NDArray]) -> TimeSlots:
    """Return the reporting intervals *time_slots* with ``after`` changed to ``degraded`` while a cache warms up.

    *warm_s* holds, for each of ``plan.stops``, the time at which each pod's cache is warm.
    """
    begins_s, cold = time_slots.edges_s[:-1], np.zeros(len(time_slots.phase), bool)
    for stop, replica_warm_s in zip(plan.stops, warm_s, strict=True):
        replicas = stop.endpoints.replicas
        for replica in np.flatnonzero(stop.starts_cold):
            cold |= (time_slots.edges_s[1:] > replicas.begin_s[replica]) & (
                begins_s < min(replica_warm_s[replica], replicas.end_s[replica])
            )
    phase = np.where(cold & (time_slots.phase == AFTER), DEGRADED, time_slots.phase)
    begins = (np.diff(time_slots.stretch, prepend=0) != 0) | (np.diff(phase, prepend=phase[0]) != 0)
    return TimeSlots(edges_s=time_slots.edges_s, phase=phase, stretch=np.cumsum(begins))


def user_phases(time_slots: TimeSlots, *, sent: NDArray, answered: NDArray) -> NDArray:
    """Return the phase of each reporting interval as users see it, as an index into ``USER_PHASES``.

    *sent* and *answered* count the requests of each interval. Periods of a failure in which almost no request succeeds
    become ``stopped``, so that the mean of a longer phase does not hide them. A phase in which almost none succeeds
    overall keeps its name.
    """
    phase = time_slots.phase.copy()
    sent_in, answered_in = (np.bincount(time_slots.stretch, counts)[time_slots.stretch] for counts in (sent, answered))
    stopped = (sent_in >= MIN_SENT) & (answered_in < STOPPED_SUCCESS_SHARE * sent_in)
    for failure in (DEGRADED, UNDETECTED, OUTAGE):
        during = time_slots.phase == failure
        if answered[during].sum() >= STOPPED_SUCCESS_SHARE * sent[during].sum():
            phase[during & stopped] = STOPPED
    return phase


def _new_failures(fails: NDArray) -> NDArray:
    """Clear the leading True values of *fails*: what fails from the start is part of the baseline."""
    return fails & np.logical_or.accumulate(~fails)


def _views_by_policy(plan: TrafficPlan) -> Iterator[EndpointHistory]:
    """Yield the endpoint views that a traffic policy gives to the entry nodes and to the nodes of calling pods."""
    entries = np.concatenate(
        [
            entry_node_changes(plan, population)[1] if users.edge else plan.balanced_nodes
            for population, users in enumerate(plan.model.populations)
        ]
    )
    for route in plan.routes:
        for step, stop_index in enumerate(route.stops):
            external = is_external(plan, route, step)
            endpoints = plan.stops[stop_index].endpoints.for_callers(external=external)
            if endpoints.policy != ANYWHERE and not plan.stops[stop_index].is_pool:
                nodes = entries if external else plan.stops[route.stops[route.callers[step]]].endpoints.replicas.node
                yield from (view for side, view in endpoints.views if np.isin(nodes, side.nodes).any())


def _count_endpoints(endpoints: EndpointHistory) -> tuple[NDArray, NDArray]:
    """Return the number of endpoints in each period without changes, and the number of those that respond."""
    target = endpoints.target
    return (target != EMPTY).sum(axis=1), (target >= 0).sum(axis=1)


def _subdivide(edges_s: NDArray, phase: NDArray) -> TimeSlots:
    """Split each period between *edges_s* into reporting intervals of equal length, which inherit its *phase*."""
    per_stretch = max(1, min(SLOTS_PER_STRETCH, MAX_SLOTS // len(phase)))
    pieces = [np.linspace(begin, end, per_stretch, endpoint=False) for begin, end in pairwise(edges_s)]
    return TimeSlots(
        edges_s=np.append(np.concatenate(pieces), edges_s[-1]),
        phase=np.repeat(phase, per_stretch),
        stretch=np.repeat(np.arange(len(phase)), per_stretch),
    )
