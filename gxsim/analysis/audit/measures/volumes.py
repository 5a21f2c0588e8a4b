"""Volume claims: how much they ask for, and of which kind of storage."""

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
    """As ``named_workloads``; a claim that no pod uses is of a workload without a name, ``namespace/``."""
    users = (f"{claim.namespace}/{claim.workload}" for claim in subject.once(_asked).values())
    return named_workloads(subject, patterns, users)


def claims_of(subject: Subject, patterns: str, node: str = "") -> dict[str, AskedClaim]:
    """The claims that these workloads ask for, by their keys; with a *node*, those on its disk."""
    state, workloads = subject.placed.state, workloads_of(subject, patterns)
    claims = {key: own for key, own in subject.once(_asked).items() if f"{own.namespace}/{own.workload}" in workloads}
    if not node:
        return claims
    if node not in (names := [own.name for own in state.nodes]):
        raise ValueError(f"no node is named {node!r}; {unknown_name(node, names)}")
    held = {place.claim for place in places(state) if place.node_name(state) == node}
    return {key: own for key, own in claims.items() if key in held}


def forecast_command(subject: Subject) -> str:
    """The command that lists volumes and their data; none without growth, which it needs."""
    model = subject.case.model
    return subject.command("forecast", "-v") if model.growth or model.host_growth else ""


def _without_size(claims: dict[str, AskedClaim]) -> Measured | None:
    keys = sorted(key for key, claim in claims.items() if not claim.size_bytes)
    return (
        not_measured(f"The input has no size for {listed(keys, 2)}.", lacking="the sizes of the PVCs") if keys else None
    )


def _sum(total_bytes: int) -> str:
    """As claims are written, and from a terabyte on also as disks are sold."""
    return human_bytes(total_bytes) if total_bytes < 1e12 else f"{total_bytes / 2**30:.0f}Gi = {decimal(total_bytes)}"


def _claimed(subject: Subject, patterns: str, node: str = "") -> Measured:
    claims = claims_of(subject, patterns, node)
    total, where = sum(claim.size_bytes for claim in claims.values()), f" on {node}" * bool(node)
    refused = sum(key not in subject.placed.state.storage.claims for key in claims)
    evidence = f"The PVCs{where} are {counted_claims([*claims.values()])} = {_sum(total)}"
    evidence += f"; the cluster has not created {refused} of them." if refused else "."
    return _without_size(claims) or Measured(
        value=total,
        evidence=evidence if claims else f"No PVC of {patterns} is in the input{where}.",
        command=forecast_command(subject),
    )


def _claim_size(subject: Subject, patterns: str) -> Measured:
    claims = claims_of(subject, patterns)
    sizes = [claim.size_bytes for claim in claims.values()] or [0]
    return _without_size(claims) or Measured(
        value=(min(sizes), max(sizes)),
        of_each=True,
        evidence=f"The PVCs of {patterns} are {counted_claims([*claims.values()]) or 'none'}.",
        command=forecast_command(subject),
    )


def _of_disks(subject: Subject, patterns: str, *, left: bool) -> Measured:
    """The share of all disks that is claimed, or the bytes that are *left*."""
    claims, disks = claims_of(subject, patterns), disks_bytes(subject.placed.state)
    if disks is None:
        return not_measured(f"The sum of the disks is unknown: {NO_DISK_SIZE}.", lacking="the sizes of the disks")
    total = sum(claim.size_bytes for claim in claims.values())
    sums = f"{len(claims)} PVCs request {_sum(total)} of {decimal(disks)} of disks"
    return _without_size(claims) or Measured(
        value=max(disks - total, 0) if left else total / disks,
        evidence=f"{sums}, which leaves {decimal(max(disks - total, 0))}.",
        command=forecast_command(subject),
    )


def _made(subject: Subject, patterns: str) -> list[Claim]:
    """The claims of these workloads that exist."""
    made = subject.placed.state.storage.claims
    return [made[key] for key in claims_of(subject, patterns) if key in made]


def _unseen(claims: list[Claim], patterns: str) -> Measured | None:
    if claims and not any(claim.assumed for claim in claims):
        return None
    return not_measured(f"The input does not show the PVCs of {patterns}.", lacking="the claims")


def _access_modes(subject: Subject, patterns: str) -> Measured:
    claims = _made(subject, patterns)
    modes = frozenset(mode for claim in claims for mode in claim.access_modes)
    evidence = f"{len(claims)} PVCs request {listed(sorted(modes), 3)}."
    lines = (
        *object_lines(subject, "PersistentVolumeClaim", (claim.key for claim in claims), "spec", "accessModes"),
        *workload_lines(subject, _with_templates(subject, patterns), "spec", "volumeClaimTemplates"),
    )
    return _unseen(claims, patterns) or Measured(value=modes, evidence=evidence, read_from=lines)


def _with_templates(subject: Subject, patterns: str) -> list[str]:
    """The StatefulSets among these workloads that have claims."""
    users = {f"{claim.namespace}/{claim.workload}" for claim in claims_of(subject, patterns).values()}
    return [one.key for one in subject.case.cluster.workloads if one.kind == "StatefulSet" and one.key in users]


def _of_classes(field: str, read: Callable[[StorageClass], str | bool], subject: Subject, patterns: str) -> Measured:
    """What the classes of the claims have in a *field*: all their texts, or whether it is true of all."""
    state, claims = subject.placed.state, _made(subject, patterns)
    if unseen := _unseen(claims, patterns):
        return unseen
    classes = {own.name: own for own in state.cluster.storage_classes if not own.missing}
    names = sorted({claim.storage_class or "" for claim in claims})
    if absent := [name or "none" for name in names if name not in classes]:
        why = f"PVCs of {patterns} have a class that is not in the input: {listed(absent, 2)}."
        return not_measured(why, lacking="the StorageClass")
    values = {read(classes[name]) for name in names}
    is_flag = values <= {True, False}
    words = sorted(str(value).lower() if is_flag else str(value) for value in values)
    local = len({claim.key for claim in claims} & {place.claim for place in places(state)})
    return Measured(
        value=all(values) if is_flag else frozenset(words),
        evidence=f"StorageClass {listed(names, 2)} has {field}: {', '.join(words)}; "
        f"{local} of its {len(claims)} PVCs are tied to one node's disk.",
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
        BYTES, ("PODS",), "What their PVCs leave of the disks of all nodes", partial(_of_disks, left=True)
    ),
    "access_modes": Measure(NAMES, ("PODS",), "Access modes of their PVCs", _access_modes),
    "provisioner": Measure(
        NAMES,
        ("PODS",),
        "Provisioners of the StorageClasses of their PVCs",
        partial(_of_classes, "provisioner", lambda own: own.provisioner),
    ),
    "reclaim_policy": Measure(
        NAMES,
        ("PODS",),
        "Reclaim policies of the StorageClasses of their PVCs",
        partial(_of_classes, "reclaimPolicy", lambda own: own.reclaim_policy),
    ),
    "expandable": Measure(
        TRUTH,
        ("PODS",),
        "Whether the StorageClasses of all their PVCs allow a volume to be expanded",
        partial(_of_classes, "allowVolumeExpansion", lambda own: own.allow_volume_expansion),
    ),
}
