"""The reasons that say how large a shortage is, and why no HPA ends it."""

from datetime import UTC, datetime

from gxsim.analysis.fit.utilisation.meter import LoadMeter
from gxsim.analysis.fit.utilisation.table import Utilisation
from gxsim.kube.controllers.hpa.steady_state import underived_metrics
from gxsim.kube.demand.workloads import CpuDemand
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.results.overloads import Resource, Shortage
from gxsim.util.units import human_bytes, human_cpu

CODES = {
    Resource.MEMORY_LIMIT: ReasonCode.MEMORY_SHORTAGE,
    Resource.NODE_MEMORY: ReasonCode.NODE_MEMORY_SHORTAGE,
    Resource.WORKERS: ReasonCode.WORKER_SHORTAGE,
    Resource.CONNECTION_POOL: ReasonCode.CONNECTION_SHORTAGE,
    Resource.MAX_CONNECTIONS: ReasonCode.CONNECTION_SHORTAGE,
    Resource.LEDGER: ReasonCode.LEDGER_SHORTAGE,
}


def describe_shortage(meter: LoadMeter, utilisation: Utilisation, row: int, busy_unix_s: float | None = None) -> Reason:
    """Compare the demand in *row* with its supply. *busy_unix_s* is the time of a replayed sample."""
    limit, demand, supply = utilisation.limit(row), float(utilisation.demand[row]), float(utilisation.supply[row])
    if limit.resource.is_memory:
        return Reason(CODES[limit.resource], details={"available": human_bytes(supply), "demand": human_bytes(demand)})
    if not limit.resource.is_cpu:
        amounts = {"available": round(supply), "demand": f"{round(demand, 2):g}"}
        return Reason(CODES[limit.resource], limit.place, amounts)
    entry = meter.demand.entries[row]
    pods = int(utilisation.pods[row]) if entry.shares_work and not entry.has_hot_pods else 1
    details = {"pods": pods, "available": human_cpu(supply), "demand": human_cpu(demand)}
    busy_unix_s = entry.busy_unix_s if busy_unix_s is None else busy_unix_s
    if busy_unix_s is None:
        return Reason(ReasonCode.CPU_SHORTAGE, details=details)
    busy = datetime.fromtimestamp(busy_unix_s, UTC)
    return Reason(ReasonCode.CPU_SHORTAGE_WHEN_BUSY, details={**details, "time": f"{busy:%Y-%m-%d %H:%M} UTC"})


def scaling_blocker(shortage: Shortage, demand: CpuDemand, replicas: int, *, is_only_cause: bool) -> Reason | None:
    """Return why the workload of *shortage* gets no more than its *replicas*, if more would help.

    Short of an HPA that is at its maximum or cannot be simulated, that is worth saying only if it *is_only_cause*.
    """
    hpa, workload = shortage.hpa, shortage.workload
    if workload is None or shortage.resource in (Resource.MAX_CONNECTIONS, Resource.NODE_MEMORY):
        return None
    if shortage.has_unknown_processes:
        return Reason(ReasonCode.PROCESSES_UNKNOWN)
    if shortage.has_hot_pods:
        return Reason(ReasonCode.HOT_PODS)
    if hpa and hpa.failure:
        return Reason(ReasonCode.HPA_CANNOT_SCALE, hpa.name)
    if hpa and replicas >= hpa.max_replicas:
        return Reason(ReasonCode.HPA_AT_MAXIMUM, hpa.name, {"replicas": hpa.max_replicas})
    entry = demand.entries[demand.rows[workload.key]] if workload.key in demand.rows else None
    if hpa and (metrics := underived_metrics(hpa, entry, workload.template)):
        return Reason(ReasonCode.HPA_METRIC_UNKNOWN, hpa.name, {"metrics": metrics})
    if not is_only_cause:
        return None
    if shortage.resource is Resource.PROCESSES:
        return Reason(ReasonCode.ONE_CORE_PER_PROCESS)
    if not shortage.shares_work:
        return Reason(ReasonCode.AT_CPU_LIMIT)
    if hpa:
        return Reason(ReasonCode.HPA_DOES_NOT_SCALE, hpa.name)
    return Reason(ReasonCode.NO_HPA) if shortage.resource.is_cpu else None
