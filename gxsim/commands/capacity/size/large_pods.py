"""Say what large pods mean for the plan of ``size``: capacity that does not last, or fewer nodes with preemption."""

from collections.abc import Callable
from dataclasses import replace
from functools import cache

import numpy as np

from gxsim.analysis.capacity.large_pods import (
    LARGE_SHARE,
    PreemptionSaving,
    find_large_workloads,
    is_worth_preempting,
    let_preempt,
    measure_pod_shares,
    name_original,
)
from gxsim.analysis.capacity.pool_limits import PoolLimits
from gxsim.analysis.capacity.sizing.after_rollouts import (
    ROLLOUT_SHORTAGES,
    LastingPlan,
    RolloutRisk,
    RolloutScreen,
    RolloutShortageRow,
)
from gxsim.analysis.capacity.sizing.mix_table import MIXES
from gxsim.analysis.capacity.sizing.problem import SizingProblem
from gxsim.analysis.capacity.sizing.result import PREEMPTING, SCHEDULED, Sizing, build_mix_rows
from gxsim.analysis.fit.buying.market import Counts, price_nodes
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placement.place import place_case
from gxsim.kube.state import ClusterState
from gxsim.loader.case import Case
from gxsim.model.base.table import Table
from gxsim.util.progress import SIMULATE, step


@step(SIMULATE, "large pods")
def explain_large_pods(
    answer: Sizing, problem: SizingProblem, case: Case, pose: Callable[[Case], SizingProblem]
) -> Sizing:
    """Return *answer* with what its large pods cost or risk.

    It solves the *problem* of *case*, and *pose* asks the same of another Case.
    """
    if answer.state is None or answer.is_interrupted or answer.lacks_n_minus_1:
        return answer
    # Empty spares already avoid what large pods cost. A second search would get credit for ignoring limits.
    if answer.added_nodes > 1 and not (answer.empty_spares or answer.pool_limits):
        answer = _add_preemption_saving(answer, answer.state, case, pose)
    if answer.depends_on_order:
        return answer
    screen = replace(problem.build_rollout_screen(answer.survive), has_empty_spares=bool(answer.empty_spares))
    return replace(answer, rollout_risk=_find_rollout_risk(answer, screen))


def _add_preemption_saving(
    answer: Sizing, planned: ClusterState, case: Case, pose: Callable[[Case], SizingProblem]
) -> Sizing:
    """Add the nodes that suffice, also after rollouts, if the largest pods may preempt. Skip a small saving."""
    placed = place_case(case).state
    # Where nodes are replaced, a pod is large by the size of the new ones.
    workloads = find_large_workloads(placed if answer.needs_nodes else planned, planned.nodes[answer.present :])
    if not workloads:
        return answer
    problem = pose(let_preempt(case, placed, workloads))
    plan = problem.find_cheapest_nodes(answer.survive)
    if plan is None or not is_worth_preempting(answer.cost_of(SCHEDULED), plan.cost):
        return answer
    screen = problem.build_rollout_screen(answer.survive)
    offers = screen.offers.offers
    counts = tuple(plan.by_shape.get(offer.shape, 0) for offer in offers)
    if (lacking := screen.find_lacking_nodes(plan.state, counts)) is None:
        return answer
    counts = tuple(np.add(counts, lacking).tolist())
    if not is_worth_preempting(answer.cost_of(SCHEDULED), _sum_costs(screen, counts)):
        return answer
    by_shape = {offer.shape: count for offer, count in zip(offers, counts, strict=True) if count}
    return replace(
        answer,
        mixes=MIXES.build([*answer.mixes.records(), *build_mix_rows(screen.offers, PREEMPTING, counts)]),
        preemption_saving=PreemptionSaving(workloads, answer.added_nodes, by_shape),
    )


def _find_rollout_risk(answer: Sizing, screen: RolloutScreen) -> RolloutRisk | None:
    """Return the pods that lack a node after rollouts and a failure, and the cheapest change that gives them one."""
    state = answer.state
    assert state is not None
    shortages: dict[str, PendingPods] = {}
    for shortage in screen.find_shortages(state):
        for pod in shortage.pods:
            shortages.setdefault(name_original(shortage.state, pod), shortage._replace(pods=[pod]))
    if not shortages:
        return None
    pod_shares, shares = measure_pod_shares(state), dict.fromkeys(shortages, 0.0)
    for pod in state.bound_pods().tolist():
        if (workload := name_original(state, pod)) in shares:
            shares[workload] = max(shares[workload], pod_shares[pod])
    shortages = {workload: shortages[workload] for workload in sorted(shares, key=lambda name: (-shares[name], name))}

    large = tuple(workload for workload in shortages if shares[workload] >= LARGE_SHARE)

    @cache
    def find_plan(preempting: tuple[str, ...]) -> LastingPlan | None:
        counts = screen.find_lacking_nodes(state, answer.addition.counts if answer.addition else (), preempting)
        if counts is None:
            return None
        rows = build_mix_rows(screen.offers, SCHEDULED, counts)
        return LastingPlan(rows, _sum_costs(screen, counts), preempting, _find_full_pools(state, screen, counts))

    def tabulate() -> Table[RolloutShortageRow]:
        lacking = plan.count if (plan := find_plan(())) else None
        return ROLLOUT_SHORTAGES.build(
            RolloutShortageRow(workload=name, failure=shortage.lost, nodes_lacking=lacking)
            for name, shortage in shortages.items()
        )

    with_priority = find_plan(large)
    with_nodes = None if with_priority and not with_priority.nodes else find_plan(())
    cheapest = min(filter(None, [with_nodes, with_priority]), key=lambda plan: plan.cost, default=None)
    table = ROLLOUT_SHORTAGES.deferred(tabulate)
    return RolloutRisk(shortages=shortages, table=table, cheapest=cheapest, with_nodes=with_nodes)


def _sum_costs(screen: RolloutScreen, counts: Counts) -> float:
    return float(price_nodes([offer.node for offer in screen.offers.offers])[0] @ counts) if any(counts) else 0.0


def _find_full_pools(state: ClusterState, screen: RolloutScreen, counts: Counts) -> tuple[str, ...]:
    """Name the node pools whose limits keep *state* from getting *counts* further nodes."""
    if not (state.cluster.node_pools and any(counts)):
        return ()
    exceeded = PoolLimits(state.cluster, screen.offers.offers).check_addition(counts)
    return tuple(dict.fromkeys(limit.pool for limit in exceeded.records()))
