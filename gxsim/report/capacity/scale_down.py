"""Report the nodes that autoscalers remove or replace: because they are underused, or have drifted."""

from collections import Counter
from collections.abc import Iterable, Iterator

from gxsim.analysis.fit.placement.cost import CostRow
from gxsim.analysis.fit.placement.scale_down import SCALE_DOWN, ScaleDownRow
from gxsim.analysis.fixes.edits.rollout_tables import DriftedNodeRow
from gxsim.kube.node_pools.disruption import KeepCause, ScaleDownAction
from gxsim.kube.node_pools.drift import DELETED
from gxsim.model.base.table import Joined, Table
from gxsim.report.capacity.names import join_names, join_nodes
from gxsim.report.common.cost import settled_cost_lines
from gxsim.report.text.formatting import approximate_duration, counted, listed
from gxsim.report.text.grid import Cell, Grid, Heading, Tone, row
from gxsim.report.text.table_drawing import draw_table

TONES: dict[str, Tone] = {
    ScaleDownAction.REMOVE: "good",
    ScaleDownAction.REPLACE: "good",
    ScaleDownAction.UNKNOWN: "warn",
    ScaleDownAction.KEEP: "",
}
AUTOSCALER_NAMES = {"karpenter": "Karpenter"}
CHANGES = (ScaleDownAction.REMOVE, ScaleDownAction.REPLACE)


def scale_down_headline(scale_down: Table[ScaleDownRow]) -> str:
    """Say how many nodes the autoscalers would remove and replace."""
    nodes = [node for node in scale_down.records() if node.autoscaler]
    names = {AUTOSCALER_NAMES.get(node.autoscaler, node.autoscaler) for node in nodes}
    subject = names.pop() if len(names) == 1 else "The autoscalers"
    counts = {action: sum(node.action == action for node in nodes) for action in ScaleDownAction}
    outcomes = [f"{action} {counts[action]}" for action in CHANGES if counts[action]]
    total = f"of the {counted(len(nodes), 'node')} in autoscaled pools"
    doubt = f" The outcome for {unknown} is unknown." if (unknown := counts[ScaleDownAction.UNKNOWN]) else ""
    return f"{subject} would {listed(outcomes) if outcomes else 'remove none'} {total}.{doubt}"


def scale_down_grid(scale_down: Table[ScaleDownRow]) -> Grid:
    """Tabulate what happens to each autoscaled node. Nodes with the same outcome share a row."""
    groups: dict[tuple[str, str, str, frozenset[str]], list[str]] = {}
    for node in sorted(scale_down.records(), key=lambda node: [*TONES].index(node.action)):
        if node.causes != KeepCause.NOT_AUTOSCALED:
            merged = frozenset([node.node, *node.merged_with.items] if node.merged_with else ())
            key = node.pool.partition("/")[0], node.action, _explain(node), merged
            groups.setdefault(key, []).append(node.node)
    rows = tuple(
        row(join_nodes(names, 24), pool, Cell(action, TONES[action]), why)
        for (pool, action, why, _), names in groups.items()
    )
    columns = (
        Heading("Node"),
        Heading("Pool"),
        *(Heading(title, keep_if_constant=True) for title in ("Action", "Why")),
    )
    return Grid(name=SCALE_DOWN.name, title="Scale-down", columns=columns, rows=rows)


def _explain(node: ScaleDownRow) -> str:
    if node.action == ScaleDownAction.REMOVE:
        return "its pods fit on the other nodes" if node.to_move else "it is empty"
    if node.action == ScaleDownAction.REPLACE:
        new = f"one cheaper {node.replacement or 'node'}"
        return f"{new} replaces them all" if node.merged_with else f"its pods fit on the others plus {new}"
    return _with_workloads(node.why, node.workloads)


def _with_workloads(why: str, workloads: Joined) -> str:
    return f"{why} ({join_names(workloads.items, 28)})" if workloads else why


def describe_settled_cost(
    scale_down: Table[ScaleDownRow], cost: Table[CostRow], baseline: Table[CostRow] | None = None
) -> list[str]:
    """Give the nodes and the cost that are left after the scale-down. For *baseline*, see ``settled_cost_lines``."""
    may_be_lower = any(node.action == ScaleDownAction.UNKNOWN for node in scale_down.records())
    return settled_cost_lines(cost, may_be_lower=may_be_lower, baseline=baseline)


def describe_keeping_pods(scale_down: Table[ScaleDownRow]) -> Iterator[str]:
    """Yield the workloads whose pods keep nodes, and the causes."""
    kept = [node for node in scale_down.records() if node.action == ScaleDownAction.KEEP and node.workloads]
    if kept:
        workloads = _rank_by_frequency(name for node in kept for name in node.workloads.items)
        causes = listed(_rank_by_frequency(node.causes for node in kept), 2)
        yield f"Pods of {join_names(workloads, 36)} keep {counted(len(kept), 'node')} from scale-down ({causes})."


def _rank_by_frequency(names: Iterable[str]) -> list[str]:
    return [name for name, _ in Counter(sorted(names)).most_common()]


def describe_drift(drifted: Table[DriftedNodeRow] | None) -> Iterator[str]:
    """Yield a sentence on how many nodes drift, and how long their replacement takes."""
    drifted = drifted and drifted.keep(lambda node: node.fields != DELETED)
    if drifted and (times_s := [node.ends_s for node in drifted.records() if node.ends_s is not None]):
        count = f"{len(times_s)} of " if len(times_s) < len(drifted) else ""
        nodes = counted(len(drifted), "drifted node")
        yield f"Karpenter replaces {count}{nodes} in {approximate_duration(max(times_s))}."


def drift_grids(drifted: Table[DriftedNodeRow] | None) -> list[Grid]:
    """Tabulate the drifted nodes, if there are any."""
    outcome = Heading("Outcome", keep_if_constant=True), _describe_drift_outcome
    return [draw_table(drifted, "Drifted nodes", "node", "pool", "fields", outcome)] if drifted else []


def _describe_drift_outcome(node: DriftedNodeRow) -> str | Cell:
    if node.ends_s is not None:
        return f"replaced after {approximate_duration(node.ends_s)}"
    outcome = "unknown" if node.replaced is None else "stays"
    return Cell(f"{outcome}: {_with_workloads(node.why, node.workloads)}", "warn")
