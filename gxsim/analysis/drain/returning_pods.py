"""Find the evicted pods whose replacement is scheduled to the same node, because it tolerates the cordon.

``kubectl drain`` waits only for the pods that it listed at the start, so it succeeds although the node is not empty.
"""

from collections.abc import Iterator

from gxsim.analysis.drain.blockers import Obstacle
from gxsim.analysis.drain.evictions import EvictionRow
from gxsim.analysis.fit.displaced_pods import NodeDisruption, belongs_to_node, rescheduling_blocker
from gxsim.kube.controllers.admission.node_name import allowed_nodes
from gxsim.kube.scheduler.plugins.node_unschedulable import CORDON
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Table
from gxsim.simulation.reasons import Reason, ReasonCode

TOLERATES_CORDON = "tolerates cordon"
NARROW_TOLERATIONS = f"narrow its tolerations, so that none matches {CORDON.key}"


def find_returning_pods(state: ClusterState, evictions: Table[EvictionRow]) -> Iterator[Obstacle]:
    """Yield an obstacle for each such pod in the table *evictions*. *state* is that at the end of the run."""
    returns = [row for row in evictions.records() if row.successor_node == row.node]
    pods = {state.pod_key(pod): pod for pod in range(len(state.pod_names))} if returns else {}
    for eviction in returns:
        pod, node = pods[eviction.pod], state.node_index[eviction.node]
        template = state.template_of(pod)
        if belongs_to_node(state, pod) or not any(toleration.tolerates(CORDON) for toleration in template.tolerations):
            continue
        if rescheduling_blocker(state, pod, (node,), NodeDisruption.DRAIN):  # this has an obstacle of its own
            continue
        remedy = NARROW_TOLERATIONS
        if allowed_nodes(template, state.nodes) == {node}:
            remedy = f"allow it on other nodes, and {remedy}"
        yield Obstacle(eviction.node, eviction.pod, TOLERATES_CORDON, Reason(ReasonCode.RETURNS_TO_NODE), remedy)
