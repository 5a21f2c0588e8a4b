"""Simulate a plan of moves: how long each takes, and which Services it disrupts."""

import math
from collections.abc import Sequence
from typing import Annotated, NamedTuple

from gxsim.analysis.outage.observed_run import ObservedRun
from gxsim.analysis.outage.outages import RunSubjects
from gxsim.analysis.runs.failures import BEGIN_S
from gxsim.analysis.runs.runner import SimulationStart, create_simulation
from gxsim.commands.capacity.optimise.mover import MovePlan
from gxsim.model.base.table import Row, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import series_since
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.eviction_plan import EvictionPlan, MoveOutcome, PlannedMove
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

MAX_MOVES_TIMES_NODES = 10_000  # each move cordons every node; this keeps a run to a few seconds
MIN_SIMULATED_MOVES = 10


class DisruptionRow(Row, frozen=True):
    """What has fewer ready pods during the simulated moves."""

    kind: Annotated[str, "Service, workload for one without a Service, or majority of a consensus group", "Kind"]
    name: Annotated[str, "Namespace and name", "Name"]
    ready: Annotated[int, "Ready pods before the moves; 1 for a majority", "Ready"]
    fewest_ready: Annotated[int, "The fewest during them", "Fewest"]
    without_s: Annotated[float, "Time without a ready pod; inf: permanent", "Downtime"]


DISRUPTED = TableSchema.of(DisruptionRow, "disrupted", given_by=("gxsim optimise",))


class MoveSimulation(NamedTuple):
    """The simulated moves (``turns``), their total duration, and the pods still ``pending``.

    The last move may have failed.
    """

    turns: Sequence[MoveOutcome] = ()
    took_s: float = 0.0
    pending: int = 0
    disrupted: Table[DisruptionRow] = DISRUPTED.build(())

    @property
    def failure(self) -> str:
        """The reason why the last move failed, or an empty string."""
        return self.turns[-1].failure if self.turns else ""


def simulate_plan(start: SimulationStart, plan: MovePlan, rows: Sequence[int]) -> MoveSimulation:
    """Simulate *plan* from *start*, or only its first moves if it is long.

    *rows* maps the layout's pods to pod indices.
    """
    state, max_moves = start.state.copy(), max(MIN_SIMULATED_MOVES, MAX_MOVES_TIMES_NODES // len(start.state.nodes))
    orders = [PlannedMove(rows[move.pod], move.target) for move in plan.moves[:max_moves]]
    run = create_simulation(start, state, Streams(start.seed), (), follows_load=False)
    operator = EvictionPlan(run=run, orders=orders, closed=plan.cordoned, steers=plan.is_steered)
    operator.begin(BEGIN_S)
    with step(SIMULATE, "moves", lambda: len(operator.outcomes) / len(orders)):
        timeline = run.run(math.inf, is_over=lambda _: operator.over_s is not None)
    assert operator.over_s is not None
    disrupted = _build_disrupted_table(RunSubjects(ObservedRun(start, Health(timeline, start.case.model), BEGIN_S)))
    pending = sum(not state.template_of(pod).scheduling_gates for pod in state.pending_pods())
    return MoveSimulation(operator.outcomes, operator.over_s - BEGIN_S, pending, disrupted)


def _build_disrupted_table(outages: RunSubjects) -> Table[DisruptionRow]:
    """Build the table of everything that had fewer ready pods during the moves, longest downtime first."""
    rows = []
    for subject, full_series in outages.series.items():
        series, without_s = series_since(full_series, BEGIN_S), outages.downtime_s.get(subject, 0.0)
        if series.answering.min() < series.answering_at_start:
            row = DisruptionRow(
                kind="Service" if subject.kind == SERVICE else subject.kind,
                name=subject.name,
                ready=series.answering_at_start,
                fewest_ready=int(series.answering.min()),
                without_s=without_s,
            )
            rows.append((-without_s, subject, row))
    return DISRUPTED.build(row for _, _, row in sorted(rows, key=lambda entry: entry[:2]))
