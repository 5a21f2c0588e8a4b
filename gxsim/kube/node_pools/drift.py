"""Karpenter's drift: the nodes that no longer match their NodePool after a change, and what keeps them.

Sources, in karpenter pkg/controllers: nodeclaim/disruption/drift.go and disruption/drift.go.
"""

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from gxsim.kube.node_pools.candidates import INSTANCE_TYPE
from gxsim.kube.node_pools.consolidation import find_eviction_blockers
from gxsim.kube.node_pools.disruption import DRIFTED, Blocker, KeepCause, pods_to_move, remaining_disruptions
from gxsim.kube.node_pools.scale_up import is_running, plan_scale_up
from gxsim.kube.scheduler import SchedulerProfile
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import NodePool, is_instance_label

DELETED, EXPIRED = "NodePool deleted", "expired"


class DriftedNode(NamedTuple):
    """The name of a drifted ``node``, its ``pool`` after the change, and the ``fields`` that no longer match."""

    node: str
    pool: NodePool
    fields: tuple[str, ...]

    @property
    def is_deleted(self) -> bool:
        """True if the NodePool is gone."""
        return self.fields == (DELETED,)

    @property
    def is_forceful(self) -> bool:
        """True if the node is drained at once, without waiting for budgets or for a replacement."""
        return self.is_deleted or self.fields == (EXPIRED,)


def find_drift(
    old_pools: Sequence[NodePool], new_pools: Sequence[NodePool], nodes: Sequence[Node]
) -> list[DriftedNode]:
    """List the *nodes* that Karpenter replaces because its NodePools change from *old_pools* to *new_pools*."""
    by_name, drifts = {pool.name: pool for pool in new_pools}, []
    for old in (pool for pool in old_pools if pool.disruption and pool.name in by_name):
        new, members = by_name[old.name], [node for node in nodes if old.has(node)]
        if new.disruption is None:  # A malformed NodePool keeps its source.
            drifts += [DriftedNode(node.name, new, (DELETED,)) for node in members if not new.source]
            continue
        changed = find_changed_fields(old, new)
        for node in members if changed or old.requirements != new.requirements else ():
            labels = _with_instance_labels(node, old)
            unmet = [key for key in _find_unmet(new, labels) if key not in _find_unmet(old, labels)]
            if fields := (*changed, *(f"requirement {key}" for key in unmet)):
                drifts.append(DriftedNode(node.name, new, fields))
    return drifts


def find_changed_fields(old: NodePool, new: NodePool) -> list[str]:
    """List the changed fields of the NodePool's template and node class that make all its nodes drift."""
    if not (old.disruption and new.disruption):
        return []
    grace_periods_s = old.disruption.termination_grace_period_s, new.disruption.termination_grace_period_s
    pairs = {
        "labels": (old.labels, new.labels),
        "taints": ({*old.taints}, {*new.taints}),
        "startupTaints": ({*old.startup_taints}, {*new.startup_taints}),
        "nodeClassRef": (old.node_class, new.node_class),
        "expireAfter": (old.disruption.expire_after_s, new.disruption.expire_after_s),
        "terminationGracePeriod": grace_periods_s,
    }
    changed = [name for name, (before, after) in pairs.items() if before != after]
    for kind in sorted(old.written_fields.keys() & new.written_fields.keys()):
        names = {name for name, _ in old.written_fields[kind].items() ^ new.written_fields[kind].items()}
        changed += [f"{kind} {name}" for name in sorted(names)]
    return changed


def _with_instance_labels(node: Node, pool: NodePool) -> Mapping[str, str]:
    """Return the labels of *node*, completed by those that its instance type implies."""
    instance_type = node.labels.get(INSTANCE_TYPE)
    same = (offering.node for offering in pool.offerings if offering.node.labels.get(INSTANCE_TYPE) == instance_type)
    implied = {key: value for key, value in next(same, node).labels.items() if is_instance_label(key)}
    return {**implied, **node.labels}


def _find_unmet(pool: NodePool, labels: Mapping[str, str]) -> list[str]:
    """List the keys of the requirements of *pool* that *labels* violate.

    A real node has all the provider's labels, so one that the input lacks is no evidence of drift.
    """
    rules = (rule for rule in pool.requirements if rule.key in labels or rule in pool.custom_requirements)
    return [*dict.fromkeys(rule.key for rule in rules if not rule.matches(labels))]


def drift_budget(state: ClusterState, pool: NodePool) -> float:
    """Return how many drifted nodes of *pool* are replaced at a time. A scheduled budget of 0 only delays that."""
    now = remaining_disruptions(state, pool, DRIFTED, state.cluster.taken_unix_s)
    return now or remaining_disruptions(state, pool, DRIFTED, None)


def find_drift_blockers(
    state: ClusterState, node: int, pool: NodePool, profile: SchedulerProfile, leaving: Collection[int] = ()
) -> Iterator[Blocker]:
    """Yield what keeps Karpenter from replacing the drifted *node* now, while the nodes *leaving* are replaced.

    With a ``terminationGracePeriod``, pods do not keep their node (NewCandidate in disruption/types.go).
    """
    if pool.autoscaler and not is_running(state, pool.autoscaler):
        yield Blocker(KeepCause.AUTOSCALER_DOWN)
        return
    if not drift_budget(state, pool):
        yield Blocker(KeepCause.NODE_BUDGET)
        return
    is_forced = pool.disruption is not None and pool.disruption.termination_grace_period_s is not None
    if blockers := [entry for entry in find_eviction_blockers(state, node) if entry.pod is None or not is_forced]:
        yield from blockers
        return
    pools = [other for other in state.cluster.node_pools if other.scaler is pool.scaler]
    nodes = [node, *leaving]
    plan = plan_scale_up(state, pods_to_move(state, nodes), profile, pools=pools, leaving=nodes)
    for pod, refusals in plan.refusals.items():
        if any(refusal.cause.is_unknown for refusal in refusals):
            yield Blocker(KeepCause.UNKNOWN_SETTINGS, setting="node shape")
        else:
            yield Blocker(KeepCause.NO_FIT, pod)
