"""State records of the HPA controller: its recommendation history and its scaling decisions."""

import math
from typing import TYPE_CHECKING, ClassVar, NamedTuple

import numpy as np
from msgspec import Struct
from numpy.typing import NDArray

from gxsim.kube.state.records import CONTROLLERS
from gxsim.kube.state.workloads import Resize, Resized
from gxsim.model.k8s.hpa import HorizontalPodAutoscaler, HpaMetric
from gxsim.model.k8s.pod import PodTemplate

if TYPE_CHECKING:
    from gxsim.kube.state import ClusterState

# Reasons why an HPA sets a different replica count from the one its metrics recommend.
MAX_REPLICAS, MIN_REPLICAS, WINDOW, POLICY = "maxReplicas", "minReplicas", "stabilization", "policy"


class ScalingDecision(NamedTuple):
    """An HPA sync that changed the replica count of the workload ``owner`` or first hit ``maxReplicas``.

    ``metric`` is the metric with the highest recommendation, and ``value`` is its value in the unit of its target.
    ``rate`` is the workload's request rate per second. ``reason`` is the reason given in the Event. ``from_start`` is
    True if every sync since the start of the run made the same recommendation.
    """

    time_s: float
    autoscaler: str
    owner: int
    before: int
    after: int
    recommended: int | None
    limited_by: str
    reason: str
    metric: HpaMetric | None
    value: int | None
    rate: float
    from_start: bool


class HPAStatus(Struct):
    """HPA data that survives a restart of kube-controller-manager.

    The dictionaries are keyed by the workload's owner row. ``first_replicas`` is the replica count when the HPA first
    saw the workload. ``first_recommended`` is the first sync's recommendation, or None once a later sync differs.
    ``were_ready`` holds the pods that have ever been Ready. ``at_rest`` holds the HPA and the pod template with
    which a workload was found to need no scaling.
    """

    is_history: ClassVar[bool] = True
    first_replicas: dict[int, int] = {}
    first_recommended: dict[int, int | None] = {}
    were_ready: set[int] = set()
    at_rest: dict[int, tuple[HorizontalPodAutoscaler, PodTemplate]] = {}
    scalings: list[ScalingDecision] = []


class SyncHistory(Struct):
    """Recent syncs of one HPA, which occur at ``phase_s`` plus a multiple of the sync period.

    A sync that would repeat the previous decision is skipped; the next one simulated is the first at or after
    ``wake_s``. ``recommendations`` holds (time last recommended, replicas). ``stands`` is True if the skipped syncs
    repeat the last recommendation. ``changes`` holds (time, change in replicas).
    """

    phase_s: float
    wake_s: float
    synced_s: float = -math.inf
    replicas: int = 0  # Replica count after the last sync.
    recommendations: list[tuple[float, int]] = []
    stands: bool = False
    changes: list[tuple[float, int]] = []
    limited_by: str = ""


class SyncHistories(Struct):
    """Sync history of each HPA by ``namespace/name``. It is lost when kube-controller-manager restarts."""

    process: ClassVar[str] = CONTROLLERS
    by_key: dict[str, SyncHistory] = {}
    due_s: float = -math.inf  # The next sync of any HPA. A past time means that it must be computed again.


def replica_changes(state: ClusterState) -> list[ScalingDecision | Resize]:
    """Return all replica count changes made by HPAs and operators, oldest first."""
    changes: list[ScalingDecision | Resize] = [
        *state.records.get_or_create(HPAStatus).scalings,
        *state.records.get_or_create(Resized).resizes,
    ]
    return sorted(changes, key=lambda change: change.time_s)


def replicas_at(state: ClusterState, owner: int, times_s: NDArray[np.float64]) -> NDArray[np.int64]:
    """Return the desired replicas of the workload *owner* at each of *times_s*, from the final *state* of a run."""
    changes = [change for change in replica_changes(state) if change.owner == owner]
    counts = [changes[0].before if changes else state.owners[owner].replicas, *(change.after for change in changes)]
    return np.array(counts)[np.searchsorted([change.time_s for change in changes], times_s, side="right")]
