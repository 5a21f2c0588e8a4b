"""Draw how full the nodes are: with their pods as blocks, or as a curve over all nodes if there are many."""

import zlib
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Any

import numpy as np
lazy from matplotlib.axes import Axes

from gxsim.model.k8s.node_names import shorten_node_names
from gxsim.report.capacity.devices import sum_devices
from gxsim.report.capacity.node_contents import UNUSABLE, ContentBlock, Contents, NodeContents
from gxsim.report.charts.bar_rows import Bar, BarRow, Key, count_lines, draw_rows
from gxsim.report.charts.canvas import Canvas, get_colour
from gxsim.report.text.formatting import listed
from gxsim.util.units import counted, human_bytes, human_cpu

RESOURCES = (("CPU requests (cores)", 1000, human_cpu), ("Memory requests (GiB)", 2**30, human_bytes))
NAMESPACE_COLOURS = ("answering", "warn", "good", "arrived", "waiting")  # "bad" is reserved for failures
OTHERS, FREE, LOST_CAPACITY = Key("other namespaces", "down"), Key("free", "line"), Key("unusable", "bad")
USED_GPU, STRANDED_GPU = Key("used GPU", "ink"), Key("stranded GPU", "starting")
FULLNESS_STYLES = (("answering", "-"), ("warn", "-"), ("arrived", "--"), ("waiting", "--"))
FEW_NODES = 8  # up to this size, a comparison draws the unchanged nodes too, and fullness has bars per node
CURVE_LINES = 13


def draw_nodes(sides: Sequence[Contents], canvas: Canvas, *, arrived: str = "moved here") -> None:
    """Draw one cluster, or two with the same nodes. *arrived* labels the marked pods."""
    versions = list(zip(*(side.nodes for side in sides), strict=True))
    changed = [nodes for nodes in versions if _summarise(nodes[0]) != _summarise(nodes[-1])]
    shown = changed if changed and len(versions) > FEW_NODES else versions
    canvas.notes += [sentence for side in sides for sentence in _describe_totals(side)]
    if len(shown) * len(sides) > canvas.max_rows:
        _draw_many_nodes(sides, canvas)
        return
    if len(shown) < len(versions):
        canvas.notes.append(f"Showing the {len(shown)} of {len(versions)} nodes that change.")
    short_names = shorten_node_names(nodes[0].name for nodes in versions)
    has_pools = len(set(map(_get_pool, versions))) > 1
    rows, labels, pools = [], [], []
    for nodes in sorted(shown, key=_get_pool):
        for node, side in zip(nodes, sides, strict=True):
            rows.append(node)
            labels.append(", ".join(filter(None, (short_names[node.name], side.heading.lower(), node.condition))))
            pools.append(_get_pool(nodes) if has_pools else "")
    panels = _draw_blocks(canvas, rows, labels, pools, Key(arrived, "starting"))
    if len(sides) > 1:
        for resource, ax in panels.items():
            canvas.set_panel_title(ax, _describe_change(sides, resource))
    canvas.notes.append("Each block is a pod.")
    if without := sum(not any(block.requests) for node in sides[-1].nodes for block in node.blocks):
        canvas.notes.append(f"Not shown: {counted(without, 'pod')} without requests.")


def _get_pool(versions: Sequence[NodeContents]) -> str:
    """Return the pool of a node, given its *versions* before and after a change. It may be missing from one."""
    return versions[0].pool or versions[-1].pool


def _summarise(node: NodeContents) -> object:
    """Return a value that is equal for nodes with the same capacity, condition and pods."""
    return node.offered, node.condition, sorted(node.blocks), node.gpus


def _describe_change(sides: Sequence[Contents], resource: int) -> str:
    """Say how the requests of all pods for *resource*, including Pending ones, differ between two *sides*."""
    totals = []
    for side in sides:
        placed = [block for node in side.nodes for block in node.blocks]
        totals.append(sum(block.requests[resource] for block in (*placed, *side.pending)))
    name, format_amount = ("CPU", "Memory")[resource], RESOURCES[resource][2]
    before, after = format_amount(totals[0]), format_amount(totals[-1])
    if before == after:
        return f"{name} requests stay at {after}."
    return f"{name} requests {'rise' if totals[-1] > totals[0] else 'fall'} from {before} to {after}."


def _describe_totals(side: Contents) -> Iterator[str]:
    """Yield a sentence on the Pending pods and one on the GPUs of the usable nodes, if there are any."""
    heading = f"{side.heading}, " if side.heading else ""
    if side.pending:
        cpu, memory = np.sum([block.requests for block in side.pending], axis=0).tolist()
        namespaces = [name for name, _ in Counter(block.namespace for block in side.pending).most_common()]
        pods = f"{counted(len(side.pending), 'pod')} with {human_cpu(cpu)} CPU and {human_bytes(memory)} of memory"
        yield f"{heading}Pending: {pods}, in {listed(namespaces)}."
    gpus = sum_devices(node.gpus for node in side.nodes if node.gpus and node.condition not in UNUSABLE)
    if gpus.allocatable:
        yield f"{heading}GPUs: {gpus.describe()}."


def _draw_blocks(
    canvas: Canvas, nodes: Sequence[NodeContents], labels: Sequence[str], pools: Sequence[str], arrived: Key
) -> dict[int, Axes]:
    """Draw a panel per resource with a row per node, and return those of CPU and memory.

    Each of the *pools* of the rows gets a heading, unless it is empty. A single panel shows the scarcer of the two.
    """
    keys = _colour_namespaces([block for node in nodes for block in node.blocks])
    has_gpus = any(node.gpus for node in nodes) and not canvas.is_single_panel
    resources = [0, 1]
    if canvas.is_single_panel:
        resources = [max(resources, key=lambda resource: sum(_percent(node, resource) for node in nodes))]
    panels = canvas.add_panels([count_lines(len(nodes) + len(set(pools) - {""}))], 3 if has_gpus else 2, sharey=True)
    labelled = list(zip(labels, nodes, strict=True))
    for ax, resource in zip(panels, resources, strict=False):
        xlabel, unit, _ = RESOURCES[resource]
        rows = [_pod_row(label, node, resource, keys, arrived) for label, node in labelled]
        _draw_by_pool(canvas, ax, rows, pools, xlabel, unit=unit, edgecolor=get_colour("paper"), linewidth=0.3)
    if has_gpus:
        _draw_by_pool(canvas, panels[2], [_gpu_row(label, node) for label, node in labelled], pools, "GPUs")
    return dict(zip(resources, panels, strict=False))


def _draw_by_pool(
    canvas: Canvas, ax: Axes, rows: Sequence[BarRow], pools: Sequence[str], xlabel: str, **style: Any
) -> None:
    """Draw *rows*, which are sorted by their *pools*, with a heading above those of each pool."""
    spaced, headings = list[BarRow](), dict[str, int]()
    for row, pool in zip(rows, pools, strict=True):
        if pool and pool not in headings:
            headings[pool] = len(spaced)
            spaced.append(BarRow("", (), ""))
        spaced.append(row)
    draw_rows(canvas, ax, spaced, xlabel, **style)
    for pool, y in headings.items():
        text = canvas.shorten([f"pool {pool}"], 0.3)[0]
        ax.annotate(text, (0, y), (3, 0), ("axes fraction", "data"), "offset points", va="center", weight="bold")


def _colour_namespaces(blocks: Sequence[ContentBlock]) -> dict[str, Key]:
    """Colour the namespaces with the largest requests.

    A namespace's name decides its colour, so it is the same in every figure unless an earlier name has taken it.
    """
    totals = [sum(block.requests[resource] for block in blocks) or 1 for resource in (0, 1)]
    shares = defaultdict[str, float](float)
    for namespace, (cpu, memory), _ in blocks:
        shares[namespace] += cpu / totals[0] + memory / totals[1]
    names = sorted(sorted(shares, key=lambda name: (-shares[name], name))[: len(NAMESPACE_COLOURS)])
    owners: dict[int, str] = {}
    for name in names:
        owners.setdefault(zlib.crc32(name.encode()) % len(NAMESPACE_COLOURS), name)
    spare = [slot for slot in range(len(NAMESPACE_COLOURS)) if slot not in owners]
    owners |= zip(spare, [name for name in names if name not in owners.values()], strict=False)
    return {name: Key(name, NAMESPACE_COLOURS[slot]) for slot, name in owners.items()}


def _pod_row(label: str, node: NodeContents, resource: int, keys: Mapping[str, Key], arrived: Key) -> BarRow:
    """Stack the requests for *resource* (0 is CPU, 1 is memory) by namespace, with the moved pods last."""
    bars, requested = [], 0
    for block in sorted(node.blocks, key=lambda block: (block.has_arrived, block.namespace not in keys, block)):
        key = arrived if block.has_arrived else keys.get(block.namespace, OTHERS)
        bars.append(Bar(requested, requested + block.requests[resource], key))
        requested += block.requests[resource]
    if node.offered is None:
        return BarRow(label, bars, "size unknown")
    offered, format_amount = node.offered[resource], RESOURCES[resource][2]
    if node.condition in UNUSABLE:
        return BarRow(label, [*bars, Bar(requested, offered, LOST_CAPACITY)], "")
    text = f"{format_amount(abs(offered - requested))} {'free' if requested <= offered else 'over'}"
    return BarRow(label, [*bars, Bar(requested, offered, FREE)], text)


def _gpu_row(label: str, node: NodeContents) -> BarRow:
    if not (gpus := node.gpus):
        return BarRow(label, (), "")
    if node.condition in UNUSABLE:
        return BarRow(label, [Bar(0, gpus.allocatable, LOST_CAPACITY)], "")
    used, usable = gpus.allocatable - gpus.free, gpus.allocatable - gpus.stranded
    bars = [Bar(0, used, USED_GPU), Bar(used, usable, FREE), Bar(usable, gpus.allocatable, STRANDED_GPU)]
    return BarRow(label, bars, f"{gpus.free} free")


def _percent(node: NodeContents, resource: int) -> float:
    return 100 * node.requested(resource) / max(node.offered[resource], 1) if node.offered else 0.0


def _draw_many_nodes(sides: Sequence[Contents], canvas: Canvas) -> None:
    percents = {}
    for side in reversed(sides):
        usable = [node for node in side.nodes if node.condition not in UNUSABLE and node.offered]
        for resource, name in enumerate(("CPU", "memory")):
            label = f"{name} requests {side.heading.lower()}".strip()
            percents[label] = {node.name: _percent(node, resource) for node in usable}
    names_by_condition = defaultdict[str, list[str]](list)
    for node in sides[-1].nodes:
        names_by_condition[node.condition].append(node.name)
    for condition, names in names_by_condition.items():
        if condition:
            canvas.notes.append(f"{condition[0].upper()}{condition[1:]}: {listed(names, 3)}.")
    draw_fullness(canvas, canvas.add_panels([CURVE_LINES])[0], percents)
    unknown = [node.name for node in sides[-1].nodes if node.offered is None]
    if unknown:
        canvas.notes.append(f"Not shown, because their size is unknown: {listed(unknown, 3)}.")
    if not unknown or any(percents.values()):
        canvas.notes.append(describe_fullest_node(percents))


def describe_fullest_node(percents: Mapping[str, Mapping[str, float]]) -> str:
    """Name the highest of the *percents* of allocatable, which are by series and node name."""
    values = [(value, name, label) for label, series in percents.items() for name, value in series.items()]
    if not values:
        return "No node is usable."
    peak, name, label = max(values)
    return f"The fullest node is {name} ({label}: {peak:.0f}%)."


def draw_fullness(canvas: Canvas, ax: Axes, percents: Mapping[str, Mapping[str, float]]) -> None:
    """Draw up to four series of *percents* of allocatable by node name: as bars for few nodes, or else as curves."""
    names = list(dict.fromkeys(name for series in percents.values() for name in series))
    styled = list(zip(percents.items(), FULLNESS_STYLES, strict=False))
    if len(names) <= FEW_NODES:
        height = 0.8 / max(len(percents), 1)
        for index, ((label, series), (colour, _)) in enumerate(styled):
            rows = [names.index(name) - 0.4 + index * height for name in series]
            ax.barh(rows, [*series.values()], height, align="edge", color=get_colour(colour), label=label)
        ax.axvline(100, color=get_colour("ink"), linewidth=1)
        ax.set_yticks(range(len(names)), canvas.shorten(names, 0.3))
        ax.set(xlabel="% of allocatable", ylim=(max(len(names), 1) - 0.5, -0.5))
        ax.grid(axis="x", alpha=0.4)
    else:
        for (label, series), (colour, dashes) in styled:
            ranks, values = range(1, len(series) + 1), sorted(series.values(), reverse=True)
            ax.step(ranks, values, dashes, where="mid", color=get_colour(colour), label=label)
        ax.axhline(100, color=get_colour("ink"), linewidth=1)
        ax.set(xlabel="nodes, fullest first", ylabel="% of allocatable", xlim=(1, len(names)))
        ax.set_ylim(bottom=0, auto=None)
        ax.grid(axis="y", alpha=0.4)
    if not canvas.is_single_panel:
        ax.legend(loc="upper left", bbox_to_anchor=(1, 1), fontsize="small", frameon=False)
