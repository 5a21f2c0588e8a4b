"""The data that a failure destroys or leaves behind on its nodes."""

from collections.abc import Mapping, Sequence
from functools import partial

from gxsim.analysis.base.result import ResultPart
from gxsim.analysis.failures.outage.data_recovery import DiskContents
from gxsim.analysis.failures.outage.impact import Impact
from gxsim.analysis.failures.outage.lost_data import LocalVolumeRow, LostData
from gxsim.analysis.failures.outage.lost_files import (
    EmptyDirRow,
    HostPathRow,
    empty_dirs_table,
    find_cleared_empty_dirs,
    host_paths_table,
)
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.simulation.storage.replica_disks import ReplicaDisks, UnrestoredVolume


class LocalData(ResultPart, frozen=True, kw_only=True):
    """The data on the failed nodes.

    Attributes
    ----------
    volumes
        Local volumes on the failed nodes.
    host_paths
        hostPath volumes whose data stays on the failed nodes.
    empty_dirs
        emptyDir volumes whose data is lost.
    emptied
        The number of pods that lose emptyDir data.
    required_paths
        hostPaths that replacement pods need, by workload.
    disk_losses
        What each store would lose with the disks of the failed nodes, worst first.
    cluster_state_lost
        Whether all etcd members ran on the failed nodes.
    unrestored_volumes
        The Longhorn volumes whose lost replicas fit no remaining disk. Empty if the failure is repaired.
    has_unchecked_disks
        Whether Longhorn may lose replicas, but the input lacks the disks on which it would restore them.
    unknown_copies
        In-cluster storage systems that may have no replica of a volume left.
    unknown_volumes
        The number of PVCs of affected pods whose PV is not in the input.
    """

    volumes: Table[LocalVolumeRow]
    host_paths: Table[HostPathRow]
    empty_dirs: Table[EmptyDirRow]
    emptied: int
    required_paths: Mapping[str, Sequence[str]]
    disk_losses: tuple[Impact, ...]
    cluster_state_lost: bool
    unrestored_volumes: tuple[UnrestoredVolume, ...]
    has_unchecked_disks: bool
    unknown_copies: tuple[str, ...]
    unknown_volumes: int


def find_local_data(lost: LostData) -> LocalData:
    """Collect what the nodes of the failure of *lost* hold."""
    failure, state = lost.failure, lost.failure.start.state
    is_in_scope = partial(is_in_namespace, namespace=failure.namespace)
    losses = DiskContents(state, failure.case.model).lose(failure.nodes)
    unrestored: tuple[UnrestoredVolume, ...] = ()
    has_unchecked_disks = False
    if failure.duration_s is None and len(failure.nodes):
        disks = ReplicaDisks(state, failure.case.objects)
        failed = {state.nodes[node].name for node in failure.nodes}
        unrestored = tuple(volume for volume in disks.find_unrestored(failed) if is_in_scope(volume.claim))
        has_unchecked_disks = any(map(is_in_scope, disks.list_unchecked(failed)))
    return LocalData(
        volumes=lost.local_volumes_table(),
        host_paths=host_paths_table(failure),
        empty_dirs=empty_dirs_table(failure),
        emptied=len(failure.derive(find_cleared_empty_dirs)),
        required_paths=lost.required_paths_by_workload(),
        disk_losses=tuple(impact for impact in losses if impact.severity is None and is_in_scope(impact.name)),
        cluster_state_lost=lost.is_cluster_state_lost(),
        unrestored_volumes=unrestored,
        has_unchecked_disks=has_unchecked_disks,
        unknown_copies=lost.systems_with_unknown_replicas(),
        unknown_volumes=len(lost.pvcs_without_pv),
    )
