"""Advise on the pods that a placement leaves without a node or a volume. Nothing here is tried."""

from collections.abc import Iterator
from enum import StrEnum
from typing import Protocol

from gxsim.analysis.base.fix_table import Fix, Label
from gxsim.analysis.placement.job_fit import JobFit, describe_job_fix
from gxsim.analysis.placement.refusal_fixes import advise_on_rejections
from gxsim.analysis.placement.required_quotas import find_required_quotas
from gxsim.kube.state import ClusterState
from gxsim.model.base.table import Table
from gxsim.model.k8s.names import is_in_namespace
from gxsim.util.sentences import gxsim_command
from gxsim.util.units import listed
lazy from gxsim.analysis.placement.scattered_capacity import ClearingMoves


class PlacementProblem(StrEnum):
    """The subjects of the fixes that are not about one workload."""

    PENDING = "pending pods"
    UNATTACHED = "unattached volumes"
    OVERFULL = "overfull nodes"


class _Placement(Protocol):
    """The part of ``Placed`` that the advice rests on."""

    @property
    def state(self) -> ClusterState: ...

    @property
    def overfull(self) -> dict[str, str]: ...

    def refused(self) -> Table: ...

    def find_pod_moves(self, namespace: str = "") -> ClearingMoves | None: ...

    def unattached_in(self, namespace: str) -> int: ...

    def find_oversized_jobs(self, namespace: str = "") -> list[JobFit]: ...


def advise_on_placement(placed: _Placement, namespace: str) -> Iterator[Fix]:
    """Yield the advice for the pods of *namespace*, or for all pods if it is empty."""
    state = placed.state
    if pending := [pod for pod in state.pending_pods() if is_in_namespace(state.pod_key(pod), namespace)]:
        explain = gxsim_command("explain", min(map(state.pod_key, pending)))
        moves = placed.find_pod_moves(namespace)
        text = f"{moves}." if moves else "See why each node rejects the pod, and what to change."
        yield Fix(Label.TO_DO, text, (PlacementProblem.PENDING,), commands=() if moves else (explain,))
    if rejected := [row for row in placed.refused().records() if is_in_namespace(row.workload, namespace)]:
        yield from advise_on_rejections(rejected, find_required_quotas(state))
    if placed.unattached_in(namespace):
        text = "Run pods that share a ReadWriteOnce volume on one node, or give each its own PVC."
        yield Fix(Label.TO_DO, text, (PlacementProblem.UNATTACHED,))
    if overfull := list(placed.overfull):
        yield Fix(Label.TO_DO, f"Move pods off {listed(overfull)}.", (PlacementProblem.OVERFULL,))
    for fit in placed.find_oversized_jobs(namespace):
        yield Fix(Label.TO_DO, f"{describe_job_fix(fit)}.", (f"Job {fit.job.key}",))
