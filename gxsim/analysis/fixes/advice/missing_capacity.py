"""Count the nodes and the quota that second replicas lack, before their rollout is simulated.

A rollout into a full cluster is the most expensive run there is, and it only shows that nodes are missing.
"""

from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.base.change import WITH, Change
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.fit.placement.required_quotas import RequiredQuotas, find_quota_limits
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.analysis.fixes.remediation.fixes import (
    TOPOLOGY_KEYS,
    group_by_workload,
    list_copied_nodes,
    parse_fixes,
)
from gxsim.analysis.fixes.remediation.remedy import Remedy
from gxsim.analysis.fixes.remediation.replica_trials import ReplicaTrial, WantedReplicas, find_scaled_owner
from gxsim.analysis.fixes.remediation.unblock import Unblocker
from gxsim.analysis.inputs.gaps.assumed_cluster import has_assumed_nodes


class MissingCapacity(NamedTuple):
    """The names of the *nodes* to copy, one for each new node, and the limits that *quotas* need."""

    nodes: Sequence[str] = ()
    quotas: RequiredQuotas = frozendict()


def count_missing_capacity(start: SimulationStart, changes: Sequence[Change]) -> MissingCapacity:
    """Return what the cluster at *start* lacks for the replicas that *changes* add, beyond the nodes that they add.

    This is a lower bound. Only the rollout shows what its surge pods and the next failure need.
    """
    state, case = start.state, start.case
    shorthands = parse_fixes([change.value for change in changes if change.option == WITH], case.cluster)
    wanted = []
    for target, fixes in group_by_workload(shorthands).items():
        row = find_scaled_owner(state, target.key)
        if row is not None and any(fix.kind is Remedy.REPLICA for fix in fixes):
            spread_key = next((TOPOLOGY_KEYS[fix.kind] for fix in fixes if fix.kind in TOPOLOGY_KEYS), "")
            wanted.append(WantedReplicas(row, 2, spread_key))
    if not wanted:
        return MissingCapacity()
    trial = ReplicaTrial(state, case.model, wanted)
    quotas = find_quota_limits((trial.state, item.owner, 0) for item in wanted) if case.cluster.quotas else {}
    if has_assumed_nodes(case.cluster) or not trial.pending:
        return MissingCapacity(quotas=quotas)
    unblocker = Unblocker(trial.state, case.model, case.profile).without_preemption()
    proposal = unblocker.propose([Unavailability(pending=tuple(trial.pending))], list_copied_nodes(changes))
    return MissingCapacity(proposal.new_nodes if proposal else (), quotas)
