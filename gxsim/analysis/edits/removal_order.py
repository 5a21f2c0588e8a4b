"""Note where an answer depends on a node being removed after the other changes."""

from collections.abc import Iterable, Iterator

import numpy as np

from gxsim.kube.state import ClusterState, pod_workload_key, pod_workload_kind
from gxsim.model.base.notes import ASSUMED, Note, NoteCode


def notes_on_removal_order(
    original: ClusterState, changed: ClusterState, removed_nodes: Iterable[str], *, has_applied_files: bool
) -> Iterator[Note]:
    """Yield a note for each of the *removed_nodes* that got a new workload or PVC between *original* and *changed*.

    Other new pods just move on. Files are applied before ``--set`` could cordon the node, so their advice differs.
    """
    workloads = {pod_workload_key(original, pod) for pod in np.flatnonzero(original.pod_exists).tolist()}
    for node in sorted(removed_nodes):
        for pod in np.flatnonzero(changed.pod_active & (changed.pod_node == changed.node_index[node])).tolist():
            workload = pod_workload_key(changed, pod)
            pvcs = changed.templates[changed.pod_template[pod]].persistent_claim_keys
            has_new_pvc = any(key not in original.storage.claims for key in pvcs)
            if pod_workload_kind(changed, pod) == "DaemonSet" or (workload in workloads and not has_new_pvc):
                continue
            how = "in a Scenario's patches" if has_applied_files else f"with --set node/{node}:spec.unschedulable=true"
            reason = f"is removed last, after a new pod of {workload} lands on it. To avoid that, cordon it {how}"
            yield Note(category=ASSUMED, subject=f"Node {node}", reason=reason, code=NoteCode.REMOVED_LAST)
            break
