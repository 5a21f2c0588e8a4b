"""Record when consensus groups cannot keep a leader, so that the dependency graph treats them as down."""

from gxsim.kube.state.timeline import Timeline
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.delays import delays_by_region
from gxsim.simulation.engine.raft_groups import simulate_elections
from gxsim.simulation.raft.write_stalls import LEADERLESS, find_leaderless_periods
from gxsim.util.rng import Streams


def record_leaderless(timeline: Timeline, model: Model, seed: int) -> None:
    """Simulate the elections of each consensus group and add its leaderless periods to *timeline*.

    The random draws match those behind the table ``write_gaps``.
    """
    delays_s = delays_by_region(model.network, timeline.state.nodes)
    for history in simulate_elections(timeline, model.consensus_groups, delays_s, Streams(seed)):
        times_s, is_leaderless = find_leaderless_periods(history, timeline.horizon_s)
        if not is_leaderless.any():
            continue
        for time_s, value in zip(times_s.tolist(), is_leaderless.tolist(), strict=True):
            timeline.level((LEADERLESS, history.members.group.name), time_s, float(value))
