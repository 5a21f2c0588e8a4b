"""Decide which failures need spare nodes, and which ones the autoscaled pools make up for.

An autoscaled pool replaces its failed nodes and grows for Pending pods. Spare nodes only save those pods the wait. The
plan of ``forecast`` therefore leaves them out. ``size`` is asked for nodes on which no pod waits, so it includes them,
and says how many they are.
"""

from collections.abc import Callable, Collection, Iterable

from gxsim.analysis.fit.buying.offers import Offer
from gxsim.analysis.fit.buying.trial_nodes import add_node
from gxsim.analysis.fit.displaced_pods import can_use_node
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.analysis.fit.placer import PodPlacer
from gxsim.kube.node_pools.repair import assume_repairs
from gxsim.kube.scheduler import trial_state
from gxsim.kube.state.node_pools import PoolActivity

# Lists the nodes that autoscalers may add for the pods of a shortage, the preferred one first.
ListOffers = Callable[[PendingPods], Iterable[Offer]]


def let_pools_respond(shortage: PendingPods, autoscaled_nodes: Collection[int], list_offers: ListOffers) -> PendingPods:
    """Replace the failed ones of the *autoscaled_nodes*, and add nodes. Return the pods that are still Pending.

    A zone that has failed gets no nodes.
    """
    if not shortage.state.cluster.node_pools:
        return shortage
    state, profile, pods = trial_state(shortage.state), shortage.profile, shortage.pods
    if not shortage.zone:
        assume_repairs(state, [node for node in shortage.nodes if node in autoscaled_nodes])
        activity = state.records.get_or_create(PoolActivity)
        replacements, activity.starting = activity.starting, []
        for launch in replacements:
            add_node(state, launch.node, profile, state.nodes[launch.replaces].name)
        if replacements:
            pods = PodPlacer(state, profile).place_pending(pods)
    shortage = shortage._replace(state=state, pods=pods)
    while shortage.pods and (smaller := _scale_up(shortage, list_offers(shortage))):
        shortage = smaller
    return shortage


def _scale_up(shortage: PendingPods, offers: Iterable[Offer]) -> PendingPods | None:
    """Return *shortage* with a node of the first of *offers* that takes one of its pods, or None if none does."""
    templates = [shortage.state.template_of(pod) for pod in shortage.pods]
    for offer in offers:
        if shortage.zone and offer.zone == shortage.zone:
            continue
        if not any(can_use_node(template, offer.node) for template in templates):
            continue  # Adding a node to find that out takes far longer.
        state = trial_state(shortage.state)
        add_node(state, offer.node, shortage.profile, offer.like)
        pods = PodPlacer(state, shortage.profile).place_pending(shortage.pods)
        if len(pods) < len(shortage.pods):
            return shortage._replace(state=state, pods=pods)
    return None
