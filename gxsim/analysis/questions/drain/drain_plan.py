"""Define ``DrainPlan``, the result of ``drain``, and build its tables from simulated drains."""

import math
import shlex
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Annotated

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.runner import CompletedRun
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.races import PENDING_AT_END, PendingAtEndRow
from gxsim.analysis.failures.outage.roles import failover_remarks
from gxsim.analysis.fit.placement.unschedulable import explain_node_autoscaling
from gxsim.analysis.fixes.remediation.proposal import Proposal
from gxsim.analysis.questions.drain.blockers import BEGIN_S, OBSTACLES, WITHOUT_CONTROLLER, Obstacle
from gxsim.analysis.questions.drain.drain_run import DrainSequence
from gxsim.analysis.questions.drain.evictions import EVICTIONS, NEW_NODE, UNCORDON, EvictionRow, find_service_recovery
from gxsim.analysis.questions.drain.impacts import observe_drains
from gxsim.analysis.questions.drain.jobs import find_failed_jobs
from gxsim.analysis.questions.drain.outages import (
    SERVICES_AWAY,
    AffectedPods,
    ServiceAwayRow,
    build_quorums_table,
    build_services_table,
)
from gxsim.analysis.questions.drain.ranges import as_range, max_duration_s, min_duration_s, pair_rows, widen_range
from gxsim.analysis.questions.drain.runs import MaintenancePlan, widen_shared_fields
from gxsim.kube.kubelet.node_local_data import empty_dirs
from gxsim.kube.state import ClusterState, pod_workload_kind
from gxsim.kube.state.selection import service_pod_mask
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.spec.model import Model
from gxsim.simulation.dependencies.endpoints import service_series
from gxsim.simulation.dependencies.graph import Vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, called_or_dependent
from gxsim.simulation.dependencies.propagation import MAY_FAIL
from gxsim.simulation.raft.control_plane_roles import control_plane_roles
from gxsim.simulation.results.health import FAILING, FailingRow, outage_table
from gxsim.simulation.results.node_pools import NewNodeRow, PoolRefusalRow
from gxsim.simulation.results.ranges import RangeRow
from gxsim.simulation.results.services import SERVICES


class DrainRow(Row, frozen=True):
    """Nodes in drain order, with their evictions and times."""

    node: Annotated[str, "Name of the node", "Node"]
    evicted: Annotated[int, "Pods that are evicted", "Evicted"]
    starts_s: Annotated[float | None, "When its drain starts, from the start of the plan", "Starts"]
    ends_s: Annotated[float | None, "When it ends; empty: it is blocked"]
    obstacles: Annotated[int, "Its rows in the table obstacles", "Obstacles"]
    with_local_data: Annotated[int, "Pods that lose the data of an emptyDir", "With emptyDir"]
    command: Annotated[str, "The command that drains it"]
    fastest_starts_s: Annotated[float | None, "Minimum starts_s over all simulated pod timings and seeds"]
    slowest_starts_s: Annotated[float | None, "Maximum starts_s; empty: an earlier drain can be blocked"]
    fastest_ends_s: Annotated[float | None, "Minimum ends_s; empty: always blocked"]
    slowest_ends_s: Annotated[float | None, "Maximum ends_s; empty: it can be blocked"]
    fastest_drain_s: Annotated[float | None, "Minimum duration of its drain"]
    slowest_drain_s: Annotated[float | None, "Maximum duration of its drain"]


DRAINS = TableSchema.of(DrainRow, "drains", given_by=("gxsim drain",))


class DrainInterruptionRow(Row, frozen=True):
    """Services without a ready endpoint."""

    service: Annotated[str, "Namespace and name of the Service", "Service"]
    none_s: Annotated[float, "Time without a ready endpoint; inf: it does not recover", "Downtime"]
    degraded_s: Annotated[
        float | None, "Time with fewer ready endpoints than at the start; inf: it does not recover; empty: none_s is 0"
    ]
    lasts: Annotated[bool, "Whether it is still down when the plan ends"]
    earlier: Annotated[str, "What could restore it earlier; empty: nothing", "Note"]
    until: Annotated[str, "When it recovers: uncordon, longer or never; empty: during the plan"]
    fastest_none_s: Annotated[float, "Minimum none_s over all timings and seeds; inf: it never recovers"]
    slowest_none_s: Annotated[float, "Maximum none_s; inf: it may not recover"]


INTERRUPTED = TableSchema.of(DrainInterruptionRow, "interrupted", given_by=("gxsim drain",))


@dataclass(frozen=True, slots=True, kw_only=True)
class DrainPlan(MaintenancePlan):
    """The result of ``drain``.

    With several runs, the tables describe the first. Fields and columns named ``fastest_…`` and ``slowest_…`` cover all
    runs, each also simulated with the fastest and slowest pod timings.

    Attributes
    ----------
    verdict, impacts
        The worst effect, and all effects as in the table ``impacts``. ``cluster_impacts`` ignores ``namespace``.
    nodes : Table
        One row per node, in drain order.
    obstacles : Table
        Pods that block the drain or are harmed by it.
    pods : Table
        Evicted pods and their replacements, in order of eviction.
    services : Table
        Services that have no ready endpoint at some time.
    failing : Table
        These Services, and everything that goes down or may go down because of them.
    still_refused : frozenset of Vertex
        Objects of ``failing`` that a NetworkPolicy keeps down after uncordon, because uncordon moves no pod back.
    helped_s : float or None
        Duration of a blocked plan once its blockers are fixed. None if it is not blocked or the fixes are not enough.
    assumed : str
        The pod timings that are not configured: ``stop``, ``start``, ``stop and start``, or empty.
    away, quorums : Table
        Downtime of Services and of consensus groups, with ranges.
    jobs : Table
        Jobs that fail permanently.
    pending : Table
        Workloads with pods that are Pending at the end.
    new_nodes, pool_refusals : Table or None
        Nodes that node pools add, and why they add none for Pending pods. None without node pools.
    races : Table
        Outcomes that depend on the order in which pods reach the scheduler.
    is_drawn : bool
        Whether some pod timings are configured as ranges and sampled.
    runs, done_runs : int
        Number of runs, and of runs in which every drain completes.
    ranges : Table or None
        Distribution of each metric over the runs. None for a single run.
    only_control_plane_node : str
        The drained node that runs the only API server, if any.
    pool : str
        The name of the pool, if exactly its nodes are drained.
    model : Model or None
        The Model with the request paths that ``failing`` names.
    """

    nodes: Table[DrainRow]
    obstacles: Table[Obstacle]
    pods: Table[EvictionRow]
    services: Table[DrainInterruptionRow]
    failing: Table[FailingRow] = field(default_factory=lambda: FAILING.build(()))
    still_refused: frozenset[Vertex] = frozenset()
    new_nodes: Table[NewNodeRow] | None = None
    pool_refusals: Table[PoolRefusalRow] | None = None
    helped_s: float | None = None
    away: Table[ServiceAwayRow] = field(default_factory=lambda: SERVICES_AWAY.build(()))
    pending: Table[PendingAtEndRow] = field(default_factory=lambda: PENDING_AT_END.build(()))
    seed: int = 0
    ranges: Table[RangeRow] | None = None
    only_control_plane_node: str = ""
    pool: str = ""
    fastest_helped_s: float | None = None
    slowest_helped_s: float | None = None
    model: Model | None = field(default=None, repr=False)
    affected_pods: AffectedPods = field(default_factory=AffectedPods, repr=False)

    @property
    def done(self) -> bool:
        """True if every drain completes within the timeout."""
        return all(node.ends_s is not None for node in self.nodes.records())

    @property
    def pending_fix(self) -> Proposal | None:
        """The steps after which every evicted pod finds a node. None if all do, or no such steps are known."""
        remedies = (obstacle.remedy for obstacle in self.obstacles.records())
        return next((remedy for remedy in remedies if isinstance(remedy, Proposal) and remedy.workloads), None)

    @property
    def commands(self) -> list[str]:
        """The kubectl commands that carry out the plan."""
        names = [node.node for node in self.nodes.records()]
        cordon = [shlex.join(["kubectl", "cordon", *names])] if len(names) > 1 else []
        return [*cordon, *(node.command for node in self.nodes.records())]

    @property
    def duration_s(self) -> float | None:
        """Time from the first eviction to the end of the last drain, or None if a drain is blocked."""
        ends = [node.ends_s for node in self.nodes.records() if node.ends_s is not None]
        return float(max(ends)) if self.done and len(ends) else None


def with_outages(plan: DrainPlan, run: ObservedRun, obstacles: Sequence[Obstacle]) -> DrainPlan:
    """Return *plan* with the outages and failed Jobs of *run*.

    Its fastest and slowest times are this run's.
    """
    start, health, outages = run.start, run.health, run.new_outages
    down = {outage.name for outage in outages if outage.kind is OutageKind.SERVICE}
    roles = control_plane_roles(start.state, health.model)
    api_nodes = [start.state.nodes[node].name for node in roles.api_servers or roles.nodes]
    drains_only_api_node = len(api_nodes) == 1 and any(node.node == api_nodes[0] for node in plan.nodes.records())
    observed = observe_drains(run, obstacles, plan.pods)
    return replace(
        plan,
        observed=observed,
        services=plan.services.keep(lambda row: row.service in down),
        away=build_services_table(observed.services),
        quorums=build_quorums_table(observed.quorums),
        jobs=find_failed_jobs(run),
        only_control_plane_node=api_nodes[0] if drains_only_api_node else "",
        seed=start.case.scenario.seed,
        done_runs=int(plan.done),
        **as_range(duration_s=plan.duration_s, helped_s=plan.helped_s),
    )


def build_failing_rows(health: Health, outages: Sequence[Outage]) -> Iterator[FailingRow]:
    """Yield the rows of the ``failing`` table, with times since the start of the plan."""
    vertices = {(vertex.kind, vertex.key): vertex for vertex in called_or_dependent(health)}
    listed = [outage for outage in outages if (outage.vertex.kind, outage.name) in vertices]
    for row in outage_table(health, listed, BEGIN_S).records():
        ends_at_risk = health.states.overall(vertices[row.kind, row.object]).states[-1] == MAY_FAIL
        may_fail_s = math.inf if ends_at_risk else row.may_fail_s
        yield structs.replace(
            row, may_fail_s=may_fail_s, from_s=_since_begin_s(row.from_s), to_s=_since_begin_s(row.to_s)
        )


def widen_drain_plan(plan: DrainPlan, other: DrainPlan, *, is_run: bool) -> DrainPlan:
    """Return *plan* with its fastest and slowest times extended to cover *other*, a simulation of the same drains.

    *other* used another seed if *is_run* is set, and otherwise other pod start and stop times.
    """
    others = {row.pod: row for row in other.pods.records()}
    pods = (widen_range(row, others.get(row.pod, row), "without_s") for row in plan.pods.records())
    no_outage = {"none_s": 0.0, "degraded_s": None, "lasts": False, "until": ""} | as_range(none_s=0.0)
    services = pair_rows(
        plan.services, other.services, lambda row: row.service, lambda row: structs.replace(row, **no_outage)
    )
    fixed = other if other.helped_s is not None or not is_run else plan  # another seed may have no blocker
    return replace(
        plan,
        nodes=DRAINS.build(_merge_node_time_ranges(plan.nodes, other.nodes)),
        pods=EVICTIONS.build(pods),
        still_refused=plan.still_refused | other.still_refused,
        services=INTERRUPTED.build(widen_range(row, other_row, "none_s") for row, other_row in services),
        **widen_shared_fields(plan, other, services="away", is_run=is_run),
        fastest_helped_s=min_duration_s(plan.fastest_helped_s, fixed.fastest_helped_s),
        slowest_helped_s=max_duration_s(plan.slowest_helped_s, fixed.slowest_helped_s),
    )


def _merge_node_time_ranges(drains: Table[DrainRow], other_drains: Table[DrainRow]) -> Iterator[DrainRow]:
    """Yield each node's row of a ``drains`` table, with its fastest and slowest times extended to cover another run.

    *other_drains* is the same table as *drains*, simulated with another seed or other pod timings. After a drain that
    is blocked only there, the slowest start and end times are None: they would only reflect the timeout.
    """
    is_comparable = True
    for row, other_row in pair_rows(drains, other_drains, lambda row: row.node, lambda row: row):
        widened = widen_range(row, other_row, "starts_s", "ends_s", "drain_s")
        yield widened if is_comparable else structs.replace(widened, slowest_starts_s=None, slowest_ends_s=None)
        is_comparable &= other_row.slowest_ends_s is not None or row.ends_s is None


def _since_begin_s(time_s: float | None) -> float | None:
    """Convert a simulation time to seconds since the drains began. None stays None."""
    return None if time_s is None else time_s - BEGIN_S


def _count_empty_dir_pods(state: ClusterState, node: int) -> int:
    """Count the pods on *node* that lose an emptyDir, for which kubectl requires ``--delete-emptydir-data``."""
    pods = np.flatnonzero(state.pod_active & ~state.pod_static & (state.pod_node == node)).tolist()
    return sum(pod_workload_kind(state, pod) != "DaemonSet" and bool(empty_dirs(state, pod)) for pod in pods)


def _format_drain_command(node: str, empty_dir_pods: int, *, has_bare_pods: bool) -> str:
    command = ["kubectl", "drain", node, "--ignore-daemonsets"]
    if empty_dir_pods:
        command.append("--delete-emptydir-data")
    if has_bare_pods:
        command.append("--force")
    return shlex.join(command)


def _describe_new_node_recovery(state: ClusterState, pods: Table[EvictionRow]) -> dict[str, str]:
    """Return a note, by Service, for the Services whose evicted *pods* get a dedicated new node, as on Fargate."""
    waiting = {row.pod for row in pods.records() if row.cause == NEW_NODE}
    rows = [pod for pod in range(len(state.pod_names)) if state.pod_key(pod) in waiting] if waiting else []
    return {
        service.key: f"back earlier, as {explain_node_autoscaling(state, rows[0])}"
        for service in state.cluster.services
        if service_pod_mask(state, service)[rows].any()
    }


def build_drain_plan(
    state: ClusterState,
    order: Sequence[int],
    drains: DrainSequence,
    pods: Table[EvictionRow],
    obstacles: Sequence[Obstacle],
    helped_s: float | None,
) -> DrainPlan:
    """Build the plan's node, obstacle and Service tables from the simulated *drains* of the nodes in *order*.

    *pods* is the eviction table. *helped_s* is the total duration once the blockers are fixed, or None if there is
    none.
    """
    names = [state.nodes[node].name for node in order]
    # kubectl stops at a pod without a controller, even if an operator recreates it.
    nodes_needing_force = {pod.node_name for pod in state.cluster.pods if pod.other_owner and pod.template.recreation}
    evicted, rows = Counter(pod.node for pod in pods.records()), []
    for node, name, starts_s, ends_s in zip(order, names, drains.starts, drains.ends, strict=True):
        causes = [obstacle.cause for obstacle in obstacles if obstacle.node == name]
        empty_dir_pods = _count_empty_dir_pods(state, node)
        needs_force = name in nodes_needing_force or not WITHOUT_CONTROLLER.isdisjoint(causes)
        rows.append(
            DrainRow(
                node=name,
                evicted=evicted[name],
                starts_s=_since_begin_s(starts_s),
                ends_s=_since_begin_s(ends_s),
                obstacles=len(causes),
                with_local_data=empty_dir_pods,
                command=_format_drain_command(name, empty_dir_pods, has_bare_pods=needs_force),
                **as_range(starts_s=_since_begin_s(starts_s), ends_s=_since_begin_s(ends_s)),
                **as_range(drain_s=None if ends_s is None else ends_s - starts_s),
            )
        )
    return DrainPlan(
        nodes=DRAINS.build(rows),
        pods=pods,
        obstacles=OBSTACLES.build(obstacles),
        services=_build_interrupted_table(state, order, drains.run, pods),
        helped_s=helped_s,
    )


def _build_interrupted_table(
    state: ClusterState, order: Sequence[int], run: CompletedRun, pods: Table[EvictionRow]
) -> Table[DrainInterruptionRow]:
    """Tabulate the Services that go down in *run*, which drains the nodes in *order*. *pods* is its eviction table."""
    down = [row for row in SERVICES.read(run.tables) if row.none_s]
    elsewhere = state.pod_active & state.pod_ready & ~np.isin(state.pod_node, order)
    earlier = _describe_new_node_recovery(state, pods)
    remarks = failover_remarks(state, {row.service for row in down}, elsewhere)
    earlier |= {service: str(remark) for service, remark in remarks.items()}
    until = find_service_recovery(state, pods)
    series = service_series(run.timeline) if down else []
    degraded = {counts.name for counts in series if 0 < counts.answering[-1] < counts.expected[-1]}
    interrupted = []
    for row in down:
        name, is_permanent = row.service, row.none_to_s is None
        none_s = math.inf if is_permanent else row.none_s
        recovery = until.get(name, UNCORDON) if is_permanent else ""
        interrupted.append(
            DrainInterruptionRow(
                service=name,
                none_s=none_s,
                degraded_s=math.inf if name in degraded else row.degraded_s,
                lasts=is_permanent,
                earlier=earlier.get(name, ""),
                until=recovery,
                **as_range(none_s=none_s),
            )
        )
    return INTERRUPTED.build(interrupted)
