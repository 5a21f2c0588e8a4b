"""Ask ``Unblocker`` for the nodes without which a trial fails a check. The search then tries them.

Each ``find_`` function gives, for each new node, the name of the node in the input that it copies.
"""

from collections.abc import Collection, Iterable, Sequence
from typing import NamedTuple

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.failures.outage.effects import Effect, MemoryKills
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fit.buying.copy_market import CopyMarket
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_quota_limits
from gxsim.analysis.fixes.advice.trial import ANY_KIND, Trial
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.fixes import (
    TOPOLOGY_KEYS,
    group_by_workload,
    list_copied_nodes,
    parse_fixes,
)
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import ReplicaTrial, WantedReplicas, find_scaled_owner
from gxsim.analysis.fixes.remediation.unblock import Unblocker, can_use_new_node
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes
from gxsim.kube.state import NO_OWNER, PENDING, ClusterState, pod_top_owner, pod_workload_key
from gxsim.loader.scenario.targets import ObjectTarget

SHORTAGES = (Effect.OUT_OF_MEMORY, Effect.OVERLOADED)  # what ``find_relief_nodes`` may end


def find_nodes_for_pods(trial: Trial, targets: Sequence[ObjectTarget]) -> list[str]:
    """Return the nodes for the Pending pods of *targets*, and a second node for those that run on only one."""
    state, failures, pending = trial.start.state, list[Unavailability](), list[int]()
    for target in targets:
        pods = trial.list_pods(target)
        nodes = set(state.pod_node[pods].tolist())
        if waiting := [pod for pod in pods if state.pod_node[pod] == PENDING]:
            # The replicas come first. The search would rather drop a spread than buy a node for its rollout.
            surplus = len(pods) - state.owners[pod_top_owner(state, waiting[0])].replicas
            pending += waiting[: max(1, len(waiting) - surplus)]
        if len(nodes) == 1 and PENDING not in nodes:
            failures.append(Unavailability(tuple(nodes)))
    if pending:
        failures.insert(0, Unavailability(pending=tuple(pending)))
    keys = {target.key for target in targets}
    unblocker = Unblocker(
        state, trial.case.model, trial.case.profile, is_wanted=lambda after, pod: pod_workload_key(after, pod) in keys
    )
    return _list_originals(trial, unblocker.propose(failures))


def find_nodes_against_preemption(trial: Trial, base: Trial, targets: Sequence[ObjectTarget]) -> list[str]:
    """Return the nodes with which *base* takes the pods that *targets* have in *trial*, and preempts none."""
    state = base.start.state
    rows = {(owner.kind_in_cluster, owner.key): row for row, owner in enumerate(state.owners)}
    rows |= {(ANY_KIND, owner.key): row for row, owner in enumerate(state.owners) if owner.parent == NO_OWNER}
    successors = {item.old_key: item.new_key for item in trial.start.state.cluster.replacements}
    wanted = []
    for target in targets:  # The pods of a new store are as large as the old ones, beside which they start.
        added = trial.pods.get((ANY_KIND, successors.get(target.key, "")), ())
        count = len(base.list_pods(target)) + len(added) if added else len(trial.list_pods(target))
        wanted.append(WantedReplicas(rows[target.kind, target.key], count))
    unblocker = Unblocker(state, base.case.model, base.case.profile).without_preemption()
    return _list_originals(trial, unblocker.propose_for_replicas(wanted))


def find_nodes_for_failures(
    trial: Trial, failures: Sequence[Unavailability], left_out: Collection[str] = ()
) -> list[str]:
    """Return the nodes after which *failures* leave no pod Pending, except those of the workloads *left_out*."""

    def is_wanted(after: ClusterState, pod: int) -> bool:
        return pod_workload_key(after, pod) not in left_out and can_use_new_node(after, pod)

    unblocker = Unblocker(trial.start.state, trial.case.model, trial.case.profile, is_wanted=is_wanted)
    proposal = unblocker.propose(failures) or unblocker.without_preemption().propose(failures)
    return _list_originals(trial, proposal)


def find_relief_nodes(trial: Trial, workloads: Collection[str], crowded: Collection[str] = ()) -> list[str]:
    """Return a copy of each *crowded* node, or else one node like those that *workloads* run on, if they have any.

    Pods that use more than they request run out of memory or CPU although the scheduler has placed them all. It would
    prefer an empty twin of their node, which every rule allows. Only a simulation tells whether that is enough.
    """
    state = trial.start.state
    rows = (state.node_index[name] for name in sorted(crowded) if name in state.node_index)
    if twins := [like for row in rows for like in _choose_copy(trial, [row])]:
        return twins
    pods = (pod for pod in state.bound_pods().tolist() if pod_workload_key(state, pod) in workloads)
    return _choose_copy(trial, sorted({int(state.pod_node[pod]) for pod in pods}))


def list_crowded_nodes(impacts: Iterable[Impact]) -> frozenset[str]:
    """Name the nodes on which *impacts* kill or evict pods for lack of memory."""
    return frozenset(impact.payload.node for impact in impacts if isinstance(impact.payload, MemoryKills))


def _choose_copy(trial: Trial, rows: Sequence[int]) -> list[str]:
    state = trial.start.state
    like = CopyMarket(state, [state.nodes[row] for row in rows], trial.case.profile).buy_one() if rows else None
    return _find_originals(trial, [like.name]) if like else []


def _list_originals(trial: Trial, proposal: Proposal | None) -> list[str]:
    return _find_originals(trial, proposal.new_nodes) if proposal else []


def _find_originals(trial: Trial, likes: Sequence[str]) -> list[str]:
    """Return the nodes named *likes*, with the original in place of each one that *trial* has added."""
    if has_assumed_nodes(trial.case.cluster):
        return []
    present = {node.name for node in trial.case.cluster.nodes}
    copied = sorted(fix.target.name for fix in trial.fixes if fix.kind is Remedy.ADD_NODE)
    originals = []
    for like in likes:
        originals += [like] if like in present else [name for name in copied if like.startswith(name)][-1:]
    return originals


class MissingCapacity(NamedTuple):
    """The names of the *nodes* to copy, one for each new node, and the limits that *quotas* need."""

    nodes: Sequence[str] = ()
    quotas: RequiredQuotas = frozendict()


def count_missing_capacity(
    start: SimulationStart, changes: Sequence[Change], *, with_surge: bool = False
) -> MissingCapacity:
    """Return what the cluster at *start* lacks for the replicas that *changes* add, beyond the nodes that they add.

    A rollout into a full cluster is the most expensive run there is, and it only shows that nodes are missing.
    This is a lower bound, since surge pods can wait for each other. *with_surge*, they all get a node at once.
    """
    state, case = start.state, start.case
    shorthands = parse_fixes([change.value for change in changes if change.option == WITH], case.cluster)
    wanted = []
    for target, fixes in group_by_workload(shorthands).items():
        row = find_scaled_owner(state, target.key)
        replicas = 2 if any(fix.kind is Remedy.REPLICA for fix in fixes) else 0
        spread_key = next((TOPOLOGY_KEYS[fix.kind] for fix in fixes if fix.kind in TOPOLOGY_KEYS), "")
        if row is not None and (replicas or (spread_key and with_surge)):
            wanted.append(WantedReplicas(row, replicas, spread_key))
    if not wanted:
        return MissingCapacity()
    trial = ReplicaTrial(state, case.model, wanted)
    quotas = find_quota_limits((trial.state, item.owner, 0) for item in wanted) if case.cluster.quotas else {}
    pending = (*trial.pending, *(trial.surge_pods.values() if with_surge else ()))
    if has_assumed_nodes(case.cluster) or not pending:
        return MissingCapacity(quotas=quotas)
    unblocker = Unblocker(trial.state, case.model, case.profile).without_preemption()
    proposal = unblocker.propose([Unavailability(pending=pending)], list_copied_nodes(changes))
    return MissingCapacity(proposal.new_nodes if proposal else (), quotas)
