"""Rank what a drain or an upgrade breaks, and tabulate it by cause."""

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from enum import Enum, auto
from typing import Any

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.drain.blockers import (
    LOCAL_DATA,
    LOST_MAJORITY,
    LOST_VOTER,
    LOST_WEBHOOK,
    NO_API_SERVER,
    NO_CAPACITY,
    NODE_DOWN,
    OUT_OF_MEMORY,
    PREEMPTED,
)
from gxsim.analysis.drain.drain_plan import DrainPlan
from gxsim.analysis.drain.evictions import NEVER, NEW_NODE, NOT_ON_UNCORDON, UNCORDON
from gxsim.analysis.drain.outages import API_SERVER, has_any_outage
from gxsim.analysis.drain.upgrade_plan import UpgradePlan
from gxsim.analysis.drain.upgrade_run import FORCED, LOST_VOLUME
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace, name_in
from gxsim.report.capacity.names import join_names, shared_namespace, title_with_namespace
from gxsim.report.common.answer import verdict_tone
from gxsim.report.common.scheduler_reasons import filter_error, short_refusal
from gxsim.report.text.formatting import approximate_duration, approximate_range
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.simulation.dependencies.graph import CHANNEL, DNS, PATH, PROVIDER_NAMES, service_vertex
from gxsim.simulation.dependencies.propagation import FAILS, STATES
from gxsim.simulation.reasons import Cause, Reason, ReasonCode
from gxsim.simulation.reasons.causes import format_cause
from gxsim.simulation.results.node_pools import uncertain_workloads

Plan = DrainPlan | UpgradePlan
Row = Mapping[str, Any]

TABLE_TEXT_WIDTH = 94  # 100 columns less two gaps
MIN_NAME_WIDTH = 28
UNTIL = {UNCORDON: "until uncordon", NOT_ON_UNCORDON: "even after uncordon", NEVER: "permanently"}
CAUSE_LABELS = {
    Cause.PDB: "PDB allows no eviction",
    Cause.VOLUME: "volume is on this node",
    Cause.VOLUME_ZONE: "no other node in the volume's zone",
    Cause.NODE_NAME: "pinned by nodeName",
    Cause.BARE_POD: "bare pod, not recreated",
    Cause.OPERATOR: "its operator is down",
    Cause.FAILED_JOB: "eviction exceeds backoffLimit",
    "one-off pod": "one-off pod, not recreated",
    "still stopping": "still Terminating at the timeout",
    "hostPath": "hostPath stays on the node",
    LOCAL_DATA: "emptyDir is deleted",
    LOST_MAJORITY: "too few members remain",
    LOST_VOTER: "Raft log is not persistent",
    LOST_WEBHOOK: "webhook has no other endpoint",
    NEW_NODE: "waits for a new node",
    FORCED: "the drain times out",
    NODE_DOWN: "node is down",
    NO_API_SERVER: "API server is down",
    OUT_OF_MEMORY: "node runs out of memory",
    PREEMPTED: "preempted by an evicted pod",
}
# Obstacles with any other cause leave a pod without a running replacement.
SIDE_EFFECTS = {
    "hostPath": (Verdict.WARNING, "leaves files behind"),
    LOCAL_DATA: (Verdict.WARNING, "starts empty"),
    Cause.BARE_POD: (Verdict.WARNING, "deleted"),
    "one-off pod": (Verdict.WARNING, "deleted"),
    Cause.FAILED_JOB: (Verdict.WARNING, "fails"),
    LOST_VOTER: (Verdict.WARNING, "cannot vote"),
    LOST_MAJORITY: (Verdict.WARNING, "breaks quorum"),
    LOST_WEBHOOK: (Verdict.WARNING, "may reject new pods"),
    NEW_NODE: (Verdict.OK, "Pending briefly"),
    Cause.PDB: (Verdict.OK, "eviction is delayed"),
    FORCED: (Verdict.AT_RISK, "deleted by force"),
    OUT_OF_MEMORY: (Verdict.DEGRADED, "killed or evicted"),
}


class ImpactKind(Enum):
    """What an impact is about. Among impacts with the same verdict, earlier kinds are listed first."""

    CONTROL_PLANE = auto()
    QUORUM = auto()
    TRAFFIC = auto()
    SERVICE = auto()
    POD = auto()
    JOB = auto()


@dataclass(frozen=True, slots=True)
class DrainImpact:
    """One effect of a plan. ``downtimes_s`` has the fastest and the slowest time of an outage that ends."""

    verdict: Verdict
    kind: ImpactKind
    name: str
    effect: str
    cause: str
    downtimes_s: tuple[float, ...] = ()
    dependency: str = ""
    pod: str = ""
    remedy: str = ""
    is_path: bool = False


def service_outages(plan: Plan) -> Table:
    """Return the Services that are down or at risk at some time."""
    return plan.away if isinstance(plan, DrainPlan) else plan.services


def find_impacts(plan: Plan, namespace: str = "") -> list[DrainImpact]:
    """List the effects of *plan*, worst first. Services and Jobs are limited to *namespace*."""
    services = [outage for outage in service_outages(plan).rows() if is_in_namespace(outage["service"], namespace)]
    impacts = [
        *_quorum_impacts(plan),
        *_traffic_impacts(plan),
        *_service_impacts(plan, services),
        *_pod_impacts(plan),
        *_job_impacts(plan, namespace),
    ]
    return sorted(impacts, key=_rank)


def _rank(impact: DrainImpact) -> tuple[bool, bool, int, int, bool, float]:
    """Put data loss first. Blockers follow, as nothing else matters until they are resolved."""
    is_loss, is_blocker = impact.verdict is Verdict.DATA_LOSS, impact.verdict is Verdict.BLOCKED
    longest_s = max(impact.downtimes_s, default=math.inf)
    return not is_loss, not is_blocker, -impact.verdict, impact.kind.value, bool(impact.dependency), -longest_s


def _outage(
    outage: Row, kind: ImpactKind, name: str, *, effect: str, cause: str, until: str, dependency: str = ""
) -> DrainImpact:
    """Convert a row with the columns ``OUTAGES`` to an impact on *name*, and derive its verdict.

    *until* is appended to *effect* if the outage does not end. *dependency* names what causes an indirect outage.
    """
    fastest_s, slowest_s = outage["fastest_away_s"], outage["slowest_away_s"]
    verdict, downtimes_s = Verdict.OUTAGE, tuple[float, ...]()
    if slowest_s is None:
        verdict = Verdict.PERMANENT_OUTAGE
        effect = f"{effect} {until}" if fastest_s is None else f"{effect} {until} in some runs"
    else:
        downtimes_s = (fastest_s, slowest_s)
    if outage["blocked_nodes"]:
        effect = f"{effect} while blocked +"
    if outage.get("state", STATES[FAILS]) != STATES[FAILS]:
        verdict = Verdict.UNKNOWN
    elif not outage["outages"]:  # only with another seed, or with slower pods
        verdict = Verdict.AT_RISK
    return DrainImpact(verdict, kind, name, effect, cause, downtimes_s, dependency)


def may_get_new_node(plan: Plan, service: str) -> bool:
    """Return True if a Pending pod of *service* may get a node from a pool that is not fully known."""
    workloads = map(plan.affected_pods.workloads.get, plan.affected_pods.endpoints.get(service, ()))
    return not uncertain_workloads(plan.pool_refusals).isdisjoint(workloads)


def outage_end(plan: Plan, service: str = "") -> str:
    """Say when an outage ends that is still ongoing at the end of the simulation, such as ``until repair``.

    *service* names the Service that is down. Without it, the phrase covers the whole drain or upgrade.
    """
    if may_get_new_node(plan, service):
        return "for an unknown time"
    if isinstance(plan, UpgradePlan):
        return "until repair"
    if service and service_vertex(service) in plan.still_refused:
        return UNTIL[NOT_ON_UNCORDON]
    ends = dict(zip(plan.services.columns["service"], plan.services.columns["until"], strict=True))
    loses_voters = LOST_VOTER in plan.obstacles.columns["cause"]
    needs_voters = ends.get(service) == UNCORDON and loses_voters and any(plan.quorums.columns["lasts"])
    if ends.get(service) and not needs_voters:
        return UNTIL[ends[service]]
    may_last = loses_voters or not {NOT_ON_UNCORDON, NEVER}.isdisjoint(ends.values())
    return "until uncordon or longer" if may_last else UNTIL[UNCORDON]


def _quorum_impacts(plan: Plan) -> Iterator[DrainImpact]:
    """Yield an impact for each consensus group without quorum, and for the API server if it goes down."""
    for group in filter(has_any_outage, plan.quorums.rows()):
        name, until = group["group"], outage_end(plan)
        if name == API_SERVER:
            yield _outage(group, ImpactKind.CONTROL_PLANE, name, effect="down", cause="no control plane", until=until)
        elif group["never_had_majority"]:
            yield DrainImpact(Verdict.WARNING, ImpactKind.QUORUM, name, "no quorum", "lost before the drain")
        else:
            cause = f"{group['lowest_up']} of {group['members']} members up"
            yield _outage(group, ImpactKind.QUORUM, name, effect="no quorum", cause=cause, until=until)


def _traffic_impacts(plan: Plan) -> Iterator[DrainImpact]:
    """Yield the request paths, channels and name lookups that fail."""
    if isinstance(plan, UpgradePlan):
        return
    denied = {(vertex.kind, vertex.key) for vertex in plan.still_refused}
    for entry in plan.failing.rows():
        if entry["state"] != STATES[FAILS] or entry["kind"] not in (PATH, CHANNEL, DNS.kind):
            continue
        name = "cluster DNS" if entry["kind"] == DNS.kind else f"{entry['kind'].lower()} {entry['object']}"
        dependency = entry["needs"] or entry["first_cause"]
        if entry["to_s"] is not None:
            impact = DrainImpact(
                Verdict.OUTAGE, ImpactKind.TRAFFIC, name, "down", "", (entry["failing_s"],), dependency
            )
        else:
            until = UNTIL[NOT_ON_UNCORDON] if (entry["kind"], entry["object"]) in denied else outage_end(plan)
            impact = DrainImpact(
                Verdict.PERMANENT_OUTAGE, ImpactKind.TRAFFIC, name, f"down {until}", "", (), dependency
            )
        yield replace(impact, is_path=entry["kind"] == PATH)


def _service_impacts(plan: Plan, outages: Sequence[Row]) -> Iterator[DrainImpact]:
    """Yield the impacts of the Service *outages*, each attributed to a dependency or to the Service's own pods."""
    obstacles = {obstacle["pod"]: obstacle for obstacle in plan.obstacles.typed_rows() if _stops_pod(obstacle)}
    for outage in outages:
        name, dependency = outage["service"], outage["needs"]
        cause = "" if dependency else _endpoint_cause(plan.affected_pods.endpoints.get(name, ()), obstacles)
        if not dependency and name in plan.affected_pods.role_changes:
            cause = str(plan.affected_pods.role_changes[name])
        effect, until = "down" if outage["state"] == STATES[FAILS] else "at risk", outage_end(plan, name)
        yield _outage(outage, ImpactKind.SERVICE, name, effect=effect, cause=cause, until=until, dependency=dependency)
        if outage["may_fail_s"] is None and outage["fastest_away_s"] is not None:
            yield DrainImpact(
                Verdict.UNKNOWN, ImpactKind.SERVICE, name, f"at risk {until}", "a likely dependency stays down"
            )


def _stops_pod(obstacle: Row) -> bool:
    """Return True if *obstacle* leaves its pod down, rather than only blocking the drain or having a side effect."""
    is_deleted = obstacle["cause"] in (Cause.BARE_POD, OUT_OF_MEMORY)
    return is_deleted or not (obstacle["blocks"] or obstacle["cause"] in SIDE_EFFECTS)


def _endpoint_cause(endpoints: Sequence[str], obstacles: Mapping[str, Row]) -> str:
    """Say why a Service with the pods *endpoints* goes down. *obstacles* holds the problems by pod."""
    for pod in endpoints:
        if pod in obstacles:
            return obstacle_cause(obstacles[pod])
    if not endpoints:
        return "no ready endpoint"
    return "single replica" if len(endpoints) == 1 else "all replicas are down at once"


def obstacle_cause(obstacle: Row) -> str:
    """Describe the cause of *obstacle*, a typed row of the ``obstacles`` table, in a few words."""
    why = obstacle["why"]
    if why == LOST_VOLUME:
        return "local volume is deleted with the node"
    if isinstance(why, Reason) and why.code is ReasonCode.SELECTOR_MATCHES_NO_NODE:
        return "pinned to this node"
    if isinstance(why, Reason) and why.code is ReasonCode.HOLDS_LAST_COPY:
        return "holds the last copy of a volume"
    if obstacle["cause"] == NO_CAPACITY and filter_error(why):
        return short_refusal(why, all_nodes=False)
    return CAUSE_LABELS.get(obstacle["cause"]) or format_cause(obstacle["cause"])


def _pod_impacts(plan: Plan) -> Iterator[DrainImpact]:
    """Yield an impact for each obstacle in *plan*, such as a pod that blocks the drain, loses data or is Pending."""
    ends = {pod["pod"]: pod["until"] for pod in plan.pods.rows()}
    for obstacle in plan.obstacles.typed_rows():
        pod, cause = obstacle["pod"], obstacle["cause"]
        if obstacle["blocks"]:
            verdict, effect = Verdict.BLOCKED, "blocks the drain"
        elif obstacle["why"] == LOST_VOLUME or (cause == "hostPath" and pod in plan.affected_pods.with_data_loss):
            verdict, effect = Verdict.DATA_LOSS, "loses its data"
        elif cause in SIDE_EFFECTS:
            verdict, effect = SIDE_EFFECTS[cause]
        elif isinstance(plan, UpgradePlan) and ends.get(pod) != NOT_ON_UNCORDON:
            verdict, effect = Verdict.OK, "Pending during a reboot"
        else:
            state = "Pending" if cause in (NO_CAPACITY, PREEMPTED, Cause.VOLUME, Cause.VOLUME_ZONE) else "not running"
            verdict, effect = Verdict.DEGRADED, f"{state} {UNTIL[ends.get(pod) or UNCORDON]}"
        name = plan.affected_pods.workloads.get(pod) or pod or obstacle["node"]
        yield DrainImpact(
            verdict, ImpactKind.POD, name, effect, obstacle_cause(obstacle), pod=pod, remedy=obstacle["remedy"]
        )


def _job_impacts(plan: Plan, namespace: str) -> Iterator[DrainImpact]:
    for job in plan.jobs.rows():
        if is_in_namespace(job["object"], namespace):
            effect = "fails" if job["fewest_failed"] else "may fail"
            cause = f"{job['kind']} is interrupted"
            if job["assumed_run_s"] is not None:
                cause += " (run time assumed)"
            yield DrainImpact(Verdict.WARNING, ImpactKind.JOB, job["object"], effect, cause)


def impacts_grid(impacts: Sequence[DrainImpact]) -> Grid:
    """Tabulate the harmful *impacts*, with one row per effect and cause."""
    groups = defaultdict(list)
    for impact in impacts:
        if impact.verdict is not Verdict.OK:
            groups[impact.verdict, impact.kind is ImpactKind.TRAFFIC, impact.effect, impact.cause].append(impact)
    namespace = shared_namespace(impact.name for group in groups.values() for impact in group)
    entries = []
    for (verdict, _, effect, cause), group in groups.items():
        if downtimes_s := [downtime_s for impact in group for downtime_s in impact.downtimes_s]:
            effect = f"{effect} {time_range(downtimes_s)}"
        if not cause:
            cause = f"depends on {join_names([_last_name(impact.dependency) for impact in group], 23)}"
        entries.append((_affected_names(group), Cell(effect, verdict_tone(verdict)), cause))
    effect_width = max((len(effect.text) for _, effect, _ in entries), default=0)
    cause_width = max((len(cause) for _, _, cause in entries), default=0)
    name_width = max(MIN_NAME_WIDTH, TABLE_TEXT_WIDTH - effect_width - cause_width)
    rows = [row(_join_whole_names(names, name_width, namespace), effect, cause) for names, effect, cause in entries]
    columns = (Heading(title_with_namespace("Affected", namespace)), Heading("Impact"), Heading("Cause"))
    return Grid(name="impacts", title="Impact", columns=columns, rows=tuple(rows))


def _affected_names(impacts: Sequence[DrainImpact]) -> list[str]:
    """Return the names of what *impacts* affect. Several request paths are replaced by their count."""
    paths = sum(impact.is_path for impact in impacts)
    if paths < 2:
        return [impact.name for impact in impacts]
    return [f"{paths} request paths", *(impact.name for impact in impacts if not impact.is_path)]


def _join_whole_names(names: Sequence[str], width: int, namespace: str) -> str:
    """List *names*, starting with the shortest if the first would be cut."""
    text = join_names(names, width, namespace)
    return text if name_in(names[0]) in text else join_names(sorted(names, key=len), width, namespace)


def _last_name(dependency: str) -> str:
    """Return the name of *dependency* without its prefix, or "cluster DNS"."""
    _, kind, name = ["", "", *dependency.split("/")][-3:]
    if kind in PROVIDER_NAMES:
        return PROVIDER_NAMES[kind].format(name=name)
    return "cluster DNS" if dependency == DNS.qualified_name else dependency.rpartition("/")[2]


def time_range(times_s: Sequence[float | None]) -> str:
    """Summarise the fastest and slowest *times_s*, where None means that something does not finish."""
    finite_s = [time_s for time_s in times_s if time_s is not None]
    if not finite_s:
        return "never"
    if len(finite_s) < len(times_s):
        return f"{approximate_duration(max(min(finite_s), 0.5))} or more"
    if min(finite_s) < 1 <= max(finite_s):
        return f"up to {approximate_duration(max(finite_s))}"
    return approximate_range([max(time_s, 0.5) for time_s in finite_s])
