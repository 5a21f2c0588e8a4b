"""A cheap test that a node failure overloads no workload, wherever the displaced pods are rescheduled."""

import numpy as np

from gxsim.analysis.core.parallel import Nodes
from gxsim.kube.controllers.hpa.load import ConfiguredLoad
from gxsim.kube.demand.supply import HOST_WEIGHT, MIN_WEIGHT, NO_ROW, build_cpu_model
from gxsim.kube.state import CPU, PENDING, PODS, ClusterState
from gxsim.loader.case import Case


class OverloadScreen:
    """Conservative bounds on the CPU demand in *state*, which must not change meanwhile."""

    def __init__(self, state: ClusterState, case: Case):
        self._state, self._cpu = state, build_cpu_model(state, case.model)
        self._bound = state.pod_active & (state.pod_node != PENDING)
        self._serving = self._bound & state.pod_ready & state.pod_serving
        self._schedulable = state.allocatable[:, CPU] - state.requested[:, CPU]
        # However full its node becomes, a pod gets this share of its request.
        fullest = np.maximum(state.allocatable, state.requested)
        weights = fullest[:, CPU] + MIN_WEIGHT * fullest[:, PODS] + HOST_WEIGHT
        self._guaranteed_share = (self._cpu.capacity / weights).min(initial=np.inf)
        load, entries = ConfiguredLoad(case.model, case.began_unix_s), self._cpu.demand.entries
        self._varies = bool(case.model.populations) and any(load.demand_per_request(state, e) for e in entries)

    def may_overload(self, nodes: Nodes) -> bool:
        """Return False if the failure of *nodes* is guaranteed to overload nothing. True is inconclusive."""
        if not self._cpu.demand or self._varies:
            return self._varies
        cpu, pod_node = self._cpu, self._state.pod_node
        is_displaced = self._bound & np.isin(pod_node, nodes)
        # No pod gets more work than at the moment when the fewest serve.
        wanted = cpu.wanted_milli(self._serving & ~is_displaced, if_serving=True)
        wanted = np.where(np.isnan(wanted), cpu.weight, wanted)
        is_affected = self._bound & np.isin(cpu.rows, cpu.rows[is_displaced]) & (cpu.rows != NO_ROW)
        if (wanted > cpu.limit)[is_affected].any():
            return True
        if (wanted <= self._guaranteed_share * cpu.weight)[self._bound & (cpu.rows != NO_ROW)].all():
            return False
        used, staying = np.minimum(wanted, cpu.limit), self._bound & ~is_displaced
        idle = cpu.capacity - cpu.host - np.bincount(pod_node[staying], used[staying], len(cpu.capacity))
        unrequested = np.maximum(used - self._state.template_requests[self._state.pod_template, CPU], 0)
        admitted = np.maximum(self._schedulable, 0) + unrequested[is_displaced].sum()
        arriving = np.minimum(admitted, used[is_displaced].sum())
        return bool(np.delete(arriving > idle, nodes).any())
