"""Schedule many pods at once, in queue order and without a clock."""

from collections.abc import Iterable

from gxsim.kube.scheduler.decision import Decision
from gxsim.kube.scheduler.framework import Framework
from gxsim.kube.scheduler.plugins.priority_sort import sorted_queue
from gxsim.kube.state import ClusterState
from gxsim.model.k8s.scheduler_profile import DEFAULT_PROFILE, SchedulerProfile
from gxsim.util.gc_tuning import collector_paused
from gxsim.util.rng import Streams


def place(
    state: ClusterState,
    pods: Iterable[int] | None = None,
    *,
    profile: SchedulerProfile = DEFAULT_PROFILE,
    ties: Streams | None = None,
) -> list[Decision]:
    """Try to schedule each of *pods* once in queue order, bind those that fit, and return the decisions.

    By default all unscheduled pods are tried. Nothing is preempted; a decision only reports where preemption would
    help. Ties between nodes go to the first by name, or are broken randomly with the random streams *ties*.
    """
    framework = Framework(state, profile, ties)
    if pods is None:
        pods = state.pending_pods()
    decisions = []
    with collector_paused():  # Garbage collection over all decisions would take a fifth of the time.
        for batch in framework.decide_batches(sorted_queue(state, pods)):
            framework.bind_all(batch)
            decisions += batch
    return decisions
