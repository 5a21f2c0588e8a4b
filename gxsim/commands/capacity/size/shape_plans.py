"""Build the ``shape_plans`` table, which compares the plans that each use one shape alone."""

from collections import defaultdict
from collections.abc import Callable, Sequence

from gxsim.analysis.base.runs.parallel import map_failures
from gxsim.analysis.capacity.sizing.mix_table import ShapePlanRow
from gxsim.analysis.capacity.sizing.result import SCHEDULED, Sizing
from gxsim.commands.capacity.size.resilience_table import explain_no_plan, total_monthly_cost
from gxsim.loader.nodes.node_shape import TYPE, split_shape
from gxsim.model.base.table import Table, TableSchema

MAX_SHAPES = 12  # Each takes a search of its own.
SHAPE_PLANS = TableSchema.of(ShapePlanRow, "shape_plans", given_by=("gxsim size",))


def build_shape_plans(shapes: Sequence[str], solve: Callable[[Sequence[str]], Sizing]) -> Table[ShapePlanRow] | None:
    """Size the cluster with each of *shapes* alone, when the table is first read. One shape may span several zones.

    Return None if there is nothing to compare, or too much.
    """
    alike = defaultdict[str, list[str]](list)
    for shape in shapes:
        fields = dict(split_shape(shape))
        words = [f"{name}={value}" for name, value in fields.items() if name not in ("zone", "price", "max", "count")]
        alike[fields.get("name") or ",".join(words).removeprefix(f"{TYPE}=")].append(shape)
    if not 1 < len(alike) <= MAX_SHAPES:
        return None

    def build() -> Table[ShapePlanRow]:
        rows = map_failures(lambda name: _build_row(name, solve(alike[name])), list(alike), "node shapes")
        return SHAPE_PLANS.build(sorted(rows, key=_rank))

    return SHAPE_PLANS.deferred(build)


def _build_row(shape: str, plan: Sizing) -> ShapePlanRow:
    added = plan.records_of(SCHEDULED)
    if plan.state is None:
        why_not = explain_no_plan(plan)
        return ShapePlanRow(shape=shape, nodes=None, cost_per_month=None, currency="", proven=None, why_not=why_not)
    problems = [level.describe_miss() for level in plan.reserve_check.missed]
    if plan.verification and plan.verification.added:
        problems.append(str(plan.verification.added))
    return ShapePlanRow(
        shape=shape,
        nodes=plan.added_nodes,
        cost_per_month=total_monthly_cost(added),
        currency=added[0].currency if added else "",
        proven=plan.is_proven if added else None,
        why_not=next(iter(problems), ""),
    )


def _rank(row: ShapePlanRow) -> tuple[bool, bool, str, float, int]:
    cost = row.cost_per_month
    return bool(row.why_not), cost is None, row.currency, cost or 0.0, row.nodes or 0
