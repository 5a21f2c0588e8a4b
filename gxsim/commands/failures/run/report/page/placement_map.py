"""The node and condition of each pod over time, for the slider map on the page of a run."""

from typing import Any

import numpy as np

from gxsim.analysis.questions.scenario.result import Result
from gxsim.commands.failures.run.report.page.charts import CONDITION_WORDS, CONDITIONS, describe_pods
from gxsim.commands.failures.run.report.page.pods_over_time import busiest, pod_points
from gxsim.kube.state import PENDING
from gxsim.report.charts.short_labels import shorten_labels
from gxsim.report.text.formatting import time_of_day
from gxsim.report.text.grid import Grid, Heading, row
from gxsim.simulation.results.nodes import NODES

MAX_NODES, MAX_POINTS = 60, 4000  # keep the page small
MAX_LABELS_LENGTH = 400  # of all node labels together
MIN_LABEL_LENGTH = 16


def placement(result: Result, scale: float = 1.0) -> dict[str, Any]:
    """Return the ``data`` of the map, a ``note`` on what it omits, and a ``grid`` for print. *scale* shrinks it.

    ``changes`` are (time, pod, node, condition) in order of time, as indices into ``pods``, ``nodes`` and
    ``conditions``. Condition -1 removes a pod. ``down`` holds (time, node, is down).
    """
    timeline, state = result.timeline, result.timeline.state
    times, pods, node, condition = pod_points(timeline)
    max_points = max(1, int(MAX_POINTS * scale))
    ranked = busiest(node, times, len(state.nodes))[: max(1, int(MAX_NODES * scale))]
    at_start = np.cumsum(np.bincount(node[(node >= 0) & (times == 0)], minlength=len(state.nodes))[ranked])
    down = timeline.changes("node_down")
    failed = set(down.rows[down.values > 0].tolist())
    fitting = ranked[: max(1, int((at_start <= max_points // 2).sum()))]
    chosen = sorted(fitting, key=lambda index: (index not in failed, index))
    place = {index: i for i, index in enumerate([*chosen, PENDING])}
    names = [*(timeline.state.nodes[index].name for index in chosen), "Pending"]
    condition = np.where(np.isin(node, list(place)), condition, -1)

    last: dict[int, tuple[int, int]] = {}
    changes = []
    for point in np.argsort(times, kind="stable").tolist():
        pod = int(pods[point])
        now = (place[int(node[point])], int(condition[point])) if condition[point] >= 0 else (0, -1)
        if now != last.get(pod, (0, -1)):
            last[pod] = now
            changes.append((float(times[point]), pod, *now))

    moments = {load.moment: load.time_s for load in NODES.read(result.tables)}
    grid = _grid(changes, names, moments, result.case.scenario.clock_s)
    notes = []
    if len(chosen) < len(state.nodes):
        notes.append(f"Showing {len(chosen)} of {len(state.nodes)} nodes, those with the most changes.")
    pending = list(dict.fromkeys(pod for _, pod, at, _ in changes if at == place[PENDING]))
    if unshown := set(pending[max_points // 2 :]):
        changes = [
            (time_s, pod, at, -1 if at == place[PENDING] and pod in unshown else condition)
            for time_s, pod, at, condition in changes
        ]
        ever_shown = {pod for _, pod, _, condition in changes if condition >= 0}
        changes = [change for change in changes if change[1] in ever_shown]
        notes.append(f"Showing {max_points // 2} of {len(pending)} Pending pods.")
    until_s = timeline.horizon_s
    if len(changes) > max_points:
        until_s = changes[max_points - 1][0]
        changes = [change for change in changes if change[0] <= until_s]
        notes.append(f"The slider ends at {time_of_day(until_s, result.case.scenario.clock_s)}.")
    numbers = {pod: i for i, pod in enumerate(dict.fromkeys(change[1] for change in changes))}
    data = {
        "nodes": names,
        "labels": shorten_labels(names, max(MIN_LABEL_LENGTH, MAX_LABELS_LENGTH // len(names))),
        "pods": [state.pod_key(pod) for pod in numbers],
        "conditions": [(CONDITION_WORDS[kind], *CONDITIONS[kind]) for kind in sorted(CONDITIONS)],
        "changes": [(time_s, numbers[pod], *now) for time_s, pod, *now in changes],
        "down": [
            (time_s, place[index], is_down)
            for time_s, index, is_down in zip(
                down.times_s.tolist(), down.rows.tolist(), down.values.tolist(), strict=True
            )
            if index in place and time_s <= until_s
        ],
        "moments": [(name, time_s) for name, time_s in moments.items() if time_s <= until_s],
    }
    return {"data": data, "note": " ".join(notes), "grid": grid}


def _grid(
    changes: list[tuple[float, int, int, int]], names: list[str], moments: dict[str, float], start_s: float
) -> Grid:
    """Tabulate the pods of each node before, during and after the faults, changed nodes first.

    *changes* are (time in seconds, pod, node, condition), where node indexes *names* and a negative condition means no
    pod. *moments* maps each column title to its time in the run, which starts at time of day *start_s*.
    """
    columns = []
    for time_s in moments.values():
        counts = np.zeros((len(names), len(CONDITIONS)), np.int64)
        for node, condition in {change[1]: change[2:] for change in changes if change[0] <= time_s}.values():
            counts[node, condition] += condition >= 0
        columns.append([describe_pods(of_node) for of_node in counts])
    titles = (f"{name.capitalize()} ({time_of_day(time_s, start_s)})" for name, time_s in moments.items())
    rows = sorted(zip(names, *columns, strict=True), key=lambda cells: len(set(cells[1:])) == 1)
    return Grid(
        name="nodes",
        title="Pods on each node",
        columns=(Heading("Node"), *map(Heading, titles)),
        rows=tuple(row(*cells) for cells in rows),
    )
