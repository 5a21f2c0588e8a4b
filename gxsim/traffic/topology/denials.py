"""Evaluate NetworkPolicies for one hop of a request path over a run: per pair of pods, and for DNS lookups.

Only certain denials are simulated. Those that depend on an address that the input lacks are listed but treated as
allowed. Denied packets are dropped, so the caller waits for its connect timeout.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property, partial
from itertools import chain

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.connections import ConnectionVerdict, NetworkPolicies
from gxsim.kube.netpol.peers import DEFAULT_DNS_PEER, NetworkPeer, external_peer
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.selection import service_membership
from gxsim.model.k8s.cluster import Service
from gxsim.model.k8s.network_policy import INGRESS
from gxsim.model.spec.model import Model
from gxsim.model.spec.request_paths import Path
from gxsim.simulation.dependencies.build import uses_cluster_dns
from gxsim.simulation.dependencies.graph import DNS, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.keepalive import disconnected_state
from gxsim.simulation.dependencies.name_servers import (
    NODE_CACHE,
    NODE_CACHE_ADDRESS,
    OPENSHIFT_DNS,
    OPENSHIFT_LOOKUP,
)
from gxsim.simulation.dependencies.paths import is_lookup_certain
from gxsim.simulation.dependencies.policy_denials import LOOKUP, PolicyPeriod, Port, lookup_ports, target_ports
from gxsim.simulation.dependencies.propagation import FAILS, WORKS, StateSeries
from gxsim.simulation.dependencies.proxies import EXPOSED
from gxsim.traffic.topology.endpoints import ProcessLifetimes, ReplicaLifetimes, service_replicas
from gxsim.traffic.topology.kube_proxy import LOCAL
from gxsim.traffic.topology.link_faults import ProcessLocations
from gxsim.util.units import listed

Mask = NDArray[np.bool_]
EACH_CALL, EACH_CONNECTION = "each call", "each connection"  # how often a caller needs a DNS lookup
USERS = "users"


@dataclass(frozen=True, slots=True, kw_only=True)
class ServiceHop:
    """The calls from the step ``caller`` to the ``replicas`` of a ``service``.

    ``callers`` are the replicas of the calling step and of the steps that make the call when it is bypassed, and
    ``caller_services`` are their Services. Both are empty if users call. ``lookups`` is ``EACH_CALL``,
    ``EACH_CONNECTION``, or empty if no DNS lookup is needed.
    """

    caller: str
    callers: tuple[ReplicaLifetimes, ...]
    service: Service
    replicas: ReplicaLifetimes
    lookups: str = ""
    caller_services: tuple[Service, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True, eq=False)
class CallDenial:
    """The ``verdict`` on calls from ``caller`` to the Service ``step``, or on their DNS lookups, during an interval.

    If the verdict is ``allowed``, the calls are only at risk and are simulated as allowed. ``is_assumed`` means that
    the input lacks one end of the connection: the caller of a cluster IP, or the DNS pods.
    """

    caller: str
    step: str
    port: Port
    is_lookup: bool = False
    is_assumed: bool
    from_s: float
    to_s: float
    verdict: ConnectionVerdict


@dataclass(frozen=True, slots=True, kw_only=True)
class HopDenials:
    """The calls and DNS lookups between two steps of a request path that NetworkPolicies deny.

    ``calls`` is (periods, callers, called pods) and ``lookups`` is (periods, callers). The periods start at
    ``times_s``. ``rows`` maps a node row, or ``nodes`` plus a pod row, to its position in ``callers``. ``selected`` has
    the shape of ``calls`` and is False where a Service selects one of the two pods only at other times. ``listed``
    holds the reasons.
    """

    times_s: NDArray
    calls: Mask
    selected: Mask
    lookups: Mask
    callers: ProcessLifetimes
    replicas: ProcessLifetimes
    nodes: int
    rows: NDArray
    listed: tuple[CallDenial, ...]

    def at(self, callers: ProcessLocations, time_s: float) -> tuple[Mask, Mask]:
        """Return the masks of denied calls (callers, called pods) and denied DNS lookups (callers,) at *time_s*.

        *callers* holds the node rows and pod rows of the calling processes.
        """
        where = self.epochs(time_s), self._caller_rows(callers)
        return self.calls[where], self.lookups[where]

    def is_call_denied(self, callers: ProcessLocations, replica: NDArray, at_s: NDArray) -> Mask:
        """Return a mask of the calls from *callers* at the times *at_s* that a NetworkPolicy denies.

        *replica* is the index of each called pod. A call that found no pod has a negative index and is not denied.
        """
        if not self.calls.size:
            return np.zeros(len(replica), bool)
        return (replica >= 0) & self.calls[self.epochs(at_s), self._caller_rows(callers), replica.clip(min=0)]

    def is_lookup_denied(self, callers: ProcessLocations, at_s: NDArray) -> Mask:
        """Return a (calls,) mask of the calls whose DNS lookup at *at_s* is denied."""
        return self.lookups[self.epochs(at_s), self._caller_rows(callers)]

    def epochs(self, times_s: NDArray | float) -> NDArray:
        """Return the index of the period of unchanged denials that contains each of *times_s*."""
        return np.asarray(np.searchsorted(self.times_s, times_s, side="right") - 1)

    def exceeds_baseline(self, times_s: NDArray) -> Mask:
        """Return a mask of the *times_s* at which a larger share of pod pairs is denied than at the best time."""
        mildest = min(
            (share for share in map(self.denied_share, self.times_s.tolist()) if share is not None), default=0.0
        )
        return np.array([(self.denied_share(time_s) or 0.0) > mildest for time_s in times_s.tolist()])

    def denied_share(self, time_s: float) -> float | None:
        """Return the share of running (caller, called pod) pairs that is denied at *time_s*, or None without a pair."""
        epoch, callers = self.epochs(time_s), self.callers.is_alive(time_s)
        pairs = np.outer(callers, self.replicas.is_alive(time_s)) & self.selected[epoch]
        calls = (self.calls[epoch] | self.lookups[epoch][:, None])[pairs]
        return float(calls.mean()) if calls.size else None

    def _caller_rows(self, callers: ProcessLocations) -> NDArray:
        return self.rows[_process_keys(*callers, self.nodes)]


def evaluate_hop(health: Health, hop: ServiceHop) -> HopDenials | None:
    """Evaluate the NetworkPolicies of a run for *hop*, the calls from one step of a request path to a Service.

    Return None if they never deny these calls or put them at risk.
    """
    evaluator = _HopEvaluator(health, hop)
    calls, denials = evaluator.denied_calls()
    lookup_times_s, lookups, lookup_denials = evaluator.denied_lookups()
    if not denials and not lookup_denials:
        return None
    times_s = np.union1d(evaluator.times_s, lookup_times_s)
    periods = np.searchsorted(evaluator.times_s, times_s, side="right") - 1
    calls, selected = calls[periods], evaluator.selected[periods]
    lookups = lookups[np.searchsorted(lookup_times_s, times_s, side="right") - 1]
    differ = (calls[1:] != calls[:-1]) | (selected[1:] != selected[:-1])
    is_new = np.append(True, differ.any(axis=(1, 2)) | (lookups[1:] != lookups[:-1]).any(axis=1))
    callers, nodes = evaluator.callers, len(health.timeline.node_names)
    rows = np.zeros(nodes + int(callers.pod.max(initial=0)) + 1, np.int64)
    rows[_process_keys(callers.node, callers.pod, nodes)] = np.arange(len(callers.pod))
    return HopDenials(
        times_s=times_s[is_new],
        calls=calls[is_new],
        selected=selected[is_new],
        lookups=lookups[is_new],
        callers=callers,
        replicas=evaluator.replicas,
        nodes=nodes,
        rows=rows,
        listed=_merge_denials([*lookup_denials, *denials]),
    )


def denied_by_node(hops: Sequence[HopDenials], time_s: float) -> Mask:
    """Return a (nodes, called pods) mask that is True where any caller on the node is denied at *time_s*.

    All *hops* must describe calls to the same Service. Callers that have already ended are ignored.
    """
    denied = np.zeros((hops[0].nodes, hops[0].calls.shape[2]), bool)
    for denials in hops:
        stays = denials.callers.end_s > time_s
        np.logical_or.at(denied, denials.callers.node[stays], denials.calls[denials.epochs(time_s), stays])
    return denied


def is_denial_certain(model: Model, path: Path, step: str, denial: CallDenial) -> bool:
    """Return True if requests of *path* are known to make the call that *denial* blocks, at or after *step*."""
    station = model.find_station(step)
    if step in path.inferred or denial.verdict.allowed:
        return False
    if denial.is_lookup:
        needs_lookup = denial.from_s == 0 or is_lookup_certain(model, path, step)
        return needs_lookup and not denial.is_assumed
    return not (denial.is_assumed and station is not None and station.assumed)


def _denies_all_peers(verdict: ConnectionVerdict) -> bool:
    """Return True if the denying policies have no rule in that direction, so that the other end is irrelevant."""
    return not any(policy.rules(verdict.side) for policy in verdict.policies)


def _verdict_for_unknown_caller(verdict: ConnectionVerdict) -> ConnectionVerdict:
    """Turn the *verdict* on an external host into an uncertain one, for policies that admit only some callers."""
    titles = listed([policy.title for policy in verdict.policies], 2)
    why = f"the route to the cluster IP is unknown, and only some callers pass {titles}"
    return replace(verdict, allowed=True, is_certain=False, clause=(why,))


def _process_keys(node: NDArray, pod: NDArray, node_count: int) -> NDArray:
    """Return a unique key per process: its node row if it runs on the host, else *node_count* plus its pod row."""
    return np.where(pod == OUTSIDE, node, node_count + pod)


def _merge_denials(denials: Sequence[CallDenial]) -> tuple[CallDenial, ...]:
    """Sort *denials* by start time, and merge those that have the same reason and overlap or touch."""
    merged, last = list[CallDenial](), dict[object, int]()
    for denial in sorted(denials, key=lambda denial: (denial.from_s, not denial.is_lookup)):
        key = denial.is_lookup, denial.port, denial.verdict.why
        if key in last and (previous := merged[last[key]]).to_s >= denial.from_s:
            merged[last[key]] = replace(previous, to_s=max(previous.to_s, denial.to_s))
        else:
            last[key] = len(merged)
            merged.append(denial)
    return tuple(merged)


def _merge_lifetimes(replicas: Sequence[ReplicaLifetimes], node_count: int) -> ProcessLifetimes:
    """Merge the running intervals *replicas* into one lifetime per pod or host, from its first start to its last end.

    Without *replicas*, users are the callers: return one unending process per node.
    """
    if not replicas:
        return ProcessLifetimes(
            node=np.arange(node_count),
            pod=np.full(node_count, OUTSIDE),
            begin_s=np.zeros(node_count),
            end_s=np.full(node_count, np.inf),
        )
    node, pod, begin_s, end_s = (
        np.concatenate([getattr(lifetimes, name) for lifetimes in replicas])
        for name in ("node", "pod", "begin_s", "end_s")
    )
    _, first, position = np.unique(_process_keys(node, pod, node_count), return_index=True, return_inverse=True)
    merged = ProcessLifetimes(node=node[first], pod=pod[first], begin_s=begin_s[first], end_s=end_s[first])
    np.minimum.at(merged.begin_s, position, begin_s)
    np.maximum.at(merged.end_s, position, end_s)
    return merged


class _HopEvaluator:
    """Evaluates each pod pair of a hop in each period of unchanged policies. The periods start at ``times_s``."""

    def __init__(self, health: Health, hop: ServiceHop):
        self.health, self.hop, self.refusals, self.state = health, hop, health.denials, health.timeline.state
        self.times_s = np.append(0.0, self.refusals.change_times_s)
        self.callers, self.replicas = _merge_lifetimes(hop.callers, len(self.state.nodes)), hop.replicas
        self._build_denial = partial(CallDenial, caller=hop.caller or USERS, step=hop.service.key)
        self.is_caller_unknown = not hop.callers and hop.service.type not in EXPOSED
        self._calling = self._selection_mask(hop.caller_services, self.callers.pod, self.times_s)
        self._called = self._selection_mask([hop.service], self.replicas.pod, self.times_s)
        self.selected = self._calling[:, :, None] & self._called[:, None]

    def denied_calls(self) -> tuple[Mask, list[CallDenial]]:
        """Return the (policy periods, callers, called pods) mask of denied calls, and the reasons."""
        targets = [self.refusals.get_end(pod) for pod in self.replicas.pod.tolist()]
        ports = [self._target_ports(self.refusals.periods[0], target) for target in targets]
        denied_by_period, denials = list[Mask](), list[CallDenial]()
        for period, called, selected in zip(self.refusals.periods, self._called, self.selected, strict=True):
            from_s, to_s, policies, _ = period
            for column in np.flatnonzero(called).tolist():  # calls to a deselected pod keep its old port
                ports[column] = self._target_ports(period, targets[column])
            denied, at_risk = _denial_masks(policies, self._sources, targets, ports)
            if self.is_caller_unknown:
                denies_all = [
                    not any(policy.rules(INGRESS) for policy in policies.selecting(end, INGRESS)) for end in targets
                ]
                denied &= np.array(denies_all, bool)
            denied_by_period.append(denied)
            begins_s = np.maximum.outer(self.callers.begin_s, self.replicas.begin_s).clip(min=from_s)
            ends_s = np.minimum.outer(self.callers.end_s, self.replicas.end_s).clip(max=to_s)
            classes, coexist = self._equivalence_classes(policies, targets), selected & (begins_s < ends_s)
            for pairs in (denied & coexist, at_risk & ~denied & coexist):
                for pair_class in np.unique(classes[pairs]).tolist():
                    members = pairs & (classes == pair_class)
                    row, column = np.argwhere(members)[0].tolist()
                    port, verdict = _most_permissive_verdict(
                        policies, self._sources[row], targets[column], ports[column]
                    )
                    if self.is_caller_unknown and not denied[row, column]:
                        verdict = _verdict_for_unknown_caller(verdict)
                    first_s, last_s = float(begins_s[members].min()), float(ends_s[members].max())
                    denial = self._build_denial(
                        port=port, verdict=verdict, from_s=first_s, to_s=last_s, is_assumed=self.is_caller_unknown
                    )
                    denials.append(denial)
        return np.array(denied_by_period), denials

    def denied_lookups(self) -> tuple[NDArray, Mask, list[CallDenial]]:
        """Return change times from 0 on, a (times, callers) mask of denied DNS lookups, and the reasons."""
        pods, state = self.callers.pod.tolist(), self.state
        uses_dns = [pod != OUTSIDE and uses_cluster_dns(state.template_of(pod)) for pod in pods]
        if not self.hop.lookups or not any(uses_dns):
            return self.times_s[:1], np.zeros((1, len(pods)), bool), []
        times_s, denied, at_risk = self._dns_denial_masks()
        simulated, denials = list[StateSeries](), list[CallDenial]()
        for row, pod in enumerate(pods):
            for mask in (denied, at_risk & ~denied):
                steps = self._lookup_failures(
                    pod, StateSeries.from_changes(times_s, np.where(mask[:, row] & uses_dns[row], FAILS, WORKS))
                )
                denials += self._lookup_denials(row, steps)
                if mask is denied:
                    simulated.append(steps)
        times_s = np.unique(np.concatenate([[0.0], *(states.times_s for states in simulated)]))
        return times_s, np.array([states.at(times_s) == FAILS for states in simulated]).T, denials

    def _dns_denial_masks(self) -> tuple[NDArray, Mask, Mask]:
        """Return change times from 0 on, and two (times, callers) masks: denied by all DNS servers, and possibly so."""
        servers, lifetimes, _ = self._dns_servers
        times_s = np.unique(
            np.concatenate([self.times_s, lifetimes.begin_s, lifetimes.end_s[np.isfinite(lifetimes.end_s)]])
        )
        periods = self.refusals.periods
        denied = np.array(
            [
                _denial_masks(policy_period.policies, self._sources, servers, self._lookup_ports(policy_period))
                for policy_period in periods
            ]
        )
        serving = self._serving_dns_mask(times_s)
        serving[~serving.any(axis=1)] = True
        period = np.searchsorted(self.times_s, times_s, side="right") - 1
        blocked = np.logical_and.reduce(denied[period] | ~serving[:, None, None], axis=3)
        return times_s, blocked[:, 0], blocked[:, 1]

    def _lookup_denials(self, row: int, steps: StateSeries) -> Iterator[CallDenial]:
        """Yield a denial for each interval in which the caller with the index *row* runs and its DNS lookups fail.

        *steps* is the state of its lookups over time.
        """
        servers = self._dns_servers[0]
        times_s = np.union1d(steps.times_s, self.times_s)
        fails = (steps.at(times_s) == FAILS) & self._calling[np.searchsorted(self.times_s, times_s, "right") - 1, row]
        begins_s = times_s.clip(min=self.callers.begin_s[row])
        ends_s = np.append(times_s[1:], np.inf).clip(max=self.callers.end_s[row])
        for index in np.flatnonzero(fails & (begins_s < ends_s)).tolist():
            from_s, to_s = float(begins_s[index]), float(ends_s[index])
            period = self.refusals.period_at(from_s)
            policies, ports = period.policies, self._lookup_ports(period)
            serving = np.flatnonzero(self._serving_dns_mask(begins_s[index : index + 1])).tolist() or [0]
            verdicts = (
                _most_permissive_verdict(policies, self._sources[row], servers[server], ports[server])
                for server in serving
            )
            port, verdict = max(verdicts, key=lambda pair: pair[1].allowed)
            is_assumed = servers[0] is DEFAULT_DNS_PEER and not _denies_all_peers(verdict)
            if is_assumed:
                verdict = replace(verdict, clause=(*verdict.clause, ", assuming the standard DNS pods"))
            yield self._build_denial(
                port=port, verdict=verdict, from_s=from_s, to_s=to_s, is_assumed=is_assumed, is_lookup=True
            )

    def _lookup_failures(self, pod: int, dns: StateSeries) -> StateSeries:
        """Return a state that fails while *pod* needs a DNS lookup and *dns* fails.

        A persistent connection needs no lookup once it is open, but none was ever opened if DNS fails from the start.
        """
        if self.hop.lookups == EACH_CALL or not dns.states.any():
            return dns
        gaps = disconnected_state(self.health.intrinsic, self.health.model, pod=pod, step=self.hop.service.key, dns=dns)
        times_s = np.union1d(dns.times_s, gaps.times_s)
        return StateSeries.from_changes(times_s, np.maximum(gaps.at(times_s), np.minimum.accumulate(dns.at(times_s))))

    @cached_property
    def _dns_servers(self) -> tuple[list[NetworkPeer], ProcessLifetimes, list[Service]]:
        """The DNS pods and any node-local cache, their lifetimes, and a list with the DNS Service if it has pods.

        If the input has no DNS pods, the standard CoreDNS and OpenShift pods are assumed.
        """
        servers, pods, spans_s, dns_services = [DEFAULT_DNS_PEER, OPENSHIFT_DNS], [OUTSIDE] * 2, [(0.0, np.inf)] * 2, []
        services = (
            self.health.intrinsic.services.get(dependency.target.key)
            for dependency in self.health.graph.direct_dependencies(DNS)
        )
        for service in filter(None, services):
            replicas = service_replicas(self.health.timeline, service)
            if len(replicas.pod):
                pods, dns_services = replicas.pod.tolist(), [service]
                servers = [self.refusals.get_end(pod) for pod in pods]
                spans_s = list(zip(replicas.begin_s.tolist(), replicas.end_s.tolist(), strict=True))
        if any(template.labels.get("k8s-app") == NODE_CACHE for template in self.state.templates):
            servers, pods = [*servers, external_peer(NODE_CACHE_ADDRESS)], [*pods, OUTSIDE]
            spans_s.append((0.0, np.inf))
        nowhere, (begin_s, end_s) = np.full(len(servers), OUTSIDE), np.array(spans_s).T
        return servers, ProcessLifetimes(node=nowhere, pod=np.array(pods), begin_s=begin_s, end_s=end_s), dns_services

    def _serving_dns_mask(self, times_s: NDArray) -> Mask:
        """Return a (times, DNS servers) mask of the servers that are running and selected by the DNS Service."""
        _, lifetimes, services = self._dns_servers
        return lifetimes.is_alive(times_s) & self._selection_mask(services, lifetimes.pod, times_s)

    def _lookup_ports(self, period: PolicyPeriod) -> list[list[Port]]:
        """List the ports on which each DNS server listens in *period*."""
        servers, lifetimes, services = self._dns_servers
        ports = [[OPENSHIFT_LOOKUP if server is OPENSHIFT_DNS else LOOKUP] for server in servers]
        for service in map(period.service_version, services):
            for index in np.flatnonzero(lifetimes.pod != OUTSIDE).tolist():
                ports[index] = lookup_ports(service, servers[index]) or ports[index]
        return ports

    def _selection_mask(self, services: Sequence[Service], pods: NDArray, times_s: NDArray) -> Mask:
        """Return a (times, pods) mask that is False where *services* select a pod only at other times."""
        now, ever = np.zeros((len(times_s), len(pods)), bool), np.zeros(len(pods), bool)
        for members in (service_membership(self.state, service) for service in services):
            by_period = members.pods[:, pods] & (pods != OUTSIDE)
            now, ever = now | by_period[members.period(times_s)], ever | by_period.any(axis=0)
        return now | ~ever

    @cached_property
    def _sources(self) -> list[NetworkPeer]:
        """The callers as the called pods see them. kube-proxy gives users the address of a node ("Using Source IP")."""
        if self.is_caller_unknown or (not self.hop.callers and self.hop.service.external_traffic_policy == LOCAL):
            return [external_peer()] * len(self.callers.pod)
        return list(map(self.refusals.get_end, self.callers.pod.tolist(), self.callers.node.tolist(), strict=True))

    @cached_property
    def _service_ports(self) -> list[int]:
        """The Service ports that the callers name in their configuration, or [0] if they name none."""
        graph, called = self.health.graph, service_vertex(self.hop.service.key)
        workloads = {self.health.intrinsic.pod_workloads[pod] for pod in self.callers.pod.tolist() if pod != OUTSIDE}
        dependencies = (
            dependency
            for workload in workloads
            for dependency in graph.direct_dependencies(workload)
            if dependency.target == called
        )
        return sorted({dependency.port for dependency in dependencies if dependency.port}) or [0]

    def _target_ports(self, period: PolicyPeriod, target: NetworkPeer) -> list[Port]:
        """List the ports of *target* that the call may use in *period*. The call is denied only if all of them are."""
        service = period.service_version(self.hop.service)
        ports = (port for service_port in self._service_ports for port in target_ports(service, target, service_port))
        return list(dict.fromkeys(ports))

    def _equivalence_classes(self, policies: NetworkPolicies, targets: Sequence[NetworkPeer]) -> NDArray:
        """Return (callers, replicas) class numbers, which are equal for pairs that *policies* cannot tell apart."""
        rows, columns = (np.asarray(policies.population(ends).rows) for ends in (self._sources, targets))
        return np.add.outer(rows * len(targets), columns)


def _denial_masks(
    policies: NetworkPolicies,
    sources: Sequence[NetworkPeer],
    targets: Sequence[NetworkPeer],
    ports: Sequence[Sequence[Port]],
) -> tuple[Mask, Mask]:
    """Return two (sources, targets) masks: all *ports* of the target are certainly denied, and they possibly are."""
    masks = np.full((2, len(sources), len(targets)), bool(policies))
    for port in dict.fromkeys(chain.from_iterable(ports)) if masks.any() else ():
        columns = [column for column, port_list in enumerate(ports) if port in port_list]
        for mask, certain in zip(masks, (False, True), strict=True):
            mask[:, columns] &= ~policies.matrix(
                sources, [targets[column] for column in columns], *port, certain=certain
            )
    return masks[0], masks[1]


def _most_permissive_verdict(
    policies: NetworkPolicies, source: NetworkPeer, target: NetworkPeer, ports: Sequence[Port]
) -> tuple[Port, ConnectionVerdict]:
    """Return the first of *ports* that is allowed, or else the first port, with its verdict."""
    return max(((port, policies.verdict(source, target, *port)) for port in ports), key=lambda pair: pair[1].allowed)
