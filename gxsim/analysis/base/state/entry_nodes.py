"""The nodes where user traffic enters the cluster, for commands that remove nodes without simulating requests."""

from collections.abc import Collection

from gxsim.model.base.notes import NOT_MODELLED, Gap, GapReason, Note
from gxsim.model.base.object_ref import ObjectRef
from gxsim.model.spec.model import Model
from gxsim.util.units import listed


def find_entry_nodes(model: Model) -> set[str]:
    """Return the names of the nodes that DNS sends users to, and of those that run a proxy's only instance."""
    single_proxy_nodes = {edge.nodes[0] for edge in model.edges if len(edge.nodes) == 1}
    return single_proxy_nodes | {population.edge for population in model.populations if population.edge}


def entry_node_notes(model: Model, down_nodes: Collection[str]) -> list[Note]:
    """Return a gap for the user requests that are not simulated, if any of *down_nodes* is an entry node."""
    if not (names := sorted(find_entry_nodes(model).intersection(down_nodes))):
        return []
    reason = f"their requests fail while it is down; see gxsim lose {names[0]}"
    subject = f"users whose entry point is {listed(names, 3)}"
    gap = Gap(tuple(ObjectRef("Node", "", name) for name in names), GapReason.REMOVED_ENTRY_NODE)
    return [Note(category=NOT_MODELLED, subject=subject, reason=reason, gap=gap)]
