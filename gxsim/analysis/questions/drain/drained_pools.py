"""Explain the pods that stay Pending because a drain cordons every node of the only pool that they may use."""

from collections.abc import Collection, Sequence

from msgspec import structs

from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.fixes.remediation.usable_nodes import find_usable_nodes
from gxsim.analysis.questions.drain.blockers import WITHOUT_NODE, Obstacle
from gxsim.kube.state import ClusterState
from gxsim.loader.node_pools.membership import Pool, find_pools
from gxsim.simulation.reasons import Reason, ReasonCode

ONE_AT_A_TIME = (
    "To upgrade the pool, replace one node at a time: gxsim drain pool/{pool} --all --surge 1. "
    "To retire it, first let these pods select or tolerate other nodes"
)


def find_drained_pools(state: ClusterState, drained: Collection[int]) -> list[Pool]:
    """Return the pools of several nodes that are all among the rows *drained*."""
    if len(drained) < 2:
        return []
    return [pool for pool in find_pools(state) if len(pool.nodes) > 1 and set(pool.nodes).issubset(drained)]


def find_pool_name(state: ClusterState, drained: Collection[int]) -> str:
    """Return the name of the pool that consists of the rows *drained*, or "" if there is none."""
    pools = find_drained_pools(state, drained)
    return next((pool.name for pool in pools if len(pool.nodes) == len(drained)), "")


def with_pool_causes(
    obstacles: Sequence[Obstacle], state: ClusterState, drained: Collection[int], final_state: ClusterState
) -> list[Obstacle]:
    """Give that cause, and its fix, to the *obstacles* whose pods may only run in a pool that is *drained* whole."""
    pools = find_drained_pools(state, drained)
    if not pools:
        return list(obstacles)
    rows = {final_state.pod_key(pod): pod for pod in range(len(final_state.pod_names))}
    explained = []
    for obstacle in obstacles:
        if obstacle.cause in WITHOUT_NODE and not obstacle.remedy and obstacle.pod in rows:
            usable = find_usable_nodes(state, final_state.template_of(rows[obstacle.pod]))
            # A pod that may use only one node would wait for it in an upgrade too.
            if pool := next((pool for pool in pools if len(usable) > 1 and usable.issubset(pool.nodes)), None):
                why = Reason(ReasonCode.POOL_DRAINED, pool.name)
                obstacle = structs.replace(obstacle, why=why, remedy=_propose_upgrade(pool.name))
        explained.append(obstacle)
    return explained


def propose_for_drained_pool(impact: Impact) -> Proposal | None:
    """Return the fix for *impact* if no node of its pool is left. A replica would stay Pending too."""
    if isinstance(impact.reason, Reason) and impact.reason.code is ReasonCode.POOL_DRAINED:
        return _propose_upgrade(impact.reason.object)
    return None


def _propose_upgrade(pool: str) -> Proposal:
    return Proposal.from_text(ONE_AT_A_TIME.format(pool=pool))
