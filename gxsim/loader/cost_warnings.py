"""What an input within the bounds will cost, said before the work as a warning of the logger ``gxsim``.

The times were measured on one core with clusters of a few nodes; larger ones take longer.
"""

import logging
from collections.abc import Iterable

from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.util.units import human_duration

LONG_S = 60.0  # what takes less needs no word
PLACED_POD_S = 0.00007  # of one large workload; pods of many small ones take up to twice as long
ADMITTED_POD_S = 0.0001
PENDING_POD_S = 0.002  # it is tried until the cluster is still, however long the run is
JOB_S, POD_OF_JOB_S = 0.003, 0.0015
REJECTED_POD_S = 0.001
REQUEST_S = 1e-6
RESTART_S, BACK_OFF_S = 0.001, 300.0  # MaxContainerBackOff in kubernetes pkg/kubelet/kubelet.go
DAY_S = 86_400.0

_LOG = logging.getLogger("gxsim")
_LOG.addHandler(logging.NullHandler())


def warn_of_cost(what: str, cost_s: float) -> None:
    """Warn that *what* takes *cost_s*, if that is long."""
    if cost_s >= LONG_S:
        _LOG.warning("%s; this can take %s or more", what, human_duration(60 * round(cost_s / 60)))


def warn_of_placement(cluster: Cluster) -> None:
    """Warn where the workloads of *cluster* ask for so many new pods that placing them takes long."""
    pods = _desired_pods(cluster) - len(cluster.pods)
    warn_of_cost(f"{pods:,} pods must be scheduled", pods * PLACED_POD_S)


def warn_of_run(cluster: Cluster, horizon_s: float) -> None:
    """Warn where pods beyond what the nodes take, or those of CronJobs, make a run until *horizon_s* take long."""
    days = horizon_s / DAY_S
    pending = _desired_pods(cluster) - sum(node.allocatable.get("pods", 0) for node in cluster.nodes)
    warn_of_cost(f"{pending:,} pods do not fit and will be retried", pending * PENDING_POD_S)
    jobs = pods = 0.0
    for workload in cluster.workloads:
        if workload.cron is not None and not workload.cron.suspend:
            starts = days * starts_per_day(workload.cron.schedule)
            jobs, pods = jobs + starts, pods + starts * workload.parallelism
    warn_of_cost(f"CronJobs create up to {pods:,.0f} pods", max(jobs * JOB_S, pods * POD_OF_JOB_S))


def warn_of_crash_loops(faults: Iterable[Fault], horizon_s: float) -> None:
    """Warn where containers crash for so long until *horizon_s* that playing their restarts takes long."""
    loops = (fault for fault in faults if fault.action == "crash-loop")
    restarts = sum(min(fault.duration_s or horizon_s, horizon_s - fault.at_s) for fault in loops) / BACK_OFF_S
    warn_of_cost(f"each crash-looping pod restarts about {restarts:,.0f} times", restarts * RESTART_S)


def warn_of_requests(model: Model, horizon_s: float) -> None:
    """Warn where the populations of *model* send so many requests until *horizon_s* that playing them takes long."""
    requests = horizon_s * sum(population.rate for population in model.populations)
    warn_of_cost(f"the populations send about {requests:,.0f} requests", requests * REQUEST_S)


def _desired_pods(cluster: Cluster) -> int:
    """The pods that the workloads of *cluster* ask for at the start, without those of DaemonSets."""
    workloads = (w for w in cluster.workloads if w.owner is None and w.kind not in ("CronJob", "DaemonSet"))
    return sum(workload.parallelism if workload.kind == "Job" else workload.replicas for workload in workloads)
