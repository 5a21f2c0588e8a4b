"""The grids of ``gxsim place``, ``explain`` and ``diff``."""

from collections import Counter
from collections.abc import Iterable, Mapping
from typing import Any

from gxsim.model.notes import LEFT_OUT, Note
from gxsim.plan.diff import MOVES, Difference
from gxsim.plan.explain import EXPLAIN, Explained
from gxsim.plan.place import NODE_REQUESTS, PODS_PLACED, Placed
from gxsim.report.grid import Cell, Grid, Heading, Tone, headings, row
from gxsim.report.words import counted, listed
from gxsim.study.beginning import REFUSED_PODS
from gxsim.units import human_bytes, human_cpu


def placed_grids(placed: Placed, notes: Iterable[Note]) -> list[Grid]:
    """Pods with their nodes, what admission refused, and the load of the nodes; *notes* are those of *placed*."""
    pods = list(placed.pods().rows())
    pending = sum(not pod["node"] for pod in pods)
    rows = tuple(row(pod["pod"], _where(pod)) for pod in pods)
    left_out = listed([f"{count} {kind}" for kind, count in placed.unplaced().items()])
    refused = list(placed.refused().rows())
    missing = sum(workload["missing"] for workload in refused)
    lacking = [counted(pending, "Pending pod")] if pending else []
    lacking += [f"{missing}{' more' if pods else ''} refused by admission"] if missing else []
    if unattached := placed.unattached:
        verb = "does not start as its volume is" if unattached == 1 else "do not start as their volumes are"
        lacking.append(f"{unattached} {verb} attached to another node")
    note = f"{counted(len(pods), 'pod')}, {', '.join(lacking) or 'none Pending'}."
    invalid = sum(n.category == LEFT_OUT and n.first for n in notes)
    note += f" Not counted: {counted(invalid, 'object')} left out, as listed below." if invalid else ""
    note += f" Not placed, as they run to an end: {left_out}." if placed.unplaced() else ""
    columns = headings(PODS_PLACED, "pod", "node")
    grids = [Grid(name="placement", title="Placement", note=note, columns=columns, rows=rows), _node_grid(placed)]
    if refused:
        lines = tuple(row(pod["workload"], Cell(str(pod["missing"]), "bad"), pod["why"]) for pod in refused)
        heads = headings(REFUSED_PODS, "workload", "missing", "why")
        grids.insert(1, Grid(name="refused", title="Refused by admission", columns=heads, rows=lines))
    return grids


def _where(pod: Mapping[str, Any]) -> str | Cell:
    if not pod["node"]:
        return Cell(f"Pending: {pod['why']}", "bad")
    return f"{pod['node']} (Terminating)" if pod["terminating"] else pod["node"]


def _node_grid(placed: Placed) -> Grid:
    rows = tuple(
        row(
            node["node"],
            str(node["pods"]),
            _share_text(node["requests_cpu_milli"], node["allocatable_cpu_milli"], human_cpu),
            _share_text(node["requests_memory_bytes"], node["allocatable_memory_bytes"], human_bytes),
        )
        for node in placed.nodes().rows()
    )
    columns = headings(NODE_REQUESTS, "node", "pods", "requests_cpu_milli", "requests_memory_bytes")
    return Grid(name="nodes", title="Nodes", columns=columns, rows=rows)


def _share_text(amount: int, offered: int, human: Any) -> str:
    share = f" ({100 * amount / offered:.0f}%)" if offered else ""
    return f"{human(amount)} of {human(offered)}{share}"


def explained_grid(explained: Explained) -> Grid:
    """Nodes with the scores their total adds up from, best first, or with the plugin that refuses."""
    plugins = list(explained.nodes.columns)[5:]
    nodes = sorted(explained.nodes.rows(), key=lambda node: (not node["fits"], -(node["total"] or 0)))
    rows = []
    for node in nodes:
        refusal = Cell(f"{node['reasons']} ({node['plugin']})", "bad")
        scores = ", ".join(f"{name} {node[name]}" for name in plugins if node[name] is not None)
        rows.append(row(node["node"], str(node["total"]) if node["fits"] else "–", scores if node["fits"] else refusal))
    columns = (*headings(EXPLAIN, "node", "total"), Heading("Scores by plugin, or refusal"))
    runs = "gxsim places it" if explained.beginning.lacks_pods else "It runs"
    there = f"{runs} on {explained.runs_on}." if explained.runs_on else "It is Pending."
    now = f"The scheduler would choose {explained.chosen} now." if explained.chosen else explained.message
    note = " ".join(part for part in (there, now, _lead(nodes, plugins)) if part)
    return Grid(name="explain", title=explained.pod, note=note, columns=columns, rows=tuple(rows))


def _lead(nodes: list[dict[str, Any]], plugins: list[str]) -> str:
    """Why the best node is ahead of the next, by plugin."""
    fitting = [node for node in nodes if node["fits"]]
    if len(fitting) < 2:
        return ""
    best, following = fitting[:2]
    if best["total"] == following["total"]:
        equal = sum(node["total"] == best["total"] for node in fitting)
        return f"{equal} nodes are equally good; the first by name is shown, the real scheduler takes any of them."
    ahead = {name: (best[name] or 0) - (following[name] or 0) for name in plugins}
    reasons = ", ".join(f"{name} {gain:+d}" for name, gain in ahead.items() if gain)
    return f"{best['node']} is {best['total'] - following['total']} ahead of {following['node']}: {reasons}."


def difference_grids(difference: Difference) -> list[Grid]:
    """Moves by workload, then what changes for the nodes."""
    moves = list(difference.moves.rows())
    rows = tuple(
        row(move["pod"] or move["workload"], str(move["pods"]), _side(move["old"]), _side(move["new"], worse=True))
        for move in moves
    )
    changes = Counter[str]()
    for move in moves:
        changes["gone" if not move["new"] else "new" if not move["old"] else "moved"] += move["pods"]
    note = ", ".join(f"{count} {what}" for what, count in changes.items()) or "No pod moves"
    columns = (Heading("Pod or workload"), *headings(MOVES, "pods", "old", "new"))
    grids = [Grid(name="moves", title="Pods", note=f"{note}.", columns=columns, rows=rows)]
    return [*grids, _changed_nodes(difference)]


def _side(node: str, *, worse: bool = False) -> Cell:
    return Cell(node or "–", "bad" if node == "Pending" and worse else "")


def _changed_nodes(difference: Difference) -> Grid:
    pending = {node["node_lost"]: node for node in difference.survival.rows()}
    rows = []
    for node in difference.nodes.rows():
        lost = pending.get(node["node"], {})
        old, new = lost.get("old_pending"), lost.get("new_pending")
        tone: Tone = "bad" if (new or 0) > (old or 0) else "good" if (new or 0) < (old or 0) else ""
        rows.append(
            row(
                node["node"],
                _arrow(node["old_pods"], node["new_pods"]),
                _arrow(*(_share(node, side, "cpu_milli") for side in ("old", "new"))),
                _arrow(*(_share(node, side, "memory_bytes") for side in ("old", "new"))),
                Cell(_arrow(old, new), tone),
            )
        )
    columns = (
        *headings(NODE_REQUESTS, "node", "pods", "requests_cpu_milli", "requests_memory_bytes"),
        Heading("Pending without it", True),
    )
    legend = "Pending without it: pods that no other node could take; those with a volume on the node do not count."
    return Grid(name="nodes", title="Nodes", legend=legend, columns=columns, rows=tuple(rows))


def _share(node: dict[str, Any], side: str, amount: str) -> str | None:
    requests, offered = node[f"{side}_requests_{amount}"], node[f"{side}_allocatable_{amount}"]
    return f"{100 * requests / offered:.0f}%" if offered else None


def _arrow(old: Any, new: Any) -> str:
    if old == new:
        return "–" if old is None else str(old)
    return f"{'–' if old is None else old} → {'–' if new is None else new}"
