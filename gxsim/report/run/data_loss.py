"""The data that a run destroys or leaves behind."""

from collections.abc import Iterator

import numpy as np

from gxsim.analysis.core.verdict import Verdict
from gxsim.analysis.scenario.result import Result
from gxsim.kube.kubelet.node_local_data import data_directories, empty_dirs, host_paths
from gxsim.kube.state import pod_workload_key
from gxsim.kube.state.lost_disks import DIRECTORY_LOST
from gxsim.report.common.unknown import why_data_is_unknown
from gxsim.report.run.effect import NAMES, Effect, Topic
from gxsim.simulation.results.pods import pod_key_in_row


def data_effects(result: Result) -> Iterator[Effect]:
    """Yield lost volumes, lost directories and, as warnings, pods that restart without their emptyDir or hostPath."""
    state, clause = result.state, f"the data of {NAMES} is lost"
    for volume in result.tables["volumes"].rows():
        if volume["lost"]:
            cause = f"the disk of {volume['node']} is lost"
            yield Effect(Verdict.DATA_LOSS, Topic.DATA, volume["claim"], "data lost", cause, clause)
    for claim in _deleted_claims(result):
        yield Effect(Verdict.DATA_LOSS, Topic.DATA, claim, "data lost", "the PVC was deleted", clause)
    for name in sorted({event.name for event in result.timeline.events if event.reason == DIRECTORY_LOST}):
        yield Effect(Verdict.DATA_LOSS, Topic.DATA, name, "data lost", "hostPath or emptyDir on a lost disk", clause)

    outcomes = {pod_key_in_row(fate): fate["outcome"] for fate in result.tables["pods"].rows()}
    on_failed_nodes = _pods_on_failed_nodes(result)
    for pod in range(len(state.pod_names)) if outcomes else ():
        outcome, is_deleted = outcomes.get(state.pod_key(pod)), not np.isnan(state.pod_deleted_s[pod])
        if outcome in (None, "no longer wanted") or not (is_deleted or pod in on_failed_nodes):
            continue
        causes = []
        if data_directories(state, pod, empty_dirs(state, pod, in_memory=not is_deleted)):
            causes.append("its data is in an emptyDir")
        if outcome == "moved" and host_paths(state, pod):
            causes.append("its hostPath stays on the old node")
        for cause in causes:
            clause = f"pods of {NAMES} restart without their data"
            yield Effect(Verdict.WARNING, Topic.DATA, pod_workload_key(state, pod), "starts empty", cause, clause)


def _deleted_claims(result: Result) -> list[str]:
    """List the PVCs that were deleted during the run and that a running pod uses again, now empty."""
    state = result.state
    if not state.storage.deletions:
        return []
    pods = np.flatnonzero(state.pod_active & state.pod_ready).tolist()
    used = {claim for pod in pods for claim in state.templates[state.pod_template[pod]].persistent_claim_keys}
    lost = {volume["claim"] for volume in result.tables["volumes"].rows() if volume["lost"]}
    return sorted(used.intersection(state.storage.deletions) - lost)


def _pods_on_failed_nodes(result: Result) -> set[int]:
    timeline, pods = result.timeline, set[int]()
    for failure in result.tables["node_losses"].rows():
        is_on_node = timeline.at("pod_node", failure["lost_s"]) == result.state.node_index[failure["node"]]
        pods.update(np.flatnonzero(is_on_node & (timeline.at("pod_exists", failure["lost_s"]) > 0)).tolist())
    return pods


def why_data_loss_is_unknown(result: Result) -> str:
    """Say why the run cannot tell whether data on volumes is lost, or return an empty string."""
    from gxsim.analysis.outage.lost_data import find_pvcs_without_pv  # start-up time: only the page asks

    claims = find_pvcs_without_pv(result.state, result.case.cluster, sorted(_pods_on_failed_nodes(result)))
    return why_data_is_unknown(result.state, len(claims))
