"""The map on the page of ``survive``: nodes by zone, coloured by the damage that their failure does."""

import shlex
from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from enum import Enum

from msgspec import Struct

from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import (
    ONE_NODE,
    REGIONS,
    TIMED_METHODS,
    ZONES,
    Damage,
    EvaluationMethod,
)
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.targets.assessment import Assessment, JudgedFailure
from gxsim.analysis.failures.targets.judge import Judge, Judgement, disruption_of
from gxsim.analysis.failures.targets.stakes import rank_applications, rank_failures
from gxsim.analysis.failures.targets.suite import Suite
from gxsim.commands.failures.survive.result import Survival
from gxsim.loader.scenario.targets import LABELS
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.failures.applications import explain_outcome, only_pauses, outcome_cell
from gxsim.report.page.cluster_report import share_rows
from gxsim.report.text.formatting import counted, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.reasons.causes import Cause, format_cause

MAX_LARGE_TILES = 18  # more nodes do not fit the first screen, and get small tiles
LARGE_LABEL_LENGTH, SMALL_LABEL_LENGTH = 40, 10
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
    HARMED = "missed target, overload or other error"
    UNKNOWN = "unknown"
    DEGRADED = "degraded, no outage"
    ALLOWED = "within its target, or accepted"
    SAFE = "no outage"

    @property
    def css_class(self) -> str:
        return self.name.lower()


class MapItem(Struct, frozen=True, kw_only=True):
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


class Zone(Struct, frozen=True):
    """The nodes of one zone, worst first. ``failure`` is that of the whole zone, if it was simulated."""

    title: str
    nodes: Sequence[MapItem]
    failure: MapItem | None


def map_context(survival: Survival) -> dict[str, object]:
    """Return the template variables of the map."""
    zones = map_zones(survival)
    nodes = [node for zone in zones for node in zone.nodes]
    failures = [*nodes, *(zone.failure for zone in zones if zone.failure)]
    levels = Counter(node.level for node in nodes)
    return {
        "zones": zones,
        "failures": failures,
        "selected": next((node for node in nodes if node.id == "node-0"), None),
        "legend": [(level, levels[level]) for level in Level if any(item.level is level for item in failures)],
        "is_dense": len(nodes) > MAX_LARGE_TILES,
        "max_rows": share_rows(sum(bool(item.table) for item in failures)),
    }


def map_zones(survival: Survival) -> list[Zone]:
    """Group the nodes by zone. Their ids follow the damage, so ``node-0`` is the worst."""
    worst_first = rank_failures(survival.judge.importance, survival.damages)
    singles = {damage.nodes[0]: damage for damage in worst_first if damage.kind == ONE_NODE}
    ranked = list(dict.fromkeys((*singles, *survival.nodes)))
    kind, zone_of = _find_zones(survival)
    members = defaultdict[str, list[MapItem]](list)
    for rank, (name, label) in enumerate(zip(ranked, _node_labels(ranked), strict=True)):
        members[zone_of.get(name, "")].append(_map_item(survival, f"node-{rank}", name, label, singles.get(name)))

    whole = {damage.failure.name: damage for damage in survival.damages if damage.kind == kind}
    zones = []
    for number, name in enumerate(sorted(members, key=lambda name: (not name, name))):
        title = f"{kind.capitalize()} {name}"
        if not name:
            title = f"No {kind}" if len(members) > 1 else "Nodes"
        failure = None
        if name in whole:
            failure = _map_item(survival, f"zone-{number}", f"{kind} {name}", f"Whole {kind}", whole[name])
        zones.append(Zone(title, members[name], failure))
    return zones


def _find_zones(survival: Survival) -> tuple[str, dict[str, str]]:
    """Return the kind of failure domain by which the map groups nodes, and the domain of each node."""
    zone_of = {
        node: damage.failure.name for damage in survival.damages if damage.kind == ZONES for node in damage.nodes
    }
    if not zone_of:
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


def _map_item(survival: Survival, item_id: str, name: str, label: str, damage: Damage | None) -> MapItem:
    """Build the tile and detail panel of a node or zone. *damage* is None if its failure was not simulated."""
    if damage is None:
        facts = ["Single node failures were not simulated."]
        return MapItem(id=item_id, name=name, label=label, level=Level.UNKNOWN, summary="not simulated", facts=facts)
    assessment = _assess(survival, damage)
    judgements = [judgement for failure in assessment.failures for judgement in failure.judgements]
    level = failure_level(judgements, damage.method)
    felt = [judgement for judgement in judgements if judgement.impact.is_felt]
    down = len({item.application for item in felt})
    permanent = len({item.application for item in felt if item.impact.is_permanent})
    summary = _summarise(damage, judgements, down, permanent)
    if level is Level.SAFE and (name in survival.at_risk or name in survival.uncompared):
        level, summary = Level.UNKNOWN, "depends on scheduling order"
    badges = {Level.SAFE: "", Level.ALLOWED: str(down or ""), Level.UNKNOWN: "?"}
    target = name if damage.kind == ONE_NODE else f"{damage.kind}/{damage.failure.name}"
    return MapItem(
        id=item_id,
        name=name,
        label=label,
        level=level,
        summary=summary,
        badge=badges.get(level, str(down or "!")),
        facts=list(_facts(damage)),
        table=_outage_grid(name, assessment) if assessment.outcomes else None,
        command="" if level is Level.SAFE else shlex.join(["gxsim", "lose", target]),
    )


def _assess(survival: Survival, damage: Damage) -> Assessment:
    """Return the part of the assessment that is about *damage*. Regions have no targets, and so are not in it."""
    name, kind = damage.failure.name, disruption_of(damage.failure.kind)
    if kind is None:
        judge = Judge(Suite(), survival.judge.classifier)
        return Assessment(judge, (JudgedFailure(name, kind, judge.judge(damage.impacts, kind)),))
    failures = (failure for failure in survival.assessment.failures if failure.name == name and failure.kind is kind)
    return replace(survival.assessment, failures=tuple(failures))


def failure_level(judgements: Sequence[Judgement], method: EvaluationMethod) -> Level:
    """Return the colour of a failure from the *judgements* on its impacts."""
    unsettled = [judgement for judgement in judgements if not judgement.is_settled]
    outages = [judgement.impact for judgement in unsettled if judgement.impact.is_felt]
    if any(outage.is_permanent for outage in outages):
        return Level.PERMANENT
    if outages:
        return Level.TEMPORARY if method in TIMED_METHODS else Level.OUTAGE
    if any(judgement.is_risk for judgement in unsettled):
        return Level.HARMED
    if method is EvaluationMethod.INCONCLUSIVE or any(judgement.verdict is Verdict.UNKNOWN for judgement in unsettled):
        return Level.UNKNOWN
    if any(judgement.impact.is_harm for judgement in unsettled):
        return Level.DEGRADED
    return Level.ALLOWED if any(judgement.impact.is_harm for judgement in judgements) else Level.SAFE


def _summarise(damage: Damage, judgements: Sequence[Judgement], down: int, permanent: int) -> str:
    """Describe a failure for its tile. It takes *down* so many applications, *permanent* of them until repair."""
    if down:
        return f"{counted(down, 'application')} down" + (f", {permanent} until repair" if permanent else "")
    if risks := [judgement.impact for judgement in judgements if judgement.is_risk]:
        return _name_effect(risks[0])
    if damage.down:
        return "background pause"
    if damage.pods_short:
        return f"{counted(damage.pods_short, 'pod')} missing"
    if damage.may_fail:
        return f"{counted(len(damage.may_fail), 'Service')} may go down"
    if harmed := [judgement.impact for judgement in judgements if judgement.impact.is_harm]:
        return _name_effect(harmed[0])
    return "unknown" if damage.method == EvaluationMethod.INCONCLUSIVE else "no outage"


def _name_effect(impact: Impact) -> str:
    return f"{impact.object.name} {impact.effect.kind.phrase}"


def _facts(damage: Damage) -> Iterator[str]:
    """Yield the sentences for the detail panel of a failure: what goes down and which pods are not replaced."""
    if services := [impact for impact in damage.services if impact.is_felt]:
        yield f"{counted(len(services), 'Service')} {plural(len(services), 'goes', 'go')} down."
    elif not damage.down:
        yield "No outage was found."
    if permanent := sum(outage.is_permanent for outage in services):
        yield f"{permanent} {plural(permanent, 'stays', 'stay')} down until repair."
    if workloads := sum(impact.is_felt for impact in damage.workloads):
        yield f"{counted(workloads, 'workload')} without a Service {plural(workloads, 'goes', 'go')} down."
    if damage.pods_short:
        causes = [
            f"{POD_CAUSES.get(cause, format_cause(cause))} ({count})"
            for cause, count in damage.metrics["causes"].counts
        ]
        reasons = f": {', '.join(causes)}" if causes else ""
        yield f"{counted(damage.pods_short, 'pod')} {plural(damage.pods_short, 'is', 'are')} not replaced{reasons}."
    lesser = [impact for impact in damage.impacts if impact.is_side_effect]
    for effect in dict.fromkeys(impact.effect for impact in lesser):
        first, *others = dict.fromkeys(impact.name for impact in lesser if impact.effect is effect)
        remark = f", like {counted(len(others), 'other')}" if others else ""
        yield f"{first} {effect.kind.phrase}{remark}."
    if damage.method is EvaluationMethod.ESTIMATED:
        yield "This failure was not simulated. Its downtimes are estimated from similar pods on other nodes."
    elif not damage.is_simulated:
        yield "This failure was checked on the dependency graph, but not simulated."


def _outage_grid(name: str, assessment: Assessment) -> Grid:
    """Tabulate the applications that one failure affects, worst first."""
    rows = []
    for application in filter(assessment.outcomes.__contains__, rank_applications(assessment)):
        outcomes = assessment.outcomes[application]
        (outcome,) = outcomes.values()
        harm = Cell("paused", "quiet") if only_pauses(outcomes) else outcome_cell(assessment, outcome)
        rows.append(row(assessment.judge.applications.label(application), harm, explain_outcome(assessment, outcome)))
    columns = (Heading("Application"), Heading("Downtime"), Heading("Cause"))
    return Grid(name="outages", title=f"Outages if {name} fails", columns=columns, rows=tuple(rows))
