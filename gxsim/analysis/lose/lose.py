"""What the loss of nodes, a zone, a workload or a Service's pods means: who has no ready endpoint, how long and why."""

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
from gxsim.analysis.lose.loss_figures import loss_figures
from gxsim.analysis.lose.result import SERVICES_AFTER_LOSS, LossAnswer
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
    """What happens if *targets* fail at once, for *duration_s* (seconds, or ``6h``) or until they are repaired.

    *case* may be files of any kind, or a ``Start`` that several losses share. *targets* are named as in ``worker-2``,
    ``zone/a``, ``deploy/cart`` or ``shop/svc/cart``; with *namespace* the answer is about its objects only. The loss
    begins at once, or the next time the clock shows *at* (``22:10``, UTC). Further *runs* have the following seeds and
    give the table ``ranges``; *progress* is called with the number of those that are done. *changes* and *advise* are
    those of ``run``. Raises ScenarioError for what cannot be found.

    *selector* adds the nodes that match a kubectl label selector, such as ``pool=web``.

    For a snapshot without Nodes, the result shows only what goes down at once. Recovery is unknown.
    """
    check_runs(runs)
    lasting_s = None if duration_s is None else seconds("duration_s", duration_s)
    if lasting_s is not None and lasting_s <= 0:
        raise ScenarioError(Argument("duration_s"), "expected a duration above 0, such as 1h")
    start, case = (case, case.case) if isinstance(case, Start) else (None, case)
    missing_nodes = MissingNodes.REJECT if changes or at or selector else MissingNodes.PLACEHOLDERS
    case = case_of(case, missing_nodes=missing_nodes).with_seed(seed)
    if case.cluster.has_placeholder_nodes:
        return find_immediate_impact(case, items_of(targets), namespace)
    made = parse_fixes(changes, case.cluster, namespace)
    changed = apply_fixes(case, made)
    if selector:
        targets = [*items_of(targets), *(f"node/{name}" for name in select_nodes(changed.cluster.nodes, selector))]
    once = partial(_played, targets=targets, lasting_s=lasting_s, at=at, namespace=namespace)
    with further_runs(partial(_measured, once, changed), case.scenario.seed, runs) as others:
        loss = once(start if start and start.case is changed else changed)
        answer = _Answer(loss).answer()
        answer = replace(answer, at=at, advice=_advice(answer, loss, case, made, advise))
        by_seed = {case.scenario.seed: (loss_figures(answer), answer.is_outage)} if runs > 1 else {}
        for own_seed, measured in others:
            by_seed[own_seed] = measured
            if progress:
                progress(len(by_seed))
    if by_seed:
        ranges = range_table({own_seed: figures for own_seed, (figures, _) in by_seed.items()})
        return replace(answer, runs=runs, ranges=ranges, outage_runs=sum(outage for _, outage in by_seed.values()))
    has_times = any(row["none_to_s"] is not None for row in (*answer.lost, *answer.lost_workloads))
    one_run = OneRun(case.scenario.seed, "lose") if has_times else None
    return replace(answer, beginning=replace(answer.beginning, one_run=one_run))


def _advice(answer: LossAnswer, loss: PlayedLoss, case: Case, made: list[Fix], advise: bool | None) -> AdviceTables:
    """The advice for what *answer* calls an outage; no change helps where all pods of a workload are to fail."""
    return AdviceTables(
        case=case,
        made=made,
        loss=loss.future.loss,
        health=loss.health,
        from_s=loss.lost_s,
        advise=False if loss.failed else advise,
        namespace=loss.namespace,
        left_out=answer.anyway,
        is_of_zones=any(target.kind in ("Zone", "Region") for target in loss.targets),
    )


def _measured(once: Callable[[Case], PlayedLoss], case: Case, seed: int) -> tuple[Figures, bool]:
    answer = _Answer(once(case.with_seed(seed))).answer()
    return loss_figures(answer), answer.is_outage


def _played(
    case: Case | Start, *, targets: str | Sequence[str], lasting_s: float | None, at: str, namespace: str
) -> PlayedLoss:
    start = case if isinstance(case, Start) else Start(case)
    case = start.case
    if not start.state.nodes:
        raise ScenarioError("lose", f"the input has no node; save the cluster with {SNAPSHOT}")
    has_others = any(note.category in (LEFT_OUT, NOT_MODELLED) for note in case.notes)
    if not (case.cluster.pods or case.cluster.workloads or has_others):
        raise ScenarioError("lose", f"the input has no pods; save the cluster with {SNAPSHOT}")
    check_namespace(case, namespace)
    with case.located():
        names, domains = dict.fromkeys(items_of(targets)), case.model.failure_domains
        objects = tuple(dict.fromkeys(find_target(start.state, name, namespace, domains=domains) for name in names))
    if not objects:
        raise ScenarioError("lose", "name a node, a zone, a workload or a Service, or select nodes with -l")
    return PlayedLoss(start, objects, begin_s(case, at), lasting_s, namespace)


def begin_s(case: Case, at: str) -> float:
    """When a loss at the time of day *at* begins; at once where it is empty. Raises ScenarioError."""
    if not at:
        return BEGIN_S
    try:
        time_s = clock_s(at)
    except ValueError:
        raise ScenarioError(Argument("at"), f"expected a time of day (UTC) such as 22:10, got {at!r}") from None
    wait_s = (time_s - case.began_unix_s) % DAY_S
    return max(BEGIN_S, wait_s)


def loss_run(answer: LossAnswer | ImmediateImpact) -> Result:
    """The same loss as a run, which has the page and all tables, with the advice of *answer*."""
    from gxsim.analysis.scenario.simulate import simulate  # start-up time: most losses need none of its tables

    if isinstance(answer, ImmediateImpact):
        raise ScenarioError("lose", "a report needs the Nodes; add the output of kubectl get nodes -o json")
    result = simulate(loss_case(answer), runs=answer.runs)
    return replace(result, advice=answer.advice, tables=ChainMap(answer.advice, result.tables))  # type: ignore[arg-type]  # only read


def loss_case(answer: LossAnswer) -> Case:
    """The same loss as a scenario, for ``simulate``: its run has the page and all tables."""
    areas = ("Zone", "Region")
    names = listed([f"{one.kind.lower()} {one.name}" if one.kind in areas else one.name for one in answer.targets])
    scenario = replace(
        answer.case.scenario,
        name=f"lose-{answer.targets[0].name}",
        question=f"What happens if {names} fail{'s' if len(answer.targets) == 1 else ''}?",
        faults=faults_of(answer.state, answer.targets, answer.lost_s, answer.duration_s),
        horizon_s=horizon_s(answer.lost_s, answer.duration_s),
        expect=(),
        data_plane=(),
    )
    return replace(answer.case, scenario=scenario)


class _Answer:
    """The answer about one *loss*: who is counted, and what each table says."""

    def __init__(self, loss: PlayedLoss):
        self.loss, self.state, self.timeline = loss, loss.state, loss.timeline
        self.data = LostData(loss)
        self.all_outages = find_outages(
            loss.health, lambda: self._baseline, from_s=loss.lost_s, include_at_risk=True, include_preexisting=True
        )
        self.new_outages = [outage for outage in self.all_outages if not outage.is_preexisting]
        self.directly_down = {
            outage.name for outage in self.new_outages if outage.is_direct and outage.kind in WITH_PODS
        }
        self.reasons = OutageReasons(loss, self.data)

    def answer(self) -> LossAnswer:
        state, case = self.state, self.loss.start.case
        members, alone = self._members(state)
        # Connections to these do not go by what the control plane notices.
        fixed_or_headless = {
            service.key for service in state.cluster.services if service.selector is None or service.headless
        }
        of_services = [
            since(series, self.loss.lost_s) for series in self.loss.health.services if series.name in members
        ]
        of_workloads = [since(series, self.loss.lost_s) for series in ready_series(self.timeline, alone)]
        beginning = self._beginning()
        unready = beginning.unready_services if self.loss.lost_s == BEGIN_S else ()
        starting = self._starting(
            [
                series
                for series in (*of_services, *of_workloads)
                if series.answering_at_start == 0 or series.name in unready
            ]
        )
        of_services = [starting.get(series.name, series) for series in of_services]
        of_workloads = [starting.get(series.name, series) for series in of_workloads]
        services = service_table(of_services, self.timeline.horizon_s, self.loss.health)
        anyway = tuple(
            series.name
            for series in (*of_services, *of_workloads)
            if series.answering_at_start and not series.answering.all() and series.name not in self.directly_down
        )
        outages, listed_vertices = self._reported_outages(), set(called_or_dependent(self.loss.health))
        failing = outage_table(
            self.loss.health, (outage for outage in outages if outage.vertex in listed_vertices), self.loss.lost_s
        )
        reasons = [self.reasons.why(members[row["service"]], row) for row in services.rows()]
        earlier = back_earlier(
            state, {row["service"] for row in services.rows() if row["none_s"]}, self.loss.still_answering()
        )
        whys = [
            _with_remark(why, earlier.get(name, ""))
            for name, why in zip(services.columns["service"], reasons, strict=True)
        ]
        services = SERVICES_AFTER_LOSS.table(
            {**row, "why": why} for row, why in zip(services.rows(), whys, strict=True)
        )
        workloads = self._workloads(of_workloads, alone)
        majorities = lost_majorities(self.loss.health, self.loss.lost_s, lambda: self._baseline)
        jobs, cron_jobs = jobs_after(self.loss, self.loss.future)
        unknown, as_placed = self._on_unknown_nodes({*members, *alone})
        missing = missing_pods(self.loss, self._down_at_end(services, members) | self._down_at_end(workloads, alone))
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
                for series in of_services
                if series.name not in fixed_or_headless and series.answering.min() > 0
            },
            anyway=anyway,
            failing_objects=failing,
            callers_of_groups=callers_of_groups(self.loss.health),
            afterwards=self._afterwards(failing, workloads, alone),
            outlasting=self._outlasting(failing, services),
            returns=self._returns(),
            lags=lag_table(self.loss.health).where(lambda row: self._is_asked_for(row["workload"])),
            degraded=self._degraded(members, failing),
            contending=self.loss.contending(),
            partly_evicted=self.loss.is_partly_evicted(),
            on_new_nodes=self._on_new_nodes(services, members) | self._on_new_nodes(workloads, alone),
            beginning=beginning.with_run(self.loss.health, has_outage=len(failing) > 0),
            stopped=tuple(self._stopped()),
            starting=frozenset(starting),
        )

    def _down_at_end(self, table: Table, members: Mapping[str, list[int]]) -> set[str]:
        """The workloads of those in *table* that have nothing ready when the run ends."""
        column = next(iter(table.columns))
        down = (row[column] for row in table.rows() if row["none_s"] and row["none_to_s"] is None)
        return {workload_of(self.state, pod) for name in down for pod in members[name]}

    def _starting_empty(self, missing: Table) -> Table:
        """The table ``empty_dirs`` without the workloads of whose lost pods none starts again."""
        never = Counter[str]()
        for row in missing.rows():
            never[row["workload"]] += row["pods"] * row["for_good"]
        starting = Counter(workload_of(self.state, pod) for pod in self.loss.there) - never
        return self.data.empty_dirs().where(lambda row: row["workload"] in starting)

    def _newly_refused(self) -> Table | None:
        """The connections that network policies refuse from the loss on, and not without it."""
        if not self.loss.health.refusals:
            return None
        from gxsim.analysis.scenario.refused_connections import (
            refused_connections,  # start-up time: most runs have no policy
        )

        case, link = self.loss.start.case, itemgetter("kind", "caller", "target", "port", "is_certain")
        later = refused_connections(case, self.loss.health)[0].where(
            lambda row: (
                row["from_s"] >= self.loss.lost_s and any(map(self._is_asked_for, (row["caller"], row["target"])))
            )
        )
        anyway = set(map(link, refused_connections(case, self._baseline)[0].rows())) if len(later) else set()
        return later.where(lambda row: link(row) not in anyway)

    def _afterwards(self, failing: Table, workloads: Table, alone: Mapping[str, list[int]]) -> dict[str, str]:
        """What holds *workloads* without a Service, and what is *failing* with others, once the loss is over."""
        reasons = {
            row["object"]: brief_text(
                self.reasons.lacks_afterwards(Vertex(row["kind"], *split_key(row["object"])), row)
            )
            for row in failing.rows()
            if not row["by_itself"] and row["kind"] not in OF_NO_NAMESPACE
        }
        lost = (row for row in workloads.rows() if row["none_s"])
        reasons |= {row["workload"]: brief_text(self.reasons.afterwards(alone[row["workload"]], row)) for row in lost}
        return {name: reason for name, reason in reasons.items() if reason}

    def _outlasting(self, failing: Table, services: Table) -> dict[str, str]:
        """What those of the *services* lack that go on *failing* when they have a ready endpoint again."""
        back_s = {row["service"]: row["none_to_s"] for row in services.rows() if row["none_to_s"] is not None}
        reasons = {
            row["object"]: brief_text(
                self.reasons.lacks_with_endpoint(service_vertex(row["object"]), back_s[row["object"]])
            )
            for row in failing.rows()
            if row["kind"] == SERVICE and row["by_itself"] and row["object"] in back_s
        }
        return {name: reason for name, reason in reasons.items() if reason}

    def _returns(self) -> Table:
        """The order of return; of what has pods only if it is known that they are lost."""
        rows = list(returns_table(self.loss.health, PodReasons(self.timeline, self.loss.health)).typed_rows())
        if self.loss.hidden.any() and len(self.loss.nodes) < len(self.state.nodes):
            rows = [row for row in rows if row["kind"] in (NODE, CONTROL_PLANE.kind)]
        return RETURNS.table(row for row in rows if "/" not in row["object"] or self._is_asked_for(row["object"]))

    def _reported_outages(self) -> list[Outage]:
        """Return the new outages in the requested namespace, except those that rest on pods with unknown nodes."""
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
        """Those of *services* that the loss leaves without a side function, each with what it lacks."""
        health, degraded = self.loss.health, dict[str, str]()
        causes = FirstCauses(health)
        fail = set(failing.columns["object"])
        for name in (name for name in services if name not in fail):
            times_s, states = health.states.by_needs(service_vertex(name))
            for time_s in times_s[(states == DEGRADED) & (times_s >= self.loss.lost_s)][:1]:
                needs = (r.dependency for r in causes.chain(service_vertex(name), time_s))
                lacking = next((need.target for need in needs if need and not is_selector(need)), None)
                degraded |= {name: lacking.key} if lacking and lacking.kind != GROUP else {}
        return degraded

    def _beginning(self) -> Beginning:
        """What there is to say about the input, without what matters to other questions only."""
        full_beginning = beginning(self.loss.start.case, self.loss.start.state)
        about = {"", *ABOUT_OUTAGES} | ({ABOUT_NODE_LOSS} if self.loss.nodes else set())
        about |= {ABOUT_RUN_TIMES} if self.loss.lost_s > BEGIN_S else set()
        about |= {ABOUT_CONTROL_PLANE} if self._control_plane_down() else set()
        about -= set() if self.data.is_taken_to_attach(self.loss.there) else {ABOUT_ATTACHMENTS}
        about |= {ABOUT_SERVERS} if self.loss.start.roles.nodes.intersection(self.loss.nodes) else set()
        about -= {ABOUT_PULLS}  # of workloads that stay where they are
        owners = roots(self.state)[self.loss.there].tolist()
        moved = {self.state.owners[owner].subject for owner in owners if owner != NO_OWNER}
        notes = [n for n in full_beginning.notes if n.about in about or (n.about == ABOUT_PULLS and n.subject in moved)]
        notes += self._kept_wal()
        started = replace(full_beginning, notes=(*notes, *dict.fromkeys(self._other_platforms())))
        preempts = has_preempted(self.timeline)
        return with_missing_kinds(started, self.state, placed=self.loss.moved, preempts=preempts, interrupts=True)

    def _kept_wal(self) -> Iterator[Note]:
        """Which primaries get full after the time that is played, because a standby stays away."""
        start = self.loss.start
        if start.case.model.stores and self.loss.duration_s is None:
            from gxsim.simulation.storage import kept_wal  # the growth model takes longer to import than most answers

            yield from kept_wal.kept_wal_notes(start.state, self.state, start.case.model, end_s=self.timeline.horizon_s)

    def _other_platforms(self) -> Iterator[Note]:
        """Whose images are taken to run on an operating system or processor where no pod of theirs ran before."""
        state, root = self.state, roots(self.state)
        ran = np.flatnonzero(self.loss.ready).tolist()
        for key in PLATFORM_LABELS:
            platforms = [node.labels.get(key, "") for node in state.nodes]
            shown = {(int(root[pod]), platforms[state.pod_node[pod]]) for pod in ran}
            for pod, fate in self.loss.moved.items():
                old, new = platforms[state.pod_node[pod]], platforms[state.node_index[fate["successor_node"]]]
                if old and new and (int(root[pod]), new) not in shown:
                    reason = f"its image runs on {new} as well as on {old}"
                    yield Note(category=ASSUMED, subject=state.owners[root[pod]].subject, reason=reason)

    def _members(self, state: ClusterState) -> tuple[dict[str, list[int]], dict[str, list[int]]]:
        """Rows of the pods of each Service and of each workload that no Service selects, by name.

        What a loss of nodes does to pods is not known where their nodes are not.
        """
        services = {name: ever(periods) for name, periods in lasting_services(state).items()}
        alone = workloads_without_service(state)
        if self.loss.nodes and (unknown := pods_on_unknown_nodes(state)).any():
            services, alone = (
                {name: pods for name, pods in members.items() if not unknown[pods].any()}
                for members in (services, alone)
            )
        return self.loss.of_namespace(services), self.loss.of_namespace(alone)

    def _on_unknown_nodes(self, known: Collection[str]) -> tuple[tuple[str, ...], tuple[dict[str, Any], ...]]:
        """Services and workloads beside the *known* ones, and rows of those that go down as gxsim places their pods."""
        if not self.loss.hidden.any():
            return (), ()
        members = {name: ever(periods) for name, periods in lasting_services(self.state).items()}
        members = self.loss.of_namespace({**workloads_without_service(self.state), **members})
        members = {name: pods for name, pods in members.items() if name not in known}
        after_loss = (since(series, self.loss.lost_s) for series in ready_series(self.timeline, members))
        down = {
            series.name: series
            for series in after_loss
            if series.name in self.directly_down and not series.answering.all()
        }
        table = service_table([down[name] for name in sorted(down)], self.timeline.horizon_s, self.loss.health)
        return (*sorted(down), *sorted(members.keys() - down)), tuple(table.rows())

    def _stopped(self) -> Iterator[str]:
        """Workloads that no Service selects, and that had a ready pod before manifests scaled them to 0."""
        state = self.loss.start.state
        having_pods = set(roots(state)[state.pod_active].tolist())
        for row, owner in enumerate(state.owners):
            name = owner.key
            if owner.parent != NO_OWNER or row in having_pods or name not in self.loss.start.case.ran_before:
                continue
            if owner.kind not in ONLY_WITH_SERVICE and not any(
                s.selects(owner.template) for s in state.cluster.services
            ):
                yield name

    def _starting(self, unready: Sequence[ServiceSeries]) -> dict[str, ServiceSeries]:
        """Credit the *unready* whose start-up the failure interrupts with the endpoints they reach in the baseline."""
        interrupted = {series.name: series for series in unready if series.name in self.directly_down}
        if not interrupted:
            return {}
        members, alone = self._members(self._baseline.timeline.state)
        pods = {name: rows for name, rows in (alone | members).items() if name in interrupted}
        return {
            series.name: replace(interrupted[series.name], answering_at_start=int(series.answering.max()))
            for series in ready_series(self._baseline.timeline, pods)
        }

    def _on_new_nodes(self, table: Table, members: Mapping[str, list[int]]) -> frozenset[str]:
        """Names in *table* of what is without a ready pod until new nodes have started."""
        column = next(iter(table.columns))
        lasting = (
            row[column] for row in table.rows() if row["none_s"] and (row["none_to_s"] or np.inf) >= self.loss.ends_s
        )
        return frozenset(
            name for name in lasting if self.loss.get_own_nodes([pod for pod in members[name] if self.loss.ready[pod]])
        )

    def _workloads(self, after_loss: Sequence[ServiceSeries], members: Mapping[str, list[int]]) -> Table:
        """One row for each workload that no Service selects, from the series of its ready pods."""
        rows = []
        outages = service_table(list(after_loss), self.timeline.horizon_s).rows()
        for series, row in zip(after_loss, outages, strict=True):
            kind = kind_of(self.state, members[series.name][0])
            rows.append(
                {
                    "workload": series.name,
                    "kind": kind,
                    "ready_before": series.answering_at_start,
                    "fewest_ready": row["fewest_answering"],
                    "none_s": row["none_s"],
                    "none_from_s": row["none_from_s"],
                    "none_to_s": row["none_to_s"],
                    "why": self.reasons.why(members[series.name], row) or "",
                }
            )
        return WORKLOADS_WITHOUT_SERVICE.table(rows)

    def _is_asked_for(self, name: str) -> bool:
        return is_in_namespace(name, self.loss.namespace)

    def _lost_voters(self) -> Table:
        """Members that lose their log by the loss, and not without it."""
        voters = lost_voters(self.loss.health, self.loss.lost_s)
        anyway = lost_voters(self._baseline, self.loss.lost_s).columns["pod"] if len(voters) else ()
        return LOST_VOTERS.table(
            row for row in voters.rows() if row["pod"] not in anyway and self._is_asked_for(row["pod"])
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
    """How many of the endpoints that get connections are dead when the loss begins."""
    return int(series.believed[0] - series.answering[0]), int(series.believed[0])
