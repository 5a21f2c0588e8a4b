"""Find out which condition keeps each node of a plan. The tables ``idle`` and ``node_count`` both follow from that.

The removal search of ``size`` goes on with one condition fewer at a time. The nodes that it then frees are those that
the condition keeps. Only the removals of ``size`` itself are verified. The others depend on the order of the drains.

1. Nothing withholds a removal: no reserve, no new outage, and not the question.
2. No failure has to be survived. From here on, pods stay in their pool, or the other pools would take them.
3. Pods need only capacity, whatever their affinity, their spread constraints and their volumes.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from typing import NamedTuple

import numpy as np
from msgspec import Struct

from gxsim.analysis.capacity.reserves import NO_RESERVES, RemovalGuard
from gxsim.analysis.capacity.sizing.node_removal_search import RemovalSearch, find_unsafe_nodes
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, find_staying_pod, is_replica_host
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.packing.groups import Floats
from gxsim.analysis.fit.placement.movable import explain_permanent_nodes
from gxsim.analysis.fit.sampling import FailureTolerance, enumerate_failures, list_pool_failures
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.scheduler.registry import enabled_filters
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.node_pools.membership import Pool
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

CAPACITY_FILTERS = ("NodeResourcesFit", "NodeUnschedulable")
MAX_REASONS = 3
MAX_NODE_NAMES = 3  # for each reason


class SizedCluster(NamedTuple):
    """The *case* at its recorded ``peak``, and the ``planned`` state, which lacks the nodes ``removed`` from it.

    The plan survives the failures ``survive``, except for the ``ignored`` pods. ``costs`` order the drains. Nodes go by
    their rows in ``peak``, because the state after a verified removal has other rows.
    """

    case: Case
    peak: ClusterState
    planned: ClusterState
    removed: Sequence[int]
    survive: FailureTolerance
    ignored: Collection[str]
    costs: Floats

    def find_rows(self, state: ClusterState, nodes: Sequence[int]) -> list[int]:
        """Return the rows that *nodes* have in a later *state*."""
        return [state.node_index[self.peak.nodes[node].name] for node in nodes]


class DrainPass(NamedTuple):
    """The ``nodes`` that one pass frees in a pool, in order, and the ``state`` without them.

    Of the nodes that stay, one has this ``shortage``, and one this other ``blocker``.
    """

    nodes: list[int]
    state: ClusterState
    shortage: PendingPods | None = None
    blocker: str = ""


class PoolSurplus(Struct, frozen=True, kw_only=True):
    """The nodes of ``pool`` that are ``removed``, those that are ``withheld``, and the ``failover`` pass after that."""

    pool: Pool
    removed: Sequence[int]
    withheld: Sequence[int]
    failover: DrainPass

    @property
    def left(self) -> list[int]:
        """The nodes that stay even if nothing may fail."""
        freed = {*self.removed, *self.withheld, *self.failover.nodes}
        return [node for node in self.pool.nodes if node not in freed]


class SurplusSearch:
    """Drains the *pools* of *cluster*. Each pass runs when it is first needed.

    *hold* says what keeps nodes that the failures do not need. If it is empty, there are none.
    """

    def __init__(self, cluster: SizedCluster, pools: Sequence[Pool], hold: str):
        self.cluster, self.hold, self._pools = cluster, hold, pools

    @cached_property
    def pinned(self) -> Mapping[int, str]:
        """The nodes that stay however empty they are, and why. After a trial drain, PDBs would look spent."""
        state = self.cluster.peak
        pinned = explain_permanent_nodes(state, self.cluster.case.model)
        others = [node for pool in self._pools for node in pool.nodes if node not in pinned]
        for node in others:
            pod = find_staying_pod(state, node)
            if pod is not None:
                pinned[node] = _describe_staying_pod(state, pod)
        return pinned | find_unsafe_nodes(state, [node for node in others if node not in pinned])

    @cached_property
    @step(SIMULATE, "idle capacity")
    def surpluses(self) -> list[PoolSurplus]:
        """The outcome of the first two passes for each pool."""
        cluster, state = self.cluster, self.cluster.planned
        removed, withheld = set(cluster.removed), dict[str, DrainPass]()
        for pool in self._pools:
            drains = DrainPass([], state)
            if self.hold:
                drains = self._drain_safely(state, [node for node in pool.nodes if node not in removed])
            withheld[pool.name], state = drains, drains.state
        surpluses = []
        for pool in self._pools:
            first = withheld[pool.name]
            left = [node for node in pool.nodes if node not in removed and node not in first.nodes]
            failover = self._drain(_cordon_other_nodes(state, cluster.find_rows(state, left)), left)
            own = [node for node in pool.nodes if node in removed]
            surpluses.append(PoolSurplus(pool=pool, removed=own, withheld=first.nodes, failover=failover))
        return surpluses

    @step(SIMULATE, "idle capacity")
    def drain_without_rules(self, surplus: PoolSurplus) -> DrainPass:
        """Run the last pass for the pool of *surplus*."""
        profile = self.cluster.case.profile
        filters = tuple(name for name in enabled_filters(profile) if name in CAPACITY_FILTERS)
        return self._drain(surplus.failover.state, surplus.left, replace(profile, filters=filters))

    def explain_pinned(self, nodes: Sequence[int]) -> str:
        """Give the commonest reasons why some of *nodes* cannot go, each with the nodes that it applies to."""
        names = defaultdict[str, list[str]](list)
        for node in nodes:
            if node in self.pinned:
                names[self.pinned[node]].append(self.cluster.peak.nodes[node].name)
        reasons = sorted(names, key=lambda reason: -len(names[reason]))[:MAX_REASONS]
        return "; ".join(f"{reason} ({listed(names[reason], MAX_NODE_NAMES)})" for reason in reasons)

    def _drain(self, state: ClusterState, nodes: Sequence[int], profile: SchedulerProfile | None = None) -> DrainPass:
        """Remove from *state* those of *nodes* that go if no failure must be survived."""
        freed, search = self._search(state, nodes, profile)
        return DrainPass(freed, search.state, search.shortage, search.blocker)

    def _drain_safely(self, state: ClusterState, nodes: Sequence[int]) -> DrainPass:
        """Drain *nodes* only as long as failures leave no more pods Pending than they do in the plan."""
        freed, search = self._search(state, nodes)
        counts = sorted(search.checkpoints)
        safe, unsafe = 0, len(counts)  # positions in counts
        while unsafe - safe > 1:
            middle = (safe + unsafe) // 2
            if self._count_pending(search.checkpoints[counts[middle]], self._pending_in_plan) <= self._pending_in_plan:
                safe = middle
            else:
                unsafe = middle
        drains = DrainPass(freed[: counts[safe]], search.checkpoints[counts[safe]])
        # A large pool has several drains between two checkpoints, because a state for each would fill the memory.
        if unsafe < len(counts) and (undecided := freed[counts[safe] : counts[unsafe] - 1]):
            further = self._drain_safely(drains.state, undecided)
            return DrainPass(drains.nodes + further.nodes, further.state)
        return drains

    def _search(
        self, state: ClusterState, nodes: Sequence[int], profile: SchedulerProfile | None = None
    ) -> tuple[list[int], RemovalSearch]:
        """Return those of *nodes* that a search without failures frees, and the finished search."""
        cluster, rows = self.cluster, self.cluster.peak.node_index
        search = RemovalSearch(
            replace(cluster.case, profile=profile) if profile else cluster.case,
            state,
            cluster.costs[[rows.get(node.name, 0) for node in state.nodes]],
            FailureTolerance(),
            cluster.ignored,
            guard=RemovalGuard(state, NO_RESERVES),
        )
        candidates = cluster.find_rows(state, [node for node in nodes if node not in self.pinned])
        return [rows[state.nodes[row].name] for row in search.remove_nodes(candidates, math.inf)], search

    @cached_property
    def _pending_in_plan(self) -> Counter[str]:
        return self._count_pending(self.cluster.planned)

    def _count_pending(self, state: ClusterState, limit: Counter[str] | None = None) -> Counter[str]:
        """Count the Pending pods of each workload over all failures to survive. Stop once they exceed *limit*."""
        cluster, pending = self.cluster, Counter[str]()
        # The largest failures of the cluster can miss a small pool.
        of_pools = list_pool_failures(state, self._list_pool_rows(state), cluster.survive.nodes)
        failures = dict.fromkeys([*of_pools, *enumerate_failures(state, cluster.survive)])
        checker = FitChecker(state, cluster.case.profile, NodeDisruption.DRAIN)
        for shortage in checker.find_shortages(failures, cluster.ignored):
            pending.update(pod_workload_key(shortage.state, pod) for pod in shortage.pods)
            if limit is not None and not pending <= limit:
                break
        return pending

    def _list_pool_rows(self, state: ClusterState) -> Iterator[list[int]]:
        """Yield the rows in *state* of the nodes that each pool has left."""
        for pool in self._pools:
            names = {self.cluster.peak.nodes[node].name for node in pool.nodes}
            yield [row for row in np.flatnonzero(state.node_exists).tolist() if state.nodes[row].name in names]


def _cordon_other_nodes(state: ClusterState, rows: Collection[int]) -> ClusterState:
    cordoned = trial_state(state)
    for row in np.flatnonzero(state.node_exists).tolist():
        if row not in rows:
            cordoned.cordon(row)
    return cordoned


def _describe_staying_pod(state: ClusterState, pod: int) -> str:
    group = state.template_of(pod).managed
    if group and is_replica_host(state, pod):
        return f"{group.profile.title} may keep volume replicas on the node"
    return f"{pod_workload_key(state, pod)} can run on no other node"
