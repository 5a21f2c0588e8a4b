"""PV and PVC metrics (kube-state-metrics docs/metrics/storage)."""

from collections.abc import Callable, Iterable, Iterator

from gxsim.model.k8s.cluster import Claim, Volume
from gxsim.model.k8s.names import split_key
from gxsim.monitoring.base.exporter import Exposed
from gxsim.monitoring.base.run import Run
from gxsim.monitoring.exporters.kube_state.families import (
    Family,
    Sample,
    existing,
    object_labels,
    versions_by_key,
)

VOLUME_PHASES = ("Pending", "Available", "Bound", "Released", "Failed")
CLAIM_PHASES = ("Lost", "Bound", "Pending")


def _of_claims(samples: Callable[[Claim], Iterable[Sample]]) -> Family:
    """Build a metric from the *samples* of each version of each PVC."""

    def family(run: Run) -> Iterator[Exposed]:
        for key, versions in versions_by_key(run.timeline.objects.claims).items():
            namespace, name = split_key(key)
            yield from existing(versions, namespace=namespace, persistentvolumeclaim=name).of_versions(
                versions, samples
            )

    return family


def _of_volumes(samples: Callable[[Volume], Iterable[Sample]]) -> Family:
    """Build a metric from the *samples* of each version of each PV.

    A PV that no longer exists at the end was deleted at its last recorded change, together with its PVC.
    """

    def family(run: Run) -> Iterator[Exposed]:
        for name, versions in versions_by_key(run.timeline.objects.volumes).items():
            if name not in run.state.storage.volumes:
                versions.append((versions[-1][0], None))
            yield from existing(versions, persistentvolume=name).of_versions(versions, samples)

    return family


def _claim_phase(claim: Claim) -> Iterator[Sample]:
    if claim.lost:
        phase = "Lost"
    else:
        phase = "Bound" if claim.bound else "Pending"
    return (({"phase": name}, name == phase) for name in CLAIM_PHASES)


def _claim_info(claim: Claim) -> Iterator[Sample]:
    yield {"storageclass": claim.storage_class or "", "volumename": claim.volume, "volumemode": claim.volume_mode}, 1


def _claim_labels(claim: Claim) -> Iterator[Sample]:
    yield object_labels((claim.manifest.get("metadata") or {}).get("labels") or {}), 1


def _volume_info(volume: Volume) -> Iterator[Sample]:
    labels = {"storageclass": volume.storage_class, "reclaim_policy": volume.reclaim_policy}
    yield {**labels, "csi_driver": volume.csi_driver, "csi_volume_handle": volume.csi_handle}, 1


def _claim_reference(volume: Volume) -> Iterator[Sample]:
    namespace, name = split_key(volume.claim)
    yield {"claim_namespace": namespace, "name": name}, 1 if name else None


FAMILIES: dict[str, Family] = {
    "kube_persistentvolume_capacity_bytes": _of_volumes(lambda volume: [({}, volume.size_bytes or None)]),
    "kube_persistentvolume_claim_ref": _of_volumes(_claim_reference),
    "kube_persistentvolume_info": _of_volumes(_volume_info),
    "kube_persistentvolume_labels": _of_volumes(lambda volume: [(object_labels(volume.labels), 1)]),
    "kube_persistentvolume_status_phase": _of_volumes(
        lambda volume: (({"phase": name}, name == volume.phase) for name in VOLUME_PHASES)
    ),
    "kube_persistentvolumeclaim_access_mode": _of_claims(
        lambda claim: (({"access_mode": mode}, 1) for mode in claim.access_modes)
    ),
    "kube_persistentvolumeclaim_info": _of_claims(_claim_info),
    "kube_persistentvolumeclaim_labels": _of_claims(_claim_labels),
    "kube_persistentvolumeclaim_resource_requests_storage_bytes": _of_claims(
        lambda claim: [({}, claim.size_bytes or None)]
    ),
    "kube_persistentvolumeclaim_status_phase": _of_claims(_claim_phase),
}
