"""Find the overloads of a run by measuring it whenever its pods or its load change, and say what prolongs each."""

import math
from collections import defaultdict
from collections.abc import Iterable, Iterator
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.reasons import describe_shortage, scaling_blocker
from gxsim.analysis.fit.utilisation.table import Load, Pods, Utilisation
from gxsim.kube.demand.supply import NO_ROW
from gxsim.kube.state import PENDING, pod_top_owner, pod_top_owners
from gxsim.kube.state.autoscaling import replicas_at
from gxsim.kube.state.timeline import BLANKS, Timeline
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.rates import request_rates
from gxsim.simulation.dependencies.entry_nodes import EntryNodes, node_changes_s, unreachable_nodes
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.overloads import FULL, Overload, Shortage, explain_refusal
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.util.kernels.intervals import runs

RESOLUTION_S = 5.0  # Of the changes within such a period, only the outcome of the last is evaluated.
COLUMNS = ("pod_node", "pod_serving", "pod_running", "pod_ready", "pod_terminating")
EPSILON_S = 1e-6


def find_overloads(timeline: Timeline, meter: LoadMeter, from_s: float = 0.0) -> list[Overload]:
    """Return the overloads in *timeline*, at most one per object. *meter* is that of its initial or final state.

    Only the time from *from_s* on counts. The moment before it is the baseline.
    """
    if meter.state is not timeline.state:
        meter = meter.with_state(timeline.state)
    return list(_OverloadFinder(timeline, meter, from_s).find()) if meter.limits else []


class _OverloadFinder:
    def __init__(self, timeline: Timeline, meter: LoadMeter, from_s: float):
        self.timeline, self.state, self.from_s = timeline, timeline.state, from_s
        self.meter, self.cpu, self.entries = meter, meter.cpu, EntryNodes(timeline, meter.model)
        self.replay_start_unix_s = self.state.cluster.measured.replay_start_unix_s
        self.times_s = self._choose_times_s()
        before_s = max(np.nextafter(self.from_s, -1.0), 0.0)
        self.baseline, *self.measured = self._measure(np.append(before_s, self.times_s))

    def find(self) -> Iterator[Overload]:
        saturation = np.array([utilisation.saturation for utilisation in self.measured])
        rows_by_object = defaultdict[ObjectRef, list[int]](list)
        for row in np.flatnonzero((saturation > FULL).any(axis=0)).tolist():
            worst = self.measured[int(saturation[:, row].argmax())]
            rows_by_object[self.meter.explain(worst, row).subject].append(row)
        for subject, rows in rows_by_object.items():
            yield self._describe(subject, rows, saturation[:, rows])

    def _choose_times_s(self) -> NDArray[np.float64]:
        """Return the times from ``from_s`` on at which the load or the pods that carry it change."""
        is_watched, parts = self.cpu.rows != NO_ROW, list(self._list_load_changes_s())
        if self.meter.requests:
            is_watched |= self.meter.requests.is_on_path
        parts += [change.times_s[is_watched[change.rows]] for change in map(self.timeline.changes, COLUMNS[1:])]
        times_s = np.unique(np.concatenate([[self.from_s], *parts]))
        times_s = times_s[(times_s >= self.from_s) & (times_s < max(self.timeline.horizon_s, self.from_s + 1))]
        return times_s[np.diff((times_s - self.from_s) // RESOLUTION_S, append=math.inf) > 0]

    def _list_load_changes_s(self) -> Iterator[NDArray[np.float64]]:
        if self.replay_start_unix_s is not None:
            for series in self.state.cluster.measured.cpu_series.values():
                yield series.times_s - self.replay_start_unix_s
        requests, now = self.meter.requests, self.from_s
        if requests is None:
            return
        yield from requests.role_changes_s
        yield node_changes_s(self.timeline)
        yield from map(self.entries.list_changes_s, filter(self.entries.has_entry, self.meter.model.populations))
        while now < self.timeline.horizon_s:
            rate_times_s, until_s = requests.load.changes_after(now)
            now = min(until_s, rate_times_s[-1]) if len(rate_times_s) else until_s
            yield rate_times_s

    def _measure(self, times_s: NDArray[np.float64]) -> Iterator[Utilisation]:
        """Yield the utilisation at each of the increasing *times_s*."""
        columns = zip(*(self._replay(name, times_s) for name in COLUMNS), strict=True)
        factors, arrivals = self._find_usage_factors(times_s + EPSILON_S), self._find_arrivals(times_s)
        changes_s = node_changes_s(self.timeline) if self.meter.requests else np.zeros(1)
        failed = [np.flatnonzero(is_down).tolist() for is_down in unreachable_nodes(self.timeline, changes_s)]
        periods = np.searchsorted(changes_s, times_s, side="right") - 1
        for moment, (nodes, responds, is_running, is_ready, is_terminating) in enumerate(columns):
            serving = responds & is_ready & ~is_terminating
            pods = Pods(nodes, responds & is_running, serving, failed[periods[moment]], times_s[moment])
            yield self.meter.measure(pods, Load(usage=factors[moment], arrivals=arrivals[moment]))

    def _find_arrivals(self, times_s: NDArray[np.float64]) -> list[dict[tuple[int, str], float]]:
        """List ``Load.arrivals`` from each of *times_s* on. While DNS caches expire, the end of the period counts."""
        requests = self.meter.requests
        arrivals: list[dict[tuple[int, str], float]] = [defaultdict(float) for _ in times_s]
        if requests is None:
            return arrivals
        for index, users in enumerate(requests.load.populations):
            rates = request_rates(users, times_s + EPSILON_S, requests.load.clock_s)
            names, shares = [requests.find_entry(users, set()) or ""], np.ones((1, len(times_s)))
            if self.entries.has_entry(users):
                nodes, _, shares = self.entries.weigh_nodes(users, np.append(times_s, times_s[-1] + EPSILON_S))
                names = [self.state.nodes[node].name for node in nodes.tolist()]
            for entry, moment in np.argwhere(shares).tolist():
                arrivals[moment][index, names[entry]] += float(rates[moment] * shares[entry, moment])
        return arrivals

    def _find_usage_factors(self, times_s: NDArray[np.float64]) -> NDArray[np.float64]:
        """Return the (times, workloads) factors on usage, which differ from 1 only in a replay."""
        usage, factors = self.meter.usage, np.ones((len(times_s), len(self.cpu.demand)))
        if self.replay_start_unix_s is not None:
            for row, entry in enumerate(usage.entries):
                if entry.series and entry.total_milli:
                    milli = usage.loaded_series(row).held_at(self.replay_start_unix_s + times_s)
                    factors[:, row] = milli / usage.cpu_milli[row]
        return factors

    def _replay(self, name: str, times_s: NDArray[np.float64]) -> Iterator[NDArray]:
        """Yield the column *name* at each of the increasing *times_s*. The array is updated in place."""
        changes, first = self.timeline.changes(name), 0
        column = np.full(len(self.cpu.rows), BLANKS.get(name, 0), changes.values.dtype)
        for past in np.searchsorted(changes.times_s, times_s, side="right").tolist():
            column[changes.rows[first:past]] = changes.values[first:past]
            first = past
            yield column

    def _describe(self, subject: ObjectRef, rows: list[int], by_row: NDArray[np.float64]) -> Overload:
        """Describe the overload of *subject*, whose limits in *rows* have the (times, rows) saturation *by_row*."""
        saturation = by_row.max(axis=1)
        firsts, pasts = runs(saturation > FULL)
        last_s = math.inf if self.replay_start_unix_s is None else self.timeline.horizon_s
        ends_s = np.append(self.times_s, last_s)[pasts]
        lengths_s = ends_s - self.times_s[firsts]
        is_permanent = math.isinf(ends_s[-1])
        moment = len(saturation) - 1 if is_permanent else int(saturation.argmax())
        start_s = float(self.times_s[firsts[0]])
        middle_s = busy_unix_s = None
        if self.replay_start_unix_s is not None:
            longest = int(lengths_s.argmax())
            middle_s = float(ends_s[longest] - lengths_s[longest] / 2)
            moment = int(np.searchsorted(self.times_s, middle_s, side="right")) - 1
            busy_unix_s = self.replay_start_unix_s + middle_s
        utilisation, row = self.measured[moment], rows[int(by_row[moment].argmax())]
        shortage = self.meter.explain(utilisation, row)
        causes: Iterable[Reason | None] = ()
        if shortage.workload is not None:
            owner = self._find_owner(utilisation, row)
            if middle_s is None:
                causes = self._find_blockers(shortage, owner, start_s, is_permanent=is_permanent)
            else:
                causes = self._find_blockers_at(shortage, owner, utilisation.pods[row], middle_s)
        blockers = tuple(filter(None, causes))
        return Overload(
            workload=subject,
            start_s=start_s,
            duration_s=float(lengths_s.sum()),
            longest_s=float(lengths_s.max()),
            saturation=float(saturation[moment]),
            shortage=describe_shortage(self.meter, utilisation, row, busy_unix_s),
            blockers=blockers,
            cause=shortage.with_blockers(blockers),
            initial_saturation=float(self.baseline.saturation[rows].max()),
            peak_saturation=float(saturation.max()),
            periods_s=tuple(zip(self.times_s[firsts].tolist(), ends_s.tolist(), strict=True)),
        )

    def _find_owner(self, utilisation: Utilisation, row: int) -> int:
        first = len(self.cpu.demand)
        pod = int(np.argmax(self.cpu.rows == row)) if row < first else utilisation.readings[row - first].busiest_pod
        return pod_top_owner(self.state, pod)

    def _find_blockers(
        self, shortage: Shortage, owner: int, start_s: float, *, is_permanent: bool
    ) -> Iterator[Reason | None]:
        """Yield what keeps the workload *owner* from recovering sooner."""
        pods = np.flatnonzero(self._owners == owner)
        missing = self._explain_missing_pods(owner, pods, start_s, is_permanent=is_permanent)
        yield _name_quota(missing)
        if shortage.is_node_bound:
            yield Reason(ReasonCode.NO_IDLE_CPU)
        is_only_cause = is_permanent and not (missing or shortage.is_node_bound)
        yield scaling_blocker(shortage, self.cpu.demand, self.state.owners[owner].replicas, is_only_cause=is_only_cause)

    def _find_blockers_at(self, shortage: Shortage, owner: int, serving: int, time_s: float) -> Iterator[Reason | None]:
        """Yield what holds back the workload *owner* at *time_s* of a replay, whose end says nothing about that."""
        is_member = self._owners == owner
        is_active = is_member & self.timeline.at("pod_exists", time_s) & ~self.timeline.at("pod_terminating", time_s)
        pending = np.flatnonzero(is_active & (self.timeline.at("pod_node", time_s) == PENDING))
        replicas = int(replicas_at(self.state, owner, np.array([time_s]))[0])
        if len(pending) or is_active.sum() < replicas:
            yield _name_quota(self._explain_missing_pods(owner, pending, 0.0, is_permanent=False))
        is_only_cause = serving >= replicas and not shortage.is_node_bound and shortage.hpa is None
        yield scaling_blocker(shortage, self.cpu.demand, replicas, is_only_cause=is_only_cause)
        if shortage.is_node_bound:
            yield Reason(ReasonCode.NO_IDLE_CPU)

    @cached_property
    def _owners(self) -> NDArray[np.integer]:
        return pod_top_owners(self.state)

    def _explain_missing_pods(self, owner: int, pods: NDArray, start_s: float, *, is_permanent: bool) -> Reason | None:
        """Explain why the workload *owner* lacks some of its *pods*: at the end, or else since *start_s*."""
        state, reasons = self.state, self._pod_reasons
        active = pods[state.pod_active[pods]]
        if is_permanent:
            waiting = active[~(state.pod_ready & state.pod_serving)[active]].tolist()
            if waiting:
                pod = next((pod for pod in waiting if state.pod_node[pod] == PENDING), waiting[0])
                return explain_refusal(state, pod) or reasons.explain_pod(pod)
            is_short = state.owners[owner].kind != "DaemonSet" and len(active) < state.owners[owner].replicas
            return reasons.explain_missing_pod(owner) if is_short else None
        for pod in pods.tolist():
            event = reasons.last_events.get(("Pod", state.pod_key(pod), "FailedScheduling"))
            if event and event.fit_error and (event.last_s or event.time_s) >= start_s:
                return explain_refusal(state, pod) or Reason.unschedulable(event.fit_error)
        return reasons.last_rejection(owner)

    @cached_property
    def _pod_reasons(self) -> PodReasons:
        return PodReasons(self.timeline)


def _name_quota(missing: Reason | None) -> Reason | None:
    if missing and missing.code is ReasonCode.REJECTED_BY_QUOTA:
        return Reason(ReasonCode.QUOTA_EXCEEDED, missing.object, {"kind": "pods"})
    return missing
