"""Simulate a plan of moves: how long each takes, and which Services it disrupts."""

import math
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.core.failures import BEGIN_S
from gxsim.analysis.core.runner import Start, simulation
from gxsim.analysis.optimise.mover import Plan
from gxsim.analysis.outage.outages import Outages
from gxsim.model.base.table import Column, Table, TableSchema
from gxsim.simulation.dependencies.endpoints import since
from gxsim.simulation.dependencies.graph import SERVICE
from gxsim.simulation.dependencies.health import Health
from gxsim.simulation.eviction_plan import Moves, Order, Turn
from gxsim.util.progress import SIMULATE, step
from gxsim.util.rng import Streams

MOVES_BY_NODES = 10_000  # each move cordons every node; this keeps a run to a few seconds
FEWEST_PLAYED = 10
DISRUPTED = TableSchema(
    "disrupted",
    "What has fewer ready pods during the simulated moves",
    (
        Column("kind", str, "Service, workload for one without a Service, or majority of a consensus group", "Kind"),
        Column("name", str, "Namespace and name", "Name"),
        Column("ready", int, "Ready pods before the moves; 1 for a majority", "Ready"),
        Column("fewest_ready", int, "The fewest during them", "Fewest"),
        Column("without_s", float, "Time without a ready pod; empty: permanent", "Downtime"),
    ),
    given_by=("gxsim optimise",),
)


class Played(NamedTuple):
    """The simulated moves (``turns``), their total duration, and the pods still ``pending``.

    The last move may have failed.
    """

    turns: Sequence[Turn] = ()
    took_s: float = 0.0
    pending: int = 0
    disrupted: Table = DISRUPTED.table(())

    @property
    def failure(self) -> str:
        """The reason why the last move failed, or an empty string."""
        return self.turns[-1].failure if self.turns else ""


def played(start: Start, plan: Plan, rows: Sequence[int]) -> Played:
    """Simulate *plan* from *start*, or only its first moves if it is long.

    *rows* maps the layout's pods to pod indices.
    """
    state, max_moves = start.state.copy(), max(FEWEST_PLAYED, MOVES_BY_NODES // len(start.state.nodes))
    orders = [Order(rows[move.pod], move.target) for move in plan.moves[:max_moves]]
    run = simulation(start, state, Streams(start.seed), (), follows_load=False)
    operator = Moves(run=run, orders=orders, closed=plan.closed, steers=plan.is_steered)
    operator.begin(BEGIN_S)
    with step(SIMULATE, "moves", lambda: len(operator.turns) / len(orders)):
        timeline = run.run(math.inf, is_over=lambda _: operator.over_s is not None)
    assert operator.over_s is not None
    disrupted = _disrupted(Outages(Health(timeline, start.case.model), BEGIN_S))
    pending = sum(not state.templates[state.pod_template[pod]].scheduling_gates for pod in state.pending_pods())
    return Played(operator.turns, operator.over_s - BEGIN_S, pending, disrupted)


def _disrupted(outages: Outages) -> Table:
    """Build the table of everything that had fewer ready pods during the moves, longest downtime first."""
    rows = []
    for subject, full_series in outages.series.items():
        series, without_s = since(full_series, BEGIN_S), outages.lasting_s.get(subject, 0.0)
        if series.answering.min() < series.answering_at_start:
            row: dict[str, object] = {
                "kind": "Service" if subject.kind == SERVICE else subject.kind,
                "name": subject.name,
            }
            row |= {"ready": series.answering_at_start, "fewest_ready": int(series.answering.min())}
            rows.append((-without_s, subject, row | {"without_s": None if without_s == math.inf else without_s}))
    return DISRUPTED.table(row for _, _, row in sorted(rows, key=lambda entry: entry[:2]))
