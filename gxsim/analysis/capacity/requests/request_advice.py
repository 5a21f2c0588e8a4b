"""Compare each workload's requests with its usage, and suggest which requests to raise or lower."""

from collections.abc import Sequence
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.kube.demand.workloads import LoadedUsage
from gxsim.kube.state import CPU, MEMORY, ClusterState, pod_workload_key
from gxsim.kube.state.usage import PodUsage
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.metrics import Usage
from gxsim.util.grouping import group_by

# Assumed thresholds. No advice is given for a smaller difference over all pods of a workload, or for a request of at
# most twice the usage.
MIN_DIFFERENCE = {"cpu_milli": 100, "memory_bytes": 128 * 2**20}
MAX_REQUEST_TO_USAGE = 2
RAISE, LOWER = "raise", "lower"
RESOURCES = {"cpu_milli": "cpu", "memory_bytes": "memory"}


class UsageAdviceRow(Row, frozen=True):
    """Requests and usage of each workload with known usage; those that exceed their memory request come first, then
    the most wasteful.
    """

    workload: Annotated[str, "Namespace and name of the workload, or of a pod without one", "Workload"]
    pods: Annotated[int, "Its running pods", "Pods"]
    requests_cpu_milli: Annotated[int, "Highest CPU request of a pod"]
    usage_cpu_milli: Annotated[int, "Highest CPU usage of a pod"]
    cpu_advice: Annotated[str, "Fix for the CPU request: raise or lower; empty: none"]
    requests_memory_bytes: Annotated[int, "Highest memory request of a pod"]
    usage_memory_bytes: Annotated[int, "Highest memory usage of a pod"]
    memory_advice: Annotated[str, "Fix for the memory request: raise or lower; empty: none"]
    source: Annotated[str, "When the usage was measured, or its source in the Model"]
    p95_cpu_milli: Annotated[int | None, "95th percentile of the CPU of a pod; empty: unknown"]
    p95_memory_bytes: Annotated[int | None, "95th percentile of the memory of a pod; empty: unknown"]
    peak_memory_bytes: Annotated[int, "Largest sample of the memory of a pod"]

    @property
    def advice(self) -> dict[str, str]:
        """The fix for the request of each resource."""
        return {"cpu": self.cpu_advice, "memory": self.memory_advice}

    @property
    def reference_cpu_milli(self) -> int:
        """The CPU usage that the advice rests on: that of the busiest pod, or the 95th percentile if it is higher."""
        return int(max(self.usage_cpu_milli, self.p95_cpu_milli or 0))

    @property
    def reference_memory_bytes(self) -> int:
        """The memory usage that the advice rests on: that of the busiest pod, or the peak if it is higher."""
        return int(max(self.usage_memory_bytes, self.peak_memory_bytes))


REQUESTS_AND_USAGE = TableSchema.of(UsageAdviceRow, "usage", given_by=("gxsim headroom",))


def request_advice(state: ClusterState, configured: Sequence[Usage]) -> Table[UsageAdviceRow]:
    """Build the ``usage`` table, with a row for each workload whose usage is measured or *configured* in a Model."""
    usage, running = LoadedUsage(configured), np.flatnonzero(state.pod_active & state.pod_running).tolist()
    by_workload = group_by(running, lambda pod: pod_workload_key(state, pod))
    known = [name for name in by_workload if usage.for_workload(state, name)]
    rows = [_build_usage_row(state, usage, name, by_workload[name]) for name in known]
    allocatable = np.maximum(state.allocatable[state.node_exists].sum(axis=0), 1)

    def rank(row: UsageAdviceRow) -> tuple[bool, float, str]:
        cpu_milli = abs(row.requests_cpu_milli - row.reference_cpu_milli) if row.cpu_advice else 0
        memory_bytes = abs(row.requests_memory_bytes - row.reference_memory_bytes) if row.memory_advice else 0
        share = max(row.pods * cpu_milli / allocatable[CPU], row.pods * memory_bytes / allocatable[MEMORY])
        return row.memory_advice != RAISE, -share, row.workload

    return REQUESTS_AND_USAGE.build(sorted(rows, key=rank))


def _build_usage_row(state: ClusterState, usage: PodUsage, workload: str, pods: Sequence[int]) -> UsageAdviceRow:
    """Build the ``usage`` row of *workload* from its running *pods*."""
    entries = [entry for pod in pods if (entry := usage.for_pod(state, pod))]
    requests, p95 = state.requests_of(pods).max(axis=0), usage.p95_for_workload(state, workload)
    row = UsageAdviceRow(
        workload=workload,
        pods=len(pods),
        requests_cpu_milli=int(requests[CPU]),
        usage_cpu_milli=max(entry.cpu_milli for entry in entries),
        cpu_advice="",
        requests_memory_bytes=int(requests[MEMORY]),
        usage_memory_bytes=max(entry.memory_bytes for entry in entries),
        memory_advice="",
        source=entries[0].source,
        p95_cpu_milli=p95.cpu_milli if p95 else None,
        p95_memory_bytes=p95.memory_bytes if p95 else None,
        peak_memory_bytes=usage.measured_peak_bytes(state, pods[0]) or entries[0].memory_bytes,
    )
    return structs.replace(
        row,
        cpu_advice=_advise("cpu_milli", row.pods, row.requests_cpu_milli, row.reference_cpu_milli),
        memory_advice=_advise("memory_bytes", row.pods, row.requests_memory_bytes, row.reference_memory_bytes),
    )


def _advise(amount: str, pods: int, requested: int, used: int) -> str:
    if pods * abs(used - requested) < MIN_DIFFERENCE[amount]:
        return ""
    if used > requested:
        return RAISE
    return LOWER if requested > MAX_REQUEST_TO_USAGE * used else ""
