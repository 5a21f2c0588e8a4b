"""Collect the analyses of one simulated failure in a ``LossAnswer``.

The failure is not blamed for what also goes wrong in the baseline, a run of the same length without it.
"""

import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from functools import cached_property

import numpy as np
from msgspec import structs

from gxsim.analysis.base.runs.failures import BEGIN_S
from gxsim.analysis.base.state.reported_trouble import find_current_reports
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.connection_errors import NO_TARGETS, ErrorTolerance, RunErrors
from gxsim.analysis.failures.outage.detectors import detect_impacts, find_new_denials
from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.failed_jobs import (
    find_job_outcomes,
)
from gxsim.analysis.failures.outage.find_impacts import (
    find_impacts,
    judge_preexisting,
    other_run_impacts,
    outage_impacts,
    race_impacts,
    with_order_shares,
)
from gxsim.analysis.failures.outage.impact import WORKLOAD, Impact, object_ref
from gxsim.analysis.failures.outage.impact_classes import ImpactClassifier
from gxsim.analysis.failures.outage.lost_data import LostData
from gxsim.analysis.failures.outage.missing_pods import missing_pods_table
from gxsim.analysis.failures.outage.ongoing_outages import is_foundation_outage, report_impact
from gxsim.analysis.failures.outage.out_of_memory import out_of_memory_table
from gxsim.analysis.failures.outage.outage_reasons import OutageReasons, find_endpoint_losses, find_uncertain_recoveries
from gxsim.analysis.failures.outage.quorum_loss import (
    find_lost_quorums,
    find_lost_voters,
    find_workloads_with_hung_volumes,
)
from gxsim.analysis.failures.outage.races import pending_at_end_table
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.failures.outage.webhook_rejections import webhook_rejections_table
from gxsim.analysis.fit.placement.restart_tables import build_not_restartable_table
from gxsim.analysis.inputs.input_summary import InputSummary, get_summary
from gxsim.analysis.inputs.missing_kinds import add_missing_kind_notes, has_preempted
from gxsim.commands.failures.lose.local_data import find_local_data
from gxsim.commands.failures.lose.result import (
    SERVICES_AFTER_LOSS,
    WORKLOADS_WITHOUT_SERVICE,
    LossAnswer,
    PoolResponse,
    ServiceAfterLossRow,
    UnknownPlacement,
    UnselectedWorkloadRow,
)
from gxsim.kube.datastores.resolution import find_stores
from gxsim.kube.datastores.store import QUOTA_REACHED
from gxsim.kube.state import NO_OWNER, ClusterState, pod_top_owners, pod_workload_kind
from gxsim.kube.state.selection import (
    ONLY_WITH_SERVICE,
    all_member_pods,
    long_running_services,
    pods_on_unknown_nodes,
    services_of_pods,
    workloads_without_service,
)
from gxsim.model.base.notes import (
    ABOUT_ATTACHMENTS,
    ABOUT_CONTROL_PLANE,
    ABOUT_CONTROL_PLANE_NODES,
    ABOUT_NODE_FAILURE,
    ABOUT_OUTAGES,
    ABOUT_PULLS,
    ABOUT_RUN_TIMES,
    ASSUMED,
    Note,
)
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace, split_key
from gxsim.model.k8s.node import ARCH
from gxsim.simulation.dependencies.endpoints import ServiceSeries, ready_series, series_since
from gxsim.simulation.dependencies.graph import (
    CHANNEL,
    CONTROL_PLANE,
    DNS,
    ENTRY,
    NODE,
    PATH,
    SERVICE,
    Vertex,
    service_vertex,
)
from gxsim.simulation.dependencies.outages import Outage, OutageKind, called_or_dependent
from gxsim.simulation.dependencies.root_cause import RootCauseFinder
from gxsim.simulation.reasons import Reason, brief_text
from gxsim.simulation.results import ranges
from gxsim.simulation.results.health import FailingRow, outage_table
from gxsim.simulation.results.lags import lag_table
from gxsim.simulation.results.node_pools import pool_tables
from gxsim.simulation.results.pod_reasons import PodReasons
from gxsim.simulation.results.ranges import RangeRow
from gxsim.simulation.results.recovery_order import RETURNS, RecoveryOrderRow, returns_table
from gxsim.simulation.results.scalings import scaling_table
from gxsim.simulation.results.scope import is_in_scope
from gxsim.simulation.results.services import ServiceEndpointsRow, service_table
from gxsim.simulation.results.workloads import node_failure_table
from gxsim.util.units import human_duration
lazy from gxsim.simulation.storage.retained_wal import LONG_FAILURE_S, retained_wal_notes, unknown_wal_notes

KINDS_WITH_PODS = (OutageKind.SERVICE, OutageKind.WORKLOAD)
CLUSTER_SCOPED_KINDS = (PATH, ENTRY, CHANNEL, DNS.kind)
DOWNTIME_MEASURES = (ranges.UNAVAILABLE, ranges.NO_POD, ranges.NO_MAJORITY)


class ResultBuilder:
    """Build the ``LossAnswer`` for one simulated failure.

    Several methods take a mapping from the name of a Service or workload to the rows of its pods.
    """

    def __init__(self, failure: SimulatedFailure, classifier: ImpactClassifier, tolerance: ErrorTolerance = NO_TARGETS):
        self.classifier, self._tolerance = classifier, tolerance
        self.failure, self.state, self.timeline = failure, failure.state, failure.timeline
        self.data_loss = LostData(failure)
        self.directly_down = {
            outage.name for outage in failure.new_outages if outage.is_direct and outage.kind in KINDS_WITH_PODS
        }
        self.reasons = OutageReasons(failure, self.data_loss)

    def build(self) -> LossAnswer:
        """Run all analyses of the failure and collect their results."""
        return self.with_impacts(self._collect_tables())

    def with_impacts(self, result: LossAnswer) -> LossAnswer:
        """Return *result* with its impacts. Call it again after adding ``races`` or ``repeats``."""
        classifier, metrics = self.classifier, ranges.index_ranges(result.repeats.ranges)
        detected = judge_preexisting(self._observed, result.beginning.services, result.case.cluster, result.lost_s)
        observed = [_refine_outage(impact, metrics) for impact in detected]
        observed = [_with_incident(impact, classifier, result.lost_s) for impact in observed]
        reports = (report for report in find_current_reports(classifier.state) if report.is_foundation_down)
        observed += (report_impact(classifier.state, report) for report in reports)
        observed += [*_broken_input(result), *_unconfirmed(result), *race_impacts(result.races)]
        impacts = with_order_shares(find_impacts(observed, classifier, result.namespace), result.races)
        members = {impact.vertex for impact in impacts if impact.effect is Effect.LOSES_MEMBER}
        outages = tuple(outage for outage in result.outages if outage.vertex not in members)
        return replace(result, impacts=impacts, outages=outages)

    @cached_property
    def _detected(self) -> list[Impact]:
        """The detected impacts, except for outages that rest on unknown nodes."""
        unconfirmed = set(self.failure.new_outages).difference(self._known_outages)
        return [impact for impact in detect_impacts(self.failure) if impact.outage not in unconfirmed]

    @cached_property
    def _errors(self) -> RunErrors:
        return RunErrors(self.failure, self._detected, self.classifier, self._tolerance)

    @cached_property
    def _observed(self) -> list[Impact]:
        """The detected impacts, the errors of new connections, and what was down already."""
        failure = self.failure
        preexisting = outage_impacts((outage for outage in failure.outages if outage.is_preexisting), failure.health)
        return [*self._detected, *self._errors.find_impacts(), *preexisting]

    def _explain(self, vertex: Vertex, pods: Sequence[int], row: ServiceEndpointsRow) -> Reason | str:
        """Return the cause of the downtime in *row*, even if it is no outage."""
        if not row.none_s:
            return ""
        loss = self.failure.derive(find_endpoint_losses).get(vertex)
        return loss.why if loss else self.reasons.explain(pods, row) or ""

    def _collect_tables(self) -> LossAnswer:
        state, case, lost_s = self.state, self.failure.start.case, self.failure.lost_s
        service_pods, workload_pods = self._group_pods(state)
        service_series = [
            series_since(series, lost_s) for series in self.failure.health.services if series.name in service_pods
        ]
        workload_series = [series_since(series, lost_s) for series in ready_series(self.timeline, workload_pods)]
        summary = self._summarise_input()

        unready = summary.unready_services if lost_s == BEGIN_S else ()
        starting = self._credit_interrupted_startups(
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

        outages, listed_vertices = self._reported_outages(), set(called_or_dependent(self.failure.health))
        failing = outage_table(
            self.failure.health, (outage for outage in outages if outage.vertex in listed_vertices), lost_s
        )
        services = self._services_table(service_series, service_pods)
        workloads = self._workloads_table(workload_series, workload_pods)
        quorums = self.failure.derive(find_lost_quorums)
        # Connections to these Services do not depend on when the control plane detects the failure.
        fixed_or_headless = {
            service.key for service in state.cluster.services if service.selector is None or service.headless
        }
        waiting = self._find_waiting_for_nodes({row.service: row for row in services.records()}, service_pods)
        waiting |= self._find_waiting_for_nodes({row.workload: row for row in workloads.records()}, workload_pods)
        return LossAnswer(
            pools=self._find_pool_response(waiting),
            health=self.failure.health,
            outages=tuple(outage for outage in outages if outage.is_certain),
            unknown_placement=self._find_unknown_placement({*service_pods, *workload_pods}),
            case=case,
            state=self.failure.start.state,
            targets=self.failure.targets,
            namespace=self.failure.namespace,
            lost_s=self.failure.lost_s,
            duration_s=self.failure.duration_s,
            services=services,
            workloads=workloads,
            lost_majorities=quorums.keep(lambda row: self._is_in_scope(row.workload)),
            lost_voters=self.failure.derive(find_lost_voters),
            hanging=tuple(
                filter(self._is_in_scope, find_workloads_with_hung_volumes(self.failure.start.state, quorums))
            ),
            job_outcomes=find_job_outcomes(self.failure),
            scalings=scaling_table(self.timeline).keep(
                lambda row: row.time_s >= lost_s and self._is_in_scope(row.workload)
            ),
            out_of_memory=out_of_memory_table(self.failure),
            refused_by_webhooks=webhook_rejections_table(self.failure),
            missing_pods=self.failure.derive(missing_pods_table),
            not_restartable=build_not_restartable_table(case, self.failure.start.state, self.failure.restart_checks),
            refused_connections=self.failure.derive(find_new_denials),
            node_losses=node_failure_table(self.timeline),
            pods=self.failure.pods.keep(lambda row: self._is_in_scope(row.workload)),
            local_data=find_local_data(self.data_loss),
            control_plane_down=self._is_control_plane_down(),
            failing={
                series.name: _count_dead_endpoints(series)
                for series in service_series
                if series.name not in fixed_or_headless and series.answering.min() > 0
            },
            errors=self._errors.collect_series(self.failure.namespace),
            anyway=down_in_baseline,
            failing_objects=failing,
            afterwards=self._reasons_after_repair(failing, workloads, workload_pods),
            outlasting=self._reasons_after_endpoint_recovery(failing, services),
            returns=self._recovery_order_table(),
            lags=lag_table(self.failure.health).keep(lambda row: self._is_in_scope(row.workload)),
            degraded={
                impact.name: str(impact.dependency)
                for impact in self._observed
                if impact.effect is Effect.LOSES_DEPENDENCY and impact.name in service_pods
            },
            pending=pending_at_end_table(self.timeline).keep(lambda row: self._is_in_scope(row.workload)),
            partly_evicted=self.failure.is_partly_evicted(),
            beginning=summary.with_run(
                self.failure.health, has_outage=len(failing) > 0, namespace=self.failure.namespace
            ),
            stopped=tuple(self._find_scaled_to_zero()),
            starting=frozenset(starting),
        )

    def _services_table(
        self, series: list[ServiceSeries], service_pods: Mapping[str, list[int]]
    ) -> Table[ServiceAfterLossRow]:
        """Tabulate the endpoints and downtime of each Service, with the cause of the downtime."""
        rows = []
        for row in service_table(series, self.timeline.horizon_s, self.failure.health).records():
            why = self._explain(service_vertex(row.service), service_pods[row.service], row)
            rows.append(ServiceAfterLossRow(**structs.asdict(row), why=why))
        return SERVICES_AFTER_LOSS.build(rows)

    def _reasons_after_repair(
        self,
        failing: Table[FailingRow],
        workloads: Table[UnselectedWorkloadRow],
        workload_pods: Mapping[str, list[int]],
    ) -> dict[str, str]:
        """Explain, by name, why dependent objects and workloads without a Service stay down after the repair."""
        reasons = {
            row.object: brief_text(self.reasons.root_cause_after_repair(Vertex(row.kind, *split_key(row.object)), row))
            for row in failing.records()
            if not row.by_itself and row.kind not in CLUSTER_SCOPED_KINDS
        }
        for row in workloads.records():
            if row.none_s:
                reason = self.reasons.explain_after_repair(workload_pods[row.workload], row.none_to_s)
                reasons[row.workload] = brief_text(reason)
        return {name: reason for name, reason in reasons.items() if reason}

    def _reasons_after_endpoint_recovery(
        self, failing: Table[FailingRow], services: Table[ServiceAfterLossRow]
    ) -> dict[str, str]:
        """Explain, by name, why Services stay down after they have regained a ready endpoint."""
        recovered_s = {row.service: row.none_to_s for row in services.records() if row.none_to_s is not None}
        reasons = {
            row.object: brief_text(
                self.reasons.root_cause_despite_endpoint(service_vertex(row.object), recovered_s[row.object])
            )
            for row in failing.records()
            if row.kind == SERVICE and row.by_itself and row.object in recovered_s
        }
        return {name: reason for name, reason in reasons.items() if reason}

    def _recovery_order_table(self) -> Table[RecoveryOrderRow]:
        """Tabulate the order of recovery. Objects with pods are left out if it is unknown which pods were affected."""
        rows = returns_table(self.failure.health, PodReasons(self.timeline, self.failure.health)).records()
        if self.failure.on_unknown_node.any() and len(self.failure.nodes) < len(self.state.nodes):
            rows = [row for row in rows if row.kind in (NODE, CONTROL_PLANE.kind)]
        return RETURNS.build(row for row in rows if "/" not in row.object or self._is_in_scope(row.object))

    def _reported_outages(self) -> list[Outage]:
        """Return the ``_known_outages`` in the requested namespace."""
        namespace, model = self.failure.namespace, self.failure.health.model
        return [
            outage for outage in self._known_outages if is_in_scope(namespace, outage.vertex.kind, outage.name, model)
        ]

    @cached_property
    def _known_outages(self) -> list[Outage]:
        """The new outages, except those that depend on pods with unknown nodes."""
        health, outages = self.failure.health, self.failure.new_outages
        if not self.failure.on_unknown_node.any():
            return outages
        unknown = set(map(service_vertex, services_of_pods(self.state, self.failure.on_unknown_node)))
        workloads = {health.intrinsic.pod_workloads[pod] for pod in np.flatnonzero(self.failure.on_unknown_node)}
        causes = RootCauseFinder(health)
        return [
            outage
            for outage in outages
            if not (outage.is_direct and outage.vertex in workloads)
            and unknown.isdisjoint(link.vertex for link in causes.chain(outage.vertex, outage.start_s))
        ]

    def _summarise_input(self) -> InputSummary:
        """Summarise the input, keeping only the notes that matter to this failure."""
        summary = get_summary(self.failure.start)
        topics = {"", *ABOUT_OUTAGES}
        if self.failure.nodes:
            topics.add(ABOUT_NODE_FAILURE)
        if self.failure.lost_s > BEGIN_S:
            topics.add(ABOUT_RUN_TIMES)
        if self._is_control_plane_down():
            topics.add(ABOUT_CONTROL_PLANE)
        if not self.data_loss.is_attachment_assumed(self.failure.pods_on_failed_nodes):
            topics.discard(ABOUT_ATTACHMENTS)
        if self.failure.start.roles.nodes.intersection(self.failure.nodes):
            topics.add(ABOUT_CONTROL_PLANE_NODES)
        topics.discard(ABOUT_PULLS)  # image pulls matter only for displaced workloads

        owners = pod_top_owners(self.state)[self.failure.pods_on_failed_nodes].tolist()
        displaced = {self.state.owners[owner].subject for owner in owners if owner != NO_OWNER}
        notes = [
            note
            for note in summary.notes
            if note.about in topics or (note.about == ABOUT_PULLS and note.subject in displaced)
        ]
        notes += [*self._quota_notes(), *self.data_loss.notes_on_unknown_volumes()]
        summary = replace(summary, notes=(*notes, *self._retained_wal_notes(), *dict.fromkeys(self._platform_notes())))
        preempts = has_preempted(self.timeline)
        return add_missing_kind_notes(
            summary, self.state, placed=self.failure.rescheduled, preempts=preempts, interrupts=True
        )

    def _quota_notes(self) -> Iterator[Note]:
        """Yield a note on each store that reaches its quota. That is no impact, as it happens in the baseline too."""
        for store in find_stores(self.state):
            for time_s in self.timeline.levels(QUOTA_REACHED, store.name)[0].tolist():
                reason = f"rejects writes at its quota after {human_duration(time_s)}, with or without this failure"
                yield Note(category=ASSUMED, subject=f"{store.kind} {store.name}", reason=reason, first=True)

    def _retained_wal_notes(self) -> Iterator[Note]:
        """Yield notes on database primaries whose volume fills with WAL after the run, because a standby stays down."""
        start, duration_s = self.failure.start, self.failure.duration_s
        if not any(store.streaming and store.streaming.has_slots for store in find_stores(start.state)):
            return
        failed = self.timeline.changes("node_down").rows.tolist()
        is_long = duration_s is not None and duration_s >= LONG_FAILURE_S
        yield from unknown_wal_notes(start.state, start.case.model, failed, is_long=is_long)
        if duration_s is None:
            yield from retained_wal_notes(start.state, self.state, start.case.model, end_s=self.timeline.horizon_s)

    def _platform_notes(self) -> Iterator[Note]:
        """Yield notes on workloads that move to an architecture on which none of their pods ran before."""
        state, root = self.state, pod_top_owners(self.state)
        platforms = [node.labels.get(ARCH, "") for node in state.nodes]
        ready_pods = np.flatnonzero(self.failure.ready).tolist()
        proven = {(int(root[pod]), platforms[state.pod_node[pod]]) for pod in ready_pods}
        for pod, fate in self.failure.rescheduled.items():
            old, new = platforms[state.pod_node[pod]], platforms[state.node_index[fate.successor_node]]
            if old and new and (int(root[pod]), new) not in proven:
                reason = f"its image runs on {new} as well as on {old}"
                yield Note(category=ASSUMED, subject=state.owners[root[pod]].subject, reason=reason)

    def _group_pods(self, state: ClusterState) -> tuple[dict[str, list[int]], dict[str, list[int]]]:
        """Return the pod rows of each Service, and of each workload that no Service selects.

        For a node failure, objects with pods on unknown nodes are left out, because the effect on them is unknown.
        """
        services = {name: all_member_pods(periods) for name, periods in long_running_services(state).items()}
        workloads = workloads_without_service(state)
        if self.failure.nodes and (unknown := pods_on_unknown_nodes(state)).any():
            services, workloads = (
                {name: pods for name, pods in pods_by_name.items() if not unknown[pods].any()}
                for pods_by_name in (services, workloads)
            )
        return self.failure.filter_by_namespace(services), self.failure.filter_by_namespace(workloads)

    def _find_unknown_placement(self, known: Collection[str]) -> UnknownPlacement:
        """Find the Services and workloads that are not among the *known* ones because their nodes are unknown."""
        if not self.failure.on_unknown_node.any():
            return UnknownPlacement()
        pods_by_name = {name: all_member_pods(periods) for name, periods in long_running_services(self.state).items()}
        pods_by_name = self.failure.filter_by_namespace({**workloads_without_service(self.state), **pods_by_name})
        pods_by_name = {name: pods for name, pods in pods_by_name.items() if name not in known}
        after_failure = (
            series_since(series, self.failure.lost_s) for series in ready_series(self.timeline, pods_by_name)
        )
        down = {
            series.name: series
            for series in after_failure
            if series.name in self.directly_down and not series.answering.all()
        }
        table = service_table([down[name] for name in sorted(down)], self.timeline.horizon_s, self.failure.health)
        return UnknownPlacement((*sorted(down), *sorted(pods_by_name.keys() - down)), tuple(table.records()))

    def _find_scaled_to_zero(self) -> Iterator[str]:
        """Yield the workloads without a Service that had a ready pod until a manifest scaled them to 0."""
        state = self.failure.start.state
        owners_with_pods = set(pod_top_owners(state)[state.pod_active].tolist())
        for row, owner in enumerate(state.owners):
            name = owner.key
            if owner.parent != NO_OWNER or row in owners_with_pods or name not in self.failure.start.case.ran_before:
                continue
            if owner.kind not in ONLY_WITH_SERVICE and not any(
                service.selects(owner.template) for service in state.cluster.services
            ):
                yield name

    def _credit_interrupted_startups(self, unready: Sequence[ServiceSeries]) -> dict[str, ServiceSeries]:
        """Return, by name, the endpoint series of the *unready* objects whose start-up the failure interrupts.

        These Services and workloads had no ready pod to lose. To report them as outages all the same, each series
        starts with the highest number of endpoints that it reaches in the baseline.
        """
        interrupted = {series.name: series for series in unready if series.name in self.directly_down}
        if not interrupted:
            return {}
        service_pods, workload_pods = self._group_pods(self.failure.baseline.timeline.state)
        pods = {name: rows for name, rows in (workload_pods | service_pods).items() if name in interrupted}
        return {
            series.name: replace(interrupted[series.name], answering_at_start=int(series.answering.max()))
            for series in ready_series(self.failure.baseline.timeline, pods)
        }

    def _find_pool_response(self, waiting: frozenset[str]) -> PoolResponse:
        new_nodes, refusals = pool_tables(self.state) or (None, None)
        return PoolResponse(
            new_nodes=new_nodes,
            pool_refusals=refusals and refusals.keep(lambda row: self._is_in_scope(row.workload)),
            waiting=waiting,
            uncertain=frozenset(vertex.key for vertex in find_uncertain_recoveries(self.failure)),
        )

    def _find_waiting_for_nodes(
        self, rows: Mapping[str, ServiceAfterLossRow | UnselectedWorkloadRow], pods_by_name: Mapping[str, list[int]]
    ) -> frozenset[str]:
        """Return the names in *rows* that stay down only until a per-pod node starts, as on Fargate."""
        ends_s = self.failure.ends_s
        still_down = (name for name, row in rows.items() if row.none_s and (row.none_to_s or np.inf) >= ends_s)
        return frozenset(
            name
            for name in still_down
            if self.failure.is_waiting_for_own_nodes([pod for pod in pods_by_name[name] if self.failure.ready[pod]])
        )

    def _workloads_table(
        self, workload_series: Sequence[ServiceSeries], workload_pods: Mapping[str, list[int]]
    ) -> Table[UnselectedWorkloadRow]:
        """Tabulate the ready pods and downtime of each workload that no Service selects."""
        rows = []
        downtimes = service_table(list(workload_series), self.timeline.horizon_s).records()
        for series, row in zip(workload_series, downtimes, strict=True):
            kind = pod_workload_kind(self.state, workload_pods[series.name][0])
            rows.append(
                UnselectedWorkloadRow(
                    workload=series.name,
                    kind=kind,
                    ready_before=series.answering_at_start,
                    fewest_ready=row.fewest_answering,
                    none_s=row.none_s,
                    none_from_s=row.none_from_s,
                    none_to_s=row.none_to_s,
                    why=self._explain(Vertex(kind, *split_key(series.name)), workload_pods[series.name], row),
                )
            )
        return WORKLOADS_WITHOUT_SERVICE.build(rows)

    def _is_in_scope(self, name: str) -> bool:
        return is_in_namespace(name, self.failure.namespace)

    def _is_control_plane_down(self) -> bool:
        return any(outage.kind is OutageKind.CONTROL_PLANE for outage in self.failure.outages)


def _count_dead_endpoints(series: ServiceSeries) -> tuple[int, int]:
    """Return how many endpoints get traffic but do not respond as the failure begins, and how many get traffic."""
    return int(series.believed[0] - series.answering[0]), int(series.believed[0])


def _with_incident(impact: Impact, classifier: ImpactClassifier, lost_s: float) -> Impact:
    """Let an outage that is under way count towards the verdict if all workloads suffer from it."""
    if impact.is_preexisting and (impact.vertex == CONTROL_PLANE or is_foundation_outage(impact, classifier, lost_s)):
        return replace(impact, is_incident=True)
    return impact


def _refine_outage(impact: Impact, metrics: Mapping[Sequence[str], RangeRow]) -> Impact:
    """Add to an outage its downtime in other runs, according to *metrics*."""
    outage = impact.outage
    if impact.is_preexisting:
        return impact
    if outage is None or not impact.is_down or impact.downtime_s is None:
        return impact
    kind = ranges.WORKLOAD if outage.kind is OutageKind.WORKLOAD and outage.is_direct else impact.object.kind
    downtime = next(filter(None, (metrics.get((kind, impact.name, measure)) for measure in DOWNTIME_MEASURES)), None)
    permanent = metrics.get((kind, impact.name, ranges.NOT_BACK))
    if downtime is None or (permanent and permanent.low):
        return impact
    return replace(impact, downtime_range_s=(downtime.low, math.inf if permanent else downtime.high))


def _service_or_workload(result: LossAnswer, key: str) -> ObjectRef:
    service = object_ref(key, SERVICE)
    is_service = (service.kind, service.namespace, service.name) in result.health.graph.backends
    return service if is_service else object_ref(key, WORKLOAD)


def _broken_input(result: LossAnswer) -> Iterator[Impact]:
    """Yield what the input itself takes down, through changes to the snapshot or because no pod can run."""
    broken = [_service_or_workload(result, name) for name in result.taken_down]
    for subject in [CLUSTER] if result.runs_nothing else broken:
        yield Impact(subject, Effect.DOWN, is_preexisting=True, is_incident=True)


def _unconfirmed(result: LossAnswer) -> Iterator[Impact]:
    """Yield what depends on where pods run that the snapshot lacks, and what occurs only with other seeds."""
    unknown, repeats = result.unknown_placement, result.repeats
    for service in unknown.outages:
        downtime_s = math.inf if service.none_to_s is None else service.none_s
        subject = _service_or_workload(result, service.service)
        yield Impact(subject, Effect.DOWN_AS_PLACED, downtime_s=downtime_s)
    for name in unknown.names:
        if name not in unknown.down:
            yield Impact(_service_or_workload(result, name), Effect.UNKNOWN_PLACEMENT)
    known = {*(outage.name for outage in result.outages), *result.anyway}
    ranked = sorted(other_run_impacts(repeats.ranges, repeats.runs), key=lambda impact: impact.verdict)
    others = {impact.name: impact for impact in ranked if impact.name not in known}.values()  # the worst of each
    yield from others
    if repeats.outage_runs and not result.outages and all(impact.verdict < Verdict.OUTAGE for impact in others):
        yield Impact(CLUSTER, Effect.DOWN_AS_PLACED if unknown.down else Effect.DOWN, severity=Verdict.OUTAGE)
