"""Hands the dependency graph what the elections of a run come to."""

from gxsim.consensus.conditions import FELT
from gxsim.consensus.leaderless import LEADERLESS, leaderless
from gxsim.consensus.profiles import profile_of
from gxsim.engine.raft_groups import leader_histories
from gxsim.model.model import Model
from gxsim.rng import Streams
from gxsim.timeline import Timeline
from gxsim.traffic.delays import node_delays

FAR = 0.25  # of an election timeout, one way: on shorter links a vote and its answer take less than half of one


def record_leaderless(timeline: Timeline, model: Model, seed: int) -> None:
    """Add to *timeline* when each group of *model* keeps no leader, with the draws of the table ``write_gaps``.

    Elections are played only where links or disks can keep a majority from a leader.
    """
    groups = model.consensus_groups
    is_degraded = any(degradation.action in FELT for degradation in timeline.degradations)
    if not groups or not (is_degraded or _has_all_regions(timeline, model)):
        return
    delays_s = node_delays(model.network, timeline.state.nodes)
    played = [g for g in groups if is_degraded or delays_s.max(initial=0.0) > FAR * profile_of(g).election_timeout_s]
    for history in leader_histories(timeline, played, delays_s, Streams(seed)):
        times_s, in_vain = leaderless(history, timeline.horizon_s)
        for time_s, is_so in zip(times_s.tolist(), in_vain.tolist(), strict=True) if in_vain.any() else ():
            timeline.level((LEADERLESS, history.members.group.name), time_s, float(is_so))


def _has_all_regions(timeline: Timeline, model: Model) -> bool:
    """Whether the delays between all nodes are known; answers that show no delay do not ask for them."""
    if model.network is None:
        return False
    regions = {region.name for region in model.network.regions}
    return all(node.labels.get(model.network.region_label, "") in regions for node in timeline.state.nodes)
