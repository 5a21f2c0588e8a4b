"""The data that a run destroys or leaves behind."""

from collections.abc import Iterator

import numpy as np

from gxsim.analysis.outage.impact import Effect, Impact, object_ref
from gxsim.analysis.scenario.result import Result
from gxsim.analysis.scenario.side_effects import PVC
from gxsim.kube.state.lost_disks import DIRECTORY_LOST
from gxsim.simulation.reasons import Reason, ReasonCode


def data_impacts(result: Result) -> Iterator[Impact]:
    """Yield lost volumes and lost directories."""
    for volume in result.tables["volumes"].rows():
        if volume["lost"]:
            reason = Reason(ReasonCode.NODE_DISK_LOST, volume["node"])
            yield Impact(object_ref(volume["claim"], PVC), Effect.DATA_LOST, reason)
    for claim in _deleted_claims(result):
        yield Impact(object_ref(claim, PVC), Effect.DATA_LOST, Reason(ReasonCode.PVC_WAS_DELETED))
    for name in sorted({event.name for event in result.timeline.events if event.reason == DIRECTORY_LOST}):
        yield Impact(object_ref(name), Effect.DATA_LOST, Reason(ReasonCode.DIRECTORY_ON_LOST_DISK))


def _deleted_claims(result: Result) -> list[str]:
    """List the PVCs that were deleted during the run and that a running pod uses again, now empty."""
    state = result.state
    if not state.storage.deletions:
        return []
    pods = np.flatnonzero(state.pod_active & state.pod_ready).tolist()
    used = {claim for pod in pods for claim in state.templates[state.pod_template[pod]].persistent_claim_keys}
    lost = {volume["claim"] for volume in result.tables["volumes"].rows() if volume["lost"]}
    return sorted(used.intersection(state.storage.deletions) - lost)


def find_pods_on_failed_nodes(result: Result) -> set[int]:
    """Return the rows of the pods that were on a node when it failed."""
    timeline, pods = result.timeline, set[int]()
    for failure in result.tables["node_losses"].rows():
        is_on_node = timeline.at("pod_node", failure["lost_s"]) == result.state.node_index[failure["node"]]
        pods.update(np.flatnonzero(is_on_node & (timeline.at("pod_exists", failure["lost_s"]) > 0)).tolist())
    return pods
