"""The disk contents and growth rates at the start of a run, derived from the Model's growth entries.

A run uses the middle of each range rather than a random draw, so that a scenario's expectations do not depend on how
full a disk happens to be.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace

import numpy as np
from numpy.typing import NDArray

from gxsim.kube.kubelet.disks import DiskContents, NetworkVolume, disk_bytes, unknown_size_to_inf
from gxsim.kube.state import ClusterState
from gxsim.model.spec.model import Model
from gxsim.model.spec.storage import HostGrowth
from gxsim.simulation.storage.growth_drivers import DAY_S, DataSource, RangeMedians, driver_levels
from gxsim.simulation.storage.plan import StoragePlan, StorageRow, build_storage_plan, unused_image_bytes
from gxsim.simulation.storage.standbys import stores_with_slots
from gxsim.simulation.storage.volume_locations import container_counts, empty_dir_counts

MAX_QUOTA_DAYS = 3660.0  # how far ahead a run looks for a quota


def initial_disk_contents(state: ClusterState, model: Model) -> DiskContents | None:
    """Return the initial contents and growth rates of the disks; None if none are configured or measured.

    Rates are those of the first day. Data retained for at most a day, such as WAL, is in its steady state. Container
    and emptyDir data goes with its pod, and a PVC grows only while its pod runs. Everything else on a node always
    grows.
    """
    if not (model.growth or model.host_growth or state.cluster.measured.volumes):
        return None
    planned = build_storage_plan(state, model, RangeMedians(), measures_nodes=False)
    amounts, rates = _first_day(planned)
    pvc_rates = {row.name: float(rates[i]) for i, row in enumerate(planned.rows) if row.kind == "volume" and row.node}
    container, container_rate = _level_and_rate_per_unit(model.host_growth, "container")
    empty_dir, empty_dir_rate = _level_and_rate_per_unit(model.host_growth, "emptyDir")
    counts = np.column_stack([container_counts(state), empty_dir_counts(state)])
    on_nodes = [i for i, row in enumerate(planned.rows) if row.kind == "node"]
    pod_rates = _pvc_rates_by_node(state, planned.rows, rates) + counts @ np.array([container_rate, empty_dir_rate])
    replications = tuple(slotted.replication() for slotted in stores_with_slots(state, model) if slotted.wal)
    members = {member.claim for replication in replications for member in replication.members}
    network_volumes = tuple(
        NetworkVolume(
            row.name,
            float(unknown_size_to_inf(np.array(row.size_bytes))),
            float(amounts[i, 0]),
            max(float(rates[i]), 0.0),
        )
        for i, row in enumerate(planned.rows)
        if row.kind == "volume" and not row.node and (row.holds or row.name in members)
    )
    images = unused_image_bytes(state, model.host_growth)
    return DiskContents(
        disk_bytes=unknown_size_to_inf(disk_bytes(state)),
        used_bytes=amounts[on_nodes, 0],
        host_rate_bytes=np.maximum(rates[on_nodes] - pod_rates, 0.0),
        unused_image_bytes=images.unused,
        unused_image_rate_bytes=images.per_day / DAY_S,
        claim_rates_bytes=pvc_rates,
        container_bytes=container,
        container_rate_bytes=container_rate,
        empty_dir_bytes=empty_dir,
        empty_dir_rate_bytes=empty_dir_rate,
        replications=replications,
        network_volumes=network_volumes,
        quota_reached_s=dict(_find_quota_times_s(planned, is_measured=bool(state.cluster.measured.volumes))),
    )


def _find_quota_times_s(planned: StoragePlan, *, is_measured: bool) -> Iterator[tuple[str, float]]:
    """Yield the name of each datastore that reaches its quota, and when.

    The usage of a volume includes logs, so if it *is_measured*, it does not show that the quota is reached already.
    """
    rows = [i for i, row in enumerate(planned.rows) if row.kind == "etcd" and row.workload]
    if not rows:
        return
    quotas, lead = planned.select_rows(rows), planned.lead_days
    drivers = driver_levels(quotas.drivers, np.arange(-lead, MAX_QUOTA_DAYS), slice(0, 1))[:, 0, lead:]
    for row, daily_bytes in zip(quotas.rows, quotas.weights @ drivers, strict=True):
        is_full = daily_bytes >= row.size_bytes
        if day := int(is_full.argmax()):
            yield row.workload, DAY_S * float(np.interp(row.size_bytes, daily_bytes[day - 1 : day + 1], [day - 1, day]))
        elif is_full[0] and not is_measured:
            yield row.workload, 0.0


def pvc_data_growth(state: ClusterState, model: Model) -> dict[str, tuple[float, float]]:
    """Map each PVC key to its initial bytes and its growth in bytes per second, excluding WAL and backups."""
    growth = tuple(entry for entry in model.growth if entry.saved and not entry.is_wal)
    if not growth:
        return {}
    planned = build_storage_plan(state, replace(model, growth=growth, backups=()), RangeMedians())
    amounts, rates = _first_day(planned)
    volumes = ((i, row) for i, row in enumerate(planned.rows) if row.kind == "volume" and row.holds)
    return {row.name: (float(amounts[i, 0]), max(float(rates[i]), 0.0)) for i, row in volumes}


def _first_day(planned: StoragePlan) -> tuple[NDArray, NDArray]:
    """Return the (rows, 2) bytes on day 0 and day 1, and each row's growth in bytes per second."""
    lead = planned.lead_days
    drivers = driver_levels(planned.drivers, np.arange(-lead, 2.0), slice(0, 1))[:, 0, lead:]
    for number, driver in enumerate(planned.drivers):
        if isinstance(driver, DataSource) and driver.retention_days is not None and driver.retention_days <= 1.0:
            drivers[number, 0] = drivers[number, 1]
    amounts = planned.weights @ drivers
    return amounts, (amounts[:, 1] - amounts[:, 0]) / DAY_S


def _level_and_rate_per_unit(entries: Sequence[HostGrowth], each: str) -> tuple[float, float]:
    """Return the mid-range bytes and bytes per second that *entries* give one container or emptyDir, as *each* says."""
    matching = [entry for entry in entries if entry.each == each]
    amount = sum(sum(entry.level_bytes) / 2 for entry in matching)
    return amount, sum(sum(entry.per_day_bytes) / 2 for entry in matching) / DAY_S


def _pvc_rates_by_node(state: ClusterState, rows: Sequence[StorageRow], rates: NDArray) -> NDArray[np.float64]:
    """Sum, for each node, the *rates* of the PVCs among *rows* that are on its disk."""
    total = np.zeros(len(state.nodes))
    for row, rate in zip(rows, rates, strict=True):
        if row.kind == "volume" and row.node:
            total[state.node_index[row.node]] += rate
    return total
