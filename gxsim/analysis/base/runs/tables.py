"""The result tables of a run, each built from its Timeline on first use."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from functools import cached_property

import numpy as np

from gxsim.kube.scheduler.skews import measure_skews
from gxsim.kube.state import NO_OWNER, pod_top_owner, pod_workload_key
from gxsim.kube.state.timeline import Timeline
from gxsim.loader.case import Case
from gxsim.model.base.table import SOONEST_S, AnyTable, Table
from gxsim.simulation.dependencies.endpoints import ServiceSeries, service_series
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.results.health import failing_table, health_table, uptime_table
from gxsim.simulation.results.lags import lag_table, projection_table
from gxsim.simulation.results.nodes import NodeLoad, documented_load_table, node_load, node_table
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.pods import find_fewest_serving_s, pod_table
from gxsim.simulation.results.quorum import QuorumSeries, quorum_series, quorum_table
from gxsim.simulation.results.recovery_order import returns_table
from gxsim.simulation.results.scalings import scaling_table
from gxsim.simulation.results.services import service_interval_table, service_table
from gxsim.simulation.results.unrecovered import unrecovered_table
from gxsim.simulation.results.workloads import SKEWS, NodeLossRow, SkewRow, node_failure_table, workload_table
lazy from gxsim.simulation.results.cron_jobs import job_tables
lazy from gxsim.simulation.results.degradations import degradation_table
lazy from gxsim.simulation.results.disks import disk_table, full_disk_table
lazy from gxsim.simulation.results.events import event_table
lazy from gxsim.simulation.results.incident.timeline import incident_tables
lazy from gxsim.simulation.results.volumes import volume_table
lazy from gxsim.simulation.storage.data_losses import data_recovery_table, find_data_losses


class RunTables(Mapping[str, AnyTable]):
    """A lazy mapping from table name to Table for one run. Intermediate results are shared between tables.

    ``state`` is the cluster at the horizon.
    """

    def __init__(self, case: Case, timeline: Timeline):
        self.case, self.state, self.timeline = case, timeline.state, timeline
        self._cache: dict[str, AnyTable] = {}

    def __getitem__(self, name: str) -> AnyTable:
        if name not in self._cache:
            built = TABLE_BUILDERS[name](self)
            self._cache |= {table.name: table for table in ([built] if isinstance(built, Table) else built)}
        return self._cache[name]

    def __contains__(self, name: object) -> bool:
        return name in TABLE_BUILDERS

    def __iter__(self) -> Iterator[str]:
        return iter(TABLE_BUILDERS)

    def __len__(self) -> int:
        return len(TABLE_BUILDERS)

    @cached_property
    def services(self) -> list[ServiceSeries]:
        return service_series(self.timeline)

    @cached_property
    def health(self) -> Health:
        return Health(self.timeline, self.case.model, self.services)

    @cached_property
    def quorum(self) -> list[QuorumSeries]:
        return quorum_series(self.timeline, self.case.model.consensus_groups)

    @cached_property
    def causes(self) -> PodReasons:
        """The lookup for why a pod is not serving."""
        return PodReasons(self.timeline, self.health)

    @cached_property
    def sample_times_s(self) -> dict[str, float]:
        """The times at which node load is reported: before, during and after the failure."""
        during_s = during_failure_s(self["node_losses"], self.timeline)
        return {"before": 0.0, "during": during_s, "after": self.timeline.horizon_s}

    @cached_property
    def load(self) -> NodeLoad:
        return node_load(self.timeline, self.case.model, np.array(list(self.sample_times_s.values())))


def _incident(run: RunTables) -> Sequence[AnyTable]:
    """Build the tables of the incident timeline."""
    return incident_tables(run.timeline, run.services, run.quorum, run["unrecovered"], run.health)


def _jobs(run: RunTables) -> Sequence[AnyTable]:
    return job_tables(run.timeline, run.case.model, run.case.began_unix_s)


TABLE_BUILDERS: dict[str, Callable[[RunTables], AnyTable | Sequence[AnyTable]]] = {
    "node_losses": lambda run: node_failure_table(run.timeline),
    "degradations": lambda run: degradation_table(run.timeline),
    "incident": _incident,
    "incident_objects": _incident,
    "pods": lambda run: pod_table(run.timeline, run.causes),
    "unrecovered": lambda run: unrecovered_table(run.timeline, run.causes),
    "events": lambda run: event_table(run.timeline),
    "services": lambda run: service_table(run.services, run.timeline.horizon_s, run.health),
    "failing": lambda run: failing_table(run.health, SOONEST_S),
    "returns": lambda run: returns_table(run.health, run.causes),
    "health": lambda run: health_table(run.health),
    "lags": lambda run: lag_table(run.health),
    "projections": lambda run: projection_table(run.health),
    "uptime": lambda run: uptime_table(run.health),
    "skews": lambda run: _skew_table(run.timeline),
    "service_intervals": lambda run: service_interval_table(run.services, run.timeline.horizon_s),
    "quorum": lambda run: quorum_table(run.quorum, run.timeline.horizon_s),
    "workloads": lambda run: workload_table(run.timeline, run["unrecovered"]),
    "scalings": lambda run: scaling_table(run.timeline),
    "jobs": _jobs,
    "cron_jobs": _jobs,
    "volumes": lambda run: volume_table(run.timeline, run.case.model),
    "data_recovery": lambda run: data_recovery_table(find_data_losses(run.timeline, run.case.model)),
    "disks": lambda run: disk_table(run.timeline),
    "full_disks": lambda run: full_disk_table(run.health),
    "nodes": lambda run: node_table(run.state, run.load, tuple(run.sample_times_s)),
    "documented_load": lambda run: documented_load_table(run.state, run.load, run.case.model),
}
TABLE_NAMES = tuple(TABLE_BUILDERS)


def during_failure_s(node_failures: Table[NodeLossRow], timeline: Timeline) -> float:
    """Return the time that best represents the state during the failure.

    That is just before the first failed node returns, when replacements have settled. Without a node failure, it is
    when the fewest pods are serving.
    """
    recoveries_s = [failure.back_s for failure in node_failures.records() if failure.back_s is not None]
    if len(node_failures):
        return float(np.nextafter(min(recoveries_s, default=timeline.horizon_s), 0.0))
    return find_fewest_serving_s(timeline)


def _skew_table(timeline: Timeline) -> Table[SkewRow]:
    """Tabulate the final topology spread skew of workloads that rolled out during the run.

    Old pods count towards the skew while new ones are placed, so a rollout can leave a constraint violated.
    """
    state = timeline.state
    initial_templates = set(state.pod_template[timeline.at("pod_exists", 0.0) > 0].tolist())
    updated_pods = {
        pod
        for pod, template in enumerate(state.pod_template.tolist())
        if template not in initial_templates
        and (root := pod_top_owner(state, pod)) != NO_OWNER
        and state.owners[root].revision > 1
    }
    return SKEWS.build(
        SkewRow(
            workload=pod_workload_key(state, pod),
            topology_key=constraint.topology_key,
            skew=int(skew),
            max_skew=constraint.max_skew,
        )
        for pod, constraint, skew in (measure_skews(state) if updated_pods else ())
        if pod in updated_pods
    )
