"""Simulate the failure of nodes, zones, workloads or Services, and report what goes down, for how long and why.

``lose`` resolves the targets and runs a ``SimulatedFailure``. ``_ResultBuilder`` then collects the analyses of the
``outage`` package in a ``LossAnswer``.

The failure begins one second after the start, so that it hits the cluster as the snapshot shows it. It is not blamed
for what also goes wrong in the baseline, a run of the same length without the failure.
"""

from __future__ import annotations

from collections import ChainMap, Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property, partial
from operator import itemgetter
from pathlib import Path
from typing import Any

import numpy as np

from gxsim.analysis.core.arguments import check_namespace, seconds, select_nodes
from gxsim.analysis.core.case import case_of
from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.input_summary import Beginning, OneRun, beginning
from gxsim.analysis.core.missing_kinds import has_preempted, with_missing_kinds
from gxsim.analysis.core.runner import Start
from gxsim.analysis.core.seeds import check_runs, further_runs
from gxsim.analysis.lose.immediate_impact import ImmediateImpact, find_immediate_impact
from gxsim.analysis.lose.result import SERVICES_AFTER_LOSS, LossAnswer, loss_figures
from gxsim.analysis.outage.failed_jobs import failed_jobs, failed_pods, hurt_jobs, jobs_after
from gxsim.analysis.outage.loss import PlayedLoss, faults_of, horizon_s
from gxsim.analysis.outage.loss_reasons import OutageReasons
from gxsim.analysis.outage.lost_data import LostData
from gxsim.analysis.outage.missing_pods import missing_pods
from gxsim.analysis.outage.out_of_memory import out_of_memory
from gxsim.analysis.outage.quorum_loss import (
    LOST_MAJORITIES,
    LOST_VOTERS,
    callers_of_groups,
    lost_majorities,
    lost_voters,
    with_hanging_volumes,
)
from gxsim.analysis.outage.roles import back_earlier
from gxsim.analysis.outage.webhook_refusals import refused_by_webhooks
from gxsim.analysis.placement.restart_tables import not_restartable
from gxsim.analysis.remediation.advice_tables import AdviceTables
from gxsim.analysis.remediation.apply import apply_fixes
from gxsim.analysis.remediation.fixes import Fix, parse_fixes
from gxsim.analysis.scenario.result import Result
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state import NO_OWNER, ClusterState, kind_of, roots, workload_of
from gxsim.kube.state.selection import (
    ONLY_WITH_SERVICE,
    ever,
    lasting_services,
    pods_on_unknown_nodes,
    services_of_pods,
    workloads_without_service,
)
from gxsim.loader.case import Case
from gxsim.loader.files.fields import items_of
from gxsim.loader.scenario.targets import find_target
from gxsim.loader.snapshot.missing_nodes import MissingNodes
from gxsim.model.base.notes import (
    ABOUT_ATTACHMENTS,
    ABOUT_CONTROL_PLANE,
    ABOUT_NODE_LOSS,
    ABOUT_OUTAGES,
    ABOUT_PULLS,
    ABOUT_RUN_TIMES,
    ABOUT_SERVERS,
    ASSUMED,
    LEFT_OUT,
    NOT_MODELLED,
    Note,
)
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.export_command import SNAPSHOT
from gxsim.model.k8s.names import is_in_namespace, split_key
from gxsim.model.k8s.node import PLATFORM_LABELS
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, since
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    CONTROL_PLANE,
    DNS,
    ENTRY,
    GROUP,
    NODE,
    PATH,
    SERVICE,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import Outage, OutageKind, called_or_dependent, find_outages
from gxsim.simulation.dependencies.root_cause import FirstCauses
from gxsim.simulation.dependencies.states import DEGRADED, is_selector
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.results.health import outage_table
from gxsim.simulation.results.lags import lag_table
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.ranges import Figures, range_table
from gxsim.simulation.results.recovery_order import RETURNS, returns_table
from gxsim.simulation.results.scalings import SCALINGS, scaling_table
from gxsim.simulation.results.scope import concerns
from gxsim.simulation.results.services import service_table
from gxsim.util.units import clock_s, listed

DAY_S = 86_400.0
WITH_PODS = (OutageKind.SERVICE, OutageKind.WORKLOAD)
OF_NO_NAMESPACE = (PATH, ENTRY, CHANNEL, DNS.kind)
WORKLOADS_WITHOUT_SERVICE = TableSchema(
    "workloads_without_service",
    "Ready pods and downtime of the workloads that no Service selects",
    (
        Column("workload", str, "Namespace and name of the workload"),
        Column("kind", str, "Kind of the workload"),
        Column("ready_before", int, "Ready pods just before the failure"),
        Column("fewest_ready", int, "Minimum number of ready pods after the failure"),
        Column("none_s", float, "Downtime: how long no pod is ready"),
        Column("none_from_s", float, "Start of the downtime; empty if there is none"),
        Column("none_to_s", float, "End of the downtime; empty if it is permanent"),
        Column("why", str, "Cause of the downtime; empty if there is none"),
    ),
    given_by=("gxsim lose",),
)


def lose(
    case: Case | Start | str | Path | Sequence[str | Path],
    targets: str | Sequence[str] = (),
    *,
    selector: str = "",
    duration_s: float | str | None = None,
    at: str = "",
    namespace: str = "",
    seed: int | None = None,
    runs: int = 1,
    progress: Callable[[float], None] | None = None,
    changes: str | Sequence[str] = (),
    advise: bool | None = None,
) -> LossAnswer | ImmediateImpact:
    """Simulate a failure and report which Services go down, for how long and why.

    Parameters
    ----------
    case : Case, str, Path or sequence of paths
        The cluster: a snapshot or manifests, optionally with a Model.
    targets : str or sequence of str
        What fails, all at the same time: for example ``worker-2``, ``zone/a``, ``deploy/cart`` or ``shop/svc/cart``.
        Nodes stop. The pods of a workload or Service keep running but stop responding.
    selector : str, optional
        Also fail the nodes that match this label selector, such as ``pool=web``.
    duration_s : float or str, optional
        How long the failure lasts, in seconds or as text such as ``6h``. By default it is never repaired.
    at : str, optional
        The time of day (UTC) at which the failure begins, such as ``22:10``. By default it begins at once.
    namespace : str, optional
        Report only on this namespace.
    seed : int, optional
        The random seed. By default it is the Scenario's, or 1.
    runs : int, default 1
        The number of runs, with consecutive seeds. More than one adds the table ``ranges``.
    progress : callable, optional
        Called with the number of finished runs.
    changes : str or sequence of str, optional
        Fixes to apply first, as for ``--with``: for example ``replica=shop/cart``.
    advise : bool, optional
        Whether to search for fixes. By default the search is limited by the size of the cluster.

    Returns
    -------
    LossAnswer or ImmediateImpact
        The latter if the snapshot has no Nodes. It shows what goes down at once, but not the recovery.

    Raises
    ------
    ScenarioError
        If the input is invalid or a target does not exist.

    Examples
    --------
    >>> result = gxsim.lose("shop.yaml", "worker-1")
    >>> [outage.name for outage in result.outages]
    ['shop/cart']
    >>> gxsim.lose("shop.yaml", "worker-1", changes="replica=shop/cart").is_outage
    False
    """
    check_runs(runs)
    failure_s = None if duration_s is None else seconds("duration_s", duration_s)
    if failure_s is not None and failure_s <= 0:
        raise ScenarioError(Argument("duration_s"), "expected a duration above 0, such as 1h")

    start = None
    if isinstance(case, Start):  # lets several failures share one initial state
        start, case = case, case.case
    missing_nodes = MissingNodes.REJECT if changes or at or selector else MissingNodes.PLACEHOLDERS
    case = case_of(case, missing_nodes=missing_nodes).with_seed(seed)
    if case.cluster.has_placeholder_nodes:
        return find_immediate_impact(case, items_of(targets), namespace)
    fixes = parse_fixes(changes, case.cluster, namespace)
    fixed_case = apply_fixes(case, fixes)
    if selector:
        targets = [*items_of(targets), *(f"node/{name}" for name in select_nodes(fixed_case.cluster.nodes, selector))]

    simulate = partial(_played, targets=targets, duration_s=failure_s, at=at, namespace=namespace)
    with further_runs(partial(_measured, simulate, fixed_case), case.scenario.seed, runs) as extra_runs:
        failure = simulate(start if start and start.case is fixed_case else fixed_case)
        result = _Answer(failure).answer()
        result = replace(result, at=at, advice=_advice(result, failure, case, fixes, advise))
        by_seed = {case.scenario.seed: (loss_figures(result), result.is_outage)} if runs > 1 else {}
        for run_seed, measured in extra_runs:
            by_seed[run_seed] = measured
            if progress:
                progress(len(by_seed))

    if by_seed:
        ranges = range_table({run_seed: metrics for run_seed, (metrics, _) in by_seed.items()})
        outage_runs = sum(is_outage for _, is_outage in by_seed.values())
        return replace(result, runs=runs, ranges=ranges, outage_runs=outage_runs)
    has_recovery_times = any(row["none_to_s"] is not None for row in (*result.lost, *result.lost_workloads))
    one_run = OneRun(case.scenario.seed, "lose") if has_recovery_times else None
    return replace(result, beginning=replace(result.beginning, one_run=one_run))


def _advice(result: LossAnswer, failure: PlayedLoss, case: Case, fixes: list[Fix], advise: bool | None) -> AdviceTables:
    """Set up the lazy search for fixes. It is disabled if pods are the target, since no fix prevents that."""
    return AdviceTables(
        case=case,
        made=fixes,
        loss=failure.future.loss,
        health=failure.health,
        from_s=failure.lost_s,
        advise=False if failure.failed else advise,
        namespace=failure.namespace,
        left_out=result.anyway,
        is_of_zones=any(target.kind in ("Zone", "Region") for target in failure.targets),
    )


def _measured(simulate: Callable[[Case], PlayedLoss], case: Case, seed: int) -> tuple[Figures, bool]:
    """Simulate the failure with *seed*. Return the run's metrics and whether it has an outage."""
    result = _Answer(simulate(case.with_seed(seed))).answer()
    return loss_figures(result), result.is_outage


def _played(
    case: Case | Start, *, targets: str | Sequence[str], duration_s: float | None, at: str, namespace: str
) -> PlayedLoss:
    """Resolve the names in *targets* and simulate their failure. Raise ScenarioError if nothing can fail."""
    start = case if isinstance(case, Start) else Start(case)
    case = start.case
    if not start.state.nodes:
        raise ScenarioError("lose", f"the input has no node; save the cluster with {SNAPSHOT}")
    has_skipped_objects = any(note.category in (LEFT_OUT, NOT_MODELLED) for note in case.notes)
    if not (case.cluster.pods or case.cluster.workloads or has_skipped_objects):
        raise ScenarioError("lose", f"the input has no pods; save the cluster with {SNAPSHOT}")
    check_namespace(case, namespace)
    with case.located():
        names, domains = dict.fromkeys(items_of(targets)), case.model.failure_domains
        resolved = tuple(dict.fromkeys(find_target(start.state, name, namespace, domains=domains) for name in names))
    if not resolved:
        raise ScenarioError("lose", "name a node, a zone, a workload or a Service, or select nodes with -l")
    return PlayedLoss(start, resolved, begin_s(case, at), duration_s, namespace)


def begin_s(case: Case, at: str) -> float:
    """Return the simulation time at which the clock next shows *at* (UTC), or ``BEGIN_S`` if *at* is empty."""
    if not at:
        return BEGIN_S
    try:
        time_s = clock_s(at)
    except ValueError:
        raise ScenarioError(Argument("at"), f"expected a time of day (UTC) such as 22:10, got {at!r}") from None
    wait_s = (time_s - case.began_unix_s) % DAY_S
    return max(BEGIN_S, wait_s)


def loss_run(result: LossAnswer | ImmediateImpact) -> Result:
    """Repeat the failure as a full run, which has the tables for the HTML report, and keep the advice of *result*."""
    from gxsim.analysis.scenario.simulate import simulate  # deferred for a faster start-up

    if isinstance(result, ImmediateImpact):
        raise ScenarioError("lose", "a report needs the Nodes; add the output of kubectl get nodes -o json")
    run = simulate(loss_case(result), runs=result.runs)
    # ChainMap expects mutable mappings, but this one is only read.
    return replace(run, advice=result.advice, tables=ChainMap(result.advice, run.tables))  # type: ignore[arg-type]


def loss_case(result: LossAnswer) -> Case:
    """Return a Case whose Scenario injects the same failure as *result*, for ``simulate``."""
    domain_kinds = ("Zone", "Region")
    names = listed(
        [
            f"{target.kind.lower()} {target.name}" if target.kind in domain_kinds else target.name
            for target in result.targets
        ]
    )
    scenario = replace(
        result.case.scenario,
        name=f"lose-{result.targets[0].name}",
        question=f"What happens if {names} fail{'s' if len(result.targets) == 1 else ''}?",
        faults=faults_of(result.state, result.targets, result.lost_s, result.duration_s),
        horizon_s=horizon_s(result.lost_s, result.duration_s),
        expect=(),
        data_plane=(),
    )
    return replace(result.case, scenario=scenario)


class _Answer:
    """Build the ``LossAnswer`` for one simulated failure.

    Several methods take a mapping from the name of a Service or workload to the rows of its pods.
    """

    def __init__(self, failure: PlayedLoss):
        self.loss, self.state, self.timeline = failure, failure.state, failure.timeline
        self.data = LostData(failure)
        self.all_outages = find_outages(
            failure.health,
            lambda: self._baseline,
            from_s=failure.lost_s,
            include_at_risk=True,
            include_preexisting=True,
        )
        self.new_outages = [outage for outage in self.all_outages if not outage.is_preexisting]
        self.directly_down = {
            outage.name for outage in self.new_outages if outage.is_direct and outage.kind in WITH_PODS
        }
        self.reasons = OutageReasons(failure, self.data)

    def answer(self) -> LossAnswer:
        """Run all analyses of the failure and collect their results."""
        state, case, lost_s = self.state, self.loss.start.case, self.loss.lost_s
        service_pods, workload_pods = self._members(state)
        service_series = [since(series, lost_s) for series in self.loss.health.services if series.name in service_pods]
        workload_series = [since(series, lost_s) for series in ready_series(self.timeline, workload_pods)]
        summary = self._beginning()

        unready = summary.unready_services if lost_s == BEGIN_S else ()
        starting = self._starting(
            [
                series
                for series in (*service_series, *workload_series)
                if series.answering_at_start == 0 or series.name in unready
            ]
        )
        service_series = [starting.get(series.name, series) for series in service_series]
        workload_series = [starting.get(series.name, series) for series in workload_series]
        down_in_baseline = tuple(
            series.name
            for series in (*service_series, *workload_series)
            if series.answering_at_start and not series.answering.all() and series.name not in self.directly_down
        )

        outages, listed_vertices = self._reported_outages(), set(called_or_dependent(self.loss.health))
        failing = outage_table(
            self.loss.health, (outage for outage in outages if outage.vertex in listed_vertices), lost_s
        )
        services = self._services_table(service_series, service_pods)
        workloads = self._workloads(workload_series, workload_pods)
        majorities = lost_majorities(self.loss.health, lost_s, lambda: self._baseline)
        jobs, cron_jobs = jobs_after(self.loss, self.loss.future)
        unknown, as_placed = self._on_unknown_nodes({*service_pods, *workload_pods})
        down_at_end = self._down_at_end(services, service_pods) | self._down_at_end(workloads, workload_pods)
        missing = missing_pods(self.loss, down_at_end)
        # Connections to these Services do not depend on when the control plane detects the failure.
        fixed_or_headless = {
            service.key for service in state.cluster.services if service.selector is None or service.headless
        }
        return LossAnswer(
            health=self.loss.health,
            outages=tuple(outage for outage in outages if outage.is_certain),
            on_unknown_nodes=unknown,
            down_as_placed=tuple(row["service"] for row in as_placed),
            outages_as_placed=as_placed,
            case=case,
            state=self.loss.start.state,
            targets=self.loss.targets,
            namespace=self.loss.namespace,
            lost_s=self.loss.lost_s,
            duration_s=self.loss.duration_s,
            services=services,
            workloads=workloads,
            lost_majorities=LOST_MAJORITIES.table(
                row for row in majorities.rows() if self._is_asked_for(row["workload"])
            ),
            lost_voters=self._lost_voters(),
            hanging=tuple(filter(self._is_asked_for, with_hanging_volumes(self.loss.start.state, majorities))),
            failed_jobs=failed_jobs(self.loss),
            failed_pods=failed_pods(self.timeline, float(np.nextafter(self.loss.lost_s, 0.0)), self.loss.namespace),
            jobs=jobs,
            cron_jobs=cron_jobs,
            scalings=SCALINGS.table(
                row
                for row in scaling_table(self.timeline).typed_rows()
                if row["time_s"] >= self.loss.lost_s and self._is_asked_for(row["workload"])
            ),
            hurt_jobs=hurt_jobs(self.loss, jobs, cron_jobs),
            played_s=self.timeline.horizon_s,
            out_of_memory=out_of_memory(self.loss),
            refused_by_webhooks=refused_by_webhooks(self.loss),
            missing_pods=missing,
            not_restartable=not_restartable(case, self.loss.start.state, self.loss.restarts),
            refused_connections=self._newly_refused(),
            node_losses=self.loss.future.tables["node_losses"],
            pods=self.loss.future.tables["pods"].where(lambda row: self._is_asked_for(row["workload"])),
            volumes=self.data.local_volumes(),
            host_paths=self.data.host_paths(),
            required_paths=self.data.required_paths(),
            unknown_copies=self.data.unknown_copies(),
            cluster_state_lost=self.data.has_cluster_state(),
            unknown_volumes=len(self.data.unknown_claims),
            empty_dirs=self._starting_empty(missing),
            emptied=len(self.data.emptied),
            control_plane_down=self._control_plane_down(),
            failing={
                series.name: _failing(series)
                for series in service_series
                if series.name not in fixed_or_headless and series.answering.min() > 0
            },
            anyway=down_in_baseline,
            failing_objects=failing,
            callers_of_groups=callers_of_groups(self.loss.health),
            afterwards=self._afterwards(failing, workloads, workload_pods),
            outlasting=self._outlasting(failing, services),
            returns=self._returns(),
            lags=lag_table(self.loss.health).where(lambda row: self._is_asked_for(row["workload"])),
            degraded=self._degraded(service_pods, failing),
            contending=self.loss.contending(),
            partly_evicted=self.loss.is_partly_evicted(),
            on_new_nodes=self._on_new_nodes(services, service_pods) | self._on_new_nodes(workloads, workload_pods),
            beginning=summary.with_run(self.loss.health, has_outage=len(failing) > 0),
            stopped=tuple(self._stopped()),
            starting=frozenset(starting),
        )

    def _services_table(self, series: list[ServiceSeries], service_pods: Mapping[str, list[int]]) -> Table:
        """Tabulate the endpoints and downtime of each Service, with the cause of the downtime."""
        rows = list(service_table(series, self.timeline.horizon_s, self.loss.health).rows())
        down = {row["service"] for row in rows if row["none_s"]}
        failover_remarks = back_earlier(self.state, down, self.loss.still_answering())
        explained = []
        for row in rows:
            why = self.reasons.why(service_pods[row["service"]], row)
            explained.append({**row, "why": _with_remark(why, failover_remarks.get(row["service"], ""))})
        return SERVICES_AFTER_LOSS.table(explained)

    def _down_at_end(self, table: Table, pods_by_name: Mapping[str, list[int]]) -> set[str]:
        """Return the workloads behind the rows of *table* that are still down when the run ends."""
        name_column = next(iter(table.columns))
        down = (row[name_column] for row in table.rows() if row["none_s"] and row["none_to_s"] is None)
        return {workload_of(self.state, pod) for name in down for pod in pods_by_name[name]}

    def _starting_empty(self, missing: Table) -> Table:
        """Build the table ``empty_dirs``, leaving out workloads whose affected pods are all permanently *missing*."""
        never_replaced = Counter[str]()
        for row in missing.rows():
            if row["for_good"]:
                never_replaced[row["workload"]] += row["pods"]
        restarting = Counter(workload_of(self.state, pod) for pod in self.loss.there) - never_replaced
        return self.data.empty_dirs().where(lambda row: row["workload"] in restarting)

    def _newly_refused(self) -> Table | None:
        """Tabulate the connections that NetworkPolicies deny only because of the failure; None without policies."""
        if not self.loss.health.refusals:
            return None
        from gxsim.analysis.scenario.refused_connections import (
            refused_connections,  # deferred: most runs have no policy
        )

        case, connection_key = self.loss.start.case, itemgetter("kind", "caller", "target", "port", "is_certain")
        denied = refused_connections(case, self.loss.health)[0].where(
            lambda row: (
                row["from_s"] >= self.loss.lost_s and any(map(self._is_asked_for, (row["caller"], row["target"])))
            )
        )
        in_baseline = (
            set(map(connection_key, refused_connections(case, self._baseline)[0].rows())) if len(denied) else set()
        )
        return denied.where(lambda row: connection_key(row) not in in_baseline)

    def _afterwards(self, failing: Table, workloads: Table, workload_pods: Mapping[str, list[int]]) -> dict[str, str]:
        """Explain, by name, why dependent objects and workloads without a Service stay down after the repair."""
        reasons = {
            row["object"]: brief_text(
                self.reasons.lacks_afterwards(Vertex(row["kind"], *split_key(row["object"])), row)
            )
            for row in failing.rows()
            if not row["by_itself"] and row["kind"] not in OF_NO_NAMESPACE
        }
        down = (row for row in workloads.rows() if row["none_s"])
        reasons |= {
            row["workload"]: brief_text(self.reasons.afterwards(workload_pods[row["workload"]], row)) for row in down
        }
        return {name: reason for name, reason in reasons.items() if reason}

    def _outlasting(self, failing: Table, services: Table) -> dict[str, str]:
        """Explain, by name, why Services stay down after they have regained a ready endpoint."""
        recovered_s = {row["service"]: row["none_to_s"] for row in services.rows() if row["none_to_s"] is not None}
        reasons = {
            row["object"]: brief_text(
                self.reasons.lacks_with_endpoint(service_vertex(row["object"]), recovered_s[row["object"]])
            )
            for row in failing.rows()
            if row["kind"] == SERVICE and row["by_itself"] and row["object"] in recovered_s
        }
        return {name: reason for name, reason in reasons.items() if reason}

    def _returns(self) -> Table:
        """Tabulate the order of recovery. Objects with pods are left out if it is unknown which pods were affected."""
        rows = list(returns_table(self.loss.health, PodReasons(self.timeline, self.loss.health)).typed_rows())
        if self.loss.hidden.any() and len(self.loss.nodes) < len(self.state.nodes):
            rows = [row for row in rows if row["kind"] in (NODE, CONTROL_PLANE.kind)]
        return RETURNS.table(row for row in rows if "/" not in row["object"] or self._is_asked_for(row["object"]))

    def _reported_outages(self) -> list[Outage]:
        """Return the new outages in the requested namespace, except those that depend on pods with unknown nodes."""
        health, namespace = self.loss.health, self.loss.namespace
        outages = [
            outage for outage in self.new_outages if concerns(namespace, outage.vertex.kind, outage.name, health.model)
        ]
        if not self.loss.hidden.any():
            return outages
        unknown = set(map(service_vertex, services_of_pods(self.state, self.loss.hidden)))
        workloads = {health.own.pod_workloads[pod] for pod in np.flatnonzero(self.loss.hidden)}
        causes = FirstCauses(health)
        return [
            outage
            for outage in outages
            if not (outage.is_direct and outage.vertex in workloads)
            and unknown.isdisjoint(link.vertex for link in causes.chain(outage.vertex, outage.start_s))
        ]

    def _degraded(self, services: Collection[str], failing: Table) -> dict[str, str]:
        """Map each of *services* that stays up but loses an optional dependency to the name of that dependency."""
        health, degraded = self.loss.health, dict[str, str]()
        causes = FirstCauses(health)
        down = set(failing.columns["object"])
        for name in services:
            if name in down:
                continue
            times_s, states = health.states.by_needs(service_vertex(name))
            degraded_at_s = times_s[(states == DEGRADED) & (times_s >= self.loss.lost_s)]
            if not len(degraded_at_s):
                continue
            dependencies = (link.dependency for link in causes.chain(service_vertex(name), degraded_at_s[0]))
            lacking = next(
                (dependency.target for dependency in dependencies if dependency and not is_selector(dependency)), None
            )
            if lacking and lacking.kind != GROUP:
                degraded[name] = lacking.key
        return degraded

    def _beginning(self) -> Beginning:
        """Summarise the input, keeping only the notes that matter to this failure."""
        summary = beginning(self.loss.start.case, self.loss.start.state)
        topics = {"", *ABOUT_OUTAGES}
        if self.loss.nodes:
            topics.add(ABOUT_NODE_LOSS)
        if self.loss.lost_s > BEGIN_S:
            topics.add(ABOUT_RUN_TIMES)
        if self._control_plane_down():
            topics.add(ABOUT_CONTROL_PLANE)
        if not self.data.is_taken_to_attach(self.loss.there):
            topics.discard(ABOUT_ATTACHMENTS)
        if self.loss.start.roles.nodes.intersection(self.loss.nodes):
            topics.add(ABOUT_SERVERS)
        topics.discard(ABOUT_PULLS)  # image pulls matter only for displaced workloads

        owners = roots(self.state)[self.loss.there].tolist()
        displaced = {self.state.owners[owner].subject for owner in owners if owner != NO_OWNER}
        notes = [
            note
            for note in summary.notes
            if note.about in topics or (note.about == ABOUT_PULLS and note.subject in displaced)
        ]
        summary = replace(summary, notes=(*notes, *self._kept_wal(), *dict.fromkeys(self._other_platforms())))
        preempts = has_preempted(self.timeline)
        return with_missing_kinds(summary, self.state, placed=self.loss.moved, preempts=preempts, interrupts=True)

    def _kept_wal(self) -> Iterator[Note]:
        """Yield notes on database primaries whose volume fills with WAL after the run, because a standby stays down."""
        start = self.loss.start
        if start.case.model.stores and self.loss.duration_s is None:
            from gxsim.simulation.storage import kept_wal  # the growth model is slow to import

            yield from kept_wal.kept_wal_notes(start.state, self.state, start.case.model, end_s=self.timeline.horizon_s)

    def _other_platforms(self) -> Iterator[Note]:
        """Yield notes on workloads that move to an OS or architecture on which none of their pods ran before."""
        state, root = self.state, roots(self.state)
        ready_pods = np.flatnonzero(self.loss.ready).tolist()
        for key in PLATFORM_LABELS:
            platforms = [node.labels.get(key, "") for node in state.nodes]
            proven = {(int(root[pod]), platforms[state.pod_node[pod]]) for pod in ready_pods}
            for pod, fate in self.loss.moved.items():
                old, new = platforms[state.pod_node[pod]], platforms[state.node_index[fate["successor_node"]]]
                if old and new and (int(root[pod]), new) not in proven:
                    reason = f"its image runs on {new} as well as on {old}"
                    yield Note(category=ASSUMED, subject=state.owners[root[pod]].subject, reason=reason)

    def _members(self, state: ClusterState) -> tuple[dict[str, list[int]], dict[str, list[int]]]:
        """Return the pod rows of each Service, and of each workload that no Service selects.

        For a node failure, objects with pods on unknown nodes are left out, because the effect on them is unknown.
        """
        services = {name: ever(periods) for name, periods in lasting_services(state).items()}
        workloads = workloads_without_service(state)
        if self.loss.nodes and (unknown := pods_on_unknown_nodes(state)).any():
            services, workloads = (
                {name: pods for name, pods in pods_by_name.items() if not unknown[pods].any()}
                for pods_by_name in (services, workloads)
            )
        return self.loss.of_namespace(services), self.loss.of_namespace(workloads)

    def _on_unknown_nodes(self, known: Collection[str]) -> tuple[tuple[str, ...], tuple[dict[str, Any], ...]]:
        """Return the Services and workloads that are not among the *known* ones because their nodes are unknown.

        Also return the downtime rows of those that go down if their pods run where gxsim places them.
        """
        if not self.loss.hidden.any():
            return (), ()
        pods_by_name = {name: ever(periods) for name, periods in lasting_services(self.state).items()}
        pods_by_name = self.loss.of_namespace({**workloads_without_service(self.state), **pods_by_name})
        pods_by_name = {name: pods for name, pods in pods_by_name.items() if name not in known}
        after_failure = (since(series, self.loss.lost_s) for series in ready_series(self.timeline, pods_by_name))
        down = {
            series.name: series
            for series in after_failure
            if series.name in self.directly_down and not series.answering.all()
        }
        table = service_table([down[name] for name in sorted(down)], self.timeline.horizon_s, self.loss.health)
        return (*sorted(down), *sorted(pods_by_name.keys() - down)), tuple(table.rows())

    def _stopped(self) -> Iterator[str]:
        """Yield the workloads without a Service that had a ready pod until a manifest scaled them to 0."""
        state = self.loss.start.state
        owners_with_pods = set(roots(state)[state.pod_active].tolist())
        for row, owner in enumerate(state.owners):
            name = owner.key
            if owner.parent != NO_OWNER or row in owners_with_pods or name not in self.loss.start.case.ran_before:
                continue
            if owner.kind not in ONLY_WITH_SERVICE and not any(
                service.selects(owner.template) for service in state.cluster.services
            ):
                yield name

    def _starting(self, unready: Sequence[ServiceSeries]) -> dict[str, ServiceSeries]:
        """Return the series of the *unready* objects whose start-up the failure interrupts, by name.

        Each is credited with the endpoints that it reaches in the baseline, so that it counts as an outage.
        """
        interrupted = {series.name: series for series in unready if series.name in self.directly_down}
        if not interrupted:
            return {}
        service_pods, workload_pods = self._members(self._baseline.timeline.state)
        pods = {name: rows for name, rows in (workload_pods | service_pods).items() if name in interrupted}
        return {
            series.name: replace(interrupted[series.name], answering_at_start=int(series.answering.max()))
            for series in ready_series(self._baseline.timeline, pods)
        }

    def _on_new_nodes(self, table: Table, pods_by_name: Mapping[str, list[int]]) -> frozenset[str]:
        """Return the names in *table* that stay down only until a per-pod node starts, as on Fargate."""
        name_column = next(iter(table.columns))
        still_down = (
            row[name_column]
            for row in table.rows()
            if row["none_s"] and (row["none_to_s"] or np.inf) >= self.loss.ends_s
        )
        return frozenset(
            name
            for name in still_down
            if self.loss.get_own_nodes([pod for pod in pods_by_name[name] if self.loss.ready[pod]])
        )

    def _workloads(self, workload_series: Sequence[ServiceSeries], workload_pods: Mapping[str, list[int]]) -> Table:
        """Tabulate the ready pods and downtime of each workload that no Service selects."""
        rows = []
        downtimes = service_table(list(workload_series), self.timeline.horizon_s).rows()
        for series, row in zip(workload_series, downtimes, strict=True):
            kind = kind_of(self.state, workload_pods[series.name][0])
            rows.append(
                {
                    "workload": series.name,
                    "kind": kind,
                    "ready_before": series.answering_at_start,
                    "fewest_ready": row["fewest_answering"],
                    "none_s": row["none_s"],
                    "none_from_s": row["none_from_s"],
                    "none_to_s": row["none_to_s"],
                    "why": self.reasons.why(workload_pods[series.name], row) or "",
                }
            )
        return WORKLOADS_WITHOUT_SERVICE.table(rows)

    def _is_asked_for(self, name: str) -> bool:
        return is_in_namespace(name, self.loss.namespace)

    def _lost_voters(self) -> Table:
        """Tabulate the members that lose their Raft log because of the failure."""
        voters = lost_voters(self.loss.health, self.loss.lost_s)
        in_baseline = lost_voters(self._baseline, self.loss.lost_s).columns["pod"] if len(voters) else ()
        return LOST_VOTERS.table(
            row for row in voters.rows() if row["pod"] not in in_baseline and self._is_asked_for(row["pod"])
        )

    @cached_property
    def _baseline(self) -> Health:
        return Health(self.loss.quiet.timeline, self.loss.start.case.model)

    def _control_plane_down(self) -> bool:
        return any(outage.kind is OutageKind.CONTROL_PLANE for outage in self.all_outages)


def _with_remark(why: Reason | None, remark: str) -> Reason | str:
    if why is None or not remark:
        return why or remark
    return why.also(Reason(ReasonCode.VERBATIM, details={"message": remark}))


def _failing(series: ServiceSeries) -> tuple[int, int]:
    """Return the number of dead endpoints that still receive connections when the failure begins, and the total."""
    return int(series.believed[0] - series.answering[0]), int(series.believed[0])
