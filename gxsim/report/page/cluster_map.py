"""The page of ``survive --out``: nodes by zone, coloured by the damage that their failure does."""

import math
import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum
from typing import Any

from gxsim.analysis.outage.damage import ONE_NODE, REGIONS, ZONES, Damage, EvaluationMethod, sort_worst_first
from gxsim.analysis.outage.impact import Impact, is_route
from gxsim.analysis.survive.result import Survival
from gxsim.loader.scenario.targets import LABELS
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.common import document
from gxsim.report.common.answer import Answer
from gxsim.report.common.gaps import explain_gaps
from gxsim.report.common.input_summary import input_summary_document
from gxsim.report.failures.impacts import entry_point_name, route_cause
from gxsim.report.failures.lose import ImpactRow
from gxsim.report.failures.survive import MAX_EXPLAINED, explain_outages
from gxsim.report.page.files import DOCUMENT, PAGE, table_files
from gxsim.report.page.templating import page_context, render_page
from gxsim.report.render import render
from gxsim.report.text.formatting import approximate_duration, counted, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.dependencies.graph import CONTROL_PLANE, GROUP, NODE, SERVICE, Vertex
from gxsim.simulation.reasons.causes import Cause, format_cause
from gxsim.simulation.results.health import CHAIN_SEPARATOR

MAX_LARGE_TILES = 18  # more nodes do not fit the first screen, and get small tiles
LARGE_LABEL_LENGTH, SMALL_LABEL_LENGTH = 40, 10
MAX_ROWS_IN_ALL = 5000  # of all failures together, which keeps the page near a megabyte
MIN_ROWS, MAX_DETAIL_ROWS = 5, 300
POD_CAUSES: dict[str, str] = {
    Cause.TERMINATION: "stuck Terminating on the failed node",
    Cause.VOLUME: "volume on the failed node",
    Cause.VOLUME_ZONE: "volume in the failed zone",
    Cause.ORDER: "waiting for an earlier StatefulSet pod",
    Cause.NODE_NAME: "pinned by nodeName",
    Cause.QUORUM: "etcd has no quorum",
    Cause.NOT_EVICTED: "evictions are paused",
}


class Level(Enum):
    """The colours of the map, worst first, with their legend."""

    PERMANENT = "outage until repair"
    TEMPORARY = "outage that ends by itself"
    OUTAGE = "outage, duration not simulated"
    DEGRADED = "pods missing, no outage"
    UNKNOWN = "unknown"
    SAFE = "no outage"

    @property
    def css_class(self) -> str:
        return self.name.lower()


@dataclass(frozen=True, slots=True, kw_only=True)
class MapItem:
    """A node or zone: its tile, and the panel that opens when it is selected."""

    id: str
    name: str
    label: str
    level: Level
    summary: str
    badge: str = ""  # replaces the summary on a small tile
    facts: Sequence[str]
    table: Grid | None = None
    command: str = ""


@dataclass(frozen=True, slots=True)
class Zone:
    """The nodes of one zone, worst first. ``failure`` is that of the whole zone, if it was simulated."""

    title: str
    nodes: Sequence[MapItem]
    failure: MapItem | None


def cluster_map_files(survival: Survival, answer: Answer | None = None) -> dict[str, str]:
    """Return the contents of report.html, result.json and tables/*.csv by file name."""
    answer = explain_gaps(answer) if answer else render(survival)
    zones = map_zones(survival)
    nodes = [node for zone in zones for node in zone.nodes]
    failures = [*nodes, *(zone.failure for zone in zones if zone.failure)]
    levels = Counter(node.level for node in nodes)
    context = page_context(answer)
    context["answer"] = replace(answer, table=None)  # the map replaces it
    page = render_page(
        "cluster_map.html.j2",
        name="survive",
        question="Which node failures cause an outage?",
        zones=zones,
        failures=failures,
        selected=next((node for node in nodes if node.id == "node-0"), None),
        legend=[(level, levels[level]) for level in Level if any(item.level is level for item in failures)],
        is_dense=len(nodes) > MAX_LARGE_TILES,
        max_rows=max(MIN_ROWS, MAX_ROWS_IN_ALL // max(1, sum(bool(item.table) for item in failures))),
        max_detail_rows=MAX_DETAIL_ROWS,
        **context,
    )
    content = answer.json_document() | {"answer": [answer.headline, *answer.facts]}
    if answer.beginning is not None:
        notes = document.to_json_types(input_summary_document(answer.beginning, about=answer.about))
        content |= {key: value for key, value in notes.items() if key not in content}
    return {PAGE: page, DOCUMENT: document.format_json(content) + "\n"} | table_files(survival.tables)


def map_zones(survival: Survival) -> list[Zone]:
    """Group the nodes by zone. Their ids follow the damage, so ``node-0`` is the worst."""
    singles = {damage.nodes[0]: damage for damage in sort_worst_first(survival.damages) if damage.kind == ONE_NODE}
    ranked = list(dict.fromkeys((*singles, *survival.nodes)))
    kind, zone_of = _find_zones(survival)
    members = defaultdict[str, list[MapItem]](list)
    for rank, (name, label) in enumerate(zip(ranked, _node_labels(ranked), strict=True)):
        damage = singles.get(name)
        impacts = explain_outages(survival, damage) if damage and rank < MAX_EXPLAINED else {}
        members[zone_of.get(name, "")].append(_map_item(f"node-{rank}", name, label, damage, impacts))

    whole = {damage.failure.name: damage for damage in survival.damages if damage.kind == kind}
    zones = []
    for number, name in enumerate(sorted(members, key=lambda name: (not name, name))):
        title = f"{kind.capitalize()} {name}"
        if not name:
            title = f"No {kind}" if len(members) > 1 else "Nodes"
        failure = None
        if name in whole:
            impacts = explain_outages(survival, whole[name]) if number < MAX_EXPLAINED else {}
            failure = _map_item(f"zone-{number}", f"{kind} {name}", f"Whole {kind}", whole[name], impacts)
        zones.append(Zone(title, members[name], failure))
    return zones


def _find_zones(survival: Survival) -> tuple[str, dict[str, str]]:
    """Return the kind of failure domain by which the map groups nodes, and the domain of each node."""
    zone_of = {
        node: damage.failure.name for damage in survival.damages if damage.kind == ZONES for node in damage.nodes
    }
    if not zone_of and survival.start:
        nodes = survival.start.state.nodes
        zone_of = {node.name: node.labels[key] for node in nodes for key in LABELS["Zone"] if key in node.labels}
    if zone_of:
        return ZONES, zone_of
    regions = (damage for damage in survival.damages if damage.kind == REGIONS)
    return REGIONS, {node: damage.failure.name for damage in regions for node in damage.nodes}


def _node_labels(names: Sequence[str]) -> list[str]:
    """Shorten the node *names* to fit their tiles, keeping the parts that differ."""
    if len(names) <= MAX_LARGE_TILES:
        return shorten_labels(names, LARGE_LABEL_LENGTH)
    hosts = [name.partition(".")[0] for name in names]
    hosts = hosts if len(set(hosts)) == len(names) else list(names)
    if max(map(len, hosts)) <= SMALL_LABEL_LENGTH:
        return hosts
    words = [host.split("-") for host in hosts]
    shared = next((index for index, column in enumerate(zip(*words, strict=False)) if len(set(column)) > 1), 0)
    ends = ["-".join(parts[shared:]) for parts in words]
    return [end if len(end) <= SMALL_LABEL_LENGTH else f"…{end[1 - SMALL_LABEL_LENGTH :]}" for end in ends]


def _map_item(
    item_id: str, name: str, label: str, damage: Damage | None, impacts: Mapping[Vertex, ImpactRow]
) -> MapItem:
    """Build the tile and detail panel of a node or zone. *damage* is None if its failure was not simulated."""
    if damage is None:
        facts = ["Single node failures were not simulated."]
        return MapItem(id=item_id, name=name, label=label, level=Level.UNKNOWN, summary="not simulated", facts=facts)
    level = damage_level(damage)
    badges = {Level.SAFE: "", Level.UNKNOWN: "?"}
    target = name if damage.kind == ONE_NODE else f"{damage.kind}/{damage.failure.name}"
    return MapItem(
        id=item_id,
        name=name,
        label=label,
        level=level,
        summary=_summarise(damage),
        badge=badges.get(level, str(len(damage.services) or "!")),
        facts=list(_facts(damage)),
        table=_outage_grid(name, damage, impacts) if damage.down or damage.may_fail else None,
        command="" if level is Level.SAFE else shlex.join(["gxsim", "lose", target]),
    )


def damage_level(damage: Damage) -> Level:
    """Return the colour of a failure."""
    if any(outage.is_permanent for outage in damage.felt):
        return Level.PERMANENT
    if damage.felt:
        return Level.TEMPORARY if damage.method == EvaluationMethod.SIMULATED else Level.OUTAGE
    if damage.pods_short or damage.down:
        return Level.DEGRADED
    return Level.UNKNOWN if damage.may_fail or damage.method == EvaluationMethod.INCONCLUSIVE else Level.SAFE


def _summarise(damage: Damage) -> str:
    """Describe the worst effect of a failure in a few words for its tile, such as ``2 Services down``."""
    if damage.takes_down(CONTROL_PLANE.kind):
        return "control plane down"
    if damage.down and not damage.felt:
        return "background pause"
    hosts = list(filter(is_route, damage.felt))
    for outages, noun in ((damage.services, "Service"), (damage.workloads, "workload")):
        if outages and hosts:
            return f"{counted(len(hosts), 'host')} and {counted(len(outages), noun)} down"
        if outages:
            permanent = sum(outage.is_permanent for outage in outages)
            return f"{counted(len(outages), noun)} down" + (f", {permanent} until repair" if permanent else "")
    if hosts:
        return f"{counted(len(hosts), 'host')} down"
    if damage.outages:
        return "quorum lost" if damage.outages[0].vertex.kind == GROUP else "control plane down"
    if damage.pods_short:
        return f"{counted(damage.pods_short, 'pod')} missing"
    if damage.may_fail:
        return f"{counted(len(damage.may_fail), 'Service')} at risk"
    return "unknown" if damage.method == EvaluationMethod.INCONCLUSIVE else "no outage"


def _facts(damage: Damage) -> Iterator[str]:
    """Yield the sentences for the detail panel of a failure: what goes down and which pods are not replaced."""
    if services := damage.services:
        yield f"{counted(len(services), 'Service')} {plural(len(services), 'goes', 'go')} down."
    elif not damage.down:
        yield "No outage was found." if damage.method == EvaluationMethod.INCONCLUSIVE else "Nothing goes down."
    if permanent := sum(outage.is_permanent for outage in services):
        yield f"{permanent} {plural(permanent, 'stays', 'stay')} down until repair."
    if workloads := len(damage.workloads):
        yield f"{counted(workloads, 'workload')} without a Service {plural(workloads, 'goes', 'go')} down."
    if damage.pods_short:
        causes = [
            f"{POD_CAUSES.get(cause, format_cause(cause))} ({count})"
            for cause, count in damage.metrics["causes"].counts
        ]
        reasons = f": {', '.join(causes)}" if causes else ""
        yield f"{counted(damage.pods_short, 'pod')} {plural(damage.pods_short, 'is', 'are')} not replaced{reasons}."
    if damage.method != EvaluationMethod.SIMULATED:
        yield "This failure was checked on the dependency graph, but not simulated."


def _outage_grid(name: str, damage: Damage, impacts: Mapping[Vertex, ImpactRow]) -> Grid:
    """Tabulate what goes down and why, worst first."""
    causes = {(cause["kind"], cause["object"]): cause for cause in damage.causes}
    rows = [row(entry_point_name(host), _downtime(host), route_cause(host)) for host in filter(is_route, damage.down)]
    for outage in damage.outages:
        cause = _cause(damage, outage.vertex, causes.get((outage.vertex.kind, outage.name)))
        impact = impacts.get(outage.vertex)
        rows.append(row(_title(outage.vertex), _downtime(outage), impact.cause if impact else cause))
    for service in damage.may_fail:
        why = causes[SERVICE, service]["why"] if (SERVICE, service) in causes else "uncertain dependency"
        rows.append(row(service, Cell("at risk", "warn"), why))
    columns = (Heading("Goes down"), Heading("Downtime"), Heading("Cause"))
    return Grid(name="outages", title=f"Outages if {name} fails", columns=columns, rows=tuple(rows))


def _title(vertex: Vertex) -> str:
    if vertex.kind == GROUP:
        return f"{vertex.key} quorum"
    return "control plane" if vertex == CONTROL_PLANE else vertex.key


def _downtime(outage: Impact) -> Cell:
    if outage.is_permanent:
        return Cell(approximate_duration(math.inf), "bad")
    return Cell(approximate_duration(outage.observed_s) if outage.observed_s else "unknown", "warn")


def _cause(damage: Damage, vertex: Vertex, cause: Mapping[str, Any] | None) -> str:
    """Explain in a few words why *vertex* goes down in the failure *damage*.

    *cause* is its row of the table ``failing``. It is None for quorums, and for failures that were only screened on the
    dependency graph.
    """
    if vertex.kind == GROUP:
        return "too few members are left"
    if vertex == CONTROL_PLANE:
        return "too few control-plane nodes are left"
    if cause is None:
        return "its pods, or those of a dependency, run here"
    failed_nodes = {Vertex(NODE, "", node).qualified_name for node in damage.nodes}
    is_direct = cause["by_itself"] and len(cause["chain"].split(CHAIN_SEPARATOR)) == 2
    if is_direct and cause["first_cause"] in failed_nodes:
        return "no ready pod elsewhere"
    return str(cause["why"])
