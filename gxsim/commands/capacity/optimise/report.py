"""Report how far the placement is from the best one, and the moves that lead there."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from math import inf

import msgspec

from gxsim.analysis.base.fix_table import list_finding_fixes
from gxsim.analysis.fit.packing.layout import LOAD, NODES, PENDING_PODS
from gxsim.commands.capacity.optimise.optimise import PLANNED_MOVES, GoalRow, Optimised
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.notes import ABOUT_OUTAGES
from gxsim.model.k8s.node_names import needs_node_noun
from gxsim.report.capacity.names import join_names, join_nodes, shared_namespace, title_with_namespace
from gxsim.report.common.answer import Answer, Detail, Essential
from gxsim.report.common.block import Block, Foot, NextStep
from gxsim.report.common.document import tables_document
from gxsim.report.common.scheduler_reasons import overuse_sentences
from gxsim.report.text.formatting import approximate_duration, counted, plural
from gxsim.report.text.grid import Grid, Heading, keep_constant_columns
from gxsim.report.text.table_drawing import DrawnColumn, draw_table
from gxsim.util.sentences import Option, gxsim_command

METRICS = {NODES: "nodes in use", PENDING_PODS: "Pending pods", LOAD: "% requested on the fullest node"}


def optimise_answer(result: Optimised) -> Answer:
    """Report the chosen goal with its moves and their side effects."""
    goals = {goal.goal: goal for goal in result.goals.records()}
    goal, risks = goals[result.goal], list(_risks(result))
    bound = ""
    if result.withholds_moves:
        bound = f"The pods need at least {counted(goal.bound, 'node')}, and use {goal.now}."
    next_step = None
    if not goal.moves and (better := next((name for name, other in goals.items() if other.moves), "")):
        next_step = NextStep("See the moves for another goal", gxsim_command("optimise", Option("--goal", better)))
    answer = Answer(
        verdict=result.verdict,
        headline=bound or _headline(result, goal),
        bound=bound,
        table=_moves_grid(result),
        blocks=[_build_block(result, goal, risks)] if list_finding_fixes(result.fixes) else (),
        foot=Foot(
            findings=[] if list_finding_fixes(result.fixes) else risks,
            checked=[*_describe_patches(result, goal), *_describe_optimality(result, goal)],
            assumed=list(_list_assumptions(result)),
            not_checked=list(_list_gaps(result)),
            next_step=next_step,
        ),
        details=lambda: _details(result),
        list_tables=lambda: result.tables,
        document=lambda: tables_document(
            "OptimiseResult", result.tables.values(), goal=result.goal, areSteered=result.are_steered
        ),
        main_table=PLANNED_MOVES.name,
        beginning=result.beginning,
        about=ABOUT_OUTAGES if len(result.planned_moves) else (),
    )
    if result.withholds_moves:
        return replace(answer, table=None, foot=Foot(), details=tuple)
    return answer


def patches_text(result: Optimised) -> str:
    """Return the node affinity patches of *result* as YAML documents."""
    patches = result.patches.patches if result.patches else ()
    return "---\n".join(msgspec.yaml.encode(patch).decode() for patch in patches)


def _headline(result: Optimised, goal: GoalRow) -> str:
    now, reached = goal.now, goal.reached
    moves = f" with {counted(goal.moves, 'move')}" if goal.moves else ""
    reservation = " without losing capacity for a node failure" if result.keeps_failure_capacity else ""
    if result.goal == PENDING_PODS:
        return f"{now - reached} of {counted(now, 'Pending pod')} would fit{moves}." if now else "No pod is Pending."
    if result.goal == LOAD:
        gain = (
            f"That falls to {reached}%{moves}."
            if reached < now
            else f"No moves were found that lower that{reservation}."
        )
        return f"Pods request {now}% of the fullest node. {gain}"
    emptied = [node for node in result.node_loads.records() if node.is_emptied]
    if not emptied:
        return f"No node can be emptied{reservation}."
    state = f"can be emptied{moves}" if reached < now else f"{plural(len(emptied), 'is', 'are')} already empty"
    costs = [node.cost_per_month for node in emptied if node.cost_per_month is not None]
    currencies = {node.currency for node in emptied}
    if len(costs) == len(emptied) and len(currencies) == 1:
        state += f", saving {format_money(sum(costs), *currencies)} a month"
    return f"{len(emptied)} of {counted(len(result.node_loads), 'node')} {state}."


def _format_value(value: int | None, goal: str) -> str:
    return f"{value}{'' if goal == LOAD else ' '}{METRICS[goal]}"


def _describe_optimality(result: Optimised, goal: GoalRow) -> Iterator[str]:
    """Yield how long the moves take, and whether a better placement for *goal* exists."""
    if goal.moves:
        yield f"The moves take {approximate_duration(result.took_s)}."
    if goal.reached == goal.bound:
        yield "No placement is better."
    elif goal.best < goal.reached:
        yield f"Moving all pods at once could reach {_format_value(goal.best, result.goal)}."


def _risks(result: Optimised) -> Iterator[str]:
    """Yield a sentence on each drawback of the moves, such as downtime, lost data or less redundancy."""
    if result.failure:
        yield f"The plan stops early: {result.failure}."
    down = {entry.name: entry.without_s or inf for entry in result.disrupted.records() if not entry.fewest_ready}
    if down:
        yield _downtime("During the moves", down)
    if failure := result.worst_loss:
        pending = f"{counted(failure.pending, 'pod')} Pending instead of {failure.before}"
        yield f"Afterwards, a failure of {failure.node} leaves {pending}."
    if result.together:
        yield f"Afterwards, all replicas of {join_names(result.together, 50)} share one node."
    if workloads := sorted({move.workload for move in result.planned_moves.records() if move.loses_files}):
        yield f"The emptyDir or hostPath data of {join_names(workloads, 55)} stays behind."
    yield from overuse_sentences(result.overuse)
    if result.patches and result.patches.gaps_s:
        yield _downtime("During the rollout of the patches", dict(result.patches.gaps_s))
    if result.patches and result.patches.patches and result.patches.confine:
        yield "The patches pin pods to their nodes, even after a node failure."


def _downtime(when: str, downtimes_s: Mapping[str, float]) -> str:
    """Say which objects go down *when*, and give the longest downtime.

    *downtimes_s* maps names to seconds, with infinity for a permanent outage.
    """
    longest_s = max(downtimes_s.values())
    duration = "permanently" if longest_s == inf else f"for up to {approximate_duration(longest_s).lstrip('~')}"
    names = join_names(sorted(downtimes_s, key=lambda name: -downtimes_s[name]), 40)
    return f"{when}, {names} {plural(len(downtimes_s), 'goes', 'go')} down {duration}."


def _describe_patches(result: Optimised, goal: GoalRow) -> Iterator[str]:
    """Yield what node affinity patches achieve for *goal* instead of moves, if they were asked for."""
    if (patches := result.patches) is None:
        return
    if patches.patches:
        count = f"{len(patches.patches)} node affinity {plural(len(patches.patches), 'patch', 'patches')}"
        reached = f"{_format_value(patches.figure, result.goal)} instead of {goal.now}"
        yield Essential(f"With {count} instead of moves, the result is {reached}.")
    else:
        yield Essential("No patches were found that safely improve the placement.")


def _build_block(result: Optimised, goal: GoalRow, risks: Sequence[str]) -> Block:
    """Build the block on the moves, which has their *risks*."""
    moves = counted(len(result.planned_moves), "move")
    if result.goal == PENDING_PODS:
        title = f"Pending pods: {goal.now - goal.reached} would fit after {moves}"
        why = "The free capacity is scattered over the nodes"
    elif result.goal == LOAD:
        title = f"The fullest node: {goal.now}% requested"
        why = "Other nodes have more free capacity"
    else:
        emptied = [node.node for node in result.node_loads.records() if node.is_emptied]
        names = join_nodes(emptied, 50)
        subject = f"{plural(len(emptied), 'Node', 'Nodes')} {names}" if needs_node_noun(emptied[0]) else names
        title = f"{subject}: can be emptied with {moves}"
        why = "All pods fit on the other nodes"
        if not result.worst_loss:
            why += ", and a node failure leaves no more of them Pending than today"
    why += ". The scheduler never moves a running pod."
    return Block(title=title, why=why, breaks=" ".join(risks), fixes=list_finding_fixes(result.fixes))


def _list_assumptions(result: Optimised) -> Iterator[str]:
    if len(result.staying):
        yield f"The plan leaves {counted(len(result.staying), 'pod')} in place that cannot be moved safely."
    if result.has_affinity:
        yield Detail("Pods stay beside those that their affinity requires.")
    if result.has_spread_over_nodes and result.goal == NODES:
        yield "An emptied node counts as a topology spread domain until it is deleted."


def _list_gaps(result: Optimised) -> Iterator[str]:
    simulated = sum(move.evicted_s is not None for move in result.planned_moves.records())
    if simulated < len(result.planned_moves):
        yield f"Only the first {simulated} moves were simulated, so later ones may cause downtime."
    if any(goal.best > goal.bound and not goal.covers_rules for goal in result.goals.records()):
        yield Detail("The lower bound ignores some pod affinity and spread rules, so it may be out of reach.")


def _moves_grid(result: Optimised) -> Grid:
    namespace = shared_namespace(move.pod for move in result.planned_moves.records())
    return draw_table(
        result.planned_moves,
        "Moves",
        "step",
        (Heading(title_with_namespace("Pod", namespace)), lambda move: move.pod.removeprefix(f"{namespace}/")),
        ("from_node", lambda move: join_nodes([move.from_node], 21)),
        ("to_node", lambda move: join_nodes([move.to_node], 21)),
        ("without_s", lambda move: "–" if move.without_s is None else approximate_duration(move.without_s)),
    )


def _details(result: Optimised) -> Iterator[Grid]:
    metric: DrawnColumn[GoalRow] = Heading("What it lowers"), lambda goal: METRICS[goal.goal]
    yield draw_table(result.goals, "Goals", "goal", metric, "now", "reached", "moves", "best", "bound")
    disruptions = draw_table(
        result.disrupted,
        "Disruptions",
        *("kind", "name", "ready", "fewest_ready"),
        ("without_s", lambda entry: approximate_duration(entry.without_s, "permanent")),
    )
    loads = draw_table(
        result.node_loads,
        "Requests per node",
        "node",
        "is_emptied",
        ("cpu_percent", lambda node: f"{node.cpu_percent:.0f}%"),
        ("new_cpu_percent", lambda node: f"{node.new_cpu_percent:.0f}%"),
        ("memory_percent", lambda node: f"{node.memory_percent:.0f}%"),
        ("new_memory_percent", lambda node: f"{node.new_memory_percent:.0f}%"),
    )
    staying = draw_table(
        result.staying, "Pods that cannot be moved", "pod", ("node", lambda pod: pod.node or "–"), "why"
    )
    yield from map(keep_constant_columns, (disruptions, loads, staying))
