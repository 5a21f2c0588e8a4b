"""Move requests through the stops of a plan in topological order, one chunk of time after another.

Once the earlier stops are done, all visits that reach a stop before the end of the chunk are known. Later ones wait for
the next chunk. Random draws depend only on the request, so queues are exact wherever time is divided. Plans in which a
later step can affect an earlier one, or in which visits may wait for CPU, need ``loop`` instead.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial

import numpy as np
from numpy.typing import NDArray

from gxsim.errors import InvariantError
from gxsim.traffic.topology.endpoints import EMPTY, FILTERED, HANGING, REFUSED, SILENT, STALE
from gxsim.traffic.topology.link_faults import LinkFaults, ProcessLocations, outside_rows
from gxsim.traffic.topology.read_only import is_outside_windows
from gxsim.traffic.topology.routes import USER, RequestRoute, TrafficPlan, is_external
from gxsim.traffic.vectorized.arrivals import RequestSource, SentRequests
from gxsim.traffic.vectorized.batches import UNKNOWN, OpenVisits, ParallelJoin, RequestBatch, merge_batches
from gxsim.traffic.vectorized.stages import CALL_DRAW, StopState, build_stop_state, pick_targets, serve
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
    TIMED_OUT,
    TOO_LATE,
    WAIT,
    RequestCounts,
)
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
FROM_USERS, TO_USERS = 0, 1  # hop numbers for random draws; each step has two more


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
        self.ready = dict[int, list[RequestBatch]]()  # by the step at which the requests go on
        self.written_s: dict[str, list[NDArray]] | None = {} if keep_writes else None
        self.network = NetworkDelays(
            plan, LinkFaults(plan.degradations, draw_salt(streams.take("traffic/links"))), self.slots
        )
        route_salt = draw_salt(streams.take("traffic/routes"))
        self.intake = RequestIntake(plan, sources, self.network, route_salt, slot_edges_s)
        assert plan.order is not None
        self.order = plan.order

    def advance(self, until_s: float) -> None:
        """Send the requests that start before *until_s*, and serve all calls that reach a pod before then."""
        for batch, passes in self.intake.batches_before(until_s, self.tally):
            admitted = self._drop(batch, RATE_LIMITED, ~passes)
            is_down = self.plan.is_node_down(admitted.entry, admitted.at_s) | (admitted.at_s == np.inf)
            self._continue_at(self._drop(admitted, EDGE_DOWN, is_down), 0)
        self._dispatch()
        for position, stop_index in enumerate(self.order):
            for visits in serve(self.stages[stop_index], until_s, self.tally):
                self._depart(replace(visits.batch, left_s=visits.at_s, at_s=visits.at_s), visits.failed)
            self._dispatch()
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
        self.tally.check(self.plan)
        return self.tally

    # ---- from step to step -------------------------------------------------------------------------------------------

    def _continue_at(self, batch: RequestBatch, step: int) -> None:
        """Let requests go on with *step*, or end their branch if it lies beyond that."""
        if len(batch.at_s):
            self.ready.setdefault(step, []).append(replace(batch, step=step))

    def _dispatch(self) -> None:
        """Move all ready requests on, until each waits at a pod or for parallel calls, or has ended."""
        while self.ready:
            step, calling = min(self.ready), []
            for batch in self.ready.pop(step):
                route = self.plan.routes[batch.route]
                if step < route.ends[batch.branch]:
                    calling.append(self._return_to(batch, route.callers[step]))
                elif batch.join is not None:
                    batch.join.record_response(self._return_to(batch, route.callers[batch.branch]))
                elif batch.branch == 0:
                    self._respond(self._return_to(batch, USER))
            for batch in merge_batches(calling):
                self._start_calls(batch)

    def _start_calls(self, batch: RequestBatch) -> None:
        """Make the call to ``batch.step``, and those in parallel with it, for requests that are at its caller."""
        route, step = self.plan.routes[batch.route], batch.step
        if group := route.groups.get(step):
            join, rows = ParallelJoin(batch, group), np.arange(len(batch.at_s))
            self.joins.append(join)
            for member in group.members:
                self._call(replace(batch, step=member, branch=member, join=join, row=rows))
        elif route.calls[step].awaited:
            self._call(batch)
        else:
            self._call(replace(batch, branch=step, join=None, row=None))
            self._continue_at(batch, route.ends[step])

    def _call(self, batch: RequestBatch) -> None:
        """Connect requests to ``batch.step``, queue those that reach a pod, and fail the others."""
        route, step = self.plan.routes[batch.route], batch.step
        stage, probability = self.stages[route.stops[step]], route.calls[step].probability
        if probability < 1:
            is_made = uniforms(stage.salts.hit, batch.ident, CALL_DRAW + step) < probability
            self._continue_at(batch.where(~is_made), route.ends[step])
            batch = batch.where(is_made)
        batch = self._resolve_names(batch)
        caller = self.network.locate(batch)
        replica, at_s = self._connect(stage, route, caller, batch)
        if at_s is not batch.at_s:
            batch = batch.excuse(at_s - batch.at_s)
        connected = replica >= 0
        if not connected.all():
            for code, cause in TARGET_CAUSES.items():
                self._fail_call(batch, cause, replica == code, at_s)
            batch, replica, at_s = batch.where(connected), replica[connected], at_s[connected]
            caller = caller[0][connected], caller[1][connected]
        if stage.stop.edge is None:
            sent_s, at_s = at_s, self.network.to_replica(batch, stage, caller, replica, at_s)
            timed_out = at_s - sent_s > route.path.answer_timeout_s
            if timed_out.any():
                self._fail_call(batch, DEAD_NODE, timed_out, sent_s + route.path.answer_timeout_s)
                batch, replica, at_s = batch.where(~timed_out), replica[~timed_out], at_s[~timed_out]
        if len(replica):
            stage.queues.inbox.append(replace(batch, at_s=at_s, stack=(*batch.stack, OpenVisits(step, replica))))

    def _resolve_names(self, batch: RequestBatch) -> RequestBatch:
        """Fail the requests whose DNS lookup of ``batch.step`` is denied or fails, and return the others."""
        route = self.plan.routes[batch.route]
        if (denials := route.denials.get(batch.step)) and denials.lookups.any():
            dropped = denials.is_lookup_denied(self.network.locate(batch), batch.at_s)
            lost_s = dropped * route.lookup_timeout_s
            self._fail_call(batch.excuse(lost_s), DENIED, dropped, batch.at_s + lost_s)
            batch = batch.where(~dropped)
        unresolved = self._lookup_failures(batch)
        if unresolved is None or not unresolved.any():
            return batch
        self._fail_call(batch, NO_LOOKUP, unresolved, batch.at_s)
        return batch.where(~unresolved)

    def _lookup_failures(self, batch: RequestBatch) -> NDArray | None:
        """Return a mask of the requests whose caller needs a DNS lookup that fails, or None if none ever does."""
        route, step = self.plan.routes[batch.route], batch.step
        if step in route.lookups and (self.plan.dns_works or self.plan.dns_reached):
            node, pod = self.network.locate(batch)
            return is_outside_windows(self.plan.dns_works, node, batch.at_s) | is_outside_windows(
                self.plan.dns_reached, pod, batch.at_s
            )
        connected = self.plan.connected.get((batch.route, step))
        return is_outside_windows(connected, batch.replica, batch.at_s) if connected and batch.stack else None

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

    def _depart(self, batch: RequestBatch, failed: dict[int, NDArray]) -> None:
        """Let requests go on that their pods have served at ``at_s``.

        *failed* maps each failure cause to a mask of the requests that failed at this step.
        """
        route, step = self.plan.routes[batch.route], batch.step
        stage, writes = self.stages[route.stops[step]], step == route.write_step
        errors = {READ_ONLY: stage.stop.writable if writes else {}, NEEDS_UNMET: stage.stop.dependencies_up}
        has_failed = np.logical_or.reduce([*failed.values()])
        for cause, windows in errors.items():
            if windows:
                failed = {**failed, cause: is_outside_windows(windows, batch.replica, batch.at_s) & ~has_failed}
                has_failed |= failed[cause]
        if has_failed.any():
            known_s = np.minimum(self.network.to_caller(batch), batch.at_s + route.path.answer_timeout_s)
            for cause, mask in failed.items():
                self._fail_call(replace(batch, stack=batch.stack[:-1]), cause, mask, known_s)
            batch = batch.where(~has_failed)
        if writes and self.written_s is not None:
            self.written_s.setdefault(route.steps[step], []).append(batch.at_s)
        if stage.stop.station.hit_ratio:
            is_hit = uniforms(stage.salts.hit, batch.ident) < stage.stop.station.hit_ratio
            self._continue_at(batch.where(is_hit), route.hit_ends[step])
            batch = batch.where(~is_hit)
        self._continue_at(batch, step + 1)

    def _complete_joins(self, position: int, until_s: float) -> None:
        """Continue or fail the requests whose parallel calls are decided by *until_s*.

        Only the groups that end at the stop at *position* in ``plan.order`` are considered, inner ones first.
        """
        stop, routes = self.order[position], self.plan.routes
        due = [join for join in self.joins if routes[join.batch.route].stops[join.group.past - 1] == stop]
        for step in sorted({join.batch.step for join in due}, reverse=True):
            for join in (join for join in due if join.batch.step == step):
                batch, causes = join.take_settled(until_s)
                for cause in np.unique(causes[causes != UNKNOWN]).tolist():
                    self._end_branch(batch.where(causes == cause), cause)
                self._continue_at(batch.where(causes == UNKNOWN), join.group.past)
            self._dispatch()
        self.joins = [join for join in self.joins if not join.is_done]

    # ---- back to the user --------------------------------------------------------------------------------------------

    def _return_to(self, batch: RequestBatch, caller: int) -> RequestBatch:
        """Pass responses back to the step *caller* (the entry node for ``USER``), and return those that reach it.

        A response is lost if it arrives after a timeout or after a pod on its way has ended.
        """
        route = self.plan.routes[batch.route]
        while batch.stack and batch.stack[-1].step > caller:
            at_s = self.network.to_caller(batch)
            is_lost = at_s > batch.at_s + route.path.answer_timeout_s
            batch = replace(batch, at_s=at_s, stack=batch.stack[:-1])
            if batch.stack:
                receivers = self.plan.stops[route.stops[batch.stack[-1].step]].endpoints.replicas
                is_lost |= at_s > receivers.end_s[batch.replica]
            batch = self._drop(batch, LOST, is_lost)
        return batch

    def _respond(self, batch: RequestBatch) -> None:
        """Pass responses from the entry nodes to the users, and count each outcome and latency."""
        route, at_s = self.plan.routes[batch.route], self.network.to_users(batch, batch.at_s)
        batch = self._drop(replace(batch, at_s=at_s), LOST, at_s == np.inf)
        patience_s = route.path.patience_s or np.inf
        timeout_s = route.timeout_s if batch.excused_s is None else route.timeout_s + batch.excused_s
        batch = self._drop(batch, TIMED_OUT, (batch.at_s - batch.born_s > timeout_s) & (timeout_s < patience_s))
        batch = self._drop(batch, TOO_LATE, batch.at_s - batch.born_s > patience_s)
        self.tally.count_outcomes(batch.route, ANSWERED, batch.key)
        self.tally.count_responses(batch.route, batch.key, batch.at_s - batch.born_s, batch.at_s - batch.left_s)

    def _fail_call(self, batch: RequestBatch, cause: int, mask: NDArray, at_s: NDArray) -> None:
        """Fail the call to ``batch.step`` for the requests in *mask*. Their callers notice at *at_s*.

        A failed call to a bypassed cache counts as a miss, so the caller continues with the next step.
        """
        if not mask.any():
            return
        failed = replace(batch, left_s=at_s, at_s=at_s).where(mask)
        if batch.step in self.plan.routes[batch.route].bypassed:
            self._continue_at(failed, batch.step + 1)
        else:
            self._end_branch(failed, cause)

    def _drop(self, batch: RequestBatch, cause: int, mask: NDArray) -> RequestBatch:
        """End the branch of the requests in *mask* with *cause*, and return the others."""
        if not mask.any():
            return batch
        self._end_branch(batch.where(mask), cause)
        return batch.where(~mask)

    def _end_branch(self, failed: RequestBatch, cause: int) -> None:
        """Report a failure to whoever waits for the branch: the caller of parallel calls, the user, or nobody."""
        if failed.join is not None:
            failed.join.record_failure(failed, cause)
        elif failed.branch == 0:
            self.tally.count_outcomes(failed.route, cause, failed.key)


class RequestIntake:
    """Turns the requests of all populations into batches by route."""

    def __init__(
        self, plan: TrafficPlan, sources: Sequence[RequestSource], ways: NetworkDelays, salt: int, slot_edges_s: NDArray
    ):
        self.plan, self.sources, self.ways, self.salt = plan, sources, ways, salt
        self.slot_edges_s = slot_edges_s
        self.slots = len(slot_edges_s) - 1
        self.shares = np.cumsum([route.path.share for route in plan.routes])
        edges = [plan.stops[route.stops[0]].edge for route in plan.routes]
        self.limits = {edge.name: edge for edge in edges if edge is not None and edge.rate_limit}
        self.limited = {name: np.array([edge is limit for edge in edges]) for name, limit in self.limits.items()}

    def batches_before(self, until_s: float, tally: RequestCounts) -> Iterator[tuple[RequestBatch, NDArray]]:
        """Count the requests sent before *until_s* in *tally*, and yield them as one batch per population and path.

        Each batch comes with a mask of the requests that pass the rate limit.
        """
        for population, source in enumerate(self.sources):
            sent = source.requests_before(min(until_s, float(self.slot_edges_s[-1])))
            yield from self._batches_by_route(population, source, sent, tally)

    def _batches_by_route(
        self, population: int, source: RequestSource, sent: SentRequests, tally: RequestCounts
    ) -> Iterator[tuple[RequestBatch, NDArray]]:
        """Count the *sent* requests of one population.

        Yield a batch per path, and a mask of those passing its rate limit.
        """
        key = self._count_keys(sent.times_s, population)
        route_index = np.searchsorted(self.shares[:-1], uniforms(self.salt, sent.ident) * self.shares[-1], side="right")
        tally.count_sent(route_index, key)
        needs_client = bool(self.limits) or len(source.answers[0]) > 1
        client = source.pick_clients(sent.ident) if needs_client else np.zeros(len(key), np.int64)
        node = source.entry_nodes(sent, client, route_index)
        reached_s = self.ways.from_users(population, node, sent.times_s, route_index, sent.ident)
        passes, held_s = self._apply_rate_limits(source, route_index, client, node, reached_s)
        order = np.argsort(route_index.astype(np.int16), kind="stable")  # numpy uses radix sort for 16-bit integers
        ends = np.cumsum(np.bincount(route_index, minlength=len(self.shares)))
        for route, rows in enumerate(np.split(order, ends[:-1])):
            batch = RequestBatch(
                route=route,
                step=USER,
                born_s=sent.times_s[rows],
                left_s=sent.times_s[rows],
                at_s=reached_s[rows] + held_s[rows],
                key=key[rows],
                entry=node[rows],
                ident=sent.ident[rows],
            )
            yield batch, passes[rows]

    def _count_keys(self, times_s: NDArray, population: int) -> NDArray:
        """Return the counter index of each request, from its *population* and the reporting interval of its send time.

        *times_s* must be sorted.
        """
        cuts = self.slot_edges_s[1:-1]
        ends = np.searchsorted(times_s, cuts)
        slot = np.repeat(np.arange(self.slots), np.diff([0, *ends, len(times_s)]))
        return slot + population * self.slots

    def _apply_rate_limits(
        self, source: RequestSource, route_index: NDArray, client: NDArray, node: NDArray, reached_s: NDArray
    ) -> tuple[NDArray, NDArray]:
        """Return whether the rate limit of its route's edge admits each request, and its delay in seconds."""
        passes, held_s = np.ones(len(route_index), bool), np.zeros(len(route_index))
        for name, edge in self.limits.items():
            arrives = ~self.plan.is_node_down(node, reached_s) & (reached_s < np.inf)
            rows = np.flatnonzero(self.limited[name][route_index] & arrives)
            if self.ways.link_faults:  # they can reorder the requests
                rows = rows[np.argsort(reached_s[rows], kind="stable")]
            passes[rows], held_s[rows] = source.apply_rate_limit(edge, client[rows], node[rows], reached_s[rows])
        return passes, held_s


class NetworkDelays:
    """Arrival times of the requests and responses on the routes of a plan. A message that never arrives gets inf."""

    def __init__(self, plan: TrafficPlan, hops: LinkFaults, slots: int):
        self.plan, self.link_faults, self.slots = plan, hops, slots
        self.first_bytes = np.array([plan.stops[route.stops[0]].station.request_bytes for route in plan.routes])

    def from_users(
        self, population: int, node: NDArray, sent_s: NDArray, route_index: NDArray, ident: NDArray
    ) -> NDArray:
        """Return when requests that a population sends at *sent_s* reach their entry *node*."""
        base_s = self.plan.user_s[population, node]
        if not self.link_faults:
            return sent_s + base_s
        external = outside_rows(node)
        sizes = self.first_bytes[route_index]
        return self.link_faults.arrival_s(
            sent_s, base_s, (external, external), (node, external), sizes, (ident, FROM_USERS)
        )

    def to_users(self, batch: RequestBatch, at_s: NDArray) -> NDArray:
        """Return when responses that leave their entry nodes at *at_s* reach their users."""
        route = self.plan.routes[batch.route]
        first = self.plan.stops[route.stops[0]]
        base_s = self.plan.user_s[batch.key // self.slots, batch.entry]
        external, size_bytes = outside_rows(batch.entry), first.station.answer_bytes
        if not self.link_faults:
            return at_s + base_s
        sizes = np.full(len(at_s), size_bytes)
        return self.link_faults.arrival_s(
            at_s, base_s, (batch.entry, external), (external, external), sizes, (batch.ident, TO_USERS)
        )

    def to_caller(self, batch: RequestBatch) -> NDArray:
        """Return when the responses that leave the innermost visits of *batch* at ``at_s`` reach their callers."""
        step, at_s = batch.stack[-1].step, batch.at_s
        stop = self.plan.stops[self.plan.routes[batch.route].stops[step]]
        if step == 0 and stop.edge is not None:
            return at_s
        sender, receiver = self.locate(batch), self.locate(batch, outwards=1)
        return self.arrival_s(at_s, sender, receiver, stop.station.answer_bytes, (batch.ident, 2 * step + 3))

    def to_replica(
        self, batch: RequestBatch, stage: StopState, caller: ProcessLocations, replica: NDArray, at_s: NDArray
    ) -> NDArray:
        """Return when the requests of *batch* that leave their *caller* at *at_s* reach their pods, or inf if never.

        *replica* holds the index of each request's pod in the called Service *stage*.
        """
        replicas = stage.stop.endpoints.replicas
        receiver = (replicas.node[replica], replicas.pod[replica])
        return self.arrival_s(
            at_s, caller, receiver, stage.stop.station.request_bytes, (batch.ident, 2 * batch.step + 2)
        )

    def arrival_s(
        self,
        at_s: NDArray,
        sender: ProcessLocations,
        receiver: ProcessLocations,
        size_bytes: int,
        random_key: tuple[NDArray, int],
    ) -> NDArray:
        """Return when messages that leave at *at_s* arrive.

        *random_key* is the ID of each request and the hop number.
        """
        base_s = self.plan.node_s[sender[0], receiver[0]]
        if not self.link_faults:
            return at_s + base_s
        return self.link_faults.arrival_s(at_s, base_s, sender, receiver, np.full(len(at_s), size_bytes), random_key)

    def severed_indices(self, stage: StopState, caller: ProcessLocations, replica: NDArray, at_s: NDArray) -> NDArray:
        """Return the indices of the connections from *caller* that found a pod but that a network fault blocks.

        *replica* holds the index of each connection's pod in the Service *stage*, and is negative if it found none.
        """
        connected = np.flatnonzero(replica >= 0)
        replicas = stage.stop.endpoints.replicas
        ends = (replicas.node[replica[connected]], replicas.pod[replica[connected]])
        callers = (caller[0][connected], caller[1][connected])
        return connected[self.link_faults.is_severed(at_s[connected], callers, ends)]

    def locate(self, batch: RequestBatch, outwards: int = 0) -> ProcessLocations:
        """Return the node and pod rows of each request's innermost visit, or of the one so many callers *outwards*."""
        if outwards == len(batch.stack):
            return batch.entry, outside_rows(batch.entry)
        step, replica = batch.stack[-1 - outwards]
        replicas = self.plan.stops[self.plan.routes[batch.route].stops[step]].endpoints.replicas
        return replicas.node[replica], replicas.pod[replica]
