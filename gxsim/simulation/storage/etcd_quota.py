"""Predict when etcd's database reaches its quota and rejects all writes, regardless of free disk space."""

import math

from gxsim.model.spec.fault import Fault
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import HostGrowth
from gxsim.simulation.storage.growth_drivers import DAY_S


def etcd_quota_faults(model: Model, horizon_s: float) -> tuple[Fault, ...]:
    """Return the NOSPACE fault if mid-range growth reaches etcd's quota before *horizon_s*; else an empty tuple."""
    quota_bytes = model.control_plane.etcd_quota_bytes
    if quota_bytes is None:
        return ()
    at_s = min(
        (_reaches_s(entry, quota_bytes) for entry in model.host_growth if entry.is_etcd_database), default=math.inf
    )
    if at_s >= horizon_s:
        return ()
    return (Fault(name="etcd's quota", kind="ComponentChaos", action="etcd-nospace", at_s=at_s),)


def _reaches_s(growth: HostGrowth, size_bytes: int) -> float:
    """Return when the mid-range level of *growth* reaches *size_bytes*; inf if it never does."""
    missing_bytes, per_day_bytes = size_bytes - sum(growth.level_bytes) / 2, sum(growth.per_day_bytes) / 2
    if missing_bytes <= 0:
        return 0.0
    at_s = missing_bytes / per_day_bytes * DAY_S if per_day_bytes else math.inf
    return math.inf if growth.retention_s is not None and at_s > growth.retention_s else at_s
