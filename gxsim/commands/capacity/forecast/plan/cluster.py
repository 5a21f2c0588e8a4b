"""The one cluster that a plan advances: its pods, the nodes on offer, and those that were bought."""

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager
from copy import copy
from typing import NamedTuple

from gxsim.analysis.fit.buying.market import Counts
from gxsim.analysis.fit.buying.offers import Offer, build_offers, rank_existing_shapes
from gxsim.analysis.fit.buying.trial_nodes import add_nodes, create_pods
from gxsim.analysis.fit.checker import reschedule_stranded_pods
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.kube.controllers.admission.pod_control import NewPod
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import find_pools, name_pools
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import checked_price
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.model.k8s.node import Node, zone_of
from gxsim.model.k8s.pod import PodTemplate
from gxsim.util.units import human_bytes, human_cpu

# Assumed: even zones are worth more than a small difference in price, but not a shape that costs half as much again.
MAX_PRICE_RATIO = 1.5
MAX_SMALL_PODS = 100
NO_WORKERS = Note(category=ASSUMED, subject="no new nodes", reason="no worker to copy; give --shape", first=True)


class PoolOffer(NamedTuple):
    """An ``offer`` of nodes that join ``pool``. It ``is_given`` with ``--shape``, or else copies the pool's nodes.

    A copy that ``is_fallback`` is bought only if the other copies do not help.
    """

    pool: str
    offer: Offer
    is_given: bool = False
    is_fallback: bool = False


class PlannedCluster:
    """The cluster *state* of *case* as the plan changes it. *shapes* are offered before copies of the present nodes.

    Attributes
    ----------
    state
        Today's pods, and all changes that last: bought nodes, and pods that keep their nodes.
    floating
        Further pods that ``schedule`` places afresh, so that they spread over new nodes too.
    originals
        For the workloads of stand-ins, the key of the workload that they stand in for.
    daemons
        The template of each DaemonSet pod on a bought node, in order.
    shaped
        The rows of the new nodes that are made from a shape, and not as a copy of a present node.
    last_failure
        The nodes whose failure last left pods Pending.
    """

    def __init__(self, case: Case, state: ClusterState, shapes: Sequence[str] = ()):
        self.case, self.profile = case, case.profile
        self.state = trial_state(reschedule_stranded_pods(state, case.profile))
        self._scheduler: PodPlacer | None = None
        self.floating: Sequence[NewPod] = ()
        self.originals: dict[str, str] = {}
        self.daemons: list[PodTemplate] = []
        self.shaped = frozenset[int]()
        self._closed_pools = frozenset[str]()
        self.last_failure: tuple[int, ...] = ()
        self.shapes = shapes
        self.bought = Counter[str]()  # by the shape of the offer
        self.pools = {pool.name: pool for pool in find_pools(self.state)}
        self.pool_of = {row: pool.name for pool in self.pools.values() for row in pool.nodes}
        self.offers, self.notes = self._build_offers(shapes)
        bound = self.state.bound_pods().tolist()
        self._homes = {
            pod_workload_key(self.state, pod): self.pool_of.get(self.state.pod_node.item(pod)) for pod in bound
        }

    @property
    def is_small(self) -> bool:
        """True if there are so few pods that every month can afford an exact search, and all orders of pods."""
        return len(self.state.pod_names) + len(self.floating) <= MAX_SMALL_PODS

    @contextmanager
    def schedule(self) -> Iterator[PodPlacer]:
        """Place the Pending pods of ``state``. Within the block, ``state`` has the floating pods too.

        The scheduler lasts from month to month, so it prepares a pod template again only after the nodes have changed.
        """
        scheduler = self._scheduler = self._scheduler or PodPlacer(self.state, self.profile)
        scheduler.place_pending()
        with scheduler.framework.temporary_pods():
            scheduler.place_pending(create_pods(self.state, self.floating))
            yield scheduler

    def release_scheduler(self) -> None:
        """Free the memory of the scheduler's caches, once these nodes will probably not be scheduled again."""
        self._scheduler = None

    def with_nodes(self, counts: Counts) -> PlannedCluster:
        """Return a copy of the cluster with so many more nodes of each of its ``offers``."""
        larger = copy(self)
        state = larger.state = trial_state(self.state)
        larger._scheduler = None
        larger.pool_of, larger.bought = self.pool_of.copy(), self.bought.copy()
        entries = []
        for entry, count in zip(self.offers, counts, strict=True):
            entries += [entry] * count
            larger.bought[entry.offer.shape] += count
        rows = add_nodes(state, [(entry.offer.node, entry.offer.like) for entry in entries], self.profile)
        larger.pool_of.update(zip(rows, (entry.pool for entry in entries), strict=True))
        larger.shaped |= {row for row, entry in zip(rows, entries, strict=True) if not entry.offer.like}
        new_daemons = state.pod_template[len(self.state.pod_names) :].tolist()
        larger.daemons = [*self.daemons, *(state.templates[row] for row in new_daemons)]
        return larger

    def adopt(self, larger: PlannedCluster) -> None:
        """Keep the nodes and the scheduler of *larger*, a result of ``with_nodes``."""
        self.state, self._scheduler, self.shaped = larger.state, larger._scheduler, larger.shaped
        self.pool_of, self.bought, self.daemons = larger.pool_of, larger.bought, larger.daemons

    def close_pool(self, pool: str) -> None:
        """Buy and launch no further copy of the nodes of *pool*, because it is retired. Other shapes replace them."""
        self._closed_pools |= {pool}
        offers = []
        for entry in self.offers:
            if entry.pool == pool and entry.offer.like:
                entry = entry._replace(offer=entry.offer._replace(max_nodes=self.bought[entry.offer.shape]))
            offers.append(entry)
        self.offers = offers

    def choose_offer(self, offers: Iterable[PoolOffer], home: str = "") -> PoolOffer | None:
        """Choose among *offers*: a given shape, the pool *home*, a general pool, the best price, the smallest zone."""
        nodes = self.state.nodes
        pool_sizes = Counter(self.pool_of.values())
        zone_sizes = Counter((pool, zone_of(nodes[row])) for row, pool in self.pool_of.items())

        def rank(entry: PoolOffer) -> tuple[object, ...]:
            pool = entry.pool != home, bool(entry.offer.node.taints), -pool_sizes[entry.pool]
            price = self._price_of_capacity(entry.offer.node) if entry.is_given else 0.0
            return not entry.is_given, *pool, price, entry.is_fallback, zone_sizes[entry.pool, entry.offer.zone]

        available = (entry for entry in offers if self.bought[entry.offer.shape] < entry.offer.max_nodes)
        return min(available, key=rank, default=None)

    def workload_of(self, state: ClusterState, pod: int) -> str:
        """Return the key of the workload of *pod*, or of the one that it stands in for."""
        key = pod_workload_key(state, pod)
        return self.originals.get(key, key)

    def home_of(self, state: ClusterState, pod: int) -> str:
        """Return the pool in which the workload of *pod* runs today, or "" if it does not run."""
        return self._homes.get(self.workload_of(state, pod)) or ""

    def group_nodes(self) -> dict[str, list[int]]:
        """Return the rows of the nodes of each pool."""
        rows = defaultdict[str, list[int]](list)
        for row, pool in self.pool_of.items():
            rows[pool].append(row)
        return rows

    def is_autoscaled(self, pool: str) -> bool:
        return pool in self.pools and pool not in self._closed_pools and self.pools[pool].is_autoscaled

    def has_fixed_node(self, rows: Iterable[int]) -> bool:
        """Return True if any of the nodes *rows* is not in an autoscaled pool."""
        return not all(self.is_autoscaled(self.pool_of.get(row, "")) for row in rows)

    def _price_of_capacity(self, node: Node) -> float:
        """Return what today's requests would cost on nodes like *node*. Without a price, a node costs 1."""
        requested, price = self.state.requested.sum(axis=0), checked_price(node)
        nodes = max(
            requested[CPU] / max(node.allocatable.get("cpu", 0), 1),
            requested[MEMORY] / max(node.allocatable.get("memory", 0), 1),
        )
        return float(nodes * (price.per_hour if price else 1.0))

    def _build_offers(self, shapes: Sequence[str]) -> tuple[list[PoolOffer], list[Note]]:
        """Offer the *shapes*, and copies of the workers of each pool that none of them joins."""
        cluster = self.state.cluster
        given, notes = build_offers(shapes, self.case) if shapes else ([], [])
        joined = name_pools([*cluster.nodes, *(offer.node for offer in given)], cluster)[len(cluster.nodes) :]
        offers = [PoolOffer(name, offer, is_given=True) for name, offer in zip(joined, given, strict=True)]
        for pool, copies in self._list_copies().items():
            if pool not in joined:
                offers += self._rank_copies(pool, copies)
        return offers, notes if offers else [NO_WORKERS]

    def _list_copies(self) -> dict[str, list[Offer]]:
        """Return the default offers by pool, the commonest shape first."""
        cluster, by_pool = self.state.cluster, defaultdict[str, list[Offer]](list)
        copies = {offer.like: offer for offer in build_offers((), self.case)[0]}
        for pool, _, node in rank_existing_shapes(cluster.nodes, cluster):
            if node.name in copies:
                by_pool[pool].append(copies[node.name]._replace(label=_describe_shape(node)))
        return by_pool

    def _rank_copies(self, pool: str, copies: Sequence[Offer]) -> list[PoolOffer]:
        """Prefer the commonest of the *copies* in each zone, unless its capacity costs much more than elsewhere."""
        commonest: dict[str, Offer] = {}
        for offer in copies:
            commonest.setdefault(offer.zone, offer)
        max_price = MAX_PRICE_RATIO * min(self._price_of_capacity(offer.node) for offer in commonest.values())
        ranked = []
        for offer in copies:
            is_preferred = offer is commonest[offer.zone] and self._price_of_capacity(offer.node) <= max_price
            ranked.append(PoolOffer(pool, offer, is_fallback=not is_preferred))
        return ranked


def _describe_shape(node: Node) -> str:
    cpu_milli, memory_bytes = node.allocatable.get("cpu", 0), node.allocatable.get("memory", 0)
    return machine_type_of(node.labels) or f"{human_cpu(cpu_milli)} CPU/{human_bytes(memory_bytes)}"
