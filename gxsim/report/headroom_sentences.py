"""How many more fit, in sentences: now and with one node less, then what else lowers the number."""

from collections.abc import Iterator, Mapping
from typing import Any

from gxsim.loader.prices import money
from gxsim.model.names import is_in
from gxsim.plan.free_capacity import SEARCH_LIMIT
from gxsim.plan.headroom import Headroom
from gxsim.plan.shapes import MOST_FURTHER, SMALLEST
from gxsim.report.limits import short_limits
from gxsim.units import counted

Row = Mapping[str, Any]
OTHER_COUNTS = {"usage": "By usage", "volumes": "By disk space"}


def headroom_sentences(answer: Headroom) -> list[str]:
    """The copies that fit by requests now and after the worst loss of one node, and what limits them."""
    fits = _by_requests(answer)
    now = fits["now"]
    count = f"At least {now['fits']}" if now["limited"] else str(now["fits"] or "No")
    one, several = answer.nouns
    copies = f"{one} fits" if now["fits"] == 1 else f"{several} fit"
    first = f"{count} more {copies}{_limit(binds_of(now, all_nodes=not now['fits']))}."
    return [first, *(_without_one_node(fits["n-1"]) if "n-1" in fits else ["With one node less, no node is left."])]


def headroom_lines(answer: Headroom, namespace: str = "") -> list[str]:
    """Pods that lack a node even without a copy, counts below that by requests, and what a further node gives."""
    fits = _by_requests(answer)
    lower = _lower_counts(answer, fits["now"]["fits"])
    return [*_pending(fits), *lower, *_autoscalers(answer, namespace), *_new_node(answer)]


def binds_of(fit: Row, *, all_nodes: bool = False) -> str:
    """What limits a row of the table ``headroom``; a quota by its name and the resources it has no more of."""
    if fit["quota"]:
        return f"quota {fit['quota']}: {fit['quota_resources']}"
    return short_limits(fit["binds"], all_nodes=all_nodes)


def _by_requests(answer: Headroom) -> dict[str, Row]:
    return {fit["situation"]: fit for fit in answer.fits.rows() if fit["counting"] == "requests"}


def _limit(binds: str) -> str:
    if binds == SEARCH_LIMIT:
        return "; --max-limit looks for more"
    return f", limited by {binds.rstrip('.')}" if binds else ""


def _without_one_node(fit: Row) -> Iterator[str]:
    """The worst loss; one that stops all scheduling has its own sentence, so that it does not hide the capacity."""
    some = f", of the {fit['losses_asked']} largest" if fit["losses_asked"] < fit["losses"] else ""
    if not (fit["losses_of_control_plane"] or fit["losses_of_webhooks"]):
        yield _after_loss(fit["fits"], fit["worst_loss"], binds_of(fit), some)
        return
    if fit["other_fits"] is not None:
        yield _after_loss(fit["other_fits"], fit["other_worst_loss"], short_limits(fit["other_binds"]), some, "other ")
    cause = fit["binds"].rstrip(".")
    yield f"Without {fit['worst_loss']}{' ' if fit['losses_of_control_plane'] else ' none fits: '}{cause}."


def _after_loss(fits: int, node: str, binds: str, some: str, other: str = "") -> str:
    count = f"at least {fits}" if binds == SEARCH_LIMIT else str(fits or "none")
    which = f"any{' other' * bool(other)}" if node == "any" else f"worst: {node}"
    limit = "" if binds == SEARCH_LIMIT else _limit(binds)
    return f"With one node less ({which}{some}), {count} fit{'s' * (fits < 2)}{limit}."


def _pending(fits: Mapping[str, Row]) -> Iterator[str]:
    if pending := fits.get("n-1", {}).get("pending"):
        yield (
            f"Even without a new pod, the loss of one node leaves up to {counted(pending, 'pod')} Pending; "
            "pods with a volume on it do not count."
        )


def _lower_counts(answer: Headroom, by_requests: int) -> Iterator[str]:
    for fit in answer.fits.rows():
        is_lower = fit["situation"] == "now" and fit["fits"] is not None and fit["fits"] < by_requests
        if is_lower and fit["counting"] in OTHER_COUNTS:
            count = f"only {fit['fits']}" if fit["fits"] else "none"
            yield f"{OTHER_COUNTS[fit['counting']]}, {count} fit{'s' * (fit['fits'] < 2)} now."


def _autoscalers(answer: Headroom, namespace: str) -> Iterator[str]:
    own = (row for row in answer.autoscalers.rows() if is_in(row["autoscaler"], namespace))
    if short := sum(row["fit"] < row["max_replicas"] for row in own):
        yield f"At peak, {counted(short, 'HorizontalPodAutoscaler')} cannot reach maxReplicas."


def _new_node(answer: Headroom) -> Iterator[str]:
    """The further nodes that make room: the cheapest for each copy where prices compare, else the fewest and best."""
    shapes = [shape for shape in answer.shapes.rows() if shape["like"] != SMALLEST and shape["nodes_for_one"]]
    priced = [shape for shape in shapes if shape["cost_per_month"] is not None]
    if len({shape["currency"] for shape in priced}) == 1 and len({shape["cost_per_month"] for shape in priced}) > 1:
        best = min(priced, key=lambda shape: shape["nodes_for_one"] * shape["cost_per_month"] / max(shape["more"], 1))
        yield f"{_further_nodes(best)}, at the lowest list or given price for each."
    elif shapes:
        best = max(shapes, key=lambda shape: (shape["more"], -shape["nodes_for_one"], shape in priced))
        yield f"{_further_nodes(best)}."
    elif answer.is_of_tenant:
        yield f"Up to {MOST_FURTHER} further nodes of any one shape that was compared make no room."


def _further_nodes(shape: Mapping[str, Any]) -> str:
    count, cost = shape["nodes_for_one"], shape["cost_per_month"]
    facts = [shape["machine_type"]] * (shape["machine_type"].lower() not in shape["like"].lower())
    facts += [f"{money(count * cost, shape['currency'])} a month"] if cost is not None else []
    like = f"like {shape['like']}" + f" ({', '.join(facts)})" * bool(facts)
    if count > 1:
        return f"{count} further nodes {like} make room for one more"
    return f"A further node {like} makes room for {shape['more']} more"
