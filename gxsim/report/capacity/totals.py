"""Show where capacity goes: the table ``totals`` in readable units, and what stands out in it."""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import DOWN_GROUP, NO_GROUP, PENDING_GROUP, Grouping, GroupKind
from gxsim.analysis.fit.placement.pool_table import PoolTotalsRow
from gxsim.analysis.fit.placement.resource_table import IDLE
from gxsim.analysis.fit.placement.totals import AMOUNT_UNITS, TOTALS, CapacityTotals, find_fullest_resource
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.notes import ABOUT_USAGE
from gxsim.report.capacity.group_cells import (
    MAX_NOTEBOOK_GROUPS,
    GridColumn,
    build_group_grid,
    find_group_of_nodes,
    format_number,
    name_groups,
    title_of,
)
from gxsim.report.capacity.prices import describe_list_prices, describe_missing_prices
from gxsim.report.capacity.storage import storage_grids
from gxsim.report.capacity.totals_change import change_answer
from gxsim.report.common.answer import Answer
from gxsim.report.common.block import Foot
from gxsim.report.common.cost import SPOT_ON_DEMAND
from gxsim.report.text.formatting import counted, listed, plural
from gxsim.report.text.grid import Cell, Grid, Heading
from gxsim.report.text.name_lists import current_name_lists
from gxsim.util.units import human_cpu

Row = Mapping[str, Any]
TOTAL = "total"
TITLES = {"cpu_milli": "CPU", "memory_bytes": "Memory"}
COSTS = ("cost_per_month", "idle_cost_per_month")
MAX_SCREEN_GROUPS = 8  # of pods; the others share a row
MAX_NAMED_GROUPS = 3
# In a narrower terminal, these columns may give way.
WIDTH_FOR_COST, WIDTH_FOR_IDLE_COST = 95, 120


def totals_answer(result: CapacityTotals) -> Answer:
    """Report the totals of ``Cluster.capacity``, or their change."""
    if result.totals_change is not None:
        return change_answer(result)
    prices = result.prices
    assumed = [describe_list_prices(prices.list_dates, prices.list_regions)] if prices.list_dates else []
    assumed += [SPOT_ON_DEMAND] if prices.spot else []
    return Answer(
        headline=totals_headline(result),
        table=totals_grid(result, MAX_NOTEBOOK_GROUPS),
        foot=Foot(assumed=assumed, not_checked=list(describe_missing_prices(prices))) + explain_totals(result),
        details=lambda: storage_grids(result),
        document=dict,
        beginning=result.beginning,
        about=(ABOUT_USAGE,),
    )


def totals_headline(result: CapacityTotals) -> str:
    """Name the fullest group of nodes or the dearest groups of pods, and say how much is idle."""
    if result.grouping.is_of_nodes and not list_groups(result):
        return "No node is Ready."
    leader = f"{describe_fullest(result)}." if result.grouping.is_of_nodes else _describe_largest(result)
    return f"{leader} {describe_idle_cost(result)}".strip()


def describe_fullest(result: CapacityTotals) -> str:
    """Phrase the fullest group of nodes, such as "Pool general has 79% of its CPU requested"."""
    groups = list_groups(result)
    fullest = groups[0]
    if result.sort_by or result.grouping.then:
        fullest = max(groups, key=lambda group: find_fullest_resource(group)[1])
    group = " in ".join(name_groups(result.grouping, groups)[groups.index(fullest)])
    resource, share = find_fullest_resource(fullest)
    name = f"{result.grouping.kind.capitalize()} {group}"
    if result.grouping.kind is GroupKind.NODE_LABEL:
        name = f"The group {result.grouping.label}={group}"
    return f"{name} has {share:.0%} of its {resource_label(resource)} requested"


def _describe_largest(result: CapacityTotals) -> str:
    groups = list_groups(result)
    if not groups:
        return "No pod has a node."
    total = sum_rows(groups, TOTAL)
    largest = sorted(groups, key=lambda group: (-(group["cost_per_month"] or 0), -group["requests_cpu_milli"]))
    named = [group for group in largest if not _is_unlabelled(group)][: min(MAX_NAMED_GROUPS, len(groups) - 1) or 1]
    if total["cost_per_month"]:
        column, whole = "cost_per_month", f"the {_format_cost(total)} a month that pods cost"
    else:
        column, whole = "requests_cpu_milli", f"the {human_cpu(total['requests_cpu_milli'])} CPU that pods request"
    if not (named and total[column]):
        return f"There {plural(total['pods'], 'is', 'are')} {counted(total['pods'], 'pod')} on nodes."
    share = sum(group[column] for group in named) / total[column]
    names = listed([" in ".join(reversed(names)) for names in name_groups(result.grouping, named)])
    sentence = f"{names} {plural(len(named), 'takes', 'take')} {share:.0%} of {whole}."
    if unlabelled := sum(group[column] for group in groups if _is_unlabelled(group)):
        sentence += f" Pods without the label take {unlabelled / total[column]:.0%}."
    return sentence


def _is_unlabelled(group: Row) -> bool:
    return NO_GROUP in (group["group"], group["subgroup"])


def describe_idle_cost(result: CapacityTotals) -> str:
    """Say which share of the bill no pod is charged for. It is empty without prices."""
    total = sum_rows(list(result.totals.rows()), TOTAL)
    if not (total["cost_per_month"] and total["idle_cost_per_month"]):
        return ""
    share = total["idle_cost_per_month"] / total["cost_per_month"]
    return f"The nodes cost {_format_cost(total)} a month, of which {share:.0%} pays for idle capacity."


def explain_totals(result: CapacityTotals) -> Foot:
    """Say how pods are charged, and how many of them lack usage."""
    total, assumed, not_checked = sum_rows(list_groups(result), TOTAL), [], []
    if total["cost_per_month"] and not result.grouping.is_of_nodes:
        assumed.append("Each pod is charged for what it requests, or for what it uses if that is more.")
    if 0 < (total["pods_without_usage"] or 0) < (total["pods"] or 0):
        not_checked.append(f"The usage of {total['pods_without_usage']} of {total['pods']} pods is unknown.")
    return Foot(assumed=assumed, not_checked=not_checked)


def list_groups(result: CapacityTotals) -> list[Row]:
    """Return the rows of ``totals`` without the idle rest, and without what is down or Pending."""
    groups: list[Row] = [group for group in result.totals.rows() if group["group"] != IDLE and not is_absent(group)]
    if result.grouping == Grouping() and not result.sort_by:  # The control plane comes last, however full it is.
        pools = [pool.pool for pool in result.totals_by_pool.records()]
        groups.sort(key=lambda group: pools.index(group["group"]))
    return groups


def list_absent_groups(result: CapacityTotals, max_groups: int) -> list[Row]:
    """Return the rows of what is down or Pending. Beyond *max_groups* of either, the others share a row."""
    rows = []
    for name in (DOWN_GROUP, PENDING_GROUP):
        groups = [group for group in result.totals.rows() if name in (group["group"], group["subgroup"])]
        folded = fold_groups(groups, max_groups)
        if len(folded) < len(groups):
            folded[-1] = {**folded[-1], "group": name, "subgroup": folded[-1]["group"]}
        rows += folded
    return rows


def is_absent(group: Row) -> bool:
    """Return True if *group* holds what is down or Pending."""
    return not {DOWN_GROUP, PENDING_GROUP}.isdisjoint((group["group"], group["subgroup"]))


def sum_rows(rows: Sequence[Row], name: str) -> Row:
    """Sum *rows* of ``totals`` into a group *name*. A cost is None unless all are known and in one currency."""
    currencies = {entry["currency"] for entry in rows}
    total: dict[str, Any] = {"group": name, "subgroup": "", "currency": min(currencies, default="")}
    for column in rows[0] if rows else [column.name for column in TOTALS.columns]:
        if column not in ("by", "group", "subgroup", "kind", "currency"):
            amounts = [entry[column] for entry in rows if entry[column] is not None]
            total[column] = sum(amounts) if amounts else None
    if len(currencies) > 1 or any(entry["cost_per_month"] is None for entry in rows):
        total |= dict.fromkeys((*COSTS, "unused_cost_per_month"))
    return total


def fold_groups(groups: Sequence[Row], max_groups: int) -> list[Row]:
    """Return at most *max_groups* rows, of which the last sums the rest."""
    if len(groups) <= max_groups:
        return list(groups)
    others = groups[max_groups - 1 :]
    return [*groups[: max_groups - 1], sum_rows(others, f"{len(others)} others")]


def totals_grid(result: CapacityTotals, max_groups: int = MAX_SCREEN_GROUPS) -> Grid:
    """Tabulate the totals. Unless all names are wanted, the groups of pods beyond *max_groups* share a row."""
    grouping, groups = result.grouping, list_groups(result)
    is_complete = bool(current_name_lists().min_names)
    entries = groups if grouping.is_of_nodes or is_complete else fold_groups(groups, max_groups)
    idle = [entry for entry in result.totals.rows() if entry["group"] == IDLE]
    entries = [*entries, *(entry for entry in idle if entry["cost_per_month"] is not None)]
    if len(entries) > 1:
        entries.append(sum_rows([*groups, *idle], TOTAL))
    absent = list_absent_groups(result, len(result.totals) if is_complete else max_groups)
    is_long = len(entries) > max_groups + 2  # A terminal may cut its last rows.
    entries = [*absent, *entries] if is_long else [*entries, *absent]

    if grouping == Grouping() and not result.sort_by:
        return _pools_grid(result, entries)
    if grouping.is_of_nodes:
        columns = list(_list_node_columns(result, entries))
    else:
        columns = list(_list_pod_columns(result, entries, with_limits=is_complete))
    columns += _list_gpu_columns(entries)
    columns += _list_cost_columns(entries, is_of_nodes=grouping.is_of_nodes)
    if result.sort_by and not result.sort_by.startswith(("requests_", "cost_")) and result.sort_by != "pods":
        columns.append((result.sort_by, [format_number(result.sort_by, entry[result.sort_by]) for entry in entries]))
    grid = build_group_grid(TOTALS.name, title_of(grouping), grouping, entries, columns)
    return replace(grid, min_rows=len(entries)) if absent and not is_long else grid


def _pools_grid(result: CapacityTotals, entries: Sequence[Row]) -> Grid:
    """Give each resource of each pool a row. The pool's nodes and cost are in its first."""
    pools = {pool.pool: pool for pool in result.totals_by_pool.records()}
    lines = []
    for entry in entries:
        gpus = [name for name in _list_gpus(entry) if entry["group"] in pools and entry[f"allocatable_{name}"]]
        lines += [(entry, resource) for resource in (*AMOUNT_UNITS, *gpus)]
    groups, counts, requested, after_failure, used = [], [], [], list[str | Cell](), list[str | Cell]()
    for entry, resource in lines:
        pool, is_first = pools.get(entry["group"]), resource == "cpu"
        groups.append(entry if is_first else {**entry, **dict.fromkeys(COSTS)})
        count = counted(entry["pods"], "pod") if entry["nodes"] is None else str(entry["nodes"])
        counts.append(count if is_first else "")
        requested.append(_describe_requests(entry, resource, pool))
        n1_percents = {"cpu": pool.cpu_n1_percent, "memory": pool.memory_n1_percent} if pool else {}
        after_failure.append(_percent_cell(n1_percents[resource]) if resource in n1_percents else "")
        used.append(_share_cell(entry, "usage", AMOUNT_UNITS[resource]) if resource in AMOUNT_UNITS else "")
    columns: list[GridColumn] = [("Nodes", counts), (Heading("Requested", keep_if_constant=True), requested)]
    columns.append(("Requested if a node fails", after_failure))
    columns += [("Used", used)] if _has_values(entries, "usage_cpu_milli") else []
    columns += list(_list_cost_columns(groups, is_of_nodes=True))[:1]
    return build_group_grid(TOTALS.name, title_of(result.grouping), result.grouping, groups, columns)


def _describe_requests(entry: Row, resource: str, pool: PoolTotalsRow | None) -> str:
    """Say how much of a *resource* the pods of *entry* request, as in "79% of 70.6 CPU"."""
    if resource not in AMOUNT_UNITS:
        return f"{entry[f'requests_{resource}']} of {entry[f'allocatable_{resource}']} {resource}"
    amount, label = AMOUNT_UNITS[resource], resource_label(resource)
    if pool is None:
        return f"{_format_share(amount, entry[f'requests_{amount}'], entry[f'allocatable_{amount}'])} {label}"
    if resource == "cpu":
        requested, allocatable = pool.requested_cpu_milli, pool.allocatable_cpu_milli
    else:
        requested, allocatable = pool.requested_memory_bytes, pool.allocatable_memory_bytes
    remark = ", with Pending pods" if requested > entry[f"requests_{amount}"] else ""
    return f"{_format_share(amount, requested, allocatable)} {label}{remark}"


def _format_share(amount: str, requested: int, allocatable: int | None) -> str:
    if not allocatable:
        return format_number(amount, requested)
    return f"{requested / allocatable:.0%} of {format_number(amount, allocatable)}"


def _list_node_columns(result: CapacityTotals, entries: Sequence[Row]) -> Iterator[GridColumn]:
    """Yield the capacity of groups of nodes, and the shares of it that are requested and used."""
    count = "pods" if result.grouping.kind is GroupKind.NODE else "nodes"
    yield count.capitalize(), [format_number(count, entry[count]) for entry in entries]
    if count == "nodes" and any(map(is_absent, entries)):
        yield "Pods", [str(entry["pods"]) for entry in entries]
    for amount, title in TITLES.items():
        requested = [_format_share(amount, row[f"requests_{amount}"], row[f"allocatable_{amount}"]) for row in entries]
        yield f"{title} requested", requested
        if _has_values(entries, f"usage_{amount}"):
            yield f"{title} used", [_share_cell(entry, "usage", amount) for entry in entries]


def _optional(title: str, min_terminal_width: int) -> Heading:
    return Heading(title, True, min_terminal_width, keep_if_constant=True)


def _list_pod_columns(result: CapacityTotals, entries: Sequence[Row], *, with_limits: bool) -> Iterator[GridColumn]:
    """Yield what groups of pods request and use."""
    yield "Pods", ["" if entry["group"] == IDLE else str(entry["pods"]) for entry in entries]
    for amount, noun in TITLES.items():
        titles = {"requests": f"{noun} requested", "usage": f"{noun} used"}
        if with_limits:
            titles["limits"] = f"{noun} limits"
        for measure, title in titles.items():
            if _has_values(entries, name := f"{measure}_{amount}"):
                yield title, ["" if entry["group"] == IDLE else format_number(name, entry[name]) for entry in entries]
            if measure == "requests" and result.node_groups:
                yield f"Share of the {noun}", [_format_share_of_nodes(result, entry, amount) for entry in entries]


def _format_share_of_nodes(result: CapacityTotals, entry: Row, amount: str) -> str:
    nodes = find_group_of_nodes(result.grouping, entry, result.node_groups)
    allocatable = nodes[f"allocatable_{amount}"] if nodes else None
    return f"{entry[f'requests_{amount}'] / allocatable:.0%}" if allocatable else ""


def _list_gpus(entry: Row) -> list[str]:
    names = (name.removeprefix("requests_") for name in entry if name.startswith("requests_"))
    return list(filter(ACCELERATOR.fullmatch, names))


def _list_gpu_columns(entries: Sequence[Row]) -> Iterator[GridColumn]:
    if not (entries and (gpus := _list_gpus(entries[0]))):
        return
    cells = []
    for entry in entries:
        requested = sum(entry[f"requests_{name}"] for name in gpus)
        allocatable = sum(entry[f"allocatable_{name}"] or 0 for name in gpus)
        cells.append(f"{requested} of {allocatable}" if allocatable else str(requested or "–"))
    yield "GPUs in use", cells


def _list_cost_columns(entries: Sequence[Row], *, is_of_nodes: bool) -> Iterator[GridColumn]:
    priced = [entry for entry in entries if entry["cost_per_month"] is not None]
    if not priced:
        return
    currencies = {entry["currency"] for entry in priced}
    currency = min(currencies) if len(currencies) == 1 else ""
    decimals = 0 if max(entry["cost_per_month"] for entry in priced) >= 100 else 2
    period = f"({currency}/month)" if currency else "per month"
    titles: dict[str, str | Heading] = {"cost_per_month": f"Cost {period}"}
    if is_of_nodes:
        titles["cost_per_month"] = _optional(f"Cost {period}", WIDTH_FOR_COST)
        titles["idle_cost_per_month"] = _optional(f"Idle cost {period}", WIDTH_FOR_IDLE_COST)
    else:
        titles["unused_cost_per_month"] = f"Cost of unused requests {period}"
    for name, title in titles.items():
        if _has_values(entries, name):
            cells = []
            for entry in entries:
                unit = "" if currency else entry["currency"]
                cells.append("" if entry[name] is None else f"{entry[name]:,.{decimals}f} {unit}".strip())
            yield title, cells


def _has_values(entries: Sequence[Row], name: str) -> bool:
    return any(entry[name] is not None for entry in entries)


def _format_cost(entry: Row) -> str:
    return format_money(entry["cost_per_month"], entry["currency"])


def _share_cell(entry: Row, measure: str, amount: str) -> Cell:
    part, allocatable = entry[f"{measure}_{amount}"], entry[f"allocatable_{amount}"]
    return Cell("–") if part is None or not allocatable else _percent_cell(100 * part / allocatable)


def _percent_cell(percent: float | None) -> Cell:
    if percent is None:
        return Cell("no node left", "warn")
    return Cell(f"{percent:.0f}%", "bad" if percent > 100 else "")
