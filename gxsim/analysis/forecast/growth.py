"""In which month growing workloads find no room: with all nodes, and after the worst loss of one."""

import math
import re
from bisect import bisect_left
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache

import numpy as np

from gxsim.analysis.core.parallel import Nodes, for_each_loss
from gxsim.analysis.core.reschedule import (
    belongs_to_node,
    is_reschedulable,
    pending_reason,
    pods_on,
    simulate_rescheduling,
)
from gxsim.analysis.core.result import by_name
from gxsim.analysis.edits.edited import Key
from gxsim.analysis.edits.edits import edits
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.headroom.failure_cases import NodeLosses, node_losses
from gxsim.analysis.headroom.requested_increment import median_pod
from gxsim.analysis.placement.place import Placed
from gxsim.analysis.placement.unschedulable import limiting_reason, who_refuses
from gxsim.analysis.placement.webhook_losses import WebhookLosses
from gxsim.errors import Argument, ScenarioError
from gxsim.kube.scheduler import Decision, Framework
from gxsim.kube.scheduler.plugins.node_resources_fit import NodeResourcesFit
from gxsim.kube.scheduler.registry import filters_of
from gxsim.kube.state import ClusterState, top_owner, workload_of
from gxsim.kube.state.columns import NOT_CREATED
from gxsim.loader.objects.node_autoscalers import autoscaler_of
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.denial import Denial
from gxsim.simulation.reasons import Reason, brief_text
from gxsim.simulation.storage.drivers import MONTH_DAYS

NOW, ONE_LESS = "now", "n-1"  # as the situations of headroom
PERIODS_PER_MONTH = {"week": MONTH_DAYS / 7, "month": 1.0, "year": 1 / 12}
MOST_MONTHLY = 10  # times as many replicas; a month of more would ask for far more pods than any cluster takes
MOST_FACTOR = 1e6  # no workload has so many replicas, and --grow takes no percentage of ten digits
_RATE = re.compile(r"(?:(?P<name>[^=]+?) ?= ?)?\+?(?P<percent>\d{1,9}(?:\.\d{1,9})?) ?% ?/ ?(?P<period>\w+)")

GIVEN_BY = ("gxsim forecast",)
MONTHS = TableSchema(
    "months",
    "With --growth: the first month in which pods are Pending or rejected, with a row per workload; "
    "a row without a workload means that all pods fit within the horizon",
    (
        Column("situation", str, "now (with all nodes) or n-1 (after the worst node failure, if one applies)"),
        Column("month", int, "Months from today, which is 0; empty: not within the horizon"),
        Column("grow", str, "Growth until that month, else until the horizon, as --grow of whatif takes it"),
        Column("grow_before", str, "The same until the month before; empty: there is none"),
        Column(
            "worst_loss", str, "Node whose failure leaves most pods Pending; empty: they do not fit with all nodes up"
        ),
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("pods", int, "Its pods that are Pending or rejected", "Pods"),
        Column(
            "limited_by",
            str,
            "The scheduler's reasons with their numbers of nodes, or what rejects the pods",
            "Limited by",
        ),
    ),
    GIVEN_BY,
)
AUTOSCALER_CAPS = TableSchema(
    "autoscaler_caps",
    "With --growth: workloads whose HorizontalPodAutoscaler ends their growth within the horizon",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("replicas", int, "Its replicas today", "Replicas"),
        Column("max_replicas", int, "maxReplicas of its HPA", "maxReplicas"),
        Column("month", int, "First month in which growth asks for more"),
    ),
    GIVEN_BY,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class Rate:
    """So many ``percent`` more replicas in each ``period``; ``name`` is a namespace or a workload, as for --grow."""

    percent: float
    period: str
    name: str = ""

    @property
    def monthly_log(self) -> float:
        """The natural logarithm of the factor of one month."""
        return math.log1p(self.percent / 100) * PERIODS_PER_MONTH[self.period]

    def grow(self, month: int) -> str:
        """The growth until *month* as ``--grow`` takes it; rounded, so that a year of ``10%/year`` is ``10%``."""
        percent = 100 * math.expm1(min(month * self.monthly_log, math.log(MOST_FACTOR)))
        return f"{self.name}{'=' * bool(self.name)}{f'{percent:.4f}'.rstrip('0').rstrip('.')}%"


@dataclass(frozen=True, slots=True, kw_only=True)
class Lack:
    """So many ``pods`` of ``workload`` are Pending or refused; ``limited_by`` as in the table ``months``."""

    workload: str
    pods: int
    limited_by: Reason | str


@dataclass(frozen=True, slots=True, kw_only=True)
class FirstShortage:
    """The first ``month`` with ``lacks``, most pods first; None: not within the horizon."""

    month: int | None
    lacks: Sequence[Lack] = ()
    worst_loss: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Growth:
    """The ``shortages`` by situation within so many ``months``, where so many ``workloads`` grow at ``rate``.

    ``waiting`` pods are Pending or refused today and do not count: they neither grow nor lack room that others have
    taken. ``losses`` are those looked at today, of ``nodes``; None where there is one node only. ``node_autoscaler``
    names what would add nodes, which is not played.
    """

    rate: Rate
    months: int
    workloads: int
    shortages: Mapping[str, FirstShortage]
    caps: Table
    waiting: int
    nodes: int
    losses: NodeLosses | None
    node_autoscaler: str
    staying: tuple[str, ...] = ()  # pods that no other node takes, for want of a controller or for their volume

    @property
    def tables(self) -> Mapping[str, Table]:
        """``months`` and ``autoscaler_caps``."""
        rows = (
            {
                "situation": situation,
                "month": shortage.month,
                "grow": self.rate.grow(self.months if shortage.month is None else shortage.month),
                "grow_before": self.rate.grow(shortage.month - 1) if shortage.month else "",
                "worst_loss": shortage.worst_loss,
                "workload": lack.workload,
                "pods": lack.pods,
                "limited_by": lack.limited_by,
            }
            for situation, shortage in self.shortages.items()
            for lack in shortage.lacks or [Lack(workload="", pods=0, limited_by="")]
        )
        return by_name(MONTHS.table(rows), self.caps)


def rate_of(text: str) -> Rate:
    """The Rate that ``3%/month`` or ``shop=40%/year`` means; raises ScenarioError."""
    where, match = Argument("growth", str(text)), _RATE.fullmatch(str(text).strip())
    if not match or match["period"] not in PERIODS_PER_MONTH or not float(match["percent"]):
        raise ScenarioError(where, "expected a growth above 0 such as 3%/month, 1%/week or shop=40%/year")
    rate = Rate(percent=float(match["percent"]), period=match["period"], name=match["name"] or "")
    if rate.monthly_log > math.log(MOST_MONTHLY):
        raise ScenarioError(where, f"that is more than {MOST_MONTHLY} times the replicas in a month; expected less")
    return rate


def growth_of(first: Revision, rate: Rate, horizon_days: int) -> Growth:
    """When the cluster *first* lacks room at *rate*. A month is one ``--grow`` of today's cluster, and few are played.

    Raises ScenarioError.
    """
    months = int((horizon_days + 0.5) / MONTH_DAYS)  # a horizon is rounded to days
    if not months:
        raise ScenarioError(Argument("horizon_days"), "growth is counted in months; expected at least 31d")
    today, replicas = first.placed, _replicas(first, rate, 0)
    counted = {"/".join(key[1:]) for key in replicas} | _crowded_out(today)
    waiting = Counter({lack.workload: lack.pods for lack in _waiting(today) if lack.workload not in counted})
    caps = _caps(first, rate, months)
    growing = sum(map(bool, replicas.values()))
    last = max(caps.columns["month"], default=0) if len(caps) == growing else months  # nothing changes after it

    @cache
    def placed(month: int) -> Placed:
        return _grown(first, rate, month).placed if month else today

    @cache
    def with_all(month: int) -> FirstShortage:
        more = (replace(lack, pods=lack.pods - waiting[lack.workload]) for lack in _waiting(placed(month)))
        return FirstShortage(month=month, lacks=_most_first(lack for lack in more if lack.pods > 0))

    def lacks_with_one_less(month: int) -> bool:
        return bool(with_all(month).lacks) or any(_after(placed(month), lost) for lost in _scheduling(placed(month)))

    stride = max(1, int(math.log(2) / rate.monthly_log))
    month = _first_month(lambda month: bool(with_all(month).lacks), last, stride)
    shortages = {NOW: FirstShortage(month=None) if month is None else with_all(month)}
    if _scheduling(today):
        month = _first_month(lacks_with_one_less, last if month is None else month, stride)
        shortages[ONE_LESS] = (
            FirstShortage(month=None) if month is None else _worst_loss(placed(month), with_all(month))
        )
    return Growth(
        rate=rate,
        months=months,
        workloads=growing,
        shortages=shortages,
        caps=caps,
        waiting=waiting.total(),
        nodes=int(np.count_nonzero(today.state.node_exists)),
        losses=_losses(today),
        node_autoscaler=autoscaler_of(today.state.cluster),
        staying=tuple(sorted(_staying(today.state, _scheduling(today)))),
    )


def _crowded_out(placed: Placed) -> set[str]:
    """The workloads with a Pending pod that some node would take, but for what other pods request there."""
    state, profile = placed.state, placed.framework.profile
    pods = [pod for pod in state.pending_pods() if not state.templates[state.pod_template[pod]].scheduling_gates]
    if not pods:
        return set()
    rules = tuple(name for name in filters_of(profile) if name != NodeResourcesFit.name)
    with_room, names = Framework(state, replace(profile, filters=rules)), set[str]()
    for pod in pods:
        is_large_enough = (state.template_requests[state.pod_template[pod]] <= state.allocatable).all(axis=1)
        if (name := workload_of(state, pod)) not in names and (with_room.feasible(pod) & is_large_enough).any():
            names.add(name)
    return names


def _staying(state: ClusterState, losses: Sequence[Nodes]) -> Iterator[str]:
    lost = ((pod, nodes) for nodes in losses for pod in pods_on(state, nodes) if not belongs_to_node(state, pod))
    return (state.pod_key(pod) for pod, nodes in lost if not is_reschedulable(state, pod, nodes))


def _first_month(lacks: Callable[[int], bool], last: int, stride: int) -> int | None:
    """A month up to *last* that *lacks* room while the one before does not, by bisection.

    It looks ahead by *stride* months at a time, so that no month is played with far more pods than fit.
    """
    fitting = -1
    for month in (*range(0, last, stride), last):
        if lacks(month):
            return bisect_left(range(month), True, lo=fitting + 1, key=lacks)
        fitting = month
    return None


def _grown(first: Revision, rate: Rate, month: int) -> Revision:
    try:
        return first.edited(edits({"grow": rate.grow(month)}))
    except ScenarioError as error:
        if not isinstance(error.args[0], Argument):
            raise
        raise ScenarioError(Argument("growth"), *error.args[1:]) from None


def _replicas(first: Revision, rate: Rate, month: int) -> dict[Key, int]:
    """The replicas that growth asks for in *month*, of the workloads that grow; nothing is rolled out for that."""
    pairs = zip(first.documents, _grown(first, rate, month).documents, strict=True)
    replicas: dict[Key, int] = {}
    for grown in (new for old, new in pairs if new is not old):
        metadata = grown.value["metadata"]
        replicas[grown.kind, metadata.get("namespace") or "default", metadata["name"]] = grown.value["spec"]["replicas"]
    return replicas


def _caps(first: Revision, rate: Rate, months: int) -> Table:
    """The workloads for which growth asks more than their autoscalers allow within *months*, the soonest first."""
    replicas = cache(lambda month: _replicas(first, rate, month))
    rows = []
    for key, most in {one.target: one.most for one in first.loaded.cluster.autoscalers}.items():
        if not (today := replicas(0).get(key)):
            continue
        estimate = max(0, int(math.log(max(most / today, 1)) / rate.monthly_log) - 1)  # early, as growth is rounded
        month = next((month for month in range(estimate, months + 1) if replicas(month)[key] > most), None)
        if month is not None:
            rows.append({"workload": "/".join(key[1:]), "replicas": today, "max_replicas": most, "month": month})
    return AUTOSCALER_CAPS.table(sorted(rows, key=lambda row: (row["month"], row["workload"])))


def _losses(placed: Placed) -> NodeLosses | None:
    """The losses of one node that ``headroom`` looks at."""
    state, model = placed.state, placed.case.model
    webhooks = WebhookLosses(state, model, median_pod(state), placed.framework.profile)
    return next(iter(node_losses(state, model, webhooks)), None)


def _scheduling(placed: Placed) -> Sequence[Nodes]:
    losses = _losses(placed)
    return losses.scheduling if losses else ()


def _after(placed: Placed, lost: Nodes) -> list[Lack]:
    """The pods for which no node fits once the nodes *lost* are gone."""
    loss = simulate_rescheduling(placed.state, lost, placed.framework.profile)
    names = [placed.state.nodes[node].name for node in lost]
    decisions = {decision.pod: decision for decision in loss.pending}
    return [*_pending(loss.state, decisions, decisions.__getitem__, lost=names)]


def _worst_loss(placed: Placed, with_all: FirstShortage) -> FirstShortage:
    """The loss that leaves most pods Pending; *with_all* where none leaves any, as when a quota refuses them."""
    state, profile, losses = placed.state, placed.framework.profile, _scheduling(placed)
    pending = for_each_loss(lambda lost: len(simulate_rescheduling(state, lost, profile).pending), losses)
    if not any(pending):
        return with_all
    lost = losses[pending.index(max(pending))]
    return replace(with_all, lacks=_most_first(_after(placed, lost)), worst_loss=state.nodes[lost[0]].name)


def _most_first(lacks: Iterable[Lack]) -> list[Lack]:
    return sorted(lacks, key=lambda lack: (-lack.pods, lack.workload))


def _waiting(placed: Placed) -> list[Lack]:
    """One Lack for each workload with pods that are Pending or refused; a refusal is named first."""
    state = placed.state
    pods = state.pending_pods()
    lacks = {lack.workload: lack for lack in _pending(state, pods, placed.framework.decide)}
    denials = {event.name: event.denial for event in state.events if event.reason in NOT_CREATED}
    owners = {(owner.kind, owner.key): index for index, owner in enumerate(state.owners)}
    for row in placed.refused().rows():
        owner = state.owners[top_owner(state, owners[row["kind"], row["workload"]])]  # of a ReplicaSet its Deployment
        name, denial = owner.key, denials.get(row["workload"])
        count = row["missing"] + (lacks[name].pods if name in lacks else 0)
        lacks[name] = Lack(workload=name, pods=count, limited_by=_refusal(denial) if denial else row["why"])
    return [*lacks.values()]


def _refusal(denial: Denial) -> str:
    quota = denial.exceeded_quota
    return f"quota {quota} ({', '.join(denial.resources)})" if quota else f"admission ({who_refuses(denial)})"


def _pending(
    state: ClusterState, pods: Iterable[int], decide: Callable[[int], Decision], *, lost: Sequence[str] = ()
) -> Iterator[Lack]:
    """*pods* by workload, with the reasons against the last of each on the nodes that are not *lost*."""
    by_workload: dict[str, list[int]] = {}
    for pod in pods:
        by_workload.setdefault(workload_of(state, pod), []).append(pod)
    for workload, own in by_workload.items():
        decision = decide(own[-1])
        refusals = (refusal for node, refusal in decision.blockers.items() if node not in lost)
        limits = limiting_reason((refusal.violations, 1) for refusal in refusals)
        yield Lack(workload=workload, pods=len(own), limited_by=limits or brief_text(pending_reason(decision)))
