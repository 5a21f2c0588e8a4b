"""Offer copies of a cluster's own nodes, which are all that a fix buys."""

from collections.abc import Iterable, Sequence
from functools import cached_property

import numpy as np

from gxsim.analysis.fit.buying.buyer import OfferMask
from gxsim.analysis.fit.buying.market import Counts, NodeMarket, weigh_nodes
from gxsim.analysis.fit.buying.offers import list_copies
from gxsim.analysis.fit.buying.trial_nodes import add_offered_nodes
from gxsim.analysis.fit.packing.groups import Floats
from gxsim.kube.scheduler import DEFAULT_PROFILE, SchedulerProfile, trial_state
from gxsim.kube.state import ClusterState
from gxsim.loader.control_plane.nodes import has_control_plane_label
from gxsim.model.k8s.node import Node
from gxsim.util.sharing import SharedResults

_CHOICES = SharedResults[ClusterState, dict[tuple[str, ...], Node | None]]()


class CopyMarket:
    """The ``offers`` that copy one of the *nodes* of *state*. Tainted control-plane nodes have none."""

    def __init__(self, state: ClusterState, nodes: Iterable[Node], profile: SchedulerProfile = DEFAULT_PROFILE):
        self._state, self._profile = state, profile
        originals = {node.name: node for node in nodes}
        common, rare = list_copies(list(originals.values()), state.cluster)
        # Of equal offers the first is bought, which should be the copy of a worker.
        self.offers = sorted([*common, *rare], key=lambda offer: has_control_plane_label(originals[offer.like].labels))
        common_names = {offer.like for offer in common}
        self._is_common = np.array([offer.like in common_names for offer in self.offers], bool)

    @cached_property
    def market(self) -> NodeMarket:
        """The offers as numbers. This copies the state."""
        probe = trial_state(self._state, with_history=False)
        add_offered_nodes(probe, self.offers, self._profile)
        return NodeMarket(self.offers, probe, np.array([offer.max_nodes for offer in self.offers]))

    @cached_property
    def costs(self) -> Floats:
        """The cost of one node of each offer."""
        return weigh_nodes([offer.node for offer in self.offers])

    def prefer_common(self, useful: OfferMask) -> OfferMask:
        """Return those of the *useful* offers that ``size`` makes too, or else all of them."""
        common = useful & self._is_common
        return common if common.any() else useful

    def list_originals(self, counts: Counts) -> tuple[str, ...]:
        """Name the node that each new node of the mix *counts* copies."""
        offers = zip(self.offers, counts, strict=True)
        return tuple(sorted(offer.like for offer, count in offers for _ in range(count)))

    def buy_one(self) -> Node | None:
        """Return the node to copy if one node of any offer is enough, or None if there is no offer."""
        useful = self.prefer_common(np.ones(len(self.offers), bool))
        if not useful.any():
            return None
        like = self.offers[int(useful.argmax())].like
        if useful.sum() > 1:  # Only a real choice is worth a copy of the state.
            [like] = self.list_originals(self.market.add_cheapest(self.market.nothing, useful, self.costs))
        return self._state.nodes[self._state.node_index[like]]


def choose_node_to_copy(state: ClusterState, nodes: Sequence[Node]) -> Node | None:
    """Return the result of ``CopyMarket.buy_one`` for *nodes*. It is kept, since many workloads ask for the same."""
    choices = _CHOICES.get(state, (state.cluster,), dict)
    names = tuple(node.name for node in nodes)
    if names not in choices:
        choices[names] = CopyMarket(state, nodes).buy_one()
    return choices[names]
