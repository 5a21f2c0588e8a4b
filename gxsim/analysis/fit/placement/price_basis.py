"""Find what a cost rests on: nodes without a price, Spot nodes at on-demand prices, and the date of list prices."""

from collections import Counter
from collections.abc import Sequence
from typing import NamedTuple

from gxsim.analysis.fit.placement.cost import is_spot_at_list_price
from gxsim.loader.node_pools.node_sets import SPOT_WORD, WORD_SEPARATOR
from gxsim.loader.nodes.machine_types import machine_type_of
from gxsim.loader.nodes.prices import PRICE, checked_price, list_price_regions
from gxsim.model.k8s.node import Node
from gxsim.model.k8s.node_pool import is_spot
from gxsim.util.sentences import Option, Sentence


class PriceBasis(NamedTuple):
    """The origin of the prices of some nodes.

    Attributes
    ----------
    unpriced, spot
        The targets of ``--set`` after ``node/`` for the present nodes without a price, and for the Spot nodes at
        on-demand prices. The commonest comes first.
    unpriced_nodes
        The number of present nodes without a price.
    has_unpriced_shape
        True if a new node has no price, and giving one to the present nodes would not change that.
    currencies
        Those of all known prices. "" stands for prices that name none.
    list_dates, list_regions
        When and where the list prices among them apply.
    """

    unpriced: tuple[str, ...] = ()
    unpriced_nodes: int = 0
    has_unpriced_shape: bool = False
    spot: tuple[str, ...] = ()
    currencies: tuple[str, ...] = ()
    list_dates: tuple[str, ...] = ()
    list_regions: tuple[str, ...] = ()


def find_price_basis(present: Sequence[Node], from_shapes: Sequence[Node] = ()) -> PriceBasis:
    """Describe the prices of the *present* nodes, and of new nodes that are built *from_shapes* instead of copied."""
    nodes = [*present, *from_shapes]
    prices = [price for price in map(checked_price, nodes) if price]
    unpriced = [node for node in present if checked_price(node) is None]
    # A pattern would overwrite the prices that other nodes have.
    is_none_priced = len(unpriced) == len(present)
    targets = Counter(machine_type_of(node.labels) or ("*" if is_none_priced else node.name) for node in unpriced)
    spot_types = Counter(machine_type_of(node.labels) for node in present if is_spot_at_list_price(node))
    spot = [f"{SPOT_WORD}{WORD_SEPARATOR}{name}" for name, _ in spot_types.most_common()]
    if len(spot) == 1 and all(is_spot_at_list_price(node) for node in present if is_spot(node)):
        spot = [SPOT_WORD]
    return PriceBasis(
        unpriced=tuple(target for target, _ in targets.most_common()),
        unpriced_nodes=len(unpriced),
        has_unpriced_shape=any(checked_price(node) is None for node in from_shapes),
        spot=tuple(spot),
        currencies=tuple(sorted({price.currency for price in prices})),
        list_dates=tuple(sorted({price.listed for price in prices} - {""})),
        list_regions=tuple(list_price_regions(nodes)),
    )


def describe_spot_fix(prices: PriceBasis) -> str:
    """Say how to replace the on-demand prices of Spot nodes."""
    if not prices.spot:
        return Sentence("Add the Spot price to ", Option("--shape"), ", as in price=0.07USD.")
    subject = "each type's" if prices.spot[1:] else "your"
    return Sentence(f"Set {subject} hourly price: ", build_price_option(prices.spot[0], "0.07", prices))


def build_price_option(target: str, amount: str, prices: PriceBasis) -> Option:
    """Return the option that prices the nodes *target*, in the currency of the other *prices*."""
    currency = prices.currencies[0] if prices.currencies else "USD"
    return Option("--set", f"node/{target}:metadata.annotations[{PRICE}]={amount}{currency}")
