"""History of the objects that have no columns: controller objects, PVCs, PVs and policies."""

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from gxsim.kube.state.cluster_state import ClusterState
from gxsim.kube.state.columns import Owner
from gxsim.kube.state.control_plane import QuotaOverrides
from gxsim.model.k8s.cluster import Claim, Cluster, Volume, Workload
from gxsim.model.k8s.pod import PodTemplate

OwnerSpec = tuple[int, PodTemplate, Workload, bool]  # (replicas, template, workload, is deleted)


class PolicySnapshot(NamedTuple):
    """The cluster's current objects, and the changed ResourceQuota limits by (namespace, name)."""

    cluster: Cluster
    quota_bounds: Mapping[tuple[str, str], Mapping[str, object]]


class ObjectHistory:
    """Logs of (time, objects that may have changed). The first entry of each log holds all objects.

    ``owners`` is keyed by row, ``claims`` by ``namespace/name`` (None if deleted), and ``volumes`` by name. A PV change
    is logged only when its PVC changes.
    """

    def __init__(self) -> None:
        self._owners: list[tuple[float, Sequence[int], list[Owner]]] = []  # The time, the rows and their versions.
        self.claims: list[tuple[float, Mapping[str, Claim | None]]] = []
        self.volumes: list[tuple[float, dict[str, Volume]]] = []
        self.policies: list[tuple[float, PolicySnapshot]] = []
        self._revised = self._touched_claims = 0  # Positions in the state's change logs.

    @property
    def owners(self) -> list[tuple[float, dict[int, OwnerSpec]]]:
        log = []
        for time_s, rows, owners in self._owners:
            specs = [(owner.replicas, owner.template, owner.workload, owner.deleted) for owner in owners]
            log.append((time_s, dict(zip(rows, specs, strict=True))))
        return log

    def record(self, state: ClusterState, now: float) -> None:
        """Log the objects that changed since the last call."""
        storage, is_first = state.storage, not self.policies
        if is_first:
            self._owners.append((now, range(len(state.owners)), state.owners.copy()))
        elif rows := state.revised[self._revised :]:
            self._owners.append((now, rows, [state.owners[row] for row in rows]))
        if is_first:
            self.claims.append((now, storage.claims.copy()))
            self.volumes.append((now, storage.volumes.copy()))
        elif keys := storage.touched_claims[self._touched_claims :]:
            self.claims.append((now, {key: storage.claims.get(key) for key in keys}))
            self.volumes.append(
                (now, {volume.name: volume for key in keys for volume in storage.volumes_for_claim(key)})
            )
        self._revised, self._touched_claims = len(state.revised), len(storage.touched_claims)
        bounds, last = state.records.get_or_create(QuotaOverrides).hard, None if is_first else self.policies[-1][1]
        if last is None or last.cluster is not state.cluster or last.quota_bounds != bounds:
            self.policies.append((now, PolicySnapshot(state.cluster, bounds.copy())))
