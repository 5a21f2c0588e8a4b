"""PV and PVC metrics (kube-state-metrics docs/metrics/storage)."""

from collections.abc import Callable, Iterable, Iterator

from gxsim.model.k8s.cluster import Claim, Volume
from gxsim.model.k8s.names import split_key
from gxsim.monitoring.base.exporter import ExposedSeries
from gxsim.monitoring.base.run import MonitoredRun
from gxsim.monitoring.exporters.kube_state.families import (
    MetricFamily,
    Sample,
    object_from_versions,
    object_labels,
    versions_by_key,
)

PV_PHASES = ("Pending", "Available", "Bound", "Released", "Failed")
PVC_PHASES = ("Lost", "Bound", "Pending")


def _pvc_family(samples: Callable[[Claim], Iterable[Sample]]) -> MetricFamily:
    """Build a metric from the *samples* of each version of each PVC."""

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for key, versions in versions_by_key(run.timeline.objects.claims).items():
            namespace, name = split_key(key)
            yield from object_from_versions(versions, namespace=namespace, persistentvolumeclaim=name).versioned_series(
                versions, samples
            )

    return family


def _pv_family(samples: Callable[[Volume], Iterable[Sample]]) -> MetricFamily:
    """Build a metric from the *samples* of each version of each PV.

    A PV that no longer exists at the end was deleted at its last recorded change, together with its PVC.
    """

    def family(run: MonitoredRun) -> Iterator[ExposedSeries]:
        for name, versions in versions_by_key(run.timeline.objects.volumes).items():
            if name not in run.state.storage.volumes:
                versions.append((versions[-1][0], None))
            yield from object_from_versions(versions, persistentvolume=name).versioned_series(versions, samples)

    return family


def _pvc_phase(claim: Claim) -> Iterator[Sample]:
    if claim.lost:
        phase = "Lost"
    else:
        phase = "Bound" if claim.bound else "Pending"
    return (({"phase": name}, name == phase) for name in PVC_PHASES)


def _pvc_info(claim: Claim) -> Iterator[Sample]:
    yield {"storageclass": claim.storage_class or "", "volumename": claim.volume, "volumemode": claim.volume_mode}, 1


def _pvc_labels(claim: Claim) -> Iterator[Sample]:
    yield object_labels((claim.manifest.get("metadata") or {}).get("labels") or {}), 1


def _pv_info(volume: Volume) -> Iterator[Sample]:
    labels = {"storageclass": volume.storage_class, "reclaim_policy": volume.reclaim_policy}
    yield {**labels, "csi_driver": volume.csi_driver, "csi_volume_handle": volume.csi_handle}, 1


def _claim_reference(volume: Volume) -> Iterator[Sample]:
    """Yield the ``kube_persistentvolume_claim_ref`` sample of a PV. It has no value if the PV names no PVC."""
    namespace, name = split_key(volume.claim)
    yield {"claim_namespace": namespace, "name": name}, 1 if name else None


FAMILIES: dict[str, MetricFamily] = {
    "kube_persistentvolume_capacity_bytes": _pv_family(lambda volume: [({}, volume.size_bytes or None)]),
    "kube_persistentvolume_claim_ref": _pv_family(_claim_reference),
    "kube_persistentvolume_info": _pv_family(_pv_info),
    "kube_persistentvolume_labels": _pv_family(lambda volume: [(object_labels(volume.labels), 1)]),
    "kube_persistentvolume_status_phase": _pv_family(
        lambda volume: (({"phase": name}, name == volume.phase) for name in PV_PHASES)
    ),
    "kube_persistentvolumeclaim_access_mode": _pvc_family(
        lambda claim: (({"access_mode": mode}, 1) for mode in claim.access_modes)
    ),
    "kube_persistentvolumeclaim_info": _pvc_family(_pvc_info),
    "kube_persistentvolumeclaim_labels": _pvc_family(_pvc_labels),
    "kube_persistentvolumeclaim_resource_requests_storage_bytes": _pvc_family(
        lambda claim: [({}, claim.size_bytes or None)]
    ),
    "kube_persistentvolumeclaim_status_phase": _pvc_family(_pvc_phase),
}
