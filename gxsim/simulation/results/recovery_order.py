"""The order in which objects recover after most nodes were down at once, and what each of them waited for."""

import math
from collections.abc import Iterator
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.fault import FaultEffect
from gxsim.simulation.dependencies.graph import CHANNEL, CONTROL_PLANE, DNS, GROUP, NODE, PATH, SERVICE, Vertex
from gxsim.simulation.dependencies.health import Health, HealthInterval
from gxsim.simulation.dependencies.propagation import FAILS, MAY_FAIL, align_series
from gxsim.simulation.dependencies.root_cause import RootCauseFinder, immediate_reason
from gxsim.simulation.dependencies.workloads import BATCH_KINDS
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.pod_reasons import PodReasons


class RecoveryOrderRow(Row, frozen=True):
    """Order of recovery after more than half of the nodes were down at once."""

    object: Annotated[str, "Namespace and name of the object", "Object"]
    kind: Annotated[str, "Kind of the object; workloads appear only if no Service selects them", "Kind"]
    back_s: Annotated[float | None, "Recovery time; empty if the run ends or other nodes fail first", "Recovered"]
    after_s: Annotated[float | None, "Recovery time relative to the last node's; negative if earlier", "After"]
    may_fail_until_s: Annotated[float | None, "Time until which an uncertain dependency may keep it down, if any"]
    waited_for: Annotated[str, "Last dependency that it waited for, if any, as namespace/Kind/name"]
    why: Annotated[Reason, "What it waited for last, or why it did not recover", "Waited for"]


RETURNS = TableSchema.of(RecoveryOrderRow, "returns", given_by=("gxsim run", "gxsim lose"))
KINDS = (NODE, GROUP, CONTROL_PLANE.kind, DNS.kind, SERVICE, CHANNEL, PATH)  # the order at equal times


class MassOutage(NamedTuple):
    """A period in which most nodes are down.

    The first fails at *begin_s*, and the last to recover does so at *end_s*. *next_s* is the next node failure, or the
    horizon.
    """

    begin_s: float
    end_s: float
    next_s: float


def returns_table(health: Health, reasons: PodReasons) -> Table[RecoveryOrderRow]:
    """Build the table ``returns``. It is empty unless most nodes were down at once and one of them recovered."""
    outage = find_widest_outage(health)
    if outage is None:
        return RETURNS.build(())
    rows = _RecoveryAnalysis(health, reasons, outage).rows()
    return RETURNS.build(sorted(rows, key=_sort_key))


def find_widest_outage(health: Health) -> MassOutage | None:
    """Return the last outage with the most nodes stopped or partitioned; None unless that is more than half.

    The result is also None if none of those nodes recovers.
    """
    if not any(
        event.effect in (FaultEffect.STOPS_NODES, FaultEffect.CUTS_OFF) for event in health.timeline.fault_events
    ):
        return None
    times_s, states = align_series([health.intrinsic(node) for node in health.graph.vertices_by_kind(NODE)])
    down = states == FAILS  # (nodes, times)
    counts = down.sum(axis=0)
    peak = int(np.flatnonzero(counts == counts.max())[-1])
    if 2 * counts[peak] <= len(down):
        return None
    lost = down[down[:, peak]]
    ends = [peak + int(np.argmin(node[peak:])) for node in lost if not node[peak:].all()]
    if not ends:
        return None
    first = min(int(max(np.flatnonzero(~node[:peak]), default=-1)) + 1 for node in lost)
    again = np.flatnonzero((down[:, 1:] & ~down[:, :-1]).any(axis=0)) + 1
    next_s = min(times_s[again[again > max(ends)]], default=health.timeline.horizon_s)
    return MassOutage(float(times_s[first]), float(times_s[max(ends)]), float(next_s))


class _RecoveryAnalysis:
    """Builds the rows of the table ``returns`` for one mass outage."""

    def __init__(self, health: Health, reasons: PodReasons, outage: MassOutage):
        self.health, self.reasons, self.outage = health, reasons, outage
        self.intrinsic, self.timeline, self.state = health.intrinsic, health.timeline, health.timeline.state
        self.root_causes = RootCauseFinder(health)

    def rows(self) -> Iterator[RecoveryOrderRow]:
        """Yield a ``returns`` row for each object that was down. A Service stands for the workloads that it selects."""
        graph = self.health.graph
        selected = {workload for workloads in graph.backends.values() for workload in workloads}
        unselected = {
            workload for workload in graph.workloads if workload not in selected and workload.kind not in BATCH_KINDS
        }
        for vertex in graph.vertices:
            if (vertex.kind in KINDS or vertex in unselected) and (failure := self._failure(vertex)):
                yield self._row(vertex, failure)

    def _failure(self, vertex: Vertex) -> HealthInterval | None:
        """Return the last downtime of *vertex* during or after the outage and before the next fault, or None."""
        outage = self.outage
        later = (e.time_s for e in self.timeline.fault_events if e.begins and e.time_s > outage.end_s)
        until_s = min(later, default=outage.next_s)
        failures = [
            interval
            for interval in self.health.intervals(vertex)
            if interval.state == FAILS and interval.from_s < until_s
        ]
        if not failures or failures[-1].to_s <= outage.begin_s:
            return None
        failed_before = failures[-1].from_s < outage.begin_s
        return None if failed_before and failures[-1].to_s >= outage.next_s else failures[-1]

    def _row(self, vertex: Vertex, failure: HealthInterval) -> RecoveryOrderRow:
        """Build the ``returns`` row that says when *vertex* recovered from *failure* and what it waited for."""
        back_s = failure.to_s if failure.to_s < self.outage.next_s else None
        waited_for, text = self._explain_no_recovery(vertex) if back_s is None else self._last_awaited(vertex, back_s)
        unsure = (interval for interval in self.health.intervals(vertex, failure.to_s) if interval.state == MAY_FAIL)
        return RecoveryOrderRow(
            object=vertex.key,
            kind=vertex.kind,
            back_s=back_s,
            after_s=None if back_s is None else back_s - self.outage.end_s,
            may_fail_until_s=next((interval.to_s for interval in unsure if interval.from_s == back_s), None),
            waited_for=waited_for.qualified_name if waited_for else "",
            why=text,
        )

    def _failed_dependency(self, vertex: Vertex, time_s: float) -> Vertex | None:
        """Return the dependency that keeps *vertex* down at *time_s*; None if it is down by itself."""
        if self.intrinsic(vertex).at(time_s) == FAILS:
            return None
        graph, states = self.health.graph, self.health.states
        backends = graph.backends.get(vertex, ())
        chain = [reason.dependency for reason in self.root_causes.chain(vertex, time_s) if reason.dependency]
        # The chain ends at pods that serve before they are Ready, although they lack a dependency too.
        others = (
            dependency
            for workload in backends
            for dependency in graph.direct_dependencies(workload)
            if dependency.is_certain
        )
        dependencies = [
            *chain,
            *(dependency for dependency in others if states.target_state(dependency).at(time_s) == FAILS),
        ]
        return next((dependency.target for dependency in dependencies if dependency.target not in backends), None)

    def _explain_no_recovery(self, vertex: Vertex) -> tuple[Vertex | None, Reason]:
        """Explain why *vertex* does not recover. Return the dependency that it lacks, if any, and the reason."""
        last_s = _just_before(self.outage.next_s)
        if dependency := self._failed_dependency(vertex, last_s):
            return dependency, Reason(ReasonCode.DEPENDS_ON, dependency.title)
        state, pods = self.state, self.intrinsic.pods(vertex)
        unready = [
            pod for pod in pods if state.pod_exists[pod] and not (state.pod_serving[pod] and state.pod_ready[pod])
        ]
        is_at_end = self.outage.next_s == self.timeline.horizon_s  # the final state applies only then
        for pod in (unready or pods[-1:]) if is_at_end else ():
            if reason := self.reasons.explain_pod(pod):
                return None, reason.wrap(ReasonCode.ABOUT_OBJECT, state.pod_names[pod])
        return None, immediate_reason(self.root_causes.chain(vertex, last_s))

    def _last_awaited(self, vertex: Vertex, back_s: float) -> tuple[Vertex | None, Reason]:
        """Return the object, if any, that *vertex* waited for last before recovering at *back_s*, and a reason."""
        before_s = _just_before(back_s)
        if vertex.kind == NODE:
            return None, Reason(ReasonCode.AWAITS_REPAIR)
        if dependency := self._failed_dependency(vertex, before_s):
            return dependency, _awaited_dependency(dependency)
        if vertex == CONTROL_PLANE:
            if self._api_recovered_s(back_s) < back_s:
                return None, Reason(ReasonCode.AWAITS_LEADER_ELECTION)
            return None, Reason(ReasonCode.AWAITS_CONTROL_PLANE_NODES)
        if nodes := [node for node in self.intrinsic.nodes(vertex) if self._recovered_s(node, back_s) == back_s]:
            return nodes[0], Reason(ReasonCode.AWAITS_QUORUM)
        return self._last_awaited_by_pods(vertex, back_s)

    def _last_awaited_by_pods(self, vertex: Vertex, back_s: float) -> tuple[Vertex | None, Reason]:
        """Return what the last pod of *vertex* to serve by *back_s* waited for, and a reason."""
        pods = [
            pod for pod in self.intrinsic.pods(vertex) if self._true_since_s("pod_serving", pod, back_s) > -math.inf
        ]
        if not pods:
            return None, Reason(ReasonCode.AWAITS_PODS)
        answers_s = {
            pod: max(self._true_since_s(name, pod, back_s) for name in ("pod_serving", "pod_ready")) for pod in pods
        }
        pod = max(pods, key=answers_s.__getitem__)
        node = Vertex(NODE, "", self.state.nodes[self.state.pod_node[pod]].name)
        if answers_s[pod] < back_s and vertex.kind == SERVICE and self._recovered_s(CONTROL_PLANE, back_s) == back_s:
            return CONTROL_PLANE, Reason(ReasonCode.AWAITS_ENDPOINTS)
        is_new = self.state.pod_created_s[pod] > self.outage.begin_s
        earliest_s = max(self._recovered_s(node, back_s), float(self.state.pod_created_s[pod]), self.outage.begin_s)
        dependencies = [
            dependency
            for dependency in self.health.graph.direct_dependencies(self.intrinsic.pod_workloads[pod])
            if dependency.affects_pods
        ]
        dependency = max(
            dependencies, key=lambda dependency: self._recovered_s(dependency.target, back_s), default=None
        )
        starts = self._count_starts(pod, earliest_s, back_s)
        back_off = [Reason(ReasonCode.AWAITS_BACK_OFF, details={"count": starts - 1})] if starts > 1 else []
        startup = Reason(ReasonCode.AWAITS_STARTUP)
        if dependency and self._recovered_s(dependency.target, back_s) > max(earliest_s, self._api_recovered_s(back_s)):
            then = back_off or ([startup] if dependency.blocks_startup else [])
            return dependency.target, _awaited_dependency(dependency.target, *then)
        if is_new:
            return CONTROL_PLANE, _in_order(Reason(ReasonCode.AWAITS_REPLACEMENT), *back_off)
        if self._api_recovered_s(back_s) > earliest_s:
            return CONTROL_PLANE, _in_order(Reason(ReasonCode.AWAITS_API_SERVER), startup, *back_off)
        return node, _in_order(startup, *back_off) if starts else Reason(ReasonCode.AWAITS_NODE)

    def _recovered_s(self, vertex: Vertex, until_s: float) -> float:
        """Return the last time up to *until_s* at which *vertex* recovered; -inf if it never did."""
        ends_s = (
            interval.to_s
            for interval in self.health.intervals(vertex)
            if interval.state == FAILS and interval.to_s <= until_s
        )
        return max(ends_s, default=-math.inf)

    def _api_recovered_s(self, until_s: float) -> float:
        """Return the last time up to *until_s* at which the API server came up; -inf if it never did."""
        times_s, up = self.timeline.levels("apiserver_up")
        return float(max(times_s[(up > 0) & (times_s <= until_s)], default=-math.inf))

    def _true_since_s(self, quantity: str, pod: int, until_s: float) -> float:
        """Return since when the column *quantity* of *pod* has been true at *until_s*; -inf if it is false."""
        times_s, values = self.timeline.changes(quantity).for_row(pod)
        last = int(np.searchsorted(times_s, until_s, side="right")) - 1
        return float(times_s[last]) if last >= 0 and values[last] else -math.inf

    def _count_starts(self, pod: int, from_s: float, to_s: float) -> int:
        """Count how often the containers of *pod* started from *from_s* to *to_s*, inclusive."""
        times_s, running = self.timeline.changes("pod_running").for_row(pod)
        return int(np.count_nonzero((running > 0) & (times_s >= from_s) & (times_s <= to_s)))


def _in_order(*reasons: Reason) -> Reason:
    return Reason(ReasonCode.IN_ORDER, details={"reasons": reasons})


def _awaited_dependency(target: Vertex, *then: Reason) -> Reason:
    """Return the reason that an object waited for *target*, followed by the reasons in *then*."""
    if target.kind == SERVICE:
        return _in_order(Reason(ReasonCode.AWAITS_SERVICES, details={"names": (target.key,)}), *then)
    return _in_order(Reason(ReasonCode.AWAITS_DEPENDENCY, target.title), *then)


def _just_before(time_s: float) -> float:
    return float(np.nextafter(time_s, 0.0))


def _sort_key(row: RecoveryOrderRow) -> tuple[float, bool, int, str]:
    """Return a sort key by recovery time. At equal times, an object follows the one that it waited for."""
    kind = KINDS.index(row.kind) if row.kind in KINDS else len(KINDS)
    has_waited = bool(row.waited_for) and not row.waited_for.startswith(f"{NODE}/")
    return math.inf if row.back_s is None else row.back_s, has_waited, kind, row.object
