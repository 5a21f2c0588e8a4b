"""Explain why the idle capacity of each pool stays.

The removal search of ``size`` goes on with one condition fewer at a time. The nodes that it then frees are those that
the condition keeps. Only the removals of ``size`` itself are verified. The others depend on the order of the drains.
"""

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.binpacking.kinds import FailureTolerance
from gxsim.analysis.binpacking.patterns import Floats
from gxsim.analysis.capacity.feasibility import enumerate_failures, find_shortage_after
from gxsim.analysis.capacity.pool_limits import PoolLimits
from gxsim.analysis.capacity.reserves import NO_RESERVES, RemovalGuard
from gxsim.analysis.capacity.sizing.idle_table import IDLE_PARTS, IdlePart
from gxsim.analysis.capacity.sizing.limit import requested_shares
from gxsim.analysis.capacity.sizing.node_removal_search import RemovalPlan, RemovalSearch, find_unsafe_nodes
from gxsim.analysis.placement.blocker_labels import resource_label
from gxsim.analysis.placement.cost import summarise_cost
from gxsim.analysis.placement.movable import explain_permanent_nodes
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.placement.totals import NodeCharges
from gxsim.analysis.runs.pinned_pods import find_staying_pod, is_replica_host
from gxsim.analysis.runs.work_budget import SWEEP_WORK, WorkBudget, estimate_work
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.node_pools.membership import Pool, find_pools
from gxsim.model.base.table import Table
from gxsim.util.progress import SIMULATE, step
from gxsim.util.units import listed

FREED_PARTS = (IdlePart.REMOVABLE, IdlePart.WITHHELD, IdlePart.FAILOVER)
MAX_REASONS = 3
MAX_NODE_NAMES = 3  # for each reason


class SizedCluster(NamedTuple):
    """A cluster as ``placed`` today and at its recorded ``peak``, and the removal ``plan`` that ``size`` found for it.

    The plan survives the failures ``survive``, except for the ``ignored`` pods. ``costs`` order the drains.
    """

    placed: Placed
    peak: ClusterState
    plan: RemovalPlan
    survive: FailureTolerance
    ignored: Collection[str]
    costs: Floats


@step(SIMULATE, "idle capacity")
def split_idle(cluster: SizedCluster, work: float = SWEEP_WORK) -> Table:
    """Build the table ``idle``. The searches end once they have done the given *work*."""
    return _IdleSplitter(cluster, WorkBudget(work)).split()


def _describe_staying_pod(state: ClusterState, pod: int) -> str:
    group = state.template_of(pod).managed
    if group and is_replica_host(state, pod):
        return f"{group.profile.title} may keep volume replicas on the node"
    return f"{pod_workload_key(state, pod)} can run on no other node"


class _IdleSplitter:
    """Nodes go by their rows in today's cluster. The state after a verified removal has other rows."""

    def __init__(self, cluster: SizedCluster, budget: WorkBudget):
        self._cluster, self._budget = cluster, budget
        self._case, self._state = cluster.placed.case, cluster.plan.state
        self._nodes = cluster.peak.nodes
        self._pools = find_pools(cluster.placed.state)
        self._pinned = self._find_pinned_nodes()
        self._freed = dict.fromkeys(cluster.plan.nodes, IdlePart.REMOVABLE)
        self._blockers: dict[str, str] = {}  # by pool: what kept a node whose pods fit elsewhere
        self._unfinished: set[str] = set()  # pools

    def split(self) -> Table:
        if self._describe_hold():
            self._free_withheld_nodes()
        for pool in self._pools:
            if pool.name not in self._unfinished:
                for node, state in self._drain(pool):
                    self._freed[node], self._state = IdlePart.FAILOVER, state
        idle_shares = NodeCharges(self._cluster.placed).idle_shares
        return IDLE_PARTS.table(row for pool in self._pools for row in self._build_rows(pool, idle_shares))

    def _find_pinned_nodes(self) -> dict[int, str]:
        """Return the nodes that stay however empty they are, and why. After a trial drain, PDBs would look spent."""
        state = self._cluster.peak
        pinned = explain_permanent_nodes(state, self._case.model)
        others = [node for node in np.flatnonzero(state.node_exists).tolist() if node not in pinned]
        for node in others:
            pod = find_staying_pod(state, node)
            if pod is not None:
                pinned[node] = _describe_staying_pod(state, pod)
        return pinned | find_unsafe_nodes(state, [node for node in others if node not in pinned])

    def _describe_hold(self) -> str:
        """Say what stopped ``size`` before the nodes were full. It is empty if nothing did."""
        plan = self._cluster.plan
        if plan.bound is None and plan.shortage:
            return f"a failure already leaves pods of {plan.shortage.workload} Pending"
        return f"with one node fewer, {plan.refusal}" if plan.refusal else ""

    def _drain(self, pool: Pool) -> list[tuple[int, ClusterState]]:
        """Return the nodes of *pool* that go if no failure must be survived, each with the state after it."""
        cluster, today = self._cluster, self._cluster.peak.node_index
        costs = cluster.costs[[today.get(node.name, 0) for node in self._state.nodes]]
        search = RemovalSearch(
            self._case,
            self._state,
            costs,
            FailureTolerance(),
            cluster.ignored,
            unsafe={},
            simulates=False,
            verifier=None,
            guard=RemovalGuard(self._state, NO_RESERVES),
        )
        candidates = [node for node in pool.nodes if node not in self._pinned and node not in self._freed]
        removals = []
        for row, state in search.remove_nodes(self._find_rows(candidates), math.inf, self._budget):
            removals.append((today[state.nodes[row].name], state))
        self._blockers[pool.name] = search.blocker
        if search.is_cut_short:
            self._unfinished.add(pool.name)
        return removals

    def _find_rows(self, nodes: Sequence[int]) -> list[int]:
        return [self._state.node_index[self._nodes[node].name] for node in nodes]

    def _free_withheld_nodes(self) -> None:
        """Remove, pool by pool, as many nodes as leave no more pods Pending after failures than today."""
        pending_today = self._count_pending(self._state)
        for pool in self._pools:
            removals = self._drain(pool)
            safe, unsafe = 0, len(removals) + 1  # numbers of removals
            while unsafe - safe > 1:
                if not self._budget.remaining:
                    self._unfinished.add(pool.name)
                    break
                count = (safe + unsafe) // 2
                if self._count_pending(removals[count - 1][1], pending_today) <= pending_today:
                    safe = count
                else:
                    unsafe = count
            for node, state in removals[:safe]:
                self._freed[node], self._state = IdlePart.WITHHELD, state

    def _count_pending(self, state: ClusterState, limit: Counter[str] | None = None) -> Counter[str]:
        """Count the Pending pods of each workload over all failures to survive. Stop once they exceed *limit*."""
        pending, work = Counter[str](), estimate_work(state)
        for nodes, zone in enumerate_failures(state, self._cluster.survive):
            self._budget.charge(work)
            if shortage := find_shortage_after(state, self._case.profile, nodes, zone):
                pods = (pod for pod in shortage.pods if shortage.state.pod_key(pod) not in self._cluster.ignored)
                pending.update(pod_workload_key(shortage.state, pod) for pod in pods)
            if limit is not None and not pending <= limit:
                break
        return pending

    def _build_rows(self, pool: Pool, idle_shares: Mapping[int, float]) -> Iterator[dict[str, Any]]:
        """Yield the parts of *pool*. Each but the saving is capped by the idle capacity that earlier ones leave."""
        nodes = self._nodes
        cost = summarise_cost([nodes[node] for node in pool.nodes])
        weights = dict.fromkeys(pool.nodes, 1.0)
        if cost["cost_per_month"]:
            weights = {node: summarise_cost([nodes[node]])["cost_per_month"] for node in pool.nodes}
        members = {part: [node for node in pool.nodes if self._freed.get(node) is part] for part in FREED_PARTS}
        amounts = {part: sum(weights[node] for node in freed) for part, freed in members.items()}
        left = [node for node in pool.nodes if node not in self._freed]
        members[IdlePart.PINNED] = [node for node in left if node in self._pinned]
        packed = self._find_fullest(left)[1] * sum(weights[node] for node in left)  # what perfect packing would need
        amounts[IdlePart.PINNED] = max(0.0, sum(weights[node] for node in members[IdlePart.PINNED]) - packed)
        amounts[IdlePart.STRANDED] = math.inf
        if pool.name in self._unfinished:
            amounts |= {IdlePart.PINNED: 0.0, IdlePart.STRANDED: 0.0, IdlePart.UNSPLIT: math.inf}

        rest = sum(weights[node] * idle_shares[node] for node in pool.nodes)
        for part, wanted in amounts.items():
            amount = wanted if part is IdlePart.REMOVABLE else min(wanted, rest)
            rest = max(0.0, rest - amount)
            share = amount / sum(weights.values())
            yield {
                "pool": pool.name,
                "part": part.value,
                "nodes": len(members[part]) if part in members else None,
                "percent": round(100 * share, 6),
                "node_equivalents": round(share * len(pool.nodes), 6),
                "cost_per_month": None if cost["cost_per_month"] is None else round(share * cost["cost_per_month"], 4),
                "currency": cost["currency"],
                "why": self._explain(part, pool, left) if amount else "",
            }

    def _find_fullest(self, nodes: Sequence[int]) -> tuple[str, float]:
        """Return the most requested resource of *nodes* after all removals, and its share."""
        is_selected = np.zeros(len(self._state.nodes), bool)
        is_selected[self._find_rows(nodes)] = True
        shares = requested_shares(self._state, is_selected)
        return self._state.resources[int(shares.argmax())], float(shares.max())

    def _explain(self, part: IdlePart, pool: Pool, left: Sequence[int]) -> str:
        match part:
            case IdlePart.REMOVABLE:
                return "their pods fit elsewhere, also after a failure" + self._describe_minimum(pool, part)
            case IdlePart.WITHHELD:
                return self._describe_hold() + self._describe_minimum(pool, part)
            case IdlePart.FAILOVER:
                return "without them, a failure leaves pods Pending" + self._describe_minimum(pool, part)
            case IdlePart.PINNED:
                return self._explain_pinned(left)
            case IdlePart.UNSPLIT:
                return "the search reached its limit"
        resource, share = self._find_fullest(left)
        reasons_left = [f"the nodes that are left have {share:.0%} of their {resource_label(resource)} requested"]
        if blocker := self._blockers.get(pool.name):
            reasons_left.append(f"with one fewer, {blocker}")
        if self._cluster.peak.pod_active.sum() > self._cluster.placed.state.pod_active.sum():
            reasons_left.append("that includes the replicas of the recorded peak")
        return "; ".join(reasons_left)

    def _explain_pinned(self, nodes: Sequence[int]) -> str:
        """Give the commonest reasons why some of *nodes* cannot go, each with the nodes that it applies to."""
        names = defaultdict[str, list[str]](list)
        for node in nodes:
            if node in self._pinned:
                names[self._pinned[node]].append(self._nodes[node].name)
        reasons = sorted(names, key=lambda reason: -len(names[reason]))[:MAX_REASONS]
        return "; ".join(f"{reason} ({listed(names[reason], MAX_NODE_NAMES)})" for reason in reasons)

    def _describe_minimum(self, pool: Pool, part: IdlePart) -> str:
        """Name the node groups that fall below their minimum once *part* and those before it are gone."""
        parts = FREED_PARTS[: FREED_PARTS.index(part) + 1]
        names = [self._nodes[node].name for node in pool.nodes if self._freed.get(node) in parts]
        groups = PoolLimits(self._case.cluster, ()).check_removal(names).columns["pool"] if pool.groups else ()
        return f"; the minimum of {listed(list(dict.fromkeys(groups)))} keeps them too" if groups else ""
