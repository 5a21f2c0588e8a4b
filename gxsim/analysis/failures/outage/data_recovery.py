"""The data detector: what each store loses with a disk, in a run or if a node's disk were lost."""

from collections import defaultdict
from collections.abc import Collection, Iterator
from functools import cached_property

from gxsim.analysis.base.state.volume_replicas import find_sole_replica_nodes
from gxsim.analysis.base.verdict import Verdict
from gxsim.analysis.failures.outage.effects import Effect, StoreLoss
from gxsim.analysis.failures.outage.impact import Impact, object_ref
from gxsim.analysis.failures.outage.observed_run import ObservedRun
from gxsim.kube.datastores.catalog import has_disposable_files, keeps_data
from gxsim.kube.kubelet.node_local_data import data_directories, empty_dirs, has_persistent_data, host_paths
from gxsim.kube.state import ClusterState
from gxsim.kube.state.lost_disks import LostDisks
from gxsim.kube.state.volume_nodes import disk_nodes
from gxsim.model.k8s.cluster import Volume
from gxsim.model.spec.model import Model
from gxsim.simulation.reasons import Reason, ReasonCode
from gxsim.simulation.storage.data_losses import find_data_losses
from gxsim.simulation.storage.rpo_rto import Copy
from gxsim.simulation.storage.surviving_copies import DataHolders, Member, Recovery

PVC = "PersistentVolumeClaim"
REASONS = {
    Copy.REPLICA: ReasonCode.REPLICA_SURVIVES,
    Copy.INFERRED_REPLICA: ReasonCode.REPLICA_INFERRED,
    Copy.ARCHIVE: ReasonCode.ARCHIVE_SURVIVES,
    Copy.BACKUP: ReasonCode.BACKUP_SURVIVES,
    Copy.NONE: ReasonCode.NO_COPY,
    Copy.UNDECLARED: ReasonCode.NO_BACKUP_DECLARED,
}


def detect_lost_data(run: ObservedRun) -> Iterator[Impact]:
    """Yield the worst loss of each store in *run*, and the lost PVCs that no store holds or has copied."""
    disks = run.state.records.read(LostDisks)
    if not (disks.has_losses or run.state.storage.deletions):
        return
    recoveries = [loss.recovery for loss in find_data_losses(run.timeline, run.case.model)]
    holders = DataHolders(run.state, run.case.model)
    deleted = run.state.storage.deletions.keys() - {claim for claim, _ in disks.replaced_claims}  # by a controller
    recreated = (member for member in holders.members if deleted.intersection(member.claims))
    recoveries += holders.plan(member for member in recreated if run.state.pod_ready[member.pods[-1]])
    recoveries.sort(key=lambda recovery: recovery.severity)
    yield from map(recovery_impact, {recovery.workload: recovery for recovery in recoveries}.values())
    held = {claim for member in holders.members for claim in member.claims}
    unused = run.state.storage.claims.keys() - held - run.state.cluster.retired_pvcs
    for volume in disks.volumes.values():
        if volume.claim in unused:
            reason = Reason(ReasonCode.NODE_DISK_LOST, run.state.nodes[volume.node].name)
            yield Impact(object_ref(volume.claim, PVC), Effect.DATA_LOST, reason)


def recovery_impact(recovery: Recovery, *, is_certain: bool = True) -> Impact:
    """Return *recovery* as an impact. A store that keeps a replica loses a copy, and not its data."""
    code = ReasonCode.BACKUP_ON_SAME_DISK if recovery.copy is Copy.NONE and recovery.backup else REASONS[recovery.copy]
    return Impact(
        object_ref(recovery.workload),
        Effect.COPY_LOST if recovery.is_automatic else Effect.DATA_LOST,
        Reason(code if is_certain else ReasonCode.VOLUME_LOCATION_UNKNOWN, recovery.backup),
        StoreLoss(recovery),
        severity=None if is_certain else Verdict.UNKNOWN,
    )


class DiskContents:
    """Which stores of *state* keep their data on which node's disk. Network disks outlive their node."""

    def __init__(self, state: ClusterState, model: Model):
        self.state, self.holders = state, DataHolders(state, model)
        self._local, self._unlocated = defaultdict[int, set[Member]](set), defaultdict[int, set[Member]](set)
        self._running = defaultdict[int, list[Member]](list)
        self._remote: list[tuple[Volume, Member]] = []
        for member in self.holders.members:
            self._locate(member)

    @cached_property
    def members(self) -> list[Member]:
        """The members that keep data anywhere."""
        return [member for member in self.holders.members if member.claims or self._has_directories(member.pods[-1])]

    def lose(self, nodes: Collection[int]) -> list[Impact]:
        """Return an impact for each store that loses data with the disks of *nodes*, or may do so, worst first."""
        lost = {member for node in nodes for member in self._local[node]}
        lost |= {member for node in nodes for member in self._running[node] if self._has_directories(member.pods[-1])}
        possible = {member for node in nodes for member in self._unlocated[node]}
        sole_nodes = find_sole_replica_nodes(self.state, [volume for volume, _ in self._remote], nodes)
        for volume, member in self._remote:
            if sole_nodes.get(volume.name):
                lost.add(member)
            elif sole_nodes.get(volume.name, []) is None:
                possible.add(member)
        recoveries = self.holders.plan(lost | possible)
        return [recovery_impact(recovery, is_certain=lost.issuperset(recovery.members)) for recovery in recoveries]

    def _locate(self, member: Member) -> None:
        state, pod = self.state, member.pods[-1]
        node = int(state.pod_node[pod])
        if state.pod_active[pod]:
            self._running[node].append(member)
        for key in member.claims:
            claim = state.storage.claims.get(key)
            volume = state.storage.volumes.get(claim.volume) if claim else None
            if volume is None or self._is_assumed(volume):
                self._unlocated[node].add(member)
            elif nodes := disk_nodes(state, volume):
                self._local[node if node in nodes else nodes[0]].add(member)
            else:
                self._remote.append((volume, member))

    def _is_assumed(self, volume: Volume) -> bool:
        """Return True if the input has neither *volume* nor its StorageClass."""
        return volume.name not in self._input_volumes and volume.storage_class not in self._input_classes

    @cached_property
    def _input_volumes(self) -> set[str]:
        return {volume.name for volume in self.state.cluster.volumes}

    @cached_property
    def _input_classes(self) -> set[str]:
        return {entry.name for entry in self.state.cluster.storage_classes if not entry.assumed}

    def _has_directories(self, pod: int) -> bool:
        """Return True if *pod* keeps data in a hostPath, an emptyDir or its container."""
        state, template = self.state, self.state.template_of(pod)
        if state.pod_static[pod] or has_disposable_files(template):
            return False
        is_ephemeral = keeps_data(template) and not has_persistent_data(state, pod)
        return is_ephemeral or bool(host_paths(state, pod) or data_directories(state, pod, empty_dirs(state, pod)))
