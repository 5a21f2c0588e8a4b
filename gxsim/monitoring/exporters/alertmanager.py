"""Alertmanager's own metrics, as far as the rules of its mixin read them."""

from gxsim.kube.state import PHASE_RUNNING
from gxsim.model.prometheus.prometheus import ALERTMANAGER
from gxsim.monitoring.base.exporter import NONE, Exporter, ExposedSeries, ScrapeEndpoint
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, sum_signals
from gxsim.monitoring.exporters.hosts import constant_metric
from gxsim.monitoring.exporters.prometheus import process_start_time
from gxsim.monitoring.scrape.reachability import reaches

CLUSTER_PORT = 9094  # The default of --cluster.listen-address.


def _peers(run: MonitoredRun, endpoint: ScrapeEndpoint) -> dict[int, Signal]:
    """Map each other pod of the StatefulSet to a signal that is 1 while it is reachable.

    Pods of other workload kinds do not form a cluster.
    """
    local_health = run.health.intrinsic
    if endpoint.pod == NONE or local_health.pod_workloads[endpoint.pod].kind != "StatefulSet":
        return {}
    others = (pod for pod in local_health.pods(local_health.pod_workloads[endpoint.pod]) if pod != endpoint.pod)
    return {pod: reaches(run, endpoint.pod, ScrapeEndpoint(pod=pod, port=CLUSTER_PORT)) for pod in others}


def _members(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Count the members of the Alertmanager cluster that this pod can reach, including itself."""
    return [ExposedSeries({}, sum_signals([ALWAYS, *_peers(run, endpoint).values()]))]


def _failed_peers(run: MonitoredRun, endpoint: ScrapeEndpoint) -> list[ExposedSeries]:
    """Count the peers that are Running but unreachable."""
    failed = (
        all_of(run.column("pod_exists", pod), run.column_in("pod_phase", pod, PHASE_RUNNING), reached.scaled(-1.0, 1.0))
        for pod, reached in _peers(run, endpoint).items()
    )
    return [ExposedSeries({}, sum_signals(failed))]


ALERTMANAGER_SERVER = Exporter(
    name="Alertmanager",
    serves=lambda run, endpoint: endpoint.process == ALERTMANAGER and endpoint.path.endswith("/metrics"),
    metrics={
        "alertmanager_cluster_failed_peers": _failed_peers,
        "alertmanager_cluster_members": _members,
        "alertmanager_config_hash": constant_metric(1),
        "alertmanager_config_last_reload_successful": constant_metric(1),
        "process_start_time_seconds": process_start_time,
    },
    not_simulated={
        "alertmanager_config_hash": "configuration drift between replicas",
        "alertmanager_config_last_reload_successful": "failed configuration reloads",
        "alertmanager_notifications_*": "receiver failures",
    },
    assumptions={
        "alertmanager_cluster_*": ("the pods of one StatefulSet form the cluster and detect a failed peer immediately")
    },
)
