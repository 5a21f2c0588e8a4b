"""Report a rise in the cost of the nodes, or of their requested share, where node prices are known."""

from collections import Counter
from collections.abc import Iterable, Iterator

from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.findings import CLUSTER, WARNING, Finding, Key
from gxsim.kube.state import CPU, MEMORY
from gxsim.loader.nodes.prices import PRICE, Price, checked_price, format_money, monthly_cost
from gxsim.model.base.notes import ASSUMED, Note
from gxsim.util.units import listed

MIN_MONTHLY_INCREASE = 0.005  # smaller amounts would print as 0.00


def cost_findings(change: ReviewedChange) -> tuple[list[Finding], list[Note]]:
    """Return the warning on higher cost, if any, and notes on the prices behind it.

    If the nodes or their prices change, node cost is compared. Otherwise the cost of requests is.
    """
    if change.is_restart or change.has_assumed_nodes:
        return [], []
    old, new = (
        {node.name: checked_price(node) for node in side.state.nodes} for side in (change.restarted, change.new)
    )
    added, removed = Counter(new.items()) - Counter(old.items()), Counter(old.items()) - Counter(new.items())
    if added or removed:
        used = [price for _, price in (*added, *removed)]
        findings = [*_node_cost_findings(old, new, added=dict(added.keys()), removed=dict(removed.keys()))]
    else:
        used, findings = [*new.values()], [*_request_cost_findings(change, [*new.values()])]
    return findings, [*_price_notes(used, is_reported=bool(findings))]


def _money(amount: float | None, prices: Iterable[Price | None]) -> str:
    return format_money(amount, next((price.currency for price in prices if price), ""))


Prices = dict[str, Price | None]


def _node_cost_findings(old: Prices, new: Prices, *, added: Prices, removed: Prices) -> Iterator[Finding]:
    """Warn if the *added* nodes cost more per month than the *removed* ones, provided all their prices are known."""
    if monthly_cost([*added.values(), *removed.values()]) is None:
        return
    increase = (monthly_cost(added.values()) or 0.0) - (monthly_cost(removed.values()) or 0.0)
    if increase >= MIN_MONTHLY_INCREASE:
        before, after = (_money(monthly_cost(side.values()), added.values()) for side in (old, new))
        text = f"node cost rises by {_money(increase, added.values())} a month"
        total = "" if "unknown" in (before, after) else f" ({before} → {after})"
        yield _cost_finding(text, total, (before, after), cause=("Node", "", min(added)))


def _request_cost_findings(change: ReviewedChange, prices: list[Price | None]) -> Iterator[Finding]:
    """Warn if requests cost more: the price of all nodes times the mean requested share of CPU and memory."""
    if not (total := monthly_cost(prices)):
        return
    allocatable = change.new.state.allocatable[:, [CPU, MEMORY]].sum(axis=0).clip(1)
    old, new = (
        total * float((side.requested[[CPU, MEMORY]] / allocatable).mean()) for side in (change.restarted, change.new)
    )
    if new - old >= MIN_MONTHLY_INCREASE:
        text = f"the cost of requests rises by {_money(new - old, prices)} a month"
        yield _cost_finding(
            text, f" (all nodes cost {_money(total, prices)})", (_money(old, prices), _money(new, prices))
        )


def _cost_finding(summary: str, detail: str, states: tuple[str, str], cause: Key | None = None) -> Finding:
    """Build the cost warning, whose message is *summary* followed by *detail*.

    *states* are the values before and after.
    """
    return Finding(
        object=CLUSTER,
        rule="cost",
        severity=WARNING,
        before=states[0],
        after=states[1],
        message=summary + detail,
        summary=summary,
        cause=cause,
    )


def _price_notes(prices: list[Price | None], *, is_reported: bool) -> Iterator[Note]:
    """Note that a reported cost uses list prices, or that costs are not compared because some prices are unknown.

    *prices* has None for a node without a price. *is_reported* says whether a cost change is reported.
    """
    dates = sorted({price.listed for price in prices if price and price.listed})
    if is_reported and dates:
        reason = f"on-demand list prices of {listed(dates)}; override with {PRICE}"
        yield Note(category=ASSUMED, subject="cost", reason=reason, first=True)
    elif any(prices) and monthly_cost(prices) is None:
        reason = f"not compared; annotate all nodes with {PRICE} in one currency"
        yield Note(category=ASSUMED, subject="cost", reason=reason, first=True)
