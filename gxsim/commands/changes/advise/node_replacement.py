"""Assess the removal or replacement of nodes: what the drains damage, and what the saving depends on."""

from collections.abc import Iterator, Sequence
from functools import cached_property

from gxsim.analysis.capacity.future_pods import FuturePods
from gxsim.analysis.drain.blockers import LOST_VOTER, LOST_WEBHOOK
from gxsim.analysis.drain.node_removal import (
    MAX_SIMULATED_DRAINS,
    describe_drain_side_effect,
    describe_removal_caveats,
    list_drain_obstacles,
)
from gxsim.analysis.edits.revisions import Revision
from gxsim.analysis.placement.cost import is_spot_at_list_price, summarise_cost
from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.loader.nodes.prices import checked_price, format_money
from gxsim.model.k8s.node import ARCH, Node
from gxsim.simulation.reasons import brief_text
from gxsim.util.units import counted, listed


class NodeReplacement:
    """A change from the *original* cluster to *changed* that removes the ``old`` nodes and may add ``new`` ones.

    *later* measures the original capacity for pods that are not running now, such as those of CronJobs and HPAs.
    """

    def __init__(self, original: Revision, changed: Revision, later: FuturePods):
        self.original, self.changed, self.later = original, changed, later
        before, after = original.placed.state, changed.placed.state
        self.old = [node for node in before.nodes if node.name not in after.node_index]
        self.new = [node for node in after.nodes if node.name not in before.node_index]
        self.obstacles = list_drain_obstacles(changed.rolled_out)
        self.blocked = {row.node: row for row in reversed(self.obstacles) if row.blocks}

    @cached_property
    def changed_later(self) -> FuturePods:
        """The check of whether future pods, such as those of Jobs and HPA scale-ups, fit after the change."""
        return FuturePods(self.changed.placed)

    def harms(self) -> Iterator[str]:
        """Yield a description of each harm that removing the nodes does. Later failures are not considered."""
        if bare := [pod.key for pod in self.changed.case.removed.pods if pod not in self.original.case.removed.pods]:
            yield f"it deletes {listed(bare, 2)} (bare pod, not recreated)"
        if self.new and (names := self._orphaned_daemon_sets()):
            yield f"the DaemonSet of {listed(names, 2)} has no pod on the new nodes"
        for node, row in sorted(self.blocked.items()):
            yield f"the drain of {node} is blocked ({': '.join(filter(None, [row.pod, brief_text(row.why)]))})"
        yield from (describe_drain_side_effect(row) for row in self.obstacles if not row.blocks)

    def undrainable_nodes(self) -> set[str]:
        """Return the names of the old nodes whose drain is blocked, or loses a voter or a webhook."""
        return {*self.blocked, *(row.node for row in self.obstacles if row.cause in (LOST_VOTER, LOST_WEBHOOK))}

    def _orphaned_daemon_sets(self) -> list[str]:
        """List the DaemonSets that ran on the old nodes and have no pod on the new ones, or on any if none are new."""
        after = self.changed.placed.state
        return sorted(_daemon_sets(self.original.placed.state, self.old) - _daemon_sets(after, self.new or after.nodes))

    def caveats(self) -> Iterator[str]:
        """Yield the preconditions and minor side effects of the change."""
        if interrupted := [gap.name for gap in self.changed.rolled_out.drain_gaps]:
            yield f"the drains briefly take down {listed(interrupted, 2)}"
        if len(self.old) > MAX_SIMULATED_DRAINS:
            yield "not all side effects of the drains were checked"
        yield from describe_removal_caveats(self.original.placed.state, {node.name for node in self.old})
        yield from self.later.caveats(self.changed_later)
        if names := self._orphaned_daemon_sets():
            yield f"no node is left for the DaemonSet of {listed(names, 2)}"
        old_archs, new_archs = ({node.labels.get(ARCH, "") for node in nodes} - {""} for nodes in (self.old, self.new))
        if new_archs and old_archs - new_archs:
            yield f"all images must be built for {listed(sorted(new_archs))}"
        if spot := sum(map(is_spot_at_list_price, self.old)):
            yield f"the saving may be smaller: {counted(spot, 'Spot node')} counted at the on-demand price"

    def explain_unknown_saving(self) -> str:
        """Explain why the prices of the old and new nodes cannot be compared, and how to correct the input."""
        old, new = summarise_cost(self.old), summarise_cost(self.new)
        lacking = []
        if old.without_price:
            nodes = listed([node.name for node in self.old if not checked_price(node)], 2)
            lacking.append(f"the price of {nodes} is unknown (set the Node annotation gxsim/price)")
        elif old.cost_per_month is None:
            lacking.append("the removed nodes are priced in several currencies (see the annotation gxsim/price)")
        if new.without_price:
            lacking.append("the shape has no price (add price=)")
        if lacking:
            return " and ".join(lacking)
        new_cost, old_cost = (format_money(cost.cost_per_month, cost.currency) for cost in (new, old))
        costs = f"they cost {new_cost} a month{'' if new.currency else ' (no currency)'} and the workers {old_cost}"
        if not old.currency:
            return f"{costs} (no currency); remove {new.currency} from the shape, or add it to the node prices"
        if new.currency or not (price := checked_price(self.new[0])):
            return f"{costs}; set the shape's hourly price in {old.currency}: price=…{old.currency}"
        return f"{costs}; set price={price.per_hour:g}{old.currency} in the shape"


def _daemon_sets(state: ClusterState, nodes: Sequence[Node]) -> set[str]:
    """Return the keys of the DaemonSets that have a pod on any of *nodes*."""
    rows = {state.node_index[node.name] for node in nodes}
    pods = (pod for pod in state.pod_active.nonzero()[0].tolist() if state.pod_node[pod] in rows)
    return {pod_workload_key(state, pod) for pod in pods if pod_workload_kind(state, pod) == "DaemonSet"}
