"""Find the outcomes of a run that depend on the order in which pods reach the scheduler.

Controllers create replacement pods concurrently, and the scheduler takes each one as it arrives. When capacity is
scarce, that order decides which pods stay Pending and which are preempted. Such a run is repeated with other seeds.

``try_orders`` repeats a simulated run as often as ``OrderSearch`` decides, and ``choose_worst_order`` in
``analysis/failures/targets/scheduling_orders.py`` picks the order that an answer describes.
"""

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from enum import StrEnum
from functools import cached_property, partial
from typing import TYPE_CHECKING, Annotated, Literal, NamedTuple

import numpy as np

from gxsim.analysis.base.runs.order_search import MIN_RUNS, OrderSearch, count_shared_orders
from gxsim.analysis.base.runs.parallel import Nodes, map_runs
from gxsim.analysis.base.runs.preemption import Preemptor, find_service_preemptors
from gxsim.analysis.base.runs.work_budget import ORDERS_WORK, WorkBudget, count_work
from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.failures.outage.competition import Competition
from gxsim.analysis.fit.orders import can_strand_pod
from gxsim.kube.state import PENDING, PHASE_PENDING, pod_workload_key, pod_workload_kind
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.notes import Note
from gxsim.model.base.object_ref import CLUSTER, ObjectRef
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.model.k8s.names import is_in_namespace, split_key
from gxsim.simulation.dependencies.graph import NODE, SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import OutageKind, find_outages
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams
lazy from gxsim.analysis.base.runs.runner import create_simulation

if TYPE_CHECKING:
    from gxsim.analysis.base.runs.runner import SimulationStart


class Outcome(StrEnum):
    """An outcome that can differ between runs. Only counts of Pending pods have values above 1."""

    GOES_DOWN = "goes down"  # a Service, a workload without one, or a quorum
    STAYS_DOWN = "stays down"
    DOWN_UNTIL_REPAIR = "is down until repair"
    DRAINED = "is drained"  # a node
    BLOCKED = "has a blocked drain"  # the cluster, whichever node it is
    PENDING = "Pending pods"  # of a workload, at the end
    PENDING_BEFORE_REPAIR = "Pending pods before repair"


SERVICE_OUTCOMES = (Outcome.GOES_DOWN, Outcome.STAYS_DOWN, Outcome.DOWN_UNTIL_REPAIR)
DRAIN_OUTCOMES = (Outcome.DRAINED, Outcome.BLOCKED)
POD_OUTCOMES = (Outcome.PENDING, Outcome.PENDING_BEFORE_REPAIR)


class RaceRow(Row, frozen=True):
    """Outcomes that differ between runs, because pods compete for capacity and reach the scheduler in any order."""

    object: Annotated[str, "Name of the Service, workload, consensus group or node, or cluster", "Object"]
    outcome: Annotated[Outcome, f"One of: {', '.join(Outcome)}", "Outcome"]
    value: Annotated[int, "Its value in the run that the other tables describe: 0 or 1, or a number of pods"]
    min: Annotated[int, "Minimum over all runs", "Min"]
    max: Annotated[int, "Maximum over all runs", "Max"]
    runs_affected: Annotated[int, "Runs in which the value is above 0", "Runs affected"]
    runs: Annotated[int, "Runs that were compared", "Runs"]
    preempted_by: Annotated[
        Preemptor | Literal[""], "The workload that preempts the pods of the Service in some run; may be empty"
    ]
    kind: Annotated[str, "Kind of the object"]


RACES = TableSchema.of(
    RaceRow, "races", given_by=("gxsim drain", "gxsim drain --all", "gxsim lose", "gxsim whatif", "gxsim run")
)


class PendingAtEndRow(Row, frozen=True):
    """Workloads with pods that are not scheduled when the simulation ends."""

    workload: Annotated[str, "Namespace and name of the workload", "Workload"]
    pods: Annotated[int, "Number of such pods", "Pods"]


PENDING_AT_END = TableSchema.of(PendingAtEndRow, "pending_at_end", given_by=("gxsim drain", "gxsim lose"))

JUDGED_OUTAGES = (OutageKind.SERVICE, OutageKind.WORKLOAD, OutageKind.QUORUM)

Outcomes = Counter[tuple[Outcome, ObjectRef]]


class OrderShare(NamedTuple):
    """An outcome occurs in *affected* of the scheduling *orders* that were tried."""

    affected: int
    orders: int


@dataclass(frozen=True, slots=True)
class OrderRuns:
    """The *outcomes* of one disturbance by order of pods. They are empty if one run suffices.

    The answer describes the order *shown*. *notes* say if the budget ended the search.
    """

    outcomes: Mapping[int, Outcomes] = field(default_factory=dict)
    shown: int = 0
    preemptors: Mapping[str, Preemptor] = field(default_factory=dict)
    notes: tuple[Note, ...] = ()

    @property
    def races(self) -> Table[RaceRow]:
        """The table of the outcomes that differ between the orders, Services and the most frequent first."""
        runs, rows = self.outcomes.values(), []
        affected = Counter(key for run in runs for key in run)
        for key in sorted(affected, key=lambda key: (list(Outcome).index(key[0]), -affected[key], str(key[1]))):
            (outcome, subject), values = key, [run[key] for run in runs]
            if min(values) < max(values):
                rows.append(
                    RaceRow(
                        object=str(subject),
                        outcome=outcome,
                        value=self.outcomes[self.shown][key],
                        min=min(values),
                        max=max(values),
                        runs_affected=affected[key],
                        runs=len(runs),
                        preempted_by=self.preemptors.get(str(subject), "") if outcome in SERVICE_OUTCOMES else "",
                        kind=subject.kind,
                    )
                )
        return RACES.build(rows)


_skipped_searches: ContextVar[list[SimulationStart] | None] = ContextVar("skipped_searches", default=None)


@contextmanager
def in_one_order() -> Iterator[list[SimulationStart]]:
    """Make ``try_orders`` keep to the first order within the block. Yield the list of the runs that need others.

    If there are any, an answer from the block is a draft, which nothing may remember as the answer to its question.
    """
    skipped: list[SimulationStart] = []
    token = _skipped_searches.set(skipped)
    try:
        yield skipped
    finally:
        _skipped_searches.reset(token)


def needs_simulated_orders(start: SimulationStart, unavailable: Sequence[Nodes], stranded: Collection[str]) -> bool:
    """Return False in the trial of a fix if rescheduling alone shows that no other order strands a further workload.

    Each set of nodes in *unavailable* fails or is drained by itself. The first order has *stranded* these workloads.
    """
    if not (start.case.is_trial and unavailable):
        return True
    orders = count_shared_orders(len(unavailable))
    can_strand = partial(can_strand_pod, start.state, start.case.profile, orders=orders, stranded=stranded)
    with closing(map_runs(can_strand, unavailable)) as results:
        return any(results)


def try_orders(
    start: SimulationStart,
    timeline: Timeline,
    rerun: Callable[[SimulationStart], Timeline],
    *,
    from_s: float,
    repair_s: float | None = None,
    draining: Collection[str] = (),
    unavailable: Sequence[Nodes] = (),
    only_with_preemption: bool = False,
    budget: WorkBudget | None = None,
    decides_verdict: bool = True,
    trusts_agreement: bool = False,
) -> OrderRuns:
    """Repeat the run *timeline*, which began at *start* and is disturbed from *from_s* on, in other orders of pods.

    *rerun* simulates the same disturbance from another start. It is sent to workers, so it must not hold a run.
    *repair_s* is when a temporary failure ends.
    *draining* names the nodes that are meant to be drained.
    *unavailable* are the sets of nodes that fail or are drained, for ``needs_simulated_orders``.
    *only_with_preemption* skips the search if no pod can be preempted. Order then decides how long a Service is down,
    but not whether it goes down.

    Repeats are charged to *budget*. Pass ``decides_verdict=False`` if the verdict is an error already. For
    *trusts_agreement*, see ``OrderSearch``.
    """
    first_order, competition = start.case.pod_order, Competition(start, timeline, from_s)
    if (only_with_preemption and not competition.can_preempt) or competition.has_ample_room:
        return OrderRuns(shown=first_order)
    stranded = set(map(str, _pending_workloads(timeline, timeline.horizon_s)))
    if not needs_simulated_orders(start, unavailable, stranded):
        return OrderRuns(shown=first_order)
    if (skipped := _skipped_searches.get()) is not None:
        skipped.append(start)
        return OrderRuns(shown=first_order)

    budget, run_work = budget or WorkBudget(ORDERS_WORK), count_work(timeline)
    search = OrderSearch(budget, run_work, decides_verdict=decides_verdict, trusts_agreement=trusts_agreement)
    meter = _OrderMeter(start, rerun, timeline.horizon_s, from_s, repair_s, draining)
    outcomes: dict[int, Outcomes] = {}
    preemptors: dict[str, Preemptor] = {}

    def record(order: int, measured: _MeasuredOrder) -> None:
        outcomes[order] = measured.outcomes
        search.record(frozenset(measured.outcomes.items()), is_tight=measured.is_tight)
        meter.was_tight = search.is_tight
        preemptors.update(measured.preemptors | preemptors)

    record(first_order, meter.measure(timeline, competition))
    orders = range(first_order + 1, first_order + search.max_runs)
    sure_work = run_work * min(len(orders), MIN_RUNS - 1)
    with step(SIMULATE, "scheduling orders"), closing(map_runs(meter.run_order, orders, sure_work)) as others:
        for offset in search:
            record(first_order + offset, next(others))
    return OrderRuns(outcomes, first_order, preemptors, tuple(search.list_notes()))


class _MeasuredOrder(NamedTuple):
    outcomes: Outcomes
    is_tight: bool
    preemptors: dict[str, Preemptor]


@dataclass
class _OrderMeter:
    """Measures the runs of one disturbance. The fields are those of ``try_orders``."""

    start: SimulationStart
    rerun: Callable[[SimulationStart], Timeline]
    horizon_s: float
    from_s: float
    repair_s: float | None
    draining: Collection[str]
    was_tight: bool = False  # the search needs only one tight order, so later ones are not examined

    def __getstate__(self) -> dict[str, object]:
        return {name: value for name, value in vars(self).items() if name != "baseline"}  # a worker simulates its own

    @cached_property
    def baseline(self) -> Health:
        simulation = create_simulation(self.start, self.start.copy_state_for(()), Streams(self.start.seed), ())
        with closing(simulation):
            return Health(simulation.run(self.horizon_s), self.start.case.model)

    def run_order(self, order: int) -> _MeasuredOrder:
        other = self.start.in_order(order)
        run = self.rerun(other)
        return self.measure(run, Competition(other, run, self.from_s))

    def measure(self, run: Timeline, competition: Competition) -> _MeasuredOrder:
        health = Health(run, self.start.case.model)
        outcomes = Counter(_list_outcomes(health, lambda: self.baseline, self.from_s, self.repair_s, self.draining))
        is_tight = self.was_tight or competition.is_tight
        down = [str(ref) for outcome, ref in outcomes if outcome is Outcome.GOES_DOWN and ref.kind == SERVICE]
        return _MeasuredOrder(outcomes, is_tight, find_service_preemptors(health, down))


def find_outage_share(races: Table[RaceRow], names: Collection[str], *, is_permanent: bool) -> OrderShare | None:
    """Return how often one of *names* has the outage of the run that is shown; None if every order has it."""
    if is_permanent:
        return _find_share(races, names, Outcome.STAYS_DOWN)
    return _find_share(races, names, Outcome.DOWN_UNTIL_REPAIR) or _find_share(races, names, Outcome.GOES_DOWN)


def find_pending_share(races: Table[RaceRow], names: Collection[str]) -> OrderShare | None:
    """Return how often one of *names* has Pending pods, as in the run that is shown; None if every order has some."""
    return _find_share(races, names, Outcome.PENDING) or _find_share(races, names, Outcome.PENDING_BEFORE_REPAIR)


def _find_share(races: Table[RaceRow], names: Collection[str], outcome: Outcome) -> OrderShare | None:
    for race in races.records():
        if race.outcome == outcome and race.object in names and race.value and not race.min:
            return OrderShare(race.runs_affected, race.runs)
    return None


def find_blocked_share(races: Table[RaceRow]) -> OrderShare | None:
    """Return how often a drain is blocked, as in the run that is shown; None if one is in every order."""
    return _find_share(races, [str(CLUSTER)], Outcome.BLOCKED)


def pending_at_end_table(timeline: Timeline) -> Table[PendingAtEndRow]:
    """Build the ``pending_at_end`` table of a run."""
    counts = Counter(map(str, _pending_workloads(timeline, timeline.horizon_s)))
    return PENDING_AT_END.build(PendingAtEndRow(workload=name, pods=pods) for name, pods in sorted(counts.items()))


def combine_races(steps: Sequence[Table[RaceRow]]) -> Table[RaceRow]:
    """Merge the ``races`` tables of consecutive changes. Only the last one says what stays down or Pending."""
    passing = (Outcome.GOES_DOWN, *DRAIN_OUTCOMES)
    races = [race for step in steps for race in step.records() if step is steps[-1] or race.outcome in passing]
    return RACES.build(sorted(races, key=lambda race: list(Outcome).index(race.outcome)))


def races_in_namespace(races: Table[RaceRow], namespace: str) -> Table[RaceRow]:
    """Keep the rows of *races* about drains and about objects in *namespace*; all rows if it is empty."""
    return races.keep(lambda race: race.outcome in DRAIN_OUTCOMES or is_in_namespace(race.object, namespace))


def race_objects(races: Table[RaceRow], *outcomes: Outcome) -> list[str]:
    """Return the names of the objects for which one of *outcomes* differs between runs."""
    return list(dict.fromkeys(race.object for race in races.records() if race.outcome in outcomes))


def races_verdict(races: Table[RaceRow]) -> Verdict:
    """Return AT_RISK if a Service goes down in some runs, and WARNING if anything else differs between them."""
    services = race_objects(races, *SERVICE_OUTCOMES)
    return derive_verdict(is_at_risk=bool(services), has_warnings=len(races) > 0)


def _list_outcomes(
    health: Health, baseline: Callable[[], Health], from_s: float, repair_s: float | None, draining: Collection[str]
) -> Iterator[tuple[Outcome, ObjectRef]]:
    """Yield each outcome of one run with its object, and Pending pods once per pod."""
    timeline = health.timeline
    for outage in find_outages(health, baseline, from_s=from_s):
        if outage.kind not in JUDGED_OUTAGES:
            continue
        subject = ObjectRef(*outage.vertex)
        yield Outcome.GOES_DOWN, subject
        if outage.is_permanent:
            yield Outcome.STAYS_DOWN, subject
        if repair_s is not None and any(part.from_s < repair_s <= part.to_s for part in outage.intervals):
            yield Outcome.DOWN_UNTIL_REPAIR, subject
    drained = dict.fromkeys(event.name for event in timeline.events if event.reason == "NodeDrained")
    for node in drained:
        yield Outcome.DRAINED, ObjectRef(NODE, "", node)
    if not all(node in drained for node in draining):
        yield Outcome.BLOCKED, CLUSTER
    for workload in _pending_workloads(timeline, timeline.horizon_s):
        yield Outcome.PENDING, workload
    if repair_s is not None:
        for workload in _pending_workloads(timeline, float(np.nextafter(repair_s, 0.0))):
            yield Outcome.PENDING_BEFORE_REPAIR, workload


def _pending_workloads(timeline: Timeline, time_s: float) -> list[ObjectRef]:
    """Return the workload of each pod that waits for a node at *time_s*."""
    exists, node, phase = (timeline.at(name, time_s) for name in ("pod_exists", "pod_node", "pod_phase"))
    pods = np.flatnonzero((exists > 0) & (node == PENDING) & (phase == PHASE_PENDING))
    state = timeline.state
    return [ObjectRef(pod_workload_kind(state, pod), *split_key(pod_workload_key(state, pod))) for pod in pods.tolist()]
