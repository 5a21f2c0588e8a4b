"""Compare several clusters by their single points of failure, N-1 headroom and drain blockers."""

import copy
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from datetime import UTC, datetime
from typing import Annotated, Any, NamedTuple

from gxsim.analysis.base.result import CommandResult
from gxsim.analysis.base.runs.runner import SimulationStart
from gxsim.analysis.base.runs.work_budget import SWEEP_WORK, WorkBudget, estimate_work
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.damage import ONE_NODE, REGIONS, ZONES
from gxsim.analysis.failures.targets.stakes import weigh_failure
from gxsim.analysis.questions.drain.drain_run import find_blocked_drains
from gxsim.commands.capacity.headroom.headroom import headroom
from gxsim.commands.failures.survive.result import Survival
from gxsim.commands.failures.survive.score import Score
from gxsim.commands.studies.validate.backtest.snapshot_pair import taken_unix_s
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.state.selection import workloads_without_service
from gxsim.loader.case import Case
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.reasons.causes import format_cause
from gxsim.util.progress import SIMULATE, step


class FleetClusterRow(Row, frozen=True):
    """One row per cluster, worst first, with results of survive, headroom and drain."""

    cluster: Annotated[str, "File name of the cluster, as given", "Cluster"]
    safe: Annotated[bool | None, "Whether nothing is down already and no single node failure causes an outage"] = None
    nodes: Annotated[int | None, "Number of nodes"] = None
    unsafe_nodes: Annotated[
        tuple[str, ...], "Nodes whose failure takes down a Service, a workload, a quorum or the control plane"
    ] = ()
    unsafe_zones: Annotated[tuple[str, ...], "Zones whose failure causes an outage, worst first"] = ()
    unsafe_regions: Annotated[tuple[str, ...], "Regions whose failure causes an outage, worst first"] = ()
    failing_services: Annotated[
        tuple[str, ...], "Services that a single node failure takes down, those of the worst node first"
    ] = ()
    failing_workloads: Annotated[
        tuple[str, ...], "Workloads without a Service that a single node failure takes down"
    ] = ()
    failing_before: Annotated[tuple[str, ...], "Services that are down before any failure"] = ()
    down_before: Annotated[
        tuple[str, ...], "Consensus groups without quorum before any failure, and the control plane if it is down"
    ] = ()
    owners: Annotated[tuple[str, ...], "Values of --owner-label on the objects that are down or go down", "Owners"] = ()
    room: Annotated[int | None, "N-1 headroom: median-sized pods that fit by requests after the worst node failure"] = (
        None
    )
    room_limited: Annotated[bool | None, "Whether the search stopped at its limit, so that more may fit"] = None
    room_limited_by: Annotated[str, "The constraint that limits the headroom"] = ""
    room_lost: Annotated[str, "The node whose failure leaves the least headroom; any if all are equal"] = ""
    room_otherwise: Annotated[
        int | None, "Headroom after the next worst failure, if the worst takes down the control plane"
    ] = None
    pending: Annotated[int | None, "Pods that stay Pending after that failure"] = None
    blocked_nodes: Annotated[tuple[str, ...], "Nodes whose drain is blocked when each is drained alone"] = ()
    drain_blockers: Annotated[tuple[str, ...], "Pods that block these drains, each with the cause"] = ()
    drain_causes: Annotated[tuple[str, ...], "The distinct causes of blocked drains"] = ()
    drains_not_played: Annotated[
        int | None, "Nodes of a very large cluster whose drain was not simulated and may be blocked"
    ] = None
    budgets_unknown: Annotated[bool | None, "Whether the snapshot lacks PDBs, which may block further drains"] = None
    taken: Annotated[str, "Time of the snapshot in UTC; empty if the input is not a snapshot"] = ""
    age_s: Annotated[float | None, "Age of the snapshot; empty if the input is not a snapshot", "Age"] = None
    error: Annotated[str, "Why the cluster could not be analysed; if set, the other columns are empty"] = ""
    score_percent: Annotated[
        float | None, "The score, which grows with cluster size; empty if there is none", "Score"
    ] = None
    resilient_percent: Annotated[float | None, "Share of its Services that survive every single node failure"] = None


CLUSTERS = TableSchema.of(FleetClusterRow, "clusters", given_by=("gxsim survive",))

PER_CLUSTER_ARGUMENTS = ("label", "namespace")  # these may be invalid for one cluster and valid for others


class FleetMember(NamedTuple):
    """One cluster's *row* of the table ``clusters``, and its result of ``survive``.

    *down_count* counts the objects that are down after the worst node failure, including those that were down before.
    """

    row: FleetClusterRow
    survival: Survival
    down_count: int
    owner_label_error: str = ""  # why ``--owner-label`` found nothing in this cluster
    score: Score = Score()


@dataclass(frozen=True, slots=True, kw_only=True)
class Fleet(CommandResult):
    """The result for several clusters. ``members`` are sorted worst first.

    ``errors`` maps each cluster that could not be analysed to the reason. Its row in ``clusters`` follows the others.
    """

    clusters: Table[FleetClusterRow]
    members: tuple[FleetMember, ...]
    errors: Mapping[str, str]

    @property
    def harm(self) -> Verdict:
        """The worst verdict of the clusters, and at least UNKNOWN if one could not be analysed."""
        least = Verdict.UNKNOWN if self.errors else Verdict.OK
        return max([least, *(member.survival.verdict for member in self.members)])


def analyse_fleet(
    names: Sequence[str],
    load: Callable[[str], Case],
    survive: Callable[..., Survival],
    *,
    now_unix_s: float,
    most: int = 0,
) -> Fleet:
    """Analyse each named cluster with *load* and *survive*, holding only one in memory at a time.

    A cluster that cannot be loaded or analysed gets a row with the error. *most* caps the drains simulated per cluster;
    0 uses the limit of ``survive``. Raise ScenarioError for an argument that is invalid for every cluster.
    """
    members, errors = list[FleetMember](), dict[str, str]()
    for name in dict.fromkeys(names):
        try:
            members.append(_analyse_cluster(name, load(name), survive, now_unix_s=now_unix_s, most=most))
        except ScenarioError as error:
            is_argument = isinstance(error.args[0], Argument)
            if is_argument and error.path not in PER_CLUSTER_ARGUMENTS:
                raise
            errors[name] = error.problem if is_argument or error.path in (name, "survive") else str(error)
        except OSError as error:
            if error.filename is None:
                raise
            errors[name] = f"{error.filename}: {error.strerror}".removeprefix(f"{name}: ")
    members.sort(key=_severity, reverse=True)
    rows = [member.row for member in members]
    rows += [FleetClusterRow(cluster=name, error=error) for name, error in errors.items()]
    return Fleet(clusters=CLUSTERS.build(rows), members=tuple(members), errors=errors)


def _severity(member: FleetMember) -> tuple[Any, ...]:
    """Return a sort key that is larger for clusters in a worse state.

    A quorum that is already lost weighs most, then what stays down after the worst node failure, then all that goes
    down. The remaining terms break ties.
    """
    row, unsafe = member.row, member.survival.unsafe(ONE_NODE)
    return (
        member.survival.verdict.is_error,
        not row.safe,
        len(row.down_before),
        _count_permanently_down(member),
        member.down_count,
        row.nodes == 1,
        bool(unsafe),
        len(row.failing_before),
        weigh_failure(member.survival.judge.importance, unsafe[0].impacts) if unsafe else (),
        len(unsafe) / len(member.survival.nodes),
        row.pending or 0,
        len(row.blocked_nodes),
        -(row.room or 0),
    )


def _count_permanently_down(member: FleetMember) -> int:
    """Count what stays down after the worst node failure, ignoring unused Services."""
    survival = member.survival
    if len(survival.nodes) == 1:
        return member.down_count
    caused = max(
        (sum(outage.is_permanent for outage in damage.outages) for damage in survival.unsafe(ONE_NODE)), default=0
    )
    return caused + sum(row.service in survival.already_down for row in survival.failing_before.records())


def _analyse_cluster(
    name: str, case: Case, survive: Callable[..., Survival], *, now_unix_s: float, most: int
) -> FleetMember:
    """Run ``survive``, ``headroom`` and the drain check on one cluster, and return its entry in the fleet report.

    *now_unix_s* is used for the snapshot's age. *most* caps the number of simulated drains; 0 uses the default.
    """
    with step(SIMULATE, name):
        survival, owner_label_error = _survive_with_owners(case, survive)
        unsafe = survival.unsafe(ONE_NODE)
        owners = {owner for damage in unsafe for owner in survival.owners_of(damage.outages)}
        taken_s = None if case.cluster.taken_unix_s is None else taken_unix_s(case)
        row = FleetClusterRow(
            cluster=name,
            safe=survival.is_safe,
            nodes=len(survival.nodes),
            unsafe_nodes=survival.nodes if len(survival.nodes) == 1 else tuple(damage.label for damage in unsafe),
            unsafe_zones=tuple(damage.label for damage in survival.unsafe(ZONES)),
            unsafe_regions=tuple(damage.label for damage in survival.unsafe(REGIONS)),
            failing_services=tuple({outage.name: None for damage in unsafe for outage in damage.services}),
            failing_workloads=tuple({outage.name: None for damage in unsafe for outage in damage.workloads}),
            failing_before=tuple(row.service for row in survival.failing_before.records()),
            down_before=tuple(survival.down_before),
            owners=tuple(sorted({*owners, *(str(row.owner) for row in survival.failing_before.records())} - {""})),
            taken="" if taken_s is None else datetime.fromtimestamp(taken_s, UTC).strftime("%Y-%m-%dT%H:%M:%SZ"),
            age_s=None if taken_s is None else float(round(now_unix_s - taken_s)),
            score_percent=survival.score.percent,
            resilient_percent=survival.resilient_percent,
        )
        row = _with_drains(_with_headroom(row, case), case, most)
    down_count = len({*row.failing_before, *_worst_failure_outages(case, survival)})
    return FleetMember(row, replace(survival, scoring=None), down_count, owner_label_error, survival.score)


def _survive_with_owners(case: Case, survive: Callable[..., Survival]) -> tuple[Survival, str]:
    """Run *survive*. If no object has the owner label, run it without and also return that error."""
    try:
        return survive(case), ""
    except ScenarioError as error:
        if error.path != "owner_label":
            raise
        return survive(case, owner_label=""), error.problem


def _worst_failure_outages(case: Case, survival: Survival) -> list[str]:
    """List what the worst node failure takes down. In a single-node cluster that is everything."""
    if len(survival.nodes) != 1:
        return [outage.name for damage in survival.unsafe(ONE_NODE)[:1] for outage in damage.outages]
    services = (service.key for service in case.cluster.services if service.selector)
    names = (*services, *workloads_without_service(SimulationStart(case).state))
    return [name for name in names if is_in_namespace(name, survival.namespace)]


def _with_headroom(row: FleetClusterRow, case: Case) -> FleetClusterRow:
    """Return *row* with the cells on N-1 headroom."""
    answers = (room for room in headroom(case).main_rows if (room.counting, room.situation) == ("requests", "n-1"))
    if (room := next(answers, None)) is None:  # a single-node cluster
        return copy.replace(row, room=0, room_limited=False, room_limited_by="no node is left")
    row = copy.replace(row, room=room.fits, room_limited=room.limited, room_limited_by=str(room.binds))
    return copy.replace(row, room_lost=room.worst_loss, room_otherwise=room.other_fits, pending=room.pending)


def _with_drains(row: FleetClusterRow, case: Case, limit: int) -> FleetClusterRow:
    """Return *row* with the cells on blocked drains, simulating at most *limit* drains (0 for the default)."""
    start = SimulationStart(case)
    budget, nodes = WorkBudget(SWEEP_WORK), len(start.state.nodes)
    drains = find_blocked_drains(
        start, limit or budget.count_runs(estimate_work(start.state), nodes, decides_verdict=True)
    )
    blockers = [blocker for node_blockers in drains.blockers.values() for blocker in node_blockers]
    return copy.replace(
        row,
        blocked_nodes=tuple(drains.blockers),
        drain_blockers=tuple(dict.fromkeys(f"{blocker.pod} ({blocker.cause})" for blocker in blockers if blocker.pod)),
        drain_causes=tuple(dict.fromkeys(format_cause(blocker.cause) for blocker in blockers)),
        drains_not_played=drains.not_simulated,
        budgets_unknown=case.cluster.lacks("PodDisruptionBudget"),
    )
