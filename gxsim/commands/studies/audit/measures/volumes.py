"""Measures of PVCs: their sizes, access modes and StorageClasses."""

from collections.abc import Callable

from gxsim.commands.studies.audit.measure import Measurement, MeasureTopic, not_measured
from gxsim.commands.studies.audit.measures.selection import require_workloads
from gxsim.commands.studies.audit.quantities import BYTES, NAMES, SHARE, TRUTH
from gxsim.commands.studies.audit.source_lines import object_lines, workload_lines
from gxsim.commands.studies.audit.subject import AuditSubject
from gxsim.loader.files.fields import suggest_name
from gxsim.model.k8s.cluster import Claim, StorageClass
from gxsim.simulation.storage.byte_format import format_decimal_bytes
from gxsim.simulation.storage.estimates import NO_DISK_SIZE, format_pvc_sizes, total_disk_bytes
from gxsim.simulation.storage.volume_locations import RequestedPvc, find_volume_locations, requested_pvcs
from gxsim.util.units import human_bytes, listed

MEASURES = MeasureTopic()


def _requested_pvcs(subject: AuditSubject) -> dict[str, RequestedPvc]:
    return requested_pvcs(subject.placed.state)


def require_pvc_owners(subject: AuditSubject, patterns: str) -> set[str]:
    """Return the workloads that match *patterns*. An unused PVC counts as the workload ``namespace/``.

    Raises ValueError if a pattern matches nothing.
    """
    users = (f"{pvc.namespace}/{pvc.workload}" for pvc in subject.cached(_requested_pvcs).values())
    return require_workloads(subject, patterns, users)


def matching_pvcs(subject: AuditSubject, patterns: str, node: str = "") -> dict[str, RequestedPvc]:
    """Return the PVCs that the matching workloads request, by key. With *node*, only those on its disk."""
    state, workloads = subject.placed.state, require_pvc_owners(subject, patterns)
    pvcs = {
        key: pvc
        for key, pvc in subject.cached(_requested_pvcs).items()
        if f"{pvc.namespace}/{pvc.workload}" in workloads
    }
    if not node:
        return pvcs
    if node not in (names := [candidate.name for candidate in state.nodes]):
        raise ValueError(f"no node is named {node!r}; {suggest_name(node, names)}")
    held = {volume.claim for volume in find_volume_locations(state) if volume.node_name(state) == node}
    return {key: pvc for key, pvc in pvcs.items() if key in held}


def forecast_command(subject: AuditSubject) -> str:
    """Build the ``gxsim forecast`` command that lists volumes. Return "" if the Model has no growth."""
    model = subject.case.model
    return subject.command("forecast", "-v") if model.growth or model.host_growth else ""


def _unknown_if_sizeless(pvcs: dict[str, RequestedPvc]) -> Measurement | None:
    """Return an unknown result if any of *pvcs* has no size, otherwise None."""
    if keys := sorted(key for key, pvc in pvcs.items() if not pvc.size_bytes):
        return not_measured(f"The input has no size for {listed(keys, 2)}.", lacking="the sizes of the PVCs")
    return None


def _format_total(total_bytes: int) -> str:
    """Format a total in binary units, and from one terabyte also in the decimal units in which disks are sold."""
    return (
        human_bytes(total_bytes)
        if total_bytes < 1e12
        else f"{total_bytes / 2**30:.0f}Gi = {format_decimal_bytes(total_bytes)}"
    )


@MEASURES.declare(
    "claimed(PODS, [NODE])",
    BYTES,
    "Total size of the PVCs that these workloads request, admitted or not; with NODE, of those on its disk",
)
def _measure_total_size(subject: AuditSubject, patterns: str, node: str = "") -> Measurement:
    """Measure the total size of the PVCs of the matching workloads. With *node*, count only those on its disk."""
    pvcs = matching_pvcs(subject, patterns, node)
    total, where = sum(pvc.size_bytes for pvc in pvcs.values()), f" on {node}" if node else ""
    rejected = sum(key not in subject.placed.state.storage.claims for key in pvcs)
    evidence = f"The PVCs{where} are {format_pvc_sizes([*pvcs.values()])} = {_format_total(total)}"
    evidence += f"; the cluster has not created {rejected} of them." if rejected else "."
    return _unknown_if_sizeless(pvcs) or Measurement(
        value=total,
        evidence=evidence if pvcs else f"No PVC of {patterns} is in the input{where}.",
        command=forecast_command(subject),
    )


@MEASURES.declare("claim_size(PODS)", BYTES, "Size of each PVC of these workloads")
def _measure_pvc_size(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the size of each PVC of the matching workloads."""
    pvcs = matching_pvcs(subject, patterns)
    sizes = [pvc.size_bytes for pvc in pvcs.values()] or [0]
    return _unknown_if_sizeless(pvcs) or Measurement(
        value=(min(sizes), max(sizes)),
        is_per_object=True,
        evidence=f"The PVCs of {patterns} are {format_pvc_sizes([*pvcs.values()]) or 'none'}.",
        command=forecast_command(subject),
    )


@MEASURES.declare("unclaimed(PODS)", BYTES, "Disk space on all nodes that their PVCs do not request", left=True)
@MEASURES.declare("claimed_share(PODS)", SHARE, "`claimed`, as a share of the disks of all nodes", left=False)
def _measure_disk_share(subject: AuditSubject, patterns: str, *, left: bool) -> Measurement:
    """Measure the fraction of all node disks that the matching PVCs request or, with *left*, the remaining bytes."""
    pvcs, disks = matching_pvcs(subject, patterns), total_disk_bytes(subject.placed.state)
    if disks is None:
        return not_measured(f"The sum of the disks is unknown: {NO_DISK_SIZE}.", lacking="the sizes of the disks")
    total = sum(pvc.size_bytes for pvc in pvcs.values())
    sums = f"{len(pvcs)} PVCs request {_format_total(total)} of {format_decimal_bytes(disks)} of disk space"
    return _unknown_if_sizeless(pvcs) or Measurement(
        value=max(disks - total, 0) if left else total / disks,
        evidence=f"{sums}, which leaves {format_decimal_bytes(max(disks - total, 0))}.",
        command=forecast_command(subject),
    )


def _existing_pvcs(subject: AuditSubject, patterns: str) -> list[Claim]:
    """Return the PVCs of the matching workloads that exist in the cluster."""
    existing = subject.placed.state.storage.claims
    return [existing[key] for key in matching_pvcs(subject, patterns) if key in existing]


def _unknown_if_assumed(pvcs: list[Claim], patterns: str) -> Measurement | None:
    """Return an unknown result if there are no *pvcs* or any is only assumed to exist, otherwise None."""
    if pvcs and not any(pvc.assumed for pvc in pvcs):
        return None
    return not_measured(f"The input does not show the PVCs of {patterns}.", lacking="the PVCs")


@MEASURES.declare("access_modes(PODS)", NAMES, "Access modes of their PVCs")
def _measure_access_modes(subject: AuditSubject, patterns: str) -> Measurement:
    """Measure the access modes of the PVCs of the matching workloads."""
    pvcs = _existing_pvcs(subject, patterns)
    modes = frozenset(mode for pvc in pvcs for mode in pvc.access_modes)
    evidence = f"{len(pvcs)} PVCs request {listed(sorted(modes), 3)}."
    lines = (
        *object_lines(subject, "PersistentVolumeClaim", (pvc.key for pvc in pvcs), "spec", "accessModes"),
        *workload_lines(subject, _stateful_sets_with_pvcs(subject, patterns), "spec", "volumeClaimTemplates"),
    )
    return _unknown_if_assumed(pvcs, patterns) or Measurement(value=modes, evidence=evidence, read_from=lines)


def _stateful_sets_with_pvcs(subject: AuditSubject, patterns: str) -> list[str]:
    """Return the matching StatefulSets that have PVCs."""
    users = {f"{pvc.namespace}/{pvc.workload}" for pvc in matching_pvcs(subject, patterns).values()}
    return [
        workload.key
        for workload in subject.case.cluster.workloads
        if workload.kind == "StatefulSet" and workload.key in users
    ]


@MEASURES.declare(
    "expandable(PODS)",
    TRUTH,
    "Whether the StorageClasses of all their PVCs allow a volume to be expanded",
    field="allowVolumeExpansion",
    read=lambda storage_class: storage_class.allow_volume_expansion,
)
@MEASURES.declare(
    "reclaim_policy(PODS)",
    NAMES,
    "Reclaim policies of the StorageClasses of their PVCs",
    field="reclaimPolicy",
    read=lambda storage_class: storage_class.reclaim_policy,
)
@MEASURES.declare(
    "provisioner(PODS)",
    NAMES,
    "Provisioners of the StorageClasses of their PVCs",
    field="provisioner",
    read=lambda storage_class: storage_class.provisioner,
)
def _measure_storage_class(
    subject: AuditSubject, patterns: str, *, field: str, read: Callable[[StorageClass], str | bool]
) -> Measurement:
    """Measure a *field* of the StorageClasses of the matching PVCs: its values, or for a flag, whether all set it."""
    state, pvcs = subject.placed.state, _existing_pvcs(subject, patterns)
    if unseen := _unknown_if_assumed(pvcs, patterns):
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
    local = len({pvc.key for pvc in pvcs} & {volume.claim for volume in find_volume_locations(state)})
    return Measurement(
        value=all(values) if is_flag else frozenset(words),
        evidence=f"StorageClass {listed(names, 2)} has {field}: {', '.join(words)}; "
        f"{local} of its {len(pvcs)} PVCs are tied to one node's disk.",
        read_from=object_lines(subject, "StorageClass", names, field),
    )
