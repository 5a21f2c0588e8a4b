"""Show where capacity goes: the table ``totals`` in readable units, and what stands out in it."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from msgspec import structs

from gxsim.analysis.fit.placement.blocker_labels import resource_label
from gxsim.analysis.fit.placement.devices import ACCELERATOR
from gxsim.analysis.fit.placement.grouping import DOWN_GROUP, NO_GROUP, PENDING_GROUP, Grouping, GroupKind
from gxsim.analysis.fit.placement.pool_table import PoolTotalsRow
from gxsim.analysis.fit.placement.resource_table import IDLE
from gxsim.analysis.fit.placement.totals import (
    AMOUNT_UNITS,
    TOTALS,
    CapacityTotals,
    GroupRow,
    TotalsRow,
    find_fullest_resource,
)
from gxsim.loader.nodes.prices import format_money
from gxsim.model.base.notes import ABOUT_USAGE
from gxsim.report.capacity.group_cells import (
    MAX_NOTEBOOK_GROUPS,
    GridColumn,
    add_up,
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

TOTAL = "total"
TITLES = {"cpu_milli": "CPU", "memory_bytes": "Memory"}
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
    largest = sorted(groups, key=lambda group: (-(group.cost_per_month or 0), -group.requests_cpu_milli))
    named = [group for group in largest if not _is_unlabelled(group)][: min(MAX_NAMED_GROUPS, len(groups) - 1) or 1]
    amount = f"the {human_cpu(total.requests_cpu_milli)} CPU that pods request"
    if total.cost_per_month:
        amount = f"the {format_money(total.cost_per_month, total.currency)} a month that pods cost"

    def weigh(group: TotalsRow) -> float:
        return (group.cost_per_month or 0) if total.cost_per_month else group.requests_cpu_milli

    if not (named and weigh(total)):
        return f"There {plural(total.pods, 'is', 'are')} {counted(total.pods, 'pod')} on nodes."
    share = sum(map(weigh, named)) / weigh(total)
    names = listed([" in ".join(reversed(names)) for names in name_groups(result.grouping, named)])
    sentence = f"{names} {plural(len(named), 'takes', 'take')} {share:.0%} of {amount}."
    if unlabelled := sum(weigh(group) for group in groups if _is_unlabelled(group)):
        sentence += f" Pods without the label take {unlabelled / weigh(total):.0%}."
    return sentence


def _is_unlabelled(group: TotalsRow) -> bool:
    return NO_GROUP in (group.group, group.subgroup)


def describe_idle_cost(result: CapacityTotals) -> str:
    """Say which share of the bill no pod is charged for. It is empty without prices."""
    total = sum_rows(result.totals.records(), TOTAL)
    if not (total.cost_per_month and total.idle_cost_per_month):
        return ""
    share = total.idle_cost_per_month / total.cost_per_month
    cost = format_money(total.cost_per_month, total.currency)
    return f"The nodes cost {cost} a month, of which {share:.0%} pays for idle capacity."


def explain_totals(result: CapacityTotals) -> Foot:
    """Say how pods are charged, and how many of them lack usage."""
    total, assumed, not_checked = sum_rows(list_groups(result), TOTAL), [], []
    if total.cost_per_month and not result.grouping.is_of_nodes:
        assumed.append("Each pod is charged for what it requests, or for what it uses if that is more.")
    if 0 < (total.pods_without_usage or 0) < (total.pods or 0):
        not_checked.append(f"The usage of {total.pods_without_usage} of {total.pods} pods is unknown.")
    return Foot(assumed=assumed, not_checked=not_checked)


def list_groups(result: CapacityTotals) -> list[TotalsRow]:
    """Return the rows of ``totals`` without the idle rest, and without what is down or Pending."""
    groups = [group for group in result.totals.records() if group.group != IDLE and not is_absent(group)]
    if result.grouping == Grouping() and not result.sort_by:  # The control plane comes last, however full it is.
        pools = [pool.pool for pool in result.totals_by_pool.records()]
        groups.sort(key=lambda group: pools.index(group.group))
    return groups


def list_absent_groups(result: CapacityTotals, max_groups: int) -> list[TotalsRow]:
    """Return the rows of what is down or Pending. Beyond *max_groups* of either, the others share a row."""
    rows = []
    for name in (DOWN_GROUP, PENDING_GROUP):
        groups = [group for group in result.totals.records() if name in (group.group, group.subgroup)]
        folded = fold_groups(groups, max_groups)
        if len(folded) < len(groups):
            folded[-1] = structs.replace(folded[-1], group=name, subgroup=folded[-1].group)
        rows += folded
    return rows


def is_absent(group: GroupRow) -> bool:
    """Return True if *group* holds what is down or Pending."""
    return not {DOWN_GROUP, PENDING_GROUP}.isdisjoint((group.group, group.subgroup))


def sum_rows(rows: Sequence[TotalsRow], name: str) -> TotalsRow:
    """Sum *rows* of ``totals`` into a group *name*. A cost is None unless all are known and in one currency."""
    currencies = {entry.currency for entry in rows}
    total = structs.replace(add_up(rows), group=name, currency=min(currencies, default=""))
    if len(currencies) > 1 or any(entry.cost_per_month is None for entry in rows):
        return _without_costs(total)
    return total


def _without_costs(entry: TotalsRow) -> TotalsRow:
    return structs.replace(entry, cost_per_month=None, idle_cost_per_month=None, unused_cost_per_month=None)


def fold_groups(groups: Sequence[TotalsRow], max_groups: int) -> list[TotalsRow]:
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
    idle = [entry for entry in result.totals.records() if entry.group == IDLE]
    entries = [*entries, *(entry for entry in idle if entry.cost_per_month is not None)]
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
        numbers = map(result.totals.schema[result.sort_by].reader, entries)
        columns.append((result.sort_by, [format_number(result.sort_by, number) for number in numbers]))
    grid = build_group_grid(TOTALS.name, title_of(grouping), grouping, entries, columns)
    return replace(grid, min_rows=len(entries)) if absent and not is_long else grid


def _pools_grid(result: CapacityTotals, entries: Sequence[TotalsRow]) -> Grid:
    """Give each resource of each pool a row. The pool's nodes and cost are in its first."""
    pools = {pool.pool: pool for pool in result.totals_by_pool.records()}
    lines = []
    for entry in entries:
        gpus = [name for name in _list_gpus(entry) if entry.group in pools and entry.allocatable_extended[name]]
        lines += [(entry, resource) for resource in (*AMOUNT_UNITS, *gpus)]
    groups, counts, requested, after_failure, used = [], [], [], list[str | Cell](), list[str | Cell]()
    for entry, resource in lines:
        pool, is_first = pools.get(entry.group), resource == "cpu"
        groups.append(entry if is_first else _without_costs(entry))
        count = counted(entry.pods, "pod") if entry.nodes is None else str(entry.nodes)
        counts.append(count if is_first else "")
        requested.append(_describe_requests(entry, resource, pool))
        n1_percents = {"cpu": pool.cpu_n1_percent, "memory": pool.memory_n1_percent} if pool else {}
        after_failure.append(_percent_cell(n1_percents[resource]) if resource in n1_percents else "")
        used.append(_usage_cell(entry, AMOUNT_UNITS[resource]) if resource in AMOUNT_UNITS else "")
    columns: list[GridColumn] = [("Nodes", counts), (Heading("Requested", keep_if_constant=True), requested)]
    columns.append(("Requested if a node fails", after_failure))
    columns += [("Used", used)] if any(entry.usage_cpu_milli is not None for entry in entries) else []
    columns += list(_list_cost_columns(groups, is_of_nodes=True))[:1]
    return build_group_grid(TOTALS.name, title_of(result.grouping), result.grouping, groups, columns)


def _describe_requests(entry: TotalsRow, resource: str, pool: PoolTotalsRow | None) -> str:
    """Say how much of a *resource* the pods of *entry* request, as in "79% of 70.6 CPU"."""
    if resource not in AMOUNT_UNITS:
        return f"{entry.requests_extended[resource]} of {entry.allocatable_extended[resource]} {resource}"
    amount, label = AMOUNT_UNITS[resource], resource_label(resource)
    amounts = entry.get_amounts(amount)
    if pool is None:
        return f"{_format_share(amount, amounts.requests, amounts.allocatable)} {label}"
    if resource == "cpu":
        requested, allocatable = pool.requested_cpu_milli, pool.allocatable_cpu_milli
    else:
        requested, allocatable = pool.requested_memory_bytes, pool.allocatable_memory_bytes
    remark = ", with Pending pods" if requested > amounts.requests else ""
    return f"{_format_share(amount, requested, allocatable)} {label}{remark}"


def _format_share(amount: str, requested: int, allocatable: int | None) -> str:
    if not allocatable:
        return format_number(amount, requested)
    return f"{requested / allocatable:.0%} of {format_number(amount, allocatable)}"


def _list_node_columns(result: CapacityTotals, entries: Sequence[TotalsRow]) -> Iterator[GridColumn]:
    """Yield the capacity of groups of nodes, and the shares of it that are requested and used."""
    is_by_node = result.grouping.kind is GroupKind.NODE
    if is_by_node:
        yield "Pods", [format_number("pods", entry.pods) for entry in entries]
    else:
        yield "Nodes", [format_number("nodes", entry.nodes) for entry in entries]
    if not is_by_node and any(map(is_absent, entries)):
        yield "Pods", [str(entry.pods) for entry in entries]
    for amount, title in TITLES.items():
        groups = [entry.get_amounts(amount) for entry in entries]
        yield f"{title} requested", [_format_share(amount, group.requests, group.allocatable) for group in groups]
        if any(group.usage is not None for group in groups):
            yield f"{title} used", [_usage_cell(entry, amount) for entry in entries]


def _optional(title: str, min_terminal_width: int) -> Heading:
    return Heading(title, True, min_terminal_width, keep_if_constant=True)


def _list_pod_columns(
    result: CapacityTotals, entries: Sequence[TotalsRow], *, with_limits: bool
) -> Iterator[GridColumn]:
    """Yield what groups of pods request and use."""

    def format_known(title: str, amount: str, numbers: Sequence[int | None]) -> Iterator[GridColumn]:
        if any(number is not None for number in numbers):
            cells = zip(entries, numbers, strict=True)
            yield title, ["" if entry.group == IDLE else format_number(amount, number) for entry, number in cells]

    yield "Pods", ["" if entry.group == IDLE else str(entry.pods) for entry in entries]
    for amount, noun in TITLES.items():
        groups = [entry.get_amounts(amount) for entry in entries]
        yield from format_known(f"{noun} requested", amount, [group.requests for group in groups])
        if result.node_groups:
            yield f"Share of the {noun}", [_format_share_of_nodes(result, entry, amount) for entry in entries]
        yield from format_known(f"{noun} used", amount, [group.usage for group in groups])
        if with_limits:
            yield from format_known(f"{noun} limits", amount, [group.limits for group in groups])


def _format_share_of_nodes(result: CapacityTotals, entry: TotalsRow, amount: str) -> str:
    nodes = find_group_of_nodes(result.grouping, entry, result.node_groups)
    allocatable = nodes.get_amounts(amount).allocatable if nodes else None
    return f"{entry.get_amounts(amount).requests / allocatable:.0%}" if allocatable else ""


def _list_gpus(entry: TotalsRow) -> list[str]:
    return list(filter(ACCELERATOR.fullmatch, entry.requests_extended))


def _list_gpu_columns(entries: Sequence[TotalsRow]) -> Iterator[GridColumn]:
    if not (entries and (gpus := _list_gpus(entries[0]))):
        return
    cells = []
    for entry in entries:
        requested = sum(entry.requests_extended[name] or 0 for name in gpus)
        allocatable = sum(entry.allocatable_extended[name] or 0 for name in gpus)
        cells.append(f"{requested} of {allocatable}" if allocatable else str(requested or "–"))
    yield "GPUs in use", cells


def _list_cost_columns(entries: Sequence[TotalsRow], *, is_of_nodes: bool) -> Iterator[GridColumn]:
    priced = [entry for entry in entries if entry.cost_per_month is not None]
    if not priced:
        return
    currencies = {entry.currency for entry in priced}
    currency = min(currencies) if len(currencies) == 1 else ""
    decimals = 0 if max(entry.cost_per_month or 0 for entry in priced) >= 100 else 2
    period = f"({currency}/month)" if currency else "per month"
    costs = [entry.cost_per_month for entry in entries]
    columns: list[tuple[str | Heading, list[float | None]]]
    if is_of_nodes:
        idle_costs = [entry.idle_cost_per_month for entry in entries]
        columns = [(_optional(f"Cost {period}", WIDTH_FOR_COST), costs)]
        columns.append((_optional(f"Idle cost {period}", WIDTH_FOR_IDLE_COST), idle_costs))
    else:
        unused_costs = [entry.unused_cost_per_month for entry in entries]
        columns = [(f"Cost {period}", costs), (f"Cost of unused requests {period}", unused_costs)]
    for title, numbers in columns:
        if any(number is not None for number in numbers):
            cells = []
            for entry, number in zip(entries, numbers, strict=True):
                unit = "" if currency else entry.currency
                cells.append("" if number is None else f"{number:,.{decimals}f} {unit}".strip())
            yield title, cells


def _usage_cell(entry: TotalsRow, amount: str) -> Cell:
    amounts = entry.get_amounts(amount)
    if amounts.usage is None or not amounts.allocatable:
        return Cell("–")
    return _percent_cell(100 * amounts.usage / amounts.allocatable)


def _percent_cell(percent: float | None) -> Cell:
    if percent is None:
        return Cell("no node left", "warn")
    return Cell(f"{percent:.0f}%", "bad" if percent > 100 else "")
