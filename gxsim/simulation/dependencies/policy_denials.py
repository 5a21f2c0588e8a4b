"""Which connections between pods and nodes the NetworkPolicies of a run deny, and when."""

import math
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from itertools import pairwise, product
from typing import NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.netpol.connections import ConnectionVerdict, NetworkPolicies, get_network_policies
from gxsim.kube.netpol.peers import NetworkPeer, external_peer, node_peer, pod_peer, template_peer
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.applied_objects import AppliedObjects, service_version_intervals
from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import WEB_PORTS, Cluster, Service, ServicePort
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.kernels.intervals import runs
from gxsim.util.kernels.uptime import ALWAYS, Windows, intersect_windows, union_windows, windows_from_steps

Port = tuple[int | None, str]  # the container port (None if unknown) and the protocol
ANY_PORT: Port = (None, "TCP")
DNS_PORT, LOOKUP_PROTOCOL = 53, "UDP"
LOOKUP: Port = (DNS_PORT, LOOKUP_PROTOCOL)


class TimedDenial(NamedTuple):
    """A period in which a connection is denied, or may be, as *verdict* says. *to_s* may be infinite."""

    from_s: float
    to_s: float
    verdict: ConnectionVerdict


class PolicyPeriod(NamedTuple):
    """A period from *from_s* to *to_s* in which the NetworkPolicies (*policies*) and Services do not change.

    *services* maps the ``namespace/name`` of each Service that changes during the run to its version in this period.
    """

    from_s: float
    to_s: float
    policies: NetworkPolicies
    services: Mapping[str, Service]

    def service_version(self, service: Service) -> Service:
        """Return *service* as it is during this period."""
        return self.services.get(service.key, service)


class EndCache:
    """Converts the pods and nodes of *state* into the network peers that NetworkPolicies match, and caches them."""

    def __init__(self, state: ClusterState):
        self._state, self._ends = state, dict[tuple[int, int], NetworkPeer]()

    def __call__(self, pod: int, node: int = OUTSIDE) -> NetworkPeer:
        """Return the network peer of the pod in row *pod*.

        If *pod* is ``OUTSIDE``, return that of a process on *node*, or of an external host if *node* is ``OUTSIDE``
        too.
        """
        state = self._state
        key = pod, node if pod == OUTSIDE else int(state.pod_node[pod])
        if key not in self._ends:
            if pod != OUTSIDE:
                self._ends[key] = pod_peer(state, pod)
            else:
                self._ends[key] = external_peer() if node == OUTSIDE else node_peer(state.nodes[node])
        return self._ends[key]


class PolicyDenials:
    """The NetworkPolicy denials during the run of *timeline*. Falsy if the run never has policies.

    ``periods`` are consecutive from time 0. ``change_times_s`` are their boundaries: the times at which policies,
    namespace labels, or a Service's selector or ports change.
    """

    def __init__(self, timeline: Timeline):
        self.periods = list(_periods(timeline))
        self.change_times_s = np.array([period.from_s for period in self.periods[1:]])
        self.get_end = EndCache(timeline.state)

    def __bool__(self) -> bool:
        return any(period.policies for period in self.periods)

    @property
    def is_constant(self) -> bool:
        """True if no policy, namespace label, or selector or port of a Service changes during the run."""
        return len(self.periods) == 1 and not self.periods[0].services

    def at(self, time_s: float) -> NetworkPolicies:
        """Return the policies in force at *time_s*."""
        return self.period_at(time_s).policies

    def period_at(self, time_s: float) -> PolicyPeriod:
        """Return the period that contains *time_s*."""
        return self.periods[bisect_right(self.change_times_s, time_s)]

    def merged_periods(self, keys: Collection[str]) -> list[PolicyPeriod]:
        """Return the periods, merging neighbours with the same policies and versions of the Services in *keys*."""
        spans = self.periods[:1]
        for period in self.periods[1:]:
            last = spans[-1]
            if period.policies is last.policies and all(period.services.get(k) is last.services.get(k) for k in keys):
                spans[-1] = last._replace(to_s=period.to_s)
            else:
                spans.append(period)
        return spans

    def between(
        self,
        caller_pod: int,
        target_pod: int,
        port: int | None,
        protocol: str = "TCP",
        *,
        node: int = OUTSIDE,
        to_node: int = OUTSIDE,
    ) -> list[TimedDenial]:
        """Return the periods in which a connection from one pod to *port* of another is or may be denied.

        A *port* of None means any port. The pod ``OUTSIDE`` means a process on *node* or *to_node*, or an external host
        if that is ``OUTSIDE`` too.
        """
        if not self:
            return []
        return self.between_ends(self.get_end(caller_pod, node), self.get_end(target_pod, to_node), port, protocol)

    def between_ends(
        self, source: NetworkPeer, target: NetworkPeer, port: int | None, protocol: str = "TCP"
    ) -> list[TimedDenial]:
        """Return the periods in which a connection from *source* to *port* of *target* is or may be denied."""
        denials = list[TimedDenial]()
        for from_s, to_s, policies, _ in self.periods:
            verdict = policies.verdict(source, target, port, protocol) if policies else None
            if verdict is None or (verdict.allowed and verdict.is_certain):
                continue
            if denials and (denials[-1].to_s, denials[-1].verdict) == (from_s, verdict):
                from_s = denials.pop().from_s
            denials.append(TimedDenial(from_s, to_s, verdict))
        return denials

    def matrix(
        self, callers: Sequence[int], targets: Sequence[int], port: int | None, protocol: str, time_s: float
    ) -> NDArray[np.bool_]:
        """Return a (callers, targets) mask of the pod pairs that may connect at *time_s*."""
        if not (policies := self.at(time_s)) or not len(callers) or not len(targets):
            return np.ones((len(callers), len(targets)), bool)
        sources, ends = ([self.get_end(int(pod)) for pod in pods] for pods in (callers, targets))
        return policies.matrix(sources, ends, port, protocol)


def _periods(timeline: Timeline) -> Iterator[PolicyPeriod]:
    """Yield the periods between changes to policies or Services."""
    state, changes = timeline.state, list[tuple[float, Cluster]]()
    for time_s, (cluster, _) in timeline.objects.policies:
        if not changes or not have_same_policies(changes[-1][1], cluster):
            changes.append((time_s if changes else 0.0, cluster))
    policies_from = {time_s: get_network_policies(cluster) for time_s, cluster in changes or [(0.0, state.cluster)]}
    changed = {change.after.key: change.after for change in state.records.get_or_create(AppliedObjects).services}
    services_from = defaultdict[float, dict[str, Service]](dict)
    for key, service in changed.items():
        for from_s, _, version in service_version_intervals(state, service):
            services_from[from_s][key] = version
    policies, services = policies_from[0.0], dict[str, Service]()
    for from_s, to_s in pairwise([*sorted({*policies_from, *services_from}), math.inf]):
        policies, services = policies_from.get(from_s, policies), services | services_from[from_s]
        yield PolicyPeriod(from_s, to_s, policies, services)


def have_same_policies(cluster: Cluster, other: Cluster) -> bool:
    """Return True if two clusters have the same NetworkPolicies and, if there are any, the same namespaces."""
    return cluster.network_policies == other.network_policies and (
        not cluster.network_policies or cluster.namespaces == other.namespaces
    )


def likely_target_port(service: Service, template: PodTemplate) -> Port:
    """Return the most likely container port at which a call to *service* reaches a pod of *template*."""
    return target_ports(service, template_peer(template))[0]


def target_ports(service: Service, target: NetworkPeer, service_port: int = 0) -> list[Port]:
    """Return the ports of *target* that a call to *service* may reach, most likely first; never empty.

    Without a *service_port*, the candidates are the ports that a caller or route names, or else the user-facing ones. A
    headless or ExternalName Service can be called on a port that it does not list.
    """
    is_listed = any(port.port == service_port for port in service.ports)
    if service_port and (service.external_name or (service.headless and not is_listed)):
        return [(service_port, "TCP")]
    ports = [(target.resolve_target_port(port), port.protocol) for port in _candidate_ports(service, service_port)]
    return list(dict.fromkeys(port for port in ports if port[0] is not None)) or [ANY_PORT]


def lookup_ports(service: Service, server: NetworkPeer) -> list[Port]:
    """Return the ports of *server* that receive DNS lookups sent to *service*; empty if it has no UDP port."""
    udp_ports = tuple(port for port in service.ports if port.protocol == LOOKUP_PROTOCOL)
    return target_ports(replace(service, ports=udp_ports), server, DNS_PORT) if udp_ports else []


def _candidate_ports(service: Service, service_port: int) -> list[ServicePort]:
    """Return the Service ports that a call to *service_port* (0 if unknown) may use, most likely first."""
    ports = service.ports
    if matching := [port for port in ports if port.port == service_port]:
        return matching[:1]
    named = [port for port in ports if port.port in service.called_ports or port.name in service.called_ports]
    for_users = [port for port in named or ports if port.is_user_facing]
    return sorted(for_users or named or ports, key=lambda port: port.port not in WEB_PORTS)


class PodConnection(NamedTuple):
    """Each pod in *callers* connects to *port* of the pods in *targets*, from *from_s* to *to_s*. Pods are rows."""

    callers: Sequence[int]
    targets: Sequence[int]
    port: Port
    from_s: float = 0.0
    to_s: float = math.inf


class DeniedConnection(NamedTuple):
    """A denial of connections from the workload *source* to *port* of *target* (a workload or a host)."""

    source: str
    target: str
    port: Port
    denial: TimedDenial


def allowed_windows(timeline: Timeline, denials: PolicyDenials, link: PodConnection) -> Windows:
    """Return the time windows in which at least one caller of *link* may connect to at least one target.

    On each side, only serving pods count if there are any. The link must start and end at period boundaries of
    *denials*. Nothing is denied outside the link's lifetime.
    """
    matrices = [
        denials.matrix(link.callers, link.targets, *link.port, span.from_s)
        if link.from_s <= span.from_s < link.to_s
        else np.ones((len(link.callers), len(link.targets)), bool)
        for span in denials.periods
    ]
    if all(matrix.all() for matrix in matrices):
        return ALWAYS
    changes = timeline.changes("pod_serving")
    changes_s = changes.times_s[np.isin(changes.rows, [*link.callers, *link.targets])]
    times_s = np.unique(np.concatenate([[0.0], changes_s, denials.change_times_s]))
    allowed = []
    for time_s, period in zip(times_s.tolist(), denials.change_times_s.searchsorted(times_s, "right"), strict=True):
        serving = timeline.at("pod_serving", time_s) > 0
        calling, called = (serving[list(pods)] | ~serving[list(pods)].any() for pods in (link.callers, link.targets))
        allowed.append(matrices[period][np.ix_(calling, called)].any())
    return windows_from_steps(times_s, np.array(allowed))


def find_denied_connections(
    timeline: Timeline, denials: PolicyDenials, link: PodConnection
) -> Iterator[DeniedConnection]:
    """Yield the certain and possible denials of *link*, limited to when both sides have pods.

    One pod represents its template: the first as the caller and the last as the target. hostNetwork pods count per
    node.
    """
    state = timeline.state
    sides = _group_equivalent_pods(timeline, link.callers), _group_equivalent_pods(timeline, link.targets)
    for callers, targets in product(*sides):
        if periods := clip_denials(denials.between(callers[0], targets[-1], *link.port), link.from_s, link.to_s):
            source, target = pod_workload_key(state, callers[0]), pod_workload_key(state, targets[-1])
            for denial in clip_to_scheduled_pods(timeline, periods, callers, targets):
                yield DeniedConnection(source, target, link.port, denial)


def clip_denials(denials: Sequence[TimedDenial], from_s: float, to_s: float) -> list[TimedDenial]:
    """Return the parts of *denials* that lie between *from_s* and *to_s*."""
    parts = (denial._replace(from_s=max(denial.from_s, from_s), to_s=min(denial.to_s, to_s)) for denial in denials)
    return [part for part in parts if part.from_s < part.to_s]


def clip_to_scheduled_pods(
    timeline: Timeline, denials: Sequence[TimedDenial], *sides: Sequence[int]
) -> Iterator[TimedDenial]:
    """Trim each denial to the first and last time at which each of *sides* (lists of pod rows) has a pod on a node.

    A denial without any such time is dropped.
    """
    for denial in denials:
        windows = np.array([[denial.from_s, denial.to_s]])
        for pods in sides:
            windows = intersect_windows(windows, union_windows([_scheduled_windows(timeline, pod) for pod in pods]))
        if len(windows):
            yield denial._replace(from_s=float(windows[0, 0]), to_s=float(windows[-1, 1]))


def container_lifetimes(timeline: Timeline, pod: int) -> Iterator[tuple[float, float]]:
    """Yield the (start, stop) times of each container run of *pod*. The last stop may be inf."""
    times_s, running = timeline.changes("pod_running").for_row(pod)
    ends_s, restarts_s = np.append(times_s, np.inf), timeline.changes("pod_restarts").for_row(pod)[0]
    for first, past in zip(*runs(running > 0), strict=True):
        instant_restarts_s = restarts_s[(ends_s[first] < restarts_s) & (restarts_s < ends_s[past])]
        yield from pairwise([float(ends_s[first]), *instant_restarts_s.tolist(), float(ends_s[past])])


def _scheduled_windows(timeline: Timeline, pod: int) -> Windows:
    """Return the time windows in which *pod* exists and is bound to a node."""
    (times_s, exists), (bound_s, nodes) = (timeline.changes(name).for_row(pod) for name in ("pod_exists", "pod_node"))
    has_node = windows_from_steps(np.append(-np.inf, bound_s), np.append(False, nodes >= 0))
    return intersect_windows(windows_from_steps(np.append(-np.inf, times_s), np.append(False, exists > 0)), has_node)


def _group_equivalent_pods(timeline: Timeline, pods: Sequence[int]) -> list[list[int]]:
    """Group *pods* that policies treat alike: by workload and template, and by node for hostNetwork pods."""
    state, groups = timeline.state, dict[tuple[str, int, int], list[int]]()
    for pod in pods:
        template = int(state.pod_template[pod])
        node = int(state.pod_node[pod]) if state.templates[template].host_network else 0
        groups.setdefault((pod_workload_key(state, pod), template, node), []).append(pod)
    return list(groups.values())
