"""Report what nodes risk if pods reach the scheduler in another order."""

from collections.abc import Iterator

from gxsim.analysis.capacity.sizing.orders import ORDER_SHORTAGES, OrderCheck
from gxsim.report.capacity.names import first_that_fits, join_names
from gxsim.report.common.answer import Essential
from gxsim.report.text.formatting import counted
from gxsim.report.text.grid import Grid, Heading, headings, row


def order_headline(check: OrderCheck) -> str:
    """Say that nodes which stay as they are survive a failure only in some orders."""
    worst = check.recommended.shortages[0]
    outcome = f"can leave {join_names([worst.workload], 36)} Pending"
    return first_that_fits(
        f"All pods fit now, but losing {worst.failure} {outcome}.",
        f"Losing {worst.failure} {outcome}.",
        f"A failure {outcome}.",
    )


def describe_unsafe_plan(check: OrderCheck) -> str:
    """Say that the new nodes survive a failure only in some orders, and that the search found no better ones."""
    worst = check.recommended.shortages[0]
    share = f"{worst.orders_affected} of {worst.orders} orders of pods"
    return f"No plan was found that always survives: losing {worst.failure} leaves {worst.workload} Pending in {share}."


def explain_orders(check: OrderCheck) -> Iterator[str]:
    """Yield which further workloads some orders leave Pending, or which order rules out a smaller plan."""
    if check.workloads:
        worst = check.recommended.shortages[0]
        share = f"{worst.orders_affected} of {worst.orders} orders"
        yield f"That depends on the order in which the new pods reach the scheduler, and happens in {share}."
        if others := check.workloads[1:]:
            yield Essential(f"Pods of {join_names(others, 64)} can also stay Pending.")
    elif check.smaller:
        worst, added = check.smaller.shortages[0], sum(entry["nodes"] for entry in check.smaller.added)
        nodes = f"With only {counted(added, 'new node')}" if added else "Today"
        yield Essential(
            f"{nodes}, losing {worst.failure} can leave {worst.workload} Pending, depending on the order in which "
            f"pods are scheduled ({worst.orders_affected} of {worst.orders} orders)."
        )


def list_order_gaps(check: OrderCheck) -> Iterator[str]:
    """Yield a sentence if the limit on work ended the search for a shortage where capacity is tight."""
    if check.recommended.is_cut_short and not check.workloads:
        yield f"The limit on simulations ended the search after {counted(check.recommended.orders, 'order')} of pods."


def order_grids(check: OrderCheck) -> Iterator[Grid]:
    """Yield the table of all workloads that some order leaves Pending, if there are any."""
    rows = tuple(
        row(entry.failure, entry.workload, str(entry.max_pods), f"{entry.orders_affected} of {entry.orders}")
        for entry in check.recommended.shortages
    )
    if rows:
        columns = (*headings(ORDER_SHORTAGES, "failure", "workload", "max_pods"), Heading("Orders affected"))
        yield Grid(name=ORDER_SHORTAGES.name, title="Depends on scheduling order", columns=columns, rows=rows)
