"""Measures of PVCs: their sizes, access modes and StorageClasses."""

from collections.abc import Callable
from functools import partial

from gxsim.analysis.audit.lines import object_lines, workload_lines
from gxsim.analysis.audit.measure import Measure, Measured, not_measured
from gxsim.analysis.audit.measures.asked_pods import named_workloads
from gxsim.analysis.audit.quantities import BYTES, NAMES, SHARE, TRUTH
from gxsim.analysis.audit.subject import Subject
from gxsim.loader.files.fields import unknown_name
from gxsim.model.k8s.cluster import Claim, StorageClass
from gxsim.simulation.storage.amounts import decimal
from gxsim.simulation.storage.figures import NO_DISK_SIZE, counted_claims, disks_bytes
from gxsim.simulation.storage.volume_locations import AskedClaim, asked_claims, places
from gxsim.util.units import human_bytes, listed


def _asked(subject: Subject) -> dict[str, AskedClaim]:
    return asked_claims(subject.placed.state)


def workloads_of(subject: Subject, patterns: str) -> set[str]:
    """Return the workloads that match *patterns*. An unused PVC counts as the workload ``namespace/``.

    Raises ValueError if a pattern matches nothing.
    """
    users = (f"{pvc.namespace}/{pvc.workload}" for pvc in subject.once(_asked).values())
    return named_workloads(subject, patterns, users)


def claims_of(subject: Subject, patterns: str, node: str = "") -> dict[str, AskedClaim]:
    """Return the PVCs that the matching workloads request, by key. With *node*, only those on its disk."""
    state, workloads = subject.placed.state, workloads_of(subject, patterns)
    pvcs = {key: pvc for key, pvc in subject.once(_asked).items() if f"{pvc.namespace}/{pvc.workload}" in workloads}
    if not node:
        return pvcs
    if node not in (names := [candidate.name for candidate in state.nodes]):
        raise ValueError(f"no node is named {node!r}; {unknown_name(node, names)}")
    held = {volume.claim for volume in places(state) if volume.node_name(state) == node}
    return {key: pvc for key, pvc in pvcs.items() if key in held}


def forecast_command(subject: Subject) -> str:
    """Build the ``gxsim forecast`` command that lists volumes. Return "" if the Model has no growth."""
    model = subject.case.model
    return subject.command("forecast", "-v") if model.growth or model.host_growth else ""


def _without_size(pvcs: dict[str, AskedClaim]) -> Measured | None:
    """Return an unknown result if any of *pvcs* has no size, otherwise None."""
    keys = sorted(key for key, pvc in pvcs.items() if not pvc.size_bytes)
    return (
        not_measured(f"The input has no size for {listed(keys, 2)}.", lacking="the sizes of the PVCs") if keys else None
    )


def _sum(total_bytes: int) -> str:
    """Format a total in binary units, and from one terabyte also in the decimal units in which disks are sold."""
    return human_bytes(total_bytes) if total_bytes < 1e12 else f"{total_bytes / 2**30:.0f}Gi = {decimal(total_bytes)}"


def _claimed(subject: Subject, patterns: str, node: str = "") -> Measured:
    """Measure the total size of the PVCs of the matching workloads. With *node*, count only those on its disk."""
    pvcs = claims_of(subject, patterns, node)
    total, where = sum(pvc.size_bytes for pvc in pvcs.values()), f" on {node}" if node else ""
    rejected = sum(key not in subject.placed.state.storage.claims for key in pvcs)
    evidence = f"The PVCs{where} are {counted_claims([*pvcs.values()])} = {_sum(total)}"
    evidence += f"; the cluster has not created {rejected} of them." if rejected else "."
    return _without_size(pvcs) or Measured(
        value=total,
        evidence=evidence if pvcs else f"No PVC of {patterns} is in the input{where}.",
        command=forecast_command(subject),
    )


def _claim_size(subject: Subject, patterns: str) -> Measured:
    """Measure the size of each PVC of the matching workloads."""
    pvcs = claims_of(subject, patterns)
    sizes = [pvc.size_bytes for pvc in pvcs.values()] or [0]
    return _without_size(pvcs) or Measured(
        value=(min(sizes), max(sizes)),
        of_each=True,
        evidence=f"The PVCs of {patterns} are {counted_claims([*pvcs.values()]) or 'none'}.",
        command=forecast_command(subject),
    )


def _of_disks(subject: Subject, patterns: str, *, left: bool) -> Measured:
    """Measure the fraction of all node disks that the matching PVCs request or, with *left*, the remaining bytes."""
    pvcs, disks = claims_of(subject, patterns), disks_bytes(subject.placed.state)
    if disks is None:
        return not_measured(f"The sum of the disks is unknown: {NO_DISK_SIZE}.", lacking="the sizes of the disks")
    total = sum(pvc.size_bytes for pvc in pvcs.values())
    sums = f"{len(pvcs)} PVCs request {_sum(total)} of {decimal(disks)} of disk space"
    return _without_size(pvcs) or Measured(
        value=max(disks - total, 0) if left else total / disks,
        evidence=f"{sums}, which leaves {decimal(max(disks - total, 0))}.",
        command=forecast_command(subject),
    )


def _made(subject: Subject, patterns: str) -> list[Claim]:
    """Return the PVCs of the matching workloads that exist in the cluster."""
    existing = subject.placed.state.storage.claims
    return [existing[key] for key in claims_of(subject, patterns) if key in existing]


def _unseen(pvcs: list[Claim], patterns: str) -> Measured | None:
    """Return an unknown result if there are no *pvcs* or any is only assumed to exist, otherwise None."""
    if pvcs and not any(pvc.assumed for pvc in pvcs):
        return None
    return not_measured(f"The input does not show the PVCs of {patterns}.", lacking="the PVCs")


def _access_modes(subject: Subject, patterns: str) -> Measured:
    """Measure the access modes of the PVCs of the matching workloads."""
    pvcs = _made(subject, patterns)
    modes = frozenset(mode for pvc in pvcs for mode in pvc.access_modes)
    evidence = f"{len(pvcs)} PVCs request {listed(sorted(modes), 3)}."
    lines = (
        *object_lines(subject, "PersistentVolumeClaim", (pvc.key for pvc in pvcs), "spec", "accessModes"),
        *workload_lines(subject, _with_templates(subject, patterns), "spec", "volumeClaimTemplates"),
    )
    return _unseen(pvcs, patterns) or Measured(value=modes, evidence=evidence, read_from=lines)


def _with_templates(subject: Subject, patterns: str) -> list[str]:
    """Return the matching StatefulSets that have PVCs."""
    users = {f"{pvc.namespace}/{pvc.workload}" for pvc in claims_of(subject, patterns).values()}
    return [
        workload.key
        for workload in subject.case.cluster.workloads
        if workload.kind == "StatefulSet" and workload.key in users
    ]


def _of_classes(field: str, read: Callable[[StorageClass], str | bool], subject: Subject, patterns: str) -> Measured:
    """Measure a *field* of the StorageClasses of the matching PVCs: its values, or for a flag, whether all set it."""
    state, pvcs = subject.placed.state, _made(subject, patterns)
    if unseen := _unseen(pvcs, patterns):
        return unseen
    classes = {
        storage_class.name: storage_class
        for storage_class in state.cluster.storage_classes
        if not storage_class.missing
    }
    names = sorted({pvc.storage_class or "" for pvc in pvcs})
    if absent := [name or "none" for name in names if name not in classes]:
        why = f"PVCs of {patterns} have a class that is not in the input: {listed(absent, 2)}."
        return not_measured(why, lacking="the StorageClass")
    values = {read(classes[name]) for name in names}
    is_flag = values <= {True, False}
    words = sorted(str(value).lower() if is_flag else str(value) for value in values)
    local = len({pvc.key for pvc in pvcs} & {volume.claim for volume in places(state)})
    return Measured(
        value=all(values) if is_flag else frozenset(words),
        evidence=f"StorageClass {listed(names, 2)} has {field}: {', '.join(words)}; "
        f"{local} of its {len(pvcs)} PVCs are tied to one node's disk.",
        read_from=object_lines(subject, "StorageClass", names, field),
    )


MEASURES = {
    "claimed": Measure(
        BYTES,
        ("PODS", "[NODE]"),
        "Total size of the PVCs that these workloads request, admitted or not; with NODE, of those on its disk",
        _claimed,
    ),
    "claim_size": Measure(BYTES, ("PODS",), "Size of each PVC of these workloads", _claim_size),
    "claimed_share": Measure(
        SHARE, ("PODS",), "`claimed`, as a share of the disks of all nodes", partial(_of_disks, left=False)
    ),
    "unclaimed": Measure(
        BYTES, ("PODS",), "Disk space on all nodes that their PVCs do not request", partial(_of_disks, left=True)
    ),
    "access_modes": Measure(NAMES, ("PODS",), "Access modes of their PVCs", _access_modes),
    "provisioner": Measure(
        NAMES,
        ("PODS",),
        "Provisioners of the StorageClasses of their PVCs",
        partial(_of_classes, "provisioner", lambda storage_class: storage_class.provisioner),
    ),
    "reclaim_policy": Measure(
        NAMES,
        ("PODS",),
        "Reclaim policies of the StorageClasses of their PVCs",
        partial(_of_classes, "reclaimPolicy", lambda storage_class: storage_class.reclaim_policy),
    ),
    "expandable": Measure(
        TRUTH,
        ("PODS",),
        "Whether the StorageClasses of all their PVCs allow a volume to be expanded",
        partial(_of_classes, "allowVolumeExpansion", lambda storage_class: storage_class.allow_volume_expansion),
    ),
}
