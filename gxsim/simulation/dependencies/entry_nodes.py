"""The nodes through which the users of a Model come in: what paths need of them, and when they fail."""

from collections.abc import Iterator, Sequence
from functools import cached_property

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.dependencies import ANSWER, DEGRADES
from gxsim.model.spec.model import Model
from gxsim.model.spec.users import HealthCheck, Population
from gxsim.simulation.dependencies.delays import user_delays
from gxsim.simulation.dependencies.failover import changes, checked, first_healthy, named_nodes, preferred
from gxsim.simulation.dependencies.graph import ENTRY, FROM_PATHS, NODE, Dependency, Vertex
from gxsim.simulation.dependencies.states import DEGRADED, FAILS, MAY_FAIL, WORKING, WORKS, Steps
from gxsim.simulation.dependencies.unreachable_nodes import away, node_changes_s, partitions_of


def senders(model: Model) -> list[Population]:
    """The populations of *model* that send requests."""
    return [one for one in model.populations if one.rate or one.users or one.trace is not None]


def entry_vertices(model: Model) -> list[Vertex]:
    """One for each population that sends its requests to a node."""
    return [Vertex(ENTRY, "", users.name) for users in senders(model) if users.edge]


def entry_dependencies(model: Model, cluster: Cluster, paths: Sequence[Vertex]) -> Iterator[Dependency]:
    """Each of *paths* needs the entry of some users; an entry needs its node, unless something moves its users."""
    populations = senders(model)
    entering = [one for one in populations if one.edge]
    are_all = len(entering) == len(populations)
    for users in entering:
        entry, why = Vertex(ENTRY, "", users.name), f"traffic enters through {users.edge}"
        kind, group = (ANSWER, "entries") if are_all else (DEGRADES, "")
        for path in paths:
            yield Dependency(source=path, target=entry, kind=kind, origin=FROM_PATHS, why=why, group=group)
        if entry_nodes(model, cluster, users) == {users.edge}:
            yield Dependency(source=entry, target=Vertex(NODE, "", users.edge), origin=FROM_PATHS, why=why)


def entry_nodes(model: Model, cluster: Cluster, users: Population) -> set[str]:
    """The nodes to which a load balancer or name servers may send *users*."""
    if balancer := _balancer(model, cluster, users):
        return {users.edge, *(balancer[1] or (node.name for node in cluster.nodes))}
    edges = model.edges if model.dns and changes(model.dns) else ()
    return {users.edge, *(name for edge in edges for name in edge.nodes)}


def mean_cached_s(model: Model, cluster: Cluster, users: Population) -> float:
    """Return how long a user caches a stale DNS answer: half its TTL, as in ``traffic.vectorized.arrivals``."""
    if (dns := model.dns) is None or _balancer(model, cluster, users):
        return 0.0
    return (dns.ttl_s + dns.overstaying * max(dns.overstay_s - dns.ttl_s, 0.0)) / 2


def _balancer(model: Model, cluster: Cluster, users: Population) -> tuple[HealthCheck, Sequence[str]] | None:
    """Checks and nodes (none: all) of the load balancer of *users*, as ``topology.load_balancers`` describes it."""
    firsts = dict.fromkeys(path.steps[0] for path in model.paths if path.share > 0)
    for edge in (edge for step in firsts for edge in model.edges if edge.name == step):
        if edge.health_check and users.edge in edge.nodes:
            return edge.health_check, edge.nodes
    called = (service for service in cluster.services if service.key in firsts)
    has_own = any(one.type == "LoadBalancer" and one.external_traffic_policy == "Local" for one in called)
    return (HealthCheck(), ()) if has_own and model.dns is None else None


class EntryNodes:
    """The state of each entry of *model* over *timeline*."""

    def __init__(self, timeline: Timeline, model: Model):
        self.timeline, self.model, self.state = timeline, model, timeline.state
        self.populations = {one.name: one for one in model.populations}

    def of(self, entry: Vertex) -> Steps:
        """The state of the node to which its users are sent; degraded while only some caches name one that fails."""
        users = self.populations[entry.name]
        if users.edge not in self.state.node_index or not self._states[:, self.state.node_index[users.edge]].any():
            return WORKING
        from_s, nodes, until_s = self._answers(users)
        times_s = np.unique(np.concatenate([self._times_s, from_s, until_s]))
        times_s = times_s[(times_s >= 0) & (times_s <= self.timeline.horizon_s)]
        states = self._states[np.searchsorted(self._times_s, times_s, side="right") - 1][:, nodes]
        is_used = (from_s <= times_s[:, None]) & (times_s[:, None] < until_s)
        best, worst = np.where(is_used, states, FAILS).min(axis=1), np.where(is_used, states, WORKS).max(axis=1)
        certain = MAY_FAIL if self._follows_pods(users) else FAILS
        return Steps.of(times_s, np.minimum(np.maximum(best, np.minimum(worst, DEGRADED)), certain))

    def node(self, entry: Vertex, time_s: float) -> Vertex:
        """The node in the worst state of those to which users of *entry* are sent at *time_s*."""
        from_s, nodes, until_s = self._answers(self.populations[entry.name])
        used = nodes[(from_s <= time_s) & (time_s < until_s)]
        states = self._states[np.searchsorted(self._times_s, time_s, side="right") - 1, used]
        return Vertex(NODE, "", self.state.nodes[used[states.argmax()]].name)

    def _answers(self, users: Population) -> tuple[NDArray, NDArray, NDArray]:
        """(changes,) from when on *users* are sent to which node, and until when caches keep that."""
        state, dns, kept_s = self.state, self.model.dns, 0.0
        own, delays_s = state.node_index[users.edge], user_delays(self.model.network, (users,), state.nodes)[0]
        if balancer := _balancer(self.model, state.cluster, users):
            check, names = balancer
            rows = [row for row, node in enumerate(state.nodes) if node.name in names or not names]
            hosts = preferred(np.array(rows), own, delays_s)
            from_s, nodes = first_healthy(hosts, *checked(check, self._times_s, ~self._away[:, hosts]))
        else:
            from_s, nodes = named_nodes(
                self.model,
                own,
                names=self.timeline.node_names,
                delays_s=delays_s,
                down_s=self._times_s,
                down=self._away,
            )
            kept_s = max(dns.ttl_s, dns.overstay_s if dns.overstaying else 0.0) if dns else 0.0
        return from_s, nodes, np.append(from_s[1:] + kept_s, np.inf)

    def _follows_pods(self, users: Population) -> bool:
        """Whether the checks of their load balancer also ask for pods, so that *users* may be at another node."""
        steps = {step for path in self.model.paths for step in path.steps[:2]}
        services = (one for one in self.state.cluster.services if one.key in steps)
        is_local = any(one.external_traffic_policy == "Local" for one in services)
        return is_local and _balancer(self.model, self.state.cluster, users) is not None

    @cached_property
    def _times_s(self) -> NDArray:
        return node_changes_s(self.timeline)

    @cached_property
    def _away(self) -> NDArray:
        return away(self.timeline, self._times_s)

    @cached_property
    def _states(self) -> NDArray:
        """(times, nodes) a node fails for users while it is away, or reaches no other node."""
        fails, rows = self._away.copy(), set(range(len(self.state.nodes)))
        for cut in partitions_of(self.timeline):
            for one, other in ((cut.near, cut.far), (cut.far, cut.near)) if cut.far else ():
                alone = [row for row in one.nodes if len(rows) > 1 and rows - {row} <= set(other.nodes)]
                fails[:, alone] |= cut.lasts(self._times_s)[:, None]
        return np.where(fails, FAILS, WORKS)
