"""Reschedule the pods of a failure in a copy of the cluster that a mix of new nodes has joined."""

from collections.abc import Iterable
from dataclasses import replace
from functools import cached_property

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.buying.trial_nodes import add_copies
from gxsim.analysis.fit.checker import FitChecker
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable, list_pods_needing_nodes
from gxsim.analysis.fit.outcomes import Rescheduling, pending_despite_pools
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.analysis.fixes.remediation.causes import Unavailability
from gxsim.kube.scheduler import SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState


class MixTrial:
    """A copy of *state* with a new, empty node like each one that *likes* names. Nodes go down by *disruption*."""

    def __init__(
        self, state: ClusterState, profile: SchedulerProfile, disruption: NodeDisruption, likes: Iterable[str]
    ):
        self._profile, self._disruption = profile, disruption
        self._joined = trial_state(state, with_history=False)
        originals = [state.nodes[state.node_index[name]] for name in likes]
        self._new_nodes = add_copies(self._joined, originals, profile) if originals else []

    def is_harmless(self, failure: Unavailability) -> bool:
        """Return True if a cheap test shows that no pod stays Pending. False is inconclusive."""
        if failure.pending:
            return False
        state, nodes = self._settled, self._list_failed_nodes(failure)
        if not all(is_reschedulable(state, pod, nodes) for pod in list_pods_needing_nodes(state, nodes)):
            return False
        return self._checker.is_certain_to_fit(nodes)

    def reschedule(self, failure: Unavailability, *, awaits_repair: bool) -> Rescheduling:
        """Reschedule the pods of *failure* in a copy. Those for which an autoscaler adds a node are not ``pending``.

        With *awaits_repair*, nor are those that fit once a pool of fixed size has replaced its failed node.
        """
        state, nodes = self._joined if failure.pending else self._settled, self._list_failed_nodes(failure)
        moving = failure.pending or list_pods_needing_nodes(state, nodes, self._disruption)
        after = FitChecker(state, self._profile, self._disruption).reschedule(nodes, moving)
        autoscaled = [pool for pool in state.cluster.node_pools if pool.autoscaler]
        replaced = tuple(
            row for row in nodes if awaits_repair or any(pool.has(state.nodes[row]) for pool in autoscaled)
        )
        return replace(after, pending=tuple(pending_despite_pools(replace(after, nodes=replaced), self._profile)))

    def _list_failed_nodes(self, failure: Unavailability) -> Nodes:
        """Return the nodes of *failure*, and the new ones that go down with them."""
        state = self._joined
        return (*failure.nodes, *(row for row in self._new_nodes if failure.takes_down(state, state.nodes[row])))

    @cached_property
    def _settled(self) -> ClusterState:
        """The cluster before a failure. The pods that are Pending today have taken what they can of the new nodes."""
        if not (self._new_nodes and self._joined.pending_pods()):
            return self._joined
        state = trial_state(self._joined, with_history=False)
        PodPlacer(state, self._profile).place_pending()
        return state

    @cached_property
    def _checker(self) -> FitChecker:
        return FitChecker(self._settled, self._profile, self._disruption)
