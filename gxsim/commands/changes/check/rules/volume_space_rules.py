"""Report new and enlarged volumes that Longhorn's disks cannot take, for ``check`` and ``diff``."""

from collections.abc import Container, Iterator

import numpy as np

from gxsim.analysis.fit.placement.restarts import workload_key
from gxsim.commands.changes.review.base.change import ReviewedChange
from gxsim.commands.changes.review.base.inspection import Inspection
from gxsim.commands.changes.review.findings import ERROR, WARNING, Finding
from gxsim.kube.state import ClusterState
from gxsim.model.base.notes import ASSUMED, NamedAssumption, Note
from gxsim.model.k8s.names import split_key
from gxsim.simulation.storage.replica_disks import GIB, NewVolume, ReplicaDisks
from gxsim.util.units import counted, human_bytes, listed

RULE, PVC = "volume-space", "PersistentVolumeClaim"
SIZE_PATH = ("spec", "resources", "requests", "storage")


def volume_space_findings(inspection: Inspection) -> Iterator[Finding]:
    """Report the volumes that manifests add to a cluster. Without the cluster's PVCs, it is unknown which are new."""
    if not inspection.cluster.lacks(PVC):
        disks = ReplicaDisks(inspection.state, inspection.case.objects)
        yield from map(inspection.with_cause_location, new_volume_findings(inspection.state, disks))


def new_volume_findings(state: ClusterState, disks: ReplicaDisks, known: Container[str] = ()) -> Iterator[Finding]:
    """Report the new volumes in *state* that lack a replica, except those of the *known* PVCs."""
    for volume in disks.place_new_volumes(known).volumes:
        if volume.placed < volume.replicas and volume.claim not in known:
            yield _report_volume(state, volume)


def notes_on_unknown_disks(disks: ReplicaDisks, known: Container[str]) -> Iterator[Note]:
    """Yield a note if volumes beside those of the *known* PVCs are new, and the input lacks Longhorn's disks."""
    claims = [claim for claim in disks.list_new_claims() if claim not in known]
    if claims and not disks.has_disks:
        yield Note(
            category=ASSUMED,
            subject=f"Longhorn has space for PVC {listed(claims, 2)}",
            reason="its disks are not in the input",
            first=True,
            no_gap=NamedAssumption.NO_UNSEEN_LIMITS,
        )


def _report_volume(state: ClusterState, volume: NewVolume) -> Finding:
    active = np.flatnonzero(state.pod_active).tolist()
    pods = [pod for pod in active if volume.claim in state.template_of(pod).claim_keys]
    workloads = tuple(dict.fromkeys(workload_key(state, pod) for pod in pods))
    size = human_bytes(volume.size_bytes)
    if volume.placed:
        cause = f"Longhorn's disks take only {volume.placed} of its {volume.replicas} replicas of {size}"
    else:
        cause = f"no Longhorn disk takes a replica of {size}"
    if volume.can_attach:
        effect = "starts degraded"
    else:
        effect = "its pod never starts" if pods else "no pod can use it"
    if volume.largest_bytes:
        fix = f"Request at most {volume.largest_bytes // GIB}Gi for PVC {volume.claim}, or add disks to Longhorn"
    else:
        fix = f"Give Longhorn schedulable disks for {counted(volume.replicas, 'replica')} of {size}"
    key = (PVC, *split_key(volume.claim))
    is_written = any(claim.key == volume.claim and claim.source for claim in state.cluster.claims)
    return Finding.on(
        key,
        RULE,
        WARNING if volume.can_attach else ERROR,
        f"{cause}, so {'it ' if volume.can_attach else ''}{effect}",
        explanation="Each replica must fit whole on one disk that is schedulable and has the right tags.",
        fix=fix,
        cause=key if is_written or not workloads else workloads[0],
        path=SIZE_PATH if is_written else (),
        workloads=workloads,
    )


def review_volume_space(change: ReviewedChange) -> tuple[list[Finding], list[Note]]:
    """Return the findings on the volumes that *change* adds or enlarges, and a note if their disks are unknown."""
    state, known = change.new.state, change.old.state.storage.claims
    disks = ReplicaDisks(state, change.sides.new.objects)
    findings = [*new_volume_findings(state, disks, known), *_resize_findings(change)]
    return findings, [*notes_on_unknown_disks(disks, known)]


def _resize_findings(change: ReviewedChange) -> Iterator[Finding]:
    old, new = change.old.state.storage.claims, change.new.state.storage.claims
    sizes_bytes = ((key, new[key].size_bytes) for key in sorted(new.keys() & old.keys()))
    resizes = [(key, size_bytes) for key, size_bytes in sizes_bytes if size_bytes > old[key].size_bytes]
    if not resizes:
        return
    disks = ReplicaDisks(change.old.state, change.sides.new.objects)
    for (key, size_bytes), small in zip(resizes, disks.find_small_disks(resizes), strict=True):
        if small:
            nodes = listed([disk.node for disk in small], 3)
            message = f"Longhorn rejects the resize to {human_bytes(size_bytes)}, for lack of disk space on {nodes}"
            fix = f"Enlarge Longhorn's disks on {nodes} before you resize PVC {key}"
            yield Finding.on((PVC, *split_key(key)), RULE, ERROR, message, fix=fix, path=SIZE_PATH)
