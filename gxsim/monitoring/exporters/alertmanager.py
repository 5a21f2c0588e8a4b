"""Alertmanager's own metrics, as far as the rules of its mixin read them."""

from gxsim.kube.state import PHASE_RUNNING
from gxsim.model.prometheus.prometheus import ALERTMANAGER
from gxsim.monitoring.base.exporter import NONE, Endpoint, Exporter, Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.base.signals import ALWAYS, Signal, all_of, total
from gxsim.monitoring.exporters.hosts import fixed
from gxsim.monitoring.exporters.prometheus import process_start_time
from gxsim.monitoring.scrape.reachability import reaches

CLUSTER_PORT = 9094  # The default of --cluster.listen-address.


def _peers(run: Run, endpoint: Endpoint) -> dict[int, Signal]:
    """Map each other pod of the StatefulSet to a signal that is 1 while it is reachable.

    Pods of other workload kinds do not form a cluster.
    """
    local_health = run.health.own
    if endpoint.pod == NONE or local_health.pod_workloads[endpoint.pod].kind != "StatefulSet":
        return {}
    others = (pod for pod in local_health.pods(local_health.pod_workloads[endpoint.pod]) if pod != endpoint.pod)
    return {pod: reaches(run, endpoint.pod, Endpoint(pod=pod, port=CLUSTER_PORT)) for pod in others}


def _members(run: Run, endpoint: Endpoint) -> list[Exposed]:
    return [Exposed({}, total([ALWAYS, *_peers(run, endpoint).values()]))]


def _failed_peers(run: Run, endpoint: Endpoint) -> list[Exposed]:
    """Count the peers that are Running but unreachable."""
    failed = (
        all_of(run.column("pod_exists", pod), run.column_in("pod_phase", pod, PHASE_RUNNING), reached.scaled(-1.0, 1.0))
        for pod, reached in _peers(run, endpoint).items()
    )
    return [Exposed({}, total(failed))]


ALERTMANAGER_SERVER = Exporter(
    name="Alertmanager",
    serves=lambda run, endpoint: endpoint.process == ALERTMANAGER and endpoint.path.endswith("/metrics"),
    metrics={
        "alertmanager_cluster_failed_peers": _failed_peers,
        "alertmanager_cluster_members": _members,
        "alertmanager_config_hash": fixed(1),
        "alertmanager_config_last_reload_successful": fixed(1),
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
