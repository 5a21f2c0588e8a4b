"""Forecast the month in which growing workloads no longer fit, with all nodes up and at N-1.

Months are found by bisection, each as one change to today's cluster. If more pods happen to pack better than fewer, an
earlier month may be short too. Only the first limit is reported: behind a full quota, the month in which CPU runs out
is not searched.
"""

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

NOW, ONE_LESS = "now", "n-1"  # the same situations as in headroom
PERIODS_PER_MONTH = {"week": MONTH_DAYS / 7, "month": 1.0, "year": 1 / 12}
MOST_MONTHLY = 10  # faster growth would ask for far more pods than any cluster can hold
MOST_FACTOR = 1e6  # no workload has that many replicas, and --grow accepts at most nine digits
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
    """Compound replica growth of ``percent`` per ``period``.

    ``name`` selects a namespace or workload, as for ``--grow``.
    """

    percent: float
    period: str
    name: str = ""

    @property
    def monthly_log(self) -> float:
        """The natural logarithm of the monthly growth factor."""
        return math.log1p(self.percent / 100) * PERIODS_PER_MONTH[self.period]

    def grow(self, month: int, *, round_up: bool = False) -> str:
        """Format the total growth until *month* as a ``--grow`` value.

        It is rounded, so a year of ``10%/year`` is ``10%``. *round_up* gives a whole percentage.
        """
        percent = 100 * math.expm1(min(month * self.monthly_log, math.log(MOST_FACTOR)))
        if round_up:
            percent = math.ceil(round(percent, 4))
        amount = f"{percent:.4f}".rstrip("0").rstrip(".")
        return f"{self.name}={amount}%" if self.name else f"{amount}%"


@dataclass(frozen=True, slots=True, kw_only=True)
class Lack:
    """The number of Pending or rejected ``pods`` of one ``workload``, and what limits them."""

    workload: str
    pods: int
    limited_by: Reason | str


@dataclass(frozen=True, slots=True, kw_only=True)
class FirstShortage:
    """The first ``month`` in which pods do not fit (None if beyond the horizon), and the affected workloads, worst
    first.
    """

    month: int | None
    lacks: Sequence[Lack] = ()
    worst_loss: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Growth:
    """The first shortage in each situation within ``months``, when a number of ``workloads`` grow at ``rate``.

    ``waiting`` counts pods that are already Pending or rejected for reasons unrelated to growth, which are ignored.
    ``losses`` are the single-node failures checked for today's cluster, or None if it has only one node.
    ``node_autoscaler`` names the autoscaler that could add nodes, which is not simulated.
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
    staying: tuple[str, ...] = ()  # bare pods and pods pinned by a volume, which cannot be rescheduled

    @property
    def tables(self) -> Mapping[str, Table]:
        """The tables ``months`` and ``autoscaler_caps``, by name."""
        rows = (
            {
                "situation": situation,
                "month": shortage.month,
                "grow": self.rate.grow(self.months if shortage.month is None else shortage.month),
                "grow_before": self.rate.grow(shortage.month - 1) if shortage.month else "",
                "worst_loss": shortage.worst_loss,
                "workload": missing.workload,
                "pods": missing.pods,
                "limited_by": missing.limited_by,
            }
            for situation, shortage in self.shortages.items()
            for missing in shortage.lacks or [Lack(workload="", pods=0, limited_by="")]
        )
        return by_name(MONTHS.table(rows), self.caps)


def rate_of(text: str) -> Rate:
    """Parse a growth rate such as ``3%/month`` or ``shop=40%/year``. Raises ScenarioError if it is invalid."""
    where, match = Argument("growth", str(text)), _RATE.fullmatch(str(text).strip())
    if not match or match["period"] not in PERIODS_PER_MONTH or not float(match["percent"]):
        raise ScenarioError(where, "expected a growth above 0 such as 3%/month, 1%/week or shop=40%/year")
    rate = Rate(percent=float(match["percent"]), period=match["period"], name=match["name"] or "")
    if rate.monthly_log > math.log(MOST_MONTHLY):
        raise ScenarioError(where, f"that is more than {MOST_MONTHLY} times the replicas in a month; expected less")
    return rate


def growth_of(first: Revision, rate: Rate, horizon_days: int) -> Growth:
    """Forecast when the cluster in the revision *first* runs out of capacity at *rate*.

    Raises ScenarioError if the horizon is shorter than a month or the rate selects no workload.
    """
    months = int((horizon_days + 0.5) / MONTH_DAYS)  # the horizon was rounded to whole days
    if not months:
        raise ScenarioError(Argument("horizon_days"), "growth is counted in months; expected at least 31d")
    today, replicas = first.placed, _replicas(first, rate, 0)
    counted = {"/".join(key[1:]) for key in replicas} | _crowded_out(today)
    waiting = Counter(
        {missing.workload: missing.pods for missing in _waiting(today) if missing.workload not in counted}
    )
    caps = _caps(first, rate, months)
    growing = sum(map(bool, replicas.values()))
    # nothing changes once all are capped
    last_month = max(caps.columns["month"], default=0) if len(caps) == growing else months

    @cache
    def placed(month: int) -> Placed:
        return _grown(first, rate, month).placed if month else today

    @cache
    def shortage_with_all_nodes(month: int) -> FirstShortage:
        increases = (
            replace(missing, pods=missing.pods - waiting[missing.workload]) for missing in _waiting(placed(month))
        )
        return FirstShortage(month=month, lacks=_most_first(missing for missing in increases if missing.pods > 0))

    def is_short_at_n1(month: int) -> bool:
        return bool(shortage_with_all_nodes(month).lacks) or any(
            _after(placed(month), failed_nodes) for failed_nodes in _scheduling(placed(month))
        )

    stride = max(1, int(math.log(2) / rate.monthly_log))
    month = _first_month(lambda month: bool(shortage_with_all_nodes(month).lacks), last_month, stride)
    shortages = {NOW: FirstShortage(month=None) if month is None else shortage_with_all_nodes(month)}
    if _scheduling(today):
        month = _first_month(is_short_at_n1, last_month if month is None else month, stride)
        if month is None:
            shortages[ONE_LESS] = FirstShortage(month=None)
        else:
            shortages[ONE_LESS] = _worst_loss(placed(month), shortage_with_all_nodes(month))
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
    """Return the workloads with a pod that is Pending only because other pods have requested the capacity."""
    state, profile = placed.state, placed.framework.profile
    pods = [pod for pod in state.pending_pods() if not state.templates[state.pod_template[pod]].scheduling_gates]
    if not pods:
        return set()
    rules = tuple(name for name in filters_of(profile) if name != NodeResourcesFit.name)
    without_resources, names = Framework(state, replace(profile, filters=rules)), set[str]()
    for pod in pods:
        is_large_enough = (state.template_requests[state.pod_template[pod]] <= state.allocatable).all(axis=1)
        if (name := workload_of(state, pod)) not in names and (without_resources.feasible(pod) & is_large_enough).any():
            names.add(name)
    return names


def _staying(state: ClusterState, failures: Sequence[Nodes]) -> Iterator[str]:
    """Yield the keys of the pods that cannot be rescheduled in one of the node *failures*."""
    displaced = ((pod, nodes) for nodes in failures for pod in pods_on(state, nodes) if not belongs_to_node(state, pod))
    return (state.pod_key(pod) for pod, nodes in displaced if not is_reschedulable(state, pod, nodes))


def _first_month(is_short: Callable[[int], bool], last: int, stride: int) -> int | None:
    """Find by bisection a month up to *last* that *is_short* while the one before is not, or return None.

    The search advances *stride* months at a time, so that no month with far too many pods is simulated.
    """
    fitting = -1
    for month in (*range(0, last, stride), last):
        if is_short(month):
            return bisect_left(range(month), True, lo=fitting + 1, key=is_short)
        fitting = month
    return None


def _grown(first: Revision, rate: Rate, month: int) -> Revision:
    """Return the revision of *first* after growing at *rate* until *month*."""
    try:
        return first.edited(edits({"grow": rate.grow(month)}))
    except ScenarioError as error:
        if not isinstance(error.args[0], Argument):
            raise
        raise ScenarioError(Argument("growth"), *error.args[1:]) from None


def _replicas(first: Revision, rate: Rate, month: int) -> dict[Key, int]:
    """Return the desired replicas of each growing workload in *month*, without simulating a rollout."""
    pairs = zip(first.documents, _grown(first, rate, month).documents, strict=True)
    replicas: dict[Key, int] = {}
    for grown in (new for old, new in pairs if new is not old):
        metadata = grown.value["metadata"]
        replicas[grown.kind, metadata.get("namespace") or "default", metadata["name"]] = grown.value["spec"]["replicas"]
    return replicas


def _caps(first: Revision, rate: Rate, months: int) -> Table:
    """Build the table of workloads whose growth exceeds their HPA's maxReplicas within *months*, earliest first."""
    replicas = cache(lambda month: _replicas(first, rate, month))
    rows = []
    for key, max_replicas in {hpa.target: hpa.most for hpa in first.loaded.cluster.autoscalers}.items():
        if not (today := replicas(0).get(key)):
            continue
        # start early, because replicas are rounded
        estimate = max(0, int(math.log(max(max_replicas / today, 1)) / rate.monthly_log) - 1)
        month = next((month for month in range(estimate, months + 1) if replicas(month)[key] > max_replicas), None)
        if month is not None:
            rows.append(
                {"workload": "/".join(key[1:]), "replicas": today, "max_replicas": max_replicas, "month": month}
            )
    return AUTOSCALER_CAPS.table(sorted(rows, key=lambda row: (row["month"], row["workload"])))


def _losses(placed: Placed) -> NodeLosses | None:
    """Return the single-node failures that ``headroom`` checks, or None if there is only one node."""
    state, model = placed.state, placed.case.model
    webhooks = WebhookLosses(state, model, median_pod(state), placed.framework.profile)
    return next(iter(node_losses(state, model, webhooks)), None)


def _scheduling(placed: Placed) -> Sequence[Nodes]:
    """Return the single-node failures after which pods can still be scheduled."""
    failures = _losses(placed)
    return failures.scheduling if failures else ()


def _after(placed: Placed, failed_nodes: Nodes) -> list[Lack]:
    """Return the pods that are Pending after *failed_nodes* fail, by workload."""
    rescheduled = simulate_rescheduling(placed.state, failed_nodes, placed.framework.profile)
    names = [placed.state.nodes[node].name for node in failed_nodes]
    decisions = {decision.pod: decision for decision in rescheduled.pending}
    return [*_pending(rescheduled.state, decisions, decisions.__getitem__, failed_nodes=names)]


def _worst_loss(placed: Placed, with_all: FirstShortage) -> FirstShortage:
    """Return the shortage after the node failure that leaves the most pods Pending.

    If no failure leaves any, as when a quota rejects them instead, return *with_all*, the shortage with all nodes up.
    """
    state, profile, failures = placed.state, placed.framework.profile, _scheduling(placed)
    pending = for_each_loss(
        lambda failed_nodes: len(simulate_rescheduling(state, failed_nodes, profile).pending), failures
    )
    if not any(pending):
        return with_all
    failed_nodes = failures[pending.index(max(pending))]
    return replace(
        with_all, lacks=_most_first(_after(placed, failed_nodes)), worst_loss=state.nodes[failed_nodes[0]].name
    )


def _most_first(shortages: Iterable[Lack]) -> list[Lack]:
    return sorted(shortages, key=lambda missing: (-missing.pods, missing.workload))


def _waiting(placed: Placed) -> list[Lack]:
    """Return the Pending or rejected pods of each workload. A rejection takes precedence as the reason."""
    state = placed.state
    pods = state.pending_pods()
    shortages = {missing.workload: missing for missing in _pending(state, pods, placed.framework.decide)}
    denials = {event.name: event.denial for event in state.events if event.reason in NOT_CREATED}
    owners = {(owner.kind, owner.key): index for index, owner in enumerate(state.owners)}
    for row in placed.refused().rows():
        owner = state.owners[top_owner(state, owners[row["kind"], row["workload"]])]  # the Deployment, for a ReplicaSet
        name, denial = owner.key, denials.get(row["workload"])
        count = row["missing"] + (shortages[name].pods if name in shortages else 0)
        shortages[name] = Lack(workload=name, pods=count, limited_by=_refusal(denial) if denial else row["why"])
    return [*shortages.values()]


def _refusal(denial: Denial) -> str:
    quota = denial.exceeded_quota
    return f"quota {quota} ({', '.join(denial.resources)})" if quota else f"admission ({who_refuses(denial)})"


def _pending(
    state: ClusterState, pods: Iterable[int], decide: Callable[[int], Decision], *, failed_nodes: Sequence[str] = ()
) -> Iterator[Lack]:
    """Group the Pending *pods* by workload, with the reasons why the last pod of each fits on no surviving node."""
    by_workload: dict[str, list[int]] = {}
    for pod in pods:
        by_workload.setdefault(workload_of(state, pod), []).append(pod)
    for workload, workload_pods in by_workload.items():
        decision = decide(workload_pods[-1])
        rejections = (rejection for node, rejection in decision.blockers.items() if node not in failed_nodes)
        limits = limiting_reason((rejection.violations, 1) for rejection in rejections)
        yield Lack(
            workload=workload, pods=len(workload_pods), limited_by=limits or brief_text(pending_reason(decision))
        )
