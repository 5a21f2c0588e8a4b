"""Warn through the ``gxsim`` logger before work that will take a minute or more.

The unit costs were measured on one core with small clusters. Larger clusters take longer.
"""

import logging
from collections.abc import Iterable

from gxsim.kube.apiserver.cron import starts_per_day
from gxsim.model.k8s.cluster import Cluster
from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.util.units import DAY_S, human_duration

LONG_S = 60.0  # shorter work gets no warning
PLACED_POD_S = 0.00007  # in one large workload; pods of many small workloads take up to twice as long
ADMITTED_POD_S = 0.0001
PENDING_POD_S = 0.002  # retried until the cluster settles, regardless of the horizon
JOB_S, POD_OF_JOB_S = 0.003, 0.0015
REJECTED_POD_S = 0.001
REQUEST_S = 1e-6
RESTART_S, BACK_OFF_S = 0.001, 300.0  # MaxContainerBackOff in kubernetes pkg/kubelet/kubelet.go

_LOG = logging.getLogger("gxsim")
_LOG.addHandler(logging.NullHandler())


def warn_of_cost(what: str, cost_s: float) -> None:
    """Warn that the work described by *what* will take *cost_s*, if that is at least a minute."""
    if cost_s >= LONG_S:
        _LOG.warning("%s; this can take %s or more", what, human_duration(60 * round(cost_s / 60)))


def warn_of_placement(cluster: Cluster) -> None:
    """Warn if scheduling the new pods of *cluster* will take long."""
    pods = _desired_pods(cluster) - len(cluster.pods)
    warn_of_cost(f"{pods:,} pods must be scheduled", pods * PLACED_POD_S)


def warn_of_run(cluster: Cluster, horizon_s: float) -> None:
    """Warn if Pending pods or CronJobs will make a run of *horizon_s* slow."""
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
    """Warn if simulating the restarts of crash-loop faults up to *horizon_s* will take long."""
    loops = (fault for fault in faults if fault.action == "crash-loop")
    restarts = sum(min(fault.duration_s or horizon_s, horizon_s - fault.at_s) for fault in loops) / BACK_OFF_S
    warn_of_cost(f"each crash-looping pod restarts about {restarts:,.0f} times", restarts * RESTART_S)


def warn_of_requests(model: Model, horizon_s: float) -> None:
    """Warn if simulating the Model's requests up to *horizon_s* will take long."""
    requests = horizon_s * sum(population.rate for population in model.populations)
    warn_of_cost(f"the populations send about {requests:,.0f} requests", requests * REQUEST_S)


def _desired_pods(cluster: Cluster) -> int:
    """Count the pods that the workloads request at the start, excluding DaemonSets and CronJobs."""
    workloads = (w for w in cluster.workloads if w.owner is None and w.kind not in ("CronJob", "DaemonSet"))
    return sum(workload.parallelism if workload.kind == "Job" else workload.replicas for workload in workloads)
