"""Find the files that pods lose when they are replaced: in an emptyDir, in a container or in a hostPath."""

from collections import Counter
from collections.abc import Iterator
from typing import Annotated, NamedTuple

import numpy as np

from gxsim.analysis.failures.outage.effects import Effect
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.missing_pods import missing_pods_table
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.analysis.failures.outage.simulated_failure import SimulatedFailure
from gxsim.analysis.fit.displaced_pods import NodeDisruption, is_reschedulable
from gxsim.kube.datastores.catalog import has_disposable_files
from gxsim.kube.kubelet.node_local_data import (
    can_restore_data,
    could_restore_data,
    data_directories,
    empty_dirs,
    host_paths,
)
from gxsim.kube.state import NO_OWNER, ClusterState, pod_workload_key
from gxsim.model.base.table import Row, Table, TableSchema


class HostPathRow(Row, frozen=True):
    """hostPath directories on the failed nodes whose pods restart elsewhere without their data."""

    workload: Annotated[str, "Namespace and name of the workload"]
    node: Annotated[str, "The failed node"]
    path: Annotated[str, "Path of the directory"]


HOST_PATHS = TableSchema.of(HostPathRow, "host_paths", given_by=("gxsim lose",))


class EmptyDirRow(Row, frozen=True):
    """emptyDir data that is lost, excluding caches and scratch space; an empty path means the container's file
    system.
    """

    workload: Annotated[str, "Namespace and name of the workload"]
    node: Annotated[str, "The failed node"]
    path: Annotated[str, "Path of the directory in the container"]


EMPTY_DIRS = TableSchema.of(EmptyDirRow, "empty_dirs", given_by=("gxsim lose",))


class LostFiles(NamedTuple):
    """The directories that the replacement of a ``pod`` lacks. The ``effect`` is STARTS_EMPTY or LEAVES_FILES."""

    pod: int
    effect: Effect
    paths: list[str]


def detect_lost_files(run: ObservedRun) -> Iterator[Impact]:
    """Yield the workloads whose pods restart without the data in their emptyDir or hostPath."""
    for files in run.derive(find_lost_files):
        yield Impact(object_ref(pod_workload_key(run.state, files.pod)), files.effect)


def list_local_files(state: ClusterState, pod: int, cleared_volumes: list[str], *, moves: bool) -> list[LostFiles]:
    """List the data that *pod* loses with its emptyDirs in *cleared_volumes* and, if it *moves*, with its node."""
    if has_disposable_files(state.template_of(pod)):
        return []
    left_behind = LostFiles(pod, Effect.LEAVES_FILES, host_paths(state, pod) if moves else [])
    erased = LostFiles(pod, Effect.STARTS_EMPTY, data_directories(state, pod, cleared_volumes))
    return [files for files in (left_behind, erased) if files.paths]


def predict_lost_files(state: ClusterState, pod: int) -> list[LostFiles]:
    """List the data that *pod* would lose if it were evicted now and replaced on another node."""
    lost = list_local_files(state, pod, empty_dirs(state, pod), moves=True)
    if lost and can_restore_data(state, pod, state.pod_active & state.pod_ready):
        return [files for files in lost if files.effect is not Effect.STARTS_EMPTY]
    return lost


def find_lost_files(run: ObservedRun) -> list[LostFiles]:
    """List the data that the pods of *run* lose, including what a blocked drain would erase if it went ahead."""
    state, cleared = run.state, run.derive(find_cleared_empty_dirs)
    lost = []
    for pod in dict.fromkeys((*run.stopped_pods, *run.pods_to_evict)):
        is_gone = pod in run.pods_to_evict and state.pod_owner[pod] == NO_OWNER  # nothing recreates it
        if is_gone or not run.is_in_scope(pod):
            continue
        for files in list_local_files(state, pod, cleared.get(pod, []), moves=_leaves_node(run, pod)):
            if files.effect is Effect.LEAVES_FILES or _stays_empty(run, pod):
                lost.append(files)
    return lost


def find_cleared_empty_dirs(run: ObservedRun) -> dict[int, list[str]]:
    """Return the emptyDir volumes that lose their data, by the row of each stopped pod.

    A deleted pod loses all of them. A node restart empties only those with ``medium: Memory``.
    """
    cleared = {}
    for pod in filter(run.is_in_scope, (*run.stopped_pods, *run.pods_to_evict)):
        is_kept = bool(np.isnan(run.state.pod_deleted_s[pod])) and pod not in run.pods_to_evict
        if volumes := empty_dirs(run.state, pod, in_memory=is_kept):
            cleared[pod] = volumes
    return cleared


def empty_dirs_table(run: ObservedRun) -> Table[EmptyDirRow]:
    """Build the table ``empty_dirs``."""
    return EMPTY_DIRS.build(EmptyDirRow(*place) for place in _list_lost_paths(run, Effect.STARTS_EMPTY))


def host_paths_table(run: ObservedRun) -> Table[HostPathRow]:
    """Build the table ``host_paths``. The pods on a node share a hostPath, so they share a row."""
    return HOST_PATHS.build(HostPathRow(*place) for place in dict.fromkeys(_list_lost_paths(run, Effect.LEAVES_FILES)))


def _list_lost_paths(run: ObservedRun, effect: Effect) -> Iterator[tuple[str, str, str]]:
    """Yield the workload, node and path of each directory that is lost with *effect*."""
    state = run.state
    for files in run.derive(find_lost_files):
        if files.effect is effect:
            workload, node = pod_workload_key(state, files.pod), state.nodes[state.pod_node[files.pod]].name
            yield from ((workload, node, path) for path in files.paths)


def _leaves_node(run: ObservedRun, pod: int) -> bool:
    """Return True if the replacement of *pod* runs on another node, or would once a drain evicts the pod."""
    if pod in run.rescheduled:
        return True
    if pod not in run.pods_to_evict:
        return False
    node = int(run.state.pod_node[pod])
    if not run.state.node_exists[node]:
        return True
    return pod not in run.fates and is_reschedulable(run.state, pod, (node,), NodeDisruption.DRAIN)


def _stays_empty(run: ObservedRun, pod: int) -> bool:
    """Return True if *pod* is replaced, and no other replica can give its data back."""
    state = run.state
    if pod not in run.fates:  # the drain has yet to evict it
        surviving = state.pod_active & state.pod_ready
        surviving[list(run.pods_to_evict)] = False
        return not can_restore_data(state, pod, surviving)
    if could_restore_data(run.timeline, pod):
        return False
    return run.derive(_count_restarting_pods)[pod_workload_key(state, pod)] > 0


def _count_restarting_pods(run: ObservedRun) -> Counter[str]:
    """Count the stopped pods by workload, without those that are never replaced after a failure."""
    restarting = Counter(pod_workload_key(run.state, pod) for pod in {*run.stopped_pods, *run.pods_to_evict})
    if isinstance(run, SimulatedFailure):
        for row in run.derive(missing_pods_table).records():
            if row.for_good:
                restarting[row.workload] -= row.pods
    return restarting
