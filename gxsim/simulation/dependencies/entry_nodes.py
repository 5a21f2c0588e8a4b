"""The nodes through which users enter the cluster, when those cannot serve them, and DNS and load-balancer failover.

A node that is only cut off from the control plane still serves users. The request simulation uses the same rules for
failover.
"""

import math
from collections.abc import Iterator, Sequence
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import Degradation, change_times
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.dependencies import ANSWER, DEGRADES
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import Dns, HealthCheck, Population
from gxsim.simulation.dependencies.delays import user_delays
from gxsim.simulation.dependencies.graph import ENTRY, FROM_PATHS, NODE, Dependency, Vertex
from gxsim.simulation.dependencies.propagation import DEGRADED, FAILS, MAY_FAIL, WORKING, WORKS, StateSeries
from gxsim.util.kernels.intervals import at


def node_changes_s(timeline: Timeline) -> NDArray:
    """Return the sorted times, including 0, at which a node fails or recovers or a node partition starts or ends."""
    levels_s = (timeline.levels(*key)[0] for key in timeline.level_keys if key[0] == "cut_off")
    down_s = timeline.changes("node_down").times_s
    return np.unique(np.concatenate([[0.0], down_s, change_times(node_partitions(timeline)), *levels_s]))


def unreachable_nodes(timeline: Timeline, times_s: NDArray) -> NDArray[np.bool_]:
    """Return a (times, nodes) mask of the nodes that serve no requests because they are down or fully isolated."""
    faults = np.array([timeline.at("node_down", time_s) for time_s in times_s.tolist()])
    is_unreachable = faults > cut_off_nodes(timeline, times_s)  # being cut off counts as one fault in node_down
    for partition in node_partitions(timeline):
        if partition.far is None:
            is_unreachable[:, list(partition.near.nodes)] |= partition.is_active_at(times_s)[:, None]
    return is_unreachable


def cut_off_nodes(timeline: Timeline, times_s: NDArray) -> NDArray[np.bool_]:
    """Return a (times, nodes) mask of the nodes that a partition cuts off from the control plane."""
    is_cut_off = np.zeros((len(times_s), len(timeline.node_names)), bool)
    for key in timeline.level_keys:
        if key[0] == "cut_off":
            is_cut_off[:, timeline.node_names.index(key[1])] = at(*timeline.levels(*key), times_s) > 0
    return is_cut_off


def node_partitions(timeline: Timeline) -> list[Degradation]:
    """Return the faults that block all traffic between nodes. ``hops`` handles partitions between pods."""
    severing = (fault for fault in timeline.degradations if fault.severs and fault.near.nodes)
    return [fault for fault in severing if fault.far is None or fault.far.nodes]


def active_populations(model: Model) -> list[Population]:
    """Return the populations of *model* that send requests."""
    return [users for users in model.populations if users.rate or users.users or users.trace is not None]


def entry_vertices(model: Model) -> list[Vertex]:
    """Return an entry vertex for each active population that sends its requests to a node."""
    return [Vertex(ENTRY, "", users.name) for users in active_populations(model) if users.edge]


def entry_dependencies(model: Model, cluster: Cluster, paths: Sequence[Vertex]) -> Iterator[Dependency]:
    """Yield the edges from *paths* to the entry points, and from each entry point without failover to its node."""
    populations = active_populations(model)
    entering = [population for population in populations if population.edge]
    all_use_entries = len(entering) == len(populations)
    for users in entering:
        entry, why = Vertex(ENTRY, "", users.name), f"traffic enters through {users.edge}"
        kind, group = (ANSWER, "entries") if all_use_entries else (DEGRADES, "")
        for path in paths:
            yield Dependency(source=path, target=entry, kind=kind, origin=FROM_PATHS, why=why, group=group)
        if entry_nodes(model, cluster, users) == {users.edge}:
            yield Dependency(source=entry, target=Vertex(NODE, "", users.edge), origin=FROM_PATHS, why=why)


def entry_nodes(model: Model, cluster: Cluster, users: Population) -> set[str]:
    """Return the names of the nodes to which a load balancer or DNS may send *users*."""
    if balancer := _find_load_balancer(model, cluster, users):
        return {users.edge, *(balancer[1] or (node.name for node in cluster.nodes))}
    edges = model.edges if model.dns and has_dns_failover(model.dns) else ()
    return {users.edge, *(name for edge in edges for name in edge.nodes)}


def mean_cached_s(model: Model, cluster: Cluster, users: Population) -> float:
    """Return how long a user caches a stale DNS answer: half its TTL, as in ``traffic.vectorized.arrivals``."""
    if (dns := model.dns) is None or _find_load_balancer(model, cluster, users):
        return 0.0
    return (dns.ttl_s + dns.overstaying * max(dns.overstay_s - dns.ttl_s, 0.0)) / 2


def max_cached_s(model: Model, cluster: Cluster, users: Population) -> float:
    """Return how long the last of *users* keeps a stale answer after a DNS failover; 0 without such a failover."""
    if (dns := model.dns) is None or not has_dns_failover(dns) or _find_load_balancer(model, cluster, users):
        return 0.0
    return max(dns.ttl_s, dns.overstay_s if dns.overstaying else 0.0)


def _find_load_balancer(model: Model, cluster: Cluster, users: Population) -> tuple[HealthCheck, Sequence[str]] | None:
    """Return the health check and node names (empty: all) of the load balancer of *users*, or None.

    This mirrors ``traffic.topology.load_balancers``.
    """
    first_steps = dict.fromkeys(path.steps[0] for path in model.paths if path.share > 0)
    for edge in (edge for step in first_steps for edge in model.edges if edge.name == step):
        if edge.health_check and users.edge in edge.nodes:
            return edge.health_check, edge.nodes
    called = (service for service in cluster.services if service.key in first_steps)
    balancers = (service for service in called if service.type == "LoadBalancer")
    has_local_balancer = any(service.external_traffic_policy == "Local" for service in balancers)
    return (HealthCheck(), ()) if has_local_balancer and model.dns is None else None


class EntryNodes:
    """Computes the state of each entry point of *model* over *timeline*."""

    def __init__(self, timeline: Timeline, model: Model):
        self.timeline, self.model, self.state = timeline, model, timeline.state
        self.populations = {population.name: population for population in model.populations}

    def entry_state(self, entry: Vertex) -> StateSeries:
        """Return the state of the node that serves *entry* over time.

        The entry is degraded while only some DNS caches still point to a failed node.
        """
        users = self.populations[entry.name]
        if not self.has_entry(users) or not self._states[:, self.state.node_index[users.edge]].any():
            return WORKING
        from_s, nodes, until_s = self._routing(users)
        times_s = np.unique(np.concatenate([self._times_s, from_s, until_s]))
        times_s = times_s[(times_s >= 0) & (times_s <= self.timeline.horizon_s)]
        states = self._states[np.searchsorted(self._times_s, times_s, side="right") - 1][:, nodes]
        is_used = (from_s <= times_s[:, None]) & (times_s[:, None] < until_s)
        best, worst = np.where(is_used, states, FAILS).min(axis=1), np.where(is_used, states, WORKS).max(axis=1)
        cap = MAY_FAIL if self._checks_local_pods(users) else FAILS
        return StateSeries.from_changes(times_s, np.minimum(np.maximum(best, np.minimum(worst, DEGRADED)), cap))

    def worst_node(self, entry: Vertex, time_s: float) -> Vertex:
        """Return the least healthy of the nodes to which users of *entry* are sent at *time_s*."""
        from_s, nodes, until_s = self._routing(self.populations[entry.name])
        used = nodes[(from_s <= time_s) & (time_s < until_s)]
        states = self._states[np.searchsorted(self._times_s, time_s, side="right") - 1, used]
        return Vertex(NODE, "", self.state.nodes[used[states.argmax()]].name)

    def has_entry(self, users: Population) -> bool:
        """Return True if *users* enter through a node of the cluster."""
        return users.edge in self.state.node_index

    def list_changes_s(self, users: Population) -> NDArray:
        """Return the times between which the share of *users* at each working node changes at a constant rate."""
        if not self.has_entry(users):
            return np.concatenate([self._times_s, self._default_checks[0]])
        from_s = self._routing(users)[0]
        return np.concatenate([self._times_s, from_s, *(from_s + cached_s for cached_s, _ in self._list_caches(users))])

    def weigh_nodes(self, users: Population, edges_s: NDArray) -> tuple[NDArray, NDArray, NDArray]:
        """Return the nodes to which *users* are sent, and the share of them that arrives at each.

        The shares are (nodes, periods) arrays for the start and the end of the periods between *edges_s*. Each client
        refreshes its DNS answer once per TTL, at its own phase, as in ``traffic.topology.dns``.
        """
        from_s, nodes, _ = self._routing(users)
        from_s, to_s = from_s[:, None], np.append(from_s[1:], np.inf)[:, None]
        at_start, at_end = np.zeros((2, len(nodes), len(edges_s) - 1))
        for cached_s, clients in self._list_caches(users):
            if cached_s:
                shares = (np.minimum(to_s, edges_s) - np.maximum(from_s, edges_s - cached_s)).clip(min=0) / cached_s
                at_start += clients * shares[:, :-1]
                at_end += clients * shares[:, 1:]
            else:
                is_current = (from_s <= edges_s[:-1]) & (edges_s[:-1] < to_s)
                at_start += clients * is_current
                at_end += clients * is_current
        is_up = self._are_up(nodes, edges_s[:-1])
        return nodes, at_start * is_up, at_end * is_up

    def spread_over(self, hosts: NDArray, times_s: NDArray) -> NDArray:
        """Return the (hosts, times) share of the users without an entry node that arrives at each of *hosts*.

        A load balancer with default health checks spreads them, as in ``traffic.topology.load_balancers``.
        """
        changes_s, healthy = self._default_checks
        is_used = healthy[np.searchsorted(changes_s, times_s, side="right") - 1][:, hosts].T
        is_used |= ~is_used.any(axis=0)
        return np.asarray(is_used * self._are_up(hosts, times_s) / is_used.sum(axis=0))

    def _are_up(self, nodes: NDArray, times_s: NDArray) -> NDArray[np.bool_]:
        """Return a (nodes, times) mask of when users reach each of *nodes*."""
        return ~self._unreachable[np.searchsorted(self._times_s, times_s, side="right") - 1][:, nodes].T

    @cached_property
    def _default_checks(self) -> tuple[NDArray, NDArray]:
        """The times at which a load balancer's default checks change their verdict, and a mask of the healthy nodes."""
        patterns, node_pattern = np.unique(self._unreachable, axis=1, return_inverse=True)
        changes_s, healthy = run_health_checks(HealthCheck(), self._times_s, ~patterns)
        return changes_s, healthy[:, node_pattern.ravel()]

    def _list_caches(self, users: Population) -> list[tuple[float, float]]:
        """List for how long the clients of *users* keep an answer, each time with the share of those clients."""
        dns, longest_s = self.model.dns, max_cached_s(self.model, self.state.cluster, users)
        if dns is None or not longest_s:
            return [(0.0, 1.0)]
        return [(dns.ttl_s, 1 - dns.overstaying), (longest_s, dns.overstaying)]

    def _routing(self, users: Population) -> tuple[NDArray, NDArray, NDArray]:
        """Return where DNS or the load balancer sends *users*, as three arrays with one entry per routing decision.

        They hold when the decision takes effect, the row of the chosen node, and when the last user stops using it
        because DNS caches have expired.
        """
        state = self.state
        home_node, delays_s = state.node_index[users.edge], user_delays(self.model.network, (users,), state.nodes)[0]
        if balancer := _find_load_balancer(self.model, state.cluster, users):
            check, names = balancer
            rows = [row for row, node in enumerate(state.nodes) if node.name in names or not names]
            hosts = sort_by_preference(np.array(rows), home_node, delays_s)
            from_s, nodes = first_healthy(hosts, *run_health_checks(check, self._times_s, ~self._unreachable[:, hosts]))
        else:
            names, down_s, down = self.timeline.node_names, self._times_s, self._unreachable
            from_s, nodes = dns_answers(self.model, home_node, names=names, delays_s=delays_s, down_s=down_s, down=down)
        return from_s, nodes, np.append(from_s[1:] + max_cached_s(self.model, state.cluster, users), np.inf)

    def _checks_local_pods(self, users: Population) -> bool:
        """Return True if the load balancer's checks also require a local pod, so *users* may be on another node."""
        steps = {step for path in self.model.paths for step in path.steps[:2]}
        services = (service for service in self.state.cluster.services if service.key in steps)
        is_local = any(service.external_traffic_policy == "Local" for service in services)
        return is_local and _find_load_balancer(self.model, self.state.cluster, users) is not None

    @cached_property
    def _times_s(self) -> NDArray:
        return node_changes_s(self.timeline)

    @cached_property
    def _unreachable(self) -> NDArray:
        return unreachable_nodes(self.timeline, self._times_s)

    @cached_property
    def _states(self) -> NDArray:
        """The (times, nodes) states. A node fails for users while it is unreachable or reaches no other node."""
        fails, rows = self._unreachable.copy(), set(range(len(self.state.nodes)))
        for cut in node_partitions(self.timeline):
            for side, other_side in ((cut.near, cut.far), (cut.far, cut.near)) if cut.far else ():
                isolated = [row for row in side.nodes if len(rows) > 1 and rows - {row} <= set(other_side.nodes)]
                fails[:, isolated] |= cut.is_active_at(self._times_s)[:, None]
        return np.where(fails, FAILS, WORKS)


def dns_answers(
    model: Model, home_node: int, *, names: Sequence[str], delays_s: NDArray, down_s: NDArray, down: NDArray
) -> tuple[NDArray, NDArray]:
    """Return the times at which the DNS answer for a user population changes, and the node row in each answer.

    *home_node* is the row of the population's usual node. *names* and *delays_s* give each node's name and its delay
    from the population. *down* is a (times, nodes) mask of the unreachable nodes from each of *down_s* on. The first
    time returned is ``-inf``.
    """
    dns = model.dns
    if dns is None or not has_dns_failover(dns):
        return np.array([-np.inf]), np.array([home_node])
    edges = {name for edge in model.edges for name in edge.nodes}
    hosts = np.array([i for i, name in enumerate(names) if name in edges or i == home_node])
    nearest_first = hosts[np.argsort(delays_s[hosts], kind="stable")]
    times_s, nodes = [-np.inf], [home_node]
    for time_s, is_down in zip(down_s.tolist(), down, strict=True):
        if time_s == 0 and not is_down.any():
            continue
        up = nearest_first[~is_down[nearest_first]]
        times_s.append(dns_change_time_s(dns, time_s))
        nodes.append(home_node if not is_down[home_node] or len(up) == 0 else int(up[0]))
    return np.array(times_s), np.array(nodes)


def has_dns_failover(dns: Dns) -> bool:
    """Return True if the DNS answer changes when a node fails."""
    return dns.change_s is not None or dns.check_interval_s is not None or dns.operator_s > 0


def dns_change_time_s(dns: Dns, failed_s: float) -> float:
    """Return when the DNS answer changes after a node fails or recovers at *failed_s*.

    The delay adds up health-check detection, an operator's reaction and publication, as far as they are configured.
    """
    if dns.change_s is not None:
        return failed_s + dns.change_s
    noticed_s = failed_s
    if dns.check_interval_s is not None:
        noticed_s = (math.ceil(failed_s / dns.check_interval_s) + dns.failures - 1) * dns.check_interval_s
    return noticed_s + dns.operator_s + dns.publish_s


def sort_by_preference(hosts: NDArray, home_node: int, delays_s: NDArray) -> NDArray:
    """Sort *hosts* in a load balancer's order of preference: the users' *home_node* first, then the nearest.

    *hosts* and *home_node* are node rows. *delays_s* holds the users' delay to every node.
    """
    return hosts[np.lexsort((delays_s[hosts], hosts != home_node))]


def first_healthy(hosts: NDArray, changes_s: NDArray, healthy: NDArray) -> tuple[NDArray, NDArray]:
    """Return the times at which the chosen host changes, and the first healthy one of *hosts* from each time on.

    *healthy* is a (changes, hosts) mask. If no host is healthy, the first one is chosen.
    """
    nodes = hosts[np.argmax(healthy, axis=1)]
    differs = np.diff(nodes, prepend=-1) != 0
    return changes_s[differs], nodes[differs]


def run_health_checks(check: HealthCheck, times_s: NDArray, passes: NDArray) -> tuple[NDArray, NDArray]:
    """Apply a health *check* with its thresholds to *passes*, a (times, hosts) mask of whether a probe would succeed.

    Return the times at which a verdict changes, starting at ``-inf``, and a (changes, hosts) mask of healthy hosts.
    """
    verdicts = [_verdicts(check, times_s, column) for column in passes.T]
    changes_s = np.unique(np.concatenate([changes_s for changes_s, _ in verdicts]))
    return changes_s, np.array([at(*verdict, changes_s) for verdict in verdicts], bool).T


def _verdicts(check: HealthCheck, times_s: NDArray, passes: NDArray) -> tuple[NDArray, NDArray]:
    """Return the times and results of the health verdicts for one node, whose probes succeed where *passes* is True."""
    first = np.ceil(times_s / check.interval_s)  # the index of the first probe that sees each change
    is_seen = np.diff(first, append=np.inf) > 0
    first, results = first[is_seen], passes[is_seen]
    differs = np.append(True, results[1:] != results[:-1])
    first, results = first[differs], results[differs]
    deciding = first + np.where(results, check.successes, check.failures) - 1
    decides = deciding < np.append(first[1:], np.inf)
    return np.append(-np.inf, deciding[decides] * check.interval_s), np.append(passes[0], results[decides])
