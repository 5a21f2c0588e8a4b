"""Build the cluster that new nodes join, as ``--add-node`` does.

Today's pods stay on their nodes, and manifests are first placed on today's nodes. The nodes join before any change, so
the pods that growth, an edit or the peak adds are left to the scheduler, which spreads them over the new nodes too.
"""

from collections.abc import Collection, Sequence
from dataclasses import replace

from gxsim.analysis.fit.buying.offers import Offers
from gxsim.analysis.fit.displaced_pods import belongs_to_node
from gxsim.analysis.fit.placement.place import Placed
from gxsim.analysis.fixes.overlay.state_overlay import as_snapshot_case
from gxsim.kube.state import ClusterState, pod_workload_key
from gxsim.loader.case import Case
from gxsim.loader.snapshot.missing_nodes import unbind
from gxsim.model.k8s.pod import OwnerReference, Pod


def build_running_case(changed: Placed, today: ClusterState, ignored: Collection[str] = ()) -> Case:
    """Return the Case of *changed*, in which only the pods that already run *today* have a node.

    The others are queued in the order in which they would appear: today's Pending pods first, and growth last.
    The pods in *ignored* (``namespace/name``) keep their names, by which a search knows that they may stay Pending.
    """
    state, case = changed.state, changed.case
    listed = {pod.key for pod in case.cluster.pods if pod.node_name or pod.owner}
    if not listed.issuperset(map(state.pod_key, state.bound_pods().tolist())):
        case = as_snapshot_case(changed)
    nodes_today = {today.pod_key(pod): today.node_name(today.pod_node[pod]) for pod in today.bound_pods().tolist()}
    pending_today = set(map(today.pod_key, today.pending_pods()))
    active = {state.pod_key(pod) for pod in (*state.bound_pods().tolist(), *state.pending_pods())}

    staying, waiting, of_edits, of_growth = list[Pod](), list[Pod](), list[Pod](), list[Pod]()
    for pod in case.cluster.pods:
        if pod.key not in active or nodes_today.get(pod.key) == pod.node_name:
            staying.append(pod)
        elif not pod.node_name:
            is_of_today = pod.key in pending_today or pod.key in nodes_today
            (waiting if is_of_today else of_growth).append(pod)
        elif unbound := _unbind_new_pod(pod):
            (waiting if pod.key in pending_today else of_edits).append(unbound)
        else:
            staying.append(pod)
    known = {pod.key for pod in case.cluster.pods}
    pending = (row for row in state.pending_pods() if not belongs_to_node(state, row))
    unlisted = [row for row in pending if state.pod_key(row) not in known]
    if not (of_edits or of_growth or any(state.pod_key(row) in ignored for row in unlisted)):
        return case

    # Controllers would create their Pending pods under new names and last, when the others have taken the capacity.
    claims = {claim.key: claim for claim in case.cluster.claims}
    short_today = {pod_workload_key(today, pod) for pod in today.pending_pods()}
    for row in unlisted:
        pod = _describe_pending_pod(state, row)
        (waiting if pod_workload_key(state, row) in short_today else of_edits).append(pod)
        claims |= {key: state.storage.claims[key] for key in pod.template.claim_keys if key in state.storage.claims}
    queue = [replace(pod, created_unix_s=None) for pod in (*waiting, *of_edits, *of_growth)]  # or their age orders them
    return replace(case, cluster=replace(case.cluster, pods=(*staying, *queue), claims=tuple(claims.values())))


class FilledOffers(Offers):
    """The *offers* for a pool whose pods have moved to the nodes *filled*, as in *placed*. Further nodes join empty.

    With fewer nodes of any offer, the pods are placed afresh.
    """

    def __init__(self, offers: Offers, filled: Sequence[int], placed: Placed):
        self.offers, self.present, self._fresh, self._filled = offers.offers, offers.present, offers, filled
        self._case = as_snapshot_case(placed)

    def count_spares(self, counts: Sequence[int]) -> tuple[int, ...]:
        """Return those of the nodes *counts* that join empty. There are none if the pods are placed afresh."""
        spares = tuple(count - filled for count, filled in zip(counts, self._filled, strict=True))
        return spares if min(spares) >= 0 else ()

    def case(self, counts: Sequence[int]) -> Case:
        fresh = self._fresh.case(counts)
        if not self.count_spares(counts):
            return fresh
        # The first nodes of an offer have the same names in every mix.
        nodes, csi_nodes = fresh.cluster.nodes, fresh.cluster.csi_nodes
        return replace(self._case, cluster=replace(self._case.cluster, nodes=nodes, csi_nodes=csi_nodes))


def _unbind_new_pod(pod: Pod) -> Pod | None:
    """Return *pod* without its node, or None if it belongs there, or has a volume that was provisioned for it there."""
    if pod.owner is None or pod.template.claims or pod.template.names_its_nodes:
        return None
    return unbind(pod)


def _describe_pending_pod(state: ClusterState, row: int) -> Pod:
    owner = state.owners[state.pod_owner[row]]
    reference = OwnerReference(kind=owner.kind_in_cluster, name=owner.name)
    return Pod(name=state.pod_names[row], template=state.template_of(row), owner=reference)
