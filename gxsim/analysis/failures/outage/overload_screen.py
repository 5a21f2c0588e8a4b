"""A cheap test that a node failure overloads no workload, wherever the displaced pods are rescheduled."""

from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.analysis.base.runs.parallel import Nodes
from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.table import Pods
from gxsim.kube.demand.supply import HOST_WEIGHT, MIN_WEIGHT, NO_ROW
from gxsim.kube.state import CPU, PENDING, PODS, ClusterState
from gxsim.loader.case import Case
from gxsim.simulation.results.overloads import FULL


class OverloadScreen:
    """Conservative bounds on the load in *state*, which must not change meanwhile."""

    def __init__(self, state: ClusterState, case: Case):
        self._meter = LoadMeter(replace(case.model, ledgers=()), state, case.began_unix_s)  # No failure adds writes.
        self._state, self._cpu = state, self._meter.cpu
        self._bound = state.pod_active & (state.pod_node != PENDING)
        self._serving = self._bound & state.pod_ready & state.pod_serving
        self._schedulable = state.allocatable[:, CPU] - state.requested[:, CPU]
        # However full its node becomes, a pod gets this share of its request.
        fullest = np.maximum(state.allocatable, state.requested)
        weights = fullest[:, CPU] + MIN_WEIGHT * fullest[:, PODS] + HOST_WEIGHT
        self._guaranteed_share = (self._cpu.capacity / weights).min(initial=np.inf)
        requests = self._meter.requests
        self._varies = requests is not None and requests.load.varies
        # Otherwise, neither a replacement nor a further pod adds to the load on any other.
        self._depends_on_new_pods = requests is not None and (
            requests.topology.depends_on_placement
            or bool(requests.topology.connection_limits and state.cluster.autoscalers)
        )

    def may_overload(self, nodes: Nodes) -> bool:
        """Return False if the failure of *nodes* is guaranteed to overload nothing. True is inconclusive."""
        if not self._meter.limits:
            return False
        if self._varies:
            return True
        cpu, pod_node = self._cpu, self._state.pod_node
        is_displaced = self._bound & np.isin(pod_node, nodes)
        wanted = self._bound_wanted_milli(nodes, is_displaced)
        if wanted is None:
            return True
        is_affected = np.isin(cpu.rows, cpu.rows[is_displaced])
        if self._meter.requests:
            is_affected |= self._meter.requests.is_on_path
        is_affected &= self._bound & (cpu.rows != NO_ROW)
        if (wanted > cpu.usable)[is_affected].any():
            return True
        if (wanted <= self._guaranteed_share * cpu.weight)[self._bound & (cpu.rows != NO_ROW)].all():
            return False
        used, staying = np.minimum(wanted, cpu.usable), self._bound & ~is_displaced
        idle = cpu.capacity - cpu.host - np.bincount(pod_node[staying], used[staying], len(cpu.capacity))
        unrequested = np.maximum(used - self._state.template_requests[self._state.pod_template, CPU], 0)
        admitted = np.maximum(self._schedulable, 0) + unrequested[is_displaced].sum()
        arriving = np.minimum(admitted, used[is_displaced].sum())
        return bool(np.delete(arriving > idle, nodes).any())

    def _bound_wanted_milli(self, nodes: Nodes, is_displaced: NDArray[np.bool_]) -> NDArray[np.float64] | None:
        """Return the most CPU that each pod or its replacement needs, or None if another limit may be reached.

        No pod gets more work than at the moment when the fewest serve, unless a step then stops calling it.
        """
        meter, cpu, survivors = self._meter, self._cpu, self._serving & ~is_displaced
        wanted = cpu.with_hot_pods(cpu.wanted_milli(survivors, if_serving=True), self._bound)
        requests, first = meter.requests, len(meter.demand)
        is_path_hit = requests is not None and (is_displaced & requests.is_on_path).any()
        if requests and is_path_hit and (self._depends_on_new_pods or requests.loses_step(survivors)):
            return None
        if requests or len(meter.limits) > first:
            pods = Pods(self._state.pod_node, self._bound & ~is_displaced, survivors, nodes)
            utilisation, survivor_milli = meter.measure_pods(pods)
            if (utilisation.saturation[first:] > FULL).any():
                return None
            if requests:
                busiest_milli, is_routed = np.zeros(first + 1), requests.is_on_path & (cpu.rows != NO_ROW)
                np.maximum.at(busiest_milli, cpu.rows[survivors & is_routed], survivor_milli[survivors & is_routed])
                if (utilisation.pods[cpu.rows[is_displaced & is_routed]] == 0).any():
                    return None
                wanted = np.where(is_routed, np.fmax(wanted, busiest_milli[cpu.rows]), wanted)
        return np.where(np.isnan(wanted), cpu.weight, wanted)
