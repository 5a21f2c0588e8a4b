"""Find the outcomes of a run that depend on the order in which pods reach the scheduler.

Controllers create replacement pods concurrently, and the scheduler takes each one as it arrives. When capacity is
scarce, that order decides which pods stay Pending and which are preempted. Such a run is repeated with other seeds.

``drain``, ``whatif``, ``lose`` and ``run`` compare orders for their own run, and ``diff`` for its rollout. ``survive``
and ``drain --all`` do so only before they answer that nothing goes down, or where a target depends on preemption.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Hashable, Iterator, Mapping, Sequence
from enum import StrEnum
from functools import cache
from typing import TYPE_CHECKING, Any

import numpy as np

from gxsim.analysis.base.verdict import Verdict, derive_verdict
from gxsim.analysis.runs.preemption import Preemptor, find_service_preemptors
from gxsim.analysis.runs.work_budget import WorkBudget, count_work
from gxsim.kube.state import PENDING, PHASE_PENDING, ClusterState, pod_workload_key, pod_workload_kind
from gxsim.kube.state.node_pools import PoolActivity
from gxsim.kube.state.timeline import Timeline
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.model.k8s.fit_error import Constraint
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.dependencies.outages import find_outages
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

if TYPE_CHECKING:
    from gxsim.analysis.runs.runner import SimulationStart

# An outcome with a probability of 10% shows in 32 runs with a probability of 97%.
MAX_RUNS = 32
MIN_RUNS = 4  # whatever the budget, if another order may change the verdict
AGREEING_RUNS = 12  # where pods can be preempted, the search ends if this many runs have the same outcome


class Outcome(StrEnum):
    """An outcome that can differ between runs. Only counts of Pending pods have values above 1."""

    GOES_DOWN = "goes down"  # a Service
    STAYS_DOWN = "stays down"
    DOWN_UNTIL_REPAIR = "is down until repair"
    DRAINED = "is drained"  # a node
    PENDING = "Pending pods"  # of a workload, at the end
    PENDING_BEFORE_REPAIR = "Pending pods before repair"


SERVICE_OUTCOMES = (Outcome.GOES_DOWN, Outcome.STAYS_DOWN, Outcome.DOWN_UNTIL_REPAIR)
POD_OUTCOMES = (Outcome.PENDING, Outcome.PENDING_BEFORE_REPAIR)
RACES = TableSchema(
    "races",
    "Outcomes that differ between runs, because pods compete for capacity and reach the scheduler in any order",
    (
        Column("object", str, "Name of the Service, workload or node", "Object"),
        Column("outcome", str, f"One of: {', '.join(Outcome)}", "Outcome"),
        Column("value", int, "Its value in the run that the other tables describe: 0 or 1, or a number of pods"),
        Column("min", int, "Minimum over all runs", "Min"),
        Column("max", int, "Maximum over all runs", "Max"),
        Column("runs_affected", int, "Runs in which the value is above 0", "Runs affected"),
        Column("runs", int, "Runs that were compared", "Runs"),
        Column("preempted_by", str, "The workload that preempts the pods of the Service in some run; may be empty"),
    ),
    given_by=("gxsim drain", "gxsim drain --all", "gxsim lose", "gxsim whatif", "gxsim run"),
)
PENDING_AT_END = TableSchema(
    "pending_at_end",
    "Workloads with pods that are not scheduled when the simulation ends",
    (
        Column("workload", str, "Namespace and name of the workload", "Workload"),
        Column("pods", int, "Number of such pods", "Pods"),
    ),
    given_by=("gxsim drain", "gxsim lose"),
)

Outcomes = Counter[tuple[Outcome, str]]


class OrderSearch:
    """Decide how many orders of pods are tried for one disturbance whose room is not provably ample.

    Orders are numbered, and order 0 is the one that the caller has run already. An order is *tight* if a pod was left
    without a place in it, or nearly so. A few orders suffice if none is tight and all have the same outcome. Otherwise
    the search goes on up to ``MAX_RUNS``, as far as *budget* pays *run_work* for each.

    If a tight search *decides_verdict*, it tries ``MIN_RUNS`` orders whatever the budget, and may overdraw it::

        search = OrderSearch(budget, run_work)
        search.record(outcome, is_tight=is_tight)
        for order in search:
            ...  # run again with the seed plus *order*
            search.record(outcome, is_tight=is_tight)

    Attributes
    ----------
    runs
        The number of orders that were recorded.
    is_cut_short
        True if the budget ended the search.
    decides_verdict
        Set it to False once further orders cannot change the verdict.
    """

    def __init__(self, budget: WorkBudget, run_work: int, *, decides_verdict: bool = True):
        self._budget, self._run_work, self.decides_verdict = budget, run_work, decides_verdict
        self._outcomes: set[Hashable] = set()
        self.runs, self.is_tight, self.is_cut_short = 0, False, False

    def record(self, outcome: Hashable, *, is_tight: bool) -> None:
        """Record the *outcome* of one order."""
        self._outcomes.add(outcome)
        self.runs += 1
        self.is_tight = self.is_tight or is_tight or len(self._outcomes) > 1

    def __iter__(self) -> Iterator[int]:
        """Yield the number of each further order to try, and charge it to the budget."""
        for order in range(1, MAX_RUNS):
            if order >= MIN_RUNS and not self.is_tight:
                return
            is_needed = self.decides_verdict and self.is_tight
            is_forced = is_needed and order < MIN_RUNS
            if not is_forced and not self._budget.count_runs(self._run_work, 1, decides_verdict=is_needed):
                self.is_cut_short = True
                return
            self._budget.charge(self._run_work)
            yield order


def find_races(
    start: SimulationStart,
    timeline: Timeline,
    rerun: Callable[[SimulationStart], Timeline],
    *,
    from_s: float,
    repair_s: float | None = None,
    only_with_preemption: bool = False,
    budget: WorkBudget | None = None,
    decides_verdict: bool = True,
) -> Table:
    """Build the ``races`` table for the run *timeline*, which began at *start* and is disturbed from *from_s* on.

    *rerun* simulates the same disturbance from another start. *repair_s* is when a temporary failure ends.
    *only_with_preemption* skips the search if no pod can be preempted. Order then decides how long a Service is down,
    but not whether it goes down.

    Repeats are charged to *budget*. They raise a verdict to AT_RISK at most, so pass ``decides_verdict=False`` if it is
    that bad already. They are then optional.
    """
    from gxsim.analysis.runs.runner import SimulationStart, create_simulation  # results need no simulator

    can_preempt = start.case.profile.preemption and _can_preempt(timeline.state, from_s)
    if (only_with_preemption and not can_preempt) or not _is_capacity_contested(start, timeline, from_s):
        return RACES.table(())
    budget, run_work = budget or WorkBudget(), count_work(timeline)
    if not decides_verdict and not budget.can_afford(run_work):
        budget.note_skipped("one scheduling order", "--runs 2 compares others")
        return RACES.table(())

    @cache
    def baseline() -> Health:
        simulation = create_simulation(start, start.copy_state_for(()), Streams(start.seed), ())
        return Health(simulation.run(timeline.horizon_s), start.case.model)

    preemptors: dict[str, Preemptor] = {}

    def measure(run: Timeline) -> Outcomes:
        health = Health(run, start.case.model)
        outcomes = Counter(_list_outcomes(health, baseline, from_s, repair_s))
        down = [name for outcome, name in outcomes if outcome is Outcome.GOES_DOWN and name not in preemptors]
        preemptors.update(find_service_preemptors(health, down))
        return outcomes

    runs = [measure(timeline)]
    with step(SIMULATE, "scheduling orders"):
        for seed in range(start.seed + 1, start.seed + MAX_RUNS):
            runs.append(measure(rerun(SimulationStart(start.case.with_seed(seed), state=start.state))))
            budget.charge(run_work)
            if _has_enough_runs(runs, can_preempt=can_preempt):
                break
            if decides_verdict and len(runs) < MIN_RUNS:
                continue
            is_open = decides_verdict and _differing_outcomes(runs).isdisjoint(SERVICE_OUTCOMES)
            if not budget.count_runs(run_work, 1, decides_verdict=is_open):
                break
    return RACES.table(_compare_runs(runs, preemptors))


def pending_at_end_table(timeline: Timeline) -> Table:
    """Build the ``pending_at_end`` table of a run."""
    counts = Counter(_pending_workloads(timeline, timeline.horizon_s))
    return PENDING_AT_END.table({"workload": name, "pods": pods} for name, pods in sorted(counts.items()))


def combine_races(steps: Sequence[Table]) -> Table:
    """Merge the ``races`` tables of consecutive changes. Only the last one says what stays down or Pending."""
    passing = (Outcome.GOES_DOWN, Outcome.DRAINED)
    races = [race for step in steps for race in step.typed_rows() if step is steps[-1] or race["outcome"] in passing]
    return RACES.table(sorted(races, key=lambda race: list(Outcome).index(race["outcome"])))


def races_in_namespace(races: Table, namespace: str) -> Table:
    """Keep the rows of *races* about nodes and about objects in *namespace*; all rows if it is empty."""
    return races.where(lambda race: race["outcome"] == Outcome.DRAINED or is_in_namespace(race["object"], namespace))


def race_objects(races: Table, *outcomes: Outcome) -> list[str]:
    """Return the names of the objects for which one of *outcomes* differs between runs."""
    return list(dict.fromkeys(race["object"] for race in races.rows() if race["outcome"] in outcomes))


def races_verdict(races: Table) -> Verdict:
    """Return AT_RISK if a Service goes down in some runs, and WARNING if anything else differs between them."""
    services = race_objects(races, *SERVICE_OUTCOMES)
    return derive_verdict(is_at_risk=bool(services), has_warnings=len(races) > 0)


def _is_capacity_contested(start: SimulationStart, timeline: Timeline, from_s: float) -> bool:
    """Return True if another order of the pods created from *from_s* on could change which pods run.

    That is assumed unless no pod lacked resources, and one more copy of each new pod would still fit at the end.
    """
    state = timeline.state
    new_pods = _competing_pods(state, from_s)
    new_keys = {state.pod_key(pod) for pod in new_pods}
    for event in timeline.events:
        if event.reason == "Preempted" and event.time_s >= from_s:
            return True
        lacks_resources = event.fit_error is not None and Constraint.RESOURCE in event.fit_error.constraints
        if lacks_resources and event.name in new_keys and len(new_pods) > 1:
            return True
    movable = (pod for pod in new_pods if state.pod_active[pod] and pod_workload_kind(state, pod) != "DaemonSet")
    scheduled = [pod for pod in movable if state.pod_node[pod] != PENDING]
    if len(new_pods) < 2 or not scheduled:
        return False
    scheduler = start.create_scheduler(state.copy())
    pod_by_template = {int(state.pod_template[pod]): pod for pod in scheduled}
    return not all(scheduler.feasible(pod).any() for pod in pod_by_template.values())


def _competing_pods(state: ClusterState, from_s: float) -> list[int]:
    """List the pods created from *from_s* on, without the DaemonSet pods that a pool's new node starts with."""
    rows = {state.node_index[launch.node.name] for launch in state.records.read(PoolActivity).joined}
    pods = np.flatnonzero(state.pod_created_s >= from_s).tolist()
    return [pod for pod in pods if state.pod_node[pod] not in rows or pod_workload_kind(state, pod) != "DaemonSet"]


def _can_preempt(state: ClusterState, from_s: float) -> bool:
    """Return True if a pod created from *from_s* on may preempt, and has a higher priority than some other pod."""
    priorities = np.array([template.priority for template in state.templates])[state.pod_template]
    may_preempt = np.array([template.preemption_policy != "Never" for template in state.templates])[state.pod_template]
    competing = priorities[[pod for pod in _competing_pods(state, from_s) if may_preempt[pod]]]
    return len(competing) > 0 and bool(competing.max() > priorities.min())


def _has_enough_runs(runs: Sequence[Outcomes], *, can_preempt: bool) -> bool:
    """Return True if further runs are unlikely to put another Service at risk.

    Without preemption no bystander is affected, so a few runs suffice unless they differ in more than Pending pods.
    """
    differing = _differing_outcomes(runs)
    if can_preempt:
        return len(runs) >= AGREEING_RUNS and not differing
    return len(runs) >= MIN_RUNS and differing.issubset(POD_OUTCOMES)


def _differing_outcomes(runs: Sequence[Outcomes]) -> set[Outcome]:
    return {outcome for run in runs for outcome, _ in (run - runs[0]) + (runs[0] - run)}


def _list_outcomes(
    health: Health, baseline: Callable[[], Health], from_s: float, repair_s: float | None
) -> Iterator[tuple[Outcome, str]]:
    """Yield each outcome of one run with the name of its object, and Pending pods once per pod."""
    timeline = health.timeline
    services = [vertex for vertex in health.graph.vertices if vertex.kind == SERVICE]
    for outage in find_outages(health, baseline, from_s=from_s, vertices=services):
        yield Outcome.GOES_DOWN, outage.name
        if outage.is_permanent:
            yield Outcome.STAYS_DOWN, outage.name
        if repair_s is not None and any(part.from_s < repair_s <= part.to_s for part in outage.intervals):
            yield Outcome.DOWN_UNTIL_REPAIR, outage.name
    for node in dict.fromkeys(event.name for event in timeline.events if event.reason == "NodeDrained"):
        yield Outcome.DRAINED, node
    yield from ((Outcome.PENDING, name) for name in _pending_workloads(timeline, timeline.horizon_s))
    if repair_s is not None:
        before_s = float(np.nextafter(repair_s, 0.0))
        yield from ((Outcome.PENDING_BEFORE_REPAIR, name) for name in _pending_workloads(timeline, before_s))


def _pending_workloads(timeline: Timeline, time_s: float) -> list[str]:
    """Return the workload of each pod that waits for a node at *time_s*."""
    exists, node, phase = (timeline.at(name, time_s) for name in ("pod_exists", "pod_node", "pod_phase"))
    pods = np.flatnonzero((exists > 0) & (node == PENDING) & (phase == PHASE_PENDING))
    return [pod_workload_key(timeline.state, pod) for pod in pods.tolist()]


def _compare_runs(runs: Sequence[Outcomes], preemptors: Mapping[str, Preemptor]) -> Iterator[dict[str, Any]]:
    """Yield a ``RACES`` row for each outcome that differs between *runs*, Services and the most frequent first."""
    affected = Counter(key for run in runs for key in run)
    for outcome, name in sorted(affected, key=lambda key: (list(Outcome).index(key[0]), -affected[key], key[1])):
        values = [run[outcome, name] for run in runs]
        if min(values) < max(values):
            yield {
                "object": name,
                "outcome": outcome.value,
                "value": values[0],
                "min": min(values),
                "max": max(values),
                "runs_affected": affected[outcome, name],
                "runs": len(runs),
                "preempted_by": preemptors.get(name, "") if outcome in SERVICE_OUTCOMES else "",
            }
