"""Compute in closed form the share of each path's requests that NetworkPolicies make fail."""

import math
from collections.abc import Container, Iterator, Sequence
from dataclasses import dataclass, replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.controllers.workloads.endpoint_slice import EndpointSlice
from gxsim.kube.netpol.connections import get_network_policies
from gxsim.kube.state import ClusterState
from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.health import Health
from gxsim.traffic.capacity import CallTree, call_tree_factory
from gxsim.traffic.topology.denials import CallDenial, is_denial_certain
from gxsim.traffic.topology.link_faults import ProcessLocations, outside_rows
from gxsim.traffic.topology.routes import TrafficPlan, plan_traffic
from gxsim.util.kernels.choices import TIMEOUT
from gxsim.util.kernels.uptime import within

# Outcomes of a request. From FIRST_DENIAL on, each step has three more: a denied call, DNS lookup or dependency.
CONTINUES, HIT, OTHER_FAILURE, FIRST_DENIAL = range(4)
CALL, LOOKUP, DEPENDENCY = DENIAL_KINDS = range(3)
ROUNDING = 1e-9


@dataclass(frozen=True, slots=True, kw_only=True)
class DeniedHop:
    """The ``share`` of a path's requests that fails because of one ``denial``.

    ``certain`` is False if the call is only inferred, or if one of its ends or its DNS lookup is assumed.
    """

    share: float
    denial: CallDenial
    certain: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class DeniedPath:
    """The ``share`` (0 to 1) of requests on ``path`` that NetworkPolicies make fail, and the ``hops``, worst first.

    Calls whose denial depends on an address or node that the input lacks count as allowed.
    """

    path: str
    share: float
    hops: tuple[DeniedHop, ...] = ()


def find_denied_paths(state: ClusterState, model: Model, only: Container[str] | None = None) -> list[DeniedPath]:
    """Evaluate the NetworkPolicies in *state* for each path of *model* that has requests, in the Model's order.

    *model* needs populations and a station for each step, which ``request_model`` provides. Only ready pods get
    requests. *only* restricts the result to these path names. Raise ScenarioError if a path cannot be simulated.
    """
    paths = tuple(path if only is None or path.name in only else replace(path, share=0.0) for path in model.paths)
    if not (get_network_policies(state.cluster) and any(path.share > 0 for path in paths)):
        return [DeniedPath(path=path.name, share=0.0) for path in paths if path.share > 0]
    state = state.copy()
    EndpointSlice(state).reconcile(state, 0.0)
    timeline = Timeline(state)
    timeline.record(0.0)
    timeline.close(0.0)
    return list(_evaluate_routes(plan_traffic(replace(model, paths=paths), timeline, Health(timeline, model))))


def _evaluate_routes(plan: TrafficPlan) -> Iterator[DeniedPath]:
    """Yield, for each request path of *plan*, the share of requests denied, the denied calls and the calls at risk."""
    build_tree = call_tree_factory(plan, 0.0)
    for route_index, route in enumerate(plan.routes):
        stops, shares = [plan.stops[index] for index in route.stops], dict[tuple[CallDenial, bool], float]()
        if route.denials or any(stop.denied_dependencies for stop in stops):
            by_step = denied_shares_by_step(build_tree(route_index))
            for step, kind in np.argwhere(by_step > ROUNDING).tolist():
                listed = stops[step].denied_dependencies if kind == DEPENDENCY else route.denials[step].listed
                simulated = (denial for denial in listed if not denial.verdict.allowed)
                cause = next(
                    denial for denial in simulated if kind == DEPENDENCY or denial.is_lookup == (kind == LOOKUP)
                )
                key = cause, is_denial_certain(plan.model, route.path, route.steps[step], cause)
                shares[key] = shares.get(key, 0.0) + float(by_step[step, kind])
        hops = [
            DeniedHop(share=round(share, 9), denial=denial, certain=certain)
            for (denial, certain), share in shares.items()
        ]
        hops.sort(key=lambda hop: -hop.share)
        share = round(sum(shares.values(), 0.0), 9)
        yield DeniedPath(path=route.path.name, share=share, hops=tuple(hops))


def denied_shares_by_step(tree: CallTree) -> NDArray:
    """Return the (steps, denial kinds) share of the requests of *tree* that fails because of a NetworkPolicy.

    Callers retry as configured, and persistent connections are assumed to have settled on allowed pods. A user's retry
    counts as a new request.
    """
    nodes, shares = tree.entry_nodes()
    outcomes = shares @ _OutcomeProbabilities(tree).call_outcomes((nodes, outside_rows(nodes)), 0)
    return outcomes[FIRST_DENIAL:].reshape(-1, len(DENIAL_KINDS))


class _OutcomeProbabilities:
    """Outcome probabilities of a request on the route of *tree*, as (callers or replicas, outcomes) arrays."""

    def __init__(self, tree: CallTree):
        self.tree, self.route, self.stops, self.time_s = tree, tree.route, tree.stops, tree.conditions.time_s
        self.count = FIRST_DENIAL + len(DENIAL_KINDS) * len(self.stops)
        self.visit_outcomes: dict[int, NDArray] = {}
        for step in reversed(range(len(self.stops))):
            self.visit_outcomes[step] = self._compute_visit_outcomes(step)

    def call_outcomes(self, callers: ProcessLocations, step: int) -> NDArray:
        """Return the outcome probabilities of a call to *step* by each of *callers*, with retries and bypassing."""
        stop, station = self.stops[step], self.stops[step].station
        reached, outcomes = self._connection_outcomes(callers, step)
        outcomes += reached @ self.visit_outcomes[step]
        fails_here = np.isin(
            np.arange(self.count), [OTHER_FAILURE, *(_outcome_column(step, kind) for kind in DENIAL_KINDS)]
        )
        if station.retries and stop.edge is None:
            retried = np.arange(self.count) >= OTHER_FAILURE if station.retries.after_errors else fails_here
            outcomes = _apply_retries(
                outcomes, retried, self._tries_within_patience(1 + station.retries.attempts, step)
            )
        if step in self.route.bypassed:
            if self._tries_within_patience(2, step) == 1:
                fails_here[[_outcome_column(step, CALL), _outcome_column(step, LOOKUP)]] = False
            missed = outcomes[:, fails_here].sum(axis=1, keepdims=True)
            outcomes = outcomes * ~fails_here + missed * self._downstream_outcomes(callers, step)
        return outcomes

    def _connection_outcomes(self, callers: ProcessLocations, step: int) -> tuple[NDArray, NDArray]:
        """Return the (callers, replicas) probability of connecting to each pod, and the outcomes if that fails."""
        shares, outcomes = self.tree.shares(step, callers[0]), np.zeros((len(callers[0]), self.count))
        if denials := self.route.denials.get(step):
            calls, lookups = denials.at(callers, self.time_s)
            denied, allowed = (shares * calls).sum(axis=1), shares * ~calls
            always_denied = self._denied_after_retries(step, denied, (shares > 0).sum(axis=1))
            shares = allowed * ((1 - always_denied) / (1 - denied).clip(min=ROUNDING) * ~lookups)[:, None]
            outcomes[:, _outcome_column(step, CALL)] = always_denied * ~lookups
            outcomes[:, _outcome_column(step, LOOKUP)] = lookups
        outcomes[:, OTHER_FAILURE] = (1 - shares.sum(axis=1) - outcomes.sum(axis=1)).clip(min=0.0)
        return shares, outcomes

    def _denied_after_retries(self, step: int, denied: NDArray, pods: NDArray) -> NDArray:
        """Return the share of each caller's calls whose every try is denied, if the share *denied* of its *pods* is."""
        stop, upstream = self.stops[step], self.stops[step].station.upstream
        if upstream is not None:
            tries = (upstream.tries or int(pods.max(initial=1))) if TIMEOUT in upstream.next_upstream else 1
            if upstream.try_for_s:
                tries = min(tries, math.ceil(upstream.try_for_s / self.route.path.connect_timeout_s))
            tried = np.arange(self._tries_within_patience(tries, step))[:, None]  # an upstream tries each pod once
            return ((denied * pods - tried).clip(min=0.0) / (pods - tried).clip(min=1)).prod(axis=0)
        if stop.station.connections and stop.service and stop.service.session_affinity != "ClientIP":
            return np.where(denied > 1 - ROUNDING, denied, 0.0)
        return denied ** self._tries_within_patience(1 + self.route.path.retries, step)

    def _tries_within_patience(self, tries: int, step: int) -> int:
        """Return how many of *tries* start while the user is still waiting, if each earlier one times out."""
        path, retries = self.route.path, self.stops[step].station.retries
        wait_s = min(path.connect_timeout_s, (retries and retries.timeout_s) or math.inf)
        return tries if path.patience_s is None else min(tries, math.ceil(path.patience_s / wait_s))

    def _compute_visit_outcomes(self, step: int) -> NDArray:
        """Return the outcome probabilities of a call to each pod of *step*, including its downstream calls."""
        stop, replicas = self.stops[step], self.stops[step].endpoints.replicas
        outcomes = self._downstream_outcomes((replicas.node, replicas.pod), step)
        outcomes *= 1 - stop.station.hit_ratio
        outcomes[:, HIT] += stop.station.hit_ratio
        is_denied = any(denial.from_s <= self.time_s < denial.to_s for denial in stop.denied_dependencies)
        for replica, windows in stop.dependencies_up.items():
            if not within(np.array(self.time_s), windows):
                outcomes[replica] = np.arange(self.count) == (
                    _outcome_column(step, DEPENDENCY) if is_denied else OTHER_FAILURE
                )
        return outcomes

    def _downstream_outcomes(self, callers: ProcessLocations, parent: int) -> NDArray:
        """Return the outcome probabilities when *callers* make the calls of the step *parent* in sequence."""
        outcomes = np.zeros((len(callers[0]), self.count))
        outcomes[:, CONTINUES] = 1.0
        for members, required in self.route.list_stages(parent):
            calls = [self._outcomes_for_caller(callers, member) for member in members]
            after = calls[0] if len(calls) == 1 else _parallel_outcomes(calls, required)
            continuing, outcomes[:, CONTINUES] = outcomes[:, [CONTINUES]], 0.0
            outcomes += continuing * after
        return outcomes

    def _outcomes_for_caller(self, callers: ProcessLocations, step: int) -> NDArray:
        """Return the outcome probabilities of *step* as its *callers* see them, who may not call it or not wait."""
        call = self.route.calls[step]
        find_outcomes = self._downstream_outcomes if self.stops[step].is_pool else self.call_outcomes
        awaited_share = call.probability if call.awaited else 0.0
        outcomes = awaited_share * find_outcomes(callers, step)
        outcomes[:, CONTINUES] += 1 - awaited_share
        if call.bounds_hits:
            outcomes[:, CONTINUES] += outcomes[:, HIT]
            outcomes[:, HIT] = 0.0
        return outcomes


def _outcome_column(step: int, kind: int) -> int:
    """Return the column of the outcome arrays for a denial of this *kind* at *step*."""
    return FIRST_DENIAL + len(DENIAL_KINDS) * step + kind


def _apply_retries(outcomes: NDArray, retried: NDArray, tries: int) -> NDArray:
    """Return the probabilities of the final outcome after up to *tries* tries.

    The mask *retried* selects what is retried.
    """
    retry_probability = outcomes[:, retried].sum(axis=1, keepdims=True)
    return outcomes * np.where(
        retried, retry_probability ** (tries - 1), sum(retry_probability**before for before in range(tries))
    )


def _parallel_outcomes(calls: Sequence[NDArray], required: int) -> NDArray:
    """Combine the outcomes of parallel *calls*, of which *required* must succeed.

    Failures are shared among the calls.
    """
    successes = np.zeros((len(calls) + 1, len(calls[0])))  # row n: the probability of exactly n successes
    successes[0] = 1.0
    for call in calls:
        successes = successes * (1 - call[:, CONTINUES]) + np.roll(successes, 1, axis=0) * call[:, CONTINUES]
    outcomes = np.sum(calls, axis=0)
    outcomes[:, CONTINUES] = 0.0
    outcomes *= (successes[:required].sum(axis=0) / outcomes.sum(axis=1).clip(min=ROUNDING))[:, None]
    outcomes[:, CONTINUES] = successes[required:].sum(axis=0)
    return outcomes
