"""Tabulate the effects of a change, for ``gxsim whatif`` and ``gxsim diff``."""

from collections import Counter
from collections.abc import Iterator

from gxsim.analysis.comparison.placement_diff import Difference
from gxsim.commands.changes.whatif.emptying import EmptyingRow
from gxsim.commands.changes.whatif.result import FIGURES_BY_CHANGE, WhatIf
from gxsim.model.spec.placement_metrics import FIGURE_KEYS, HIGHER, LOWER, METRICS
from gxsim.report.capacity.placement import change_tone
from gxsim.report.text.formatting import approximate_duration, counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading, row
from gxsim.report.text.table_drawing import draw_table
from gxsim.util.sentences import Option, Sentence

MAX_STEPS = 4  # that get a column each


def in_other_namespaces(difference: Difference, namespace: str) -> Iterator[str]:
    """Yield a sentence if the change harms other namespaces than *namespace*."""
    sides = {name: difference.of_namespaces([name]) for name in sorted(difference.namespaces - {namespace})}
    if harmed := [
        name for name, side in sides.items() if side.fails or len(side.preempted) or len(side.drain_obstacles)
    ]:
        yield Sentence(f"The change also harms {listed(harmed)}. Omit ", Option("-n"), " to see how.")


def moves_phrase(difference: Difference) -> str:
    """Count the pods that are affected, as in ``1 pod moves and 2 pods are created``."""
    counts = Counter[tuple[str, str]]()
    for move in difference.moves.records():
        verbs = ("moves", "move") if move.old else ("is created", "are created")
        counts[verbs if move.new else ("is deleted", "are deleted")] += move.pods
    parts = [f"{counted(count, 'pod')} {plural(count, *verbs)}" for verbs, count in counts.items()]
    return listed(parts) if parts else "no pod moves"


def effects_grid(difference: Difference) -> Grid:
    """Tabulate what happens while the change is applied."""
    columns = (Heading("Object"), Heading("Effect", keep_if_constant=True), Heading("Detail", keep_if_constant=True))
    rows = tuple(row(*cells) for cells in _effects(difference))
    return Grid(name="effects", title="During the change", columns=columns, rows=rows)


def _effects(difference: Difference) -> Iterator[tuple[str, str, str]]:
    """Yield (object, effect, detail) for each rejection, outage or other disruption that the change meets."""
    for update in difference.refused_updates.records():
        yield update.object, "update rejected" if update.exists else "creation rejected", str(update.why)
    for outage in difference.down_services.records():
        downtime = approximate_duration(outage.none_s) if outage.none_s else "until a later change"
        yield outage.service, "down", "permanently" if outage.for_good else downtime
    for service in difference.unprobed_services:
        yield service, "may go down", "until new pods without a readiness probe listen"
    for gap in difference.drain_gaps.records():
        yield gap.service, "down in the drain", approximate_duration(gap.none_s or 0.0)
    for obstacle in difference.drain_obstacles.records():
        yield obstacle.pod or obstacle.node, "blocks the drain" if obstacle.blocks else "side effect", str(obstacle.why)
    for rollout in difference.held_rollouts.records():
        yield str(rollout.workload), "not rolled out", rollout.why
    for preempted in difference.preempted.records():
        yield str(preempted.workload), "preempted", counted(preempted.pods, "pod")
    for rejected in difference.refused_replacements.records():
        yield rejected.workload, "cannot be recreated", rejected.why
    for waiting in difference.still_waiting.records():
        yield str(waiting.workload), "still not running", str(waiting.why)


def metrics_grid(result: WhatIf) -> Grid:
    """Tabulate the metrics that change, and the node failures that each quorum tolerates."""
    names = list(result.names)
    steps = list(range(len(names))) if len(names) <= MAX_STEPS + 1 else [0, len(names) - 1]
    metrics = {FIGURE_KEYS[name]: (label, better) for name, (better, label) in METRICS.items()}
    rows = []
    for metric in result.figures.rows():
        title, values = metric["figure"], [metric[name] for name in names]
        if len(set(values)) > 1 or title not in metrics:
            label, better = metrics.get(title, (title, HIGHER))
            rows.append(row(label, *(_value_cell(values[step], values[0], better) for step in steps)))
    titles = ["Before", *(f"Step {step}" for step in steps[1:-1]), "After"][: len(steps)]
    columns = (Heading("Metric"), *(Heading(title, numeric=True, keep_if_constant=True) for title in titles))
    legend = f"Headroom is for {result.typical}."
    return Grid(name=FIGURES_BY_CHANGE.name, title="Before and after", legend=legend, columns=columns, rows=tuple(rows))


def _value_cell(value: float | None, before: float | None, better: str) -> Cell:
    """Format *value*, coloured by its change from *before*. *better* says whether higher or lower is better."""
    if value is None:
        return Cell("–")
    text = f"{value:.1f}".removesuffix(".0")
    if before is None or better not in (LOWER, HIGHER):
        return Cell(text)
    return Cell(text, change_tone(value - before if better == HIGHER else before - value))


def emptying_grid(result: WhatIf) -> Grid:
    """Tabulate whether the pods of each node fit on the others, nodes that can be emptied first."""
    return draw_table(
        result.emptying,
        "Nodes that can be emptied",
        "node",
        (Heading("Pods", numeric=True), lambda node: str(node.to_move)),
        (Heading("Can be emptied", keep_if_constant=True), _can_empty_cell),
        (Heading("Pods in the way"), lambda node: ", ".join(_obstacles(node)) or "–"),
        rows=sorted(result.emptying.records(), key=lambda node: (not node.together, not node.can)),
    )


def _can_empty_cell(node: EmptyingRow) -> Cell:
    if not node.can:
        return Cell("no", "warn")
    return Cell("yes" if node.together else "only alone", "good")


def _obstacles(node: EmptyingRow) -> Iterator[str]:
    """Yield a phrase for each obstacle to emptying or scaling down *node*."""
    if node.control_plane:
        yield "may run the control plane"
    counts = {
        "with a local volume": node.on_volumes,
        "without a controller": node.bare,
        "fitting no other node": node.pending,
        "that admission would reject": node.refused,
        "blocked by a PDB": node.held_by_budgets,
    }
    yield from (f"{pods} {label}" for label, pods in counts.items() if pods)
    if node.out_of_memory:
        yield f"{node.out_of_memory} would run out of memory"
    if node.can and node.keep_autoscaler:
        yield f"no scale-down: {node.keep_autoscaler}"
