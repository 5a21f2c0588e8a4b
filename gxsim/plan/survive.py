"""What survives: every single and double loss of nodes, and of each region, played through on the clock."""

import gc
import math
from collections import Counter
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import NDArray

from gxsim.dependencies.build import graph_of
from gxsim.dependencies.endpoints import since
from gxsim.dependencies.graph import SERVICE
from gxsim.dependencies.states import FAILS, STATES
from gxsim.dependencies.stores import store_names
from gxsim.errors import Argument, ScenarioError
from gxsim.loader.case import Case
from gxsim.loader.inputs import items_of
from gxsim.loader.node_shape import EXAMPLE
from gxsim.observe.answer import Answer
from gxsim.observe.health import FAILING, failing_table
from gxsim.observe.nodes import KINDS_OF_LOAD, capacity
from gxsim.observe.services import service_table
from gxsim.observe.table import Column, Table, TableSchema
from gxsim.observe.workloads import answering_by_owner
from gxsim.plan.majorities import without_majority_at_end
from gxsim.plan.quality import quorum_tolerance
from gxsim.plan.roles import back_earlier
from gxsim.state.usage import UsageCoverage, usage_coverage
from gxsim.study.arguments import no_label, seconds
from gxsim.study.beginning import Beginning, OneRun, beginning
from gxsim.study.case import Input, case_of
from gxsim.study.missing_kinds import has_preempted, with_missing_kinds
from gxsim.study.node_loss_headroom import MOST_LOSSES, losses
from gxsim.study.play import Loss, Start, node_stop, play
from gxsim.study.tables import RunTables
from gxsim.study.workers import cpu_count, in_workers
from gxsim.units import counted

AT_S, HORIZON_S = 60.0, 3600.0
RUNS_PER_WORKER = 16  # below so many runs a further worker takes longer to start than it saves
SURVIVAL = TableSchema(
    "survival",
    "What is left at the end after each loss: consensus groups without a majority, Services that never answer "
    "again or did not for a while, and which of them are back earlier if another pod is given their label; pods "
    "fewer than at the start (DaemonSets left out), of them Pending for want of room and waiting for a volume of a "
    "lost node, and all by their cause; the largest shares of any node that is left, and what is over the limit of "
    "a node",
    (
        Column("loss", str, "Kind of the loss: 1 node, 2 nodes, region"),
        Column("lost", str, "Names of the lost nodes, or of the region", "Lost"),
        Column("quorum_lost", str, "Consensus groups without a majority at the end", "Quorum"),
        Column("services_lost", int, "Services that fail at the end, by themselves or by their needs", "Services lost"),
        Column("services_interrupted", int, "Services that fail at any time"),
        Column("services_may_fail", int, "Further Services that may fail, by a dependency that is not certain"),
        Column("longest_outage_s", float, "The longest time for which a Service failed", "Outage"),
        Column("longest_outage_service", str, "Namespace and name of that Service"),
        Column("back_earlier", tuple, "Services that are back earlier if another pod is given their label"),
        Column("lost_webhooks", tuple, "Webhooks that refuse new pods at some time, as their Service has no endpoint"),
        Column("undetected_s", float, "The longest time for which dead endpoints still got traffic", "Undetected"),
        Column("pods_short", int, "Pods fewer than at the start, without those of DaemonSets", "Pods short"),
        Column("pods_pending", int, "Those of them for which no node fits", "Pending"),
        Column("pods_waiting", int, "Those of them that wait for a volume of a lost node"),
        Column("causes", str, "Pods that do not recover, by cause", "Blocked by"),
        Column("requests_percent", float, "Largest share of CPU or memory requested on a remaining node", "Requests"),
        Column("limits_percent", float, "The same of limits", "Limits"),
        Column("usage_percent", float, "The same of usage, as far as it is known; empty: unknown", "Usage"),
        Column("over", str, "What is more than a remaining node can give", "Over the limit"),
    ),
    given_by=("gxsim survive",),
)
FAILING_BY_LOSS = replace(
    FAILING,
    name="failing_by_loss",
    about="What fails or may fail after each loss, with its first cause",
    columns=(SURVIVAL["lost"], *FAILING.columns),
    given_by=("gxsim survive",),
)
KEPT_UP = ("Deployment", "ReplicaSet", "StatefulSet")  # whose lost pods are to be made anew elsewhere
REGION = "topology.kubernetes.io/region"
POD_RUNS = 1_000_000  # pods of all losses of one size together that are played unless asked for
FULL_PERCENT = 100.0


class Outcome(NamedTuple):
    """The *row* of one loss, the rows of what is *failing* after it, and whether any pod was preempted."""

    row: dict[str, Any]
    failing: list[dict[str, Any]]
    preempts: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class Survival(Answer):
    """``matrix``: one row per loss; ``asked`` of ``possible`` losses by their kind; ``warnings`` say what was not.

    ``groups`` are the consensus groups whose majority was looked at: those of the model, and stores known by image.
    ``usage`` says of how many pods the usage is known.
    """

    matrix: Table
    asked: Mapping[str, int]
    possible: Mapping[str, int]
    failing: Table = field(default_factory=lambda: FAILING_BY_LOSS.table(()))
    warnings: tuple[str, ...] = ()
    groups: tuple[str, ...] = ()
    beginning: Beginning | None = None
    usage: UsageCoverage = UsageCoverage()

    @property
    def runs_nothing(self) -> bool:
        """Whether no pod has a node before anything is lost."""
        return self.beginning is not None and self.beginning.pods == len(self.beginning.pending)

    @property
    def survived(self) -> int:
        """Losses after which every Service answers again, every group has its majority and no pod is short."""
        bad = ("quorum_lost", "services_lost", "pods_short")
        return sum(not any(row[name] for name in bad) for row in self.matrix.rows())


def survive(
    case: Input,
    *,
    sizes: int | Sequence[int] = (1, 2),
    label: str = "",
    horizon_s: float | str = HORIZON_S,
    duration_s: float | str | None = None,
    most: int = 0,
    jobs: int = 0,
    progress: Callable[[int, int], None] | None = None,
) -> Survival:
    """Lose nodes at 60 s, for *duration_s* or for ever, and look at what is left at *horizon_s*.

    *case* may be files of any kind; its own faults are left out. Durations are seconds, or texts such as ``6h``.
    Regions are the values of the node label *label*, else of the model's. Of more than *most* losses of a size those
    that cost most are run; 0: all but in very large clusters. *jobs* workers, 0: as many as pay. *progress* gets how
    many of how many are done. Raises ScenarioError where there is no node, or none with *label*.
    """
    until_s = seconds("horizon_s", horizon_s)
    lasting_s = None if duration_s is None else seconds("duration_s", duration_s)
    case, sizes = case_of(case), items_of(sizes)
    start = Start(case)
    state = start.state
    if not state.nodes:
        raise ScenarioError("survive", "the input has no node; add some, for example ", EXAMPLE)
    most = most or max(MOST_LOSSES, POD_RUNS // max(1, len(state.pod_names)))
    sets: dict[str, list[tuple[str, tuple[str, ...]]]] = {}
    for size in sizes:
        node_sets = [tuple(state.nodes[node].name for node in lost) for lost in losses(state, size, most)]
        sets[f"{size} node{'s' if size > 1 else ''}"] = [(", ".join(names), names) for names in node_sets]
    regions, warnings = _regions(case, label)
    if regions:
        sets["region"] = [(f"{name} ({len(nodes)})", nodes) for name, nodes in regions.items()]
    if len(state.nodes) == 1:
        warnings = (*warnings, "there is one node only: its loss is the loss of everything")
    runs = [(kind, name, nodes) for kind, named in sets.items() for name, nodes in named]
    rows, failing, preempts, graph = [], [], False, graph_of(state, case.model)
    outcomes = _play_losses(start, [nodes for *_, nodes in runs], until_s, lasting_s, jobs)
    for (kind, name, _), outcome in zip(runs, outcomes, strict=True):
        rows.append({"loss": kind, "lost": name, **outcome.row})
        failing += [{"lost": name, **row} for row in outcome.failing]
        preempts |= outcome.preempts
        if progress is not None:
            progress(len(rows), len(runs))
    one_run = OneRun(start.seed, "lose NODE") if failing else None
    possible = {f"{size} node{'s' if size > 1 else ''}": math.comb(len(state.nodes), size) for size in sizes}
    return Survival(
        matrix=SURVIVAL.table(rows),
        failing=FAILING_BY_LOSS.table(failing),
        asked={kind: len(named) for kind, named in sets.items()},
        possible=possible | {kind: len(named) for kind, named in sets.items() if kind == "region"},
        warnings=warnings,
        groups=(*quorum_tolerance(state, case.model), *store_names(state, case.model)),
        usage=usage_coverage(state, case.model.usage, case.model.host_usage),
        beginning=with_missing_kinds(
            replace(beginning(case, state).with_needs(graph, has_outage=bool(failing)), one_run=one_run),
            state,
            preempts=preempts,
            interrupts=True,
        ),
    )


def _play_losses(
    start: Start, node_sets: Sequence[tuple[str, ...]], horizon_s: float, duration_s: float | None, jobs: int
) -> Iterator[Outcome]:
    """What comes of losing each of *node_sets*, in their order, whichever worker plays it; each is played once."""
    distinct = dict.fromkeys(node_sets)
    workers = jobs or max(1, min(len(distinct) // RUNS_PER_WORKER, cpu_count()))
    played = in_workers(_outcome, [(nodes, horizon_s, duration_s) for nodes in distinct], workers, shared=(start,))
    outcomes: dict[tuple[str, ...], Outcome] = {}
    for nodes in node_sets:
        if nodes not in outcomes:
            outcomes[nodes] = next(played)
        yield outcomes[nodes]
    next(played, None)  # so that the workers know that all was asked for


def _regions(case: Case, label: str) -> tuple[dict[str, tuple[str, ...]], tuple[str, ...]]:
    """The nodes of each region, none where there are fewer than two, and what is to be said about that."""
    network = case.model.network
    key = label or (network.region_label if network is not None else REGION)
    regions: dict[str, tuple[str, ...]] = {}
    for node in case.cluster.nodes:
        if key in node.labels:
            regions[node.labels[key]] = (*regions.get(node.labels[key], ()), node.name)
    without = sum(key not in node.labels for node in case.cluster.nodes)
    if not regions and label:
        raise no_label(Argument("label"), label, case.cluster.nodes)
    if not regions:
        return {}, (f"no node has the label {key}: no region is lost; name another label",)
    if len(regions) == 1:
        return {}, (f"every node with the label {key} is in {next(iter(regions))}: no region is lost",)
    notes = (f"{counted(without, 'node')} without the label {key} stay in every loss of a region",) if without else ()
    return dict(sorted(regions.items())), notes


def _outcome(start: Start, nodes: tuple[str, ...], horizon_s: float, duration_s: float | None) -> Outcome:
    """What comes of the loss of *nodes*; of all tables of its run only what the columns need is worked out."""
    gc.collect(1)  # the future before this one, whose parts refer to one another
    loss = Loss(faults=(node_stop(nodes, AT_S, duration_s),), horizon_s=horizon_s)
    timeline, state = next(play(start, (), [loss])).timeline, start.state
    run = RunTables(start.case, timeline)
    # A Service that only gets ready in the first seconds counts as well.
    touched = [since(series, AT_S) for series in run.services if len(series.times_s) > 1 or series.undetected[0]]
    services, failing = list(service_table(touched, horizon_s).rows()), list(failing_table(run.health, AT_S).rows())
    out = [row["service"] for row in services if row["none_s"] > 0]
    lost = [state.node_index[node] for node in nodes]
    row = {
        "quorum_lost": ", ".join(without_majority_at_end(run.health, AT_S)),
        **_service_figures(failing),
        "back_earlier": tuple(
            back_earlier(state, out, state.pod_active & state.pod_ready & ~np.isin(state.pod_node, lost))
        ),
        "lost_webhooks": tuple(dict.fromkeys(webhook.name for webhook in state.cluster.webhooks_of(out))),
        "undetected_s": max((row["undetected_s"] for row in services), default=0.0),
        **_pod_figures(run),
        **_node_figures(run, np.delete(np.arange(len(state.nodes)), lost)),
    }
    return Outcome(row, failing, has_preempted(timeline))


def _service_figures(failing: Sequence[Mapping[str, Any]]) -> dict[str, Any]:
    """The columns that count Services among the rows of what is *failing*."""
    services = [row for row in failing if row["kind"] == SERVICE]
    out = [row for row in services if row["state"] == STATES[FAILS]]
    worst = max(out, key=lambda row: (row["failing_s"], row["by_itself"]), default=None)
    return {
        "services_lost": sum(row["to_s"] is None for row in out),
        "services_interrupted": len(out),
        "services_may_fail": len(services) - len(out),
        "longest_outage_s": worst["failing_s"] if worst else 0.0,
        "longest_outage_service": worst["object"] if worst else "",
    }


def _pod_figures(run: RunTables) -> dict[str, Any]:
    """The columns that count the pods that the loss took for good."""
    lasting = _by_cause(run["unrecovered"])
    workloads = zip(run.state.owners, *answering_by_owner(run.timeline), strict=True)
    return {
        "pods_short": sum(
            at_start - at_end
            for owner, at_start, at_end in workloads
            if at_start > at_end and owner.kind in KEPT_UP and not owner.deleted
        ),
        "pods_pending": lasting["nothing fits"],
        "pods_waiting": lasting["volume"] + lasting["volume zone"],
        "causes": ", ".join(f"{count} {cause}" for cause, count in lasting.most_common()),
    }


def _by_cause(missing: Table) -> Counter[str]:
    """Pods that the loss took for good, by what holds them; a DaemonSet's stay with their node."""
    lasting: Counter[str] = Counter()
    for row in missing.rows():
        if row["kind"] in KEPT_UP and row["since_s"] >= AT_S:  # what was Pending before is no effect of the loss
            lasting[row["cause"]] += row["pods"]
    return lasting


def _node_figures(run: RunTables, rest: NDArray[np.intp]) -> dict[str, Any]:
    """The largest shares of the nodes in the rows *rest* at the end, and what is more than one of them can give.

    That is ``limits of cpu on srv1 (119%)``, the worst node for each.
    """
    figures, over = dict[str, Any](), []
    for load in KINDS_OF_LOAD:
        nodes = rest[run.load.has_usage[-1, rest]] if load == "usage" else rest
        amounts, offered = run.load.loads[load][-1, nodes, :2], capacity(run.state)[nodes, :2]
        percent = np.divide(100.0 * amounts, offered, out=np.zeros(amounts.shape), where=offered != 0)
        figures[f"{load}_percent"] = float(percent.max()) if len(nodes) else None if load == "usage" else 0.0
        for resource, shares in zip(("cpu", "memory"), percent.T, strict=True):
            if (worst := shares.max(initial=0.0)) > FULL_PERCENT:
                name = max(run.state.nodes[node].name for node in nodes[shares == worst])
                over.append(f"{load} of {resource} on {name} ({worst:.0f}%)")
    return figures | {"over": ", ".join(over)}
