"""Report what a plan risks if pods reach the scheduler in another order, and which plan does not."""

from collections.abc import Iterator

from gxsim.analysis.capacity.sizing.orders import ORDER_SHORTAGES, OrderCheck
from gxsim.commands.capacity.size.resilience_table import describe_mix
from gxsim.report.capacity.names import first_that_fits, join_names
from gxsim.report.common.answer import Essential, FixLine
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading, headings, row


def order_headline(check: OrderCheck) -> str:
    """Say that nodes which stay as they are survive a failure only in some orders."""
    worst = check.recommended.shortages[0]
    outcome = f"can leave {join_names([worst.workload], 36)} Pending ({worst.orders_affected} of {worst.orders} orders)"
    return first_that_fits(
        f"All pods fit now, but losing {worst.failure} {outcome}.",
        f"Losing {worst.failure} {outcome}.",
        f"A failure {outcome}.",
    )


def order_facts(check: OrderCheck, *, is_in_headline: bool) -> Iterator[str]:
    """Yield which workloads some orders leave Pending, without the first if it *is_in_headline*."""
    if not check.workloads:
        return
    worst = check.recommended.shortages[0]
    if is_in_headline:
        yield Essential("The outcome depends on the order in which the new pods reach the scheduler.")
    else:
        yield Essential(
            f"With this plan, losing {worst.failure} can leave {worst.workload} Pending, depending on the order in "
            f"which pods are scheduled ({worst.orders_affected} of {worst.orders} orders)."
        )
    if others := check.workloads[1:]:
        yield Essential(f"Pods of {join_names(others, 64)} can also stay Pending.")
    if check.safe is None:
        yield Essential("No number of nodes was found that is enough in every order.")


def order_fixes(check: OrderCheck) -> Iterator[FixLine]:
    """Yield the plan that held in every order, if the recommended one did not."""
    recommended, safe = check.recommended, check.safe
    if safe is None:
        return
    is_new_cluster = safe.nodes == sum(safe.counts)
    action = f"{'Use' if is_new_cluster else 'Add'} {describe_mix(safe.added)}"
    if recommended.added:
        action += " instead"
    fix = f"{action}. With {counted(safe.nodes, 'node')}, all pods fit in every order that was tried."
    if check.limited_pool:
        fix += f" That exceeds the limit of node pool {check.limited_pool}."
    yield FixLine(Essential(fix))


def order_caveats(check: OrderCheck) -> Iterator[str]:
    """Yield a sentence if the limit on work ended the search, for the recommended plan or the safe one."""
    orders = [plan.orders for plan in (check.recommended, check.safe) if plan and plan.is_cut_short]
    if orders:
        yield Essential(f"The limit on simulations ended the search after {counted(min(orders), 'order')} of pods.")


def order_grids(check: OrderCheck) -> Iterator[Grid]:
    """Yield the table of all workloads that some order leaves Pending, if there are any."""
    rows = tuple(
        row(entry.failure, entry.workload, str(entry.max_pods), f"{entry.orders_affected} of {entry.orders}")
        for entry in check.recommended.shortages
    )
    if rows:
        columns = (*headings(ORDER_SHORTAGES, "failure", "workload", "max_pods"), Heading("Orders affected"))
        yield Grid(name=ORDER_SHORTAGES.name, title="Depends on scheduling order", columns=columns, rows=rows)
