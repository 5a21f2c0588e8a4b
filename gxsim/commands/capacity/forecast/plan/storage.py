"""Turn the resizes of a storage forecast into steps. Disks follow their own growth, and not the plan's rate."""

from collections.abc import Iterable, Iterator
from fractions import Fraction

from gxsim.analysis.base.change import Change
from gxsim.analysis.fit.placement.required_quotas import round_quota
from gxsim.commands.capacity.forecast.plan.steps import Cause, CauseKind, PlanStep, StepKind
from gxsim.model.catalogue.volume_size_fields import find_size_field
from gxsim.model.k8s.cluster import Cluster
from gxsim.simulation.storage.forecast import Purchase, has_hard_limit
from gxsim.simulation.storage.growth_drivers import MONTH_DAYS
from gxsim.util.units import Quantity

STORAGE, DISK = "storage", "ephemeral-storage"


def round_size(needed_bytes: float) -> Quantity:
    """Round the size of a disk or volume up to one that a manifest would give."""
    return round_quota(STORAGE, Quantity(Fraction(needed_bytes)))


def plan_storage(purchases: Iterable[Purchase], cluster: Cluster) -> Iterator[PlanStep]:
    """Yield a step for each of the *purchases* whose size is enforced, in the month of its cautious date."""
    pvcs = {pvc.key for pvc in cluster.claims if not (pvc.assumed or find_size_field(pvc))}  # that a user resizes
    with_capacity = {node.name for node in cluster.nodes if DISK in node.capacity}
    for purchase in purchases:
        disk = purchase.row
        if not has_hard_limit(disk):
            continue
        size, field = round_size(purchase.needed_bytes), ""
        if disk.kind == "node":
            field = f"node/{disk.name}:status.{'capacity' if disk.name in with_capacity else 'allocatable'}.{DISK}"
        elif disk.expandable and disk.name in pvcs and not purchase.small_disks:
            field = f"{disk.name.replace('/', '/pvc/')}:spec.resources.requests.storage"
        yield PlanStep(
            kind=StepKind.STORAGE,
            month=int(purchase.by_days / MONTH_DAYS),
            subject=disk.name,
            cause=Cause(kind=CauseKind.DATA),
            amounts={STORAGE: size},
            shape=disk.kind,
            needs_move=disk.kind == "volume" and disk.expansion.is_rejected,
            small_disks=tuple(small.node for small in purchase.small_disks),
            changes=[Change("set", f"{field}={size}")] if field else [],
        )
