"""Which calls of one hop network policies refuse over a run: by calling pod and called pod, and the lookups before.

Only what is refused for certain is played; what may be is listed.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.connections import Policies, Verdict
from gxsim.kube.netpol.peers import USUAL_DNS, End, outside
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.selection import members_of
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.network_policy import INGRESS
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.build import asks_cluster_dns
from gxsim.simulation.dependencies.entry_points import EXPOSED
from gxsim.simulation.dependencies.graph import DNS, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import unconnected
from gxsim.simulation.dependencies.name_servers import (
    NODE_CACHE,
    NODE_CACHE_ADDRESS,
    OPENSHIFT_DNS,
    OPENSHIFT_LOOKUP,
)
from gxsim.simulation.dependencies.paths import is_known_to_look_up
from gxsim.simulation.dependencies.refusals import LOOKUP, Period, Port, lookup_ports, ports_of
from gxsim.simulation.dependencies.states import FAILS, WORKS, Steps
from gxsim.traffic.topology.endpoints import Replicas, service_endpoints
from gxsim.traffic.topology.kube_proxy import LOCAL
from gxsim.traffic.topology.link_faults import Ends
from gxsim.util.units import listed

Mask = NDArray[np.bool_]
EACH_CALL, EACH_CONNECTION = "each call", "each connection"  # what begins with a name lookup
USERS = "users"


@dataclass(frozen=True, slots=True, kw_only=True)
class Hop:
    """The step ``caller`` calls the ``replicas`` of a ``service``; ``lookups`` is what begins with one, if anything.

    ``callers`` are the replicas of that step, and of those that stand in for it; none where users call.
    ``calling`` are the Services of these steps.
    """

    caller: str
    callers: tuple[Replicas, ...]
    service: Service
    replicas: Replicas
    lookups: str = ""
    calling: tuple[Service, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class Denial:
    """From ``from_s`` to ``to_s`` calls of ``caller`` to the Service ``step``, or their lookups, get a ``verdict``.

    Where that is ``allowed`` they only may be refused, and are not played so. ``is_assumed`` says that the input
    lacks one of the two ends: who calls a cluster IP, or the pods of DNS.
    """

    caller: str
    step: str
    port: Port
    is_lookup: bool
    is_assumed: bool
    from_s: float
    to_s: float
    verdict: Verdict


@dataclass(frozen=True, slots=True, kw_only=True)
class Lives:
    """(processes,) the ``node`` and the ``pod`` of each, and from when to when it answers."""

    node: NDArray
    pod: NDArray
    begin_s: NDArray
    end_s: NDArray

    def at(self, time_s: float) -> Mask:
        return (self.begin_s <= time_s) & (time_s < self.end_s)


@dataclass(frozen=True, slots=True, kw_only=True)
class Denials:
    """The ``calls`` (epochs, callers, replicas) and ``lookups`` (epochs, callers) refused from each of ``times_s`` on.

    ``rows`` has the place among the ``callers`` of each of so many ``nodes``, and after these of each pod.
    ``selected`` is like ``calls``, and False for a pair of which a Service has one pod only at other times.
    """

    times_s: NDArray
    calls: Mask
    selected: Mask
    lookups: Mask
    callers: Lives
    replicas: Lives
    nodes: int
    rows: NDArray
    listed: tuple[Denial, ...]

    def at(self, callers: Ends, time_s: float) -> tuple[Mask, Mask]:
        """Which calls (callers, replicas) of some *callers* are refused at *time_s*, and which lookups (callers,)."""
        where = self.epochs(time_s), self._row(callers)
        return self.calls[where], self.lookups[where]

    def of_calls(self, callers: Ends, replica: NDArray, at_s: NDArray) -> Mask:
        """(calls,) those that have found a *replica*, and are refused."""
        if not self.calls.size:
            return np.zeros(len(replica), bool)
        return (replica >= 0) & self.calls[self.epochs(at_s), self._row(callers), replica.clip(min=0)]

    def of_lookups(self, callers: Ends, at_s: NDArray) -> Mask:
        """(calls,) those whose lookup is refused."""
        return self.lookups[self.epochs(at_s), self._row(callers)]

    def epochs(self, times_s: NDArray | float) -> NDArray:
        """(times,) the place of each in ``times_s``."""
        return np.asarray(np.searchsorted(self.times_s, times_s, side="right") - 1)

    def is_worse(self, times_s: NDArray) -> Mask:
        """(times,) whether a greater share of the pairs of pods is refused than under the mildest policies."""
        mildest = min((share for share in map(self.share, self.times_s.tolist()) if share is not None), default=0.0)
        return np.array([(self.share(time_s) or 0.0) > mildest for time_s in times_s.tolist()])

    def share(self, time_s: float) -> float | None:
        """The share of the pairs of pods that answer at *time_s* which is refused; None where there is no pair."""
        epoch, callers = self.epochs(time_s), self.callers.at(time_s)
        pairs = np.outer(callers, self.replicas.at(time_s)) & self.selected[epoch]
        calls = (self.calls[epoch] | self.lookups[epoch][:, None])[pairs]
        return float(calls.mean()) if calls.size else None

    def _row(self, callers: Ends) -> NDArray:
        return self.rows[_keys(*callers, self.nodes)]


def denials_of(health: Health, hop: Hop) -> Denials | None:
    """What the policies of the run of *health* refuse of *hop*, or may; None where they never do."""
    judge = _Judge(health, hop)
    calls, denials = judge.calls()
    lookup_times_s, lookups, of_lookups = judge.lookups()
    if not denials and not of_lookups:
        return None
    times_s = np.union1d(judge.times_s, lookup_times_s)
    periods = np.searchsorted(judge.times_s, times_s, side="right") - 1
    calls, selected = calls[periods], judge.selected[periods]
    lookups = lookups[np.searchsorted(lookup_times_s, times_s, side="right") - 1]
    differ = (calls[1:] != calls[:-1]) | (selected[1:] != selected[:-1])
    is_new = np.append(True, differ.any(axis=(1, 2)) | (lookups[1:] != lookups[:-1]).any(axis=1))
    callers, nodes = judge.callers, len(health.timeline.node_names)
    rows = np.zeros(nodes + int(callers.pod.max(initial=0)) + 1, np.int64)
    rows[_keys(callers.node, callers.pod, nodes)] = np.arange(len(callers.pod))
    return Denials(
        times_s=times_s[is_new],
        calls=calls[is_new],
        selected=selected[is_new],
        lookups=lookups[is_new],
        callers=callers,
        replicas=judge.replicas,
        nodes=nodes,
        rows=rows,
        listed=_joined([*of_lookups, *denials]),
    )


def denied_by_node(hops: Sequence[Denials], time_s: float) -> Mask:
    """(nodes, replicas) True where a caller on a node, on one of the *hops* to a step, is refused at *time_s*."""
    denied = np.zeros((hops[0].nodes, hops[0].calls.shape[2]), bool)
    for denials in hops:
        stays = denials.callers.end_s > time_s
        np.logical_or.at(denied, denials.callers.node[stays], denials.calls[denials.epochs(time_s), stays])
    return denied


def is_certain(model: Model, path: Path, step: str, denial: Denial) -> bool:
    """Whether requests of *path* are known to make the call that *denial* refuses at *step*, or below it."""
    station = model.station_of(step)
    if step in path.inferred or denial.verdict.allowed:
        return False
    if denial.is_lookup:
        is_asked = denial.from_s == 0 or is_known_to_look_up(model, path, step)
        return is_asked and not denial.is_assumed
    return not (denial.is_assumed and station is not None and station.assumed)


def _has_no_rule(verdict: Verdict) -> bool:
    """Whether the policies that refuse have no rule for that side, so that it is all one who is at the other end."""
    return not any(policy.rules(verdict.side) for policy in verdict.policies)


def _of_unknown_caller(verdict: Verdict) -> Verdict:
    """In place of the *verdict* on a host outside, where policies admit only some and the input names no caller."""
    titles = listed([policy.title for policy in verdict.policies], 2)
    why = f"the route to the cluster IP is unknown, and only some callers pass {titles}"
    return replace(verdict, allowed=True, is_certain=False, clause=(why,))


def _keys(node: NDArray, pod: NDArray, nodes: int) -> NDArray:
    return np.where(pod == OUTSIDE, node, nodes + pod)


def _joined(denials: Sequence[Denial]) -> tuple[Denial, ...]:
    """*denials* by their begin, with one for those that overlap or follow each other for the same reason."""
    joined, last = list[Denial](), dict[object, int]()
    for one in sorted(denials, key=lambda one: (one.from_s, not one.is_lookup)):
        key = one.is_lookup, one.port, one.verdict.why
        if key in last and (before := joined[last[key]]).to_s >= one.from_s:
            joined[last[key]] = replace(before, to_s=max(before.to_s, one.to_s))
        else:
            last[key] = len(joined)
            joined.append(one)
    return tuple(joined)


def _lives(replicas: Sequence[Replicas], nodes: int) -> Lives:
    """Each pod or host of *replicas* once, from its first begin to its last end; without any, every node for ever."""
    if not replicas:
        return Lives(
            node=np.arange(nodes), pod=np.full(nodes, OUTSIDE), begin_s=np.zeros(nodes), end_s=np.full(nodes, np.inf)
        )
    node, pod, begin_s, end_s = (
        np.concatenate([getattr(one, name) for one in replicas]) for name in ("node", "pod", "begin_s", "end_s")
    )
    _, first, place = np.unique(_keys(node, pod, nodes), return_index=True, return_inverse=True)
    lives = Lives(node=node[first], pod=pod[first], begin_s=begin_s[first], end_s=end_s[first])
    np.minimum.at(lives.begin_s, place, begin_s)
    np.maximum.at(lives.end_s, place, end_s)
    return lives


class _Judge:
    """The verdicts on the pairs of pods of one *hop*, in each period of the policies, which begin at ``times_s``."""

    def __init__(self, health: Health, hop: Hop):
        self.health, self.hop, self.refusals, self.state = health, hop, health.refusals, health.timeline.state
        self.times_s = np.append(0.0, self.refusals.change_times_s)
        self.callers, own = _lives(hop.callers, len(self.state.nodes)), hop.replicas
        self.replicas = Lives(node=own.node, pod=own.pod, begin_s=own.begin_s, end_s=own.end_s)
        self.is_caller_unknown = not hop.callers and hop.service.type not in EXPOSED
        self._calling = self._selected(hop.calling, self.callers.pod, self.times_s)
        self._called = self._selected([hop.service], self.replicas.pod, self.times_s)
        self.selected = self._calling[:, :, None] & self._called[:, None]

    def calls(self) -> tuple[Mask, list[Denial]]:
        """(periods, callers, replicas) the calls that are refused, and why."""
        targets = [self.refusals.end_of(pod) for pod in self.replicas.pod.tolist()]
        ports = [self._ports(self.refusals.periods[0], target) for target in targets]
        refused, denials = list[Mask](), list[Denial]()
        for period, called, selected in zip(self.refusals.periods, self._called, self.selected, strict=True):
            from_s, to_s, policies, _ = period
            for column in np.flatnonzero(called).tolist():  # calls that still go to a former pod go to its former port
                ports[column] = self._ports(period, targets[column])
            closed, doubted = _closed(policies, self._sources, targets, ports)
            if self.is_caller_unknown:
                shut = [not any(one.rules(INGRESS) for one in policies.selecting(end, INGRESS)) for end in targets]
                closed &= np.array(shut, bool)
            refused.append(closed)
            begins_s = np.maximum.outer(self.callers.begin_s, self.replicas.begin_s).clip(min=from_s)
            ends_s = np.minimum.outer(self.callers.end_s, self.replicas.end_s).clip(max=to_s)
            alike, meet = self._alike(policies, targets), selected & (begins_s < ends_s)
            for pairs in (closed & meet, doubted & ~closed & meet):
                for kind in np.unique(alike[pairs]).tolist():
                    own = pairs & (alike == kind)
                    row, column = np.argwhere(own)[0].tolist()
                    port, verdict = _verdict(policies, self._sources[row], targets[column], ports[column])
                    if self.is_caller_unknown and not closed[row, column]:
                        verdict = _of_unknown_caller(verdict)
                    span_s = float(begins_s[own].min()), float(ends_s[own].max())
                    denials.append(self._denial(port, verdict, span_s, is_assumed=self.is_caller_unknown))
        return np.array(refused), denials

    def lookups(self) -> tuple[NDArray, Mask, list[Denial]]:
        """Times from 0 on; from each, (times, callers) which need a lookup and reach no name server; and why."""
        pods, state = self.callers.pod.tolist(), self.state
        asking = [p != OUTSIDE and asks_cluster_dns(state.templates[state.pod_template[p]]) for p in pods]
        if not self.hop.lookups or not any(asking):
            return self.times_s[:1], np.zeros((1, len(pods)), bool), []
        times_s, cut, doubted = self._cut_from_dns()
        played, denials = list[Steps](), list[Denial]()
        for row, pod in enumerate(pods):
            for own in (cut, doubted & ~cut):
                steps = self._unresolved(pod, Steps.of(times_s, np.where(own[:, row] & asking[row], FAILS, WORKS)))
                denials += self._lookup_denials(row, steps)
                played += [steps] if own is cut else []
        times_s = np.unique(np.concatenate([[0.0], *(one.times_s for one in played)]))
        return times_s, np.array([one.at(times_s) == FAILS for one in played]).T, denials

    def _cut_from_dns(self) -> tuple[NDArray, Mask, Mask]:
        """Times from 0 on; from each, (times, callers) which are kept from all name servers, and which may be."""
        servers, lives, _ = self._name_servers
        times_s = np.unique(np.concatenate([self.times_s, lives.begin_s, lives.end_s[np.isfinite(lives.end_s)]]))
        periods = self.refusals.periods
        closed = np.array([_closed(one.policies, self._sources, servers, self._lookup_ports(one)) for one in periods])
        there = self._answering_lookups(times_s)
        there[~there.any(axis=1)] = True
        period = np.searchsorted(self.times_s, times_s, side="right") - 1
        cut = np.logical_and.reduce(closed[period] | ~there[:, None, None], axis=3)
        return times_s, cut[:, 0], cut[:, 1]

    def _lookup_denials(self, row: int, steps: Steps) -> Iterator[Denial]:
        """The verdict for each time in which the caller in *row* answers, and *steps* say that its lookups fail."""
        servers = self._name_servers[0]
        times_s = np.union1d(steps.times_s, self.times_s)
        fails = (steps.at(times_s) == FAILS) & self._calling[np.searchsorted(self.times_s, times_s, "right") - 1, row]
        begins_s = times_s.clip(min=self.callers.begin_s[row])
        ends_s = np.append(times_s[1:], np.inf).clip(max=self.callers.end_s[row])
        for place in np.flatnonzero(fails & (begins_s < ends_s)).tolist():
            span_s = float(begins_s[place]), float(ends_s[place])
            period = self.refusals.period_at(span_s[0])
            policies, ports = period.policies, self._lookup_ports(period)
            there = np.flatnonzero(self._answering_lookups(begins_s[place : place + 1])).tolist() or [0]
            verdicts = (_verdict(policies, self._sources[row], servers[one], ports[one]) for one in there)
            port, verdict = max(verdicts, key=lambda one: one[1].allowed)
            is_assumed = servers[0] is USUAL_DNS and not _has_no_rule(verdict)
            if is_assumed:
                verdict = replace(verdict, clause=(*verdict.clause, ", assuming the standard DNS pods"))
            yield self._denial(port, verdict, span_s, is_assumed=is_assumed, is_lookup=True)

    def _unresolved(self, pod: int, dns: Steps) -> Steps:
        """It fails while *pod* needs a lookup that *dns* refuses; what is refused from 0 on has never been answered."""
        if self.hop.lookups == EACH_CALL or not dns.states.any():
            return dns
        gaps = unconnected(self.health.own, self.health.model, pod=pod, step=self.hop.service.key, dns=dns)
        times_s = np.union1d(dns.times_s, gaps.times_s)
        return Steps.of(times_s, np.maximum(gaps.at(times_s), np.minimum.accumulate(dns.at(times_s))))

    @cached_property
    def _name_servers(self) -> tuple[list[End], Lives, list[Service]]:
        """The pods that answer lookups and after them the caches on nodes, when each does, and their Service if any."""
        servers, pods, spans_s, found = [USUAL_DNS, OPENSHIFT_DNS], [OUTSIDE] * 2, [(0.0, np.inf)] * 2, []
        services = (self.health.own.services.get(need.target.key) for need in self.health.graph.needs(DNS))
        for service in filter(None, services):
            own = service_endpoints(self.health.timeline, service).replicas
            if len(own.pod):
                pods, found = own.pod.tolist(), [service]
                servers = [self.refusals.end_of(pod) for pod in pods]
                spans_s = list(zip(own.begin_s.tolist(), own.end_s.tolist(), strict=True))
        if any(template.labels.get("k8s-app") == NODE_CACHE for template in self.state.templates):
            servers, pods = [*servers, outside(NODE_CACHE_ADDRESS)], [*pods, OUTSIDE]
            spans_s.append((0.0, np.inf))
        nowhere, (begin_s, end_s) = np.full(len(servers), OUTSIDE), np.array(spans_s).T
        return servers, Lives(node=nowhere, pod=np.array(pods), begin_s=begin_s, end_s=end_s), found

    def _answering_lookups(self, times_s: NDArray) -> Mask:
        """(times, name servers) True for those that are asked and answer."""
        _, lives, services = self._name_servers
        return np.array([lives.at(time_s) for time_s in times_s.tolist()]) & self._selected(
            services, lives.pod, times_s
        )

    def _lookup_ports(self, period: Period) -> list[list[Port]]:
        """The ports at which each name server answers in *period*."""
        servers, lives, services = self._name_servers
        ports = [[OPENSHIFT_LOOKUP if server is OPENSHIFT_DNS else LOOKUP] for server in servers]
        for service in map(period.version_of, services):
            for place in np.flatnonzero(lives.pod != OUTSIDE).tolist():
                ports[place] = lookup_ports(service, servers[place]) or ports[place]
        return ports

    def _selected(self, services: Sequence[Service], pods: NDArray, times_s: NDArray) -> Mask:
        """(times, pods) False for those of *pods* that *services* have only at other times."""
        now, ever = np.zeros((len(times_s), len(pods)), bool), np.zeros(len(pods), bool)
        for members in (members_of(self.state, service) for service in services):
            own = members.pods[:, pods] & (pods != OUTSIDE)
            now, ever = now | own[members.period(times_s)], ever | own.any(axis=0)
        return now | ~ever

    @cached_property
    def _sources(self) -> list[End]:
        """The callers as the called pods see them: kube-proxy gives users the address of a node ("Using Source IP")."""
        if self.is_caller_unknown or (not self.hop.callers and self.hop.service.external_traffic_policy == LOCAL):
            return [outside()] * len(self.callers.pod)
        return list(map(self.refusals.end_of, self.callers.pod.tolist(), self.callers.node.tolist()))

    @cached_property
    def _service_ports(self) -> list[int]:
        """The ports of the Service that the settings of the callers name; 0 where they name none."""
        graph, called = self.health.graph, service_vertex(self.hop.service.key)
        workloads = {self.health.own.pod_workloads[pod] for pod in self.callers.pod.tolist() if pod != OUTSIDE}
        needs = (need for workload in workloads for need in graph.needs(workload) if need.target == called)
        return sorted({need.port for need in needs if need.port}) or [0]

    def _ports(self, period: Period, target: End) -> list[Port]:
        """The ports of *target* at which the call may arrive in *period*: it is refused if all are."""
        service = period.version_of(self.hop.service)
        ports = (port for own in self._service_ports for port in ports_of(service, target, own))
        return list(dict.fromkeys(ports))

    def _alike(self, policies: Policies, targets: Sequence[End]) -> NDArray:
        """(callers, replicas) one number for the pairs that *policies* do not tell apart."""
        rows, columns = (np.asarray(policies.population(ends).rows) for ends in (self._sources, targets))
        return np.add.outer(rows * len(targets), columns)

    def _denial(
        self, port: Port, verdict: Verdict, span_s: tuple[float, float], *, is_assumed: bool, is_lookup: bool = False
    ) -> Denial:
        return Denial(
            caller=self.hop.caller or USERS,
            step=self.hop.service.key,
            port=port,
            is_lookup=is_lookup,
            is_assumed=is_assumed,
            from_s=span_s[0],
            to_s=span_s[1],
            verdict=verdict,
        )


def _closed(
    policies: Policies, sources: Sequence[End], targets: Sequence[End], ports: Sequence[Sequence[Port]]
) -> tuple[Mask, Mask]:
    """(sources, targets) where all the *ports* of each target are refused for certain, and where they all may be."""
    closed = np.full((2, len(sources), len(targets)), bool(policies))
    for port, columns in _by_port(ports) if closed.any() else ():
        for own, certain in zip(closed, (False, True), strict=True):
            own[:, columns] &= ~policies.matrix(sources, [targets[one] for one in columns], *port, certain=certain)
    return closed[0], closed[1]


def _by_port(ports: Sequence[Sequence[Port]]) -> Iterator[tuple[Port, list[int]]]:
    for port in dict.fromkeys(port for own in ports for port in own):
        yield port, [column for column, own in enumerate(ports) if port in own]


def _verdict(policies: Policies, source: End, target: End, ports: Sequence[Port]) -> tuple[Port, Verdict]:
    """The first of *ports* with the mildest verdict."""
    return max(((port, policies.verdict(source, target, *port)) for port in ports), key=lambda one: one[1].allowed)
