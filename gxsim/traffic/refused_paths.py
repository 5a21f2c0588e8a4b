"""Compute in closed form the share of each path's requests that NetworkPolicies make fail."""

import math
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.netpol.connections import policies_of
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.capacity import CallTree, call_trees
from gxsim.traffic.topology.denials import Denial, is_certain
from gxsim.traffic.topology.link_faults import Ends, outside
from gxsim.traffic.topology.routes import Plan, plan_traffic
from gxsim.util.kernels.upstream import TIMEOUT
from gxsim.util.kernels.uptime import within

# Outcomes of a request. From FIRST_DENIAL on, each step has three more: a denied call, DNS lookup or dependency.
GOES_ON, HIT, FAILS_ANYWAY, FIRST_REFUSAL = range(4)
CALL, LOOKUP, NEED = WAYS = range(3)
ROUNDING = 1e-9


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedHop:
    """The ``share`` of a path's requests that fails because of one ``denial``.

    ``certain`` is False if the call is only inferred, or if one of its ends or its DNS lookup is assumed.
    """

    share: float
    denial: Denial
    certain: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class RefusedPath:
    """The ``share`` (0 to 1) of requests on ``path`` that NetworkPolicies make fail, and the ``hops``, worst first.

    ``at_risk`` are calls that may be denied, depending on an address or node that the input lacks. They are not
    included in the share.
    """

    path: str
    share: float
    hops: tuple[RefusedHop, ...] = ()
    doubts: tuple[Denial, ...] = ()


def refused_shares(state: ClusterState, model: Model, only: Container[str] | None = None) -> list[RefusedPath]:
    """Evaluate the NetworkPolicies in *state* for each path of *model* that has requests, in the Model's order.

    *model* needs populations and a station for each step, which ``request_model`` provides. Only ready pods get
    requests. *only* restricts the result to these path names. Raise ScenarioError if a path cannot be simulated.
    """
    paths = tuple(path if only is None or path.name in only else replace(path, share=0.0) for path in model.paths)
    if not (policies_of(state.cluster) and any(path.share > 0 for path in paths)):
        return [RefusedPath(path=path.name, share=0.0) for path in paths if path.share > 0]
    state = state.copy()
    EndpointSlice(state).reconcile(state, 0.0)
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(0.0)
    return list(_refused_paths(plan_traffic(replace(model, paths=paths), timeline, Health(timeline, model))))


def _refused_paths(plan: Plan) -> Iterator[RefusedPath]:
    """Yield the denied share, the denied hops and the calls at risk for each route of *plan*."""
    build_tree = call_trees(plan, 0.0)
    for route_index, route in enumerate(plan.routes):
        stops, shares = [plan.stops[index] for index in route.stops], dict[tuple[Denial, bool], float]()
        if route.denials or any(stop.denied_needs for stop in stops):
            by_step = refused_by_step(build_tree(route_index))
            for step, kind in np.argwhere(by_step > ROUNDING).tolist():
                listed = stops[step].denied_needs if kind == NEED else route.denials[step].listed
                simulated = (denial for denial in listed if not denial.verdict.allowed)
                cause = next(denial for denial in simulated if kind == NEED or denial.is_lookup == (kind == LOOKUP))
                key = cause, is_certain(plan.model, route.path, route.steps[step], cause)
                shares[key] = shares.get(key, 0.0) + float(by_step[step, kind])
        hops = [
            RefusedHop(share=round(share, 9), denial=denial, certain=certain)
            for (denial, certain), share in shares.items()
        ]
        hops.sort(key=lambda hop: -hop.share)
        denials = (denial for hop_denials in route.denials.values() for denial in hop_denials.listed)
        at_risk = dict.fromkeys(denial for denial in denials if denial.verdict.allowed)
        share = round(sum(shares.values(), 0.0), 9)
        yield RefusedPath(path=route.path.name, share=share, hops=tuple(hops), doubts=tuple(at_risk))


def refused_by_step(tree: CallTree) -> NDArray:
    """Return the (steps, denial kinds) share of the requests of *tree* that fails because of a NetworkPolicy.

    Callers retry as configured, and persistent connections are assumed to have settled on allowed pods. A user's retry
    counts as a new request.
    """
    nodes, shares = tree.entry_nodes()
    outcomes = shares @ _Outcomes(tree).of_call((nodes, outside(nodes)), 0)
    return outcomes[FIRST_REFUSAL:].reshape(-1, len(WAYS))


class _Outcomes:
    """Outcome probabilities of a request on the route of *tree*, as (callers or replicas, outcomes) arrays."""

    def __init__(self, tree: CallTree):
        self.tree, self.route, self.stops, self.time_s = tree, tree.route, tree.stops, tree.situation.time_s
        self.count = FIRST_REFUSAL + len(WAYS) * len(self.stops)
        self.together = {step for group in self.route.groups.values() for step in range(group.first, group.past)}
        self.of_visits: dict[int, NDArray] = {}
        for step in reversed(range(len(self.stops))):
            self.of_visits[step] = self._of_visit(step)

    def of_call(self, callers: Ends, step: int) -> NDArray:
        """Return the outcome probabilities of a call to *step* by each of *callers*, with retries and bypassing."""
        stop, station = self.stops[step], self.stops[step].station
        reached, outcomes = self._of_connection(callers, step)
        outcomes += reached @ self.of_visits[step]
        fails_here = np.isin(np.arange(self.count), [FAILS_ANYWAY, *(_column(step, kind) for kind in WAYS)])
        if station.retries and stop.edge is None:
            retried = np.arange(self.count) >= FAILS_ANYWAY if station.retries.after_errors else fails_here
            outcomes = _repeated(outcomes, retried, self._in_time(1 + station.retries.attempts, step))
        if station.passed_over and step + 1 < len(self.stops) and step not in self.together:
            if self._in_time(2, step) == 1:
                fails_here[[_column(step, CALL), _column(step, LOOKUP)]] = False
            missed = outcomes[:, fails_here].sum(axis=1, keepdims=True)
            outcomes = outcomes * ~fails_here + missed * self._of_calls(callers, step)
        return outcomes

    def _of_connection(self, callers: Ends, step: int) -> tuple[NDArray, NDArray]:
        """Return the (callers, replicas) probability of connecting to each pod, and the outcomes if that fails."""
        shares, outcomes = self.tree.shares(step, callers[0]), np.zeros((len(callers[0]), self.count))
        if denials := self.route.denials.get(step):
            calls, lookups = denials.at(callers, self.time_s)
            denied, allowed = (shares * calls).sum(axis=1), shares * ~calls
            always_denied = self._denied_in_the_end(step, denied, (shares > 0).sum(axis=1))
            shares = allowed * ((1 - always_denied) / (1 - denied).clip(min=ROUNDING) * ~lookups)[:, None]
            outcomes[:, _column(step, CALL)], outcomes[:, _column(step, LOOKUP)] = always_denied * ~lookups, lookups
        outcomes[:, FAILS_ANYWAY] = (1 - shares.sum(axis=1) - outcomes.sum(axis=1)).clip(min=0.0)
        return shares, outcomes

    def _denied_in_the_end(self, step: int, denied: NDArray, pods: NDArray) -> NDArray:
        """Return the share of each caller's calls whose every try is denied, if the share *denied* of its *pods* is."""
        stop, upstream = self.stops[step], self.stops[step].station.upstream
        if upstream is not None:
            tries = (upstream.tries or int(pods.max(initial=1))) if TIMEOUT in upstream.next_upstream else 1
            if upstream.try_for_s:
                tries = min(tries, math.ceil(upstream.try_for_s / self.route.path.connect_timeout_s))
            tried = np.arange(self._in_time(tries, step))[:, None]  # an upstream tries each pod once
            return ((denied * pods - tried).clip(min=0.0) / (pods - tried).clip(min=1)).prod(axis=0)
        if stop.station.connections and stop.service and stop.service.session_affinity != "ClientIP":
            return np.where(denied > 1 - ROUNDING, denied, 0.0)
        return denied ** self._in_time(1 + self.route.path.retries, step)

    def _in_time(self, tries: int, step: int) -> int:
        """Return how many of *tries* start while the user is still waiting, if each earlier one times out."""
        path, retries = self.route.path, self.stops[step].station.retries
        wait_s = min(path.connect_timeout_s, (retries and retries.timeout_s) or math.inf)
        return tries if path.patience_s is None else min(tries, math.ceil(path.patience_s / wait_s))

    def _of_visit(self, step: int) -> NDArray:
        """Return the outcome probabilities of a visit to each replica of *step*, including its downstream calls."""
        stop, replicas = self.stops[step], self.stops[step].endpoints.replicas
        outcomes = self._of_calls((replicas.node, replicas.pod), step)
        if step + 1 < len(self.stops) and step not in self.together:
            outcomes *= 1 - stop.station.hit_ratio
            outcomes[:, HIT] += stop.station.hit_ratio
        is_denied = any(denial.from_s <= self.time_s < denial.to_s for denial in stop.denied_needs)
        for replica, windows in stop.needs_met.items():
            if not within(np.array(self.time_s), windows):
                outcomes[replica] = np.arange(self.count) == (_column(step, NEED) if is_denied else FAILS_ANYWAY)
        return outcomes

    def _of_calls(self, callers: Ends, parent: int) -> NDArray:
        """Return the outcome probabilities when *callers* make the calls of the step *parent* in sequence."""
        outcomes, past = np.zeros((len(callers[0]), self.count)), 0
        outcomes[:, GOES_ON] = 1.0
        for step in (step for step, caller in enumerate(self.route.callers) if caller == parent and step >= past):
            group = self.route.groups.get(step)
            past = step + 1 if group is None else group.past
            if self.stops[step].within:
                after = self._of_calls(callers, step)
            else:
                calls = [self.of_call(callers, member) for member in range(step, past)]
                after = calls[0] if group is None else _of_group(calls, group.enough)
            continuing, outcomes[:, GOES_ON] = outcomes[:, [GOES_ON]], 0.0
            outcomes += continuing * after
        return outcomes


def _column(step: int, kind: int) -> int:
    return FIRST_REFUSAL + len(WAYS) * step + kind


def _repeated(outcomes: NDArray, retried: NDArray, tries: int) -> NDArray:
    """Return the probabilities of the final outcome after up to *tries* tries.

    The mask *retried* selects what is retried.
    """
    retry_probability = outcomes[:, retried].sum(axis=1, keepdims=True)
    return outcomes * np.where(
        retried, retry_probability ** (tries - 1), sum(retry_probability**before for before in range(tries))
    )


def _of_group(calls: Sequence[NDArray], required: int) -> NDArray:
    """Combine the outcomes of parallel *calls*, of which *required* must succeed.

    Failures are shared among the calls.
    """
    successes = np.zeros((len(calls) + 1, len(calls[0])))  # row n: the probability of exactly n successes
    successes[0] = 1.0
    for call in calls:
        successes = successes * (1 - call[:, GOES_ON]) + np.roll(successes, 1, axis=0) * call[:, GOES_ON]
    outcomes = np.sum(calls, axis=0)
    outcomes[:, GOES_ON] = 0.0
    outcomes *= (successes[:required].sum(axis=0) / outcomes.sum(axis=1).clip(min=ROUNDING))[:, None]
    outcomes[:, GOES_ON] = successes[required:].sum(axis=0)
    return outcomes
