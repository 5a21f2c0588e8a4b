"""Find the pods that a failure leaves without a node in one month of a plan, once its pools have responded."""

from collections.abc import Iterator
from dataclasses import replace

from gxsim.analysis.buying.offers import Offer
from gxsim.analysis.capacity.pool_response import let_pools_respond
from gxsim.analysis.fit.checker import find_shortage_after
from gxsim.analysis.fit.displaced_pods import pods_on_nodes
from gxsim.analysis.fit.outcomes import PendingPods
from gxsim.commands.capacity.forecast.plan.cluster import PlannedCluster
from gxsim.kube.state import ClusterState


def blame_preemptors(state: ClusterState, shortage: PendingPods) -> PendingPods:
    """Return the pods that need capacity after a failure in *state*: for preempted pods, their preemptors."""
    displaced = set(map(state.pod_key, pods_on_nodes(state, shortage.nodes)))
    if displaced.issuperset(map(shortage.state.pod_key, shortage.pods)):
        return shortage
    profile = replace(shortage.profile, preemption=False)
    return find_shortage_after(state, profile, shortage.nodes, shortage.zone) or shortage


def let_planned_pools_respond(cluster: PlannedCluster, shortage: PendingPods) -> PendingPods:
    """Return the pods that stay Pending although the autoscaled pools grow. The plan raises their limits to match."""

    def list_offers(shortage: PendingPods) -> Iterator[Offer]:
        untried = [entry for entry in cluster.offers if cluster.is_autoscaled(entry.pool)]
        home = cluster.home_of(shortage.state, shortage.pods[0])
        while chosen := cluster.choose_offer(untried, home):
            yield chosen.offer
            untried.remove(chosen)

    autoscaled_nodes = [node for node in shortage.nodes if cluster.is_autoscaled(cluster.pool_of[node])]
    return let_pools_respond(shortage, autoscaled_nodes, list_offers)
