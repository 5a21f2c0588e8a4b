"""Copy a state cheaply for scheduling trials."""

from gxsim.kube.scheduler.nodes import NodeTable
from gxsim.kube.scheduler.signatures import KnownSignatures
from gxsim.kube.state import ClusterState
from gxsim.kube.state.selection import get_service_lookup


def trial_state(state: ClusterState, *, with_history: bool = True) -> ClusterState:
    """Return a copy of *state* for scheduling trials.

    The scheduler's indexes are first built in *state* itself, so that all such copies share them. For
    *with_history*, see ``ClusterState.copy``.
    """
    build_scheduler_indexes(state)
    return state.copy(with_history=with_history)


def build_scheduler_indexes(state: ClusterState) -> None:
    """Index the nodes, pod templates and Services of *state*. Later copies of it share these indexes."""
    NodeTable(state)
    state.records.get_or_create(KnownSignatures).template_signatures(state)
    get_service_lookup(state)
