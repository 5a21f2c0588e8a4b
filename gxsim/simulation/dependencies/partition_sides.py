"""The sides of a run's network partitions, and where a new connection from each of them lands."""

from collections.abc import Sequence

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.state.degradation import OUTSIDE
from gxsim.kube.state.timeline import Timeline
from gxsim.model.k8s.cluster import Service
from gxsim.simulation.dependencies.entry_nodes import cut_off_nodes, unreachable_nodes
from gxsim.simulation.dependencies.reachability import receives_traffic

POD_QUANTITIES = ("pod_running", "pod_answering", "pod_stalled", "pod_endpoint", "pod_terminating")


class PartitionSides:
    """Groups the nodes and pods that all partitions of *timeline* treat alike. Arrays have a column per *times_s*.

    Attributes
    ----------
    count, main
        The number of sides, and the largest one that keeps the control plane.
    of_node, of_pod
        The side of each node's host, and of each pod.
    """

    def __init__(self, timeline: Timeline, times_s: NDArray):
        state, cuts = timeline.state, [cut for cut in timeline.degradations if cut.severs]
        node_count = len(state.nodes)
        node = np.concatenate([np.arange(node_count), state.pod_node.clip(min=0)])
        pod = np.concatenate([np.full(node_count, OUTSIDE), np.arange(len(state.pod_names))])
        is_cut_off = cut_off_nodes(timeline, times_s)
        traits = [targets.has(node, pod) for cut in cuts for targets in (cut.near, cut.far) if targets]
        traits.append(np.asarray(is_cut_off.any(axis=0))[node])
        _, samples, sides = np.unique(np.vstack(traits), axis=1, return_index=True, return_inverse=True)
        self.count, sides = len(samples), sides.ravel()
        self.of_node, self.of_pod = sides[:node_count], sides[node_count:]

        node, pod = node[samples], pod[samples]
        self._passes = np.ones((self.count, self.count, len(times_s)), bool)
        for cut in cuts:
            is_apart = cut.affects_link(node[:, None], pod[:, None], node[None], pod[None])
            self._passes &= ~((is_apart | is_apart.T)[:, :, None] & cut.is_active_at(times_s))

        # kube-proxy keeps the endpoints that it last learned while its node is cut off from the control plane.
        is_stale = is_cut_off[:, node].T
        self._synced = np.maximum.accumulate(np.where(is_stale, 0, np.arange(len(times_s))), axis=1)
        sizes = np.bincount(self.of_node, minlength=self.count)
        self.main = int(np.argmax(sizes + node_count * ((sizes > 0) & ~is_stale.any(axis=1))))

        columns = {name: np.array([timeline.at(name, time_s) for time_s in times_s]).T for name in POD_QUANTITIES}
        self._endpoint, self._terminating = columns["pod_endpoint"], columns["pod_terminating"] > 0
        self._answers = (columns["pod_running"] > 0) & (columns["pod_answering"] > 0) & (columns["pod_stalled"] == 0)
        self._answers &= ~unreachable_nodes(timeline, times_s).T[state.pod_node.clip(min=0)]

    def route(self, service: Service, pods: Sequence[int], *, picks_member: bool) -> NDArray:
        """Return the (sides, sides, times) chance that a call from one side reaches a working pod on another.

        *pods* are those of *service*. A caller that *picks_member* uses only the ones that it reaches.
        """
        rows = np.array(pods, np.intp)
        listed = receives_traffic(service, self._endpoint[rows], self._terminating[rows])
        on_side = (self.of_pod[rows] == np.arange(self.count)[:, None]).astype(float)
        chances = np.zeros(self._passes.shape)
        for side in range(self.count):
            known = listed[:, self._synced[side]]
            reached = (on_side @ (known & self._answers[rows])) * self._passes[side]
            chances[side] = reached / np.maximum(reached.sum(axis=0) if picks_member else known.sum(axis=0), 1)
        return chances

    def has_quorum(self, pods: Sequence[int], needed: int) -> NDArray[np.bool_]:
        """Return a (sides, times) mask of where at least *needed* of the *pods* work and are reachable."""
        rows = np.array(pods, np.intp)
        reached = self._passes[:, self.of_pod[rows]] & self._answers[rows]
        return np.asarray(reached.sum(axis=1) >= needed)
