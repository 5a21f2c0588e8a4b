"""Move requests through the stops of a plan in topological order, one chunk of time after another.

Once the earlier stops are done, all visits that reach a stop before the end of the chunk are known. Later ones wait for
the next chunk. Random draws depend only on the request, so queues are exact wherever time is divided. Plans in which a
later step can affect an earlier one need ``loop`` instead.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.traffic.topology.endpoints import EMPTY, FILTERED, HANGING, REFUSED, SILENT, STALE
from gxsim.traffic.topology.link_faults import LinkFaults, ProcessLocations, outside_rows
from gxsim.traffic.topology.read_only import is_outside_windows
from gxsim.traffic.topology.routes import USER, RequestRoute, TrafficPlan, is_external
from gxsim.traffic.vectorized.arrivals import RequestSource
from gxsim.traffic.vectorized.batches import ParallelJoin, RequestBatch
from gxsim.traffic.vectorized.entry import RequestIntake
from gxsim.traffic.vectorized.network_delays import NetworkDelays
from gxsim.traffic.vectorized.stages import StopState, build_stop_state, pick_targets
from gxsim.traffic.vectorized.tally import (
    ANSWERED,
    DEAD_NODE,
    DEAD_POD,
    DENIED,
    EDGE_DOWN,
    HANGING_POD,
    LOST,
    NEEDS_UNMET,
    NO_ENDPOINT,
    NO_LOOKUP,
    RATE_LIMITED,
    READ_ONLY,
    SERVICE,
    TOO_LATE,
    WAIT,
    RequestCounts,
)
from gxsim.traffic.vectorized.visits import serve
from gxsim.util.kernels.keyed import draw_salt, uniforms
from gxsim.util.rng import Streams

TARGET_CAUSES = {
    REFUSED: DEAD_POD,
    SILENT: DEAD_NODE,
    STALE: DEAD_NODE,
    EMPTY: NO_ENDPOINT,
    HANGING: HANGING_POD,
    FILTERED: DENIED,
}


class VectorizedEngine:
    """Simulates a plan without feedback. Call ``advance`` with increasing times, then ``finish``."""

    def __init__(
        self,
        plan: TrafficPlan,
        sources: Sequence[RequestSource],
        streams: Streams,
        slot_edges_s: NDArray,
        *,
        keep_writes: bool = False,
        compiled: bool = False,
    ):
        self.plan = plan
        self.sources = sources
        self.slots = len(slot_edges_s) - 1
        self.tally = RequestCounts(plan, len(sources), slot_edges_s)
        self.stages = [build_stop_state(plan, index, streams, slot_edges_s) for index in range(len(plan.stops))]
        if compiled:
            # Imported late: numba takes half a second to load.
            from gxsim.traffic.vectorized.compiled_queue import compiled_loop

            for stage in self.stages:
                stage.compiled = compiled_loop
        self.joins: list[ParallelJoin] = []
        self.written_s: dict[str, list[NDArray]] | None = {} if keep_writes else None
        self.network = NetworkDelays(
            plan, LinkFaults(plan.degradations, draw_salt(streams.take("traffic/links"))), self.slots
        )
        self.route_salt = draw_salt(streams.take("traffic/routes"))
        self.intake = RequestIntake(plan, sources, self.network, self.route_salt, slot_edges_s)
        assert plan.order is not None
        self.order = plan.order

    def advance(self, until_s: float) -> None:
        """Send the requests that start before *until_s*, and serve all calls that reach a pod before then."""
        for batch, passes in self.intake.batches_before(until_s, self.tally):
            self._count_failures(batch, RATE_LIMITED, ~passes)
            self.send_to_next_step(batch if passes.all() else batch.where(passes))
        for position, stop_index in enumerate(self.order):
            for visits in serve(self.stages[stop_index], until_s, self.tally):
                self.depart(visits.batch, visits.at_s, visits.failed)
            self._complete_joins(position, until_s)
        for source in self.sources:
            source.discard_before(until_s)

    def finish(self) -> RequestCounts:
        """Serve the remaining requests as if nothing changed any more, check the invariants and return the counts."""
        self.advance(np.inf)
        for stop_index, stage in enumerate(self.stages):
            counted_s, present_s = float(self.tally.replicas[stop_index][[WAIT, SERVICE]].sum()), stage.queues.present_s
            if abs(present_s - counted_s) > 1e-6 * max(1.0, counted_s) + stage.queues.rounding_s:
                raise InvariantError(f"Little's law fails at {stage.stop.name}: {present_s} s are not {counted_s} s")
            for replica, station in enumerate(stage.queues.sharing or ()):
                self.tally.shift_shared_work(stop_index, replica, station.noted_s, station.done_s)
        self.tally.check(self.plan)
        return self.tally

    # ---- from step to step -------------------------------------------------------------------------------------------

    def send_to_next_step(self, batch: RequestBatch) -> None:
        """Send requests that are at their caller at ``at_s`` to the next step, or to the next parallel steps."""
        route, step = self.plan.routes[batch.route], batch.step + 1
        trail = () if step == 0 else (*batch.trail, batch.replica)
        group = route.groups.get(step)
        if group is None:
            self._call(replace(batch, step=step, here=step, trail=trail))
            return
        join = ParallelJoin(batch, group)
        self.joins.append(join)
        rows = np.arange(len(batch.at_s))
        for member in range(group.first, group.past):
            siblings = (batch.replica,) * (member - step)  # placeholders, never read
            self._call(replace(batch, step=member, here=member, trail=(*trail, *siblings), join=join, row=rows))

    def _call(self, batch: RequestBatch) -> None:
        """Connect requests to ``batch.step``, queue those that reach a pod, and fail the others."""
        route, step = self.plan.routes[batch.route], batch.step
        stage = self.stages[route.stops[step]]
        if step == 0:
            down = self.plan.is_node_down(batch.entry, batch.at_s) | (batch.at_s == np.inf)
            if down.any():
                self.fail(batch, EDGE_DOWN, down, batch.at_s)
                batch = batch.where(~down)
        batch = self._resolve_names(batch)
        caller = self._caller(batch)
        replica, at_s = self._connect(stage, route, caller, batch)
        connected = replica >= 0
        if not connected.all():
            for code, cause in TARGET_CAUSES.items():
                self.fail(batch, cause, replica == code, at_s)
            batch, replica, at_s = batch.where(connected), replica[connected], at_s[connected]
            caller = caller[0][connected], caller[1][connected]
        if stage.stop.edge is None:
            sent_s, at_s = at_s, self.network.to_replica(batch, stage, caller, replica, at_s)
            timed_out = at_s - sent_s > route.path.answer_timeout_s
            if timed_out.any():
                self.fail(batch, DEAD_NODE, timed_out, sent_s + route.path.answer_timeout_s)
                batch, replica, at_s = batch.where(~timed_out), replica[~timed_out], at_s[~timed_out]
        if len(replica):
            stage.queues.inbox.append(replace(batch, at_s=at_s, replica=replica))

    def _caller(self, batch: RequestBatch) -> ProcessLocations:
        """Return the node and pod rows from which each request calls ``batch.step``."""
        route = self.plan.routes[batch.route]
        if batch.step == 0:
            return batch.entry, outside_rows(batch.entry)
        return self.network.locate(route, route.callers[batch.step], batch.trail)

    def _resolve_names(self, batch: RequestBatch) -> RequestBatch:
        """Fail the requests whose DNS lookup of ``batch.step`` is denied or fails, and return the others."""
        route = self.plan.routes[batch.route]
        if (denials := route.denials.get(batch.step)) and denials.lookups.any():
            dropped = denials.is_lookup_denied(self._caller(batch), batch.at_s)
            self.fail(batch, DENIED, dropped, batch.at_s + route.lookup_timeout_s)
            batch = batch.where(~dropped)
        unresolved = self._lookup_failures(batch)
        if unresolved is None or not unresolved.any():
            return batch
        self.fail(batch, NO_LOOKUP, unresolved, batch.at_s)
        return batch.where(~unresolved)

    def _lookup_failures(self, batch: RequestBatch) -> NDArray | None:
        """Return a mask of the requests whose caller needs a DNS lookup that fails, or None if none ever does."""
        route, step = self.plan.routes[batch.route], batch.step
        if step in route.lookups and (self.plan.dns_works or self.plan.dns_reached):
            node, pod = self.network.locate(route, route.callers[step], batch.trail)
            return is_outside_windows(self.plan.dns_works, node, batch.at_s) | is_outside_windows(
                self.plan.dns_reached, pod, batch.at_s
            )
        connected = self.plan.connected.get((batch.route, step))
        return is_outside_windows(connected, batch.trail[route.callers[step]], batch.at_s) if connected else None

    def _connect(
        self, stage: StopState, route: RequestRoute, caller: ProcessLocations, batch: RequestBatch
    ) -> tuple[NDArray, NDArray]:
        """Connect each request of *batch* to a pod of the Service *stage*, and return the outcomes and their times.

        An outcome is the pod's index, or a negative failure code such as ``REFUSED``. A caller that hits a dead
        endpoint is refused at once or waits for its timeout. It then retries if the path allows.
        """
        reached = partial(self._try_connect, route, batch.step)
        at_s, replica = batch.at_s, reached(caller, batch.at_s, batch.ident, 0)
        waits_s = dict.fromkeys((SILENT, FILTERED), route.path.connect_timeout_s)
        waits_s |= dict.fromkeys((HANGING, STALE), route.path.answer_timeout_s)
        retries = 0 if stage.stop.edge is not None else route.path.retries
        for attempt in range(retries + 1):
            failed = np.flatnonzero(replica < 0)
            if len(failed) == 0:
                break
            self.tally.count_misses(stage.number, batch.key[failed], replica[failed] != EMPTY)
            at_s = at_s.copy()
            for code, wait_s in waits_s.items():
                at_s[failed] += np.where(replica[failed] == code, wait_s, 0.0)
            if attempt < retries:
                ends = (caller[0][failed], caller[1][failed])
                replica[failed] = reached(ends, at_s[failed], batch.ident[failed], attempt + 1)
        return replica, at_s

    def _try_connect(
        self, route: RequestRoute, step: int, caller: ProcessLocations, at_s: NDArray, ident: NDArray, attempt: int
    ) -> NDArray:
        """Make connection attempt number *attempt* for each request, subject to partitions and NetworkPolicies.

        Return the index of the pod that each reaches, or a negative failure code such as ``REFUSED``.
        """
        stage, external = self.stages[route.stops[step]], is_external(self.plan, route, step)
        replica = pick_targets(stage, caller[0], at_s, ident, attempt, external=external)
        if self.network.link_faults and stage.stop.edge is None:
            replica[self.network.severed_indices(stage, caller, replica, at_s)] = SILENT
        if denials := route.denials.get(step):
            replica[denials.is_call_denied(caller, replica, at_s)] = FILTERED
        return replica

    def depart(self, batch: RequestBatch, departures: NDArray, failed: dict[int, NDArray]) -> None:
        """Send requests that leave their pod at the times *departures* on to the next step, or back to their users.

        *failed* maps each failure cause to a mask of the requests that failed at this step.
        """
        route = self.plan.routes[batch.route]
        last = batch.step + 1 == len(route.stops)
        served = np.ones(len(departures), bool)
        stop = self.plan.stops[route.stops[batch.step]]
        errors = {READ_ONLY: stop.writable if last and route.path.writes else {}, NEEDS_UNMET: stop.dependencies_up}
        for cause, windows in errors.items():
            if windows:
                already_failed = np.logical_or.reduce([*failed.values()])
                failed = {**failed, cause: is_outside_windows(windows, batch.replica, departures) & ~already_failed}
        for cause, mask in failed.items():
            if mask.any():
                self.fail(batch, cause, mask, self.network.to_caller(batch, batch.step, departures))
            served &= ~mask
        if not served.all():
            batch, departures = batch.where(served), departures[served]
        if batch.join is not None and batch.row is not None:
            at_s, alive = self._return_to(batch, departures, route.callers[batch.step])
            self.fail(batch, LOST, ~alive, at_s)
            batch.join.record_response(batch.step, batch.row[alive], at_s[alive])
            return
        if last and route.path.writes and self.written_s is not None:
            self.written_s.setdefault(route.path.steps[-1], []).append(departures)
        stage = self.stages[route.stops[batch.step]]
        if last:
            self._respond(batch, departures)
            return
        if stage.stop.station.hit_ratio == 0:
            self.proceed(batch, departures)
            return
        hit = uniforms(stage.salts.hit, batch.ident) < stage.stop.station.hit_ratio
        self._respond(batch.where(hit), departures[hit])
        self.proceed(batch.where(~hit), departures[~hit])

    def proceed(self, batch: RequestBatch, departures: NDArray) -> None:
        """Pass responses that leave at the times *departures* to the caller of the next step, and make that call."""
        route = self.plan.routes[batch.route]
        caller = route.callers[batch.step + 1]
        at_s, alive = self._return_to(batch, departures, caller)
        self._count_failures(batch, LOST, ~alive)
        moved = replace(batch, left_s=departures, at_s=at_s)
        self.send_to_next_step(moved if alive.all() else moved.where(alive))

    def _complete_joins(self, position: int, until_s: float) -> None:
        """Continue or fail the requests whose parallel calls are decided by *until_s*.

        Only calls to the Services up to *position* in ``plan.order`` are considered.
        """
        for join in self.joins:
            stops = self.plan.routes[join.batch.route].stops[join.group.first : join.group.past]
            if max(map(self.order.index, stops)) > position:
                continue
            rows, at_s = join.take_settled(until_s)
            route, group = self.plan.routes[join.batch.route], join.group
            failed = rows[np.isinf(at_s)]
            calling = replace(join.batch, step=group.first)
            for cause in np.unique(join.cause[failed]).tolist():
                with_cause = failed[join.cause[failed] == cause]
                self.fail(
                    calling.where(with_cause), cause, np.ones(len(with_cause), bool), join.failure_time_s(with_cause)
                )
            batch, at_s = join.batch.where(rows[np.isfinite(at_s)]), at_s[np.isfinite(at_s)]
            siblings = (batch.replica,) * (group.past - group.first)
            trail = (*batch.trail, *siblings)
            batch = replace(batch, step=group.past - 1, here=route.callers[group.first], trail=trail)
            if group.past == len(route.stops):
                self._respond(batch, at_s)
            else:
                self.proceed(batch, at_s)
        self.joins = [join for join in self.joins if not join.is_done]

    # ---- back to the user --------------------------------------------------------------------------------------------

    def _respond(self, batch: RequestBatch, departures: NDArray) -> None:
        """Pass responses back through all waiting callers to the users, and count each outcome and latency."""
        at_s, alive = self._return_to(batch, departures, USER)
        at_s = self.network.to_users(batch, at_s)
        alive &= at_s < np.inf
        self._count_failures(batch, LOST, ~alive)
        if not alive.all():
            batch, departures, at_s = batch.where(alive), departures[alive], at_s[alive]
        latency_s = at_s - batch.born_s
        patience_s = self.plan.routes[batch.route].path.patience_s
        if patience_s is not None:
            in_time = latency_s <= patience_s
            self._count_failures(batch, TOO_LATE, ~in_time)
            batch, departures, at_s, latency_s = (
                batch.where(in_time),
                departures[in_time],
                at_s[in_time],
                latency_s[in_time],
            )
        self.tally.count_outcomes(batch.route, ANSWERED, batch.key)
        self.tally.count_responses(batch.route, batch.key, latency_s, at_s - departures)

    def fail(self, batch: RequestBatch, cause: int, mask: NDArray, at_s: NDArray) -> None:
        """Fail the call to ``batch.step`` for the requests in *mask*. Their callers notice at *at_s*.

        A failed parallel call is reported to its join. A failed call to a bypassed cache counts as a miss, so the
        caller continues with the next step. Otherwise the request ends with *cause*.
        """
        if not mask.any():
            return
        batch, at_s = batch.where(mask), at_s[mask]
        route = self.plan.routes[batch.route]
        at_caller = replace(batch, here=route.callers[batch.step])
        if batch.join is not None and batch.row is not None:
            batch.join.record_failure(batch.step, batch.row, cause, at_s)
        elif self.plan.stops[route.stops[batch.step]].station.passed_over and batch.step + 1 < len(route.stops):
            self.proceed(at_caller, at_s)
        else:
            self.tally.count_outcomes(batch.route, cause, batch.key)

    def _count_failures(self, batch: RequestBatch, cause: int, mask: NDArray) -> None:
        """Count the requests in *mask* as ended by *cause*."""
        if mask.any():
            self.tally.count_outcomes(batch.route, cause, batch.key[mask])

    def _return_to(self, batch: RequestBatch, departures: NDArray, caller: int) -> tuple[NDArray, NDArray]:
        """Return when responses reach the step *caller* (the first step for ``USER``), and a mask of those that do.

        A response is lost if it arrives after a timeout or after a pod on its way has ended.
        """
        route = self.plan.routes[batch.route]
        trail = (*batch.trail, batch.replica)
        at_s, alive = departures, np.ones(len(departures), bool)
        for step in route.return_path(batch.here, caller):
            receiver = route.callers[step]
            if receiver == USER:
                break
            sent_s, at_s = at_s, self.network.to_caller(batch, step, at_s)
            deadline_s = sent_s + route.path.answer_timeout_s
            alive &= (at_s <= deadline_s) & (
                at_s <= self.plan.stops[route.stops[receiver]].endpoints.replicas.end_s[trail[receiver]]
            )
            at_s = np.minimum(at_s, deadline_s)
        return at_s, alive
