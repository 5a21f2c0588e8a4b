"""The damage of one node failure, simulated or screened, and the order of failures by damage."""

from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from enum import StrEnum
from typing import Any, NamedTuple

import numpy as np

from gxsim.analysis.core.failures import Failure
from gxsim.analysis.core.missing_kinds import has_preempted
from gxsim.analysis.core.tables import RunTables
from gxsim.analysis.outage.failure_sweep import FailureSweep
from gxsim.analysis.outage.roles import failover_remarks
from gxsim.model.base.table import Table
from gxsim.model.k8s.cluster import SCALABLE_KINDS
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.endpoints import series_since
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, DNS, GROUP, PATH, SERVICE, Graph, Vertex, service_vertex
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import CALLED_KINDS, Outage, OutageKind, evaluated_groups
from gxsim.simulation.dependencies.propagation import FAILS, STATES, find_down_by_policy, propagate_failure
from gxsim.simulation.reasons.causes import CauseCounts
from gxsim.simulation.results.health import dependent_counts, outage_table
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.nodes import KINDS_OF_LOAD, allocatable_resources
from gxsim.simulation.results.scope import is_in_scope
from gxsim.simulation.results.services import service_table
from gxsim.simulation.results.unrecovered import unrecovered_table
from gxsim.simulation.results.workloads import count_serving_by_owner

# Values of the column ``loss``.
ONE_NODE, TWO_NODES, ZONES, REGIONS, SPOT_POOLS = "1 node", "2 nodes", "zone", "region", "spot"
AREAS = (ZONES, REGIONS, SPOT_POOLS)
QUORUM_KINDS = (GROUP, CONTROL_PLANE.kind)
CRITICAL_KINDS = (CONTROL_PLANE.kind, PATH, GROUP, DNS.kind)  # worst first, as in the report of ``lose``
MAX_ELECTION_S = 60.0
FULL_PERCENT = 100.0


class EvaluationMethod(StrEnum):
    """How the damage of a failure was determined."""

    SIMULATED = "simulated"
    SCREENED = "screened"  # on the dependency graph, which gives the outages but not their duration
    INCONCLUSIVE = "inconclusive"  # screened, but a simulation may find further outages


class ScreenedOutage(NamedTuple):
    """An outage predicted from the graph. Nothing is known about its duration."""

    vertex: Vertex
    is_permanent: bool = False
    observed_s: float = 0.0

    @property
    def name(self) -> str:
        return self.vertex.key


AnyOutage = Outage | ScreenedOutage


@dataclass(frozen=True, slots=True, kw_only=True)
class Damage:
    """What one failure does. ``outages`` are those that make it unsafe, worst first; ``may_fail`` names Services."""

    failure: Failure
    nodes: tuple[str, ...]
    method: EvaluationMethod
    outages: tuple[AnyOutage, ...]
    may_fail: tuple[str, ...] = ()
    pods_short: int = 0
    has_preemption: bool = False
    metrics: Mapping[str, Any] = field(default_factory=dict)  # cells of the table ``survival``, if simulated
    causes: tuple[Mapping[str, Any], ...] = ()  # rows of the table ``failing``, if simulated
    pool_tables: tuple[Table, ...] = ()  # ``new_nodes`` and ``pool_refusals``, if simulated with node pools

    @property
    def kind(self) -> str:
        """The kind of failure: a zone, a region, or a number of nodes. It fills the column ``loss``."""
        return self.failure.kind.value if self._is_domain else size_label(len(self.nodes))

    @property
    def label(self) -> str:
        """The name of what fails, with the node count for a zone or region. It fills the column ``lost``."""
        return f"{self.failure.name} ({len(self.nodes)})" if self._is_domain else self.failure.name

    @property
    def _is_domain(self) -> bool:
        """True if a zone, a region or a pool's Spot capacity fails, rather than a set of nodes."""
        return self.failure.kind in AREAS

    @property
    def services(self) -> list[AnyOutage]:
        """The outages of Services."""
        return [outage for outage in self.outages if outage.vertex.kind == SERVICE]

    @property
    def workloads(self) -> list[AnyOutage]:
        """The outages of workloads that no Service selects."""
        return [outage for outage in self.outages if outage.vertex.kind not in (SERVICE, *QUORUM_KINDS)]

    @property
    def critical_kinds(self) -> set[str]:
        """Which of the control plane, user requests, quorums and DNS go down. A leader election does not count."""
        kinds = {
            outage.vertex.kind
            for outage in self.outages
            if outage.is_permanent or isinstance(outage, ScreenedOutage) or outage.observed_s > MAX_ELECTION_S
        }
        for failing in self.causes:
            if failing["state"] == STATES[FAILS] and (failing["to_s"] is None or failing["kind"] == DNS.kind):
                kinds.add(failing["kind"])
        return kinds.intersection(CRITICAL_KINDS)

    @property
    def criticality(self) -> tuple[bool, ...]:
        """For each of ``CRITICAL_KINDS``, whether it goes down. Larger is worse, and outranks ``severity``."""
        down = self.critical_kinds
        return tuple(kind in down for kind in CRITICAL_KINDS)

    @property
    def severity(self) -> tuple[float, ...]:
        """Larger is worse: Services that stay down, quorums, all Services, workloads, downtime, missing pods."""
        services, workloads = self.services, self.workloads
        return (
            sum(outage.is_permanent for outage in services),
            len(self.outages) - len(services) - len(workloads),
            len(services),
            sum(outage.is_permanent for outage in workloads),
            len(workloads),
            round(sum(outage.observed_s for outage in (*services, *workloads))),
            len(self.may_fail),
            self.pods_short,
        )

    def added_outages(self, singles: Mapping[str, "Damage"]) -> tuple[AnyOutage, ...]:
        """Return the outages of this failure that the failure of just one of its nodes does not cause.

        A permanent outage is also returned if single nodes cause it only temporarily. *singles* holds the damage of
        each single-node failure by node name.
        """
        single_outages = [outage for node in self.nodes if node in singles for outage in singles[node].outages]
        known = {(outage.vertex, False) for outage in single_outages}
        known |= {
            (outage.vertex, outage.is_permanent or isinstance(outage, ScreenedOutage)) for outage in single_outages
        }
        return tuple(outage for outage in self.outages if (outage.vertex, outage.is_permanent) not in known)


def size_label(size: int) -> str:
    """Name the kind of failure in which *size* nodes fail, such as ``2 nodes``, for the column ``loss``."""
    return ONE_NODE if size == 1 else f"{size} nodes"


def sort_worst_first(damages: Iterable[Damage]) -> list[Damage]:
    """Sort by criticality and then by severity, keeping the order of equal ones."""
    return sorted(damages, key=lambda damage: (damage.criticality, damage.severity), reverse=True)


def simulate_damage(sweep: FailureSweep, failure: Failure, namespace: str = "") -> Damage:
    """Simulate *failure* and measure its damage to *namespace*, or to the whole cluster."""
    health, case = sweep.simulate(failure), sweep.start.case
    outages = sweep.find_outages(health, include_at_risk=True, include_preexisting=True)
    outages = [outage for outage in outages if is_in_scope(namespace, outage.vertex.kind, outage.name, case.model)]
    caused = [outage for outage in outages if not outage.is_preexisting]
    down_before = [outage for outage in outages if outage.is_preexisting and outage.start_s == sweep.begin_s]
    explained = (outage for outage in caused if outage.vertex.kind not in QUORUM_KINDS)
    causes = outage_table(health, explained, sweep.begin_s)
    tables = RunTables(case, health.timeline)
    tables.health = health
    return Damage(
        failure=failure,
        nodes=_node_names(sweep, failure),
        method=EvaluationMethod.SIMULATED,
        outages=_rank((outage for outage in caused if outage.is_certain), dependent_counts(causes.typed_rows())),
        may_fail=tuple(outage.name for outage in caused if outage.kind == OutageKind.SERVICE and not outage.is_certain),
        pods_short=_count_missing_pods(tables, namespace),
        has_preemption=has_preempted(health.timeline),
        metrics={
            **_outage_metrics(health, [outage for outage in (*caused, *down_before) if outage.is_certain]),
            **_endpoint_metrics(sweep, failure, health, caused=caused, namespace=namespace),
            **_pod_metrics(tables, sweep.begin_s, namespace),
            **_node_metrics(tables, failure),
        },
        causes=tuple(causes.rows()),
        pool_tables=pool_tables(health.timeline.state),
    )


def screen_damage(sweep: FailureSweep, failure: Failure, singles: Mapping[int, Damage], namespace: str = "") -> Damage:
    """Predict the damage of *failure* from the dependency graph, without simulating it.

    *singles* holds the damage of single-node failures by node row. The outages of the failed nodes are taken over from
    it.
    """
    screen, model = sweep.screen, sweep.start.case.model
    impact = screen.impact(failure.nodes)
    single_damages = [singles[node] for node in failure.nodes if node in singles]
    down, at_risk = screen.added_outages(failure) if single_damages else (impact.down, impact.at_risk)

    def in_scope(vertices: Iterable[Vertex]) -> Iterator[Vertex]:
        return (vertex for vertex in vertices if is_in_scope(namespace, vertex.kind, vertex.key, model))

    outages: dict[Vertex, AnyOutage] = {vertex: ScreenedOutage(vertex) for vertex in in_scope(down)}
    inherited = (outage for damage in single_damages for outage in damage.outages)
    outages |= {outage.vertex: outage for outage in sorted(inherited, key=lambda outage: outage.observed_s)}
    may_fail = {vertex.key for vertex in in_scope(at_risk) if vertex.kind == SERVICE}
    may_fail.update(name for damage in single_damages for name in damage.may_fail)
    return Damage(
        failure=failure,
        nodes=_node_names(sweep, failure),
        method=EvaluationMethod.INCONCLUSIVE if screen.may_hide_outages(failure.nodes) else EvaluationMethod.SCREENED,
        outages=_rank(outages.values(), Counter()),
        may_fail=tuple(sorted(name for name in may_fail if service_vertex(name) not in outages)),
    )


def add_failing_callers(graph: Graph, services: Iterable[str]) -> list[str]:
    """Return *services*, the Services that fail without them, and those that NetworkPolicies break."""
    names = sorted(services)
    states = propagate_failure(graph, set(map(service_vertex, names))) if names else {}
    callers = [vertex for vertex, state in states.items() if state == FAILS] + find_down_by_policy(graph)
    return list(dict.fromkeys((*names, *sorted(vertex.key for vertex in callers if vertex.kind == SERVICE))))


def _node_names(sweep: FailureSweep, failure: Failure) -> tuple[str, ...]:
    return tuple(sweep.start.state.nodes[node].name for node in failure.nodes)


def _rank(outages: Iterable[AnyOutage], dependents: Counter[str]) -> tuple[AnyOutage, ...]:
    """Keep the outages of Services, quorums and workloads, sorted in that order and then worst first.

    Permanent outages are worst, then those with the most *dependents* (counted by qualified name), then the longest.
    Outages of request paths, channels and DNS are dropped, because they follow from these.
    """
    leading_kinds = (SERVICE, *QUORUM_KINDS)

    def order(outage: AnyOutage) -> tuple[int, bool, int, int, str]:
        vertex = outage.vertex
        group = leading_kinds.index(vertex.kind) if vertex.kind in leading_kinds else len(leading_kinds)
        return group, not outage.is_permanent, -dependents[vertex.qualified_name], -round(outage.observed_s), vertex.key

    unsafe = (
        outage for outage in outages if outage.vertex.kind in leading_kinds or outage.vertex.kind not in CALLED_KINDS
    )
    return tuple(sorted(unsafe, key=order))


def _outage_metrics(health: Health, outages: Sequence[Outage]) -> dict[str, Any]:
    """Compute the cells of the table ``survival`` that count and time the outages."""
    services = [outage for outage in outages if outage.kind == OutageKind.SERVICE]
    caused = (outage for outage in services if not outage.is_preexisting)
    longest = max(caused, key=lambda outage: (outage.observed_s, outage.is_direct), default=None)
    quorums = {outage.name for outage in outages if outage.kind == OutageKind.QUORUM and outage.is_permanent}
    return {
        "quorum_lost": ", ".join(name for name, _ in evaluated_groups(health) if name in quorums) if quorums else "",
        "services_lost": sum(outage.is_permanent for outage in services),
        "services_interrupted": len(services),
        "longest_outage_s": longest.observed_s if longest else 0.0,
        "longest_outage_service": longest.name if longest else "",
    }


def _endpoint_metrics(
    sweep: FailureSweep, failure: Failure, health: Health, *, caused: Sequence[Outage], namespace: str
) -> dict[str, Any]:
    """Compute the cells of the table ``survival`` on role failover, webhooks and detection time."""
    state = sweep.start.state
    changed = (series for series in health.services if len(series.times_s) > 1 or series.undetected[0])
    rows = list(
        service_table([series_since(series, sweep.begin_s) for series in changed], health.timeline.horizon_s).rows()
    )
    without_endpoint = [row["service"] for row in rows if row["none_s"] > 0]
    down = {outage.name for outage in caused if outage.kind == OutageKind.SERVICE}
    surviving = state.pod_active & state.pod_ready & ~np.isin(state.pod_node, failure.nodes)
    undetected_s = (row["undetected_s"] for row in rows if is_in_namespace(row["service"], namespace))
    return {
        "back_earlier": tuple(failover_remarks(state, [name for name in without_endpoint if name in down], surviving)),
        "lost_webhooks": tuple(
            dict.fromkeys(webhook.name for webhook in state.cluster.webhooks_calling(without_endpoint))
        ),
        "undetected_s": max(undetected_s, default=0.0),
    }


def _count_missing_pods(tables: RunTables, namespace: str) -> int:
    """Count how many fewer pods are serving at the end than at the start, summed over workloads."""
    return sum(
        at_start - at_end
        for owner, at_start, at_end in zip(tables.state.owners, *count_serving_by_owner(tables.timeline), strict=True)
        if at_start > at_end
        and owner.kind in SCALABLE_KINDS
        and not owner.deleted
        and namespace in ("", owner.namespace)
    )


def _pod_metrics(tables: RunTables, begin_s: float, namespace: str) -> dict[str, Any]:
    """Count the pods that never recover, by cause. DaemonSet pods and pods that were Pending before do not count."""
    by_cause = Counter[str]()
    for row in unrecovered_table(tables.timeline, tables.causes, with_daemon_sets=False).rows():
        if row["kind"] in SCALABLE_KINDS and row["since_s"] >= begin_s and is_in_namespace(row["workload"], namespace):
            by_cause[row["cause"]] += row["pods"]
    return {
        "pods_pending": by_cause["nothing fits"] + by_cause["missing claim"],
        "pods_waiting": by_cause["volume"] + by_cause["volume zone"],
        "causes": CauseCounts(tuple(by_cause.most_common())),
    }


def _node_metrics(tables: RunTables, failure: Failure) -> dict[str, Any]:
    """Measure the fullest remaining node at the end, by requests, limits and usage."""
    remaining = np.delete(np.arange(len(tables.state.nodes)), failure.nodes)
    metrics, overloads = dict[str, Any](), []
    for load in KINDS_OF_LOAD:
        nodes = remaining[tables.load.has_usage[-1, remaining]] if load == "usage" else remaining
        amounts, allocatable = tables.load.loads[load][-1, nodes, :2], allocatable_resources(tables.state)[nodes, :2]
        percent = np.divide(100.0 * amounts, allocatable, out=np.zeros(amounts.shape), where=allocatable != 0)
        is_unknown = load == "usage" and not len(nodes)
        metrics[f"{load}_percent"] = None if is_unknown else float(percent.max(initial=0.0))
        for resource, shares in zip(("cpu", "memory"), percent.T, strict=True):
            if (worst := shares.max(initial=0.0)) > FULL_PERCENT:
                name = max(tables.state.nodes[node].name for node in nodes[shares == worst])
                overloads.append(f"{load} of {resource} on {name} ({worst:.0f}%)")
    return metrics | {"over": ", ".join(overloads)}
