"""Find which nodes the autoscalers remove, and describe what keeps the others."""

from collections import defaultdict
from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from typing import Annotated, NamedTuple

from gxsim.analysis.base.runs.runner import SimulationStart, create_simulation
from gxsim.analysis.base.runs.work_budget import DEFAULT_WORK
from gxsim.analysis.fit.placement.place import Placed
from gxsim.kube.node_pools.consolidation import DO_NOT_DISRUPT
from gxsim.kube.node_pools.disruption import Blocker, KeepCause, NodeDecision, ScaleDownAction, pods_to_move
from gxsim.kube.node_pools.group_scale_down import SYSTEM_NAMESPACE
from gxsim.kube.node_pools.removal import MAX_DRAIN_S, Consolidation
from gxsim.kube.node_pools.scale_down import find_eviction_blockers, plan_scale_down
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.kube.state.node_pools import PoolActivity, RemovalSetup, ScaleDownActivity
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.model.base.table import Joined, Row, Table, TableSchema
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import Scaler
from gxsim.util.rng import Streams
from gxsim.util.units import counted


class ScaleDownRow(Row, frozen=True):
    """What the node autoscalers do with each node if nothing else changes. Only for clusters that have one."""

    node: Annotated[str, "Name of the node", "Node"]
    pool: Annotated[str, "Its node pool; empty: none", "Pool"]
    autoscaler: Annotated[str, "karpenter or cluster-autoscaler; empty: none"]
    action: Annotated[str, f"One of {', '.join(ScaleDownAction)}. The nodes to remove can all go together", "Action"]
    to_move: Annotated[int, "Its pods, without DaemonSet and static pods", "Pods"]
    replacement: Annotated[str, "Instance type of the cheaper node that replaces it; empty: none"]
    merged_with: Annotated[Joined, "Other nodes that the same node replaces"]
    causes: Annotated[str, f"Why it stays, as a list of {', '.join(KeepCause)}"]
    why: Annotated[str, "The causes in words", "Why"]
    workloads: Annotated[Joined, "The workloads whose pods keep it"]


SCALE_DOWN = TableSchema.of(ScaleDownRow, "scale_down", given_by=("gxsim whatif", "gxsim size"))
PHRASES = {
    KeepCause.NOT_AUTOSCALED: "no autoscaler manages it",
    KeepCause.AUTOSCALER_DOWN: "the autoscaler is not running",
    KeepCause.DISABLED: "{setting}",
    KeepCause.TOO_MANY_UNREADY: "too many nodes are not Ready",
    KeepCause.AT_MINIMUM: "the pool is at its minimum of {limit:.0f}",
    KeepCause.AT_CLUSTER_MINIMUM: "the cluster would fall below the minimum of {setting}",
    KeepCause.BEING_DELETED: "the autoscaler is already deleting it",
    KeepCause.NODE_BUDGET: "the NodePool's budget allows no disruption",
    KeepCause.NODE_ANNOTATION: "its annotation {setting}",
    KeepCause.UTILISATION: "{value:.0%} of {setting} is requested (threshold {limit:.0%})",
    KeepCause.NOT_EMPTY: "it has pods, and the policy is WhenEmpty",
    KeepCause.NOT_SAFE_TO_EVICT: "{pods} marked as not safe to evict",
    KeepCause.RUNS_TO_COMPLETION: "{pods} with safe-to-evict: on-completion",
    KeepCause.DO_NOT_DISRUPT: f"{{pods}} with {DO_NOT_DISRUPT}",
    KeepCause.NOT_REPLICATED: "{pods} without a built-in controller",
    KeepCause.SYSTEM_POD: f"{{pods}} of {SYSTEM_NAMESPACE} without a PDB",
    KeepCause.LOCAL_STORAGE: "{pods} with an emptyDir or hostPath",
    KeepCause.PDB: "{pods} blocked by a PDB",
    KeepCause.NO_FIT: "no other node for {pods}",
    KeepCause.PREFERENCE: "{pods} with a preferred affinity or spread",
    KeepCause.RELAUNCHED: "its evicted pods would need a new node again",
    KeepCause.NO_CHEAPER_NODE: "no cheaper node holds its pods",
    KeepCause.SPOT_TO_SPOT: "its pods need a node, and Spot does not replace Spot",
    KeepCause.UNKNOWN_SETTINGS: "the pool's {setting} is unknown",
    KeepCause.UNKNOWN_PRICE: "its pods need a node; a cheaper one may exist",
    KeepCause.NOT_CHECKED: "not checked; only the emptiest nodes are",
}
# Without a known autoscaler these are left out, because they prevent emptying the node in the first place.
_DRAIN_CAUSES = (KeepCause.NOT_REPLICATED, KeepCause.PDB)
MAX_SETTLING_S, QUIET_S = 86_400.0, 2 * MAX_DRAIN_S  # By then a drain has ended, and its pods are Ready again.


class ScaleDown(NamedTuple):
    """The ``decisions`` on all nodes, their ``table``, and the ``nodes`` that are left."""

    decisions: list[NodeDecision]
    table: Table[ScaleDownRow]
    nodes: list[Node]


def predict_scale_down(placed: Placed) -> ScaleDown:
    """Find what the autoscalers do with the nodes of *placed* if nothing else changes."""
    settled = _simulate_consolidation(placed)
    decisions = plan_scale_down(placed.state, settled, placed.framework.profile)
    return ScaleDown(decisions, _build_table(placed.state, settled, decisions), _list_remaining(settled, decisions))


def predict_remaining_nodes(placed: Placed) -> list[Node]:
    """Return only the ``nodes`` of ``predict_scale_down``, which saves the trials that explain Karpenter's choices."""
    settled = _simulate_consolidation(placed)
    decisions = plan_scale_down(placed.state, settled, placed.framework.profile, [Scaler.CLUSTER_AUTOSCALER])
    return _list_remaining(settled, decisions)


def _list_remaining(settled: ClusterState, decisions: Iterable[NodeDecision]) -> list[Node]:
    removed = {decision.node for decision in decisions if not decision.blockers}
    return [node for row, node in enumerate(settled.nodes) if settled.node_exists[row] and row not in removed]


def find_kept_nodes(placed: Placed, nodes: Collection[int]) -> Table[ScaleDownRow]:
    """Return the rows of ``scale_down`` for those *nodes* that their autoscaler keeps even if all others stay."""
    scale_down = predict_scale_down(placed)
    is_kept = []
    for decision in scale_down.decisions:
        is_autoscaled = bool(decision.pool and decision.pool.autoscaler)
        is_kept.append(decision.node in nodes and is_autoscaled and bool(describe_keeping(decision)))
    return scale_down.table.select(is_kept)


def _simulate_consolidation(placed: Placed) -> ClusterState:
    """Return the state in which Karpenter comes to rest, while HPAs and CronJobs stand still and Jobs keep running."""
    if not any(pool.scaler is Scaler.KARPENTER for pool in placed.state.cluster.node_pools):
        return placed.state
    start, state = SimulationStart(placed.case, state=placed.state).with_endless_jobs(), placed.state.copy()
    for row, owner in enumerate(state.owners):
        if owner.kind == "CronJob" and owner.workload.cron:
            suspended = replace(owner.workload, cron=replace(owner.workload.cron, suspend=True))
            state.owners[row] = replace(owner, workload=suspended)
    removal = RemovalSetup(2 * DEFAULT_WORK, is_settling=True)
    run = create_simulation(start, state, Streams(start.seed), (), follows_load=False, every_job=True, removal=removal)

    def has_settled(now: float) -> bool:
        is_busy = state.records.read(ScaleDownActivity).removing or state.records.read(PoolActivity).starting
        return not is_busy and now > state.records.read(Consolidation).last_command_s + QUIET_S

    run.run(MAX_SETTLING_S, is_over=has_settled)
    run.close()
    return state


def _build_table(state: ClusterState, settled: ClusterState, decisions: Sequence[NodeDecision]) -> Table[ScaleDownRow]:
    return SCALE_DOWN.build(
        ScaleDownRow(
            node=state.nodes[decision.node].name,
            pool=decision.pool.name if decision.pool else "",
            autoscaler=decision.pool.scaler.value if decision.pool and decision.pool.autoscaler else "",
            action=decision.action.value,
            to_move=len(pods_to_move(state, [decision.node])),
            replacement=machine_type_of(decision.replacement.node.labels) if decision.replacement else "",
            merged_with=Joined(tuple(state.nodes[node].name for node in decision.merged if node != decision.node)),
            causes=list_causes(decision.blockers),
            why=describe_blockers(decision.blockers) + (", once others are gone" if decision.is_left_over else ""),
            workloads=list_workloads(settled, decision.blockers),
        )
        for decision in decisions
    )


def describe_keeping(decision: NodeDecision) -> str | None:
    """Say why the autoscaler keeps the node even if all others stay. Return "" if it does not, or None if unknown."""
    if decision.is_left_over:
        return ""
    return None if decision.action is ScaleDownAction.UNKNOWN else describe_blockers(decision.blockers)


def describe_scale_down_blockers(state: ClusterState, node: int) -> str:
    """Describe the annotations and pods that keep an autoscaler from removing a *node* that can be emptied."""
    return describe_blockers(entry for entry in find_eviction_blockers(state, node) if entry.cause not in _DRAIN_CAUSES)


def describe_blockers(blockers: Iterable[Blocker]) -> str:
    """Describe *blockers* in a phrase that counts the pods of each cause. Unknown causes show only without others."""
    by_cause = defaultdict[Blocker, list[int | None]](list)
    for blocker in blockers:
        by_cause[blocker._replace(pod=None)].append(blocker.pod)
    shown = [blocker for blocker in by_cause if not blocker.cause.is_unknown] or by_cause
    pods = {blocker: "its pods" if None in rows else counted(len(rows), "pod") for blocker, rows in by_cause.items()}
    return ", ".join(PHRASES[blocker.cause].format(pods=pods[blocker], **blocker._asdict()) for blocker in shown)


def list_causes(blockers: Iterable[Blocker]) -> str:
    return ", ".join(dict.fromkeys(blocker.cause.value for blocker in blockers))


def list_workloads(state: ClusterState, blockers: Iterable[Blocker]) -> Joined:
    return Joined(tuple(sorted({pod_workload_key(state, entry.pod) for entry in blockers if entry.pod is not None})))
