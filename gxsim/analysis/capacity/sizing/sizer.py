"""Give a fix the nodes that ``size --survive node`` would add, so that all commands name the same ones."""

from gxsim.errors import ScenarioError
from gxsim.loader.case import Case
lazy from gxsim.analysis.capacity.changes import daemon_sets_first
lazy from gxsim.analysis.capacity.reserves import NO_RESERVES, Reserves
lazy from gxsim.analysis.capacity.sizing.problem import SizingProblem
lazy from gxsim.analysis.failures.targets.suite import resolve_suite
lazy from gxsim.analysis.fit.sampling import FailureTolerance

MAX_PODS = 200  # Beyond this, the search is too dear for a default screen, and the fix keeps its own nodes.


def size_for_node_failure(
    case: Case, pods: int, *, today: Case | None = None, with_reserves: bool = False
) -> list[str]:
    """Return the node that each new node copies, in the plan of ``size --survive node`` for *case* with its *pods*.

    The plan leaves out the nodes that autoscalers would add. It is empty if there is none, or too many pods. For
    *today*, see ``SizingProblem``.
    """
    if pods > MAX_PODS and today is None:  # Only this search lets the pods of growth spread over the new nodes.
        return []
    reserves = Reserves.from_suite(resolve_suite(case, None)) if with_reserves else NO_RESERVES
    try:
        problem = SizingProblem(daemon_sets_first(case), (), None, new_nodes=False, reserves=reserves, today=today)
        plan = problem.find_cheapest_nodes(FailureTolerance(nodes=1), with_spares=False)
    except ScenarioError:  # No pod can move, or a price is invalid.
        return []
    by_shape = plan.by_shape if plan else {}
    return [shape.removeprefix("like=") for shape, count in by_shape.items() for _ in range(count)]
