"""The table of ``lose``: what goes down, for how long and why, ranked by damage and grouped by cause."""

import math
import textwrap
from bisect import bisect
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from enum import IntEnum, auto
from typing import Any

from gxsim.analysis.lose.result import LossAnswer
from gxsim.analysis.outage.outage_reasons import DEPENDENCY_GRACE_S
from gxsim.model.base.notes import ABOUT_CONTROL_PLANE_NODES, ABOUT_OUTAGES, ABOUT_RUN_TIMES
from gxsim.model.k8s.names import name_in, namespace_in
from gxsim.report.text.formatting import approximate_duration, approximate_range, counted, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.short_names import fit_names
from gxsim.simulation.dependencies.entry_nodes import active_populations
from gxsim.simulation.dependencies.graph import DNS, ENTRY, GROUP, PROVIDER_NAMES, SERVICE, Vertex
from gxsim.simulation.dependencies.outages import Outage, OutageKind
from gxsim.simulation.dependencies.propagation import MAY_FAIL, STATES
from gxsim.simulation.dependencies.root_cause import RootCauseFinder, immediate_reason
from gxsim.simulation.reasons import Reason, ReasonCode, brief_text
from gxsim.simulation.results.ranges import (
    NO_ENDPOINT,
    NO_MAJORITY,
    NO_POD,
    NOT_BACK,
    UNAVAILABLE,
    WORKLOAD,
    index_ranges,
)

ABOUT_LOSSES = (*ABOUT_OUTAGES, ABOUT_RUN_TIMES, ABOUT_CONTROL_PLANE_NODES)  # the assumptions that a failure depends on
TABLE_WIDTH = 96  # 100 columns less the gaps
MAX_CAUSE_WIDTH = 44
MAX_WORKLOAD_NAME = 32  # operators generate longer names than those of their Services
MAX_UNGROUPED_ROWS = 8
MAX_OUTAGE_ROWS = 12  # about what the screen has left for the table
DOWNTIME_CLASSES_S = (120.0, 900.0)
PLACEMENT_CODES = (ReasonCode.ONLY_POD_AFFECTED, ReasonCode.BOTH_PODS_AFFECTED, ReasonCode.ALL_PODS_AFFECTED)
REMARK_CODES = (ReasonCode.SLOW_RESTART, ReasonCode.VERBATIM)
COMBINING_CODES = (ReasonCode.AND, ReasonCode.BECAUSE, ReasonCode.WITH_CLAUSE)
WRAPPING_CODES = (ReasonCode.ABOUT_OBJECT, ReasonCode.CREATED_AFTER)
SHORT_CAUSES = {
    ReasonCode.ONLY_POD_AFFECTED: "single {noun}",
    ReasonCode.BOTH_PODS_AFFECTED: "both {noun}s {here}",
    ReasonCode.ALL_PODS_AFFECTED: "all {count} {noun}s {here}",
    ReasonCode.VOLUMES_AFFECTED: "volume is {here}",
    ReasonCode.VOLUMES_ASSUMED_AFFECTED: "volume is assumed to be {here}",
    ReasonCode.VOLUME_STAYS_ATTACHED: "volume stays attached",
    ReasonCode.VOLUME_ASSUMED_ATTACHED: "volume is assumed to stay attached",
    ReasonCode.VOLUME_ASSUMED_REACHABLE: "volume assumed to move",
    ReasonCode.REPLACEMENT_WAITS_FOR_NODE: "StatefulSet pod is not rescheduled",
    ReasonCode.NO_CONTROLLER: "bare pod, not recreated",
    ReasonCode.SELECTOR_MATCHES_NO_NODE: "node selector matches no {noun}",
    ReasonCode.PREEMPTED_BY: "preempted by {name}",
    ReasonCode.TOO_MANY_NODES_DOWN: "evictions paused: too many nodes down",
    ReasonCode.DISPLACED_PODS_CAUSE_OOM: "rescheduled pods exhaust node memory",
    ReasonCode.LAST_POD_STOPS_LATER: "its last pod stops later",
    ReasonCode.SLOW_REPLACEMENT: "slow startup",
    ReasonCode.SLOW_RESTART: "slow startup",
    ReasonCode.WEBHOOK_UNAVAILABLE: "webhook is down and rejects new {kind}",
    ReasonCode.POD_SECURITY_VIOLATED: "Pod Security rejects new {kind}",
    ReasonCode.LIMIT_RANGE_VIOLATED: "a LimitRange rejects new {kind}",
    ReasonCode.INVALID_WITH_DEFAULTS: "LimitRange defaults make new {kind} invalid",
    ReasonCode.API_SERVER_REJECTS: "the API server rejects new {kind}",
    ReasonCode.RELIES_ON_CACHED_IMAGE: "relies on a cached image",
}
# Why no node fits, most useful first: a node that only lacks capacity would otherwise take the pod.
SHORT_MISFITS = {
    ReasonCode.NODES_LACK_RESOURCES: "insufficient {object}",
    ReasonCode.NODES_AT_POD_LIMIT: "too many pods",
    ReasonCode.NODES_AT_VOLUME_LIMIT: "volume attach limit",
    ReasonCode.NODES_VIOLATE_RULE: "{object}",
    ReasonCode.NODES_WITHOUT_VOLUME: "volume unreachable",
    ReasonCode.NODES_CORDONED: "cordoned",
    ReasonCode.NODES_NOT_SELECTED: "node selector",
    ReasonCode.NODES_TAINTED: "taints",
    ReasonCode.NODES_NOT_READY: "NotReady",
}


class Severity(IntEnum):
    """The order of the rows."""

    CONTROL_PLANE = auto()
    USERS = auto()
    QUORUM = auto()
    PERMANENT = auto()
    TEMPORARY = auto()
    UNCONFIRMED = auto()  # only in other runs, or only where gxsim places the pods
    DEGRADED = auto()
    AT_RISK = auto()


@dataclass(frozen=True, slots=True, kw_only=True)
class Impact:
    """The effect of a failure on one workload, quorum or share of the requests.

    ``label`` replaces the downtime if that is unknown or does not apply. ``detail`` is the full ``cause``.
    """

    severity: Severity
    name: str
    namespace: str = ""
    downtimes_s: tuple[float, ...] = ()
    label: str = ""
    cause: str
    detail: str = ""
    services: tuple[str, ...] = ()
    dependants: int = 0
    vertices: tuple[Vertex, ...] = ()

    @property
    def key(self) -> str:
        """Return the name with its namespace."""
        return f"{self.namespace}/{self.name}" if self.namespace else self.name


def find_impacts(result: LossAnswer) -> list[Impact]:
    """List everything that the failure takes down, degrades or puts at risk, worst first."""
    impacts = [*_OutageImpacts(result).impacts(), *_unconfirmed(result), *_degraded(result), *_at_risk(result)]
    return sorted(impacts, key=lambda impact: (impact.severity, -impact.dependants, not impact.services))


def outage_causes(result: LossAnswer) -> dict[Vertex, Impact]:
    """Map each Service, workload and quorum that goes down to the impact that explains it."""
    return {vertex: impact for impact in _OutageImpacts(result).impacts() for vertex in impact.vertices}


def impact_grid(impacts: Sequence[Impact]) -> Grid:
    """Tabulate *impacts* with one line per row. If there are many, those with the same cause share a row."""
    groups = _group_impacts(impacts)
    namespaces = {impact.namespace for impact in impacts} - {""}
    shared = namespaces.pop() if len(namespaces) == 1 else ""
    effects = [(_downtime_cell(group), _fit_cause(group[0].cause)) for group in groups]
    downtime_width = max((len(downtime.text) for downtime, _ in effects), default=0)
    name_width = (
        TABLE_WIDTH - max(downtime_width, len("Downtime")) - max((len(cause) for _, cause in effects), default=0)
    )
    rows = (row(_name_cell(group, name_width, shared), *effect) for group, effect in zip(groups, effects, strict=True))
    columns = (Heading(f"Workload ({shared})" if shared else "Workload"), Heading("Downtime"), Heading("Cause"))
    return Grid(name="services", title="Impact", columns=columns, rows=tuple(rows))


def _group_impacts(impacts: Sequence[Impact]) -> list[list[Impact]]:
    """Group similar impacts if there are many. Permanent outages keep their own rows while there is space."""
    similar: dict[Any, list[Impact]] = {}
    for impact in impacts:
        is_grouped = impact.namespace and len(impacts) > MAX_UNGROUPED_ROWS
        similarity = (impact.severity, impact.namespace, impact.label, impact.cause, _magnitude(impact))
        similar.setdefault(similarity if is_grouped else impact, []).append(impact)
    groups: list[list[Impact]] = []
    spare_rows = MAX_OUTAGE_ROWS - sum(group[0].severity <= Severity.TEMPORARY for group in similar.values())
    for group in similar.values():
        if group[0].severity <= Severity.PERMANENT and len(group) - 1 <= spare_rows:
            spare_rows -= len(group) - 1
            groups += ([impact] for impact in group)
        else:
            groups.append(group)
    return groups


def impact_details(impacts: Sequence[Impact]) -> Grid:
    """Tabulate each Service and workload with its full cause."""
    rows = (
        row(", ".join(impact.services) or impact.key, _downtime_cell([impact]), impact.detail or impact.cause)
        for impact in impacts
    )
    columns = (Heading("Affected"), Heading("Downtime", keep_if_constant=True), Heading("Cause", keep_if_constant=True))
    return Grid(name="failing", title="Causes in full", columns=columns, rows=tuple(rows))


def short_cause(reason: Reason | str, here: str = "on this node", *, outlasts_failure: bool = False) -> str:
    """Reduce *reason* to a few words. *here* is the phrase for the failed nodes.

    If the outage *outlasts_failure*, where the pods ran is mentioned only if nothing else keeps them down.
    """
    if isinstance(reason, str):
        return brief_text(reason)
    parts = list(_split_reason(reason))
    if outlasts_failure:
        parts = [part for part in parts if part.code not in (*PLACEMENT_CODES, *REMARK_CODES)] or parts
        parts.sort(key=lambda part: part.code is not ReasonCode.STILL_DOWN_AFTER_REPAIR)
    text, *others = dict.fromkeys(_short_text(part, here) for part in parts)
    for other in others:
        if len(f"{text}; {other}") <= MAX_CAUSE_WIDTH:
            text += f"; {other}"
    return text


def _split_reason(reason: Reason) -> Iterator[Reason]:
    """Flatten a compound *reason* into its individual reasons."""
    if reason.code is ReasonCode.SEVERAL:
        inner = reason.details["reasons"]
    elif reason.code in COMBINING_CODES:
        inner = reason.details["reason"], reason.details["other"]
    elif reason.code in WRAPPING_CODES:
        inner = (reason.details["reason"],)
    else:
        yield reason
        return
    for part in inner:
        yield from _split_reason(part)


def _short_text(reason: Reason, here: str) -> str:
    """Word *reason* briefly for a table cell. *here* is the phrase for the location of the failed nodes."""
    if reason.code is ReasonCode.NO_NODE_FITS:
        misfits = {misfit.code: misfit for misfit in reason.details["reasons"]}
        for code, template in SHORT_MISFITS.items():
            if code in misfits:
                return f"no node fits: {template.format(object=misfits[code].object)}"
    if reason.code in (ReasonCode.STILL_DOWN_AFTER_REPAIR, ReasonCode.PODS_NOT_SERVING, ReasonCode.PODS_NOT_CREATED):
        return short_cause(reason.details["reason"], here)
    if reason.code is ReasonCode.PENDING_FOR_A_TIME:
        return f"Pending for {approximate_duration(reason.details['pending_s'])}"
    if reason.code is ReasonCode.WAITS_FOR_NEW_NODE:
        return f"waits {approximate_duration(reason.details['pending_s'])} for a new node"
    if reason.code in SHORT_CAUSES:
        return SHORT_CAUSES[reason.code].format(here=here, name=name_in(reason.object), **reason.details)
    return brief_text(reason)


def _fit_cause(cause: str) -> str:
    return textwrap.shorten(cause, MAX_CAUSE_WIDTH, placeholder="…")


def _magnitude(impact: Impact) -> int:
    """Return 0, 1 or 2 for a temporary downtime under 2 minutes, under 15 minutes, or longer."""
    return bisect(DOWNTIME_CLASSES_S, max(impact.downtimes_s, default=0.0))


def _downtime_cell(group: Sequence[Impact]) -> Cell:
    tone: Tone = "bad" if group[0].severity <= Severity.PERMANENT else "warn"
    return Cell(group[0].label or approximate_range([value for impact in group for value in impact.downtimes_s]), tone)


def _name_cell(group: Sequence[Impact], width: int, shared_namespace: str) -> str:
    """List the names in *group* in about *width* characters, with their namespace unless it is *shared_namespace*."""
    names, namespace = list(dict.fromkeys(impact.name for impact in group)), group[0].namespace
    prefix = ""
    if namespace not in ("", shared_namespace):
        prefix = f"{namespace}/" if len(names) == 1 else f"{namespace}: "
    if len(names) == 1 and len(prefix + names[0]) > width:
        prefix = ""  # the name can be pasted only if it is whole
    return prefix + fit_names(names, max(width - len(prefix), 20))


def failed_place(result: LossAnswer) -> str:
    """Refer to the failed nodes, as in ``on this node`` or ``in this zone``."""
    nodes = {node for target in result.targets for node in target.nodes}
    if nodes and len(result.targets) == 1 and result.targets[0].kind != "Node":
        return {"Zone": "in this zone", "Region": "in this region"}.get(result.targets[0].kind, "in this domain")
    return "on these nodes" if len(nodes) > 1 else "on this node"


class _OutageImpacts:
    """Explains the certain outages of a result. Services with the same pods and cause become one workload."""

    def __init__(self, result: LossAnswer):
        self.result, self.graph, self.here = result, result.health.graph, failed_place(result)
        self.causes = RootCauseFinder(result.health)
        self.chains = {outage.vertex: self.causes.chain(outage.vertex, outage.start_s) for outage in result.outages}
        self.dependants = Counter(step.vertex for chain in self.chains.values() for step in chain[1:])
        self.figures = index_ranges(result.ranges)
        self.services = {service["service"]: service for service in result.services.typed_rows()}
        self.workloads = {workload["workload"]: workload for workload in result.workloads.typed_rows()}

    def impacts(self) -> Iterator[Impact]:
        by_kind = {kind: [outage for outage in self.result.outages if outage.kind is kind] for kind in OutageKind}
        if self.result.control_plane_down:
            yield self._control_plane(by_kind[OutageKind.CONTROL_PLANE])
        yield from self._paths(by_kind[OutageKind.PATH])
        yield from map(self._entry_point, by_kind[OutageKind.ENTRY_POINT])
        for outage in by_kind[OutageKind.CHANNEL]:
            yield self._dependant(outage, severity=Severity.USERS, name=f"channel {outage.name}")
        yield from map(self._quorum, by_kind[OutageKind.QUORUM])
        by_workload: dict[Any, list[Impact]] = {}
        for outage in (*by_kind[OutageKind.SERVICE], *by_kind[OutageKind.WORKLOAD]):
            impact = self._service_or_workload(outage)
            backends = self.graph.backends.get(outage.vertex) or (outage.vertex,)
            by_workload.setdefault((backends, impact.severity, impact.cause), []).append(impact)
        yield from (self._merge(group, backends) for (backends, *_), group in by_workload.items())
        for outage in by_kind[OutageKind.DNS]:
            impact = self._dependant(outage, name="cluster DNS", dependants=len(self.result.outages))
            yield replace(impact, cause=f"{impact.cause}; name lookups fail")

    def _impact(self, outage: Outage, **fields: Any) -> Impact:
        """Build the impact of *outage* with its severity and downtime. *fields* add to or override these."""
        label = ""
        if outage.name in self.result.on_new_nodes:
            label = "until new node"
        elif outage.name in self.result.on_unknown_pools:
            label = "unknown"
        elif outage.is_permanent and self.result.duration_s is not None:
            label = "permanent"
        defaults: dict[str, Any] = {
            "severity": Severity.PERMANENT if outage.is_permanent else Severity.TEMPORARY,
            "downtimes_s": self._downtimes_s(outage),
            "label": label,
            "dependants": self.dependants[outage.vertex],
            "vertices": (outage.vertex,),
        }
        return Impact(**defaults | fields)

    def _downtimes_s(self, outage: Outage) -> tuple[float, ...]:
        """Return the downtime in the first run, and its extremes over all runs."""
        kind = WORKLOAD if outage.kind is OutageKind.WORKLOAD and outage.is_direct else outage.vertex.kind
        figures = (self.figures.get((kind, outage.name, measure)) for measure in (UNAVAILABLE, NO_POD, NO_MAJORITY))
        figure, permanent = next(filter(None, figures), None), self.figures.get((kind, outage.name, NOT_BACK))
        if figure is None or (permanent and permanent["low"]):
            return (outage.downtime_s,)
        return figure["low"], math.inf if permanent else figure["high"]

    def _root_cause(self, outage: Outage, time_s: float | None = None) -> str:
        """Name the Service or quorum at the end of the dependency chain, by default when the outage begins."""
        chain = self.chains[outage.vertex] if time_s is None else self.causes.chain(outage.vertex, time_s)
        needed = [step.vertex for step in chain[1:] if step.vertex.kind in (SERVICE, GROUP, *PROVIDER_NAMES)]
        return _dependency_name(needed[-1]) if needed else ""

    def _dependant(self, outage: Outage, **fields: Any) -> Impact:
        """Build the impact of an *outage* that a dependency causes, naming the root cause."""
        chain, root_cause = self.chains[outage.vertex], self._root_cause(outage)
        detail = brief_text(immediate_reason(chain)) if chain else ""
        if afterwards := self.result.afterwards.get(outage.name):
            detail += f"; {afterwards}"
        return self._impact(outage, cause=f"depends on {root_cause}" if root_cause else detail, detail=detail, **fields)

    def _control_plane(self, outages: Sequence[Outage]) -> Impact:
        """Build the impact of the control-plane outage. Empty *outages* means that it was down before the failure."""
        fields: dict[str, Any] = {"severity": Severity.CONTROL_PLANE, "name": "control plane"}
        if not outages:
            return Impact(label="already down", cause="no pod is rescheduled", **fields)
        return self._impact(outages[0], cause="no pod is rescheduled while it is down", **fields)

    def _paths(self, outages: Sequence[Outage]) -> Iterator[Impact]:
        """Yield one impact per group of request paths with a similar downtime, named by its share of requests."""
        shares = {path.name: path.share for path in self.result.case.model.paths}
        by_downtime: dict[str, list[Outage]] = {}
        for outage in (outage for outage in outages if shares[outage.name] > 0):
            by_downtime.setdefault(approximate_duration(outage.downtime_s), []).append(outage)
        for group in by_downtime.values():
            group.sort(key=lambda outage: -shares[outage.name])
            share = sum(shares[outage.name] for outage in group)
            steps = (step for outage in group for step in self.chains[outage.vertex])
            if any(step.vertex.kind == ENTRY for step in steps):
                cause = "their entry point is down"
            else:
                root_causes = list(dict.fromkeys(filter(None, map(self._root_cause, group))))
                names = fit_names(root_causes, MAX_CAUSE_WIDTH - len("depend on "))
                cause = f"depend on {names}" if root_causes else "a dependency is down"
            paths = ", ".join(outage.name for outage in group)
            name = f"{100 * share:.2g}% of requests" if share < 0.995 else "all requests"
            detail = f"{paths}: {cause}"
            yield self._impact(group[0], severity=Severity.USERS, name=name, cause=cause, detail=detail, vertices=())

    def _entry_point(self, outage: Outage) -> Impact:
        """Build the impact on the users whose entry point is on a failed node."""
        rates = {users.name: users.rate for users in active_populations(self.result.case.model)}
        share = f" ({rates[outage.name] / sum(rates.values()):.0%} of requests)" if all(rates.values()) else ""
        name = f"users in {outage.name}{share}"
        return self._impact(outage, severity=Severity.USERS, name=name, cause=f"their entry point is {self.here}")

    def _quorum(self, outage: Outage) -> Impact:
        """Build the impact of a consensus group that loses its quorum or its leader."""
        votes = self.result.health.intrinsic.votes(outage.vertex)
        fewest = int(votes.up.min())
        cause = f"{fewest} of {votes.members} members left" if fewest < votes.quorum else "no leader"
        effects = (store["effect"] for store in self.result.lost_majorities.rows() if store["group"] == outage.name)
        impact = self._impact(
            outage,
            severity=Severity.QUORUM,
            name=f"{name_in(outage.name)} quorum",
            namespace=namespace_in(outage.name),
            cause=cause,
            detail="; ".join([cause, *effects]),
        )
        with_log = votes.members - self.result.lost_voters.columns["group"].count(outage.name)
        if outage.is_permanent and with_log < votes.quorum:
            return replace(impact, label="permanent", cause="too many members lose their Raft log")
        return impact

    def _service_or_workload(self, outage: Outage) -> Impact:
        """Build the impact of *outage*, attributing it to missing data, its own pods or a dependency."""
        is_service = outage.kind is OutageKind.SERVICE
        fields: dict[str, Any] = {"name": outage.vertex.name, "namespace": outage.vertex.namespace}
        fields["services"] = (outage.name,) if is_service else ()
        if pods := self.result.without_some_data.get(outage.name):
            return self._impact(outage, cause=f"only {listed(pods, 2)} had part of its data", **fields)
        endpoints = (self.services if is_service else self.workloads).get(outage.name)
        if not (endpoints and endpoints["none_s"]):
            return self._dependant(outage, **fields)
        repair_s = self.result.lost_s + (self.result.duration_s or math.inf)
        outlasts_failure = (endpoints["none_to_s"] or math.inf) >= repair_s
        cause = short_cause(endpoints["why"], self.here, outlasts_failure=outlasts_failure)
        detail = brief_text(endpoints["why"])
        if outlasting := self.result.outlasting.get(outage.name):
            dependency = self._root_cause(outage, endpoints["none_to_s"] + DEPENDENCY_GRACE_S) or "a dependency"
            causes = (f"{cause}; then waits for {dependency}", f"depends on {dependency}")
            cause = next((text for text in causes if len(text) <= MAX_CAUSE_WIDTH), causes[-1])
            detail = f"{detail}; then {outlasting}"
        elif endpoints["none_from_s"] > outage.start_s or self._root_cause(outage):
            dependant = self._dependant(outage, **fields)
            return replace(dependant, detail="; ".join(dict.fromkeys([dependant.detail, detail])))
        return self._impact(outage, cause=cause, detail=detail, **fields)

    def _merge(self, group: Sequence[Impact], backends: Sequence[Vertex]) -> Impact:
        """Combine the Services of one workload. They take its name unless it has another Service that stays up.

        A name that belongs only to a Service is marked ``svc/``, so that kubectl finds it.
        """
        services = tuple(service for impact in group for service in impact.services)
        name = min((impact.name for impact in group), key=len)
        workload, *others = backends
        down = {*services, *self.result.down_before}
        is_whole = not others and all(service.key in down for service in self.graph.services_selecting(workload))
        if is_whole and len(workload.name) <= MAX_WORKLOAD_NAME:
            name = workload.name
        elif services and all(name != backend.name for backend in backends):
            name = f"svc/{name}"
        return replace(
            group[0],
            name=name,
            services=services,
            vertices=tuple(vertex for impact in group for vertex in impact.vertices),
            downtimes_s=tuple(value for impact in group for value in impact.downtimes_s),
            dependants=max(impact.dependants for impact in group),
        )


def _dependency_name(vertex: Vertex) -> str:
    if vertex.kind in PROVIDER_NAMES:
        return PROVIDER_NAMES[vertex.kind].format(name=vertex.name)
    return f"{name_in(vertex.key)} quorum" if vertex.kind == GROUP else vertex.name


def _named(key: str, **fields: Any) -> Impact:
    """Build an Impact on the object with the ``namespace/name`` *key*."""
    return Impact(name=name_in(key), namespace=namespace_in(key), **fields)


def _unconfirmed(result: LossAnswer) -> Iterator[Impact]:
    """Yield the outages that depend on a simulated pod placement, or occur only with other seeds."""
    for service in result.outages_as_placed:
        downtime_s = math.inf if service["none_to_s"] is None else service["none_s"]
        cause = "if its pods run where gxsim places them"
        yield _named(service["service"], severity=Severity.UNCONFIRMED, downtimes_s=(downtime_s,), cause=cause)
    known = {*(outage.name for outage in result.outages), *result.anyway}
    figures = index_ranges(result.ranges)
    for (kind, name, measure), figure in figures.items():
        if measure in (NO_ENDPOINT, NO_POD, NO_MAJORITY, UNAVAILABLE) and not figure["first"] and name not in known:
            known.add(name)
            yield _named(
                f"{name} quorum" if kind == GROUP else name,
                severity=Severity.UNCONFIRMED,
                downtimes_s=(math.inf if (kind, name, NOT_BACK) in figures else figure["high"],),
                cause=f"in {figure['runs_above_zero']} of {figure['runs']} runs (--seed {figure['high_seed']})",
            )


def _degraded(result: LossAnswer) -> Iterator[Impact]:
    """Yield the impacts short of an outage, such as missing pods, OOM kills, failed Jobs and denied connections."""

    def degraded(key: str, cause: str, detail: str = "", label: str = "degraded") -> Impact:
        return _named(key, severity=Severity.DEGRADED, label=label, cause=cause, detail=detail)

    down = {pod for outage in result.outages for pod in result.health.intrinsic.pods(outage.vertex)}
    reported = {result.health.intrinsic.pod_workloads[pod].key for pod in down} if result.hanging else set()
    for workload in (workload for workload in result.hanging if workload not in reported):
        yield degraded(workload, "its storage has lost quorum", label="hangs")
    for pods in (pods for pods in result.missing_pods.typed_rows() if not pods["is_outage"]):
        missing = f"{counted(pods['pods'], 'pod')} missing"
        detail = "; ".join(filter(None, [brief_text(pods["why"]), pods["leaves"]]))
        cause = short_cause(pods["why"], failed_place(result)) if isinstance(pods["why"], Reason) else pods["cause"]
        if pods["for_good"]:
            detail = f"not replaced even after repair: {detail}"
        yield degraded(pods["workload"], cause, detail, missing)
    for killed in result.out_of_memory.rows():
        detail = f"out of memory on {killed['node']}: {killed['killed']} OOMKilled, {killed['evicted']} evicted"
        yield degraded(killed["workload"], "its node runs out of memory", detail)
    for service, dependency in result.degraded.items():
        yield degraded(service, f"runs without {name_in(dependency)}")
    for job in result.failed_jobs.rows():
        condition = "" if job["still_runs"] else " if it is still running"
        yield degraded(job["job"], f"{job['decided_by']}{condition}", label="Job fails")
    for pod in result.failed_pods.rows():
        cause = f"its {pod['controller_kind']} may not retry it" if pod["controller_kind"] else "bare pod, not retried"
        yield degraded(pod["pod"], cause, label="pod fails")
    for link in result.refused_connections.rows() if result.refused_connections else ():
        cause = f"NetworkPolicy {'denies' if link['is_certain'] else 'may deny'} {name_in(link['target'])}"
        source = f" ({link['source']})" if link["source"] else ""
        detail = f"{link['target']} on port {link['port']}: {link['why']}{source}"
        yield degraded(link["caller"], cause, detail, "denied" if link["is_certain"] else "at risk")


def _at_risk(result: LossAnswer) -> Iterator[Impact]:
    """Yield an impact for each object that the dependency graph says may go down."""
    causes = RootCauseFinder(result.health)
    vertices = {(vertex.kind, vertex.key): vertex for vertex in result.health.graph.vertices}
    for failing in result.failing_objects.where(lambda item: item["state"] == STATES[MAY_FAIL]).typed_rows():
        vertex = vertices[failing["kind"], failing["object"]]
        chain = [step.vertex for step in causes.chain(vertex, failing["from_s"])[1:]]
        needed = [_dependency_name(link) for link in chain if link.kind in (SERVICE, GROUP)]
        cause = f"may depend on {needed[-1]}" if needed else brief_text(failing["why"])
        is_workload = bool(vertex.namespace)
        yield Impact(
            severity=Severity.AT_RISK,
            name=vertex.name if is_workload else vertex.title,
            namespace=vertex.namespace,
            label="at risk",
            cause="DNS lookups fail" if DNS in chain else cause,
            detail=brief_text(failing["why"]),
            services=(vertex.key,) if vertex.kind == SERVICE else (),
        )
