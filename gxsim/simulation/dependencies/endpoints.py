"""Endpoint counts of Services during a run: how many are listed as ready, and how many really serve."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from itertools import accumulate

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state import ENDPOINT_READY, NO_ENDPOINT, pod_top_owners
from gxsim.kube.state.applied_objects import AppliedObjects, service_versions
from gxsim.kube.state.autoscaling import ScalingDecision, replica_changes
from gxsim.kube.state.selection import (
    MemberPeriods,
    all_member_pods,
    get_service_table,
    has_fixed_members,
    long_running_services,
    service_index,
    service_member_periods,
)
from gxsim.kube.state.timeline import Timeline
from gxsim.kube.state.workloads import Resize
from gxsim.model.k8s.cluster import Service
from gxsim.util.grouping import group_by
from gxsim.util.kernels.intervals import at, combine, count, durations, steps

STATES = ("whole", "degraded", "none")
WHOLE, DEGRADED, NONE = range(3)  # indices into STATES
MAX_SHARED_SERIES = 16_384  # more than the Services of the largest supported cluster
COUNTED_COLUMNS = ("pod_endpoint", "pod_serving")
Points = tuple[NDArray, NDArray, NDArray]  # times, rows and values of change-points


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceSeries:
    """The endpoint counts of one Service over time. Each array has one value per change, which holds until the next.

    Attributes
    ----------
    answering_at_start
        The number of serving endpoints when the simulation starts.
    believed
        The endpoints that the EndpointSlice lists as ready.
    answering
        Those of them that really serve. The rest are down, but the control plane has not noticed.
    added
        True if the Service was created during the run. It counts as down only after it has had an endpoint.
    autoscaled
        The net number of replicas that HPAs and scale operations have added so far; None if they changed nothing.
    scaled_to_zero_s
        The time without endpoints during which all of its workloads are scaled to 0.
    is_steady
        True if it has endpoints, all of which serve, and nothing changes.
    """

    name: str
    answering_at_start: int
    times_s: NDArray
    believed: NDArray
    answering: NDArray
    added: bool = False
    autoscaled: NDArray | None = None
    scaled_to_zero_s: float = 0.0
    is_steady: bool = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        is_steady = len(self.times_s) == 1 and self.believed.item(0) == self.answering.item(0) > 0
        object.__setattr__(self, "is_steady", is_steady)

    @property
    def expected(self) -> NDArray:
        """The endpoint count of a healthy Service at each change: the initial count, less scale-downs.

        A replica that is added back counts once it has served.
        """
        expected = np.full(len(self.times_s), self.answering_at_start)
        if self.autoscaled is not None:
            desired, last = self.answering_at_start + self.autoscaled.clip(max=0), self.answering_at_start
            for change, (limit, answering) in enumerate(zip(desired.tolist(), self.answering.tolist(), strict=True)):
                expected[change] = last = min(limit, max(last, answering))
        return expected

    @property
    def undetected(self) -> NDArray:
        """The number of endpoints that are down but still receive traffic, at each change."""
        return self.believed - self.answering


@dataclass(frozen=True, slots=True, eq=False)
class InitialSeries:
    """State record of the series of each of *services* while the pod *columns* keep their initial values.

    A Service without a series has None. All runs from a copy of the state share the record.
    """

    services: tuple[Service, ...] = ()
    by_key: Mapping[str, ServiceSeries | None] = field(default_factory=dict)
    columns: Mapping[str, NDArray] = field(default_factory=dict)


def keep_initial_series(timeline: Timeline) -> None:
    """Store the series of *timeline*, which has only recorded time 0, for runs from copies of its state."""
    state = timeline.state
    if not has_fixed_members(state) or replica_changes(state):
        return
    by_key: dict[str, ServiceSeries | None] = dict.fromkeys(get_service_table(state).by_key)
    by_key |= {series.name: series for series in count_services(timeline, state.cluster.services)}
    columns = {name: getattr(state, name).copy() for name in COUNTED_COLUMNS}
    state.records.store(InitialSeries(state.cluster.services, by_key, columns))


def service_series(timeline: Timeline) -> list[ServiceSeries]:
    """Return the endpoint counts of every Service that has a pod during the run, in input order."""
    state, initial = timeline.state, timeline.state.records.read(InitialSeries)
    if not initial.by_key or initial.services is not state.cluster.services or not has_fixed_members(state):
        return count_services(timeline, state.cluster.services)
    table, services_by_template = get_service_table(state), service_index(state).services_by_template
    keys = {service.key for service in table.irregular}
    for template in set(state.pod_template[_find_changed_pods(timeline, initial)].tolist()):
        keys.update(services_by_template[template])
    by_key = {**initial.by_key, **dict.fromkeys(keys)}
    by_key |= {series.name: series for series in count_services(timeline, table.find(keys))}
    return list(filter(None, by_key.values()))


def _find_changed_pods(timeline: Timeline, initial: InitialSeries) -> NDArray[np.bool_]:
    """Return a mask of the pods that are new, differ from their *initial* values, or whose workload was scaled."""
    state = timeline.state
    is_changed = np.isin(pod_top_owners(state), [change.owner for change in replica_changes(state)])
    for name, column in initial.columns.items():
        changes = timeline.changes(name)
        is_changed[len(column) :] = True
        is_changed[: len(column)] |= changes.at(0.0, len(is_changed))[: len(column)] != column
        is_changed[changes.rows[changes.times_s > 0]] = True
    return is_changed


def count_services(timeline: Timeline, counted: Sequence[Service]) -> list[ServiceSeries]:
    """Return the endpoint counts of those of the Services *counted* that have a pod during the run, in their order."""
    state = timeline.state
    services = {service.key: service for service in counted}
    members = long_running_services(state, counted)
    selectorless = {name: all_member_pods(members[name]) for name in members if services[name].selector is None}
    selectorless = {name: pods for name, pods in selectorless.items() if pods}
    endpoints = timeline.changes("pod_endpoint")
    series: list[ServiceSeries] = []
    selecting = (name for name in members if name not in selectorless)
    for includes_unready, names in group_by(selecting, lambda name: services[name].publish_not_ready_addresses).items():
        listed = endpoints.values != NO_ENDPOINT if includes_unready else endpoints.values == ENDPOINT_READY
        periods_by_service = {name: members[name] for name in names}
        series += _build_series(timeline, periods_by_service, (endpoints.times_s, endpoints.rows, listed))
    if selectorless:
        pods = np.isin(np.arange(len(state.pod_names)), [*members_ever for members_ever in selectorless.values()])
        manual, started_up = timeline.selectorless_endpoints(pods), _started_up_points(timeline, pods)
        ready = manual.times_s, manual.rows, manual.values == ENDPOINT_READY
        for service in _build_series(timeline, {name: members[name] for name in selectorless}, ready, started_up):
            series.append(_add_external_endpoints(service, len(services[service.name].outside_endpoints)))
    order = {name: position for position, name in enumerate(services)}
    changed = {change.after.key for change in state.records.get_or_create(AppliedObjects).services}
    added = {name for name in changed & services.keys() if service_versions(state, services[name])[0][1] is None}
    series = [replace(service, added=True) if service.name in added else service for service in series]
    return sorted(series, key=lambda service: order[service.name])


def _add_external_endpoints(service: ServiceSeries, count: int) -> ServiceSeries:
    """Add *count* endpoints outside the cluster, which no simulated failure affects."""
    return replace(
        service,
        answering_at_start=service.answering_at_start + count,
        believed=service.believed + count,
        answering=service.answering + count,
    )


def ready_series(timeline: Timeline, members: Mapping[str, list[int]]) -> list[ServiceSeries]:
    """Return endpoint counts for named sets of pod rows, as if a Service selected each set.

    A pod is listed while it is Ready and not terminating.
    """
    changes = [timeline.changes(quantity) for quantity in ("pod_ready", "pod_terminating")]
    is_member = np.zeros(len(timeline.state.pod_names), bool)
    is_member[[pod for pods in members.values() for pod in pods]] = True
    times, rows, values = combine([column.for_rows(is_member) for column in changes], [0, 0])
    periods = {name: [(0.0, pods)] for name, pods in members.items()}
    return _build_series(timeline, periods, (times, rows, (values[:, 0] > 0) & (values[:, 1] == 0)))


def running_series(timeline: Timeline, services: Sequence[Service]) -> list[ServiceSeries]:
    """Return counts for *services* that list every pod which has started up and still runs, Ready or not."""
    changes = [timeline.changes(quantity) for quantity in ("pod_running", "pod_answering")]
    times, rows, values = combine([(c.times_s, c.rows, c.values) for c in changes], [0, 0])
    members = service_member_periods(timeline.state, services)
    return _build_series(timeline, members, (times, rows, (values[:, 0] > 0) & (values[:, 1] > 0)))


def _started_up_points(timeline: Timeline, pods: NDArray[np.bool_]) -> Points:
    """Return (times, pod rows, whether the pod serves) for the pods in the mask *pods*.

    After each start, a pod serves only once it has become Ready. No controller removes the endpoints of a selectorless
    Service, so clients reach a pod that is still starting up.
    """
    serving, ready = timeline.changes("pod_serving"), timeline.changes("pod_ready")
    points: list[tuple[float, int, bool]] = []
    for pod in np.flatnonzero(pods).tolist():
        (up_s, up), (ready_s, is_ready) = serving.for_row(pod), ready.for_row(pod)
        times_s, answers = np.union1d(up_s, ready_s), False
        serves_at, ready_at = at(up_s, up, times_s), at(ready_s, is_ready, times_s)
        for time_s, serves, ready_now in zip(times_s, serves_at, ready_at, strict=True):
            answers = bool(serves) and (answers or bool(ready_now))
            points.append((float(time_s), pod, answers))
    times, rows, values = zip(*sorted(points), strict=True) if points else ((), (), ())
    return np.array(times, float), np.array(rows, np.int64), np.array(values, bool)


def _build_series(
    timeline: Timeline, members: Mapping[str, MemberPeriods], believed: Points, serving: Points | None = None
) -> list[ServiceSeries]:
    """Return the endpoint counts of each Service or named set of pods in *members* that ever has a pod.

    *believed* says when each pod is listed as a ready endpoint. *serving* says when it really serves, and defaults to
    the Timeline's ``pod_serving`` column. Both are arrays of (times, pod rows, values).
    """
    if serving is None:
        column = timeline.changes("pod_serving")
        serving = column.times_s, column.rows, column.values
    pods = len(timeline.state.pod_names)
    is_member = np.zeros(pods, bool)
    is_member[[pod for periods in members.values() for pod in all_member_pods(periods)]] = True
    times, rows, values = combine([_keep_pods(believed, is_member), _keep_pods(serving, is_member)], [0, 0])
    ready = values[:, 0] > 0
    counted = [PodCounter(steps(times, rows, holds), pods) for holds in (ready, ready & (values[:, 1] > 0))]
    series = [
        _count_endpoints(name, periods, *counted) for name, periods in members.items() if all_member_pods(periods)
    ]
    if not (scalings := replica_changes(timeline.state)):
        return series
    root = pod_top_owners(timeline.state)
    owners = {service.name: set(root[all_member_pods(members[service.name])].tolist()) for service in series}
    return [_with_scalings(service, owners[service.name], scalings, timeline.horizon_s) for service in series]


def _keep_pods(points: Points, pods: NDArray[np.bool_]) -> Points:
    """Return the *points* of the pods in the mask *pods*."""
    times_s, rows, values = points
    is_kept = pods[rows]
    return times_s[is_kept], rows[is_kept], values[is_kept]


def _with_scalings(
    service: ServiceSeries, owners: set[int], changes: Sequence[ScalingDecision | Resize], horizon_s: float
) -> ServiceSeries:
    """Fill in ``autoscaled`` and ``scaled_to_zero_s`` from the replica *changes* of the Service's *owners*."""
    if not (scalings := [change for change in changes if change.owner in owners]):
        return service
    scaled_s = np.array([scaling.time_s for scaling in scalings])
    times_s = np.union1d(service.times_s, scaled_s)
    added = np.cumsum([change.after - change.before for change in scalings])
    service = _resample(service, times_s)
    autoscaled = at(scaled_s, added, times_s, blank=0).astype(np.int64)
    initial_replicas = {change.owner: change.before for change in reversed(scalings)}
    replicas = sum(initial_replicas.values())
    is_off = (replicas + autoscaled == 0) & (service.answering == 0) & (len(initial_replicas) == len(owners))
    if any(isinstance(change, Resize) for change in scalings):
        # Replicas that did not serve at the start are removed first.
        autoscaled += max(0, replicas - service.answering_at_start)
    service = replace(service, autoscaled=autoscaled)
    is_off &= classify_endpoints(service, service.answering) == NONE
    return replace(service, scaled_to_zero_s=float(durations(times_s, horizon_s)[is_off].sum()))


class PodCounter:
    """Counts how many pods of any set meet a condition, such as being Ready, over time.

    *points* holds the times, pod rows and +1/-1 steps at which pods start or stop meeting it, sorted by pod. *pods* is
    the total number of pod rows.
    """

    def __init__(self, points: Points, pods: int):
        self._times_s, rows, self._step = points
        self._first = np.append(0, np.bincount(rows, minlength=pods).cumsum())
        self.at_start = frozenset(rows[self._times_s == 0].tolist())
        self.changing = frozenset(rows[self._times_s != 0].tolist())

    def count_over_time(self, pods: Sequence[int]) -> tuple[NDArray, NDArray]:
        """Return the times at which the count for *pods* changes, and the count from each time on."""
        points = [point for pod in pods for point in range(self._first[pod], self._first[pod + 1])]
        return count(self._times_s[points], self._step[points])

    def net_steps(self, pods: Sequence[int]) -> dict[float, int]:
        """Return the change of the count for *pods* at each time at which one of them changes."""
        by_time: dict[float, int] = {}
        for pod in pods:
            for point in range(self._first[pod], self._first[pod + 1]):
                time_s = self._times_s.item(point)
                by_time[time_s] = by_time.get(time_s, 0) + self._step.item(point)
        return by_time


def _count_endpoints(
    name: str, periods: MemberPeriods, believed_pods: PodCounter, answering_pods: PodCounter
) -> ServiceSeries:
    """Build the series of one Service, whose member pods may differ between *periods*.

    *believed_pods* counts the pods that are listed as ready endpoints, and *answering_pods* those that really serve.
    """
    from_s, pods = periods[0]
    if len(periods) == 1 and believed_pods.changing.isdisjoint(pods) and answering_pods.changing.isdisjoint(pods):
        ready, serving = believed_pods.at_start.intersection(pods), answering_pods.at_start.intersection(pods)
        return _constant_series(name, from_s, len(ready), len(serving))
    if len(periods) == 1 and from_s == 0:
        return _count_fixed_members(name, believed_pods.net_steps(pods), answering_pods.net_steps(pods))
    counts = [[counted.count_over_time(pods) for _, pods in periods] for counted in (believed_pods, answering_pods)]
    begins_s = np.array([from_s for from_s, _ in periods])
    changes = (times for period_counts in counts for times, _ in period_counts)
    grid = np.unique(np.concatenate([begins_s[np.isfinite(begins_s)], *changes]))
    active_period = np.searchsorted(begins_s, grid, side="right") - 1, np.arange(len(grid))
    believed, answering = (
        np.array([at(times, levels, grid) for times, levels in period_counts], np.int64)[active_period]
        for period_counts in counts
    )
    return ServiceSeries(
        name=name, answering_at_start=int(answering[0]), times_s=grid, believed=believed, answering=answering
    )


def _count_fixed_members(name: str, *net_steps: Mapping[float, int]) -> ServiceSeries:
    """Build a series from the *net_steps* of its listed and its serving pods. They are too few for numpy to pay."""
    times_s = sorted({0.0}.union(*net_steps))
    believed, answering = (
        np.array([*accumulate(by_time.get(time_s, 0) for time_s in times_s)], np.int64) for by_time in net_steps
    )
    return ServiceSeries(
        name=name,
        answering_at_start=int(answering[0]),
        times_s=np.array(times_s),
        believed=believed,
        answering=answering,
    )


@lru_cache(MAX_SHARED_SERIES)
def _constant_series(name: str, from_s: float, believed: int, answering: int) -> ServiceSeries:
    """Return a series without changes. Runs share it, because a failure leaves most Services untouched."""
    return ServiceSeries(
        name=name,
        answering_at_start=answering,
        times_s=_read_only_array(from_s),
        believed=_read_only_array(believed),
        answering=_read_only_array(answering),
    )


@lru_cache(typed=True)
def _read_only_array(value: float) -> NDArray:
    array = np.array([value])
    array.flags.writeable = False
    return array


def series_since(service: ServiceSeries, time_s: float) -> ServiceSeries:
    """Return the series from *time_s* on. Its initial count is the one just before that time."""
    if len(service.times_s) == 1 and service.times_s[0] < time_s and service.autoscaled is None:
        return replace(service, answering_at_start=int(service.answering[0]), times_s=np.array([time_s]))
    before = int(at(service.times_s, service.answering, np.nextafter(time_s, 0.0)))
    times = np.append(time_s, service.times_s[service.times_s > time_s])
    autoscaled = None
    if service.autoscaled is not None:
        added = at(service.times_s, service.autoscaled, np.append(np.nextafter(time_s, 0.0), times)).astype(np.int64)
        autoscaled = added[1:] - added[0]
    since = _resample(service, times)
    return replace(since, answering_at_start=before, autoscaled=autoscaled, added=False, scaled_to_zero_s=0.0)


def _resample(service: ServiceSeries, times_s: NDArray) -> ServiceSeries:
    """Return *service* with its endpoint counts at *times_s*."""
    believed = at(service.times_s, service.believed, times_s).astype(np.int64)
    answering = at(service.times_s, service.answering, times_s).astype(np.int64)
    return replace(service, times_s=times_s, believed=believed, answering=answering)


def classify_endpoints(service: ServiceSeries, endpoints: NDArray) -> NDArray[np.int64]:
    """Classify each count in *endpoints*, one per change of *service*, against the expected count.

    A count is ``NONE`` if it is 0 although the Service has had endpoints. Otherwise it is ``DEGRADED`` if it is below
    the expected count, and ``WHOLE`` if not.
    """
    nonzero_state = np.where(endpoints < service.expected, DEGRADED, WHOLE)
    had_endpoints = np.maximum.accumulate(endpoints) > 0 if service.added else service.answering_at_start > 0
    return np.where((endpoints == 0) & had_endpoints, NONE, nonzero_state)
